"""`miniredis export FILE`: writes the hashes or JSON documents under a prefix in a form that `import` reads back."""

from __future__ import annotations

import argparse
import csv
import gzip
import io
import os
import re
import struct
import sys
import tempfile
from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack
from typing import IO, Any, Final

from redis import ResponseError
from tqdm import tqdm

from miniredis.operating_system import replace_file
from miniredis.transfer import connection
from miniredis.transfer.cells import Number
from miniredis.transfer.connection import ID_COLUMNS, KEY_COLUMN, pairs
from miniredis.transfer.csv_table import as_cell
from miniredis.transfer.json_records import Record, flattened, parse_json, to_json, to_text
from miniredis.transfer.report import Findings, TransferError, counted, run_program, shown

BATCH_KEYS: Final = 500
#: The codes of `struct` for the types of vector fields.
VECTOR_CODES: Final = {b"FLOAT16": "e", b"FLOAT32": "f", b"FLOAT64": "d", b"INT8": "b", b"UINT8": "B"}


def main(words: Sequence[str]) -> int:
    parser = argparse.ArgumentParser(
        prog="miniredis export",
        description="Write the hashes and JSON documents whose keys begin with a prefix to a CSV or JSON Lines file.",
        epilog="The exit status is 1 if something was left out, and 2 after an error.",
    )
    parser.add_argument("file", help="ends in .csv, .tsv or .jsonl, and then .gz to compress it; - for the output")
    connection.add_arguments(parser)
    parser.add_argument("--format", choices=["csv", "tsv", "jsonl"], help="default: by the file's name, else jsonl")
    parser.add_argument("--excel", action="store_true", help="begin with the mark by which Excel recognises UTF-8")
    parser.add_argument("--force", action="store_true", help="replace the file if it exists")
    options = parser.parse_intermixed_args(words)
    return run_program(parser, lambda: _run(options))


def _run(options: argparse.Namespace) -> int:
    prefix = connection.prefix_of(options).encode()
    if options.file != "-" and os.path.exists(options.file) and not options.force:
        raise TransferError(f"{options.file} exists; --force replaces it")
    ending = options.file.lower().removesuffix(".gz").rpartition(".")[2]
    form = options.format or (ending if ending in ("csv", "tsv") else "jsonl")
    with tempfile.TemporaryFile("w+", encoding="utf-8", newline="\n") as spool:
        export = Export(prefix, spool)
        with connection.connect(options.database, may_create=False) as client:
            export.read(client)
        _write_file(options.file, "utf-8-sig" if options.excel else "utf-8", export.lines(form))
    print(f"Wrote {counted(export.count, 'record')}.", file=sys.stderr)
    if export.left_out.total():
        print("Left out:", *export.left_out.lines(), sep="\n", file=sys.stderr)
    return min(export.left_out.total(), 1)


def _write_file(path: str, encoding: str, lines: Iterable[str]) -> None:
    """The file appears only when it is complete."""
    part = f"{path}.{os.getpid()}.part"
    try:
        with ExitStack() as stack:
            data: Any = sys.stdout.buffer if path == "-" else stack.enter_context(open(part, "xb"))
            if path.endswith(".gz"):
                data = stack.enter_context(gzip.GzipFile("", "wb", fileobj=data))
            text = io.TextIOWrapper(data, encoding, newline="")
            text.writelines(lines)
            text.detach().flush()
        if path != "-":
            replace_file(part, path)
    finally:
        if os.path.exists(part):
            os.unlink(part)


def _natural(key: bytes) -> list[tuple[int, bytes]]:
    """Sorts `item:9` before `item:10`."""
    return [(len(part), part) if part.isdigit() else (0, part) for part in re.split(rb"(\d+)", key)]


def _vector_fields(client: Any, prefix: bytes) -> dict[bytes, str]:
    """The fields of hashes under the prefix that an index reads as vectors, with their codes for `struct`."""
    found: dict[bytes, str] = {}
    try:
        for name in client.execute_command("FT._LIST"):
            info = connection.index_info(client, name)
            prefixes = pairs(info[b"index_definition"])[b"prefixes"]
            if any(each.startswith(prefix) or prefix.startswith(each) for each in prefixes):
                for field in map(pairs, info[b"attributes"]):
                    if field.get(b"data_type") in VECTOR_CODES:
                        found[field[b"identifier"]] = VECTOR_CODES[field[b"data_type"]]
    except ResponseError:  # a server without search, or a user without it
        pass
    return found


def _shortest(number: float, code: str) -> Number:
    """The fewest digits from six on that give the same vector again."""
    texts = (f"{number:.{digits}g}" for digits in range(6, 18))
    return Number(next((text for text in texts if code in "bB" or _same(float(text), number, code)), "null"))


def _same(one: float, other: float, code: str) -> bool:
    return abs(one) < 1e309 and struct.pack(code, one) == struct.pack(code, other)


class Export:
    """Keeps the records in `spool`, since the columns of a table are known only after the last one."""

    def __init__(self, prefix: bytes, spool: IO[str]) -> None:
        self._prefix = prefix
        self._spool = spool
        self._vectors: dict[bytes, str] = {}
        self._columns: dict[str, None] = {}
        #: Whether the keys are numbered, and the columns that have had the key in each record: `import` finds those.
        self._is_numbered = True
        self._id_columns: set[str] | None = None
        self.count = 0
        self.left_out = Findings()

    def read(self, client: Any) -> None:
        pattern = re.sub(rb"([*?[\]\\])", rb"\\\1", self._prefix) + b"*"
        keys = sorted(set(client.scan_iter(match=pattern, count=10_000)), key=_natural)
        if not keys:
            raise TransferError(f"no key begins with {shown(self._prefix)}; name another beginning with --prefix")
        self._vectors = _vector_fields(client, self._prefix)
        with tqdm(total=len(keys), leave=False, unit=" keys", unit_scale=True, disable=None, delay=0.3) as bar:
            for start in range(0, len(keys), BATCH_KEYS):
                self._read_batch(client, keys[start : start + BATCH_KEYS])
                bar.update(BATCH_KEYS)

    def _read_batch(self, client: Any, keys: list[bytes]) -> None:
        pipeline = client.pipeline(transaction=False)
        for key in keys:
            pipeline.type(key)
        wanted = []
        for key, kind in zip(keys, pipeline.execute(raise_on_error=False), strict=True):
            if kind in (b"hash", b"ReJSON-RL"):
                wanted.append(key)
                pipeline.execute_command("HGETALL" if kind == b"hash" else "JSON.GET", key)
            elif kind != b"none":
                self.left_out.add("cannot be read" if isinstance(kind, Exception) else f"a {kind.decode()}", shown(key))
        for key, value in zip(wanted, pipeline.execute(raise_on_error=False), strict=True):
            try:
                if isinstance(value, Exception):
                    self.left_out.add("cannot be read", shown(key))
                elif value:
                    record = self._of_hash(key, value) if isinstance(value, dict) else parse_json(value.decode())
                    self._add(key, record)
            except UnicodeDecodeError:
                self.left_out.add("a name that is not UTF-8", shown(key))

    def _of_hash(self, key: bytes, fields: dict[bytes, bytes]) -> Record:
        record: Record = {}
        for name, value in fields.items():
            code = self._vectors.get(name)
            if code is not None and len(value) % struct.calcsize(code) == 0:
                record[name.decode()] = [_shortest(each, code) for (each,) in struct.iter_unpack("<" + code, value)]
                continue
            try:
                record[name.decode()] = value.decode()
            except UnicodeDecodeError:
                self.left_out.add(f"the field {shown(name)}, which is not UTF-8", shown(key))
        return record

    def _add(self, key: bytes, record: object) -> None:
        if not isinstance(record, dict) or KEY_COLUMN in record:
            self.left_out.add(f"not an object, or one with a member {KEY_COLUMN}", shown(key))
            return
        name = key[len(self._prefix) :].decode()
        self.count += 1
        ids = {column for column in record if column.lower() in ID_COLUMNS}
        self._is_numbered = self._is_numbered and name == str(self.count) and not ids
        same = {column for column in ids if record[column] == name and len(ids) == 1}
        self._id_columns = same if self._id_columns is None else self._id_columns & same
        self._columns.update(dict.fromkeys(flattened(record)))
        self._spool.write(to_json({KEY_COLUMN: name, **record}) + "\n")

    def lines(self, form: str) -> Iterator[str]:
        needs_keys = not self._is_numbered and not self._id_columns
        columns = [KEY_COLUMN, *self._columns] if needs_keys else list(self._columns)
        buffer = io.StringIO()
        table = csv.writer(buffer, "excel-tab" if form == "tsv" else "excel")

        def row(cells: Iterable[str]) -> str:
            buffer.seek(0)
            buffer.truncate()
            table.writerow(map(as_cell, cells))
            return buffer.getvalue()

        if form != "jsonl":
            yield row(columns)
        self._spool.seek(0)
        for line in self._spool:
            record = parse_json(line)
            assert isinstance(record, dict)
            if not needs_keys:
                del record[KEY_COLUMN]
            if form == "jsonl":
                yield to_json(record) + "\n"
            else:
                flat = flattened(record)
                yield row(to_text(flat.get(column, "")) for column in columns)
