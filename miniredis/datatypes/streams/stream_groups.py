"""Consumer groups of a stream, with the entries that were delivered to consumers but not acknowledged.

A pending entry is in two maps ordered by ID: that of its group and that of its consumer.  An entry released by XNACK
has no consumer; such entries are kept in the order in which they were released.  A third map, ordered by the time of
the last delivery, is built when a client first asks for entries by idle time.  Lookup, insertion and removal in a map:
O(log n); ranges: O(log n + m).
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import OrderedDict
from typing import Final

CHUNK: Final = 256  # a chunk is split when it has more than twice this number of entries
UNKNOWN_READ: Final = -1
PENDING_BYTES: Final = 160
MAX_DELIVERIES: Final = (1 << 63) - 1
AGE_BITS: Final = 64
CONSUMER_BYTES: Final = 400


class Pending:
    """A pending entry, with the time of its last delivery and the number of deliveries.

    `consumer` is None after XNACK released the entry.
    """

    def __init__(self, entry_id: int, consumer: Consumer | None, delivered_ms: int, deliveries: int) -> None:
        self.id: int = entry_id
        self.consumer: Consumer | None = consumer
        self.delivered_ms: int = delivered_ms
        self.deliveries: int = deliveries
        #: Its key in the group's map ordered by time; 0 if it is not in that map.
        self.age_key: int = 0

    def count_delivery(self) -> None:
        """Count one more delivery."""
        if self.deliveries < MAX_DELIVERIES:
            self.deliveries += 1


class PendingMap:
    """Maps numbers, usually IDs, to pending entries; sorted, in chunks of parallel lists."""

    def __init__(self) -> None:
        self._lowest: list[int] = []
        self._ids: list[list[int]] = []
        self._entries: list[list[Pending]] = []
        self._size: int = 0

    def size(self) -> int:
        return self._size

    def _is_beyond(self, entry_id: int) -> bool:
        """Whether a number is above all others, as that of a new entry usually is."""
        return self._size == 0 or entry_id > self.last_id()

    def get(self, entry_id: int) -> Pending | None:
        if self._is_beyond(entry_id):
            return None
        chunk = bisect_right(self._lowest, entry_id) - 1
        if chunk < 0:
            return None
        ids = self._ids[chunk]
        place = bisect_left(ids, entry_id)
        if place == len(ids) or ids[place] != entry_id:
            return None
        return self._entries[chunk][place]

    def put(self, pending: Pending) -> None:
        """Add an entry under its ID, replacing an existing one."""
        self.put_at(pending.id, pending)

    def put_at(self, entry_id: int, pending: Pending) -> None:
        """Add an entry under this number, replacing an existing one."""
        if not self._ids:
            self._lowest.append(entry_id)
            self._ids.append([entry_id])
            self._entries.append([pending])
            self._size = 1
            return
        is_beyond = self._is_beyond(entry_id)
        chunk = len(self._ids) - 1 if is_beyond else max(bisect_right(self._lowest, entry_id) - 1, 0)
        ids = self._ids[chunk]
        entries = self._entries[chunk]
        place = len(ids) if is_beyond else bisect_left(ids, entry_id)
        if place < len(ids) and ids[place] == entry_id:
            entries[place] = pending
            return
        ids.insert(place, entry_id)
        entries.insert(place, pending)
        self._size += 1
        self._lowest[chunk] = ids[0]
        if len(ids) > 2 * CHUNK:
            # Most entries are added in ascending order: keep this chunk full and start a new one.
            half = len(ids) - 1 if place == len(ids) - 1 else CHUNK
            self._lowest.insert(chunk + 1, ids[half])
            self._ids.insert(chunk + 1, ids[half:])
            self._entries.insert(chunk + 1, entries[half:])
            del ids[half:]
            del entries[half:]

    def remove(self, entry_id: int) -> Pending | None:
        """Remove an entry and return it, or None."""
        chunk = place = 0
        if self._size == 0 or entry_id != self._lowest[0]:  # most entries are acknowledged in order
            chunk = bisect_right(self._lowest, entry_id) - 1
            if chunk < 0:
                return None
            place = bisect_left(self._ids[chunk], entry_id)
            if place == len(self._ids[chunk]) or self._ids[chunk][place] != entry_id:
                return None
        ids = self._ids[chunk]
        pending = self._entries[chunk][place]
        self._size -= 1
        if self._size == 0:
            self._lowest.clear()
            self._ids.clear()
            self._entries.clear()
        elif len(ids) == 1:
            del self._lowest[chunk]
            del self._ids[chunk]
            del self._entries[chunk]
        else:
            del ids[place]
            del self._entries[chunk][place]
            self._lowest[chunk] = ids[0]
        return pending

    def first_id(self) -> int:
        """The lowest number; the map must not be empty."""
        return self._lowest[0]

    def last_id(self) -> int:
        return self._ids[-1][-1]

    def range(self, start: int, end: int, count: int) -> list[Pending]:
        """The first `count` entries with IDs from `start` to `end`."""
        found: list[Pending] = []
        chunk = max(bisect_right(self._lowest, start) - 1, 0)
        while chunk < len(self._ids) and self._lowest[chunk] <= end and len(found) < count:
            ids = self._ids[chunk]
            lower = bisect_left(ids, start)
            upper = min(bisect_right(ids, end), lower + count - len(found))
            found.extend(self._entries[chunk][lower:upper])
            chunk += 1
        return found

    def all(self) -> list[Pending]:
        found: list[Pending] = []
        for entries in self._entries:
            found.extend(entries)
        return found

    def _check(self) -> None:
        ids = [entry_id for chunk in self._ids for entry_id in chunk]
        assert ids == sorted(set(ids)) and len(ids) == self._size
        assert [len(chunk) for chunk in self._ids] == [len(chunk) for chunk in self._entries]
        assert self._lowest == [chunk[0] for chunk in self._ids]
        assert all(0 < len(chunk) <= 2 * CHUNK for chunk in self._ids)


class Consumer:
    """A consumer.  `seen_ms` is its last attempt to read; `active_ms` its last successful one, or -1."""

    def __init__(self, name: bytes, now_ms: int) -> None:
        self.name: Final[bytes] = name
        self.seen_ms: int = now_ms
        self.active_ms: int = -1
        self.pending: Final[PendingMap] = PendingMap()


class ConsumerGroup:
    """`last_id` is the last ID delivered, `entries_read` the number of entries delivered, or UNKNOWN_READ."""

    def __init__(self, last_id: int, entries_read: int) -> None:
        self.last_id: int = last_id
        self.entries_read: int = entries_read
        self.pending: Final[PendingMap] = PendingMap()
        self.consumers: dict[bytes, Consumer] = {}
        self._name_bytes: int = 0  # length of the names of all consumers
        #: Pending entries without a consumer, by ID, in the order in which they were released.
        self.released: Final[OrderedDict[int, Pending]] = OrderedDict()
        self._by_age: PendingMap | None = None
        self._age_keys: int = 0  # keys created for `_by_age`; keeps deliveries of the same millisecond in order

    def consumer(self, name: bytes, now_ms: int) -> Consumer:
        """Return the consumer with this name; create it if it does not exist."""
        consumer = self.consumers.get(name)
        if consumer is None:
            consumer = Consumer(name, now_ms)
            self.consumers[name] = consumer
            self._name_bytes += len(name)
        return consumer

    def consumer_names(self) -> list[bytes]:
        """Names in the order in which Redis lists them."""
        return sorted(self.consumers)

    def remove_consumer(self, name: bytes) -> int:
        """Remove a consumer and its pending entries; return the number of entries, or -1 if it does not exist."""
        consumer = self.consumers.pop(name, None)
        if consumer is None:
            return -1
        self._name_bytes -= len(name)
        for pending in consumer.pending.all():
            self.pending.remove(pending.id)
            self._forget_age(pending)
        return consumer.pending.size()

    def give(self, entry_id: int, consumer: Consumer, delivered_ms: int, deliveries: int) -> Pending:
        """Make the entry pending for this consumer, even if another one had it."""
        pending = self.pending.get(entry_id)
        if pending is None:
            pending = Pending(entry_id, consumer, delivered_ms, deliveries)
            self.pending.put(pending)
            consumer.pending.put(pending)
        else:
            owner = pending.consumer
            if owner is not consumer:
                if owner is None:
                    del self.released[entry_id]
                else:
                    owner.pending.remove(entry_id)
                pending.consumer = consumer
                consumer.pending.put(pending)
            pending.delivered_ms = delivered_ms
            pending.deliveries = deliveries
        if self._by_age is not None:
            self._note_age(pending)
        return pending

    def give_again(self, pending: Pending, delivered_ms: int) -> None:
        """Record that the entry was delivered to its consumer once more."""
        pending.delivered_ms = delivered_ms
        pending.count_delivery()
        if self._by_age is not None:
            self._note_age(pending)

    def release(self, entry_id: int, deliveries: int) -> None:
        """Remove the entry from its consumer, if any; the next consumer that claims entries gets it."""
        pending = self.pending.get(entry_id)
        if pending is None:
            pending = Pending(entry_id, None, 0, deliveries)
            self.pending.put(pending)
        else:
            self._take_from_owner(pending)
            pending.consumer = None
            pending.delivered_ms = 0
            pending.deliveries = deliveries
        self.released[entry_id] = pending

    def acknowledge(self, entry_id: int) -> bool:
        """Remove an entry from the pending ones; False if it was not pending."""
        pending = self.pending.remove(entry_id)
        if pending is None:
            return False
        self._take_from_owner(pending)
        return True

    def _take_from_owner(self, pending: Pending) -> None:
        owner = pending.consumer
        if owner is None:
            del self.released[pending.id]
        else:
            owner.pending.remove(pending.id)
            self._forget_age(pending)

    # Order by the time of the last delivery.

    def longest_idle(self, after: int, until: int, count: int) -> list[Pending]:
        """Entries that have a consumer, longest idle first, with age keys above `after` and up to `until`."""
        return self._ages().range(after + 1, until, count)

    def age_limit(self, delivered_ms: int) -> int:
        """The highest age key possible now for an entry last delivered at this time; -1 for a negative time."""
        self._ages()
        return -1 if delivered_ms < 0 else delivered_ms << AGE_BITS | self._age_keys

    def _ages(self) -> PendingMap:
        """The map ordered by time; it is built at the first call."""
        by_age = self._by_age
        if by_age is None:
            by_age = PendingMap()
            self._by_age = by_age
            owned = [pending for pending in self.pending.all() if pending.consumer is not None]
            for pending in sorted(owned, key=_delivery):
                self._note_age(pending)
        return by_age

    def _note_age(self, pending: Pending) -> None:
        self._forget_age(pending)
        self._age_keys += 1
        pending.age_key = pending.delivered_ms << AGE_BITS | self._age_keys
        if self._by_age is not None:
            self._by_age.put_at(pending.age_key, pending)

    def _forget_age(self, pending: Pending) -> None:
        if pending.age_key > 0:
            if self._by_age is not None:
                self._by_age.remove(pending.age_key)
            pending.age_key = 0

    def copy(self) -> ConsumerGroup:
        twin = ConsumerGroup(self.last_id, self.entries_read)
        for name, consumer in self.consumers.items():
            other = twin.consumer(name, consumer.seen_ms)
            other.active_ms = consumer.active_ms
            for pending in consumer.pending.all():
                twin.give(pending.id, other, pending.delivered_ms, pending.deliveries)
        for pending in self.released.values():
            twin.release(pending.id, pending.deliveries)
        return twin

    def memory(self) -> int:
        return 500 + self._name_bytes + len(self.consumers) * CONSUMER_BYTES + self.pending.size() * PENDING_BYTES

    def _check(self) -> None:
        self.pending._check()
        owned = 0
        for name, consumer in self.consumers.items():
            consumer.pending._check()
            assert consumer.name == name
            owned += consumer.pending.size()
            for pending in consumer.pending.all():
                assert pending.consumer is consumer and self.pending.get(pending.id) is pending
        assert owned + len(self.released) == self.pending.size()
        for entry_id, pending in self.released.items():
            assert pending.consumer is None and pending.delivered_ms == 0 and pending.age_key == 0
            assert self.pending.get(entry_id) is pending
        if self._by_age is not None:
            self._by_age._check()
            assert self._by_age.size() == owned
            for pending in self._by_age.all():
                assert pending.age_key >> AGE_BITS == pending.delivered_ms
                assert self.pending.get(pending.id) is pending


def _delivery(pending: Pending) -> int:
    return pending.delivered_ms
