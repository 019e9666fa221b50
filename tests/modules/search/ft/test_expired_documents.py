"""Queries find no keys and fields that have expired, also before the server has deleted them."""

import pytest

from miniredis.keyspace.database import EXPIRE_IGNORE
from miniredis.testing.memory import MemoryClient, MemoryServer
from modules.search.ft.test_search_values import lines
from modules.servers import call, serving

type Served = tuple[MemoryServer, MemoryClient]


@pytest.fixture
def served() -> Served:
    server, client = serving()
    assert call(client, "DEBUG SET-ACTIVE-EXPIRE 0") == b"+OK\r\n"
    call(client, "FT.CREATE i SCHEMA t TEXT n NUMERIC SORTABLE INDEXMISSING")
    for key in "ab":
        call(client, f"HSET {key} t pony n 5")
    return server, client


def found(client: MemoryClient, query: str = "*", index: str = "i") -> list[bytes]:
    return sorted(lines(call(client, f"FT.SEARCH {index} {query} NOCONTENT DIALECT 2"))[1:])


def test_fields_are_left_out_one_after_the_other(server, client):
    call(client, "HEXPIRE a 1 FIELDS 1 n")
    call(client, "HEXPIRE a 3 FIELDS 1 t")
    assert found(client, "@n:[5,5]") == [b"a", b"b"]
    server.advance(2)
    assert lines(call(client, "FT.AGGREGATE i * GROUPBY 0 REDUCE SUM 1 @n AS x"))[1:] == [b"x", b"5"]
    assert found(client, "ismissing(@n)") == [b"a"]
    assert found(client, "pony") == [b"a", b"b"]
    server.advance(2)
    assert found(client) == [b"b"]


@pytest.mark.parametrize(
    ("option", "value"),
    [("FILTER exists(@x)", "1"), ("SCORE_FIELD x", "0.5"), ("PAYLOAD_FIELD x", "load"), ("LANGUAGE_FIELD x", "german")],
)
def test_a_field_outside_the_schema_expires_after_another_one(server, client, option, value):
    query = "FT.SEARCH j run NOCONTENT WITHSCORES WITHPAYLOADS SCORER DOCSCORE"
    call(client, f"FT.CREATE j {option} SCHEMA t TEXT")
    call(client, "HSET a t running")
    without = call(client, query)
    call(client, f"HSETEX a EX 3 FIELDS 1 x {value}")
    call(client, "HEXPIRE a 1 FIELDS 1 n")
    server.advance(2)
    assert call(client, query) != without
    server.advance(2)
    assert call(client, query) == without


@pytest.mark.parametrize(
    ("commands", "expected"),
    [
        (["EXPIRE a 1"], [b"b"]),
        (["EXPIRE a 9", "EXPIRE a 1"], [b"b"]),
        (["EXPIRE a 1", "EXPIRE a 9"], [b"a", b"b"]),
        (["EXPIRE a 1", "PERSIST a"], [b"a", b"b"]),
        (["EXPIRE a 1", "RENAME a c"], [b"b"]),
        (["EXPIRE a 1", "COPY a c"], [b"b"]),
        (["EXPIRE a 1", "DEL a", "HSET a t mule"], [b"a", b"b"]),
        (["MULTI", "HSET c t mule", "EXPIRE c 1", "EXPIRE a 1", "EXEC"], [b"b"]),
        (["EXPIRE a 1", "FT.DROPINDEX i", "FT.CREATE i SCHEMA t TEXT"], [b"b"]),
    ],
)
def test_an_expired_key_is_not_found(server, client, commands, expected):
    for command in commands:
        call(client, command)
    server.advance(2)
    assert found(client) == expected


def test_an_expired_json_document_is_not_found(server, client):
    call(client, "FT.CREATE j ON JSON SCHEMA $.n AS n NUMERIC")
    call(client, 'JSON.SET c $ {"n":1}')
    call(client, "EXPIRE c 1")
    server.advance(2)
    assert found(client, index="j") == []


@pytest.mark.parametrize("command", ["PERSIST a", "EXPIRE a 9"])
def test_a_key_is_found_again_if_a_late_primary_keeps_it(server, client, command):
    call(client, "EXPIRE a 1")
    server.advance(2)
    assert found(client) == [b"b"]
    server.engine.keyspace.set_expire_policy(EXPIRE_IGNORE)
    assert call(client, command) == b":1\r\n"
    assert found(client) == [b"a", b"b"]


@pytest.mark.parametrize(
    ("early", "late", "query"),
    [
        ("PING", "PEXPIREAT a 1", "*"),
        ("EXPIRE a 1", "EXPIREAT a 1", "*"),
        ("EXPIRE a 1", "RENAME a c", "*"),
        ("HEXPIRE a 1 FIELDS 1 t", "EXPIRE a 9", "pony"),
        ("HEXPIRE a 1 FIELDS 1 t", "RENAME a c", "pony"),
    ],
)
def test_what_has_expired_is_not_found_after_a_command_of_a_late_primary(server, client, early, late, query):
    call(client, early)
    server.advance(2)
    database = server.engine.keyspace.databases[0]
    policy, database.expire_policy = database.expire_policy, EXPIRE_IGNORE
    assert call(client, late) in (b":1\r\n", b"+OK\r\n")
    database.expire_policy = policy
    assert found(client, query) == [b"b"]
