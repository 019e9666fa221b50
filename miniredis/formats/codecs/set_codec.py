"""The codec for sets, with the format of Redis 8.12 for the expiry of members."""

from __future__ import annotations

from typing import Final

from miniredis.datatypes.expiring_sets import ExpiringSet
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.sets import SetValue
from miniredis.formats.compact import intset
from miniredis.formats.compact.listpack import ListpackReader
from miniredis.formats.compact.packed import PackedReader
from miniredis.formats.digest import digest_xor
from miniredis.formats.errors import FormatError
from miniredis.formats.rdb_primitives import RdbSink, RdbSource
from miniredis.formats.registry import (
    ITEMS_PER_COMMAND,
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
        return TYPE_SET if value.integers() is None else TYPE_INTSET

    def save(self, value: object, sink: RdbSink) -> None:
        assert isinstance(value, SetValue)
        if value.has_expiries():
            _save_with_expiry(value.members(), value.expiries(), sink)
            return
        integers = value.integers()
        if integers is not None:
            sink.write_string(intset.encode(list(integers)))
            return
        members = value.members()
        sink.write_length(len(members))
        sink.write_strings(members)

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
        members = value.members()
        for start in range(0, len(members), ITEMS_PER_COMMAND):
            sink.command([b"SADD", key, *members[start : start + ITEMS_PER_COMMAND]])
        for member, expiry_ms in value.expiries().items():
            sink.command([b"SPEXPIREAT", key, b"%d" % expiry_ms, b"MEMBERS", b"1", member])

    def free_effort(self, value: object) -> int:
        assert isinstance(value, SetValue)
        return value.size() if value.encoding() == b"hashtable" else 1


def _save_with_expiry(members: list[bytes], expiries: dict[bytes, int], sink: RdbSink) -> None:
    """Write the earliest expiry, then for each member 0 (no expiry) or its difference to the earliest plus 1."""
    earliest = min(expiries.values())
    sink.write_milliseconds(earliest)
    sink.write_length(len(members))
    for member in members:
        expiry_ms = expiries.get(member, -1)
        sink.write_length(0 if expiry_ms < 0 else expiry_ms - earliest + 1)
        sink.write_string(member)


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

    def _read_item(self, source: RdbSource) -> None:
        member = source.read_string()
        members = self._set
        if members is None:
            members = SetValue(self._limits, member, self._count)
            self._set = members
            self.value = members
        if not members.add(member):
            raise FormatError("a set has a member twice")


class _PackedSetLoader(PackedLoader):
    def __init__(self, limits: EncodingLimits, code: int) -> None:
        super().__init__(1)
        # A listpack of integers is not converted to an intset, as in Redis 7.2.
        self._set: SetValue = SetValue(limits, b"0" if code == TYPE_INTSET else b"")
        self.value = self._set
        self._code: int = code

    def _open(self, blob: bytes) -> PackedReader:
        return intset.IntsetReader(blob) if self._code == TYPE_INTSET else ListpackReader(blob)

    def _take(self, batch: list[bytes]) -> None:
        for member in batch:
            if not self._set.add(member):
                raise FormatError("a set has a member twice")
