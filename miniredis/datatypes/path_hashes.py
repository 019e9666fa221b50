"""Path hashes of Valkey 9.2: a hash of fields for each of many paths, which can be found by their prefixes.

The paths are in a table, and in order in a sorted set whose scores are all 0.  Finding the paths that begin with a text
costs O(log n), and finding those with which a text begins O(log n) for each branch on its way.

For servers without this type, a path hash is a *flat* hash whose fields are `LENGTH:PATH` followed by the field.
"""

from collections.abc import Iterator
from typing import Final, cast

from miniredis.datatypes.hashes import HashValue
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.sorted_sets.sorted_sets import SortedSet
from miniredis.datatypes.table import Table
from miniredis.datatypes.value import Value
from miniredis.resp.numbers import parse_int64

#: A path hash without its table and its order.
OBJECT_BYTES: Final = 280
BATCH: Final = 1024


def flat_name(path: bytes, field: bytes) -> bytes:
    return b"%d:%b%b" % (len(path), path, field)


def split_flat_name(name: bytes) -> tuple[bytes, bytes] | None:
    """The path and the field; None if `flat_name` cannot have made this name."""
    digits, colon, rest = name.partition(b":")
    length = parse_int64(digits)
    return (rest[:length], rest[length:]) if colon and length is not None and 0 <= length <= len(rest) else None


def _common_length(one: bytes, other: bytes) -> int:
    length = min(len(one), len(other))
    differing = int.from_bytes(one[:length], "big") ^ int.from_bytes(other[:length], "big")
    return length - (differing.bit_length() + 7) // 8


def fields_of(record: HashValue) -> Iterator[tuple[bytes, bytes]]:
    """The fields of a path with their values; many are not read at once."""
    table = record.large_table()
    if table is not None:
        return cast("Iterator[tuple[bytes, bytes]]", table.items())
    items = iter(record.items())
    return zip(items, items, strict=True)


class PathHash(Value):
    """Every path has at least one field."""

    __slots__ = ("_bytes", "_limits", "_order", "_records", "field_count")

    def __init__(self, limits: EncodingLimits) -> None:
        self._limits = limits
        self._records = Table()
        self._order = SortedSet(limits)
        self._bytes = 0  # of all records
        self.field_count = 0

    def type_name(self) -> bytes:
        return b"pathhash"

    def encoding(self) -> bytes:
        return b"pathhash"

    def size(self) -> int:
        return self._records.size()

    def memory(self) -> int:
        return OBJECT_BYTES + self._records.memory() + self._order.memory() + self._bytes

    def copy(self) -> PathHash:
        other = PathHash(self._limits)
        for path, record in self.records():
            twin = record.copy()
            other._records.set(path, twin)
            other._bytes += twin.memory()
        other._order, other.field_count = self._order.copy(), self.field_count
        return other

    def record(self, path: bytes) -> HashValue | None:
        """The fields of exactly this path; must not be changed."""
        return cast("HashValue | None", self._records.get(path))

    def set(self, path: bytes, field: bytes, value: bytes) -> bool:
        """True if the field is new."""
        record = self.record(path)
        if record is None:
            record = HashValue(self._limits)
            self._records.set(path, record)
            self._order.put(path, 0.0)
        else:
            self._bytes -= record.memory()
        old = record.get(field)
        record.set(field, value)
        self._bytes += record.memory()
        self.field_count += old is None
        return old is None

    def delete(self, path: bytes, field: bytes) -> bool:
        """Remove a field, and the path with its last one; True if it existed."""
        record = self.record(path)
        if record is None or not record.contains(field):
            return False
        self._bytes -= record.memory()
        record.delete(field)
        self.field_count -= 1
        if record.size() == 0:
            self._records.pop(path)
            self._order.remove(path)
        else:
            self._bytes += record.memory()
        return True

    def ranks(self, prefix: bytes) -> tuple[int, int]:
        """The rank of the first path that begins with `prefix`, and the rank after the last one."""
        stem = prefix.rstrip(b"\xff")
        after = stem[:-1] + bytes([stem[-1] + 1]) if stem else None
        start = self._order.count_before(prefix, inclusive=False)
        return start, self.size() if after is None else self._order.count_before(after, inclusive=False)

    def rank_after(self, path: bytes) -> int:
        return self._order.count_before(path, inclusive=True)

    def paths(self, start: int, stop: int) -> list[bytes]:
        return self._order.members(start, stop) if start < stop else []

    def prefixes_of(self, text: bytes) -> Iterator[bytes]:
        """The paths with which `text` begins, longest first.  None is between a text and the path before it."""
        while (rank := self.rank_after(text)) > 0:
            (before,) = self.paths(rank - 1, rank)
            if not text.startswith(before):
                text = text[: _common_length(text, before)]
                continue
            yield before
            if not before:
                return
            text = before[:-1]

    def records(self) -> Iterator[tuple[bytes, HashValue]]:
        """All paths in order, with their fields."""
        for start in range(0, self.size(), BATCH):
            for path in self.paths(start, min(start + BATCH, self.size())):
                yield path, cast(HashValue, self._records.get(path))

    def flat_items(self) -> Iterator[tuple[bytes, bytes]]:
        for path, record in self.records():
            for field, text in fields_of(record):
                yield flat_name(path, field), text
