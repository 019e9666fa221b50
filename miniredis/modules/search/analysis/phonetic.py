"""Phonetic codes: equal terms for words that are pronounced alike."""

from typing import Final

from miniredis.modules.search.analysis.metaphone import Metaphone

#: The prefix of phonetic codes among the terms.
PHONETIC_MARK: Final = b"<"
#: Longer codes are cut to this number of characters.
MAX_CODE_LENGTH: Final = 4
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
        code = self._metaphone.code(word, MAX_CODE_LENGTH)
        term = PHONETIC_MARK + code if code else b""
        if len(self._known) >= MAX_KNOWN:
            self._known = {}
        self._known[word] = term
        return term


_shared: Final[list[Phonetic]] = []


def shared_phonetic() -> Phonetic:
    """The instance that all indexes share."""
    if not _shared:
        _shared.append(Phonetic())
    return _shared[0]
