"""The digests that DEBUG DIGEST and DEBUG DIGEST-VALUE return, identical to those of redis-server.

A digest has 20 bytes and is an integer here.  `digest_xor` adds data whose order does not matter, `digest_mix`
data whose order does.
"""

from hashlib import sha1
from typing import Final

DIGEST_SIZE: Final = 20
EXPIRY_MARK: Final = b"!!expire!!"


def digest_xor(digest: int, data: bytes) -> int:
    return digest ^ int.from_bytes(sha1(data).digest(), "big")


def digest_mix(digest: int, data: bytes) -> int:
    mixed = digest ^ int.from_bytes(sha1(data).digest(), "big")
    return int.from_bytes(sha1(mixed.to_bytes(DIGEST_SIZE, "big")).digest(), "big")


def digest_mix_number(digest: int, number: int) -> int:
    """Add a 32-bit number in network byte order: a database or a type."""
    return digest_mix(digest, number.to_bytes(4, "big"))


def digest_text(digest: int) -> bytes:
    """Format as 40 hexadecimal digits."""
    return b"%040x" % digest
