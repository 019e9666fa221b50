"""Decompresses a value, in the formats that Django's backends, RQ and Celery offer."""

import io
import re
import zlib
from importlib import import_module
from typing import Any, Final

from miniredis.formats.lz4_frame import Lz4Frame
from miniredis.web.readable.tree import Steps

#: The memory that a header may ask for: enough for the usual levels.
MAX_MEMORY_BITS: Final = 27
#: The input of one step.  LZ4 has no limit for its output, but this completes only one large block, of up to 4 MB.
INPUT_STEP: Final = 4096
OUTPUT_STEP: Final = 64 << 10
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


def decompressed(name: str, data: bytes, is_cut: bool, most: int) -> Steps[tuple[bytes, bool]]:
    """At most so many bytes of the content, and whether they are all.  Raises ValueError.

    `is_cut`: the data is only the beginning.  Several frames may follow each other, as in files that were joined.
    """
    try:
        decompressor, error = _decompressor(name)
    except ImportError as problem:
        raise ValueError(f"this Python cannot read {name}") from problem
    content, at, has_more = io.BytesIO(), 0, False
    while content.tell() <= most and (has_more or at < len(data)):
        if decompressor.eof:
            decompressor, error = _decompressor(name)
        if has_more:
            piece = getattr(decompressor, "unconsumed_tail", b"")  # only zlib gives its input back
        else:
            piece = data[at : at + INPUT_STEP]
            at += len(piece)
        try:
            output = decompressor.decompress(piece) if name == "LZ4" else decompressor.decompress(piece, OUTPUT_STEP)
        except error as problem:
            raise ValueError(f"the {name} data is damaged") from problem
        content.write(output)
        has_more = name != "LZ4" and len(output) == OUTPUT_STEP and not decompressor.eof
        if decompressor.eof:
            at -= len(decompressor.unused_data)
        if has_more or at < len(data):
            yield
    is_whole = decompressor.eof and content.tell() <= most and not is_cut
    if not (is_whole or content.tell() > most or (is_cut and content.tell())):
        raise ValueError(f"the {name} data ends too early")
    return content.getvalue()[:most], is_whole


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
    zstd = import_module("compression.zstd")
    return zstd.ZstdDecompressor(options={zstd.DecompressionParameter.window_log_max: MAX_MEMORY_BITS}), zstd.ZstdError
