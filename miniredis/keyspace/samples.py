"""Samples of the sizes in a database, for INFO: all keys of a small database, else those with the lowest hashes.

Monitoring tools ask often, so a sample is used again for up to a second: a complete one while nothing has changed, any
other while the changes are too few to move an estimate.
"""

from enum import Enum, auto
from typing import Final, cast

from miniredis.datatypes.records import ColdValue
from miniredis.datatypes.value import Value
from miniredis.keyspace.database import Database
from miniredis.keyspace.segments.key_list import weight_at
from miniredis.keyspace.segments.segment import LOCATION

#: One for each bit length of a size.
SIZE_CLASSES: Final = 64
REUSED_MS: Final = 1000
#: An incomplete sample is taken again after one change for every so many keys.
KEYS_A_CHANGE: Final = 100
#: The maximum number and size of the values that a sample reads from disk; it leaves out the other cold ones.
COLD_KEYS: Final = 16
COLD_BYTES: Final = 1 << 16


class Purpose(Enum):
    """What a sample measures of collections."""

    ELEMENT_COUNTS = auto()
    MEMORY_SIZES = auto()


def _changes(database: Database) -> int:
    statistics = database.statistics
    return database.effects.dirty + statistics.expired + statistics.evicted + statistics.expired_fields


class Sample:
    """The sizes of at least `wanted` keys of a database, or of all."""

    def __init__(self, database: Database, wanted: int, purpose: Purpose) -> None:
        found = database.table.between(0, database.table.advance(0, wanted), None, with_values=True)
        self.keys: int = len(found) // 2
        #: Type -> the number of values for each bit length of their size.
        self.counts: dict[bytes, list[int]] = {b"string": [0] * SIZE_CLASSES}
        self._taken_ms: int = database.clock.now_ms
        self._changes: int = _changes(database)
        self._generation: int = database.generation
        self._database_keys: int = database.size()
        reads = 0
        for at in range(1, len(found), 2):
            value = found[at]
            if isinstance(value, ColdValue):
                reads += 1
                is_cheap = reads <= COLD_KEYS and weight_at(value.address, LOCATION) <= COLD_BYTES
                value = database.table.peek_readable(cast(bytes, found[at - 1])) if is_cheap else None
            if value is None:
                self.keys -= 1
            else:
                self._count(value, purpose)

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
