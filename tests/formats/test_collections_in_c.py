"""Collections written and loaded in C: the same bytes and values as with their codecs."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from importlib import import_module
from random import Random
from types import ModuleType
from typing import Any

import pytest

from miniredis.datatypes import hashes, table
from miniredis.datatypes.expiring_sets import ExpiringSet
from miniredis.datatypes.hashes import HashValue
from miniredis.datatypes.layouts import learn_layouts, teach_layouts
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.lists.lists import ListValue
from miniredis.datatypes.sets import SetValue
from miniredis.datatypes.sorted_sets.sorted_sets import SortedSet
from miniredis.datatypes.streams.stream_groups import ConsumerGroup
from miniredis.datatypes.streams.streams import StreamValue
from miniredis.formats import dump
from miniredis.formats.lzf import LzfCompressor
from miniredis.formats.rdb_file import HEADER, KEY, UNDER_WAY, RdbReader, RdbWriter
from miniredis.formats.rdb_primitives import RdbSink, RdbSource
from miniredis.formats.rdb_values import build_registry
from native_build import build_native

SEEDS = range(12)
ODD_SCORES = [
    0.0,
    -0.0,
    1e-7,
    1.5e-7,
    123456.1234567,
    1e21,
    1.5e22,
    0.001,
    0.00012345,
    1e300,
    float("inf"),
    -float("inf"),
]


class Chance(Random):
    """Random texts, numbers and scores that cover every encoding."""

    def number(self) -> int:
        return self.getrandbits(self.choice([3, 7, 12, 15, 23, 31, 47, 63, 64])) * self.choice([1, 1, -1])

    def text(self) -> bytes:
        size = self.choice([0, 1, 5, 20, 63, 64, 100, 254, 255, 256, 300])
        return b"%d" % self.number() if self.random() < 0.4 else self.randbytes(size)

    def score(self) -> float:
        number = self.number()
        return self.choice([float(number), number / 1000, self.uniform(-1, 1), self.choice(ODD_SCORES)])


@pytest.fixture(scope="module")
def native(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ModuleType]:
    """The module of the compiled server; otherwise it is built here, and tables use it."""
    if not str(hashes.__file__).endswith(".py"):
        learn_layouts()
        yield import_module("miniredis.native._buckets")
        return
    module = build_native("buckets", tmp_path_factory.mktemp("native"))
    teach_layouts(module.learn)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(table, "new_bucket", module.Bucket)
        patch.setattr(dump, "value_records", module.value_records)
        for name in ("bucket_get", "bucket_set", "bucket_divide"):
            patch.setattr(table, name, getattr(module, name))
        yield module


def limits_of(fill: int = -2, depth: int = 0) -> EncodingLimits:
    limits = EncodingLimits()
    limits.list_max_listpack_size = fill
    limits.list_compress_depth = depth
    limits.list_compressor = LzfCompressor()
    limits.hash_max_listpack_entries = 130
    limits.zset_max_listpack_entries = 260
    limits.stream_node_max_entries = 3
    return limits


def by_codec(value: object, version: int) -> bytes:
    sink = RdbSink(compress=False)
    build_registry(EncodingLimits()).codec(value).save_in(value, version, sink)
    return sink.take()


def in_parts(native: ModuleType, value: object, most: int) -> bytes:
    written, part = native.value_records(value, 0, False, most)
    while part >= 0:
        more, part = native.value_records(value, part, False, most)
        written += more
    return written


def check(native: ModuleType, value: object, most: int) -> None:
    """Check that C writes the bytes of the codec, in parts and within the record of a key."""
    expected = by_codec(value, 11)
    assert in_parts(native, value, most) == expected
    assert dump.dump_value(build_registry(EncodingLimits()), value, compress=False)[1 : -dump.FOOTER_SIZE] == expected
    bucket = native.Bucket()
    native.bucket_set([bucket], 48, b"key", value)
    others: list[tuple[bytes, object]] = []
    stream_type = build_registry(EncodingLimits()).code_in(StreamValue(EncodingLimits()), 11)
    written, _, keys = native.bucket_records([bucket], 0, [], 0, False, 1 << 20, others, stream_type, None)
    writer = RdbWriter(build_registry(EncodingLimits()), 11, compress=False)
    writer.take()
    writer.entry(b"key", value)
    assert (written, keys, others) == (writer.take(), 1, [])
    check_loading(native, written)


def check_loading(native: ModuleType, record: bytes) -> bool:
    """Check that C loads what Python loads or refuses the record; return whether it loaded it."""
    bucket = native.Bucket()
    limits = limits_of()
    position, keys, _ = native.load_records(record, 0, [bucket], 48, 100, 100, limits, 0, [])
    reader = RdbReader(build_registry(limits), verify=False)
    reader.feed(b"REDIS0011" + record)
    assert reader.next_event() == HEADER
    while (event := reader.next_event()) == UNDER_WAY:
        pass
    if keys == 0:
        assert position == 0 and len(bucket) == 0
        return False
    assert (event, position, keys) == (KEY, len(record), 1)
    loaded: Any = native.bucket_get([bucket], 48, b"key")
    expected: Any = reader.value
    assert by_codec(loaded, 11) == by_codec(expected, 11)
    assert (loaded.encoding(), loaded.size()) == (expected.encoding(), expected.size())
    loaded._check()
    return True


@pytest.mark.parametrize("seed", SEEDS)
def test_hashes_written_in_c_equal_those_of_the_codec(native: ModuleType, seed: int) -> None:
    chance = Chance(seed)
    value = HashValue(limits_of())
    for _ in range(chance.choice([0, 5, 20])):
        value.set(chance.text(), chance.text())
    for number in range(chance.choice([0, 0, 120, 140])):
        value.set(b"field:%d" % number, b"%d" % number)
    check(native, value, chance.choice([1, 500]))


def test_a_listpack_of_a_hash_in_a_table_written_in_c_equals_that_of_the_codec(native: ModuleType) -> None:
    value = HashValue(EncodingLimits())
    for number in range(300):
        value.set(b"field:%d" % number, b"%d" % number)
    assert value.encoding() == b"listpack"
    check(native, value, 500)


@pytest.mark.parametrize("seed", SEEDS)
def test_sets_written_in_c_equal_those_of_the_codec(native: ModuleType, seed: int) -> None:
    chance = Chance(seed)
    value = SetValue(limits_of())
    for _ in range(chance.choice([0, 5, 20])):
        value.add(b"%d" % chance.number())
    for _ in range(chance.choice([0, 0, 20])):
        value.add(chance.text())
    for number in range(chance.choice([0, 0, 120, 140])):
        value.add(b"%d" % number)
    check(native, value, chance.choice([1, 500]))


@pytest.mark.parametrize("seed", SEEDS)
def test_sorted_sets_written_in_c_equal_those_of_the_codec(native: ModuleType, seed: int) -> None:
    chance = Chance(seed)
    value = SortedSet(limits_of())
    for number in range(chance.choice([0, 0, 250, 270])):
        value.put(b"member:%d" % number, float(number % 7))
    for _ in range(chance.choice([0, 9, 30])):
        value.put(chance.text(), chance.score())
    check(native, value, chance.choice([1, 500]))


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("fill", [-1, 5, 40])
def test_lists_written_in_c_equal_those_of_the_codec(native: ModuleType, fill: int, seed: int) -> None:
    chance = Chance(seed)
    value = ListValue(limits_of(fill, chance.choice([0, 1])))
    value.push_right(b"one element is always there")
    for number in range(chance.choice([0, 0, 100])):
        value.push_right(b"element:%d" % number)
    for _ in range(chance.choice([0, 5, 60])):
        push = chance.choice([value.push_left, value.push_right])
        push(chance.text())
    if seed == 0:
        value.push_right(b"x" * 300_000)
    check(native, value, chance.choice([1, 500]))


@pytest.mark.parametrize("seed", SEEDS)
def test_streams_written_in_c_equal_those_of_the_codec(native: ModuleType, seed: int) -> None:
    chance = Chance(seed)
    value = StreamValue(limits_of())
    for _ in range(chance.choice([0, 1, 5, 20])):
        entry_id = value.next_id(chance.getrandbits(chance.choice([2, 40])))
        value.add(entry_id, [chance.choice([b"field", chance.text()]), chance.text()])
        if chance.random() < 0.3:
            value.delete(entry_id)
    check(native, value, chance.choice([1, 500]))


def test_a_value_compressed_in_c_is_loaded(native: ModuleType) -> None:
    value = HashValue(limits_of())
    for number in range(100):
        value.set(b"field:%03d" % number, b"the same text each time")
    registry = build_registry(EncodingLimits())
    bucket = native.Bucket()
    native.bucket_set([bucket], 48, b"key", value)
    written, _, _ = native.bucket_records([bucket], 0, [], 0, True, 1 << 20, [], 19, None)
    assert len(written) < 1500
    source = RdbSource()
    source.feed(written)
    source.finish()
    assert source.refill()
    loader = registry.loader(source.read_byte(), 11)
    assert source.read_string() == b"key"
    assert loader.advance(source, 1000)
    assert registry.digest(loader.value, -1) == registry.digest(value, -1)


def objects_of(value: Any) -> list[object]:
    """The objects that a value consists of, as far as compiled classes show them."""
    found: list[object] = [value]
    for name in ("_blob", "_table", "_integers", "_packed", "_index", "_blocks"):
        part = getattr(value, name, None)
        if part is not None:
            found.append(part)
            found.extend(part if isinstance(part, list) else [])
    return found


def large(value: Any, add: Callable[[Any, int], object]) -> Any:
    for number in range(300):
        add(value, number)
    return value


def test_writing_collections_in_c_keeps_reference_counts(native: ModuleType) -> None:
    limits = limits_of()
    values = [
        large(HashValue(limits), lambda value, number: value.set(b"%d" % number, b"text")),
        large(SetValue(limits), lambda value, number: value.add(b"m%d" % number)),
        large(SortedSet(limits), lambda value, number: value.put(b"%d" % number, 1.5)),
        large(ListValue(limits), lambda value, number: value.push_right(b"element %d" % number)),
        large(StreamValue(limits), lambda value, number: value.add(value.next_id(number), [b"field", b"text"])),
    ]
    bucket = native.Bucket()
    for value in values:
        native.bucket_set([bucket], 48, value.type_name(), value)
    parts = [part for value in values for part in objects_of(value)]
    before = [sys.getrefcount(part) for part in parts]
    _, _, keys = native.bucket_records([bucket], 0, [], 0, True, 1 << 20, [], 19, None)
    assert keys == len(values)
    assert [sys.getrefcount(part) for part in parts] == before


def test_values_with_expiries_or_groups_are_left_to_their_codecs(native: ModuleType) -> None:
    limits = limits_of()
    expiring = HashValue(limits)
    expiring.set(b"field", b"text")
    expiring.set_expiry(b"field", 1)
    members = ExpiringSet(limits)
    members.add(b"member")
    grouped = StreamValue(limits)
    grouped.groups[b"group"] = ConsumerGroup(0, 0)
    registry = build_registry(limits)
    bucket = native.Bucket()
    for value in (expiring, members, grouped):
        assert native.value_records(value, 0, False, 100) is None
        sink = RdbSink()
        registry.codec(value).save(value, sink)
        assert dump.dump_value(registry, value)[1 : -dump.FOOTER_SIZE] == sink.take()
        native.bucket_set([bucket], 48, value.type_name(), value)
    others: list[tuple[bytes, object]] = []
    written, _, keys = native.bucket_records([bucket], 0, [], 0, False, 100, others, 19, None)
    assert (written, keys, len(others)) == (b"", 0, 3)


def test_learn_needs_an_example_of_every_attribute(native: ModuleType) -> None:
    with pytest.raises(ValueError, match="is missing"):
        native.learn("HashValue", HashValue(EncodingLimits()), {"_blob": b"other"})
    with pytest.raises(TypeError):
        native.learn("HashValue", HashValue(EncodingLimits()))
    with pytest.raises(TypeError):
        native.value_records(b"")


def test_small_collections_are_loaded_in_c(native: ModuleType) -> None:
    limits = limits_of()
    values: list[Any] = [HashValue(limits), SetValue(limits, b"x"), SortedSet(limits), ListValue(limits)]
    for number in range(20):
        values[0].set(b"field:%d" % number, b"%d" % number)
        values[1].add(b"member:%d" % number)
        values[2].put(b"member:%d" % number, number / 4)
        values[3].push_right(b"%d" % (number * 1000))
    for value in values:
        writer = RdbWriter(build_registry(limits), 11, compress=False)
        writer.take()
        writer.entry(b"key", value)
        assert check_loading(native, writer.take()), value


def test_damaged_records_never_crash_the_loader_in_c(native: ModuleType) -> None:
    """With any byte changed or missing, C reads nothing beyond the input and raises no other errors."""
    limits = limits_of()
    values: list[Any] = [b"12345", HashValue(limits), SortedSet(limits), ListValue(limits)]
    for number in range(3):
        values[1].set(b"field:%d" % number, b"%d" % (number * 5000))
        values[2].put(b"member:%d" % number, number / 4)
        values[3].push_right(b"%d" % (number * 1000))
    for value in values:
        writer = RdbWriter(build_registry(limits), 11, compress=False)
        writer.take()
        writer.entry(b"key", value, 1 << 50)
        record = writer.take()
        for place in range(len(record)):
            for byte in (0, 1, 63, 127, 128, 195, 255):
                damaged = record[:place] + bytes([byte]) + record[place + 1 :]
                native.load_records(damaged, 0, [native.Bucket()], 48, 100, 100, limits, 0, [])
            found = native.load_records(record[:place], 0, [native.Bucket()], 48, 100, 100, limits, 0, [])
            assert found == (0, 0, None)


def test_hashes_loaded_in_c_share_their_field_names(native: ModuleType) -> None:
    limits = limits_of()
    limits.hash_max_listpack_value = 250
    hashes_of: dict[bytes, HashValue] = {}
    for number, names in enumerate(["abcde", "abcde", "abcde", "abcd", "abcde", "abcdf", "abcdef", "abcde", "ab"]):
        value = HashValue(limits)
        for name in names:
            # The last "abcde" is too large to share its names.
            value.set(b"%d" % ord(name), b"value %d" % number * (1 if number < 7 else 30))
        hashes_of[b"%d" % number] = value
    writer = RdbWriter(build_registry(limits), 11)
    writer.take()
    for key, value in hashes_of.items():
        writer.entry(key, value)
    bucket = native.Bucket()
    _, keys, _ = native.load_records(writer.take(), 0, [bucket], 48, 100, 100, limits, 0, [])
    assert keys == len(hashes_of)
    loaded: dict[bytes, Any] = dict(bucket.pairs())
    for key, value in hashes_of.items():
        loaded[key]._check()
        assert loaded[key].items() == value.items()
        loaded[key].set(b"new", b"1")
        assert loaded[key].get(b"new") == b"1"
        assert loaded[key].size() == value.size() + 1


def test_the_loader_in_c_stops_at_a_key_it_cannot_load(native: ModuleType) -> None:
    writer = RdbWriter(build_registry(EncodingLimits()), 11)
    writer.take()
    writer.entry(b"a", b"text")
    writer.entry(b"b", b"-12345", 2000, -1, 5)
    writer.entry(b"c", b"text" * 100, 1000, 7)
    writer.entry(b"a", b"again")
    data = writer.take()
    bucket, expiring = native.Bucket(), []
    arguments = [[bucket], 48, 100, 100, EncodingLimits()]
    position, keys, crowded = native.load_records(data, 0, *arguments, 1001, expiring)
    assert (keys, crowded, expiring) == (2, None, [b"b", 2000])
    position, keys, crowded = native.load_records(data, position, *arguments, 1000, expiring)
    assert (keys, crowded, expiring) == (1, None, [b"b", 2000, b"c", 1000])
    assert native.load_records(data, position, *arguments, 0, []) == (position, 0, None)
    assert sorted(bucket.pairs()) == [(b"a", b"text"), (b"b", b"-12345"), (b"c", b"text" * 100)]
    assert native.load_records(data, 0, [native.Bucket()], 48, 1, 100, EncodingLimits(), 0, [])[1:] == (2, b"b")
