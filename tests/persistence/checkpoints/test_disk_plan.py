"""The folder stays within the plan of the manual, and a disk of that size refuses no write."""

import os
from pathlib import Path

import pytest

import disk_plan
from persistence.checkpoints.metered import MeteredDisk

KEYS, VALUE_BYTES = 100, 20_000


def test_the_manual_has_the_formula_of_the_tests():
    text = (Path(__file__).parents[3] / "docs" / "sizing.rst").read_text()
    terms = f"{disk_plan.DATA_FACTOR} * data + {disk_plan.CHANGES_FACTOR} * changes + {disk_plan.LOG_FACTOR} * "
    assert f"{terms}auto-aof-rewrite-min-size + {disk_plan.FIXED_MB} MB" in text
    assert disk_plan.fixed_bytes() + disk_plan.free_bytes() <= disk_plan.FIXED_MB << 20


def overwrites(server):
    return ["SET", server.random.randrange(KEYS), server.random.randbytes(VALUE_BYTES)]


def few_keys(server):
    return ["SET", server.random.randrange(2), server.random.randbytes(VALUE_BYTES)]


def edits(server):
    number = server.random.randrange(KEYS)
    return ["HSET", f"h{number % 10}", number, server.random.randbytes(VALUE_BYTES)]


def run_on_disk(folder, monkeypatch, load, options, size_of, turn_share=0.5):
    """Fill the server, and run the load.  No write may fail.  Returns the largest size of the folder, and its plan."""
    server, sizes = folder.start(auto_aof_rewrite_min_size="200kb", **options), []
    plan = disk_plan.planned_bytes(server.engine.config, KEYS * VALUE_BYTES, largest=10 * VALUE_BYTES * (load is edits))

    def free_bytes(disk, path):
        sizes.append(sum(each.stat().st_size for each in os.scandir(folder.path / "appendonlydir")))
        return size_of(plan) - sizes[-1]

    monkeypatch.setattr(MeteredDisk, "free_bytes", free_bytes)
    if load is edits:  # a hash takes hundreds of steps
        server.engine.scheduler.budget_ns = 1_000_000
    server.turn(2)
    for number in range(KEYS):
        server.order(
            ["HSET", f"h{number % 10}", number, bytes(VALUE_BYTES)]
            if load is edits
            else ["SET", number, bytes(VALUE_BYTES)]
        )
        server.turn()
    for _ in range(3 * KEYS):
        server.order(load(server))
        if server.random.random() < turn_share:
            server.turn()
        free_bytes(server.disk, "")
    assert server.problems() <= {"large_values"}
    return max(sizes), plan


@pytest.mark.medium
@pytest.mark.parametrize(
    ("load", "options"),
    [
        (overwrites, {"hot_memory": "50mb"}),
        (overwrites, {"hot_memory": "400kb"}),
        (overwrites, {"hot_memory": 0, "maxdisk": "2100kb"}),
        (edits, {"hot_memory": "400kb", "maxdisk": "2300kb"}),
    ],
    ids=["all hot", "most cold", "maxdisk", "patches"],
)
def test_the_folder_stays_within_the_plan_on_a_large_disk(folder, monkeypatch, load, options):
    largest, plan = run_on_disk(folder, monkeypatch, load, options, lambda plan: 1 << 40)
    assert plan / 2.5 < largest <= plan


@pytest.mark.medium
def test_writers_wait_while_a_slow_checkpoint_lets_the_log_grow(folder, monkeypatch):
    largest, plan = run_on_disk(folder, monkeypatch, few_keys, {"hot_memory": "100kb"}, lambda plan: 1 << 40, 0)
    assert largest <= plan


@pytest.mark.medium
@pytest.mark.parametrize(
    ("options", "size_of"),
    [
        ({"hot_memory": "400kb"}, lambda plan: plan + disk_plan.free_bytes()),
        ({"hot_memory": "50mb"}, lambda plan: 3 * KEYS * VALUE_BYTES + disk_plan.free_bytes()),
    ],
    ids=["planned", "half of the plan"],
)
def test_changes_and_waste_make_way_before_a_write_is_refused(folder, monkeypatch, options, size_of):
    run_on_disk(folder, monkeypatch, overwrites, options, size_of)
