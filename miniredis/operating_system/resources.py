"""What this process uses and may use: memory, processor time, open files."""

import ctypes
import mmap
import os
import struct
import sys
from contextlib import suppress
from itertools import takewhile
from typing import Final

from miniredis.operating_system.c_library import c_function

#: The value of a limit that is not set.
UNLIMITED: int

if sys.platform == "win32":
    from miniredis.operating_system import win32

    UNLIMITED = -1
else:
    import resource

    UNLIMITED = resource.RLIM_INFINITY

_proc_pidinfo: Final = c_function("proc_pidinfo")
#: From proc_info.h of macOS: the request for a struct proc_taskinfo, and that struct with only pti_resident_size named.
PROC_PIDTASKINFO: Final = 4
TASK_INFO: Final = struct.Struct("8xQ80x")
#: The unit of the times in /proc/stat.
TICK_NS: Final = 10_000_000
MEMORY_FIGURES: Final = "/proc/self/statm"
SCHEDULER_FIGURES: Final = "/proc/thread-self/schedstat"
_HAS_SCHEDULER_FIGURES: Final = os.path.exists(SCHEDULER_FIGURES)


def _second_number(path: str) -> int:
    """The second number in a short file of /proc.  It is read often, and a file object costs as much as the reading."""
    descriptor = os.open(path, os.O_RDONLY)
    try:
        return int(os.read(descriptor, 256).split()[1])
    finally:
        os.close(descriptor)


def resident_bytes() -> int:
    """The resident memory of this process; its peak if the system does not tell the present value.

    Raises `OSError`, for instance when no more files can be opened.
    """
    if sys.platform == "win32":
        return win32.working_set_bytes()
    else:
        if _proc_pidinfo is not None:
            found = ctypes.create_string_buffer(TASK_INFO.size)
            size = _proc_pidinfo(os.getpid(), PROC_PIDTASKINFO, ctypes.c_uint64(0), found, TASK_INFO.size)
            if size == TASK_INFO.size:
                return int(TASK_INFO.unpack(found.raw)[0])
        try:
            return _second_number(MEMORY_FIGURES) * mmap.PAGESIZE
        except FileNotFoundError, PermissionError:
            peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
            return peak if sys.platform == "darwin" else peak * 1024


def private_bytes() -> int:
    """Memory that this process has changed and does not share; 0 on systems other than Linux."""
    with suppress(OSError), open("/proc/self/smaps_rollup", "rb") as file:
        for line in file:
            if line.startswith(b"Private_Dirty:"):
                return int(line.split()[1]) * 1024
    return 0


def total_memory_bytes() -> int:
    """The memory of the machine."""
    if sys.platform == "win32":
        return int(win32.memory_status().total_physical)
    return os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES")


def anonymous_memory(size_bytes: int) -> mmap.mmap:
    """Zeroed pages of this process alone, which become resident when they are written."""
    if sys.platform == "win32":
        return mmap.mmap(-1, size_bytes)
    return mmap.mmap(-1, size_bytes, flags=mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS)


def thread_cpu_seconds() -> tuple[float, float]:
    """User and system time of the calling thread; of the whole process on macOS."""
    if sys.platform == "win32":
        return win32.thread_cpu_seconds()
    else:
        usage = resource.getrusage(getattr(resource, "RUSAGE_THREAD", resource.RUSAGE_SELF))
        return usage.ru_utime, usage.ru_stime


def queued_ns() -> int:
    """How long the calling thread has waited for a processor; 0 on systems other than Linux.  Raises `OSError`."""
    if not _HAS_SCHEDULER_FIGURES:
        return 0
    return _second_number(SCHEDULER_FIGURES)


def stolen_ns(path: str = "/proc/stat") -> list[int]:
    """For each processor of a virtual machine, how long the host has kept it from running; empty if unknown."""
    with suppress(OSError, IndexError), open(path, "rb") as file:
        lines = list(takewhile(lambda line: line.startswith(b"cpu"), file))
        return [int(line.split()[8]) * TICK_NS for line in lines[1:]]
    return []


def file_limits() -> tuple[int, int]:
    """The soft and the hard limit of open files and sockets.  Windows has none for sockets."""
    if sys.platform == "win32":
        return UNLIMITED, UNLIMITED
    else:
        return resource.getrlimit(resource.RLIMIT_NOFILE)


def set_file_limits(limits: tuple[int, int]) -> None:
    """Raises `OSError` or `ValueError` if the system refuses them."""
    if sys.platform != "win32":
        resource.setrlimit(resource.RLIMIT_NOFILE, limits)
