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
    assert {file for file, _ in set(beside) - set(without)} <= {"context.py", "effects.py", "key_prefixes.py"}
    keys = 2 if command.startswith("RENAME") else 1
    assert len(beside) - len(without) <= 16 * keys


def test_a_dropped_index_no_longer_makes_its_keys_expensive() -> None:
    _, client = serving()
    call(client, "FT.CREATE kept PREFIX 1 a: SCHEMA t TEXT")
    call(client, "FT.CREATE dropped SCHEMA t TEXT")
    assert "catalog.py" in dict(executed(client, "SET b:1 1"))
    call(client, "FT.DROPINDEX dropped")
    assert "delivery.py" not in dict(executed(client, "SET b:1 1"))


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
