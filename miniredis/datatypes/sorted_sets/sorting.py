"""Sorts and finds members by their scores, and encodes ranges of them for replies.

The C versions (native/datatypes/sorting.c) are used if they were built.  The tests compare both.
"""

from __future__ import annotations

from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterable
from operator import itemgetter
from typing import Final, cast

from miniredis.native import from_native
from miniredis.resp.bytework import encode_bulk
from miniredis.resp.numbers import format_double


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


def find_pair_in_python(members: list[bytes], scores: list[object], member: bytes, score: object) -> int:
    """The number of sorted pairs before (score, member); all scores are floats."""
    numbers, wanted = cast("list[float]", scores), cast(float, score)
    low = bisect_left(numbers, wanted)
    return bisect_left(members, member, low, bisect_right(numbers, wanted, low))


def insert_pair_in_python(members: list[bytes], scores: list[object], member: bytes, score: object) -> None:
    """Insert a pair into sorted pairs."""
    place = find_pair_in_python(members, scores, member, score)
    members.insert(place, member)
    scores.insert(place, score)


def sort_integers_in_python(texts: list[bytes], descending: bool) -> list[bytes] | None:
    """Sort texts by their integer value, then by their bytes; None if one is not an integer or has over 15 digits."""
    numbers: list[float] = []
    for text in texts:
        digits = text[1:] if text[:1] == b"-" else text
        if not digits.isdigit() or len(digits) > 15:
            return None
        numbers.append(float(text))
    return [text for text, _ in in_order(zip(texts, numbers, strict=True), descending)]


def count_below_in_python(numbers: array[float] | array[int], number: int | float, inclusive: bool) -> int:
    """Count the items of a sorted array below `number`; if `inclusive`, also equal ones."""
    return bisect_right(numbers, number) if inclusive else bisect_left(numbers, number)


def encode_range_in_python(
    members: list[bytes], scores: list[object] | None, start: int, stop: int, backwards: bool, resp: int
) -> bytes:
    """Encode a range of members, each with its score unless `scores` is None, as items of a reply; pairs in RESP3."""
    parts: list[bytes] = []
    for at in range(start, stop):
        rank = start + stop - 1 - at if backwards else at
        if scores is not None and resp == 3:
            parts.append(b"*2\r\n")
        parts.append(encode_bulk(members[rank]))
        if scores is not None:
            digits = format_double(cast(float, scores[rank]))
            parts.append(b"," + digits + b"\r\n" if resp == 3 else encode_bulk(digits))
    return b"".join(parts)


sort_integers: Final[Callable[[list[bytes], bool], list[bytes] | None]] = from_native(
    "sorting", "sort_integers", sort_integers_in_python
)
sort_pairs: Final[Callable[[list[bytes], list[object]], tuple[list[bytes], list[object]]]] = from_native(
    "sorting", "sort_pairs", sort_pairs_in_python
)
#: Unlike `bisect`, the version in C creates no object for each item that it reads.
count_below: Final[Callable[[array[float] | array[int], int | float, bool], int]] = from_native(
    "sorting", "count_below", count_below_in_python
)
find_pair: Final[Callable[[list[bytes], list[object], bytes, object], int]] = from_native(
    "sorting", "find_pair", find_pair_in_python
)
insert_pair: Final[Callable[[list[bytes], list[object], bytes, object], object]] = from_native(
    "sorting", "insert_pair", insert_pair_in_python
)
encode_range: Final[Callable[[list[bytes], list[object] | None, int, int, bool, int], bytes]] = from_native(
    "sorting", "encode_range", encode_range_in_python
)
