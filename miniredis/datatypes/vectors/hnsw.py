"""HNSW in Python: a graph of vectors in levels, for approximate nearest neighbours; used where C was not built.

Source: Malkov and Yashunin, "Efficient and robust approximate nearest neighbor search using Hierarchical Navigable
Small World graphs" (2016).  Each node is in level 0, and in each higher one with the chance 1 / m.  A search descends
greedily from the entry node, and keeps the best `ef` candidates at level 0.  A new node links to near nodes that lie in
different directions (the paper's heuristic, algorithm 4).

Departures from the paper:

- Every link goes both ways, as in Redis's vector sets, whose files require it.  So a full node that gains a link must
  drop one at both ends (`_make_place`), and it does so only if the other end keeps enough links.
- Nodes are really deleted (`remove`), not just marked; the paper has no deletion.
- Levels come from a counter through SplitMix64, so that the same commands build the same graph on every server.
- Of several equal vectors a node links to one at first: the others lead nowhere new.
- A search compares all vectors if it wants many of them, or if its filter allows few.

native/vectors/vector_links.h and vector_graph.h are the same in C, with the same names: the same vectors give the same
graph.  vector_index.py documents the methods.
"""

from __future__ import annotations

from heapq import heappop, heappush
from typing import Final

from miniredis.datatypes.vectors.flat_index import (
    MAX_LABELS,
    FlatIndexInPython,
    GraphNode,
    LabelFilter,
    Neighbour,
    nearest_first,
)
from miniredis.datatypes.vectors.vector_numbers import Point, VectorSpace

HIGHEST_LEVEL: Final = 16
#: At most this many neighbours of a node are compared with each other.
MANY: Final = 64
WORD: Final = (1 << 64) - 1


class VectorIndexInPython(FlatIndexInPython):
    """A graph with links in both directions (HNSW)."""

    def __init__(self, dimension: int, metric: bytes, storage: bytes, m: int = 16, ef_construction: int = 200) -> None:
        super().__init__(dimension, metric, storage)
        if not 2 <= m <= 4096 or ef_construction < 1:
            raise ValueError("the dimension, metric, storage, m or ef_construction of the index is invalid")
        self._m: int = m
        self._effort: int = ef_construction
        self._entry: int = -1
        self._hidden: int = -1
        self._draws: int = 0

    # -- changing

    def add(self, label: int, vector: bytes, effort: int = 0) -> None:
        if not 0 <= label < MAX_LABELS:
            raise ValueError("a label must be from 0 to 2147483646")
        point = self._space.read(vector)
        self.remove(label)
        level = self._draw_level()
        self._nodes[label] = GraphNode(point, [[] for _ in range(level + 1)])
        if self._entry >= 0:
            self._link_node(label, effort or self._effort)
        if self._entry < 0 or level >= len(self._nodes[self._entry].levels):
            self._entry = label

    def remove(self, label: int) -> bool:
        """Delete a node and repair the graph around it; `take_out` in C.

        1. At each level, drop the links to the node.  Links go both ways, so its own lists say where they are.
        2. Link its former neighbours with each other (`_join`), so that the paths through it still exist.
        3. If it was the entry, take a neighbour at its top level, or else the highest node.
        4. Link a neighbour that has no link left at some level as if it were new.
        """
        gone = self._nodes.pop(label, None)
        if gone is None:
            return False
        for level in range(len(gone.levels) - 1, -1, -1):
            for other in gone.levels[level]:
                drop_link(self._nodes[other].levels[level], label)
            self._join(gone.levels[level], level)
        if self._entry == label:
            top = gone.levels[-1]
            self._entry = top[0] if top else self._highest_but(label)
        for level in range(len(gone.levels) - 1, -1, -1):
            for other in gone.levels[level]:
                if not self._nodes[other].levels[level] and len(self._nodes) > 1:
                    self._link_node(other, self._effort)
        return True

    def load(self, nodes: list[tuple[bytes, float, float, list[list[int]]]]) -> None:
        most = 3 * self._m
        for label, (raw, norm, range_, levels) in enumerate(nodes):
            if len(raw) != self._space.stored_bytes or not 1 <= len(levels) <= HIGHEST_LEVEL + 1:
                raise ValueError("the vectors or their links are corrupt")
            self._nodes[label] = GraphNode(
                Point(raw, norm, range_, self._space.kind), [sorted(each) for each in levels]
            )
            if self._entry < 0 or len(levels) > len(self._nodes[self._entry].levels):
                self._entry = label
        both_ways = {
            (one, other, at)
            for one, node in self._nodes.items()
            for at, links in enumerate(node.levels)
            for other in links
        }
        for label, node in self._nodes.items():
            for level, links in enumerate(node.levels):
                if len(links) > (most if level == 0 else 2 * self._m) or len(set(links)) < len(links) or label in links:
                    raise ValueError("the vectors or their links are corrupt")
                for other in links:
                    if (other, label, level) not in both_ways:
                        raise ValueError("the vectors or their links are corrupt")
        self._draws = len(nodes)

    def _draw_level(self) -> int:
        self._draws += 1
        bits = self._draws * 0x9E3779B97F4A7C15 & WORD
        bits = (bits ^ bits >> 30) * 0xBF58476D1CE4E5B9 & WORD
        bits = (bits ^ bits >> 27) * 0x94D049BB133111EB & WORD
        part = ((bits ^ bits >> 31) >> 11) * 2.0**-53
        border = 1.0 / self._m
        level = 0
        while part < border and level < HIGHEST_LEVEL:
            part /= border
            level += 1
        return level

    def _highest_but(self, label: int) -> int:
        best = -1
        highest = 0
        for each in sorted(self._nodes):
            if each != label and len(self._nodes[each].levels) > highest:
                highest = len(self._nodes[each].levels)
                best = each
        return best

    def _link_node(self, label: int, effort: int) -> None:
        """Find neighbours for a node at each of its levels and link them; it must not be the only node."""
        node = self._nodes[label]
        entry = self._highest_but(label) if self._entry == label else self._entry
        level = min(len(node.levels), len(self._nodes[entry].levels)) - 1
        self._hidden = label
        near = self._enter(node.point, entry, level)
        while level >= 0:
            found = self._search_level(node.point, near, effort, level, None)
            if found:
                near = found[0]
            self._choose_links(label, found, level)
            level -= 1
        self._hidden = -1

    def _choose_links(self, label: int, found: list[Neighbour], level: int) -> None:
        """Link a node to near nodes in different directions, then, if it has few links, to any other near ones."""
        links = self._nodes[label].levels[level]
        most = self._m if level else 2 * self._m
        for is_needed in (False, True):
            for at, (distance, near) in enumerate(found):
                if len(links) >= (self._m // 2 if is_needed else self._m):
                    break
                if not is_needed and at > 0 and self._are_copies(found[at], found[at - 1]):
                    continue
                if near == label or near in links or (not is_needed and self._is_behind(near, distance, links)):
                    continue
                back = self._nodes[near].levels[level]
                if len(back) >= most and not self._make_place(near, (distance, label), level, is_needed):
                    continue
                links.append(near)
                back.append(label)

    def _are_copies(self, one: Neighbour, other: Neighbour) -> bool:
        """Whether two nodes with their distances from a third one have the same vector.

        Their own distance does not tell: it is not 0 for inner products, nor for cosines after rounding.
        """
        return one[0] == other[0] and self._nodes[one[1]].point.raw == self._nodes[other[1]].point.raw

    def _is_behind(self, far: int, distance: float, others: list[int]) -> bool:
        """Whether one of the `others` is nearer to the node `far` than `distance`, so that a search can reach it from
        there.

        Of several equal vectors one link is enough; the others should lead elsewhere.
        """
        point = self._nodes[far].point
        for other in others:
            to_other = self._space.between(point, self._nodes[other].point)
            if to_other < distance or to_other == 0:
                break
        else:
            return False
        return True

    def _make_place(self, owner: int, fresh: Neighbour, level: int, is_needed: bool) -> bool:
        """Remove a link of a full node to make room for one to `fresh`; True if that is possible."""
        point = self._nodes[owner].point
        links = self._nodes[owner].levels[level]
        near = [(self._space.between(point, self._nodes[label].point), label) for label in links]
        near.append(fresh)
        near.sort()
        for at in range(len(near) - 1, 0, -1):
            distance, far = near[at]
            back = self._nodes[far].levels[level]
            if is_needed if far == fresh[1] else len(back) <= self._m // 2:
                continue
            for other in near[: min(at, MANY)]:
                by = other[1]
                to_other = 0.0
                if not self._are_copies(near[at], other):
                    to_other = self._space.between(self._nodes[far].point, self._nodes[by].point)
                if to_other >= distance and to_other > 0:
                    continue
                if far == fresh[1]:
                    return False
                if to_other > 0 or by in back:
                    drop_link(links, far)
                    drop_link(back, owner)
                    return True
        own = self._nodes[fresh[1]].levels[level]
        if not is_needed or len(own) + 2 > (self._m if level else 2 * self._m):
            return False
        # `owner` is full, but `fresh` has room: it is put between `owner` and one of its neighbours.
        at = len(near) - 1
        while near[at][1] == fresh[1] or near[at][1] in own:
            at -= 1
        far = near[at][1]
        drop_link(links, far)
        drop_link(self._nodes[far].levels[level], owner)
        own.append(far)
        self._nodes[far].levels[level].append(fresh[1])
        return True

    def _join(self, labels: list[int], level: int) -> None:
        """Link the nodes that lost a link because a node was removed, nearest pairs first.

        The first pass connects groups that are no longer linked; the second gives a new link to each node that has none
        yet.
        """
        count = len(labels)
        groups = list(range(count))
        pairs: list[tuple[float, int]] = []
        for one in range(count):
            node = self._nodes[labels[one]]
            for other in range(one + 1, min(count, one + MANY + 1)):
                if labels[other] in node.levels[level]:
                    groups[group_of(groups, one)] = group_of(groups, other)
                else:
                    distance = self._space.between(node.point, self._nodes[labels[other]].point)
                    pairs.append((distance, one * count + other))
        pairs.sort()
        most = self._m if level else 2 * self._m
        joined: set[int] = set()
        for is_first in (True, False):
            for _, pair in pairs:
                first = labels[pair // count]
                second = labels[pair % count]
                links = self._nodes[first].levels[level]
                back = self._nodes[second].levels[level]
                if len(links) >= most or len(back) >= most or second in links:
                    continue
                group = group_of(groups, pair // count)
                second_group = group_of(groups, pair % count)
                if group == second_group if is_first else first in joined or second in joined:
                    continue
                links.append(second)
                back.append(first)
                groups[group] = second_group
                joined.add(first)
                joined.add(second)

    # -- searching

    def _search(self, point: Point, count: int, ef: int, chosen: LabelFilter | None) -> list[Neighbour]:
        width = min(max(count, ef), len(self._nodes))
        if ef < 0:
            return self._scan(point, count, chosen)
        if chosen is None or chosen.known is None:
            # Measuring all vectors is faster if most of them are wanted, or if few are allowed.
            if width >= len(self._nodes) // 8:
                return self._scan(point, count, chosen)
            allowed = len(self._nodes) if chosen is None else int.from_bytes(chosen.allowed, "little").bit_count()
            if chosen is not None and allowed * allowed <= 10 * width * len(self._nodes):
                return self._scan(point, count, chosen)
        return self._search_level(point, self._enter(point, self._entry, 0), width, 0, chosen)

    def _enter(self, point: Point, entry: int, level: int) -> Neighbour:
        """The node nearest to `point` that a search through the levels above `level` finds."""
        near = (self._space.between(point, self._nodes[entry].point), entry)
        for above in range(len(self._nodes[entry].levels) - 1, level, -1):
            while True:
                best = near
                for label in self._nodes[near[1]].levels[above]:
                    each = (self._space.between(point, self._nodes[label].point), label)
                    if each[0] < best[0] and label != self._hidden:
                        best = each
                if best[1] == near[1]:
                    break
                near = best
        return near

    def _search_level(
        self, point: Point, start: Neighbour, width: int, level: int, chosen: LabelFilter | None
    ) -> list[Neighbour]:
        """The `width` nearest nodes of a level, nearest first."""
        search = GraphSearchInPython(self._nodes, self._space, point, width, level, chosen)
        search.begin(start, self._hidden)
        search.step(MAX_LABELS)
        return search.found(0)

    def begin(
        self, query: bytes, width: int, radius: float, epsilon: float, allowed: bytearray | None
    ) -> GraphSearchInPython:
        point = self._space.read(query)
        chosen = None if allowed is None else LabelFilter(allowed, None, None, 0)
        search = GraphSearchInPython(self._nodes, self._space, point, width, 0, chosen)
        if width and self._nodes:
            search.begin(self._enter(point, self._entry, 0), self._hidden)
        elif not width:
            search.take(self.within(query, radius, epsilon, allowed))
        return search


class GraphSearchInPython:
    """A search for the `width` nearest nodes of a level."""

    def __init__(
        self,
        nodes: dict[int, GraphNode],
        space: VectorSpace,
        point: Point,
        width: int,
        level: int,
        chosen: LabelFilter | None,
    ) -> None:
        self._nodes = nodes
        self._space: VectorSpace = space
        self._point = point
        self._width: int = width
        self._level: int = level
        self._chosen = chosen
        self._visited: set[int] = set()
        self._open: list[Neighbour] = []
        self._found: list[Neighbour] = []

    def begin(self, start: Neighbour, hidden: int) -> None:
        """Set the node where the search begins, and one that it ignores."""
        self._visited = {start[1], hidden}
        self._open = [start]
        if self._chosen is None or self._chosen.accepts(start[1]):
            self._found.append((-start[0], -start[1]))

    def take(self, found: list[Neighbour]) -> None:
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
                distance = self._space.between(self._point, self._nodes[label].point)
                # An equal distance is no progress: the search would walk through all copies of a vector.
                if len(found) >= self._width and -distance <= found[0][0]:
                    continue
                heappush(open_, (distance, label))
                if chosen is None or chosen.accepts(label):
                    heappush(found, (-distance, -label))
                    if len(found) > self._width:
                        heappop(found)
        return False

    def found(self, count: int) -> list[Neighbour]:
        near = [each for each in nearest_first(self._found) if each[1] in self._nodes]
        return near[:count] if count else near


def group_of(groups: list[int], place: int) -> int:
    """The representative of the group of `place` (union-find)."""
    while groups[place] != place:
        place = groups[place]
    return place


def drop_link(links: list[int], label: int) -> None:
    """Remove a link; the last link moves to its index."""
    if label in links:
        links[links.index(label)] = links[-1]
        links.pop()
