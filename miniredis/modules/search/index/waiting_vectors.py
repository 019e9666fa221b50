"""The vectors that wait for the links of a saved graph while the server starts."""

from array import array
from typing import cast

from miniredis.datatypes.vectors.vector_bytes import Blob, offset_of_part
from miniredis.datatypes.vectors.vector_index import Graph


class WaitingVectors:
    """Vectors of one size by label.  Views are not kept: so many objects would leave holes between the documents."""

    def __init__(self) -> None:
        self.count: int = 0
        self._size: int = 0
        #: For each label: the bytes that contain its vector, and where that begins.
        self._holders: list[bytes | None] = []
        self._offsets = array("H")

    def add(self, label: int, vector: Blob) -> None:
        holder = vector if isinstance(vector, bytes) else cast(bytes, vector.obj)
        self._size = len(vector)
        offset = 0 if len(holder) == self._size else offset_of_part(holder, vector)
        missing = label - len(self._holders)
        if missing > 0:
            self._holders += [None] * missing
            self._offsets += array("H", [0]) * missing
        if label == len(self._holders):
            self._holders.append(holder)
            self._offsets.append(offset)
        else:
            self._holders[label] = holder
            self._offsets[label] = offset
        self.count += 1

    def has(self, label: int) -> bool:
        return label < len(self._holders) and self._holders[label] is not None

    def get(self, label: int) -> Blob | None:
        holder = self._holders[label] if label < len(self._holders) else None
        if holder is None or len(holder) == self._size:
            return holder
        offset = self._offsets[label]
        return memoryview(holder)[offset : offset + self._size]

    def load_into(self, graph: Graph, first: int, end: int, skipped: WaitingVectors) -> None:
        """Give a new graph a node for each vector from the label `first` to before `end`, except those of `skipped`."""
        load_vector = graph.load_vector
        for label in range(first, min(end, len(self._holders))):
            holder = self._holders[label]
            if holder is not None and not skipped.has(label):
                load_vector(label, holder, self._offsets[label], self._size)

    def discard(self, label: int) -> None:
        if self.has(label):
            self._holders[label] = None
            self.count -= 1
