"""Estimates the size of all keys and values while no maxmemory is set, so that commands need not count it.

The result is what `MemoryCount.used` would be with a limit.  Small databases are measured completely.  In others the
keys with the lowest hashes are a random sample.  A sample misses the few values that may hold much of the memory, so
these *outliers* are looked for separately: among the keys of large requests, and by a slow walk over all keys.
"""

from __future__ import annotations

from typing import Final, cast

from miniredis.datatypes.buckets import bucket_lengths
from miniredis.keyspace.database import Database
from miniredis.keyspace.keyspace import Keyspace
from miniredis.keyspace.samples import LARGE_BYTES, SIZE_CLASSES, Purpose, Sample, Samples, key_bytes

#: Keys in the samples of all databases together, and the minimum for each.
SAMPLE_KEYS: Final = 1000
MIN_SAMPLE_KEYS: Final = 100
#: An outlier has at least this many bytes, and at least 1 / MAX_OUTLIERS of the bytes of its database.
MIN_OUTLIER_BYTES: Final = LARGE_BYTES
MAX_OUTLIERS: Final = 256


class MemoryEstimate:
    """The estimate for one keyspace."""

    def __init__(self, keyspace: Keyspace) -> None:
        self._keyspace: Keyspace = keyspace
        self.samples: Samples = Samples()
        #: Where the walk continues: a database, and a position in its table.
        self._db_index: int = 0
        self._position: int = 0
        #: The count of changes when the present walk began; no new one begins while it stays the same.
        self._walked_dirty: int = -1

    def total(self) -> int:
        """The estimated bytes of all keys and values."""
        keys = self._keyspace.total_keys()
        total = 0
        for database in self._keyspace.databases:
            if database.size() > 0:
                wanted = max(SAMPLE_KEYS * database.size() // keys, MIN_SAMPLE_KEYS)
                total += _estimate(database, self.samples.of(database, wanted, Purpose.MEMORY_TOTAL))
        return total

    def suspect(self, database: Database, key: bytes) -> None:
        """Note a key that may be an outlier; the next estimate checks it."""
        if len(database.outliers) < 2 * MAX_OUTLIERS and len(key) < MIN_OUTLIER_BYTES:
            database.outliers[key] = None

    def walk(self) -> bool:
        """Look for outliers in the next bucket of keys; False if there is nothing more to do for now."""
        databases = self._keyspace.databases
        if self._db_index == 0 and self._position == 0:
            if self._walked_dirty == self._keyspace.effects.dirty:
                return False
            self._walked_dirty = self._keyspace.effects.dirty
        database = databases[self._db_index]
        directory, shift = database.table.layout()
        place = self._position >> shift
        if database.size() > MIN_SAMPLE_KEYS and place < len(directory):
            if not database.table.is_repeated(place):
                least = max(database.outlier_bytes, MIN_OUTLIER_BYTES)
                others: list[object] = []
                bucket_lengths(directory[place], least - 1, [0] * SIZE_CLASSES, others)
                for at in range(0, len(others), 2):
                    if key_bytes(cast(bytes, others[at]), others[at + 1]) >= least:
                        self.suspect(database, cast(bytes, others[at]))
            self._position = (place + 1) << shift
            return True
        self._db_index = (self._db_index + 1) % len(databases)
        self._position = 0
        return self._db_index != 0


def _sizes_of(database: Database, keys: list[bytes]) -> dict[bytes, int]:
    """The present sizes of those keys that exist."""
    sizes: dict[bytes, int] = {}
    for key in keys:
        value = database.table.peek(key)
        if value is not None:
            sizes[key] = key_bytes(key, value)
    return sizes


def _estimate(database: Database, sample: Sample) -> int:
    """The bytes of a database, from its outliers and a sample."""
    sampled = _sizes_of(database, sample.large_keys)
    sampled_bytes = sample.small_bytes + sum(sampled.values())
    if sample.keys == database.size():
        database.outliers = {}
        database.outlier_bytes = 0
        return sampled_bytes
    large = {**sampled, **_sizes_of(database, list(database.outliers))}
    # A lower bound of the total: extrapolating the largest value of the sample could multiply an outlier.
    largest = max([sample.most_small_bytes, *sampled.values()])
    least = max((sampled_bytes - largest) * database.size() // sample.keys, sum(large.values()))
    database.outlier_bytes = max(least // MAX_OUTLIERS, MIN_OUTLIER_BYTES)
    database.outliers = {key: None for key, size in large.items() if size >= database.outlier_bytes}
    usual = [size for key, size in sampled.items() if key not in database.outliers]
    usual_keys = sample.keys - len(sample.large_keys) + len(usual)
    of_usual = (sample.small_bytes + sum(usual)) * (database.size() - len(database.outliers)) // max(usual_keys, 1)
    return sum([large[key] for key in database.outliers]) + of_usual
