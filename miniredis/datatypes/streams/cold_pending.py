"""The pending entries of a group that are on disk: *ranges* of IDs, each with one page (pending_pages.py).

An entry is either cold or in the maps of its group, never both.  A page never changes.  When one of its entries is
acknowledged, released or delivered again, the range only sets a bit that says that the row is *gone*.  So scattered
changes take little memory, and write no page.  A checkpoint *seals* the rows of the maps into new pages.

A method that needs rows may raise UnreadableValue, and has then changed nothing.
"""

from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Iterator
from heapq import heapify, heappop, heappush
from typing import Any, Final

from miniredis.datatypes.paging.stubs import Page, PageSource
from miniredis.datatypes.streams.id_maps import Row, row_batches
from miniredis.datatypes.streams.pending_pages import (
    ID_BYTES,
    MASK_BITS,
    OWNER_AT,
    TIME_AT,
    PendingBlock,
    PendingStub,
    mask_of,
    new_page,
    page_rows,
    record_of,
    row_of,
)
from miniredis.datatypes.streams.stream_ids import MAX_ID

#: The memory of a range, without the bits in `gone`.
RANGE_BYTES: Final = 300
#: Rows stay in the maps while they would fill at most 1/HOT_PART of a page.
HOT_PART: Final = 4
#: A page is written again when at most 1/SPARSE_PART of its rows is left.
SPARSE_PART: Final = 4
#: The number of consecutive rows that cost about as much to decode as one row costs to search for.
ROWS_PER_SEARCH: Final = 4
#: The number of places that a range caches of its order of idle times.  Otherwise each read of its page would sort the
#: rows again.
KEPT_PLACES: Final = 64
ANY_OWNER: Final = 0
ANY_TIME: Final = 1 << 63
_NOT_COLD: Final[tuple[int, Row]] = (0, (-1,))

#: The place of an entry in the order of idle times: its time of delivery, its rank and its ID.
type Age = tuple[int, int, int]


def age_of(row: Row, unranked: int) -> Age:
    return max(row[2], 0), row[4] if row[4] > unranked else 0, row[0]


class PendingRange:
    def __init__(self, stub: PendingStub, gone: bytes) -> None:
        self.stub = stub
        #: A bit for each row, which is set if the row is gone.  Empty while no row is gone.
        self.gone = gone
        self.count: int = stub.stored.count - int.from_bytes(gone, "little").bit_count()
        #: A lower bound for the delivery times of the rows.  It lets a search skip the page.
        self.oldest_ms: int = stub.oldest_ms
        #: A mask that includes the owners of all rows.  It lets a search skip the page.
        self.owners: int = stub.owners
        #: The number of rows that the range had when `oldest_ms` and `owners` were last exact.
        self._summarised: int = stub.stored.count
        #: The number of rows at the front of the order of idle times that are known to be gone.
        self.passed: int = 0
        #: A lower bound for the ages of the rows that are left.
        self.least_age: Age = (max(stub.oldest_ms, 0), 0, stub.stored.first_id)
        self._order: array[int] | None = None
        self._order_at: int = 0

    def index_by_age(self, block: PendingBlock, at: int, unranked: int) -> int:
        """The index of the row at this place in the order of idle times."""
        order = self._order
        if order is None or not 0 <= at - self._order_at < len(order):
            order = block.by_age(unranked)[at : at + KEPT_PLACES]
            self._order, self._order_at = order, at
        return order[at - self._order_at]

    def indexes_between(self, block: PendingBlock, start: int, end: int) -> tuple[int, int]:
        """The index of the first row with an ID from `start` to `end`, and the index after the last such row."""
        return block.index_of(start), block.count if end >= self.stub.stored.last_id else block.index_of(end + 1)

    def has(self, index: int) -> bool:
        return len(self.gone) == 0 or self.gone[index >> 3] >> (index & 7) & 1 == 0

    def indexes(self) -> list[int]:
        return [index for index in range(self.stub.stored.count) if self.has(index)]

    def gone_with(self, indexes: list[int]) -> bytes:
        gone = bytearray(self.gone or bytes((self.stub.stored.count + 7) // 8))
        for index in indexes:
            gone[index >> 3] |= 1 << (index & 7)
        return bytes(gone)

    def owned(self, owners: tuple[int, ...], lowest: int, highest: int) -> list[int]:
        """The indexes of the remaining rows whose owner is from `lowest` to `highest`.

        `owners` is the page's column of owners.
        """
        return [index for index, owner in enumerate(owners) if lowest <= owner <= highest and self.has(index)]

    def summarise(self, block: PendingBlock) -> None:
        if self._summarised != self.count:
            indexes, owners, times = self.indexes(), block.column(OWNER_AT), block.column(TIME_AT)
            self.owners = mask_of([owners[index] for index in indexes])
            self.oldest_ms, self._summarised = min([times[index] for index in indexes]), self.count


class ColdPending:
    """The cold pending entries of one group.

    The ranges ascend and do not overlap.  `owned` has the number of rows of each owner.  `key` names the stream in
    errors.
    """

    def __init__(self, ranges: list[PendingRange], owned: dict[int, int], key: bytes) -> None:
        self.ranges = ranges
        self.owned = owned
        self.key = key
        self.count: int = sum([each.count for each in ranges])
        self.memory: int = sum([RANGE_BYTES + len(each.gone) for each in ranges])
        self.paged_bytes: int = sum([each.stub.stored.size for each in ranges])
        self._prepared: dict[int, tuple[int, Row]] = {}

    def copy(self) -> ColdPending:
        return ColdPending([PendingRange(each.stub, each.gone) for each in self.ranges], self.owned.copy(), self.key)

    def count_owned(self) -> None:
        """Read all pages to correct `owned`."""
        self.owned = {}
        for each in self.ranges:
            owners = each.stub.read(self.key, keeps=False).column(OWNER_AT)
            for index in each.indexes():
                self.owned[owners[index]] = self.owned.get(owners[index], 0) + 1

    # Single entries.

    def place_of(self, entry_id: int) -> int:
        """The number of ranges that end before this ID."""
        low, high = 0, len(self.ranges)
        if high == 0 or self.ranges[-1].stub.stored.last_id < entry_id:
            return high
        while low < high:
            middle = (low + high) // 2
            if self.ranges[middle].stub.stored.last_id < entry_id:
                low = middle + 1
            else:
                high = middle
        return low

    def range_around(self, entry_id: int) -> PendingRange | None:
        place = self.place_of(entry_id)
        is_within = place < len(self.ranges) and self.ranges[place].stub.stored.first_id <= entry_id
        return self.ranges[place] if is_within else None

    def _nearest(self, around: PendingRange, entry_id: int) -> tuple[int, Row]:
        """The index and the row of the page's first entry from this ID on."""
        if entry_id in self._prepared:
            return self._prepared[entry_id]
        block = around.stub.read(self.key, keeps=True)
        index = block.index_of(entry_id)
        return index, row_of(block.record(index))

    def prepare(self, entry_ids: list[int], hot: Any) -> None:
        """Read the rows of these IDs now, so that `get` and `remove` read no page for them until the next call.

        `hot` is the group's map of the rows in memory.
        """
        self._prepared = {}
        prepared = dict.fromkeys(entry_ids, _NOT_COLD)
        for around, wanted in self._by_range(sorted([each for each in entry_ids if hot.get(each) is None])):
            block = around.stub.read(self.key, keeps=True)
            first, end = around.indexes_between(block, wanted[0], wanted[-1]) if len(wanted) > 2 else (0, block.count)
            if end - first <= ROWS_PER_SEARCH * len(wanted):
                for at, row in enumerate(block.rows(first, end)):
                    prepared[row[0]] = (first + at, row)
            else:
                for entry_id in wanted:
                    prepared[entry_id] = self._nearest(around, entry_id)
        self._prepared = prepared

    def _by_range(self, entry_ids: list[int]) -> list[tuple[PendingRange, list[int]]]:
        """Group ascending IDs by the range that spans them.  IDs outside all ranges are left out."""
        found: list[tuple[PendingRange, list[int]]] = []
        at = 0
        while at < len(entry_ids) and (place := self.place_of(entry_ids[at])) < len(self.ranges):
            stored = self.ranges[place].stub.stored
            first, at = bisect_left(entry_ids, stored.first_id, at), bisect_right(entry_ids, stored.last_id, at)
            if first < at:
                found.append((self.ranges[place], entry_ids[first:at]))
        return found

    def lacking(self, entry_ids: list[int]) -> list[int]:
        """The IDs among `entry_ids` that are not cold.  The IDs must ascend, and should be close together."""
        cold: set[int] = set()
        for around, wanted in self._by_range(entry_ids):
            block = around.stub.read(self.key, keeps=True)
            first, end = around.indexes_between(block, wanted[0], wanted[-1])
            cold.update([each for at, each in enumerate(block.ids(first, end)) if around.has(first + at)])
        return [each for each in entry_ids if each not in cold]

    def get(self, entry_id: int) -> Row | None:
        around = self.range_around(entry_id)
        if around is None:
            return None
        index, row = self._nearest(around, entry_id)
        return row if row[0] == entry_id and around.has(index) else None

    def remove(self, entry_id: int) -> bool:
        around = self.range_around(entry_id)
        if around is None:
            return False
        index, row = self._nearest(around, entry_id)
        if row[0] != entry_id or not around.has(index):
            return False
        # rare: a pending entry leaves its page
        self._shrink(around, around.gone_with([index]), row[1], 1)
        return True

    def _shrink(self, shrunk: PendingRange, gone: bytes, owner: int, count: int) -> None:
        self.memory += len(gone) - len(shrunk.gone)
        shrunk.gone = gone
        shrunk.count -= count
        self.count -= count
        self.owned[owner] -= count
        if shrunk.count == 0:
            del self.ranges[self.place_of(shrunk.stub.stored.last_id)]
            self.memory -= RANGE_BYTES + len(gone)
            self.paged_bytes -= shrunk.stub.stored.size

    # Many entries.

    def remove_owner(self, owner: int) -> None:
        changes: list[tuple[PendingRange, bytes, int]] = []
        for each in self._ranges_of([owner]):
            indexes = each.owned(each.stub.read(self.key, keeps=False).column(OWNER_AT), owner, owner)
            if indexes:
                changes.append((each, each.gone_with(indexes), len(indexes)))
        for each, gone, count in changes:
            self._shrink(each, gone, owner, count)
        self.owned.pop(owner, 0)

    def _ranges_of(self, owners: list[int]) -> list[PendingRange]:
        mask = mask_of([owner for owner in owners if self.owned.get(owner, 0) > 0])
        return [each for each in self.ranges if each.owners & mask]

    def ids_of(self, owners: list[int]) -> Iterator[dict[int, list[bytes]]]:
        """For each page, yield the IDs of the rows of each owner.  `owners` must be consecutive consumers."""
        for each in self._ranges_of(owners):
            block = each.stub.read(self.key, keeps=False)
            column, ids = block.column(OWNER_AT), block.fields(0, ID_BYTES)
            found: dict[int, list[bytes]] = {}
            for index in each.owned(column, owners[0], owners[-1]):
                found.setdefault(column[index], []).append(ids[index * ID_BYTES : (index + 1) * ID_BYTES])
            yield found

    def first_of_each(self, count: int) -> dict[int, list[Row]]:
        """The first `count` rows of each owner, in one pass over the pages."""
        missing = {owner: min(count, owned) for owner, owned in self.owned.items() if owned > 0}
        found: dict[int, list[Row]] = {owner: [] for owner in missing}
        for each in self.ranges:
            if len(missing) < MASK_BITS and not each.owners & mask_of(missing):
                continue
            block = each.stub.read(self.key, keeps=False)
            for index, owner in enumerate(block.column(OWNER_AT)):
                if owner in missing and each.has(index):
                    found[owner].append(row_of(block.record(index)))
                    if len(found[owner]) == missing[owner]:
                        del missing[owner]
        return found

    def outer_id(self, is_last: bool) -> int:
        """The lowest or the highest ID."""
        outer = self.ranges[-1 if is_last else 0]
        stored = outer.stub.stored
        if outer.has(stored.count - 1 if is_last else 0):
            return stored.last_id if is_last else stored.first_id
        return row_of(outer.stub.read(self.key, keeps=True).record(outer.indexes()[-1 if is_last else 0]))[0]

    def rows(self, start: int, end: int, count: int, owner: int, latest_ms: int, keeps: bool) -> list[Row]:
        """The first `count` rows from `start` to `end` that have this owner, and were delivered by this time."""
        found: list[Row] = []
        mask = -1 if owner == ANY_OWNER else mask_of([owner])
        count = count if owner == ANY_OWNER else min(count, self.owned.get(owner, 0))
        for place in range(self.place_of(start), len(self.ranges)):
            each, before = self.ranges[place], len(found)
            if before >= count or each.stub.stored.first_id > end:
                break
            if each.oldest_ms > latest_ms or not each.owners & mask:
                continue
            block = each.stub.read(self.key, keeps)
            owners = None if owner == ANY_OWNER else block.column(OWNER_AT)
            times = None if latest_ms == ANY_TIME else block.column(TIME_AT)
            first, after = each.indexes_between(block, start, end)
            for index in range(first, after):
                is_wanted = (owners is None or owners[index] == owner) and (times is None or times[index] <= latest_ms)
                if is_wanted and each.has(index):
                    found.append(row_of(block.record(index)))
                    if len(found) == count:
                        break
            if len(found) == before and (owners is not None or times is not None):
                each.summarise(block)
        return found

    def by_age(self, latest_ms: int, unranked: int) -> Iterator[Row]:
        """Yield the rows delivered by `latest_ms`, longest idle first.  The caller may remove each row that it got."""
        ranges = [each for each in self.ranges if each.least_age[0] <= latest_ms]
        heap = [(each.least_age, place, each.passed) for place, each in enumerate(ranges)]
        heapify(heap)
        while heap:
            bound, place, at = heappop(heap)
            each = ranges[place]
            block = each.stub.read(self.key, keeps=True)
            is_front = at == each.passed
            while at < block.count and not each.has(each.index_by_age(block, at, unranked)):
                at += 1
            if at == block.count:
                continue
            row = row_of(block.record(each.index_by_age(block, at, unranked)))
            bound = age_of(row, unranked)
            if is_front:
                each.passed, each.least_age = at, bound
            if bound[0] > latest_ms:
                continue
            if not heap or bound <= heap[0][0]:
                yield row
                at += 1
            heappush(heap, (bound, place, at))


class Sealing:
    """Makes new ranges from the cold rows of a group and those of its map, and changes neither.

    A *span* is a range with the IDs between it and the range before.  The last span has the IDs after all ranges.
    """

    def __init__(self, cold: ColdPending, rows: Any, source: PageSource) -> None:
        self._old = cold.ranges
        self._rows: Any = rows
        self._source = source
        self._records: list[bytes] = []
        #: Whether any span had to be sealed.  The next three fields are the results, and are valid only if so.
        self.is_due = False
        #: The ranges after sealing.
        self.ranges: list[PendingRange] = []
        #: Owner -> the number of its cold rows after sealing.
        self.owned: dict[int, int] = cold.owned.copy()
        #: The rows that stay in the map.
        self.kept: list[Row] = []

    def _batches(self, span: int) -> Iterator[list[Row]]:
        start = 0 if span == 0 else self._old[span - 1].stub.stored.last_id + 1
        return row_batches(self._rows, start, self._old[span].stub.stored.last_id if span < len(self._old) else MAX_ID)

    def steps(self) -> Iterator[Page | None]:
        """Seal in steps.  Yields each new page, and None for other steps."""
        room, old = page_rows() // HOT_PART, self._old
        counts = [0] * (len(old) + 1)
        for span in range(len(counts)):
            for batch in self._batches(span):
                counts[span] += len([row for row in batch if row[1] != 0])
                if counts[span] > room:
                    break
                yield None
        due = {place for place, each in enumerate(old) if each.count * SPARSE_PART <= each.stub.stored.count}
        for span in sorted(range(len(counts)), key=counts.__getitem__):
            room -= counts[span]
            if room < 0:
                due.add(span)
        self.is_due = len(due) > 0
        for span in range(len(counts) if due else 0):
            is_small = span < len(old) and 2 * old[span].count <= page_rows()
            yield from self._take(span, span in due or (is_small and (span + 1 in due or len(self._records) > 0)))
        yield from self._flush()

    def _take(self, span: int, is_due: bool) -> Iterator[Page | None]:
        cold: list[bytes] = []
        if span < len(self._old):
            each = self._old[span]
            block = each.stub.read_if_possible(keeps=False) if is_due else None
            if block is None:  # damage must not stop a checkpoint
                is_due = False
                yield from self._flush()
                self.ranges.append(each)
            else:
                # rare: a page of pending entries is written again
                cold = [record for index, record in enumerate(block.records()) if each.has(index)]
                cold.reverse()
        for batch in self._batches(span):
            for row in batch:
                if is_due and row[1] != 0:
                    new = record_of(row)
                    while cold and cold[-1] < new:
                        self._records.append(cold.pop())
                    self._records.append(new)
                    self.owned[row[1]] = self.owned.get(row[1], 0) + 1
                else:
                    self.kept.append(row)
            yield from self._full_pages()
        if is_due:
            self._records += cold[::-1]
            yield from self._full_pages()

    def _full_pages(self) -> Iterator[Page | None]:
        while len(self._records) >= 2 * page_rows():
            yield self._page(page_rows())
        yield None

    def _flush(self) -> Iterator[Page | None]:
        if len(self._records) > page_rows():
            yield self._page(len(self._records) // 2)
        if self._records:
            yield self._page(len(self._records))

    def _page(self, count: int) -> Page:
        stub = new_page(b"".join(self._records[:count]), self._source)
        self._records = self._records[count:]
        self.ranges.append(PendingRange(stub, b""))
        return stub.stored.page
