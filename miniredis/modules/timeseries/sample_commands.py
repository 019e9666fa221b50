"""The TS commands that add a sample or read the last one.  They are the most frequent, so this module is compiled."""

from typing import Final

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.footprint import WRITES_OTHER_KEYS
from miniredis.commands.key_specs import CHANGE_KEY, READ_KEY
from miniredis.keyspace.effects import NOTIFY_GENERIC, NOTIFY_MODULE
from miniredis.modules.timeseries.compaction import clean, compact, compact_late, prepare_write
from miniredis.modules.timeseries.creation import create_series
from miniredis.modules.timeseries.options import OPTIONS, POLICY_SYNTAX
from miniredis.modules.timeseries.range_replies import last_reply
from miniredis.modules.timeseries.series import WRONG_TYPE, Series, no_series, problem
from miniredis.modules.timeseries.words import Words, policy_after, refuse, time_of, value_of
from miniredis.modules.timeseries_directives import POLICY
from miniredis.resp.errors import ReplyError, wrong_number_of_arguments
from miniredis.resp.numbers import parse_double, parse_int64

sample_commands = CommandGroup("module", WRITES_OTHER_KEYS)

MADD_KEYS: Final = "index:1>range:last-1/step3/limit0[RW+update]"
POLICY_DIRECTIVE: Final = POLICY.name


def existing(ctx: Context, key: bytes) -> Series:
    series = ctx.db.lookup(key)
    if series is None:
        raise no_series()
    if not isinstance(series, Series):
        raise ReplyError(WRONG_TYPE)
    return series


def _add(ctx: Context, key: bytes, series: Series, time_ms: int, value: float, policy: bytes) -> int:
    """Add a sample, update the compactions, and return the time to reply."""
    if series.is_ignored(time_ms, value, policy):
        return series.last_ms()
    if series.rules:
        prepare_write(ctx, key, series)
    is_last = series.blocks.count == 0 or time_ms > series.last_ms()
    replaced = series.put(time_ms, value, policy)
    if series.rules:
        clean(ctx, key, series)  # only now, since a refused sample is not replicated
        if is_last:
            compact(ctx, series, time_ms, value)
        else:
            compact_late(ctx, series, time_ms, replaced)
    series.trim()
    ctx.touch(key)
    ctx.dirty(1)
    if ctx.effects.replaying:  # replicate the actual time and policy, not `*` or a default
        ctx.replay_as([b"TS.ADD", key, b"%d" % time_ms, repr(value).encode(), b"ON_DUPLICATE", policy])
    return time_ms


def _time(ctx: Context, text: bytes) -> int:
    return ctx.now_ms if text == b"*" else time_of(text)


def _options(ctx: Context, argv: list[bytes], first: int) -> Words:
    return Words(argv, first, skips_labels=not ctx.client.is_replaying)


def _policy(ctx: Context, series: Series) -> bytes:
    return series.policy or ctx.server.config.text(POLICY_DIRECTIVE)


@sample_commands.command(
    "TS.ADD",
    arity=-4,
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(M) where M is the number of rules",
    summary="Adds a sample to a time series; creates the series if it does not exist.",
    syntax=f"key timestamp value [ON_DUPLICATE {POLICY_SYNTAX}] " + OPTIONS,
    acl="only timeseries write",
)
def ts_add(ctx: Context, argv: list[bytes]) -> object:
    key = argv[1]
    value, time_ms = value_of(argv[3], is_replayed=ctx.client.is_replaying), _time(ctx, argv[2])
    series = ctx.db.lookup_write(key)
    policy: bytes | None = None
    if series is None:
        series = create_series(ctx, argv)
    elif isinstance(series, Series):
        policy = policy_after(_options(ctx, argv, 4), b"ON_DUPLICATE") if len(argv) > 4 else None
    else:
        raise problem(b"the key is not a TSDB key")
    reply = _add(ctx, key, series, time_ms, value, policy or _policy(ctx, series))
    ctx.notify(NOTIFY_MODULE, b"ts.add", key)
    return reply


@sample_commands.command(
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
    if ctx.db.table.backing is not None or ctx.db.slots is not None:
        for each in argv[1::3]:  # clients repeat a whole command after such an error, not one sample
            found = ctx.db.peek(each)
            if isinstance(found, Series) and found.rules:
                prepare_write(ctx, each, found)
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
    for at in range(1, len(argv), 3):
        ctx.notify(NOTIFY_MODULE, b"ts.add", argv[at])
    return replies


def _increase(ctx: Context, argv: list[bytes], sign: int) -> object:
    key = argv[1]
    series = ctx.db.lookup_write(key)
    if series is not None and not isinstance(series, Series):
        raise ReplyError(WRONG_TYPE)
    amount = parse_double(argv[2])
    if amount is None or amount != amount:
        raise problem(b"invalid increase/decrease value")
    given = _options(ctx, argv, 3).after(b"TIMESTAMP")
    if given is not None and not given:
        raise wrong_number_of_arguments(argv[0].lower())
    time_ms = parse_int64(given[0]) if given and given[0] != b"*" else ctx.now_ms
    if time_ms is None or time_ms < 0:
        raise problem(b"invalid timestamp")
    if series is None:
        series = create_series(ctx, argv)
    if time_ms < series.last_ms():
        refuse(b"timestamp must be equal to or higher than the maximum existing timestamp")
    last = series.blocks.last_value
    if last != last:
        raise problem(b"cannot increment/decrement NaN value")
    reply = _add(ctx, key, series, time_ms, last + sign * amount, b"last")
    ctx.notify(NOTIFY_GENERIC, b"ts.incrby" if sign > 0 else b"ts.decrby", key)
    return reply


@sample_commands.command(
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


@sample_commands.command(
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


@sample_commands.command(
    "TS.GET",
    flags="readonly",
    keys=READ_KEY,
    summary="Returns the latest sample of a time series.",
    syntax="key [LATEST]",
    acl="only timeseries read fast",
)
def ts_get(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) > 3:
        raise wrong_number_of_arguments(b"ts.get")
    series = existing(ctx, argv[1])
    if len(argv) == 3 and argv[2].upper() != b"LATEST":
        raise problem(b"wrong 3rd argument")
    return last_reply(ctx, argv[1], series, latest=len(argv) == 3)
