"""Phonetic codes: equal terms for words that are pronounced alike."""

from __future__ import annotations

from typing import Final

from miniredis.modules.search.analysis.metaphone import Metaphone

#: The prefix of phonetic codes among the terms.
SOUND_MARK: Final = b"<"
#: Shorter words have no code.
MIN_SPOKEN: Final = 3
#: Longer codes are cut to this number of characters.
MAX_SIGNS: Final = 4
MAX_KNOWN: Final = 100_000


class Phonetic:
    """Double Metaphone with a cache."""

    def __init__(self) -> None:
        self._metaphone = Metaphone()
        self._known: dict[bytes, bytes] = {}

    def term(self, word: bytes) -> bytes:
        """The term for the phonetic code of a word; empty if it has none."""
        known = self._known.get(word)
        if known is not None:
            return known
        term = b""
        if len(word) >= MIN_SPOKEN:
            code = self._metaphone.code(word, MAX_SIGNS)
            term = SOUND_MARK + code if code else b""
        if len(self._known) >= MAX_KNOWN:
            self._known = {}
        self._known[word] = term
        return term


_sounds: Final[list[Phonetic]] = []


def sounds() -> Phonetic:
    """The instance that all indexes share."""
    if not _sounds:
        _sounds.append(Phonetic())
    return _sounds[0]
