"""Read and write vector sets in the RDB format of Redis 8.

    dimension, number of elements, storage + 256 * m, flags
    [input dimension, projection matrix]            with flag 1
    for each element:
        element, [attributes], vector               attributes with flag 2, empty for none
        count of the numbers that follow
        id, level + version of the format << 24
        for each level from 0 on: number of links, room for links, ids of the neighbours, [farthest neighbour]
        norm of the vector and its largest number, two 32-bit floats

The farthest neighbour exists in version 1: its index among the links (lower 32 bits) and its distance (a float in the
upper 32 bits).
"""

import struct
from collections.abc import Callable, Iterator
from typing import Final

from miniredis.datatypes.vectors.vector_index import packed_node
from miniredis.formats.errors import FormatError, IncompleteError
from miniredis.formats.long_strings import STEP_BYTES
from miniredis.formats.module_items import (
    MODULE_END,
    read_module_numbers,
    read_module_string,
    write_module_numbers,
    write_module_string,
)
from miniredis.formats.rdb_primitives import RdbSink, RdbSource
from miniredis.formats.registry import ValueLoader
from miniredis.modules.vectors.elements import STORAGES, VectorElements
from miniredis.native import from_native

HAS_PROJECTION: Final = 1
HAS_ATTRIBUTES: Final = 2
VERSION: Final = 1
MAX_DIMENSIONS: Final = 65536
#: The limit of numbers for one element; its links never need that many.
MAX_NUMBERS: Final = 1 << 20
#: The share of the loading budget that one element uses.
ITEMS_OF_ELEMENT: Final = 4

_FLOATS: Final = struct.Struct("<ff")
_PAIR: Final = struct.Struct("<Q")
_FAR: Final = struct.Struct("<If")


def write_set(value: VectorElements, sink: RdbSink) -> Iterator[None]:
    """Write the set in steps, between which it must not change."""
    step_end = sink.size + STEP_BYTES
    flags = (HAS_PROJECTION if value.projection else 0) | (HAS_ATTRIBUTES if value.attributes else 0)
    write_module_numbers(sink, [value.dimension, value.size(), value.storage | value.m << 8, flags])
    if value.projection:
        write_module_numbers(sink, [value.input_dimension])
        write_module_string(sink, value.projection)
    index = value.index
    for label in value.each_in_use():
        write_module_string(sink, value.element_of(label))
        if value.attributes:
            write_module_string(sink, value.attributes.get(label, b""))
        stored = index.stored(label)
        assert stored is not None
        write_module_string(sink, stored[0])
        levels = index.links(label)
        numbers = [0, label + 1, len(levels) - 1 | VERSION << 24]
        for level, links in enumerate(levels):
            numbers.append(len(links))
            numbers.append(max(len(links), value.m if level else 2 * value.m))
            numbers += [other + 1 for other in links]
            numbers.append(_farthest(value, label, links))
        numbers += _PAIR.unpack(_FLOATS.pack(stored[1], stored[2]))
        numbers[0] = len(numbers) - 1
        write_module_numbers(sink, numbers)
        if sink.size >= step_end:
            yield
            step_end = sink.size + STEP_BYTES
    sink.write_length(MODULE_END)


def _farthest(value: VectorElements, label: int, links: list[int]) -> int:
    """The index of the farthest neighbour and its distance, packed into one number."""
    if not links:
        return 0
    distances = [value.index.distance(label, other) for other in links]
    farthest = max(distances)
    found: int = _PAIR.unpack(_FAR.pack(distances.index(farthest), farthest))[0]
    return found


class SetLoader(ValueLoader):
    """Reads a set element by element, then restores the graph."""

    def __init__(self, value_class: type[VectorElements]) -> None:
        super().__init__()
        self._make = value_class
        self._set: VectorElements | None = None
        self._left = 0
        self._has_attributes = False
        self._vector_bytes = 0
        #: For `Vectors.load`.  Many small objects instead would leave holes in the heap.
        self._vectors = bytearray()
        self._nodes = bytearray()

    def advance(self, source: RdbSource, budget: int) -> bool:
        position = source.position
        try:
            if self._set is None:
                self._set = self._read_settings(source)
            for _ in range(min(self._left, budget // ITEMS_OF_ELEMENT + 1)):
                position = source.position
                self._read_element(self._set, source)
            if self._left:
                return False
            position = source.position
            if source.read_length() != MODULE_END:
                raise FormatError("a vector set has more than its elements")
        except IncompleteError:
            source.position = position
            raise
        self._connect(self._set)
        self.value = self._set
        return True

    def _read_settings(self, source: RdbSource) -> VectorElements:
        dimension, self._left, settings, flags = read_module_numbers(source, 4)
        self._has_attributes = flags & HAS_ATTRIBUTES != 0
        storage = settings & 255
        m = settings >> 8 & 0xFFFF or 16
        if not 1 <= dimension <= MAX_DIMENSIONS or storage >= len(STORAGES) or not 2 <= m <= 4096:
            raise FormatError("a vector set of an unknown kind")
        self._vector_bytes = (4 * dimension, dimension, (dimension + 63) // 64 * 8)[storage]
        if not flags & HAS_PROJECTION:
            return self._make(dimension, storage, m)
        input_dimension = read_module_numbers(source, 1)[0]
        matrix = read_module_string(source)
        if not dimension <= input_dimension <= MAX_DIMENSIONS or len(matrix) != 4 * input_dimension * dimension:
            raise FormatError("a vector set has a projection of another size")
        return self._make(dimension, storage, m, matrix, input_dimension)

    def _read_element(self, value: VectorElements, source: RdbSource) -> None:
        element = read_module_string(source)
        attributes = read_module_string(source) if self._has_attributes else b""
        vector = read_module_string(source)
        source.position, node_id, node = read_node(source.buffer(), source.position) or _read_node(source)
        if len(vector) != self._vector_bytes:
            raise FormatError("a vector set has a vector of another size")
        label = value.claim(element)
        if value.size() <= label:
            raise FormatError("a vector set has an element twice")
        if attributes:
            value.set_attributes(label, attributes)
        if node_id > value.additions:
            value.additions = node_id
        self._vectors += vector
        self._nodes += node
        self._left -= 1

    def _connect(self, value: VectorElements) -> None:
        try:
            value.index.load(self._vectors, self._nodes)
        except ValueError as problem:
            raise FormatError("the links of a vector set are corrupt") from problem


def _read_node(source: RdbSource) -> tuple[int, int, bytes]:
    """Read the numbers of an element; returns the position after them, its id, and its `packed_node`."""
    count = read_module_numbers(source, 1)[0]
    if count > MAX_NUMBERS:
        raise FormatError("an element of a vector set has too many links")
    numbers = read_module_numbers(source, count)
    try:
        version = numbers[1] >> 24
        if version > VERSION:
            raise FormatError("a vector set of a newer format")
        levels: list[list[int]] = []
        at = 2
        for _ in range((numbers[1] & 255) + 1):
            count = numbers[at]
            levels.append(numbers[at + 2 : at + 2 + count])
            at += 2 + count + version
        length, largest = _FLOATS.unpack(_PAIR.pack(numbers[at]))
    except IndexError as problem:
        raise FormatError("an element of a vector set ends early") from problem
    return source.position, numbers[0], packed_node(numbers[0], length, largest, levels)


def read_node_in_python(data: bytes, position: int) -> tuple[int, int, bytes] | None:
    """As `_read_node`, but None instead of an error."""
    source = RdbSource(data)
    source.position = position
    try:
        return _read_node(source)
    except FormatError, IncompleteError:
        return None


read_node: Final[Callable[[bytes, int], tuple[int, int, bytes] | None]] = from_native(
    "vectors", "read_node", read_node_in_python
)
