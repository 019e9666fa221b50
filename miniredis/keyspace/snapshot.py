"""Writes all keys in the format of RDB files and loads them again: for SAVE, the AOF's base, full syncs, DEBUG RELOAD.

Both work in steps, and the caller moves the bytes.  The keyspace must not change between the steps of a writer, so it
runs in a forked child, or takes all steps at once; view.py writes the same while the keyspace changes.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final, cast

from miniredis.datatypes.expiring_sets import ExpiringSet
from miniredis.datatypes.records import END, ColdValue
from miniredis.datatypes.sorted_sets.sorted_sets import SortedSet
from miniredis.formats import rdb_file
from miniredis.formats.codecs.set_codec import TYPE_EXPIRY
from miniredis.formats.errors import FormatError
from miniredis.formats.notes import NOTE_FIELD, NOTES
from miniredis.formats.rdb_file import RdbReader, RdbWriter
from miniredis.formats.rdb_versions import FIELD_EXPIRY_RDB_VERSION, RDB_VERSION, VALKEY_RDB_VERSION, rdb_version_of
from miniredis.formats.registry import WITHOUT_LIMIT, module_type_name
from miniredis.keyspace.database import Database
from miniredis.keyspace.keyspace import Keyspace
from miniredis.keyspace.segments.reading import StoredKeys, StoredValue, stored_keys, stored_version

CHUNK: Final = 1 << 16
SLICE: Final = 4096
STEP_KEYS: Final = 256
#: Names the replication history that the data belongs to.
REPLICATION_ID: Final = b"repl-id"
#: Number of a database and name of a key in it that is never evicted.  Servers that do not know it load the key all the
#: same; Redis 8.12 has a mark before the key, which earlier servers refuse with the whole file.
KEPT_KEY: Final = b"kept-key"

# What `SnapshotLoader.run` returns.
NEED_INPUT: Final = 0
MORE_TO_DO: Final = 1
LOADED: Final = 2


def snapshot_version(keyspace: Keyspace) -> int:
    """The lowest RDB version for expiring fields and members.  Checks every key that has them."""
    needed = RDB_VERSION
    for database in keyspace.databases:
        for key, _ in database.volatile_keys.table.items():
            value = database.table.resident(key)
            if isinstance(value, ExpiringSet):
                return rdb_version_of(TYPE_EXPIRY)
            if not isinstance(value, (SortedSet, ColdValue)):  # every version holds the extension of a sorted set
                needed = FIELD_EXPIRY_RDB_VERSION
    return needed


def version_that_holds(keyspace: Keyspace, wanted: int) -> int:
    """`wanted` if this RDB version can hold all keys, else the lowest that can.

    Checks all values that may need a newer version if there are types that only the newest servers have.
    """
    needed = max([snapshot_version(keyspace), *map(stored_version, keyspace.databases)])
    values = keyspace.values
    if values.has_newer_types():
        for database in keyspace.databases:
            table = database.table
            position = 0
            while position < END:
                begin, position = position, table.advance(position, SLICE)
                for value in table.unusual(begin, position):
                    version = values.version_for(value)
                    if version > needed:
                        needed = version
    return fitting_version(wanted, needed)


def fitting_version(wanted: int, needed: int) -> int:
    """`wanted` if this RDB version can hold what needs the version `needed`, else `needed`."""
    if wanted >= VALKEY_RDB_VERSION:
        return wanted if needed <= FIELD_EXPIRY_RDB_VERSION else needed
    return wanted if wanted > needed else needed


class SnapshotWriter:
    """Call `begin`, then `step` until it returns an empty chunk.

    `version` is the wanted RDB version; a higher one is used if the data needs it.  0 means the lowest possible.
    """

    def __init__(self, keyspace: Keyspace, compress: bool = True, checksum: bool = True, version: int = 0) -> None:
        self._keyspace: Keyspace = keyspace
        self.version: int = version_that_holds(keyspace, version)
        self._writer: RdbWriter = RdbWriter(keyspace.values, self.version, compress, checksum)
        self._compress: bool = compress
        self._database: int = 0
        self._position: int = 0  # the next one in the table of this database
        self._left_out: list[object] = []  # keys that `Table.write` has left out, with their values, reversed
        self._ended: bool = False
        self.keys: int = 0
        #: The keys of this database that are copied from its segments.
        self._stored: StoredKeys | None = None
        self._pieces: Iterator[object] | None = None

    def begin(self, aux: list[tuple[bytes, bytes]], functions: list[bytes]) -> None:
        """Write the header: aux fields, functions and data of modules."""
        for name, text in aux:
            self._writer.aux(name, text)
        for database in self._keyspace.databases:
            kept = database.kept.keys()
            for key in kept:
                self._writer.aux(KEPT_KEY, b"%d %b" % (database.index, key))
        for code in functions:
            self._writer.function(code)
        self._write_module_data(is_before_keys=True)

    def _write_module_data(self, is_before_keys: bool) -> None:
        for name, aux in self._keyspace.values.module_aux.items():
            if aux.is_before_keys() == is_before_keys:
                items = aux.save()
                if items:
                    self._writer.module_data(name, aux.encoding(), is_before_keys, items)

    def step(self) -> bytes:
        """The next CHUNK bytes or so; b"" after the end."""
        if self._ended:
            return b""
        databases = self._keyspace.databases
        while self._writer.size() < CHUNK:
            if self._left_out:
                self._write_left_out(databases[self._database])
            elif self._stored is not None and self._pieces is not None:
                self._write_stored(self._stored, next(self._pieces, None))
            elif self._database < len(databases):
                self._write_keys(databases[self._database])
            else:
                self._ended = True
                self._write_module_data(is_before_keys=False)
                return self._writer.finish()
        return self._writer.take()

    def close(self) -> None:
        """Call this if the steps have not reached the end."""
        if self._stored is not None:
            self._stored.close()

    def _write_stored(self, stored: StoredKeys, piece: object) -> None:
        if piece is None:
            self._pieces = None
        elif isinstance(piece, bytes):
            self._writer.records(piece)
            self.keys += stored.keys
        elif isinstance(piece, StoredValue):
            self._writer.entry(piece.key, piece.value, piece.expiry_ms)
            self.keys += 1

    def _write_keys(self, database: Database) -> None:
        """Write the next keys of a database; those that need their codec are put into `_left_out`."""
        table = database.table
        writer = self._writer
        if self._position >= END or table.size() == 0:
            self._position = 0
            self._database += 1
            return
        if self._position == 0:
            writer.database(database.index, table.size(), table.expiring())
            self._stored = stored_keys(database)
            self._pieces = None if self._stored is None else self._stored.pieces(self.version)
        if self._stored is not None:
            changed = self._stored.backing.changed
            begin, self._position = self._position, changed.advance(self._position, STEP_KEYS)
            for key in cast("list[bytes]", changed.between(begin, self._position, None, with_values=False)):
                if table.contains(key):
                    self._left_out += (table.peek(key), key)
            return
        begin, self._position = self._position, table.advance(self._position, STEP_KEYS)
        rules = None if database.access is None else database.access.rules()
        records, keys = table.write(
            begin, self._position, None, self.version, self._compress, rules, WITHOUT_LIMIT, self._left_out
        )
        writer.records(records)
        self.keys += keys
        self._left_out.reverse()

    def _write_left_out(self, database: Database) -> None:
        """Write the next key of `_left_out`."""
        key = cast(bytes, self._left_out.pop())
        value = self._left_out.pop()
        idle_s = -1
        frequency = -1
        access = database.access
        if access is not None:
            if access.counts:
                frequency = access.frequency(key)
            else:
                idle_s = access.idle_ms(key) // 1000
        self.keys += 1
        self._writer.entry(key, value, database.expiry(key), idle_s, frequency)


class SnapshotLoader:
    """Feed chunks to `reader` and call `run`, which stores the keys.

    `drop_expired` leaves out expired keys, as a primary does.  `functions` collects the sources of libraries.  Corrupt
    data and data that does not fit this server raise FormatError.  When all is loaded and the keyspace is in use, call
    `replace_module_data`.
    """

    def __init__(self, keyspace: Keyspace, drop_expired: bool, verify: bool = True, total_size: int = -1) -> None:
        self._keyspace: Keyspace = keyspace
        # For a stream of events, expired keys are loaded too; they get their entries when they are deleted.
        self._drop_expired: bool = drop_expired and not keyspace.effects.keeps_removed
        self.reader: RdbReader = RdbReader(keyspace.values, verify, total_size)
        self.functions: list[bytes] = []
        self.aux: dict[bytes, bytes] = {}
        self.keys: int = 0
        self.expired: int = 0
        #: Raise FormatError for a key that exists, instead of replacing it.
        self.refuse_existing: bool = False
        #: False: only check the input, store nothing.
        self.keeps_keys: bool = True
        self._module_data: dict[str, list[object]] = {}

    def run(self, most: int = SLICE) -> int:
        """Load up to about `most` keys or elements; return NEED_INPUT, MORE_TO_DO or LOADED."""
        reader = self.reader
        if self._keyspace.while_loading is not None:
            self._keyspace.while_loading(self._keyspace)
            most = min(most, STEP_KEYS)  # compressed values may take far more memory than their input
        while most > 0:
            most -= 1
            event = reader.next_event(SLICE)
            if event == rdb_file.KEY:
                self._put(reader)
                most -= self._load_more(reader, most)
            elif event == rdb_file.NEED_INPUT:
                return NEED_INPUT
            elif event == rdb_file.END:
                return LOADED
            elif event == rdb_file.AUX:
                if reader.name == KEPT_KEY:
                    self._mark_as_kept(reader.text)
                    continue
                if reader.name == NOTE_FIELD:
                    self._module_data.setdefault(NOTES, []).append([reader.text])
                    continue
                self.aux[reader.name] = reader.text
                if reader.name == REPLICATION_ID:
                    # Replicas that continue from this data hold expired keys too, and need their DEL.
                    self._drop_expired = False
            elif event == rdb_file.FUNCTION:
                self.functions.append(reader.text)
            elif event == rdb_file.MODULE_DATA:
                self._module_data.setdefault(module_type_name(reader.module_id), []).append(reader.module_data)
            elif event == rdb_file.DATABASE:
                if reader.db >= len(self._keyspace.databases):
                    raise FormatError(f"the data has database {reader.db}, which this server does not have")
            elif event == rdb_file.UNDER_WAY and reader.is_within_value():
                return MORE_TO_DO
        return MORE_TO_DO

    def _load_more(self, reader: RdbReader, most: int) -> int:
        """Load the following keys in one step, if nothing has to be recorded for each key; return their number."""
        database = self._keyspace.databases[reader.db]
        if not self.keeps_keys or not database.takes_keys_unseen():
            return 0
        rules = None if database.access is None else database.access.rules()
        least_ms = self._keyspace.now_ms if self._drop_expired else 0
        database.note_keys()
        keys = reader.load_into(database.table, most, least_ms, rules, database.volatile_keys.table)
        self.keys += keys
        return keys

    def _mark_as_kept(self, text: bytes) -> None:
        index, _, key = text.partition(b" ")
        if not index.isdigit() or len(index) > 9 or int(index) >= len(self._keyspace.databases):
            raise FormatError("a key that is never evicted is in a database that does not exist")
        self._keyspace.databases[int(index)].kept.set(key, value=True)

    def replace_module_data(self) -> None:
        """End a load that replaces the data: note its counts, and give modules what they stored outside the keys."""
        self._keyspace.statistics.last_load = (self.keys, self.expired)
        for name, aux in self._keyspace.values.module_aux.items():
            aux.replace(self._module_data.get(name, []))

    def _put(self, reader: RdbReader) -> None:
        expiry_ms = reader.expiry_ms
        if expiry_ms >= 0 and self._drop_expired and expiry_ms < self._keyspace.now_ms:
            self.expired += 1
            self._keyspace.databases[reader.db].kept.pop(reader.key)
            return
        if not self.keeps_keys:
            self.keys += 1
            return
        database = self._keyspace.databases[reader.db]
        key = reader.key
        if self.refuse_existing and database.table.contains(key):
            raise FormatError(f"the data has a key twice: {key!r}")
        database.set_key(key, reader.value, expiry_ms)
        if reader.is_kept:
            database.kept.set(key, value=True)
        access = database.access
        if access is not None:
            if access.counts and reader.frequency >= 0:
                access.set_frequency(key, reader.frequency)
            elif not access.counts and reader.idle_s >= 0:
                access.set_idle(key, reader.idle_s * 1000)
        self.keys += 1
