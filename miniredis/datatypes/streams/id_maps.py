"""A sorted map from IDs to a few integers, in Python and in C (native/datatypes/id_maps.c), where it has no objects."""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterator
from typing import Any, Final

from miniredis.native import from_native

CHUNK: Final = 256  # a chunk is split when it has more than twice this number of keys
#: The memory that a key takes in the Python version.
KEY_BYTES: Final = 80
#: The memory that each integer of a row takes in the Python version.
INTEGER_BYTES: Final = 18
#: The number of rows in one step of a pass over a map.
BATCH: Final = 256

type Row = tuple[int, ...]


class IdMapInPython:
    """A sorted map with unsigned keys of 128 bits.

    Each key has a *row* of `width` signed integers of 64 bits.  `width` is at most four.
    """

    def __init__(self, width: int) -> None:
        self._lowest: list[int] = []
        self._chunks: list[list[int]] = []
        self._rows: dict[int, Row] = {}
        self._row_bytes = KEY_BYTES + width * INTEGER_BYTES
        self._reported: int = 0

    def size(self) -> int:
        return len(self._rows)

    def growth(self) -> int:
        """The bytes by which the map has grown since the last call.  In C, a read may change its memory too."""
        before, self._reported = self._reported, len(self._rows) * self._row_bytes
        return self._reported - before

    def reported(self) -> int:
        """The sum of all results of `growth`."""
        return self._reported

    def get(self, key: int) -> Row | None:
        return self._rows.get(key)

    def put(self, key: int, row: Row) -> Row | None:
        """Store a row, and return the one that it replaces."""
        old = self._rows.get(key)
        self._rows[key] = row
        if not self._chunks:
            self._lowest.append(key)
            self._chunks.append([key])
        elif old is None:
            chunk = max(bisect_right(self._lowest, key) - 1, 0)
            keys = self._chunks[chunk]
            keys.insert(bisect_left(keys, key), key)
            self._lowest[chunk] = keys[0]
            if len(keys) > 2 * CHUNK:
                self._lowest.insert(chunk + 1, keys[CHUNK])
                self._chunks[chunk : chunk + 1] = [keys[:CHUNK], keys[CHUNK:]]
        return old

    def remove(self, key: int) -> Row | None:
        """Remove a key and return its row."""
        old = self._rows.pop(key, None)
        if old is not None:
            chunk = bisect_right(self._lowest, key) - 1
            keys = self._chunks[chunk]
            keys.pop(bisect_left(keys, key))  # `del` keeps the room in Python 3.14
            if keys:
                self._lowest[chunk] = keys[0]
            else:
                del self._lowest[chunk]
                del self._chunks[chunk]
            if not self._rows:
                self._rows.clear()  # frees its table
        return old

    def last(self) -> int:
        """The highest key, or -1."""
        return self._chunks[-1][-1] if self._chunks else -1

    def range(
        self, start: int, end: int, count: int, rows: IdMapInPython | None = None, latest_ms: int = 0
    ) -> list[Row]:
        """The first `count` rows with keys from `start` to `end`, each with its key in front.

        With the `rows` of a group, only entries that were released, or last delivered by `latest_ms`.
        """
        found: list[Row] = []
        chunk = max(bisect_right(self._lowest, start) - 1, 0)
        while chunk < len(self._chunks) and self._lowest[chunk] <= end and len(found) < count:
            keys = self._chunks[chunk]
            for index in range(bisect_left(keys, start), bisect_right(keys, end)):
                key = keys[index]
                if rows is None or rows._is_idle(key, latest_ms):
                    found.append((key, *self._rows[key]))
                    if len(found) == count:
                        break
            chunk += 1
        return found

    def _is_idle(self, key: int, latest_ms: int) -> bool:
        owner, delivered_ms, _, _ = self._rows[key]
        return owner == 0 or delivered_ms <= latest_ms

    def load_pending(self, data: bytes, position: int, most: int) -> tuple[int, int]:
        """Add up to `most` pending entries of a group from RDB data.  Returns the next position and the number added.

        The C version stops at an entry that is cut off or invalid.  This version adds no entry.  The codec then reads
        the next entry itself.
        """
        return position, 0

    def load_owned(self, data: bytes, position: int, most: int, owned: object, owner: int) -> tuple[int, int]:
        """Like `load_pending`, but read the IDs of a consumer: add each to `owned`, and give its row the owner."""
        return position, 0


#: The class in use.  Compiled code would check the type of an `IdMapInPython`, so instances have the type `Any`.
IdMap: Final[Any] = from_native("id_maps", "IdMap", IdMapInPython)
IS_COMPACT: Final[bool] = IdMap is not IdMapInPython

# The methods that each delivery calls, as functions: that saves looking them up.
id_map_put: Final[Callable[[object, int, object], Row | None]] = IdMap.put
id_map_remove: Final[Callable[[object, int], Row | None]] = IdMap.remove
id_map_growth: Final[Callable[[object], int]] = IdMap.growth


def row_batches(rows: Any, start: int, end: int) -> Iterator[list[Row]]:
    """Yield the rows of a map from `start` to `end` in batches.  Each row has its key in front."""
    while start <= end:
        batch: list[Row] = rows.range(start, end, BATCH)
        if not batch:
            break
        yield batch
        start = batch[-1][0] + 1
