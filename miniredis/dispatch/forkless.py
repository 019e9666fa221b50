"""Snapshots without a fork: runs their steps in slices between the commands, and limits their memory.

A snapshot (keyspace/view.py) keeps the old data of keys that change before it has written them.  When that reaches its
limit, a write that would add to it waits.  The limit rises with each byte of output, and a little while the reader is
stalled, so writers slow down to a share of the reader's speed instead of stopping until the snapshot ends.

Correctness does not depend on this gate: code that cannot wait (a script on keys that it has not declared, expiry,
a blocked client) goes on, and the guards of the view keep the old data.

The server keeps old data up to a limit: a fifteenth of the memory in use, or 2 MB if that is more.  A quarter of that
room is available at the start, and more as the snapshot advances.

Some large values make clients wait longer:

- A write to a vector set, a large path hash or a bitmap over 2 MB waits until that value is saved.  The snapshot saves
  that value next.
- A write to a stream with over 2,000 pending entries waits until these entries are saved.
- A write to a large JSON document, filter, sketch or suggestion list waits until that value is copied.
- A write from a primary cannot wait, and neither can a script that has not declared the key.  In the three cases above,
  the server then does the work at once, and all clients wait.
- A time series or a value of your own module is copied in one step, by its `save`; compression and writing then take
  slices.
- With `aof-use-rdb-preamble no`, each command is written in one step, also one that holds a long string or a whole
  value of a module.

Keys that FLUSHDB deletes, and a large value that is deleted, stay in memory until the snapshot has written them.
"""

from collections import deque
from collections.abc import Callable
from typing import Final

from miniredis.commands.declaration import MAY_REPLICATE, READONLY, SCRIPT_RUNNER, WRITE, Command
from miniredis.datatypes.table import UnreadableValue
from miniredis.dispatch.calls import Call, calls_of
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.gates import GATE_SNAPSHOT
from miniredis.dispatch.postponing.queues import WaitQueue
from miniredis.dispatch.rules import Rule
from miniredis.keyspace.slot_form import SlotForm
from miniredis.keyspace.slot_view import SlotView
from miniredis.keyspace.snapshot_forms import Form
from miniredis.keyspace.view import KeyspaceView

#: A slice also ends after this many steps, so that it is short under a simulated clock too.
SLICE_STEPS: int = 64
#: The pause between slices while no snapshot can go on.
POLL_S: Final = 0.001
#: The first limit of the old data is this part of the memory in use, and it rises to at most MAX_LIMIT times that.
FIRST_LIMIT_PART: Final = 60
MAX_LIMIT: Final = 4
MIN_LIMIT_BYTES: int = 512 << 10
#: The limit rises by one byte for so many bytes of output, and by STALL_BYTES for each slice without output.
OUTPUT_PER_BYTE: Final = 24
STALL_BYTES: Final = 2 << 10
#: Bounds of the output that waits for the reader.
MIN_OUTPUT_BYTES: Final = 256 << 10
MAX_OUTPUT_BYTES: Final = 2 << 20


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
        self.view: KeyspaceView = (
            SlotView(form, snapshots.is_reading)
            if isinstance(form, SlotForm)
            else KeyspaceView(form, snapshots.is_reading, self._first_limit // 8)
        )
        self._output: deque[bytes] = deque()
        self._output_bytes: int = 0
        #: Called after a slice in which the output has grown or ended, and at a failure.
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
        except UnreadableValue as problem:
            self.fail(problem.message.decode("utf-8", "replace"))
            return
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
        self.on_output()

    def close(self) -> None:
        self.on_output = _nothing
        if not self.is_taken():
            self.fail(self.failure or "it was cancelled")


class ForklessSnapshots(Rule):
    """The running snapshots of one server, and the writes that wait for them."""

    def __init__(self, engine: Engine) -> None:
        self.engine: Engine = engine
        self.running: list[ForklessSnapshot] = []
        self.longest_slice_ns: int = 0
        self._for_room = WaitQueue()
        self._for_values = WaitQueue()
        self._reads: bool = False
        self._job = engine.scheduler.job("a snapshot")
        self._listener: Callable[[Session, Command, list[bytes]], None] = self._after_command
        engine.admission.rules[GATE_SNAPSHOT] = self

    @property
    def delayed_commands(self) -> int:
        """How often a command had to wait."""
        return self._for_room.total + self._for_values.total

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
            self._job.cancel()
            self._wake_writers()

    def go_on(self, problem: OSError | None) -> None:
        """End the pause between slices, because a thread has read what a snapshot waits for."""
        if self.running:
            self._job.cancel()
            self._job.start(self._run_slice)

    def is_full(self) -> bool:
        """Whether writes should wait."""
        return any(snapshot.is_full() for snapshot in self.running)

    def extra_bytes(self) -> int:
        return sum([snapshot.extra_bytes() for snapshot in self.running])

    # -- slices

    def _run_slice(self, end_ns: int) -> float | None:
        """The snapshots get equal parts of the slice."""
        engine = self.engine
        began_ns = engine.time.monotonic_ns()
        goes_on = False
        try:
            running = self.running
            for number, snapshot in enumerate(running):
                part_ns = (end_ns - began_ns) * (number + 1) // len(running)
                goes_on = snapshot.run_slice(began_ns + part_ns, self.is_full()) or goes_on
            spent_ns = engine.time.monotonic_ns() - began_ns
            self.longest_slice_ns = max(self.longest_slice_ns, spent_ns)
            engine.stats.note_latency(b"snapshot-slice", spent_ns)
            self._wake_writers()
        except Exception as defect:
            engine.log.defect("a snapshot failed", defect)
        if self.running:
            return 0.0 if goes_on else POLL_S
        return None

    def _wake_writers(self) -> None:
        if not self.is_full():
            self._for_values.wake_all()
            self._for_room.wake_all()

    # -- the gate

    def is_reading(self) -> bool:
        return self._reads and not self.engine.delivery.is_in_block()

    def _after_command(self, session: Session, command: Command, argv: list[bytes]) -> None:
        self._reads = False

    def apply(self, session: Session, command: Command, argv: list[bytes]) -> object:
        flags = command.flags
        self._reads = flags & (READONLY | WRITE | MAY_REPLICATE) == READONLY
        if not session.may_wait() or (self._reads and not flags & SCRIPT_RUNNER):
            return None
        is_block = command.full_name == b"exec" or flags & SCRIPT_RUNNER != 0
        if not is_block and not flags & (WRITE | MAY_REPLICATE):
            return None
        # Within a transaction or a script, each lookup counts as a change.
        queue = self._queue_for(session, calls_of(session, command, argv), is_block)
        if queue is not None:
            self._reads = False
        return queue

    def _queue_for(self, session: Session, calls: list[Call], is_block: bool) -> WaitQueue | None:
        """Where a write must wait: for room for the old data, or until a large value of it is written."""
        places = [(db.table, key) for call in calls for db, key in call.places(self.engine.keyspace.databases)]
        is_behind_others = self._for_room.has_older_than(session.retried)
        for snapshot in self.running:
            if (is_behind_others or snapshot.is_full()) and (
                is_block or any(snapshot.view.would_hold(table, key) for table, key in places)
            ):
                return self._for_room
        for snapshot in self.running:
            if any(snapshot.view.needs_value(table, key) for table, key in places):
                return self._for_values
        return None


def forkless_snapshots(engine: Engine) -> ForklessSnapshots:
    """Those of this server; the object is created for the first one."""
    found = engine.parts.find(ForklessSnapshots)
    if found is None:
        found = ForklessSnapshots(engine)
        engine.parts.add(found)
    return found


def _nothing() -> None:
    """The default of `on_output`.  It is no lambda, because a compiled one would keep its snapshot in a cycle."""
