"""Search a graph of vectors in steps, in Python; see `GraphSearch` in datatypes/vectors/vector_index.py."""

from __future__ import annotations

from collections.abc import Callable
from heapq import heappop, heappush
from typing import Final

from miniredis.datatypes.vectors.vector_numbers import Measure, Point

MAX_LABELS: Final = 0x7FFFFFFF

Near = tuple[float, int]


class Node:
    """A vector and its links at each level, starting with level 0."""

    def __init__(self, point: Point, levels: list[list[int]]) -> None:
        self.point: Point = point
        self.levels: list[list[int]] = levels


class Filter:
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


def nearest_first(found: list[Near]) -> list[Near]:
    """Sort a heap of negated (distance, label) pairs by ascending distance."""
    return sorted([(-distance, -label) for distance, label in found])


class GraphSearchInPython:
    """A search for the `width` nearest nodes of a level."""

    def __init__(
        self, nodes: dict[int, Node], measure: Measure, point: Point, width: int, level: int, chosen: Filter | None
    ) -> None:
        self._nodes = nodes
        self._measure: Measure = measure
        self._point = point
        self._width: int = width
        self._level: int = level
        self._chosen = chosen
        self._visited: set[int] = set()
        self._open: list[Near] = []
        self._found: list[Near] = []

    def begin(self, start: Near, hidden: int) -> None:
        """Set the node where the search begins, and one that it ignores."""
        self._visited = {start[1], hidden}
        self._open = [start]
        if self._chosen is None or self._chosen.accepts(start[1]):
            self._found.append((-start[0], -start[1]))

    def take(self, found: list[Near]) -> None:
        """Set the result of a search that needs no steps."""
        self._found = [(-distance, -label) for distance, label in found]

    def step(self, nodes: int) -> bool:
        open_ = self._open
        found = self._found
        chosen = self._chosen
        looked_at = 1
        while open_:
            near = open_[0]
            if looked_at > nodes:
                return True
            if len(found) >= self._width and (-near[0], -near[1]) < found[0]:
                break
            if chosen is not None and 0 < chosen.effort <= looked_at:
                break
            looked_at += 1
            heappop(open_)
            node = self._nodes.get(near[1])
            if node is None:
                continue  # removed since the last step
            for label in node.levels[self._level]:
                if label in self._visited:
                    continue
                self._visited.add(label)
                distance = self._measure.between(self._point, self._nodes[label].point)
                # An equal distance is no progress: the search would walk through all copies of a vector.
                if len(found) >= self._width and -distance <= found[0][0]:
                    continue
                heappush(open_, (distance, label))
                if chosen is None or chosen.accepts(label):
                    heappush(found, (-distance, -label))
                    if len(found) > self._width:
                        heappop(found)
        return False

    def found(self, count: int) -> list[Near]:
        near = [each for each in nearest_first(self._found) if each[1] in self._nodes]
        return near[:count] if count else near
