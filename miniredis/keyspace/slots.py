"""The 16,384 slots of a cluster: the slot of a key, and the keys of each slot.

A key's slot is CRC16 (XMODEM) of its name, or of the part between the first { and the next } where that is not
empty, so that related keys can be kept together.  Only a server in cluster mode keeps an index of keys by slot.
"""

from itertools import compress, islice
from typing import Final

from miniredis.resp.bytework import key_slot

__all__ = [
    "COMING",
    "COPYING",
    "ELSEWHERE",
    "LEAVING",
    "OURS",
    "REPLICATED",
    "SLOTS",
    "UNSERVED",
    "KeysBySlot",
    "key_slot",
]

SLOTS: Final = 16384

# Which node serves a slot.
UNSERVED: Final = 0  # none
ELSEWHERE: Final = 1  # another node
OURS: Final = 2  # this node
LEAVING: Final = 3  # this node, which is moving its keys to another
COMING: Final = 4  # another node, which is moving its keys here
REPLICATED: Final = 5  # the primary of this node
COPYING: Final = 6  # another node, which is sending a copy of all its keys here


class KeysBySlot:
    """The names of one database's keys, by slot.  add, remove, count: O(1)."""

    def __init__(self) -> None:
        self._slots: list[set[bytes] | None] = [None] * SLOTS
        self._digits = bytearray(b"0" * SLOTS)  # 1 for each slot with keys
        self._mask: int | None = 0  # the same as a number; None after a change

    def add(self, key: bytes) -> None:
        slot = key_slot(key)
        keys = self._slots[slot]
        if keys is None:
            self._slots[slot] = {key}
            self._digits[slot] = ord("1")
            self._mask = None
        else:
            keys.add(key)

    def remove(self, key: bytes) -> None:
        slot = key_slot(key)
        keys = self._slots[slot]
        if keys is not None:
            keys.discard(key)
            if not keys:
                self._slots[slot] = None
                self._digits[slot] = ord("0")
                self._mask = None

    def count(self, slot: int) -> int:
        keys = self._slots[slot]
        return 0 if keys is None else len(keys)

    def some(self, slot: int, most: int) -> list[bytes]:
        """Up to `most` keys of a slot."""
        keys = self._slots[slot]
        return [] if keys is None else list(islice(keys, most))

    def copy_of(self, slot: int) -> set[bytes]:
        keys = self._slots[slot]
        return set() if keys is None else keys.copy()

    def used(self) -> list[int]:
        """The slots that have keys."""
        return list(compress(range(SLOTS), self._slots))

    def used_mask(self) -> int:
        """As `used`, with a bit for each slot; it is much faster."""
        mask = self._mask
        if mask is None:
            mask = int(self._digits[::-1], 2)
            self._mask = mask
        return mask

    def clear(self) -> None:
        self._digits = bytearray(b"0" * SLOTS)
        self._mask = 0
        self._slots = [None] * SLOTS
