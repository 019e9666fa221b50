"""Returns unused memory to the system: free memory of the C allocator, and pages of files that only the start needed.

glibc keeps freed memory of large values for the next ones, which makes them fast: SET of a megabyte takes three times
as long if each value is mapped separately.  But after a flush of a gigabyte the process would keep most of that
memory.  So every few seconds the free memory is measured, and returned if there is much of it.  It is also returned
after the data has shrunk (arenas.py).

glibc's own ways to return memory hold its lock for 70 ms or more a gigabyte, and every command needs that lock.  So the
server first takes the free blocks for itself, a few between two commands, and releases their pages.  A thread then
lets glibc return the small rest, unless the heap has too many holes for that.
"""

from collections.abc import Callable, Iterator
from itertools import chain
from typing import Final

from miniredis.native import from_native
from miniredis.operating_system.allocator import Allocator, uses_glibc_malloc

#: The interval between two checks.
EVERY_NS: Final = 5_000_000_000
#: The least free memory that is returned.
WORTH_BYTES: Final = 64 << 20
#: Free memory below this fraction (1/4) of the process is kept as well: a busy server reuses it.
WORTH_SHARE: Final = 4
#: glibc holds its lock for about 4 microseconds for each hole in the heap.
MAX_TRIMMED_HOLES: Final = 1000


def growth_switch() -> Callable[[bool], object]:
    """A function that, while it is on, lets long lists grow without being copied; it needs C and glibc.

    Copying a list of a million items to new pages blocks the server for tens of milliseconds.  It is normally off,
    because large values would then get new pages, too.
    """
    switch: Callable[[bool], object] = from_native("growth", "map_growing", bool)
    return switch if uses_glibc_malloc() else bool


def release_pools() -> Iterator[None]:
    """Release the free pages within the arenas of Python's allocator, in steps; without C it does nothing."""
    step: Callable[[int], int] = from_native("defrag", "release_pools", lambda cursor: 0)
    cursor = 0
    while cursor := step(cursor):
        yield


class MemoryReturn:
    """Decides when to return memory to the system.

    `in_thread` runs a function without blocking the reactor; `in_reactor` runs it in the reactor's next turn, and may
    be called from any thread.
    """

    def __init__(
        self,
        allocator: Allocator,
        rss_bytes: Callable[[], int],
        monotonic_ns: Callable[[], int],
        in_thread: Callable[[Callable[[], None]], object],
        in_reactor: Callable[[Callable[[], None]], object] | None = None,
    ) -> None:
        self.allocator = allocator
        self.rss_bytes = rss_bytes
        self.monotonic_ns = monotonic_ns
        self.in_thread = in_thread
        self.in_reactor = in_reactor or in_thread
        #: The steps of a return that is under way.
        self._steps: Iterator[None] | None = None
        self._next_ns = monotonic_ns() + EVERY_NS
        self._start_bytes = rss_bytes()
        #: The resident and the free memory after the last return, or at the start.
        self._left_bytes = self._start_bytes
        self._returned_bytes = 0

    def return_unused(self) -> None:
        """Return memory if the interval has passed and there is enough; called in each round of upkeep."""
        now_ns = self.monotonic_ns()
        if now_ns < self._next_ns:
            return
        self._next_ns = now_ns + EVERY_NS
        if self._steps is None and self.rss_bytes() > self._start_bytes + WORTH_BYTES:
            self.in_thread(self._measure)

    def purge(self) -> None:
        """Return all free memory, however little, for MEMORY PURGE."""
        self.in_thread(self.allocator.give_back)

    def is_returning(self) -> bool:
        """Whether a return is under way, which has taken the free blocks for itself."""
        return self._steps is not None

    def return_freed(self) -> None:
        """Return all free memory in steps, unless that is under way."""
        if self._steps is None:
            self.in_thread(lambda: self._begin(self.allocator.free_bytes()))

    def _measure(self) -> None:
        free_bytes, rss_bytes = self.allocator.free_bytes(), self.rss_bytes()
        self._returned_bytes = min(self._returned_bytes, free_bytes)
        # glibc still counts returned memory as free, so check that more was freed, or that the process has grown.
        new_bytes = max(free_bytes - self._returned_bytes, rss_bytes - self._left_bytes)
        if new_bytes > WORTH_BYTES and free_bytes > max(WORTH_BYTES, rss_bytes // WORTH_SHARE):
            self._begin(free_bytes)

    def _begin(self, free_bytes: int) -> None:
        def in_reactor() -> None:
            if self._steps is None:
                self._steps = chain(release_pools(), self.allocator.release_blocks(free_bytes))
                self._release_some()

        self.in_reactor(in_reactor)

    def _release_some(self) -> None:
        steps, self._steps = self._steps, None
        for _ in steps or ():
            self._steps = steps
            self.in_reactor(self._release_some)
            return
        self.in_thread(self._give_back_rest)

    def _give_back_rest(self) -> None:
        if self.allocator.holes <= MAX_TRIMMED_HOLES:
            self.allocator.give_back()
        self._left_bytes, self._returned_bytes = self.rss_bytes(), self.allocator.free_bytes()
