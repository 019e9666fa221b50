"""Counts the keys under a prefix by folder, in bounded memory.  A folder is a part of a name up to the next ":".

Every count is exact, even if each key has a folder of its own, because a folder is counted from its first key on or
not at all.  Two tables keep folders:

- The first folders and keys in the order of names.  When there are too many, the later half is dropped, and no name
  after the last kept one enters again.
- The first folders that were met.  A scan meets keys in random order, so a large folder is almost surely among them,
  wherever its name sorts: with MAX_MET of 5,000, a folder with 1 of 500 keys is missed once in 20,000 scans.
"""

import re
from dataclasses import dataclass
from heapq import heappush, heappushpop, nlargest
from operator import attrgetter
from typing import Final

SEPARATOR: Final = b":"
#: The most entries that can be listed in the order of names.
MAX_LISTED: Final = 1000
MAX_MET: Final = 5000
#: How many large folders are listed although their names come later.
MAX_LARGE_FOLDERS: Final = 50
#: A large folder has more than MIN_LARGE keys, and more than 1 of LARGE_SHARE of all.
MIN_LARGE: Final = 20
LARGE_SHARE: Final = 500
MAX_LARGEST_KEYS: Final = 20
#: Only so many bytes of a name decide its place in the order.
ORDERED_BYTES: Final = 200
NUMBER: Final = re.compile(rb"\d+")


@dataclass(slots=True)
class Entry:
    """A folder, whose name ends with the separator, or a key.  Names are relative to the prefix."""

    name: bytes
    order: bytes
    first_key: bytes
    keys: int = 0
    size: int = 0


def order_of(name: bytes) -> bytes:
    """A sort key that ignores case and compares numbers by value: user9 before user10."""
    return NUMBER.sub(_with_length, name[:ORDERED_BYTES].lower()) + b"\0" + name


def _with_length(number: re.Match[bytes]) -> bytes:
    digits = number[0].lstrip(b"0")
    return b"0%c%s" % (len(digits), digits)


class Folders:
    """The contents of one folder.  Without `is_nested`, all keys are listed by their whole rest of the name."""

    def __init__(self, prefix: bytes, *, is_nested: bool = True) -> None:
        self.prefix = prefix
        self.keys = 0
        self.size = 0
        self._is_nested = is_nested
        self._first: dict[bytes, Entry] = {}
        #: The order of the last kept name, once later ones were dropped.
        self._end: bytes | None = None
        self._met: dict[bytes, Entry] = {}
        self._largest: list[tuple[int, bytes]] = []  # a heap

    def add(self, key: bytes, size: int) -> None:
        """Count a key with the prefix; `size` is 0 if it is not known."""
        self.keys += 1
        self.size += size
        if size and len(self._largest) < MAX_LARGEST_KEYS:
            heappush(self._largest, (size, key))
        elif size and size > self._largest[0][0]:
            heappushpop(self._largest, (size, key))
        start = len(self.prefix)
        end = key.find(SEPARATOR, start) + 1 if self._is_nested else 0
        name = key[start:end] if end else key[start:]
        entry = self._met.get(name) or self._first.get(name)
        if entry is None:
            entry = Entry(name, order_of(name), key)
            if end and len(self._met) < MAX_MET:
                self._met[name] = entry
            if self._end is None or entry.order < self._end:
                self._keep(entry)
        entry.keys += 1
        entry.size += size

    def _keep(self, entry: Entry) -> None:
        self._first[entry.name] = entry
        if len(self._first) >= 2 * MAX_LISTED:
            kept = self._in_order()[:MAX_LISTED]
            self._first = {each.name: each for each in kept}
            self._end = kept[-1].order

    def _in_order(self) -> list[Entry]:
        return sorted(self._first.values(), key=attrgetter("order"))

    def listed(self, most: int) -> list[Entry]:
        """The first `most` entries by name, followed by the large folders among the others."""
        first = self._in_order()[: min(most, MAX_LISTED)]
        least = max(self.keys // LARGE_SHARE, MIN_LARGE)
        later = [each for each in self._met.values() if each.keys > least and each.order > first[-1].order]
        return first + sorted(nlargest(MAX_LARGE_FOLDERS, later, key=attrgetter("keys")), key=attrgetter("order"))

    def largest(self) -> list[tuple[int, bytes]]:
        """The sizes and names of the largest keys, the largest first."""
        return sorted(self._largest, key=lambda each: (-each[0], each[1]))
