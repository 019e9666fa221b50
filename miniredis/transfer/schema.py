"""Derives the schema of a search index from the records that it is to contain, so that it refuses none of them."""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain, pairwise
from typing import Any, Final

from miniredis.transfer.columns import Type
from miniredis.transfer.indexes import Field, Place, dotted, is_position, is_vector, json_path
from miniredis.transfer.records import ListCell, Number, Record
from miniredis.transfer.report import Notes, TransferError, earlier_way, shown

#: A shorter list of numbers is a list of amounts, not a vector.
MIN_DIMENSIONS: Final = 8
MAX_DIMENSIONS: Final = 32768
#: Larger numbers are IDs, times or amounts, of which FLOAT32 would keep only seven digits.
MAX_COMPONENT: Final = 1000
MAX_FIELDS: Final = 100
MAX_PLACES: Final = 100 * MAX_FIELDS
#: The first texts of a field show whether it has words or tags.
SAMPLE_TEXTS: Final = 1000
#: NUMERIC has doubles, so longer integers are indexed exactly only as tags.
MAX_EXACT_DIGITS: Final = 15
_PROSE_NAME: Final = re.compile(r"title|name|descr|text|body|summary|content|comment|review|plot", re.IGNORECASE)
_VECTOR_NAME: Final = re.compile(r"embed|vec", re.IGNORECASE)
_LIST_NAME: Final = re.compile(r"tag|label|keyword|genre|list|[^su]s$", re.IGNORECASE)
_CHINESE: Final = re.compile(r"[\u4e00-\u9fff]")
#: The length from which a Chinese text counts as a sentence; it has no blanks to count words by.
SENTENCE_CHARACTERS: Final = 10
#: For tags that contain commas.
SEPARATORS: Final = "|;~^`\x1f"
#: FT.CREATE takes a field with such a name for an option of the field before it; SORTABLE ends the first kind.
_TYPE_OPTIONS: Final = "nostem weight phonetic separator casesensitive withsuffixtrie indexempty indexmissing"
_LAST_OPTIONS: Final = "sortable unf noindex indexmissing"


@dataclass
class _Values:
    """The kinds of values found at one place of the records."""

    count: int = 0
    kinds: set[type] = field(default_factory=set)
    texts: list[str] = field(default_factory=list)
    has_long_integers: bool = False
    #: The length of all lists while they are numbers of the same count, then 0; None before the first list.
    dimensions: int | None = None
    has_fractions: bool = False
    largest: float = 0
    #: How many values are numbers, less those that are texts.
    lead_of_numbers: int = 0
    with_commas: list[str] = field(default_factory=list)
    unused_separators: str = SEPARATORS

    def add_texts(self, texts: list[str]) -> None:
        self.texts += [each[:1000] for each in texts[: SAMPLE_TEXTS - len(self.texts)]]
        joined = "".join(texts)
        self.unused_separators = "".join(each for each in self.unused_separators if each not in joined)
        if "," in joined and len(self.with_commas) < SAMPLE_TEXTS:
            self.with_commas += [each[:1000] for each in texts if "," in each]

    def are_lists(self, name: str) -> bool:
        """Whether commas part tags, as in `a,b`.  Unlike the parts of `Portland, OR`, tags occur in any position."""
        if _LIST_NAME.search(name) or not any(", " in each for each in self.with_commas):
            return True
        first = {each.partition(",")[0] for each in self.texts}
        later = {part.strip() for each in self.with_commas for part in each.split(",")[1:]}
        return len(later & first) * 2 >= len(later)

    def chinese_characters(self) -> int:
        return len(_CHINESE.findall("".join(self.texts)))

    def add_lists(self, lists: list[list[Any]]) -> None:
        self.dimensions = len(lists[0]) if self.dimensions is None else self.dimensions
        if self.dimensions and all(len(each) == self.dimensions and is_vector(each) for each in lists):
            numbers = [*map(float, chain.from_iterable(lists))]
            self.has_fractions = self.has_fractions or not all(map(float.is_integer, numbers))
            self.largest = max(self.largest, max(numbers), -min(numbers))
        else:
            self.dimensions = 0

    def is_vector(self, name: str, wish: Type | None) -> bool:
        if self.kinds != {list} or not self.dimensions or self.dimensions > MAX_DIMENSIONS:
            return False
        if wish is not None:
            return wish is Type.VECTOR
        is_likely = self.has_fractions or _VECTOR_NAME.search(name) is not None
        return is_likely and self.dimensions >= MIN_DIMENSIONS and self.largest <= MAX_COMPONENT

    def is_prose(self, name: str) -> bool:
        """Whether people will search for words of the texts, and not for whole ones."""
        words = sum(any(map(str.isalpha, word)) for text in self.texts for word in text.split(maxsplit=20))
        is_varied = len(set(self.texts)) * 2 > len(self.texts)
        is_long = is_varied and (words >= 2 * len(self.texts) or _PROSE_NAME.search(name) is not None)
        is_long = is_long or (is_varied and self.chinese_characters() >= SENTENCE_CHARACTERS * len(self.texts))
        return bool(self.texts) and (words >= 4 * len(self.texts) or is_long)


class Schema:
    """Give it all records with `add`, then ask for its `fields`.  The records of hashes are flat.

    `wishes` has the types that the user named.  `by_majority`: a field with mostly numbers refuses its texts.
    """

    def __init__(self, is_json: bool, wishes: Mapping[str, Type], by_majority: bool) -> None:
        self._by_majority = by_majority
        self._is_json = is_json
        self._wishes = wishes
        self._places: dict[Place, _Values] = {}

    def add(self, records: Sequence[Record], place: Place = ()) -> None:
        members: dict[str, list[Any]] = defaultdict(list)
        for record in records:
            for name, value in record.items():
                members[name].append(value)
        for name, values in members.items():
            self._add_values(values, (*place, name))

    def _add_values(self, values: list[Any], place: Place) -> None:
        if place not in self._places and len(self._places) >= MAX_PLACES:
            return
        found = self._places.setdefault(place, _Values())
        counts = Counter(map(type, values))
        kinds = {list if kind is ListCell else kind for kind in counts} - {type(None)}
        found.kinds |= kinds
        found.count += len(values)
        found.lead_of_numbers += counts[Number] - counts[str]
        if str in kinds:
            found.add_texts([each for each in values if type(each) is str])
        if str in kinds and self._wishes.get(dotted(place)) is Type.GEO:
            wrong = next((each for each in values if type(each) is str and not is_position(each)), None)
            if wrong is not None:
                raise TransferError(f"{shown(wrong)} does not fit --type {dotted(place)}=geo: longitude,latitude")
        if kinds == {Number} and not self._is_json and max(map(len, values)) > MAX_EXACT_DIGITS:
            found.has_long_integers |= any(len(each) > MAX_EXACT_DIGITS and each.isdigit() for each in values)
        if list in kinds:
            lists = [each for each in values if isinstance(each, list)]
            found.add_lists(lists)
            if self._is_json:
                self._add_values([*chain.from_iterable(lists)], (*place, None))
        if dict in kinds and self._is_json:
            self.add([each for each in values if isinstance(each, dict)], place)

    def fields(self, notes: Notes) -> list[Field]:
        """The MAX_FIELDS most frequent ones, in the order of the file."""
        types: dict[Place, str] = {}
        for place in self._places:
            # Another field has the elements of this list, or they are those of a matrix.
            if (place[-1] is None and place[:-1] in types) or (None, None) in pairwise(place):
                continue
            type_ = self._type_at(place)
            if type_:
                types[place] = type_
            elif type_ is None:
                notes.add(f"{shown(dotted(place))} is not indexed: no type of field takes all of its values.")
                if self._places[place].kinds == {Number, str}:
                    notes.add(earlier_way("a member with numbers and texts is indexed as most of its values are"))
        if len(types) > MAX_FIELDS:
            notes.add(f"Only the {MAX_FIELDS} most frequent fields are indexed.")
        frequent = set(sorted(types, key=lambda place: -self._places[place].count)[:MAX_FIELDS])
        found: dict[str, Field] = {}
        for place, type_ in types.items():
            if place not in frequent:
                continue
            if not self._is_json and (not place[0] or dotted(place).lower() in _LAST_OPTIONS.split()):
                notes.add(f"{shown(dotted(place))} is not indexed: FT.CREATE does not take it as a name.")
                continue
            # Queries need no escapes for such a name.
            name = re.sub(r"\W+", "_", dotted(place)).strip("_") or "field"
            while name in found:
                name += "_"
            dimensions = (self._places[place].dimensions or 0) * (type_ == "VECTOR")
            separator = self._separator(place, notes) if type_ == "TAG" and not self._is_json else ","
            found[name] = Field(place, name, type_, dimensions, separator=separator)
        return list(found.values())

    def _separator(self, place: Place, notes: Notes) -> str:
        values, name = self._places[place], dotted(place)
        if list in values.kinds or name in self._wishes or self._by_majority or values.are_lists(name):
            return ","
        notes.add(f"{shown(values.with_commas[0])} is one tag; --type {name}=tag splits it at commas.")
        return values.unused_separators[:1] or ","

    def is_chinese(self, fields: list[Field]) -> bool:
        """Whether the index must split Chinese texts into words."""
        prose = (self._places[each.place] for each in fields if each.type == "TEXT")
        return any(each.chinese_characters() * 10 > sum(map(len, each.texts)) for each in prose)

    def _type_at(self, place: Place) -> str | None:
        """Empty if the place has no values of its own, and None if they do not fit one type."""
        values, name = self._places[place], dotted(place)
        wish, kinds = self._wishes.get(name), values.kinds
        if self._by_majority and kinds == {Number, str}:
            kinds = {Number if values.lead_of_numbers >= 0 else str}
        if None not in place and values.is_vector(name, wish):
            return "VECTOR"
        if wish is Type.VECTOR:
            raise TransferError(f"--type {name}=vector: the lists do not all have the same number of numbers")
        if self._is_json:
            if kinds <= {dict, list}:
                return ""
            # `[*]` also matches the members of an object.
            if any(step is None and dict in self._places[place[:at]].kinds for at, step in enumerate(place)):
                return None
            if list in kinds and None not in place and (*place, None) in self._places:
                kinds = kinds - {list} | self._places[(*place, None)].kinds
            if kinds != {Number} and not kinds <= {str, bool}:
                return None
        if kinds == {Number}:
            return "TAG" if values.has_long_integers and wish is None else "NUMERIC"
        if kinds == {str} and wish in (Type.TEXT, Type.TAG, Type.GEO):
            return wish.name
        return "TEXT" if kinds <= {str, Number} and values.is_prose(name) else "TAG"


def schema_words(fields: list[Field], is_json: bool) -> list[list[str]]:
    """The words of FT.CREATE for each field."""
    sources = [json_path(each.place) if is_json else dotted(each.place) for each in fields]
    rows = []
    for each, source, following in zip(fields, sources, [*sources[1:], ""], strict=False):
        words = [source, each.type] if source == each.name else [source, "AS", each.name, each.type]
        if each.separator != ",":
            words += ["SEPARATOR", each.separator]
        if each.type == "VECTOR":
            words += ["HNSW", "6", "TYPE", each.vector_type, "DIM", str(each.dimensions), "DISTANCE_METRIC", "COSINE"]
        elif each.type == "NUMERIC" or following.lower() in _TYPE_OPTIONS.split():
            words.append("SORTABLE")
        rows.append(words)
    return rows
