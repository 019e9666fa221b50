"""Value types of modules: the base class for authors, and how a command finds such a value.

An author writes `save` and `load`; copying, memory size, digest and replay are derived from these unless the type
overrides them.  This module is compiled, so that the type of a built-in module can be a compiled class too.
"""

from collections.abc import Callable, Iterable, Iterator
from typing import ClassVar, Final

from mypy_extensions import mypyc_attr

from miniredis.commands.context import Context
from miniredis.datatypes.value import Value
from miniredis.formats.digest import digest_mix
from miniredis.formats.errors import FormatError
from miniredis.formats.module_items import MODULE_END, Item, read_item
from miniredis.formats.rdb_primitives import RdbSink, RdbSource
from miniredis.formats.registry import ValueLoader
from miniredis.modules.items import ItemReader, ItemWriter
from miniredis.resp.errors import wrong_type

#: A value without its data.  In a compiled server it has a dictionary of its own for its attributes.
OBJECT_BYTES: Final = 400
#: What a number or string takes in Python beyond its size in a file.
ITEM_BYTES: Final = 32


@mypyc_attr(allow_interpreted_subclasses=True, acyclic=True)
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
    #: Set it to False if read-only commands never change what `save` writes: snapshots then ignore these commands.
    CHANGES_ON_READ: ClassVar[bool] = True
    #: The server does not use these three; they exist for modules that read them.
    accounted: ClassVar[int] = 0
    measuring_shares: ClassVar[int] = 0
    unmeasured_uses: ClassVar[int] = 0
    #: For measuring.py, if the type allows no weak references: one with `__slots__` in a compiled server.
    _miniredis_measurement: object = None

    def save(self, items: ItemWriter) -> None:
        """Write everything that `load` needs."""
        raise NotImplementedError

    @classmethod
    def load(cls, items: ItemReader, encoding: int) -> ModuleValue:
        """Create the value from its items.  Any exception means that the data is corrupt."""
        raise NotImplementedError

    def write(self, sink: RdbSink) -> None:
        """Write the items as RDB data.  A type with very many items may override it and not use `save`."""
        # Collect all items first, so that an exception in `save` leaves no partial value in a file.
        _items_of(self).write(sink)

    def write_in_steps(self, sink: RdbSink) -> Iterator[None]:
        """For a type that overrides `write`: the same in short steps, between which the value does not change."""
        self.write(sink)
        return iter(())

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
            parts = [item if isinstance(item, bytes) else repr(item).encode() for _, item in _items_of(self).items]
        for part in parts:
            digest = digest_mix(digest, part)
        return digest

    def free_effort(self) -> int:
        """The approximate number of allocations that deleting the value frees."""
        return 1

    def changes_on_read(self) -> bool:
        return self.CHANGES_ON_READ

    def type_name(self) -> bytes:
        return self.TYPE.encode()

    def encoding(self) -> bytes:
        return b"raw"

    def size(self) -> int:
        return 1

    def copy(self) -> Value:
        return type(self).load(ItemReader(_items_of(self).items), self.ENCODING)

    def memory(self) -> int:
        items = _items_of(self)
        return OBJECT_BYTES + items.size() + ITEM_BYTES * len(items.items)


@mypyc_attr(allow_interpreted_subclasses=True, acyclic=True)
class SteppedValue(ModuleValue):
    """A value of a built-in module that can be too large for a snapshot without a fork to copy at once."""

    #: Up to this `memory`, `save` takes about a millisecond.
    MAX_COPIED_BYTES: ClassVar[int] = 128 << 10

    def is_large(self) -> bool:
        return self.memory() > self.MAX_COPIED_BYTES

    def save_in_steps(self, items: ItemWriter) -> Iterator[None]:
        """As `save`, in short steps, between which the value does not change."""
        raise NotImplementedError

    def save(self, items: ItemWriter) -> None:
        for _ in self.save_in_steps(items):
            pass


def _items_of(value: ModuleValue) -> ItemWriter:
    items = ItemWriter()
    save: Callable[[ItemWriter], object] = value.save  # compiled code would refuse a `save` that returns something
    save(items)
    return items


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
        load: Callable[[ItemReader, int], object] = self._value_class.load
        try:
            value = load(ItemReader(self._items), self._encoding)
        except FormatError:
            raise
        except MemoryError:
            raise  # the data is not damaged, so a replay must not skip it
        except Exception as defect:
            raise FormatError(f"{self._value_class.TYPE} cannot load its value: {defect!r}") from defect
        if not isinstance(value, self._value_class):
            raise FormatError(f"{self._value_class.TYPE} loaded something else")
        return value


def read_value[V: ModuleValue](ctx: Context, key: bytes, value_class: type[V]) -> V | None:
    """Return the value at `key` to a command that only reads it, or None; raise WRONGTYPE for another type."""
    value = ctx.db.lookup(key)
    if value is None or isinstance(value, value_class):
        return value
    raise wrong_type()


def write_value[V: ModuleValue](ctx: Context, key: bytes, value_class: type[V]) -> V | None:
    """Return the value at `key` to a command that changes it.

    Call `ctx.db.put(key, value)` after the change to update the memory count.  Raises WRONGTYPE for another type.
    """
    value = ctx.db.lookup_write(key)
    if value is None or isinstance(value, value_class):
        return value
    raise wrong_type()
