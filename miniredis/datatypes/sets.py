"""Sets of byte strings.

A set of integers is a sorted array with the smallest width that fits, like Redis's intset.  Another small set is one
packed blob, and a larger one (or one with a long member) a `Table`.  OBJECT ENCODING follows the thresholds of the
configuration and never changes back; "listpack" and "hashtable" do not depend on which of the last two is used.

add, remove, contains: O(1) (intset: O(log n) to find, O(n) bytes moved by a change); members: O(n); scan: O(count);
random_member: O(1), uniform.
"""

from __future__ import annotations

from array import array
from random import Random
from typing import Final, cast

from mypy_extensions import i64, mypyc_attr

from miniredis.datatypes.collector import untrack
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.packed import (
    BLOB_LIMIT,
    ENTRY_LIMIT,
    ITEM_LIMIT,
    packed_append,
    packed_delete,
    packed_find,
    packed_item_at,
    packed_items,
    packed_reply,
)
from miniredis.datatypes.sorted_sets.sorting import count_below
from miniredis.datatypes.table import Table
from miniredis.datatypes.value import Collection
from miniredis.resp.bytework import IS_NATIVE
from miniredis.resp.numbers import parse_int64

INTSET: Final = 0
LISTPACK: Final = 1
HASHTABLE: Final = 2

_ENCODINGS: Final[list[bytes]] = [b"intset", b"listpack", b"hashtable"]
_OBJECT_BYTES: Final = 96
_BYTES_HEADER: Final = 48


def _place_in(integers: array[int], number: int) -> int:
    """The index that a number has, or would have, in a sorted array."""
    return count_below(integers, number, False)  # noqa: FBT003


def width_code(value: int) -> str:
    """The array type code of the narrowest integers that can hold `value`: 2, 4 or 8 bytes."""
    if -0x8000 <= value <= 0x7FFF:
        return "h"
    return "i" if -0x80000000 <= value <= 0x7FFFFFFF else "q"


@mypyc_attr(acyclic=True)
class SetValue(Collection):
    """A set of unique members."""

    def __init__(self, limits: EncodingLimits, first: bytes = b"0", expected: int = 1) -> None:
        """An empty set; its encoding is chosen for `first` and `expected` members in all, as in Redis."""
        self._limits = limits
        self._encoding: i64 = INTSET
        self._integers: array[int] | None = None
        self._blob: bytes = b""
        self._count: i64 = 0  # number of entries in the blob
        self._table: Table | None = None
        if expected <= limits.set_max_intset_entries and parse_int64(first) is not None:
            self._integers = array("h")
            untrack(self._integers)
        elif expected <= limits.set_max_listpack_entries:
            self._encoding = LISTPACK
        else:
            self._encoding = HASHTABLE

    # The value as a whole.

    def type_name(self) -> bytes:
        return b"set"

    def encoding(self) -> bytes:
        return _ENCODINGS[self._encoding]

    def size(self) -> int:
        if self._table is not None:
            return self._table.size()
        if self._integers is not None:
            return len(self._integers)
        return self._count

    def fetch(self, requests: list[list[bytes]]) -> None:
        if self._table is not None:
            self._table.fetch(requests, 2)

    def copy(self) -> SetValue:
        other = SetValue(self._limits)
        other._encoding = self._encoding
        other._integers = None if self._integers is None else self._integers[:]
        other._blob = self._blob
        other._count = self._count
        other._table = None if self._table is None else self._table.copy()
        return other

    def large_table(self) -> Table | None:
        return self._table

    def memory(self) -> int:
        total = _OBJECT_BYTES + _BYTES_HEADER + len(self._blob)
        if self._integers is not None:
            total += 64 + len(self._integers) * self._integers.itemsize
        table = self._table
        if table is not None:
            total += table.memory()
        return total

    def integers(self) -> array[int] | None:
        """The sorted array of an intset, which must not be changed; None for other encodings."""
        return self._integers

    # Members.

    def contains(self, member: bytes) -> bool:
        table = self._table
        if table is not None:
            return table.contains(member)
        integers = self._integers
        if integers is not None:
            number = parse_int64(member)
            if number is None:
                return False
            at = _place_in(integers, number)
            return at < len(integers) and integers[at] == number
        return packed_find(self._blob, member, 1) >= 0

    def add(self, member: bytes) -> bool:
        """Add a member; True if it is new."""
        table = self._table
        if table is not None:
            if not table.set(member, value=True):
                return False
            if self._encoding == LISTPACK:
                self._update_encoding(len(member), table.size())
            return True
        integers = self._integers
        if integers is not None:
            number = parse_int64(member)
            if number is not None:
                return self._add_integer(integers, number)
            self._leave_intset(integers, len(member))
            return self.add(member)
        blob = self._blob
        if packed_find(blob, member, 1) >= 0:
            return False
        length: i64 = len(member)
        if length <= ITEM_LIMIT and self._count < ENTRY_LIMIT and len(blob) + length + 1 <= BLOB_LIMIT:
            self._blob = packed_append(blob, member)
            self._count += 1
            if self._encoding == LISTPACK:
                self._update_encoding(length, self._count)
            return True
        self._move_to_table(packed_items(blob))
        return self.add(member)

    def fill(self, members: list[bytes]) -> None:
        """Add unique members to an empty set."""
        limits = self._limits
        if len(members) > max(limits.set_max_intset_entries, limits.set_max_listpack_entries):
            self._encoding = HASHTABLE  # the same encoding as after adding them one by one
            self._integers = None
            table = self._table = Table()
            table.expect(len(members))
            for member in members:
                table.set(member, value=True)
            return
        for member in members:
            self.add(member)

    def remove(self, member: bytes) -> bool:
        """Remove a member; True if it existed."""
        table = self._table
        if table is not None:
            return table.pop(member) is not None
        integers = self._integers
        if integers is not None:
            number = parse_int64(member)
            if number is None:
                return False
            at = _place_in(integers, number)
            if at == len(integers) or integers[at] != number:
                return False
            del integers[at]
            return True
        found = packed_find(self._blob, member, 1)
        if found < 0:
            return False
        self._blob = packed_delete(self._blob, found, 1)
        self._count -= 1
        return True

    def choose(self, members: list[bytes], wanted: bool) -> list[bytes]:
        """Those of `members` that are in the set, or if `wanted` is false, those that are not."""
        table = self._table
        if table is not None:
            return table.choose(members, wanted)
        return [member for member in members if self.contains(member) == wanted]

    def compare(self, other: SetValue, wanted: bool) -> list[bytes]:
        """The members that `other` has too, or if `wanted` is false, those that it does not have."""
        here = self._table
        there = other._table
        if here is None or there is None or self.size() < self.stored_size() or other.size() < other.stored_size():
            return other.choose(self.members(), wanted)
        return here.compare(there, wanted)

    def expect(self, count: int) -> None:
        """Prepare for `count` more members: Redis converts at once if these alone exceed a threshold."""
        if self._encoding == LISTPACK:
            if count > self._limits.set_max_listpack_entries:
                self._encoding = HASHTABLE
        elif self._integers is not None and count > self._limits.set_max_intset_entries:
            self._convert_integers(self._integers, HASHTABLE)

    # Operations on many members.

    def members(self) -> list[bytes]:
        return self._stored_members()

    def replies(self) -> list[bytes] | None:
        """All members, encoded for a reply, in pieces; None if the caller must encode them."""
        if self._table is not None:
            return self._table.replies(with_keys=True, with_values=False)
        return [packed_reply(self._blob, b"")] if IS_NATIVE and self._integers is None else None

    def _stored_members(self) -> list[bytes]:
        if self._table is not None:
            return self._table.keys()
        if self._integers is not None:
            return [b"%d" % number for number in self._integers]
        return packed_items(self._blob)

    def scan(self, cursor: int, count: int) -> tuple[int, list[bytes]]:
        """About `count` members from `cursor` on, and the next cursor; 0 at the end."""
        if self._table is None:
            return 0, self.members()
        return self._table.scan(cursor, count)

    def random_member(self, random: Random) -> bytes:
        """A random member, all equally likely; the set must not be empty."""
        if self._table is not None:
            return cast(bytes, self._table.random_key(random))
        if self._integers is not None:
            return str(self._integers[int(random.random() * len(self._integers))]).encode()
        return packed_item_at(self._blob, int(random.random() * int(self._count)), 1)

    def random_members(self, random: Random, count: int, is_unique: bool = True) -> list[bytes]:
        """`count` random members, all equally likely; if `is_unique`, different ones, or all if there are fewer."""
        size = self.size()
        if self._table is not None and (not is_unique or count * 3 <= size) and size == self.stored_size():
            return cast("list[bytes]", self._table.sample(random, count, is_unique, has_values=False))
        found = self.members()
        if not is_unique:
            return random.choices(found, k=count)
        return found if count >= size else random.sample(found, count)

    # Changes of encoding.

    def _add_integer(self, integers: array[int], number: int) -> bool:
        at = _place_in(integers, number)
        if at < len(integers) and integers[at] == number:
            return False
        if width_code(number) > integers.typecode:  # compares the type codes: "h" < "i" < "q"
            integers = array(width_code(number), integers)
            untrack(integers)
            self._integers = integers
        integers.insert(at, number)
        if len(integers) > self._limits.set_max_intset_entries:
            self._convert_integers(integers, HASHTABLE)
        return True

    def _leave_intset(self, integers: array[int], member_length: int) -> None:
        """Convert an intset before a member of `member_length` bytes that is not an integer is added."""
        limits = self._limits
        longest = member_length
        if len(integers):
            longest = max(longest, len(str(integers[0])), len(str(integers[-1])))
        fits = len(integers) < limits.set_max_listpack_entries and longest <= limits.set_max_listpack_value
        self._convert_integers(integers, LISTPACK if fits else HASHTABLE)

    def _convert_integers(self, integers: array[int], encoding: i64) -> None:
        members = self._stored_members()
        self._integers = None
        self._encoding = encoding
        if len(integers) > ENTRY_LIMIT:
            self._move_to_table(members)
            return
        for member in members:
            self._blob = packed_append(self._blob, member)
            self._count += 1

    def _update_encoding(self, length: i64, size: int) -> None:
        limits = self._limits
        if size > limits.set_max_listpack_entries or length > limits.set_max_listpack_value:
            self._encoding = HASHTABLE

    def _move_to_table(self, members: list[bytes]) -> None:
        table = Table()
        for member in members:
            table.set(member, value=True)
        self._blob = b""
        self._count = 0
        self._table = table

    def _check(self) -> None:
        """Check that one form is in use, members are unique, the array is sorted, the blob within its limits."""
        assert (self._integers is not None) == (self._encoding == INTSET)
        items = packed_items(self._blob)
        assert len(items) == self._count == len(set(items))
        assert self._count <= ENTRY_LIMIT
        assert len(self._blob) <= BLOB_LIMIT
        if self._table is not None:
            assert self._count == 0
            self._table._check()
        if self._integers is not None:
            assert self._count == 0 and self._table is None
            assert list(self._integers) == sorted(set(self._integers))
            assert all(width_code(number) <= self._integers.typecode for number in self._integers)


def smallest_first(sets: list[SetValue]) -> list[SetValue]:
    """Sort sets by size; sets of equal size keep their order."""
    return sorted(sets, key=SetValue.size)


def intersection(sets: list[SetValue], limit: int = 0) -> list[bytes]:
    """Members that are in all sets; at most `limit` of them if it is not 0.  O(smallest * number of sets)."""
    ordered = smallest_first(sets)
    others = ordered[1:]
    found: list[bytes] = []
    if limit == 0:
        if not others:
            return ordered[0].members()
        found = ordered[0].compare(others[0], wanted=True)
        for other in others[1:]:
            found = other.choose(found, wanted=True)
        return found
    for member in ordered[0].members():
        for other in others:
            if not other.contains(member):
                break
        else:
            found.append(member)
            if len(found) == limit:
                break
    return found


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
