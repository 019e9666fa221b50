"""The links of one graph as parts of a file, and a graph from those and the present vectors.

    any number of parts with records of links (`Graph.save_links`)
    one part with a digest of 64 bits for the vector of each label; 0: the label is not in use

Neither vectors nor keys are saved: a node stands for a present vector with the same digest.  So distances always come
from the keys, however old the links are.  Numbers have the byte order of the machine; with another, no digest matches.
"""

from __future__ import annotations

from array import array
from collections.abc import Iterator
from typing import Final

from miniredis.datatypes.vectors.vector_index import IS_NATIVE, NOBODY, Graph, vector_digest
from miniredis.modules.search.base.long_work import Steps
from miniredis.modules.search.index.vector import VectorField

#: If more than one in so many saved vectors is gone, a new graph is built: a repaired one would find less.
MANY_GONE: Final = 5
#: The links that are saved in one step, at most.
LINKS_AT_ONCE: Final = 65536 if IS_NATIVE else 4096
#: The nodes that are loaded in one step.
NODES_AT_ONCE: Final = 256 if IS_NATIVE else 8


def save_parts(field: VectorField) -> Iterator[bytes]:
    """The field may change between the parts, and some may be empty.  Together they give its last state."""
    graph, digests = field.graph, field.digests
    assert graph is not None
    at_once = max(LINKS_AT_ONCE // (2 * field.options.m), 1)
    first = 0
    while first + at_once < graph.end():
        yield graph.save_links(first, first + at_once)
        first += at_once
    yield from [graph.save_links(first, first + at_once), digests.tobytes()]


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
            vector = self._vectors.get(label)
            if vector is not None:
                digest = vector_digest(vector)
                previous[label] = by_digest.get(digest, NOBODY)
                by_digest[digest] = label
            if label % NODES_AT_ONCE == 0:
                yield
        saved = array("Q")
        saved.frombytes(self._parts[-1])
        for count, digest in enumerate(saved):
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
        any_vector = next(each for each in map(vectors.get, range(self._end)) if each is not None)
        for label in range(self._end + self._gone):
            if label >= self._end or self._digests[label]:
                graph.load_vector(label, vectors.get(label) or any_vector)
            if label % NODES_AT_ONCE == 0:
                yield
        for records in self._parts[:-1]:
            graph.load_links(records, self._labels)
            yield
        # Until it is removed, a node whose vector is gone has that of a neighbour: repairs then link near nodes.
        for label in range(self._end, self._end + self._gone):
            near = (each for each in map(vectors.get, graph.links(label)[0]) if each is not None)
            graph.load_vector(label, next(near, any_vector))
            yield
        graph.finish_loading()
