"""The in-memory index of one definition: adds and removes documents in the structures of their fields."""

from __future__ import annotations

from typing import Any, Final

from miniredis.datatypes.discarded import DISCARDED, LARGE
from miniredis.modules.search.analysis.document_terms import FIELD_PLACES, DocumentTerms
from miniredis.modules.search.analysis.tokenizer import (
    STOPWORDS,
    Stemmer,
    folded,
    split_words,
    stemmer_for,
)
from miniredis.modules.search.base.object_sizes import (
    CORNER_BYTES,
    DOCUMENT_BYTES,
    FIELD_BYTES,
    INDEX_BYTES,
    KEY_BYTES,
    NUMBER_BYTES,
    POSTING_BYTES,
    SHAPE_BYTES,
    SORT_VALUE_BYTES,
    STRING_BYTES,
    TERM_BYTES,
)
from miniredis.modules.search.base.schema import Definition, Field, FieldType
from miniredis.modules.search.base.values import NULL
from miniredis.modules.search.index.doc_table import DocTable, Document, SortValue
from miniredis.modules.search.index.field_values import AfterNull, CannotIndex, Value, prepare_values, tags_of
from miniredis.modules.search.index.geoshape import NoShape, Shapes
from miniredis.modules.search.index.numeric import NumericIndex
from miniredis.modules.search.index.postings import MAX_SHARED_DETAIL, Postings, make_detail
from miniredis.modules.search.index.shared_values import shared, shared_number, single_detail
from miniredis.modules.search.index.terms import Terms
from miniredis.modules.search.index.vector import VectorField

#: The details of a tag's posting: no positions.
TAG_DETAIL: Final = make_detail(1, 1, [])
#: Clean the postings only after at least this many deletions.
MIN_GARBAGE: Final = 1000
#: Or after deletions of documents with so many bytes in the index.
MIN_GARBAGE_BYTES: Final = 1 << 20
#: The terms that one deletion removes at most; cleaning removes any others.
MAX_DROPPED_TERMS: Final = 2000


class SearchIndex:
    """The inverted index of one definition."""

    def __init__(self, definition: Definition) -> None:
        self.definition = definition
        self.documents = DocTable()
        self.terms = Terms()
        self.tags: dict[int, Terms] = {}
        self.numbers: dict[int, NumericIndex] = {}
        self.vectors: dict[int, VectorField] = {}
        self.shapes: dict[int, Shapes] = {}
        #: The documents that lack a field, for INDEXMISSING.
        self.missing: dict[int, Postings] = {}
        self.stopwords: frozenset[bytes] = STOPWORDS if definition.stopwords is None else definition.stopwords
        #: The postings, numbers and positions of the present documents.
        self.records: int = 0
        #: The memory of the present documents, of their terms and of their vectors.
        self._document_bytes: int = 0
        self._term_bytes: int = 0
        self.vector_bytes: int = 0
        #: The memory for the times at which documents expire.
        self.deadline_bytes: int = 0
        #: What the server's total has of `memory`.
        self.counted_bytes: int = 0
        #: The number of documents deleted since the last cleaning, and their memory.
        self.garbage: int = 0
        self.garbage_bytes: int = 0
        self.failures: int = 0
        self.last_failure: bytes = b"N/A"
        self.last_failure_key: bytes = b"N/A"
        self.open_fields()

    def __del__(self) -> None:
        if self.documents.size() >= LARGE:
            # Freeing a large index takes long: it is done in steps.
            parts: list[Any] = list(self.documents.pages())
            for terms in [self.terms, *self.tags.values()]:
                parts += terms.parts()
            DISCARDED.add(parts, len(parts))
        elif self.records >= 64 * LARGE:
            # Few long documents: their lists of terms take long to free.
            parts = [each.postings for page in self.documents.pages() for each in page if each is not None]
            DISCARDED.add(parts, len(parts))

    def open_fields(self) -> None:
        """Create the data structures that fields need; call again after adding a field."""
        for field in self.definition.fields:
            number = field.number
            if field.index_missing and number not in self.missing:
                self.missing[number] = Postings()
            if field.kind is FieldType.TAG and number not in self.tags:
                self.tags[number] = Terms(number)
            elif field.kind in (FieldType.NUMERIC, FieldType.GEO) and number not in self.numbers:
                self.numbers[number] = NumericIndex()
            elif field.kind is FieldType.GEOSHAPE and number not in self.shapes:
                self.shapes[number] = Shapes(field.coordinates == b"FLAT")
            elif field.vector is not None and number not in self.vectors:
                self.vectors[number] = VectorField(field.vector, self.definition.on_json and field.has_several_places())

    def memory(self) -> int:
        """The bytes for the definition and the present documents.

        The postings of deleted ones do not count although they stay until the next cleaning: eviction must see at once
        what it has gained.
        """
        definition = self.definition
        size = INDEX_BYTES + FIELD_BYTES * len(definition.fields) + definition.synonym_bytes + self.deadline_bytes
        return size + self._document_bytes + self._term_bytes + self.vector_bytes + self.documents.page_bytes()

    # -- writing

    def put(
        self, key: bytes, values: list[Value], score: float, language: bytes, payload: bytes | None
    ) -> Document | None:
        """Index a document instead of its old version.

        If a value does not fit its field, remove the old version and return None.
        """
        definition = self.definition
        try:
            prepared = prepare_values(definition, values)
        except CannotIndex as problem:
            self.remove(key)
            self.note_failure(problem, key)
            return None
        old = self._take_out(key)
        try:
            document = self.documents.new(key, score)
            self.describe(document, values, prepared, payload)
            if definition.text_fields:
                self._add_text(document, prepared, stemmer_for(language))
            for field in definition.fields:
                if field.kind is not FieldType.TEXT or field.index_missing:
                    self.add_value(field, prepared[field.number], document)
            self.documents.note_stats(document)
        finally:
            # Only now, so that terms of both versions are not removed and added again.
            if old is not None:
                self._release_terms(old)
        return document

    def describe(self, document: Document, values: list[Value], prepared: list[Value], payload: bytes | None) -> None:
        """Give a new document its payload and sort values."""
        size = DOCUMENT_BYTES + KEY_BYTES + len(document.key)
        if payload is not None:
            document.payload = payload
            size += STRING_BYTES + len(payload)
        if self.definition.sort_fields:
            document.sort_values = self._sort_values(values, prepared)
            size += STRING_BYTES
            for value in document.sort_values:
                size += SORT_VALUE_BYTES + (len(value) if isinstance(value, bytes) else 0)
        self._grow(document, size)

    def _grow(self, document: Document, size: int) -> None:
        document.size += size
        self._document_bytes += size

    def add_value(self, field: Field, value: Value, document: Document) -> None:
        """Index a value of a document, unless it is a text."""
        number = document.number
        if value is None:
            if field.index_missing:
                self.missing[field.number].add(number, TAG_DETAIL)
                self._grow(document, POSTING_BYTES)
        elif field.no_index or field.kind is FieldType.TEXT:
            pass
        elif field.kind is FieldType.TAG:
            self.add_tags(field, tags_of(field, value, self.definition.on_json), document)
        elif field.kind is FieldType.VECTOR:
            blobs: list[bytes] = value if isinstance(value, list) else [value]  # type: ignore[assignment, list-item]
            vectors = self.vectors[field.number]
            self.vector_bytes += vectors.add(number, blobs) * vectors.bytes_per_vector
            document.max_frequency += 1  # as RediSearch counts
        elif field.kind is FieldType.GEOSHAPE:
            self._add_shapes(field, value, document)
        elif isinstance(value, float):
            self.numbers[field.number].add(value, number)
            self._count_numbers(document, 1)
        elif isinstance(value, list):
            index = self.numbers[field.number]
            for each in value:
                assert isinstance(each, float)
                index.add(each, number)
            self._count_numbers(document, len(value))

    def _count_numbers(self, document: Document, count: int) -> None:
        document.numbers += count
        self.records += count
        self._grow(document, count * NUMBER_BYTES)

    def remove(self, key: bytes) -> bool:
        """Remove a document; returns whether it was indexed."""
        document = self._take_out(key)
        if document is not None:
            self._release_terms(document)
        return document is not None

    def _take_out(self, key: bytes) -> Document | None:
        """Remove a document, except from the counts of its terms."""
        document = self.documents.remove(key)
        if document is None:
            return None
        for vectors in self.vectors.values():
            self.vector_bytes -= vectors.remove(document.number) * vectors.bytes_per_vector
        self.records -= len(document.postings) + document.numbers
        self._document_bytes -= document.size
        self.garbage += 1
        self.garbage_bytes += document.size
        return document

    def _release_terms(self, document: Document) -> None:
        """Count a deleted document out of its terms, and remove those that no other document has."""
        left = MAX_DROPPED_TERMS
        for postings in document.postings:
            postings.living -= 1
            if postings.living == 0:
                self._term_bytes -= TERM_BYTES + len(postings.term)
                if left > 0:
                    left -= 1
                    (self.terms if postings.field < 0 else self.tags[postings.field]).drop_if_empty(postings.term)
                else:
                    self.garbage_bytes += TERM_BYTES
        document.postings.clear()  # a running query may keep the document

    def note_failure(self, problem: CannotIndex, key: bytes) -> None:
        self.count_failure(problem.reason, key)
        problem.field.last_failure = problem.reason
        problem.field.last_failure_key = key
        problem.field.failures += 1

    def count_failure(self, reason: bytes, key: bytes) -> None:
        self.failures += 1
        self.last_failure = reason
        self.last_failure_key = key

    def _sort_values(self, values: list[Value], prepared: list[Value]) -> tuple[SortValue, ...]:
        found: list[SortValue] = []
        for field in self.definition.sort_fields:
            value = prepared[field.number] if field.kind is FieldType.NUMERIC else values[field.number]
            if isinstance(value, list):
                value = value[0] if value else None
            if isinstance(values[field.number], AfterNull):
                found.append(NULL)
            elif isinstance(value, float):
                found.append(shared_number(value))
            elif isinstance(value, bytes):
                found.append(shared(value if field.keeps_case else folded(value)))
            else:
                found.append(None)
        return tuple(found)

    def _add_text(self, document: Document, values: list[Value], stemmer: Stemmer) -> None:
        terms = DocumentTerms(self.stopwords, self.definition, stemmer)
        for field in self.definition.text_fields:
            value = values[field.number]
            if value is None or field.no_index:
                continue
            texts: list[bytes] = value if isinstance(value, list) else [value]  # type: ignore[assignment, list-item]
            for number, text in enumerate(texts):
                if number:
                    terms.begin_next_text()
                terms.add([b""] if not text and field.index_empty else split_words(text), field)
        self.add_terms(document, terms.once, terms.several)
        document.length = terms.length
        self.documents.total_length += terms.length

    def add_terms(self, document: Document, once: dict[bytes, int], several: dict[bytes, list[int]]) -> None:
        """Add terms with their first occurrences; `several` has all of those that occur more than once."""
        fields = self.definition.text_fields
        gains = [field.gain(is_stem=False) for field in fields]
        stem_gains = [field.gain(is_stem=True) for field in fields]
        terms = self.terms
        number: Any = document.number  # one object for all postings
        opened = document.postings
        size = len(once) * POSTING_BYTES
        counts = not self.definition.no_frequencies
        most = document.max_frequency
        for term, occurrence in once.items():
            own = stem_gains if term.startswith(b"+") else gains
            if several and term in several:
                frequency = 0
                mask = 0
                positions: list[int] = []
                for each in several[term]:
                    place = each % FIELD_PLACES
                    frequency += own[place]
                    mask |= 1 << place
                    positions.append(each // FIELD_PLACES)
                detail = make_detail(frequency if counts else 1, mask, positions)
                size += STRING_BYTES + len(detail) if len(detail) > MAX_SHARED_DETAIL else 0
            else:
                place = occurrence % FIELD_PLACES
                frequency = own[place]
                detail = single_detail(frequency if counts else 1, occurrence)
            if frequency > most:
                most = frequency
            postings = terms.open(term)
            postings.add(number, detail)
            opened.append(postings)
            if postings.living == 1:
                self._term_bytes += TERM_BYTES + len(term)
        self.records += len(once)
        self._grow(document, size)
        document.max_frequency = most

    def add_tags(self, field: Field, found: list[bytes], document: Document) -> None:
        """Add different tags of a document."""
        tags = self.tags[field.number]
        self.records += len(found)
        self._grow(document, len(found) * POSTING_BYTES)
        for tag in found:
            postings = tags.open(tag)
            postings.add(document.number, TAG_DETAIL)
            document.postings.append(postings)
            if postings.living == 1:
                self._term_bytes += TERM_BYTES + len(tag)

    def _add_shapes(self, field: Field, value: Value, document: Document) -> None:
        """Index the shapes of a value.  An invalid one is counted as a failure; the document stays in the index."""
        texts: list[bytes] = value if isinstance(value, list) else [value]  # type: ignore[assignment, list-item]
        for text in texts:
            try:
                self.shapes[field.number].add(document.number, text)
                self._grow(document, SHAPE_BYTES + CORNER_BYTES * text.count(b","))
            except NoShape as problem:
                reason = b"Error indexing geoshape: " + problem.reason
                self.note_failure(CannotIndex(field, reason), document.key)

    # -- cleaning

    def needs_cleaning(self) -> bool:
        """Whether enough postings belong to deleted documents to make cleaning worthwhile."""
        if self.garbage >= MIN_GARBAGE and self.garbage * 2 >= self.documents.size():
            return True
        return self.garbage_bytes >= MIN_GARBAGE_BYTES and self.garbage_bytes * 2 >= self.memory()
