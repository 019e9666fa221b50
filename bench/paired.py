"""Compares miniredis with Redis 8 and Valkey under redis-benchmark in the same run, and writes a table and a plot.

Absolute figures vary on a shared machine.  So each round loads all servers in turn with the same call of
redis-benchmark, and only the ratios are reliable.  The results are medians over the rounds:

    speed   our requests per second divided by those of the faster reference (more is better)
    cpu     CPU time of our process per request divided by that reference's (less is better)
    memory  of the process when it is idle

`{port}` and `{dir}` in the commands are replaced.
"""

import argparse
import csv
import io
import statistics
import subprocess
import sys
import time
from dataclasses import dataclass, field
from pathlib import Path

import figures
from servers import REDIS_BENCHMARK, Server, core_references, grid, running_all

from miniredis.benchmark.plot import bars

TESTS = "ping_mbulk,set,get,incr,lpush,rpop,sadd,hset,spop,zadd,zpopmin,lrange_100,lrange_600,mset,xadd"
#: The stream of redis-benchmark's own test grows without limit.
OWN_TESTS = {"xadd": ["XADD", "stream", "MAXLEN", "~", "100000", "*", "field", "value"]}


@dataclass
class Row:
    """One test with one pipeline depth: the figures of each round, by the name of the server."""

    test: str
    pipeline: int
    rps: dict[str, list[float]] = field(default_factory=dict)
    cpu_s: dict[str, list[float]] = field(default_factory=dict)

    @property
    def reference(self) -> str:
        return max(self.rps.keys() - {"ours"}, key=lambda name: statistics.median(self.rps[name]))

    @property
    def speed(self) -> float:
        return statistics.median(a / b for a, b in zip(self.rps["ours"], self.rps[self.reference], strict=True))

    @property
    def cpu(self) -> float:
        return statistics.median(a / b for a, b in zip(self.cpu_s["ours"], self.cpu_s[self.reference], strict=True))


def load(server: Server, row: Row, clients: int, requests: int) -> tuple[float, float]:
    """Requests per second, and CPU seconds of the server per request."""
    command = [REDIS_BENCHMARK, "-p", str(server.port), "-c", str(clients), "-P", str(row.pipeline)]
    command += ["-n", str(requests), "-r", "100000", "--csv"]
    command += OWN_TESTS.get(row.test, ["-t", row.test])
    before = server.cpu_seconds()
    done = subprocess.run(command, capture_output=True, text=True, timeout=600, check=False)
    cpu = server.cpu_seconds() - before
    lines = [line for line in csv.DictReader(io.StringIO(done.stdout)) if line.get("rps")]
    if done.returncode or not lines:
        raise SystemExit(f"{server.name}, {row.test}: {done.stdout[-500:]}{done.stderr[-500:]}")
    return float(lines[-1]["rps"]), cpu / requests


def measure(options: argparse.Namespace) -> tuple[list[Row], list[list[str]]]:
    peers = {"peer": options.peer} if options.peer else core_references()
    with running_all({"ours": options.server, **peers}) as servers:
        before = [server.cpu_seconds() for server in servers]
        time.sleep(options.idle)
        idle = [
            100 * (server.cpu_seconds() - then) / options.idle for server, then in zip(servers, before, strict=True)
        ]
        facts = [["form", servers[0].build(), ""]]
        for name, digits, (ours, *others) in (
            ("start to first PONG, s", 2, [server.ready_s for server in servers]),
            ("CPU while idle, %", 1, idle),
            ("memory while idle, MB", 1, [server.resident_bytes() / 1e6 for server in servers]),
        ):
            facts.append([name, f"{ours:.{digits}f}", f"{min(others):.{digits}f}"])
        pipelines = [int(depth) for depth in options.pipelines.split(",")]
        rows = [Row(test, depth) for depth in pipelines for test in options.tests.split(",")]
        for _ in range(options.rounds):
            for row in rows:
                requests = options.requests * (6 if row.pipeline > 1 else 1)
                if row.test.startswith("lrange"):
                    requests //= 4
                for server in reversed(servers):
                    speed, seconds = load(server, row, options.clients, requests)
                    row.rps.setdefault(server.name, []).append(speed)
                    row.cpu_s.setdefault(server.name, []).append(seconds)
                print(f"{row.test} -P {row.pipeline}: {row.speed:.2f}x", file=sys.stderr)
    return rows, facts


def tables(rows: list[Row], facts: list[list[str]]) -> str:
    lines = []
    for row in rows:
        speeds = [f"{statistics.median(row.rps[name]):,.0f}" for name in ("ours", row.reference)]
        lines.append([row.test, str(row.pipeline), *speeds, f"{row.speed:.2f}", f"{row.cpu:.2f}"])
    for depth in dict.fromkeys(row.pipeline for row in rows):
        alike = [row for row in rows if row.pipeline == depth]
        speed = statistics.geometric_mean(row.speed for row in alike)
        cpu = statistics.geometric_mean(row.cpu for row in alike)
        lines.append(["geometric mean", str(depth), "", "", f"{speed:.2f}", f"{cpu:.2f}"])
    head = ["command", "pipeline", "ours, req/s", "reference, req/s", "speed ratio", "CPU ratio"]
    return f"{grid(head, lines)}\n\n{grid(['figure', 'ours', 'reference'], facts)}"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", required=True, help="command of the server to measure")
    parser.add_argument("--peer", help="command of another reference; not with --write")
    parser.add_argument("--tests", default=TESTS, help="names for redis-benchmark -t")
    parser.add_argument("--pipelines", default="1,16")
    parser.add_argument("--clients", type=int, default=50)
    parser.add_argument("--requests", type=int, default=60_000, help="a run; six times as many with a pipeline")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--idle", type=float, default=5.0, help="seconds to watch the idle processes")
    parser.add_argument("--write", type=Path, help="folder for benchmark.rst and benchmark.svg")
    options = figures.parse_options(parser, requests=6_000, idle=2.0)
    if options.peer and options.write:
        parser.error("the documentation has only figures beside Redis and Valkey")
    rows, facts = measure(options)
    if options.peer:
        print(tables(rows, facts))
        return 0
    method = f"{options.clients} clients, {options.rounds} rounds of {options.requests:,} requests, more in pipelines"
    figures.report(options.write, "usual commands", method, tables(rows, facts))
    if options.write is not None:
        series = {
            f"pipeline {depth}" if depth > 1 else "no pipeline": [row.speed for row in rows if row.pipeline == depth]
            for depth in dict.fromkeys(row.pipeline for row in rows)
        }
        picture = bars("requests a second, reference = 1", list(dict.fromkeys(row.test for row in rows)), series)
        (options.write / "benchmark.svg").write_text(picture)
    return 0


if __name__ == "__main__":
    sys.exit(main())
