"""Compares the growth of the process while the types and lengths of the values in a full cache change.

    full_cache.py --server 'miniredis-server --port {port} --dir {dir} --save ""' [--seconds 600] [--megabytes 128]

Both servers get the same requests at the same fixed rate, so the machine need not be idle.  The exit status is 1 if the
server has grown more than Redis, on average or at its peak.
"""

import argparse
import sys
import time
from collections import deque
from collections.abc import Iterator
from itertools import count
from pathlib import Path
from random import Random
from statistics import mean

import figures
from large_data import anonymous_bytes, ask, used_memory
from servers import Connection, Refused, frame, grid, reference, running_all

MB = 1 << 20
TICKS_A_SECOND = 10
#: Every Nth key stays in use, until these keys are a tenth of the cache.  They keep the pages of former phases.
HOT_EVERY = 100
#: (command, items of a key, least and most bytes of an item).  Each phase has an equal share of the time.
PHASES = (
    ("SET", 1, 50, 1000),
    ("HSET", 30, 300, 2000),
    ("XADD", 1, 100, 1000),
    ("SET", 1, 3000, 9000),
    ("ZADD", 150, 20, 200),
    ("SET", 1, 100_000, 500_000),
    ("HSET", 20, 10, 60),
    ("RPUSH", 50, 50, 1000),
    ("SADD", 40, 50, 500),
    ("SET", 1, 10_000, 60_000),
)


def write(random: Random, key: int, command: str, items: int, least: int, most: int) -> bytes:
    words: list[object] = [command, key, "*"] if command == "XADD" else [command, key]
    for number in range(items):
        text = (b"%d" % number).ljust(random.randint(least, most), b"x")
        words += (number, text) if command in ("HSET", "XADD", "ZADD") else (text,)
    return frame(*words)


def batches(ticks: int, tick_bytes: float, hot_bytes: int) -> Iterator[bytes]:
    """The requests of each tick."""
    random, keys, due_bytes = Random(1), count(), 0.0
    hot: deque[tuple[int, int]] = deque()
    for tick in range(ticks):
        requests = []
        due_bytes += tick_bytes
        while due_bytes > 0:
            key = next(keys)
            requests.append(write(random, key, *PHASES[tick * len(PHASES) // ticks]))
            due_bytes -= len(requests[-1])
            if key % HOT_EVERY == 0:
                hot.append((key, len(requests[-1])))
                hot_bytes -= len(requests[-1])
        while hot_bytes < 0:
            hot_bytes += hot.popleft()[1]
        if hot and tick % TICKS_A_SECOND == 0:
            requests.append(frame("TOUCH", *(key for key, _ in hot)))
        yield b"".join(requests)


def measure(command: str, seconds: int, limit: int, rate: float) -> list[list[float]]:
    """For the server and for Redis, in bytes: the mean, largest and last growth, and the largest `used_memory`."""
    with running_all({"cache": command, "redis8": reference("redis8")}) as servers:
        connections = [Connection(server) for server in servers]
        for connection in connections:
            ask(connection, f"CONFIG SET maxmemory {limit} maxmemory-policy allkeys-lru")
        empty = [anonymous_bytes(server) for server in servers]
        grown: list[list[int]] = [[], []]
        used = [0, 0]
        begun = time.monotonic()
        for tick, batch in enumerate(batches(seconds * TICKS_A_SECOND, rate / TICKS_A_SECOND, limit // 10)):
            time.sleep(max(begun + tick / TICKS_A_SECOND - time.monotonic(), 0))
            for at, connection in enumerate(connections):
                try:
                    connection.send(batch)
                except Refused as refusal:  # Redis 8.8 refuses some writes although it has keys to evict
                    if at == 0 or not str(refusal).startswith("OOM"):
                        raise
                grown[at].append(anonymous_bytes(servers[at]) - empty[at])
                used[at] = max(used[at], used_memory(connection))
            if tick % (3 * TICKS_A_SECOND) == 0:
                print(f"{tick // TICKS_A_SECOND} s:", *(each[-1] // MB for each in grown), "MB", file=sys.stderr)
    return [[mean(each), max(each), each[-1], most] for each, most in zip(grown, used, strict=True)]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", required=True, help="command of the server to measure")
    parser.add_argument("--seconds", type=int, default=600, help="the duration")
    parser.add_argument("--megabytes", type=int, default=128, help="maxmemory")
    parser.add_argument("--rate", type=float, default=4.0, help="megabytes of requests a second")
    parser.add_argument("--write", type=Path, help="folder with benchmark.rst")
    options = figures.parse_options(parser, seconds=150, megabytes=48)
    own, other = measure(options.server, options.seconds, options.megabytes * MB, options.rate * MB)
    names = ("growth, mean", "growth, peak", "growth at the end", "used_memory, peak")
    rows = [[name, f"{own[at] / MB:.0f}", f"{other[at] / MB:.0f}"] for at, name in enumerate(names)]
    method = f"{options.seconds} seconds, {options.rate:g} MB a second, a limit of {options.megabytes} MB"
    figures.report(options.write, "full cache", method, grid(["MB", "miniredis", "Redis"], rows))
    return int(own[0] > other[0] or own[1] > other[1])


if __name__ == "__main__":
    sys.exit(main())
