"""The interface of the compressor for list nodes; `miniredis.formats` implements it.

`EncodingLimits.list_compressor` holds one; without it `list-compress-depth` has no effect.
"""

from mypy_extensions import mypyc_attr


@mypyc_attr(allow_interpreted_subclasses=True)
class Compressor:
    """A pair of pure functions that compress and decompress whole blobs."""

    def compress(self, raw: bytes) -> bytes | None:
        """Return the compressed data, or None if it would not be smaller."""
        raise AssertionError("a compressor compresses")

    def decompress(self, packed: bytes, size: int) -> bytes:
        """Return the original `size` bytes."""
        raise AssertionError("a compressor decompresses")
