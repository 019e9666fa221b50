"""The conditions of EXEC, as in Valkey 9.2: `EXEC [IFEQ key value | IFNE key value | NX key | XX key]...`."""

from typing import Final, NamedTuple

from miniredis.commands.context import Context
from miniredis.commands.declaration import Command
from miniredis.commands.lookup import view_string
from miniredis.resp.errors import error

_LENGTHS: Final = {b"IFEQ": 3, b"IFNE": 3, b"NX": 2, b"XX": 2}


class Condition(NamedTuple):
    word: bytes
    key: bytes
    value: bytes


def parse_conditions(argv: list[bytes]) -> list[Condition] | None:
    """None if the arguments of EXEC are not conditions."""
    conditions = []
    at = 1
    while at < len(argv):
        word = argv[at].upper()
        end = at + _LENGTHS.get(word, len(argv))
        if end > len(argv):
            return None
        conditions.append(Condition(word, argv[at + 1], argv[end - 1]))
        at = end
    return conditions


def has_conditions(command: Command, argv: list[bytes]) -> bool:
    """Whether this is an EXEC with conditions; raises for invalid ones.  Other arguments are too many, as in Redis."""
    if command.full_name != b"exec" or argv[1].upper() not in _LENGTHS:
        return False
    if parse_conditions(argv) is None:
        raise error(b"invalid check condition syntax")
    return True


def condition_keys(argv: list[bytes]) -> list[bytes]:
    return [condition.key for condition in parse_conditions(argv) or []]


def holds(ctx: Context, condition: Condition) -> bool:
    """Raises WRONGTYPE if a value that is to be compared is not a string."""
    if condition.word in (b"NX", b"XX"):
        return (ctx.db.examine(condition.key) is not None) == (condition.word == b"XX")
    return (view_string(ctx, condition.key) == condition.value) == (condition.word == b"IFEQ")
