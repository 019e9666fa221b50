"""Moves the data of one miniredis to a cluster of Valkey while clients write: counts lost writes and measures pauses.

    python bench/growing.py --valkey valkey-server [--keys 200000] [--clients 8]

One miniredis has all slots and the given number of keys.  Three Valkey nodes join it, and CLUSTER MIGRATESLOTS gives
each a third of the slots.  Meanwhile every client changes values of each type, and works off jobs in consumer groups.
It counts its acknowledged writes; at the end each key must have exactly these.  A client's pause is the time of one
command, including everything that redis-py does to find the new node.

Both options for servers take any command.  `--modules` adds the types of modules, which all nodes must then have.
"""

import argparse
import shlex
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from itertools import cycle
from pathlib import Path
from typing import Any

from redis import Redis
from redis.cluster import RedisCluster

KEYS_A_KIND = 10
SLOTS = 16384


@dataclass
class Kind:
    """Commands in which @ is a key and # the number of the round.  `count` finds the rounds in the reply to `read`."""

    writes: list[str]
    read: str
    count: Callable[[Any], int] = int
    setup: tuple[str, ...] = ()


def finished_jobs(groups: list[list[Any]]) -> int:
    group = dict(zip(groups[0][::2], groups[0][1::2], strict=True))
    return int(group[b"last-delivered-id"].split(b"-")[0]) - int(group[b"pending"])


KINDS = {
    "counter": Kind(["INCR @", "EXPIRE @ 600"], "GET @"),
    "string": Kind(["APPEND @ x"], "STRLEN @"),
    "bitmap": Kind(["SETBIT @ # 1"], "BITCOUNT @"),
    "list": Kind(["RPUSH @new #", "LMOVE @new @ LEFT LEFT"], "LLEN @"),
    "set": Kind(["SADD @ a# b#", "SPOP @"], "SCARD @"),
    "hash": Kind(["HINCRBY @ f 1", "HEXPIRE @ 600 FIELDS 1 f"], "HGET @ f"),
    "sorted": Kind(["ZINCRBY @ 1 m"], "ZSCORE @ m"),
    "geo": Kind(["GEOADD @ 1 2 #"], "ZCARD @"),
    "script": Kind(["EVAL redis.call('INCRBY',KEYS[1],2);redis.call('DECR',KEYS[1]) 1 @"], "GET @"),
    "jobs": Kind(
        ["XADD @ # f v", "XREADGROUP GROUP g c COUNT 1 STREAMS @ >", "XACK @ g #"],
        "XINFO GROUPS @",
        finished_jobs,
        ("XGROUP CREATE @ g 0 MKSTREAM",),
    ),
}
MODULE_KINDS = {
    "array": Kind(["ARINSERT @ #"], "ARCOUNT @"),
    "json": Kind(["JSON.ARRAPPEND @ $ #"], "JSON.ARRLEN @", int, ("JSON.SET @ $ []",)),
    "bloom": Kind(["BF.ADD @ #"], "BF.CARD @", int, ("BF.RESERVE @ 1e-12 1000",)),
    "sketch": Kind(["CMS.INCRBY @ x 1"], "CMS.QUERY @ x", sum, ("CMS.INITBYDIM @ 10 2",)),
    "vectors": Kind(["VADD @ VALUES 2 # 1 #"], "VCARD @"),
    "series": Kind(
        ["TS.ADD @ # 1"],
        "TS.RANGE @sums - + LATEST",
        len,
        ("TS.CREATE @", "TS.CREATE @sums", "TS.CREATERULE @ @sums AGGREGATION sum 1"),
    ),
}


def until(condition: Callable[[], object]) -> None:
    while not condition():
        time.sleep(0.05)


class Node:
    """A cluster node as a process with a folder of its own."""

    def __init__(self, command: list[str], port: int) -> None:
        self.port = port
        self.folder = tempfile.TemporaryDirectory()
        words = ["--port", str(port), "--cluster-enabled", "yes", "--dir", self.folder.name, "--save", ""]
        with (Path(self.folder.name) / "log").open("w") as log:
            self.process = subprocess.Popen([*command, *words, "--bind", "127.0.0.1"], stdout=log, stderr=log)
        self.client = Redis(port=port, socket_timeout=60)
        until(self._answers)
        self.id: str = self.client.execute_command("CLUSTER MYID").decode()

    def _answers(self) -> bool:
        try:
            return bool(self.client.ping())
        except OSError:
            return False
        except Exception:  # redis-py's own errors while the server is starting
            return False

    def sees(self, nodes: int) -> bool:
        """Whether the cluster has this number of nodes, and all slots are served."""
        info: dict[str, str] = self.client.execute_command("CLUSTER INFO")
        return info["cluster_known_nodes"] == str(nodes) and info["cluster_state"] == "ok"

    def has_moved_slots(self) -> bool:
        last = str(self.client.execute_command("CLUSTER GETSLOTMIGRATIONS")[0])
        if "'failed'" in last:
            raise SystemExit(last)
        return "success" in last

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait()
        self.folder.cleanup()


class Writer(threading.Thread):
    """A client; records the acknowledged writes, the longest time of a write, and the errors."""

    def __init__(self, number: int, port: int, kinds: dict[str, Kind]) -> None:
        super().__init__(daemon=True)
        self.cluster = RedisCluster(host="127.0.0.1", port=port, protocol=2)
        self.keys = {f"{{{name}:{number}:{at}}}": kind for at in range(KEYS_A_KIND) for name, kind in kinds.items()}
        self.acknowledged: Counter[str] = Counter()
        self.writes = 0
        self.longest_s = 0.0
        self.errors: list[str] = []
        self.stopped = False

    def call(self, line: str, key: str, number: int) -> object:
        began = time.perf_counter()
        words = line.replace("@", key).replace("#", str(number)).split()
        reply = self.cluster.execute_command(*words, target_nodes=self.cluster.get_node_from_key(key))
        self.longest_s = max(self.longest_s, time.perf_counter() - began)
        return reply

    def run(self) -> None:
        for key, kind in cycle(self.keys.items()):
            if self.stopped:
                return
            number = self.acknowledged[key] + 1
            try:
                for line in (*kind.setup, *kind.writes) if number == 1 else kind.writes:
                    self.call(line, key, number)
                    self.writes += 1
                self.acknowledged[key] = number
            except Exception as problem:
                self.errors.append(repr(problem))

    def lost(self) -> int:
        """Also counts writes that have taken effect twice."""
        wrong = 0
        for key, number in self.acknowledged.items():
            kind = self.keys[key]
            wrong += abs(number - kind.count(self.call(kind.read, key, 0) or 0))
        return wrong


def grow(first: Node, others: list[Node]) -> float:
    """Move all slots of the first node to the others, in equal parts; returns the seconds that this took."""
    for other in others:
        first.client.execute_command("CLUSTER MEET", "127.0.0.1", other.port)
    until(lambda: all(node.sees(len(others) + 1) for node in (first, *others)))
    began = time.perf_counter()
    for number, other in enumerate(others):
        low, high = (SLOTS * place // len(others) for place in (number, number + 1))
        first.client.execute_command("CLUSTER MIGRATESLOTS", "SLOTSRANGE", low, high - 1, "NODE", other.id)
        until(first.has_moved_slots)
    return time.perf_counter() - began


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--valkey", default="valkey-server")
    parser.add_argument("--miniredis", default="miniredis-server")
    parser.add_argument("--keys", type=int, default=200_000)
    parser.add_argument("--clients", type=int, default=8)
    parser.add_argument("--port", type=int, default=21_000)
    parser.add_argument("--modules", action="store_true")
    options = parser.parse_args()
    nodes: list[Node] = []
    try:
        first = Node(shlex.split(options.miniredis), options.port)
        nodes.append(first)
        first.client.execute_command("CLUSTER ADDSLOTSRANGE", 0, SLOTS - 1)
        until(lambda: first.sees(1))
        for begin in range(0, options.keys, 1000):
            with first.client.pipeline(transaction=False) as pipe:
                for number in range(begin, begin + 1000):
                    pipe.set(f"key{number}", "x" * 100)
                pipe.execute()
        nodes += [Node(shlex.split(options.valkey), options.port + number) for number in (1, 2, 3)]
        kinds = KINDS | MODULE_KINDS if options.modules else KINDS
        writers = [Writer(number, options.port, kinds) for number in range(options.clients)]
        for writer in writers:
            writer.start()
        until(lambda: all(writer.errors or len(writer.acknowledged) == len(writer.keys) for writer in writers))
        before_s = max(writer.longest_s for writer in writers)
        for writer in writers:
            writer.longest_s = 0.0
        seconds = grow(first, nodes[1:])
        time.sleep(1)
        for writer in writers:
            writer.stopped = True
        for writer in writers:
            writer.join()
        moved = sum(node.client.dbsize() for node in nodes[1:])
        print(f"{moved} keys moved in {seconds:.1f} s")
        print(f"writes {sum(writer.writes for writer in writers)}, errors {sum(len(each.errors) for each in writers)}")
        longest_s = max(writer.longest_s for writer in writers)
        print(f"writes lost {sum(writer.lost() for writer in writers)}")
        print(f"longest pause {longest_s * 1000:.0f} ms; before the first slot moved {before_s * 1000:.0f} ms")
        sys.exit(next((each.errors[0] for each in writers if each.errors), any(each.lost() for each in writers)))
    finally:
        for node in nodes:
            node.stop()


if __name__ == "__main__":
    main()
