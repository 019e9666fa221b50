"""The samples of a series in order of time, in the compressed chunks of gorilla.py.

Appending a sample or replacing the last one takes constant time.  Any other change encodes the rest of one chunk again.
"""

from array import array
from bisect import bisect_left, bisect_right
from typing import Final

from miniredis.modules.timeseries.gorilla import (
    MARKS_AT,
    SEGMENT_SAMPLES,
    STATE,
    chunk_append,
    chunk_cut,
    chunk_extend,
    chunk_samples,
    new_chunk,
    saved_fields,
    shift_starts,
)

#: The memory of a chunk besides its bytes: their object, its start, and its item in the list.
CHUNK_OVERHEAD: Final = 96
#: After this many late samples side by side, the rest of their chunk becomes a chunk of its own, which further samples
#: of that backfill do not encode again.  One that runs backwards fills that rest itself, so it waits for more samples.
BACKFILL_RUN: Final = 32
BACKWARDS_REST: Final = 256


def _mark_ms(chunk: bytearray, segment: int) -> int:
    return int(STATE.unpack_from(chunk, MARKS_AT + segment * STATE.size)[0])


def _first_ms(chunk: bytearray) -> int:
    return _mark_ms(chunk, 0)


class SampleBlocks:
    """A *place* is the index of a sample among all.  No chunk is empty.  `size` is that of chunks that a change adds.

    native/timeseries/sample_view.h reads `chunks`, `starts` and `count`.
    """

    def __init__(self) -> None:
        self.chunks: list[bytearray] = []
        #: The place of each chunk's first sample.
        self.starts: array[int] = array("q")
        self.count = 0
        #: The last sample; 0 without one.
        self.last_ms = 0
        self.last_value = 0.0
        #: The memory of all chunks but the last, which alone grows.
        self._closed_bytes = 0
        #: No sample from this place on is before this time.
        self._known_place = 0
        self._known_ms = 0
        #: The place of the last late sample, and how many before it were its neighbours.
        self._late_place = 0
        self._late_run = 0

    def assign(self, times: array[int], values: array[float], size: int) -> None:
        """Fill blocks that are still empty."""
        self.adopt(_packed(times, values, 0, size))

    def adopt(self, chunks: list[bytearray]) -> None:
        """Fill blocks that are still empty with chunks.  Raises ValueError if they are out of order."""
        self.chunks = chunks
        for chunk in chunks:
            fields = saved_fields(chunk)
            if self.count > 0 and fields.first_ms <= self.last_ms:
                raise ValueError("the samples of a time series are out of order")
            self.starts.append(self.count)
            self.count += fields.samples
            self.last_ms = fields.last_ms
        self._closed_bytes = self._bytes_between(0, len(chunks))
        self._note_last()

    def copy(self) -> SampleBlocks:
        """The copy shares all chunks but the last, since only that one is changed in place."""
        twin = SampleBlocks()
        twin.chunks = self.chunks[:-1] + [bytearray(chunk) for chunk in self.chunks[-1:]]
        twin.starts, twin.count, twin._closed_bytes = self.starts[:], self.count, self._closed_bytes
        twin.last_ms, twin.last_value = self.last_ms, self.last_value
        return twin

    def memory(self) -> int:
        if self.count == 0:
            return 0
        growing = len(self.chunks[-1])
        return self._closed_bytes + growing + growing // 2 + CHUNK_OVERHEAD  # its memory doubles when it is used up

    def _bytes_between(self, first: int, end: int) -> int:
        """The part of `_closed_bytes` that these chunks have."""
        return sum([len(chunk) + CHUNK_OVERHEAD for chunk in self.chunks[first : min(end, len(self.chunks) - 1)]])

    # -- reading

    def find(self, time_ms: int) -> int:
        """The place of the first sample at or after a time."""
        if self.count == 0 or time_ms > self.last_ms:
            return self.count
        index = bisect_left(self.chunks, time_ms, key=_first_ms) - 1
        if index < 0:
            return 0
        chunk, start = self.chunks[index], self.starts[index]
        segment, later = 0, (self._end_of(index) - start - 1) // SEGMENT_SAMPLES + 1
        while later - segment > 1:
            middle = (segment + later) // 2
            if _mark_ms(chunk, middle) < time_ms:
                segment = middle
            else:
                later = middle
        return start + segment * SEGMENT_SAMPLES + bisect_left(array("q", chunk_samples(chunk, segment)[0]), time_ms)

    def _chunk_of(self, place: int) -> int:
        return len(self.starts) - 1 if place >= self.starts[-1] else bisect_right(self.starts, place) - 1

    def _end_of(self, index: int) -> int:
        return self.starts[index + 1] if index + 1 < len(self.starts) else self.count

    def time_at(self, place: int) -> int:
        if place == 0:
            return _first_ms(self.chunks[0])
        return self.last_ms if place == self.count - 1 else self.between(place, place + 1)[0][0]

    def value_at(self, place: int) -> float:
        return self.last_value if place == self.count - 1 else self.between(place, place + 1)[1][0]

    def is_before(self, place: int, time_ms: int) -> bool:
        """Whether a sample is before a time.  It seldom decodes while both grow, as they do for a retention."""
        if place < self._known_place or time_ms > self._known_ms:
            self._known_place, self._known_ms = place, self.time_at(place)
        return self._known_ms < time_ms

    def segment_at(self, place: int) -> tuple[int, array[int], array[float]]:
        """The first place, the times and the values of the samples that are decoded together with one."""
        index = self._chunk_of(place)
        offset = place - self.starts[index]
        times, values = chunk_samples(self.chunks[index], offset // SEGMENT_SAMPLES)
        return place - offset % SEGMENT_SAMPLES, array("q", times), array("d", values)

    def between(self, begin: int, end: int) -> tuple[array[int], array[float]]:
        """A copy of the times and values from `begin` to before `end`."""
        times: array[int] = array("q")
        values: array[float] = array("d")
        while begin < end:
            first, some_times, some_values = self.segment_at(begin)
            times.extend(some_times[begin - first : end - first])
            values.extend(some_values[begin - first : end - first])
            begin = first + len(some_times)
        return times, values

    # -- changing

    def append(self, time_ms: int, value: float, size: int) -> None:
        if self.count == 0 or not chunk_append(self.chunks[-1], time_ms, value):
            if self.count > 0:
                self.chunks[-1] = bytearray(self.chunks[-1])  # without the room that it reserved for growth
                self._closed_bytes += len(self.chunks[-1]) + CHUNK_OVERHEAD
            self.chunks.append(new_chunk(size))
            self.starts.append(self.count)
            chunk_append(self.chunks[-1], time_ms, value)
        self.count += 1
        self.last_ms = time_ms
        self.last_value = value

    def replace(self, place: int, value: float, size: int) -> None:
        if place == self.count - 1 and place > self.starts[-1]:
            chunk_cut(self.chunks[-1], place - self.starts[-1])
            self.count -= 1
            self.append(self.last_ms, value, size)
        else:
            times, values = self.between(place, self._end_of(self._chunk_of(place)))
            values[0] = value
            self._rewrite(place, place + len(times), times, values, size)

    def insert(self, place: int, time_ms: int, value: float, size: int) -> None:
        """Insert a sample before the one at `place`."""
        end = self._end_of(self._chunk_of(max(place - 1, 0)))  # between two chunks, appending to the first is cheaper
        times, values = self.between(place, end)
        times.insert(0, time_ms)
        values.insert(0, value)
        step, self._late_place = place - self._late_place, place
        self._late_run = self._late_run + 1 if 0 <= step <= 1 else 0
        splits = self._late_run >= BACKFILL_RUN and end - place >= (1 if step == 1 else BACKWARDS_REST)
        if splits:
            self._late_run = 0
        self._rewrite(place, end, times, values, size, splits)
        if place <= self._known_place:
            self._known_place += 1

    def delete(self, begin: int, end: int, size: int) -> None:
        """Delete the samples from `begin` to before `end`, at least one."""
        chunk_end = self._end_of(self._chunk_of(end - 1))
        times, values = self.between(end, chunk_end)
        self._rewrite(begin, chunk_end, times, values, size)
        self._known_place = self._known_ms = 0

    def _rewrite(
        self, begin: int, end: int, times: array[int], values: array[float], size: int, splits: bool = False
    ) -> None:
        """Replace the samples from `begin` to before `end`, where a chunk ends; `splits`: also after the first."""
        first, later = self._chunk_of(min(begin, end - 1)), self._chunk_of(end - 1) + 1
        start, added = self.starts[first], len(times) - (end - begin)
        chunk = bytearray(self.chunks[first])
        chunk_cut(chunk, begin - start)
        done = chunk_extend(chunk, times, values, 0, 1 if splits else len(times))
        count = begin - start + done
        if done < len(times) and later < len(self.chunks) and count > 1 and not splits:
            # Split it in halves: else each further late sample would push one out into a chunk of its own.
            half = count // 2
            if half < begin - start:
                early_times, early_values = self.between(start + half, begin)
                times, values, done = early_times + times, early_values + values, 0
            else:
                done -= count - half
            chunk_cut(chunk, half)
            count = half
        chunks = ([bytearray(chunk)] if count > 0 else []) + _packed(times, values, done, size)
        starts: array[int] = array("q", [start] if chunks else [])
        for each in chunks[:-1]:
            starts.append(starts[-1] + saved_fields(each).samples)
        has_last = later == len(self.chunks)
        # The chunk before these becomes the last if they all go.
        self._closed_bytes -= self._bytes_between(max(first - 1, 0), later)
        self.chunks[first:later] = chunks
        self._closed_bytes += self._bytes_between(max(first - 1, 0), first + len(chunks))
        shift_starts(self.starts, later, added)
        self.starts[first:later] = starts
        self.count += added
        if not chunks and 0 < first == len(self.chunks):
            self.chunks[-1] = bytearray(self.chunks[-1])  # a copy may share it
        if has_last:
            self._note_last()

    def _note_last(self) -> None:
        self.last_ms, self.last_value = 0, 0.0
        if self.count > 0:
            fields = saved_fields(self.chunks[-1])
            self.last_ms, self.last_value = fields.last_ms, array("d", array("Q", [fields.last_value]).tobytes())[0]


def _packed(times: array[int], values: array[float], start: int, size: int) -> list[bytearray]:
    """The samples from `start` on as chunks."""
    chunks: list[bytearray] = []
    while start < len(times):
        chunk = new_chunk(size)
        start = chunk_extend(chunk, times, values, start, len(times))
        chunks.append(bytearray(chunk))
    return chunks
