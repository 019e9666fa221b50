"""Read a large sorted set once, in steps, as it was at one moment, while commands change it (see frozen.py)."""

from typing import Final, cast

from miniredis.datatypes.frozen import ABSENT, END, ENTRY_BYTES, HeldBytes
from miniredis.datatypes.guards import TableGuard
from miniredis.datatypes.sorted_sets.score_pairs import BOTH, MEMBERS
from miniredis.datatypes.sorted_sets.score_tree import ScoreTree
from miniredis.datatypes.table import Table

STEP_PAIRS: Final = 256


class FrozenScores(TableGuard):
    """Reads the pairs in their order, which loads faster, and last those that changed before their turn.

    Call `close` at the end.
    """

    def __init__(self, tree: ScoreTree, held: HeldBytes) -> None:
        self._tree: ScoreTree = tree
        self.size: int = int(tree.size)
        self._left: int = self.size  # members that were neither read nor kept
        self._last: tuple[float, bytes] | None = None  # the order was read up to here
        #: Member that changed -> its old score, or ABSENT if it is new or was read.
        self._old: Table = Table()
        self._position: int = 0  # `_old` was read up to here
        self._held: HeldBytes = held
        self._held_here: int = 0
        tree.guards = [*(tree.guards or []), self]

    def is_read(self) -> bool:
        return self._position == END

    def before_change(self, table: object, key: bytes) -> None:
        if self._left == 0 or self._old.contains(key):
            return
        score = self._tree.pairs.get(key)
        if score is None or not self._is_unread(score, key):
            self._old.set(key, ABSENT)  # it may get a place in the part of the order that is still to come
        else:
            self._old.set(key, score)
            self._left -= 1
        self._held_here += ENTRY_BYTES + len(key)
        self._held.count += ENTRY_BYTES + len(key)

    def _is_unread(self, score: float, member: bytes) -> bool:
        last = self._last
        return last is None or score > last[0] or (score == last[0] and member > last[1])

    def read(self) -> list[tuple[bytes, float]]:
        """Some more members with their scores; maybe none."""
        if self._left == 0:
            end = self._old.advance(self._position, STEP_PAIRS)
            found = self._old.between(self._position, end, None, with_values=True)
            self._position = end
        else:
            start = self._next_rank()
            found = self._tree.pairs.read(start, min(start + STEP_PAIRS, int(self._tree.size)), BOTH)
            self._last = (cast(float, found[-1]), cast(bytes, found[-2]))
        pairs: list[tuple[bytes, float]] = []
        for at in range(0, len(found), 2):
            member, score = cast(bytes, found[at]), found[at + 1]
            if isinstance(score, float) and (self._left == 0 or not self._old.contains(member)):
                pairs.append((member, score))
        self._left = max(self._left - len(pairs), 0)
        return pairs

    def read_encoded(self, compress: bool, room: int) -> bytes:
        """Some more pairs as in an RDB file; nothing if `read` has to take the next ones."""
        if self._left == 0:
            return b""
        pairs = self._tree.pairs
        start = self._next_rank()
        stop = min(start + STEP_PAIRS, int(self._tree.size))
        if self._old.size() > 0 and self._old.choose(pairs.read(start, stop, MEMBERS), wanted=True):
            return b""
        data, stop = pairs.write(start, stop, compress, room)
        if stop > start:
            member, score = pairs.read(stop - 1, stop, BOTH)
            self._last = (score, member)
            self._left -= stop - start
        return cast(bytes, data)

    def _next_rank(self) -> int:
        """The present rank of the first member after `_last`, which may have been removed."""
        if self._last is None:
            return 0
        pairs = self._tree.pairs
        score, member = self._last
        low: int = pairs.count_below(score, False)  # noqa: FBT003 - no keywords in C
        high: int = pairs.count_below(score, True)  # noqa: FBT003 - no keywords in C
        while low < high:
            middle = (low + high) // 2
            if pairs.read(middle, middle + 1, MEMBERS)[0] <= member:
                low = middle + 1
            else:
                high = middle
        return low

    def close(self) -> None:
        self._tree.guards = [each for each in self._tree.guards or [] if each is not self] or None
        self._tree = ScoreTree()
        self._old = Table()
        self._left = 0
        self._position = END
        self._held.count -= self._held_here
        self._held_here = 0
