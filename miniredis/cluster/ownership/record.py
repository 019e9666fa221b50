"""The slot record of a shard, and its changes.  ownership.py says why they are safe.

A set of slots is an integer with a bit for each slot, since the record is compared with the bus's view at every tick.
"""

import json
import re
from dataclasses import dataclass, replace
from enum import StrEnum
from functools import lru_cache

from miniredis.cluster.protocol.ranges import Ranges, format_range, parse_range, slots_in

#: The name of an IMPORTING state that no operator has set: it keeps keys that may be the only copy.
KEPT = b"kept"
#: A record has at most so many epochs; the oldest are merged.
MAX_EPOCHS = 16


@lru_cache(maxsize=64)
def ranges_in(mask: int) -> Ranges:
    return tuple((run.start(), run.end() - 1) for run in re.finditer("1+", f"{mask:b}"[::-1]))


def slots_of(mask: int) -> list[int]:
    return list(slots_in(ranges_in(mask)))


def format_mask(mask: int) -> str:
    return b" ".join([format_range(*each) for each in ranges_in(mask)]).decode()


def parse_mask(text: str) -> int:
    mask = 0
    for word in text.encode().split():
        first, last = parse_range(word)
        mask |= (2 << last) - (1 << first)
    return mask


class Kind(StrEnum):
    #: The states of CLUSTER SETSLOT.
    MIGRATING = "migrating"
    IMPORTING = "importing"
    #: The other shard has all keys, and may take the slots.
    OFFER = "offer"
    #: We have taken the slots of an offer, and the other shard may not know it yet.
    RECEIPT = "receipt"


@dataclass(frozen=True)
class Transfer:
    """Slots on their way to or from another shard."""

    kind: Kind
    slots: int
    #: The other shard, and its primary when the transfer began.
    shard_id: bytes
    node_id: bytes
    #: Of an offer and its receipt; it is never used again.  Empty if the target keeps no record.
    name: bytes = b""


@dataclass(frozen=True)
class SlotRecord:
    #: Empty: there is no record.
    shard_id: bytes = b""
    #: The replication ID of the primary that wrote it.
    history: bytes = b""
    owned: int = 0
    #: Slots that the shard has given away, whatever the bus says.
    given: int = 0
    #: Slots whose keys here are copies of another shard's: they are hidden, and deleted unless an import is running.
    copies: int = 0
    transfers: tuple[Transfer, ...] = ()
    #: The owned slots by the config epoch in which they came, oldest first.  A stored record may lack them.
    epochs: tuple[tuple[int, int], ...] = ()
    #: The owned slots that a migration has brought, with their keys.
    moved: int = 0

    def owned_by(self, epoch: int) -> int:
        """The slots that came in this epoch or earlier."""
        return sum(slots for since, slots in self.epochs if since <= epoch)

    def newer_than(self, other: SlotRecord) -> int:
        """The slots that both records own, and that came to this one later."""
        return sum(slots & other.owned_by(since - 1) for since, slots in self.epochs)

    def dated(self, epoch: int, slots: int) -> SlotRecord:
        """Give this epoch to those of the slots that have none, and forget the epochs of slots that are gone."""
        epochs = {since: each & self.owned for since, each in self.epochs}
        epochs[epoch] = epochs.get(epoch, 0) | slots & self.owned & ~sum(epochs.values())
        found = sorted(each for each in epochs.items() if each[1])
        if len(found) > MAX_EPOCHS:
            found[:2] = [(found[1][0], found[0][1] | found[1][1])]
        return replace(self, epochs=tuple(found))

    def kept(self) -> int:
        return sum(each.slots for each in self.of_kind(Kind.IMPORTING) if each.name == KEPT)

    def of_kind(self, *kinds: Kind) -> list[Transfer]:
        return [each for each in self.transfers if each.kind in kinds]

    def slots(self, *kinds: Kind, shard_id: bytes | None = None) -> int:
        """The slots of such transfers, with one shard or with any."""
        mask = 0
        for each in self.of_kind(*kinds):
            if shard_id in (None, each.shard_id):
                mask |= each.slots
        return mask

    def leaving(self, shard_id: bytes | None = None) -> int:
        return self.slots(Kind.MIGRATING, Kind.OFFER, shard_id=shard_id)

    def find(self, kind: Kind, name: bytes) -> Transfer | None:
        return next((each for each in self.of_kind(kind) if each.name == name), None)

    def adding(self, transfer: Transfer) -> SlotRecord:
        return replace(self, transfers=(*self.transfers, transfer))

    def without(self, transfer: Transfer) -> SlotRecord:
        return replace(self, transfers=tuple(each for each in self.transfers if each != transfer))

    def stable(self, slots: int) -> SlotRecord:
        """End the transfers of these slots.  A receipt stays, even if its slots move on."""
        left = [
            each if each.kind == Kind.RECEIPT else replace(each, slots=each.slots & ~slots) for each in self.transfers
        ]
        return replace(self, transfers=tuple(each for each in left if each.slots))

    def taking(self, slots: int) -> SlotRecord:
        stable = self.stable(slots)
        return replace(stable, owned=self.owned | slots, given=self.given & ~slots, copies=self.copies & ~slots)

    def giving(self, slots: int) -> SlotRecord:
        """Give up those of the slots that we own; their keys stay."""
        slots &= self.owned
        return replace(self.stable(slots), owned=self.owned & ~slots, given=self.given | slots)

    def encode(self) -> bytes:
        transfers = [
            [each.kind, format_mask(each.slots), *map(_text, (each.shard_id, each.node_id, each.name))]
            for each in self.transfers
        ]
        masks = {name: format_mask(getattr(self, name)) for name in ("owned", "given", "copies", "moved")}
        fields = {"shard": _text(self.shard_id), "history": _text(self.history), **masks, "transfers": transfers}
        return json.dumps({**fields, "epochs": [[since, format_mask(slots)] for since, slots in self.epochs]}).encode()


def _text(name: bytes) -> str:
    return name.decode("latin-1")


@lru_cache(maxsize=16)
def parse_record(text: bytes) -> SlotRecord:
    """An invalid text counts as no record."""
    try:
        fields = json.loads(text)
        transfers = tuple(
            Transfer(Kind(kind), parse_mask(slots), *[name.encode("latin-1") for name in names])
            for kind, slots, *names in fields["transfers"]
        )
        owned, given, copies = (parse_mask(fields[name]) for name in ("owned", "given", "copies"))
        shard_id, history = (fields[name].encode("latin-1") for name in ("shard", "history"))
        epochs = tuple((int(since), parse_mask(slots)) for since, slots in fields.get("epochs", ()))
        moved = parse_mask(fields.get("moved", ""))
    except ValueError, OverflowError, LookupError, TypeError, AttributeError, RecursionError:
        return SlotRecord()
    return SlotRecord(shard_id, history, owned, given, copies, transfers, epochs, moved)
