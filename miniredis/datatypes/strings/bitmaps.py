"""Bit operations on string values: count, search, combine, and read or write integers of any width at any bit.

Bit 0 is the highest bit of the first byte, as in Redis.  Long strings are processed in slices that are converted to
integers, so the inner loops run in C and need little extra memory.  Positions are counted in bits; ranges include both
ends.  Bits beyond the end read as zero.  native/datatypes/bits.c has faster versions of counting and combining.
"""

from collections.abc import Callable
from enum import Enum, auto
from typing import Final

from miniredis.native import from_native

# Large enough for the C loops to be efficient, small enough to fit in the processor's cache.
_SLICE: Final = 32768

_INVERTED: Final = bytes(range(255, -1, -1))


class Overflow(Enum):
    """What BITFIELD does with a number that does not fit its field."""

    WRAP = auto()
    SATURATE = auto()
    FAIL = auto()


def count_ones_in_python(value: bytes | bytearray, start: int, end: int) -> int:
    """Count the bits that are set in the bytes from `start` up to but not including `end`."""
    total = 0
    for at in range(start, end, _SLICE):
        total += int.from_bytes(value[at : min(at + _SLICE, end)], "big").bit_count()
    return total


def combine_in_python(values: list[bytes | bytearray], operation: int) -> bytearray:
    """Combine at least one value bit by bit; shorter ones are padded with zeros at the end.  O(total length).

    Operation 0 is AND, 1 is OR, 2 is XOR.
    """
    length = max([len(value) for value in values])
    pieces: list[bytes] = []
    for at in range(0, length, _SLICE):
        end = min(at + _SLICE, length)
        # In little-endian order, zeros missing at the end of a shorter value are the high bits of its integer.
        result = int.from_bytes(values[0][at:end], "little")
        for value in values[1:]:
            piece = int.from_bytes(value[at:end], "little")
            if operation == 0:
                result &= piece
            elif operation == 1:
                result |= piece
            else:
                result ^= piece
        pieces.append(result.to_bytes(end - at, "little"))
    return bytearray().join(pieces)


_count_ones: Final[Callable[[bytes | bytearray, int, int], int]] = from_native(
    "bits", "count_ones", count_ones_in_python
)
_combine: Final[Callable[[list[bytes | bytearray], int], bytearray]] = from_native("bits", "combine", combine_in_python)


def get_bit(value: bytes | bytearray, offset: int) -> int:
    index = offset >> 3
    if index >= len(value):
        return 0
    return (value[index] >> (7 - (offset & 7))) & 1


def set_bit(value: bytearray, offset: int, bit: int) -> int:
    """Set one bit and return its old value; a shorter value is extended with zeros."""
    index = offset >> 3
    if index >= len(value):
        value.extend(bytes(index + 1 - len(value)))
    mask = 1 << (7 - (offset & 7))
    byte = value[index]
    if bit:
        value[index] = byte | mask
    else:
        value[index] = byte & ~mask
    return 1 if byte & mask else 0


def count_bits(value: bytes | bytearray, first: int, last: int) -> int:
    """Count the set bits from `first` to `last`; the range must lie within the value.  O(n)."""
    if first > last:
        return 0
    start = first >> 3
    end = (last >> 3) + 1
    total = _count_ones(value, start, end)
    # Whole bytes were counted: subtract the bits outside the range at both ends.
    total -= (value[start] >> (8 - (first & 7))).bit_count()
    total -= (value[end - 1] & ((1 << (7 - (last & 7))) - 1)).bit_count()
    return total


def find_bit(value: bytes | bytearray, bit: int, first: int, last: int) -> int:
    """The position of the first bit equal to `bit` in the range, or -1; the range must lie within the value.  O(n)."""
    if first > last:
        return -1
    start = first >> 3
    end = (last >> 3) + 1
    position = _find_in_byte(value[start], bit, start, first, last)
    if position >= 0:
        return position
    skipped = b"\x00" if bit else b"\xff"
    at = start + 1
    while at < end:
        piece = value[at : min(at + min(64 * (at - start), _SLICE), end)]  # short at first: the bit is often near
        rest = len(piece.lstrip(skipped))
        if rest:
            index = at + len(piece) - rest
            return _find_in_byte(value[index], bit, index, first, last)
        at += len(piece)
    return -1


def _find_in_byte(byte: int, bit: int, index: int, first: int, last: int) -> int:
    """As `find_bit`, in the single byte at `index` of the value."""
    base = index << 3
    for position in range(max(base, first), min(base + 7, last) + 1):
        if (byte >> (7 - (position & 7))) & 1 == bit:
            return position
    return -1


def bits_not(value: bytes | bytearray) -> bytes:
    return bytes(value.translate(_INVERTED))


def bits_and(values: list[bytes | bytearray]) -> bytearray:
    return _combine(values, 0)


def bits_or(values: list[bytes | bytearray]) -> bytearray:
    return _combine(values, 1)


def bits_xor(values: list[bytes | bytearray]) -> bytearray:
    return _combine(values, 2)


def bits_in_one(values: list[bytes | bytearray]) -> bytes:
    """The bits that are set in exactly one of the values (BITOP ONE)."""
    length = max([len(value) for value in values])
    pieces: list[bytes] = []
    for at in range(0, length, _SLICE):
        end = min(at + _SLICE, length)
        once = 0
        again = 0
        for value in values:
            piece = int.from_bytes(value[at:end], "little")
            again |= once & piece
            once |= piece
        pieces.append((once & ~again).to_bytes(end - at, "little"))
    return b"".join(pieces)


def list_bits(value: bytes | bytearray, bit: int, first: int, last: int, limit: int, whole_bytes: bool) -> list[int]:
    """The positions of the bits equal to `bit` in the range, at most `limit` of them (-1: all).

    With `whole_bytes`, the byte in which the limit is reached is still listed completely.  O(n + positions).
    """
    found: list[int] = []
    at = first
    while limit < 0 or len(found) < limit:
        at = find_bit(value, bit, at, last)
        if at < 0:
            break
        end = min(at | 7, last)
        byte = value[at >> 3]
        while at <= end:
            if (byte >> (7 - (at & 7))) & 1 == bit:
                found.append(at)
                if len(found) == limit and not whole_bytes:
                    return found
            at += 1
    return found


def get_field(value: bytes | bytearray, offset: int, width: int, signed: bool) -> int:
    """Read the integer of `width` bits (1 to 64) at bit `offset`."""
    start = offset >> 3
    end = ((offset + width - 1) >> 3) + 1
    size = len(value)
    number = 0
    for at in range(start, end):  # for so few bytes, `int.from_bytes` is slower
        number = number << 8 | (value[at] if at < size else 0)
    number = (number >> (8 * end - offset - width)) & ((1 << width) - 1)
    if signed and number >> (width - 1):
        number -= 1 << width
    return number


def set_field(value: bytearray, offset: int, width: int, number: int) -> None:
    """Write the low `width` bits of `number` at bit `offset`; a shorter value is extended with zeros."""
    start = offset >> 3
    end = ((offset + width - 1) >> 3) + 1
    if end > len(value):
        value.extend(bytes(end - len(value)))
    shift = 8 * end - offset - width
    mask = ((1 << width) - 1) << shift
    bits = (number << shift) & mask
    for at in range(end - 1, start - 1, -1):
        value[at] = value[at] & (255 - (mask & 255)) | bits & 255
        mask >>= 8
        bits >>= 8


def fit_field(number: int, width: int, signed: bool, overflow: Overflow) -> int | None:
    """Fit `number` into a field of `width` bits by an OVERFLOW rule; None if it does not fit and the rule is FAIL."""
    if signed:
        least = -(1 << (width - 1))
        greatest = (1 << (width - 1)) - 1
    else:
        least = 0
        greatest = (1 << width) - 1
    if least <= number <= greatest:
        return number
    if overflow == Overflow.FAIL:
        return None
    if overflow == Overflow.SATURATE:
        return greatest if number > greatest else least
    return ((number - least) & ((1 << width) - 1)) + least
