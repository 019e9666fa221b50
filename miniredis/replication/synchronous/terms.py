"""Terms and positions, and how a replication ID carries them.

A *term* is the reign of one primary; later terms have larger numbers.  A *position* is a term and an offset in its
stream.  The replication ID of a term is not random: it consists of a marker, the ID of the group, the term and the
offset at which the term began.  Every replica stores that ID and sends it with PSYNC, so Redis and Valkey replicas
carry their position too, and no message needs a new field.
"""

import re
from dataclasses import dataclass
from functools import lru_cache
from random import Random
from typing import Final

GROUP_BITS: Final = 24
#: The low bits of a term are random, so that two candidates choose different terms.  A handover adds one.
TIE_BITS: Final = 28
_MARKER: Final = b"5afe1d"
_ID: Final = re.compile(_MARKER + rb"([0-9a-f]{6})([0-9a-f]{14})([0-9a-f]{14})\Z")
_POSITION: Final = re.compile(rb"([0-9]{1,17}):([0-9]{1,19})\Z")


@dataclass(frozen=True, order=True)
class Position:
    """How much of the group's history a server has.  The higher of two positions has every committed write of both."""

    term: int
    offset: int

    def encode(self) -> bytes:
        return b"%d:%d" % (self.term, self.offset)


def parse_position(text: bytes) -> Position | None:
    found = _POSITION.match(text)
    return Position(int(found[1]), int(found[2])) if found else None


@dataclass(frozen=True)
class Reign:
    """What the replication ID of a term says."""

    group: int
    term: int
    start: int

    def replication_id(self) -> bytes:
        return b"%s%06x%014x%014x" % (_MARKER, self.group, self.term, self.start)


@lru_cache(maxsize=16)
def parse_reign(replication_id: bytes) -> Reign | None:
    """None for the ID of a primary that replicates asynchronously."""
    found = _ID.match(replication_id)
    return Reign(int(found[1], 16), int(found[2], 16), int(found[3], 16)) if found else None


def position_of(group: int, replication_id: bytes, second_id: bytes, offset: int) -> Position | None:
    """The position of a replica's data; None if it is not known to belong to this group.

    A replica adopts the ID of a new primary before it has the writes that this primary inherited.  Until then its
    position is in the previous term: in the new one it would outrank servers that have more.
    """
    for each in (replication_id, second_id):
        reign = parse_reign(each)
        if reign is None or reign.group != group:
            return None
        if offset >= reign.start:
            return Position(reign.term, offset)
    return None


def next_term(highest: int, random: Random) -> int:
    """A term above `highest` and above all terms that handovers derive from it."""
    return ((highest >> TIE_BITS) + 1) << TIE_BITS | random.getrandbits(TIE_BITS - 1)


def new_group(random: Random) -> int:
    """The ID of a new group; never 0, which means none."""
    return random.randrange(1, 1 << GROUP_BITS)
