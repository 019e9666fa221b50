"""Sets of documents as arrays with one element for each document number."""

from array import array
from collections.abc import Callable
from typing import Final

from miniredis.native import from_native

type Numbers = list[int] | array[int]


def mark_in_python(marks: bytearray | array[int], numbers: Numbers, value: int) -> None:
    """Store `value` at each of these places; numbers beyond the end are ignored."""
    size = len(marks)
    for number in numbers:
        if number < size:
            marks[number] = value


#: `mark_in_python`, or the same in C, which is 30 times as fast.
mark: Final[Callable[[bytearray | array[int], Numbers, int], None]] = from_native("doc_sets", "mark", mark_in_python)


def pick_bits_in_python(bits: bytearray, numbers: array[int]) -> bytes:
    """The bit of each number, the lowest of a byte first; 0 for numbers beyond the end."""
    picked = bytearray((len(numbers) + 7) >> 3)
    end = 8 * len(bits)
    for at, number in enumerate(numbers):
        if number < end and bits[number >> 3] >> (number & 7) & 1:
            picked[at >> 3] |= 1 << (at & 7)
    return bytes(picked)


pick_bits: Final[Callable[[bytearray, array[int]], bytes]] = from_native("doc_sets", "pick_bits", pick_bits_in_python)


def distinct_in_python(lists: list[Numbers]) -> list[int]:
    """The different numbers of some lists, in ascending order."""
    return sorted({number for numbers in lists for number in numbers})


distinct: Final[Callable[[list[Numbers]], list[int]]] = from_native("doc_sets", "distinct", distinct_in_python)
