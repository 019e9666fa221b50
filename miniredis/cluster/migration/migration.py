"""Common parts of both sides of a slot migration."""

from __future__ import annotations

from enum import Enum
from typing import TYPE_CHECKING, Final

from miniredis.cluster.protocol.ranges import Ranges, format_range, mask_of, slots_in
from miniredis.resp.replies import MapReply

if TYPE_CHECKING:
    from miniredis.cluster.local_node import LocalNode

#: The command that nodes use for slot migrations.
SYNCSLOTS: Final = (b"CLUSTER", b"SYNCSLOTS")
DEPOSED: Final = b"The primary of this shard has changed"


class MigrationState(Enum):
    """The state of a migration, as CLUSTER GETSLOTMIGRATIONS names it."""

    CONNECTING = b"connecting"
    SNAPSHOTTING = b"snapshotting"
    RECEIVE_SNAPSHOT = b"receive-snapshot"
    WAITING_FOR_PAUSED = b"waiting-for-paused"
    FAILOVER_REQUESTED = b"failover-requested"
    FAILOVER_PAUSED = b"failover-paused"
    FAILOVER_GRANTED = b"failover-granted"
    SUCCESS = b"success"
    FAILED = b"failed"
    CANCELLED = b"cancelled"


class Migration:
    """A slot migration, on either side, as CLUSTER GETSLOTMIGRATIONS shows it."""

    operation = b""

    def __init__(self, cluster: LocalNode, name: bytes, source_id: bytes, target_id: bytes, ranges: Ranges) -> None:
        self.cluster = cluster
        self.name = name
        self.source_id = source_id
        self.target_id = target_id
        self.ranges = ranges
        self.slots = set(slots_in(ranges))
        self.mask = mask_of(ranges)
        self.term = cluster.world.term()
        self.state = MigrationState.CONNECTING
        self.message = b""
        self.is_over = False
        #: Unix times, which are only shown; -1: not yet.
        self.created_ms = self.started_ms = cluster.engine.time.wall_ms()
        self.updated_s = self.acked_s = self.created_ms // 1000
        self.ended_ms = -1
        #: Monotonic times: when the other side last answered, and when writes were paused; -1: not yet.
        self.heard_ms = cluster.world.now_ms()
        self.paused_ms = -1
        #: For how long a migration that has succeeded has paused writes.
        self.pause_ms = 0

    def acknowledged(self) -> None:
        self.heard_ms = self.cluster.world.now_ms()
        self.acked_s = self.cluster.engine.time.wall_ms() // 1000

    def is_in_term(self) -> bool:
        """Whether this node has been the primary since the migration began, and no failover is under way."""
        return self.cluster.world.term() == self.term and self.cluster.ownership.is_leading()

    def enter(self, state: MigrationState, message: bytes = b"") -> None:
        self.state = state
        self.message = message
        now_ms, unix_ms = self.cluster.world.now_ms(), self.cluster.engine.time.wall_ms()
        self.updated_s = unix_ms // 1000
        if state == MigrationState.FAILOVER_PAUSED:
            self.paused_ms = now_ms
        if state == MigrationState.SUCCESS and self.paused_ms >= 0:
            self.pause_ms = now_ms - self.paused_ms
        if self.is_over:
            self.ended_ms = unix_ms
        if state == MigrationState.FAILED:  # the command that began it has replied OK
            text = b"The %s of the slots %s has failed: %s" % (
                self.operation.lower(),
                self._slots_text()[:200],
                message,
            )
            self.cluster.engine.log("warning", text.decode(errors="replace"))

    def _slots_text(self) -> bytes:
        return b" ".join([format_range(first, last) for first, last in self.ranges])

    def describe(self) -> MapReply:
        ranges = self._slots_text()
        return MapReply(
            [
                b"name", self.name, b"operation", self.operation, b"slot_ranges", ranges,
                b"target_node", self.target_id, b"source_node", self.source_id, b"create_time", self.created_ms // 1000,
                b"last_update_time", self.updated_s, b"last_ack_time", self.acked_s, b"state", self.state.value,
                b"message", self.message, b"cow_size", 0, b"remaining_repl_size", 0,
            ]
        )  # fmt: skip
