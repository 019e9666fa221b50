"""The interface of doc_sets.c."""

from array import array

from miniredis.modules.search.base.doc_sets import Numbers

def mark(marks: bytearray | array[int], numbers: Numbers, value: int, /) -> None: ...
