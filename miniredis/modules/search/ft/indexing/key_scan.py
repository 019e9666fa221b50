"""A pass over the existing keys, to index them."""

from typing import Final

from miniredis.datatypes.table import Table

KEYS_AT_ONCE: Final = 32


class KeyScan:
    """A scan that returns each key that exists all the while, some keys twice.  Several indexes may share one scan."""

    def __init__(self, keys: int) -> None:
        self._keys = keys
        self._scanned: int = 0
        #: The table's cursor; -1 after its end.
        self._cursor: int = 0
        #: Keys that were read from the table but not returned yet, the next one last.
        self._waiting: list[bytes] = []

    def is_done(self) -> bool:
        return self._cursor < 0 and not self._waiting

    def refill(self, table: Table) -> list[bytes]:
        """Return the list of the next keys.  The caller pops them from its end.

        The list may be empty although the scan is not done.
        """
        if not self._waiting and self._cursor >= 0:
            cursor, self._waiting = table.scan(self._cursor, KEYS_AT_ONCE)
            self._waiting.reverse()
            self._cursor = cursor or -1
            self._scanned += len(self._waiting)
        return self._waiting

    def stop(self) -> None:
        self._cursor = -1
        self._waiting = []

    def share(self) -> float:
        """The share of the keys that was scanned."""
        return 1.0 if self.is_done() or not self._keys else min(self._scanned / self._keys, 0.99)
