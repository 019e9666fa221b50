"""Find the terms within an edit distance (Levenshtein) of a text, without comparing it with every term.

The terms are sorted, so those with the same prefix follow each other.  The edit distances of a prefix are computed once
for all of them, and if they are too high, all of these terms are skipped.

This is the walk of a Levenshtein automaton along a dictionary: Schulz and Mihov, "Fast string correction with
Levenshtein automata" (2002).  Departure: no automaton is built.  Its state is a row of the table of Wagner and Fischer
(1974), cut to the band around the diagonal as in Ukkonen, "Algorithms for approximate string matching" (1985).
Swapping two letters counts as two edits.  `alike` in native/search/terms.c is the same in C.
"""

from bisect import bisect_right
from collections.abc import Callable
from typing import Final

from miniredis.modules.search.base.long_work import Steps, run_to_end
from miniredis.modules.search.index.term_dictionary import TermDictionary
from miniredis.native import from_native

#: Rows of distances that are computed in one step: one for each character of a beginning.
ROWS_AT_ONCE: Final = 400
#: Terms read from the vocabulary at once.
TERMS_AT_ONCE: Final = 256
#: Rows of one step in C.
ROWS_IN_C: Final = 50_000
#: Compares terms in C; None if native/search/terms.c was not compiled.
alike_in_c: Callable[[list[bytes], str, int, int, int, list[bytes]], int] | None = from_native("terms", "alike", None)
#: Appended to a beginning, this sorts after all terms that have the beginning.
_BEHIND: Final = b"\xff" * 8


class FuzzySearch:
    """Finds the first terms within an edit distance (Levenshtein) of a text, in steps."""

    def __init__(self, vocabulary: TermDictionary, text: bytes, distance: int, most: int) -> None:
        self.found: list[bytes] = []
        self._vocabulary = vocabulary
        self._wanted = text.decode("utf-8", "surrogateescape")
        self._distance = distance
        self._most = most
        #: Terms up to this one were compared or skipped.
        self._last: bytes | None = None
        self._beginning = ""
        #: For each length of the beginning: its distances from the beginnings of the text that are up to `distance`
        #: shorter or longer; all others are farther away.
        self._rows: list[list[int]] = [[abs(column) for column in range(-distance, distance + 1)]]

    def run(self) -> Steps:
        """Compare the terms, and add the first `most` similar ones to `found`."""
        while self._compare_some():
            yield

    def _compare_some(self) -> bool:
        """Compare some terms; returns whether there is more to do."""
        if alike_in_c is not None:
            terms = self._vocabulary.block_after(self._last)
            if not terms:
                return False
            most = self._most - len(self.found)
            compared = alike_in_c(terms, self._wanted, self._distance, most, ROWS_IN_C, self.found)
            self._last = terms[compared - 1] if compared else terms[-1]
            return len(self.found) < self._most
        rows_left = ROWS_AT_ONCE
        terms = self._vocabulary.after(self._last, TERMS_AT_ONCE)
        at = 0
        while at < len(terms) and rows_left > 0:
            term = terms[at]
            rows_left -= self._compare(term) + 1
            if len(self.found) >= self._most:
                return False
            assert self._last is not None
            at = at + 1 if self._last == term else bisect_right(terms, self._last, at)
        return len(terms) > 0

    def _compare(self, term: bytes) -> int:
        """Compare one term, and set `_last` after all terms that this excludes; returns the number of computed rows."""
        other = term.decode("utf-8", "surrogateescape")
        rows = self._rows
        depth = 0
        for one, known in zip(other, self._beginning):  # noqa: B905  # their common beginning
            if one != known:
                break
            depth += 1
        del rows[depth + 1 :]
        computed = 0
        self._last = term
        while depth < len(other):
            row = self._next_row(rows[depth], other[depth], depth + 1)
            rows.append(row)
            depth += 1
            computed += 1
            if min(row) > self._distance or other[0] == "~":  # skip synonym groups, too
                self._last = other[:depth].encode("utf-8", "surrogateescape") + _BEHIND
                self._beginning = other[:depth]
                return computed
        self._beginning = other
        column = len(self._wanted) - depth + self._distance
        if 0 <= column <= 2 * self._distance and rows[depth][column] <= self._distance:
            self.found.append(term)
        return computed

    def _next_row(self, before: list[int], letter: str, depth: int) -> list[int]:
        """The distances of a beginning with `depth` letters, from those of the one without its last letter."""
        wanted = self._wanted
        too_far = self._distance + 1
        left = too_far
        row: list[int] = []
        for column in range(len(before)):
            size = depth - self._distance + column
            if size < 0 or size > len(wanted):
                left = too_far
            else:
                cost = before[column] if size > 0 and wanted[size - 1] == letter else before[column] + 1
                above = before[column + 1] if column + 1 < len(before) else too_far
                left = min(cost, above + 1, left + 1)
            row.append(left)
        return row


def alike(vocabulary: TermDictionary, text: bytes, distance: int, most: int) -> list[bytes]:
    """The first terms within an edit distance of a text."""
    search = FuzzySearch(vocabulary, text, distance, most)
    run_to_end(search.run())
    return search.found
