"""The TS commands that select series by labels."""

from struct import Struct
from typing import Any, Final

from miniredis.commands.footprint import NAMED_KEYS
from miniredis.commands.key_specs import READ
from miniredis.dispatch.contexts import engine_of, session_of
from miniredis.keyspace.database import Database
from miniredis.modules.api import CommandGroup, Context
from miniredis.modules.timeseries.compaction import with_latest
from miniredis.modules.timeseries.label_index import LabelIndex
from miniredis.modules.timeseries.label_options import LabelFilter, LabelOptions, filters_of, without_label_names
from miniredis.modules.timeseries.range_replies import labels_reply, last_replies, range_reply, ranges_reply
from miniredis.modules.timeseries.ranges import reduced_values, values_to_reduce
from miniredis.modules.timeseries.reading import RANGE_SYNTAX
from miniredis.modules.timeseries.replies import samples_reply
from miniredis.modules.timeseries.series import Series, problem
from miniredis.modules.timeseries.span import RangeOptions
from miniredis.resp.encoder import encode_reply
from miniredis.resp.errors import ReplyError, error, wrong_number_of_arguments
from miniredis.resp.replies import MapReply, Preencoded, SetReply

label_queries = CommandGroup("module", NAMED_KEYS)

NOT_READABLE: Final = (
    b"NOPERM TSDB: current user doesn't have read permission to one or more keys that match the specified filter"
)
#: A sample on its way to another node.
_SAMPLE: Final = Struct("<Qd")


def _passes(series: Series, filters: list[LabelFilter]) -> bool:
    return all((series.labels.get(each.name) in each.values) != each.differs for each in filters)


def matching(db: Database, filters: list[LabelFilter]) -> list[tuple[bytes, Series]]:
    """The series with labels that match the filters, sorted by key."""
    index = db.complete_key_index()
    if not isinstance(index, LabelIndex):
        return []
    required = [
        (each.name, [text for text in each.values if text is not None]) for each in filters if each.requires_values
    ]
    found: list[tuple[bytes, Series]] = []
    for key in sorted(db.without_foreign(index.candidates(required))):
        value = db.table.get(key)
        if isinstance(value, Series) and _passes(value, filters) and not db.is_expired(key):
            found.append((key, value))
    return found


def _readable(ctx: Context, argv: list[bytes], filters: list[LabelFilter]) -> list[tuple[bytes, Series]]:
    """The series that match the filters; raises an error reply if the user may not read one of them."""
    found = matching(ctx.db, filters)
    if not engine_of(ctx).acl.admit_keys(session_of(ctx), argv, [key for key, _ in found], READ):
        raise ReplyError(NOT_READABLE)
    return found


def _read(ctx: Context, argv: list[bytes], filters: list[LabelFilter]) -> list[tuple[bytes, Series]]:
    """As `_readable`, for a command that reads their samples: that is a use of each series."""
    found = _readable(ctx, argv, filters)
    access = ctx.db.access
    if access is not None:
        for key, _ in found:
            access.used(key)
    return found


class LabelQuery:
    """One command, parsed.  It replies from the series here, or the *rows* of all shards (shards.py)."""

    def __init__(self, ctx: Context, argv: list[bytes]) -> None:
        self.ctx = ctx
        self.argv = argv
        self.filters: list[LabelFilter] = []
        #: Whether another node has asked for the rows.
        self.is_for_node = False

    def chosen(self) -> list[tuple[bytes, Series]]:
        return _read(self.ctx, self.argv, self.filters)

    def reply(self) -> object:
        raise NotImplementedError

    def row(self, key: bytes, series: Series) -> list[Any]:
        raise NotImplementedError

    def rows(self) -> list[list[Any]]:
        return [self.row(key, series) for key, series in self.chosen()]

    def joined(self, rows: list[list[Any]]) -> object:
        """The reply from rows that each have the encoded entry of a series, or nothing if it is left out."""
        self.demand_readable(rows)
        entries: list[bytes] = [row[1] for row in rows if row[1]]
        return Preencoded(b"%b%d\r\n" % (b"%" if self.ctx.resp == 3 else b"*", len(entries)) + b"".join(entries))

    def demand_readable(self, rows: list[list[Any]]) -> None:
        if not engine_of(self.ctx).acl.admit_keys(session_of(self.ctx), self.argv, [row[0] for row in rows], READ):
            raise ReplyError(NOT_READABLE)

    def encoded_entry(self, reply: object) -> bytes:
        """What the reply for one series adds to that for all."""
        parts = reply.flat if isinstance(reply, MapReply) else reply
        assert isinstance(parts, list)
        return b"".join([encode_reply(part, self.ctx.resp) for part in parts])


class RangeQuery(LabelQuery):
    """TS.MRANGE and TS.MREVRANGE."""

    def __init__(self, ctx: Context, argv: list[bytes], is_reverse: bool) -> None:
        super().__init__(ctx, argv)
        self._is_reverse = is_reverse
        self._span = RangeOptions(without_label_names(argv), 1)
        self._options = LabelOptions(argv, is_range=True)
        if self._options.group_by and len(self._span.aggregates) > 1:
            raise problem(b"GROUPBY is not allowed when multiple aggregators are specified")
        self.filters = self._options.filters

    def reply(self) -> object:
        ctx, span, options = self.ctx, self._span, self._options
        if not options.group_by:
            return ranges_reply(ctx, self.chosen(), span, options, is_reverse=self._is_reverse)
        groups: dict[bytes, list[tuple[bytes, Series]]] = {}
        for key, series in self.chosen():
            value = series.labels.get(options.group_by)
            if value is not None:
                groups.setdefault(value, []).append((key, series))
        replies: list[object] = []
        for name in sorted(groups):
            samples = range_reply(ctx, groups[name], span, options.reducer, is_reverse=self._is_reverse)
            replies += self._group(name, [member[0] for member in groups[name]], samples)
        return MapReply(replies) if ctx.resp == 3 else replies

    def _group(self, value: bytes, keys: list[bytes], samples: object) -> list[object]:
        """With GROUPBY, the series with the same value of the label are reduced to one: its part of the reply."""
        options, resp = self._options, self.ctx.resp
        name = options.group_by + b"=" + value
        labels = {options.group_by: value}
        if resp == 2 or not options.with_labels:
            labels[b"__reducer__"] = options.reducer
            labels[b"__source__"] = b",".join(keys)
        shown = labels_reply(labels, options.selected, resp)
        if resp == 2:
            return [[name, shown, samples]]
        return [name, [shown, MapReply([b"reducers", [options.reducer]]), MapReply([b"sources", keys]), samples]]

    def row(self, key: bytes, series: Series) -> list[Any]:
        ctx, span, options = self.ctx, self._span, self._options
        if not options.group_by:
            reply = ranges_reply(ctx, [(key, series)], span, options, is_reverse=self._is_reverse)
            return [key, self.encoded_entry(reply)]
        value = series.labels.get(options.group_by)
        found = (
            [] if value is None else values_to_reduce(with_latest(ctx, key, series) if span.latest else series, span)
        )
        return [key, value, b"".join([_SAMPLE.pack(sample[0], sample[1]) for sample in found])]

    def joined(self, rows: list[list[Any]]) -> object:
        options = self._options
        if not options.group_by:
            return super().joined(rows)
        self.demand_readable(rows)
        groups: dict[bytes, list[list[Any]]] = {}
        for row in rows:
            if row[1] is not None:
                groups.setdefault(row[1], []).append(row)
        replies: list[object] = []
        for name in sorted(groups):
            members = [_SAMPLE.iter_unpack(member[2]) for member in groups[name]]
            samples = reduced_values(members, self._span, options.reducer, is_reverse=self._is_reverse)
            replies += self._group(name, [member[0] for member in groups[name]], samples_reply(samples, self.ctx.resp))
        return MapReply(replies) if self.ctx.resp == 3 else replies


class LastQuery(LabelQuery):
    """TS.MGET."""

    def __init__(self, ctx: Context, argv: list[bytes]) -> None:
        super().__init__(ctx, argv)
        self._options = LabelOptions(argv, is_range=False)
        self.filters = self._options.filters

    def reply(self) -> object:
        return last_replies(self.ctx, self.chosen(), self._options)

    def row(self, key: bytes, series: Series) -> list[Any]:
        return [key, self.encoded_entry(last_replies(self.ctx, [(key, series)], self._options))]


class KeyQuery(LabelQuery):
    """TS.QUERYINDEX."""

    def __init__(self, ctx: Context, argv: list[bytes]) -> None:
        super().__init__(ctx, argv)
        self.filters = filters_of(argv[1:])

    def chosen(self) -> list[tuple[bytes, Series]]:
        return _readable(self.ctx, self.argv, self.filters)

    def reply(self) -> object:
        return _set_reply(self.ctx, [key for key, _ in self.chosen()])

    def row(self, key: bytes, series: Series) -> list[Any]:
        return [key]

    def joined(self, rows: list[list[Any]]) -> object:
        self.demand_readable(rows)
        return _set_reply(self.ctx, [row[0] for row in rows])


class NameQuery(LabelQuery):
    """TS.QUERYLABELS.  It skips the series that the user may not read."""

    def __init__(self, ctx: Context, argv: list[bytes]) -> None:
        super().__init__(ctx, argv)
        word = argv[1].upper()
        if word not in (b"LABELS", b"VALUES"):
            raise problem(b"unknown subtype, must be one of LABELS|VALUES")
        self._wants_names = word == b"LABELS"
        rest = argv[2:] if self._wants_names else argv[3:]
        if (word == b"VALUES" and len(argv) < 3) or (rest and rest[0].upper() != b"FILTER"):
            raise wrong_number_of_arguments(b"ts.querylabels")
        if len(rest) == 1:
            raise problem(b"FILTER given with no filter expressions")
        self.filters = filters_of(rest[1:]) if rest else []

    def _may_read(self, key: bytes) -> bool:
        return engine_of(self.ctx).acl.allows_keys(session_of(self.ctx), self.argv, [key], READ)

    def chosen(self) -> list[tuple[bytes, Series]]:
        if self.is_for_node:  # its client may have more rights than this connection
            return _readable(self.ctx, self.argv, self.filters)
        return [(key, series) for key, series in matching(self.ctx.db, self.filters) if self._may_read(key)]

    def reply(self) -> object:
        return _set_reply(self.ctx, sorted({word for row in self.rows() for word in row[1:]}))

    def row(self, key: bytes, series: Series) -> list[Any]:
        labels = series.labels
        if self._wants_names:
            return [key, *labels]
        return [key, labels[self.argv[2]]] if self.argv[2] in labels else [key]

    def joined(self, rows: list[list[Any]]) -> object:
        return _set_reply(self.ctx, sorted({word for row in rows if self._may_read(row[0]) for word in row[1:]}))


def _set_reply(ctx: Context, members: list[bytes]) -> object:
    replies: list[object] = list(members)
    return SetReply(replies) if ctx.resp == 3 else replies


def _run(query: LabelQuery) -> object:
    if engine_of(query.ctx).role.mode != b"cluster":
        return query.reply()
    from miniredis.modules.timeseries.shards import ask_shards  # only servers in cluster mode need this code

    return ask_shards(query.ctx, query.argv, query.rows, query.joined, query.reply)


SEVERAL_SYNTAX: Final = (
    RANGE_SYNTAX + " [WITHLABELS | SELECTED_LABELS label [label ...]] [EXCLUDEEMPTY]"
    " FILTER filterExpr [filterExpr ...] [GROUPBY label REDUCE reducer]"
)


@label_queries.command(
    "TS.MRANGE",
    arity=-4,
    flags="readonly touches_arbitrary_keys",
    complexity="O(K+N) where K is the number of matching series and N that of the samples in the range",
    summary="Returns the samples in a time range of all series that match a label filter.",
    syntax=SEVERAL_SYNTAX,
    acl="only timeseries read",
)
def ts_mrange(ctx: Context, argv: list[bytes]) -> object:
    return _run(RangeQuery(ctx, argv, is_reverse=False))


@label_queries.command(
    "TS.MREVRANGE",
    arity=-4,
    since="1.4.0",
    flags="readonly touches_arbitrary_keys",
    complexity="O(K+N) where K is the number of matching series and N that of the samples in the range",
    summary="Returns the samples in a time range of all series that match a label filter, newest first.",
    syntax=SEVERAL_SYNTAX,
    acl="only timeseries read",
)
def ts_mrevrange(ctx: Context, argv: list[bytes]) -> object:
    return _run(RangeQuery(ctx, argv, is_reverse=True))


@label_queries.command(
    "TS.MGET",
    arity=-3,
    flags="readonly touches_arbitrary_keys",
    complexity="O(K) where K is the number of matching series",
    summary="Returns the latest sample of each series that matches a label filter.",
    syntax="[LATEST] [WITHLABELS | SELECTED_LABELS label [label ...]] FILTER filterExpr [filterExpr ...]",
    acl="only timeseries read",
)
def ts_mget(ctx: Context, argv: list[bytes]) -> object:
    return _run(LastQuery(ctx, argv))


@label_queries.command(
    "TS.QUERYINDEX",
    flags="readonly touches_arbitrary_keys",
    complexity="O(K) where K is the number of matching series",
    summary="Returns the keys of all series that match a label filter.",
    syntax="filterExpr [filterExpr ...]",
    acl="only timeseries read",
)
def ts_queryindex(ctx: Context, argv: list[bytes]) -> object:
    return _run(KeyQuery(ctx, argv))


@label_queries.command(
    "TS.QUERYLABELS",
    arity=-2,
    since="8.10.0",
    flags="readonly touches_arbitrary_keys",
    complexity="O(K) where K is the number of matching series",
    summary="Returns the label names, or the values of one label, of all series that match a label filter.",
    syntax="<LABELS | VALUES label> [FILTER filterExpr [filterExpr ...]]",
    acl="only timeseries read",
)
def ts_querylabels(ctx: Context, argv: list[bytes]) -> object:
    return _run(NameQuery(ctx, argv))


def _parse_query(ctx: Context, name: bytes, argv: list[bytes]) -> LabelQuery:
    if name in (b"ts.mrange", b"ts.mrevrange"):
        return RangeQuery(ctx, argv, is_reverse=name == b"ts.mrevrange")
    if name == b"ts.mget":
        return LastQuery(ctx, argv)
    if name == b"ts.queryindex":
        return KeyQuery(ctx, argv)
    if name == b"ts.querylabels":
        return NameQuery(ctx, argv)
    raise error(b"only queries by labels are run for other nodes")


def _run_here(ctx: Context, argv: list[bytes], wants_rows: bool = True) -> object:
    """Run a query on this node only.  Its user needs the same rights as for the command itself."""
    engine, session = engine_of(ctx), session_of(ctx)
    command = engine.commands.find(argv)
    if not command.min_arguments <= len(argv) <= command.max_arguments:
        raise wrong_number_of_arguments(command.name_in_errors)
    engine.acl.demand(session, command, argv, ctx.db.index)
    own, session.last_command = session.last_command, command
    try:
        query = _parse_query(ctx, command.full_name, argv)
        query.is_for_node = wants_rows
        return query.rows() if wants_rows else query.reply()
    finally:
        session.last_command = own


@label_queries.command(
    "_TS.SHARD",
    arity=-2,
    flags="readonly touches_arbitrary_keys",
    summary="Answers a query by labels from the series of this node of a cluster only.",
    syntax="command [argument [argument ...]]",
    acl="timeseries",
)
def ts_shard(ctx: Context, argv: list[bytes]) -> object:
    if argv[1] != b"SLOTS" or engine_of(ctx).role.mode != b"cluster":
        return _run_here(ctx, argv[1:], wants_rows=False)
    from miniredis.modules.timeseries.shards import answer_order

    return answer_order(ctx, argv, _run_here)
