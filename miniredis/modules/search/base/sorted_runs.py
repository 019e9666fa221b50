"""Sort many items without one long call: in short runs, which are merged while they are read."""

import heapq
from bisect import bisect_left, bisect_right, insort
from collections.abc import Callable, Iterator
from itertools import chain, islice
from typing import Any, Final

from miniredis.modules.search.base.long_work import Steps

#: The number of items in a run.
RUN: Final = 512
#: Every 32nd item of a run is a sample.
STRIDE: Final = 32
#: The number of older runs that are cut when a run is added.
CUT_AT_ONCE: Final = 4
#: The number of merged items that are read in one step.
MERGED_AT_ONCE: Final = 256
#: The number of runs, or of merged ones, that are merged together.
JOINED_AT_ONCE: Final = 64


class Merge:
    """Merges runs while they are read.  A merge starts by reading all its runs, so many are joined as they come."""

    def __init__(self, key: Callable[[Any], Any] | None = None, is_reversed: bool = False) -> None:
        self._key = key
        self._is_reversed = is_reversed
        #: Runs, then merges of runs, merges of these and so on.
        self._levels: list[list[Iterator[Any]]] = []

    def add(self, run: Iterator[Any]) -> None:
        for level in self._levels:
            level.append(run)
            if len(level) < JOINED_AT_ONCE:
                return
            merged = self._merged(level)
            run = chain(list(islice(merged, 1)), merged)
            level.clear()
        self._levels.append([run])

    def drain(self) -> Iterator[Any]:
        """All items in their order, after the last `add`."""
        return self._merged([run for level in self._levels for run in level])

    def _merged(self, runs: list[Iterator[Any]]) -> Iterator[Any]:
        return iter(heapq.merge(*runs, key=self._key, reverse=self._is_reversed))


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
        self._merge = Merge(key, is_reversed)
        #: Items that sort after this one are not wanted; None: not known yet.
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
        self._merge.add(_popped(run, self._is_reversed))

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
        if self._wanted <= RUN:
            return _popped(self._runs[0], self._is_reversed)
        return islice(self._merge.drain(), self._wanted)


def _popped(run: list[Any], is_reversed: bool) -> Iterator[Any]:
    while run:
        yield run.pop(-1 if is_reversed else 0)


def skip_some(items: Iterator[Any], count: int) -> int:
    """Do one step of skipping `count` items; returns how many are left to skip."""
    skipped = len(list(islice(items, min(count, MERGED_AT_ONCE))))
    return count - skipped if skipped else 0


def sort_in_steps(items: list[Any], key: Callable[[Any], Any]) -> Steps:
    """Sort a list in place, equal items in any order."""
    if len(items) <= RUN:
        items.sort(key=key)
        return
    runs = SortedRuns(len(items), key)
    while items:
        runs.add(items.pop())
        if len(items) % RUN == 0:
            yield
    for item in runs.drain():
        items.append(item)
        if len(items) % MERGED_AT_ONCE == 0:
            yield
