"""A small set of integers: the form byte of flat_forms.py and an intset of Redis, in one `bytes`.

An intset never changes: an edit returns a new one, or the same if there is nothing to do.  Members are texts.

native/datatypes/intsets.c draws the layout.  Its functions replace these if it was built; the tests compare both.
"""

import struct
from bisect import bisect_left
from collections.abc import Callable
from typing import Final

from mypy_extensions import i64

from miniredis.native import from_native
from miniredis.resp.numbers import parse_int64

FIRST: Final = 9  # the offset of the first integer
EMPTY_INTSET: Final = b"\x0b\x02\x00\x00\x00\x00\x00\x00\x00"
_LETTERS: Final = {2: "h", 4: "i", 8: "q"}


def intset_count(intset: bytes) -> i64:
    size: i64 = len(intset) - FIRST
    width: i64 = intset[1]
    return size // width


def _numbers(intset: bytes) -> list[int]:
    return list(struct.unpack_from(f"<{intset_count(intset)}{_LETTERS[intset[1]]}", intset, FIRST))


def _intset_of(width: int, numbers: list[int]) -> bytes:
    return struct.pack(f"<BII{len(numbers)}{_LETTERS[width]}", EMPTY_INTSET[0], width, len(numbers), *numbers)


def _number_at(intset: bytes, index: int) -> int:
    start = FIRST + index * intset[1]
    return int.from_bytes(intset[start : start + intset[1]], "little", signed=True)


def intset_get_in_python(intset: bytes, index: int) -> bytes:
    return b"%d" % _number_at(intset, index)


def intset_has_in_python(intset: bytes, member: bytes) -> bool:
    number = parse_int64(member)
    if number is None:
        return False
    count = int(intset_count(intset))
    index = bisect_left(range(count), number, key=lambda each: _number_at(intset, each))
    return index < count and _number_at(intset, index) == number


def intset_add_in_python(intset: bytes, member: bytes) -> bytes | None:
    """None if the member is not an integer."""
    number = parse_int64(member)
    if number is None:
        return None
    if intset_has_in_python(intset, member):
        return intset
    width = 2 if -0x8000 <= number <= 0x7FFF else 4 if -0x80000000 <= number <= 0x7FFFFFFF else 8
    return _intset_of(max(width, intset[1]), sorted([*_numbers(intset), number]))


def intset_remove_in_python(intset: bytes, member: bytes) -> bytes:
    if not intset_has_in_python(intset, member):
        return intset
    numbers = _numbers(intset)
    numbers.remove(int(member))
    return _intset_of(intset[1], numbers)


def intset_compare_in_python(intset: bytes, other: bytes, wanted: bool) -> list[bytes]:
    """The members that `other` has too, or if `wanted` is false, those that it does not have."""
    others = set(_numbers(other))
    return [b"%d" % number for number in _numbers(intset) if (number in others) == wanted]


def intset_reply_in_python(intset: bytes) -> bytes:
    """The members as bulk strings of RESP."""
    return b"".join([b"$%d\r\n%d\r\n" % (len(str(number)), number) for number in _numbers(intset)])


def intset_adopt_in_python(stored: bytes) -> bytes | None:
    """The flat form of an intset from a file, or None if the codec has to decode it.  Only C verifies one faster."""
    return None


intset_add: Final[Callable[[bytes, bytes], bytes | None]] = from_native("intsets", "intset_add", intset_add_in_python)
intset_adopt: Final[Callable[[bytes], bytes | None]] = from_native("intsets", "intset_adopt", intset_adopt_in_python)
intset_compare: Final[Callable[[bytes, bytes, bool], list[bytes]]] = from_native(
    "intsets", "intset_compare", intset_compare_in_python
)
intset_get: Final[Callable[[bytes, int], bytes]] = from_native("intsets", "intset_get", intset_get_in_python)
intset_has: Final[Callable[[bytes, bytes], bool]] = from_native("intsets", "intset_has", intset_has_in_python)
intset_remove: Final[Callable[[bytes, bytes], bytes]] = from_native("intsets", "intset_remove", intset_remove_in_python)
intset_reply: Final[Callable[[bytes], bytes]] = from_native("intsets", "intset_reply", intset_reply_in_python)
