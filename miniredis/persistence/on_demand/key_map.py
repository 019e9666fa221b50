"""The key map: a file that tells in which part of an RDB file a key is.

    header      MAGIC, CRC32 of the tables, size and fingerprint of the RDB file, size and CRC32 of its head,
                lengths of the three tables
    databases   for each number from 0 on: its keys
    ranges      offset, size, CRC32, database, keys             some dozen whole keys of the RDB file
    buckets     offset, size, CRC32                             of the entries whose hash leads to this bucket
    entries     CRC32 of a key's name, number of its range      one for each key

The *head* is what precedes the keys: aux fields and functions.  Opening the map reads all but the entries, about half a
byte for each key; a lookup reads one bucket.  Each part is checked before it is used.  Numbers are little-endian.

The hash ignores the database, so a lookup finds a name in all of them, as MOVE and COPY need it.  It is not Python's
hash, which differs between processes.  Names with equal hashes only cause needless loading.
"""

from __future__ import annotations

from binascii import crc32
from collections.abc import Callable
from struct import Struct
from typing import Final, NamedTuple

from miniredis.formats.errors import FormatError

MAGIC: Final = b"miniredis keys 1"
KEYS_A_BUCKET: Final = 1024
_CHECKSUM: Final = Struct("<I")
_HEADER: Final = Struct("<QIQIIII")
_COUNT: Final = Struct("<Q")
_RANGE: Final = Struct("<QQIIH")
_BUCKET: Final = Struct("<QQI")
_ENTRY: Final = Struct("<II")
_HEADER_START: Final = len(MAGIC) + _CHECKSUM.size
_TABLES_START: Final = _HEADER_START + _HEADER.size

#: Returns the bytes of a file for an offset and a size; fewer at its end.
Read = Callable[[int, int], bytes]


class Range(NamedTuple):
    """Consecutive keys of one database in the RDB file."""

    offset: int
    size: int
    crc: int
    database: int
    keys: int


class KeyMapWriter:
    """Collects the ranges of an RDB file in order.  `expected_keys` only chooses the number of buckets."""

    def __init__(self, expected_keys: int) -> None:
        self._counts: list[int] = []
        self._ranges = bytearray()
        self._buckets = [bytearray() for _ in range(expected_keys // KEYS_A_BUCKET + 1)]

    def add(self, offset: int, data: bytes, database: int, keys: list[bytes]) -> None:
        """Add the range whose bytes are `data`."""
        number = len(self._ranges) // _RANGE.size
        self._ranges += _RANGE.pack(offset, len(data), crc32(data), database, len(keys))
        self._counts += [0] * (database + 1 - len(self._counts))
        self._counts[database] += len(keys)
        buckets, count, pack = self._buckets, len(self._buckets), _ENTRY.pack
        for key_hash in map(crc32, keys):
            buckets[key_hash % count] += pack(key_hash, number)

    def finish(self, size: int, fingerprint: int, head: bytes) -> bytes:
        """The map of the RDB file with this size, fingerprint and head."""
        lengths = len(self._counts), len(self._ranges) // _RANGE.size, len(self._buckets)
        tables = bytearray(_HEADER.pack(size, fingerprint, len(head), crc32(head), *lengths))
        tables += b"".join(map(_COUNT.pack, self._counts)) + self._ranges
        offset = _HEADER_START + len(tables) + len(self._buckets) * _BUCKET.size
        for bucket in self._buckets:
            tables += _BUCKET.pack(offset, len(bucket), crc32(bucket))
            offset += len(bucket)
        return b"".join([MAGIC, _CHECKSUM.pack(crc32(tables)), tables, *self._buckets])


class KeyMap:
    """Reads a map of `size` bytes.  Raises FormatError if a part is damaged, and what `read` raises."""

    def __init__(self, read: Read, size: int) -> None:
        self._read = read
        self._size = size
        header = read(0, _TABLES_START)
        if len(header) < _TABLES_START or not header.startswith(MAGIC):
            raise FormatError("it is no key map of this version")
        fields: tuple[int, ...] = _HEADER.unpack_from(header, _HEADER_START)
        self.rdb_size, self.fingerprint, self.head_size, self.head_crc, databases, self.ranges, self._buckets = fields
        self._ranges_start = databases * _COUNT.size
        self._buckets_start = self._ranges_start + self.ranges * _RANGE.size
        tables_size = self._buckets_start + self._buckets * _BUCKET.size
        if self._buckets == 0 or _TABLES_START + tables_size > size:
            raise FormatError("it is incomplete")
        self._tables = read(_TABLES_START, tables_size)
        if crc32(self._tables, crc32(header[_HEADER_START:])) != _CHECKSUM.unpack_from(header, len(MAGIC))[0]:
            raise FormatError("its checksum is wrong")
        #: The number of keys in each database.
        self.counts: list[int] = [count for (count,) in _COUNT.iter_unpack(self._tables[: self._ranges_start])]

    def range(self, number: int) -> Range:
        return Range._make(_RANGE.unpack_from(self._tables, self._ranges_start + number * _RANGE.size))

    def ranges_of(self, key: bytes) -> list[int]:
        """The numbers of the ranges that may have this key."""
        key_hash = crc32(key)
        place = self._buckets_start + key_hash % self._buckets * _BUCKET.size
        offset, size, crc = _BUCKET.unpack_from(self._tables, place)
        entries = self._read(offset, size) if offset + size <= self._size else b""
        if len(entries) != size or crc32(entries) != crc:
            raise FormatError("the checksum of a bucket is wrong")
        wanted = _CHECKSUM.pack(key_hash)
        found = []
        at = entries.find(wanted)
        while at >= 0:
            if at % _ENTRY.size == 0:
                found.append(_ENTRY.unpack_from(entries, at)[1])
            at = entries.find(wanted, at + 1)
        return found
