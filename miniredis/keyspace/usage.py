"""Records of when or how often keys were used, for LRU and LFU eviction, OBJECT IDLETIME and OBJECT FREQ.

Recording starts when such a policy is set or such a command first runs.  A key without a record counts as used
when any key was last used before that, so its idle time is never too long.
"""

from __future__ import annotations

from collections.abc import Callable
from random import Random
from typing import Final

from mypy_extensions import i64

from miniredis.datatypes.buckets import UseOfKeys
from miniredis.datatypes.table import Table
from miniredis.keyspace.clock import KeyspaceClock

LFU_START: Final = 5  # the counter of a new key, so that it is not evicted at once
LFU_LIMIT: Final = 255


class KeyUsage:
    """For each key the time of the last use (LRU) or modification (LRM), or a decaying logarithmic counter (LFU).

    `counts` selects the counter.
    """

    def __init__(self, clock: KeyspaceClock, random: Random, counts: bool) -> None:
        self.clock = clock
        self.counts = counts
        self.log_factor: int = 10
        self.decay_minutes: int = 1
        #: Only modifications count as uses (LRM).
        self.ignores_reads = False
        self.since_ms = clock.now_ms
        self.records = Table()  # key -> time in ms; with counters: minute * 256 + counter
        self._draw: Callable[[], float] = random.random
        self._stamp_ms: int = -1
        self._stamp: object = -1  # the same number; the records of one millisecond share this object

    def size(self) -> int:
        """The number of keys that have a record."""
        return self.records.size()

    def used(self, key: bytes) -> None:
        if self.clock.is_no_touch or self.ignores_reads:
            return
        if not self.counts:
            self.modified(key)
            return
        before = self.records.get(key)
        counter = self._counter_of(before)
        above = counter - LFU_START
        if counter < LFU_LIMIT and (above <= 0 or self._draw() * (above * self.log_factor + 1) < 1):
            counter += 1
        record = self._minute() * 256 + counter
        if not isinstance(before, int) or before != record:
            self.records.set(key, record)

    def created(self, key: bytes) -> None:
        if self.counts:
            self.set_frequency(key, LFU_START)
        else:
            self.modified(key)

    def modified(self, key: bytes) -> None:
        """Record the present time for a key: after a use, or for LRM after a modification."""
        if self._stamp_ms != self.clock.now_ms:
            self._stamp_ms = self.clock.now_ms
            self._stamp = self._stamp_ms
        self.records.set(key, self._stamp)

    def removed(self, key: bytes) -> None:
        self.records.pop(key)

    def clear(self) -> None:
        self.records = Table()
        self.since_ms = self.clock.now_ms

    def idle_ms(self, key: bytes) -> int:
        """Milliseconds since the last use; with counters, whole minutes."""
        record = self.records.get(key)
        if not isinstance(record, int):
            return max(self.clock.now_ms - self.since_ms, 0)
        return max(self.clock.now_ms - (record // 256 * 60000 if self.counts else record), 0)

    def frequency(self, key: bytes) -> int:
        """The counter, 0 to 255, after its decay since the last use."""
        return self._counter_of(self.records.get(key))

    def coldness_of(self, record: object) -> int:
        """The rank of a key with this record, or with None, for eviction: the highest goes first."""
        if self.counts:
            return LFU_LIMIT - self._counter_of(record)
        return -record if isinstance(record, int) else -self.since_ms

    def _counter_of(self, record: object) -> int:
        if not isinstance(record, int):
            return LFU_START
        both: int = record  # compiled code would convert the object at each use
        counter = both & 255
        idle_minutes = self._minute() - (both >> 8)
        if idle_minutes != 0 and self.decay_minutes > 0:
            counter -= idle_minutes // self.decay_minutes
        return max(counter, 0)

    def _minute(self) -> int:
        now_ms: i64 = self.clock.now_ms  # only for this type does compiled code multiply instead of dividing
        return now_ms // 60000

    def for_records(self) -> UseOfKeys:
        """The arguments with which `Table.records` writes `idle_ms` and `frequency` of each key."""
        directory, shift = self.records.layout()
        return directory, shift, self.counts, self.clock.now_ms, self.since_ms, self.decay_minutes

    def set_idle(self, key: bytes, idle_ms: int) -> None:
        """Set the idle time given by RESTORE or an RDB file."""
        self.records.set(key, max(self.clock.now_ms - idle_ms, 0))

    def set_frequency(self, key: bytes, counter: int) -> None:
        self.records.set(key, self._minute() * 256 + counter)
