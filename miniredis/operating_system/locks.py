"""Locks on files: flock(2), and LockFileEx on Windows.

A lock belongs to the open file, so it also separates two threads of one process, and the system ends it with the
process.  It does not keep anybody from reading or writing the file.
"""

import os
import sys
from enum import Enum, auto

if sys.platform == "win32":
    from miniredis.operating_system import win32
else:
    import fcntl


class LockMode(Enum):
    SHARED = auto()
    EXCLUSIVE = auto()


def try_lock(descriptor: int, mode: LockMode = LockMode.EXCLUSIVE) -> bool:
    """Lock a file; False if another descriptor has the lock.

    Except on Windows, this may change the mode of the descriptor's lock.  If that fails, the descriptor has none.
    Raises `OSError` if the file system has no locks.
    """
    if sys.platform == "win32":
        return win32.try_lock(descriptor, is_exclusive=mode is LockMode.EXCLUSIVE)
    else:
        try:
            fcntl.flock(descriptor, (fcntl.LOCK_EX if mode is LockMode.EXCLUSIVE else fcntl.LOCK_SH) | fcntl.LOCK_NB)
        except BlockingIOError:
            return False
        return True


def close_locked(descriptor: int) -> None:
    """Close a descriptor that may have a lock.  Windows may take its time to end the lock of a closed file."""
    if sys.platform == "win32":
        win32.unlock(descriptor)
    os.close(descriptor)
