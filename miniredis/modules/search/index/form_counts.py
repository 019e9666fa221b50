"""How often a word occurs in any of its forms.  Postings count only single terms, so queries count this and keep it."""

from typing import Final

#: The size at which the cache of an index drops its rarer half: those words are the quickest to count again.
MAX_COUNTS: Final = 1000
#: A longer key is not cached, so that long words cannot fill the memory.
MAX_KEY_BYTES: Final = 200


class FormCount:
    """The counts of one word."""

    def __init__(self) -> None:
        self.documents: int = 0
        self.occurrences: int = 0
        #: Whether a document has an overlapping form more often than all disjoint ones; see `Forms`.
        self.needs_overlapping = False


class FormCounts:
    """The counts of recent words, which are valid until a document changes."""

    def __init__(self) -> None:
        self._counts: dict[bytes, FormCount] = {}
        self._changes: int = 0

    def get(self, key: bytes, changes: int) -> FormCount | None:
        """`changes`: those of the document table."""
        if changes != self._changes:
            self._changes = changes
            self._counts.clear()
        return self._counts.get(key)

    def put(self, key: bytes, changes: int, count: FormCount) -> None:
        """`changes`: those of the document table before the counting began."""
        if len(self._counts) >= MAX_COUNTS:
            by_documents = sorted([(each.documents, known) for known, each in self._counts.items()])
            for _, known in by_documents[: MAX_COUNTS // 2]:
                del self._counts[known]
        if changes == self._changes and len(key) <= MAX_KEY_BYTES:
            self._counts[key] = count
