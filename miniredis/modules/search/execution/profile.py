"""FT.PROFILE: the number of documents and the time of each part of a query."""

from __future__ import annotations

from collections.abc import Callable

from miniredis.modules.search.base.ast import Affix, Around, Fuzzy, Keys, Near, Node, Pattern, Range, Tags
from miniredis.modules.search.base.options import Options
from miniredis.modules.search.execution.combined_iterators import AllCursor, AnyCursor, CombinedCursor, ManyCursor
from miniredis.modules.search.execution.iterators import (
    PAST_END,
    Cursor,
    EveryCursor,
    Measure,
    NotCursor,
    OptionalCursor,
    PlaceCursor,
    WordCursor,
)
from miniredis.modules.search.execution.planner import Evaluation
from miniredis.modules.search.index.search_index import SearchIndex


class CountedCursor(Cursor):
    """Wraps a cursor to count its documents and measure its time."""

    def __init__(self, node: Node, child: Cursor, clock_ns: Callable[[], int]) -> None:
        super().__init__(child.weight)
        self.node = node
        self.child = child
        self.given: int = 0
        self.time_ns: int = 0
        self._clock_ns = clock_ns

    def seek(self, target: int) -> int:
        began_ns = self._clock_ns()
        found = self.child.seek(target)
        self.time_ns += self._clock_ns() - began_ns
        # The child stays behind `found` if the budget was used up before it found a match.
        current = self.child.current
        if found == current and found != PAST_END and found != self.current:
            self.given += 1
        self.current = current
        return found

    def estimate(self) -> int:
        return self.child.estimate()

    def tfidf(self) -> float:
        return self.child.tfidf()

    def bm25(self, measure: Measure) -> float:
        return self.child.bm25(measure)

    def bm25_standard(self, measure: Measure) -> float:
        return self.child.bm25_standard(measure)

    def disjunction(self) -> float:
        return self.child.disjunction()

    def is_placed(self) -> bool:
        child = self.child
        return isinstance(child, (WordCursor, CombinedCursor, PlaceCursor)) or child.is_placed()

    def positions(self) -> list[int]:
        return self.child.positions()

    def lone_position(self) -> int:
        return self.child.lone_position()

    def spread(self) -> int:
        return self.child.spread()


class CountedEvaluation(Evaluation):
    """Wraps the cursor of each node in a CountedCursor."""

    def __init__(self, index: SearchIndex, options: Options, clock_ns: Callable[[], int]) -> None:
        super().__init__(index, options)
        self._clock_ns = clock_ns

    def find(self, node: Node) -> Cursor | None:
        found = super().find(node)
        if found is None or isinstance(found, CountedCursor):
            return found
        return CountedCursor(node, found, self._clock_ns)


class Part:
    """One part of a query, as FT.PROFILE shows it."""

    def __init__(self, kind: bytes, given: int, time_ns: int) -> None:
        self.kind = kind
        self.query_kind: bytes = b""
        self.term: bytes | None = None
        self.given = given
        self.time_ns = time_ns
        self.size: int = -1
        #: The cursors of the child parts, and their node; None: there is at most one, `child`.
        self.cursors: list[Cursor] | None = None
        self._cursors_node: Node | None = None
        self.child: Part | None = None

    def set_children(self, cursors: list[Cursor], node: Node | None) -> None:
        self.cursors = cursors
        self._cursors_node = node

    def described(self, cursor: Cursor) -> Part:
        """Describe one of the child cursors: there can be too many to describe all at once."""
        return describe(cursor, self._cursors_node)


def describe(cursor: Cursor, node: Node | None = None) -> Part:
    """Describe a cursor."""
    if isinstance(cursor, CountedCursor):
        part = describe(cursor.child, cursor.node)
        part.given = cursor.given
        part.time_ns = cursor.time_ns
        return part
    given = cursor.estimate()
    if isinstance(cursor, WordCursor):
        part = Part(b"TAG" if isinstance(node, Tags) else b"TEXT", given, 0)
        part.term = cursor.term
        part.size = given
        return part
    if isinstance(cursor, ManyCursor):
        part = Part(b"UNION", given, 0)
        part.query_kind = _query_kind(node)
        part.set_children(list[Cursor](cursor.words), node)
        return part
    if isinstance(cursor, AnyCursor):
        part = Part(b"UNION", given, 0)
        part.query_kind = _query_kind(node)
        part.set_children(cursor.children, node if isinstance(node, Tags) else None)
        return part
    if isinstance(cursor, AllCursor):
        part = Part(b"INTERSECT", given, 0)
        part.set_children(cursor.children, None)
        return part
    if isinstance(cursor, (NotCursor, OptionalCursor)):
        part = Part(b"NOT" if isinstance(cursor, NotCursor) else b"OPTIONAL", given, 0)
        part.child = describe(cursor.child)
        return part
    if isinstance(cursor, EveryCursor):
        return Part(b"WILDCARD", given, 0)
    return _other(node, given)


def _query_kind(node: Node | None) -> bytes:
    if isinstance(node, Tags):
        return b"TAG"
    if isinstance(node, Affix):
        return b"PREFIX - " + node.text
    if isinstance(node, Fuzzy):
        return b"FUZZY - " + node.text
    return b"WILDCARD - " + node.text if isinstance(node, Pattern) else b"UNION"


def _other(node: Node | None, given: int) -> Part:
    if isinstance(node, Range):
        part = Part(b"NUMERIC", given, 0)
        part.term = b"%g - %g" % (node.low, node.high)
        part.size = given
        return part
    if isinstance(node, Around):
        part = Part(b"GEO", given, 0)
        part.term = b"%g,%g" % (node.longitude, node.latitude)
        part.size = given
        return part
    if isinstance(node, Keys):
        return Part(b"ID-LIST", given, 0)
    if isinstance(node, Near):
        return Part(b"METRIC - VECTOR DISTANCE" if node.count < 0 else b"VECTOR", given, 0)
    return Part(b"EMPTY", 0, 0)
