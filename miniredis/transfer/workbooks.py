"""Reads and writes xlsx files with openpyxl, a row at a time."""

import datetime
import io
import re
import shutil
import warnings
import zipfile
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from decimal import Decimal
from functools import lru_cache
from typing import IO, Any, Final

from miniredis.private_names import keep_serial_dates
from miniredis.transfer.files import CHUNK, Format, check_size, library
from miniredis.transfer.records import BATCH_BYTES, BATCH_RECORDS, KEY_COLUMN, Number, Text
from miniredis.transfer.report import Notes, TransferError, shown
from miniredis.transfer.tables import SAMPLE_ROWS, Rows

#: The limits of Excel.
MAX_ROWS: Final = 1_048_576
MAX_COLUMNS: Final = 16_384
MAX_CELL_LENGTH: Final = 32_767
MAX_DIGITS: Final = 15
#: ECMA-376 writes a character that XML cannot hold as _xHHHH_, and so an underscore that begins such a text.
_ESCAPED: Final = re.compile(r"_x([\dA-Fa-f]{4})_")
_TO_ESCAPE: Final = re.compile(r"[\0-\x08\x0b-\x1f\ufffe\uffff]|_(?=x[\dA-Fa-f]{4})")
_NUMBER: Final = re.compile(r"-?(?:0|[1-9]\d*)(?:\.(\d+))?", re.ASCII)
#: A formula whose result is the empty text has the type "str".
_NO_VALUE: Final = re.compile(rb'<c (?![^>]*t="str")[^>]*><f[^<]*</f>(<v ?/>|<v></v>|</c>)')
#: Number formats that add zeros: 00000 for postal codes, 0.00 for prices.
_PADDING: Final = re.compile(r"(0+)(?:\.(0+))?")
#: The same for codes in groups: 00000-0000.
_MASK: Final = re.compile(r"0+(?:-0+)+")
#: And for any other digits after a zero, with marks between them: 0# ## ## ## ##, (000) 000-0000, 000.000.000-00.
_CODE: Final = re.compile(r"[( ]*0[0#() ./-]*")
_CONDITION: Final = re.compile(r"\[([<>=]+)(\d+)\]")
#: ECMA-376, 18.8.30: the built-in dates and times of Chinese, Japanese, Korean and Thai, which openpyxl lacks.
_REGIONAL: Final = {**dict.fromkeys([*range(27, 37), *range(50, 59), *range(71, 82)], "yyyy"), 79: "[h]"}
#: In a number format: texts, fills, and colours, conditions and locales, but not the [h] of a duration.
_LITERAL: Final = re.compile(r'"[^"]*"|[\\_*].|\[(?!(?:h+|m+|s+)\])[^]]*\]')
_STRICT: Final = re.compile(rb"""(=["']http://)purl\.oclc\.org/ooxml/(\w+)""")


@contextmanager
def _reading() -> Iterator[None]:
    """openpyxl warns of styles that it drops, and has no exception of its own for a damaged file."""
    try:
        with warnings.catch_warnings(action="ignore"):
            yield
    except Exception as problem:
        raise TransferError(f"the workbook is damaged: {problem}") from None


def _transitional(data: IO[bytes]) -> IO[bytes]:
    """Strict Open XML has other namespaces than those which openpyxl knows."""
    archive = zipfile.ZipFile(data)
    if not _STRICT.search(archive.open("xl/workbook.xml").read(CHUNK)):
        return data
    copy = io.BytesIO()
    with zipfile.ZipFile(copy, "w", zipfile.ZIP_DEFLATED, compresslevel=1) as changed:
        for name in archive.namelist():
            with archive.open(name) as source, changed.open(name, "w", force_zip64=True) as target:
                target.write(_STRICT.sub(rb"\1schemas.openxmlformats.org/\2/2006", source.read(CHUNK)))
                shutil.copyfileobj(source, target)
    return copy


@lru_cache
def _time_code(number_format: str) -> str:
    """The letters of a format for dates, times or durations; empty for one of numbers, such as `0.00 DM`."""
    code = _LITERAL.sub("", number_format.lower()).partition(";")[0]
    has_digits = re.search(r"[0#?]|general|standard|g/", re.sub(r"(?<=[s\]])[.,]0+", "", code))
    return code if not has_digits and re.search(r"[dmhyse]|aaa|bb", code) else ""


def _text_of(cell: Any, epoch: datetime.datetime) -> str:
    """A `Number` or a `Text` if the workbook says so."""
    value = cell.value
    if value is None or value == "":
        return ""
    if isinstance(value, str):
        text = _ESCAPED.sub(lambda found: chr(int(found[1], 16)), value) if "_x" in value else value
        return Text(text) if cell.number_format == "@" else text
    if type(value) in (int, float) and (
        code := _time_code(_REGIONAL.get(cell.style_array.numFmtId, cell.number_format))
    ):
        with suppress(OverflowError, ValueError):  # no date has this number
            value = library("openpyxl.utils.datetime", Format.XLSX).from_excel(value, epoch, timedelta="[" in code)
    if isinstance(value, datetime.timedelta):
        hours, rest = divmod(abs(value), datetime.timedelta(hours=1))
        return f"{'-' * (value.days < 0)}{hours}{str(rest)[1:]}"
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, datetime.datetime):
        return value.isoformat(" ").removesuffix(" 00:00:00")
    if not isinstance(value, int | float):
        return str(value)
    text = str(value) if isinstance(value, int) else format(Decimal(repr(value)).normalize(), "f")
    text = _with_zeros(text, cell.number_format)
    return Number(text) if _NUMBER.fullmatch(text) else Text(text)


def _section(number_format: str, value: int) -> str:
    """The part of a format such as `[<=99999]00000;00000-0000` that shows a number which is not negative."""
    for section in number_format.split(";"):
        found = _CONDITION.search(section)
        if found is None or ("<" if value < int(found[2]) else ">" if value > int(found[2]) else "=") in found[1]:
            return section
    return ""


def _with_zeros(text: str, number_format: str) -> str:
    """A number with the zeros that its format adds."""
    if padding := _PADDING.fullmatch(re.sub(r'\[[^]]*\]|[\\"]|;@$', "", number_format)):
        whole, _, fraction = text.partition(".")
        fraction = fraction.ljust(len(padding[2] or ""), "0")
        return whole.zfill(len(padding[1])) + ("." + fraction if fraction else "")
    if not text.isdigit() or "0" not in number_format:
        return text
    section = _section(number_format, int(text))
    shape, places = re.sub(r'\[[^]]*\]|_.|[\\"]', "", section), _LITERAL.sub("", section)
    if _MASK.fullmatch(shape) and len(text) <= shape.count("0"):
        return shape.replace("0", "{}").format(*text.zfill(shape.count("0")))
    if not _CODE.fullmatch(shape) or "." in places or "/" in places:  # without quotes, these begin a fraction
        return text
    literal_zeros = re.match(r'["\\](0+)', section)
    return (literal_zeros[1] if literal_zeros else "") + text.zfill(len(re.sub(r"[^0#]", "", places).lstrip("#")))


def _has_table(sheet: Any) -> bool:
    """A cover or a sheet of notes has only lines of text."""
    with _reading():
        rows = sheet.iter_rows(max_row=SAMPLE_ROWS, values_only=True)
        return len([row for row in rows if len(row) - row.count(None) > 1]) > 1


def _has_formulas_without_values(data: IO[bytes]) -> bool:
    """Libraries write such formulas, and openpyxl cannot tell them from empty cells.  Looks at the first rows."""
    with _reading(), zipfile.ZipFile(data) as archive:
        sheets = (name for name in archive.namelist() if name.startswith("xl/worksheets/"))
        return any(_NO_VALUE.search(archive.open(name).read(CHUNK)) for name in sheets)


class Sheet:
    """The rows of a sheet from `first_line` on, as texts.  A formula gives the value that was saved with it."""

    def __init__(self, data: IO[bytes], name: str | None, first_line: int, notes: Notes, max_bytes: int | None) -> None:
        openpyxl = library("openpyxl", Format.XLSX)
        with _reading():
            book = openpyxl.load_workbook(_transitional(data), read_only=True, data_only=True, keep_links=False)
        keep_serial_dates(book)
        self._epoch = book.epoch
        self._max_bytes = max_bytes
        sheets = {sheet.title: sheet for sheet in book.worksheets}
        visible = [title for title, sheet in sheets.items() if sheet.sheet_state == "visible"]
        for sheet in sheets.values():
            # Some programs write wrong dimensions, at which the reading would end.
            sheet.reset_dimensions()
        if not sheets:
            raise TransferError("the workbook has no sheet with cells")
        if name is None and len(visible) > 1:
            name = next((title for title in visible if _has_table(sheets[title])), visible[0])
            notes.add(f"The sheet {shown(name)} is read; --sheet names one of {', '.join(map(shown, visible))}.")
        if (name or next(iter(visible), None)) not in sheets:
            raise TransferError(f"--sheet: no sheet {shown(name)}, only {', '.join(map(shown, sheets))}")
        if _has_formulas_without_values(data):
            notes.add(
                "The workbook has formulas without saved values, which are read as empty; save it in a spreadsheet."
            )
        self._sheet = sheets[name or visible[0]]
        self._first_line = max(first_line, 1)
        first = next(self.batches()).cells
        #: Whether the sheet begins as `export` writes it.
        self.is_exported = bool(first) and first[0][:1] == [KEY_COLUMN]

    def batches(self) -> Iterator[Rows]:
        rows = self._sheet.iter_rows(min_row=self._first_line)
        line, total, is_full = self._first_line, 0, True
        while is_full:
            batch, size, is_full = [], 0, False
            with _reading():
                for row in rows:
                    batch.append([_text_of(cell, self._epoch) for cell in row])
                    size += sum(map(len, batch[-1])) + len(row) + 1
                    if is_full := len(batch) >= BATCH_RECORDS or size >= BATCH_BYTES:
                        break
            # The file has each text once, however many cells show it.
            check_size(total := total + size, self._max_bytes)
            # A row ends at its last value; it is filled up so that it does not look like a line of text.
            width = max([2, *map(len, batch)])
            yield Rows([*range(line, line + len(batch))], [row + [""] * (width - len(row)) for row in batch])
            line += len(batch)


def is_exact_number(text: str) -> bool:
    """Whether a spreadsheet keeps all digits of a text as a number."""
    return len(text) <= MAX_DIGITS and _NUMBER.fullmatch(text) is not None and (text[0] != "-" or float(text) != 0)


def write_sheet(file: IO[bytes], rows: Iterable[Sequence[str]], numeric: Sequence[bool]) -> None:
    """`rows` begin with the header.  Cells of the `numeric` columns become numbers; no cell becomes a formula."""
    openpyxl = library("openpyxl", Format.XLSX)
    book = openpyxl.Workbook(write_only=True)
    sheet = book.create_sheet("Records")
    sheet.freeze_panes = "A2"

    def cell_of(text: str, is_number: bool) -> Any:
        if not text:
            return None
        if is_number:
            cell = openpyxl.cell.WriteOnlyCell(sheet, Decimal(text))
            decimals = len(text.partition(".")[2])
            cell.number_format = "0." + "0" * decimals if decimals else "0"
            return cell
        escaped = _TO_ESCAPE.sub(lambda found: f"_x{ord(found[0]):04X}_", text)
        if len(escaped) > MAX_CELL_LENGTH:
            raise TransferError(f"{shown(text)} is longer than a cell's {MAX_CELL_LENGTH:,} characters; export to CSV")
        cell = openpyxl.cell.WriteOnlyCell(sheet, escaped)
        cell.data_type = "s"
        return cell

    try:
        for number, row in enumerate(rows):
            if number >= MAX_ROWS or len(row) > MAX_COLUMNS:
                raise TransferError(f"a sheet has only {MAX_ROWS:,} rows and {MAX_COLUMNS:,} columns; export to CSV")
            sheet.append(
                [cell_of(text, is_number and number > 0) for text, is_number in zip(row, numeric, strict=True)]
            )
    finally:
        # Saving also removes openpyxl's temporary file.
        book.save(file)
