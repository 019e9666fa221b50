"""Method names and argument forms of redis-py: `delete`, `zadd(key, {"a": 1})`.

The typed methods follow the syntax of the commands.  Where redis-py has another form, the call is converted here.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from datetime import datetime, timedelta
from functools import wraps
from typing import Any, Final

from twisted.internet.defer import Deferred

from miniredis.client.methods import Methods
from miniredis.client.values import Value

#: Positional arguments of redis-py after the common ones, by their names in the typed methods.
BY_POSITION: Final[dict[str, tuple[str, ...]]] = {
    "set": ("ex", "px", "nx", "xx", "keepttl", "get", "exat", "pxat"),
    "getex": ("ex", "px", "exat", "pxat", "persist"),
    "expire": ("nx", "xx", "gt", "lt"),
    "pexpire": ("nx", "xx", "gt", "lt"),
    "expireat": ("nx", "xx", "gt", "lt"),
    "pexpireat": ("nx", "xx", "gt", "lt"),
    "zadd": ("nx", "xx", "ch", "incr", "gt", "lt"),
    "lpop": ("count",),
    "rpop": ("count",),
    "spop": ("count",),
    "srandmember": ("count",),
    "zpopmin": ("count",),
    "zpopmax": ("count",),
    "zrevrange": ("withscores",),
    "hrandfield": ("count", "withvalues"),
    "zrandmember": ("count", "withscores"),
    "scan": ("match", "count", "type_"),
    "hscan": ("match", "count", "novalues"),
    "sscan": ("match", "count"),
    "zscan": ("match", "count"),
    "xadd": ("id", "maxlen", "approximate", "nomkstream", "minid", "limit"),
    "xrange": ("count",),
    "xrevrange": ("count",),
    "xread": ("count", "block"),
    "xreadgroup": ("count", "block", "noack"),
    "xgroup_create": ("mkstream", "entriesread"),
    "copy": ("db", "replace"),
}
#: Arguments that redis-py makes optional.
DEFAULTS: Final[dict[str, dict[str, object]]] = {
    "blpop": {"timeout": 0},
    "brpop": {"timeout": 0},
    "brpoplpush": {"timeout": 0},
    "bzpopmin": {"timeout": 0},
    "bzpopmax": {"timeout": 0},
    "keys": {"pattern": "*"},
    "scan": {"cursor": 0},
    "hscan": {"cursor": 0},
    "sscan": {"cursor": 0},
    "zscan": {"cursor": 0},
    "hincrby": {"increment": 1},
    "hincrbyfloat": {"increment": 1.0},
    "incrbyfloat": {"increment": 1.0},
    "xrange": {"start": "-", "end": "+"},
    "xrevrange": {"end": "+", "start": "-"},
    "xgroup_create": {"id": "$"},
    "lmove": {"side": "LEFT", "to_side": "RIGHT"},
}
#: Methods to which redis-py also passes several keys or members as a list.
TAKE_LISTS: Final = ("mget", "sinter", "sunion", "sdiff", "hmget", "zmscore", "pfcount")
#: Other names for an argument; the one that the typed method has is used.
WORDS: Final[dict[str, tuple[str, ...]]] = {
    "name": ("key",),
    "src": ("source", "key"),
    "dst": ("destination", "newkey"),
    "dest": ("destination", "destkey"),
    "time": ("seconds", "milliseconds"),
    "time_ms": ("milliseconds",),
    "when": ("unix_time_seconds", "unix_time_milliseconds"),
    "amount": ("increment", "decrement"),
    "value": ("element", "member", "message"),
    "end": ("stop",),
    "fields": ("mapping",),
    "mapping": ("rows",),
    "groupname": ("group",),
    "consumername": ("consumer",),
    "min": ("start",),
    "max": ("end",),
    "number": ("count",),
    "destination_db": ("db",),
    "entries_read": ("entriesread",),
    "no_values": ("novalues",),
    "_type": ("type_",),
    "desc": ("rev",),
}


def with_redis_py_forms(name: str, method: Callable[..., Any]) -> Callable[..., Any]:
    """Wrap a typed method so that it also accepts redis-py's forms."""
    code = method.__code__
    parameters = code.co_varnames[1 : code.co_argcount + code.co_kwonlyargcount]
    most = code.co_argcount - 1
    has_star = bool(code.co_flags & 0x04)  # CO_VARARGS
    defaults = DEFAULTS.get(name, {})
    further = BY_POSITION.get(name, ())

    def own_word(word: str, options: dict[str, Any]) -> str:
        if word == "key" and "name" in options and "field" in parameters:
            return "field"  # redis-py's name for the first field is `key`
        return word if word in parameters else next((each for each in WORDS.get(word, ()) if each in parameters), word)

    #: Whether calls with positional arguments need no conversion.
    is_plain = not (defaults or name in TAKE_LISTS or name == "zadd" or {"seconds", "ex"} & set(parameters))

    @wraps(method)
    def call(self: Any, *args: Any, **options: Any) -> Any:
        if is_plain and not options and (has_star or len(args) <= most):
            return method(self, *args)
        given = {own_word(word, options): value for word, value in options.items()}
        if name in TAKE_LISTS and any(isinstance(each, list | tuple | set) for each in args):
            args = tuple(item for each in args for item in (each if isinstance(each, list | tuple | set) else [each]))
        if not has_star and len(args) > most:
            given.update(zip(further, args[most:], strict=False))
            args = args[:most]
        for word, value in defaults.items():
            if word not in given and parameters.index(word) >= len(args):
                given[word] = value
        if name == "zadd":
            args = tuple(_rows(each) for each in args)
            given = {word: _rows(value) for word, value in given.items()}
        return method(self, *map(_seconds, args), **{word: _seconds(value) for word, value in given.items()})

    return call


def _rows(value: Any) -> Any:
    """Convert {member: score} to the rows of ZADD."""
    return [(score, member) for member, score in value.items()] if isinstance(value, Mapping) else value


def _seconds(value: Any) -> Any:
    if isinstance(value, timedelta):
        return int(value.total_seconds())
    return int(value.timestamp()) if isinstance(value, datetime) else value


#: Methods that only need other names of arguments.
ONLY_WORDS: Final = (
    "get", "setex", "psetex", "ttl", "hget", "hgetall", "hdel", "hexists", "sadd", "srem", "sismember", "smembers",
    "zscore", "zrem", "zrank", "zcount", "lpush", "rpush", "lrange", "ltrim", "lrem", "llen", "xack", "xlen", "rename",
)  # fmt: skip


class RedisPyMethods[T](Methods[T]):
    """The typed methods with redis-py's forms and names."""

    def __init_subclass__(cls, **options: Any) -> None:
        super().__init_subclass__(**options)
        if RedisPyMethods in cls.__bases__:
            for name in {*BY_POSITION, *DEFAULTS, *TAKE_LISTS, *ONLY_WORDS}:
                setattr(cls, name, with_redis_py_forms(name, getattr(cls, name)))

    def delete(self, *keys: Value) -> Deferred[int]:
        """DEL."""
        return self.del_(*keys)

    def type(self, key: Value) -> Deferred[T]:
        """TYPE."""
        return self.type_(key)

    def execute_command(self, *words: Value) -> Deferred[Any]:
        """Any command, by its words; the reply as the protocol gives it."""
        return self.execute(*words)

    def config_get(self, *parameters: Value) -> Deferred[dict[T, T]]:
        """CONFIG GET; without arguments, all directives."""
        return super().config_get(*(parameters or ("*",)))

    def incr(self, key: Value, amount: int = 1) -> Deferred[int]:
        """INCR, or INCRBY with an amount."""
        return super().incr(key) if amount == 1 else self.incrby(key, amount)

    def decr(self, key: Value, amount: int = 1) -> Deferred[int]:
        """DECR, or DECRBY with an amount."""
        return super().decr(key) if amount == 1 else self.decrby(key, amount)

    def hset(self, *args: Any, mapping: Mapping[Any, Value] | None = None, **options: Any) -> Deferred[int]:
        """HSET: `hset(key, mapping)`, `hset(key, field, value)`, `hset(key, mapping={...})`."""
        words = [*args, *(options.pop(word) for word in ("name", "key", "value") if word in options)]
        if options:
            raise TypeError(f"hset() got an unexpected argument {next(iter(options))!r}")
        fields = dict(mapping or {})
        if len(words) == 2 and isinstance(words[1], Mapping):
            fields.update(words.pop())
        elif len(words) == 3:
            value = words.pop()
            fields[words.pop()] = value
        if len(words) != 1:
            raise TypeError("hset() takes a key, and a mapping or a field and its value")
        return super().hset(words[0], fields)
