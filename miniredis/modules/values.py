"""Value types of modules: the base class for authors, and the codec that the server uses for them.

A type has a name of nine letters, digits, - or _ and an encoding version (0 to 1023).  Together they form the 64-bit ID
that identifies the type in RDB data.  An author writes `save` and `load`; copying, memory size, digest and replay are
derived from these unless the type overrides them.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import ClassVar, Final

from miniredis.datatypes.value import Value
from miniredis.formats.digest import digest_mix
from miniredis.formats.dump import dump_value
from miniredis.formats.errors import FormatError
from miniredis.formats.module_items import MODULE_END
from miniredis.formats.rdb_primitives import RdbSink, RdbSource
from miniredis.formats.registry import (
    MODULE_ID_ALPHABET,
    TYPE_MODULE_2,
    CommandSink,
    ValueCodec,
    ValueLoader,
    ValueRegistry,
)
from miniredis.modules.items import Item, ItemReader, ItemWriter, read_item

NAME_LENGTH: Final = 9
MAX_VERSIONS: Final = 1024
MODULE_DIGEST: Final = 5
#: A value without its data.  In a compiled server it has a dictionary of its own for its attributes.
OBJECT_BYTES: Final = 400


class ModuleValue(Value):
    """A value of a module's type.  A subclass sets `TYPE` and implements `save` and `load`."""

    #: The name that TYPE replies: nine letters, digits, - or _.
    TYPE: ClassVar[str] = ""
    #: The encoding version that `save` writes.  `load` receives the version of the data.
    ENCODING: ClassVar[int] = 1
    #: The oldest version that `load` accepts.
    OLDEST_ENCODING: ClassVar[int] = 1
    #: Other versions that `load` accepts, outside the range of these two.
    OTHER_ENCODINGS: ClassVar[tuple[int, ...]] = ()

    def save(self, items: ItemWriter) -> None:
        """Write everything that `load` needs."""
        raise NotImplementedError

    @classmethod
    def load(cls, items: ItemReader, encoding: int) -> ModuleValue:
        """Create the value from its items.  Any exception means that the data is corrupt."""
        raise NotImplementedError

    def write(self, sink: RdbSink) -> None:
        """Write the items as RDB data.  A type with very many items may override it and not use `save`."""
        items = ItemWriter()
        # Collect all items first, so that an exception in `save` leaves no partial value in a file.
        self.save(items)
        items.write(sink)

    @classmethod
    def loader(cls, encoding: int) -> ValueLoader:
        """A loader for the data of `write`.  A type with very many items may override it and not use `load`."""
        return ItemsLoader(cls, encoding)

    def replay(self, key: bytes) -> Iterable[list[bytes]] | None:
        """The commands that recreate this value in a rewritten append-only file; None for one RESTORE."""
        return None

    def digest_parts(self) -> Iterable[bytes] | None:
        """The parts that DEBUG DIGEST hashes, in order; None for everything that `save` writes."""
        return None

    def digest(self, digest: int) -> int:
        """Add this value to `digest`.  Override it for types that DEBUG DIGEST of other servers supports too."""
        parts = self.digest_parts()
        if parts is None:
            items = ItemWriter()
            self.save(items)
            parts = [item if isinstance(item, bytes) else repr(item).encode() for _, item in items.items]
        for part in parts:
            digest = digest_mix(digest, part)
        return digest

    def free_effort(self) -> int:
        """The approximate number of allocations that deleting the value frees."""
        return 1

    def type_name(self) -> bytes:
        return self.TYPE.encode()

    def encoding(self) -> bytes:
        return b"raw"

    def size(self) -> int:
        return 1

    def copy(self) -> Value:
        items = ItemWriter()
        self.save(items)
        return self.load(ItemReader(items.items), self.ENCODING)

    def memory(self) -> int:
        items = ItemWriter()
        self.save(items)
        return OBJECT_BYTES + items.size()


def module_type_id(name: str, encoding: int) -> int:
    """The 64-bit ID of a type name and encoding version.  Raises ValueError if one of them is invalid."""
    if len(name) != NAME_LENGTH or any(letter not in MODULE_ID_ALPHABET for letter in name):
        raise ValueError(f"a type's name is {NAME_LENGTH} letters, digits, - or _, not {name!r}")
    if not 0 <= encoding < MAX_VERSIONS:
        raise ValueError(f"the version of an encoding is below {MAX_VERSIONS}, not {encoding}")
    found = 0
    for letter in name:
        found = found << 6 | MODULE_ID_ALPHABET.index(letter)
    return found << 10 | encoding


class ItemsLoader(ValueLoader):
    """Collects the items of a value, which may arrive in parts, then calls the type's `load`."""

    def __init__(self, value_class: type[ModuleValue], encoding: int) -> None:
        super().__init__()
        self._value_class = value_class
        self._encoding = encoding
        self._items: list[tuple[int, Item]] = []

    def advance(self, source: RdbSource, budget: int) -> bool:
        while budget > 0:
            budget -= 1
            kind, item = read_item(source)
            if kind == MODULE_END:
                self.value = self._complete()
                return True
            self._items.append((kind, item))
        return False

    def _complete(self) -> ModuleValue:
        try:
            value = self._value_class.load(ItemReader(self._items), self._encoding)
        except FormatError:
            raise
        except Exception as defect:
            raise FormatError(f"{self._value_class.TYPE} cannot load its value: {defect!r}") from defect
        if not isinstance(value, self._value_class):
            raise FormatError(f"{self._value_class.TYPE} loaded something else")
        return value


class ModuleCodec(ValueCodec):
    """The codec of one module type in one encoding version."""

    def __init__(
        self, value_class: type[ModuleValue], encoding: int, registry: ValueRegistry, module_name: str = ""
    ) -> None:
        self._value_class = value_class
        self._module_name = module_name.encode()
        self._encoding = encoding
        self._registry = registry
        self.id = module_type_id(value_class.TYPE, encoding)

    def type_name(self) -> bytes:
        return self._value_class.TYPE.encode()

    def module_name(self) -> bytes:
        return self._module_name

    def digest_number(self) -> int:
        return MODULE_DIGEST

    def codes(self) -> list[int]:
        return [TYPE_MODULE_2]

    def code_for(self, value: object) -> int:
        return TYPE_MODULE_2

    def save(self, value: object, sink: RdbSink) -> None:
        assert isinstance(value, ModuleValue)
        sink.write_length(self.id)
        value.write(sink)

    def load(self, code: int, version: int) -> ValueLoader:
        return self._value_class.loader(self._encoding)

    def digest(self, value: object, digest: int) -> int:
        assert isinstance(value, ModuleValue)
        return value.digest(digest)

    def replay(self, key: bytes, value: object, sink: CommandSink) -> None:
        assert isinstance(value, ModuleValue)
        commands = value.replay(key)
        if commands is None:
            commands = [[b"RESTORE", key, b"0", dump_value(self._registry, value, compress=True)]]
        for command in commands:
            sink.command(command)

    def free_effort(self, value: object) -> int:
        assert isinstance(value, ModuleValue)
        return max(value.free_effort(), 1)


def encodings_of(value_class: type[ModuleValue]) -> list[int]:
    """All encoding versions that the type loads; the last is the one it writes."""
    return [*value_class.OTHER_ENCODINGS, *range(value_class.OLDEST_ENCODING, value_class.ENCODING + 1)]


def register_types(registry: ValueRegistry, classes: Sequence[type[ModuleValue]], module_name: str = "") -> None:
    """Register a module's types in all their encoding versions.  Raises ValueError if one is invalid or exists already.

    Several classes may share one TYPE, for encoding versions with different meanings.
    """
    taken: set[int] = set()
    for value_class in classes:
        encodings = encodings_of(value_class)
        if value_class.ENCODING not in encodings:
            raise ValueError(f"{value_class.TYPE} knows no encoding")
        ids = {module_type_id(value_class.TYPE, encoding) for encoding in encodings}
        if ids & taken or any(map(registry.knows_module, ids)):
            raise ValueError(f"there is a type {value_class.TYPE} already")
        taken |= ids
    for value_class in classes:
        for encoding in encodings_of(value_class):
            codec = ModuleCodec(value_class, encoding, registry, module_name)
            registry.register_module(codec.id, codec, value_class)


def unregister_types(registry: ValueRegistry, classes: Sequence[type[ModuleValue]]) -> None:
    for value_class in classes:
        for encoding in encodings_of(value_class):
            registry.unregister_module(module_type_id(value_class.TYPE, encoding), value_class)
