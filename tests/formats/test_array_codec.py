"""Arrays in RDB files, in logs, and their digests."""

import pytest

from keyspace.saving import as_commands
from miniredis.datatypes.arrays import MAX_INDEX, NO_CURSOR, ArrayValue
from miniredis.datatypes.limits import EncodingLimits
from miniredis.formats.errors import FormatError
from miniredis.formats.rdb_primitives import RdbSink, RdbSource
from miniredis.formats.rdb_values import build_registry

REGISTRY = build_registry(EncodingLimits())
CODE = 28


def array_of(elements, cursor=NO_CURSOR):
    value = ArrayValue()
    for index, element in elements.items():
        value.put(index, element)
    value.cursor = cursor
    return value


def loaded(data):
    loader = REGISTRY.loader(CODE, 14)
    assert loader.advance(RdbSource(data), 1 << 20)
    return loader.value


@pytest.mark.parametrize("cursor", [NO_CURSOR, 0, MAX_INDEX])
def test_an_array_and_its_cursor_are_saved_and_loaded(cursor):
    value = array_of({0: b"a", 7: b"12", MAX_INDEX: b"x" * 100}, cursor)
    codec = REGISTRY.codec(value)
    sink = RdbSink()
    codec.save(value, sink)
    again = loaded(sink.take())
    assert again.cursor == cursor
    assert [again.get(index) for index in (0, 7, MAX_INDEX)] == [b"a", b"12", b"x" * 100]
    assert REGISTRY.digest(again, -1) == REGISTRY.digest(value, -1)
    assert (codec.type_name(), codec.free_effort(value)) == (b"array", 3)


def test_the_digest_of_an_array_depends_on_the_indexes():
    digests = {REGISTRY.digest(array_of({index: b"a"}), -1) for index in (0, 1, 5000)}
    assert len(digests) == 3


def test_rewritten_commands_give_the_same_array():
    value = array_of({1: b"a", 5000: b"b"}, 5000)
    assert as_commands(REGISTRY.codec(value), b"k", value) == [
        [b"ARMSET", b"k", b"1", b"a"],
        [b"ARMSET", b"k", b"5000", b"b"],
        [b"ARSEEK", b"k", b"5001"],
    ]


HIGHEST = b"\x81" + b"\xff" * 8


@pytest.mark.parametrize(
    ("data", "problem"),
    [
        (b"\x01\x01" + HIGHEST + b"\x00\x00\x01a", "the cursor of an array is too high"),
        (b"\x01\x00" + HIGHEST + b"\x00\x01a", "an index of an array is too high"),
        (b"\x01\x00\x00\x09\x01a", "an element of an array has the unknown tag 9"),
        (b"\x02\x00\x00\x00\x01a\x00\x00\x01b", "an array has an index twice"),
    ],
)
def test_corrupt_arrays_are_refused(data, problem):
    with pytest.raises(FormatError, match=problem):
        loaded(data)


def test_a_dense_array_returns_its_elements_and_counts():
    value = array_of({index: b"%d" % index for index in range(1000)})
    assert (value.get(999), value.get(1000)) == (b"999", None)
    assert value.slice_counts() == (1, 1000, 0)
    assert value.memory() > 1000
    assert value.copy().memory() == value.memory()


def test_array_digests_equal_those_of_redis():
    """The digests are those of Redis 8.8.  It would need hours for a very large gap, which has a digest of our own."""
    digests = [b"%040x" % REGISTRY.digest(array_of(items), -1) for items in ({0: b"x"}, {5: b"x"}, {5: b"x", 6: b"y"})]
    assert digests == [
        b"e6682e48719eadf59e05d216ec16cc3741808969",
        b"c0c1067e97541e4bedffd9dc4c81e3d1086f5406",
        b"d5f0a3e6f01a9764cd4da4269ca2354d42cf509d",
    ]
    assert REGISTRY.digest(array_of({1 << 60: b"x"}), -1) != REGISTRY.digest(array_of({1 << 59: b"x"}), -1)
