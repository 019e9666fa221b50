"""FT.SEARCH in a cluster: each shard returns its top matches, and the node that the client asked merges them."""

import heapq
from collections.abc import Iterator
from functools import partial
from itertools import chain, islice
from typing import Any, Final

from twisted.internet.defer import Deferred

from miniredis.cluster.queries.gathering import Answer, Gathered
from miniredis.cluster.queries.shared_links import MAX_WAIT_S
from miniredis.commands.context import Context
from miniredis.modules.search.base.ast import VectorQuery
from miniredis.modules.search.base.errors import LACKS_DOCUMENTS, TIMED_OUT, TOO_MANY_EXPANSIONS, Code, search_error
from miniredis.modules.search.base.sorted_runs import SortedRuns, skip_some
from miniredis.modules.search.execution.scoring import Scorer
from miniredis.modules.search.execution.top_k import place_of
from miniredis.modules.search.ft.catalog import Catalog
from miniredis.modules.search.ft.coordinator.scopes import DAMAGED
from miniredis.modules.search.ft.coordinator.shards import Shards
from miniredis.modules.search.ft.index_access import catalog_of, readable_index
from miniredis.modules.search.ft.indexing.indexer import Entry
from miniredis.modules.search.ft.query_parsing import open_query, query_tree, run_query
from miniredis.modules.search.ft.request import SearchRequest, demand_expandable, parse_request
from miniredis.modules.search.ft.result_cursors import PagedSearch
from miniredis.modules.search.ft.scheduler import QuerySteps, SlicedQuery
from miniredis.modules.search.ft.search_replies import ReplyHit, SearchReply, hit_from_wire
from miniredis.modules.search.ft.searching import Search
from miniredis.resp.errors import ReplyError, error
from miniredis.resp.replies import Status

#: The number of hits merged in one step.
MERGED_AT_ONCE: Final = 64
#: How much longer than the timeout to wait: a shard then still sends what it has found.
LATE_S: Final = 0.5

MISSING: Final = b"A shard does not answer"


def cut_mark(is_late: bool, has_more_expansions: bool) -> bool | None:
    """Why a shard lacks results: True for a timeout, None for too many expansions, and False if it lacks none."""
    return None if has_more_expansions and not is_late else is_late


class ShardSearch(Search):
    """The results of this shard, for the node that merges them."""

    def _show(self, hit: ReplyHit) -> None:
        self._hits.append(hit.to_wire())

    def __init__(self, catalog: Catalog, entry: Entry, request: SearchRequest, query: bytes, resp: int) -> None:
        self._hits: list[object] = []
        super().__init__(catalog, entry, request, query, resp, by_name=True)

    def is_long(self) -> bool:
        return False  # the caller decides how to encode it

    def reply(self) -> object:
        return [self._total, self._hits, cut_mark(len(self._warnings) > 0, self.matches.options.has_more_expansions)]


def shard_search(ctx: Context, argv: list[bytes]) -> object:
    """Run FT.SEARCH for another node."""
    catalog = catalog_of(ctx)
    entry = readable_index(ctx, argv)
    request = parse_request(argv, catalog_of(ctx).defaults, is_for_node=True)
    catalog.admit_query(entry, request.dialect)
    resp = ctx.resp
    return run_query(
        catalog, entry, ctx, argv, request, [argv[2]], lambda found: ShardSearch(catalog, found, request, argv[2], resp)
    )


def shared_options(request: SearchRequest) -> list[bytes]:
    """Options that are sent along, so that the nodes' configurations do not matter."""
    scorer = request.scorer.value
    factor = [b"BM25STD_TANH_FACTOR", b"%d" % request.tanh_factor] if request.scorer is Scorer.BM25_TANH else []
    return [b"DIALECT", b"%d" % request.dialect, b"TIMEOUT", b"%d" % request.timeout_ms, b"SCORER", scorer, *factor]


def patience_s(timeout_ms: int) -> float:
    """How long to wait for a shard that shows no sign of life, in seconds."""
    return timeout_ms / 1000 + LATE_S if 0 < timeout_ms < MAX_WAIT_S * 1000 else MAX_WAIT_S


class Answers:
    """Collects the replies of shards, and records whether some are missing."""

    def __init__(self, request: SearchRequest) -> None:
        self._fails = request.fails_on_timeout
        self.is_late = False
        self.is_missing = False
        self._has_more_expansions = False
        self._lacks_documents = False

    def take(self, gathered: Gathered) -> list[Any]:
        """The replies of the shards.  Raises an error reply if the query fails for one of them, or for a gap."""
        if gathered.error is not None:
            raise gathered.error
        if gathered.silent is not None:
            self.miss(is_late=True)
        if gathered.lacks_shard:
            self.miss(is_late=False)
        for answer in gathered.answers:
            self._note_damage(answer)
        return [answer.reply for answer in gathered.answers]

    def take_some(self, gathered: Gathered) -> list[Any]:
        replies = self.take(gathered)
        if not replies:
            raise ReplyError(b"CLUSTERDOWN No shard has answered")
        return replies

    def _note_damage(self, answer: Answer) -> None:
        if [DAMAGED] in answer.notes:
            self._lacks_documents = True
            if self._fails:
                raise error(LACKS_DOCUMENTS)

    def miss(self, is_late: bool) -> None:
        """Record that results are missing.  Raises an error reply if the configuration does not allow that."""
        if self._fails:
            raise search_error(Code.TIMEOUT, TIMED_OUT) if is_late else ReplyError(b"CLUSTERDOWN " + MISSING)
        self.is_late = self.is_late or is_late
        self.is_missing = self.is_missing or not is_late

    def note(self, cut: bool | None) -> None:
        """Record the `cut_mark` of a reply.  Raises an error reply as `miss` does."""
        if cut is None:
            self._has_more_expansions = True
        elif cut:
            self.miss(is_late=True)

    def warnings(self) -> list[object]:
        facts = {TIMED_OUT: self.is_late, MISSING: self.is_missing, TOO_MANY_EXPANSIONS: self._has_more_expansions}
        facts[LACKS_DOCUMENTS] = self._lacks_documents
        return [Status(text) for text, holds in facts.items() if holds]


class MergedSearch(SlicedQuery):
    """FT.SEARCH over all shards.  `nearest`: how many documents a KNN query wants in total; -1 for other queries."""

    def __init__(self, ctx: Context, shards: Shards, request: SearchRequest, argv: list[bytes], nearest: int) -> None:
        self._request = request
        self._nearest = nearest
        self._reply = SearchReply(request, ctx.resp)
        self._answers = Answers(request)
        self._gathered = Gathered()
        #: The sorts that the hits of a KNN query have yet to pass: by distance, then as the request says.
        self._sorts: list[SortedRuns] = []
        self._total = 0
        wanted = request.offset + request.count if request.count else 0
        if nearest >= 0 and wanted:
            wanted = nearest
        words = [*argv, b"LIMIT", b"0", b"%d" % wanted, *shared_options(request)]
        asked = shards.ask(words, shard_search, patience_s(request.timeout_ms))
        self._all_answered: Deferred[None] = asked.addCallback(self._answered)

    def _answered(self, gathered: Gathered) -> None:
        self._gathered = gathered

    def run(self) -> QuerySteps:
        """Merge the replies.  There is no timeout here: each shard checks its own."""
        yield self._all_answered
        hits = self._merge()
        for runs in self._sorts:
            while several := list(islice(hits, MERGED_AT_ONCE)):
                for hit in several:
                    runs.add(hit)
                yield None
            hits = runs.drain()
            yield None
        to_skip = self._request.offset
        while to_skip:
            to_skip = skip_some(hits, to_skip)
            yield None
        while several := list(islice(hits, MERGED_AT_ONCE)):
            for hit in several:
                self._reply.add(hit)
            yield None

    def _merge(self) -> Iterator[ReplyHit]:
        answers = self._answers
        replies = answers.take_some(self._gathered)
        lists: list[list[Any]] = []
        for total, parts, cut in replies:
            self._total += total
            lists.append(parts)
            answers.note(cut)
        request = self._request
        wanted = request.offset + request.count
        place = partial(_place, request)
        is_reversed = request.sort_by != b"" and request.descends
        of_shards = [map(hit_from_wire, parts) for parts in lists]
        if self._nearest < 0:
            # The list of each shard is sorted already.
            return islice(heapq.merge(*of_shards, key=place, reverse=is_reversed), wanted)
        self._total = min(self._total, self._nearest)
        nearest = SortedRuns(self._nearest, lambda hit: (hit.distance, hit.key))
        self._sorts = [nearest, SortedRuns(wanted, place, is_reversed)]
        return chain(*of_shards)

    def is_long(self) -> bool:
        return self._reply.is_long()

    def reply(self) -> object:
        return self._reply.whole(self._total, self._answers.warnings())


def _place(request: SearchRequest, hit: ReplyHit) -> Any:
    """The sort key.  Scores descend and their ties ascend; with SORTBY, both have the same direction."""
    return place_of(hit.rank, request.descends, hit.key) if request.sort_by else (-hit.score, hit.key)


def merged_search(ctx: Context, shards: Shards, argv: list[bytes]) -> SlicedQuery:
    """Run FT.SEARCH over all shards, for a client."""
    entry = readable_index(ctx, argv)
    request = parse_request(argv, catalog_of(ctx).defaults)
    demand_expandable(request, entry.definition, ctx.resp)

    def open_(entry: Entry) -> SlicedQuery:
        tree = query_tree(argv[2], entry.definition, entry.current_index.stopwords, request)
        return MergedSearch(ctx, shards, request, argv, tree.count if isinstance(tree, VectorQuery) else -1)

    query = open_query(entry, request, [argv[2]], open_)
    return PagedSearch(catalog_of(ctx).cursors, entry.definition, request, query) if request.has_cursor else query
