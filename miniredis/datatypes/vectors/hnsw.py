"""HNSW in Python with numpy: a graph of vectors in levels, for approximate nearest neighbours; used without C.

Source: Malkov and Yashunin, "Efficient and robust approximate nearest neighbor search using Hierarchical Navigable
Small World graphs" (2016).  Each node is in level 0, and in each higher one with the chance 1 / m.  A search descends
greedily from the entry node, and keeps the best `ef` candidates at level 0.  A new node links to near nodes that lie in
different directions (the paper's heuristic, algorithm 4).

Departures from the paper:

- Every link goes both ways, as in Redis's vector sets, whose files require it.  So a full node that gains a link must
  drop one at both ends (`_make_place`), and it does so only if the other end keeps enough links.
- Nodes are really deleted (`remove`), not just marked; the paper has no deletion.
- Levels come from a counter through SplitMix64, so that the same commands build the same graph on every server.
- Copies of a vector would use up the links of their neighbours and the candidates of a search.  So only one node, the
  head, has links to other vectors.  Its copies form a *chain* at level 0: head - copy - copy.  A search first finds the
  nearest different vectors, and then follows their chains.  Chains are ordinary links, so files need nothing new.
- Copies can also be outside chains, as in a loaded graph.  A node links to one of them at first.
- A search compares all vectors if it wants many of them, or if its filter allows few.

native/vectors/vector_links.h and vector_graph.h are the same in C, with the same names: the same vectors give the same
graph, up to LARGE_GRAPH nodes.  From there on a search without a filter visits many nodes at once (`BeamSearch`), to
measure all their neighbours with one call of numpy.  vector_index.py documents the methods.
"""

import struct
from array import array
from collections.abc import Iterator
from enum import Enum, auto
from heapq import heappop, heappush, heapreplace
from itertools import chain, islice
from typing import Final

import numpy

from miniredis.datatypes.vectors.flat_index import (
    MAX_LABELS,
    FlatIndexInPython,
    LabelFilter,
    Neighbour,
    nearest_first,
)
from miniredis.datatypes.vectors.vector_bytes import NOBODY
from miniredis.datatypes.vectors.vector_numbers import Array, Point, quietly

HIGHEST_LEVEL: Final = 16
#: At most this many neighbours of a node are compared with each other.
MANY: Final = 64
#: So many neighbours are compared with the others in one call.
AT_ONCE: Final = 12
#: The candidates of the short search for a copy, before a new node gets links above level 0.
PROBE_WIDTH: Final = 32
LARGE_GRAPH: Final = 1000
#: In a large graph, a search visits up to this many nodes at once.
MAX_BEAM: Final = 64
WORD: Final = (1 << 64) - 1
CORRUPT: Final = "the vectors or their links are corrupt"


class ChainState(Enum):
    """What a search has done with chains of copies."""

    NOT_MET = auto()
    SKIPPED = auto()
    FOLLOWED = auto()


class VectorIndexInPython(FlatIndexInPython):
    """A graph with links in both directions (HNSW)."""

    def __init__(
        self,
        dimension: int,
        metric: bytes,
        storage: bytes,
        m: int = 16,
        ef_construction: int = 200,
        shares: bool = False,
    ) -> None:
        super().__init__(dimension, metric, storage)
        if not 2 <= m <= 4096 or ef_construction < 1:
            raise ValueError("the dimension, metric, storage, m or ef_construction of the index is invalid")
        self._m: int = m
        self._effort: int = ef_construction
        self._entry: int = -1
        self._hidden: int = -1
        self._draws: int = 0
        #: The nodes whose links changed since they were saved.
        self._changed: set[int] = set()

    # -- changing

    @quietly
    def add(self, label: int, vector: bytes, effort: int = 0) -> None:
        if not 0 <= label < MAX_LABELS:
            raise ValueError("a label must be from 0 to 2147483646")
        point = self._space.read(vector)
        self.remove(label)
        level = self._draw_level()
        self._put(label, point, [[] for _ in range(level + 1)])
        self._changed.add(label)
        if self._entry >= 0:
            self._link_new_node(label, effort or self._effort)
        if self._entry < 0 or len(self._nodes[label]) > len(self._nodes[self._entry]):
            self._entry = label

    @quietly
    def remove(self, label: int) -> bool:
        """Delete a node and repair the graph around it; `take_out` in C.

        A neighbour in a chain takes the place of the node.  Without one:

        1. At each level, drop the links to the node.  Links go both ways, so its own lists say where they are.
        2. Link its former neighbours with each other (`_join`), so that the paths through it still exist.
        3. If it was the entry, take a neighbour at its top level, or else the highest node.
        4. Link a neighbour that has no link left at some level as if it were new.
        """
        gone = self._nodes.get(label)
        if gone is None:
            return False
        heir = self._chained_neighbour(label)
        super().remove(label)
        if heir is not None:
            self._hand_over(label, gone, heir)
            return True
        for level in range(len(gone) - 1, -1, -1):
            for other in gone[level]:
                drop_link(self._nodes[other][level], label)
                self._changed.add(other)
            self._join(gone[level], level)
        if self._entry == label:
            top = gone[-1]
            self._entry = top[0] if top else self._highest_but(label)
        for level in range(len(gone) - 1, -1, -1):
            for other in gone[level]:
                if not self._nodes[other][level] and len(self._nodes) > 1:
                    self._link_node(other, self._effort)
        return True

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
        """The highest other node, if possible outside a chain: a search might not find the end of that."""
        others = (each for each in sorted(self._nodes) if each != label)
        return max(others, key=lambda each: len(self._nodes[each]) - self._is_chained(each), default=-1)

    def _link_new_node(self, label: int, effort: int) -> None:
        """Link a new node: into a chain if the graph has its vector already."""
        point, is_high = self._space.point(label), len(self._nodes[label]) > 1
        own = (self._from(label, [label])[0], label)
        found = self._search_level(point, self._enter(point, self._entry, 0), PROBE_WIDTH if is_high else effort, 0)
        for near in found:
            if self._are_copies(own, near) and self._chain_to(near, label):
                return
        if is_high:
            self._link_node(label, effort)
        else:
            self._choose_links(label, found, 0)

    def _link_node(self, label: int, effort: int) -> None:
        """Find neighbours for a node at each of its levels and link them; it must not be the only node."""
        node, point = self._nodes[label], self._space.point(label)
        entry = self._highest_but(label) if self._entry == label else self._entry
        level = min(len(node), len(self._nodes[entry])) - 1
        self._hidden = label
        near = self._enter(point, entry, level)
        while level >= 0:
            found = self._search_level(point, near, effort, level)
            if found:
                near = found[0]
            self._choose_links(label, found, level)
            level -= 1
        self._hidden = -1

    def _choose_links(self, label: int, found: list[Neighbour], level: int) -> None:
        """Link a node to near nodes in different directions, then, if it has few links, to any other near ones."""
        links = self._nodes[label][level]
        most = self._m if level else 2 * self._m
        ahead = numpy.arange(len(found))  # the places of the candidates that are not behind a link
        distances, labels = numpy.array([near[0] for near in found]), numpy.array([near[1] for near in found], int)

        def drop_those_behind(link: int) -> Array:
            """A search reaches a node from a link that is nearer to it; of equal vectors one link is enough."""
            to_link = self._space.distances(self._space.point(link), labels[ahead])
            return ahead[(to_link >= distances[ahead]) & (to_link != 0)]

        def link(near: Neighbour, is_needed: bool) -> bool:
            distance, other = near
            back = self._nodes[other][level]
            if other == label or other in links:
                return False
            if len(back) >= most and not self._make_place(other, (distance, label), level, is_needed):
                return False
            self._link_both(label, other, level)
            return True

        for other in links:
            ahead = drop_those_behind(other)
        while len(ahead) and len(links) < self._m:
            at, ahead = ahead.item(0), ahead[1:]
            if not (at > 0 and self._are_copies(found[at], found[at - 1])) and link(found[at], is_needed=False):
                ahead = drop_those_behind(found[at][1])
        for near in found:
            if len(links) >= self._m // 2:
                break
            link(near, is_needed=True)

    def _are_copies(self, one: Neighbour, other: Neighbour) -> bool:
        """Whether two nodes with their distances from a third one have the same vector.

        Their own distance does not tell: it is not 0 for inner products, nor for cosines after rounding.
        """
        return one[0] == other[0] and self._space.are_equal(one[1], other[1])

    def _from(self, label: int, others: list[int]) -> list[float]:
        """The distances from a node to others."""
        found: list[float] = self._space.distances(self._space.point(label), others).tolist() if others else []
        return found

    def _make_place(self, owner: int, fresh: Neighbour, level: int, is_needed: bool) -> bool:
        """Remove a link of a full node to make room for one to `fresh`; True if that is possible."""
        links = self._nodes[owner][level]
        droppable = [other for other in links if not self._is_chained(other)]
        near = list(zip(self._from(owner, droppable), droppable, strict=True))
        near.append(fresh)
        near.sort()
        to_nearer: dict[int, list[float]] = {}
        for at in range(len(near) - 1, 0, -1):
            distance, far = near[at]
            back = self._nodes[far][level]
            if is_needed if far == fresh[1] else len(back) <= self._m // 2:
                continue
            nearer = near[: min(at, MANY)]
            if nearer[0][0] == distance and all(self._are_copies(near[at], other) for other in nearer):
                to_nearer[far] = [0.0] * len(nearer)
            elif far not in to_nearer:
                next_ones = [each[1] for each in near[max(at + 1 - AT_ONCE, 1) : at + 1]]
                rows = self._space.between(next_ones, [other[1] for other in nearer])
                to_nearer.update(zip(next_ones, rows, strict=True))
            for other, to_other in zip(nearer, to_nearer[far], strict=False):
                by = other[1]
                if other[0] == distance and self._are_copies(near[at], other):
                    to_other = 0.0
                if to_other >= distance and to_other > 0:
                    continue
                if far == fresh[1]:
                    return False
                if to_other > 0 or by in back:
                    self._unlink_both(owner, far, level)
                    return True
        own = self._nodes[fresh[1]][level]
        if not is_needed or len(own) + 2 > (self._m if level else 2 * self._m):
            return False
        # `owner` is full, but `fresh` has room: it is put between `owner` and one of its neighbours.
        # A chained copy is the last choice: in a loaded graph, all neighbours may be such copies.
        choices = [each[1] for each in reversed(near)] + links
        far = next(each for each in choices if each != fresh[1] and each not in own)
        self._unlink_both(owner, far, level)
        self._link_both(fresh[1], far, level)
        return True

    def _link_both(self, one: int, other: int, level: int) -> None:
        self._nodes[one][level].append(other)
        self._nodes[other][level].append(one)
        self._changed.update((one, other))

    def _unlink_both(self, one: int, other: int, level: int) -> None:
        drop_link(self._nodes[one][level], other)
        drop_link(self._nodes[other][level], one)
        self._changed.update((one, other))

    def _join(self, labels: list[int], level: int) -> None:
        """Link the nodes that lost a link because a node was removed, nearest pairs first.

        The first pass connects groups that are no longer linked; the second gives a new link to each node that has none
        yet.
        """
        count = len(labels)
        groups = list(range(count))
        pairs: list[tuple[float, int]] = []
        for one in range(count):
            linked = self._nodes[labels[one]][level]
            for other, distance in enumerate(self._from(labels[one], labels[one + 1 : one + MANY + 1]), one + 1):
                if labels[other] in linked:
                    groups[group_of(groups, one)] = group_of(groups, other)
                else:
                    pairs.append((distance, one * count + other))
        pairs.sort()
        most = self._m if level else 2 * self._m
        joined: set[int] = set()
        for is_first in (True, False):
            for _, pair in pairs:
                first = labels[pair // count]
                second = labels[pair % count]
                links = self._nodes[first][level]
                back = self._nodes[second][level]
                if len(links) >= most or len(back) >= most or second in links:
                    continue
                group = group_of(groups, pair // count)
                second_group = group_of(groups, pair % count)
                if group == second_group if is_first else first in joined or second in joined:
                    continue
                self._link_both(first, second, level)
                groups[group] = second_group
                joined.add(first)
                joined.add(second)

    # -- chains of copies

    def _is_chained(self, label: int) -> bool:
        """Whether a node has only one or two links, and these lead to copies of its vector."""
        node = self._nodes[label]
        return 0 < len(node[0]) <= 2 and len(node) == 1 and all(self._space.are_equal(label, each) for each in node[0])

    def _chained_neighbour(self, label: int) -> int | None:
        return next(filter(self._is_chained, self._nodes[label][0]), None)

    def _chain_to(self, near: Neighbour, label: int) -> bool:
        """Put a new node first in the chain of a head; False if the head can spare no link to begin a chain."""
        distance, head = near
        links, following = self._nodes[head][0], self._chained_neighbour(head)
        if following is not None:
            self._unlink_both(head, following, 0)
            self._link_both(label, following, 0)
        elif len(links) >= 2 * self._m and not self._make_place(head, (distance, label), 0, is_needed=False):
            best_linked = max(links, key=lambda other: len(self._nodes[other][0]))
            if len(self._nodes[best_linked][0]) <= 2:
                return False
            self._unlink_both(head, best_linked, 0)
        self._link_both(label, head, 0)
        del self._nodes[label][1:]
        return True

    def _hand_over(self, label: int, gone: list[list[int]], heir: int) -> None:
        """Give the levels and links of a removed node to its neighbour in a chain."""
        self._nodes[heir] += [[] for _ in gone[1:]]
        for level, links in enumerate(gone):
            for other in links:
                drop_link(self._nodes[other][level], label)
            self._changed.update(links)
            for other in links:
                if other != heir and other not in self._nodes[heir][level]:
                    self._link_both(heir, other, level)
        if self._entry == label:
            self._entry = heir

    # -- saving and loading

    def save_links(self, first: int, end: int) -> bytes:
        if first < 0 or end < first:
            raise ValueError("no such part of a graph")
        labels = {label for label in self._changed if label < first}.union(range(first, min(end, self._end)))
        self._changed -= labels
        records = array("I")
        for label in sorted(label for label in labels if label in self._nodes):
            records.extend((label, len(self._nodes[label])))
            for links in self._nodes[label]:
                records.extend((len(links), *links))
        return records.tobytes()

    @quietly
    def load_vector(self, label: int, holder: bytes, offset: int = 0, size: int = -1) -> None:
        vector = holder[offset:] if size < 0 else holder[offset : offset + size]
        self._put(label, self._space.read(vector), self._nodes.get(label, [[]]))

    def load_links(self, records: bytes | memoryview, labels: array[int]) -> None:
        def present(saved: int) -> int:
            return labels[saved] if saved < len(labels) else NOBODY

        numbers = array("I")
        if len(records) % numbers.itemsize:
            raise ValueError(CORRUPT)
        numbers.frombytes(records)
        rest = iter(numbers)
        for saved in rest:
            label, height = present(saved), next(rest, 0)
            if not 1 <= height <= HIGHEST_LEVEL + 1 or (label != NOBODY and label not in self._nodes):
                raise ValueError(CORRUPT)
            levels = [_take_links(rest, (1 if level else 2) * self._m) for level in range(height)]
            if label != NOBODY:
                self._nodes[label] = [[present(other) for other in links] for links in levels]

    def finish_loading(self) -> None:
        for label, node in self._nodes.items():
            for level, links in enumerate(node):
                if len(set(links)) < len(links) or label in links:
                    raise ValueError(CORRUPT)
                for other in links:
                    back = self._nodes.get(other, ())
                    if level >= len(back) or label not in back[level]:
                        raise ValueError(CORRUPT)
        self._entry = self._highest_but(-1)
        self._draws = len(self._nodes)

    def load(self, vectors: bytes | bytearray, nodes: bytes | bytearray) -> None:
        size = self._space.stored_bytes
        if len(vectors) % size or len(nodes) % 8:
            raise ValueError(CORRUPT)
        words = iter(array("Q", nodes))
        labels: dict[int, int] = {}
        for label in range(len(vectors) // size):
            node_id, floats, height = next(words, 0), next(words, 0), next(words, 0)
            if labels.setdefault(node_id, label) != label or not 1 <= height <= HIGHEST_LEVEL + 1:
                raise ValueError(CORRUPT)
            levels = [_take_links(words, (2 if level else 3) * self._m) for level in range(height)]
            norm, largest = struct.unpack("<ff", floats.to_bytes(8, "little"))
            raw = bytes(vectors[label * size : (label + 1) * size])
            self._put(label, self._space.from_raw(raw, norm, largest), levels)
        if next(words, None) is not None:
            raise ValueError(CORRUPT)
        for node in self._nodes.values():
            node[:] = [[labels.get(other, NOBODY) for other in links] for links in node]
        self.finish_loading()

    # -- searching

    def _search(self, point: Point, count: int, ef: int, chosen: LabelFilter | None) -> list[Neighbour]:
        width = min(max(count, ef), len(self._nodes))
        if ef < 0:
            return super()._search(point, count, ef, chosen)
        if chosen is None or chosen.known is None:
            # Measuring all vectors is faster if most of them are wanted, or if few are allowed.
            if width >= len(self._nodes) // 8:
                return super()._search(point, count, ef, chosen)
            allowed = len(self._nodes) if chosen is None else int.from_bytes(chosen.allowed, "little").bit_count()
            if chosen is not None and allowed * allowed <= 10 * width * len(self._nodes):
                return super()._search(point, count, ef, chosen)
        search = self._new_search(point, width, 0, chosen)
        search.begin(self._enter(point, self._entry, 0), self._hidden)
        search.step(MAX_LABELS)
        return self.measured(point, [label for _, label in search.nearest()[:count]])

    def _enter(self, point: Point, entry: int, level: int) -> Neighbour:
        """The node nearest to `point` that a search through the levels above `level` finds."""
        near = (float(self._space.distances(point, [entry])[0]), entry)
        for above in range(len(self._nodes[entry]) - 1, level, -1):
            while links := [label for label in self._nodes[near[1]][above] if label != self._hidden]:
                distances = self._space.distances(point, links)
                best = int(distances.argmin())
                if not distances[best] < near[0]:
                    break
                near = (float(distances[best]), links[best])
        return near

    def _search_level(self, point: Point, start: Neighbour, width: int, level: int) -> list[Neighbour]:
        """The `width` nearest nodes of a level without their chains, nearest first."""
        search = self._new_search(point, width, level, None)
        search.begin(start, self._hidden)
        search.visit(MAX_LABELS)
        return search.nearest()

    def _new_search(self, point: Point, width: int, level: int, chosen: LabelFilter | None) -> GraphSearchInPython:
        kind = BeamSearch if len(self._nodes) > LARGE_GRAPH and chosen is None else GraphSearchInPython
        return kind(self, point, width, level, chosen)

    @quietly
    def begin(
        self, query: bytes, width: int, radius: float, epsilon: float, allowed: bytearray | None
    ) -> GraphSearchInPython:
        point = self._space.read(query)
        chosen = None if allowed is None else LabelFilter(allowed, None, None, 0)
        search = self._new_search(point, width, 0, chosen) if width else GraphSearchInPython(self, point, 0, 0, None)
        if width and self._nodes:
            search.begin(self._enter(point, self._entry, 0), self._hidden)
        elif not width:
            search.take(self.within(query, radius, epsilon, allowed))
        return search


class GraphSearchInPython:
    """A search for the `width` nearest nodes of a level."""

    def __init__(
        self, graph: VectorIndexInPython, point: Point, width: int, level: int, chosen: LabelFilter | None
    ) -> None:
        self._graph = graph
        self._point = point
        self._width: int = width
        self._level: int = level
        self._chosen = chosen
        self._chains = ChainState.NOT_MET
        self._visited: set[int] = set()
        self._open: list[Neighbour] = []
        #: A heap of the nearest nodes so far, negated, so that the farthest is on top.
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

    @quietly
    def step(self, nodes: int) -> bool:
        if self.visit(nodes):
            return True
        if self._chains is not ChainState.SKIPPED:
            return False
        self._chains = ChainState.FOLLOWED
        self._reopen()
        return self.visit(nodes)

    def _reopen(self) -> None:
        """Visit the nearest nodes again, for their chains."""
        for distance, label in self._found:
            heappush(self._open, (-distance, -label))

    def _skips(self, label: int, previous: int) -> bool:
        """Whether a node is left for later, because `previous` stands for its chain among the candidates."""
        if self._chains is ChainState.FOLLOWED or not self._graph._is_chained(label):
            return False
        if self._chosen is not None and not self._chosen.accepts(previous):
            return False
        self._chains = ChainState.SKIPPED
        return True

    def visit(self, nodes: int) -> bool:
        """Visit up to so many nodes; True if there are more."""
        open_, found, chosen = self._open, self._found, self._chosen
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
            levels = self._graph._nodes.get(near[1])  # None if it was removed since the last step
            fresh = [label for label in levels[self._level] if label not in self._visited] if levels else []
            if not fresh:
                continue
            self._visited.update(fresh)
            for distance, label in zip(self._graph._space.distances(self._point, fresh).tolist(), fresh, strict=True):
                # An equal distance is no progress: the search would walk through all copies of a vector.
                if len(found) >= self._width and -distance <= found[0][0]:
                    continue
                if distance == near[0] and self._skips(label, near[1]):
                    self._visited.remove(label)
                    continue
                heappush(open_, (distance, label))
                if chosen is None or chosen.accepts(label):
                    (heappush if len(found) < self._width else heapreplace)(found, (-distance, -label))
        return False

    def nearest(self) -> list[Neighbour]:
        return nearest_first(self._found)

    @quietly
    def found(self, count: int) -> list[Neighbour]:
        labels = [label for _, label in self.nearest() if label in self._graph._nodes]
        return self._graph.measured(self._point, labels[:count] if count else labels)


class BeamSearch(GraphSearchInPython):
    """Visits the nearest unvisited candidates together, and keeps all in sorted arrays; the beam of DiskANN (2019)."""

    def begin(self, start: Neighbour, hidden: int) -> None:
        self._distances, self._labels = numpy.array([start[0]]), numpy.array([start[1]])
        self._is_open = numpy.ones(1, bool)
        self._is_fresh = numpy.ones(self._graph.end(), bool)
        self._is_fresh[[start[1], hidden if hidden >= 0 else start[1]]] = False

    def _reopen(self) -> None:
        self._is_open[:] = True

    def visit(self, nodes: int) -> bool:
        graph, level = self._graph._nodes, self._level
        added = self._graph.end() - len(self._is_fresh)
        if added > 0:
            self._is_fresh = numpy.concatenate((self._is_fresh, numpy.ones(added, bool)))
        beam = min(max(self._width // 3, 4), MAX_BEAM)
        while len(places := self._is_open.nonzero()[0][:beam]):
            if nodes <= 0:
                return True
            nodes -= len(places)
            self._is_open[places] = False
            links = [graph[label][level] for label in self._labels[places].tolist() if label in graph]
            linked = numpy.fromiter(chain.from_iterable(links), numpy.intp)
            linked = linked[self._is_fresh[linked]]
            if len(linked):
                linked.sort()
                fresh = linked[numpy.concatenate(([True], linked[1:] != linked[:-1]))]
                fresh, distances = self._without_chains(fresh, self._graph._space.distances(self._point, fresh))
                self._is_fresh[fresh] = False
                self._merge(fresh, distances)
        return False

    def _without_chains(self, labels: Array, distances: Array) -> tuple[Array, Array]:
        """Only a node with the very distance of a candidate can be in its chain."""
        places: Array = self._distances.searchsorted(distances)
        ties = (self._distances.take(places, mode="clip") == distances).nonzero()[0].tolist()
        skipped = [at for at in ties if self._skips(labels.item(at), self._labels.item(places[at]))]
        return (numpy.delete(labels, skipped), numpy.delete(distances, skipped)) if skipped else (labels, distances)

    def _merge(self, labels: Array, distances: Array) -> None:
        """The sort is stable, so an equal distance displaces no candidate: copies of a vector are no progress."""
        distances = numpy.concatenate((self._distances, distances))
        best = distances.argsort(kind="stable")[: self._width]
        self._distances, self._labels = distances[best], numpy.concatenate((self._labels, labels))[best]
        self._is_open = numpy.concatenate((self._is_open, numpy.ones(len(labels), bool)))[best]

    def nearest(self) -> list[Neighbour]:
        return list(zip(self._distances.tolist(), self._labels.tolist(), strict=True))


def _take_links(numbers: Iterator[int], most: int) -> list[int]:
    """Read a count and that many links."""
    count = next(numbers, NOBODY)
    links = list(islice(numbers, min(count, most)))
    if len(links) < count:
        raise ValueError(CORRUPT)
    return links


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
