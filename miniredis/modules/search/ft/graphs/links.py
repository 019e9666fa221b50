"""The links of one graph as bytes, and a graph from those and the present vectors.

    number of nodes
    for each node: a digest of its vector
    for each node: number of levels; for each level from 0 on: number of links, the places of the neighbours

Numbers have 32 bits, little-endian.  Neither vectors nor keys are saved: a node stands for a present vector with the
same digest.  So distances always come from the keys, however old the links are.
"""

from __future__ import annotations

import struct
from hashlib import blake2b
from typing import Final, TypeAlias

from miniredis.datatypes.vectors.vector_index import FlatIndex, Graph
from miniredis.modules.search.base.long_work import Steps
from miniredis.modules.search.index.vector import VectorField

DIGEST_BYTES: Final = 16
#: If more than one in so many saved vectors is gone, a new graph is built: a repaired one would find less.
MANY_GONE: Final = 5

#: See `Vectors.stored`.
Stored: TypeAlias = tuple[bytes, float, float]
Node: TypeAlias = tuple[bytes, float, float, list[list[int]]]
_COUNT: Final = struct.Struct("<I")


def _digest(stored: Stored) -> bytes:
    return blake2b(stored[0], digest_size=DIGEST_BYTES).digest()


def encode_links(graph: Graph) -> bytes:
    places: dict[int, int] = {}
    digests = bytearray()
    for label in range(graph.end()):
        stored = graph.stored(label)
        if stored is not None:
            places[label] = len(places)
            digests += _digest(stored)
    nodes = bytearray()
    for label in places:
        levels = graph.links(label)
        numbers = [len(levels)]
        for links in levels:
            numbers.append(len(links))
            numbers += [places[other] for other in links]
        nodes += struct.pack(f"<{len(numbers)}I", *numbers)
    return b"".join([_COUNT.pack(len(places)), digests, nodes])


class Restoring:
    """Gives the waiting vectors of a field their saved links; those that have none keep waiting."""

    def __init__(self, field: VectorField, data: bytes) -> None:
        self._field = field
        self._data = data
        self._vectors: dict[int, Stored] = {}
        #: The label of each saved node; from `_end` on for those whose vector is gone.
        self._labels: list[int] = []
        self._end = field.label_end()
        self._gone = 0
        #: The number of vectors that got their links.
        self.kept = 0

    def run(self) -> Steps:
        """Raises ValueError if the links are invalid; the field is then unchanged."""
        field = self._field
        changes = field.changes
        try:
            yield from self._match()
            if not self._labels or self._gone * MANY_GONE > len(self._labels):
                return
            # `load` needs a node for each label: the unused ones get one without links.
            nodes: list[Node] = [(*next(iter(self._vectors.values())), [[]])] * (self._end + self._gone)
            yield from self._read_nodes(nodes)
        except (struct.error, IndexError) as problem:
            raise ValueError("the links are incomplete") from problem
        graph = field.new_graph()
        graph.load(nodes)
        del nodes
        kept = {label for label in self._labels if label < self._end}
        # Nodes without links first: the repair after a removal must not begin a search at one of them.
        for label in [*range(self._end - 1, -1, -1), *range(self._end, self._end + self._gone)]:
            if label not in kept:
                graph.remove(label)
                yield
        if field.changes == changes:
            field.adopt(graph, kept)
            self.kept = len(kept)
            if not self._gone and not field.waiting:
                field.saved_changes = changes

    def _match(self) -> Steps:
        """Find a present vector for each saved node."""
        options = self._field.options
        converter = FlatIndex(options.dimension, options.metric, self._field.storage)
        by_digest: dict[bytes, list[int]] = {}
        for label, vector in list(self._field.waiting.items()):
            converter.add(0, vector)
            stored = converter.stored(0)
            assert stored is not None
            self._vectors[label] = stored
            by_digest.setdefault(_digest(stored), []).append(label)
            yield
        (count,) = _COUNT.unpack_from(self._data)
        end = _COUNT.size + count * DIGEST_BYTES
        if end > len(self._data):
            raise ValueError("the links are incomplete")
        for at in range(_COUNT.size, end, DIGEST_BYTES):
            equal = by_digest.get(self._data[at : at + DIGEST_BYTES])
            if equal:
                self._labels.append(equal.pop())
            else:
                self._labels.append(self._end + self._gone)
                self._gone += 1
            yield

    def _read_nodes(self, nodes: list[Node]) -> Steps:
        data, labels, vectors = self._data, self._labels, self._vectors
        at = _COUNT.size + len(labels) * DIGEST_BYTES
        for label in labels:
            (height,) = _COUNT.unpack_from(data, at)
            at += _COUNT.size
            levels: list[list[int]] = []
            for _ in range(height):
                (count,) = _COUNT.unpack_from(data, at)
                levels.append([labels[place] for place in struct.unpack_from(f"<{count}I", data, at + _COUNT.size)])
                at += (count + 1) * _COUNT.size
            # Until it is removed, a node whose vector is gone has that of a neighbour.
            stored = vectors.get(label) or next((vectors[near] for near in levels[0] if near in vectors), None)
            nodes[label] = (*(stored or nodes[0][:3]), levels)
            yield
