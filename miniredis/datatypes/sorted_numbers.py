"""A sorted set of integers, in blocks, so that an insertion moves only the numbers of one block."""

from bisect import bisect_left, bisect_right, insort
from collections.abc import Iterator
from typing import Final

#: A block is split in half when it has more numbers than this.
MAX_BLOCK: Final = 512


class SortedNumbers:
    """add, remove: O(log n + MAX_BLOCK).  between: O(log n + m)."""

    def __init__(self) -> None:
        self._blocks: list[list[int]] = []  # none is empty
        self._lasts: list[int] = []  # the highest number of each block

    def highest(self) -> int:
        """The highest number; there must be one."""
        return self._lasts[-1]

    def add(self, number: int) -> None:
        """Add a number that is not in the set."""
        if not self._blocks:
            self._blocks.append([number])
            self._lasts.append(number)
            return
        place = min(bisect_left(self._lasts, number), len(self._lasts) - 1)
        block = self._blocks[place]
        insort(block, number)
        self._lasts[place] = block[-1]
        if len(block) > MAX_BLOCK:
            half = len(block) // 2
            self._blocks.insert(place + 1, block[half:])
            del block[half:]
            self._lasts.insert(place, block[-1])

    def remove(self, number: int) -> None:
        """Remove a number that is in the set."""
        place = bisect_left(self._lasts, number)
        block = self._blocks[place]
        block.pop(bisect_left(block, number))  # `del` keeps the room in Python 3.14
        if block:
            self._lasts[place] = block[-1]
        else:
            del self._blocks[place]
            del self._lasts[place]

    def has_any(self, low: int, high: int) -> bool:
        place = bisect_left(self._lasts, low)
        return place < len(self._blocks) and self._blocks[place][bisect_left(self._blocks[place], low)] <= high

    def between(self, start: int, end: int) -> Iterator[int]:
        """The numbers from `start` to `end`, descending if `start` is higher; the set must not change meanwhile."""
        low, high = min(start, end), max(start, end)
        first = bisect_left(self._lasts, low)
        last = min(bisect_left(self._lasts, high), len(self._lasts) - 1)
        for step in range(last - first + 1):
            block = self._blocks[first + step if start <= end else last - step]
            found = block[bisect_left(block, low) : bisect_right(block, high)]
            if start > end:
                found.reverse()
            yield from found

    def copy(self) -> SortedNumbers:
        twin = SortedNumbers()
        twin._blocks = [block.copy() for block in self._blocks]
        twin._lasts = self._lasts.copy()
        return twin
