"""One node of a list: several kB of packed entries, one large element, or compressed entries.

`size` is the number of bytes that the entries would need in a listpack, because the limits of the configuration refer
to it.  Call `decompress` before a change: a compressed block can only be read.

Most commands push or pop at the ends of a list, and packing single elements is slow.  A block of more than `LOOSE`
elements therefore keeps some of its first and last ones unpacked, in `front` (in reverse order) and `back`.
`pack_ends` packs them; methods that read or change the middle call it first.
"""

from __future__ import annotations

from typing import Final

from mypy_extensions import mypyc_attr

from miniredis.datatypes.compression import Compressor
from miniredis.datatypes.guards import GuardedBlock
from miniredis.datatypes.packed_entries import (
    LISTPACK_HEADER,
    listpack_size,
    offset_of,
    pack_entry,
    skip_backward,
    skip_forward,
)
from miniredis.resp.bytework import encode_entries, pack_entries, unpack_entries
from miniredis.resp.encoder import append_bulk

MIN_COMPRESSED: Final = 48  # shorter data is not compressed: LZF would save nothing
MIN_IMPROVEMENT: Final = 8
NODE_SIZES: Final[list[int]] = [4096, 8192, 16384, 32768, 65536]  # list-max-listpack-size -1 to -5
SAFE_NODE_SIZE: Final = 8192  # the largest node of several elements when the limit counts entries
ESTIMATED_OVERHEAD: Final = 8  # bytes that an element may need besides its own
LOOSE: Final = 32  # elements packed or unpacked at a time; smaller blocks keep none unpacked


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


@mypyc_attr(acyclic=True)
class Block(GuardedBlock):
    """A node.  Its packed entries are in `data`, or in `compressed`; a single large element is in `large`."""

    def __init__(self) -> None:
        super().__init__()
        self.data: bytearray = bytearray()
        self.count: int = 0
        self.size: int = LISTPACK_HEADER
        self.large: bytes | None = None
        self.compressed: bytes | None = None
        self.raw_length: int = 0  # length of `data` before it was compressed
        self.front: list[bytes] | None = None
        self.back: list[bytes] | None = None

    def pack_ends(self) -> None:
        """Pack the elements of `front` and `back` into `data`."""
        front = self.front
        if front is not None:
            self.front = None
            front.reverse()
            self.data[0:0] = pack_entries(front)
        back = self.back
        if back is not None:
            self.back = None
            self.data += pack_entries(back)

    def raw(self, compressor: Compressor | None) -> bytes:
        """The packed entries, for reading."""
        compressed = self.compressed
        if compressed is not None:
            assert compressor is not None
            return compressor.decompress(compressed, self.raw_length)
        self.pack_ends()
        return bytes(self.data)

    def compress(self, compressor: Compressor) -> None:
        """Compress the block if that saves memory."""
        self.pack_ends()
        if self.compressed is not None or self.large is not None or len(self.data) < MIN_COMPRESSED:
            return
        compressed = compressor.compress(bytes(self.data))
        if compressed is not None and len(compressed) + MIN_IMPROVEMENT <= len(self.data):
            self.compressed = compressed
            self.raw_length = len(self.data)
            self.data = bytearray()

    def decompress(self, compressor: Compressor | None) -> None:
        """Decompress the block; required before any change inside."""
        if self.guards is not None:
            self.tell_guards()
        self.pack_ends()
        if self.compressed is not None:
            self.data = bytearray(self.raw(compressor))
            self.compressed = None

    def shrink_to_fit(self) -> None:
        """Release memory that was reserved for growth."""
        self.pack_ends()
        self.data = bytearray(self.data)

    def append(self, element: bytes) -> None:
        if self.guards is not None:
            self.tell_guards()
        self.count += 1
        self.size += listpack_size(element)
        back = self.back
        if back is not None:
            if len(back) >= LOOSE:
                self.data += pack_entries(back)
                back.clear()
            back.append(element)
        elif self.count > LOOSE:
            self.back = [element]
        else:
            self.data += pack_entry(element)

    def prepend(self, element: bytes) -> None:
        if self.guards is not None:
            self.tell_guards()
        self.count += 1
        self.size += listpack_size(element)
        front = self.front
        if front is not None:
            if len(front) >= LOOSE:
                front.reverse()
                self.data[0:0] = pack_entries(front)
                front.clear()
            front.append(element)
        elif self.count > LOOSE:
            self.front = [element]
        else:
            self.data[0:0] = pack_entry(element)

    def pop_last(self) -> bytes:
        if self.guards is not None:
            self.tell_guards()
        large = self.large
        if large is not None:
            self.count = 0
            return large
        back = self.back
        element = back.pop() if back is not None and len(back) > 0 else self._unpack_last()
        self.count -= 1
        self.size -= listpack_size(element)
        return element

    def _unpack_last(self) -> bytes:
        """Remove and return the last element of `data`; in a larger block, also move some elements to `back`."""
        if self.front is not None:
            self.pack_ends()
        raw = bytes(self.data)
        taken = LOOSE if self.count > LOOSE else 1
        offset = skip_backward(raw, len(raw), taken)
        found: list[bytes] = []
        unpack_entries(found, raw, offset, taken)
        del self.data[offset:]
        element = found.pop()
        self.back = found if len(found) > 0 else None
        return element

    def pop_first(self) -> bytes:
        if self.guards is not None:
            self.tell_guards()
        large = self.large
        if large is not None:
            self.count = 0
            return large
        front = self.front
        element = front.pop() if front is not None and len(front) > 0 else self._unpack_first()
        self.count -= 1
        self.size -= listpack_size(element)
        return element

    def _unpack_first(self) -> bytes:
        """Remove and return the first element of `data`; in a larger block, also move some elements to `front`."""
        if self.back is not None:
            self.pack_ends()
        taken = LOOSE if self.count > LOOSE else 1
        found: list[bytes] = []
        offset = unpack_entries(found, self.data, 0, taken)
        if self.count > 1:  # otherwise the list drops this block
            del self.data[:offset]
        found.reverse()
        element = found.pop()
        self.front = found if len(found) > 0 else None
        return element

    def get(self, compressor: Compressor | None, index: int) -> bytes:
        large = self.large
        if large is not None:
            return large
        raw = self.raw(compressor)
        found: list[bytes] = []
        unpack_entries(found, raw, offset_of(raw, index, self.count), 1)
        return found[0]

    def reply_into(self, out: list[bytes], compressor: Compressor | None, index: int, count: int) -> None:
        """Append entries `index` to `index + count - 1` to `out`, encoded for a reply, in pieces."""
        large = self.large
        if large is not None:
            append_bulk(out, large)
            return
        self.pack_ends()
        raw = self.data if self.compressed is None else self.raw(compressor)
        out.append(encode_entries(raw, index, count))

    def read_into(self, out: list[bytes], compressor: Compressor | None, index: int, count: int) -> None:
        """Append entries `index` to `index + count - 1` to `out`."""
        large = self.large
        if large is not None:
            out.append(large)
            return
        if index == 0 and self.compressed is None:
            self.pack_ends()
            unpack_entries(out, self.data, 0, count)
        else:
            raw = self.raw(compressor)
            unpack_entries(out, raw, offset_of(raw, index, self.count), count)

    def matches(self, compressor: Compressor | None, element: bytes, needle: bytes) -> list[int]:
        """The indexes of entries that equal `element`, ascending; `needle` is its packed form."""
        large = self.large
        if large is not None:
            return [0] if large == element else []
        raw = self.raw(compressor)
        found: list[int] = []
        index = offset = 0
        hit = raw.find(needle)
        while hit >= 0:
            while offset < hit:
                offset = skip_forward(raw, offset, 1)
                index += 1
            if offset == hit:  # otherwise the bytes are inside other entries
                found.append(index)
            hit = raw.find(needle, hit + len(needle) if offset == hit else offset)
        return found

    def drop(self, indexes: list[int]) -> None:
        """Remove the entries at these ascending indexes, possibly all; the block must not be compressed."""
        if len(indexes) == self.count:  # the list drops this block
            self.count = 0
            return
        if len(indexes) == 1:
            self.delete(indexes[0], 1)
            return
        entries: list[bytes] = []
        unpack_entries(entries, bytes(self.data), 0, self.count)
        for index in reversed(indexes):
            del entries[index]
        self.rebuild(entries)

    def insert(self, index: int, element: bytes) -> None:
        """Insert `element` before entry `index`; the block must not be compressed."""
        offset = offset_of(bytes(self.data), index, self.count)
        self.data[offset:offset] = pack_entry(element)
        self.count += 1
        self.size += listpack_size(element)

    def replace(self, index: int, element: bytes) -> None:
        """Replace entry `index`; the block must not be compressed or be a single large element."""
        raw = bytes(self.data)
        found: list[bytes] = []
        start = offset_of(raw, index, self.count)
        end = unpack_entries(found, raw, start, 1)
        self.data[start:end] = pack_entry(element)
        self.size += listpack_size(element) - listpack_size(found[0])

    def delete(self, index: int, count: int) -> None:
        """Remove `count` entries from `index` on, but not all entries; the block must not be compressed."""
        raw = bytes(self.data)
        gone: list[bytes] = []
        start = offset_of(raw, index, self.count)
        end = unpack_entries(gone, raw, start, count)
        del self.data[start:end]
        self.count -= count
        for element in gone:
            self.size -= listpack_size(element)

    def split(self, index: int) -> Block:
        """Move the entries from `index` on to a new block and return it; the block must not be compressed."""
        raw = bytes(self.data)
        offset = offset_of(raw, index, self.count)
        upper = Block()
        upper.fill(raw[offset:], self.count - index)
        self.data = bytearray(raw[:offset])
        self.count = index
        self.size -= upper.size - LISTPACK_HEADER
        return upper

    def fill(self, raw: bytes, count: int) -> None:
        """Replace the contents with these packed entries."""
        self.data = bytearray(raw)
        self.count = count
        self.size = LISTPACK_HEADER
        entries: list[bytes] = []
        unpack_entries(entries, raw, 0, count)
        for element in entries:
            self.size += listpack_size(element)

    def merge(self, after: Block) -> None:
        """Append the entries of the next block; neither may be compressed."""
        self.data += after.data
        self.count += after.count
        self.size += after.size - LISTPACK_HEADER

    def rebuild(self, entries: list[bytes]) -> None:
        """Replace the contents with these entries."""
        self.data = bytearray(pack_entries(entries))
        self.count = len(entries)
        self.size = LISTPACK_HEADER
        for element in entries:
            self.size += listpack_size(element)

    def copy(self) -> Block:
        self.pack_ends()
        twin = Block()
        twin.data = bytearray(self.data)
        twin.count = self.count
        twin.size = self.size
        twin.large = self.large
        twin.compressed = self.compressed
        twin.raw_length = self.raw_length
        return twin

    def stored_bytes(self) -> int:
        """Bytes used for the elements, without the object itself."""
        large = self.large
        if large is not None:
            return len(large)
        compressed = self.compressed
        if compressed is not None:
            return len(compressed)
        return self.size

    def _check(self, compressor: Compressor | None) -> None:
        large = self.large
        if large is not None:
            assert self.count == 1 and not self.data and self.compressed is None and self.size == len(large)
            return
        raw = self.raw(compressor)
        entries: list[bytes] = []
        assert self.count > 0
        assert unpack_entries(entries, raw, 0, self.count) == len(raw) == skip_forward(raw, 0, self.count)
        assert offset_of(raw, self.count - 1, self.count) == len(raw) - len(pack_entry(entries[-1]))
        assert self.size == LISTPACK_HEADER + sum(listpack_size(element) for element in entries)
        assert self.compressed is None or (not self.data and self.raw_length == len(raw))


def single(element: bytes, large: bool) -> Block:
    """Make a block of one element."""
    block = Block()
    if large:
        block.large = element
        block.count = 1
        block.size = len(element)
    else:
        block.append(element)
    return block


class NodeInfo:
    """A node as DEBUG describes it: entries, listpack bytes, stored bytes, and how it is stored."""

    def __init__(self, block: Block) -> None:
        self.count: Final[int] = block.count
        self.size: Final[int] = block.size
        self.stored: Final[int] = block.stored_bytes()
        self.plain: Final[bool] = block.large is not None
        self.compressed: Final[bool] = block.compressed is not None
