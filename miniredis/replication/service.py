"""Replication in a real process: a forked child creates snapshots, and files store received ones.

The child writes to a pipe or to a file.  Files for received snapshots are unlinked as soon as they are open, files for
sending when they are complete.  So no file remains, unless a child is killed together with its server.
"""

from __future__ import annotations

import errno
import itertools
import os
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final, Protocol

from miniredis import REDIS_VERSION, operating_system
from miniredis.dispatch.executor import Engine
from miniredis.keyspace.keyspace import Keyspace
from miniredis.keyspace.snapshot import SnapshotWriter
from miniredis.replication.info import provide_info
from miniredis.replication.interfaces import Snapshot, SnapshotRequest, SnapshotSource, SnapshotState, Storage, Store
from miniredis.replication.link import TcpNetwork
from miniredis.replication.replication import ServerReplication

PIPE_BYTES: Final = 1 << 20
#: If less memory is available, no new data is loaded beside the old.
MIN_BYTES: Final = 64 << 20


class Child(Protocol):
    """The interface of a forked child; persistence uses the same."""

    pid: int
    message: str

    def poll(self) -> bool | None: ...

    def kill(self) -> None: ...


#: Runs (work, time in seconds, descriptor) in a forked child, which keeps only this descriptor (-1: none).  May raise
#: OSError.
StartChild = Callable[[Callable[[], None], int, int], Child]
#: Whether there is enough memory to fork a process of this size in bytes.
MayFork = Callable[[int], bool]


class ForkedSource(SnapshotSource):
    """Creates snapshots of an engine's data in forked children."""

    def __init__(self, engine: Engine, start_child: StartChild, may_fork: MayFork) -> None:
        self.engine = engine
        self.start_child = start_child
        self.may_fork = may_fork

    def begin(self, request: SnapshotRequest) -> Snapshot:
        if not self.may_fork(self.engine.platform.rss_bytes()):
            raise OSError(errno.ENOMEM, "not enough memory for a child process")
        return StreamedSnapshot(self, request) if request.is_streamed else FiledSnapshot(self, request)

    def write_to(self, descriptor: int, request: SnapshotRequest) -> None:
        """Write the whole snapshot; runs in the child."""
        engine = self.engine
        keyspace = engine.keyspace if request.has_keys else Keyspace(0, engine.keyspace.random)
        # A streamed snapshot is not compressed: over a socket this costs more time than it saves.
        compress = engine.config.flag("rdbcompression") and not request.is_streamed
        writer = SnapshotWriter(keyspace, compress, engine.config.flag("rdbchecksum"), request.version)
        aux = [
            (b"redis-ver", REDIS_VERSION.encode()),
            (b"redis-bits", b"64"),
            (b"ctime", b"%d" % (engine.keyspace.now_ms // 1000)),
            (b"used-mem", b"0"),
        ]
        libraries = engine.functions if request.has_functions else None
        functions = libraries.dump_libraries() if libraries is not None else []
        writer.begin(aux + request.aux + [(b"aof-base", b"0")], functions)
        while chunk := writer.step():
            view = memoryview(chunk)
            while view:
                view = view[os.write(descriptor, view) :]


class StreamedSnapshot(Snapshot):
    """A snapshot that is read from a pipe while a child creates it."""

    def __init__(self, source: ForkedSource, request: SnapshotRequest) -> None:
        reading, writing = os.pipe()
        try:
            operating_system.enlarge_pipe(reading, PIPE_BYTES)
            operating_system.never_block(reading)
            now_s = source.engine.keyspace.now_ms // 1000
            self.child: Child | None = source.start_child(lambda: source.write_to(writing, request), now_s, writing)
        except OSError:
            os.close(reading)
            raise
        finally:
            os.close(writing)
        self._pipe = reading
        self._is_read = False
        self._state = SnapshotState.RUNNING

    def read(self, offset: int, most: int) -> bytes:
        if self._is_read:
            return b""
        try:
            data = os.read(self._pipe, most)
        except BlockingIOError:
            return b""
        self._is_read = not data
        return data

    def poll(self) -> SnapshotState:
        child = self.child
        if child is not None and self._is_read:
            done = child.poll()
            if done is not None:
                self.child = None
                self.message = child.message
                self._state = SnapshotState.READY if done else SnapshotState.FAILED
        return self._state

    def close(self) -> None:
        if self.child is not None:
            self.child.kill()
            self.child = None
        if self._pipe >= 0:
            os.close(self._pipe)
            self._pipe = -1


class FiledSnapshot(Snapshot):
    """A snapshot that a child writes to a file in `dir`; each replica then receives it at its own speed."""

    def __init__(self, source: ForkedSource, request: SnapshotRequest) -> None:
        self.folder = source.engine.config.string("dir")
        now_s = source.engine.keyspace.now_ms // 1000

        def work() -> None:
            descriptor = operating_system.open_file(self.path(os.getpid()), os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
            source.write_to(descriptor, request)

        self.child: Child | None = source.start_child(work, now_s, -1)
        self._descriptor = -1
        self._state = SnapshotState.RUNNING

    def path(self, pid: int) -> str:
        return os.path.join(self.folder, f"temp-sync-{pid}.rdb")

    def poll(self) -> SnapshotState:
        child = self.child
        if child is not None:
            done = child.poll()
            if done is not None:
                self.child = None
                self._state = self._open(child.pid) if done else SnapshotState.FAILED
                self.message = self.message or child.message
                with suppress(OSError):
                    os.unlink(self.path(child.pid))
        return self._state

    def _open(self, pid: int) -> SnapshotState:
        try:
            self._descriptor = operating_system.open_file(self.path(pid), os.O_RDONLY)
            self.size = os.fstat(self._descriptor).st_size
        except OSError as problem:
            self.message = problem.strerror or str(problem)
            return SnapshotState.FAILED
        return SnapshotState.READY

    def read(self, offset: int, most: int) -> bytes:
        return operating_system.read_at(self._descriptor, most, offset)

    def close(self) -> None:
        child = self.child
        if child is not None:
            self.child = None
            child.kill()
            with suppress(OSError):
                os.unlink(self.path(child.pid))
        if self._descriptor >= 0:
            os.close(self._descriptor)
            self._descriptor = -1


class FileStore(Store):
    """A file that has no name, so that it disappears when it is closed."""

    def __init__(self, path: str) -> None:
        self._descriptor = operating_system.open_temporary(path)
        self._position = 0

    def write(self, data: bytes) -> None:
        view = memoryview(data)
        while view:
            view = view[os.write(self._descriptor, view) :]

    def read(self, most: int) -> bytes:
        data = operating_system.read_at(self._descriptor, most, self._position)
        self._position += len(data)
        return data

    def rewind(self) -> None:
        self._position = 0

    def close(self) -> None:
        if self._descriptor >= 0:
            os.close(self._descriptor)
            self._descriptor = -1


def _not_known() -> int:
    return -1


class FileStorage(Storage):
    def __init__(self, engine: Engine, available_bytes: Callable[[], int] = _not_known) -> None:
        self.engine = engine
        self.available_bytes = available_bytes
        self._numbers = itertools.count()

    def open(self) -> Store:
        name = f"temp-{os.getpid()}-{next(self._numbers)}.received.rdb"
        return FileStore(os.path.join(self.engine.config.string("dir"), name))

    def is_memory_short(self) -> bool:
        return 0 <= self.available_bytes() < MIN_BYTES


class ReplicationService:
    """Starts and stops the replication of one server."""

    def __init__(
        self,
        engine: Engine,
        reactor: Any,
        start_child: StartChild,
        may_fork: MayFork,
        available_bytes: Callable[[], int] = _not_known,
    ) -> None:
        self.source = ForkedSource(engine, start_child, may_fork)
        self.network = TcpNetwork(engine, reactor)
        self.replication = ServerReplication(engine, self.network, self.source, FileStorage(engine, available_bytes))
        provide_info(self.replication)

    def tick(self) -> None:
        self.replication.tick()

    def prepare(self) -> None:
        """Set the configured role, before data is loaded."""
        self.replication.prepare()

    def start(self) -> None:
        """Connect to the primary, after data was loaded."""
        self.replication.begin()

    def stop(self) -> None:
        self.replication.stop()
