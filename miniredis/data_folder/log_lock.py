"""Lets one server at a time write the append-only files of one name.

The lock is on `appendonlydir/appendonly.aof.lock`.  The system ends it with the process, so a file that a
killed server left means nothing.  It also separates two servers in one process.  The text
of the file names the holder, for error messages only.
"""

import errno
import os
from collections.abc import Callable
from contextlib import suppress
from typing import Final
from weakref import WeakSet

from miniredis import operating_system
from miniredis.data_folder import names
from miniredis.operating_system.other_processes import has_foreign_writer

MAX_HOLDER_BYTES: Final = 200
#: The most attempts to lock a file that seems to be replaced each time, as it does on a disk whose `stat` fails.
MAX_ATTEMPTS: Final = 100


class LogInUse(Exception):
    """Another server has locked the files; the message names it."""

    def __init__(self, path: str, holder: str) -> None:
        super().__init__(f"The append only files {path.removesuffix(names.LOCK)}.* are in use by {holder}")


class LogLock:
    """The lock of one server or program.  `describe` returns how others should name it."""

    def __init__(self, describe: Callable[[], str]) -> None:
        self._describe = describe
        #: The locked file; empty if there is none.
        self.path: str = ""
        self._descriptor: int = -1
        _LOCKS.add(self)

    def acquire(self, path: str) -> None:
        """Lock this file instead of the previous one.  Raises LogInUse, or OSError if it cannot be locked at all."""
        if path == self.path and operating_system.is_at(self._descriptor, path):
            return
        self.release()
        for _ in range(MAX_ATTEMPTS):
            descriptor = _open(path)
            try:
                if not operating_system.try_lock(descriptor):
                    raise LogInUse(path, _read_holder(descriptor))
                # The last holder may have deleted the file since we opened it.
                if operating_system.is_at(descriptor, path):
                    self.path, self._descriptor = path, descriptor
                    break
            finally:
                if not self.path:
                    operating_system.close_locked(descriptor)
        else:
            raise OSError(errno.EIO, "the file cannot be examined", path)
        with suppress(OSError):  # the lock holds on a full disk too
            os.ftruncate(self._descriptor, 0)
            os.write(self._descriptor, self._describe().encode() + b"\n")

    def release(self) -> None:
        """Unlock and delete the file."""
        if self.path and operating_system.is_at(self._descriptor, self.path):
            with suppress(OSError):
                os.unlink(self.path)
        self.close()

    def close(self) -> None:
        """Close this process's descriptor, and leave the file."""
        if self.path:
            with suppress(OSError):
                operating_system.close_locked(self._descriptor)
            self.path, self._descriptor = "", -1


def is_locked(path: str) -> bool:
    """Whether anybody has locked this file."""
    try:
        descriptor = operating_system.open_file(path, os.O_RDONLY)
        try:
            return not operating_system.try_lock(descriptor, operating_system.LockMode.SHARED)
        finally:
            operating_system.close_locked(descriptor)
    except OSError:
        return False


def foreign_written(prefix: str, single_file: str, has_lock: bool = False) -> str:
    """The file of a log that another program is known to be writing; else empty.

    `prefix` includes the folder.  `has_lock` says that the caller holds the lock of this log.
    """
    folder, start = os.path.split(prefix)
    paths = [single_file]
    with suppress(OSError):
        own = [name for name in os.listdir(folder or ".") if name.startswith(f"{start}.")]
        paths += [os.path.join(folder, name) for name in own if name.endswith(names.INCREMENT)]
    written = next(filter(has_foreign_writer, paths), "")
    # A writer that holds the lock is a miniredis, with or without a mark on its descriptor.
    return written if written and (has_lock or not is_locked(prefix + names.LOCK)) else ""


def _open(path: str) -> int:
    try:
        return operating_system.open_file(path, os.O_RDWR | os.O_CREAT)
    except PermissionError:
        return operating_system.open_file(path, os.O_RDONLY)  # the file of another user can still be locked


def _read_holder(descriptor: int) -> str:
    text = os.read(descriptor, MAX_HOLDER_BYTES).decode("utf-8", "replace").strip()
    return text if text and text.isprintable() else "another server"


def _close_in_child() -> None:
    """A forked process shares the lock, and would keep it after the server was killed."""
    for lock in list(_LOCKS):
        lock.close()


_LOCKS: Final[WeakSet[LogLock]] = WeakSet()
operating_system.after_fork_in_child(_close_in_child)
