"""Finds the table in the rows of a CSV file or a sheet: its header, and the rows that are not data."""

import re
import unicodedata
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import chain, islice
from typing import Final, NamedTuple

from miniredis.transfer.headers import PLAIN_NUMBER, Row, find_header, has_row_names, reach
from miniredis.transfer.report import Findings, Notes, TransferError, shown

SAMPLE_ROWS: Final = 200
#: Spreadsheets run a cell that begins like this as a formula, unless an apostrophe precedes it.
_FORMULA: Final = re.compile(r"'*[=+\-@\t\r]")
#: As Markdown and the shells of databases draw it.
_RULE: Final = re.compile(r"[-:+=]*[-=]{6}[-:+=]*")
#: The formula with which people keep leading zeros.
_TEXT_FORMULA: Final = re.compile(r'="([^"]*)"')
SUM_LABEL: Final = re.compile(r"(grand )?(totals?|sum|summe|gesamt):?", re.IGNORECASE)
_AMOUNT: Final = re.compile(r"[\W\d]*(\b[A-Z]{3}\b[\W\d]*)?")


class Rows(NamedTuple):
    """Some rows with the numbers of their first lines."""

    lines: list[int]
    cells: list[list[str]]
    #: The rows as the file has them, which shows the cells that are quoted.
    text: str = ""


class Columns(NamedTuple):
    """Some rows of data, as the cells of each column."""

    lines: list[int]
    cells: list[Sequence[str]]


def as_cell(text: str) -> str:
    """A text in the form in which spreadsheets do not run it."""
    return "'" + text if _FORMULA.match(text) and not PLAIN_NUMBER.fullmatch(text) else text


def from_cell(cell: str) -> str:
    """The inverse of `as_cell`."""
    return cell[1:] if cell.startswith("'") and _FORMULA.match(cell) else cell


def tidy(cell: str) -> str:
    """The text that a person means by a cell without quotation marks."""
    text = cell.strip()
    formula = text.startswith("=") and _TEXT_FORMULA.fullmatch(text)
    text = formula[1] if formula else from_cell(text)
    return type(cell)(text) if text else ""


def _unique_names(cells: Iterable[str]) -> list[str]:
    names: dict[str, None] = {}
    for number, name in enumerate(cells, 1):
        name = name or f"column{number}"
        while name in names:
            name += f"_{number}"
        names[name] = None
    return list(names)


class Table:
    """`batches` reads the rows from their start.  The first is the header if `has_no_titles`; with `names` none is.

    `exactly` turns a cell into its text, if the cells are not to be tidied and every row is data.  With
    `keeps_rows`, sums and notes are data too, and the table is as wide as its widest row.
    """

    def __init__(
        self,
        batches: Callable[[], Iterator[Rows]],
        notes: Notes,
        *,
        names: list[str] | None = None,
        has_no_titles: bool = False,
        exactly: Callable[[str], str] | None = None,
        has_exact_names: bool = False,
        keeps_rows: bool = False,
    ) -> None:
        self._batches = batches
        self._notes = notes
        self._exactly = exactly
        self._keeps_rows = keeps_rows
        self.is_exact = exactly is not None
        numbered = (row for rows in batches() for row in zip(rows.lines, rows.cells, strict=True))
        given = list(islice((row for row in numbered if "".join(row[1]).strip()), SAMPLE_ROWS))
        del numbered  # ends the reading
        if not given:
            raise TransferError("the file has no rows")
        rows = [(line, [*map(tidy, cells)]) for line, cells in given]
        text = next(batches()).text if names is None and not has_exact_names else ""
        if names is None and not has_exact_names and has_row_names(rows, text):
            notes.add("The header has no name for the first column, as in R's tables; it is called 'column1'.")
            rows[0][1].insert(0, "")
            has_no_titles = True
        at = -1 if names is not None else 0 if has_no_titles else find_header(rows, text, notes)
        self._header_line, self._header = rows[at] if names is None else (0, [])
        if names is None and exactly and has_exact_names:
            names = [*map(exactly, given[at][1])]
        elif names is None:
            names = [unicodedata.normalize("NFC", " ".join(cell.split())) for cell in self._header]
        if keeps_rows:
            width = max(reach(cells) for each in batches() for cells in each.cells)
            names = names + [""] * (width - len(names))
        self.names = _unique_names(names)

    def columns(self, skipped: Findings) -> Iterator[Columns]:
        """The rows after the header, without its repetitions, and without a sum or a note at the end."""
        held: list[Row] = []  # rows that are no data if they are the last ones
        after_gap = False
        width = len(self.names)
        may_have_footer = self._exactly is None and width > 1 and not self._keeps_rows
        for rows in self._batches():
            if not held and not after_gap and (regular := self._regular(rows)):
                yield regular
                continue
            data: list[Row] = []
            for line, cells in zip(rows.lines, rows.cells, strict=True):
                if line <= self._header_line:
                    continue
                cells = self._texts(line, cells, rows.text)
                if not any(cells):
                    after_gap = True
                elif self._exactly is None and cells == self._header:
                    self._notes.add(f"Line {line} repeats the header and is skipped.", once="header")
                elif self._exactly is None and line == self._header_line + 1 and _RULE.fullmatch("".join(cells)):
                    self._notes.add(f"Line {line} underlines the header and is skipped.")
                elif may_have_footer and _is_footer(cells, after_gap or bool(held)):
                    held.append((line, cells))
                else:
                    data += [*held, (line, cells)]
                    held, after_gap = [], False
            if data := [row for row in data if self._fits(row, skipped, is_delimited=bool(rows.text))]:
                padded = ((cells + [""] * width)[:width] for _, cells in data)
                yield Columns([line for line, _ in data], [*zip(*padded, strict=True)])
        for line, _ in held:
            skipped.add("a sum or a note below the table", f"line {line}")
            self._notes.add("The last rows look like a sum or a note; --keep-rows stores them.")

    def _regular(self, rows: Rows) -> Columns | None:
        """The columns, if a look at all cells together shows that no row needs a look of its own."""
        if not rows.lines or rows.lines[0] <= self._header_line or set(map(len, rows.cells)) != {len(self.names)}:
            return None
        cells = [*chain.from_iterable(rows.cells)]
        joined = "\0" + "\0".join(cells)
        if "\0'" in joined or "\0=" in joined or cells != [*map(str.strip, cells)] or not all(map(any, rows.cells)):
            return None
        if self._header in rows.cells or _is_footer(rows.cells[-1], after_gap=False):
            return None
        return Columns(rows.lines, [cells[at :: len(self.names)] for at in range(len(self.names))])

    def _texts(self, line: int, cells: list[str], source: str) -> list[str]:
        if self._exactly is not None:
            return [*map(self._exactly, cells)]
        texts = [*map(tidy, cells)]
        if texts == cells:
            return texts
        for at, (name, cell) in enumerate(zip(self.names, cells, strict=False)):
            if texts[at] == cell:
                continue
            is_padded = cell != cell.strip()
            if is_padded and '"' in source and '"' + cell.replace('"', '""') + '"' in source:
                texts[at] = from_cell(cell)
            if texts[at] != cell:
                what = "without the blanks around it" if is_padded else "without a spreadsheet's mark for text"
                self._notes.converted(name, what, line, cell, texts[at])
        return texts

    def _fits(self, row: Row, skipped: Findings, is_delimited: bool) -> bool:
        line, cells = row
        width = len(self.names)
        if len(cells) > width and reach(cells) > width:
            if not is_delimited or not cells[width]:  # no delimiter within a text has moved the cells
                remark = shown(cells[reach(cells) - 1])
                self._notes.add(
                    f"Cells beside the table are left out, such as {remark} in line {line}; --keep-rows stores them.",
                    "beside",
                )
                return True
            skipped.add(f"more cells than the {width} columns", f"line {line}")
        elif len(cells) == 1 < width and not self._keeps_rows:
            skipped.add("a line of text without a delimiter", f"line {line}")
        else:
            return True
        self._notes.add("Some rows do not fit the header; --keep-rows stores them.")
        return False


def _is_footer(cells: list[str], after_gap: bool) -> bool:
    is_sum = SUM_LABEL.fullmatch(cells[0]) is not None and all(map(_AMOUNT.fullmatch, cells[1:]))
    return is_sum or (after_gap and reach(cells) == 1)
