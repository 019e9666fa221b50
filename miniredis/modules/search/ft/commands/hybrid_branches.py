"""The two searches of FT.HYBRID, by text and by vector, on this server or on all shards of a cluster."""

from __future__ import annotations

from operator import itemgetter
from typing import Any, Final

from twisted.internet.defer import Deferred, DeferredList

from miniredis.modules.search.aggregation.wire_values import rows_from_wire
from miniredis.modules.search.base.ast import MatchAll, Node, VectorQuery
from miniredis.modules.search.base.columns import Columns, Row
from miniredis.modules.search.base.errors import Code, search_error
from miniredis.modules.search.base.long_work import Steps
from miniredis.modules.search.base.schema import FieldType
from miniredis.modules.search.base.sorted_runs import sort_in_steps
from miniredis.modules.search.execution.fusion import BranchHit, vector_score
from miniredis.modules.search.execution.matches import Matches
from miniredis.modules.search.execution.top_k import Hit, Order, TopK
from miniredis.modules.search.ft.commands.hybrid_request import HybridRequest
from miniredis.modules.search.ft.coordinator.search_merging import Answers, patience_s
from miniredis.modules.search.ft.coordinator.shard_rows import placed_rows
from miniredis.modules.search.ft.coordinator.shards import READ, Here, Shard
from miniredis.modules.search.ft.display_values import with_display
from miniredis.modules.search.ft.indexer import Entry
from miniredis.modules.search.ft.query_parsing import query_tree
from miniredis.modules.search.ft.searching import options_of
from miniredis.modules.search.index.doc_table import Document

MATCHES_AT_ONCE: Final = 128


class Branches:
    """The results of both searches, best first; complete at the end of `search`."""

    def __init__(self) -> None:
        self.texts: list[BranchHit] = []
        self.vectors: list[BranchHit] = []
        #: Fires when `search` can begin; None: at once.
        self.pending: Deferred[None] | None = None

    def search(self) -> Steps:
        """Run both searches."""
        raise NotImplementedError

    def row(self, columns: Columns, document: Document) -> Row:
        """The values of a document for these columns."""
        raise NotImplementedError

    def warnings(self) -> list[object]:
        return []


class LocalBranches(Branches):
    """Searches this server: first by text, then by vector.  Raises an error reply."""

    def __init__(self, entry: Entry, request: HybridRequest, by_name: bool = False) -> None:
        super().__init__()
        definition = entry.definition
        field = definition.field(request.field)
        if field is None or field.kind is not FieldType.VECTOR or field.vector is None:
            raise search_error(Code.SYNTAX, b"Unknown vector field `" + request.field + b"`")
        self._metric = field.vector.metric
        vector = request.parameter(request.vector)
        if len(vector) != field.vector.vector_bytes():
            raise search_error(
                Code.QUERY_BAD,
                b"Error parsing vector similarity query: query vector blob size (%d) does not match index's expected "
                b"size (%d)." % (len(vector), field.vector.vector_bytes()),
            )
        node = VectorQuery(request.field, request.vector.removeprefix(b"$"), vector)
        node.distance_name = b"__" + request.field + b"_score"
        node.ef_runtime = request.ef_runtime
        node.epsilon = request.epsilon
        node.radius = request.radius
        stopwords = entry.index.stopwords
        options = options_of(request, definition)
        filtered = query_tree(request.filter, definition, stopwords, request)
        allowing: Node | None = None
        if not request.is_range:
            node.count = request.nearest
            if not isinstance(filtered, MatchAll):
                node.children = [filtered]
        elif not isinstance(filtered, MatchAll):
            allowing = filtered
        self.text_matches = Matches(entry.index, query_tree(request.query, definition, stopwords, request), options)
        self.vector_matches = Matches(entry.index, node, options)
        #: Finds the documents that pass the filter of a range query.
        self._allowing = None if allowing is None else Matches(entry.index, allowing, options)
        self._allowed = bytearray(0 if allowing is None else entry.index.documents.last_number + 1)
        self._text_ranking = TopK(request.fusion.window, Order.BY_SCORE, request.explains_scores, by_name)
        self._vector_ranking = TopK(request.fusion.window, Order.BY_SCORE, by_name=by_name)
        #: The number of documents found by vector, also of those outside the window.
        self.vector_count = 0

    def search(self) -> Steps:
        yield from self.text_matches.prepare()
        while not self.text_matches.is_over:
            self._text_ranking.take(self.text_matches, MATCHES_AT_ONCE)
            yield
        yield from _read(self._text_ranking, self.texts)
        if self._allowing is not None:
            yield from self._allowing.prepare()
            while not self._allowing.is_over:
                for document in self._allowing.several(MATCHES_AT_ONCE):
                    self._allowed[document.number] = 1
                yield
        yield from self.vector_matches.prepare()
        while not self.vector_matches.is_over:
            self._rank_some_vectors()
            yield
        yield from _read(self._vector_ranking, self.vectors)

    def _rank_some_vectors(self) -> None:
        matches = self.vector_matches
        for _ in range(MATCHES_AT_ONCE):
            document = matches.next_in_step()
            if document is None:
                return
            if self._allowing is None or self._allowed[document.number]:
                score = vector_score(self._metric, matches.distances()[0][1])
                self._vector_ranking.add(Hit(document, score, score))
                self.vector_count += 1

    def row(self, columns: Columns, document: Document) -> Row:
        row: Row = [None] * len(columns.names)
        for place, number in columns.sortable:
            row[place] = document.sort_value(number)
        if columns.document_place >= 0:
            row[columns.document_place] = document
        return row


def _read(ranking: TopK, found: list[BranchHit]) -> Steps:
    for hit in ranking.in_order():
        found.append(BranchHit(hit.score, hit.document, hit.explanation))
        if len(found) % MATCHES_AT_ONCE == 0:
            yield


class ClusterBranches(Branches):
    """Searches all shards.  `here` runs the request on this node."""

    def __init__(self, shards: list[Shard], request: HybridRequest, words: list[bytes], here: Here) -> None:
        super().__init__()
        self._request = request
        self._answers = Answers(request)
        self._results: list[tuple[bool, object]] = []
        #: The row of each document, with the names of the shard's columns if LOAD * added some.
        self._rows: dict[bytes, tuple[list[bytes] | None, Row]] = {}
        self.pending = Deferred()
        patience = patience_s(request.timeout_ms)
        asked = [shard.ask([READ, *words], here, patience) for shard in shards]
        DeferredList(asked, consumeErrors=True).addCallback(self._answered, self.pending)

    def _answered(self, results: list[tuple[bool, object]], waiting: Deferred[None]) -> None:
        self._results = results
        waiting.callback(None)

    def search(self) -> Steps:
        answers = self._answers
        replies = [reply for _, result in self._results if (reply := answers.take(result)) is not None]
        answers.demand_some()
        parts: list[Any] = []
        for parts_of_shard, names, was_cut in replies:
            for first in range(0, len(parts_of_shard), MATCHES_AT_ONCE):
                some = parts_of_shard[first : first + MATCHES_AT_ONCE]
                for part, row in zip(some, rows_from_wire([part[-1] for part in some], with_display), strict=True):
                    self._rows[part[0]] = (names, row)
                parts += some
                yield
            if was_cut:
                answers.miss(is_late=True)
        # Number the documents by key, so that every node returns equal scores in the same order.
        yield from sort_in_steps(parts, itemgetter(0))
        document = None
        for number, (key, is_text, score, explanation, _) in enumerate(parts, 1):
            if document is None or document.key != key:
                document = Document(key, number, 1.0)
            (self.texts if is_text else self.vectors).append(BranchHit(score, document, explanation))
            if number % MATCHES_AT_ONCE == 0:
                yield
        for half in (self.texts, self.vectors):
            yield from sort_in_steps(half, lambda found: (-found.score, found.document.number))
        if not self._request.is_range:
            del self.vectors[self._request.nearest :]

    def row(self, columns: Columns, document: Document) -> Row:
        names, row = self._rows[document.key]
        row = placed_rows(columns, names, [row])[0]
        return row + [None] * (len(columns.names) - len(row))

    def warnings(self) -> list[object]:
        return self._answers.warnings()
