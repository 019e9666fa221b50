"""Finds out whether other servers use a file too, as when several containers mount one configuration.

A mounted file cannot be replaced, so a server writes it in place.  The others would then start with that server's role
or identity.  Each server therefore holds a shared lock, and has the file alone if it could make the lock exclusive.
"""

import errno
import os
from typing import Final

from miniredis import operating_system
from miniredis.operating_system import LockMode

REMEDY: Final = "Give each server a copy of its own of that file, and restart it."


class FileShared(OSError):
    """A file can be written only in place, and other servers use it."""

    def __init__(self, path: str) -> None:
        super().__init__(errno.EBUSY, f"{path} cannot be replaced, and another server uses it too")


def remedy_for(problem: OSError) -> str:
    """The remedy if a file was not saved because it is shared; else empty."""
    return REMEDY if isinstance(problem, FileShared) else ""


class FileClaim:
    """One server's use of a file."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._descriptor = -1
        #: It stays set: a server that is down now will read the file again, above all after a failover.
        self.is_shared = False
        #: Whether the last check met another server.
        self.is_shared_now = False
        self._is_held = False

    def hold(self) -> None:
        """Show other servers from now on that this one uses the file."""
        self._is_held = True
        self.check()

    def check(self) -> None:
        """Look for other servers; call it now and then.  Before `hold` they do not notice this one."""
        if not os.path.isfile(self._path) or not operating_system.REPLACES_OPEN_FILES:
            return
        self.release_if_replaced()
        try:
            if self._descriptor < 0:
                self._descriptor = operating_system.open_file(self._path, os.O_RDONLY)
            self.is_shared_now = self._meets_other_lock()
            self.is_shared = self.is_shared or self.is_shared_now
            operating_system.try_lock(self._descriptor, LockMode.SHARED)
        except OSError:  # the file is missing, or its file system has no locks: nothing shows another server
            self.release()
        if not self._is_held:
            self.release()

    def _meets_other_lock(self) -> bool:
        try:
            return not operating_system.try_lock(self._descriptor, LockMode.EXCLUSIVE)
        except OSError as refusal:
            if refusal.errno != errno.EBADF:
                raise
        # NFS gives an exclusive lock only to a descriptor that may write.
        try:
            writable = operating_system.open_file(self._path, os.O_RDWR)
        except OSError:  # then this server cannot overwrite the file, and only shows itself to those that can
            return False
        self.release()
        self._descriptor = writable
        return not operating_system.try_lock(writable, LockMode.EXCLUSIVE)

    def demand_alone(self) -> None:
        """Raises `FileShared`."""
        self.check()
        if self.is_shared:
            raise FileShared(self._path)

    def release_if_replaced(self) -> None:
        if self._descriptor >= 0 and not operating_system.is_at(self._descriptor, self._path):
            self.release()

    def release(self) -> None:
        """Give up the lock; the next `check` takes it again."""
        if self._descriptor >= 0:
            operating_system.close_locked(self._descriptor)
        self._descriptor, self.is_shared_now = -1, False
