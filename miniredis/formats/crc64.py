"""The CRC64 of Redis (Jones): polynomial ad93d23594c935a9, input and output reflected, no initial value or final XOR.

anycrc computes it at several GB/s, but each call costs as much as a kB does in native/formats/crc64.h.
"""

from collections.abc import Callable
from typing import Final

from anycrc import CRC

from miniredis.native import from_native

POLYNOMIAL: Final = 0xAD93D23594C935A9
#: Longer data goes to anycrc.
SHORT_BYTES: Final = 512

_calculate: Final[Callable[[bytes | memoryview, int], int]] = CRC(
    width=64, poly=POLYNOMIAL, init=0, refin=True, refout=True, xorout=0
).calc
_calculate_short: Final[Callable[[bytes, int], int] | None] = from_native("rdb_items", "crc64", None)


def crc64(data: bytes | memoryview, crc: int = 0) -> int:
    """The checksum of `data`, from 0 to 2**64 - 1; `crc` is the checksum of preceding data."""
    if _calculate_short is not None and isinstance(data, bytes) and len(data) <= SHORT_BYTES:
        return _calculate_short(data, crc)
    return _calculate(data, crc)
