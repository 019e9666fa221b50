"""The syntax of regular expressions in JSONPath filters, on Unicode text; resp/automaton.py matches them.

It is the common syntax of Rust's `regex`; a pattern with anything else is invalid.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import lru_cache
from typing import Final

from miniredis.resp import automaton
from miniredis.resp.automaton import EMPTY, END, START, WORD, Automaton, BadPattern, Fragment, assertion

#: Returns whether a character matches.
Accepts = Callable[[str], bool]

MAX_STATES: Final = 2000
MAX_DEPTH: Final = 50
#: Small, because compiled patterns are kept between commands.
CACHE_SIZE: Final = 2000
SIMPLE_ESCAPES: Final = {"n": "\n", "r": "\r", "t": "\t", "f": "\f", "v": "\v", "a": "\a"}
ASSERTIONS: Final = {
    "A": START,
    "z": END,
    "b": assertion(lambda before, after: (before == WORD) != (after == WORD)),
    "B": assertion(lambda before, after: (before == WORD) == (after == WORD)),
}


def _is_word(letter: str) -> bool:
    return letter.isalnum() or letter == "_"


CLASSES: Final[dict[str, Accepts]] = {"d": str.isdecimal, "s": str.isspace, "w": _is_word}


def _not(accepts: Accepts) -> Accepts:
    return lambda letter: not accepts(letter)


def _reads(accepts: Accepts) -> Fragment:
    return automaton.symbol(lambda code: accepts(chr(code)))


class _Parser:
    """Parses a pattern and creates its states."""

    def __init__(self, pattern: str) -> None:
        self._pattern = pattern
        self._at = 0
        self._count = 0
        self._ignores_case = False

    def parse(self) -> Fragment:
        part = self._alternatives(0)
        if self._at < len(self._pattern):
            raise BadPattern("a parenthesis too many")
        return part

    def _limited(self, part: Fragment) -> Fragment:
        """Stop early in a huge pattern, also in one whose parts have no states."""
        self._count += 1
        if max(self._count, len(part)) > MAX_STATES:
            raise BadPattern("too large")
        return part

    def _peek(self) -> str:
        return self._pattern[self._at] if self._at < len(self._pattern) else ""

    def _take(self) -> str:
        letter = self._peek()
        if not letter:
            raise BadPattern("it ends early")
        self._at += 1
        return letter

    def _alternatives(self, depth: int) -> Fragment:
        if depth > MAX_DEPTH:
            raise BadPattern("too deep")
        part = self._sequence(depth)
        while self._peek() == "|":
            self._at += 1
            part = self._limited(automaton.choice(part, self._sequence(depth)))
        return part

    def _sequence(self, depth: int) -> Fragment:
        part = EMPTY
        while self._peek() not in ("", "|", ")"):
            part = self._limited(automaton.sequence(part, self._repeated(depth)))
        return part

    def _repeated(self, depth: int) -> Fragment:
        part = self._atom(depth)
        while self._peek() and self._peek() in "*+?{":
            least, most = self._bounds()
            self._count += max(least, most, 0) if part else 0
            if self._peek() == "?":
                self._at += 1  # lazy or greedy makes no difference to whether the pattern matches
            part = self._limited(automaton.repeat(part, least, most))
        return part

    def _bounds(self) -> tuple[int, int]:
        """The minimum and maximum number of repetitions; -1 for no maximum."""
        letter = self._take()
        if letter != "{":
            return (1 if letter == "+" else 0), (1 if letter == "?" else -1)
        end = self._pattern.find("}", self._at)
        low, comma, high = self._pattern[self._at : max(end, self._at)].partition(",")
        self._at = end + 1
        if end < 0 or not low.isdecimal() or (high and not high.isdecimal()):
            raise BadPattern("bounds that are none")
        least = int(low)
        most = int(high) if high else -1 if comma else least
        if 0 <= most < least or max(least, most) > MAX_STATES:
            raise BadPattern("bounds that are none")
        return least, most

    def _atom(self, depth: int) -> Fragment:
        letter = self._take()
        if letter == "(":
            return self._group(depth)
        if letter == "[":
            return _reads(self._set())
        if letter == ".":
            return _reads(lambda each: each != "\n")
        if letter in "^$":
            return START if letter == "^" else END
        if letter == "\\":
            if self._peek() in ASSERTIONS:
                return ASSERTIONS[self._take()]
            return _reads(self._escaped())
        if letter in "*+?{)":
            raise BadPattern("nothing to repeat")
        return _reads(self._same(letter))

    def _group(self, depth: int) -> Fragment:
        ignores_case = self._ignores_case
        if self._peek() == "?":
            self._at += 1
            flags = ""
            while self._peek().isalpha() or self._peek() == "<":
                flags += self._take()
                if flags in ("<", "P<"):
                    self._at = self._pattern.find(">", self._at) + 1
                    if not self._at:
                        raise BadPattern("a name without an end")
                    flags = ":"
                    break
            if flags not in ("", "i", ":") or (flags != ":" and self._peek() not in (":", ")")):
                raise BadPattern("unknown flags")
            self._ignores_case = ignores_case or flags == "i"
            if flags != ":" and self._take() == ")":
                return EMPTY  # the flags apply to the rest of the enclosing group
        part = self._alternatives(depth + 1)
        if self._take() != ")":
            raise BadPattern("a parenthesis is missing")
        self._ignores_case = ignores_case
        return part

    def _same(self, wanted: str) -> Accepts:
        if self._ignores_case:
            folded = wanted.lower()
            return lambda letter: letter.lower() == folded
        return lambda letter: letter == wanted

    def _escaped(self) -> Accepts:
        letter = self._take()
        if letter.lower() in CLASSES:
            accepts = CLASSES[letter.lower()]
            return accepts if letter.islower() else _not(accepts)
        return self._same(self._escaped_letter(letter))

    def _escaped_letter(self, letter: str) -> str:
        if letter in SIMPLE_ESCAPES:
            return SIMPLE_ESCAPES[letter]
        if letter.isalnum():
            raise BadPattern("an unknown escape")
        return letter

    def _set(self) -> Accepts:
        """Parse a character class in brackets."""
        is_negated = self._peek() == "^"
        self._at += is_negated
        tests: list[Accepts] = []
        is_first = True
        while self._peek() != "]" or is_first:
            is_first = False
            tests.append(self._range())
        self._at += 1
        return lambda letter: any(test(letter) for test in tests) != is_negated

    def _range(self) -> Accepts:
        letter = self._take()
        if letter == "[":
            raise BadPattern("a set within a set")
        if letter == "\\":
            if self._peek().lower() in CLASSES:
                return self._escaped()
            letter = self._escaped_letter(self._take())
        if self._peek() != "-" or self._pattern[self._at + 1 : self._at + 2] in ("]", ""):
            return self._same(letter)
        self._at += 1
        last = self._take()
        if last == "\\":
            last = self._escaped_letter(self._take())
        if last < letter:
            raise BadPattern("a range that runs backwards")
        if self._ignores_case:
            return lambda each: letter <= each.lower() <= last or letter <= each.upper() <= last
        return lambda each: letter <= each <= last


@lru_cache(maxsize=64)
def _compiled(pattern: str, *, is_whole: bool) -> Automaton | None:
    try:
        return Automaton(_Parser(pattern).parse(), lambda code: _is_word(chr(code)), CACHE_SIZE, is_whole)
    except BadPattern:
        return None


def matches(pattern: str, text: str, is_whole: bool = False, count: Callable[[int], None] | None = None) -> bool:
    """Whether the pattern matches part of the text, or with `is_whole` all of it; an invalid pattern never matches.

    `count` receives the work for each letter, and may end the search with an exception.
    """
    compiled = _compiled(pattern, is_whole=is_whole)
    if compiled is None:
        return False
    least = 4 + len(pattern) // 256  # a long pattern may have a long character class
    return compiled.search(map(ord, text), None if count is None else lambda states: count(least + states // 4))
