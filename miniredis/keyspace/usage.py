"""Stamps that tell when or how often keys were used, for LRU and LFU eviction, OBJECT IDLETIME and OBJECT FREQ.

Recording starts when such a policy is set or such a command first runs.  A key without a stamp counts as used
when any key was last used before that, so its idle time is never too long.
"""

from collections.abc import Callable
from random import Random
from typing import Final

from mypy_extensions import i64

from miniredis.datatypes.records import StampRules
from miniredis.datatypes.table import Table
from miniredis.keyspace.clock import KeyspaceClock

LFU_START: Final = 5  # the counter of a new key, so that it is not evicted at once
LFU_LIMIT: Final = 255


class KeyUsage:
    """For each key the time of the last use (LRU) or modification (LRM), or a decaying logarithmic counter (LFU).

    `counts` selects the counter.  The stamp of a key in `table` is the time in ms, or minute * 256 + counter.
    """

    def __init__(self, clock: KeyspaceClock, random: Random, counts: bool, table: Table) -> None:
        self.table = table
        self.clock = clock
        self.counts = counts
        self.log_factor: int = 10
        self.decay_minutes: int = 1
        #: Only modifications count as uses (LRM).
        self.ignores_reads = False
        self.since_ms = clock.now_ms
        self._random = random
        self._draw: Callable[[], float] = random.random

    def for_table(self, table: Table) -> KeyUsage:
        """The same rules for a new table."""
        other = KeyUsage(self.clock, self._random, self.counts, table)
        other.adopt_rules(self)
        return other

    def adopt_rules(self, other: KeyUsage) -> None:
        self.ignores_reads = other.ignores_reads
        self.log_factor = other.log_factor
        self.decay_minutes = other.decay_minutes

    def stamps_uses(self) -> bool:
        """Whether `used` would now just store the time, which a lookup can do itself."""
        return not (self.counts or self.ignores_reads or self.clock.is_no_touch)

    def used(self, key: bytes) -> None:
        if self.clock.is_no_touch or self.ignores_reads:
            return
        if not self.counts:
            self.modified(key)
            return
        before = self.table.stamp(key)
        counter = self._counter_of(before)
        above = counter - LFU_START
        if counter < LFU_LIMIT and (above <= 0 or self._draw() * (above * self.log_factor + 1) < 1):
            counter += 1
        stamp = self._minute() * 256 + counter
        if before != stamp:
            self.table.set_stamp(key, stamp)

    def first_counter(self) -> int:
        """The stamp of a new key, if `counts`."""
        return self._minute() * 256 + LFU_START

    def modified(self, key: bytes) -> None:
        """Record the present time for a key: after a use, or for LRM after a modification."""
        self.table.set_stamp(key, self.clock.now_ms)

    def idle_ms(self, key: bytes) -> int:
        """Milliseconds since the last use; with counters, whole minutes."""
        stamp = self.table.stamp(key)
        if stamp < 0:
            return max(self.clock.now_ms - self.since_ms, 0)
        return max(self.clock.now_ms - (stamp // 256 * 60000 if self.counts else stamp), 0)

    def frequency(self, key: bytes) -> int:
        """The counter, 0 to 255, after its decay since the last use."""
        return self._counter_of(self.table.stamp(key))

    def coldness_of(self, stamp: int) -> int:
        """The rank of a key with this stamp for eviction: the highest goes first."""
        if self.counts:
            return LFU_LIMIT - self._counter_of(stamp)
        return -stamp if stamp >= 0 else -self.since_ms

    def stamp_of(self, coldness: int) -> int:
        """A stamp that is higher than those of all keys with a higher rank for eviction."""
        return self._minute() * 256 + LFU_LIMIT - coldness if self.counts else -coldness

    def _counter_of(self, stamp: int) -> int:
        if stamp < 0:
            return LFU_START
        counter = stamp & 255
        idle_minutes = self._minute() - (stamp >> 8)
        if idle_minutes > 0 and self.decay_minutes > 0:  # the clock may have been set back
            counter -= idle_minutes // self.decay_minutes
        return max(counter, 0)

    def _minute(self) -> int:
        now_ms: i64 = self.clock.now_ms  # only for this type does compiled code multiply instead of dividing
        return now_ms // 60000

    def rules(self) -> StampRules:
        """What a table needs to save and load stamps as idle times or counters."""
        return self.counts, self.clock.now_ms, self.since_ms, self.decay_minutes

    def set_idle(self, key: bytes, idle_ms: int) -> None:
        """Set the idle time given by RESTORE or an RDB file."""
        self.table.set_stamp(key, max(self.clock.now_ms - idle_ms, 0))

    def set_frequency(self, key: bytes, counter: int) -> None:
        self.table.set_stamp(key, self._minute() * 256 + counter)
