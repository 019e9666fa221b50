"""The codec for streams: nodes as listpacks of Redis, then counters and consumer groups."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.streams.stream_blocks import StreamBlock
from miniredis.datatypes.streams.stream_entries import SAME_FIELDS
from miniredis.datatypes.streams.stream_groups import UNKNOWN_READ, Group
from miniredis.datatypes.streams.stream_ids import SEQ_BITS, SEQ_MAX, format_id
from miniredis.datatypes.streams.stream_producers import Producers
from miniredis.datatypes.streams.streams import StreamValue
from miniredis.formats.codecs.stream_loader import (
    DELETED,
    ENTRY_HEAD,
    TYPE_LISTPACKS,
    TYPE_LISTPACKS_2,
    TYPE_LISTPACKS_3,
    TYPE_LISTPACKS_4,
    TYPE_LISTPACKS_5,
    StreamLoader,
)
from miniredis.formats.compact.listpack import encode
from miniredis.formats.digest import digest_mix
from miniredis.formats.rdb_items import encode_node
from miniredis.formats.rdb_primitives import RdbSink
from miniredis.formats.rdb_versions import REDIS_7_2_RDB_VERSION, can_hold
from miniredis.formats.registry import CommandSink, ValueCodec, ValueLoader

ID_SIZE: Final = 16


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
        for place in range(value.block_count()):
            block = value.block(place)
            sink.write_string(block.master_id.to_bytes(ID_SIZE, "big"))
            sink.write_string(encode_block(block))
        for _ in save_rest(value, sink, code):
            pass

    def load(self, code: int, version: int) -> ValueLoader:
        return StreamLoader(self._limits, code)

    def digest(self, value: object, digest: int) -> int:
        assert isinstance(value, StreamValue)
        for place in range(value.block_count()):
            for entry in value.block(place).all_entries():
                if not entry.is_deleted:
                    digest = digest_mix(digest, b"%d.%d" % (entry.id >> SEQ_BITS, entry.id & SEQ_MAX))
                    for item in entry.items:
                        digest = digest_mix(digest, item)
        return digest

    def replay(self, key: bytes, value: object, sink: CommandSink) -> None:
        assert isinstance(value, StreamValue)
        for place in range(value.block_count()):
            replay_block(key, value.block(place), sink)
        for _ in replay_rest(key, value, sink):
            pass

    def free_effort(self, value: object) -> int:
        assert isinstance(value, StreamValue)
        return value.block_count() + sum([1 + group.pending.size() for group in value.groups.values()])


def save_rest(value: StreamValue, sink: RdbSink, code: int) -> Iterator[None]:
    """Write what follows the nodes, in steps."""
    sink.write_length(value.size())
    _write_id(sink, value.last_id)
    _write_id(sink, value.first_id)
    _write_id(sink, value.max_deleted_id)
    sink.write_length(value.entries_added)
    sink.write_length(len(value.groups))
    for name, group in value.groups.items():
        yield from _save_group(name, group, sink, code)
    if code >= TYPE_LISTPACKS_4:
        _save_producers(value.producers_or_default(), sink)


def replay_block(key: bytes, block: StreamBlock, sink: CommandSink) -> None:
    for entry in block.all_entries():
        if not entry.is_deleted:
            sink.command([b"XADD", key, format_id(entry.id), *entry.items])


def replay_rest(key: bytes, value: StreamValue, sink: CommandSink) -> Iterator[None]:
    """Send the commands that follow those of the entries, in steps."""
    if value.size() == 0:
        # An empty stream is created by adding an entry that is deleted at once.
        sink.command([b"XADD", key, b"MAXLEN", b"0", format_id(max(value.last_id, 1)), b"x", b"y"])
    added = b"%d" % value.entries_added
    deleted = format_id(value.max_deleted_id)
    sink.command([b"XSETID", key, format_id(value.last_id), b"ENTRIESADDED", added, b"MAXDELETEDID", deleted])
    for name, group in value.groups.items():
        read = b"%d" % group.entries_read
        sink.command([b"XGROUP", b"CREATE", key, name, format_id(group.last_id), b"ENTRIESREAD", read])
        for consumer in group.consumers.values():
            sink.command([b"XGROUP", b"CREATECONSUMER", key, name, consumer.name])
            head = [b"XCLAIM", key, name, consumer.name, b"0"]
            for pending in consumer.pending.all():
                time = b"%d" % pending.delivered_ms
                tail = [b"TIME", time, b"RETRYCOUNT", b"%d" % pending.deliveries, b"JUSTID", b"FORCE"]
                sink.command([*head, format_id(pending.id), *tail])
                yield
        for pending in group.released.values():
            times = b"%d" % pending.deliveries
            released = format_id(pending.id)
            sink.command([b"XNACK", key, name, b"FAIL", b"IDS", b"1", released, b"RETRYCOUNT", times, b"FORCE"])
    producers = value.producers
    if producers is not None:
        limits = [b"IDMP-DURATION", b"%d" % producers.seconds, b"IDMP-MAXSIZE", b"%d" % producers.most]
        sink.command([b"XCFGSET", key, *limits])
        for producer in producers.names():
            for message, entry_id in producers.messages(producer):
                sink.command([b"XIDMPRECORD", key, producer, message, format_id(entry_id)])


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


def _save_group(name: bytes, group: Group, sink: RdbSink, code: int) -> Iterator[None]:
    sink.write_string(name)
    _write_id(sink, group.last_id)
    sink.write_length(SEQ_MAX if group.entries_read == UNKNOWN_READ else group.entries_read)
    sink.write_length(group.pending.size())
    for pending in group.pending.all():
        sink.write_bytes(pending.id.to_bytes(ID_SIZE, "big"))
        sink.write_milliseconds(pending.delivered_ms)
        sink.write_length(pending.deliveries)
        yield
    sink.write_length(len(group.consumers))
    for consumer in group.consumers.values():
        sink.write_string(consumer.name)
        sink.write_milliseconds(consumer.seen_ms)
        if code >= TYPE_LISTPACKS_3:
            sink.write_milliseconds(consumer.active_ms)
        sink.write_length(consumer.pending.size())
        for pending in consumer.pending.all():
            sink.write_bytes(pending.id.to_bytes(ID_SIZE, "big"))
            yield
    if code >= TYPE_LISTPACKS_5:
        sink.write_length(len(group.released))
        for pending in group.released.values():
            sink.write_bytes(pending.id.to_bytes(ID_SIZE, "big"))
