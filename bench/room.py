"""Rows of `make targets` on what segments cost: for small keys, and where the system cannot tell what it has cached."""

import os
import time
from pathlib import Path

import pytest
import redis

import miniredis
from bench_rows import Row

ROUNDS = 3
SMALL_KEYS = 400_000
COLD_KEYS = 10_000
#: A module that makes its server's system answer as overlayfs does.
WITHOUT_NOWAIT = """
import errno, os
from miniredis.modules.api import Module

def refuse(*arguments):
    raise OSError(errno.EOPNOTSUPP, "")

os.preadv = refuse
module = Module("overlay", 1)
"""


def cpu_seconds(client: redis.Redis) -> float:
    figures = client.info("cpu")
    return sum(figures[f"used_cpu_{name}"] for name in ("sys", "user", "sys_children", "user_children"))


def rewrite(client: redis.Redis) -> None:
    def wait() -> None:
        while any(map(client.info("persistence").get, ["aof_rewrite_in_progress", "aof_rewrite_scheduled"])):
            time.sleep(0.05)

    wait()
    client.bgrewriteaof()
    wait()


def cost_of_small_keys(folder: Path, size: int, has_checkpoints: bool) -> tuple[float, float]:
    """The memory and the CPU time for writing the keys, a rewrite, and reading them."""
    batches = [[b"user:%012d" % n for n in range(first, first + 2000)] for first in range(0, SMALL_KEYS, 2000)]
    with miniredis.open(folder, aof_checkpoints=has_checkpoints, save="") as db:
        client = db.client()
        empty, began = client.info("memory")["used_memory_rss"], cpu_seconds(client)
        for keys in batches:
            client.mset(dict.fromkeys(keys, b"v" * size))
        rewrite(client)
        for keys in batches:
            client.mget(keys)
        return client.info("memory")["used_memory_rss"] - empty, cpu_seconds(client) - began


@pytest.mark.parametrize("size", [5, 64])
def test_small_keys(tmp_path: Path, size: int, bench_row: Row) -> None:
    rounds = [[cost_of_small_keys(tmp_path / f"{n}{on}", size, on) for on in (True, False)] for n in range(ROUNDS)]
    for at, name in enumerate(["memory", "CPU time"]):
        plain, without = (min(cost[at] for cost in costs) for costs in zip(*rounds, strict=True))
        bench_row(
            f"values of {size} bytes in a plain open against one without checkpoints, {name}", plain / without, 1.5
        )


def cost_of_cold_reads(folder: Path, **keywords: str) -> float:
    with miniredis.open(folder, hot_memory="1mb", **keywords) as db:
        client = db.client()
        for first in range(0, COLD_KEYS, 100):
            client.mset({number: os.urandom(2000) for number in range(first, first + 100)})
        rewrite(client)
        costs = []
        for _ in range(ROUNDS):
            began, pipeline = cpu_seconds(client), client.pipeline(transaction=False)
            for number in range(COLD_KEYS):
                pipeline.get(number)
            pipeline.execute()
            costs.append(cpu_seconds(client) - began)
        return min(costs)


def test_cached_cold_reads(tmp_path: Path, bench_row: Row) -> None:
    (module := tmp_path / "overlay.py").write_text(WITHOUT_NOWAIT)
    factor = cost_of_cold_reads(tmp_path / "without", loadmodule=str(module)) / cost_of_cold_reads(tmp_path / "with")
    bench_row("a cached cold GET without RWF_NOWAIT, as on overlayfs, against with it, CPU time", factor, 1.5)
