"""Finds the table in a CSV file as spreadsheets save it: its delimiter, its header, and rows that are not data."""

from __future__ import annotations

import csv
import re
import unicodedata
from collections import Counter
from collections.abc import Iterable, Iterator
from itertools import islice
from statistics import median_high
from typing import Final

from miniredis.transfer.report import Findings, TransferError, shown
from miniredis.transfer.text_file import TextFile

DELIMITERS: Final = "\t;,|"
SAMPLE_LINES: Final = 200
#: The limit of a string in Redis.
MAX_CELL_LENGTH: Final = 512 << 20
#: Excel's way to name the delimiter in the first line.
_SEPARATOR_LINE: Final = re.compile(r'"?sep=(.)"?\s*\Z', re.IGNORECASE)
#: Spreadsheets run a cell that begins like this as a formula, unless an apostrophe precedes it.
_FORMULA: Final = re.compile(r"'*[=+\-@\t\r]")
_PLAIN_NUMBER: Final = re.compile(r"-?\d+(\.\d+)?([eE][+-]?\d+)?")
#: The formula with which people keep leading zeros.
_TEXT_FORMULA: Final = re.compile(r'="([^"]*)"')
_SUM_LABEL: Final = re.compile(r"(grand )?(totals?|sum|summe|gesamt):?", re.IGNORECASE)

Row = tuple[int, list[str]]


def as_cell(text: str) -> str:
    """A text in the form in which spreadsheets do not run it."""
    return "'" + text if _FORMULA.match(text) and not _PLAIN_NUMBER.fullmatch(text) else text


def _text_of(cell: str) -> str:
    """The inverse of `as_cell`; blanks around the text are dropped."""
    cell = cell.strip()
    if cell.startswith("'") and _FORMULA.match(cell):
        return cell[1:]
    formula = cell.startswith("=") and _TEXT_FORMULA.fullmatch(cell)
    return formula[1] if formula else cell


def _choose_delimiter(lines: list[str]) -> str:
    """The one that gives the most rows the same number of cells, and then the most cells."""

    def fitness(delimiter: str) -> tuple[float, int]:
        rows = csv.reader(lines, delimiter=delimiter, skipinitialspace=True)
        widths = Counter(len(row) for row in rows if "".join(row).strip())
        count, width = max(((count, width) for width, count in widths.items() if width > 1), default=(0, 0))
        return (count / widths.total(), width) if count * 4 >= widths.total() > 0 else (0, 0)

    best = max(DELIMITERS, key=fitness)
    # With one column, a comma in some rows is part of their text.
    return best if fitness(best)[1] else "\x1f"


def _reach(cells: list[str]) -> int:
    """The number of cells up to the last one that is not empty."""
    return max((at + 1 for at, cell in enumerate(cells) if cell), default=0)


def _unique_names(cells: Iterable[str]) -> list[str]:
    names: dict[str, None] = {}
    for number, cell in enumerate(cells, 1):
        name = unicodedata.normalize("NFC", " ".join(cell.split())) or f"column{number}"
        while name in names:
            name += f"_{number}"
        names[name] = None
    return list(names)


class CsvTable:
    """`header_line` 0 means that the header is to be found; with `names` the file has none."""

    def __init__(self, file: TextFile, delimiter: str | None, header_line: int, names: list[str] | None) -> None:
        csv.field_size_limit(MAX_CELL_LENGTH)
        self._file = file
        sample = list(islice(file.lines(), SAMPLE_LINES))
        named = _SEPARATOR_LINE.match(sample[0]) if sample else None
        self._start = max(header_line - 1, 1 if named else 0)
        self.delimiter = delimiter or (named[1] if named else _choose_delimiter(sample[self._start :]))
        rows = list(islice(self._rows(), SAMPLE_LINES))
        if not rows:
            raise TransferError("the file has no rows")
        #: The rows above the header.
        self.titles: list[Row] = []
        self._header: Row = (0, [])
        if names is None:
            self._find_header(rows[:1] if header_line else rows)
        self.names = _unique_names(names or self._header[1])

    def _find_header(self, rows: list[Row]) -> None:
        """The header is the first row that is as wide as the usual one, and mostly filled."""
        widest = max(_reach(cells) for _, cells in rows)
        usual = median_high([_reach(cells) for _, cells in rows if _reach(cells) * 2 > widest or len(rows) > 20])
        for row in rows:
            if _reach(row[1]) >= usual and sum(map(bool, row[1])) * 2 >= usual:
                break
            self.titles.append(row)
        else:
            row, self.titles = rows[0], []
        line, cells = self._header = row
        if all(_PLAIN_NUMBER.fullmatch(cell) for cell in cells if cell) or _looks_like_data(cells, rows[-1][1]):
            raise TransferError(
                f"line {line} has data, not the names of columns: {shown(self.delimiter.join(cells))};"
                " name them with --columns, or the line of the header with --header-line"
            )

    def _rows(self) -> Iterator[Row]:
        """The rows that are not empty, each with the number of its first line."""
        lines = islice(self._file.lines(), self._start, None)
        reader = csv.reader(lines, delimiter=self.delimiter, skipinitialspace=self.delimiter != " ", strict=True)
        line = self._start + 1
        try:
            for cells in reader:
                texts = [_text_of(cell) for cell in cells]
                if any(texts):
                    yield line, texts
                line = self._start + reader.line_num + 1
        except csv.Error as problem:
            raise TransferError(
                f"the row that begins in line {line} has a quotation mark that is not closed or not doubled: {problem}"
            ) from None

    def records(self, skipped: Findings) -> Iterator[tuple[int, dict[str, str]]]:
        """The cells that are not empty, by the name of their column, for each row of data."""
        width = len(self.names)
        for line, cells in self._data_rows(skipped):
            if _reach(cells) > width:
                skipped.add(f"more cells than the {width} columns", f"line {line}")
            elif len(cells) == 1 < width:
                skipped.add("a line of text without a delimiter", f"line {line}")
            else:
                yield line, {name: cell for name, cell in zip(self.names, cells, strict=False) if cell}

    def _data_rows(self, skipped: Findings) -> Iterator[Row]:
        """The rows after the header, without its repetitions, and without a sum or a note at the end."""
        header_line, header = self._header
        held: list[Row] = []  # rows that are no data if they are the last ones
        last_line = header_line
        for line, cells in self._rows():
            if line <= header_line or cells == header:
                continue
            is_note = _reach(cells) == 1 < len(self.names) and (bool(held) or line > last_line + 1)
            if is_note or (_SUM_LABEL.fullmatch(cells[0]) and len(self.names) > 1):
                held.append((line, cells))
                continue
            yield from held
            held = []
            last_line = line + sum(cell.count("\n") for cell in cells)
            yield line, cells
        for line, _ in held:
            skipped.add("a sum or a note below the table", f"line {line}")


def _looks_like_data(first: list[str], last: list[str]) -> bool:
    """Whether the first row has numbers wherever the last has, and one of them is not a year, which may be a name."""
    numbers = [at for at, cell in enumerate(last[: len(first)]) if _PLAIN_NUMBER.fullmatch(cell)]
    is_alike = first is not last and all(_PLAIN_NUMBER.fullmatch(first[at]) for at in numbers)
    return is_alike and any(not re.fullmatch(r"(19|20)\d\d", first[at]) for at in numbers)
