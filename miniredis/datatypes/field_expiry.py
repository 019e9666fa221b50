"""Expiry times of the fields of one hash, or of the members of one set or sorted set; created for the first expiry.

Times are absolute Unix milliseconds.  A dict maps fields to times, and a heap finds the next one that is due.  Outdated
entries of the heap are dropped when they reach the top, and `set` rebuilds a heap in which most entries are outdated.
get: O(1); set, drop: O(1) to O(log n); next_ms, take_due: O(log n) per entry removed from the heap.

"Hidden" fields are due but still stored: a replica waits until its primary deletes them, and replies as if they were
deleted.
"""

from __future__ import annotations

from heapq import heapify, heappop, heappush
from typing import Final

from mypy_extensions import mypyc_attr

from miniredis.datatypes.collector import untrack
from miniredis.datatypes.guards import ExpiryGuard

NO_EXPIRY: Final = -1
_TIME_BYTES: Final = 50  # an entry of the dict
_HEAP_ENTRY_BYTES: Final = 150  # the tuple, the number and a short name


@mypyc_attr(acyclic=True)
class FieldExpiry:
    """Maps fields to expiry times."""

    def __init__(self) -> None:
        self._times: dict[bytes, int] = {}
        self._heap: list[tuple[int, bytes]] = []
        self.hidden: dict[bytes, None] = {}
        self.guards: list[ExpiryGuard] | None = None
        untrack(self._heap)

    def _tell_guards(self, field: bytes) -> None:
        for guard in self.guards or []:
            guard.before_change(field, self.get(field))

    def size(self) -> int:
        return len(self._times)

    def memory(self) -> int:
        """The approximate size in bytes, with the outdated entries that renewals leave in the heap."""
        return _TIME_BYTES * len(self._times) + _HEAP_ENTRY_BYTES * max(len(self._heap), len(self._times))

    def get(self, field: bytes) -> int:
        """The expiry in Unix milliseconds, or -1."""
        return self._times.get(field, NO_EXPIRY)

    def set(self, field: bytes, at_ms: int) -> None:
        if self.guards is not None:
            self._tell_guards(field)
        self._times[field] = at_ms
        if self.hidden:
            self.hidden.pop(field, None)
        if len(self._heap) > 2 * len(self._times) + 16:
            self._heap = [(time, each) for each, time in self._times.items() if each not in self.hidden]
            heapify(self._heap)
        else:
            heappush(self._heap, (at_ms, field))

    def drop(self, field: bytes) -> bool:
        """Remove the expiry of a field; True if it had one."""
        if self.guards is not None:
            self._tell_guards(field)
        if self.hidden:
            self.hidden.pop(field, None)
        return self._times.pop(field, None) is not None

    def next_ms(self) -> int:
        """The time at which the next field that is not hidden is due, or -1."""
        heap = self._heap
        while heap:
            at_ms, field = heap[0]
            if self._times.get(field, NO_EXPIRY) == at_ms and field not in self.hidden:
                return at_ms
            heappop(heap)
        return NO_EXPIRY

    def take_due(self, now_ms: int, limit: int) -> list[bytes]:
        """Remove and return at most `limit` fields that are due, earliest first."""
        due: list[bytes] = []
        while len(due) < limit:
            at_ms = self.next_ms()
            if at_ms == NO_EXPIRY or at_ms > now_ms:
                break
            field = heappop(self._heap)[1]
            if self.guards is not None:
                self._tell_guards(field)
            del self._times[field]
            due.append(field)
        return due

    def hide_due(self, now_ms: int) -> list[bytes]:
        """Hide the fields that are due, and return them: keep their times, but reply as if they were deleted."""
        due: list[bytes] = []
        while True:
            at_ms = self.next_ms()
            if at_ms == NO_EXPIRY or at_ms > now_ms:
                return due
            field = heappop(self._heap)[1]
            self.hidden[field] = None
            due.append(field)

    def show_hidden(self) -> None:
        """Undo `hide_due`."""
        for field in self.hidden:
            heappush(self._heap, (self._times[field], field))
        self.hidden = {}

    def times(self) -> dict[bytes, int]:
        """All fields that have an expiry, with their times; must not be changed."""
        return self._times

    def copy(self) -> FieldExpiry:
        other = FieldExpiry()
        other._times = self._times.copy()
        other._heap = self._heap.copy()
        other.hidden = self.hidden.copy()
        return other

    def _check(self, fields: frozenset[bytes]) -> None:
        """Check that only existing fields have times, and that the heap is valid and holds all that are not hidden."""
        assert fields.issuperset(self._times)
        assert all(field in self._times for field in self.hidden)
        waiting = frozenset(self._heap)
        assert all((time, field) in waiting for field, time in self._times.items() if field not in self.hidden)
        assert all(self._heap[(at - 1) // 2] <= self._heap[at] for at in range(1, len(self._heap)))
