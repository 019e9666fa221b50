"""Consumer groups of a stream, with the entries that were delivered to consumers but not acknowledged.

A pending entry is in two maps ordered by ID (id_maps.py).  That of its group has its row, and that of its consumer only
its ID.  An entry released by XNACK has no consumer; such entries are kept in the order in which they were released.  A
third map, ordered by the time of the last delivery, is built when a client first asks for entries by idle time.
Lookup, insertion and removal in a map: O(log n); ranges: O(log n + m).
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterator
from typing import Any, Final

from miniredis.datatypes.streams.id_maps import IS_COMPACT, IdMap, Row, id_map_growth, id_map_put, id_map_remove
from miniredis.datatypes.streams.stream_entries import signed
from miniredis.datatypes.streams.stream_ids import MAX_ID, SEQ_BITS, SEQ_MAX, make_id

UNKNOWN_READ: Final = -1
MAX_DELIVERIES: Final = (1 << 63) - 1
AGE_BITS: Final = 64
BATCH: Final = 256

#: The row of a pending entry.  Its owner is the number of a consumer, or 0.  Its rank keeps deliveries of the same
#: millisecond in order; it is 0 unless the entry is in the map ordered by time.
OWNER: Final = 0
DELIVERED_MS: Final = 1
DELIVERIES: Final = 2
RANK: Final = 3
NO_ROW: Final[Row] = ()

#: Memory in bytes, beside what the maps report: a group, a consumer, and an entry that is released.
GROUP_BYTES: Final[int] = 1000 if IS_COMPACT else 700
CONSUMER_BYTES: Final[int] = 440 if IS_COMPACT else 600
RELEASED_BYTES: Final = 200


class Tally:
    """The memory of all groups of a stream, so that measuring it does not visit them."""

    def __init__(self) -> None:
        self.bytes: int = 0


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


class PendingMap:
    """Reads the pending entries that have their IDs in one map and their rows in another, or in the same."""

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
        """As `range`, of the entries that were released, or last delivered by this time."""
        rows: list[Row] = [] if start > end else self._ids.range(start, end, count, self._rows, latest_ms)
        return [self._read(row[0]) for row in rows]

    def all(self) -> list[Pending]:
        return self.range(0, MAX_ID, self.size())

    def batches(self) -> Iterator[list[Row]]:
        """All rows of the map with the IDs, each after its ID, some hundred at a time."""
        start = 0
        while start <= MAX_ID:
            batch: list[Row] = self._ids.range(start, MAX_ID, BATCH)
            if not batch:
                break
            yield batch
            start = batch[-1][0] + 1


class Consumer:
    """A consumer.  `seen_ms` is its last attempt to read; `active_ms` its last successful one, or -1."""

    def __init__(self, name: bytes, now_ms: int, number: int, rows: Any) -> None:
        self.name: bytes = name
        self.seen_ms: int = now_ms
        self.active_ms: int = -1
        self.number: Final[int] = number
        self.ids: Any = IdMap(0)
        self._rows: Any = rows

    @property
    def pending(self) -> PendingMap:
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
        self._last_rank: int = 0
        self._bytes: int = GROUP_BYTES
        #: Counts each change of `memory`.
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
            self.consumers[name] = consumer
            self._owners[consumer.number] = consumer
            self._grow(CONSUMER_BYTES + len(name))
        return consumer

    def consumer_names(self) -> list[bytes]:
        """Names in the order in which Redis lists them."""
        return sorted(self.consumers)

    def remove_consumer(self, name: bytes) -> int:
        """Remove a consumer and its pending entries; return the number of entries, or -1 if it does not exist."""
        consumer = self.consumers.pop(name, None)
        if consumer is None:
            return -1
        count = consumer.pending.size()
        for batch in consumer.pending.batches():
            for row in batch:
                self.acknowledge(row[0])
        del self._owners[consumer.number]
        self._grow(-CONSUMER_BYTES - len(name))
        return count

    def give(self, entry_id: int, consumer: Consumer, delivered_ms: int, deliveries: int) -> None:
        """Make the entry pending for this consumer, even if another one had it."""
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
        self._store(entry_id, 0, 0, deliveries, 0)
        self.released[entry_id] = Pending(entry_id, None, 0, deliveries, 0)
        self._grow(id_map_growth(self._rows) + RELEASED_BYTES)

    def acknowledge(self, entry_id: int) -> bool:
        """Remove an entry from the pending ones; False if it was not pending."""
        old = id_map_remove(self._rows, entry_id)
        if old is None:
            return False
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

    # Loading: a file has all entries first, and then says who has each.

    def add_unowned(self, entry_id: int, delivered_ms: int, deliveries: int) -> None:
        """Add an entry that will be given or released."""
        self._store(entry_id, 0, delivered_ms, deliveries, 0)
        self._grow(id_map_growth(self._rows))

    def load_pending(self, data: bytes, position: int, most: int) -> tuple[int, int]:
        """`add_unowned` for many entries, as `IdMap.load_pending` describes."""
        found: tuple[int, int] = self._rows.load_pending(data, position, most)
        self._grow(id_map_growth(self._rows))
        return found

    def load_owned(self, data: bytes, position: int, most: int, consumer: Consumer) -> tuple[int, int]:
        """`give` for many entries without an owner, as `IdMap.load_owned` describes."""
        found: tuple[int, int] = self._rows.load_owned(data, position, most, consumer.ids, consumer.number)
        self._grow(id_map_growth(self._rows) + id_map_growth(consumer.ids))
        return found

    # Order by the time of the last delivery.

    def longest_idle(self, after: int, until: int, count: int) -> list[Pending]:
        """Entries that have a consumer, longest idle first, with age keys above `after` and up to `until`."""
        rows: list[Row] = self._ages().range(after + 1, until, count) if after < until else []
        return [self.pending._read(make_id(row[1] & SEQ_MAX, row[2] & SEQ_MAX)) for row in rows]

    def age_limit(self, delivered_ms: int) -> int:
        """The highest age key possible now for an entry last delivered at this time; -1 for a negative time."""
        self._ages()
        return -1 if delivered_ms < 0 else _age_key(delivered_ms, self._last_rank)

    def _ages(self) -> Any:
        """The map ordered by time; it is built at the first call."""
        if self._by_age is None:
            self._by_age = IdMap(2)
            for batch in self.pending.batches():
                for entry_id, owner, delivered_ms, deliveries, _ in batch:
                    if owner != 0:
                        rank = self._note_age(entry_id, delivered_ms)
                        id_map_put(self._rows, entry_id, (owner, delivered_ms, deliveries, rank))
        return self._by_age

    def _note_age(self, entry_id: int, delivered_ms: int) -> int:
        """Add an entry to the map ordered by time, and return its rank."""
        self._last_rank += 1
        halves = (signed(entry_id >> SEQ_BITS), signed(entry_id))
        id_map_put(self._by_age, _age_key(delivered_ms, self._last_rank), halves)
        self._grow(id_map_growth(self._by_age))
        return self._last_rank

    def copy(self) -> ConsumerGroup:
        twin = ConsumerGroup(self.last_id, self.entries_read)
        others: dict[int, Consumer] = {}
        for name, consumer in self.consumers.items():
            others[consumer.number] = twin.consumer(name, consumer.seen_ms)
            others[consumer.number].active_ms = consumer.active_ms
        for batch in self.pending.batches():
            for entry_id, owner, delivered_ms, deliveries, _ in batch:
                if owner != 0:
                    twin.give(entry_id, others[owner], delivered_ms, deliveries)
        for pending in self.released.values():
            twin.release(pending.id, pending.deliveries)
        return twin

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
        if self._by_age is not None:
            keys = [row[0] for row in self._by_age.range(0, MAX_ID, owned + 1)]
            assert len(keys) == owned and keys == [each.age_key for each in self.longest_idle(-1, MAX_ID, owned)]
            size += self._by_age.reported()
        assert size == self._bytes
