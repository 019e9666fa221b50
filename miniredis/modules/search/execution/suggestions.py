"""FT.SUGADD and FT.SUGGET: texts with scores, found by their prefix, also with one typing error."""

import heapq
import math
from bisect import bisect_left, bisect_right, insort
from collections.abc import Iterator
from itertools import islice
from typing import Final

from miniredis.modules.search.analysis.tokenizer import lower_case
from miniredis.modules.search.base.object_sizes import STRING_BYTES, SUGGESTION_BYTES
from miniredis.modules.search.execution.scoring import single
from miniredis.modules.search.index.term_dictionary import is_alike

#: The score of a text that is equal to the prefix asked for.
WHOLE: Final = 2147483648.0
#: Texts that are ranked or returned in one step.
TEXTS_AT_ONCE: Final = 500


class Suggestion:
    """The score and payload of one text."""

    def __init__(self, score: float, payload: bytes) -> None:
        self.score = score
        self.payload = payload


class Suggestions:
    """The texts of one key, sorted by their case-folded form, in which `ß` is `ss`."""

    def __init__(self) -> None:
        self.entries: dict[bytes, Suggestion] = {}
        self._sorted: list[tuple[str, bytes]] = []
        #: The bytes of all entries.
        self.size: int = 0
        self._most: int = 0  # the entries that `entries` has room for

    def add(self, text: bytes, score: float, increments: bool, payload: bytes | None) -> None:
        """Add a text, or change its score; without `payload` the old one stays."""
        entry = self.entries.get(text)
        if entry is None:
            self.entries[text] = Suggestion(score, payload or b"")
            insort(self._sorted, (_folded(text), text))
            self.size += _size(text, payload or b"")
            self._most = max(self._most, len(self.entries))
            return
        entry.score = entry.score + score if increments else score
        if payload is not None:
            self.size += _size(text, payload) - _size(text, entry.payload)
            entry.payload = payload

    def remove(self, text: bytes) -> bool:
        """Remove a text; returns whether it existed."""
        entry = self.entries.pop(text, None)
        if entry is None:
            return False
        self.size -= _size(text, entry.payload)
        self._sorted.pop(bisect_left(self._sorted, (_folded(text), text)))  # `del` keeps the room in Python 3.14
        if 4 * len(self.entries) < self._most:  # a dict does not shrink by itself; running queries refer to this one
            rest = self.entries.copy()
            self.entries.clear()
            self.entries.update(rest)
            self._most = len(rest)
        return True

    def following(self, beginning: str, last: tuple[str, bytes] | None, most: int) -> list[tuple[str, bytes]]:
        """Up to `most` texts with a prefix, case-folded and as they are: the first ones, or those after `last`."""
        at = bisect_left(self._sorted, (beginning, b"")) if last is None else bisect_right(self._sorted, last)
        found = self._sorted[at : at + most]
        if found and not found[-1][0].startswith(beginning):
            del found[self._end(beginning, at) - at :]
        return found

    def similar(self, wanted: str) -> set[str]:
        """The prefix with one character inserted, removed or replaced, as far as texts begin with the part up to it."""
        found: set[str] = set()
        for size in range(len(wanted) + 1):
            head, tail = wanted[:size], wanted[size:]
            at = bisect_left(self._sorted, (head, b""))
            end = self._end(head, at)
            if at == end:
                break
            found.add(head + tail[1:])
            at = bisect_left(self._sorted, (head + "\0", b""), at, end)
            while at < end:
                longer = self._sorted[at][0][: size + 1]
                found.add(longer + tail)
                found.add(longer + tail[1:])
                at = self._end(longer, at)
        return found

    def _end(self, beginning: str, at: int) -> int:
        """The place after the last text with a prefix; `at`: the first one."""
        size = len(beginning)
        return bisect_right(self._sorted, beginning, at, key=lambda entry: entry[0][:size])


def _size(text: bytes, payload: bytes) -> int:
    return SUGGESTION_BYTES + 2 * len(text) + (STRING_BYTES + len(payload) if payload else 0)


def best_suggestions(
    suggestions: Suggestions, prefix: bytes, is_fuzzy: bool, most: int
) -> Iterator[list[tuple[float, bytes]]]:
    """Yield the results of each step as (score, text), the highest score first; texts may change in between."""
    wanted, typed = _folded(prefix), _lowered(prefix)
    # Sorted lists of (negative score, case-folded text, text).
    runs: list[list[tuple[float, str, bytes]]] = []
    seen: set[bytes] = set()
    beginnings = [(wanted, 0)]
    if is_fuzzy:
        beginnings += [(similar, 1) for similar in sorted(suggestions.similar(wanted))]
    for beginning, distance in beginnings:
        part = suggestions.following(beginning, None, TEXTS_AT_ONCE)
        while part:
            ranked: list[tuple[float, str, bytes]] = []
            for folded, text in part:
                if text not in seen:
                    seen.add(text)
                    score = suggestions.entries[text].score
                    ranked.append((-_rank(typed, text, score, distance, is_fuzzy), folded, text))
            if runs and most <= TEXTS_AT_ONCE:
                ranked += runs.pop()
            ranked.sort()
            del ranked[most:]
            runs.append(ranked)
            yield []
            part = suggestions.following(beginning, part[-1], TEXTS_AT_ONCE)
    merged = iter(runs[0]) if len(runs) == 1 else heapq.merge(*runs)
    while most > 0:
        best = list(islice(merged, min(most, TEXTS_AT_ONCE)))
        if not best:
            break
        most -= len(best)
        yield [(-score, text) for score, _, text in best]


def _rank(wanted: str, text: bytes, own_score: float, distance: int, is_fuzzy: bool) -> float:
    half = (len(wanted) + 1) // 2
    given = text.decode("utf-8", "surrogateescape")
    score = single(own_score)
    if wanted and len(given) == len(wanted) and given[:half] == wanted[:half]:
        # As RediSearch does: compare only the first half, and the text in its original case.
        score = WHOLE
    if is_fuzzy:
        score = single(score * math.exp(-2.0 * distance))
    if score < WHOLE:
        score = single(score / math.sqrt(1.0 + abs(len(given) - len(wanted))))
    return score


def _folded(text: bytes) -> str:
    return text.decode("utf-8", "surrogateescape").casefold()


def _lowered(text: bytes) -> str:
    return lower_case(text).decode("utf-8", "surrogateescape")


def is_close(one: bytes, other: bytes, distance: int) -> bool:
    """Whether the edit distance of two words is at most `distance`; ignores case."""
    return is_alike(_lowered(one), _lowered(other), distance)
