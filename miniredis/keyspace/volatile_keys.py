"""The keys whose fields or members expire, each with the time at which active expiry must look at it.

That time is not after the first expiry of an item.  It may be earlier, so renewing or removing an item costs nothing.
"""

from miniredis.datatypes.table import Table


class VolatileKeys:
    """The keys of one database.  One that has lost its last expiry stays until active expiry meets it."""

    def __init__(self) -> None:
        self.table = Table()  # the time is the expiry of the key

    def size(self) -> int:
        return self.table.size()

    def contains(self, key: bytes) -> bool:
        return self.table.contains(key)

    def keys(self) -> list[bytes]:
        return self.table.keys()

    def schedule(self, key: bytes, at_ms: int) -> None:
        """Have `key` looked at by `at_ms`; an earlier time stays."""
        self.table.put(key, b"", max(at_ms, 0), max(at_ms, 0), None)

    def reschedule(self, key: bytes, at_ms: int) -> None:
        """Replace the time of `key`, whose first item expires at `at_ms`."""
        self.table.put(key, b"", max(at_ms, 0), None, None)

    def remove(self, key: bytes) -> None:
        self.table.discard(key)
