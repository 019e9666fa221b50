"""The codec for sets, with the format of Redis 8.12 for the expiry of members."""

from typing import Final

from miniredis.datatypes.expiring_sets import ExpiringSet
from miniredis.datatypes.flat_forms import INTSET, SET_LISTPACK, FlatLoader, Opener
from miniredis.datatypes.intsets import intset_adopt, intset_count
from miniredis.datatypes.item_packs import CONVERTED_ENTRY_LIMIT, PACK_LIMIT, is_overfull, items_adopt
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.sets import SET_CONVERTED, SetValue
from miniredis.formats.codecs.item_codec import at_once, replay_members, save_all_expiring
from miniredis.formats.compact import intset
from miniredis.formats.compact.listpack import ListpackReader
from miniredis.formats.compact.packed import PackedReader
from miniredis.formats.digest import digest_xor
from miniredis.formats.errors import FormatError
from miniredis.formats.rdb_primitives import RdbSink, RdbSource
from miniredis.formats.registry import (
    ENTRIES_AT_ONCE,
    CommandSink,
    CountedLoader,
    PackedLoader,
    ValueCodec,
    ValueLoader,
)
from miniredis.resp.numbers import parse_int64

TYPE_SET: Final = 2
TYPE_INTSET: Final = 11
TYPE_LISTPACK: Final = 20
TYPE_LISTPACK_EXPIRY: Final = 34
TYPE_EXPIRY: Final = 35
GREATEST_EXPIRY_MS: Final = (1 << 63) - 1


class SetCodec(ValueCodec):
    def __init__(self, limits: EncodingLimits) -> None:
        self._limits: EncodingLimits = limits

    def type_name(self) -> bytes:
        return b"set"

    def digest_number(self) -> int:
        return 2

    def codes(self) -> list[int]:
        return [TYPE_SET, TYPE_INTSET, TYPE_LISTPACK, TYPE_LISTPACK_EXPIRY, TYPE_EXPIRY]

    def code_for(self, value: object) -> int:
        """Sets are never saved as listpacks here, because Redis 7.0 cannot load them."""
        assert isinstance(value, SetValue)
        if value.has_expiries():
            return TYPE_EXPIRY
        return TYPE_SET if value.intset() is None else TYPE_INTSET

    def save(self, value: object, sink: RdbSink) -> None:
        assert isinstance(value, SetValue)
        if value.has_expiries():
            save_all_expiring(value.members(), 1, value.expiries(), for_valkey=False, sink=sink)
            return
        integers = value.intset()
        if integers is not None:
            sink.write_string(integers)
            return
        members = value.members()
        sink.write_length(len(members))
        sink.write_strings(members)

    def flat_openers(self) -> dict[int, Opener]:
        return dict.fromkeys([INTSET, SET_LISTPACK, SET_CONVERTED], self._open_flat)

    def _open_flat(self, pack: bytes) -> object:
        return SetValue(self._limits, pack=pack)

    def flat_loaders(self) -> dict[int, FlatLoader]:
        return {TYPE_INTSET: self._load_intset, TYPE_LISTPACK: self._load_listpack, TYPE_SET: self._load_members}

    def _load_intset(self, stored: bytes) -> bytes | None:
        return _adopt_intset(self._limits, stored)

    def _load_listpack(self, stored: bytes) -> bytes | None:
        return _adopt(self._limits, stored)

    def _load_members(self, members: list[bytes]) -> bytes | None:
        return _adopt_members(self._limits, members)

    def load(self, code: int, version: int) -> ValueLoader:
        if code == TYPE_EXPIRY:
            return _ExpiryLoader(self._limits)
        if code == TYPE_LISTPACK_EXPIRY:
            return _PackedExpiryLoader(self._limits)
        return _SetLoader(self._limits) if code == TYPE_SET else _PackedSetLoader(self._limits, code)

    def digest(self, value: object, digest: int) -> int:
        assert isinstance(value, SetValue)
        for member in value.members():
            digest = digest_xor(digest, member)
        return digest

    def replay(self, key: bytes, value: object, sink: CommandSink) -> None:
        assert isinstance(value, SetValue)
        at_once(replay_members(key, value.members(), 1, value.expiries(), sink))

    def free_effort(self, value: object) -> int:
        assert isinstance(value, SetValue)
        return value.size() if value.encoding() == b"hashtable" else 1


def _adopt(limits: EncodingLimits, stored: bytes | list[bytes]) -> bytes | None:
    """The pack for a listpack or for members; None if they must be loaded one by one."""
    pack = items_adopt(SET_LISTPACK, stored, limits.set_max_listpack_entries, limits.set_max_listpack_value)
    return None if pack is None or is_overfull(pack) else pack


def _adopt_members(limits: EncodingLimits, members: list[bytes]) -> bytes | None:
    if len(members) > CONVERTED_ENTRY_LIMIT or all(parse_int64(member) is not None for member in members):
        return None  # they may become a table or an intset
    return _adopt(limits, members)


def _adopt_intset(limits: EncodingLimits, stored: bytes) -> bytes | None:
    flat = intset_adopt(stored)
    return None if flat is None or intset_count(flat) > limits.set_max_intset_entries else flat


def _put(value: ExpiringSet, member: bytes, expiry_ms: int) -> None:
    if not value.add(member):
        raise FormatError("a set has a member twice")
    if expiry_ms >= 0:
        if expiry_ms > GREATEST_EXPIRY_MS:
            raise FormatError("an impossible expiry of a member")
        value.set_expiry(member, expiry_ms)


class _ExpiryLoader(CountedLoader):
    """Reads members, each after its expiry relative to the earliest one."""

    def __init__(self, limits: EncodingLimits) -> None:
        super().__init__()
        self._set: ExpiringSet = ExpiringSet(limits)
        self.value = self._set
        self._base_ms: int = 0

    def _read_head(self, source: RdbSource) -> None:
        self._base_ms = source.read_milliseconds() - 1

    def _read_item(self, source: RdbSource) -> None:
        time_ms = source.read_length()
        member = source.read_string()
        if time_ms > 0 and time_ms + self._base_ms < 0:
            raise FormatError("an impossible expiry of a member")
        _put(self._set, member, -1 if time_ms == 0 else time_ms + self._base_ms)


class _PackedExpiryLoader(PackedLoader):
    """Reads the earliest expiry, and a listpack of members and absolute times (0: no expiry)."""

    def __init__(self, limits: EncodingLimits) -> None:
        super().__init__(2)
        self._set: ExpiringSet = ExpiringSet(limits)
        self.value = self._set

    def _read_head(self, source: RdbSource) -> None:
        source.read_milliseconds()

    def _open(self, blob: bytes) -> PackedReader:
        return ListpackReader(blob)

    def _take(self, batch: list[bytes]) -> None:
        for index in range(0, len(batch), 2):
            expiry_ms = parse_int64(batch[index + 1])
            if expiry_ms is None or expiry_ms < 0:
                raise FormatError("an impossible expiry of a member")
            _put(self._set, batch[index], -1 if expiry_ms == 0 else expiry_ms)


class _SetLoader(CountedLoader):
    def __init__(self, limits: EncodingLimits) -> None:
        super().__init__()
        self._limits: EncodingLimits = limits
        self._set: SetValue | None = None

    def _read_items(self, source: RdbSource, most: int) -> int:
        members = source.read_entries(min(most, ENTRIES_AT_ONCE), 1)
        pack = _adopt_members(self._limits, members) if len(members) == self._count else None
        if pack is not None:
            self.value = SetValue(self._limits, pack=pack)
            return len(members)
        value = self._set
        if value is None:
            value = SetValue(self._limits, members[0], self._count)
            self._set = value
            self.value = value
        value.fill(members)
        if value.size() != self._count - self._left + len(members):
            raise FormatError("a set has a member twice")
        return len(members)


class _PackedSetLoader(PackedLoader):
    def __init__(self, limits: EncodingLimits, code: int) -> None:
        super().__init__(1)
        # A listpack of integers is not converted to an intset, as in Redis 7.2.
        self._set: SetValue = SetValue(limits, b"0" if code == TYPE_INTSET else b"")
        self.value = self._set
        self._limits: EncodingLimits = limits
        self._code: int = code

    def _take_whole(self, blob: bytes) -> bool:
        if self._code == TYPE_INTSET:
            pack = _adopt_intset(self._limits, blob)
        else:
            pack = _adopt(self._limits, blob) if len(blob) < PACK_LIMIT else None
        if pack is not None:
            self.value = SetValue(self._limits, pack=pack)
        return pack is not None

    def _open(self, blob: bytes) -> PackedReader:
        return intset.IntsetReader(blob) if self._code == TYPE_INTSET else ListpackReader(blob)

    def _take(self, batch: list[bytes]) -> None:
        for member in batch:
            if not self._set.add(member):
                raise FormatError("a set has a member twice")
