"""The syntax of regular expressions in ARGREP, on bytes; automaton.py matches them.

POSIX extended syntax, with the additions of Redis's library TRE: `|`, `( )`, `(?: )`, `.`, `[a-z[:digit:]]`,
`* + ? {2,5}` and their lazy forms, `^ $`, `\\w \\W \\s \\S \\d \\D`, `\\b \\B \\< \\>`, `\\t \\n \\r \\f \\a \\e`,
`\\x41`, `\\Q...\\E`, `(?i)`.  There are no back references.  The texts of errors are those of TRE.
"""

import re
from typing import Final

from miniredis.resp import automaton
from miniredis.resp.automaton import EDGE, EMPTY, END, START, WORD, Automaton, BadPattern, Fragment, assertion

CACHE_SIZE: Final = 2_000_000
MAX_REPEATS: Final = 255
DEEPEST: Final = 100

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
_CHECK_ESCAPES: Final[dict[int, Fragment]] = {
    ord("<"): assertion(lambda before, after: before != WORD and after == WORD),
    ord(">"): assertion(lambda before, after: before == WORD and after != WORD),
    # For TRE, both ends of the text are edges of a word, whatever byte is there.
    ord("b"): assertion(lambda before, after: EDGE in (before, after) or (before == WORD) != (after == WORD)),
    ord("B"): assertion(lambda before, after: EDGE not in (before, after) and (before == WORD) == (after == WORD)),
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

    def parse(self) -> Fragment:
        whole = self._choice()
        if self._open:
            raise BadPattern("Missing ')'")
        if self._highest_reference > self._groups:
            raise BadPattern("Invalid back reference")
        if self._highest_reference >= 0:
            raise BadPattern("backreferences are not supported")
        return whole

    def _peek(self, ahead: int = 0) -> int:
        at = self._at + ahead
        return self._pattern[at] if at < len(self._pattern) else -1

    def _choice(self) -> Fragment:
        """Alternatives up to the end of the group, with its parenthesis, or of the pattern."""
        self._depth += 1
        if self._depth > DEEPEST:
            raise BadPattern("Out of memory")
        parts = [self._sequence()]
        while self._peek() == 124 and not self._is_quoted:  # |
            self._at += 1
            parts.append(self._sequence())
        if self._peek() == 41 and not self._is_quoted:
            self._at += 1
        self._depth -= 1
        return automaton.choice(*parts)

    def _sequence(self) -> Fragment:
        parts: list[Fragment] = []
        while True:
            part = self._atom()
            while not self._is_quoted and self._peek() in _REPEATS:
                part = self._repeated(part)
            parts.append(part)
            byte = self._peek()
            if byte < 0 or (byte == 124 and not self._is_quoted):
                return automaton.sequence(*parts)
            if byte == 41 and self._open and not self._is_quoted:
                self._open -= 1
                return automaton.sequence(*parts)

    def _repeated(self, part: Fragment) -> Fragment:
        byte = self._peek()
        self._at += 1
        if byte == 123:  # {
            least, most = self._bounds()
        else:
            least = 1 if byte == 43 else 0
            most = 1 if byte == 63 else -1
        if self._peek() == 63:  # lazy repeats match the same texts, and only that counts here
            self._at += 1
        elif self._peek() in (42, 43):
            raise BadPattern("Invalid use of repetition operators")
        return automaton.repeat(part, least, most)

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

    def _atom(self) -> Fragment:
        if self._is_quoted:
            return self._quoted()
        byte = self._peek()
        if byte < 0 or byte == 124 or byte in _REPEATS or (byte == 41 and self._open):
            return EMPTY  # an empty expression, which may be repeated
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
            return START
        if byte == 36:  # $
            return END
        if byte == 92:  # backslash
            return self._escape()
        return _one_of(self._folded(frozenset((byte,))))

    def _quoted(self) -> Fragment:
        if self._pattern[self._at : self._at + 2] == b"\\E":
            self._at += 2
            self._is_quoted = False
            return self._atom()
        byte = max(self._peek(), 0)  # TRE reads the zero byte after the pattern
        self._at = min(self._at + 1, len(self._pattern))
        return _one_of(self._folded(frozenset((byte,))))

    def _extension(self) -> Fragment:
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
        part = self._choice()
        self._nocase, self._dot = before
        return part

    def _folded(self, accepted: frozenset[int]) -> frozenset[int]:
        """Add the other case of each letter if the pattern ignores case."""
        if not self._nocase:
            return accepted
        return accepted | {byte ^ 32 for byte in accepted if byte in _UPPER or byte in _LOWER}

    def _escape(self) -> Fragment:
        byte = self._peek()
        if byte < 0:
            raise BadPattern("Trailing backslash")
        self._at += 1
        if byte in _CLASS_ESCAPES:
            return _one_of(_CLASS_ESCAPES[byte])
        if byte in _CHECK_ESCAPES:
            return _CHECK_ESCAPES[byte]
        if byte in _BYTE_ESCAPES:
            return _one_of(frozenset((_BYTE_ESCAPES[byte],)))
        if byte == 81:  # Q
            self._is_quoted = True
            return self._quoted()
        if byte == 120:  # x
            return _one_of(self._folded(frozenset((self._hexadecimal(),))))
        if byte in _DIGITS:
            self._highest_reference = max(self._highest_reference, byte - 48)
            return EMPTY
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


def _one_of(accepted: frozenset[int]) -> Fragment:
    return automaton.symbol(accepted.__contains__)


class Regex(Automaton):
    """A compiled pattern.  Invalid ones raise `BadPattern`."""

    def __init__(self, pattern: bytes, nocase: bool = False) -> None:
        super().__init__(_Parser(pattern, nocase).parse(), _WORD_BYTES.__contains__, CACHE_SIZE)
