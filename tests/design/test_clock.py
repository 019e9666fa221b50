"""A server in an application's reactor: its timers ignore steps of the wall clock, and the reactor keeps its time."""

import threading
import time
from types import SimpleNamespace

import pytest
import pytest_twisted
from twisted.internet.base import ReactorBase
from twisted.internet.defer import Deferred
from twisted.internet.task import Clock

from miniredis import real_time
from miniredis.app.reactor import new_reactor
from miniredis.app.steady_reactor import SteadyReactor, follows_wall_clock
from miniredis.persistence.service import has_other_threads


@pytest.fixture
def wall(monkeypatch):
    shift = SimpleNamespace(seconds=0)
    monkeypatch.setattr(ReactorBase, "seconds", staticmethod(lambda: time.time() + shift.seconds))
    return shift


@pytest_twisted.ensureDeferred
async def test_periodic_work_goes_on_after_a_step_back(servers, wall):
    had_threads = has_other_threads()
    service = await servers.start(servers.new(hz=100))
    assert has_other_threads() == had_threads, "snapshots may still fork"
    wall.seconds = -600
    assert servers.reactor.seconds() == pytest.approx(time.time() - 600, abs=5)
    rounds, end = [], Deferred()
    service.upkeep.rounds.append(lambda: rounds.append(1) or (len(rounds) == 3 and end.callback(None)))
    watchdog = threading.Timer(20, servers.reactor.callFromThread, [end.cancel])
    watchdog.start()
    try:
        await end
    finally:
        watchdog.cancel()
        watchdog.join()
        wall.seconds = 0
    await service.stopService()
    assert real_time.CLOCK_THREAD not in [each.name for each in threading.enumerate()]


def test_calls_run_on_time_after_a_step_forward_and_can_be_moved_or_cancelled():
    real, monotonic, calls = Clock(), Clock(), []
    steady = SteadyReactor(real)
    steady.seconds = monotonic.seconds
    first, moved, cancelled = (steady.callLater(10, calls.append, name) for name in ("first", "moved", "cancelled"))
    real.advance(600)
    cancelled.cancel()
    moved.reset(2)
    for passed_s, expected in ((0, []), (2, ["moved"]), (7, ["moved"]), (1, ["moved", "first"])):
        monotonic.advance(passed_s)
        real.advance(passed_s)
        assert calls == expected
    assert not first.active() and not real.getDelayedCalls()


def test_the_reactor_of_a_server_process_is_monotonic(wall):
    reactor = new_reactor()
    before = reactor.seconds()
    wall.seconds = -600
    assert reactor.seconds() >= before and not follows_wall_clock(reactor)
    for reader in reactor._internalReaders:
        reader.connectionLost(None)
