"""`miniredis --test`: a `MiniRedis` in a process of its own, for test suites in other languages."""

import argparse
import sys
import threading
from collections.abc import Sequence
from functools import partial
from typing import Any, Final

from miniredis import operating_system
from miniredis.app.programs.help import hint_for
from miniredis.app.service import ListenFailed
from miniredis.config.arguments import UsageError, parse_arguments
from miniredis.config.config import Config
from miniredis.config.reader import ConfigError, printable
from miniredis.dispatch.hooks import ShutdownRequest
from miniredis.testing.clock_commands import ClockControl, clock_group
from miniredis.testing.in_memory.memory_stage import StartFailed
from miniredis.testing.server import MiniRedis
from miniredis.testing.stages import ReactorStage

DESCRIPTION: Final = """\
Runs a server for a test suite on a free port of 127.0.0.1, and prints its URL when it is ready.  It keeps nothing, and
has the commands FAULT (network faults), CLOCK (its time) and DEBUG.  SIGTERM, Ctrl-C and SHUTDOWN end it."""
#: The wait for the end is interrupted this often, because signals do not end it on Windows.
WAKE_S: Final = 0.2


def parse_options(words: Sequence[str]) -> tuple[argparse.Namespace, dict[str, Any]]:
    """The program's own options, and the directives."""
    usage = "%(prog)s [options] [--directive word ...] ..."
    parser = argparse.ArgumentParser("miniredis --test", usage, DESCRIPTION, allow_abbrev=False)
    add = parser.add_argument
    add("--frozen", action="store_true", help="time moves only by CLOCK ADVANCE")
    add("--seed", type=int, default=0, help="of the server's random choices, such as SPOP; 0 by default")
    add("--stop-with-stdin", action="store_true", help="end when standard input is closed, as by the end of the suite")
    options, rest = parser.parse_known_args(words)
    try:
        asked = parse_arguments(rest)
    except UsageError as problem:
        parser.error(str(problem))
    if asked.file or asked.reads_input or asked.sentinel or asked.wants != "run":
        parser.error("only options and directives can follow")
    try:
        Config().load(asked.lines)
    except ConfigError as problem:
        parser.error(f"{printable(problem.line)}: {hint_for(problem) or problem}")
    directives: dict[str, Any] = {}
    for line in asked.lines:
        directives.setdefault(line.name.replace("-", "_"), []).append(line.words)
    if directives.get("port") == [[b"0"]]:
        del directives["port"]  # the usual way to ask for a free port
    return options, directives


def main(words: Sequence[str]) -> int:
    options, directives = parse_options(words)
    stopped = threading.Event()
    signalled: list[int] = []  # an Event has a lock, which a signal's function must not take
    operating_system.take_signals(operating_system.STOP_SIGNALS, lambda number, frame: signalled.append(number))
    try:
        server = start(stopped, frozen=options.frozen, seed=options.seed, **directives)
    except (ConfigError, ListenFailed, StartFailed) as problem:
        print(f"miniredis --test: {problem}", file=sys.stderr)
        return 1
    with server:
        print(server.url, flush=True)
        if options.stop_with_stdin:
            threading.Thread(target=_await_end_of_input, args=[stopped], daemon=True).start()
        while not (signalled or stopped.wait(WAKE_S)):
            pass
    return 0


def start(stopped: threading.Event, **arguments: Any) -> MiniRedis:
    """A running server with CLOCK, whose SHUTDOWN sets `stopped`."""
    server = MiniRedis("thread", **arguments).start()
    server.call(partial(_add_commands, server, stopped))
    return server


def _add_commands(server: MiniRedis, stopped: threading.Event) -> None:
    def shut_down(request: ShutdownRequest) -> None:
        stopped.set()

    stage = server.stage
    assert isinstance(stage, ReactorStage)
    server.engine.parts.add(ClockControl(stage.clock, stage.reactor))
    server.engine.commands.add_module_command(clock_group.commands[0], b"testing")
    server.engine.process.shutdown = shut_down
    server.engine.timer.on_call.clear()  # nobody could read `server.calls`, which keeps all arguments


def _await_end_of_input(stopped: threading.Event) -> None:
    try:
        with open(operating_system.take_standard_input(), "rb", buffering=0) as file:
            while file.read(4096):
                pass
    finally:
        stopped.set()
