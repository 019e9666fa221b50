"""Sorted sets: unique members, each with a score, ordered by score and then by the member's bytes.

A small set is a pack (score_packs.py), which is also its flat form; a larger one is a `ScoreTree`.  OBJECT ENCODING
follows the configured limits and never changes back; a set reported as a listpack may already be a tree, because packs
have limits of their own.

All kinds of ranges are converted to ranges of ranks: `count_below` and `count_before` return the rank for a bound, and
`members`, `pairs` and `delete` accept ranks from `start` up to but not including `stop`, both from 0 to `size()`.

score: O(1).  put, remove, rank, count_below, count_before, pop: O(log n).  members, pairs, delete: O(log n + m).  A
score can be any double but NaN, which the caller rejects.  -0.0 equals 0.0; a skiplist keeps its sign and a listpack
does not, as in Redis.
"""

from random import Random
from typing import Final, cast

from mypy_extensions import mypyc_attr

from miniredis.datatypes.discarded import LARGE
from miniredis.datatypes.draws import draw_different
from miniredis.datatypes.flat_forms import FLAT_LIMIT
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.records import END
from miniredis.datatypes.sorted_sets.score_packs import (
    NO_SCORES,
    PACKED_ENTRIES,
    PACKED_MEMBER,
    scores_count,
    scores_count_before,
    scores_count_below,
    scores_delete,
    scores_get,
    scores_put,
    scores_rank,
    scores_read,
    scores_remove,
    scores_reply,
)
from miniredis.datatypes.sorted_sets.score_pairs import ADDED as ADDED
from miniredis.datatypes.sorted_sets.score_pairs import (
    BOTH,
    MEMBERS,
    SCORES,
    pairs_count_below,
    pairs_get,
    pairs_memory,
    pairs_rank,
    pairs_read,
    pairs_reply,
)
from miniredis.datatypes.sorted_sets.score_pairs import CHANGED as CHANGED
from miniredis.datatypes.sorted_sets.score_pairs import SAME as SAME
from miniredis.datatypes.sorted_sets.score_tree import ScoreTree
from miniredis.datatypes.value import Collection

#: The objects of a set, without its pairs.
OBJECT_BYTES: Final = 112
#: The pairs in one piece of a reply.
PIECE_PAIRS: Final = 1024


def _count_below(scores: list[float], bound: float) -> int:
    """As `bisect_left`, which takes several times as long to call from compiled code."""
    low, high = 0, len(scores)
    while low < high:
        middle = (low + high) >> 1
        if scores[middle] < bound:
            low = middle + 1
        else:
            high = middle
    return low


@mypyc_attr(acyclic=True)
class SortedSet(Collection):
    """A sorted set; `limits` decides between the encodings "listpack" and "skiplist"."""

    def __init__(self, limits: EncodingLimits, pack: bytes = NO_SCORES) -> None:
        self._limits = limits
        self._is_skiplist: bool = False
        self._pack: bytes = pack  # empty once there is a tree
        self.tree: ScoreTree | None = None

    def type_name(self) -> bytes:
        return b"zset"

    def encoding(self) -> bytes:
        return b"skiplist" if self._is_skiplist else b"listpack"

    def size(self) -> int:
        tree = self.tree
        return scores_count(self._pack) if tree is None else int(tree.size)

    def memory(self) -> int:
        tree = self.tree
        return OBJECT_BYTES + (len(self._pack) if tree is None else pairs_memory(tree.pairs))

    def flat(self) -> bytes | None:
        pack = self._pack
        return pack if len(NO_SCORES) < len(pack) <= FLAT_LIMIT else None

    def listpack(self) -> bytes | None:
        """The set as in an RDB file, if it is stored in that way."""
        return self._pack[1:] if self.tree is None else None

    def copy(self) -> SortedSet:
        other = SortedSet(self._limits, self._pack)
        other._is_skiplist = self._is_skiplist
        other.tree = None if self.tree is None else self.tree.copy()
        return other

    # -- one member

    def score(self, member: bytes) -> float | None:
        tree = self.tree
        if tree is None:
            return scores_get(self._pack, member)
        return cast("float | None", pairs_get(tree.pairs, member))

    def contains(self, member: bytes) -> bool:
        return self.score(member) is not None

    def rank(self, member: bytes) -> int:
        """The rank of a member, or -1 if it does not exist."""
        tree = self.tree
        return scores_rank(self._pack, member) if tree is None else pairs_rank(tree.pairs, member)

    def put(self, member: bytes, score: float) -> int:
        """Set the score of `member`; return ADDED, CHANGED, or SAME if it had this score."""
        tree = self.tree
        if tree is not None and self._is_skiplist:
            return tree.put(member, score)
        size = self.size()
        limits = self._limits
        is_full = size >= limits.zset_max_listpack_entries or len(member) > limits.zset_max_listpack_value
        if is_full and not self.contains(member):
            return self.become_skiplist().put(member, score)
        if tree is not None or size >= PACKED_ENTRIES or len(member) > PACKED_MEMBER:
            return self._as_tree().put(member, score + 0.0)
        old = self._pack
        self._pack = scores_put(old, member, score)
        return SAME if self._pack is old else ADDED if scores_count(self._pack) > size else CHANGED

    def remove(self, member: bytes) -> bool:
        """Remove `member`; False if it does not exist."""
        tree = self.tree
        if tree is not None:
            return tree.remove(member)
        old = self._pack
        self._pack = scores_remove(old, member)
        return self._pack is not old

    def pop_first(self) -> tuple[bytes, float]:
        """Remove and return the pair with the lowest rank; the set must not be empty."""
        return self._pop(0)

    def pop_last(self) -> tuple[bytes, float]:
        """Remove and return the pair with the highest rank; the set must not be empty."""
        return self._pop(self.size() - 1)

    def _pop(self, rank: int) -> tuple[bytes, float]:
        pair = self._read(rank, rank + 1, BOTH)
        self.delete(rank, rank + 1)
        return cast(bytes, pair[0]), cast(float, pair[1])

    # -- the encoding

    def become_skiplist(self) -> ScoreTree:
        """Convert to a skiplist now, before more members are added than a listpack may hold."""
        self._is_skiplist = True
        return self._as_tree()

    def _as_tree(self) -> ScoreTree:
        tree = self.tree
        if tree is None:
            tree = ScoreTree()
            tree.put_all(self.members(0, self.size()), self.scores(0, self.size()))
            self.tree = tree
            self._pack = NO_SCORES
        return tree

    # -- ranks

    def count_below(self, score: float, inclusive: bool) -> int:
        """Count the scores below `score`; if `inclusive`, also those equal to it."""
        tree = self.tree
        if tree is None:
            return scores_count_below(self._pack, score, inclusive)
        return pairs_count_below(tree.pairs, score, inclusive)

    def ranks_between(self, ranges: list[tuple[float, float]]) -> list[tuple[int, int]]:
        """`start` and `stop` for each range of scores that has members; it includes its first number only."""
        found: list[tuple[int, int]] = []
        # Each search would walk through a pack, so that is unpacked once.
        scores = cast("list[float]", self.scores(0, self.size())) if self.tree is None and len(ranges) > 2 else None
        for low, high in ranges:
            if scores is None:
                start, stop = self.count_below(low, inclusive=False), self.count_below(high, inclusive=False)
            else:
                start = _count_below(scores, low)
                stop = _count_below(scores, high) if start < len(scores) and scores[start] < high else start
            if start < stop:
                found.append((start, stop))
        return found

    def count_before(self, member: bytes, inclusive: bool) -> int:
        """Count the members before `member`; if `inclusive`, also itself.  Only valid if all scores are equal."""
        tree = self.tree
        if tree is None:
            return scores_count_before(self._pack, member, inclusive)
        return cast(int, tree.pairs.count_before(member, inclusive))

    def _read(self, start: int, stop: int, parts: int) -> list[object]:
        tree = self.tree
        if tree is None:
            return scores_read(self._pack, start, stop, parts)
        return pairs_read(tree.pairs, start, stop, parts)

    def members(self, start: int, stop: int) -> list[bytes]:
        """Members in order."""
        return cast("list[bytes]", self._read(start, stop, MEMBERS))

    def members_at(self, ranks: list[int]) -> list[bytes]:
        if self.tree is not None:
            return cast("list[bytes]", self.tree.pairs.pick(ranks, MEMBERS))
        if len(ranks) == 0:
            return []
        first = last = ranks[0]
        for rank in ranks:  # compiled, this takes a tenth of the time of `min` and `max` for a short list
            first, last = min(first, rank), max(last, rank)
        members = self.members(first, last + 1)
        return [members[rank - first] for rank in ranks]

    def scores(self, start: int, stop: int) -> list[object]:
        """Scores in order, as float objects."""
        return self._read(start, stop, SCORES)

    def pairs(self, start: int, stop: int) -> list[object]:
        """Members and scores in order, alternating: [member, score, member, score, ...]."""
        return self._read(start, stop, BOTH)

    def replies(self, start: int, stop: int, with_scores: bool, backwards: bool, resp: int) -> list[bytes]:
        """Members, each with its score if `with_scores`, encoded for a reply, in pieces."""
        tree = self.tree
        if tree is None:
            return [scores_reply(self._pack, start, stop, with_scores, backwards, resp)]
        pieces: list[bytes] = []
        while start < stop:
            end = min(start + PIECE_PAIRS, stop)
            pieces.append(pairs_reply(tree.pairs, start, end, with_scores, backwards, resp))
            start = end
        if backwards and len(pieces) > 1:
            pieces.reverse()
        return pieces

    def delete(self, start: int, stop: int) -> None:
        """Remove a range of ranks."""
        tree = self.tree
        if tree is None:
            self._pack = scores_delete(self._pack, start, stop)
        else:
            tree.delete(start, stop)

    # -- many members

    def find(self, members: list[bytes]) -> list[object]:
        """The scores of these members, None for missing ones."""
        if self.tree is not None:
            return cast("list[object]", self.tree.pairs.find(members))
        return [self.score(member) for member in members]

    def put_pairs(self, pairs: list[object]) -> None:
        """Add alternating members and scores, as returned by `pairs`."""
        for index in range(0, len(pairs), 2):
            self.put(cast(bytes, pairs[index]), cast(float, pairs[index + 1]))

    def fill(self, members: list[bytes], scores: list[object]) -> None:
        """Load members with their scores into a new set, best in order; the encoding becomes skiplist."""
        self.become_skiplist().put_all(members, scores)

    def random_rank(self, random: Random) -> int:
        """A random rank, all equally likely; the set must not be empty."""
        return int(random.random() * self.size())

    def random_pairs(self, random: Random, count: int, is_unique: bool) -> list[object]:
        """`count` random members, each followed by its score; if `is_unique`, different ones, at most `size()`."""
        size = self.size()
        if not is_unique:
            ranks = [self.random_rank(random) for _ in range(count)]
        elif count * 3 > size:
            ranks = draw_different(random, list(range(size)), count)
        else:
            drawn: dict[int, None] = {}
            while len(drawn) < count:
                drawn[self.random_rank(random)] = None
            ranks = list(drawn)
        if self.tree is not None:
            return cast("list[object]", self.tree.pairs.pick(ranks, BOTH))
        pairs = self.pairs(0, size)
        found: list[object] = []
        for rank in ranks:
            found.append(pairs[2 * rank])
            found.append(pairs[2 * rank + 1])
        return found

    def scan(self, cursor: int, count: int) -> tuple[int, list[bytes]]:
        """About `count` members from `cursor` on, and the next cursor, 0 at the end.  A listpack is not split."""
        tree = self.tree
        if tree is None or not self._is_skiplist:
            return 0, self.members(0, self.size())
        return cast("tuple[int, list[bytes]]", tree.pairs.scan(cursor, count)) if 0 <= cursor < END else (0, [])

    def fetch(self, requests: list[list[bytes]]) -> None:
        tree = self.tree
        if tree is not None and tree.size >= LARGE:
            # In ZADD and ZINCRBY, a number precedes the member.
            tree.fetch(requests, 3 if len(requests[0]) > 3 else 2)

    def _check(self) -> None:
        """Check that only one form is in use, and that its pairs are in order."""
        tree = self.tree
        if tree is not None:
            assert self._pack == NO_SCORES and tree.size == len(tree.pairs)
            tree.pairs.check()
            return
        size = self.size()
        pairs = list(zip(cast("list[float]", self.scores(0, size)), self.members(0, size), strict=True))
        assert not self._is_skiplist and pairs == sorted(pairs) and len(set(self.members(0, size))) == size
