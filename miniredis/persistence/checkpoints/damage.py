"""Lists each damaged value as a standing problem, from its first failed read until no key refers to it."""

from collections.abc import Callable
from itertools import count
from typing import Final

from miniredis.dispatch.problems import ProblemKind, Problems
from miniredis.keyspace.segments.segment import FailedRead
from miniredis.keyspace.segments.store import SegmentStore

#: The most damaged values that are listed one by one.  Further ones share one problem, while reads of them fail.
MAX_LISTED: Final = 50
DAMAGED_VALUE: Final = ProblemKind(
    "damaged_value",
    "Set the key anew from a backup or a replica, or delete it. The error that its reader gets names the key.",
)
FAILED_READS: Final = ProblemKind("failed_reads", "Check the disk, and the limits of the process.", expiry_ms=60_000)


class Damage:
    def __init__(self, store: SegmentStore, problems: Problems) -> None:
        self._store = store
        self._problems = problems
        #: Key -> the subject of its problem, which does not name it, and a test whether its damaged bytes are in use.
        self._listed: dict[bytes, tuple[str, Callable[[], bool]]] = {}
        self._numbers = count(1)

    def review(self) -> None:
        """Enter the reads that have failed since the last call, and remove the values that are gone."""
        for read in self._store.failures.take_recent():
            if read.may_pass:
                self._problems.enter(FAILED_READS, "", f"Error: {read.text}")
            elif read.key in self._listed or len(self._listed) < MAX_LISTED:
                subject = self._listed[read.key][0] if read.key in self._listed else f"value {next(self._numbers)}"
                self._listed[read.key] = subject, self._test_for(read)
                self._problems.enter(DAMAGED_VALUE, subject, f"Error: {read.text}")
            else:
                self._problems.enter(FAILED_READS, "", f"More than {MAX_LISTED} values are damaged")
        if self._listed:
            self._listed = {key: (subject, is_used) for key, (subject, is_used) in self._listed.items() if is_used()}
            self._problems.retain(DAMAGED_VALUE, {subject for subject, _ in self._listed.values()})

    def _addresses_of(self, key: bytes) -> set[bytes | None]:
        """The addresses of the cold keys with this name, in all databases."""
        return {database.table.address(key) for database, _ in self._store.current()} - {None}

    def _test_for(self, read: FailedRead) -> Callable[[], bool]:
        if read.page in self._store.cache.addresses:
            return lambda: read.page in self._store.cache.addresses
        addresses = self._addresses_of(read.key)
        if read.address in addresses:
            addresses = {read.address}
        return lambda: not addresses.isdisjoint(self._addresses_of(read.key))
