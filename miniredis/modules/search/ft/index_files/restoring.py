"""Makes a graph from the saved links (links.py) and the present vectors."""

from array import array
from collections.abc import Iterable
from typing import Final

from miniredis.datatypes.vectors.vector_bytes import Blob, match_digests
from miniredis.datatypes.vectors.vector_index import IS_NATIVE, Graph
from miniredis.modules.search.base.long_work import Steps
from miniredis.modules.search.index.vector import VectorField
from miniredis.modules.search.index.waiting_vectors import WaitingVectors

#: If more than one in so many saved vectors is gone, a new graph is built: a repaired one would find less.
MANY_GONE: Final = 5
#: The nodes that are loaded in one step.
NODES_AT_ONCE: Final = 256 if IS_NATIVE else 8


class Restoring:
    """Gives the waiting vectors of a field their saved links; those that have none keep waiting."""

    def __init__(self, field: VectorField, parts: list[memoryview]) -> None:
        self._field = field
        self._parts = parts
        self._vectors = field.waiting
        #: Nodes whose vector is gone get the labels from here on.
        self._end = field.label_end()
        #: The number of vectors that got their links.
        self.kept = 0

    def run(self) -> Steps:
        """Raises ValueError if the links are invalid; the field is then unchanged.  Gives up if the field changes."""
        changes = self._field.changes
        for _ in self._steps():
            yield
            if self._field.changes != changes:
                return

    def _steps(self) -> Steps:
        field = self._field
        if not self._parts:
            raise ValueError("the links are incomplete")
        labels, gone, new_labels = match_digests(self._parts[-1], field.digests)
        kept = self._vectors.count - len(new_labels)
        if not kept or gone * MANY_GONE > kept + gone:
            return
        unmatched = WaitingVectors()
        for label in new_labels:
            unmatched.add(label, self._first_vector([label], b""))
            if unmatched.count % NODES_AT_ONCE == 0:
                yield
        graph = field.new_graph()
        yield from self._load(graph, array("I", labels), gone, unmatched)
        for label in range(self._end, self._end + gone):
            graph.remove(label)
            yield
        field.adopt(graph, unmatched)
        self.kept = kept
        if not gone and not unmatched.count:
            field.saved_changes = field.changes

    def _load(self, graph: Graph, labels: array[int], gone: int, unmatched: WaitingVectors) -> Steps:
        for first in range(0, self._end, NODES_AT_ONCE):
            self._vectors.load_into(graph, first, first + NODES_AT_ONCE, unmatched)
            yield
        any_vector = self._first_vector(range(self._end), b"")
        for label in range(self._end, self._end + gone):
            graph.load_vector(label, any_vector)
            if label % NODES_AT_ONCE == 0:
                yield
        for records in self._parts[:-1]:
            graph.load_links(records, labels)
            yield
        # Until it is removed, a node whose vector is gone has that of a neighbour: repairs then link near nodes.
        # Neighbours with at most two links come first: a copy in the node's chain then takes its place.
        for label in range(self._end, self._end + gone):
            neighbours = graph.links(label)[0]
            chained = [each for each in neighbours if self._vectors.get(each) and len(graph.links(each)[0]) <= 2]
            graph.load_vector(label, self._first_vector(chained + neighbours, any_vector))
            yield
        graph.finish_loading()

    def _first_vector(self, labels: Iterable[int], otherwise: Blob) -> Blob:
        for label in labels:
            vector = self._vectors.get(label)
            if vector is not None:
                return vector
        return otherwise
