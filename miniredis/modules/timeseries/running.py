"""The running aggregate of a compaction rule's open bucket, as RDB files have it.

A rule usually computes a bucket from the samples of its source.  It keeps a running aggregate instead while these would
give another result: in the bucket in which it was created, and after loading a file of Redis, which deletes samples
beyond the retention even if their bucket is still open.
"""

import sys
from math import isfinite, isnan
from typing import Final

from miniredis.modules.timeseries.aggregates import TWA, spread

LARGEST: Final = sys.float_info.max
EXTREMES: Final = (b"min", b"max", b"range")


class Running:
    """The aggregate `name` of the bucket from `begin_ms` to before `end_ms`; only the sums that it needs are valid."""

    def __init__(self, name: bytes, begin_ms: int, end_ms: int) -> None:
        self.name = name
        self.begin_ms = begin_ms
        self.end_ms = end_ms
        self.count = 0
        self.total = self.squares = self.first = 0.0
        self.low, self.high = LARGEST, -LARGEST
        #: The last sample, which may be before the bucket; -1 without one.
        self.last_ms = -1
        self.last = 0.0
        #: For a time-weighted average: whether a sample precedes the bucket, and the area from `from_ms` to `last_ms`.
        self.has_before = False
        self.from_ms = 0
        self.area = 0.0

    def _counts(self, value: float) -> bool:
        return self.name == b"countall" or isnan(value) == (self.name == b"countnan")

    def add(self, time_ms: int, value: float) -> None:
        """Add a sample that is later than all others."""
        if not self._counts(value):
            return
        if time_ms < self.begin_ms:
            self.has_before = True
        else:
            if self.count > 0:
                self.area += (self.last + value) * (time_ms - self.last_ms) / 2.0
            elif self.has_before:
                self.first, self.from_ms = value, self.begin_ms
                self.area = (self._between(time_ms, value, self.begin_ms) + value) * (time_ms - self.begin_ms) / 2.0
            else:
                self.first, self.from_ms = value, time_ms
            self.amend(value, 1)
        self.last_ms, self.last = time_ms, value

    def add_all(self, times: list[int], values: list[float]) -> None:
        for at in range(len(times)):
            self.add(times[at], values[at])

    def amend(self, value: float, times: int) -> None:
        """Count a value once more, or with -1 once less, whatever its time.  An extreme cannot be taken back."""
        if self._counts(value):
            self.count += times
            self.total += times * value
            self.squares += times * value * value
            self.low, self.high = min(self.low, value), max(self.high, value)

    def _between(self, next_ms: int, next_value: float, time_ms: int) -> float:
        """Interpolate between the last sample and the next."""
        return self.last + (time_ms - self.last_ms) * (next_value - self.last) / max(next_ms - self.last_ms, 1)

    def result(self, next_ms: int, next_value: float) -> float | None:
        """None without samples.  The arguments are the last sample of the series, which may follow the bucket."""
        name = self.name
        if self.count <= 0:
            return None
        if name == TWA:
            area, to_ms = self.area, self.last_ms
            if next_ms >= self.end_ms and not isnan(next_value):
                area += (self._between(next_ms, next_value, self.end_ms) + self.last) * (self.end_ms - to_ms) / 2.0
                to_ms = self.end_ms
            return self.last if to_ms == self.from_ms else area / (to_ms - self.from_ms)
        if name in EXTREMES:
            return self.low if name == b"min" else self.high if name == b"max" else self.high - self.low
        if name.startswith((b"std", b"var")):
            return spread(name, self.count, self.total, self.squares)
        return self.total / self.count if name == b"avg" else self.fields()[0]

    def fields(self) -> list[float]:
        """The numbers in a file, except those of a time-weighted average after its area."""
        name, count = self.name, float(self.count)
        if name in EXTREMES:
            return [self.high, self.low]
        if name.startswith((b"std", b"var")):
            return [self.total, self.squares, count]
        if name == b"avg":
            return [self.total, count, 0.0]
        if name == b"first":
            return [self.first, float(count == 0)]
        if name == b"last":
            return [self.last if self.count > 0 else 0.0]
        return [self.area if name == TWA else self.total if name == b"sum" else count]

    def take_fields(self, fields: list[float]) -> bool:
        """The reverse of `fields`; False if they are of no use, as after an overflow."""
        name = self.name
        if not all(map(isfinite, fields)) or (name == b"avg" and any(fields[2:])):
            return False
        self.total = self.first = self.last = self.area = fields[0]
        if name in EXTREMES:
            self.high, self.low = fields[0], fields[1]
            self.count = int(self.high > -LARGEST or self.low < LARGEST)
        elif name.startswith((b"std", b"var")):
            self.squares, self.count = fields[1], int(fields[2])
        elif name == b"first":
            self.count = int(not any(fields[1:]))
        else:
            self.count = int(fields[1]) if name == b"avg" else int(fields[0]) if name.startswith(b"count") else 1
        return True
