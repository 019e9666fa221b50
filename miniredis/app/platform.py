"""Facts about the process and the machine, for INFO: memory, processor time, operating system."""

from __future__ import annotations

import os
import platform
import resource
import sys
from collections.abc import Callable
from contextlib import suppress

import miniredis
from miniredis import operating_system
from miniredis.dispatch import executor
from miniredis.dispatch.port import Platform


def is_compiled() -> bool:
    """Whether the inner packages are compiled."""
    return not (executor.__file__ or "").endswith(".py")


def build_warning() -> str | None:
    """A line for the log if the installation tried to compile and could not: pip hides the message of the build."""
    try:
        with open(os.path.join(os.path.dirname(miniredis.__file__), "not_compiled.txt"), encoding="utf-8") as file:
            return f"This installation is plain Python, which is slower: {file.read()}"
    except OSError:
        return None


def last_known(read: Callable[[], int]) -> Callable[[], int]:
    """Wrap `read` to return its last result if it raises OSError, for instance when no more files can be opened."""
    known = 0

    def read_or_remember() -> int:
        nonlocal known
        with suppress(OSError):
            known = read()
        return known

    return read_or_remember


def rss_reader() -> Callable[[], int]:
    """A function that returns the resident memory of this process in bytes."""
    return last_known(operating_system.resident_bytes)


def cpu_seconds() -> tuple[float, float, float, float]:
    """User and system time of this process, then of its children that have exited."""
    times = os.times()
    return times.user, times.system, times.children_user, times.children_system


def thread_cpu_seconds() -> tuple[float, float]:
    """User and system time of the calling thread; of the whole process if the system does not count it per thread."""
    usage = resource.getrusage(getattr(resource, "RUSAGE_THREAD", resource.RUSAGE_SELF))
    return usage.ru_utime, usage.ru_stime


def queued_reader() -> Callable[[], int]:
    """A function that returns how many nanoseconds the calling thread has waited for a processor.

    This is the second number of Linux's schedstat; always 0 on other systems.
    """
    path = "/proc/thread-self/schedstat"

    def from_proc() -> int:
        with open(path, "rb") as file:
            return int(file.read().split()[1])

    return last_known(from_proc) if os.path.exists(path) else lambda: 0


def describe_platform() -> Platform:
    """The facts about the process and the machine that INFO shows."""
    described = Platform()
    uname = platform.uname()
    described.os = f"{uname.system} {uname.release} {uname.machine}"
    described.process_id = os.getpid()
    described.executable = os.path.abspath(sys.argv[0]) if sys.argv[0] else sys.executable
    described.is_compiled = is_compiled()
    described.total_memory_bytes = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES")
    described.rss_bytes = rss_reader()
    described.cpu_seconds = cpu_seconds
    described.thread_cpu_seconds = thread_cpu_seconds
    return described
