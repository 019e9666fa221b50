"""Sorted sets: unique members, each with a score, ordered by score and then by the member's bytes.

Small sets are packed (`packed_scores`); larger ones are a `Table` from member to score and a `ScoreIndex`.  OBJECT
ENCODING follows the configured limits and never changes back; a set reported as a listpack may already be indexed,
because the packed form has limits of its own.

All kinds of ranges are converted to ranges of ranks: `count_below` and `count_before` return the rank for a bound, and
`members`, `pairs` and `delete` accept ranks from `start` up to but not including `stop`, both from 0 to `size()`.

score: O(1).  put, remove, rank, count_below, count_before, pop: O(log n).  members, pairs, delete: O(log n + m).  A
score can be any double but NaN, which the caller rejects.  -0.0 equals 0.0; a skiplist keeps its sign and a listpack
does not, as in Redis.
"""

from __future__ import annotations

from random import Random
from typing import Final, cast

from mypy_extensions import mypyc_attr

from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.sorted_sets.packed_scores import PACKED_ENTRIES, PACKED_MEMBER, PackedScores
from miniredis.datatypes.sorted_sets.score_index import Run, ScoreIndex
from miniredis.datatypes.table import Table
from miniredis.datatypes.value import Collection

SAME: Final = 0
ADDED: Final = 1
CHANGED: Final = 2

# Bytes per pair in the indexed form: table entry, two entries in blocks, float object, header of the member.
PAIR_OVERHEAD: Final = 37 + 17 + 32 + 33
PACKED_OVERHEAD: Final = 48 + 40 + 33 + 64  # bytes for the objects of an empty packed set


@mypyc_attr(acyclic=True)
class SortedSet(Collection):
    """A sorted set; `limits` decides between the encodings "listpack" and "skiplist"."""

    def __init__(self, limits: EncodingLimits) -> None:
        self._limits = limits
        self._is_skiplist: bool = False
        self._packed: PackedScores | None = PackedScores()
        self._index: ScoreIndex | None = None
        self._table: Table | None = None

    def type_name(self) -> bytes:
        return b"zset"

    def encoding(self) -> bytes:
        return b"skiplist" if self._is_skiplist else b"listpack"

    def size(self) -> int:
        packed = self._packed
        if packed is not None:
            return len(packed.scores)
        return self._ordered().size()

    def score(self, member: bytes) -> float | None:
        packed = self._packed
        if packed is not None:
            rank = packed.find(member)
            if rank < 0:
                return None
            return packed.score_at(rank)
        return cast("float | None", self._scores().get(member))

    def contains(self, member: bytes) -> bool:
        return self.score(member) is not None

    def find(self, members: list[bytes]) -> list[object]:
        """The scores of these members, None for missing ones; faster than `score` for each."""
        if self._packed is not None:
            return [self.score(member) for member in members]
        return self._scores().find(members, 0)

    def put(self, member: bytes, score: float) -> int:
        """Set the score of `member`; return ADDED, CHANGED, or SAME if it had this score."""
        packed = self._packed
        if packed is not None:
            rank = packed.find(member)
            if rank >= 0:
                if packed.score_at(rank) == score:
                    return SAME
                packed.delete(rank, rank + 1)
                packed.insert(member, score + 0.0)
                return CHANGED
            if self._fits(member, len(packed.scores)):
                packed.insert(member, score + 0.0)
                return ADDED
        elif not self._is_skiplist and not self._scores().contains(member):
            self._fits(member, self._ordered().size())  # called to update the encoding
        if not self._is_skiplist:
            score += 0.0
        return self._put_indexed(member, score)

    def become_skiplist(self) -> None:
        """Convert to a skiplist now, before more members are added than a listpack may hold."""
        self._is_skiplist = True
        self._move_to_index()

    def put_pairs(self, pairs: list[object]) -> None:
        """Add alternating members and scores, as returned by `pairs`."""
        for index in range(0, len(pairs), 2):
            self.put(cast(bytes, pairs[index]), cast(float, pairs[index + 1]))

    def fill(self, members: list[bytes], scores: list[object]) -> None:
        """Load unique members with their scores, in order, into an empty set; the encoding becomes skiplist."""
        self.become_skiplist()
        self._ordered().fill(members, scores)
        table = self._scores()
        table.expect(len(members))
        table.set_all(members, scores)

    def load(self, members: list[bytes], scores: list[object]) -> bool:
        """Add up to BLOCK_LIMIT pairs of a file.  Returns False if a member occurs twice; the set is invalid then.

        Pairs in order need no search for their place: miniredis saves them ascending, and Redis descending.
        """
        size = self.size()
        if self._is_skiplist and size > 0:
            index = self._ordered()
            if index.attach(members[:], scores[:]) or index.attach(members[::-1], scores[::-1]):
                self._scores().set_all(members, scores)
                return self._scores().size() == index.size()
        for at, member in enumerate(members):
            self.put(member, cast(float, scores[at]))
        return self.size() == size + len(members)

    def remove(self, member: bytes) -> bool:
        """Remove `member`; False if it does not exist."""
        packed = self._packed
        if packed is not None:
            rank = packed.find(member)
            if rank < 0:
                return False
            packed.delete(rank, rank + 1)
            return True
        score = self._scores().pop(member)
        if score is None:
            return False
        self._ordered().remove(member, cast(float, score))
        return True

    def rank(self, member: bytes) -> int:
        """The rank of a member, or -1 if it does not exist."""
        packed = self._packed
        if packed is not None:
            return packed.find(member)
        score = self._scores().get(member)
        if score is None:
            return -1
        return self._ordered().rank(member, cast(float, score))

    def pop_first(self) -> tuple[bytes, float]:
        """Remove and return the pair with the lowest rank; the set must not be empty."""
        packed = self._packed
        if packed is not None:
            member = packed.members(0, 1)[0]
            score = packed.score_at(0)
            packed.delete(0, 1)
            return member, score
        member = self._ordered().pop_first()
        return member, cast(float, self._scores().pop(member))

    def pop_last(self) -> tuple[bytes, float]:
        """Remove and return the pair with the highest rank; the set must not be empty."""
        packed = self._packed
        if packed is not None:
            last = len(packed.scores) - 1
            member = packed.members(last, last + 1)[0]
            score = packed.score_at(last)
            packed.delete(last, last + 1)
            return member, score
        member = self._ordered().pop_last()
        return member, cast(float, self._scores().pop(member))

    def count_below(self, score: float, inclusive: bool) -> int:
        """Count the scores below `score`; if `inclusive`, also those equal to it."""
        packed = self._packed
        if packed is not None:
            return packed.count_below(score, inclusive)
        return self._ordered().count_below(score, inclusive)

    def count_before(self, member: bytes, inclusive: bool) -> int:
        """Count the members before `member`; if `inclusive`, also itself.  Only valid if all scores are equal."""
        packed = self._packed
        if packed is not None:
            return packed.count_before(member, inclusive)
        return self._ordered().count_before(member, inclusive)

    def members(self, start: int, stop: int) -> list[bytes]:
        """Members in order."""
        packed = self._packed
        if packed is not None:
            return packed.members(start, stop)
        return self._ordered().members(start, stop)

    def scores(self, start: int, stop: int) -> list[object]:
        """Scores in order, as float objects."""
        packed = self._packed
        if packed is not None:
            return cast(list[object], packed.scores[start:stop].tolist())
        return self._ordered().scores(start, stop)

    def runs(self, low: float, high: float) -> list[Run]:
        """The pairs with scores from `low` up to but not including `high`, in order."""
        packed = self._packed
        if packed is None:
            return self._ordered().runs(low, high)
        start = packed.count_below(low, inclusive=False)
        stop = packed.count_below(high, inclusive=False)
        return [Run(self.members(start, stop), self.scores(start, stop), 0, stop - start)] if start < stop else []

    def pairs(self, start: int, stop: int) -> list[object]:
        """Members and scores in order, alternating: [member, score, member, score, ...]."""
        found: list[object] = [None] * (2 * (stop - start))
        found[::2] = self.members(start, stop)
        found[1::2] = self.scores(start, stop)
        return found

    def replies(self, start: int, stop: int, with_scores: bool, backwards: bool, resp: int) -> list[bytes]:
        """Members, each with its score if `with_scores`, encoded for a reply, in pieces."""
        packed = self._packed
        if packed is not None:
            return [packed.reply(start, stop, with_scores, backwards, resp)]
        return self._ordered().replies(start, stop, with_scores, backwards, resp)

    def delete(self, start: int, stop: int) -> None:
        """Remove a range of ranks."""
        packed = self._packed
        if packed is not None:
            packed.delete(start, stop)
            return
        table = self._scores()
        for member in self._ordered().delete(start, stop):
            table.pop(member)

    def random_rank(self, random: Random) -> int:
        """A random rank, all equally likely; the set must not be empty."""
        return int(random.random() * self.size())

    def random_pairs(self, random: Random, count: int, is_unique: bool) -> list[object]:
        """`count` random members, each followed by its score; if `is_unique`, different ones, at most `size()`."""
        size = self.size()
        if self._packed is None and (not is_unique or count * 3 <= size):
            return self._scores().sample(random, count, is_unique, has_values=True)
        pairs = self.pairs(0, size)
        found: list[object] = []
        for rank in random.sample(range(size), count) if is_unique else random.choices(range(size), k=count):
            found.append(pairs[2 * rank])
            found.append(pairs[2 * rank + 1])
        return found

    def scan(self, cursor: int, count: int) -> tuple[int, list[bytes]]:
        """About `count` members from `cursor` on, and the next cursor, 0 at the end.  A packed set is not split."""
        packed = self._packed
        if packed is not None:
            return 0, packed.members(0, len(packed.scores))
        return self._scores().scan(cursor, count)

    def fetch(self, requests: list[list[bytes]]) -> None:
        if self._table is not None:
            # In ZADD and ZINCRBY, a number precedes the member.
            self._table.fetch(requests, 3 if len(requests[0]) > 3 else 2)

    def copy(self) -> SortedSet:
        twin = SortedSet(self._limits)
        twin._is_skiplist = self._is_skiplist
        packed = self._packed
        if packed is not None:
            twin._packed = packed.copy()
            return twin
        table = Table()
        for member, score in self._scores().items():
            table.set(member, score)
        twin._packed = None
        twin._index = self._ordered().copy()
        twin._table = table
        return twin

    def large_table(self) -> Table | None:
        return self._table

    def memory(self) -> int:
        packed = self._packed
        if packed is not None:
            return PACKED_OVERHEAD + len(packed.names) + 8 * len(packed.scores)
        table = self._scores()
        return PACKED_OVERHEAD + table.size() * PAIR_OVERHEAD + table.memory()

    def _scores(self) -> Table:
        table = self._table
        assert table is not None
        return table

    def _ordered(self) -> ScoreIndex:
        index = self._index
        assert index is not None
        return index

    def _fits(self, member: bytes, size: int) -> bool:
        """Whether a packed set of `size` members can hold `member` too; also updates the encoding."""
        limits = self._limits
        if size >= limits.zset_max_listpack_entries or len(member) > limits.zset_max_listpack_value:
            self._is_skiplist = True
            return False
        return size < PACKED_ENTRIES and len(member) <= PACKED_MEMBER

    def _move_to_index(self) -> None:
        packed = self._packed
        if packed is not None:
            self._packed = None
            self._index = ScoreIndex()
            self._table = Table()
            for rank, each in enumerate(packed.members(0, len(packed.scores))):
                self._put_indexed(each, packed.score_at(rank))

    def _put_indexed(self, member: bytes, score: float) -> int:
        self._move_to_index()
        table = self._table
        index = self._index
        assert table is not None and index is not None
        shared: object = score
        known = table.get(member)
        if known is None:
            table.set(member, shared)
            index.insert(member, score, shared)
            return ADDED
        old = cast(float, known)
        if old == score:
            return SAME
        member = index.remove(member, old)  # the object that the table holds, not an equal one
        table.set(member, shared)
        index.insert(member, score, shared)
        return CHANGED

    def _check(self) -> None:
        """Check that only one form is in use, and that table and index agree."""
        packed = self._packed
        if packed is not None:
            assert self._table is None and self._index is None and not self._is_skiplist
            packed._check()
            return
        index = self._ordered()
        table = self._scores()
        index._check()
        table._check()
        assert index.size() == table.size()
        for member, score in zip(index.members(0, index.size()), index.scores(0, index.size()), strict=True):
            assert table.get(member) is score
