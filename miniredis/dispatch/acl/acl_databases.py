"""Finds the databases that a command uses, for ACL users who may use only some databases.

A command that reads or writes keys uses the current database; SELECT and SWAPDB use those they name; MOVE and COPY use
both; a few commands use all databases.  An invalid database number denies nothing: the command itself reports the
error.
"""

from miniredis.commands.declaration import READONLY, WRITE, Command
from miniredis.commands.footprint import Scope
from miniredis.resp.numbers import parse_int64


def denied_database(command: Command, argv: list[bytes], current: int, count: int, allowed: list[int]) -> int:
    """Return -1 if all databases that the command uses are in `allowed`, else the position of the denied argument.

    The position is 0 if the current database is denied, if the command uses all databases, or if an option names the
    database (Valkey's error then names the command).  `count` is the server's number of databases.
    """
    footprint = command.footprint
    if footprint.scope is Scope.ALL_DATABASES:
        return -1 if all(number in allowed for number in range(count)) else 0
    if footprint.databases is not None:
        positions = footprint.databases(argv)
        numbers = [parse_int64(argv[position]) for position in positions]
        if all(number is not None and 0 <= number < count for number in numbers):
            for position, number in zip(positions, numbers, strict=True):
                if number not in allowed:
                    return position if position < command.min_arguments else 0
        if not command.may_have_keys():
            return -1
    return 0 if current not in allowed and uses_current(command, argv) else -1


def uses_current(command: Command, argv: list[bytes]) -> bool:
    """Whether the command accesses keys, even if a call names none, as with EVAL or the conditions of EXEC."""
    if command.footprint.scope is Scope.DATABASE or (command.full_name == b"exec" and len(argv) > 1):
        return True
    return command.flags & (READONLY | WRITE) != 0 or "keyspace" in command.categories or command.may_have_keys()
