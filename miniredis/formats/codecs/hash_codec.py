"""The codec for hashes, with the formats of Redis 7.4 and Valkey 9 for the expiry of fields."""

from typing import Final

from miniredis.datatypes.flat_forms import HASH_LISTPACK, FlatLoader, Opener
from miniredis.datatypes.hashes import HASH_CONVERTED, HashValue
from miniredis.datatypes.item_packs import (
    ENTRY_LIMIT,
    EXPIRING,
    EXPIRING_CONVERTED,
    PACK_LIMIT,
    is_overfull,
    items_adopt,
    with_form,
)
from miniredis.datatypes.limits import EncodingLimits
from miniredis.formats.codecs import path_hash_codec
from miniredis.formats.codecs.item_codec import at_once, replay_members, save_all_expiring
from miniredis.formats.compact.listpack import ListpackReader, encode
from miniredis.formats.compact.packed import PackedReader
from miniredis.formats.compact.ziplist import ZiplistReader
from miniredis.formats.compact.zipmap import ZipmapReader
from miniredis.formats.digest import DIGEST_SIZE, digest_mix, digest_xor
from miniredis.formats.errors import FormatError, IncompleteError
from miniredis.formats.rdb_primitives import RdbSink, RdbSource
from miniredis.formats.registry import (
    ENTRIES_AT_ONCE,
    VALKEY_RDB_VERSION,
    CommandSink,
    CountedLoader,
    PackedLoader,
    ValueCodec,
    ValueLoader,
)
from miniredis.resp.numbers import parse_int64

TYPE_HASH: Final = 4
TYPE_ZIPMAP: Final = 9
TYPE_ZIPLIST: Final = 13
TYPE_LISTPACK: Final = 16
TYPE_VALKEY_EXPIRY: Final = 22  # in data of Valkey 9; Redis uses the next code
TYPE_EXPIRY_PRE_RELEASE: Final = 22
TYPE_LISTPACK_EXPIRY_PRE_RELEASE: Final = 23
TYPE_EXPIRY: Final = 24
TYPE_LISTPACK_EXPIRY: Final = 25
#: Added to the digest for a field that expires, as in Redis.
FIELD_EXPIRY_MARK: Final = b"!!hexpire!!"
GREATEST_EXPIRY_MS: Final = (1 << 63) - 1
_LONGEST_TIME: Final = 19  # digits
# Redis 8.10: hashes with the same fields share a template of names.  A payload contains it; a file refers to its
# number.
TYPE_TEMPLATE_LISTPACK: Final = 29
TYPE_TEMPLATE_LISTPACK_REFERENCE: Final = 30
TYPE_TEMPLATE_ARRAY: Final = 31
TYPE_TEMPLATE_ARRAY_REFERENCE: Final = 32


class HashCodec(ValueCodec):
    def __init__(self, limits: EncodingLimits) -> None:
        self._limits: EncodingLimits = limits

    def type_name(self) -> bytes:
        return b"hash"

    def digest_number(self) -> int:
        return 4

    def codes(self) -> list[int]:
        return [
            TYPE_HASH,
            TYPE_ZIPMAP,
            TYPE_ZIPLIST,
            TYPE_LISTPACK,
            TYPE_EXPIRY_PRE_RELEASE,
            TYPE_LISTPACK_EXPIRY_PRE_RELEASE,
            TYPE_EXPIRY,
            TYPE_LISTPACK_EXPIRY,
            TYPE_TEMPLATE_LISTPACK,
            TYPE_TEMPLATE_LISTPACK_REFERENCE,
            TYPE_TEMPLATE_ARRAY,
            TYPE_TEMPLATE_ARRAY_REFERENCE,
        ]

    def code_for(self, value: object) -> int:
        assert isinstance(value, HashValue)
        if value.has_expiries():
            return TYPE_EXPIRY
        return TYPE_LISTPACK if value.encoding() == b"listpack" else TYPE_HASH

    def save(self, value: object, sink: RdbSink) -> None:
        assert isinstance(value, HashValue)
        listpack = value.listpack()
        if listpack is not None:
            sink.write_string(listpack)
            return
        items = value.items()
        if value.has_expiries():
            save_all_expiring(items, 2, value.expiries(), for_valkey=False, sink=sink)
        elif value.encoding() == b"listpack":
            sink.write_string(encode(items))
        else:
            sink.write_length(len(items) >> 1)
            sink.write_strings(items)

    def code_for_valkey(self, value: object) -> int:
        assert isinstance(value, HashValue)
        return TYPE_VALKEY_EXPIRY if value.has_expiries() else self.code_for(value)

    def save_for_valkey(self, value: object, sink: RdbSink) -> None:
        assert isinstance(value, HashValue)
        if value.has_expiries():
            save_all_expiring(value.items(), 2, value.expiries(), for_valkey=True, sink=sink)
        else:
            self.save(value, sink)

    def extended(self, value: object, extension: bytes) -> object:
        assert isinstance(value, HashValue)
        if extension != path_hash_codec.EXTENSION:
            return super().extended(value, extension)
        return path_hash_codec.from_flat(value, self._limits)

    def flat_openers(self) -> dict[int, Opener]:
        return dict.fromkeys([HASH_LISTPACK, HASH_CONVERTED, EXPIRING, EXPIRING_CONVERTED], self._open_flat)

    def _open_flat(self, pack: bytes) -> object:
        return HashValue(self._limits, pack)

    def flat_loaders(self) -> dict[int, FlatLoader]:
        return {TYPE_LISTPACK: self._load_flat, TYPE_HASH: self._load_flat, TYPE_EXPIRY: self._load_expiring}

    def _load_flat(self, listpack: bytes) -> bytes | None:
        return _adopt(self._limits, listpack)

    def _load_expiring(self, listpack: bytes) -> bytes | None:
        return _adopt_expiring(self._limits, listpack)

    def load(self, code: int, version: int) -> ValueLoader:
        if code == TYPE_VALKEY_EXPIRY and version >= VALKEY_RDB_VERSION:
            return _ValkeyExpiryLoader(self._limits)
        if code in (TYPE_EXPIRY, TYPE_EXPIRY_PRE_RELEASE):
            return _ExpiryLoader(self._limits, code)
        if code in (TYPE_LISTPACK_EXPIRY, TYPE_LISTPACK_EXPIRY_PRE_RELEASE):
            return _PackedExpiryLoader(self._limits, code)
        if code == TYPE_HASH:
            return _HashLoader(self._limits)
        if code >= TYPE_TEMPLATE_LISTPACK:
            return _TemplateLoader(self._limits, code)
        return _PackedHashLoader(self._limits, code)

    def digest(self, value: object, digest: int) -> int:
        assert isinstance(value, HashValue)
        items = value.items()
        expiries = value.expiries()
        for index in range(0, len(items), 2):
            pair = digest_mix(digest_mix(0, items[index]), items[index + 1])
            if items[index] in expiries:
                pair = digest_xor(pair, FIELD_EXPIRY_MARK)
            digest = digest_xor(digest, pair.to_bytes(DIGEST_SIZE, "big"))
        return digest

    def replay(self, key: bytes, value: object, sink: CommandSink) -> None:
        assert isinstance(value, HashValue)
        at_once(replay_members(key, value.items(), 2, value.expiries(), sink))

    def free_effort(self, value: object) -> int:
        assert isinstance(value, HashValue)
        return 1 if value.encoding() == b"listpack" else value.stored_size()


def _adopt(limits: EncodingLimits, stored: bytes | list[bytes]) -> bytes | None:
    """The pack for a listpack or for fields and values; None if they must be loaded one by one."""
    pack = items_adopt(HASH_LISTPACK, stored, limits.hash_max_listpack_entries, limits.hash_max_listpack_value)
    return None if pack is None or is_overfull(pack) else pack


def _adopt_expiring(limits: EncodingLimits, stored: bytes | list[bytes]) -> bytes | None:
    """As `_adopt`, if each value is followed by its time or -1."""
    longest = limits.hash_max_listpack_value
    if longest < _LONGEST_TIME:
        return None  # a time would count as a long value
    pack = items_adopt(EXPIRING, stored, limits.hash_max_listpack_entries, longest)
    if pack is not None and pack[0] != EXPIRING:
        pack = with_form(pack, EXPIRING_CONVERTED)
    return None if pack is None or is_overfull(pack) else pack


def _fill(value: HashValue, items: list[bytes]) -> None:
    """Add new fields and their values."""
    size = value.size() + len(items) // 2
    value.fill(items)
    if value.size() != size:
        raise FormatError("a hash has a field twice")


def _with_expiring(value: HashValue, limits: EncodingLimits, items: list[bytes], times_ms: list[int]) -> HashValue:
    """The hash with more fields and values, and a time or -1 for each.  Those of a small hash are packed at once."""
    latest_ms = max(times_ms, default=-1)
    if latest_ms > GREATEST_EXPIRY_MS:
        raise FormatError("an impossible expiry of a field")
    if value.size() == 0 and latest_ms >= 0 and len(times_ms) <= ENTRY_LIMIT and sum(map(len, items)) < PACK_LIMIT:
        elements: list[bytes] = []
        for at, at_ms in enumerate(times_ms):
            elements.append(items[2 * at])
            elements.append(items[2 * at + 1])
            elements.append(b"%d" % at_ms)
        pack = _adopt_expiring(limits, elements)
        if pack is not None:
            return HashValue(limits, pack)
    value.expect(len(times_ms))
    _fill(value, items)
    for at, at_ms in enumerate(times_ms):
        if at_ms >= 0:
            value.set_expiry(items[2 * at], at_ms)
    return value


class _FieldsLoader(CountedLoader):
    def __init__(self, limits: EncodingLimits) -> None:
        super().__init__()
        self._limits: EncodingLimits = limits
        self._hash: HashValue = HashValue(limits)
        self.value = self._hash


class _HashLoader(_FieldsLoader):
    """Reads fields and values."""

    def _read_items(self, source: RdbSource, most: int) -> int:
        items = source.read_entries(min(most, ENTRIES_AT_ONCE), 2)
        count = len(items) // 2
        pack = _adopt(self._limits, items) if count == self._count and count <= ENTRY_LIMIT else None
        if pack is not None:
            self.value = HashValue(self._limits, pack)
            return count
        self._hash.expect(self._count)
        _fill(self._hash, items)
        return count


class _ExpiringFieldsLoader(_FieldsLoader):
    """Collects fields with their times, and stores them in batches."""

    def __init__(self, limits: EncodingLimits) -> None:
        super().__init__(limits)
        self._items: list[bytes] = []
        self._times_ms: list[int] = []

    def _add(self, field: bytes, text: bytes, expiry_ms: int) -> None:
        self._items.append(field)
        self._items.append(text)
        self._times_ms.append(expiry_ms)
        if len(self._times_ms) == ENTRIES_AT_ONCE:
            self._complete()

    def _complete(self) -> None:
        self._hash = _with_expiring(self._hash, self._limits, self._items, self._times_ms)
        self.value = self._hash
        self._items, self._times_ms = [], []


class _ValkeyExpiryLoader(_ExpiringFieldsLoader):
    """Reads fields, values, and times of 8 bytes; -1 means no expiry."""

    def _read_item(self, source: RdbSource) -> None:
        field = source.read_string()
        text = source.read_string()
        expiry_ms = source.read_milliseconds()
        if expiry_ms < -1:
            raise FormatError("an impossible expiry of a field")
        self._add(field, text, expiry_ms)


class _ExpiryLoader(_ExpiringFieldsLoader):
    """Reads fields and values, each pair after its expiry: 0 means none.

    Other times are relative to the earliest one, except in files of Redis 7.4 pre-releases.
    """

    def __init__(self, limits: EncodingLimits, code: int) -> None:
        super().__init__(limits)
        self._relative: bool = code == TYPE_EXPIRY
        self._base_ms: int = 0

    def _read_head(self, source: RdbSource) -> None:
        if self._relative:
            self._base_ms = source.read_milliseconds() - 1

    def _read_item(self, source: RdbSource) -> None:
        time_ms = source.read_length()
        field = source.read_string()
        text = source.read_string()
        if time_ms > 0 and time_ms + self._base_ms < 0:
            raise FormatError("an impossible expiry of a field")
        self._add(field, text, -1 if time_ms == 0 else time_ms + self._base_ms)


class _PackedHashLoader(PackedLoader):
    def __init__(self, limits: EncodingLimits, code: int) -> None:
        super().__init__(2)
        self._hash: HashValue = HashValue(limits)
        self.value = self._hash
        self._limits: EncodingLimits = limits
        self._code: int = code

    def _take_whole(self, blob: bytes) -> bool:
        pack = _adopt(self._limits, blob) if self._code == TYPE_LISTPACK and len(blob) < PACK_LIMIT else None
        if pack is not None:
            self.value = HashValue(self._limits, pack)
        return pack is not None

    def _open(self, blob: bytes) -> PackedReader:
        if self._code == TYPE_LISTPACK:
            return ListpackReader(blob)
        return ZiplistReader(blob) if self._code == TYPE_ZIPLIST else ZipmapReader(blob)

    def _take(self, batch: list[bytes]) -> None:
        _fill(self._hash, batch)


class _PackedExpiryLoader(PackedLoader):
    """Reads a listpack of fields, values and absolute times (0: no expiry).

    The earliest time precedes it, except in files of Redis 7.4 pre-releases.
    """

    def __init__(self, limits: EncodingLimits, code: int) -> None:
        super().__init__(3)
        self._hash: HashValue = HashValue(limits)
        self.value = self._hash
        self._limits: EncodingLimits = limits
        self._has_head: bool = code == TYPE_LISTPACK_EXPIRY

    def _read_head(self, source: RdbSource) -> None:
        if self._has_head:
            source.read_milliseconds()

    def _open(self, blob: bytes) -> PackedReader:
        return ListpackReader(blob)

    def _take(self, batch: list[bytes]) -> None:
        times_ms: list[int] = []
        for text in batch[2::3]:
            expiry_ms = parse_int64(text)
            if expiry_ms is None or expiry_ms < 0:
                raise FormatError("an impossible expiry of a field")
            times_ms.append(-1 if expiry_ms == 0 else expiry_ms)
        items = batch[:]
        del items[2::3]
        self._hash = _with_expiring(self._hash, self._limits, items, times_ms)
        self.value = self._hash


class _TemplateLoader(ValueLoader):
    """Reads the values of a hash whose field names are in a template."""

    def __init__(self, limits: EncodingLimits, code: int) -> None:
        super().__init__()
        self._hash: HashValue = HashValue(limits)
        self.value = self._hash
        self._code: int = code

    def advance(self, source: RdbSource, budget: int) -> bool:
        position = source.position
        try:
            self._read(source)
        except IncompleteError:
            source.position = position
            raise
        return True

    def _read(self, source: RdbSource) -> None:
        code = self._code
        names: list[bytes] = []
        if code in (TYPE_TEMPLATE_LISTPACK, TYPE_TEMPLATE_ARRAY):
            names = _read_names(source)
        elif code == TYPE_TEMPLATE_ARRAY_REFERENCE:
            names = _template(source, source.read_length())
        if code in (TYPE_TEMPLATE_ARRAY, TYPE_TEMPLATE_ARRAY_REFERENCE):
            texts = [source.read_string() for _ in names]
        else:
            texts = ListpackReader(source.read_string()).read_all()
            number = parse_int64(texts[0]) if texts else None
            if number is None:
                raise FormatError("a hash has no number of a template")
            if code == TYPE_TEMPLATE_LISTPACK_REFERENCE:
                names = _template(source, number)
            del texts[0]
        if len(texts) != len(names):
            raise FormatError("a hash and its template have different numbers of fields")
        _fill(self._hash, [item for at, name in enumerate(names) for item in (name, texts[at])])


def _read_names(source: RdbSource) -> list[bytes]:
    form = source.read_length()
    if form == 0:
        names = ListpackReader(source.read_string()).read_all()
    elif form == 1:
        names = []
        for _ in range(source.read_length()):
            names.append(source.read_string())
    else:
        raise FormatError("the names of a hash's fields are in an unknown form")
    if not names:
        raise FormatError("a hash without fields")
    return names


def _template(source: RdbSource, number: int) -> list[bytes]:
    found = source.templates.get(number)
    if found is None:
        raise FormatError("a hash refers to a template that does not exist")
    return found
