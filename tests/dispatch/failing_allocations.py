"""Fails each allocation of an action in turn, as SQLite's tests do.

Each trial runs in a forked child: all start from the same state, and compiled code may abort the process.
"""

import _testcapi
import faulthandler
import gc
import os
import re
import resource
import signal
import sys
import traceback
from collections import Counter
from collections.abc import Callable
from itertools import count, repeat

from twisted.internet.testing import StringTransport

from miniredis.data_folder.disk import Disk
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.persistence.aof_log import AofLog
from miniredis.replication.backlog import Backlog
from miniredis.replication.stream import PrimaryStream
from miniredis.server.protocol import SessionFactory

from commands.costs.cost_meter import Filled
from commands.costs.cost_table import Form

#: The outcomes of a trial, as exit statuses.
ENDED, SURVIVED, NOT_REACHED, WRONG = range(10, 14)
DEADLINE_S = 60
#: A call of Lua through lupa can crash if several allocations fail in a row.
IN_LUPA = re.compile(r"most recent call first\):\n.*sandbox\.py")


class ListDisk(Disk):
    def __init__(self) -> None:
        super().__init__()
        self.written: list[bytes] = []

    def open_append(self, path: str) -> int:
        return 0

    def write(self, descriptor: int, data: bytes) -> int:
        self.written.append(data)
        return len(data)


class Logged(Filled):
    """A server with an append-only file, a backlog and a client's connection."""

    def __init__(self, form: Form, size: int) -> None:
        super().__init__(form, size)
        engine = self.engine = self.server.engine
        self.disk = ListDisk()
        log = engine.replying.log_buffer = AofLog(engine.config, self.disk, lambda work, done: None, float)
        log.on_defect = engine.panic.begin
        log.open("log", 0)
        self.backlog = Backlog(1 << 30, 0, engine.delivery)
        engine.delivery.log_sinks += [log, self.backlog]
        engine.delivery.refresh_listening()
        self.protocol = SessionFactory(engine, lambda call: None).buildProtocol(None)
        self.protocol.makeConnection(StringTransport())


class Replica(Filled):
    def __init__(self, form: Form, size: int) -> None:
        super().__init__(form, size)
        engine = self.server.engine
        engine.role.is_replica = True
        self.stream = PrimaryStream(engine, engine.connect(ClientConnection()), 0, lambda data: None, lambda *_: None)

    def catch_up(self, log: bytes) -> None:
        self.stream.feed(log[self.stream.received :])
        while self.stream.proceed(1000):
            pass
        assert not self.stream.failure, self.stream.failure


def contents(filled: Filled) -> list[bytes]:
    questions = (b"DEBUG DIGEST", b"DBSIZE", b"FUNCTION DUMP")
    return [filled.client.call(*question.split()) for question in questions]


def each_allocation(action: Callable[[], object], check: Callable[[], None], step: int = 1, burst: int = 1) -> Counter:
    """Count the outcomes.  `burst` allocations fail in a row; `check` runs unless the server has called `end`."""
    outcomes: Counter = Counter()
    for number in count(0, step):
        reading, writing = os.pipe()
        if (child := os.fork()) == 0:
            status = WRONG
            try:
                os.dup2(writing, 2)
                status = _trial(action, check, number, burst)
            except BaseException:
                os.write(2, traceback.format_exc().encode())
            finally:
                os._exit(status)
        os.close(writing)
        with open(reading, errors="replace") as pipe:
            message = pipe.read()
        status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        if status == -signal.SIGABRT and "out of memory" in message:  # mypyc's own way to end
            status = ENDED
        if status == -signal.SIGSEGV and burst > 1 and IN_LUPA.search(message):
            status = ENDED
        if status == NOT_REACHED:
            break
        assert status in (ENDED, SURVIVED), f"allocation {number}: status {status}\n{message}"
        outcomes[status] += 1
    return outcomes


def end(reason: str) -> None:
    os._exit(ENDED)


def _trial(action: Callable[[], object], check: Callable[[], None], number: int, burst: int) -> int:
    gc.disable()
    sys.settrace(None)  # the allocations of coverage's tracer are not the server's
    faulthandler.enable(2)
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    signal.signal(signal.SIGALRM, signal.SIG_DFL)
    signal.alarm(DEADLINE_S)
    status = _run_failing(action, number, burst)
    check()
    return status


def _run_failing(action: Callable[[], object], number: int, burst: int) -> int:
    probes = repeat(None, number + 1)
    _testcapi.set_nomemory(number, number + burst)
    try:
        try:
            action()
        except Exception:  # the reactor would go on
            return SURVIVED
        for _ in probes:
            object()
    except MemoryError:
        return NOT_REACHED
    finally:
        _testcapi.remove_mem_hooks()
    return SURVIVED


class Trials:
    """A server, and a replica for each of its two logs."""

    def __init__(self, form: Form, size: int, step: int = 1, burst: int = 1) -> None:
        self.primary = Logged(form, size)
        #: Runs each action first, so that the trials do not include imports.
        self._scout = Logged(form, size)
        self._replicas = [Replica(form, size), Replica(form, size)]
        self._step, self._burst = step, burst
        self.outcomes: Counter = Counter()

    def run(self, action: Callable[[Logged], object], is_failing: bool = True) -> None:
        """Run the trials of an action, and then the action itself."""
        primary = self.primary
        action(self._scout)
        if is_failing:

            def trial() -> None:
                primary.engine.process.on_fatal = end
                action(primary)

            self.outcomes += each_allocation(trial, self._check, self._step, self._burst)
        action(primary)
        self._catch_up()

    def send(self, data: bytes, is_failing: bool = True) -> None:
        try:
            self.run(lambda logged: logged.protocol.dataReceived(data), is_failing)
        except AssertionError as problem:
            raise AssertionError(f"{data[:200]!r}: {problem}") from None

    def _catch_up(self) -> None:
        primary = self.primary
        logs = b"".join(primary.disk.written), primary.backlog.read(0, primary.backlog.end)
        for replica, log in zip(self._replicas, logs, strict=True):
            replica.server.set_wall_ms(primary.server.wall_ms())
            replica.catch_up(log)

    def _check(self) -> None:
        assert self.primary.client.call(b"INCR", b"afterwards") == b":1\r\n"
        expected = contents(self.primary)
        self._catch_up()
        for replica in self._replicas:
            assert contents(replica) == expected, "the log differs from the memory"
