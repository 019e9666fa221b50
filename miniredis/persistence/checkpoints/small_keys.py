"""Data that consists of many small keys does without segments, unless a limit needs them.

The address of such a value and its entries in the lists of warm and changed keys take more memory than the key itself.
Its entry in a key list is as long as that in an RDB file, so a start gains nothing either.

A folder is rewritten whole from 10,000 keys on, if name and value together average under about 100 bytes.  A folder
that already has segments gives them up when the average falls below about 80 bytes and a quarter of its keys are in
use.
"""

from collections.abc import Callable, Iterator
from typing import Final

from miniredis.datatypes.records import KEY_OVERHEAD
from miniredis.datatypes.table import UnreadableValue
from miniredis.dispatch.environment import TimeSource
from miniredis.dispatch.scheduler import Scheduler
from miniredis.keyspace.keyspace import Keyspace
from miniredis.keyspace.segments.store import SegmentStore
from miniredis.persistence.checkpoints import policy
from miniredis.persistence.checkpoints.room import Room

MANY_KEYS: Final = 10_000
#: The mean memory of a key from which a folder begins to use segments.
BEGINNING_BYTES: Final = KEY_OVERHEAD + 96
#: The mean memory of a key below which a folder gives its segments up.
LEAVING_BYTES: Final = KEY_OVERHEAD + 80
#: Segments are given up only once 1/USED_PART of the keys is in use, because giving them up reads all values.
USED_PART: Final = 4
STEP_KEYS: Final = 32
RETRY_MS: Final = 600_000


class SmallKeys:
    """Loads all values in the background when the keys have become small, and then calls `wake`."""

    def __init__(
        self,
        keyspace: Keyspace,
        scheduler: Scheduler,
        time: TimeSource,
        store: SegmentStore,
        room: Room,
        wake: Callable[[], None],
    ) -> None:
        self._keyspace = keyspace
        self._time = time
        self._store = store
        self._room = room
        self._wake = wake
        self._job = scheduler.job("loading small keys")
        self._retry_ms = 0

    def are_below(self, mean_bytes: int = BEGINNING_BYTES) -> bool:
        keyspace = self._keyspace
        keys = keyspace.total_keys()
        if keys < MANY_KEYS or self._room.has_limits() or self._store.pages.segments:
            return False
        return self._room.data_memory() - sum(each.side_memory() for each in keyspace.databases) < keys * mean_bytes

    def should_leave(self) -> bool:
        """Whether the segments should be given up."""
        keyspace = self._keyspace
        if not self.are_below(LEAVING_BYTES) or keyspace.clock.steady_ms < self._retry_ms:
            return False
        cold = sum(db.size() - each.warm.size() - each.changed.size() for db, each in self._store.current())
        is_used = (keyspace.total_keys() - cold) * USED_PART >= keyspace.total_keys()
        return is_used or policy.excess_of_lists(self._room.measure()) > 0

    def load(self) -> bool:
        """Return whether all values are in memory.  If they are not, start loading them in the background."""
        if all(database.table.cold_memory() == 0 for database, _ in self._store.current()):
            return True
        if not self._job.is_scheduled():
            steps = self._steps()
            self._job.start(lambda end_ns: self._slice(steps, end_ns))
        return False

    def cancel(self) -> None:
        self._job.cancel()

    def _slice(self, steps: Iterator[None], end_ns: int) -> float | None:
        try:
            for _ in steps:
                if self._time.monotonic_ns() >= end_ns:
                    return 0.0
        except UnreadableValue:
            self._retry_ms = self._keyspace.clock.steady_ms + RETRY_MS
        self._wake()
        return None

    def _steps(self) -> Iterator[None]:
        for database, backing in self._store.current():
            cursor = -1
            while cursor != 0 and database.table.backing is backing:
                cursor, keys = database.table.scan(max(cursor, 0), STEP_KEYS)
                for key in keys:
                    if address := database.table.address(key):
                        backing.warm_up(database.table, key, address, None, is_use=False)
                yield
