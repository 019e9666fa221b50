"""Read a table or a row of blocks once, in steps, as it was at one moment, while commands change it.

Freezing copies no data.  A guard (guards.py) keeps the old entry, or a copy of the block, when a part that was not read
yet first changes, and drops it when that part is read.
"""

from typing import Final, cast

from miniredis.datatypes.field_expiry import FieldExpiry
from miniredis.datatypes.guards import BlockGuard, ExpiryGuard, GuardedBlock, TableGuard
from miniredis.datatypes.records import END as END
from miniredis.datatypes.records import IS_FLAT
from miniredis.datatypes.table import Table, position_of

#: Stands for the old value of a key that had none.
ABSENT: Final = object()
#: The cost of an old entry beside its key and its text.
ENTRY_BYTES: Final = 32 if IS_FLAT else 150
BLOCK_BYTES: Final = 200


class HeldBytes:
    """The approximate size of the old data that one snapshot keeps."""

    def __init__(self) -> None:
        self.count: int = 0


def add_guard(table: Table, guard: TableGuard) -> None:
    table.guards = [*(table.guards or []), guard]


def remove_guard(table: Table, guard: TableGuard) -> None:
    """Makes a new list, since the table may be iterating over the old one."""
    table.guards = [each for each in table.guards or [] if each is not guard] or None


def _entry_bytes(key: bytes, old: object) -> int:
    return ENTRY_BYTES + len(key) + (len(old) if isinstance(old, bytes) else 0)


class FrozenTable(TableGuard):
    """A table as it was when this object was created.  Call `close` at the end.

    It is read in the order of positions, which never changes.
    """

    def __init__(self, table: Table, held: HeldBytes) -> None:
        self.table: Table = table
        self.size: int = table.size()
        #: All keys before this position were read.
        self.position: int = 0 if table.size() > 0 else END
        self._held: HeldBytes = held
        self._held_here: int = 0
        #: Key that changed before it was read -> its old value, or ABSENT.
        self.old: Table = Table()
        add_guard(table, self)

    def is_unread(self, key: bytes) -> bool:
        """Whether `key` was neither read nor kept."""
        return position_of(key) >= self.position and not self.old.contains(key)

    def before_change(self, table: object, key: bytes) -> None:
        if self.is_unread(key):
            value = self.table.peek(key)
            self.keep(key, ABSENT if value is None else value)

    def keep(self, key: bytes, old: object) -> None:
        """Let `read` return `old` for this unread key; with ABSENT, leave the key out."""
        self.old.set(key, old)
        self._count(_entry_bytes(key, old))

    def _count(self, size: int) -> None:
        self._held_here += size
        self._held.count += size

    def end_of(self, count: int) -> int:
        """The position after about `count` more keys."""
        return min(self.table.advance(self.position, count), self.old.advance(self.position, count))

    def read(self, count: int) -> list[object]:
        """About `count` more keys, each followed by its value."""
        end = self.end_of(count)
        return self.table.between(self.position, end, self.old, with_values=True) + self.take_old(end)

    def take_old(self, end: int) -> list[object]:
        """Advance to `end`, and return the old entries before it: each key is followed by its value."""
        changed: list[object] = []
        found = self.old.between(self.position, end, None, with_values=True)
        for at in range(0, len(found), 2):
            key, old = cast(bytes, found[at]), found[at + 1]
            self.old.discard(key)
            self._count(-_entry_bytes(key, old))
            if old is not ABSENT:
                changed += (key, old)
        self.position = end
        return changed

    def close(self) -> None:
        remove_guard(self.table, self)
        self.position = END
        self.table = Table()
        self.old = Table()
        self._count(-self._held_here)


class FrozenExpiry(ExpiryGuard):
    """Expiry times as they were when this object was created.  Call `close` at the end."""

    def __init__(self, expiry: FieldExpiry, held: HeldBytes) -> None:
        self._expiry: FieldExpiry = expiry
        self.count: int = expiry.size()
        #: No item may be hidden.
        self.earliest_ms: int = expiry.next_ms()
        self._held: HeldBytes = held
        self._held_here: int = 0
        self._old: Table = Table()  # item -> its old time, or -1
        expiry.guards = [*(expiry.guards or []), self]

    def before_change(self, item: bytes, at_ms: int) -> None:
        if not self._old.contains(item):
            self._old.set(item, at_ms)
            self._held_here += _entry_bytes(item, at_ms)
            self._held.count += _entry_bytes(item, at_ms)

    def get(self, item: bytes) -> int:
        old = self._old.peek(item) if self._old.size() > 0 else None
        return old if isinstance(old, int) else self._expiry.get(item)

    def close(self) -> None:
        self._expiry.guards = [each for each in self._expiry.guards or [] if each is not self] or None
        self._held.count -= self._held_here
        self._held_here = 0


class FrozenBlocks(BlockGuard):
    """Blocks as they were when this object was created, which takes over their list.  Call `close` at the end."""

    def __init__(self, blocks: list[GuardedBlock], held: HeldBytes) -> None:
        self.count: int = len(blocks)
        blocks.reverse()
        self._unread: list[GuardedBlock] = blocks  # the next one last
        self._copies: dict[GuardedBlock, GuardedBlock] = {}
        self._held: HeldBytes = held
        alone: list[BlockGuard] = [self]
        for block in blocks:
            block.guards = alone if block.guards is None else [*block.guards, self]

    def before_change(self, block: GuardedBlock) -> None:
        twin = block.copy()
        self._copies[block] = twin
        self._held.count += BLOCK_BYTES + twin.stored_bytes()

    def read(self) -> GuardedBlock:
        """The next of the `count` blocks; valid until its value changes."""
        block = self._unread.pop()
        twin = self._copies.pop(block, None)
        if twin is not None:
            self._held.count -= BLOCK_BYTES + twin.stored_bytes()
            return twin
        guards = block.guards or []
        block.guards = [each for each in guards if each is not self] if len(guards) > 1 else None
        return block

    def close(self) -> None:
        while self._unread:
            self.read()
