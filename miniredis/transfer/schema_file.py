"""The file of --schema: the guesses of a dry run, which people correct and keep for later imports.

    {"as": "hash", "key": "id", "columns": {"zip": "tag", "price": {"type": "number", "decimal": "comma"}}}

Each entry stands for an option, and may be left out.  An option on the command line comes before its entry.
"""

import json
from collections.abc import Collection
from dataclasses import dataclass, field
from typing import Any, Final

from miniredis.transfer.columns import TYPE_NAMES, Type, Wish
from miniredis.transfer.numbers import MARK_NAMES
from miniredis.transfer.report import TransferError, shown
from miniredis.transfer.text_file import TextFile

#: In place of a type: the column is guessed at in each import.
GUESS: Final = "guess"
MAX_BYTES: Final = 4 << 20


@dataclass
class SchemaFile:
    stored_as: str | None = None
    key: str | None = None
    language: str | None = None
    #: None for a column without a fixed type.
    columns: dict[str, Wish | None] = field(default_factory=dict)

    def wishes(self) -> dict[str, Wish]:
        return {name: wish for name, wish in self.columns.items() if wish is not None}

    def write(self, path: str) -> None:
        """Each column has one line."""
        settings = {"as": self.stored_as, "key": self.key, "language": self.language}
        head = [f"  {_json(name)}: {_json(value)},\n" for name, value in settings.items() if value is not None]
        columns = ",\n".join(f"    {_json(name)}: {_json(_entry(wish))}" for name, wish in self.columns.items())
        with open(path, "x", encoding="utf-8", errors="backslashreplace") as file:
            file.write("".join(["{\n", *head, '  "columns": {\n', columns, "\n  }\n}\n"]))


def _json(value: object) -> str:
    return json.dumps(value, ensure_ascii=False)


def _entry(wish: Wish | None) -> object:
    if wish is None or not wish.mark:
        return GUESS if wish is None else wish.type.value
    return {"type": wish.type.value, "decimal": next(name for name, mark in MARK_NAMES.items() if mark == wish.mark)}


def read_schema_file(path: str) -> SchemaFile:
    """Raises TransferError, and OSError if the file cannot be read."""
    try:
        with open(path, "rb") as data:
            if data.seek(0, 2) > MAX_BYTES:
                raise ValueError("it is too large for a schema file")
            data.seek(0)
            text = "".join(TextFile(data, None).lines())
        given = _members(json.loads(text, object_pairs_hook=_unique), "the file", ("as", "key", "language", "columns"))
        for name in ("key", "language"):
            if not isinstance(given.get(name), str | None):
                raise ValueError(f"{shown(name)} must be a text")
        stored_as = None if given.get("as") is None else _word(given["as"], "'as'", ("hash", "json"))
        columns = {name: _wish(name, each) for name, each in _members(given.get("columns", {}), "'columns'").items()}
    except json.JSONDecodeError as problem:
        raise TransferError(f"--schema {path}: line {problem.lineno} is not valid JSON: {problem.msg}") from None
    except (ValueError, RecursionError, TransferError) as problem:
        raise TransferError(f"--schema {path}: {problem}") from None
    return SchemaFile(stored_as, given.get("key"), given.get("language"), columns)


def _unique(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    members: dict[str, Any] = {}
    for name, value in pairs:
        if name in members:
            raise ValueError(f"{shown(name)} occurs twice")
        members[name] = value
    return members


def _members(value: object, what: str, names: Collection[str] = ()) -> dict[str, Any]:
    if not isinstance(value, dict):
        raise ValueError(f"{what} must be an object in braces")
    for name in value if names else ():
        if name not in names:
            raise ValueError(f"{what} has {shown(name)}, which is none of {', '.join(names)}")
    return value


def _word(value: object, what: str, words: Collection[str]) -> str:
    if not isinstance(value, str) or (word := value.strip().lower()) not in words:
        raise ValueError(f"{what} is {shown(value)}, which is none of {', '.join(words)}")
    return word


def _wish(name: str, entry: object) -> Wish | None:
    what = f"the column {shown(name)}"
    given = _members(entry if isinstance(entry, dict) else {"type": entry}, what, ("type", "decimal"))
    type_ = TYPE_NAMES.get(_word(given.get("type"), f"the type of {what}", [*TYPE_NAMES, GUESS]))
    mark = MARK_NAMES[_word(given["decimal"], f"the decimal mark of {what}", MARK_NAMES)] if "decimal" in given else ""
    if mark and type_ is not Type.NUMBER:
        raise ValueError(f"{what} has a decimal mark, but its type is not number")
    return None if type_ is None else Wish(type_, is_option=True, is_from_file=True, mark=mark)
