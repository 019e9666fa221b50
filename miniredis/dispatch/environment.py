"""What the engine gets from outside: clocks and timers, facts about the process, and the log.

The server provides them with the reactor, tests with a Clock and a list.
"""

import traceback
from collections.abc import Callable
from typing import Protocol


class DelayedCall(Protocol):
    """A scheduled call, like Twisted's IDelayedCall."""

    def cancel(self) -> None: ...

    def active(self) -> bool: ...


class TimeSource:
    """Clocks and timers.  wall_us: Unix time in microseconds; monotonic_ns: a clock that never goes back.

    Ages and timeouts use the monotonic clock.  Never shift it to Unix time: while the two lie decades apart, code that
    mixes them up fails in its first test, and not only after a step of the wall clock.
    """

    def __init__(
        self,
        wall_us: Callable[[], int],
        monotonic_ns: Callable[[], int],
        call_later: Callable[[float, Callable[[], None]], DelayedCall],
        sleep: Callable[[float], None],
        cpu_ns: Callable[[], int] | None = None,
    ) -> None:
        self.wall_us = wall_us
        self.monotonic_ns = monotonic_ns
        self._cpu_ns = cpu_ns
        self.call_later = call_later
        #: Blocks the whole server, for DEBUG SLEEP.
        self.sleep = sleep

    def cpu_ns(self) -> int:
        """The CPU time of this thread, which stands still while other programs run; in tests the monotonic time."""
        return self.monotonic_ns() if self._cpu_ns is None else self._cpu_ns()

    def wall_ms(self) -> int:
        return self.wall_us() // 1000


class Microseconds:
    """Reads a clock of nanoseconds.  Each turn does that, so the division is in a compiled module."""

    def __init__(self, read_ns: Callable[[], int]) -> None:
        self._read_ns = read_ns

    def read(self) -> int:
        return self._read_ns() // 1000


class Platform:
    """Information about the process, for INFO and similar commands."""

    def __init__(self) -> None:
        self.os = "unknown"
        self.process_id: int = 0
        self.executable = ""
        self.is_compiled = False
        #: The supervision system, as INFO shows it.
        self.supervised = "no"
        #: Which endpoint serves `port`: "hub" or "reactor".
        self.endpoint = "none"
        self.multiplexing = "none"
        self.total_memory_bytes: int = 0
        self.rss_bytes: Callable[[], int] = _nothing
        #: (user, system, user of children, system of children) in seconds.
        self.cpu_seconds: Callable[[], tuple[float, float, float, float]] = _no_cpu
        #: (user, system) in seconds of the thread that runs commands.
        self.thread_cpu_seconds: Callable[[], tuple[float, float]] = _no_thread_cpu
        #: Number of open connections that MIGRATE keeps for reuse.
        self.kept_links: Callable[[], int] = _nothing
        #: Returns unused memory of the allocator to the operating system.
        self.give_back_memory: Callable[[], object] = _nothing
        #: The percentage of the time that defragmentation may use; 0 while it does not run.
        self.defrag_percent: int = 0
        #: Runs the garbage collector on new objects, unless the collector belongs to an application.
        self.collect_new_objects: Callable[[], object] = _nothing
        #: While it is on, long lists grow without being copied, unless the allocator belongs to an application.
        self.map_growing_memory: Callable[[bool], object] = bool


def _nothing() -> int:
    return 0


def _no_thread_cpu() -> tuple[float, float]:
    return 0.0, 0.0


def _no_cpu() -> tuple[float, float, float, float]:
    return 0.0, 0.0, 0.0, 0.0


#: A function that logs a line with a level: "debug", "verbose", "notice" or "warning".
type Log = Callable[[str, str], None]


def is_failed_allocation(defect: BaseException | None) -> bool:
    """Some functions in C set no exception when an allocation fails, which Python reports as a SystemError."""
    return isinstance(defect, (MemoryError, SystemError))


class EngineLog:
    """The log of a server; call it with a level and a text."""

    def __init__(self, write: Log) -> None:
        self.write = write
        #: Logs a line with details: (level, text, client id or 0, exception or None).
        self.write_event: Callable[[str, str, int, BaseException | None], None] | None = None
        #: Gets each failed allocation that is reported as a defect, before the log, which needs memory itself.
        self.on_failed_allocation: Callable[[BaseException], None] | None = None

    def __call__(self, level: str, text: str) -> None:
        self.write(level, text)

    def defect(self, what: str, defect: BaseException | None, client_id: int = 0) -> None:
        """Log an exception with its traceback.  A failed allocation may end the server: see failed_writes.py."""
        if defect is not None and self.on_failed_allocation is not None and is_failed_allocation(defect):
            self.on_failed_allocation(defect)
        if self.write_event is not None:
            self.write_event("warning", what, client_id, defect)
            return
        lines = traceback.format_exception(defect)
        self.write("warning", f"{what}: {''.join(lines)}")

    def about_client(self, level: str, text: str, client_id: int) -> None:
        """Log a line about one client."""
        if self.write_event is not None:
            self.write_event(level, text, client_id, None)
        else:
            self.write(level, text)
