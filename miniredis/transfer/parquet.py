"""Reads and writes Parquet files with pyarrow, a batch at a time."""

from __future__ import annotations

import base64
import datetime
import math
import re
import struct
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from decimal import Decimal
from functools import cache
from pathlib import Path
from typing import IO, Any, Final
from urllib.parse import unquote

from miniredis.transfer.files import Format, check_size, library
from miniredis.transfer.indexes import is_vector, unpacked
from miniredis.transfer.records import (
    AS_MEMBER,
    BATCH_BYTES,
    BATCH_RECORDS,
    KEY_COLUMN,
    Batch,
    Number,
    Record,
    parse_json,
    to_json,
)
from miniredis.transfer.report import Findings, Notes, TransferError, shown

#: The metadata of a column whose values are written as JSON, since they have no one type of Parquet.
AS_JSON: Final = {b"miniredis.encoding": b"json"}
#: A row group ends at either limit.
GROUP_RECORDS: Final = 20 * BATCH_RECORDS
GROUP_BYTES: Final = 20 * BATCH_BYTES
#: Rows that are measured at a time if their texts must be unpacked for that.
DELTA_RECORDS: Final = 100
#: The bytes of a value, by its physical type.
_WIDTHS: Final = {"INT32": 4, "FLOAT": 4, "INT64": 8, "DOUBLE": 8, "INT96": 12}
_INTEGER: Final = re.compile(r"0|-?[1-9]\d{0,17}", re.ASCII)


#: A file, and the values that all its rows have.
Part = tuple[IO[bytes] | Path, Record]


def parts_in(folder: Path) -> list[Part]:
    """The files of a table of Spark, Hive or pyarrow.  A subfolder such as `year=2026` gives a column."""
    if (folder / "_delta_log").exists() or (folder / ".hoodie").exists():
        raise TransferError("the folder is a table with a log, whose files have deleted rows too; save it as Parquet")
    parts: list[Part] = []
    for path in sorted(folder.rglob("*"), key=lambda each: re.sub(r"\d+", lambda run: run[0].zfill(20), str(each))):
        names = path.relative_to(folder).parts
        if path.is_file() and not any(name[0] in "._" and "=" not in name for name in names) and path.stat().st_size:
            with path.open("rb") as file:
                if file.read(4) != b"PAR1":
                    raise TransferError(f"a folder is read as the parts of a Parquet table, and {path} is none")
            pairs = (map(unquote, name.split("=", 1)) for name in names[:-1] if "=" in name)
            parts.append((path, {name: value for name, value in pairs if value != "__HIVE_DEFAULT_PARTITION__"}))
    texts = {name for _, shared in parts for name, value in shared.items() if not _INTEGER.fullmatch(value)}
    for _, shared in parts:
        shared.update({name: Number(shared[name]) for name in shared.keys() - texts})
    return parts


class ParquetRecords:
    """A null is no value.  The line of a record is the number of its row."""

    def __init__(self, parts: list[Part], notes: Notes, max_bytes: int | None) -> None:
        self._arrow = library("pyarrow", Format.PARQUET)
        self._open = library("pyarrow.parquet", Format.PARQUET).ParquetFile
        self._parts = parts
        self._notes = notes
        size = rows = 0
        with self._reading():
            for data, _ in parts:
                rows += self._open(data).metadata.num_rows
                for more in self._sizes(data):
                    check_size(size := size + more, max_bytes)
        self._batch_rows = max(1, min(BATCH_RECORDS, BATCH_BYTES * rows // (size or 1)))

    @contextmanager
    def _reading(self) -> Iterator[None]:
        try:
            yield
        except (self._arrow.ArrowException, OSError, ValueError, OverflowError) as problem:
            raise TransferError(f"the Parquet file cannot be read: {problem}") from None

    def _sizes(self, data: IO[bytes] | Path) -> Iterator[int]:
        """Amounts that add up to the unpacked size: first what the file declares, then what repeated texts add."""
        file = self._open(data)
        texts, deltas, declared = set(), set(), 0
        for group in map(file.metadata.row_group, range(file.num_row_groups)):
            for at, leaf in enumerate(file.schema):
                chunk = group.column(at)
                width = max(_WIDTHS.get(leaf.physical_type, 1), leaf.length)
                yield max(chunk.total_uncompressed_size, chunk.num_values * width)
                is_delta = "DELTA_BYTE_ARRAY" in chunk.encodings
                if leaf.physical_type == "BYTE_ARRAY" and (chunk.has_dictionary_page or is_delta):
                    texts.add(leaf.path)
                    declared += chunk.total_uncompressed_size
                if any(each.startswith("DELTA") for each in chunk.encodings):
                    deltas.add(leaf.path)
        # As dictionaries, texts are measured without being repeated.  pyarrow cannot read deltas so.
        file = self._open(data, read_dictionary=[*texts - deltas])
        count = DELTA_RECORDS if texts & deltas else GROUP_RECORDS
        for at in range(file.num_row_groups) if texts else ():
            for rows in file.iter_batches(count, [at], [*texts], use_threads=False):
                size = sum(map(self._text_bytes, rows.columns))
                yield max(size - declared, 0)
                declared = max(declared - size, 0)

    def _text_bytes(self, column: Any) -> int:
        types = self._arrow.types
        if types.is_dictionary(column.type):
            lengths = library("pyarrow.compute", Format.PARQUET).binary_length(column.dictionary)
            return int(lengths.take(column.indices).sum().as_py() or 0)
        if types.is_struct(column.type):
            return sum(map(self._text_bytes, column.flatten()))
        return self._text_bytes(column.values) if column.type.num_fields else int(column.nbytes)

    def batches(self, skipped: Findings) -> Iterator[Batch]:
        line = 1
        with self._reading():
            for data, shared in self._parts:
                for records in filter(None, self._records(data, shared)):
                    yield Batch([*range(line, line + len(records))], records)
                    line += len(records)

    def _records(self, data: IO[bytes] | Path, shared: Record) -> Iterator[list[Record]]:
        # As nanoseconds, the INT96 times of Spark and Hive wrap around outside of the years 1678 to 2261.
        file = self._open(data, coerce_int96_timestamp_unit="us")
        times = [each.name for each in file.schema if each.physical_type == "INT96" and each.path == each.name]
        exact = {name: self._column(data, name) for name in times}
        for rows in file.iter_batches(self._batch_rows, use_threads=False):
            records: list[Record] = [dict(shared) for _ in range(rows.num_rows)]
            for field, column in zip(rows.schema, rows.columns, strict=True):
                is_json = field.metadata == AS_JSON
                values = self._values(column)
                if field.name in exact:
                    both = zip(values, exact[field.name], strict=False)
                    values = [fine if str(fine)[:4] == str(coarse)[:4] else coarse for coarse, fine in both]
                for record, value in zip(records, values, strict=True):
                    if value is not None:
                        record[field.name] = parse_json(value) if is_json else self._plain(value, field)
            yield records

    def _column(self, data: IO[bytes] | Path, name: str) -> Iterator[Any]:
        for rows in self._open(data).iter_batches(BATCH_RECORDS, columns=[name], use_threads=False):
            yield from self._values(rows.column(0))

    def _values(self, column: Any) -> list[Any]:
        """Python's times have no nanoseconds, and only the years 1 to 9999."""
        types, type_ = self._arrow.types, column.type
        if not types.is_temporal(type_) or "[ns" not in str(type_):
            with suppress(ValueError, OverflowError):
                return list(column.to_pylist())
        if types.is_duration(type_):
            return [None if each is None else _duration(each, type_.unit) for each in column.cast("int64").to_pylist()]
        if types.is_struct(type_):
            rows = zip(column.is_valid().to_pylist(), *map(self._values, column.flatten()), strict=True)
            names = [each.name for each in type_]
            return [dict(zip(names, row, strict=True)) if is_valid else None for is_valid, *row in rows]
        if type_.num_fields:
            lists = [self._values(each.values) if each.is_valid else None for each in column]
            return [each and [(*pair.values(),) for pair in each] for each in lists] if types.is_map(type_) else lists
        return [text and re.sub(r"\.0+\b", "", text) for text in column.cast("string").to_pylist()]

    def _plain(self, value: Any, field: Any) -> Any:
        """A value of pyarrow as one of JSON."""
        if value is None or isinstance(value, str | bool):
            return value
        if isinstance(value, float):
            if not math.isfinite(value):
                self._notes.add(f"{shown(field.name)} has NaN or infinity, which are read as null.")
                return None
            return self._plain([value], field)[0] if self._is_single(field.type) else Number(repr(value))
        if isinstance(value, int | Decimal):
            return Number(value if isinstance(value, int) else format(value, "f"))
        if isinstance(value, dict):
            return {name: self._plain(each, field) for name, each in value.items()}
        if isinstance(value, list | tuple):
            # As doubles, these would show digits that they never had.
            are_singles = self._is_single(field.type) and set(map(type, value)) == {float}
            if are_singles and (texts := unpacked(struct.pack(f"<{len(value)}f", *value), "FLOAT32")):
                return [*map(Number, texts)]
            if self._arrow.types.is_map(field.type) and all(isinstance(each, tuple) for each in value):
                return {str(name): self._plain(each, field) for name, each in value}
            return [self._plain(each, field) for each in value]
        if isinstance(value, bytes):
            try:
                return value.decode()
            except UnicodeDecodeError:
                self._notes.add(f"{shown(field.name)} has bytes that are not UTF-8, which are stored in Base64.")
                return base64.b64encode(value).decode()
        return value.isoformat(" ") if isinstance(value, datetime.datetime) else str(value)

    def _is_single(self, type_: Any) -> bool:
        """Whether it is FLOAT32, or a list of such."""
        return bool(self._arrow.types.is_float32(getattr(type_, "value_type", type_)))


def _duration(count: int, unit: str) -> str:
    """As Python writes it, with three more digits for nanoseconds."""
    micros, nanos = divmod(count * 1000 ** ("ns", "us", "ms", "s").index(unit), 1000)
    text = str(datetime.timedelta(microseconds=micros))
    return f"{text}{'' if '.' in text else '.000000'}{nanos:03}" if nanos else text


def _is_double(text: str) -> bool:
    try:
        return repr(float(text)) == text and math.isfinite(float(text))
    except ValueError:
        return False


def _kinds(value: Any, in_hash: bool) -> set[str]:
    """The types of Parquet from which `import` gets this value again.  In a hash a number and its text are the same."""
    if isinstance(value, bool):
        return {"bool"}
    if not isinstance(value, str):
        return {"vector"} if in_hash and is_vector(value) else set()
    kinds = {"string"} if in_hash or type(value) is str else set()
    if in_hash or type(value) is Number:
        kinds |= {"int64"} if _INTEGER.fullmatch(value) else {"double"} if _is_double(value) else set()
    return kinds


def write_parquet(file: IO[bytes], batches: Iterable[Sequence[Record]], again: Iterable[Sequence[Record]]) -> None:
    """The records are needed twice, since the types of the columns come first."""
    arrow, parquet = library("pyarrow", Format.PARQUET), library("pyarrow.parquet", Format.PARQUET)
    types: dict[str, tuple[Any, Callable[[Any], object]]] = {
        "int64": (arrow.int64(), int),
        "double": (arrow.float64(), float),
        "string": (arrow.string(), str),
        "bool": (arrow.bool_(), bool),
        "vector": (arrow.list_(arrow.float64()), lambda numbers: [*map(float, numbers)]),
    }
    kinds: dict[str, set[str]] = {}
    for records in batches:
        for record in records:
            in_hash = record.get(AS_MEMBER, "hash") == "hash"
            for name, value in record.items():
                possible = kinds.setdefault(name, {"string"} if name == KEY_COLUMN else set(types))
                if possible and not (possible == {"string"} and type(value) is str):
                    possible &= _kinds(value, in_hash)
    chosen = {name: next((types[each] for each in types if each in kinds[name]), None) for name in kinds}
    schema = arrow.schema(
        arrow.field(name, each[0]) if each else arrow.field(name, arrow.string(), metadata=AS_JSON)
        for name, each in chosen.items()
    )
    converters = {name: each[1] if each else to_json for name, each in chosen.items()}
    with parquet.ParquetWriter(file, schema) as writer:
        group, count, size = [], 0, 0
        nulls = cache(arrow.nulls)  # shared by the columns that a batch lacks
        column_types = dict(zip(schema.names, schema.types, strict=True))
        for records in again:
            filled = {
                name: arrow.array(
                    [converters[name](each[name]) if name in each else None for each in records], column_types[name]
                )
                for name in set().union(*records)
            }
            columns = [
                filled[name] if name in filled else nulls(len(records), each) for name, each in column_types.items()
            ]
            group.append(arrow.record_batch(columns, schema=schema))
            count, size = count + len(records), size + sum(each.nbytes for each in filled.values())
            if count >= GROUP_RECORDS or size >= GROUP_BYTES:
                writer.write_table(arrow.Table.from_batches(group))
                group, count, size = [], 0, 0
        if group:
            writer.write_table(arrow.Table.from_batches(group))
