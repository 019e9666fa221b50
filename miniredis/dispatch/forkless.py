"""Snapshots without a fork: runs their steps in slices between the commands, and limits their memory.

A snapshot (keyspace/view.py) keeps the old data of keys that change before it has written them.  When that reaches its
limit, a write that would add to it waits.  The limit rises with each byte of output, and a little while the reader is
stalled, so writers slow down to a share of the reader's speed instead of stopping until the snapshot ends.

Correctness does not depend on this gate: code that cannot wait (a script on keys that it has not declared, expiry,
a blocked client) goes on, and the guards of the view keep the old data.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from twisted.internet.defer import Deferred

from miniredis.commands.declaration import MAY_REPLICATE, READONLY, WRITE, Command
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.gates import GATE_SNAPSHOT
from miniredis.dispatch.routing import positions
from miniredis.dispatch.rules import Rule
from miniredis.keyspace.snapshot_forms import Form
from miniredis.keyspace.view import KeyspaceView

#: A slice also ends after this many steps, so that it is short under a simulated clock too.
SLICE_STEPS: Final = 64
#: The pause between slices while no snapshot can go on.
POLL_S: Final = 0.001
#: The first limit of the old data is this part of the memory in use, and it rises to at most MAX_LIMIT times that.
FIRST_LIMIT_PART: Final = 60
MAX_LIMIT: Final = 4
MIN_LIMIT_BYTES: Final = 512 << 10
#: The limit rises by one byte for so many bytes of output, and by STALL_BYTES for each slice without output.
OUTPUT_PER_BYTE: Final = 24
STALL_BYTES: Final = 2 << 10
#: Bounds of the output that waits for the reader.
MIN_OUTPUT_BYTES: Final = 256 << 10
MAX_OUTPUT_BYTES: Final = 2 << 20
#: Commands that run others, on keys that they may not have declared.
SCRIPTS: Final = (b"eval", b"evalsha", b"eval_ro", b"evalsha_ro", b"fcall", b"fcall_ro")


class ForklessSnapshot:
    """One snapshot.  Its reader calls `take` until `is_taken` or `failure`, and `close` in any case."""

    def __init__(self, snapshots: ForklessSnapshots, form: Form) -> None:
        engine = snapshots.engine
        self._snapshots: ForklessSnapshots = snapshots
        self._engine: Engine = engine
        used = engine.memory.used()
        used = min(used, engine.platform.rss_bytes() or used)  # the estimate can be too high
        self._first_limit: int = max(used // FIRST_LIMIT_PART, MIN_LIMIT_BYTES)
        self._limit: int = self._first_limit
        self._max_output: int = min(max(self._first_limit // 4, MIN_OUTPUT_BYTES), MAX_OUTPUT_BYTES)
        self.view: KeyspaceView = KeyspaceView(form, snapshots.is_reading, self._first_limit // 8)
        self._output: deque[bytes] = deque()
        self._output_bytes: int = 0
        #: Called after a slice in which the output has grown, ended or failed.
        self.on_output: Callable[[], None] = _nothing
        #: Why the snapshot has failed, if it has.
        self.failure: str = ""
        #: If positive: the snapshot fails when writers wait and nothing was taken for this long.
        self.patience_ns: int = 0
        #: For rdb-key-save-delay.
        self.key_delay_ns: int = 0
        self.peak_bytes: int = 0
        self._taken_ns: int = engine.time.monotonic_ns()
        #: No slice takes a step before this time.
        self.resume_ns: int = 0

    def extra_bytes(self) -> int:
        """The memory that this snapshot needs now: old data and output."""
        return self.view.held.count + self._output_bytes

    def is_full(self) -> bool:
        return self.view.held.count >= self._limit

    def is_taken(self) -> bool:
        """Whether the reader has the whole file."""
        return self.view.is_done and not self._output and not self.failure

    def take(self, most: int) -> bytes:
        """About `most` bytes of output; none if there are none now."""
        chunks: list[bytes] = []
        size = 0
        while self._output and size < most:
            chunks.append(self._output.popleft())
            size += len(chunks[-1])
        self._output_bytes -= size
        if size > 0:
            self._taken_ns = self._engine.time.monotonic_ns()
        return b"".join(chunks)

    def can_step(self) -> bool:
        view = self.view
        return self._output_bytes < self._max_output and not view.is_done and not self.failure and view.is_ready()

    def step(self) -> None:
        self.peak_bytes = max(self.peak_bytes, self.extra_bytes())
        try:
            chunk = self.view.step()
        except Exception as defect:
            self.fail(f"{type(defect).__name__}: {defect}")
            return
        wanted = self.view.wanted
        if wanted is not None and self._engine.storage.has_readers:
            self._engine.storage.in_reader(wanted.run, self._snapshots.go_on)
        elif wanted is not None:
            wanted.run()
        if chunk:
            self._output.append(chunk)
            self._output_bytes += len(chunk)
            self._raise_limit(len(chunk) // OUTPUT_PER_BYTE)
        if self.view.is_done:
            self._snapshots.remove(self)

    def run_slice(self, end_ns: int, has_waiting_writers: bool) -> bool:
        """Take steps until this time; return whether the next slice can go on at once."""
        now_ns = self._engine.time.monotonic_ns
        before = self._output_bytes
        for _ in range(SLICE_STEPS):
            if not self.can_step() or (self.resume_ns > 0 and now_ns() < self.resume_ns):
                break
            keys = self.view.keys
            self.step()
            if self.key_delay_ns > 0:
                self.resume_ns = now_ns() + (self.view.keys - keys) * self.key_delay_ns
            if now_ns() >= end_ns:
                break
        if self._output_bytes == before and has_waiting_writers and self.is_full():
            self._raise_limit(STALL_BYTES)
            if self.is_full() and self._output and 0 < self.patience_ns < now_ns() - self._taken_ns:
                self.fail("writes have waited too long for its reader")
        if self._output_bytes != before or self.failure or self.view.is_done:
            self.on_output()
        return self.can_step() and now_ns() >= self.resume_ns

    def _raise_limit(self, size: int) -> None:
        self._limit = min(self._limit + size, MAX_LIMIT * self._first_limit)

    def fail(self, reason: str) -> None:
        self.failure = reason
        self._output.clear()
        self._output_bytes = 0
        self._snapshots.remove(self)

    def close(self) -> None:
        self.on_output = _nothing
        if not self.is_taken():
            self.fail(self.failure or "it was cancelled")


@dataclass
class _Delayed:
    session: Session
    argv: list[bytes]
    keys: list[bytes]
    deferred: Deferred[object]


class ForklessSnapshots(Rule):
    """The running snapshots of one server, and the writes that wait for them."""

    def __init__(self, engine: Engine) -> None:
        self.engine: Engine = engine
        self.running: list[ForklessSnapshot] = []
        #: The number of commands that had to wait, and the longest slice.
        self.delayed_commands: int = 0
        self.longest_slice_ns: int = 0
        self._for_room: deque[_Delayed] = deque()
        self._for_values: list[_Delayed] = []
        self._has_turn: Session | None = None  # a delayed client that need not queue again
        self._reads: bool = False
        self._job = engine.scheduler.job("a snapshot")
        self._listener: Callable[[Session, Command, list[bytes]], None] = self._after_command
        engine.admission.rules[GATE_SNAPSHOT] = self

    def begin(self, form: Form) -> ForklessSnapshot:
        """Start a snapshot of this moment, at which `form` was created."""
        snapshot = ForklessSnapshot(self, form)
        if not self.running:
            self.engine.admission.gates |= GATE_SNAPSHOT
            self.engine.timer.on_call = [*self.engine.timer.on_call, self._listener]
        self.running = [*self.running, snapshot]
        self._job.start(self._run_slice)
        return snapshot

    def remove(self, snapshot: ForklessSnapshot) -> None:
        """Called when a snapshot no longer needs the data."""
        if snapshot not in self.running:
            return
        snapshot.view.close()
        self.running = [each for each in self.running if each is not snapshot]
        if not self.running:
            self.engine.admission.gates &= ~GATE_SNAPSHOT
            self.engine.timer.on_call = [each for each in self.engine.timer.on_call if each is not self._listener]
            self._reads = False
            self._end_slices()

    def go_on(self, problem: OSError | None) -> None:
        """End the pause between slices, because a thread has read what a snapshot waits for."""
        if self.running:
            self._job.cancel()
            self._job.start(self._run_slice)

    def forget_delayed(self) -> None:
        """Leave the waiting writes unanswered, because the server has saved its data for the last time."""
        self._for_room.clear()
        self._for_values = []
        self._end_slices()

    def _end_slices(self) -> None:
        if not self.running and not self._for_room and not self._for_values:
            self._job.cancel()

    def is_full(self) -> bool:
        """Whether writes should wait."""
        return any(snapshot.is_full() for snapshot in self.running)

    def extra_bytes(self) -> int:
        return sum([snapshot.extra_bytes() for snapshot in self.running])

    # -- slices

    def _run_slice(self, end_ns: int) -> float | None:
        """The snapshots get equal parts of the slice; the delayed writes follow."""
        engine = self.engine
        began_ns = engine.time.monotonic_ns()
        goes_on = False
        try:
            running = self.running
            for number, snapshot in enumerate(running):
                part_ns = (end_ns - began_ns) * (number + 1) // len(running)
                goes_on = snapshot.run_slice(began_ns + part_ns, len(self._for_room) > 0 or self.is_full()) or goes_on
            spent_ns = engine.time.monotonic_ns() - began_ns
            self.longest_slice_ns = max(self.longest_slice_ns, spent_ns)
            engine.stats.note_latency(b"snapshot-slice", spent_ns)
            self._run_delayed()
        except Exception as defect:
            engine.log.defect("a snapshot failed", defect)
        if self.running or self._for_room or self._for_values:
            return 0.0 if goes_on or not self.running else POLL_S
        return None

    def _run_delayed(self) -> None:
        """Run the writes that can go on, oldest first.  They are work of clients, with a time limit of its own."""
        self.engine.begin_turn()  # or the first command would be timed with the slice
        for_values, self._for_values = self._for_values, []
        self._for_room.extendleft(reversed(for_values))
        now_ns = self.engine.time.monotonic_ns
        end_ns = now_ns() + self.engine.scheduler.budget_ns
        while self._for_room and not self.is_full() and now_ns() < end_ns:
            delayed = self._for_room.popleft()
            if delayed.session.closed:
                continue
            if self._needs_values(delayed.session, delayed.keys):
                self._for_values.append(delayed)
                continue
            self._has_turn = delayed.session
            reply = self.engine.execute_delayed(delayed.session, delayed.argv)
            self._has_turn = None
            if isinstance(reply, Deferred):
                reply.addCallbacks(delayed.deferred.callback, delayed.deferred.errback)
            else:
                delayed.deferred.callback(reply)

    # -- the gate

    def is_reading(self) -> bool:
        return self._reads and not self.engine.delivery.is_in_block()

    def _after_command(self, session: Session, command: Command, argv: list[bytes]) -> None:
        self._reads = False

    def apply(self, session: Session, command: Command, argv: list[bytes]) -> object:
        flags = command.flags
        self._reads = flags & (READONLY | WRITE | MAY_REPLICATE) == READONLY
        if not session.context.may_block or session.id not in self.engine.clients.sessions:
            return None
        if not flags & (WRITE | MAY_REPLICATE) and command.name != b"exec" and command.name not in SCRIPTS:
            return None
        keys = keys_of(session, command, argv)
        is_blind = command.name == b"exec" or command.name in SCRIPTS
        if session is not self._has_turn and self._lacks_room(session, keys, is_blind):
            delayed = self._delay(session, command, argv, keys)
            self._for_room.append(delayed)
            return delayed.deferred
        if self._needs_values(session, keys):
            delayed = self._delay(session, command, argv, keys)
            self._for_values.append(delayed)
            return delayed.deferred
        return None

    def _delay(self, session: Session, command: Command, argv: list[bytes], keys: list[bytes]) -> _Delayed:
        self._reads = False
        self.delayed_commands += 1
        session.last_command = command
        return _Delayed(session, argv, keys, Deferred())

    def _lacks_room(self, session: Session, keys: list[bytes], is_blind: bool) -> bool:
        """Whether a write has to queue.  `is_blind`: it may use other keys than these."""
        table = session.context.db.table
        for snapshot in self.running:
            if (self._for_room or snapshot.is_full()) and (
                is_blind or any(snapshot.view.would_hold(table, key) for key in keys)
            ):
                return True
        return False

    def _needs_values(self, session: Session, keys: list[bytes]) -> bool:
        table = session.context.db.table
        for snapshot in self.running:
            for key in keys:
                if snapshot.view.needs_value(table, key):
                    return True
        return False


def keys_of(session: Session, command: Command, argv: list[bytes]) -> list[bytes]:
    if command.name != b"exec":
        return [argv[at] for at in positions(command, argv)]
    return [queued.argv[at] for queued in session.queued for at in positions(queued.command, queued.argv)]


def forkless_snapshots(engine: Engine) -> ForklessSnapshots:
    """Those of this server; the object is created for the first one."""
    found = engine.parts.find(ForklessSnapshots)
    if found is None:
        found = ForklessSnapshots(engine)
        engine.parts.add(found)
    return found


def _nothing() -> None:
    """The default of `on_output`.  It is no lambda, because a compiled one would keep its snapshot in a cycle."""
