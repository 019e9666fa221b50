"""LOAD steps that belong after the merging of the shards' rows.  Only shards can read documents, so they load early.

A LOAD may overwrite a column that an earlier step uses: LOAD * puts a field's text in place of its sort value.  So the
shard sends the overwritten values too, and the merging node works with those until it comes to that LOAD.

They travel in the hidden column of the document, as `[place, value, ...]` for each LOAD.
"""

from typing import Any

from miniredis.modules.search.aggregation.steps import Step
from miniredis.modules.search.base.columns import Columns, Row, value_at
from miniredis.modules.search.ft.row_loading import Load


class EarlyLoads(Step):
    """The last step of a shard."""

    def __init__(self, loads: list[Load]) -> None:
        super().__init__(loads[0].columns)
        self.reads_documents = True
        self._loads = loads

    def name(self) -> bytes:
        return b"Loader"

    def take(self, rows: list[Row]) -> list[Row]:
        overwritten: list[list[object]] = [[] for _ in rows]
        for load in self._loads:
            earlier = [row[: load.earlier_columns] for row in rows]
            load.take(rows)
            for row, values, found in zip(rows, earlier, overwritten, strict=True):
                found.append([part for at, old in enumerate(values) if row[at] is not old for part in (at, old)])
        for row, found in zip(rows, overwritten, strict=True):
            row[self.columns.document_place] = found if any(found) else None
        return rows


def undo_loads(columns: Columns, rows: list[Row]) -> list[Row]:
    """Exchange the loaded values of a shard's rows for those that they have overwritten."""
    for row in rows if columns.document_place >= 0 else ():
        for changes in reversed(_changes(columns, row)):
            for at in range(0, len(changes), 2):
                row[changes[at]], changes[at + 1] = changes[at + 1], row[changes[at]]
    return rows


class RedoLoad(Step):
    """Stands for the LOAD with this number on the merging node."""

    def __init__(self, columns: Columns, number: int) -> None:
        super().__init__(columns)
        self._number = number

    def name(self) -> bytes:
        return b"Loader"

    def take(self, rows: list[Row]) -> list[Row]:
        for row in rows:
            for changes in _changes(self.columns, row)[self._number : self._number + 1]:
                for at in range(0, len(changes), 2):
                    row[changes[at]] = changes[at + 1]
        return rows


def _changes(columns: Columns, row: Row) -> list[list[Any]]:
    found = value_at(row, columns.document_place)
    return found if isinstance(found, list) else []
