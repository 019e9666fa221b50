"""Estimates the size of all keys and values while no maxmemory is set, so that commands need not count it.

The result is what `MemoryCount.used` would be with a limit.  Small databases are measured completely.  In others the
keys with the lowest hashes are a random sample.  A sample misses the few values that may hold much of the memory, so
these *outliers* are looked for separately: among the keys of large requests, and by a slow walk over all keys.
"""

from __future__ import annotations

from typing import Final

from miniredis.keyspace.database import KEY_OVERHEAD, Database, value_memory
from miniredis.keyspace.keyspace import Keyspace

#: Keys in the samples of all databases together, and the minimum for each.
SAMPLE_KEYS: Final = 1000
MIN_SAMPLE_KEYS: Final = 100
#: An outlier has at least this many bytes, and at least 1 / MAX_OUTLIERS of the bytes of its database.
MIN_OUTLIER_BYTES: Final = 16 * 1024
MAX_OUTLIERS: Final = 256


def _key_bytes(key: bytes, value: object) -> int:
    try:
        return len(key) + KEY_OVERHEAD + value_memory(value)
    except Exception:  # a module's defect: MEMORY USAGE reports it, and INFO must go on working
        return len(key) + KEY_OVERHEAD


class MemoryEstimate:
    """The estimate for one keyspace."""

    def __init__(self, keyspace: Keyspace) -> None:
        self._keyspace: Keyspace = keyspace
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
                total += _estimate(database, max(SAMPLE_KEYS * database.size() // keys, MIN_SAMPLE_KEYS))
        return total

    def suspect(self, database: Database, key: bytes) -> None:
        """Note a key that may be an outlier; the next estimate checks it."""
        if len(database.outliers) < 2 * MAX_OUTLIERS and len(key) < MIN_OUTLIER_BYTES:
            database.outliers[key] = None

    def walk(self) -> bool:
        """Look for outliers in the next shard of keys; False if there is nothing more to do for now."""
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
                for key, value in directory[place].pairs():
                    if (len(value) if isinstance(value, bytes) else _key_bytes(key, value)) >= least:
                        self.suspect(database, key)
            self._position = (place + 1) << shift
            return True
        self._db_index = (self._db_index + 1) % len(databases)
        self._position = 0
        return self._db_index != 0


def _estimate(database: Database, wanted: int) -> int:
    """The bytes of a database, from its outliers and a sample of at least `wanted` keys."""
    table = database.table
    sampled: dict[bytes, int] = {}
    place = 0
    while place < table.shard_count() and len(sampled) < wanted:
        if not table.is_repeated(place):
            for key, value in table.shard(place).pairs():
                sampled[key] = _key_bytes(key, value)
        place += 1
    if len(sampled) == table.size():
        database.outliers = {}
        database.outlier_bytes = 0
        return sum(sampled.values())
    large: dict[bytes, int] = {key: size for key, size in sampled.items() if size >= MIN_OUTLIER_BYTES}
    for key in database.outliers:
        found = table.peek(key)
        if found is not None:
            large[key] = _key_bytes(key, found)
    # A lower bound of the total: extrapolating the largest value of the sample could multiply an outlier.
    sizes = list(sampled.values())
    least = max((sum(sizes) - max(sizes)) * table.size() // len(sizes), sum(large.values()))
    database.outlier_bytes = max(least // MAX_OUTLIERS, MIN_OUTLIER_BYTES)
    database.outliers = {key: None for key, size in large.items() if size >= database.outlier_bytes}
    usual = [size for key, size in sampled.items() if key not in database.outliers]
    of_outliers = sum([large[key] for key in database.outliers])
    return of_outliers + sum(usual) * (table.size() - len(database.outliers)) // max(len(usual), 1)
