"""The keys whose fields or members expire, grouped by the time at which active expiry must look at them.

This is a hierarchical timing wheel (Varghese and Lauck, 1987) without its arrays.  A key's *slot* is a time that is not
after its first expiry, rounded down the more the further away that is.  So there are few slots, and a key moves to a
finer one a few times before it is due.  Unlike a heap, the slots keep nothing of keys that were deleted or renewed.

schedule, remove: O(1).  due_slots: O(slots).
"""

from __future__ import annotations

from typing import Final, cast

from miniredis.datatypes.table import Table

#: A slot is early by at most this fraction of the time that was left.
PRECISION: Final = 16
#: The slot of keys that are due already.
OVERDUE: Final = 0


def _slot_of(at_ms: int, now_ms: int) -> int:
    """A time up to `at_ms`; after `now_ms` if `at_ms` is."""
    if at_ms <= now_ms:
        return OVERDUE
    step = 1 << max(((at_ms - now_ms) // PRECISION).bit_length() - 1, 0)
    return at_ms - at_ms % step


class VolatileKeys:
    """The keys of one database.  One that has lost its last expiry stays until active expiry meets it."""

    def __init__(self) -> None:
        self.table = Table()  # key -> slot
        self._slots: dict[int, Table] = {}  # slot -> its keys

    def size(self) -> int:
        return self.table.size()

    def contains(self, key: bytes) -> bool:
        return self.table.contains(key)

    def keys(self) -> list[bytes]:
        return self.table.keys()

    def schedule(self, key: bytes, at_ms: int, now_ms: int) -> None:
        """Have `key` looked at by `at_ms`; an earlier time stays."""
        before = self.table.peek(key)
        if isinstance(before, int) and before <= at_ms:
            return
        self.reschedule(key, at_ms, now_ms)

    def reschedule(self, key: bytes, at_ms: int, now_ms: int) -> None:
        """Replace the time of `key`, whose first item expires at `at_ms`."""
        self.remove(key)
        slot = _slot_of(at_ms, now_ms)
        keys = self._slots.get(slot)
        if keys is None:
            keys = self._slots[slot] = Table()
        keys.set(key, value=True)
        self.table.set(key, slot)

    def remove(self, key: bytes) -> None:
        found = self.table.pop(key)
        if found is not None:
            slot = cast(int, found)
            keys = self._slots[slot]
            keys.pop(key)
            if keys.size() == 0:
                del self._slots[slot]

    def due_slots(self, now_ms: int) -> list[int]:
        """The slots whose time has come.  The latest is first, so that a large coarse one does not delay fine ones."""
        return sorted([slot for slot in self._slots if slot <= now_ms], reverse=True)

    def keys_in(self, slot: int, count: int) -> list[bytes]:
        """About `count` keys of a slot."""
        keys = self._slots.get(slot)
        return [] if keys is None else keys.scan(0, count)[1]

    def _check(self) -> None:
        """Check that each key is in exactly its slot, and that no slot is empty."""
        assert all(keys.size() > 0 for keys in self._slots.values())
        in_slots = [(key, slot) for slot, keys in self._slots.items() for key, _ in keys.items()]
        assert sorted(in_slots) == sorted([(key, cast(int, slot)) for key, slot in self.table.items()])
