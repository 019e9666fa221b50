"""Where a primary's last write is in the replication stream.

A replica whose data ends before that place would delete the write when the primary returns.  A lower offset than the
primary's does not show this, since pings and hellos count in offsets too.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Final

#: A replication ID, and an offset in it.
Position = tuple[bytes, int]
#: A primary that begins more histories than this without a write is taken to have had none.
MAX_HISTORIES: Final = 64


@dataclass(frozen=True)
class LastWrite:
    #: The replication ID of the write, and those that the data has had since.
    histories: tuple[bytes, ...]
    #: The write begins at this offset of the first of them, or later.
    offset: int
    #: The origin of the data; empty if it has none.
    origin: bytes

    def is_missing_at(self, positions: list[Position], known: set[bytes]) -> bool:
        """Whether a server lacks the write.  It has a position in each of its histories.

        Of the `known` IDs of the primary, all others are older than the write.  An unknown one may be older or later;
        its offset tells, since offsets continue from one history to the next.
        """
        older, later = known - set(self.histories), self.histories[1:]
        lacking = [each in older or (each not in later and offset <= self.offset) for each, offset in positions]
        return len(lacking) > 0 and all(lacking)

    def continued_in(self, history: bytes) -> LastWrite | None:
        if history in self.histories:
            return self
        return replace(self, histories=(*self.histories, history)) if len(self.histories) < MAX_HISTORIES else None
