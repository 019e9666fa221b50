"""Compares the CPU time of loads as applications make them: mixed commands, options, scripts, modules and settings.

    applications.py --server 'miniredis-server --port {port} --dir {dir} --save ""' [--only WORD ...] [--write docs]

Each load starts new servers and sends all of them the same requests, in pipelines of about 100.  The figure is the CPU
time of the server's process for a request, the least of the rounds.  The reference is the cheaper of Redis 8 and
Valkey, or the module of Redis that has the commands.  The load of new connections has no pipelines: its figure includes
accepting and closing them.
"""

import argparse
import json
import statistics
import sys
from array import array
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from itertools import chain
from pathlib import Path
from random import Random

import figures
from servers import CORE_REFERENCES, ERROR_REPLY, Connection, Refused, Server, frame, grid, reference

type Request = tuple[object, ...]
#: What an application sends for one event, such as a page view; the number counts the events.
type Step = Callable[[Random, int], Iterable[Request]]
PIPELINE = 100
NOW_MS = 1_750_000_000_000
WORDS = [f"{stem}{number}" for stem in ("red", "wool", "lamp", "oak", "mini") for number in range(400)]
LIMIT = "--maxmemory 1gb --maxmemory-policy allkeys-lru"
SMALL_LIMIT = "--maxmemory 5mb --maxmemory-policy allkeys-"


def blob(random: Random, size: int) -> str:
    return random.randbytes(size // 2).hex()


def popular(random: Random, count: int) -> int:
    """A number below `count`; small ones are much more frequent."""
    return int(count * random.random() ** 3)


def cached_pages(random: Random, number: int) -> Iterator[Request]:
    yield "MGET", *(f"fragment:{popular(random, 100_000)}" for _ in range(3))
    yield "GET", f"fragment:{popular(random, 100_000)}"
    yield "SET", f"fragment:{random.randrange(100_000)}", blob(random, random.randrange(60, 900)), "EX", 600
    if number % 10 == 0:
        yield "DEL", f"fragment:{popular(random, 100_000)}"


def carts(random: Random, number: int) -> Iterator[Request]:
    key = f"cart:{random.randrange(10_000)}"
    yield "HINCRBY", key, f"sku{random.randrange(12)}", 1
    yield "HSET", key, "updated", NOW_MS + number, "currency", "EUR"
    yield "PEXPIRE", key, 1_800_000
    yield "HGETALL", key


def locks(random: Random, number: int) -> Iterator[Request]:
    lock, account = f"lock:{random.randrange(2_000)}", f"balance:{random.randrange(2_000)}"
    yield from (("SET", lock, blob(random, 32), "NX", "PX", 30_000), ("WATCH", account), ("GET", account), ("MULTI",))
    yield from (("INCRBYFLOAT", account, random.randrange(9_999) / 100), ("DEL", lock), ("EXEC",))


def transfers(random: Random, number: int) -> Iterator[Request]:
    payer, payee = (f"balance:{random.randrange(5_000)}" for _ in range(2))
    yield from (("WATCH", payer, payee), ("GET", payer), ("MULTI",))
    yield from (("DECRBY", payer, 5), ("INCRBY", payee, 5), ("EXEC",))


def leaderboard(random: Random, number: int) -> Iterator[Request]:
    player = f"player:{random.randrange(30_000)}"
    yield "ZADD", "season", "GT", random.randrange(1_000_000) / 10, player
    yield "ZRANK", "season", player
    yield "ZRANGE", "season", 0, 4, "REV", "WITHSCORES"


def timelines(random: Random, number: int) -> Iterator[Request]:
    user = popular(random, 3_000)
    yield from (("LPUSH", f"feed:{user}", number), ("LTRIM", f"feed:{user}", 0, 99), ("LRANGE", f"feed:{user}", 0, 19))
    yield from (("SADD", f"likes:{number // 20}", user), ("SISMEMBER", f"likes:{number // 21}", user))


def tasks(random: Random, number: int) -> Iterator[Request]:
    yield "LPUSH", "ready", json.dumps({"id": number, "task": "mail", "args": [blob(random, 120)]})
    yield from (("BRPOP", "urgent", "ready", 1), ("MULTI",), ("ZADD", "unacked", NOW_MS + number, number))
    yield from (("HSET", "payloads", number, blob(random, 150)), ("EXEC",))
    yield from (("ZREM", "unacked", number - 50), ("HDEL", "payloads", number - 50), ("PUBLISH", "done", number))


def consumers(random: Random, number: int) -> Iterator[Request]:
    ids = [f"{NOW_MS + number}-{part}" for part in range(3)]
    for entry in ids:
        yield "XADD", "orders", "MAXLEN", "~", 5_000, entry, "customer", random.randrange(9_999), "sum", "19.90"
    yield "XREADGROUP", "GROUP", "billing", f"worker{number % 4}", "COUNT", 5, "STREAMS", "orders", ">"
    yield "XACK", "orders", "billing", *ids


def visitors(random: Random, number: int) -> Iterator[Request]:
    user = random.randrange(500_000)
    yield from (("PFADD", f"unique:{number % 8}", user), ("SETBIT", "active", user, 1), ("INCR", f"views:{user % 300}"))


def friendships(random: Random, number: int) -> Iterator[Request]:
    user = random.randrange(1_000)
    yield "SADD", f"friends:{user}", *random.sample(range(300), 4)
    yield "SADD", f"topics:{user}", *random.sample(WORDS[:100], 2)


def recommendations(random: Random, number: int) -> Iterator[Request]:
    users = random.sample(range(1_000), 2)
    friends, topics = [f"friends:{user}" for user in users], [f"topics:{user}" for user in users]
    yield from (("SINTER", *friends), ("SDIFF", *friends), ("SINTERCARD", 2, *topics))
    yield from (("SUNION", *topics), ("SINTERSTORE", f"common:{users[0]}", *topics))


def devices(random: Random, number: int) -> Iterator[Request]:
    key = f"devices:{random.randrange(5_000)}"
    one, other = (f"device{each}" for each in random.sample(range(6), 2))
    yield "HSETEX", key, "EX", 3_600, "FIELDS", 1, one, blob(random, 24)
    yield from (("HGETEX", key, "EX", 1_800, "FIELDS", 1, other), ("HEXPIRE", key, 7_200, "FIELDS", 1, one))
    yield "HTTL", key, "FIELDS", 2, one, other


def greeting(random: Random, number: int) -> Iterator[Request]:
    yield ("HELLO", 3, "AUTH", "web", "pw") if number % 2 else ("AUTH", "web", "pw")
    yield from (("CLIENT", "SETINFO", "LIB-NAME", "redis-py"), ("CLIENT", "SETINFO", "LIB-VER", "7.1.0"))
    yield from (("SELECT", 1), ("PING",))


TOKEN_BUCKET = """local state = redis.call('HMGET', KEYS[1], 'tokens', 'at')
local tokens = math.min(10, (tonumber(state[1]) or 10) + (ARGV[1] - (tonumber(state[2]) or 0)) / 100)
local allowed = tokens >= 1 and 1 or 0
redis.call('HSET', KEYS[1], 'tokens', tokens - allowed, 'at', ARGV[1])
redis.call('EXPIRE', KEYS[1], 60)
return allowed"""
ENQUEUE = """local job = cjson.decode(ARGV[1])
job.attempt = 1
redis.call('SET', KEYS[1], cmsgpack.pack(job))
return cjson.encode(cmsgpack.unpack(redis.call('GET', KEYS[1])).lines)"""


def invoice(random: Random) -> str:
    lines = [{"text": random.choice(WORDS), "cents": random.randrange(9_999), "tax": 0.19} for _ in range(4)]
    return json.dumps({"customer": {"name": blob(random, 12), "vip": False}, "paid": 0, "lines": lines, "notes": []})


def invoices(random: Random, number: int) -> Iterator[Request]:
    yield "JSON.SET", f"invoice:{number % 500}", "$", invoice(random)
    yield "JSON.GET", f"invoice:{random.randrange(min(number + 1, 500))}"


def invoice_paths(random: Random, number: int) -> Iterator[Request]:
    key = f"invoice:{random.randrange(500)}"
    yield from (("JSON.NUMINCRBY", key, "$.paid", 5), ("JSON.SET", key, "$.customer.vip", "true"))
    yield from (("JSON.ARRAPPEND", key, "$.notes", '"seen"'), ("JSON.GET", key, "$.lines[?(@.cents>5000)].text"))


def deduplication(random: Random, number: int) -> Iterator[Request]:
    yield "BF.MADD", "urls", *(f"https://example.org/{blob(random, 10)}" for _ in range(3))
    yield "BF.EXISTS", "urls", f"https://example.org/{blob(random, 10)}"
    yield from (("CF.ADDNX", "codes", number), ("CF.EXISTS", "codes", number // 2), ("CF.DEL", "codes", number - 900))


def analytics(random: Random, number: int) -> Iterator[Request]:
    term = WORDS[popular(random, len(WORDS))]
    yield from (("TOPK.ADD", "trending", term), ("CMS.INCRBY", "terms", term, 1), ("CMS.QUERY", "terms", term))
    yield "TDIGEST.ADD", "latency", f"{random.lognormvariate(3, 1):.3f}"
    if number % 20 == 0:
        yield from (("TDIGEST.QUANTILE", "latency", 0.5, 0.99), ("TOPK.LIST", "trending"))


def sensors(random: Random) -> Iterator[Request]:
    for sensor in range(30):
        key, labels = f"sensor:{sensor}", ("LABELS", "unit", "celsius", "room", sensor % 5)
        yield "TS.CREATE", key, "RETENTION", 3_600_000, "DUPLICATE_POLICY", "LAST", *labels
        yield from (
            ("TS.CREATE", f"{key}:minutes"),
            ("TS.CREATERULE", key, f"{key}:minutes", "AGGREGATION", "avg", 60_000),
        )
        yield "TS.MADD", *chain(*((key, NOW_MS - age * 1000, random.randrange(400) / 10) for age in range(600, 0, -1)))


def readings(random: Random, number: int) -> Iterator[Request]:
    time_ms, key = NOW_MS + number * 100, f"sensor:{number % 30}"
    yield "TS.ADD", key, time_ms - (90_000 if number % 50 == 0 else 0), random.randrange(400) / 10
    yield "TS.MADD", *chain(*((f"sensor:{(number + step) % 30}", time_ms, step + 0.5) for step in (10, 20)))
    yield from (("TS.INCRBY", "requests", 1, "TIMESTAMP", time_ms), ("TS.GET", key))


def dashboard(random: Random, number: int) -> Iterator[Request]:
    key, room, since = f"sensor:{number % 30}", f"room={number % 5}", NOW_MS - 300_000
    yield from (("TS.RANGE", key, since, "+"), ("TS.REVRANGE", key, "-", "+", "FILTER_BY_VALUE", 30, 40, "COUNT", 10))
    yield "TS.MRANGE", since, "+", "WITHLABELS", "AGGREGATION", "max", 30_000, "FILTER", room
    yield "TS.MRANGE", since, "+", "AGGREGATION", "avg", 10_000, "FILTER", room, "GROUPBY", "unit", "REDUCE", "avg"
    yield "TS.MGET", "FILTER", "unit=celsius"


def products(random: Random, number: int) -> Iterator[Request]:
    product = {"name": " ".join(random.sample(WORDS, 8)), "brand": f"b{random.randrange(30)}", "cents": number % 9_000}
    yield "JSON.SET", f"product:{random.randrange(4_000)}", "$", json.dumps(product)


def catalogue(random: Random) -> Iterator[Request]:
    schema = "$.name AS name TEXT $.brand AS brand TAG $.cents AS cents NUMERIC SORTABLE"
    yield tuple(f"FT.CREATE products ON JSON PREFIX 1 product: SCHEMA {schema}".split())
    yield from repeated(products, 4_000)(random)


def product_queries(random: Random, number: int) -> Iterator[Request]:
    yield "FT.SEARCH", "products", random.choice(WORDS)
    yield "FT.SEARCH", "products", f"@brand:{{b{number % 30}}} @cents:[500 3000]", "SORTBY", "cents", "LIMIT", 0, 5


def embeddings(random: Random, number: int) -> Iterator[Request]:
    one, other = (array("f", [random.gauss(0, 1) for _ in range(96)]).tobytes() for _ in range(2))
    yield from (("VADD", "texts", "FP32", one, f"text:{number}"), ("VSIM", "texts", "FP32", other, "WITHSCORES"))


def couriers(random: Random, number: int) -> Iterator[Request]:
    yield "GEOADD", "couriers", random.uniform(2.2, 2.5), random.uniform(48.8, 48.9), f"courier:{number % 3_000}"


def dispatching(random: Random, number: int) -> Iterator[Request]:
    yield from couriers(random, number)
    place = random.uniform(2.2, 2.5), random.uniform(48.8, 48.9)
    yield "GEOSEARCH", "couriers", "FROMLONLAT", *place, "BYRADIUS", 700, "m", "ASC", "COUNT", 5, "WITHDIST"


def repeated(step: Step, count: int) -> Callable[[Random], Iterable[Request]]:
    return lambda random: chain.from_iterable(step(random, number) for number in range(count))


def lines(*texts: str) -> Callable[[Random], Iterable[Request]]:
    return lambda random: [tuple(text.split()) for text in texts]


@dataclass(frozen=True)
class Load:
    """`steps` is the number of events in a round.  If it `connects`, each has a connection of its own."""

    name: str
    step: Step
    steps: int = 5_000
    arguments: str = ""
    prepare: Callable[[Random], Iterable[Request]] = lambda random: ()
    references: tuple[str, ...] = CORE_REFERENCES
    connects: bool = False


FILLED = repeated(cached_pages, 8_000)
SKETCHES = lines("TOPK.RESERVE trending 20 200 5 0.9", "CMS.INITBYPROB terms 0.001 0.01", "TDIGEST.CREATE latency")
LOADS = (
    Load("page cache", cached_pages),
    Load("page cache, limit", cached_pages, arguments=LIMIT),
    Load("page cache, evicting by LRU", cached_pages, arguments=f"{SMALL_LIMIT}lru", prepare=FILLED),
    Load("page cache, evicting by LFU", cached_pages, arguments=f"{SMALL_LIMIT}lfu", prepare=FILLED),
    Load("page cache, log", cached_pages, arguments="--appendonly yes"),
    Load("page cache, events", cached_pages, arguments="--notify-keyspace-events KEA"),
    Load("page cache, user", cached_pages, prepare=lines("ACL SETUSER web on >pw ~fragment:* +@all", "AUTH web pw")),
    Load("page cache, tracking", cached_pages, prepare=lines("HELLO 3", "CLIENT TRACKING ON")),
    Load("shopping carts", carts),
    Load("shopping carts, limit", carts, arguments=LIMIT),
    Load("locks and transactions", locks, 3_000),
    Load("transfers with WATCH", transfers, 3_000),
    Load("leaderboard", leaderboard),
    Load("timelines", timelines, 3_000),
    Load("task queue", tasks, 2_000),
    Load("task queue, limit and log", tasks, 2_000, f"{LIMIT} --appendonly yes"),
    Load("stream with consumers", consumers, 3_000, prepare=lines("XGROUP CREATE orders billing $ MKSTREAM")),
    Load("visitor statistics", visitors),
    Load("small HyperLogLogs", lambda random, n: [("PFADD", f"seen:{random.randrange(500)}", n)]),
    Load("operations between small sets", recommendations, 2_000, prepare=repeated(friendships, 8_000)),
    Load("expiring fields", devices, 4_000),
    Load("new connections", greeting, 200, prepare=lines("ACL SETUSER web on >pw ~* +@all"), connects=True),
    Load("first commands of connections", greeting, 3_000, prepare=lines("ACL SETUSER web on >pw ~* +@all")),
    Load("script: token bucket", lambda random, n: [("EVAL", TOKEN_BUCKET, 1, f"bucket:{n % 200}", NOW_MS + n)]),
    Load("script: cjson, cmsgpack", lambda random, n: [("EVAL", ENQUEUE, 1, f"job:{n % 200}", invoice(random))], 1_000),
    Load("couriers nearby", dispatching, 1_500, prepare=repeated(couriers, 3_000)),
    Load("SCAN MATCH", lambda random, n: [("SCAN", 0, "MATCH", "fragment:7*", "COUNT", 100)], 500, prepare=FILLED),
    Load("INFO", lambda random, n: [("INFO",)], 300, prepare=FILLED),
    Load("JSON documents", invoices, 1_500, references=("search",)),
    Load("JSON paths", invoice_paths, 1_500, prepare=repeated(invoices, 500), references=("search",)),
    Load("Bloom and cuckoo filters", deduplication, 3_000, "", lines("CF.RESERVE codes 4000"), ("search",)),
    Load("top-k, count-min, t-digest", analytics, 3_000, prepare=SKETCHES, references=("search",)),
    Load("time series: samples", readings, 3_000, prepare=sensors, references=("series",)),
    Load("time series: dashboard", dashboard, 100, prepare=sensors, references=("series",)),
    Load("search: indexing", products, 1_500, prepare=catalogue, references=("search",)),
    Load("search: queries", product_queries, 300, prepare=catalogue, references=("search",)),
    Load("vector set", embeddings, 400, references=("redis8",)),
)  # fmt: skip


def pipelines(steps: Iterable[Iterable[Request]], size: int = PIPELINE) -> list[list[bytes]]:
    """The requests in batches of whole steps; a batch ends as soon as it has `size` requests."""
    batches: list[list[bytes]] = [[]]
    for step in steps:
        if len(batches[-1]) >= size:
            batches.append([])
        batches[-1] += [frame(*request) for request in step]
    return batches


def visit(server: Server, requests: list[bytes]) -> None:
    """Connect, send each request after the reply to the one before, and disconnect."""
    with Connection(server).socket as client:
        for request in requests:
            client.sendall(request)
            if refusal := ERROR_REPLY.search(client.recv(65536)):  # a short reply arrives in one piece
                raise Refused(refusal[1].decode(errors="replace"))


def measure(load: Load, ours: str, rounds: int, scale: float) -> tuple[float, float]:
    """Microseconds of CPU time for a request: ours and the reference's."""
    random, steps = Random(1), max(int(load.steps * scale), 1)
    with ExitStack() as stack:
        servers = []
        for name, command in (("ours", ours), *((name, reference(name)) for name in load.references)):
            servers.append(Server(name, f"{command} {load.arguments}"))
            stack.callback(servers[-1].stop)
        preparation = pipelines([request] for request in load.prepare(random))
        for server in servers:
            server.wait_ready()
        connections = [Connection(server) for server in servers]

        def seconds(server: Server, connection: Connection, batches: list[list[bytes]]) -> float:
            before = server.cpu_seconds()
            for batch in batches:
                if load.connects:
                    visit(server, batch)
                else:
                    connection.send(b"".join(batch))
            return server.cpu_seconds() - before

        for connection in connections:
            for batch in preparation:
                connection.send(b"".join(batch))
        times = []
        for turn in range(rounds):
            events = (load.step(random, turn * steps + number) for number in range(steps))
            batches = pipelines(events, 1 if load.connects else PIPELINE)
            count = sum(map(len, batches))
            times.append([seconds(*pair, batches) * 1e6 / count for pair in zip(servers, connections, strict=True)])
    least = [min(column) for column in zip(*times, strict=True)]
    return least[0], min(least[1:])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", required=True, help="command of the server to measure")
    parser.add_argument("--only", nargs="+", default=[""], help="words of the names of loads")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--scale", type=float, default=2.0, help="of the number of requests")
    parser.add_argument("--write", type=Path, help="folder with benchmark.rst")
    options = figures.parse_options(parser, rounds=3, scale=0.7)
    rows, ratios = [], []
    for load in LOADS:
        if any(word in load.name for word in options.only):
            ours, theirs = measure(load, options.server, options.rounds, options.scale)
            ratios.append(ours / theirs)
            rows.append([load.name, f"{ours:.2f}", f"{theirs:.2f}", f"{ours / theirs:.2f}"])
            print(*rows[-1], sep="  ", file=sys.stderr)
    rows.append(["geometric mean", "", "", f"{statistics.geometric_mean(ratios):.2f}"])
    table = grid(["load", "ours, µs", "reference, µs", "ratio"], rows)
    figures.report(options.write, "applications", f"{options.rounds} rounds", table)
    return 0


if __name__ == "__main__":
    sys.exit(main())
