"""Returns a node that has lost its nodes.conf to the shard of its data, if that shard has lost its primary.

Such a node starts as the primary of a new shard, and claims the slots of its keys in epoch 0.  That is right for a
restored backup, and for a copy that runs alone.  But if it meets its old cluster, and the primary that its files name
is dead, it may have the last copy of the data.  It then becomes a replica of that primary, as in Redis, with the ID
and the slot record of the old shard.  Without these, its data would not count in a failover or a query, and the old
primary would not follow it after a takeover.

If the primary runs, the node keeps its keys like any primary that yields slots (rule 10 of ownership.py).
"""

from __future__ import annotations

from typing import Final

from miniredis.cluster.host import RECORD_NOTE
from miniredis.cluster.ownership.orphans import UNREACHABLE
from miniredis.cluster.ownership.ownership import Ownership
from miniredis.cluster.ownership.record import Kind, SlotRecord, parse_record
from miniredis.cluster.protocol.node import ClusterNode
from miniredis.cluster.protocol.ranges import mask_of

#: The name of the note that keeps the loaded slot record, while the record of the new shard replaces it.
FORMER_NOTE: Final = b"former-slots"


class FormerShard:
    def __init__(self, ownership: Ownership) -> None:
        self.ownership = ownership
        self.world = ownership.world
        self.view = ownership.view

    def tick(self) -> None:
        """This must run before `Ownership.tick`, which writes the record of the new shard."""
        world, myself = self.world, self.view.myself
        shard_id, primary_id = world.left_shard()
        primary = self.view.find(primary_id)
        is_new = myself.is_primary and not myself.config_epoch and not myself.replicas
        if not (primary_id and is_new) or (primary is not None and primary.heard_ms):
            self._put(FORMER_NOTE, b"")
            return
        text = world.notes.texts.get(FORMER_NOTE) or world.notes.texts.get(RECORD_NOTE)
        # A primary of Redis or Valkey sends no record.
        former = parse_record(text) if text else SlotRecord(shard_id, owned=world.used_mask())
        if former.shard_id != shard_id:
            return
        if primary is None or not self._is_needed_by(primary, former):
            self._put(FORMER_NOTE, former.encode())
            return
        world.log("notice", f"This node has the data of {primary_id.decode()}, which is dead: it becomes its replica")
        world.engine.storage.keep_copy()  # clients may have written to this node meanwhile
        self._put(RECORD_NOTE, former.encode() if former.history else b"")
        self._put(FORMER_NOTE, b"")
        self.ownership.participant.follow(primary)

    def _is_needed_by(self, primary: ClusterNode, former: SlotRecord) -> bool:
        """Whether the primary is dead and still has the record's slots, and we have no keys of other slots."""
        is_dead = primary.link_failure or primary.flags & UNREACHABLE
        known = former.owned | former.copies | former.slots(Kind.IMPORTING)
        return bool(is_dead and mask_of(primary.ranges) & former.owned and not self.world.used_mask() & ~known)

    def _put(self, name: bytes, text: bytes) -> None:
        if self.world.notes.texts.get(name, b"") != text and self.ownership.is_leading():
            self.world.put_note(name, text)
