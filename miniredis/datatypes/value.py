"""The base class of all values except plain strings.

A string is `bytes`, or a `bytearray` after a command changed it in place (Redis calls that encoding "raw"); every other
value is a `Value`.

Databases can hold many small values, so their classes are `acyclic`: each needs 16 bytes less, and the garbage
collector ignores them.  Nothing in a value refers back to it, so it cannot be part of a reference cycle.
"""

from mypy_extensions import mypyc_attr

from miniredis.datatypes.field_expiry import FieldExpiry
from miniredis.datatypes.key_index import KeyIndex
from miniredis.datatypes.table import Table


@mypyc_attr(allow_interpreted_subclasses=True, acyclic=True)
class Value:
    """A list, hash, set, sorted set, stream, array, or a module type."""

    def type_name(self) -> bytes:
        """The reply of TYPE: b"list", b"hash", ..."""
        raise AssertionError("a value type has a name")

    def encoding(self) -> bytes:
        """The reply of OBJECT ENCODING, according to the thresholds of the configuration."""
        raise AssertionError("a value type has an encoding")

    def restore_encoding(self, encoding: bytes) -> None:
        """Take the encoding that the value had before it was saved, where no threshold leads to it."""

    def size(self) -> int:
        """The number of elements; the key is deleted when it reaches 0."""
        raise AssertionError("a value type has a size")

    def is_document(self) -> bool:
        """Whether a search index can contain this value."""
        return False

    def new_key_index(self) -> KeyIndex | None:
        """An empty index for a database that has none, if queries find this value through one."""
        return None

    def dependent_keys(self) -> list[bytes]:
        """Other keys that a write to this value changes too, such as the targets of a time series' rules."""
        return []

    def referring_keys(self) -> list[bytes]:
        """Other keys whose values contain the name of this one; RENAME calls their `follow_rename`."""
        return []

    def follow_rename(self, key: bytes, new_key: bytes) -> None:
        """A key that this value may refer to has another name now."""

    def note_own_key(self, key: bytes) -> None:
        """RENAME, COPY or RESTORE has stored this value under a key."""

    def has_expiries(self) -> bool:
        """Whether any item of a `Collection` has an expiry, even one that has passed."""
        return False

    def changes_on_read(self) -> bool:
        """Whether a command that only reads may change what a snapshot stores of this value."""
        return self.has_expiries()

    def next_expiry_ms(self) -> int:
        """The time at which the next field or member that is not hidden is due, or -1."""
        return -1

    def delete_due(self, now_ms: int, limit: int) -> list[bytes]:
        """Delete at most `limit` fields or members that are due and return them, earliest first."""
        return []

    def hide_due(self, now_ms: int) -> None:
        """Hide fields or members that are due: keep them, but reply as if deleted (a replica waits for its primary)."""

    def show_hidden(self) -> None:
        """Undo `hide_due`: the primary sent a write, or the replica was promoted."""

    def fetch(self, requests: list[list[bytes]]) -> None:
        """Prefetch the fields or members that these requests for this value name; does nothing for most types."""

    def copy(self) -> Value:
        """An independent copy."""
        raise AssertionError("a value type can be copied")

    def is_copied_by_redis(self) -> bool:
        """Whether Redis's COPY supports this type; if not, replicas and the log get the contents of the copy."""
        return True

    def keep_measuring(self) -> None:
        """Called before the keyspace measures the value; one that is slow to measure may keep its size from now on."""

    def memory(self) -> int:
        """The bytes that the value takes of the process's memory.  It is asked after use, so it should be O(1)."""
        raise AssertionError("a value type knows its memory")

    def paged_bytes(self) -> int:
        """The bytes of its blocks that are on disk, and so not in `memory`; see paging/stubs.py."""
        return 0

    def flat(self) -> bytes | None:
        """All of the value in its flat form (flat_forms.py), or None if it must stay an object."""
        return None


@mypyc_attr(acyclic=True)
class Collection(Value):
    """A hash, set or sorted set.  Its items (fields or members) have names, and each can have an expiry.

    Times are absolute Unix milliseconds.  The methods here are those of a collection without expiries.
    """

    def contains(self, item: bytes) -> bool:
        raise AssertionError("a collection knows its items")

    def remove(self, item: bytes) -> bool:
        """Remove an item with its expiry; True if it existed and was not hidden."""
        raise AssertionError("a collection can remove an item")

    def stored_size(self) -> int:
        """The number of items, with hidden ones; the key is deleted when it reaches 0."""
        return self.size()

    def set_expiry(self, item: bytes, at_ms: int) -> None:
        """Set the expiry of an existing item.  Sets and sorted sets must be converted to their subclass first."""
        raise AssertionError("this collection cannot store expiries")

    def expiry_of(self, item: bytes) -> int:
        """The expiry of an item, or -1 if it has none or does not exist."""
        return -1

    def persist(self, item: bytes) -> bool:
        """Remove the expiry of an item; True if it had one."""
        return False

    def large_table(self) -> Table | None:
        """The table of the items, unless they are packed."""
        return None

    def field_expiry(self) -> FieldExpiry | None:
        """What stores the expiry times, if there is any."""
        return None

    def expiries(self) -> dict[bytes, int]:
        """All items that have an expiry, with their times; must not be changed."""
        return {}
