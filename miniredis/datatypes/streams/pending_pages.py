"""A page of pending entries: rows in the order of their IDs, which can be searched without decoding the page.

A *record* is a row in 48 bytes: both halves of its ID and its four integers, all big-endian.  Most of these bytes are
equal in all records of a page.  So a page has its first record, and a *plane* for each position at which the records
differ, with that byte of every record:

    summary, newline | number of planes: 1 | their positions | first record | planes

The summary is `r`, the number of rows, the bytes of the rest, the first and the last ID, the oldest time of delivery,
and a mask of the owners.  The key list of the segment has it too.  lua/pages.lua also reads this format.
"""

from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Iterable
from struct import Struct, iter_unpack, unpack
from typing import Final

from miniredis.datatypes.paging.stubs import Extent, Page, PageSource, QueueBlock
from miniredis.datatypes.streams.id_maps import Row
from miniredis.datatypes.streams.stream_ids import SEQ_BITS, format_id

#: The most rows of a page.  A group with fewer pending entries gets no pages.
PAGE_ROWS: int = 4096
PENDING: Final = b"r"
ID_BYTES: Final = 16
RECORD_BYTES: Final = 48
#: The byte offsets of the owner, the time of delivery and the rank in a record.
OWNER_AT: Final = 16
TIME_AT: Final = 24
RANK_AT: Final = 40
#: The number of bits in a mask of owners.  Further consumers share these bits, which only costs needless reads.
MASK_BITS: Final = 2048
_pack_record: Final = Struct(">16sqqqq").pack
_unpack_record: Final = Struct(">16sqqqq").unpack


def page_rows() -> int:
    return PAGE_ROWS


def record_of(row: Row) -> bytes:
    """Encode a row that has its ID in front."""
    return _pack_record(row[0].to_bytes(ID_BYTES, "big"), row[1], row[2], row[3], row[4])


def row_of(record: bytes) -> Row:
    entry_id, owner, delivered_ms, deliveries, rank = _unpack_record(record)
    return int.from_bytes(entry_id, "big"), owner, delivered_ms, deliveries, rank


def cut(data: bytes, width: int) -> list[bytes]:
    return [data[at * width : (at + 1) * width] for at in range(len(data) // width)]


def mask_of(owners: Iterable[int]) -> int:
    mask = 0
    for owner in set(owners):
        mask |= 1 << owner % MASK_BITS
    return mask


class PendingBlock(QueueBlock):
    """The contents of a page; `data` is what follows its summary."""

    def __init__(self, data: bytes, count: int) -> None:
        super().__init__()
        self.count = count
        self._data = data
        self._positions: bytes = data[1 : 1 + data[0]]
        self._planes_at: int = 1 + data[0] + RECORD_BYTES
        self._first: bytes = data[1 + data[0] : self._planes_at]
        #: The cached result of `by_age`.
        self._order: array[int] | None = None
        #: The argument for which `_order` was computed.
        self._unranked: int = 0

    def listpack_bytes(self) -> int:
        return len(self._data) + 2 * self.count  # includes the two bytes for each row in `_order`

    def record(self, index: int) -> bytes:
        record, at = bytearray(self._first), self._planes_at + index
        for position in self._positions:
            record[position] = self._data[at]
            at += self.count
        return bytes(record)

    def fields(self, start: int, width: int) -> bytes:
        """The `width` bytes from the offset `start` of each record, joined."""
        return self._fields_of(start, width, 0, self.count)

    def _fields_of(self, start: int, width: int, first: int, end: int) -> bytes:
        found, at = bytearray(self._first[start : start + width] * (end - first)), self._planes_at
        for position in self._positions:
            if start <= position < start + width:
                found[position - start :: width] = self._data[at + first : at + end]
            at += self.count
        return bytes(found)

    def ids(self, first: int, end: int) -> list[int]:
        """The IDs of the rows from the index `first` to before `end`."""
        return [high << SEQ_BITS | low for high, low in iter_unpack(">QQ", self._fields_of(0, ID_BYTES, first, end))]

    def rows(self, first: int, end: int) -> list[Row]:
        return [row_of(each) for each in cut(self._fields_of(0, RECORD_BYTES, first, end), RECORD_BYTES)]

    def records(self) -> list[bytes]:
        return cut(self.fields(0, RECORD_BYTES), RECORD_BYTES)

    def column(self, start: int) -> tuple[int, ...]:
        """The integer at this position of each record."""
        return unpack(f">{self.count}q", self.fields(start, 8))

    def index_of(self, entry_id: int) -> int:
        """The number of rows with lower IDs."""
        wanted, low, high, at = entry_id.to_bytes(ID_BYTES, "big"), 0, self.count, self._planes_at
        plane = 0
        for position in range(ID_BYTES):
            byte = wanted[position]
            if plane < len(self._positions) and self._positions[plane] == position:
                low = bisect_left(self._data, byte, at + low, at + high) - at
                high = bisect_right(self._data, byte, at + low, at + high) - at
                plane, at = plane + 1, at + self.count
            elif byte != self._first[position]:
                return low if byte < self._first[position] else high
        return low

    def by_age(self, unranked: int) -> array[int]:
        """The indexes of the rows, longest idle first.  Ranks up to `unranked` count as equal."""
        if self._order is None or unranked != self._unranked:
            ranks = [max(rank, unranked) for rank in self.column(RANK_AT)]
            times = [max(time_ms, 0) for time_ms in self.column(TIME_AT)]
            order = sorted(range(self.count), key=ranks.__getitem__)
            self._order, self._unranked = array("H", sorted(order, key=times.__getitem__)), unranked
        return self._order


class PendingStub(QueueBlock):
    """A page with its summary."""

    def __init__(self, page: Page, summary: bytes) -> None:
        super().__init__()
        numbers = [int(each, 16) for each in summary[1:].split(b",")]
        stored = Extent(page, 0, 1, is_whole=True)
        stored.count, stored.size, stored.first_id, stored.last_id = numbers[0], numbers[1], numbers[2], numbers[3]
        self.stored = stored
        self.oldest_ms: int = numbers[4]
        self.owners: int = numbers[5]

    def extent(self) -> Extent:
        return self.stored

    def item_count(self) -> int:
        return self.stored.count

    def read_if_possible(self, keeps: bool) -> PendingBlock | None:
        blocks = self.stored.read_page(keeps)
        block = None if blocks is None else blocks[0]
        return block if isinstance(block, PendingBlock) else None

    def read(self, key: bytes, keeps: bool) -> PendingBlock:
        """Read the block of this page.  Raises UnreadableValue, whose message names `key`."""
        block = self.read_if_possible(keeps)
        if block is None:
            first, last = format_id(self.stored.first_id).decode(), format_id(self.stored.last_id).decode()
            raise self.stored.page.source.error(key, f"the pending entries {first} to {last}")
        return block


def new_page(records: bytes, source: PageSource) -> PendingStub:
    count = len(records) // RECORD_BYTES
    positions: list[int] = []
    planes: list[bytes] = []
    for position in range(RECORD_BYTES):
        plane = records[position::RECORD_BYTES]
        if plane != plane[:1] * count:
            positions.append(position)
            planes.append(plane)
    data = b"".join([bytes([len(positions), *positions]), records[:RECORD_BYTES], *planes])
    block = PendingBlock(data, count)
    numbers = [count, len(data), row_of(block.record(0))[0], row_of(block.record(count - 1))[0]]
    numbers += [min(block.column(TIME_AT)), mask_of(block.column(OWNER_AT))]
    summary = PENDING + ",".join([format(number, "x") for number in numbers]).encode()
    return PendingStub(source.add_bytes(PENDING, [summary + b"\n" + data]), summary)


def summary_in(page: bytes) -> bytes:
    return page[: page.find(b"\n")]


def decode_page(page: bytes) -> PendingBlock:
    return PendingBlock(page[page.find(b"\n") + 1 :], int(page[1 : page.find(b",")], 16))
