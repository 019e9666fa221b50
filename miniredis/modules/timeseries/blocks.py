"""The samples of a series in order of time, in blocks: inserting or deleting one moves only those of its block."""

from __future__ import annotations

from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Callable
from operator import itemgetter
from typing import Final, TypeVar

from miniredis.native import from_native

#: New samples fill blocks of this size; late ones split a block at twice the size.
BLOCK_SAMPLES: Final = 4096
FIRST_ITEM: Final = itemgetter(0)
T = TypeVar("T", int, float)


def append_sample_in_python(times: array[int], values: array[float], time_ms: int, value: float) -> None:
    times.append(time_ms)
    values.append(value)


append_sample: Final[Callable[[array[int], array[float], int, float], None]] = from_native(
    "ranges", "append_sample", append_sample_in_python
)


class SampleBlocks:
    """A *place* is the index of a sample among all.  There is at least one block, and only a single one may be empty.

    native/timeseries/ranges.c reads `times`, `values`, `starts` and `count`.
    """

    def __init__(self) -> None:
        self.times: list[array[int]] = [array("q")]
        self.values: list[array[float]] = [array("d")]
        #: The place of each block's first sample.
        self.starts: list[int] = [0]
        self.count = 0
        #: The last sample; 0 without one.
        self.last_ms = 0
        self.last_value = 0.0

    def assign(self, times: array[int], values: array[float]) -> None:
        """Replace all samples."""
        starts = range(0, max(len(times), 1), BLOCK_SAMPLES)
        self.times = [times[start : start + BLOCK_SAMPLES] for start in starts]
        self.values = [values[start : start + BLOCK_SAMPLES] for start in starts]
        self._renumber(0)

    def sharing(self) -> SampleBlocks:
        """A copy that shares all blocks but the last, so it may change only at its end."""
        twin = SampleBlocks()
        twin.times, twin.values = [*self.times[:-1], self.times[-1][:]], [*self.values[:-1], self.values[-1][:]]
        twin._renumber(0)
        return twin

    def find(self, time_ms: int) -> int:
        """The place of the first sample at or after a time."""
        if self.count == 0 or time_ms > self.last_ms:
            return self.count
        block = bisect_right(self.times, time_ms, 1, key=FIRST_ITEM) - 1
        return self.starts[block] + bisect_left(self.times[block], time_ms)

    def _block_of(self, place: int) -> int:
        return len(self.starts) - 1 if place >= self.starts[-1] else bisect_right(self.starts, place) - 1

    def time_at(self, place: int) -> int:
        block = self._block_of(place)
        return self.times[block][place - self.starts[block]]

    def value_at(self, place: int) -> float:
        block = self._block_of(place)
        return self.values[block][place - self.starts[block]]

    def between(self, column: list[array[T]], begin: int, end: int) -> array[T]:
        """A copy of a part of `times` or `values`."""
        first = self._block_of(begin)
        found = column[first][begin - self.starts[first] : max(end - self.starts[first], 0)]
        for block in range(first + 1, self._block_of(end) + 1):
            found.extend(column[block][: end - self.starts[block]])
        return found

    def append(self, time_ms: int, value: float) -> None:
        if self.count - self.starts[-1] >= BLOCK_SAMPLES:
            self._split(len(self.starts) - 1, self.count - self.starts[-1])
        append_sample(self.times[-1], self.values[-1], time_ms, value)
        self.count += 1
        self.last_ms = time_ms
        self.last_value = value

    def replace(self, place: int, value: float) -> None:
        block = self._block_of(place)
        self.values[block][place - self.starts[block]] = value
        if place == self.count - 1:
            self.last_value = value

    def insert(self, place: int, time_ms: int, value: float) -> None:
        """Insert a sample before the one at `place`."""
        block = self._block_of(place)
        self.times[block].insert(place - self.starts[block], time_ms)
        self.values[block].insert(place - self.starts[block], value)
        self.count += 1
        for later in range(block + 1, len(self.starts)):
            self.starts[later] = self.starts[later] + 1
        if len(self.times[block]) >= 2 * BLOCK_SAMPLES:
            self._split(block, BLOCK_SAMPLES)

    def _split(self, block: int, size: int) -> None:
        """Keep `size` samples in a block, and move the others to a new one.  The copies have no spare room."""
        times, values = self.times[block], self.values[block]
        self.times[block : block + 1] = [times[:size], times[size:]]
        self.values[block : block + 1] = [values[:size], values[size:]]
        self.starts.insert(block + 1, self.starts[block] + size)

    def delete(self, begin: int, end: int) -> None:
        """Delete the samples from `begin` to before `end`, at least one."""
        first, last = self._block_of(begin), self._block_of(end - 1)
        kept_times = self.times[first][: begin - self.starts[first]] + self.times[last][end - self.starts[last] :]
        kept_values = self.values[first][: begin - self.starts[first]] + self.values[last][end - self.starts[last] :]
        is_dropped = len(kept_times) == 0 and end - begin < self.count
        self.times[first : last + 1] = [] if is_dropped else [kept_times]
        self.values[first : last + 1] = [] if is_dropped else [kept_values]
        self._renumber(first)
        if len(kept_times) >= 2 * BLOCK_SAMPLES:
            self._split(first, len(kept_times) // 2)

    def _renumber(self, first: int) -> None:
        """Count the samples again after the blocks from `first` on have changed."""
        self.count = self.starts[first]
        del self.starts[first:]
        for block in range(first, len(self.times)):
            self.starts.append(self.count)
            self.count += len(self.times[block])
        self.last_ms = self.times[-1][-1] if self.count > 0 else 0
        self.last_value = self.values[-1][-1] if self.count > 0 else 0.0
