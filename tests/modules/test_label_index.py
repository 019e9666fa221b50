"""The index of labels follows the series of a database from the first one on, so that no query examines all keys."""

import pytest

from miniredis.datatypes.table import Table
from miniredis.testing.memory import MemoryServer

CREATE = "TS.CREATE a LABELS room hall"


def found_after(commands: str) -> list[bytes]:
    client = MemoryServer().connect()
    for command in commands.split("|"):
        assert not client.call(*command.encode().split()).startswith(b"-")
    return client.call(b"TS.QUERYINDEX", b"room=hall").split()[2::2]


@pytest.mark.parametrize(
    ("commands", "keys"),
    [
        ("TS.CREATE a", []),
        (CREATE, [b"a"]),
        ("TS.ADD a 1 1 LABELS room hall", [b"a"]),
        ("TS.INCRBY a 1 LABELS room hall", [b"a"]),
        ("TS.CREATE a|TS.ALTER a LABELS room hall", [b"a"]),
        (f"{CREATE}|TS.ALTER a LABELS room attic", []),
        (f"{CREATE}|RENAME a b", [b"b"]),
        (f"{CREATE}|SET a text", []),
        (f"{CREATE}|MOVE a 1|SELECT 1", [b"a"]),
        (f"{CREATE}|COPY a b DB 1|SELECT 1", [b"b"]),
        (f"{CREATE}|SWAPDB 0 1|SELECT 1", [b"a"]),
        (f"{CREATE}|FLUSHALL|TS.CREATE b LABELS room hall", [b"b"]),
    ],
)
def test_the_first_query_finds_a_series_however_it_got_there(commands, keys):
    assert found_after(commands) == keys


@pytest.mark.interpreted
def test_the_first_query_does_not_walk_the_database(monkeypatch):
    monkeypatch.delattr(Table, "advance")
    assert found_after(f"SET other text|{CREATE}") == [b"a"]


@pytest.mark.parametrize("command", [b"SET a text", b"MSET a text", b"SUNIONSTORE a set", b"DEL a"])
def test_the_index_forgets_a_series_that_is_gone(command):
    server = MemoryServer()
    client, database = server.connect(), server.engine.keyspace.databases[0]
    client.call(b"SADD", b"set", b"member")
    client.call(*CREATE.encode().split())
    assert database.side_memory() > 0
    client.call(*command.split())
    assert database.side_memory() == 0
