"""The form in which a view (keyspace/view.py) writes a checkpoint: a record for each changed key."""

from collections.abc import Iterator
from typing import Final, cast

from miniredis.datatypes.frozen import HeldBytes
from miniredis.datatypes.streams.streams import StreamValue
from miniredis.datatypes.table import Table
from miniredis.formats import lzf
from miniredis.formats.crc64 import crc64
from miniredis.formats.large_values import large_value
from miniredis.formats.rdb_primitives import Incompressible, RdbSink, RdbSource
from miniredis.formats.rdb_versions import (
    FIELD_EXPIRY_RDB_VERSION,
    REDIS_7_2_RDB_VERSION,
    VALKEY_RDB_VERSION,
    rdb_version_of,
)
from miniredis.formats.registry import LargeValue
from miniredis.keyspace.database import Database
from miniredis.keyspace.keyspace import Keyspace
from miniredis.keyspace.segments.backing import TableBacking, stamp_flag
from miniredis.keyspace.segments.expiries import set_expiry
from miniredis.keyspace.segments.key_list import CHECKSUM_MASK, IS_DELETION, IS_RETIMING, Entry
from miniredis.keyspace.segments.kinds import Kind, kind_line
from miniredis.keyspace.segments.output import Output
from miniredis.keyspace.segments.reading import StoredKeys
from miniredis.keyspace.segments.store import SegmentStore
from miniredis.keyspace.segments.text import BLOCK_RECORDS, checksum_of, entry_for
from miniredis.keyspace.snapshot_forms import Form, SavedKey

#: The most bytes of text that may wait for the disk.  The view pauses at this limit.
MAX_WAITING_BYTES: int = 2 << 20
#: A string of up to this length is never compressed.
PLAIN_BYTES: Final = 256
#: The size of a probe: a piece of a string that is compressed as a test.  The string is compressed if a probe shrinks
#: by a tenth.
PROBE_BYTES: Final = 2048
#: After this number of failed tests in a row, only one short string in FUTILE_PROBES is tested.  A long string is
#: always tested, because it may fit maxdisk only if it is compressed.  The longer it is, the more probes it gets.
FUTILE_PROBES: Final = 16


class CheckpointForm(Form):
    """Writes records to `output` and not to the view's sinks.  Each key has one record, so the order is free."""

    def __init__(
        self, store: SegmentStore, keyspace: Keyspace, output: Output, compress: bool, is_for_valkey: bool = False
    ) -> None:
        super().__init__(keyspace, compress)
        self.store = store
        self.output = output
        #: Whether hashes whose fields expire get the format of Valkey.
        self.is_for_valkey = is_for_valkey
        self._sink = RdbSink(compress, Incompressible())
        self._kinds: dict[bytes, Kind] = {}
        self._failed_probes: int = 0
        self._stamp_flag = stamp_flag(keyspace.databases[0])
        #: The number of a database at the moment of the checkpoint -> its backing.
        self.backings: dict[int, TableBacking] = {}
        #: Each table, with a copy of its `Expiries.unsaved` from the moment of the checkpoint.
        self._retimed: list[tuple[Table, Table]] = []
        store.settle(is_between_commands=True)

    def parts_of(self, database: Database) -> tuple[Table | None, StoredKeys | None]:
        if database.size() == 0 and database.table.backing is None:
            return Table(), None
        database.table.contents_memory()  # updates the weights of the keys
        backing = self.backings[database.index] = self.store.back(self.keyspace, database)
        self._retimed.append((database.table, backing.expiries.unsaved.copy()))
        return backing.take_changed(), None

    def is_ready(self) -> bool:
        return self.output.waiting < MAX_WAITING_BYTES

    def written(self, sink: RdbSink) -> int:
        return self.output.waiting

    def head(self, sink: RdbSink) -> Iterator[None]:
        return iter(())

    def select(self, index: int, keys: int, expiries: int) -> None:
        """Write nothing: each record goes to a segment of its own table."""

    def tail(self, sink: RdbSink) -> Iterator[None]:
        return self._write_retimings()

    def _write_retimings(self) -> Iterator[None]:
        while self._retimed:
            table, retimed = self._retimed.pop()
            for count, (key, expiry) in enumerate(retimed.items(), 1):
                entry = Entry(key, IS_RETIMING)
                set_expiry(entry, expiry)
                self._add_stamp(entry, table)
                self.output.add(table, cast(TableBacking, table.backing), entry, [])
                if count % BLOCK_RECORDS == 0:
                    yield

    def frame(self, records: bytes) -> bytes:
        return b""

    def write_chosen(self, table: Table, keys: list[bytes]) -> list[bytes]:
        backing = cast(TableBacking, table.backing)
        paged = backing.paged.by_key
        if paged and any(key in paged for key in keys):
            return keys
        longest = min(PLAIN_BYTES, self.store.paged_bytes - 1)
        return self.output.add_strings(table, backing, keys, longest, self._stamp_flag)

    def write_missing(self, table: Table, key: bytes) -> None:
        backing = cast(TableBacking, table.backing)
        address = cast(bytes, backing.changed.peek(key))
        if address:
            entry = Entry(key, IS_DELETION)
            entry.offset = backing.segment_of(address).file.number
            self.output.add(table, backing, entry, [])
        elif not backing.recent.contains(key):
            backing.changed.discard(key)
            backing.paged.note_record(key, is_head=False)

    def _version_for(self, value: object) -> int:
        """The lowest RDB version that can store the value.

        With hot-memory, a stream with groups gets at least the version of Redis 7.2.  Older versions lack the times
        when consumers were active, and a reply would show that.
        """
        version = rdb_version_of(self.registry.codec(value).code_for(value))
        if self.is_for_valkey and version == FIELD_EXPIRY_RDB_VERSION:
            return VALKEY_RDB_VERSION
        if self.store.limit > 0 and isinstance(value, StreamValue) and value.groups:
            return max(version, REDIS_7_2_RDB_VERSION)
        return version

    def large_value(self, value: object, held: HeldBytes) -> LargeValue | None:
        if isinstance(value, bytes) and (len(value) <= 32 * PROBE_BYTES or not self._is_compressible(value)):
            return None
        return large_value(self.registry, value, self._version_for(value), held)

    def _is_compressible(self, text: bytes) -> bool:
        if len(text) <= PLAIN_BYTES or not self.compress:
            return False
        self._failed_probes += 1
        is_futile = self._failed_probes > FUTILE_PROBES and self._failed_probes % FUTILE_PROBES != 0
        if is_futile and len(text) <= 32 * PROBE_BYTES:
            return False
        pieces = min(1 + len(text) // (128 * PROBE_BYTES), FUTILE_PROBES)
        for number in range(1, pieces + 1):
            start = max(len(text) - PROBE_BYTES, 0) * number // (pieces + 1)
            piece = text[start : start + PROBE_BYTES]
            packed = lzf.compress(piece)
            if packed is not None and 10 * len(packed) <= 9 * len(piece):
                self._failed_probes = 0
                return True
        return False

    def _entry(self, saved: SavedKey, value: object) -> Entry:
        entry = entry_for(saved.key, value, saved.expiry_ms)
        entry.weight = saved.table.last_memory_of(saved.key)
        self._add_stamp(entry, saved.table)
        return entry

    def _add_stamp(self, entry: Entry, table: Table) -> None:
        if self._stamp_flag:
            entry.stamp = table.stamp(entry.key)
            entry.flags |= self._stamp_flag if entry.stamp >= 0 else 0

    def _add(self, table: Table, entry: Entry, parts: list[bytes]) -> None:
        self.output.add(table, cast(TableBacking, table.backing), entry, parts)

    def _kind(self, value: object, code: int, version: int, start: bytes, has_extension: bool) -> Kind:
        line = kind_line(value, code, version, start, has_extension)
        if line not in self._kinds:
            self._kinds[line] = Kind(line)
        return self._kinds[line]

    def write(self, saved: SavedKey, value: object, sink: RdbSink) -> None:
        entry = self._entry(saved, value)
        if isinstance(value, bytes) and (len(value) > 32 * PROBE_BYTES or not self._is_compressible(value)):
            parts = [value]
        else:
            codec, version = self.registry.codec(value), self._version_for(value)
            extension = codec.extension(value)
            codec.save_in(value, version, self._sink)
            self._sink.write_bytes(extension)
            parts = [self._sink.take()]
            entry.kind = self._kind(value, codec.code_in(value, version), version, parts[0], len(extension) > 0)
        entry.size, entry.checksum = len(parts[0]), checksum_of(parts)
        self._add(saved.table, entry, parts)

    def write_large(self, saved: SavedKey, value: object, large: LargeValue, sink: RdbSink) -> Iterator[None]:
        version = self._version_for(value)
        entry = self._entry(saved, value)
        # The value may change before it is fully written, so this kind keeps its present type and encoding.
        entry.kind = Kind(kind_line(value, 0, version, b"", has_extension=False))
        return self._save_large(saved.table, entry, self.registry.code_in(value, version), large)

    def _save_large(self, table: Table, entry: Entry, code: int, large: LargeValue) -> Iterator[None]:
        sink = RdbSink(self.compress, Incompressible())
        yield from large.save_extension(sink)
        extension = b""
        if sink.size > 0:  # an aux field: its opcode, its name, its text
            field = RdbSource(sink.take())
            field.read_byte()
            field.read_string()
            extension = field.read_string()
        parts: list[bytes] = []
        crc = 0
        for _ in large.save(sink):
            if sink.size > PROBE_BYTES:
                parts.append(sink.take())
                crc = crc64(parts[-1], crc)
            yield
        parts.append(sink.take() + extension)
        entry.size, entry.checksum = sum([len(part) for part in parts]), crc64(parts[-1], crc) & CHECKSUM_MASK
        entry.kind = self._kind(entry.kind, code, entry.kind.version, parts[0], len(extension) > 0)
        self._add(table, entry, parts)
