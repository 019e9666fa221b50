"""The functions on vectors outside of an index, in C and in Python."""

import random
from array import array
from math import inf
from types import SimpleNamespace
from typing import Any

import pytest

from compiler.fixtures import build_native_fixture
from miniredis.datatypes.vectors import vector_bytes
from miniredis.datatypes.vectors.vector_bytes import NOBODY

native = build_native_fixture("vectors")


@pytest.fixture(params=[pytest.param("C", marks=pytest.mark.external), "Python"])
def functions(request: pytest.FixtureRequest) -> Any:
    if request.param == "C":
        return request.getfixturevalue("native")
    return SimpleNamespace(
        offset_of_part=vector_bytes.offset_of_part_in_python,
        packed_floats=vector_bytes.packed_floats_in_python,
        match_digests=vector_bytes.match_digests_in_python,
    )


def test_digests_are_equal_in_c_and_python(native: Any) -> None:
    for vector in map(random.Random(1).randbytes, range(40)):
        assert native.vector_digest(vector) == vector_bytes.vector_digest_in_python(vector) != 0
        assert native.vector_digest(memoryview(b"x" + vector)[1:]) == native.vector_digest(vector)


def test_the_offset_of_a_part_is_that_of_all_its_bytes(functions: Any) -> None:
    whole = bytes(20) + b"a" + bytes(20) + b"b"
    for part in (b"", bytes(9), bytes(12) + b"a", bytes(12) + b"b", b"b", whole):
        assert (
            functions.offset_of_part(whole, part)
            == functions.offset_of_part(whole, memoryview(part))
            == whole.index(part)
        )
    for part in (b"c", b"ab", b"b\0", bytes(21), whole + b"c"):
        with pytest.raises(ValueError, match="not found"):
            functions.offset_of_part(whole, part)


def test_only_floats_and_integers_are_packed(functions: Any) -> None:
    assert functions.packed_floats([]) == b""
    assert functions.packed_floats([0.1, -1, 2**70, 1e300]) == array("f", [0.1, -1, 2.0**70, inf]).tobytes()
    for other in (True, None, "1", [1.0], 10**400):
        assert functions.packed_floats([1.0, other, 2.0]) is None


def test_each_present_vector_serves_one_saved_node(functions: Any) -> None:
    saved, present = array("Q", [0, 7, 5, 7, 9, 7, 8]), array("Q", [0, 5, 7, 0, 6, 7, 5])
    labels, gone, unmatched = functions.match_digests(memoryview(b"x" + saved.tobytes())[1:], present)
    assert (array("I", labels).tolist(), gone, unmatched) == ([NOBODY, 5, 6, 2, 7, 8, 9], 3, [1, 4])
    assert functions.match_digests(b"", array("Q")) == (b"", 0, [])
    with pytest.raises(ValueError, match=r"corrupt|multiple"):
        functions.match_digests(bytes(9), present)


def test_digests_are_matched_alike_in_c_and_python(native: Any) -> None:
    chance = random.Random(1)
    for size in range(200):
        digests = [0, *[chance.getrandbits(60) for _ in range(chance.randint(1, size + 1))]]
        saved = array("Q", chance.choices(digests, k=chance.randint(0, size))).tobytes()
        present = array("Q", chance.choices(digests, k=size))
        assert native.match_digests(saved, present) == vector_bytes.match_digests_in_python(saved, present)
