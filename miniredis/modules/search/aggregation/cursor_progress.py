"""Keeps a cursor from skipping or repeating a document that is indexed again between its replies.

A cursor passes the documents in the order of their numbers.  A document that is indexed again gets a number past the
end of that pass, so one that was returned never comes again.  The key of one that was not returned yet is noted, and a
further pass over the newer documents returns only such keys.  Those that it does not find are *missed*: they were
deleted, match no more, or have moved to another shard.
"""

from miniredis.modules.search.index.doc_table import Document, RemovalListener


class CursorProgress(RemovalListener):
    """`last`: the highest number of the first pass.  The results of a KNN query are not `in_order`."""

    def __init__(self, last: int, in_order: bool) -> None:
        self._last = last
        self._position: int = 0
        self._returned: set[bytes] | None = None if in_order else set()
        #: In a further pass: the keys that it has yet to return.
        self._wanted: set[bytes] | None = None
        self._moved: set[bytes] = set()
        self.missed: list[bytes] = []
        #: The marks of the first pass's scope, if that is limited.
        self.marks: bytearray | None = None

    def takes(self, document: Document) -> bool:
        """Whether the cursor returns this match; if so, it counts as returned."""
        wanted = self._wanted
        if wanted is not None:
            if document.key not in wanted:
                return False
            wanted.remove(document.key)
        elif self._returned is not None:
            self._returned.add(document.key)
        else:
            self._position = document.number
        return True

    def removed(self, document: Document) -> None:
        if self._wanted is not None:
            is_ahead = document.key in self._wanted
        else:
            is_ahead = self._position < document.number <= self._last
            is_ahead = is_ahead and (self.marks is None or self.marks[document.number] != 0)
        if is_ahead and (self._returned is None or document.key not in self._returned):
            self._moved.add(document.key)

    def begin_pass(self) -> bool:
        """Call this at the end of a pass; returns whether another one is needed."""
        if self._wanted:
            self.missed += [key for key in self._wanted if key not in self._moved]
        self._wanted, self._moved = self._moved, set()
        return len(self._wanted) > 0
