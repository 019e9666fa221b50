"""Segments that are written and merged together: those of one table (backing.py), or those of all pages."""

from collections.abc import Iterator

from miniredis.datatypes.table import Backing, Table
from miniredis.formats.registry import ValueRegistry
from miniredis.keyspace.segments.key_list import Entry, KeyList
from miniredis.keyspace.segments.segment import Segment, slot_of


class SegmentSet(Backing):
    def __init__(self, all_segments: dict[int, Segment], registry: ValueRegistry, database: int) -> None:
        super().__init__()
        self._all_segments = all_segments
        self.registry = registry
        #: The database number in the SELECT of these segments.  After SWAPDB the table is in another database.
        self.database = database
        self.segments: list[Segment] = []

    def segment_of(self, address: bytes) -> Segment:
        return self._all_segments[slot_of(address)]

    def remove(self, merged: list[Segment]) -> None:
        """Retire the segments whose needed records a merge has copied."""
        for segment in merged:
            segment.is_replaced = True
        self.segments = [each for each in self.segments if not each.is_replaced]

    def address_of(self, table: Table, key: bytes) -> bytes:
        """The address of the last record with a value of this key; empty if it has none."""
        return b""

    def adopt(self, table: Table, segment: Segment, keys: KeyList, is_merge: bool, cools: bool) -> Iterator[None]:
        """Begin to use a segment that was just written.  The caller must run the iterator to its end."""
        raise NotImplementedError

    def retimed_bytes(self) -> int:
        """The bytes of the retimings that are not dead; see expiries.py."""
        return 0

    def before_copy(self, entry: Entry) -> None:
        """Called before a merge copies a record.  An override may still change the entry."""

    def write_again(self, key: bytes) -> None:
        """Make the next checkpoint write the whole value of a key, if the value is in memory."""
