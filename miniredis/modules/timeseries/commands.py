"""The time series module, and its commands that create and change series and delete samples.

Those that add samples are in sample_commands.py, those for rules in rule_commands.py, and those that read ranges in
reading.py and label_queries.py.
"""

from miniredis.commands.footprint import WRITES_OTHER_KEYS
from miniredis.commands.key_specs import CHANGE_KEY
from miniredis.modules.api import NOTIFY_MODULE, CommandGroup, Context, Module
from miniredis.modules.builtin import VERSION
from miniredis.modules.timeseries.compaction import rewrite_buckets, take_back_bucket
from miniredis.modules.timeseries.label_queries import label_queries
from miniredis.modules.timeseries.options import (
    IN_ORDER,
    OPTIONS,
    SeriesOptions,
    apply_in_order,
    has_labels_like_options,
    is_logged_form,
    words_for,
)
from miniredis.modules.timeseries.reading import changing, reading
from miniredis.modules.timeseries.rule_commands import rule_commands
from miniredis.modules.timeseries.sample_commands import sample_commands
from miniredis.modules.timeseries.series import Series, problem
from miniredis.modules.timeseries.span import from_time, to_time
from miniredis.resp.replies import OK

writing = CommandGroup("module", WRITES_OTHER_KEYS)


@writing.command(
    "TS.CREATE",
    arity=-2,
    flags="write denyoom",
    keys=CHANGE_KEY,
    summary="Creates a time series.",
    syntax="key " + OPTIONS,
    acl="only timeseries write fast",
)
def ts_create(ctx: Context, argv: list[bytes]) -> object:
    if ctx.client.is_replaying and is_logged_form(argv):
        series = Series()
        apply_in_order(series, argv[2:])
    else:
        series = SeriesOptions(argv, ctx.client.is_replaying).make(ctx)
    if ctx.db.lookup_write(argv[1]) is not None:
        raise problem(b"key already exists")
    series.name = argv[1]
    ctx.db.put(argv[1], series)
    if ctx.effects.replaying:
        ctx.replay_as([b"TS.CREATE", argv[1], *words_for(series)])
    ctx.changed(NOTIFY_MODULE, b"ts.create", argv[1])
    return OK


@writing.command(
    "TS.ALTER",
    arity=-2,
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(N) where N is the number of labels",
    summary="Changes the options and labels of a time series.",
    syntax="key " + OPTIONS.replace("[ENCODING <COMPRESSED | UNCOMPRESSED>] ", ""),
    acl="only timeseries write",
)
def ts_alter(ctx: Context, argv: list[bytes]) -> object:
    if ctx.client.is_replaying and argv[2:3] == [IN_ORDER]:
        series = changing(ctx, argv[1])
        apply_in_order(series, argv[3:])
    else:
        options = SeriesOptions(argv, ctx.client.is_replaying)
        series = changing(ctx, argv[1])
        options.alter(series)
        if ctx.effects.replaying and has_labels_like_options(argv):
            ctx.replay_as([b"TS.ALTER", argv[1], IN_ORDER, *words_for(series)])
    series.trim()
    ctx.db.put(argv[1], series)
    ctx.changed(NOTIFY_MODULE, b"ts.alter", argv[1])
    return OK


@writing.command(
    "TS.DEL",
    arity=4,
    since="1.6.0",
    flags="write",
    keys=CHANGE_KEY,
    complexity="O(N) where N is the number of deleted samples",
    summary="Deletes the samples in a time range.",
    syntax="key fromTimestamp toTimestamp",
    acl="only timeseries write",
)
def ts_del(ctx: Context, argv: list[bytes]) -> object:
    first_ms, last_ms = from_time(argv[2]), to_time(argv[3])
    series = changing(ctx, argv[1])
    oldest_ms = series.last_ms() - series.retention_ms
    if series.retention_ms and any(rule.bucket_of(first_ms) < oldest_ms for rule in series.rules):
        raise problem(
            b"When a series has compactions, deleting samples or compaction buckets beyond the series retention period"
            b" is not possible"
        )
    blocks = series.blocks
    gone = blocks.between(blocks.find(first_ms), blocks.find(last_ms + 1))[0] if series.rules else None
    removed = series.remove(first_ms, last_ms)
    if removed:
        reopened = [] if gone is None else rewrite_buckets(ctx, series, gone)
        if reopened and not ctx.client.follows_earlier_rules():
            ctx.replay_as(argv)
            for rule in reopened:
                take_back_bucket(ctx, rule)
        ctx.changed(NOTIFY_MODULE, b"ts.del", argv[1])
    return removed


module = Module(
    "timeseries",
    VERSION,
    groups=[writing, sample_commands, rule_commands, reading, label_queries],
    types=[Series],
    categories=["timeseries"],
)
