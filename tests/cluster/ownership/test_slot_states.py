"""A primary makes the bus, its record and its keys agree: at a start, in a tick, on an order, and by a census."""

from collections import Counter
from enum import IntFlag

import pytest
from twisted.internet.defer import Deferred, succeed

from miniredis.cluster.migration.moving import Target, TargetLinks
from miniredis.cluster.ownership.orphans import VACATED_NOTE, Report
from miniredis.cluster.ownership.record import KEPT, Kind, SlotRecord, Transfer
from miniredis.cluster.protocol.node import FAIL, PFAIL
from miniredis.keyspace.slots import LEAVING, OURS

from cluster.harness import MemoryCluster
from cluster.migration.proxy import assert_invariants
from cluster.ownership.test_handover_rules import NO_RECORD, OK, THEY, THIRD, WE

NODES = b"""%s 127.0.0.1:7001@17001,,shard-id=%s myself,master - 0 0 2 connected
%s 127.0.0.1:7002@17002,,shard-id=%s master - 0 0 3 connected 1
%s 127.0.0.1:7003@17003,,shard-id=%s master - 0 0 1 connected 2
vars currentEpoch 3 lastVoteEpoch 0
""" % (WE, WE, THEY, THEY, THIRD, THIRD)

#: The facts about slot 0.  On the bus: who claims it, who has stopped, and whether its owner's frames lack it.
BUS = "WE_CLAIM THEY_CLAIM WE_LEFT THEY_LEFT UNCLAIMED"
#: In the record: its masks, and its transfers with the other shard.  HIDDEN is the transfer for kept keys.
RECORD = "OWNED GIVEN COPIES MOVED MIGRATING IMPORTING OFFER RECEIPT HIDDEN"
Slot = IntFlag("Slot", f"KEYS {BUS} {RECORD}")
KEYS, WE_CLAIM, THEY_CLAIM, WE_LEFT, THEY_LEFT, UNCLAIMED, *_IN_RECORD = Slot
OWNED, GIVEN, COPIES, MOVED, MIGRATING, IMPORTING, OFFER, RECEIPT, HIDDEN = _IN_RECORD
EMPTY = WE_CLAIM | OWNED
SERVED = EMPTY | KEYS
DISPUTED = THEY_CLAIM | OWNED | KEYS
GONE = THEY_CLAIM | GIVEN
YIELDED = GONE | KEYS | HIDDEN
MASKS = {"owned": OWNED, "given": GIVEN, "copies": COPIES, "moved": MOVED}
TRANSFERS = {Slot[kind.name]: Transfer(kind, 1, THEY, THEY) for kind in Kind}
TRANSFERS[HIDDEN] = Transfer(Kind.IMPORTING, 1, THEY, THEY, KEPT)


def named(value: object) -> str | None:
    return value.name if isinstance(value, Slot) else None


class FakePrimaries(TargetLinks):
    """Each port answers at once with its entry of `replies`; without an entry it never answers."""

    def __init__(self) -> None:
        self.replies: dict[int, object] = {}
        self.asked: Counter[int] = Counter()

    def connect(self, host, port, timeout_s):
        self.asked[port] += 1
        return succeed(FakePrimary(self.replies[port])) if port in self.replies else Deferred()


class FakePrimary(Target):
    def __init__(self, reply: object) -> None:
        super().__init__()
        self.reply = reply

    def ask(self, commands, timeout_s):
        return succeed([self.reply])

    def close(self) -> None:
        """There is no connection."""


class Primary:
    """A node whose slot 0 is in this state."""

    def __init__(self, state: Slot) -> None:
        self.joined, self.others = MemoryCluster(), FakePrimaries()
        self.node = node = self.joined.add(text=NODES)
        self.view, self.world, self.other = node.view, node.world, node.view.find(THEY)
        node.call("CONFIG", "SET", "cluster-node-timeout", 900_000, "cluster-allow-replica-migration", "no")
        node.engine.parts.add(self.others)
        if state & (WE_CLAIM | WE_LEFT | THEY_CLAIM | THEY_LEFT):
            self.view.assign(0, self.view.myself if state & (WE_CLAIM | WE_LEFT) else self.other)
        if state & (WE_LEFT | THEY_LEFT):
            self.view.vacate(0)
        if state & UNCLAIMED:
            self.view.unclaimed.add(0)
        if state & KEYS:
            node.engine.keyspace.databases[0].put(b"{06S}", b"v")
        masks = {name: int(flag in state) for name, flag in MASKS.items()}
        transfers = tuple(each for flag, each in TRANSFERS.items() if flag in state)
        record = SlotRecord(WE, transfers=transfers, epochs=((2, masks["owned"]),), **masks)
        self.world.put_note(b"slots", record.encode())
        node.participant.save_now()

    def state(self) -> Slot:
        view, record = self.view, self.world.record
        facts = {KEYS: self.world.keys_in(0), UNCLAIMED: 0 in view.unclaimed}
        facts |= {WE_CLAIM: view.owners[0] is view.myself, THEY_CLAIM: view.owners[0] is self.other}
        facts |= {WE_LEFT: view.vacated.get(0) is view.myself, THEY_LEFT: view.vacated.get(0) is self.other}
        facts |= {flag: getattr(record, name) & 1 for name, flag in MASKS.items()}
        facts |= {flag: each in record.transfers for flag, each in TRANSFERS.items()}
        return Slot(sum(flag for flag, is_true in facts.items() if is_true))

    def assert_becomes(self, state: Slot, seconds: float = 0.4) -> None:
        """The routing and nodes.conf agree with the state, too."""
        self.joined.run(seconds)
        assert self.state().name == Slot(state).name
        assert (self.world.routing.states[0] in (OURS, LEAVING)) == (WE_CLAIM in state and OFFER not in state)
        [saved] = [line for line in self.node.saved[-1].splitlines() if b"myself" in line]
        assert (saved.split()[8:9] == [b"0"]) == (WE_CLAIM in state)
        assert_invariants(self.node.server)

    def problems(self) -> list[str]:
        return [each.kind.name for each in self.node.engine.problems.listed() if "census" in each.kind.name]


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (WE_CLAIM | KEYS, SERVED),
        (KEYS, SERVED),
        (THEY_CLAIM | KEYS, THEY_CLAIM | KEYS | HIDDEN),
        (THEY_CLAIM | KEYS | COPIES, THEY_CLAIM),
        (THEY_CLAIM | OWNED, THEY_CLAIM),
        *[(each, each) for each in (DISPUTED, YIELDED, THEY_CLAIM | KEYS | IMPORTING, THEY_CLAIM | OWNED | RECEIPT)],
        *[(each, each) for each in (SERVED | MIGRATING, SERVED | OFFER)],
    ],
    ids=named,
)
def test_a_start_believes_nodes_conf_but_loses_no_key_and_no_transfer(before, after):
    primary = Primary(before)
    primary.node.cluster.begin()
    primary.assert_becomes(after)


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (OWNED | KEYS, SERVED),
        (WE_CLAIM | GIVEN, WE_LEFT | GIVEN),
        (GONE | KEYS | COPIES, GONE),
        (GONE | HIDDEN, GONE),
        (WE_CLAIM, EMPTY),
    ],
    ids=named,
)
def test_a_tick_corrects_claims_and_drops_what_is_no_longer_needed(before, after):
    Primary(before).assert_becomes(after)


@pytest.mark.parametrize(
    ("before", "action", "node_id", "after"),
    [
        (SERVED | MIGRATING, "STABLE", None, SERVED),
        (THEY_CLAIM | IMPORTING, "STABLE", None, THEY_CLAIM),
        (EMPTY | MIGRATING, "NODE", WE, EMPTY),
        (SERVED | MIGRATING, "NODE", WE, SERVED | MIGRATING),
        (THEY_CLAIM | KEYS | IMPORTING, "NODE", WE, SERVED | MOVED),
        (THEY_CLAIM | KEYS | COPIES, "NODE", WE, EMPTY),
        (EMPTY, "NODE", THEY, GONE),
        (Slot(0), "NODE", THEY, THEY_CLAIM),
        (OWNED | KEYS, "NODE", THEY, DISPUTED),
        (SERVED | OFFER, "NODE", THEY, GONE),
        (YIELDED, "NODE", THEY, YIELDED),
        (THEY_CLAIM | KEYS | COPIES, "IMPORTING", THEY, THEY_CLAIM | IMPORTING),
        (DISPUTED, "IMPORTING", THEY, GONE | KEYS | IMPORTING),
    ],
    ids=lambda value: named(value) or {WE: "we", THEY: "they"}.get(value),
)
def test_setslot_changes_the_record_with_the_view(before, action, node_id, after):
    primary = Primary(before)
    assert primary.node.call("CLUSTER", "SETSLOT", 0, action, *filter(None, [node_id])) == OK
    primary.assert_becomes(after)


def test_a_slot_that_the_record_has_given_away_cannot_be_migrated():
    primary = Primary(WE_CLAIM | GIVEN)
    assert primary.node.call("CLUSTER", "SETSLOT", 0, "MIGRATING", THEY).startswith(b"-ERR I'm not the owner")


def test_a_reshard_ends_with_its_target_or_gets_a_new_one():
    primary = Primary(SERVED)
    for node_id in (THIRD, THEY):
        assert primary.node.call("CLUSTER", "SETSLOT", 0, "MIGRATING", node_id) == OK
    assert primary.world.record.transfers == (TRANSFERS[MIGRATING],)
    assert primary.node.call("CLUSTER", "FORGET", THEY) == OK
    primary.assert_becomes(SERVED)


@pytest.mark.parametrize(
    ("state", "epoch", "flags", "follows"),
    [
        (DISPUTED, 3, 0, True),
        (DISPUTED | MIGRATING, 3, 0, True),
        (DISPUTED, 2, 0, False),
        (GONE, 3, 0, True),
        (GONE, 2, 0, False),
        (GONE, 3, FAIL, False),
    ],
    ids=named,
)
def test_a_primary_without_claims_follows_a_later_primary_of_its_shard(state, epoch, flags, follows):
    primary = Primary(state)
    primary.other.shard_id, primary.other.config_epoch = WE, epoch
    primary.other.flags |= flags
    primary.joined.run(0.3)
    assert (primary.view.myself.primary is primary.other) == follows


def test_a_move_to_a_rival_in_our_shard_ends_when_that_has_become_our_replica():
    primary = Primary(SERVED)
    primary.other.shard_id, primary.other.config_epoch = WE, 1
    assert primary.node.call("CLUSTER", "SETSLOT", 0, "MIGRATING", THEY) == OK
    primary.view.make_replica(primary.other, primary.view.myself)
    primary.assert_becomes(SERVED)


def test_a_primary_does_not_follow_a_node_of_its_shard_for_a_slot_that_is_leaving():
    primary = Primary(DISPUTED | MIGRATING)
    primary.view.assign(9, primary.view.myself)
    primary.other.shard_id = WE
    primary.assert_becomes(DISPUTED | MIGRATING)
    assert primary.view.myself.is_primary


# -- slots without an owner


def report(**facts: int) -> bytes:
    return Report(**dict.fromkeys(("held", "importing", "given", "yours", "deserted"), 0) | facts).encode()


@pytest.mark.parametrize(
    ("before", "theirs", "is_adopted"),
    [
        (WE_LEFT, report(), True),
        (WE_LEFT, report(held=1), False),
        (THEY_LEFT, report(), False),
        (THEY_LEFT, report(yours=1), True),
        (THEY_LEFT, report(yours=1, importing=1, given=1), False),
        (THEY_LEFT | GIVEN, report(yours=1), False),
        (THEY_LEFT | GIVEN, report(yours=1, given=1), True),
        (THEY_LEFT | GIVEN | IMPORTING, report(yours=1), True),
        (THEY_CLAIM | UNCLAIMED, report(yours=1), True),
        (THEY_CLAIM, report(yours=1), False),
        (Slot(0), report(yours=1), False),
    ],
    ids=named,
)
def test_two_censuses_give_a_slot_to_its_last_owner(before, theirs, is_adopted):
    primary = Primary(before)
    primary.others.replies = {7002: theirs, 7003: report()}
    primary.assert_becomes(before, 1.3)
    primary.assert_becomes(EMPTY if is_adopted else before, 1.5)
    assert not (is_adopted and primary.world.notes.texts.get(VACATED_NOTE))


@pytest.mark.parametrize(("before", "after"), [(THEY_LEFT, EMPTY), (THEY_LEFT | GIVEN, THEY_LEFT | GIVEN)], ids=named)
def test_a_node_without_a_record_keeps_only_the_slots_that_we_have_given_to_it(before, after):
    primary = Primary(before)
    primary.others.replies = {7002: NO_RECORD, 7003: report(yours=1)}
    primary.assert_becomes(after, 2.5)


@pytest.mark.parametrize("is_silent", [False, True], ids=["garbage", "silence"])
def test_a_census_needs_every_shard_and_becomes_rarer_without_a_result(is_silent):
    primary = Primary(WE_LEFT)
    primary.others.replies = {7002: report() if is_silent else b"garbage", 7003: report()}
    if is_silent:
        primary.other.flags, primary.other.heard_ms = primary.other.flags | PFAIL, 1
    primary.assert_becomes(WE_LEFT, 22)
    assert primary.others.asked[7003] == 5
    assert primary.problems() == ([] if is_silent else ["cluster_census_failing"])
    primary.other.flags &= ~PFAIL
    primary.others.replies[7002] = report()
    primary.assert_becomes(EMPTY, 11)
    assert primary.problems() == []


def test_no_census_begins_before_the_last_one_has_ended():
    primary = Primary(WE_LEFT)
    primary.others.replies = {7003: report()}
    primary.assert_becomes(WE_LEFT, 4)
    assert primary.others.asked == {7002: 1, 7003: 1}


def test_only_a_known_node_gets_an_answer_in_a_census():
    node = Primary(SERVED).node
    assert node.call("REPLCONF", "slot-census", "f" * 40) == b"-ERR Unknown node\r\n"
    assert report(held=1, yours=0b10) in node.call("REPLCONF", "slot-census", THEY)
