"""The sequence for the blocks of lists and streams, which are used as queues and also searched by bisection.

A `list` moves all its items when its first one comes or goes, and a `collections.deque` walks to an index.
"""

from typing import Any, Final

from mypy_extensions import i64, mypyc_attr

from miniredis.datatypes.collector import untrack

#: Moving an item in Python costs about as much as moving this many within a `list`.
_MOVE_COST: Final = 32


@mypyc_attr(acyclic=True)
class Deque:
    """A list with a gap before its first item.  Reading: O(1).  Changes: O(distance to the nearer end), amortized.

    Places must exist.  The items must not refer back to it, since the garbage collector does not see them.
    A subclass gives the items their type: `Generic` would be a base class that the collector tracks.
    """

    def __init__(self) -> None:
        self._items: list[Any] = []
        self._gap: i64 = 0
        untrack(self._items)

    def size(self) -> int:
        return len(self._items) - self._gap

    def item(self, place: i64) -> object:
        """The item at a place; -1 is the last."""
        return self._items[place if place < 0 else place + self._gap]

    def all(self) -> list[Any]:
        return self._items[self._gap :]

    def put(self, place: int, item: object) -> None:
        self._items[place + self._gap] = item

    def append(self, item: object) -> None:
        self._items.append(item)

    def insert(self, place: int, item: object) -> None:
        items = self._items
        if (place + 1) * _MOVE_COST > self.size():
            items.insert(place + self._gap, item)
            return
        if self._gap == 0:
            self._resize_gap()
        self._gap -= 1
        gap = int(self._gap)
        for index in range(gap, gap + place):
            items[index] = items[index + 1]
        items[gap + place] = item

    def delete(self, first: int, end: int) -> None:
        """Remove the items from `first` to before `end`."""
        items, gap, count = self._items, int(self._gap), end - first
        if end * _MOVE_COST > self.size():
            del items[gap + first : gap + end]
        else:
            for index in range(gap + end - 1, gap - 1, -1):
                items[index] = items[index - count] if index - count >= gap else None
            self._gap += count
        if self._gap > self.size() // 2:
            self._resize_gap()

    def _resize_gap(self) -> None:
        gap = self.size() // 4
        self._items[: self._gap] = [None] * gap
        self._gap = gap
