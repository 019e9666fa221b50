"""Conditions of SET and DELEX, digests, and INCREX."""

import pytest

from miniredis.formats.xxh3 import digest_text

from commands.conftest import CommandClient, ServerClock
from commands.recording import Record

HELLO = "b6acb9d84a38ff74"


@pytest.mark.parametrize(
    ("length", "digest"),
    [
        (0, 0x2D06800538D394C2),
        (1, 0xC44BDFF4074EECDB),
        (6, 0x27B56A84CD2D7325),
        (12, 0xA713DAF0DFBB77E7),
        (24, 0xA3FE70BF9D3510EB),
        (48, 0x397DA259ECBA1F11),
        (80, 0xBCDEFBBB2C47C90A),
        (195, 0xCD94217EE362EC3A),
        (403, 0xCDEB804D65C6DEA4),
        (2048, 0xDD59E2C3A5F038E0),
    ],
)
def test_digest_text_equals_published_xxh3_values(length: int, digest: int) -> None:
    """The published test values of XXH3 use the bytes of this generator."""
    state, text = 2654435761, bytearray()
    for _ in range(length):
        text.append(state >> 56)
        state = state * 11400714785074694797 % 2**64
    assert digest_text(bytes(text)) == b"%016x" % digest


def test_digest_replies_with_the_digest_of_a_string(client: CommandClient) -> None:
    client(b"SET", b"k", b"Hello world")
    assert client.run("DIGEST k") == f"$16\r\n{HELLO}\r\n".encode()
    assert client.run("DIGEST none") == b"$-1\r\n"
    client.run("RPUSH l a")
    assert client.run("DIGEST l").startswith(b"-WRONGTYPE")


def test_set_ifeq_ifne_ifdeq_and_ifdne(client: CommandClient, record: Record) -> None:
    assert client.run("SET k a IFEQ a") == b"$-1\r\n"
    assert client.run(f"SET k a IFDEQ {HELLO}") == b"$-1\r\n"
    assert client.run("SET k a IFNE a") == b"+OK\r\n"
    assert client.run("SET k b IFNE a") == b"$-1\r\n"
    assert client.run("SET k b IFNE x GET") == b"$1\r\na\r\n"
    assert client.run(f"SET k c IFDEQ {HELLO} GET") == b"$1\r\nb\r\n"
    assert client.run(f"SET k c IFDNE {HELLO.upper()} EX 10") == b"+OK\r\n"
    assert client.run("SET k c IFDEQ 12") == b"-ERR must be exactly 16 hexadecimal characters\r\n"
    assert client.run("SET none c IFDEQ 12") == b"$-1\r\n"
    assert client.run("SET k c IFEQ c NX") == b"$-1\r\n"
    assert client.run("SET none c IFNE a XX") == b"$-1\r\n"
    assert [each.split(" PXAT")[0] for each in record.replayed()] == ["SET k a", "SET k b", "SET k c"]
    client.run("RPUSH l a")
    assert client.run("SET l a IFNE a").startswith(b"-WRONGTYPE")


def test_delex_ifeq_ifne_ifdeq_and_ifdne(client: CommandClient, record: Record) -> None:
    client(b"SET", b"k", b"Hello world")
    client.run("RPUSH l a")
    record.forget()
    assert client.run("DELEX k IFEQ a") == b":0\r\n"
    assert client.run(f"DELEX k IFDNE {HELLO}") == b":0\r\n"
    assert client.run(f"DELEX k ifdeq {HELLO}") == b":1\r\n"
    assert client.run("DELEX k IFNE a") == b":0\r\n"
    assert client.run("DELEX l X a") == b"-ERR Key should be of string type if conditions are specified\r\n"
    assert client.run("DELEX l") == b":1\r\n"
    assert client.run("DELEX l") == b":0\r\n"
    assert client.run("DELEX k IFEQ") == b"-ERR wrong number of arguments for 'delex' command\r\n"
    assert client.run("DELEX k X a") == b":0\r\n"
    assert record.replayed() == ["DEL k", "DEL l"]
    assert record.events() == ["del k", "del l"]
    client.run("SET k a")
    assert client.run("DELEX k X a") == b"-ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE\r\n"


def test_increx_keeps_a_counter_within_its_bounds(client: CommandClient, record: Record) -> None:
    assert client.run("INCREX n") == b"*2\r\n:1\r\n:1\r\n"
    assert client.run("INCREX n BYINT 98") == b"*2\r\n:99\r\n:98\r\n"
    assert client.run("INCREX n BYINT 5 UBOUND 100 EX 10") == b"*2\r\n:99\r\n:0\r\n"
    assert client.run("TTL n") == b":-1\r\n"
    assert client.run("INCREX n BYINT 5 UBOUND 100 SATURATE") == b"*2\r\n:100\r\n:1\r\n"
    assert client.run("INCREX n BYINT -500 LBOUND -3 SATURATE") == b"*2\r\n:-3\r\n:-103\r\n"
    assert client.run("INCREX n BYINT -9223372036854775807") == b"*2\r\n:-3\r\n:0\r\n"
    assert client.run("INCREX none BYINT 5 UBOUND 1") == b"*2\r\n:0\r\n:0\r\n"
    assert client.run("EXISTS none") == b":0\r\n"
    assert record.replayed() == ["SET n 1 KEEPTTL", "SET n 99 KEEPTTL", "SET n 100 KEEPTTL", "SET n -3 KEEPTTL"]
    assert record.events() == ["incrby n"] * 4


def test_increx_byfloat(client: CommandClient) -> None:
    client.run("SET n 1.5")
    assert client.run("INCREX n BYFLOAT 0.25") == b"*2\r\n$4\r\n1.75\r\n$4\r\n0.25\r\n"
    assert client.resp3.run("INCREX n BYFLOAT 1 UBOUND 2") == b"*2\r\n,1.75\r\n,0\r\n"
    assert client.resp3.run("INCREX n BYFLOAT 1 UBOUND 2 SATURATE") == b"*2\r\n,2\r\n,0.25\r\n"
    assert client.run("INCREX n BYFLOAT -9 LBOUND -1.5 SATURATE") == b"*2\r\n$4\r\n-1.5\r\n$4\r\n-3.5\r\n"
    assert client.run("INCREX n") == b"-ERR value is not an integer or out of range\r\n"
    client.run("SET text x")
    assert client.run("INCREX text BYFLOAT 1") == b"-ERR value is not a valid float\r\n"
    client.run("SET endless inf")
    assert client.run("INCREX endless BYFLOAT 1") == b"-ERR value cannot be Infinity\r\n"


def test_increx_accepts_infinite_bounds_but_no_infinite_result(client: CommandClient) -> None:
    assert client.run("INCREX n BYFLOAT 3 LBOUND -inf UBOUND inf") == b"*2\r\n$1\r\n3\r\n$1\r\n3\r\n"
    assert client.run("INCREX n BYFLOAT 1 UBOUND -inf LBOUND -inf") == b"*2\r\n$1\r\n3\r\n$1\r\n0\r\n"
    assert (
        client.run("INCREX n BYFLOAT 1 LBOUND inf UBOUND inf SATURATE")
        == b"-ERR applied increment would be Infinity\r\n"
    )
    client.run("SET n 5")
    assert client.run("INCREX n SATURATE UBOUND -9223372036854775808") == b"-ERR applied increment would overflow\r\n"


def test_increx_enx_sets_an_expiry_only_when_there_is_none(
    client: CommandClient, clock: ServerClock, record: Record
) -> None:
    client.run("INCREX n EX 60 ENX")
    clock.advance(20)
    client.run("INCREX n EX 60 ENX")
    assert client.run("TTL n") == b":40\r\n"
    assert client.run("INCREX n EX 60") == b"*2\r\n:3\r\n:1\r\n"
    assert client.run("TTL n") == b":60\r\n"
    client.run("INCREX n PERSIST")
    assert client.run("TTL n") == b":-1\r\n"
    assert record.events() == ["incrby n", "expire n", "incrby n", "incrby n", "expire n", "incrby n", "persist n"]


def test_increx_with_a_past_expiry_deletes_the_counter(client: CommandClient, record: Record) -> None:
    client.run("SET n 5")
    assert client.run("INCREX n EXAT 1") == b"*2\r\n:6\r\n:1\r\n"
    assert client.run("INCREX n EXAT 1") == b"*2\r\n:1\r\n:1\r\n"
    assert client.run("EXISTS n") == b":0\r\n"
    assert record.events() == ["set n", "del n"]
    assert record.replayed() == ["SET n 5", "DEL n"]


@pytest.mark.parametrize(
    ("options", "problem"),
    [
        ("ENX", "ENX flag requires an expiration"),
        ("ENX PERSIST", "syntax error"),
        ("EX 10 PX 10", "syntax error"),
        ("BYINT 1 BYFLOAT 1", "syntax error"),
        ("BYINT", "syntax error"),
        ("X 1", "syntax error"),
        ("BYINT 1.5", "Increment is not an integer or out of range"),
        ("BYFLOAT x", "Increment is not a valid float"),
        ("BYFLOAT inf X", "BYFLOAT increment cannot be Infinity"),
        ("LBOUND 1.5 ENX", "LBOUND is not an integer or out of range"),
        ("UBOUND x BYFLOAT 1", "UBOUND is not a valid float"),
        ("LBOUND 2 UBOUND 1", "LBOUND can't be greater than UBOUND"),
        ("BYFLOAT 1 LBOUND 2.5 UBOUND 1", "LBOUND can't be greater than UBOUND"),
        ("EX 0", "invalid expire time in 'increx' command"),
    ],
)
def test_increx_refuses_invalid_arguments(client: CommandClient, options: str, problem: str) -> None:
    assert client.run(f"INCREX n {options}") == f"-ERR {problem}\r\n".encode()
    assert client.run("EXISTS n") == b":0\r\n"
