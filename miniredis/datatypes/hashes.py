"""Hashes: fields with values, and an optional expiry for each field.

A small hash is one pack (item_packs.py) with the expiries inline, which is also its flat form.  A larger one, or one
with a long field or value, is a `Table`.  OBJECT ENCODING follows the thresholds of the configuration and never changes
back; the form of the pack records it, even after the fields have moved to a table.

Functions that read ignore fields hidden by `hide_due`, and `size` does not count them.  get, set, delete: O(1); fields,
values, items: O(n); scan: O(count); random_field: O(1), uniform.
"""

from random import Random
from typing import Final, cast

from mypy_extensions import i64, mypyc_attr

from miniredis.datatypes.draws import draw_any, draw_different
from miniredis.datatypes.field_expiry import NO_EXPIRY, FieldExpiry, earliest_first
from miniredis.datatypes.flat_forms import CONVERTED, FLAT_LIMIT, HASH_LISTPACK
from miniredis.datatypes.item_packs import (
    CONVERTED_ENTRY_LIMIT,
    EXPIRING,
    EXPIRING_CONVERTED,
    ITEM_LIMIT,
    ORDERED_PACK_LIMIT,
    elements_of,
    entry_count,
    entry_width,
    is_ordered,
    is_overfull,
    items_delete,
    items_earliest,
    items_expiry,
    items_get,
    items_has,
    items_put,
    items_set_expiry,
    items_widen,
    pack_of,
    with_form,
)
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.lists.list_packs import pack_count, pack_get, pack_reply
from miniredis.datatypes.table import Table
from miniredis.datatypes.value import Collection
from miniredis.datatypes.vectors.vector_bytes import offset_of_part

HASH_CONVERTED: Final = HASH_LISTPACK + CONVERTED
_EMPTY: Final = pack_of(HASH_LISTPACK, [])
_OBJECT_BYTES: Final = 120  # the object, and the header and rounding of its `bytes`
_UNKNOWN: Final = -2
#: For more fields than this, a pack is unpacked once instead of being searched for each.
_MAX_PACK_SEARCHES: Final = 16


@mypyc_attr(acyclic=True, free_list_len=1)
class HashValue(Collection):
    """Maps fields to values, both byte strings.  They are in `_table`, or in `_pack` if that is None."""

    def __init__(self, limits: EncodingLimits, pack: bytes = _EMPTY) -> None:
        self._limits = limits
        self._pack: bytes = pack
        self._table: Table | None = None
        #: Has the expiries of a table, and those of a pack while some of its fields are hidden.
        self._expiry: FieldExpiry | None = None
        self._earliest_ms: int = _UNKNOWN  # caches the first expiry in the pack
        self._is_lent: bool = False  # see `lend`

    # The value as a whole.

    def type_name(self) -> bytes:
        return b"hash"

    def is_document(self) -> bool:
        return True

    def encoding(self) -> bytes:
        form = self._pack[0]
        return b"listpack" if form == HASH_LISTPACK else b"listpackex" if form == EXPIRING else b"hashtable"

    def restore_encoding(self, encoding: bytes) -> None:
        if encoding == b"listpackex":
            self.make_room_for_expiries()

    def size(self) -> int:
        """The number of fields, without hidden ones."""
        expiry = self._expiry
        if expiry is not None and expiry.hidden:
            return self.stored_size() - len(expiry.hidden)
        return self.stored_size()

    def stored_size(self) -> int:
        """The number of fields, with hidden ones; the key is deleted when it reaches 0."""
        table = self._table
        return entry_count(self._pack) if table is None else table.size()

    def fetch(self, requests: list[list[bytes]]) -> None:
        if self._table is not None:
            self._table.fetch(requests, 2)

    def copy(self) -> HashValue:
        other = HashValue(self._limits, self._pack)
        if self._table is not None:
            other._table = self._table.copy()
        if self._expiry is not None:
            other._expiry = self._expiry.copy(other._table)
        return other

    def flat(self) -> bytes | None:
        pack = self._pack
        if self._is_lent:
            return None
        return pack if len(_EMPTY) < len(pack) <= FLAT_LIMIT and self._expiry is None else None

    def listpack(self) -> bytes | None:
        """The fields and values as Redis stores them, if they are at hand in that form."""
        return self._pack[1:] if self._table is None and self._pack[0] == HASH_LISTPACK else None

    def large_table(self) -> Table | None:
        return self._table

    def memory(self) -> int:
        total = _OBJECT_BYTES + len(self._pack)
        table = self._table
        if table is not None:
            total += table.memory()
        if self._expiry is not None:
            total += self._expiry.memory()
        return total

    # Fields.

    def get(self, field: bytes) -> bytes | None:
        """The value of a field, or None."""
        expiry = self._expiry
        if expiry is not None and field in expiry.hidden:
            return None
        table = self._table
        return items_get(self._pack, field) if table is None else cast("bytes | None", table.get(field))

    def lend(self, value: bytes) -> bytes | memoryview:
        """A view of a result of `get` in the hash's own bytes, so that an index needs no copy; else the result itself.

        A pack then stays out of the record of its key, where it would move.
        """
        if self._table is not None:
            return memoryview(value) if len(value) > FLAT_LIMIT else value
        self._is_lent = True
        at = offset_of_part(self._pack, value)
        return memoryview(self._pack)[at : at + len(value)]

    def contains(self, field: bytes) -> bool:
        expiry = self._expiry
        if expiry is not None and field in expiry.hidden:
            return False
        table = self._table
        return items_has(self._pack, field) if table is None else table.contains(field)

    def expect(self, count: int) -> None:
        """Prepare for `count` more fields: Redis converts at once if these alone exceed the threshold."""
        if count > self._limits.hash_max_listpack_entries:
            self._convert()

    def set(self, field: bytes, value: bytes) -> bool:
        """Store a value and remove the field's expiry; True if the field is new."""
        expiry = self._expiry
        if expiry is not None:
            if field in expiry.hidden:
                self.delete(field)
            expiry.drop(field)
        elif self._pack[0] >= EXPIRING:
            self.persist(field)
        return self._store(field, value)

    def replace(self, field: bytes, value: bytes) -> bool:
        """Store a value and keep the field's expiry; True if the field is new."""
        expiry = self._expiry
        if expiry is not None and field in expiry.hidden:
            self.delete(field)
        return self._store(field, value)

    def fill(self, items: list[bytes]) -> None:
        """Store fields and values, alternating, in a hash without hidden fields.  Expiries stay."""
        table = self._table
        is_converted = self._pack[0] == HASH_CONVERTED or self._pack[0] == EXPIRING_CONVERTED
        if is_converted and (table is not None or len(items) > 2 * CONVERTED_ENTRY_LIMIT):
            table = self._move_to_table() if table is None else table
            table.set_all(items[::2], cast("list[object]", items[1::2]))
            return
        for at in range(0, len(items), 2):
            self._store(items[at], items[at + 1])

    def _store(self, field: bytes, value: bytes) -> bool:
        limits = self._limits
        longest: i64 = max(len(field), len(value))
        if longest > limits.hash_max_listpack_value:
            self._convert()
        table = self._table
        if table is None and (longest <= ITEM_LIMIT or (longest <= ORDERED_PACK_LIMIT and is_ordered(self._pack))):
            before = self._pack
            pack = self._pack = items_put(before, field, value)
            is_new = pack_count(pack) > pack_count(before)
        else:
            is_new = (self._move_to_table() if table is None else table).set(field, value)
        if is_new and self.stored_size() > limits.hash_max_listpack_entries:
            self._convert()
        if table is None and is_overfull(self._pack):
            self._move_to_table()
        return is_new

    def delete(self, field: bytes) -> bool:
        """Remove a field; True if it existed and was not hidden."""
        is_shown = True
        expiry = self._expiry
        if expiry is not None:
            is_shown = field not in expiry.hidden
            expiry.drop(field)
        table = self._table
        if table is not None:
            return table.discard(field) and is_shown
        before = self._pack
        self._pack = items_delete(before, field)
        self._earliest_ms = _UNKNOWN
        return len(self._pack) < len(before) and is_shown

    def remove(self, field: bytes) -> bool:
        return self.delete(field)

    # Many fields.

    def fields(self) -> list[bytes]:
        table = self._table
        found = elements_of(self._pack)[:: entry_width(self._pack)] if table is None else table.keys()
        expiry = self._expiry
        if expiry is not None and expiry.hidden:
            hidden = expiry.hidden
            found = [field for field in found if field not in hidden]
        return found

    def values(self) -> list[bytes]:
        """All values, in the order of `fields`."""
        items = self.items()
        return items[1::2]

    def items(self) -> list[bytes]:
        """All fields and values, alternating."""
        found: list[bytes] = []
        table = self._table
        if table is None:
            found = self._packed_items()
        else:
            table.append_items(found)
        expiry = self._expiry
        if expiry is not None and expiry.hidden:
            shown: list[bytes] = []
            for at in range(0, len(found), 2):
                if found[at] not in expiry.hidden:
                    shown.append(found[at])
                    shown.append(found[at + 1])
            return shown
        return found

    def replies(self, with_fields: bool, with_values: bool) -> list[bytes] | None:
        """Fields, values or both (alternating), encoded for a reply, in pieces; None if the caller must encode them."""
        table = self._table
        if self._expiry is not None and self._expiry.hidden:
            return None
        if table is None:
            pack = self._pack
            is_all = with_fields and with_values and pack[0] < EXPIRING
            return [pack_reply(pack, 0, pack_count(pack))] if is_all else None
        return table.replies(with_fields, with_values)

    def scan(self, cursor: int, count: int) -> tuple[int, list[bytes]]:
        """About `count` fields from `cursor` on, and the next cursor; 0 at the end."""
        table = self._table
        if table is None:
            return 0, self.fields()
        following, found = table.scan(cursor, count)
        expiry = self._expiry
        if expiry is not None and expiry.hidden:
            hidden = expiry.hidden
            found = [field for field in found if field not in hidden]
        return following, found

    def random_field(self, random: Random) -> bytes:
        """A random field, all equally likely; the hash must not be empty."""
        expiry = self._expiry
        if expiry is not None and 2 * len(expiry.hidden) > self.stored_size():
            shown = self.fields()
            return shown[int(random.random() * len(shown))]
        while True:
            table = self._table
            if table is not None:
                field = cast(bytes, table.random_key(random))
            else:
                rank = int(random.random() * self.stored_size())
                field = pack_get(self._pack, rank * entry_width(self._pack))
            if expiry is None or field not in expiry.hidden:
                return field

    def random_fields(
        self, random: Random, count: int, is_unique: bool = True, with_values: bool = False
    ) -> list[bytes]:
        """`count` random fields, all equally likely; if `with_values`, each is followed by its value.

        If `is_unique`, they are different, and all fields are returned if there are fewer.
        """
        size = self.size()
        table = self._table
        expiry = self._expiry
        is_sparse = not is_unique or count * 3 <= size
        if table is not None and is_sparse and (expiry is None or not expiry.hidden):
            return cast("list[bytes]", table.sample(random, count, is_unique, with_values))
        found = self.fields()
        if not is_unique:
            found = draw_any(random, found, count)
        elif count < size:
            found = draw_different(random, found, count)
        elif with_values:
            return self.items()
        return self.items_of(found) if with_values else found

    def items_of(self, fields: list[bytes]) -> list[bytes]:
        """These existing fields and their values, alternating."""
        values: dict[bytes, bytes] | None = None
        if self._table is None and (len(fields) > _MAX_PACK_SEARCHES or len(fields) == self.stored_size()):
            items = self._packed_items()
            if fields == items[::2]:
                return items
            values = {items[at]: items[at + 1] for at in range(0, len(items), 2)}
        pairs: list[bytes] = []
        for field in fields:
            pairs.append(field)
            pairs.append(cast(bytes, self.get(field)) if values is None else values[field])
        return pairs

    # Expiry of fields, in absolute Unix milliseconds.

    def has_expiries(self) -> bool:
        """Whether any field has an expiry, even one that has passed."""
        expiry = self._expiry
        return self._packed_earliest() >= 0 if expiry is None else expiry.size() > 0

    def _packed_earliest(self) -> int:
        if self._pack[0] < EXPIRING:
            return NO_EXPIRY
        if self._earliest_ms == _UNKNOWN:
            self._earliest_ms = items_earliest(self._pack)
        return self._earliest_ms

    def expiry_of(self, field: bytes) -> int:
        """The expiry in Unix milliseconds, or -1 if the field has none or does not exist."""
        expiry = self._expiry
        if expiry is not None:
            return expiry.get(field)
        return NO_EXPIRY if self._pack[0] < EXPIRING else items_expiry(self._pack, field)

    def make_room_for_expiries(self) -> None:
        """Convert the encoding as Redis does before it sets expiries, even if none of the fields exists."""
        pack = self._pack
        if pack[0] < EXPIRING:
            self._pack = items_widen(pack, EXPIRING if pack[0] == HASH_LISTPACK else EXPIRING_CONVERTED)
            self._earliest_ms = NO_EXPIRY

    def set_expiry(self, field: bytes, at_ms: int) -> None:
        """Set the expiry of an existing field.  The encoding of a small hash becomes listpackex."""
        self.make_room_for_expiries()
        if self._expiry is None and self._table is not None:
            self._expiry = FieldExpiry(self._table)
        if self._expiry is not None:
            self._expiry.set(field, at_ms)
        else:
            self._pack = items_set_expiry(self._pack, field, at_ms)
            self._earliest_ms = _UNKNOWN

    def persist(self, field: bytes) -> bool:
        """Remove the expiry of a field; True if it had one."""
        if self._expiry is not None:
            return self._expiry.drop(field)
        before = self._pack
        if before[0] >= EXPIRING:
            self._pack = items_set_expiry(before, field, NO_EXPIRY)
            self._earliest_ms = _UNKNOWN
        return self._pack is not before

    def next_expiry_ms(self) -> int:
        """The time at which the next field that is not hidden is due, or -1."""
        return self._packed_earliest() if self._expiry is None else self._expiry.next_ms()

    def delete_due(self, now_ms: int, limit: int) -> list[bytes]:
        """Delete at most `limit` fields that are due and return them, earliest first."""
        if not 0 <= self.next_expiry_ms() <= now_ms:
            return []
        if self._expiry is not None:
            due = self._expiry.take_due(now_ms, limit)
        else:
            due = earliest_first([(at_ms, field) for field, at_ms in self.expiries().items() if at_ms <= now_ms])[
                :limit
            ]
        for field in due:
            self.delete(field)
        return due

    def hide_due(self, now_ms: int) -> None:
        """Hide the fields that are due: keep them, but reply as if they were deleted (a replica waits for the HDEL)."""
        if 0 <= self.next_expiry_ms() <= now_ms:
            self._separate_expiries().hide_due(now_ms)

    def show_hidden(self) -> None:
        """Undo `hide_due`: the primary sent a write, or the replica was promoted."""
        expiry = self._expiry
        if expiry is not None and self._table is None:
            self._repack(expiry.times())
            self._expiry = None
        elif expiry is not None and expiry.hidden:
            expiry.show_hidden()

    def field_expiry(self) -> FieldExpiry | None:
        return self._expiry

    def expiries(self) -> dict[bytes, int]:
        """All fields that have an expiry, with their times."""
        if self._expiry is not None:
            return self._expiry.times()
        found = elements_of(self._pack) if self._pack[0] >= EXPIRING else []
        return {found[at]: int(found[at + 2]) for at in range(0, len(found), 3) if found[at + 2] != b"-1"}

    # Changes of form.

    def _convert(self) -> None:
        form = self._pack[0]
        if form in (HASH_LISTPACK, EXPIRING):
            self._pack = with_form(self._pack, HASH_CONVERTED if form == HASH_LISTPACK else EXPIRING_CONVERTED)

    def _packed_items(self) -> list[bytes]:
        found = elements_of(self._pack)
        if self._pack[0] >= EXPIRING:
            del found[2::3]
        return found

    def _repack(self, times: dict[bytes, int]) -> None:
        """Pack the fields with these expiries."""
        items = self._packed_items()
        elements: list[bytes] = []
        for at in range(0, len(items), 2):
            elements += [items[at], items[at + 1], b"%d" % times[items[at]] if items[at] in times else b"-1"]
        self._pack = pack_of(self._pack[0], elements)
        self._earliest_ms = _UNKNOWN

    def _separate_expiries(self) -> FieldExpiry:
        """Copy the expiries of the pack to `_expiry`, unless that exists; those in the pack then do not count."""
        expiry = self._expiry
        if expiry is None:
            expiry = FieldExpiry()
            for field, at_ms in self.expiries().items():
                expiry.set(field, at_ms)
            self._expiry = expiry
        return expiry

    def _move_to_table(self) -> Table:
        table = Table()
        items = self._packed_items()
        table.set_all(items[::2], cast("list[object]", items[1::2]))
        if self._expiry is not None or self.has_expiries():
            self._separate_expiries().share(table)
        self._pack = pack_of(self._pack[0], [])
        self._earliest_ms = _UNKNOWN
        self._table = table
        return table

    def _check(self) -> None:
        """Check that fields are unique and in one place, and that only existing fields have an expiry."""
        fields = self._packed_items()[::2]
        assert len(fields) * entry_width(self._pack) == pack_count(self._pack)
        assert len(set(fields)) == len(fields)
        if self._table is not None:
            assert not fields
            self._table._check()
        if self._expiry is not None:
            assert self._pack[0] >= EXPIRING
            self._expiry._check(frozenset(fields if self._table is None else self._table.keys()))
        else:
            assert self.next_expiry_ms() == min(self.expiries().values(), default=NO_EXPIRY)
