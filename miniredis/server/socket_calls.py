"""The system calls of the hub, by descriptors, with the C functions of native/server/sockets.c if they were built.

The methods of a socket object parse their arguments slowly, release the interpreter's lock, and raise an exception
where the call would block.  That takes as long as a short command.  The tests compare both versions.
"""

import socket
from collections.abc import Callable
from typing import Any, Final

from miniredis.native import from_native
from miniredis.operating_system import Epoll, has_epoll, unpatched
from miniredis.private_names import accept_descriptor

#: An event is a descriptor, and in these lowest bits what it is ready for.
KIND_BITS: Final = 5

#: An IP address as the module `socket` has it; empty for a Unix socket.
type Name = tuple[Any, ...]


def socket_of(fd: int) -> socket.socket:
    """A non-blocking socket object that owns the descriptor from now on; a closed one for -1.

    It is of the base class, which is in C: the methods that `socket.socket` adds are slow and not needed.
    """
    made: Any = socket.SocketType.__new__(socket.SocketType) if fd < 0 else socket.SocketType(fileno=fd)
    if fd >= 0:
        made.setblocking(False)  # noqa: FBT003
    sock: socket.socket = made
    return sock


def poll_events_in_python(poll: Epoll, fd: int, timeout_ms: int, most: int) -> list[int]:
    """Wait for up to `most` events of an epoll set, whose descriptor is `fd`.  A signal may end the wait."""
    return [ready << KIND_BITS | kinds % (1 << KIND_BITS) for ready, kinds in poll.poll(timeout_ms / 1000, most)]


def send_in_python(fd: int, data: bytes) -> int:
    """Return how many bytes the kernel has accepted, which may be 0.  Raises OSError."""
    try:
        return unpatched.os.write(fd, data)
    except BlockingIOError:
        return 0


def accept_in_python(listening: socket.socket) -> tuple[int, Name, bool] | None:
    """A new connection's non-blocking descriptor, its peer, and whether others may wait; None without one.

    Raises OSError.  C asks for the others, because Linux creates a socket before it finds that nobody waits.
    """
    try:
        fd, peer = accept_descriptor(listening)
    except BlockingIOError:
        return None
    return socket_of(fd).detach(), peer if isinstance(peer, tuple) else (), True


def local_name_in_python(fd: int) -> Name:
    """Our own address in a connection.  Raises OSError."""
    sock = socket.SocketType(fileno=fd)
    try:
        name = sock.getsockname()
    finally:
        sock.detach()
    return name if isinstance(name, tuple) else ()


_IN_C: Final = has_epoll()

#: Like `send` and `receive`, it does not go through the module `os`, which a test may have faked.
close: Final[Callable[[int], None]] = unpatched.os.close
poll_events: Final[Callable[[Epoll, int, int, int], list[int]]] = (
    from_native("sockets", "poll_events", poll_events_in_python) if _IN_C else poll_events_in_python
)
send: Final[Callable[[int, bytes], int]] = from_native("sockets", "send", send_in_python) if _IN_C else send_in_python
accept: Final[Callable[[socket.socket], tuple[int, Name, bool] | None]] = (
    from_native("sockets", "accept", accept_in_python) if _IN_C else accept_in_python
)
local_name: Final[Callable[[int], Name]] = (
    from_native("sockets", "local_name", local_name_in_python) if _IN_C else local_name_in_python
)
