"""Counts the instructions and system calls of short loads, beside the reference.  Other programs do not disturb that.

    counts.py --server 'miniredis-server --port {port} --dir {dir} --save ""' [--only NAME ...] [--write | --check]

The figures are for one request, or for one connection, key or second.  They leave out the instructions of the kernel,
and the waits for memory.  The reference is the server with the fewest instructions: Redis 8, Valkey, the module of
Redis that has the commands, or for the folder miniredis without checkpoints.  counts.txt has the recorded figures.

Compare runs of the same loads.  Most loads share a server, whose earlier work changes a count by up to 3%.

With `--details FOLDER`, `callgrind_annotate FOLDER/GET.ours.callgrind` shows the functions of a load, and
FOLDER/GET.ours.calls has its system calls by name.
"""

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
from pathlib import Path

from count_record import Counts, excesses, other_tools, record_text
from counted_loads import LOADS, WITHOUT_CHECKPOINTS, Load
from lockstep import Callgrind, SteppedServer, Strace, Tool, build_library
from servers import free_port, reference, started, tls_arguments

OURS = "ours"
RECORD = Path(__file__).with_suffix(".txt")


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
    if options.check and (complaint := other_tools(tools, RECORD.read_text())):
        sys.exit(complaint)
    loads = [load for load in LOADS if not options.only or load.name in options.only]
    names = [] if options.alone or options.check else [name for load in loads for name in load.references]
    with tempfile.TemporaryDirectory(prefix="counts-") as folder:
        library, tls = build_library(Path(folder)), tls_arguments(folder)
        found = {
            name: measure(name, [load for load in loads if name in (OURS, *load.references)], options, library, tls)
            for name in dict.fromkeys([OURS, *names])
        }
    ours = found.pop(OURS)
    text = record_text(tools, ours, found)
    print(text, end="")
    if options.write:
        RECORD.write_text(text)
    if options.check and (lines := excesses(ours, RECORD.read_text())):
        sys.exit("\n".join([*lines, "If that is the price of a change, record it: make counts ARGS=--write"]))
    return 0


if __name__ == "__main__":
    sys.exit(main())
