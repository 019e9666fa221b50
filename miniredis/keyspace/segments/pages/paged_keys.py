"""The keys of one table that are stored as pages, and the commands that have changed them since their checkpoint.

A checkpoint writes these commands as a patch, instead of the value.  That is right only if they explain every change.
So each change makes its key *pending*, until persistence/checkpoints/patches.py adds the logged form of the command.
A key that stays pending is written whole.  So is a key whose patches have reached half of its size, since
each load runs them.  The room that patches take on disk has one bound for all keys (persistence/checkpoints/policy.py).
"""

from typing import Final

from miniredis.datatypes.records import ColdValue
from miniredis.datatypes.table import Table
from miniredis.datatypes.value import Value
from miniredis.keyspace.segments.pages.heads import Head

#: The patches of a value may cost 1/PATCHES_PART of its memory.
PATCHES_PART: Final = 2
#: The extra cost of each patch in bytes, for the read that the patch adds to each load.
READ_BYTES: int = 2048
#: The bytes of the name of a patch, which each later head repeats in its segment and its key list.
NAME_BYTES: Final = 16
#: Type name -> how many times longer a byte of its commands takes to run than a byte of its value takes to load.
SLOW_TYPES: Final = {b"vectorset": 32}


class PagedKey:
    def __init__(self, key: bytes) -> None:
        self.key = key
        #: The head in the last record of the key.
        self.recorded: Head | None = None
        #: The newest head, which `commands` follow.
        self.head: Head | None = None
        #: The commands since `head`, in RESP; None if the next checkpoint must write the whole value.
        self.commands: bytearray | None = None
        #: The most bytes that `commands` may have.
        self.allowance: int = 0
        #: The RDB version of the value, which tells what commands its readers know.
        self.version: int = 0
        self.is_pending = False
        #: The share of this key in `PagedKeys.clean_bytes`.
        self.clean_bytes: int = 0
        #: The share of this key in `PagedKeys.stored_bytes`.
        self.stored_bytes: int = 0
        #: The shares of this key in `PagedKeys.waste_bytes` and `PagedKeys.doubt_bytes`.
        self.waste_bytes: int = 0
        self.doubt_bytes: int = 0


class PagedKeys:
    def __init__(self) -> None:
        self.by_key: dict[bytes, PagedKey] = {}
        self.pending: list[PagedKey] = []
        self._unmeasured: dict[bytes, PagedKey] = {}
        self.command_bytes: int = 0
        #: The data in the pages of all recorded heads.
        self.recorded_bytes: int = 0
        #: What these pages take beyond that because of patches, and by how much both figures may be wrong.
        self.waste_bytes: int = 0
        self.doubt_bytes: int = 0
        #: The bytes that the blocks behind the stubs of all recorded heads would take in memory.
        self.paged_bytes: int = 0
        #: The part of `recorded_bytes` that is still in use, as of `measure`.
        self.stored_bytes: int = 0
        #: The memory of changed keys that their pages already hold, as of `measure`.
        self.clean_bytes: int = 0

    def recorded(self, key: bytes) -> Head | None:
        paged = self.by_key.get(key)
        return None if paged is None else paged.recorded

    def stored_bytes_of(self, key: bytes) -> int:
        return self.by_key[key].stored_bytes if key in self.by_key else 0

    def needed(self, key: bytes) -> PagedKey:
        if key not in self.by_key:
            self.by_key[key] = PagedKey(key)
        return self.by_key[key]

    # -- commands

    def note_change(self, paged: PagedKey) -> bool:
        """Record a change of a key.  Returns whether its patch needs the command that made the change."""
        self._unmeasured[paged.key] = paged
        if paged.commands is not None and not paged.is_pending:
            paged.is_pending = True
            self.pending.append(paged)
        return paged.is_pending

    def add_command(self, paged: PagedKey, text: bytes) -> None:
        paged.is_pending = False
        if paged.commands is not None:
            # rare: a command joins a patch
            paged.commands.extend(text)
            self.command_bytes += len(text)
            if len(paged.commands) > paged.allowance:
                self.stop_patch(paged.key)

    def stop_patch(self, key: bytes) -> None:
        """Drop the collected commands of a key, so that the next checkpoint writes its whole value."""
        paged = self.by_key.get(key)
        if paged is not None and paged.commands is not None:
            self.command_bytes -= len(paged.commands)
            # Only the next record shows what the commands have done to the size of the value.
            self.count_patches(paged, paged.waste_bytes, paged.doubt_bytes + len(paged.commands))
            paged.commands, paged.is_pending = None, False

    def end_command(self) -> None:
        while self.pending:
            paged = self.pending.pop()
            if paged.is_pending:
                self.stop_patch(paged.key)

    def begin_patch(self, paged: PagedKey, head: Head) -> None:
        """Collect the commands that follow a head."""
        count = len(head.patches)
        room = head.weight // PATCHES_PART - count * (READ_BYTES + count * NAME_BYTES // 2)
        paged.allowance = room // SLOW_TYPES.get(head.kind.type_name(), 1) - head.patch_bytes
        paged.commands, paged.version = bytearray(), head.kind.version

    # -- records

    def load(self, key: bytes, head: Head) -> None:
        paged = self.needed(key)
        paged.head = head
        self.note_record(key, is_head=True)
        if not head.is_queue():
            self.begin_patch(paged, head)

    def note_record(self, key: bytes, is_head: bool) -> None:
        """Update the heads and the sums after a key has got a new record."""
        paged = self.by_key.get(key)
        if paged is None:
            return
        if paged.recorded is not None:
            self.recorded_bytes -= paged.recorded.data_bytes
            self.paged_bytes -= paged.recorded.paged_bytes
        if is_head:
            assert paged.head is not None
            paged.recorded = paged.head
            self.recorded_bytes += paged.head.data_bytes
            self.paged_bytes += paged.head.paged_bytes
            self._count(paged, 0, paged.head.data_bytes)
            self.count_patches(paged, paged.head.disk_bytes - paged.head.data_bytes, paged.head.doubt_bytes())
            self._unmeasured[key] = paged
        else:
            self.count_patches(paged, 0, 0)
            self.stop_patch(key)
            self._count(paged, 0, 0)
            self._unmeasured.pop(key, None)
            del self.by_key[key]

    def drop_unused_heads(self) -> None:
        """Forget the heads that a failed checkpoint has left.  A full disk must not get the pages of deleted keys."""
        for paged in self.by_key.values():
            if paged.commands is None:
                paged.head = None

    def count_patches(self, paged: PagedKey, waste_bytes: int, doubt_bytes: int) -> None:
        self.waste_bytes += waste_bytes - paged.waste_bytes
        self.doubt_bytes += doubt_bytes - paged.doubt_bytes
        paged.waste_bytes, paged.doubt_bytes = waste_bytes, doubt_bytes

    def _count(self, paged: PagedKey, clean_bytes: int, stored_bytes: int) -> None:
        self.clean_bytes += clean_bytes - paged.clean_bytes
        self.stored_bytes += stored_bytes - paged.stored_bytes
        paged.clean_bytes, paged.stored_bytes = clean_bytes, stored_bytes

    def measure(self, table: Table, changed: Table) -> None:
        """Update `clean_bytes` and `stored_bytes` for the changed keys.  Call this after `Table.contents_memory`."""
        while self._unmeasured:
            key, paged = self._unmeasured.popitem()
            head, value = paged.recorded, table.resident(key)
            if head is not None and changed.contains(key) and not isinstance(value, ColdValue):
                clean = min(table.last_memory_of(key), head.weight)
                left = clean + min(value.paged_bytes() if isinstance(value, Value) else 0, head.paged_bytes)
                self._count(paged, clean, head.data_bytes * left // max(head.weight + head.paged_bytes, 1))
