"""Distributes the records of a checkpoint or a merge over new segments, whose text waits here for the disk."""

from collections.abc import Iterator
from typing import Final

from miniredis.datatypes.table import Table
from miniredis.keyspace.segments.key_list import Entry
from miniredis.keyspace.segments.segment_set import SegmentSet
from miniredis.keyspace.segments.text import SegmentText

#: A segment is complete at 1/SEGMENTS of the size of the data, but within the two bounds below.
SEGMENTS: Final = 128
MIN_SEGMENT_BYTES: int = 4 << 20
MAX_SEGMENT_BYTES: Final = 64 << 20


def segment_bytes(data_bytes: int) -> int:
    return min(max(data_bytes // SEGMENTS, MIN_SEGMENT_BYTES), MAX_SEGMENT_BYTES)


class NewSegment:
    def __init__(self, table: Table, backing: SegmentSet) -> None:
        self.table = table
        self.backing = backing
        self.text = SegmentText(backing.database)
        #: The encoded key list.  Empty until the text is complete.
        self.key_list: bytes = b""


class Output:
    """The new segments of one checkpoint or merge.  `size` is the number of bytes at which a segment is complete."""

    def __init__(self, size: int) -> None:
        self._size = size
        self._open: dict[SegmentSet, NewSegment] = {}
        #: The segments with text that `take` has not returned yet, oldest first.
        self._unwritten: list[NewSegment] = []
        #: The bytes that were added since the last `take`.
        self.waiting: int = 0

    def add(self, table: Table, backing: SegmentSet, entry: Entry, value: list[bytes]) -> None:
        """Add a record.  A value that fills a segment gets a segment of its own, so that no merge has to move it."""
        if entry.size >= self._size and backing in self._open:
            self._complete(backing)
        segment = self._open.get(backing)
        if segment is None:
            segment = self._open[backing] = NewSegment(table, backing)
            self._unwritten.append(segment)
        text = segment.text
        before = text.size
        text.add(entry, value)
        self._note_growth(backing, text, int(before))

    def add_strings(
        self, table: Table, backing: SegmentSet, keys: list[bytes], longest: int, stamp_flag: int
    ) -> list[bytes]:
        """Let the table encode its short strings among these keys; return the other keys.  Begins no segment."""
        others: list[bytes] = []
        while keys and backing in self._open:
            text = self._open[backing].text
            before, count = int(text.size), text.records_left()
            others += text.add_strings(table, keys[:count], longest, self._size - before, stamp_flag)
            self._note_growth(backing, text, before)
            keys = keys[count:]
        return others + keys

    def _note_growth(self, backing: SegmentSet, text: SegmentText, before: int) -> None:
        self.waiting += int(text.size) - before
        if text.size >= self._size or text.keys.is_full():
            self._complete(backing)

    def add_page(self, table: Table, backing: SegmentSet, entry: Entry, pieces: Iterator[bytes]) -> Iterator[None]:
        """Add the record of a page.  A page that fills a segment is added in steps, so it is never whole in memory."""
        if entry.size < self._size:
            self.add(table, backing, entry, list(pieces))
            return
        segment = NewSegment(table, backing)
        self._unwritten.append(segment)
        before = segment.text.size
        for _ in segment.text.add_long_page(entry, pieces):
            self.waiting += int(segment.text.size - before)
            before = segment.text.size
            yield
        segment.key_list = segment.text.finish()

    def _complete(self, backing: SegmentSet) -> None:
        segment = self._open.pop(backing)
        segment.key_list = segment.text.finish()

    def finish(self) -> None:
        for backing in list(self._open):
            self._complete(backing)

    def take(self) -> list[tuple[NewSegment, list[bytes], bytes]]:
        """Return each unwritten segment with its new text, and with its key list if the segment is complete."""
        found = [(each, each.text.output, each.key_list) for each in self._unwritten]
        for each in self._unwritten:
            each.text.output = []
        self._unwritten = [each for each in self._unwritten if not each.key_list]
        self.waiting = 0
        return found
