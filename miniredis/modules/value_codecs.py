"""The codecs with which the server saves, loads, digests and replays the values of modules.

A type has a name of nine letters, digits, - or _ and an encoding version (0 to 1023).  Together they form the 64-bit ID
that identifies the type in RDB data.
"""

from collections.abc import Sequence
from typing import Final

from miniredis.formats.dump import dump_value
from miniredis.formats.rdb_primitives import RdbSink
from miniredis.formats.registry import (
    MODULE_ID_ALPHABET,
    TYPE_MODULE_2,
    CommandSink,
    LargeValue,
    ValueCodec,
    ValueLoader,
    ValueRegistry,
)
from miniredis.modules.value_steps import CopiedAtOnce, CopiedInSteps
from miniredis.modules.values import ModuleValue, SteppedValue

NAME_LENGTH: Final = 9
MAX_VERSIONS: Final = 1024
MODULE_DIGEST: Final = 5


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

    def large_value(self, value: object, version: int) -> LargeValue:
        assert isinstance(value, ModuleValue)
        if isinstance(value, SteppedValue) and value.is_large():
            return CopiedInSteps(self.id, value)
        return CopiedAtOnce(self.id, value)

    def replays_in_steps(self, value: object) -> bool:
        return isinstance(value, SteppedValue) and value.is_large()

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
