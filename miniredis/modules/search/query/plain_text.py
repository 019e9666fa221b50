"""Find the terms of a plain text, `($q)=>{$plain: true}`.  The text is analysed like a document, and has no syntax.

All words with one stem become one `Forms` node.  Its weight is the number of these words.
"""

import re
from typing import Final

from miniredis.modules.search.analysis.function_words import FUNCTION_WORDS, contraction
from miniredis.modules.search.analysis.phonetic import shared_phonetic
from miniredis.modules.search.analysis.tokenizer import STEM_MARK, SYNONYM_MARK, segmented_words, stemmer_for
from miniredis.modules.search.analysis.word_parts import (
    has_parts,
    reading_of,
    without_accents,
    written_words,
)
from miniredis.modules.search.base.ast import Forms, PlainText
from miniredis.modules.search.base.errors import Code, search_error
from miniredis.modules.search.base.long_work import Steps
from miniredis.modules.search.base.schema import Definition
from miniredis.modules.search.index.long_documents import end_of_chunk
from miniredis.modules.search.query.expansion import EVERY_KIND, SOUNDS, STEMS, SYNONYMS

#: Words that are analysed in one step.
WORDS_AT_ONCE: Final = 100
#: What a function word counts.  Questions have many of them and documents few, so their IDF overrates them.
FUNCTION_WORD_WEIGHT: Final = 0.1
#: An abbreviation such as "U.S.", which documents also write without the stops.
_dotted: Final = re.compile(rb"(?<![\w.])[A-Za-z](?:\.[A-Za-z]\b)+")
#: An abbreviation without stops.  It needs three letters: two meet too often by chance, as "ID" does in "I'd".
_undotted: Final = re.compile(rb"(?<![\w\x80-\xff])[A-Z]{3,6}(?![\w\x80-\xff])")
#: What the spelling with stops counts for an abbreviation that was typed without them.
OTHER_SPELLING_SHARE: Final = 0.5
#: The value of `expander` with which words have no other forms.
NO_KIND: Final = b"NONE"


class PlainAnalysis:
    """Gives one plain text its children.  `expander`: the kinds of forms, as for `expand`."""

    def __init__(
        self, node: PlainText, definition: Definition, stopwords: frozenset[bytes], language: bytes, expander: bytes
    ) -> None:
        self._node = node
        self._definition = definition
        self._stopwords = stopwords
        self._language = language
        self._stemmer = stemmer_for(language)
        self._has_synonyms = expander in (EVERY_KIND, SYNONYMS)
        self._has_sounds = expander in (EVERY_KIND, SOUNDS) and node.phonetic is not False
        #: An index with its own STOPWORDS has said which words count.
        self._has_function_words = language == b"english" and definition.stopwords is None
        #: The fields of the query that have stems, and those that have phonetic codes.
        self._stemmed: int = node.mask
        self._phonetic: int = 0
        for field in definition.text_fields:
            if field.no_stem:
                self._stemmed &= ~(1 << field.text_number)
            if field.phonetic:
                self._phonetic |= node.mask & 1 << field.text_number
        self._has_stems = expander in (EVERY_KIND, STEMS) and self._stemmed != 0
        self._by_stem: dict[bytes, Forms] = {}
        #: The abbreviations so far, each with the `letters_share` of its node.
        self._abbreviations: dict[bytes, float] = {}

    def run(self) -> Steps:
        """Raises an error reply."""
        if self._node.phonetic is not None and not self._phonetic:
            raise search_error(Code.QUERY_BAD, b"field does not support phonetics")
        text = self._node.text
        at = 0
        while at < len(text):
            end = end_of_chunk(text, at, self._language)
            for count, (word, weight) in enumerate(self._weighted_words(text[at:end]), 1):
                self._add_word(word, weight)
                if count % WORDS_AT_ONCE == 0:
                    yield
            at = end
            yield

    def _weighted_words(self, text: bytes) -> list[tuple[bytes, float]]:
        dotted: list[bytes] = _dotted.findall(text) if b"." in text else []
        joined = [each.replace(b".", b"").lower() for each in dotted]
        for undotted in _undotted.findall(text):
            self._abbreviations.setdefault(undotted.lower(), OTHER_SPELLING_SHARE)
        for written in dotted:
            if written.isupper():  # "e.g." names nothing
                self._abbreviations[written.replace(b".", b"").lower()] = 1.0
        if not self._has_function_words:
            return [(word, 1.0) for word in self._words(text) + joined]
        contracted: list[bytes] = []
        if b"'" in text or not text.isascii():
            contracted = self._words(b" ".join(contraction.findall(text)))
            text = contraction.sub(b" ", text)
        words = self._words(text)
        # Capitals make an abbreviation of "US" or "WHO", and a number of the "I" in "World War I".
        is_mixed = not text.isupper() or len(words) == 1
        capitals = {each.lower() for each in written_words(text) if each.isupper()} if is_mixed else set()
        capitals.update(each[at : at + 1] for each in joined for at in range(len(each)))
        found: list[tuple[bytes, float]] = []
        follows_topic = False
        for word in words:
            is_name = word in capitals and (word != b"i" or follows_topic)
            is_topic = is_name or word not in FUNCTION_WORDS
            found.append((word, 1.0 if is_topic else FUNCTION_WORD_WEIGHT))
            follows_topic = is_topic and word not in self._stopwords
        return found + [(word, FUNCTION_WORD_WEIGHT) for word in contracted] + [(word, 1.0) for word in joined]

    def _words(self, text: bytes) -> list[bytes]:
        stemmer = self._stemmer
        if not has_parts(text) and self._language != b"turkish":
            return segmented_words(text, stemmer.segmenter)
        found: list[bytes] = []
        for written in written_words(text):
            if written.isalnum():
                found.append(self._in_lower_case(written))
                continue
            reading = reading_of(written, stemmer)
            found += reading.words + reading.symbols
            # A line of Chinese may end within a word.
            if not reading.is_whole and stemmer.segmenter is not None:
                known = set(reading.words + reading.symbols)
                found += [word for word in reading.whole if word not in known]
        return found

    def _in_lower_case(self, written: bytes) -> bytes:
        """The lower case of an ASCII word.  Stopwords and synonyms have "i" for "I" in every language."""
        word = written.lower()
        if self._language != b"turkish" or word in self._stopwords or word in self._definition.synonyms:
            return word
        return written.replace(b"I", b"\xc4\xb1").lower()

    def _add_word(self, word: bytes, weight: float) -> None:
        segmenter = self._stemmer.segmenter
        simplified = word if segmenter is None else segmenter.simplified(word)
        mask = self._node.mask
        if word in self._stopwords or simplified in self._stopwords:
            if self._definition.stopwords is None and segmenter is None:
                self._add_stopword(word)
            return
        forms = self._with_stem(word, weight) if segmenter is None else self._alone(simplified, weight, mask)
        forms.add_overlapping(word, mask)
        bare = without_accents(word)
        if bare in self._abbreviations and not self._definition.no_offsets:
            self._add_letters(forms, bare)
        # The Turkish stemmer adds accents.
        if bare != word or (self._language == b"turkish" and self._has_stems):
            self._add_bare(forms, word, bare)
        synonyms = self._definition.synonyms
        if self._has_synonyms and synonyms:
            for group in synonyms.get(word) or synonyms.get(simplified, []):
                forms.add_overlapping(SYNONYM_MARK + group, mask)
        if segmenter is not None:
            for inner in segmenter.other_terms(simplified):
                if inner not in self._stopwords:
                    self._alone(inner, weight, mask)
        # A sound is a term of its own, so that the right spelling ranks first.
        if self._has_sounds and self._phonetic and len(word) >= self._definition.analysis.min_phonetic:
            sound = shared_phonetic().term(word)
            if sound:
                self._alone(sound, weight, self._phonetic).expanded = True

    def _add_stopword(self, word: bytes) -> None:
        """Let a stopword find its accented forms.  They weigh little in an English index, which seldom has them."""
        forms = self._node.stopwords.get(word)
        if forms is None:
            forms = self._node.stopwords[word] = Forms(word)
            forms.mask = self._node.mask
            forms.weight = FUNCTION_WORD_WEIGHT if self._language == b"english" else 1.0
            forms.add_disjoint(word, forms.mask)

    def _add_letters(self, forms: Forms, word: bytes) -> None:
        """The index has neither the stops nor the stopword "a", so enough other letters must be left."""
        share = self._abbreviations[word]
        letters = [word[at : at + 1] for at in range(len(word)) if word[at : at + 1] not in self._stopwords]
        needed = 2 if share == 1.0 or b"".join(letters) == word[:2] else 3
        if len(set(letters)) >= needed and share > forms.letters_share:
            forms.letters, forms.letters_share = letters, share

    def _with_stem(self, word: bytes, weight: float) -> Forms:
        mask = self._node.mask
        if not self._has_stems:
            return self._alone(word, weight, mask)
        stem = self._stemmer.query_stem(word)
        forms = self._counted(stem, word, weight)
        self._add_stem(forms, word, stem)
        return forms

    def _add_stem(self, forms: Forms, word: bytes, stem: bytes) -> None:
        # A document has the marked stem for each form, except for a short one and for the stem itself.
        if word == stem or len(word) < self._definition.analysis.min_stemmed:
            forms.add_disjoint(word, self._node.mask)
        forms.add_disjoint(stem, self._stemmed)
        forms.add_disjoint(STEM_MARK + stem, self._stemmed)

    def _add_bare(self, forms: Forms, word: bytes, bare: bytes) -> None:
        others = forms.bare
        if others is None:
            others = forms.bare = Forms(bare)
        if self._has_stems and self._stemmer.segmenter is None:
            if not others.disjoint:
                self._add_stem(others, bare, without_accents(self._stemmer.query_stem(bare)))
            for stem in (without_accents(self._stemmer.query_stem(word)), self._stemmer.query_stem(bare)):
                others.add_overlapping(stem, self._stemmed)
                others.add_overlapping(STEM_MARK + stem, self._stemmed)
            others.add_overlapping(bare, self._node.mask)
        else:
            others.add_disjoint(bare, self._node.mask)

    def _alone(self, term: bytes, weight: float, mask: int) -> Forms:
        forms = self._counted(term, term, weight)
        forms.add_disjoint(term, mask)
        return forms

    def _counted(self, stem: bytes, word: bytes, weight: float) -> Forms:
        """The node of a stem, after adding to its weight."""
        forms = self._by_stem.get(stem)
        if forms is None:
            forms = Forms(word)
            forms.mask = self._node.mask
            forms.weight = 0.0
            self._by_stem[stem] = forms
            self._node.children.append(forms)
        forms.weight += weight
        return forms
