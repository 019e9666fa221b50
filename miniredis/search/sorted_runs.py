"""Sort many items without one long call: in short runs, which are merged while they are read."""

from __future__ import annotations

import heapq
from bisect import bisect_left, bisect_right, insort
from collections.abc import Callable, Iterator
from itertools import islice
from typing import Any, Final

#: The number of items in a run.
RUN: Final = 512
#: Every 32nd item of a run is a sample.
STRIDE: Final = 32
#: The number of older runs that are cut when a run is added.
CUT_AT_ONCE: Final = 4
#: The number of merged items that are read in one step.
MERGED_AT_ONCE: Final = 256


class SortedRuns:
    """The first `wanted` items by key; equal ones come in any order.  Memory depends on `wanted`, not the input."""

    def __init__(self, wanted: int, key: Callable[[Any], Any], is_reversed: bool = False) -> None:
        self._wanted = wanted
        self._key = key
        self._is_reversed = is_reversed
        self._fresh: list[Any] = []
        #: Runs and samples ascend, also if the order is reversed.
        self._runs: list[list[Any]] = []
        self._samples: list[Any] = []
        #: No item behind this one is wanted; None: not known yet.
        self.last: Any = None
        self._bound: Any = None  # its key

    def size(self) -> int:
        """The number of stored items."""
        return len(self._fresh) + sum([len(run) for run in self._runs])

    def add(self, item: object) -> bool:
        """Add an item; returns whether there may be a new `last`."""
        if not self._wanted or (self.last is not None and self._is_behind(self._key(item))):
            return False
        self._fresh.append(item)
        if len(self._fresh) < RUN:
            return False
        self._end_run()
        return self.last is not None

    def _is_behind(self, key: Any) -> bool:
        return bool(key <= self._bound if self._is_reversed else key >= self._bound)

    def _end_run(self) -> None:
        run, self._fresh = self._fresh, []
        if self._wanted <= RUN and self._runs:
            run = self._runs.pop() + run
        run.sort(key=self._key)
        self._runs.append(run)
        if self._wanted <= RUN:
            self._keep_first(run, self._wanted)
            return
        # Each sample stands for STRIDE items that are not behind it.
        for sample in run[len(run) % STRIDE if self._is_reversed else STRIDE - 1 :: STRIDE]:
            insort(self._samples, sample, key=self._key)
        self._keep_first(self._samples, self._wanted // STRIDE + 1)
        if self.last is not None:
            self._cut_oldest_runs()

    def _keep_first(self, items: list[Any], count: int) -> None:
        """If there are `count` ascending items, drop those behind them and set `last`."""
        if not count or len(items) < count:
            return
        if self._is_reversed:
            del items[: len(items) - count]
            self.last = items[0]
        else:
            del items[count:]
            self.last = items[-1]
        self._bound = self._key(self.last)

    def _cut_oldest_runs(self) -> None:
        for _ in range(min(CUT_AT_ONCE, len(self._runs))):
            run = self._runs.pop(0)
            if self._is_reversed:
                del run[: bisect_left(run, self._bound, key=self._key)]
            else:
                del run[bisect_right(run, self._bound, key=self._key) :]
            if run:
                self._runs.append(run)

    def drain(self) -> Iterator[Any]:
        """Remove the wanted items in their order, after the last `add`."""
        self._end_run()
        if not self._is_reversed:
            for run in self._runs:
                run.reverse()
        runs = [_popped(run) for run in self._runs]
        return islice(heapq.merge(*runs, key=self._key, reverse=self._is_reversed), self._wanted)


def _popped(run: list[Any]) -> Iterator[Any]:
    while run:
        yield run.pop()


def skip_some(items: Iterator[Any], count: int) -> int:
    """Do one step of skipping `count` items; returns how many are left to skip."""
    skipped = len(list(islice(items, min(count, MERGED_AT_ONCE))))
    return count - skipped if skipped else 0


def sort_in_steps(items: list[Any], key: Callable[[Any], Any]) -> Iterator[bool]:
    """Sort a list in place, equal items in any order; yields True after each step."""
    if len(items) <= RUN:
        items.sort(key=key)
        return
    runs = SortedRuns(len(items), key)
    while items:
        runs.add(items.pop())
        if len(items) % RUN == 0:
            yield True
    for item in runs.drain():
        items.append(item)
        if len(items) % MERGED_AT_ONCE == 0:
            yield True
