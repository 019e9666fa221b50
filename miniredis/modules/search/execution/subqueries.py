"""Find the iterators of large queries in steps: those of small parts first, which larger ones then use."""

from __future__ import annotations

from typing import Final

from miniredis.modules.search.base.ast import Node
from miniredis.modules.search.execution.planner import Planner

#: Nodes whose iterators are found in one step.
NODES_AT_ONCE: Final = 500


class Subquery:
    """A child of a large node.  `size`: how many nodes, itself included, get their iterators with its own."""

    def __init__(self, parent: Node, node: Node, size: int) -> None:
        self.parent = parent
        self.node = node
        self.size = size


class SubqueryPlanner:
    """Finds the iterators of a query's parts beforehand."""

    def __init__(self, evaluation: Planner, tree: Node) -> None:
        self._evaluation = evaluation
        self._parts: list[Subquery] = []
        #: The number of nodes in the whole tree.
        self.nodes: int = 0
        self._split(tree)
        self._at: int = 0

    def _split(self, node: Node) -> int:
        """Split a large node into its children; returns the number of nodes that remain for its own step."""
        self.nodes += 1
        if not node.children:
            return 1
        sizes = [self._split(child) for child in node.children]
        size = sum(sizes) + 1
        if size <= NODES_AT_ONCE:
            return size
        for child, its_size in zip(node.children, sizes, strict=True):
            self._parts.append(Subquery(node, child, its_size))
        return 1

    def step(self) -> bool:
        """Find some iterators; returns whether there are more."""
        parts = self._parts
        if self._at == len(parts):
            return False
        left = NODES_AT_ONCE
        while self._at < len(parts) and left > 0:
            part = parts[self._at]
            self._at += 1
            left -= part.size
            self._evaluation.find_before(part.parent, part.node)
        return True
