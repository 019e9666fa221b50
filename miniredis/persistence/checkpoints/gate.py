"""Lets a command wait for the disk without delaying others: for its cold values, or for room for its changes.

No result depends on this gate.  A command that cannot wait, or uses a key that it does not name, reads in its lookup.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Final

from twisted.internet.defer import Deferred

from miniredis.commands.declaration import DENYOOM, WRITE, Command
from miniredis.datatypes.table import Table, UnreadableValue
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.forkless import SCRIPTS, keys_of
from miniredis.dispatch.gates import GATE_PRIMARY_LINK
from miniredis.dispatch.rules import Rule
from miniredis.keyspace.segments.backing import TableBacking
from miniredis.keyspace.segments.key_list import offset_at, size_at
from miniredis.keyspace.segments.segment import LOCATION, DiskRead
from miniredis.keyspace.segments.store import SegmentStore
from miniredis.resp.errors import ReplyError

#: In quarters of their limit that changed keys take: a checkpoint begins; writers wait; those that cannot wait write
#: segments themselves.
CHECKPOINT_PRESSURE: Final = 1
WAITING_PRESSURE: Final = 2
BLOCKING_PRESSURE: Final = 3
#: The approximate bytes that leave memory before a command, beyond those that the last command has added.
COOLED_BYTES: Final = 1 << 16
#: A larger value is read by a thread even from the system's cache.
CACHED_BYTES: Final = 1 << 20
#: A look into the cache also starts the read, and a fast disk ends it in less time than a thread costs.  So a single
#: value is looked for again in LOOKS turns of the reactor.  After FUTILE_LOOKS failures in a row, that is done for
#: only one value in FUTILE_LOOKS.
LOOKS: Final = 6
FUTILE_LOOKS: Final = 16
#: These commands name keys whose values they do not read; so does SET with at most an expiry.
WITHOUT_VALUES: Final = frozenset({
    b"del", b"unlink", b"exists", b"type", b"ttl", b"pttl", b"expiretime", b"pexpiretime", b"watch", b"mset", b"setex",
    b"psetex",
})  # fmt: skip
_EXPIRY_WORDS: Final = (b"EX", b"PX", b"EXAT", b"PXAT")


def _reads_values(command: Command, argv: list[bytes]) -> bool:
    if command.full_name == b"set":
        return len(argv) != 3 and (len(argv) != 5 or argv[3].upper() not in _EXPIRY_WORDS)
    return command.full_name not in WITHOUT_VALUES


class _Waiting:
    def __init__(self, session: Session, argv: list[bytes]) -> None:
        self.session = session
        self.argv = argv
        self.deferred: Deferred[object] = Deferred()
        self.has_waited_for_room = False
        #: Keys with their addresses.
        self.reads: list[tuple[bytes, bytes, DiskRead]] = []

    def read(self) -> None:
        for _, _, read in self.reads:
            read.run()


class DiskGate(Rule):
    """`wake` asks for a checkpoint, `spill` writes the changed keys at once, and `refusal` is why none may be added."""

    def __init__(
        self, engine: Engine, store: SegmentStore, wake: Callable[[], None], spill: Callable[[], None]
    ) -> None:
        self._engine = engine
        self._store = store
        self._wake = wake
        self._spill = spill
        self.refusal: bytes = b""
        self.fetches: int = 0
        self.delayed_writes: int = 0
        self._failed_looks: int = 0
        self._dirty: int = 0
        self._pressure: int = 0
        self._for_room: list[_Waiting] = []
        self._resumed: _Waiting | None = None
        self._is_closed = False

    def apply(self, session: Session, command: Command, argv: list[bytes]) -> object:
        store, engine = self._store, self._engine
        if not engine.timer.may_sample:
            return None  # a module's command has called this one, and may hold values
        if store.has_lent:
            store.settle(is_between_commands=True)
        flags = command.flags
        store.may_convert = flags & WRITE != 0
        store.expects_change = store.may_convert and command.group == "stream"  # when a consumer was seen
        if flags & DENYOOM and self.refusal and not session.gates & GATE_PRIMARY_LINK and not engine.delivery.nesting:
            raise ReplyError(self.refusal)
        if store.unsaved_limit == 0:
            return None
        if self._dirty != engine.effects.dirty:
            self._note_changes()
        if (
            command.has_one_key
            and self._pressure < WAITING_PRESSURE
            and session.context.db.table.address(argv[1]) is None
        ):
            return None
        return self._wait_if_needed(session, command, argv)

    def _note_changes(self) -> None:
        store = self._store
        self._dirty = self._engine.effects.dirty
        before = store.unsaved
        store.measure()
        store.make_room(0, max(store.unsaved - before, 0) + COOLED_BYTES)
        pressure = store.pressure()
        if pressure > self._pressure:
            self._wake()
        self._pressure = pressure

    def _wait_if_needed(self, session: Session, command: Command, argv: list[bytes]) -> object:
        if (
            not session.context.may_block
            or self._engine.delivery.nesting > 0
            or session.gates & GATE_PRIMARY_LINK
            or session.id not in self._engine.clients.sessions
        ):
            if self._pressure >= BLOCKING_PRESSURE and command.flags & WRITE:
                self._spill()
                self._note_changes()
            return None
        resumed = self._resumed if self._resumed is not None and self._resumed.session is session else None
        if resumed is not None and not resumed.has_waited_for_room:
            return None
        if self.refusal and self._runs_writes(session, command, DENYOOM):
            raise ReplyError(self.refusal)
        if (
            resumed is None
            and self.is_behind()
            and (command.flags & WRITE or self._runs_writes(session, command, WRITE))
        ):
            waiting = _Waiting(session, argv)
            waiting.has_waited_for_room = True
            self._for_room.append(waiting)
            self.delayed_writes += 1
        else:
            reads = self._fetch(session, command, argv)
            if not reads:
                return None
            waiting = _Waiting(session, argv)
            waiting.reads = reads
            self.fetches += 1
            self._engine.storage.fetching += 1
            self._failed_looks += 1
            is_hopeful = self._failed_looks < FUTILE_LOOKS or self._failed_looks % FUTILE_LOOKS == 0
            is_small = len(reads) == 1 and size_at(reads[0][1], LOCATION) <= CACHED_BYTES
            self._read_later(waiting, LOOKS if is_hopeful and is_small else 0)
        session.last_command = command
        return waiting.deferred

    def _runs_writes(self, session: Session, command: Command, flag: int) -> bool:
        """Whether a transaction has a command with this flag; a script may have any."""
        if command.name == b"exec":
            return any(each.command.flags & flag for each in session.queued)
        return command.name in SCRIPTS and not command.name.endswith(b"_ro")

    def is_behind(self) -> bool:
        """Whether writers should wait for a checkpoint."""
        return self._pressure >= WAITING_PRESSURE and not self.refusal

    def _fetch(self, session: Session, command: Command, argv: list[bytes]) -> list[tuple[bytes, bytes, DiskRead]]:
        """Load the command's cold keys that the system has in its cache, and return reads for the others."""
        database = session.context.db
        table, backing = database.table, database.table.backing
        reads: list[tuple[bytes, bytes, DiskRead]] = []
        if not isinstance(backing, TableBacking) or not _reads_values(command, argv):
            return reads
        if command.name == b"exec":
            calls = [each for each in session.queued if _reads_values(each.command, each.argv)]
            keys = [key for each in calls for key in keys_of(session, each.command, each.argv)]
        else:
            keys = keys_of(session, command, argv)
        room = self._store.limit // 2  # more would push the first ones out again
        for key in keys:
            address = table.address(key)
            if address is None or room < 0 or database.is_expired(key):
                continue
            file, offset, size = (
                backing.segment_of(address).file,
                offset_at(address, LOCATION),
                size_at(address, LOCATION),
            )
            room -= int(size)
            data: bytes | None = None
            if self._engine.storage.has_readers:
                data = file.read_cached(offset, size) if size <= CACHED_BYTES else None
                if data is None:
                    reads.append((key, address, DiskRead(file, offset, size)))
                    continue
            _warm_up(table, key, address, data)
        return reads

    def _read_later(self, waiting: _Waiting, looks: int) -> None:
        if looks > 0:
            self._engine.time.call_later(0, partial(self._look_again, waiting, looks - 1))
        else:
            self._engine.storage.in_reader(waiting.read, partial(self._fetched, waiting))

    def _look_again(self, waiting: _Waiting, looks: int) -> None:
        if self._is_closed or waiting.reads[0][2].run_if_cached():
            self._failed_looks = 0
            self._fetched(waiting, None)
        else:
            self._read_later(waiting, looks)

    def _fetched(self, waiting: _Waiting, problem: OSError | None) -> None:
        self._engine.storage.fetching -= 1
        self._engine.begin_turn()
        table = waiting.session.context.db.table
        for key, address, read in waiting.reads:
            if table.address(key) == address and not self._is_closed:
                with suppress(OSError, MemoryError):
                    _warm_up(table, key, address, read.result())
        self._resume(waiting)

    def release_writers(self, is_forced: bool) -> None:
        """Run the writes that wait, as far as there is room; `is_forced`: at least the first one."""
        self._note_changes()
        while self._for_room and (is_forced or not self.is_behind()):
            is_forced = False
            self._engine.begin_turn()
            self._resume(self._for_room.pop(0))
            self._note_changes()

    def _resume(self, waiting: _Waiting) -> None:
        if waiting.session.closed or self._is_closed:
            return
        self._resumed = waiting
        reply = self._engine.execute_delayed(waiting.session, waiting.argv)
        self._resumed = None
        if isinstance(reply, Deferred):
            reply.addCallbacks(waiting.deferred.callback, waiting.deferred.errback)
        else:
            waiting.deferred.callback(reply)

    def close(self) -> None:
        """Leave the waiting commands unanswered, because the server has saved its data for the last time."""
        self._is_closed = True


def _warm_up(table: Table, key: bytes, address: bytes, data: bytes | None) -> None:
    backing = table.backing
    assert isinstance(backing, TableBacking)
    try:
        backing.warm_up(table, key, address, data, is_use=True)
    except UnreadableValue:
        backing.shared.failures -= 1  # the command's own lookup reports it
