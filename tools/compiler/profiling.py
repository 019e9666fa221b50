"""Finds the hot functions and writes hot_functions.txt: `python -m tools.compiler.profiling FOLDER`.

It runs the source as a server under the loads of loads.txt, and counts calls.  FOLDER has the
installed, compiled package: its modules in C are used, so that their twins in Python do not count as hot.
"""

import cProfile
import os
import shlex
import socket
import struct
import sys
import tempfile
import textwrap
import threading
import time
from collections import Counter, defaultdict
from collections.abc import Iterator
from contextlib import chdir
from importlib.machinery import ModuleSpec, PathFinder
from pathlib import Path
from random import Random
from types import CodeType

import redis

from tools.compiler.selection import HOT_FUNCTIONS, ROOT, compiled_modules, module_name, native_modules

ROUNDS = 40
#: A function is hot if it is called this often; the start of the server does not count.
MIN_CALLS = ROUNDS - 5


def request(line: str, number: int, random: Random) -> list[bytes]:
    """The arguments of a line of loads.txt."""
    values = {
        "n": number,
        "few": random.randrange(5),
        "many": random.randrange(5000),
        "text": random.randbytes(20).hex(),
        "words": " ".join(f"word{random.randrange(50)}" for _ in range(8)),
    }
    vector = struct.pack("8f", *(random.random() for _ in range(8)))
    words = [word.replace("\\n", "\n") for word in shlex.split(line)]
    if words[0] == "EVAL":  # braces in scripts are Lua's
        words[1] = words[1].replace("{", "{{").replace("}", "}}")
    return [vector if word == "{vector}" else word.format(**values).encode() for word in words]


def loads() -> Iterator[tuple[list[str], list[str], list[str]]]:
    """The settings, the first requests and the repeated requests of each load."""
    for paragraph in Path(__file__).with_name("loads.txt").read_text().split("\n\n")[1:]:
        lines = paragraph.splitlines()
        once = [line.removeprefix("once ") for line in lines if line.startswith("once ")]
        repeated = [line for line in lines if not line.startswith(("once ", "settings"))]
        settings = [line.split()[1:] for line in lines if line.startswith("settings")]
        yield from ((each, once, repeated) for each in settings or [[]])


def send_loads(port: int) -> None:
    random = Random(1)
    control = redis.Redis("127.0.0.1", port)
    for settings, once, repeated in loads():
        before = [word for name in settings[::2] for word in (name, str(control.config_get(name)[name]))]
        control.flushall()
        if settings:
            control.config_set(*settings)
        while any(control.info("persistence")[f"aof_rewrite_{state}"] for state in ("scheduled", "in_progress")):
            time.sleep(0.5)  # seldom, so that INFO does not count as hot
        connection = redis.Connection("127.0.0.1", port, socket_timeout=600)  # type: ignore[no-untyped-call]
        for number, lines in enumerate([once, *[repeated] * ROUNDS]):
            requests = [request(line, number, random) for line in lines]
            connection.send_packed_command(connection.pack_commands(requests))  # type: ignore[no-untyped-call]
            for _ in requests:
                connection.read_response()
            if lines[-1:] == ["QUIT"]:
                connection.disconnect()  # type: ignore[no-untyped-call]
        connection.disconnect()  # type: ignore[no-untyped-call]
        if settings:
            control.config_set(*before)


class NativeFinder:
    """Finds the modules that are written in C in an installed package."""

    def __init__(self, compiled: Path) -> None:
        self._compiled = compiled

    def find_spec(self, name: str, path: object, target: object = None) -> ModuleSpec | None:
        if name not in native_modules():
            return None
        return PathFinder.find_spec(name, [str(self._compiled.joinpath(*name.split(".")[:-1]))])


def count_calls(compiled: Path) -> Counter[CodeType]:
    sys.meta_path.append(NativeFinder(compiled))
    from twisted.internet import reactor

    from miniredis.app.main import server

    profile = cProfile.Profile()
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]

    def load() -> None:
        try:
            send_loads(port)
        except Exception as error:
            os.write(2, f"a load failed: {error}\n".encode())
            os._exit(1)
        redis.Redis("127.0.0.1", port).shutdown(nosave=True, now=True, force=True)

    def start() -> None:
        profile.enable()
        threading.Thread(target=load, daemon=True).start()

    reactor.callLater(0.5, start)
    streams = sys.stdout, sys.stderr  # the server redirects them to its log
    with tempfile.TemporaryDirectory() as folder, chdir(folder):
        server(shlex.split(f"--port {port} --bind 127.0.0.1 --save '' --loglevel nothing --enable-debug-command yes"))
    profile.disable()
    sys.stdout, sys.stderr = streams
    return Counter({each.code: each.callcount for each in profile.getstats() if isinstance(each.code, CodeType)})


def main() -> None:
    hot = defaultdict(set)
    calls: Counter[str] = Counter()
    for code, count in count_calls(Path(sys.argv[1]).resolve()).items():
        path = Path(code.co_filename).resolve()
        if count >= MIN_CALLS and path.is_relative_to(ROOT / "miniredis") and "<" not in code.co_qualname:
            hot[module_name(path)].add(code.co_qualname)
            calls[module_name(path)] += count
    compiled = compiled_modules()
    lines = ["# Written by `make profile`: the functions that the C compiler optimises fully."]
    for module in filter(hot.get, compiled):
        lines += [f"{module}: {names}" for names in textwrap.wrap(" ".join(sorted(hot[module])), 118 - len(module))]
    HOT_FUNCTIONS.write_text("\n".join(lines) + "\n")
    print("Calls in hot modules that are not compiled:")
    for module, count in calls.most_common():
        if module not in compiled:
            print(f"{count:9} {module}")


if __name__ == "__main__":
    main()
