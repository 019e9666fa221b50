"""Buckets of tables in C, which is compiled here, behave like those in Python."""

from __future__ import annotations

import gc
import sys
import weakref
from types import ModuleType
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from budget import examples
from miniredis.datatypes.buckets import (
    REPLACED_BYTES,
    REPLACED_OBJECT,
    Bucket,
    BucketInPython,
    bucket_choose_in_python,
    bucket_collections_in_python,
    bucket_compare_in_python,
    bucket_divide_in_python,
    bucket_find_in_python,
    bucket_get_in_python,
    bucket_lengths_in_python,
    bucket_pop_in_python,
    bucket_prefixed_in_python,
    bucket_replies_in_python,
    bucket_sample_in_python,
    bucket_scan_in_python,
    bucket_set_in_python,
    bucket_store_in_python,
)
from miniredis.datatypes.collector import untrack_in_python
from native_build import build_native


@pytest.fixture(scope="session")
def native(tmp_path_factory: pytest.TempPathFactory) -> ModuleType:
    return build_native("buckets", tmp_path_factory.mktemp("native"))


class Kept:
    """A value that can be part of a reference cycle and has weak references."""

    def __init__(self) -> None:
        self.holds: object = None


keys = st.binary(max_size=2) | st.integers(0, 200).map(lambda number: b"key:%d" % number)
steps = st.lists(st.tuples(st.sampled_from(["set", "set", "set", "take"]), keys), max_size=400)


def fill(native: ModuleType, names: list[bytes]) -> tuple[Bucket, Bucket]:
    here, there = BucketInPython(), native.Bucket()
    for number, key in enumerate(names):
        bucket_set_in_python([here], 48, key, number)
        native.bucket_set([there], 48, key, number)
    return here, there


@settings(max_examples=examples(100))
@given(steps=steps)
def test_buckets_in_c_and_python_agree(native: ModuleType, steps: list[tuple[str, bytes]]) -> None:
    here: Bucket = BucketInPython()
    there: Bucket = native.Bucket()
    for number, (what, key) in enumerate(steps):
        if what == "take":
            assert there.take(key) == here.take(key)
        else:
            before = bucket_set_in_python([here], 48, key, number)
            assert native.bucket_set([there], 48, key, number) == before
        assert len(there) == len(here)
    asked = sorted({key for _, key in steps} | {b"another"})
    for wanted in (False, True):
        chosen = bucket_choose_in_python([here], 48, asked, wanted)
        assert native.bucket_choose([there], 48, asked, wanted) == chosen == [k for k in asked if (k in here) == wanted]
    for key in asked:
        assert native.bucket_get([there], 48, key) == bucket_get_in_python([here], 48, key)
    for first in (0, len(asked) // 2, len(asked)):
        assert native.bucket_find([there], 48, asked, first) == bucket_find_in_python([here], 48, asked, first)
    assert sorted(there.pairs()) == sorted(here.pairs())
    assert sorted(there) == sorted(here)
    assert sorted(there.key_at(rank) for rank in range(len(there))) == sorted(there)
    assert sorted(here.key_at(rank) for rank in range(len(here))) == sorted(here)


@given(names=st.lists(keys, max_size=150), shift=st.integers(44, 48))
def test_directories_of_buckets_in_c_and_python_agree(native: ModuleType, names: list[bytes], shift: int) -> None:
    here: list[Bucket] = [BucketInPython() for _ in range(1 << (48 - shift))]
    there: list[Bucket] = [native.Bucket() for _ in range(1 << (48 - shift))]
    for number, key in enumerate(names):
        assert native.bucket_set(there, shift, key, number) == bucket_set_in_python(here, shift, key, number)
    for key in [*names, b"another"]:
        assert native.bucket_get(there, shift, key) == bucket_get_in_python(here, shift, key)
    for place in range(len(here)):
        border = (place << shift) + (1 << (shift - 1))
        halves: list[Bucket] = [BucketInPython(), BucketInPython()]
        twins: list[Bucket] = [native.Bucket(), native.Bucket()]
        before = sorted(there[place])
        bucket_divide_in_python(here[place], border, halves[0], halves[1])
        native.bucket_divide(there[place], border, twins[0], twins[1])
        assert [sorted(each.pairs()) for each in twins] == [sorted(each.pairs()) for each in halves]
        assert sorted([*twins[0], *twins[1]]) == before
        assert len(here[place]) == len(there[place]) == 0


@pytest.mark.parametrize("shift", [46, 40])  # 4 and 256 places: keys of the larger directory are prefetched
def test_many_keys_are_stored_and_found_as_in_python(native: ModuleType, shift: int) -> None:
    here: list[Bucket] = [BucketInPython() for _ in range(1 << (48 - shift))]
    there: list[Bucket] = [native.Bucket() for _ in range(1 << (48 - shift))]
    names = [b"key:%d" % (number * 7 % 900) for number in range(1000)]
    values: list[object] = list(range(1000))
    at = stops = 0
    while at < len(names):
        stored = bucket_store_in_python(here, shift, names, values, at, 5)
        assert native.bucket_store(there, shift, names, values, at, 5) == stored
        at = stored[0]
        stops += stored[2]
    assert stops > 0
    assert [sorted(bucket.pairs()) for bucket in there] == [sorted(bucket.pairs()) for bucket in here]
    asked = [*names, b"another"]
    for first in (0, 3, 999, 1001):
        assert native.bucket_find(there, shift, asked, first) == bucket_find_in_python(here, shift, asked, first)


def test_many_keys_are_refused_unless_they_are_bytes_with_values(native: ModuleType) -> None:
    places = [native.Bucket() for _ in range(256)]
    with pytest.raises(TypeError):
        native.bucket_store(places, 40, [b"key"], [], 0, 63)
    with pytest.raises(IndexError):
        native.bucket_store(places, 40, [b"key"], [1], 2, 63)
    with pytest.raises(TypeError):
        native.bucket_store(places, 40, [b"a", b"b", b"c", "d"], [1, 2, 3, 4], 0, 63)
    with pytest.raises(TypeError):
        native.bucket_find(places, 40, [b"a", b"b", b"c", "d"], 0)


def test_a_cloned_bucket_is_independent(native: ModuleType) -> None:
    for bucket in fill(native, [b"a", b"b"]):
        clone = bucket.clone()
        assert clone.take(b"a") == 0
        assert sorted(bucket.pairs()) == [(b"a", 0), (b"b", 1)]
        assert clone.pairs() == [(b"b", 1)]


def test_absorb_replaces_existing_values(native: ModuleType) -> None:
    for bucket, other in zip(fill(native, [b"a", b"b"]), fill(native, [b"c", b"b", b"a"]), strict=True):
        bucket.absorb(other)
        assert sorted(bucket.pairs()) == [(b"a", 2), (b"b", 1), (b"c", 0)]


def test_key_at_refuses_a_rank_out_of_range(native: ModuleType) -> None:
    for bucket in fill(native, [b"a"]):
        for rank in (-1, 1):
            with pytest.raises(IndexError):
                bucket.key_at(rank)


def test_a_bucket_tells_what_kind_of_value_it_replaced(native: ModuleType) -> None:
    for bucket, put in ((BucketInPython(), bucket_set_in_python), (native.Bucket(), native.bucket_set)):
        outcomes = [put([bucket], 48, b"k", value) for value in (b"v", b"v" * 999, Kept(), b"v", b"w")]
        assert outcomes == [0, REPLACED_BYTES, REPLACED_BYTES, REPLACED_OBJECT, REPLACED_BYTES]


def test_a_bucket_releases_replaced_values(native: ModuleType) -> None:
    for bucket, put in ((BucketInPython(), bucket_set_in_python), (native.Bucket(), native.bucket_set)):
        value = Kept()
        gone = weakref.ref(value)
        put([bucket], 48, b"k", value)
        del value
        assert gone() is not None
        put([bucket], 48, b"k", b"another")
        assert gone() is None


def test_a_bucket_in_a_reference_cycle_is_collected(native: ModuleType) -> None:
    for bucket, put in ((BucketInPython(), bucket_set_in_python), (native.Bucket(), native.bucket_set)):
        value = Kept()
        value.holds = bucket
        gone = weakref.ref(value)
        put([bucket], 48, b"plain", b"x")
        put([bucket], 48, b"k", value)
        del value, bucket
    gc.collect()
    assert gone() is None


@given(
    names=st.lists(keys, max_size=150),
    others=st.lists(keys, max_size=150),
    shift=st.integers(44, 48),
    wanted=st.booleans(),
)
def test_comparing_tables_is_equal_in_c_and_python(
    native: ModuleType, names: list[bytes], others: list[bytes], shift: int, wanted: bool
) -> None:
    first = fill(native, names)
    here: list[Bucket] = [BucketInPython() for _ in range(1 << (48 - shift))]
    there: list[Bucket] = [native.Bucket() for _ in range(1 << (48 - shift))]
    for key in others:
        bucket_set_in_python(here, shift, key, 1)
        native.bucket_set(there, shift, key, 1)
    expected = sorted(name for name in set(names) if (name in others) == wanted)
    assert sorted(bucket_compare_in_python([first[0]], here, shift, wanted)) == expected
    assert sorted(native.bucket_compare([first[1]], there, shift, wanted)) == expected


def test_a_table_is_compared_only_with_a_complete_directory(native: ModuleType) -> None:
    here = fill(native, [b"a", b"b"])[1]
    for other in ([], [{}]):
        with pytest.raises(IndexError):
            native.bucket_compare([here], other, 48, True)
    with pytest.raises(TypeError):
        native.bucket_compare([{}], [here], 48, True)
    with pytest.raises(TypeError):
        native.bucket_compare([here], {}, 48, True)


@settings(max_examples=examples(100))
@given(
    names=st.sets(keys, min_size=30, max_size=60),
    count=st.integers(0, 10),
    seed=st.integers(0, (1 << 64) - 1),
    is_unique=st.booleans(),
    has_values=st.booleans(),
)
def test_random_keys_are_equal_in_c_and_python(
    native: ModuleType, names: set[bytes], count: int, seed: int, is_unique: bool, has_values: bool
) -> None:
    here, there = fill(native, sorted(names))
    options = (count, seed, is_unique, has_values)
    found = bucket_sample_in_python([here, here], *options)
    assert native.bucket_sample([there, there], *options) == found
    drawn = found[::2] if has_values else found
    assert len(drawn) == count
    assert set(drawn) <= names
    if is_unique:
        assert len(set(drawn)) == count
    if has_values:
        assert found[1::2] == [sorted(names).index(key) for key in drawn]


def test_random_keys_are_equally_likely(native: ModuleType) -> None:
    here, there = fill(native, [b"%d" % number for number in range(40)])
    for found in (
        bucket_sample_in_python([here], 4000, 1, False, False),
        native.bucket_sample([there], 4000, 1, False, False),
    ):
        assert all(60 < found.count(b"%d" % number) < 150 for number in range(40))


def test_a_directory_without_keys_gives_no_random_key(native: ModuleType) -> None:
    assert bucket_sample_in_python([BucketInPython()], 1, 1, True, False) == []
    assert native.bucket_sample([native.Bucket()], 1, 1, True, False) == []


def test_untracked_lists_are_not_examined_by_the_collector(native: ModuleType) -> None:
    held: list[object] = [b"a"]
    assert gc.is_tracked(held)
    native.untrack(held)
    native.untrack(held)
    held.append(b"b")
    assert not gc.is_tracked(held)
    untrack_in_python(held)
    with pytest.raises(TypeError):
        native.untrack(b"text")


def test_a_bucket_of_byte_strings_is_not_tracked_by_the_collector(native: ModuleType) -> None:
    bucket = native.Bucket()
    native.bucket_set([bucket], 48, b"k", b"v")
    assert not gc.is_tracked(bucket)
    native.bucket_set([bucket], 48, b"k", Kept())
    assert gc.is_tracked(bucket)


@pytest.mark.parametrize("value", [b"v", Kept()], ids=["bytes", "object"])
def test_only_the_half_with_an_object_is_tracked_after_a_split(native, value):
    bucket, lower, upper = native.Bucket(), native.Bucket(), native.Bucket()
    for number in range(40):
        native.bucket_set([bucket], 48, b"%d" % number, b"v")
    native.bucket_set([bucket], 48, b"k", value)
    native.bucket_divide(bucket, 1 << 47, lower, upper)
    for half in (lower, upper):
        assert gc.is_tracked(half) == (isinstance(value, Kept) and b"k" in list(half))


@pytest.mark.parametrize(
    ("function", "arguments"),
    [
        ("bucket_get", (["bucket"], 48)),
        ("bucket_get", ({}, 48, b"")),
        ("bucket_get", (["bucket"], "48", b"")),
        ("bucket_get", (["bucket"], 49, b"")),
        ("bucket_get", ([{}], 48, b"")),
        ("bucket_get", (["bucket"], 48, "text")),
        ("bucket_get", (["bucket"], 48, bytearray(b"x"))),
        ("bucket_get", ([], 48, b"")),
        ("bucket_set", (["bucket"], 48, b"")),
        ("bucket_set", (["bucket"], 48, [], b"")),
        ("bucket_divide", ("bucket", 0, "bucket", [])),
        ("bucket_divide", ("bucket", -1, "bucket", "bucket")),
        ("Bucket", (1,)),
    ],
)
def test_bucket_functions_refuse_invalid_arguments(
    native: ModuleType, function: str, arguments: tuple[Any, ...]
) -> None:
    def real(word: Any) -> Any:
        return (
            native.Bucket() if word == "bucket" else [real(each) for each in word] if isinstance(word, list) else word
        )

    with pytest.raises((TypeError, ValueError, OverflowError, IndexError)):
        getattr(native, function)(*map(real, arguments))


@pytest.mark.parametrize("method", ["take", "absorb", "key_at"])
def test_bucket_methods_refuse_arguments_of_other_types(native: ModuleType, method: str) -> None:
    bucket = native.Bucket()
    with pytest.raises(TypeError):
        getattr(bucket, method)("x")
    with pytest.raises(TypeError):
        bucket.absorb(bucket)


def test_bucket_collections_finds_the_values_that_are_not_strings(native: ModuleType) -> None:
    here, there = [], []
    for buckets, new, store in (
        (here, BucketInPython, bucket_set_in_python),
        (there, native.Bucket, native.bucket_set),
    ):
        for number in range(6):
            bucket = new()
            for value in (b"text", bytearray(b"text"), number, 10 + number):
                store([bucket], 48, b"%r" % value, value)
            buckets += [bucket, bucket]
    for directory, collections in ((here, bucket_collections_in_python), (there, native.bucket_collections)):
        assert collections(directory, 0, 3) == ([0, 10, 1, 11], 3)
        assert collections(directory, 3, 100) == ([2, 12, 3, 13, 4, 14, 5, 15], 12)


@settings(max_examples=examples(100))
@given(names=st.lists(keys, max_size=60), with_keys=st.booleans(), with_values=st.booleans(), has_other=st.booleans())
def test_bucket_replies_are_equal_in_c_and_python(
    native: ModuleType, names: list[bytes], with_keys: bool, with_values: bool, has_other: bool
) -> None:
    found = []
    for bucket, put, replies in (
        (BucketInPython(), bucket_set_in_python, bucket_replies_in_python),
        (native.Bucket(), native.bucket_set, native.bucket_replies),
    ):
        for name in names:  # pairs are kept in order of insertion as long as none is removed
            put([bucket], 48, name, b"v" * len(name))
        if has_other:
            put([bucket], 48, b"other", 5)
        found.append(replies([bucket, bucket], with_keys, with_values))
    here, there = (None if pieces is None else b"".join(pieces) for pieces in found)
    assert here == there
    assert (here is None) == (has_other and with_values)


def test_bucket_find_refuses_invalid_arguments(native: ModuleType) -> None:
    directory = [native.Bucket()]
    for first in (-1, 2):
        with pytest.raises(IndexError):
            native.bucket_find(directory, 48, [b"k"], first)
    for arguments in (
        (directory, 48, [b"k"]),
        (directory, 48, (), 0),
        (directory, 48, [b"k"], "0"),
        (0, 48, [b"k"], 0),
    ):
        with pytest.raises(TypeError):
            native.bucket_find(*arguments)
    with pytest.raises(TypeError):
        native.bucket_find(directory, 48, [b"k", "k"], 0)


def test_bucket_fetch_changes_nothing_and_accepts_any_request(native: ModuleType) -> None:
    directory = [native.Bucket(), native.Bucket()]
    names = [b"key:%d" % number for number in range(100)]
    for name in names:
        native.bucket_set(directory, 47, name, name)
    before = [bucket.pairs() for bucket in directory]
    requests = [[b"GET", name] for name in (*names, b"", b"k" * 1000)] + [[b"PING"], []]
    for some in (requests, requests[-4:], []):
        for word in range(3):
            assert native.bucket_fetch(directory, 47, some, word) is None
    assert native.bucket_fetch(directory[:1], 40, requests, 1) is None
    assert native.bucket_fetch([None], 48, requests, 1) is None
    assert [bucket.pairs() for bucket in directory] == before
    for arguments in ((directory, 47, []), (directory, "47", [], 1), ((), 47, [], 1), (directory, 47, (), 1)):
        with pytest.raises(TypeError):
            native.bucket_fetch(*arguments)
    with pytest.raises(IndexError):
        native.bucket_fetch(directory, 47, requests, -1)


def test_long_replies_are_returned_in_pieces(native: ModuleType) -> None:
    bucket = native.Bucket()
    for number in range(4):
        native.bucket_set([bucket], 48, b"%d" % number, b"x" * (1 << 18))
    pieces = native.bucket_replies([bucket], False, True)
    assert len(pieces) > 1 and b"".join(pieces) == b"".join(bucket_replies_in_python([bucket], False, True) or [])
    for directory in ([object()], (bucket,)):
        with pytest.raises(TypeError):
            native.bucket_replies(directory, True, True)


def test_a_member_with_a_score_remains_the_same_object(native: ModuleType) -> None:
    bucket, member = native.Bucket(), b"a member of a sorted set"
    native.bucket_set([bucket], 48, member, 1.5)
    native.bucket_set([bucket], 48, b"a key of another kind", b"text")
    halves = native.Bucket(), native.Bucket()
    native.bucket_divide(bucket, 1 << 47, *halves)
    kept = next(key for half in halves for key, value in half.clone().pairs() if value == 1.5)
    assert kept is member


# -- short strings in large tables, which are stored with their keys

LARGE_SHIFT = 39
names_of_any_length = keys | st.sampled_from([b"k" * 254, b"k" * 255, b"k" * 600])
stored_values = (
    st.binary(max_size=40) | st.binary(min_size=250, max_size=260) | st.floats(0, 1) | st.builds(bytearray, keys)
)


def large_directory(new_bucket: Any) -> list[Bucket]:
    """A large directory with one bucket."""
    return [new_bucket()] * (1 << (48 - LARGE_SHIFT))


@settings(max_examples=examples(100))
@given(steps=st.lists(st.tuples(names_of_any_length, st.none() | stored_values), max_size=200))
def test_values_of_a_large_table_may_change_their_length_and_type(
    native: ModuleType, steps: list[tuple[bytes, object]]
) -> None:
    directory = large_directory(native.Bucket)
    bucket, expected = directory[0], {}
    for key, value in steps:
        if value is None:
            assert bucket.take(key) == expected.pop(key, None)
        else:
            assert (native.bucket_set(directory, LARGE_SHIFT, key, value) < 0) == (key in expected)
            expected[key] = value
        assert type(native.bucket_get(directory, LARGE_SHIFT, key)) is type(value)
    assert native.bucket_find(directory, LARGE_SHIFT, list(expected), 0) == list(expected.values())
    merged = bucket.clone()
    merged.absorb(bucket)
    assert dict(merged.pairs()) == dict(bucket.pairs()) == expected
    listed: list[object] = []
    native.append_pairs(directory, listed, True)
    assert dict(zip(listed[::2], listed[1::2], strict=True)) == expected
    for prefix in (b"", *[key[:2] for key in list(expected)[:3]], *[key + b"x" for key in list(expected)[:3]]):
        wanted = [key for key in listed[::2] if key.startswith(prefix)]
        assert native.bucket_prefixed(directory, prefix) == bucket_prefixed_in_python(directory, prefix) == wanted
    lower, upper = native.Bucket(), native.Bucket()
    native.bucket_divide(bucket, 1 << 47, lower, upper)
    assert dict(lower.pairs() + upper.pairs()) == expected


def test_a_large_table_keeps_no_objects_for_short_strings(native: ModuleType) -> None:
    directory = large_directory(native.Bucket)
    short, long = bytes(range(256)), bytes(257)
    before = sys.getrefcount(short), sys.getrefcount(long)
    native.bucket_set(directory, LARGE_SHIFT, b"short", short)
    native.bucket_set(directory, LARGE_SHIFT, b"long", long)
    assert (sys.getrefcount(short), sys.getrefcount(long)) == (before[0], before[1] + 1)
    native.bucket_set(directory, LARGE_SHIFT, b"long", short)
    assert (sys.getrefcount(short), sys.getrefcount(long)) == before


def test_short_strings_of_a_large_table_are_encoded_and_drawn(native: ModuleType) -> None:
    here, there = large_directory(BucketInPython), large_directory(native.Bucket)
    for number in range(60):
        bucket_set_in_python(here, LARGE_SHIFT, b"%d" % number, b"v" * 5 * number)
        native.bucket_set(there, LARGE_SHIFT, b"%d" % number, b"v" * 5 * number)
    assert native.bucket_replies(there, True, True) == bucket_replies_in_python(here, True, True)
    drawn = native.bucket_sample(there[:1], 20, 1, True, True)
    assert len(drawn) == 40
    assert drawn == bucket_sample_in_python(here[:1], 20, 1, True, True)


@pytest.mark.parametrize("size", [0, 1, 30, 64, 200])
@pytest.mark.parametrize("wanted", [1, 2, 10, 64, 500])
def test_a_scan_of_a_bucket_returns_the_same_keys_in_c_and_python(native: ModuleType, size: int, wanted: int) -> None:
    here, there = fill(native, [b"key:%d" % number for number in range(size)])
    first, seen = 0, 0
    while True:
        in_python: list[bytes] = []
        in_c: list[bytes] = []
        following = bucket_scan_in_python(here, first, wanted, in_python)
        assert native.bucket_scan(there, first, wanted, in_c) == following
        assert in_c == in_python
        seen += len(in_c)
        first = following
        if first == 0:
            break
    assert seen == size


@settings(max_examples=examples(50))
@given(pairs=st.dictionaries(names_of_any_length, stored_values, max_size=80), longest=st.sampled_from([0, 9, 300]))
def test_lengths_are_counted_and_keys_popped_equally_in_c_and_python(
    native: ModuleType, pairs: dict[bytes, object], longest: int
) -> None:
    here, there = large_directory(BucketInPython), large_directory(native.Bucket)
    for key, value in pairs.items():
        bucket_set_in_python(here, LARGE_SHIFT, key, value)
        native.bucket_set(there, LARGE_SHIFT, key, value)
    in_python: tuple[list[int], list[object]] = ([1] * 64, [])
    in_c: tuple[list[int], list[object]] = ([1] * 64, [])
    assert native.bucket_lengths(there[0], longest, *in_c) == bucket_lengths_in_python(here[0], longest, *in_python)
    assert in_c == in_python
    for key in [*pairs, b"missing"]:
        assert native.bucket_pop(there, LARGE_SHIFT, key) == bucket_pop_in_python(here, LARGE_SHIFT, key)
    assert len(there[0]) == 0
