"""Free the memory of large deleted tables in small steps.

Freeing a million small objects takes a good part of a second and would block the command that drops the last reference.
A large `Table` therefore puts its records here when it is deleted, whether by DEL, a flush, expiry, an overwritten key
or the end of a command that used a temporary result.  The server's periodic tasks free them between other work.  Search
indexes do the same with their documents and postings.

There is one such queue per process; all servers in the process share it.
"""

from collections import deque
from collections.abc import Callable
from typing import Any, Final

#: Smaller tables are freed at once, which takes less than a tenth of a millisecond.
LARGE: Final = 1024
_STEPS_AT_ONCE: Final = 16


class _Items:
    def __init__(self, items: list[Any]) -> None:
        self._items: list[Any] = items

    def free(self, steps: int) -> bool:
        del self._items[max(len(self._items) - steps, 0) :]
        return len(self._items) > 0


class Discarded:
    """A queue of deleted data.  A *step* frees some dozen entries of a table, or one item of a list."""

    def __init__(self) -> None:
        self._queue: deque[tuple[Callable[[int], bool], int]] = deque()
        #: Number of entries waiting to be freed.
        self.pending: int = 0
        #: Number of entries freed here since the start.
        self.freed: int = 0

    def add(self, items: list[Any], entries: int) -> None:
        """Queue a list whose items have `entries` entries together; the caller must not use it any more."""
        self.add_steps(_Items(items).free, entries)

    def add_steps(self, free: Callable[[int], bool], entries: int) -> None:
        """Queue a function that takes so many steps, and returns whether more is left."""
        self._queue.append((free, entries))
        self.pending += entries

    def free(self, steps: int) -> bool:
        """Take up to `steps` steps, oldest data first; True if more is left.

        Values that are freed may contain large tables, which are added to the queue during this call.
        """
        while steps > 0 and self._queue:
            free, entries = self._queue[0]
            count = min(steps, _STEPS_AT_ONCE)
            steps -= count
            if not free(count):
                self._queue.popleft()
                self.pending -= entries
                self.freed += entries
        return len(self._queue) > 0


DISCARDED: Final = Discarded()
