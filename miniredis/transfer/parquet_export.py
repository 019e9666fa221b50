"""Writes Parquet files from which other programs read the stored values, and `import` exactly the same records.

A column of Parquet cannot tell null from a missing member, or 10 from 10.0.  The column's metadata says which is meant.
If that differs between its rows, one further column has the JSON of the values that `import` would otherwise change.
"""

import json
import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from decimal import Decimal
from enum import Enum, auto
from functools import cache
from itertools import chain
from typing import IO, Any, Final

from miniredis.transfer.files import Format, library
from miniredis.transfer.numbers import Lookalikes
from miniredis.transfer.parquet import DECIMALS, ENCODING, GROUP_RECORDS, INTEGER, NULLS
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
    if INTEGER.fullmatch(text):
        return True
    if not _FRACTION.fullmatch(text):
        return False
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

    def add(self, values: list[Any], depth: int = 0) -> None:
        values = [each for each in values if each is not None]
        if not values or self.kind is Kind.MIXED:
            return
        kind, *others = (_KINDS[each] for each in set(map(type, values)))
        if self.kind is None and not others:
            names = [""] if kind is Kind.LIST else filter(_MEMBER.fullmatch, values[0]) if kind is Kind.OBJECT else []
            self.kind, self.parts = kind, {name: Shape() for name in names}
        if others or kind is not self.kind or depth > MAX_DEPTH:
            self.kind = Kind.MIXED
        elif kind is Kind.NUMBER:
            self._add_numbers(values)
        elif kind is Kind.LIST:
            self.parts[""].add([*chain.from_iterable(values)], depth + 1)
        elif kind is Kind.OBJECT and self.parts and all(each.keys() == self.parts.keys() for each in values):
            for name, part in self.parts.items():
                part.add([each[name] for each in values], depth + 1)
        elif kind is Kind.OBJECT:
            self.kind = Kind.MIXED

    def _add_numbers(self, numbers: list[str]) -> None:
        if integers := [int(each) for each in numbers if each.lstrip("-").isdigit()]:
            self.low, self.high = min(self.low, *integers), max(self.high, *integers)
            self.decimals &= {0}
        self.has_fractions |= len(integers) < len(numbers)
        # Only last zeros need padding.  A number with an exponent gets none.
        fractions = (each.partition(".")[2] for each in numbers if "." in each and "e" not in each)
        for length, is_padded in {(len(each), each[-1] == "0") for each in fractions}:
            self.decimals &= {length} if is_padded else set(range(length + 1))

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

    def converter(self) -> Callable[[Any], Any]:
        """Turns a value that is not null into one for pyarrow."""
        parts = {name: each.converter() for name, each in self.parts.items()}
        if self.kind is Kind.LIST:
            return lambda value: [None if each is None else parts[""](each) for each in value]
        if self.kind is Kind.OBJECT:
            return lambda value: {name: None if each is None else parts[name](each) for name, each in value.items()}
        if self.kind is Kind.NUMBER:
            return float if self.has_fractions else int
        return bool if self.kind is Kind.BOOLEAN else str


class Column:
    """Give it all values with `add`, then call `settle`."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.shape = Shape()
        self._types: set[type] = set()
        self._count = 0
        self._has_nulls = self._has_vectors = False
        self._lookalikes = Lookalikes(name)
        self._is_text = self._is_json = False
        self._decimals: int | None = 1
        self._has_gaps = False
        #: Whether it has lists or objects, which are JSON without --nested.
        self.needs_nesting = False

    def add(self, values: list[Any], in_hash: bool) -> None:
        self._count += len(values)
        self._has_nulls |= None in values
        types = set(map(type, values)) - {type(None)}
        self._types |= types
        may_be_numbers = in_hash and self.shape.kind in (None, Kind.NUMBER) and self.name != KEY_COLUMN
        if in_hash and types == {list}:
            self._has_vectors = True
            values = [[Number("0.5")]]  # any vector is a list of doubles, and its index restores the bytes
        elif may_be_numbers and types == {str} and all(map(_is_number, values)):
            self._lookalikes.add(range(len(values)), values, "".join(values))
            if any("0.0000" in each and "e" in repr(float(each)) for each in values):
                self.shape.decimals.clear()  # `import` would write it with an exponent
            values = [*map(Number, values)]
        self.shape.add(values)

    def settle(self, records: int, nests: bool) -> None:
        fitting = self.shape.common_decimals()
        self._decimals = 1 if 1 in fitting else min(fitting, default=None)
        self._has_gaps = self._count < records
        is_version = self._lookalikes.version() is not None and not self._lookalikes.is_amount
        self._is_text = self.shape.is_mixed() or is_version
        self._is_json = self._is_text and str not in self._types
        self.needs_nesting = bool(self._types & {list, dict}) and not self._has_vectors and not nests
        if self.needs_nesting:
            self._is_text = self._is_json = True

    def is_exact(self) -> bool:
        """Whether the cells and the metadata are enough for `import`."""
        if self._has_nulls and self._has_gaps and not self.needs_nesting:
            return False
        return self._is_json or (self._types == {str} if self._is_text else self._decimals is not None)

    def needs_nullable_integers(self) -> bool:
        """By default pandas reads integers with nulls as doubles, which rounds long IDs."""
        return not self._is_text and self.shape.has_long_integers() and (self._has_nulls or self._has_gaps)

    def field(self, arrow: Any) -> Any:
        metadata = {ENCODING: b"json"} if self._is_json else {}
        if self._has_nulls and not self._has_gaps and not self.needs_nesting:
            metadata[NULLS] = b"stored"
        if not self._is_text and self._decimals not in (1, None):
            metadata[DECIMALS] = str(self._decimals).encode()
        return arrow.field(
            self.name, arrow.string() if self._is_text else self.shape.arrow_type(arrow), metadata=metadata
        )

    def cells(self, records: Sequence[Record]) -> list[Any]:
        if self.needs_nesting:
            return [to_json(each[self.name]) if self.name in each else None for each in records]
        convert = to_json if self._is_json else to_text if self._is_text else self.shape.converter()
        return [None if (value := each.get(self.name)) is None else convert(value) for each in records]

    def would_change(self, value: Any) -> bool:
        """Whether `import` may get another value from the cell."""
        if value is None:
            return self._has_gaps
        if self._is_text:
            return not self._is_json and type(value) is not str
        return self._decimals is None and not (isinstance(value, str) and repr(float(value)) == value)


def _columns(batches: Iterable[Sequence[Record]], nests: bool) -> dict[str, Column]:
    columns: dict[str, Column] = {}
    count = 0
    for records in batches:
        count += len(records)
        members: dict[tuple[str, bool], list[Any]] = defaultdict(list)
        for record in records:
            in_hash = record.get(AS_MEMBER, "hash") == "hash"
            for name, value in record.items():
                members[name, in_hash].append(value)
        for (name, in_hash), values in members.items():
            if name not in columns:
                columns[name] = Column(name)
            columns[name].add(values, in_hash)
    for column in columns.values():
        column.settle(count, nests)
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
    file: IO[bytes], batches: Iterable[Sequence[Record]], again: Iterable[Sequence[Record]], nests: bool
) -> list[str]:
    """Returns notes for the user.  The records are needed twice, since the types of the columns come first."""
    arrow, parquet = library("pyarrow", Format.PARQUET), library("pyarrow.parquet", Format.PARQUET)
    columns = _columns(batches, nests)
    inexact = {name: each for name, each in columns.items() if not each.is_exact()}
    fields = [each.field(arrow) for each in columns.values()]
    extra, notes = "_exact", []
    if nested := [name for name, each in columns.items() if each.needs_nesting and not each.shape.is_mixed()]:
        notes.append(f"The cells of {shown(', '.join(nested))} are JSON; --nested writes lists and objects as such.")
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
            filled = {name: arrow.array(columns[name].cells(records), types[name]) for name in set().union(*records)}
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
