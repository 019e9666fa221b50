"""The types of the fields of exported hashes, which are all texts in the file.

An import takes a field for numbers if all its values are plain numbers.  That only chooses the field's type in a new
index, and changes no value.
"""

from collections.abc import Iterable, Sequence
from typing import Any

from miniredis.transfer.columns import FileMarks, Survey
from miniredis.transfer.records import Number, Record
from miniredis.transfer.report import Notes
from miniredis.transfer.schema import MAX_PLACES


class NumberFields:
    """Give it all values with `add`, then ask for its `names`."""

    def __init__(self) -> None:
        self._surveys: dict[str, Survey] = {}
        self._others: set[str] = set()

    def add(self, name: str, values: Sequence[Any]) -> None:
        if name not in self._surveys and len(self._surveys) >= MAX_PLACES:
            return
        survey = self._surveys.setdefault(name, Survey(name, None, ()))
        # An index refuses a hash with an empty text in place of a number.
        if all(isinstance(each, str) and each for each in values):
            survey.add(range(len(values)), values)
        else:
            self._others.add(name)

    def names(self) -> set[str]:
        marks = FileMarks([], ".", has_semicolons=False)
        plain = (each for name, each in self._surveys.items() if name not in self._others and not each.changes_cells())
        return {each.name for each in plain if each.conversion(marks, Notes(lambda text: None))}


def with_numbers(record: Record, names: Iterable[str]) -> Record:
    return record | {name: Number(record[name]) for name in names if isinstance(record.get(name), str)}
