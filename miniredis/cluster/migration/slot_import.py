"""The target's side of a slot migration."""

from collections.abc import Callable

from twisted.internet.defer import Deferred

from miniredis.cluster.local_node import LocalNode
from miniredis.cluster.migration.migration import DEPOSED, Migration, MigrationState
from miniredis.cluster.ownership.record import Transfer
from miniredis.cluster.protocol.ranges import Ranges, slots_in
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.gates import GATE_IMPORT
from miniredis.resp.errors import error

SHORTEST_STALL_MS = 1000


class ImportRequest:
    """This node has asked another for slots; the import that follows reports here."""

    def __init__(self, name: bytes, source_id: bytes, ranges: Ranges) -> None:
        self.name = name
        self.source_id = source_id
        self.ranges = ranges
        self.slots = set(slots_in(ranges))

    def bounds(self) -> list[bytes]:
        """First and last slot of each range, as arguments of a command."""
        return [b"%d" % slot for each in self.ranges for slot in each]

    def established(self) -> None:
        """The source begins to send the keys."""
        raise NotImplementedError

    def succeed(self) -> None:
        """This node owns the slots now."""
        raise NotImplementedError

    def fail(self, message: bytes) -> None:
        """The import has failed; its keys were deleted."""
        raise NotImplementedError


class Import(Migration):
    """The target's side of a migration; it ends with the connection of the source."""

    operation = b"IMPORT"

    def __init__(self, cluster: LocalNode, name: bytes, source_id: bytes, ranges: Ranges, session: Session) -> None:
        super().__init__(cluster, name, source_id, cluster.view.myself.id, ranges)
        self.session = session
        self.task: ImportRequest | None = None
        #: Runs the next SYNCSLOTS subcommand of a Valkey source; None until its first one.
        self.on_valkey: Callable[[bytes], None] | None = None
        self._began_bytes = session.bytes_in
        self._generations = self._present_generations()
        #: The slots are in the record: the import can no longer be cancelled.
        self._is_taken = False
        self._tick_ms = cluster.world.now_ms()
        self._has_stalled = False
        # The source has checked its commands, and decides when a key has expired.
        session.takes_slots = session.is_replaying = True
        session.gates |= GATE_IMPORT
        cluster.engine.clients.limit_arguments(session)
        self.enter(MigrationState.RECEIVE_SNAPSHOT)

    def _present_generations(self) -> list[int]:
        return [database.generation for database in self.cluster.engine.keyspace.databases]

    def tick(self) -> None:
        """Notice a failover, a flush, and a stall of this process."""
        world = self.cluster.world
        limit_ms = self.cluster.engine.config.int("cluster-slot-migration-write-pause-timeout") // 2
        self._has_stalled |= world.now_ms() - self._tick_ms > max(limit_ms, SHORTEST_STALL_MS)
        self._tick_ms = world.now_ms()
        source = self.cluster.view.find(self.source_id)
        if world.term() != self.term:
            self.fail(DEPOSED)
        elif self._present_generations() != self._generations:
            self.fail(b"The database was flushed")
        elif source is None or source.has_failed or source.is_replica:
            self.fail(b"The source has failed or is no primary any more")

    def received_bytes(self) -> int:
        return self.session.bytes_in - self._began_bytes

    def finish(self, receipt: Transfer | None = None) -> Deferred[object]:
        """Take the slots; the result is the new config epoch or an error reply.

        A source that wants no receipt serves the slots again after a timeout.
        """
        ownership, view = self.cluster.ownership, self.cluster.view
        self.tick()
        if not self.is_in_term() or view.may_be_replaced():
            self.fail(DEPOSED)
        elif receipt is None and self._has_stalled:
            self.fail(b"This node has stalled, so the source may serve the slots again")
        result: Deferred[object] = Deferred()
        if self.is_over or self._is_taken:
            result.callback(error(self.message or b"Unknown slot migration"))
            return result

        def committed(is_committed: bool) -> None:
            ownership.in_handover &= ~self.mask
            if is_committed:
                ownership.claim(self.mask & self.cluster.world.record.owned)
                self._end(MigrationState.SUCCESS)
            else:
                self._end(MigrationState.FAILED, b"The replicas have not confirmed the handover; it may still hold")
            result.callback(view.myself.config_epoch if is_committed else error(self.message))

        def synced() -> None:
            if self.is_in_term():
                ownership.when_committed(committed)
            else:
                committed(is_committed=False)

        # rare: a target takes its slots
        self._is_taken = True
        record = ownership.current().taking(self.mask)
        ownership.in_handover |= self.mask
        ownership.write(record if receipt is None else record.adding(receipt), arrived=self.mask)
        log = ownership.engine.replying.log_buffer
        if log is None or self.cluster.world.is_synchronous():
            synced()
        else:
            log.after_sync(synced)  # the keys are old, so `appendfsync everysec` does not allow their loss
        return result

    def fail(self, message: bytes) -> None:
        if not self.is_over and not self._is_taken:
            self._end(MigrationState.FAILED, message)
            if self.is_in_term():
                self.cluster.world.drop_keys(sorted(self.slots))

    def _end(self, state: MigrationState, message: bytes = b"") -> None:
        self.is_over = True
        self.enter(state, message)
        self.cluster.engine.stats.counters.slot_import_bytes += self.received_bytes()
        self.cluster.world.importing -= self.slots
        self.cluster.world.routes_changed()
        self.session.takes_slots = self.session.is_replaying = False
        self.session.gates &= ~GATE_IMPORT
        self.cluster.engine.keyspace.show_expired(shown=False)
        self.cluster.engine.clients.limit_arguments(self.session)
        if self.on_valkey is not None or state != MigrationState.SUCCESS:
            # Keys that are still on their way must not replace those of a later import.
            self.session.close_after_output()
        if self.task is not None and state == MigrationState.SUCCESS:
            self.task.succeed()
        elif self.task is not None:
            self.task.fail(message)
