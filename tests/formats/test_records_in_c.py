"""Records of strings written in C equal those of RdbWriter."""

from __future__ import annotations

import sys
from random import Random
from types import ModuleType

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from budget import examples
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.table import BUCKET_LIMIT
from miniredis.formats.rdb_file import RdbWriter
from miniredis.formats.rdb_values import build_registry
from miniredis.keyspace.clock import KeyspaceClock
from miniredis.keyspace.usage import KeyUsage
from native_build import build_native

numbers = st.integers(-(1 << 33), 1 << 33) | st.sampled_from([0, -1, 127, 128, -129, 32768, 2147483648, -2147483649])
texts = (
    st.binary(max_size=100) | numbers.map(lambda number: b"%d" % number) | st.sampled_from([b"-0", b"007", b"-", b""])
)


@pytest.fixture(scope="session")
def native(tmp_path_factory: pytest.TempPathFactory) -> ModuleType:
    return build_native("records", tmp_path_factory.mktemp("native"))


def by_python(pairs: dict[bytes, bytes], expiries: dict[bytes, int]) -> list[bytes]:
    written = []
    for key, value in pairs.items():
        writer = RdbWriter(build_registry(EncodingLimits()), compress=False)
        writer.take()
        writer.entry(key, value, expiries.get(key, -1))
        written.append(writer.take())
    return written


@settings(max_examples=examples(200))
@given(st.dictionaries(texts, texts, max_size=40), st.data())
def test_records_written_in_c_equal_those_in_python(
    native: ModuleType, pairs: dict[bytes, bytes], data: st.DataObject
) -> None:
    expiring = data.draw(st.dictionaries(st.sampled_from(sorted(pairs)), st.integers(0, 1 << 60))) if pairs else {}
    bucket, expires = native.Bucket(), native.Bucket()
    for key, value in pairs.items():
        shift = data.draw(st.sampled_from([48, 39]))  # a large table stores short strings with their keys
        native.bucket_set([bucket] * (1 << (48 - shift)), shift, key, value)
    for key, time_ms in expiring.items():
        native.bucket_set([expires], 48, key, time_ms)
    others: list[tuple[bytes, object]] = []
    written, place, count = native.bucket_records([bucket], 0, [expires], 48, False, 1 << 16, others, 19, None)
    assert (place, count, others) == (1, len(pairs), [])
    assert written == b"".join(by_python(pairs, expiring))


def test_long_strings_are_written_completely(native: ModuleType) -> None:
    for length in (63, 64, 16383, 16384, 300_000):
        bucket = native.Bucket()
        native.bucket_set([bucket], 48, b"k" * length, bytearray(range(256)) * 2 + b"v" * length)
        written, _, _ = native.bucket_records([bucket], 0, [native.Bucket()], 48, False, 10, [], 19, None)
        assert [written] == by_python({b"k" * length: bytes(range(256)) * 2 + b"v" * length}, {})


def test_values_that_are_not_strings_are_returned_in_small_numbers(native: ModuleType) -> None:
    directory = [native.Bucket() for _ in range(8)]
    for bucket in directory:
        for number in range(BUCKET_LIMIT):
            native.bucket_set([bucket], 48, b"%d" % number, b"text" if number % 2 else [number])
    shared = [each for bucket in directory for each in (bucket, bucket)]
    place = strings = left = 0
    while place < len(shared):
        others: list[tuple[bytes, object]] = []
        _, place, count = native.bucket_records(shared, place, [], 0, True, 1 << 20, others, 19, None)
        assert 0 < len(others) < 3 * BUCKET_LIMIT
        strings += count
        left += len(others)
    assert (strings, left) == (8 * BUCKET_LIMIT // 2, 8 * BUCKET_LIMIT // 2)


def test_writing_records_in_c_keeps_reference_counts(native: ModuleType) -> None:
    bucket = native.Bucket()
    key, value = b"a key of its own", b"a value of its own"
    native.bucket_set([bucket], 48, key, value)
    before = sys.getrefcount(key), sys.getrefcount(value), sys.getrefcount(bucket)
    native.bucket_records([bucket], 0, [native.Bucket()], 48, True, 100, [], 19, None)
    assert (sys.getrefcount(key), sys.getrefcount(value), sys.getrefcount(bucket)) == before


@pytest.mark.parametrize("place", [-1, 1])
def test_a_bucket_index_out_of_range_is_refused(native: ModuleType, place: int) -> None:
    with pytest.raises(ValueError, match="no such place"):
        native.bucket_records([native.Bucket()], place, [], 0, True, 100, [], 19, None)


@pytest.mark.parametrize("counts", [False, True])
def test_records_contain_idle_times_and_frequencies(native: ModuleType, counts: bool) -> None:
    clock = KeyspaceClock()
    clock.now_ms = 10_000_000
    log = KeyUsage(clock, Random(1), counts)
    pairs = {b"key:%d" % number: b"text" for number in range(9)}
    bucket, used = native.Bucket(), native.Bucket()
    expected = b""
    for number, (key, value) in enumerate(pairs.items()):
        native.bucket_set([bucket], 48, key, value)
        if number < 7:
            clock.now_ms = 10_000_000 + number * 90_000
            log.created(key)
            if counts:
                log.set_frequency(key, number)
            native.bucket_set([used], 48, key, log.records.get(key))
    clock.now_ms = 10_000_000 + 3 * 90_000 + 1
    writer = RdbWriter(build_registry(EncodingLimits()), compress=False)
    writer.take()
    for key, value in pairs.items():
        writer.entry(key, value, -1, -1 if counts else log.idle_ms(key) // 1000, log.frequency(key) if counts else -1)
        expected += writer.take()
    access = ([used], *log.for_records()[1:])
    assert native.bucket_records([bucket], 0, [], 0, False, 1 << 16, [], 19, access)[0] == expected


def test_strings_beyond_the_limit_are_left_to_python(native: ModuleType) -> None:
    pairs = {b"a": b"x" * 60, b"b": b"y" * 60, b"long": b"z" * 101}
    bucket = native.Bucket()
    for key, value in pairs.items():
        native.bucket_set([bucket], 48, key, value)
    others: list[tuple[bytes, object]] = []
    written, _, count = native.bucket_records([bucket], 0, [], 0, False, 1 << 16, others, 19, None, 100)
    rest = {key: value for key, value in pairs.items() if (key, value) not in others}
    assert (count, len(others), written) == (1, 2, b"".join(by_python(rest, {})))
