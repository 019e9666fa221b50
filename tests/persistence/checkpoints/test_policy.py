"""The decisions about room, as tables and as properties of random figures."""

from dataclasses import fields
from random import Random

import pytest

from miniredis.persistence.checkpoints import policy
from miniredis.persistence.checkpoints.figures import Figures, Upkeep
from miniredis.persistence.checkpoints.policy import Limit, Wait

MB = 1 << 20
MEMORY = ["hot_memory", "maxmemory", "used", "movable", "clients", "largest", "pinned"]
CHANGES = ["dirty", "dirty_overhead", "unsaved", "in_pages", "growth", "placed", "log", "logged"]
SIZES = [*MEMORY, *CHANGES, "maxdisk", "on_disk", "doubt"]
FLAGS = ["may_evict", "is_replica", "is_passive", "is_largest_cold", "is_reserve_spent", "is_stuck"]
UPKEEP = {each.name: each.default for each in fields(Upkeep)}
IDLE = dict.fromkeys(SIZES, 0) | dict.fromkeys(FLAGS, False) | {"free": 1 << 20, "min_log": 64, "segment_size": 4}
#: The values of `is_worker`.
PRODUCER, WORKER = False, True
#: 100 MB of data without waste.
DATA = {"on_disk": 100, "data": 100, "segments": 100}
SPILLED = {"hot_memory": 40, "are_merges_behind": True, "has_uncommitted": True}


def figures(**megabytes):
    given = {name: each if isinstance(each, bool) else int(each * MB) for name, each in (IDLE | megabytes).items()}
    upkeep = Upkeep(**{name: given.pop(name) for name in UPKEEP if name in given})
    return Figures(**given, upkeep=upkeep)


def random_figures(seed):
    """Arguments for `figures`, with the relations that every measurement has."""
    random = Random(seed)

    def size():
        return random.choice([0, 0, 0.1, 1, 10, 100, 1000]) * random.uniform(0.5, 1.5)

    given = {name: size() for name in [*SIZES, "free", "dead", "patches", "replaced", "freed_pages"]}
    given |= {name: random.random() < 0.15 for name in [*FLAGS, "has_failed", "is_idle", "are_merges_behind"]}
    given |= {"may_rewrite": random.random() < 0.8, "tail": given["log"], "data": given["on_disk"] + given["growth"]}
    given["segments"] = given["on_disk"] + given["dead"] + given["patches"]
    given["doubt"] += given["patches"]
    given["used"] += given["movable"] + given["clients"]
    return given


@pytest.mark.parametrize(
    ("given", "warm", "excess"),
    [
        ({"hot_memory": 50}, 50, 0),
        ({"hot_memory": 50, "maxmemory": 80, "used": 60, "movable": 50}, 50, -60),
        ({"hot_memory": 50, "maxmemory": 80, "used": 90, "movable": 40}, 30, -20),
        ({"hot_memory": 50, "maxmemory": 80, "used": 90, "movable": 40, "pinned": 20}, 20, -20),
        ({"hot_memory": 50, "maxmemory": 80, "used": 90, "clients": 40}, 10, -20),
        ({"hot_memory": 50, "maxmemory": 80, "used": 75}, 10, 5),
        ({"hot_memory": 50, "maxmemory": 80, "used": 50, "largest": 40, "is_largest_cold": True}, 30, 10),
        (
            {"hot_memory": 50, "maxmemory": 80, "used": 50, "largest": 40, "is_largest_cold": True, "may_evict": True},
            30,
            -20,
        ),
        ({"maxmemory": 80, "used": 90, "movable": 4}, 0, 6),
        ({"maxdisk": 90, **DATA}, 0, 10),
        ({"maxdisk": 110, **DATA, "growth": 50, "dead": 500, "patches": 500}, 0, -10),
    ],
)
def test_values_leave_memory_before_keys_are_evicted(given, warm, excess):
    now = figures(**given)
    assert (policy.warm_bytes(now) // MB, policy.excess(now) // MB) == (warm, excess)


@pytest.mark.parametrize(
    ("given", "wait", "is_due"),
    [
        ({"hot_memory": 40, "unsaved": 9}, Wait.NOTHING, False),
        ({"hot_memory": 40, "unsaved": 10}, Wait.NOTHING, True),
        ({"hot_memory": 40, "unsaved": 20}, Wait.CHANGES, True),
        ({"hot_memory": 40, "unsaved": 20, "in_pages": 20}, Wait.NOTHING, False),
        ({"hot_memory": 40, "unsaved": 20, "is_stuck": True}, Wait.NOTHING, True),
        ({"hot_memory": 40, "unsaved": 5, "free": 80}, Wait.CHANGES, True),
        ({"maxdisk": 160, "unsaved": 20}, Wait.CHANGES, True),
        ({"maxdisk": 101, "growth": 2}, Wait.SIZE, True),
        ({"maxdisk": 101, "growth": 2, "may_evict": True}, Wait.NOTHING, False),
        ({"hot_memory": 40, "tail": 63, "log": 63}, Wait.NOTHING, False),
        ({"hot_memory": 40, "tail": 64, "log": 168}, Wait.NOTHING, True),
        ({"hot_memory": 40, "tail": 64, "log": 169}, Wait.LOG, True),
        ({"hot_memory": 40, "tail": 4, "free": 40}, Wait.NOTHING, True),
        ({"tail": 999, "log": 999}, Wait.NOTHING, True),
        ({"hot_memory": 40, "segments": 122, "patches": 22, "doubt": 22}, Wait.NOTHING, False),
        ({"hot_memory": 40, "segments": 123, "patches": 23, "doubt": 23}, Wait.NOTHING, True),
        ({"hot_memory": 40, "segments": 146, "patches": 46, "doubt": 46}, Wait.PATCHES, True),
        ({"maxdisk": 104, "doubt": 7}, Wait.NOTHING, False),
        ({"maxdisk": 104, "doubt": 8}, Wait.NOTHING, True),
        ({"maxdisk": 104, "doubt": 11}, Wait.PATCHES, True),
        ({"maxdisk": 104, "doubt": 11, "may_evict": True}, Wait.NOTHING, False),
        ({"maxdisk": 99, "doubt": 2, "is_idle": True}, Wait.NOTHING, True),
        (SPILLED | {"segments": 145, "dead": 45}, Wait.NOTHING, True),
        (SPILLED | {"segments": 146, "dead": 46}, Wait.MERGES, True),
    ],
)
def test_when_a_checkpoint_is_due_and_writers_wait(given, wait, is_due):
    now = figures(**DATA | given)
    assert (policy.wait(now), policy.is_checkpoint_due(now)) == (wait, is_due)


@pytest.mark.parametrize(
    ("given", "percent"),
    [
        ({"dead": 45}, 0),
        ({"dead": 46}, 45),
        ({"dead": 36, "patches": 10}, 35),
        ({"dead": 22, "patches": 40}, 0),
        ({"dead": 30, "free": 24}, 20),
        ({"dead": 2, "is_reserve_spent": True}, 1),
        ({"dead": 5, "maxdisk": 100, "is_closing": True}, 1),
    ],
)
def test_merges_keep_dead_records_within_what_patches_leave_of_the_bound(given, percent):
    segments = 100 + given["dead"] + given.get("patches", 0)
    assert policy.merge_percent(figures(**DATA | given | {"hot_memory": 40, "segments": segments})) == percent


@pytest.mark.parametrize(
    ("given", "refused", "limit"),
    [
        ({"maxdisk": 100}, set(), Limit.NONE),
        ({"maxdisk": 99}, {PRODUCER}, Limit.MAXDISK),
        ({"maxdisk": 89}, {PRODUCER}, Limit.MAXDISK),
        ({"maxdisk": 88}, {PRODUCER, WORKER}, Limit.MAXDISK),
        ({"hot_memory": 8, "maxmemory": 64, "used": 60}, {PRODUCER}, Limit.MAXMEMORY),
        ({"maxdisk": 999, "maxmemory": 64, "used": 65}, {PRODUCER, WORKER}, Limit.MAXMEMORY),
        ({"hot_memory": 8, "free": 24}, set(), Limit.NONE),
        ({"hot_memory": 8, "free": 17}, {PRODUCER}, Limit.NONE),
        ({"hot_memory": 8, "free": 0}, {PRODUCER}, Limit.NONE),
        ({"hot_memory": 8, "free": 0, "is_replica": True}, set(), Limit.NONE),
    ],
)
def test_who_may_add_data(given, refused, limit):
    assert refused_clients(DATA | given) == refused
    assert policy.verdict(figures(**DATA | given), PRODUCER).limit is limit


def refused_clients(given):
    verdicts = [policy.verdict(figures(**given), client) for client in (PRODUCER, WORKER)]
    return {each.is_worker for each in verdicts if each.limit is not Limit.NONE or each.is_disk_short}


@pytest.mark.parametrize("name", ["free", "maxdisk", "maxmemory"])
def test_more_room_never_refuses_more(name):
    for given in map(random_figures, range(300)):
        assert refused_clients(given | {name: given[name] * 1.5}) <= refused_clients(given), given


def test_waste_neither_evicts_nor_refuses():
    for given in map(random_figures, range(300)):
        clean = given | dict.fromkeys(["dead", "patches", "doubt"], 0) | {"segments": given["on_disk"]}
        assert policy.excess(figures(**given)) == policy.excess(figures(**clean)), given
        assert refused_clients(given) == refused_clients(clean), given


def test_each_wait_has_work_that_ends_it():
    """A reader takes no writes.  Merges are behind only while such work runs, so that wait ends with them."""
    done = dict.fromkeys([*CHANGES, "tail"], 0)
    seen = set()
    for given in map(random_figures, range(2000)):
        given |= {"is_passive": False}
        seen.add(wait := policy.wait(now := figures(**given)))
        if wait in (Wait.NOTHING, Wait.MERGES):
            continue
        assert policy.is_checkpoint_due(now), given
        if wait is Wait.PATCHES:
            assert policy.folding(now).gain > 0 and not policy.is_hold_asked(now), given
        elif policy.is_hold_asked(now):
            assert policy.is_pressed(now), given  # so a spill runs
        after = given | done | {"doubt": 0, "patches": 0, "are_merges_behind": False}
        assert policy.wait(figures(**after)) is Wait.NOTHING, given
    assert seen == set(Wait)
