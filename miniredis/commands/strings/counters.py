"""Commands for numbers in strings: INCR and its variants.

INCREX also keeps the number within bounds and sets its expiry, as rate limits and quotas need it.
"""

from typing import Final

from miniredis.commands.arguments import INT64_MAX, INT64_MIN, parse_int
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.key_specs import CHANGE_KEY
from miniredis.commands.keys.expiry import EXPIRY_UNITS, expiry_time, is_over
from miniredis.commands.lookup import write_string
from miniredis.commands.strings.string_conditions import delete_key
from miniredis.keyspace.effects import NOTIFY_GENERIC, NOTIFY_STRING
from miniredis.resp.errors import error, not_a_float, not_an_integer, syntax_error
from miniredis.resp.numbers import (
    HIGHEST_LONG_DOUBLE,
    LOWEST_LONG_DOUBLE,
    LongDouble,
    add_long_double,
    add_plain_decimals,
    format_int,
    parse_int64,
    parse_long_double,
)
from miniredis.resp.replies import Double

group = CommandGroup("string")


#: Compiled code compares numbers with this one much faster than with INT64_MAX.
SMALL: Final = (1 << 62) - 1


def increment(ctx: Context, key: bytes, amount: int) -> int:
    """Add to the integer at `key`; a missing key counts as 0."""
    value = write_string(ctx, key)
    number = 0
    if value is not None:
        parsed = parse_int64(value if isinstance(value, bytes) else bytes(value))
        if parsed is None:
            raise not_an_integer()
        number = parsed
    number += amount
    if (number > SMALL or number < -SMALL) and not INT64_MIN <= number <= INT64_MAX:
        raise error(b"increment or decrement would overflow")
    ctx.db.put(key, format_int(number))
    ctx.changed(NOTIFY_STRING, b"incrby", key)
    return number


@group.command(
    "INCR",
    flags="write denyoom fast",
    keys=CHANGE_KEY,
    summary="Adds one to the integer at a key.",
    syntax="key",
    reply="int",
)
def incr(ctx: Context, argv: list[bytes]) -> object:
    return increment(ctx, argv[1], 1)


@group.command(
    "DECR",
    flags="write denyoom fast",
    keys=CHANGE_KEY,
    summary="Subtracts one from the integer at a key.",
    syntax="key",
    reply="int",
)
def decr(ctx: Context, argv: list[bytes]) -> object:
    return increment(ctx, argv[1], -1)


@group.command(
    "INCRBY",
    flags="write denyoom fast",
    keys=CHANGE_KEY,
    summary="Adds to the integer at a key.",
    syntax="key increment",
    reply="int",
)
def incrby(ctx: Context, argv: list[bytes]) -> object:
    return increment(ctx, argv[1], parse_int(argv[2]))


@group.command(
    "DECRBY",
    flags="write denyoom fast",
    keys=CHANGE_KEY,
    summary="Subtracts from the integer at a key.",
    syntax="key decrement",
    reply="int",
)
def decrby(ctx: Context, argv: list[bytes]) -> object:
    amount = parse_int(argv[2])
    if amount == INT64_MIN:
        raise error(b"decrement would overflow")
    return increment(ctx, argv[1], -amount)


@group.command(
    "INCRBYFLOAT",
    flags="write denyoom fast",
    keys=CHANGE_KEY,
    since="2.6.0",
    summary="Adds to the floating point number at a key.",
    syntax="key increment:double",
    reply="float",
)
def incrbyfloat(ctx: Context, argv: list[bytes]) -> object:
    key = argv[1]
    value = write_string(ctx, key)
    number = b"0" if value is None else bytes(value)
    total = add_plain_decimals(number, argv[2])
    if total is None:
        if parse_long_double(number) is None or parse_long_double(argv[2]) is None:
            raise not_a_float()
        total = add_long_double(number, argv[2])
    if total is None:
        raise error(b"increment would produce NaN or Infinity")
    ctx.db.put(key, total)
    ctx.changed(NOTIFY_STRING, b"incrbyfloat", key)
    # Replay the sum: another server may round it differently.
    ctx.replay_as([b"SET", key, total, b"KEEPTTL"])
    return total


class CounterOptions:
    """The arguments of INCREX after the key; each option may be given once."""

    def __init__(self, argv: list[bytes]) -> None:
        self.amount: int = 1
        self.float_amount: LongDouble | None = None
        self.low: bytes | None = None
        self.high: bytes | None = None
        self.saturate = False
        self.only_without_expiry = False
        self.persist = False
        #: NX or XX of Valkey 9.2; empty: neither.
        self.condition = b""
        self.unit = b""
        self.time = b""
        seen: set[bytes] = set()
        at = 2
        while at < len(argv):
            word = argv[at].upper()
            at += 1
            kind = b"EX" if word in EXPIRY_UNITS or word == b"PERSIST" else b"BY" if word.startswith(b"BY") else word
            if kind in seen:
                raise syntax_error()
            seen.add(kind)
            if word in (b"NX", b"XX") and not self.condition:
                self.condition = word
            elif word == b"SATURATE":
                self.saturate = True
            elif word == b"ENX":
                self.only_without_expiry = True
            elif word == b"PERSIST":
                self.persist = True
            elif at == len(argv):
                raise syntax_error()
            else:
                self._take_value(word, argv[at])
                at += 1
            if self.only_without_expiry and self.persist:
                raise syntax_error()

    def _take_value(self, word: bytes, value: bytes) -> None:
        if word == b"BYINT":
            self.amount = _integer(value, b"Increment")
        elif word == b"BYFLOAT":
            self.float_amount = _float(value, b"Increment")
            if not self.float_amount.is_finite:
                raise error(b"BYFLOAT increment cannot be Infinity")
        elif word == b"LBOUND":
            self.low = value
        elif word == b"UBOUND":
            self.high = value
        elif word in EXPIRY_UNITS:
            self.unit = word
            self.time = value
        else:
            raise syntax_error()


def _integer(text: bytes, name: bytes) -> int:
    value = parse_int64(text)
    if value is None:
        raise error(name + b" is not an integer or out of range")
    return value


def _float(text: bytes, name: bytes) -> LongDouble:
    value = parse_long_double(text)
    if value is None:
        raise error(name + b" is not a valid float")
    return value


def _crossed_bounds() -> Exception:
    return error(b"LBOUND can't be greater than UBOUND")


class _IntegerCounter:
    """Adds an integer to a string within bounds."""

    def __init__(self, options: CounterOptions) -> None:
        self._amount = options.amount
        self._saturate = options.saturate
        self._low = INT64_MIN if options.low is None else _integer(options.low, b"LBOUND")
        self._high = INT64_MAX if options.high is None else _integer(options.high, b"UBOUND")
        if self._low > self._high:
            raise _crossed_bounds()

    def _parse(self, old: bytes) -> int:
        current = parse_int64(old)
        if current is None:
            raise not_an_integer()
        return current

    def unchanged(self, old: bytes) -> list[object]:
        """The reply if nothing is added."""
        return [self._parse(old), 0]

    def add(self, old: bytes) -> tuple[bytes, list[object]]:
        """The new text, empty if a bound forbids the change, and the reply."""
        current = self._parse(old)
        total = current + self._amount
        if self._low <= total <= self._high:
            return format_int(total), [total, self._amount]
        if not self._saturate:
            return b"", self.unchanged(old)
        total = self._low if total < self._low else self._high
        if not INT64_MIN <= total - current <= INT64_MAX:
            raise error(b"applied increment would overflow")
        return format_int(total), [total, total - current]


class _FloatCounter:
    """Adds a float to a string within bounds; a result too large for a long double is out of any bounds."""

    def __init__(self, options: CounterOptions, amount: LongDouble) -> None:
        self._amount = amount
        self._saturate = options.saturate
        self._low = LOWEST_LONG_DOUBLE if options.low is None else _float(options.low, b"LBOUND")
        self._high = HIGHEST_LONG_DOUBLE if options.high is None else _float(options.high, b"UBOUND")
        if self._high.is_less(self._low):
            raise _crossed_bounds()

    def _parse(self, old: bytes) -> LongDouble:
        current = parse_long_double(old)
        if current is None:
            raise not_a_float()
        if not current.is_finite:
            raise error(b"value cannot be Infinity")
        return current

    def unchanged(self, old: bytes) -> list[object]:
        """The reply if nothing is added."""
        return [Double(self._parse(old).format()), Double(b"0")]

    def add(self, old: bytes) -> tuple[bytes, list[object]]:
        """The new text, empty if a bound forbids the change, and the reply."""
        current = self._parse(old)
        total = current.plus(self._amount)
        if total.is_less(self._low):
            bound = self._low
        elif self._high.is_less(total):
            bound = self._high
        else:
            return total.format(), [Double(total.format()), Double(self._amount.format())]
        if not self._saturate:
            return b"", self.unchanged(old)
        change = bound.plus(LongDouble(-current.mantissa, current.exponent))
        if not change.is_finite:
            raise error(b"applied increment would be Infinity")
        return bound.format(), [Double(bound.format()), Double(change.format())]


@group.command(
    "INCREX",
    arity=-2,
    flags="write denyoom fast",
    keys=CHANGE_KEY,
    since="8.8.0",
    summary="Adds to the number at a key within bounds, and sets or removes its expiry.",
    syntax="key [BYFLOAT float:double | BYINT integer:integer] [SATURATE] [LBOUND lowerbound] [UBOUND upperbound]"
    " [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | PERSIST] [ENX]"
    " [NX | XX]",
    reply="list",
)
def increx(ctx: Context, argv: list[bytes]) -> object:
    options = CounterOptions(argv)
    key = argv[1]
    by_float = options.float_amount
    counter = _IntegerCounter(options) if by_float is None else _FloatCounter(options, by_float)
    if options.only_without_expiry and not options.unit:
        raise error(b"ENX flag requires an expiration")
    when_ms = -1
    if options.unit:
        seconds, absolute = EXPIRY_UNITS[options.unit]
        when_ms = expiry_time(ctx, options.time, seconds, absolute, b"increx")
    value = write_string(ctx, key)
    old = b"0" if value is None else bytes(value)
    if options.condition == (b"XX" if value is None else b"NX"):
        return counter.unchanged(old)
    text, reply = counter.add(old)
    if not text:
        return reply
    renews = when_ms >= 0 and not (options.only_without_expiry and ctx.db.expiry(key) >= 0)
    if renews and is_over(ctx, when_ms):
        ctx.keyspace.statistics.expired += 1
        if value is not None:
            delete_key(ctx, key)
        return reply
    ctx.db.put(key, text)
    ctx.changed(NOTIFY_STRING, b"incrby" if by_float is None else b"incrbyfloat", key)
    replayed = [b"SET", key, text]
    if renews:
        ctx.db.expire_at(key, when_ms)
        ctx.notify(NOTIFY_GENERIC, b"expire", key)
        replayed += [b"PXAT", b"%d" % when_ms]
    elif not options.persist:
        replayed.append(b"KEEPTTL")
    elif ctx.db.persist(key):
        ctx.notify(NOTIFY_GENERIC, b"persist", key)
    # Replay the result instead of the addition, which would depend on the old value on the replica.
    ctx.replay_as(replayed)
    return reply
