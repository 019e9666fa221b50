"""Reads and writes Parquet files with pyarrow, a batch at a time."""

from __future__ import annotations

import base64
import datetime
import math
import re
import struct
from collections.abc import Callable, Iterable, Iterator, Sequence
from decimal import Decimal
from typing import IO, Any, Final

from miniredis.transfer.files import Format, library
from miniredis.transfer.indexes import is_vector, unpacked
from miniredis.transfer.records import AS_MEMBER, BATCH_RECORDS, KEY_COLUMN, Batch, Number, Record, parse_json, to_json
from miniredis.transfer.report import Findings, Notes, TransferError, shown

#: The metadata of a column whose values are written as JSON, since they have no one type of Parquet.
AS_JSON: Final = {b"miniredis.encoding": b"json"}
#: Batches of records in a row group.
GROUP_BATCHES: Final = 20
_INTEGER: Final = re.compile(r"0|-?[1-9]\d{0,17}", re.ASCII)


class ParquetRecords:
    """A null is no value.  The line of a record is the number of its row."""

    def __init__(self, data: IO[bytes], notes: Notes) -> None:
        self._arrow = library("pyarrow", Format.PARQUET)
        self._data = data
        self._notes = notes

    def batches(self, skipped: Findings) -> Iterator[Batch]:
        line = 1
        try:
            file = library("pyarrow.parquet", Format.PARQUET).ParquetFile(self._data)
            for rows in file.iter_batches(BATCH_RECORDS, use_threads=False):
                records: list[Record] = [{} for _ in range(rows.num_rows)]
                for field, column in zip(rows.schema, rows.columns, strict=True):
                    is_json = field.metadata == AS_JSON
                    for record, value in zip(records, self._values(column), strict=True):
                        if value is not None:
                            record[field.name] = parse_json(value) if is_json else self._plain(value, field)
                if records:
                    yield Batch([*range(line, line + len(records))], records)
                line += len(records)
        except (self._arrow.ArrowException, OSError, ValueError, OverflowError) as problem:
            raise TransferError(f"the Parquet file cannot be read: {problem}") from None

    def _values(self, column: Any) -> list[Any]:
        types = self._arrow.types
        # Python's times have no nanoseconds.
        if (types.is_timestamp(column.type) or types.is_time(column.type)) and column.type.unit == "ns":
            texts = column.cast(self._arrow.string()).to_pylist()
            return [text and re.sub(r"\.0+\b", "", text) for text in texts]
        return list(column.to_pylist())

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
        group = []
        for records in again:
            columns = [
                [convert(record[name]) if name in record else None for record in records]
                for name, convert in converters.items()
            ]
            group.append(arrow.record_batch(columns, schema=schema))
            if len(group) == GROUP_BATCHES:
                writer.write_table(arrow.Table.from_batches(group))
                group = []
        if group:
            writer.write_table(arrow.Table.from_batches(group))
