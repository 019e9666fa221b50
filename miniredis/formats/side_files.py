"""The framing of side files, which only save time and may be deleted: key lists, uses of keys, saved indexes.

a line that names the kind and its version, the content, CRC64 of both (8 bytes, little-endian)
"""

from typing import Final

from miniredis.formats.crc64 import crc64

CHECKSUM_BYTES: Final = 8


def footer(crc: int) -> bytes:
    """The end of a file whose other bytes have this CRC64."""
    return crc.to_bytes(CHECKSUM_BYTES, "little")


def framed(magic: bytes, content: bytes) -> bytes:
    return b"".join([magic, content, footer(crc64(content, crc64(magic)))])


def content_end(magic: bytes, data: bytes) -> int:
    """The offset at which the content of a file ends; -1 if it is damaged, or of another kind or version."""
    if not data.startswith(magic) or len(data) < len(magic) + CHECKSUM_BYTES:
        return -1
    is_sound = data.endswith(footer(crc64(memoryview(data)[:-CHECKSUM_BYTES])))
    return len(data) - CHECKSUM_BYTES if is_sound else -1
