"""FT.AGGREGATE in a cluster: each shard runs the first steps, and the node that the client asked runs the others."""

from __future__ import annotations

from typing import Final

from miniredis.commands.context import Context
from miniredis.modules.search.aggregation.pipeline import MatchedRows, Pipeline
from miniredis.modules.search.aggregation.sent_values import sent_rows
from miniredis.modules.search.base.columns import Row
from miniredis.modules.search.ft.aggregate_request import AggregateRequest, parse_aggregation
from miniredis.modules.search.ft.aggregating import CursorPart, make_aggregation, open_plan
from miniredis.modules.search.ft.catalog import Entry
from miniredis.modules.search.ft.coordinator.aggregate_division import Division
from miniredis.modules.search.ft.coordinator.gathering import PART_ROWS, GatheredRows, Gathering, Reader
from miniredis.modules.search.ft.coordinator.search_merging import Answers, patience_s, shared_options
from miniredis.modules.search.ft.coordinator.shards import Shard
from miniredis.modules.search.ft.index_access import catalog_of, cursor_number, readable_cursor, readable_index
from miniredis.modules.search.ft.opening import opened
from miniredis.modules.search.ft.request import demand_expandable
from miniredis.modules.search.ft.result_cursors import OpenCursor
from miniredis.modules.search.ft.scheduler import SlicedQuery, reply_in_slices

#: The merging node normally deletes these cursors.  The limit is long: a client may read other shards' rows first.
PART_IDLE_MS: Final = 3_600_000


class RowsPart(CursorPart):
    """Some rows of this shard, for the node that merges them."""

    def _take(self, rows: list[Row]) -> None:
        self.rows += sent_rows(rows)

    def is_long(self) -> bool:
        return False  # the caller decides how to encode it

    def reply(self) -> object:
        pipeline = self._pipeline
        names = self._columns.names if self._columns.has_everything else None
        failure = None if pipeline.failure is None else pipeline.failure.message
        return [names, self.rows, pipeline.total, failure, len(self.warnings) > 0, self._keep_or_free()]


def aggregate_part(ctx: Context, argv: list[bytes]) -> object:
    """Run FT.AGGREGATE or FT.CURSOR for another node."""
    catalog = catalog_of(ctx)
    resp = ctx.resp
    if argv[0].upper() == b"FT.CURSOR":
        # This node reads its own part for a query that was checked already.
        number = readable_cursor(ctx, argv) if catalog.answers_node else cursor_number(argv)
        if argv[1].upper() == b"DEL":
            return catalog.cursors.drop(number)
        known = catalog.cursors.take(number)
        return reply_in_slices(catalog.engine, RowsPart(catalog.cursors, known, PART_ROWS, resp), known.timeout_ms, ctx)
    entry = readable_index(ctx, argv)
    request = parse_aggregation(argv, ctx.server.config)
    entry.dialects |= 1 << request.dialect

    def open_() -> SlicedQuery:
        plan, matches, nearest = open_plan(catalog, entry, request, argv[2], ctx.server.random)
        division = Division(plan, nearest)
        pipeline = Pipeline(MatchedRows(matches, plan.columns), division.steps_of_shard())
        cursor = OpenCursor(pipeline, division.columns, entry.definition, request)
        cursor.idle_ms = PART_IDLE_MS
        return RowsPart(catalog.cursors, cursor, PART_ROWS, resp)

    return reply_in_slices(catalog.engine, opened(entry, request, [argv[2]], open_), request.timeout_ms, ctx)


def merged_aggregation(ctx: Context, shards: list[Shard], argv: list[bytes]) -> SlicedQuery:
    """Run FT.AGGREGATE over all shards, for a client."""
    entry = readable_index(ctx, argv)
    request = parse_aggregation(argv, ctx.server.config)
    demand_expandable(request, entry.definition, ctx.resp)
    return opened(entry, request, [argv[2]], lambda: _open_merging(ctx, shards, argv, entry, request))


def _open_merging(
    ctx: Context, shards: list[Shard], argv: list[bytes], entry: Entry, request: AggregateRequest
) -> SlicedQuery:
    catalog = catalog_of(ctx)
    plan, _, nearest = open_plan(catalog, entry, request, argv[2], ctx.server.random)
    if request.has_cursor:
        catalog.cursors.demand_room(entry.definition)
    division = Division(plan, nearest)
    source = GatheredRows(division.columns, division.counts_rows())
    steps = division.steps_of_merging()
    words = [*argv, *shared_options(request)]
    patience = patience_s(request.timeout_ms)
    readers = [Reader(shard, words, aggregate_part, ctx, patience) for shard in shards]
    keeps_rows = any(step.keeps_rows for step in steps)
    gathering = Gathering(readers, source, Answers(request), keeps_rows)
    pipeline = Pipeline(source, steps)
    if request.has_cursor:
        cursor = OpenCursor(pipeline, plan.last_columns, entry.definition, request)
        cursor.gathering = gathering
        cursor.timeout_ms = 0  # each shard checks its own timeout
        return CursorPart(catalog.cursors, cursor, request.cursor_rows, ctx.resp)
    return make_aggregation(pipeline, plan.last_columns, request, ctx.resp, gathering)
