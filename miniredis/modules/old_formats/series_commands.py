"""Replays the time series commands of miniredis 0.1 by its rules.

There a new rule also covered the samples that its open bucket had already, a rule survived the renaming of its source,
samples were deleted as soon as they left the retention, the last of two options counted, and variances and
time-weighted averages had other formulas.
"""

from bisect import bisect_left
from contextlib import suppress
from itertools import pairwise
from math import isnan, nan, sqrt
from typing import Final

from miniredis.modules.api import NOTIFY_MODULE, Context, write_value
from miniredis.modules.timeseries.aggregates import AGGREGATES, TWA, Samples, with_neighbours
from miniredis.modules.timeseries.options import apply_in_order
from miniredis.modules.timeseries.rules import Rule
from miniredis.modules.timeseries.series import Series, no_series
from miniredis.resp.errors import ReplyError
from miniredis.resp.replies import OK


def _existing(ctx: Context, key: bytes) -> Series:
    series = write_value(ctx, key, Series)
    if series is None:
        raise no_series()
    series.name = key
    return series


def _store(ctx: Context, event: bytes, series: Series) -> object:
    for rule in series.rules:
        rule.open_ms = rule.bucket_of(series.last_ms()) if series.blocks.count else -1
        rule.running = None
    ctx.db.put(series.name, series)
    ctx.changed(NOTIFY_MODULE, event, series.name)
    return OK


def _write(ctx: Context, series: Series, rule: Rule, begin_ms: int) -> None:
    """Write one bucket; a rule ends when it finds that its target is gone."""
    target = ctx.db.lookup_write(rule.target)
    if not isinstance(target, Series) or not target.source:
        series.rules.remove(rule)
        return
    target.source = series.name
    value = _aggregate(series, rule.aggregate, begin_ms, rule.end_of(begin_ms))
    if isnan(value):
        target.remove(begin_ms, begin_ms)
    else:
        with suppress(ReplyError):  # the bucket is older than the retention of the target
            target.put(begin_ms, value, b"last")
    target.trim(at_once=True)
    target.name = rule.target
    _store(ctx, b"ts.add:dest", target)


def _aggregate(series: Series, name: bytes, begin_ms: int, end_ms: int) -> float:
    """NaN if the bucket has no value."""
    blocks = series.blocks
    samples, first, end = with_neighbours(blocks, blocks.find(begin_ms), blocks.find(end_ms))
    if name == TWA:
        return _time_weighted(samples, first, end, begin_ms, end_ms)
    values = samples.values[first:end]
    if not values:
        return nan
    if name == b"sum":
        return sum(values)
    mean = sum(values) / len(values)
    if name.startswith((b"std", b"var")):
        count = len(values) - name.endswith(b".s")
        variance = sum((value - mean) * (value - mean) for value in values) / count if count else 0.0
        return sqrt(variance) if name.startswith(b"std") else variance
    return mean if name == b"avg" else AGGREGATES[name](values)


def _time_weighted(samples: Samples, first: int, end: int, begin_ms: int, end_ms: int) -> float:
    times, values = samples.times, samples.values

    def between(after: int, time_ms: int) -> tuple[int, float]:
        rise, run = values[after] - values[after - 1], times[after] - times[after - 1]
        return time_ms, values[after - 1] + rise * (time_ms - times[after - 1]) / run

    points = list(zip(times[first:end], values[first:end], strict=True))
    if 0 < first < len(times) and times[first] > begin_ms:
        points.insert(0, between(first, begin_ms))
    if 0 < end < len(times):
        points.append(between(end, end_ms))
    if len(points) < 2:
        return points[0][1] if points else nan
    area = sum((one[1] + other[1]) * (other[0] - one[0]) / 2 for one, other in pairwise(points))
    return area / (points[-1][0] - points[0][0])


def _alter(ctx: Context, argv: list[bytes]) -> object:
    series = _existing(ctx, argv[1])
    apply_in_order(series, argv[2:])
    series.trim(at_once=True)
    return _store(ctx, b"ts.alter", series)


def _add(ctx: Context, argv: list[bytes]) -> object:
    """It logged each sample as TS.ADD key time value ON_DUPLICATE policy."""
    series = _existing(ctx, argv[1])
    time_ms, before_ms = int(argv[2]), series.last_ms()
    rules = series.rules[:] if series.blocks.count else []
    series.put(time_ms, float(argv[3]), argv[-1].lower())
    for rule in rules:
        if rule.bucket_of(time_ms) != rule.bucket_of(before_ms):
            _write(ctx, series, rule, rule.bucket_of(min(time_ms, before_ms)))
    series.trim(at_once=True)
    return _store(ctx, b"ts.add", series)


def _delete(ctx: Context, argv: list[bytes]) -> object:
    series = _existing(ctx, argv[1])
    last_ms = series.last_ms()
    begin, end = series.places(int(argv[2]), int(argv[3]))
    gone = series.blocks.between(begin, end)[0]
    if gone:
        series.remove(gone[0], gone[-1])
    for rule in series.rules[:]:
        buckets = sorted({rule.bucket_of(time_ms) for time_ms in gone})
        for begin_ms in buckets[: bisect_left(buckets, rule.bucket_of(last_ms))]:
            if rule in series.rules:
                _write(ctx, series, rule, begin_ms)
    return _store(ctx, b"ts.del", series)


def _create_rule(ctx: Context, argv: list[bytes]) -> object:
    source, target = _existing(ctx, argv[1]), _existing(ctx, argv[2])
    bucket_ms = int(argv[5])
    source.rules.append(Rule(argv[2], argv[4].lower(), bucket_ms, int(argv[6]) % bucket_ms if argv[6:] else 0))
    target.source = argv[1]
    _store(ctx, b"ts.createrule:src", source)
    return _store(ctx, b"ts.createrule:dest", target)


def _delete_rule(ctx: Context, argv: list[bytes]) -> object:
    source = _existing(ctx, argv[1])
    source.rules = [rule for rule in source.rules if rule.target != argv[2]]
    target = ctx.db.lookup_write(argv[2])
    if isinstance(target, Series):
        target.source = b""
        ctx.changed(NOTIFY_MODULE, b"ts.deleterule:dest", argv[2])
    return _store(ctx, b"ts.deleterule:src", source)


COMMANDS: Final = {
    b"ts.alter": _alter,
    b"ts.add": _add,
    b"ts.del": _delete,
    b"ts.createrule": _create_rule,
    b"ts.deleterule": _delete_rule,
}
