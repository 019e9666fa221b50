"""Compares the memory that a server keeps after a random three quarters of its data were deleted.

    shrinking.py --server 'miniredis-server --port {port} --dir {dir} --save ""' [--only WORD ...] [--scale 10]

The growth of the process is read when it has not fallen for some seconds.  The longest stall meanwhile is in CPU time.
"""

import argparse
import sys
import time
from dataclasses import dataclass
from pathlib import Path
from random import Random

import figures
from applications import NOW_MS, Step, blob, invoice, pipelines
from large_data import (
    HNSW_INDEX,
    TEXT_INDEX,
    anonymous_bytes,
    articles,
    ask,
    embedding,
    main_thread_ms,
    used_memory,
)
from servers import Connection, Server, grid, reference, started

#: Longer than the ten seconds for which the references' allocator keeps free pages.
QUIET_S = 12


@dataclass(frozen=True)
class Data:
    """`count` steps fill a server; `removal`, with the number of a step, undoes that one."""

    name: str
    count: int
    step: Step
    removal: str = "DEL {}"
    reference: str = "redis8"
    prepare: str = "PING"


def each(*lines: str) -> Step:
    """The same commands for each number; the second placeholder is some text."""
    return lambda random, number: [tuple(line.format(number, blob(random, 60)).split()) for line in lines]


def texts(random: Random, count: int) -> list[str]:
    return [blob(random, 30) for _ in range(count)]


READ_BY_GROUP = each("XADD {} * said {}", "XGROUP CREATE {} all 0", "XREADGROUP GROUP all one STREAMS {} >")
DATA = (
    Data("strings up to 600 bytes", 400_000, lambda r, n: [("SET", n, "x" * r.randrange(20, 600))]),
    Data("strings of 2 to 9 kB", 30_000, lambda r, n: [("SET", n, "x" * r.randrange(2100, 9000))]),
    Data("hashes of 100", 20_000, lambda r, n: [("HSET", n, *texts(r, 200))]),
    Data("one hash, expiries", 800_000, each("HSETEX k EX 9000 FIELDS 1 {0} {1}{1}"), "HDEL k {}"),
    Data("one set", 1_200_000, each("SADD k {:080}"), "SREM k {:080}"),
    Data("one sorted set", 1_200_000, lambda r, n: [("ZADD", "k", r.random(), f"{n:080}")], "ZREM k {:080}"),
    Data("sorted sets of 300", 8_000, lambda r, n: [("ZADD", n, *(w for t in texts(r, 300) for w in (n, t)))]),
    Data("lists of 400", 10_000, lambda r, n: [("RPUSH", n, *texts(r, 400))]),
    Data("streams with a group", 50_000, READ_BY_GROUP),
    Data("JSON documents", 400_000, lambda r, n: [("JSON.SET", n, "$", invoice(r))], reference="search"),
    Data("small Bloom filters", 250_000, each("BF.ADD {} {}"), reference="search"),
    Data("short time series", 120_000, each(f"TS.ADD {{}} {NOW_MS} 1 LABELS site {{}}"), reference="series"),
    Data("text index", 150_000, articles, "DEL article:{}", "search", TEXT_INDEX),
    Data("HNSW index", 60_000, lambda r, n: [("HSET", n, "vector", embedding(r))], "DEL {}", "search", HNSW_INDEX),
)


def longest_stall_ms(server: Server, connection: Connection) -> float:
    """Ask the server until its memory has settled."""
    least, since, stall_ms = anonymous_bytes(server), time.monotonic(), 0.0
    while time.monotonic() < since + QUIET_S:
        before_ms = main_thread_ms(server)
        time.sleep(0.001)
        is_busy = b"active_defrag_running:0" not in ask(connection, "INFO memory")
        stall_ms = max(stall_ms, main_thread_ms(server) - before_ms)
        if is_busy or anonymous_bytes(server) < 0.99 * least:
            least, since = anonymous_bytes(server), time.monotonic()
    return stall_ms


def measure(data: Data, count: int, command: str) -> tuple[float, float, float, float]:
    """The megabytes of the full process, of the process afterwards and of `used_memory`, and the longest stall."""
    random = Random(1)
    with started("shrinking", command) as server:
        connection = Connection(server)
        ask(connection, data.prepare)
        used, resident = used_memory(connection), anonymous_bytes(server)
        for batch in pipelines(data.step(random, number) for number in range(count)):
            connection.send(b"".join(batch))
        full = anonymous_bytes(server) - resident
        removed = random.sample(range(count), count * 3 // 4)
        for batch in pipelines([tuple(data.removal.format(number).split())] for number in removed):
            connection.send(b"".join(batch))
        stall_ms = longest_stall_ms(server, connection)
        kept = anonymous_bytes(server) - resident
        return full / 2**20, kept / 2**20, (used_memory(connection) - used) / 2**20, stall_ms


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", required=True, help="command of the server to measure")
    parser.add_argument("--only", nargs="+", default=[""], help="words of the names of rows")
    parser.add_argument("--scale", type=float, default=1.0, help="of the number of items")
    parser.add_argument("--write", type=Path, help="folder with benchmark.rst")
    options = figures.parse_options(parser, scale=0.3)
    rows = []
    for data in DATA:
        if any(word in data.name for word in options.only):
            count = int(data.count * options.scale)
            full, kept, used, stall_ms = measure(data, count, options.server)
            _, other_kept, other_used, _ = measure(data, count, reference(data.reference))
            counted = f"{used / kept:.2f} ({other_used / other_kept:.2f})"
            rows.append([data.name, f"{full:.0f}", f"{kept:.0f} ({other_kept:.0f})", counted, f"{stall_ms:.0f}"])
            print(*rows[-1], sep="  ", file=sys.stderr)
    table = grid(["data", "full, MB", "afterwards, MB", "counted", "stall, ms"], rows)
    figures.report(options.write, "shrinking", f"scale {options.scale:g}", table)
    return 0


if __name__ == "__main__":
    sys.exit(main())
