"""Replication in a real process: a child or the server itself creates snapshots, and files store received ones.

A child writes to a pipe or to a file.  Files for received snapshots are unlinked as soon as they are open, files for
sending when they are complete.  So no file remains, unless the server is killed while one is written.
"""

import errno
import itertools
import os
import re
from collections.abc import Callable
from contextlib import suppress
from operator import call
from typing import Any, Final, Protocol

from twisted.application.service import Service

from miniredis import REDIS_VERSION, operating_system
from miniredis.config.config import Config
from miniredis.data_folder.disk import Disk
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.forkless import ForklessSnapshot, forkless_snapshots
from miniredis.dispatch.hooks import ScriptHooks
from miniredis.formats.aof import RELEASE_FIELD
from miniredis.keyspace.keyspace import Keyspace
from miniredis.keyspace.snapshot import SnapshotWriter
from miniredis.keyspace.snapshot_forms import RdbForm
from miniredis.replication.info import provide_info
from miniredis.replication.interfaces import Snapshot, SnapshotRequest, SnapshotSource, SnapshotState, Storage, Store
from miniredis.replication.link import TcpNetwork
from miniredis.replication.logins import Logins
from miniredis.replication.replication import ServerReplication

PIPE_BYTES: Final = 1 << 20
#: If less memory is available, no new data is loaded beside the old.
MIN_BYTES: Final = 64 << 20
#: A snapshot without a fork fails if writes wait for it while its replicas have accepted nothing for this long.
PATIENCE_NS: Final = 5_000_000_000


class Child(Protocol):
    """The interface of a forked child, or of what writes a file without a fork; persistence uses the same."""

    label: str
    message: str

    def poll(self) -> bool | None: ...

    def kill(self) -> None: ...


#: Runs (work, time in seconds, descriptor) in a forked child, which keeps only this descriptor (-1: none).  May raise
#: OSError.
type StartChild = Callable[[Callable[[], None], int, int], Child]
#: Whether there is enough memory to fork a process of this size in bytes.
type MayFork = Callable[[int], bool]


class Writers(Protocol):
    """What persistence offers for snapshots without a fork."""

    def why_forkless(self) -> str: ...

    def write_out(self, snapshot: ForklessSnapshot, temporary: Callable[[str], str]) -> Child: ...


class _Contents:
    """What a snapshot for this request contains."""

    def __init__(self, config: Config, keyspace: Keyspace, scripting: ScriptHooks, request: SnapshotRequest) -> None:
        self.keyspace = keyspace if request.has_keys else Keyspace(0, keyspace.random)
        # A streamed snapshot is not compressed: over a socket this costs more time than it saves.
        self.compress = config.flag("rdbcompression") and not request.is_streamed
        self.checksum = config.flag("rdbchecksum")
        self.aux = [
            (b"redis-ver", REDIS_VERSION.encode()),
            (b"redis-bits", b"64"),
            (b"ctime", b"%d" % (keyspace.now_ms // 1000)),
            (b"used-mem", b"0"),
            *request.aux,
            (b"aof-base", b"0"),
            RELEASE_FIELD,
        ]
        libraries = scripting.functions if request.has_functions else None
        self.functions = libraries.dump_libraries() if libraries is not None else []


def _temporary_paths(engine: Engine) -> Callable[[str], str]:
    folder = engine.config.string("dir")
    return lambda label: os.path.join(folder, f"temp-sync-{label}.rdb")


class ForkedSource(SnapshotSource):
    """Creates snapshots of an engine's data in forked children."""

    def __init__(self, engine: Engine, start_child: StartChild, may_fork: MayFork) -> None:
        self.engine = engine
        self.start_child = start_child
        self.may_fork = may_fork

    def begin(self, request: SnapshotRequest) -> Snapshot:
        if not self.may_fork(self.engine.platform.rss_bytes()):
            raise OSError(errno.ENOMEM, "not enough memory for a child process")
        if request.is_streamed:
            return StreamedSnapshot(self, request)
        path = _temporary_paths(self.engine)

        def work() -> None:
            flags = os.O_WRONLY | os.O_CREAT | os.O_EXCL
            self.write_to(operating_system.open_file(path(str(os.getpid())), flags, 0o600), request)

        return FiledSnapshot(self.start_child(work, self.engine.keyspace.now_ms // 1000, -1), path, is_forked=True)

    def write_to(self, descriptor: int, request: SnapshotRequest) -> None:
        """Write the whole snapshot; runs in the child."""
        contents = _Contents(self.engine.config, self.engine.keyspace, self.engine.scripting, request)
        writer = SnapshotWriter(contents.keyspace, contents.compress, contents.checksum, request.version)
        writer.begin(contents.aux, contents.functions)
        while chunk := writer.step():
            view = memoryview(chunk)
            while view:
                view = view[os.write(descriptor, view) :]


class PolicySource(SnapshotSource):
    """Creates snapshots with or without a fork, as `forkless-policy` and the circumstances demand."""

    def __init__(self, forked: ForkedSource, writers: Writers) -> None:
        self.engine = forked.engine
        self._forked = forked
        self._writers = writers

    def begin(self, request: SnapshotRequest) -> Snapshot:
        engine = self.engine
        reason = self._writers.why_forkless()
        if not reason:
            try:
                return self._forked.begin(request)
            except OSError as problem:
                if engine.config.text("forkless-policy") == b"require-fork":
                    raise
                reason = f"fork: {problem.strerror}"
        try:
            each = _Contents(engine.config, engine.keyspace, engine.scripting, request)
            form = RdbForm(each.keyspace, each.aux, each.functions, request.version, each.compress, each.checksum)
            snapshot = forkless_snapshots(engine).begin(form)
        except Exception as defect:  # in a module's code
            raise OSError(errno.EIO, f"{type(defect).__name__}: {defect}") from defect
        engine.log("notice", f"Snapshot for a full sync started without a fork: {reason}")
        if request.is_streamed:
            return ForklessStream(snapshot)
        path = _temporary_paths(engine)
        return FiledSnapshot(self._writers.write_out(snapshot, path), path, is_forked=False)


class ForklessStream(Snapshot):
    """A snapshot that is sent while the server creates it."""

    def __init__(self, snapshot: ForklessSnapshot) -> None:
        self._snapshot = snapshot
        snapshot.patience_ns = PATIENCE_NS

    def read(self, offset: int, most: int) -> bytes:
        return self._snapshot.take(most)

    def poll(self) -> SnapshotState:
        self.message = self._snapshot.failure
        if self.message:
            return SnapshotState.FAILED
        return SnapshotState.READY if self._snapshot.is_taken() else SnapshotState.RUNNING

    def close(self) -> None:
        self._snapshot.close()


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
    """A snapshot that is written to a file in `dir`; each replica then receives it at its own speed."""

    def __init__(self, child: Child, path: Callable[[str], str], is_forked: bool) -> None:
        self.child: Child | None = child
        self.path = path
        self._is_forked = is_forked
        self._descriptor = -1
        self._state = SnapshotState.RUNNING

    def poll(self) -> SnapshotState:
        child = self.child
        if child is not None:
            done = child.poll()
            if done is not None:
                self.child = None
                self._state = self._open(child.label) if done else SnapshotState.FAILED
                self.message = self.message or child.message
                with suppress(OSError):
                    os.unlink(self.path(child.label))
        return self._state

    def _open(self, label: str) -> SnapshotState:
        try:
            self._descriptor = operating_system.open_file(self.path(label), os.O_RDONLY)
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
            if self._is_forked:  # the other kind deletes its file itself
                with suppress(OSError):
                    os.unlink(self.path(child.label))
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
    def __init__(
        self, config: Config, available_bytes: Callable[[], int] = _not_known, disk: Disk | None = None
    ) -> None:
        self._config = config
        self._disk = disk or Disk()
        self.available_bytes = available_bytes
        self._numbers = itertools.count()

    def open(self) -> Store:
        name = f"temp-{os.getpid()}-{next(self._numbers)}.received.rdb"
        return FileStore(os.path.join(self._config.string("dir"), name))

    def _state_path(self) -> str:
        """The port is part of the name, since servers without persistence often share a directory."""
        config = self._config
        return os.path.join(config.string("dir"), f"sync-{config.int('port') or config.int('tls-port')}.state")

    def load_state(self) -> bytes:
        with suppress(FileNotFoundError):
            return self._disk.read_file(self._state_path())
        return b""

    def adopt_state(self, is_ours: Callable[[bytes], bool]) -> bytes:
        folder = self._config.string("dir")
        names = [name for name in self._disk.list(folder) if re.fullmatch(r"sync-[0-9]+\.state", name)]
        if len(names) != 1:
            return b""
        path = os.path.join(folder, names[0])
        text = self._disk.read_file(path)
        if not is_ours(text):
            return b""
        self._disk.put_in_place(path, self._state_path())
        return text

    def boot_id(self) -> bytes:
        return operating_system.boot_id()

    def save_state(self, text: bytes) -> None:
        path = self._state_path()
        if text:
            self._disk.replace(path, text)
        elif self._disk.exists(path):
            self._disk.unlink(path)
            self._disk.sync_folder(os.path.dirname(os.path.abspath(path)))

    def is_memory_short(self) -> bool:
        return 0 <= self.available_bytes() < MIN_BYTES


class ReplicationService(Service):
    """The replication of one server.  `when_loaded` calls a function once the data is loaded."""

    def __init__(
        self,
        engine: Engine,
        reactor: Any,
        start_child: StartChild,
        may_fork: MayFork,
        available_bytes: Callable[[], int] = _not_known,
        writers: Writers | None = None,
        when_loaded: Callable[[Callable[[], None]], None] = call,
        disk: Disk | None = None,
    ) -> None:
        self._when_loaded = when_loaded
        forked = ForkedSource(engine, start_child, may_fork)
        self.source: SnapshotSource = forked if writers is None else PolicySource(forked, writers)
        self.network = TcpNetwork(engine.config, engine.log, reactor)
        self.replication = ServerReplication(
            engine, self.network, self.source, FileStorage(engine.config, available_bytes, disk)
        )
        provide_info(self.replication)
        self.node_network = TcpNetwork(engine.config, engine.log, reactor)
        self.logins = Logins(engine, self.network, self.node_network, self.replication.primary_link.renew)
        for name in ("masteruser", "masterauth", "replica-announce-ip", "replica-announce-port"):
            engine.config.on_change(name, self.settings_changed)

    def settings_changed(self) -> None:
        """Try a new password, certificate or address at once."""
        self.replication.primary_link.settings_changed()
        self.logins.repeat()

    def tick(self) -> None:
        if self.running:
            self.replication.tick()

    def privilegedStartService(self) -> None:
        """Set the configured role: it decides whether loading drops expired keys."""
        self.replication.prepare()

    def startService(self) -> None:
        self.running = 1
        self._when_loaded(self.replication.begin)

    def stopService(self) -> None:
        self.running = 0
        self.logins.close()
        self.replication.stop()
