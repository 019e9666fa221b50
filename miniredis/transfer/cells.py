"""Gives the cells of a CSV file their types.  A column has one type, which follows from all of its cells."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Final

from miniredis.transfer.report import TransferError, shown

#: What people write for "no value"; it means that only in a column of numbers, truth values or vectors.
NO_VALUE: Final = frozenset(
    {"-", "--", "\u2013", "\u2014", "n/a", "na", "nan", "null", "none", "\\n", "#n/a", "#div/0!", "#value!", "#ref!"}
)
#: A column has numbers if at least this share of its values are, or all of several but one.
MIN_SHARE_OF_NUMBERS: Final = 0.9
#: Longer integers do not fit 64 bits, and are names rather than amounts.
MAX_DIGITS: Final = 18
MAX_NUMBER_LENGTH: Final = 60


class Number(str):
    """A number in JSON's syntax, with the digits that the file had."""


def _number_pattern(decimal: str, group: str) -> re.Pattern[str]:
    """No leading zero and no plus sign: postal codes and telephone numbers are texts."""
    whole = rf"0|[1-9]\d{{0,{MAX_DIGITS}}}|[1-9]\d{{0,2}}(?:[{group} '\u2019\u00a0\u202f]\d{{3}}){{1,5}}"
    return re.compile(rf"([-\u2212]?)({whole}|(?=[{decimal}]))(?:[{decimal}](\d+))?([eE][+-]?\d{{1,2}})?", re.ASCII)


#: By the decimal mark.
_NUMBERS: Final = {".": _number_pattern(".", ","), ",": _number_pattern(",", ".")}
_FULL_WIDTH: Final = {code + 0xFEE0: code for code in range(ord("!"), ord(":"))}
_UNIT: Final = re.compile(r"\s*([$\u00a3\u00a5\u20ac\u20b9%]|\b(?:USD|EUR|GBP|CHF)\b)\s*")
#: How accountants write a negative number.
_NEGATIVE: Final = re.compile(r"\((.+)\)|(.+)-")


def _bare_number(cell: str) -> tuple[str, str]:
    """A cell that may be a number, with ASCII digits and a leading minus, and its currency or percent sign."""
    if cell.isdigit() and cell.isascii():
        return cell, ""
    text = cell.translate(_FULL_WIDTH)
    unit = _UNIT.search(text)
    if unit and not (text[: unit.start()].strip("-(") and text[unit.end() :].strip("-)")):
        text = text[: unit.start()] + text[unit.end() :]
    negative = _NEGATIVE.fullmatch(text)
    return "-" + (negative[1] or negative[2]) if negative else text, unit[1] if unit else ""


def parse_number(cell: str, mark: str) -> Number | None:
    return _number(_bare_number(cell)[0], mark)


def _number(text: str, mark: str) -> Number | None:
    found = _NUMBERS[mark].fullmatch(text)
    if found is None:
        return None
    sign, whole, fraction, exponent = found.groups()
    digits = whole if whole.isdigit() else re.sub(r"\D", "", whole) or "0"
    if not fraction and not exponent and abs(int(digits)) >> 63:
        return None
    return Number(("-" if sign else "") + digits + (f".{fraction}" if fraction else "") + (exponent or ""))


def _parse_list(cell: str) -> list[object] | None:
    if not (cell.startswith("[") and cell.endswith("]")):
        return None
    try:
        found = json.loads(cell, parse_float=Number, parse_int=Number)
    except (ValueError, RecursionError):
        return None
    return found if isinstance(found, list) and all(isinstance(each, str) for each in found) else None


@dataclass
class _Column:
    values: int = 0
    truths: int = 0
    lists: int = 0
    #: By the decimal mark: how many cells are numbers with it.
    numbers: dict[str, int] = field(default_factory=lambda: {".": 0, ",": 0})
    has_codes: bool = False
    units: set[str] = field(default_factory=set)
    #: The line and text of the first cell that is a different number with each mark, such as 1,234.
    ambiguous: tuple[int, str] | None = None

    def add(self, line: int, cell: str) -> None:
        if cell.lower() in NO_VALUE:
            return
        self.values += 1
        text, unit = _bare_number(cell) if len(cell) < MAX_NUMBER_LENGTH else ("", "")
        by_point, by_comma = _number(text, "."), _number(text, ",")
        if unit and (by_point or by_comma):
            self.units.add(unit)
        self.numbers["."] += by_point is not None
        self.numbers[","] += by_comma is not None
        if by_point is None and by_comma is None:
            self.truths += cell.lower() in ("true", "false")
            self.lists += _parse_list(cell) is not None
            self.has_codes = self.has_codes or cell.lstrip("+").isdigit()
        elif by_point and by_comma and by_point != by_comma and self.ambiguous is None:
            self.ambiguous = line, cell

    def is_numeric(self) -> bool:
        """Amounts in several currencies stay texts."""
        numbers = max(self.numbers.values())
        are_most = numbers >= MIN_SHARE_OF_NUMBERS * self.values > 0 or numbers == self.values - 1 >= 3
        return are_most and not self.has_codes and len(self.units) <= 1

    def evident_mark(self) -> str | None:
        by_point, by_comma = self.numbers["."], self.numbers[","]
        return None if by_point == by_comma else "." if by_point > by_comma else ","


class CellTypes:
    """Learns the types of the columns from all records.  `mark` is the decimal mark if the user named it."""

    def __init__(self, records: Iterable[tuple[int, dict[str, str]]], delimiter: str, mark: str | None) -> None:
        columns: dict[str, _Column] = {}
        for line, cells in records:
            for name, cell in cells.items():
                (columns.get(name) or columns.setdefault(name, _Column())).add(line, cell)
        self._truths = {name for name, column in columns.items() if column.truths == column.values > 0}
        self._lists = {name for name, column in columns.items() if column.lists == column.values > 0}
        numeric = {name: column for name, column in columns.items() if column.is_numeric()}
        evident = {column.evident_mark() for column in numeric.values()} - {None}
        #: The sign that the numbers of a column lose.
        self.units = {name: unit for name, column in numeric.items() for unit in column.units}
        #: The decimal mark of each column of numbers.
        self.marks: dict[str, str] = {}
        for name, column in numeric.items():
            chosen = column.evident_mark()
            if chosen is None and column.ambiguous is not None:
                chosen = mark or (next(iter(evident)) if len(evident) == 1 else None)
            if chosen is None and column.ambiguous is not None:
                line, cell = column.ambiguous
                if "," in cell or delimiter == ";":
                    raise TransferError(
                        f"line {line}: {shown(cell)} in the column {shown(name)} is {parse_number(cell, '.')} or"
                        f" {parse_number(cell, ',')}; choose with --decimal point or --decimal comma"
                    )
            self.marks[name] = chosen or "."

    def typed(self, cells: dict[str, str]) -> dict[str, object]:
        """The values of a record.  A stray text in a column of numbers stays a text."""
        record: dict[str, object] = {}
        for name, cell in cells.items():
            if name not in self.marks and name not in self._truths and name not in self._lists:
                record[name] = cell
            elif cell.lower() in NO_VALUE:
                continue
            elif name in self.marks:
                record[name] = parse_number(cell, self.marks[name]) or cell
            else:
                record[name] = cell.lower() == "true" if name in self._truths else _parse_list(cell)
        return record
