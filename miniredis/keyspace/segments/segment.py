"""One segment in use: its file, which comes from outside, and the state of each of its records.

The *address* of a record stands in a table in place of its value:

    COLD_FORM: 1 | slot of the segment in its store: 3 | number of the record: 2 | location (key_list.py): 16
"""

from __future__ import annotations

from typing import Final

from mypy_extensions import i64, mypyc_attr

from miniredis.datatypes.records import COLD_FORM
from miniredis.formats.errors import FormatError
from miniredis.formats.rdb_file import shown_key
from miniredis.formats.registry import ValueRegistry
from miniredis.keyspace.segments.key_list import DELETION, KeyList, number_at, size_at
from miniredis.keyspace.segments.kinds import Kind
from miniredis.keyspace.segments.text import list_keys

#: Where the location begins in an address.
LOCATION: Final = 6
WRONG_CHECKSUM: Final = "its checksum is wrong"
_BYTES: Final = [bytes([byte]) for byte in range(256)]


def slot_of(address: bytes) -> i64:
    return number_at(address, 0) >> 8


def record_of(address: bytes) -> i64:
    return i64(address[4]) | i64(address[5]) << 8


@mypyc_attr(allow_interpreted_subclasses=True)
class SegmentFile:
    """Segments are loaded in the order of their numbers.  Any thread may call the methods; they raise OSError."""

    def __init__(self, path: str, number: int, size: int) -> None:
        self.path = path
        self.number = number
        self.size = size

    def read(self, offset: int, size: int) -> bytes:
        """Read `size` bytes, or fewer at the end of the file."""
        raise NotImplementedError

    def read_cached(self, offset: int, size: int) -> bytes | None:
        """As `read`, or None if that might wait for the disk."""
        return self.read(offset, size)

    def read_key_list(self) -> bytes:
        """Empty if there is none."""
        raise NotImplementedError

    def write_key_list(self, data: bytes) -> None:
        """Raises nothing."""


class DiskRead:
    """Steps yield this so that a thread can `run` it before they go on.  If none does, `result` reads."""

    def __init__(self, file: SegmentFile, offset: int = 0, size: int = -1) -> None:
        """Without a size it reads the key list."""
        self._file = file
        self._offset = offset
        self._size = size
        self._data: bytes | None = None
        self.is_done = False

    def run(self) -> None:
        try:
            self._data = self.result()
        except (OSError, MemoryError):
            self._data = None  # `result` tries again, and raises
        self.is_done = True

    def run_if_cached(self) -> bool:
        self._data = self._file.read_cached(self._offset, self._size)
        return self._data is not None

    def result(self) -> bytes:
        data, self._data = self._data, None
        if data is not None:
            return data
        return self._file.read_key_list() if self._size < 0 else self._file.read(self._offset, self._size)


def key_list_of(file: SegmentFile, data: bytes, registry: ValueRegistry) -> KeyList:
    """Parse the key list, or make it again from the segment.  Raises FormatError and OSError."""
    try:
        return KeyList(data, file.size)
    except FormatError:
        data = list_keys(file.read, file.size, file.number, registry)
    file.write_key_list(data)
    return KeyList(data, file.size)


class Segment:
    """All its records are DEAD until a backing takes them.  Its counts of bytes include the key list."""

    def __init__(self, file: SegmentFile, keys: KeyList, slot: int) -> None:
        self.file = file
        self.slot = slot
        #: How its addresses begin.
        self.prefix: bytes = (slot << 8 | COLD_FORM).to_bytes(4, "little")
        self.kinds: list[Kind] = keys.kinds
        self.states = bytearray(len(keys.states))
        #: The mean bytes of a record beside its value.
        self.overhead: i64 = (file.size + len(keys.data) - keys.value_bytes) // max(len(keys.states), 1)
        self.total_bytes: i64 = keys.value_bytes + len(keys.states) * self.overhead
        self.deletion_bytes: i64 = keys.states.count(DELETION) * self.overhead
        self.dead_bytes: i64 = 0
        #: The snapshots that still have to read it.
        self.readers: int = 0
        #: Whether the manifest on disk is known to list it.
        self.is_committed = False
        #: Whether the next manifest may leave it out.
        self.is_replaced = False
        #: `dead_bytes` when a merge could not read the segment; another merge may succeed once more records are dead.
        self.unreadable_at: i64 = -1

    def address(self, record: i64, location: bytes) -> bytes:
        return b"".join([self.prefix, _BYTES[record & 255], _BYTES[record >> 8], location])

    def bytes_of(self, address: bytes) -> i64:
        return size_at(address, LOCATION) + self.overhead

    def failure(self, key: bytes, reason: str) -> str:
        return f"the value of the key {shown_key(key)} cannot be read from {self.file.path}: {reason}"
