"""Codecs for all types of values, found by the class of a value or by its type code in RDB data.

A `ValueCodec` saves and loads values (DUMP, RDB, full sync, MIGRATE), computes digests (DEBUG DIGEST), creates commands
(AOF rewrite) and estimates the cost of a deletion (lazy free).  Copying and memory are methods of the value itself
(`datatypes.value`).  A loader can be resumed: large values load in steps, and from input that arrives in chunks.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Final

from mypy_extensions import mypyc_attr

from miniredis.datatypes.flat_forms import FlatForms, FlatLoader, Opener
from miniredis.datatypes.limits import EncodingLimits
from miniredis.formats.compact.packed import BATCH, PackedReader
from miniredis.formats.digest import EXPIRY_MARK, digest_mix, digest_mix_number, digest_xor
from miniredis.formats.errors import FormatError, IncompleteError
from miniredis.formats.module_aux import ModuleAux
from miniredis.formats.module_items import MODULE_END, skip_module_item
from miniredis.formats.rdb_primitives import RdbSink, RdbSource
from miniredis.formats.rdb_versions import FIELD_EXPIRY_RDB_VERSION as FIELD_EXPIRY_RDB_VERSION
from miniredis.formats.rdb_versions import RDB_VERSION as RDB_VERSION
from miniredis.formats.rdb_versions import REDIS_7_2_RDB_VERSION as REDIS_7_2_RDB_VERSION
from miniredis.formats.rdb_versions import VALKEY_RDB_VERSION as VALKEY_RDB_VERSION
from miniredis.formats.rdb_versions import can_hold, describe_type, server_name
from miniredis.formats.rdb_versions import rdb_version_of as rdb_version_of

ITEMS_PER_COMMAND: Final = 64
ENTRIES_AT_ONCE: Final = 512  # of a hash or set that is loaded
WITHOUT_LIMIT: Final = 1 << 60

TYPE_MODULE_2: Final = 7


@mypyc_attr(allow_interpreted_subclasses=True)
class CommandSink:
    """Receives the commands from `ValueCodec.replay`."""

    def command(self, arguments: list[bytes]) -> None:
        raise AssertionError("a subclass must define CommandSink.command")


@mypyc_attr(allow_interpreted_subclasses=True)
class LargeValue:
    """Writes one value in steps, by `save` or by `replay`, as it was when this object was created."""

    def __init__(self) -> None:
        #: Whether the steps read the value itself, which then must not change; a step may end that.
        self.is_live: bool = False
        #: The approximate memory that this object keeps in use if the key is deleted.
        self.size_bytes: int = 0
        #: Whether `send` gives an exact copy on any server that has the type.
        self.has_pieces: bool = False
        #: The `DiskRead` that the next step needs, if any; a thread can run it in advance.
        self.wanted: object = None

    def save_extension(self, sink: RdbSink) -> Iterator[None]:
        """Write the aux field with `ValueCodec.extension`, if there is one."""
        return iter(())

    def save(self, sink: RdbSink) -> Iterator[None]:
        """As `ValueCodec.save_in`.  The caller may take the bytes of `sink` after each step."""
        raise NotImplementedError

    def replay(self, key: bytes, sink: CommandSink) -> Iterator[None]:
        """As `ValueCodec.replay`."""
        raise NotImplementedError

    def send(self, key: bytes, version: int, sink: CommandSink) -> Iterator[None]:
        """As `replay`, with short commands for a server that loads this RDB version."""
        return self.replay(key, sink)

    def close(self) -> None:
        """Called after the last step, or instead of further ones."""


@mypyc_attr(allow_interpreted_subclasses=True)
class ValueLoader:
    """Loads one value, resuming when more input has arrived."""

    def __init__(self) -> None:
        self.value: object = None

    def advance(self, source: RdbSource, budget: int) -> bool:
        """Read at most about `budget` elements; True when `value` is complete.

        Raises IncompleteError if more input is needed; `source` is then at the first element not loaded.  Raises
        FormatError if the input is corrupt.
        """
        raise AssertionError("a subclass must define ValueLoader.advance")

    def is_empty(self) -> bool:
        """Whether the value is complete but empty, so that no key can hold it."""
        return False


@mypyc_attr(allow_interpreted_subclasses=True)
class CountedLoader(ValueLoader):
    """Loads a value that consists of a count and that many items."""

    def __init__(self) -> None:
        super().__init__()
        self._left: int = -1
        self._count: int = 0

    def advance(self, source: RdbSource, budget: int) -> bool:
        position = source.position
        try:
            if self._left < 0:
                self._read_head(source)
                self._count = source.read_length()
                self._left = self._count
                position = source.position
            while self._left > 0:
                if budget <= 0:
                    return False
                count = self._read_items(source, min(self._left, budget))
                if count == 0:
                    self._read_item(source)
                    count = 1
                position = source.position
                self._left -= count
                budget -= count
        except IncompleteError:
            source.position = position
            raise
        self._complete()
        return True

    def is_empty(self) -> bool:
        return self._count == 0

    def _read_head(self, source: RdbSource) -> None:
        """Read what precedes the count; most types have nothing there."""

    def _read_items(self, source: RdbSource, most: int) -> int:
        """Read up to `most` items in a faster way, and return their number; with 0, `_read_item` reads the next."""
        return 0

    def _read_item(self, source: RdbSource) -> None:
        raise AssertionError("a subclass must define CountedLoader._read_item")

    def _complete(self) -> None:
        """Called after the last item."""


@mypyc_attr(allow_interpreted_subclasses=True)
class PackedLoader(ValueLoader):
    """Loads a value stored as a listpack or similar in one string, in batches of whole entries."""

    def __init__(self, width: int) -> None:
        super().__init__()
        self._width: int = width
        self._reader: PackedReader | None = None
        self._taken: int = 0

    def advance(self, source: RdbSource, budget: int) -> bool:
        reader = self._reader
        if reader is None:
            position = source.position
            try:
                self._read_head(source)
                blob = source.read_string()
            except IncompleteError:
                source.position = position
                raise
            if self._take_whole(blob):
                self._taken = self._width
                return True
            reader = self._reader = self._open(blob)
        while budget > 0:
            batch = reader.next_batch(BATCH * self._width)
            if not batch:
                self._complete()
                return True
            if len(batch) % self._width:
                raise FormatError("an entry is cut off")
            self._take(batch)
            self._taken += len(batch)
            budget -= len(batch)
        return False

    def is_empty(self) -> bool:
        return self._taken == 0

    def _read_head(self, source: RdbSource) -> None:
        """Read what precedes the string; most types have nothing there."""

    def _take_whole(self, blob: bytes) -> bool:
        """Make `value` of the string without decoding it, if that is valid and not empty; True if this was done."""
        return False

    def _open(self, blob: bytes) -> PackedReader:
        raise AssertionError("a subclass must define PackedLoader._open")

    def _take(self, batch: list[bytes]) -> None:
        raise AssertionError("a subclass must define PackedLoader._take")

    def _complete(self) -> None:
        """Called after the last element."""


@mypyc_attr(allow_interpreted_subclasses=True)
class ValueCodec:
    """Encodes, decodes and describes one type of value."""

    def type_name(self) -> bytes:
        """The reply of TYPE."""
        raise AssertionError("a subclass must define ValueCodec.type_name")

    def digest_number(self) -> int:
        """The type's number in Redis: 0 string, 1 list, 2 set, 3 sorted set, 4 hash, 5 module, 6 stream, 7 array."""
        raise AssertionError("a subclass must define ValueCodec.digest_number")

    def codes(self) -> list[int]:
        """The RDB type codes that this codec can load."""
        raise AssertionError("a subclass must define ValueCodec.codes")

    def code_for(self, value: object) -> int:
        """The RDB type code for saving `value`."""
        raise AssertionError("a subclass must define ValueCodec.code_for")

    def save(self, value: object, sink: RdbSink) -> None:
        """Write `value` in the format of `code_for(value)`."""
        raise AssertionError("a subclass must define ValueCodec.save")

    def code_for_valkey(self, value: object) -> int:
        """As `code_for`, for data of Valkey 9, which has different formats for some values."""
        return self.code_for(value)

    def save_for_valkey(self, value: object, sink: RdbSink) -> None:
        """Write `value` in the format of `code_for_valkey(value)`."""
        self.save(value, sink)

    def code_in(self, value: object, version: int) -> int:
        """The RDB type code in data of this version; an unsupported code if the value needs a newer version."""
        return self.code_for_valkey(value) if version >= VALKEY_RDB_VERSION else self.code_for(value)

    def save_in(self, value: object, version: int, sink: RdbSink) -> None:
        """Write `value` in the format of `code_in(value, version)`."""
        if version >= VALKEY_RDB_VERSION:
            self.save_for_valkey(value, sink)
        else:
            self.save(value, sink)

    def extension(self, value: object) -> bytes:
        """What the formats of Redis cannot hold of `value`, or b"".  It is stored where other servers skip it."""
        return b""

    def extended(self, value: object, extension: bytes) -> object:
        """The loaded `value` together with its extension.  Raises FormatError if that is corrupt."""
        raise FormatError("bytes after the value")

    def large_value(self, value: object, version: int) -> LargeValue | None:
        """For a type that large_values.py does not know: start writing `value` in steps; None to write it at once."""
        return None

    def replays_in_steps(self, value: object) -> bool:
        """Whether `LargeValue.replay` can take the place of `replay` for this value."""
        return True

    def module_name(self) -> bytes:
        """The module that another server needs for this type, or empty."""
        return b""

    def needs_newer(self) -> bool:
        """Whether the contents decide if a value needs a version newer than that of Redis 7.4."""
        return False

    def load(self, code: int, version: int) -> ValueLoader:
        """Create a loader for `code`, one of `codes()`, in data of this RDB version."""
        raise AssertionError("a subclass must define ValueCodec.load")

    def flat_openers(self) -> dict[int, Opener]:
        """For each form that `Value.flat` of this type may return, the function that makes the value again."""
        return {}

    def flat_loaders(self) -> dict[int, FlatLoader]:
        """For type codes whose small values can be loaded without an object, the function that checks them."""
        return {}

    def digest(self, value: object, digest: int) -> int:
        """Add the contents of `value` to `digest`."""
        raise AssertionError("a subclass must define ValueCodec.digest")

    def replay(self, key: bytes, value: object, sink: CommandSink) -> None:
        """Send commands that create `value` at `key` to `sink`."""
        raise AssertionError("a subclass must define ValueCodec.replay")

    def free_effort(self, value: object) -> int:
        """The approximate number of allocations that deleting the value frees."""
        return 1


class ValueRegistry:
    """Codecs by the class of a value and by RDB type code."""

    def __init__(self) -> None:
        #: Thresholds for the encoding of loaded values.
        self.limits: EncodingLimits = EncodingLimits()
        self.forms: FlatForms = FlatForms()
        self._by_class: dict[type, ValueCodec] = {}
        self._by_code: dict[int, ValueCodec] = {}
        #: For the type codes that mean something else in Valkey than in Redis.
        self._by_valkey_code: dict[int, ValueCodec] = {}
        self._modules: dict[int, ValueCodec] = {}
        #: Imports the built-in module that registers the type with this name; None if there are no built-in modules.
        self.import_type: Callable[[str], None] | None = None
        #: Classes that no version up to Redis 7.4 supports, with the version that does; 0 if it depends on the value.
        self._newer: dict[type, int] = {}
        #: Data that modules store outside the keys, by name; see module_aux.py.
        self.module_aux: dict[str, ModuleAux] = {}
        #: Load values of unknown modules as `SkippedValue`; for tools that only inspect a file.
        self.passes_over_modules: bool = False
        #: Try to load files and payloads of unknown newer versions; they may contain only known types.
        self.tries_newer: bool = False
        #: Ignore wrong checksums of payloads, and of files at the start; for tests with damaged values.
        self.skips_checksums: bool = False

    def register(self, codec: ValueCodec, classes: list[type]) -> None:
        least = min([rdb_version_of(code) for code in codec.codes()])
        for each in classes:
            self._by_class[each] = codec
            if least > FIELD_EXPIRY_RDB_VERSION:
                self._newer[each] = least
            elif codec.needs_newer():
                self._newer[each] = 0
        for code in codec.codes():
            self._by_code[code] = codec
        self.forms.add(codec.flat_openers(), codec.flat_loaders())

    def register_of_valkey(self, codec: ValueCodec, value_class: type, code: int) -> None:
        """Register a type that only Valkey has; for other servers its codec saves a type of theirs."""
        self._by_class[value_class] = codec
        self._by_valkey_code[code] = codec

    def register_aux(self, aux: ModuleAux) -> None:
        """Register data that a module stores outside the keys.  Raises ValueError for an invalid name."""
        module_name_id(aux.name())
        self.module_aux[aux.name()] = aux

    def aux_of(self, name: str) -> ModuleAux | None:
        """The object registered for this module's data, or None."""
        if name not in self.module_aux and self.import_type is not None:
            self.import_type(name)
        return self.module_aux.get(name)

    def has_newer_types(self) -> bool:
        """Whether there are types that no version up to Redis 7.4 supports."""
        return len(self._newer) > 0

    def version_for(self, value: object) -> int:
        """The RDB version that this value needs, not considering the expiry of fields."""
        version = self._newer.get(type(value), RDB_VERSION)
        return version if version > 0 else rdb_version_of(self.codec(value).code_for(value))

    def code_in(self, value: object, version: int) -> int:
        """The type code of `value` in data of this version.  Raises FormatError if the version does not support it."""
        codec = self.codec(value)
        code = codec.code_in(value, version)
        if not can_hold(version, code):
            name = codec.type_name().decode()
            raise FormatError(f"{server_name(version)} cannot hold this {name}")
        return code

    def register_module(self, module_id: int, codec: ValueCodec, value_class: type) -> None:
        """Register a value type of a module.

        Its loader starts after the 64-bit `module_id`, but its `save` must write that ID.  Register it once for each
        encoding version it can load; the last one is used for saving.
        """
        self._by_class[value_class] = codec
        self._modules[module_id] = codec
        self.forms.add(codec.flat_openers(), {})

    def unregister_module(self, module_id: int, value_class: type) -> None:
        self._by_class.pop(value_class, None)
        del self._modules[module_id]

    def knows_module(self, module_id: int) -> bool:
        """Whether a type with the name in this ID is registered."""
        return any(known >> 10 == module_id >> 10 for known in self._modules)

    def module_codec(self, module_id: int) -> ValueCodec | None:
        """The codec for one encoding version of a module's type, or None."""
        if module_id not in self._modules and self.import_type is not None and not self.passes_over_modules:
            self.import_type(module_type_name(module_id))
        return self._modules.get(module_id)

    def saves_as(self, module_id: int) -> bool:
        """Whether values that were loaded with this ID are saved with it again, and not in a newer encoding."""
        return self._modules.get(module_id) in self._by_class.values()

    def why_unknown(self, module_id: int) -> str:
        """Why `module_codec` has no codec for this ID."""
        name = module_type_name(module_id)
        versions = sorted([known & 1023 for known in self._modules if known >> 10 == module_id >> 10])
        if not versions:
            return f"no module has the value type {name}"
        listed = ", ".join([str(version) for version in versions])
        return f"a value of the type {name} is saved in version {module_id & 1023}; the known versions are {listed}"

    def classes(self) -> list[type]:
        """The classes of all values that can be saved."""
        return list(self._by_class)

    def codec(self, value: object) -> ValueCodec:
        codec = self._by_class.get(type(value))
        if codec is None:
            raise KeyError(f"no loaded module has {type(value).__name__} in its types=")
        return codec

    def extended(self, value: object, extension: bytes) -> object:
        """See `ValueCodec.extended`; also for a value of a module that was skipped."""
        return self._by_class.get(type(value), ValueCodec()).extended(value, extension)

    def loader(self, code: int, version: int) -> ValueLoader:
        """Create a loader for this type code.  Raises FormatError if the type is unknown."""
        if code == TYPE_MODULE_2:
            return _ModuleLoader(self, version)
        codec = self._by_code.get(code)
        if version >= VALKEY_RDB_VERSION:
            codec = self._by_valkey_code.get(code, codec)
        if codec is None or (version >= VALKEY_RDB_VERSION and not can_hold(version, code)):
            raise FormatError(describe_type(code, version))
        return codec.load(code, version)

    def digest(self, value: object, expiry_ms: int) -> int:
        """The digest of one value (DEBUG DIGEST-VALUE); `expiry_ms` is -1 if it has no expiry."""
        return self._digest(0, value, expiry_ms)

    def digest_entry(self, key: bytes, value: object, expiry_ms: int) -> int:
        """The digest of a key and its value, to be XORed into that of the data set (DEBUG DIGEST)."""
        entry = self._digest(digest_mix(0, key), value, expiry_ms)
        return digest_xor(0, entry.to_bytes(20, "big"))

    def _digest(self, digest: int, value: object, expiry_ms: int) -> int:
        codec = self.codec(value)
        digest = codec.digest(value, digest_mix_number(digest, codec.digest_number()))
        return digest if expiry_ms < 0 else digest_xor(digest, EXPIRY_MARK)


@dataclass(eq=False)
class SkippedValue:
    """Replaces a value whose module is unknown."""

    type_name: str


class _SkippingLoader(ValueLoader):
    """Skips a value whose module is unknown."""

    def __init__(self, module_id: int) -> None:
        super().__init__()
        self.value = SkippedValue(module_type_name(module_id))

    def advance(self, source: RdbSource, budget: int) -> bool:
        while budget > 0:
            budget -= 1
            if skip_module_item(source) == MODULE_END:
                return True
        return False


class _ModuleLoader(ValueLoader):
    """Reads the module's ID, then continues with the loader of that module."""

    def __init__(self, registry: ValueRegistry, version: int) -> None:
        super().__init__()
        self._registry: ValueRegistry = registry
        self._version: int = version
        self._inner: ValueLoader | None = None

    def advance(self, source: RdbSource, budget: int) -> bool:
        inner = self._inner
        if inner is None:
            position = source.position
            try:
                module_id = source.read_length()
            except IncompleteError:
                source.position = position
                raise
            codec = self._registry.module_codec(module_id)
            if codec is not None:
                inner = codec.load(TYPE_MODULE_2, self._version)
            elif self._registry.passes_over_modules:
                inner = _SkippingLoader(module_id)
            else:
                raise FormatError(self._registry.why_unknown(module_id))
            self._inner = inner
        if not inner.advance(source, budget):
            return False
        self.value = inner.value
        return True


MODULE_ID_ALPHABET: Final = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"


def module_type_name(module_id: int) -> str:
    """Decode the name of nine characters in the upper 54 bits of a module type's ID.

    The lower 10 bits are the encoding version.
    """
    return "".join([MODULE_ID_ALPHABET[module_id >> (10 + 6 * place) & 63] for place in range(8, -1, -1)])


def module_name_id(name: str) -> int:
    """The upper 54 bits of the IDs of a module's types.  Raises ValueError if the name is invalid."""
    if len(name) != 9 or any(letter not in MODULE_ID_ALPHABET for letter in name):
        raise ValueError(f"a module's type has a name of 9 letters, digits, - or _, not {name!r}")
    found = 0
    for letter in name:
        found = found << 6 | MODULE_ID_ALPHABET.index(letter)
    return found
