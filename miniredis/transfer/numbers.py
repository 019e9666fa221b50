"""Reads a cell as a number in the forms that spreadsheets show: `1.049,00`, `$1,234.50`, `(7.00)`, `12 %`."""

import re
from collections.abc import Sequence
from typing import Final, NamedTuple

from miniredis.transfer.records import Number

MARKS: Final = (".", ",")
MARK_NAMES: Final = {"point": ".", "comma": ","}
MAX_LENGTH: Final = 400
_FULL_WIDTH: Final = {code + 0xFEE0: code for code in range(ord("!"), ord(":"))}
_UNIT: Final = re.compile(r"\s*([$\u00a3\u00a5\u20ac\u20b9%]|\b(?:USD|EUR|GBP|CHF)\b)\s*")
_ACCOUNTING: Final = re.compile(r"\((.+)\)|(.+)-")
_PAIR: Final = re.compile(r"[1-9]\d*,[1-9]\d*")
#: Two answers to a question with several choices.
_CHOICES: Final = frozenset(f"{one},{other}" for other in range(21) for one in range(1, other))
_VERSION: Final = re.compile(r"\d{1,2}\.[1-4]?\d")
_LAST_ZERO: Final = re.compile(r"\d+\.\d+0")
_VERSION_NAME: Final = re.compile(r"(?<![a-z])(version|ver|release|revision|firmware|section|chapter)s?$")
_AMOUNT_NAME: Final = re.compile(
    r"(?<![a-z])(price|preis|prix|precio|cost|fee|amount|betrag|total"
    r"|weight|gewicht|height|length|hours|rate|temperature)(?![a-z])"
)
#: A number with thousands separators or a decimal comma, within a text.
_NUMBER_WITH_COMMA: Final = re.compile(
    r"(?<![\w.,:/])(\d{1,3}(,\d{3})+(?!\d)|(\d+|\d{1,3}(\.\d{3})+),\d\d?(?![\d,.:/]))"
)
_INTEGERS: Final = re.compile(r"(?!\d\d?(,\d{3})+$)(0|[1-9]\d*)(,(0|[1-9]\d*))*")
#: What no amount and no range of amounts has: a leading zero, a hyphen on both sides, or one after a letter.
_CODE: Final = re.compile(r"(?<![\d.,:/])0\d|\d-\d+(,\d+)+-\d|[^\W\d]-\d+,\d")


def _pattern(mark: str, other: str) -> re.Pattern[str]:
    grouped = rf"[1-9]\d{{0,2}}(?P<group>[{other} '\u2019\u00a0\u202f])\d{{3}}(?:(?P=group)\d{{3}}){{0,4}}"
    return re.compile(
        rf"(?P<sign>[-+\u2212]?)(?P<whole>\d+|{grouped}|(?=[{mark}]))(?:[{mark}](?P<fraction>\d+))?"
        r"(?P<exponent>[eE][+-]?\d{1,3})?",
        re.ASCII,
    )


_PATTERNS: Final = {".": _pattern(".", ","), ",": _pattern(",", ".")}


class Reading(NamedTuple):
    """A cell as a number, and what it took to read it so."""

    number: Number
    #: The thousands separator, and the groups of digits.
    separator: str
    groups: list[str]
    has_fraction: bool
    #: A currency or percent sign.
    unit: str
    #: Whether it is negative by brackets or a minus at its end.
    is_accounting: bool
    #: Whether it is written as postal codes, telephone numbers and hashes are: 007, +4930, 12E3, more than 64 bits.
    is_code: bool

    def proves_grouping(self) -> bool:
        """Whether its separators cannot be those of a list, an address or a version, nor a decimal mark."""
        if self.has_fraction or self.separator in "'\u2019\u00a0\u202f":
            return bool(self.separator)
        if len(self.groups) > 2 and self.separator == "," and any(each[0] == "0" for each in self.groups):
            return True
        return bool(self.unit) and (len(self.groups) > 2 or self.separator == " " or self.unit + self.separator == "$,")

    def may_be_list(self) -> bool:
        """Such as 101,102,103, 612 345 678 or 10.100.200.123, whichever decimal mark the file has."""
        is_address = self.separator == "." and len(self.groups) == 4
        return len(self.groups) > 2 and (is_address or len(self.groups[0]) == 3)


def read_number(cell: str, mark: str) -> Reading | None:
    """`mark` is the decimal mark."""
    if len(cell) > MAX_LENGTH:
        return None
    text = cell if cell.isascii() else cell.translate(_FULL_WIDTH)
    unit = _UNIT.search(text)
    if unit and not (text[: unit.start()].strip("-(") and text[unit.end() :].strip("-)")):
        text = text[: unit.start()] + text[unit.end() :]
    accounting = _ACCOUNTING.fullmatch(text)
    found = _PATTERNS[mark].fullmatch("-" + (accounting[1] or accounting[2]) if accounting else text)
    if found is None:
        return None
    sign, whole, separator, fraction, exponent = found.groups("")
    groups = whole.split(separator) if separator else [whole]
    digits = "".join(groups).lstrip("0") or "0"
    is_code = sign == "+" or (len(whole) > 1 and whole[0] == "0")
    if not fraction:
        is_code = is_code or exponent[1:2].isdigit() or int(digits) >= 1 << 63
    number = ("-" if sign.strip("+") else "") + digits + (f".{fraction}" if fraction else "") + exponent
    return Reading(
        Number(number), separator, groups, bool(fraction), unit[1] if unit else "", bool(accounting), is_code
    )


def are_commas_in_numbers(texts: Sequence[str]) -> bool:
    """Whether all commas belong to numbers, as in `$25,000 - $49,999` and `1,5 l`, but not in `101,102` or `1,2`."""
    if all(map(_INTEGERS.fullmatch, texts)):
        return False
    return not any("," in _NUMBER_WITH_COMMA.sub("", each) for each in texts)


def are_lists_of_codes(with_commas: Sequence[str], texts: Sequence[str]) -> bool:
    """Whether commas between digits part codes after all, as in `06,07` and `1-101,2-205`.  `texts` has all cells."""
    if any(map(_CODE.search, [*with_commas, *texts])):
        return True
    parts = {part for each in with_commas for part in each.split(",")}
    return not any(" " in each for each in parts) and len(parts.intersection(texts)) * 2 > len(parts)


class Lookalikes:
    """Finds out whether the fractions of a column may be lists such as 1,2 or versions such as 3.10."""

    def __init__(self, name: str) -> None:
        words = re.sub(r"(?<=[a-z])(?=[A-Z])", " ", name).lower()
        #: Whether this holds for all cells with a comma.
        self.are_pairs = self.are_choices = True
        self._is_named = _VERSION_NAME.search(words) is not None
        self.is_amount = not self._is_named and _AMOUNT_NAME.search(words) is not None
        self._are_versions = True
        self._has_one_decimal = False
        self._last_zero: tuple[int, str] | None = None

    def add(self, lines: Sequence[int], cells: Sequence[str], joined: str) -> None:
        if self.are_pairs and "," in joined:
            pairs = {cell for cell in cells if "," in cell}
            self.are_pairs = all(map(_PAIR.fullmatch, pairs))
            self.are_choices &= pairs <= _CHOICES
        if self._are_versions and "." in joined:
            dotted = [each for each in zip(lines, cells, strict=True) if "." in each[1]]
            self._are_versions = self._is_named or all(_VERSION.fullmatch(cell) for _, cell in dotted)
            self._has_one_decimal |= any(cell[-2:-1] == "." for _, cell in dotted)
            self._last_zero = self._last_zero or next((each for each in dotted if _LAST_ZERO.fullmatch(each[1])), None)

    def version(self) -> tuple[int, str] | None:
        """A cell whose last zero matters, with its line.  Programs pad all amounts with zeros, or none."""
        return self._last_zero if self._are_versions and (self._is_named or self._has_one_decimal) else None
