"""The reply of XREAD and XREADGROUP, which may have limits for all keys together."""

from __future__ import annotations

from typing import Final

from mypy_extensions import mypyc_attr

from miniredis.datatypes.streams.stream_blocks import StreamEntry
from miniredis.datatypes.streams.stream_ids import format_id
from miniredis.resp.replies import NULL_ARRAY, MapReply

#: More entries than any stream has, and small enough for compiled code to compute without objects.
UNLIMITED: Final = 1 << 60


@mypyc_attr(acyclic=True, free_list_len=1)
class ReadReply:
    """Collects entries: up to `count` for each key, and up to `most` (0: no limit) and about `most_bytes` in total.

    Call `begin` for a key, add its entries, then call `end`.  The first entry is always included, however large it is.
    """

    def __init__(self, resp: int, count: int, most: int, most_bytes: int) -> None:
        self._resp: int = resp
        self._count: int = count if count > 0 else UNLIMITED
        self._left: int = most if most > 0 else UNLIMITED
        self._most_bytes: int = most_bytes
        self._bytes: int = 0
        self._is_begun: bool = False  # the reply has an entry
        self._flat: list[object] = []  # keys, each followed by its entries
        self._key: bytes = b""
        self._entries: list[object] = []

    def is_full(self) -> bool:
        """Whether no more entries may be added, for any key."""
        return self._left == 0 or (0 < self._most_bytes <= self._bytes and self._is_begun)

    def room(self) -> int:
        """The number of entries that this key may still get, as far as it is known before their sizes are."""
        return 0 if self.is_full() else min(self._count - len(self._entries), self._left)

    def begin(self, key: bytes) -> None:
        """Begin the entries of a key."""
        self._key = key
        self._entries = []
        if self._most_bytes > 0:
            self._bytes += bulk_bytes(len(key)) + (4 if self._resp == 2 else 0)

    def add(self, entries: list[StreamEntry], with_deliveries: bool) -> list[StreamEntry]:
        """Add new entries until a limit is reached; returns those that were added.

        `with_deliveries`: add an idle time and a delivery count of 0, because claimed entries in the same reply have
        both.
        """
        if self._most_bytes == 0:
            for entry in entries:
                self._entries.append(entry_reply(entry, with_deliveries))
            self._left -= len(entries)
            self._is_begun = self._is_begun or len(entries) > 0
            return entries
        added: list[StreamEntry] = []
        for entry in entries:
            if self.is_full():
                break
            self._append(entry_reply(entry, with_deliveries), entry_bytes(entry) + (8 if with_deliveries else 0))
            added.append(entry)
        return added

    def add_claimed(self, entry: StreamEntry, idle_ms: int, deliveries: int) -> None:
        """Add a claimed entry with its idle time and delivery count."""
        size = entry_bytes(entry) + len(b":%d\r\n:%d\r\n" % (idle_ms, deliveries)) if self._most_bytes > 0 else 0
        self._append([format_id(entry.id), entry.items, idle_ms, deliveries], size)

    def add_missing(self, entry_id: int) -> None:
        """Add a pending entry that was deleted from the stream."""
        self._append([format_id(entry_id), NULL_ARRAY], 4 + bulk_bytes(len(format_id(entry_id))) + 5)

    def _append(self, entry: list[object], size: int) -> None:
        self._entries.append(entry)
        self._left -= 1
        self._bytes += size
        self._is_begun = True

    def end(self, shows_nothing: bool) -> None:
        """End the entries of a key; `shows_nothing`: include the key even without entries."""
        if self._entries or shows_nothing:
            self._flat.append(self._key)
            self._flat.append(self._entries)
            self._bytes += array_bytes(len(self._entries)) if self._most_bytes > 0 else 0
        elif self._most_bytes > 0:
            self._bytes -= bulk_bytes(len(self._key)) + (4 if self._resp == 2 else 0)

    def finish(self) -> object:
        """The whole reply: a map, in RESP2 an array of pairs; None if it contains no key."""
        flat = self._flat
        if not flat:
            return None
        if self._resp == 3:
            return MapReply(flat)
        pairs: list[object] = []
        for index in range(0, len(flat), 2):
            pairs.append([flat[index], flat[index + 1]])
        return pairs


def entry_reply(entry: StreamEntry, with_deliveries: bool) -> list[object]:
    if with_deliveries:
        return [format_id(entry.id), entry.items, 0, 0]
    return [format_id(entry.id), entry.items]


def array_bytes(count: int) -> int:
    """The encoded size of an array header."""
    return len(str(count)) + 3


def bulk_bytes(length: int) -> int:
    """The encoded size of a bulk string of this length."""
    return len(str(length)) + length + 5


def entry_bytes(entry: StreamEntry) -> int:
    """The encoded size of an entry: an array of its ID and its fields and values."""
    size = 4 + bulk_bytes(len(format_id(entry.id))) + array_bytes(len(entry.items))
    for item in entry.items:
        size += bulk_bytes(len(item))
    return size
