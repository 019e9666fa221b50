"""RDB files for Valkey 9: another magic and another encoding of field expiries."""

from keyspace.saving import load, saved
from miniredis.formats.registry import VALKEY_RDB_VERSION
from miniredis.testing.memory import MemoryServer


def test_a_file_written_for_valkey_is_loaded():
    server, copy = MemoryServer(), MemoryServer()
    client, reader = server.connect(), copy.connect()
    client.call(b"SET", b"s", b"v")
    client.call(b"RPUSH", b"l", b"a", b"b")
    client.call(b"HSET", b"plain", b"f", b"v")
    client.call(b"HSET", b"mixed", b"f", b"1", b"g", b"2")
    client.call(b"HPEXPIRE", b"mixed", b"100000", b"FIELDS", b"1", b"f")
    data = saved(server, version=VALKEY_RDB_VERSION)
    assert data.startswith(b"VALKEY080")
    assert load(copy, data).keys == 4
    for key in (b"plain", b"mixed"):
        assert reader.call(b"HGETALL", key) == client.call(b"HGETALL", key)
    asked = (b"HPEXPIRETIME", b"mixed", b"FIELDS", b"2", b"f", b"g")
    assert reader.call(*asked) == client.call(*asked)
