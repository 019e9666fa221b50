"""nodes.conf on disk: replaced atomically where that is possible, and locked by one process at a time."""

import os
from contextlib import suppress

from miniredis import operating_system
from miniredis.config.saved_text import plain_text
from miniredis.data_folder import names
from miniredis.data_folder.disk import NOT_REPLACEABLE, Disk
from miniredis.data_folder.file_claim import FileClaim


class NodesFileInUse(Exception):
    """Another server has locked the file."""


class NodesFile:
    """The file of one node, from `lock` to `unlock`."""

    def __init__(self, path: str, disk: Disk | None = None) -> None:
        self.path = path
        self._disk = disk or Disk()
        self._lock = -1
        self._claim: FileClaim | None = None

    def lock(self) -> None:
        """Lock the file.  Raises `NodesFileInUse` or `OSError`.

        The lock is a second file, since each save replaces the first.  In a read-only folder nothing is replaced.
        """
        try:
            self._lock = operating_system.open_file(self.path + ".lock", os.O_CREAT | os.O_RDWR)
        except OSError as refusal:
            if refusal.errno not in NOT_REPLACEABLE or not self._disk.is_file(self.path):
                raise
            has_lock_file = self._disk.exists(self.path + ".lock")
            self._lock = self._disk.open_read(self.path + ".lock" if has_lock_file else self.path)
        try:
            if operating_system.try_lock(self._lock) and self._lock_mounted():
                return
        except OSError:  # the file system has no locks
            self.unlock()
            raise
        self.unlock()
        raise NodesFileInUse(self.path)

    def _lock_mounted(self) -> bool:
        """Lock the file itself too: containers that mount it alone each have a lock file of their own."""
        if operating_system.is_at(self._lock, self.path):
            return True
        self._claim = FileClaim(self.path)
        self._claim.hold()
        return not self._claim.is_shared

    def unlock(self) -> None:
        if self._claim is not None:
            self._claim.release()
        if self._lock >= 0:
            operating_system.close_locked(self._lock)
            self._lock = -1

    def read(self) -> bytes:
        """Read the file; empty if there is none.

        Raises `OSError`, and `NotText` for a file that an editor has damaged.
        """
        try:
            data = self._disk.read_file(self.path)
            # A crash can leave a file of zeros: return it, so that the caller reports damage instead of starting a new
            # node.
            return plain_text(data) or data
        except FileNotFoundError:
            return b""

    def seems_writable(self) -> bool:
        return self._disk.may_save(self.path)

    def save(self, text: bytes, sync: bool) -> None:
        """Save the file.  Without `sync` a power cut may bring the old one back.  Raises `OSError`."""
        if sync:
            self._disk.save_state(self.path, text)
        else:
            self._save_unsynced(text)
        if self._claim is not None:
            self._claim.release_if_replaced()

    def _save_unsynced(self, text: bytes) -> None:
        temporary = self.path + names.TEMPORARY
        with self._disk.overwriting_if_refused(self.path, text):
            with self._disk.synced_file(temporary, like=self.path) as write:  # or the name could outlast the bytes
                write(text)
            try:
                self._disk.rename(temporary, self.path)
            except OSError:
                with suppress(OSError):
                    self._disk.unlink(temporary)
                raise
