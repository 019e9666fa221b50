#!/usr/bin/env python3
"""Measures the cost of persistence, beside the better of Redis 8 and Valkey in the same run.

    throughput of SET with appendfsync everysec / our own without a log (rounds in turn, medians)
    throughput of SET with appendfsync always, 1 and 50 clients / the reference's
    seconds of SAVE, of loading the RDB file and of loading the append-only file / the reference's
    the longest time of a GET during BGSAVE and BGREWRITEAOF

Usage: bench/persistence.py --server 'miniredis-server --port {port} --dir {dir} --save ""' [--keys 1000000]
"""

import argparse
import shlex
import shutil
import socket
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from figures import parse_options, write_figures
from servers import REDIS_BENCHMARK, core_references, environment, free_port, grid

START_SECONDS = 300
INFO_EVERY_S = 0.1


class Client:
    """One connection, which sends one command at a time."""

    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port))

    def __call__(self, *words: str) -> bytes:
        parts = [word.encode() for word in words]
        self.socket.sendall(b"*%d\r\n" % len(parts) + b"".join(b"$%d\r\n%b\r\n" % (len(part), part) for part in parts))
        return self.socket.recv(1 << 20)


class Server:
    """A server process in a folder."""

    def __init__(self, command: str, folder: Path, *words: str) -> None:
        self.port = free_port()
        full = [*shlex.split(command.format(port=self.port, dir=folder)), *words]
        self.began = time.monotonic()
        self.process = subprocess.Popen(full, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, env=environment())
        self.client = self._connect()

    def _connect(self) -> Client:
        while time.monotonic() < self.began + START_SECONDS:
            try:
                client = Client(self.port)
                if client("EXISTS", "x").startswith(b":"):
                    self.ready_s = time.monotonic() - self.began
                    return client
            except OSError:
                pass
            time.sleep(0.01)
        raise SystemExit("the server did not start")

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait()


@contextmanager
def running(command: str, folder: Path, *words: str) -> Iterator[Server]:
    server = Server(command, folder, *words)
    try:
        yield server
    finally:
        server.stop()


@contextmanager
def new_folder() -> Iterator[Path]:
    folder = Path(tempfile.mkdtemp(prefix="bench-"))
    try:
        yield folder
    finally:
        shutil.rmtree(folder)


def sets_per_second(port: int, clients: int, requests: int, pipeline: int) -> float:
    words = [REDIS_BENCHMARK, "-p", str(port), "-t", "set", "-d", "100", "-r", "100000", "--csv"]
    words += ["-c", str(clients), "-n", str(requests), "-P", str(pipeline)]
    text = subprocess.run(words, capture_output=True, check=True, text=True).stdout
    return float(text.splitlines()[-1].split(",")[1].strip('"'))


def compare_throughput(ours: str, rounds: int, requests: int) -> list[list[str]]:
    """Print the cost of ``everysec``; returns the rows for ``always``."""
    for pipeline in (1, 16):
        plain: list[float] = []
        logged: list[float] = []
        with new_folder() as one, new_folder() as two:
            log = ["--appendonly", "yes", "--appendfsync", "everysec"]
            with running(ours, one) as without, running(ours, two, *log) as with_log:
                for _ in range(rounds):
                    plain.append(sets_per_second(without.port, 50, requests, pipeline))
                    logged.append(sets_per_second(with_log.port, 50, requests, pipeline))
        first, second = statistics.median(plain), statistics.median(logged)
        print(f"SET everysec, pipeline {pipeline}: {second:,.0f} / {first:,.0f} without = {second / first:.2f}")
    always = ["--appendonly", "yes", "--appendfsync", "always"]
    with ExitStack() as stack:
        servers = [
            stack.enter_context(running(command, stack.enter_context(new_folder()), *always))
            for command in (ours, *core_references().values())
        ]
        rows = []
        for name, clients, count in (("1 client", 1, requests // 20), ("50 clients", 50, requests // 2)):
            results = [[sets_per_second(server.port, clients, count, 1) for server in servers] for _ in range(rounds)]
            own, *others = map(statistics.median, zip(*results, strict=True))
            best = max(others)
            rows.append([f"SET a second with ``always``, {name}", f"{own:,.0f}", f"{best:,.0f}", f"{own / best:.2f}"])
    return rows


def least_of(found: list[dict[str, float]]) -> dict[str, float]:
    """The least of each figure."""
    return {name: min(each[name] for each in found) for name in found[0]}


def fill(client: Client, keys: int) -> None:
    for start in range(0, keys, 500):
        batch = b"".join(
            b"*3\r\n$3\r\nSET\r\n$11\r\nkey:%07d\r\n$100\r\n%0100d\r\n" % (number, number)
            for number in range(start, min(start + 500, keys))
        )
        client.socket.sendall(batch)
        replies = 0
        while replies < min(500, keys - start):
            replies += client.socket.recv(1 << 16).count(b"\n")


def worst_get_ms(server: Server, command: str) -> float:
    control, client = Client(server.port), server.client
    worst = 0.0
    began = time.perf_counter()
    control(command)
    look_at = began + INFO_EVERY_S
    while True:
        before = time.perf_counter()
        client("GET", "key:0000777")
        worst = max(worst, time.perf_counter() - before)
        if before > look_at:
            look_at = before + INFO_EVERY_S
            text = control("INFO", "persistence")
            if b"rdb_bgsave_in_progress:0" in text and b"aof_rewrite_in_progress:0" in text:
                return worst * 1000
        time.sleep(0.0002)


def measure_files(command: str, keys: int) -> dict[str, float]:
    found: dict[str, float] = {}
    with new_folder() as folder:
        with running(command, folder) as server:
            empty_s = server.ready_s
            fill(server.client, keys)
            before = time.monotonic()
            server.client("SAVE")
            found["SAVE s"] = time.monotonic() - before
            found["worst GET in BGSAVE ms"] = worst_get_ms(server, "BGSAVE")
            found["worst GET in BGREWRITEAOF ms"] = worst_get_ms(server, "BGREWRITEAOF")
        with running(command, folder) as server:
            found["load RDB s"] = server.ready_s - empty_s
    with new_folder() as folder:
        log = ["--appendonly", "yes", "--auto-aof-rewrite-percentage", "0"]
        with running(command, folder, *log) as server:
            fill(server.client, keys)
        with running(command, folder, *log) as server:
            found["load AOF of SETs only s"] = server.ready_s - empty_s
    return found


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", required=True)
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--write", type=Path, help="folder of the documentation, whose benchmark.rst gets the table")
    parser.add_argument("--requests", type=int, default=100_000, help="of a round")
    words = parse_options(parser, rounds=3, requests=20_000)
    ours = measure_files(words.server, words.keys)
    theirs = least_of([measure_files(command, words.keys) for command in core_references().values()])
    rows = [[name, *(f"{each:.2f}" for each in (ours[name], theirs[name], ours[name] / theirs[name]))] for name in ours]
    rows += compare_throughput(words.server, words.rounds, words.requests)
    table = grid([f"{words.keys:,} keys of 100 bytes", "miniredis", "Redis 8 or Valkey", "ratio"], rows)
    print(table)
    if words.write is not None:
        write_figures(words.write / "benchmark.rst", "bench/persistence.py", table)


if __name__ == "__main__":
    main()
