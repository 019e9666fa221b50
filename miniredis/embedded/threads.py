"""Runs the steps that open and close a database, in threads that the application does not notice.

Python raises `KeyboardInterrupt`, and whatever a signal handler raises, between almost any two instructions of the main
thread.  No `try` can make that safe for locks and sockets.  So such a step runs in a thread of its own, and a signal
only ends the wait for it.  In a process that cannot have threads, the step runs in the caller's thread.

The caller may hold any lock while it waits, such as that of `logging` or of an import.  So these threads follow rules:

- They run no code of the application.  They do not log, since a log handler is such code.  Only the garbage collector
  is beyond control: it calls destructors in any thread.
- They import nothing.
- They use `operating_system/unpatched.py` for everything that waits, so they are never greenlets.
- Nobody waits for them while Python ends, because Python has frozen them by then.
"""

import gc
import logging
import os
import sys
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from importlib import import_module
from typing import Final

from miniredis.embedded import uwsgi_host
from miniredis.operating_system import after_fork_in_child, unpatched
from miniredis.private_names import holds_logging_lock

#: The interval at which a waiting thread checks for signals.  A signal that comes just before a wait does not end the
#: wait, and on Windows no signal does.
SIGNAL_CHECK_S: Final = 0.05
#: The interval at which a waiting greenlet checks whether its step has ended.
GREENLET_CHECK_S: Final = 0.002
#: Older warnings are dropped if the application makes no call that would log them.
MAX_WARNINGS: Final = 100
#: The modules that functions below a step import at their first use, to keep them out of a server's start.
USED_BY_STEPS: Final = ("array", "encodings.ascii", "hashlib", "shutil", "subprocess", "tempfile")

#: The IDs of the process and thread of each running step -> whether a caller waits for the step.
_running: Final[dict[tuple[int, int], bool]] = {}
#: The warnings that are not logged yet, each with the ID of its process.
_warnings: Final[deque[tuple[int, str]]] = deque(maxlen=MAX_WARNINGS)
#: The steps for which the garbage collector is paused.
_pausing: Final[set[object]] = set()

for _name in USED_BY_STEPS:
    import_module(_name)


class StepLock:
    """A lock that is free in a forked child, since each process has its own."""

    def __init__(self) -> None:
        self._locks: dict[int, unpatched.thread.LockType] = {}

    def run[T](self, step: Callable[[], T]) -> T:
        with self._own():
            return step()

    def is_stuck(self) -> bool:
        """Whether the holder is a thread that Python has frozen at its end."""
        return sys.is_finalizing() and self._own().locked()

    def was_held_at_fork(self) -> bool:
        """Whether the parent had the lock; only for a child that was just forked."""
        return any(lock.locked() for lock in self._locks.values())

    def _own(self) -> unpatched.thread.LockType:
        return self._locks.setdefault(os.getpid(), unpatched.thread.allocate_lock())


class Thread:
    """A daemon thread.  `start` makes it."""

    def __init__(self, work: Callable[[], object]) -> None:
        self._pid = os.getpid()
        self._id = 0
        self._has_ended = False
        #: Held until the work has ended.
        self._working = unpatched.thread.allocate_lock()
        self._working.acquire()
        unpatched.thread.start_new_thread(self._run, (work,))

    def is_running(self) -> bool:
        """False also in a forked child, and once Python has frozen the thread."""
        return not self._has_ended and self._pid == os.getpid() and not sys.is_finalizing()

    def join(self, lets_greenlets_run: bool = False) -> None:
        """Wait while the thread is running, unless it is the caller."""
        while self.is_running() and self._id != unpatched.thread.get_ident():
            if lets_greenlets_run and _is_in_greenlet():
                time.sleep(GREENLET_CHECK_S)
            elif self._working.acquire(timeout=SIGNAL_CHECK_S):
                self._working.release()

    def _run(self, work: Callable[[], object]) -> None:
        self._id = unpatched.thread.get_ident()
        try:
            work()
        finally:
            self._has_ended = True
            self._working.release()


def start(work: Callable[[], object]) -> Thread | None:
    """Run a function in a new thread, without waiting for its start; None if this process cannot have one."""
    if sys.is_finalizing() or uwsgi_host.forks_workers():
        return None
    try:
        return Thread(work)
    except RuntimeError:
        return None


def run_shielded[T](step: Callable[[], T]) -> T:
    """Run a step in its own thread, and return its result or raise its error.  After a signal, the step goes on.

    Another greenlet or a signal handler may fork during the wait.  The child then runs the step once more.
    """
    results: list[T] = []
    problems: list[BaseException] = []

    def work() -> None:
        try:
            results.append(_run(step, is_awaited=True))
        except BaseException as problem:
            problems.append(problem)

    # A destructor that logs would wait in the step for the caller.
    pauses_collector = gc.isenabled() and holds_logging_lock(logging)
    try:
        if pauses_collector:
            _pausing.add(work)
            gc.disable()
        while not results and not problems:
            if (thread := start(work)) is None:
                work()
            else:
                thread.join(lets_greenlets_run=True)
    finally:
        if pauses_collector:
            gc.enable()
            _pausing.discard(work)
    log_warnings()
    if problems:
        raise problems.pop()
    return results[0]


def _resume_collector() -> None:
    """Resume the garbage collector in a forked child, which lacks the thread that has paused it."""
    if _pausing:
        _pausing.clear()
        gc.enable()


after_fork_in_child(_resume_collector)


def run_unattended(step: Callable[[], object]) -> None:
    """Run a step in this thread, for which no caller waits."""
    _run(step, is_awaited=False)


def is_within_step() -> bool:
    """Whether this thread is running a step.

    A destructor or a signal handler can run within a step.  It must not wait for another step.
    """
    return _this_thread() in _running


def _run[T](step: Callable[[], T], is_awaited: bool) -> T:
    thread = _this_thread()
    try:
        _running[thread] = is_awaited
        return step()
    finally:
        _running.pop(thread, None)


def _this_thread() -> tuple[int, int]:
    return os.getpid(), unpatched.thread.get_ident()


def pause(seconds: float) -> None:
    """Sleep in a thread of the application.  Its other greenlets run meanwhile, and a mock of `sleep` is not called."""
    (time.sleep if _is_in_greenlet() else unpatched.clock.sleep)(seconds)


def _is_in_greenlet() -> bool:
    """Whether `time.sleep` switches to the event loop of gevent or eventlet.

    It cannot do so in the greenlet of that loop, where signal handlers and destructors often run.
    """
    library = None if sys.is_finalizing() else getattr(time.sleep, "__module__", None)
    if library == "gevent.hub":
        loop = sys.modules["gevent.hub"].get_hub()
    elif library == "eventlet.greenthread":
        loop = sys.modules["eventlet.hubs"].get_hub().greenlet
    else:
        return False
    return sys.modules["greenlet"].getcurrent() is not loop


def warn_later(text: str) -> None:
    """Let the application's next call log a warning.

    That call may be hours away if nobody waits for this step, so the warning then also goes to standard error.
    """
    _warnings.append((os.getpid(), text))
    if not _running.get(_this_thread(), True):
        write_error(text)


def write_error(text: str) -> None:
    """Write a line to standard error.  `sys.stderr` has a lock, and may be an object of the application."""
    with suppress(OSError):  # it is closed
        unpatched.os.write(2, os.fsencode(f"miniredis: {text}\n"))


def log_warnings() -> None:
    """Log what `warn_later` has got.  Within a step this does nothing."""
    while _warnings and not is_within_step():
        with suppress(IndexError):  # another thread was quicker
            pid, text = _warnings.popleft()
            if pid == os.getpid():
                log_warning(text)


def log_warning(text: str) -> None:
    logging.getLogger("miniredis").warning("%s", text)
