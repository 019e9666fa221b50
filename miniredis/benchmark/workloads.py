"""The requests to send: named tests like those of redis-benchmark, or any command line.

Arguments may contain `__rand_int__`, a random 12-digit number below the keyspace, which is different for each request,
and `__data__`, the value.
"""

import shlex
from collections.abc import Iterator
from random import Random
from typing import Final

from miniredis.resp.encoder import encode_command

RANDOM: Final = b"__rand_int__"
DATA: Final = b"__data__"

#: Name -> the commands that must run first, and the command to test.
TESTS: Final[dict[str, tuple[list[str], str]]] = {
    "ping_inline": ([], "PING"),
    "ping_mbulk": ([], "PING"),
    "set": ([], "SET key:__rand_int__ __data__"),
    "get": ([], "GET key:__rand_int__"),
    "del": ([], "DEL key:__rand_int__"),
    "incr": ([], "INCR counter:__rand_int__"),
    "lpush": ([], "LPUSH mylist __data__"),
    "rpush": ([], "RPUSH mylist __data__"),
    "lpop": ([], "LPOP mylist"),
    "rpop": ([], "RPOP mylist"),
    "sadd": ([], "SADD myset element:__rand_int__"),
    "hset": ([], "HSET myhash element:__rand_int__ __data__"),
    "spop": ([], "SPOP myset"),
    "zadd": ([], "ZADD myzset __rand_int__ element:__rand_int__"),
    "zpopmin": ([], "ZPOPMIN myzset"),
    "lrange_100": (["RPUSH mylist" + " __data__" * 100] * 5, "LRANGE mylist 0 99"),
    "lrange_300": (["RPUSH mylist" + " __data__" * 100] * 5, "LRANGE mylist 0 299"),
    "mset": ([], "MSET" + " key:__rand_int__ __data__" * 10),
    "publish": ([], "PUBLISH mychannel __data__"),
    "eval": ([], "EVAL 'return redis.call(\"GET\", KEYS[1])' 1 key:__rand_int__"),
}
DEFAULT_TESTS: Final = "ping_mbulk,set,get,incr,lpush,rpop,sadd,hset,zadd,lrange_100,mset"


class Workload:
    """One kind of request."""

    def __init__(self, name: str, line: str, before: list[str], keyspace: int, size: int, inline: bool = False) -> None:
        self.name = name
        self.keyspace = keyspace
        self.data = b"x" * size
        self.before = [self._words(text) for text in before]
        words = self._words(line)
        frame = b" ".join(words) + b"\r\n" if inline else encode_command(words)
        # The parts between the random numbers; these have a fixed length.
        self._parts = frame.split(RANDOM)

    def _words(self, line: str) -> list[bytes]:
        return [word.encode().replace(DATA, self.data) for word in shlex.split(line)]

    def preparation(self) -> Iterator[bytes]:
        """The requests to send once before the test."""
        for words in self.before:
            yield encode_command(words)

    def requests(self, count: int, random: Random) -> bytes:
        """`count` encoded requests."""
        parts = self._parts
        if len(parts) == 1:
            return parts[0] * count
        pieces: list[bytes] = []
        for _ in range(count):
            for part in parts[:-1]:
                pieces.append(part)
                pieces.append(b"%012d" % int(random.random() * self.keyspace))
            pieces.append(parts[-1])
        return b"".join(pieces)


def named(name: str, keyspace: int, size: int) -> Workload:
    """The test with this name; raises KeyError if there is none."""
    before, line = TESTS[name.lower()]
    return Workload(name.lower(), line, before, keyspace, size, inline=name.lower() == "ping_inline")
