"""Marking documents in C gives the marks of Python."""

from __future__ import annotations

from array import array
from random import Random

import pytest

from miniredis.modules.search.base.doc_sets import mark_in_python
from native_build import build_native


@pytest.fixture(scope="module")
def native(tmp_path_factory):
    return build_native("doc_sets", tmp_path_factory.mktemp("native"))


@pytest.mark.parametrize("new_marks", [lambda: bytearray(100), lambda: array("I", [0] * 100)], ids=["bytes", "words"])
@pytest.mark.parametrize("as_numbers", [list, lambda numbers: array("I", numbers)], ids=["list", "array"])
def test_c_and_python_mark_the_same_places(native, new_marks, as_numbers):
    numbers = as_numbers([0, 99, 100, 2**32 - 1, *Random(1).sample(range(400), 80)])
    in_c, in_python = new_marks(), new_marks()
    native.mark(in_c, numbers, 7)
    mark_in_python(in_python, numbers, 7)
    assert in_c == in_python != new_marks()


@pytest.mark.parametrize("arguments", [(bytes(4), [1], 1), (bytearray(4), [-1], 1), (bytearray(4), array("q", [1]), 1)])
def test_arguments_of_a_wrong_type_are_refused(native, arguments):
    with pytest.raises((TypeError, OverflowError, BufferError)):
        native.mark(*arguments)
