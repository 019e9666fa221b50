"""Disk writes and time of a script that adds 1 MB to a large folder; `embedded.py --writes` runs it.  Needs Linux.

Values have 20 kB of random bytes.  Each figure is the mean of new processes, with their imports and with the server.
"""

import ctypes
import os
import subprocess
import sys
import tempfile
import time
from contextlib import suppress
from importlib.util import find_spec
from pathlib import Path

from open_costs import PR_SET_CHILD_SUBREAPER
from servers import grid

ROUNDS = 5
START = """
import os, sys
folder, megabytes = sys.argv[1], int(sys.argv[2])
noise = os.urandom(1_000_000)
values = [noise[at : at + 20_000] for at in range(0, 1_000_000, 20_000)]
batches = ({os.urandom(8).hex(): value for value in values} for _ in range(megabytes))
"""
MINIREDIS = """
import miniredis
with miniredis.open(folder, {keywords}) as db:
    r = db.client()
    for batch in batches: r.mset(batch)
    {more}
"""
OTHERS = {
    "sqlite3": """
import sqlite3
with sqlite3.connect(folder + "/db") as db:
    db.execute("CREATE TABLE IF NOT EXISTS t (k TEXT PRIMARY KEY, v BLOB)")
    for batch in batches: db.executemany("INSERT INTO t VALUES (?, ?)", batch.items())
""",
    "diskcache": """
import diskcache
with diskcache.Cache(folder, size_limit=1 << 50) as cache:
    for batch in batches:
        with cache.transact():
            for key, value in batch.items(): cache[key] = value
""",
}
INDEX = "r.execute_command(*'FT.CREATE i PREFIX 1 doc: SCHEMA t TEXT'.split()); r.hset('doc:1', 't', 'word')"
LIST = "for _ in range(50): r.rpush('list', *[os.urandom(1000) for _ in range(1000)])"


def ours(keywords: str = "", more: str = "") -> str:
    return MINIREDIS.format(keywords=f"snapshot=False, {keywords}", more=more)


def written() -> int:
    """The bytes that ended processes have given to the disk."""
    return int(Path("/proc/self/io").read_text().partition("\nwrite_bytes:")[2].split()[0])


def run(script: str, folder: str, megabytes: int = 1, rounds: int = ROUNDS) -> str:
    began, before = time.monotonic(), written()
    for _ in range(rounds):
        subprocess.run([sys.executable, "-P", "-c", START + script, folder, str(megabytes)], check=True)
        with suppress(ChildProcessError):
            while True:
                os.wait()
    return f"{(written() - before) / rounds / 1e6:.1f} / {(time.monotonic() - began) / rounds:.2f}"


def size_of(folder: str) -> int:
    return sum({each.st_ino: each.st_size for each in map(Path.lstat, Path(folder).rglob("*"))}.values())


def column(megabytes: int, scripts: int) -> dict[str, str]:
    found = {}
    with tempfile.TemporaryDirectory() as folder:
        run(ours("hot_memory='200mb'"), folder, megabytes, 1)
        run(ours("hot_memory=0"), folder, 0, 1)
        found["add 1 MB"] = run(ours(), folder)
        found["only read"] = run(ours(more="r.get(r.randomkey())"), folder, 0)
        found["readonly=True"] = run(ours("readonly=True", "r.get(r.randomkey())"), folder, 0)
        found["add 1 MB with maxmemory"] = run(ours("maxmemory='9gb', maxmemory_policy='allkeys-lru'"), folder)
        run(ours("maxmemory=0", INDEX), folder, 0, 1)
        found["add 1 MB with a small index"] = run(ours(), folder)
        run(ours("aof_history_seconds=86400", "r.ft('i').dropindex()"), folder, 1, 1)
        before = size_of(folder)
        found[f"add 1 MB with a history, {scripts} scripts"] = run(ours(), folder, 1, scripts)
        found["growth of that folder for each, MB"] = f"{(size_of(folder) - before) / scripts / 1e6:.1f}"
        run(ours("aof_history_seconds=0", LIST), folder, 0, 1)
        found["push to a list of 50 MB"] = run(ours(more="r.rpush('list', 'x')"), folder, 0)
    with tempfile.TemporaryDirectory() as folder:
        run(ours("hot_memory='200mb'"), folder, megabytes, 1)
        run(ours("hot_memory=0"), folder, 0, 1)
        found["one INCR with the defaults"] = run(MINIREDIS.format(keywords="", more="r.incr('n')"), folder, 0)
        found["one INCR with snapshot=False"] = run(ours(more="r.incr('n')"), folder, 0)
    for name, script in OTHERS.items():
        if find_spec(name):
            with tempfile.TemporaryDirectory() as folder:
                run(script, folder, megabytes, 1)
                found[f"{name}: add 1 MB"] = run(script, folder)
    return found


def write_table(sizes: list[int], scripts: int) -> str:
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    columns = [column(size, scripts) for size in sizes]
    rows = [[name, *(each[name] for each in columns)] for name in columns[0]]
    return grid(["MB written / seconds", *(f"{size:,} MB" for size in sizes)], rows)
