"""Searches that find the documents of one node of a query, in steps, before its iterator is made.

Words need none: their postings are read while the iterator moves.
"""

from __future__ import annotations

from bisect import bisect_left
from typing import Final

from miniredis.datatypes.sorted_sets.geo import Circle
from miniredis.modules.search.base.ast import GeoRadius, Keys, Node, Shape, VectorQuery
from miniredis.modules.search.base.doc_sets import Numbers, mark
from miniredis.modules.search.base.schema import GEO, GEOSHAPE, VECTOR
from miniredis.modules.search.base.split_dict import SplitDict
from miniredis.modules.search.execution.combined_iterators import LISTS_AT_ONCE, TermSetIterator
from miniredis.modules.search.index.doc_table import DocTable
from miniredis.modules.search.index.geoshape import NoShape, Shapes
from miniredis.modules.search.index.numeric import NumericIndex
from miniredis.modules.search.index.search_index import SearchIndex
from miniredis.modules.search.index.vector import VectorField
from miniredis.modules.search.query.attributes import UNITS, check_vector_options
from miniredis.resp.errors import ReplyError

#: More document numbers than this are stored as marks in a byte array, which need no sorting.
MANY_NUMBERS: Final = 1000
#: Keys looked up in one step.
KEYS_AT_ONCE: Final = 2000


class FoundDocuments:
    """A set of documents: a few numbers, or a byte for each document number."""

    def __init__(self, last: int) -> None:
        self._last = last
        self._numbers: list[int] = []
        self.marks: bytearray | None = None
        #: The number of documents; one that was added twice counts twice.
        self.count: int = 0

    def add(self, numbers: Numbers) -> None:
        self.count += len(numbers)
        if self.marks is None:
            self._numbers.extend(numbers)
            if self.count > MANY_NUMBERS:
                self.marks = bytearray(self._last + 1)
                mark(self.marks, self._numbers, 1)
                self._numbers = []
        else:
            mark(self.marks, numbers, 1)

    def numbers(self) -> list[int]:
        """The numbers in ascending order; empty if there are marks."""
        return sorted(set(self._numbers))


class DocumentSearch:
    """The search of one node."""

    def __init__(self, index: SearchIndex) -> None:
        self.found = FoundDocuments(index.documents.last_number)

    def step(self) -> bool:
        """Do one step; returns whether there is more to do."""
        return False


class RadiusSearch(DocumentSearch):
    """The documents whose vector is within a distance of the node's."""

    def __init__(self, index: SearchIndex, node: VectorQuery, field: VectorField) -> None:
        super().__init__(index)
        self.distances = SplitDict()
        self._search = field.search_within(node.vector, node.radius, node.epsilon)

    def step(self) -> bool:
        search = self._search
        more = search.step()
        for distance, number in search.found:
            known = self.distances.get(number)
            if known is None or distance < known:
                self.distances.put(number, distance)
        self.found.add([number for _, number in search.found])
        search.found = []
        return more


class CircleSearch(DocumentSearch):
    """The documents with a position in a circle."""

    def __init__(self, index: SearchIndex, node: GeoRadius, positions: NumericIndex) -> None:
        super().__init__(index)
        self._alive = index.documents.alive
        self._has_deleted = index.documents.size() < index.documents.last_number
        self._circle = Circle(node.longitude, node.latitude, node.radius * UNITS[node.unit])
        #: The number of the circle's score ranges that can contain positions.
        self.areas: int = 0
        #: Scores and document numbers with the limits of the range.
        self._blocks: list[tuple[float, float, list[float], Numbers]] = []
        for low, high in self._circle.score_ranges():
            self.areas += positions.reaches(low, high)
            for scores, numbers in positions.blocks(low, high):
                self._blocks.append((low, high, scores, numbers))

    def step(self) -> bool:
        if not self._blocks:
            return False
        low, high, scores, numbers = self._blocks.pop()
        begin, end = bisect_left(scores, low), bisect_left(scores, high)
        near: list[object] = []
        near += scores[begin:end]
        names = [b""] * len(near)
        within = {score for _, _, score in self._circle.members_within(names, near, self._circle.reach_m)}
        found = [numbers[at] for at in range(begin, end) if scores[at] in within]
        self.found.add([number for number in found if self._alive[number]] if self._has_deleted else found)
        return True


class ShapeComparison(DocumentSearch):
    """The documents whose shape has a relation to the node's."""

    def __init__(self, index: SearchIndex, node: Shape, shapes: Shapes) -> None:
        super().__init__(index)
        try:
            self._search = shapes.search(node.relation, node.text)
        except NoShape:
            raise ReplyError(b"Error querying geoshape index: unknown geometry type") from None

    def step(self) -> bool:
        numbers = self._search.next()
        self.found.add(numbers or [])
        return numbers is not None


class KeySearch(DocumentSearch):
    """The documents with the keys of INKEYS."""

    def __init__(self, index: SearchIndex, node: Keys) -> None:
        super().__init__(index)
        self._documents: DocTable = index.documents
        self._keys = node.keys
        self._at: int = 0

    def step(self) -> bool:
        known = [self._documents.find(key) for key in self._keys[self._at : self._at + KEYS_AT_ONCE]]
        self.found.add([document.number for document in known if document is not None])
        self._at += KEYS_AT_ONCE
        return self._at < len(self._keys)


def search_for(node: Node, index: SearchIndex) -> DocumentSearch | None:
    """The search that a node needs; None if it needs none."""
    if isinstance(node, Keys):
        return KeySearch(index, node)
    if isinstance(node, (VectorQuery, GeoRadius, Shape)):
        field = index.definition.field(node.field)
        if field is None or field.no_index:
            return None
        if isinstance(node, VectorQuery) and field.kind == VECTOR:
            check_vector_options(node, field)
            if node.count < 0 and node.radius >= 0:
                return RadiusSearch(index, node, index.vectors[field.number])
        if isinstance(node, GeoRadius) and field.kind == GEO:
            return CircleSearch(index, node, index.numbers[field.number])
        if isinstance(node, Shape) and field.kind == GEOSHAPE:
            return ShapeComparison(index, node, index.shapes[field.number])
    return None


def searches_of(nodes: list[Node], index: SearchIndex) -> list[tuple[Node, DocumentSearch]]:
    """The searches that the `special_nodes` of a query need."""
    found: list[tuple[Node, DocumentSearch]] = []
    for node in nodes:
        search = search_for(node, index)
        if search is not None:
            found.append((node, search))
    return found


class Marking:
    """Marks the documents of some lists in steps."""

    def __init__(self, lists: list[Numbers], marks: bytearray) -> None:
        self._lists = lists
        self._marks = marks

    def gather(self) -> bool:
        """Mark the documents of some lists; returns whether there are more."""
        for numbers in self._lists[:LISTS_AT_ONCE]:
            mark(self._marks, numbers, 1)
        del self._lists[:LISTS_AT_ONCE]
        return len(self._lists) > 0


class WordMarking(Marking):
    """Marks the documents of many words, for their iterator."""

    def __init__(self, iterator: TermSetIterator) -> None:
        super().__init__([], bytearray())
        self._iterator = iterator

    def gather(self) -> bool:
        return self._iterator.gather()
