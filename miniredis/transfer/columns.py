"""Gives each column one type, and converts its cells.

The user's option decides first, then the schema of an existing index, then a guess.  A guess converts a column only if
every cell fits and has no other ordinary reading.  Otherwise the text stays; but where a cell is one of two numbers,
such as 1,234, the import stops, since it would be searched as a wrong one even if it stayed.

A cell that is a `Number` or a `Text` has its type from the file.  It is not guessed at, and says nothing about others.
"""

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from enum import Enum
from typing import Any, Final, NamedTuple

from miniredis.transfer.numbers import MARKS, Lookalikes, Reading, read_number
from miniredis.transfer.records import ListCell, Number, Text, is_too_deep, parse_json
from miniredis.transfer.report import Notes, TransferError, as_option, shown, type_option

#: What people write for "no value"; it means that only in a column that is converted.
NO_VALUE: Final = frozenset(
    {"-", "--", "\u2013", "\u2014", "n/a", "na", "nan", "null", "none", "\\n", "#n/a", "#div/0!", "#value!", "#ref!"}
)
TRUTHS: Final = {"true": True, "false": False}
#: These are truth values only if the user says so.
NAMED_TRUTHS: Final = TRUTHS | {"yes": True, "no": False, "y": True, "n": False, "t": True, "f": False}
#: With more different cells that are no numbers, a column is plainly text, and the user is not told why.
MAX_STRAYS: Final = 3
_PLAIN: Final = r"-?(?:[1-9]\d{0,17}+|0|[1-8]\d{18})(?:[%s]\d++)?+"
#: Cells, each followed by a line feed, that are empty or have nothing but digits and this decimal mark.
_ALL_PLAIN: Final = {mark: re.compile(rf"(?:(?:{_PLAIN % mark})?\n)*+", re.ASCII) for mark in MARKS}
#: Among those: one that is another number with the other mark, and one that is none.
_TELLING: Final = (
    re.compile(r"^-?[1-9]\d{0,2}[.,]\d{3}$", re.MULTILINE),
    re.compile(r"^-?(?:(?:0|\d{4,})[.,]\d+|\d+[.,](?:\d\d?|\d{4,}))$", re.MULTILINE),
)
_PADDED: Final = re.compile(r"^-?\d+\.\d+0$", re.MULTILINE)


class Type(Enum):
    """The first four keep the text, and differ in the index."""

    TEXT = "text"
    TAG = "tag"
    #: One tag, also if it has commas.
    EXACT = "exact"
    GEO = "geo"
    NUMBER = "number"
    BOOLEAN = "boolean"
    JSON = "json"
    VECTOR = "vector"


TYPE_NAMES: Final = {each.value: each for each in Type} | {"numeric": Type.NUMBER}
KEPT: Final = (Type.TEXT, Type.TAG, Type.EXACT, Type.GEO)
#: A cell with its line.
type Cell = tuple[int, str]


class Wish(NamedTuple):
    """The type that an option or an index asks for.  A cell that does not fit an option stops the import."""

    type: Type
    is_option: bool = False
    #: Whether the option is an entry of a schema file, which may have more columns than the records.
    is_from_file: bool = False
    #: The decimal mark of this column, if that is given.
    mark: str = ""
    #: --mostly-numbers: a cell that is no number stays text, and does not stop the import.
    allows_texts: bool = False

    def option(self) -> str:
        return "--mostly-numbers" if self.allows_texts else "--type"


def _is_plain(joined: str, count: int, mark: str) -> bool:
    return _ALL_PLAIN[mark].fullmatch(joined) is not None and joined.count("\n") == count


def _without_blanks(cells: Sequence[str]) -> Sequence[str]:
    """The same object if no cell has blanks around it, as the quoted amounts of a spreadsheet have."""
    stripped = [*map(str.strip, cells)]
    if stripped == [*cells]:
        return cells
    return [type(cell)(text) if text else "" for cell, text in zip(cells, stripped, strict=True)]


def _convert(cell: str, type_: Type) -> Any:
    """The value of a cell that is no number.  Raises ValueError."""
    if type_ is Type.BOOLEAN:
        truth = {**NAMED_TRUTHS, "1": True, "0": False}.get(cell.lower())
        if truth is None:
            raise ValueError(cell)
        return truth
    is_bare = type_ is Type.VECTOR and not cell.startswith("[")
    try:
        value = parse_json("[" + re.sub(r"[\s,;]+", ",", cell) + "]" if is_bare else cell)
    except RecursionError:
        raise ValueError(cell) from None
    if is_too_deep(value, cell):
        raise ValueError(cell)
    if type_ is Type.VECTOR and not (isinstance(value, list) and set(map(type, value)) == {Number}):
        raise ValueError(cell)
    if isinstance(value, list):
        value = ListCell(value)
        value.text = cell
    return value


@dataclass
class _Readings:
    """What the cells of a column are as numbers with one decimal mark.  Of each kind, the first cell is kept."""

    #: Cells that are no such number.
    strays: dict[str, int] = field(default_factory=dict)
    units: set[str] = field(default_factory=set)
    bare: Cell | None = None
    fraction: Cell | None = None
    grouped: Cell | None = None
    listed: Cell | None = None
    accounting: Cell | None = None
    is_grouping_proven: bool = False
    #: Whether a cell is read as a number that is written differently.
    has_changes: bool = False

    def add(self, line: int, cell: str, reading: Reading | None) -> None:
        if reading is None:
            if len(self.strays) <= MAX_STRAYS:
                self.strays.setdefault(cell, line)
            return
        place = line, cell
        self.has_changes = self.has_changes or reading.number != cell
        if reading.unit:
            self.units.add(reading.unit)
        elif reading.number != "0":
            self.bare = self.bare or place
        if reading.has_fraction:
            self.fraction = self.fraction or place
        if reading.is_accounting:
            self.accounting = self.accounting or place
        if reading.separator:
            self.grouped = self.grouped or place
            self.listed = self.listed or (place if reading.may_be_list() else None)
            self.is_grouping_proven = self.is_grouping_proven or reading.proves_grouping()

    def stray(self) -> Cell | None:
        return next(((line, cell) for cell, line in self.strays.items()), None)

    def doubt(self, is_mark_known: bool) -> Cell | None:
        """A cell that fits, but has another ordinary reading."""
        if not self.is_grouping_proven and (doubted := self.listed if is_mark_known else self.grouped):
            return doubted
        if self.accounting and not self.units and not self.fraction:
            return self.accounting  # (1999), 2019-
        return self.bare if "%" in self.units else None


class Survey:
    """Collects what the cells of one column can be.  `guesses` has the types beside numbers that may be guessed."""

    def __init__(self, name: str, wish: Wish | None, guesses: Iterable[Type]) -> None:
        self.name = name
        self.wish = wish
        #: The types that all cells have fitted.
        self.fitting = set(guesses) if wish is None else {wish.type} - {Type.NUMBER, *KEPT}
        self.may_be_numbers = wish is None or wish.type is Type.NUMBER
        self.readings = {mark: _Readings() for mark in MARKS}
        #: The first cell that is a different number with each mark.
        self.ambiguous: Cell | None = None
        self.has_values = self.has_no_value_marks = self.has_blanks = False
        self.numbers = 0
        self.lookalikes = Lookalikes(name)
        #: The first cell that is declared to be text.
        self._declared: Cell | None = None

    def _untyped(self, lines: Sequence[int], cells: Sequence[str]) -> Sequence[str]:
        """Note the typed cells, and return the column without those that are numbers."""
        if set(map(type, cells)) == {str}:
            return cells
        for line, cell in zip(lines, cells, strict=True):
            if type(cell) is Number:
                self.has_values = True
                self.numbers += 1
                self.fitting = {each for each in self.fitting if self._fits(line, cell, each)}
                for each in self.readings.values() if cell != "0" else ():
                    each.bare = each.bare or (line, cell)
            elif type(cell) is Text and self.wish is None and cell.lower() not in NO_VALUE:
                self._declared = self._declared or (line, cell)
                self.fitting.clear()
        return ["" if type(cell) is Number else cell for cell in cells]

    def add(self, lines: Sequence[int], cells: Sequence[str]) -> None:
        if not self.may_be_numbers and not self.fitting:
            return
        if self.may_be_numbers and (stripped := _without_blanks(cells)) is not cells:
            cells, self.has_blanks = stripped, True
            self.fitting.clear()
        cells = self._untyped(lines, cells)
        joined = "\n".join(cells) + "\n"
        self.lookalikes.add(lines, cells, joined)
        if self.may_be_numbers and any(_is_plain(joined, len(cells), mark) for mark in MARKS):
            # Three cells tell as much as all.
            found = (pattern.search(joined) for pattern in _TELLING if "." in joined or "," in joined)
            telling = {next(filter(None, cells), ""), *(each[0] for each in found if each)}
            distinct = {cells[at]: lines[at] for at in sorted(map(cells.index, telling))}
            self.numbers += len(cells) - cells.count("") - len(telling - {""})
        else:
            distinct = {}
            for line, cell in zip(lines, cells, strict=True):
                distinct.setdefault(cell, line)
        for cell, line in distinct.items():
            if cell.lower() in NO_VALUE:
                self.has_no_value_marks = True
            elif cell and (self.may_be_numbers or self.fitting):
                self.has_values = True
                self.fitting = {each for each in self.fitting if self._fits(line, cell, each)}
                if self.may_be_numbers:
                    self._add_number(line, cell)

    def _fits(self, line: int, cell: str, type_: Type) -> bool:
        if self.wish is None and not (cell.lower() in TRUTHS if type_ is Type.BOOLEAN else cell.startswith("[")):
            return False
        try:
            _convert(cell, type_)
        except ValueError:
            if self.wish is not None and self.wish.is_option:
                raise self._misfit((line, cell)) from None
            return self.wish is not None
        return True

    def _misfit(self, cell: Cell) -> TransferError:
        assert self.wish is not None
        if self.wish.is_from_file:
            entry = self.wish.type.value + (f" with the decimal mark {self.wish.mark!r}" if self.wish.mark else "")
            return TransferError(f"{self._where(cell)} does not fit its type in the schema file: {entry}")
        return TransferError(f"{self._where(cell)} does not fit {type_option(self.name, self.wish.type.value)}")

    def _where(self, cell: Cell) -> str:
        return f"line {cell[0]}: {shown(cell[1])} in the column {shown(self.name)}"

    def _add_number(self, line: int, cell: str) -> None:
        both = [read_number(cell, mark) for mark in MARKS]
        by_point, by_comma = (None if each and each.is_code and not self.wish else each for each in both)
        self.readings["."].add(line, cell, by_point)
        self.readings[","].add(line, cell, by_comma)
        self.numbers += bool(by_point or by_comma)
        if by_point and by_comma and by_point.number != by_comma.number:
            self.ambiguous = self.ambiguous or (line, cell)
        if self.wish is None and all(len(each.strays) > MAX_STRAYS for each in self.readings.values()):
            self.may_be_numbers = False

    def marks(self) -> list[str]:
        """The decimal marks with which the fewest cells are no numbers."""
        fewest = min(len(each.strays) for each in self.readings.values())
        return [mark for mark, each in self.readings.items() if len(each.strays) == fewest]

    def is_numeric(self) -> bool:
        if not self.may_be_numbers or not self.has_values:
            return False
        return self.wish is not None or not self.readings[self.marks()[0]].strays

    def changes_cells(self) -> bool:
        """Whether a guess may convert a cell, or stop at one."""
        if not self.is_numeric():
            return bool(self.fitting) and self.has_values and self.has_no_value_marks
        return self.has_no_value_marks or self.has_blanks or self.readings[self.marks()[0]].has_changes

    def conversion(self, file: FileMarks, notes: Notes) -> Conversion | None:
        """None if the text stays.  Raises TransferError if the user must decide."""
        if self.fitting and self.has_values:
            return Conversion(self.name, self.fitting.pop())
        if not self.is_numeric():
            stray = self.readings[self.marks()[0]].stray()
            if stray and self.may_be_numbers and self.numbers > MAX_STRAYS:
                option = as_option("--mostly-numbers", self.name)
                self._keep(stray, f"is not a number; {option} converts the other cells", notes)
            return None
        if self._declared:
            self._keep(self._declared, f"is formatted as text; {type_option(self.name, 'number')} converts it", notes)
            return None
        try:
            mark = self._mark(file, notes)
        except TransferError as question:
            if not self.has_blanks or (self.wish is not None and self.wish.is_option):
                raise
            notes.add(f"{shown(self.name)} stays text: {question}.")
            return None
        readings = self.readings[mark]
        stray = readings.stray()
        if self.wish is not None:
            if stray and self.wish.is_option and not self.wish.allows_texts:
                raise self._misfit(stray)
            if not readings.strays or len(readings.units) <= 1:
                return Conversion(self.name, Type.NUMBER, mark, not self.wish.is_option, self.has_blanks)
        if stray:
            self._keep(stray, "has another decimal mark than --decimal names", notes)
        elif len(readings.units) > 1:
            notes.add(f"{shown(self.name)} stays text: it has the units {', '.join(sorted(readings.units))}.")
        elif doubt := readings.doubt(mark in (file.option, file.proven)) or self._lookalike(mark, file):
            self._keep(
                doubt, f"may be something else than a number; {type_option(self.name, 'number')} converts it", notes
            )
        else:
            return Conversion(self.name, Type.NUMBER, mark, has_blanks=self.has_blanks)
        return None

    def _lookalike(self, mark: str, file: FileMarks) -> Cell | None:
        """A fraction that may be a version or a list."""
        if self.lookalikes.is_amount:
            return None
        if mark == ".":
            return self.lookalikes.version()
        if file.option or file.has_sure_commas or not self.lookalikes.are_pairs:
            return None
        has_points = "." in file.evident
        if file.has_semicolons:
            is_list = has_points and self.lookalikes.are_choices
        else:
            is_list = has_points or not file.has_likely_commas
        return self.readings[mark].fraction if is_list else None

    def _keep(self, cell: Cell, reason: str, notes: Notes) -> None:
        notes.add(f"{shown(self.name)} stays text: {shown(cell[1])} in line {cell[0]} {reason}.")

    def _mark(self, file: FileMarks, notes: Notes) -> str:
        marks = self.marks()
        if file.option:
            # 0.5 and 12.25 are what they are in any file.
            is_plain = marks == ["."] and not self.readings["."].has_changes and not self.ambiguous
            return "." if is_plain else file.option
        if self.wish is not None and self.wish.mark:
            return self.wish.mark
        if self.ambiguous is None:
            return marks[0]
        for mark in marks:
            # Another cell shows that the thousands are meant, or no cell is multiplied by a thousand.
            is_harmless = not self.readings[mark].grouped and (len(marks) == 1 or file.evident == {mark})
            if self.readings[mark].is_grouping_proven or is_harmless:
                return mark
        if len(marks) == 1 and self.readings[marks[0]].fraction is None:
            return marks[0]
        if file.proven in marks:
            return file.proven
        line, cell = self.ambiguous
        if len(marks) > 1 and not self.readings["."].grouped and not file.has_semicolons:
            if "," in file.evident:
                notes.add(f"{self._where(self.ambiguous)} is read with a decimal point; --decimal comma changes that.")
            return "."
        one, other = (reading.number for mark in MARKS if (reading := read_number(cell, mark)))
        raise TransferError(
            f"{self._where((line, cell))} is {one} or {other}; choose with --decimal point or --decimal comma,"
            f" or keep the text with {type_option(self.name, 'text')}"
        )


class FileMarks:
    """What the whole file says about its decimal mark."""

    def __init__(self, surveys: Iterable[Survey], option: str | None, has_semicolons: bool) -> None:
        self.option = option
        #: Such files come from countries with a decimal comma.
        self.has_semicolons = has_semicolons
        clear = [(each.marks()[0], each) for each in surveys if each.is_numeric() and len(each.marks()) == 1]
        readings = [(mark, survey.readings[mark]) for mark, survey in clear]
        #: The marks of the columns that can have only one.
        self.evident = {mark for mark, each in readings if each.fraction or each.is_grouping_proven}
        is_proven = len(self.evident) == 1 and any(each.is_grouping_proven for _, each in readings)
        #: The mark, if a number such as 1.049,00 shows that the file has thousands separators.
        self.proven = min(self.evident) if is_proven else ""
        commas = [survey.lookalikes for mark, survey in clear if mark == ","]
        #: Whether a cell such as 0,5 shows a decimal comma, and whether one such as 19,90 suggests it.
        self.has_sure_commas = not all(each.are_pairs for each in commas)
        self.has_likely_commas = not all(each.are_choices for each in commas)


@dataclass(frozen=True)
class Conversion:
    name: str
    type: Type
    mark: str = "."
    #: Whether 007 stays as it is, which an index reads as 7.
    keeps_codes: bool = False
    has_blanks: bool = False

    def values(self, lines: Sequence[int], cells: Sequence[str], is_json: bool, notes: Notes) -> Sequence[Any]:
        """An empty text stands for no value.  A cell that does not fit stays text."""
        if self.has_blanks:
            given, cells = cells, _without_blanks(cells)
            if changed := next((each for each in zip(lines, given, cells, strict=True) if each[1] != each[2]), None):
                notes.converted(self.name, "without the blanks around it", *changed)
        values = self._values(lines, cells, is_json, notes)
        if is_json and self.type is Type.NUMBER and (padded := _PADDED.search("\n".join(values))):
            line = lines[values.index(padded[0])] if padded[0] in values else lines[0]
            notes.converted(self.name, "without its last zeros", line, padded[0], repr(float(padded[0])))
        return values

    def _values(self, lines: Sequence[int], cells: Sequence[str], is_json: bool, notes: Notes) -> Sequence[Any]:
        if self.type is Type.NUMBER and _is_plain(joined := "\n".join(cells) + "\n", len(cells), self.mark):
            if "," in joined:
                at = joined.count("\n", 0, joined.index(","))
                self._number(lines[at], cells[at], is_json, notes)
                cells = joined.replace(",", ".").split("\n")[:-1]
            return [*map(Number, cells)]
        return [cell and self._value(line, cell, is_json, notes) for line, cell in zip(lines, cells, strict=True)]

    def _value(self, line: int, cell: str, is_json: bool, notes: Notes) -> Any:
        if cell.lower() in NO_VALUE:
            notes.converted(self.name, "as no value", line, cell, None)
            return ""
        if self.type is Type.NUMBER:
            return self._number(line, cell, is_json, notes)
        try:
            value = _convert(cell, self.type)
        except ValueError:
            return cell
        if self.type is Type.BOOLEAN and cell not in TRUTHS:
            notes.converted(self.name, "as true or false", line, cell, str(value).lower())
        return value

    def _number(self, line: int, cell: str, is_json: bool, notes: Notes) -> str:
        if type(cell) is Number:
            return cell
        reading = read_number(cell, self.mark)
        if reading is None or (self.keeps_codes and not is_json and cell.lstrip("+-").isdecimal() and cell.isascii()):
            return cell
        if reading.number != cell:
            steps = {
                "with a decimal comma": self.mark == "," and reading.has_fraction,
                "without thousands separators": reading.separator,
                f"without the sign {reading.unit}": reading.unit,
                "as a negative number": reading.is_accounting,
            }
            for what in [what for what, is_taken in steps.items() if is_taken] or ["as a plain number"]:
                notes.converted(self.name, what, line, cell, reading.number)
        return reading.number
