"""The TS commands that read series by their keys."""

from math import nan
from typing import Final

from twisted.internet.defer import Deferred

from miniredis.commands.context import NOT_READY
from miniredis.commands.footprint import WRITES_OTHER_KEYS
from miniredis.commands.key_specs import READ_KEY
from miniredis.modules.api import CommandGroup, Context
from miniredis.modules.timeseries.aggregates import AGGREGATES, copied
from miniredis.modules.timeseries.compaction import clean, demand_linked, live_rules, live_source, with_latest
from miniredis.modules.timeseries.range_replies import labels_reply, range_reply
from miniredis.modules.timeseries.ranges import Sample, samples_of
from miniredis.modules.timeseries.replies import pairs_reply, samples_reply, value_reply
from miniredis.modules.timeseries.rules import Rule
from miniredis.modules.timeseries.sample_commands import existing
from miniredis.modules.timeseries.saving import chunk_count, chunks_of
from miniredis.modules.timeseries.series import Series, problem
from miniredis.modules.timeseries.span import RangeOptions, aggregates_of
from miniredis.modules.timeseries.words import Words, refuse
from miniredis.modules.timeseries_directives import LATEST_MS, POLICY
from miniredis.resp.errors import wrong_number_of_arguments, wrong_type
from miniredis.resp.numbers import parse_int64
from miniredis.resp.replies import MapReply, Status

reading = CommandGroup("module", WRITES_OTHER_KEYS)

COUNTED_KEYS: Final = "index:1>keynum:idx0/first1/step1[RO+access]"


def changing(ctx: Context, key: bytes) -> Series:
    """Load the series that a command will change; raises an error reply if it does not exist."""
    ctx.db.lookup_write(key)
    series = existing(ctx, key)
    demand_linked(ctx, key, series)
    before = (series.name, series.source, len(series.rules))
    clean(ctx, key, series)
    if before != (series.name, series.source, len(series.rules)) and not ctx.client.is_replaying:
        # The command may be refused and not replicated.  TS.ALTER without options cleans and trims in the same way.
        series.trim()
        ctx.effects.replay_first(ctx.db.index, [b"TS.ALTER", key])
    return series


def _range(ctx: Context, argv: list[bytes], is_reverse: bool) -> object:
    series = existing(ctx, argv[1])
    return range_reply(ctx, [(argv[1], series)], RangeOptions(argv, 2), b"", is_reverse=is_reverse)


RANGE_SYNTAX: Final = (
    "fromTimestamp toTimestamp [LATEST] [FILTER_BY_TS ts [ts ...]] [FILTER_BY_VALUE min max] [COUNT count]"
    " [[ALIGN align] AGGREGATION aggregators bucketDuration [BUCKETTIMESTAMP <start | - | end | + | mid | ~>] [EMPTY]]"
)


@reading.command(
    "TS.RANGE",
    arity=-4,
    flags="readonly",
    keys=READ_KEY,
    complexity="O(N) where N is the number of samples in the range",
    summary="Returns the samples in a time range.",
    syntax="key " + RANGE_SYNTAX,
    acl="only timeseries read",
)
def ts_range(ctx: Context, argv: list[bytes]) -> object:
    return _range(ctx, argv, is_reverse=False)


@reading.command(
    "TS.REVRANGE",
    arity=-4,
    since="1.4.0",
    flags="readonly",
    keys=READ_KEY,
    complexity="O(N) where N is the number of samples in the range",
    summary="Returns the samples in a time range, newest first.",
    syntax="key " + RANGE_SYNTAX,
    acl="only timeseries read",
)
def ts_revrange(ctx: Context, argv: list[bytes]) -> object:
    return _range(ctx, argv, is_reverse=True)


# -- TS.NRANGE: several series in one reply


def _side_by_side(ctx: Context, argv: list[bytes], is_reverse: bool) -> object:
    """The reply of TS.NRANGE: for each time the values or aggregates of every key, NaN if a key has no sample then."""
    count = parse_int64(argv[1])
    if count is None or count <= 0:
        raise problem(b"numkeys must be a positive integer")
    if count > len(argv) - 4:
        raise wrong_number_of_arguments(argv[0].lower())
    keys = argv[2 : 2 + count]
    words, aggregates = _each_aggregated([argv[0], *argv[2 + count :]], count)
    span = RangeOptions(words, 1)
    every = [existing(ctx, key) for key in keys]
    width = [max(len(names), 1) for names in aggregates]
    rows: dict[int, list[float]] = {}
    at = 0
    for key, series, names, own in zip(keys, every, aggregates, width, strict=True):
        span.aggregates = names
        shown = with_latest(ctx, key, series) if span.latest else series
        for time_ms, values in samples_of(shown, span, span.most, is_reverse=is_reverse):
            row = rows.get(time_ms)
            if row is None:
                row = rows[time_ms] = [nan] * sum(width)
            row[at : at + own] = values
        at += own
    times = sorted(rows, reverse=is_reverse)
    return [
        [time_ms, [value_reply(value, ctx.resp) for value in rows[time_ms]]]
        for time_ms in (times if span.most < 0 else times[: span.most])
    ]


def _names_aggregate(word: bytes) -> bool:
    return word.lower().partition(b",")[0] in AGGREGATES


def _each_aggregated(argv: list[bytes], count: int) -> tuple[list[bytes], list[list[bytes]]]:
    """Separate the aggregates of each key from the arguments, in which those of the first key remain."""
    place = Words(argv).place(b"AGGREGATION")
    if not place:
        return argv, [[] for _ in range(count)]
    given = argv[place + 1 : place + 1 + count]
    beyond = argv[place + 1 + count : place + 2 + count]
    if len(given) < count or parse_int64(given[-1]) is not None or (beyond and _names_aggregate(beyond[0])):
        raise problem(b"the number of AGGREGATION arguments must be equal to numkeys")
    return [*argv[: place + 2], *argv[place + 1 + count :]], [aggregates_of(names) for names in given]


SEVERAL_SYNTAX: Final = "numkeys key [key ...] " + RANGE_SYNTAX


@reading.command(
    "TS.NRANGE",
    arity=-5,
    since="8.10.0",
    flags="readonly movablekeys",
    keys=COUNTED_KEYS,
    complexity="O(K*N) where K is the number of keys and N that of the samples in the range",
    summary="Returns the samples of several series in a time range, as one row for each timestamp.",
    syntax=SEVERAL_SYNTAX,
    acl="only timeseries read",
)
def ts_nrange(ctx: Context, argv: list[bytes]) -> object:
    return _side_by_side(ctx, argv, is_reverse=False)


@reading.command(
    "TS.NREVRANGE",
    arity=-5,
    since="8.10.0",
    flags="readonly movablekeys",
    keys=COUNTED_KEYS,
    complexity="O(K*N) where K is the number of keys and N that of the samples in the range",
    summary="Returns the samples of several series in a time range, as one row for each timestamp, newest first.",
    syntax=SEVERAL_SYNTAX,
    acl="only timeseries read",
)
def ts_nrevrange(ctx: Context, argv: list[bytes]) -> object:
    return _side_by_side(ctx, argv, is_reverse=True)


# -- TS.READ


class _ReadRequest:
    """The arguments of TS.READ, which replies the samples from a time on and may wait for them."""

    def __init__(self, ctx: Context, argv: list[bytes]) -> None:
        self.timeout_ms = -1
        self._least, self._most = 1, -1
        self._take_options(argv)
        self._key = argv[1]
        series = self._series(ctx)
        word = argv[2]
        if word in (b"-", b"+", b"$"):
            has_samples = series is not None and series.blocks.count > 0 and word != b"-"
            last_ms = series.last_ms() if series is not None and has_samples else 0
            self._first_ms = last_ms + int(word == b"$" and has_samples)
            return
        time_ms = parse_int64(word)
        if time_ms is None or time_ms < 0:
            refuse(b"invalid timestamp")
        self._first_ms = time_ms

    def _take_options(self, argv: list[bytes]) -> None:
        at = 3
        while at < len(argv):
            word = argv[at].upper()
            length = {b"BLOCK": 3, b"MAX_COUNT": 2}.get(word, 0)
            known = self.timeout_ms if word == b"BLOCK" else self._most
            if not length or at + length > len(argv) or known >= 0:
                raise wrong_number_of_arguments(b"ts.read")
            numbers = [parse_int64(text) for text in argv[at + 1 : at + length]]
            last = numbers[-1]
            if word == b"BLOCK" and (numbers[0] is None or numbers[0] < 0):
                refuse(b"BLOCK milliseconds must be a non-negative integer")
            if last is None or last <= 0:
                name = b"BLOCK min_count" if word == b"BLOCK" else b"MAX_COUNT"
                refuse(name + b" must be a positive integer")
            if word == b"BLOCK":
                self.timeout_ms, self._least = numbers[0] or 0, last
            else:
                self._most = last
            at += length
        if 0 <= self._most < self._least:
            refuse(b"BLOCK min_count must be <= MAX_COUNT")

    def _series(self, ctx: Context) -> Series | None:
        series = ctx.db.peek(self._key)
        if series is not None and not isinstance(series, Series):
            raise wrong_type()
        return series

    def found(self, ctx: Context) -> object:
        """The reply with the present samples."""
        series = self._series(ctx)
        if series is None:
            return []
        begin, end = series.places(self._first_ms, LATEST_MS)
        if self._most > 0:
            end = min(end, begin + self._most)
        found = copied(series.blocks, begin, end)
        samples: list[Sample] = [(time_ms, [value]) for time_ms, value in zip(found.times, found.values, strict=True)]
        return samples_reply(samples, ctx.resp)

    def has_enough(self, ctx: Context) -> bool:
        series = self._series(ctx)
        if series is None:
            return False
        begin, end = series.places(self._first_ms, LATEST_MS)
        return end - begin >= self._least

    def serve(self, ctx: Context, key: bytes) -> object:
        """Called when the key changes: the reply if there are enough samples or the key was deleted, else NOT_READY."""
        return self.found(ctx) if self._series(ctx) is None or self.has_enough(ctx) else NOT_READY


class _TimedOut:
    """The result of a timeout, which is replaced with the samples present at that time."""


@reading.command(
    "TS.READ",
    arity=-3,
    since="8.10.0",
    flags="readonly",
    keys=READ_KEY,
    complexity="O(N) where N is the number of samples that are returned",
    summary="Returns the samples from a given time on; with BLOCK it waits for new ones.",
    syntax="key timestamp [BLOCK milliseconds min_count] [MAX_COUNT max_count]",
    acl="only timeseries read",
)
def ts_read(ctx: Context, argv: list[bytes]) -> object:
    request = _ReadRequest(ctx, argv)
    ctx.db.lookup(argv[1])  # one use of the key, however often the request looks at it
    if request.timeout_ms < 0 or request.has_enough(ctx):
        return request.found(ctx)
    if not ctx.may_block:
        refuse(b"blocking TS.READ (with BLOCK) is not allowed inside MULTI, EVAL, or a deny-blocking context")
    timed_out = _TimedOut()
    reply = ctx.wait_for_keys([argv[1]], request.timeout_ms, request.serve, timed_out, on_removal=True)
    assert isinstance(reply, Deferred)
    return reply.addCallback(lambda found: request.found(ctx) if found is timed_out else found)


# -- TS.INFO


@reading.command(
    "TS.INFO",
    flags="readonly",
    keys=READ_KEY,
    summary="Describes a time series.",
    syntax="key [DEBUG]",
    acl="only timeseries read fast",
)
def ts_info(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) > 3:
        raise wrong_number_of_arguments(b"ts.info")
    series = existing(ctx, argv[1])
    # A read is not replicated, so it must not remove the rules whose target is missing now.
    source, rules = live_source(ctx, argv[1], series), live_rules(ctx, argv[1], series)
    begin, end = series.places(0, LATEST_MS)
    flat: list[object] = [
        Status(b"totalSamples"), end - begin,
        Status(b"memoryUsage"), series.memory(),
        Status(b"firstTimestamp"), series.blocks.time_at(begin) if begin < end else 0,
        Status(b"lastTimestamp"), series.last_ms(),
        Status(b"retentionTime"), series.retention_ms,
        Status(b"chunkCount"), chunk_count(series),
        Status(b"chunkSize"), series.chunk_bytes,
        Status(b"chunkType"), Status(series.encoding_name),
        Status(b"duplicatePolicy"), Status(series.policy or ctx.server.config.text(POLICY.name)),
        Status(b"labels"), labels_reply(series.labels, None, ctx.resp),
        Status(b"sourceKey"), source or None,
        Status(b"rules"), _rules_reply(rules, ctx.resp),
        Status(b"ignoreMaxTimeDiff"), series.ignore_ms,
        Status(b"ignoreMaxValDiff"), series.ignore_difference,
    ]  # fmt: skip
    if len(argv) == 3 and argv[2].upper() == b"DEBUG":
        flat += [Status(b"keySelfName"), argv[1], Status(b"Chunks")]
        described: list[object] = []
        for chunk in chunks_of(series):
            each = chunk.size / chunk.count if chunk.count else 0.0
            first_ms, last_ms = (chunk.first_ms, chunk.last_ms) if chunk.count else (-1, -1)
            parts: list[object] = [Status(b"startTimestamp"), first_ms, Status(b"endTimestamp"), last_ms]
            parts += [Status(b"samples"), chunk.count, Status(b"size"), chunk.size, Status(b"bytesPerSample"), each]
            described.append(MapReply(parts))
        flat.append(described)
    return MapReply(flat)


def _rules_reply(live: list[Rule], resp: int) -> object:
    rules = [(rule.target, [rule.bucket_ms, Status(rule.aggregate.upper()), rule.align_ms]) for rule in live]
    if resp == 3:
        return pairs_reply([(name, parts) for name, parts in rules], 3)
    return [[name, *parts] for name, parts in rules]
