"""Writes exported records in each format, in such a way that `import` reads the same data.

A writer gets all pages before it writes, since the columns of a table, and whether the keys must be written, are known
only after the last one.  Meanwhile the pages wait in a temporary file.
"""

import io
from abc import ABC, abstractmethod
from collections.abc import Iterator, Sequence
from itertools import islice
from json.encoder import encode_basestring
from operator import eq, itemgetter
from typing import IO, Any, Final, NamedTuple

from miniredis.transfer.columns import Survey, Type
from miniredis.transfer.csv_rows import NO_DELIMITER, CsvRows
from miniredis.transfer.files import Format, format_of, library
from miniredis.transfer.json_records import is_json
from miniredis.transfer.keys import ID_COLUMNS, id_columns
from miniredis.transfer.parquet_export import write_parquet
from miniredis.transfer.records import (
    AS_MEMBER,
    KEY_COLUMN,
    TYPES_MEMBER,
    Number,
    Record,
    flattened,
    parse_json,
    to_json,
    to_text,
    value_of,
)
from miniredis.transfer.report import Findings, Notes, TransferError, shown, type_option
from miniredis.transfer.sorting import Spool
from miniredis.transfer.tables import SUM_LABEL, Table, as_cell
from miniredis.transfer.text_file import TextFile
from miniredis.transfer.workbooks import is_exact_number, write_sheet

#: With one of these, `import` may take a cell for a trace of the program that saved the file.
_TRACES: Final = "\r\x1a\ufeff"
_FORMULA_STARTS: Final = "'=+-@\t\r"


class Page(NamedTuple):
    """Some records.  Each list has an item for each of them."""

    #: What follows the prefix in the key.
    names: list[str]
    #: The values of each field of the hashes: a text, the numbers of a vector, or None.
    fields: dict[str, list[Any]]
    #: None for a hash.
    documents: list[Record | None]


class Writer(ABC):
    def __init__(self, spool: Spool, prefix: str) -> None:
        self.count = 0
        #: What `import` will not get back from this format.
        self.losses = Findings()
        #: For the user, after `write`.
        self.notes: list[str] = []
        self._repeats_prefix = prefix.endswith(":")
        self._spool = spool
        self._prefix = prefix
        self._places: list[tuple[int, int]] = []
        self._has_hashes = self._has_documents = False
        self._is_numbered = True
        #: For each column that may give `import` its keys, in how many records it has the key.
        self._ids: dict[str, int] = {}

    def add(self, page: Page) -> None:
        names, fields, documents = page
        self._is_numbered &= names == [*map(str, range(self.count + 1, self.count + 1 + len(names)))]
        self._repeats_prefix = self._repeats_prefix and all(name.startswith(self._prefix) for name in names)
        self.count += len(names)
        self._has_hashes |= None in documents
        self._has_documents |= documents.count(None) < len(documents)
        for column in fields:
            if column.lower() in ID_COLUMNS:
                self._ids[column] = self._ids.get(column, 0) + sum(map(eq, names, fields[column], strict=False))
        for name, document in zip(names, documents, strict=True):
            if document is not None:
                nested = [each for each in ID_COLUMNS if "." in each and value_of(document, each) is not None]
                for column in (*nested, *(each for each in document if each.lower() in ID_COLUMNS)):
                    self._ids[column] = self._ids.get(column, 0) + (name == value_of(document, column))
        self._places.append(self._spool.write(self._kept(page)))

    def keep_needs(self, types: dict[str, Type], is_json: bool) -> bool:
        """Pass on the options that `import --index` needs.  Returns whether that changes the file."""
        options = [type_option(name, each.value) for name, each in types.items()] + ["--as json"] * is_json
        if options:
            self.notes.append(f"To get the same index, import the file with {' '.join(options)}.")
        return False

    def _needs_keys(self) -> bool:
        """Whether `import` would give the records other keys without the column for them."""
        column = next(iter(id_columns(self._ids)), None)
        return not self._is_numbered if column is None else len(self._ids) > 1 or self._ids[column] < self.count

    def _pages(self) -> Iterator[Any]:
        for names, *rest in map(self._spool.read, self._places):
            # `import` takes names that all begin with the prefix for whole keys.
            yield [self._prefix + name for name in names] if self._repeats_prefix else names, *rest

    @abstractmethod
    def _kept(self, page: Page) -> Any:
        """The page in plain values, as `_pages` is to return it."""

    @abstractmethod
    def write(self, file: IO[bytes]) -> None: ...


def _vector_text(numbers: list[str]) -> str:
    return f"[{','.join(numbers)}]"


def _json_text(value: str | list[str]) -> str:
    return encode_basestring(value) if isinstance(value, str) else _vector_text(value)


class JsonWriter(Writer):
    """JSON Lines, or one array with a record in each line."""

    def __init__(self, spool: Spool, prefix: str, is_array: bool) -> None:
        super().__init__(spool, prefix)
        self._is_array = is_array
        self._types = ""
        self._has_place_for_types = True

    def keep_needs(self, types: dict[str, Type], is_json: bool) -> bool:
        if not types or not self._has_place_for_types or self._has_documents:
            return super().keep_needs(types, is_json)
        self._types = f',"{TYPES_MEMBER}":{to_json({name: each.value for name, each in types.items()})}'
        return True

    def _kept(self, page: Page) -> Any:
        """The names, whether each record is a hash, and the members of each with a comma before every one."""
        self._has_place_for_types &= TYPES_MEMBER not in page.fields
        columns = []
        for name, values in page.fields.items():
            start = f",{encode_basestring(name)}:"
            if set(map(type, values)) == {str}:
                columns.append([*map(start.__add__, map(encode_basestring, values))])
            else:
                columns.append(["" if each is None else start + _json_text(each) for each in values])
        members = [*map("".join, zip(*columns, strict=True))] or [""] * len(page.names)
        for at, document in enumerate(page.documents):
            if document:
                members[at] = "," + to_json(document)[1:-1]
        return page.names, [document is None for document in page.documents], members

    def write(self, file: IO[bytes]) -> None:
        # A single document with an array in it could be taken for a wrapper of records.
        is_single = self.count == 1 and self._has_documents and not self._ids
        needs_keys = self._needs_keys() or is_single
        marks = {is_hash: f',"{AS_MEMBER}":"{"hash" if is_hash else "json"}"' for is_hash in (True, False)}
        between = ",\n" if self._is_array else "\n"
        before = "[\n" if self._is_array else ""
        for names, are_hashes, members in self._pages():
            if needs_keys:
                members = [f',"{KEY_COLUMN}":{encode_basestring(a)}{b}' for a, b in zip(names, members, strict=True)]
            if self._has_hashes:
                members = [each + marks[is_hash] for each, is_hash in zip(members, are_hashes, strict=True)]
            if before != between:
                members[0] += self._types
            file.write((before + between.join([f"{{{each[1:]}}}" for each in members])).encode())
            before = between
        file.write(b"\n]\n" if self._is_array else b"\n")


class ParquetWriter(Writer):
    def __init__(self, spool: Spool, prefix: str, nests: bool) -> None:
        super().__init__(spool, prefix)
        self._nests = nests
        library("pyarrow", Format.PARQUET)

    def _kept(self, page: Page) -> Any:
        return page.names, page.fields, [None if each is None else to_json(each) for each in page.documents]

    def _records(self) -> Iterator[list[Record]]:
        needs_keys = self._needs_keys()
        for names, fields, documents in self._pages():
            records: list[Record] = [{KEY_COLUMN: name} if needs_keys else {} for name in names]
            for field, values in fields.items():
                for record, value in zip(records, values, strict=True):
                    if value is not None:
                        record[field] = value if isinstance(value, str) else [*map(Number, value)]
            for record, document in zip(records, documents, strict=True) if self._has_documents else ():
                record |= {AS_MEMBER: "hash"} if document is None else {**parse_json(document), AS_MEMBER: "json"}
            yield records

    def write(self, file: IO[bytes]) -> None:
        self.notes += write_parquet(file, self._records(), self._records(), self._nests)


class TableWriter(Writer):
    """Writes the keys also if `import` would tidy or convert something: it leaves a table with keys as it is."""

    def __init__(self, spool: Spool, prefix: str, delimiter: str) -> None:
        super().__init__(spool, prefix)
        self._delimiter = delimiter
        self._surveys: dict[str, Survey] = {}
        self._is_delicate = False
        self._last: dict[str, str] = {}

    def _kept(self, page: Page) -> Any:
        columns = {name: self._cells(page, name, values) for name, values in page.fields.items()}
        for at, document in enumerate(page.documents):
            if document is not None:
                self._add_document(columns, page, at, document)
        for name, cells in columns.items():
            if name not in self._surveys:
                self._surveys[name] = Survey(name, None, ())
            if not self._is_delicate:
                self._surveys[name].add(range(len(cells)), cells)
                joined = "".join(cells)
                has_traces = any(each in joined for each in _TRACES) or (self._delimiter == "\t" and "\n" in joined)
                self._is_delicate = has_traces or name in cells or cells != [*map(str.strip, cells)]
        self._last = {name: cells[-1] for name, cells in columns.items()}
        return page.names, columns

    def _cells(self, page: Page, field: str, values: list[Any]) -> list[str]:
        if "" in values or not field:
            self._is_delicate = True
            what = f"the empty field {shown(field)} looks like a missing one" if field else "a field has no name"
            for name, value in zip(page.names, values, strict=True):
                if value == "" or (value is not None and not field):
                    self.losses.add(what, shown(self._prefix + name))
        if set(map(type, values)) == {str}:
            return values
        return [_vector_text(each) if type(each) is list else each or "" for each in values]

    def _add_document(self, columns: dict[str, list[str]], page: Page, at: int, document: Record) -> None:
        key = shown(self._prefix + page.names[at])
        self.losses.add("a JSON document becomes a row of texts, without its types, nulls and nesting", key)
        try:
            flat = flattened(document)
        except ValueError:
            flat = document
        self._is_delicate |= not any(flat.values())
        for name, value in flat.items():
            if name not in columns:
                columns[name] = [""] * len(page.names)
            columns[name][at] = str(to_text(value))

    def _needs_keys(self) -> bool:
        return super()._needs_keys() or not self._surveys or self._would_change()

    def _would_change(self) -> bool:
        names = list(self._surveys)
        if self._is_delicate or any(each.changes_cells() for each in self._surveys.values()):
            return True
        return bool(SUM_LABEL.fullmatch(self._last.get(names[0], ""))) or not self._is_recognised(names)

    def _is_recognised(self, names: list[str]) -> bool:
        """Whether `import` finds the format, the delimiter and the header in the beginning of the table."""
        sample = io.BytesIO(b"".join(map(self._csv, islice(self._columns(with_keys=False), 2))))
        told: list[str] = []
        try:
            if format_of(sample, "") is not Format.TEXT or is_json(file := TextFile(sample, None)):
                return False
            found = CsvRows(file, None, None, 0, keeps_blanks=False)
            is_same = Table(found.batches, Notes(told.append)).names == names and file.encoding == "utf-8"
        except TransferError:
            return False
        return is_same and not told and (found.delimiter == self._delimiter or found.delimiter == NO_DELIMITER)

    def _columns(self, with_keys: bool) -> Iterator[list[list[str]]]:
        """The header, and then each page."""
        yield [[name] for name in [KEY_COLUMN] * with_keys + list(self._surveys)]
        for names, columns in self._pages():
            empty = [""] * len(names)
            yield [names] * with_keys + [columns.get(name, empty) for name in self._surveys]

    def write(self, file: IO[bytes]) -> None:
        for columns in self._columns(self._needs_keys()):
            file.write(self._csv(columns))

    def _csv(self, columns: list[list[str]]) -> bytes:
        quoted = (self._quoted(_as_cells(cells)) for cells in columns)
        return ("\r\n".join(map(self._delimiter.join, zip(*quoted, strict=True))) + "\r\n").encode()

    def _quoted(self, cells: Sequence[str]) -> Sequence[str]:
        """As `csv.writer` quotes them, which is slower since it looks at each character."""
        joined = "".join(cells)
        special = [each for each in (self._delimiter, '"', "\r", "\n") if each in joined]
        if len(special) == 1 and special != ['"']:
            return [f'"{cell}"' if special[0] in cell else cell for cell in cells]
        if special:
            return ['"' + cell.replace('"', '""') + '"' if any(map(cell.count, special)) else cell for cell in cells]
        return cells


def _as_cells(texts: Sequence[str]) -> Sequence[str]:
    starts = "".join(map(itemgetter(0), filter(None, texts)))
    return [*map(as_cell, texts)] if any(each in starts for each in _FORMULA_STARTS) else texts


class SheetWriter(TableWriter):
    def __init__(self, spool: Spool, prefix: str) -> None:
        super().__init__(spool, prefix, ",")
        library("openpyxl", Format.XLSX)
        self._with_texts = {KEY_COLUMN}

    def _kept(self, page: Page) -> Any:
        names, columns = super()._kept(page)
        for name, cells in columns.items():
            if name not in self._with_texts and not all(map(is_exact_number, filter(None, cells))):
                self._with_texts.add(name)
            # A sheet needs no apostrophe before a formula, so `import` would remove one that belongs to the text.
            self._is_delicate |= any(cell.startswith(("'", '="')) for cell in (name, *cells))
        return names, columns

    def write(self, file: IO[bytes]) -> None:
        with_keys = self._needs_keys()
        numeric = [name not in self._with_texts for name in [KEY_COLUMN] * with_keys + list(self._surveys)]
        write_sheet(file, (row for columns in self._columns(with_keys) for row in zip(*columns, strict=True)), numeric)
