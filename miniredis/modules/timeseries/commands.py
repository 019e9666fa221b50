"""The time series module, and its commands that create series and change samples.

The commands for rules are in rule_commands.py, those that read series in reading.py and several.py.
"""

from __future__ import annotations

from typing import Final

from miniredis.commands.key_specs import CHANGE_KEY
from miniredis.keyspace.effects import NOTIFY_GENERIC
from miniredis.modules.api import NOTIFY_MODULE, CommandGroup, Context, Module
from miniredis.modules.builtin import VERSION
from miniredis.modules.timeseries import first_release
from miniredis.modules.timeseries.compaction import clean, compact, make_rules, rewrite_buckets
from miniredis.modules.timeseries.options import (
    SeriesOptions,
    Words,
    apply_in_order,
    is_logged_form,
    policy_after,
    refuse,
    time_of,
    value_of,
    words_for,
)
from miniredis.modules.timeseries.reading import WRONG_TYPE, changing, reading
from miniredis.modules.timeseries.rule_commands import rule_commands
from miniredis.modules.timeseries.series import Series, problem
from miniredis.modules.timeseries.several import several
from miniredis.modules.timeseries.span import from_time, to_time
from miniredis.modules.timeseries_directives import POLICY
from miniredis.resp.errors import ReplyError, wrong_number_of_arguments
from miniredis.resp.numbers import parse_double, parse_int64
from miniredis.resp.replies import OK

writing = CommandGroup("module")

MADD_KEYS: Final = "index:1>range:last-1/step3/limit0[RW+update]"
POLICY_SYNTAX: Final = "<BLOCK | FIRST | LAST | MIN | MAX | SUM>"
OPTIONS: Final = (
    "[RETENTION retentionPeriod] [ENCODING <COMPRESSED | UNCOMPRESSED>] [CHUNK_SIZE size]"
    f" [DUPLICATE_POLICY {POLICY_SYNTAX}] [IGNORE ignoreMaxTimediff ignoreMaxValDiff]"
    " [LABELS [label value ...]]"
)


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
        series = SeriesOptions(argv).make(ctx)
    if ctx.db.lookup_write(argv[1]) is not None:
        raise problem(b"key already exists")
    series.name = argv[1]
    ctx.db.put(argv[1], series)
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
    options = SeriesOptions(argv)
    series = changing(ctx, argv[1])
    options.alter(series)
    series.trim()
    ctx.db.put(argv[1], series)
    ctx.changed(NOTIFY_MODULE, b"ts.alter", argv[1])
    return OK


# -- samples


def _add(ctx: Context, key: bytes, series: Series, time_ms: int, value: float, policy: bytes) -> int:
    """Add a sample, update the compactions, and return the time to reply."""
    if series.is_ignored(time_ms, value, policy):
        return series.last_ms()
    is_last = not series.main.times or time_ms > series.last_ms()
    series.put(time_ms, value, policy)
    if series.rules:
        clean(ctx, key, series)
        compact(ctx, series, time_ms, is_last)
    series.trim()
    ctx.db.put(key, series)
    ctx.touch(key)
    ctx.dirty(1)
    # Replicate the actual time and policy, not `*` or a default.
    ctx.replay_as([b"TS.ADD", key, b"%d" % time_ms, repr(value).encode(), b"ON_DUPLICATE", policy])
    return time_ms


def _time(ctx: Context, text: bytes) -> int:
    return ctx.now_ms if text == b"*" else time_of(text)


def _policy(ctx: Context, series: Series) -> bytes:
    return series.policy or ctx.server.config.text(POLICY.name)


def _made(ctx: Context, argv: list[bytes]) -> Series:
    """Create the series for the first sample of a key, with the rules of ts-compaction-policy."""
    series = SeriesOptions(argv).make(ctx)
    series.name = argv[1]
    ctx.db.put(argv[1], series)
    ctx.replay_as([b"TS.CREATE", argv[1], *words_for(series)])
    make_rules(ctx, argv[1], series)
    return series


@writing.command(
    "TS.ADD",
    arity=-4,
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(M) where M is the number of rules, O(N) for a sample that is not the last",
    summary="Adds a sample to a time series; creates the series if it does not exist.",
    syntax=f"key timestamp value [ON_DUPLICATE {POLICY_SYNTAX}] " + OPTIONS,
    acl="only timeseries write",
)
def ts_add(ctx: Context, argv: list[bytes]) -> object:
    key = argv[1]
    value, time_ms = value_of(argv[3], ctx.client.is_replaying), _time(ctx, argv[2])
    series = ctx.db.lookup_write(key)
    policy: bytes | None = None
    if series is None:
        series = _made(ctx, argv)
    elif isinstance(series, Series):
        policy = policy_after(Words([argv[0], *argv[2:]]), b"ON_DUPLICATE") if len(argv) > 4 else None
    else:
        raise problem(b"the key is not a TSDB key")
    reply = _add(ctx, key, series, time_ms, value, policy or _policy(ctx, series))
    ctx.notify(NOTIFY_MODULE, b"ts.add", key)
    return reply


@writing.command(
    "TS.MADD",
    arity=-4,
    flags="write denyoom",
    keys=MADD_KEYS,
    complexity="O(N*M) where N is the number of samples and M that of the rules",
    summary="Adds samples to one or more time series.",
    syntax="key timestamp value [key timestamp value ...]",
    acl="only timeseries write",
)
def ts_madd(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) % 3 != 1:
        raise wrong_number_of_arguments(b"ts.madd")
    replies: list[object] = []
    for at in range(1, len(argv), 3):
        key = argv[at]
        try:
            value, time_ms = value_of(argv[at + 2]), _time(ctx, argv[at + 1])
            series = ctx.db.lookup_write(key)
            if not isinstance(series, Series):
                raise problem(b"the key is not a TSDB key")
            replies.append(_add(ctx, key, series, time_ms, value, _policy(ctx, series)))
        except ReplyError as refusal:
            replies.append(refusal)
    for key in argv[1::3]:
        ctx.notify(NOTIFY_MODULE, b"ts.add", key)
    return replies


def _increase(ctx: Context, argv: list[bytes], sign: int) -> object:
    key = argv[1]
    series = ctx.db.lookup_write(key)
    if series is not None and not isinstance(series, Series):
        raise ReplyError(WRONG_TYPE)
    amount = parse_double(argv[2])
    if amount is None or amount != amount:
        raise problem(b"invalid increase/decrease value")
    given = Words([argv[0], *argv[2:]]).after(b"TIMESTAMP")
    if given is not None and not given:
        raise wrong_number_of_arguments(argv[0].lower())
    time_ms = parse_int64(given[0]) if given and given[0] != b"*" else ctx.now_ms
    if time_ms is None or time_ms < 0:
        raise problem(b"invalid timestamp")
    if series is None:
        series = _made(ctx, argv)
    if time_ms < series.last_ms():
        refuse(b"timestamp must be equal to or higher than the maximum existing timestamp")
    last = series.values[-1] if series.values else 0.0
    if last != last:
        raise problem(b"cannot increment/decrement NaN value")
    reply = _add(ctx, key, series, time_ms, last + sign * amount, b"last")
    ctx.notify(NOTIFY_GENERIC, b"ts.incrby" if sign > 0 else b"ts.decrby", key)
    return reply


@writing.command(
    "TS.INCRBY",
    arity=-3,
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(M) where M is the number of rules",
    summary="Adds a sample whose value is the latest value plus a given number.",
    syntax="key addend [TIMESTAMP timestamp] " + OPTIONS,
    acl="only timeseries write",
)
def ts_incrby(ctx: Context, argv: list[bytes]) -> object:
    return _increase(ctx, argv, 1)


@writing.command(
    "TS.DECRBY",
    arity=-3,
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(M) where M is the number of rules",
    summary="Adds a sample whose value is the latest value minus a given number.",
    syntax="key subtrahend [TIMESTAMP timestamp] " + OPTIONS,
    acl="only timeseries write",
)
def ts_decrby(ctx: Context, argv: list[bytes]) -> object:
    return _increase(ctx, argv, -1)


@writing.command(
    "TS.DEL",
    arity=4,
    since="1.6.0",
    flags="write",
    keys=CHANGE_KEY,
    complexity="O(N) where N is the number of samples",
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
    gone = series.times[series.samples().find(first_ms) : series.samples().find(last_ms + 1)]
    removed = series.remove(first_ms, last_ms)
    if removed:
        rewrite_buckets(ctx, series, gone)
        ctx.db.put(argv[1], series)
        ctx.changed(NOTIFY_MODULE, b"ts.del", argv[1])
    return removed


module = Module(
    "timeseries",
    VERSION,
    groups=[writing, rule_commands, reading, several],
    types=[Series],
    categories=["timeseries"],
)
module.first_release = first_release.COMMANDS
