"""One process that uses the folder: `actor ROOT SEED NUMBER`, or `actor ROOT SEED sweep FAULT KIND`.

It ends with status 0 or by its own kill.  What has gone wrong, also in a forked child, is in the file `failures`.
"""

import faulthandler
import itertools
import logging
import os
import signal
import sys
import threading
import time
import traceback
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from importlib import import_module
from pathlib import Path
from random import Random

import redis

import miniredis
from embedded.interleavings.plan import Plan
from embedded.interleavings.steps import Steps
from embedded.processes import eventually, thread_count

PATIENCE_S = 200
#: About the number of steps of an `open` that restarts the server, of a `close`, and of a server's start.
STEPS = {"open": 260, "close": 70, "server": 45}
#: Imported first, since a child cannot import a module that another thread was importing at the fork.
MODULES = ("miniredis.embedded.database", "encodings.idna")


class Actor:
    def __init__(self, plan: Plan, name: str, pauses: float) -> None:
        self.plan, self.name = plan, name
        self.calls_fork_handlers = True
        self._import_miniredis()
        self.steps = Steps(Random(f"{plan.seed} {name}"), pauses)
        self.held: list[miniredis.Database] = []
        self.in_memory: list[miniredis.Database] = []
        self.together = threading.Barrier(plan.threads)
        self.numbers = itertools.count(1)
        #: The children that end by themselves.  Idle ones end after this process.
        self.children: list[int] = []

    def _import_miniredis(self) -> None:
        """A real fork in C can hang the interpreter itself, so this one only leaves out the handlers of miniredis."""
        register = os.register_at_fork

        def optional(handler: Callable[[], object]) -> None:
            if self.calls_fork_handlers:
                handler()

        def register_optional(**handlers: Callable[[], object]) -> None:
            is_ours = sys._getframe(1).f_globals["__name__"].startswith("miniredis.")
            register(**{when: partial(optional, each) if is_ours else each for when, each in handlers.items()})

        os.register_at_fork = register_optional
        for name in MODULES:
            import_module(name)
        sys.modules["miniredis.embedded.launch"].SERVER_MODULE = "embedded.interleavings.server"
        logging.getLogger("miniredis").addHandler(logging.NullHandler())

    def report(self, work: Callable[[], object]) -> None:
        try:
            work()
        except BaseException:
            self.together.abort()
            self.plan.note("failures", f"actor {self.name}, process {os.getpid()}: {traceback.format_exc()}")

    # -- operations

    def open(self, kind: str, random: Random) -> miniredis.Database | None:
        keywords = {**self.plan.keywords(), "linger": random.choice([None, self.plan.linger])}
        if kind == "keyword":
            keywords["hz"] = random.choice([20, 30])
        elif kind == "override":
            number = next(self.numbers) * 10 + int(self.name)
            keywords |= {**self.plan.settings(number), "override": True}
        try:
            db = miniredis.open(self.plan.folder, **keywords)
        except miniredis.OpenError as problem:
            if kind == "plain" or not problem.cause.startswith("it is already open"):
                raise
            return None
        self.held.append(db)
        self.plan.note("opens", kind)
        return db

    def use(self, db: miniredis.Database, by_url: bool = False) -> None:
        """A command may fail when the server restarts, but not every time."""
        for attempts_left in reversed(range(20)):
            try:
                with redis.from_url(db.tcp_url, socket_timeout=None) if by_url else db.client() as client:
                    self.plan.write(client, f"{os.getpid()}:{next(self.numbers)}")
                    self.plan.check(client)
                    return
            except redis.ConnectionError:
                if not attempts_left:
                    raise

    def open_memory(self) -> miniredis.Database:
        return miniredis.open(":memory:")

    def count(self, db: miniredis.Database, expected: int) -> None:
        """No fault ends a server of `:memory:` once it is ready, so it must have all writes."""
        with db.client() as client:
            assert client.incr(f"count:{os.getpid()}") == expected

    def close(self, db: miniredis.Database) -> None:
        with suppress(ValueError):
            self.held.remove(db)
        try:
            db.close()
        except KeyboardInterrupt as interruption:
            closing = interruption.__traceback__.tb_next
            if closing.tb_lineno == closing.tb_frame.f_code.co_firstlineno:  # it came before the first instruction
                db.close()
            raise
        except OSError as problem:
            if "was killed" not in str(problem) or not any("server" in each for each in self.plan.notes("faults")):
                raise

    def run_thread(self, number: int) -> None:
        """Only the main thread, number 0, gets signals.  So it also arms the other faults."""
        random, own = Random(f"{self.plan.seed} {self.name} {number}"), []

        def attempt(name: str, operation: Callable[[], object]) -> object:
            if number or not self.plan.faults or random.random() < 0.3:
                return operation()
            fault = random.choice(self.plan.faults)
            step = random.randrange(STEPS["server" if fault == "kill next server" else name])
            return self.with_fault(fault, step, operation)[0]

        choices = Random(f"{self.plan.seed} {self.name}") if self.plan.threads_meet else random
        if memory := self.plan.uses_memory and number < 2 and attempt("open", self.open_memory):
            self.in_memory.append(memory)
        for turn in range(self.plan.rounds):
            if memory:
                self.count(memory, turn + 1)
            if self.plan.threads_meet:
                with suppress(threading.BrokenBarrierError):
                    self.together.wait()
            if len(own) < 2 and (db := attempt("open", partial(self.open, choices.choice(self.plan.opens), choices))):
                own.append(db)
            for db in own:
                self.use(db, by_url=random.random() < 0.5)
            while own and (self.plan.threads_meet or random.random() < 0.6):
                attempt("close", partial(self.close, own.pop(random.randrange(len(own)))))
        for db in own:
            self.close(db)
        if memory:
            self.in_memory.remove(memory)
            attempt("close", partial(self.close, memory))

    def run(self) -> None:
        threads = [
            threading.Thread(target=self.report, args=[partial(self.run_thread, number)])
            for number in range(1, self.plan.threads)
        ]
        for thread in threads:
            thread.start()
        self.report(partial(self.run_thread, 0))
        for thread in threads:
            thread.join()
        if not self.plan.notes("failures"):
            self.check_released()

    def sweep(self, fault: str, kind: str) -> None:
        """Let the fault happen at each step in turn of an `open` of this kind, of reading its URL, and of its close."""
        random, first = Random(0), None
        if kind == "override":
            self.use(first := self.open("plain", random))

        def open_and_close() -> None:
            if db := self.open(kind, random):
                try:
                    assert db.tcp_url
                finally:
                    self.close(db)

        for step in itertools.count():
            has_happened = self.with_fault(fault, step, open_and_close)[1]
            self.end_children()
            if first is not None:
                self.use(first)
            else:
                self.check_released()
            if not has_happened:
                break
        if first is not None:
            self.close(first)

    def check_released(self) -> None:
        """The process that has closed everything keeps no lock and no thread, whatever was interrupted."""

        def is_released() -> bool:
            files = []
            for name in os.listdir("/proc/self/fd"):
                with suppress(OSError):
                    files.append(os.readlink(f"/proc/self/fd/{name}"))
            return thread_count() == 1 and not any(str(self.plan.root) in file for file in files)

        eventually(is_released)

    # -- faults

    def with_fault(self, fault: str, step: int, operation: Callable[[], object]) -> tuple[object, bool]:
        """Return the result, which is None after an interruption, and whether the operation had that step."""
        if fault == "kill next server":
            (self.plan.root / f"doom.{self.name}").write_text(str(step))
            os.replace(self.plan.root / f"doom.{self.name}", self.plan.root / "doom")
            before = len(self.plan.notes("faults"))
            return operation(), len(self.plan.notes("faults")) > before
        result = None
        self.steps.arm(step, partial(self.cause, fault, step))
        try:
            result = operation()
        except KeyboardInterrupt:
            assert fault == "interrupt"
        finally:
            has_happened = self.steps.disarm()
        return result, has_happened

    def cause(self, fault: str, step: int) -> None:
        self.plan.note("faults", f"{fault} at step {step}")
        if fault == "interrupt":
            self.steps.interrupt()
        elif fault == "kill process":
            os.kill(os.getpid(), signal.SIGKILL)
        elif fault == "kill server":
            for pid in self.plan.servers():
                with suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
        else:
            # Another thread forks while this one is at its step.
            is_idle = step % 3 == 0 and self.name != "0"
            forking = threading.Thread(target=self.fork, args=[fault == "fork", is_idle], daemon=False)
            forking.start()
            forking.join(1)

    def fork(self, calls_handlers: bool, is_idle: bool) -> None:
        """An idle child only keeps what it has inherited.  Any other uses the inherited handles, and one of its own."""
        parent, self.calls_fork_handlers = os.getpid(), calls_handlers
        if child := os.fork():
            self.calls_fork_handlers = True
            self.children += [] if is_idle else [child]
            return
        self.steps.disarm()
        signal.signal(signal.SIGALRM, lambda *_: (faulthandler.dump_traceback(), self.fail("a child hangs")))
        signal.alarm(PATIENCE_S)
        while is_idle and os.getppid() == parent:
            time.sleep(0.02)
        if not is_idle:
            self.report(self.use_all)
        os._exit(0)

    def use_all(self) -> None:
        self.open("plain", Random(0))
        for db in list(self.held):
            self.use(db)
            self.close(db)
        for db in self.in_memory:
            self.count(db, 1)
            self.close(db)

    def end_children(self) -> None:
        while self.children:
            os.waitpid(self.children.pop(), 0)

    def fail(self, text: str) -> None:
        self.plan.note("failures", text)
        os._exit(1)


if __name__ == "__main__":
    faulthandler.register(signal.SIGUSR1)
    root, seed, name, *sweep = sys.argv[1:]
    actor = Actor(Plan(Path(root), int(seed)), "0" if sweep else name, pauses=0 if sweep else 0.03)
    actor.report(partial(actor.sweep, *sweep) if sweep else actor.run)
