"""Compares CLUSTER MIGRATESLOTS under load with Valkey: `python bench/slot_moves.py --server COMMAND`.

All slots but one move between two nodes of the same kind, while 20 clients write to these slots as fast as they can,
in pipelines of 16.  A write's wait is the time of its pipeline.  The move ends when all clients have got MOVED.
"""

import argparse
import selectors
import socket
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from random import Random
from statistics import median

from figures import machine, parse_options, write_figures
from servers import Connection, Server, frame, free_port, grid, reference, started, version_of, wait_for

from miniredis.keyspace.slots import key_slot

WRITERS = 20
PIPELINE = 16
LAST_SLOT = 16383
ELEMENT_BYTES = 500
#: Stores the data at a scale, and returns writes for the clients.
type Fill = Callable[[Connection, float], list[bytes]]


def small_keys(connection: Connection, scale: float) -> list[bytes]:
    names = [b"key:%d" % number for number in range(int(1_000_000 * scale))]
    writes = [frame(b"SET", name, b"x" * 50) for name in names if key_slot(name) != LAST_SLOT]
    for start in range(0, len(writes), 1000):
        connection.send(b"".join(writes[start : start + 1000]))
    return writes


def large_keys(connection: Connection, scale: float) -> list[bytes]:
    """Two values of each basic type.  Every tenth write goes to one of them."""
    writes = small_keys(connection, 0.00009)
    kinds = {b"APPEND": 0, b"RPUSH": 0, b"SADD": 0, b"HSET": 1, b"ZADD": 1}
    random = Random(0)
    for number, (verb, is_pair) in enumerate([*kinds.items()] * 2):
        key = b"large:%d" % number
        for start in range(0, int(50_000_000 * scale) // ELEMENT_BYTES, 1000):
            words = []
            for at in range(start, start + 1000):
                words += [b"%d" % at] * is_pair + [random.randbytes(ELEMENT_BYTES)]
            connection.send(frame(verb, key, *([b"".join(words)] if verb == b"APPEND" else words)))
        writes.append(frame(verb, key, *[1] * is_pair, "x"))
    return writes


@contextmanager
def two_nodes(command: str) -> Iterator[tuple[Server, Server]]:
    command += " --bind 127.0.0.1 --cluster-enabled yes --cluster-allow-replica-migration no --cluster-port "
    bus_port = free_port()
    with started("source", f"{command}{bus_port}") as source, started("target", f"{command}{free_port()}") as target:
        source.command(f"CLUSTER ADDSLOTSRANGE 0 {LAST_SLOT - 1}")
        target.command(f"CLUSTER ADDSLOTS {LAST_SLOT}")
        target.command(f"CLUSTER MEET 127.0.0.1 {source.port} {bus_port}")
        for node in (source, target):
            wait_for(node, "CLUSTER INFO", b"state:ok")
        yield source, target


class Writer:
    def __init__(self, server: Server, writes: list[bytes], random: Random) -> None:
        self.socket: socket.socket = Connection(server).socket
        self.pipelines = [b"".join(random.choices(writes, k=PIPELINE)) for _ in range(1000)]
        self.sent = 0
        self.replies = b""
        self.sent_s = self.longest_s = 0.0

    def send(self) -> None:
        self.sent += 1
        self.replies, self.sent_s = b"", time.monotonic()
        self.socket.sendall(self.pipelines[self.sent % len(self.pipelines)])

    def receive(self) -> bool:
        """Return False after a redirection."""
        self.replies += self.socket.recv(1 << 16)
        if self.replies.count(b"\n") == PIPELINE:
            self.longest_s = max(self.longest_s, time.monotonic() - self.sent_s)
            if b"-MOVED" in self.replies:
                return False
            if b"-" in self.replies:
                raise SystemExit(f"a write was refused: {self.replies!r}")
            self.send()
        return True


def measure(command: str, fill: Fill, scale: float) -> tuple[float, float, float]:
    """The seconds of the move, the longest wait in milliseconds, and the writes a second."""
    with two_nodes(command) as (source, target), selectors.DefaultSelector() as selector:
        operator = Connection(source)
        writes = fill(operator, scale)
        writers = [Writer(source, writes, Random(number)) for number in range(WRITERS)]
        keys, target_id = source.command("DBSIZE"), target.command("CLUSTER MYID").split()[1]
        began_s = time.monotonic()
        operator.socket.sendall(frame("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, LAST_SLOT - 1, "NODE", target_id))
        for writer in writers:
            selector.register(writer.socket, selectors.EVENT_READ, writer)
            writer.send()
        while selector.get_map() and time.monotonic() < began_s + 120:
            for ready, _ in selector.select(1):
                if not ready.data.receive():
                    selector.unregister(ready.fileobj)
        seconds = time.monotonic() - began_s
        if selector.get_map() or target.command("DBSIZE") != keys:
            raise SystemExit(f"the keys have not moved: {source.command('CLUSTER GETSLOTMIGRATIONS')!r}")
        written = sum(writer.sent - 1 for writer in writers) * PIPELINE
        return seconds, max(writer.longest_s for writer in writers) * 1000, written / seconds


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", required=True, help="command of the server to measure")
    parser.add_argument("--scale", type=float, default=1, help="a factor for the size of the data")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--write", type=Path, help="folder of the documentation that gets the table")
    options = parse_options(parser, rounds=1)
    servers = {"miniredis": options.server, f"Valkey {version_of('valkey')}": reference("valkey")}
    loads = {f"{1e6 * options.scale:,.0f} small keys": small_keys, f"10 keys of {50 * options.scale:g} MB": large_keys}
    rows = []
    for load, fill in loads.items():
        rounds = [[measure(each, fill, options.scale) for each in servers.values()] for _ in range(options.rounds)]
        for name, results in zip(servers, zip(*rounds, strict=True), strict=True):
            seconds, wait_ms, rate = map(median, zip(*results, strict=True))
            rows.append([load, name, f"{seconds:.1f}", f"{wait_ms:.0f}", f"{round(rate, -3):,.0f}"])
    header = ["data", "server", "move, s", "longest wait, ms", "writes a second"]
    figures = f"Median of {options.rounds}; {machine()}.\n\n{grid(header, rows)}"
    print(figures)
    if options.write is not None:
        write_figures(options.write / "benchmark.rst", "bench/slot_moves.py", figures)


if __name__ == "__main__":
    main()
