"""Update the target series of compaction rules after a change of their source series."""

from array import array
from bisect import bisect_left
from math import isfinite, isnan
from typing import Final

from miniredis.commands.context import Context
from miniredis.dispatch.contexts import engine_of
from miniredis.dispatch.routing import try_again
from miniredis.keyspace.effects import NOTIFY_MODULE
from miniredis.keyspace.slots import key_slot
from miniredis.modules.timeseries.aggregates import LAST, TWA
from miniredis.modules.timeseries.rules import OpenBucketCache, Rule
from miniredis.modules.timeseries.series import Series
from miniredis.resp.errors import ReplyError

#: A bucket of this length has its cache from the first sample on.  Shorter ones get it when LATEST reads them.
LONG_BUCKET_MS: Final = 3_600_000


def live_source(ctx: Context, key: bytes, series: Series) -> bytes:
    """The key of the series that fills this one; empty if it no longer does."""
    source = ctx.db.peek(series.source) if series.source else None
    return series.source if isinstance(source, Series) and any(rule.target == key for rule in source.rules) else b""


def live_rules(ctx: Context, key: bytes, series: Series) -> list[Rule]:
    """The rules whose target was neither deleted nor replaced."""
    live: list[Rule] = []
    for rule in series.rules:
        target = ctx.db.peek(rule.target)
        if isinstance(target, Series) and target.source == key:
            live.append(rule)
    return live


def demand_linked(ctx: Context, key: bytes, series: Series) -> None:
    """Refuse a write while a reshard may have the other series of a rule on another node: it would end the rule."""
    if ctx.db.slots is None or ctx.client.is_replaying or engine_of(ctx).admission.owns_slot_of(key):
        return
    for other in series.referring_keys():
        if key_slot(other) == key_slot(key) and not ctx.db.exists(other):
            raise try_again()


def prepare_write(ctx: Context, key: bytes, series: Series) -> None:
    """Raise any error of the linked series now, before the first change.  Those on disk are then in memory."""
    demand_linked(ctx, key, series)
    if ctx.db.table.backing is not None:
        for other in series.referring_keys():
            ctx.db.peek(other)


def clean(ctx: Context, key: bytes, series: Series) -> None:
    """Remove the rules and the source that are no longer in effect."""
    source, rules = live_source(ctx, key, series), live_rules(ctx, key, series)
    if series.name != key or series.source != source or len(series.rules) != len(rules):
        series.name, series.source, series.rules = key, source, rules
        ctx.changed_quietly(key, 0)


def compact(ctx: Context, series: Series, time_ms: int, value: float) -> None:
    """Write the buckets that a new last sample has completed."""
    for rule in series.rules:
        bucket_ms = rule.bucket_of(time_ms)
        if rule.open_ms < 0:
            rule.open_ms = bucket_ms
            rule.running = None if rule.counts_earlier or series.blocks.count == 1 else rule.new_running()
            rule.cache = _first_cache(series, rule) if series.blocks.count == 1 else None
        elif bucket_ms > rule.open_ms:
            _write_bucket(ctx, series, rule, rule.open_ms)
            rule.open_ms = bucket_ms
            rule.running, rule.cache = None, _first_cache(series, rule)
        cache = rule.cache
        if rule.running is not None:
            rule.running.add(time_ms, value)
        elif cache is not None and cache.end == series.blocks.count - 1:
            cache.running.add(time_ms, value)
            cache.end += 1


def _first_cache(series: Series, rule: Rule) -> OpenBucketCache | None:
    """For a bucket that begins with the last sample.  A time-weighted average would need the sample before it too."""
    if rule.bucket_ms < LONG_BUCKET_MS or rule.aggregate == TWA or series.source:
        return None
    return OpenBucketCache(rule.new_running(), series.blocks.count - 1)


def compact_late(ctx: Context, series: Series, time_ms: int, replaced: float | None) -> None:
    """Update the buckets of a sample that was inserted, or that has `replaced` a value."""
    for rule in series.rules:
        bucket_ms = rule.bucket_of(time_ms)
        running = rule.running
        if bucket_ms < rule.bucket_of(series.last_ms()):
            _write_bucket(ctx, series, rule, bucket_ms, _amended(ctx, series, rule, time_ms, replaced))
        elif running is None:
            rule.counts_earlier = True
        elif 0 < series.retention_ms < series.last_ms() - bucket_ms and rule.aggregate not in (TWA, LAST):
            # Samples of the bucket may be gone, so it cannot be computed again.
            if replaced is not None:
                running.amend(replaced, -1)
            running.amend(series.blocks.value_at(series.blocks.find(time_ms)), 1)
        else:
            rule.running = None


def _amended(ctx: Context, series: Series, rule: Rule, time_ms: int, replaced: float | None) -> float | None:
    """The written aggregate of a finished bucket, with a late sample added; None: compute it from the samples.

    A loaded file may lack the samples of a finished bucket that are older than the retention.
    """
    bucket_ms, blocks = rule.bucket_of(time_ms), series.blocks
    if not 0 < series.retention_ms < series.last_ms() - bucket_ms or blocks.time_at(0) <= bucket_ms:
        return None
    is_additive = rule.aggregate in (b"sum", b"count", b"countall")
    target = ctx.db.peek(rule.target)
    if not isinstance(target, Series) or not (is_additive or rule.aggregate in (b"min", b"max")):
        return None
    begin, end = target.places(bucket_ms, bucket_ms)
    if begin == end:
        return None
    written, value = target.blocks.value_at(begin), blocks.value_at(blocks.find(time_ms))
    if not isfinite(written) or isnan(value):
        return None
    if not is_additive:
        if replaced == written:
            return None  # an extreme cannot be taken back
        return min(written, value) if rule.aggregate == b"min" else max(written, value)
    change = rule.new_running()
    change.amend(value, 1)
    if replaced is not None:
        change.amend(replaced, -1)
    return written + change.fields()[0]


def rewrite_buckets(ctx: Context, series: Series, gone: array[int]) -> list[Rule]:
    """Update the buckets that contained the samples at the times `gone`, which were deleted.

    Returns the rules for which a finished bucket is open again.
    """
    reopened: list[Rule] = []
    for rule in series.rules:
        at = 0
        while at < len(gone):
            bucket_ms = rule.bucket_of(gone[at])
            at = bisect_left(gone, rule.end_of(bucket_ms), at + 1)
            if bucket_ms != rule.open_ms:
                _write_bucket(ctx, series, rule, bucket_ms)
            else:
                rule.running = None
        if rule.open_ms >= 0:
            # The open bucket may have lost all its samples.
            was_open_ms = rule.open_ms
            rule.open_ms = rule.bucket_of(series.last_ms()) if series.blocks.count else -1
            if 0 <= rule.open_ms < was_open_ms:
                reopened.append(rule)
    return reopened


def take_back_bucket(ctx: Context, rule: Rule) -> None:
    """Delete the aggregate of a bucket that is open again, since further samples would leave it outdated.

    The deletion is logged as a command of its own, because the earlier rules keep the aggregate.
    """
    target = ctx.db.lookup_write(rule.target)
    if isinstance(target, Series) and target.remove(rule.open_ms, rule.open_ms):
        ctx.touch(rule.target)
        ctx.replay_as([b"TS.DEL", rule.target, b"%d" % rule.open_ms, b"%d" % rule.open_ms])


def _write_bucket(ctx: Context, series: Series, rule: Rule, begin_ms: int, amended: float | None = None) -> None:
    target = ctx.db.lookup_write(rule.target)
    if not isinstance(target, Series):
        return
    value = series.bucket_value(rule, begin_ms) if amended is None else amended
    if value is not None:
        try:
            target.put(begin_ms, value, b"last")
        except ReplyError:
            return  # the bucket is older than the retention of the target
    else:
        target.remove(begin_ms, begin_ms)
    target.trim()
    ctx.changed(NOTIFY_MODULE, b"ts.add:dest", rule.target)


def open_sample(ctx: Context, key: bytes, series: Series) -> tuple[int, float] | None:
    """The sample that the rule which fills the series has not written yet; None if there is none."""
    source = ctx.db.peek(series.source) if series.source else None
    if isinstance(source, Series):
        for rule in source.rules:
            if rule.target == key and rule.open_ms >= series.last_ms():
                value = source.open_value(rule)
                if value is not None:
                    return rule.open_ms, value
    return None


def with_latest(ctx: Context, key: bytes, series: Series) -> Series:
    """The series, or one for reading that also has its `open_sample`."""
    sample = open_sample(ctx, key, series)
    if sample is None:
        return series
    twin = Series()
    twin.retention_ms, twin.blocks = series.retention_ms, series.blocks.copy()
    twin.put(sample[0], sample[1], b"last")
    return twin
