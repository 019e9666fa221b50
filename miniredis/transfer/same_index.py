"""Tells an export what an import of its file needs, so that each query finds the same keys as before.

The export makes no guesses of its own.  It asks the import which index it would derive from the very file, and compares
the two descriptions.  A type that differs has an option; for anything else, the index must be created first.
"""

import shlex
from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Any, Final, NamedTuple

from miniredis.resp.quoting import quote
from miniredis.transfer.columns import Type
from miniredis.transfer.importing import derived_index
from miniredis.transfer.indexes import Field, Index, dotted
from miniredis.transfer.records import Record, value_of
from miniredis.transfer.report import TransferError, shown

_TYPES: Final = {"NUMERIC": Type.NUMBER, "TEXT": Type.TEXT, "TAG": Type.TAG, "GEO": Type.GEO}


def _typed(word: str) -> str:
    """A word as redis-cli and `miniredis shell` read it."""
    is_plain = word.replace("\t", " ").isprintable() and "'" not in word
    return shlex.quote(word) if is_plain else quote(word.encode()).decode()


class Needs(NamedTuple):
    """The options of `import --index`."""

    types: dict[str, Type]
    is_json: bool


class SameIndex:
    """Compares indexes with the one that an import would derive.  `add` all records, then ask for `needs`."""

    def __init__(self, indexes: list[Index], prefix: str) -> None:
        self._indexes, self._prefix = indexes, prefix
        self._separators: dict[str, str] = defaultdict(lambda: ",")
        for each in (each for index in indexes for each in index.fields if each.type == "TAG"):
            self._separators[dotted(each.place)] += each.separator
        #: For each column of tags, those separators that its values have.
        self._used: dict[str, set[str]] = defaultdict(set)
        #: The columns of tags with a value such as `["a"]`, which an import would store as `a`.
        self._with_brackets: set[str] = set()
        #: The members that an index reads whole, such as `$.tags`, and those of them that have a list.
        self._members = {dotted(each.place) for index in indexes for each in index.fields if each.place[-1] is not None}
        self._with_lists: set[str] = set()
        self._derived: list[Field] = []
        self._is_json = self._has_language = self._is_table = False

    def add(self, columns: Mapping[str, Sequence[Any]]) -> None:
        for name in columns.keys() & self._separators.keys():
            if any(each.startswith("[") for each in columns[name] if isinstance(each, str)):
                self._with_brackets.add(name)
            joined = "".join(each for each in columns[name] if isinstance(each, str))
            self._used[name].update(each for each in self._separators[name] if each in joined)

    def add_cells(self, documents: Sequence[Record | None]) -> None:
        """Note the lists of JSON documents that become rows, since an import would take such a cell for one text."""
        self._is_table = True
        for name in self._members - self._with_lists:
            if any(isinstance(value_of(each, name), list) for each in documents if each):
                self._with_lists.add(name)

    def needs(self, file: str) -> Needs:
        """The options that give the first index; none if they would not help."""
        index, needs = self._indexes[0], Needs({}, is_json=False)
        if not self._derive(file, needs) or (index.is_json and not self._is_json):
            needs = Needs({}, index.is_json)
            if index.is_json:
                self._derive(file, needs)
        derived = {dotted(each.place): each for each in self._derived}
        for wanted in index.fields:
            name = dotted(wanted.place)
            # An option would keep the cell of a list as one text, so an index of its elements must be created first.
            if wanted.type not in _TYPES or name not in derived or (wanted.place[-1] is None and self._is_table):
                continue
            if name in self._with_lists:
                needs.types[name] = Type.JSON
            elif name in self._with_brackets or not self._splits_alike(wanted, derived[name]):
                is_whole = wanted.type == "TAG" and wanted.separator != "," and "," in self._used[name]
                needs.types[name] = Type.EXACT if is_whole and not index.is_json else _TYPES[wanted.type]
        # A type that some value does not fit would stop the import.
        if needs.types and not self._derive(file, needs):
            fitting: dict[str, Type] = {
                name: each for name, each in needs.types.items() if each not in (Type.NUMBER, Type.GEO, Type.JSON)
            }
            needs = Needs(fitting, needs.is_json)
            self._derive(file, needs)
        return needs

    def _derive(self, file: str, needs: Needs) -> bool:
        words = [f"--type={name}={each.value}" for name, each in needs.types.items()] + ["--as=json"] * needs.is_json
        try:
            self._derived, self._is_json, self._has_language = derived_index(file, f"--prefix={self._prefix}", *words)
        except TransferError:
            self._derived = []
            return False
        return True

    def _splits_alike(self, wanted: Field, derived: Field) -> bool:
        if wanted.type != "TAG" or derived.type != "TAG":
            return wanted.type == derived.type
        used = self._used[dotted(wanted.place)]
        return wanted.separator == derived.separator or not used & {wanted.separator, derived.separator}

    def notes(self) -> list[str]:
        """The advice for what no option of an import gives.  Call `needs` first."""
        lines = []
        if self._has_language and self._indexes[0].language == "english":
            lines.append("An import would guess another language: import the file with --index --language english.")
        for index in self._indexes:
            if (difference := self._difference(index)) and (nested := self._flattened(index)):
                lines.append(f"A table cannot keep the nesting of {shown(nested)} for the index: export to JSON Lines.")
            elif difference:
                command = " ".join(map(_typed, index.creation))
                lines.append(f"An import cannot derive {difference}.  Create the index before it: {command}")
        return lines

    def _flattened(self, index: Index) -> str:
        """A nested member that the index reads, and that an import stores under one name with dots; else empty."""
        flat = {str(each.place[0]) for each in self._derived}
        read = [(dotted(each.place), each.place) for each in index.fields if index.is_json and len(each.place) > 1]
        nested = [name for name, place in read if name in flat and name != place[0]]
        nested += [name for name, place in read if place[-1] is None and any(f.startswith(f"{name}.") for f in flat)]
        return nested[0] if nested else ""

    def _difference(self, index: Index) -> str:
        """The first thing that a query may notice; empty if there is none."""
        derived = {each.name: each for each in self._derived}
        if index.is_json != self._is_json or index.options:
            return index.options[0] if index.options else "an index for this kind of records"
        if not index.covers(self._prefix.encode("utf-8", "surrogateescape")):
            return "that the index has only a part of the keys"
        if index.has_other_paths:
            return "the paths of the index"
        for wanted in index.fields:
            other = derived.pop(wanted.name, None)
            if other is None or dotted(other.place) != dotted(wanted.place) or other.type != wanted.type:
                return f"the field {shown(wanted.name)}"
            if not self._splits_alike(wanted, other):
                return f"the SEPARATOR of {shown(wanted.name)}"
            if wanted.options or (wanted.type == "VECTOR" and wanted.vector_type != other.vector_type):
                return f"{[*wanted.options, wanted.vector_type][0]} of {shown(wanted.name)}"
        # A query without a field searches all texts.
        return next(
            (f"that {shown(name)} is not searched" for name, each in derived.items() if each.type == "TEXT"), ""
        )
