"""Waits for sockets and sets their options."""

import errno
import os
import select
import selectors
import socket
import sys
from collections.abc import Callable, Iterable, Sequence
from functools import lru_cache
from types import BuiltinFunctionType
from typing import Final, Protocol

if sys.platform == "win32":
    from miniredis.operating_system.winsock import WideSelector

KEEPALIVE_PROBES: Final = 3
#: Whether a listening socket needs SO_REUSEADDR to bind the port of a server that has just stopped.  Windows allows
#: that anyway, and with the option it would let two servers share a port.
REUSES_ADDRESSES: Final = sys.platform != "win32"
_TCP_QUICKACK: Final[int | None] = getattr(socket, "TCP_QUICKACK", None) if sys.platform == "linux" else None


class Epoll(Protocol):
    """The methods of `select.epoll`, a name that type checkers know only on Linux."""

    def register(self, fd: int, eventmask: int, /) -> None: ...
    def modify(self, fd: int, eventmask: int, /) -> None: ...
    def unregister(self, fd: int, /) -> None: ...
    def poll(self, timeout: float, maxevents: int, /) -> list[tuple[int, int]]: ...
    def fileno(self) -> int: ...
    def close(self) -> None: ...


class GatheringSocket(Protocol):
    """The method that sends several buffers in one call, which sockets lack on Windows."""

    def sendmsg(self, buffers: Sequence[bytes | memoryview], /) -> int: ...


def has_epoll() -> bool:
    return hasattr(select, "epoll")


def new_epoll() -> Epoll:
    """A new epoll set; call it only if `has_epoll`."""
    created: Epoll = getattr(select, "epoll")()  # noqa: B009
    return created


def new_selector() -> selectors.BaseSelector:
    """A selector for any number of sockets that needs few system calls to register them."""
    if sys.platform == "win32":
        return WideSelector()
    # Some builds of Python for macOS do not have poll.
    selector: selectors.BaseSelector = getattr(selectors, "PollSelector", selectors.DefaultSelector)()
    return selector


def ready_now(descriptors: Iterable[int], event: int) -> list[int]:
    """Those descriptors that are ready for selectors.EVENT_READ or EVENT_WRITE, or have failed.  Does not wait."""
    with new_selector() as selector:
        for descriptor in descriptors:
            selector.register(descriptor, event)
        return [key.fd for key, _ in selector.select(0)]


def read_into(descriptor: int, buffers: Sequence[memoryview | bytearray]) -> int:
    """Fill these buffers in turn from a socket of the hub, and return the number of bytes.  Raises `OSError`."""
    if sys.platform == "win32":
        raise OSError(errno.ENOSYS, "the hub does not run on Windows")
    return os.readv(descriptor, buffers)


def unix_family() -> socket.AddressFamily:
    """AF_UNIX.  Raises `OSError` without `Feature.UNIX_SOCKETS`."""
    if sys.platform == "win32":
        raise OSError(errno.EAFNOSUPPORT, "Python has no Unix sockets on Windows")
    return socket.AF_UNIX


def acknowledge_now(connection: socket.socket) -> None:
    """Let the kernel acknowledge received data without its delay; only Linux can."""
    if _TCP_QUICKACK is not None:
        try:  # noqa: SIM105 - `suppress` takes longer than the system call
            connection.setsockopt(socket.IPPROTO_TCP, _TCP_QUICKACK, 1)
        except OSError:
            pass  # the connection may be gone


def tune_client_socket(client: socket.socket, keepalive_s: int) -> None:
    """Send replies without delay, and probe a peer that is silent for `keepalive_s` (0: never).  Raises `OSError`."""
    client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    client.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, keepalive_s > 0)
    if keepalive_s <= 0:
        return
    for option, value in _keepalive_options(keepalive_s):
        try:  # noqa: SIM105 - `suppress` takes longer than the system call
            client.setsockopt(socket.IPPROTO_TCP, option, value)
        except OSError:
            pass  # Linux refuses times above 32,767 seconds; the socket then keeps its time


@lru_cache(maxsize=1)
def _keepalive_options(keepalive_s: int) -> list[tuple[int, int]]:
    """Those that this system has, with their values."""
    values = {
        "TCP_KEEPIDLE": keepalive_s,
        "TCP_KEEPALIVE": keepalive_s,  # the name of TCP_KEEPIDLE on macOS
        "TCP_KEEPINTVL": max(keepalive_s // 3, 1),
        "TCP_KEEPCNT": KEEPALIVE_PROBES,
    }
    return [(getattr(socket, name), value) for name, value in values.items() if hasattr(socket, name)]


#: Takes a timeout in milliseconds, and returns something true if its socket has data or has ended.
type Poll = Callable[[int], object]


def input_poll(descriptor: int) -> Poll | None:
    """None on Windows, which has no poll, and if gevent or eventlet has replaced it."""
    if sys.platform == "win32":
        return None
    else:
        if not isinstance(getattr(select, "poll", None), BuiltinFunctionType):
            return None
        watching = select.poll()
        watching.register(descriptor, select.POLLIN)
        return watching.poll


def send_descriptors(connection: socket.socket, data: bytes, descriptors: Sequence[int]) -> int:
    """Send copies of descriptors over a Unix socket, with as much of `data` as fits; return that length.

    The copies keep their files open while they wait for the receiver.  Raises `OSError`.
    """
    if sys.platform == "win32":
        raise OSError(errno.EAFNOSUPPORT, "Python has no Unix sockets on Windows")
    else:
        return socket.send_fds(connection, [data], descriptors)


def receive_descriptors(connection: socket.socket, size: int, max_count: int) -> tuple[bytes, list[int]]:
    """As `recv`, with the descriptors that came with the data.  Raises `OSError`."""
    if sys.platform == "win32":
        return connection.recv(size), []
    else:
        data, descriptors, _, _ = socket.recv_fds(connection, size, max_count)
        for descriptor in descriptors:
            os.set_inheritable(descriptor, False)  # noqa: FBT003
        return data, descriptors
