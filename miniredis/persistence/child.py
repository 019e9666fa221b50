"""Runs work in a forked child, which sees all keys as they were at the fork while the server continues.

With a child no command waits for the snapshot (writers.py has the other way).  The server pays for the fork (the page
tables) and for copies of memory pages that change meanwhile.  Python stores reference counts in the objects, so a child
copies the pages of all objects it uses.  The C code for strings and flat values (native/store/record_files.h)
does not change reference counts.  `may_fork` checks whether there is enough memory for the copies.

The child has no reactor, no log, no signal handlers and none of the server's descriptors.  It reports errors through a
pipe and its progress through a page of shared memory, and ends with `_exit`.  It runs with a lower priority than the
server, and is killed when the server ends, because nobody would use its result.

The child reads strings, lists, hashes, sets and sorted sets of up to 2 kB in C (native/store/record_files.h), unless
their items expire.  That costs no memory.  It reads all other values through Python.  Python changes their reference
counts, so the system must copy their pages.  Without compiled code, or with `aof-use-rdb-preamble no`, the child reads
every value through Python.
"""

import gc
import mmap
import os
import signal
from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Final, NoReturn

from miniredis import operating_system, real_time
from miniredis.datatypes.records import IS_FLAT
from miniredis.operating_system.free_memory import available_bytes

#: The percentage of the process's memory that a child may copy.  Without the C code that is nearly everything; with it,
#: pages that change meanwhile, and values that C cannot encode.
COPIED_SHARE: Final = 25 if IS_FLAT else 90
REPORT_LIMIT: Final = 4096


class Progress:
    """The progress of a child, which writes it for the server to read."""

    def __init__(self) -> None:
        self._shared = mmap.mmap(-1, mmap.PAGESIZE)

    def note(self, keys: int) -> None:
        """Set the number of keys written so far."""
        self._shared[:8] = keys.to_bytes(8, "little")

    def note_copied(self) -> None:
        """Measure and store how much memory the child does not share with the server."""
        self._shared[8:16] = operating_system.private_bytes().to_bytes(8, "little")

    def keys(self) -> int:
        return int.from_bytes(self._shared[:8], "little")

    def copied_bytes(self) -> int:
        return int.from_bytes(self._shared[8:16], "little")

    def close(self) -> None:
        self._shared.close()


type Work = Callable[[Progress], None]


class Child:
    """A running child process; call `poll` regularly."""

    def __init__(self, pid: int, report: int, started_s: float, progress: Progress, fork_us: int = 0) -> None:
        self.pid: int = pid
        #: Tells its temporary file from others.
        self.label: str = str(pid)
        #: Duration of the fork, during which the server was blocked.
        self.fork_us: int = fork_us
        self.progress: Progress = progress
        self.started_s: float = started_s
        self._report: int = report
        self.message: str = ""
        #: Memory that the child did not share with the server; known after it succeeded.
        self.copied_bytes: int = 0

    def keys(self) -> int:
        """The number of keys written so far."""
        return self.progress.keys()

    def poll(self) -> bool | None:
        """None while the child runs, then whether it succeeded; `message` is the reason for a failure."""
        status = operating_system.poll_child(self.pid)
        return None if status is None else self._finished(status)

    def wait(self) -> bool:
        """Wait until the child has ended; True if it succeeded."""
        return self._finished(operating_system.wait_for_child(self.pid))

    def kill(self) -> None:
        """Kill the child and wait until it has ended."""
        operating_system.kill(self.pid)
        self.wait()

    def _finished(self, status: int) -> bool:
        with suppress(OSError):
            self.message = os.read(self._report, REPORT_LIMIT).decode("utf-8", "replace")
        os.close(self._report)
        self.copied_bytes = self.progress.copied_bytes()
        self.progress.close()
        if status < 0:
            self.message = f"terminated by signal {-status}"
        return status == 0


def start_child(work: Work, now_s: float, kept: int = -1) -> Child:
    """Fork and run `work` in the child; raises OSError if that fails.

    The child closes all descriptors of the server except `kept`.
    """
    gc.collect(0)
    progress = Progress()
    reading, writing = os.pipe()
    parent = os.getpid()
    # Block signals until the child has removed the server's handlers.
    mask = operating_system.block_signals(operating_system.SERVER_SIGNALS)
    began_ns = real_time.clock.monotonic_ns()
    try:
        pid = operating_system.fork()
        if pid == 0:
            _run_in_child(work, writing, progress, parent, kept, mask)
    except OSError:
        os.close(reading)
        os.close(writing)
        progress.close()
        raise
    finally:
        operating_system.restore_signal_mask(mask)
    fork_us = (real_time.clock.monotonic_ns() - began_ns) // 1000
    os.close(writing)
    return Child(pid, reading, now_s, progress, fork_us)


def start_silent_child(work: Callable[[], None], now_s: float, kept: int) -> Child:
    """As `start_child`, for work that does not report its progress."""
    return start_child(lambda progress: work(), now_s, kept)


def _run_in_child(
    work: Work, report: int, progress: Progress, parent: int, kept: int = -1, mask: Iterable[int] = ()
) -> NoReturn:
    status = 1
    try:
        gc.disable()
        for number in operating_system.SERVER_SIGNALS:
            signal.signal(number, signal.SIG_DFL)
        signal.set_wakeup_fd(-1)
        operating_system.restore_signal_mask(mask)
        _close_all_but(report, kept)
        _end_with(parent)
        operating_system.yield_to_parent()
        work(progress)
        progress.note_copied()
        status = 0
    except BaseException as problem:
        with suppress(OSError):
            os.write(report, f"{type(problem).__name__}: {problem}".encode()[:REPORT_LIMIT])
    finally:
        os._exit(status)


def _end_with(parent: int) -> None:
    """Ask the kernel to kill this process when its parent ends."""
    operating_system.signal_at_end_of_parent(operating_system.KILL_SIGNAL)
    if os.getppid() != parent:
        os._exit(1)


def _close_all_but(*kept: int) -> None:
    """Close the server's descriptors.

    Otherwise a connection that the server closes would stay open until the child ends.
    """
    limit = operating_system.descriptor_bound()
    first = 3
    for descriptor in sorted(kept):
        if descriptor >= first:  # closerange(first, -1) would close everything
            os.closerange(first, descriptor)
            first = descriptor + 1
    os.closerange(first, max(first, limit))


def may_fork(resident_bytes: int) -> bool:
    """Whether there is enough memory for the pages that a child may copy; True if unknown."""
    available = available_bytes()
    return available < 0 or available >= resident_bytes * COPIED_SHARE // 100
