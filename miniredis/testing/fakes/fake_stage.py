"""Runs the engine of a `FakeServer`: in memory, with the wall clock of the tested program.

That clock is never moved by a wait, because the program compares it with its own.  A wait that only its timeout can end
is still skipped, unless the test could notice that:

- another thread, greenlet or timer signal may end it, or
- it is short, and a key is about to expire or a stream entry is pending, whose idle time grows.

Keys that would have expired during a skipped wait are deleted.
"""

import sys
import threading
import time
from collections.abc import Callable
from random import Random
from typing import Final

from miniredis import operating_system, real_time
from miniredis.config.config import Config
from miniredis.datatypes.streams.streams import StreamValue
from miniredis.dispatch.environment import Log, TimeSource
from miniredis.dispatch.executor import Engine
from miniredis.testing.fakes.fake_replies import Variant, adapt_commands, show_variant
from miniredis.testing.fakes.sorted_scan import sort_scans
from miniredis.testing.in_memory.memory_clock import MemoryClock
from miniredis.testing.in_memory.memory_stage import IDLE_THREADS, MAX_MOMENTS, MemoryStage
from miniredis.testing.in_memory.plain_engine import build_plain_engine
from miniredis.testing.in_memory.spare_servers import keep_spare, take_spare
from miniredis.testing.memory import MemoryServer
from miniredis.testing.real_threads import are_threads_patched

#: A wait up to this length is short, and an event within this time is near.
NEAR_S: Final = 5.0
#: A client that really waits looks for expired keys this often.
TICK_S: Final = 0.02


class FakeStage(MemoryStage):
    """The stage of a `FakeServer`.  `skips_waits` tells whether waits may be skipped at all."""

    def __init__(
        self, config: Config, seed: int, variant: Variant, is_plain: bool, skips_waits: Callable[[], bool]
    ) -> None:
        super().__init__(config, seed, is_plain=is_plain)
        self._variant = variant
        self._skips_waits = skips_waits

    def _new_server(self) -> MemoryServer:
        variant = self._variant

        def build_plain(config: Config, time: TimeSource, random: Random, log: Log) -> Engine:
            return build_plain_engine(config, time, random, log, lambda engine: adapt_commands(engine, variant))

        server = take_spare(self._seed, variant) if self._is_plain else None
        if server is None:
            build = build_plain if self._is_plain else None
            server = MemoryServer(self.config, self._seed, 0, MemoryClock(runs=True), program_us, build)
            (show_variant if self._is_plain else adapt_commands)(server.engine, variant)
        sort_scans(server.engine.commands)
        return server

    def __del__(self) -> None:
        if self._is_plain and "server" in vars(self):
            keep_spare(self.server, self._variant)

    def catch_up(self) -> None:
        if self.server.clock.calls:
            self.server.clock.make_due_calls()
        super().catch_up()

    # -- waiting for replies

    def others_may_act(self) -> bool:
        """Whether another thread or greenlet exists; one that waits now may send something afterwards."""
        if sys.is_finalizing():
            return False
        mine = threading.get_ident()
        others = [each for each in threading.enumerate() if each.ident != mine]
        return are_threads_patched() or any(not each.name.startswith(IDLE_THREADS) for each in others)

    def wait_until(self, is_ready: Callable[[], bool], timeout_s: float | None) -> bool:
        clock = self.server.clock
        end_s = None if timeout_s is None else clock.seconds() + timeout_s
        skips = 0
        while True:
            self.catch_up()
            if is_ready():
                return True
            left_s = None if end_s is None else end_s - clock.seconds()
            if left_s is not None and left_s <= 0:
                return False
            step_s = min([each for each in (left_s, clock.wait_s()) if each is not None], default=None)
            if not self.may_skip(step_s):
                self._pause(TICK_S if step_s is None else min(step_s, TICK_S))
            elif step_s is None or skips == MAX_MOMENTS:  # periodic timers go on for ever
                return False
            else:
                skips += 1
                self.skip(step_s, is_ready)

    def may_skip(self, seconds: float | None) -> bool:
        """Whether a wait of this length need not happen; None: a wait without an end."""
        if not self._skips_waits() or self.others_may_act() or _is_alarm_near():
            return False
        if seconds is not None and seconds > NEAR_S:
            return True
        self.expiry.delete_expired()
        if self.server.woken or self.expiry.deadlines(self.engine.keyspace.clock.now_ms + round(NEAR_S * 1000)):
            return False
        return seconds is None or not self._has_pending_entries()

    def _has_pending_entries(self) -> bool:
        return b"xreadgroup" in self.engine.commands.by_name and any(
            group.pending.size()
            for database in self.engine.keyspace.databases
            for _, value in database.table.items()
            if isinstance(value, StreamValue)
            for group in value.groups.values()
        )

    def skip(self, seconds: float, is_ready: Callable[[], bool]) -> None:
        """Let the timers and expiries of this period happen at once, until `is_ready`."""
        now_ms = self.engine.keyspace.clock.now_ms
        end_ms = now_ms + round(seconds * 1000)
        deadlines = self.expiry.deadlines(end_ms)
        if deadlines and _is_program_time_running():
            for deadline in deadlines:
                self.expiry.delete(deadline, end_ms)
                self.server.run_woken()
                if is_ready():
                    return
        self.server.clock.skip(seconds)
        self.server.run_woken()


def program_us() -> int:
    """The time that the tested program sees; reads the module's attribute, because a test may have replaced it."""
    return int(time.time() * 1_000_000)


def _is_program_time_running() -> bool:
    """False if the test has frozen the clock: then nothing expires during a wait."""
    before_us = program_us()
    real_time.clock.sleep(TICK_S)  # longer than the resolution of any system's clock
    return program_us() != before_us


def _is_alarm_near() -> bool:
    """Whether SIGALRM will come soon, with which job queues end a job that takes too long."""
    return 0 < operating_system.alarm_in_s() <= NEAR_S
