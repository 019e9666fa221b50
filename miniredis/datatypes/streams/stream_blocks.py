"""One node of a stream: up to `stream-node-max-entries` entries, with IDs relative to that of the first one.

stream_entries.py describes the format of an entry.  A deleted entry is only marked, as in Redis; `skipped` is the
number of bytes at the start that contain only deleted entries and are not read.
"""

from typing import Final, cast

from mypy_extensions import mypyc_attr

from miniredis.datatypes.collector import untrack
from miniredis.datatypes.packed_entries import LISTPACK_HEADER, listpack_integer_size, listpack_size
from miniredis.datatypes.paging.queues import STUB_BYTES
from miniredis.datatypes.paging.stubs import Extent, QueueBlock
from miniredis.datatypes.streams.stream_entries import DELETED, SAME_FIELDS, append_entry, decode_entries
from miniredis.datatypes.streams.stream_ids import SEQ_BITS, SEQ_MAX, format_id, make_id

#: The memory of a block with its IDs and its items in lists, without the texts.
BLOCK_BYTES: Final = 280
#: The memory of a list of fields, without the fields.
FIELDS_BYTES: Final = 64
#: The memory of each field, without its text.
FIELD_BYTES: Final = 48
_NO_FIELDS: Final[list[bytes]] = []
_NO_DATA: Final = bytearray()


def read_varint(raw: bytes, offset: int) -> tuple[int, int]:
    """Decode the number at `offset`; return it and the offset after it."""
    byte = raw[offset]
    offset += 1
    if byte < 128:
        return byte, offset
    number = byte & 127
    shift = 7
    while True:
        byte = raw[offset]
        offset += 1
        number |= (byte & 127) << shift
        if byte < 128:
            return number, offset
        shift += 7


@mypyc_attr(acyclic=True)
class StreamEntry:
    """An entry that was read: its ID, and its fields and values, alternating."""

    def __init__(self, entry_id: int, items: list[bytes], is_deleted: bool) -> None:
        self.id: Final[int] = entry_id
        self.items: Final[list[bytes]] = items
        self.is_deleted: Final[bool] = is_deleted


@mypyc_attr(acyclic=True)
class StreamBlock(QueueBlock):
    """Entries in the order of their IDs; `master_id` and `fields` are those of the first one."""

    def __init__(self, master_id: int, fields: list[bytes]) -> None:
        super().__init__()
        self.master_id: int = master_id
        self._master_ms: Final[int] = master_id >> SEQ_BITS
        self.fields: list[bytes] = fields
        untrack(fields)
        self.data: bytearray = bytearray()
        self.skipped: int = 0
        self.count: int = 0
        self.deleted: int = 0
        self.last_id: int = master_id
        size = LISTPACK_HEADER + listpack_integer_size(len(fields)) + 2
        for field in fields:
            size += listpack_size(field)
        self._size: int = size
        self._field_bytes: int = FIELDS_BYTES + FIELD_BYTES * len(fields) + size

    def share_fields(self, other: StreamBlock) -> None:
        """Use the list of fields of another block if it is equal."""
        if self.fields == other.fields:
            self.fields = other.fields
            self._field_bytes = 0

    def memory(self) -> int:
        return BLOCK_BYTES + self._field_bytes + len(self.data)

    def stored_bytes(self) -> int:
        return len(self.data)

    def listpack_bytes(self) -> int:
        """The size that Redis's listpack of the same entries would have."""
        return self._size + listpack_integer_size(self.count) + listpack_integer_size(self.deleted)

    def append(self, entry_id: int, items: list[bytes]) -> None:
        """Append an entry; its ID must be greater than the last one."""
        if self.guards is not None:
            self.tell_guards()
        self._size += append_entry(self.data, self.master_id, entry_id, self.fields, items)
        self.count += 1
        self.last_id = entry_id

    def _header(self, raw: bytes, offset: int) -> tuple[int, int, int]:
        """The ID of the entry at `offset`, and the offsets at which its body begins and ends."""
        ms_delta, offset = read_varint(raw, offset + 1)
        seq, offset = read_varint(raw, offset)
        length, offset = read_varint(raw, offset)
        if ms_delta == 0:
            return self.master_id + seq, offset, offset + length
        return make_id(self._master_ms + ms_delta, seq), offset, offset + length

    def _offset_of(self, raw: bytes, entry_id: int) -> int:
        """The offset of the first entry from an ID on.  Compares the stored parts, because computing IDs is slow."""
        wanted_ms = (entry_id >> SEQ_BITS) - self._master_ms
        wanted_seq = entry_id - self.master_id if wanted_ms == 0 else entry_id & SEQ_MAX
        offset = self.skipped
        while offset < len(raw):
            ms_delta, at = read_varint(raw, offset + 1)
            seq, at = read_varint(raw, at)
            if ms_delta > wanted_ms or (ms_delta == wanted_ms and seq >= wanted_seq):
                break
            length, at = read_varint(raw, at)
            offset = at + length
        return offset

    def _items(self, raw: bytes, flags: int, offset: int, end: int) -> list[bytes]:
        items: list[bytes] = []
        if flags & SAME_FIELDS:
            for field in self.fields:
                length, offset = read_varint(raw, offset)
                items.append(field)
                items.append(raw[offset : offset + length])
                offset += length
        else:
            _, offset = read_varint(raw, offset)
            while offset < end:
                length, offset = read_varint(raw, offset)
                items.append(raw[offset : offset + length])
                offset += length
        return items

    def read_into(self, out: list[StreamEntry], start: int, end: int, limit: int) -> None:
        """Append the entries with IDs from `start` to `end` that are not deleted to `out`, at most `limit` of them."""
        if start > self.last_id or end < self.master_id:
            return
        if decode_entries is not None:
            most = min(limit, self.count)
            flat = decode_entries(self.data, self.skipped, self.master_id, self.fields, max(start, 0), end, most)
            for at in range(0, len(flat), 2):
                out.append(StreamEntry(cast(int, flat[at]), cast("list[bytes]", flat[at + 1]), is_deleted=False))
            return
        raw = bytes(self.data)
        offset = self._offset_of(raw, start)
        size = len(raw)
        while offset < size and limit > 0:
            flags = raw[offset]
            entry_id, body, offset = self._header(raw, offset)
            if flags & DELETED:
                continue
            if entry_id > end:
                return
            out.append(StreamEntry(entry_id, self._items(raw, flags, body, offset), is_deleted=False))
            limit -= 1

    def read_backwards_into(self, out: list[StreamEntry], start: int, end: int, limit: int) -> None:
        """As `read_into`, but in descending order, from `end` to `start`."""
        raw = bytes(self.data)
        places: list[int] = []
        offset = self.skipped
        size = len(raw)
        while offset < size:
            place = offset
            entry_id, _, offset = self._header(raw, offset)
            if entry_id > end:
                break
            if entry_id >= start and not raw[place] & DELETED:
                places.append(place)
        places.reverse()
        for place in places[:limit]:
            entry_id, body, body_end = self._header(raw, place)
            out.append(StreamEntry(entry_id, self._items(raw, raw[place], body, body_end), is_deleted=False))

    def all_entries(self) -> list[StreamEntry]:
        """All entries, including deleted ones."""
        raw = bytes(self.data)
        found: list[StreamEntry] = []
        offset = 0
        while offset < len(raw):
            flags = raw[offset]
            entry_id, body, offset = self._header(raw, offset)
            found.append(StreamEntry(entry_id, self._items(raw, flags, body, offset), flags & DELETED != 0))
        return found

    def living(self) -> list[tuple[int, int]]:
        """The IDs of entries that are not deleted, and the offsets of their data."""
        raw = bytes(self.data)
        found: list[tuple[int, int]] = []
        offset = self.skipped
        while offset < len(raw):
            place = offset
            entry_id, _, offset = self._header(raw, offset)
            if not raw[place] & DELETED:
                found.append((entry_id, place))
        return found

    def first_living(self) -> int:
        """The ID of the first entry that is not deleted, or -1."""
        raw = bytes(self.data)
        offset = self.skipped
        while offset < len(raw):
            if not raw[offset] & DELETED:
                return self._header(raw, offset)[0]
            offset = self._header(raw, offset)[2]
            self.skipped = offset
        return -1

    def mark_deleted(self, entry_id: int) -> bool:
        """Mark an entry as deleted; False if it does not exist or was deleted already."""
        raw = bytes(self.data)
        place = self._offset_of(raw, entry_id)
        if place == len(raw) or raw[place] & DELETED or self._header(raw, place)[0] != entry_id:
            return False
        self.mark_place_deleted(place)
        return True

    def mark_place_deleted(self, place: int) -> None:
        """Mark the entry at offset `place` as deleted."""
        if self.guards is not None:
            self.tell_guards()
        self.data[place] = self.data[place] | DELETED
        self.count -= 1
        self.deleted += 1

    def trim(self, min_id: int, most: int) -> int:
        """Delete entries with IDs below `min_id` from the start, at most `most`; return the number deleted."""
        raw = bytes(self.data)
        gone = 0
        while self.skipped < len(raw) and gone < most:
            place = self.skipped
            entry_id, _, end = self._header(raw, place)
            if not raw[place] & DELETED:
                if entry_id >= min_id:
                    break
                self.mark_place_deleted(place)
                gone += 1
            self.skipped = end
        return gone

    def shrink_to_fit(self) -> None:
        """Release memory that was reserved for growth."""
        self.data = bytearray(self.data)

    def load(self, data: bytearray, counts: tuple[int, int], last_id: int, size: int) -> None:
        """Load entries, existing and deleted ones, whose listpack has `size` bytes."""
        self.data = data
        self.count, self.deleted = counts
        self.last_id = last_id
        self._size = size - listpack_integer_size(self.count) - listpack_integer_size(self.deleted)

    def copy(self) -> StreamBlock:
        twin = StreamBlock(self.master_id, self.fields)
        twin.data = bytearray(self.data)
        twin.skipped = self.skipped
        twin.count = self.count
        twin.deleted = self.deleted
        twin.last_id = self.last_id
        twin._size = self._size
        twin._field_bytes = self._field_bytes
        return twin

    def item_count(self) -> int:
        return self.count

    def new_stub(self, extent: Extent, blocks: list[QueueBlock]) -> QueueBlock:
        extent.master_id, extent.last_id = self.master_id, cast(StreamBlock, blocks[extent.end - 1]).last_id
        at = extent.first
        while extent.first_id < 0 and at < extent.end:
            block = cast(StreamBlock, blocks[at])
            extent.first_id = block.first_living()
            at += 1
        return StreamStub(extent)

    def _check(self) -> None:
        entries = self.all_entries()
        twin = StreamBlock(self.master_id, self.fields)
        for entry in entries:
            assert twin.count == 0 or entry.id > twin.last_id
            twin.append(entry.id, entry.items)
        assert twin._size == self._size and twin.last_id == self.last_id >= self.master_id
        assert self.deleted == sum(entry.is_deleted for entry in entries)
        assert self.count == len(entries) - self.deleted
        living = self.first_living()
        assert living == next((entry.id for entry in entries if not entry.is_deleted), -1)


@mypyc_attr(acyclic=True)
class StreamStub(StreamBlock):
    """Stands for blocks on disk.  It has their IDs and their count of entries, but no entries."""

    def __init__(self, extent: Extent) -> None:
        super().__init__(extent.master_id, _NO_FIELDS)
        self.data = _NO_DATA
        self.stored = extent
        self.count = extent.count
        self.last_id = extent.last_id

    def extent(self) -> Extent | None:
        return self.stored

    def memory(self) -> int:
        return STUB_BYTES

    def listpack_bytes(self) -> int:
        return self.stored.size

    def first_living(self) -> int:
        return self.stored.first_id

    def copy(self) -> StreamBlock:
        return self

    def describe(self, index: int) -> str:
        return f"the entries {format_id(self.master_id).decode()} to {format_id(self.last_id).decode()}"

    def index_in(self, blocks: list[QueueBlock], entry_id: int) -> int:
        """The index in `blocks` of the stub's last block that begins at or before an ID, or else of its first block.

        `blocks` are all blocks of the stub's page.
        """
        low, high = int(self.stored.first), int(self.stored.end)
        while high - low > 1:
            middle = (low + high) // 2
            if cast(StreamBlock, blocks[middle]).master_id <= entry_id:
                low = middle
            else:
                high = middle
        return low

    def _check(self) -> None:
        assert self.master_id <= self.last_id and (self.count > 0) == (self.first_living() >= 0)
