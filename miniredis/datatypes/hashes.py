"""Hashes: fields with values, and an optional expiry for each field.

A small hash is one packed blob, or two if other hashes have the same field names: the shared names (shared_names.py)
and its own values.  A larger hash, or one with a long field or value, is a `Table`.  OBJECT ENCODING follows the
thresholds of the configuration and never changes back; it does not depend on which of these forms is used.  Expiry
times are in a separate `FieldExpiry`, which exists only if a field has one.

Functions that read ignore fields hidden by `hide_due`, and `size` does not count them.  get, set, delete: O(1); fields,
values, items: O(n); scan: O(count); random_field: O(1), uniform.
"""

from __future__ import annotations

from random import Random
from typing import Final, cast

from mypy_extensions import i64, mypyc_attr

from miniredis.datatypes.field_expiry import NO_EXPIRY, FieldExpiry
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.packed import (
    BLOB_LIMIT,
    ENTRY_LIMIT,
    ITEM_LIMIT,
    packed_append,
    packed_append_pair,
    packed_delete,
    packed_fields,
    packed_find,
    packed_item_at,
    packed_items,
    packed_join,
    packed_names,
    packed_pairs,
    packed_rank,
    packed_replace_at,
    packed_replace_value,
    packed_reply,
    packed_value,
    packed_values,
)
from miniredis.datatypes.shared_names import LONGEST_NAMES, SHARED_FROM, SHARED_NAMES
from miniredis.datatypes.table import Table
from miniredis.datatypes.value import Collection
from miniredis.resp.bytework import IS_NATIVE

_OBJECT_BYTES: Final = 96  # the object itself and the header of the garbage collector
_BYTES_HEADER: Final = 48  # of a bytes object without its text, rounded up


@mypyc_attr(acyclic=True)
class HashValue(Collection):
    """Maps fields to values, both byte strings."""

    def __init__(self, limits: EncodingLimits) -> None:
        self._limits = limits
        self._names: bytes = b""  # shared with other hashes, immutable; `_blob` then has only values
        self._blob: bytes = b""
        self._count: i64 = 0  # number of entries in the blob
        self._table: Table | None = None
        self._converted: bool = False
        self._had_expiry: bool = False
        self._expiry: FieldExpiry | None = None

    # The value as a whole.

    def type_name(self) -> bytes:
        return b"hash"

    def is_document(self) -> bool:
        return True

    def encoding(self) -> bytes:
        if self._converted:
            return b"hashtable"
        return b"listpackex" if self._had_expiry else b"listpack"

    def size(self) -> int:
        """The number of fields, without hidden ones."""
        expiry = self._expiry
        if expiry is not None and expiry.hidden:
            return self.stored_size() - len(expiry.hidden)
        return self.stored_size()

    def stored_size(self) -> int:
        """The number of fields, with hidden ones; the key is deleted when it reaches 0."""
        table = self._table
        return self._count if table is None else table.size()

    def fetch(self, requests: list[list[bytes]]) -> None:
        if self._table is not None:
            self._table.fetch(requests, 2)

    def copy(self) -> HashValue:
        other = HashValue(self._limits)
        other._names = self._names
        other._blob = self._blob
        other._count = self._count
        if self._table is not None:
            other._table = self._table.copy()
        other._converted = self._converted
        other._had_expiry = self._had_expiry
        if self._expiry is not None:
            other._expiry = self._expiry.copy()
        return other

    def large_table(self) -> Table | None:
        return self._table

    def memory(self) -> int:
        total = _OBJECT_BYTES + _BYTES_HEADER + len(self._blob)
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
        if table is not None:
            return cast("bytes | None", table.get(field))
        if self._names:
            rank = packed_rank(self._names, field)
            return None if rank < 0 else packed_item_at(self._blob, rank, 1)
        at = packed_find(self._blob, field, 2)
        return None if at < 0 else packed_value(self._blob, at)

    def contains(self, field: bytes) -> bool:
        expiry = self._expiry
        if expiry is not None and field in expiry.hidden:
            return False
        table = self._table
        if table is not None:
            return table.contains(field)
        if self._names:
            return packed_rank(self._names, field) >= 0
        return packed_find(self._blob, field, 2) >= 0

    def expect(self, count: int) -> None:
        """Prepare for `count` more fields: Redis converts at once if these alone exceed the threshold."""
        if count > self._limits.hash_max_listpack_entries:
            self._converted = True

    def set(self, field: bytes, value: bytes) -> bool:
        """Store a value and remove the field's expiry; True if the field is new."""
        expiry = self._expiry
        if expiry is not None:
            if field in expiry.hidden:
                self.delete(field)
            self.persist(field)
        return self._store(field, value)

    def replace(self, field: bytes, value: bytes) -> bool:
        """Store a value and keep the field's expiry; True if the field is new."""
        expiry = self._expiry
        if expiry is not None and field in expiry.hidden:
            self.delete(field)
        return self._store(field, value)

    def _store(self, field: bytes, value: bytes) -> bool:
        field_length: i64 = len(field)
        value_length: i64 = len(value)
        if not self._converted:
            longest: i64 = self._limits.hash_max_listpack_value
            if field_length > longest or value_length > longest:
                self._converted = True
        table = self._table
        if table is None:
            if field_length <= ITEM_LIMIT and value_length <= ITEM_LIMIT:
                if self._names:
                    rank = packed_rank(self._names, field)
                    if rank >= 0:
                        self._blob = packed_replace_at(self._blob, rank, value)
                        if len(self._names) + len(self._blob) > BLOB_LIMIT:
                            self._move_to_table()
                        return False
                    if self._add_shared(field, value):
                        return True
                    self._unshare_names()
                blob = self._blob
                at = packed_find(blob, field, 2)
                if at >= 0:
                    self._blob = packed_replace_value(blob, at, value)
                    if len(self._blob) > BLOB_LIMIT:
                        self._move_to_table()
                    return False
                if self._count < ENTRY_LIMIT and len(blob) + field_length + value_length + 2 <= BLOB_LIMIT:
                    self._blob = packed_append_pair(blob, field, value)
                    self._count += 1
                    if not self._converted and self._count > self._limits.hash_max_listpack_entries:
                        self._converted = True
                    if self._count == SHARED_FROM:
                        self.share_names()
                    return True
            table = self._move_to_table()
        new = table.set(field, value)
        if new and not self._converted and table.size() > self._limits.hash_max_listpack_entries:
            self._converted = True
        return new

    def delete(self, field: bytes) -> bool:
        """Remove a field; True if it existed and was not hidden."""
        found = True
        expiry = self._expiry
        if expiry is not None:
            found = field not in expiry.hidden
            self.persist(field)
        table = self._table
        if table is not None:
            return table.pop(field) is not None and found
        if self._names:
            if packed_rank(self._names, field) < 0:
                return False
            self._unshare_names()
        at = packed_find(self._blob, field, 2)
        if at < 0:
            return False
        self._blob = packed_delete(self._blob, at, 2)
        self._count -= 1
        return found

    def remove(self, field: bytes) -> bool:
        return self.delete(field)

    # Many fields.

    def fields(self) -> list[bytes]:
        table = self._table
        if table is not None:
            found = table.keys()
        else:
            found = packed_items(self._names) if self._names else packed_fields(self._blob)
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
            found = packed_pairs(self._names, self._blob) if self._names else packed_items(self._blob)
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
            return [packed_reply(self._names, self._blob)] if IS_NATIVE and with_fields and with_values else None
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
                rank = int(random.random() * int(self._count))
                field = packed_item_at(self._names or self._blob, rank, 1 if self._names else 2)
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
            found = random.choices(found, k=count)
        elif count < size:
            found = random.sample(found, count)
        elif with_values:
            return self.items()
        if not with_values:
            return found
        pairs: list[bytes] = []
        for field in found:
            pairs.append(field)
            pairs.append(cast(bytes, self.get(field)))
        return pairs

    # Expiry of fields, in absolute Unix milliseconds.

    def has_expiries(self) -> bool:
        """Whether any field has an expiry, even one that has passed."""
        return self._expiry is not None

    def expiry_of(self, field: bytes) -> int:
        """The expiry in Unix milliseconds, or -1 if the field has none or does not exist."""
        expiry = self._expiry
        return NO_EXPIRY if expiry is None else expiry.get(field)

    def make_room_for_expiries(self) -> None:
        """Convert the encoding as Redis does before it sets expiries, even if none of the fields exists."""
        self._had_expiry = True

    def set_expiry(self, field: bytes, at_ms: int) -> None:
        """Set the expiry of an existing field.  The encoding of a small hash becomes listpackex."""
        if self._expiry is None:
            self._expiry = FieldExpiry()
        self._had_expiry = True
        self._expiry.set(field, at_ms)

    def persist(self, field: bytes) -> bool:
        """Remove the expiry of a field; True if it had one."""
        expiry = self._expiry
        if expiry is None or not expiry.drop(field):
            return False
        if expiry.size() == 0:
            self._expiry = None
        return True

    def next_expiry_ms(self) -> int:
        """The time at which the next field that is not hidden is due, or -1."""
        return NO_EXPIRY if self._expiry is None else self._expiry.next_ms()

    def delete_due(self, now_ms: int, limit: int) -> list[bytes]:
        """Delete at most `limit` fields that are due and return them, earliest first."""
        expiry = self._expiry
        if expiry is None:
            return []
        due = expiry.take_due(now_ms, limit)
        for field in due:
            self.delete(field)
        if expiry.size() == 0:
            self._expiry = None
        return due

    def hide_due(self, now_ms: int) -> None:
        """Hide the fields that are due: keep them, but reply as if they were deleted (a replica waits for the HDEL)."""
        if self._expiry is not None:
            self._expiry.hide_due(now_ms)

    def show_hidden(self) -> None:
        """Undo `hide_due`: the primary sent a write, or the replica was promoted."""
        if self._expiry is not None and self._expiry.hidden:
            self._expiry.show_hidden()

    def field_expiry(self) -> FieldExpiry | None:
        return self._expiry

    def expiries(self) -> dict[bytes, int]:
        """All fields that have an expiry, with their times; must not be changed."""
        return {} if self._expiry is None else self._expiry.times()

    # Shared names.

    def share_names(self) -> None:
        """Store the field names of a small hash separately if other hashes have the same ones."""
        if self._table is None and not self._names and len(self._blob) <= 4 * LONGEST_NAMES:
            names = packed_names(self._blob)
            known = SHARED_NAMES.find(names) if len(names) <= LONGEST_NAMES else None
            if known is not None:
                self._blob = packed_values(self._blob)
                self._names = known

    def _add_shared(self, field: bytes, value: bytes) -> bool:
        """Add a new field if other hashes share the resulting field names; True if it was added."""
        names = packed_append(self._names, field)
        blob = packed_append(self._blob, value)
        if self._count >= ENTRY_LIMIT or len(names) > LONGEST_NAMES or len(names) + len(blob) > BLOB_LIMIT:
            return False
        known = SHARED_NAMES.find(names)
        if known is None:
            return False
        self._names = known
        self._blob = blob
        self._count += 1
        if not self._converted and self._count > self._limits.hash_max_listpack_entries:
            self._converted = True
        return True

    def _pairs(self) -> bytes:
        """Fields and values in one blob."""
        return packed_join(self._names, self._blob) if self._names else self._blob

    def _unshare_names(self) -> None:
        self._blob = self._pairs()
        self._names = b""

    def _move_to_table(self) -> Table:
        table = Table()
        items = packed_items(self._pairs())
        for at in range(0, len(items), 2):
            table.set(items[at], items[at + 1])
        self._names = b""
        self._blob = b""
        self._count = 0
        self._table = table
        return table

    def _check(self) -> None:
        """Check the blob and its limits, that fields are unique, and that only existing fields have an expiry."""
        items = packed_items(self._pairs())
        assert len(items) == 2 * self._count
        assert self._count <= ENTRY_LIMIT
        assert len(self._pairs()) <= BLOB_LIMIT
        assert len(set(items[::2])) == self._count
        if self._table is not None:
            assert self._count == 0
            self._table._check()
        if self._expiry is not None:
            assert self._had_expiry
            stored = frozenset(items[::2] if self._table is None else self._table.keys())
            self._expiry._check(stored)
