"""Regular expressions on bytes for ARGREP: their time is proportional to the text, so no pattern can block the server.

modules/json/regex.py has those of JSONPath, which have another syntax and match Unicode text.

POSIX extended syntax, with the additions of Redis's library TRE: `|`, `( )`, `(?: )`, `.`, `[a-z[:digit:]]`,
`* + ? {2,5}` and their lazy forms, `^ $`, `\\w \\W \\s \\S \\d \\D`, `\\b \\B \\< \\>`, `\\t \\n \\r \\f \\a \\e`,
`\\x41`, `\\Q...\\E`, `(?i)`.  There are no back references.

A pattern is parsed to a tree and compiled to states of an NFA.  Matching walks sets of states, one set for each byte;
sets are numbered and their successors cached, so that a DFA is built on demand.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from typing import Final

#: The maximum number of states of a pattern: `a{100}` has a hundred copies of the states of `a`.
MAX_STATES: Final = 20_000
#: The maximum number of cached sets of states for a pattern.
MAX_SETS: Final = 1_000
MAX_REPEATS: Final = 255
DEEPEST: Final = 100

# Kinds of NFA states.
_BYTES: Final = 0  # match one byte of a class
_SPLIT: Final = 1  # continue at two states
_CHECK: Final = 2  # continue if an assertion holds
_MATCH: Final = 3

# Assertions.
_START: Final = 0
_END: Final = 1
_WORD_START: Final = 2
_WORD_END: Final = 3
_WORD_EDGE: Final = 4
_NO_WORD_EDGE: Final = 5

# Kinds of neighbours of a position in the text, for assertions.
_EDGE: Final = 0
_WORD: Final = 1
_OTHER: Final = 2

_DIGITS: Final = frozenset(b"0123456789")
_UPPER: Final = frozenset(b"ABCDEFGHIJKLMNOPQRSTUVWXYZ")
_LOWER: Final = frozenset(b"abcdefghijklmnopqrstuvwxyz")
_WORD_BYTES: Final = _DIGITS | _UPPER | _LOWER | frozenset(b"_")
_SPACE: Final = frozenset(b" \t\n\v\f\r")
_ALL: Final = frozenset(range(256))
_PRINTED: Final = frozenset(range(0x21, 0x7F))
_NAMED_CLASSES: Final[dict[bytes, frozenset[int]]] = {
    b"alnum": _DIGITS | _UPPER | _LOWER,
    b"alpha": _UPPER | _LOWER,
    b"blank": frozenset(b" \t"),
    b"cntrl": frozenset(range(0x20)) | {0x7F},
    b"digit": _DIGITS,
    b"graph": _PRINTED,
    b"lower": _LOWER,
    b"print": _PRINTED | {0x20},
    b"punct": _PRINTED - _DIGITS - _UPPER - _LOWER,
    b"space": _SPACE,
    b"upper": _UPPER,
    b"xdigit": frozenset(b"0123456789abcdefABCDEF"),
}
_CLASS_ESCAPES: Final[dict[int, frozenset[int]]] = {
    ord("w"): _WORD_BYTES,
    ord("W"): _ALL - _WORD_BYTES,
    ord("s"): _SPACE,
    ord("S"): _ALL - _SPACE,
    ord("d"): _DIGITS,
    ord("D"): _ALL - _DIGITS,
}
_CHECK_ESCAPES: Final[dict[int, int]] = {
    ord("<"): _WORD_START,
    ord(">"): _WORD_END,
    ord("b"): _WORD_EDGE,
    ord("B"): _NO_WORD_EDGE,
}
_BYTE_ESCAPES: Final[dict[int, int]] = {
    ord("t"): 9,
    ord("n"): 10,
    ord("r"): 13,
    ord("f"): 12,
    ord("a"): 7,
    ord("e"): 27,
}


#: The bytes that begin a repetition, and the contents of its braces.
_REPEATS: Final = frozenset(b"*+?{")
_BOUNDS: Final = re.compile(rb"([0-9]*)(?:(,)([0-9]*))?(?:[+#~-](?!\Z)[0-9]*|[, ](?!\Z))*")


class BadPattern(Exception):
    """A pattern is invalid; the text is TRE's."""


@dataclass(eq=False)
class _Node:
    """A part of a pattern; `kind` says which fields are used."""

    kind: int
    accepted: frozenset[int] = field(default_factory=frozenset)
    check: int = 0
    parts: list[_Node] = field(default_factory=list)
    least: int = 0
    most: int = 0  # -1: no limit


# Kinds of nodes.
_ONE_BYTE: Final = 0
_ASSERTION: Final = 1
_SEQUENCE: Final = 2
_CHOICE: Final = 3
_REPEAT: Final = 4


class _Parser:
    """Parses a pattern as TRE does, which also accepts a repetition of nothing and a `)` without a `(`."""

    def __init__(self, pattern: bytes, nocase: bool) -> None:
        self._pattern = pattern
        self._nocase = nocase
        self._dot = _ALL
        self._at: int = 0
        #: The number of open groups, and the depth of the recursion.
        self._open: int = 0
        self._depth: int = 0
        self._groups: int = 0
        self._highest_reference: int = -1
        #: Between \\Q and \\E every byte stands for itself.
        self._is_quoted = False

    def parse(self) -> _Node:
        tree = self._choice()
        if self._open:
            raise BadPattern("Missing ')'")
        if self._highest_reference > self._groups:
            raise BadPattern("Invalid back reference")
        if self._highest_reference >= 0:
            raise BadPattern("backreferences are not supported")
        return tree

    def _peek(self, ahead: int = 0) -> int:
        at = self._at + ahead
        return self._pattern[at] if at < len(self._pattern) else -1

    def _choice(self) -> _Node:
        """Alternatives up to the end of the group, with its parenthesis, or of the pattern."""
        self._depth += 1
        if self._depth > DEEPEST:
            raise BadPattern("Out of memory")
        choice = _Node(_CHOICE)
        choice.parts.append(self._sequence())
        while self._peek() == 124 and not self._is_quoted:  # |
            self._at += 1
            choice.parts.append(self._sequence())
        if self._peek() == 41 and not self._is_quoted:
            self._at += 1
        self._depth -= 1
        return choice if len(choice.parts) > 1 else choice.parts[0]

    def _sequence(self) -> _Node:
        sequence = _Node(_SEQUENCE)
        while True:
            node = self._atom()
            while not self._is_quoted and self._peek() in _REPEATS:
                node = self._repeated(node)
            sequence.parts.append(node)
            byte = self._peek()
            if byte < 0 or (byte == 124 and not self._is_quoted):
                return sequence
            if byte == 41 and self._open and not self._is_quoted:
                self._open -= 1
                return sequence

    def _repeated(self, node: _Node) -> _Node:
        repeat = _Node(_REPEAT)
        repeat.parts.append(node)
        byte = self._peek()
        self._at += 1
        if byte == 123:  # {
            repeat.least, repeat.most = self._bounds()
        else:
            repeat.least = 1 if byte == 43 else 0
            repeat.most = 1 if byte == 63 else -1
        if self._peek() == 63:  # lazy repeats match the same texts, and only that counts here
            self._at += 1
        elif self._peek() in (42, 43):
            raise BadPattern("Invalid use of repetition operators")
        return repeat

    def _bounds(self) -> tuple[int, int]:
        """Parse `2}`, `2,}`, `,5}` or `2,5}`; the limits for approximate matching are accepted and ignored."""
        found = _BOUNDS.match(self._pattern, self._at)
        assert found is not None
        low, comma, high = found[1], found[2], found[3]
        least = int(low) if low else 0 if comma else -1
        most = int(high) if high else -1 if comma else least
        if 0 <= most < least:
            raise BadPattern("Invalid contents of {}")
        if max(least, most) > MAX_REPEATS:
            raise BadPattern(f"Maximum repetition in {{}} larger than {MAX_REPEATS}")
        is_empty = found.end() == self._at
        self._at = found.end()
        if self._at == len(self._pattern):
            raise BadPattern("Missing '}'")
        if is_empty or self._peek() != 125:
            raise BadPattern("Invalid contents of {}")
        self._at += 1
        return (1, 1) if least < 0 else (least, most)

    def _atom(self) -> _Node:
        if self._is_quoted:
            return self._quoted()
        byte = self._peek()
        if byte < 0 or byte == 124 or byte in _REPEATS or (byte == 41 and self._open):
            return _Node(_SEQUENCE)  # an empty expression, which may be repeated
        self._at += 1
        if byte == 40:  # (
            if self._peek() == 63:
                self._at += 1
                return self._extension()
            self._groups += 1
            self._open += 1
            return self._choice()
        if byte == 91:  # [
            return _one_of(self._bracket())
        if byte == 46:  # .
            return _one_of(self._dot)
        if byte == 94:  # ^
            return _assertion(_START)
        if byte == 36:  # $
            return _assertion(_END)
        if byte == 92:  # backslash
            return self._escape()
        return _one_of(self._folded(frozenset((byte,))))

    def _quoted(self) -> _Node:
        if self._pattern[self._at : self._at + 2] == b"\\E":
            self._at += 2
            self._is_quoted = False
            return self._atom()
        byte = max(self._peek(), 0)  # TRE reads the zero byte after the pattern
        self._at = min(self._at + 1, len(self._pattern))
        return _one_of(self._folded(frozenset((byte,))))

    def _extension(self) -> _Node:
        """`(?i)`, `(?i-n:...)` or `(?#...)`: its changes apply up to the end of the enclosing group."""
        before = self._nocase, self._dot
        turns_on = True
        while True:
            byte = self._peek()
            self._at += 1
            if byte == 105:  # i
                self._nocase = turns_on
            elif byte == 110:  # n
                self._dot = _ALL - {10} if turns_on else _ALL
            elif byte == 45:
                turns_on = False
            elif byte == 58:  # :
                self._open += 1
                break
            elif byte == 35:  # a comment
                end = self._pattern.find(b")", self._at)
                if end < 0:
                    raise BadPattern("Invalid regexp")
                self._at = end + 1
                break
            elif byte == 41:
                break
            elif byte not in (114, 85):  # r and U only select one of several matches
                raise BadPattern("Invalid regexp")
        node = self._choice()
        self._nocase, self._dot = before
        return node

    def _folded(self, accepted: frozenset[int]) -> frozenset[int]:
        """Add the other case of each letter if the pattern ignores case."""
        if not self._nocase:
            return accepted
        return accepted | {byte ^ 32 for byte in accepted if byte in _UPPER or byte in _LOWER}

    def _escape(self) -> _Node:
        byte = self._peek()
        if byte < 0:
            raise BadPattern("Trailing backslash")
        self._at += 1
        if byte in _CLASS_ESCAPES:
            return _one_of(_CLASS_ESCAPES[byte])
        if byte in _CHECK_ESCAPES:
            return _assertion(_CHECK_ESCAPES[byte])
        if byte in _BYTE_ESCAPES:
            return _one_of(frozenset((_BYTE_ESCAPES[byte],)))
        if byte == 81:  # Q
            self._is_quoted = True
            return self._quoted()
        if byte == 120:  # x
            return _one_of(self._folded(frozenset((self._hexadecimal(),))))
        if byte in _DIGITS:
            self._highest_reference = max(self._highest_reference, byte - 48)
            return _Node(_SEQUENCE)
        return _one_of(self._folded(frozenset((byte,))))

    def _hexadecimal(self) -> int:
        r"""The number after `\x`: two digits, or `{41}`.  A number that is no byte never matches."""
        in_braces = self._peek() == 123
        self._at += in_braces
        first = self._at
        while self._peek() in _NAMED_CLASSES[b"xdigit"] and self._at - first < (8 if in_braces else 2):
            self._at += 1
        number = int(self._pattern[first : self._at] or b"0", 16)
        if in_braces:
            if self._peek() != 125:
                raise BadPattern("Missing '}'")
            self._at += 1
        return number

    def _bracket(self) -> frozenset[int]:
        pattern = self._pattern
        inverted = self._peek() == 94
        if inverted:
            self._at += 1
        found: frozenset[int] = frozenset()
        first = self._at
        while True:
            byte = self._peek()
            if byte < 0:
                raise BadPattern("Missing ']'")
            if byte == 93 and self._at > first:
                self._at += 1
                return _ALL - found if inverted else found
            if self._peek(1) == 45 and self._peek(2) not in (93, -1):
                last = pattern[self._at + 2]
                self._at += 3
                if last < byte:
                    raise BadPattern("Invalid character range")
                found |= self._folded(frozenset(range(byte, last + 1)))
            elif byte == 91 and self._peek(1) in (46, 61):
                raise BadPattern("Unknown collating element")
            elif byte == 91 and self._peek(1) == 58:
                end = pattern.find(b":", self._at + 2)
                name = pattern[self._at + 2 : end] if end >= 0 else b""
                if name not in _NAMED_CLASSES:
                    raise BadPattern("Unknown character class name")
                found |= self._folded(_NAMED_CLASSES[name])
                self._at = min(end + 2, len(pattern))
            elif byte == 45 and self._peek(1) not in (93, -1) and self._at > first:
                raise BadPattern("Invalid character range")
            else:
                self._at += 1
                found |= self._folded(frozenset((byte,)))


def _one_of(accepted: frozenset[int]) -> _Node:
    node = _Node(_ONE_BYTE)
    node.accepted = accepted
    return node


def _assertion(check: int) -> _Node:
    node = _Node(_ASSERTION)
    node.check = check
    return node


def _holds(check: int, before: int, after: int) -> bool:
    """Whether an assertion holds between two neighbouring bytes."""
    if check == _START:
        return before == _EDGE
    if check == _END:
        return after == _EDGE
    if check == _WORD_START:
        return before != _WORD and after == _WORD
    if check == _WORD_END:
        return before == _WORD and after != _WORD
    # For TRE, both ends of the text are edges of a word, whatever byte is there.
    return (before == after != _EDGE) == (check == _NO_WORD_EDGE)


class Regex:
    """A compiled pattern.  Invalid ones raise `BadPattern`."""

    def __init__(self, pattern: bytes, nocase: bool = False) -> None:
        self._kinds: list[int] = []
        self._accepted: list[frozenset[int]] = []
        self._checks: list[int] = []
        self._first: list[int] = []
        self._second: list[int] = []
        match = self._state(_MATCH, -1, -1)
        self._entry: int = self._compile(_Parser(pattern, nocase).parse(), match)
        self._numbers: dict[frozenset[int], int] = {}
        self._sets: list[frozenset[int]] = []
        #: (number of a set, byte before, next byte or -1) -> next set; -1 where the text matches.
        self._steps: dict[int, int] = {}

    def _state(self, kind: int, first: int, second: int) -> int:
        if len(self._kinds) >= MAX_STATES:
            raise BadPattern("Out of memory")
        self._kinds.append(kind)
        self._accepted.append(frozenset())
        self._checks.append(0)
        self._first.append(first)
        self._second.append(second)
        return len(self._kinds) - 1

    def _compile(self, node: _Node, then: int) -> int:
        """Add the states of `node`, which continue at `then`; return the first."""
        if node.kind == _ONE_BYTE:
            state = self._state(_BYTES, then, -1)
            self._accepted[state] = node.accepted
            return state
        if node.kind == _ASSERTION:
            state = self._state(_CHECK, then, -1)
            self._checks[state] = node.check
            return state
        if node.kind == _SEQUENCE:
            for part in reversed(node.parts):
                then = self._compile(part, then)
            return then
        if node.kind == _CHOICE:
            entry = self._compile(node.parts[-1], then)
            for part in reversed(node.parts[:-1]):
                entry = self._state(_SPLIT, self._compile(part, then), entry)
            return entry
        inner = node.parts[0]
        if node.most < 0:
            loop = self._state(_SPLIT, -1, then)
            self._first[loop] = self._compile(inner, loop)
            then = loop
        else:
            end = then
            for _ in range(node.most - node.least):
                then = self._state(_SPLIT, self._compile(inner, then), end)
        for _ in range(node.least):
            then = self._compile(inner, then)
        return then

    def search(self, text: bytes) -> bool:
        """Whether the pattern matches anywhere in `text`."""
        current = self._number(frozenset((self._entry,)))
        before = _EDGE
        steps = self._steps
        for byte in text:
            key = (current * 3 + before) << 9 | byte
            following = steps.get(key, -2)
            if following == -2:
                if len(self._sets) > MAX_SETS:
                    kept = self._sets[current]
                    self._forget()
                    current = self._number(kept)
                    key = (current * 3 + before) << 9 | byte
                following = self._step(current, before, byte)
                steps[key] = following
            if following == -1:
                return True
            current = following
            before = _WORD if byte in _WORD_BYTES else _OTHER
        return self._step(current, before, -1) == -1

    def _forget(self) -> None:
        self._numbers.clear()
        self._sets.clear()
        self._steps.clear()

    def _number(self, states: frozenset[int]) -> int:
        number = self._numbers.get(states, -1)
        if number < 0:
            number = len(self._sets)
            self._numbers[states] = number
            self._sets.append(states)
        return number

    def _step(self, current: int, before: int, byte: int) -> int:
        """The set after `byte` (-1: end of the text); -1 if the pattern matches before it."""
        after = _EDGE if byte < 0 else _WORD if byte in _WORD_BYTES else _OTHER
        waiting = list(self._sets[current])
        seen = set(waiting)
        following: set[int] = {self._entry}  # a match may start at any position
        while waiting:
            state = waiting.pop()
            kind = self._kinds[state]
            if kind == _MATCH:
                return -1
            if kind == _BYTES:
                if byte in self._accepted[state]:
                    following.add(self._first[state])
                continue
            if kind == _CHECK and not _holds(self._checks[state], before, after):
                continue
            for place in (self._first[state], self._second[state]):
                if place >= 0 and place not in seen:
                    seen.add(place)
                    waiting.append(place)
        return self._number(frozenset(following))
