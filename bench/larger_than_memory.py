"""Measures data that is larger than the process may be, beside Kvrocks and diskcache.  Needs Linux.

    larger_than_memory.py --server 'miniredis-server --port {port} --dir {dir}' [--megabytes 2000] [--cap 300]

Values have 1 to 20 kB of random bytes.  miniredis runs under RLIMIT_DATA with a third of it as hot-memory, and Kvrocks
with as much for its caches, without a cap.  The files are dropped from the page cache again and again.
"""

import argparse
import multiprocessing
import os
import shlex
import statistics
import sys
import tempfile
import time
from collections.abc import Iterable
from contextlib import AbstractContextManager, suppress
from importlib.util import find_spec
from pathlib import Path
from random import Random

import figures
import redis
from servers import Connection, Server, frame, grid, started

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
from reference_servers import FOLDER, conda_create

MB = 1_000_000
NOISE = Random(0).randbytes(4 * MB)
MEAN_BYTES = 10_500
BATCH = 16
READS = 5000
HOT_KEYS = 1000
ROWS = (
    "CPU time of a cold GET, us",
    "CPU time of a SET, us",
    "bytes written for each byte set",
    "largest folder for each byte of data",
    "a client of hot keys: 99.9% wait, ms",
    "a client of hot keys: longest wait, ms",
    "largest resident memory, MB",
)


def value(number: int) -> bytes:
    start = number * 104_729 % (3 * MB)
    return NOISE[start : start + 1000 + number * 7919 % 19_001]


def drop_from_cache(folder: str) -> int:
    """Returns the bytes of the files."""
    size = 0
    for path in Path(folder).rglob("*"):
        with suppress(OSError), path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            size += os.fstat(file.fileno()).st_size
    return size


def process_figure(pid: int, file: str, name: str) -> int:
    return int(Path(f"/proc/{pid}/{file}").read_text().partition(name + ":")[2].split()[0])


def store(server: Server, folder: str, numbers: list[int]) -> int:
    """Returns the largest size of the folder meanwhile."""
    connection, largest = Connection(server), 0
    for at in range(0, len(numbers), BATCH):
        connection.send(b"".join(frame("SET", f"key:{each}", value(each)) for each in numbers[at : at + BATCH]))
        if at % (500 * BATCH) == 0:
            largest = max(largest, drop_from_cache(folder))
    return largest


def check(server: Server, numbers: Iterable[int]) -> None:
    with redis.Redis(port=server.port, protocol=2, socket_timeout=None) as client:
        assert all(client.get(f"key:{each}") == value(each) for each in numbers)


def probe(port: int, pipe) -> None:
    client, waits = redis.Redis(port=port, protocol=2), []
    client.set("hot", "x")
    while not pipe.poll(0.002):
        began = time.perf_counter()
        client.get("hot")
        waits.append(time.perf_counter() - began)
    waits.sort()
    pipe.send([1000 * waits[len(waits) * 999 // 1000], 1000 * waits[-1]])


def measure(server: Server, folder: str, keys: int, writes: int) -> list[float]:
    random, pid = Random(1), server.process.pid
    store(server, folder, [*range(keys), *random.choices(range(keys), k=writes)])  # until merges are steady
    cpu_s, written = server.cpu_seconds(), process_figure(pid, "io", "wchar")
    largest = store(server, folder, random.choices(range(keys), k=writes))
    set_s, written = server.cpu_seconds() - cpu_s, process_figure(pid, "io", "wchar") - written
    ours, theirs = multiprocessing.Pipe()
    multiprocessing.Process(target=probe, args=(server.port, theirs)).start()
    for _ in range(10):
        store(server, folder, random.choices(range(keys), k=2000))
        check(server, random.choices(range(keys), k=200))
    ours.send(None)
    waits = ours.recv()
    while server.cpu_seconds() - cpu_s > 0.1:  # until it is idle
        cpu_s = server.cpu_seconds()
        time.sleep(3)
    cpu_s = server.cpu_seconds()
    for _ in range(5):
        drop_from_cache(folder)
        check(server, random.choices(range(keys), k=READS // 5))
    times = [1e6 * (server.cpu_seconds() - cpu_s) / READS, 1e6 * set_s / writes]
    sizes = [written / writes / MEAN_BYTES, largest / keys / MEAN_BYTES]
    return [*times, *sizes, *waits, process_figure(pid, "status", "VmHWM") / 1000]


def kvrocks(memory: int) -> AbstractContextManager[Server]:
    program = FOLDER / "kvrocks" / "bin" / "kvrocks"
    if not program.exists():
        conda_create(FOLDER / "kvrocks", "kvrocks=2.14")
    caches = f"--rocksdb.block_cache_size {memory // 2} --rocksdb.write_buffer_size {memory // 4}"
    return started("kvrocks", f"{program} --port {{port}} --dir {{dir}} --workers 1 {caches}")


def measure_diskcache(keys: int, writes: int) -> list[float]:
    """diskcache has no server, so its times include the caller's."""
    from diskcache import Cache

    random = Random(1)
    with tempfile.TemporaryDirectory() as folder, Cache(folder, size_limit=1 << 50) as cache:
        with cache.transact():
            for each in range(keys):
                cache[each] = value(each)
        cpu_s, written = time.process_time(), process_figure(os.getpid(), "io", "wchar")
        for each in random.choices(range(keys), k=writes):
            cache[each] = value(each)
        set_s, written = time.process_time() - cpu_s, process_figure(os.getpid(), "io", "wchar") - written
        size = drop_from_cache(folder) - os.path.getsize(f"{folder}/cache.db-wal")  # the filling has stretched that
        cpu_s = time.process_time()
        assert all(cache[each] for each in random.choices(range(keys), k=READS))
        times = [1e6 * (time.process_time() - cpu_s) / READS, 1e6 * set_s / writes]
    return [*times, written / writes / MEAN_BYTES, size / keys / MEAN_BYTES]


def measure_passes(command: str, folder: str, keys: int) -> list[list[str]]:
    """A restart, a full synchronisation and SAVE."""
    sample, rows = Random(2).choices(range(keys), k=500), []
    drop_from_cache(folder)
    with started("restarted", f"{command} --dir {shlex.quote(folder)} --repl-diskless-sync-delay 0") as server:
        client = redis.Redis(port=server.port, socket_timeout=None)
        info, names = client.info(), sum(len(f"key:{each}") for each in range(keys))
        rows.append(
            ["bytes of a cold key, without its name", f"{(info['used_memory'] - info['hot_bytes'] - names) / keys:.0f}"]
        )
        rows.append(["restart, s", f"{server.ready_s:.1f}"])
        with started("replica", f"{command} --repl-diskless-load swapdb") as replica:
            began = time.monotonic()
            replica.command(f"REPLICAOF 127.0.0.1 {server.port}")
            while b"master_link_status:up" not in replica.command("INFO replication"):
                time.sleep(0.2)
            rows.append(["full synchronisation, s", f"{time.monotonic() - began:.0f}"])
            check(replica, sample)
        began = time.monotonic()
        client.save()
        rows.append(["SAVE, s", f"{time.monotonic() - began:.0f}"])
    return rows


def measure_hot_keys(command: str, limit: str) -> list[list[str]]:
    """CPU time with the directive for each without; the median of rounds in which they take turns on one processor."""
    rows = []
    with started("plain", command) as plain, started("limited", f"{command} {limit}") as limited:
        pairs = [(server, Connection(server)) for server in (plain, limited)]
        for server, _ in pairs:
            os.sched_setaffinity(server.process.pid, [max(os.sched_getaffinity(0))])
        for name, *rest in (("SET", "x" * 100), ("GET",)):
            requests = [frame(name, each, *rest) for each in range(HOT_KEYS)]
            batches = [b"".join(requests[at : at + BATCH]) for at in range(0, HOT_KEYS, BATCH)]
            ratios = []
            for _ in range(31):
                spent_s = []
                for server, connection in pairs:
                    cpu_s = server.cpu_seconds()
                    for batch in batches * 10:
                        connection.send(batch)
                    spent_s.append(server.cpu_seconds() - cpu_s)
                ratios.append(spent_s[1] / spent_s[0])
            rows.append([f"CPU time of a hot {name}, relative", f"{statistics.median(ratios):.2f}"])
    return rows


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", required=True, help="command of the server to measure")
    parser.add_argument("--megabytes", type=int, default=2000, help="of values")
    parser.add_argument("--cap", type=int, default=300, help="RLIMIT_DATA in megabytes")
    parser.add_argument(
        "--overwrites", type=float, default=0.75, help="share of the data that each of two rounds writes"
    )
    parser.add_argument("--alone", action="store_true", help="leave out Kvrocks and diskcache")
    parser.add_argument("--write", type=Path, help="folder with benchmark.rst")
    options = figures.parse_options(parser, megabytes=500)
    keys, limit = options.megabytes * MB // MEAN_BYTES, f"--hot-memory {options.cap // 3}m"
    plain, writes = (
        f"prlimit --data={options.cap * MB} {options.server} --appendonly yes",
        int(keys * options.overwrites),
    )
    with tempfile.TemporaryDirectory() as folder:
        with started("miniredis", f"{plain} {limit} --dir {shlex.quote(folder)}") as server:
            columns = {"miniredis": measure(server, folder, keys, writes)}
        print(columns, file=sys.stderr)
        more = measure_passes(f"{plain} {limit}", folder, keys) + measure_hot_keys(plain, limit)
    if not options.alone:
        with kvrocks(options.cap // 3) as server:
            columns["Kvrocks 2.14"] = measure(server, server.folder, keys, writes)
        if find_spec("diskcache"):
            columns["diskcache"] = measure_diskcache(keys, min(writes, 20_000))
    rows = [[name, *(f"{each[at]:.3g}" for each in columns.values() if at < len(each))] for at, name in enumerate(ROWS)]
    table = grid(["figure", *columns], [row + [""] * (len(columns) + 1 - len(row)) for row in rows + more])
    text = f"{options.megabytes:,} MB of values under a cap of {options.cap} MB, {figures.machine()}.\n\n{table}"
    print(text)
    if options.write is not None:
        figures.write_figures(options.write / "benchmark.rst", "larger than memory", text)


if __name__ == "__main__":
    main()
