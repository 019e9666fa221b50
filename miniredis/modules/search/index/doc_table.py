"""The documents of an index: their keys and numbers, and data for scoring and sorting."""

from __future__ import annotations

import math
from array import array
from typing import Final, cast

from miniredis.datatypes.table import Table
from miniredis.modules.search.base.doc_sets import Numbers
from miniredis.modules.search.base.values import Null
from miniredis.modules.search.index.postings import Postings

#: The value of a SORTABLE field; None if it is missing, `NULL` for a JSON array that begins with null.
SortValue = float | bytes | Null | None

PAGE: Final = 1024
_NO_VALUES: Final[tuple[SortValue, ...]] = ()
#: The stats of a page before its documents are indexed.
_ZEROS: Final = bytes(8 * PAGE)


class Document:
    """An indexed document.  It gets a new `number` when it changes; numbers are never used again."""

    def __init__(self, key: bytes, number: int, score: float) -> None:
        self.key = key
        self.number = number
        self.score = score
        #: The highest frequency of a term in the document.
        self.max_frequency: int = 0
        #: The number of words, each counted with the weight of its field.
        self.length: int = 0
        self.payload: bytes | None = None
        #: One value for each field that was SORTABLE when the document was indexed.
        self.sort_values: tuple[SortValue, ...] = _NO_VALUES
        #: The posting lists that contain the document (a forward index), to update their counts when it is deleted.
        self.postings: list[Postings] = []
        #: The number of its entries in numeric indexes.
        self.numbers: int = 0
        #: The bytes that the index needs for it, without terms and vectors.
        self.size: int = 0

    def sort_value(self, number: int) -> SortValue:
        """The value of a SORTABLE field, by its number among them."""
        return self.sort_values[number] if number < len(self.sort_values) else None


class PageStats:
    """What scorers need of the documents of one page, in arrays for block scoring."""

    def __init__(self) -> None:
        self.scores = array("d", _ZEROS)
        self.lengths = array("d", _ZEROS)
        self.max_frequencies = array("d", _ZEROS)
        #: By the number of a SORTABLE field: its values, if they are numbers; not a number where there is none.
        self.sort_values: dict[int, array[float]] = {}


class DocTable:
    """All documents of an index, by key and by number."""

    def __init__(self) -> None:
        #: Not a dict, which would pause a write whenever it is full.
        self._by_key = Table()
        #: Those of each page.
        self.stats: list[PageStats] = []
        #: The numbers of the SORTABLE fields that have had numbers as values.
        self.numeric: set[int] = set()
        self._pages: list[list[Document | None]] = []
        #: How many documents each page still has.
        self._living: list[int] = []
        #: The number of pages that have their own lists and stats.
        self._open_pages: int = 0
        #: By document number: 1 if the document exists.
        self.alive = bytearray(PAGE)
        self.last_number: int = 0
        #: The sum of all document lengths.
        self.total_length: int = 0

    def size(self) -> int:
        return self._by_key.size()

    def page_bytes(self) -> int:
        """The memory of the pages: a list and three or more arrays each, however few documents are left in it."""
        return self._open_pages * (4 + len(self.numeric)) * 8 * PAGE

    def find(self, key: bytes) -> Document | None:
        """The document of a key; None if it is not indexed."""
        return cast("Document | None", self._by_key.get(key))

    def keys(self) -> list[bytes]:
        """The keys of all documents, in the order of their numbers."""
        pages = [page for page in self._pages if page is not _EMPTY_PAGE]
        return [document.key for page in pages for document in page if document is not None]

    def pages(self) -> list[list[Document | None]]:
        """Lists that together contain all documents, by number; do not change them."""
        return self._pages

    def new(self, key: bytes, score: float) -> Document:
        """Add a document under the next number; `key` must not be indexed already."""
        document = self.reserve(key, score)
        self.show(document)
        return document

    def reserve(self, key: bytes, score: float) -> Document:
        """Create a document with the next number; queries do not find it before `show`."""
        self.last_number += 1
        number = self.last_number
        page = number // PAGE
        while len(self._pages) <= page:
            if self._pages and not self._living[-1]:
                self._close_page(len(self._pages) - 1)
            self._open_pages += 1
            self._pages.append([None] * PAGE)
            self._living.append(0)
            self.stats.append(PageStats())
        if number >= len(self.alive):
            self.alive.extend(bytes(len(self.alive)))
        return Document(key, number, score)

    def show(self, document: Document) -> None:
        """Add a reserved document; its key must not be indexed already."""
        number = document.number
        self._by_key.set(document.key, document)
        self._pages[number // PAGE][number % PAGE] = document
        self._living[number // PAGE] += 1
        self.alive[number] = 1
        self.total_length += document.length

    def note_stats(self, document: Document) -> None:
        """Copy the stats of a document, once it is indexed."""
        stats = self.stats[document.number // PAGE]
        place = document.number % PAGE
        stats.scores[place] = document.score
        stats.lengths[place] = float(document.length)
        stats.max_frequencies[place] = float(document.max_frequency)
        for number, value in enumerate(document.sort_values):
            if isinstance(value, float):
                values = stats.sort_values.get(number)
                if values is None:
                    values = array("d", [math.nan]) * PAGE
                    stats.sort_values[number] = values
                    self.numeric.add(number)
                values[place] = value

    def get(self, number: int) -> Document | None:
        """The document with this number, or None if it was deleted."""
        return self._pages[number // PAGE][number % PAGE]

    def has_any(self, lists: list[Numbers]) -> bool:
        """Whether one of the numbers is that of a present document."""
        alive = self.alive
        for numbers in lists:
            for number in numbers:
                if alive[number]:
                    return True
        return False

    def following(self, number: int, last: int, most: int) -> list[Document]:
        """Up to `most` documents, from `number` to `last`."""
        found: list[Document] = []
        while number <= last and len(found) < most:
            start = number % PAGE
            end = min(PAGE, start + most - len(found), start + last + 1 - number)
            page = number // PAGE
            some = self._pages[page][start:end]
            if self._living[page] == PAGE:
                whole = cast("list[Document]", some)
                found = found + whole if found else whole
            else:
                found += [document for document in some if document is not None]
            number += end - start
        return found

    def remove(self, key: bytes) -> Document | None:
        """Remove the document of a key and return it, or None if there is none."""
        document = cast("Document | None", self._by_key.pop(key))
        if document is None:
            return None
        number = document.number
        page = number // PAGE
        self._pages[page][number % PAGE] = None
        self._living[page] -= 1
        if not self._living[page] and page < self.last_number // PAGE:
            self._close_page(page)
        self.alive[number] = 0
        self.total_length -= document.length
        return document

    def _close_page(self, page: int) -> None:
        self._pages[page] = _EMPTY_PAGE
        self.stats[page] = EMPTY
        self._open_pages -= 1

    def rename(self, old: bytes, new: bytes) -> None:
        """Change the key of a document; its number stays the same."""
        document = cast(Document, self._by_key.pop(old))
        document.key = new
        self._by_key.set(new, document)


_EMPTY_PAGE: Final[list[Document | None]] = [None] * PAGE
#: The stats of a page without documents.
EMPTY: Final = PageStats()
