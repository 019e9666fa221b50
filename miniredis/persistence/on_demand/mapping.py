"""Makes the key map of an RDB file by reading the file, so it does not matter what wrote it and in which order."""

from __future__ import annotations

from typing import Final

from miniredis.datatypes.table import Table
from miniredis.formats import rdb_file
from miniredis.formats.errors import FormatError
from miniredis.formats.rdb_file import RdbReader
from miniredis.formats.registry import ValueRegistry
from miniredis.persistence.on_demand.key_map import KeyMapWriter, Read

#: A range ends at so many keys.  Fewer make a lookup cheaper, and the table of ranges longer.
RANGE_KEYS: Final = 64
#: A larger key has a range of its own, so that its neighbours can be loaded without it.
RANGE_BYTES: Final = 1 << 14
CHUNK: Final = 1 << 20


class Mapping:
    """One pass over a file of `size` bytes."""

    def __init__(self, read: Read, size: int, values: ValueRegistry, expected_keys: int) -> None:
        self._read = read
        self._size = size
        self._values = values
        self._reader = RdbReader(values, verify=True, total_size=size)
        self._writer = KeyMapWriter(expected_keys)
        self._fed = 0
        # The range that is being collected.
        self._start = 0
        self._end = 0
        self._database = 0
        self._keys: list[bytes] = []

    def run(self, fingerprint: int) -> bytes:
        """The map.  Raises FormatError if the file is damaged, or if its ranges cannot be loaded one by one."""
        reader = self._reader
        if not self._read(0, rdb_file.MAGIC_SIZE).startswith((b"REDIS", b"VALKEY")):
            raise FormatError("it is compressed as a whole")
        while (event := self._next_event()) in (rdb_file.HEADER, rdb_file.AUX, rdb_file.FUNCTION):
            self._end = reader.offset()
        head = self._read(0, self._end)
        if event not in (rdb_file.DATABASE, rdb_file.END):
            raise FormatError("it has data of modules, or keys without a database")
        while event != rdb_file.END:
            if event == rdb_file.KEY:
                self._take_keys()
            elif event in (rdb_file.DATABASE, rdb_file.SIZES, rdb_file.SLOT_INFO):
                self._end_range()
                self._start = self._end = reader.offset()
                self._database = reader.db
            else:
                raise FormatError("it has other data between or after its keys")
            event = self._next_event()
        self._end_range()
        if reader.offset() != self._size:
            raise FormatError("commands follow it")
        return self._writer.finish(self._size, fingerprint, head)

    def _next_event(self) -> int:
        reader = self._reader
        while (event := reader.next_event()) in (rdb_file.NEED_INPUT, rdb_file.UNDER_WAY):
            if event == rdb_file.UNDER_WAY:
                continue
            if chunk := self._read(self._fed, CHUNK):
                self._fed += len(chunk)
                reader.feed(chunk)
            else:
                reader.finish()
        if reader.has_templates():
            raise FormatError("its hashes share their field names")
        return event

    def _take_keys(self) -> None:
        """Add the key that was just read, and the small ones that follow it."""
        reader = self._reader
        if reader.offset() - self._end > RANGE_BYTES:
            self._end_range()
        self._keys.append(reader.key)
        if reader.offset() - self._start <= RANGE_BYTES:
            table = Table(self._values.forms)
            if reader.load_into(table, RANGE_KEYS - len(self._keys), 0, None):
                self._keys += table.keys()
        self._end = reader.offset()
        if len(self._keys) >= RANGE_KEYS or self._end - self._start > RANGE_BYTES:
            self._end_range()

    def _end_range(self) -> None:
        if self._keys:
            self._writer.add(self._start, self._read(self._start, self._end - self._start), self._database, self._keys)
        self._start = self._end
        self._keys = []
