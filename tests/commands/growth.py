"""Commands whose cost must not depend on the size of a collection, as functions to measure at two sizes.

Sixty times the size may cost a few times more (logarithms, caches), never sixty times.
"""

from collections.abc import Callable
from itertools import count

from miniredis.testing.memory import MemoryClient, MemoryServer

SMALL, LARGE = 1_000, 60_000
FEW_BLOCKED, MANY_BLOCKED = 150, 10_000
#: Linear growth would give 60.
MAX_GROWTH = 12
REPEATS = 60
#: A command, or one that removes and one that adds again.
COMMANDS = [
    "LINDEX l {middle}",
    "LINDEX l -{middle}",
    "LRANGE l {middle} {after}",
    "LRANGE l -10 -1",
    "LSET l {middle} v",
    "LPOS l element:3",
    "RPOPLPUSH l l",
    "ZRANK z member:{middle:08d}",
    "ZREVRANK z member:{middle:08d}",
    "ZRANGE z {middle} {after}",
    "ZRANGE z {middle} {after} REV",
    "ZRANGE z {middle} {after} BYSCORE",
    "ZRANGE z {after} {middle} BYSCORE REV LIMIT 2 5",
    "ZRANGE lex [member:{middle:08d} [member:{after:08d} BYLEX",
    "ZCOUNT z 5 {middle}",
    "ZLEXCOUNT lex [member:00000005 [member:{middle:08d}",
    "ZADD z {middle}.5 member:{middle:08d}",
    "ZSCORE z member:{middle:08d}",
    "ZRANDMEMBER z 5",
    "XRANGE x {middle} {after}",
    "XREVRANGE x {after} {middle} COUNT 5",
    "XREAD COUNT 5 STREAMS x {middle}-1",
    "XLEN x",
    "SRANDMEMBER s",
    "SRANDMEMBER s 5",
    "SISMEMBER s member:{middle}",
    "SSCAN s 0 COUNT 10",
    "HRANDFIELD h",
    "HRANDFIELD h 5 WITHVALUES",
    "HGET h field:{middle}",
    "HSCAN h 0 COUNT 10",
    "SCAN 0 COUNT 10",
    "RANDOMKEY",
    "OBJECT ENCODING z",
    "MEMORY USAGE h",
    "LPOP l 5; RPUSH l a b c d e",
    "ZPOPMIN z; ZADD z 0 first",
    "ZREMRANGEBYRANK z {middle} {middle}; ZADD z {middle} member",
    "XTRIM x MAXLEN = {less}; XADD x {step}-1 field value",
    "SPOP s; SADD s new",
    "HDEL h field:{middle}; HSET h field:{middle} v",
    "LTRIM l 1 -1; RPUSH l a",
]


def filled(size: int) -> MemoryClient:
    client = MemoryServer().connect()
    for start in range(0, size, 500):
        numbers = range(start, start + 500)
        client.call(b"RPUSH", b"l", *[b"element:%d" % number for number in numbers])
        client.call(b"SADD", b"s", *[b"member:%d" % number for number in numbers])
        client.call(b"HSET", b"h", *[word for n in numbers for word in (b"field:%d" % n, b"value")])
        client.call(b"ZADD", b"z", *[word for n in numbers for word in (b"%d" % n, b"member:%08d" % n)])
        client.call(b"ZADD", b"lex", *[word for n in numbers for word in (b"0", b"member:%08d" % n)])
        for number in numbers:
            client.call(b"XADD", b"x", b"%d-1" % (number + 1), b"field", b"value")
    return client


def repeating(client: MemoryClient, size: int, commands: str, repeats: int = REPEATS) -> Callable[[], None]:
    """A function that sends an entry of COMMANDS to the collections that `filled(size)` has made."""
    steps = count(10 * size)

    def run() -> None:
        for _ in range(repeats):
            text = commands.format(middle=size // 2, after=size // 2 + 9, less=size - 1, step=next(steps))
            for command in text.encode().split(b";"):
                assert not client.call(*command.split()).startswith(b"-")

    return run


def pushing(blocked: int, key: str) -> Callable[[], None]:
    """A function that pushes to the list k while clients are blocked on `key`, in which {} is the client's number."""
    server = MemoryServer()
    for number in range(blocked):
        server.connect().call(b"BLPOP", key.format(number).encode(), b"0")
    client = server.connect()

    def run() -> None:
        for _ in range(20):
            client.call(b"RPUSH", b"k", b"v")

    return run
