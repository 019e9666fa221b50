"""The segments of all databases of a server, and hot-memory: which values leave memory."""

from __future__ import annotations

from collections import deque
from random import Random
from typing import Final, cast

from miniredis.datatypes.table import Table
from miniredis.keyspace.database import Database
from miniredis.keyspace.keyspace import Keyspace
from miniredis.keyspace.segments.backing import Backings, TableBacking
from miniredis.keyspace.segments.key_list import KeyList
from miniredis.keyspace.segments.segment import Segment, SegmentFile

#: Cooling draws SAMPLE random warm keys; the CHOSEN least used of them are the next to leave memory.
SAMPLE: Final = 48
CHOSEN: Final = 8
#: The keys that are remembered as loaded by a pass.
MAX_PASSING: Final = 1024
#: The maximum number of changed keys that are measured one by one.
MEASURED_KEYS: Final = 256
#: One value of at least this size, and a quarter of the limit, does not count while it is in use: it would be written
#: and read again for each command.
OVERSIZED_BYTES: Final = 1 << 20
IN_USE_MS: Final = 5000
#: Writers do not wait for less.
MIN_UNSAVED_BYTES: Final = 1 << 20


def backing_of(database: Database) -> TableBacking | None:
    return cast("TableBacking | None", database.table.backing)


def resident_bytes(keyspace: Keyspace) -> int:
    """The memory of the keys that are not cold.  Not within a command, whose values are still open."""
    total = 0
    for index in range(keyspace.statistics.used_databases):
        table = keyspace.databases[index].table
        if table.size() > 0:
            total += table.contents_memory() - table.cold_memory()
    return total


class SegmentStore(Backings):
    """A table gets its backing at its first checkpoint; until then all its keys count as changed."""

    def __init__(self, keyspace: Keyspace) -> None:
        super().__init__(keyspace)
        #: Writers wait while the changed keys take half of this; 0 without hot-memory and maxdisk.
        self.unsaved_limit: int = 0
        #: The bytes of hot-memory that maxmemory has no room for.
        self.shortfall: int = 0
        self._free_slots: list[int] = []
        self._random = Random(0)  # its own, so that the replies of a seeded server do not depend on it
        #: The keys that leave next unless their stamp changes: those that a pass has loaded, then those of a sample.
        self._passing: deque[tuple[TableBacking, bytes, int]] = deque(maxlen=MAX_PASSING)
        self._chosen: list[tuple[TableBacking, bytes, int]] = []
        #: As of `measure`: the memory of the changed keys, of the lists of them, and what the warm ones take beyond
        #: their weights.
        self.unsaved: int = 0
        self.lists: int = 0
        self._drift: int = 0
        self._oversized: int = 0
        self._oversized_key: bytes = b""
        self._oversized_ms: int = 0
        self.cooled: int = 0

    # -- backings and segments

    def back(self, keyspace: Keyspace, database: Database) -> TableBacking:
        """The backing of a database in this keyspace, which may be one that will replace the server's."""
        backing = backing_of(database)
        if backing is not None:
            return backing
        taken = {each.database for each in map(backing_of, keyspace.databases) if each is not None}
        number = database.index if database.index not in taken else min(set(range(len(taken) + 1)) - taken)
        backing = TableBacking(self, number)
        keys = database.table.keys()
        backing.changed.set_all(keys, [b""] * len(keys))
        database.table.backing = backing
        self.backings.append(backing)
        self.keyspace.effects.set_storage(self)
        return backing

    def current(self) -> list[tuple[Database, TableBacking]]:
        found: list[tuple[Database, TableBacking]] = []
        for database in self.keyspace.databases if self.backings else []:
            backing = backing_of(database)
            if backing is not None:
                found.append((database, backing))
        return found

    def add_segment(self, file: SegmentFile, keys: KeyList) -> Segment:
        slot = self._free_slots.pop() if self._free_slots else len(self.segments)
        segment = self.segments[slot] = Segment(file, keys, slot)
        return segment

    def remove_segment(self, segment: Segment) -> None:
        del self.segments[segment.slot]
        self._free_slots.append(segment.slot)

    def drop(self, backing: TableBacking) -> None:
        """Forget a backing whose segments are no longer needed."""
        self.backings.remove(backing)
        if not self.backings:
            self.keyspace.effects.set_storage(None)
        for segment in backing.segments:
            segment.is_replaced = True
        self._passing.clear()
        self._chosen = []

    # -- sizes

    def _warm_weight(self) -> int:
        total = 0
        for backing in self.backings:
            if not backing.is_abandoned:
                total += int(backing.warm_weight)
        return total

    def measure(self) -> None:
        """Measure the changed keys, as the rest beside the warm ones.  Not within a command."""
        rest = resident_bytes(self.keyspace) - self._warm_weight()
        self._drift = min(self._drift, rest)
        self.unsaved = rest - self._drift
        self.lists = 0
        for backing in self.backings:
            if not backing.is_abandoned:
                self.lists += 2 * backing.changed.contents_memory()
        if self._oversized > 0:
            left = 0
            for index in range(self.keyspace.statistics.used_databases):
                left = max(left, self.keyspace.databases[index].table.memory_of(self._oversized_key))
            if left < self._oversized // 2:  # it was deleted or has shrunk, and other values must not get its room
                self._oversized = left if left >= OVERSIZED_BYTES else 0

    def review(self) -> None:
        """As `measure`, but exactly if few keys have changed.  Call it periodically."""
        self.settle(is_between_commands=True)
        self.measure()
        if self._oversized > 0 and self.keyspace.now_ms - self._oversized_ms > IN_USE_MS and not self._is_in_use():
            self._oversized = 0
        unsaved = 0
        for database in self.keyspace.databases:
            backing = backing_of(database)
            if backing is None:
                unsaved += database.table.contents_memory()
            elif backing.changed.size() <= MEASURED_KEYS:
                unsaved += sum([database.table.memory_of(key) for key in backing.changed.keys_with_prefix(b"")])
            else:
                return
        self._drift += self.unsaved - unsaved
        self.unsaved = unsaved

    def _is_in_use(self) -> bool:
        key = self._oversized_key
        for database in self.keyspace.databases:
            access = database.access
            if access is not None and database.table.contains(key):
                return access.idle_ms(key) <= IN_USE_MS + (60_000 if access.counts else 0)
        return False

    def note_size(self, key: bytes, weight: int) -> None:
        if weight >= OVERSIZED_BYTES and weight > max(min(self.limit, self.unsaved_limit) // 4, self._oversized):
            self._oversized, self._oversized_key, self._oversized_ms = weight, key, self.keyspace.now_ms

    def hot_bytes(self) -> int:
        """The bytes that hot-memory limits: the changed and the warm keys, and the lists of both."""
        total = self.unsaved + self.lists + self._drift
        for backing in self.backings:
            if not backing.is_abandoned:
                total += int(backing.warm_weight) + backing.warm.contents_memory()
        return total

    def data_bytes(self) -> int:
        """The live records, and the changed keys by their memory."""
        total = self.unsaved
        for backing in self.backings:
            if not backing.is_abandoned:
                total += int(backing.live_bytes)
        return total

    def _outdated_bytes(self) -> int:
        """The last records of the changed keys that still exist, unless these have become smaller."""
        total = 0
        for backing in self.backings:
            if not backing.is_abandoned:
                total += int(backing.changed_bytes) - backing.deleted_bytes
        return min(total, self.unsaved)

    def recorded_bytes(self) -> int:
        """The size of the data on disk, as far as its records tell."""
        return self.data_bytes() - self.unsaved + self._outdated_bytes()

    def unrecorded_bytes(self) -> int:
        """An estimate of what the next checkpoint adds to that.  Values may compress, so it has a bound."""
        growth = self.unsaved - max(self._outdated_bytes(), self._oversized)
        return min(max(growth, 0), max(self.unsaved_limit // 2, MIN_UNSAVED_BYTES))

    def pressure(self) -> int:
        """How many quarters of `unsaved_limit` the changed keys take."""
        unsaved = self.unsaved + self.lists - 3 * self._oversized // 2
        return max(unsaved, 0) // max(self.unsaved_limit // 4, MIN_UNSAVED_BYTES // 2) if self.unsaved_limit else 0

    def is_over_limit(self, more: int = 0) -> bool:
        return self.limit > 0 and self.hot_bytes() + more > self.limit - self.shortfall + self._oversized

    # -- cooling

    def before_warming(self, backing: TableBacking, table: Table, key: bytes, weight: int, is_use: bool) -> None:
        if self.limit > 0:
            self.make_room(weight, weight)
            if not is_use:
                self._passing.append((backing, key, table.stamp(key)))

    def make_room(self, more: int, most: int) -> bool:
        """Cool values until `more` bytes fit, but not much more than `most` bytes; True if further ones could leave."""
        least = self._warm_weight() - 2 * most
        while self.is_over_limit(more):
            if self._warm_weight() < least:
                return True
            if not self.cool_one():
                break
        return False

    def cool_one(self) -> bool:
        """Drop a little used value from memory; False if there is none."""
        if self._cool_next():
            return True
        self._choose()
        return self._cool_next()

    def _cool_next(self) -> bool:
        while self._passing or self._chosen:
            backing, key, stamp = self._passing.popleft() if self._passing else self._chosen.pop()
            for database in self.keyspace.databases:
                table = database.table
                if table.backing is backing and table.stamp(key) == stamp and backing.cool(table, key):
                    self.cooled += 1
                    return True
        return False

    def _choose(self) -> None:
        current = self.current()
        total = sum([backing.warm.size() for _, backing in current])
        drawn: list[tuple[TableBacking, bytes, int]] = []
        ranks: list[int] = []
        for database, backing in current if total > 0 else []:
            count = -(-SAMPLE * backing.warm.size() // total)
            for key in cast("list[bytes]", backing.warm.sample(self._random, count, is_unique=False, has_values=False)):
                if self._oversized == 0 or key != self._oversized_key:
                    stamp = database.table.stamp(key)
                    drawn.append((backing, key, stamp))
                    ranks.append(0 if database.access is None else database.access.coldness_of(stamp))
        self._chosen = [drawn[at] for at in sorted(range(len(drawn)), key=ranks.__getitem__)[-CHOSEN:]]
