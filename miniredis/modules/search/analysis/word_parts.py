"""Find the words of a text as people read them, for plain texts.

The tokenizer follows RediSearch, which ends a word only at a blank or at ASCII punctuation.  For people a word also
ends at a line break, and at any character whose general category in Unicode is no letter, number or mark.  Canonically
equal forms are one word, and accents are often left out.  So these *parts* of the tokenizer's words are indexed too,
and their forms without accents, apart from the other terms.  Only plain texts look them up.
"""

import re
import unicodedata
from typing import Final

from miniredis.modules.search.analysis.tokenizer import (
    CONTROL,
    MAX_CACHED_WORD,
    SEPARATORS,
    STEM_MARK,
    Stemmer,
    lower_case,
    segmented_words,
)

#: Begins the term of a word without its accents.  In that of a stem it follows `STEM_MARK`.
BARE_MARK: Final = b"="
#: The size at which a cache of words or of characters is emptied.
MAX_KNOWN: Final = 10_000
_BREAK: Final = "\n"
_ZERO_WIDTH_SPACE: Final = "\u200b"
#: The canonical combining classes of marks that belong to the spelling: vowel signs, nuktas, the voicing of kana and
#: viramas.  The others are accents, or the optional points of Hebrew and Arabic.
_SPELLING_CLASSES: Final = frozenset([0, *range(2, 10), *range(37, 200)])
#: Unassigned characters count too, since new emoji reach users before they reach Python.
_SYMBOL_CATEGORIES: Final = ("So", "Sm", "Sc", "Cn")
#: Letters such as "o with stroke" have no decomposition, so only their names tell the plain letter.
_latin_name: Final = re.compile(r"LATIN SMALL (?:LETTER|LIGATURE) (?:DOTLESS )?([A-Z]|AE|OE)(?: WITH .*)?")
#: A word of the tokenizer, with its escaped separators.
written_word: Final = re.compile(rb"(?:[^\\%s]+|\\.|\\\Z)+" % re.escape(SEPARATORS), re.DOTALL)
_escape: Final = re.compile(rb"\\(.?)", re.DOTALL)
_BLANKING: Final = bytes([32 if code in SEPARATORS else code for code in range(256)])

_roles: Final[dict[str, str]] = {}
_bare_letters: Final[dict[str, str]] = {}


def has_parts(text: bytes) -> bool:
    """Whether people may read other words in a text than the tokenizer."""
    return not text.isascii() or 10 in text or 13 in text or 12 in text or 11 in text  # much faster than a pattern


def written_words(text: bytes) -> list[bytes]:
    """The words of the tokenizer as they are written.  Some may be empty."""
    if b"\\" in text:
        found: list[bytes] = written_word.findall(text)
        return found
    return text.translate(_BLANKING).split(b" ")


def _role_of(character: str) -> str:
    """The character itself if it is a part of a word, `_BREAK` if it ends one, and nothing if it is invisible."""
    role = _roles.get(character)
    if role is not None:
        return role
    category = unicodedata.category(character)
    if character in "\n\v\f\r\x85" or character == _ZERO_WIDTH_SPACE:
        role = _BREAK
    elif category in ("Cc", "Cf", "Me") or "VARIATION SELECTOR" in unicodedata.name(character, ""):
        role = ""
    else:
        # ASCII punctuation is in a word only if it was escaped.  A surrogate is a byte of a text that is not UTF-8.
        role = character if category[0] in "LNM" or category == "Cs" or character.isascii() else _BREAK
    if len(_roles) >= MAX_KNOWN:
        _roles.clear()
    _roles[character] = role
    return role


def _letters_of(text: bytes) -> str:
    return text.decode("utf-8", "surrogateescape")


def _bytes_of(letters: str) -> bytes:
    return letters.encode("utf-8", "surrogateescape")


def part_spans(written: bytes) -> list[tuple[int, int]]:
    """The start and end of each part of a written word."""
    found: list[tuple[int, int]] = []
    start = end = at = 0
    for character in _letters_of(written) + _BREAK:
        role, size = _role_of(character), 1 if character.isascii() else len(_bytes_of(character))
        if role == _BREAK:
            if end > start:
                found.append((start, end))
            start = end = at + size
        elif role:
            end = at + size
        elif end == start:
            start = end = at + size
        at += size
    return found


def end_of_parts(written: bytes, at: int) -> int:
    """The first offset from `at` on at which a written word can be divided without changing its parts."""
    while at < len(written):
        size = 1 if written[at] < 0xC0 else 2 if written[at] < 0xE0 else 3 if written[at] < 0xF0 else 4
        if _role_of(_letters_of(written[at : at + size])[0]) == _BREAK:
            return at + size
        at += 1
    return len(written)


def parts_of(written: bytes, language: bytes) -> list[bytes]:
    """The words that people read in a written word: in lower case, and composed as in NFC."""
    if b"\\" in written:
        written = _escape.sub(rb"\1", written)
    if written.isascii():
        lines = written.replace(b"\v", b"\n").replace(b"\f", b"\n").lower().splitlines()
        return [word for line in lines if (word := line.translate(None, CONTROL))]
    found: list[bytes] = []
    for part in "".join([_role_of(each) for each in _letters_of(written)]).split(_BREAK):
        start = 0
        while start < len(part) and unicodedata.combining(part[start]):  # it belongs to the sign before it
            start += 1
        letters = unicodedata.normalize("NFC", part[start:])
        if language == b"turkish":
            letters = letters.replace("I", "\u0131").replace("\u0130", "i")
        if letters:
            found.append(_bytes_of(unicodedata.normalize("NFC", _letters_of(lower_case(_bytes_of(letters))))))
    return found


def _symbols_of(written: bytes) -> list[bytes]:
    """The lines of a written word that have a symbol such as an emoji, and no part.  Each is a word of its own."""
    found: list[bytes] = []
    for line in [] if written.isascii() else written.splitlines():
        categories = (unicodedata.category(each) for each in _letters_of(line) if not each.isascii())
        if any(each in _SYMBOL_CATEGORIES for each in categories) and not part_spans(line):
            found += segmented_words(line, None)
    return found


def without_accents(word: bytes) -> bytes:
    """A part as people type it on a plain keyboard: also without ligatures, wide letters and the like."""
    if word.isascii():
        return word
    return _bytes_of("".join([_bare_letter(each) for each in _letters_of(word)])) or word


def _bare_letter(character: str) -> str:
    bare = _bare_letters.get(character)
    if bare is None:
        bare = ""
        for each in unicodedata.normalize("NFKD", unicodedata.normalize("NFKD", character).casefold()):
            if unicodedata.combining(each) in _SPELLING_CLASSES:
                named = _latin_name.fullmatch(unicodedata.name(each, ""))
                bare += each if named is None else named[1].lower()
        if len(_bare_letters) >= MAX_KNOWN:
            _bare_letters.clear()
        bare = _bare_letters[character] = unicodedata.normalize("NFC", bare)
    return bare


def marked_as_bare(term: bytes) -> bytes:
    """The term that words with accents have for this word or stem without them."""
    return STEM_MARK + BARE_MARK + term[1:] if term.startswith(STEM_MARK) else BARE_MARK + term


def bare_terms(word: bytes, bare: bytes, stemmer: Stemmer, min_stemmed: int) -> list[bytes]:
    """The terms by which a word is found without its accents.

    A stemmer may treat both spellings differently, so there is the stem of each.  A plain text adds the frequencies
    of a stem and of the word that equals it, so no such pair is among these terms and the word's own.
    """
    if len(word) < min_stemmed:
        return [BARE_MARK + bare]
    own = stemmer.marked_stem(word)
    if own[1:] == bare:
        return [BARE_MARK + BARE_MARK + bare]
    terms = [BARE_MARK + bare]
    if len(bare) < min_stemmed:
        return terms
    for stem in (without_accents(stemmer.marked_stem(bare)), without_accents(own)):
        if stem and stem != own and stem[1:] != bare and marked_as_bare(stem) not in terms:
            terms.append(marked_as_bare(stem))
    return terms


class Reading:
    """A written word, or a piece of a long one, as people read it.  `whole`: the words of the tokenizer."""

    def __init__(self, written: bytes, whole: list[bytes], stemmer: Stemmer) -> None:
        self.whole = whole
        self.words = parts_of(written, stemmer.language)
        segmenter = stemmer.segmenter
        if segmenter is not None:
            is_same = _ends_only_words(self.words, whole)
            self.words = whole if is_same else [word for each in self.words for word in segmenter.words(each)]
        #: The words with accents, each with its form without them.
        self.accented = [(word, bare) for word in self.words if (bare := without_accents(word)) != word]
        self.is_whole = self.words == whole
        self.symbols: list[bytes] = [] if self.is_whole else _symbols_of(written)


def _ends_only_words(parts: list[bytes], words: list[bytes]) -> bool:
    """Whether each part is a run of these words, which spares a second pass of the segmenter."""
    at = 0
    for part in parts:
        start, size = at, 0
        while size < len(part) and at < len(words):
            size += len(words[at])
            at += 1
        if b"".join(words[start:at]) != part:
            return False
    return at == len(words)


def reading_of(written: bytes, stemmer: Stemmer) -> Reading:
    known = stemmer.readings.get(written)
    if isinstance(known, Reading):
        return known
    reading = Reading(written, segmented_words(written, stemmer.segmenter), stemmer)
    if len(written) <= MAX_CACHED_WORD and not written.isascii():
        if len(stemmer.readings) >= MAX_KNOWN:
            stemmer.readings = {}
        stemmer.readings[written] = reading
    return reading
