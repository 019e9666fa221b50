"""The elements of a vector set: a vector each, and optional attributes.

Each element has a label, a small number that is reused after the element is removed; the index stores vectors by label.
"""

from array import array
from bisect import bisect_left, insort
from collections.abc import Iterator
from itertools import count
from typing import Final

from mypy_extensions import mypyc_attr

from miniredis.datatypes.table import Table
from miniredis.datatypes.vectors.vector_index import Graph, VectorIndex, project
from miniredis.modules.values import ModuleValue
from miniredis.modules.vectors.filter import Filter

#: The storage formats of vectors; the index in this tuple is the number in RDB data.
STORAGES: Final = (b"f32", b"q8", b"bin")
STORAGE_NAMES: Final = (b"f32", b"int8", b"bin")
F32: Final = 0
Q8: Final = 1
BIN: Final = 2

EF_CONSTRUCTION: Final = 200
#: The number of filters whose results a set caches.
MAX_FILTERS: Final = 8
#: An empty set without its index and table.
SET_BYTES: Final = 648
#: The object of a label.
LABEL_BYTES: Final = 32
#: An item of a list, with the room that the list keeps for growing.
SLOT_BYTES: Final = 9

_uids: Final = count()


class Decisions:
    """The cached results of a filter: `known` has a bit for each evaluated label, `allowed` its result."""

    def __init__(self, expression: Filter) -> None:
        self.expression = expression
        self.allowed = bytearray()
        self.known = bytearray()

    def cover(self, labels: int) -> None:
        missing = (labels + 7) // 8 - len(self.known)
        if missing > 0:
            self.allowed += bytes(missing)
            self.known += bytes(missing)

    def forget(self, label: int) -> None:
        if label >> 3 < len(self.known):
            self.known[label >> 3] &= 255 - (1 << (label & 7))


@mypyc_attr(acyclic=True)
class VectorElements(ModuleValue):
    """The elements with their vectors, attributes and cached filter results."""

    def __init__(self, dimension: int, storage: int, m: int, projection: bytes = b"", input_dimension: int = 0) -> None:
        self.dimension = dimension
        self.storage = storage
        self.m = m
        #: The matrix that converts vectors of `input_dimension` to `dimension` numbers; empty without REDUCE.
        self.projection = projection
        self.input_dimension = input_dimension
        self.uid = next(_uids)
        #: The number of vectors that were ever added.
        self.additions = 0
        self.index: Graph = VectorIndex(dimension, b"COSINE", STORAGES[storage], m, EF_CONSTRUCTION)
        self.attributes: dict[int, bytes] = {}
        self._labels = Table()
        self._elements: list[bytes | None] = []
        self._free: list[int] = []
        self._sorted: list[bytes] | None = None
        self._text_bytes = 0
        self._decisions: dict[bytes, Decisions] = {}

    def memory(self) -> int:
        """Takes constant time.  The room of removed elements stays, for the next ones, and counts."""
        labels = len(self._elements)
        slots = labels + len(self._free) + (0 if self._sorted is None else len(self._sorted))
        objects = self._text_bytes + LABEL_BYTES * labels + len(self.projection) + len(self._decisions) * labels // 4
        tables = self._labels.memory() + self.attributes.__sizeof__()  # `getsizeof` takes several times as long
        return SET_BYTES + self.index.memory() + tables + SLOT_BYTES * slots + objects

    # -- elements

    def size(self) -> int:
        return self._labels.size()

    def labels(self) -> Table:
        """The table of elements and their labels."""
        return self._labels

    def label_of(self, element: bytes) -> int | None:
        label = self._labels.get(element)
        assert label is None or isinstance(label, int)
        return label

    def label_limit(self) -> int:
        """All labels are below this number."""
        return len(self._elements)

    def element_of(self, label: int) -> bytes:
        element = self._elements[label]
        assert element is not None
        return element

    def add(self, element: bytes, vector: bytes, attributes: bytes | None, effort: int) -> bool:
        """Add an element or replace its vector; return whether it is new.

        As in Redis, empty attributes remove those of an existing element, but are stored for a new one.
        """
        label = self.label_of(element)
        is_new = label is None
        if label is None:
            label = self.claim(element)
        self.index.add(label, vector, effort)
        self.additions += 1
        if attributes is not None:
            self.set_attributes(label, attributes if attributes or is_new else None)
        return is_new

    def claim(self, element: bytes) -> int:
        """Create a label for a new element; the caller must add the vector."""
        if self._free:
            label = self._free.pop()
            self._elements[label] = element
        else:
            label = len(self._elements)
            self._elements.append(element)
        self._labels.set(element, label)
        self._text_bytes += _object_bytes(element)
        if self._sorted is not None:
            insort(self._sorted, element)
        return label

    def remove(self, element: bytes) -> bool:
        label = self._labels.pop(element)
        if label is None:
            return False
        assert isinstance(label, int)
        self.set_attributes(label, None)
        self.index.remove(label)
        self._elements[label] = None
        self._free.append(label)
        self._text_bytes -= _object_bytes(element)
        if self._sorted is not None:
            self._sorted.pop(bisect_left(self._sorted, element))  # `del` keeps the room in Python 3.14
        return True

    def set_attributes(self, label: int, attributes: bytes | None) -> None:
        before = self.attributes.pop(label, None)
        if before is not None:
            self._text_bytes -= _object_bytes(before)
        if attributes is not None:
            self.attributes[label] = attributes
            self._text_bytes += _object_bytes(attributes)
        for decisions in self._decisions.values():
            decisions.forget(label)

    def in_order(self) -> list[bytes]:
        """All elements in lexicographic order.  The first call sorts them; later changes keep the order."""
        if self._sorted is None:
            self._sorted = sorted([element for element in self._elements if element is not None])
        return self._sorted

    def in_use(self) -> list[int]:
        """The labels of all elements in ascending order."""
        return list(self.each_in_use())

    def each_in_use(self) -> Iterator[int]:
        for label, element in enumerate(self._elements):
            if element is not None:
                yield label

    # -- vectors

    def projected(self, vector: bytes) -> bytes:
        """Project a vector from `input_dimension` to `dimension` numbers."""
        return project(self.projection, vector)

    def decisions(self, text: bytes) -> Decisions:
        """The cached results of a filter, with room for all labels.  Raises `FilterError` if the filter is invalid."""
        decisions = self._decisions.pop(text, None)
        if decisions is None:
            decisions = Decisions(Filter(text))
            if len(self._decisions) >= MAX_FILTERS:
                del self._decisions[next(iter(self._decisions))]
        self._decisions[text] = decisions
        decisions.cover(len(self._elements))
        return decisions


def _object_bytes(text: bytes) -> int:
    """With the header, and rounded as the allocator does."""
    return (len(text) + 48) & -16


def projection_matrix(input_dimension: int, dimension: int) -> bytes:
    """The scaled rows of a Hadamard matrix: deterministic, so that replicas and replayed logs get the same vectors."""
    scale = array("f", [1 / input_dimension**0.5])[0]
    signs = (scale, -scale)
    return array(
        "f", [signs[(row & column).bit_count() & 1] for row in range(dimension) for column in range(input_dimension)]
    ).tobytes()
