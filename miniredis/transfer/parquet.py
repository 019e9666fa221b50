"""Reads Parquet files with pyarrow, a batch at a time."""

import base64
import datetime
import json
import math
import re
import struct
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from decimal import Decimal
from pathlib import Path
from typing import IO, Any, Final
from urllib.parse import unquote

from miniredis.transfer.files import Format, check_size, library
from miniredis.transfer.indexes import unpacked
from miniredis.transfer.records import (
    BATCH_BYTES,
    BATCH_RECORDS,
    Batch,
    Number,
    Record,
    parse_json,
    to_json,
    to_text,
)
from miniredis.transfer.report import Findings, Notes, TransferError, shown

#: The metadata of an exported column.  "json": its cells are JSON.  "exact": they have the exact values of others.
ENCODING: Final = b"miniredis.encoding"
#: Its nulls are members that are null, not missing ones.
NULLS: Final = b"miniredis.nulls"
#: Its doubles were stored with at least so many decimals.
DECIMALS: Final = b"miniredis.decimals"
#: The most rows of an exported row group.
GROUP_RECORDS: Final = 20 * BATCH_RECORDS
#: Rows that are measured at a time if their texts must be unpacked for that.
DELTA_RECORDS: Final = 100
#: The bytes of a value, by its physical type.
_WIDTHS: Final = {"INT32": 4, "FLOAT": 4, "INT64": 8, "DOUBLE": 8, "INT96": 12}
INTEGER: Final = re.compile(r"0|-?[1-9]\d{0,17}", re.ASCII)


#: A file, and the values that all its rows have.
type Part = tuple[IO[bytes] | Path, Record]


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
    texts = {name for _, shared in parts for name, value in shared.items() if not INTEGER.fullmatch(value)}
    for _, shared in parts:
        shared.update({name: Number(shared[name]) for name in shared.keys() - texts})
    return parts


class ParquetRecords:
    """A null is no value, unless `export` has marked it.  The line of a record is the number of its row."""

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
        labels, periods = _described_by_pandas(file)
        for name in [each.name for each in file.schema_arrow if each.name not in periods and _has_periods(each)]:
            self._notes.add(f"{shown(name)} contains periods of pandas, which are stored as counts since 1970.")
        for rows in file.iter_batches(self._batch_rows, use_threads=False):
            records: list[Record] = [dict(shared) for _ in range(rows.num_rows)]
            for name, numbers in labels.items():
                for record, number in zip(records, numbers, strict=False):
                    record[name] = Number(number)
            for field, column in zip(rows.schema, rows.columns, strict=True):
                values = self._values(column)
                if field.name in periods:
                    values = [self._period(each, periods[field.name], field.name) for each in values]
                if field.name in exact:
                    both = zip(values, exact[field.name], strict=False)
                    values = [fine if str(fine)[:4] == str(coarse)[:4] else coarse for coarse, fine in both]
                self._add_column(records, field, values)
            yield records

    def _add_column(self, records: list[Record], field: Any, values: list[Any]) -> None:
        about = field.metadata or {}
        encoding = about.get(ENCODING)
        if DECIMALS in about:
            values = with_decimals(values, int(about[DECIMALS][:2]))
        for record, value in zip(records, values, strict=True):
            if value is None:
                if NULLS in about:
                    record[field.name] = None
            elif encoding == b"exact":
                exact = parse_json(value)
                if not isinstance(exact, dict):
                    raise ValueError(f"the column {shown(field.name)} is damaged")
                # Another program may have changed a cell since the export.
                record.update({name: each for name, each in exact.items() if _is_same(record.get(name), each)})
            else:
                record[field.name] = parse_json(value) if encoding == b"json" else self._plain(value, field)

    def _period(self, count: Any, unit: str, name: str) -> Any:
        """pandas stores a period as the number of its units since 1970."""
        if type(count) is not int:
            return count
        if unit == "D":
            return datetime.date(1970, 1, 1) + datetime.timedelta(count)
        if unit == "M":
            return f"{1970 + count // 12}-{count % 12 + 1:02}"
        if unit == "Q-DEC":
            return f"{1970 + count // 4}Q{count % 4 + 1}"
        if unit in ("Y-DEC", "A-DEC"):
            return 1970 + count
        self._notes.add(f"{shown(name)} has periods of pandas, which are stored as counts of {shown(unit)} since 1970.")
        return count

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


def _described_by_pandas(file: Any) -> tuple[dict[str, Iterator[int]], dict[str, str]]:
    """The labels of the rows, which are in no column if they are a range; and the unit of each column of periods."""
    labels: dict[str, Iterator[int]] = {}
    periods: dict[str, str] = {}
    with suppress(LookupError, TypeError, ValueError, OverflowError, RecursionError):  # the file is not from pandas
        about = json.loads(file.schema_arrow.metadata[b"pandas"])
        for index in (each for each in about["index_columns"] if isinstance(each, dict)):
            numbers = range(index["start"], index["stop"], index["step"])
            name = "index" if index["name"] is None else str(index["name"])
            is_default = index["name"] is None and numbers == range(len(numbers))
            # A part of a table has the metadata of the whole one.
            if not is_default and len(numbers) == file.metadata.num_rows and name not in file.schema_arrow.names:
                labels[name] = iter(numbers)
        for column in about["columns"]:
            if period := re.fullmatch(r"period\[(.+)\]", column["numpy_type"]):
                periods[column["field_name"]] = period[1]
    # Other programs drop the metadata of the table when they write it again, but keep that of its columns.
    periods |= {field.name: unit for field in file.schema_arrow if (unit := _unit_of_period(field))}
    return labels, periods


def _unit_of_period(field: Any) -> str:
    """Empty for another type.  pyarrow knows the type only if pandas was imported."""
    about = field.metadata or {}
    if getattr(field.type, "extension_name", None) == "pandas.period":
        return str(field.type.freq)
    if about.get(b"ARROW:extension:name") != b"pandas.period":
        return ""
    with suppress(LookupError, TypeError, ValueError, RecursionError):
        return str(json.loads(about[b"ARROW:extension:metadata"])["freq"])
    return "an unknown unit"


def _has_periods(field: Any) -> bool:
    members = [field.type.field(at) for at in range(field.type.num_fields)]
    return bool(_unit_of_period(field)) or any(map(_has_periods, members))


def with_decimals(value: Any, count: int) -> Any:
    """A value whose doubles are numbers with at least `count` decimals.  Nothing is rounded."""
    if isinstance(value, float) and math.isfinite(value):
        if "e" in (text := repr(value)):
            return Number(text)
        whole, _, fraction = text.removesuffix(".0").partition(".")
        return Number(f"{whole}.{fraction.ljust(count, '0')}".rstrip("."))
    if isinstance(value, dict):
        return {name: with_decimals(each, count) for name, each in value.items()}
    return [with_decimals(each, count) for each in value] if isinstance(value, list) else value


def _is_same(cell: Any, exact: Any) -> bool:
    """Whether `export` has made a cell of this value."""
    if type(cell) is str:
        return cell == to_text(exact)
    return bool(json.loads(to_json(cell)) == json.loads(to_text(exact)))
