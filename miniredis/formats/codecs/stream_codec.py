"""The codec for streams: nodes as listpacks of Redis, then counters and consumer groups.

A stream is loaded one item at a time: nodes, then the head, then each consumer group.

NODE --(no node left)--> HEAD --> GROUP --> PENDING... --> CONSUMERS --> CONSUMER --> OWNED...
                                    ^                          |            ^            |
                                    +--(no consumer left: RELEASED)         +------------+

RELEASED, the pending entries without a consumer, exists since Redis 8.8.  Since Redis 8.6 the last group is followed by
PRODUCERS --> PRODUCER --> MESSAGE... --> COUNTERS.

A `PendingLoader` may take the rows of a long pending list.  JOIN then follows the last consumer.
"""

from collections.abc import Iterator
from enum import Enum, auto
from typing import Final, cast

from miniredis.datatypes.flat_forms import SHORT_STREAM, FlatLoader, Opener
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.streams.id_maps import row_batches
from miniredis.datatypes.streams.pending_pages import page_rows
from miniredis.datatypes.streams.stream_blocks import StreamBlock, StreamEntry
from miniredis.datatypes.streams.stream_entries import SAME_FIELDS
from miniredis.datatypes.streams.stream_groups import UNKNOWN_READ, Consumer, ConsumerGroup, Pending, PendingLoader
from miniredis.datatypes.streams.stream_ids import MAX_ID, SEQ_BITS, SEQ_MAX, format_id, make_id
from miniredis.datatypes.streams.stream_producers import Producers
from miniredis.datatypes.streams.streams import StreamValue
from miniredis.formats.codecs.long_pending import NOT_PENDING, add_unowned, consumers_with_ids
from miniredis.formats.compact.listpack import ListpackReader, encode
from miniredis.formats.compact.packed import BATCH
from miniredis.formats.digest import digest_mix
from miniredis.formats.errors import FormatError, IncompleteError
from miniredis.formats.rdb_items import check_short_stream, decode_node, encode_node
from miniredis.formats.rdb_primitives import RdbSink, RdbSource
from miniredis.formats.rdb_versions import REDIS_7_2_RDB_VERSION, can_hold
from miniredis.formats.registry import CommandSink, ValueCodec, ValueLoader
from miniredis.resp.numbers import parse_int64

ID_SIZE: Final = 16
#: Where the listpack begins in the flat form of a stream.
NODE_AT: Final = 1 + ID_SIZE


class StreamCodec(ValueCodec):
    def __init__(self, limits: EncodingLimits) -> None:
        self._limits: EncodingLimits = limits

    def type_name(self) -> bytes:
        return b"stream"

    def digest_number(self) -> int:
        return 6

    def codes(self) -> list[int]:
        return [TYPE_LISTPACKS, TYPE_LISTPACKS_2, TYPE_LISTPACKS_3, TYPE_LISTPACKS_4, TYPE_LISTPACKS_5]

    def code_for(self, value: object) -> int:
        """The format of Redis 7.0 if it can hold the value.

        That format omits the time at which a consumer was last active.
        """
        assert isinstance(value, StreamValue)
        for group in value.groups.values():
            if group.released:
                return TYPE_LISTPACKS_5
        return TYPE_LISTPACKS_2 if value.producers is None else TYPE_LISTPACKS_4

    def save(self, value: object, sink: RdbSink) -> None:
        self._save(value, sink, self.code_for(value))

    def needs_newer(self) -> bool:
        return True

    def code_in(self, value: object, version: int) -> int:
        """As `code_for`, but old versions get a stream without producers if all their message IDs have expired."""
        assert isinstance(value, StreamValue)
        code = self.code_for(value)
        if code == TYPE_LISTPACKS_4 and not can_hold(version, code) and not _remembers_messages(value):
            code = TYPE_LISTPACKS_2
        return TYPE_LISTPACKS_3 if code == TYPE_LISTPACKS_2 and version >= REDIS_7_2_RDB_VERSION else code

    def save_in(self, value: object, version: int, sink: RdbSink) -> None:
        self._save(value, sink, self.code_in(value, version))

    def _save(self, value: object, sink: RdbSink, code: int) -> None:
        assert isinstance(value, StreamValue)
        sink.write_length(value.block_count())
        for block in value.all_blocks():
            save_node(cast(StreamBlock, block), sink)
        for _ in save_rest(value, sink, code):
            pass

    def load(self, code: int, version: int) -> ValueLoader:
        return StreamLoader(self._limits, code)

    def flat_openers(self) -> dict[int, Opener]:
        return {SHORT_STREAM: self._open_flat}

    def flat_loaders(self) -> dict[int, FlatLoader]:
        if check_short_stream is None:
            return {}
        return {TYPE_LISTPACKS_2: check_short_stream, TYPE_LISTPACKS_3: check_short_stream}

    def _open_flat(self, flat: bytes) -> object:
        stream = StreamValue(self._limits)
        end = NODE_AT + int.from_bytes(flat[NODE_AT : NODE_AT + 4], "little")
        last_id = _load_usual_node(stream, int.from_bytes(flat[1:NODE_AT], "big"), flat[NODE_AT:end])
        assert last_id >= 0
        _read_counters(RdbSource(flat[end:]), stream, last_id, SHORT_STREAM)
        stream.remember_flat(flat)
        return stream

    def digest(self, value: object, digest: int) -> int:
        assert isinstance(value, StreamValue)
        for block in value.all_blocks():
            for entry in cast(StreamBlock, block).all_entries():
                if not entry.is_deleted:
                    digest = digest_mix(digest, b"%d.%d" % (entry.id >> SEQ_BITS, entry.id & SEQ_MAX))
                    for item in entry.items:
                        digest = digest_mix(digest, item)
        return digest

    def replay(self, key: bytes, value: object, sink: CommandSink) -> None:
        assert isinstance(value, StreamValue)
        for block in value.all_blocks():
            replay_block(key, cast(StreamBlock, block), sink)
        for _ in replay_rest(key, value, sink):
            pass

    def free_effort(self, value: object) -> int:
        assert isinstance(value, StreamValue)
        return value.block_count() + sum([1 + group.pending.size() for group in value.groups.values()])


def save_node(block: StreamBlock, sink: RdbSink) -> None:
    sink.write_string(block.master_id.to_bytes(ID_SIZE, "big"))
    sink.write_string(encode_block(block))


def load_own_node(stream: StreamValue, source: RdbSource) -> None:
    """Append what `save_node` has written as one block.  The loader would drop an empty node, and split a large one."""
    master_id, listpack = int.from_bytes(source.read_string(), "big"), source.read_string()
    if _load_usual_node(stream, master_id, listpack) < 0:
        node = _Node(master_id, ListpackReader(listpack), -1)
        entries: list[StreamEntry] = []
        while batch := node.next_entries():
            entries += batch
        stream.load_block(master_id, node.fields, entries)


def save_rest(value: StreamValue, sink: RdbSink, code: int) -> Iterator[None]:
    """Write what follows the nodes, in steps."""
    sink.write_length(value.size())
    _write_id(sink, value.last_id)
    _write_id(sink, value.first_id)
    _write_id(sink, value.max_deleted_id)
    yield from _save_after_ids(value, sink, code)


def save_emptied(value: StreamValue, sink: RdbSink, code: int, with_cold: bool = True) -> Iterator[None]:
    """Write the stream without its entries and IDs, so that XADD can add the entries again.

    `with_cold`: also write the pending entries that are in pages.
    """
    sink.write_length(0)  # nodes
    sink.write_length(0)  # entries
    for _ in range(3):
        _write_id(sink, 0)
    yield from _save_after_ids(value, sink, code, with_cold)


def _save_after_ids(value: StreamValue, sink: RdbSink, code: int, with_cold: bool = True) -> Iterator[None]:
    sink.write_length(value.entries_added)
    sink.write_length(len(value.groups))
    for name, group in value.groups.items():
        yield from _save_group(name, group, sink, code, with_cold)
    if code >= TYPE_LISTPACKS_4:
        _save_producers(value.producers_or_default(), sink)


def replay_block(key: bytes, block: StreamBlock, sink: CommandSink) -> None:
    for entry in block.all_entries():
        if not entry.is_deleted:
            sink.command([b"XADD", key, format_id(entry.id), *entry.items])


def set_id_command(key: bytes, value: StreamValue) -> list[bytes]:
    added, deleted = b"%d" % value.entries_added, format_id(value.max_deleted_id)
    return [b"XSETID", key, format_id(value.last_id), b"ENTRIESADDED", added, b"MAXDELETEDID", deleted]


def replay_rest(key: bytes, value: StreamValue, sink: CommandSink) -> Iterator[None]:
    """Send the commands that follow those of the entries, in steps."""
    if value.size() == 0:
        # An empty stream is created by adding an entry that is deleted at once.
        sink.command([b"XADD", key, b"MAXLEN", b"0", format_id(max(value.last_id, 1)), b"x", b"y"])
    sink.command(set_id_command(key, value))
    for name, group in value.groups.items():
        read = b"%d" % group.entries_read
        sink.command([b"XGROUP", b"CREATE", key, name, format_id(group.last_id), b"ENTRIESREAD", read])
        for consumer in group.consumers.values():
            sink.command([b"XGROUP", b"CREATECONSUMER", key, name, consumer.name])
        entries = group.pending
        for batch in entries.batches():
            for row in batch:
                _replay_delivery(key, name, entries.entry_for(row), sink)
                yield
        _replay_released(key, name, group, sink)
    producers = value.producers
    if producers is not None:
        limits = [b"IDMP-DURATION", b"%d" % producers.seconds, b"IDMP-MAXSIZE", b"%d" % producers.most]
        sink.command([b"XCFGSET", key, *limits])
        for producer in producers.names():
            for message, entry_id in producers.messages(producer):
                sink.command([b"XIDMPRECORD", key, producer, message, format_id(entry_id)])


def _replay_released(key: bytes, name: bytes, group: ConsumerGroup, sink: CommandSink) -> None:
    """XNACK cannot create a pending entry whose message is deleted, so a consumer claims each entry first."""
    names = [consumer.name for consumer in group.consumers.values()] if len(group.released) > 0 else []
    claimer = names[0] if names else b"released"
    for pending in group.released.values():
        times, released = b"%d" % pending.deliveries, format_id(pending.id)
        sink.command([b"XCLAIM", key, name, claimer, b"0", released, b"JUSTID", b"FORCE"])
        sink.command([b"XNACK", key, name, b"FAIL", b"IDS", b"1", released, b"RETRYCOUNT", times, b"FORCE"])
    if len(group.released) > 0 and not names:
        sink.command([b"XGROUP", b"DELCONSUMER", key, name, claimer])


def _replay_delivery(key: bytes, group: bytes, pending: Pending, sink: CommandSink) -> None:
    if pending.consumer is not None:
        tail = [b"TIME", b"%d" % pending.delivered_ms, b"RETRYCOUNT", b"%d" % pending.deliveries, b"JUSTID", b"FORCE"]
        sink.command([b"XCLAIM", key, group, pending.consumer.name, b"0", format_id(pending.id), *tail])


def encode_block(block: StreamBlock) -> bytes:
    """Encode a node as a listpack of Redis."""
    if encode_node is not None:
        packed = encode_node(block.data, block.fields, block.master_id & SEQ_MAX, block.count, block.deleted)
        if packed is not None:
            return packed
    return encode(_node_elements(block))


def _node_elements(block: StreamBlock) -> list[bytes]:
    """The elements in Redis's listpack of this node."""
    entries = block.all_entries()
    deleted = 0
    for entry in entries:
        if entry.is_deleted:
            deleted += 1
    fields = block.fields
    found = [b"%d" % (len(entries) - deleted), b"%d" % deleted, b"%d" % len(fields), *fields, b"0"]
    base_ms = block.master_id >> SEQ_BITS
    base_seq = block.master_id & SEQ_MAX
    for entry in entries:
        items = entry.items
        same = items[::2] == fields
        found.append(b"%d" % ((SAME_FIELDS if same else 0) | (DELETED if entry.is_deleted else 0)))
        found.append(b"%d" % _signed((entry.id >> SEQ_BITS) - base_ms))
        found.append(b"%d" % _signed((entry.id & SEQ_MAX) - base_seq))
        if same:
            values = items[1::2]
            found.extend(values)
            found.append(b"%d" % (len(values) + ENTRY_HEAD))
        else:
            found.append(b"%d" % (len(items) >> 1))
            found.extend(items)
            found.append(b"%d" % (len(items) + ENTRY_HEAD + 1))
    return found


def _signed(number: int) -> int:
    """The difference of two 64-bit numbers as a signed integer, as C computes it."""
    return (number + (1 << 63)) % (1 << 64) - (1 << 63)


def _write_id(sink: RdbSink, entry_id: int) -> None:
    sink.write_length(entry_id >> SEQ_BITS)
    sink.write_length(entry_id & SEQ_MAX)


def _remembers_messages(value: StreamValue) -> bool:
    """Whether any message ID has not expired; the stream must have producers."""
    producers = value.producers
    assert producers is not None
    producers.drop_all_expired(value.last_id >> SEQ_BITS)  # the time is at least that of the last entry
    return producers.count() > 0


def _save_producers(producers: Producers, sink: RdbSink) -> None:
    sink.write_length(producers.seconds)
    sink.write_length(producers.most)
    names = producers.names()
    sink.write_length(len(names))
    for name in names:
        sink.write_string(name)
        messages = producers.messages(name)
        sink.write_length(len(messages))
        for message, entry_id in messages:
            sink.write_string(message)
            _write_id(sink, entry_id)
    sink.write_length(producers.added)
    sink.write_length(producers.duplicates)


def _save_consumer(consumer: Consumer, owned: int, sink: RdbSink, code: int) -> None:
    sink.write_string(consumer.name)
    sink.write_milliseconds(consumer.seen_ms)
    if code >= TYPE_LISTPACKS_3:
        sink.write_milliseconds(consumer.active_ms)
    sink.write_length(owned)


def _save_group(name: bytes, group: ConsumerGroup, sink: RdbSink, code: int, with_cold: bool) -> Iterator[None]:
    sink.write_string(name)
    _write_id(sink, group.last_id)
    sink.write_length(SEQ_MAX if group.entries_read == UNKNOWN_READ else group.entries_read)
    entries = group.pending if with_cold else group.hot()
    sink.write_length(entries.size())
    for batch in entries.batches():
        rows = RdbSink()  # DUMP and MIGRATE keep all parts of `sink`, and each costs about 100 bytes
        for entry_id, _, delivered_ms, deliveries, _ in batch:
            rows.write_bytes(entry_id.to_bytes(ID_SIZE, "big"))
            rows.write_milliseconds(delivered_ms)
            rows.write_length(deliveries)
        sink.write_bytes(rows.take())
        yield
    sink.write_length(len(group.consumers))
    consumers = list(group.consumers.values())
    if with_cold and group.cold is not None:
        # rare: pending entries are saved from their pages
        for piece in consumers_with_ids(consumers, group.cold):
            if isinstance(piece, Consumer):
                _save_consumer(piece, piece.pending.size(), sink, code)
            else:
                sink.write_bytes(piece)
                yield
    else:
        maps = [each.ids for each in consumers]  # a checkpoint may replace them between the steps
        for at, ids in enumerate(maps):
            _save_consumer(consumers[at], ids.size(), sink, code)
            for batch in row_batches(ids, 0, MAX_ID):
                sink.write_bytes(b"".join([row[0].to_bytes(ID_SIZE, "big") for row in batch]))
                yield
    if code >= TYPE_LISTPACKS_5:
        sink.write_length(len(group.released))
        for pending in group.released.values():
            sink.write_bytes(pending.id.to_bytes(ID_SIZE, "big"))


TYPE_LISTPACKS: Final = 15
TYPE_LISTPACKS_2: Final = 19
TYPE_LISTPACKS_3: Final = 21
TYPE_LISTPACKS_4: Final = 26  # Redis 8.6: message IDs of producers
TYPE_LISTPACKS_5: Final = 27  # Redis 8.8: pending entries without a consumer
ENTRY_HEAD: Final = 3  # flags, milliseconds, sequence
DELETED: Final = 1
#: The most pending entries that one call into C loads, so that a step of loading stays short.
PENDING_BATCH: Final = 1024
#: What a loader has until it reads the first.
_NO_GROUP: Final = ConsumerGroup(0, 0)
_NO_CONSUMER: Final = _NO_GROUP.consumer(b"", 0)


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
    JOIN = auto()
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
        self._group: ConsumerGroup = _NO_GROUP
        self._pending_left: int = 0
        self._unowned: int = 0  # pending entries whose consumer is not read yet
        #: Takes the rows after the ID `_last_row`.  The group has the others, up to the ID `_last_hot`.
        self._long: PendingLoader | None = None
        self._last_row: int = -1
        self._last_hot: int = -1
        self._joining: Iterator[bool] | None = None
        self._consumers_left: int = 0
        self._consumer: Consumer = _NO_CONSUMER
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
        self._stream.load_pending_with(None)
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
            return self._read_pending(source)
        elif state == Step.CONSUMERS:
            self._consumers_left = source.read_length()
            if self._long is not None:
                self._long.end_rows()
                self._last_hot, self._joining = self._group.pending.last_id(), self._long.join(self._group)
            self._next_consumer()
        elif state == Step.CONSUMER:
            self._read_consumer(source)
        elif state == Step.OWNED:
            return self._read_owned(source)
        elif state == Step.JOIN:
            if self._joining is None or not next(self._joining, False):
                self._joining = None
                self._next_consumer()
            return page_rows()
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
        last_id = _load_usual_node(self._stream, master_id, blob) if master_id > self._last_id else -1
        if last_id >= 0:
            self._last_id = last_id
            self._end_node()
            block = self._stream.block(-1)
            return block.count + block.deleted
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
        self._groups_left = _read_counters(source, self._stream, self._last_id, self._code)
        self._next_group()

    def _next_group(self) -> None:
        if self._unowned > 0:
            raise FormatError("a pending entry belongs to no consumer")
        if self._long is not None and not self._long.is_consistent():
            raise FormatError(NOT_PENDING)
        self._long = None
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
        self._group = ConsumerGroup(last_id, read)
        self._stream.add_group(name, self._group)
        self._pending_left = self._unowned = pending
        self._state = Step.PENDING if pending > 0 else Step.CONSUMERS

    def _read_pending(self, source: RdbSource) -> int:
        group, count = self._group, 0
        new_loader = None if group.tally is None else group.tally.new_loader
        if self._long is None and new_loader is not None and self._unowned >= page_rows():
            self._long, self._last_row = new_loader(), group.pending.last_id()
        if self._long is None:
            position, count = group.load_pending(
                source.buffer(), source.position, min(self._pending_left, PENDING_BATCH)
            )
            source.position = position
        if count == 0:
            entry_id = int.from_bytes(source.read_bytes(ID_SIZE), "big")
            delivered_ms = source.read_milliseconds()
            deliveries = _count(source.read_length())
            if self._long is not None and entry_id > self._last_row:
                self._long.add(entry_id, delivered_ms, deliveries)
                self._last_row = entry_id
            else:
                add_unowned(group, entry_id, delivered_ms, deliveries)
        self._pending_left -= max(count, 1)
        if self._pending_left == 0:
            self._state = Step.CONSUMERS
        return 1 + count // 16

    def _next_consumer(self) -> None:
        if self._consumers_left > 0:
            self._consumers_left -= 1
            self._state = Step.CONSUMER
        elif self._joining is not None:
            self._state = Step.JOIN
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
        found = self._group.hot().get(entry_id)
        if found is not None and found.consumer is None and entry_id not in self._group.released:
            self._group.release(entry_id, found.deliveries)
        elif found is not None or self._long is None or not self._long.release(entry_id):
            raise FormatError("a released entry is not pending, or belongs to a consumer")
        self._unowned -= 1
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

    def _read_owned(self, source: RdbSource) -> int:
        count = 0
        if self._long is None:
            most = min(self._owned_left, PENDING_BATCH)
            position, count = self._group.load_owned(source.buffer(), source.position, most, self._consumer)
            source.position = position
        if count == 0:
            self._give(source.read_bytes(ID_SIZE))
        self._unowned -= max(count, 1)
        self._owned_left -= max(count, 1)
        if self._owned_left == 0:
            self._next_consumer()
        return 1 + count // 16

    def _give(self, raw_id: bytes) -> None:
        entry_id = int.from_bytes(raw_id, "big")
        found = self._group.pending.get(entry_id) if self._long is None or entry_id <= self._last_hot else None
        if found is None and self._long is not None:
            self._long.give(raw_id, self._consumer.number)
        elif found is None or found.consumer is not None:
            raise FormatError(NOT_PENDING)
        else:
            self._group.give(entry_id, self._consumer, found.delivered_ms, found.deliveries)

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


def _load_usual_node(stream: StreamValue, master_id: int, listpack: bytes) -> int:
    """Append a node and return its last ID; -1 if C was not built or does not support this node."""
    found = None if decode_node is None else decode_node(listpack, master_id >> SEQ_BITS, master_id & SEQ_MAX)
    if found is None:
        return -1
    fields, data, living, deleted, last_ms, last_seq = found
    last_id = make_id(last_ms, last_seq)
    stream.load_packed_block(master_id, fields, data, (living, deleted), last_id, len(listpack))
    return last_id


def _read_counters(source: RdbSource, stream: StreamValue, last_entry_id: int, code: int) -> int:
    """Read what follows the nodes, up to the number of groups, and return that number."""
    length = source.read_length()
    last_id = _read_id(source)
    max_deleted_id = 0
    added = length
    if code != TYPE_LISTPACKS:
        _read_id(source)  # the ID of the first entry, which is known from the nodes
        max_deleted_id = _read_id(source)
        added = source.read_length()
    groups = source.read_length()
    if length != stream.size() or last_entry_id > last_id:
        raise FormatError("a stream's length or last ID is not that of its entries")
    stream.last_id = last_id
    stream.find_first()
    stream.max_deleted_id = max_deleted_id
    stream.entries_added = _count(added)
    return groups


def _read_id(source: RdbSource) -> int:
    ms = source.read_length()
    return make_id(ms, source.read_length())


def _count(number: int) -> int:
    """Check a counter, which in Redis is a signed number of 64 bits."""
    if number >> 63:
        raise FormatError("an impossible count")
    return number
