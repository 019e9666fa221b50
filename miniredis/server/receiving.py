"""Receives data into an existing buffer, with a C function if it was built.

The C function is in native/resp/bytework.c; the tests compare both versions.
"""

from __future__ import annotations

from typing import Final

from miniredis import operating_system
from miniredis.native import from_native
from miniredis.resp.decoder import ReceiveInto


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


receive_into: Final[ReceiveInto] = from_native("bytework", "receive_into", receive_into_in_python)
