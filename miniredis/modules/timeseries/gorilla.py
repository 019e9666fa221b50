"""Compressed chunks of samples in the format of RedisTimeSeries.

The compression is that of Facebook's Gorilla: a time is stored as the change of the distance between samples, a value
as the bits that differ from the last value.  A chunk has a fixed size and is full when the next sample does not fit.
Its 64-bit words are filled from the lowest bit.  native/timeseries/samples.c has the same functions in C.
"""

from __future__ import annotations

from array import array
from collections.abc import Callable
from functools import lru_cache
from math import isnan
from struct import Struct
from typing import Final, NamedTuple

from miniredis.formats.errors import FormatError
from miniredis.native import from_native

WORD: Final = 64
ALL: Final = (1 << WORD) - 1
HALF: Final = 1 << (WORD - 1)
#: For each size of a changed distance: its number of bits, then the prefix that marks it and the length of the prefix.
DISTANCES: Final = ((5, 0b1, 2), (8, 0b11, 3), (11, 0b111, 4), (15, 0b1111, 5), (32, 0b11111, 6))
LONG_MARK: Final = 0b111111
MAX_LEADING: Final = 31
#: The value of `leading` and `trailing` before the first changed value.
UNSET: Final = 32
INFINITE: Final = 0x7FF0000000000000
NAN_BITS: Final = 0x7FF8000000000000
#: A block in memory begins with its first time, the bits of its first value, and the number of its samples.
BLOCK_HEAD: Final = Struct("=qQq")
#: No packed sample takes more.
MAX_SAMPLE_BYTES: Final = 24


class Chunk(NamedTuple):
    """A chunk with the fields that RDB data has."""

    size: int
    samples: int
    bits: int
    first_value: int
    first_ms: int
    last_ms: int
    last_distance: int
    last_value: int
    leading: int
    trailing: int
    data: bytes


#: The state at the end of a chunk: samples, bits, last time, last distance, last value, leading, trailing, data.
Packed = tuple[int, int, int, int, int, int, int, bytes]


def pack_samples_in_python(times: array[int], values: array[int], start: int, size: int) -> Packed:
    """Pack as many samples as fit into a chunk of `size` bytes, beginning at `start`; at least one.

    Values are the bits of doubles.  Raises ValueError if `size` is no multiple of 8.
    """
    if size < 8 or size % 8:
        raise ValueError("the size of the chunk is invalid")
    words: list[int] = []
    filled = held = 0
    last_ms, last_value = times[start], _plain(values[start])
    distance, leading, trailing = 0, UNSET, UNSET
    limit = size * 8
    position, end = start + 1, len(times)
    while position < end:
        time_ms, value = times[position], _plain(values[position])
        new_distance = time_ms - last_ms
        bits, length = _distance_bits(new_distance - distance)
        used = len(words) * WORD + filled
        if used + length + 1 > limit:
            break
        changed = value ^ last_value
        if changed == 0:
            length += 1
        else:
            ahead = min(WORD - changed.bit_length(), MAX_LEADING)
            behind = (changed & -changed).bit_length() - 1
            block, known = WORD - ahead - behind, WORD - leading - trailing
            reuses = ahead >= leading and behind >= trailing and 11 + block > known
            if used + length + 2 + (known if reuses else 11 + block) > limit:
                break
            if reuses:
                bits |= (1 | (changed >> trailing) << 2) << length
                length += 2 + known
            else:
                bits |= (0b11 | ahead << 2 | (block - 1) << 7 | (changed >> behind) << 13) << length
                length += 13 + block
                leading, trailing = ahead, behind
        held |= bits << filled
        filled += length
        while filled >= WORD:
            words.append(held & ALL)
            held >>= WORD
            filled -= WORD
        last_ms, last_value, distance = time_ms, value, new_distance
        position += 1
    data = b"".join([word.to_bytes(8, "little") for word in [*words, held]])[:size].ljust(size, b"\0")
    used = len(words) * WORD + filled
    return position - start, used, last_ms, distance & ALL, last_value, leading, trailing, data


def _plain(value: int) -> int:
    """Replace every NaN with the same bits."""
    return NAN_BITS if value & (HALF - 1) > INFINITE else value


def _distance_bits(change: int) -> tuple[int, int]:
    """Encode the change of a distance; return its bits, the lowest first, and their number."""
    if change == 0:
        return 0, 1
    for width, mark, marked in DISTANCES:
        edge = 1 << (width - 1)
        if -edge <= change < edge:
            return mark | (change & ((1 << width) - 1)) << marked, marked + width
    return LONG_MARK | (change & ALL) << 6, 6 + WORD


class _Bits:
    """Reads bits from the words of a chunk."""

    def __init__(self, data: bytes) -> None:
        self._number = int.from_bytes(data[:8], "little")
        self._data = data
        self._left = min(len(data), 8) * 8
        self._at = 8

    def take(self, length: int) -> int:
        while self._left < length:
            if self._at >= len(self._data):
                raise ValueError("a chunk of samples is damaged")
            self._number |= int.from_bytes(self._data[self._at : self._at + 8], "little") << self._left
            self._left += 64
            self._at += 8
        found = self._number & ((1 << length) - 1)
        self._number >>= length
        self._left -= length
        return found


def unpack_samples_in_python(data: bytes, count: int, time_ms: int, value: int) -> tuple[bytes, bytes]:
    """Unpack `count` samples; the first has the given time and value.  Raises ValueError if the data is damaged."""
    if count < 1 or count - 1 > len(data) * 4:
        raise ValueError("a chunk claims more samples than it can have")
    take = _Bits(data).take
    distance = block = trailing = 0
    times, values = [time_ms], [value]
    for _ in range(count - 1):
        if take(1):
            distance = (distance + _change(take)) & ALL
        time_ms = (time_ms + distance) & ALL
        if take(1):
            if take(1):
                leading = take(5)
                block = take(6) + 1
                trailing = WORD - leading - block
            if not block or trailing < 0:
                raise ValueError("a chunk of samples is damaged")
            value ^= take(block) << trailing
        times.append(time_ms)
        values.append(value)
    if max(times) >= HALF:
        raise ValueError("a chunk of samples is damaged")
    return array("Q", times).tobytes(), array("Q", values).tobytes()


def _change(take: Callable[[int], int]) -> int:
    for width, _, _ in DISTANCES:
        if not take(1):
            change = take(width)
            return change - (1 << width) if change >> (width - 1) else change
    return take(WORD)


pack_samples: Final[Callable[[array[int], array[int], int, int], Packed]] = from_native(
    "samples", "pack_samples", pack_samples_in_python
)
unpack_samples: Final[Callable[[bytes, int, int, int], tuple[bytes, bytes]]] = from_native(
    "samples", "unpack_samples", unpack_samples_in_python
)


def pack(times: array[int], values: array[int], start: int, size: int) -> Chunk:
    """Pack samples into a chunk, beginning at `start`."""
    count, bits, last_ms, distance, last_value, leading, trailing, data = pack_samples(times, values, start, size)
    first = _plain(values[start])
    return Chunk(size, count, bits, first, times[start], last_ms, distance, last_value, leading, trailing, data)


def unpack(chunk: Chunk, times: array[int], values: array[float]) -> None:
    """Append the samples of a chunk to `times` and `values`.  Raises FormatError if it is damaged."""
    if chunk.samples == 0:
        return
    try:
        found_times, found_values = unpack_samples(chunk.data, chunk.samples, chunk.first_ms, chunk.first_value)
    except (ValueError, OverflowError) as problem:
        raise FormatError(str(problem)) from None
    times.frombytes(found_times)
    values.frombytes(found_values)


def pack_block(times: array[int], values: array[float]) -> bytes | None:
    """Pack all samples, at least one, to keep them in memory; None if that would change any."""
    bits = array("Q", values.tobytes())
    if times[0] < 0 or (isnan(sum(values)) and any(_plain(each) != each for each in bits)):
        return None
    count, used, _, _, _, _, _, data = pack_samples(times, bits, 0, MAX_SAMPLE_BYTES * len(times))
    return BLOCK_HEAD.pack(times[0], bits[0], count) + data[: (used + WORD - 1) // WORD * 8]


@lru_cache(maxsize=4)
def unpack_block(packed: bytes) -> tuple[array[int], array[float]]:
    """The times and values of a block.  Callers share them, and must not change them."""
    first_ms, first_value, count = BLOCK_HEAD.unpack_from(packed)
    times, values = unpack_samples(packed[BLOCK_HEAD.size :], count, first_ms, first_value)
    return array("q", times), array("d", values)
