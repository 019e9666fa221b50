"""Compares single commands on large values with the faster of Redis 8 and Valkey.

`operations.py --server '... --port {port} --dir {dir}'`.  All servers have the same data: collections of 100,000
elements and strings of 10 MB.  The figure is the CPU time of the server's process from request to reply, the least
of several rounds, so that other programs hardly affect it.
"""

import argparse
import socket
import sys
from collections.abc import Iterator

from servers import Server, core_references, frame, grid, running_all

ELEMENTS = 100_000
#: Faster commands are sent several times in one round.
ROUND_NS = 20_000_000
MARK = b"end of the round"

COMMANDS = (
    "LRANGE list 0 -1",
    "LPOS list element:{late}",
    "LINSERT list BEFORE element:{middle} x",
    "SMEMBERS set",
    "SRANDMEMBER set 1000",
    "SINTER set set2",
    "SUNION set set2",
    "SDIFF set set2",
    "SINTERCARD 2 set set2",
    "SUNIONSTORE result set set2",
    "HGETALL hash",
    "HKEYS hash",
    "HRANDFIELD hash 1000 WITHVALUES",
    "HSCAN hash 0 COUNT 10000",
    "ZRANGE zset 0 -1 WITHSCORES",
    "ZRANGESTORE result zset 0 -1",
    "ZUNIONSTORE result 2 zset zset2",
    "ZINTERSTORE result 2 zset zset2",
    "ZDIFF 2 zset zset2",
    "GEOSEARCH places FROMLONLAT 15 37 BYRADIUS 500 km",
    "GEOSEARCH places FROMLONLAT 15 37 BYRADIUS 5000 km COUNT 10 ASC",
    "XRANGE stream - +",
    "XREVRANGE stream + - COUNT 1000",
    "SORT numbers",
    "SORT list ALPHA LIMIT 0 10",
    "SORT numbers BY nosort GET key:* LIMIT 0 1000",
    "SCAN 0 COUNT 10000",
    "KEYS key:99*",
    "PFMERGE result3 visitors",
    "BITCOUNT bits",
    "BITOP AND result2 bits bits2",
    "COPY hash result REPLACE",
    "COPY zset result REPLACE",
    "DUMP hash",
    "DUMP set",
    "DUMP stream",
    "EVAL 10,000 calls of GET",
)
LOOP = "for i = 1, 10000 do redis.call('GET', 'key:1') end"


class Client:
    """One connection to a server; measures the server's CPU time."""

    def __init__(self, server: Server) -> None:
        self.socket = socket.create_connection(("127.0.0.1", server.port))
        self.server = server

    def run(self, commands: list[list[str]]) -> int:
        """The nanoseconds of CPU time that the server needs for these commands."""
        before = self.server.cpu_seconds()
        self.socket.sendall(b"".join([frame(*words) for words in commands]) + frame("ECHO", MARK))
        tail = b""
        while not tail.endswith(MARK + b"\r\n"):
            tail = (tail + self.socket.recv(1 << 20))[-2 * len(MARK) :]
        return int((self.server.cpu_seconds() - before) * 1e9)

    def least(self, words: list[str], rounds: int) -> float:
        """The least nanoseconds of CPU time for one such command."""
        count = max(1, min(200, ROUND_NS // max(self.run([words]), 1)))
        return min(self.run([words] * count) for _ in range(rounds)) / count


def data(count: int) -> Iterator[list[list[str]]]:
    """Commands that fill a server, in batches."""
    for first in range(0, count, 1000):
        numbers = range(first, min(first + 1000, count))
        yield [
            ["RPUSH", "list", *[f"element:{n}" for n in numbers]],
            ["SADD", "set", *[f"member:{n}" for n in numbers]],
            ["SADD", "set2", *[f"member:{2 * n}" for n in numbers]],
            ["SADD", "numbers", *[str(7 * n) for n in numbers]],
            ["ZADD", "zset", *[word for n in numbers for word in (str(37 * n % count), f"member:{n}")]],
            ["ZADD", "zset2", *[word for n in numbers for word in (str(n), f"member:{2 * n}")]],
            ["HSET", "hash", *[word for n in numbers for word in (f"field:{n}", f"value:{n}")]],
            ["GEOADD", "places"]
            + [word for n in numbers for word in (str(0.61 * n % 180), str(0.37 * n % 80), f"place:{n}")],
            ["PFADD", "visitors", *[f"visitor:{n}" for n in numbers]],
            ["MSET", *[word for n in numbers for word in (f"key:{n}", f"text {n}")]],
            *[["XADD", "stream", f"{n + 1}-1", "field", f"value:{n}"] for n in numbers],
        ]
    yield [["SET", "bits", "Z" * (100 * count)], ["SET", "bits2", "\x0f" * (100 * count)]]


def measure(servers: list[Server], scale: float, rounds: int) -> list[list[str]]:
    """Lines of a table: command, milliseconds of the first server and of the best other one, and their ratio."""
    clients = [Client(server) for server in servers]
    count = max(1000, int(ELEMENTS * scale))
    for client in clients:
        client.run([["FLUSHALL"]])
        for commands in data(count):
            client.run(commands)
    lines = []
    for pattern in COMMANDS:
        text = pattern.format(middle=count // 2, late=count * 9 // 10)
        words = ["EVAL", LOOP, "0"] if text.startswith("EVAL") else text.split()
        ours, *others = [client.least(words, rounds) / 1e6 for client in clients]
        lines.append([text, f"{ours:.3f}", f"{min(others):.3f}", f"{ours / min(others):.2f}"])
        print(*lines[-1], file=sys.stderr)
    for client in clients:
        client.run([["FLUSHALL"]])
    return lines


def table(servers: list[Server], scale: float, rounds: int) -> str:
    return grid(["command", "ours, ms", "reference, ms", "ratio"], measure(servers, scale, rounds))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", required=True)
    parser.add_argument("--scale", type=float, default=1.0, help="10 for collections of a million elements")
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    with running_all({"ours": options.server, **core_references()}) as servers:
        print(table(servers, options.scale, options.rounds))
    return 0


if __name__ == "__main__":
    sys.exit(main())
