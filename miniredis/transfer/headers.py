"""Finds the header among the first rows of a table, below its titles and comments.

The import stops if the row that the rules choose looks like a record and no better one is found.  Every skipped line is
shown, and a note names `--header-line`.
"""

import re
from itertools import pairwise
from statistics import median_high
from typing import Final

from miniredis.transfer.columns import NO_VALUE
from miniredis.transfer.report import Notes, TransferError, shown

PLAIN_NUMBER: Final = re.compile(r"-?\d+(\.\d+)?([eE][+-]?\d+)?")
_YEAR: Final = re.compile(r"(19|20)\d\d")
#: Words that headers often have, and data seldom.
_ID_NAME: Final = re.compile(r"#|n[or]\.?|num(ber)?|rank|key|(.*[_ ])?id", re.IGNORECASE)
_USUAL_NAME: Final = re.compile(r"#? ?(id|key|sku|(\w+[ _]?)?name|title|city|country|e-?mail|type|text)", re.IGNORECASE)
_FIGURE: Final = re.compile(r"\W{0,2}\d[\W\d]*")
#: Data may begin with # too, such as colours and the numbers of orders.
_CODE: Final = re.compile(r"#([A-Z-]*\d{2,}|([\da-fA-F]{3}){1,2})")
_DATE: Final = re.compile(rf"([\d./-]+[./-])?{_YEAR.pattern}([./-][\d./: -]+)?")

type Row = tuple[int, list[str]]


def reach(cells: list[str]) -> int:
    """The number of cells up to the last one that is not empty."""
    return max((at + 1 for at, cell in enumerate(cells) if cell), default=0)


def has_row_names(rows: list[Row], text: str) -> bool:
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


def find_header(rows: list[Row], text: str, notes: Notes) -> int:
    """The place of the header.  `text` has the rows as they are in the file."""
    start = next((at for at, (_, cells) in enumerate(rows) if not cells[0].startswith("#")), 0)
    if start:
        at = _commented_header(rows, start, text)
        at = start + _header_below_titles(rows[start:]) if at is None else at
    else:
        at = _header_below_titles(rows)
    line = rows[at][0]
    header, *data = (cells for _, cells in rows[at:])
    width = reach(rows[at - 1][1])
    has_remark = bool(at) and rows[at - 1][0] + 1 == line and reach(header) > width and not header[width]
    if at and (_is_record(header, data) or (has_remark and _is_record(header[:width], data))):
        raise _no_header(rows[at])
    for number, cells in rows[:at]:
        notes.add(f"Line {number} is above the header and is skipped: {shown(' '.join(filter(None, cells)))}")
    skips_cells = any(sum(map(bool, cells)) > 1 for _, cells in rows[:at])
    is_narrow = any(reach(cells) > reach(header) for cells in data)
    is_clear = len(header) > 1 and all(header) and _names_figures(header, data)
    is_clear = is_clear and (not at or rows[at - 1][0] + 1 < line)
    if skips_cells or is_narrow or ((start or at) and not is_clear) or _is_record(header, data):
        notes.add(f"Line {line} is read as the header; --header-line names another line.")
    return at


def _no_header(row: Row) -> TransferError:
    return TransferError(
        f"line {row[0]} has data, not the names of columns: {shown(', '.join(row[1]))};"
        " name them with --columns, or the line of the header with --header-line"
    )


def _with_columns(cells: list[str], below: list[list[str]]) -> list[tuple[str, list[str]]]:
    """The cells that have a value, each with the values below it if there are any."""
    found = []
    for at, cell in enumerate(cells):
        column = [row[at] for row in below if at < len(row) and row[at] and row[at].lower() not in NO_VALUE]
        if cell and cell.lower() not in NO_VALUE and column:
            found.append((cell, column))
    return found


def _is_record(cells: list[str], below: list[list[str]]) -> bool:
    """Whether most cells of a row are values of their columns: they occur there again, or are dates among dates."""
    if (cells, cells) not in pairwise(below):
        below = [row for row in below if row != cells]  # a report may repeat its header on each page
    votes = [
        cell in column or all(map(_DATE.fullmatch, [cell, *column]))
        for cell, column in _with_columns(cells, below)
        if set(column) != {cell}  # in a survey, the column of a tick box has only its own name
    ]
    return sum(votes) * 2 > len(votes)


def _likeness(cells: list[str], below: list[list[str]]) -> set[bool]:
    """Whether the cells of a row are written in the style of their columns."""

    def look(cell: str) -> tuple[str, bool]:
        return _style(cell), re.search(r"[\d@]", cell) is not None

    return {look(cell) in map(look, column) for cell, column in _with_columns(cells, below)}


def _style(cell: str) -> str:
    """How a cell begins, whatever follows a #."""
    text = cell.lstrip("# ")
    return "0" if _FIGURE.fullmatch(text) else "AA" if text.isupper() else "A" if text[:1].isupper() else "a"


def _above_figures(cells: list[str], below: list[list[str]]) -> list[tuple[str, list[str]]]:
    """The cells whose columns have only numbers or dates below them, each with these."""
    return [(cell, column) for cell, column in _with_columns(cells, below) if all(map(_FIGURE.fullmatch, column))]


def _names_figures(cells: list[str], below: list[list[str]]) -> bool:
    """Whether a row has a word above each column of figures.  A year is a name, unless only years follow it."""
    found = _above_figures(cells, below)
    return bool(found) and all(
        not _FIGURE.fullmatch(cell) or (_YEAR.search(cell) and not all(map(_YEAR.search, column)))
        for cell, column in found
    )


def _has_names(cells: list[str], below: list[list[str]]) -> bool:
    """Whether a row shows that it is a header."""
    return _names_figures(cells, below) if _above_figures(cells, below) else any(map(_USUAL_NAME.fullmatch, cells))


def _commented_header(rows: list[Row], start: int, text: str) -> int | None:
    """The rows before `start` begin with #.  They are comments, unless one is the header: `#,name` or `# x,y`."""
    cells, following, *below = (cells for _, cells in rows[start - 1 :])
    if len(cells) < reach(following):
        return None
    is_name = re.match(r"#(\w*$| of )", cells[0]) is not None
    is_row = start > 1 and _CODE.fullmatch(cells[0]) and _are_alike(rows[start - 2][1], following)
    if not (is_row or _is_header(cells, following, below, is_name) or _is_marked_header(cells, following, below, text)):
        return None
    at = start - 1
    while at and re.match(r"#\w", rows[at][1][0]) and _are_alike(rows[at - 1][1], cells):
        if not _CODE.fullmatch(rows[at][1][0]) and reach(rows[at - 1][1]) != reach(cells):
            break
        if _has_names(rows[at][1], [each for _, each in rows[at + 1 :]]):
            break
        at -= 1
    return at


def _is_marked_header(cells: list[str], following: list[str], below: list[list[str]], text: str) -> bool:
    """Whether a line with # names the columns of the following row, and that row is like those below it."""
    if len(cells) != len(following) or reach(cells) < min(2, reach(following)):
        return False
    if _is_data(following, below) or _is_record(following, below):
        return True
    if reach(cells) * 2 <= reach(following) or ":" in cells[0] or any(map(_FIGURE.fullmatch, cells[1:2])):
        return False
    if not below and any(map(_FIGURE.fullmatch, following)):
        return True
    if _has_names(following, below) or reach(cells) < min(reach(each) for each in [following, *below]):
        return False
    if figures := _above_figures(following, below):
        return all(_FIGURE.fullmatch(cell) for cell, _ in figures)
    is_sentence = reach(cells) == 1 or (f"{cells[0]}, " in text and f"{following[0]}, " not in text)
    if is_sentence or reach(cells) != reach(following):
        return False
    styles = {_style(cell) for cell in cells if cell}
    return all(_likeness(following, below)) and (styles <= {"a", "A"} or styles <= {"A", "AA"})


def _are_alike(one: list[str], other: list[str]) -> bool:
    """Whether two rows can be in one table."""
    return len(one) == len(other) and reach(one) * 2 > reach(other)


def _first_full_row(rows: list[list[str]]) -> tuple[int, int]:
    """The place of the first row that is as wide as the usual one and mostly filled, and that width."""
    reaches = [*map(reach, rows)]
    usual = median_high([each for each in reaches if each * 2 > max(reaches) or len(rows) > 20] or [0])
    full = (at for at, cells in enumerate(rows) if reaches[at] >= usual and sum(map(bool, cells)) * 2 >= usual)
    return next(full, 0), usual


def _header_below_titles(numbered: list[Row]) -> int:
    rows = [cells for _, cells in numbered]
    at, width = _first_full_row(rows)
    line, below = numbered[at][0], rows[at + 1 :]
    if at:
        is_short = numbered[at - 1][0] + 1 == line and _is_short_header(rows[at - 1], rows[at], below, width)
        begins_block = at < 2 or numbered[at - 2][0] + 2 < line
        stands_out = _has_names(rows[at - 1], rows[at:]) or _likeness(rows[at - 1], rows[at:]) == {False}
        if is_short and (begins_block or stands_out):
            return at - 1
        top = _header_beside_remarks(rows, at, is_short)
        if top is not None:
            return top
        if is_short:
            return at - 1
    if _is_data(rows[at], below):
        raise _no_header(numbered[at])
    return at


def _header_beside_remarks(rows: list[list[str]], full: int, has_short_header: bool) -> int | None:
    """The header of a table that begins above the row `full`, which only a remark makes wider; None without one."""
    width = max(map(reach, rows[:full]))
    table = [cells[:width] for cells in rows]
    top = _first_full_row(table)[0]
    while top < full and any(cell.endswith(":") for cell in table[top]):
        top += 1
    is_apart = reach(rows[full]) > width and not any(any(cells[width : width + 1]) for cells in rows)
    if top >= full or _has_names(table[full] if is_apart else rows[full], rows[full + 1 :]):
        return None
    names_groups = table[top].count("") > 1  # as `,Sales,,Costs` does above a header
    if (names_groups and has_short_header) or _is_data(table[top], table[top + 1 :]):
        return None
    if width == 1:  # a title looks the same, but most rows below it are wider
        return top if is_apart and sum(reach(cells) > 1 for cells in rows) * 2 < len(rows) - 1 else None
    return top if has_short_header or is_apart or _names_figures(table[top], table[top + 1 :]) else None


def _is_short_header(cells: list[str], following: list[str], below: list[list[str]], width: int) -> bool:
    """Whether a row is a header whose last columns have no name, such as `name,city,`, and not a title."""
    names = [cell for cell in cells if cell]
    if len(cells) < width - 1 or any(PLAIN_NUMBER.match(name) or name.endswith(":") for name in names):
        return False
    is_likely = _is_header(cells, following, below, len(names) > 1)
    if len(cells) >= width and (is_likely or _is_data(following, below)):
        return True
    has_names_above_numbers = any(not PLAIN_NUMBER.fullmatch(following[at]) for at in _numbers(following, below))
    return len(names) * 2 > width and not has_names_above_numbers


def _numbers(cells: list[str], below: list[list[str]]) -> list[int]:
    """The places of the numbers in the last row."""
    return [at for at, cell in enumerate(below[-1][: len(cells)] if below else []) if PLAIN_NUMBER.fullmatch(cell)]


def _is_data(cells: list[str], below: list[list[str]]) -> bool:
    """Whether a row has numbers wherever the last has.  Years may be names, and so are those of pandas: `,0,1`."""
    if len(cells) > 1 and cells == ["", *map(str, range(len(cells) - 1))]:
        return False
    if all(PLAIN_NUMBER.fullmatch(cell) for cell in cells if cell):
        return bool(cells[0]) or not all(map(_YEAR.fullmatch, cells[1:]))
    numbers = [cells[at] for at in _numbers(cells, below)]
    return all(map(PLAIN_NUMBER.fullmatch, numbers)) and not all(map(_YEAR.fullmatch, numbers))
