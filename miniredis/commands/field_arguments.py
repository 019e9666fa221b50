"""Parsers for the arguments of commands about hash fields or set members: conditions, expiry times, the list of items.

The list follows a keyword and its length: `FIELDS numfields field...` or `MEMBERS nummembers member...`.
"""

from typing import Final

from mypy_extensions import mypyc_attr

from miniredis.commands.arguments import INT32_MAX, INT64_MAX, parse_int
from miniredis.commands.context import Context
from miniredis.commands.keys.expiry import ExpiryCondition
from miniredis.datatypes.field_expiry import NO_EXPIRY
from miniredis.datatypes.value import Collection
from miniredis.resp.errors import ReplyError, error, invalid_expire, printed, wrong_number_of_arguments
from miniredis.resp.numbers import parse_int64

FIELDS: Final = b"FIELDS"
MEMBERS: Final = b"MEMBERS"
FIELDS_SYNTAX: Final = "<FIELDS numfields field [field ...]>"
MEMBERS_SYNTAX: Final = "<MEMBERS nummembers:integer member [member ...]>"

SECONDS: Final = 1000
MILLISECONDS: Final = 1


def absolute_ms(ctx: Context, argument: bytes, unit_ms: int, relative: bool, command: bytes) -> int:
    """Parse a time given by a client; returns Unix time in milliseconds."""
    given = parse_int(argument)
    if given < 0:
        raise error(b"invalid expire time, must be >= 0")
    when_ms = given * unit_ms + (ctx.now_ms if relative else 0)
    if when_ms > INT64_MAX:
        raise invalid_expire(command)
    return when_ms


def _misplaced(word: bytes) -> ReplyError:
    return error(b"Mandatory argument " + word + b" is missing or not at the right position")


def listed_items(argv: list[bytes], at: int, word: bytes) -> list[bytes]:
    """The fields or members at the end of a command; argv[at] must be `word`, followed by their number."""
    if at + 1 >= len(argv) or argv[at].upper() != word:
        raise _misplaced(word)
    count = parse_int64(argv[at + 1])
    if count is None or count < 1:
        raise error(b"Number of " + word.lower() + b" must be a positive integer")
    if count != len(argv) - at - 2:
        raise error(b"The `num" + word.lower() + b"` parameter must match the number of arguments")
    return argv[at + 2 :]


def fields_to_expire(argv: list[bytes]) -> tuple[ExpiryCondition, list[bytes]]:
    """Parse the arguments after the time of HEXPIRE and similar commands: a condition and the fields, in any order."""
    condition = ExpiryCondition()
    fields: list[bytes] = []
    at = 3
    while at < len(argv):
        word = argv[at]
        at += 1
        if word.upper() == FIELDS:
            if fields:
                raise _repeated(FIELDS)
            if at + 1 >= len(argv):
                raise error(b"FIELDS requires at least numfields and one field argument")
            count = _parse_count(argv[at])
            if count == 0:
                raise error(b"Parameter `numFields` should be greater than 0")
            fields = _counted(argv, at + 1, count)
            at += 1 + count
        elif not condition.take(word):
            raise _unknown(word)
    if not fields:
        raise _missing(FIELDS)
    if condition.contradicts_itself():
        raise error(b"Multiple condition flags specified")
    return condition, fields


def members_to_expire(argv: list[bytes]) -> tuple[ExpiryCondition, list[bytes]]:
    """Parse the arguments after the time of SEXPIRE and similar commands: a condition, then the members."""
    condition = ExpiryCondition()
    at = 3
    while at < len(argv) and condition.take(argv[at]):
        at += 1
    if condition.contradicts_itself():
        raise _misplaced(MEMBERS)
    return condition, listed_items(argv, at, MEMBERS)


def _parse_count(argument: bytes) -> int:
    """Parse the number of fields or members; returns 0 if it is not a valid number from 1 on."""
    count = parse_int64(argument)
    return count if count is not None and 0 < count <= INT32_MAX else 0


def _counted(argv: list[bytes], at: int, count: int) -> list[bytes]:
    if at + count > len(argv):
        raise error(b"wrong number of arguments")
    return argv[at : at + count]


def _repeated(word: bytes) -> ReplyError:
    return error(word + b" keyword specified multiple times")


def _missing(word: bytes) -> ReplyError:
    return error(b"missing " + word + b" argument")


def _unknown(word: bytes) -> ReplyError:
    return error(b"unknown argument: " + printed(word))


@mypyc_attr(acyclic=True, free_list_len=1)
class ItemOptions:
    """The arguments of HSETEX, HGETEX and SADDEX after the key, in any order: conditions, a time and the list."""

    def __init__(self, ctx: Context, argv: list[bytes], word: bytes, width: int, command: bytes) -> None:
        """`width`: 2 if each field is followed by a value, otherwise 1."""
        self.items: list[bytes] = []
        #: The expiry to set in Unix time in ms, or -1.
        self.when_ms: int = NO_EXPIRY
        #: KEEPTTL, which keeps existing expiries, or PERSIST of HGETEX, which removes them.
        self.leaves: bool = False
        #: `key_condition`: NX or XX, for the key.  `condition`: FNX, FXX, MNX or MXX, for its fields or members.
        self.key_condition: bytes = b""
        self.condition: bytes = b""
        reads = command == b"hgetex"
        leaving = b"PERSIST" if reads else b"KEEPTTL"
        only_new, only_known = (b"FNX", b"FXX") if word == FIELDS else (b"MNX", b"MXX")
        at = 2
        while at < len(argv):
            given = argv[at].upper()
            at += 1
            if given == word:
                if self.items:
                    raise _repeated(word)
                if at == len(argv):
                    raise wrong_number_of_arguments(command)
                count = _parse_count(argv[at])
                if count == 0:
                    raise error(b"invalid number of " + word.lower())
                self.items = _counted(argv, at + 1, width * count)
                at += 1 + width * count
            elif given in (b"EX", b"PX", b"EXAT", b"PXAT", leaving):
                if self.leaves or self.when_ms != NO_EXPIRY:
                    raise error(b"Only one of EX, PX, EXAT, PXAT or " + leaving + b" arguments can be specified")
                if given == leaving:
                    self.leaves = True
                    continue
                if at == len(argv):
                    raise error(b"missing expire time")
                unit_ms = SECONDS if given in (b"EX", b"EXAT") else MILLISECONDS
                self.when_ms = absolute_ms(ctx, argv[at], unit_ms, given in (b"EX", b"PX"), command)
                at += 1
            elif given in (only_new, only_known) and not reads:
                if self.condition:
                    raise error(b"Only one of " + only_known + b" or " + only_new + b" arguments can be specified")
                self.condition = given
            elif given in (b"NX", b"XX") and command == b"hsetex" and self.key_condition in (b"", given):
                self.key_condition = given
            else:
                raise _unknown(argv[at - 1])
        if not self.items:
            raise _missing(word)

    def allows(self, value: Collection | None, names: list[bytes]) -> bool:
        """Whether all these fields or members meet the condition."""
        if self.condition:
            must_exist = self.condition.endswith(b"XX")
            for name in names:
                if (value is not None and value.contains(name)) != must_exist:
                    return False
        return True
