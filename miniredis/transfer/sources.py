"""Gives the records of a file in any format, with the types that were settled for their columns."""

import argparse
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack
from itertools import chain, repeat
from pathlib import Path
from typing import Any, Final

from miniredis.transfer.columns import KEPT, TYPE_NAMES, Conversion, FileMarks, Survey, Type, Wish
from miniredis.transfer.csv_rows import CsvRows, Quoting
from miniredis.transfer.files import Format, ending_of, format_of, open_data
from miniredis.transfer.json_records import WHOLE, JsonRecords, is_json
from miniredis.transfer.keys import ID_COLUMNS
from miniredis.transfer.numbers import MARK_NAMES
from miniredis.transfer.parquet import ParquetRecords, parts_in
from miniredis.transfer.records import (
    AS_MEMBER,
    KEY_COLUMN,
    TYPES_MEMBER,
    Batch,
    Number,
    Record,
    Text,
    holder_of,
    to_text,
    value_of,
)
from miniredis.transfer.report import Findings, Notes, TransferError, progress, shown
from miniredis.transfer.sorting import Spool
from miniredis.transfer.tables import Table, from_cell
from miniredis.transfer.text_file import TextFile
from miniredis.transfer.workbooks import Sheet

#: Names of members that are remembered, for messages and previews.
MAX_NAMES: Final = 1000
_QUOTING_NOTES: Final = {
    Quoting.BACKSLASH: "A backslash before a quotation mark or a backslash is read as an escape.",
    Quoting.NONE: "Quotation marks are read as text.",
}


class Source(ABC):
    """Call `survey` first; it finds `count` and `names`."""

    def __init__(self, notes: Notes, options: argparse.Namespace, spool: Spool) -> None:
        self.count = 0
        self.names: list[str] = []
        #: Whether its records become JSON documents unless something else is asked for.
        self.has_documents = False
        #: "hash" or "json", if the first record says what it was.
        self.stored_as: str | None = None
        #: The types that an export of hashes has named for their index.
        self.exported_types: dict[str, Type] = {}
        #: The decimal mark of each column of numbers that needs one.
        self.marks: dict[str, str] = {}
        self._notes = notes
        self._mark = MARK_NAMES.get(options.decimal)
        self._all_text: bool = options.all_text
        self._key: str | None = options.key
        #: `survey` keeps the IDs there, which saves reading the file once more.
        self._spool = spool
        self._id_places: list[tuple[int, int]] = []
        self._conversions: dict[str, Conversion] = {}

    @abstractmethod
    def survey(self, wishes: Mapping[str, Wish], guesses: Sequence[Type]) -> None:
        """Read the file and settle the types.  `guesses` are those that may be guessed, beside numbers."""

    @abstractmethod
    def batches(self, skipped: Findings, is_json: bool, key: str | None = None) -> Iterator[tuple[Batch, list[str]]]:
        """The records, and their unconverted texts in the column `key`.  `is_json`: they are to be JSON documents."""

    def ids(self, column: str) -> Iterator[tuple[str, int]]:
        """The unconverted text in each record, with its line, of the column --key or one such as `id`."""
        for lines, columns in map(self._spool.read, self._id_places):
            yield from zip(columns.get(column) or repeat(""), lines, strict=False)

    def _may_give_keys(self, name: str) -> bool:
        return name == self._key if self._key is not None else name.lower() in ID_COLUMNS

    def _settle(self, surveys: Sequence[Survey], skipped: Findings, has_semicolons: bool = False) -> None:
        if self.count == 0:
            raise TransferError("\n".join(["the file has no records", *skipped.lines()]))
        # A column with blanks within its quotes may stay text, so it must not change how the others are read.
        marks = FileMarks([each for each in surveys if not each.has_blanks], self._mark, has_semicolons)
        self._conversions = {each.name: found for each in surveys if (found := each.conversion(marks, self._notes))}
        ambiguous = {each.name for each in surveys if each.ambiguous}
        numbers = (each for each in self._conversions.values() if each.type is Type.NUMBER)
        self.marks = {each.name: each.mark for each in numbers if each.mark != "." or each.name in ambiguous}

    def converted_type(self, name: str) -> Type | None:
        return self._conversions[name].type if name in self._conversions else None

    def no_column(self, option: str, name: str) -> TransferError:
        return TransferError(f"{option}: no column {shown(name)}, only {', '.join(map(shown, self.names[:100]))}")


class TableSource(Source):
    """A table, whose cells are texts.  That of a workbook has no delimiter, and may have typed cells."""

    def __init__(self, table: Table, delimiter: str, notes: Notes, options: argparse.Namespace, spool: Spool) -> None:
        super().__init__(notes, options, spool)
        self.names = table.names
        #: The unconverted columns of the latest batch.
        self.cells: dict[str, Sequence[str]] = {}
        self._table = table
        self._delimiter = delimiter

    def survey(self, wishes: Mapping[str, Wish], guesses: Sequence[Type]) -> None:
        for name, wish in wishes.items():
            if wish.is_option and not wish.is_from_file and name not in self.names:
                raise self.no_column(wish.option(), name)
        kept = Wish(Type.TEXT)
        wishes = {**wishes, KEY_COLUMN: kept}
        surveys = [Survey(name, wishes.get(name, kept if self._all_text else None), guesses) for name in self.names]
        skipped = Findings()
        with progress("Reading") as bar:
            for lines, columns in self._table.columns(skipped):
                self.count += len(lines)
                bar.update(len(lines))
                ids = {
                    name: cells for name, cells in zip(self.names, columns, strict=True) if self._may_give_keys(name)
                }
                self._id_places.append(self._spool.write((lines, ids)))
                for survey, cells in zip(surveys, columns, strict=True):
                    survey.add(lines, cells)
        if self.names[0] == KEY_COLUMN and not self._mark:
            # An export has its values as they were stored; only numbers that need no change get their type.
            surveys = [each for each in surveys if each.wish or not self._table.is_exact or not each.changes_cells()]
        self._settle(surveys, skipped, self._delimiter == ";")

    def batches(self, skipped: Findings, is_json: bool, key: str | None = None) -> Iterator[tuple[Batch, list[str]]]:
        for lines, cells in self._table.columns(skipped):
            self.cells = dict(zip(self.names, cells, strict=True))
            columns: list[Sequence[Any]] = [
                self._conversions[name].values(lines, column, is_json, self._notes)
                if name in self._conversions
                else column
                for name, column in zip(self.names, cells, strict=True)
            ]
            if not self._delimiter:
                columns = [self._untyped(*each) for each in zip(self.names, columns, strict=True)]
            records = [*map(dict, map(zip, repeat(self.names), zip(*columns, strict=True)))]
            for name, column in zip(self.names, columns, strict=True):
                if "" in column:
                    for record, value in zip(records, column, strict=True):
                        if value == "":
                            del record[name]
            yield Batch(lines, records), list(cells[self.names.index(key)]) if key in self.names else []

    def _untyped(self, name: str, values: Sequence[Any]) -> list[Any]:
        """A column has one type, so a number in a column of texts is its digits."""
        typed = Text if name in self._conversions else str
        return [str(each) if isinstance(each, typed) else each for each in values]


class RecordSource(Source):
    """JSON or Parquet.  Its values have types, which only the user's options change."""

    def __init__(
        self, read: Callable[[Findings], Iterator[Batch]], notes: Notes, options: argparse.Namespace, spool: Spool
    ) -> None:
        super().__init__(notes, options, spool)
        self._batches = read
        self._texts: list[str] = []
        first = next(read(Findings()), None)
        if first is not None and first.records[0].get(AS_MEMBER) in ("hash", "json"):
            self.stored_as = first.records[0][AS_MEMBER]
            for name, word in _pop_types(first.records[0]).items():
                if str(word) not in TYPE_NAMES:
                    raise TransferError(f"line {first.lines[0]}: {shown(word)} in {TYPES_MEMBER} is no type")
                self.exported_types[name] = TYPE_NAMES[word]

    def _read(self, skipped: Findings) -> Iterator[Batch]:
        for batch in self._batches(skipped):
            # Each of several exports that were joined may have types.
            for record in batch.records if self.stored_as else ():
                _pop_types(record)
            yield batch

    def survey(self, wishes: Mapping[str, Wish], guesses: Sequence[Type]) -> None:
        wishes = {name: wish for name, wish in wishes.items() if wish.is_option}
        surveys = [Survey(name, wish, ()) for name, wish in wishes.items()]
        self._texts = [name for name, wish in wishes.items() if wish.type in KEPT]
        names: dict[str, None] = {}
        nested = {*wishes, "_id.$oid", *filter(None, [self._key])}
        with_ids: set[str] = set()
        skipped = Findings()
        with progress("Reading") as bar:
            for lines, records in self._read(skipped):
                self.count += len(lines)
                bar.update(len(lines))
                fresh = dict.fromkeys(chain.from_iterable(records))
                inside = [name for name in nested - fresh.keys() if name.partition(".")[0] in fresh]
                fresh |= {name: None for name in inside if any(value_of(each, name) is not None for each in records)}
                ids = {name: _ids(records, name) for name in fresh if self._may_give_keys(name)}
                self._id_places.append(self._spool.write((lines, ids)))
                with_ids.update(name for name, texts in ids.items() if any(texts))
                names.update(fresh if len(names) < MAX_NAMES else dict.fromkeys(fresh.keys() & {*ids, *nested}))
                for survey in surveys:
                    survey.add(lines, [_text(value_of(record, survey.name)) for record in records])
        # An ID that is always an object, a list or null gives no keys.
        self.names = [name for name in names if not self._may_give_keys(name) or name in with_ids or name == self._key]
        for name in wishes.keys() - names.keys() if self.count else ():
            if not wishes[name].is_from_file:
                raise self.no_column(wishes[name].option(), name)
        self._settle(surveys, skipped)

    def batches(self, skipped: Findings, is_json: bool, key: str | None = None) -> Iterator[tuple[Batch, list[str]]]:
        for lines, records in self._read(skipped):
            ids = [] if key is None else _ids(records, key)
            if self._all_text:
                records[:] = map(_as_texts, records)
            for name in self._texts:
                for holder, member in (holder_of(record, name) for record in records):
                    if member in holder:
                        holder[member] = _as_texts(holder[member])
            for name, conversion in self._conversions.items():
                holders = [holder_of(record, name) for record in records]
                cells = [_text(holder.get(member)) for holder, member in holders]
                values = conversion.values(lines, cells, is_json, self._notes)
                for (holder, member), cell, value in zip(holders, cells, values, strict=True):
                    # A value that is not converted keeps its type, such as an object among --mostly-numbers.
                    if member in holder and (value == "" or value is not cell):
                        holder[member] = None if value == "" else value
            yield Batch(lines, records), ids


def _pop_types(record: Record) -> Record:
    """No field of a hash is an object, so a field with this name is not taken for types."""
    has_types = isinstance(record.get(TYPES_MEMBER), dict) and record.get(AS_MEMBER) == "hash"
    return dict(record.pop(TYPES_MEMBER)) if has_types else {}


def _text(value: object) -> str:
    return "" if value is None else to_text(value)


def _same(cell: str) -> str:
    return cell


def _ids(records: list[Record], name: str) -> list[str]:
    values = (record[name] if name in record else value_of(record, name) for record in records)
    return [str(value) if isinstance(value, str) else "" for value in values]


def _as_texts(value: Any) -> Any:
    """A value whose numbers and truth values have become texts."""
    if isinstance(value, dict):
        return {name: _as_texts(each) for name, each in value.items()}
    if isinstance(value, list):
        return [*map(_as_texts, value)]
    return str(to_text(value)) if isinstance(value, Number | bool) else value


def open_source(options: argparse.Namespace, notes: Notes, stack: ExitStack) -> Source:
    spool = stack.enter_context(Spool())
    max_bytes = options.max_size and options.max_size << 20
    if options.file != "-" and (folder := Path(options.file)).is_dir():
        return RecordSource(ParquetRecords(parts_in(folder), notes, max_bytes).batches, notes, options, spool)
    data, name = stack.enter_context(open_data(options.file, max_bytes))
    form = format_of(data, name)
    if form is Format.PARQUET:
        return RecordSource(ParquetRecords([(data, {})], notes, max_bytes).batches, notes, options, spool)
    rows: Sheet | CsvRows
    if form is Format.XLSX:
        rows = Sheet(data, options.sheet, options.header_line, notes, max_bytes)
    else:
        file = TextFile(data, options.encoding)
        if file.encoding != "utf-8" and not options.encoding:
            example = f", as in {shown(word)}" if (word := file.example()) else ""
            notes.add(f"The file is read as {file.encoding}{example}; --encoding names another encoding.")
        if not options.delimiter and is_json(file):
            is_whole = ending_of(name) in (".jsonl", ".ndjson")
            member = options.records or (WHOLE if is_whole else None)
            records = JsonRecords(file, member, notes, spool)
            source = RecordSource(records.batches, notes, options, spool)
            source.has_documents = True
            return source
        if ending_of(name) in (".json", ".jsonl", ".geojson") and file.head.startswith(("[", "{")):
            raise TransferError("the file is JSON without objects; each record must be an object")
        quoting = Quoting(options.quoting) if options.quoting else None
        rows = CsvRows(file, options.delimiter, quoting, options.header_line, options.all_text)
        if quoting is None and rows.quoting in _QUOTING_NOTES:
            notes.add(_QUOTING_NOTES[rows.quoting] + "  --quoting names another way.")
    is_csv = isinstance(rows, CsvRows)
    table = Table(
        rows.batches,
        notes,
        names=options.columns,
        has_no_titles=bool(options.header_line) or rows.is_exported,
        exactly=from_cell if rows.is_exported and is_csv else _same if rows.is_exported or options.all_text else None,
        has_exact_names=rows.is_exported,
        keeps_rows=options.keep_rows,
    )
    return TableSource(table, rows.delimiter if isinstance(rows, CsvRows) else "", notes, options, spool)
