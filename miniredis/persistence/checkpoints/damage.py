"""Lists each damaged value as a standing problem, from its first failed read until no key refers to it."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from miniredis.dispatch.problems import ProblemKind, Problems
from miniredis.formats.rdb_file import shown_key
from miniredis.keyspace.segments.segment import FailedRead
from miniredis.keyspace.segments.store import SegmentStore

#: The most damaged values that are listed one by one.  Further ones share one problem, while reads of them fail.
MAX_LISTED: Final = 50
DAMAGED_VALUE: Final = ProblemKind("damaged_value", "Set the key anew from a backup or a replica, or delete it.")
FAILED_READS: Final = ProblemKind("failed_reads", "Check the disk, and the limits of the process.", expiry_ms=60_000)


class Damage:
    def __init__(self, store: SegmentStore, problems: Problems) -> None:
        self._store = store
        self._problems = problems
        #: The key as it is shown -> a function that tells whether its damaged bytes are still in use.
        self._is_in_use: dict[str, Callable[[], bool]] = {}

    def review(self) -> None:
        """Enter the reads that have failed since the last call, and remove the values that are gone."""
        for read in self._store.failures.take_recent():
            subject = shown_key(read.key)
            if read.may_pass:
                self._problems.enter(FAILED_READS, "", f"Error: {read.text}")
            elif subject in self._is_in_use or len(self._is_in_use) < MAX_LISTED:
                self._is_in_use[subject] = self._test_for(read)
                self._problems.enter(DAMAGED_VALUE, subject, f"Error: {read.text}")
            else:
                self._problems.enter(FAILED_READS, "", f"More than {MAX_LISTED} values are damaged")
        if self._is_in_use:
            self._is_in_use = {subject: test for subject, test in self._is_in_use.items() if test()}
            self._problems.retain(DAMAGED_VALUE, self._is_in_use)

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
