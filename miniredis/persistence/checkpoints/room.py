"""The policy for room: weighs hot-memory, maxmemory, maxdisk, the free disk space and descriptors.

Eviction cannot be undone, so keys are evicted only for what lasts and is known:

1. Values leave memory first.  With hot-memory, keys are evicted only for what cannot leave: names, addresses, indexes,
   and the largest value that changes.  Values get what these and the buffers of clients leave of maxmemory, and always
   their `_least_hot` bytes.
2. Without hot-memory, maxmemory limits the data as in Redis.  Values leave memory to pay for the lists of warm and
   changed keys.
3. maxdisk evicts by the sizes of records.  A changed key counts with its last record until it has a new one.
4. A value that can never fit is refused.  If that shows only when it is saved, it is the first key to be evicted.
5. Segments stay open only with descriptors that no client can take.

Where nothing can be evicted, requests are refused in two stages, and always before their first write:

    short   Only a reserve is left of maxdisk, of maxmemory with hot-memory, or of the disk.  Producers are refused
            (dispatch/producers.py), so that workers have room for their bookkeeping.
    full    The limit is reached, or the file of reserve.py is spent.  All that adds data is refused, except moves and
            scripts that begin by consuming.

Others do the work: dispatch/memory_limit.py evicts, keyspace/segments/store.py cools, gate.py lets writers wait,
reserve.py holds disk space, and checkpoints.py writes.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from miniredis import operating_system
from miniredis.commands.declaration import Command
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.gates import GATE_DISK, GATE_LOADING
from miniredis.dispatch.memory_limit import DATA_LIMIT_ON_DISK, RoomPolicy
from miniredis.dispatch.problems import ProblemKind
from miniredis.dispatch.workers import OF_NEW, OF_WORKER
from miniredis.formats import lzf
from miniredis.formats.rdb_file import shown_key
from miniredis.keyspace.database import Database
from miniredis.keyspace.eviction import Candidate
from miniredis.keyspace.segments.key_list import weight_at
from miniredis.keyspace.segments.segment import LOCATION
from miniredis.keyspace.segments.store import SegmentStore, backing_of
from miniredis.persistence.checkpoints.gate import CHECKPOINT_PRESSURE, WAITING_PRESSURE, DiskGate
from miniredis.persistence.checkpoints.reserve import MARGIN_BYTES, MIN_BYTES, ROOMY_BYTES, Reserve, is_full_disk
from miniredis.resp.errors import ReplyError

#: Names and indexes leave this part of maxmemory to values.
HOT_PART: Final = 8
#: Producers leave this part of maxmemory and of maxdisk to consumers, and on the disk this part of the data.
CONSUMERS_PART: Final = 8
#: Within the reserve, deleted parts of a value and changes of unknown size may each take this part of maxdisk.
DOUBT_PART: Final = 64
#: Changes may pass maxmemory or maxdisk by this part, or by MIN_SLACK_BYTES, before they force a checkpoint.
SLACK_PART: Final = 16
MIN_SLACK_BYTES: Final = 1 << 16
#: The segments of a closed folder may pass maxdisk by this part.  Less would make each close copy much more.
WASTE_PART: Final = 25
#: The bytes that one step of the background cools.
COOLED_BYTES: Final = 1 << 14
#: Without a limit, only segments of this size get a reserve; on a nearly full disk it has this size too.
RESERVING_BYTES: Final = 4 << 20
DESCRIPTORS_AT_ONCE: Final = 16
#: The number of samples that estimate the compressed size of a large value; compressing all of it would block.
PROBES: Final = 16
PROBE_BYTES: Final = 1 << 15
#: The commands of these groups store all their arguments in one value.
STORING_GROUPS: Final = ("list", "hash", "stream")
FULL_DISK: Final = b"OOM command not allowed when the disk is full. Deleting keys frees room."
SHORT_DISK: Final = b"OOM command not allowed when the disk is full but for the reserve for consumers."
SHORT_MAXDISK: Final = b"OOM command not allowed when the data > 'maxdisk' less the reserve for consumers."
SHORT_MAXMEMORY: Final = b"OOM command not allowed when used memory > 'maxmemory' less the reserve for consumers."
TOO_LARGE_FOR_DISK: Final = b"OOM command not allowed when the disk is full for a request of this size."
LARGE_VALUES: Final = ProblemKind(
    "large_values",
    "Raise hot-memory, or split these keys; redis-cli --memkeys finds them.",
    expiry_ms=60_000,
    directives=("hot-memory",),
)


class Room(RoomPolicy):
    """`wake` asks for a checkpoint, and `spill` writes the changed keys at once."""

    def __init__(
        self, engine: Engine, store: SegmentStore, reserve: Reserve, wake: Callable[[], None], spill: Callable[[], None]
    ) -> None:
        self._engine = engine
        self._store = store
        self.reserve = reserve
        self.gate = DiskGate(engine, store, wake, spill)
        self._cooling = engine.scheduler.job("cooling values")
        #: Set for a server whose files are only read.
        self.is_passive = False
        #: Whether a checkpoint or a merge may still need the room of the spent reserve.
        self.needs_reserve = False
        self._descriptors: int = 0
        #: As of `lasting_memory`: the memory that stays when all values have left, and whether maxmemory is exceeded.
        self._fixed_bytes: int = 0
        self._is_memory_full = False
        #: As of `review`: the bytes that a merge writes before it frees any, and the free space for consumers.
        self._merge_bytes: int = 0
        self._consumers_bytes: int = 0
        #: The requests that were admitted on a nearly full disk since the last checkpoint began.
        self._logged_bytes: int = 0
        engine.admission.disk_rule = self.gate
        engine.storage.is_behind = self.gate.is_behind
        engine.storage.read_values = self.gate.read_values

    # -- settings

    def has_limits(self) -> bool:
        return self._engine.config.int("hot-memory") > 0 or self._engine.config.int("maxdisk") > 0

    def apply_limits(self) -> None:
        engine, store = self._engine, self._store
        store.limit, store.disk_limit = engine.config.int("hot-memory"), engine.config.int("maxdisk")
        store.max_page_waste = 0
        self._grant(store.limit)
        engine.memory_limit.set_disk_limit(store.disk_limit)
        engine.on_take = engine.memory_limit.producers.retries.note_taken if self.has_limits() else None
        if store.limit and engine.keyspace.databases[0].access is None:
            engine.keyspace.track_access(counts=False)
        if self.has_limits():
            self.begin()

    def begin(self) -> None:
        """Call this before any table gets a backing."""
        self._engine.admission.gates |= GATE_DISK
        self._engine.memory_limit.room = self

    # -- memory

    def _grant(self, hot: int) -> None:
        """Give values so much of hot-memory."""
        store = self._store
        store.shortfall = store.limit - hot
        for_disk = -(-store.disk_limit // 4)
        store.unsaved_limit = min(hot, for_disk) if hot and for_disk else hot or for_disk

    def _least_hot(self, maxmemory: int) -> int:
        return min(self._store.limit, maxmemory // HOT_PART + 1)

    def lasting_memory(self, counted: int, maxmemory: int) -> int:
        store, keyspace = self._store, self._engine.keyspace
        if store.limit == 0:
            counted -= self._uncovered_lists()
            self._is_memory_full = counted > maxmemory
            return counted
        for index in range(keyspace.statistics.used_databases):
            table = keyspace.databases[index].table
            if table.size() > 0:
                counted -= table.contents_memory() - table.cold_memory()
                backing = backing_of(keyspace.databases[index])
                if backing is not None:  # its entry in the list stands for what a warm key will take when it is cold
                    counted -= backing.lists_memory() - backing.warm.contents_memory()
        counted -= store.reported_page_bytes()
        least = self._least_hot(maxmemory)
        self._grant(max(min(maxmemory - counted - store.pinned.weight(of_guest=True), store.limit), least))
        self._fixed_bytes = counted - self._engine.clients.memory.total
        # Without eviction it counts on disk too.  Otherwise it would grow by one call each time it has left memory.
        largest = store.largest.weight(even_if_cold=not self._engine.memory_limit.eviction.has_candidates())
        counted = self._fixed_bytes + max(least, largest)
        self._is_memory_full = counted > maxmemory
        return counted

    def _uncovered_lists(self) -> int:
        """Without hot-memory: the bytes by which used_memory is above that of a server without segments."""
        keyspace, total = self._engine.keyspace, 0
        for index in range(keyspace.statistics.used_databases):
            table, backing = keyspace.databases[index].table, backing_of(keyspace.databases[index])
            if backing is not None and table.size() > 0:
                saved = backing.saved_memory(table)
                # The addresses of tiny values take more than these.  That lasts only if maxdisk needs the segments.
                total += max(backing.lists_memory() - (max(saved, 0) if self._store.disk_limit else saved), 0)
        return total

    def data_memory(self) -> int:
        """Without hot-memory: the bytes that keys and values would take without segments."""
        return self._engine.keyspace.keys_memory() - self._uncovered_lists()

    def excess_of_lists(self) -> int:
        """Without hot-memory: the bytes by which segments make the server pass maxmemory."""
        maxmemory = self._engine.memory_limit.limit
        if maxmemory == 0 or self._store.limit > 0:
            return 0
        return max(min(self._engine.memory.counted() - maxmemory, self._uncovered_lists()), 0)

    def cool(self) -> None:
        """Let values leave memory in the background, if a limit asks for it."""
        maxmemory = self._engine.memory_limit.limit
        self._grant(self._store.limit)
        self._store.pinned.max_bytes = maxmemory // 2
        self._warn_of_pinned()
        if maxmemory > 0:
            self.lasting_memory(self._engine.memory.counted(), maxmemory)
            if self._store.limit > 0:
                self._store.pinned.release_beyond(maxmemory - self._fixed_bytes)
        if self._store.is_over_limit() or self.excess_of_lists() > 0:
            self._cooling.start(self._cool_slice)

    def excess_of_pinned(self) -> int:
        """The bytes by which large values in use make the server pass hot-memory."""
        store = self._store
        return max(min(store.hot_bytes(), store.allowed_bytes()) - store.limit, 0) if store.limit > 0 else 0

    def _warn_of_pinned(self) -> None:
        pinned = self._store.pinned
        size = sum([pin.weight for pin in pinned.pins])
        keys = {pin.key for pin in pinned.pins if 0 < self._store.limit < size} | set(pinned.refused)
        if keys:
            cause = f"Large values in use do not fit hot-memory, and stay in memory: {len(keys)} of them"
            self._engine.problems.enter(LARGE_VALUES, "", cause)
        pinned.refused = []

    def stop_cooling(self) -> None:
        self._cooling.cancel()

    def _cool_slice(self, end_ns: int) -> float | None:
        store = self._store
        store.settle(is_between_commands=True)
        store.measure()
        while store.make_room(0, COOLED_BYTES) or (self.excess_of_lists() > 0 and store.cool_one()):
            if self._engine.time.monotonic_ns() >= end_ns:
                return 0.0
        return None

    def needs_checkpoint(self) -> bool:
        """Whether a limit needs the changed values on disk."""
        store = self._store
        if store.pressure() >= CHECKPOINT_PRESSURE or self.gate.is_log_long:
            return True
        if store.is_over_limit() and store.unsaved + store.lists > store.allowed_bytes() - store.pinned.warm_weight():
            return True
        if store.disk_limit > 0:
            unknown = store.unrecorded_bytes()
            is_short = not self._engine.memory_limit.eviction.has_candidates() and (
                store.recorded_bytes() + unknown > store.disk_limit - store.disk_limit // CONSUMERS_PART
            )
            store.max_page_waste = max(store.disk_limit // DOUBT_PART, MIN_SLACK_BYTES) if is_short else 0
            if 0 < store.max_page_waste < max(unknown, store.freed_page_bytes()):
                return True
            if min(store.recorded_bytes() + unknown - store.disk_limit, unknown) > _slack(store.disk_limit):
                return True
        is_uncovered = min(self.excess_of_lists(), store.lists) > _slack(self._engine.memory_limit.limit)
        return is_uncovered and all(backing.warm.size() == 0 for _, backing in store.current())

    # -- maxdisk

    def disk_bytes(self) -> int:
        store = self._store
        store.measure()
        if store.disk_limit > 0 and self._engine.memory_limit.eviction.has_candidates():
            return store.recorded_bytes()
        return store.recorded_bytes() + store.unrecorded_bytes()  # a refusal loses nothing, so an estimate will do

    def disk_excess(self) -> int:
        return 0 if self.is_passive else self.disk_bytes() - self._store.disk_limit

    def wants_no_waste(self, is_closing: bool) -> bool:
        """Whether merges must free what they can, whatever that costs."""
        limit = self._store.disk_limit
        if self.reserve.is_spent or self.is_disk_short():
            return True
        return is_closing and limit > 0 and self._segment_bytes() > limit + limit // WASTE_PART

    def _segment_bytes(self) -> int:
        return sum([int(each.total_bytes) for each in self._store.segments.values() if not each.is_replaced])

    def has_room_for_snapshot(self) -> bool:
        """Whether save points may keep a second copy of the data."""
        store = self._store
        return store.limit == 0 and not 0 < store.disk_limit < 2 * store.recorded_bytes()

    def evict_excess(self) -> None:
        """For the last close, after which no command would do it."""
        statistics, before = self._engine.keyspace.statistics, -1
        while self._store.disk_limit > 0 and statistics.evicted != before:
            before = statistics.evicted
            self._engine.memory_limit.make_room()

    # -- values that can never fit

    def refuse_unfit(self, database: Database, command: Command, argv: list[bytes]) -> None:
        store = self._store
        if store.unsaved_limit == 0:
            return
        is_one_value = command.group in STORING_GROUPS
        size = 0
        for word in argv:
            size = size + len(word) if is_one_value else max(size, len(word))
        if 0 < store.disk_limit < size and (
            self._record_bytes(b"".join(argv) if is_one_value else max(argv, key=len)) > store.disk_limit
        ):
            raise ReplyError(b"OOM command not allowed when its value > 'maxdisk'.")
        maxmemory = self._engine.memory_limit.limit
        if store.limit > 0 and maxmemory > 0:
            if command.has_one_key and command.footprint.reads_value(argv):
                address = database.table.address(argv[1])
                size += database.table.memory_of(argv[1]) if address is None else int(weight_at(address, LOCATION))
            if size > maxmemory:
                if size > sum([len(word) for word in argv]):
                    cause = f"Commands that add to the key {shown_key(argv[1])} are refused: its value > 'maxmemory'."
                    self._engine.problems.enter(DATA_LIMIT_ON_DISK, "", cause)
                raise ReplyError(b"OOM command not allowed when its value > 'maxmemory'.")

    def _record_bytes(self, value: bytes) -> int:
        if not self._engine.config.flag("rdbcompression"):
            return len(value)
        pieces = [value[at : at + PROBE_BYTES] for at in range(0, len(value), max(len(value) // PROBES, PROBE_BYTES))]
        return len(value) * sum([len(lzf.compress(each) or each) for each in pieces]) // sum(map(len, pieces))

    def unfit_key(self) -> Candidate | None:
        store = self._store
        while store.unfit_keys:
            key = store.unfit_keys[-1]
            for database, backing in store.current():
                address = backing.address_of(database.table, key)
                size = int(backing.segment_of(address).bytes_of(address)) if address else 0
                if backing.changed.contains(key):
                    size = min(size, database.table.memory_of(key))
                if 0 < store.disk_limit < size + backing.paged.stored_bytes_of(key):
                    return Candidate(0, database.index, key)
            store.unfit_keys.pop()
        maxmemory, home = self._engine.memory_limit.limit, store.largest.database()
        if home is None or store.limit == 0 or maxmemory == 0 or not self._is_memory_full:
            return None
        is_unfit = store.largest.weight(even_if_cold=False) > maxmemory - self._least_hot(maxmemory)
        return Candidate(0, home.index, store.largest.key) if is_unfit else None

    # -- the reserve for consumers

    def spares_consumers(self) -> bool:
        return self._store.limit > 0 or self._engine.memory_limit.limit == 0 or not self._is_memory_full

    def shortage(self, eighths: int) -> bytes:
        engine, store, left, parts = self._engine, self._store, 8 - eighths, 8 * CONSUMERS_PART
        if store.unsaved_limit == 0 or self.is_passive or engine.role.is_replica:
            return b""
        if self._spare_bytes() + self._consumers_bytes * eighths // 8 < 0:
            return SHORT_DISK
        maxmemory = engine.memory_limit.limit if store.limit > 0 else 0
        if (maxmemory == 0 and store.disk_limit == 0) or engine.memory_limit.eviction.has_candidates():
            return b""
        if store.disk_limit > 0 and self.disk_bytes() > store.disk_limit - store.disk_limit // parts * left:
            return SHORT_MAXDISK
        if maxmemory > 0:
            # Saving or loading a value makes a copy of it.  That passes, whereas a refused job of a worker is lost.
            largest = store.largest.weight(even_if_cold=True)
            copy = largest if eighths < OF_NEW else largest // 2 if eighths < OF_WORKER else 0
            used = self._fixed_bytes + max(self._least_hot(maxmemory), largest + copy)
            if used > maxmemory - maxmemory // parts * left:
                return SHORT_MAXMEMORY
        return b""

    def _working_bytes(self) -> int:
        """The disk space that the next checkpoint and a merge need before they free any."""
        store = self._store
        return max(store.unsaved, store.largest.weight(even_if_cold=True)) + self._merge_bytes + MIN_BYTES

    def is_disk_short(self) -> bool:
        """The reserve file holds a little more than the working space, and the work needs as much beside it."""
        return self._store.unsaved_limit > 0 and self._spare_bytes() < 0

    def _spare_bytes(self) -> int:
        return int(self.reserve.room_bytes) - self._working_bytes() * 9 // 4 - self._consumers_bytes

    def count_request(self, size: int) -> None:
        if self._store.unsaved_limit > 0:
            # A small request is left to the reserve file.  A large one is written twice: to the log and to a segment.
            if size > MIN_BYTES // 4 and 2 * size > self.reserve.room_bytes:
                raise ReplyError(TOO_LARGE_FOR_DISK)
            self.reserve.room_bytes -= size
            if self.reserve.room_bytes < 2 * ROOMY_BYTES and self.is_disk_short():
                # Bookkeeping that is deleted at once fills only the log.  During a checkpoint there are two tails.
                self._logged_bytes += size
                self.gate.is_log_long = self._logged_bytes > self._consumers_bytes // 3

    def note_new_tail(self) -> None:
        self._logged_bytes, self.gate.is_log_long = 0, False

    def report(self) -> bool:
        limit = self._engine.memory_limit
        refusal, limit.producers.unreported = limit.producers.unreported, b""
        if self.reserve.is_spent:
            self.reserve.report()
            return True
        if self._engine.admission.gates & GATE_LOADING:
            return False
        if limit.is_exceeded() and limit.was_full:
            if not self.spares_consumers():
                return False
            cause = f"Commands that add data are refused: {limit.refusal().message.decode()}"
        else:
            # Room is short for a moment during many a merge, so the problem begins only with a refusal.
            if not refusal and self._engine.problems.find(DATA_LIMIT_ON_DISK) is not None:
                refusal = self.shortage(eighths=0)
            if not refusal.startswith(b"OOM"):  # a failed checkpoint is a problem of its own
                return False
            cause = f"Requests that only add to a queue are refused: {refusal.decode()}"
        self._engine.problems.enter(DATA_LIMIT_ON_DISK, "", cause)
        return True

    # -- a full disk

    def disk_refusal(self) -> bytes:
        return self.gate.refusal

    def _has_reserve(self) -> bool:
        return not self.is_passive and (self.has_limits() or self._segment_bytes() >= RESERVING_BYTES)

    def review(self, is_busy: bool, is_closing: bool, failure: str, segment_size: int) -> None:
        """Keep the reserve, and let writers go on or refuse them.  `failure`: why the last checkpoint has failed."""
        store, reserve = self._store, self.reserve
        if not self._has_reserve():
            self.drop_reserve()
        elif is_closing:
            reserve.release()
        else:
            data = store.data_bytes()
            self._merge_bytes = min(segment_size, data // 4)
            self._consumers_bytes = min(data // CONSUMERS_PART, ROOMY_BYTES) + MARGIN_BYTES
            if not reserve.is_spent or not (is_busy or self.needs_reserve):
                plain_bytes = RESERVING_BYTES if reserve.is_disk_short else MIN_BYTES
                reserve.keep(self._working_bytes() if self.has_limits() else plain_bytes)
            if self.has_limits():
                reserve.watch_disk(is_near=self._spare_bytes() < ROOMY_BYTES)
        is_stuck = len(failure) > 0 and store.pressure() >= WAITING_PRESSURE
        stuck = b"MISCONF Errors writing a checkpoint: " + ascii(failure).encode() if is_stuck else b""
        self.gate.refusal = FULL_DISK if reserve.is_spent else stuck
        self.gate.release_writers(is_forced=not is_busy)

    def note_checkpoint(self) -> None:
        if self._has_reserve() and not self.has_limits():
            self.reserve.look_at_disk()

    def drop_reserve(self) -> None:
        self.reserve.release()
        self.reserve.note_room()
        self.note_new_tail()
        self.gate.refusal = b""

    def explains(self, problem: Exception | None) -> bool:
        """Whether a failed write belongs to the standing problem of a full disk, and needs none of its own."""
        return is_full_disk(problem) and self._has_reserve()

    def on_write_error(self, problem: Exception | None) -> bool:
        """Return whether another attempt may succeed at once."""
        if not self.explains(problem):
            return False
        self.gate.refusal, self.needs_reserve = FULL_DISK, True
        return self.reserve.spend()

    # -- descriptors

    def may_keep_open(self, count: int) -> bool:
        """Whether so many segments may have a descriptor."""
        if count > self._descriptors:
            # A reader's files may be links to those of a writer, which deletes them at any time.
            most = operating_system.spare_descriptors() * (3 if self.is_passive else 1)
            if count <= most and self._engine.storage.reserve_descriptors(DESCRIPTORS_AT_ONCE):
                self._descriptors += DESCRIPTORS_AT_ONCE
        return count <= self._descriptors

    def close(self, is_last_close: bool) -> None:
        self.stop_cooling()
        self.gate.close()
        self.reserve.release()
        if is_last_close and not self.is_passive and self._segment_bytes() >= RESERVING_BYTES:
            self.reserve.leave_for_start()


def _slack(limit: int) -> int:
    return max(limit // SLACK_PART, MIN_SLACK_BYTES)
