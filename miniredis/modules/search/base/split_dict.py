"""A dictionary that grows without long pauses: a plain one copies all its entries whenever it is full."""

from collections.abc import Iterator
from itertools import chain
from typing import Any, Final

#: The number of entries in the first dictionary.
FIRST_ENTRIES: Final = 10_000
#: The number of further dictionaries; a prime, since each of them uses the low bits of the same hashes.
PARTS: Final = 251


def _part_of(key: object) -> int:
    # Consecutive numbers go to the same part: spread evenly, they would fill all parts at the same moment.
    return (hash(key) >> 8) % PARTS


class SplitDict:
    """The first entries are in one dictionary, later ones in many, by their hashes.  Values are never None."""

    def __init__(self) -> None:
        #: Hot loops may look here before they call `get`.
        self.first: dict[object, Any] = {}
        self._parts: list[dict[object, Any]] | None = None

    def size(self) -> int:
        return len(self.first) + sum([len(part) for part in self._parts or []])

    def get(self, key: object) -> Any:
        """The value of a key; None if it has none."""
        value = self.first.get(key)
        if value is None and self._parts is not None:
            return self._parts[_part_of(key)].get(key)
        return value

    def put(self, key: object, value: object) -> None:
        if len(self.first) < FIRST_ENTRIES or key in self.first:
            self.first[key] = value
            return
        if self._parts is None:
            self._parts = [{} for _ in range(PARTS)]
        self._parts[_part_of(key)][key] = value

    def each_key(self) -> Iterator[object]:
        return chain(self.first, *(self._parts or []))
