"""Decompresses the beginning of a value, in the formats that Django's backends, RQ and Celery offer."""

from __future__ import annotations

import re
import zlib
from contextlib import suppress
from importlib import import_module
from typing import Any, Final

from miniredis.formats.lz4_frame import Lz4Frame

#: The most bytes that a value is unpacked to.
MAX_BYTES: Final = 256 << 10
#: The memory that a header may ask for: enough for the usual levels.
MAX_MEMORY_BITS: Final = 27
#: LZ4 has no limit for its output.  So it gets this much at a time, which completes one block of up to 4 MB.
LZ4_STEP: Final = 4096
MARKS: Final = {
    "zlib": re.compile(rb"\x78[\x01\x5e\x9c\xda]"),
    "gzip": re.compile(rb"\x1f\x8b\x08"),
    "bzip2": re.compile(rb"BZh[1-9]1AY&SY"),
    "xz": re.compile(rb"\xfd7zXZ\x00"),
    "zstd": re.compile(rb"\x28\xb5\x2f\xfd"),
    "LZ4": re.compile(rb"\x04\x22\x4d\x18"),
}


def compression_of(data: bytes) -> str:
    """Empty if the data has no such mark."""
    return next((name for name, mark in MARKS.items() if mark.match(data)), "")


def decompressed(name: str, data: bytes, is_cut: bool) -> tuple[bytes, bool]:
    """The content, and whether it is whole.  `is_cut`: the data is only the beginning.  Raises ValueError."""
    try:
        decompressor, error = _decompressor(name)
    except ImportError as problem:
        raise ValueError(f"this Python cannot read {name}") from problem
    try:
        content = _read_lz4(decompressor, data) if name == "LZ4" else decompressor.decompress(data, MAX_BYTES + 1)
    except error as problem:
        raise ValueError("the data is damaged") from problem
    is_whole = decompressor.eof and len(content) <= MAX_BYTES
    if not (is_whole or len(content) > MAX_BYTES or (is_cut and content)):
        raise ValueError("the data ends too early")
    return content[:MAX_BYTES], is_whole and not decompressor.unused_data


def _decompressor(name: str) -> tuple[Any, type[Exception]]:
    if name in ("zlib", "gzip"):
        return zlib.decompressobj(zlib.MAX_WBITS + (16 if name == "gzip" else 0)), zlib.error
    if name == "bzip2":
        return import_module("bz2").BZ2Decompressor(), OSError
    if name == "xz":
        lzma = import_module("lzma")
        return lzma.LZMADecompressor(memlimit=1 << MAX_MEMORY_BITS), lzma.LZMAError
    if name == "LZ4":
        return Lz4Frame(), ValueError
    for module in ("compression.zstd", "backports.zstd"):
        with suppress(ImportError):
            zstd = import_module(module)
            options = {zstd.DecompressionParameter.window_log_max: MAX_MEMORY_BITS}
            return zstd.ZstdDecompressor(options=options), zstd.ZstdError
    raise ImportError(name)


def _read_lz4(frame: Lz4Frame, data: bytes) -> bytes:
    content = b""
    for at in range(0, len(data), LZ4_STEP):
        content += frame.decompress(data[at : at + LZ4_STEP])
        if len(content) > MAX_BYTES:
            break
    return content
