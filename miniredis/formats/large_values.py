"""Write one large value in steps, as RDB data or as commands, for a snapshot without a fork.

Hashes, sets, sorted sets, lists and streams are frozen (datatypes/frozen.py), so commands may change them between the
steps.  For other values `is_live` is set: they must not change before the last step.  The formats are those of the
codecs; only the order of members and the compression of long strings may differ.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final, cast

from miniredis.datatypes.arrays import ArrayValue
from miniredis.datatypes.compression import Compressor
from miniredis.datatypes.frozen import ABSENT, END, FrozenBlocks, FrozenTable, HeldBytes
from miniredis.datatypes.guards import GuardedBlock
from miniredis.datatypes.hashes import HashValue
from miniredis.datatypes.lists.list_blocks import Block
from miniredis.datatypes.lists.lists import ListValue
from miniredis.datatypes.sets import SetValue
from miniredis.datatypes.shards import append_pairs
from miniredis.datatypes.sorted_sets.sorted_sets import SortedSet
from miniredis.datatypes.streams.stream_blocks import StreamBlock
from miniredis.datatypes.streams.streams import StreamValue
from miniredis.datatypes.table import Table
from miniredis.datatypes.value import Value
from miniredis.formats.codecs import array_codec, stream_codec
from miniredis.formats.codecs.list_codec import CONTAINER_PACKED, CONTAINER_PLAIN
from miniredis.formats.compact.listpack import encode
from miniredis.formats.long_strings import STEP_BYTES, write_long_string, write_texts
from miniredis.formats.member_expiry import encode_expiries_in_pieces, expiry_command
from miniredis.formats.rdb_file import EXTENSION, OPCODE_AUX
from miniredis.formats.rdb_primitives import RdbSink
from miniredis.formats.rdb_versions import VALKEY_RDB_VERSION
from miniredis.formats.registry import ITEMS_PER_COMMAND, CommandSink, LargeValue, ValueRegistry
from miniredis.resp.numbers import format_double

#: A collection with more elements, or more than STEP_BYTES of memory, is large.
STEP_ELEMENTS: Final = 256
STEP_SHARDS: Final = 8
#: Copying a string up to this length takes about a millisecond; writers of a longer one have to wait.
MAX_COPIED_BYTES: Final = 2 << 20
#: Likewise for the pending entries and the message IDs of a stream.
MAX_COPIED_ENTRIES: Final = 2000
STEP_TIMES: Final = 8192


def large_value(registry: ValueRegistry, value: object, version: int, held: HeldBytes) -> LargeValue | None:
    """Start writing `value` in steps; None if its codec should write it at once."""
    if isinstance(value, (bytes, bytearray)):
        return _String(value) if len(value) > STEP_BYTES else None
    if not isinstance(value, (HashValue, SetValue, SortedSet, ListValue, StreamValue, ArrayValue)):
        return registry.codec(value).large_value(value)
    size_bytes = value.memory()
    if value.size() <= STEP_ELEMENTS and size_bytes <= STEP_BYTES:
        return None
    large = _large_collection(registry, value, version, held)
    if large is not None:
        large.size_bytes = size_bytes
    return large


def _large_collection(registry: ValueRegistry, value: Value, version: int, held: HeldBytes) -> LargeValue | None:
    if isinstance(value, ListValue):
        return _List(value, held)
    if isinstance(value, StreamValue):
        return _Stream(value, registry.code_in(value, version), held)
    if isinstance(value, ArrayValue):
        return _Array(value)
    table = value.large_table()
    if table is None or value.encoding() not in (b"hashtable", b"skiplist"):
        return None  # the configuration limits the size of the other encodings
    if isinstance(value, SortedSet):
        return _SortedSet(value, table, held)
    assert isinstance(value, (HashValue, SetValue))
    return _Members(FrozenTable(table, held), value.expiries().copy(), version, isinstance(value, HashValue))


class _String(LargeValue):
    def __init__(self, text: bytes | bytearray) -> None:
        super().__init__()
        self.is_live = isinstance(text, bytearray) and len(text) > MAX_COPIED_BYTES
        self._text: bytes | bytearray = text if self.is_live else bytes(text)
        self.size_bytes = len(text)

    def save(self, sink: RdbSink) -> Iterator[None]:
        return write_long_string(self._text, sink)

    def replay(self, key: bytes, sink: CommandSink) -> Iterator[None]:
        sink.command([b"SET", key, bytes(self._text)])
        yield


class _Members(LargeValue):
    """A hash (`has_values`) or a set."""

    def __init__(self, table: FrozenTable, expiries: dict[bytes, int], version: int, has_values: bool) -> None:
        super().__init__()
        self._table: FrozenTable = table
        self._expiries: dict[bytes, int] = expiries
        self._is_for_valkey: bool = has_values and version >= VALKEY_RDB_VERSION
        self._has_values: bool = has_values
        self._width: int = 2 if has_values else 1

    def _read(self) -> list[bytes]:
        """The next members, or fields and values alternating."""
        changed: list[tuple[bytes, object]] = []
        texts: list[bytes] = []
        append_pairs(self._table.read(STEP_SHARDS, changed), texts, self._has_values)
        for member, old in changed:
            texts.append(member)
            if self._has_values:
                texts.append(cast(bytes, old))
        return texts

    def save(self, sink: RdbSink) -> Iterator[None]:
        earliest = 1 << 62
        if self._expiries and not self._is_for_valkey:
            for count, at_ms in enumerate(self._expiries.values()):
                earliest = min(earliest, at_ms)
                if count % STEP_TIMES == 0:
                    yield
            sink.write_milliseconds(earliest)
        sink.write_length(self._table.size)
        while self._table.position < END:
            if self._expiries:
                yield from self._save_with_expiry(self._read(), earliest, sink)
            else:
                yield from write_texts(self._read(), sink)
            yield

    def _save_with_expiry(self, texts: list[bytes], earliest: int, sink: RdbSink) -> Iterator[None]:
        for at in range(0, len(texts), self._width):
            at_ms = self._expiries.get(texts[at], -1)
            if not self._is_for_valkey:
                sink.write_length(0 if at_ms < 0 else at_ms - earliest + 1)
            yield from write_texts(texts[at : at + self._width], sink)
            if self._is_for_valkey:
                sink.write_milliseconds(at_ms)
            if sink.size >= STEP_BYTES:
                yield

    def replay(self, key: bytes, sink: CommandSink) -> Iterator[None]:
        add, expire, word = (
            (b"HMSET", b"HPEXPIREAT", b"FIELDS") if self._has_values else (b"SADD", b"SPEXPIREAT", b"MEMBERS")
        )
        while self._table.position < END:
            yield from _replay_in_groups([add, key], self._read(), self._width, sink)
        for member, at_ms in self._expiries.items():
            sink.command([expire, key, b"%d" % at_ms, word, b"1", member])
            yield

    def close(self) -> None:
        self._table.close()


def _replay_in_groups(head: list[bytes], texts: list[bytes], width: int, sink: CommandSink) -> Iterator[None]:
    for start in range(0, len(texts), width * ITEMS_PER_COMMAND):
        sink.command(head + texts[start : start + width * ITEMS_PER_COMMAND])
        yield


class _FrozenScores(FrozenTable):
    """Reads a sorted set in its order, which loads much faster, and last the members that changed before their turn."""

    def __init__(self, value: SortedSet, table: Table, held: HeldBytes) -> None:
        super().__init__(table, held)
        self._value: SortedSet = value
        self._left: int = table.size()  # members that were neither read nor kept
        self._last: tuple[float, bytes] | None = None  # the order was read up to here

    def before_change(self, table: object, key: bytes) -> None:
        if self._left == 0 or not self.is_unread(key):
            return
        score = self.table.peek(key)
        if score is None or (self._last is not None and not _is_after(cast(float, score), key, self._last)):
            self.keep(key, ABSENT)  # it may get a place in the part of the order that is still to come
        else:
            self.keep(key, score)
            self._left -= 1

    def read_pairs(self) -> list[tuple[bytes, object]]:
        if self._left == 0:
            return self.read_changed(STEP_SHARDS)
        start = self._next_rank()
        stop = min(start + STEP_ELEMENTS, self._value.size())
        members, scores = self._value.members(start, stop), self._value.scores(start, stop)
        self._last = (cast(float, scores[-1]), members[-1])
        changed = set(self.changed_among(members))
        pairs = [(member, scores[at]) for at, member in enumerate(members) if not changed or member not in changed]
        self._left -= len(pairs)
        return pairs

    def _next_rank(self) -> int:
        """The present rank of the first member after `_last`, which may have been removed."""
        if self._last is None:
            return 0
        score, member = self._last
        low = self._value.count_below(score, inclusive=False)
        high = self._value.count_below(score, inclusive=True)
        while low < high:
            middle = (low + high) // 2
            if self._value.members(middle, middle + 1)[0] <= member:
                low = middle + 1
            else:
                high = middle
        return low


def _is_after(score: float, member: bytes, other: tuple[float, bytes]) -> bool:
    return score > other[0] or (score == other[0] and member > other[1])


class _SortedSet(LargeValue):
    def __init__(self, value: SortedSet, table: Table, held: HeldBytes) -> None:
        super().__init__()
        value.show_hidden()  # a replica saves what its primary has not deleted yet
        self._scores: _FrozenScores = _FrozenScores(value, table, held)
        self._expiries: dict[bytes, int] = value.expiries().copy()

    def save_extension(self, sink: RdbSink) -> Iterator[None]:
        if not self._expiries:
            return
        size = 0
        for piece in encode_expiries_in_pieces(self._expiries, STEP_BYTES):
            size += len(piece)
            yield
        sink.write_byte(OPCODE_AUX)
        sink.write_string(EXTENSION)
        sink.write_length(size)
        for piece in encode_expiries_in_pieces(self._expiries, STEP_BYTES):
            sink.write_bytes(piece)
            yield

    def save(self, sink: RdbSink) -> Iterator[None]:
        sink.write_length(self._scores.size)
        while self._scores.position < END:
            for member, score in self._scores.read_pairs():
                if sink.size + len(member) > STEP_BYTES:
                    yield
                    yield from write_long_string(member, sink)
                else:
                    sink.write_string(member)
                sink.write_double(cast(float, score))
            yield

    def replay(self, key: bytes, sink: CommandSink) -> Iterator[None]:
        while self._scores.position < END:
            pairs = self._scores.read_pairs()
            texts = [text for member, score in pairs for text in (format_double(cast(float, score)), member)]
            yield from _replay_in_groups([b"ZADD", key], texts, 2, sink)
        for member, at_ms in self._expiries.items():
            sink.command(expiry_command(key, member, at_ms))
            yield

    def close(self) -> None:
        self._scores.close()


class _List(LargeValue):
    def __init__(self, value: ListValue, held: HeldBytes) -> None:
        super().__init__()
        self._blocks: FrozenBlocks = FrozenBlocks(cast(list[GuardedBlock], value.blocks()), held)
        self._compressor: Compressor | None = value.limits.list_compressor

    def _entries(self, block: Block) -> list[bytes]:
        entries: list[bytes] = []
        block.read_into(entries, self._compressor, 0, block.count)
        return entries

    def save(self, sink: RdbSink) -> Iterator[None]:
        sink.write_length(self._blocks.count)
        for _ in range(self._blocks.count):
            block = cast(Block, self._blocks.read())
            sink.write_length(CONTAINER_PACKED if block.large is None else CONTAINER_PLAIN)
            yield from write_long_string(encode(self._entries(block)) if block.large is None else block.large, sink)
            yield

    def replay(self, key: bytes, sink: CommandSink) -> Iterator[None]:
        for _ in range(self._blocks.count):
            yield from _replay_in_groups([b"RPUSH", key], self._entries(cast(Block, self._blocks.read())), 1, sink)

    def close(self) -> None:
        self._blocks.close()


class _Stream(LargeValue):
    def __init__(self, value: StreamValue, code: int, held: HeldBytes) -> None:
        super().__init__()
        blocks: list[GuardedBlock] = [value.block(place) for place in range(value.block_count())]
        self._blocks: FrozenBlocks = FrozenBlocks(blocks, held)
        self._code: int = code
        entries = sum([group.pending.size() + len(group.consumers) for group in value.groups.values()])
        self.is_live = entries + (0 if value.producers is None else value.producers.count()) > MAX_COPIED_ENTRIES
        self._rest: StreamValue = value if self.is_live else value.without_entries()

    def save(self, sink: RdbSink) -> Iterator[None]:
        sink.write_length(self._blocks.count)
        for _ in range(self._blocks.count):
            block = cast(StreamBlock, self._blocks.read())
            sink.write_string(block.master_id.to_bytes(stream_codec.ID_SIZE, "big"))
            yield from write_long_string(stream_codec.encode_block(block), sink)
            yield
        yield from stream_codec.save_rest(self._rest, sink, self._code)

    def replay(self, key: bytes, sink: CommandSink) -> Iterator[None]:
        for _ in range(self._blocks.count):
            stream_codec.replay_block(key, cast(StreamBlock, self._blocks.read()), sink)
            yield
        yield from stream_codec.replay_rest(key, self._rest, sink)

    def close(self) -> None:
        self._blocks.close()


class _Array(LargeValue):
    def __init__(self, value: ArrayValue) -> None:
        super().__init__()
        self.is_live = True
        self._value: ArrayValue = value

    def save(self, sink: RdbSink) -> Iterator[None]:
        return array_codec.save_in_steps(self._value, sink)

    def replay(self, key: bytes, sink: CommandSink) -> Iterator[None]:
        return array_codec.replay_in_steps(key, self._value, sink)
