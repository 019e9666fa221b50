"""Sorting by number and encoding ranges of sorted sets in C, which is compiled here, compared with Python."""

from __future__ import annotations

from array import array
from random import Random
from types import ModuleType

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from budget import examples
from miniredis.datatypes.sorted_sets.packed_scores import PackedScores, encode_packed_range_in_python
from miniredis.datatypes.sorted_sets.sorting import (
    count_below_in_python,
    encode_range_in_python,
    find_pair_in_python,
    insert_pair_in_python,
    sort_integers_in_python,
    sort_pairs_in_python,
)
from native_build import build_native

integers = st.integers(-(10**16), 10**16).map(lambda number: b"%d" % number) | st.integers(-9, 9).map(
    lambda number: b"%03d" % number
)
others = st.sampled_from([b"", b"-", b"1.5", b"--1", b"x", b"1 ", b"9" * 16])


@pytest.fixture(scope="session")
def native(tmp_path_factory: pytest.TempPathFactory) -> ModuleType:
    return build_native("sorting", tmp_path_factory.mktemp("native"))


@settings(max_examples=examples(300))
@given(st.lists(integers, max_size=30) | st.lists(integers | others, max_size=5), st.booleans())
def test_sort_integers_is_equal_in_c_and_python(native: ModuleType, texts: list[bytes], descending: bool) -> None:
    found = native.sort_integers(texts, descending)
    assert found == sort_integers_in_python(texts, descending)
    if found is not None:
        assert found == sorted(texts, key=lambda text: (int(text), text), reverse=descending)


def test_sort_integers_accepts_only_lists(native: ModuleType) -> None:
    with pytest.raises(TypeError):
        native.sort_integers((b"1",), False)
    assert native.sort_integers(["1"], False) is None


scores = (
    st.floats(allow_nan=False) | st.integers(-(2**70), 2**70).map(float) | st.sampled_from([0.0, -0.0, 1.5, 2.0**32])
)


@settings(max_examples=examples(200))
@given(st.lists(st.tuples(st.binary(max_size=4), scores | st.integers(-2, 2).map(float)), max_size=40))
def test_sort_pairs_is_equal_in_c_and_python(native: ModuleType, pairs: list[tuple[bytes, float]]) -> None:
    members = [member for member, _ in pairs]
    numbers: list[object] = [score for _, score in pairs]
    found = native.sort_pairs(members, numbers)
    assert found == sort_pairs_in_python(members, numbers)
    assert list(zip(found[1], found[0], strict=True)) == sorted((score, member) for member, score in pairs)


def test_sort_pairs_accepts_only_bytes_with_floats(native: ModuleType) -> None:
    for members, numbers in (([b"a"], []), ([b"a"], [1]), (["a"], [1.0]), ((b"a",), [1.0])):
        with pytest.raises(TypeError):
            native.sort_pairs(members, numbers)


ranges = st.tuples(st.integers(0, 20), st.integers(0, 20)).map(sorted)


@settings(max_examples=examples(200))
@given(st.lists(st.tuples(st.binary(max_size=300), scores), min_size=20, max_size=30), ranges, st.data())
def test_encode_range_is_equal_in_c_and_python(
    native: ModuleType, pairs: list[tuple[bytes, float]], ranks: list[int], data: st.DataObject
) -> None:
    members = [member for member, _ in pairs]
    numbers = [score for _, score in pairs] if data.draw(st.booleans()) else None
    arguments = (members, numbers, *ranks, data.draw(st.booleans()), data.draw(st.sampled_from([2, 3])))
    assert native.encode_range(*arguments) == encode_range_in_python(*arguments)


@settings(max_examples=examples(200))
@given(st.dictionaries(st.binary(max_size=255), scores, min_size=20, max_size=30), ranges, st.data())
def test_encode_packed_range_is_equal_in_c_and_python(
    native: ModuleType, pairs: dict[bytes, float], ranks: list[int], data: st.DataObject
) -> None:
    packed = PackedScores()
    for member, score in pairs.items():
        packed.insert(member, score)
    options = (data.draw(st.booleans()), *ranks, data.draw(st.booleans()), data.draw(st.sampled_from([2, 3])))
    assert native.encode_packed_range(packed.names, packed.scores, *options) == encode_packed_range_in_python(
        packed.names, packed.scores, *options
    )


def test_ranges_are_encoded_only_within_their_bounds(native: ModuleType) -> None:
    for start, stop in ((-1, 1), (0, 3), (2, 1)):
        with pytest.raises(IndexError):
            native.encode_range([b"a", b"b"], None, start, stop, False, 2)
        with pytest.raises(IndexError):
            native.encode_packed_range(b"\x01a\x01b", array("d", [1, 2]), True, start, stop, False, 2)
    with pytest.raises(IndexError, match="score"):
        native.encode_range([b"a", b"b"], [1.0], 0, 2, False, 2)
    with pytest.raises(IndexError, match="member"):
        native.encode_packed_range(b"\x01a\x02b", array("d", [1, 2]), True, 0, 2, False, 2)
    with pytest.raises(TypeError):
        native.encode_range([b"a", "b"], None, 0, 2, False, 2)
    with pytest.raises(TypeError):
        native.encode_range([b"a"], [1], 0, 1, False, 2)
    with pytest.raises(TypeError):
        native.encode_range((b"a",), None, 0, 1, False, 2)
    with pytest.raises(TypeError):
        native.encode_packed_range(b"", array("d"), True, 0, 0, False)


@settings(max_examples=examples(200))
@given(st.lists(st.tuples(scores | st.integers(-2, 2).map(float), st.binary(max_size=3)), max_size=100))
def test_pairs_are_found_and_inserted_in_order(native: ModuleType, pairs: list[tuple[float, bytes]]) -> None:
    for find, insert in ((native.find_pair, native.insert_pair), (find_pair_in_python, insert_pair_in_python)):
        members: list[bytes] = []
        numbers: list[object] = []
        for count, (score, member) in enumerate(pairs):
            assert find(members, numbers, member, score) == sum(pair < (score, member) for pair in pairs[:count])
            insert(members, numbers, member, score)
        assert list(zip(numbers, members, strict=True)) == sorted(pairs)


@pytest.mark.parametrize(
    "arguments",
    [([b"a"], [], b"a", 1.0), ([b"a"], [1], b"a", 1.0), (["a"], [1.0], b"a", 1.0), ([], [], "a", 1.0), ([], [], b"a")],
)
def test_wrong_pairs_are_refused(native: ModuleType, arguments: tuple[object, ...]) -> None:
    for function in (native.find_pair, native.insert_pair):
        with pytest.raises(TypeError):
            function(*arguments)


@pytest.mark.parametrize(("typecode", "step"), [("h", 1000), ("i", 10**8), ("q", 10**17), ("d", 0.5)])
def test_arrays_are_searched_equally(native: ModuleType, typecode: str, step: float) -> None:
    random = Random(1)
    for count in range(20):
        numbers = array(typecode, sorted(random.randint(-9, 9) * step for _ in range(count)))
        for number in [*(times * step for times in range(-10, 11)), 1 << 40, -(1 << 63)]:
            for inclusive in (False, True):
                expected = count_below_in_python(numbers, number, inclusive)
                assert native.count_below(numbers, number, inclusive) == expected


@pytest.mark.parametrize("arguments", [(), ([1], 1, True), (b"ab", 1, True), (array("q", [1]), 1 << 63, True)])
def test_the_search_of_an_array_refuses_other_arguments(native: ModuleType, arguments: tuple[object, ...]) -> None:
    with pytest.raises((TypeError, OverflowError)):
        native.count_below(*arguments)
