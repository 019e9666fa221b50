"""One segment in use: its file, which comes from outside, and the state of each of its records.

The *address* of a record stands in a table in place of its value:

    COLD_FORM: 1 | slot of the segment in its store: 3 | number of the record: 2 | location (key_list.py): 16
"""

from typing import Final

from mypy_extensions import i64, mypyc_attr

from miniredis.datatypes.records import COLD_FORM
from miniredis.datatypes.table import UnavailableValue, UnreadableValue
from miniredis.formats.crc64 import crc64
from miniredis.formats.errors import FormatError
from miniredis.formats.rdb_file import shown_key
from miniredis.formats.registry import ValueRegistry
from miniredis.keyspace.segments.key_list import CHECKSUM_MASK, DEAD, DELETION, KeyList, checksum_at, number_at, size_at
from miniredis.keyspace.segments.kinds import Kind
from miniredis.keyspace.segments.text import list_keys

#: Where the location begins in an address.
LOCATION: Final = 6
WRONG_CHECKSUM: Final = "its checksum is wrong"
NO_MEMORY: Final = "the process has no memory left for it; hot-memory limits the values in memory"
WHOLE_VALUE: Final = "the value"
#: The most failed reads that are kept until they are reported.
MAX_RECENT: Final = 100
_BYTES: Final = [bytes([byte]) for byte in range(256)]


def slot_of(address: bytes) -> i64:
    return number_at(address, 0) >> 8


def record_of(address: bytes) -> i64:
    return i64(address[4]) | i64(address[5]) << 8


def is_intact(data: bytes, address: bytes) -> bool:
    return len(data) == size_at(address, LOCATION) and crc64(data) & CHECKSUM_MASK == checksum_at(address, LOCATION)


def failure_text(key: bytes, part: str, path: str, reason: str) -> str:
    return f"{part} of the key {shown_key(key)} cannot be read from {path}: {reason}"


class FailedRead:
    """One failed read.  `page` is the number of the page, or 0.  `address` is the address of the record, or empty."""

    def __init__(self, key: bytes, text: str, may_pass: bool, page: int, address: bytes) -> None:
        self.key = key
        self.text = text
        self.may_pass = may_pass
        self.page = page
        self.address = address


class ReadFailures:
    """The failed reads of one server.

    The reader notes the cause.  The code that knows the key then calls `error` for the exception.
    """

    def __init__(self) -> None:
        self.count: int = 0
        self.last: str = ""
        #: Set when a read fails for lack of memory.  Cleared when the pinned values are released.
        self.lacks_memory = False
        self._path: str = ""
        self._reason: str = ""
        self._may_pass = False
        self._page: int = 0
        self._recent: dict[bytes, FailedRead] = {}

    def note(self, path: str, reason: str, may_pass: bool, page: int = 0) -> None:
        self._path, self._reason, self._may_pass, self._page = path, reason, may_pass, page
        self.lacks_memory = self.lacks_memory or reason == NO_MEMORY

    def note_problem(self, path: str, problem: Exception) -> None:
        reason = (problem.strerror if isinstance(problem, OSError) else None) or str(problem)
        self.note(path, NO_MEMORY if isinstance(problem, MemoryError) else reason, not isinstance(problem, FormatError))

    def uncount(self) -> None:
        """Take the last failure out of the count, because it will be counted again."""
        self.count -= 1

    def take_recent(self) -> list[FailedRead]:
        """The last failure of each key since the previous call."""
        recent, self._recent = self._recent, {}
        return list(recent.values())

    def error(self, key: bytes, part: str, address: bytes = b"") -> UnreadableValue:
        self.count += 1
        self.last = failure_text(key, part, self._path, self._reason)
        if len(self._recent) < MAX_RECENT:
            self._recent[key] = FailedRead(key, self.last, self._may_pass, self._page, address)
        code = b"OOM " if self._reason == NO_MEMORY else b"ERR "
        message = code + " ".join(self.last.splitlines()).encode("utf-8", "backslashreplace")
        return UnavailableValue(message) if self._may_pass else UnreadableValue(message)


@mypyc_attr(allow_interpreted_subclasses=True)
class SegmentFile:
    """The file of a segment.  Segments are loaded in the order of their numbers.

    Any thread may call the methods.  The reading methods raise OSError.
    """

    def __init__(self, path: str, number: int, size: int) -> None:
        self.path = path
        self.number = number
        self.size = size

    def read(self, offset: int, size: int) -> bytes:
        """Read `size` bytes, or fewer at the end of the file."""
        raise NotImplementedError

    def read_cached(self, offset: int, size: int) -> bytes | None:
        """Like `read`, but return None if the read might wait for the disk."""
        return self.read(offset, size)

    def read_key_list(self) -> bytes:
        """Read the key list of the segment; empty if there is none."""
        raise NotImplementedError

    def write_key_list(self, data: bytes) -> None:
        """Store a key list that was rebuilt.  Raises nothing."""


class DiskRead:
    """A read that a step yields, so that a thread can `run` it before the next step.

    If no thread runs it, `result` does the read.
    """

    def __init__(self, file: SegmentFile, offset: int = 0, size: int = -1) -> None:
        """Without a `size`, the read is of the key list."""
        self._file = file
        self._offset = offset
        self.size = size
        self._data: bytes | None = None
        self.is_done = False

    def run(self) -> None:
        try:
            self._data = self.result()
        except OSError, MemoryError:
            self._data = None  # `result` tries again, and raises
        self.is_done = True

    def run_if_cached(self) -> bool:
        self._data = self._file.read_cached(self._offset, self.size)
        self.is_done = self._data is not None
        return self.is_done

    def result(self) -> bytes:
        data, self._data = self._data, None
        if data is not None:
            return data
        return self._file.read_key_list() if self.size < 0 else self._file.read(self._offset, self.size)


def key_list_of(file: SegmentFile, data: bytes, registry: ValueRegistry) -> KeyList:
    """Parse the key list, or make it again from the segment.  Raises FormatError and OSError."""
    try:
        return KeyList(data, file.size)
    except FormatError:
        data = list_keys(file.read, file.size, file.number, registry)
    file.write_key_list(data)
    return KeyList(data, file.size)


class Segment:
    """A segment in use.

    All its records are DEAD until a backing adopts them.  Its byte counts include the key list.
    """

    def __init__(self, file: SegmentFile, keys: KeyList, slot: int) -> None:
        self.file = file
        self.slot = slot
        #: The first four bytes of each address in this segment.
        self.prefix: bytes = (slot << 8 | COLD_FORM).to_bytes(4, "little")
        self.kinds: list[Kind] = keys.kinds
        self.has_pages: bool = keys.has_pages
        #: Whether any record, even a dead one, is a page of pending entries or their index.  Such pages need a feature
        #: of data_folder/format_record.py.
        self.has_pending_pages = False
        self.states = bytearray(len(keys.states))
        #: The mean bytes that a record takes in addition to its value.
        self.overhead: i64 = (file.size + len(keys.data) - keys.value_bytes) // max(len(keys.states), 1)
        self.total_bytes: i64 = keys.value_bytes + len(keys.states) * self.overhead
        self.deletion_bytes: i64 = keys.states.count(DELETION) * self.overhead
        self.dead_bytes: i64 = 0
        #: The number of snapshots and reads ahead that still need the file.
        self.readers: int = 0
        #: Whether the manifest on disk is known to list this segment.
        self.is_committed = False
        #: Whether the next manifest may leave this segment out.
        self.is_replaced = False
        #: The value of `dead_bytes` when a merge failed to read the segment, or -1.  Another merge may succeed once
        #: more records are dead.
        self.unreadable_at: i64 = -1

    def address(self, record: i64, location: bytes) -> bytes:
        return b"".join([self.prefix, _BYTES[record & 255], _BYTES[record >> 8], location])

    def bytes_of(self, address: bytes) -> i64:
        return size_at(address, LOCATION) + self.overhead

    def bury(self, address: bytes) -> None:
        """Mark the record at this address as dead: it is no longer needed."""
        self.states[record_of(address)] = DEAD
        self.dead_bytes += self.bytes_of(address)
