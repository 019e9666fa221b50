"""Creates a series for its first sample, with the rules of the directive ts-compaction-policy."""

import re
from typing import Final

from miniredis.modules.api import Context
from miniredis.modules.timeseries.aggregates import AGGREGATES
from miniredis.modules.timeseries.options import SeriesOptions, words_for
from miniredis.modules.timeseries.rules import Rule
from miniredis.modules.timeseries.series import Series
from miniredis.modules.timeseries_directives import COMPACTION

#: Milliseconds for each unit of a duration.
UNITS: Final = {b"m": 1, b"s": 1000, b"M": 60_000, b"h": 3_600_000, b"d": 86_400_000}
#: aggregator:bucket:retention[:alignment]
POLICY: Final = re.compile(rb"([a-zA-Z.]+):(\d{1,15}[msMhd]?):(\d{1,15}[msMhd]?)(?::(\d{1,15}[msMhd]?))?")


def create_series(ctx: Context, argv: list[bytes]) -> Series:
    """Create the series for the first sample of a key."""
    series = SeriesOptions(argv, ctx.client.is_replaying).make(ctx)
    series.name = argv[1]
    ctx.db.put(argv[1], series)
    ctx.replay_as([b"TS.CREATE", argv[1], *words_for(series)])
    _make_rules(ctx, argv[1], series)
    return series


def _length_ms(text: bytes | None) -> int:
    if not text:
        return 0
    return int(text[:-1]) * UNITS[text[-1:]] if text[-1:] in UNITS else int(text)


def _make_rules(ctx: Context, key: bytes, series: Series) -> None:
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
        ctx.changed_quietly(target_key, 0)
