"""Measures the figures of one server for policy.py, and carries out its decisions on memory and on the reserve file.

`measure` only makes a record.  `update` also keeps it as `figures`, and gives the store its part of hot-memory.
"""

from typing import Final

from miniredis.dispatch.executor import Engine
from miniredis.dispatch.memory_limit import RoomPolicy
from miniredis.dispatch.problems import ProblemKind
from miniredis.keyspace.eviction import Candidate
from miniredis.keyspace.segments.store import SegmentStore
from miniredis.persistence.checkpoints import policy
from miniredis.persistence.checkpoints.figures import Figures, Upkeep
from miniredis.persistence.checkpoints.free_space import FreeSpace
from miniredis.persistence.checkpoints.reserve import ROOMY_BYTES, Reserve, is_full_disk

#: The approximate bytes that one step of the background job cools.
COOLED_BYTES: Final = 1 << 14
LARGE_VALUES: Final = ProblemKind(
    "large_values",
    "Raise hot-memory, or split these keys; redis-cli --memkeys finds them.",
    expiry_ms=60_000,
    directives=("hot-memory",),
)


class Room(RoomPolicy):
    def __init__(self, engine: Engine, store: SegmentStore, reserve: Reserve) -> None:
        self._engine = engine
        self._store = store
        self.reserve = reserve
        self._space: FreeSpace = reserve.space
        self._cooling = engine.scheduler.job("cooling values")
        self.hot_memory: int = 0
        self.maxdisk: int = 0
        #: Whether the server only reads its files.
        self.is_passive = False
        #: Whether a checkpoint or a merge may still need the room of the spent reserve.
        self._needs_reserve = False
        self.is_disk_full = False
        #: The cause for which checkpoints fail.  Empty until the changed keys have no more room.
        self.lasting_failure = ""
        self._log_bytes: int = 0
        self._logged_bytes: int = 0
        #: `Statistics.placed_page_bytes` at the beginning of the last checkpoint, and of the last one that was written.
        self._placed_at_begin: int = 0
        self._placed_in_heads: int = 0
        self._upkeep = Upkeep(min_log=engine.config.int("auto-aof-rewrite-min-size"))
        #: The count of changes at the last `update`; -1 if something else has outdated `figures`.
        self._updated_at: int = -1
        self.figures: Figures = self.measure()

    # -- settings

    def has_limits(self) -> bool:
        return self._engine.config.int("hot-memory") > 0 or self._engine.config.int("maxdisk") > 0

    def is_limited(self) -> bool:
        """As `has_limits`, for the way of each command."""
        return self.hot_memory > 0 or self.maxdisk > 0

    def set_limits(self, hot_memory: int, maxdisk: int) -> None:
        engine = self._engine
        self.hot_memory, self.maxdisk, self._updated_at = hot_memory, maxdisk, -1
        self._store.set_limits(hot_memory, maxdisk)
        engine.memory_limit.set_disk_limit(maxdisk)
        if hot_memory and engine.keyspace.databases[0].access is None:
            engine.keyspace.track_access(counts=False)

    # -- measuring

    def measure(self) -> Figures:
        """Take new figures.  Do not call this within a command that holds values."""
        engine, account = self._engine, self._store.account
        maxmemory = engine.memory_limit.limit
        self._store.measure()
        on_disk = account.on_disk()
        return Figures(
            hot_memory=self.hot_memory,
            maxmemory=maxmemory,
            maxdisk=self.maxdisk,
            may_evict=(maxmemory > 0 or self.maxdisk > 0) and engine.memory_limit.eviction.has_candidates(),
            is_replica=engine.role.is_replica,
            is_passive=self.is_passive,
            used=engine.memory.counted() if maxmemory > 0 else 0,
            movable=account.movable() if maxmemory > 0 else 0,
            clients=engine.clients.memory.total if maxmemory > 0 else 0,
            largest=account.largest.weight(even_if_cold=True),
            is_largest_cold=maxmemory > 0 and account.largest.weight(even_if_cold=False) == 0,
            pinned=account.pinned(),
            dirty=account.dirty,
            dirty_overhead=account.dirty_overhead,
            unsaved=account.unsaved,
            in_pages=account.unsaved_in_pages,
            on_disk=on_disk,
            growth=account.growth(),
            placed=engine.keyspace.statistics.placed_page_bytes - self._placed_in_heads,
            doubt=account.doubt,
            free=self._space.size,
            log=self._log_bytes,
            logged=self._logged_bytes,
            is_reserve_spent=self._space.is_spent,
            is_stuck=self.takes_no_data(),
            upkeep=self._upkeep,
        )

    def update(self) -> Figures:
        self.figures = now = self.measure()
        self._updated_at = self._engine.effects.dirty
        self._store.grant(policy.warm_bytes(now), policy.unsaved_limit(now))
        return now

    def outdate(self) -> None:
        """Note a change that no write has made, such as a load of segments or another policy."""
        self._updated_at = -1

    def update_if_changed(self) -> Figures:
        is_current = self._updated_at == self._engine.effects.dirty and self.figures.free == self._space.size
        return self.figures if is_current else self.update()

    # -- eviction

    def memory_excess(self) -> int:
        return policy.memory_excess(self.measure())

    def disk_excess(self) -> int:
        return policy.disk_excess(self.measure())

    def excess(self) -> int:
        return policy.excess(self.measure())

    def fit_values(self) -> int:
        """This runs before each command, so it makes no new record where that cannot show an excess."""
        maxmemory = self._engine.memory_limit.limit
        if maxmemory == 0 and policy.excess(self.update_if_changed()) <= 0:
            return 0
        if maxmemory > 0 and not self.is_limited() and self._engine.memory.counted() <= maxmemory:
            return 0
        return policy.excess(self.update())

    def unfit_key(self) -> Candidate | None:
        found = self._store.oversized_key()
        if found is None and policy.is_largest_unfit(self.figures):
            return self._store.account.largest.candidate()
        return found

    def evict_excess(self) -> None:
        """Evict keys until the data fits maxdisk.  This is for the last close, after which no command would evict."""
        statistics, before = self._engine.keyspace.statistics, -1
        while self.maxdisk > 0 and statistics.evicted != before:
            before = statistics.evicted
            self._engine.memory_limit.make_room()

    def has_room_for_snapshot(self) -> bool:
        return not self.is_limited() or policy.has_room_for_snapshot(self.measure())

    # -- cooling

    def data_memory(self) -> int:
        """Without hot-memory: the bytes that keys and values would take without segments."""
        return self._engine.keyspace.keys_memory() - self._store.account.movable()

    def cool(self) -> None:
        """Let values leave memory in the background, if a limit asks for it."""
        store = self._store
        if count := store.pinned.take_crowded(self.hot_memory):
            cause = f"Large values in use do not fit hot-memory, and stay in memory: {count} of them"
            self._engine.problems.enter(LARGE_VALUES, "", cause)
        now = self.update()
        store.pinned.limit_new_pins(now.maxmemory // 2)
        if now.maxmemory > 0 and now.hot_memory > 0:
            store.pinned.release_beyond(policy.room_for_pins(now))
        if store.is_over_limit() or policy.excess_of_lists(now) > 0:
            self._cooling.start(self._cool_slice)

    def stop_cooling(self) -> None:
        self._cooling.cancel()

    def _cool_slice(self, end_ns: int) -> float | None:
        store = self._store
        self.outdate()  # a value that was lighter than its record has hidden changes until it leaves
        store.settle(is_between_commands=True)
        store.measure()
        while store.make_room(0, COOLED_BYTES) or (policy.excess_of_lists(self.measure()) > 0 and store.cool_one()):
            if self._engine.time.monotonic_ns() >= end_ns:
                return 0.0
        return None

    # -- the log and the checkpoints

    def count_request(self, size: int) -> None:
        """Subtract a request that will be logged from the free disk space."""
        self._space.take(size)
        self._log_bytes += size
        if self._space.size < 4 * ROOMY_BYTES and policy.is_disk_tight(self.figures):
            self._logged_bytes += size

    def note_new_tail(self) -> None:
        self._logged_bytes, self._updated_at = 0, -1
        self._placed_at_begin = self._engine.keyspace.statistics.placed_page_bytes

    def note_checkpoint(self) -> None:
        self._placed_in_heads, self._updated_at = self._placed_at_begin, -1
        if self._has_reserve() and not self.is_limited():
            self.reserve.look_at_disk()

    def note_no_merge(self) -> None:
        """Merges have freed what they can, so the reserve file may take its room again."""
        self._needs_reserve = False

    # -- the reserve file

    def review(self, upkeep: Upkeep, is_busy: bool, failure: str) -> None:
        """Take new figures, and resize the reserve.  `failure` is the cause if the last checkpoint has failed."""
        reserve, self._upkeep, self._log_bytes = self.reserve, upkeep, upkeep.tail
        now = self.update()
        if not self._has_reserve():
            self.drop_reserve()
        elif upkeep.is_closing:
            reserve.release()
        else:
            if not self._space.is_spent or not (is_busy or self._needs_reserve):
                reserve.keep(policy.reserve_file_bytes(now, reserve.is_disk_short))
            if self.is_limited():
                reserve.watch_disk(is_near=policy.disk_shortage(now) > -ROOMY_BYTES)
        self._note_disk(self._space.is_spent, failure if policy.is_failure_lasting(now) else "")
        self.update()

    def note_upkeep(self, upkeep: Upkeep) -> None:
        self._upkeep, self._updated_at = upkeep, -1

    def takes_no_data(self) -> bool:
        return self.is_disk_full or len(self.lasting_failure) > 0

    def _note_disk(self, is_full: bool, failure: str) -> None:
        self.is_disk_full, self.lasting_failure, self._updated_at = is_full, failure, -1

    def _has_reserve(self) -> bool:
        return not self.is_passive and policy.has_reserve_file(self.is_limited(), self._store.account.segments())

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
        self._needs_reserve = True
        return self.reserve.spend()

    def close(self, is_last_close: bool) -> None:
        self.stop_cooling()
        self.reserve.release()
        if is_last_close and not self.is_passive and self._store.account.segments() >= policy.RESERVING_BYTES:
            self.reserve.leave_for_start()
