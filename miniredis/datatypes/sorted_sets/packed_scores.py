"""The compact form of a small sorted set: all members in one byte string, their scores in one array.

`names` contains for each member one byte of length and the member itself; `scores` holds the doubles in the same order.
Every operation reads at most `PACKED_ENTRIES` length bytes.  The search for a member uses `bytes.find`, and then reads
the lengths only to check that the match is at the start of an entry.

The caller enforces the limits: at most `PACKED_ENTRIES` members of at most `PACKED_MEMBER` bytes.
"""

from __future__ import annotations

from array import array
from collections.abc import Callable
from typing import Final

from mypy_extensions import i64, mypyc_attr

from miniredis.datatypes.collector import untrack
from miniredis.datatypes.packed import packed_splice
from miniredis.datatypes.sorted_sets.sorting import count_below, encode_range_in_python
from miniredis.native import from_native

PACKED_ENTRIES: Final = 256
PACKED_MEMBER: Final = 255
LENGTH_BYTES: Final = [bytes((length,)) for length in range(256)]
#: Copying this takes a third of the time of array("d").
NO_SCORES: Final[array[float]] = array("d")


def encode_packed_range_in_python(
    names: bytes, scores: array[float], with_scores: bool, start: int, stop: int, backwards: bool, resp: int
) -> bytes:
    """Encode a range of members, each with its score if `with_scores`, as items of a reply; pairs in RESP3."""
    members: list[bytes] = []
    place = 0
    for _ in range(stop):
        after = place + names[place] + 1
        members.append(names[place + 1 : after])
        place = after
    numbers: list[object] | None = list(scores) if with_scores else None
    return encode_range_in_python(members, numbers, start, stop, backwards, resp)


encode_packed_range: Final[Callable[[bytes, array[float], bool, int, int, bool, int], bytes]] = from_native(
    "sorting", "encode_packed_range", encode_packed_range_in_python
)


@mypyc_attr(acyclic=True)
class PackedScores:
    """Pairs of member and score, ordered by score and then by the bytes of the member."""

    def __init__(self) -> None:
        self.names: bytes = b""
        self.scores: array[float] = NO_SCORES[:]
        untrack(self.scores)

    def find(self, member: bytes) -> int:
        """The rank of a member, or -1 if it does not exist."""
        if len(member) > PACKED_MEMBER:
            return -1
        names = self.names
        entry = LENGTH_BYTES[len(member)] + member
        at = names.find(entry)
        rank = 0
        place = 0
        while at >= 0:
            while place < at:
                place += names[place] + 1
                rank += 1
            if place == at:
                return rank
            at = names.find(entry, place)
        return -1

    def score_at(self, rank: int) -> float:
        return self.scores[rank]

    def insert(self, member: bytes, score: float) -> None:
        """Add a new member, which must not be too long."""
        scores = self.scores
        rank = self.count_below(score, inclusive=False)
        size = len(scores)
        place = self._place_of(rank)
        names = self.names
        while rank < size and scores[rank] == score:
            after = place + names[place] + 1
            if names[place + 1 : after] > member:
                break
            place = after
            rank += 1
        scores.insert(rank, score)
        self.names = packed_splice(names, place, place, member)

    def delete(self, start: int, stop: int) -> None:
        """Remove the ranks from `start` up to but not including `stop`; both from 0 to the size."""
        first = self._place_of(start)
        self.names = packed_splice(self.names, first, self._skip(first, stop - start))
        del self.scores[start:stop]

    def count_below(self, score: float, inclusive: bool) -> int:
        """Count the scores below `score`; if `inclusive`, also those equal to it."""
        return count_below(self.scores, score, inclusive)

    def count_before(self, member: bytes, inclusive: bool) -> int:
        """Count the members before `member`; if `inclusive`, also itself.  All scores must be equal."""
        names = self.names
        end = len(names)
        place = 0
        rank = 0
        while place < end:
            after = place + names[place] + 1
            here = names[place + 1 : after]
            if here > member or (here == member and not inclusive):
                break
            place = after
            rank += 1
        return rank

    def members(self, start: int, stop: int) -> list[bytes]:
        """Members of the ranks from `start` up to but not including `stop`; both from 0 to the size."""
        names = self.names
        place = self._place_of(start)
        found: list[bytes] = []
        for _ in range(stop - start):
            after = place + names[place] + 1
            found.append(names[place + 1 : after])
            place = after
        return found

    def reply(self, start: int, stop: int, with_scores: bool, backwards: bool, resp: int) -> bytes:
        """Members of these ranks, each with its score if `with_scores`, encoded for a reply."""
        return encode_packed_range(self.names, self.scores, with_scores, start, stop, backwards, resp)

    def copy(self) -> PackedScores:
        twin = PackedScores()
        twin.names = self.names
        twin.scores.extend(self.scores)
        return twin

    def _place_of(self, rank: int) -> int:
        """The offset in `names` of the entry at `rank`; the end if `rank` is the size."""
        return self._skip(0, rank)

    def _skip(self, place: i64, count: i64) -> int:
        """The offset in `names` that is `count` entries after the entry at `place`."""
        names = self.names
        while count > 0:
            length: i64 = names[place]
            place += length + 1
            count -= 1
        return place

    def _check(self) -> None:
        """Check that the lengths add up and the pairs are in order."""
        size = len(self.scores)
        assert self._place_of(size) == len(self.names)
        pairs = list(zip(self.scores, self.members(0, size), strict=True))
        assert all(pairs[rank] < pairs[rank + 1] for rank in range(size - 1))
        assert size <= PACKED_ENTRIES
