"""A view of all databases as they were at one moment, written in short steps while commands change them.

The view walks through each table in the order of positions.  Guards on the tables of keys and of marks
(datatypes/guards.py) see every change, and every use of a value that can change in place.  If the walk has not reached
that key, its record is encoded first and kept until it does.  A large value is frozen instead, and written next; see
formats/large_values.py.  The view follows the tables, not the databases, so FLUSHDB and SWAPDB do not concern it.

If a database has segments, the walk visits only its changed keys.  The others are in files that never change.

Dragonfly's snapshots and Valkey's forkless save also save an entry before its first change.  Both have a version number
in each bucket or key for that; here the position of the walk and the kept records tell what was saved, so keys need no
room for it.  And both make the writers of a large value wait until it is saved, which here only some types need.
"""

from collections import deque
from collections.abc import Callable, Iterator
from typing import Final, cast

from miniredis.datatypes.frozen import ABSENT, END, FrozenTable, HeldBytes, add_guard, remove_guard
from miniredis.datatypes.guards import TableGuard
from miniredis.datatypes.records import IS_FLAT, ColdValue
from miniredis.datatypes.table import Table, position_of
from miniredis.datatypes.value import Value
from miniredis.formats.long_strings import STEP_BYTES
from miniredis.formats.rdb_primitives import Incompressible, RdbSink
from miniredis.formats.registry import LargeValue
from miniredis.keyspace.database import Database
from miniredis.keyspace.keyspace import Keyspace
from miniredis.keyspace.segments.reading import StoredKeys, StoredValue
from miniredis.keyspace.segments.segment import DiskRead
from miniredis.keyspace.snapshot_forms import Form, SavedKey
from miniredis.keyspace.usage import KeyUsage

#: The keys that one step reads, and that it inspects for values which need a newer format.
MIN_STEP_KEYS: int = 32
MAX_STEP_KEYS: int = 512 if IS_FLAT else 64
INSPECTED_KEYS: Final = 8 * MAX_STEP_KEYS


class _Entry:
    """A key that was taken out of the walk and is not in the output yet."""

    def __init__(self, database: DatabaseView, saved: SavedKey, value: object, sink: RdbSink) -> None:
        self.database: DatabaseView = database
        self.saved: SavedKey = saved
        #: Set until the entry no longer depends on the value.
        self.value: object = value
        self.sink: RdbSink = sink
        self.value_id: int = 0  # set while it is in `_unfinished`
        self.is_begun: bool = False
        self.is_awaited: bool = False
        self.large: LargeValue | None = None
        self.steps: Iterator[None] | None = None
        #: Output of steps that ran before their turn.
        self.early: deque[bytes] | None = None
        self.held_bytes: int = 0


class DatabaseView(TableGuard):
    """The tables that one database had."""

    def __init__(self, view: KeyspaceView, database: Database, form: Form) -> None:
        self.view: KeyspaceView = view
        self.index: int = database.index
        self.keys: FrozenTable = FrozenTable(database.table, view.held)
        remove_guard(database.table, self.keys)  # it keeps records, not values
        chosen, stored = form.parts_of(database)
        #: The keys that the walk visits; None for all.  A key leaves this table only if it is taken out of the walk.
        self.chosen: Table | None = chosen
        self.stored: StoredKeys | None = stored
        if chosen is not None:
            self.keys.position = 0 if chosen.size() > 0 else END
        self.expiries: int = database.table.expiring()
        self.kept: Table = database.kept
        self.access: KeyUsage | None = database.access
        self.was_selected: bool = False
        for table in (database.table, self.kept):
            add_guard(table, self)

    def is_unread(self, key: bytes) -> bool:
        if self.chosen is None:
            return self.keys.is_unread(key)
        return position_of(key) >= self.keys.position and self.chosen.contains(key)

    def take_out(self, key: bytes, record: bytes) -> None:
        """Let the walk write this record, which may be empty, in place of a key."""
        if self.chosen is not None:
            self.chosen.discard(key)
        if record or self.chosen is None:
            self.keys.keep(key, record or ABSENT)

    def before_change(self, table: object, key: bytes) -> None:
        keys = self.keys
        if (table is keys.table or table is self.kept) and self.is_unread(key):
            self.view.keep(self, key, keys.table.peek(key))

    def before_use(self, table: object, key: bytes, value: object) -> None:
        if table is not self.kept:
            self.view.before_use(self, table, key, value)

    def saved_key(self, key: bytes) -> SavedKey:
        saved = SavedKey(self.keys.table, key, self.keys.table.expiry(key))
        access = self.access
        if access is not None and access.counts:
            saved.frequency = access.frequency(key)
        elif access is not None:
            saved.idle_s = access.idle_ms(key) // 1000
        saved.is_kept = self.kept.size() > 0 and self.kept.contains(key)
        return saved

    def end_walk(self) -> None:
        """Drop the tables.  That of the keys keeps this guard, since MOVE may bring a value that is not written yet."""
        remove_guard(self.kept, self)
        self.keys.close()
        self.kept = self.keys.table
        self.access = self.chosen = None
        if self.stored is not None:
            self.stored.close()
            self.stored = None


class KeyspaceView:
    """Call `step` until `is_done`, and `close` in any case."""

    def __init__(self, form: Form, is_reading: Callable[[], bool], max_counted: int) -> None:
        """`is_reading` tells whether the code that runs now is a command that only reads.

        A large value that waits for its turn counts as held with at most `max_counted` bytes: most of it may still be
        shared with its key, and one huge value must not use up the room of all writers.
        """
        self._max_counted: int = max_counted
        keyspace = form.keyspace
        self._keyspace: Keyspace = keyspace
        self._form: Form = form
        self._is_reading: Callable[[], bool] = is_reading
        self.held: HeldBytes = HeldBytes()
        self.is_done: bool = False
        #: What kept a value from being encoded during a command; `step` raises it.
        self._defect: Exception | None = None
        self.keys: int = 0
        self.total_keys: int = keyspace.total_keys()
        self._databases: list[DatabaseView] = [self._view_of(each) for each in keyspace.databases]
        self._selected: DatabaseView | None = None
        self._sink: RdbSink = RdbSink(form.compress)
        self._incompressible = Incompressible()
        self._scratch: RdbSink = RdbSink(form.compress, self._incompressible)
        self._queue: deque[_Entry] = deque()
        self._current: _Entry | None = None
        #: The entries that depend on a value that can change in place, by its identity: RENAME changes its key.
        self._pinned: dict[int, _Entry] = {}
        #: All values in steps, by their identity.  They are kept so that no new value gets the same identity.
        self._unfinished: dict[int, object] = {}
        self._framed: list[bytes] = []
        #: The disk read that the next step needs; a thread can do it in advance.
        self.wanted: DiskRead | None = None
        self._is_inspecting: bool = form.inspects
        self._steps: Iterator[None] | None = self._new_steps()

    def _new_steps(self) -> Iterator[None]:
        return self._write_all()

    def _view_of(self, database: Database) -> DatabaseView:
        return DatabaseView(self, database, self._form)

    # -- before changes

    def before_use(self, database: DatabaseView, table: object, key: bytes, value: object) -> None:
        is_unread = table is database.keys.table and database.is_unread(key)
        if not is_unread and id(value) not in self._pinned:
            return
        if self._is_reading() and not (isinstance(value, Value) and value.changes_on_read()):
            return
        if is_unread:
            self.keep(database, key, value)
        entry = self._pinned.get(id(value))
        if entry is not None:
            self._release(entry, takes_all_steps=True)

    def keep(self, database: DatabaseView, key: bytes, value: object) -> None:
        """Take an unread key out of the walk, with its present value or None."""
        if value is None:
            self._form.write_missing(database.keys.table, key)
            database.take_out(key, b"")
            return
        try:
            self._form.inspect(value)
            entry = _Entry(database, database.saved_key(key), value, self._scratch)
            self._begin(entry)
        except Exception as defect:
            self._fail(defect)
            return
        if entry.large is None:
            database.take_out(key, self._scratch.take())
            return
        database.take_out(key, b"")
        self._hold(entry, entry.sink.size + min(entry.large.size_bytes, self._max_counted))
        self._enqueue(entry)

    def _begin(self, entry: _Entry) -> bool:
        """Encode the entry, or return True if it needs further steps."""
        value = entry.value
        entry.is_begun = True
        large = self._form.begin_value(entry.saved, value, self.held)
        if large is None:
            self._form.write(entry.saved, value, entry.sink)
            self._unpin(entry)
            return False
        entry.large = large
        entry.value_id = id(value)
        self._unfinished[entry.value_id] = value
        entry.steps = self._form.write_large(entry.saved, value, large, entry.sink)
        return self._advance(entry)

    def _advance(self, entry: _Entry) -> bool:
        """Take one step of an entry; False if it has ended."""
        if entry.large is not None and entry.steps is not None:
            for _ in entry.steps:
                if not entry.large.is_live:
                    self._unpin(entry)
                return True
        self._end(entry)
        return False

    def _end(self, entry: _Entry) -> None:
        if entry.large is not None:
            entry.large.close()
            self._unfinished.pop(entry.value_id, None)
        entry.large = entry.steps = None
        self._unpin(entry)

    def _release(self, entry: _Entry, takes_all_steps: bool) -> None:
        """Begin a queued entry before its turn; with `takes_all_steps`, go on until it does not need its value."""
        try:
            if not entry.is_begun:
                self._begin(entry)
                self._hold(entry, entry.sink.size)
            while takes_all_steps and entry.value is not None:
                if entry.sink.size >= STEP_BYTES:
                    chunk = entry.sink.take()
                    entry.early = entry.early or deque()
                    entry.early.append(chunk)
                    self._hold(entry, len(chunk))
                self._advance(entry)
        except Exception as defect:
            self._fail(defect)

    def _hold(self, entry: _Entry, size: int) -> None:
        entry.held_bytes += size
        self.held.count += size

    def _enqueue(self, entry: _Entry) -> None:
        """The entry takes the scratch sink with it."""
        self._scratch = RdbSink(self._form.compress, self._incompressible)
        self._queue.append(entry)
        if entry.value is not None and not isinstance(entry.value, bytes):
            self._pinned[id(entry.value)] = entry

    def _unpin(self, entry: _Entry) -> None:
        if entry.value is not None:
            self._pinned.pop(id(entry.value), None)
            entry.value = None

    def _fail(self, defect: Exception) -> None:
        """The command must not suffer from a value that cannot be saved."""
        self.close()
        self._defect = defect

    # -- for commands that can wait

    def would_hold(self, table: Table, key: bytes) -> bool:
        """Whether a write of this key may add to the old data."""
        return self._unread_in(table, key) is not None or id(table.resident(key)) in self._unfinished

    def needs_value(self, table: Table, key: bytes) -> bool:
        """Whether the value of this key is live and large, so that a change would take all its steps at once.

        If so, it is written next.
        """
        value = table.resident(key)
        if value is None or isinstance(value, (bytes, ColdValue)):
            return False
        database = self._unread_in(table, key)
        if database is not None:
            self.keep(database, key, value)
        entry = self._pinned.get(id(value))
        if entry is None:
            return False
        if not entry.is_begun:
            self._release(entry, takes_all_steps=False)
        if entry.value is None or self._defect is not None:
            return False
        if not entry.is_awaited and entry in self._queue:
            entry.is_awaited = True
            self._queue.remove(entry)
            self._queue.appendleft(entry)
        return True

    def _unread_in(self, table: Table, key: bytes) -> DatabaseView | None:
        for guard in table.guards or []:
            if isinstance(guard, DatabaseView) and guard.view is self and guard.keys.table is table:
                return guard if guard.is_unread(key) else None
        return None

    # -- the walk

    def is_ready(self) -> bool:
        """Whether the next step would not wait for the disk."""
        return (self.wanted is None or self.wanted.is_done) and self._form.is_ready()

    def step(self) -> bytes:
        """The next bytes of the file, possibly none.  Raises whatever keeps a value from being encoded."""
        if self._defect is not None:
            raise self._defect
        assert self._steps is not None
        size = 0
        self.wanted = None
        for _ in self._steps:
            if self._sink.size == size or self._must_pause():
                break
            size = self._sink.size
        self._frame()
        if self.is_done:
            self._framed.append(self._form.finish())
        chunk = b"".join(self._framed)
        self._framed = []
        return chunk

    def _must_pause(self) -> bool:
        return self._sink.size >= STEP_BYTES or len(self._framed) > 0 or self.wanted is not None

    def _frame(self) -> None:
        if not self._is_inspecting:
            self._framed.append(self._form.frame(self._sink.take()))

    def _write_all(self) -> Iterator[None]:
        if self._is_inspecting:
            for database in self._databases:
                yield from self._inspect(database)
            self._is_inspecting = False
        yield from self._form.head(self._sink)
        for database in self._databases:
            count = MIN_STEP_KEYS
            while database.keys.position < END:
                is_light = self._write_keys(database, count)
                count = min(2 * count, MAX_STEP_KEYS) if is_light else max(count // 2, MIN_STEP_KEYS)
                yield
                while self._queue:
                    yield from self._write_entry(self._queue.popleft())
            if database.stored is None:
                database.end_walk()
        for database in self._databases:  # last, since writers never wait for these
            if database.stored is not None:
                yield from self._write_stored(database, database.stored)
                database.end_walk()
        yield from self._form.tail(self._sink)
        self.is_done = True

    def _write_stored(self, database: DatabaseView, stored: StoredKeys) -> Iterator[None]:
        for piece in stored.pieces(self._form.version):
            self._select(database)
            if isinstance(piece, DiskRead):
                self.wanted = piece
            elif isinstance(piece, StoredValue):
                saved = SavedKey(database.keys.table, piece.key, piece.expiry_ms)
                saved.is_kept = database.kept.contains(piece.key)
                yield from self._write_entry(_Entry(database, saved, piece.value, self._scratch))
            else:
                self._sink.write_bytes(cast(bytes, piece))
                self.keys += stored.keys
            yield

    def _inspect(self, database: DatabaseView) -> Iterator[None]:
        """Show the form all values that may need a newer format; `keep` shows those that change meanwhile."""
        position = database.keys.position
        table, chosen = database.keys.table, database.chosen
        while position < END:
            if chosen is None:
                end = table.advance(position, INSPECTED_KEYS)
                values = table.unusual(position, end)
            else:
                end = chosen.advance(position, MIN_STEP_KEYS)
                values = [
                    table.peek(cast(bytes, key)) for key in chosen.between(position, end, None, with_values=False)
                ]
            for value in values:
                self._form.inspect(value)
            position = end
            yield

    def _select(self, database: DatabaseView) -> None:
        if database is not self._selected:
            self._frame()
            self._form.select(database.index, 0 if database.was_selected else database.keys.size, database.expiries)
            self._selected = database
            database.was_selected = True

    def _write_keys(self, database: DatabaseView, count: int) -> bool:
        """Write about `count` more keys, or queue them; return whether that was little work."""
        self._select(database)
        sink = self._sink
        form = self._form
        before = form.written(sink)
        others: list[object] = []
        if database.chosen is None:
            end = database.keys.end_of(count)
            self.keys += form.write_keys(database.keys, end, database.access, sink, others)
        else:
            end = self._take_chosen(database, database.chosen, min(count, 4 * MIN_STEP_KEYS), others)
        for record in database.keys.take_old(end)[1::2]:
            sink.write_bytes(cast(bytes, record))
            self.keys += 1
        has_room = True
        for at in range(0, len(others), 2):
            key, value = cast(bytes, others[at]), others[at + 1]
            has_room = has_room and form.written(sink) - before < STEP_BYTES
            entry = _Entry(database, database.saved_key(key), value, self._scratch)
            if has_room and not self._begin(entry):
                sink.write_bytes(entry.sink.take())
                self.keys += 1
            else:
                has_room = False
                self._enqueue(entry)
        return has_room and form.written(sink) - before < STEP_BYTES // 2

    def _take_chosen(self, database: DatabaseView, chosen: Table, count: int, found: list[object]) -> int:
        """Write the next keys, or append each followed by its value; return the position after them."""
        keys = database.keys
        end = min(chosen.advance(keys.position, count), keys.old.advance(keys.position, count))
        taken = cast("list[bytes]", chosen.between(keys.position, end, None, with_values=False))
        unwritten = self._form.write_chosen(keys.table, taken)
        self.keys += len(taken) - len(unwritten)
        for key in unwritten:
            value = keys.table.peek(key)
            if value is None:
                self._form.write_missing(keys.table, key)
            else:
                found += (key, value)
        return end

    def _write_entry(self, entry: _Entry) -> Iterator[None]:
        self._current = entry
        self._select(entry.database)
        if not entry.is_begun:
            self._begin(entry)
        while True:
            while entry.early is not None and len(entry.early) > 0:
                chunk = entry.early.popleft()
                self._hold(entry, -len(chunk))
                self._sink.write_bytes(chunk)
                yield
            self._sink.write_bytes(entry.sink.take())
            if entry.steps is None:
                break
            if entry.large is not None and isinstance(entry.large.wanted, DiskRead):
                self.wanted, entry.large.wanted = entry.large.wanted, None
            yield
            self._advance(entry)  # its output follows the early one
        self._hold(entry, -entry.held_bytes)
        self._current = None
        self.keys += 1
        yield

    def close(self) -> None:
        """Remove all guards and drop the old data."""
        for entry in self._queue:
            self._end(entry)
        if self._current is not None:
            self._end(self._current)
        self._queue.clear()
        for database in self._databases:
            remove_guard(database.keys.table, database)
            database.end_walk()
        for each in self._keyspace.databases:
            for guard in each.table.guards or []:
                if isinstance(guard, DatabaseView) and guard.view is self:
                    remove_guard(each.table, guard)
        self._databases = []
        self._steps = self._selected = self._current = None
