"""Defragmentation: moves scattered data together, so that the memory between it can be returned to the system.

Allocators return only whole pages or arenas, and after deletions in random order nearly each still has some data.  A
*pass* walks through the data twice (defrag_walks.py): to find the sparse regions of memory, and to empty some of them.
The first pass of a *run* moves data into the holes of the others, since new memory may be short.  The next ones may use
a part of what was gained.  All this runs in slices between commands.

- Defragmentation starts when `used_memory` has fallen by an eighth and by at least 4 MB, and is steady again.
- It also starts when writes have added *waste*, which is memory of the process beyond `used_memory`.  With `maxmemory`,
  the new waste must reach both 4 MB and 6% of the data.  Without `maxmemory` it must reach 32 MB and 25%.
- It uses at most `active-defrag-cycle-max` percent of the time, and afterwards rests for twenty times the time that it
  took.  With `maxmemory`, new waste of 8 MB and 15% ends the rest.  INFO has `active_defrag_running`,
  `active_defrag_hits` and `total_active_defrag_time`.
- It stops, and begins anew later, when a snapshot starts or the data grows or shrinks by an eighth.
- Where the data consists of small objects, such as streams, filters and indexes, up to about 30 MB stay unused; more if
  clients replace such values all the while.
- Values of your own modules do not move.  A JSON object or a list of suggestions with over 4,096 names keeps most of
  its memory, because these names do not move either.  Streams and vector indexes keep the room of single deleted
  entries, and count it.
"""

from array import array
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any, Final

from miniredis.app.reclaiming.arenas import MIN_FALL_BYTES, copy_latencies, empty_free_lists, release_arenas
from miniredis.app.reclaiming.defrag_walks import (
    Region,
    describe_classes,
    first_sources,
    later_sources,
    missed_sources,
    walk,
)
from miniredis.app.reclaiming.free_pages import MemoryReturn
from miniredis.datatypes.discarded import DISCARDED
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.gates import GATE_LOADING, GATE_SNAPSHOT
from miniredis.native import from_native
from miniredis.operating_system.allocator import can_return_holes

#: The interval between two checks.
EVERY_NS: Final = 1_000_000_000
#: A run is followed by a rest of so many times the time of its slices.
REST: Final = 20
PASSES: Final = 4
#: After the data, the server's own objects are given so many times so many seconds to leave the sources.
SETTLING_ROUNDS: Final = 3
SETTLING_S: Final = 0.12
#: A run needs a thread and other lasting objects.  After deletions each would keep another arena, so they are created
#: when the data first has this size, or an eighth of `maxmemory`.
REHEARSAL_BYTES: Final = 32 << 20
#: Copies do not start the garbage collector, since as many objects are freed; it would later examine all at once.
COLLECTED_AT_ONCE: Final = 5000
#: A region is as large as an arena of Python, unless there would be more than 2**12 regions.
REGION_BITS: Final = 20
COUNT_BITS: Final = 12
#: A pass must promise so many bytes, and this fraction (1/20) of the data.
WORTH_BYTES: Final = 1 << 20
WORTH_SHARE: Final = 20
#: Data that is replaced does not shrink.  A run then starts when the waste has grown by these bytes and percent of
#: the data: with `maxmemory`, and without.
LIMITED_WASTE: Final = (4 << 20, 6)
UNLIMITED_WASTE: Final = (32 << 20, 25)
#: The new waste (bytes, percent) that ends the pause between runs if `maxmemory` is set.
URGENT_WASTE: Final = (8 << 20, 15)

#: A step may ask for some seconds before the next.
type Steps = Iterator[float | None]
type NewWalker = Callable[[dict[type, object], int], Any]


def prepare_walkers() -> NewWalker | None:
    """Prepare the process.  None without the module in C, or with other allocators."""
    if not can_return_holes():
        return None
    from_native("defrag", "align_arenas", lambda: None)()
    new_walker: NewWalker | None = from_native("defrag", "Walker", None)
    return new_walker


class Defragmentation:
    """Decides when to defragment, and runs the slices.

    Nothing moves during a snapshot: a forked child would keep the old pages, and a snapshot without a fork knows values
    by their addresses.
    """

    def __init__(
        self, new_walker: NewWalker, engine: Engine, memory: MemoryReturn, has_snapshot: Callable[[], bool]
    ) -> None:
        self._new_walker = new_walker
        self._engine = engine
        self._memory = memory
        self._has_snapshot = has_snapshot
        self._job = engine.scheduler.job("defragmentation")
        self._check_ns = self._rested_ns = 0
        self._classes: dict[type, object] = {}
        self._rehearsal = self._rehearse()
        #: The used memory at the last check, and its peak since the last complete run.
        self._used_bytes = 0
        self._peak_bytes = 0
        #: The least wasted memory since the last complete run, which is no reason for another.
        self._left_bytes = 0
        #: The number of changes to the data before the last pass of that run, and before the latest pass.
        self._changes = self._pass_changes = 0
        #: Of the present run: its passes so far, the new memory that the next may use, and the time of its slices.
        self._passes = 0
        self._spare_bytes = 0
        self._spent_ns = 0
        #: The sources of the last pass; objects for their numbers would keep arenas.
        self._former = array("Q")
        self._is_cancelled = False

    def check(self) -> None:
        """Called in each round of upkeep."""
        engine = self._engine
        now_ns, used_bytes = engine.time.monotonic_ns(), engine.memory.used()
        if used_bytes >= REHEARSAL_BYTES or 0 < engine.memory_limit.limit < 8 * used_bytes:
            next(self._rehearsal, None)
        self._peak_bytes = max(self._peak_bytes, used_bytes, engine.memory.last_round_peak)
        if self._job.is_scheduled() or now_ns < self._check_ns:
            return
        self._check_ns = now_ns + EVERY_NS
        is_steady = abs(used_bytes - self._used_bytes) <= used_bytes // 32
        self._used_bytes = used_bytes
        if not self._is_wanted(is_resting=now_ns < self._rested_ns):
            if self._passes > 0:
                self._note_complete()
                self._rest()
        elif is_steady and DISCARDED.pending == 0 and not self._must_yield():
            self._is_cancelled, self._rested_ns, self._pass_changes = False, 0, engine.effects.dirty
            self._job.start(partial(self._run_slice, self._pass()))

    def _rehearse(self) -> Iterator[None]:
        self._memory.return_freed()
        yield from describe_classes(self._classes)

    def _wasted_bytes(self) -> int:
        return self._engine.platform.rss_bytes() - self._engine.memory.at_start - self._used_bytes

    def _is_wanted(self, is_resting: bool) -> bool:
        config, wasted_bytes = self._engine.config, self._wasted_bytes()
        self._left_bytes = max(min(self._left_bytes, wasted_bytes), 0)
        has_shrunk = self._peak_bytes - self._used_bytes >= max(MIN_FALL_BYTES, self._peak_bytes // 8)
        if has_shrunk and config.flag("defrag-after-deletions") and not is_resting:
            return wasted_bytes > self._used_bytes // WORTH_SHARE
        thresholds = []
        if config.flag("defrag-after-deletions") and self._changes != self._engine.effects.dirty:
            if self._engine.memory_limit.limit > 0:
                thresholds.append(URGENT_WASTE if is_resting else LIMITED_WASTE)
            elif not is_resting:
                thresholds.append(UNLIMITED_WASTE)
        if config.flag("activedefrag") and not is_resting:
            thresholds.append((config.int("active-defrag-ignore-bytes"), config.int("active-defrag-threshold-lower")))
        new_bytes = wasted_bytes - self._left_bytes
        return any(new_bytes > max(least, self._used_bytes * percent // 100) for least, percent in thresholds)

    def _must_yield(self) -> bool:
        """Growing data needs the holes that a pass has plugged, and flushed data must not be kept by its walk."""
        engine = self._engine
        has_changed = abs(engine.memory.used() - self._used_bytes) > max(self._used_bytes // 8, WORTH_BYTES)
        is_on = engine.config.flag("defrag-after-deletions") or engine.config.flag("activedefrag")
        is_gated = engine.admission.gates & (GATE_LOADING | GATE_SNAPSHOT) != 0
        return has_changed or is_gated or not is_on or self._has_snapshot()

    def _run_slice(self, steps: Steps, end_ns: int) -> float | None:
        engine = self._engine
        begun_ns = engine.time.monotonic_ns()
        try:
            wait_s = self._take_steps(steps, end_ns)
        except Exception as defect:
            engine.log.defect("defragmentation failed", defect)
            wait_s = None
            self._note_complete()
        spent_ns = engine.time.monotonic_ns() - begun_ns
        self._spent_ns += spent_ns
        engine.stats.counters.defrag_ns += spent_ns
        engine.stats.note_latency(b"active-defrag-cycle", spent_ns)
        if wait_s is None:
            self._job.start(self._end_pass, SETTLING_S)
            return None
        percent = engine.platform.defrag_percent = engine.config.int("active-defrag-cycle-max")
        return wait_s + max(spent_ns, engine.scheduler.budget_ns) * (100 - percent) / percent / 1e9

    def _end_pass(self, end_ns: int) -> None:
        """The objects of the pass itself are gone by now."""
        empty_free_lists()
        self._engine.platform.defrag_percent = 0
        self._check_ns = self._engine.time.monotonic_ns() + EVERY_NS
        if self._passes == 0:
            self._rest()
        self._memory.return_freed()

    def _rest(self) -> None:
        self._rested_ns, self._spent_ns = self._check_ns + REST * self._spent_ns, 0

    def _take_steps(self, steps: Steps, end_ns: int) -> float | None:
        """Returns the seconds to wait beside the usual pause, or None at the end of the pass."""
        self._is_cancelled = self._is_cancelled or self._must_yield()
        if self._memory.is_returning():
            return 0.0
        for wait_s in steps:
            if wait_s or self._engine.time.monotonic_ns() >= end_ns:
                return wait_s or 0.0
        return None

    def _pass(self) -> Steps:
        yield from describe_classes(self._classes)
        bits = max(REGION_BITS, self._peak_bytes.bit_length() - COUNT_BITS)
        walker = self._new_walker(self._classes, bits)
        yield from self._walk(walker)
        sources, holes_bytes = self._choose([Region(*row) for row in walker.regions()], 1 << bits)
        self._former[:] = array("Q", [each.number for each in sources])
        is_worth_it = holes_bytes >= max(WORTH_BYTES, self._used_bytes // WORTH_SHARE)
        if is_worth_it and not self._is_cancelled:
            for each in sources:
                walker.add_source(each.number)
            yield from self._empty_sources(walker)
        self._passes += 1
        self._spare_bytes = max(self._spare_bytes, holes_bytes)
        if self._is_cancelled:
            self._passes = self._spare_bytes = 0
        elif not is_worth_it or self._passes == PASSES:
            self._note_complete()

    def _choose(self, regions: list[Region], region_bytes: int) -> tuple[list[Region], int]:
        if self._passes == 0:
            return first_sources(regions, region_bytes)
        missed = missed_sources(regions, region_bytes, set(self._former))
        if missed[0] and self._passes < PASSES - 1:
            return missed
        return later_sources(regions, region_bytes, self._spare_bytes, self._wasted_bytes())

    def _walk(self, walker: Any) -> Steps:
        for _ in walk(walker, self._engine.keyspace):
            yield None
            if self._is_cancelled:
                break
        walker.begin(())

    def _empty_sources(self, walker: Any) -> Steps:
        """Between the steps, the objects that commands create are kept out of the sources too."""
        empty_free_lists()
        collected = 0
        for _ in self._walk(walker):
            walker.direct()
            if walker.moved() > collected + COLLECTED_AT_ONCE:
                collected = walker.moved()
                self._engine.platform.collect_new_objects()
            yield None
        self._engine.stats.counters.defrag_hits += walker.moved()
        for _ in range(0 if self._is_cancelled else SETTLING_ROUNDS):
            walker.direct()
            for _ in copy_latencies(self._engine.commands):
                yield None
                walker.direct()
            release_arenas((), self._engine.stats)
            yield SETTLING_S
        while walker.unplug():
            walker.direct()
            yield None

    def _note_complete(self) -> None:
        self._passes = self._spare_bytes = 0
        self._peak_bytes, self._changes = self._used_bytes, self._pass_changes
        if self._changes == self._engine.effects.dirty:
            self._left_bytes = self._wasted_bytes()
        else:  # some of the waste is newer than the pass
            self._left_bytes = (self._left_bytes + self._wasted_bytes()) // 2
