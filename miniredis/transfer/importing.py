"""`miniredis import FILE`: stores the records of a file as hashes or JSON documents, and indexes them."""

from __future__ import annotations

import argparse
import codecs
import shlex
import struct
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Final

from redis import ResponseError
from tqdm import tqdm

from miniredis.transfer import connection
from miniredis.transfer.cells import CellTypes
from miniredis.transfer.connection import ID_COLUMNS, KEY_COLUMN
from miniredis.transfer.csv_table import CsvTable
from miniredis.transfer.json_records import Record, flattened, is_json, json_records, to_json, to_text
from miniredis.transfer.report import Findings, TransferError, counted, run_program, shown
from miniredis.transfer.schema import MAX_FIELDS, Field, Place, Schema, kind_of, leaves
from miniredis.transfer.text_file import FALLBACK, TextFile, open_text

BATCH_RECORDS: Final = 500
BATCH_BYTES: Final = 1 << 20


def main(words: Sequence[str]) -> int:
    parser = argparse.ArgumentParser(
        prog="miniredis import",
        description="Store the rows of a CSV file, or the objects of a JSON Lines or JSON file.",
        epilog="The exit status is 1 if a record was not stored or not indexed, and 2 after an error.",
    )
    parser.add_argument("file", help="may be compressed with gzip; - for the standard input")
    connection.add_arguments(parser)
    add = parser.add_argument
    add("--as", dest="type", choices=["hash", "json"], help="default: hashes for CSV, JSON documents for JSON")
    add("--key", metavar="COLUMN", help="ends each key (default: a unique column such as id, else the row's number)")
    add("--index", action="store_true", help="derive a search schema, show it and create the index")
    add("--index-name", metavar="NAME", help="implies --index (default: the prefix without its colon)")
    add("--replace", action="store_true", help="replace keys that exist; otherwise they stay")
    add("--dry-run", action="store_true", help="only read the file and show what would be done")
    add = parser.add_argument_group("if the form of the file is not recognised").add_argument
    add("--encoding", type=_encoding, help="such as cp1250 or shift_jis")
    add("--delimiter", type=_delimiter, help="one character, or 'tab'")
    add("--decimal", choices=["point", "comma"], help="the decimal mark of numbers such as 1,234")
    add("--header-line", type=_line_number, default=0, metavar="N", help="the line with the names of the columns")
    add("--columns", type=lambda text: text.split(","), metavar="A,B", help="their names, if the file has no header")
    options = parser.parse_intermixed_args(words)
    return run_program(parser, lambda: _run(options))


def _encoding(name: str) -> str:
    try:
        return codecs.lookup(name).name
    except LookupError:
        raise argparse.ArgumentTypeError(f"unknown encoding {name}") from None


def _delimiter(text: str) -> str:
    if text in ("tab", "\\t"):
        return "\t"
    if len(text) != 1 or text in '"\r\n':
        raise argparse.ArgumentTypeError("must be one character, or 'tab'")
    return text


def _line_number(text: str) -> int:
    if not text.isdecimal():
        raise argparse.ArgumentTypeError("must be the number of a line")
    return int(text)


def _run(options: argparse.Namespace) -> int:
    prefix = connection.prefix_of(options)
    with open_text(options.file, options.encoding) as file:
        source = Source(file, options)
        if options.dry_run:
            return Import(source, prefix, options).run(None)
        with connection.connect(options.database, may_create=True) as client:
            return Import(source, prefix, options).run(client)


class Source:
    """The typed records of a file in either format."""

    def __init__(self, file: TextFile, options: argparse.Namespace) -> None:
        self._file = file
        self._csv: tuple[CsvTable, CellTypes] | None = None
        self.is_json = is_json(file)
        if file.encoding == FALLBACK and not options.encoding:
            print("The file is not UTF-8 and is read as Windows-1252; --encoding names another encoding.")
        if self.is_json:
            return
        table = CsvTable(file, options.delimiter, options.header_line, options.columns)
        for line, cells in table.titles:
            print(f"Line {line} is above the header and is skipped: {shown(' '.join(filter(None, cells)))}")
        mark = {"point": ".", "comma": ",", None: None}[options.decimal]
        self._csv = table, CellTypes(_progress(table.records(Findings()), "Reading"), table.delimiter, mark)
        if commas := [shown(name) for name, mark in self._csv[1].marks.items() if mark == ","]:
            print(f"Read with a decimal comma: {', '.join(commas)}")
        if units := [f"{unit} in {shown(name)}" for name, unit in self._csv[1].units.items()]:
            print(f"Stored as numbers, without the sign {', '.join(units)}")

    def records(self, skipped: Findings) -> Iterator[tuple[int, Record]]:
        if self._csv is None:
            return json_records(self._file, skipped)
        table, types = self._csv
        return ((line, types.typed(cells)) for line, cells in table.records(skipped))


def _progress(records: Iterator[Any], title: str, total: int | None = None) -> Iterator[Any]:
    """Shows a bar on a terminal, if the work takes a while."""
    return iter(tqdm(records, title, total, leave=False, unit=" records", unit_scale=True, disable=None, delay=0.3))


@dataclass(frozen=True)
class Write:
    line: int
    key: bytes
    command: list[bytes]
    #: Why the index will refuse the document, or "".
    flaw: str


class Import:
    def __init__(self, source: Source, prefix: str, options: argparse.Namespace) -> None:
        self._source = source
        self._prefix = prefix
        self._replaces: bool = options.replace
        self._is_json = options.type == "json" or (options.type is None and source.is_json)
        self._index: str = options.index_name or ((prefix.rstrip(":") or "index") if options.index else "")
        self._fields: dict[Place, Field] = {}
        self._key_column: str | None = options.key
        self._total = self._stored = self._replaced = 0
        self._first_key = b""
        self._skipped, self._not_indexed = Findings(), Findings()

    def run(self, client: Any) -> int:
        """Without a client nothing is written."""
        self._survey()
        failures = self._create_index(client) if self._index else 0
        try:
            for batch in self._batches():
                self._store(client, batch)
        finally:
            self._report_storing(is_done=client is not None)
        if self._index:
            return self._report_indexing(client, failures) or min(self._skipped.total(), 1)
        return min(self._skipped.total(), 1)

    def _shaped(self, record: Record) -> Record:
        """A record as it is stored; in a hash, a list of texts is one text with commas, as TAG reads it."""
        shaped = dict(record) if self._is_json else flattened(record)
        shaped.pop(KEY_COLUMN, None)
        if not self._is_json:
            for name, value in shaped.items():
                if not isinstance(value, str) and [*leaves(value)] != [((), value)]:
                    is_tags = isinstance(value, list) and all(type(each) is str and "," not in each for each in value)
                    shaped[name] = ",".join(value) if is_tags and isinstance(value, list) else to_json(value)
        return shaped

    def _survey(self) -> None:
        """Count the records, and find the column of their keys and the schema."""
        schema = Schema(self._is_json)
        ids: dict[str, set[str]] = {}
        names: dict[str, None] = {}
        skipped = Findings()
        for _, record in _progress(self._source.records(skipped), "Examining"):
            self._total += 1
            names.update(dict.fromkeys(record) if len(names) < MAX_FIELDS else {})
            for name, value in record.items():
                if name.lower() in ID_COLUMNS and isinstance(value, str):
                    ids.setdefault(name, set()).add(value)
            if self._index:
                schema.add(self._shaped(record))
        if self._total == 0:
            raise TransferError("\n".join(["the file has no records", *skipped.lines()]))
        if self._key_column is None:
            ordered = sorted(ids, key=lambda name: ID_COLUMNS.index(name.lower()))
            self._key_column = next((name for name in ordered if len(ids[name]) == self._total), None)
            if ordered and self._key_column is None:
                print(f"{shown(ordered[0])} is missing or repeated in some records, so the keys are their numbers.")
        elif self._key_column not in names:
            raise TransferError(f"--key: no column {shown(self._key_column)}, only {', '.join(map(shown, names))}")
        self._fields = schema.fields()
        if schema.count() > MAX_FIELDS:
            print(f"Only the {MAX_FIELDS} most frequent fields are indexed.")

    def _create_index(self, client: Any) -> int:
        """Returns how many documents the index has refused before."""
        head = ["FT.CREATE", self._index, "ON", "JSON" if self._is_json else "HASH", "PREFIX", "1", self._prefix]
        rows = [[*head, "SCHEMA"], *(field.words() for field in self._fields.values())]
        if client is not None:
            try:
                client.execute_command(*(word for row in rows for word in row))
            except ResponseError as problem:
                if "already exists" not in str(problem):
                    raise TransferError(f"the index was not created: {problem}") from None
                print(f"The index {self._index} exists and keeps its schema.")
                return int(connection.index_info(client, self._index)[b"hash_indexing_failures"])
        lines = (" ".join(shlex.quote(word) if word.isprintable() else shown(word) for word in row) for row in rows)
        print(*lines, sep="\n    ")
        return 0

    def _batches(self) -> Iterator[list[Write]]:
        batch: list[Write] = []
        size = 0
        records = _progress(self._source.records(self._skipped), "Storing", self._total)
        for number, (line, record) in enumerate(records, 1):
            try:
                batch.append(self._write_of(line, number, record))
            except ValueError as problem:
                reason = "half of a Unicode character" if isinstance(problem, UnicodeError) else str(problem)
                self._skipped.add(reason, f"line {line}")
                continue
            size += sum(map(len, batch[-1].command))
            if len(batch) >= BATCH_RECORDS or size >= BATCH_BYTES:
                yield batch
                batch, size = [], 0
        yield batch

    def _write_of(self, line: int, number: int, record: Record) -> Write:
        """Raises ValueError with the reason if the record cannot be stored."""
        name = str(number) if self._key_column is None else record.get(self._key_column)
        if not isinstance(name, str) or not name:
            raise ValueError(f"no value in {shown(self._key_column)}")
        key = (self._prefix + name).encode()
        shaped = self._shaped(record)
        if self._is_json:
            return Write(line, key, [b"JSON.SET", key, b"$", to_json(shaped).encode()], self._flaw_of(shaped))
        if not shaped:
            raise ValueError("no values, and a hash cannot be empty")
        command = [b"HSET", key]
        for name, value in shaped.items():
            field = self._fields.get((name,))
            if field is not None and field.dimensions and isinstance(value, list):
                command += [name.encode(), _packed(value)]
            else:
                command += [name.encode(), to_text(value).encode()]
        return Write(line, key, command, self._flaw_of(shaped))

    def _flaw_of(self, shaped: Record) -> str:
        for place, value in leaves(shaped) if self._fields else ():
            field, kind = self._fields.get(place), kind_of(value)
            if field is not None and kind != field.kind:
                takes_it = field.type in ("TEXT", "TAG") and not self._is_json
                if not takes_it and not (field.type == "TAG" and kind in ("a text", "true or false")):
                    return f"{field.name} is {kind}, not {field.kind}"
        return ""

    def _store(self, client: Any, batch: list[Write]) -> None:
        existing = set()
        if client is not None:
            pipeline = client.pipeline(transaction=False)
            for write in batch:
                pipeline.exists(write.key)
            existing = {write.key for write, exists in zip(batch, pipeline.execute(), strict=True) if exists}
        writes: list[tuple[Write, bool]] = []
        for write in batch:
            if write.key in existing and not self._replaces:
                self._skipped.add("the key exists; --replace replaces it", f"line {write.line}")
            else:
                writes.append((write, write.key in existing))
                existing.add(write.key)
        replies = [None] * len(writes) if client is None else _send(client, writes)
        for (write, replaces), reply in zip(writes, replies, strict=True):
            if isinstance(reply, Exception):
                self._skipped.add(
                    f"the server replied {shown(reply).rpartition('caused error: ')[2]}", f"line {write.line}"
                )
                continue
            self._stored += 1
            self._replaced += replaces
            self._first_key = self._first_key or write.key
            if write.flaw:
                self._not_indexed.add(write.flaw, f"line {write.line}")

    def _report_storing(self, is_done: bool) -> None:
        what = counted(self._stored, "JSON document" if self._is_json else "hash")
        first = f", the first at {shown(self._first_key)}" if self._stored else ""
        replaced = f"; {self._replaced:,} replaced existing keys" if self._replaced else ""
        print(f"{'Stored' if is_done else 'Would store'} {what}{first}{replaced}.")
        if self._skipped.total():
            print("Not stored:", *self._skipped.lines(), sep="\n")

    def _report_indexing(self, client: Any, failures_before: int) -> int:
        """The server knows how many documents the index refused; the reasons are those of our schema."""
        failures, last_error = self._not_indexed.total(), b""
        if client is not None:
            info = connection.index_info(client, self._index)
            failures = int(info[b"hash_indexing_failures"]) - failures_before
            last_error = connection.pairs(info.get(b"Index Errors", [])).get(b"last indexing error", b"")
            documents = counted(int(info[b"num_docs"]), "document")
            print(f"The index has {documents}.  Try: FT.SEARCH {shlex.quote(self._index)} '*'")
        if failures:
            print("Stored, but not indexed:", *self._not_indexed.lines(), sep="\n")
            if (others := failures - self._not_indexed.total()) > 0:
                print(f"  {others:,}: refused by the index, the last with {shown(last_error)}")
        return min(failures, 1)


def _packed(vector: list[Any]) -> bytes:
    try:
        return struct.pack(f"<{len(vector)}f", *map(float, vector))
    except OverflowError:
        raise ValueError("a number of a vector does not fit 32 bits") from None


def _send(client: Any, writes: list[tuple[Write, bool]]) -> list[object]:
    """The reply or the error for each write.  A key that is replaced stays if the new value is refused."""
    pipeline = client.pipeline(transaction=False)
    for write, replaces in writes:
        if replaces:
            pipeline.execute_command("EVAL", _REPLACE, 1, write.key, write.command[0], *write.command[2:])
        else:
            pipeline.execute_command(write.command[0].decode(), *write.command[1:])
    return list(pipeline.execute(raise_on_error=False))


#: The first line makes the server refuse the whole script if it is out of memory.
_REPLACE: Final = """#!lua
local old = redis.call('DUMP', KEYS[1])
redis.call('DEL', KEYS[1])
local reply
for first = 2, #ARGV, 1000 do
    reply = redis.pcall(ARGV[1], KEYS[1], unpack(ARGV, first, math.min(first + 999, #ARGV)))
    if type(reply) == 'table' and reply.err then
        if old then redis.call('RESTORE', KEYS[1], 0, old, 'REPLACE') end
        break
    end
end
return reply"""
