"""`linger=`: the server stays for a while after its last user, so that the next `open` need not start one.

The server holds the users' lock as if it were one more user.  So a process that closes the database does not wait for
the server's end, and one that opens it does not take the kept keywords for those of a killed server.
"""

import os
from collections.abc import Callable
from contextlib import suppress

from miniredis.data_folder.folder import Folder, Purpose
from miniredis.operating_system import LockMode


class Linger:
    """Used in the reactor's thread only."""

    def __init__(self, folder: Folder, now_s: Callable[[], float]) -> None:
        self._folder = folder
        self._now_s = now_s
        self._duration_s = 0.0
        self._used_at_s = 0.0
        self._lock: int | None = None

    def is_on(self) -> bool:
        return self._lock is not None

    def set(self, duration_s: float) -> None:
        """A temporary folder never lingers: nobody could open it again."""
        self._duration_s = duration_s if self._folder.purpose() is Purpose.STORAGE else 0.0
        self.note_use()
        if not self._duration_s:
            self.release()

    def prolong(self, least_s: float) -> None:
        self.set(max(self._duration_s, least_s))

    def note_use(self) -> None:
        """Begin the time again."""
        self._used_at_s = self._now_s()
        if self._duration_s and self._lock is None:
            with suppress(OSError):  # no descriptor is free; the next use tries again
                self._lock = self._folder.lock_users(LockMode.SHARED)

    def is_over(self) -> bool:
        return self._now_s() - self._used_at_s >= self._duration_s

    def release(self) -> None:
        if self._lock is not None:
            os.close(self._lock)
            self._lock = None
