"""The vectors that wait for the links of a saved graph while the server starts."""

from __future__ import annotations

from array import array
from typing import cast

from miniredis.datatypes.hashes import offset_in
from miniredis.datatypes.vectors.vector_index import Blob, vector_digest


class WaitingVectors:
    """Vectors of one size by label.  Views are not kept: so many objects would leave holes between the documents."""

    def __init__(self) -> None:
        self.count: int = 0
        self._size: int = 0
        #: For each label: the bytes that contain its vector, and where that begins.
        self._holders: list[bytes | None] = []
        self._offsets = array("H")
        #: Computed at once, while the vector is in the processor's cache.
        self._digests = array("Q")

    def end(self) -> int:
        """All labels are lower than this."""
        return len(self._holders)

    def add(self, label: int, vector: Blob) -> None:
        while label >= len(self._holders):
            self._holders.append(None)
            self._offsets.append(0)
            self._digests.append(0)
        holder = vector if isinstance(vector, bytes) else cast(bytes, vector.obj)
        self._size = len(vector)
        self._holders[label] = holder
        self._offsets[label] = 0 if len(holder) == self._size else offset_in(holder, bytes(vector))
        self._digests[label] = vector_digest(vector)
        self.count += 1

    def get(self, label: int) -> Blob | None:
        holder = self._holders[label] if label < len(self._holders) else None
        if holder is None or len(holder) == self._size:
            return holder
        offset = self._offsets[label]
        return memoryview(holder)[offset : offset + self._size]

    def digest(self, label: int) -> int:
        """0 if no vector has this label, which must be below `end`."""
        return 0 if self._holders[label] is None else self._digests[label]

    def discard(self, label: int) -> None:
        if label < len(self._holders) and self._holders[label] is not None:
            self._holders[label] = None
            self.count -= 1

    def copy(self) -> WaitingVectors:
        other = WaitingVectors()
        other.count = self.count
        other._size = self._size
        other._holders = self._holders.copy()
        other._offsets = self._offsets[:]
        other._digests = self._digests[:]
        return other
