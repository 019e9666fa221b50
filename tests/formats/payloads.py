"""Payloads for RESTORE."""

from miniredis.formats.crc64 import crc64


def sealed(body: bytes, version: int = 10) -> bytes:
    """The body with a version and a valid checksum."""
    body += version.to_bytes(2, "little")
    return body + crc64(body).to_bytes(8, "little")
