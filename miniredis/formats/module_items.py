"""Typed items, which the data of modules consists of; other programs can skip them because each contains its kind."""

from typing import Final

from miniredis.formats.errors import FormatError, IncompleteError
from miniredis.formats.rdb_primitives import RdbSink, RdbSource

MODULE_END: Final = 0
MODULE_SIGNED: Final = 1
MODULE_UNSIGNED: Final = 2
MODULE_FLOAT: Final = 3
MODULE_DOUBLE: Final = 4
MODULE_STRING: Final = 5

type Item = int | float | bytes


def read_item(source: RdbSource) -> tuple[int, Item]:
    """Read one item and its kind; (MODULE_END, 0) at the end.  Raises IncompleteError, with the source unchanged."""
    position = source.position
    try:
        kind = source.read_length()
        if kind == MODULE_END:
            return kind, 0
        if kind == MODULE_SIGNED:
            number = source.read_length()
            return kind, number - (1 << 64) if number >> 63 else number
        if kind == MODULE_UNSIGNED:
            return kind, source.read_length()
        if kind == MODULE_FLOAT:
            return kind, source.read_float()
        if kind == MODULE_DOUBLE:
            return kind, source.read_double()
        if kind == MODULE_STRING:
            return kind, source.read_string()
    except IncompleteError:
        source.position = position
        raise
    raise FormatError("unknown kind of module data")


def skip_module_item(source: RdbSource) -> int:
    """Skip one item and return its kind."""
    return read_item(source)[0]


def skip_module_items(source: RdbSource) -> None:
    """Skip all items and their end mark."""
    while skip_module_item(source) != MODULE_END:
        pass


def read_module_numbers(source: RdbSource, count: int) -> list[int]:
    """Read `count` unsigned integers."""
    numbers: list[int] = []
    for _ in range(count):
        if source.read_length() != MODULE_UNSIGNED:
            raise FormatError("module data of another kind than expected")
        numbers.append(source.read_length())
    return numbers


def read_module_string(source: RdbSource) -> bytes:
    if source.read_length() != MODULE_STRING:
        raise FormatError("module data of another kind than expected")
    return source.read_string()


def write_module_numbers(sink: RdbSink, numbers: list[int]) -> None:
    """Write unsigned integers."""
    for number in numbers:
        sink.write_length(MODULE_UNSIGNED)
        sink.write_length(number)


def write_module_string(sink: RdbSink, text: bytes) -> None:
    sink.write_length(MODULE_STRING)
    sink.write_string(text)


def read_module_items(source: RdbSource) -> list[tuple[int, object]]:
    """Read all items with their kinds, and the end mark, which is not returned."""
    found: list[tuple[int, object]] = []
    while True:
        kind, item = read_item(source)
        if kind == MODULE_END:
            return found
        found.append((kind, item))


def write_module_items(items: list[tuple[int, object]], sink: RdbSink) -> None:
    """Write all items with their kinds, and the end mark."""
    for kind, item in items:
        write_module_item(kind, item, sink)
    sink.write_length(MODULE_END)


def write_module_item(kind: int, item: object, sink: RdbSink) -> None:
    sink.write_length(kind)
    if isinstance(item, bytes):
        sink.write_string(item)
    elif isinstance(item, float):
        if kind == MODULE_FLOAT:
            sink.write_float(item)
        else:
            sink.write_double(item)
    else:
        assert isinstance(item, int)
        sink.write_length(item & (1 << 64) - 1)
