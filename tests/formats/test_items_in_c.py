"""Strings, listpacks and stream nodes written in C, which is compiled here, equal those written in Python."""

from collections.abc import Callable
from itertools import takewhile
from types import ModuleType

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from budget import examples
from compiler.fixtures import build_native_fixture
from miniredis.datatypes.hashes import HashValue
from miniredis.datatypes.item_packs import ORDERED_PACK_LIMIT
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.streams.stream_blocks import StreamBlock
from miniredis.datatypes.streams.streams import StreamValue
from miniredis.formats import rdb_primitives
from miniredis.formats.codecs import stream_codec
from miniredis.formats.codecs.stream_codec import _node_elements
from miniredis.formats.compact import listpack
from miniredis.formats.compact.listpack import encode_in_python
from miniredis.formats.dump import dump_value, restore_value
from miniredis.formats.errors import FormatError
from miniredis.formats.rdb_primitives import RdbSink, RdbSource
from miniredis.formats.rdb_values import build_registry
from miniredis.formats.rdb_versions import RDB_VERSION

EDGES = [0, -1, 127, 128, 4095, 4096, -4096, -4097, 32767, 32768, -32769, 8388607, 8388608, -8388609, 2147483647]
EDGES += [2147483648, -2147483648, -2147483649, (1 << 63) - 1, 1 << 63, -(1 << 63), -(1 << 63) - 1]
numbers = st.sampled_from(EDGES) | st.integers(-(1 << 64), 1 << 64)
odd = st.sampled_from([b"", b"-", b"-0", b"00", b"+1", b" 1", b"1 ", b"x" * 63, b"x" * 64, b"y" * 4095, b"y" * 4096])
texts = st.binary(max_size=150) | numbers.map(lambda number: b"%d" % number) | odd
native = build_native_fixture("rdb_items")


@settings(max_examples=examples(200))
@given(st.lists(texts, max_size=40))
def test_strings_and_listpacks_are_written_equally_in_c_and_python(native: ModuleType, items: list[bytes]) -> None:
    sink = RdbSink(compress=False)
    for item in items:
        sink.write_string(item)
    assert native.encode_strings(items, False) == sink.take()
    assert native.encode_listpack(items) == encode_in_python(items)


@settings(max_examples=examples(100))
@given(st.lists(texts, max_size=12), st.integers(1, 2), st.integers(0, 12), st.integers(0, 3))
def test_whole_entries_of_short_strings_are_read(
    native: ModuleType, items: list[bytes], width: int, most: int, cut: int
) -> None:
    data = b"head" + native.encode_strings([*items, b"abc"], True)
    readable = list(takewhile(lambda item: len(item) <= 2048, items if cut else [*items, b"abc"]))
    expected = readable[: min(most, len(readable) // width) * width]
    position = 4 + len(native.encode_strings(expected, True))
    assert native.decode_strings(data[: len(data) - cut], 4, most, width) == (expected, position)
    with pytest.raises(ValueError, match="out of range"):
        native.decode_strings(data, len(data) + 1, most, width)


@pytest.mark.parametrize("size", [121, 126, 16376, 16381, 16382, 2097141, 2097146])
def test_backward_lengths_are_written_equally_in_c_and_python(native: ModuleType, size: int) -> None:
    for length in range(size, size + 6):
        assert native.encode_listpack([b"x" * length]) == encode_in_python([b"x" * length])


def test_long_listpacks_are_written_equally_in_c_and_python(native: ModuleType) -> None:
    for count in (65534, 65535, 65536):
        assert native.encode_listpack([b"1"] * count) == encode_in_python([b"1"] * count)


steps = st.tuples(st.integers(0, 3), st.integers(1, 1 << 62), st.lists(texts, min_size=1, max_size=3), st.booleans())


@settings(max_examples=examples(200))
@given(st.integers(0, (1 << 64) - 1), st.lists(texts, min_size=1, max_size=3), st.lists(steps, max_size=20), st.data())
def test_stream_nodes_are_written_equally_in_c_and_python(
    native: ModuleType, seq: int, fields: list[bytes], entries: list, data: st.DataObject
) -> None:
    block = StreamBlock(5 << 64 | seq, fields)
    block.append(block.master_id, [item for field in fields for item in (field, b"first")])
    for ms, step, items, alike in entries:
        names = fields if alike else items
        entry_id = (block.last_id >> 64) + ms << 64 | step if ms else block.last_id + step
        if entry_id >> 64 < 1 << 60:
            block.append(entry_id, [item for name in names for item in (name, items[0])])
    for entry in block.all_entries():
        if data.draw(st.booleans()):
            block.mark_deleted(entry.id)
    written = native.encode_node(block.data, fields, seq, block.count, block.deleted)
    assert written == encode_in_python(_node_elements(block))
    found = native.decode_node(written, 5, seq)
    if block.count == 0:
        assert found is None
        return
    read_fields, read, living, deleted, last_ms, last_seq = found
    twin = StreamBlock(block.master_id, read_fields)
    twin.load(read, (living, deleted), last_ms << 64 | last_seq, len(written))
    assert (twin.fields, twin.data) == (fields, block.data)
    twin._check()


def test_an_incomplete_stream_node_is_refused(native: ModuleType) -> None:
    block = StreamBlock(1 << 64, [b"field"])
    block.append(block.master_id, [b"field", b"value"])
    for length in range(1, len(block.data)):
        with pytest.raises(IndexError):
            native.encode_node(block.data[:length], block.fields, 0, 1, 0)


@pytest.mark.interpreted
def test_values_are_saved_equally_with_and_without_c(native: ModuleType, monkeypatch: pytest.MonkeyPatch) -> None:
    limits = EncodingLimits()
    small, large, stream = HashValue(limits), HashValue(limits), StreamValue(limits)
    limits.hash_max_listpack_value = 2 * ORDERED_PACK_LIMIT
    small.set(b"field", b"12" * ORDERED_PACK_LIMIT)  # a listpack for Redis, but too long for a pack
    for number in range(1000):
        large.set(b"field %d" % number, b"%d" % number)
        stream.add(number + 1 << 64, [b"field", b"%d" % number])
    registry = build_registry(limits)
    values = [small, large, stream]
    users = {"encode_listpack": listpack, "encode_strings": rdb_primitives, "encode_node": stream_codec}
    calls: set[str] = set()

    def counted(name: str) -> Callable[..., object]:
        def call(*arguments: object) -> object:
            calls.add(name)
            return getattr(native, name)(*arguments)

        return call

    for name, module in users.items():
        monkeypatch.setattr(module, name, None)
    by_python = [dump_value(registry, value) for value in values]
    for name, module in users.items():
        monkeypatch.setattr(module, name, counted(name))
    assert [dump_value(registry, value) for value in values] == by_python
    assert calls == set(users)
    with pytest.raises(FormatError, match="too large"):
        listpack.encode([b"x" * 100], max_size=100)


def test_stream_nodes_read_in_c_give_the_same_stream(native: ModuleType, monkeypatch: pytest.MonkeyPatch) -> None:
    stream = StreamValue(EncodingLimits())
    for number in range(500):
        stream.add(
            stream.next_id(number // 3), [b"field", b"%d" % number, b"other" if number % 7 else b"rare", b"x" * 99]
        )
    for number in range(0, 150, 7):
        stream.delete(number // 3 << 64 | number % 3)
    registry = build_registry(EncodingLimits())
    payload = dump_value(registry, stream)
    if str(stream_codec.__file__).endswith(".py"):
        monkeypatch.setattr(stream_codec, "decode_node", native.decode_node)
    loaded = restore_value(registry, payload, RDB_VERSION)
    assert isinstance(loaded, StreamValue)
    loaded._check()
    assert registry.digest(loaded, -1) == registry.digest(stream, -1)
    assert dump_value(registry, loaded) == payload


def test_damaged_stream_nodes_are_left_to_python(native: ModuleType) -> None:
    block = StreamBlock(5 << 64, [b"field"])
    for number in range(3):
        block.append(block.master_id + number, [b"field" if number else b"name", b"%d" % (number * 700)])
    written = encode_in_python(_node_elements(block))
    for place in range(len(written)):
        for byte in (0, 1, 2, 127, 128, 193, 241, 255):
            native.decode_node(written[:place] + bytes([byte]) + written[place + 1 :], 5, 0)
        assert native.decode_node(written[:place], 5, 0) is None
    with pytest.raises(TypeError):
        native.decode_node(bytearray(written), 5, 0)


def test_short_entries_are_read_together_and_a_long_one_alone(
    native: ModuleType, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(rdb_primitives, "decode_strings", native.decode_strings, raising=False)
    items = [b"a", b"1", b"b", b"2", b"c", b"x" * 3000, b"d", b"4"]
    source = RdbSource(native.encode_strings(items, False))
    assert [source.read_entries(4, 2) for _ in range(3)] == [items[:4], items[4:6], items[6:]]
    assert source.at_end()


def test_short_streams_are_loaded_flat_where_c_can_check_them(
    native: ModuleType, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(stream_codec, "check_short_stream", native.check_short_stream, raising=False)
    loaders = stream_codec.StreamCodec(EncodingLimits()).flat_loaders()
    assert {code: loader.__name__ for code, loader in loaders.items()} == dict.fromkeys((19, 21), "check_short_stream")
