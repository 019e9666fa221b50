"""Stream entries written in C, which is compiled here, equal those written in Python."""

from types import ModuleType

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from budget import examples
from compiler.fixtures import build_native_fixture
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.streams import stream_blocks, stream_ids
from miniredis.datatypes.streams.stream_entries import append_entry_in_python
from miniredis.datatypes.streams.stream_ids import MAX_ID, format_id_in_python, make_id
from miniredis.datatypes.streams.streams import StreamValue
from miniredis.resp.encoder import encode_reply
from miniredis.resp.replies import EncodedItems

numbers = st.integers(0, (1 << 64) - 1) | st.sampled_from([0, 1, 127, 128, 1 << 14, 1 << 35, (1 << 64) - 1])
integers = st.integers(-(1 << 64), 1 << 64) | st.sampled_from([-(1 << 63), (1 << 63) - 1, -(1 << 63) - 1, 1 << 63])
texts = (
    st.binary(max_size=6)
    | integers.map(lambda number: b"%d" % number)
    | st.sampled_from([b"-0", b"00", b"-", b"01", b"-01", b"+1", b" 1", b"1 ", b"x" * 63, b"x" * 64, b"9" * 21])
    | st.integers(60, 20_000).map(lambda length: b"y" * length)
)
native = build_native_fixture("entries")


def both(native: ModuleType, master_id: int, entry_id: int, fields: list[bytes], items: list[bytes]) -> int:
    """Append an entry in C and in Python, check that the bytes are equal and return their number."""
    here, there = bytearray(b"before"), bytearray(b"before")
    size = append_entry_in_python(here, master_id, entry_id, fields, items)
    assert native.append_entry(there, master_id, entry_id, fields, items) == size
    assert here == there
    return size


@settings(max_examples=examples(300))
@given(
    halves=st.tuples(numbers, numbers, numbers, numbers), fields=st.lists(texts, min_size=1, max_size=4), data=st.data()
)
def test_append_entry_writes_equal_bytes_in_c_and_python(
    native: ModuleType, halves: tuple[int, int, int, int], fields: list[bytes], data: st.DataObject
) -> None:
    first, last = sorted([make_id(*halves[:2]), make_id(*halves[2:])])
    values = data.draw(st.lists(texts, min_size=len(fields), max_size=len(fields)))
    same = [word for pair in zip(fields, values, strict=True) for word in pair]
    both(native, first, last, fields, same)
    both(native, first, last, fields, [bytes(bytearray(word)) for word in same])
    both(native, first, last, fields, data.draw(st.lists(texts, min_size=2, max_size=8)))


@pytest.mark.parametrize("length", [4095, 4096, 16378, 16379, 16384, 2097146, 2097147, 268435450, 268435451])
def test_the_length_after_a_long_element_is_encoded_equally(native: ModuleType, length: int) -> None:
    assert both(native, 0, 0, [b"f"], [b"f", bytes(length)]) > length


@pytest.mark.parametrize(
    "arguments",
    [
        (bytearray(), 0, 0, [b"f"]),
        (b"", 0, 0, [b"f"], [b"f", b"v"]),
        (bytearray(), 0, 0, (b"f",), [b"f", b"v"]),
        (bytearray(), 0, 0, [b"f"], [b"f", "v"]),
        (bytearray(), "0", 0, [b"f"], [b"f", b"v"]),
    ],
)
def test_append_entry_refuses_invalid_arguments(native: ModuleType, arguments: tuple[object, ...]) -> None:
    with pytest.raises(TypeError):
        native.append_entry(*arguments)


@pytest.mark.parametrize(("master_id", "entry_id"), [(-1, 0), (0, -1), (1 << 128, 0), (0, 1 << 128)])
def test_append_entry_refuses_ids_out_of_range(native: ModuleType, master_id: int, entry_id: int) -> None:
    data = bytearray(b"before")
    with pytest.raises(OverflowError):
        native.append_entry(data, master_id, entry_id, [b"f"], [b"f", b"v"])
    assert data == b"before"


@settings(max_examples=examples(200))
@given(numbers, numbers)
def test_format_id_is_equal_in_c_and_python(native: ModuleType, ms: int, seq: int) -> None:
    assert native.format_id(make_id(ms, seq)) == format_id_in_python(make_id(ms, seq)) == b"%d-%d" % (ms, seq)


ids = st.builds(make_id, st.integers(0, 6) | st.just((1 << 64) - 2), st.integers(0, 6) | st.just((1 << 64) - 2))


@settings(max_examples=examples(300))
@given(
    entries=st.dictionaries(ids.filter(bool), st.tuples(st.sampled_from([[b"f"], [b"f", b"g"], [b"h"]]), texts)),
    deleted=st.sets(ids),
    start=ids,
    end=ids | st.just(MAX_ID),
    count=st.integers(1, 6) | st.just(1 << 60),
)
def test_encoded_range_equals_the_encoded_entries(
    native: ModuleType,
    entries: dict[int, tuple[list[bytes], bytes]],
    deleted: set[int],
    start: int,
    end: int,
    count: int,
) -> None:
    limits = EncodingLimits()
    limits.stream_node_max_entries = 3
    stream = StreamValue(limits)
    for entry_id, (fields, text) in sorted(entries.items()):
        stream.add(entry_id, [word for field in fields for word in (field, text)])
    for entry_id in deleted:
        stream.delete(entry_id)
    for backwards, found in ((False, stream.range(start, end, count)), (True, stream.reverse_range(start, end, count))):
        pieces, size = stream.encoded_range(native.encode_entries, start, end, count, backwards)
        expected = [[b"%d-%d" % (entry.id >> 64, entry.id & ((1 << 64) - 1)), entry.items] for entry in found]
        assert encode_reply(EncodedItems(size, pieces), 2) == encode_reply(expected, 2)


def test_an_incomplete_entry_is_refused(native: ModuleType) -> None:
    data = bytearray()
    native.append_entry(data, 0, 0, [b"f"], [b"f", b"value"])
    for size in range(1, len(data)):
        with pytest.raises(IndexError):
            native.encode_entries(data[:size], 0, (1, 1), [b"f"], (0, 0), (9, 9), 5, False)
    with pytest.raises(ValueError):
        native.encode_entries(data, len(data) + 1, (1, 1), [b"f"], (0, 0), (9, 9), 5, False)


@pytest.mark.interpreted
@settings(max_examples=examples(60))
@given(
    ids=st.lists(st.tuples(numbers, numbers), min_size=1, max_size=12, unique=True),
    limit=st.integers(1, 20),
    data=st.data(),
)
def test_entries_are_decoded_equally_in_c_and_python(
    native: ModuleType, ids: list[tuple[int, int]], limit: int, data: st.DataObject
) -> None:
    stream = StreamValue(EncodingLimits())
    numbered = sorted({max(make_id(*halves), 1) for halves in ids})
    for entry_id in numbered:
        stream.add(entry_id, data.draw(st.sampled_from([[b"f", b"v" * 200], [b"f", b""], [b"a", b"1", b"b", b"2"]])))
    stream.delete(data.draw(st.sampled_from(numbered)))
    start, end = (data.draw(st.sampled_from([0, MAX_ID, *numbered])) for _ in range(2))
    found = []
    for decode in (None, native.decode_entries):
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(stream_blocks, "decode_entries", decode)
            found.append([(entry.id, entry.items) for entry in stream.range(start, end, limit)])
    assert found[0] == found[1]


@pytest.mark.parametrize("block", [b"\x00\x00", b"\x00\x00\x00\x01\x7f", b"\x00\x00\x00\x03\x01\x05a"])
def test_an_incomplete_entry_is_not_decoded(native: ModuleType, block: bytes) -> None:
    with pytest.raises(IndexError):
        native.decode_entries(bytearray(block), 0, 1, [b"f"], 0, MAX_ID, 5)


@given(first=texts, second=texts, separator=st.sampled_from([b"-", b"", b"--", b"\0"]))
def test_plain_ids_are_parsed_equally_in_c_and_python(
    native: ModuleType, first: bytes, second: bytes, separator: bytes
) -> None:
    text = first + separator + second
    assert native.parse_plain_id(text) in (-1, stream_ids.parse_id(text, 0))
    assert native.parse_plain_id(b"1700000000000-12") == make_id(1700000000000, 12)
