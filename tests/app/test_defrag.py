"""When defragmentation runs, and which regions it empties.  tests/keyspace/test_defrag.py has the walker in C."""

import pytest

from miniredis.app.reclaiming import defrag
from miniredis.app.reclaiming.defrag_walks import Region, first_sources, later_sources, missed_sources
from miniredis.datatypes.discarded import Discarded
from miniredis.testing.memory import MemoryServer

MB = 1 << 20


def quarters(numbers, is_small=False):
    return [Region(number, is_small, MB // 4, 0) for number in numbers]


def numbers_of(chosen):
    return sorted(each.number for each in chosen[0])


def test_the_oldest_sparse_regions_take_the_data_of_the_others():
    regions = [*quarters(range(1, 9)), Region(9, False, MB, 0), *quarters(range(21, 25), is_small=True)]
    chosen = first_sources(regions, MB)
    assert numbers_of(chosen) == [3, 4, 5, 6, 7, 8, 21, 22, 23] and chosen[1] == 9 * MB * 3 // 4


def test_an_arena_with_objects_that_cannot_move_is_filled_instead():
    regions = [Region(1, True, MB // 8, MB // 50), *quarters([2, 3], is_small=True)]
    assert numbers_of(first_sources(regions, MB)) == [2, 3]


def test_a_later_pass_empties_as_many_full_arenas_as_are_wasted():
    regions = [*(Region(number, True, MB, 0) for number in range(1, 9)), Region(9, True, 100, 0), *quarters([20])]
    assert numbers_of(later_sources(regions, MB, spare_bytes=50 * MB, wasted_bytes=3 * MB)) == [1, 2, 3]
    assert numbers_of(later_sources(regions, MB, spare_bytes=MB, wasted_bytes=3 * MB)) == [1]


def test_many_sources_that_still_have_data_are_emptied_again():
    regions = [*(Region(number, True, 100, 0) for number in range(30)), Region(30, True, MB, 0)]
    assert numbers_of(missed_sources(regions, MB, set(range(10, 31)))) == list(range(10, 30))
    assert missed_sources(regions, MB, {1, 2, 3}) == ([], 0)


class Process:
    """A server with 20 MB of data.  It stands in for the walker, whose steps take a slice each, and `MemoryReturn`."""

    def __init__(self):
        self.server = MemoryServer()
        self.engine, self.client = self.server.engine, self.server.connect()
        self.used = self.resident = 20 * MB
        self.has_snapshot = self.is_plugged = self.is_busy = False
        self.walkers = self.steps = self.returns = 0
        self.engine.keyspace.memory.reporters.append(lambda: self.used)
        self.engine.platform.rss_bytes = lambda: self.resident
        clock = self.engine.time.monotonic_ns
        self.engine.time.monotonic_ns = lambda: clock() + self.steps * self.engine.scheduler.budget_ns
        self.defrag = defrag.Defragmentation(self.new_walker, self.engine, self, lambda: self.has_snapshot)
        self.run(2)

    def run(self, seconds, until=bool):
        for _ in range(int(seconds * 100)):
            self.defrag.check()
            self.server.advance(0.01)
            if until():
                break

    def begin_moving(self):
        self.used = 5 * MB
        self.run(9, until=lambda: self.is_plugged)
        assert self.is_plugged

    def new_walker(self, classes, bits):
        self.walkers += 1
        return self

    def begin(self, root):
        pass

    def step(self):
        self.steps += 1

    def regions(self):
        return quarters(range(20)) if self.returns == 0 else []

    def add_source(self, number):
        self.is_plugged = True

    def direct(self):
        self.is_plugged = True

    def unplug(self):
        self.is_plugged = False

    def moved(self):
        return 7

    def is_returning(self):
        return self.is_busy

    def return_freed(self):
        assert not self.is_plugged
        self.returns += 1


@pytest.fixture
def process(monkeypatch):
    monkeypatch.setattr(defrag, "release_arenas", lambda *_: None)  # these would change the garbage collector
    monkeypatch.setattr(defrag, "empty_free_lists", lambda: None)
    monkeypatch.setattr(defrag, "DISCARDED", Discarded())  # without what other tests have left
    return Process()


def test_a_run_follows_a_fall_and_ends_when_a_pass_finds_nothing(process):
    process.begin_moving()
    assert b"active_defrag_running:25\r\n" in process.client.call(b"INFO")
    process.run(20)
    assert process.walkers == process.returns == 2
    info = process.client.call(b"INFO")
    assert b"active_defrag_running:0\r\n" in info and b"active_defrag_hits:7\r\n" in info
    assert b"total_active_defrag_time:%d\r\n" % process.steps in info


@pytest.mark.parametrize(("used", "resident", "setting"), [(17, 20, b"yes"), (5, 5, b"yes"), (5, 20, b"no")])
def test_nothing_runs_after_a_small_fall_without_waste_or_if_it_is_off(process, used, resident, setting):
    assert process.client.call(b"CONFIG", b"SET", b"defrag-after-deletions", setting) == b"+OK\r\n"
    process.used, process.resident = used * MB, resident * MB
    process.run(5)
    assert process.walkers == 0


def test_a_run_follows_a_peak_between_two_rounds(process):
    process.used = process.resident = 60 * MB
    process.engine.memory.used()
    process.used = 20 * MB
    process.engine.memory.end_round()
    process.run(3)
    assert process.walkers > 0


def test_a_run_waits_for_the_end_of_the_deletions(process):
    for _ in range(7):
        process.used -= 2 * MB
        process.run(1)
    assert process.walkers == 0
    process.run(2)
    assert process.walkers == 1


def test_activedefrag_runs_once_for_waste_over_its_thresholds(process):
    process.client.call(b"CONFIG", b"SET", b"activedefrag", b"yes")
    process.resident = 100 * MB
    process.run(3)
    assert process.walkers == 0
    process.resident = 130 * MB
    process.run(20)
    assert process.walkers == 2


@pytest.mark.parametrize("change", [{"has_snapshot": True}, {"used": 9 * MB}, {"used": 0}])
def test_a_snapshot_or_a_change_of_size_ends_a_pass_and_another_follows(process, change):
    process.begin_moving()
    vars(process).update(change)
    steps = process.steps
    process.run(1)
    assert process.steps == steps and not process.is_plugged
    process.has_snapshot = False
    process.run(9)
    assert process.walkers == 2


def test_nothing_moves_while_memory_is_being_returned_or_after_the_stop(process):
    process.begin_moving()
    process.is_busy, steps = True, process.steps
    process.run(1)
    process.is_busy = False
    process.engine.scheduler.stop()
    process.server.advance(1)
    assert process.steps == steps


def test_the_pauses_keep_the_share_of_the_time(process):
    process.client.call(b"CONFIG", b"SET", b"active-defrag-cycle-max", b"1")
    process.used = 5 * MB
    process.run(9, until=lambda: process.steps)
    process.run(2)
    assert 19 <= process.steps <= 22


def test_a_failed_pass_is_logged_and_not_repeated(process):
    process.step, process.used = None, 5 * MB
    process.run(9)
    assert "defragmentation failed" in str(process.server.logged) and process.walkers == 1


@pytest.mark.parametrize(
    ("settings", "resident", "walkers"),
    [
        (b"maxmemory 21mb", 23, 0),
        (b"maxmemory 21mb", 26, 2),
        (b"maxmemory 21mb defrag-after-deletions no", 60, 0),
        (b"maxmemory 0", 40, 0),
        (b"maxmemory 0", 60, 2),
    ],
)
def test_waste_in_changing_data_starts_one_run_without_a_fall(process, settings, resident, walkers):
    process.regions = lambda: quarters(range(20)) if process.walkers == 1 else []
    process.client.call(b"CONFIG", b"SET", *settings.split())
    process.resident = resident * MB
    for _ in range(2):
        process.client.call(b"INCR", b"k")
        process.run(12)
        assert process.walkers == walkers


def test_much_new_waste_under_a_limit_ends_the_rest(process, monkeypatch):
    monkeypatch.setattr(defrag, "REST", 10_000)
    process.regions = list
    process.client.call(b"CONFIG", b"SET", b"maxmemory", b"21mb")
    for resident, walkers in ((26, 1), (32, 1), (36, 2)):
        process.client.call(b"INCR", b"k")
        process.resident = resident * MB
        process.run(4)
        assert process.walkers == walkers
