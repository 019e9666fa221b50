"""Small values hold no list or array that the garbage collector examines: a million of them must not slow it down."""

import gc
from array import array
from collections.abc import Callable, Iterator

import pytest

from miniredis.datatypes import deques, hashes
from miniredis.datatypes.hashes import HashValue
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.lists.lists import ListValue
from miniredis.datatypes.sets import SetValue
from miniredis.datatypes.sorted_sets.sorted_sets import SortedSet
from miniredis.datatypes.streams import stream_blocks
from miniredis.datatypes.streams.streams import StreamValue
from miniredis.datatypes.value import Value
from native_build import build_native

LIMITS = EncodingLimits()
COUNT = 500


def small_list() -> Value:
    value = ListValue(LIMITS)
    value.extend_right([b"a", b"b"])
    value.push_left(b"c")
    return value


def small_intset() -> Value:
    value = SetValue(LIMITS, b"1")
    value.add(b"1")
    value.add(b"1234567")
    return value


def small_sorted_set() -> Value:
    value = SortedSet(LIMITS)
    value.put(b"a", 1.0)
    value.put(b"b", 2.0)
    return value.copy()


def small_stream() -> Value:
    value = StreamValue(LIMITS)
    value.add(1 << 64, [b"field", b"value"])
    return value


def hash_with_an_expiry() -> Value:
    value = HashValue(LIMITS)
    value.set(b"a", b"1")
    value.set_expiry(b"a", 1000)
    return value


@pytest.fixture(scope="module")
def untracked(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """The compiled server has the C function that this needs; otherwise it is built here."""
    with pytest.MonkeyPatch.context() as patch:
        if str(hashes.__file__).endswith(".py"):
            native = build_native("records", tmp_path_factory.mktemp("native"))
            for module in (deques, stream_blocks):
                patch.setattr(module, "untrack", native.untrack)
        yield


def examined() -> int:
    """The number of lists and arrays that the collector tracks."""
    return sum(isinstance(each, (list, array)) for each in gc.get_objects())


@pytest.mark.usefixtures("untracked")
@pytest.mark.parametrize("create", [small_list, small_intset, small_sorted_set, small_stream, hash_with_an_expiry])
def test_the_collector_examines_no_list_of_small_values(create: Callable[[], Value]) -> None:
    before = examined()
    values = [create() for _ in range(COUNT)]
    assert examined() - before < COUNT // 10
    assert len(values) == COUNT
