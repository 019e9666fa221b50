"""Update the target series of compaction rules after a change of their source series."""

from __future__ import annotations

import re
from array import array
from typing import Final

from miniredis.modules.api import NOTIFY_MODULE, Context
from miniredis.modules.timeseries.aggregates import AGGREGATES
from miniredis.modules.timeseries.options import words_for
from miniredis.modules.timeseries.rules import Rule
from miniredis.modules.timeseries.series import Series
from miniredis.modules.timeseries_directives import COMPACTION
from miniredis.resp.errors import ReplyError

#: Milliseconds for each unit of a duration.
UNITS: Final = {b"m": 1, b"s": 1000, b"M": 60_000, b"h": 3_600_000, b"d": 86_400_000}
#: aggregator:bucket:retention[:alignment]
POLICY: Final = re.compile(rb"([a-zA-Z.]+):(\d{1,15}[msMhd]?):(\d{1,15}[msMhd]?)(?::(\d{1,15}[msMhd]?))?")


def live_source(ctx: Context, key: bytes, series: Series) -> bytes:
    """The key of the series that fills this one; empty if it no longer does."""
    source = ctx.db.peek(series.source) if series.source else None
    return series.source if isinstance(source, Series) and any(rule.target == key for rule in source.rules) else b""


def live_rules(ctx: Context, key: bytes, series: Series) -> list[Rule]:
    """The rules whose target was neither deleted nor replaced."""
    targets = [(rule, ctx.db.peek(rule.target)) for rule in series.rules]
    return [rule for rule, target in targets if isinstance(target, Series) and target.source == key]


def clean(ctx: Context, key: bytes, series: Series) -> None:
    """Remove the rules and the source that are no longer in effect."""
    series.name = key
    if series.source:
        series.source = live_source(ctx, key, series)
    if series.rules:
        series.rules[:] = live_rules(ctx, key, series)


def compact(ctx: Context, series: Series, time_ms: int, is_last: bool) -> None:
    """Write the buckets that a new or changed sample has completed or changed."""
    for rule in series.rules:
        bucket_ms = rule.bucket_of(time_ms)
        if not is_last:
            if bucket_ms < rule.bucket_of(series.last_ms()):
                _write_bucket(ctx, series, rule, bucket_ms)
            else:
                # The bucket is computed from all its samples again.
                rule.since_ms = 0
            continue
        if rule.open_ms >= 0 and bucket_ms > rule.open_ms:
            _write_bucket(ctx, series, rule, rule.open_ms)
            rule.since_ms = 0
            rule.open_ms = bucket_ms
        elif rule.open_ms < 0:
            rule.open_ms = bucket_ms


def rewrite_buckets(ctx: Context, series: Series, gone: array[int]) -> None:
    """Update the buckets that contained the samples at the times `gone`, which were deleted."""
    for rule in series.rules:
        for bucket_ms in sorted({rule.bucket_of(time_ms) for time_ms in gone}):
            if bucket_ms != rule.open_ms:
                _write_bucket(ctx, series, rule, bucket_ms)
        if rule.open_ms >= 0:
            # The open bucket may have lost all its samples.
            rule.open_ms = rule.bucket_of(series.last_ms()) if series.times else -1


def _write_bucket(ctx: Context, series: Series, rule: Rule, begin_ms: int) -> None:
    target = ctx.db.lookup_write(rule.target)
    if not isinstance(target, Series):
        return
    value = series.bucket_value(rule, begin_ms)
    if value is not None:
        try:
            target.put(begin_ms, value, b"last")
        except ReplyError:
            return  # the bucket is older than the retention of the target
    else:
        target.remove(begin_ms, begin_ms)
    target.trim()
    ctx.db.put(rule.target, target)
    ctx.changed(NOTIFY_MODULE, b"ts.add:dest", rule.target)


def _length_ms(text: bytes | None) -> int:
    if not text:
        return 0
    return int(text[:-1]) * UNITS[text[-1:]] if text[-1:] in UNITS else int(text)


def make_rules(ctx: Context, key: bytes, series: Series) -> None:
    """Create the rules that ts-compaction-policy defines for every new series."""
    for words in ctx.server.config.text(COMPACTION.name).split(b";"):
        found = POLICY.fullmatch(words.strip())
        name = found[1].lower() if found else b""
        if found is None or name not in AGGREGATES or not _length_ms(found[2]):
            continue
        bucket_ms, align_ms = _length_ms(found[2]), _length_ms(found[4])
        target_key = b"%s_%s_%d" % (key, name.upper(), bucket_ms) + (b"_%d" % align_ms if align_ms else b"")
        if ctx.db.lookup_write(target_key) is not None:
            continue
        target = Series()
        target.name, target.source = target_key, key
        target.retention_ms, target.chunk_bytes = _length_ms(found[3]), series.chunk_bytes
        target.encoding_name = series.encoding_name
        target.labels = {**series.labels, b"aggregation": name.upper(), b"time_bucket": b"%d" % bucket_ms}
        series.rules.append(Rule(target_key, name, bucket_ms, align_ms))
        ctx.replay_as([b"TS.CREATE", target_key, *words_for(target)])
        times = [b"%d" % bucket_ms, b"%d" % align_ms]
        ctx.replay_as([b"TS.CREATERULE", key, target_key, b"AGGREGATION", name, *times])
        ctx.db.put(target_key, target)
