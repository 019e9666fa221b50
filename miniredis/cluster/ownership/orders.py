"""An operator's changes of the slot record: ADDSLOTS, DELSLOTS and SETSLOT.  Each may raise an error reply."""

from dataclasses import replace

from miniredis.cluster.host import DROP_SLICE
from miniredis.cluster.ownership.held_slots import UNDECIDED
from miniredis.cluster.ownership.ownership import Ownership
from miniredis.cluster.ownership.record import Kind, SlotRecord, Transfer, slots_of
from miniredis.cluster.protocol.node import ClusterNode
from miniredis.cluster.protocol.ranges import mask_of, ranges_of
from miniredis.keyspace.write_record import FOR_REPLICAS
from miniredis.resp.errors import ReplyError, error


def _marked(record: SlotRecord, kind: Kind, slot: int, node: ClusterNode) -> SlotRecord:
    return record.stable(1 << slot).adding(Transfer(kind, 1 << slot, node.shard_id, node.id))


class Orders:
    def __init__(self, ownership: Ownership) -> None:
        self.ownership = ownership
        self.world = ownership.world
        self.view = ownership.view
        #: The slots with kept keys in the last DELSLOTS, and until when the repair that has sent it may go on.
        self._repaired = 0
        self._repair_end_ms = 0

    def set_owned(self, slots: list[int], *, is_owned: bool) -> None:
        if self.view.myself.is_primary and self.world.record.shard_id:
            record, mask = self.ownership.current(), mask_of(ranges_of(slots))
            if not is_owned:
                self._repaired = mask & record.kept()
                self._repair_end_ms = self.world.now_ms() + self.world.settings.node_timeout_ms
            self._protect_owner(record, mask)
            self.ownership.write(record.taking(mask) if is_owned else record.giving(mask))

    def _protect_owner(self, record: SlotRecord, slots: int) -> None:
        """Stop `redis-cli --cluster fix` at its first step, STABLE or DELSLOTS: it would make kept keys valid."""
        for slot in slots_of(slots & record.kept()):
            owner = self.view.owners[slot]
            if owner is not None and not owner.has_failed and self.world.keys_in(slot):
                raise error(b"This node keeps hidden keys of slot %d: see its log" % slot)

    def _outside_of_handover(self, slot: int) -> SlotRecord:
        record = self.ownership.current()
        if record.slots(Kind.OFFER) >> slot & 1 or slot in self.world.importing:
            raise ReplyError(UNDECIDED)
        return record

    def _without_copies(self, record: SlotRecord, slot: int) -> SlotRecord:
        while record.copies >> slot & 1 and self.world.remove_keys(slot, DROP_SLICE):
            pass
        return replace(record, copies=record.copies & ~(1 << slot))

    def stabilise(self, slot: int) -> None:
        record = self._outside_of_handover(slot)
        self._protect_owner(record, 1 << slot)
        self.view.migrating_to.pop(slot, None)
        self.view.importing_from.pop(slot, None)
        self.ownership.write(record.stable(1 << slot))

    def migrate(self, slot: int, target: ClusterNode) -> None:
        record = self._outside_of_handover(slot)
        if not record.owned >> slot & 1:
            raise error(b"I'm not the owner of hash slot %d" % slot)
        self.ownership.write(_marked(record, Kind.MIGRATING, slot, target))

    def import_from(self, slot: int, source: ClusterNode) -> None:
        record = self._without_copies(self._outside_of_handover(slot), slot)
        self.ownership.write(_marked(record.giving(1 << slot), Kind.IMPORTING, slot, source))

    def assign(self, slot: int, node: ClusterNode) -> None:
        """SETSLOT NODE; it also decides an offer."""
        if node is self.view.myself:
            self._take(slot)
        elif self.view.owners[slot] is self.view.myself or self.world.record.owned >> slot & 1:
            self._give(slot, node)
        else:
            # With --cluster-search-multiple-owners a repair ignores the refusal of DELSLOTS, and sends the keys after
            # this command.  At other times it must succeed: every reshard ends with it on all primaries.
            if self._repaired >> slot & 1 and self.world.now_ms() < self._repair_end_ms:
                self._protect_owner(self.world.record, 1 << slot)
            self.view.assign(slot, node)

    def _take(self, slot: int) -> None:
        view, ownership = self.view, self.ownership
        record = self._outside_of_handover(slot) if slot in self.world.importing else ownership.current()
        was_importing = record.slots(Kind.IMPORTING) >> slot & 1
        if not (slot in view.migrating_to and self.world.keys_in(slot)):
            record = self._without_copies(record, slot).taking(1 << slot)
        view.assign(slot, view.myself)
        ownership.write(record, arrived=was_importing << slot)
        if was_importing:
            if view.raise_own_epoch():
                self.world.log("notice", f"configEpoch set to {view.myself.config_epoch} after importing slot {slot}")
            ownership.participant.announce_to(view.peers())

    def _give(self, slot: int, node: ClusterNode) -> None:
        view, ownership = self.view, self.ownership
        record = ownership.current()
        if record.slots(Kind.OFFER) >> slot & 1:
            ownership.release(1 << slot, node)
        elif not self.world.keys_in(slot):
            view.assign(slot, node)
            ownership.write(record.giving(1 << slot))
            ownership.leave_to(node)
        elif view.owners[slot] is view.myself:
            raise error(
                b"Can't assign hashslot %d to a different node while I still hold keys for this hash slot." % slot
            )
        else:
            view.assign(slot, node)  # the keys stay until that node confirms its claim

    # -- Valkey replicates SETSLOT itself

    def tell_valkey_replicas(self, argv: list[bytes]) -> None:
        if any(node.server_kind() == b"valkey" for node in self.view.myself.replicas):
            self.world.engine.delivery.log_command(argv, FOR_REPLICAS)

    def follow_primary(self, slot: int, words: list[bytes]) -> None:
        view, ownership = self.view, self.ownership
        action = words[0].lower().decode("latin-1")
        node = view.find(words[1]) if len(words) > 1 else None
        ownership.told = ownership.told.stable(1 << slot)
        if node is not None and action in (Kind.MIGRATING, Kind.IMPORTING):
            ownership.told = _marked(ownership.told, Kind(action), slot, node)
        elif node is not None and node.is_primary:
            view.assign(slot, node)
            view.save_later()
            view.must_update = True
            ownership.participant.settle()
