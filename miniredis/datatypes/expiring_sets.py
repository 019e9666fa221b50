"""A set whose members can expire; a normal set is converted to it when a member first gets an expiry.

Functions that read ignore members hidden by `hide_due`, and `size` does not count them.  Complexities are those of the
set; operations on expiry times cost O(log n) per member.
"""

from random import Random

from mypy_extensions import mypyc_attr

from miniredis.datatypes.field_expiry import FieldExpiry
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.sets import SET_CONVERTED, SetValue
from miniredis.datatypes.table import Table


@mypyc_attr(acyclic=True)
class ExpiringSet(SetValue):
    """A set in which some members have an expiry, in absolute Unix milliseconds."""

    def __init__(self, limits: EncodingLimits) -> None:
        super().__init__(limits)
        self._expiry: FieldExpiry = FieldExpiry()

    def encoding(self) -> bytes:
        return b"hashtable" if self._pack[0] == SET_CONVERTED else b"listpackex"

    def take_from(self, other: SetValue) -> None:
        """Move the members of `other` here; `other` must not be used any more."""
        self._pack = other._pack
        self._table = other._table
        if other._table is not None:
            self._expiry.share(other._table)

    def _move_to_table(self, members: list[bytes]) -> Table:
        table = super()._move_to_table(members)
        self._expiry.share(table)
        return table

    def copy(self) -> ExpiringSet:
        other = ExpiringSet(self._limits)
        other.take_from(super().copy())
        other._expiry = self._expiry.copy(other._table)
        return other

    def flat(self) -> bytes | None:
        return None

    def memory(self) -> int:
        return super().memory() + self._expiry.memory()

    def size(self) -> int:
        return super().size() - len(self._expiry.hidden)

    def stored_size(self) -> int:
        return super().size()

    # Members.

    def contains(self, member: bytes) -> bool:
        return member not in self._expiry.hidden and super().contains(member)

    def choose(self, members: list[bytes], wanted: bool) -> list[bytes]:
        if self._expiry.hidden:
            return [member for member in members if self.contains(member) == wanted]
        return super().choose(members, wanted)

    def add(self, member: bytes) -> bool:
        if member in self._expiry.hidden:
            self._expiry.drop(member)
            return True
        return super().add(member)

    def remove(self, member: bytes) -> bool:
        was_shown = member not in self._expiry.hidden
        self._expiry.drop(member)
        return super().remove(member) and was_shown

    def members(self) -> list[bytes]:
        return self._shown(self._stored_members())

    def replies(self) -> list[bytes] | None:
        return None if self._expiry.hidden else super().replies()

    def scan(self, cursor: int, count: int) -> tuple[int, list[bytes]]:
        following, found = super().scan(cursor, count)
        return following, self._shown(found)

    def random_member(self, random: Random) -> bytes:
        if self._expiry.hidden:
            shown = self.members()
            return shown[int(random.random() * len(shown))]
        return super().random_member(random)

    def _shown(self, members: list[bytes]) -> list[bytes]:
        hidden = self._expiry.hidden
        return [member for member in members if member not in hidden] if hidden else members

    # Expiry.

    def has_expiries(self) -> bool:
        return self._expiry.size() > 0

    def expiry_of(self, member: bytes) -> int:
        return self._expiry.get(member)

    def set_expiry(self, member: bytes, at_ms: int) -> None:
        """Set the expiry of an existing member."""
        self._expiry.set(member, at_ms)

    def persist(self, member: bytes) -> bool:
        return self._expiry.drop(member)

    def next_expiry_ms(self) -> int:
        return self._expiry.next_ms()

    def delete_due(self, now_ms: int, limit: int) -> list[bytes]:
        due = self._expiry.take_due(now_ms, limit)
        for member in due:
            super().remove(member)
        return due

    def hide_due(self, now_ms: int) -> None:
        self._expiry.hide_due(now_ms)

    def show_hidden(self) -> None:
        if self._expiry.hidden:
            self._expiry.show_hidden()

    def field_expiry(self) -> FieldExpiry | None:
        return self._expiry

    def expiries(self) -> dict[bytes, int]:
        return self._expiry.times()

    def _check(self) -> None:
        """Check the invariants of a set, and that only existing members have an expiry."""
        super()._check()
        self._expiry._check(frozenset(self._stored_members()))
