"""The hash functions of filters and sketches must be those of other servers, also for items of any length."""

import pytest

from miniredis.datatypes.murmur import hash32, hash64


@pytest.mark.parametrize(
    ("item", "bits_32", "bits_64"),
    [(b"", 0, 0), (b"a", 0x92685F5E, 0x071717D2D36B6B11), (b"abcd", 0x26873021, 0xEC1044C45CC5097A)],
)
def test_known_hashes(item: bytes, bits_32: int, bits_64: int) -> None:
    assert (hash32(item, 0), hash64(item, 0)) == (bits_32, bits_64)
