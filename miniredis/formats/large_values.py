"""Write one large value in steps, as RDB data or as commands, for a snapshot, a checkpoint or a slot migration.

Collections are frozen (datatypes/frozen.py), so commands may change them between the steps.  A long bitmap, and a
stream with many pending entries in memory, must not change while `is_live` is set.  This module only cuts a value
into parts, which the codecs encode; the order of members and the compression of long strings may differ from theirs.
"""

from collections.abc import Iterator
from typing import cast

from miniredis.datatypes.arrays import MAX_INDEX, SLICE_SIZE, ArrayValue, Slice
from miniredis.datatypes.compression import Compressor
from miniredis.datatypes.frozen import END, FrozenBlocks, FrozenExpiry, FrozenTable, HeldBytes
from miniredis.datatypes.guards import GuardedBlock
from miniredis.datatypes.hashes import HashValue
from miniredis.datatypes.lists.list_blocks import Block
from miniredis.datatypes.lists.lists import ListValue
from miniredis.datatypes.paging.queues import Queue
from miniredis.datatypes.paging.stubs import QueueBlock, blocks_behind
from miniredis.datatypes.sets import SetValue
from miniredis.datatypes.sorted_sets.frozen_scores import FrozenScores
from miniredis.datatypes.sorted_sets.score_tree import ScoreTree
from miniredis.datatypes.sorted_sets.sorted_sets import SortedSet
from miniredis.datatypes.streams.stream_blocks import StreamBlock
from miniredis.datatypes.streams.streams import StreamValue
from miniredis.datatypes.value import Collection, Value
from miniredis.formats.codecs import array_codec, list_codec, sorted_set_codec, stream_codec
from miniredis.formats.codecs.item_codec import (
    FOR_VALKEY,
    PIECE_BYTES,
    replay_members,
    save_expiring,
    save_expiring_head,
)
from miniredis.formats.deflated import DeflatedText
from miniredis.formats.dump import seal_payload
from miniredis.formats.long_strings import STEP_BYTES, StepSink, write_long_string, write_texts
from miniredis.formats.member_expiry import save_expiries
from miniredis.formats.rdb_file import EXTENSION, OPCODE_AUX
from miniredis.formats.rdb_primitives import RdbSink
from miniredis.formats.rdb_versions import VALKEY_RDB_VERSION
from miniredis.formats.registry import CommandSink, LargeValue, ValueRegistry

#: A collection with more elements, or more than STEP_BYTES of memory, is large.
STEP_ELEMENTS: int = 256
#: Copying a string up to this length takes about a millisecond; writers of a longer one have to wait.
MAX_COPIED_BYTES: int = 2 << 20
#: Likewise for the pending entries and the message IDs of a stream.
MAX_COPIED_ENTRIES: int = 2000


def large_value(registry: ValueRegistry, value: object, version: int, held: HeldBytes) -> LargeValue | None:
    """Start writing `value` in steps; None if its codec should write it at once."""
    if isinstance(value, (bytes, bytearray)):
        return _String(value) if len(value) > STEP_BYTES else None
    if not isinstance(value, (HashValue, SetValue, SortedSet, ListValue, StreamValue, ArrayValue)):
        return registry.codec(value).large_value(value, version)
    size_bytes = value.memory()
    if value.size() <= STEP_ELEMENTS and size_bytes + value.paged_bytes() <= STEP_BYTES:
        return None
    large = _large_collection(registry, value, version, held)
    if large is not None:
        large.size_bytes = size_bytes
        large.has_pieces = True
    return large


def _large_collection(registry: ValueRegistry, value: Value, version: int, held: HeldBytes) -> LargeValue | None:
    if isinstance(value, ListValue):
        return _List(value, held)
    if isinstance(value, StreamValue):
        return _Stream(value, registry.code_in(value, version), held)
    if isinstance(value, ArrayValue):
        return _Array(value, held)
    assert isinstance(value, Collection)
    table = value.tree if isinstance(value, SortedSet) else value.large_table()
    if table is None or value.encoding() not in (b"hashtable", b"skiplist"):
        return None  # the configuration limits the size of the other encodings
    value.show_hidden()  # a replica saves what its primary has not deleted yet
    expiry = value.field_expiry()
    times = FrozenExpiry(expiry, held) if expiry is not None and expiry.size() > 0 else None
    if isinstance(table, ScoreTree):
        return _SortedSet(table, times, held)
    return _Members(FrozenTable(table, held), times, version, isinstance(value, HashValue))


class _String(LargeValue):
    def __init__(self, text: bytes | bytearray) -> None:
        super().__init__()
        self.is_live = isinstance(text, bytearray) and len(text) > MAX_COPIED_BYTES
        self._text: bytes | bytearray = text if self.is_live else bytes(text)
        self.size_bytes = len(text)
        self.has_pieces = True

    def save(self, sink: RdbSink) -> Iterator[None]:
        return write_long_string(self._text, sink)

    def replay(self, key: bytes, sink: CommandSink) -> Iterator[None]:
        sink.command([b"SET", key, bytes(self._text)])
        yield

    def send(self, key: bytes, version: int, sink: CommandSink) -> Iterator[None]:
        return _append_pieces(key, self._text, sink)


def _append_pieces(key: bytes, text: bytes | bytearray, sink: CommandSink) -> Iterator[None]:
    for start in range(0, len(text), PIECE_BYTES):
        sink.command([b"APPEND", key, bytes(text[start : start + PIECE_BYTES])])
        yield


def _expiries(members: list[bytes], times: FrozenExpiry | None) -> dict[bytes, int]:
    """Those members that have an expiry, with it."""
    if times is None:
        return {}
    return {member: at_ms for member in members if (at_ms := times.get(member)) >= 0}


class _Members(LargeValue):
    """A hash (`has_values`) or a set."""

    def __init__(self, table: FrozenTable, times: FrozenExpiry | None, version: int, has_values: bool) -> None:
        super().__init__()
        self._table: FrozenTable = table
        self._times: FrozenExpiry | None = times
        self._is_for_valkey: bool = has_values and version >= VALKEY_RDB_VERSION
        self._width: int = 2 if has_values else 1

    def _read(self) -> list[bytes]:
        """The next members, or fields and values alternating."""
        texts = self._table.read(STEP_ELEMENTS)
        return cast("list[bytes]", texts if self._width == 2 else texts[::2])

    def save(self, sink: RdbSink) -> Iterator[None]:
        return self._save_plain(sink) if self._times is None else self._save_expiring(self._times, StepSink(sink))

    def _save_plain(self, sink: RdbSink) -> Iterator[None]:
        sink.write_length(self._table.size)
        while self._table.position < END:
            yield from write_texts(self._read(), sink)
            yield

    def _save_expiring(self, times: FrozenExpiry, sink: StepSink) -> Iterator[None]:
        earliest_ms = FOR_VALKEY if self._is_for_valkey else times.earliest_ms
        save_expiring_head(self._table.size, earliest_ms, sink)
        while self._table.position < END:
            save_expiring(self._read(), self._width, times.get, earliest_ms, sink)
            yield from sink.pass_on()

    def replay(self, key: bytes, sink: CommandSink) -> Iterator[None]:
        while self._table.position < END:
            texts = self._read()
            yield from replay_members(key, texts, self._width, _expiries(texts[:: self._width], self._times), sink)
            yield

    def close(self) -> None:
        self._table.close()
        if self._times is not None:
            self._times.close()


class _SortedSet(LargeValue):
    def __init__(self, tree: ScoreTree, times: FrozenExpiry | None, held: HeldBytes) -> None:
        super().__init__()
        self._scores: FrozenScores = FrozenScores(tree, held)
        self._times: FrozenExpiry | None = times
        #: The extension takes two passes over the members, since its length comes first.
        self._passes: list[FrozenScores] = [] if times is None else [FrozenScores(tree, held), FrozenScores(tree, held)]

    def save_extension(self, sink: RdbSink) -> Iterator[None]:
        if self._times is None:
            return
        size = 0
        for piece in _extension(self._passes[0], self._times):
            size += len(piece)
            yield
        sink.write_byte(OPCODE_AUX)
        sink.write_string(EXTENSION)
        sink.write_length(size)
        for piece in _extension(self._passes[1], self._times):
            sink.write_bytes(piece)
            yield

    def save(self, sink: RdbSink) -> Iterator[None]:
        sink.write_length(self._scores.size)
        steps = StepSink(sink)
        while not self._scores.is_read():
            encoded = self._scores.read_encoded(sink.compress, STEP_BYTES)
            steps.write_bytes(encoded)
            if not encoded:
                sorted_set_codec.save_pairs(self._scores.read(), steps)
            yield from steps.pass_on()

    def replay(self, key: bytes, sink: CommandSink) -> Iterator[None]:
        for members in self._passes:
            members.close()
        while not self._scores.is_read():
            pairs = self._scores.read()
            yield from sorted_set_codec.replay_pairs(key, pairs, sink)
            sorted_set_codec.replay_expiries(key, _expiries([member for member, _ in pairs], self._times), sink)
            yield

    def close(self) -> None:
        for members in self._passes:
            members.close()
        self._scores.close()
        if self._times is not None:
            self._times.close()


def _extension(members: FrozenScores, times: FrozenExpiry) -> Iterator[bytes]:
    """What `encode_expiries` returns, in pieces."""
    sink = RdbSink(compress=False)
    sink.write_length(times.count)
    while not members.is_read():
        save_expiries(_expiries([member for member, _ in members.read()], times), sink)
        yield sink.take()


class _Queue(LargeValue):
    def __init__(self, value: Queue, held: HeldBytes) -> None:
        super().__init__()
        self._parts: FrozenBlocks = FrozenBlocks(cast(list[GuardedBlock], value.parts()), held)
        self._block_count: int = value.block_count()
        self._key: bytes = value.own_key()

    def _blocks(self) -> Iterator[QueueBlock | None]:
        """Yields None after it has set `wanted`."""
        index = 0
        for _ in range(self._parts.count):
            part = cast(QueueBlock, self._parts.read())
            extent, count = part.extent(), part.item_count()
            if extent is not None:
                self.wanted = extent.page.source.begin_read(extent.page)
                yield None
            yield from blocks_behind(part, self._key, index)
            index += count

    def close(self) -> None:
        self._parts.close()


class _List(_Queue):
    def __init__(self, value: ListValue, held: HeldBytes) -> None:
        super().__init__(value, held)
        self._compressor: Compressor | None = value.limits.list_compressor

    def save(self, sink: RdbSink) -> Iterator[None]:
        sink.write_length(self._block_count)
        steps = StepSink(sink)
        for block in self._blocks():
            if isinstance(block, Block):
                list_codec.save_node(block, self._compressor, steps)
            yield from steps.pass_on()

    def replay(self, key: bytes, sink: CommandSink) -> Iterator[None]:
        for block in self._blocks():
            if isinstance(block, Block):
                yield from list_codec.replay_block(key, block, self._compressor, sink)
            else:
                yield


class _Stream(_Queue):
    def __init__(self, value: StreamValue, code: int, held: HeldBytes) -> None:
        super().__init__(value, held)
        self._code: int = code
        entries = sum([group.hot().size() + len(group.consumers) for group in value.groups.values()])
        self.is_live = entries + (0 if value.producers is None else value.producers.count()) > MAX_COPIED_ENTRIES
        self._rest: StreamValue = value if self.is_live else value.without_entries()

    def _freeze(self) -> Iterator[None]:
        """Writers need not wait for the pending entries on disk, since a copy shares their pages."""
        if self.is_live and self._rest.has_cold_pending():
            twin = StreamValue(self._rest.limits)
            yield from self._rest.copy_without_entries(twin)
            self._rest, self.is_live = twin, False

    def save(self, sink: RdbSink) -> Iterator[None]:
        yield from self._freeze()
        if not self.is_live:
            yield from self._save_nodes(sink)
            yield from stream_codec.save_rest(self._rest, sink, self._code)
            return
        # What follows the entries is encoded first, so that writers wait only for that.
        rest, chunks = RdbSink(sink.compress), DeflatedText()
        for _ in stream_codec.save_rest(self._rest, rest, self._code):
            if rest.size >= STEP_BYTES:
                chunks.append(rest.take())
                yield
        chunks.append(rest.take())
        self.is_live = False
        yield from self._save_nodes(sink)
        for chunk in chunks.pieces():
            sink.write_bytes(chunk)
            yield

    def _save_nodes(self, sink: RdbSink) -> Iterator[None]:
        sink.write_length(self._block_count)
        steps = StepSink(sink)
        for block in self._blocks():
            if isinstance(block, StreamBlock):
                stream_codec.save_node(block, steps)
            yield from steps.pass_on()

    def replay(self, key: bytes, sink: CommandSink) -> Iterator[None]:
        yield from self._freeze()
        yield from self._replay_entries(key, sink)
        yield from stream_codec.replay_rest(key, self._rest, sink)

    def _replay_entries(self, key: bytes, sink: CommandSink) -> Iterator[None]:
        for block in self._blocks():
            if isinstance(block, StreamBlock):
                stream_codec.replay_block(key, block, sink)
            yield

    def send(self, key: bytes, version: int, sink: CommandSink) -> Iterator[None]:
        return self._restore_and_fill(key, version, sink)

    def _restore_and_fill(self, key: bytes, version: int, sink: CommandSink) -> Iterator[None]:
        """No command sets the times of a consumer, or makes a deleted entry pending; so RESTORE brings the groups."""
        yield from self._freeze()
        payload = RdbSink(compress=False)
        payload.write_byte(self._code)
        yield from stream_codec.save_emptied(self._rest, payload, self._code)
        sink.command([b"RESTORE", key, b"0", seal_payload(payload, version)])
        last = stream_codec.set_id_command(key, self._rest)
        self.is_live = False
        yield from self._replay_entries(key, sink)
        sink.command(last)


class _Array(LargeValue):
    def __init__(self, value: ArrayValue, held: HeldBytes) -> None:
        super().__init__()
        self._size: int = value.size()
        self._cursor: int = value.cursor
        self._numbers: list[int] = list(value.slices_between(0, MAX_INDEX))
        slices: list[GuardedBlock] = [value.slice(number) for number in self._numbers]
        self._slices: FrozenBlocks = FrozenBlocks(slices, held)

    def _items(self) -> Iterator[array_codec.Items]:
        for number in self._numbers:
            items = cast(Slice, self._slices.read()).items(0, SLICE_SIZE - 1)
            yield [(number * SLICE_SIZE + offset, element) for offset, element in items]

    def save(self, sink: RdbSink) -> Iterator[None]:
        return array_codec.save_in_steps(self._size, self._cursor, self._items(), sink)

    def replay(self, key: bytes, sink: CommandSink) -> Iterator[None]:
        return array_codec.replay_in_steps(key, self._cursor, self._items(), sink)

    def close(self) -> None:
        self._slices.close()
