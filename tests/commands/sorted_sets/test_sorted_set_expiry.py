"""Expiry of the members of sorted sets."""

from random import Random

import pytest

from keyspace.saving import as_commands, load
from miniredis.formats.crc64 import crc64
from miniredis.formats.errors import FormatError
from miniredis.formats.member_expiry import encode_expiries, expiry_command
from miniredis.formats.rdb_file import EXTENSION, RdbWriter
from miniredis.keyspace.database import EXPIRE_HIDE, EXPIRE_IGNORE
from miniredis.keyspace.snapshot import SnapshotWriter

from commands.conftest import CommandClient, CommandServer, ServerClock
from commands.recording import Record

LATER = 4_102_444_800_000


def integers(*numbers):
    return b"*%d\r\n" % len(numbers) + b"".join(b":%d\r\n" % number for number in numbers)


def members(client, command="ZRANGE z 0 -1"):
    return b" ".join(client.run(command).split(b"\r\n")[2::2]).decode()


def payload_of(client, key=b"z"):
    return client(b"DUMP", key).split(b"\r\n", 1)[1][:-2]


def value_of(server, key=b"z"):
    return server.engine.keyspace.databases[0].table.get(key)


def test_members_expire_and_leave_the_ranks(client: CommandClient, clock: ServerClock, record: Record) -> None:
    assert client.run("ZEXPIRE none 20 MEMBERS 1 a") == integers(-2)
    client.run("ZADD z 1 a 2 b 3 c")
    assert client.run("ZEXPIRE z 10 MEMBERS 3 a b x") == integers(1, 1, -2)
    assert client.run("ZEXPIRE z 20 NX MEMBERS 1 b") == integers(0)
    assert client.run("ZPEXPIRE z 20000 GT MEMBERS 1 b") == integers(1)
    assert client.run("ZTTL z MEMBERS 4 a b c x") == integers(10, 20, -1, -2)
    assert client.run("ZPTTL z MEMBERS 1 a") == integers(10_000)
    assert client.run("ZPEXPIRETIME z MEMBERS 1 a") == integers(clock.now_ms + 10_000)
    record.replayed()
    assert record.events() == ["zadd z", "zexpire z", "zexpire z"]
    clock.advance(10)
    assert client.run("ZRANK z c") == b":1\r\n"
    assert record.replayed() == ["ZREM z a"]
    assert record.events() == ["zexpired z"]
    assert client.run("ZPERSIST z MEMBERS 3 a b c") == integers(-2, 1, -1)
    assert client.run("ZEXPIREAT z 1 MEMBERS 2 b c") == integers(2, 2)
    assert record.events() == ["zpersist z", "zrem z", "del z"]
    assert record.replayed() == ["ZREMRANGEBYLEX z [ZPEXPIREAT -1 b -", "ZREM z b c"]


@pytest.mark.parametrize(
    ("command", "reply"),
    [
        ("ZCARD z", b":0\r\n"),
        ("ZADD z 1 a", b":1\r\n"),
        ("ZINCRBY z 2 a", b"$1\r\n2\r\n"),
        ("ZPOPMIN z", b"*0\r\n"),
        ("ZUNIONSTORE d 1 z", b":0\r\n"),
        ("SORT z ALPHA", b"*0\r\n"),
        ("GEOPOS z a", b"*1\r\n*-1\r\n"),
        ("BZPOPMIN z 0", b""),
    ],
)
def test_a_set_whose_members_have_all_expired_is_missing(client, clock, command, reply) -> None:
    client.run("ZADD z 1 a")
    client.run("ZEXPIRE z 1 MEMBERS 1 a")
    clock.advance(2)
    assert client.run(command) == reply


def test_active_expiry_deletes_expired_members(server, client, clock, record) -> None:
    client.run("ZADD z 1 a 2 b")
    client.run("ZEXPIRE z 10 MEMBERS 1 a")
    client.run("RENAME z y")
    record.replayed()
    clock.advance(11)
    client.run("PING")  # the server reads the clock once in a turn
    server.engine.active_expiry.run(lambda: True)
    server.engine.delivery.deliver_background(client.session)
    assert record.replayed() == ["ZREM y a"]


@pytest.mark.parametrize(
    ("command", "keeps"),
    [
        ("ZADD z 1 a", False),
        ("ZADD z XX 5 a 6 b", False),
        ("ZADD z NX 5 a", True),
        ("ZADD z GT 0 a", True),
        ("ZADD z INCR 1 a", True),
        ("ZINCRBY z 1 a", True),
        ("ZUNIONSTORE z 1 z", False),
        ("COPY z y", True),
    ],
)
def test_a_new_score_removes_the_expiry_and_an_increment_keeps_it(client, command, keeps) -> None:
    client.run("ZADD z 1 a 2 b")
    client.run(f"ZPEXPIREAT z {LATER} MEMBERS 1 a")
    client.run(command)
    assert client.run("ZPEXPIRETIME z MEMBERS 1 a") == integers(LATER if keeps else -1)


def test_a_moved_member_keeps_its_expiry(client) -> None:
    client.run("ZADD z 1 a 2 b")
    client.run("ZADD y 5 b")
    client.run(f"ZPEXPIREAT z {LATER} MEMBERS 1 a")
    client.run(f"ZPEXPIREAT y {LATER} MEMBERS 1 b")
    client.run("ZMOVEMEMBER z y MEMBERS 2 a b")
    assert client.run("ZPEXPIRETIME y MEMBERS 2 a b") == integers(LATER, -1)


def test_a_replica_hides_expired_members_until_its_primary_decides(server, client, clock) -> None:
    client.run("ZADD z 1 a 2 b 3 c")
    client.run("ZEXPIRE z 10 MEMBERS 2 a c")
    server.engine.keyspace.set_expire_policy(EXPIRE_HIDE)
    clock.advance(11)
    assert members(client) == "b"
    assert client.run("ZRANK z b") == b":0\r\n"
    assert value_of(server).copy().stored_size() == 3
    value_of(server)._check()
    assert client.run("ZADD z 4 c") == b":1\r\n"  # a replica may be writable
    server.engine.keyspace.set_expire_policy(EXPIRE_IGNORE)
    assert members(client) == "a b c"
    server.engine.keyspace.set_expire_policy(EXPIRE_HIDE)
    client.run("ZREM z b c")
    client.run("ZADD z 1 a")
    client.run("ZEXPIRE z 1 MEMBERS 1 a")
    clock.advance(2)
    client.run("ZADD z 9 new")
    assert value_of(server).expiries() == {}


@pytest.mark.parametrize("size", [6, 300])
def test_a_replica_a_snapshot_and_a_payload_have_the_same_expiries(server, client, clock, record, size) -> None:
    random = Random(size)
    replica = CommandServer()
    replica.engine.keyspace.set_expire_policy(EXPIRE_IGNORE)
    stream = replica.replaying_client()
    commands = [
        "ZADD {k} {n} {m}", "ZADD {k} {n} {m} {n} other", "ZINCRBY {k} 1 {m}", "ZREM {k} {m}", "ZPOPMIN {k}",
        "ZPOPMAX {k}", "ZREMRANGEBYRANK {k} 1 1", "ZPEXPIRE {k} {n}0 MEMBERS 1 {m}", "ZPEXPIRE {k} {n}0 MEMBERS 1 {m}",
        "ZPEXPIRE {k} {n} LT MEMBERS 2 {m} other", "ZPERSIST {k} MEMBERS 1 {m}", "ZMOVEMEMBER z y MEMBERS 1 {m}",
    ]  # fmt: skip
    for key in "zy":
        client.run(f"ZADD {key} " + " ".join(f"{number} m{number}" for number in range(size)))
    for _ in range(400):
        words = {"k": random.choice("zy"), "n": random.randrange(1, 40), "m": f"m{random.randrange(size)}"}
        assert not client.run(random.choice(commands).format(**words)).startswith(b"-")
        clock.advance(0.002)
    for key in "zy":
        client.run(f"ZADD {key} 1 last")
        client.run(f"ZPEXPIREAT {key} {LATER} MEMBERS 1 last")
    for argv in record.log.commands:
        stream(*argv)

    writer = SnapshotWriter(server.engine.keyspace)
    writer.begin([], [])
    assert writer.version == 10
    loaded, restored, rewritten = CommandServer(), CommandServer(), CommandServer()
    load(loaded, b"".join(iter(writer.step, b"")))
    for key in (b"z", b"y"):
        assert restored.client()(b"RESTORE", key, b"0", payload_of(client, key)) == b"+OK\r\n"
        value = value_of(server, key)
        value._check()
        rewritten.replaying_client().pipeline(as_commands(server.engine.keyspace.values.codec(value), key, value))
        for other in (value_of(each, key) for each in (replica, loaded, restored, rewritten)):
            assert other.pairs(0, other.size()) == value.pairs(0, value.size())
            assert other.expiries() == value.expiries()


@pytest.mark.parametrize("bound", [b"[ZPEXPIREAT 5", b"[ZPEXPIREAT x a", b"[ZPEXPIREAT -2 a", b"[ZPEXPIREAT 5 none"])
def test_other_empty_ranges_in_a_log_change_nothing(server, record, bound) -> None:
    client = server.replaying_client()
    client.run("ZADD z 1 a")
    record.replayed()
    assert client(b"ZREMRANGEBYLEX", b"z", bound, b"-") == b":0\r\n"
    assert record.replayed() == []


@pytest.mark.parametrize("caller", [[], [b"EVAL", b"return redis.call(unpack(ARGV))", b"0"]])
def test_a_client_cannot_send_the_range_that_logs_an_expiry(server, client, caller) -> None:
    client.run("ZADD z 1 a")
    assert client(*caller, b"ZREMRANGEBYLEX", b"z", b"[ZPEXPIREAT 1 a", b"-") == b":0\r\n"
    assert client.run("ZTTL z MEMBERS 1 a") == b"*1\r\n:-1\r\n"


def test_a_node_that_sends_slots_can_send_that_range(server, client) -> None:
    client.run("ZADD z 1 a")
    client.session.takes_slots = True
    client(*expiry_command(b"z", b"a", LATER))
    assert value_of(server).expiries() == {b"a": LATER}


@pytest.mark.parametrize(
    "extension",
    [encode_expiries({b"none": 5}), encode_expiries({b"a": -5}), encode_expiries({b"a": 5}) + b"x", b"\x02\x01a"],
)
def test_corrupt_expiries_are_refused(server, client, extension) -> None:
    client.run("ZADD z 1 a")
    body = payload_of(client)[:-10] + extension + b"\x0a\x00"
    assert client(b"RESTORE", b"y", b"0", body + crc64(body).to_bytes(8, "little")) == b"-ERR Bad data format\r\n"
    writer = RdbWriter(server.engine.keyspace.values)
    writer.database(0, 1, 0)
    writer.aux(EXTENSION, extension)
    writer.entry(b"y", value_of(server))
    with pytest.raises(FormatError, match="in key 'y'"):
        load(server, writer.finish())


def test_a_written_entry_has_the_expiries_of_its_members(server, client) -> None:
    client.run("ZADD z 1 a")
    client.run(f"ZPEXPIREAT z {LATER} MEMBERS 1 a")
    writer = RdbWriter(server.engine.keyspace.values)
    writer.database(0, 1, 0)
    writer.entry(b"y", value_of(server))
    load(server, writer.finish())
    assert client.run("ZPEXPIRETIME y MEMBERS 1 a") == integers(LATER)


def test_a_replayed_removal_of_a_range_is_not_taken_for_an_expiry():
    replica = CommandServer().replaying_client()
    replica.run("ZADD z 0 A 0 a 0 b")
    assert replica(b"ZREMRANGEBYLEX", b"z", b"[OTHERWORDS %d a" % LATER, b"-") == b":0\r\n"
    assert replica.run("ZPEXPIRETIME z MEMBERS 1 a") == integers(-1)
    assert replica(b"ZREMRANGEBYLEX", b"z", b"[ZPEXPIREAT %d a" % LATER, b"+") == b":2\r\n"
