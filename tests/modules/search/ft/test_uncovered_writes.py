"""Writes of keys that no index covers cost almost nothing more, and the others still reach their indexes."""

from collections.abc import Callable
from functools import partial
from random import Random

import pytest

from miniredis.commands.context import Client
from miniredis.dispatch.sinks import LogSink, WriteListener
from miniredis.keyspace.write_record import WriteRecord
from miniredis.testing.memory import MemoryServer
from modules.servers import call, serving
from work import executed_lines


def with_log(server: MemoryServer) -> None:
    server.engine.delivery.log_sinks.append(LogSink())
    server.engine.delivery.refresh_listening()


#: What else may need the effects of commands.
LISTENERS: dict[str, Callable[[MemoryServer], object]] = {
    "nothing": lambda server: None,
    "a log": with_log,
    "maxmemory": lambda server: call(server.connect(), "CONFIG SET maxmemory 1gb"),
    "WATCH": lambda server: call(server.connect(), "WATCH other"),
    "a blocked client": lambda server: server.connect().send(b"BLPOP other 0\r\n"),
}
WRITES = ["SET app:x 1", "SET app:x 1 EX 9", "HSET app:new t a", "DEL app:old", "RENAME app:old app:x", "GET app:x"]
#: What an index may add to a write for each key that it does not cover.
MAX_LINES = 25


class Reports(WriteListener):
    """Stands between the engine and the indexes, and counts the commands that they are told of."""

    def __init__(self, server: MemoryServer) -> None:
        self.count = 0
        self._indexes = server.engine.delivery.follower
        server.engine.delivery.follower = self

    def on_write(self, record: WriteRecord, client: Client) -> None:
        self.count += 1
        self._indexes.on_write(record, client)


def cost(setup: list[str], listener: str, commands: list[str]) -> tuple[list[int], int]:
    """The lines that run for each of `commands`, and how many of them are reported to the indexes."""
    server, client = serving()
    LISTENERS[listener](server)
    for command in setup:
        assert not call(client, command).startswith(b"-")
    reports = Reports(server)
    lines = []
    for command in commands:
        server.advance(0.002)
        lines.append(executed_lines(partial(call, client, command)))
    return lines, reports.count


def assert_uncovered(indexes: list[str], setup: list[str], listener: str, commands: list[str]) -> None:
    without, _ = cost(setup, listener, commands)
    beside, reported = cost([*indexes, *setup], listener, commands)
    assert reported == 0
    for command, few, many in zip(commands, without, beside, strict=True):
        keys = len(command.split()) - 1 if command.startswith(("RENAME", "UNLINK")) else 1
        assert many - few <= MAX_LINES * keys, command


@pytest.mark.medium_after_first
@pytest.mark.interpreted
@pytest.mark.parametrize("command", WRITES)
@pytest.mark.parametrize("listener", LISTENERS)
@pytest.mark.parametrize("indexes", [1, 50])
def test_a_key_outside_of_all_indexes_is_only_compared_with_prefixes(indexes: int, listener: str, command: str) -> None:
    created = [f"FT.CREATE i{number} PREFIX 1 app:doc{number}: SCHEMA t TEXT" for number in range(indexes)]
    assert_uncovered(created, ["HSET app:doc0:1 t hello", "HSET app:old t hello"], listener, [command])


@pytest.mark.interpreted
def test_a_dropped_index_no_longer_makes_its_keys_expensive() -> None:
    created = ["FT.CREATE kept PREFIX 1 a: SCHEMA t TEXT", "FT.CREATE dropped SCHEMA t TEXT"]
    _, reported = cost(created, "nothing", ["HSET b:1 t a"])
    assert reported == 1
    assert_uncovered([*created, "FT.DROPINDEX dropped"], [], "nothing", ["HSET b:1 t a"])


@pytest.mark.interpreted
def test_an_index_without_a_prefix_is_not_told_of_other_types() -> None:
    strings = ["SET s 1", "SET s 2", "INCR s", "PEXPIRE s 9", "PERSIST s", "DEL s", "SET s 1 PX 1", "GET s"]
    others = ["RPUSH l a", "LPOP l", "SADD e a", "ZADD z 1 a", "XADD x * a b", "UNLINK e z x"]
    assert_uncovered(["FT.CREATE i SCHEMA t TEXT"], [], "nothing", strings + others)


#: Commands that put something else in the place of the document d:1.
REPLACEMENTS = """
DEL d:1
UNLINK d:1
PEXPIREAT d:1 1
SET d:1 a
SET d:1 a KEEPTTL
SET d:1 a PXAT 1
SETEX d:1 9 a
MSET a 1 d:1 a
BITOP NOT d:1 string
BITOP NOT d:1 missing
SUNIONSTORE d:1 set
SINTERSTORE d:1 missing
ZUNIONSTORE d:1 1 zset
ZRANGESTORE d:1 zset 0 -1
GEOSEARCHSTORE d:1 zset FROMMEMBER a BYRADIUS 1 km
SORT set ALPHA STORE d:1
RENAME string d:1
COPY set d:1 REPLACE
"""


@pytest.mark.parametrize("command", REPLACEMENTS.strip().splitlines())
@pytest.mark.parametrize("listener", ["nothing", "a log", "maxmemory"])
@pytest.mark.parametrize("write", ["HSET d:1 t hello", 'JSON.SET d:1 $ {"t":"hello"}'])
def test_a_replaced_document_leaves_its_index(write, listener, command, server, client):
    LISTENERS[listener](server)
    call(client, "FT.CREATE i PREFIX 1 d: " + ("ON JSON SCHEMA $.t TEXT" if "JSON" in write else "SCHEMA t TEXT"))
    for setup in (write, "SET string a", "SADD set a", "GEOADD zset 1 1 a"):
        call(client, setup)
    assert call(client, "FT.SEARCH i hello LIMIT 0 0") == b"*1\r\n:1\r\n"
    assert not call(client, command).startswith(b"-")
    assert call(client, "FT.SEARCH i hello LIMIT 0 0") == b"*1\r\n:0\r\n"


@pytest.mark.interpreted
def test_keys_of_other_databases_are_not_reported() -> None:
    assert_uncovered(["FT.CREATE i SCHEMA t TEXT"], ["SELECT 1"], "nothing", ["HSET d:1 t hello"])


def test_the_empty_key_is_indexed(client):
    call(client, "FT.CREATE i SCHEMA t TEXT")
    client.call(b"HSET", b"", b"t", b"hello")
    assert call(client, "FT.SEARCH i hello NOCONTENT") == b"*2\r\n:1\r\n$0\r\n\r\n"


def test_a_flush_that_deletes_the_indexes_reaches_the_other_listeners(server, client):
    call(client, "FT.CREATE i PREFIX 1 d: SCHEMA t TEXT")
    cache = server.connect()
    call(cache, "HELLO 3")
    call(cache, "CLIENT TRACKING on")
    call(cache, "GET cached")
    call(client, "FLUSHALL")
    server.advance(0)
    assert cache.received() == b">2\r\n$10\r\ninvalidate\r\n_\r\n"


def test_a_client_blocked_on_an_uncovered_key_is_served_and_its_write_is_indexed(server, client):
    call(client, "FT.CREATE i PREFIX 1 d: SCHEMA t TEXT")
    blocked = server.connect()
    blocked.send(b"BLPOP list 0\r\nHSET d:1 t hello\r\n")
    call(client, "RPUSH list a")
    server.advance(0)
    assert blocked.received() == b"*2\r\n$4\r\nlist\r\n$1\r\na\r\n:1\r\n"
    assert call(client, "FT.SEARCH i hello NOCONTENT") == b"*2\r\n:1\r\n$3\r\nd:1\r\n"


PREFIXES = {"a": ["a:"], "ab": ["a:", "b:"], "inner": ["a:1"], "all": [""]}
KEYS = [f"{start}:{number}" for start in "abc" for number in (1, 2, 11)]
CHANGES = [
    *["HSET {key} t hello"] * 4,
    *["RENAME {key} {other}"] * 3,
    "SET {key} text",
    "DEL {key} {other}",
    "HDEL {key} t",
    "COPY {key} {other} REPLACE",
    "COPY {key} {other} DB 1",
    "MOVE {key} 1",
    "PEXPIRE {key} 50",
    "HPEXPIRE {key} 50 FIELDS 1 t",
    "EVAL redis.call('RENAME',KEYS[1],KEYS[2])redis.call('HSET',KEYS[1],'t','x') 2 {key} {other}",
    "SWAPDB 0 1",
    "WATCH {key}",
    *["UNWATCH"] * 2,
]


@pytest.mark.parametrize("listener", LISTENERS)
@pytest.mark.parametrize("seed", range(3))
@pytest.mark.slow
def test_indexes_have_exactly_their_hashes_while_indexes_and_listeners_come_and_go(seed: int, listener: str) -> None:
    random = Random(seed)
    server, client = serving()
    LISTENERS[listener](server)
    indexes: set[str] = set()
    for step in range(300):
        if step % 15 == 0:
            name = random.choice(list(PREFIXES))
            starts = PREFIXES[name]
            words = ["FT.CREATE", name, "PREFIX", str(len(starts)), *starts, "SCHEMA", "t", "TEXT"]
            assert client.call(*map(str.encode, ["FT.DROPINDEX", name] if name in indexes else words)) == b"+OK\r\n"
            indexes ^= {name}
        call(client, random.choice(CHANGES).format(key=random.choice(KEYS), other=random.choice(KEYS)))
        server.advance(0.02)
        hashes = [key for key in KEYS if call(client, f"HLEN {key}") == b":1\r\n"]
        for name in indexes:
            found = call(client, f"FT.SEARCH {name} * NOCONTENT").decode().split("\r\n")
            expected = sorted(key for key in hashes if key.startswith(tuple(PREFIXES[name])))
            assert (found[1], sorted(found[3::2])) == (f":{len(expected)}", expected), step
