"""Measures `miniredis.open` beside the other possible design, and beside redis-server on a Unix socket.

    python bench/embedded.py [--redis-server PROGRAM] [--keys N]
    python bench/embedded.py --costs [--stored-keys N ...] [--stored-vectors N ...]     see open_costs.py
    python bench/embedded.py --writes [--megabytes N ...] [--scripts N]                 see folder_writes.py

In the prototype of the other design, a thread of the first process serves, and another process takes over when that
one has ended.  It is given every advantage: the second process has imported the server before, and learns of the end
at once.  All servers write an append-only file, and all clients are redis-py.
"""

import argparse
import os
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

import redis
from folder_writes import write_table
from open_costs import cost_table
from servers import grid

#: An application's process: it opens the database, and then computes or idles as each line of its input says.
APPLICATION = """
import select, sys, time
began = time.perf_counter()
design, folder = sys.argv[1:]
if design == "thread":
    import redis
    from miniredis.testing import MiniRedis
    url = f"unix://{folder}/redis.sock"
    server = MiniRedis("thread", port=0, dir=folder, appendonly=True, unixsocket=f"{folder}/redis.sock").start()
    client = redis.Redis.from_url(url)
else:
    import miniredis
    db = miniredis.open(folder)
    url, client = db.url, db.client()
client.ping()
print(url, time.perf_counter() - began, flush=True)
for line in sys.stdin:
    while line == "compute\\n" and not select.select([0], [], [], 0)[0]:
        sum(number * number for number in range(1_000_000))
"""
ROUNDS = 15
COMMANDS = 500


class Application:
    def __init__(self, design: str, folder: str) -> None:
        command = [sys.executable, "-P", "-c", APPLICATION, design, folder]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1)
        self.url, start_s = self.process.stdout.readline().split()
        self.start_s = float(start_s)

    def say(self, line: str) -> None:
        self.process.stdin.write(line + "\n")

    def kill(self) -> None:
        self.process.kill()
        self.process.communicate()


def seconds(call: Callable[[], object]) -> float:
    began = time.perf_counter()
    call()
    return time.perf_counter() - began


def paced_s(client: redis.Redis) -> float:
    """The median time of a SET that finds the server waiting, as most requests of an application do."""
    times_s = []
    for _ in range(60):
        time.sleep(0.005)
        times_s.append(seconds(lambda: client.set("key", 1)))
    return statistics.median(times_s)


def await_answer(url: str) -> None:
    while True:
        with suppress(redis.ConnectionError), redis.Redis.from_url(url) as client:
            client.get("key")
            return
        time.sleep(0.002)


def fill(client: redis.Redis, keys: int) -> None:
    for first in range(0, keys, 1000):
        client.mset({f"key:{number}": b"x" * 100 for number in range(first, first + 1000)})


def measure_design(design: str, keys: int) -> list[str]:
    import miniredis
    from miniredis.testing import MiniRedis

    starts = []
    for _ in range(5):
        with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
            first = Application(design, folder)
            starts.append(first.start_s)
            first.kill()
    with tempfile.TemporaryDirectory() as folder:
        first = Application(design, folder)
        client = redis.Redis.from_url(first.url)
        idle_s = paced_s(client)
        first.say("compute")
        time.sleep(0.1)
        busy_s = paced_s(client)
        first.say("idle")
        fill(client, keys)
        if design == "thread":
            MiniRedis("thread").start().stop()
            successor = MiniRedis("thread", port=0, dir=folder, appendonly=True, unixsocket=f"{folder}/redis.sock")
            first.kill()
            user_kill_s = server_kill_s = seconds(lambda: (successor.start(), await_answer(first.url)))
            successor.stop()
        else:
            with miniredis.open(folder):
                first.kill()
                user_kill_s = seconds(lambda: client.get("key"))
                os.kill(client.info()["process_id"], signal.SIGKILL)
                server_kill_s = seconds(lambda: await_answer(first.url))
    times_s = (statistics.median(starts), idle_s, busy_s, user_kill_s, server_kill_s)
    return [f"{each * 1000:.2f}" if each < 0.1 else f"{each * 1000:.0f}" for each in times_s]


@contextmanager
def redis_server(program: str) -> Iterator[str]:
    with tempfile.TemporaryDirectory() as folder:
        words = ["--port", "0", "--unixsocket", f"{folder}/redis.sock", "--dir", folder, "--appendonly", "yes"]
        with subprocess.Popen([program, *words], stdout=subprocess.DEVNULL) as process:
            try:
                await_answer(f"unix://{folder}/redis.sock")
                yield f"unix://{folder}/redis.sock"
            finally:
                process.terminate()


def server_cpu_s(client: redis.Redis) -> float:
    figures = client.info("cpu")
    return figures["used_cpu_user_main_thread"] + figures["used_cpu_sys_main_thread"]


def measure_commands(program: str) -> list[list[str]]:
    """The two servers take turns, so that both meet the same load of the machine."""
    import miniredis

    rows = []
    with tempfile.TemporaryDirectory() as folder, miniredis.open(folder) as db, redis_server(program) as url:
        clients = [db.client(), redis.Redis.from_url(url)]
        for words in (["SET", "key", "value"], ["GET", "key"]):
            times_s: list[list[float]] = [[], []]
            cpu_s = [0.0, 0.0]
            for _ in range(ROUNDS):
                for place, client in enumerate(clients):
                    before_s = server_cpu_s(client) + time.thread_time()
                    times_s[place] += [seconds(lambda: client.execute_command(*words)) for _ in range(COMMANDS)]  # noqa: B023
                    cpu_s[place] += server_cpu_s(client) + time.thread_time() - before_s
            rows.append([f"{words[0]}, median time", *(f"{statistics.median(each) * 1e6:.0f}" for each in times_s)])
            costs = [f"{each / ROUNDS / COMMANDS * 1e6:.0f}" for each in cpu_s]
            rows.append([f"{words[0]}, CPU of client and server", *costs])
    return rows


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--redis-server", default="redis-server")
    parser.add_argument("--keys", type=int, default=100_000)
    parser.add_argument("--costs", action="store_true", help="short scripts, beside sqlite3, diskcache and chroma")
    parser.add_argument("--stored-keys", type=int, nargs="*", default=[0, 1_000_000])
    parser.add_argument("--stored-vectors", type=int, nargs="*", default=[30_000, 300_000])
    parser.add_argument("--writes", action="store_true", help="small changes of large folders")
    parser.add_argument("--megabytes", type=int, nargs="*", default=[0, 400, 4000])
    parser.add_argument("--scripts", type=int, default=500)
    options = parser.parse_args()
    if options.writes:
        print(write_table(options.megabytes, options.scripts))
        return
    if options.costs:
        print(cost_table(options.stored_keys, options.stored_vectors))
        return
    names = [
        "import, open and first answer",
        "SET while the first process idles",
        "SET while the first process computes",
        "pause after a kill of the first process",
        "pause after a kill of the server",
    ]
    columns = [measure_design(design, options.keys) for design in ("process", "thread")]
    print(grid(["milliseconds", "own process", "thread"], [list(row) for row in zip(names, *columns, strict=True)]))
    print()
    print(grid(["microseconds", "miniredis.open", "redis-server"], measure_commands(options.redis_server)))


if __name__ == "__main__":
    main()
