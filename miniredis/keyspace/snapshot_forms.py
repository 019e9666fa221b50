"""The two forms in which a view (view.py) writes the data: an RDB file, or commands for the append-only file.

A form takes all that is not in keys (functions, data of modules) when it is created, at the moment of the snapshot.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from miniredis.datatypes.expiring_sets import ExpiringSet
from miniredis.datatypes.frozen import FrozenTable, HeldBytes
from miniredis.datatypes.hashes import HashValue
from miniredis.datatypes.records import END, ColdValue
from miniredis.datatypes.sorted_sets.sorted_sets import SortedSet
from miniredis.datatypes.table import Table
from miniredis.datatypes.value import Value
from miniredis.formats.aof import checksum_record, encode_command, release_line, timestamp_line
from miniredis.formats.codecs.set_codec import TYPE_EXPIRY
from miniredis.formats.crc64 import crc64
from miniredis.formats.large_values import large_value
from miniredis.formats.long_strings import STEP_BYTES, write_module_items_in_steps
from miniredis.formats.notes import NOTES
from miniredis.formats.rdb_file import (
    EXTENSION,
    OPCODE_AUX,
    TYPE_STRING,
    RdbWriter,
    write_key,
    write_module_head,
)
from miniredis.formats.rdb_primitives import RdbSink
from miniredis.formats.rdb_versions import (
    FIELD_EXPIRY_RDB_VERSION,
    RDB_VERSION,
    VALKEY_RDB_VERSION,
    rdb_version_of,
)
from miniredis.formats.registry import CommandSink, LargeValue, ValueRegistry
from miniredis.keyspace.database import Database
from miniredis.keyspace.keyspace import Keyspace
from miniredis.keyspace.segments.reading import StoredKeys, stored_keys, stored_version
from miniredis.keyspace.usage import KeyUsage

#: Number of a database and name of a key in it that is never evicted.  Servers that do not know it load the key all the
#: same; Redis 8.12 has a mark before the key, which earlier servers refuse with the whole file.
KEPT_KEY: Final = b"kept-key"
#: The keys that one call of a table looks at.
SLICE: Final = 4096


def snapshot_version(keyspace: Keyspace) -> int:
    """The lowest RDB version for expiring fields and members.  Checks every key that has them."""
    needed = RDB_VERSION
    for database in keyspace.databases:
        for key, _ in database.volatile_keys.table.items():
            value = database.table.resident(key)
            if isinstance(value, ExpiringSet):
                return rdb_version_of(TYPE_EXPIRY)
            if isinstance(value, HashValue) and not value.has_expiries():
                continue  # the key stays in that table until its former expiry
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


class SavedKey:
    """A key with what is saved beside its value; -1 stands for none."""

    def __init__(self, table: Table, key: bytes, expiry_ms: int) -> None:
        self.table = table
        self.key = key
        self.expiry_ms = expiry_ms
        self.idle_s: int = -1
        self.frequency: int = -1
        self.is_kept = False


class Form:
    """Encodes keys into sinks, and frames these records as a file."""

    def __init__(self, keyspace: Keyspace, compress: bool) -> None:
        self.keyspace: Keyspace = keyspace
        self.registry: ValueRegistry = keyspace.values
        self.compress: bool = compress
        #: Whether `inspect` must see the values before `head` is written.
        self.inspects: bool = False
        #: The version of an RDB file, else 0.  It may rise until the head is written: what was encoded in a lower
        #: version is valid in the higher one.
        self.version: int = 0

    def parts_of(self, database: Database) -> tuple[Table | None, StoredKeys | None]:
        """The keys to write from memory, which the view may change, or None for all; and those to read from disk."""
        stored = stored_keys(database)
        return None if stored is None else stored.keys_in_memory(), stored

    def is_ready(self) -> bool:
        """Whether the view should take its next step."""
        return True

    def written(self, sink: RdbSink) -> int:
        """A count that grows with the bytes of each key that is written to this sink."""
        return sink.size

    def write_chosen(self, table: Table, keys: list[bytes]) -> list[bytes]:
        """Of these keys of `parts_of`, write those that the table can encode; return the others."""
        return keys

    def write_missing(self, table: Table, key: bytes) -> None:
        """One of the keys of `parts_of` does not exist."""

    def inspect(self, value: object) -> None:
        """Note a value that the file will contain."""

    def head(self, sink: RdbSink) -> Iterator[None]:
        raise NotImplementedError

    def select(self, index: int, keys: int, expiries: int) -> None:
        """Continue the file with a database; `keys` is 0 if it was selected before."""
        raise NotImplementedError

    def write_keys(
        self, keys: FrozenTable, end: int, access: KeyUsage | None, sink: RdbSink, others: list[object]
    ) -> int:
        """Of the unchanged keys up to `end`, write those that the table can encode, and return their number.

        The rest is appended to `others`, each followed by its value.
        """
        others += keys.table.between(keys.position, end, keys.old, with_values=True)
        return 0

    def large_value(self, value: object, held: HeldBytes) -> LargeValue | None:
        raise NotImplementedError

    def begin_value(self, saved: SavedKey, value: object, held: HeldBytes) -> LargeValue | None:
        """None for a value that `write` gets next; otherwise `write_large` does."""
        return self.large_value(value, held)

    def write(self, saved: SavedKey, value: object, sink: RdbSink) -> None:
        """Write a key at once."""
        raise NotImplementedError

    def write_large(self, saved: SavedKey, value: object, large: LargeValue, sink: RdbSink) -> Iterator[None]:
        """Write a key in steps; `value` is used only during this call."""
        raise NotImplementedError

    def tail(self, sink: RdbSink) -> Iterator[None]:
        raise NotImplementedError

    def frame(self, records: bytes) -> bytes:
        """The next bytes of the file, which end with these records."""
        raise NotImplementedError

    def finish(self) -> bytes:
        """The last bytes of the file."""
        return b""


@dataclass
class _ModuleData:
    name: str
    encoding: int
    is_before_keys: bool
    items: list[tuple[int, object]]


class RdbForm(Form):
    """An RDB file.  `version` is the wanted one, as for `SnapshotWriter`."""

    def __init__(
        self, keyspace: Keyspace, aux: list[tuple[bytes, bytes]], functions: list[bytes], version: int,
        compress: bool, checksum: bool,
    ) -> None:  # fmt: skip
        super().__init__(keyspace, compress)
        self._wanted: int = version
        self._needed: int = max([stored_version(each) for each in keyspace.databases], default=RDB_VERSION)
        self.version = fitting_version(version, self._needed)
        self.inspects = True
        if version >= VALKEY_RDB_VERSION and any(each.volatile_keys.size() > 0 for each in keyspace.databases):
            # The exception: Valkey's format for fields with an expiry is valid in no version of Redis.
            self.version = version_that_holds(keyspace, version)
            self.inspects = False
        self._checksum: bool = checksum
        self._writer: RdbWriter = RdbWriter(self.registry, self.version, compress, checksum)
        self._aux: list[tuple[bytes, bytes]] = aux
        self._kept: list[tuple[int, list[bytes]]] = [(each.index, each.kept.keys()) for each in keyspace.databases]
        self._functions: list[bytes] = functions[:]
        self._module_data: list[_ModuleData] = [
            _ModuleData(name, each.encoding(), each.is_before_keys(), each.save())
            for name, each in self.registry.module_aux.items()
        ]

    def inspect(self, value: object) -> None:
        if self.inspects and isinstance(value, Value):
            needed = self.registry.version_for(value)
            if value.has_expiries():
                needed = max(needed, rdb_version_of(self.registry.codec(value).code_for(value)))
            if needed > self._needed:
                self._needed = needed
                self.version = fitting_version(self._wanted, needed)

    def head(self, sink: RdbSink) -> Iterator[None]:
        self.inspects = False
        self._writer = writer = RdbWriter(self.registry, self.version, self.compress, self._checksum)
        for name, text in self._aux:
            writer.aux(name, text)
        for index, keys in self._kept:
            while keys:
                writer.aux(KEPT_KEY, b"%d %b" % (index, keys.pop()))
                if writer.size() >= STEP_BYTES:
                    yield
        for code in self._functions:
            writer.function(code)
            yield
        yield from self._write_module_data(sink, is_before_keys=True)

    def tail(self, sink: RdbSink) -> Iterator[None]:
        return self._write_module_data(sink, is_before_keys=False)

    def _write_module_data(self, sink: RdbSink, is_before_keys: bool) -> Iterator[None]:
        for data in self._module_data:
            if data.name == NOTES and is_before_keys:
                self._writer.module_data(data.name, data.encoding, is_before_keys, data.items)
            elif data.is_before_keys == is_before_keys and data.items:
                write_module_head(sink, data.name, data.encoding, is_before_keys)
                yield from write_module_items_in_steps(data.items, sink)
                data.items = []

    def select(self, index: int, keys: int, expiries: int) -> None:
        if keys > 0:
            self._writer.database(index, keys, expiries)
        else:
            self._writer.select(index)

    def write_keys(
        self, keys: FrozenTable, end: int, access: KeyUsage | None, sink: RdbSink, others: list[object]
    ) -> int:
        rules = None if access is None else access.rules()
        room = max(4 * STEP_BYTES - sink.size, 1)
        records, count = keys.table.write(
            keys.position, end, keys.old, self.version, self.compress, rules, room, others
        )
        sink.write_bytes(records)
        return count

    def large_value(self, value: object, held: HeldBytes) -> LargeValue | None:
        return large_value(self.registry, value, self.version, held)

    def write(self, saved: SavedKey, value: object, sink: RdbSink) -> None:
        if isinstance(value, bytes):
            _write_key(saved, TYPE_STRING, sink)
            sink.write_string(value)
            return
        extension = self.registry.codec(value).extension(value)
        if extension:
            sink.write_byte(OPCODE_AUX)
            sink.write_strings([EXTENSION, extension])
        _write_key(saved, self.registry.code_in(value, self.version), sink)
        self.registry.codec(value).save_in(value, self.version, sink)

    def write_large(self, saved: SavedKey, value: object, large: LargeValue, sink: RdbSink) -> Iterator[None]:
        return _save_large(saved, self.registry.code_in(value, self.version), large, sink)

    def frame(self, records: bytes) -> bytes:
        self._writer.records(records)
        return self._writer.take()

    def finish(self) -> bytes:
        return self._writer.finish()


def _write_key(saved: SavedKey, code: int, sink: RdbSink) -> None:
    write_key(sink, code, saved.key, saved.expiry_ms, saved.idle_s, saved.frequency)


def _save_large(saved: SavedKey, code: int, large: LargeValue, sink: RdbSink) -> Iterator[None]:
    yield from large.save_extension(sink)
    _write_key(saved, code, sink)
    yield from large.save(sink)


class _Commands(CommandSink):
    def __init__(self, sink: RdbSink) -> None:
        self._sink: RdbSink = sink

    def command(self, arguments: list[bytes]) -> None:
        self._sink.write_bytes(encode_command(arguments))


class CommandForm(Form):
    """Commands, with a checksum after each chunk if `checksums`, and the time `now_s` unless that is -1."""

    def __init__(self, keyspace: Keyspace, functions: list[bytes], now_s: int, checksums: bool) -> None:
        super().__init__(keyspace, compress=False)
        self._checksums: bool = checksums
        self._next: bytes = (b"" if now_s < 0 else timestamp_line(now_s)) + release_line()  # precedes the next records
        self._functions: list[bytes] = functions[:]
        self._beside: list[list[bytes]] = [
            command for aux in self.registry.module_aux.values() for command in aux.commands()
        ]

    def head(self, sink: RdbSink) -> Iterator[None]:
        return _write_commands([[b"FUNCTION", b"LOAD", code] for code in self._functions], sink)

    def tail(self, sink: RdbSink) -> Iterator[None]:
        return _write_commands([[b"SELECT", b"0"], *self._beside] if self._beside else [], sink)

    def select(self, index: int, keys: int, expiries: int) -> None:
        self._next += encode_command([b"SELECT", b"%d" % index])

    def large_value(self, value: object, held: HeldBytes) -> LargeValue | None:
        if not self.registry.codec(value).replays_in_steps(value):
            return None
        return large_value(self.registry, value, max(self.registry.version_for(value), RDB_VERSION), held)

    def write(self, saved: SavedKey, value: object, sink: RdbSink) -> None:
        commands = _Commands(sink)
        self.registry.codec(value).replay(saved.key, value, commands)
        _replay_beside(saved, commands)

    def write_large(self, saved: SavedKey, value: object, large: LargeValue, sink: RdbSink) -> Iterator[None]:
        return _replay_large(saved, large, _Commands(sink))

    def frame(self, records: bytes) -> bytes:
        text = self._next + records
        self._next = b""
        return text + checksum_record(crc64(text), len(text)) if text and self._checksums else text


def _write_commands(commands: list[list[bytes]], sink: RdbSink) -> Iterator[None]:
    for command in commands:
        sink.write_bytes(encode_command(command))
        yield


def _replay_large(saved: SavedKey, large: LargeValue, sink: CommandSink) -> Iterator[None]:
    yield from large.replay(saved.key, sink)
    _replay_beside(saved, sink)


def _replay_beside(saved: SavedKey, sink: CommandSink) -> None:
    if saved.expiry_ms >= 0:
        sink.command([b"PEXPIREAT", saved.key, b"%d" % saved.expiry_ms])
    if saved.is_kept:
        sink.command([b"BLESS", b"SET", saved.key, b"NO-EVICT"])
