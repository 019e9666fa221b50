"""Samples of the sizes in a database, for INFO: all keys of a small database, else those with the lowest hashes.

Monitoring tools ask often, so a sample is used again for up to a second: a complete one while nothing has changed, any
other while the changes are too few to move an estimate.
"""

from __future__ import annotations

from enum import Enum, auto
from typing import Final, cast

from miniredis.datatypes.buckets import bucket_lengths
from miniredis.datatypes.value import Value
from miniredis.keyspace.database import KEY_OVERHEAD, STRING_OVERHEAD, Database, value_memory

#: A key with at least this many bytes is *large*: a sample lists it.
LARGE_BYTES: Final = 16 * 1024
#: One for each bit length of a size.
SIZE_CLASSES: Final = 64
REUSED_MS: Final = 1000
#: An incomplete sample is taken again after one change for every so many keys.
KEYS_A_CHANGE: Final = 100


class Purpose(Enum):
    """What a sample measures of collections."""

    ELEMENT_COUNTS = auto()
    MEMORY_SIZES = auto()
    MEMORY_TOTAL = auto()


def key_bytes(key: bytes, value: object) -> int:
    """The estimated size of a key with its value."""
    try:
        return len(key) + KEY_OVERHEAD + value_memory(value)
    except Exception:  # a module's defect: MEMORY USAGE reports it, and INFO must go on working
        return len(key) + KEY_OVERHEAD


def _changes(database: Database) -> int:
    statistics = database.statistics
    return database.effects.dirty + statistics.expired + statistics.evicted + statistics.expired_fields


class Sample:
    """The sizes of at least `wanted` keys of a database, or of all."""

    def __init__(self, database: Database, wanted: int, purpose: Purpose) -> None:
        self.keys: int = 0
        #: Type -> the number of values for each bit length of their size.  For MEMORY_TOTAL it is incomplete.
        self.counts: dict[bytes, list[int]] = {b"string": [0] * SIZE_CLASSES}
        #: For MEMORY_TOTAL: the large keys; the bytes of all others, and of the largest collection among these.
        self.large_keys: list[bytes] = []
        self.small_bytes: int = 0
        self.most_small_bytes: int = 0
        self._taken_ms: int = database.clock.now_ms
        self._changes: int = _changes(database)
        self._generation: int = database.generation
        self._database_keys: int = database.size()
        table = database.table
        others: list[object] = []
        overhead = KEY_OVERHEAD + STRING_OVERHEAD
        for place in range(table.bucket_count()):
            if self.keys >= wanted:
                break
            if not table.is_repeated(place):
                bucket = table.bucket(place)
                self.keys += len(bucket)
                self.small_bytes += bucket_lengths(bucket, LARGE_BYTES - overhead - 1, self.counts[b"string"], others)
        self.small_bytes += (self.keys - len(others) // 2) * overhead
        for at in range(0, len(others), 2):
            if purpose is Purpose.MEMORY_TOTAL:
                self._add_bytes(cast(bytes, others[at]), others[at + 1])
            else:
                self._count(others[at + 1], purpose)

    def _add_bytes(self, key: bytes, value: object) -> None:
        size = key_bytes(key, value)
        if size >= LARGE_BYTES:
            self.large_keys.append(key)
        else:
            self.small_bytes += size
            self.most_small_bytes = max(self.most_small_bytes, size)

    def _count(self, value: object, purpose: Purpose) -> None:
        if isinstance(value, Value):
            name = value.type_name()
            size = value.memory() if purpose is Purpose.MEMORY_SIZES else value.size()
        else:
            assert isinstance(value, (bytes, bytearray))
            name = b"string"
            size = len(value)
        counts = self.counts.get(name)
        if counts is None:
            counts = self.counts[name] = [0] * SIZE_CLASSES
        size_class = min(size.bit_length(), SIZE_CLASSES - 1)
        counts[size_class] = counts[size_class] + 1

    def is_current(self, database: Database) -> bool:
        """Whether the sample still describes the database."""
        if self._generation != database.generation or not 0 <= database.clock.now_ms - self._taken_ms < REUSED_MS:
            return False
        changes = abs(_changes(database) - self._changes) + abs(database.size() - self._database_keys)
        if self.keys < self._database_keys:
            return changes * KEYS_A_CHANGE <= self._database_keys
        return changes == 0 and database.volatile_keys.size() == 0  # members of sets expire without a count


class Samples:
    """The latest samples of one keyspace."""

    def __init__(self) -> None:
        self._latest: dict[tuple[int, Purpose], Sample] = {}

    def of(self, database: Database, wanted: int, purpose: Purpose) -> Sample:
        """A current sample of about `wanted` keys."""
        place = (database.index, purpose)
        sample = self._latest.get(place)
        if sample is None or not sample.is_current(database):
            sample = self._latest[place] = Sample(database, wanted, purpose)
        return sample
