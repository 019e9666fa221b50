"""The text of a segment: commands that any Redis loads as an increment of the append-only file.

SELECT database
SET key string [PXAT time]  |  RESTORE key time payload REPLACE ABSTTL  |  DEL key       each is a *record*
PEXPIREAT key time  |  PERSIST key                                                       so is a retiming,
HSET heads key head, then SET key marker [PXAT time]  |  HSET pages name page            a head and a page
PING #CRC64:...                                                                          ends a *block*
"""

from collections.abc import Callable, Iterator
from hashlib import sha1
from typing import Final

from mypy_extensions import i64

from miniredis.datatypes.records import KEY_OVERHEAD
from miniredis.datatypes.table import Table
from miniredis.datatypes.value import Collection, Value
from miniredis.formats import aof
from miniredis.formats.aof import AofReader, checksum_record, encode_command
from miniredis.formats.crc64 import crc64
from miniredis.formats.dump import FOOTER_SIZE, payload_version, restore_value
from miniredis.formats.errors import FormatError
from miniredis.formats.registry import ValueRegistry
from miniredis.keyspace.database import value_memory
from miniredis.keyspace.segments.key_list import (
    CHECKSUM_MASK,
    HAS_DUE,
    HAS_PAGES,
    IS_DELETION,
    IS_INDEXED,
    IS_RETIMING,
    Entry,
    KeyListWriter,
)
from miniredis.keyspace.segments.kinds import PLAIN, Kind, kind_line
from miniredis.keyspace.segments.pages.page_format import (
    BLOCKS,
    HEADS_KEY,
    NO_DATABASE,
    PAGES_KEY,
    decode_blocks,
    page_summary,
)

#: A block ends at this number of bytes or of records.  Code that reads a whole segment handles one block in a step.
BLOCK_BYTES: Final = 1 << 17
BLOCK_RECORDS: int = 256
_RESTORE_END: Final = b"\r\n$7\r\nREPLACE\r\n$6\r\nABSTTL\r\n"


def checksum_of(parts: list[bytes]) -> int:
    """The checksum in the location of a value."""
    crc = 0
    for part in parts:
        crc = crc64(part, crc)
    return crc & CHECKSUM_MASK


def entry_for(key: bytes, value: object, expiry_ms: int) -> Entry:
    """An entry with what a database must know of a value that it has not loaded."""
    entry = Entry(key, 0)
    entry.set_expiry(expiry_ms)
    if not isinstance(value, bytes) and isinstance(value, Value):
        if value.has_expiries():
            has_hidden = isinstance(value, Collection) and value.size() < value.stored_size()
            entry.flags |= HAS_DUE
            entry.due_ms = 0 if has_hidden else max(value.next_expiry_ms(), 0)
        if value.new_key_index() is not None:
            entry.flags |= IS_INDEXED
    return entry


def marker_of(head: bytes) -> bytes:
    """The string that a key has as long as this head is its last record."""
    return b"miniredis:pages:" + sha1(head, usedforsecurity=False).hexdigest().encode()


def head_entry(key: bytes, head: bytes) -> Entry:
    """Parse the text of a head.  Its first line has the facts that a key list would otherwise take from the value."""
    line, _, pages = head.partition(b"\n")
    flags, due_ms, weight, kind = line.split(b" ", 3)
    entry = Entry(key, HAS_PAGES | int(flags))
    entry.due_ms, entry.weight, entry.kind, entry.pages = int(due_ms), int(weight), Kind(kind), pages
    return entry


def _head_record(entry: Entry) -> bytes:
    flags = int(entry.flags & (HAS_DUE | IS_INDEXED))
    head = b"%d %d %d %b\n%b" % (flags, entry.due_ms, int(entry.weight), entry.kind.line, entry.pages)
    expiry = [] if entry.expiry_ms < 0 else [b"PXAT", b"%d" % entry.expiry_ms]
    marking = encode_command([b"SET", entry.key, marker_of(head), *expiry])
    return encode_command([b"HSET", HEADS_KEY, entry.key, head]) + marking


def _page_start(entry: Entry) -> bytes:
    start = b"*4\r\n$4\r\nHSET\r\n$%d\r\n%b\r\n" % (len(PAGES_KEY), PAGES_KEY)
    return start + b"$%d\r\n%b\r\n$%d\r\n" % (len(entry.key), entry.key, int(entry.size))


def _set_end(expiry_ms: int) -> bytes:
    if expiry_ms < 0:
        return b"\r\n"
    time = b"%d" % expiry_ms
    return b"\r\n$4\r\nPXAT\r\n$%d\r\n%b\r\n" % (len(time), time)


class SegmentText:
    """Makes one segment and its key list.  The text of complete blocks collects in `output`."""

    def __init__(self, database: int) -> None:
        self._database = database
        self.keys = KeyListWriter()
        self.output: list[bytes] = []
        self._parts: list[bytes] = [encode_command([b"SELECT", b"%d" % (0 if database == NO_DATABASE else database)])]
        self.size: i64 = len(self._parts[0])
        self._block_start: i64 = 0
        #: The CRC64 of the part of the current block that is already in `output`.
        self._block_crc: int = 0

    def add(self, entry: Entry, value: list[bytes]) -> None:
        """Add a record.  The entry must be complete except for the offset of its value, which is set here."""
        key = entry.key
        if entry.flags & IS_DELETION:
            self._put(b"*2\r\n$3\r\nDEL\r\n$%d\r\n%b\r\n" % (len(key), key))
        elif entry.flags & IS_RETIMING:
            time = b"%d" % entry.expiry_ms
            self._put(encode_command([b"PERSIST", key] if entry.expiry_ms < 0 else [b"PEXPIREAT", key, time]))
        elif self._database == NO_DATABASE:
            self._put(_page_start(entry))
            self._put_value(entry, value, b"\r\n")
        elif entry.flags & HAS_PAGES:
            self._put(_head_record(entry))
        elif entry.kind.code == PLAIN:
            words = 3 if entry.expiry_ms < 0 else 5
            self._put(b"*%d\r\n$3\r\nSET\r\n$%d\r\n%b\r\n$%d\r\n" % (words, len(key), key, int(entry.size)))
            self._put_value(entry, value, _set_end(entry.expiry_ms))
        else:
            self._add_restore(entry, value)
        self.keys.add(entry)
        self._end_block_if_full()

    def records_left(self) -> int:
        """The number of records that the current block can still take."""
        return BLOCK_RECORDS - int(self.keys.records) % BLOCK_RECORDS

    def add_strings(self, table: Table, keys: list[bytes], longest: int, room: int, stamp_flag: int) -> list[bytes]:
        """Add the short strings among at most `records_left` keys, up to about `room` bytes; return the other keys."""
        others: list[bytes] = []
        room = min(room, BLOCK_BYTES - int(self.size - self._block_start))
        text, entries, value_bytes, weight = table.write_strings(
            keys, longest, room, int(self.size), self.keys.kind_of_strings(), stamp_flag, others
        )
        if text:
            self._put(text)
            self.keys.add_strings(entries, len(keys) - len(others), value_bytes, weight)
            self._end_block_if_full()
        return others

    def _end_block_if_full(self) -> None:
        if self.size - self._block_start >= BLOCK_BYTES or self.keys.records % BLOCK_RECORDS == 0:
            self._end_block()

    def add_long_page(self, entry: Entry, pieces: Iterator[bytes]) -> Iterator[None]:
        """Add the record of a page in steps.  Each step passes one piece on to `output`."""
        self._put(_page_start(entry))
        entry.offset = self.size
        for piece in pieces:
            self._put(piece)
            self._pass_on()
            yield
        self._put(b"\r\n")
        self.keys.add(entry)
        self._end_block()

    def _add_restore(self, entry: Entry, value: list[bytes]) -> None:
        code, version = entry.kind.code.to_bytes(1, "little"), entry.kind.version.to_bytes(2, "little")
        time = b"%d" % max(entry.expiry_ms, 0)
        self._put(b"*6\r\n$7\r\nRESTORE\r\n$%d\r\n%b\r\n" % (len(entry.key), entry.key))
        self._put(b"$%d\r\n%b\r\n$%d\r\n%b" % (len(time), time, 1 + int(entry.size) + FOOTER_SIZE, code))
        payload = [code, *value, version]
        crc = 0
        for part in payload if entry.size > BLOCK_BYTES else [b"".join(payload)]:
            crc = crc64(part, crc)
        self._put_value(entry, value, version + crc.to_bytes(8, "little") + _RESTORE_END)

    def _put_value(self, entry: Entry, value: list[bytes], end: bytes) -> None:
        entry.offset = self.size
        for part in value:
            self._put(part)
        self._put(end)

    def _put(self, part: bytes) -> None:
        self._parts.append(part)
        self.size += len(part)

    def _end_block(self) -> None:
        size = self.size - self._block_start
        if size <= 4 * BLOCK_BYTES:  # a large value is not copied
            self._parts = [b"".join(self._parts)]
        self._pass_on()
        self._put(checksum_record(self._block_crc, size))
        self._pass_on()
        self.keys.end_block(self.size, self._block_crc)
        self._block_start, self._block_crc = self.size, 0

    def _pass_on(self) -> None:
        for part in self._parts:
            self._block_crc = crc64(part, self._block_crc)
        self.output += self._parts
        self._parts = []

    def finish(self) -> bytes:
        """Complete the text, and return the key list."""
        if self._parts:
            self._end_block()
        return self.keys.finish(self._database)


def list_keys(read: Callable[[int, int], bytes], size: int, number: int, registry: ValueRegistry) -> bytes:
    """Make the key list of the segment with this number from its text.  Raises FormatError, and what `read` raises."""
    reader, keys = AofReader(0, size), KeyListWriter()
    database = fed = block_start = 0
    event = aof.NEED_INPUT
    head: Entry | None = None
    while event != aof.END:
        event = reader.next_event()
        end = reader.offset()
        if event == aof.NEED_INPUT:
            chunk = read(fed, BLOCK_BYTES)
            fed += len(chunk)
            if chunk:
                reader.feed(chunk)
            else:
                reader.finish()
        elif event == aof.COVERED or (event == aof.END and end > block_start):
            keys.end_block(end, crc64(read(block_start, end - block_start)))
            block_start = end
        elif event == aof.TORN:
            raise FormatError(f"unexpected end of file at offset {end}")
        elif event == aof.COMMAND and keys.records == 0 and reader.argv[0] == b"SELECT" and reader.argv[-1].isdigit():
            database = int(reader.argv[-1])
        elif event == aof.COMMAND and reader.argv[:2] == [b"HSET", HEADS_KEY] and len(reader.argv) == 4:
            try:
                head = head_entry(reader.argv[2], reader.argv[3])
            except ValueError:
                raise FormatError(f"the head before offset {end} is damaged") from None
        elif event == aof.COMMAND:
            if keys.is_full():
                raise FormatError("too many records for a segment")
            entry = _entry_of(reader.argv, end, number, registry)
            if entry.flags & HAS_PAGES:
                database = NO_DATABASE
            if head is not None:
                head.set_expiry(entry.expiry_ms)
            keys.add(head or entry)
            head = None
    return keys.finish(database)


def apply_keys(data: bytes, keys: set[tuple[bytes, bytes]]) -> None:
    """Add the keys of a sound segment to `keys`, as (database, key), and remove those that it deletes."""
    reader, database = AofReader(0, len(data)), b"0"
    reader.feed(data)
    reader.finish()
    while (event := reader.next_event()) not in (aof.END, aof.TORN):
        name = reader.argv[0] if event == aof.COMMAND else b""
        if name == b"SELECT":
            database = reader.argv[1]
        elif name in (b"SET", b"RESTORE"):
            keys.add((database, reader.argv[1]))
        elif name == b"DEL":
            keys.discard((database, reader.argv[1]))


def _entry_of(argv: list[bytes], end: int, number: int, registry: ValueRegistry) -> Entry:
    """The entry of a record that ends at this offset."""
    if argv[0] == b"DEL" and len(argv) == 2:
        entry = Entry(argv[1], IS_DELETION)
        entry.offset = number
        return entry
    if (argv[0] == b"PERSIST" and len(argv) == 2) or (argv[0] == b"PEXPIREAT" and len(argv) == 3 and argv[2].isdigit()):
        entry = Entry(argv[1], IS_RETIMING)
        entry.set_expiry(int(argv[2]) if len(argv) == 3 else -1)
        return entry
    if argv[:2] == [b"HSET", PAGES_KEY] and len(argv) == 4:
        return _page_entry(argv[2], argv[3], end, registry)
    value: object
    if argv[0] == b"SET" and (len(argv) == 3 or (len(argv) == 5 and argv[3] == b"PXAT" and argv[4].isdigit())):
        data = argv[2]
        value = data
        entry = entry_for(argv[1], value, int(argv[4]) if len(argv) == 5 else -1)
        end -= len(_set_end(entry.expiry_ms))
    elif argv[0] == b"RESTORE" and len(argv) == 6 and argv[2].isdigit() and payload_version(argv[3], registry) > 0:
        version, data = payload_version(argv[3], registry), argv[3][1:-FOOTER_SIZE]
        value = restore_value(registry, argv[3], version)
        entry = entry_for(argv[1], value, int(argv[2]) or -1)
        entry.kind = Kind(kind_line(value, argv[3][0], version, data, len(registry.codec(value).extension(value)) > 0))
        end -= FOOTER_SIZE + len(_RESTORE_END)
    else:
        raise FormatError(f"the command before offset {end} does not belong in a segment")
    entry.offset, entry.size, entry.checksum = end - len(data), len(data), checksum_of([data])
    entry.weight = KEY_OVERHEAD + len(entry.key) + value_memory(value)
    return entry


def _page_entry(name: bytes, data: bytes, end: int, registry: ValueRegistry) -> Entry:
    entry = Entry(name, HAS_PAGES)
    entry.offset, entry.size, entry.checksum = end - 2 - len(data), len(data), checksum_of([data])
    has_blocks = name.startswith(BLOCKS)
    if has_blocks and payload_version(data, registry) < 0:
        raise FormatError(f"the page before offset {end} is damaged")
    entry.pages = page_summary(name, decode_blocks(data, registry.limits) if has_blocks else [], data)
    return entry
