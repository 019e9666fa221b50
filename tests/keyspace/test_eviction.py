"""Eviction in a keyspace that is large enough for samples to serve several evictions."""

import pytest

from miniredis.keyspace.eviction import BATCHED_FROM
from miniredis.testing.memory import MemoryServer

COLD = [b"cold:%d" % number for number in range(BATCHED_FROM)]
HOT = [b"hot:%d" % number for number in range(BATCHED_FROM // 4)]


def filled(policy: bytes) -> MemoryServer:
    """A server in which HOT keys were used later and more often than COLD ones, and expire later."""
    server = MemoryServer()
    client = server.connect()
    client.call(b"CONFIG", b"SET", b"maxmemory-policy", policy, b"lfu-log-factor", b"0")
    for keys, seconds in ((COLD, b"1000"), (HOT, b"2000")):
        for key in keys:
            client.call(b"SET", key, b"v", b"EX", seconds)
        server.advance(1)
    client.call(b"MGET", *HOT, *HOT)
    return server


@pytest.mark.parametrize("policy", [b"allkeys-lru", b"allkeys-lfu", b"volatile-lru", b"volatile-lfu", b"volatile-ttl"])
def test_cold_keys_go_first(policy: bytes) -> None:
    engine = filled(policy).engine
    assert all(engine.memory_limit.eviction.evict_one() for _ in range(len(COLD) // 3))
    assert all(map(engine.keyspace.databases[0].exists, HOT))


def test_candidates_that_were_used_after_the_sample_are_spared() -> None:
    server = filled(b"allkeys-lru")
    eviction, database = server.engine.memory_limit.eviction, server.engine.keyspace.databases[0]
    eviction.samples = 64
    assert eviction.evict_one()
    server.advance(1)
    server.connect().call(b"MGET", *COLD)
    assert eviction.evict_one()
    assert sum(map(database.exists, HOT)) == len(HOT) - 1


def test_a_full_pool_still_takes_keys_that_are_used_less_often() -> None:
    server = filled(b"allkeys-lfu")
    eviction, database = server.engine.memory_limit.eviction, server.engine.keyspace.databases[0]
    eviction.samples = 64
    assert eviction.evict_one()
    assert database.access is not None
    for key in HOT:
        database.access.set_frequency(key, 4)
    assert all(eviction.evict_one() for _ in range(20))
    assert sum(map(database.exists, HOT)) == len(HOT) - 17  # the first sample serves three more evictions


@pytest.mark.parametrize("lines", ["SELECT 9, SET k v", "SET k v, MOVE k 9", "SET k v, SWAPDB 0 9"])
def test_keys_of_any_database_are_counted_and_evicted(lines: str) -> None:
    server = MemoryServer()
    client = server.connect()
    for line in ["CONFIG SET maxmemory-policy allkeys-lru", *lines.split(", ")]:
        client.call(*line.encode().split())
    assert server.engine.keyspace.keys_memory() == server.engine.keyspace.databases[9].memory() > 0
    assert server.engine.memory_limit.eviction.evict_one()
