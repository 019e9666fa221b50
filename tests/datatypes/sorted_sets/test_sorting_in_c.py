"""Sorting by number in C, which is compiled here, compared with Python."""

from types import ModuleType

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from budget import examples
from compiler.fixtures import build_native_fixture
from miniredis.datatypes.sorted_sets.sorting import (
    sort_integers_in_python,
    sort_pairs_in_python,
)

integers = st.integers(-(10**16), 10**16).map(lambda number: b"%d" % number) | st.integers(-9, 9).map(
    lambda number: b"%03d" % number
)
others = st.sampled_from([b"", b"-", b"1.5", b"--1", b"x", b"1 ", b"9" * 16])
native = build_native_fixture("sorting")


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
