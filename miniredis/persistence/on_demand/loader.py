"""Loads the base of the log on demand, so that a short program pays for the keys that it uses.

    stop    `write_map` describes the base in a key map (key_map.py, mapping.py)
    start   `begin` reads only the map's tables and the base's head; the increments are replayed as always
    run     a gate loads the ranges of a command's keys before it runs (needs.py, partial_base.py).  A command that
            needs all keys waits while the rest is loaded in slices; that also begins by itself after a moment.
            Then the gate is cleared, and nothing of this is left.

The invariant: a key is used only after its range was loaded, and each range is loaded once.  So the base never
overwrites a change or brings a deleted key back.  Whatever saves the data calls `load_rest` or `unloaded` first.

The map only saves time: if it is missing, stale or damaged, everything is loaded.  If the *base* turns out to be
damaged, commands get an error, nothing is saved, and the map is deleted, so that the next start checks the whole file.
"""

from __future__ import annotations

import errno
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import Final

from twisted.internet.defer import Deferred

from miniredis.commands.declaration import Command
from miniredis.config.values import Refused
from miniredis.datatypes.value import Value
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.gates import GATE_BUSY, GATE_ON_DEMAND
from miniredis.dispatch.rules import Rule
from miniredis.formats.errors import FormatError
from miniredis.keyspace.snapshot import version_that_holds
from miniredis.persistence.disk import Disk
from miniredis.persistence.loading import LoadError, Loading
from miniredis.persistence.log_state import fingerprint
from miniredis.persistence.on_demand.mapping import Mapping
from miniredis.persistence.on_demand.needs import DIRECTIVES_FOR_ALL_KEYS, needed_keys
from miniredis.persistence.on_demand.partial_base import PartialBase, open_for_reading, open_key_map
from miniredis.resp.errors import error

#: A smaller base is loaded in a few milliseconds, and gets no map.
MIN_BASE_BYTES: Final = 1 << 20
#: Each start replays the increments.  They are too long with so many bytes, and one for so many of the base.
LONG_TAIL_BYTES: Final = 1 << 16
LONG_TAIL_SHARE: Final = 1024
#: The same if each start loads the whole base: a command takes a few times as long as a key of the base.
LOADED_TAIL_SHARE: Final = 16
#: A server that lives for this long loads the rest.
BACKGROUND_AFTER_S: Final = 1.0
BASE_SUFFIX: Final = ".base.rdb"


class OnDemand(Rule):
    """The part of one server's base that is not loaded yet."""

    def __init__(self, engine: Engine, disk: Disk) -> None:
        self._engine = engine
        self._disk = disk
        #: Set by a server that should start in this way.
        self.is_wanted = False
        #: None when all keys are loaded.
        self._base: PartialBase | None = None
        self._map_path = ""
        #: Why the rest cannot be loaded; empty if nothing has failed.
        self._damage = ""
        self._job = engine.scheduler.job("loading")
        self._waiting: list[tuple[Session, list[bytes], Deferred[object]]] = []

    def is_partial(self) -> bool:
        """Whether keys are missing in memory."""
        return self._base is not None

    def unloaded_bytes(self) -> int:
        return 0 if self._base is None else self._base.unloaded_bytes

    def _is_possible(self) -> bool:
        config = self._engine.config
        return self.is_wanted and config.flag("appendonly") and all(map(config.is_default, DIRECTIVES_FOR_ALL_KEYS))

    # -- start

    def begin(self, loading: Loading, map_path: str) -> None:
        """Take the base out of `loading` if it has a valid map.  Raises LoadError."""
        engine, files = self._engine, loading.files
        if not self._is_possible() or len(files) < 2 or not self._disk.is_file(map_path):
            return
        try:
            base = PartialBase(engine.keyspace, self._disk, files[0].path, map_path)
        except (OSError, FormatError) as problem:
            engine.log("notice", f"All keys are loaded now, without {map_path}: {_reason(problem)}")
            return
        try:
            base.load_head()
            loading.skip_base(base.loader, base.key_map.rdb_size, sum(base.key_map.counts))
        except (OSError, FormatError) as problem:
            base.close()
            raise LoadError(f"{base.path}: {_reason(problem)}") from None
        self._base, self._map_path = base, map_path
        engine.admission.rules[GATE_ON_DEMAND] = self
        engine.admission.gates |= GATE_ON_DEMAND
        for name in (*DIRECTIVES_FOR_ALL_KEYS, "appendonly"):
            engine.config.on_change(name, self._directive_changed)
        engine.log("notice", f"The {sum(base.key_map.counts)} keys of {files[0].name} are loaded on demand")

    def load_later(self) -> None:
        """Call this when the server is ready."""
        if self._base is not None:
            self._job.start(self._slice, BACKGROUND_AFTER_S)

    # -- commands

    def apply(self, session: Session, command: Command, argv: list[bytes]) -> object:
        keys = needed_keys(command, argv)
        if keys is None and session.context.may_block and not self._damage:
            if self._engine.admission.gates & GATE_BUSY:
                return None  # a later check refuses it
            session.last_command = command
            deferred: Deferred[object] = Deferred()
            self._waiting.append((session, argv, deferred))
            self._job.cancel()
            self._job.start(self._slice, is_urgent=True)
            return deferred
        try:
            if keys is None:
                self.load_rest()
            elif keys:
                self._load_keys(keys)
                if command.full_name in (b"rename", b"renamenx") and self._base is not None:
                    self._load_keys(self._referring_keys(argv[1]))
        except OSError:
            if session.is_replaying:
                raise LoadError(self._damage) from None
            raise error(self._damage.encode("utf-8", "backslashreplace")) from None
        return None

    def _referring_keys(self, key: bytes) -> list[bytes]:
        """In all databases: a transaction may select another one before the command runs."""
        values = [database.table.peek(key) for database in self._engine.keyspace.databases]
        return [other for value in values if isinstance(value, Value) for other in value.referring_keys()]

    def _load_keys(self, keys: list[bytes]) -> None:
        try:
            with self._reading() as base:
                for key in keys:
                    base.load_key(key)
        except FormatError as problem:
            self._engine.log("notice", f"All keys are loaded now, without {self._map_path}: {problem}")
            self.load_rest()
            self._delete_map()

    def _directive_changed(self) -> None:
        if not self._is_possible():
            try:
                self.load_rest()
            except OSError:
                raise Refused(self._damage.encode("utf-8", "backslashreplace")) from None

    # -- the rest

    def load_rest(self) -> None:
        """Load all keys now.  Raises OSError."""
        while self._base is not None:
            self._step()

    def unloaded(self, wanted: int) -> Iterator[tuple[int, bytes]] | None:
        """The keys that are missing in memory, for a `SnapshotWriter` that is given the version `wanted`.

        If it would not write the version of the base, this loads them and returns None.  Raises OSError, as does the
        iterator.
        """
        if self._base is not None:
            with self._reading() as base:
                pieces = base.unloaded()
            if base.loader.reader.version == version_that_holds(self._engine.keyspace, wanted):
                return self._checked(pieces)
        self.load_rest()
        return None

    def _checked(self, pieces: Iterator[tuple[int, bytes]]) -> Iterator[tuple[int, bytes]]:
        with self._reading():
            yield from pieces

    def _step(self) -> None:
        with self._reading() as base:
            if base.step():
                base.close()
                self._base = None
                self._engine.admission.gates &= ~GATE_ON_DEMAND
                self._engine.log("notice", "All keys are loaded")

    def _slice(self, end_ns: int) -> float | None:
        with suppress(OSError):  # the commands that wait get the error
            while self._base is not None:
                self._step()
                if self._engine.time.monotonic_ns() >= end_ns:
                    return 0.0
        self._run_waiting()
        return None

    def _run_waiting(self) -> None:
        waiting, self._waiting = self._waiting, []
        for session, argv, deferred in waiting:
            if session.closed:
                continue
            reply = self._engine.execute_delayed(session, argv)
            if isinstance(reply, Deferred):
                reply.addCallbacks(deferred.callback, deferred.errback)
            else:
                deferred.callback(reply)

    # -- damage

    @contextmanager
    def _reading(self) -> Iterator[PartialBase]:
        """After any failure but a damaged map the base is not used again: a range may be loaded in part."""
        base = self._base
        assert base is not None
        if not self._damage:
            try:
                yield base
            except FormatError:
                raise
            except Exception as problem:
                self._damage = (
                    f"{base.path} cannot be loaded: {_reason(problem)}. Nothing is saved over it. "
                    "Close the database and open it again: that checks the whole file, and tells what to do"
                )
                self._engine.log("warning", self._damage)
                base.close()
                self._delete_map()
        if self._damage:
            raise OSError(errno.EIO, self._damage)

    def _delete_map(self) -> None:
        """Close it first: Windows may not delete an open file."""
        with suppress(OSError):
            self._disk.unlink(self._map_path)

    # -- stop

    def close(self) -> None:
        """Load nothing more."""
        self._job.cancel()
        if self._base is not None:
            self._base.close()
            self._damage = self._damage or "the server is stopping"

    def _has_use_for_map(self) -> bool:
        """Indexes and other data of modules need all keys at the start."""
        modules = self._engine.keyspace.values.module_aux.values()
        return self._is_possible() and not self._damage and not any(aux.save() for aux in modules)

    def wants_rewrite(self, base_bytes: int, log_bytes: int) -> bool:
        """Whether the next start would spend much time on increments, which a new base would save."""
        if log_bytes < MIN_BASE_BYTES or self._damage or not self._engine.config.flag("aof-use-rdb-preamble"):
            return False
        share = LONG_TAIL_SHARE if self._has_use_for_map() else LOADED_TAIL_SHARE
        return log_bytes - base_bytes > max(LONG_TAIL_BYTES, base_bytes // share)

    def write_map(self, base_path: str, map_path: str) -> None:
        """Give the base a map unless it has one; this takes about as long as loading it.  A failure is only logged."""
        disk = self._disk
        with suppress(OSError, FormatError), ExitStack() as stack:
            open_key_map(disk, map_path, base_path, stack)
            return
        with suppress(OSError):
            disk.unlink(map_path)
        try:
            size = disk.size(base_path)
            if size < MIN_BASE_BYTES or not base_path.endswith(BASE_SUFFIX) or not self._has_use_for_map():
                return
            keyspace = self._engine.keyspace
            keys = sum(database.size() + database.unloaded_keys for database in keyspace.databases)
            with ExitStack() as stack:
                mapping = Mapping(open_for_reading(disk, base_path, stack), size, keyspace.values, keys)
                disk.replace(map_path, mapping.run(fingerprint(disk, base_path, size)))
        except (OSError, FormatError) as problem:
            self._engine.log("notice", f"{base_path} gets no key map: {_reason(problem)}")


def _reason(problem: Exception) -> str:
    return (problem.strerror if isinstance(problem, OSError) else None) or str(problem) or type(problem).__name__
