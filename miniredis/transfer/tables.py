"""Finds the table in the rows of a CSV file or a sheet: its header, and the rows that are not data."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import chain, islice
from statistics import median_high
from typing import Final, NamedTuple

from miniredis.transfer.report import Findings, Notes, TransferError, shown

SAMPLE_ROWS: Final = 200
#: Spreadsheets run a cell that begins like this as a formula, unless an apostrophe precedes it.
_FORMULA: Final = re.compile(r"'*[=+\-@\t\r]")
_PLAIN_NUMBER: Final = re.compile(r"-?\d+(\.\d+)?([eE][+-]?\d+)?")
#: As Markdown and the shells of databases draw it.
_RULE: Final = re.compile(r"[-:+=]*[-=]{6}[-:+=]*")
_YEAR: Final = re.compile(r"(19|20)\d\d")
#: The formula with which people keep leading zeros.
_TEXT_FORMULA: Final = re.compile(r'="([^"]*)"')
SUM_LABEL: Final = re.compile(r"(grand )?(totals?|sum|summe|gesamt):?", re.IGNORECASE)
_AMOUNT: Final = re.compile(r"[\W\d]*(\b[A-Z]{3}\b[\W\d]*)?")
#: Words that headers often have, and data seldom.
_ID_NAME: Final = re.compile(r"#|n[or]\.?|num(ber)?|rank|key|(.*[_ ])?id", re.IGNORECASE)
_USUAL_NAME: Final = re.compile(r"#? ?(id|key|sku|(\w+[ _]?)?name|title|city|country|e-?mail|type|text)", re.IGNORECASE)
_FIGURE: Final = re.compile(r"\W{0,2}\d[\W\d]*")

Row = tuple[int, list[str]]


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
    return "'" + text if _FORMULA.match(text) and not _PLAIN_NUMBER.fullmatch(text) else text


def from_cell(cell: str) -> str:
    """The inverse of `as_cell`."""
    return cell[1:] if cell.startswith("'") and _FORMULA.match(cell) else cell


def tidy(cell: str) -> str:
    """The text that a person means by a cell without quotation marks."""
    text = cell.strip()
    formula = text.startswith("=") and _TEXT_FORMULA.fullmatch(text)
    text = formula[1] if formula else from_cell(text)
    return type(cell)(text) if text else ""


def _reach(cells: list[str]) -> int:
    """The number of cells up to the last one that is not empty."""
    return max((at + 1 for at, cell in enumerate(cells) if cell), default=0)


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

    `exactly` turns a cell into its text, if the cells are not to be tidied and every row is data.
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
    ) -> None:
        self._batches = batches
        self._notes = notes
        self._exactly = exactly
        self.is_exact = exactly is not None
        numbered = (row for rows in batches() for row in zip(rows.lines, rows.cells, strict=True))
        given = list(islice((row for row in numbered if "".join(row[1]).strip()), SAMPLE_ROWS))
        del numbered  # ends the reading
        if not given:
            raise TransferError("the file has no rows")
        rows = [(line, [*map(tidy, cells)]) for line, cells in given]
        if names is None and not has_exact_names and _has_row_names(rows, next(batches()).text):
            notes.add("The header has no name for the first column, as in R's tables; it is called 'column1'.")
            rows[0][1].insert(0, "")
            has_no_titles = True
        at = -1 if names is not None else 0 if has_no_titles else _find_header(rows)
        for line, cells in rows[: max(at, 0)]:
            notes.add(f"Line {line} is above the header and is skipped: {shown(' '.join(filter(None, cells)))}")
        self._header_line, self._header = rows[at] if names is None else (0, [])
        if names is None and exactly and has_exact_names:
            names = [*map(exactly, given[at][1])]
        elif names is None:
            names = [unicodedata.normalize("NFC", " ".join(cell.split())) for cell in self._header]
        self.names = _unique_names(names)

    def columns(self, skipped: Findings) -> Iterator[Columns]:
        """The rows after the header, without its repetitions, and without a sum or a note at the end."""
        held: list[Row] = []  # rows that are no data if they are the last ones
        after_gap = False
        width = len(self.names)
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
                elif self._exactly is None and width > 1 and _is_footer(cells, after_gap or bool(held)):
                    held.append((line, cells))
                else:
                    data += [*held, (line, cells)]
                    held, after_gap = [], False
            if data := [row for row in data if self._fits(row, skipped)]:
                padded = ((cells + [""] * width)[:width] for _, cells in data)
                yield Columns([line for line, _ in data], [*zip(*padded, strict=True)])
        for line, _ in held:
            skipped.add("a sum or a note below the table", f"line {line}")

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

    def _fits(self, row: Row, skipped: Findings) -> bool:
        line, cells = row
        width = len(self.names)
        if len(cells) > width and _reach(cells) > width:
            skipped.add(f"more cells than the {width} columns", f"line {line}")
        elif len(cells) == 1 < width:
            skipped.add("a line of text without a delimiter", f"line {line}")
        else:
            return True
        return False


def _is_footer(cells: list[str], after_gap: bool) -> bool:
    is_sum = SUM_LABEL.fullmatch(cells[0]) is not None and all(map(_AMOUNT.fullmatch, cells[1:]))
    return is_sum or (after_gap and _reach(cells) == 1)


def _has_row_names(rows: list[Row], text: str) -> bool:
    """Whether each row begins with a name of its own, for which the header has no cell."""
    header, *data = (cells for _, cells in rows)
    if {len(cells) for cells in data} != {len(header) + 1} or not any(cells[-1] for cells in data):
        return False
    labels = [cells[0] for cells in data]
    is_quoted = text.startswith('"') and f'\n"{labels[0]}"' in text
    if labels == [*map(str, range(1, len(data) + 1))]:
        return is_quoted or not _ID_NAME.fullmatch(header[0]) or all(cells[1].isdigit() for cells in data)
    if len(set(labels)) < len(labels) or header[0].startswith("#"):
        return False
    is_matrix = "\t" in text and not _USUAL_NAME.fullmatch(header[0]) and all(map(_FIGURE.fullmatch, data[0][1:]))
    return (is_quoted or is_matrix) and _is_header(header, data[0], data[1:], if_unclear=len(header) > 1)


def _is_header(cells: list[str], following: list[str], below: list[list[str]], if_unclear: bool) -> bool:
    """Whether a row has the names of the columns, rather than the following one."""
    last = below[-1] if below else following
    if above_figures := [cell for cell, under in zip(following, last, strict=False) if _FIGURE.fullmatch(under)]:
        # Years and dates may be names.
        if any(_FIGURE.fullmatch(cell) and not _YEAR.search(cell) for cell in above_figures[:1]):
            return True
        if_unclear = False
    own, other = (any(map(_USUAL_NAME.fullmatch, each)) for each in (cells, following))
    return if_unclear if own == other else own and not any(cell[:1].isalpha() for cell in above_figures)


def _find_header(rows: list[Row]) -> int:
    """Lines that begin with # are comments, but the last of them may be the header: `#,name` or `# x,y`."""
    start = next((at for at, (_, cells) in enumerate(rows) if not cells[0].startswith("#")), 0)
    if start:
        cells, following, *below = (cells for _, cells in rows[start - 1 :])
        is_name = re.match(r"#(\w*$| of )", cells[0]) is not None
        if len(cells) >= _reach(following) and _is_header(cells, following, below, if_unclear=is_name):
            # Data may begin with # too, such as colours.
            return 0 if is_name and len({_reach(each) for _, each in rows[:start]}) == 1 else start - 1
    return start + _first_full_row(rows[start:])


def _first_full_row(rows: list[Row]) -> int:
    """The header is the first row that is as wide as the usual one, and mostly filled."""
    reaches = [_reach(cells) for _, cells in rows]
    usual = median_high([reach for reach in reaches if reach * 2 > max(reaches) or len(rows) > 20] or [0])
    full = (at for at, (_, cells) in enumerate(rows) if reaches[at] >= usual and sum(map(bool, cells)) * 2 >= usual)
    at = next(full, 0)
    below = [cells for _, cells in rows[at + 1 :]]
    if at and rows[at - 1][0] + 1 == rows[at][0] and _is_short_header(rows[at - 1][1], rows[at][1], below, usual):
        return at - 1
    line, cells = rows[at]
    if _is_data(cells, below):
        raise TransferError(
            f"line {line} has data, not the names of columns: {shown(', '.join(cells))};"
            " name them with --columns, or the line of the header with --header-line"
        )
    return at


def _is_short_header(cells: list[str], following: list[str], below: list[list[str]], width: int) -> bool:
    """Whether a row is a header whose last columns have no name, such as `name,city,`, and not a title."""
    names = [cell for cell in cells if cell]
    if len(cells) < width - 1 or any(_PLAIN_NUMBER.match(name) or name.endswith(":") for name in names):
        return False
    if len(cells) >= width and (_is_data(following, below) or _is_header(cells, following, below, len(names) > 1)):
        return True
    has_names_above_numbers = any(not _PLAIN_NUMBER.fullmatch(following[at]) for at in _numbers(following, below))
    return len(names) * 2 > width and not has_names_above_numbers


def _numbers(cells: list[str], below: list[list[str]]) -> list[int]:
    """The places of the numbers in the last row."""
    return [at for at, cell in enumerate(below[-1][: len(cells)] if below else []) if _PLAIN_NUMBER.fullmatch(cell)]


def _is_data(cells: list[str], below: list[list[str]]) -> bool:
    """Whether a row has numbers wherever the last has.  Years may be names, and so are those of pandas: `,0,1`."""
    if len(cells) > 1 and cells == ["", *map(str, range(len(cells) - 1))]:
        return False
    if all(_PLAIN_NUMBER.fullmatch(cell) for cell in cells if cell):
        return bool(cells[0]) or not all(map(_YEAR.fullmatch, cells[1:]))
    numbers = [cells[at] for at in _numbers(cells, below)]
    return all(map(_PLAIN_NUMBER.fullmatch, numbers)) and not all(map(_YEAR.fullmatch, numbers))
