"""The ordered index of a large sorted set: pairs of score and member, sorted, in blocks.

A block holds up to `BLOCK_LIMIT` pairs in two parallel lists.  Its score objects are the same ones as in the member
table of the set, so that the second list costs only one pointer per pair.  An `array` of doubles would need the same
eight bytes and create a float object at each access.

Each block but the first has a *low bound*: not above any pair in it, and above every pair of the blocks before it.
Like the separators of a B-tree it need not be an existing pair, so adding and removing pairs never change it.

Ranks need the number of pairs before a block.  A Fenwick tree over the block sizes finds it in O(log blocks).  The tree
is rebuilt when a rank is needed after blocks were added or removed (once in hundreds of changes), and costs nothing if
no rank is ever needed.

insert, remove, rank, count_below: O(log n) comparisons and a move within one block.  slice, delete: O(log n + m).
"""

from __future__ import annotations

from typing import Final, cast

from mypy_extensions import i64, mypyc_attr

from miniredis.datatypes.sorted_sets.sorting import encode_range, find_pair, insert_pair

BLOCK_LIMIT: Final = 512
BLOCK_FILL: Final = 384  # pairs per block when many are loaded at once; leaves room for more
MERGE_BELOW: Final = 64  # a block with fewer pairs is merged with a neighbour
MERGED_LIMIT: Final = 384  # if the result has at most this many pairs


@mypyc_attr(acyclic=True)
class Run:
    """The pairs from `start` up to but not including `stop` in two lists of a set, which must not be changed."""

    def __init__(self, members: list[bytes], scores: list[object], start: int, stop: int) -> None:
        self.members = members
        self.scores = scores
        self.start = start
        self.stop = stop


class Block:
    """Pairs in order; `scores` holds float objects."""

    def __init__(self, members: list[bytes], scores: list[object], low_score: float, low_member: bytes) -> None:
        self.members = members
        self.scores = scores
        self.low_score = low_score
        self.low_member = low_member

    def precedes(self, at: i64, other: Block, other_at: i64) -> bool:
        """Whether the pair at `at` sorts before the pair at `other_at` in `other`."""
        score = cast(float, self.scores[at])
        other_score = cast(float, other.scores[other_at])
        return score < other_score or (score == other_score and self.members[at] < other.members[other_at])

    def place_of(self, score: float, member: bytes) -> i64:
        """The number of pairs in this block before (score, member)."""
        return find_pair(self.members, self.scores, member, score)

    def count_below(self, score: float, inclusive: bool) -> i64:
        """Count the scores in this block below `score`; if `inclusive`, also those equal to it."""
        if not inclusive:
            return self.place_of(score, b"")
        scores = self.scores
        low: i64 = 0
        high: i64 = len(scores)
        while low < high:
            middle = (low + high) >> 1
            if cast(float, scores[middle]) <= score:
                low = middle + 1
            else:
                high = middle
        return low

    def count_before(self, member: bytes, inclusive: bool) -> i64:
        """Count the members in this block before `member`; if `inclusive`, also itself.  All scores must be equal."""
        members = self.members
        low: i64 = 0
        high: i64 = len(members)
        while low < high:
            middle = (low + high) >> 1
            here = members[middle]
            if here < member or (inclusive and here == member):
                low = middle + 1
            else:
                high = middle
        return low


class ScoreIndex:
    """Pairs ordered by score, then by the bytes of the member.  The caller ensures that members are unique."""

    def __init__(self) -> None:
        self._blocks: list[Block] = [Block([], [], 0.0, b"")]
        self._size: int = 0
        self._tree: list[int] = []  # Fenwick tree of the block sizes, at indexes 1 to len(blocks)
        self._tree_is_current: bool = False

    def size(self) -> int:
        return self._size

    def insert(self, member: bytes, score: float, shared_score: object) -> None:
        """Add a new pair; `shared_score` is the float object of `score` that the member table holds."""
        at = self._block_for(score, member)
        block = self._blocks[at]
        self._size += 1
        if len(block.members) >= BLOCK_LIMIT:
            place = block.place_of(score, member)
            if place == len(block.members) and at == len(self._blocks) - 1:
                # Start a new block, so that ascending input leaves full blocks behind instead of half-empty ones.
                self._blocks.append(Block([member], [shared_score], score, member))
                self._tree_is_current = False
                return
            self._split(at)
            if place > BLOCK_LIMIT // 2:
                at += 1
            block = self._blocks[at]
        insert_pair(block.members, block.scores, member, shared_score)
        if self._tree_is_current:
            self._add_to_tree(at, 1)

    def fill(self, members: list[bytes], scores: list[object]) -> None:
        """Load sorted pairs into an empty index."""
        if members:
            self._blocks = [
                Block(members[at : at + BLOCK_FILL], scores[at : at + BLOCK_FILL], cast(float, scores[at]), members[at])
                for at in range(0, len(members), BLOCK_FILL)
            ]
        self._size = len(members)
        self._tree_is_current = False

    def attach(self, members: list[bytes], scores: list[object]) -> bool:
        """Make up to BLOCK_LIMIT pairs the first or the last block of an index that is not empty; it keeps the lists.

        Returns False and changes nothing unless the pairs ascend, and are all before or all after the existing ones.
        """
        added = Block(members, scores, cast(float, scores[0]), members[0])
        count: i64 = len(members)
        for at in range(1, count):
            if not added.precedes(at - 1, added, at):
                return False
        first = self._blocks[0]
        last = self._blocks[-1]
        if last.precedes(len(last.members) - 1, added, 0):
            self._blocks.append(added)
        elif added.precedes(count - 1, first, 0):
            first.low_score = cast(float, first.scores[0])
            first.low_member = first.members[0]
            self._blocks.insert(0, added)
        else:
            return False
        self._size += count
        self._tree_is_current = False
        return True

    def remove(self, member: bytes, score: float) -> bytes:
        """Remove an existing pair and return the member object that was stored."""
        at = self._block_for(score, member)
        block = self._blocks[at]
        place = block.place_of(score, member)
        kept = block.members.pop(place)
        block.scores.pop(place)
        self._size -= 1
        if self._tree_is_current:
            self._add_to_tree(at, -1)
        if len(block.members) < MERGE_BELOW:
            self._join(at)
        return kept

    def pop_first(self) -> bytes:
        """Remove the first pair and return its member.  The index must not be empty."""
        block = self._blocks[0]
        member = block.members.pop(0)
        block.scores.pop(0)
        self._update_after_pop(0, block)
        return member

    def pop_last(self) -> bytes:
        """Remove the last pair and return its member.  The index must not be empty."""
        at: i64 = len(self._blocks) - 1
        block = self._blocks[at]
        member = block.members.pop()
        block.scores.pop()
        self._update_after_pop(at, block)
        return member

    def rank(self, member: bytes, score: float) -> int:
        """The number of pairs before (score, member)."""
        at = self._block_for(score, member)
        return self._pairs_before(at) + self._blocks[at].place_of(score, member)

    def count_below(self, score: float, inclusive: bool) -> int:
        """Count the scores below `score`; if `inclusive`, also those equal to it."""
        blocks = self._blocks
        low: i64 = 1
        high: i64 = len(blocks)
        while low < high:
            middle = (low + high) >> 1
            border = blocks[middle].low_score
            if border < score or (inclusive and border == score):
                low = middle + 1
            else:
                high = middle
        return self._pairs_before(low - 1) + blocks[low - 1].count_below(score, inclusive)

    def runs(self, low: float, high: float) -> list[Run]:
        """The pairs with scores from `low` up to but not including `high`, block by block, without copying them."""
        found: list[Run] = []
        at = self._block_for(low, b"")
        start = self._blocks[at].place_of(low, b"")
        while at < len(self._blocks):
            block = self._blocks[at]
            at += 1
            is_last = at == len(self._blocks) or self._blocks[at].low_score >= high
            stop = int(block.place_of(high, b"")) if is_last else len(block.members)
            if start < stop:
                found.append(Run(block.members, block.scores, int(start), stop))
            if is_last:
                break
            start = 0
        return found

    def count_before(self, member: bytes, inclusive: bool) -> int:
        """Count the members before `member`; if `inclusive`, also itself.  Only valid if all scores are equal."""
        blocks = self._blocks
        low: i64 = 1
        high: i64 = len(blocks)
        while low < high:
            middle = (low + high) >> 1
            border = blocks[middle].low_member
            if border < member or (inclusive and border == member):
                low = middle + 1
            else:
                high = middle
        return self._pairs_before(low - 1) + blocks[low - 1].count_before(member, inclusive)

    def members(self, start: int, stop: int) -> list[bytes]:
        """Members of the ranks from `start` up to but not including `stop`; both from 0 to size()."""
        left: i64 = stop - start
        if left <= 0:
            return []
        at, place = self._locate(start)
        found = self._blocks[at].members[place : place + left]
        left -= len(found)
        while left > 0:
            at += 1
            more = self._blocks[at].members
            found.extend(more if left >= len(more) else more[:left])
            left -= len(more)
        return found

    def scores(self, start: int, stop: int) -> list[object]:
        """Float objects of the ranks from `start` up to but not including `stop`; both from 0 to size()."""
        left: i64 = stop - start
        if left <= 0:
            return []
        at, place = self._locate(start)
        found = self._blocks[at].scores[place : place + left]
        left -= len(found)
        while left > 0:
            at += 1
            more = self._blocks[at].scores
            found.extend(more if left >= len(more) else more[:left])
            left -= len(more)
        return found

    def replies(self, start: int, stop: int, with_scores: bool, backwards: bool, resp: int) -> list[bytes]:
        """Members of these ranks, each with its score if `with_scores`, encoded for a reply, in pieces.

        No list of the members is created first: in a large set, each access to a member waits for memory.
        """
        left: i64 = stop - start
        pieces: list[bytes] = []
        if left <= 0:
            return pieces
        at, place = self._locate(start)
        while left > 0:
            block = self._blocks[at]
            end = min(place + left, len(block.members))
            scores = block.scores if with_scores else None
            pieces.append(encode_range(block.members, scores, int(place), int(end), backwards, resp))
            left -= end - place
            place = 0
            at += 1
        if backwards:
            pieces.reverse()
        return pieces

    def delete(self, start: int, stop: int) -> list[bytes]:
        """Remove the ranks from `start` up to but not including `stop`, both from 0 to size(); return their members."""
        left: i64 = stop - start
        gone: list[bytes] = []
        if left <= 0:
            return gone
        first, place = self._locate(start)
        self._size -= left
        at = first
        while left > 0:
            block = self._blocks[at]
            cut = block.members[place : place + left]
            gone.extend(cut)
            del block.members[place : place + left]
            del block.scores[place : place + left]
            if self._tree_is_current:
                self._add_to_tree(at, -len(cut))
            left -= len(cut)
            place = 0
            at += 1
        # Only the first and the last block of the range may have pairs left.
        low = first if len(self._blocks[first].members) == 0 else first + 1
        high = at if len(self._blocks[at - 1].members) == 0 else at - 1
        if low < high:
            del self._blocks[low:high]
            self._tree_is_current = False
            if not self._blocks:
                self._blocks.append(Block([], [], 0.0, b""))
        last: i64 = len(self._blocks) - 1
        if first <= last and len(self._blocks[first].members) < MERGE_BELOW:
            self._join(first)
        return gone

    def copy(self) -> ScoreIndex:
        """An independent index that shares the member and score objects."""
        twin = ScoreIndex()
        twin._blocks = [
            Block(block.members[:], block.scores[:], block.low_score, block.low_member) for block in self._blocks
        ]
        twin._size = self._size
        return twin

    def _block_for(self, score: float, member: bytes) -> i64:
        """The block that contains (score, member), or would contain it."""
        blocks = self._blocks
        low: i64 = 1
        high: i64 = len(blocks)
        while low < high:
            middle = (low + high) >> 1
            block = blocks[middle]
            border = block.low_score
            if border < score or (border == score and block.low_member <= member):
                low = middle + 1
            else:
                high = middle
        return low - 1

    def _locate(self, rank: i64) -> tuple[i64, i64]:
        """The block of the pair at `rank`, and its index there.  Both ends are found without the tree."""
        blocks = self._blocks
        if rank < len(blocks[0].members):
            return 0, rank
        last: i64 = len(blocks) - 1
        from_end = self._size - len(blocks[last].members)
        if rank >= from_end:
            return last, rank - from_end
        if not self._tree_is_current:
            self._build_tree()
        tree = self._tree
        places: i64 = len(blocks)
        step: i64 = 1
        while step * 2 <= places:
            step *= 2
        at: i64 = 0
        while step > 0:
            ahead = at + step
            if ahead <= places and tree[ahead] <= rank:
                at = ahead
                rank -= tree[ahead]
            step >>= 1
        return at, rank

    def _pairs_before(self, at: i64) -> int:
        """The number of pairs in all blocks before block `at`."""
        if at == 0:
            return 0
        if not self._tree_is_current:
            self._build_tree()
        tree = self._tree
        total = 0
        while at > 0:
            total += tree[at]
            at &= at - 1
        return total

    def _build_tree(self) -> None:
        places: i64 = len(self._blocks)
        tree = [0] * (places + 1)
        place: i64 = 1
        for block in self._blocks:
            total = tree[place] + len(block.members)
            tree[place] = total
            above = place + (place & -place)
            if above <= places:
                tree[above] += total
            place += 1
        self._tree = tree
        self._tree_is_current = True

    def _add_to_tree(self, at: i64, change: int) -> None:
        """Add `change` to the size of block `at` in the tree."""
        tree = self._tree
        place = at + 1
        places: i64 = len(tree)
        while place < places:
            tree[place] = tree[place] + change  # mypyc compiles += on an item to a slower, generic call
            place += place & -place

    def _split(self, at: i64) -> None:
        """Split a full block into halves.

        Slices are copied because a list keeps its memory when its end is deleted.
        """
        block = self._blocks[at]
        members = block.members
        scores = block.scores
        half: i64 = BLOCK_LIMIT // 2
        low_member = members[half]
        self._blocks.insert(at + 1, Block(members[half:], scores[half:], cast(float, scores[half]), low_member))
        block.members = members[:half]
        block.scores = scores[:half]
        self._tree_is_current = False

    def _join(self, at: i64) -> None:
        """Remove block `at` if it is empty, or merge it with a neighbour if both are small."""
        blocks = self._blocks
        if len(blocks) == 1:
            return
        length: i64 = len(blocks[at].members)
        if length == 0:
            del blocks[at]
            self._tree_is_current = False
            return
        if at + 1 < len(blocks) and length + len(blocks[at + 1].members) <= MERGED_LIMIT:
            left = at
        elif at > 0 and length + len(blocks[at - 1].members) <= MERGED_LIMIT:
            left = at - 1
        else:
            return
        into = blocks[left]
        other = blocks[left + 1]
        into.members = into.members + other.members
        into.scores = into.scores + other.scores
        del blocks[left + 1]
        self._tree_is_current = False

    def _update_after_pop(self, at: i64, block: Block) -> None:
        """Update the sizes after a pair was popped from a block at an end; remove the block if it is empty."""
        self._size -= 1
        if len(block.members) == 0 and len(self._blocks) > 1:
            del self._blocks[at]
            self._tree_is_current = False
        elif self._tree_is_current:
            self._add_to_tree(at, -1)

    def _check(self) -> None:
        """Check the order of pairs, the low bounds, the sizes of blocks and the tree."""
        blocks = self._blocks
        assert sum(len(block.members) for block in blocks) == self._size
        before: tuple[float, bytes] | None = None
        for at, block in enumerate(blocks):
            assert len(block.members) == len(block.scores) <= BLOCK_LIMIT
            assert block.members or len(blocks) == 1
            border = (block.low_score, block.low_member)
            assert at == 0 or (before is not None and before < border)
            for score, member in zip(block.scores, block.members, strict=True):
                pair = (cast(float, score), member)
                assert before is None or before < pair, (before, pair)
                assert at == 0 or border <= pair
                before = pair
        if self._tree_is_current:
            kept = self._tree
            self._build_tree()
            assert kept == self._tree
