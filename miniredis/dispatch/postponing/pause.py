"""CLIENT PAUSE: postpones all commands, or only those that may write, until the pause ends."""

from dataclasses import dataclass
from typing import Final

from miniredis.commands.declaration import MAY_REPLICATE, PUBSUB, Command
from miniredis.dispatch.admission import Admission
from miniredis.dispatch.calls import Call, calls_of
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.environment import DelayedCall, TimeSource
from miniredis.dispatch.gates import GATE_PAUSED, GATE_REPLICA
from miniredis.dispatch.hooks import ScriptHooks
from miniredis.dispatch.postponing.queues import WaitQueue
from miniredis.dispatch.rules import Rule
from miniredis.keyspace.keyspace import Keyspace

#: Reasons for a pause, as INFO shows them.
BY_CLIENT: Final = "client_pause"
FOR_FAILOVER: Final = "failover_in_progress"
FOR_SHUTDOWN: Final = "shutdown_in_progress"
FOR_FIRST_BASE: Final = "aof_base_in_progress"
FOR_SLOT_MIGRATION: Final = "slot_migration_in_progress"
#: The flags of a command that publishes.
MESSAGE: Final = PUBSUB | MAY_REPLICATE


@dataclass(eq=False)
class PauseRequest:
    """The pause for one reason."""

    until_ns: int
    writes_only: bool


class Pause(Rule):
    """The pause of one server, which combines the pauses for all reasons: the longest time, the strictest mode.

    Starting a pause again for the same reason keeps the later end and the new mode.  Ending a pause affects only its
    own reason.  During a pause no key is expired or evicted: expired keys are invisible, but not deleted.
    """

    def __init__(self, keyspace: Keyspace, admission: Admission, scripting: ScriptHooks, time: TimeSource) -> None:
        self._keyspace = keyspace
        self._admission = admission
        self._scripting = scripting
        self._time = time
        self.writes_only = False
        #: The reason of the pause that ends last.
        self.reason: str = BY_CLIENT
        self._requests: dict[str, PauseRequest] = {}
        self._queue = WaitQueue()
        self._timer: DelayedCall | None = None
        admission.rules[GATE_PAUSED] = self

    def is_on(self) -> bool:
        return bool(self._admission.gates & GATE_PAUSED)

    def left_ms(self) -> int:
        """The remaining time in milliseconds; 0 without a pause."""
        if not self.is_on():
            return 0
        return max(self._requests[self.reason].until_ns - self._time.monotonic_ns(), 0) // 1_000_000

    def begin(self, timeout_ms: int, writes_only: bool, reason: str = BY_CLIENT) -> None:
        request = PauseRequest(self._time.monotonic_ns() + timeout_ms * 1_000_000, writes_only)
        known = self._requests.get(reason)
        if known is not None:
            request.until_ns = max(request.until_ns, known.until_ns)
        self._requests[reason] = request
        self._settle()
        if known is not None and known.writes_only != writes_only:
            self._queue.wake_all()

    def end(self, reason: str = BY_CLIENT) -> None:
        """End the pause for this reason."""
        self._requests.pop(reason, None)
        self._settle()
        self._queue.wake_all()

    def _end_expired(self) -> None:
        now_ns = self._time.monotonic_ns()
        for reason, request in list(self._requests.items()):
            if request.until_ns <= now_ns:
                del self._requests[reason]
        self._settle()
        self._queue.wake_all()

    def _settle(self) -> None:
        """Combine the pauses for all reasons, and set the timer for the first one that ends."""
        if self._timer is not None and self._timer.active():
            self._timer.cancel()
        self._timer = None
        requests = self._requests
        self._keyspace.set_frozen(len(requests) > 0)
        if not requests:
            self._admission.gates &= ~GATE_PAUSED
            return
        self._admission.gates |= GATE_PAUSED
        self.writes_only = True
        longest_ns = -1
        next_ns = -1
        for reason, request in requests.items():
            self.writes_only = self.writes_only and request.writes_only
            if request.until_ns > longest_ns:
                longest_ns = request.until_ns
                self.reason = reason
            if next_ns < 0 or request.until_ns < next_ns:
                next_ns = request.until_ns
        left_s = max(next_ns - self._time.monotonic_ns(), 0) / 1e9
        self._timer = self._time.call_later(left_s, self._end_expired)

    def apply(self, session: Session, command: Command, argv: list[bytes]) -> object:
        if session.is_replica or not session.may_wait():
            return None
        if self.writes_only and not any(self._writes(call) for call in calls_of(session, command, argv)):
            return None
        if session.takes_slots and len(self._requests) == 1 and self.reason == FOR_SLOT_MIGRATION:
            return None  # two nodes that send each other slots would wait for each other
        is_for_log = len(self._requests) == 1 and self.reason == FOR_FIRST_BASE
        if is_for_log and (self._admission.gates & GATE_REPLICA or command.flags & MESSAGE == MESSAGE):
            return None  # nothing here is promised to be in the log, and sentinels must not wait
        if command.full_name in (b"reset", b"quit") or command.container == b"client":
            # These must run, or clients could not inspect or end the pause.
            return None
        session.is_blocked = True
        return self._queue

    def _writes(self, call: Call) -> bool:
        only_reads = self._scripting.only_reads
        return call.may_write() and not (call.is_script() and only_reads and only_reads(call.command, call.argv))
