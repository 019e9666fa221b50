"""Find the parts of words that have a line break, or punctuation beyond ASCII.

Such a *break* separates words for people, but not for the tokenizer, which follows RediSearch.  So the parts of a
broken word are indexed too, apart from the other terms.  Only plain texts look them up.
"""

from __future__ import annotations

import re
from typing import Final

from miniredis.modules.search.analysis.chinese import PUNCTUATION
from miniredis.modules.search.analysis.tokenizer import SEPARATORS

#: Line breaks, blanks, punctuation and common signs; a hyphen stands for a range.
_BREAKS: Final = (
    "\n-\r\x85\xa0-\xa9\xab\xac\xae-\xb1\xb4\xb6-\xb8\xbb\xbf\xd7\xf7\u037e\u0387\u055d\u0589\u058a\u05be"
    "\u060c\u061b\u061f\u066a-\u066d\u06d4\u0964\u0965\u0f0d\u104a\u104b\u1361-\u1368\u17d4\u17d5"
    "\u2000-\u200b\u2010-\u2029\u202f-\u205f\u20a0-\u20bf\u2122\u2190-\u21ff\u2212\u2500-\u25ff\u2e00-\u2e2e"
    "\u3000-\u3003\u3008-\u3011\u3014-\u301f\u30fb\ufe10-\ufe19\ufe30-\ufe6b"
    "\uff01-\uff0f\uff1a-\uff20\uff3b-\uff3e\uff40\uff5b-\uff65"
)
#: The soft hyphen, marks of direction, the word joiner and the byte order mark.  They are left out of a part.
_INVISIBLE: Final = "\xad\u061c\u200e\u200f\u202a-\u202e\u2060\u2066-\u2069\ufeff"
_BACKSLASH: Final = 92


def _characters(ranges: str) -> set[str]:
    found: set[str] = set()
    for first, last in re.findall("(.)(?:-(.))?", ranges, re.DOTALL):
        found.update([chr(code) for code in range(ord(first), ord(last or first) + 1)])
    return found


def _any_of(characters: set[str]) -> re.Pattern[bytes]:
    """A pattern for UTF-8.  Each alternative begins with a fixed byte, so that `re` skips other bytes quickly."""
    endings: dict[bytes, bytes] = {}
    single: list[bytes] = []
    for character in sorted(characters):
        code = character.encode()
        if len(code) == 1:
            single.append(code)
        else:
            endings[code[:-1]] = endings.get(code[:-1], b"") + code[-1:]
    return re.compile(b"|".join(single + [b"%b[%b]" % (start, ends) for start, ends in endings.items()]))


_break: Final = _any_of(_characters(_BREAKS))
_invisible: Final = _any_of(_characters(_INVISIBLE))
_either: Final = _any_of(_characters(_BREAKS + _INVISIBLE))
#: Without the punctuation at which Chinese is split anyway.
_either_in_chinese: Final = _any_of(_characters(_BREAKS + _INVISIBLE) - _characters(PUNCTUATION))
_separator: Final = re.compile(rb"[%b](?<!\\.)" % re.escape(SEPARATORS))
_IS_SEPARATOR: Final = bytes([code in SEPARATORS for code in range(256)])


def has_breaks(text: bytes) -> bool:
    """Whether a text has a break or an invisible character."""
    if text.isascii():
        return 10 in text or 13 in text or 12 in text or 11 in text  # much faster than a pattern
    return _either.search(text) is not None


def without_invisible(text: bytes) -> bytes:
    """The text with a control character for each invisible one.  The tokenizer removes it, even after a backslash."""
    return text if text.isascii() else _invisible.sub(b"\x7f", text)


def with_blanks(text: bytes) -> bytes:
    """A text whose words are the parts of this one.  A backslash before a break escapes only a control character."""
    return without_invisible(_break.sub(b"\x7f ", text))


def next_break(text: bytes, at: int) -> tuple[int, int]:
    """The start and end of the first break from `at` on; without one both are the end of the text."""
    found = _break.search(text, at)
    return (len(text), len(text)) if found is None else found.span()


def next_broken_word(text: bytes, at: int, is_chinese: bool) -> tuple[int, int]:
    """Like `next_break`, for a whole word with a break or an invisible character.  `at` must not be within a word."""
    found = (_either_in_chinese if is_chinese else _either).search(text, at)
    if found is None:
        return len(text), len(text)
    start, end = found.span()
    while start > at and (not _IS_SEPARATOR[text[start - 1]] or (start > 1 and text[start - 2] == _BACKSLASH)):
        start -= 1
    following = _separator.search(text, end)
    return start, len(text) if following is None else following.start()
