"""Active expiry deletes expired keys within a time limit; memory of flushed keys is freed in slices."""

import pytest

from miniredis.app.upkeep import Upkeep
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.keyspace.database import EXPIRE_HIDE
from miniredis.testing.memory import MemoryServer


def with_volatile_keys(count: int) -> MemoryServer:
    server = MemoryServer()
    client = server.connect()
    for number in range(count):
        client.call(b"SET", b"k%d" % number, b"v", b"EX", b"10" if number % 2 else b"1000")
    return server


def test_all_expired_keys_are_deleted() -> None:
    server = with_volatile_keys(1000)
    server.advance(11)
    expiry = server.engine.active_expiry
    for _ in range(200):
        expiry.run(lambda: True)
    assert server.engine.keyspace.databases[0].size() == 500
    assert server.engine.keyspace.statistics.expired == 500
    assert server.engine.keyspace.databases[0].average_ttl_ms > 0


def test_a_run_without_time_deletes_few_keys() -> None:
    server = with_volatile_keys(1000)
    server.advance(11)
    removed = server.engine.active_expiry.run(lambda: False)
    assert 0 <= removed <= 20


def test_active_expiry_stops_when_disabled_and_on_replicas() -> None:
    server = with_volatile_keys(100)
    server.advance(11)
    server.engine.active_expiry.enabled = False
    assert server.engine.active_expiry.run(lambda: True) == 0
    server.engine.active_expiry.enabled = True
    server.engine.keyspace.set_expire_policy(EXPIRE_HIDE)
    assert server.engine.active_expiry.run(lambda: True) == 0
    assert server.engine.keyspace.databases[0].size() == 100


def test_expired_hash_fields_are_deleted() -> None:
    server = MemoryServer()
    client = server.connect()
    client.call(b"HSET", b"h", b"a", b"1", b"b", b"2")
    client.call(b"HPEXPIRE", b"h", b"100", b"FIELDS", b"1", b"a")
    server.advance(1)
    for _ in range(5):
        server.engine.active_expiry.run(lambda: True)
    assert server.engine.keyspace.statistics.expired_fields == 1
    assert client.call(b"HKEYS", b"h") == b"*1\r\n$1\r\nb\r\n"


def test_an_exception_in_one_periodic_task_does_not_stop_the_others() -> None:
    server = with_volatile_keys(10)
    upkeep = Upkeep(server.engine, server.engine.own_session(ClientConnection()))
    done: list[str] = []

    def broken() -> None:
        raise ValueError("oh dear")

    upkeep.rounds = [broken, lambda: done.append("next")]
    upkeep.run()
    assert done == ["next"]
    assert any("oh dear" in text for _, text in server.logged)


@pytest.mark.medium
def test_flushall_async_frees_memory_between_other_work() -> None:
    server = with_volatile_keys(3000)
    client = server.connect()
    assert client.call(b"FLUSHALL", b"ASYNC") == b"+OK\r\n"
    assert server.engine.keyspace.total_keys() == 0
    assert server.engine.keyspace.discarded.pending >= 3000
    Upkeep(server.engine, server.engine.own_session(ClientConnection())).run()
    assert server.engine.keyspace.discarded.pending >= 3000
    server.advance(1)
    assert server.engine.keyspace.discarded.pending == 0


@pytest.mark.slow
def test_flushall_sync_replies_when_the_memory_is_free() -> None:
    server = with_volatile_keys(60_000)
    client = server.connect()
    other = server.connect()
    client.send(b"FLUSHALL SYNC\r\nPING\r\n")
    assert client.received() == b""
    assert other.call(b"DBSIZE") == b":0\r\n"
    server.advance(1)
    assert client.received() == b"+OK\r\n+PONG\r\n"
    assert server.engine.keyspace.discarded.pending == 0


@pytest.mark.slow
def test_flushall_within_a_transaction_replies_at_once() -> None:
    server = with_volatile_keys(60_000)
    client = server.connect()
    client.send(b"MULTI\r\nFLUSHALL\r\nDBSIZE\r\nEXEC\r\n")
    assert client.received().endswith(b"*2\r\n+OK\r\n:0\r\n")
    server.advance(1)
    server.engine.scheduler.stop()


def test_one_run_finds_the_few_expired_keys_among_many() -> None:
    server = with_volatile_keys(2000)
    client = server.connect()
    for number in range(0, 2000, 100):
        client.call(b"PEXPIRE", b"k%d" % number, b"%d" % (1 + number))
    server.advance(1)
    assert server.engine.active_expiry.run(lambda: True) == 10
