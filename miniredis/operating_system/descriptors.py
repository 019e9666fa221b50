"""Descriptors that miniredis keeps open in the process of an application.

A daemon closes all descriptors, and their numbers then go to its own files.  To close such a number once more would
send the daemon's writes to another file, or nowhere.  So a descriptor is used only while it has its first identity.
"""

import socket
import sys
from collections.abc import Callable, Container
from contextlib import suppress
from typing import Any

from miniredis.operating_system import unpatched


class Descriptor:
    """A number, and the file that it had at first."""

    def __init__(self, number: int) -> None:
        self.number = number
        #: An attribute, because the last destructors run after Python has cleared this module.
        self._fstat: Callable[[int], Any] = unpatched.os.fstat
        self.identity = self._present_identity()

    @classmethod
    def of_socket(cls, sock: socket.socket) -> Descriptor:
        """A socket of Windows has a handle instead, which daemons do not close; it always counts as open."""
        return cls(-1 if sys.platform == "win32" else sock.fileno())

    def is_open(self) -> bool:
        return self._present_identity() == self.identity

    def close(self) -> None:
        if self.is_open():
            unpatched.os.close(self.number)

    def _present_identity(self) -> tuple[int, int] | None:
        try:
            status = self._fstat(self.number)
        except OSError:
            return None
        return status.st_dev, status.st_ino


class KeptSocket(unpatched.socket.socket):
    """A socket that finds itself closed, in `fileno` and `close`, once somebody else has closed its descriptor."""

    _descriptor: Descriptor | None = None

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self._descriptor = Descriptor.of_socket(self)

    def is_open(self) -> bool:
        return self.fileno() >= 0

    def fileno(self) -> int:
        if self._descriptor is not None and not self._descriptor.is_open():
            self.detach()
        return super().fileno()

    def close(self) -> None:
        if self.is_open():
            super().close()

    def __del__(self) -> None:
        self.close()


def give_up_sockets(addresses: Container[object], descriptors: Container[int]) -> None:
    """In a child that was just forked, close the sockets that have these local addresses or these descriptors."""

    def is_unwanted(number: int) -> bool:
        return (address := _address_of(number)) is not None and (address in addresses or number in descriptors)

    timeout = unpatched.socket.getdefaulttimeout()
    unpatched.socket.setdefaulttimeout(None)  # or else each socket that is examined would become non-blocking
    try:
        _give_up(is_unwanted)
    finally:
        unpatched.socket.setdefaulttimeout(timeout)


def give_up_file(path: str) -> None:
    """In a child that was just forked, close all descriptors of a file.  Raises `OSError` if the file is missing."""
    status = unpatched.os.stat(path)
    _give_up(lambda number: Descriptor(number).identity == (status.st_dev, status.st_ino))


def _give_up(is_unwanted: Callable[[int], bool]) -> None:
    """The numbers stay taken, by the null device, since the objects that own them will close them."""
    calls = unpatched.os
    with suppress(OSError):  # no descriptor is free, or the system does not list them
        numbers = [int(name) for name in calls.listdir("/dev/fd")]
        null = calls.open("/dev/null", calls.O_RDWR)
        for number in filter(is_unwanted, numbers):
            calls.dup2(null, number, inheritable=False)
        calls.close(null)


def _address_of(number: int) -> object:
    """The local address of a descriptor; None if it is no stream socket."""
    with suppress(OSError):
        sock = unpatched.socket.socket(fileno=number)
        try:
            if sock.type == socket.SOCK_STREAM:
                return sock.getsockname()
        finally:
            sock.detach()
    return None


def kept_pair() -> tuple[KeptSocket, KeptSocket]:
    """Two connected sockets.  Raises `OSError`."""
    first, second = unpatched.socket.socketpair()
    return KeptSocket(first.family, fileno=first.detach()), KeptSocket(second.family, fileno=second.detach())
