"""Find the terms of a document's texts: words, stems, synonym groups and sounds."""

from __future__ import annotations

from typing import Final

from miniredis.modules.search.analysis.phonetic import shared_phonetic
from miniredis.modules.search.analysis.tokenizer import SYNONYM_MARK, Stemmer, segmented_words
from miniredis.modules.search.analysis.word_parts import has_breaks, next_break, next_broken_word, with_blanks
from miniredis.modules.search.base.long_work import Steps
from miniredis.modules.search.base.schema import Definition, Field

#: An occurrence is stored as one number: position * FIELD_PLACES + number of the text field.
FIELD_PLACES: Final = 128
#: The parts in about so many bytes of a broken word are added in one step.
PART_BYTES_AT_ONCE: Final = 4096
_NO_GROUPS: Final[list[bytes]] = []


class DocumentTerms:
    """The terms found so far, with their occurrences.  Most terms occur once in a document and need no list."""

    def __init__(self, stopwords: frozenset[bytes], definition: Definition, stemmer: Stemmer) -> None:
        self._stopwords = stopwords
        self._definition = definition
        self._synonyms = definition.synonyms
        self._settings = definition.analysis
        self._stemmer = stemmer
        #: The first occurrence of each term.
        self.once: dict[bytes, int] = {}
        #: All occurrences of the terms that have several.
        self.several: dict[bytes, list[int]] = {}
        self.position: int = 0
        #: The number of words, each counted with the weight of its field.
        self.length: int = 0
        #: The terms of the parts of broken words, each at the position of its word; see word_parts.py.
        self.parts: DocumentTerms | None = None
        #: Whether other words are only counted, because C has indexed them.
        self.only_parts = False

    def begin_next_text(self) -> None:
        """Leave a gap after a text of an array."""
        self.position += self._settings.between_texts

    def read(self, text: bytes, field: Field) -> Steps:
        """Add the next text of a field.  Only a long broken word takes several steps."""
        segmenter = self._stemmer.segmenter
        if not has_breaks(text):
            self._add([b""] if not text and field.index_empty else segmented_words(text, segmenter), field)
            return
        at = 0
        while at < len(text):
            start, end = next_broken_word(text, at, segmenter is not None)
            self._add(segmented_words(text[at:start], segmenter), field)
            word = text[start:end]
            whole = segmented_words(word, segmenter)
            known = set(whole)
            done = 0
            while done < len(word):
                if done:
                    yield
                cut = next_break(word, done + PART_BYTES_AT_ONCE)[1]
                parts = segmented_words(with_blanks(word[done:cut]), segmenter)
                self._add_parts([part for part in parts if part not in known], field)
                done = cut
            self._add(whole, field)
            at = end

    def _add_parts(self, words: list[bytes], field: Field) -> None:
        if not words:
            return
        if self.parts is None:
            self.parts = DocumentTerms(self._stopwords, self._definition, self._stemmer)
        self.parts.position = self.position + 1
        self.parts._add(words, field, distance=0)

    def _add(self, words: list[bytes], field: Field, distance: int = 1) -> None:
        """Add the next words, each `distance` positions after the last."""
        if self.only_parts:
            for word in words:
                if word not in self._stopwords:
                    self.position += 1
            return
        once = self.once
        several = self.several
        stopwords = self._stopwords
        synonyms = self._synonyms
        stemmer = self._stemmer
        position = self.position
        place = field.text_number
        stems = not field.no_stem
        phonetic = shared_phonetic() if field.phonetic else None
        min_stemmed = self._settings.min_stemmed
        segmenter = stemmer.segmenter
        if segmenter is not None:
            words = [word for word in words if segmenter.simplified(word) not in stopwords]
        count = 0
        for word in words:
            if word in stopwords:
                continue
            position += distance
            count += 1
            occurrence = position * FIELD_PLACES + place
            _note(several, once, word, occurrence)
            if segmenter is not None:
                for term in segmenter.other_terms(word):
                    _note(several, once, term, occurrence)
            elif stems and len(word) >= min_stemmed:
                stem = stemmer.marked_stem(word)
                if stem:
                    _note(several, once, stem, occurrence)
            if synonyms:
                for group in (
                    synonyms.get(word, _NO_GROUPS) if segmenter is None else segmenter.synonym_groups(word, synonyms)
                ):
                    _note(several, once, SYNONYM_MARK + group, occurrence)
            if phonetic is not None and len(word) >= self._settings.min_phonetic:
                sound = phonetic.term(word)
                if sound:
                    _note(several, once, sound, occurrence)
        self.position = position
        self.length += count * field.gain(is_stem=False)


def _note(several: dict[bytes, list[int]], once: dict[bytes, int], term: bytes, occurrence: int) -> None:
    """Record an occurrence of a term."""
    if term not in once:
        once[term] = occurrence
        return
    occurrences = several.get(term)
    if occurrences is None:
        several[term] = [once[term], occurrence]
    else:
        occurrences.append(occurrence)
