"""Free the memory of large deleted tables in small steps.

Freeing a million small objects takes a good part of a second and would block the command that drops the last reference.
A large `Table` therefore puts its buckets here when it is deleted, whether by DEL, a flush, expiry, an overwritten key
or the end of a command that used a temporary result.  The server's periodic tasks free them between other work.  Search
indexes do the same with their documents and postings.

There is one such queue per process; all servers in the process share it.
"""

from __future__ import annotations

from collections import deque
from typing import Any, Final

#: Smaller tables are freed at once, which takes less than a tenth of a millisecond.
LARGE: Final = 1024


class Discarded:
    """A queue of directories of deleted tables.  `free` is O(places) plus the cost of freeing the values in them."""

    def __init__(self) -> None:
        self._directories: deque[list[Any]] = deque()
        self._sizes: deque[int] = deque()
        #: Number of entries waiting to be freed.
        self.pending: int = 0
        #: Number of entries freed here since the start.
        self.freed: int = 0

    def add(self, directory: list[Any], entries: int) -> None:
        """Queue the directory of a table with `entries` entries; the caller must not use it any more."""
        self._directories.append(directory)
        self._sizes.append(entries)
        self.pending += entries

    def free(self, places: int) -> bool:
        """Free up to `places` places of directories, oldest first; True if more is left.

        Values that are freed may contain large tables, which are added to the queue during this call.
        """
        while places > 0 and self._directories:
            directory = self._directories[0]
            count = min(places, len(directory))
            del directory[len(directory) - count :]
            places -= max(count, 1)
            if not directory:
                self._directories.popleft()
                entries = self._sizes.popleft()
                self.pending -= entries
                self.freed += entries
        return len(self._directories) > 0


DISCARDED: Final = Discarded()
