"""Expiries that differ from those in the records of their values, so that EXPIRE neither reads nor writes a value.

A checkpoint writes a *retiming* for such a key: a record PEXPIREAT or PERSIST.  It is dead when the key gets any later
record.  A merge that copies the value gives the copy that expiry, so retimings are waste.
"""

from collections.abc import Iterator
from typing import Final, cast

from miniredis.datatypes.records import ADDRESS_BYTES
from miniredis.datatypes.table import Table
from miniredis.keyspace.segments.key_list import FIRST_KIND, Entry
from miniredis.keyspace.segments.segment import LOCATION, Segment, record_of, slot_of

_TIME_BYTES: Final = 8
STEP_KEYS: Final = 1024


def _packed(at_ms: int) -> bytes:
    return (0 if at_ms < 0 else max(at_ms, 1)).to_bytes(_TIME_BYTES, "little")


class Expiries:
    """The unsaved expiries and the retimings of one table."""

    def __init__(self, all_segments: dict[int, Segment]) -> None:
        self._all_segments = all_segments
        #: Cold or warm key -> the expiry that no record has yet.
        self.unsaved = Table()
        #: Key -> the address of its retiming without the location, followed by the expiry.
        self.recorded = Table()
        #: What these retimings take on disk.
        self.recorded_bytes: int = 0

    def is_empty(self) -> bool:
        return self.unsaved.size() == 0 and self.recorded.size() == 0

    def copy(self) -> Expiries:
        twin = Expiries(self._all_segments)
        twin.unsaved, twin.recorded = self.unsaved.copy(), self.recorded.copy()
        return twin

    def note(self, key: bytes, at_ms: int) -> None:
        self.unsaved.set(key, _packed(at_ms))

    def update(self, entry: Entry) -> None:
        """Give the entry of a value the present expiry of its key."""
        set_expiry(entry, self.unsaved.peek(entry.key) or self.recorded.peek(entry.key))

    def adopt(self, entry: Entry, segment: Segment, address: bytes, is_merge: bool) -> None:
        key, time = entry.key, _packed(entry.expiry_ms)
        if not self.bury(key) and is_merge:  # the same merge has copied the value
            segment.bury(address)
            return
        segment.states[record_of(address)] = FIRST_KIND + address[LOCATION]
        self.recorded_bytes += int(segment.overhead)
        self.recorded.set(key, address[:LOCATION] + time)
        if self.unsaved.peek(key) == time:
            self.unsaved.discard(key)

    def bury(self, key: bytes) -> bool:
        """Mark the retiming of a key as dead, because the key has a later record.  Returns whether it had one."""
        found = self.recorded.pop(key) if self.recorded.size() > 0 else None
        if isinstance(found, bytes):
            segment = self._all_segments[slot_of(found)]
            segment.bury(found[:LOCATION].ljust(ADDRESS_BYTES, b"\0"))
            self.recorded_bytes -= int(segment.overhead)
        return found is not None

    def _order(self, address: bytes) -> int:
        return self._all_segments[slot_of(address)].file.number << 16 | int(record_of(address))

    def end_load(self, table: Table) -> Iterator[None]:
        """Bury the retimings that later records have replaced."""
        cursor = -1
        while cursor != 0:
            cursor, keys = self.recorded.scan(max(cursor, 0), STEP_KEYS)
            for key in keys:
                address = table.address(key)
                if address is None or self._order(address) > self._order(cast(bytes, self.recorded.peek(key))):
                    self.bury(key)
            yield


def set_expiry(entry: Entry, found: object) -> None:
    """Give the entry the expiry in `found`, which is a value of `Expiries.unsaved` or `Expiries.recorded`, or None."""
    if isinstance(found, bytes):
        entry.set_expiry(int.from_bytes(found[-_TIME_BYTES:], "little") or -1)
