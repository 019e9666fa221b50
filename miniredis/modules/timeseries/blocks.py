"""The samples of a series in order of time, in blocks: inserting or deleting one moves only those of its block.

Blocks are packed as gorilla.py describes, except the last one and the one that a late sample changed most recently.
"""

from __future__ import annotations

from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Callable
from typing import Final

from miniredis.modules.timeseries.gorilla import BLOCK_HEAD, pack_block, unpack_block
from miniredis.native import from_native

#: New samples fill blocks of this size; late ones split a block at twice the size.
BLOCK_SAMPLES: Final = 512
SAMPLE_BYTES: Final = 16
#: What a packed block takes besides its bytes: their object, its start, and its items in four lists.
BLOCK_BYTES: Final = 112
#: The columns of every packed block.
NO_TIMES: Final[array[int]] = array("q")
NO_VALUES: Final[array[float]] = array("d")


def append_sample_in_python(times: array[int], values: array[float], time_ms: int, value: float) -> None:
    times.append(time_ms)
    values.append(value)


append_sample: Final[Callable[[array[int], array[float], int, float], None]] = from_native(
    "ranges", "append_sample", append_sample_in_python
)


class SampleBlocks:
    """A *place* is the index of a sample among all.  There is at least one block, and only a single one may be empty.

    native/timeseries/ranges.c reads `times`, `values`, `packed`, `starts` and `count`.
    """

    def __init__(self) -> None:
        self.times: list[array[int]] = [array("q")]
        self.values: list[array[float]] = [array("d")]
        #: None for a block whose samples are in `times` and `values`, as those of the last always are.
        self.packed: list[bytes | None] = [None]
        #: The place of each block's first sample.
        self.starts: list[int] = [0]
        self.count = 0
        #: The last sample; 0 without one.
        self.last_ms = 0
        self.last_value = 0.0
        #: The block that was unpacked for late samples; -1 for none.
        self._opened = -1
        self._saved_bytes = 0
        #: No sample from this place on is before this time.
        self._known_place = 0
        self._known_ms = 0

    def assign(self, times: array[int], values: array[float]) -> None:
        """Fill blocks that are still empty."""
        for start in range(0, len(times), BLOCK_SAMPLES):
            if start > 0:
                self._split(len(self.starts) - 1, BLOCK_SAMPLES)
            self.times[-1] = times[start : start + BLOCK_SAMPLES]
            self.values[-1] = values[start : start + BLOCK_SAMPLES]
            self.count += len(self.times[-1])
        self._note_last()

    def copy(self) -> SampleBlocks:
        """The copy shares the packed blocks, which never change."""
        twin = SampleBlocks()
        twin.times, twin.values = self.times[:], self.values[:]
        twin.packed, twin.starts = self.packed[:], self.starts[:]
        for block in range(len(self.packed)):
            if self.packed[block] is None:
                twin.times[block], twin.values[block] = self.times[block][:], self.values[block][:]
        twin.count, twin._opened, twin._saved_bytes = self.count, self._opened, self._saved_bytes
        twin._note_last()
        return twin

    def memory(self) -> int:
        return self.count * SAMPLE_BYTES - self._saved_bytes

    # -- reading

    def find(self, time_ms: int) -> int:
        """The place of the first sample at or after a time."""
        if self.count == 0 or time_ms > self.last_ms:
            return self.count
        block = len(self.starts) - 1
        if block > 0 and time_ms < self._first_ms(block):
            if time_ms <= self._first_ms(0):
                return 0
            block = bisect_right(range(block), time_ms, key=self._first_ms) - 1
        return self.starts[block] + bisect_left(self._times_of(block), time_ms)

    def _first_ms(self, block: int) -> int:
        packed = self.packed[block]
        return self.times[block][0] if packed is None else int(BLOCK_HEAD.unpack_from(packed)[0])

    def _block_of(self, place: int) -> int:
        return len(self.starts) - 1 if place >= self.starts[-1] else bisect_right(self.starts, place) - 1

    def _times_of(self, block: int) -> array[int]:
        packed = self.packed[block]
        return self.times[block] if packed is None else unpack_block(packed)[0]

    def _values_of(self, block: int) -> array[float]:
        packed = self.packed[block]
        return self.values[block] if packed is None else unpack_block(packed)[1]

    def time_at(self, place: int) -> int:
        block = self._block_of(place)
        return self._times_of(block)[place - self.starts[block]]

    def value_at(self, place: int) -> float:
        block = self._block_of(place)
        return self._values_of(block)[place - self.starts[block]]

    def is_before(self, place: int, time_ms: int) -> bool:
        """Whether a sample is before a time.  It seldom unpacks a block while both grow, as they do for a retention."""
        if place < self._known_place or time_ms > self._known_ms:
            self._known_place, self._known_ms = place, self.time_at(place)
        return self._known_ms < time_ms

    def between(self, begin: int, end: int) -> tuple[array[int], array[float]]:
        """A copy of the times and values from `begin` to before `end`."""
        times, values = NO_TIMES[:], NO_VALUES[:]
        if begin < end:
            for block in range(self._block_of(begin), self._block_of(end - 1) + 1):
                low, high = max(begin - self.starts[block], 0), end - self.starts[block]
                times.extend(self._times_of(block)[low:high])
                values.extend(self._values_of(block)[low:high])
        return times, values

    # -- changing

    def append(self, time_ms: int, value: float) -> None:
        if self.count - self.starts[-1] >= BLOCK_SAMPLES:
            self._close()
            self._split(len(self.starts) - 1, self.count - self.starts[-1])
        append_sample(self.times[-1], self.values[-1], time_ms, value)
        self.count += 1
        self.last_ms = time_ms
        self.last_value = value

    def replace(self, place: int, value: float) -> None:
        block = self._open(place)
        self.values[block][place - self.starts[block]] = value
        if place == self.count - 1:
            self.last_value = value

    def insert(self, place: int, time_ms: int, value: float) -> None:
        """Insert a sample before the one at `place`."""
        block = self._open(place)
        self.times[block].insert(place - self.starts[block], time_ms)
        self.values[block].insert(place - self.starts[block], value)
        self._renumber(block + 1, 1)
        if place <= self._known_place:
            self._known_place += 1
        if len(self.times[block]) >= 2 * BLOCK_SAMPLES:
            self._split(block, BLOCK_SAMPLES)

    def delete(self, begin: int, end: int) -> None:
        """Delete the samples from `begin` to before `end`, at least one."""
        first, last = self._block_of(begin), self._block_of(end - 1)
        low, high = begin - self.starts[first], end - self.starts[last]
        kept_times = self._times_of(first)[:low] + self._times_of(last)[high:]
        kept_values = self._values_of(first)[:low] + self._values_of(last)[high:]
        if self._opened < first or self._opened > last:
            self._close()
        for block in range(first, last + 1):
            self._saved_bytes -= self._saving_of(block)
        kept = 0 if len(kept_times) == 0 and end - begin < self.count else 1
        self.times[first : last + 1] = [kept_times] * kept
        self.values[first : last + 1] = [kept_values] * kept
        self.packed[first : last + 1] = [None] * kept
        del self.starts[first + kept : last + 1]
        self._renumber(first + kept, begin - end)
        self._unpack(len(self.starts) - 1)
        self._opened = first if kept == 1 and first < len(self.starts) - 1 else -1
        if len(kept_times) >= 2 * BLOCK_SAMPLES:
            self._split(first, len(kept_times) // 2)
        if begin == 0:
            self._close()  # a retention does not come back soon
        self._known_place = self._known_ms = 0
        self._note_last()

    def _split(self, block: int, size: int) -> None:
        """Keep `size` samples in a block and pack it; move the others to a new one."""
        times, values = self.times[block], self.values[block]
        self.times[block : block + 1] = [times[:size], times[size:]]
        self.values[block : block + 1] = [values[:size], values[size:]]
        self.packed.insert(block + 1, None)
        self.starts.insert(block + 1, self.starts[block] + size)
        self._pack(block)
        if self._opened == block:
            self._opened = block + 1

    def _renumber(self, first: int, added: int) -> None:
        """Count samples that were added or removed before the block `first`."""
        self.count += added
        for block in range(first, len(self.starts)):
            self.starts[block] = self.starts[block] + added

    def _note_last(self) -> None:
        self.last_ms = self.times[-1][-1] if self.count > 0 else 0
        self.last_value = self.values[-1][-1] if self.count > 0 else 0.0

    # -- packing

    def _open(self, place: int) -> int:
        """The block of a place, ready to be changed."""
        block = self._block_of(place)
        if block != self._opened and block < len(self.starts) - 1:
            self._close()
            self._unpack(block)
            self._opened = block
        return block

    def _close(self) -> None:
        if self._opened >= 0:
            self._pack(self._opened)
            self._opened = -1

    def _pack(self, block: int) -> None:
        packed = pack_block(self.times[block], self.values[block])
        if packed is not None:
            self.times[block], self.values[block], self.packed[block] = NO_TIMES, NO_VALUES, packed
            self._saved_bytes += self._saving_of(block)

    def _unpack(self, block: int) -> None:
        if self.packed[block] is not None:
            self.times[block], self.values[block] = self._times_of(block)[:], self._values_of(block)[:]
            self._saved_bytes -= self._saving_of(block)
            self.packed[block] = None

    def _saving_of(self, block: int) -> int:
        """How many bytes less a block takes because it is packed."""
        packed = self.packed[block]
        if packed is None:
            return 0
        return int(BLOCK_HEAD.unpack_from(packed)[2]) * SAMPLE_BYTES - len(packed) - BLOCK_BYTES
