"""The CPU time that a small program causes: calls from Python, lone requests and the start of a server.

    call_costs.py --server 'miniredis-server --port {port} --dir {dir} --save ""'

This Python needs the compiled miniredis, hiredis and fakeredis.  Ours and the alternative take turns, and each figure
is the median of their ratios, so it holds on a busy machine.
"""

import argparse
import asyncio
import inspect
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from importlib.metadata import version
from pathlib import Path
from typing import Any

import figures
from servers import Connection, frame, grid, reference, started

ROUNDS = 9
COMMANDS_A_ROUND = 300
FIELDS = {f"field{number}": "x" * 20 for number in range(10)}
#: Without pyOpenSSL and the garbage collector, as the server is during its start.
BARE_REACTOR = """import gc, sys, time
gc.disable()
sys.modules["OpenSSL"] = None
from twisted.internet import protocol, reactor
reactor.listenTCP(0, protocol.Factory(), interface="127.0.0.1")
reactor.callLater(0, lambda: (print(time.process_time()), reactor.stop()))
reactor.run()
"""


def pipeline(client: Any) -> Any:
    batch = client.pipeline()
    for _ in range(10):
        batch.get("key").hgetall("hash").set("key", b"x" * 100)
    return batch.execute()


#: Each call, and the number of its commands.
CALLS: dict[str, tuple[Callable[[Any], Any], int]] = {
    "SET": (lambda client: client.set("key", b"x" * 100), 1),
    "GET": (lambda client: client.get("key"), 1),
    "HGETALL": (lambda client: client.hgetall("hash"), 1),
    "pipeline": (pipeline, 30),
}


async def repeat(call: Callable[[Any], Any], client: Any, count: int) -> None:
    if inspect.iscoroutinefunction(client.execute_command):
        for _ in range(count):
            await call(client)
    else:
        for _ in range(count):
            call(client)


async def compare(title: str, ours: Any, theirs: Any, clock: Callable[[], float]) -> None:
    for client in (ours, theirs):
        await repeat(lambda each: each.hset("hash", mapping=FIELDS), client, 1)
    cells = [title]
    for call, commands in CALLS.values():
        ratios = []
        for _ in range(ROUNDS):
            times = [clock()]
            for client in (ours, theirs):
                await repeat(call, client, COMMANDS_A_ROUND // commands)
                times.append(clock())
            ratios.append((times[1] - times[0]) / (times[2] - times[1]))
        cells.append(f"{statistics.median(ratios):.2f}")
    print(*cells, sep="\t")


async def compare_clients() -> None:
    import fakeredis
    import redis.asyncio

    import miniredis
    from miniredis.testing import FakeAsyncRedis, FakeRedis

    with tempfile.TemporaryDirectory() as folder, miniredis.open(folder) as db:
        server_clock = ~db.client().info("server")["process_id"] << 3 | 2  # as clock_getcpuclockid of Linux

        def clock() -> float:
            return time.process_time() + time.clock_gettime(server_clock)

        await compare("db.client() against redis-py", db.client(), redis.from_url(db.url), clock)
        async with db.async_client() as ours, redis.asyncio.from_url(db.url) as theirs:
            await compare("db.async_client() against redis-py", ours, theirs, clock)
    await compare("FakeRedis against fakeredis", FakeRedis(), fakeredis.FakeRedis(), time.process_time)
    await compare("FakeAsyncRedis against fakeredis", FakeAsyncRedis(), fakeredis.FakeAsyncRedis(), time.process_time)


def client_table() -> str:
    """redis-py chooses its parser when it is imported, so each choice needs a process."""
    lines = []
    for hiredis in ("no", "yes"):
        output = subprocess.check_output([sys.executable, __file__, "--hiredis", hiredis], text=True)
        lines += [[*line.split("\t"), hiredis] for line in output.splitlines()]
    return grid(["client", *CALLS, "hiredis"], lines)


def lone_request_ratio(command: str, request: bytes, reply_end: bytes) -> float:
    logged = " --appendonly yes"
    with started("ours", command + logged) as ours, started("redis8", reference("redis8") + logged) as theirs:
        sockets = [(server, Connection(server).socket) for server in (ours, theirs)]
        ratios = []
        for _ in range(ROUNDS):
            seconds = []
            for server, socket in sockets:
                before = server.cpu_seconds()
                for _ in range(COMMANDS_A_ROUND):
                    socket.sendall(request)
                    while (reply := socket.recv(1 << 16)) and not reply.endswith(reply_end):
                        pass
                seconds.append(server.cpu_seconds() - before)
            ratios.append(seconds[0] / seconds[1])
    return statistics.median(ratios)


def start_ratio(command: str) -> float:
    ratios = []
    for _ in range(ROUNDS):
        with started("ours", command) as server:
            seconds = server.cpu_seconds()
        ratios.append(seconds / float(subprocess.check_output([sys.executable, "-c", BARE_REACTOR])))
    return statistics.median(ratios)


def server_table(command: str) -> str:
    ratios = {
        "a lone logged SET against Redis": lone_request_ratio(command, frame("SET", "key", "x" * 100), b"\r\n"),
        "INFO against Redis": lone_request_ratio(command, frame("INFO"), b"\r\n\r\n"),
        "the start against a bare reactor": start_ratio(command),
    }
    return grid(["the server alone", "ratio"], [[name, f"{ratio:.2f}"] for name, ratio in ratios.items()])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    choice = parser.add_mutually_exclusive_group(required=True)
    choice.add_argument("--server", help="command of the server to measure")
    choice.add_argument("--hiredis", choices=["no", "yes"], help="measure only the clients, without or with hiredis")
    parser.add_argument("--write", type=Path, help="folder with benchmark.rst")
    options = figures.parse_options(parser)
    if options.hiredis == "no":
        sys.modules["hiredis"] = None  # type: ignore[assignment]
    if options.hiredis:
        asyncio.run(compare_clients())
    else:
        method = f"redis-py {version('redis')}, fakeredis {version('fakeredis')}, {ROUNDS} rounds"
        figures.report(options.write, "calls", method, f"{client_table()}\n\n{server_table(options.server)}")


if __name__ == "__main__":
    main()
