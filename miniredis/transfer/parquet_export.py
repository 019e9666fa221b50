"""Writes Parquet files from which other programs read the stored values, and `import` exactly the same records.

A column of Parquet cannot tell null from a missing member, or 10 from 10.0.  The column's metadata says which is meant.
If that differs between its rows, one further column has the JSON of the values that `import` would otherwise change.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Sequence
from decimal import Decimal
from enum import Enum, auto
from functools import cache
from typing import IO, Any, Final

from miniredis.transfer.files import Format, library
from miniredis.transfer.numbers import Lookalikes
from miniredis.transfer.parquet import DECIMALS, ENCODING, GROUP_RECORDS, INTEGER, NULLS, with_decimals
from miniredis.transfer.records import AS_MEMBER, BATCH_BYTES, KEY_COLUMN, Number, Record, to_json, to_text
from miniredis.transfer.report import shown

#: A row group ends at this size, or after GROUP_RECORDS.
GROUP_BYTES: Final = 20 * BATCH_BYTES
#: Values that are nested deeper are written as JSON.
MAX_DEPTH: Final = 8
#: A double has every integer up to this one.
MAX_EXACT: Final = 2**53
_FRACTION: Final = re.compile(r"-?(0|[1-9]\d{0,15})(\.\d{1,20}|(\.\d{1,20})?e[-+]\d{2,3})", re.ASCII)
#: pyarrow finds nested columns by paths with points.
_MEMBER: Final = re.compile(r"[^.\0]+")


class Kind(Enum):
    BOOLEAN = auto()
    NUMBER = auto()
    TEXT = auto()
    LIST = auto()
    OBJECT = auto()
    #: Parquet has no one type for the values.
    MIXED = auto()


_KINDS: Final = {bool: Kind.BOOLEAN, Number: Kind.NUMBER, str: Kind.TEXT, list: Kind.LIST, dict: Kind.OBJECT}


def _is_number(text: str) -> bool:
    """Whether a text of a hash is a number whose value Parquet keeps."""
    if not _FRACTION.fullmatch(text):
        return INTEGER.fullmatch(text) is not None
    shortest = repr(float(text))
    return shortest == text or ("e" not in text and Decimal(shortest) == Decimal(text))


class Shape:
    """Finds the type of Parquet for values of JSON."""

    def __init__(self) -> None:
        #: None while all values are null.
        self.kind: Kind | None = None
        #: Those of an object's members; that of a list's elements has the name "".
        self.parts: dict[str, Shape] = {}
        self.has_fractions = False
        #: The range of the integers.
        self.low = self.high = 0
        #: The numbers of decimals with which `with_decimals` gives the digits of every number.
        self.decimals = set(range(21))

    def add(self, value: Any, depth: int = 0) -> None:
        if value is None or self.kind is Kind.MIXED:
            return
        kind = _KINDS[type(value)]
        if self.kind is None:
            names = [""] if kind is Kind.LIST else filter(_MEMBER.fullmatch, value) if kind is Kind.OBJECT else []
            self.kind, self.parts = kind, {name: Shape() for name in names}
        has_other_members = kind is Kind.OBJECT and (not value or value.keys() != self.parts.keys())
        if kind is not self.kind or has_other_members or depth > MAX_DEPTH:
            self.kind = Kind.MIXED
        elif kind is Kind.NUMBER:
            self._add_number(value)
        elif kind is Kind.LIST:
            for each in value:
                self.parts[""].add(each, depth + 1)
        elif kind is Kind.OBJECT:
            for name, each in value.items():
                self.parts[name].add(each, depth + 1)

    def _add_number(self, number: str) -> None:
        if number.lstrip("-").isdigit():
            self.low, self.high = min(self.low, int(number)), max(self.high, int(number))
            self.decimals &= {0}
        else:
            self.has_fractions = True
            if "e" in number:  # only the value matters: a hash has the digits of `repr`
                return
            double = float(number)
            self.decimals = {each for each in self.decimals if with_decimals(double, each) == number}

    def has_long_integers(self) -> bool:
        return max(-self.low, self.high) > MAX_EXACT

    def is_mixed(self) -> bool:
        is_too_long = self.has_long_integers() if self.has_fractions else self.low < 0 and self.high >= 2**63
        return self.kind is Kind.MIXED or is_too_long or any(each.is_mixed() for each in self.parts.values())

    def common_decimals(self) -> set[int]:
        own = self.decimals if self.has_fractions else Shape().decimals
        return own.intersection(*(each.common_decimals() for each in self.parts.values()))

    def arrow_type(self, arrow: Any) -> Any:
        if self.kind is Kind.LIST:
            return arrow.list_(self.parts[""].arrow_type(arrow))
        if self.kind is Kind.OBJECT:
            return arrow.struct([(name, each.arrow_type(arrow)) for name, each in self.parts.items()])
        if self.kind is Kind.NUMBER:
            return arrow.float64() if self.has_fractions else arrow.int64() if self.high < 2**63 else arrow.uint64()
        return arrow.bool_() if self.kind is Kind.BOOLEAN else arrow.string()

    def cell(self, value: Any) -> Any:
        if value is None or self.kind in (Kind.TEXT, Kind.BOOLEAN):
            return value
        if self.kind is Kind.NUMBER:
            return float(value) if self.has_fractions else int(value)
        if self.kind is Kind.LIST:
            return [*map(self.parts[""].cell, value)]
        return {name: self.parts[name].cell(each) for name, each in value.items()}


class Column:
    """Give it all values with `add`, then call `settle`."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.shape = Shape()
        self._types: set[type] = set()
        self._count = 0
        self._has_nulls = self._has_vectors = False
        self._lookalikes = Lookalikes(name)
        self._is_text = self._is_json = self._writes_null_as_json = False
        self._decimals: int | None = 1
        self._has_gaps = False

    def add(self, value: Any, in_hash: bool) -> None:
        self._count += 1
        if value is None:
            self._has_nulls = True
            return
        self._types.add(type(value))
        if in_hash and type(value) is list:
            self._has_vectors = True
            value = [Number("0.5")]  # any vector is a list of doubles, and its index restores the bytes
        elif in_hash and self.shape.kind in (None, Kind.NUMBER) and self.name != KEY_COLUMN and _is_number(value):
            self._lookalikes.add([0], [value], value)
            value = Number(value)
        self.shape.add(value)

    def settle(self, records: int, like_0_4: bool) -> None:
        fitting = self.shape.common_decimals()
        self._decimals = 1 if 1 in fitting else min(fitting, default=None)
        self._has_gaps = self._count < records
        is_version = self._lookalikes.version() is not None and not self._lookalikes.is_amount
        self._is_text = self.shape.is_mixed() or is_version
        self._is_json = self._is_text and str not in self._types
        if like_0_4:
            is_nested = bool(self.shape.parts) and not self._has_vectors
            self._is_text |= self._has_nulls or is_nested or self._decimals != 1
            self._is_json = self._writes_null_as_json = self._is_text and (self._has_nulls or self._types != {str})

    def is_exact(self) -> bool:
        """Whether the cells and the metadata are enough for `import`."""
        if self._has_nulls and self._has_gaps and not self._writes_null_as_json:
            return False
        return self._is_json or (self._types == {str} if self._is_text else self._decimals is not None)

    def needs_nullable_integers(self) -> bool:
        """By default pandas reads integers with nulls as doubles, which rounds long IDs."""
        return not self._is_text and self.shape.has_long_integers() and (self._has_nulls or self._has_gaps)

    def field(self, arrow: Any) -> Any:
        metadata = {ENCODING: b"json"} if self._is_json else {}
        if self._has_nulls and not self._has_gaps and not self._writes_null_as_json:
            metadata[NULLS] = b"stored"
        if not self._is_text and self._decimals not in (1, None):
            metadata[DECIMALS] = str(self._decimals).encode()
        return arrow.field(
            self.name, arrow.string() if self._is_text else self.shape.arrow_type(arrow), metadata=metadata
        )

    def cell(self, record: Record) -> Any:
        value = record.get(self.name)
        if value is None:
            return "null" if self._writes_null_as_json and self.name in record else None
        return to_json(value) if self._is_json else to_text(value) if self._is_text else self.shape.cell(value)

    def would_change(self, value: Any) -> bool:
        """Whether `import` may get another value from the cell."""
        if value is None:
            return self._has_gaps
        if self._is_text:
            return not self._is_json and type(value) is not str
        return self._decimals is None and not (isinstance(value, str) and repr(float(value)) == value)


def _columns(batches: Iterable[Sequence[Record]], like_0_4: bool) -> dict[str, Column]:
    columns: dict[str, Column] = {}
    count = 0
    for records in batches:
        count += len(records)
        for record in records:
            in_hash = record.get(AS_MEMBER, "hash") == "hash"
            for name, value in record.items():
                if name not in columns:
                    columns[name] = Column(name)
                columns[name].add(value, in_hash)
    for column in columns.values():
        column.settle(count, like_0_4)
    return columns


def _for_pandas(columns: Iterable[Column]) -> dict[str, str] | None:
    described = []
    for each in filter(Column.needs_nullable_integers, columns):
        dtype = "Int64" if each.shape.high < 2**63 else "UInt64"
        described.append(
            {
                "name": each.name,
                "field_name": each.name,
                "pandas_type": dtype.lower(),
                "numpy_type": dtype,
                "metadata": None,
            }
        )
    about = {"index_columns": [], "column_indexes": [], "columns": described}
    return {"pandas": json.dumps(about)} if described else None


def _exact_values(record: Record, inexact: dict[str, Column]) -> str | None:
    values = {name: value for name, value in record.items() if name in inexact and inexact[name].would_change(value)}
    return to_json(values) if values else None


def write_parquet(
    file: IO[bytes], batches: Iterable[Sequence[Record]], again: Iterable[Sequence[Record]], like_0_4: bool
) -> list[str]:
    """Returns notes for the user.  The records are needed twice, since the types of the columns come first."""
    arrow, parquet = library("pyarrow", Format.PARQUET), library("pyarrow.parquet", Format.PARQUET)
    columns = _columns(batches, like_0_4)
    inexact = {name: each for name, each in columns.items() if not each.is_exact()}
    fields = [each.field(arrow) for each in columns.values()]
    extra, notes = "_exact", []
    if inexact:
        while extra in columns:
            extra += "_"
        fields.append(arrow.field(extra, arrow.string(), metadata={ENCODING: b"exact"}))
        notes.append(f"The column {extra} is only for import: it has the exact form of {shown(', '.join(inexact))}.")
    schema = arrow.schema(fields, _for_pandas(columns.values()))
    with parquet.ParquetWriter(file, schema) as writer:
        group, count, size = [], 0, 0
        nulls = cache(arrow.nulls)  # shared by the columns that a batch lacks
        types = dict(zip(schema.names, schema.types, strict=True))
        for records in again:
            filled = {
                name: arrow.array([*map(columns[name].cell, records)], types[name]) for name in set().union(*records)
            }
            if inexact:
                filled[extra] = arrow.array([_exact_values(each, inexact) for each in records], types[extra])
            arrays = [filled[name] if name in filled else nulls(len(records), each) for name, each in types.items()]
            group.append(arrow.record_batch(arrays, schema=schema))
            count, size = count + len(records), size + sum(each.nbytes for each in filled.values())
            if count >= GROUP_RECORDS or size >= GROUP_BYTES:
                writer.write_table(arrow.Table.from_batches(group))
                group, count, size = [], 0, 0
        if group:
            writer.write_table(arrow.Table.from_batches(group))
    return notes
