"""Measures the engine without sockets, with batches of 16 requests of one command.

`instructions.py COMMAND [COUNT [SETUP ...]]` prints the least CPU time per command of several rounds.  Each SETUP is a
command that runs before, such as "FT.CREATE i PREFIX 1 doc: SCHEMA t TEXT".  Under callgrind it counts instructions,
which do not depend on other load on the machine:

    PYTHONHASHSEED=1 valgrind --tool=callgrind --toggle-collect='CPyDef_executor___Engine___proceed*' \\
        python -P bench/instructions.py get 4000
"""

from __future__ import annotations

import gc
import itertools
import os
import sys
import time
from functools import partial
from random import Random

from twisted.internet.task import Clock

from miniredis.app.assembly import build_engine
from miniredis.benchmark.workloads import named
from miniredis.config.config import Config
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.environment import TimeSource
from miniredis.resp.errors import ReplyError

KEYS = 10_000
BATCH = 16


def main() -> None:
    name, count = sys.argv[1], int(sys.argv[2]) if len(sys.argv) > 2 else 200_000
    # Under valgrind every command would seem slow, and the engine would do what it does only for slow ones.
    is_counted = "vgpreload" in os.environ.get("LD_PRELOAD", "")
    monotonic_ns = partial(next, itertools.count(time.monotonic_ns(), 300)) if is_counted else time.monotonic_ns
    time_source = TimeSource(lambda: time.time_ns() // 1000, monotonic_ns, Clock().callLater, time.sleep)
    engine = build_engine(Config(), time_source, Random(1), lambda level, text: print(text))
    session = engine.connect(ClientConnection())
    database = engine.keyspace.databases[0]
    for number in range(KEYS):
        database.put(b"key:%012d" % number, b"xxx")
    for setup in sys.argv[3:]:
        reply = engine.execute(session, setup.encode().split())
        if isinstance(reply, ReplyError):
            raise reply
    workload = named(name, KEYS, 3)
    random = Random(2)
    batches = [*workload.preparation(), *(workload.requests(BATCH, random) for _ in range(count // BATCH))]

    def run() -> float:
        started = time.process_time()
        for batch in batches:
            engine.begin_turn()
            session.decoder.feed(batch)
            while engine.proceed(session, 512):
                pass
            session.take_output()
        return time.process_time() - started

    run()
    gc.freeze()
    best = min(run() for _ in range(3))
    print(f"{name}: {best / len(batches) / BATCH * 1e9:.0f} ns")


if __name__ == "__main__":
    main()
