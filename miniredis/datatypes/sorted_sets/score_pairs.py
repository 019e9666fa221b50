"""The container of a large sorted set: pairs of a member and its score, found by member, by rank and by score.

native/sorted_sets/score_tree.h draws the version in C, which replaces this one if it was built; the tests compare both.
A range of ranks goes from `start` up to but not including `stop`, both from 0 to the size.
"""

from bisect import bisect_left, bisect_right, insort
from collections.abc import Callable
from operator import itemgetter
from typing import Any, Final, cast

from miniredis.datatypes.table import Table
from miniredis.native import from_native
from miniredis.resp.bytework import encode_bulk
from miniredis.resp.numbers import format_double

# The outcomes of `put`.
SAME: Final = 0
ADDED: Final = 1
CHANGED: Final = 2

# The parts that a list has of each pair.
MEMBERS: Final = 1
SCORES: Final = 2
BOTH: Final = 3

BLOCK_PAIRS: Final = 2048
_PAIR_BYTES: Final = 90  # a tuple, a float and a place in a block

type Pair = tuple[float, bytes]


def listed(pairs: list[Pair], parts: int) -> list[object]:
    """The members, the scores, or both in turn."""
    if parts == BOTH:
        return [item for score, member in pairs for item in (member, score)]
    return [member if parts == MEMBERS else score for score, member in pairs]


def encoded(pairs: list[Pair], with_scores: bool, backwards: bool, resp: int) -> bytes:
    """The items of a reply; with scores, RESP3 has an array for each pair."""
    parts: list[bytes] = []
    for score, member in pairs[::-1] if backwards else pairs:
        if not with_scores:
            parts.append(encode_bulk(member))
        elif resp == 3:
            parts.append(b"*2\r\n%b,%b\r\n" % (encode_bulk(member), format_double(score)))
        else:
            parts.append(encode_bulk(member) + encode_bulk(format_double(score)))
    return b"".join(parts)


class PairsInPython:
    """A table of the scores, and the sorted pairs in blocks, so that an insertion moves only some of them."""

    def __init__(self) -> None:
        self._scores = Table()
        self._blocks: list[list[Pair]] = []  # none is empty

    def __len__(self) -> int:
        return self._scores.size()

    # -- one member

    def get(self, member: bytes) -> object:
        """The score, or None."""
        return self._scores.get(member)

    def rank(self, member: bytes) -> int:
        """-1 for a missing member."""
        score = self.get(member)
        return -1 if score is None else self._count((score, member), tuple, inclusive=False)

    def put(self, member: bytes, score: float) -> int:
        if self.get(member) == score:
            return SAME
        outcome = CHANGED if self.remove(member) else ADDED
        self._scores.set(member, score)
        if not self._blocks:
            self._blocks.append([(score, member)])
            return outcome
        at = self._block_of((score, member))
        block = self._blocks[at]
        insort(block, (score, member))
        if len(block) > BLOCK_PAIRS:
            self._blocks[at : at + 1] = [block[: len(block) // 2], block[len(block) // 2 :]]
        return outcome

    def remove(self, member: bytes) -> bool:
        score = self._scores.pop(member)
        if score is None:
            return False
        pair = (cast(float, score), member)
        at = self._block_of(pair)
        block = self._blocks[at]
        block.pop(bisect_left(block, pair))  # `del` keeps the room in Python 3.14
        if not block:
            del self._blocks[at]
        return True

    def _block_of(self, pair: Pair) -> int:
        return max(bisect_right(self._blocks, pair, key=itemgetter(0)) - 1, 0)

    # -- ranks

    def _count(self, bound: Any, key: Callable[[Any], Any], inclusive: bool) -> int:
        search: Any = bisect_right if inclusive else bisect_left
        at = search(self._blocks, bound, key=lambda block: key(block[0])) - 1
        return 0 if at < 0 else sum(map(len, self._blocks[:at])) + cast(int, search(self._blocks[at], bound, key=key))

    def count_below(self, score: float, inclusive: bool) -> int:
        """Count the scores below `score`; if `inclusive`, also those equal to it."""
        return self._count(score, itemgetter(0), inclusive)

    def count_before(self, member: bytes, inclusive: bool) -> int:
        """The number of members before `member`, with it if `inclusive`.  All scores must be equal."""
        return self._count(member, itemgetter(1), inclusive)

    def _between(self, start: int, stop: int) -> list[Pair]:
        found: list[Pair] = []
        for block in self._blocks:
            if stop <= 0:
                break
            if start < len(block):
                found += block[max(start, 0) : stop]
            start -= len(block)
            stop -= len(block)
        return found

    def read(self, start: int, stop: int, parts: int) -> list[object]:
        return listed(self._between(start, stop), parts)

    def pick(self, ranks: list[int], parts: int) -> list[object]:
        return listed([self._between(rank, rank + 1)[0] for rank in ranks], parts)

    def reply(self, start: int, stop: int, with_scores: bool, backwards: bool, resp: int) -> bytes:
        return encoded(self._between(start, stop), with_scores, backwards, resp)

    def delete(self, start: int, stop: int) -> None:
        for _, member in self._between(start, stop):
            self.remove(member)

    # -- many members

    def find(self, members: list[bytes]) -> list[object]:
        """As `get` for each."""
        return self._scores.find(members, 0)

    def put_all(self, members: list[bytes], scores: list[object]) -> None:
        for at, member in enumerate(members):
            self.put(member, cast(float, scores[at]))

    def fetch(self, requests: list[list[bytes]], word: int) -> None:
        """Prefetch the memory that looking up this word of each request will read.  Only C can."""

    def scan(self, cursor: int, count: int) -> tuple[int, list[bytes]]:
        """As `Table.scan`."""
        return self._scores.scan(cursor, count)

    def write(self, start: int, stop: int, compress: bool, room: int) -> tuple[bytes, int]:
        """The first pairs of a range as in an RDB file, in about `room` bytes, and the rank after them.

        The codec writes the next pair if none fits, and all of them without C.
        """
        return b"", start

    def load(self, data: bytes, position: int, most: int) -> tuple[int, int]:
        """Add at most so many pairs of an RDB file; returns the position after them, and their number.

        The codec reads a pair that is cut off, damaged, long or known, and all of them without C.
        """
        return position, 0

    # -- all of them

    def copy(self) -> PairsInPython:
        other = PairsInPython()
        other._scores = self._scores.copy()
        other._blocks = [block[:] for block in self._blocks]
        return other

    def memory(self) -> int:
        return self._scores.memory() + _PAIR_BYTES * len(self)

    def free(self, steps: int) -> bool:
        """Free some dozen pairs for each step; True if more is left.  Nothing else may be called afterwards."""
        self._scores.clear()
        if self._blocks:
            del self._blocks[-1][-32 * steps :]
            if not self._blocks[-1]:
                self._blocks.pop()
        return len(self._blocks) > 0

    def check(self) -> None:
        pairs = self._between(0, len(self) + 1)
        assert all(self._blocks) and pairs == sorted(set(pairs)) and len(pairs) == len(self)
        assert all(self.get(member) == score for score, member in pairs)


Pairs: Final[Any] = from_native("score_trees", "Pairs", PairsInPython)

# The methods that most commands call, as functions: that saves looking them up.
pairs_get: Final[Callable[[object, bytes], object]] = Pairs.get
pairs_rank: Final[Callable[[object, bytes], int]] = Pairs.rank
pairs_put: Final[Callable[[object, bytes, float], int]] = Pairs.put
pairs_remove: Final[Callable[[object, bytes], bool]] = Pairs.remove
pairs_count_below: Final[Callable[[object, float, bool], int]] = Pairs.count_below
pairs_read: Final[Callable[[object, int, int, int], list[object]]] = Pairs.read
pairs_reply: Final[Callable[[object, int, int, bool, bool, int], bytes]] = Pairs.reply
pairs_delete: Final[Callable[[object, int, int], object]] = Pairs.delete
pairs_memory: Final[Callable[[object], int]] = Pairs.memory
