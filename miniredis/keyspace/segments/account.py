"""The one account of the bytes of a server with segments.  Limits, checkpoints and INFO all read these figures.

In memory, which hot-memory limits:

    dirty      the keys that have changed since their last record
    clean      the other keys that are in memory; they can leave at any time
    overhead   the lists of both kinds of keys, patches, and pages
    in_memory  dirty + clean + overhead
    pinned     the part of dirty and clean that stays in memory while it is in use (pinned.py)

On disk, which maxdisk limits:

    on_disk    the last record of each key, and its pages
    growth     what the next checkpoint adds to that, if nothing compresses
"""

from __future__ import annotations

from typing import Final

from miniredis.keyspace.keyspace import Keyspace
from miniredis.keyspace.segments.backing import Backings, TableBacking
from miniredis.keyspace.segments.largest import LargestValue
from miniredis.keyspace.segments.pinned import PinnedValues

#: The maximum number of changed keys that are measured one by one.
MEASURED_KEYS: Final = 256


def resident_bytes(keyspace: Keyspace) -> int:
    """The memory of the keys that are not cold.  Do not call this within a command, whose values are still open."""
    total = 0
    for index in range(keyspace.statistics.used_databases):
        table = keyspace.databases[index].table
        if table.size() > 0:
            total += table.contents_memory() - table.cold_memory()
    return total


class Account:
    """The byte counts of one server.

    The attributes are as of the last `measure`.  The methods also follow the values that enter and leave memory.
    """

    def __init__(self, shared: Backings, pins: PinnedValues, largest: LargestValue) -> None:
        self._shared = shared
        self._pins = pins
        self._largest = largest
        self.dirty: int = 0
        #: The part of `overhead` that only a checkpoint frees.
        self.dirty_overhead: int = 0
        #: The part of `dirty` that is already stored in pages.
        self._dirty_in_pages: int = 0
        #: The bytes by which heavy dirty values are larger than their records; negative if they are smaller.
        self._surplus: int = 0
        #: The bytes that the clean keys take beyond the weights in their records.
        self._unweighed: int = 0

    def measure(self) -> None:
        """Set `dirty` to the resident bytes minus those of clean keys.  Do not call this within a command."""
        shared, keyspace = self._shared, self._shared.keyspace
        resident, counted = resident_bytes(keyspace), self.clean()
        clean = min(max(counted, 0), resident)
        self._unweighed += clean - counted
        self.dirty = resident - clean
        self.dirty_overhead = self._dirty_in_pages = 0
        for backing in shared.backings:
            if not backing.is_abandoned:  # a checkpoint will copy the list
                self.dirty_overhead += 2 * backing.changed.contents_memory() + backing.amendments_memory()
        if keyspace.has_pages:
            self.dirty_overhead += shared.cache.unwritten_bytes
            for index in range(keyspace.statistics.used_databases):
                table = keyspace.databases[index].table
                if isinstance(table.backing, TableBacking):
                    table.backing.paged.measure(table, table.backing.changed)
                    self._dirty_in_pages += table.backing.paged.clean_bytes
        self._surplus = 0
        for index in range(keyspace.statistics.used_databases if shared.disk_limit > 0 else 0):
            table = keyspace.databases[index].table
            if isinstance(table.backing, TableBacking):
                self._surplus += table.backing.surplus_memory(table)
        for pin in self._pins.pins:
            weight = 0
            for index in range(keyspace.statistics.used_databases):
                if keyspace.databases[index].table.backing is pin.backing:
                    weight = keyspace.databases[index].table.last_memory_of(pin.key)
            self._pins.resize(pin, weight)
            if pin.backing.changed.contains(pin.key):
                self._largest.note(pin.backing, pin.key, weight)

    def correct(self) -> None:
        """If few keys are dirty, measure each one, and count the difference as clean.  Call this after `measure`."""
        dirty = 0
        for database in self._shared.keyspace.databases:
            backing = database.table.backing
            if not isinstance(backing, TableBacking):
                dirty += database.table.contents_memory()
            elif backing.changed.size() <= MEASURED_KEYS:
                dirty += sum([database.table.memory_of(key) for key in backing.changed.keys_with_prefix(b"")])
            else:
                return
        self._unweighed += self.dirty - dirty
        self.dirty = dirty

    # -- in memory

    def clean(self) -> int:
        total = self._unweighed
        for backing in self._shared.backings:
            if not backing.is_abandoned:
                total += int(backing.warm_weight)
        return total

    def overhead(self) -> int:
        total = self.dirty_overhead + self._shared.cache.cached_bytes
        for backing in self._shared.backings:
            if not backing.is_abandoned:
                total += backing.warm.contents_memory()
        return total

    def in_memory(self) -> int:
        return self.dirty + self.clean() + self.overhead()

    def pinned(self) -> int:
        return self._pins.weight()

    def urgent(self, paged_room: int) -> int:
        """The dirty bytes that make a checkpoint necessary.

        Up to `paged_room` dirty bytes do not count if pages already hold them.  If a checkpoint would write a pinned
        value whole, other changes of half the size of that value may collect first.
        """
        total = self.dirty + self.dirty_overhead
        for pin in self._pins.pins:
            paged = pin.backing.paged.by_key.get(pin.key)
            if paged is None or paged.recorded is None:
                total -= 3 * pin.weight // 2
            else:
                paged_room += paged.clean_bytes
                total -= paged.clean_bytes // 2 if paged.commands is None else 0
        return max(total - min(self._dirty_in_pages, paged_room), 0)

    # -- on disk

    def _to_write(self) -> int:
        return max(self.dirty - self._dirty_in_pages, 0) + self._shared.cache.unwritten_bytes

    def _outdated(self) -> int:
        """The bytes on disk of the last records of the dirty keys that still exist.

        The result is at most the bytes to write, because the values may have become smaller.
        """
        total = 0
        for backing in self._shared.backings:
            if not backing.is_abandoned:
                total += int(backing.changed_bytes) - backing.deleted_bytes
        return max(min(total, self._to_write() - self._surplus), 0)

    def on_disk(self) -> int:
        total = self._outdated()
        for backing in self._shared.backings:
            if not backing.is_abandoned:
                total += int(backing.live_bytes) + backing.paged.stored_bytes
        return total

    def growth(self) -> int:
        """The bytes that the next checkpoint adds on disk, if nothing compresses.

        A record may be much smaller than its value.  So a pinned value counts with what it has gained in memory, and a
        heavy one with the ratio of its last record.
        """
        saved = self._pins.weight() - self._pins.clean_weight() - self._dirty_in_pages
        return max(self._to_write() - max(self._outdated() + self._surplus, saved), 0)

    def data(self) -> int:
        """The size of the data after the next checkpoint."""
        return self.on_disk() + self.growth()
