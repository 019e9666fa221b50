"""Follow a documentation page as a reader with two terminals would, in a folder of its own.

- A block with a caption becomes the file of that name.
- In a console block, lines that begin with `$ ` are commands, run by bash; the following lines are the expected
  output, where `...` matches anything.  Commands that keep running (a server) run until the end of the page; the next
  command waits until they are ready.  Lines that begin with `127.0.0.1:6379> ` are sent to one redis-cli.
- Python blocks without a caption are run one after another in one program, after the page's own preparation; they may
  use await.

All commands of a page run as in one shell: they keep its folder and its environment.

Ports in the pages are replaced by free ones, so that several pages can run at once, beside a server in use.  The
programs are those of this source tree, and primaries begin a sync at once.  `tests/system/deployment/test_documents.py`
has a session with the installed programs.
"""

import os
import re
import shlex
import shutil
import socket
import subprocess
import sys
import time
from pathlib import Path

import reference_servers
from docs.blocks import ROOT, Block
from docs.models import MODELS
from docs.preparations import BESIDE, COPIED, OWN_TESTS, PREPARATIONS
from machines.forked_python import forked_python

from oracle.servers import limited

DOCUMENTED_PORTS = re.compile(r"\b(6379|638\d|70[012]\d|8081|9121|26379|2638\d)\b")
SERVER_WITH_PORT = re.compile(r"^miniredis(-server)? (\S+ )?--port \d+")
#: How to run each of our programs from the source tree.
PROGRAMS = {
    "miniredis": "miniredis.app.main:main",
    "miniredis-server": "miniredis.app.main:server",
    "miniredis-sentinel": "miniredis.app.main:sentinel",
    "miniredis-cluster": "miniredis.app.main:cluster",
    "miniredis-benchmark": "miniredis.benchmark.main:main",
    "miniredis-gencert": "miniredis.app.programs.gencert:main",
    "miniredis-check-aof": "miniredis.persistence.checks.check_aof:main",
    "miniredis-check-rdb": "miniredis.persistence.checks.check_rdb:main",
    "twistd": "twisted.scripts.twistd:run",
}
#: The output that shows that a long-running program is ready.
READY = {
    "miniredis": "Ready to accept connections",
    "miniredis-server": "Ready to accept connections",
    "redis-server": "Ready to accept connections",
    "valkey-server": "Ready to accept connections",
    "twistd": "Ready to accept connections",
    "miniredis-sentinel": "Sentinel ID is",
    "miniredis-cluster": "The cluster is ready",
    "make": "Ready to accept connections",  # make run
}
ENDS_BY_ITSELF = re.compile(
    r"--(help|version|check|test)\b|--daemonize yes|miniredis (shell|backup|restore|import|export)"
)
PROMPT = re.compile(r"127\.0\.0\.1:6379(\(TX\))?> ")


class PageFailed(AssertionError):
    """The program does not do what the page shows."""


class Session:
    """One page: its folder, the ports that replace documented ones, and its running processes."""

    #: The time limit of a command.
    SECONDS = 60.0

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.bin = folder.parent / f"{folder.name}-programs"
        self._ports: dict[str, int] = {}
        self._running: list[tuple[subprocess.Popen[bytes], Path]] = []
        #: The file that keeps folder and environment of the shell between commands.
        self._shell = folder.parent / f"{folder.name}-shell"
        folder.mkdir(exist_ok=True)
        self.env = self._environment()
        self._shell.write_text("")

    def _environment(self) -> dict[str, str]:
        self._write_programs()
        env = {
            **os.environ,
            "PATH": f"{self.bin}:{Path(sys.executable).parent}:{os.environ['PATH']}",
            "HOME": str(self.folder),
            "COLUMNS": "120",
        }
        # Keep downloaded models for the next run.
        env.setdefault("HF_HOME", str(MODELS))
        # Remove settings of this machine and this test run; other tests measure coverage.
        for name in ("REDISCLI_AUTH", "PYTHONPATH", "PYTEST_ADDOPTS", "COVERAGE_PROCESS_CONFIG"):
            env.pop(name, None)
        return env

    def _write_programs(self) -> None:
        self.bin.mkdir()
        python = shlex.quote(forked_python())
        texts = {}
        for name, place in PROGRAMS.items():
            module, function = place.split(":")
            start = f"import sys; from {module} import {function} as run; sys.argv[0] = '{name}'; sys.exit(run())"
            texts[name] = f'exec {python} -c "{start}" "$@"'
        texts["valkey-server"] = f'exec {reference_servers.command("valkey")[0]} "$@"'
        texts["python"] = f'exec {python} "$@"'
        texts["trial"] = f'exec {python} -m twisted.trial "$@"'
        # Load only our plugin, as if no other were installed.
        plugins = "--disable-plugin-autoload -p miniredis.testing.plugin"
        texts["pytest"] = f'exec {python} -m pytest -c /dev/null --rootdir . {plugins} "$@"'
        # Use the output format of a terminal, and the port that replaces 6379.
        texts["redis-cli"] = f'exec {shutil.which("redis-cli")} -p {self.port_for("6379")} --no-raw "$@"'
        for name, text in texts.items():
            path = self.bin / name
            path.write_text(f'#!/bin/sh\nexport PYTHONPATH="${{PYTHONPATH:-}}:{ROOT}"\n{text}\n')
            path.chmod(0o755)

    # -- ports

    def port_for(self, documented: str) -> int:
        """The free port that replaces a documented one; low enough for a cluster bus 10,000 above it."""
        family, place = documented[:-1], int(documented[-1])
        if family not in self._ports:  # a page may use consecutive ports
            self._ports[family] = low_free_ports(set(self._ports.values()))
        return self._ports[family] + place

    def placed(self, text: str) -> str:
        text = SERVER_WITH_PORT.sub(r"\g<0> --repl-diskless-sync-delay 0", text)
        return DOCUMENTED_PORTS.sub(lambda found: str(self.port_for(found.group())), text)

    # -- blocks

    def run_page(self, page: str, blocks: list[Block]) -> None:
        """Run the console blocks from top to bottom, then the Python fragments."""
        for name in COPIED.get(page, []):
            shutil.copy(ROOT / name, self.folder)
        for command in BESIDE.get(page, []):
            self.start(command)
        for block in blocks:
            if block.caption:
                self.write_file(block)
            elif block.language == "console":
                self.run_console(block)
        fragments = [block for block in blocks if block.language == "python" and not block.caption]
        if fragments:
            self.run_python(fragments, PREPARATIONS.get(page, ""))

    def write_file(self, block: Block) -> None:
        path = self._current_folder() / block.caption
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(self.placed(block.text))

    def run_console(self, block: Block) -> None:
        for command, expected in commands_of(block.text):
            if command.startswith(OWN_TESTS):
                continue
            if PROMPT.match(command):
                self._ensure_server()
                shown = self.shown_by("redis-cli", self.placed(PROMPT.sub("", command)) + "\n")
                self._compare(block, command, expected, shown)
            elif program_of(command) in READY and not ENDS_BY_ITSELF.search(command):
                self.start(command, expected)
            else:
                if program_of(command) in ("redis-cli", "python"):
                    self._ensure_server()
                self._compare(block, command, expected, self.shown_by(command))

    def run_python(self, blocks: list[Block], preparation: str) -> None:
        """Run all fragments in one program under a reactor."""
        self._ensure_server()
        pieces = [("preparation", preparation), *((str(block), block.text) for block in blocks)]
        program = self._current_folder() / "fragments.py"
        program.write_text(FRAGMENTS.replace("PIECES", repr([(name, self.placed(text)) for name, text in pieces])))
        self.shown_by(f"python {program.name}")

    # -- processes

    def _words(self, script: str) -> list[str]:
        """The command line of a shell that continues with the folder and environment of the last command."""
        return ["bash", "-c", f". {shlex.quote(str(self._shell))}\n{script}"]

    def _current_folder(self) -> Path:
        found = re.search(r"^cd (.*)$", self._shell.read_text(), re.MULTILINE)
        return Path(shlex.split(found[1])[0]) if found else self.folder

    def shown_by(self, command: str, typed: str = "") -> str:
        """The output of a command that must end with status 0."""
        left = f'{{ export -p; printf "cd %q\\n" "$PWD"; }} > {shlex.quote(str(self._shell))}'
        code, output = self._run(self._words(f"{self.placed(command)}\ncode=$?\n{left}\nexit $code"), typed)
        if code != 0:
            raise PageFailed(f"`{command}` ended with {code}:\n{output}\n{self._outputs()}")
        return output

    def _run(self, words: list[str], typed: str) -> tuple[int, str]:
        """(exit status, output)"""
        done = subprocess.run(
            **limited(words),
            cwd=self.folder,
            env=self.env,
            input=typed.encode(),
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            timeout=self.SECONDS,
        )
        return done.returncode, done.stdout.decode(errors="replace")

    def start(self, command: str, expected: str = "") -> None:
        """Run a server until the end of the page; returns when it is ready and has shown what is expected."""
        path = self.folder.parent / f"{self.folder.name}-{len(self._running)}.log"
        with path.open("wb") as out:
            process = subprocess.Popen(
                **limited(self._words("exec env " + self.placed(command))),
                cwd=self.folder,
                env=self.env,
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=subprocess.STDOUT,
            )
        self._running.append((process, path))
        wanted = [f"...{READY[program_of(command)]}...", *self.placed(expected).splitlines()]
        deadline = time.monotonic() + self.SECONDS
        while process.poll() is None and time.monotonic() < deadline:
            shown = path.read_text().splitlines()
            if all(any(matches(line, each) for each in shown) for line in wanted):
                return
            time.sleep(0.02)
        raise PageFailed(f"`{command}` did not become ready:\n{path.read_text()[-4000:]}")

    def _ensure_server(self) -> None:
        """Start a server, as the reader has done by this point."""
        if not self._running:
            self.start('miniredis-server --port 6379 --save ""')

    def _compare(self, block: Block, command: str, expected: str, shown: str) -> None:
        if expected and not matches(self.placed(expected).strip(), shown.strip()):
            raise PageFailed(
                f"{block}: `{command}` shows\n{shown}\nand not\n{self.placed(expected)}\n{self._outputs()}"
            )

    def _outputs(self) -> str:
        return "\n".join(f"{path.name}:\n{path.read_text()[-2000:]}" for _, path in self._running)

    def close(self) -> None:
        for process, _ in reversed(self._running):
            process.terminate()
        for process, _ in self._running:
            try:
                process.wait(15)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()


#: Runs Python fragments, which may use await, in one namespace under the reactor.
FRAGMENTS = """\
import ast, inspect, linecache
from twisted.internet.defer import Deferred
from twisted.internet.task import react

async def main(reactor):
    names = {"__name__": "fragments", "reactor": reactor}
    for name, text in PIECES:
        linecache.cache[name] = (len(text), None, text.splitlines(True), name)
        code = compile(text, name, "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)
        waiting = eval(code, names)
        if inspect.iscoroutine(waiting):
            await waiting

react(lambda reactor: Deferred.fromCoroutine(main(reactor)))
"""


def low_free_ports(taken: set[int]) -> int:
    """The first of ten free ports, chosen by process number so that parallel pages rarely collide.

    The bus ports 10,000 above them are below 32,768 too, where systems assign ports to outgoing connections.
    """
    first = 12_000 + os.getpid() * 170 % 10_000
    while first in taken or not all(is_free(first + place + bus) for place in range(10) for bus in (0, 10_000)):
        first += 10
    return first


def is_free(port: int) -> bool:
    with socket.socket() as listener:
        try:
            listener.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


def program_of(command: str) -> str:
    """The program that a command runs, without preceding environment variables."""
    return next((word for word in command.split() if "=" not in word), "")


def commands_of(text: str) -> list[tuple[str, str]]:
    """(command, expected output).  Lines for redis-cli form one command, and their replies one output."""
    found: list[tuple[list[str], list[str]]] = []
    lines = iter(text.splitlines())
    for line in lines:
        if PROMPT.match(line):
            if found and PROMPT.match(found[-1][0][0]):
                found[-1][0].append(line)
            else:
                found.append(([line], []))
        elif line.startswith("$ "):
            command = [line[2:]]
            while command[-1].endswith("\\"):
                command.append(next(lines))
            found.append((command, []))
        elif found:
            found[-1][1].append(line)
        elif line.strip():
            raise PageFailed(f"a console block begins with what no command shows: {line}")
    return [("\n".join(command), "\n".join(shown)) for command, shown in found]


def matches(expected: str, shown: str) -> bool:
    """Compare output; `...` matches anything, line breaks included, and trailing blanks are ignored."""
    expected, shown = ("\n".join(line.rstrip() for line in each.splitlines()) for each in (expected, shown))
    pattern = ".*".join(re.escape(part) for part in expected.split("..."))
    return re.fullmatch(pattern, shown, re.DOTALL) is not None
