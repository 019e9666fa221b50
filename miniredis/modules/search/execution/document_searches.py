"""Searches that find the documents of one node of a query, in steps, before its iterator is made.

Words need none: their postings are read while the iterator moves.
"""

from array import array
from bisect import bisect_left
from typing import Final

from miniredis.datatypes.sorted_sets.geo import Circle, Found
from miniredis.modules.search.base.ast import GeoRadius, Keys, Node, Shape, VectorQuery
from miniredis.modules.search.base.doc_sets import Numbers, distinct, mark
from miniredis.modules.search.base.errors import Code, search_error
from miniredis.modules.search.base.long_work import Steps
from miniredis.modules.search.base.schema import FieldType
from miniredis.modules.search.base.split_dict import SplitDict
from miniredis.modules.search.index.doc_table import DocTable
from miniredis.modules.search.index.geoshape import NoShape, Shapes
from miniredis.modules.search.index.numeric import NumericIndex
from miniredis.modules.search.index.search_index import SearchIndex
from miniredis.modules.search.index.vector import VectorField
from miniredis.modules.search.query.attributes import UNITS, check_vector_options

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
        return distinct([self._numbers])


class DocumentSearch:
    """The search of one node."""

    def __init__(self, index: SearchIndex) -> None:
        self.found = FoundDocuments(index.documents.last_number)

    def run(self) -> Steps:
        """Fill `found`."""
        raise NotImplementedError


class RadiusSearch(DocumentSearch):
    """The documents whose vector is within a distance of the node's."""

    def __init__(self, index: SearchIndex, node: VectorQuery, field: VectorField) -> None:
        super().__init__(index)
        self.distances = SplitDict()
        self._search = field.search_within(node.vector, node.radius, node.epsilon)

    def run(self) -> Steps:
        for _ in self._search.run():
            self._take_found()
            yield
        self._take_found()

    def _take_found(self) -> None:
        search = self._search
        for distance, number in search.found:
            known = self.distances.get(number)
            if known is None or distance < known:
                self.distances.put(number, distance)
        self.found.add([number for _, number in search.found])
        search.found = []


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
        self._blocks: list[tuple[float, float, array[float], Numbers]] = []
        for low, high in self._circle.score_ranges():
            self.areas += positions.reaches(low, high)
            for scores, numbers in positions.blocks(low, high):
                self._blocks.append((low, high, scores, numbers))

    def run(self) -> Steps:
        while self._blocks:
            self._search_last_block()
            yield

    def _search_last_block(self) -> None:
        low, high, scores, numbers = self._blocks.pop()
        begin, end = bisect_left(scores, low), bisect_left(scores, high)
        near: list[object] = []
        near += scores[begin:end].tolist()
        within: list[Found] = []
        self._circle.collect(near, begin, self._circle.reach_m, within)
        found = [numbers[at] for _, at, _ in within]
        self.found.add([number for number in found if self._alive[number]] if self._has_deleted else found)


class GeoShapeSearch(DocumentSearch):
    """The documents whose shape has a relation to the node's."""

    def __init__(self, index: SearchIndex, node: Shape, shapes: Shapes) -> None:
        super().__init__(index)
        try:
            self._search = shapes.search(node.relation, node.text)
        except NoShape as problem:
            raise search_error(Code.VALUE_BAD, b"Error querying geoshape index: " + problem.reason) from None

    def run(self) -> Steps:
        while (numbers := self._search.next()) is not None:
            self.found.add(numbers)
            yield


class KeySearch(DocumentSearch):
    """The documents with the keys of INKEYS."""

    def __init__(self, index: SearchIndex, node: Keys) -> None:
        super().__init__(index)
        self._documents: DocTable = index.documents
        self._keys = node.keys

    def run(self) -> Steps:
        for first in range(0, len(self._keys), KEYS_AT_ONCE):
            if first:
                yield
            known = [self._documents.find(key) for key in self._keys[first : first + KEYS_AT_ONCE]]
            self.found.add([document.number for document in known if document is not None])


def search_for(node: Node, index: SearchIndex) -> DocumentSearch | None:
    """The search that a node needs; None if it needs none."""
    if isinstance(node, Keys):
        return KeySearch(index, node)
    if isinstance(node, (VectorQuery, GeoRadius, Shape)):
        field = index.definition.field(node.field)
        if field is None or field.no_index:
            return None
        if isinstance(node, VectorQuery) and field.kind is FieldType.VECTOR:
            check_vector_options(node, field)
            if node.count < 0 and node.radius >= 0:
                return RadiusSearch(index, node, index.vectors[field.number])
        if isinstance(node, GeoRadius) and field.kind is FieldType.GEO:
            return CircleSearch(index, node, index.numbers[field.number])
        if isinstance(node, Shape) and field.kind is FieldType.GEOSHAPE:
            return GeoShapeSearch(index, node, index.shapes[field.number])
    return None


def searches_of(nodes: list[Node], index: SearchIndex) -> list[tuple[Node, DocumentSearch]]:
    """The searches that the `special_nodes` of a query need."""
    found: list[tuple[Node, DocumentSearch]] = []
    for node in nodes:
        search = search_for(node, index)
        if search is not None:
            found.append((node, search))
    return found
