"""The policy for room: weighs hot-memory, maxmemory, maxdisk, the free disk space and descriptors.

Eviction cannot be undone, so keys are evicted only for what lasts and is known:

1. Values leave memory first.  With hot-memory, keys are evicted only for what cannot leave: names, addresses, indexes,
   and the largest value that changes.  Values get what these and the buffers of clients leave of maxmemory, and always
   their `_least_hot` bytes.
2. Without hot-memory, maxmemory limits the data as in Redis.  Values leave memory to pay for the lists of warm and
   changed keys.
3. maxdisk evicts and refuses by the sizes of records.  A changed key counts with its last record until it has a new
   one.  Where the changes may have passed the limit and nothing can be evicted, writers wait for these records.
4. A value that can never fit is refused.  If that shows only when it is saved, it is the first key to be evicted.
5. Segments stay open only with descriptors that no client can take.

Others do the work: dispatch/memory_limit.py evicts, refusals.py refuses where nothing can be evicted,
keyspace/segments/store.py cools, gate.py lets writers wait, reserve.py holds disk space, and checkpoints.py writes.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from miniredis import operating_system
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.gates import GATE_DISK
from miniredis.dispatch.memory_limit import Refusals, RoomPolicy
from miniredis.dispatch.problems import ProblemKind
from miniredis.keyspace.eviction import Candidate
from miniredis.keyspace.segments.store import SegmentStore, backing_of
from miniredis.persistence.checkpoints.gate import CHECKPOINT_PRESSURE, WAITING_PRESSURE, DiskGate
from miniredis.persistence.checkpoints.reserve import MARGIN_BYTES, MIN_BYTES, ROOMY_BYTES, Reserve, is_full_disk

#: Names and indexes must leave 1/HOT_PART of maxmemory to values.
HOT_PART: Final = 8
#: The reserve for workers is 1/RESERVE_PART of maxmemory or maxdisk.  On the disk it is 1/RESERVE_PART of the data.
RESERVE_PART: Final = 8
#: Near maxdisk, the deleted parts of a value and the changes of unknown size may each take 1/DOUBT_PART of maxdisk.
DOUBT_PART: Final = 64
#: Without eviction, changes of unknown size may pass maxdisk by 1/UNSURE_PART of the data before writers wait.
UNSURE_PART: Final = 256
#: Changes may exceed maxmemory or maxdisk by 1/SLACK_PART before they force a checkpoint.  The slack is at least
#: MIN_SLACK_BYTES.
SLACK_PART: Final = 16
MIN_SLACK_BYTES: Final = 1 << 16
#: The segments of a closed folder may exceed maxdisk by 1/WASTE_PART.  With less, each close would copy much more.
WASTE_PART: Final = 25
#: The approximate bytes that one step of the background job cools.
COOLED_BYTES: Final = 1 << 14
#: Without hot-memory and maxdisk, there is a reserve only if the segments have this size in total.  On a nearly full
#: disk, the reserve then has this size too.
RESERVING_BYTES: Final = 4 << 20
DESCRIPTORS_AT_ONCE: Final = 16
LARGE_VALUES: Final = ProblemKind(
    "large_values",
    "Raise hot-memory, or split these keys; redis-cli --memkeys finds them.",
    expiry_ms=60_000,
    directives=("hot-memory",),
)


class Room(RoomPolicy):
    """The policy for room of one server.  `wake` asks for a checkpoint.  `spill` writes the changed keys at once."""

    def __init__(
        self, engine: Engine, store: SegmentStore, reserve: Reserve, wake: Callable[[], None], spill: Callable[[], None]
    ) -> None:
        self._engine = engine
        self._store = store
        self.reserve = reserve
        #: Decides which writes are refused.  `Checkpoints` sets it after it has made this object.
        self.refusals: Refusals | None = None
        self.gate = DiskGate(engine, store, wake, spill, self._is_unsure)
        self._cooling = engine.scheduler.job("cooling values")
        #: Whether the server only reads its files.
        self.is_passive = False
        #: Whether a checkpoint or a merge may still need the room of the spent reserve.
        self.needs_reserve = False
        self._descriptors: int = 0
        #: As of `lasting_memory`: the memory that stays when all values have left.
        self._fixed_bytes: int = 0
        #: As of `lasting_memory`: the bytes beyond maxmemory; at most 0 within it.
        self._memory_excess: int = 0
        #: As of `review`: the bytes that a merge writes before it frees any.
        self._merge_bytes: int = 0
        #: As of `review`: the free disk space that is kept for workers.
        self.workers_bytes: int = 0
        self.is_disk_full = False
        #: The cause for which checkpoints fail.  Empty until the changed keys have no more room.
        self.lasting_failure = ""
        #: The bytes of the requests that were admitted on a nearly full disk since the last checkpoint began.
        self._logged_bytes: int = 0
        #: `Statistics.placed_page_bytes` at the beginning of the last checkpoint, and of the last one that was written.
        self._placed_at_begin: int = 0
        self._placed_in_heads: int = 0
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
        if store.limit and engine.keyspace.databases[0].access is None:
            engine.keyspace.track_access(counts=False)
        if self.has_limits():
            self.begin()

    def begin(self) -> None:
        """Turn on the disk gate and this policy.  Call this before any table gets a backing."""
        self._engine.admission.gates |= GATE_DISK
        self._engine.memory_limit.room, self._engine.memory_limit.refusals = self, self.refusals

    # -- memory

    def _grant(self, hot: int) -> None:
        """Let values use `hot` bytes of hot-memory, and derive the limit for unsaved bytes."""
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
            self._memory_excess = counted - maxmemory
            return counted
        for index in range(keyspace.statistics.used_databases):
            table = keyspace.databases[index].table
            if table.size() > 0:
                counted -= table.contents_memory() - table.cold_memory()
                backing = backing_of(keyspace.databases[index])
                if backing is not None:  # a warm key's entry in the list stands for its memory when it is cold
                    counted -= backing.lists_memory() - backing.warm.contents_memory()
        counted -= store.reported_page_bytes()
        least = self._least_hot(maxmemory)
        # Pinned values raise the grant by what they take beyond half of it.  That raise must fit maxmemory too.
        free = maxmemory - counted
        self._grant(max(min(free, 2 * (free - store.account.pinned()), store.limit), least))
        self._fixed_bytes = counted - self._engine.clients.memory.total
        # Without eviction, the largest value counts even while it is cold.  Otherwise it could grow by one more call
        # each time it has left memory.
        largest = store.largest.weight(even_if_cold=not self._engine.memory_limit.eviction.has_candidates())
        counted = self._fixed_bytes + max(least, largest)
        self._memory_excess = counted - maxmemory
        return counted

    def memory_excess(self) -> int:
        return self._memory_excess if self._engine.memory_limit.limit > 0 else 0

    def _uncovered_lists(self) -> int:
        """Without hot-memory: the bytes by which used_memory is above that of a server without segments."""
        keyspace, total = self._engine.keyspace, 0
        for index in range(keyspace.statistics.used_databases):
            table, backing = keyspace.databases[index].table, backing_of(keyspace.databases[index])
            if backing is not None and table.size() > 0:
                saved = backing.saved_memory(table)
                # Tiny values take less memory than their addresses.  That cost lasts only if maxdisk needs the
                # segments.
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
        return max(min(store.account.in_memory(), store.allowed_bytes()) - store.limit, 0) if store.limit > 0 else 0

    def _warn_of_pinned(self) -> None:
        pinned = self._store.pinned
        size = pinned.weight()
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
        if store.disk_limit > 0:  # first, since any checkpoint needs max_page_waste
            with_patches = store.account.data() + store.account.dirty_overhead
            is_short = with_patches > store.disk_limit - store.disk_limit // RESERVE_PART
            store.max_page_waste = max(store.disk_limit // DOUBT_PART, MIN_SLACK_BYTES) if is_short else 0
            is_in_doubt = 0 < store.max_page_waste < max(store.account.growth(), store.freed_page_bytes())
            if is_in_doubt and not self._engine.memory_limit.eviction.has_candidates():
                return True
            if self._unknown_excess() > _slack(store.disk_limit):
                return True
        if store.pressure() >= CHECKPOINT_PRESSURE or self.gate.is_log_long or self._is_unsure():
            return True
        dirty = store.account.dirty + store.account.dirty_overhead
        if store.is_over_limit() and dirty > store.allowed_bytes() - store.pinned.clean_weight():
            return True
        uncovered = min(self.excess_of_lists(), store.account.dirty_overhead)
        is_uncovered = uncovered > _slack(self._engine.memory_limit.limit)
        return is_uncovered and all(backing.warm.size() == 0 for _, backing in store.current())

    # -- maxdisk

    def disk_bytes(self) -> int:
        """The size of the data for INFO.  Without eviction, it includes an estimate of the changes."""
        store = self._store
        store.measure()
        if store.disk_limit > 0 and self._engine.memory_limit.eviction.has_candidates():
            return store.account.on_disk()
        return store.account.on_disk() + store.likely_growth(self._unknown_bytes())

    def disk_excess(self) -> int:
        self._store.measure()
        return 0 if self.is_passive else self._store.account.on_disk() - self._store.disk_limit

    def _unknown_bytes(self) -> int:
        """The pages of a value with a new key count in `on_disk` only when a head of that key lists them."""
        placed = self._engine.keyspace.statistics.placed_page_bytes - self._placed_in_heads
        return self._store.account.growth() + placed

    def _unknown_excess(self) -> int:
        """The bytes of the changes that lie beyond maxdisk if they do not compress."""
        unknown = self._unknown_bytes()
        return min(self._store.account.on_disk() + unknown - self._store.disk_limit, unknown)

    def _is_unsure(self) -> bool:
        """Whether only a checkpoint can show if maxdisk must refuse a write."""
        engine, store = self._engine, self._store
        if store.disk_limit == 0 or self.is_passive or engine.role.is_replica:
            return False
        excess = self._unknown_excess()
        if excess <= 0 or excess <= store.account.on_disk() // UNSURE_PART:
            return False
        return not engine.memory_limit.eviction.has_candidates()

    def is_over_maxdisk(self) -> bool:
        return self._store.disk_limit > 0 and self.disk_excess() > 0

    def wants_no_waste(self, is_closing: bool) -> bool:
        """Whether merges must free what they can, whatever that costs."""
        limit = self._store.disk_limit
        if self.reserve.is_spent or self.is_disk_short():
            return True
        return is_closing and limit > 0 and self.all_segment_bytes() > limit + limit // WASTE_PART

    def all_segment_bytes(self) -> int:
        return sum([int(each.total_bytes) for each in self._store.segments.values() if not each.is_replaced])

    def has_room_for_snapshot(self) -> bool:
        """Whether save points may keep a second copy of the data."""
        store = self._store
        return store.limit == 0 and not 0 < store.disk_limit < 2 * store.account.on_disk()

    def evict_excess(self) -> None:
        """Evict keys until the data fits maxdisk.  This is for the last close, after which no command would evict."""
        statistics, before = self._engine.keyspace.statistics, -1
        while self._store.disk_limit > 0 and statistics.evicted != before:
            before = statistics.evicted
            self._engine.memory_limit.make_room()

    # -- values that can never fit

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
        if home is None or store.limit == 0 or self.memory_excess() <= 0:
            return None
        is_unfit = store.largest.weight(even_if_cold=False) > maxmemory - self._least_hot(maxmemory)
        return Candidate(0, home.index, store.largest.key) if is_unfit else None

    # -- a nearly full disk

    def _working_bytes(self) -> int:
        """The disk space that the next checkpoint and a merge need before they free any."""
        store = self._store
        in_memory = max(store.account.dirty, store.largest.weight(even_if_cold=True))
        return min(in_memory, store.account.data()) + self._merge_bytes + MIN_BYTES

    def is_disk_short(self) -> bool:
        return self._store.unsaved_limit > 0 and self.disk_shortage() > 0

    def disk_shortage(self) -> int:
        """The bytes that are used of the disk space for workers; negative while more than that space is free.

        The working space counts 9/4 times: the reserve file holds a little more than the working space, and the work
        needs the working space beside that file.
        """
        return self._working_bytes() * 9 // 4 + self.workers_bytes - int(self.reserve.room_bytes)

    def count_request(self, size: int) -> None:
        """Subtract a request that will be logged from the free disk space."""
        self.reserve.room_bytes -= size
        if self.reserve.room_bytes < 2 * ROOMY_BYTES and self.is_disk_short():
            # Bookkeeping that is deleted at once fills only the log.  During a checkpoint there are two tails.
            self._logged_bytes += size
            self.gate.is_log_long = self._logged_bytes > self.workers_bytes // 3

    def note_new_tail(self) -> None:
        self._logged_bytes, self.gate.is_log_long = 0, False
        self._placed_at_begin = self._engine.keyspace.statistics.placed_page_bytes

    # -- a full disk

    def takes_no_data(self) -> bool:
        return self.gate.is_stuck

    def _note_disk(self, is_full: bool, failure: str) -> None:
        self.is_disk_full, self.lasting_failure = is_full, failure
        self.gate.is_stuck = is_full or len(failure) > 0

    def _has_reserve(self) -> bool:
        return not self.is_passive and (self.has_limits() or self.all_segment_bytes() >= RESERVING_BYTES)

    def review(self, is_busy: bool, is_closing: bool, failure: str, segment_size: int) -> None:
        """Resize the reserve, and let writers go on.  `failure` is the cause if the last checkpoint has failed."""
        store, reserve = self._store, self.reserve
        if not self._has_reserve():
            self.drop_reserve()
        elif is_closing:
            reserve.release()
        else:
            data = store.account.data()
            self._merge_bytes = min(segment_size, data // 4)
            self.workers_bytes = min(data // RESERVE_PART, ROOMY_BYTES) + MARGIN_BYTES
            if not reserve.is_spent or not (is_busy or self.needs_reserve):
                plain_bytes = RESERVING_BYTES if reserve.is_disk_short else MIN_BYTES
                reserve.keep(self._working_bytes() if self.has_limits() else plain_bytes)
            if self.has_limits():
                reserve.watch_disk(is_near=self.disk_shortage() > -ROOMY_BYTES)
        for _, backing in store.current() if store.max_page_waste > 0 else []:
            backing.fold_patches(store.max_page_waste)
        is_waiting = store.pressure() >= WAITING_PRESSURE or self._is_unsure()
        self._note_disk(reserve.is_spent, failure if is_waiting else "")
        self.gate.release_writers(is_forced=not (is_busy or self.gate.needs_merges))

    def note_checkpoint(self) -> None:
        self._placed_in_heads = self._placed_at_begin
        if self._has_reserve() and not self.has_limits():
            self.reserve.look_at_disk()

    def drop_reserve(self) -> None:
        self.reserve.release()
        self.reserve.note_room()
        self.note_new_tail()
        self._note_disk(is_full=False, failure="")

    def explains(self, problem: Exception | None) -> bool:
        """Whether a failed write belongs to the standing problem of a full disk, and needs none of its own."""
        return is_full_disk(problem) and self._has_reserve()

    def on_write_error(self, problem: Exception | None) -> bool:
        """Spend the reserve if a write has failed on a full disk.  Returns whether a retry may succeed at once."""
        if not self.explains(problem):
            return False
        self._note_disk(is_full=True, failure="")
        self.needs_reserve = True
        return self.reserve.spend()

    # -- descriptors

    def may_keep_open(self, count: int) -> bool:
        """Whether `count` segments may each keep a descriptor open."""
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
        if is_last_close and not self.is_passive and self.all_segment_bytes() >= RESERVING_BYTES:
            self.reserve.leave_for_start()


def _slack(limit: int) -> int:
    return max(limit // SLACK_PART, MIN_SLACK_BYTES)
