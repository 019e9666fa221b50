"""The form in which a slot migration sends keys: commands that the target runs and passes on to its replicas and log.

A string becomes SET or a part of MSET, and another small value becomes RESTORE.  A large value goes in pieces, as in an
append-only file, so that neither server stops for it.
"""

from collections import deque
from collections.abc import Iterator
from typing import Final

from miniredis.datatypes.frozen import HeldBytes
from miniredis.datatypes.table import Table
from miniredis.datatypes.value import Value
from miniredis.formats.crc64 import crc64
from miniredis.formats.dump import dump_value
from miniredis.formats.errors import FormatError
from miniredis.formats.large_values import large_value
from miniredis.formats.rdb_file import shown_key
from miniredis.formats.rdb_primitives import RdbSink, RdbSource
from miniredis.formats.rdb_versions import REDIS_7_2_RDB_VERSION, rdb_version_of
from miniredis.formats.registry import CommandSink, LargeValue
from miniredis.keyspace.database import Database, value_memory
from miniredis.keyspace.keyspace import Keyspace
from miniredis.keyspace.segments.reading import StoredKeys
from miniredis.keyspace.snapshot_forms import Form, SavedKey
from miniredis.resp.bytework import add_request
from miniredis.resp.encoder import encode_command

#: Commands are joined until they have this size.
CHUNK_BYTES: Final = 16 << 10
#: A value up to this size is encoded at once.
SMALL_BYTES: Final = 64 << 10
#: The view pauses while this much output waits for the target.
READY_BYTES: Final = 1 << 20
#: A string that was changed in place is copied up to this size; writers of a longer one wait until it is sent.
MAX_COPIED_BYTES: Final = 64 << 20


class Receiver:
    """What the target of a migration can take."""

    def __init__(self) -> None:
        #: The RDB version of a Redis or Valkey; 0 for a miniredis, which loads all.
        self.version: int = 0
        #: The modules of a Redis, which reports no failed command and has one database; None for other servers.
        self.modules: set[bytes] | None = None
        #: The keys that a Redis has got with expiring fields.  It expires these during an import, with the same effect.
        self.volatile_keys: set[bytes] = set()


class CommandQueue(CommandSink):
    """Encoded commands, in chunks that end between two commands."""

    def __init__(self) -> None:
        self.size: int = 0
        self._chunks: deque[tuple[bytes, int]] = deque()  # each with the number of its commands
        self._open = bytearray()
        self._open_count: int = 0
        self._db_index: int = -1

    def select(self, db_index: int) -> None:
        if db_index != self._db_index:
            self._db_index = db_index
            self.command([b"SELECT", b"%d" % db_index])

    def command(self, arguments: list[bytes]) -> None:
        size = add_request(self._open, arguments, CHUNK_BYTES)
        if size == 0:
            self.end_chunk()
            data = encode_command(arguments)
            self._chunks.append((data, 1))
            self.size += len(data)
            return
        self.size += size
        self._open_count += 1
        if len(self._open) >= CHUNK_BYTES:
            self.end_chunk()

    def end_chunk(self) -> None:
        if self._open_count > 0:
            self._chunks.append((bytes(self._open), self._open_count))
            self._open.clear()
            self._open_count = 0

    def move_to(self, other: CommandQueue) -> None:
        if self.size > 0:
            self.end_chunk()
            other.end_chunk()
            other._chunks.extend(self._chunks)
            other.size += self.size
            other._db_index = self._db_index
            self.clear()

    def clear(self) -> None:
        self.end_chunk()
        self._chunks.clear()
        self.size = 0
        self._db_index = -1

    def take(self, max_bytes: int, max_commands: int) -> tuple[bytes, int]:
        """Remove chunks until either limit is reached; return them with the number of their commands."""
        self.end_chunk()
        parts: list[bytes] = []
        size = count = 0
        while self._chunks and size < max_bytes and count < max_commands:
            data, commands = self._chunks.popleft()
            parts.append(data)
            size += len(data)
            count += commands
        self.size -= size
        return b"".join(parts), count


class Batches:
    """Decides which keys a `SlotView` writes.  A *batch* is some keys of one slot, as they are at one moment."""

    def next_batch(self) -> dict[int, set[bytes]] | None:
        """Begin a batch, after the last one was written; return its keys by database, or None at the end."""
        raise NotImplementedError

    def is_between_commands(self) -> bool:
        """False while a busy script has changes that are not logged yet."""
        raise NotImplementedError


def _extension_in(aux_field: bytes) -> bytes:
    if not aux_field:
        return b""
    source = RdbSource(aux_field)
    source.read_byte()  # its opcode
    source.read_string()  # its name
    return source.read_string()


class SlotForm(Form):
    """Writes to `output` and not to the view's sinks, since the order of the keys does not matter."""

    def __init__(self, keyspace: Keyspace, receiver: Receiver, batches: Batches, output: CommandQueue) -> None:
        super().__init__(keyspace, compress=False)  # that would take longer than sending
        self.receiver = receiver
        self.batches = batches
        self.output = output
        self._db_indexes: dict[int, int] = {id(each.table): each.index for each in keyspace.databases}

    def parts_of(self, database: Database) -> tuple[Table | None, StoredKeys | None]:
        return None, None

    def is_ready(self) -> bool:
        return self.output.size < READY_BYTES and self.batches.is_between_commands()

    def select(self, index: int, keys: int, expiries: int) -> None:
        """Each key knows its table."""

    def frame(self, records: bytes) -> bytes:
        self.output.end_chunk()
        return b""

    def _select_table(self, table: Table) -> None:
        self.output.select(self._db_indexes[id(table)])

    def write_missing(self, table: Table, key: bytes) -> None:
        self._select_table(table)
        self.output.command([b"DEL", key])

    def write_strings(self, table: Table, pairs: list[bytes]) -> None:
        """Write keys without an expiry, each followed by its string."""
        if pairs:
            self._select_table(table)
            self.output.command([b"MSET", *pairs])

    def _version_for(self, value: object) -> int:
        """Versions before that of Redis 7.2 lack the time at which a stream's consumer was active."""
        if self.receiver.version > 0:
            return self.receiver.version
        lowest = rdb_version_of(self.registry.codec(value).code_for(value))
        return max(lowest, REDIS_7_2_RDB_VERSION)

    def _admit(self, key: bytes, value: object, version: int) -> int:
        """Note a value that will be sent, and return its type code.  Raises FormatError if the target lacks that."""
        if self.receiver.modules is not None and isinstance(value, Value) and value.has_expiries():
            self.receiver.volatile_keys.add(key)
        module = self.registry.codec(value).module_name()
        if module and self.receiver.modules is not None and module not in self.receiver.modules:
            raise FormatError(f"it lacks the module {module.decode()}, for the key {shown_key(key)}")
        try:
            return self.registry.code_in(value, version)
        except FormatError as problem:
            raise FormatError(f"{problem}, in key {shown_key(key)}") from None

    def write(self, saved: SavedKey, value: object, sink: RdbSink) -> None:
        self._select_table(saved.table)
        if isinstance(value, bytes):
            expiry = [b"PXAT", b"%d" % max(saved.expiry_ms, 1)] if saved.expiry_ms >= 0 else []
            self.output.command([b"SET", saved.key, value, *expiry])
        else:
            version = self._version_for(value)
            self._admit(saved.key, value, version)
            self._restore(saved, dump_value(self.registry, value, compress=False, version=version))
        self._mark_as_kept(saved)

    def _restore(self, saved: SavedKey, payload: bytes) -> None:
        expiry_ms = max(saved.expiry_ms, 1) if saved.expiry_ms >= 0 else 0
        self.output.command([b"RESTORE", saved.key, b"%d" % expiry_ms, payload, b"REPLACE", b"ABSTTL"])

    def _mark_as_kept(self, saved: SavedKey) -> None:
        if saved.is_kept and self.receiver.version == 0:
            self.output.command([b"BLESS", b"SET", saved.key, b"NO-EVICT"])

    def large_value(self, value: object, held: HeldBytes) -> LargeValue | None:
        if value_memory(value) <= SMALL_BYTES:
            return None
        if isinstance(value, bytearray) and len(value) <= MAX_COPIED_BYTES:
            value = bytes(value)
        return large_value(self.registry, value, self._version_for(value), held)

    def write_large(self, saved: SavedKey, value: object, large: LargeValue, sink: RdbSink) -> Iterator[None]:
        version = self._version_for(value)
        code = self._admit(saved.key, value, version)
        if not large.has_pieces:
            return self._restore_in_steps(saved, code, version, large)
        return self._write_pieces(saved, version, large)

    def _write_pieces(self, saved: SavedKey, version: int, large: LargeValue) -> Iterator[None]:
        self.write_missing(saved.table, saved.key)
        for _ in large.send(saved.key, version, self.output):
            yield
            self._select_table(saved.table)
        if saved.expiry_ms >= 0:
            self.output.command([b"PEXPIREAT", saved.key, b"%d" % saved.expiry_ms])
        self._mark_as_kept(saved)

    def _restore_in_steps(self, saved: SavedKey, code: int, version: int, large: LargeValue) -> Iterator[None]:
        sink = RdbSink(compress=False)
        yield from large.save_extension(sink)
        extension = _extension_in(sink.take())
        sink.write_byte(code)
        parts: list[bytes] = []
        crc = 0
        for _ in large.save(sink):
            parts.append(sink.take())
            crc = crc64(parts[-1], crc)
            yield
        end = sink.take() + extension + version.to_bytes(2, "little")
        self._select_table(saved.table)
        self._restore(saved, b"".join([*parts, end, crc64(end, crc).to_bytes(8, "little")]))
        self._mark_as_kept(saved)
