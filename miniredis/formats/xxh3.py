"""XXH3 hashes: 64 bits for DIGEST, SET and DELEX, 128 bits for the message IDs of streams."""

from typing import Final

HALF: Final = (1 << 64) - 1


def digest_text(data: bytes) -> bytes:
    """The hash as sixteen hexadecimal digits.  O(n)."""
    # Imported here because few servers need a digest.
    from xxhash import xxh3_64_hexdigest

    return str(xxh3_64_hexdigest(data)).encode()


def digest_fields(items: list[bytes]) -> bytes:
    """The message ID that Redis computes from alternating fields and values, independent of the order of the fields."""
    from xxhash import xxh3_128_intdigest

    low_sum = high_sum = low_xor = high_xor = 0
    for index in range(0, len(items), 2):
        field = items[index]
        digest = int(xxh3_128_intdigest(field + len(field).to_bytes(8, "little") + items[index + 1]))
        low_sum += digest & HALF
        high_sum += digest >> 64
        low_xor ^= digest & HALF
        high_xor ^= digest >> 64
    low = (low_sum & HALF) ^ _rotated(high_xor)
    high = (high_sum & HALF) ^ _rotated(low_xor)
    return low.to_bytes(8, "little") + high.to_bytes(8, "little")


def _rotated(number: int) -> int:
    """Rotate a 64-bit number left by one bit."""
    return (number << 1 | number >> 63) & HALF
