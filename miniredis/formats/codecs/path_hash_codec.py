"""The codec for path hashes.

Valkey 9.2 stores the number of paths, and for each the path, the number of its fields, and those with their values.
Every other version gets the flat hash (datatypes/path_hashes.py), and an extension that marks it as a path hash.
"""

from collections.abc import Iterator
from itertools import islice
from typing import Final

from miniredis.datatypes.hashes import HashValue
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.path_hashes import PathHash, fields_of, flat_name, split_flat_name
from miniredis.formats.digest import DIGEST_SIZE, digest_mix, digest_xor
from miniredis.formats.errors import FormatError, IncompleteError
from miniredis.formats.large_values import STEP_ELEMENTS
from miniredis.formats.long_strings import STEP_BYTES, write_long_string, write_texts
from miniredis.formats.rdb_file import EXTENSION as EXTENSION_FIELD
from miniredis.formats.rdb_file import OPCODE_AUX
from miniredis.formats.rdb_primitives import RdbSink, RdbSource
from miniredis.formats.rdb_versions import NEWEST_VALKEY_RDB_VERSION, PATH_HASH_CODE, RDB_VERSION
from miniredis.formats.registry import ITEMS_PER_COMMAND, CommandSink, LargeValue, ValueCodec, ValueLoader

TYPE_HASH: Final = 4
EXTENSION: Final = b"pathhash"


def from_flat(flat: HashValue, limits: EncodingLimits) -> PathHash:
    value = PathHash(limits)
    items = flat.items()
    for name, text in zip(items[::2], items[1::2], strict=True):
        parts = split_flat_name(name)
        if parts is None:
            raise FormatError("a field of a path hash has no path")
        value.set(parts[0], parts[1], text)
    return value


def flat_payload(items: list[bytes]) -> bytes:
    """A payload of DUMP for a path hash with these flat names and values."""
    sink = RdbSink(compress=False)
    sink.write_byte(TYPE_HASH)
    sink.write_length(len(items) // 2)
    sink.write_strings(items)
    sink.write_bytes(EXTENSION + RDB_VERSION.to_bytes(2, "little"))
    return sink.take_checked()


class PathHashCodec(ValueCodec):
    def __init__(self, limits: EncodingLimits) -> None:
        self._limits = limits

    def type_name(self) -> bytes:
        return b"pathhash"

    def digest_number(self) -> int:
        return 7

    def codes(self) -> list[int]:
        return [PATH_HASH_CODE]

    def code_for(self, value: object) -> int:
        return TYPE_HASH

    def code_in(self, value: object, version: int) -> int:
        return PATH_HASH_CODE if version >= NEWEST_VALKEY_RDB_VERSION else TYPE_HASH

    def save(self, value: object, sink: RdbSink) -> None:
        self.save_in(value, RDB_VERSION, sink)

    def save_in(self, value: object, version: int, sink: RdbSink) -> None:
        assert isinstance(value, PathHash)
        for _ in _PathHashInSteps(value, version).save(sink):
            pass

    def large_value(self, value: object, version: int) -> LargeValue | None:
        assert isinstance(value, PathHash)
        is_large = value.field_count > STEP_ELEMENTS or value.memory() > STEP_BYTES
        return _PathHashInSteps(value, version) if is_large else None

    def extension(self, value: object) -> bytes:
        return EXTENSION

    def extended(self, value: object, extension: bytes) -> object:
        """In Valkey's own form the mark says nothing new."""
        return value if extension == EXTENSION else super().extended(value, extension)

    def load(self, code: int, version: int) -> ValueLoader:
        return _PathHashLoader(self._limits)

    def digest(self, value: object, digest: int) -> int:
        assert isinstance(value, PathHash)
        for path, record in value.records():
            items = record.items()
            for field, text in zip(items[::2], items[1::2], strict=True):
                entry = digest_mix(digest_mix(digest_mix(0, path), field), text)
                digest = digest_xor(digest, entry.to_bytes(DIGEST_SIZE, "big"))
        return digest

    def replay(self, key: bytes, value: object, sink: CommandSink) -> None:
        assert isinstance(value, PathHash)
        for _ in _PathHashInSteps(value, RDB_VERSION).replay(key, sink):
            pass

    def free_effort(self, value: object) -> int:
        assert isinstance(value, PathHash)
        return value.size()


class _PathHashInSteps(LargeValue):
    def __init__(self, value: PathHash, version: int) -> None:
        super().__init__()
        self._value = value
        self._is_flat = version < NEWEST_VALKEY_RDB_VERSION
        self.is_live = True
        self.size_bytes = value.memory()

    def save_extension(self, sink: RdbSink) -> Iterator[None]:
        sink.write_byte(OPCODE_AUX)
        sink.write_strings([EXTENSION_FIELD, EXTENSION])
        return iter(())

    def save(self, sink: RdbSink) -> Iterator[None]:
        sink.write_length(self._value.field_count if self._is_flat else self._value.size())
        fields = 0
        for path, record in self._value.records():
            if not self._is_flat:
                yield from write_long_string(path, sink)
                sink.write_length(record.size())
            for field, text in fields_of(record):
                name = flat_name(path, field) if self._is_flat else field
                if len(name) + len(text) <= STEP_BYTES:
                    sink.write_strings([name, text])
                else:
                    yield from write_texts([name, text], sink)
                fields += 1
                if fields % STEP_ELEMENTS == 0 or sink.size >= STEP_BYTES:
                    yield

    def replay(self, key: bytes, sink: CommandSink) -> Iterator[None]:
        pairs = self._value.flat_items()
        sink.command([b"RESTORE", key, b"0", flat_payload(list(next(pairs))), b"REPLACE"])
        while batch := [word for pair in islice(pairs, ITEMS_PER_COMMAND) for word in pair]:
            sink.command([b"HSET", key, *batch])
            yield


class _PathHashLoader(ValueLoader):
    def __init__(self, limits: EncodingLimits) -> None:
        super().__init__()
        self.value = self._paths = PathHash(limits)
        self._paths_left = -1
        self._path = b""
        self._fields_left = 0

    def advance(self, source: RdbSource, budget: int) -> bool:
        while self._paths_left != 0 or self._fields_left > 0:
            if budget <= 0:
                return False
            budget -= 1
            position = source.position
            try:
                self._read_next(source)
            except IncompleteError:
                source.position = position
                raise
        return True

    def _read_next(self, source: RdbSource) -> None:
        if self._paths_left < 0:
            self._paths_left = source.read_length()
        elif self._fields_left == 0:
            self._path, self._fields_left = source.read_string(), source.read_length()
            self._paths_left -= 1
            if self._fields_left == 0 or self._paths.record(self._path) is not None:
                raise FormatError("a path has no fields, or is there twice")
        elif self._paths.set(self._path, source.read_string(), source.read_string()):
            self._fields_left -= 1
        else:
            raise FormatError("a path has a field twice")

    def is_empty(self) -> bool:
        return self._paths.size() == 0
