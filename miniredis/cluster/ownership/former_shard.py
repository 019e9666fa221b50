"""Returns a node that has lost its nodes.conf to the shard whose data it has.

Such a node starts as the primary of a new shard, and claims the slots of its keys in epoch 0.  That is right for a
restored backup, and for a copy that runs alone.  If it meets its old cluster, another node has a better claim, and it
becomes a replica of that node, as in Redis.  It needs the ID and the slot record of its old shard for that: otherwise
its data would not count in a failover or a query, and the old primary would not follow it after a takeover.
"""

from __future__ import annotations

from typing import Final

from miniredis.cluster.host import RECORD_NOTE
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
        world = self.world
        if not world.is_new_primary() or (former := self._former()).shard_id in (b"", self.view.myself.shard_id):
            self._put(FORMER_NOTE, b"")
        elif (owner := self._owner_of(former)) is None:
            self._put(FORMER_NOTE, former.encode())
        else:
            world.log("notice", f"This node has data of the shard of {owner.id.decode()}, and becomes its replica")
            world.engine.storage.keep_copy()  # clients may have written to this node meanwhile
            self._put(RECORD_NOTE, former.encode() if former.history else b"")
            self._put(FORMER_NOTE, b"")
            owner.shard_id = former.shard_id
            self.ownership.participant.follow(owner)

    def _former(self) -> SlotRecord:
        """The record that the node has started with."""
        texts, replication = self.world.notes.texts, self.world.engine.role.replication
        if text := texts.get(FORMER_NOTE) or texts.get(RECORD_NOTE):
            return parse_record(text)
        # A primary of Redis or Valkey sends no record, but the files of its replica name the shard.
        return SlotRecord(replication.left_shard() if replication else b"", owned=self.world.used_mask())

    def _owner_of(self, former: SlotRecord) -> ClusterNode | None:
        """The primary of the record's shard, if it has our slots, and we have no keys of another shard."""
        known = former.owned | former.copies | former.slots(Kind.IMPORTING)
        for node in self.view.primaries():
            shared = (mask_of(node.ranges) & former.owned).bit_count()
            # Only a node itself tells its shard ID, so a dead one is recognised by its slots.
            is_unknown = node.shard_id == node.id and not node.heard_ms
            is_of_shard = 2 * shared > former.owned.bit_count() if is_unknown else node.shard_id == former.shard_id
            if is_of_shard and shared and not self.world.used_mask() & ~known:
                return node
        return None

    def _put(self, name: bytes, text: bytes) -> None:
        if self.world.notes.texts.get(name, b"") != text and self.ownership.is_leading():
            self.world.put_note(name, text)
