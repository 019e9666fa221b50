"""LZF compression in C, which is compiled here, and in Python."""

from types import ModuleType

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from budget import examples
from compiler.fixtures import build_native_fixture
from miniredis.formats import lzf
from miniredis.formats.errors import FormatError

COMPRESSIBLE = st.lists(st.sampled_from([b"abc", b"abcabcabc", b"x" * 40, b"0123456789", b"\0\0\0\0"]), max_size=60)
native = build_native_fixture("lzf")


@settings(max_examples=examples(100))
@given(COMPRESSIBLE.map(b"".join))
def test_compressed_data_is_decompressed(data: bytes) -> None:
    packed = lzf.compress(data)
    assert packed is None or (len(packed) <= len(data) - 4 and lzf.decompress(packed, len(data)) == data)


@settings(max_examples=examples(100))
@given(COMPRESSIBLE.map(b"".join))
def test_python_and_c_decompress_each_others_data(native: ModuleType, data: bytes) -> None:
    by_python = lzf.compress_in_python(data, len(data) + 64)
    assert by_python is not None
    assert lzf.decompress_in_python(by_python, len(data)) == data
    assert native.decompress(by_python, len(data)) == data
    by_c = native.compress(data, len(data) + 64)
    assert not data or lzf.decompress_in_python(by_c, len(data)) == data
    assert not data or native.compress(data, len(by_c) - 1) is None


@settings(max_examples=examples(200))
@given(st.binary(min_size=1, max_size=40), st.integers(0, 400))
def test_python_and_c_agree_on_any_compressed_data(native: ModuleType, stream: bytes, size: int) -> None:
    def outcome(decompress: lzf.Decompress) -> bytes | None:
        try:
            plain = decompress(stream, max(size, 1))
        except ValueError:
            return None
        return plain if plain is not None and len(plain) == size else None

    assert outcome(lzf.decompress_in_python) == outcome(native.decompress)


@pytest.mark.parametrize("after", [0, 1, 7, 8, 31, 32])
def test_c_copies_matches_of_every_overlap_up_to_the_end(native, after):
    """C copies in pieces of a fixed size if there is room after the match."""
    start = bytes(range(32))
    tail = bytes([after - 1]) + b"z" * after if after else b""
    for distance in range(1, 33):
        for size in range(3, 42):
            match = bytes([(size - 2) << 5] if size < 9 else [7 << 5, size - 9]) + bytes([distance - 1])
            plain = start + (start[-distance:] * size)[:size] + b"z" * after
            assert native.decompress(b"\x1f" + start + match + tail, len(plain)) == plain


def test_data_that_does_not_shrink_by_four_bytes_is_not_compressed() -> None:
    assert lzf.compress(bytes(range(100))) is None
    assert lzf.compress(b"aaaa") is None
    assert lzf.compress_in_python(bytes(range(100)), 96) is None
    assert lzf.compress_in_python(b"abcd" * 20, 5) is None


def test_a_match_too_far_back_is_not_used() -> None:
    data = b"needle" + bytes(index * 7 % 251 for index in range(9000)) + b"needle"
    packed = lzf.compress_in_python(data, 2 * len(data))
    assert packed is not None and lzf.decompress(packed, len(data)) == data


@pytest.mark.parametrize(
    ("stream", "size"),
    [
        (b"\x05abc", 6),  # literals beyond the end
        (b"\x00a\x20", 3),  # a match without its distance
        (b"\x00a\xe0", 9),  # a long match without its length
        (b"\x00a\xe0\x00", 9),  # the same without its distance
        (b"\x00a\x20\x05", 4),  # before the start
        (b"\x02abc", 2),  # more than declared
        (b"\x02abc", 4),  # less
        (b"\x02abc", 0),
        (b"\x02abc", 1 << 40),  # more than the stream can hold
    ],
)
def test_corrupt_compressed_data_is_refused(stream: bytes, size: int) -> None:
    with pytest.raises(FormatError):
        lzf.decompress(stream, size)
    try:
        plain = lzf.decompress_in_python(stream, size)
    except ValueError:
        plain = None
    assert plain is None or len(plain) != size


@pytest.mark.parametrize(
    ("data", "packed"),
    [
        (b"a" * 100, b"\x01aa\xe0W\x00\x01aa"),
        (b"abcdefgh" * 8, b"\x08abcdefgha\xe0,\x07\x01gh"),
        (bytes(range(200)), None),
    ],
)
def test_c_compresses_to_the_bytes_of_redis(native: ModuleType, data: bytes, packed: bytes | None) -> None:
    assert native.compress(data, len(data) - 4) == packed


def test_the_compressor_of_lists_uses_lzf() -> None:
    compressor = lzf.LzfCompressor()
    packed = compressor.compress(b"abc" * 100)
    assert packed is not None and compressor.decompress(packed, 300) == b"abc" * 100
