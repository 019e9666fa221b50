"""What a script pays that opens a database, does one thing and ends; `embedded.py --costs` runs it.  Needs Linux.

Each figure is the median of new processes, with their imports and with the server.  Libraries that are not installed
are left out; the vectors need numpy.
"""

import ctypes
import os
import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import suppress
from importlib.util import find_spec

from servers import grid

PR_SET_CHILD_SUBREAPER = 36
ROUNDS = 5
#: Each script begins with this.  `count` items are stored, and `batches` has their numbers.
START = """
import os, sys
folder, count = sys.argv[1], int(sys.argv[2])
batches = (range(first, min(first + 1000, count)) for first in range(0, count, 1000))
value, query = b"x" * 100, [0.5, -0.5] * 192
def vectors(numbers):
    import numpy
    return numpy.random.default_rng(numbers[0]).normal(size=(len(numbers), 384)).astype("f4")
"""
#: Before a kill, some more vectors are written.
MORE = "first = count + os.getpid() * 100; batches = [range(first, first + 100)]"
ADD_TO_MINIREDIS = """
for numbers in batches:
    pipeline = r.pipeline(transaction=False)
    for n, vector in zip(numbers, vectors(numbers)): pipeline.hset(f"doc:{n}", "v", vector.tobytes())
    pipeline.execute()
while float(r.ft("i").info()["percent_indexed"]) < 1: __import__("time").sleep(0.1)
"""
ADD_TO_CHROMA = "for numbers in batches: c.add(ids=[str(n) for n in numbers], embeddings=vectors(numbers))\n"
SCRIPTS = {
    "miniredis": {
        "open": "import miniredis; db = miniredis.open(folder, snapshot=sys.argv[3] != 'quick SET')\n"
        "r = db.client(protocol=2)",
        "keys": "for numbers in batches: r.mset({f'key:{n}': value for n in numbers})",
        "GET": "assert r.get('key:7') or not count",
        "SET": "r.set('key:7', os.urandom(100))",
        "vectors": "r.execute_command(*'FT.CREATE i SCHEMA v VECTOR HNSW 6 TYPE FLOAT32 DIM 384 "
        f"DISTANCE_METRIC COSINE'.split()){ADD_TO_MINIREDIS}",
        "query": "import struct; assert r.execute_command('FT.SEARCH', 'i', '*=>[KNN 10 @v $q]', 'NOCONTENT', "
        "'PARAMS', 2, 'q', struct.pack('384f', *query), 'DIALECT', 2)[0] == 10",
        "kill": f"{MORE}{ADD_TO_MINIREDIS}os.kill(r.info()['process_id'], 9); os._exit(0)",
        "close": "db.close()",
    },
    "sqlite3": {
        "open": "import sqlite3; db = sqlite3.connect(folder + '/db')",
        "keys": "db.execute('CREATE TABLE t (k TEXT PRIMARY KEY, v BLOB) WITHOUT ROWID')\n"
        "db.executemany('INSERT INTO t VALUES (?, ?)', ((f'key:{n}', value) for n in range(count)))",
        "GET": "assert db.execute('SELECT v FROM t WHERE k = ?', ['key:7']).fetchone() or not count",
        "SET": "db.execute('REPLACE INTO t VALUES (?, ?)', ['key:7', os.urandom(100)])",
        "close": "db.commit(); db.close()",
    },
    "diskcache": {
        "open": "import diskcache; db = diskcache.Cache(folder, eviction_policy='none')",
        "keys": "with db.transact():\n    for n in range(count): db[f'key:{n}'] = value",
        "GET": "assert db.get('key:7') or not count",
        "SET": "db['key:7'] = os.urandom(100)",
        "close": "db.close()",
    },
    "chromadb": {
        "open": "import chromadb\n"
        "db = chromadb.PersistentClient(folder, chromadb.Settings(anonymized_telemetry=False))\n"
        "c = db.get_or_create_collection('docs', metadata={'hnsw:space': 'cosine'}, embedding_function=None)",
        "vectors": ADD_TO_CHROMA,
        "query": "assert len(c.query(query_embeddings=[query], n_results=10)['ids'][0]) == 10",
        "kill": f"{MORE}\n{ADD_TO_CHROMA}os._exit(0)",
        "close": "",
    },
}  # fmt: skip
#: For each kind of data its rows: the text, the step that is timed, and one that comes before it each time.
ROWS = {
    "keys": [("GET", "GET", ""), ("SET", "SET", ""), ("SET, snapshot=False", "quick SET", "")],
    "vectors": [("query", "query", ""), ("query after a kill", "query", "kill")],
}


def run(library: str, step: str, folder: str, count: int) -> tuple[float, float]:
    """The seconds of CPU of a script and its server, and those until the script has ended."""
    parts = SCRIPTS[library]
    text = "\n".join([START, parts["open"], parts[step.removeprefix("quick ")], parts["close"]])
    before, began = os.times(), time.perf_counter()
    subprocess.run([sys.executable, "-P", "-c", text, folder, str(count), step], check=True)
    elapsed_s = time.perf_counter() - began
    with suppress(ChildProcessError):
        while True:
            os.wait()
    after = os.times()
    return after.children_user + after.children_system - before.children_user - before.children_system, elapsed_s


def column(library: str, kind: str, count: int) -> list[str]:
    if kind not in SCRIPTS[library]:
        return ["-"] * len(ROWS[kind])
    cells = []
    with tempfile.TemporaryDirectory() as folder:
        run(library, kind, folder, count)
        run(library, ROWS[kind][0][1], folder, count)  # compiles the modules that it needs
        for _, step, preparation in ROWS[kind]:
            times_s = []
            for _ in range(ROUNDS):
                if preparation:
                    run(library, preparation, folder, count)
                times_s.append(run(library, step, folder, count))
            cells.append(" / ".join(f"{statistics.median(each):.2f}" for each in zip(*times_s, strict=True)))
    print(library, count, kind, cells, file=sys.stderr)
    return cells


def cost_table(key_counts: list[int], vector_counts: list[int]) -> str:
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)  # servers become children, whose CPU time is counted
    libraries = [name for name in SCRIPTS if find_spec(name)]
    lines = []
    with tempfile.TemporaryDirectory() as bytecode:
        # Otherwise a library that was installed without bytecode would be compiled in each run.
        os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
        os.environ["PYTHONPYCACHEPREFIX"] = bytecode
        for kind, counts in (("keys", key_counts), ("vectors", vector_counts)):
            for count in counts:
                names = [f"{count:,} {kind}, {text}" for text, _, _ in ROWS[kind]]
                lines += map(list, zip(names, *(column(each, kind, count) for each in libraries), strict=True))
    return grid(["seconds: CPU / elapsed", *libraries], lines)
