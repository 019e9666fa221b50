"""BITFIELD: read, set and increment integers of any width at any bit of a string."""

from enum import Enum, auto
from typing import Final

from miniredis.commands.arguments import parse_int
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.footprint import Footprint
from miniredis.commands.key_specs import READ_KEY, flags_of_bitfield
from miniredis.commands.lookup import edit_string, view_string, write_string
from miniredis.commands.strings.bitmaps import bad_offset, check_bit_offset
from miniredis.datatypes.strings.bitmaps import Overflow, fit_field, get_field, set_field
from miniredis.keyspace.effects import NOTIFY_STRING
from miniredis.resp.errors import error, syntax_error
from miniredis.resp.numbers import INT64_MAX, parse_int64

group = CommandGroup("bitmap")


class _Verb(Enum):
    """The subcommands of BITFIELD."""

    GET = auto()
    SET = auto()
    INCRBY = auto()


_OPERATIONS: Final = {b"GET": _Verb.GET, b"SET": _Verb.SET, b"INCRBY": _Verb.INCRBY}
_OVERFLOWS: Final = {b"WRAP": Overflow.WRAP, b"SAT": Overflow.SATURATE, b"FAIL": Overflow.FAIL}


class _FieldOperation:
    """One GET, SET or INCRBY and its field."""

    __slots__ = ("kind", "number", "offset", "overflow", "signed", "width")

    def __init__(self, kind: _Verb, width: int, signed: bool, offset: int, number: int, overflow: Overflow) -> None:
        self.kind = kind
        self.width = width
        self.signed = signed
        self.offset = offset
        self.number = number
        self.overflow = overflow


def _parse_type(argument: bytes) -> int:
    """Parse a type; returns its width, negative for signed types: 8 for `u8`, -8 for `i8`."""
    width = parse_int64(argument[1:])
    if argument[:1] == b"u" and width is not None and 1 <= width <= 63:
        return width
    if argument[:1] == b"i" and width is not None and 1 <= width <= 64:
        return -width
    raise error(b"Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.")


def _parse_offset(ctx: Context, argument: bytes, width: int) -> int:
    """Parse a bit offset; after `#` it counts fields of this width."""
    if argument[:1] == b"#":
        number = parse_int64(argument[1:])
        if number is None:
            raise bad_offset()
        return check_bit_offset(ctx, number * width)
    number = parse_int64(argument)
    if number is None:
        raise bad_offset()
    return check_bit_offset(ctx, number)


def _parse_operations(ctx: Context, argv: list[bytes]) -> list[_FieldOperation]:
    operations: list[_FieldOperation] = []
    overflow = Overflow.WRAP
    at = 2
    while at < len(argv):
        word = argv[at].upper()
        left = len(argv) - at - 1
        if word == b"OVERFLOW" and left >= 1:
            found = _OVERFLOWS.get(argv[at + 1].upper())
            if found is None:
                raise error(b"Invalid OVERFLOW type specified")
            overflow = found
            at += 2
            continue
        kind = _OPERATIONS.get(word)
        if kind is None or left < (2 if kind == _Verb.GET else 3):
            raise syntax_error()
        width = _parse_type(argv[at + 1])
        offset = _parse_offset(ctx, argv[at + 2], abs(width))
        number = parse_int(argv[at + 3]) if kind != _Verb.GET else 0
        operations.append(_FieldOperation(kind, abs(width), width < 0, offset, number, overflow))
        at += 3 if kind == _Verb.GET else 4
    return operations


def _read(value: bytes | bytearray, operation: _FieldOperation) -> int:
    return get_field(value, operation.offset, operation.width, operation.signed)


def _write(value: bytearray, operation: _FieldOperation, replies: list[object]) -> bool:
    """Run a SET or INCRBY and add its reply; return whether the value changed."""
    old = _read(value, operation)
    if operation.kind == _Verb.INCRBY:
        wanted = old + operation.number
    elif operation.signed or operation.number >= 0:
        wanted = operation.number
    else:
        # The same result as C's conversion to an unsigned integer.
        wanted = operation.number + (1 << 64)
    new = fit_field(wanted, operation.width, operation.signed, operation.overflow)
    if (
        operation.kind == _Verb.SET
        and operation.signed
        and operation.overflow == Overflow.SATURATE
        and operation.width < 64
    ):
        greatest = (1 << (operation.width - 1)) - 1
        if greatest - wanted > INT64_MAX:
            new = greatest  # as in Redis, whose comparison overflows for the lowest numbers
    if new is None:
        replies.append(None)
        return False
    set_field(value, operation.offset, operation.width, new)
    replies.append(new if operation.kind == _Verb.INCRBY else old)
    return old != new


@group.command(
    "BITFIELD",
    flags="write denyoom",
    keys="index:1>range:last0/step1/limit0[RW+access+update+variable_flags]",
    since="3.2.0",
    complexity="O(1) for each operation.",
    summary="Reads and changes integers of any width inside the string at a key.",
    syntax="key [GET encoding offset | [OVERFLOW <WRAP | SAT | FAIL>] <SET encoding offset value:integer"
    " | INCRBY encoding offset increment> ...]",
    reply="ints?",
    footprint=Footprint(key_flags=flags_of_bitfield),
)
def bitfield(ctx: Context, argv: list[bytes]) -> object:
    operations = _parse_operations(ctx, argv)
    key = argv[1]
    end = 0
    for operation in operations:
        if operation.kind != _Verb.GET:
            end = max(end, operation.offset + operation.width)
    if end == 0:
        value = view_string(ctx, key) or b""
        return [_read(value, operation) for operation in operations]
    old = write_string(ctx, key)
    length = (end + 7) // 8
    grows = old is None or len(old) < length
    edited = edit_string(ctx, key, old, length)
    replies: list[object] = []
    changes = 0
    for operation in operations:
        if operation.kind == _Verb.GET:
            replies.append(_read(edited, operation))
        elif _write(edited, operation, replies) or (grows and replies[-1] is not None):
            changes += 1
    if changes:
        ctx.changed(NOTIFY_STRING, b"setbit", key)
        ctx.dirty(changes - 1)
    elif grows:
        # Every write failed, but the string has grown.  Redis does not replicate that; we do.
        ctx.touch(key)
        ctx.dirty(1)
    return replies


@group.command(
    "BITFIELD_RO",
    flags="readonly fast",
    keys=READ_KEY,
    since="6.0.0",
    complexity="O(1) for each operation.",
    summary="Reads integers of any width inside the string at a key.",
    syntax="key [GET encoding offset [GET encoding offset ...]]",
    reply="ints?",
)
def bitfield_ro(ctx: Context, argv: list[bytes]) -> object:
    operations = _parse_operations(ctx, argv)
    for operation in operations:
        if operation.kind != _Verb.GET:
            raise error(b"BITFIELD_RO only supports the GET subcommand")
    value = view_string(ctx, argv[1]) or b""
    return [_read(value, operation) for operation in operations]
