"""The TS commands that select series by labels."""

from __future__ import annotations

from typing import Final

from miniredis.commands.key_specs import READ
from miniredis.dispatch.contexts import engine_of, session_of
from miniredis.keyspace.database import Database
from miniredis.modules.api import CommandGroup, Context
from miniredis.modules.timeseries.label_index import LabelIndex
from miniredis.modules.timeseries.label_options import LabelFilter, LabelOptions, filters_of
from miniredis.modules.timeseries.range_replies import labels_reply, last_replies, range_reply, ranges_reply
from miniredis.modules.timeseries.reading import RANGE_SYNTAX
from miniredis.modules.timeseries.series import Series, problem
from miniredis.modules.timeseries.span import RangeOptions
from miniredis.resp.errors import ReplyError, wrong_number_of_arguments
from miniredis.resp.replies import MapReply, SetReply

label_queries = CommandGroup("module")

NOT_READABLE: Final = (
    b"NOPERM TSDB: current user doesn't have read permission to one or more keys that match the specified filter"
)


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


def _ranges(ctx: Context, argv: list[bytes], is_reverse: bool) -> object:
    span = RangeOptions(argv, 1)
    label_options = LabelOptions(argv, is_range=True)
    if label_options.group_by and len(span.aggregates) > 1:
        raise problem(b"GROUPBY is not allowed when multiple aggregators are specified")
    chosen = _read(ctx, argv, label_options.filters)
    if label_options.group_by:
        return _grouped(ctx, chosen, span, label_options, is_reverse)
    return ranges_reply(ctx, chosen, span, label_options, is_reverse=is_reverse)


def _grouped(
    ctx: Context, chosen: list[tuple[bytes, Series]], span: RangeOptions, label_options: LabelOptions, is_reverse: bool
) -> object:  # fmt: skip
    """The reply with GROUPBY: the series with the same value of the label are reduced to one."""
    groups: dict[bytes, list[tuple[bytes, Series]]] = {}
    for key, series in chosen:
        value = series.labels.get(label_options.group_by)
        if value is not None:
            groups.setdefault(value, []).append((key, series))
    replies: list[object] = []
    for value in sorted(groups):
        samples = range_reply(ctx, groups[value], span, label_options.reducer, is_reverse=is_reverse)
        sources: list[object] = [key for key, _ in groups[value]]
        name = label_options.group_by + b"=" + value
        labels = {label_options.group_by: value}
        if ctx.resp == 2 or not label_options.with_labels:
            labels[b"__reducer__"] = label_options.reducer
            labels[b"__source__"] = b",".join(key for key, _ in groups[value])
        shown = labels_reply(labels, label_options.selected, ctx.resp)
        if ctx.resp == 3:
            reducers = MapReply([b"reducers", [label_options.reducer]])
            replies += [name, [shown, reducers, MapReply([b"sources", sources]), samples]]
        else:
            replies.append([name, shown, samples])
    return MapReply(replies) if ctx.resp == 3 else replies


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
    return _ranges(ctx, argv, is_reverse=False)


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
    return _ranges(ctx, argv, is_reverse=True)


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
    label_options = LabelOptions(argv, is_range=False)
    return last_replies(ctx, _read(ctx, argv, label_options.filters), label_options)


def _set_reply(ctx: Context, members: list[bytes]) -> object:
    replies: list[object] = list(members)
    return SetReply(replies) if ctx.resp == 3 else replies


@label_queries.command(
    "TS.QUERYINDEX",
    flags="readonly touches_arbitrary_keys",
    complexity="O(K) where K is the number of matching series",
    summary="Returns the keys of all series that match a label filter.",
    syntax="filterExpr [filterExpr ...]",
    acl="only timeseries read",
)
def ts_queryindex(ctx: Context, argv: list[bytes]) -> object:
    return _set_reply(ctx, [key for key, _ in _readable(ctx, argv, filters_of(argv[1:]))])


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
    word = argv[1].upper()
    if word not in (b"LABELS", b"VALUES"):
        raise problem(b"unknown subtype, must be one of LABELS|VALUES")
    rest = argv[2:] if word == b"LABELS" else argv[3:]
    if (word == b"VALUES" and len(argv) < 3) or (rest and rest[0].upper() != b"FILTER"):
        raise wrong_number_of_arguments(b"ts.querylabels")
    if len(rest) == 1:
        raise problem(b"FILTER given with no filter expressions")
    filters = filters_of(rest[1:]) if rest else []
    # Series that the user may not read are skipped.
    acl, session = engine_of(ctx).acl, session_of(ctx)
    labels = [series.labels for key, series in matching(ctx.db, filters) if acl.allows_keys(session, argv, [key], READ)]
    if word == b"LABELS":
        return _set_reply(ctx, sorted({name for each in labels for name in each}))
    return _set_reply(ctx, sorted({each[argv[2]] for each in labels if argv[2] in each}))
