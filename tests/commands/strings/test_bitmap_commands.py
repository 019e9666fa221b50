"""Bitmap commands: replies, replication and events."""

import pytest

from commands.conftest import CommandClient
from commands.recording import Record

SYNTAX_ERROR = b"-ERR syntax error\r\n"
BAD_OFFSET = b"-ERR bit offset is not an integer or out of range\r\n"
WRONG_TYPE = b"-WRONGTYPE Operation against a key holding the wrong kind of value\r\n"


def test_setbit_and_getbit(client: CommandClient, record: Record) -> None:
    assert client.run("SETBIT k 7 1") == b":0\r\n"
    assert client.run("GET k") == b"$1\r\n\x01\r\n"
    assert record.events() == ["setbit k"]
    assert client.run("SETBIT k 7 1") == b":1\r\n"
    assert record.events() == []
    assert client.run("SETBIT k 12 0") == b":0\r\n"
    assert record.events() == ["setbit k"]
    assert client.run("STRLEN k") == b":2\r\n"
    assert client.run("GETBIT k 7") == b":1\r\n"
    assert client.run("GETBIT k 100") == b":0\r\n"
    assert client.run("GETBIT none 0") == b":0\r\n"
    assert record.replayed() == ["SETBIT k 7 1", "SETBIT k 12 0"]


def test_bit_offsets_out_of_range_are_refused(client: CommandClient) -> None:
    for offset in ("-1", "4294967296", "x", "01"):
        assert client.run(f"SETBIT k {offset} 1") == BAD_OFFSET
        assert client.run(f"GETBIT k {offset}") == BAD_OFFSET
        assert client.run(f"BITFIELD k GET u8 {offset}") == BAD_OFFSET
        assert client.run(f"BITFIELD k GET u8 #{offset}") == BAD_OFFSET
    assert client.run("GETBIT k 4294967295") == b":0\r\n"
    assert client.run("SETBIT k 1 2") == b"-ERR bit is not an integer or out of range\r\n"


def test_bitcount_of_ranges(client: CommandClient) -> None:
    client.run("SET k foobar")
    found = [
        client.run("BITCOUNT " + words)
        for words in ("k", "k 0 0", "k 1 1 BYTE", "k 5 30 BIT", "k 4", "none", "k -2 -3")
    ]
    assert found == [b":26\r\n", b":4\r\n", b":6\r\n", b":17\r\n", b":7\r\n", b":0\r\n", b":0\r\n"]
    assert client.run("BITCOUNT k 0 1 BIT x") == SYNTAX_ERROR
    assert client.run("BITCOUNT k 0 1 X") == SYNTAX_ERROR
    assert client.run("BITCOUNT k x") == b"-ERR value is not an integer or out of range\r\n"


def test_bitpos_of_ranges(client: CommandClient) -> None:
    client(b"SET", b"k", b"\xff\xf0\x00")
    found = [
        client.run("BITPOS " + words) for words in ("k 0", "k 1 2", "k 1 2 -1", "k 0 7 15 BIT", "none 1", "none 0")
    ]
    assert found == [b":12\r\n", b":-1\r\n", b":-1\r\n", b":12\r\n", b":-1\r\n", b":0\r\n"]
    client(b"SET", b"full", b"\xff")
    assert client.run("BITPOS full 0") == b":8\r\n"
    assert client.run("BITPOS full 0 0 -1") == b":-1\r\n"
    assert client.run("BITPOS full 0 1") == b":-1\r\n"
    assert client.run("BITPOS full 2") == b"-ERR The bit argument must be 1 or 0.\r\n"
    assert client.run("BITPOS full 0 0 1 BIT x") == SYNTAX_ERROR


def test_bitop_and_or_xor_and_not(client: CommandClient, record: Record) -> None:
    client(b"MSET", b"a", b"\x0f", b"b", b"\xff\x01")
    record.events()
    found = []
    for words in ("AND d a b", "OR d a b", "XOR d a b", "NOT d a"):
        assert client.run("BITOP " + words).startswith(b":")
        found.append(client.run("GET d"))
    assert found == [b"$2\r\n\x0f\0\r\n", b"$2\r\n\xff\x01\r\n", b"$2\r\n\xf0\x01\r\n", b"$1\r\n\xf0\r\n"]
    assert record.events() == ["set d"] * 4
    assert client.run("BITOP OR d none none") == b":0\r\n"
    assert record.events() == ["del d"]
    assert client.run("BITOP OR d none none") == b":0\r\n"
    assert record.events() == []
    assert client.run("BITOP NOT d a b") == b"-ERR BITOP NOT must be called with a single source key.\r\n"
    assert client.run("BITOP NAND d a b") == SYNTAX_ERROR


def test_bitop_diff_diff1_andor_and_one(client: CommandClient, record: Record) -> None:
    client.run("MSET a \x0f b \x03 c \x05")
    for operation, expected in (("DIFF", 0x08), ("DIFF1", 0x00), ("ANDOR", 0x07), ("ONE", 0x08)):
        assert client.run(f"BITOP {operation} to a b c") == b":1\r\n"
        assert client.run("GET to") == b"$1\r\n%c\r\n" % expected
    for operation in ("DIFF", "DIFF1", "ANDOR"):
        assert (
            client.run(f"BITOP {operation} to a")
            == b"-ERR BITOP %b must be called with at least two source keys.\r\n" % operation.encode()
        )


def test_bitrangeintarray_lists_the_positions_of_bits(client: CommandClient) -> None:
    """In byte ranges, a limit ends the reply only after the byte in which it is reached."""
    client(b"SET", b"k", b"\x81\x00\x10")
    found = [
        client.run("BITRANGEINTARRAY k " + words)
        for words in (
            "0 -1",
            "0 0",
            "1 7 BIT",
            "0 -1 LIMIT 2",
            "0 0 ZEROS LIMIT 3",
            "-1 -1 BYTE",
            "5 9",
            "0 -1 LIMIT 0",
        )
    ]
    numbers = [[int(line[1:]) for line in reply.split(b"\r\n")[1:-1]] for reply in found]
    assert numbers == [[0, 7, 19], [0, 7], [7], [0, 7], [1, 2, 3, 4, 5, 6], [19], [], []]
    assert client.run("BITRANGEINTARRAY none 0 -1") == b"*0\r\n"
    for words in ("0 -1 LIMIT", "0 -1 X"):
        assert client.run("BITRANGEINTARRAY k " + words) == SYNTAX_ERROR
    assert client.run("BITRANGEINTARRAY k 0 -1 LIMIT -1") == b"-ERR LIMIT can't be negative\r\n"
    assert client.run("BITRANGEINTARRAY k 0 x") == b"-ERR value is not an integer or out of range\r\n"


def test_bitfield_set_get_incrby_and_overflow(client: CommandClient, record: Record) -> None:
    assert client.run("BITFIELD k SET u8 0 200 GET u4 0 INCRBY i8 #1 -5") == b"*3\r\n:0\r\n:12\r\n:-5\r\n"
    assert record.dirty() == 2
    assert record.events() == ["setbit k"]
    assert client.run(
        "BITFIELD k OVERFLOW SAT INCRBY u8 0 100 OVERFLOW FAIL INCRBY u8 0 1 OVERFLOW WRAP INCRBY u8 0 1"
    ) == (b"*3\r\n:255\r\n$-1\r\n:0\r\n")
    assert client.run("BITFIELD k SET u8 0 0") == b"*1\r\n:0\r\n"
    assert client.run("BITFIELD new OVERFLOW FAIL SET u8 0 300") == b"*1\r\n$-1\r\n"
    assert client.run("STRLEN new") == b":1\r\n"
    record.events()
    assert client.run("BITFIELD new GET u8 0 GET i64 100") == b"*2\r\n:0\r\n:0\r\n"
    assert client.run("BITFIELD none GET u8 0") == b"*1\r\n:0\r\n"
    assert client.run("BITFIELD none") == b"*0\r\n"
    assert client.run("BITFIELD_RO k GET i8 8") == b"*1\r\n:-5\r\n"
    assert record.events() == []


def test_a_failed_bitfield_that_lengthens_the_string_is_replicated(client: CommandClient, record: Record) -> None:
    assert client.run("BITFIELD k OVERFLOW FAIL SET u8 0 300") == b"*1\r\n$-1\r\n"
    assert record.replayed() == ["BITFIELD k OVERFLOW FAIL SET u8 0 300"]
    assert record.events() == []
    assert record.modified() == ["k"]
    assert client.run("BITFIELD k OVERFLOW FAIL SET u8 0 300") == b"*1\r\n$-1\r\n"
    assert record.replayed() == []


def test_bitfield_stores_a_negative_number_in_an_unsigned_field(client: CommandClient) -> None:
    client.run("BITFIELD k SET u8 0 -1")
    assert client.run("BITFIELD k GET u8 0") == b"*1\r\n:255\r\n"


@pytest.mark.parametrize("kind", ["u0", "u64", "i0", "i65", "U8", "x8", "u", "u08", "8"])
def test_invalid_bitfield_types_are_refused(client: CommandClient, kind: str) -> None:
    assert client.run(f"BITFIELD k GET {kind} 0").startswith(b"-ERR Invalid bitfield type.")


@pytest.mark.parametrize("operations", ["GET u8", "SET u8 0", "INCRBY u8 0", "OVERFLOW", "FOO u8 0"])
def test_incomplete_bitfield_operations_are_refused(client: CommandClient, operations: str) -> None:
    assert client.run(f"BITFIELD k {operations}") == SYNTAX_ERROR
    assert client.run("BITFIELD k OVERFLOW LOW GET u8 0") == b"-ERR Invalid OVERFLOW type specified\r\n"
    assert client.run("BITFIELD k SET u8 0 x") == b"-ERR value is not an integer or out of range\r\n"
    assert client.run("BITFIELD_RO k SET u8 0 1") == b"-ERR BITFIELD_RO only supports the GET subcommand\r\n"


def test_bit_commands_refuse_other_types(client: CommandClient) -> None:
    client.run("RPUSH l x")
    for command in (
        "SETBIT l 0 1", "GETBIT l 0", "BITCOUNT l", "BITPOS l 1", "BITOP OR d l", "BITFIELD l GET u8 0",
        "BITFIELD l SET u8 0 1", "BITFIELD_RO l GET u8 0",
    ):  # fmt: skip
        assert client.run(command) == WRONG_TYPE, command


def test_commands_about_compressed_bitmaps_are_for_replication_only(client: CommandClient, record: Record) -> None:
    calls = (
        "SET a \x0f",
        "BITCONVERT a",
        "GET a",
        "BITCONVERT new",
        "GET new",
        "BITROAROP NOT b a",
        "GET b",
        "LPUSH l x",
    )
    assert client.run("BITCONVERT a") == b"-ERR unknown command 'BITCONVERT', with args beginning with: 'a' \r\n"
    assert client.run("BITROAROP NOT b a").startswith(b"-ERR unknown command 'BITROAROP'")
    client.session.is_replaying = True
    replies = [client.run(call) for call in calls]
    assert replies[1:7] == [b"+OK\r\n", b"$1\r\n\x0f\r\n", b"+OK\r\n", b"$0\r\n\r\n", b":1\r\n", b"$1\r\n\xf0\r\n"]
    assert client.run("BITCONVERT l").startswith(b"-WRONGTYPE")
    assert record.replayed() == ["SET a \x0f", "SET new ", "BITOP NOT b a", "LPUSH l x"]
