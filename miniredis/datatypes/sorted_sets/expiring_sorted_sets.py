"""A sorted set whose members can expire; a normal one is converted to it when a member first gets an expiry.

Ranks must not count hidden members (field_expiry.py), so `hide_due` takes them out of the order and keeps their scores
until `show_hidden`.  Operations on expiry times cost O(log n) per member.
"""

from mypy_extensions import mypyc_attr

from miniredis.datatypes.field_expiry import FieldExpiry
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.sorted_sets.sorted_sets import SortedSet


@mypyc_attr(acyclic=True)
class ExpiringSortedSet(SortedSet):
    """A sorted set in which some members have an expiry.  A member keeps it when its score changes."""

    def __init__(self, limits: EncodingLimits) -> None:
        super().__init__(limits)
        self._expiry: FieldExpiry = FieldExpiry()
        self._hidden_scores: dict[bytes, float] = {}

    def take_from(self, other: SortedSet) -> None:
        """Move the members of `other` here; `other` must not be used any more."""
        self._is_skiplist = other._is_skiplist
        self._pack = other._pack
        self.tree = other.tree

    def copy(self) -> ExpiringSortedSet:
        other = ExpiringSortedSet(self._limits)
        other.take_from(super().copy())
        other._expiry = self._expiry.copy()
        other._hidden_scores = self._hidden_scores.copy()
        return other

    def memory(self) -> int:
        return super().memory() + self._expiry.memory()

    def flat(self) -> bytes | None:
        return None if self.has_expiries() or self._hidden_scores else super().flat()

    def stored_size(self) -> int:
        return self.size() + len(self._hidden_scores)

    # Members.

    def put(self, member: bytes, score: float) -> int:
        if member in self._hidden_scores:
            self.persist(member)
        return super().put(member, score)

    def remove(self, member: bytes) -> bool:
        self.persist(member)
        return super().remove(member)

    def delete(self, start: int, stop: int) -> None:
        for member in self.members(start, stop):
            self.persist(member)
        super().delete(start, stop)

    # Expiry.

    def has_expiries(self) -> bool:
        return self._expiry.size() > 0

    def expiry_of(self, member: bytes) -> int:
        return self._expiry.get(member)

    def set_expiry(self, member: bytes, at_ms: int) -> None:
        self._expiry.set(member, at_ms)

    def persist(self, member: bytes) -> bool:
        """Remove the expiry of a member, and a hidden member altogether."""
        self._hidden_scores.pop(member, None)
        return self._expiry.drop(member)

    def field_expiry(self) -> FieldExpiry | None:
        return self._expiry

    def expiries(self) -> dict[bytes, int]:
        return self._expiry.times()

    def next_expiry_ms(self) -> int:
        return self._expiry.next_ms()

    def delete_due(self, now_ms: int, limit: int) -> list[bytes]:
        due = self._expiry.take_due(now_ms, limit)
        for member in due:
            super().remove(member)
        return due

    def hide_due(self, now_ms: int) -> None:
        for member in self._expiry.hide_due(now_ms):
            score = self.score(member)
            assert score is not None
            self._hidden_scores[member] = score
            super().remove(member)

    def show_hidden(self) -> None:
        if self._hidden_scores:
            for member, score in self._hidden_scores.items():
                super().put(member, score)
            self._hidden_scores = {}
            self._expiry.show_hidden()

    def _check(self) -> None:
        """Check the invariants of a sorted set, and that only existing members have an expiry."""
        super()._check()
        assert self._hidden_scores.keys() == self._expiry.hidden.keys()
        self._expiry._check(frozenset([*self.members(0, self.size()), *self._hidden_scores]))
