"""Turns a row of a table into a patch for the JSON document that it updates.

A table has neither nesting nor types.  So the row takes them from the stored document.
"""

import re
import shlex
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, Final

from miniredis.transfer.columns import TRUTHS, Type
from miniredis.transfer.database import Database
from miniredis.transfer.indexes import Field, dotted
from miniredis.transfer.records import Number, Record, holder_of, is_too_deep, parse_json, steps_to
from miniredis.transfer.report import shown

type Path = tuple[str, ...]
_COMMA_IN_NUMBER: Final = re.compile(r"\d,\d")
#: An amount such as 25,000 or 0,75, or a list as Python or PostgreSQL writes it.
_NO_PLAIN_LIST: Final = re.compile(r"\d,\d{3}(?!\d)|(?<!\w)\d+,\d|^\s*[\[{]")


def stored_documents(database: Database | None, keys: list[bytes]) -> list[Record]:
    """Empty for a key without a JSON object."""
    replies = database.run_on_each(b"JSON.GET", keys) if database else [None] * len(keys)
    values = (parse_json(each.decode("utf-8", "replace")) if isinstance(each, bytes) else None for each in replies)
    return [each if isinstance(each, dict) else {} for each in values]


class Patcher:
    """`fields` are those of the indexes.  The columns in `fixed` have their types from an option."""

    def __init__(self, fields: Sequence[Field], fixed: Mapping[str, object]) -> None:
        self._fixed = fixed
        self._fields: dict[str, Field] = {}
        for each in fields:
            self._fields.setdefault(dotted(each.place), each)

    def patch(self, row: Record, cells: Mapping[str, str], stored: Record) -> Record:
        """`row` has the converted values of the `cells`.  A null in the result removes its member.

        Raises `ValueError` for a cell with two meanings.
        """
        patch: Record = {}
        # An object's own column comes before those of its members.
        for name in sorted(cells, key=lambda name: name.count(".")):
            holder, member = holder_of(stored, name)
            path = steps_to(stored, name)
            value = row.get(name)
            field = self._fields.get(name)
            is_indexed_list = field is not None and field.place[-1] is None
            cell, old = str(cells[name]), holder.get(member)
            is_one_number = isinstance(value, Number) and (is_indexed_list or isinstance(old, list))
            # An option gives the type of the elements, but leaves the list a list.
            is_element = is_one_number or (is_indexed_list and isinstance(value, str))
            may_change = cells[name] and (is_element or name not in self._fixed)
            splits = self._fixed.get(name, Type.TAG) is Type.TAG and (field is None or field.type in ("TAG", "NUMERIC"))
            if member not in holder:
                path = self._indexed_path(name, stored) or path
            is_list_of_index = field is not None and field.place == (*path, None)
            if old is None or (old == [] and is_list_of_index):  # only the index knows the type of the elements
                if field and is_list_of_index and may_change:
                    value = _like([Number(0)] if field.type == "NUMERIC" else [], value, cell, splits)
            elif may_change:
                typed = _like(old, value, cell, splits)
                if typed is not value and not (field and field.flaw(_nested(path, typed), is_json=True)):
                    value = typed
            is_decided = self._fixed.get(name) is Type.NUMBER or (field is not None and field.type == "VECTOR")
            if isinstance(value, list) and not is_decided and not _is_json(cell):
                _refuse_doubtful_commas(name, cell, value)
            if (value is not None or member in holder) and not _put(patch, path, value):
                patch[name] = value
        return patch

    def _indexed_path(self, name: str, stored: Record) -> Path:
        """Where an index reads a member that the document lacks; empty if another value is in the way."""
        place = self._fields[name].place if name in self._fields else ()
        path = tuple(step for step in place if step is not None)
        if None in place[: len(path)]:
            return ()
        holder: Any = stored
        for step in path[:-1]:
            holder = {} if holder.get(step) is None else holder[step]
            if not isinstance(holder, dict):
                return ()
        return path


def _is_json(cell: str) -> bool:
    with suppress(ValueError, RecursionError):
        return isinstance(parse_json(cell), list)
    return False


def _refuse_doubtful_commas(name: str, cell: str, elements: list[object]) -> None:
    """Raise `ValueError` if the cell can be read as other elements than these."""
    has_numbers = any(isinstance(each, Number) for each in elements)
    if all(isinstance(each, Number) for each in elements) and cell.count(".") > 1:
        return  # one number cannot have two decimal points
    if has_numbers and _COMMA_IN_NUMBER.search(cell):
        remedy = f"write several as [38, 40] and one as [42.5], or give --type {shlex.quote(f'{name}=number')}"
        raise ValueError(f"a comma in the list {shown(name)} may be part of a number; {remedy}")
    if len(elements) > 1 and _NO_PLAIN_LIST.search(cell):
        raise ValueError(f'a comma in the list {shown(name)} may separate nothing; write the cell as ["a", "b"]')


def _nested(path: Path, value: object) -> Record:
    return {path[0]: _nested(path[1:], value) if path[1:] else value}


def _put(patch: Record, path: Path, value: object) -> bool:
    """False if another column has put a value where this one needs an object."""
    for step in path[:-1]:
        if patch.get(step) is None:
            patch[step] = {}
        if not isinstance(patch[step], dict):
            return value is None
        patch = patch[step]
    patch[path[-1]] = value
    return True


def _like(old: object, value: object, cell: str, splits: bool = False) -> object:
    """The cell with the type of the old value if it is the text of such a value, else its converted `value`.

    `splits` says that commas may separate the elements of a list.
    """
    if type(old) is str:
        return cell
    if old is None or isinstance(value, type(old)):
        return value
    if isinstance(old, bool):
        return TRUTHS.get(cell.lower(), value)
    with suppress(ValueError, RecursionError):
        parsed = parse_json(cell)
        if type(parsed) is type(old) and not is_too_deep(parsed, cell):
            return parsed
    if isinstance(old, list) and not any(isinstance(each, dict | list) for each in old):
        # The import has announced what the cell becomes, such as 19.9 for "19,90", or nothing for "N/A".
        if value is None or isinstance(value, dict):
            return value
        if old and isinstance(old[0], Number) and isinstance(value, Number):
            return [value]
        # As in a hash, commas separate the elements, unless these have commas themselves.
        is_whole = not splits or any("," in str(each) for each in old)
        parts = [cell] if is_whole else filter(None, map(str.strip, cell.split(",")))
        return [_like(old[0], part, part) if old else part for part in parts]
    return value
