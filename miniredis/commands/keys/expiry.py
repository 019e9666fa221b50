"""Commands for the expiry of keys (EXPIRE, TTL, PERSIST and related ones), and the parser of expiry times for others.

Every expiry is replayed as an absolute time in milliseconds, or as DEL if it had passed already.
"""

from typing import Final

from mypy_extensions import mypyc_attr

from miniredis.commands.arguments import INT64_MAX, INT64_MIN, parse_int
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.footprint import WITHOUT_VALUE
from miniredis.commands.key_specs import READ_KEY, UPDATE_KEY
from miniredis.datatypes.field_expiry import NO_EXPIRY
from miniredis.keyspace.database import EXPIRE_DELETE
from miniredis.resp.errors import error, invalid_expire, printed

group = CommandGroup("generic")

_NX: Final = 1
_XX: Final = 2
_GT: Final = 4
_LT: Final = 8

_CONDITIONS: Final[dict[bytes, int]] = {b"NX": _NX, b"XX": _XX, b"GT": _GT, b"LT": _LT}

_SYNTAX: Final = "[NX | XX | GT | LT]"

#: Option -> (the time is in seconds, the time is absolute).
EXPIRY_UNITS: Final[dict[bytes, tuple[bool, bool]]] = {
    b"EX": (True, False),
    b"PX": (False, False),
    b"EXAT": (True, True),
    b"PXAT": (False, True),
}


@mypyc_attr(acyclic=True, free_list_len=1)
class ExpiryCondition:
    """NX, XX, GT or LT; XX may be combined with GT or LT, as in Valkey."""

    def __init__(self) -> None:
        self.flags: int = 0

    def take(self, word: bytes) -> bool:
        """Add the condition `word`; False if it is not one."""
        flag = _CONDITIONS.get(word.upper(), 0)
        self.flags |= flag
        return flag != 0

    def contradicts_itself(self) -> bool:
        return bool((self.flags & _NX and self.flags != _NX) or (self.flags & _GT and self.flags & _LT))

    def allows(self, old_ms: int, new_ms: int) -> bool:
        """Whether an expiry may change from `old_ms` to `new_ms`; no expiry is later than any time."""
        flags = self.flags
        if flags == 0:
            return True
        if old_ms == NO_EXPIRY:
            return not flags & (_XX | _GT)
        if flags & _NX:
            return False
        if flags & _GT:
            return new_ms > old_ms
        return not flags & _LT or new_ms < old_ms


def expiry_time(ctx: Context, text: bytes, seconds: bool, absolute: bool, command: bytes) -> int:
    """Parse an expiry argument of SET or a similar command, which must be positive; returns Unix time in ms."""
    value = parse_int(text)
    if value <= 0 or (seconds and value > INT64_MAX // 1000):
        raise invalid_expire(command)
    if seconds:
        value *= 1000
    if not absolute:
        value += ctx.now_ms
        if value > INT64_MAX:
            raise invalid_expire(command)
    return value


def is_over(ctx: Context, when_ms: int) -> bool:
    """Whether a key with this expiry must be deleted at once; never on a replica or while the log is loaded."""
    return when_ms <= ctx.now_ms and ctx.db.expire_policy == EXPIRE_DELETE


def expire_key(ctx: Context, key: bytes, when_ms: int) -> None:
    """Set the expiry of an existing key, or delete the key if that time has passed; report and replay it."""
    if is_over(ctx, when_ms):
        ctx.db.remove(key)
        ctx.deleted(key)
        ctx.replay_as([b"DEL", key])
    else:
        ctx.db.expire_at(key, when_ms)
        ctx.retimed(b"expire", key)
        if ctx.effects.replaying:
            ctx.replay_as([b"PEXPIREAT", key, b"%d" % when_ms])


def _parse_condition(argv: list[bytes]) -> ExpiryCondition:
    condition = ExpiryCondition()
    for index in range(3, len(argv)):
        if not condition.take(argv[index]):
            raise error(b"Unsupported option " + printed(argv[index]))
    if condition.contradicts_itself():
        if condition.flags & _NX:
            raise error(b"NX and XX, GT or LT options at the same time are not compatible")
        raise error(b"GT and LT options at the same time are not compatible")
    return condition


def _expire(ctx: Context, argv: list[bytes], command: bytes, seconds: bool, absolute: bool) -> int:
    condition = _parse_condition(argv) if len(argv) > 3 else None
    when_ms = parse_int(argv[2])
    if seconds:
        if when_ms > INT64_MAX // 1000 or when_ms < -(-INT64_MIN // 1000):
            raise invalid_expire(command)
        when_ms *= 1000
    if not absolute:
        when_ms += ctx.now_ms
        if when_ms > INT64_MAX:
            raise invalid_expire(command)
    key = argv[1]
    if not ctx.db.exists_for_write(key):
        return 0
    if condition is not None and not condition.allows(ctx.db.expiry(key), when_ms):
        return 0
    # Times before 1970 become 0: a replica stores the time, and -1 would mean "no expiry".
    expire_key(ctx, key, max(when_ms, 0))
    return 1


@group.command(
    "EXPIRE",
    arity=-3,
    flags="write fast",
    keys=UPDATE_KEY,
    summary="Sets the expiry of a key in seconds from now.",
    syntax="key seconds " + _SYNTAX,
    reply="int",
    footprint=WITHOUT_VALUE,
)
def expire(ctx: Context, argv: list[bytes]) -> object:
    return _expire(ctx, argv, b"expire", seconds=True, absolute=False)


@group.command(
    "PEXPIRE",
    arity=-3,
    flags="write fast",
    keys=UPDATE_KEY,
    since="2.6.0",
    summary="Sets the expiry of a key in milliseconds from now.",
    syntax="key milliseconds " + _SYNTAX,
    reply="int",
    footprint=WITHOUT_VALUE,
)
def pexpire(ctx: Context, argv: list[bytes]) -> object:
    return _expire(ctx, argv, b"pexpire", seconds=False, absolute=False)


@group.command(
    "EXPIREAT",
    arity=-3,
    flags="write fast",
    keys=UPDATE_KEY,
    since="1.2.0",
    summary="Sets the expiry of a key as a Unix time in seconds.",
    syntax="key unix-time-seconds " + _SYNTAX,
    reply="int",
    footprint=WITHOUT_VALUE,
)
def expireat(ctx: Context, argv: list[bytes]) -> object:
    return _expire(ctx, argv, b"expireat", seconds=True, absolute=True)


@group.command(
    "PEXPIREAT",
    arity=-3,
    flags="write fast",
    keys=UPDATE_KEY,
    since="2.6.0",
    summary="Sets the expiry of a key as a Unix time in milliseconds.",
    syntax="key unix-time-milliseconds " + _SYNTAX,
    reply="int",
    footprint=WITHOUT_VALUE,
)
def pexpireat(ctx: Context, argv: list[bytes]) -> object:
    return _expire(ctx, argv, b"pexpireat", seconds=False, absolute=True)


@group.command(
    "PERSIST",
    flags="write fast",
    keys=UPDATE_KEY,
    since="2.2.0",
    summary="Removes the expiry of a key.",
    syntax="key",
    reply="int",
    footprint=WITHOUT_VALUE,
)
def persist(ctx: Context, argv: list[bytes]) -> object:
    key = argv[1]
    if not ctx.db.exists_for_write(key) or not ctx.db.persist(key):
        return 0
    ctx.retimed(b"persist", key)
    return 1


def _expiry(ctx: Context, key: bytes) -> int:
    """Unix time in milliseconds at which the key expires; -1 if it does not, -2 if it does not exist."""
    return -2 if ctx.db.examine(key) is None else ctx.db.expiry(key)


@group.command(
    "TTL",
    flags="readonly fast",
    keys=READ_KEY,
    summary="Returns the seconds until a key expires.",
    syntax="key",
    reply="int",
    tips="nondeterministic_output",
    footprint=WITHOUT_VALUE,
)
def ttl(ctx: Context, argv: list[bytes]) -> object:
    when_ms = _expiry(ctx, argv[1])
    return when_ms if when_ms < 0 else (max(when_ms - ctx.now_ms, 0) + 500) // 1000


@group.command(
    "PTTL",
    flags="readonly fast",
    keys=READ_KEY,
    since="2.6.0",
    summary="Returns the milliseconds until a key expires.",
    syntax="key",
    reply="int",
    tips="nondeterministic_output",
    footprint=WITHOUT_VALUE,
)
def pttl(ctx: Context, argv: list[bytes]) -> object:
    when_ms = _expiry(ctx, argv[1])
    return when_ms if when_ms < 0 else max(when_ms - ctx.now_ms, 0)


@group.command(
    "EXPIRETIME",
    flags="readonly fast",
    keys=READ_KEY,
    since="7.0.0",
    summary="Returns the Unix time in seconds at which a key expires.",
    syntax="key",
    reply="int",
    footprint=WITHOUT_VALUE,
)
def expiretime(ctx: Context, argv: list[bytes]) -> object:
    when_ms = _expiry(ctx, argv[1])
    return when_ms if when_ms < 0 else (when_ms + 500) // 1000


@group.command(
    "PEXPIRETIME",
    flags="readonly fast",
    keys=READ_KEY,
    since="7.0.0",
    summary="Returns the Unix time in milliseconds at which a key expires.",
    syntax="key",
    reply="int",
    footprint=WITHOUT_VALUE,
)
def pexpiretime(ctx: Context, argv: list[bytes]) -> object:
    return _expiry(ctx, argv[1])
