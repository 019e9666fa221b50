"""Derives the schema of a search index from the records that it is to contain."""

from __future__ import annotations

import json
import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Final

from miniredis.transfer.cells import Number
from miniredis.transfer.json_records import Record

#: A shorter list of numbers is a list of amounts, not a vector.
MIN_DIMENSIONS: Final = 8
MAX_FIELDS: Final = 100
#: Texts are compared for this many different ones.
MAX_DISTINCT: Final = 1000
#: NUMERIC has doubles, so longer integers are indexed exactly only as tags.
MAX_EXACT_DIGITS: Final = 15
_PROSE_NAME: Final = re.compile(r"title|name|descr|text|body|summary|content|comment|review|plot", re.IGNORECASE)

#: The names that lead to a value; None stands for the elements of a list.
Place = tuple[str | None, ...]


def _dimensions(value: object) -> int:
    is_vector = isinstance(value, list) and len(value) >= MIN_DIMENSIONS
    return len(value) if is_vector and isinstance(value, list) and all(type(each) is Number for each in value) else 0


def leaves(value: object, place: Place = ()) -> Iterator[tuple[Place, object]]:
    """The texts, numbers, truth values and vectors in a record."""
    if isinstance(value, dict):
        for name, each in value.items():
            yield from leaves(each, (*place, name))
    elif isinstance(value, list) and not _dimensions(value):
        for each in value:
            yield from leaves(each, (*place, None))
    elif value is not None:
        yield place, value


def kind_of(value: object) -> str:
    """The kind of a leaf, for counts and messages."""
    if isinstance(value, list):
        return f"a list of {len(value)} numbers"
    return "a number" if isinstance(value, Number) else "a text" if isinstance(value, str) else "true or false"


@dataclass(frozen=True)
class Field:
    #: The field of the hash, or the JSONPath.
    source: str
    name: str
    type: str
    kind: str
    dimensions: int = 0

    def words(self) -> list[str]:
        named = [self.source] if self.source == self.name else [self.source, "AS", self.name]
        vector = ["HNSW", "6", "TYPE", "FLOAT32", "DIM", str(self.dimensions), "DISTANCE_METRIC", "COSINE"]
        return [*named, self.type, *{"VECTOR": vector, "NUMERIC": ["SORTABLE"]}.get(self.type, [])]


@dataclass
class _Values:
    kinds: Counter[str] = field(default_factory=Counter)
    dimensions: dict[str, int] = field(default_factory=dict)
    distinct: set[int] = field(default_factory=set)
    sampled: int = 0
    words: int = 0
    has_long_integers: bool = False

    def add(self, value: object) -> None:
        kind = kind_of(value)
        self.kinds[kind] += 1
        if isinstance(value, list):
            self.dimensions[kind] = len(value)
        elif isinstance(value, Number):
            self.has_long_integers = self.has_long_integers or (len(value) > MAX_EXACT_DIGITS and value.isdigit())
        elif isinstance(value, str) and len(self.distinct) < MAX_DISTINCT:
            self.distinct.add(hash(value))
            self.sampled += 1
            self.words += sum(any(map(str.isalpha, word)) for word in value.split(maxsplit=20))

    def is_prose(self, name: str) -> bool:
        """Whether people will search for words of the texts, and not for whole ones."""
        words = self.words / self.sampled
        is_varied = len(self.distinct) * 2 > self.sampled
        return words >= 4 or (is_varied and (words >= 2 or _PROSE_NAME.search(name) is not None))


class Schema:
    """Give it every record with `add`, then ask for its `fields`.  The records of hashes are flat."""

    def __init__(self, is_json: bool) -> None:
        self._is_json = is_json
        self._places: dict[Place, _Values] = {}

    def add(self, record: Record) -> None:
        for place, value in leaves(record):
            if place in self._places or len(self._places) < 100 * MAX_FIELDS:
                (self._places.get(place) or self._places.setdefault(place, _Values())).add(value)

    def count(self) -> int:
        return len(self._places)

    def fields(self) -> dict[Place, Field]:
        """The MAX_FIELDS most frequent ones, in the order of the file."""
        frequent = set(sorted(self._places, key=lambda place: -self._places[place].kinds.total())[:MAX_FIELDS])
        found: dict[Place, Field] = {}
        for place, values in self._places.items():
            if place not in frequent:
                continue
            # Queries need no escapes for such a name.
            name = re.sub(r"\W+", "_", "_".join(filter(None, place))).strip("_") or "field"
            while any(name == other.name for other in found.values()):
                name += "_"
            kind = values.kinds.most_common(1)[0][0]
            if kind in values.dimensions:
                type_ = "VECTOR"
            elif kind == "a number":
                type_ = "TAG" if values.has_long_integers and not self._is_json else "NUMERIC"
            else:
                type_ = "TEXT" if kind == "a text" and values.sampled and values.is_prose(name) else "TAG"
            source = _json_path(place) if self._is_json else str(place[0])
            found[place] = Field(source, name, type_, kind, values.dimensions.get(kind, 0))
        return found


def _json_path(place: Place) -> str:
    steps = (
        "[*]" if name is None else f".{name}" if re.fullmatch(r"[A-Za-z_]\w*", name, re.ASCII) else _quoted(name)
        for name in place
    )
    return "$" + "".join(steps)


def _quoted(name: str) -> str:
    return f"[{json.dumps(name, ensure_ascii=False)}]"
