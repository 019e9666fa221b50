"""One node of a long list: a pack of several kB (list_packs.py), a compressed pack, or one large element."""

from typing import Final

from mypy_extensions import mypyc_attr

from miniredis.datatypes.compression import Compressor
from miniredis.datatypes.lists.list_packs import EMPTY, pack_count, pack_read
from miniredis.datatypes.paging.stubs import Extent, QueueBlock

MIN_COMPRESSED: Final = 48  # shorter data is not compressed: LZF would save nothing
MIN_IMPROVEMENT: Final = 8
NODE_SIZES: Final[list[int]] = [4096, 8192, 16384, 32768, 65536]  # list-max-listpack-size -1 to -5
SAFE_NODE_SIZE: Final = 8192  # the largest node of several elements when the limit counts entries
ESTIMATED_OVERHEAD: Final = 8  # bytes that an element may need besides its own


def exceeds_limit(fill: int, size: int, count: int) -> bool:
    """Whether a node of `size` bytes and `count` entries exceeds `list-max-listpack-size`."""
    if fill < 0:
        return size > NODE_SIZES[-fill - 1 if fill > -5 else 4]
    return size > SAFE_NODE_SIZE or count > (fill if fill > 0 else 1)


def is_large(fill: int, threshold: int, length: int) -> bool:
    """Whether an element is stored unpacked in a node of its own."""
    if threshold > 0:
        return length >= threshold
    if fill < 0:
        return length > NODE_SIZES[-fill - 1 if fill > -5 else 4]
    return length > SAFE_NODE_SIZE


def fits_listpack(fill: int, size: int, count: int, parts: int) -> bool:
    """Whether a list of only this node is within `list-max-listpack-size` divided by `parts`."""
    if fill < 0:
        return size * parts <= NODE_SIZES[-fill - 1 if fill > -5 else 4]
    return count * parts <= (fill if fill > 0 else 1)


@mypyc_attr(acyclic=True)
class Block(QueueBlock):
    """A node.  `data` is a pack, which may be `compressed`, or the element itself if the node is `plain`.

    `size` is that of the listpack or the element, to which the limits of the configuration refer.
    """

    def __init__(self, data: bytes, plain: bool) -> None:
        super().__init__()
        self.data: bytes = data
        self.count: int = 1 if plain else pack_count(data)
        self.size: int = len(data) if plain else len(data) - 1
        self.plain: Final[bool] = plain
        self.compressed: bool = False

    def pack(self, compressor: Compressor | None) -> bytes:
        """The pack of a node that is not plain."""
        if not self.compressed:
            return self.data
        assert compressor is not None
        return compressor.decompress(self.data, self.size + 1)

    def saved(self, compressor: Compressor | None) -> bytes:
        """The listpack or the element, as an RDB file has it."""
        return self.data if self.plain else self.pack(compressor)[1:]

    def elements(self, compressor: Compressor | None) -> list[bytes]:
        return [self.data] if self.plain else pack_read(self.pack(compressor), 0, self.count)

    def copy(self) -> Block:
        twin = Block(EMPTY, self.plain)
        twin.data = self.data
        twin.count = self.count
        twin.size = self.size
        twin.compressed = self.compressed
        return twin

    def stored_bytes(self) -> int:
        """Bytes used for the elements, without the object itself."""
        return len(self.data) if self.compressed else self.size

    def item_count(self) -> int:
        return self.count

    def listpack_bytes(self) -> int:
        return self.size

    def new_stub(self, extent: Extent, blocks: list[QueueBlock]) -> QueueBlock:
        return ListStub(extent)


@mypyc_attr(acyclic=True)
class ListStub(Block):
    """It counts as plain, so that its row neither fills, merges nor compresses it."""

    def __init__(self, extent: Extent) -> None:
        super().__init__(b"", plain=True)
        self._extent = extent
        self.count = extent.count
        self.size = extent.size

    def extent(self) -> Extent | None:
        return self._extent

    def copy(self) -> Block:
        return self

    def describe(self, index: int) -> str:
        return f"the elements {index} to {index + self.count - 1}"
