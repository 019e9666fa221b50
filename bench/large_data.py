"""Compares what data of a real size costs: memory, the time to fill, the longest stall, and a restart.

    large_data.py --server 'miniredis-server --port {port} --dir {dir} --save ""' [--only WORD ...] [--scale 10]

Each row fills a new server in pipelines of about 100, saves, and starts another server on the same files.  All times
are CPU times, so other work on the machine has little effect.
"""

import argparse
import json
import re
import statistics
import sys
import time
from array import array
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache
from itertools import chain
from pathlib import Path
from random import Random

import figures
from applications import NOW_MS, Request, Step, blob, invoice, pipelines, popular
from servers import CORE_REFERENCES, Connection, Server, frame, grid, reference, started

DAY_S = 86_400
DIMENSIONS = 256
#: A restart that seems to cost less is within the noise of an empty server's start.
LEAST_RESTART_S = 0.02


def pages(random: Random, number: int) -> Iterator[Request]:
    yield "SET", f"fragment:{blob(random, 20)}", blob(random, random.randrange(40, 300)), "EX", DAY_S


def carts(random: Random, number: int) -> Iterator[Request]:
    yield "HSET", f"cart:{number}", "owner", blob(random, 32), "updated", NOW_MS + number, "currency", "EUR", "items", 3
    yield "EXPIRE", f"cart:{number}", DAY_S


def tasks(random: Random, number: int) -> Iterator[Request]:
    payload = json.dumps({"task": "mail", "args": [blob(random, random.randrange(100, 600))]})
    yield "HSET", f"task:{blob(random, 32)}", "payload", payload, "state", "waiting", "created", NOW_MS + number


def orders(random: Random, number: int) -> Iterator[Request]:
    yield "XADD", "orders", f"{NOW_MS + 3 * number}-0", "customer", random.randrange(99_999), "sum", "19.90"
    yield "XREADGROUP", "GROUP", "billing", f"worker{number % 4}", "STREAMS", "orders", ">"


def invoices(random: Random, number: int) -> Iterator[Request]:
    yield "JSON.SET", f"invoice:{number}", "$", invoice(random)
    yield "JSON.NUMINCRBY", f"invoice:{number}", "$.paid", 5


def accounts(random: Random, number: int) -> Iterator[Request]:
    yield "JSON.SET", f"account:{number}", "$", f'{{"invoices":[{",".join(invoice(random) for _ in range(50))}]}}'
    yield "JSON.ARRAPPEND", f"account:{number}", "$.invoices", invoice(random)


def articles(random: Random, number: int) -> Iterator[Request]:
    text = " ".join(f"w{int(60_000 ** random.random()):x}z" for _ in range(50))
    yield "HSET", f"article:{number}", "text", text, "section", f"s{popular(random, 40)}", "date", NOW_MS + number


@cache
def subject(number: int) -> list[float]:
    random = Random(number)
    return [random.gauss(0, 1) for _ in range(DIMENSIONS)]


def embedding(random: Random) -> bytes:
    near = zip(subject(random.randrange(60)), subject(random.randrange(60)), strict=True)
    return array("f", [one + other + random.random() for one, other in near]).tobytes()


@dataclass(frozen=True)
class Data:
    """`count` steps fill a server; after a restart it is ready when it answers `question` as before."""

    name: str
    count: int
    step: Step
    references: tuple[str, ...] = CORE_REFERENCES
    arguments: str = ""
    prepare: str = "PING"
    question: str = "DBSIZE"


TEXT_INDEX = "FT.CREATE found SCHEMA text TEXT section TAG date NUMERIC SORTABLE"
HNSW_INDEX = f"FT.CREATE found SCHEMA vector VECTOR HNSW 6 TYPE FLOAT32 DIM {DIMENSIONS} DISTANCE_METRIC COSINE"
INDEXED = "FT.SEARCH found * LIMIT 0 0"
DATA = (
    Data("cached pages, expiry, LRU", 400_000, pages, arguments="--maxmemory 16gb --maxmemory-policy allkeys-lru"),
    Data("counters", 800_000, lambda r, n: [("INCRBY", f"views:article:{n}", popular(r, 10**7))]),
    Data("bitmaps of a year", 300_000, lambda r, n: [("SETBIT", f"active:{n // 3}", r.randrange(365), 1)]),
    Data("carts with an expiry", 150_000, carts),
    Data("tasks with a payload", 80_000, tasks),
    Data("one large hash", 500_000, lambda r, n: [("HSET", "logins", f"{blob(r, 10)}@example.org", n)]),
    Data(
        "fields with an expiry",
        240_000,
        lambda r, n: [("HSETEX", f"tokens:{n // 4}", "EX", DAY_S, "FIELDS", 1, blob(r, 16), n)],
    ),
    Data("one leaderboard", 400_000, lambda r, n: [("ZADD", "season", r.randrange(10**6) / 10, f"user:{blob(r, 12)}")]),
    Data("sorted sets of 20", 400_000, lambda r, n: [("ZADD", f"calls:{n // 20}", NOW_MS + n, blob(r, 8))]),
    Data("sets of 150 numbers", 90_000, lambda r, n: [("SADD", f"likes:{n // 15}", *r.sample(range(10**8), 10))]),
    Data(
        "one set of URLs",
        80_000,
        lambda r, n: [("SADD", "crawled", *(f"https://example.org/{blob(r, 14)}" for _ in range(10)))],
    ),
    Data("lists of 8", 400_000, lambda r, n: [("RPUSH", f"viewed:{n // 8}", f"sku{r.randrange(10**5)}")]),
    Data("one queue", 400_000, lambda r, n: [("RPUSH", "ready", json.dumps({"id": n, "to": blob(r, 30)}))]),
    Data("a stream, all pending", 150_000, orders, prepare="XGROUP CREATE orders billing $ MKSTREAM"),
    Data(
        "streams of 8",
        160_000,
        lambda r, n: [("XADD", f"room:{n // 8}", f"{NOW_MS + n}-0", "by", n % 99, "said", blob(r, 30))],
    ),
    Data("JSON documents, changed", 40_000, invoices, ("search",)),
    Data("JSON documents of 12 kB", 1_000, accounts, ("search",)),
    Data(
        "200 time series",
        800_000,
        lambda r, n: [("TS.ADD", f"sensor:{n % 200}", NOW_MS + n // 200 * 5_000, r.randrange(180, 220) / 10)],
        ("series",),
    ),
    Data("text index", 40_000, articles, ("search",), prepare=TEXT_INDEX, question=INDEXED),
    Data(
        "HNSW index",
        10_000,
        lambda r, n: [("HSET", f"text:{n}", "vector", embedding(r))],
        ("search",),
        prepare=HNSW_INDEX,
        question=INDEXED,
    ),
    Data(
        "vector set",
        10_000,
        lambda r, n: [("VADD", "texts", "FP32", embedding(r), f"text:{n}")],
        ("redis8",),
        question="VCARD texts",
    ),
)


@dataclass(frozen=True)
class Cost:
    megabytes: float
    fill_s: float
    stall_ms: float
    restart_s: float
    #: The growth of `used_memory`, divided by that of the process.
    counted: float


def anonymous_bytes(server: Server) -> int:
    status = Path(f"/proc/{server.process.pid}/status").read_text()
    return int(re.findall(r"RssAnon:\s+(\d+)", status)[0]) * 1024


def main_thread_ms(server: Server) -> float:
    return int(Path(f"/proc/{server.process.pid}/schedstat").read_text().split()[0]) / 1e6


def ask(connection: Connection, line: str) -> bytes:
    return connection.send(frame(*line.split()))


def used_memory(connection: Connection) -> int:
    return int(re.findall(rb"used_memory:(\d+)", ask(connection, "INFO memory"))[0])


def restart_seconds(command: str, folder: str, question: str, answer: bytes) -> float:
    with started("restarted", f"{command} --dir {folder}") as server:
        connection, deadline = Connection(server), time.monotonic() + 3600
        while ask(connection, question) != answer:
            if time.monotonic() > deadline:
                raise SystemExit(f"{question} has another answer after the restart")
            time.sleep(0.2)
        return server.cpu_seconds()


def measure(data: Data, batches: list[bytes], command: str) -> Cost:
    command = f"{command} {data.arguments}"
    with started("filled", command) as server:
        connection = Connection(server)
        ask(connection, data.prepare)
        used, resident, empty_s, stall_ms = used_memory(connection), anonymous_bytes(server), server.cpu_seconds(), 0.0
        for batch in batches:
            before_ms = main_thread_ms(server)
            connection.send(batch)
            stall_ms = max(stall_ms, main_thread_ms(server) - before_ms)
        answer = ask(connection, data.question)
        growth, fill_s = anonymous_bytes(server) - resident, server.cpu_seconds() - empty_s
        counted = (used_memory(connection) - used) / growth
        ask(connection, "SAVE")
        server.process.terminate()
        server.process.wait()
        restart_s = restart_seconds(command, server.folder, data.question, answer) - empty_s
    return Cost(growth / 2**20, fill_s, stall_ms, max(restart_s, LEAST_RESTART_S), counted)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", required=True, help="command of the server to measure")
    parser.add_argument("--only", nargs="+", default=[""], help="words of the names of rows")
    parser.add_argument("--scale", type=float, default=1.0, help="of the number of items")
    parser.add_argument("--write", type=Path, help="folder with benchmark.rst")
    options = figures.parse_options(parser, scale=0.3)
    rows, ratios = [], []
    for data in DATA:
        if any(word in data.name for word in options.only):
            random, count = Random(1), int(data.count * options.scale)
            batches = list(map(b"".join, pipelines(data.step(random, number) for number in range(count))))
            ours, *others = (
                measure(data, batches, one) for one in chain([options.server], map(reference, data.references))
            )
            memory = ours.megabytes / min(other.megabytes for other in others)
            fill = ours.fill_s / min(other.fill_s for other in others)
            restart = ours.restart_s / min(other.restart_s for other in others)
            ratios.append((memory, fill, restart))
            stalls = f"{ours.stall_ms:.0f} ({min(other.stall_ms for other in others):.0f})"
            cells = [f"{ratio:.2f}" for ratio in ratios[-1]]
            rows.append([data.name, f"{ours.megabytes:.1f}", *cells, stalls, f"{ours.counted:.2f}"])
            print(*rows[-1], sep="  ", file=sys.stderr)
    for name, summary in (("geometric mean", statistics.geometric_mean), ("worst", max)):
        rows.append([name, "", *(f"{summary(column):.2f}" for column in zip(*ratios, strict=True)), "", ""])
    table = grid(["data", "ours, MB", "memory", "fill", "restart", "stall, ms", "counted"], rows)
    figures.report(options.write, "large data", f"scale {options.scale:g}", table)
    return 0


if __name__ == "__main__":
    sys.exit(main())
