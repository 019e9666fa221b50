"""Sorts members by their scores.

The C versions (native/datatypes/sorting.c) are used if they were built.  The tests compare both.
"""

from collections.abc import Callable, Iterable
from operator import itemgetter
from typing import Final, cast

from miniredis.native import from_native


def in_order(pairs: Iterable[tuple[bytes, float]], descending: bool = False) -> list[tuple[bytes, float]]:
    """Sort pairs by score and then by member; faster than one sort with both as the key."""
    found = sorted(pairs, key=itemgetter(1), reverse=descending)
    count = len(found)
    start = 0
    for end in range(1, count + 1):
        if end == count or found[end][1] != found[start][1]:
            if end - start > 1:
                found[start:end] = sorted(found[start:end], key=itemgetter(0), reverse=descending)
            start = end
    return found


def sort_pairs_in_python(members: list[bytes], scores: list[object]) -> tuple[list[bytes], list[object]]:
    """Sort members and their scores, which are floats, by score and then by member."""
    pairs = in_order(zip(members, cast("list[float]", scores), strict=True))
    return [member for member, _ in pairs], [score for _, score in pairs]


def sort_integers_in_python(texts: list[bytes], descending: bool) -> list[bytes] | None:
    """Sort texts by their integer value, then by their bytes; None if one is not an integer or has over 15 digits."""
    numbers: list[float] = []
    for text in texts:
        digits = text[1:] if text[:1] == b"-" else text
        if not digits.isdigit() or len(digits) > 15:
            return None
        numbers.append(float(text))
    return [text for text, _ in in_order(zip(texts, numbers, strict=True), descending)]


sort_integers: Final[Callable[[list[bytes], bool], list[bytes] | None]] = from_native(
    "sorting", "sort_integers", sort_integers_in_python
)
sort_pairs: Final[Callable[[list[bytes], list[object]], tuple[list[bytes], list[object]]]] = from_native(
    "sorting", "sort_pairs", sort_pairs_in_python
)
