#!/usr/bin/env python3
r"""Measures snapshots, and the start from one, for each type of data, beside the better of Redis 8 and Valkey.

    seconds of SAVE and of loading the file / the reference's, with the default compression
    the share of the process's memory that the child of a BGSAVE had to copy, in percent
    seconds from the start to the first PONG with that data, from an RDB file and from append-only files
    a BGSAVE with and without a fork while 50 clients overwrite the data: longest waits, growth of memory, seconds

Usage: bench/snapshots.py --server \
    'miniredis-server --port {port} --dir {dir} --save "" --enable-debug-command yes' [--types hashes]
"""

import argparse
import re
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

from servers import core_references, grid

from persistence import Client, least_of, new_folder, running

type Command = list[str]
ELEMENTS = 300_000
WORDS = [
    "value",
    "of",
    "a",
    "field",
    "is",
    "some",
    "text",
    "that",
    "can",
    "be",
    "compressed",
    "as",
    "often",
    "it",
    "is",
]


def text(number: int) -> str:
    return f"{WORDS[number % 15]} {number:07d} {WORDS[number % 7]}"


def strings(keys: int) -> Iterator[Command]:
    for number in range(keys):
        yield ["SET", f"key:{number:07d}", f"{number:040d}" + text(number) * 3]


def hashes(keys: int) -> Iterator[Command]:
    for number in range(keys // 10):
        pairs = [word for field in range(10) for word in (f"field:{field}", text(number * 10 + field))]
        yield ["HSET", f"key:{number:07d}", *pairs]


def lists(keys: int) -> Iterator[Command]:
    for number in range(keys // 10):
        yield ["RPUSH", f"key:{number:07d}", *[text(number * 10 + element) for element in range(10)]]


def sets(keys: int) -> Iterator[Command]:
    for number in range(keys // 10):
        yield ["SADD", f"key:{number:07d}", *[text(number * 10 + element) for element in range(10)]]


def sorted_sets(keys: int) -> Iterator[Command]:
    for number in range(keys // 10):
        pairs = [word for each in range(10) for word in (str(number * 7 + each), text(number * 10 + each))]
        yield ["ZADD", f"key:{number:07d}", *pairs]


def streams(keys: int) -> Iterator[Command]:
    for number in range(keys):
        yield ["XADD", f"key:{number % max(keys // 1000, 1)}", f"{number + 1}-0", "level", "info", "text", text(number)]


def large_hashes(keys: int) -> Iterator[Command]:
    for start in range(0, keys, 20):
        pairs = [word for number in range(start, start + 20) for word in (f"field:{number:07d}", text(number))]
        yield ["HSET", f"key:{start % 3}", *pairs]


def large_sorted_sets(keys: int) -> Iterator[Command]:
    for start in range(0, keys, 20):
        yield [
            "ZADD",
            f"key:{start % 3}",
            *[word for at in range(start, start + 20) for word in (str(at % 997), text(at))],
        ]


TYPES: dict[str, Callable[[int], Iterator[Command]]] = {
    "strings": strings,
    "hashes": hashes,
    "lists": lists,
    "sets": sets,
    "sorted sets": sorted_sets,
    "streams": streams,
    "large hashes": large_hashes,
    "large sorted sets": large_sorted_sets,
}


def fill(client: Client, commands: Iterator[Command]) -> None:
    batch: list[bytes] = []
    for command in commands:
        words = b"".join(b"$%d\r\n%b\r\n" % (len(word), word.encode()) for word in command)
        batch.append(b"*%d\r\n%b" % (len(command), words))
        if len(batch) == 200:
            send(client, batch)
    send(client, batch)


def send(client: Client, batch: list[bytes]) -> None:
    client.socket.sendall(b"".join(batch) + b"PING\r\n")
    received = b""
    while not received.endswith(b"+PONG\r\n"):
        received = received[-16:] + client.socket.recv(1 << 16)
    batch.clear()


def figure(client: Client, section: str, name: str) -> int:
    found = re.search(rb"%b:(\d+)" % name.encode(), client("INFO", section))
    assert found is not None, name
    return int(found[1])


def measure(command: str, commands: Callable[[], Iterator[Command]], rounds: int) -> dict[str, float]:
    found: dict[str, float] = {}
    with new_folder() as folder:
        with running(command, folder) as server:
            client = server.client
            fill(client, commands())
            found["SAVE, s"] = least_seconds(client, rounds, "SAVE")
            found["load, s"] = least_seconds(client, rounds, "DEBUG", "RELOAD", "NOSAVE")
        found["start from RDB, s"] = statistics.median(start_seconds(command, folder) for _ in range(rounds))
        with running(command, folder, "--appendonly", "no") as server:
            found["child's own memory, %"] = copied_percent(server.client)
            server.client("CONFIG", "SET", "appendonly", "yes")
            time.sleep(0.2)
            while figure(server.client, "persistence", "aof_rewrite_in_progress"):
                time.sleep(0.05)
        found["start from AOF, s"] = statistics.median(
            start_seconds(command, folder, "--appendonly", "yes") for _ in range(rounds)
        )
    return found


def copied_percent(client: Client) -> float:
    """The server must be idle: after DEBUG RELOAD it is still freeing the old keys, which also copies pages."""
    client("BGSAVE")
    while figure(client, "persistence", "rdb_bgsave_in_progress"):
        time.sleep(0.05)
    return 100 * figure(client, "persistence", "rdb_last_cow_size") / figure(client, "memory", "used_memory_rss")


def least_seconds(client: Client, rounds: int, *words: str) -> float:
    times = []
    for _ in range(rounds):
        before = time.monotonic()
        assert client(*words) == b"+OK\r\n"
        times.append(time.monotonic() - before)
    return min(times)


def start_seconds(command: str, folder: Path, *words: str) -> float:
    with running(command, folder, *words) as server:
        return server.ready_s


def table(ours: str, peers: list[str], elements: int, rounds: int, types: list[str]) -> str:
    """A line for each type; a cell has our figure, and the best of the other servers in brackets."""
    lines = []
    for name in types:
        mine, *others = (measure(each, partial(TYPES[name], elements), rounds) for each in (ours, *peers))
        theirs = least_of(others)
        lines.append([name, *[f"{mine[figure]:.2f} ({theirs[figure]:.2f})" for figure in mine]])
    return grid(["ours (reference)", *mine], lines)


#: Data, and a write for redis-benchmark that changes it without making it larger.
UNDER_LOAD: dict[str, tuple[Command, Command]] = {
    "strings": (["SET", "key:{:012d}", "x" * 100], ["SET", "key:__rand_int__", "y" * 100]),
    "one hash": (["HSET", "key", "{:012d}", "x" * 20], ["HSET", "key", "__rand_int__", "y" * 20]),
    "one sorted set": (["ZADD", "key", "{}", "{:012d}"], ["ZADD", "key", "__rand_int__", "__rand_int__"]),
    "one list": (["RPUSH", "key", "{:040d}"], ["LMOVE", "key", "key", "LEFT", "RIGHT"]),
}


def save_under_load(port: int, client: Client, write: Command, elements: int, policy: str) -> dict[str, float]:
    """One more client alternates between a read and that write."""
    client("CONFIG", "SET", "forkless-policy", policy)
    words = ["redis-benchmark", "-p", str(port), "-c", "50", "-P", "16", "-r", str(elements), "-l", "-q", *write]
    with subprocess.Popen(words, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as load:
        try:
            time.sleep(0.5)
            peak = before = figure(client, "memory", "used_memory_rss")
            began = time.monotonic()
            waits: dict[str, list[float]] = {"read": [], "write": []}
            client("BGSAVE")
            waits["read"].append(time.monotonic() - began)  # a fork blocks all clients
            while figure(client, "persistence", "rdb_bgsave_in_progress"):
                peak = max(peak, figure(client, "memory", "used_memory_rss"))
                for turn in range(10):
                    number = f"{(len(waits['write']) * 7919 + turn) % elements:012d}"
                    own = [word.replace("__rand_int__", number) for word in write]
                    for kind, command in (("read", ["EXISTS", "key"]), ("write", own)):
                        sent = time.monotonic()
                        client(*command)
                        waits[kind].append(time.monotonic() - sent)
            seconds = time.monotonic() - began
        finally:
            load.terminate()
    if policy == "require-fork":
        peak += figure(client, "persistence", "rdb_last_cow_size")
    return {
        "worst read, ms": 1000 * max(waits["read"]),
        "worst write, ms": 1000 * max(waits["write"], default=0),
        "more memory, %": 100 * (peak - before) / before,
        "BGSAVE, s": seconds,
    }


def load_table(ours: str, elements: int) -> str:
    """A line for each kind of data; a cell has the figure without a fork, and that with one in brackets."""
    lines = []
    for name, (making, write) in UNDER_LOAD.items():
        with new_folder() as folder, running(ours, folder) as server:
            fill(server.client, ([word.format(number) for word in making] for number in range(elements)))
            forkless, forked = (
                save_under_load(server.port, server.client, write, elements, policy)
                for policy in ("prefer-forkless", "require-fork")
            )
        lines.append([name, *[f"{forkless[each]:.1f} ({forked[each]:.1f})" for each in forkless]])
    return grid(["forkless (fork)", *forkless], lines)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", required=True)
    parser.add_argument("--beside", nargs="+", default=[*core_references().values()], help="commands of other servers")
    parser.add_argument("--keys", type=int, default=ELEMENTS, help="strings, or elements of all collections")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--types", nargs="*", default=list(TYPES), help="none: only the BGSAVE under load")
    words = parser.parse_args()
    if words.types:
        print(table(words.server, words.beside, words.keys, words.rounds, words.types))
    print(load_table(words.server, words.keys))


if __name__ == "__main__":
    main()
