"""Expiry times of the fields of one hash, or of the members of one set or sorted set; created for the first expiry.

Times are absolute Unix milliseconds.  They are the expiries of a `Table`: of the collection's own if it shares that,
else of one that has only the items with a time.  get: O(1); set, drop, next_ms: O(log n); take_due: that for each item.

"Hidden" fields are due but still stored: a replica waits until its primary deletes them, and replies as if they were
deleted.  Their times are in `hidden` instead of the table.
"""

from typing import Final

from mypy_extensions import mypyc_attr

from miniredis.datatypes.guards import ExpiryGuard
from miniredis.datatypes.records import IS_FLAT
from miniredis.datatypes.table import Table

NO_EXPIRY: Final = -1
_OBJECT_BYTES: Final = 128
_FIRST_CHUNK_BYTES: Final = 180 if IS_FLAT else 0  # the arrays that a table allocates for its first record
_HIDDEN_BYTES: Final = 130  # an entry of the dict, the number and a short name


@mypyc_attr(acyclic=True)
class FieldExpiry:
    """Maps fields to expiry times.  A collection that shares its table calls `drop` before it removes an item."""

    def __init__(self, shared: Table | None = None) -> None:
        self._table: Table = Table() if shared is None else shared
        self._is_shared: bool = shared is not None
        self.hidden: dict[bytes, int] = {}
        self.guards: list[ExpiryGuard] | None = None

    def _tell_guards(self, field: bytes) -> None:
        for guard in self.guards or []:
            guard.before_change(field, self.get(field))

    def _put(self, field: bytes, at_ms: int) -> None:
        if self._is_shared:
            self._table.set_expiry(field, at_ms)
        else:
            self._table.put(field, b"", at_ms, None, None)

    def _take(self, field: bytes) -> bool:
        return self._table.set_expiry(field, NO_EXPIRY) if self._is_shared else self._table.discard(field)

    def share(self, table: Table) -> None:
        """Move the times to the table that the collection has now."""
        times = self.times()
        self._table = table
        self._is_shared = True
        for field, at_ms in times.items():
            if field not in self.hidden:
                table.set_expiry(field, at_ms)

    def size(self) -> int:
        return self._table.expiring() + len(self.hidden)

    def memory(self) -> int:
        """The bytes beside those of a shared table."""
        own = 0 if self._is_shared else _FIRST_CHUNK_BYTES + self._table.memory()
        return _OBJECT_BYTES + _HIDDEN_BYTES * len(self.hidden) + own

    def get(self, field: bytes) -> int:
        """The expiry in Unix milliseconds, or -1."""
        return self.hidden[field] if self.hidden and field in self.hidden else self._table.expiry(field)

    def set(self, field: bytes, at_ms: int) -> None:
        if self.guards is not None:
            self._tell_guards(field)
        if self.hidden:
            self.hidden.pop(field, None)
        self._put(field, at_ms)

    def drop(self, field: bytes) -> bool:
        """Remove the expiry of a field; True if it had one."""
        if self.guards is not None:
            self._tell_guards(field)
        return (len(self.hidden) > 0 and self.hidden.pop(field, None) is not None) or self._take(field)

    def next_ms(self) -> int:
        """The time at which the next field that is not hidden is due, or -1."""
        return self._table.earliest()

    def take_due(self, now_ms: int, limit: int) -> list[bytes]:
        """Remove the times of at most `limit` fields that are due, and return these, earliest first."""
        table = self._table
        if not 0 <= table.earliest() <= now_ms:
            return []
        due = earliest_first([(table.expiry(field), field) for field in table.due(now_ms, min(limit, table.size()))])
        for field in due:
            self.drop(field)
        return due

    def hide_due(self, now_ms: int) -> list[bytes]:
        """Hide the fields that are due, and return them: keep their times, but reply as if they were deleted."""
        table = self._table
        due = table.due(now_ms, table.size()) if 0 <= table.earliest() <= now_ms else []
        for field in due:
            self.hidden[field] = table.expiry(field)
            self._take(field)
        return due

    def show_hidden(self) -> None:
        """Undo `hide_due`."""
        for field, at_ms in self.hidden.items():
            self._put(field, at_ms)
        self.hidden = {}

    def times(self) -> dict[bytes, int]:
        """All fields that have an expiry, with their times.  O(size of the table)."""
        table = self._table
        times = self.hidden.copy()
        if table.expiring() > 0:
            for field in table.keys():  # noqa: SIM118 - not a dict
                at_ms = table.expiry(field)
                if at_ms >= 0:
                    times[field] = at_ms
        return times

    def copy(self, table: Table | None = None) -> FieldExpiry:
        """`table`: the copy of the table, if that is shared."""
        other = FieldExpiry(self._table.copy() if table is None else table)
        other._is_shared = self._is_shared
        other.hidden = self.hidden.copy()
        return other

    def _check(self, fields: frozenset[bytes]) -> None:
        """Check that only existing fields have times, and each only one."""
        assert fields.issuperset(self.times())
        assert len(self.times()) == self.size()
        assert self._is_shared or self._table.size() == self._table.expiring()


def earliest_first(times: list[tuple[int, bytes]]) -> list[bytes]:
    return [pair[1] for pair in sorted(times)]
