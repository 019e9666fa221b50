"""A server in memory with files in a temporary directory, a disk that can fail, and a thread that tests run."""

import os
import re
import shlex
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from random import Random

from machines.engines import build_engine_quickly
from miniredis.config.config import Config
from miniredis.config.reader import read_lines
from miniredis.data_folder.disk import Disk
from miniredis.dispatch.forkless import POLL_S
from miniredis.dispatch.gates import GATE_LOADING, GATE_SNAPSHOT
from miniredis.persistence.checks import check_aof
from miniredis.persistence.info import provide_info
from miniredis.persistence.persistence import Persistence
from miniredis.testing.memory import MemoryClient, MemoryServer


class FaultyDisk(Disk):
    """Counts operations; those that `fails` selects raise ENOSPC.

    Every other failing write fails as on a real disk: half of the data is written, the next write raises the error.
    """

    def __init__(self) -> None:
        self._owes_error = False
        self.operations = 0
        self.fails: Callable[[int, str], bool] = lambda number, name: False
        self.log: list[str] = []

    def _count(self, name: str) -> None:
        self.operations += 1
        self.log.append(name)
        if self.fails(self.operations, name):
            raise OSError(28, "No space left on device")

    def open_append(self, path: str) -> int:
        self._count("open")
        return super().open_append(path)

    def open_new(self, path: str) -> int:
        self._count("open")
        return super().open_new(path)

    def write(self, descriptor: int, data: bytes) -> int:
        if self._owes_error:
            self._owes_error = False
            raise OSError(28, "No space left on device")
        try:
            self._count("write")
        except OSError:
            if len(data) > 1 and self.log.count("write") % 2:
                self._owes_error = True
                return os.write(descriptor, data[: len(data) // 2])
            raise
        return super().write(descriptor, data)

    def sync(self, descriptor: int) -> None:
        self._count("sync")
        super().sync(descriptor)

    def truncate(self, path: str, size: int) -> None:
        self._count("truncate")
        super().truncate(path, size)

    def rename(self, old: str, new: str) -> None:
        self._count("rename")
        super().rename(old, new)

    def unlink(self, path: str) -> None:
        self._count("unlink")
        super().unlink(path)

    def sync_folder(self, path: str) -> None:
        self._count("sync folder")
        super().sync_folder(path)


class Crash(BaseException):
    """The process ends here, as by kill -9."""


class CrashingDisk(FaultyDisk):
    """The process ends at operation number `last`: before the operation, or in the middle of a write."""

    def __init__(self, last: int) -> None:
        super().__init__()
        self.last = last
        self._locked: set[int] = set()

    def open_locked(self, path: str) -> int:
        descriptor = super().open_locked(path)
        self._locked.add(descriptor)
        return descriptor

    def close(self, descriptor: int) -> None:
        self._locked.discard(descriptor)
        super().close(descriptor)

    def close_all(self) -> None:
        """End the locks of temporary files, as the end of the process does."""
        for descriptor in list(self._locked):
            self.close(descriptor)

    def _count(self, name: str) -> None:
        self.operations += 1
        if self.operations >= self.last:
            raise Crash

    def sync(self, descriptor: int) -> None:
        self._count("sync")  # the system survives the process and keeps written data

    def sync_folder(self, path: str) -> None:
        self._count("sync folder")

    def write(self, descriptor: int, data: bytes) -> int:
        try:
            return super().write(descriptor, data)
        except Crash:
            if self.last % 2:
                os.write(descriptor, data[: len(data) // 2])
            raise


def only_the(failing: int) -> Callable[[int, str], bool]:
    """Selects only the operation with this number to fail."""
    return lambda number, name: number == failing


def follow_remedy(refusal: object, effect: str = "") -> None:
    """Run the first command of a refusal to start whose sentence has these words."""
    (program, *words) = shlex.split(re.search(rf"`([^`]+)` (?:(?!\. )[^`])*{effect}", str(refusal))[1])
    if program == "miniredis-check-aof":
        assert check_aof.run(words, print) == 0
    else:
        subprocess.run([program, *words], check=True)


class DiskServer(MemoryServer):
    """A server with persistence.  Work for the thread waits in `threads` until `run_threads`."""

    def __init__(self, folder: Path, disk: Disk | None = None, **options: str) -> None:
        config = Config()
        usual = {"dir": str(folder), "save": "", "appendonly": "no", "enable-debug-command": "yes"}
        for name, value in (usual | options).items():
            if value is None:  # the server's own default
                continue
            if name.startswith("json_"):  # a module's directive, which exists only once there is an engine
                config.load(read_lines(f"{name.replace('_', '-')} {value}".encode()))
            else:
                config.assign(name.replace("_", "-"), value.encode())
        super().__init__(config, build=build_engine_quickly)
        self.set_wall_ms(time.time_ns() // 1_000_000)
        self.folder = folder
        self.disk = disk or Disk()
        self.threads: list[tuple[Callable[[], None], Callable[[OSError | None], None]]] = []
        self.keeps_threads = False
        self.fatal = ""
        self.persistence = Persistence(self.engine, self.disk, self._in_thread)
        provide_info(self.persistence)
        self.persistence.live.on_fatal = self._ended

    def _ended(self, reason: str) -> None:
        self.fatal = reason

    def _in_thread(self, work: Callable[[], None], done: Callable[[OSError | None], None]) -> None:
        self.threads.append((work, done))
        if not self.keeps_threads:
            self.run_threads()

    def run_threads(self) -> None:
        while self.threads:
            self._run_thread()
        self.run_woken()

    def _run_thread(self) -> None:
        work, done = self.threads.pop(0)
        try:
            work()
        except OSError as problem:
            done(problem)
        else:
            done(None)

    def stepwise(self) -> DiskServer:
        """From now on threads and jobs go on only in `step`, and threads read the values on disk."""
        self.keeps_threads = self.engine.storage.has_readers = True
        self.engine.storage.in_reader = self._in_thread
        self.engine.scheduler.budget_ns = 0
        call_later = self.engine.time.call_later
        self.engine.time.call_later = lambda delay_s, call: call_later(max(delay_s, POLL_S), call)
        return self

    def step(self, random: Random) -> None:
        if self.threads and random.random() < 0.7:
            self._run_thread()
        else:
            self.advance(POLL_S)
        self.run_woken()
        self.persistence.check_invariants()

    def checkpoint(self) -> None:
        """Write a checkpoint now, and the merges that are due after it."""
        self.persistence.rewriter.is_scheduled = True
        self.persistence.rewriter.finish_checkpoints()
        self.persistence.checkpoints.is_closing = False

    def load(self) -> DiskServer:
        """Load all files; raise LoadError as the loader does."""
        loading = self.persistence.startup.plan_load()
        self.engine.admission.gates |= GATE_LOADING
        try:
            while not loading.step():
                pass
        finally:
            self.engine.admission.gates &= ~GATE_LOADING
        self.persistence.startup.finish_load()
        return self

    def poll(self, seconds: float = 0.1) -> None:
        """Advance the clock and run the periodic work."""
        self.advance(seconds)
        self.persistence.poll()
        self.run_woken()
        self.persistence.check_invariants()

    def wait_for_child(self) -> None:
        deadline = time.monotonic() + 20
        while self.persistence.has_child():
            assert time.monotonic() < deadline
            if self.engine.admission.gates & GATE_SNAPSHOT:
                self.advance(POLL_S)
            else:
                time.sleep(0.002)
            self.persistence.poll()

    def finish(self, command: str) -> None:
        """Run a command, and the child that it starts."""
        self.client().run(command)
        self.wait_for_child()

    def poll_and_wait(self, seconds: float = 0.1) -> None:
        """Run the periodic work, and the child that it starts."""
        self.poll(seconds)
        self.wait_for_child()

    def client(self) -> DiskClient:
        return DiskClient(self)

    def digest(self) -> bytes:
        return self.connect().call(b"DEBUG", b"DIGEST")

    def said(self, text: str) -> bool:
        return any(text in line for _, line in self.logged)


#: The fixture `start`.
type Start = Callable[..., DiskServer]


class DiskClient(MemoryClient):
    def run(self, text: str) -> bytes:
        return self.call(*text.encode().split())

    def run_all(self, *lines: str) -> bytes:
        """The last reply."""
        return [self.run(line) for line in lines][-1]


FILL = [
    "SET string value",
    "SET number 12",
    "SET expiring x PX 100000",
    "RPUSH list a b c 1 2 3",
    "SADD set a b 1",
    "SADD integers 1 2 3",
    "ZADD scores 1 a 2.5 b",
    "HSET hash f v g 12",
    "SELECT 3",
    "SET elsewhere 1",
]


def fill(server: DiskServer) -> None:
    client = server.client()
    for line in FILL:
        assert not client.run(line).startswith(b"-"), line
