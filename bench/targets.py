"""Times and ratios of times that have a target: `make targets` prints them and fails if one is missed.

Run it on an idle machine.  The rows are written as tests, to start servers with the fixtures of tests/system; further
rows come from the tests there that take the fixture `bench_row`.
"""

import os
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from bench_rows import Row
from miniredis.testing import MiniRedis
from miniredis.testing.background import background
from miniredis.testing.memory import MemoryClient, MemoryServer

from commands import growth
from oracle.servers import ServerProcess
from system.conftest import program, start, tools_of_redis8  # noqa: F401
from system.crowds import processor_seconds
from system.nodes import until
from system.replication_load import ask, follow, info, until_same

type Start = Callable[..., ServerProcess]
ROUNDS = 15


def ratio(
    slower: Callable[[], object], faster: Callable[[], object], clock: Callable[[], float] = time.process_time
) -> float:
    """The fastest run of one function by that of the other.  They run in turn; other processes only add time."""
    best = [float("inf"), float("inf")]
    for _ in range(ROUNDS):
        for at, call in enumerate((slower, faster)):
            before = clock()
            call()
            best[at] = min(best[at], clock() - before)
    return best[0] / best[1]


@pytest.fixture(scope="module")
def clients() -> dict[int, MemoryClient]:
    return {size: growth.filled(size) for size in (growth.LARGE, growth.SMALL)}


@pytest.mark.parametrize("commands", growth.COMMANDS)
def test_large_collections(clients: dict[int, MemoryClient], commands: str, bench_row: Row) -> None:
    large, small = (growth.repeating(client, size, commands) for size, client in clients.items())
    bench_row(f"60 times the size: {commands}", ratio(large, small), growth.MAX_GROWTH)


@pytest.mark.parametrize("key", ["k", "other:{}"])
def test_blocked_clients(key: str, bench_row: Row) -> None:
    many, few = growth.pushing(growth.MANY_BLOCKED, key), growth.pushing(growth.FEW_BLOCKED, key)
    bench_row(f"RPUSH k with 10,000 clients blocked on {key}, against 150", ratio(many, few), growth.MAX_GROWTH)


def test_starting_in_a_thread(bench_row: Row) -> None:
    def create() -> None:
        background().call(MemoryServer)

    def run() -> None:
        MiniRedis("thread").start().stop()

    bench_row("start in a thread against creating an engine, CPU time", ratio(run, create), 4)
    bench_row("start in a thread against creating an engine, wall time", ratio(run, create, time.perf_counter), 20)


def test_starting_a_process(start: Start, bench_row: Row) -> None:
    seconds: list[float] = []

    def start_server() -> None:
        server = start()
        seconds.append(processor_seconds(server))
        server.stop()

    def import_reactor() -> None:
        code = "import time, twisted.internet.reactor; print(time.process_time())"
        seconds.append(float(subprocess.check_output([program("python"), "-I", "-c", code])))

    bench_row("start against importing the reactor", ratio(start_server, import_reactor, lambda: sum(seconds)), 1.5)


@pytest.mark.timeout(900)
def test_opening_a_million_keys(tmp_path: Path, bench_row: Row) -> None:
    """Scripts that open a folder, read one value of 100 bytes and close it."""

    def script(name: str, code: str = "r.get('key:7')") -> Callable[[], object]:
        text = f"import miniredis, sys\nwith miniredis.open(sys.argv[1]) as db:\n r = db.client(protocol=2)\n {code}"
        return lambda: subprocess.run([sys.executable, "-P", "-c", text, tmp_path / name], check=True)

    script("full", "for at in range(0, 10**6, 1000): r.mset({f'key:{at + n}': b'x' * 100 for n in range(1000)})")()
    factor = ratio(script("full"), script("empty"), time.perf_counter)
    bench_row("open, GET and close with a million keys against none, wall time", factor, 1.3)


def test_idling(start: Start, bench_row: Row) -> None:
    server = start()
    before = processor_seconds(server)
    time.sleep(10)
    bench_row("percent of a core while idle", (processor_seconds(server) - before) * 10, 1)


@pytest.mark.parametrize("pipeline", [1, 16])
def test_the_cost_of_a_replica(pipeline: int, start: Start, bench_row: Row) -> None:
    """By the CPU time of a command.

    That time grows when other cores are busy, so both servers are loaded at once and all processes share one core.
    """
    alone, followed, replica = (start("--repl-diskless-sync-delay", "0") for _ in range(3))
    follow(replica, followed.port)
    core = {min(os.sched_getaffinity(0))}
    for server in (alone, followed, replica):
        os.sched_setaffinity(server.process.pid, core)

    def used(server: ServerProcess) -> float:
        return float(info(server, "used_cpu_user", "cpu")) + float(info(server, "used_cpu_sys", "cpu"))

    def cost(server: ServerProcess) -> float:
        os.sched_setaffinity(0, core)  # of this thread, and so of its child
        count = 60_000 * (1 + pipeline // 4)
        words = ["redis-benchmark", "-p", str(server.port), "-q", "-t", "set", "-d", "100", "-r", "1000"]
        began = used(server)
        subprocess.run([*words, "-n", str(count), "-P", str(pipeline)], check=True, capture_output=True, timeout=120)
        return used(server) - began

    with ThreadPoolExecutor(2) as pool:
        costs = [list(pool.map(cost, (alone, followed))) for _ in range(5)]
    until_same(followed, replica)
    # 20% less throughput is 25% more time for each command.
    factor = min(beside / without for without, beside in costs)
    bench_row(f"SET with a replica against without, pipeline {pipeline}", factor, 1.25)


def test_the_cost_of_min_sync_replicas(start: Start, bench_row: Row) -> None:
    """Fifty writers on a primary with one replica, with and without the directive in turn."""
    primaries = []
    for needed in ("0", "1"):
        primary, replica = (start("--repl-diskless-sync-delay", "0", "--min-sync-replicas", needed) for _ in range(2))
        follow(replica, primary.port)
        until(lambda primary=primary: ask(primary, "SET", "k", "v") == b"+OK\r\n", "no writes")
        primaries.append(primary)

    def writing(server: ServerProcess) -> Callable[[], object]:
        words = ["redis-benchmark", "-p", str(server.port), "-q", "-t", "set", "-c", "50", "-r", "1000", "-n", "50000"]
        return lambda: subprocess.run(words, check=True, capture_output=True, timeout=120)

    # 0.7 times the writes is 1.43 times the time.
    factor = ratio(writing(primaries[1]), writing(primaries[0]), time.perf_counter)
    bench_row("time of SET from 50 clients with min-sync-replicas 1 against without", factor, 1 / 0.7)


def test_fairness(bench_row: Row) -> None:
    """Fifty clients ping beside an endless pipeline and values of a megabyte."""
    command = [program("python"), str(Path(__file__).with_name("fairness.py")), "measure", "0"]
    done = subprocess.run(command, capture_output=True, text=True, check=True, timeout=100)
    alone, beside, late, _ = (float(line.rpartition(" ")[2]) for line in done.stdout.splitlines())
    bench_row("p99 of PING beside greedy clients against without them", beside / alone, 3)
    bench_row("longest delay of a timer in ms beside greedy clients", late, 50)
