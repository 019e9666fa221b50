"""The terms of all texts of an index, or the tags of one field, each with its postings."""

from __future__ import annotations

from typing import Any, cast

from miniredis.datatypes.discarded import LARGE
from miniredis.datatypes.table import Table
from miniredis.modules.search.index.postings import Postings
from miniredis.modules.search.index.term_dictionary import TermDictionary


class Terms:
    """Maps terms to postings.  A `Table` holds them: a dict would pause a write whenever it is full."""

    def __init__(self, field: int = -1) -> None:
        """`field`: the number of the tag field; -1 for texts."""
        self._field = field
        self._postings = Table()
        #: The same terms, sorted.
        self.vocabulary = TermDictionary()

    def size(self) -> int:
        return self._postings.size()

    def get(self, term: bytes) -> Postings | None:
        """The postings of a term; None if it is unknown."""
        return cast("Postings | None", self._postings.get(term))

    def present(self, term: bytes) -> Postings | None:
        """Like `get`, but None also if only deleted documents have the term."""
        postings = self.get(term)
        return postings if postings is not None and postings.living > 0 else None

    def open(self, term: bytes) -> Postings:
        """The postings of a term; adds the term if it is new."""
        postings = self.get(term)
        if postings is None:
            postings = Postings(term, self._field)
            self._postings.set(term, postings)
            self.vocabulary.add(term)
        return postings

    def drop_if_empty(self, term: bytes) -> None:
        """Delete a term if no present document has it."""
        postings = self.get(term)
        if postings is not None and postings.living == 0:
            self._postings.pop(term)
            self.vocabulary.remove(term)

    def parts(self) -> list[Any]:
        """The parts that take long to free, apart from a large table, which frees itself in steps."""
        parts: list[Any] = self.vocabulary.blocks()
        if self.size() < LARGE:
            parts += [postings for _, postings in self._postings.items()]
        return parts
