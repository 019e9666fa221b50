"""The functions for sets of documents give the same results in C as in Python."""

from array import array
from random import Random

import pytest

from compiler.fixtures import build_native_fixture
from miniredis.modules.search.base.doc_sets import distinct_in_python, mark_in_python, pick_bits_in_python

native = build_native_fixture("doc_sets")


@pytest.mark.parametrize("new_marks", [lambda: bytearray(100), lambda: array("I", [0] * 100)], ids=["bytes", "words"])
@pytest.mark.parametrize("as_numbers", [list, lambda numbers: array("I", numbers)], ids=["list", "array"])
def test_c_and_python_mark_the_same_places(native, new_marks, as_numbers):
    numbers = as_numbers([0, 99, 100, 2**32 - 1, *Random(1).sample(range(400), 80)])
    in_c, in_python = new_marks(), new_marks()
    native.mark(in_c, numbers, 7)
    mark_in_python(in_python, numbers, 7)
    assert in_c == in_python != new_marks()


def test_c_and_python_pick_the_same_bits(native):
    numbers = [0, 799, 800, 2**32 - 1, *Random(1).sample(range(900), 80)]
    bits = bytearray(Random(2).randbytes(100))
    for count in (0, 1, 8, 84):
        some = array("I", numbers[:count])
        assert native.pick_bits(bits, some) == pick_bits_in_python(bits, some)
    assert native.pick_bits(bytearray([0b100]), array("I", [1, 2, 10, 2])) == bytes([0b1010])


@pytest.mark.parametrize("highest", [50, 70_000, 2**32])
def test_c_and_python_find_the_same_distinct_numbers(native, highest):
    random = Random(highest)
    lists = [kind(random.choices(range(highest), k=count)) for count in (0, 1, 300) for kind in (list, as_array)]
    for count in range(len(lists) + 1):
        assert native.distinct(lists[:count]) == distinct_in_python(lists[:count])


def as_array(numbers):
    return array("I", numbers)


@pytest.mark.parametrize("arguments", [(bytes(4), [1], 1), (bytearray(4), [-1], 1), (bytearray(4), array("q", [1]), 1)])
def test_arguments_of_a_wrong_type_are_refused(native, arguments):
    with pytest.raises((TypeError, OverflowError, BufferError)):
        native.mark(*arguments)
