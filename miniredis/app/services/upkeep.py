"""The service of the periodic work and the background jobs."""

import gc
from collections.abc import Callable
from typing import Any, cast

from twisted.application.service import Service
from twisted.internet.task import LoopingCall

from miniredis import real_time
from miniredis.app.platform import queued_reader
from miniredis.app.reclaiming.arenas import ArenaRelease, release_arenas
from miniredis.app.reclaiming.cycles import CycleCollection
from miniredis.app.reclaiming.defrag import Defragmentation, prepare_walkers
from miniredis.app.reclaiming.free_pages import MemoryReturn
from miniredis.app.upkeep import Upkeep
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.executor import Engine
from miniredis.operating_system import stolen_ns
from miniredis.operating_system.allocator import Allocator
from miniredis.persistence.service import Worker
from miniredis.web.figures import ProcessFigures, StallWatch

#: A garbage collection of a million objects takes 0.2 s: examine few new objects at once, and all objects rarely.
#: The last number counts collections of new objects; long queries run hundreds of them a second.
GC_THRESHOLDS = (3_000, 2, 1_000_000)


class UpkeepService(Service):
    """Runs `rounds` `hz` times a second.  Its stop also ends the jobs of the engine's scheduler."""

    def __init__(self, engine: Engine, reactor: Any, figures: ProcessFigures) -> None:
        self.engine = engine
        upkeep = Upkeep(engine, engine.own_session(ClientConnection()))
        self.loop = LoopingCall(upkeep.run)
        self.loop.clock = reactor
        engine.config.on_change("hz", self._hz_changed)
        engine.timer.sample_with(engine.memory.used)
        self._worker = Worker("memory")
        self._manages_memory = False
        self._memory = MemoryReturn(
            Allocator(),
            engine.platform.rss_bytes,
            engine.time.monotonic_ns,
            lambda work: reactor.callInThread(work),  # reactors in memory lack these two methods
            lambda work: reactor.callFromThread(work),
        )
        engine.platform.give_back_memory = self._memory.purge
        stalls = StallWatch(figures.stalls, real_time.clock.monotonic_ns, self._interval_ns, queued_reader(), stolen_ns)
        engine.stats.info_sources.setdefault(b"stats", []).append(stalls.fields)
        self.rounds = upkeep.rounds
        self.rounds += [self._memory.return_unused, stalls.measure]

    def _in_worker(self, work: Callable[[], None]) -> None:
        if self.running:  # a thread that starts after the stop would never end
            self._worker.run(work)

    def _interval_ns(self) -> int:
        return 1_000_000_000 // self.engine.config.int("hz")

    def _hz_changed(self) -> None:
        self.loop.interval = 1 / self.engine.config.int("hz")

    def startService(self) -> None:
        self.running = 1
        looping = self.loop.start(1 / self.engine.config.int("hz"), now=False)
        # Without the rounds, nothing would sync the log.
        looping.addErrback(lambda failure: self.engine.panic.begin(cast(BaseException, failure.value)))

    def stopService(self) -> None:
        self.running = 0
        self._worker.stop()
        self._worker = Worker("memory")  # for the next start; it has no thread before its first work
        if self.loop.running:
            self.loop.stop()
        self.engine.scheduler.stop()

    def manage_memory(self, has_snapshot: Callable[[], bool]) -> None:
        """Tune the garbage collector, release arenas and defragment: only if the process is this server's alone."""
        if self._manages_memory:  # since an earlier start
            return
        self._manages_memory = True
        engine = self.engine

        def purge() -> None:
            release_arenas(engine.commands, engine.stats)
            self._memory.purge()

        def release() -> None:
            release_arenas(engine.commands, engine.stats)
            self._memory.return_freed()

        gc.collect()
        gc.freeze()
        gc.set_threshold(*GC_THRESHOLDS)
        engine.platform.collect_new_objects = lambda: gc.collect(1)
        engine.platform.give_back_memory = purge
        arenas = ArenaRelease(engine.memory.used, engine.time.monotonic_ns, release)
        self.rounds.append(lambda: arenas.check(engine.memory.last_round_peak))
        self.rounds.append(CycleCollection(engine, release, has_snapshot).check)
        if (new_walker := prepare_walkers()) is not None:
            self.rounds.append(Defragmentation(new_walker, engine, self._memory, has_snapshot).check)
            self._memory.in_thread = self._in_worker
