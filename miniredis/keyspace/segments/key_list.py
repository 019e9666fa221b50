"""The key list of a segment: a side file with all that a start needs, so that it reads no value.

    header    database, size of the segment, bytes and weight of all values, lengths of the next three parts
    kinds     one line for each (kinds.py)
    blocks    end in the segment, CRC64 of the block, end of its entries, number of the next record
    states    a byte for each record: DELETION, or FIRST_KIND plus the number of its kind
    entries   flags: 1 | length of the key: 4 | location: 16 | [expiry: 8] | [stamp: 8] | [due: 8] | key

    location  kind: 1 | offset: 4 | size: 5 | checksum: 4 | weight: 2

A location describes the bytes of a value within its command.  The *weight* is the memory of the key when it is loaded.
A page has no weight, except that of a base for patches: that may have the weight of its value.
With HAS_PAGES, the key is preceded by its length (4) and followed by `Entry.pages`; all three count as the key.
Numbers are little-endian.  native/store/key_lists.h reads and writes entries too.
"""

from struct import Struct
from struct import error as struct_error
from typing import Final

from mypy_extensions import i64

from miniredis.formats.errors import FormatError
from miniredis.formats.side_files import content_end, framed
from miniredis.keyspace.segments.kinds import PLAIN_STRING, Kind

MAGIC: Final = b"miniredis key list 1\n"
#: The magic of a key list with retimings.  A reader without them must not take it for a usual one.
RETIMINGS_MAGIC: Final = b"miniredis key list 2\n"
#: The magic of a key list with heads or pages.
PAGES_MAGIC: Final = b"miniredis key list 3\n"

# The flags of an entry.
HAS_EXPIRY: Final = 1
HAS_TIME: Final = 2  # its stamp is the time of the last use
HAS_COUNTER: Final = 4  # its stamp is a counter of uses
HAS_DUE: Final = 8  # fields or members expire, the first one at the time `due`
IS_INDEXED: Final = 16  # the value belongs in the `key_index` of its database
IS_DELETION: Final = 32
HAS_PAGES: Final = 64  # a head (heads.py), or a page
IS_RETIMING: Final = 128  # only the expiry changes (expiries.py)

# The states of a record.  A file has only DELETION and the states from FIRST_KIND on.
DEAD: Final = 0
CHANGED: Final = 1
DELETION: Final = 2
FIRST_KIND: Final = 3

MAX_RECORDS: Final = 1 << 16
MAX_KINDS: Final = 256 - FIRST_KIND
LOCATION_BYTES: Final = 16
CHECKSUM_MASK: Final = 0xFFFFFFFF
_HEAD_BYTES: Final = 5
_WEIGHT_BITS: Final = 11
_HEADER: Final = Struct("<IQQQIII")
_BLOCK: Final = Struct("<QQQI")
_pack_entry: Final = Struct("<BIBIIBIH").pack
_pack_time: Final = Struct("<q").pack


def number_at(data: bytes, at: i64) -> i64:
    """Read a little-endian number of four bytes."""
    return i64(data[at]) | i64(data[at + 1]) << 8 | i64(data[at + 2]) << 16 | i64(data[at + 3]) << 24


# The next four functions read the location that begins at an index of `data`.


def offset_at(data: bytes, at: i64) -> i64:
    return number_at(data, at + 1)


def size_at(data: bytes, at: i64) -> i64:
    return number_at(data, at + 5) | i64(data[at + 9]) << 32


def checksum_at(data: bytes, at: i64) -> i64:
    return number_at(data, at + 10)


def weight_at(data: bytes, at: i64) -> i64:
    """Read the weight, which is stored as a mantissa of 11 bits and an exponent of 5 bits."""
    high: i64 = data[at + 15]
    return (i64(data[at + 14]) | (high & 7) << 8) << (high >> 3)


class Entry:
    """The description of one record in a key list.  A time or a stamp is -1 if the record has none."""

    def __init__(self, key: bytes, flags: i64) -> None:
        self.key = key
        self.flags = flags
        self.kind: Kind = PLAIN_STRING
        self.expiry_ms: int = -1
        self.stamp: int = -1
        self.due_ms: int = -1
        #: The offset of the value in its segment.  For a deletion, it is the number of the newest segment that has an
        #: earlier record of the key.
        self.offset: i64 = 0
        self.size: i64 = 0
        self.checksum: i64 = 0
        self.weight: i64 = 0
        #: The text of a head, or the summary of a page of blocks.
        self.pages: bytes = b""
        #: The encoded location.  Set when the entry is read from a key list.
        self.location: bytes = b""
        #: The offset of the next entry.  Set when the entry is read from a key list.
        self.end: i64 = 0

    def set_expiry(self, at_ms: int) -> None:
        self.flags = self.flags & ~HAS_EXPIRY if at_ms < 0 else self.flags | HAS_EXPIRY
        self.expiry_ms = at_ms or 1  # for RESTORE, 0 means never


class Block:
    """A run of records with one checksum.  It has the ranges of their bytes, their entries and their numbers."""

    def __init__(self, before: tuple[int, ...], row: tuple[int, ...], entries_start: int) -> None:
        self.start: int = before[0]
        self.end: int = row[0]
        self.crc: int = row[1]
        self.entries_start: int = entries_start + before[2]
        self.entries_end: int = entries_start + row[2]
        self.first: int = before[3]
        self.after: int = row[3]


class KeyListWriter:
    """Builds a key list.  Call `add` for each record and `end_block` after each block, in the order of the segment."""

    def __init__(self) -> None:
        self.records: i64 = 0
        self._kinds: dict[bytes, int] = {}
        self._states = bytearray()
        self._parts: list[bytes] = []
        self._entries = bytearray()
        self._blocks: list[bytes] = []
        self._size: int = 0
        self._value_bytes: i64 = 0
        self._weight: i64 = 0
        self._flags: i64 = 0

    def is_full(self) -> bool:
        return self.records >= MAX_RECORDS or len(self._kinds) >= MAX_KINDS

    def add(self, entry: Entry) -> None:
        kind = self._kinds.setdefault(entry.kind.line, len(self._kinds))
        flags, size, weight, parts = entry.flags, entry.size, entry.weight, self._parts
        exponent: i64 = 0
        while weight >> _WEIGHT_BITS:
            weight >>= 1
            exponent += 1
        packed = weight | exponent << _WEIGHT_BITS
        low = size & CHECKSUM_MASK
        key = len(entry.key).to_bytes(4, "little") + entry.key + entry.pages if flags & HAS_PAGES else entry.key
        self._flags |= flags
        parts.append(_pack_entry(flags, len(key), kind, entry.offset, low, size >> 32, entry.checksum, packed))
        if flags & HAS_EXPIRY:
            parts.append(_pack_time(entry.expiry_ms))
        if flags & (HAS_TIME | HAS_COUNTER):
            parts.append(_pack_time(entry.stamp))
        if flags & HAS_DUE:
            parts.append(_pack_time(entry.due_ms))
        parts.append(key)
        self._states.append(DELETION if flags & IS_DELETION else FIRST_KIND + kind)
        self.records += 1
        self._value_bytes += size
        self._weight += weight << exponent

    def kind_of_strings(self) -> int:
        """The number of the kind of plain strings.  If the list lacks that kind, the number that the next kind gets."""
        return self._kinds.get(PLAIN_STRING.line, len(self._kinds))

    def add_strings(self, entries: bytes, count: int, value_bytes: int, weight: int) -> None:
        """Add the entries that `Table.write_strings` has encoded."""
        kind = self._kinds.setdefault(PLAIN_STRING.line, len(self._kinds))
        self._parts.append(entries)
        self._states.extend(bytes([FIRST_KIND + kind]) * count)
        self.records += count
        self._value_bytes += value_bytes
        self._weight += weight

    def end_block(self, end: int, crc: int) -> None:
        self._entries.extend(b"".join(self._parts))
        self._parts = []
        self._size = end
        self._blocks.append(_BLOCK.pack(end, crc, len(self._entries), self.records))

    def finish(self, database: int) -> bytes:
        kinds, blocks = b"\n".join(list(self._kinds)), b"".join(self._blocks)
        header = _HEADER.pack(
            database, self._size, self._value_bytes, self._weight, len(kinds), len(blocks), self.records
        )
        magic = PAGES_MAGIC if self._flags & HAS_PAGES else RETIMINGS_MAGIC if self._flags & IS_RETIMING else MAGIC
        return framed(magic, b"".join([header, kinds, blocks, bytes(self._states), bytes(self._entries)]))


def _entries_end(data: bytes) -> int:
    return max([content_end(magic, data) for magic in (MAGIC, RETIMINGS_MAGIC, PAGES_MAGIC)])


def segment_size(data: bytes) -> int:
    """The size of the segment that a key list describes; -1 if the list is damaged."""
    return int(_HEADER.unpack_from(data, len(MAGIC))[1]) if _entries_end(data) >= len(MAGIC) + _HEADER.size else -1


class KeyList:
    """A parsed key list.  Raises FormatError unless `data` is the whole list of a segment with `size` bytes."""

    def __init__(self, data: bytes, size: int) -> None:
        self.data = data
        self.has_pages: bool = data.startswith(PAGES_MAGIC)
        self.entries_end: int = _entries_end(data)
        at = len(MAGIC) + _HEADER.size
        if self.entries_end < at:
            raise FormatError("it is missing, damaged or of another version")
        fields: tuple[int, ...] = _HEADER.unpack_from(data, len(MAGIC))
        if fields[1] != size:
            raise FormatError("it belongs to a segment of another size")
        self.database: int = fields[0]
        self.value_bytes: int = fields[2]
        self.weight: int = fields[3]
        self.kinds: list[Kind] = [Kind(line) for line in data[at : at + fields[4]].splitlines()]
        at += fields[4]
        self._blocks: bytes = data[at : at + fields[5]]
        at += fields[5]
        self.entries_start: int = at + fields[6]
        self.states: bytes = data[at : self.entries_start]

    def blocks(self) -> list[Block]:
        try:
            rows: list[tuple[int, ...]] = [(0, 0, 0, 0), *_BLOCK.iter_unpack(self._blocks)]
        except struct_error:
            raise FormatError("its blocks are incomplete") from None
        return [Block(rows[at - 1], rows[at], self.entries_start) for at in range(1, len(rows))]

    def entries(self, block: Block) -> list[Entry]:
        found: list[Entry] = []
        at: i64 = block.entries_start
        while at < block.entries_end:
            entry = self.entry_at(at)
            found.append(entry)
            at = entry.end
        return found

    def entry_at(self, start: i64) -> Entry:
        data = self.data
        flags: i64 = data[start]
        at = start + _HEAD_BYTES
        entry = Entry(b"", flags)
        entry.location = data[at : at + LOCATION_BYTES]
        entry.kind = self.kinds[data[at]]
        entry.offset, entry.size = offset_at(data, at), size_at(data, at)
        entry.checksum, entry.weight = checksum_at(data, at), weight_at(data, at)
        at += LOCATION_BYTES
        if flags & HAS_EXPIRY:
            entry.expiry_ms = self._time_at(at)
            at += 8
        if flags & (HAS_TIME | HAS_COUNTER):
            entry.stamp = self._time_at(at)
            at += 8
        if flags & HAS_DUE:
            entry.due_ms = self._time_at(at)
            at += 8
        entry.end = at + number_at(data, start + 1)
        key_end = entry.end
        if flags & HAS_PAGES:
            key_end = at + 4 + number_at(data, at)
            entry.pages = data[key_end : entry.end]
            at += 4
        entry.key = data[at:key_end]
        return entry

    def _time_at(self, at: i64) -> int:
        return int(number_at(self.data, at) | number_at(self.data, at + 4) << 32)
