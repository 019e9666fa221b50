"""How a data folder writes only what has changed, and holds more than fits in memory.

The files.  The manifest of the append-only file lists, and any Redis loads:

    base        an RDB file without keys: functions, definitions of indexes, marks of BLESS
    segments    immutable files of SET, RESTORE and DEL, one *record* for each key (keyspace/segments/text.py).  Each is
                of one database, and has a disposable key list beside it, from which a start learns its keys.
    swaps       only after SWAPDB: brings the databases of the segments to their present numbers
    tail        the commands since the last checkpoint

So the record that makes a value durable is also the place from which it is read, and the bytes that SAVE copies.

The states of a key (keyspace/segments/backing.py), and of its last record:

              lookup               write, DEL
      COLD  --------->  WARM  ------------------->  CHANGED         cold      the table has an address    LIVE
       |    <---------        <-------------------     ^            warm      the table has the value     LIVE
       |     cooling               checkpoint          |            changed   the tail has its commands   CHANGED
       +-----------------------------------------------+
                        SET, DEL, expiry                            All earlier records of a key are DEAD.

The states of a segment:  written -> synced and IN USE -> COMMITTED by a manifest -> REPLACED -> deleted.

Three operations write segments, one at a time:

    checkpoint  a rewrite (rewriting.py) of only the changed keys: a new tail begins, a view (keyspace/view.py) writes
                them as they were at that moment, and a manifest replaces the old base and tail
    merge       copies the needed records of some segments to a new one; a manifest replaces them by it
    spill       writes the changed keys at once and commits nothing, for code that cannot wait: loading, a script

Invariants:

 1. The files of the manifest on disk are always a prefix of the history of writes.  Replacing it is the only commit.
 2. A file and its name are synced before a manifest lists it.  A segment never changes after that.
 3. A key is cold or warm only if its record is synced, and equals its value and expiry.  So cooling writes nothing.
 4. A key becomes CHANGED when the table stores or removes it.  Values can also change in place, so a key that was
    looked up becomes CHANGED too if `effects.dirty` rises before the next command.  Finding the changed keys therefore
    does not depend on the keys or flags that a command declares.
 5. Of the records of a key, the last one in the order of the segments counts.  A merge puts its copies last, so it
    copies no DEAD record, and no deletion of a key that has a later record.
 6. A CHANGED record is still needed: the tail's commands build on it.  It is DEAD only in memory while its successor is
    not committed, so nothing is merged while a database has such a segment.
 7. A deletion stays as long as a segment that may have an earlier record of its key has any DEAD record.
 8. A file is deleted only after a manifest without it is surely on disk, and no snapshot has yet to read it.
 9. Each value is checked when it is read or copied.  A damaged one is an error for its key, and is never copied.
10. Key lists, uses and the reserve may be missing or damaged at any time.

After a crash, files that the manifest does not list are deleted; there is no other recovery.

A folder with less than MIN_DATA_BYTES is rewritten whole, unless hot-memory or maxdisk is set.  A table that was loaded
from an RDB file has only changed keys, so its first checkpoint converts it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Final

from miniredis.datatypes.table import Table, UnreadableValue
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.forkless import forkless_snapshots
from miniredis.dispatch.gates import GATE_DISK
from miniredis.formats.manifest import SWAPS_SUFFIX, Manifest, ManifestEntry
from miniredis.keyspace.keyspace import Keyspace
from miniredis.keyspace.segments import merging, uses
from miniredis.keyspace.segments.backing import TableBacking
from miniredis.keyspace.segments.checkpoint_form import CheckpointForm
from miniredis.keyspace.segments.output import Output, segment_bytes
from miniredis.keyspace.segments.segment import Segment
from miniredis.keyspace.segments.store import SegmentStore, resident_bytes
from miniredis.keyspace.view import KeyspaceView
from miniredis.persistence.aof_files import USES_SUFFIX, AofFiles
from miniredis.persistence.checkpoints.gate import CHECKPOINT_PRESSURE, WAITING_PRESSURE, DiskGate
from miniredis.persistence.checkpoints.reserve import Reserve, is_full_disk
from miniredis.persistence.checkpoints.segment_files import SegmentFiles, append, entry_of, file_of
from miniredis.persistence.checkpoints.task import Task
from miniredis.persistence.checkpoints.writer import CheckpointWriter
from miniredis.persistence.snapshots import Snapshots

MIN_DATA_BYTES: Final = 1 << 20
#: A last close leaves a shorter tail to the next start.
CLOSING_TAIL_BYTES: Final = 1 << 16
#: A server whose tail has not grown for this long counts as idle.
IDLE_MS: Final = 2000
RETRY_MS: Final = 1000
#: The bytes that one step of the background cools.
COOLED_BYTES: Final = 1 << 14
FULL_DISK: Final = b"OOM command not allowed when the disk is full. Deleting keys frees room."

#: Writes a manifest with these segments, and calls back with the error.
Commit = Callable[[list[ManifestEntry], Callable[[OSError | None], None]], None]


class Checkpoints:
    """Decides when one server writes segments.  `advance` is called when there may be something to do."""

    def __init__(self, snapshots: Snapshots, files: AofFiles, advance: Callable[[], None]) -> None:
        self._engine: Engine = snapshots.engine
        engine = self._engine
        self._snapshots = snapshots
        self._files = files
        self._advance = advance
        self.store = SegmentStore(engine.keyspace)
        self.store.monotonic_ns = engine.time.monotonic_ns
        self.segments = SegmentFiles(engine, files, self.store)
        self.gate = DiskGate(engine, self.store, self.wake, lambda: self.spill(engine.keyspace))
        self.reserve = Reserve(engine, files, lambda work, done: snapshots.writers.in_thread(work, done))
        self._job = engine.scheduler.job("a checkpoint")
        self._cooling = engine.scheduler.job("cooling values")
        self._writer: CheckpointWriter | None = None
        self._merge: Task | None = None
        #: Set for a server whose files are only read.
        self.is_passive = False
        #: Set after the last close.
        self.is_closing = False
        #: For BGREWRITEAOF: the segments up to this number are to lose all their waste; -1 for none.
        self.compacts_up_to = -1
        #: Whether segments wait for a checkpoint to put them back.
        self.lacks_files = False
        self.checkpoints = 0
        self.merges = 0
        #: Why the last checkpoint or spill has failed, if it has.
        self.failure = ""
        #: The count of written bytes up to which merges go before the next checkpoint, so that waste stays bounded.
        self._merges_until = 0
        self._written_before = 0
        self._retry_ms = 0
        #: Whether a checkpoint or a merge may still need the room of the spent reserve.
        self._needs_room = False
        self._tail = 0
        self._tail_ms = 0
        self._checked = 0
        self._saved_uses = 0
        self._loaded_ms = 0
        self._logged_failure = ""
        engine.admission.disk_rule = self.gate
        engine.storage.is_behind = self.gate.is_behind
        engine.memory.disk_bytes = self._disk_bytes

    # -- settings

    def has_limits(self) -> bool:
        return self._engine.config.int("hot-memory") > 0 or self._engine.config.int("maxdisk") > 0

    def is_wanted(self) -> bool:
        config = self._engine.config
        is_chosen = config.flag("aof-checkpoints") and config.flag("aof-use-rdb-preamble")
        return config.flag("appendonly") and (is_chosen or self.has_limits())

    def is_on(self) -> bool:
        """Whether the next rewrite is a checkpoint."""
        if self.store.backings:
            return True
        return self.is_wanted() and (self.has_limits() or self._engine.keyspace.keys_memory() >= MIN_DATA_BYTES)

    def apply_limits(self) -> None:
        engine, keyspace = self._engine, self._engine.keyspace
        self.store.limit = engine.config.int("hot-memory")
        limits = [self.store.limit, -(-engine.config.int("maxdisk") // 4)]
        self.store.unsaved_limit = min([each for each in limits if each], default=0)
        keyspace.while_loading = self._while_loading if self.store.limit else None
        engine.memory_limit.set_disk_limit(engine.config.int("maxdisk"))
        if self.store.limit and keyspace.databases[0].access is None:
            keyspace.track_access(counts=False)
        if self.has_limits():
            self.open_gate()

    def open_gate(self) -> None:
        """Call this before any table gets a backing."""
        self._engine.admission.gates |= GATE_DISK

    def _disk_bytes(self) -> int:
        self.store.measure()
        return 0 if self.is_passive else self.store.disk_bytes()

    # -- periodic work

    def wake(self) -> None:
        self._job.start(lambda end_ns: self._advance())

    def review(self, is_busy: bool) -> None:
        """Measure, cool, delete what is unused, and let writers go on.  `is_busy`: a rewrite or a merge is running."""
        store = self.store
        store.review()
        if store.is_over_limit():
            self._cooling.start(self._cool)
        if store.last_failure != self._logged_failure:
            self._logged_failure = store.last_failure
            self._engine.log("warning", f"Error: {store.last_failure}")
        self._delete_unused(is_busy)
        if not self.has_limits() or self.is_passive or self.is_closing:
            self.reserve.release()
            self.reserve.is_spent = False
        elif not self.reserve.is_spent or not (is_busy or self._needs_room):
            data = store.data_bytes()
            self.reserve.keep(store.unsaved + min(segment_bytes(data), data // 4) + MIN_DATA_BYTES // 4)
        is_stuck = self.failure and store.pressure() >= WAITING_PRESSURE
        stuck = b"MISCONF Errors writing a checkpoint: " + ascii(self.failure).encode() if is_stuck else b""
        self.gate.refusal = FULL_DISK if self.reserve.is_spent else stuck
        self.gate.release_writers(is_forced=not is_busy)

    def _cool(self, end_ns: int) -> float | None:
        self.store.settle(is_between_commands=True)
        self.store.measure()
        while self.store.make_room(0, COOLED_BYTES):
            if self._engine.time.monotonic_ns() >= end_ns:
                return 0.0
        return None

    def _delete_unused(self, is_busy: bool) -> None:
        for backing in [] if is_busy else [each for each in self.store.backings if each.is_abandoned]:
            if not any(map(self.segments.is_listed, backing.segments)):
                self.store.drop(backing)
        for file in self.segments.take_unused():
            self._snapshots.writers.in_thread(file.delete, lambda problem: None)

    def on_write_error(self, problem: Exception | None) -> bool:
        """Return whether another attempt may succeed at once."""
        if not is_full_disk(problem) or not self.has_limits():
            return False
        self.gate.refusal, self._needs_room = FULL_DISK, True
        return self.reserve.spend()

    def are_in_place(self, count: int) -> bool:
        """Check the next few files.  With hot-memory a missing one is no loss of the log: a checkpoint puts it back."""
        segments = [] if self.is_passive else list(self.store.segments.values())
        self._checked += count
        chosen = [segments[(self._checked + at) % len(segments)] for at in range(min(count, len(segments)))]
        if not self.store.limit:
            return all(file_of(segment).is_in_place() for segment in chosen)
        for segment in chosen:
            if segment.is_committed and not self.lacks_files and file_of(segment).can_be_put_back():
                self._engine.log("warning", f"Another program has deleted {segment.file.path}; it is written again")
                self.lacks_files = True
        return True

    def prepare_new_log(self) -> bool:
        """Whether all values can go to a new log, after the files of the old one were lost."""
        if self.store.limit:
            return all(file_of(segment).descriptor >= 0 for segment in self.store.segments.values())
        return not self.load_all()

    # -- checkpoints

    def is_due(self, tail: int) -> bool:
        """Whether a checkpoint is worth its cost; `tail` has the bytes of the commands since the last."""
        store, config, now_ms = self.store, self._engine.config, self._engine.keyspace.now_ms
        if tail != self._tail:
            self._tail, self._tail_ms = tail, now_ms
        backings = [backing for _, backing in store.current()]
        if self.is_passive:
            return False
        if store.pressure() >= CHECKPOINT_PRESSURE or (store.unsaved > store.limit > 0 and store.is_over_limit()):
            return True
        if self.lacks_files or any(backing.segments and not backing.segments[-1].is_committed for backing in backings):
            return True
        if config.int("auto-aof-rewrite-percentage") == 0 and not self.has_limits():
            return False
        replaced = sum(backing.changed_bytes for backing in backings)
        flushed = sum(
            segment.file.size
            for backing in store.backings
            if backing.is_abandoned
            for segment in backing.segments
            if segment.is_committed
        )
        # The bytes that a checkpoint frees, and those that it writes again: all of a large list for one new item.
        gain, cost = tail + flushed + max(replaced - store.unsaved, 0), min(replaced, store.unsaved)
        data = store.data_bytes()
        if self.is_closing or self.reserve.is_spent:
            return gain >= max(CLOSING_TAIL_BYTES, cost // 2) or (not store.backings and data > MIN_DATA_BYTES)
        least = max(config.int("auto-aof-rewrite-min-size"), segment_bytes(data))
        if config.int("maxdisk") > 0 or now_ms - self._tail_ms >= IDLE_MS:
            return gain > max(min(least, data // 16), MIN_DATA_BYTES, cost // 2)
        return gain >= max(least, 2 * cost)

    def _form(self, keyspace: Keyspace) -> CheckpointForm:
        self.open_gate()
        output = Output(segment_bytes(self.store.data_bytes()))
        return CheckpointForm(self.store, keyspace, output, self._engine.config.flag("rdbcompression"))

    def begin(self) -> CheckpointWriter:
        """Write the keys as they are now."""
        self._written_before = self.segments.written_bytes
        form = self._form(self._engine.keyspace)
        self._writer = CheckpointWriter(self._snapshots, self._files, self.segments, form, self._written)
        return self._writer

    def _written(self) -> None:
        writer, self._writer = self._writer, None
        assert writer is not None
        self.failure = writer.message
        self.lacks_files = self.lacks_files and writer.problem is not None
        self.on_write_error(writer.problem)
        self._merges_until = 3 * self.segments.written_bytes - 2 * self._written_before + 1
        self.wake()

    def committed(self, manifest: Manifest) -> None:
        self.segments.after_commit(manifest)
        self.wake()

    # -- spills

    def _while_loading(self, keyspace: Keyspace) -> None:
        """A keyspace that will replace the server's is in memory beside it, and gets half of the limit."""
        if resident_bytes(keyspace) > max(self.store.limit // 2, MIN_DATA_BYTES):
            self.spill(keyspace)

    def spill(self, keyspace: Keyspace) -> None:
        """Move the changed values of a keyspace to disk, and block meanwhile.  If that fails, they stay in memory."""
        if self._engine.keyspace.now_ms < self._retry_ms:
            return
        if self._writer is not None:
            self._writer.wait()
        self.finish_merge()
        form = self._form(keyspace)
        view = KeyspaceView(form, lambda: False, 0)

        def steps() -> Iterator[object]:
            self._files.begin_folder()
            while not view.is_done:
                yield view.step()

        def ended(problem: Exception | None) -> None:
            view.close()
            self.failure = self._note_failure("Values cannot be moved to disk", problem)

        self._start(self.segments.write(steps(), form.output, is_merge=False, cools=True), ended).finish()

    def _start(self, steps: Iterator[object], on_end: Callable[[Exception | None], None]) -> Task:
        return Task(self._engine, self._snapshots.writers.in_thread, steps, on_end)

    def _note_failure(self, what: str, problem: Exception | None) -> str:
        if problem is None:
            return ""
        self._engine.log("warning", f"{what}: {problem}")
        if not self.on_write_error(problem):
            self._retry_ms = self._engine.keyspace.now_ms + RETRY_MS
        return str(problem)

    # -- merges

    def is_merging(self) -> bool:
        return self._merge is not None

    def prefers_merge(self) -> bool:
        return self.segments.written_bytes < self._merges_until

    def finish_merge(self) -> None:
        if self._merge is not None:
            self._merge.finish()

    def begin_merge(self, commit: Commit) -> bool:
        """Start the next merge, if one is due."""
        if not self.is_passive and self._engine.keyspace.now_ms >= self._retry_ms:
            size = 0 if self.reserve.is_spent else segment_bytes(self.store.data_bytes())
            for database, backing in self.store.current():
                if merged := merging.choose(backing, size, self.reserve.is_spent, self.compacts_up_to):
                    self._merge = self._start(self._merge_steps(database.table, backing, merged, commit), self._merged)
                    return True
            self._needs_room = False
        self.compacts_up_to = -1
        return False

    def _merge_steps(
        self, table: Table, backing: TableBacking, merged: list[Segment], commit: Commit
    ) -> Iterator[object]:
        output, before = Output(2 * segment_bytes(self.store.data_bytes())), len(backing.segments)
        yield from self.segments.write(
            merging.copy_needed(table, backing, merged, output), output, is_merge=True, cools=False
        )
        added = [entry_of(each) for each in backing.segments[before:]]
        for segment in merged:
            segment.is_replaced = True
        backing.segments = [each for each in backing.segments if not each.is_replaced]
        gone = {file_of(each).name for each in self.store.segments.values() if each.is_replaced}
        entries = [entry for entry in self._files.manifest.segments if entry.name not in gone]
        if added and entries and entries[-1].name.endswith(SWAPS_SUFFIX):
            last = entries.pop()
            added.append(ManifestEntry(last.name, self.segments.new_entry(b"").sequence, last.kind, last.size))
        self.merges += 1
        commit(entries + added, self._merged)

    def _merged(self, problem: Exception | None) -> None:
        self._merge = None
        self._note_failure("Segments cannot be merged", problem)
        self.wake()

    # -- start and end

    def _uses_path(self) -> str:
        """Empty if no policy needs the uses of keys."""
        is_needed = self.is_wanted() and self._engine.config.text("maxmemory-policy").endswith((b"-lru", b"-lfu"))
        return self._files.path(self._files.prefix()) + USES_SUFFIX if is_needed else ""

    def load_uses(self) -> None:
        self._loaded_ms = self._engine.keyspace.now_ms
        if path := self._uses_path():
            with suppress(OSError):
                self._saved_uses = uses.apply_uses(self._engine.keyspace, self._files.disk.read_file(path))

    def save_uses(self) -> None:
        keyspace, disk, path = self._engine.keyspace, self._files.disk, self._uses_path()
        if not path or self.is_passive:
            return
        with suppress(OSError):
            since_ms = self._loaded_ms
            if not 0 <= self._saved_uses <= 2 * keyspace.total_keys():
                disk.unlink(path)
                since_ms = 0
            for frame in uses.frames(keyspace, since_ms, only_resident=since_ms > 0 and self.store.cooled == 0):
                append(disk, path, [frame], syncs=False)

    def load_all(self) -> str:
        """Bring all values into memory and stop using segments; return the reason if that is not possible."""
        store = self.store
        if not store.backings:
            return ""
        if store.limit:
            return "hot-memory keeps values only in the append only files"
        try:
            for database, backing in store.current():
                backing.warm_all(database.table)
        except UnreadableValue:
            return store.last_failure
        for snapshot in forkless_snapshots(self._engine).running:
            snapshot.fail("the append only file was turned off")
        for database, _ in store.current():
            database.complete_key_index()
            database.table.backing = None
        for backing in list(store.backings):
            store.drop(backing)
        self.segments.leave()
        return ""

    def close(self) -> None:
        self._job.cancel()
        self._cooling.cancel()
        self.gate.close()
        self.reserve.release()
        self.segments.close()
