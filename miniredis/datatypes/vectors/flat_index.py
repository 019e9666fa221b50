"""A vector index without a graph, in Python; used where native/vectors was not built.

It stores the vectors of the graph in hnsw.py too.  vector_index.py documents the methods.
"""

from __future__ import annotations

from array import array
from collections.abc import Callable
from dataclasses import dataclass
from heapq import heappush, heapreplace
from operator import mul
from typing import Final

from miniredis.datatypes.vectors.vector_numbers import Point, VectorSpace, rounded

MAX_LABELS: Final = 0x7FFFFFFF

Neighbour = tuple[float, int]


@dataclass(slots=True)
class GraphNode:
    """A vector and its links at each level, starting with level 0."""

    point: Point
    levels: list[list[int]]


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

    def __init__(self, dimension: int, metric: bytes, storage: bytes) -> None:
        self._space: VectorSpace = VectorSpace(dimension, metric, storage)
        self._nodes: dict[int, GraphNode] = {}

    def __len__(self) -> int:
        return len(self._nodes)

    def add(self, label: int, vector: bytes, effort: int = 0) -> None:
        if not 0 <= label < MAX_LABELS:
            raise ValueError("a label must be from 0 to 2147483646")
        self._nodes[label] = GraphNode(self._space.read(vector), [])

    def remove(self, label: int) -> bool:
        return self._nodes.pop(label, None) is not None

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
        return self._search(point, count, ef, chosen)[:count]

    def _search(self, point: Point, count: int, ef: int, chosen: LabelFilter | None) -> list[Neighbour]:
        return self._scan(point, count, chosen)

    def _scan(self, point: Point, width: int, chosen: LabelFilter | None) -> list[Neighbour]:
        found: list[Neighbour] = []
        for label, node in self._nodes.items():
            if chosen is not None and chosen.known is None and not chosen.accepts(label):
                continue
            near = (-self._space.between(point, node.point), -label)
            if len(found) >= width and near < found[0]:
                continue
            if chosen is not None and chosen.known is not None and not chosen.accepts(label):
                continue
            if len(found) < width:
                heappush(found, near)
            else:
                heapreplace(found, near)
        return nearest_first(found)

    def within(self, query: bytes, radius: float, epsilon: float, allowed: bytearray | None) -> list[Neighbour]:
        """Measure every vector, even if there is a graph, so that none is missed."""
        point = self._space.read(query)
        chosen = None if allowed is None else LabelFilter(allowed, None, None, 0)
        return [near for near in self._scan(point, max(len(self._nodes), 1), chosen) if near[0] <= radius]

    def scan(
        self, query: bytes, count: int, radius: float, allowed: bytearray | None, first: int, end: int
    ) -> list[Neighbour]:
        if count < 0 or first < 0 or end < first:
            raise ValueError("no such part of an index: `count` or `first` is negative, or `end` is below `first`")
        point = self._space.read(query)
        chosen = None if allowed is None else LabelFilter(allowed, None, None, 0)
        found: list[Neighbour] = []
        for label in range(first, min(end, self.end())):
            node = self._nodes.get(label)
            if node is not None and (chosen is None or chosen.accepts(label)):
                distance = self._space.between(point, node.point)
                if distance <= radius:
                    found.append((distance, label))
        found.sort()
        return found[:count] if count else found

    def end(self) -> int:
        return max(self._nodes, default=-1) + 1

    def vector(self, label: int) -> bytes | None:
        node = self._nodes.get(label)
        return None if node is None else self._space.write(node.point)

    def stored(self, label: int) -> tuple[bytes, float, float] | None:
        node = self._nodes.get(label)
        return None if node is None else (node.point.raw, node.point.norm, node.point.range)

    def links(self, label: int) -> list[list[int]]:
        node = self._nodes.get(label)
        return [] if node is None else [list(links) for links in node.levels]

    def distance(self, one: int, other: int) -> float:
        return self._space.between(self._nodes[one].point, self._nodes[other].point)

    def load(self, nodes: list[tuple[bytes, float, float, list[list[int]]]]) -> None:
        raise ValueError("the vectors or their links are corrupt")

    def highest_level(self) -> int:
        return max([len(node.levels) for node in self._nodes.values()], default=1) - 1

    def memory(self) -> int:
        """An estimate: a list holds a float and a reference for each number."""
        return len(self._nodes) * (500 + 32 * self._space.dimension)


def project_in_python(matrix: bytes, vector: bytes) -> bytes:
    if not vector or len(vector) % 4 or len(matrix) % len(vector):
        raise ValueError("the length of the vector is not that of a row of the matrix")
    weights = array("f", matrix)
    numbers = array("f", vector)
    width = len(numbers)
    projected: list[float] = []
    for row in range(0, len(weights), width):
        total = 0.0
        for product in array("f", list(map(mul, weights[row : row + width], numbers))):
            total = rounded(total + product)
        projected.append(total)
    return array("f", projected).tobytes()
