"""Regular expressions of JSONPath filters.  They run in linear time, because clients send the patterns.

Python's `re` backtracks, which takes exponential time for some patterns.  This module follows all possible matches at
once, one character at a time (Thompson's construction).  It supports the common syntax of Rust's `regex`; a pattern
with anything else is invalid.  ARGREP has another syntax, on bytes: resp/regex.py.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import lru_cache
from typing import Final

#: Returns whether a character matches.
Accepts = Callable[[str], bool]

MAX_STATES: Final = 2000
MAX_DEPTH: Final = 50
SIMPLE_ESCAPES: Final = {"n": "\n", "r": "\r", "t": "\t", "f": "\f", "v": "\v", "a": "\a"}


class BadPattern(Exception):
    """The pattern is invalid, too large, or uses unsupported syntax."""


class State:
    """A state of the automaton: it reads a character, checks an assertion, or branches."""

    __slots__ = ("accepts", "assertion", "next", "number")

    def __init__(self, number: int) -> None:
        self.number = number
        self.accepts: Accepts | None = None
        self.assertion = ""
        self.next: list[State] = []


#: The first and the last state of a part of the pattern; the last has no successors yet.
Part = tuple[State, State]


def _is_word(letter: str) -> bool:
    return letter.isalnum() or letter == "_"


CLASSES: Final[dict[str, Accepts]] = {"d": str.isdecimal, "s": str.isspace, "w": _is_word}


def _not(accepts: Accepts) -> Accepts:
    return lambda letter: not accepts(letter)


class _Builder:
    """Parses a pattern and creates its states."""

    def __init__(self, pattern: str) -> None:
        self._pattern = pattern
        self._at = 0
        self._count = 0
        self._ignores_case = False

    def build(self) -> Part:
        part = self._alternatives(0)
        if self._at < len(self._pattern):
            raise BadPattern("a parenthesis too many")
        return part

    def _state(self) -> State:
        self._count += 1
        if self._count > MAX_STATES:
            raise BadPattern("too large")
        return State(self._count)

    def _peek(self) -> str:
        return self._pattern[self._at] if self._at < len(self._pattern) else ""

    def _take(self) -> str:
        letter = self._peek()
        if not letter:
            raise BadPattern("it ends early")
        self._at += 1
        return letter

    def _empty(self) -> Part:
        begin, end = self._state(), self._state()
        begin.next.append(end)
        return begin, end

    def _reads(self, accepts: Accepts) -> Part:
        begin, end = self._empty()
        begin.accepts = accepts
        return begin, end

    def _alternatives(self, depth: int) -> Part:
        if depth > MAX_DEPTH:
            raise BadPattern("too deep")
        begin, end = self._state(), self._state()
        while True:
            first, last = self._sequence(depth)
            begin.next.append(first)
            last.next.append(end)
            if self._peek() != "|":
                return begin, end
            self._at += 1

    def _sequence(self, depth: int) -> Part:
        begin, end = self._empty()
        while self._peek() not in ("", "|", ")"):
            first, last = self._repeated(depth)
            end.next.append(first)
            end = last
        return begin, end

    def _repeated(self, depth: int) -> Part:
        place = self._at
        part = self._atom(depth)
        while self._peek() and self._peek() in "*+?{":
            least, most = self._bounds()
            if self._peek() == "?":
                self._at += 1  # lazy or greedy makes no difference to whether the pattern matches
            part = self._repeat(part, least, most, place, depth)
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
        if 0 <= most < least or least > MAX_STATES:
            raise BadPattern("bounds that are none")
        return least, most

    def _repeat(self, part: Part, least: int, most: int, place: int, depth: int) -> Part:
        """Repeat a part; to copy it, the pattern is parsed again from `place`."""
        after = self._at
        begin, end = self._empty()
        copies = max(least, most, 1)
        for number in range(copies):
            if number:
                self._at = place
                part = self._atom(depth)
            first, last = part
            end.next.append(first)
            if number >= least:
                skip = self._state()
                end.next.append(skip)
                last.next.append(skip)
                if most < 0:
                    last.next.append(first)
                end = skip
                continue
            if most < 0 and number == copies - 1:
                last.next.append(first)
            end = last
        self._at = after
        return begin, end

    def _atom(self, depth: int) -> Part:
        letter = self._take()
        if letter == "(":
            return self._group(depth)
        if letter == "[":
            return self._reads(self._set())
        if letter == ".":
            return self._reads(lambda each: each != "\n")
        if letter in "^$":
            begin, end = self._empty()
            begin.assertion = letter
            return begin, end
        if letter == "\\":
            if self._peek() in ("b", "B", "A", "z"):
                begin, end = self._empty()
                begin.assertion = {"A": "^", "z": "$"}.get(self._peek(), self._peek())
                self._at += 1
                return begin, end
            return self._reads(self._escaped())
        if letter in "*+?{)":
            raise BadPattern("nothing to repeat")
        return self._reads(self._same(letter))

    def _group(self, depth: int) -> Part:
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
                return self._empty()  # the flags apply to the rest of the enclosing group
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


def _holds(assertion: str, text: str, at: int) -> bool:
    if assertion == "^":
        return at == 0
    if assertion == "$":
        return at == len(text)
    before = at > 0 and _is_word(text[at - 1])
    after = at < len(text) and _is_word(text[at])
    return (before != after) == (assertion == "b")


def _reached(states: list[State], text: str, at: int) -> dict[int, State]:
    """The states, and all that can be reached from them without reading a character."""
    found: dict[int, State] = {}
    waiting = list(states)
    while waiting:
        state = waiting.pop()
        if state.number in found or (state.assertion and not _holds(state.assertion, text, at)):
            continue
        found[state.number] = state
        if state.accepts is None:
            waiting += state.next
    return found


@lru_cache(maxsize=64)
def _compiled(pattern: str) -> Part | None:
    try:
        return _Builder(pattern).build()
    except BadPattern:
        return None


def matches(pattern: str, text: str, is_whole: bool = False, count: Callable[[int], None] | None = None) -> bool:
    """Whether the pattern matches part of the text, or with `is_whole` all of it; an invalid pattern never matches.

    `count` receives the work for each letter, and may end the search with an exception.
    """
    part = _compiled(pattern)
    if part is None:
        return False
    begin, end = part
    states = [begin]
    for at in range(len(text) + 1):
        reached = _reached(states, text, at)
        if count is not None:
            count(4 + len(reached) // 4 + len(pattern) // 256)  # a long pattern may have a long character class
        if end.number in reached and (not is_whole or at == len(text)):
            return True
        if at == len(text):
            break
        letter = text[at]
        states = [
            following
            for state in reached.values()
            if state.accepts is not None and state.accepts(letter)
            for following in state.next
        ]
        if not is_whole:
            states.append(begin)
        elif not states:
            return False
    return False
