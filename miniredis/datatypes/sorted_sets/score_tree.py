"""A large sorted set.  The container is in score_pairs.py.

This class adds the guards of snapshots, and passes a large container that is deleted to `discarded`, which frees it in
steps.  Methods that only read are called on `pairs` directly.
"""

from typing import Any, cast

from mypy_extensions import i64

from miniredis.datatypes.discarded import DISCARDED, LARGE
from miniredis.datatypes.guards import TableGuard
from miniredis.datatypes.sorted_sets.score_pairs import (
    ADDED,
    MEMBERS,
    Pairs,
    pairs_delete,
    pairs_put,
    pairs_read,
    pairs_remove,
)


class ScoreTree:
    """The methods are those of `PairsInPython`."""

    def __init__(self) -> None:
        self.pairs: Any = Pairs()
        self.size: i64 = 0
        #: Set while a snapshot needs the old pairs.
        self.guards: list[TableGuard] | None = None

    def __del__(self) -> None:
        if self.size >= LARGE:
            DISCARDED.add_steps(self.pairs.free, self.size)

    def _before_change(self, member: bytes) -> None:
        for guard in self.guards or []:
            guard.before_change(self, member)

    def put(self, member: bytes, score: float) -> int:
        if self.guards is not None:
            self._before_change(member)
        outcome = pairs_put(self.pairs, member, score)
        if outcome == ADDED:
            self.size += 1
        return outcome

    def remove(self, member: bytes) -> bool:
        if self.guards is not None:
            self._before_change(member)
        if not pairs_remove(self.pairs, member):
            return False
        self.size -= 1
        return True

    def delete(self, start: int, stop: int) -> None:
        if self.guards is not None:
            for member in pairs_read(self.pairs, start, stop, MEMBERS):
                self._before_change(cast(bytes, member))
        pairs_delete(self.pairs, start, stop)
        self.size -= stop - start

    def put_all(self, members: list[bytes], scores: list[object]) -> None:
        """Only for a tree that no snapshot knows yet."""
        try:
            self.pairs.put_all(members, scores)
        finally:
            self.size = len(self.pairs)

    def load(self, data: bytes, position: int, most: int) -> tuple[int, int]:
        """Only for a tree that no snapshot knows yet."""
        try:
            return cast("tuple[int, int]", self.pairs.load(data, position, most))
        finally:
            self.size = len(self.pairs)

    def fetch(self, requests: list[list[bytes]], word: int) -> None:
        self.pairs.fetch(requests, word)

    def copy(self) -> ScoreTree:
        other = ScoreTree()
        other.pairs = self.pairs.copy()
        other.size = self.size
        return other
