"""Makes a graph from the saved links (links.py) and the present vectors."""

from __future__ import annotations

from array import array
from collections.abc import Iterable
from typing import Final

from miniredis.datatypes.vectors.vector_index import IS_NATIVE, NOBODY, Blob, Graph
from miniredis.modules.search.base.long_work import Steps
from miniredis.modules.search.index.vector import VectorField

#: If more than one in so many saved vectors is gone, a new graph is built: a repaired one would find less.
MANY_GONE: Final = 5
#: The nodes that are loaded in one step.
NODES_AT_ONCE: Final = 256 if IS_NATIVE else 8


class Restoring:
    """Gives the waiting vectors of a field their saved links; those that have none keep waiting."""

    def __init__(self, field: VectorField, parts: list[memoryview]) -> None:
        self._field = field
        self._parts = parts
        self._vectors = field.waiting.copy()
        #: The present label of each saved one.  Nodes whose vector is gone get those from `_end` on.
        self._labels = array("I")
        self._end = field.label_end()
        self._gone = 0
        #: By label, for the vectors that have a saved node; and the other vectors.
        self._digests = array("Q", [0]) * self._end
        self._unmatched = field.waiting.copy()
        #: The number of vectors that got their links.
        self.kept = 0

    def run(self) -> Steps:
        """Raises ValueError if the links are invalid; the field is then unchanged."""
        field = self._field
        changes = field.changes
        if not self._parts:
            raise ValueError("the links are incomplete")
        yield from self._match()
        kept = self._vectors.count - self._unmatched.count
        if not kept or self._gone * MANY_GONE > kept + self._gone:
            return
        graph = field.new_graph()
        yield from self._load(graph)
        for label in range(self._end, self._end + self._gone):
            graph.remove(label)
            yield
        if field.changes == changes:
            field.adopt(graph, self._digests, self._unmatched)
            self.kept = kept
            if not self._gone and not field.waiting.count:
                field.saved_changes = changes

    def _match(self) -> Steps:
        """Find a present vector for each saved node."""
        by_digest: dict[int, int] = {}
        #: For a label, the previous one with an equal vector.
        previous = array("I", [NOBODY]) * self._end
        for label in range(self._vectors.end()):
            digest = self._vectors.digest(label)
            if digest:
                previous[label] = by_digest.get(digest, NOBODY)
                by_digest[digest] = label
            if label % NODES_AT_ONCE == 0:
                yield
        saved = array("Q")
        saved.frombytes(self._parts[-1])
        for count in range(len(saved)):
            digest = saved[count]
            label = by_digest.get(digest, NOBODY)
            if label != NOBODY:
                by_digest[digest] = previous[label]
                self._digests[label] = digest
                self._unmatched.discard(label)
            elif digest:
                label = self._end + self._gone
                self._gone += 1
            self._labels.append(label)
            if count % NODES_AT_ONCE == 0:
                yield

    def _load(self, graph: Graph) -> Steps:
        vectors = self._vectors
        any_vector = self._first_vector(range(self._end), b"")
        load_vector = graph.load_vector
        for label in range(self._end + self._gone):
            if label >= self._end or self._digests[label]:
                load_vector(label, vectors.get(label) or any_vector)
            if label % NODES_AT_ONCE == 0:
                yield
        for records in self._parts[:-1]:
            graph.load_links(records, self._labels)
            yield
        # Until it is removed, a node whose vector is gone has that of a neighbour: repairs then link near nodes.
        for label in range(self._end, self._end + self._gone):
            load_vector(label, self._first_vector(graph.links(label)[0], any_vector))
            yield
        graph.finish_loading()

    def _first_vector(self, labels: Iterable[int], otherwise: Blob) -> Blob:
        for label in labels:
            vector = self._vectors.get(label)
            if vector is not None:
                return vector
        return otherwise
