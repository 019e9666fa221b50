"""nodes.conf on disk: replaced atomically, and locked by one process at a time."""

from __future__ import annotations

import fcntl
import os
from contextlib import suppress

from miniredis import operating_system
from miniredis.config.saved_text import plain_text


class NodesFileInUse(Exception):
    """Another server has locked the file."""


class NodesFile:
    """The file of one node, from `lock` to `unlock`."""

    def __init__(self, path: str) -> None:
        self.path = path
        self._lock = -1

    def lock(self) -> None:
        """Lock the file.  Raises `NodesFileInUse` or `OSError`.

        The lock is a second file, since each save replaces the first.
        """
        self._lock = os.open(self.path + ".lock", os.O_CREAT | os.O_RDWR | os.O_CLOEXEC, 0o644)
        try:
            fcntl.flock(self._lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError as problem:
            self.unlock()
            raise NodesFileInUse(self.path) from problem

    def unlock(self) -> None:
        if self._lock >= 0:
            os.close(self._lock)
            self._lock = -1

    def read(self) -> bytes:
        """Read the file; empty if there is none.

        Raises `OSError`, and `NotText` for a file that an editor has damaged.
        """
        try:
            with open(self.path, "rb") as file:
                data = file.read()
            # A crash can leave a file of zeros: return it, so that the caller reports damage instead of starting a new
            # node.
            return plain_text(data) or data
        except FileNotFoundError:
            return b""

    def save(self, text: bytes, sync: bool) -> None:
        """Replace the file.  Raises `OSError`; then the old file is unchanged."""
        temporary = f"{self.path}.tmp-{os.getpid()}"
        try:
            with open(temporary, "wb") as file:
                file.write(text)
                file.flush()
                if sync:
                    operating_system.sync_file(file.fileno())
            os.replace(temporary, self.path)
        except OSError:
            with suppress(OSError):
                os.unlink(temporary)
            raise
        if sync:
            self._sync_folder()

    def _sync_folder(self) -> None:
        folder = os.open(os.path.dirname(os.path.abspath(self.path)), os.O_RDONLY | os.O_CLOEXEC)
        try:
            operating_system.sync_file(folder)
        finally:
            os.close(folder)
