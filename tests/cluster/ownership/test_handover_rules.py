"""Each rule of the handover on one node; the test plays the other shard and the replicas."""

from dataclasses import replace

import pytest

from miniredis.cluster.migration.slot_export import Export
from miniredis.cluster.ownership.inquiries import GRACE_MS, record_question
from miniredis.cluster.ownership.record import MAX_EPOCHS, Kind, SlotRecord, Transfer, parse_record
from miniredis.dispatch.clients.reply_barrier import ReplyBarrier
from miniredis.dispatch.gates import GATE_BUSY, GATE_LOADING, GATE_SYNC
from miniredis.dispatch.log_buffer import LogBuffer
from miniredis.resp.errors import ReplyError

from cluster.harness import MemoryCluster
from cluster.migration.test_moving import MemoryLinks

WE, THEY, THIRD, HEIR = (letter * 40 for letter in (b"a", b"b", b"c", b"d"))
NODES = b"""%s 127.0.0.1:7001@17001 myself,master - 0 0 2 connected 0-1
%s 127.0.0.1:7002@17002 master - 0 0 3 connected 2-3
%s 127.0.0.1:7003@17003 master - 0 0 1 connected 4
%s 127.0.0.1:7004@17004 slave %s 0 0 2 connected
vars currentEpoch 3 lastVoteEpoch 0
""" % (WE, THEY, THIRD, HEIR, WE)
OK = b"+OK\r\n"
KEY = "{06S}"  # of slot 0
OFFER = Transfer(Kind.OFFER, 0b1, THEY, THEY, b"name")
RECEIPT = replace(OFFER, kind=Kind.RECEIPT)
MIGRATING = Transfer(Kind.MIGRATING, 0b1, THEY, THEY)
NO_RECORD = ReplyError(b"ERR Unrecognized REPLCONF option: slot-record")
NO_LOGIN = ReplyError(b"NOAUTH Authentication required.")
LOADING = ReplyError(b"LOADING")


def theirs(*transfers: Transfer, owned: int = 0b1100, shard_id: bytes = THEY, since: int = 0, moved: int = 0) -> bytes:
    epochs = ((since, owned),) if since else ()
    return SlotRecord(shard_id, owned=owned, transfers=transfers, epochs=epochs, moved=moved).encode()


class Shard:
    """A primary with slots 0 and 1 and a key, whose replicas confirm when the test says so."""

    def __init__(self, *transfers: Transfer) -> None:
        self.node = node = MemoryCluster().add(text=NODES)
        self.call, self.world, self.view, self.cluster = node.call, node.world, node.view, node.cluster
        self.ownership, self.inquiries, self.other = (
            node.cluster.ownership,
            node.cluster.inquiries,
            node.view.find(THEY),
        )
        node.call("CONFIG", "SET", "cluster-require-full-coverage", "no", "cluster-node-timeout", 60_000)
        node.view.is_up = True
        self.links = MemoryLinks(node.server)
        node.engine.parts.add(self.links)
        self.ownership.tick()
        assert node.call("SET", KEY, "v") == OK
        self.ownership.write(replace(self.world.record, transfers=transfers))
        self.barrier = ReplyBarrier(lambda _: self.barrier.committed + 1, lambda: None, lambda _: None, lambda _: None)
        node.engine.replying.reply_barrier = self.barrier

    def commit(self) -> None:
        self.barrier.commit(self.barrier.committed + 1)

    def lose_on_the_bus(self, last: int = 0) -> None:
        self.other.config_epoch = self.view.current_epoch = 9
        self.view.take_claims(self.other, 9, ((0, last), (2, 3)))
        self.node.participant.settle()

    def ask(self) -> None:
        self.node.server.advance(0.5)
        self.inquiries.tick()

    def answer(self, reply: object) -> None:
        self.links.asked.pop().pending[1].callback([reply])

    def inquire(self, reply: object) -> None:
        self.ask()
        self.answer(reply)

    def state(self) -> str:
        """The state of slot 0, as the reply to a GET shows it."""
        self.node.server.advance(0.01)
        reply = self.node.server.connect().call(b"GET", KEY.encode())
        if reply.startswith(b"-MOVED"):
            if self.world.only_keeps_keys(0) and self.world.keys_in(0):
                return "yielded"
            return "kept" if self.world.keys_in(0) else "deleted"
        return {b"": "held", b"$1\r\nv\r\n": "served"}.get(reply, reply.decode())

    def grant(self, shard_id: bytes = THEY) -> Export:
        self.told = []
        export = Export(self.cluster, b"job", self.other, ((0, 0),), self.cluster.migrations)
        export._shard_id = shard_id
        self.cluster.migrations.add(export)
        export.grant(lambda: self.told.append(True))
        return export

    def establish(self):
        self.source = self.node.server.connect()
        return self.cluster.migrations.establish(self.source.session, THEY, b"job", {2})


@pytest.fixture
def shard():
    return Shard()


def test_changes_of_a_record():
    offer = replace(OFFER, slots=0b11)
    record = SlotRecord(WE, b"history", 0b00011, 0b01100, 0b10100, (offer, RECEIPT))
    assert parse_record(record.encode()) == record
    assert record.taking(0b100) == replace(record, owned=0b111, given=0b1000, copies=0b10000)
    assert record.giving(0b10001) == replace(
        record, owned=0b10, given=0b1101, transfers=(replace(OFFER, slots=0b10), RECEIPT)
    )
    assert record.stable(0b11).transfers == (RECEIPT,)
    assert (record.leaving(), record.leaving(THEY), record.leaving(THIRD)) == (0b11, 0b11, 0)
    for text in (b"", b"[]", b'{"transfers": [1]}', record.encode().replace(b"0-1", b"0-99999"), b"[" * 10_000):
        assert parse_record(text) == SlotRecord()


# -- the source


def test_the_target_hears_of_an_offer_after_its_commit_and_no_timer_ends_it(shard):
    export = shard.grant()
    shard.ask()
    assert (shard.state(), shard.told, shard.links.asked) == ("held", [], [])
    shard.commit()
    assert shard.told
    export.fail(b"no answer")
    export.fail(b"once more")
    shard.node.server.advance(1000)
    export.tick()
    assert (shard.state(), export.is_over, export.message) == ("held", False, b"no answer")
    with pytest.raises(ReplyError, match="TRYAGAIN"):
        shard.cluster.orders.stabilise(0)
    assert export.offer.name
    shard.inquire(theirs(replace(export.offer, kind=Kind.RECEIPT)))
    export.tick()
    assert (shard.state(), export.state.value) == ("deleted", b"success")


@pytest.mark.parametrize("event", ["unconfirmed", "cancelled", "overruled", "deposed", "failover"])
def test_the_target_never_hears_of_an_offer_that_was_not_committed(shard, event):
    export = shard.grant()
    {
        "unconfirmed": shard.barrier.reset,
        "cancelled": shard.cluster.migrations.cancel_all,
        "overruled": lambda: shard.cluster.orders.assign(0, shard.view.myself),
        "deposed": shard.world.took_over,
        "failover": lambda: shard.node.participant.manual.begin(is_forced=False),
    }[event]()
    shard.commit()
    assert (shard.told, export.is_over) == ([], True)
    assert shard.state() == ("held" if event in ("deposed", "failover") else "served")


@pytest.mark.parametrize("obstacle", ["migrating", "disputed", "given", GATE_BUSY, GATE_LOADING])
def test_only_an_undisputed_owner_makes_an_offer(obstacle):
    shard = Shard(*[MIGRATING] * (obstacle == "migrating"))
    if obstacle == "disputed":
        shard.lose_on_the_bus()
    elif obstacle == "given":
        shard.ownership.write(shard.world.record.giving(0b1))
    elif obstacle != "migrating":
        shard.node.engine.admission.gates |= obstacle
    assert shard.grant().is_over
    assert not shard.world.record.of_kind(Kind.OFFER)


@pytest.mark.parametrize(
    ("reply", "state"),
    [
        (theirs(RECEIPT), "deleted"),
        (theirs(owned=0b1), "deleted"),
        (theirs(replace(RECEIPT, name=b"earlier")), "served"),
        (theirs(shard_id=THIRD), "held"),
        (NO_LOGIN, "held"),
        (LOADING, "held"),
        (theirs(owned=0b1, since=3), "yielded"),
        (theirs(owned=0b1, since=3, moved=0b1), "deleted"),
        (theirs(RECEIPT, since=3), "deleted"),
    ],
    ids=range(9),
)
def test_only_the_record_of_the_target_decides_an_offer(reply, state):
    shard = Shard(OFFER)
    shard.other.heard_ms = 1 << 60
    shard.ask()
    assert shard.links.asked[0].pending[0] == [record_question([OFFER])]
    shard.answer(reply)
    assert shard.state() == state
    assert shard.world.record.copies == (state == "deleted")
    assert 1 in shard.view.myself.slots


@pytest.mark.parametrize("reply", [NO_RECORD, NO_LOGIN])
def test_an_offer_to_a_node_without_a_record_ends_by_its_later_claims(reply):
    shard = Shard(replace(OFFER, name=b""))
    shard.inquire(reply)
    shard.other.heard_ms = shard.world.now_ms() + GRACE_MS
    shard.inquire(reply)
    assert shard.state() == "held"
    shard.other.heard_ms += 1
    shard.inquire(reply)
    assert shard.state() == "served"
    shard.ownership.write(shard.world.record.adding(replace(OFFER, name=b"")))
    shard.lose_on_the_bus()
    shard.inquire(reply)
    assert shard.state() == "deleted"


def test_an_answer_counts_only_for_the_term_and_the_offer_of_its_question():
    shard = Shard(OFFER)
    shard.ask()
    shard.world.took_over()
    shard.answer(theirs())
    assert shard.state() == "held"
    shard.ask()
    shard.ownership.write(replace(shard.world.record, transfers=(replace(OFFER, name=b"later"),)))
    shard.answer(theirs(RECEIPT))
    assert shard.state() == "held"


def test_a_node_without_an_answer_asks_a_few_times_a_second_and_lists_the_problem():
    shard = Shard(OFFER)
    problems, count = shard.node.engine.problems, 0
    for _ in range(110):
        shard.node.server.advance(0.1)
        shard.inquiries.tick()
        if shard.links.asked:
            shard.answer(NO_LOGIN)
            count += 1
    assert (count, [each.kind.name for each in problems.listed()]) == (37, ["cluster_inquiry_failing"])
    shard.inquire(theirs(shard_id=THIRD))
    assert (shard.state(), problems.listed()) == ("held", [])


def test_an_offer_ends_when_the_operator_has_forgotten_the_whole_shard():
    shard = Shard(OFFER, Transfer(Kind.OFFER, 0b10, b"e" * 40, b"e" * 40, b"to a node that is not known yet"))
    shard.view.make_replica(shard.view.find(THIRD), shard.other)
    for name, held in ((THEY, 0b11), (THIRD, 0b10)):
        shard.call("CLUSTER", "FORGET", name)
        shard.ask()
        assert shard.world.held.slots == held


def test_commands_without_keys_and_transactions_wait_for_an_offer(shard):
    queued, counting = shard.node.server.connect(), shard.node.server.connect()
    queued.call(b"MULTI")
    queued.call(b"DEL", KEY.encode())
    shard.ownership.write(shard.world.record.adding(OFFER))
    assert queued.call(b"EXEC") == counting.call(b"DBSIZE") == b""
    assert shard.call("PING") == b"+PONG\r\n"
    assert b"non local key" in shard.call("EVAL", f"return redis.call('DEL', '{KEY}')", 1, "Qi")
    assert shard.call("CLUSTER", "SETSLOT", 0, "NODE", THEY) == OK
    assert shard.state() == "deleted"
    assert (queued.received()[:6], counting.received()) == (b"-MOVED", b":0\r\n")


def test_migrate_setslot_and_ask_wait_for_commits(shard):
    admission = shard.node.engine.admission
    admission.rules[GATE_SYNC] = shard.barrier
    admission.gates |= GATE_SYNC
    for words, reply in ((("CLUSTER", "SETSLOT", 0, "MIGRATING", THEY), OK), (("GET", KEY + "moved"), b"-ASK")):
        assert shard.call(*words) == b""
        shard.commit()
        assert shard.node.client.received().startswith(reply)
    shard.call("MIGRATE", "127.0.0.1", 7002, KEY, 0, 1000)
    assert not shard.links.asked
    shard.commit()
    shard.node.participant.manual.pause_primary(shard.view.find(HEIR))
    assert not shard.node.participant.header().is_paused, "the deletion must reach the replica first"
    shard.node.replication.follow("127.0.0.1", 7004)
    shard.links.asked.pop().pending[1].callback([b"OK", b"OK"])
    assert shard.world.keys_in(0) == 1, "a replica deletes nothing"
    assert shard.node.participant.header().is_paused


class UnwrittenLog(LogBuffer):
    def settle(self) -> None:
        """The test releases it."""


def test_without_a_group_an_offer_waits_for_the_log(shard):
    engine, log = shard.node.engine, UnwrittenLog()
    engine.replying.reply_barrier, engine.replying.log_buffer = None, log
    engine.delivery.log_sinks.append(log)
    assert shard.grant(shard_id=b"").offer == replace(OFFER, name=b"")
    assert not shard.told
    log.release(log.appended)
    assert shard.told


# -- the target


@pytest.mark.parametrize("is_committed", [True, False])
def test_the_target_claims_and_answers_after_the_commit(shard, is_committed):
    job, receipt, results = shard.establish(), replace(RECEIPT, slots=0b100), []
    assert shard.world.record.copies == 0b100
    shard.node.server.advance(6)
    job.finish(receipt).addCallback(results.append)
    job.fail(b"too late")
    assert job.finish(receipt).result.message == b"ERR Unknown slot migration"
    assert (shard.world.record.owned, shard.world.record.transfers) == (0b111, (receipt,))
    assert (shard.view.owners[2], results, job.is_over, shard.ownership.disputed()) == (shard.other, [], False, {})
    shard.lose_on_the_bus()
    shard.commit() if is_committed else shard.barrier.reset()
    assert (results == [10]) == (job.state.value == b"success") == is_committed
    assert shard.ownership.disputed() == {shard.other: 0b1 if is_committed else 0b101}


@pytest.mark.parametrize("event", ["inquiry", "deposed", "failover", "cut off", "flush", "source replaced", "stall"])
def test_an_import_cannot_finish_after(shard, event):
    job = shard.establish()
    if event == "cut off":
        for node in shard.view.peers():
            node.heard_ms = 1
    {
        "inquiry": lambda: shard.call(*record_question([replace(OFFER, slots=0b100)])),
        "deposed": shard.world.took_over,
        "failover": lambda: shard.node.participant.manual.begin(is_forced=False),
        "cut off": lambda: None,
        "flush": lambda: shard.call("FLUSHALL"),
        "source replaced": lambda: shard.view.make_replica(shard.other, None),
        "stall": lambda: shard.node.server.advance(6),
    }[event]()
    assert isinstance(job.finish(None if event == "stall" else RECEIPT).result, ReplyError)
    assert shard.world.record.owned == 0b11
    assert shard.source.session.closing


def test_an_answer_waits_for_a_commit_and_has_only_claimed_slots():
    shard = Shard(RECEIPT)
    job = shard.establish()
    shard.lose_on_the_bus()
    assert shard.call(*record_question([OFFER])) == b""
    shard.commit()
    record = parse_record(shard.node.client.received().split(b"\r\n")[1])
    assert (record.shard_id, record.owned, record.transfers, job.is_over) == (WE, 0b10, (RECEIPT,), False)
    shard.barrier.refusal = b"NOREPLICAS"
    assert shard.call(*record_question([])) == b"-NOREPLICAS\r\n"
    shard.node.replication.follow("127.0.0.1", 7004)
    assert shard.call(*record_question([])).startswith(b"-TRYAGAIN")


@pytest.mark.parametrize("reply", [theirs(), NO_RECORD], ids=range(2))
def test_a_shard_stays_until_the_source_needs_its_receipt_no_more(reply):
    shard = Shard(RECEIPT)
    shard.ownership.release(0b11, shard.view.find(THIRD))
    for each, is_kept in ((theirs(OFFER), True), (NO_LOGIN, True), (reply, False)):
        shard.inquire(each)
        shard.ownership.tick()
        assert bool(shard.world.record.transfers) == shard.view.myself.is_primary == is_kept


# -- claims on the bus


@pytest.mark.parametrize(
    ("ours", "reply", "state"),
    [
        ((), theirs(owned=0b1111), "yielded"),
        ((), theirs(), "served"),
        ((), theirs(replace(OFFER, shard_id=WE), owned=0b1), "served"),
        ((), theirs(replace(MIGRATING, shard_id=THIRD), owned=0b1), "kept"),
        ((MIGRATING,), theirs(replace(MIGRATING, shard_id=THIRD), owned=0b1), "yielded"),
        ((), NO_RECORD, "yielded"),
        ((), NO_LOGIN, "yielded"),
        ((), LOADING, "kept"),
        ((), b"no record", "kept"),
        ((), theirs(owned=0b1, since=1), "served"),
        ((), theirs(owned=0b1, since=2), "yielded"),
        ((), theirs(owned=0b1, since=1, shard_id=WE), "deleted"),
        ((MIGRATING,), theirs(owned=0b1, since=1), "yielded"),
        ((), theirs(owned=0b1, since=3, moved=0b1), "deleted"),
        ((), theirs(owned=0b1, since=4, moved=0b1), "yielded"),
        ((), theirs(replace(MIGRATING, shard_id=WE), owned=0b1), "served"),
        ((MIGRATING,), theirs(replace(OFFER, shard_id=WE), owned=0b1), "yielded"),
        ((replace(MIGRATING, shard_id=THIRD, node_id=THIRD),), theirs(owned=0b1, since=1), "served"),
    ],
    ids=range(18),
)
def test_a_slot_is_given_up_only_for_a_claim_that_its_record_confirms(ours, reply, state):
    shard = Shard(*ours)
    shard.world.took_over()
    shard.other.heard_ms = 1 << 60
    shard.lose_on_the_bus()
    assert (shard.state(), shard.call("DBSIZE")) == ("kept", b":0\r\n")
    shard.inquire(reply)
    assert shard.state() != "served"
    shard.commit()
    assert shard.state() == state
    assert shard.view.myself.slots == ({0, 1} if state == "served" else {1})
    assert (shard.view.myself.config_epoch > 9) == (state == "served")


def test_only_released_slots_with_keys_are_marked_as_kept(shard):
    shard.ownership.release(0b10, shard.other, kept=0b11)
    assert (shard.world.record.transfers, list(shard.world._dropping), shard.state()) == ((), [1], "served")


def test_bumpepoch_makes_the_claimed_slots_the_newest(shard):
    shard.lose_on_the_bus()
    shard.call("CLUSTER", "BUMPEPOCH")
    assert shard.world.record.epochs == ((2, 0b1), (10, 0b10))


def test_each_imported_slot_has_its_own_epoch_and_the_oldest_epochs_are_merged(shard):
    for slot in range(5, 25):
        shard.other.config_epoch = shard.view.current_epoch = shard.view.current_epoch + 1
        shard.cluster.orders.import_from(slot, shard.other)
        shard.cluster.orders.assign(slot, shard.view.myself)
        assert shard.world.record.epochs[-1] == (shard.view.myself.config_epoch, 1 << slot)
    assert len(shard.world.record.epochs) == MAX_EPOCHS
    assert shard.world.record.owned_by(shard.view.current_epoch) == shard.world.record.owned


def test_an_answer_decides_only_a_dispute_that_has_not_changed_since_the_question():
    shard = Shard(replace(RECEIPT, slots=0b10))
    for change in (
        shard.lose_on_the_bus,
        lambda: shard.ownership.write(shard.world.record.taking(1 << 9)),
        lambda: shard.ownership.claim(0b1),
    ):
        shard.ask()
        change()
        shard.answer(theirs(Transfer(Kind.OFFER, 0b10, WE, WE, b"name"), owned=0b1))
        shard.inquiries.tick()
        assert (shard.world.record.given, shard.links.asked) == (0, [])


def test_a_slot_that_the_record_has_never_had_is_taken_from_the_bus(shard):
    shard.view.assign(9, shard.view.myself)
    assert shard.ownership.current().owned == 1 << 9 | 0b11


def test_slots_are_claimed_again_only_by_a_confirmed_and_unchanged_record(shard):
    shard.lose_on_the_bus(last=1)
    shard.inquire(NO_RECORD)
    shard.inquire(theirs())
    shard.barrier.reset()
    shard.inquire(theirs())
    shard.ownership.write(shard.world.record.giving(0b10))
    shard.commit()
    assert (shard.state(), shard.view.myself.is_primary) == ("kept", True)
    shard.other.heard_ms = 1 << 60
    shard.view.unclaimed = {0, 2}
    shard.inquire(NO_RECORD)
    shard.commit()
    assert shard.view.myself.slots == {0}


def test_a_successor_corrects_its_claims_after_a_commit(shard):
    former = shard.view.find(HEIR)
    shard.view.make_primary(former)
    shard.view.assign(6, former)
    shard.ownership.write(shard.world.record.giving(0b1).taking(0b1100100))
    shard.inquiries._decide_dispute(1 << 6, former, theirs(owned=1 << 6, shard_id=WE))
    shard.ownership.tick()
    shard.barrier.reset()
    assert shard.state() == "held"
    shard.ownership.tick()
    shard.commit()
    assert shard.view.myself.slots == {1, 5, 6}


@pytest.mark.parametrize(
    ("epoch", "slot", "shard_id", "follows"),
    [(3, 0, WE, True), (2, 0, WE, False), (3, 9, WE, False), (3, 0, HEIR, False)],
    ids=range(4),
)
@pytest.mark.parametrize("has_seen_promotion", [True, False])
def test_a_primary_follows_a_successor_that_lacks_some_slots(shard, epoch, slot, shard_id, follows, has_seen_promotion):
    heir = shard.view.find(HEIR)
    shard.view.make_primary(heir)
    heir.config_epoch, heir.shard_id = epoch, shard_id
    if has_seen_promotion:
        shard.view.take_promotion(heir, ((slot, slot),))
    else:
        shard.view.assign(slot, heir)
        shard.ownership.tick()
    assert (shard.view.myself.primary is heir) == follows


def test_a_replica_forgets_the_record_if_its_new_primary_keeps_none():
    shard = Shard(OFFER)
    shard.view.follow(shard.view.find(HEIR))
    shard.node.replication.replication_id = lambda: b"1" * 40
    for reply in (theirs(), NO_LOGIN, NO_RECORD):
        assert shard.world.stored_record().transfers
        shard.inquire(reply)
    assert shard.world.stored_record() == SlotRecord()


def test_a_replica_of_valkey_continues_its_migrations(shard):
    shard.world.leave_shard()
    for slot, *words in ((0, b"MIGRATING", THEY), (2, b"IMPORTING", THEY), (3, b"IMPORTING", THEY), (3, b"STABLE")):
        shard.cluster.orders.follow_primary(slot, words)
    shard.ownership.tick()
    assert (shard.view.migrating_to, shard.view.importing_from) == ({0: shard.other}, {2: shard.other})


@pytest.mark.parametrize("shard_id", [WE, THIRD], ids=["old snapshot", "backup of another shard"])
def test_without_a_group_nodes_conf_is_believed_at_the_start(shard, shard_id):
    shard.world.put_note(b"slots", SlotRecord(shard_id, owned=0b100, given=0b1, copies=0b1).encode())
    shard.cluster.begin()
    shard.ownership.tick()
    assert (shard.state(), shard.world.record.owned) == ("served", 0b11)
