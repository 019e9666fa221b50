"""Sets of byte strings.

A small set is one `bytes`, which is also its flat form: an intset (intsets.py) if all members are integers, else a pack
(item_packs.py).  A larger set, or one with a long member, is a `Table`.  OBJECT ENCODING follows the thresholds of the
configuration and never changes back; the form of the pack records it, even after the members have moved to a table.

add, remove, contains, random_member (uniform): O(1), or O(n) in a small set; members: O(n); scan: O(count).
"""

from random import Random
from typing import Final, cast

from mypy_extensions import i64, mypyc_attr

from miniredis.datatypes.draws import draw_any, draw_different
from miniredis.datatypes.flat_forms import CONVERTED, FLAT_LIMIT, INTSET, SET_LISTPACK
from miniredis.datatypes.intsets import (
    EMPTY_INTSET,
    intset_add,
    intset_compare,
    intset_count,
    intset_get,
    intset_has,
    intset_remove,
    intset_reply,
)
from miniredis.datatypes.item_packs import (
    CONVERTED_ENTRY_LIMIT,
    ENTRY_LIMIT,
    ITEM_LIMIT,
    elements_of,
    is_overfull,
    items_choose,
    items_delete,
    items_has,
    items_put,
    pack_of,
    with_form,
)
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.lists.list_packs import pack_count, pack_get, pack_reply
from miniredis.datatypes.table import STEP_KEYS, Table
from miniredis.datatypes.value import Collection
from miniredis.resp.numbers import parse_int64

SET_CONVERTED: Final = SET_LISTPACK + CONVERTED
_EMPTY: Final = pack_of(SET_LISTPACK, [])
_EMPTY_CONVERTED: Final = pack_of(SET_CONVERTED, [])
_OBJECT_BYTES: Final = 104  # the object, and the header and rounding of its `bytes`


def _add_all(table: Table, members: list[bytes]) -> None:
    if table.size() == 0:
        table.expect(len(members))
    values: list[object] = [b""]
    table.set_all(members, values * len(members))


@mypyc_attr(acyclic=True, free_list_len=1)
class SetValue(Collection):
    """A set of unique members.  They are in `_table`, or in `_pack` if that is None."""

    def __init__(self, limits: EncodingLimits, first: bytes = b"0", expected: int = 1, pack: bytes = b"") -> None:
        """The set with this flat form, or an empty one, encoded as in Redis for `first` and `expected` members."""
        self._limits = limits
        self._table: Table | None = None
        if len(pack) > 0:
            self._pack: bytes = pack
        elif expected <= limits.set_max_intset_entries and parse_int64(first) is not None:
            self._pack = EMPTY_INTSET
        else:
            self._pack = _EMPTY if expected <= limits.set_max_listpack_entries else _EMPTY_CONVERTED

    # The value as a whole.

    def type_name(self) -> bytes:
        return b"set"

    def encoding(self) -> bytes:
        form = self._pack[0]
        return b"intset" if form == INTSET else b"listpack" if form == SET_LISTPACK else b"hashtable"

    def size(self) -> int:
        return self._count()

    def _count(self) -> int:
        if self._table is not None:
            return self._table.size()
        if self._pack[0] == INTSET:
            return intset_count(self._pack)
        return pack_count(self._pack)

    def fetch(self, requests: list[list[bytes]]) -> None:
        if self._table is not None:
            self._table.fetch(requests, 2)

    def copy(self) -> SetValue:
        other = SetValue(self._limits, pack=self._pack)
        other._table = None if self._table is None else self._table.copy()
        return other

    def large_table(self) -> Table | None:
        return self._table

    def memory(self) -> int:
        table = self._table
        return _OBJECT_BYTES + (len(self._pack) if table is None else table.memory())

    def flat(self) -> bytes | None:
        return self._pack if self._table is None and len(self._pack) <= FLAT_LIMIT and self._count() > 0 else None

    def intset(self) -> bytes | None:
        """The members as Redis stores an intset; None for other encodings."""
        return self._pack[1:] if self._pack[0] == INTSET else None

    # Members.

    def contains(self, member: bytes) -> bool:
        table = self._table
        if table is not None:
            return table.contains(member)
        pack = self._pack
        return intset_has(pack, member) if pack[0] == INTSET else items_has(pack, member)

    def add(self, member: bytes) -> bool:
        """Add a member; True if it is new."""
        if self._pack[0] == INTSET:
            before = self._pack
            intset = intset_add(before, member)
            if intset is before:
                return False
            if intset is not None:
                self._pack = intset
                if intset_count(intset) > self._limits.set_max_intset_entries:
                    self._unpack_integers(SET_CONVERTED)
                return True
            self._leave_intset(len(member))
        table = self._table
        length: i64 = len(member)
        if table is None and length <= ITEM_LIMIT:
            pack = items_put(self._pack, member, b"")
            if pack is self._pack:
                return False
            self._pack = pack
        elif not (self._move_to_table(self._stored_members()) if table is None else table).set(member, b""):
            return False
        limits = self._limits
        if self._pack[0] == SET_LISTPACK and (
            self._count() > limits.set_max_listpack_entries or length > limits.set_max_listpack_value
        ):
            self._pack = with_form(self._pack, SET_CONVERTED)
        if table is None and is_overfull(self._pack):
            self._move_to_table(self._stored_members())
        return True

    def fill(self, members: list[bytes]) -> None:
        """Add members to a set without expiries; if they are unique, the encoding is as after adding each."""
        limits = self._limits
        if len(members) > max(limits.set_max_intset_entries, limits.set_max_listpack_entries):
            self.expect(len(members))
        table = self._table
        if self._pack[0] == SET_CONVERTED and (table is not None or len(members) > CONVERTED_ENTRY_LIMIT):
            _add_all(self._move_to_table(self._stored_members()) if table is None else table, members)
            return
        for member in members:
            self.add(member)

    def remove(self, member: bytes) -> bool:
        """Remove a member; True if it existed."""
        table = self._table
        if table is not None:
            return table.discard(member)
        before = self._pack
        self._pack = intset_remove(before, member) if before[0] == INTSET else items_delete(before, member)
        return self._pack is not before

    def choose(self, members: list[bytes], wanted: bool) -> list[bytes]:
        """Those of `members` that are in the set, or if `wanted` is false, those that are not."""
        table = self._table
        if table is not None:
            return table.choose(members, wanted)
        pack = self._pack
        if pack[0] == INTSET:
            return [member for member in members if intset_has(pack, member) == wanted]
        return items_choose(pack, members, wanted)

    def compare(self, other: SetValue, wanted: bool) -> list[bytes]:
        """The members that `other` has too, or if `wanted` is false, those that it does not have."""
        if self.size() == self.stored_size() and other.size() == other.stored_size():
            if self._table is not None and other._table is not None:
                return self._table.compare(other._table, wanted)
            if self._pack[0] == INTSET and other._pack[0] == INTSET:
                return intset_compare(self._pack, other._pack, wanted)
        return other.choose(self.members(), wanted)

    def expect(self, count: int) -> None:
        """Prepare for `count` more members: Redis converts at once if these alone exceed a threshold."""
        form = self._pack[0]
        if form == SET_LISTPACK and count > self._limits.set_max_listpack_entries:
            self._pack = with_form(self._pack, SET_CONVERTED)
        elif form == INTSET and count > self._limits.set_max_intset_entries:
            self._unpack_integers(SET_CONVERTED)

    # Operations on many members.

    def members(self) -> list[bytes]:
        return self._stored_members()

    def replies(self) -> list[bytes] | None:
        """All members, encoded for a reply, in pieces; None if the caller must encode them."""
        if self._table is not None:
            return self._table.replies(with_keys=True, with_values=False)
        pack = self._pack
        return [intset_reply(pack) if pack[0] == INTSET else pack_reply(pack, 0, pack_count(pack))]

    def _stored_members(self) -> list[bytes]:
        if self._table is not None:
            return self._table.keys()
        if self._pack[0] == INTSET:
            return intset_compare(self._pack, EMPTY_INTSET, False)  # noqa: FBT003 - no keywords in C
        return elements_of(self._pack)

    def scan(self, cursor: int, count: int) -> tuple[int, list[bytes]]:
        """About `count` members from `cursor` on, and the next cursor; 0 at the end."""
        if self._table is None:
            return 0, self.members()
        return self._table.scan(cursor, count)

    def random_member(self, random: Random) -> bytes:
        """A random member, all equally likely; the set must not be empty."""
        if self._table is not None:
            return cast(bytes, self._table.random_key(random))
        rank = int(random.random() * self._count())
        return intset_get(self._pack, rank) if self._pack[0] == INTSET else pack_get(self._pack, rank)

    def random_members(self, random: Random, count: int, is_unique: bool = True) -> list[bytes]:
        """`count` random members, all equally likely; if `is_unique`, different ones, or all if there are fewer."""
        size = self.size()
        if self._table is not None and (not is_unique or count * 3 <= size) and size == self.stored_size():
            return cast("list[bytes]", self._table.sample(random, count, is_unique, has_values=False))
        found = self.members()
        if not is_unique:
            return draw_any(random, found, count)
        return found if count >= size else draw_different(random, found, count)

    # Changes of encoding.

    def _leave_intset(self, member_length: int) -> None:
        """Convert an intset before a member of `member_length` bytes that is not an integer is added."""
        limits = self._limits
        count = self._count()
        longest = member_length
        if count > 0:
            longest = max(longest, len(intset_get(self._pack, 0)), len(intset_get(self._pack, count - 1)))
        fits = count < limits.set_max_listpack_entries and longest <= limits.set_max_listpack_value
        self._unpack_integers(SET_LISTPACK if fits else SET_CONVERTED)

    def _unpack_integers(self, form: int) -> None:
        members = self._stored_members()
        self._pack = pack_of(form, members if len(members) <= ENTRY_LIMIT else [])
        if len(members) > ENTRY_LIMIT or is_overfull(self._pack):
            self._move_to_table(members)

    def _move_to_table(self, members: list[bytes]) -> Table:
        table = self._table = Table()
        _add_all(table, members)
        self._pack = _EMPTY if self._pack[0] == SET_LISTPACK else _EMPTY_CONVERTED
        return table

    def _check(self) -> None:
        """Check that members are unique and in one place, and that an intset is sorted."""
        members = self._stored_members()
        assert len(members) == self._count() == len(set(members))
        if self._table is not None:
            assert self._pack in (_EMPTY, _EMPTY_CONVERTED)
            self._table._check()
        elif self._pack[0] == INTSET:
            assert members == sorted(members, key=int)


def smallest_first(sets: list[SetValue]) -> list[SetValue]:
    """Sort sets by size; sets of equal size keep their order."""
    if len(sets) < 2:
        return sets.copy()
    if len(sets) == 2:
        return [sets[0], sets[1]] if sets[0].size() <= sets[1].size() else [sets[1], sets[0]]
    return sorted(sets, key=SetValue.size)


def intersection(sets: list[SetValue]) -> list[bytes]:
    """Members that are in all sets.  O(smallest * number of sets)."""
    ordered = smallest_first(sets)
    found = ordered[0].compare(ordered[1], wanted=True) if len(sets) > 1 else ordered[0].members()
    for other in ordered[2:]:
        found = other.choose(found, wanted=True)
    return found


def count_chosen(first: SetValue, others: list[SetValue], wanted: bool, limit: int) -> int:
    """Count up to `limit` members of `first` that all others have, or if `wanted` is false, that none of them has."""
    count = cursor = 0
    step = min(limit, STEP_KEYS)
    while True:
        cursor, found = first.scan(cursor, step)
        for other in others:
            found = other.choose(found, wanted)
        count += len(found)
        if cursor == 0 or count >= limit:
            return min(count, limit)
        step = min(2 * step, STEP_KEYS)


def union(sets: list[SetValue]) -> list[bytes]:
    """Members that are in any of the sets.  O(sum of sizes)."""
    if len(sets) == 1:
        return sets[0].members()
    if len(sets) == 2:
        return sets[0].members() + sets[1].compare(sets[0], wanted=False)
    found: dict[bytes, None] = {}
    for each in sets:
        found.update(dict.fromkeys(each.members()))
    return list(found)


def union_size(sets: list[SetValue], limit: int) -> int:
    """The number of members of the union; counting stops at `limit` if it is not 0.  O(sum of sizes)."""
    found: dict[bytes, None] = {}
    for each in sets:
        for member in each.members():
            found[member] = None
            if len(found) == limit:
                return limit
    return len(found)


def difference(sets: list[SetValue]) -> list[bytes]:
    """Members of the first set that are in none of the others.  O(first * number of sets)."""
    others = smallest_first(sets[1:])
    others.reverse()  # largest first: it most likely contains the members
    if not others:
        return sets[0].members()
    found = sets[0].compare(others[0], wanted=False)
    for other in others[1:]:
        found = other.choose(found, wanted=False)
    return found
