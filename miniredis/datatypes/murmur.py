"""The hash functions of Redis's HyperLogLog, filters and sketches: MurmurHash2 (32 bits) and MurmurHash64A.

These values can move between servers, so every server must hash an item in the same way.
"""

from collections.abc import Callable
from struct import unpack_from
from typing import Final

from miniredis.native import from_native

MULTIPLIER_32: Final = 0x5BD1E995
MULTIPLIER_64: Final = 0xC6A4A7935BD1E995
MASK_32: Final = (1 << 32) - 1
MASK_64: Final = (1 << 64) - 1


def hash64_in_python(data: bytes, seed: int) -> int:
    """MurmurHash64A."""
    length = len(data)
    found = seed ^ length * MULTIPLIER_64 & MASK_64
    whole = length & ~7
    if whole:
        for word in unpack_from(f"<{whole >> 3}Q", data):
            word = word * MULTIPLIER_64 & MASK_64
            word = (word ^ word >> 47) * MULTIPLIER_64 & MASK_64
            found = (found ^ word) * MULTIPLIER_64 & MASK_64
    if whole != length:
        found = (found ^ int.from_bytes(data[whole:], "little")) * MULTIPLIER_64 & MASK_64
    found = (found ^ found >> 47) * MULTIPLIER_64 & MASK_64
    return found ^ found >> 47


def hash32_in_python(data: bytes, seed: int) -> int:
    """MurmurHash2."""
    length = len(data)
    found = (seed ^ length) & MASK_32
    whole = length & ~3
    if whole:
        for word in unpack_from(f"<{whole >> 2}I", data):
            word = word * MULTIPLIER_32 & MASK_32
            word = (word ^ word >> 24) * MULTIPLIER_32 & MASK_32
            found = found * MULTIPLIER_32 & MASK_32 ^ word
    if whole != length:
        found = (found ^ int.from_bytes(data[whole:], "little")) * MULTIPLIER_32 & MASK_32
    found = (found ^ found >> 13) * MULTIPLIER_32 & MASK_32
    return found ^ found >> 15


hash64: Final[Callable[[bytes, int], int]] = from_native("bits", "hash64", hash64_in_python)
hash32: Final[Callable[[bytes, int], int]] = from_native("bits", "hash32", hash32_in_python)
