"""Atomic slot migration: slots move to another node with all their keys at once.

      source: connecting --established--> copying --little is left--> paused --all sent--> handing over --> success
      target: established --receives keys, hidden from clients--> finished: a new epoch, it owns the slots

The source serves the slots until the end.  It sends a snapshot of each slot and the commands that follow it
(slot_stream.py).  When few bytes are left, writes are paused until the target has them all.  After an error up to then
the source keeps the slots, and the target deletes the received keys.  ownership/ownership.py explains the handover.
"""

from collections.abc import Callable
from dataclasses import replace

from miniredis.cluster.host import DROP_SLICE
from miniredis.cluster.local_node import LocalNode
from miniredis.cluster.migration.migration import Migration, MigrationState
from miniredis.cluster.migration.moving import Target, TargetLinks
from miniredis.cluster.migration.slot_export import NO_LINKS, Export, Exports
from miniredis.cluster.migration.slot_import import Import, ImportRequest
from miniredis.cluster.migration.slot_senders import MiniredisSender, RedisSender, SlotSender, ValkeySender
from miniredis.cluster.ownership.record import Kind, Transfer
from miniredis.cluster.protocol.node import ClusterNode
from miniredis.cluster.protocol.ranges import mask_of, ranges_of
from miniredis.dispatch.clients.session import Session
from miniredis.resp.errors import error


class Migrations(Exports):
    """The migrations in progress at this node, and the last ones that ended."""

    def __init__(self, cluster: LocalNode) -> None:
        self.cluster = cluster
        self.log: list[Migration] = []
        #: The node names that nodes of Redis have sent, by connection ID.
        self.callers: dict[int, bytes] = {}
        #: The import task that waits for a migration with this name or these slots.
        self.find_request: Callable[[bytes, set[int]], ImportRequest | None] = lambda name, slots: None
        cluster.engine.role.node_secret = lambda: cluster.view.internal_secret

    def add(self, migration: Migration) -> None:
        self.log.insert(0, migration)
        most = max(self.cluster.engine.config.int("cluster-slot-migration-log-max-len"), 1)
        self.log[most:] = [each for each in self.log[most:] if not each.is_over]

    def tick(self) -> None:
        for export in self.exports():
            export.tick()
        for job in self.imports():
            job.tick()

    def cancel_imports(self, slots: int) -> None:
        for job in self.imports():
            if job.mask & slots:
                job.fail(b"The source has given up")

    def exports(self) -> list[Export]:
        return [each for each in self.log if isinstance(each, Export) and not each.is_over]

    def imports(self) -> list[Import]:
        return [each for each in self.log if isinstance(each, Import) and not each.is_over]

    def sender_for(self, export: Export, link: Target) -> SlotSender:
        return ValkeySender(export, link) if export.kind == b"valkey" else MiniredisSender(export, link)

    def resume_writes(self) -> None:
        if not any(each.state == MigrationState.FAILOVER_PAUSED for each in self.exports()):
            self.cluster.world.resume_writes(is_migration=True)

    def begin_export(self, node: ClusterNode, slots: set[int], name: bytes = b"") -> None:
        """Start an export.  `name`: the target's name for it, if the target requested it."""
        if self.cluster.engine.parts.find(TargetLinks) is None:
            raise error(NO_LINKS)
        name = name or b"%040x" % self.cluster.world.random.getrandbits(160)
        export = Export(self.cluster, name, node, ranges_of(slots), self)
        self.add(export)
        export.begin()

    def cancel_all(self) -> int:
        exports = self.exports()
        for export in exports:
            export.fail(b"", MigrationState.CANCELLED)
        return len(exports)

    def serve(self, session: Session, node: ClusterNode, name: bytes, slots: set[int]) -> None:
        """Handle a Redis's request for slots, which may be the result of our own request to it."""
        if any(isinstance(each, Export) and each.is_cancelling and each.slots == slots for each in self.log):
            raise error(b"The migration was cancelled")
        for export in self.exports():
            if export.slots == slots and export.node is node and export.sender is None:
                export.name = name
                export.sender = RedisSender(export, session)
                return
        export = Export(self.cluster, name, node, ranges_of(slots), self)
        self.add(export)
        export.sender = RedisSender(export, session)

    def forget_caller(self, session: Session) -> None:
        self.callers.pop(session.id, None)

    def redis_sender_of(self, name: bytes, session: Session | None) -> RedisSender:
        """The sender for a Redis, by the name of its task or by its first connection.  Raises an error reply."""
        for export in self.exports():
            sender = export.sender
            if isinstance(sender, RedisSender) and (sender.main is session or export.name == name):
                return sender
        raise error(b"Unknown slot migration")

    def establish(self, session: Session, source_id: bytes, name: bytes, slots: set[int]) -> Import:
        """Start an import for a source that has connected."""
        view = self.cluster.view
        source = view.find(source_id)
        if view.myself.is_replica or source is None:
            raise error(b"Unknown source, or not a primary")
        if any(view.owners[slot] is not source for slot in slots):
            raise error(b"Slots are not served by the source")
        if slots & self.cluster.world.importing:
            raise error(b"Slots are being imported already")
        record, mask = self.cluster.ownership.current(), mask_of(ranges_of(slots))
        if mask & record.kept():
            raise error(b"The target keeps hidden keys of these slots: see its log")
        if mask & (record.owned | record.slots(Kind.IMPORTING)):
            raise error(b"An earlier migration of these slots has not ended")
        task = self.find_request(name, slots)
        for slot in slots:
            while self.cluster.world.remove_keys(slot, DROP_SLICE):
                pass
        job = Import(self.cluster, name, source_id, ranges_of(slots), session)
        self.cluster.world.importing |= slots
        # A successor that lacks the end of an asynchronous stream must believe the bus that it has these slots.
        given = record.given if self.cluster.world.is_synchronous() else record.given & ~mask
        self.cluster.ownership.write(replace(record, copies=record.copies | mask, given=given))
        self.cluster.world.routes_changed()
        self.add(job)
        job.task = task
        if task is not None:
            task.established()
        session.on_closed.append(lambda _: job.fail(b"The connection to the source broke"))
        return job

    def import_of(self, session: Session) -> Import:
        """The import of this connection.  Raises an error reply."""
        for job in self.imports():
            if job.session is session:
                return job
        raise error(b"Unknown slot migration")

    def finish(self, session: Session, name: bytes, offer: bytes = b"", shard_id: bytes = b"") -> object:
        """`offer` and `shard_id` come from a source that keeps a slot record."""
        job = self.import_of(session)
        if job.name != name:
            raise error(b"Unknown slot migration")
        return job.finish(Transfer(Kind.RECEIPT, job.mask, shard_id, job.source_id, offer) if offer else None)
