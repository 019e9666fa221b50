"""Expiry of set members, SUNIONCARD and SDIFFCARD."""

import pytest

from miniredis.keyspace.database import EXPIRE_HIDE

from commands.conftest import CommandClient, CommandServer, ServerClock
from commands.recording import Record


def test_sexpire_sttl_and_spersist(client: CommandClient, clock: ServerClock, record: Record) -> None:
    assert client.run("SEXPIRE none 20 NX MEMBERS 2 a b") == b"*2\r\n:-2\r\n:-2\r\n"
    client.run("SADD s a b c")
    assert client.run("SEXPIRE s 10 MEMBERS 3 a b x") == b"*3\r\n:1\r\n:1\r\n:-2\r\n"
    assert client.run("SEXPIRE s 20 NX MEMBERS 1 a") == b"*1\r\n:0\r\n"
    assert client.run("SEXPIRE s 20 GT MEMBERS 1 a") == b"*1\r\n:1\r\n"
    assert client.run("STTL s MEMBERS 4 a b c x") == b"*4\r\n:20\r\n:10\r\n:-1\r\n:-2\r\n"
    assert client.run("SPTTL s MEMBERS 1 b") == b"*1\r\n:10000\r\n"
    assert client.run("OBJECT ENCODING s") == b"$10\r\nlistpackex\r\n"
    record.forget()
    clock.advance(10)
    assert client.run("SISMEMBER s b") == b":0\r\n"
    assert client.run("SCARD s") == b":2\r\n"
    assert record.replayed() == ["SREM s b"]
    assert record.events() == ["sexpired s"]
    clock.advance(10)
    assert client.run("SMEMBERS s") == b"*1\r\n$1\r\nc\r\n"
    client.run("SPEXPIRE s 5 MEMBERS 1 c")
    clock.advance(1)
    assert client.run("EXISTS s") == b":1\r\n"
    assert client.run("SMEMBERS s") == b"*0\r\n"
    assert client.run("EXISTS s") == b":0\r\n"


def test_active_expiry_deletes_expired_members(
    server: CommandServer, client: CommandClient, clock: ServerClock, record: Record
) -> None:
    client.run("SADD s a b c")
    client.run("SEXPIRE s 10 MEMBERS 2 a b")
    client.run("SADDEX gone EX 10 MEMBERS 1 a")
    record.replayed()
    clock.advance(11)
    client.run("PING")  # the server reads the clock once in a turn
    server.engine.active_expiry.run(lambda: True)
    server.engine.delivery.deliver_background(client.session)
    assert sorted(record.replayed()) == ["SREM gone a", "SREM s a b"]
    assert client.run("DBSIZE") == b":1\r\n"


def test_member_expiries_are_replicated_with_absolute_times(client: CommandClient, record: Record) -> None:
    client.run("SADDEX s EXAT 4102444800 MEMBERS 2 a b")
    client.run("SADDEX s KEEPTTL MEMBERS 2 a c")
    client.run("SEXPIREAT s 4102444801 XX MEMBERS 3 a b c")
    client.run("SPERSIST s MEMBERS 2 a c")
    client.run("SEXPIRE s 0 MEMBERS 2 b c")
    client.run("SADDEX s PXAT 1 MEMBERS 2 a x")
    assert record.replayed() == [
        "SADDEX s PXAT 4102444800000 MEMBERS 2 a b",
        "SADDEX s KEEPTTL MEMBERS 2 a c",
        "SPEXPIREAT s 4102444801000 MEMBERS 2 a b",
        "SPERSIST s MEMBERS 2 a c",
        "SREM s b c",
        "SREM s a",
    ]
    assert record.events() == [
        "sadd s", "sexpire s", "sadd s", "sexpire s", "spersist s", "srem s", "srem s", "del s",
    ]  # fmt: skip


def test_saddex_adds_members_with_an_expiry(client: CommandClient) -> None:
    assert client.run("SADDEX s EX 300 MEMBERS 2 a b") == b":1\r\n"
    assert client.run("SADDEX s MNX EX 60 MEMBERS 2 b c") == b":0\r\n"
    assert client.run("SADDEX s KEEPTTL MEMBERS 2 a c") == b":1\r\n"
    assert client.run("STTL s MEMBERS 3 a b c") == b"*3\r\n:300\r\n:300\r\n:-1\r\n"
    assert client.run("SADDEX s MEMBERS 1 a") == b":1\r\n"
    assert client.run("SADD s b") == b":0\r\n"
    assert client.run("STTL s MEMBERS 2 a b") == b"*2\r\n:-1\r\n:300\r\n"
    assert client.run("SADDEX s MXX PX 1 MEMBERS 2 b d") == b":0\r\n"
    assert client.run("SADDEX s MEMBERS 1 b EX 7") == b":1\r\n"
    assert client.run("STTL s MEMBERS 1 b") == b"*1\r\n:7\r\n"
    assert client.run("SADDEX none EX 0 MEMBERS 1 b") == b":0\r\n"
    assert client.run("EXISTS none") == b":0\r\n"


@pytest.mark.parametrize(
    ("command", "problem"),
    [
        ("SADDEX s EX 10 KEEPTTL MEMBERS 1 a", "Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified"),
        ("SADDEX s MNX MXX MEMBERS 1 a", "Only one of MXX or MNX arguments can be specified"),
        ("SADDEX s MEMBERS 1 a MEMBERS 1 a", "MEMBERS keyword specified multiple times"),
        ("SADDEX s MEMBERS 0 a", "invalid number of members"),
        ("SADDEX s MEMBERS 2 a", "wrong number of arguments"),
        ("SADDEX s MNX KEEPTTL MXX", "Only one of MXX or MNX arguments can be specified"),
        ("SADDEX s NX MEMBERS 1 a", "unknown argument: NX"),
        ("SADDEX s MNX KEEPTTL EX", "Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified"),
        ("SADDEX s MNX PX 10", "missing MEMBERS argument"),
        ("SEXPIRE s 10 MEMBERS 2 a", "The `nummembers` parameter must match the number of arguments"),
        ("SEXPIRE s 10 NX XX MEMBERS 1 a", "Mandatory argument MEMBERS is missing or not at the right position"),
        ("SEXPIRE s -1 MEMBERS 1 a", "invalid expire time, must be >= 0"),
        ("SEXPIRE s 99999999999999999 MEMBERS 1 a", "invalid expire time in 'sexpire' command"),
        ("STTL s X 1 a", "Mandatory argument MEMBERS is missing or not at the right position"),
        ("STTL s MEMBERS x a", "Number of members must be a positive integer"),
        ("SUNIONCARD 0 s", "numkeys should be greater than 0"),
        ("SUNIONCARD 2 s", "Number of keys can't be greater than number of args"),
        ("SDIFFCARD 1 s LIMIT -1", "LIMIT can't be negative"),
        ("SDIFFCARD 1 s APPROX", "syntax error"),
    ],
)
def test_member_expiry_commands_refuse_invalid_arguments(client: CommandClient, command: str, problem: str) -> None:
    assert client.run(command) == f"-ERR {problem}\r\n".encode()


def test_member_expiries_are_kept_by_store_commands_copy_and_rename(client: CommandClient) -> None:
    client.run("SADDEX a EXAT 4102444800 MEMBERS 2 x y")
    client.run("SADDEX b EXAT 4102444900 MEMBERS 2 x z")
    client.run("SADD b y")
    for command, times in (
        ("SUNIONSTORE d a b", (4102444900, -1, 4102444900)),
        ("SINTERSTORE d a b", (4102444800, 4102444800, -2)),
        ("SDIFFSTORE d b none", (4102444900, -1, 4102444900)),
        ("COPY a d REPLACE", (4102444800, 4102444800, -2)),
        ("RENAME b d", (4102444900, -1, 4102444900)),
    ):
        client.run(command)
        assert client.run("SEXPIRETIME d MEMBERS 3 x y z") == b"*3\r\n:%d\r\n:%d\r\n:%d\r\n" % times, command
    client.run("SMOVE a e x")
    assert client.run("SEXPIRETIME e MEMBERS 1 x") == b"*1\r\n:4102444800\r\n"


def test_a_replica_hides_expired_members_until_its_primary_deletes_them(
    server: CommandServer, client: CommandClient, clock: ServerClock
) -> None:
    client.run("SADDEX s EX 10 MEMBERS 2 a b")
    client.run("SADD s c 1")
    server.engine.keyspace.set_expire_policy(EXPIRE_HIDE)
    clock.advance(11)
    assert client.run("SCARD s") == b":2\r\n"
    assert client.run("SMISMEMBER s a c") == b"*2\r\n:0\r\n:1\r\n"
    assert client.run("SINTERCARD 1 s") == b":2\r\n"
    assert client.run("SRANDMEMBER s 5").startswith(b"*2\r\n")
    assert client.run("ZUNION 1 s") == b"*2\r\n$1\r\n1\r\n$1\r\nc\r\n"
    assert client.run("SORT s ALPHA") == b"*2\r\n$1\r\n1\r\n$1\r\nc\r\n"
    assert client.run("STTL s MEMBERS 2 a c") == b"*2\r\n:-2\r\n:-1\r\n"


def test_sunioncard_and_sdiffcard(client: CommandClient) -> None:
    client.run("SADD a 1 2 3")
    client.run("SADD b 3 4 5")
    assert client.run("SUNIONCARD 3 a b none") == b":5\r\n"
    assert client.run("SUNIONCARD 2 a b LIMIT 3") == b":3\r\n"
    assert client.run("SUNIONCARD 2 a b APPROX") == b":5\r\n"
    assert client.run("SUNIONCARD 2 a b APPROX LIMIT 2") == b":2\r\n"
    assert client.run("SUNIONCARD 1 none") == b":0\r\n"
    assert client.run("SDIFFCARD 2 a b") == b":2\r\n"
    assert client.run("SDIFFCARD 2 a b LIMIT 1") == b":1\r\n"
    assert client.run("SDIFFCARD 2 none b") == b":0\r\n"


def test_the_latest_possible_expiry_is_dumped_and_restored(client: CommandClient) -> None:
    client.run("SADD s a b")
    client.run("HSET h a 1 b 2")
    assert client.run("SPEXPIREAT s 9223372036854775807 MEMBERS 1 a") == b"*1\r\n:1\r\n"
    assert client.run("HPEXPIREAT h 9223372036854775807 FIELDS 1 a") == b"*1\r\n:1\r\n"
    for key in (b"s", b"h"):
        payload = client(b"DUMP", key).split(b"\r\n", 1)[1][:-2]
        assert client(b"RESTORE", key, b"0", payload, b"REPLACE") == b"+OK\r\n"
    assert client.run("SPEXPIRETIME s MEMBERS 2 a b") == b"*2\r\n:9223372036854775807\r\n:-1\r\n"
    assert client.run("HPEXPIRETIME h FIELDS 2 a b") == b"*2\r\n:9223372036854775807\r\n:-1\r\n"
