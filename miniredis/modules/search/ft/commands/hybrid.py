"""FT.HYBRID: a text search and a vector search, merged into one ranking."""

from __future__ import annotations

from random import Random
from typing import Final

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.modules.search.aggregation.pipeline import Pipeline, RowSource
from miniredis.modules.search.aggregation.steps import Group, Step
from miniredis.modules.search.aggregation.wire_values import rows_to_wire
from miniredis.modules.search.base.columns import Columns, Row
from miniredis.modules.search.base.long_work import advance
from miniredis.modules.search.execution.fusion import BranchHit, FusedHit
from miniredis.modules.search.ft.aggregate_plan import SCORE, Plan
from miniredis.modules.search.ft.aggregate_request import GroupClause, LoadClause
from miniredis.modules.search.ft.aggregating import ALL, Aggregation
from miniredis.modules.search.ft.catalog import Catalog
from miniredis.modules.search.ft.commands.hybrid_branches import (
    MATCHES_AT_ONCE,
    Branches,
    ClusterBranches,
    LocalBranches,
)
from miniredis.modules.search.ft.commands.hybrid_explaining import explained_fusion
from miniredis.modules.search.ft.commands.hybrid_request import HybridRequest, parse_hybrid
from miniredis.modules.search.ft.coordinator.search_merging import shared_options
from miniredis.modules.search.ft.coordinator.shards import Shard, demand_waiting, shards_of
from miniredis.modules.search.ft.formatting import format_score
from miniredis.modules.search.ft.index_access import catalog_of, readable_index
from miniredis.modules.search.ft.indexer import Entry
from miniredis.modules.search.ft.query_parsing import open_query
from miniredis.modules.search.ft.result_cursors import OpenCursor
from miniredis.modules.search.ft.row_loading import KEY, Load
from miniredis.modules.search.ft.row_writing import Explained
from miniredis.modules.search.ft.scheduler import QuerySteps, SlicedQuery, reply_in_slices
from miniredis.resp.replies import Double, MapReply, Status

hybrids = CommandGroup("module")

#: The number of results without a LIMIT.
ROWS: Final = 10
EXPLAINED: Final = b"score"
HYBRID_SYNTAX: Final = (
    "index SEARCH query [SCORER scorer] [YIELD_SCORE_AS yield_score_as] VSIM field vector "
    "[KNN count K k [EF_RUNTIME ef_runtime] [SHARD_K_RATIO shard_k_ratio] [YIELD_SCORE_AS yield_score_as] | "
    "RANGE count RADIUS radius [EPSILON epsilon] [YIELD_SCORE_AS yield_score_as]] "
    "[FILTER count filter_expression [POLICY ADHOC | BATCHES] [BATCH_SIZE batch_size_value]] "
    "[COMBINE <RRF count [CONSTANT constant] [WINDOW window] [YIELD_SCORE_AS yield_score_as] | "
    "LINEAR count [ALPHA alpha BETA beta] [WINDOW window] [YIELD_SCORE_AS yield_score_as]>] [LIMIT offset num] "
    "[SORTBY nargs sortby [ASC | DESC] | NOSORT] [EXPLAINSCORE] [PARAMS nargs name value [name value ...]] "
    "[TIMEOUT timeout] [FORMAT format] [LOAD count field [field ...]] [LOAD *] "
    "[GROUPBY nproperties property [property ...] [REDUCE function nargs arg [arg ...] [AS name] "
    "[REDUCE function nargs arg [arg ...] [AS name] ...]]] [APPLY expression AS name [APPLY expression AS name ...]] "
    "[FILTER filter] [WITHCURSOR [COUNT read_size] [MAXIDLE idle_time]]"
)


class FusedRows(RowSource):
    """The merged ranking as rows; `branches` provide the values of the documents."""

    def __init__(self, columns: Columns, request: HybridRequest, branches: Branches) -> None:
        super().__init__(columns)
        self.found: list[FusedHit] = []
        self._request = request
        self._branches = branches
        self._at = 0

    def rows(self, most: int) -> list[Row]:
        rows = [self._row(fused) for fused in self.found[self._at : self._at + most]]
        self._at += len(rows)
        self.counted += len(rows)
        self.taken += len(rows)
        return rows

    def _row(self, fused: FusedHit) -> Row:
        request = self._request
        columns = self.columns
        row = self._branches.row(columns, fused.document)
        text, vector = fused.text, fused.vector
        for name, value in (
            (KEY, fused.document.key),
            (request.text_name, None if text is None else text.score),
            (request.vector_name, None if vector is None else vector.score),
            (request.score_name or SCORE, fused.score),
        ):
            if columns.has(name):
                row[columns.place(name)] = value
        if request.explains_scores:
            row[columns.place(EXPLAINED)] = Explained(fused.score, explained_fusion(fused, request))
        return row


def hybrid_plan(catalog: Catalog, entry: Entry, request: HybridRequest, random: Random) -> Plan:
    """The steps after the merge, and their columns."""
    is_plain = not any(isinstance(step, (LoadClause, GroupClause)) for step in request.steps)
    names = [EXPLAINED] if request.explains_scores else []
    if is_plain:
        names.append(KEY)
    names += [name for name in (request.text_name, request.vector_name) if name]
    if request.has_cursor:
        # With a cursor, clients read the results of each search; the only steps are those that load fields.
        request.steps = [step for step in request.steps if isinstance(step, LoadClause)]
    else:
        names.append(request.score_name or SCORE)
        order = request.order()
        if order.count < 0:
            order.count = ROWS
    return Plan(catalog, entry.definition, request, names, random)


class Hybrid(SlicedQuery):
    """One FT.HYBRID: runs both searches, merges them, and runs the steps."""

    def __init__(
        self, catalog: Catalog, entry: Entry, ctx: Context, request: HybridRequest, branches: Branches
    ) -> None:
        self._request = request
        self._catalog = catalog
        self._definition = entry.definition
        self._branches = branches
        self._clock_ns = catalog.engine.time.monotonic_ns
        self._began_ns = self._clock_ns()
        self._plan = hybrid_plan(catalog, entry, request, ctx.server.random)
        self._source = FusedRows(self._plan.columns, request, branches)
        pipeline = Pipeline(self._source, self._steps())
        columns = self._plan.last_columns
        self._aggregation = Aggregation(pipeline, columns, ALL, request.fails_on_timeout, ctx.resp, wraps_rows=False)

    def _steps(self) -> list[Step]:
        """The steps to run here; without LOAD in a cluster, where shards have loaded the fields."""
        steps = self._plan.steps
        return steps if isinstance(self._branches, LocalBranches) else _without_loads(steps)

    def run(self) -> QuerySteps:
        request, branches = self._request, self._branches
        if branches.pending is not None:
            yield branches.pending
        searching = branches.search()
        while not self.is_late and advance(searching):
            yield None
        yield from request.fusion.fuse(branches.texts, branches.vectors, request.is_sorted, self._source.found)
        if not request.has_cursor:
            yield from self._aggregation.run()

    def time_is_over(self) -> None:
        self._aggregation.time_is_over()
        self.is_late = True

    def is_long(self) -> bool:
        return self._aggregation.is_long()

    def profile_counts(self) -> list[tuple[bytes, int]]:
        return [(b"Hybrid Merger", self._source.taken), *self._aggregation.profile_counts()[1:]]

    def reply(self) -> object:
        warnings = self._aggregation.warnings + self._branches.warnings()
        if self._request.has_cursor:
            cursors = [self._open_cursor(half) for half in (self._branches.texts, self._branches.vectors)]
            names = (Status(b"SEARCH"), Status(b"VSIM"))
            return MapReply([names[0], cursors[0], names[1], cursors[1], Status(b"warnings"), warnings])
        milliseconds = Double(format_score((self._clock_ns() - self._began_ns) / 1e6))
        return MapReply(
            [
                *(Status(b"total_results"), len(self._source.found), Status(b"results"), self._aggregation.rows),
                *(Status(b"warnings"), warnings, Status(b"execution_time"), milliseconds),
            ]
        )

    def _open_cursor(self, half: list[BranchHit]) -> int:
        """Open a cursor for the results of one search."""
        source = FusedRows(self._plan.columns, self._request, self._branches)
        for found in half[: self._request.fusion.window]:
            fused = FusedHit(found.document)
            if half is self._branches.texts:
                fused.text = found
            else:
                fused.vector = found
            source.found.append(fused)
        pipeline = Pipeline(source, self._steps())
        return self._catalog.cursors.keep(OpenCursor(pipeline, self._plan.columns, self._definition, self._request))


def _without_loads(steps: list[Step]) -> list[Step]:
    """The steps without those that read documents."""
    return [step for step in steps if not isinstance(step, Load)]


class ShardHybrid(SlicedQuery):
    """The results of both searches on this shard, for the node that merges them."""

    def __init__(self, catalog: Catalog, entry: Entry, ctx: Context, request: HybridRequest) -> None:
        self._branches = LocalBranches(entry, request, by_name=True)
        #: For each result: its key, whether it was found by text, its score, the explanation of that, and its row.
        self._results: list[object] = []
        plan = hybrid_plan(catalog, entry, request, ctx.server.random)
        self._columns = plan.columns
        self._loads: list[Step] = []
        for step in plan.steps:
            if isinstance(step, Group):
                break
            if isinstance(step, Load):
                self._loads.append(step)

    def run(self) -> QuerySteps:
        branches = self._branches
        searching = branches.search()
        while not self.is_late and advance(searching):
            yield None
        for half in (branches.texts, branches.vectors):
            while some := half[:MATCHES_AT_ONCE]:
                del half[:MATCHES_AT_ONCE]
                rows = [branches.row(self._columns, found.document) for found in some]
                for load in self._loads:
                    rows = load.take(rows)
                is_text = int(half is branches.texts)
                for found, row in zip(some, rows_to_wire(rows), strict=True):
                    self._results.append([found.document.key, is_text, found.score, found.explanation, row])
                yield None

    def reply(self) -> object:
        return [self._results, self._columns.names if self._columns.has_everything else None, self.is_late]


def shard_hybrid(ctx: Context, argv: list[bytes]) -> object:
    """Run FT.HYBRID for another node."""
    catalog = catalog_of(ctx)
    entry = readable_index(ctx, argv)
    request = parse_hybrid(argv, ctx.server.config)
    query = open_query(entry, request, request.texts(), lambda: ShardHybrid(catalog, entry, ctx, request))
    return reply_in_slices(catalog.engine, query, request.timeout_ms, ctx)


def merged_hybrid(ctx: Context, shards: list[Shard], argv: list[bytes], request: HybridRequest) -> Hybrid:
    """Run FT.HYBRID over all shards, for a client."""
    catalog = catalog_of(ctx)
    entry = readable_index(ctx, argv)
    if request.has_cursor:
        catalog.cursors.demand_room(entry.definition, 2)
    demand_waiting(ctx, argv)
    words = [*argv, *shared_options(request)]
    branches = ClusterBranches(shards, request, words, lambda: shard_hybrid(ctx, words))
    return Hybrid(catalog, entry, ctx, request, branches)


@hybrids.command(
    "FT.HYBRID",
    arity=-7,
    flags="readonly",
    complexity="O(N+M) where N is the complexity of the text search and M is the complexity of the vector search",
    summary="Performs hybrid search combining text search and vector similarity search.",
    syntax=HYBRID_SYNTAX,
    acl="only search read",
)
def ft_hybrid(ctx: Context, argv: list[bytes]) -> object:
    catalog = catalog_of(ctx)
    request = parse_hybrid(argv, ctx.server.config)
    shards = shards_of(ctx, argv)
    if shards:
        return reply_in_slices(catalog.engine, merged_hybrid(ctx, shards, argv, request), 0, ctx)
    entry = readable_index(ctx, argv)
    if request.has_cursor:
        catalog.cursors.demand_room(entry.definition, 2)
    query = open_query(
        entry, request, request.texts(), lambda: Hybrid(catalog, entry, ctx, request, LocalBranches(entry, request))
    )
    return reply_in_slices(catalog.engine, query, request.timeout_ms, ctx)
