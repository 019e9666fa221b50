"""The items of a module's value in RDB data: numbers, doubles and strings, each after a code for its kind.

The codes allow a server without the module to skip the value.  An end code follows the last item.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from miniredis.formats.errors import FormatError
from miniredis.formats.module_items import (
    MODULE_DOUBLE,
    MODULE_END,
    MODULE_SIGNED,
    MODULE_STRING,
    MODULE_UNSIGNED,
)
from miniredis.formats.module_items import Item as Item
from miniredis.formats.module_items import read_item as read_item
from miniredis.formats.rdb_primitives import RdbSink

BITS_64: Final = 1 << 64
#: No real count of events is higher.  A loaded one is lowered to this, or it could outgrow 64 bits and not be saved.
MAX_LOADED_COUNT: Final = 1 << 52
#: The bytes of a buffer that one step copies, and the elements that it takes out of a value.
PART_BYTES: Final = 256 << 10
STEP_ELEMENTS: Final = 128


def parts_of(buffer: bytes | bytearray | memoryview) -> Iterator[memoryview]:
    """The parts of a buffer for `ItemWriter.string_in_steps`."""
    view = memoryview(buffer)
    return (view[at : at + PART_BYTES] for at in range(0, len(view), PART_BYTES))


class ItemWriter:
    """Collects the items of one value and writes them."""

    def __init__(self) -> None:
        self.items: list[tuple[int, Item]] = []

    def number(self, value: int) -> None:
        """Append a signed 64-bit integer."""
        if not -BITS_64 // 2 <= value < BITS_64 // 2:
            raise ValueError(f"{value} does not fit 64 bits")
        self.items.append((MODULE_SIGNED, value))

    def unsigned(self, value: int) -> None:
        """Append an unsigned 64-bit integer."""
        if not 0 <= value < BITS_64:
            raise ValueError(f"{value} does not fit 64 bits without a sign")
        self.items.append((MODULE_UNSIGNED, value))

    def unsigned_many(self, values: list[int]) -> None:
        """Append several unsigned 64-bit integers."""
        if values and not 0 <= min(values) <= max(values) < BITS_64:
            raise ValueError("a number does not fit 64 bits without a sign")
        self.items += [(MODULE_UNSIGNED, value) for value in values]

    def double(self, value: float) -> None:
        self.items.append((MODULE_DOUBLE, float(value)))

    def string(self, value: bytes) -> None:
        self.items.append((MODULE_STRING, bytes(value)))

    def string_in_steps(self, parts: Iterable[bytes | memoryview]) -> Iterator[None]:
        """Append one string that consists of these parts.  The writer of a snapshot takes a step for each."""
        self.string(b"".join(parts))
        return iter(())

    def size(self) -> int:
        """The approximate size of the items in bytes."""
        return sum([len(item) + 5 if isinstance(item, bytes) else 9 for _, item in self.items])

    def write(self, sink: RdbSink) -> None:
        """Write all items and the end code."""
        for kind, item in self.items:
            sink.write_length(kind)
            if isinstance(item, bytes):
                sink.write_string(item)
            elif isinstance(item, float):
                sink.write_double(item)
            else:
                sink.write_length(item % BITS_64)
        sink.write_length(MODULE_END)


class ItemReader:
    """Returns the items in order; raises FormatError if the next one is missing or of another kind."""

    def __init__(self, items: list[tuple[int, Item]]) -> None:
        self._items = items
        self._at = 0

    def _next(self, kind: int) -> Item:
        if self._at >= len(self._items):
            raise FormatError("a module's value ends early")
        found, item = self._items[self._at]
        if found != kind:
            raise FormatError("a module's value has an item of another kind")
        self._at += 1
        return item

    def number(self) -> int:
        return int(self._next(MODULE_SIGNED))

    def unsigned(self) -> int:
        return int(self._next(MODULE_UNSIGNED))

    def unsigned_many(self, count: int) -> list[int]:
        """The next `count` unsigned 64-bit integers."""
        found = [item for kind, item in self._items[self._at : self._at + count] if kind == MODULE_UNSIGNED]
        if len(found) != count:
            raise FormatError("a module's value has an item of another kind, or ends early")
        self._at += count
        return found  # type: ignore[return-value]  # items of this kind are integers

    def count(self, each: int = 1) -> int:
        """Read the number of elements that follow, each of `each` items; FormatError if fewer items are left."""
        count = self.unsigned()
        if count * each > self.left():
            raise FormatError("a module's value counts more than it has")
        return count

    def double(self) -> float:
        return float(self._next(MODULE_DOUBLE))

    def string(self) -> bytes:
        item = self._next(MODULE_STRING)
        assert isinstance(item, bytes)
        return item

    def bytes_left(self) -> int:
        """The total size of the unread strings: an upper limit for sizes that the data claims."""
        return sum([len(item) for _, item in self._items[self._at :] if isinstance(item, bytes)])

    def left(self) -> int:
        """The number of unread items."""
        return len(self._items) - self._at
