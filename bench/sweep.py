"""Ranks all commands by their cost beside the reference, under each setting that operators use.

    sweep.py --server 'miniredis-server --port {port} --dir {dir} --save ""' [--settings plain,limit] [--only ZADD TS.]

typical_calls.py makes a small call of each command.  A batch has that call for many keys, with a PING after each, so
that no server gains from a series of equal commands; the cost of the PINGs is subtracted.  The batches come in a new
order in each round, and the least of the rounds counts.  The cost is CPU time, or with `--instructions` the count of
callgrind: that does not depend on other load on the machine, but takes about twenty times as long.

The reference is the cheaper of Redis 8 and Valkey, or the module of Redis that has the command.
"""

import argparse
import os
import re
import statistics
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from random import Random

import figures
from servers import Connection, Refused, Server, frame, free_port, grid, reference, started, wait_for, with_replica
from typical_calls import Call, requests_of, typical_calls

OURS = "ours"
#: A dump of the counts is written whenever the server accepts a connection, which no command does.
CALLGRIND = (
    "valgrind -q --tool=callgrind --trace-children=yes --instr-atstart=no --dump-before=accept4 --dump-before=accept"
    " --dump-line=no --callgrind-out-file={dir}/counts.%p"
)
WORST = 10


@dataclass(frozen=True)
class Setting:
    """Arguments of the server, and the first requests of the client."""

    arguments: str = ""
    greeting: str = ""


SETTINGS = {
    "plain": Setting(),
    "limit": Setting("--maxmemory 2gb --maxmemory-policy allkeys-lru"),
    "log": Setting("--appendonly yes --auto-aof-rewrite-percentage 0"),
    "replica": Setting(),
    "user": Setting(greeting="ACL SETUSER app on >secret ~cache:* ~app:* &* +@all -debug; AUTH app secret"),
    "events": Setting("--notify-keyspace-events KEA"),
    "tracking": Setting(greeting="HELLO 3; CLIENT TRACKING ON"),
    "cluster": Setting("--cluster-enabled yes", "CLUSTER ADDSLOTSRANGE 0 16383"),
}


def encoded(requests: list[list[str]], count: int = 1) -> bytes:
    """The requests for each of `count` calls.  The numbers have one length, so that only they need be replaced."""
    one = b"".join([frame(*[word.encode("latin-1") for word in words]) for words in requests])
    return b"".join([one.replace(b"<n>", b"%d" % number) for number in range(100, 100 + count)])


class CpuMeter:
    """Measures the nanoseconds of CPU time that a server needs for calls."""

    def __init__(self, server: Server, count: int) -> None:
        self.server = server
        self.connection = Connection(server)
        self.count = count
        self._last = 0.0

    def since_last(self) -> float:
        while self.server.is_running():  # Linux adds the time of a running process only at its next tick
            os.sched_yield()
        before, self._last = self._last, self.server.cpu_seconds()
        return (self._last - before) * 1e9

    def cost(self, requests: list[list[str]]) -> float:
        """The cost of these requests, as the mean of `count` repetitions."""
        batch = encoded(requests, self.count)
        self.since_last()
        self.connection.send(batch)
        return self.since_last() / self.count

    def prepare(self, call: Call) -> None:
        self.connection.send(encoded([["FLUSHALL", "SYNC"], *requests_of(call.family.once)]))
        self.connection.send(encoded(call.data(), self.count))


class InstructionMeter(CpuMeter):
    """Counts the instructions of a server that runs under callgrind."""

    def __init__(self, server: Server, count: int) -> None:
        super().__init__(server, count)
        server.command("CONFIG SET hz 1")
        subprocess.run(["callgrind_control", "--instr=on", str(server.process.pid)], check=True, capture_output=True)

    def since_last(self) -> float:
        self.server.command("PING")
        total = 0
        for dump in Path(self.server.folder).glob(f"counts.{self.server.process.pid}.*"):
            total += sum(map(int, re.findall(rb"^totals: (\d+)", dump.read_bytes()[-200:], re.MULTILINE)))
            dump.unlink()
        return total


@contextmanager
def metered(name: str, setting: str, options: argparse.Namespace) -> Iterator[CpuMeter]:
    """Start a server with a setting."""
    plain = options.server if name == OURS else reference(name)
    command = f"{CALLGRIND if options.instructions else ''} {plain} {SETTINGS[setting].arguments}"
    if setting == "cluster":
        command += f" --cluster-port {free_port()}"
    with ExitStack() as stack:
        server = stack.enter_context(started(name, command))
        if setting == "replica":
            stack.enter_context(with_replica(server, plain))
        meter = (InstructionMeter if options.instructions else CpuMeter)(server, options.calls)
        meter.connection.send(encoded(requests_of(SETTINGS[setting].greeting)))
        if setting == "cluster":
            wait_for(server, "CLUSTER INFO", b"cluster_state:ok")
        yield meter


@dataclass(frozen=True)
class Result:
    name: str
    ours: float
    theirs: float

    @property
    def ratio(self) -> float:
        return self.ours / self.theirs


def sweep(calls: list[Call], setting: str, options: argparse.Namespace) -> list[Result]:
    """The calls that miniredis and a reference accept, the worst first."""
    names = [OURS, *dict.fromkeys(name for call in calls for name in call.family.references)]
    least: dict[tuple[str, str], float] = {}
    refused: set[tuple[str, str]] = set()
    ping = dict.fromkeys(names, float("inf"))
    with ExitStack() as stack:
        meters = {name: stack.enter_context(metered(name, setting, options)) for name in names}
        for turn in range(options.rounds):
            for name, meter in meters.items():
                ping[name] = min(ping[name], *[meter.cost([["ECHO", "x"], ["PING"]]) / 2 for _ in range(5)])
            for call in Random(turn).sample(calls, len(calls)):
                for name in (*call.family.references, OURS):
                    if (name, call.name) in refused:
                        continue
                    if name == OURS and all((other, call.name) in refused for other in call.family.references):
                        continue
                    try:
                        meters[name].prepare(call)
                        cost = meters[name].cost([*call.requests, ["PING"]])
                        least[name, call.name] = min(cost, least.get((name, call.name), cost))
                    except Refused as refusal:
                        refused.add((name, call.name))
                        if name == OURS:
                            print(f"{setting}: only miniredis refuses {call.name}: {refusal}", file=sys.stderr)
    results = []
    for call in calls:
        # No command costs less than a PING, whatever the noise of the measurement says.
        costs = {
            name: max(least[name, call.name] - ping[name], ping[name]) for name in names if (name, call.name) in least
        }
        if OURS in costs and len(costs) > 1:
            results.append(Result(call.name, costs.pop(OURS), min(costs.values())))
    without = sorted({call.name for call in calls} - {result.name for result in results})
    print(f"{setting}: not compared: {', '.join(without) or 'none'}", file=sys.stderr)
    return sorted(results, key=lambda result: -result.ratio)


def ranking(setting: str, results: list[Result], unit: str) -> str:
    lines = [[each.name, f"{each.ours:,.0f}", f"{each.theirs:,.0f}", f"{each.ratio:.2f}"] for each in results]
    return grid([f"call, {setting}", f"ours, {unit}", f"reference, {unit}", "ratio"], lines)


def summary(swept: dict[str, list[Result]]) -> str:
    lines = [
        [
            setting,
            str(len(results)),
            f"{statistics.geometric_mean(each.ratio for each in results):.2f}",
            str(sum(each.ratio <= 1 for each in results)),
            str(sum(each.ratio > 2 for each in results)),
            f"{results[0].name.split()[0]}, {results[0].ratio:.1f}",
        ]
        for setting, results in swept.items()
    ]
    return grid(["setting", "calls", "geometric mean", "at most 1", "above 2", "worst"], lines)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", required=True, help="command of the server to measure")
    parser.add_argument("--settings", default=",".join(SETTINGS), help="default: %(default)s")
    parser.add_argument("--only", nargs="+", default=[""], help="the starts of the names of commands")
    parser.add_argument("--instructions", action="store_true", help="count instructions with callgrind")
    parser.add_argument("--calls", type=int, choices=range(1, 901), default=100, metavar="N", help="in a batch")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--write", type=Path, help="folder with benchmark.rst")
    options = figures.parse_options(parser, rounds=2)
    calls = [call for call in typical_calls() if call.name.startswith(tuple(word.upper() for word in options.only))]
    unit = "instructions" if options.instructions else "ns"
    swept: dict[str, list[Result]] = {}
    for setting in options.settings.split(","):
        swept[setting] = sweep(calls, setting, options)
        print(ranking(setting, swept[setting], unit), end="\n\n", flush=True)
    setting, results = next(iter(swept.items()))
    tables = f"{summary(swept)}\n\n{ranking(setting, results[:WORST], unit)}"
    figures.report(options.write, "sweep", f"{options.rounds} rounds of {options.calls} calls", tables)
    return 0


if __name__ == "__main__":
    sys.exit(main())
