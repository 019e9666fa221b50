"""A vector index without a graph, with numpy; used where native/vectors was not built.

It stores the vectors of the graph in hnsw.py too.  vector_index.py documents the methods.
"""

from collections.abc import Callable
from math import inf
from typing import Final

import numpy

from miniredis.datatypes.vectors.vector_numbers import Array, Point, VectorSpace, quietly

MAX_LABELS: Final = 0x7FFFFFFF
#: Rows are measured in blocks of this many numbers, whose copies stay in the processor's cache.
BLOCK_NUMBERS: Final = 1 << 16
#: More than the relative error of a sum with 32 bits.
TOLERANCE: Final = 1e-4

type Neighbour = tuple[float, int]


class LabelFilter:
    """Decides which labels a search may return; see `Vectors.search`."""

    def __init__(
        self, allowed: bytearray, known: bytearray | None, ask: Callable[[int], bool] | None, effort: int
    ) -> None:
        if known is not None and (len(known) != len(allowed) or ask is None):
            raise TypeError("`known` must be as long as `allowed`, and needs the function `ask`")
        self.allowed: bytearray = allowed
        self.known: bytearray | None = known
        self.ask: Callable[[int], bool] | None = ask
        self.effort: int = effort

    def accepts(self, label: int) -> bool:
        place = label >> 3
        bit = 1 << (label & 7)
        if place >= len(self.allowed):
            return False
        if self.known is not None and not self.known[place] & bit:
            assert self.ask is not None
            if self.ask(label):
                self.allowed[place] |= bit
            else:
                self.allowed[place] &= 255 - bit
            self.known[place] |= bit
        return self.allowed[place] & bit != 0


def nearest_first(found: list[Neighbour]) -> list[Neighbour]:
    """Sort a heap of negated (distance, label) pairs by ascending distance."""
    return sorted([(-distance, -label) for distance, label in found])


class FlatIndexInPython:
    """An index without a graph: a search measures the distance to every vector."""

    def __init__(self, dimension: int, metric: bytes, storage: bytes, shares: bool = False) -> None:
        self._space: VectorSpace = VectorSpace(dimension, metric, storage)
        #: The links of each label at each level, starting with level 0; no level without a graph.
        self._nodes: dict[int, list[list[int]]] = {}
        self._end: int = 0

    def __len__(self) -> int:
        return len(self._nodes)

    @quietly
    def add(self, label: int, vector: bytes, effort: int = 0) -> None:
        if not 0 <= label < MAX_LABELS:
            raise ValueError("a label must be from 0 to 2147483646")
        self._put(label, self._space.read(vector), [])

    def _put(self, label: int, point: Point, levels: list[list[int]]) -> None:
        self._space.put(label, point)
        self._nodes[label] = levels
        self._end = max(self._end, label + 1)

    def refer_to(self, label: int, vector: bytes | memoryview) -> None:
        """Nothing to do: the vectors are copies."""

    def remove(self, label: int) -> bool:
        if self._nodes.pop(label, None) is None:
            return False
        self._space.is_used[label] = False
        while self._end > 0 and self._end - 1 not in self._nodes:
            self._end -= 1
        return True

    @quietly
    def search(
        self,
        query: bytes,
        count: int,
        ef: int,
        allowed: bytearray | None,
        known: bytearray | None = None,
        ask: Callable[[int], bool] | None = None,
        effort: int = 0,
    ) -> list[Neighbour]:
        point = self._space.read(query)
        if count < 1 or not self._nodes:
            return []
        chosen = None if allowed is None else LabelFilter(allowed, known, ask, effort)
        return self._search(point, count, ef, chosen)

    def _search(self, point: Point, count: int, ef: int, chosen: LabelFilter | None) -> list[Neighbour]:
        if chosen is None or chosen.known is None:
            return self._scan(point, count, inf, None if chosen is None else chosen.allowed, 0, self._end)
        labels = self._labels(None, 0, self._end)
        accepted: list[int] = []
        for label in labels[self._distances(point, labels).argsort(kind="stable")].tolist():
            if chosen.accepts(label):
                accepted.append(label)
                if len(accepted) == count:
                    break
        return self.measured(point, accepted)

    def _labels(self, allowed: bytearray | None, first: int, end: int) -> Array:
        is_wanted = self._space.is_used[first:end]
        if allowed is not None:
            part = bytes(allowed[first >> 3 : (end + 7) >> 3]) + b"\0"
            bits = numpy.unpackbits(numpy.frombuffer(part, "u1"), count=(first & 7) + len(is_wanted), bitorder="little")
            is_wanted = is_wanted & bits[first & 7 :].astype(bool)
        return is_wanted.nonzero()[0] + first

    def _distances(self, point: Point, labels: Array, is_exact: bool = False) -> Array:
        """The distances to any number of ascending labels.  Rows that follow each other need no copy."""
        found = numpy.empty(len(labels))
        step = max(BLOCK_NUMBERS // self._space.dimension, 1)
        for at in range(0, len(labels), step):
            block = labels[at : at + step]
            first, end = block.item(0), block.item(-1) + 1
            rows = slice(first, end) if end - first == len(block) else block
            found[at : at + step] = self._space.distances(point, rows, is_exact)
        return found

    def measured(self, point: Point, labels: list[int]) -> list[Neighbour]:
        """The labels with their exact distances, nearest first."""
        labels = sorted(labels)
        return sorted(zip(self._distances(point, numpy.array(labels), is_exact=True).tolist(), labels, strict=True))

    def _scan(
        self, point: Point, count: int, radius: float, allowed: bytearray | None, first: int, end: int
    ) -> list[Neighbour]:
        labels = self._labels(allowed, first, min(end, self._end))
        distances = self._distances(point, labels)
        limit = (
            min(radius, float(numpy.partition(distances, count - 1)[count - 1])) if 0 < count < len(labels) else radius
        )
        is_near = ~(distances > limit + TOLERANCE * max(abs(limit), 1))
        found = [near for near in self.measured(point, labels[is_near].tolist()) if near[0] <= radius]
        return found[:count] if count else found

    def within(self, query: bytes, radius: float, epsilon: float, allowed: bytearray | None) -> list[Neighbour]:
        """Measure every vector, even if there is a graph, so that none is missed."""
        return self.scan(query, 0, radius, allowed, 0, self._end)

    @quietly
    def scan(
        self, query: bytes, count: int, radius: float, allowed: bytearray | None, first: int, end: int
    ) -> list[Neighbour]:
        if count < 0 or first < 0 or end < first:
            raise ValueError("no such part of an index: `count` or `first` is negative, or `end` is below `first`")
        return self._scan(self._space.read(query), count, radius, allowed, first, end)

    def end(self) -> int:
        return self._end

    @quietly
    def vector(self, label: int) -> bytes | None:
        return self._space.write(self._space.point(label)) if label in self._nodes else None

    @quietly
    def stored(self, label: int) -> tuple[bytes, float, float] | None:
        if label not in self._nodes:
            return None
        point = self._space.point(label)
        return self._space.raw(point), point.norm, point.range

    def links(self, label: int) -> list[list[int]]:
        return [list(links) for links in self._nodes.get(label, [])]

    @quietly
    def distance(self, one: int, other: int) -> float:
        for label in (one, other):
            if label not in self._nodes:
                raise KeyError(label)
        return float(self._space.distances(self._space.point(one), [other], is_exact=True)[0])

    def load(self, vectors: bytes | bytearray, nodes: bytes | bytearray) -> None:
        raise ValueError("the vectors or their links are corrupt")

    def highest_level(self) -> int:
        return max(map(len, self._nodes.values()), default=1) - 1

    def memory(self) -> int:
        """An estimate: the rows, and about 500 bytes for the lists of a node."""
        return len(self._nodes) * (500 + self._space.row_bytes())


@quietly
def project_in_python(matrix: bytes, vector: bytes) -> bytes:
    if not vector or len(vector) % 4 or len(matrix) % len(vector):
        raise ValueError("the length of the vector is not that of a row of the matrix")
    numbers = numpy.frombuffer(vector, "f4")
    products = numpy.frombuffer(matrix, "f4").reshape(-1, len(numbers)) * numbers
    return bytes((products.cumsum(axis=1, dtype="f4")[:, -1] + numpy.float32(0)).tobytes())  # summed in order, from 0
