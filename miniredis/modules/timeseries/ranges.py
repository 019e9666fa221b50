"""Read the samples of series in a time range, with filters and aggregation.

native/timeseries/ranges.c does the same for the usual replies; the tests compare both.
"""

from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from typing import Final

from miniredis.modules.timeseries.aggregates import (
    TWA,
    Samples,
    bucket_of,
    has_samples,
    reduced,
    with_neighbours,
)
from miniredis.modules.timeseries.series import Series, problem
from miniredis.modules.timeseries.span import RangeOptions

#: The limit for the buckets of one reply with EMPTY.
MAX_BUCKETS: Final = 1_000_000
#: A time with its value, or with the value of each aggregate.
type Sample = tuple[int, list[float]]


def samples_of(series: Series, span: RangeOptions, most: int, *, is_reverse: bool) -> list[Sample]:
    """The samples that TS.RANGE or TS.REVRANGE replies; `most` is -1 for all."""
    found = _bucketed(series, span, is_reverse) if span.aggregates else _plain(series, span, is_reverse)
    return list(found if most < 0 else islice(found, most))


def reduced_samples(members: list[Series], span: RangeOptions, reducer: bytes, *, is_reverse: bool) -> list[Sample]:
    """Reduce several series to one: for each time the reducer combines their values."""
    return reduced_values((values_to_reduce(series, span) for series in members), span, reducer, is_reverse=is_reverse)


def values_to_reduce(series: Series, span: RangeOptions) -> list[tuple[int, float]]:
    return [(time_ms, values[0]) for time_ms, values in samples_of(series, span, -1, is_reverse=False)]


def reduced_values(
    members: Iterable[Iterable[tuple[int, float]]], span: RangeOptions, reducer: bytes, *, is_reverse: bool
) -> list[Sample]:
    by_time: dict[int, list[float]] = {}
    for values in members:
        for time_ms, value in values:
            by_time.setdefault(time_ms, []).append(value)
    times = sorted(by_time, reverse=is_reverse)
    shown = times if span.most < 0 else times[: span.most]
    return [(time_ms, [reduced(reducer, by_time[time_ms])]) for time_ms in shown]


def _plain(series: Series, span: RangeOptions, is_reverse: bool) -> Iterator[Sample]:
    """Values are tested only as far as COUNT lets the caller read."""
    places = _places(series, span, *series.places(span.first_ms, span.last_ms))
    for time_ms, value in _within_bounds(series, span, reversed(places) if is_reverse else places):
        yield time_ms, [value]


def _within_bounds(series: Series, span: RangeOptions, places: Iterable[int]) -> Iterator[tuple[int, float]]:
    """The samples at these places that FILTER_BY_VALUE allows.  They are decoded a segment at a time."""
    blocks = series.blocks
    first, (times, values) = 0, blocks.between(0, 0)
    for place in places:
        if not first <= place < first + len(times):
            first, times, values = blocks.segment_at(place)
        value = values[place - first]
        if span.bounds is None or span.bounds[0] <= value <= span.bounds[1]:
            yield times[place - first], value


def _places(series: Series, span: RangeOptions, first: int, end: int) -> Sequence[int]:
    """The places from `first` to before `end` that FILTER_BY_TS allows."""
    if span.times is None:
        return range(first, end)
    near = [(series.blocks.find(time_ms), time_ms) for time_ms in span.times]
    return [place for place, time_ms in near if first <= place < end and series.blocks.time_at(place) == time_ms]


def _chosen(series: Series, span: RangeOptions, needs_neighbours: bool) -> tuple[Samples, int, int]:
    """The samples that pass the filters, and the indexes where the range begins and ends.

    `needs_neighbours` includes the samples outside of the range, but not those older than the retention.
    """
    blocks = series.blocks
    begin, end = series.places(span.first_ms, span.last_ms)
    first, last = series.places(0, series.last_ms()) if needs_neighbours else (begin, end)
    if span.times is None and span.bounds is None:
        return with_neighbours(blocks, begin, end, first if needs_neighbours else 0)
    times, values = array("q"), array("d")
    for time_ms, value in _within_bounds(series, span, _places(series, span, first, last)):
        times.append(time_ms)
        values.append(value)
    return Samples(times, values), bisect_left(times, span.first_ms), bisect_right(times, span.last_ms)


class _Buckets:
    """The buckets of a range and their aggregates."""

    def __init__(self, series: Series, span: RangeOptions, is_reverse: bool) -> None:
        self._span = span
        self._is_reverse = is_reverse
        needs_more = span.fills or TWA in span.aggregates
        self._samples, self._begin, self._end = _chosen(series, span, needs_more)
        self._length = span.bucket_ms

    def _bucket_of(self, time_ms: int) -> int:
        return bucket_of(time_ms, self._length, self._span.align_ms)

    def with_samples(self) -> Iterator[tuple[int, int, int]]:
        """For each bucket with samples: its start time, the index of its first sample and the index after its last."""
        times = self._samples.times
        if self._is_reverse:
            end = self._end
            while end > self._begin:
                begin_ms = self._bucket_of(times[end - 1])
                first = bisect_left(times, begin_ms, self._begin, end)
                yield begin_ms, first, end
                end = first
            return
        first = self._begin
        while first < self._end:
            begin_ms = self._bucket_of(times[first])
            end = bisect_left(times, begin_ms + self._length, first, self._end)
            yield begin_ms, first, end
            first = end

    def filled(self) -> Iterator[tuple[int, int, int]]:
        """Yield every bucket of the range, including empty ones between samples.

        Empty buckets at the ends of the range are included if the series has samples beyond them.
        """
        times = self._samples.times
        if self._begin == self._end and not 0 < self._begin < len(times):
            return
        lowest = self._bucket_of(max(self._span.first_ms, times[0]))
        highest = self._bucket_of(min(self._span.last_ms, times[-1]))
        count = (highest - lowest) // self._length + 1
        if count <= 0:
            return
        if count > MAX_BUCKETS:
            raise problem(b"EMPTY would fill more than %d buckets" % MAX_BUCKETS)
        starts = range(lowest, highest + 1, self._length)
        for begin_ms in reversed(starts) if self._is_reverse else starts:
            first = bisect_left(times, begin_ms, self._begin, self._end)
            yield begin_ms, first, bisect_left(times, begin_ms + self._length, first, self._end)

    def sample_of(self, begin_ms: int, first: int, end: int) -> Sample | None:
        """The aggregates of a bucket; None if no aggregate has samples and empty buckets are not requested."""
        span, samples = self._span, self._samples
        numbers = samples.values[first:end]
        if not span.fills and not any(has_samples(numbers, name) for name in span.aggregates):
            return None
        from_ms = max(begin_ms, 0, span.first_ms)
        to_ms = min(begin_ms + self._length, span.last_ms)
        values = [
            samples.aggregate(name, first, end, from_ms, to_ms, self._is_reverse)
            if has_samples(numbers, name)
            else samples.of_none(name, first, from_ms, to_ms)
            for name in span.aggregates
        ]
        return max(begin_ms, 0) + span.shown_after_ms, values


def _bucketed(series: Series, span: RangeOptions, is_reverse: bool) -> Iterator[Sample]:
    buckets = _Buckets(series, span, is_reverse)
    for bucket in buckets.filled() if span.fills else buckets.with_samples():
        sample = buckets.sample_of(*bucket)
        if sample is not None:
            yield sample
