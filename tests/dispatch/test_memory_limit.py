"""Eviction keeps up with every way of adding much, and leaves a large excess to later."""

import pytest

from miniredis.datatypes.discarded import DISCARDED
from miniredis.dispatch.memory_limit import EVICTIONS_AT_ONCE, EVICTIONS_OF_EXCESS
from miniredis.testing.memory import MemoryServer

TEXT = b"x" * 3000
SOME = range(40)
#: Each adds 120 kB, which displaces several hundred small keys.  # stands for a new name.
WAYS = {
    "MSET": [b"MSET" + b"".join(b" #%d %b" % (n, TEXT) for n in SOME)],
    "script": [b"EVAL for\tn=1,40\tdo\tredis.call('SET','#'..n,ARGV[1])end 0 " + TEXT],
    "transaction": [b"MULTI", b"SETRANGE #a 60000 x", b"SETRANGE #b 60000 x", b"EXEC"],
    "RESTORE": [b"RESTORE # 0 payload"],
    "COPY": [b"COPY source #"],
    "SUNIONSTORE": [b"SUNIONSTORE # source"],
    "ZUNIONSTORE": [b"ZUNIONSTORE # 1 source"],
    "SORT": [b"SORT source ALPHA STORE #"],
    "large value": [b"SET # " + TEXT * 40],
    "large element": [b"RPUSH list " + TEXT * 40],
}


def full_cache(keys, excess=0):
    """Only the small keys can be evicted."""
    server = MemoryServer()
    client, db = server.connect(), server.engine.keyspace.databases[0]
    client.call(b"SADD", b"source", *(b"%d%b" % (n, TEXT) for n in SOME))
    for number in range(keys):
        db.put(b"%d" % number, b"x" * 200)
        db.table.set_expiry(b"%d" % number, 1 << 50)
    limit = server.engine.memory.counted() - excess
    client.call(b"CONFIG", b"SET", b"maxmemory-policy", b"volatile-random", b"maxmemory", b"%d" % limit)
    return server.engine, client


@pytest.mark.parametrize("excess", [0, pytest.param(500_000, marks=pytest.mark.slow)])
@pytest.mark.parametrize("way", WAYS)
def test_the_next_command_evicts_as_much_as_was_added(way, excess):
    engine, client = full_cache(4000 if excess else 1300, excess)
    payload = client.call(b"DUMP", b"source").split(b"\r\n", 1)[1][:-2] if way == "RESTORE" else b""
    client.call(b"PING")
    for name in (b"first", b"second"):
        before = engine.memory.counted()
        for line in WAYS[way]:
            words = [payload if word == b"payload" else word for word in line.replace(b"#", name).split(b" ")]
            assert not client.call(*words).startswith(b"-")
        client.call(b"PING")
        assert engine.memory.counted() <= max(before, engine.memory_limit.limit)


def test_each_command_evicts_few_keys_after_the_limit_was_lowered():
    engine, client = full_cache(1300, excess=250_000)
    for calls in (1, 2, 3):
        client.call(b"PING")
        assert engine.keyspace.statistics.evicted == calls * EVICTIONS_OF_EXCESS


@pytest.mark.slow
def test_one_huge_value_does_not_stall_the_next_command():
    engine, client = full_cache(EVICTIONS_AT_ONCE + 1000)
    client.call(b"SETRANGE", b"huge", b"9000000", b"x")
    before = engine.keyspace.statistics.evicted
    client.call(b"PING")
    assert engine.keyspace.statistics.evicted - before == EVICTIONS_AT_ONCE


def test_large_values_are_freed_as_fast_as_they_are_evicted():
    while DISCARDED.free(1000):
        pass
    _, client = full_cache(0, excess=-500_000)
    client.call(b"SADD", b"large", *(b"m%d" % n for n in range(1100)))
    for number in range(60):
        assert client.call(b"COPY", b"large", b"%d" % number) == b":1\r\n"
        client.call(b"EXPIRE", b"%d" % number, b"100")
    assert DISCARDED.pending <= 2200
