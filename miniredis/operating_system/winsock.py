"""Winsock's select for any number of sockets.

Python's `select.select` takes 512 on Windows, but that is only the size of its arrays: an fd_set of Winsock is a count
and that many sockets.  WSAPoll is not used, because before Windows 10 2004 it does not report a failed connect.
"""

import sys

assert sys.platform == "win32"  # mypy skips the rest for other systems

import ctypes
import time
from array import array
from collections.abc import Mapping
from ctypes import c_int, c_long, c_void_p
from selectors import EVENT_READ, EVENT_WRITE, BaseSelector, SelectorKey
from typing import Any, Final, Protocol

#: A SOCKET has the size of a pointer, and the count before the first one is padded to it.
SOCKET_TYPE: Final = "Q" if ctypes.sizeof(c_void_p) == 8 else "I"
#: A signal does not interrupt select, and Python runs its handler only afterwards.
MAX_WAIT_S: Final = 0.2

_select: Final = ctypes.WinDLL("ws2_32", use_last_error=True)["select"]
_select.argtypes = (c_int, c_void_p, c_void_p, c_void_p, c_long * 2)


class HasDescriptor(Protocol):
    def fileno(self) -> int: ...


type FileDescriptorLike = int | HasDescriptor


class WideSelector(BaseSelector):
    """A selector whose `select` may return early without events."""

    def __init__(self) -> None:
        self._keys: dict[FileDescriptorLike, SelectorKey] = {}
        self._readers: dict[int, SelectorKey] = {}
        self._writers: dict[int, SelectorKey] = {}

    def register(self, fileobj: FileDescriptorLike, events: int, data: Any = None) -> SelectorKey:
        descriptor = fileobj if isinstance(fileobj, int) else fileobj.fileno()
        key = self._keys[fileobj] = SelectorKey(fileobj, descriptor, events, data)
        if events & EVENT_READ:
            self._readers[descriptor] = key
        if events & EVENT_WRITE:
            self._writers[descriptor] = key
        return key

    def unregister(self, fileobj: FileDescriptorLike) -> SelectorKey:
        key = self._keys.pop(fileobj)
        self._readers.pop(key.fd, None)
        self._writers.pop(key.fd, None)
        return key

    def get_map(self) -> Mapping[FileDescriptorLike, SelectorKey]:
        return self._keys

    def select(self, timeout: float | None = None) -> list[tuple[SelectorKey, int]]:
        wait_s = MAX_WAIT_S if timeout is None else min(max(timeout, 0), MAX_WAIT_S)
        if not self._keys:  # select would fail
            time.sleep(wait_s)
            return []
        # A failed connect is reported in the third set.
        sets = [array(SOCKET_TYPE, [len(keys), *keys]) for keys in (self._readers, self._writers, self._writers)]
        # Rounded up to milliseconds, or the caller would spin until its timer is due.
        limit = (c_long * 2)(0, -int(-wait_s * 1000 // 1) * 1000)
        count = _select(0, *(each.buffer_info()[0] if each[0] else None for each in sets), limit)
        if count < 0:
            raise ctypes.WinError(ctypes.get_last_error())
        if count == 0:
            return []
        readable, writable, failed = (each[1 : each[0] + 1] for each in sets)
        events = dict.fromkeys(readable, EVENT_READ)
        for descriptor in writable + failed:
            events[descriptor] = events.get(descriptor, 0) | EVENT_WRITE
        return [(self._readers.get(each) or self._writers[each], ready) for each, ready in events.items()]
