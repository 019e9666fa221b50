"""The data in files/: the commands that write it, and reading back keys of every type."""

from collections.abc import Callable
from hashlib import sha256

import hiredis

from oracle.wire import SocketConnection

#: Send a command and return the reply.
type Call = Callable[..., object]

#: Longer values are stored in contents.json as their SHA-256.
LONGEST_SHOWN = 200
MODULES = ("json", "bloom", "timeseries")

#: One command per line, arguments separated by blanks.
COMMANDS = """
SET text:short hello
SET text:number 12345
SET text:expires soon EXAT 4102444800
SETBIT bits 1000 1
APPEND appended first
APPEND appended second
RPUSH list:small a b 3
SADD set:numbers 1 2 3
SADD set:words one two three
ZADD zset:small 1 one 2.5 two inf last
HSET hash:small field value other 7
HSET hash:expires kept 1 gone-in-2100 2
HEXPIREAT hash:expires 4102444800 FIELDS 1 gone-in-2100
PFADD visitors a b c d e
GEOADD places 13.361389 38.115556 Palermo 15.087269 37.502669 Catania
XADD stream 1-1 field value
XADD stream 2-1 field value other 2
XADD stream 3-1 field value
XDEL stream 2-1
XGROUP CREATE stream group 0
XREADGROUP GROUP group reader COUNT 1 STREAMS stream >
JSON.SET document $ {"name":"miniredis","tags":["a","b"],"size":{"x":1.5,"y":null}}
BF.ADD bloom item
CF.ADD cuckoo item
TS.CREATE series LABELS room kitchen
TS.ADD series 1000 20.5
TS.ADD series 2000 21
SELECT 9
SET elsewhere 9
SELECT 0
"""

#: The command that reads a key of each type.
READS = {
    "string": ("GET",),
    "list": ("LRANGE", 0, -1),
    "set": ("SMEMBERS",),
    "zset": ("ZRANGE", 0, -1, "WITHSCORES"),
    "hash": ("HGETALL",),
    "stream": ("XRANGE", "-", "+"),
    "ReJSON-RL": ("JSON.GET",),
    "TSDB-TYPE": ("TS.RANGE", "-", "+"),
}


def caller(connection: SocketConnection) -> Call:
    """A function that sends commands over this connection and raises error replies."""

    def call(*words: object) -> object:
        reader = hiredis.Reader()
        reader.feed(connection(*(word if isinstance(word, bytes) else str(word).encode() for word in words)))
        reply = reader.gets()
        if isinstance(reply, Exception):
            raise reply
        return reply

    return call


def write(call: Call) -> None:
    """Fill a server with every kind of value, small and large."""
    for line in COMMANDS.strip().splitlines():
        call(*line.split(" "))
    call("SET", "text:binary", bytes(range(256)))
    call("SET", "text:long", "0123456789" * 2000)
    call("RPUSH", "list:large", *range(2000))
    call("SADD", "set:large", *(f"member:{number}" for number in range(1000)))
    call("ZADD", "zset:large", *(word for number in range(1000) for word in (number / 8, f"member:{number}")))
    call("HSET", "hash:large", *(word for number in range(1000) for word in (f"field:{number}", number)))
    call("FUNCTION", "LOAD", "#!lua name=kept\nredis.register_function('kept', function() return 'kept' end)")


def read(call: Call) -> dict[str, str]:
    """Key -> its value, as text that can be compared; keys of other databases begin with the database number."""
    found: dict[str, str] = {}
    for database in (0, 9):
        call("SELECT", database)
        for key in sorted(call("KEYS", "*")):  # type: ignore[call-overload]
            kind = call("TYPE", key).decode()  # type: ignore[attr-defined]
            name = key.decode() if database == 0 else f"{database}/{key.decode()}"
            command, *rest = READS.get(kind, ("DEBUG", "none"))
            value = call(command, key, *rest) if kind in READS else kind
            if kind == "set":
                value = sorted(value)  # type: ignore[call-overload]
            elif kind == "hash":
                value = sorted(zip(value[::2], value[1::2], strict=True))  # type: ignore[index]
            shown = repr(value)
            if len(shown) > LONGEST_SHOWN:
                shown = sha256(shown.encode()).hexdigest()
            found[name] = f"{call('EXPIRETIME', key)} {shown}"
    call("SELECT", 0)
    found["field"] = repr(call("HEXPIRETIME", "hash:expires", "FIELDS", 1, "gone-in-2100"))
    found["pending"] = repr(call("XPENDING", "stream", "group"))
    found["items"] = repr([call("BF.EXISTS", "bloom", "item"), call("CF.EXISTS", "cuckoo", "item")])
    found["visitors"] = repr(call("PFCOUNT", "visitors"))
    found["function"] = repr(call("FCALL", "kept", 0))
    return found
