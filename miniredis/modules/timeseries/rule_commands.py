"""The commands TS.CREATERULE and TS.DELETERULE."""

from typing import Final

from miniredis.commands.footprint import WRITES_OTHER_KEYS
from miniredis.modules.api import NOTIFY_MODULE, CommandGroup, Context
from miniredis.modules.timeseries.reading import changing
from miniredis.modules.timeseries.rules import Rule
from miniredis.modules.timeseries.series import problem
from miniredis.modules.timeseries.span import aggregates_of
from miniredis.modules.timeseries.words import Words
from miniredis.resp.errors import wrong_number_of_arguments
from miniredis.resp.numbers import parse_int64
from miniredis.resp.replies import OK

rule_commands = CommandGroup("module", WRITES_OTHER_KEYS)

MAX_RULES: Final = 128
RULE_KEYS: Final = "index:1>range:last0/step1/limit0[RW+update]; index:2>range:last0/step1/limit0[RW+update]"
#: A rule copies values of its source, so creating one needs read access too.
NEW_RULE_KEYS: Final = RULE_KEYS.replace("[RW+update]", "[RW+access+update]", 1)


@rule_commands.command(
    "TS.CREATERULE",
    arity=-5,
    flags="write fast",
    keys=NEW_RULE_KEYS,
    summary="Creates a compaction rule: aggregates of one time series are added to another.",
    syntax="sourceKey destKey AGGREGATION aggregator bucketDuration [alignTimestamp]",
    acl="only timeseries write",
)
def ts_createrule(ctx: Context, argv: list[bytes]) -> object:
    # Either key may be spelt like the option.
    place = 3 if argv[3].upper() == b"AGGREGATION" else Words(argv).place(b"AGGREGATION")
    if len(argv) not in (6, 7) or not place:
        raise wrong_number_of_arguments(b"ts.createrule")
    given = argv[place + 1 :]
    bucket_ms = parse_int64(given[1]) if len(given) > 1 else None
    if bucket_ms is None:
        raise problem(b"Couldn't parse AGGREGATION")
    align_ms = parse_int64(given[2]) if len(given) > 2 else 0
    if align_ms is None or align_ms < 0:
        raise problem(b"Couldn't parse alignTimestamp")
    aggregates = aggregates_of(given[0])
    if bucket_ms <= 0:
        raise problem(b"bucketDuration must be greater than zero")
    if len(aggregates) != 1:
        raise problem(b"CREATERULE requires exactly one aggregation type")
    if argv[1] == argv[2]:
        raise problem(b"the source key and destination key should be different")
    source = changing(ctx, argv[1])
    if ctx.client.is_replaying:
        # The command has succeeded before.  So a rule that is in its way had ended where it ran.
        target = changing(ctx, argv[2])
        source.source, target.source, target.rules = b"", b"", []
        source.rules = [rule for rule in source.rules if rule.target != argv[2]]
    if source.source:
        raise problem(b"the source key already has a source rule")
    target = changing(ctx, argv[2])
    if target.rules:
        raise problem(b"the destination key already has a dst rule")
    if target.source:
        raise problem(b"the destination key already has a src rule")
    if len(source.rules) >= MAX_RULES:
        raise problem(b"the source key has too many rules")
    source.rules.append(Rule(argv[2], aggregates[0], bucket_ms, align_ms))
    target.source = argv[1]
    ctx.db.put(argv[1], source)
    ctx.changed(NOTIFY_MODULE, b"ts.createrule:src", argv[1])
    ctx.changed(NOTIFY_MODULE, b"ts.createrule:dest", argv[2])
    return OK


@rule_commands.command(
    "TS.DELETERULE",
    arity=3,
    flags="write",
    keys=RULE_KEYS,
    summary="Deletes a compaction rule.",
    syntax="sourceKey destKey",
    acl="only timeseries write fast",
)
def ts_deleterule(ctx: Context, argv: list[bytes]) -> object:
    source = changing(ctx, argv[1])
    kept = [rule for rule in source.rules if rule.target != argv[2]]
    if len(kept) == len(source.rules):
        raise problem(b"compaction rule does not exist")
    changing(ctx, argv[2]).source = b""
    source.rules = kept
    ctx.changed(NOTIFY_MODULE, b"ts.deleterule:src", argv[1])
    ctx.changed(NOTIFY_MODULE, b"ts.deleterule:dest", argv[2])
    return OK
