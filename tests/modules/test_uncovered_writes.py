"""Writes of keys that no index covers cost almost nothing more, and the others still reach their indexes."""

from __future__ import annotations

import sys
from collections.abc import Callable
from pathlib import Path
from random import Random
from types import FrameType
from typing import Any

import pytest

from miniredis.dispatch.sinks import LogSink
from miniredis.testing.memory import MemoryClient, MemoryServer
from modules.servers import call, serving


def with_log(server: MemoryServer) -> None:
    server.engine.log_sinks.append(LogSink())
    server.engine.refresh_listening()


#: What else may need the effects of commands.
LISTENERS: dict[str, Callable[[MemoryServer], object]] = {
    "nothing": lambda server: None,
    "a log": with_log,
    "maxmemory": lambda server: call(server.connect(), "CONFIG SET maxmemory 1gb"),
    "WATCH": lambda server: call(server.connect(), "WATCH other"),
    "a blocked client": lambda server: server.connect().send(b"BLPOP other 0\r\n"),
}
WRITES = ["SET app:x 1", "SET app:x 1 EX 9", "HSET app:new t a", "DEL app:old", "RENAME app:old app:x", "GET app:x"]
#: Where a deleted value is asked whether it is a document.
ASKED = {"database.py", "hashes.py"}


def executed(client: MemoryClient, command: str) -> list[tuple[str, int]]:
    """The file and number of each line that runs for a command."""
    lines: list[tuple[str, int]] = []

    def trace(frame: FrameType, event: str, argument: Any) -> Callable[..., Any]:
        if event == "line":
            lines.append((Path(frame.f_code.co_filename).name, frame.f_lineno))
        return trace

    before = sys.gettrace()
    sys.settrace(trace)
    try:
        call(client, command)
    finally:
        sys.settrace(before)
    return lines


def lines_beside(indexes: int, listener: str, command: str) -> list[tuple[str, int]]:
    server, client = serving()
    for number in range(indexes):
        assert call(client, f"FT.CREATE i{number} PREFIX 1 app:doc{number}: SCHEMA t TEXT") == b"+OK\r\n"
    LISTENERS[listener](server)
    call(client, "HSET app:doc0:1 t hello")
    call(client, "HSET app:old t hello")
    return [line for line in executed(client, command) if line[0] not in ("table.py", "shards.py")]


@pytest.mark.parametrize("command", WRITES)
@pytest.mark.parametrize("listener", LISTENERS)
@pytest.mark.parametrize("indexes", [1, 50])
def test_a_key_outside_of_all_indexes_is_only_compared_with_prefixes(indexes: int, listener: str, command: str) -> None:
    without, beside = lines_beside(0, listener, command), lines_beside(indexes, listener, command)
    assert {file for file, _ in set(beside) - set(without)} <= {"context.py", "effects.py", "key_prefixes.py"} | ASKED
    keys = 2 if command.startswith("RENAME") else 1
    assert len(beside) - len(without) <= 25 * keys


def test_a_dropped_index_no_longer_makes_its_keys_expensive() -> None:
    _, client = serving()
    call(client, "FT.CREATE kept PREFIX 1 a: SCHEMA t TEXT")
    call(client, "FT.CREATE dropped SCHEMA t TEXT")
    assert "catalog.py" in dict(executed(client, "HSET b:1 t a"))
    call(client, "FT.DROPINDEX dropped")
    assert "delivery.py" not in dict(executed(client, "HSET b:1 t a"))


def test_an_index_without_a_prefix_is_not_told_of_other_types() -> None:
    server, client = serving()
    call(client, "FT.CREATE i SCHEMA t TEXT")
    strings = ["SET s 1", "SET s 2", "INCR s", "PEXPIRE s 9", "PERSIST s", "DEL s", "SET s 1 PX 1", "GET s"]
    for command in [*strings, "RPUSH l a", "LPOP l", "SADD e a", "ZADD z 1 a", "XADD x * a b", "UNLINK e z x"]:
        server.advance(0.002)
        assert "delivery.py" not in dict(executed(client, command)), command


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
def test_a_replaced_document_leaves_its_index(write: str, listener: str, command: str) -> None:
    server, client = serving()
    LISTENERS[listener](server)
    call(client, "FT.CREATE i PREFIX 1 d: " + ("ON JSON SCHEMA $.t TEXT" if "JSON" in write else "SCHEMA t TEXT"))
    for setup in (write, "SET string a", "SADD set a", "GEOADD zset 1 1 a"):
        call(client, setup)
    assert call(client, "FT.SEARCH i hello LIMIT 0 0") == b"*1\r\n:1\r\n"
    assert not call(client, command).startswith(b"-")
    assert call(client, "FT.SEARCH i hello LIMIT 0 0") == b"*1\r\n:0\r\n"


def test_keys_of_other_databases_are_not_reported() -> None:
    _, client = serving()
    call(client, "FT.CREATE i SCHEMA t TEXT")
    call(client, "SELECT 1")
    assert "delivery.py" not in dict(executed(client, "HSET d:1 t hello"))


def test_the_empty_key_is_indexed() -> None:
    _, client = serving()
    call(client, "FT.CREATE i SCHEMA t TEXT")
    client.call(b"HSET", b"", b"t", b"hello")
    assert call(client, "FT.SEARCH i hello NOCONTENT") == b"*2\r\n:1\r\n$0\r\n\r\n"


def test_a_flush_that_deletes_the_indexes_reaches_the_other_listeners() -> None:
    server, client = serving()
    call(client, "FT.CREATE i PREFIX 1 d: SCHEMA t TEXT")
    cache = server.connect()
    call(cache, "HELLO 3")
    call(cache, "CLIENT TRACKING on")
    call(cache, "GET cached")
    call(client, "FLUSHALL")
    server.advance(0)
    assert cache.received() == b">2\r\n$10\r\ninvalidate\r\n_\r\n"


def test_a_client_blocked_on_an_uncovered_key_is_served_and_its_write_is_indexed() -> None:
    server, client = serving()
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
