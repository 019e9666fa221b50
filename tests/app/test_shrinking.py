"""Lowered limits are soon enforced on existing data, even on an idle server."""

import pytest

from miniredis.app.upkeep import Upkeep
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.testing.memory import MemoryServer


def upkeep_of(server: MemoryServer) -> Upkeep:
    return Upkeep(server.engine, server.engine.own_session(ClientConnection()))


def filled(keys: int) -> MemoryServer:
    server = MemoryServer()
    client = server.connect()
    for number in range(keys):
        client.call(b"SET", b"k%d" % number, b"v" * 100)
    return server


def test_keys_over_a_lowered_maxmemory_are_evicted_without_a_command() -> None:
    server = filled(2000)
    client = server.connect()
    client.call(b"CONFIG", b"SET", b"maxmemory-policy", b"allkeys-random", b"maxmemory", b"100000")
    upkeep = upkeep_of(server)
    upkeep.run()
    server.advance(1)
    engine = server.engine
    assert 0 < engine.keyspace.keys_memory() <= 100_000
    assert 100 < engine.keyspace.total_keys() < 1000
    # Evicted keys are counted, replicated and logged.
    assert engine.keyspace.statistics.evicted == 2000 - engine.keyspace.total_keys()
    assert not engine.effects.active or not engine.effects.events


def test_eviction_stops_if_no_key_may_be_evicted(monkeypatch: pytest.MonkeyPatch) -> None:
    server = filled(100)
    server.connect().call(b"CONFIG", b"SET", b"maxmemory", b"1000")
    upkeep = upkeep_of(server)
    upkeep.shrinking.begin()
    server.advance(1)
    assert server.engine.keyspace.total_keys() == 100
    assert server.clock.getDelayedCalls() == []


def test_a_lowered_tracking_limit_invalidates_cached_keys() -> None:
    server = filled(100)
    reader = server.connect()
    reader.call(b"HELLO", b"3")
    reader.call(b"CLIENT", b"TRACKING", b"ON")
    for number in range(100):
        reader.call(b"GET", b"k%d" % number)
    server.connect().call(b"CONFIG", b"SET", b"tracking-table-max-keys", b"10")
    upkeep_of(server).run()
    server.advance(1)
    assert server.engine.tracking.readers.size() == 10
    reader.proceed()
    assert reader.received().count(b"invalidate") == 90


def test_eviction_can_start_again_after_an_exception(monkeypatch: pytest.MonkeyPatch) -> None:
    server = filled(100)
    upkeep = upkeep_of(server)
    server.connect().call(b"CONFIG", b"SET", b"maxmemory", b"1000")
    monkeypatch.setattr(upkeep.shrinking, "_step", lambda: 1 // 0)
    upkeep.shrinking.begin()
    server.advance(1)
    assert any("making room failed" in text for _, text in server.logged)
    upkeep.shrinking.begin()
    server.engine.scheduler.stop()
    assert server.clock.getDelayedCalls() == []
