"""The kind of a stored value: what is known of it without reading it, and how its bytes become a value again."""

from typing import Final

from miniredis.datatypes.expiring_sets import ExpiringSet
from miniredis.datatypes.sets import SetValue
from miniredis.datatypes.value import Value
from miniredis.formats.rdb_file import TYPE_STRING
from miniredis.formats.rdb_primitives import RdbSource
from miniredis.formats.rdb_versions import (
    FIELD_EXPIRY_RDB_VERSION,
    FIRST_FIELD_EXPIRY_CODE,
    RDB_VERSION,
    REDIS_7_2_RDB_VERSION,
    VALKEY_RDB_VERSION,
)
from miniredis.formats.registry import TYPE_MODULE_2, WITHOUT_LIMIT, ValueRegistry

#: The code of a plain string, used in place of an RDB type code.  The stored bytes are the string itself.
PLAIN: Final = 254
_ANY: Final = 1 << 30
_PACKED: Final = {
    f"{name}_max_listpack_{limit}": _ANY for name in ("hash", "set", "zset") for limit in ("entries", "value")
}
#: For each reply of OBJECT ENCODING, the thresholds under which a value is loaded with it.
_LIMITS: Final[dict[bytes, dict[str, int]]] = {
    b"intset": {"set_max_intset_entries": _ANY},
    b"listpack": {**_PACKED, "set_max_intset_entries": 0, "list_max_listpack_size": -5},
    b"listpackex": {**_PACKED, "set_max_intset_entries": 0},
    b"hashtable": {"hash_max_listpack_entries": 0, "set_max_listpack_entries": 0, "set_max_intset_entries": 0},
    b"skiplist": {"zset_max_listpack_entries": 0},
}


def kind_line(value: object, code: int, version: int, start: bytes, has_extension: bool) -> bytes:
    """Describe a value that is stored with this type code in this RDB version; its bytes begin with `start`."""
    if isinstance(value, Value):
        name, encoding = value.type_name(), value.encoding()
    else:
        name, encoding = b"string", b"raw" if isinstance(value, bytearray) else b""
    module_id = RdbSource(start).read_length() if code == TYPE_MODULE_2 else 0
    return b"%d %d %d %d %b %b" % (code, version, int(has_extension), module_id, name, encoding)


class Kind(Value):
    """Stands in for a value on disk where only its type matters.  Raises ValueError for an invalid line."""

    def __init__(self, line: bytes) -> None:
        code, version, has_extension, module_id, name, encoding = line.split(b" ", 5)
        self.line = line
        self.code: int = int(code)
        self.version: int = int(version)
        self.has_extension: bool = has_extension == b"1"
        self.module_id: int = int(module_id)
        self._name = name
        self._encoding = encoding

    def type_name(self) -> bytes:
        return self._name

    def encoding(self) -> bytes:
        return self._encoding

    def with_encoding(self, encoding: bytes) -> Kind:
        return self if encoding == self._encoding else Kind(b" ".join([*self.line.split(b" ")[:5], encoding]))

    def needed_version(self) -> int:
        """The lowest version of an RDB file that can hold such a value."""
        if self.version >= VALKEY_RDB_VERSION:
            return FIELD_EXPIRY_RDB_VERSION
        return RDB_VERSION if self.version <= REDIS_7_2_RDB_VERSION else self.version

    def is_valid_in(self, registry: ValueRegistry, version: int) -> bool:
        """Whether the stored bytes can be copied to an RDB file of this version."""
        if self.has_extension or version < self.version or (self.module_id and not registry.saves_as(self.module_id)):
            return False
        is_common = self.code == PLAIN or (self.code < FIRST_FIELD_EXPIRY_CODE and self.code != TYPE_MODULE_2)
        return is_common or version < VALKEY_RDB_VERSION

    def decode(self, registry: ValueRegistry, data: bytes) -> object:
        """Decode a value and restore its encoding, whatever the present thresholds are.  Raises FormatError."""
        if self.code in (PLAIN, TYPE_STRING):
            text = data if self.code == PLAIN else RdbSource(data).read_string()
            return bytearray(text) if self._encoding else text
        if self._encoding == b"skiplist":  # a listpack on the way would turn the score -0 into 0
            return self._load_with(registry, data, _LIMITS[self._encoding])
        value = self._load(registry, data)
        if isinstance(value, Value) and value.encoding() != self._encoding:
            if self._encoding in _LIMITS:
                value = self._load_with(registry, data, _LIMITS[self._encoding])
            if isinstance(value, SetValue) and self._encoding == b"listpackex" and not isinstance(value, ExpiringSet):
                members = ExpiringSet(registry.limits)  # its last expiry has ended, so the record has none
                members.take_from(value)
                return members
            if isinstance(value, Value):
                value.restore_encoding(self._encoding)
        return value

    def _load_with(self, registry: ValueRegistry, data: bytes, wanted: dict[str, int]) -> object:
        limits = registry.limits
        before = {name: getattr(limits, name) for name in wanted}
        try:
            for name, number in wanted.items():
                setattr(limits, name, number)
            return self._load(registry, data)
        finally:
            for name, number in before.items():
                setattr(limits, name, number)

    def _load(self, registry: ValueRegistry, data: bytes) -> object:
        source = RdbSource(data)
        source.finish()
        loader = registry.loader(self.code, self.version)
        while not loader.advance(source, WITHOUT_LIMIT):
            pass
        return loader.value if source.at_end() else registry.extended(loader.value, source.rest())


PLAIN_STRING: Final = Kind(kind_line(b"", PLAIN, RDB_VERSION, b"", has_extension=False))
