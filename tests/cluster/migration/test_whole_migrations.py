"""Undisturbed migrations in each protocol: what arrives, what is sent for it, and what the nodes report."""

from itertools import cycle

import pytest

from miniredis.cluster.migration import slot_senders, slot_stream
from miniredis.resp.reply_parser import NEEDS_MORE, ReplyParser

from cluster.migration.proxy import OK, RANGES, SLOTS, Pair, call, keys_of, listed, outcome, send

pytestmark = pytest.mark.medium
LONG = "x" * 2000
#: 600 kB: too much for one step of a snapshot.
MANY = " ".join(f"{number:0500}" for number in range(1200))
KEYS = [
    *("SET {a}timed word PX 900000", "RPUSH {a}list c a b", "PEXPIRE {a}list 900000", "HSET {a}hash a 1"),
    *("HSETEX {b}fields PX 900000 FIELDS 2 a 1 b 2", "SADD {b}set a b", "ZADD {b}zset 1 a", "XADD {a}stream 1 f v"),
    *("XGROUP CREATE {a}stream g 0", 'JSON.SET {a}json $ {"n":1}', "TS.CREATE {a}series", "TS.CREATE {a}sums"),
    "TS.CREATERULE {a}series {a}sums AGGREGATION sum 2",
    *(f"SET {{a}}long {LONG * 300} PX 900000", f"RPUSH {{a}}queue {MANY}"),
    *(f"HSET {{b}}wide {MANY}", "PEXPIRE {b}wide 900000"),
]
#: No target can repeat SORT, nor a Valkey or a Redis IFNE and the commands of modules.
CHANGES = [
    *("INCR {b}count", "APPEND {a}long y", "LPUSH {a}queue y", "SORT {a}list ALPHA STORE {a}sorted"),
    *("RPUSH {a}sorted z", "TS.ADD {a}series * 1 ON_DUPLICATE SUM", "JSON.NUMINCRBY {a}json $.n 1"),
    *("SET {a} new IFNE x", "APPEND {a} y", "HINCRBY {b}fields b 1", "HPEXPIRE {a}hash 900000 FIELDS 1 a"),
    *("HINCRBY {a}hash a 1", "XADD {a}stream * f v", "COPY {a}hash {a}copy REPLACE", "RENAME {a}copy {a}renamed"),
    *("HINCRBY {b}wide n 1", "PUBLISH {a} news", "SET {c} 1"),
]


@pytest.fixture
def pair():
    return Pair()


@pytest.mark.parametrize(
    ("kind", "never_sent"),
    [
        ("miniredis", b""),
        ("valkey", b"BLESS IFNE JSON.NUMINCRBY TS.ADD"),
        ("redis", b"BLESS IFNE JSON.NUMINCRBY TS.ADD HPEXPIREAT"),
    ],
    ids=["miniredis", "valkey", "redis"],
)
def test_keys_arrive_while_they_change_between_all_steps_of_the_snapshot(kind, never_sent, monkeypatch):
    monkeypatch.setattr(slot_senders, "REQUEST_BYTES", 20_000)
    monkeypatch.setattr(slot_senders, "SLICES", 1)
    pair = Pair(kind)
    source, changes, changed = pair.source, cycle(CHANGES), 0
    pair.write(*KEYS, *["BLESS SET {a} NO-EVICT", "BLESS SET {a}queue NO-EVICT"] * (kind == "miniredis"))
    pair.write(*["SELECT 1", "SET {a} other", "RPUSH {b} z", "SELECT 0"] * (kind != "redis"))
    pair.write("CONFIG SET slot-migration-max-failover-repl-bytes 1")
    source.engine.scheduler.budget_ns = 0  # one step for each slice
    take, writer, sent = slot_stream.SlotStream.take, source.server.connect(), []

    def change_and_take(stream, *limits):
        nonlocal changed
        for _ in range(len(CHANGES) if stream.has_all_keys else 3):
            if changed < 2 * len(CHANGES) and writer.session.waiting is None and not source.engine.pause.is_on():
                writer.run_in_turn(next(changes).encode().split())
                changed += stream.has_all_keys
        sent.append(take(stream, *limits))
        return sent[-1]

    def note_keys_and_end(stream, end=slot_stream.SlotStream.end):
        if stream.begun:
            pair.keys = keys_of(source.server)
        end(stream)

    monkeypatch.setattr(slot_stream.SlotStream, "take", change_and_take)
    monkeypatch.setattr(slot_stream.SlotStream, "end", note_keys_and_end)
    monkeypatch.setattr(source.server, "end_turn", lambda: None)
    assert pair.order() == OK
    assert pair.ends(source) == "success"
    assert changed >= len(CHANGES) and b"-ERR" not in writer.received()
    pair.assert_only_with(pair.target)
    parser = ReplyParser()
    parser.feed(b"".join(data for data, _ in sent))
    commands = list(iter(parser.next, NEEDS_MORE))
    assert not {word for argv in commands for word in argv} & {b"SORT", b"PUBLISH", *never_sent.split()}
    assert max(sum(map(len, argv)) for argv in commands) < 300_000, "long values go in pieces"
    assert [b"INCR", b"{b}count"] in commands, "a change that the target can repeat goes as a command"


def test_a_migration_ends_although_each_request_is_slow_and_followed_by_writes(pair):
    relay = pair.stop_at("copying")
    pair.write("CONFIG SET slot-migration-max-failover-repl-bytes 0")
    for _ in range(slot_senders.MAX_CATCH_UPS + 1):
        assert outcome(pair.source) == "snapshotting"
        pair.write("INCR {a}count")
        pair.run(0.1)
        relay.resume()
        pair.catch(b"^INCR")
    assert outcome(pair.source) == "failover-paused"
    relay.resume()
    pair.assert_only_with(pair.target)


@pytest.mark.parametrize("change", ["SET {a}long " + LONG, "SORT {b} ALPHA STORE {b}" + LONG], ids=["command", "key"])
def test_writers_of_the_slots_wait_when_a_command_or_a_key_to_send_again_has_used_their_credit(change, monkeypatch):
    monkeypatch.setattr(slot_stream, "MAX_CREDIT_BYTES", 400)
    pair = Pair()
    relay = pair.stop_at("copying")
    pair.write("RPUSH {b} fresh", change)
    writer = send(pair.source, "DEL {a}none")
    assert (writer.received(), call(pair.source, "SET {c} 1")) == (b"", OK)
    relay.resume()
    pair.assert_only_with(pair.target)
    assert writer.received() and b"RPUSH {b} fresh" in pair.passed


def test_slots_move_to_a_valkey_that_refuses_a_library():
    pair = Pair("valkey")
    pair.source.call("FUNCTION", "LOAD", "#!lua name=ours\nredis.register_function('f', function() return 7 end)")
    pair.before(b"FUNCTION LOAD", lambda _: b"-ERR no Lua\r\n")
    assert pair.order() == OK
    pair.assert_only_with(pair.target)
    assert "refused a library of functions: ERR no Lua" in pair.source.logged()


def test_both_nodes_report_a_migration_with_its_times(pair):
    began_ms = pair.source.server.wall_ms()
    relay = pair.stop_at("paused")
    pair.run(2)
    relay.resume()
    pair.assert_only_with(pair.target)
    for node, operation in ((pair.source, "EXPORT"), (pair.target, "IMPORT")):
        [report] = listed(node)
        assert (report["operation"], report["slot_ranges"], outcome(node)) == (operation, "3300 15495", "success")
        assert (report["source_node"], report["target_node"]) == (pair.source.id.decode(), pair.target.id.decode())
        assert report["create_time"] == began_ms // 1000 == report["last_update_time"] - 2
    assert listed(pair.source)[0]["last_ack_time"] == began_ms // 1000 + 2
    [status] = listed(pair.source, "MIGRATION STATUS ALL")
    assert status["start_time"] == began_ms
    assert 2000 <= status["write_pause_ms"] <= status["end_time"] - began_ms < 2200


def test_the_reply_to_finish_tells_the_source_the_new_epoch_of_the_target(pair):
    pair.before(b"FINISH", lambda _: b":9\r\n")
    assert pair.order() == OK
    assert pair.ends(pair.source) == "success"
    assert pair.source.view.find(pair.target.id).config_epoch == pair.source.view.current_epoch == 9


def test_a_node_lists_only_its_last_migrations(pair):
    pair.write("CONFIG SET cluster-slot-migration-log-max-len 2")
    for slot in range(3):
        assert pair.order(f"{slot} {slot}") == OK
        assert pair.ends(pair.source) == "success"
    assert [each["slot_ranges"] for each in listed(pair.source)] == ["2", "1"]


def test_a_target_refuses_a_slot_that_it_imports_key_by_key(pair):
    assert call(pair.target, f"CLUSTER SETSLOT 3300 IMPORTING {pair.source.id.decode()}") == OK
    assert pair.order() == OK
    assert pair.ends(pair.source) == "failed The target refused: ERR An earlier migration of these slots has not ended"
    assert call(pair.target, "CLUSTER SETSLOT 3300 STABLE") == OK
    pair.assert_only_with(pair.source)


def test_a_source_refuses_a_slot_that_it_sends_key_by_key(pair):
    pair.write(f"CLUSTER SETSLOT 3300 MIGRATING {pair.target.id.decode()}")
    assert pair.order().startswith(b"-ERR I am already migrating")


# -- CLUSTER MIGRATION IMPORT


def begin_import(pair: Pair, ranges: str = RANGES) -> str:
    return call(pair.target, f"CLUSTER MIGRATION IMPORT {ranges}").split()[1].decode()


def task(pair: Pair, name: str) -> dict:
    [found] = listed(pair.target, f"MIGRATION STATUS ID {name}")
    return found


def test_a_task_shows_why_it_has_failed_and_tries_again_a_second_later(pair):
    began_ms, name = pair.target.server.wall_ms(), begin_import(pair)
    broke = "The connection to the source broke"
    faults = [
        (b"^INFO", b"", broke),
        (b"REQUEST", b"?\r\n", broke),
        (b"REQUEST", b"-OOM no room\r\n", "The source refused: OOM"),
        (rb"\{[ab]\}", b"", broke),
    ]
    for retries, (command, reply, error) in enumerate(faults, 1):
        pair.before(command, lambda relay, reply=reply: reply or relay.reset())
        pair.until(lambda retries=retries: task(pair, name)["retries"] == retries)
        assert task(pair, name)["state"] == "failed" and task(pair, name)["last_error"].startswith(error)
    assert "slot_import_failing" in [each.kind.name for each in pair.target.engine.problems.listed()]
    pair.assert_only_with(pair.target)
    done = task(pair, name)
    assert (done["state"], done["create_time"]) == ("completed", began_ms)
    assert began_ms + 4000 <= done["start_time"] <= done["end_time"] < began_ms + 4500


@pytest.mark.parametrize(
    ("command", "state"),
    [
        (b"", "connecting"),
        (b"^INFO", "connecting"),
        (b"REQUEST", "connecting"),
        (b"ESTABLISH", "wait-rdbchannel"),
        (rb"\{[ab]\}", "accumulate-buffer"),
    ],
)
def test_no_slot_moves_after_a_task_is_cancelled(pair, command, state):
    name = begin_import(pair)
    relays = [pair.catch(command)] if command else []
    assert task(pair, name)["state"] == state
    assert call(pair.target, f"CLUSTER MIGRATION CANCEL ID {name}") == b":1\r\n"
    for relay in relays:
        relay.resume()
    pair.run(1.2)
    pair.assert_only_with(pair.source)
    assert task(pair, name)["state"] == "canceled"


@pytest.mark.parametrize(
    ("action", "state", "error"),
    [
        ("IMPORTING {source}", "canceled", "Cancelled due to all slot states must be STABLE"),
        ("NODE {target}", "completed", "The source refused: ERR I am already migrating"),
    ],
)
def test_a_refused_task_ends_when_the_operator_takes_over_its_slot(pair, action, state, error):
    ids = {"source": pair.source.id.decode(), "target": pair.target.id.decode()}
    pair.write(f"CLUSTER SETSLOT 0 MIGRATING {ids['target']}")
    name = begin_import(pair, "0 0")
    pair.until(lambda: task(pair, name)["state"] == "failed")
    assert call(pair.target, f"CLUSTER SETSLOT 0 {action.format(**ids)}") == OK
    assert call(pair.target, "CLUSTER BUMPEPOCH").startswith(b"+")
    pair.run(1.1)
    assert task(pair, name)["state"] == state and task(pair, name)["last_error"].startswith(error)


def test_a_removed_slot_cannot_be_imported_and_addslots_brings_it_back_with_its_keys(pair):
    pair.write(f"CLUSTER DELSLOTS {SLOTS[0]}")
    pair.run(2.5)
    assert call(pair.source, f"CLUSTER MIGRATION IMPORT {RANGES}") == b"-ERR slot has no owner: 3300\r\n"
    assert call(pair.source, "CLUSTER ADDSLOTS 3300") == OK
    pair.until(lambda: call(pair.source, "LLEN {b}") == b":2\r\n" and pair.target.view.is_up)
    pair.assert_only_with(pair.source)
