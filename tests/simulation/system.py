"""Puts the simulation in the place of the operating system: its clocks, random numbers, files, threads and fork.

The calls of `os` are replaced, not the server's classes above them, so no file can escape the faults.  Each run has a
process of its own, which is why nothing is ever put back.
"""

import errno
import os
import re
import socket
import sys
from collections import deque
from contextlib import contextmanager
from random import Random, SystemRandom
from secrets import token_bytes
from types import SimpleNamespace

from miniredis import operating_system, real_time
from miniredis.app import platform, service
from miniredis.dispatch.environment import Platform
from miniredis.operating_system import free_memory
from miniredis.persistence import child
from miniredis.persistence.service import Worker
from miniredis.server import clock
from simulation.disk import BLOCK_BYTES, os_error, posix


def replace_everywhere(substitutes: dict) -> None:
    """Replace objects under each name that a module of the server has for them."""
    by_id = {id(original): substitute for original, substitute in substitutes.items()}
    for name, module in list(sys.modules.items()):
        if name.startswith("miniredis."):
            for attribute, value in list(vars(module).items()):
                if id(value) in by_id:
                    setattr(module, attribute, by_id[id(value)])


def install(world) -> None:
    chance = world.chance("system")

    def monotonic_ns() -> int:
        return int(world.now * 1e9) if world.process is None else world.process.monotonic_ns()

    def wall_us() -> int:
        return world.latest_ms * 1000 if world.process is None else world.process.wall_us

    replace_everywhere(
        {
            clock.monotonic_ns: monotonic_ns,
            service._read_wall_us: wall_us,
            SystemRandom: lambda: Random(chance.getrandbits(64)),
            token_bytes: chance.randbytes,
            Worker: lambda name: Thread(world.process),
            child.start_child: lambda work, now_s, kept=-1: Child(world.process, work, now_s),
            operating_system.boot_id: lambda: b"boot-%d" % world.process.machine.boots,
            operating_system.enlarge_pipe: lambda descriptor, size: None,
            operating_system.stolen_ns: list,
            platform.describe_platform: Platform,  # real paths and CPU times would change the length of INFO
            platform.queued_reader: lambda: int,
            free_memory.available_bytes: lambda: 8 << 30,
        }
    )
    real_time.clock.monotonic_ns = monotonic_ns
    real_time.clock.thread_time_ns = lambda: int((world.process.cpu_s + world.process.spent_s) * 1e9)
    real_time.clock.time_ns = lambda: wall_us() * 1000
    real_time.clock.sleep = lambda seconds: world.process.spend(seconds)
    socket.gethostname = lambda: world.process.machine.name
    os.urandom = chance.randbytes
    for name in vars(SystemCalls):
        if not name.startswith("_") and hasattr(os, name):
            setattr(os, name, _routed(world, name))
    os._exit = lambda status: world.process.exit(status)


def _routed(world, name: str):
    real = getattr(posix, name)

    def call(*arguments, **options):
        if world.process is None or options.get("dir_fd") is not None:
            return real(*arguments, **options)
        return getattr(world.process.system, name)(*arguments, **options)

    return call


class SystemCalls:
    """The functions of `os` for one process."""

    def __init__(self, process) -> None:
        self._process, self._disk = process, process.machine.disk
        #: The files that are open for appending.  As on Linux, only a sync of that descriptor must report a failure.
        self._paths: dict[int, str] = {}
        self._is_segment: dict[int, bool] = {}
        #: The files that it has created under a temporary name.
        self.temporary_paths: dict[str, None] = {}

    @contextmanager
    def _reported(self, kind: str, descriptor: int, data=b""):
        """Tell duties.py the outcome of a call."""
        checker, path = self._process.machine.checker, self._paths.get(descriptor, "")
        try:
            yield
        except OSError:
            if checker is not None:
                checker.duties.note_failure(kind, path, bytes(data))
            raise
        if checker is not None and kind == "write":
            checker.duties.note_write(path)

    def _begin(self, kind: str) -> None:
        process = self._process
        if not process.world.is_observing:
            process.before_disk_call()
            if self._disk.fails(kind):
                self._disk.failures += 1
                self._disk.refused_s = process.world.now
                process.world.counts[f"failed {kind}"] += 1
                raise os_error(errno.EMFILE if kind == "open" else errno.EIO)

    def _touch(self, file: int | str) -> None:
        os.utime(file, ns=(self._process.wall_us * 1000,) * 2)

    def _change_names(self, call, *paths) -> None:
        self._begin("rename")
        call(*paths)
        self._disk.note_names(*dict.fromkeys(os.path.dirname(os.path.abspath(path)) for path in paths))

    def getpid(self) -> int:
        return self._process.pid

    def open(self, path, flags: int, mode: int = 0o777) -> int:
        self._begin("open")
        is_new = flags & os.O_CREAT and not os.path.exists(path)
        descriptor = self._process.own(posix.open(path, flags, mode))
        self._paths[descriptor] = os.path.abspath(path) if flags & os.O_APPEND else ""
        self._is_segment[descriptor] = ".seg.aof" in os.fsdecode(path)
        if is_new and re.search(r"^temp-|\.tmp$", os.path.basename(path)):
            self.temporary_paths[os.path.abspath(path)] = None
        if is_new:
            self._disk.note_names(os.path.dirname(os.path.abspath(path)))
        if is_new or flags & os.O_TRUNC:
            self._disk.note_size(descriptor)
            self._touch(descriptor)
        return descriptor

    def close(self, descriptor: int) -> None:
        self._paths.pop(descriptor, None)
        self._process.close(descriptor)

    def pipe(self) -> tuple[int, int]:
        """A file, since the child writes everything before its parent reads."""
        self._begin("open")
        path = os.path.join(self._process.world.folder, "pipe")
        ends = [self._process.own(posix.open(path, flags | os.O_CREAT)) for flags in (os.O_RDONLY, os.O_WRONLY)]
        posix.unlink(path)
        return ends[0], ends[1]

    def write(self, descriptor: int, data) -> int:
        if descriptor == sys.stderr.fileno():
            return len(data)
        if self._disk.is_mounted(descriptor):
            self._begin("mounted")
            return posix.write(descriptor, data)
        with self._reported("write", descriptor, data):
            return self._write(descriptor, data)

    def _write(self, descriptor: int, data) -> int:
        self._begin("write")
        room = self._disk.free_bytes()
        if room < len(data):
            data = data[: room + -os.fstat(descriptor).st_size % BLOCK_BYTES]
            if not data:
                self._process.world.counts["full disk"] += 1
                self._disk.refused_s = self._process.world.now
                raise os_error(errno.ENOSPC)
        elif "write" in self._disk.failing and self._disk.chance.random() < 0.5:
            data = data[: len(data) // 2 + 1]
        self._disk.written += len(data)
        written = posix.write(descriptor, data)
        self._touch(descriptor)
        return written

    def read(self, descriptor: int, size: int) -> bytes:
        self._begin("read")
        return posix.read(descriptor, size)

    def pread(self, descriptor: int, size: int, offset: int) -> bytes:
        self._begin("read")
        process, data = self._process, posix.pread(descriptor, size, offset)
        if self._is_segment.get(descriptor) and not process.world.is_observing:
            self._disk.read_bytes += len(data)
            self._disk.blocking_reads += not process.is_in_thread
            process.spend(0 if process.is_in_thread or self._disk.shows_cache else self._disk.delay_s)
        return data

    def preadv(self, descriptor: int, buffers, offset: int, flags: int = 0) -> int:
        if flags and not self._disk.shows_cache:
            raise os_error(errno.EOPNOTSUPP)
        if flags and self._disk.chance.random() >= self._disk.cached_share:
            raise os_error(errno.EAGAIN)
        self._begin("read")
        size = posix.preadv(descriptor, buffers, offset)
        self._disk.read_bytes += size if self._is_segment.get(descriptor) else 0
        return size

    def fsync(self, descriptor: int) -> None:
        with self._reported("sync", descriptor):
            self._begin("sync")
        if not self._process.is_in_thread:
            self._process.spend(self._disk.delay_s)
        self._disk.note_sync(descriptor)

    fdatasync = fsync

    def truncate(self, file: int | str, size: int) -> None:
        self._begin("write")
        posix.truncate(file, size)
        self._disk.note_size(file)
        self._touch(file)

    ftruncate = truncate

    def posix_fallocate(self, descriptor: int, offset: int, size: int) -> None:
        growth = offset + size - os.fstat(descriptor).st_size
        if growth > self._disk.free_bytes():
            self._disk.refused_s = self._process.world.now
            raise os_error(errno.ENOSPC)
        if growth > 0:
            self.truncate(descriptor, offset + size)

    def statvfs(self, path) -> SimpleNamespace:
        free = self._disk.free_bytes()
        return SimpleNamespace(f_frsize=1, f_bsize=1, f_blocks=self._disk.capacity, f_bfree=free, f_bavail=free)

    def listdir(self, path=".") -> list:
        self._begin("open")
        return sorted(posix.listdir(path))

    def replace(self, old, new) -> None:
        if self._disk.is_mounted(new):
            raise os_error(errno.EBUSY)
        self._change_names(posix.replace, old, new)
        if str(new).endswith((".manifest", ".spare")):
            self._disk.manifests += str(new).endswith(".manifest")
            self._disk.written -= os.stat(new).st_size

    rename = replace

    def link(self, old, new) -> None:
        self._change_names(posix.link, old, new)

    def unlink(self, path) -> None:
        self._change_names(posix.unlink, path)

    remove = unlink

    def mkdir(self, path, mode: int = 0o777) -> None:
        self._change_names(lambda path: posix.mkdir(path, mode), path)

    def rmdir(self, path, dir_fd: None = None) -> None:
        self._change_names(posix.rmdir, path)


class Thread:
    """Runs its functions in order, each at once but after a delay of the disk."""

    def __init__(self, process) -> None:
        self._process = process
        self._queue: deque = deque()

    def run(self, work) -> None:
        self._queue.append(work)
        if len(self._queue) == 1:
            self._plan()

    def run_within(self, seconds: float, work, on_late) -> bool:
        delay_s = self._delay_s()
        is_in_time = not self._queue and delay_s <= seconds
        self._process.spend(delay_s if is_in_time else seconds)
        if is_in_time:
            self._process.in_thread(work)
        else:
            self.run(lambda: (work(), on_late()))
        return is_in_time

    def _delay_s(self) -> float:
        disk = self._process.machine.disk
        return disk.delay_s * disk.chance.uniform(0.1, 1.9)

    def _plan(self) -> None:
        self._process.callLater(self._delay_s(), self._step)

    def _step(self) -> None:
        if self._queue:
            self._process.in_thread(self._queue[0])
            self._queue.popleft()
        if self._queue:
            self._plan()

    def stop(self) -> None:
        while self._queue:
            self._process.in_thread(self._queue.popleft())


class Child(child.Child):
    """A forked child that does its work at once, and is found to have ended some time later."""

    def __init__(self, process, work, now_s: float) -> None:
        if process.machine.refuses_forks:
            raise os_error(errno.ENOMEM)
        disk, parent = process.machine.disk, process.pid
        super().__init__(process.machine.new_pid(), -1, now_s, child.Progress())
        self._world = process.world
        self._end = process.world.now + 30 * disk.delay_s * disk.chance.random()
        process.world.counts["forks"] += 1
        process.pid, inherited = self.pid, set(process.descriptors)
        try:
            process.in_thread(lambda: work(self.progress))
        except Exception as problem:
            self.message = f"{type(problem).__name__}: {problem}"
        process.pid = parent
        for descriptor in process.descriptors.keys() - inherited:
            process.close(descriptor)

    def poll(self) -> bool | None:
        return None if self._world.now < self._end else self.wait()

    def wait(self) -> bool:
        return not self.message

    def kill(self) -> None:
        self.message = "terminated by signal 9"
