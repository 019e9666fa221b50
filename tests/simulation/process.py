"""A simulated process: it is the reactor of one real server, which runs in turns that take simulated time."""

import os
import traceback
from collections import deque
from contextlib import contextmanager, suppress
from enum import Enum
from functools import partial

from twisted.internet.defer import succeed

from simulation.clock import Timer
from simulation.disk import posix
from simulation.network import Connector, Port
from simulation.system import SystemCalls, Thread
from simulation.world import EPOCH_S

#: The time of a turn of the reactor, beside the work in it.
TURN_S = 0.0001
#: The monotonic clock at the start of a run.
UPTIME_S = 100_000


class End(Enum):
    STOP = "stops"
    EXIT = "exits with an error"
    KILL = "is killed"
    POWER = "loses power"


class Ended(BaseException):
    """Unwinds the stack of a process that has ended.  If the server catches it, nothing that it does has an effect."""


class Process:
    def __init__(self, machine) -> None:
        self.machine, self.world, self.host = machine, machine.world, machine.host
        self.pid, self.began_s = machine.new_pid(), self.world.now
        self.system = SystemCalls(self)
        #: Its open files with their inodes, since Python's file objects close theirs without `os.close`.
        self.descriptors: dict[int, int] = {}
        self.ending: End | None = None
        #: How it will end, and after how many more calls of the disk.
        self.doom: tuple[End, int] | None = None
        self.busy_until = self.spent_s = self.cpu_s = 0.0
        self.wall_us = 0
        self.is_in_thread = self.is_stopping = False
        self._ready: deque = deque()

    @property
    def is_alive(self) -> bool:
        return self.ending is None

    @property
    def lacks_descriptors(self) -> bool:
        return "open" in self.machine.disk.failing

    # -- turns

    def post(self, call, *arguments) -> None:
        if self.ending is None:
            self._ready.append(partial(call, *arguments))
            if len(self._ready) == 1:
                self._proceed()

    def _proceed(self) -> None:
        if self.ending is None and self.world.now >= self.busy_until:
            self._turn(self._ready.popleft())
        if self.ending is None and self._ready:
            self.world.at(self.busy_until, self._proceed)

    def _turn(self, call) -> None:
        world = self.world
        self.wall_us = int((EPOCH_S + world.now + self.machine.clock_error_s) * 1e6)
        world.latest_ms = max(world.latest_ms, self.wall_us // 1000)
        self._enter()
        try:
            with suppress(Ended):
                call()
            world.is_observing = True
            self.machine.after_turn()
        except Exception as problem:
            world.require(self.ending, f"The reactor of {self.machine} gets {problem!r}\n{traceback.format_exc()}")
        world.process, world.is_observing = None, False
        self.busy_until = world.now + self.spent_s + TURN_S
        world.digest.update(f"{self.host} {self.busy_until:f}".encode())
        self.cpu_s, self.spent_s = self.cpu_s + self.spent_s, 0.0
        if self.ending is not None:
            self._clean_up()

    def _enter(self) -> None:
        self.world.process = self
        os.chdir(self.machine.disk.folder)

    @contextmanager
    def inspected(self):
        """Lets a check call the server's code between two turns."""
        before = self.world.process
        self._enter()
        try:
            with self.world.observing():
                yield
        finally:
            self.world.process = before

    def spend(self, seconds: float) -> None:
        self.spent_s += seconds

    def monotonic_ns(self) -> int:
        """Work is charged for each look at the clock, so every loop that has a deadline reaches it."""
        if not self.world.is_observing:
            self.spent_s += self.machine.step_s
        return int((UPTIME_S + self.machine.skipped_s + max(self.world.now, self.busy_until) + self.spent_s) * 1e9)

    def in_thread(self, work) -> None:
        before, self.is_in_thread = self.is_in_thread, True
        try:
            work()
        finally:
            self.is_in_thread = before

    # -- files

    def own(self, descriptor: int) -> int:
        self.descriptors[descriptor] = os.fstat(descriptor).st_ino
        return descriptor

    def close(self, descriptor: int) -> None:
        if self.descriptors.pop(descriptor, None) is None:
            self.world.fail(f"{self.machine} closes a file twice\n{''.join(traceback.format_stack(limit=8))}")
        else:
            posix.close(descriptor)

    def open_files(self) -> list[int]:
        found = []
        for descriptor, inode in self.descriptors.items():
            with suppress(OSError):
                if os.fstat(descriptor).st_ino == inode and not self.machine.disk.holds(descriptor):
                    found.append(descriptor)
        return found

    def before_disk_call(self) -> None:
        if self.doom is not None:
            how, calls = self.doom
            self.doom = how, calls - 1
            if calls == 0:
                self.world.reach("a process ends within a turn")
                self.end(how)
        if self.ending is not None:
            raise Ended

    # -- the end

    def exit(self, status: int) -> None:
        self.end(End.EXIT if status else End.STOP)
        raise Ended

    def end(self, how: End) -> None:
        if self.ending is None:
            self.ending = how
            self.machine.network.close_all_of(self, has_power=how is not End.POWER)
            if self.world.process is not self:
                self._clean_up()

    def _clean_up(self) -> None:
        for descriptor in self.open_files():
            posix.close(descriptor)
        self.machine.ended(self.ending)

    # -- the interface of a reactor

    def seconds(self) -> float:
        return self.world.time()

    def callLater(self, delay_s: float, call, *arguments, **options) -> Timer:
        timer = Timer(self.world.time() + delay_s, partial(call, *arguments, **options))
        self.world.at(timer.when + 1e-9, self._timer_is_due, timer)
        return timer

    def _timer_is_due(self, timer: Timer) -> None:
        if timer.active():
            self.post(timer.fire)

    def callFromThread(self, call, *arguments) -> None:
        self.callLater(0, call, *arguments)

    def callInThread(self, call) -> None:
        Thread(self).run(call)

    def listenTCP(self, port: int, factory, backlog: int = 0, interface: str = "") -> Port:
        return Port(self.machine.network, self, port, factory)

    def connectTCP(self, host: str, port: int, factory, timeout: float = 30, bindAddress=None) -> Connector:
        return Connector(self.machine.network, self, (host, port), factory, timeout)

    def resolve(self, host: str):
        return succeed(host)

    def stop(self) -> None:
        self.is_stopping = True
        self.callLater(0, lambda: self.machine.service.stopService().addCallback(lambda _: self.end(End.STOP)))
