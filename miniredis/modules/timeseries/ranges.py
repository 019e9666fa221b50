"""Read the samples of one series in a time range, with filters and aggregation."""

from __future__ import annotations

from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Iterator
from itertools import islice
from typing import Final

from miniredis.modules.api import Context
from miniredis.modules.timeseries.aggregates import TWA, Samples, bucket_of
from miniredis.modules.timeseries.series import Series, has_samples, problem
from miniredis.modules.timeseries.span import RangeOptions

#: The limit for the buckets of one reply with EMPTY.
MAX_BUCKETS: Final = 1_000_000
#: A time with its value, or with the value of each aggregate.
Sample = tuple[int, list[float]]


def samples_of(ctx: Context, key: bytes, series: Series, span: RangeOptions, is_reverse: bool) -> list[Sample]:
    """The samples that TS.RANGE or TS.REVRANGE replies."""
    if span.latest:
        series = with_latest(ctx, key, series)
    found = _bucketed(series, span, is_reverse) if span.aggregates else _plain(series, span, is_reverse)
    return list(found if span.most < 0 else islice(found, span.most))


def with_latest(ctx: Context, key: bytes, series: Series) -> Series:
    """The series with the open bucket of the rule that fills it, which the rule has not written yet."""
    source = ctx.db.peek(series.source) if series.source else None
    if not isinstance(source, Series):
        return series
    for rule in source.rules:
        latest = source.open_bucket(rule) if rule.target == key else None
        if latest is not None and latest[0] >= series.last_ms():
            twin = series.copy()
            twin.put(latest[0], latest[1], b"last")
            return twin
    return series


def _plain(series: Series, span: RangeOptions, is_reverse: bool) -> Iterator[Sample]:
    if span.times is None:
        # Values are tested only as far as COUNT lets the caller read.
        chosen, (begin, end) = series.samples(), series.places(span.first_ms, span.last_ms)
    else:
        chosen, begin, end = _chosen(series, span)
    bounds = span.bounds
    for place in range(end - 1, begin - 1, -1) if is_reverse else range(begin, end):
        if bounds is None or bounds[0] <= chosen.values[place] <= bounds[1]:
            yield chosen.times[place], [chosen.values[place]]


def _chosen(series: Series, span: RangeOptions, with_neighbours: bool = False) -> tuple[Samples, int, int]:
    """The samples that pass the filters, and the indexes where the range begins and ends.

    `with_neighbours` includes the samples outside of the range.
    """
    begin, end = series.places(span.first_ms, span.last_ms)
    first, last = series.places(0, series.last_ms()) if with_neighbours else (begin, end)
    if span.times is None and span.bounds is None:
        if with_neighbours and first > 0:
            # Samples older than the retention do not count as neighbours.
            return Samples(series.times[first:], series.values[first:]), begin - first, end - first
        return series.samples(), begin, end
    times, values = array("q"), array("d")
    if span.times is None:
        places: list[int] | range = range(first, last)
    else:
        near = [bisect_left(series.times, time_ms, first, last) for time_ms in span.times]
        places = [
            place for place, time_ms in zip(near, span.times, strict=True)
            if place < last and series.times[place] == time_ms
        ]  # fmt: skip
    low, high = span.bounds or (0.0, 0.0)
    for place in places:
        value = series.values[place]
        if span.bounds is None or low <= value <= high:
            times.append(series.times[place])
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
        shown_ms = max(begin_ms, 0)
        if span.shown_at != b"-":
            shown_ms += self._length if span.shown_at == b"+" else self._length // 2
        return shown_ms, values


def _bucketed(series: Series, span: RangeOptions, is_reverse: bool) -> Iterator[Sample]:
    buckets = _Buckets(series, span, is_reverse)
    for bucket in buckets.filled() if span.fills else buckets.with_samples():
        sample = buckets.sample_of(*bucket)
        if sample is not None:
            yield sample
