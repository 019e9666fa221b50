"""Fields and members expire by their time, and a command about some of them does not pay for all the others."""

from random import Random

import pytest

from miniredis.keyspace.field_expiry import DELETED_FOR_COUNT, DELETED_IN_PASSING
from miniredis.keyspace.volatile_keys import VolatileKeys
from miniredis.testing.memory import MemoryServer

MANY = 3 * DELETED_IN_PASSING
LAST = b"m%d" % (MANY - 1)


def prepared():
    server = MemoryServer()
    client = server.connect()
    return server.engine, lambda line: client.call(*line.encode().split())


def run_after(engine, milliseconds):
    engine.keyspace.clock.now_ms += milliseconds
    engine.active_expiry.run(lambda: True)


def test_one_run_finds_the_few_expired_fields_among_many_hashes():
    engine, run = prepared()
    for number in range(1000):
        run(f"HSETEX h{number} PX {100 if number % 100 == 0 else 9_000_000} FIELDS 1 a 1")
    run_after(engine, 100)
    assert engine.keyspace.databases[0].size() == 990


@pytest.mark.parametrize("command", ["HPEXPIRE h 50 FIELDS 1 a", "RENAME short h", "COPY short h REPLACE"])
def test_a_key_that_gets_an_earlier_expiry_is_found_by_it(command):
    engine, run = prepared()
    run("HSETEX h EX 9000 FIELDS 1 a 1")
    run("HSETEX short PX 50 FIELDS 1 a 1")
    run(command)
    run_after(engine, 50)
    assert engine.keyspace.databases[0].size() == 0


def test_each_field_is_deleted_by_the_first_run_after_its_time():
    engine, run = prepared()
    random = Random(1)
    times = [random.randrange(1, 1 << random.randrange(1, 30)) + 1 for _ in range(200)]
    for number, at_ms in enumerate(times):
        run(f"HSETEX h{number % 40} PX {at_ms} FIELDS 1 f{number} 1")
    now_ms = 0
    for at_ms in sorted({*times, *(each - 1 for each in times)}):
        run_after(engine, at_ms - now_ms)
        now_ms = at_ms
        assert engine.keyspace.statistics.expired_fields == sum(each <= now_ms for each in times)
        engine.keyspace.databases[0].volatile_keys.table._check()


def test_a_key_is_scheduled_for_its_earliest_time():
    keys = VolatileKeys()
    for at_ms in (500, 300, 400):
        keys.schedule(b"k", at_ms)
    assert (keys.table.due(299, 1), keys.table.due(300, 1)) == ([], [b"k"])


@pytest.mark.parametrize(
    ("command", "reply"),
    [
        ("HGET h {}", b"$-1\r\n"),
        ("HMGET h {0} {0}", b"*2\r\n$-1\r\n$-1\r\n"),
        ("HSET h {} 1", b":1\r\n"),
        ("HSETNX h {} 1", b":1\r\n"),
        ("HINCRBY h {} 5", b":5\r\n"),
        ("HDEL h {}", b":0\r\n"),
        ("HTTL h FIELDS 1 {}", b"*1\r\n:-2\r\n"),
        ("HPERSIST h FIELDS 1 {}", b"*1\r\n:-2\r\n"),
        ("SISMEMBER s {}", b":0\r\n"),
        ("SADD s {}", b":1\r\n"),
        ("ZSCORE z {}", b"$-1\r\n"),
        ("ZADD z 1 {}", b":1\r\n"),
        ("ZINCRBY z 5 {}", b"$1\r\n5\r\n"),
    ],
)
def test_a_command_about_one_item_leaves_most_expired_ones_to_active_expiry(command, reply):
    server = MemoryServer()
    client = server.connect()
    key = command.split()[1].encode()
    items = [b"m%d" % number for number in range(MANY)]
    add, expire, word, count = {
        b"h": ([b"HSET", key, *(each for item in items for each in (item, b"1"))], b"HPEXPIRE", b"FIELDS", b"HLEN"),
        b"s": ([b"SADD", key, *items], b"SPEXPIRE", b"MEMBERS", b"SCARD"),
        b"z": ([b"ZADD", key, *(each for item in items for each in (b"1", item))], b"ZPEXPIRE", b"MEMBERS", b"ZCARD"),
    }[key]
    client.call(*add)
    client.call(expire, key, b"10", word, b"%d" % MANY, *items)
    client.call(expire, key, b"20", word, b"1", LAST)
    server.engine.active_expiry.enabled = False
    server.advance(1)
    assert client.call(*command.format(LAST.decode()).encode().split()) == reply
    assert server.engine.keyspace.databases[0].table.peek(key).size() >= MANY - DELETED_IN_PASSING - 1
    assert client.call(count, key) == (
        b":1\r\n" if command.startswith(("HSET", "HINCR", "SADD", "ZADD", "ZINCR")) else b":0\r\n"
    )


def test_a_condition_sees_the_expiry_that_a_repeated_field_has_just_got():
    _, run = prepared()
    run("HSET h a 1")
    assert run("HEXPIRE h 100 NX FIELDS 2 a a") == b"*2\r\n:1\r\n:0\r\n"


@pytest.mark.medium
@pytest.mark.parametrize(
    ("add", "item", "count"), [("HSET", "m{} 1", "HLEN"), ("SADD", "m{}", "SCARD"), ("ZADD", "1 m{}", "ZCARD")]
)
def test_counting_and_scanning_delete_only_some_expired_items(add, item, count):
    server, numbers = MemoryServer(), range(2 * DELETED_FOR_COUNT + 5)
    client = server.connect()
    client.call(*" ".join([add, "k", *map(item.format, numbers)]).encode().split())
    expire = f"{add[0]}PEXPIRE k 1 {'FIELDS' if add == 'HSET' else 'MEMBERS'} {len(numbers) - 1}"
    client.call(*expire.encode().split(), *[b"m%d" % number for number in numbers[1:]])
    server.engine.active_expiry.enabled = False
    server.advance(1)
    assert client.call(count.encode(), b"k") == b":%d\r\n" % (DELETED_FOR_COUNT + 5)
    assert client.call(f"{add[0]}SCAN".encode(), b"k", b"0", b"COUNT", b"9999").count(b"m") == 1
    assert server.engine.keyspace.databases[0].table.peek(b"k").size() == 5
    assert client.call(count.encode(), b"k") == b":1\r\n"
