"""The thread that sleeps on the connection to a server, and reports when that has ended or has news."""

import os
import socket
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from miniredis.embedded import threads
from miniredis.embedded.channel import READ_BYTES, is_readable
from miniredis.operating_system import unpatched
from miniredis.operating_system.descriptors import kept_pair

#: The pauses between attempts while there is no connection because restarts fail.  The last pause repeats.
BACKOFF_S: Final = (0.1, 0.5, 1.0, 2.0, 5.0)
#: The longest sleep.  The sockets must be marked as used from time to time.
RENEW_S: Final = 3600


class Watcher:
    """A thread that calls `on_wake` after each sleep.  It belongs to one process, and takes no lock."""

    def __init__(self, on_wake: Callable[[], object], connection: socket.socket | None) -> None:
        self._on_wake = on_wake
        self._connection = connection
        self._pid = os.getpid()
        self._is_stopped = False
        self._thread: threads.Thread | None = None
        self._starting = unpatched.thread.allocate_lock()
        self._starting.acquire()
        #: A pair of sockets that ends the sleep: a byte that is sent to `_bell` makes `_alarm` readable.
        self._bell, self._alarm = kept_pair()
        self._bell.setblocking(False)  # noqa: FBT003

    def start(self) -> None:
        """Return when the thread has begun.

        It then keeps the interpreter's lock until it sleeps.  If it still waited for that lock at a fork in C, the
        child would hang.
        """
        self._thread = threads.start(self._run)
        if self._thread is None:
            self.close()
        else:
            self._starting.acquire()

    def is_running(self) -> bool:
        return self._thread is not None and self._thread.is_running() and self._can_wake()

    def _can_wake(self) -> bool:
        """False after the thread's end, and in a daemon that has closed all descriptors."""
        return self._bell.is_open() and self._alarm.is_open()

    def watch(self, connection: socket.socket | None) -> None:
        """Sleep on this connection from now on.

        This wakes the thread, because a closed connection does not end while the thread still polls it.
        """
        if connection is not self._connection:
            self._connection = connection
            self.wake()

    def wake(self) -> None:
        if self._pid == os.getpid() and self._can_wake():
            with suppress(OSError):  # the watcher has ended, or has many wake-ups to read
                self._bell.send(b"x")

    def stop(self) -> None:
        """Tell the thread to end, without waiting for it."""
        self._is_stopped = True
        self.wake()

    def join(self) -> None:
        """Wait for the end of the thread, after `stop`."""
        if self._thread is not None and self._can_wake():
            self._thread.join()

    def close(self) -> None:
        """Close the pair of sockets.  Call this for a watcher without a thread, such as the copy in a forked child."""
        self._bell.close()
        self._alarm.close()

    def _run(self) -> None:
        self._starting.release()
        failures = 0
        try:
            while True:
                if (connection := self._connection) is not None:
                    failures = 0
                    _sleep([self._alarm, connection], RENEW_S)
                else:
                    _sleep([self._alarm], BACKOFF_S[min(failures, len(BACKOFF_S) - 1)])
                    failures += 1
                if self._can_wake() and is_readable([self._alarm], 0):
                    with suppress(OSError):  # it was closed just now
                        self._alarm.recv(READ_BYTES)
                if not self._can_wake():
                    # A daemon may still be closing, so a number can get a new owner between a check and a close.
                    self._bell.detach()
                    self._alarm.detach()
                    return
                if self._is_stopped:
                    return
                try:
                    threads.run_unattended(self._on_wake)
                except Exception as problem:  # a test's mock may have raised it, and may be gone at the next attempt
                    threads.warn_later(f"The server of a database could not be looked after: {problem!r}")
                    _sleep([self._alarm], BACKOFF_S[-1])
        finally:
            self.close()


def _sleep(sockets: list[socket.socket], timeout_s: float) -> None:
    """As `is_readable`, without the check of `KeptSocket`: that releases the interpreter's lock, against `start`."""
    with suppress(OSError, ValueError):  # a socket was closed
        unpatched.await_input([unpatched.socket.socket.fileno(each) for each in sockets], timeout_s)
