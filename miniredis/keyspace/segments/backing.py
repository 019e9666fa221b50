"""The segments of one table of keys, and the state of each key: cold, warm or changed."""

from collections.abc import Callable, Iterator
from typing import Final, cast

from mypy_extensions import i64

from miniredis.datatypes.records import ADDRESS_BYTES, ColdValue
from miniredis.datatypes.streams.streams import StreamValue
from miniredis.datatypes.table import Table
from miniredis.datatypes.value import Value
from miniredis.formats.errors import FormatError
from miniredis.keyspace.database import Database
from miniredis.keyspace.effects import KeyStorage
from miniredis.keyspace.keyspace import Keyspace
from miniredis.keyspace.segments.expiries import Expiries, set_expiry
from miniredis.keyspace.segments.key_list import (
    CHANGED,
    DELETION,
    FIRST_KIND,
    HAS_COUNTER,
    HAS_DUE,
    HAS_PAGES,
    HAS_TIME,
    IS_DELETION,
    IS_INDEXED,
    IS_RETIMING,
    Block,
    Entry,
    KeyList,
    offset_at,
    size_at,
    weight_at,
)
from miniredis.keyspace.segments.kinds import PLAIN
from miniredis.keyspace.segments.pages.heads import FoundPages, Head, RunPatch
from miniredis.keyspace.segments.pages.page_cache import PageCache
from miniredis.keyspace.segments.pages.paged_keys import PagedKeys
from miniredis.keyspace.segments.segment import (
    LOCATION,
    WHOLE_VALUE,
    WRONG_CHECKSUM,
    ReadFailures,
    Segment,
    is_intact,
    record_of,
)
from miniredis.keyspace.segments.segment_set import SegmentSet

#: The number of key list entries that one step of a start loads.
STEP_ENTRIES: int = 4096
#: Without hot-memory, a string shorter than this leaves memory once it is saved.  As a warm key it would take over half
#: as much memory again.  A longer string stays, since a read from its file costs ten times as much as a lookup.
SMALL_STRING_BYTES: Final = 100
#: A warm value whose record has at most this size is written again when its expiry changes, since a retiming would cost
#: memory.
SMALL_RECORD_BYTES: Final = 100
#: A value is *heavy* if its memory is at least 1/HEAVY_PART of maxdisk.
HEAVY_PART: Final = 32


def stamp_flag(database: Database) -> int:
    """The entry flag for the kind of stamps that this database keeps; 0 if it keeps no stamps."""
    return 0 if database.access is None else HAS_COUNTER if database.access.counts else HAS_TIME


def _changes_unreported(value: Value) -> bool:
    """Whether any use may change the value without reporting the change.

    Expiry within a collection or a stream does not count, because the same items expire in the record too.
    """
    return value.changes_on_read() and not value.has_expiries() and not isinstance(value, StreamValue)


def _without_engine(key: bytes, value: object, commands: list[list[bytes]]) -> object:
    raise FormatError("only a server can run its patches")


class Backings(KeyStorage):
    """The state that the backings of one server share; store.py adds the limit of memory."""

    def __init__(self, keyspace: Keyspace, monotonic_ns: Callable[[], int]) -> None:
        self.keyspace = keyspace
        self.backings: list[TableBacking] = []
        #: All segments whose files are in use, by slot.
        self.segments: dict[int, Segment] = {}
        #: The setting hot-memory in bytes, or 0 for no limit.
        self.limit: int = 0
        #: The setting maxdisk in bytes, or 0 for no limit.
        self.disk_limit: int = 0
        #: The keys that got a record larger than `disk_limit`.
        self.unfit_keys: list[bytes] = []
        self.has_lent = False
        #: Whether the running command may give a value another encoding.  That does not count as a change, but a record
        #: must store the new encoding.
        self._may_convert = False
        self._dirty_at_loan: int = 0
        self.lookups: int = 0
        self.misses: int = 0
        self.failures = ReadFailures()
        self.cache = PageCache(self.segments, keyspace.limits, self.failures)
        #: Whether used_memory includes the cache.
        self.reports_pages = False
        self.run_patch: RunPatch = _without_engine
        #: The clock for `statistics.disk_ns`.
        self.monotonic_ns: Callable[[], int] = monotonic_ns

    def key_changed(self, db_index: int, key: bytes) -> None:
        backing = self.keyspace.databases[db_index].table.backing
        if backing is not None:
            backing.note_change(key)

    def current_backings(self) -> list[TableBacking]:
        """The backings of the server's databases, without those of a keyspace that is being loaded or was flushed."""
        found = [database.table.backing for database in self.keyspace.databases] if self.backings else []
        return [each for each in found if isinstance(each, TableBacking)]

    def reported_page_bytes(self) -> int:
        """The part of used_memory for pages that can leave memory."""
        return self.cache.cached_bytes + self.cache.unwritten_bytes if self.reports_pages else 0

    def begin_command(self, may_write: bool) -> None:
        if self.has_lent:
            self.settle(is_between_commands=True)
        self._may_convert = may_write

    def begin_loans(self) -> None:
        self.has_lent = True
        self._dirty_at_loan = self.keyspace.effects.dirty

    def settle(self, is_between_commands: bool) -> None:
        """End the loans.  If a change may not have named its key, all lent values count as changed."""
        if self.has_lent:
            effects = self.keyspace.effects
            has_changes = effects.may_lack_keys and self._dirty_at_loan != effects.dirty
            if self._may_convert and not has_changes:
                for index in range(self.keyspace.statistics.used_databases):
                    table = self.keyspace.databases[index].table
                    if isinstance(table.backing, TableBacking):
                        table.backing.note_conversions(table)
            self.note_uses()
            for backing in self.backings:
                backing.settle(has_changes, is_between_commands)
            self.has_lent = not is_between_commands

    def before_warming(self, backing: TableBacking, table: Table, key: bytes, weight: int, is_use: bool) -> None:
        """Called before a cold value is loaded into memory."""

    def note_size(self, backing: TableBacking, key: bytes, weight: int, is_load: bool) -> None:
        """Called after a value that can change in place was loaded or saved."""

    def note_uses(self) -> None:
        """Called before the loans end, while `is_lent` still tells which values were used."""

    def is_pinned(self, backing: TableBacking, key: bytes) -> bool:
        return False

    def load_head(self, key: bytes, head: Head) -> object:
        """Load the value that a head describes.  Raises UnreadableValue and FormatError."""
        return head.load(key, self.cache, self.keyspace.values, self.run_patch)


class TableBacking(SegmentSet):
    """The backing of one table.  It has no reference to the table, so that a dropped table is freed at once."""

    def __init__(self, shared: Backings, database: int) -> None:
        super().__init__(shared.segments, shared.keyspace.values, database)
        self.shared = shared
        self.paged = PagedKeys()
        self.expiries = Expiries(shared.segments)
        #: During a start: key -> the address and the entry of its last head.
        self._found_heads: dict[bytes, tuple[bytes, Entry]] = {}
        #: Warm key -> its address.
        self.warm = Table()
        #: Changed or deleted key -> the address of its last record; empty if it has none.
        self.changed = Table()
        #: The keys of `changed` that have changed since the last checkpoint began.
        self.recent = Table()
        #: The keys whose values were handed to code that may change them in place.
        self._lent: set[bytes] = set()
        #: Key of a stream -> (group, consumer) -> when the consumer was last seen.  Holds only times that are later
        #: than those in the record of the stream.
        self._seen: dict[bytes, dict[tuple[bytes, bytes], int]] = {}
        #: A key that is known to be in `recent`, so that its next change needs no lookup.
        self._latest: bytes | None = None
        self.cold_weight: i64 = 0
        self.warm_weight: i64 = 0
        #: The bytes on disk of the cold and warm keys.
        self.live_bytes: i64 = 0
        #: The bytes on disk of the last records of the changed keys.
        self.changed_bytes: i64 = 0
        #: The part of `changed_bytes` that belongs to deleted keys.  The stamp of a deleted key in `changed` holds the
        #: bytes of that key.
        self.deleted_bytes: int = 0
        #: With maxdisk, for the heavy values that can change in place: changed key -> the least memory that it has
        #: had since its last record.
        self._heavy: dict[bytes, int] = {}
        self._was_written = False  # since the last `fetch`

    def address_of(self, table: Table, key: bytes) -> bytes:
        return cast(bytes, table.address(key) or self.warm.peek(key) or self.changed.peek(key) or b"")

    # -- reading

    def stand_in(self, address: bytes) -> object:
        return self.segment_of(address).kinds[address[LOCATION]]

    def lists_memory(self) -> int:
        total = self.warm.contents_memory() + self.changed.contents_memory() + self.recent.contents_memory()
        return total + self.amendments_memory()

    def amendments_memory(self) -> int:
        """The memory of the patches and expiries that wait for a checkpoint."""
        unsaved = self.expiries.unsaved
        return self.paged.command_bytes + (unsaved.contents_memory() if unsaved.size() > 0 else 0)

    def saved_memory(self, table: Table) -> int:
        """The bytes that the table would gain if all values were loaded; negative if the values are tiny."""
        return int(self.cold_weight) - table.cold_memory()

    def extra_memory(self, table: Table) -> int:
        """The memory of the lists of keys, patches and expiries.

        Without hot-memory the result is at least `saved_memory`, so that the data counts as if it were all loaded.
        """
        retimings = self.expiries.recorded
        lists = self.lists_memory() + (retimings.contents_memory() if retimings.size() > 0 else 0)
        return lists if self.shared.limit > 0 else max(lists, self.saved_memory(table))

    def read(self, key: bytes, address: bytes) -> object:
        return self._decode(key, address, None)

    def _decode(self, key: bytes, address: bytes, data: bytes | None) -> object:
        segment, shared = self.segment_of(address), self.shared
        head = self.paged.recorded(key) if self.paged.by_key else None
        try:
            if head is not None:
                value = shared.load_head(key, head)
            else:
                if data is None:
                    data = segment.file.read(offset_at(address, LOCATION), size_at(address, LOCATION))
                if not is_intact(data, address):
                    raise FormatError(WRONG_CHECKSUM)
                value = segment.kinds[address[LOCATION]].decode(self.registry, data)
        except (MemoryError, OSError, FormatError) as problem:
            shared.failures.note_problem(segment.file.path, problem)
        else:
            if self._seen and isinstance(value, StreamValue):
                for (group, consumer), seen_ms in self._seen.get(key, {}).items():
                    value.groups[group].consumers[consumer].seen_ms = seen_ms
            return value
        raise shared.failures.error(key, WHOLE_VALUE, address)

    def warm_up(self, table: Table, key: bytes, address: bytes, data: bytes | None, is_use: bool) -> object:
        """Load a cold key.  `data` has its bytes if they were read already.  Raises UnreadableValue."""
        weight = weight_at(address, LOCATION)
        self.shared.before_warming(self, table, key, weight, is_use)
        value = self._decode(key, address, data)
        self.warm.set(key, address)
        table.make_resident(key, value)
        self.cold_weight -= weight
        self.warm_weight += weight
        self.shared.misses += 1
        if not isinstance(value, bytes):
            self.shared.note_size(self, key, weight, is_load=True)
        return value

    def warm_all(self, table: Table) -> None:
        for key in table.keys() if table.cold_memory() > 0 else []:
            address = table.address(key)
            if address is not None:
                self.warm_up(table, key, address, None, is_use=False)

    def cool(self, table: Table, key: bytes) -> bool:
        """Drop the value of a key from memory if it is warm and not lent."""
        address = None if key in self._lent else self.warm.peek(key)
        if not isinstance(address, bytes):
            return False
        table.make_cold(key, address)
        self.warm.discard(key)
        self.warm_weight -= weight_at(address, LOCATION)
        self.cold_weight += weight_at(address, LOCATION)
        return True

    def hand_out(self, table: Table, key: bytes, value: object, is_use: bool) -> object:
        shared = self.shared
        shared.lookups += 1
        if isinstance(value, ColdValue):
            began_ns = shared.monotonic_ns()
            value = self.warm_up(table, key, value.address, None, is_use)
            shared.keyspace.statistics.disk_ns += shared.monotonic_ns() - began_ns
        if not isinstance(value, bytes):
            if not shared.has_lent:
                shared.begin_loans()
            self._lent.add(key)
            if isinstance(value, Value) and _changes_unreported(value):
                self.write_again(key)
        return value

    def take_back(self, key: bytes) -> None:
        self._lent.discard(key)

    def is_lent(self, key: bytes) -> bool:
        return key in self._lent

    # -- changes

    def settle(self, has_changes: bool, ends_loans: bool) -> None:
        if has_changes:
            for key in self._lent:
                self.write_again(key)
        if ends_loans:
            self._lent.clear()
            self.paged.end_command()

    def fetch(self, requests: list[list[bytes]], word: int) -> None:
        """Prefetch the memory for looking up the keys of the requests in `recent`, `warm` and `changed`.

        Only writes use these tables.  So this does nothing unless a key was written since the last call.
        """
        if self._was_written:
            self._was_written = False
            for keys in (self.recent, self.warm, self.changed):
                keys.fetch(requests, word)

    def note_conversions(self, table: Table) -> None:
        for key in self._lent:
            address = self.warm.peek(key)
            if isinstance(address, bytes):
                value = table.resident(key)
                if isinstance(value, Value) and value.encoding() != cast(Value, self.stand_in(address)).encoding():
                    self.write_again(key)

    def note_change(self, key: bytes) -> None:
        if key is not self._latest and (self.changed.contains(key) or self.warm.contains(key)):
            self.note_write(key, None)

    def write_again(self, key: bytes) -> None:
        self.paged.stop_patch(key)
        self.note_change(key)

    def note_expiry(self, table: Table, key: bytes, at_ms: int) -> None:
        address = cast("bytes | None", self.warm.peek(key))
        is_large = address is not None and (size_at(address, LOCATION) > SMALL_RECORD_BYTES or key in self.paged.by_key)
        if is_large or table.address(key) is not None:
            self.expiries.note(key, at_ms)
        else:
            self.note_change(key)

    def note_seen(self, key: bytes, group: bytes, consumer: bytes) -> None:
        if not self.recent.contains(key):
            self._seen.setdefault(key, {})[group, consumer] = self.shared.keyspace.now_ms

    def note_write(self, key: bytes, address: bytes | None) -> None:
        paged = self.paged.by_key.get(key) if self.paged.by_key else None
        if paged is None:
            self._latest = key
        elif self.paged.note_change(paged):
            self.shared.keyspace.effects.want_commands(is_wanted=True)
            if not self.shared.has_lent:  # so that `settle` finds a change that was not a command's
                self.shared.begin_loans()
        if not self.recent.set(key, b""):
            return
        self._was_written = True
        if self.expiries.unsaved.size() > 0:
            self.expiries.unsaved.discard(key)
        if self._seen:
            self._seen.pop(key, None)
        if address is not None:
            self.cold_weight -= weight_at(address, LOCATION)
        else:
            address = cast("bytes | None", self.warm.pop(key))
            if address is None:
                if not self.changed.contains(key):
                    self.changed.set(key, b"")
                return
            self.warm_weight -= weight_at(address, LOCATION)
        self.live_bytes -= self.segment_of(address).bytes_of(address)
        self._keep_changed(key, address)

    def note_removal(self, key: bytes) -> None:
        if self.paged.by_key:
            self.paged.stop_patch(key)
        address = cast(bytes, self.changed.peek(key))
        if address and self.changed.stamp(key) < 0:
            size = int(self.segment_of(address).bytes_of(address))
            self.changed.set_stamp(key, size)
            self.deleted_bytes += size

    def _keep_changed(self, key: bytes, address: bytes) -> None:
        segment = self.segment_of(address)
        self.changed.set(key, address)
        segment.states[record_of(address)] = CHANGED
        self.changed_bytes += segment.bytes_of(address)
        if self.shared.disk_limit > 0:
            weight = int(weight_at(address, LOCATION))
            if weight * HEAVY_PART >= self.shared.disk_limit and segment.kinds[address[LOCATION]].code != PLAIN:
                self._heavy[key] = weight
            elif self._heavy:
                self._heavy.pop(key, None)

    def surplus_memory(self, table: Table) -> int:
        """By how much the old parts of heavy changed values are larger in memory than on disk.

        The ratio is that of their last records.  It says nothing about new parts, which may compress less.  The result
        may be negative: pending entries of a stream take more room on disk.
        """
        total = 0
        for key in list(self._heavy) if self._heavy else []:
            address = cast("bytes | None", self.changed.peek(key))
            if not address or key in self.paged.by_key:
                del self._heavy[key]
            else:
                weight, size = int(weight_at(address, LOCATION)), int(self.segment_of(address).bytes_of(address))
                kept = self._heavy[key] = min(self._heavy[key], table.last_memory_of(key))
                total += kept * (weight - size) // max(weight, 1)
        return total

    def _keep_live(self, segment: Segment, address: bytes) -> None:
        segment.states[record_of(address)] = FIRST_KIND + address[LOCATION]
        self.live_bytes += segment.bytes_of(address)

    def _bury(self, address: bytes) -> None:
        """Mark the record at this address as dead, because a later record has replaced it."""
        segment, record = self.segment_of(address), record_of(address)
        size = segment.bytes_of(address)
        if segment.states[record] == CHANGED:
            self.changed_bytes -= size
        else:
            self.live_bytes -= size
        segment.bury(address)

    def take_changed(self) -> Table:
        """Begin a checkpoint, and return the keys that it must write."""
        keys = self.recent if self.recent.size() == self.changed.size() else self.changed.copy()
        self.recent = Table()
        self._latest = None
        return keys

    # -- new segments

    def adopt(self, table: Table, segment: Segment, keys: KeyList, is_merge: bool, cools: bool) -> Iterator[None]:
        return self._adopt(table, segment, keys, is_merge, cools)

    def retimed_bytes(self) -> int:
        return self.expiries.recorded_bytes

    def before_copy(self, entry: Entry) -> None:
        if self.expiries.recorded.size() > 0:
            set_expiry(entry, self.expiries.recorded.peek(entry.key))

    def _adopt(self, table: Table, segment: Segment, keys: KeyList, is_merge: bool, cools: bool) -> Iterator[None]:
        self.segments.append(segment)
        for block in keys.blocks():
            self._adopt_block(table, segment, keys, block, is_merge, cools)
            yield

    def _adopt_block(
        self, table: Table, segment: Segment, keys: KeyList, block: Block, is_merge: bool, cools: bool
    ) -> None:
        is_usual = not (is_merge or cools or self.paged.by_key or self.shared.disk_limit > 0)
        at, record = block.entries_start, block.first
        while record < block.after:
            state = keys.states[record]
            if is_usual and state >= FIRST_KIND and keys.kinds[state - FIRST_KIND].code == PLAIN:
                at, record = self._adopt_strings(segment, keys, at, record, block.after)
            if record < block.after:
                entry = keys.entry_at(at)
                self._adopt_entry(table, segment, entry, record, is_merge, cools)
                at, record = int(entry.end), record + 1

    def _adopt_strings(self, segment: Segment, keys: KeyList, at: int, first: int, last: int) -> tuple[int, int]:
        """Adopt a run of plain strings that become warm, as a faster form of `_adopt_saved`.

        Returns the offset of the next entry and the number of the next record.
        """
        shortest = SMALL_STRING_BYTES if self.shared.limit == 0 else 0
        at, record, replaced, value_bytes, weight = self.changed.move_saved(
            keys.data, at, first, last, segment.prefix, shortest, self.warm, self.recent, self.expiries.recorded
        )
        if record > first:
            for start in range(0, len(replaced), ADDRESS_BYTES):
                self._bury(replaced[start : start + ADDRESS_BYTES])
            segment.states[first:record] = keys.states[first:record]
            self.live_bytes += value_bytes + (record - first) * int(segment.overhead)
            self.warm_weight += weight
        return at, record

    def _adopt_entry(
        self, table: Table, segment: Segment, entry: Entry, record: int, is_merge: bool, cools: bool
    ) -> None:
        address = b""
        if entry.flags & IS_DELETION:
            segment.states[record] = DELETION
        else:
            address = segment.address(record, entry.location)
        if entry.flags & IS_RETIMING:
            self.expiries.adopt(entry, segment, address, is_merge)
        elif not is_merge:
            self._adopt_saved(table, segment, entry, address, cools)
        elif address:
            self._adopt_moved(table, segment, entry.key, address)

    def _adopt_saved(self, table: Table, segment: Segment, entry: Entry, address: bytes, cools: bool) -> None:
        key = entry.key
        if self.deleted_bytes > 0:
            self.deleted_bytes -= max(self.changed.stamp(key), 0)
        self.expiries.bury(key)
        size = int(entry.size + segment.overhead)
        if self.paged.by_key:
            self.paged.note_record(key, entry.flags & HAS_PAGES != 0)
            size += self.paged.stored_bytes_of(key)
        if 0 < self.shared.disk_limit < size:
            self.shared.unfit_keys.append(key)
        old = cast(bytes, self.changed.pop(key))
        if old:
            self._bury(old)
        if entry.kind.encoding():  # not a plain `bytes`
            self.shared.note_size(self, key, entry.weight, is_load=False)
        if self.recent.contains(key):
            if address:
                self._keep_changed(key, address)
                if not table.contains(key):
                    self.note_removal(key)
            else:
                self.changed.set(key, b"")
        elif address:
            self._keep_live(segment, address)
            if (cools and key not in self._lent and not self.shared.is_pinned(self, key)) or (
                entry.kind.code == PLAIN and self.shared.limit == 0 and entry.size < SMALL_STRING_BYTES
            ):
                table.make_cold(key, address)
                self.cold_weight += entry.weight
            else:
                self.warm.set(key, address)
                self.warm_weight += entry.weight

    def _adopt_moved(self, table: Table, segment: Segment, key: bytes, address: bytes) -> None:
        self.expiries.bury(key)
        old = self.address_of(table, key)
        self._bury(old)
        if self.changed.contains(key):
            self._keep_changed(key, address)
            return
        self._keep_live(segment, address)
        growth = weight_at(address, LOCATION) - weight_at(old, LOCATION)  # a rebuilt key list only estimates weights
        if self.warm.contains(key):
            self.warm.set(key, address)
            self.warm_weight += growth
        else:
            table.make_cold(key, address)
            self.cold_weight += growth

    # -- the start

    def load(self, database: Database, segment: Segment, keys: KeyList) -> Iterator[None]:
        """Add the keys of the next segment to a database that has only cold ones."""
        self.segments.append(segment)
        segment.states = bytearray(keys.states)
        self.live_bytes += segment.total_bytes - segment.deletion_bytes
        self.cold_weight += keys.weight
        database.note_keys()
        flag, at, record = stamp_flag(database), keys.entries_start, 0
        while at < keys.entries_end:
            last = min(record + STEP_ENTRIES, len(keys.states))
            if record == last:
                raise FormatError("its key list has too many entries")
            while record < last:
                if database.slots is None:
                    at, record, replaced = database.table.load_cold(keys.data, at, record, last, segment.prefix, flag)
                    for start in range(0, len(replaced), ADDRESS_BYTES):
                        self._bury_cold(replaced[start : start + ADDRESS_BYTES])
                if record < last:
                    entry = keys.entry_at(at)
                    self._load_entry(database, entry, segment.address(record, entry.location), flag)
                    at, record = entry.end, record + 1
            yield

    def _bury_cold(self, address: bytes) -> None:
        self.cold_weight -= weight_at(address, LOCATION)
        self._bury(address)

    def _load_entry(self, database: Database, entry: Entry, address: bytes, flag: int) -> None:
        table, key = database.table, entry.key
        old = table.address(key)
        if old is not None and not entry.flags & IS_RETIMING:
            self._bury_cold(old)
        table.backing = None  # so that loading does not count as a change
        if entry.flags & IS_RETIMING:
            self.live_bytes -= self.segment_of(address).overhead
            self.expiries.adopt(entry, self.segment_of(address), address, is_merge=False)
            table.set_expiry(key, entry.expiry_ms)
            if entry.flags & flag:
                table.set_stamp(key, entry.stamp)
        elif entry.flags & IS_DELETION:
            database.remove(key)
        else:
            table.put(key, b"", entry.expiry_ms, None, entry.stamp if entry.flags & flag else None)
            table.make_cold(key, address)
            if old is None and database.slots is not None:
                database.slots.add(key)
            if entry.flags & HAS_DUE:
                database.volatile_keys.reschedule(key, entry.due_ms)
            if entry.flags & IS_INDEXED:
                self.unindexed.add(key)
            if entry.flags & HAS_PAGES:
                self._found_heads[key] = (address, entry)
        table.backing = self

    def end_load(self, database: Database, found: FoundPages) -> Iterator[None]:
        """Bury replaced retimings and resolve the heads.

        Call this after the last segment, when all pages are known.
        """
        yield from self.expiries.end_load(database.table)
        while self._found_heads:
            key, (address, entry) = self._found_heads.popitem()
            if database.table.address(key) != address:
                continue
            head = found.head(key, entry.pages, entry.kind, entry.weight)
            if head is None:
                database.remove(key)
            else:
                self.paged.load(key, head)
            yield
