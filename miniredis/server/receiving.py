"""Receives data from a socket's descriptor, with C functions if they were built.

They are in native/resp/bytework.c; the tests compare both versions.
"""

from collections.abc import Callable
from typing import Final

from miniredis import operating_system
from miniredis.native import from_native
from miniredis.operating_system import unpatched
from miniredis.resp.decoder import ReceiveInto

RECEIVE_BYTES: Final = 64 * 1024


def receive_in_python(fd: int) -> bytes | None:
    """Up to RECEIVE_BYTES bytes: b"" at the end of the stream, None if no data is available.  Raises OSError.

    The C function allocates only what has come.  `recv` allocates the most and shortens that; what the commands store
    then lies right behind it, and it leaves a hole too small for the next call: up to half as much again as the data.
    """
    try:
        return unpatched.os.read(fd, RECEIVE_BYTES)
    except BlockingIOError:
        return None


def receive_into_in_python(fd: int, target: bytes | bytearray, at: int, count: int, beyond: int) -> int:
    """Receive up to `count` bytes into `target` at `at`, and up to two bytes `beyond` them, which are dropped.

    The two bytes are the CR LF after an argument.  Returns the number of bytes received, with the dropped ones: 0 at
    the end of the stream, -1 if no data is available.  Raises OSError.
    """
    if not 0 <= at <= len(target) - count or not 0 <= beyond <= 2:
        raise ValueError("there is no such place")
    try:
        return operating_system.read_into(fd, [memoryview(target)[at : at + count], bytearray(beyond)])
    except BlockingIOError:
        return -1


receive: Final[Callable[[int], bytes | None]] = from_native("bytework", "receive", receive_in_python)
receive_into: Final[ReceiveInto] = from_native("bytework", "receive_into", receive_into_in_python)
