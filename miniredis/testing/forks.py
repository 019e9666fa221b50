"""Lets a process fork while its other threads use servers in memory.

The child has only the thread that forks.  A lock that another thread held would never be free there, and the command
of that thread would stay half done.  So a fork first takes all registered locks, and both processes release them.
They must be reentrant: a signal handler may fork in a thread that holds one.
"""

import threading
from typing import Protocol
from weakref import WeakValueDictionary

from miniredis.operating_system import around_forks


class Lock(Protocol):
    def acquire(self, blocking: bool = ..., /) -> bool: ...

    def release(self) -> None: ...


#: By id.  Unlike a WeakSet, it can be listed while other threads add to it.
_locks: WeakValueDictionary[int, Lock] = WeakValueDictionary()
#: The locks that the fork of each thread holds.
_held: dict[int, list[Lock]] = {}


def free_in_children[AnyLock: Lock](lock: AnyLock) -> AnyLock:
    _locks[id(lock)] = lock
    return lock


def _take_all() -> None:
    """It waits for one lock at a time and holds no other meanwhile, so threads may take them in any order."""
    held: list[Lock] = []
    while True:
        others = [lock for each in _locks.valuerefs() if (lock := each()) is not None and lock not in held]
        for lock in others:
            if not lock.acquire(False):  # noqa: FBT003
                _release(held)
                lock.acquire()
                held = [lock]
                break
            held.append(lock)
        else:
            _held[threading.get_ident()] = held
            return


def _release(held: list[Lock]) -> None:
    for lock in held:
        lock.release()


around_forks(_take_all, lambda: _release(_held.pop(threading.get_ident(), [])))
