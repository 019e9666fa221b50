"""The CRC64 of Redis (Jones): polynomial ad93d23594c935a9, input and output reflected, no initial value or final XOR.

anycrc computes it at several GB/s.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from anycrc import CRC

POLYNOMIAL: Final = 0xAD93D23594C935A9

_calculate: Final[Callable[[bytes | memoryview, int], int]] = CRC(
    width=64, poly=POLYNOMIAL, init=0, refin=True, refout=True, xorout=0
).calc


def crc64(data: bytes | memoryview, crc: int = 0) -> int:
    """The checksum of `data`, from 0 to 2**64 - 1; `crc` is the checksum of preceding data."""
    return _calculate(data, crc)
