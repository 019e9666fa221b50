"""Parse the texts of queries.  A query with a long text is parsed in steps, before it is opened."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from miniredis.commands.context import Context
from miniredis.modules.search.analysis.tokenizer import stemmer_for
from miniredis.modules.search.base.ast import Intersection, MatchNone, Node, VectorQuery
from miniredis.modules.search.base.schema import Definition
from miniredis.modules.search.ft.index_access import catalog_of
from miniredis.modules.search.ft.indexer import Entry
from miniredis.modules.search.ft.request import SearchRequest
from miniredis.modules.search.ft.scheduler import SlicedQuery, reply_in_slices
from miniredis.modules.search.query.expansion import Expansion
from miniredis.modules.search.query.parser import QueryParser

#: Texts up to this number of bytes are parsed at once: that takes less than a millisecond.
SHORT_TEXT: Final = 1000
#: The trees of texts up to this number of bytes are kept for equal queries.
MAX_CACHED_TEXT: Final = 200
NO_STOPWORDS: Final[frozenset[bytes]] = frozenset()


class TreeBuilding:
    """Parses a query text, expands its words, and adds the conditions from other options."""

    def __init__(
        self, text: bytes, definition: Definition, stopwords: frozenset[bytes], request: SearchRequest
    ) -> None:
        if request.keeps_stopwords:
            stopwords = NO_STOPWORDS
        self._definition = definition
        self._request = request
        self._parser = QueryParser(text, definition, stopwords, request.dialect, request.parameters)
        self._expansion: Expansion | None = None

    def step(self) -> bool:
        """Do one step; returns whether there is more to do.  Raises an error reply."""
        if self._expansion is not None:
            return self._expansion.step()
        if self._parser.step():
            return True
        request = self._request
        if request.is_verbatim:
            return False
        stemmer = stemmer_for(request.language or self._definition.language)
        self._expansion = Expansion(self._parser.tree, stemmer, self._definition)
        return True

    def tree(self) -> Node:
        """The finished tree."""
        tree = self._parser.tree if self._expansion is None else self._expansion.tree()
        for condition in self._request.conditions:
            tree = _with_condition(tree, condition)
        return tree


def _with_condition(tree: Node, condition: Node) -> Node:
    if isinstance(tree, MatchNone):
        return tree
    if isinstance(tree, VectorQuery) and tree.count >= 0:
        tree.children = [Intersection([condition, *tree.children])]
        return tree
    if isinstance(tree, Intersection) and not tree.exact:
        tree.children.insert(0, condition)
        return tree
    return Intersection([condition, tree])


def query_tree(text: bytes, definition: Definition, stopwords: frozenset[bytes], request: SearchRequest) -> Node:
    """The tree of a query text.  Raises an error reply."""
    known = request.trees.pop(text, None)
    if known is not None:
        return known
    query = (text, request.dialect, request.is_verbatim, request.keeps_stopwords, request.language)
    # Parameters are part of the tree, and conditions change it.
    is_plain = len(text) <= MAX_CACHED_TEXT and not request.parameters and not request.conditions
    if is_plain:
        known = definition.cached_tree(query)
        if known is not None:
            return known
    building = TreeBuilding(text, definition, stopwords, request)
    while building.step():
        pass
    tree = building.tree()
    if is_plain:
        definition.cache_tree(query, tree)
    return tree


class PendingQuery(SlicedQuery):
    """Parses the texts of a query, then opens and runs it."""

    def __init__(self, entry: Entry, request: SearchRequest, texts: list[bytes], open_: Callable[[], SlicedQuery]):
        self._entry = entry
        self._request = request
        self._texts = texts
        self._open = open_
        self._building: TreeBuilding | None = None
        self._query: SlicedQuery | None = None
        self._is_late = False

    def step(self) -> bool:
        if self._query is None:
            self.is_waiting = self._entry.is_incomplete()
            if self.is_waiting:
                self._entry.catch_up()
                return True
        if self._query is not None:
            more = self._query.step()
            self.pending, self._query.pending = self._query.pending, None
            return more
        if self._building is not None:
            if not self._building.step():
                self._request.trees[self._texts.pop()] = self._building.tree()
                self._building = None
        elif self._texts:
            entry = self._entry
            self._building = TreeBuilding(self._texts[-1], entry.definition, entry.index.stopwords, self._request)
        else:
            self._query = self._open()
            self.pending, self._query.pending = self._query.pending, None
            if self._is_late:
                self._query.time_is_over()
        return True

    def time_is_over(self) -> None:
        if self._query is None:
            self._is_late = True
        else:
            self._query.time_is_over()

    def reply(self) -> object:
        assert self._query is not None
        return self._query.reply()

    def is_long(self) -> bool:
        return self._query is not None and self._query.is_long()


def open_query(
    entry: Entry, request: SearchRequest, texts: list[bytes], open_: Callable[[], SlicedQuery]
) -> SlicedQuery:
    """Open a query: at once, or in the first steps if a text is long or the index is incomplete."""
    if max(map(len, texts)) <= SHORT_TEXT and not entry.is_incomplete():
        return open_()
    return PendingQuery(entry, request, texts, open_)


class _Delayed(SlicedQuery):
    """Waits until an index is complete, then runs a short command."""

    def __init__(self, entry: Entry, code: Callable[[], object]) -> None:
        self.is_waiting = True
        self._entry = entry
        self._code = code

    def step(self) -> bool:
        if self._entry.is_incomplete():
            self._entry.catch_up()
        return self._entry.is_incomplete()

    def time_is_over(self) -> None:
        """Do nothing: there is no timeout."""

    def reply(self) -> object:
        return self._code()


def after_changes(ctx: Context, entry: Entry, code: Callable[[], object]) -> object:
    """Run a short command on an index: at once, or as soon as the index is complete."""
    if not entry.is_incomplete():
        return code()
    return reply_in_slices(catalog_of(ctx).engine, _Delayed(entry, code), 0, ctx)
