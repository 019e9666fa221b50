"""Counts the instructions and system calls of short loads, beside the reference.  Other programs do not disturb that.

    counts.py --server 'miniredis-server --port {port} --dir {dir} --save ""' [--only NAME ...] [--write | --check]

The figures are for one request, or for one connection, key or second.  They leave out the instructions of the kernel,
and the waits for memory.  The reference is the server with the fewest instructions: Redis 8, Valkey, the module of
Redis that has the commands, or for the folder miniredis without checkpoints.  counts.txt has the recorded figures.

With `--details FOLDER`, `callgrind_annotate FOLDER/GET.ours.callgrind` shows the functions of a load, and
FOLDER/GET.ours.calls has its system calls by name.
"""

from __future__ import annotations

import argparse
import platform
import re
import resource
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from pathlib import Path

from counted_loads import LOADS, WITHOUT_CHECKPOINTS, Load
from lockstep import Callgrind, SteppedServer, Strace, Tool, build_library
from servers import free_port, grid, reference, started, tls_arguments

OURS = "ours"
RECORD = Path(__file__).with_suffix(".txt")
#: A count may be this much above the recorded one.
ALLOWED = 1.03
#: The recorded system calls are rounded, so a smaller difference says nothing.
FEW_CALLS = 0.01
HEAD = ["load", "instructions", "reference", "ratio", "system calls", "reference", "server"]


@dataclass(frozen=True)
class Counts:
    instructions: float
    calls: float


class Subject:
    """Starts the servers of one kind under one tool."""

    def __init__(self, name: str, command: str, tool: Tool, library: Path, tls: str, stack: ExitStack) -> None:
        self.name, self.command, self.tls_port = name, command, free_port()
        self.details: Path | None = None
        self._tool, self._library, self._tls, self._stack = tool, library, tls, stack
        self._shared: SteppedServer | None = None

    @contextmanager
    def start(self, arguments: str) -> Iterator[SteppedServer]:
        command = f"{self.command} --bind 127.0.0.1 --hz 1 {arguments}"
        with closing(SteppedServer(self.name, command, self._tool, self._library)) as server:
            server.details = self.details
            yield server

    def shared(self) -> SteppedServer:
        if self._shared is None:
            self._shared = self._stack.enter_context(self.start(f"{self._tls} --tls-port {self.tls_port}"))
            self._shared.run(0)
        with self._shared.client() as client:
            client.ask("FLUSHALL", "SYNC")
        self._shared.details = self.details
        return self._shared


def measure(name: str, loads: list[Load], options: argparse.Namespace, library: Path, tls: str) -> dict[str, Counts]:
    """The counts of one kind of server, by the names of the loads."""
    command = options.server if name in (OURS, WITHOUT_CHECKPOINTS) else reference(name)
    found: dict[str, list[float]] = {load.name: [] for load in loads}
    for tool in (Callgrind, Strace):
        with ExitStack() as stack:
            subject = Subject(name, command, tool, library, tls, stack)
            for load in loads:
                began = time.monotonic()
                if options.details:
                    subject.details = options.details / re.sub(r"[^\w.]+", "-", f"{load.name}.{name}")
                found[load.name].append(count := load.measure(subject))
                print(f"{name}, {load.name}: {count:,.2f} in {time.monotonic() - began:.0f} s", file=sys.stderr)
    return {load: Counts(*counts) for load, counts in found.items()}


def tools_of(command: str) -> str:
    """What decides our counts apart from the source: `GCC 12.2.0, Python 3.11.7, x86_64`."""
    with started(OURS, command) as server:
        if server.build() != "compiled":
            raise SystemExit("only the compiled server is counted")
        python = subprocess.check_output([f"/proc/{server.process.pid}/exe", "--version"], text=True).strip()
        library = re.findall(r"/.*/_bytework\..*", Path(f"/proc/{server.process.pid}/maps").read_text())[0]
    # Compilers leave their names in a library.  Clang also links code that GCC has compiled.
    names = re.findall(rb"(GCC|clang)(?:: \([^)]*\)| version) ([\d.]+)", Path(library).read_bytes())
    return f"{b' '.join(max(names)).decode()}, {python}, {platform.machine()}"


def table(loads: list[Load], found: dict[str, dict[str, Counts]]) -> str:
    lines = []
    for load in loads:
        ours = found[OURS][load.name]
        line = [load.name, f"{ours.instructions:,.0f}", "-", "-", f"{ours.calls:,.3f}", "-", "-"]
        if others := {name: found[name][load.name] for name in load.references if name in found}:
            name, theirs = min(others.items(), key=lambda item: item[1].instructions)
            line[2:4] = f"{theirs.instructions:,.0f}", f"{ours.instructions / theirs.instructions:.2f}"
            line[5:] = f"{theirs.calls:,.3f}", name
        lines.append(line)
    return grid(HEAD, lines)


def read_record(text: str) -> tuple[str, dict[str, Counts]]:
    """The tools and our counts in the text of counts.txt."""
    tools, _, rest = text.partition("\n\n")
    rows = [re.split(r" {2,}", line) for line in rest.splitlines()[3:-1]]
    return tools, {row[0]: Counts(*(float(row[at].replace(",", "")) for at in (1, 4))) for row in rows}


def excesses(found: dict[str, Counts], recorded: dict[str, Counts]) -> list[str]:
    """A line for each count that is too high, or not recorded."""
    lines = []
    for name, now in found.items():
        if (then := recorded.get(name)) is None:
            lines.append(f"{name}: not recorded")
            continue
        if now.instructions > then.instructions * ALLOWED:
            lines.append(f"{name}: {now.instructions:,.0f} instructions instead of {then.instructions:,.0f}")
        if now.calls > max(then.calls * ALLOWED, then.calls + FEW_CALLS):
            lines.append(f"{name}: {now.calls:,.3f} system calls instead of {then.calls:,.3f}")
    return lines


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", required=True, help="command of the server to measure")
    parser.add_argument(
        "--only", nargs="+", choices=[load.name for load in LOADS], metavar="NAME", help="as in counts.txt"
    )
    parser.add_argument("--alone", action="store_true", help="without the references")
    parser.add_argument("--details", type=Path, metavar="FOLDER", help="keep the profiles")
    parser.add_argument("--write", action="store_true", help="record the counts of all loads in counts.txt")
    parser.add_argument("--check", action="store_true", help="fail if a count is 3%% above the recorded one")
    options = parser.parse_args()
    if options.write and (options.only or options.alone or options.check):
        parser.error("--write needs all loads and their references")
    if options.details:
        options.details.mkdir(parents=True, exist_ok=True)
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    tools = tools_of(options.server)
    if options.check and tools != (recorded_tools := read_record(RECORD.read_text())[0]):
        sys.exit(
            f"The recorded counts are those of {recorded_tools}, and say nothing about {tools}.\n"
            "Use those tools, or record the counts of an unchanged commit first: make counts ARGS=--write"
        )
    loads = [load for load in LOADS if not options.only or load.name in options.only]
    names = [] if options.alone or options.check else [name for load in loads for name in load.references]
    with tempfile.TemporaryDirectory(prefix="counts-") as folder:
        library, tls = build_library(Path(folder)), tls_arguments(folder)
        found = {
            name: measure(name, [load for load in loads if name in (OURS, *load.references)], options, library, tls)
            for name in dict.fromkeys([OURS, *names])
        }
    text = f"{tools}\n\n{table(loads, found)}\n"
    print(text, end="")
    if options.write:
        RECORD.write_text(text)
    if options.check and (lines := excesses(found[OURS], read_record(RECORD.read_text())[1])):
        sys.exit("\n".join([*lines, "If that is the price of a change, record it: make counts ARGS=--write"]))
    return 0


if __name__ == "__main__":
    sys.exit(main())
