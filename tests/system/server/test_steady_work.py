"""An application whose data keeps its size runs for MINIREDIS_SOAK_SECONDS, and the server's process must not grow.

`used_memory` counts the data, so it does not show an object that compiled code forgets to release.  The size of the
process does.  The mix has all types, 64-bit numbers, and keys that live long enough for a checkpoint to write them.
"""

import os
import struct
import time
from random import Random

import pytest

from oracle.wire import SocketConnection
from system.crowds import assert_no_defects, figure, resident_bytes

pytestmark = [pytest.mark.alone, pytest.mark.nightly]

SECONDS = float(os.environ.get("MINIREDIS_SOAK_SECONDS", "240"))
SETTINGS = {"in memory": (), "with hot-memory": ("--hot-memory", "8mb")}
#: The keys of each kind, the entries of the stream, and the events of one pipeline.
KEYS, ENTRIES, BATCH = 2000, 20_000, 100
#: All data has its full size after so many events.
WARMING_EVENTS = 2 * ENTRIES
#: What the allocators may still gain after the first third of the time.
SLACK_BYTES = 2 << 20
ENQUEUE = "redis.call('HSET', KEYS[1], ARGV[1], ARGV[2]) return redis.call('RPUSH', KEYS[2], ARGV[1])"
WORDS = [f"word{number}" for number in range(500)]


def command(*words):
    return [word if isinstance(word, bytes) else str(word).encode() for word in words]


class Application:
    def __init__(self, server) -> None:
        self.server = server
        self.client = server.connect()
        self.random = Random(1)
        self.events = 0
        self.sizes: list[int] = []
        self.send(
            [
                command("XGROUP", "CREATE", "events", "readers", "$", "MKSTREAM"),
                b"FT.CREATE notes PREFIX 1 note: SCHEMA body TEXT at NUMERIC kind TAG".split()
                + b"v VECTOR HNSW 6 TYPE FLOAT32 DIM 4 DISTANCE_METRIC L2".split(),
            ]
        )

    def send(self, commands, client=None) -> list[bytes]:
        replies = (client or self.client).pipeline(commands)
        assert not [(each, reply) for each, reply in zip(commands, replies, strict=True) if reply.startswith(b"-")]
        return replies

    def text(self, words: int) -> str:
        return " ".join(self.random.choices(WORDS, k=words))

    def vector(self) -> bytes:
        return struct.pack("4f", *[self.random.random() for _ in range(4)])

    def event(self, number: int) -> list[list[bytes]]:
        name, place, large = self.random.randbytes(16).hex(), number % KEYS, self.random.getrandbits(63)
        usual = [
            command("XADD", "events", "MAXLEN", "~", ENTRIES, f"{(1 << 63) + number}-0", "text", name * 8),
            command("SET", f"session:{name}", name * 6, "PX", 60_000),
            command("RENAME", f"session:{name}", f"session:{number % (4 * KEYS)}"),
            command("EVAL", ENQUEUE, 2, "jobs", "queue", name, name * 4),
            command("HDEL", "jobs", name),
            command("LPOP", "queue"),
            command("JSON.SET", f"document:{place}", "$", f'{{"id": {large}, "{name}": [1.5, "{name}"]}}'),
            command("ZADD", "ranking", number, name),
        ]
        rarer = [
            [command("SET", f"counter:{place}", large), command("DECRBY", f"counter:{place}", large // 2)],
            [command("HSET", f"note:{place}", "body", self.text(12), "at", large, "kind", name, "v", self.vector())],
            [command("TS.ADD", f"series:{place % 70}", 1000 * number, large, "RETENTION", 10_000_000)],
            [command("GEOADD", "places", self.random.uniform(10, 11), self.random.uniform(50, 51), place)],
            [command("PFADD", f"visitors:{place}", place % 7), command("BF.ADD", f"seen:{place}", place % 7)],
            [command("HSETEX", "tokens", "PX", 300, "FIELDS", 1, name, large), command("SET", name, 1, "PX", 300)],
            [command("VADD", "vectors", "FP32", self.vector(), place)],
        ]
        return usual + rarer[number % len(rarer)]

    def questions(self) -> list[list[bytes]]:
        place = self.random.randrange(KEYS)
        plain = ("($q)=>{$plain: true}", "PARAMS", 2, "q", self.text(4), "DIALECT", 2)
        return [
            command("FT.SEARCH", "notes", *plain),
            command("FT.SEARCH", "notes", "*=>[KNN 5 @v $q]", "PARAMS", 2, "q", self.vector(), "DIALECT", 2),
            command("FT.AGGREGATE", "notes", self.text(1), "GROUPBY", 1, "@kind", "REDUCE", "SUM", 1, "@at"),
            command("JSON.GET", f"document:{place}", "$..id"),
            command("GEOSEARCH", "places", "FROMLONLAT", 10.5, 50.5, "BYRADIUS", 5, "km", "WITHHASH"),
            command("VSIM", "vectors", "FP32", self.vector()),
            command("XREVRANGE", "events", "+", "-", "COUNT", 5),
            command("DUMP", f"document:{place}"),
            command("SCAN", 0),
            command("PUBLISH", "news", place),
            command("INFO"),
        ]

    def work(self) -> None:
        numbers = range(self.events, self.events + BATCH)
        self.events += BATCH
        self.send([each for number in numbers for each in self.event(number)])
        self.send(
            [
                command("ZREMRANGEBYRANK", "ranking", 0, -KEYS),
                command("XREADGROUP", "GROUP", "readers", "one", "COUNT", BATCH, "STREAMS", "events", ">"),
                command("XACK", "events", "readers", *[f"{(1 << 63) + number}-0" for number in numbers]),
            ]
        )
        visitor = SocketConnection(("127.0.0.1", self.server.port))
        self.send(self.questions(), visitor)
        visitor.close()
        if self.events > WARMING_EVENTS:
            self.sizes.append(resident_bytes(self.server))


@pytest.mark.timeout(SECONDS + 1800)
def test_steady_work_keeps_the_process_steady(start, count) -> None:
    applications = {name: Application(start("--appendonly", "yes", *words)) for name, words in SETTINGS.items()}
    deadline = None
    while deadline is None or time.monotonic() < deadline:
        for application in applications.values():
            application.work()
        if deadline is None and application.sizes:
            deadline = time.monotonic() + SECONDS

    grown = {}
    for name, application in applications.items():
        assert_no_defects(application.server)
        # Checkpoints and merges take memory for a while, so the least size in each third counts.
        third = len(application.sizes) // 3
        middle, last = min(application.sizes[third : 2 * third]), min(application.sizes[2 * third :])
        count(f"events {name}", application.events)
        count(f"KiB in the second third {name}", middle >> 10)
        count(f"KiB in the last third {name}", last >> 10)
        if last > middle + SLACK_BYTES:
            grown[name] = [size >> 20 for size in application.sizes[:: max(third // 10, 1)]]
    assert not grown, "the sizes of the process in MB"
    assert figure(applications["with hot-memory"].client, b"persistence", b"aof_checkpoints") > 10
