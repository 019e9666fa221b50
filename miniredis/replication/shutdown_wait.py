"""Shutdown of a primary: pauses writes for up to `shutdown-timeout`, until its replicas have all data."""

from collections.abc import Callable
from typing import Final

from miniredis.dispatch.executor import Engine
from miniredis.dispatch.gates import GATE_HELD_KEYS
from miniredis.dispatch.postponing.pause import FOR_SHUTDOWN
from miniredis.dispatch.roles import ReplicaState
from miniredis.replication.history import History
from miniredis.replication.primary import Primary
from miniredis.replication.replica import Replica

#: Practically no limit: `end`, or the end of the process, ends the pause.
PAUSE_MS: Final = 1 << 40


class ShutdownWait:
    """The wait of one server for its replicas before it shuts down."""

    def __init__(self, engine: Engine, history: History, primary: Primary) -> None:
        self.engine: Engine = engine
        self.history: History = history
        self.primary: Primary = primary
        self._done: Callable[[], None] | None = None
        self._has_paused: bool = False
        self._wanted: int = 0
        self._deadline_ms: int = 0
        #: The replicas at the start of the wait; one that has left since is reported too.
        self._awaited: list[Replica] = []
        engine.stats.info_sources.setdefault(b"server", []).append(self.fields)

    def fields(self) -> list[tuple[str, object]]:
        """The line of INFO server that exists only during the wait."""
        if self._done is None:
            return []
        return [("shutdown_in_milliseconds", max(self._deadline_ms - self.primary.now_ms(), 0))]

    def lagging(self) -> int:
        """The number of replicas that have not acknowledged all data."""
        return sum(
            [each.state == ReplicaState.ONLINE and each.acked_offset < self._wanted for each in self.primary.replicas]
        )

    def begin(self, timeout_ms: int, done: Callable[[], None]) -> bool:
        """Pause writes, and call `done` when all replicas have all data; return False if they have it already."""
        self._wanted = self.history.offset()
        if self.engine.role.is_replica or timeout_ms <= 0 or self.lagging() == 0:
            return False
        self.engine.log("notice", f"Waiting up to {timeout_ms // 1000} seconds for replicas before shutting down.")
        self._done = done
        self._awaited = list(self.primary.replicas)
        self._deadline_ms = self.primary.now_ms() + timeout_ms
        self._has_paused = True
        self.engine.pause.begin(PAUSE_MS, writes_only=True, reason=FOR_SHUTDOWN)
        self.engine.held_keys.when_free(self._ask)  # a MIGRATE in progress has yet to delete its keys
        return True

    def _ask(self) -> None:
        if self._done is not None and not self.engine.role.is_replica:
            self._wanted = self.history.offset()
            self.primary.request_acknowledgements()

    def tick(self) -> None:
        """Check whether all replicas have all data: ten times a second, and after acknowledgements."""
        done = self._done
        if done is None:
            return
        is_migrating = self.engine.admission.gates & GATE_HELD_KEYS != 0
        if (is_migrating or self.lagging() > 0) and self.primary.now_ms() < self._deadline_ms:
            return
        self._done = None
        self._report()
        done()

    def _report(self) -> None:
        replicas, self._awaited = self._awaited, []
        behind = [each for each in replicas if each.state != ReplicaState.ONLINE or each.acked_offset < self._wanted]
        for each in behind:
            state = each.state.value if each in self.primary.replicas else "disconnected"
            missing = self._wanted - max(each.acked_offset, 0)
            self.engine.log(
                "notice", f"Lagging replica {each.name()} reported offset {missing} behind master, state={state}."
            )
        count = len(replicas)
        self.engine.log("notice", f"{count - len(behind)} of {count} replicas are in sync when shutting down.")

    def end(self) -> bool:
        """End the wait and the pause, because the shutdown was aborted; return whether the wait was still going on."""
        was_waiting = self._done is not None
        self._done = None
        self._awaited = []
        if self._has_paused:
            self._has_paused = False
            self.engine.pause.end(FOR_SHUTDOWN)
        return was_waiting
