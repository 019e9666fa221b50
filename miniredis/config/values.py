"""Kinds of values: parsing, checking and showing them.

A kind converts words to a value and a value to text.  The error texts are those of redis-server 7.0.15, because clients
and operators read them.  Values are immutable (bool, int, bytes, tuples of these), so that a roll-back is an
assignment.

Kinds with their own syntax (save points, buffer limits and others) are in `structured.py`.
"""

from abc import ABC, abstractmethod
from collections.abc import Sequence
from typing import Final

from miniredis.resp.numbers import parse_double, parse_int64

INT_MAX: Final = 2147483647
INT_MIN: Final = -2147483648
UINT_MAX: Final = 4294967295
LONG_MAX: Final = 9223372036854775807
ULONG_MAX: Final = 18446744073709551615

NOT_YES_OR_NO: Final = b"argument must be 'yes' or 'no'"

_UNITS: Final = {
    b"": 1,
    b"b": 1,
    b"k": 1000,
    b"kb": 1024,
    b"m": 1000 * 1000,
    b"mb": 1024 * 1024,
    b"g": 1000 * 1000 * 1000,
    b"gb": 1024 * 1024 * 1024,
}


class Refused(Exception):
    """The value is not accepted; `reason` is Redis's text."""

    def __init__(self, reason: bytes) -> None:
        super().__init__(reason.decode("utf-8", "replace"))
        self.reason = reason


def parse_memory(text: bytes) -> int | None:
    """Parse `10`, `10k`, `10kb`, `1gb` and the like to bytes; None for other text.  At most 2**64 - 1."""
    digits = len(text)
    for at, byte in enumerate(text):
        if not 0x30 <= byte <= 0x39:
            digits = at
            break
    unit = _UNITS.get(text[digits:].lower())
    if unit is None:
        return None
    # No digits mean 0, and more than 20 are above any limit, so that int() never parses a long text.
    number = text[:digits].lstrip(b"0")
    if len(number) > 20:
        return ULONG_MAX
    return min(int(number or b"0") * unit, ULONG_MAX)


def between(low: int, high: int) -> bytes:
    """The error for a number out of range."""
    return b"argument must be between %d and %d inclusive" % (low, high)


class Kind(ABC):
    """A kind of value.

    `several`: any number of words; CONFIG SET and quoted words are split at single spaces.
    `adds_up`: repeated lines of a file form one value, starting from `nothing()`.
    `collects`: the same, or each line changes a part of the value; otherwise the last line counts.
    """

    several: bool = False
    adds_up: bool = False
    collects: bool = False

    def nothing(self) -> object:
        """The value before the first line of a file is added or changes a part of it."""
        return ()

    @abstractmethod
    def parse(self, words: list[bytes], current: object) -> object:
        """Parse `words`.  `current` is the present value, for kinds of which a part can be set."""

    @abstractmethod
    def render(self, value: object) -> bytes:
        """The value as CONFIG GET shows it."""

    def lines(self, value: object) -> list[list[bytes]]:
        """The words of the lines of a file that set this value."""
        return [[self.render(value)]]

    def lines_to_write(self, value: object, default: object, standing: list[list[bytes]]) -> list[list[bytes]]:
        """The lines for a file; those that only repeat `default` may be omitted unless they are in `standing`."""
        return self.lines(value)

    @abstractmethod
    def describe(self) -> str:
        """The syntax of a value, for --help and the reference."""


class OneWord(Kind):
    """A kind whose values are one word."""

    def parse(self, words: list[bytes], current: object) -> object:
        if len(words) != 1:
            raise Refused(b"wrong number of arguments")
        return self.parse_word(words[0])

    @abstractmethod
    def parse_word(self, word: bytes) -> object:
        """Parse the word."""


class Flag(OneWord):
    """yes or no.  The words of `also_yes` mean yes."""

    def __init__(self, also_yes: Sequence[bytes] = ()) -> None:
        self.also_yes = list(also_yes)

    def parse_word(self, word: bytes) -> object:
        lowered = word.lower()
        if lowered == b"yes" or lowered in self.also_yes:
            return True
        if lowered == b"no":
            return False
        raise Refused(NOT_YES_OR_NO)

    def render(self, value: object) -> bytes:
        return b"yes" if value else b"no"

    def describe(self) -> str:
        return "yes|no"


class Integer(OneWord):
    """A whole number within limits.  Numbers outside `clamp` are accepted and changed to its nearest limit."""

    def __init__(self, low: int, high: int, clamp: tuple[int, int] | None = None) -> None:
        self.low = low
        self.high = high
        self.clamp = clamp

    def parse_word(self, word: bytes) -> object:
        number = parse_int64(word)
        if number is None:
            raise Refused(b"argument couldn't be parsed into an integer")
        return self.bounded(number)

    def bounded(self, number: int) -> int:
        """`number` if it is within the limits, clamped."""
        if not self.low <= number <= self.high:
            raise Refused(between(self.low, self.high))
        if self.clamp is not None:
            return min(max(number, self.clamp[0]), self.clamp[1])
        return number

    def render(self, value: object) -> bytes:
        assert isinstance(value, int)
        return b"%d" % value

    def describe(self) -> str:
        low, high = self.clamp or (self.low, self.high)
        if high >= INT_MAX:
            return "number" if low <= INT_MIN else f"number>={low}"
        return f"{low}..{high}"


class Fraction(OneWord):
    """A number between 0 and 1, both excluded, stored as it was written."""

    def parse_word(self, word: bytes) -> object:
        number = parse_double(word)
        if number is None:
            raise Refused(b"argument couldn't be parsed into a number")
        if not 0 < number < 1:
            raise Refused(b"argument must be greater than 0 and less than 1")
        return word

    def render(self, value: object) -> bytes:
        assert isinstance(value, bytes)
        return value

    def describe(self) -> str:
        return "0<number<1"


class Distance(Fraction):
    """A number from 0 on, stored as it was written."""

    def parse_word(self, word: bytes) -> object:
        number = parse_double(word)
        if number is None or number < 0:
            raise Refused(b"argument must be a number that is not negative")
        return word

    def describe(self) -> str:
        return "number>=0"


class Octal(OneWord):
    """File permissions: digits 0 to 7, at most 777."""

    def parse_word(self, word: bytes) -> object:
        if len(word) > 22 or word.strip(b"01234567"):
            raise Refused(b"argument couldn't be parsed as an octal number")
        number = int(word or b"0", 8)
        if number > 0o777:
            raise Refused(b"argument must be between 0 and 777 inclusive")
        return number

    def render(self, value: object) -> bytes:
        assert isinstance(value, int)
        return b"%o" % value

    def describe(self) -> str:
        return "octal"


def with_unit(size: int) -> bytes:
    """A number of bytes with the largest unit that divides it, as in files."""
    for unit, bits in ((b"gb", 30), (b"mb", 20), (b"kb", 10)):
        if size > 0 and size % (1 << bits) == 0:
            return b"%d%b" % (size >> bits, unit)
    return b"%d" % size


class Memory(Integer):
    """A number of bytes with an optional unit.

    With `percent`, it may be a percentage of maxmemory, which is stored as a negative number.

    A lower limit below zero is for directives with a special negative value.
    """

    def __init__(self, low: int, high: int, percent: bool = False, clamp: tuple[int, int] | None = None) -> None:
        super().__init__(low, high, clamp)
        self.percent = percent

    def parse_word(self, word: bytes) -> object:
        if self.percent and len(word) > 1 and word.endswith(b"%"):
            share = parse_int64(word[:-1])
            if share is not None and share >= 0:
                if share > 100:
                    raise Refused(b"percentage argument must be less or equal to 100")
                return -share
        number = parse_int64(word) if self.low < 0 else None
        if number is None:
            number = parse_memory(word)
        if number is None:
            if self.percent:
                raise Refused(b"argument must be a memory or percent value")
            raise Refused(b"argument must be a memory value")
        return self.bounded(number)

    def render(self, value: object) -> bytes:
        assert isinstance(value, int)
        if self.percent and value < 0:
            return b"%d%%" % -value
        return b"%d" % value

    def lines(self, value: object) -> list[list[bytes]]:
        assert isinstance(value, int)
        return [[self.render(value) if value < 0 else with_unit(value)]]

    def describe(self) -> str:
        return "bytes|percent" if self.percent else "bytes"


class Choice(OneWord):
    """One of a set of names.  `also` maps accepted aliases to names.

    `form` describes the names where they are too many for a line.
    """

    def __init__(self, names: Sequence[bytes], also: dict[bytes, bytes] | None = None, form: str = "") -> None:
        self.names = list(names)
        self.also = also or {}
        self.form = form

    def parse_word(self, word: bytes) -> object:
        lowered = word.lower()
        if lowered in self.names:
            return lowered
        if lowered in self.also:
            return self.also[lowered]
        raise Refused(self.refusal())

    def refusal(self) -> bytes:
        """The error that lists the valid names."""
        return b"argument(s) must be one of the following: " + b", ".join(self.names)

    def render(self, value: object) -> bytes:
        assert isinstance(value, bytes)
        return value

    def describe(self) -> str:
        return self.form or "|".join(name.decode() for name in self.names)


class FlagOr(Choice):
    """yes, no, or a third value that Valkey adds.  The error is that of Redis."""

    def __init__(self, third: bytes) -> None:
        super().__init__([b"yes", b"no", third])

    def refusal(self) -> bytes:
        return NOT_YES_OR_NO


class Text(OneWord):
    """Any text.  `no_slash` excludes paths and says what the text names; `needed` excludes an empty text."""

    def __init__(self, form: str = "text", no_slash: bytes = b"", needed: bytes = b"") -> None:
        self.form = form
        self.no_slash = no_slash
        self.needed = needed

    def parse_word(self, word: bytes) -> object:
        if self.needed and not word:
            raise Refused(self.needed)
        if self.no_slash and b"/" in word:
            raise Refused(self.no_slash)
        return word

    def render(self, value: object) -> bytes:
        assert isinstance(value, bytes)
        return value

    def describe(self) -> str:
        return self.form


class Words(Kind):
    """Any number of words, or at most `most`."""

    several = True

    def __init__(self, form: str, most: int = INT_MAX, too_many: bytes = b"") -> None:
        self.form = form
        self.most = most
        self.too_many = too_many

    def parse(self, words: list[bytes], current: object) -> object:
        if len(words) > self.most:
            raise Refused(self.too_many)
        # `bind ""` means no address; an empty address would mean all of them to a socket.
        return tuple([word for word in words if word])

    def render(self, value: object) -> bytes:
        assert isinstance(value, tuple)
        return b" ".join(value)

    def lines(self, value: object) -> list[list[bytes]]:
        assert isinstance(value, tuple)
        return [list(value) or [b""]]

    def describe(self) -> str:
        return self.form


class Lines(Kind):
    """Lines that can be given only in a file or on the command line, each with all its words."""

    several = True
    adds_up = True
    collects = True

    def __init__(self, form: str, fewest: int, most: int = INT_MAX) -> None:
        self.form = form
        self.fewest = fewest
        self.most = most

    def parse(self, words: list[bytes], current: object) -> object:
        if not self.fewest <= len(words) <= self.most:
            raise Refused(b"Bad directive or wrong number of arguments")
        assert isinstance(current, tuple)
        return (*current, tuple(words))

    def render(self, value: object) -> bytes:
        assert isinstance(value, tuple)
        return b"; ".join(b" ".join(words) for words in value)

    def lines(self, value: object) -> list[list[bytes]]:
        assert isinstance(value, tuple)
        return [list(words) for words in value]

    def describe(self) -> str:
        return self.form
