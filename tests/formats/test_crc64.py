"""CRC64 of Redis."""

from random import Random

from hypothesis import given, settings
from hypothesis import strategies as st

from budget import examples
from miniredis.formats import crc64
from native_build import build_native


def test_the_check_value_equals_that_of_redis() -> None:
    assert crc64.crc64(b"123456789") == 0xE9C6D914C4B8D9CA


@settings(max_examples=examples(50))
@given(st.binary(max_size=300), st.binary(max_size=300))
def test_the_checksum_can_be_computed_in_parts(first: bytes, second: bytes) -> None:
    assert crc64.crc64(second, crc64.crc64(first)) == crc64.crc64(first + second)


@settings(max_examples=examples(50))
@given(st.binary(max_size=300), st.integers(0, 2**64 - 1))
def test_the_checksum_equals_a_division_bit_by_bit(data: bytes, start: int) -> None:
    crc = start
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = (crc >> 1) ^ (0x95AC9329AC4BC9B5 if crc & 1 else 0)
    assert crc64.crc64(data, start) == crc


def test_the_checksum_of_short_data_in_c_is_the_same(tmp_path) -> None:
    native, random = build_native("rdb_items", tmp_path), Random(1)
    for size in range(crc64.SHORT_BYTES + 1):
        data, start = random.randbytes(size), random.getrandbits(64)
        assert native.crc64(data, start) == crc64.crc64(memoryview(data), start)
