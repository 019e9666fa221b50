"""Calls that differ between Linux and macOS, under one name each.

A call is chosen by what Python and the C library offer, not by `sys.platform`, so that tests can remove a name and run
the other branch.  Compiled modules must use this module for such names: mypyc turns a branch for another platform into
an error at run time.  `app/reactor.py` chooses the reactor.
"""

from __future__ import annotations

import ctypes
import errno
import fcntl
import os
import resource
import select
import selectors
import socket
import struct
import sys
from collections.abc import Iterable
from contextlib import suppress
from mmap import PAGESIZE
from typing import Any, Final, Protocol

# Looked up before any fork: a child of a process with threads must not load libraries.
_C_LIBRARY: Final = ctypes.CDLL(None)
_prctl: Any = getattr(_C_LIBRARY, "prctl", None)
_proc_pidinfo: Any = getattr(_C_LIBRARY, "proc_pidinfo", None)

#: From Linux's prctl.h.
PR_SET_PDEATHSIG: Final = 1
#: From proc_info.h of macOS: the request for a struct proc_taskinfo, and that struct with only pti_resident_size named.
PROC_PIDTASKINFO: Final = 4
TASK_INFO: Final = struct.Struct("8xQ80x")
#: The errors of a file system that has no F_FULLFSYNC, such as a network share.
NO_FULL_SYNC: Final = (errno.ENOTSUP, errno.EOPNOTSUPP, errno.ENOTTY, errno.EINVAL)
KEEPALIVE_PROBES: Final = 3


# -- files


def sync_file(descriptor: int) -> None:
    """Wait until a file or folder is on disk.  Raises `OSError`.

    On macOS, fsync leaves the data in the drive's cache, where a power failure loses it; F_FULLFSYNC flushes the cache.
    """
    full_sync = getattr(fcntl, "F_FULLFSYNC", None)
    if full_sync is not None:
        try:
            fcntl.fcntl(descriptor, full_sync)
            return
        except OSError as problem:
            if problem.errno not in NO_FULL_SYNC:
                raise
    os.fsync(descriptor)


def sync_data(descriptor: int) -> None:
    """As `sync_file`, but only the data and the size must be on disk, which can save a write."""
    getattr(os, "fdatasync", sync_file)(descriptor)


def enlarge_pipe(descriptor: int, size_bytes: int) -> None:
    """Ask for a larger buffer for a pipe; only Linux can change it."""
    set_size = getattr(fcntl, "F_SETPIPE_SZ", None)
    if set_size is not None:
        with suppress(OSError):
            fcntl.fcntl(descriptor, set_size, size_bytes)


def descriptor_bound() -> int:
    """A number above all open descriptors of this process."""
    for folder in ("/proc/self/fd", "/dev/fd"):
        with suppress(OSError):
            return max(int(name) for name in os.listdir(folder)) + 1
    return os.sysconf("SC_OPEN_MAX")


# -- sockets


class Epoll(Protocol):
    """The methods of `select.epoll`, a name that type checkers know only on Linux."""

    def register(self, fd: int, eventmask: int, /) -> None: ...
    def modify(self, fd: int, eventmask: int, /) -> None: ...
    def unregister(self, fd: int, /) -> None: ...
    def poll(self, timeout: float, maxevents: int, /) -> list[tuple[int, int]]: ...
    def fileno(self) -> int: ...
    def close(self) -> None: ...


def has_epoll() -> bool:
    return hasattr(select, "epoll")


def new_epoll() -> Epoll:
    """A new epoll set; call it only if `has_epoll`."""
    created: Epoll = getattr(select, "epoll")()  # noqa: B009
    return created


def ready_now(descriptors: Iterable[int], event: int) -> list[int]:
    """Those descriptors that are ready for selectors.EVENT_READ or EVENT_WRITE, or have failed.  Does not wait."""
    # poll needs one system call for all descriptors, but some builds of Python for macOS do not have it.
    with getattr(selectors, "PollSelector", selectors.DefaultSelector)() as selector:
        for descriptor in descriptors:
            selector.register(descriptor, event)
        return [key.fd for key, _ in selector.select(0)]


def tune_client_socket(client: socket.socket, keepalive_s: int) -> None:
    """Send replies without delay, and probe a peer that is silent for `keepalive_s` (0: never).  Raises `OSError`."""
    client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    if keepalive_s <= 0:
        return
    client.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for name, value in (
        ("TCP_KEEPIDLE", keepalive_s),
        ("TCP_KEEPALIVE", keepalive_s),  # the name of TCP_KEEPIDLE on macOS
        ("TCP_KEEPINTVL", max(keepalive_s // 3, 1)),
        ("TCP_KEEPCNT", KEEPALIVE_PROBES),
    ):
        if hasattr(socket, name):
            with suppress(OSError):  # Linux refuses times above 32,767 seconds; its default then applies
                client.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)


# -- processes


def signal_at_end_of_parent(number: int) -> None:
    """Ask the kernel to send this signal when the parent process ends; only Linux can."""
    if _prctl is not None:
        _prctl(PR_SET_PDEATHSIG, number)


def resident_bytes() -> int:
    """The resident memory of this process; its peak if the system does not tell the present value.

    Raises `OSError`, for instance when no more files can be opened.
    """
    if _proc_pidinfo is not None:
        found = ctypes.create_string_buffer(TASK_INFO.size)
        if _proc_pidinfo(os.getpid(), PROC_PIDTASKINFO, ctypes.c_uint64(0), found, TASK_INFO.size) == TASK_INFO.size:
            return int(TASK_INFO.unpack(found.raw)[0])
    with suppress(FileNotFoundError, PermissionError), open("/proc/self/statm", "rb") as file:
        return int(file.read().split()[1]) * PAGESIZE
    peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    return peak if sys.platform == "darwin" else peak * 1024
