"""Measures a list and a stream that are larger than the process may be, beside Kvrocks.  Needs Linux.

    backlog.py --server 'miniredis-server --port {port} --dir {dir}' [--megabytes 2000] [--cap 300]

Items have 1 kB of random bytes.  miniredis is filled, killed, started again, copied to a replica and drained; both must
give each item once, in order.  The cap and the caches are as in larger_than_memory.py.
"""

import argparse
import multiprocessing
import re
import shlex
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import figures
from larger_than_memory import BATCH, MB, NOISE, drop_from_cache, kvrocks, probe, process_figure
from servers import END, Connection, Server, frame, grid, started

ITEM_BYTES = 1000
BULK = 250
#: The items of each measurement of CPU time; they cause several checkpoints.
SAMPLE = 64_000
SMALL_KEYS = 20_000
NUMBER = re.compile(rb"item:(\d{9})")
type Rows = dict[str, float]


def item(number: int) -> bytes:
    start = number * 104_729 % (3 * MB)
    return b"item:%09d%b" % (number, NOISE[start : start + ITEM_BYTES - 14])


class Queues:
    """The list and the stream of one server.  Both have the items from `first` to before `end`."""

    def __init__(self, server: Server, folder: str, first: int = 1, end: int = 1) -> None:
        self.server, self.folder, self.first, self.end = server, folder, first, end
        self.connection = Connection(server)

    def _take(self, requests: bytes, numbers: range) -> None:
        """`Connection.send` would take random bytes for errors."""
        self.connection.socket.sendall(requests + frame("ECHO", END))
        replies = bytearray()
        while not replies.endswith(END + b"\r\n"):
            replies += self.connection.socket.recv(1 << 20) or sys.exit(f"{self.server.name} has ended")
        assert list(map(int, NUMBER.findall(replies))) == list(numbers), replies[:200]

    def push(self, numbers: range) -> None:
        self.connection.send(b"".join(frame("RPUSH", "list", item(each)) for each in numbers))

    def pop(self, numbers: range) -> None:
        self._take(frame("LPOP", "list") * len(numbers), numbers)

    def add(self, numbers: range) -> None:
        request = b"*5\r\n$4\r\nXADD\r\n$6\r\nstream\r\n$11\r\n1-%09d\r\n$1\r\nf\r\n$1000\r\n%b\r\n"
        self.connection.send(b"".join([request % (each, item(each)) for each in numbers]))

    def read(self, numbers: range) -> None:
        self._take(reading(1) * len(numbers), numbers)

    def acknowledge(self, numbers: range) -> None:
        self.connection.send(b"".join(frame("XACK", "stream", "group", f"1-{each}") for each in numbers))

    def _bulks(self, first: int, end: int) -> Iterator[range]:
        for count, start in enumerate(range(first, end, BULK)):
            if count % 400 == 0:
                drop_from_cache(self.folder)
            yield range(start, min(start + BULK, end))

    def fill(self, length: int) -> None:
        for numbers in self._bulks(self.end, self.first + length):
            self.connection.send(frame("RPUSH", "list", *map(item, numbers)))
            self.add(numbers)
            self.end = numbers.stop

    def drain(self) -> None:
        for numbers in self._bulks(self.first, self.end):
            self._take(frame("LPOP", "list", len(numbers)), numbers)
            trim = frame("XTRIM", "stream", "MINID", f"1-{numbers.stop}")
            self._take(reading(len(numbers), "NOACK") + trim, numbers)
        assert self.server.command("LLEN list") == self.server.command("XLEN stream") == b":0\r\n"

    def cpu_times(self, length: str, sample: int, cpu_seconds: Callable[[Server], float]) -> Rows:
        """Single commands in pipelines, with the work in the background that they cause."""
        steps: dict[str, tuple[Callable[[range], None], int]] = {
            "RPUSH": (self.push, self.end),
            "LPOP": (self.pop, self.first),
            "XADD": (self.add, self.end),
            "XREADGROUP": (self.read, self.first),
            "XACK": (self.acknowledge, self.first),
        }
        rows, cpu_s = {}, cpu_seconds(self.server)
        for name, (step, first) in steps.items():
            drop_from_cache(self.folder)
            for start in range(first, first + sample, BATCH):
                step(range(start, start + BATCH))
            before_s, cpu_s = cpu_s, cpu_seconds(self.server)
            rows[f"CPU time of {name} at {length}, us"] = 1e6 * (cpu_s - before_s) / sample
        self.first, self.end = self.first + sample, self.end + sample
        return rows


def reading(count: int, *options: str) -> bytes:
    return frame("XREADGROUP", "GROUP", "group", "worker", "COUNT", count, *options, "STREAMS", "stream", ">")


def idle_cpu_seconds(server: Server) -> float:
    before_s = -1.0
    while (cpu_s := server.cpu_seconds()) - before_s > 0.05:
        before_s = cpu_s
        time.sleep(0.3)
    return cpu_s


def written(server: Server) -> int:
    """The bytes that have gone to the disk."""
    idle_cpu_seconds(server)
    return process_figure(server.process.pid, "io", "write_bytes")


@contextmanager
def waits_of_another_client(server: Server, rows: Rows) -> Iterator[None]:
    ours, theirs = multiprocessing.Pipe()
    multiprocessing.Process(target=probe, args=(server.port, theirs), daemon=True).start()
    yield
    ours.send(None)
    rows["another client: 99.9% wait, ms"], rows["another client: longest wait, ms"] = ours.recv()


def fill_and_measure(server: Server, folder: str, length: int, rows: Rows) -> Queues:
    queues, sample = Queues(server, folder), min(SAMPLE, length // 10 // BATCH * BATCH)
    server.command("XGROUP CREATE stream group 0 MKSTREAM")
    queues.fill(length // 10)
    rows |= queues.cpu_times("a tenth", sample, idle_cpu_seconds)
    queues.fill(length)
    rows |= queues.cpu_times("the full length", sample, idle_cpu_seconds)
    with waits_of_another_client(server, rows):
        queues.cpu_times("", sample, Server.cpu_seconds)
    rows["bytes written for each byte pushed"] = written(server) / (2 * queues.end * ITEM_BYTES)
    rows["largest resident memory, MB"] = process_figure(server.process.pid, "status", "VmHWM") / 1000
    return queues


def small_writes(server: Server) -> Rows:
    def cost(requests: list[bytes]) -> float:
        before = written(server)
        for at in range(0, len(requests), BULK):
            connection.send(b"".join(requests[at : at + BULK]))
        time.sleep(3)  # for the work that a server begins when it is idle
        return (written(server) - before) / len(requests)

    connection = Connection(server)
    server.command("XGROUP SETID stream group $")
    cost([frame("SET", f"page:{each}", NOISE[each * 99 : each * 99 + 6000]) for each in range(SMALL_KEYS)])
    polls = cost([reading(1)] * SMALL_KEYS)
    expiries = cost([frame("EXPIRE", f"page:{each}", 9999) for each in range(SMALL_KEYS)])
    return {"bytes written for an empty poll": polls, "bytes written for an EXPIRE of 6 kB": expiries}


def measure_ours(command: str, folder: str, length: int) -> Rows:
    rows: Rows = {}
    in_folder = f"{command} --dir {shlex.quote(folder)} --repl-diskless-sync-delay 0"
    with started("miniredis", in_folder) as server:
        filled, total = fill_and_measure(server, folder, length, rows), written(server)
        server.process.kill()
    print(rows, file=sys.stderr)
    drop_from_cache(folder)
    with started("restarted", in_folder) as server:
        rows["restart after a kill, s"] = server.ready_s
        with started("replica", f"{command} --repl-diskless-load swapdb") as replica:
            began = time.monotonic()
            replica.command(f"REPLICAOF 127.0.0.1 {server.port}")
            while b"master_link_status:up" not in replica.command("INFO replication"):
                time.sleep(0.2)
            rows["full synchronisation, s"] = time.monotonic() - began
            replica.command("REPLICAOF NO ONE")
            Queues(replica, replica.folder, filled.first, filled.end).drain()
        Queues(server, folder, filled.first, filled.end).drain()
        time.sleep(3)
        rows["bytes written for each, with the draining"] = (total + written(server)) / (2 * filled.end * ITEM_BYTES)
        rows["log and segments after that, MB"] = sum(each.stat().st_size for each in Path(folder).glob("*/*.aof")) / MB
        return rows | small_writes(server)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", required=True, help="command of the server to measure")
    parser.add_argument("--megabytes", type=int, default=2000, help="of the list, and of the stream")
    parser.add_argument("--cap", type=int, default=300, help="RLIMIT_DATA in megabytes")
    parser.add_argument("--alone", action="store_true", help="leave out Kvrocks")
    parser.add_argument("--write", type=Path, help="folder with benchmark.rst")
    options = figures.parse_options(parser, megabytes=400)
    length = options.megabytes * MB // ITEM_BYTES
    command = f"prlimit --data={options.cap * MB} {options.server} --appendonly yes --hot-memory {options.cap // 3}m"
    with tempfile.TemporaryDirectory() as folder:
        columns = {"miniredis": measure_ours(command, folder, length)}
    if not options.alone:
        with kvrocks(options.cap // 3) as server:
            rows = columns["Kvrocks 2.14"] = {}
            fill_and_measure(server, server.folder, length, rows)
            rows |= small_writes(server)
    lines = [
        [name, *(f"{each[name]:.3g}" if name in each else "" for each in columns.values())]
        for name in columns["miniredis"]
    ]
    head = f"A list and a stream of {options.megabytes:,} MB each under a cap of {options.cap} MB, {figures.machine()}."
    text = f"{head}\n\n{grid(['figure', *columns], lines)}"
    print(text)
    if options.write is not None:
        figures.write_figures(options.write / "benchmark.rst", "backlog", text)


if __name__ == "__main__":
    main()
