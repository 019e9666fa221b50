"""Compares miniredis with redis-server in the same run, and writes a table and a plot.

Absolute figures vary on a shared machine.  So each round loads both servers in turn with the same call of
redis-benchmark, and only the ratios are reliable.  The results are medians over the rounds:

    speed   our requests per second divided by redis-server's (more is better)
    cpu     CPU time of our process per request divided by redis-server's (less is better)
    memory  of the process when it is idle

Needs redis-server and redis-benchmark.  `{port}` and `{dir}` in the commands are replaced.
"""

from __future__ import annotations

import argparse
import csv
import io
import os
import platform
import shlex
import statistics
import subprocess
import sys
import time
from dataclasses import dataclass, field
from pathlib import Path

from servers import Server, grid, running_pair

from miniredis.benchmark.plot import bars

PEER = 'redis-server --port {port} --dir {dir} --save "" --appendonly no --enable-debug-command yes'
TESTS = "ping_mbulk,set,get,incr,lpush,rpop,sadd,hset,spop,zadd,zpopmin,lrange_100,lrange_600,mset,xadd"
#: Tests that redis-benchmark of Redis 7.0 does not have.
OWN_TESTS = {"xadd": ["XADD", "stream", "MAXLEN", "~", "100000", "*", "field", "value"]}


@dataclass
class Row:
    """One test with one pipeline depth: the figures of each round for both servers."""

    test: str
    pipeline: int
    ours_rps: list[float] = field(default_factory=list)
    peer_rps: list[float] = field(default_factory=list)
    ours_cpu: list[float] = field(default_factory=list)
    peer_cpu: list[float] = field(default_factory=list)

    @property
    def speed(self) -> float:
        return statistics.median(a / b for a, b in zip(self.ours_rps, self.peer_rps, strict=True))

    @property
    def cpu(self) -> float:
        return statistics.median(a / max(b, 1e-9) for a, b in zip(self.ours_cpu, self.peer_cpu, strict=True))


def load(server: Server, row: Row, clients: int, requests: int) -> tuple[float, float]:
    """Requests per second, and CPU seconds of the server per request."""
    command = ["redis-benchmark", "-p", str(server.port), "-c", str(clients), "-P", str(row.pipeline)]
    command += ["-n", str(requests), "-r", "100000", "--csv"]
    command += OWN_TESTS.get(row.test, ["-t", row.test])
    before = server.cpu_seconds()
    done = subprocess.run(command, capture_output=True, text=True, timeout=600, check=False)
    cpu = server.cpu_seconds() - before
    lines = [line for line in csv.DictReader(io.StringIO(done.stdout)) if line.get("rps")]
    if done.returncode or not lines:
        raise SystemExit(f"{server.name}, {row.test}: {done.stdout[-500:]}{done.stderr[-500:]}")
    return float(lines[-1]["rps"]), cpu / requests


def measure(options: argparse.Namespace) -> tuple[list[Row], list[tuple[str, str, str]]]:
    facts: list[tuple[str, str, str]] = []
    with running_pair(options.server, options.peer) as (ours, peer):
        facts.append(("start to first PONG, s", f"{ours.ready_s:.2f}", f"{peer.ready_s:.2f}"))
        facts.append(("form", ours.build(), ""))
        idle = ours.cpu_seconds(), peer.cpu_seconds()
        time.sleep(options.idle)
        used = [100 * (s.cpu_seconds() - b) / options.idle for s, b in zip((ours, peer), idle, strict=True)]
        facts.append(("CPU while idle, %", f"{used[0]:.1f}", f"{used[1]:.1f}"))
        sizes = ours.resident_bytes() / 1e6, peer.resident_bytes() / 1e6
        facts.append(("memory while idle, MB", f"{sizes[0]:.1f}", f"{sizes[1]:.1f}"))
        pipelines = [int(depth) for depth in options.pipelines.split(",")]
        rows = [Row(test, depth) for depth in pipelines for test in options.tests.split(",")]
        for _ in range(options.rounds):
            for row in rows:
                requests = options.requests * (6 if row.pipeline > 1 else 1)
                if row.test.startswith("lrange"):
                    requests //= 4
                for server, rps, cpu in (
                    (peer, row.peer_rps, row.peer_cpu),
                    (ours, row.ours_rps, row.ours_cpu),
                ):
                    speed, seconds = load(server, row, options.clients, requests)
                    rps.append(speed)
                    cpu.append(seconds)
                print(f"{row.test} -P {row.pipeline}: {row.ours_rps[-1] / row.peer_rps[-1]:.2f}x", file=sys.stderr)
    return rows, facts


#: The start of the page; survey.py writes the rest.
METHOD = """\
``make bench`` writes this page.  It loads the compiled wheel of miniredis and redis-server in turn, round by round,
with the same calls of redis-benchmark on the same machine.  A ratio is ours divided by redis-server's.  Each figure is
the median over the rounds, so a ratio need not be the quotient of the two figures beside it.  Between runs a single
ratio can vary by a fifth, and so the same command can differ between two tables.  The baseline of all tables is:"""


def page(rows: list[Row], facts: list[tuple[str, str, str]], options: argparse.Namespace) -> str:
    speeds = [
        [
            row.test,
            str(row.pipeline),
            f"{statistics.median(row.ours_rps):,.0f}",
            f"{statistics.median(row.peer_rps):,.0f}",
            f"{row.speed:.2f}",
            f"{row.cpu:.2f}",
        ]
        for row in rows
    ]
    version = subprocess.check_output([shlex.split(options.peer)[0], "--version"], text=True).split()
    means = []
    for depth in dict.fromkeys(row.pipeline for row in rows):
        alike = [row for row in rows if row.pipeline == depth]
        speed = statistics.geometric_mean(row.speed for row in alike)
        cpu = statistics.geometric_mean(row.cpu for row in alike)
        means.append(["geometric mean", str(depth), "", "", f"{speed:.2f}", f"{cpu:.2f}"])
    return "\n".join(
        [
            "Figures beside redis-server",
            "===========================",
            "",
            METHOD,
            "",
            f"redis-server {version[2].removeprefix('v=')}, CPython {platform.python_version()},"
            f" {os.cpu_count()} cores.",
            "",
            "Usual commands",
            "--------------",
            "",
            f"{options.clients} clients, {options.rounds} rounds.",
            "",
            ".. image:: benchmark.svg",
            "   :alt: requests a second divided by redis-server's, for each command",
            "",
            grid(["command", "pipeline", "ours, req/s", "redis, req/s", "speed ratio", "CPU ratio"], speeds + means),
            "",
            grid(["figure", "ours", "redis-server"], [list(fact) for fact in facts]),
            "",
        ]
    )


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", required=True, help="command of the server to measure")
    parser.add_argument("--peer", default=PEER)
    parser.add_argument("--tests", default=TESTS, help="names for redis-benchmark -t")
    parser.add_argument("--pipelines", default="1,16")
    parser.add_argument("--clients", type=int, default=50)
    parser.add_argument("--requests", type=int, default=60_000, help="a run; six times as many with a pipeline")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--idle", type=float, default=5.0, help="seconds to watch the idle processes")
    parser.add_argument("--write", type=Path, help="folder for benchmark.rst and benchmark.svg")
    options = parser.parse_args()
    rows, facts = measure(options)
    text = page(rows, facts, options)
    print(text)
    if options.write is not None:
        options.write.mkdir(parents=True, exist_ok=True)
        (options.write / "benchmark.rst").write_text(text)
        series = {
            f"pipeline {depth}" if depth > 1 else "no pipeline": [row.speed for row in rows if row.pipeline == depth]
            for depth in dict.fromkeys(row.pipeline for row in rows)
        }
        picture = bars("requests a second, redis-server = 1", list(dict.fromkeys(row.test for row in rows)), series)
        (options.write / "benchmark.svg").write_text(picture)
    return 0


if __name__ == "__main__":
    sys.exit(main())
