"""Chooses what follows the prefix in the key of each record.

The names of the columns decide, not their values: a column of IDs with a gap or a repetition stops the import, because
numbering its records instead would give them the keys of others.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import pairwise
from typing import Final

from miniredis.transfer.database import Database
from miniredis.transfer.records import KEY_COLUMN
from miniredis.transfer.report import TransferError, shown
from miniredis.transfer.sorting import sorted_on_disk

#: The first of these that the file has gives the keys, in upper or lower case.  MongoDB writes `_id.$oid`.
ID_COLUMNS: Final = (KEY_COLUMN, "id", "_id", "_id.$oid", "key", "uuid", "sku")
_REMEDY: Final = "name the column of the keys with --key, or number the records with --append"


def id_column(names: Iterable[str]) -> str | None:
    ids = [name for name in names if name.lower() in ID_COLUMNS]
    return min(ids, key=lambda name: ID_COLUMNS.index(name.lower()), default=None)


def repeated_ids(column: str, ids: Iterable[tuple[str, int]], is_chosen: bool) -> set[str]:
    """The IDs that several records have.  These and gaps raise TransferError, unless the user chose the column.

    `ids` come with their lines, and are "" where they are missing.
    """

    def present() -> Iterator[list[str | int]]:
        for each in ids:
            if each[0]:
                yield [*each]
            elif not is_chosen:
                raise TransferError(f"line {each[1]} has no value in the column {shown(column)}; {_REMEDY}")

    repeated = set()
    for (one, first_line), (other, line) in pairwise(sorted_on_disk(present())):
        if one == other:
            if not is_chosen:
                raise TransferError(
                    f"line {line}: {shown(one)} in the column {shown(column)} is also in line {first_line}; {_REMEDY}"
                )
            repeated.add(one)
    return repeated


def highest_number(database: Database, prefix: bytes) -> int:
    """Of the keys that are the prefix and a number; 0 if there is none."""
    names = (key[len(prefix) :] for key in database.keys(prefix))
    return max((int(name) for name in names if name.isdigit() and len(name) < 100), default=0)
