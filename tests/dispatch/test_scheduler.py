"""One budget for all background jobs."""

import weakref

import pytest
from twisted.internet.task import Clock

from miniredis.dispatch.environment import EngineLog, TimeSource
from miniredis.dispatch.scheduler import Scheduler

STEP_NS = 250_000


class Reactor(Clock):
    """Runs a scheduler turn by turn.  Each step of a job takes a quarter of the budget, and is noted as a letter."""

    def __init__(self):
        super().__init__()
        self.steps, self.logged = "", []
        time = TimeSource(int, self.now_ns, self.callLater, self.advance)
        self.scheduler = Scheduler(time, EngineLog(lambda level, text: self.logged.append(text)), lambda: None)

    def now_ns(self):
        return len(self.steps) * STEP_NS

    def start(self, letter, steps=1000, pause_s=0.0, **options):
        def work(end_ns):
            while True:
                self.steps += letter
                if self.steps.count(letter) == steps:
                    return None
                if self.now_ns() >= end_ns:
                    return pause_s

        job = self.scheduler.job(letter)
        job.start(work, **options)
        return job

    def turn(self, seconds=0):
        """Unlike `advance`, and like a real reactor, leave new calls for the next turn.  Returns the steps."""
        self.rightNow += seconds
        before = len(self.steps)
        for call in list(self.calls):
            if call.active() and call.getTime() <= self.rightNow:
                self.calls.remove(call)
                call.called = 1
                call.func()
        return self.steps[before:]

    def turns(self, count):
        return [self.turn() for _ in range(count)]


@pytest.fixture
def reactor():
    return Reactor()


def test_jobs_share_one_budget_round_robin(reactor):
    for letter in "abc":
        reactor.start(letter)
    assert reactor.turns(4) == ["aaaa", "bbbb", "cccc", "aaaa"]


def test_the_next_job_gets_the_time_that_one_leaves(reactor):
    reactor.start("a", steps=1)
    reactor.start("b", steps=5)
    assert reactor.turns(2) == ["abbb", "bb"]
    assert reactor.calls == []


def test_jobs_whose_pauses_end_together_share_the_budget(reactor):
    for letter in "ab":
        reactor.start(letter, pause_s=1.0, delay_s=1.0)
    for _ in range(2):
        assert [reactor.turn(0.5), reactor.turn(0.5), *reactor.turns(2)] == ["", "aaaa", "bbbb", ""]
        assert all(call.getTime() > reactor.seconds() for call in reactor.calls)


def test_an_urgent_job_runs_in_every_turn_and_starves_nobody(reactor):
    reactor.start("u", is_urgent=True)
    assert reactor.turn() == "u" * 40
    for letter in "ab":
        reactor.start(letter)
    assert reactor.turns(2) == ["u" * 36 + "aaaa", "u" * 36 + "bbbb"]


def test_a_failing_job_is_logged_and_the_others_go_on(reactor):
    reactor.scheduler.job("dividing").start(lambda end_ns: 1 / 0)
    reactor.start("a")
    assert reactor.turns(2) == ["aaaa", "aaaa"]
    (line,) = reactor.logged
    assert line.startswith("dividing failed") and "ZeroDivisionError" in line


def test_a_scheduled_job_is_not_started_twice(reactor):
    reactor.start("a", steps=1).start(lambda end_ns: 1 / 0)
    assert reactor.turns(2) == ["a", ""] and not reactor.logged


def test_a_job_can_cancel_itself_and_the_next(reactor):
    first = reactor.scheduler.job("cancelling")
    first.start(lambda end_ns: first.cancel() or second.cancel() or 0.0)
    second = reactor.start("a")
    assert reactor.turn() == "" and reactor.calls == []


@pytest.mark.parametrize("by_job", [False, True])
def test_stop_cancels_all_jobs_and_timers(reactor, by_job):
    reactor.scheduler.job("stopping").start(lambda end_ns: reactor.scheduler.stop() or 0.0, is_urgent=True)
    jobs = [reactor.start("a"), reactor.start("b", delay_s=1.0), reactor.start("c", is_urgent=True)]
    (reactor.turn if by_job else reactor.scheduler.stop)()
    assert reactor.steps == "" and reactor.calls == []
    assert not any(job.is_scheduled() for job in jobs)


@pytest.mark.parametrize("ending", ["done", "failed", "cancelled"])
def test_the_owner_of_an_ended_job_is_freed_without_the_collector(reactor, ending):
    class Owner:
        def work(self, end_ns):
            assert ending != "failed"

    owner = Owner()
    owner.job = reactor.scheduler.job("work")
    owner.job.start(owner.work, 1.0)
    if ending == "cancelled":
        owner.job.cancel()
    owner = weakref.ref(owner)
    reactor.turn(1)
    assert owner() is None
