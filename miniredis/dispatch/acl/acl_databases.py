"""Finds the databases that a command uses, for ACL users who may use only some databases.

A command that reads or writes keys uses the current database; SELECT and SWAPDB use those they name; MOVE and COPY use
both; a few commands use all databases.  An invalid database number denies nothing: the command itself reports the
error.
"""

from __future__ import annotations

from typing import Final

from miniredis.commands.declaration import READONLY, WRITE, Command
from miniredis.resp.numbers import parse_int64

#: Commands that use every database.
OF_ALL: Final = frozenset(
    (b"flushall", b"trimslots", b"cluster|flushslot", b"cluster|migrateslots", b"cluster|cancelslotmigrations")
)
#: Commands that read the current database, although they have no keys and no flag says so.
OF_CURRENT: Final = frozenset((b"cluster|getkeysinslot", b"cluster|countkeysinslot"))
#: Commands whose arguments name databases -> the positions of these arguments.
NAMED: Final[dict[bytes, list[int]]] = {b"select": [1], b"swapdb": [1, 2], b"move": [2]}


def denied_database(command: Command, argv: list[bytes], current: int, count: int, allowed: list[int]) -> int:
    """Return -1 if all databases that the command uses are in `allowed`, else the position of the denied argument.

    The position is 0 if the current database is denied, if the command uses all databases, or for COPY (Valkey's error
    for COPY names the command, not the argument).  `count` is the server's number of databases.
    """
    name = command.full_name
    if name in OF_ALL:
        return -1 if all(number in allowed for number in range(count)) else 0
    positions = copy_targets(argv) if name == b"copy" else NAMED.get(name)
    if positions is not None:
        numbers = [parse_int64(argv[position]) for position in positions]
        if all(number is not None and 0 <= number < count for number in numbers):
            for position, number in zip(positions, numbers, strict=True):
                if number not in allowed:
                    return 0 if name == b"copy" else position
        if name in (b"select", b"swapdb"):
            return -1
    return 0 if current not in allowed and uses_current(command, argv) else -1


def copy_targets(argv: list[bytes]) -> list[int]:
    """The positions of the database numbers in a COPY command; none if its syntax is wrong."""
    found: list[int] = []
    at = 3
    while at < len(argv):
        word = argv[at].upper()
        if word == b"DB" and at + 1 < len(argv):
            at += 1
            found.append(at)
        elif word != b"REPLACE":
            return []
        at += 1
    return found


def uses_current(command: Command, argv: list[bytes]) -> bool:
    """Whether the command accesses keys, even if a call names none, as with EVAL."""
    if command.full_name in OF_CURRENT or (command.full_name == b"exec" and len(argv) > 1):  # EXEC with conditions
        return True
    return command.flags & (READONLY | WRITE) != 0 or "keyspace" in command.categories or command.may_have_keys()
