"""Split Chinese text, which has no blanks, into words.

The library rjieba does it: of all ways to cover a text with the words of jieba's dictionary, it chooses the most
probable one.  Its guessing of unknown words is off, because a guess depends on the surrounding text, which a query
lacks; such words become single characters.  Without the library all words do.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from importlib import import_module
from typing import Final

CHINESE: Final = b"chinese"
#: A word of two characters contains no other word of the index; each has three bytes.
MAX_SIMPLE_BYTES: Final = 6

_HAN: Final = "\u3005\u3007\u3400-\u4dbf\u4e00-\u9fff\uf900-\ufaff\U00020000-\U000323af"
_PUNCTUATION: Final = "\u00b7\u2010-\u2027\u3000-\u303f\uff00-\uff0f\uff1a-\uff20\uff3b-\uff40\uff5b-\uff65"
#: Chinese characters, or a word in another script.
_piece: Final = re.compile(f"([{_HAN}]+)|[^{_HAN}{_PUNCTUATION}]+")


def _characters(text: str, guesses: bool) -> list[str]:
    return list(text)


class Segmenter:
    """Creating it loads the dictionary, which takes about 0.2 s."""

    def __init__(self) -> None:
        self._cut: Callable[[str, bool], list[str]] = _characters
        self._cut_finely: Callable[[str, bool], list[str]] = _characters
        self.has_library = False
        try:
            rjieba = import_module("rjieba")
        except ImportError:
            return
        self._cut = rjieba.cut
        self._cut_finely = rjieba.cut_for_search
        self.has_library = True

    def words(self, text: bytes) -> list[bytes]:
        """The words of a text without blanks; Chinese punctuation is left out."""
        return [text] if text.isascii() else _words(text, self._cut)

    def inner_words(self, word: bytes) -> list[bytes]:
        """The shorter words inside a compound, such as "Beijing" in "Beijing University"."""
        if len(word) <= MAX_SIMPLE_BYTES or word.isascii():
            return []
        return [each for each in dict.fromkeys(_words(word, self._cut_finely)) if each != word]


def _words(text: bytes, cut: Callable[[str, bool], list[str]]) -> list[bytes]:
    guesses = False
    found: list[str] = []
    for piece in _piece.finditer(text.decode("utf-8", "surrogateescape")):
        found += cut(piece[0], guesses) if piece[1] else [piece[0]]
    return [word.encode("utf-8", "surrogateescape") for word in found]


_shared: Final[list[Segmenter]] = []


def shared_segmenter() -> Segmenter:
    """The instance that all indexes share, created on first use."""
    if not _shared:
        _shared.append(Segmenter())
    return _shared[0]


def segmenter_for(language: bytes) -> Segmenter | None:
    """None for a language that has blanks between its words."""
    return shared_segmenter() if language == CHINESE else None
