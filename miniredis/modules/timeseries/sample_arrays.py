"""Samples in order of time: the times in one array and the values in another."""

from __future__ import annotations

from array import array
from bisect import bisect_left
from typing import Final

#: Up to this many samples are inserted one by one, which moves less memory than building the arrays again.
MAX_INSERTED: Final = 4


class SampleArrays:
    """Samples with different times."""

    __slots__ = ("times", "values")

    def __init__(self) -> None:
        self.times: array[int] = array("q")
        self.values: array[float] = array("d")

    def insert(self, place: int, time_ms: int, value: float) -> None:
        self.times.insert(place, time_ms)
        self.values.insert(place, value)

    def between(self, first_ms: int, end_ms: int) -> SampleArrays:
        """A copy of the samples from `first_ms` to before `end_ms`."""
        first, end = bisect_left(self.times, first_ms), bisect_left(self.times, end_ms)
        found = SampleArrays()
        found.times, found.values = self.times[first:end], self.values[first:end]
        return found

    def merge(self, other: SampleArrays) -> int:
        """Add samples whose times are not among these; return the first index that has changed."""
        first = bisect_left(self.times, other.times[0]) if other.times else len(self.times)
        if len(other.times) <= MAX_INSERTED:
            for time_ms, value in zip(other.times, other.values, strict=True):
                self.insert(bisect_left(self.times, time_ms), time_ms, value)
            return first
        times, values = self.times[first:], self.values[first:]
        del self.times[first:]
        del self.values[first:]
        done = 0
        for time_ms, value in zip(other.times, other.values, strict=True):
            place = bisect_left(times, time_ms, done)
            self.times += times[done:place]
            self.values += values[done:place]
            self.times.append(time_ms)
            self.values.append(value)
            done = place
        self.times += times[done:]
        self.values += values[done:]
        return first
