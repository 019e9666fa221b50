"""A cache of the packed chunks of a series that are full, because few of them change between two snapshots."""

from __future__ import annotations

from array import array
from typing import Final

from miniredis.modules.timeseries.blocks import SampleBlocks
from miniredis.modules.timeseries.gorilla import Chunk, pack

#: What a chunk takes besides its data.
CHUNK_BYTES: Final = 400


class PackedChunks:
    """The full chunks of one series."""

    __slots__ = ("_full", "_samples", "_size")

    def __init__(self) -> None:
        self._full: list[Chunk] = []
        self._samples = 0  # of all chunks in `_full`
        self._size = 0

    def memory(self) -> int:
        return len(self._full) * (self._size + CHUNK_BYTES)

    def changed(self, place: int) -> None:
        """Drop the chunks that contain samples from index `place` on."""
        while self._samples > place:
            self._samples -= self._full.pop().samples

    def of(self, blocks: SampleBlocks, chunk_bytes: int) -> list[Chunk]:
        """All chunks of a compressed series."""
        if self._size != chunk_bytes:
            self._full, self._samples, self._size = [], 0, chunk_bytes
        chunks, done = self._full, self._samples
        if done == blocks.count:
            return chunks[:]
        times, doubles = blocks.between(done, blocks.count)
        values = array("Q", doubles.tobytes())
        at = 0
        while True:
            chunk = pack(times, values, at, chunk_bytes)
            at += chunk.samples
            if at == len(times):
                # The last chunk is not cached, because it may receive more samples.
                return [*chunks, chunk]
            chunks.append(chunk)
            self._samples += chunk.samples
