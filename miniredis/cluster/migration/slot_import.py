"""The target's side of a slot migration."""

from __future__ import annotations

from collections.abc import Callable

from miniredis.cluster.local_node import LocalNode
from miniredis.cluster.migration.migration import Migration, MigrationState
from miniredis.cluster.protocol.ranges import Ranges, slots_in
from miniredis.dispatch.clients.session import Session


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
        self.enter(MigrationState.RECEIVE_SNAPSHOT)

    def received_bytes(self) -> int:
        return self.session.bytes_in - self._began_bytes

    def finish(self) -> int:
        """Take over the slots; return the new config epoch."""
        view = self.cluster.view
        for slot in self.slots:
            view.assign(slot, view.myself)
        view.raise_own_epoch()
        view.save_later(sync=True)
        view.must_update = True
        self._end(MigrationState.SUCCESS)
        self.cluster.participant.settle()
        self.cluster.participant.announce_to(view.peers())
        return view.myself.config_epoch

    def fail(self, message: bytes) -> None:
        if not self.is_over:
            self._end(MigrationState.FAILED, message)
            self.cluster.world.drop_keys(sorted(self.slots))

    def _end(self, state: MigrationState, message: bytes = b"") -> None:
        self.is_over = True
        self.enter(state, message)
        self.cluster.engine.stats.counters.slot_import_bytes += self.received_bytes()
        self.cluster.world.importing -= self.slots
        self.cluster.world.routes_changed()
        if self.session.takes_slots:
            self.session.close_after_output()
        if self.task is not None and state == MigrationState.SUCCESS:
            self.task.succeed()
        elif self.task is not None:
            self.task.fail(message)
