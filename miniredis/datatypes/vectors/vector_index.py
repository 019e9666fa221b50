"""Indexes of vectors by label: find the nearest ones, or all within a radius, exactly or with a graph (HNSW).

`VectorIndex` has a graph; `FlatIndex` measures every vector.  The C versions (native/vectors/vectors.c) are used if
they were built.  Otherwise flat_index.py and hnsw.py do the same with numpy, which is imported only then.

No library is used because vector sets need deletion, filters that run during a search, one byte or one bit per number,
and access to the links, which are part of Redis's files.  usearch and hnswlib cannot read or write links, and only mark
vectors as deleted; numpy has no graph.  With 20,000 vectors of 384 numbers on one core, hnswlib added 1,800 per second
and answered in 0.41 ms, usearch 1,700 and 1.0 ms (8 bits per number); this one adds 3,900 and answers in 0.15 ms, with
the same recall of 0.98.
"""

import struct
from array import array
from collections.abc import Callable
from functools import partial
from importlib import import_module
from typing import Any, Final, Protocol

from miniredis.datatypes.vectors.vector_bytes import Blob
from miniredis.native import from_native, native_module

#: The highest number of dimensions of a vector.
MAX_DIMENSIONS: Final = 65536


class GraphSearch(Protocol):
    """A search of a graph that runs in steps; the index may change in between.

    It is no generator, because its twin is a type in C.
    """

    def step(self, nodes: int, /) -> bool:
        """Visit up to `nodes` nodes; True if there are more."""

    def found(self, count: int, /) -> list[tuple[float, int]]:
        """After the last step: the nearest `count` (0: all) vectors as (distance, label), nearest first."""


class Vectors(Protocol):
    """Vectors by label, a small integer from 0 on.

    The constructor's arguments are `(dimension, metric, storage)`.  `metric` is b"COSINE" (1 - cosine), b"L2" (the
    square of the distance) or b"IP" (1 - inner product).  `storage` is b"f32", b"f64", b"f16", b"bf16", b"q8" (8 bits
    per number) or b"bin" (one bit).  Vectors are passed and returned as bytes in that format, for the last two as
    32-bit floats.  NaN counts as infinitely far away.  Methods raise ValueError for a vector of the wrong length.

    With `shares`, an index of floats in C refers to the bytes that are added instead of copying them.  `stored` then
    returns a vector as it was added, and `load` is refused.  In Python the vectors are always copied, into one matrix.
    """

    def __len__(self) -> int: ...

    def add(self, label: int, vector: Blob, effort: int = 0, /) -> None:
        """Add or replace a vector; `effort` overrides `ef_construction`.  Takes about 0.3 ms in a large graph."""

    def refer_to(self, label: int, vector: Blob, /) -> None:
        """With `shares`: refer to these bytes from now on, if they are equal to the vector of the label."""

    def remove(self, label: int, /) -> bool:
        """Remove a vector; True if it existed."""

    def search(
        self,
        query: bytes,
        count: int,
        ef: int,
        allowed: bytearray | None,
        known: bytearray | None = None,
        ask: Callable[[int], bool] | None = None,
        effort: int = 0,
        /,
    ) -> list[tuple[float, int]]:
        """The nearest `count` vectors as (distance, label), nearest first.

        `ef` is the number of candidates that a search of the graph keeps; -1 measures every vector.  `allowed` has a
        bit for each label that may be returned.  If `known` is given, `allowed` is valid only for the labels in it: for
        any other one the search calls `ask`, stores the answer in both bitmaps, and visits at most `effort` nodes (0:
        no limit).
        """

    def within(
        self, query: bytes, radius: float, epsilon: float, allowed: bytearray | None, /
    ) -> list[tuple[float, int]]:
        """All vectors within the radius, nearest first; a graph is searched up to `radius * (1 + epsilon)`."""

    def scan(
        self, query: bytes, count: int, radius: float, allowed: bytearray | None, first: int, end: int, /
    ) -> list[tuple[float, int]]:
        """The nearest `count` (0: all) within a radius; measures labels from `first` up to but not including `end`."""

    def end(self) -> int:
        """All labels are lower than this."""

    def vector(self, label: int, /) -> bytes | None:
        """The vector as it was added, with the precision of the storage format."""

    def memory(self) -> int:
        """The size of the index in bytes."""

    def stored(self, label: int, /) -> tuple[bytes, float, float] | None:
        """The vector in storage format, its original length (for COSINE), and its largest number (for q8)."""

    def links(self, label: int, /) -> list[list[int]]:
        """The neighbours at each level of the graph, starting with level 0."""

    def highest_level(self) -> int:
        """The highest level of the graph; 0 if there is only one."""

    def distance(self, one: int, other: int, /) -> float:
        """The distance of two vectors.  Raises KeyError."""

    def load(self, vectors: bytes | bytearray, nodes: bytes | bytearray, /) -> None:
        """Fill a new graph with joined vectors in storage format and their `packed_node`; their labels are 0, 1, 2, ...

        Raises ValueError if a length is wrong, or if a link has no target or no link back; the index is then unusable.
        """


class Graph(Vectors, Protocol):
    """Vectors with a graph."""

    def begin(
        self, query: bytes, width: int, radius: float, epsilon: float, allowed: bytearray | None, /
    ) -> GraphSearch:
        """Begin a search of the graph with `width` candidates; 0: for all vectors within the radius."""

    def save_links(self, first: int, end: int, /) -> bytes:
        """The records of the labels from `first` to before `end`, and of lower ones that changed since they were saved.

        So calls for one range after the other give the graph as it is at the last, even if it changes in between.  A
        record has 32-bit numbers: the label, the number of levels, and for each level its count and its links.
        """

    def load_vector(self, label: int, holder: Blob, offset: int = 0, size: int = -1, /) -> None:
        """Begin or go on to load a new graph: add a node without links, or replace the vector of a node.

        The vector is the part of `holder` with `size` bytes from `offset` on; by default all of it.
        """

    def load_links(self, records: bytes | memoryview, labels: array[int], /) -> None:
        """Load a result of `save_links`, after the vectors.  Raises ValueError.

        `labels` has the present label for each saved one; NOBODY if it was not in use at the last call of `save_links`.
        """

    def finish_loading(self) -> None:
        """Needed before any search or change.  Raises ValueError if a link has no target or no link back."""


def packed_node(node_id: int, norm: float, largest: float, levels: list[list[int]]) -> bytes:
    """A node for `load`, whose links are IDs of nodes; native/vectors/vector_set_nodes.h has a drawing."""
    words = array("Q", [node_id, int.from_bytes(struct.pack("<ff", norm, largest), "little"), len(levels)])
    for links in levels:
        words.append(len(links))
        words.extend(links)
    return words.tobytes()


def _call_twin(module: str, name: str, *arguments: object) -> Any:
    return getattr(import_module(f"miniredis.datatypes.vectors.{module}"), name)(*arguments)


IS_NATIVE: Final = native_module("vectors") is not None
#: (dimension, metric, storage, m=16, ef_construction=200, shares=False): a node has up to 2 * m links.
VectorIndex: Final[Callable[..., Graph]] = from_native(
    "vectors", "VectorIndex", partial(_call_twin, "hnsw", "VectorIndexInPython")
)
#: (dimension, metric, storage, shares=False)
FlatIndex: Final[Callable[..., Vectors]] = from_native(
    "vectors", "FlatIndex", partial(_call_twin, "flat_index", "FlatIndexInPython")
)
#: (matrix, vector): multiply each row of the matrix with the vector; all are bytes of 32-bit floats.
project: Final[Callable[[bytes, bytes], bytes]] = from_native(
    "vectors", "project", partial(_call_twin, "flat_index", "project_in_python")
)
