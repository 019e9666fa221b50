"""One reactor in a thread, shared by all servers of the process whose tests use blocking clients.

It is not the global reactor, which stays free for pytest-twisted, trial or the tested program.  The thread is a daemon
thread, which ends with the process; a forked child starts a new one.  Python freezes the thread before it calls the
last destructors, so nothing waits for it from then on.
"""

import os
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final

from twisted.internet.defer import maybeDeferred
from twisted.python.failure import Failure

from miniredis.app.reactor import new_reactor
from miniredis.operating_system import unpatched
from miniredis.persistence.service import is_in_worker
from miniredis.private_names import keep_from_io_thread
from miniredis.testing.real_threads import real_threading, real_threads

#: No call to the reactor takes longer, unless something hangs.
LONGEST_S: Final = 60.0
NOT_RUNNING: Final = "the thread of the server does not run while Python ends, or in a forked child"
OWN_THREAD: Final = "a call from the server's own thread would wait forever"

_lock = threading.Lock()
_background: Background | None = None


class Waker:
    """Ends the reactor's sleep.  Twisted's own uses the module `os`, and is lost for good once a test fakes that."""

    def __init__(self) -> None:
        self._bell, self._alarm = unpatched.socket.socketpair()
        self._bell.setblocking(False)  # noqa: FBT003
        self._alarm.setblocking(False)  # noqa: FBT003

    def wakeUp(self) -> None:
        with suppress(BlockingIOError):  # the reactor has many wake-ups to read
            self._bell.send(b"x")

    def doRead(self) -> None:
        with suppress(BlockingIOError):
            self._alarm.recv(4096)

    def fileno(self) -> int:
        return self._alarm.fileno()

    def logPrefix(self) -> str:
        return "waker"

    def connectionLost(self, reason: Failure) -> None:
        self._bell.close()
        self._alarm.close()


class Background:
    """The thread and its reactor."""

    def __init__(self) -> None:
        with real_threads():
            self.reactor = new_reactor()
        keep_from_io_thread(self.reactor)
        self.reactor.waker = Waker()
        self.reactor.addReader(self.reactor.waker)
        self.process_id = os.getpid()
        self._thread_id = 0
        self.thread = real_threading().Thread(target=self._run, name="miniredis reactor", daemon=True)
        started = _held_lock()
        self.reactor.callWhenRunning(started.release)
        self.thread.start()
        started.acquire(timeout=LONGEST_S)

    def _run(self) -> None:
        self._thread_id = unpatched.thread.get_ident()
        self.reactor.run(installSignalHandlers=False)

    def is_running(self) -> bool:
        """False in a forked child, and while Python ends."""
        return self.process_id == os.getpid() and not sys.is_finalizing()

    def is_this_thread(self) -> bool:
        """The test's own code runs there too, if the garbage collector calls a destructor."""
        return unpatched.thread.get_ident() == self._thread_id and self.process_id == os.getpid()

    def call_soon(self, function: Callable[[], object]) -> None:
        """Run `function` in the reactor's thread after the earlier calls, without waiting for it."""
        if self.is_running():
            self.reactor.callFromThread(function)

    def call(self, function: Callable[[], Any], timeout_s: float = LONGEST_S) -> Any:
        """Run `function` in the reactor's thread; return its result or raise its exception.

        If the result is a Deferred, wait for it.
        """
        if not self.is_running():
            raise RuntimeError(NOT_RUNNING)
        if self.is_this_thread() or is_in_worker():
            raise RuntimeError(OWN_THREAD)
        results: list[object] = []
        ready = _held_lock()

        def finish(result: object) -> None:
            results.append(result)
            ready.release()

        def run() -> None:
            maybeDeferred(function).addBoth(finish)

        self.reactor.callFromThread(run)
        if not ready.acquire(timeout=timeout_s):
            raise TimeoutError(f"the server did not answer within {timeout_s} seconds")
        result = results[0]
        if isinstance(result, Failure):
            assert result.value is not None
            raise result.value
        return result


def _held_lock() -> unpatched.thread.LockType:
    """Unlike an Event, it stays real if the threads are patched later."""
    lock = unpatched.thread.allocate_lock()
    lock.acquire()
    return lock


def is_in_background() -> bool:
    """Whether the caller runs in the reactor's thread, or in a thread for files, for which replies may wait."""
    return is_in_worker() or (_background is not None and _background.is_this_thread())


def is_frozen() -> bool:
    """Whether Python is ending, and has stopped the reactor's thread.  That of a forked child's parent goes on."""
    return sys.is_finalizing() and (_background is None or _background.process_id == os.getpid())


def background() -> Background:
    """The background reactor of this process, started at its first use."""
    global _background
    if sys.is_finalizing():
        raise RuntimeError(NOT_RUNNING)
    with _lock:
        if _background is None or not _background.is_running():
            _background = Background()
        return _background
