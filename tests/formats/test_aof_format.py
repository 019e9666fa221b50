"""The append-only file format: records, annotations and checksums, read in parts, incomplete and damaged."""

from collections.abc import Callable

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from budget import examples
from miniredis.data_folder.old_formats.older_log import checksum_line
from miniredis.formats import aof
from miniredis.formats.crc64 import crc64
from miniredis.formats.errors import FormatError

COMMANDS = st.lists(st.lists(st.binary(max_size=40), min_size=1, max_size=5), max_size=8)


def read(
    text: bytes, size: int = 0, verify: bool = True, known_size: bool = True
) -> tuple[list[object], aof.AofReader]:
    """All events of a text that is fed in pieces of `size` bytes (0: at once)."""
    reader = aof.AofReader(total_size=len(text) if known_size else -1, verify=verify)
    pieces = [text[at : at + size] for at in range(0, len(text), size)] if size else [text]
    found: list[object] = []
    while True:
        event = reader.next_event()
        if event == aof.NEED_INPUT:
            if pieces:
                reader.feed(pieces.pop(0))
            else:
                reader.finish()
        elif event == aof.COMMAND:
            found.append(reader.argv)
        elif event == aof.TIMESTAMP:
            found.append(reader.timestamp_s)
        else:
            found.append({aof.NOTE: "note", aof.COVERED: "covered", aof.END: "end", aof.TORN: "torn"}[event])
        if event in (aof.END, aof.TORN):
            return found, reader


type Checksum = Callable[[int, int], bytes]


def batch(*commands: list[bytes], checksum: Checksum = checksum_line) -> bytes:
    text = b"".join(aof.encode_command(command) for command in commands)
    return text + checksum(crc64(text), len(text))


FIRST = ([b"SET", b"a", b"1"], [b"SET", b"b", b"x" * 300])
SECOND = ([b"DEL", b"a"], [b"INCR", b"number"])
LOG = batch(*FIRST) + batch(*SECOND)
#: The same log with the checksum records that are written now.
NEW_LOG = batch(*FIRST, checksum=aof.checksum_record) + batch(*SECOND, checksum=aof.checksum_record)


@pytest.mark.medium
@settings(max_examples=examples(80))
@given(COMMANDS, st.integers(0, 9))
def test_commands_decode_to_the_encoded_ones(commands: list[list[bytes]], size: int) -> None:
    text = b"".join(aof.encode_command(command) for command in commands)
    found, reader = read(text, size)
    assert found[:-1] == commands
    multi = [command[0].upper() for command in commands if len(command) == 1]
    assert found[-1] == ("torn" if b"MULTI" in multi else "end")
    assert reader.offset() == len(text)


def test_commands_are_encoded_as_in_redis() -> None:
    assert aof.encode_command([b"SET", b"k", b""]) == b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$0\r\n\r\n"
    long = aof.encode_command([b"x" * 300] * 70)
    assert long.startswith(b"*70\r\n$300\r\nxxx")


def test_timestamps_and_other_annotations_are_recognized() -> None:
    text = aof.timestamp_line(1700000000) + b"#anything else\r\n" + aof.encode_command([b"PING"])
    found, reader = read(text)
    assert found == [1700000000, "note", [b"PING"], "end"]
    assert not reader.has_checksums
    assert reader.uncovered_size() == len(text)
    assert reader.uncovered_crc() == crc64(text)


@pytest.mark.parametrize("size", [0, 1, 7, 100])
@pytest.mark.parametrize("log", [LOG, NEW_LOG])
def test_a_checksum_covers_the_commands_before_it(log: bytes, size: int) -> None:
    found, reader = read(log, size)
    assert [each for each in found if not isinstance(each, list)] == ["covered", "covered", "end"]
    assert reader.has_checksums and reader.uncovered_size() == 0 and reader.uncovered_crc() == 0
    assert len(checksum_line((1 << 64) - 1, 1 << 62)) < 128


@pytest.mark.medium
def test_every_flipped_bit_is_detected_or_changes_no_command() -> None:
    whole = [each for each in read(LOG)[0] if isinstance(each, list)]
    silent = 0
    for place in range(len(LOG)):
        for bit in range(8):
            damaged = LOG[:place] + bytes([LOG[place] ^ 1 << bit]) + LOG[place + 1 :]
            for known_size in (True, False):
                try:
                    found, reader = read(damaged, known_size=known_size)
                except FormatError:
                    continue
                silent += 1
                assert [each for each in found if isinstance(each, list)] == whole
                assert found[-1] == "end" or LOG[reader.valid_offset :].startswith(b"#CRC64")
    assert silent > 0  # a checksum line became another annotation


def test_a_flipped_bit_in_a_checksum_line_is_detected_or_gives_a_harmless_command() -> None:
    """A server refuses an unknown command when it loads the log, and PING changes nothing."""
    whole = [*FIRST, *SECOND]
    for place in range(len(NEW_LOG)):
        damaged = NEW_LOG[:place] + bytes([NEW_LOG[place] ^ 1 << place % 8]) + NEW_LOG[place + 1 :]
        try:
            found, _ = read(damaged)
        except FormatError:
            continue
        commands = [each for each in found if isinstance(each, list)]
        assert [each for each in commands if each in whole] == whole
        assert len(commands) <= len(whole) + 1


@pytest.mark.parametrize("log", [LOG, NEW_LOG])
def test_a_damaged_length_does_not_count_as_an_incomplete_tail(log: bytes) -> None:
    damaged = log.replace(b"$1\r\na\r\n*2", b"$9\r\na\r\n*2", 1)
    for size in (0, 1, 50):
        for known_size in (True, False):
            with pytest.raises(FormatError):
                read(damaged, size, known_size=known_size)
    with pytest.raises(FormatError, match="beyond the end"):
        read(log.replace(b"$300", b"$700"), 20)


@pytest.mark.parametrize("known_size", [True, False])
def test_an_incomplete_tail_is_cut_after_the_last_whole_record(known_size: bool) -> None:
    ends = [0]
    text = b""
    for command in ([b"SET", b"a", b"1"], [b"MULTI"], [b"SET", b"b", b"2"], [b"exec"], [b"DEL", b"a"]):
        text += aof.encode_command(command)
        if command[0] not in (b"MULTI", b"SET") or text.count(b"MULTI") == 0:
            ends.append(len(text))
    for place in range(len(text) + 1):
        for size in (0, 10):
            found, reader = read(text[:place], size, known_size=known_size)
            assert reader.valid_offset == max(end for end in ends if end <= place)
            assert found[-1] == ("end" if place in ends else "torn")


def test_an_incomplete_tail_after_checksums_is_cut() -> None:
    text = LOG + aof.encode_command([b"SET", b"c", b"3"])
    found, reader = read(text[:-4], 64)
    assert found[-1] == "torn"
    assert reader.valid_offset == len(LOG) and reader.torn_offset == len(LOG)
    assert reader.covered_from == len(LOG)


@pytest.mark.parametrize(
    "text",
    [
        b"PING\r\n",
        b"*x\r\n",
        b"*0\r\n",
        b"*-1\r\n",
        b"*99999999999\r\n",
        b"*1\r\n+OK\r\n",
        b"*1\r\n\r\n",
        b"*1\r\n$x\r\n",
        b"*1\r\n$1\r\nab\r\n",
        b"*" + b"1" * 30,
        b"#" + b"x" * 200 + b"\r\n",
        b"#CRC64:xyz:1\r\n",
        checksum_line(0, 5),
    ],
)
def test_invalid_logs_are_refused(text: bytes) -> None:
    with pytest.raises(FormatError):
        read(text)


def test_checksums_can_be_ignored() -> None:
    damaged = LOG.replace(b"\na\r", b"\nz\r", 1)
    with pytest.raises(FormatError, match="offset 0"):
        read(damaged)
    found, reader = read(damaged, verify=False)
    assert found[0] == [b"SET", b"z", b"1"] and found[-1] == "end"
    found, reader = read(LOG.replace(b"$6", b"$96"), verify=False)
    assert found[-1] == "torn"


def test_offsets_include_the_base_of_the_reader() -> None:
    reader = aof.AofReader(base=1000, total_size=1000 + len(LOG))
    reader.feed(LOG)
    while reader.next_event() != aof.END:
        pass
    assert reader.valid_offset == reader.offset() == 1000 + len(LOG)


def test_the_offset_follows_each_of_many_commands() -> None:
    """The parser in C reads several at once."""
    records = [aof.encode_command([b"SET", b"k", b"x" * number**2]) for number in range(70)]
    records[40] = b"*01\r\n$004\r\nPING\r\n"
    reader = aof.AofReader(base=9)
    reader.feed(b"".join(records))
    for count in range(1, len(records) + 1):
        assert reader.next_event() == aof.COMMAND
        assert reader.offset() == reader.valid_offset == 9 + sum(map(len, records[:count]))
