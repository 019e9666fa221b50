"""Consumer groups of a stream, with the entries that were delivered to consumers but not acknowledged.

A pending entry is in two maps ordered by ID (id_maps.py).  That of its group has its row, and that of its consumer only
its ID.  An entry released by XNACK has no consumer; such entries are kept in the order in which they were released.  A
third map, ordered by the time of the last delivery, is built when a client first asks for entries by idle time.
Lookup, insertion and removal in a map: O(log n); ranges: O(log n + m).

With hot-memory, most entries of a long list are *cold* instead (cold_pending.py).  Each method that needs entries may
then raise UnreadableValue, and has changed nothing.  A command that changes several entries calls `prepare` first.
"""

from collections import OrderedDict
from collections.abc import Callable, Iterator
from heapq import merge
from operator import attrgetter
from typing import Any, Final

from miniredis.datatypes.paging.stubs import Page, PageSource
from miniredis.datatypes.streams.cold_pending import ANY_OWNER, ANY_TIME, Age, ColdPending, Sealing, age_of
from miniredis.datatypes.streams.id_maps import (
    BATCH,
    IS_COMPACT,
    IdMap,
    Row,
    id_map_growth,
    id_map_put,
    id_map_remove,
    row_batches,
)
from miniredis.datatypes.streams.pending_pages import page_rows
from miniredis.datatypes.streams.stream_entries import signed
from miniredis.datatypes.streams.stream_ids import MAX_ID, SEQ_BITS, SEQ_MAX, make_id

UNKNOWN_READ: Final = -1
MAX_DELIVERIES: Final = (1 << 63) - 1
AGE_BITS: Final = 64
#: The number of idle entries in one lookup.
IDLE_BATCH: Final = 64

#: The indexes in the row of a pending entry.  The owner is the number of a consumer, or 0.  The rank keeps deliveries
#: of the same millisecond in order; it is 0 unless the entry is in the map ordered by time.
OWNER: Final = 0
DELIVERED_MS: Final = 1
DELIVERIES: Final = 2
RANK: Final = 3
NO_ROW: Final[Row] = ()

#: The memory of a group, without what its maps report.
GROUP_BYTES: Final[int] = 1000 if IS_COMPACT else 700
#: The memory of a consumer, without its name and what its map reports.
CONSUMER_BYTES: Final[int] = 440 if IS_COMPACT else 600
#: The further memory of a released entry.
RELEASED_BYTES: Final = 200


class PendingLoader:
    """Takes the rows of a long pending list from an RDB file in place of its group; see formats/codecs/long_pending.py.

    The methods are called in this order, and may raise FormatError.
    """

    def add(self, entry_id: int, delivered_ms: int, deliveries: int) -> None:
        """Add the row of a pending entry.  The IDs must ascend."""
        raise NotImplementedError

    def end_rows(self) -> None:
        """Called after the last row was added."""

    def give(self, entry_id: bytes, owner: int) -> None:
        raise NotImplementedError

    def join(self, group: ConsumerGroup) -> Iterator[bool]:
        """Pass the rows on to the group, and yield True after each step."""
        return iter(())

    def release(self, entry_id: int) -> bool:
        """Release an entry that the group does not have in memory; False if it is surely not pending."""
        return False

    def is_consistent(self) -> bool:
        return True


class Tally:
    """The memory of all groups of a stream, so that measuring the stream need not visit each group."""

    def __init__(self) -> None:
        self.bytes: int = 0
        #: The bytes of the groups' pages of pending entries.
        self.paged_bytes: int = 0
        #: Makes the loader for a long pending list.  Set only while the stream is being loaded, and only if such lists
        #: must not stay in memory.
        self.new_loader: Callable[[], PendingLoader] | None = None


class Pending:
    """A copy of a pending entry, with the time of its last delivery and the number of deliveries.

    `consumer` is None after XNACK released the entry.  `age_key` is its key in the map ordered by time.
    """

    def __init__(self, entry_id: int, consumer: Consumer | None, delivered_ms: int, deliveries: int, rank: int) -> None:
        self.id: Final[int] = entry_id
        self.consumer: Final[Consumer | None] = consumer
        self.delivered_ms: Final[int] = delivered_ms
        self.deliveries: int = deliveries
        self.age_key: Final[int] = _age_key(delivered_ms, rank) if rank > 0 else 0

    def count_delivery(self) -> None:
        """Count one more delivery."""
        if self.deliveries < MAX_DELIVERIES:
            self.deliveries += 1


def _age_key(delivered_ms: int, rank: int) -> int:
    return max(delivered_ms, 0) << AGE_BITS | rank


def _halves(entry_id: int) -> Row:
    return signed(entry_id >> SEQ_BITS), signed(entry_id)


class PendingMap:
    """A view of pending entries.

    `ids` is the map with their IDs, `rows` the map with their rows; it may be the same.
    """

    def __init__(self, ids: Any, rows: Any, owners: dict[int, Consumer]) -> None:
        self._ids: Any = ids
        self._rows: Any = rows
        self._owners = owners

    def size(self) -> int:
        return int(self._ids.size())

    def get(self, entry_id: int) -> Pending | None:
        return None if self._ids.get(entry_id) is None else self._read(entry_id)

    def _read(self, entry_id: int) -> Pending:
        row: Row = self._rows.get(entry_id)
        return Pending(entry_id, self._owners.get(row[OWNER]), row[DELIVERED_MS], row[DELIVERIES], row[RANK])

    def first_id(self) -> int:
        """The lowest ID; the map must not be empty."""
        return self.ids(0, MAX_ID, 1)[0]

    def last_id(self) -> int:
        return int(self._ids.last())

    def ids(self, start: int, end: int, count: int) -> list[int]:
        """The first `count` IDs from `start` to `end`."""
        return [] if start > end else [row[0] for row in self._ids.range(start, end, count)]

    def range(self, start: int, end: int, count: int) -> list[Pending]:
        return [self._read(entry_id) for entry_id in self.ids(start, end, count)]

    def idle_range(self, start: int, end: int, count: int, latest_ms: int) -> list[Pending]:
        """Like `range`, but only the entries that were released, or last delivered by `latest_ms`."""
        rows: list[Row] = [] if start > end else self._ids.range(start, end, count, self._rows, latest_ms)
        return [self._read(row[0]) for row in rows]

    def all(self) -> list[Pending]:
        return self.range(0, MAX_ID, self.size())

    def batches(self) -> Iterator[list[Row]]:
        """Yield all rows of the map of IDs in batches.  Each row has its ID in front."""
        return row_batches(self._ids, 0, MAX_ID)

    def entry_for(self, row: Row) -> Pending:
        """The pending entry for a row that has its ID in front."""
        return Pending(row[0], self._owners.get(row[1]), row[2], row[3], row[4])


class PagedPendingMap(PendingMap):
    """A PendingMap that also reads the cold entries of one owner, or of ANY_OWNER."""

    def __init__(self, ids: Any, rows: Any, owners: dict[int, Consumer], cold: ColdPending, owner: int) -> None:
        super().__init__(ids, rows, owners)
        self._cold = cold
        self._owner = owner

    def size(self) -> int:
        return super().size() + (self._cold.count if self._owner == ANY_OWNER else self._cold.owned.get(self._owner, 0))

    def get(self, entry_id: int) -> Pending | None:
        if self._rows.get(entry_id) is not None:
            return super().get(entry_id)
        row = self._cold.get(entry_id)
        return self.entry_for(row) if row is not None and self._owner in (ANY_OWNER, row[1]) else None

    def first_id(self) -> int:
        assert self._owner == ANY_OWNER
        return min([self._cold.outer_id(is_last=False), *super().ids(0, MAX_ID, 1)])

    def last_id(self) -> int:
        assert self._owner == ANY_OWNER
        return max(self._cold.outer_id(is_last=True), super().last_id())

    def _select(self, start: int, end: int, count: int, latest_ms: int, keeps: bool) -> list[Row]:
        if start > end or count == 0:
            return []
        found: list[Row] = self._ids.range(start, end, count, self._rows, min(latest_ms, ANY_TIME - 1))
        if self._owner != ANY_OWNER:
            found = [row + self._rows.get(row[0]) for row in found]
        end = found[-1][0] if len(found) == count else end
        found += self._cold.rows(start, end, count, self._owner, latest_ms, keeps)
        return sorted(found)[: min(count, len(found))]

    def ids(self, start: int, end: int, count: int) -> list[int]:
        return [pending.id for pending in self.range(start, end, count)]

    def range(self, start: int, end: int, count: int) -> list[Pending]:
        return self.idle_range(start, end, count, ANY_TIME)

    def idle_range(self, start: int, end: int, count: int, latest_ms: int) -> list[Pending]:
        return [self.entry_for(row) for row in self._select(start, end, count, latest_ms, keeps=True)]

    def all(self) -> list[Pending]:
        return [self.entry_for(row) for batch in self.batches() for row in batch]

    def batches(self) -> Iterator[list[Row]]:
        start, ranges = 0, self._cold.ranges
        while start <= MAX_ID:
            place = self._cold.place_of(start)
            end = ranges[place].stub.stored.last_id if place < len(ranges) else MAX_ID
            batch = self._select(start, end, BATCH, ANY_TIME, keeps=False)
            start = (batch[-1][0] if len(batch) == BATCH else end) + 1
            if batch:
                yield batch


class Consumer:
    """A consumer.  `seen_ms` is its last attempt to read; `active_ms` its last successful one, or -1."""

    def __init__(self, name: bytes, now_ms: int, number: int, rows: Any) -> None:
        self.name: bytes = name
        self.seen_ms: int = now_ms
        self.active_ms: int = -1
        self.number: int = number
        self._cold: ColdPending | None = None
        self.ids: Any = IdMap(0)
        self._rows: Any = rows

    @property
    def pending(self) -> PendingMap:
        if self._cold is not None:
            return PagedPendingMap(self.ids, self._rows, {self.number: self}, self._cold, self.number)
        return PendingMap(self.ids, self._rows, {self.number: self})  # not stored: that would be a reference cycle


class ConsumerGroup:
    """`last_id` is the last ID delivered, `entries_read` the number of entries delivered, or UNKNOWN_READ."""

    def __init__(self, last_id: int, entries_read: int) -> None:
        self.last_id: int = last_id
        self.entries_read: int = entries_read
        self.consumers: dict[bytes, Consumer] = {}
        self._owners: dict[int, Consumer] = {}
        self._last_owner: int = 0
        self._rows: Any = IdMap(4)
        self.pending: PendingMap = PendingMap(self._rows, self._rows, self._owners)
        #: Pending entries without a consumer, by ID, in the order in which they were released.
        self.released: OrderedDict[int, Pending] = OrderedDict()
        self._by_age: Any = None  # age key -> the halves of the ID
        self.last_rank: int = 0
        #: The last rank that was given when the map ordered by time was built.  Ranks up to it say nothing about the
        #: order of deliveries, so the IDs decide among such entries.
        self._unranked: int = 0
        #: The pending entries on disk; None if there are none.
        self.cold: ColdPending | None = None
        self._bytes: int = GROUP_BYTES
        #: The tally of the stream, to which each change of `memory` is added.
        self.tally: Tally | None = None

    def memory(self) -> int:
        return self._bytes

    def _grow(self, size: int) -> None:
        self._bytes += size
        tally = self.tally
        if tally is not None:
            tally.bytes += size

    def consumer(self, name: bytes, now_ms: int) -> Consumer:
        """Return the consumer with this name; create it if it does not exist."""
        consumer = self.consumers.get(name)
        if consumer is None:
            self._last_owner += 1
            consumer = Consumer(name, now_ms, self._last_owner, self._rows)
            consumer._cold = self.cold
            self.consumers[name] = consumer
            self._owners[consumer.number] = consumer
            self._grow(CONSUMER_BYTES + len(name))
        return consumer

    def consumer_names(self) -> list[bytes]:
        """Names in the order in which Redis lists them."""
        return sorted(self.consumers)

    def remove_consumer(self, name: bytes) -> int:
        """Remove a consumer and its pending entries; return the number of entries, or -1 if it does not exist."""
        consumer = self.consumers.get(name)
        if consumer is None:
            return -1
        count = consumer.pending.size()
        cold = self.cold
        if cold is not None:
            memory, paged_bytes = cold.memory, cold.paged_bytes
            cold.remove_owner(consumer.number)
            self._note_shrunk(cold, memory, paged_bytes)
        del self.consumers[name]
        for batch in row_batches(consumer.ids, 0, MAX_ID):
            for row in batch:
                self.acknowledge(row[0])
        del self._owners[consumer.number]
        self._grow(-CONSUMER_BYTES - len(name))
        return count

    def give(self, entry_id: int, consumer: Consumer, delivered_ms: int, deliveries: int) -> None:
        """Make the entry pending for this consumer, even if another one had it."""
        if self.cold is not None:
            self._remove_cold(self.cold, entry_id)
        rank = 0 if self._by_age is None else self._note_age(entry_id, delivered_ms)
        self._store(entry_id, consumer.number, delivered_ms, deliveries, rank)
        id_map_put(consumer.ids, entry_id, NO_ROW)
        self._grow(id_map_growth(self._rows) + id_map_growth(consumer.ids))

    def give_again(self, pending: Pending, delivered_ms: int) -> None:
        """Record that the entry was delivered to its consumer once more."""
        assert pending.consumer is not None
        pending.count_delivery()
        self.give(pending.id, pending.consumer, delivered_ms, pending.deliveries)

    def release(self, entry_id: int, deliveries: int) -> None:
        """Remove the entry from its consumer, if any; the next consumer that claims entries gets it."""
        if self.cold is not None:
            self._remove_cold(self.cold, entry_id)
        self._store(entry_id, 0, 0, deliveries, 0)
        self.released[entry_id] = Pending(entry_id, None, 0, deliveries, 0)
        self._grow(id_map_growth(self._rows) + RELEASED_BYTES)

    def acknowledge(self, entry_id: int) -> bool:
        """Remove an entry from the pending ones; False if it was not pending."""
        old = id_map_remove(self._rows, entry_id)
        if old is None:
            return self.cold is not None and self._remove_cold(self.cold, entry_id)
        self._take_from_owner(entry_id, old)
        self._grow(id_map_growth(self._rows))
        return True

    def _store(self, entry_id: int, owner: int, delivered_ms: int, deliveries: int, rank: int) -> None:
        old = id_map_put(self._rows, entry_id, (owner, delivered_ms, deliveries, rank))
        if old is not None:
            self._take_from_owner(entry_id, old)

    def _take_from_owner(self, entry_id: int, row: Row) -> None:
        if row[OWNER] != 0:
            owned = self._owners[row[OWNER]].ids
            id_map_remove(owned, entry_id)
            self._grow(id_map_growth(owned))
        elif self.released.pop(entry_id, None) is not None:
            self._grow(-RELEASED_BYTES)
        if row[RANK] != 0:
            id_map_remove(self._by_age, _age_key(row[DELIVERED_MS], row[RANK]))
            self._grow(id_map_growth(self._by_age))

    # Cold entries.

    def hot(self) -> PendingMap:
        """The entries that are not cold."""
        return PendingMap(self._rows, self._rows, self._owners)

    def paged_bytes(self) -> int:
        return 0 if self.cold is None else self.cold.paged_bytes

    def prepare(self, entry_ids: list[int]) -> None:
        """Read the cold rows of these entries now, so that reading or changing them cannot fail until the next call."""
        if self.cold is not None:
            self.cold.prepare(entry_ids, self._rows)

    def acknowledged_among(self, entry_ids: list[int]) -> list[int]:
        """The IDs among `entry_ids` that the group has read and that are not pending.  They must be from one block."""
        found = [each for each in entry_ids if each <= self.last_id]
        if self.cold is not None:
            found = self.cold.lacking(found)
        return [each for each in found if self._rows.get(each) is None]

    def first_of_each(self, count: int) -> dict[bytes, list[Pending]]:
        """The first `count` entries of each consumer.  Asking each consumer separately would read a page for each."""
        cold = {} if self.cold is None else self.cold.first_of_each(count)
        found: dict[bytes, list[Pending]] = {}
        for name, consumer in self.consumers.items():
            entries = PendingMap(consumer.ids, self._rows, self._owners).range(0, MAX_ID, count)
            if consumer.number in cold:
                entries += [self.pending.entry_for(row) for row in cold[consumer.number]]
                entries = sorted(entries, key=attrgetter("id"))[: min(count, len(entries))]
            found[name] = entries
        return found

    def _remove_cold(self, cold: ColdPending, entry_id: int) -> bool:
        memory, paged_bytes = cold.memory, cold.paged_bytes
        if self._rows.get(entry_id) is not None or not cold.remove(entry_id):
            return False
        self._note_shrunk(cold, memory, paged_bytes)
        return True

    def _note_shrunk(self, cold: ColdPending, old_memory: int, old_paged_bytes: int) -> None:
        self._count_cold(cold.memory - old_memory, cold.paged_bytes - old_paged_bytes)
        if cold.count == 0:
            self.set_cold(cold)

    def _count_cold(self, memory: int, paged_bytes: int) -> None:
        self._grow(memory)
        if self.tally is not None:
            self.tally.paged_bytes += paged_bytes

    def set_cold(self, cold: ColdPending) -> None:
        if self.cold is not None:
            self._count_cold(-self.cold.memory, -self.cold.paged_bytes)
        self._count_cold(cold.memory, cold.paged_bytes)
        self.cold = cold if cold.count > 0 else None
        rows = self._rows
        self.pending = PagedPendingMap(rows, rows, self._owners, cold, ANY_OWNER) if cold.count > 0 else self.hot()
        for consumer in self.consumers.values():
            consumer._cold = self.cold

    def seal(self, source: PageSource, key: bytes) -> Iterator[Page | None]:
        """Make the entries of a long list cold, in steps that yield each new page.  Writers must wait meanwhile."""
        if self.cold is None and self.pending.size() - len(self.released) < page_rows():
            return
        cold, last_rank = self.cold or ColdPending([], {}, key), self.last_rank
        self.prepare([])
        sealing = Sealing(cold, self._rows, source)
        yield from sealing.steps()
        if sealing.is_due and last_rank == self.last_rank:  # the timer of a blocked client may have ranked the rows
            # rare: pending entries leave memory
            self._replace_maps(sealing.kept)
            self.set_cold(ColdPending(sealing.ranges, sealing.owned, key))

    def _replace_maps(self, rows: list[Row]) -> None:
        """Make new maps with only these rows.  The old maps stay unchanged, because a snapshot may be reading them."""
        self._grow(-sum([each.reported() for each in self._maps()]))
        self._rows, self._by_age = IdMap(4), None if self._by_age is None else IdMap(2)
        for consumer in self.consumers.values():
            consumer.ids, consumer._rows = IdMap(0), self._rows
        for entry_id, owner, delivered_ms, deliveries, rank in rows:
            id_map_put(self._rows, entry_id, (owner, delivered_ms, deliveries, rank))
            if owner != 0:
                id_map_put(self._owners[owner].ids, entry_id, NO_ROW)
            if rank != 0:
                id_map_put(self._by_age, _age_key(delivered_ms, rank), _halves(entry_id))
        self._grow(sum([id_map_growth(each) for each in self._maps()]))

    def _maps(self) -> list[Any]:
        maps = [self._rows, self._by_age, *[consumer.ids for consumer in self.consumers.values()]]
        return [each for each in maps if each is not None]

    def load_cold(self, cold: ColdPending, numbers: list[int], last_rank: int) -> None:
        """Give a group that was just loaded its cold entries.

        `numbers` has, for each consumer in order, the number by which the cold rows name it.
        """
        if numbers != list(self._owners):
            self._owners = dict(zip(numbers, self.consumers.values(), strict=True))
            for number, consumer in self._owners.items():
                consumer.number = self._last_owner = number
            new = [0, *numbers]
            self._replace_maps([(row[0], new[row[1]], *row[2:]) for batch in self.hot().batches() for row in batch])
        self.last_rank = last_rank
        self.set_cold(cold)

    def thaw_all(self) -> None:
        if self.cold is not None:
            # Entries get new ranks, which must keep their order.
            batches = self.pending.batches() if self._by_age is None else iter([list(self._rows_by_age(MAX_ID))])
            for batch in batches:
                for entry_id, owner, delivered_ms, deliveries, _ in batch:
                    if owner != 0:
                        self.give(entry_id, self._owners[owner], delivered_ms, deliveries)

    # Loading: a file has all entries first, and then says who has each.

    def add_unowned(self, entry_id: int, delivered_ms: int, deliveries: int) -> None:
        """Add an entry that will be given or released."""
        self._store(entry_id, 0, delivered_ms, deliveries, 0)
        self._grow(id_map_growth(self._rows))

    def load_pending(self, data: bytes, position: int, most: int) -> tuple[int, int]:
        """Add many entries without an owner from RDB data; see `IdMap.load_pending`."""
        found: tuple[int, int] = self._rows.load_pending(data, position, most)
        self._grow(id_map_growth(self._rows))
        return found

    def load_owned(self, data: bytes, position: int, most: int, consumer: Consumer) -> tuple[int, int]:
        """Give many entries without an owner to a consumer, from RDB data; see `IdMap.load_owned`."""
        found: tuple[int, int] = self._rows.load_owned(data, position, most, consumer.ids, consumer.number)
        self._grow(id_map_growth(self._rows) + id_map_growth(consumer.ids))
        return found

    # Order by the time of the last delivery.

    def idle_entries(self, until: int) -> Iterator[Pending]:
        """Yield the hot and cold entries that have a consumer, longest idle first, with age keys up to `until`.

        The caller may claim each entry that it gets.
        """
        return (
            self._hot_idle_entries(until)
            if self.cold is None
            else map(self.pending.entry_for, self._rows_by_age(until))
        )

    def _hot_idle_entries(self, until: int) -> Iterator[Pending]:
        after = -1
        while batch := self.longest_idle(after, until, IDLE_BATCH):
            after = batch[-1].age_key
            yield from batch

    def _rows_by_age(self, until: int) -> Iterator[Row]:
        assert self.cold is not None
        hot = map(self._row_of, self._hot_idle_entries(until))
        return iter(merge(hot, self.cold.by_age(until >> AGE_BITS, self._unranked), key=self._age_of))

    def _row_of(self, pending: Pending) -> Row:
        return (pending.id, *self._rows.get(pending.id))

    def _age_of(self, row: Row) -> Age:
        return age_of(row, self._unranked)

    def longest_idle(self, after: int, until: int, count: int) -> list[Pending]:
        """Hot entries that have a consumer, longest idle first, with age keys above `after` and up to `until`."""
        rows: list[Row] = self._ages().range(after + 1, until, count) if after < until else []
        return [self.pending._read(make_id(row[1] & SEQ_MAX, row[2] & SEQ_MAX)) for row in rows]

    def age_limit(self, delivered_ms: int) -> int:
        """The highest age key possible now for an entry last delivered at this time; -1 for a negative time."""
        self._ages()
        return -1 if delivered_ms < 0 else _age_key(delivered_ms, self.last_rank)

    def _ages(self) -> Any:
        """The map ordered by time; it is built at the first call."""
        if self._by_age is None:
            self._by_age = IdMap(2)
            for batch in self.hot().batches():
                for entry_id, owner, delivered_ms, deliveries, _ in batch:
                    if owner != 0:
                        rank = self._note_age(entry_id, delivered_ms)
                        id_map_put(self._rows, entry_id, (owner, delivered_ms, deliveries, rank))
            self._unranked = self.last_rank
        return self._by_age

    def _note_age(self, entry_id: int, delivered_ms: int) -> int:
        """Add an entry to the map ordered by time, and return its rank."""
        self.last_rank += 1
        id_map_put(self._by_age, _age_key(delivered_ms, self.last_rank), _halves(entry_id))
        self._grow(id_map_growth(self._by_age))
        return self.last_rank

    def copy(self) -> ConsumerGroup:
        twin = ConsumerGroup(self.last_id, self.entries_read)
        for _ in self.copy_to(twin):
            pass
        return twin

    def copy_to(self, twin: ConsumerGroup) -> Iterator[None]:
        """Copy this group to the new group `twin` in steps.  Both share the pages.  Writers must wait meanwhile."""
        cold, twin.last_rank = None if self.cold is None else self.cold.copy(), self.last_rank
        for name, consumer in self.consumers.items():
            twin._last_owner = consumer.number - 1
            twin.consumer(name, consumer.seen_ms).active_ms = consumer.active_ms
        for batch in self.hot().batches():
            for entry_id, owner, delivered_ms, deliveries, _ in batch:
                if owner != 0:
                    twin.give(entry_id, twin._owners[owner], delivered_ms, deliveries)
            yield
        for count, pending in enumerate(self.released.values()):
            twin.release(pending.id, pending.deliveries)
            if count % BATCH == 0:
                yield
        if cold is not None:
            twin.set_cold(cold)

    def _check(self) -> None:
        owned = 0
        size = GROUP_BYTES + self._rows.reported() + len(self.released) * RELEASED_BYTES
        for name, consumer in self.consumers.items():
            assert consumer.name == name and self._owners[consumer.number] is consumer
            assert all(pending.consumer is consumer for pending in consumer.pending.all())
            owned += consumer.pending.size()
            size += CONSUMER_BYTES + len(name) + consumer.ids.reported()
        assert owned + len(self.released) == self.pending.size() and len(self._owners) == len(self.consumers)
        for entry_id, pending in self.released.items():
            assert self._rows.get(entry_id) == (0, 0, pending.deliveries, 0)
        if self.cold is not None:
            assert len({pending.id for pending in self.pending.all()}) == self.pending.size()
            owned -= self.cold.count
            size += self.cold.copy().memory
        if self._by_age is not None:
            keys = [row[0] for row in self._by_age.range(0, MAX_ID, owned + 1)]
            assert len(keys) == owned and keys == [each.age_key for each in self.longest_idle(-1, MAX_ID, owned)]
            size += self._by_age.reported()
        assert size == self._bytes
