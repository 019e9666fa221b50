"""DUMP and RESTORE in cases that cannot be compared with a real server."""

from collections.abc import Callable

import pytest

from config.building import config_with
from formats.payloads import sealed
from miniredis.testing.memory import MemoryServer

from commands.recording import Record
from commands.replies import parsed


@pytest.fixture
def call() -> Callable[..., bytes]:
    return MemoryServer(config_with(enable_debug_command=b"yes")).connect().call


def test_restore_freq_applies_under_an_lfu_policy(call: Callable[..., bytes]) -> None:
    call(b"CONFIG", b"SET", b"maxmemory-policy", b"allkeys-lfu")
    call(b"SET", b"a", b"1")
    payload = parsed(call(b"DUMP", b"a"))
    assert call(b"RESTORE", b"b", b"0", payload, b"FREQ", b"77") == b"+OK\r\n"
    assert call(b"OBJECT", b"FREQ", b"b") == b":77\r\n"
    assert call(b"RESTORE", b"c", b"0", payload, b"IDLETIME", b"77") == b"+OK\r\n"
    assert call(b"OBJECT", b"FREQ", b"c") != b":77\r\n"


def test_restore_asking_works_like_restore(call: Callable[..., bytes]) -> None:
    call(b"SET", b"a", b"1")
    payload = parsed(call(b"DUMP", b"a"))
    assert call(b"RESTORE-ASKING", b"b", b"0", payload) == b"+OK\r\n"
    assert call(b"GET", b"b") == b"$1\r\n1\r\n"


def test_restore_refuses_a_corrupt_value_with_a_valid_checksum(call: Callable[..., bytes]) -> None:
    payload = sealed(b"\x02\x02\x01a\x01a")
    assert call(b"RESTORE", b"a", b"0", payload) == b"-ERR Bad data format\r\n"


def test_dump_and_restore_keep_field_expiries(call: Callable[..., bytes]) -> None:
    call(b"HSET", b"h", b"f", b"1", b"g", b"2")
    call(b"HPEXPIRE", b"h", b"100000", b"FIELDS", b"1", b"f")
    assert call(b"RESTORE", b"copy", b"0", parsed(call(b"DUMP", b"h"))) == b"+OK\r\n"
    assert call(b"HPTTL", b"copy", b"FIELDS", b"2", b"f", b"g") == b"*2\r\n:100000\r\n:-1\r\n"


def test_debug_object_describes_the_nodes_of_a_list(call: Callable[..., bytes]) -> None:
    call(b"RPUSH", b"l", *[b"x" * 100 for _ in range(200)])
    assert call(b"DEBUG", b"QUICKLIST", b"l") == b"+Quicklist structure printed on stdout\r\n"
    call(b"SET", b"s", b"v")
    assert b"encoding:embstr serializedlength:2" in call(b"DEBUG", b"OBJECT", b"s")
    assert b" ql_nodes:3 ql_avg_node:66.67 ql_listpack_max:-2 ql_compressed:0" in call(b"DEBUG", b"OBJECT", b"l")


def test_restore_is_replicated_with_a_payload_that_all_servers_can_load(server, client) -> None:
    """Also when the payload came from another server, such as one of Redis 8 without a checksum."""
    client(b"SET", b"a", b"value")
    payload = parsed(client(b"DUMP", b"a"))
    record = Record(server)
    assert client(b"RESTORE", b"b", b"0", payload[:-10] + b"\x0e\0" + bytes(8), b"REPLACE") == b"+OK\r\n"
    assert record.log.commands == [[b"RESTORE", b"b", b"0", payload, b"REPLACE"]]


def test_restore_with_an_expiry_and_a_newer_payload_is_replicated_once(server, client) -> None:
    client(b"SET", b"a", b"value")
    payload = parsed(client(b"DUMP", b"a"))
    record = Record(server)
    assert client(b"RESTORE", b"b", b"1000", payload[:-8] + bytes(8)) == b"+OK\r\n"
    when = b"%d" % (server.engine.keyspace.now_ms + 1000)
    assert record.log.commands == [[b"RESTORE", b"b", when, payload, b"ABSTTL"]]


def test_a_payload_of_redis_7_4_is_replicated_in_a_version_that_valkey_loads(server, client) -> None:
    client(b"SET", b"a", b"value")
    payload = parsed(client(b"DUMP", b"a"))
    client(b"CONFIG", b"SET", b"rdb-format", b"redis-7.4")
    record = Record(server)
    client(b"RESTORE", b"b", b"0", parsed(client(b"DUMP", b"a")))
    assert record.log.commands == [[b"RESTORE", b"b", b"0", payload]]


@pytest.mark.parametrize("form", [b"auto", b"valkey-9"])
def test_expiries_of_restored_fields_are_replicated_as_commands(server, client, form: bytes) -> None:
    """Redis and Valkey refuse each other's payloads with such fields."""
    client(b"CONFIG", b"SET", b"rdb-format", form)
    client(*b"HSET a f 1 g 2 h 3 i 4".split())
    client(*b"HEXPIRE a 100 FIELDS 2 f h".split())
    client(*b"HEXPIRE a 200 FIELDS 1 g".split())
    record = Record(server)
    client(b"RESTORE", b"b", b"900000", parsed(client(b"DUMP", b"a")))
    replayed = list(record.log.commands)
    assert [argv[3][-10] for argv in replayed if argv[0] == b"RESTORE"] == [10]
    questions = [b"HGETALL b", b"HPEXPIRETIME b FIELDS 4 f g h i", b"PEXPIRETIME b"]
    expected = [client(*each.split()) for each in questions]
    client(b"DEL", b"b")
    for argv in replayed:
        client(*argv)
    assert [client(*each.split()) for each in questions] == expected
