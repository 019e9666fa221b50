"""Chooses what follows the prefix in the key of each record.

The database does not know from which file a record came.  So where a file lacks usable IDs, the stored records show
whether the file's records would get the keys of others.
"""

import json
import re
from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import islice, pairwise
from typing import Final

from miniredis.transfer.database import Database
from miniredis.transfer.indexes import pairs
from miniredis.transfer.records import BATCH_RECORDS, KEY_COLUMN, Record, value_of
from miniredis.transfer.report import TransferError, shown
from miniredis.transfer.sorting import sorted_on_disk

#: The first of these that tells the records apart gives the keys, in upper or lower case.  MongoDB writes `_id.$oid`.
ID_COLUMNS: Final = (KEY_COLUMN, "id", "_id", "_id.$oid", "key", "uuid", "sku")
PROVING_RECORDS: Final = 3
#: What a key keeps of its cell, but the stored number does not: the separator in 1,001 and the zeros in 007.
_NOT_IN_NUMBER: Final = re.compile(r"(?<=\d)[,.'\u2019\s](?=\d{3}(\D|$))|^0+(?=\d)")
REMEDY: Final = "name the column of the keys with --key, or number the records with --append"


def id_columns(names: Iterable[str]) -> list[str]:
    """The best first."""
    ids = [name for name in names if name.lower() in ID_COLUMNS]
    return sorted(ids, key=lambda name: ID_COLUMNS.index(name.lower()))


def repeated_ids(column: str, ids: Iterable[tuple[str, int]], is_chosen: bool) -> set[str]:
    """The IDs that several records have.  These and gaps raise TransferError, unless the user chose the column.

    `ids` come with their lines, and are "" where they are missing.
    """

    def present() -> Iterator[list[str | int]]:
        for each in ids:
            if each[0]:
                yield [*each]
            elif not is_chosen:
                raise TransferError(f"line {each[1]} has no value in the column {shown(column)}")

    repeated = set()
    for (one, first_line), (other, line) in pairwise(sorted_on_disk(present())):
        if one == other:
            if not is_chosen:
                raise TransferError(
                    f"line {line}: {shown(one)} in the column {shown(column)} is also in line {first_line}"
                )
            repeated.add(one)
    return repeated


def highest_number(database: Database, prefix: bytes) -> int:
    """Of the keys that are the prefix and a number; 0 if there is none."""
    names = (key[len(prefix) :] for key in database.keys(prefix))
    return max((int(name) for name in names if name.isdigit() and len(name) < 100), default=0)


def as_record(value: object) -> Record:
    """The fields and values of a hash, or the text of a document, in a form to compare; empty for anything else."""
    if isinstance(value, list):
        return pairs([each.decode("utf-8", "surrogateescape") for each in value])
    document = json.loads(value) if isinstance(value, bytes) else None
    return document if isinstance(document, dict) else {}


def stored_records(database: Database, keys: list[bytes]) -> list[Record]:
    hashes = database.run_on_each(b"HGETALL", keys)
    others = [key for key, each in zip(keys, hashes, strict=True) if not isinstance(each, list)]
    documents = dict(zip(others, database.run_on_each(b"JSON.GET", others), strict=True))
    return [as_record(documents.get(key, each)) for key, each in zip(keys, hashes, strict=True)]


def stored_id_columns(database: Database, prefix: bytes) -> set[str]:
    """The columns such as `id` that end the key of every stored record."""
    found: set[str] | None = None
    keys = database.keys(prefix)
    while found != set() and (batch := [*islice(keys, BATCH_RECORDS)]):
        for key, record in zip(batch, stored_records(database, batch), strict=True):
            if record:
                name = key[len(prefix) :].decode("utf-8", "surrogateescape")
                columns = id_columns([*record, "_id.$oid"]) if found is None else found
                found = {each for each in columns if str(value_of(record, each)) == name}
    return found or set()


def other_id(stored: Record, column: str, *ids: object) -> str | None:
    """The stored value of the ID column if it is none of these, "" if it is one, and None if the record has none."""
    value = value_of(stored, column)
    if value is None:
        value = next((each for name, each in stored.items() if name.lower() == column.lower()), None)
    if isinstance(value, dict) and "$oid" in value:  # MongoDB's tables have this ID as a plain text
        value = value["$oid"]
    if value is None or value == "":
        return None
    ids = *ids, *[_NOT_IN_NUMBER.sub("", str(each)) for each in ids]
    for each in ids:
        with suppress(ValueError, TypeError):  # a JSON document keeps a number, not its digits
            if not isinstance(value, str) and float(value) == float(str(each)):
                return ""
    return "" if str(value) in map(str, ids) else str(value)


def contradiction(database: Database, prefix: bytes, column: str, ids: Iterable[list[tuple[str, object]]]) -> str:
    """Words for a stored record whose key does not come from this column; empty if none is known.

    `ids` are batches of the file's IDs, each with its converted value.  If none of their keys confirms the column, the
    first stored keys must: else the update would add a second record for each ID.
    """
    is_confirmed = False
    for batch in ids:
        keys = [prefix + name.encode("utf-8", "surrogatepass") for name, _ in batch]
        for key, given, stored in zip(keys, batch, stored_records(database, keys), strict=True):
            other = other_id(stored, column, *given, key.decode("utf-8", "replace")) if given[0] else None
            if other:
                return f"{shown(key)} has {shown(other)} in {shown(column)}"
            is_confirmed = is_confirmed or other is not None
    found = ""
    with suppress(TransferError):  # an update needs no right to SCAN
        keys = [] if is_confirmed else _first_keys(database, prefix)
        for key, stored in zip(keys, stored_records(database, keys), strict=True):
            whole = key.decode("utf-8", "replace")
            other = other_id(stored, column, whole, key[len(prefix) :].decode("utf-8", "replace"))
            if other == "":
                return ""
            found = found or (f"{shown(key)} has {shown(other)} in {shown(column)}" if other else "")
    return found


def _first_keys(database: Database, prefix: bytes) -> list[bytes]:
    """Some stored keys: those with the fewest colons, since `user:1:address` is a record of another kind.

    A single key such as `user:count` is too little to set that number.
    """
    keys = [*islice(database.keys(prefix), BATCH_RECORDS)]
    counts = Counter(key.count(b":") for key in keys)
    least = min(counts, key=lambda colons: (-min(counts[colons], PROVING_RECORDS), colons), default=0)
    return [key for key in keys if key.count(b":") == least]


def key_columns(database: Database, prefix: bytes) -> set[str]:
    """The columns, also nested ones, that end the key of each of the first stored records that has them.

    With few records a count may do that by chance, so then only names such as `id` are taken.
    """
    found = set()
    with suppress(TransferError):  # an update needs no right to SCAN
        keys = _first_keys(database, prefix)
        ends = [key[len(prefix) :].decode("utf-8", "replace") for key in keys]
        records = stored_records(database, keys)
        for name in {name for record, end in zip(records, ends, strict=True) for name in _names_of(end, record)}:
            others = [other_id(record, name, end) for record, end in zip(records, ends, strict=True)]
            if not any(others) and others.count("") >= (1 if id_columns([name]) else PROVING_RECORDS):
                found.add(name)
    return found


def _names_of(text: str, record: Record) -> Iterator[str]:
    """The names of the members with this value."""
    for name, value in record.items():
        if isinstance(value, dict):
            yield from (f"{name}.{inner}" for inner in _names_of(text, value))
        elif str(value) == text:
            yield name


def changed_id(database: Database, keys: list[bytes], rows: list[Record], own: str, columns: list[str]) -> str:
    """Words for a row that would change one of these ID columns in a record that lacks the column of the keys."""
    for key, row, stored in zip(keys, rows, stored_records(database, keys), strict=True):
        for column in columns if other_id(stored, own) is None else []:
            if (given := other_id(row, column)) and (other := other_id(stored, column, given)):
                return (
                    f"{shown(key)} has no {shown(own)}, and has {shown(other)} in {shown(column)}, not {shown(given)}"
                )
    return ""


def is_among(stored: Record, records: list[Record]) -> bool:
    """Whether a record is the stored one, perhaps corrected: it agrees in the first columns that tell them apart."""
    names: list[str] = []
    for name in stored:
        names.append(name)
        marks = {repr([*map(each.get, names)]) for each in records}
        if repr([*map(stored.get, names)]) not in marks:
            return False
        if len(marks) == len(records):
            break
    return True
