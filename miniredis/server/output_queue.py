"""Output that waits for room in a socket or a transport.  Compiled together with the hub."""

from collections import deque
from typing import Final

#: Small chunks are joined up to this size, which saves memory and system calls.
JOINED_BYTES: Final = 16 * 1024
#: The most chunks for one system call.
CHUNKS_AT_ONCE: Final = 64


class OutputQueue:
    """A queue of bytes that never copies a large chunk."""

    def __init__(self) -> None:
        self.size: int = 0
        self._chunks: deque[bytes] = deque()
        self._sent_of_first: int = 0

    def extend(self, pieces: list[bytes]) -> None:
        chunks = self._chunks
        for data in pieces:
            joins = self.size > 0 and len(chunks[-1]) + len(data) <= JOINED_BYTES
            chunks.append(chunks.pop() + data if joins else data)
            self.size += len(data)

    def peek(self, most: int) -> list[bytes | memoryview]:
        """Up to `most` bytes from the front."""
        found: list[bytes | memoryview] = []
        start = self._sent_of_first
        for chunk in self._chunks:
            found.append(chunk if start == 0 and len(chunk) <= most else memoryview(chunk)[start : start + most])
            most -= len(chunk) - start
            start = 0
            if most <= 0 or len(found) == CHUNKS_AT_ONCE:
                break
        return found

    def drop(self, count: int) -> None:
        """Remove `count` bytes from the front."""
        self.size -= count
        count += self._sent_of_first
        chunks = self._chunks
        while len(chunks) > 0 and count >= len(chunks[0]):
            count -= len(chunks.popleft())
        self._sent_of_first = count
