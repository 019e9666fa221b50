"""Eviction in a keyspace that is large enough for samples to serve several evictions."""

from __future__ import annotations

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
