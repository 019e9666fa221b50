"""Keeps Ctrl-C away from the steps that open and close a database.

Python raises `KeyboardInterrupt`, and whatever a signal handler raises, between almost any two instructions of the main
thread.  No `try` can make that safe for locks and sockets.  So such a step runs in a thread of its own, and a signal
only ends the wait for it.  In a process that cannot have threads, the step runs in the caller's thread.
"""

from __future__ import annotations

import os
import sys
import threading
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import Final, TypeVar

from miniredis.embedded import uwsgi_host

T = TypeVar("T")

#: The interval at which a waiting thread checks for signals.  A signal that comes just before a wait does not end the
#: wait, and on Windows no signal does.
SIGNAL_CHECK_S: Final = 0.05
#: The first and the longest pause of a thread that waits for a `StepLock`.
FIRST_PAUSE_S: Final = 0.0005
LONGEST_PAUSE_S: Final = 0.02

#: The IDs of the process and thread of each running step.  `threading.local` would not tell greenlets apart if gevent
#: patches Python after this import, as in a worker of `gunicorn --preload`.
_running: Final[set[tuple[int, int]]] = set()
_warnings: Final[deque[str]] = deque()


class StepLock:
    """A lock that is free in a forked child, since it has one holder for each process.

    A waiter sleeps and tries again.  A `threading.Lock` that is older than gevent's patches would block all greenlets,
    among them its holder.
    """

    def __init__(self) -> None:
        self._holders: dict[int, object] = {}

    def run(self, step: Callable[[], T]) -> T:
        pid, token, pause_s = os.getpid(), object(), FIRST_PAUSE_S
        try:
            while self._holders.setdefault(pid, token) is not token:
                time.sleep(pause_s)
                pause_s = min(2 * pause_s, LONGEST_PAUSE_S)
            return step()
        finally:
            if self._holders.get(pid) is token:
                del self._holders[pid]


def start(work: Callable[[], object]) -> threading.Thread | None:
    """Run a function in a new thread; None if this process cannot have one."""
    if sys.is_finalizing() or uwsgi_host.forks_workers():
        return None
    try:
        thread = threading.Thread(target=work, name="miniredis", daemon=True)
        thread.start()
    except RuntimeError:
        return None
    return thread


def run_shielded(step: Callable[[], T]) -> T:
    """Run a step in its own thread, and return its result or raise its error.  After a signal, the step goes on."""
    results: list[T] = []
    problems: list[BaseException] = []

    def work() -> None:
        try:
            results.append(_run(step))
        except BaseException as problem:
            problems.append(problem)

    if (thread := start(work)) is None:
        return run_here(step)
    while thread.is_alive():
        thread.join(SIGNAL_CHECK_S)
    log_warnings()
    if problems:
        raise problems.pop()
    return results[0]


def run_here(step: Callable[[], T]) -> T:
    try:
        return _run(step)
    finally:
        log_warnings()


def is_within_step() -> bool:
    """Whether this thread is running a step.

    A destructor or a signal handler can run within a step.  It must not wait for another step.
    """
    return (os.getpid(), threading.get_ident()) in _running


def _run(step: Callable[[], T]) -> T:
    thread = os.getpid(), threading.get_ident()
    try:
        _running.add(thread)
        return step()
    finally:
        _running.discard(thread)


def warn_later(text: str) -> None:
    """Log a warning once no membership's lock is held, since the application's log handlers may use the database."""
    _warnings.append(text)


def log_warnings() -> None:
    while _warnings:
        with suppress(IndexError):  # another thread was quicker
            log_warning(_warnings.popleft())


def log_warning(text: str) -> None:
    import logging  # imported here: it is rarely needed, and takes milliseconds

    logging.getLogger("miniredis").warning("%s", text)
