"""Loads a stream, one item at a time: nodes, then the head, then each consumer group.

NODE --(no node left)--> HEAD --> GROUP --> PENDING... --> CONSUMERS --> CONSUMER --> OWNED...
                                    ^                          |            ^            |
                                    +--(no consumer left: RELEASED)         +------------+

RELEASED, the pending entries without a consumer, exists since Redis 8.8.  Since Redis 8.6 the last group is followed by
PRODUCERS --> PRODUCER --> MESSAGE... --> COUNTERS.
"""

from __future__ import annotations

from enum import Enum, auto
from typing import Final

from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.streams.stream_blocks import StreamEntry
from miniredis.datatypes.streams.stream_entries import SAME_FIELDS
from miniredis.datatypes.streams.stream_groups import UNKNOWN_READ, Consumer, Group
from miniredis.datatypes.streams.stream_ids import MAX_ID, SEQ_BITS, SEQ_MAX, make_id
from miniredis.datatypes.streams.stream_producers import Producers
from miniredis.datatypes.streams.streams import StreamValue
from miniredis.formats.compact.listpack import ListpackReader
from miniredis.formats.compact.packed import BATCH
from miniredis.formats.errors import FormatError, IncompleteError
from miniredis.formats.rdb_items import decode_node
from miniredis.formats.rdb_primitives import RdbSource
from miniredis.formats.registry import ValueLoader
from miniredis.resp.numbers import parse_int64

TYPE_LISTPACKS: Final = 15
TYPE_LISTPACKS_2: Final = 19
TYPE_LISTPACKS_3: Final = 21
TYPE_LISTPACKS_4: Final = 26  # Redis 8.6: message IDs of producers
TYPE_LISTPACKS_5: Final = 27  # Redis 8.8: pending entries without a consumer
ID_SIZE: Final = 16
ENTRY_HEAD: Final = 3  # flags, milliseconds, sequence
DELETED: Final = 1


class Step(Enum):
    """What the loader reads next."""

    START = auto()
    NODE = auto()
    HEAD = auto()
    GROUP = auto()
    PENDING = auto()
    CONSUMERS = auto()
    CONSUMER = auto()
    OWNED = auto()
    RELEASED = auto()
    RELEASED_ENTRY = auto()
    PRODUCERS = auto()
    PRODUCER = auto()
    MESSAGE = auto()
    COUNTERS = auto()
    DONE = auto()


class StreamLoader(ValueLoader):
    def __init__(self, limits: EncodingLimits, code: int) -> None:
        super().__init__()
        self._stream: StreamValue = StreamValue(limits)
        self.value = self._stream
        self._code: int = code
        self._state: Step = Step.START
        self._nodes_left: int = 0
        self._last_id: int = -1
        self._groups_left: int = 0
        self._group: Group = Group(0, 0)
        self._pending_left: int = 0
        self._pending: dict[int, tuple[int, int]] = {}  # time and count of deliveries, until a consumer is read
        self._consumers_left: int = 0
        self._consumer: Consumer = Consumer(b"", 0)
        self._owned_left: int = 0
        self._released_left: int = 0
        self._producers: Producers = self._stream.producers_or_default()
        self._producer: bytes = b""
        self._producers_left: int = 0
        self._messages_left: int = 0

    def advance(self, source: RdbSource, budget: int) -> bool:
        while self._state != Step.DONE:
            if budget <= 0:
                return False
            position = source.position
            try:
                budget -= self._step(source)
            except IncompleteError:
                source.position = position
                raise
        return True

    def _step(self, source: RdbSource) -> int:
        """Read one item and return its cost.  The state changes only after all reads of the item have succeeded."""
        state = self._state
        if state == Step.START:
            self._nodes_left = source.read_length()
            self._state = Step.NODE if self._nodes_left > 0 else Step.HEAD
        elif state == Step.NODE:
            return self._read_node(source)
        elif state == Step.HEAD:
            self._read_head(source)
        elif state == Step.GROUP:
            self._read_group(source)
        elif state == Step.PENDING:
            self._read_pending(source)
        elif state == Step.CONSUMERS:
            self._consumers_left = source.read_length()
            self._next_consumer()
        elif state == Step.CONSUMER:
            self._read_consumer(source)
        elif state == Step.OWNED:
            self._read_owned(source)
        elif state == Step.RELEASED:
            self._released_left = source.read_length()
            self._next_released()
        elif state == Step.RELEASED_ENTRY:
            self._read_released(source)
        else:
            self._read_producers(source, state)
        return 1

    def _read_node(self, source: RdbSource) -> int:
        key = source.read_string()
        blob = source.read_string()
        if len(key) != ID_SIZE:
            raise FormatError("a stream node's key is not an ID")
        master_id = int.from_bytes(key, "big")
        found = None
        if decode_node is not None and master_id > self._last_id:
            found = decode_node(blob, master_id >> SEQ_BITS, master_id & SEQ_MAX)
        if found is not None:
            fields, data, living, deleted, last_ms, last_seq = found
            self._last_id = make_id(last_ms, last_seq)
            self._stream.load_packed_block(master_id, fields, data, (living, deleted), self._last_id, len(blob))
            self._end_node()
            return living + deleted
        node = _Node(master_id, ListpackReader(blob), self._last_id)
        master_id = node.master_id
        while entries := node.next_entries():
            # A node with far more entries than any setting allows is split, because it may be an attack on the memory.
            if any(not entry.is_deleted for entry in entries):  # Redis also drops nodes without existing entries
                self._stream.load_block(master_id, node.fields, entries)
            master_id = node.last_id + 1
        self._last_id = node.last_id
        self._end_node()
        return node.found

    def _end_node(self) -> None:
        self._nodes_left -= 1
        if self._nodes_left == 0:
            self._state = Step.HEAD

    def _read_head(self, source: RdbSource) -> None:
        length = source.read_length()
        last_id = _read_id(source)
        max_deleted_id = 0
        added = length
        if self._code != TYPE_LISTPACKS:
            _read_id(source)  # the ID of the first entry, which is known from the nodes
            max_deleted_id = _read_id(source)
            added = source.read_length()
        groups = source.read_length()
        stream = self._stream
        if length != stream.size() or self._last_id > last_id:
            raise FormatError("a stream's length or last ID is not that of its entries")
        stream.last_id = last_id
        first = stream.range(0, MAX_ID, 1)
        stream.first_id = first[0].id if first else 0
        stream.max_deleted_id = max_deleted_id
        stream.entries_added = _count(added)
        self._groups_left = groups
        self._next_group()

    def _next_group(self) -> None:
        if self._pending:
            raise FormatError("a pending entry belongs to no consumer")
        if self._groups_left > 0:
            self._state = Step.GROUP
        else:
            self._state = Step.PRODUCERS if self._code >= TYPE_LISTPACKS_4 else Step.DONE
        self._groups_left -= 1

    def _read_group(self, source: RdbSource) -> None:
        name = source.read_string()
        last_id = _read_id(source)
        read = self._stream.entries_read_at(last_id)
        if self._code != TYPE_LISTPACKS:
            read = source.read_length()
            read = UNKNOWN_READ if read == SEQ_MAX else _count(read)
        pending = source.read_length()
        if name in self._stream.groups:
            raise FormatError("a stream has a group twice")
        self._group = Group(last_id, read)
        self._stream.groups[name] = self._group
        self._pending_left = pending
        self._state = Step.PENDING if pending > 0 else Step.CONSUMERS

    def _read_pending(self, source: RdbSource) -> None:
        entry_id = int.from_bytes(source.read_bytes(ID_SIZE), "big")
        delivered_ms = source.read_milliseconds()
        deliveries = _count(source.read_length())
        if entry_id in self._pending:
            raise FormatError("an entry is pending twice")
        self._pending[entry_id] = (delivered_ms, deliveries)
        self._pending_left -= 1
        if self._pending_left == 0:
            self._state = Step.CONSUMERS

    def _next_consumer(self) -> None:
        if self._consumers_left > 0:
            self._consumers_left -= 1
            self._state = Step.CONSUMER
        elif self._code >= TYPE_LISTPACKS_5:
            self._state = Step.RELEASED
        else:
            self._next_group()

    def _next_released(self) -> None:
        if self._released_left > 0:
            self._state = Step.RELEASED_ENTRY
        else:
            self._next_group()
        self._released_left -= 1

    def _read_released(self, source: RdbSource) -> None:
        entry_id = int.from_bytes(source.read_bytes(ID_SIZE), "big")
        found = self._pending.pop(entry_id, None)
        if found is None:
            raise FormatError("a released entry is not pending, or belongs to a consumer")
        self._group.release(entry_id, found[1])
        self._next_released()

    def _read_consumer(self, source: RdbSource) -> None:
        name = source.read_string()
        seen_ms = source.read_milliseconds()
        active_ms = source.read_milliseconds() if self._code >= TYPE_LISTPACKS_3 else seen_ms
        owned = source.read_length()
        if name in self._group.consumers:
            raise FormatError("a group has a consumer twice")
        self._consumer = self._group.consumer(name, seen_ms)
        self._consumer.active_ms = active_ms
        self._owned_left = owned
        if owned > 0:
            self._state = Step.OWNED
        else:
            self._next_consumer()

    def _read_owned(self, source: RdbSource) -> None:
        entry_id = int.from_bytes(source.read_bytes(ID_SIZE), "big")
        found = self._pending.pop(entry_id, None)
        if found is None:
            raise FormatError("a consumer's pending entry is not pending in its group, or belongs to two consumers")
        self._group.give(entry_id, self._consumer, found[0], found[1])
        self._owned_left -= 1
        if self._owned_left == 0:
            self._next_consumer()

    def _read_producers(self, source: RdbSource, state: Step) -> None:
        """Read one item of the part after the last group."""
        producers = self._producers
        if state == Step.PRODUCERS:
            seconds = source.read_length()
            most = source.read_length()
            self._producers_left = source.read_length()
            # Redis stores these limits for every stream.  Keep them only if they differ from ours or producers exist.
            if seconds != producers.seconds or most != producers.most:
                self._stream.producers = producers
            producers.seconds = _count(seconds)
            producers.most = _count(most)
            self._next_producer()
        elif state == Step.PRODUCER:
            name = source.read_string()
            self._messages_left = source.read_length()
            self._producer = name
            if self._messages_left > 0:
                self._stream.producers = producers
                self._state = Step.MESSAGE
            else:
                self._next_producer()
        elif state == Step.MESSAGE:
            message = source.read_string()
            producers.load(self._producer, message, _read_id(source))
            self._messages_left -= 1
            if self._messages_left == 0:
                self._next_producer()
        else:
            added = _count(source.read_length())
            producers.duplicates = _count(source.read_length())
            producers.added = added
            if added > 0 or producers.duplicates > 0:
                self._stream.producers = producers
            self._state = Step.DONE

    def _next_producer(self) -> None:
        self._state = Step.PRODUCER if self._producers_left > 0 else Step.COUNTERS
        self._producers_left -= 1


class _Node:
    """Reads and verifies the entries of one listpack: IDs must ascend, counts and lengths must match."""

    def __init__(self, master_id: int, reader: ListpackReader, previous_id: int) -> None:
        self.master_id: int = master_id
        self.last_id: int = previous_id
        self.found: int = 0
        self._reader: ListpackReader = reader
        self._elements: list[bytes] = []
        self._at: int = 0
        self._living: int = self._number()
        self._deleted: int = self._number()
        self.fields: list[bytes] = self._texts(self._number())
        if self._number() != 0 or master_id <= previous_id:
            raise FormatError("the head of a stream node has no end, or the node's ID is not after the previous entry")

    def next_entries(self) -> list[StreamEntry]:
        """Up to BATCH entries; an empty list at the end."""
        entries: list[StreamEntry] = []
        while len(entries) < BATCH and self._has(1):
            entry = self._read_entry()
            entries.append(entry)
            if entry.is_deleted:
                self._deleted -= 1
            else:
                self._living -= 1
        self.found += len(entries)
        if not entries and (self._living != 0 or self._deleted != 0):
            raise FormatError("a stream node has a wrong number of entries")
        return entries

    def _read_entry(self) -> StreamEntry:
        flags = self._number()
        ms = (self.master_id >> SEQ_BITS) + self._number() & SEQ_MAX
        seq = (self.master_id & SEQ_MAX) + self._number() & SEQ_MAX
        items: list[bytes] = []
        size = ENTRY_HEAD
        if flags & SAME_FIELDS:
            values = self._texts(len(self.fields))
            size += len(values)
            for index, field in enumerate(self.fields):
                items.append(field)
                items.append(values[index])
        else:
            items = self._texts(2 * self._number())
            size += len(items) + 1
        if self._number() != size:
            raise FormatError("a stream entry has a wrong length")
        entry_id = make_id(ms, seq)
        if entry_id <= self.last_id or entry_id < self.master_id:
            raise FormatError("a stream's entries are out of order")
        self.last_id = entry_id
        return StreamEntry(entry_id, items, flags & DELETED != 0)

    def _number(self) -> int:
        found = parse_int64(self._texts(1)[0])
        if found is None:
            raise FormatError("a stream node has a text instead of a number")
        return found

    def _has(self, count: int) -> bool:
        """Whether at least `count` elements are left; moves them to `_elements`."""
        while len(self._elements) - self._at < count:
            batch = self._reader.next_batch(BATCH)
            if not batch:
                return False
            self._elements = self._elements[self._at :] + batch
            self._at = 0
        return True

    def _texts(self, count: int) -> list[bytes]:
        if count < 0 or not self._has(count):
            raise FormatError("a stream entry is cut off")
        start = self._at
        self._at = start + count
        return self._elements[start : self._at]


def _read_id(source: RdbSource) -> int:
    ms = source.read_length()
    return make_id(ms, source.read_length())


def _count(number: int) -> int:
    """Check a counter, which in Redis is a signed number of 64 bits."""
    if number >> 63:
        raise FormatError("an impossible count")
    return number
