"""Splits a CSV file into rows of cells, and finds its delimiter and its way of quoting.

A sniffer judges a sample; here a way of quoting is accepted only if the whole file can be read with it.
"""

import csv
import re
from collections import Counter
from collections.abc import Iterable, Iterator
from enum import Enum
from itertools import dropwhile, islice
from typing import Final

from miniredis.transfer.records import BATCH_BYTES, BATCH_RECORDS, KEY_COLUMN
from miniredis.transfer.report import TransferError
from miniredis.transfer.tables import SAMPLE_ROWS, Rows
from miniredis.transfer.text_file import TextFile

DELIMITERS: Final = "\t;,|"
#: The delimiter of a file with one column: a character that no decoded text contains.
NO_DELIMITER: Final = "\udc00"
#: The limit of a string in Redis.
MAX_CELL_LENGTH: Final = 512 << 20
#: Excel's way to name the delimiter in the first line.
_SEPARATOR_LINE: Final = re.compile(r'"?sep=(.)"?\s*\Z', re.IGNORECASE)
_EXPORTED: Final = re.compile(KEY_COLUMN + r"([,\t]|\r?\n)")
_SINGLE_QUOTED: Final = re.compile(rf"'[^']*'([{DELIMITERS}] ?'[^']*')+\s*\Z")
_QUOTED_WITH_BLANKS: Final = re.compile(r'"[^"]*"( "[^"]*")+\s*\Z')
_DECIMAL_COMMA: Final = re.compile(r"(-?[\d.]+(,\d+)?)?\s*\Z")
_BACKSLASH: Final = re.compile(r'\\([\\"])')


class Quoting(Enum):
    #: RFC 4180: "say ""hi"""
    DOUBLE = "double"
    #: The same, with blanks between a closing quotation mark and the delimiter.
    PADDED = "padded"
    #: "say \"hi\""
    BACKSLASH = "backslash"
    SINGLE = "single"
    #: Quotation marks are text, as in most files with tabs.
    NONE = "none"


def _is_from_r(lines: list[str]) -> bool:
    """`write.table` puts blanks between the cells, and by default quotes texts and numbers the rows."""
    if len(lines) < 2 or set(DELIMITERS) & set("".join(lines[0].split('"')[::2])):
        return False
    if _QUOTED_WITH_BLANKS.match(lines[0]) or lines[1].startswith('"1" '):
        return True
    width = len(lines[0].split())
    return width > 1 and all(each.split()[:-width] == [str(at)] for at, each in enumerate(lines[1:], 1))


def _choose_delimiter(lines: list[str], quote: str) -> str:
    """The one that gives the most rows the same number of cells, and then the most cells."""

    def fitness(delimiter: str) -> tuple[float, int]:
        rows = csv.reader(lines, delimiter=delimiter, quotechar=quote, skipinitialspace=True)
        widths = Counter(len(row) for row in rows if "".join(row).strip())
        count, width = max(((count, width) for width, count in widths.items() if width > 1), default=(0, 0))
        return (count / widths.total(), width) if count * 4 >= widths.total() > 0 else (0, 0)

    if len(uncommented := [*dropwhile(lambda line: line.startswith("#"), lines)]) > 1:
        lines = uncommented
    if _is_from_r(lines):
        return " "
    if len(lines) > 1 and not set(DELIMITERS) & set(lines[0]) and all(map(_DECIMAL_COMMA.match, lines[1:])):
        return NO_DELIMITER
    best = max(DELIMITERS, key=fitness)
    # With one column, a comma in some rows is part of their text.
    return best if fitness(best)[1] else "," if all(line.startswith('"') for line in lines[1:]) else NO_DELIMITER


class CsvRows:
    """The rows from the line `first_line` on.  With `keeps_blanks`, those before a cell are a part of it."""

    def __init__(
        self, file: TextFile, delimiter: str | None, quoting: Quoting | None, first_line: int, keeps_blanks: bool
    ) -> None:
        csv.field_size_limit(MAX_CELL_LENGTH)
        self._file = file
        sample = list(islice(file.lines(), first_line + SAMPLE_ROWS)) or [""]
        exported = _EXPORTED.match(sample[0]) if first_line <= 1 else None
        #: Whether the file begins as `export` writes it.
        self.is_exported = exported is not None
        self._is_exact = keeps_blanks or self.is_exported
        named = _SEPARATOR_LINE.match(sample[0])
        self._start = max(first_line - 1, 1 if named else 0)
        self._line_end = sample[0][len(sample[0].rstrip("\r\n")) :]
        del sample[: self._start]
        if quoting is None and sample and _SINGLE_QUOTED.match(sample[0]):
            quoting = Quoting.SINGLE
        self._quote = "'" if quoting is Quoting.SINGLE else '"'
        if exported:
            delimiter = delimiter or ("\t" if exported[1] == "\t" else ",")
        self.delimiter = delimiter or (named[1] if named else _choose_delimiter(sample[:SAMPLE_ROWS], self._quote))
        if quoting is not None and quoting is not Quoting.NONE:
            self._check(quoting)
        self.quoting = quoting or self._find_quoting()

    def _find_quoting(self) -> Quoting:
        """The first one with which the file can be read."""
        problems = []
        for quoting in (Quoting.DOUBLE, Quoting.PADDED, Quoting.BACKSLASH):
            try:
                joins_lines = self._check(quoting)
            except TransferError as problem:
                problems.append(problem)
                continue
            # Two marks for inches would make one cell of all rows between them.
            may_swallow = self.delimiter == "\t" and joins_lines and not self.is_exported
            return Quoting.NONE if may_swallow and self._is_regular_without_quoting() else quoting
        if self._is_regular_without_quoting():
            return Quoting.NONE
        raise problems[0]

    def _check(self, quoting: Quoting) -> bool:
        """Whether a row has several lines.  Raises TransferError if the file cannot be read in this way.

        Lines that neither open nor close a cell are passed over, so an unclosed cell does not fill the memory.
        """
        start, joins_lines = 0, False

        def lines() -> Iterator[str]:
            nonlocal start, joins_lines
            for number, line in enumerate(self._standard(self._lines(), quoting), self._start + 1):
                if start:
                    joins_lines = True
                if self._quote in (line.replace(self._quote * 2, "") if start else line):
                    start = start or number
                    yield line

        try:
            for _ in self._reader(lines(), quoting):
                start = 0
        except csv.Error as problem:
            raise _unreadable(start, problem) from None
        return joins_lines

    def _is_regular_without_quoting(self) -> bool:
        """Without quoting, any file can be read; its rows must then show that no cell was cut."""
        widths = set()
        for line in self._lines():
            cells = line.split(self.delimiter)
            if self.delimiter != "\t" and any(cell.startswith('"') and cell.count('"') % 2 for cell in cells):
                return False
            widths.add(len(cells) if line.strip() else 0)
        return len(widths - {0}) == 1

    def _lines(self) -> Iterator[str]:
        return islice(self._file.lines(is_exact=self._is_exact), self._start, None)

    def _standard(self, lines: Iterable[str], quoting: Quoting) -> Iterable[str]:
        """The lines as RFC 4180 has them."""
        if quoting is Quoting.BACKSLASH:
            lines = (_BACKSLASH.sub(lambda found: '""' if found[1] == '"' else "\\", line) for line in lines)
        elif quoting is Quoting.PADDED:
            end = re.escape(self.delimiter)
            padded = re.compile(rf'((?:^|{end}) *"(?:[^"]|"")*+") +(?={end}|[\r\n]|\Z)')
            lines = (padded.sub(r"\1", line) for line in lines)
        return lines

    def _reader(self, lines: Iterable[str], quoting: Quoting) -> Iterator[list[str]]:
        return csv.reader(
            lines,
            delimiter=self.delimiter,
            quotechar=self._quote,
            quoting=csv.QUOTE_NONE if quoting is Quoting.NONE else csv.QUOTE_MINIMAL,
            skipinitialspace=self.delimiter != " " and not self._is_exact,
            strict=True,
        )

    def batches(self) -> Iterator[Rows]:
        read: list[str] = []
        size = 0

        def lines() -> Iterator[str]:
            nonlocal size
            for line in self._lines():
                read.append(line)
                size += len(line)
                yield line

        def batch() -> Rows:
            if len(read) > len(rows) and self._line_end not in ("", "\n") and not self._is_exact:
                # A line end within a cell is the same on every system.
                rows[:] = ([cell.replace(self._line_end, "\n") for cell in cells] for cells in rows)
            return Rows(numbers, rows, "".join(read))

        numbers: list[int] = []
        rows: list[list[str]] = []
        first = number = self._start + 1
        try:
            for cells in self._reader(self._standard(lines(), self.quoting), self.quoting):
                numbers.append(number)
                rows.append(cells)
                number = first + len(read)
                if len(rows) >= BATCH_RECORDS or size >= BATCH_BYTES:
                    yield batch()
                    numbers, rows, first, size = [], [], number, 0
                    read.clear()
        except csv.Error as problem:
            raise _unreadable(number, problem) from None
        yield batch()


def _unreadable(line: int, problem: csv.Error) -> TransferError:
    return TransferError(
        f"the row that begins in line {line} has a quotation mark that is not closed or not doubled"
        f" ({problem}); with --quoting none, quotation marks are text"
    )
