"""A base of the log whose ranges are loaded one by one, in any order."""

from __future__ import annotations

import errno
import os
from binascii import crc32
from collections.abc import Iterator
from contextlib import ExitStack
from typing import Final

from miniredis import operating_system
from miniredis.formats.errors import FormatError
from miniredis.formats.rdb_file import OPCODE_SELECT
from miniredis.keyspace.keyspace import Keyspace
from miniredis.keyspace.snapshot import NEED_INPUT, SnapshotLoader
from miniredis.persistence.disk import Disk
from miniredis.persistence.log_state import fingerprint
from miniredis.persistence.on_demand.key_map import KeyMap, Range, Read

#: Consecutive ranges are read together, up to about this size.
RUN_BYTES: Final = 1 << 17
#: One call of the system reads less than 2 GB.
READ_BYTES: Final = 1 << 30
#: Announces a database; its number follows in four bytes.
SELECT: Final = bytes([OPCODE_SELECT, 0x80])


def open_for_reading(disk: Disk, path: str, stack: ExitStack) -> Read:
    """Open a file until `stack` is closed.  Raises OSError."""
    descriptor = disk.open_read(path)
    stack.callback(disk.close, descriptor)

    def read(offset: int, size: int) -> bytes:
        return b"".join(
            operating_system.read_at(descriptor, min(READ_BYTES, size - done), offset + done)
            for done in range(0, size, READ_BYTES)
        )

    return read


def open_key_map(disk: Disk, path: str, base_path: str, stack: ExitStack) -> KeyMap:
    """Raises OSError, and FormatError if the map is damaged or that of another base."""
    key_map = KeyMap(open_for_reading(disk, path, stack), disk.size(path))
    size = disk.size(base_path)
    if (key_map.rdb_size, key_map.fingerprint) != (size, fingerprint(disk, base_path, size)):
        raise FormatError(f"it does not belong to {os.path.basename(base_path)}")
    return key_map


class PartialBase:
    """Creating it checks the map and the head, and changes nothing; that raises OSError or FormatError.

    The methods raise OSError if the base is damaged or cannot be read.
    """

    def __init__(self, keyspace: Keyspace, disk: Disk, path: str, map_path: str) -> None:
        self.path = path
        self._keyspace = keyspace
        with ExitStack() as stack:
            self.key_map = key_map = open_key_map(disk, map_path, path, stack)
            self._read = open_for_reading(disk, path, stack)
            self._head = self._read(0, key_map.head_size)
            if crc32(self._head) != key_map.head_crc:
                raise FormatError("the head of the base has another checksum")
            if len(key_map.counts) > len(keyspace.databases):
                raise FormatError("the base has more databases than this server")
            self._files = stack.pop_all()
        #: Expired keys are loaded too, as from any base.  The ranges have checksums of their own.
        self.loader = SnapshotLoader(keyspace, drop_expired=False, verify=False)
        self.loader.refuse_existing = True
        #: About how many bytes of the file are not loaded.
        self.unloaded_bytes = key_map.rdb_size
        self._is_taken = bytearray(key_map.ranges)
        self._first_left = 0
        #: Whether the loader has input left: the keys of taken ranges may still be missing.
        self._is_fed = False

    def close(self) -> None:
        self._files.close()

    def load_head(self) -> None:
        """Let `loader` read the aux fields and the functions."""
        for database, count in zip(self._keyspace.databases, self.key_map.counts, strict=False):
            database.unloaded_keys = count
        self._feed(self._head)
        self._drain()

    def load_key(self, key: bytes) -> None:
        """Load the keys with this name, in all databases.  Raises FormatError if the map is damaged."""
        self._drain()
        for number in self.key_map.ranges_of(key):
            if not self._is_taken[number]:
                self._take(number, 0)
                self._drain()

    def step(self) -> bool:
        """Load for a moment; True when all keys are loaded."""
        if not self._is_fed:
            self._first_left = self._is_taken.find(0, self._first_left)
            if self._first_left < 0:
                return True
            self._take(self._first_left, RUN_BYTES)
        self._run_loader()
        return False

    def unloaded(self) -> Iterator[tuple[int, bytes]]:
        """The keys that are not loaded, as they are in the file, each piece with its database."""
        self._drain()
        return self._pieces()

    def _pieces(self) -> Iterator[tuple[int, bytes]]:
        number = 0
        while (number := self._is_taken.find(0, number)) >= 0:
            ranges, data = self._read_run(number, RUN_BYTES)
            yield ranges[0].database, data
            number += len(ranges)

    def _read_run(self, first: int, most_bytes: int) -> tuple[list[Range], bytes]:
        """Read and check this range, and those that directly follow it and are not taken."""
        ranges = [self.key_map.range(first)]
        start = ranges[0].offset
        end = start + ranges[0].size
        for number in range(first + 1, self.key_map.ranges):
            each = self.key_map.range(number)
            if self._is_taken[number] or each.offset != end or end + each.size - start > most_bytes:
                break
            ranges.append(each)
            end += each.size
        data = self._read(start, end - start)
        view = memoryview(data)
        for each in ranges:
            if crc32(view[each.offset - start : each.offset - start + each.size]) != each.crc:
                raise OSError(errno.EIO, f"wrong checksum of the {each.size} bytes at offset {each.offset}")
        return ranges, data

    def _take(self, first: int, most_bytes: int) -> None:
        ranges, data = self._read_run(first, most_bytes)
        self._is_taken[first : first + len(ranges)] = b"\1" * len(ranges)
        self.unloaded_bytes -= len(data)
        self._feed(SELECT + ranges[0].database.to_bytes(4, "big"))
        self._feed(data)

    def _feed(self, data: bytes) -> None:
        self.loader.reader.feed(data)
        self._is_fed = True

    def _drain(self) -> None:
        while self._is_fed:
            self._run_loader()

    def _run_loader(self) -> None:
        """Clients must not notice it: these keys are not new."""
        loader, effects = self.loader, self._keyspace.effects
        keys, records_all = loader.keys, effects.records_all
        effects.records_all = False
        try:
            self._is_fed = loader.run() != NEED_INPUT
        except FormatError as problem:
            raise OSError(errno.EIO, str(problem)) from None
        finally:
            effects.records_all = records_all
        self._keyspace.databases[loader.reader.db].unloaded_keys -= loader.keys - keys
