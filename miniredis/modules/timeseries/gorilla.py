"""Compressed chunks of samples, with the same bits in memory as RedisTimeSeries has in RDB files.

The compression is that of Facebook's Gorilla: a time is stored as the change of the distance between samples, a value
as the bits that differ from the last value.  A chunk has a fixed size and is full when the next sample does not fit.
Its 64-bit words are filled from the lowest bit.

A chunk in memory is a bytearray that grows with its bits.  It also has a *mark* for each *segment* of some hundred
samples, where decoding can begin.  native/timeseries/sample_chunk.h has a drawing, and samples.c these functions in C.
"""

from array import array
from collections.abc import Callable
from functools import lru_cache
from struct import Struct
from typing import Final, NamedTuple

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
SEGMENT_SAMPLES: Final = 512
MAX_DATA_BYTES: Final = 1 << 28

#: What the encoder knows after a sample: its time, its distance, the bits of its value, the number of bits used so far,
#: and the leading and trailing zeros of the last changed value.
type State = tuple[int, ...]
STATE: Final = Struct("=QQQIHH")
#: A chunk begins with the number of its samples and its size, the last state and the one before that, and the marks.
COUNTS: Final = Struct("=II")
LAST_AT: Final = COUNTS.size
PREVIOUS_AT: Final = LAST_AT + STATE.size
MARKS_AT: Final = PREVIOUS_AT + STATE.size
_DAMAGED: Final = "a chunk of samples is damaged or out of order"


class SavedChunk(NamedTuple):
    """A chunk with the fields that RDB data has, except its bits."""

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


def new_chunk(size: int) -> bytearray:
    """An empty chunk for `size` bytes of bits."""
    return bytearray(COUNTS.pack(0, size).ljust(MARKS_AT, b"\0"))


def saved_fields(chunk: bytearray) -> SavedChunk:
    count, size = COUNTS.unpack_from(chunk)
    if count == 0:
        return SavedChunk(size, 0, 0, 0, 0, 0, 0, 0, UNSET, UNSET)
    first_ms, _, first_value, _, _, _ = STATE.unpack_from(chunk, MARKS_AT)
    last_ms, distance, last_value, bits, leading, trailing = STATE.unpack_from(chunk, LAST_AT)
    return SavedChunk(size, count, bits, first_value, first_ms, last_ms, distance, last_value, leading, trailing)


def saved_bits(chunk: bytearray) -> bytes:
    count, size = COUNTS.unpack_from(chunk)
    return bytes(chunk[_bits_offset(count) :]).ljust(size, b"\0")


def _bits_offset(count: int) -> int:
    return MARKS_AT + (count + SEGMENT_SAMPLES - 1) // SEGMENT_SAMPLES * STATE.size


# -- encoding


def chunk_append_in_python(chunk: bytearray, time_ms: int, value: float) -> bool:
    """Append a sample that is later than all others; False if it does not fit.  An empty chunk takes any."""
    return chunk_extend_in_python(chunk, array("q", [time_ms]), array("d", [value]), 0, 1) == 1


def chunk_extend_in_python(chunk: bytearray, times: array[int], values: array[float], start: int, end: int) -> int:
    """Append the samples from `start` to before `end` while they fit; return the index of the first that is left."""
    count, size = COUNTS.unpack_from(chunk)
    last, previous = STATE.unpack_from(chunk, LAST_AT), STATE.unpack_from(chunk, PREVIOUS_AT)
    filled = last[3] % WORD
    held = int.from_bytes(chunk[-8:], "little") if filled else 0
    if filled:
        del chunk[-8:]
    for value in memoryview(values).cast("B").cast("Q")[start:end]:
        bits, state = _encoded(last, times[start], value) if count else (0, (times[start], 0, value, 0, UNSET, UNSET))
        if state[3] > size * 8:
            break
        held |= bits << filled
        filled += state[3] - last[3]
        while filled >= WORD:
            chunk += (held & ALL).to_bytes(8, "little")
            held >>= WORD
            filled -= WORD
        if count % SEGMENT_SAMPLES == 0:
            chunk[_bits_offset(count) : _bits_offset(count)] = STATE.pack(*state)
        previous, last = last if count else state, state
        count += 1
        start += 1
    if filled:
        chunk += held.to_bytes(8, "little")
    chunk[:MARKS_AT] = COUNTS.pack(count, size) + STATE.pack(*last) + STATE.pack(*previous)
    return start


def _encoded(state: State, time_ms: int, value: int) -> tuple[int, State]:
    """The bits of a sample, the lowest first, and the state after it."""
    last_ms, distance, last_value, used, leading, trailing = state
    bits, length = _distance_bits(time_ms - last_ms - distance)
    changed = value ^ last_value
    if changed == 0:
        length += 1
    else:
        ahead = min(WORD - changed.bit_length(), MAX_LEADING)
        behind = (changed & -changed).bit_length() - 1
        block, known = WORD - ahead - behind, WORD - leading - trailing
        if ahead >= leading and behind >= trailing and 11 + block > known:
            bits |= (1 | (changed >> trailing) << 2) << length
            length += 2 + known
        else:
            bits |= (0b11 | ahead << 2 | (block - 1) << 7 | (changed >> behind) << 13) << length
            length += 13 + block
            leading, trailing = ahead, behind
    return bits, (time_ms, time_ms - last_ms, value, used + length, leading, trailing)


def _distance_bits(change: int) -> tuple[int, int]:
    """Encode the change of a distance; return its bits, the lowest first, and their number."""
    if change == 0:
        return 0, 1
    for width, mark, marked in DISTANCES:
        edge = 1 << (width - 1)
        if -edge <= change < edge:
            return mark | (change & ((1 << width) - 1)) << marked, marked + width
    return LONG_MARK | (change & ALL) << 6, 6 + WORD


def chunk_cut_in_python(chunk: bytearray, count: int) -> None:
    """Keep only the first `count` samples."""
    old, size = COUNTS.unpack_from(chunk)
    if count == old:
        return
    data = bytes(chunk[_bits_offset(old) :])
    state: State = STATE.unpack_from(chunk, PREVIOUS_AT)
    if count == 0:
        state = (0, 0, 0, 0, 0, 0)
    elif count + 1 < old or state == STATE.unpack_from(chunk, LAST_AT):
        mark = STATE.unpack_from(chunk, _bits_offset(count) - STATE.size)
        state = _decoded(data, mark, (count - 1) % SEGMENT_SAMPLES)[-1]
    chunk[:] = _assembled(count, size, state, bytes(chunk[MARKS_AT : _bits_offset(count)]), data)


def _assembled(count: int, size: int, last: State, marks: bytes, data: bytes) -> bytes:
    """A chunk with those bits of `data` that `last` counts."""
    whole, rest = divmod(last[3], WORD)
    word = int.from_bytes(data[whole * 8 : whole * 8 + 8], "little") & ((1 << rest) - 1)
    end = word.to_bytes(8, "little") if rest else b""
    return COUNTS.pack(count, size) + STATE.pack(*last) * 2 + marks + data[: whole * 8] + end


# -- decoding


class _Bits:
    """Reads the bits of a chunk."""

    def __init__(self, data: bytes, used: int) -> None:
        self._data = data
        self.used = used

    def take(self, length: int) -> int:
        at = self.used
        self.used = at + length
        return int.from_bytes(self._data[at >> 3 : (at >> 3) + 9], "little") >> (at & 7) & ((1 << length) - 1)


def _decoded(data: bytes, state: State, count: int) -> list[State]:
    """A state and the `count` that follow it.  Raises ValueError if the data is damaged or the times do not ascend."""
    time_ms, distance, value, used, leading, trailing = state
    bits = _Bits(data, used)
    take = bits.take
    states = [state]
    for _ in range(count):
        if take(1):
            distance = (distance + _change(take)) & ALL
        time_ms += distance
        if take(1):
            if take(1):
                leading = take(5)
                trailing = WORD - leading - take(6) - 1
            if leading + trailing == WORD or trailing < 0:
                raise ValueError(_DAMAGED)
            value ^= take(WORD - leading - trailing) << trailing
        if distance == 0 or time_ms >= HALF or bits.used > len(data) * 8:
            raise ValueError(_DAMAGED)
        states.append((time_ms, distance, value, bits.used, leading, trailing))
    return states


def _change(take: Callable[[int], int]) -> int:
    for width, _, _ in DISTANCES:
        if not take(1):
            change = take(width)
            return change - (1 << width) if change >> (width - 1) else change
    return take(WORD)


def chunk_samples_in_python(chunk: bytearray, segment: int) -> tuple[bytes, bytes]:
    """The times and the values of a segment, as the bytes of arrays."""
    count, at = COUNTS.unpack_from(chunk)[0], MARKS_AT + segment * STATE.size
    left, offset = count - segment * SEGMENT_SAMPLES, _bits_offset(count)
    time_ms, distance, value, used, leading, trailing = STATE.unpack_from(chunk, at)
    end = STATE.unpack_from(chunk, at + STATE.size if left > SEGMENT_SAMPLES else LAST_AT)[3]
    data = bytes(chunk[offset + used // 8 : offset + (end + 7) // 8])
    return _columns(data, (time_ms, distance, value, used % 8, leading, trailing), min(left, SEGMENT_SAMPLES))


@lru_cache(maxsize=4)
def _columns(data: bytes, mark: State, count: int) -> tuple[bytes, bytes]:
    states = _decoded(data, mark, count - 1)
    return array("Q", [each[0] for each in states]).tobytes(), array("Q", [each[2] for each in states]).tobytes()


def chunk_load_in_python(data: bytes, count: int, time_ms: int, value: int) -> bytearray:
    """The chunk with these bits, number of samples and first sample.  Raises ValueError if they are invalid."""
    if len(data) > MAX_DATA_BYTES or count < 1 or count - 1 > len(data) * 4 or time_ms >= HALF:
        raise ValueError("a chunk of samples has an impossible size or time")
    state: State = (time_ms, 0, value, 0, UNSET, UNSET)
    marks: list[bytes] = []
    for at in range(0, count, SEGMENT_SAMPLES):
        marks.append(STATE.pack(*state))
        state = _decoded(data, state, min(SEGMENT_SAMPLES, count - 1 - at))[-1]
    return bytearray(_assembled(count, max(len(data) + -len(data) % 8, 8), state, b"".join(marks), data))


def shift_starts_in_python(starts: array[int], first: int, added: int) -> None:
    """Add a number to the places at which the chunks from `first` on begin."""
    if added != 0:
        starts[first:] = array("q", [start + added for start in starts[first:]])


shift_starts: Final[Callable[[array[int], int, int], None]] = from_native(
    "samples", "shift_starts", shift_starts_in_python
)
chunk_append: Final[Callable[[bytearray, int, float], bool]] = from_native(
    "samples", "chunk_append", chunk_append_in_python
)
chunk_extend: Final[Callable[[bytearray, array[int], array[float], int, int], int]] = from_native(
    "samples", "chunk_extend", chunk_extend_in_python
)
chunk_cut: Final[Callable[[bytearray, int], None]] = from_native("samples", "chunk_cut", chunk_cut_in_python)
chunk_samples: Final[Callable[[bytearray, int], tuple[bytes, bytes]]] = from_native(
    "samples", "chunk_samples", chunk_samples_in_python
)
chunk_load: Final[Callable[[bytes, int, int, int], bytearray]] = from_native(
    "samples", "chunk_load", chunk_load_in_python
)
