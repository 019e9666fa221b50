"""The CRC64 of Redis (Jones): polynomial ad93d23594c935a9, input and output reflected, no initial value or final XOR.

anycrc computes it at several GB/s; the table below is used if that package is not installed.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, cast

POLYNOMIAL: Final = 0xAD93D23594C935A9
REFLECTED_POLYNOMIAL: Final = 0x95AC9329AC4BC9B5

Crc64 = Callable[[bytes | memoryview, int], int]


def _build_table() -> list[int]:
    table: list[int] = []
    for value in range(256):
        crc = value
        for _ in range(8):
            crc = (crc >> 1) ^ REFLECTED_POLYNOMIAL if crc & 1 else crc >> 1
        table.append(crc)
    return table


_TABLE: Final = _build_table()


def table_crc64(data: bytes | memoryview, crc: int) -> int:
    """Continue the checksum `crc` with `data`, byte by byte."""
    table = _TABLE
    for byte in data:
        crc = table[(crc ^ byte) & 0xFF] ^ (crc >> 8)
    return crc


def find_implementation() -> Crc64:
    """Return the function of anycrc, or the one with the table."""
    try:
        from anycrc import CRC  # type: ignore[import-untyped, unused-ignore]
    except ImportError:
        return table_crc64
    return cast(Crc64, CRC(width=64, poly=POLYNOMIAL, init=0, refin=True, refout=True, xorout=0).calc)


_implementation: Final = find_implementation()


def crc64(data: bytes | memoryview, crc: int = 0) -> int:
    """The checksum of `data`, from 0 to 2**64 - 1; `crc` is the checksum of preceding data."""
    return _implementation(data, crc)
