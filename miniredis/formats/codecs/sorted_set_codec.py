"""The codec for sorted sets."""

from collections.abc import Iterator
from typing import Final, cast

from miniredis.datatypes.flat_forms import SORTED_SET_LISTPACK, FlatLoader, Opener
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.sorted_sets.expiring_sorted_sets import ExpiringSortedSet
from miniredis.datatypes.sorted_sets.score_packs import scores_adopt
from miniredis.datatypes.sorted_sets.sorted_sets import ADDED, SortedSet
from miniredis.formats.codecs.item_codec import at_once, replay_items
from miniredis.formats.compact.listpack import ListpackReader, encode
from miniredis.formats.compact.packed import PackedReader
from miniredis.formats.compact.ziplist import ZiplistReader
from miniredis.formats.digest import DIGEST_SIZE, digest_mix, digest_xor
from miniredis.formats.errors import FormatError
from miniredis.formats.member_expiry import decode_expiries, encode_expiries, expiry_command
from miniredis.formats.rdb_primitives import RdbSink, RdbSource, parse_score
from miniredis.formats.registry import (
    ITEMS_PER_COMMAND,
    CommandSink,
    CountedLoader,
    PackedLoader,
    ValueCodec,
    ValueLoader,
)
from miniredis.resp.numbers import format_double, shortest_digits

TYPE_TEXT_SCORES: Final = 3
TYPE_BINARY_SCORES: Final = 5
TYPE_ZIPLIST: Final = 12
TYPE_LISTPACK: Final = 17
BATCH: Final = 1024
BATCH_BYTES: Final = 1 << 16


class SortedSetCodec(ValueCodec):
    def __init__(self, limits: EncodingLimits) -> None:
        self._limits: EncodingLimits = limits

    def type_name(self) -> bytes:
        return b"zset"

    def digest_number(self) -> int:
        return 3

    def codes(self) -> list[int]:
        return [TYPE_TEXT_SCORES, TYPE_BINARY_SCORES, TYPE_ZIPLIST, TYPE_LISTPACK]

    def code_for(self, value: object) -> int:
        assert isinstance(value, SortedSet)
        return TYPE_LISTPACK if value.encoding() == b"listpack" else TYPE_BINARY_SCORES

    def save(self, value: object, sink: RdbSink) -> None:
        assert isinstance(value, SortedSet)
        value.show_hidden()  # a replica saves what its primary has not deleted yet
        size = value.size()
        if value.encoding() == b"listpack":
            sink.write_string(value.listpack() or encode(_texts(value, 0, size)))
            return
        assert value.tree is not None
        sink.write_length(size)
        start = 0
        while start < size:
            encoded, stop = value.tree.pairs.write(start, size, sink.compress, BATCH_BYTES)
            sink.write_bytes(encoded)
            if stop == start:
                stop = min(start + BATCH, size)
                save_pairs(_pairs(value, start, stop), sink)
            start = stop

    def extension(self, value: object) -> bytes:
        assert isinstance(value, SortedSet)
        return encode_expiries(value.expiries()) if value.has_expiries() else b""

    def extended(self, value: object, extension: bytes) -> object:
        assert isinstance(value, SortedSet)
        expiring = ExpiringSortedSet(self._limits)
        expiring.take_from(value)
        for member, at_ms in decode_expiries(extension).items():
            if at_ms < 0 or not expiring.contains(member):
                raise FormatError("an impossible expiry of a member")
            expiring.set_expiry(member, at_ms)
        return expiring

    def flat_openers(self) -> dict[int, Opener]:
        return {SORTED_SET_LISTPACK: self._open_flat}

    def _open_flat(self, pack: bytes) -> object:
        return SortedSet(self._limits, pack)

    def flat_loaders(self) -> dict[int, FlatLoader]:
        return {TYPE_LISTPACK: self._load_flat}

    def _load_flat(self, listpack: bytes) -> bytes | None:
        return _adopt(self._limits, listpack)

    def load(self, code: int, version: int) -> ValueLoader:
        if code in (TYPE_TEXT_SCORES, TYPE_BINARY_SCORES):
            return _SortedSetLoader(self._limits, code == TYPE_TEXT_SCORES)
        return _PackedSortedSetLoader(self._limits, code)

    def digest(self, value: object, digest: int) -> int:
        assert isinstance(value, SortedSet)
        size = value.size()
        for start in range(0, size, BATCH):
            stop = min(start + BATCH, size)
            scores = value.scores(start, stop)
            for index, member in enumerate(value.members(start, stop)):
                score = scores[index]
                assert isinstance(score, float)
                pair = digest_mix(digest_mix(0, member), shortest_digits(score))
                digest = digest_xor(digest, pair.to_bytes(DIGEST_SIZE, "big"))
        return digest

    def replay(self, key: bytes, value: object, sink: CommandSink) -> None:
        assert isinstance(value, SortedSet)
        value.show_hidden()
        size = value.size()
        for start in range(0, size, ITEMS_PER_COMMAND):
            at_once(replay_pairs(key, _pairs(value, start, min(start + ITEMS_PER_COMMAND, size)), sink))
        replay_expiries(key, value.expiries(), sink)

    def free_effort(self, value: object) -> int:
        assert isinstance(value, SortedSet)
        return 1 if value.encoding() == b"listpack" else value.size()


def _adopt(limits: EncodingLimits, listpack: bytes) -> bytes | None:
    return scores_adopt(listpack, limits.zset_max_listpack_entries, limits.zset_max_listpack_value)


def _pairs(value: SortedSet, start: int, stop: int) -> list[tuple[bytes, float]]:
    flat = value.pairs(start, stop)
    return [(cast(bytes, flat[at]), cast(float, flat[at + 1])) for at in range(0, len(flat), 2)]


def save_pairs(pairs: list[tuple[bytes, float]], sink: RdbSink) -> None:
    for member, score in pairs:
        sink.write_string(member)
        sink.write_double(score)


def replay_pairs(key: bytes, pairs: list[tuple[bytes, float]], sink: CommandSink) -> Iterator[None]:
    texts = [text for member, score in pairs for text in (format_double(score), member)]
    return replay_items([b"ZADD", key], texts, 2, sink)


def replay_expiries(key: bytes, expiries: dict[bytes, int], sink: CommandSink) -> None:
    for member, at_ms in expiries.items():
        sink.command(expiry_command(key, member, at_ms))


def _texts(value: SortedSet, start: int, stop: int) -> list[bytes]:
    """Members and scores as text, alternating."""
    found: list[bytes] = []
    scores = value.scores(start, stop)
    for index, member in enumerate(value.members(start, stop)):
        score = scores[index]
        assert isinstance(score, float)
        found.append(member)
        found.append(format_double(score))
    return found


class _SortedSetLoader(CountedLoader):
    def __init__(self, limits: EncodingLimits, text: bool) -> None:
        super().__init__()
        self._limits: EncodingLimits = limits
        self._set: SortedSet = SortedSet(limits)
        self.value = self._set
        self._text: bool = text

    def _read_item(self, source: RdbSource) -> None:
        member = source.read_string()
        if self._set.put(member, source.read_score(self._text)) != ADDED:
            raise FormatError("a sorted set has a member twice")

    def _read_items(self, source: RdbSource, most: int) -> int:
        is_skiplist = self._count > self._limits.zset_max_listpack_entries or self._set.encoding() == b"skiplist"
        if self._text or not is_skiplist:
            return 0
        position, count = self._set.become_skiplist().load(source.buffer(), source.position, most)
        source.position = position
        return count


class _PackedSortedSetLoader(PackedLoader):
    def __init__(self, limits: EncodingLimits, code: int) -> None:
        super().__init__(2)
        self._limits: EncodingLimits = limits
        self._set: SortedSet = SortedSet(limits)
        self.value = self._set
        self._code: int = code

    def _take_whole(self, blob: bytes) -> bool:
        pack = _adopt(self._limits, blob) if self._code == TYPE_LISTPACK else None
        if pack is not None:
            self.value = SortedSet(self._limits, pack)
        return pack is not None

    def _open(self, blob: bytes) -> PackedReader:
        return ListpackReader(blob) if self._code == TYPE_LISTPACK else ZiplistReader(blob)

    def _take(self, batch: list[bytes]) -> None:
        for index in range(0, len(batch), 2):
            if self._set.put(batch[index], parse_score(batch[index + 1])) != ADDED:
                raise FormatError("a sorted set has a member twice")
