"""Aggregate the samples of a time bucket, for TS.RANGE and compaction rules."""

from array import array
from bisect import bisect_left
from collections.abc import Callable, Sequence
from functools import partial, reduce
from math import isinf, isnan, nan, sqrt
from operator import add
from typing import Final

from miniredis.modules.timeseries.blocks import SampleBlocks
from miniredis.native import from_native

#: The time-weighted average, which also needs the samples before and after a bucket.
TWA: Final = b"twa"
LAST: Final = b"last"


def _added(values: Sequence[float]) -> float:
    """Add the values one by one, as Redis does; `sum` would compensate for rounding errors."""
    return reduce(add, values, 0.0)


def _average(values: Sequence[float]) -> float:
    total = _added(values)
    return _added([value / len(values) for value in values]) if isinf(total) else total / len(values)


def spread(name: bytes, number: int, total: float, squares: float) -> float:
    """One of std.p, std.s, var.p and var.s, from the number of values, their sum and the sum of their squares."""
    count = float(number)
    mean = total / count
    # A product that is too large is infinite, whereas ** raises an exception.
    variance = (squares - 2 * total * total / count + mean * mean * count) / count
    if name.endswith(b".s"):
        variance = 0.0 if count == 1 else variance * count / (count - 1)
    return variance if name.startswith(b"var") else sqrt(variance) if variance >= 0 else nan


def _spread_of(name: bytes, values: Sequence[float]) -> float:
    return spread(name, len(values), _added(values), _added([value * value for value in values]))


#: The functions receive the values that are not NaN, at least one.  The order is that of the aggregates' numbers in RDB
#: data.
AGGREGATES: Final[dict[bytes, Callable[[Sequence[float]], float]]] = {
    b"min": min,
    b"max": max,
    b"sum": _added,
    b"avg": _average,
    b"count": lambda values: float(len(values)),
    b"first": lambda values: values[0],
    LAST: lambda values: values[-1],
    b"range": lambda values: max(values) - min(values),
    **{name: partial(_spread_of, name) for name in (b"std.p", b"std.s", b"var.p", b"var.s")},
    TWA: lambda values: nan,
    b"countnan": lambda values: 0.0,
    b"countall": lambda values: float(len(values)),
}
NAMES: Final = list(AGGREGATES)
#: Aggregates that are 0 for a bucket without samples.
COUNTING: Final = (b"sum", b"count", b"countnan", b"countall")
#: Aggregates that GROUPBY cannot use as reducers.
NOT_REDUCING: Final = (b"first", LAST, TWA)


def reduced(name: bytes, values: Sequence[float]) -> float:
    """Aggregate values that may include NaN; nan if the aggregate is undefined."""
    numbers = [value for value in values if value == value]
    if name == b"countall":
        return float(len(values))
    if name == b"countnan":
        return float(len(values) - len(numbers))
    if not numbers:
        return 0.0 if name == b"count" else nan
    return AGGREGATES[name](numbers)


def has_samples(values: array[float], aggregate: bytes) -> bool:
    """Whether the values include one that the aggregate counts."""
    if aggregate == b"countall":
        return len(values) > 0
    if aggregate == b"countnan":
        return any(map(isnan, values))
    return not all(map(isnan, values))


def bucket_of(time_ms: int, bucket_ms: int, align_ms: int) -> int:
    """The start of the bucket that contains a time; it may be negative."""
    return time_ms - (time_ms - align_ms) % bucket_ms


class Samples:
    """Times in ascending order, with their values."""

    def __init__(self, times: array[int], values: array[float]) -> None:
        self.times = times
        self.values = values

    def before(self, place: int) -> int:
        """The index of the last sample before `place` that is not NaN, or -1."""
        place -= 1
        while place >= 0 and isnan(self.values[place]):
            place -= 1
        return place

    def after(self, place: int) -> int:
        """The index of the first sample from `place` on that is not NaN, or -1."""
        while place < len(self.times) and isnan(self.values[place]):
            place += 1
        return place if place < len(self.times) else -1

    def aggregate(
        self, name: bytes, first: int, end: int, begin_ms: int, end_ms: int, backwards: bool = False
    ) -> float:
        """Aggregate the samples from index `first` to before `end`, in a bucket from `begin_ms` to `end_ms`.

        `backwards` processes them in reverse order, which can change the last digits of the result.  The result is nan
        if the aggregate is undefined.
        """
        values: Sequence[float] = self.values[first:end]
        if name in (b"countall", b"countnan"):
            return reduced(name, values)
        if name == TWA:
            return self._time_weighted(first, end, begin_ms, end_ms, backwards)
        if any(map(isnan, values)):
            values = [value for value in values if value == value]
        if not values:
            return self.of_none(name, first, begin_ms, end_ms)
        return AGGREGATES[name](values[::-1] if backwards and name not in (b"first", LAST) else values)

    def of_none(self, name: bytes, place: int, begin_ms: int, end_ms: int) -> float:
        """The aggregate of a bucket without samples; `place` is the index of the next sample."""
        if name in COUNTING:
            return 0.0
        before = self.before(place)
        if name == LAST:
            return self.values[before] if before >= 0 else nan
        after = self.after(place)
        if name != TWA or before < 0 or after < 0:
            return nan
        return (self._between(before, after, begin_ms) + self._between(before, after, end_ms)) / 2.0

    def _between(self, one: int, other: int, time_ms: int) -> float:
        """Interpolate linearly between two samples."""
        first_ms, value = self.times[one], self.values[one]
        return value + (time_ms - first_ms) * (self.values[other] - value) / (self.times[other] - first_ms)

    def _time_weighted(self, first: int, end: int, begin_ms: int, end_ms: int, backwards: bool) -> float:
        """The time-weighted average: the area below the line through the samples, divided by its length in time."""
        places = [place for place in range(first, end) if self.values[place] == self.values[place]]
        if not places:
            return self.of_none(TWA, first, begin_ms, end_ms)
        times, values = self.times, self.values
        areas = [
            (values[one] + values[other]) * (times[other] - times[one]) / 2.0
            for one, other in zip(places, places[1:], strict=False)
        ]
        from_ms, to_ms = times[places[0]], times[places[-1]]
        before, after = self.before(first), self.after(end)
        if before >= 0:
            value = self._between(before, places[0], begin_ms)
            areas.insert(0, (value + values[places[0]]) * (from_ms - begin_ms) / 2.0)
            from_ms = begin_ms
        if after >= 0:
            value = self._between(places[-1], after, end_ms)
            areas.append((value + values[places[-1]]) * (end_ms - to_ms) / 2.0)
            to_ms = end_ms
        if from_ms == to_ms:
            return values[places[0] if backwards else places[-1]]
        return _added(areas[::-1] if backwards else areas) / (to_ms - from_ms)

    def find(self, time_ms: int, start: int = 0) -> int:
        """The index of the first sample at or after a time."""
        return bisect_left(self.times, time_ms, start)


def copied(blocks: SampleBlocks, begin: int, end: int) -> Samples:
    return Samples(*blocks.between(begin, end))


def with_neighbours(blocks: SampleBlocks, begin: int, end: int, lowest: int = 0) -> tuple[Samples, int, int]:
    """A copy of the samples from `begin` to before `end`, and where they begin and end in it.

    On both sides it reaches to the next sample that is not NaN, but not below the place `lowest`.
    """
    first, last = max(begin - 1, lowest), end
    while first > lowest and isnan(blocks.value_at(first)):
        first -= 1
    while last < blocks.count and isnan(blocks.value_at(last)):
        last += 1
    return copied(blocks, first, min(last + 1, blocks.count)), begin - first, end - first


def aggregate_bucket_in_python(blocks: SampleBlocks, name: bytes, begin_ms: int, end_ms: int) -> float | None:
    """The aggregate of a bucket, which may be NaN; None if it has no samples."""
    first = blocks.find(begin_ms)
    samples, begin, end = with_neighbours(blocks, first, max(blocks.find(end_ms), first))
    if not has_samples(samples.values[begin:end], name):
        return None
    return samples.aggregate(name, begin, end, begin_ms, end_ms)


#: For times that fit 63 bits.
aggregate_bucket: Final[Callable[[SampleBlocks, bytes, int, int], float | None]] = from_native(
    "ranges", "aggregate_bucket", aggregate_bucket_in_python
)
