"""The base class of readers for listpack, ziplist, zipmap and intset, which return elements in batches.

A few malicious bytes may decompress to a large blob.  Adding a batch at a time to the value limits the memory to a
small multiple of the blob.
"""

from typing import Final

from mypy_extensions import mypyc_attr

BATCH: Final = 512


@mypyc_attr(allow_interpreted_subclasses=True)
class PackedReader:
    """Reads the elements of one blob in order.  Raises FormatError if the blob is corrupt."""

    def __init__(self, data: bytes) -> None:
        self._data: bytes = data
        self._position: int = 0
        self._last: int = len(data) - 1  # offset of the end mark
        self._seen: int = 0

    def next_batch(self, count: int) -> list[bytes]:
        """Up to `count` elements, integers as decimal text; an empty list at the end."""
        raise AssertionError("a subclass must define PackedReader.next_batch")

    def read_all(self) -> list[bytes]:
        """All remaining elements."""
        found: list[bytes] = []
        while batch := self.next_batch(BATCH):
            found.extend(batch)
        return found


def decimal_texts() -> list[bytes]:
    """The texts "0" to "127", shared by all readers."""
    return [b"%d" % number for number in range(128)]


SMALL: Final = decimal_texts()
