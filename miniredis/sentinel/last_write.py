"""Where a primary's last write is in the replication stream.

A replica whose data ends before that place would delete the write when the primary returns.  A lower offset than the
primary's does not show this, since pings and hellos count in offsets too.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Final

#: A replication ID, and an offset in it.
Position = tuple[bytes, int]
#: So many replication IDs are kept from before a write, and from after it.
MAX_HISTORIES: Final = 16


@dataclass(frozen=True)
class LastWrite:
    #: The replication ID of the write, and the offset just before it.
    history: bytes
    offset: int
    #: The origin of the data; empty if it has none.
    origin: bytes
    #: The IDs that the data had before the write, and those that it has had since.
    older: tuple[bytes, ...] = ()
    later: tuple[bytes, ...] = ()
    #: The primary's last number of keys without an expiry.
    lasting_keys: int = 0

    def histories(self) -> tuple[bytes, ...]:
        return *self.older, self.history, *self.later

    def is_missing_at(self, positions: list[Position]) -> bool:
        """Whether a server lacks the write.  It has a position in each of its histories.

        An unknown ID may be older or later.  Its offset tells, since offsets continue from one history to the next.
        """
        lacks = [each in self.older or (each not in self.later and offset <= self.offset) for each, offset in positions]
        return len(lacks) > 0 and all(lacks)

    def after(self, histories: list[bytes]) -> LastWrite:
        """This write, with the IDs that were known before it.  The latest come last."""
        older = dict.fromkeys(each for each in reversed(histories) if each != self.history)
        return replace(self, older=tuple(reversed(older))[-MAX_HISTORIES:])

    def continued_in(self, history: bytes) -> LastWrite:
        is_known = history == self.history or history in self.later
        return self if is_known else replace(self, later=(*self.later, history)[-MAX_HISTORIES:])
