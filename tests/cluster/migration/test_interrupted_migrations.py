"""A fault before the offer leaves the slots where they are; after the offer the target's shard decides."""

import pytest

from miniredis.cluster.migration import slot_stream
from miniredis.cluster.migration.node_login import ANSWER_S
from miniredis.dispatch.older_peers import REFUSAL

from cluster.migration.proxy import OK, SLOTS, Pair, Relay, call, listed, outcome, send

pytestmark = pytest.mark.medium
BROKE = "The connection to the target broke"
UNDECIDED = b"-TRYAGAIN Slots are being handed over"
PAUSE_LIMIT = "CONFIG SET cluster-slot-migration-write-pause-timeout"


def break_off(pair: Pair, relay: Relay, way: str) -> str:
    """End the migration at the source, unnoticed by the target.  Returns the state and message that follow."""
    if way == "reset":
        relay.transport.abortConnection()
        pair.step()
        return f"failed {BROKE}"
    if way == "cancel all":
        assert call(pair.source, "CLUSTER CANCELSLOTMIGRATIONS") == OK
        return "cancelled"
    assert call(pair.source, f"CLUSTER MIGRATION CANCEL ID {listed(pair.source)[0]['name']}") == b":1\r\n"
    return "cancelled Cancelled due to user request"


def assign(pair: Pair, owner) -> None:
    """Give the source news of another owner, as the bus would."""
    for slot in SLOTS:
        pair.source.view.assign(slot, pair.source.view.find(owner.id))


@pytest.fixture
def pair():
    return Pair()


@pytest.mark.parametrize("step", ["connecting", "establishing", "copying", "paused"])
@pytest.mark.parametrize("way", ["reset", "cancel all", "cancel one"])
def test_after_an_early_end_the_source_serves_at_once_and_the_target_drops_late_keys(pair, step, way):
    relay = pair.stop_at(step)
    assert pair.order().startswith(b"-ERR I am already migrating slot")
    expected = break_off(pair, relay, way)
    assert outcome(pair.source).startswith(expected)
    pair.write("APPEND {a} s")
    relay.resume()
    pair.step()
    assert outcome(pair.target) == ("" if step == "connecting" else "failed The connection to the source broke")
    pair.assert_only_with(pair.source)


def test_a_migration_can_be_cancelled_before_it_has_a_connection(pair):
    assert pair.order() == call(pair.source, "CLUSTER CANCELSLOTMIGRATIONS") == OK
    pair.step()
    pair.assert_only_with(pair.source)
    assert pair.passed == []


@pytest.mark.parametrize(
    ("kind", "command"),
    [
        *[("miniredis", each) for each in (b"slot-record", b"ESTABLISH", b"MSET")],
        *[("valkey", each) for each in (b"ESTABLISH", b"SNAPSHOT-EOF", b"PAUSED")],
        ("redis", b"IMPORT"),
    ],
)
def test_a_bad_reply_ends_a_migration_with_its_reason(kind, command):
    pair = Pair(kind)
    lost = (f"failed {BROKE}: ", "failed The target has closed the connection")
    for reply, expected in [
        (b"-OOM no room\r\n", "failed The target refused: OOM no room"),
        (b"?\r\n", lost),
        (b"", lost),
    ]:
        pair.before(command, lambda relay, reply=reply: reply or relay.reset())
        assert pair.order() == OK
        assert pair.ends(pair.source, 0.3).startswith(expected)
        assert "The export of the slots 3300 15495 has failed" in pair.source.logged()
        pair.assert_only_with(pair.source)
    assert not pair.count(b"FINISH|FAILOVER-GRANTED")


def test_an_older_target_gets_no_slots(pair):
    pair.before(b"^INFO", lambda _: b"$25\r\nminiredis_version:0.5.0\r\n\r\n")
    assert pair.order() == OK
    assert pair.ends(pair.source) == f"failed {REFUSAL}"
    assert not pair.count(b"ESTABLISH")
    pair.assert_only_with(pair.source)


@pytest.mark.parametrize("kind", ["miniredis", "no record", "valkey"])
def test_slots_that_the_bus_has_given_to_another_node_are_not_offered(kind):
    pair = Pair(kind)
    pair.before(rb"\{[ab]\}", lambda _: assign(pair, pair.target))
    assert pair.order() == OK
    assert pair.ends(pair.source) == "failed The slots are another node's"
    assert not pair.count(b"FINISH|FAILOVER-GRANTED")
    assign(pair, pair.source)
    pair.assert_only_with(pair.source)


@pytest.mark.parametrize(
    ("step", "command", "message"),
    [
        ("copying", "CLUSTER FLUSHSLOT 15495", "The slot was flushed"),
        ("copying", "FLUSHALL", "The database was flushed"),
        ("offered", "FLUSHALL", "The database was flushed"),
    ],
)
def test_a_flush_at_the_target_ends_its_import(pair, step, command, message):
    relay = pair.stop_at(step)
    assert call(pair.target, command) == OK
    relay.resume()
    assert pair.ends(pair.target) == f"failed {message}"
    assert pair.ends(pair.source).startswith("failed")
    pair.assert_only_with(pair.source)


def test_a_change_that_the_log_lacks_ends_a_migration(pair):
    relay = pair.stop_at("copying")
    for listener in pair.source.engine.storage.on_unlogged_change:
        listener()
    assert outcome(pair.source) == "failed A command has failed after it changed data"
    relay.resume()
    pair.assert_only_with(pair.source)


def test_the_pause_holds_all_writes_but_no_reads_and_lasts_until_the_offer(pair):
    relay = pair.stop_at("paused")
    writer = send(pair.source, "SET {c} 1")
    assert call(pair.source, "GET {a}") == b"$4\r\nword\r\n"
    assert pair.order("0 0") == OK
    assert pair.ends(pair.source) == "success"
    assert writer.received() == b"", "another migration does not end the pause"
    relay.resume()
    pair.catch(b"FINISH")
    assert writer.received() == OK
    relay.resume()
    pair.assert_only_with(pair.target)


def test_setslot_is_refused_at_a_target_that_imports_the_slot(pair):
    pair.stop_at("copying")
    for action in ("STABLE", f"NODE {pair.target.id.decode()}"):
        assert call(pair.target, f"CLUSTER SETSLOT 3300 {action}").startswith(UNDECIDED)


def test_a_request_without_a_reply_ends_a_migration_and_its_task_tries_again(pair):
    call(pair.target, "CLUSTER MIGRATION IMPORT 3300 3300 15495 15495")
    relay = pair.catch(b"ESTABLISH")
    pair.run(ANSWER_S - 0.2)
    assert outcome(pair.source) == "connecting"
    pair.run(0.4)
    assert outcome(pair.source) == f"failed {BROKE}: no reply came in time"
    assert listed(pair.target, "MIGRATION STATUS ALL")[0]["last_error"] == "The source has not begun to send"
    relay.reset()
    pair.assert_only_with(pair.target)


def test_a_wrong_masterauth_is_named_in_the_log(pair):
    call(pair.target, "CONFIG SET requirepass secret")
    pair.write("CONFIG SET masterauth wrong")
    assert pair.order() == OK
    assert pair.ends(pair.source).startswith("failed The target refused: NOAUTH")
    assert "check masterauth" in pair.source.logged()


# -- after the offer


def in_doubt(pair: Pair, step: str, way: str) -> tuple[Relay, Relay]:
    """End a migration after its offer.  Returns its connection, and the stopped one of the source's question."""
    relay = pair.stop_at(step)
    message = break_off(pair, relay, way).partition(" ")[2]
    question = pair.catch(b"slot-record")
    assert outcome(pair.source).startswith(f"failover-granted {message}".strip())
    assert "Slots wait until" in pair.source.logged()
    assert call(pair.source, "SET {c} 1") == OK
    assert call(pair.source, "CLUSTER SETSLOT 3300 STABLE").startswith(UNDECIDED)
    return relay, question


@pytest.mark.parametrize("way", ["reset", "cancel all"])
def test_offered_slots_wait_for_the_answer_of_the_target_and_a_late_finish_cannot_change_it(pair, way):
    relay, question = in_doubt(pair, "offered", way)
    call(pair.source, f"{PAUSE_LIMIT} 500")
    clients = [send(pair.source, each) for each in ("GET {a}", "LPOP {b}", "SCAN 0")]
    pair.run(0.4)
    assert [each.received() for each in clients] == [b""] * 3
    pair.run(0.3)
    assert all(each.received().startswith(UNDECIDED) for each in clients)
    assert pair.relays == [relay, question], "the source asks once at a time"
    reader = send(pair.source, "GET {a}")
    question.resume()
    assert outcome(pair.target) == "failed The source has given up"
    relay.resume()
    assert pair.ends(pair.source).startswith("failed")
    assert reader.received() == b"$4\r\nword\r\n"
    pair.assert_only_with(pair.source)


@pytest.mark.parametrize("way", ["reset", "cancel one"])
def test_a_target_whose_reply_is_lost_serves_and_keeps_its_receipt_until_the_source_knows(pair, way):
    _, question = in_doubt(pair, "taken", way)
    pair.run(0.5)
    assert call(pair.target, "GET {a}") == b"$4\r\nword\r\n"
    assert pair.target.world.record.transfers
    question.resume()
    assert pair.ends(pair.source) == "success"
    pair.assert_only_with(pair.target)


@pytest.mark.parametrize(("step", "state"), [("offered", "failed"), ("taken", "success")])
def test_the_operator_can_name_the_owner_of_offered_slots(pair, step, state):
    relay, question = in_doubt(pair, step, "reset")
    relay.reset()
    owner = pair.source if step == "offered" else pair.target
    for slot in SLOTS:
        assert call(pair.source, f"CLUSTER SETSLOT {slot} NODE {owner.id.decode()}") == OK
    assert pair.ends(pair.source).startswith(state)
    question.resume()
    pair.assert_only_with(owner)


# -- targets without a slot record


@pytest.mark.parametrize(("kind", "last_command"), [("valkey", b"FAILOVER-GRANTED"), ("no record", b"FINISH")])
@pytest.mark.parametrize("fault", ["reset", "stall"])
def test_a_target_without_a_record_has_declined_if_it_claims_nothing_for_a_second(kind, last_command, fault):
    pair = Pair(kind)
    for node in (pair.source, pair.target):
        call(node, f"{PAUSE_LIMIT} 600")
    assert pair.order() == OK
    relay = pair.catch(last_command)
    if fault == "reset":
        relay.reset()
    else:
        pair.target.server.advance(1.1)
        relay.resume()
        assert outcome(pair.target).startswith("failed This node has stalled")
    pair.run(1)
    assert outcome(pair.source).startswith("failover-granted")
    assert pair.ends(pair.source).startswith("failed")
    pair.assert_only_with(pair.source)


def test_the_claim_of_a_target_without_a_record_replaces_its_lost_reply():
    pair = Pair("no record")
    pair.stop_at("taken").reset()
    assert pair.ends(pair.source) == "success"
    pair.assert_only_with(pair.target)


def test_a_pause_for_valkey_begins_on_its_request_and_has_a_limit():
    pair = Pair("valkey")
    pair.write(f"{PAUSE_LIMIT} 300")
    assert pair.order() == OK
    relay = pair.catch(b"SNAPSHOT-EOF")
    pair.run(0.5)
    assert call(pair.source, "SET {c} 1") == OK
    relay.resume()
    pair.catch(b"PAUSED")
    writer = send(pair.source, "SET {c} 2")
    assert writer.received() == b""
    assert pair.ends(pair.source, 0.4) == "failed The target has not taken the slots in time"
    assert writer.received() == OK
    relay.resume()
    pair.assert_only_with(pair.source)


def test_acks_in_both_directions_keep_a_migration_to_valkey_alive():
    pair = Pair("valkey")
    pair.write("CONFIG SET repl-timeout 2")
    pair.before(b"SNAPSHOT-EOF", lambda _: b"")
    assert pair.order() == OK
    pair.run(4.5)
    assert (outcome(pair.source), pair.count(b"SYNCSLOTS ACK")) == ("snapshotting", 5)
    pair.relays[0].drops_replies = True
    assert pair.ends(pair.source, 3.5) == "failed The target has not answered for too long"
    pair.assert_only_with(pair.source)


def test_writers_wait_only_so_long_for_a_valkey_that_does_not_read(monkeypatch):
    monkeypatch.setattr(slot_stream, "MAX_CREDIT_BYTES", 1000)
    monkeypatch.setattr(slot_stream, "MIN_CREDIT_BYTES", 1000)
    pair = Pair("valkey")
    pair.before(b"SNAPSHOT-EOF", lambda _: b"")
    assert pair.order() == OK
    pair.run(0.2)
    link = pair.relays[0].transport.twin.protocol
    for reads_again in (True, False):
        link.pauseProducing()
        pair.write("SET {a} " + "x" * 1500)
        writer = send(pair.source, "DEL {a}none")
        pair.run(1 if reads_again else ANSWER_S - 0.2)
        assert writer.received() == b""
        if reads_again:
            link.resumeProducing()
        pair.run(0.4)
        assert writer.received() == b":0\r\n"
    assert outcome(pair.source) == "failed Writes have waited too long for the target"
    pair.assert_only_with(pair.source)


def test_the_task_of_a_redis_is_cancelled_with_its_migration():
    pair = Pair("redis")
    assert pair.order() == OK
    relay = pair.catch(b"SYNCSLOTS RDBCHANNEL")
    assert call(pair.source, "CLUSTER CANCELSLOTMIGRATIONS") == OK
    relay.resume()
    pair.assert_only_with(pair.source)
    assert listed(pair.target, "MIGRATION STATUS ALL")[0]["state"] == "canceled"


def test_keys_outside_of_database_0_do_not_move_to_redis():
    pair = Pair("redis")
    pair.write("SELECT 1", "SET {a} other")
    assert pair.order() == OK
    assert pair.ends(pair.source) == "failed The target cannot take a key: it has only database 0"
    pair.assert_only_with(pair.source)
