"""Atomic slot migration between nodes in memory: nothing changes before it is complete, and no write is lost."""

import pytest

from miniredis.cluster.migration import slot_senders
from miniredis.cluster.migration.moving import TargetLinks
from miniredis.keyspace.slots import key_slot

from cluster.harness import MemoryNode, formed, nodes_of
from cluster.migration.test_moving import MemoryLinks

OK = b"+OK\r\n"
KEY = b"{06S}%d"


@pytest.fixture(autouse=True)
def short_requests(monkeypatch: pytest.MonkeyPatch) -> None:
    """A thousand keys then take several requests."""
    monkeypatch.setattr(slot_senders, "REQUEST_BYTES", 2000)
    monkeypatch.setattr(slot_senders, "LAST_BYTES", 2000)


class Moving:
    """Moves slot 0 and some more from the first node to the second."""

    def __init__(self, keys: int) -> None:
        self.joined = formed(3, 1)
        self.source, self.target, self.third, *_ = nodes_of(self.joined)
        self.links = MemoryLinks(self.target.server)
        self.source.engine.parts.add(self.links)
        for number in range(keys):
            self.source.call("SET", KEY % number, "v")

    def begin(self, first: int = 0, last: int = 99) -> bytes:
        """Start the migration and let the target identify itself."""
        reply = self.source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", first, last, "NODE", self.target.id)
        if self.links.asked:
            self.answer()
        return reply

    def answer(self) -> None:
        self.links.answer()
        self.source.server.run_woken()
        self.target.server.run_woken()

    def finish(self) -> None:
        while self.links.asked:
            self.answer()
        self.joined.run(1)

    def state(self, node: MemoryNode) -> bytes:
        return node.cluster.migrations.log[0].state.value


def under_way(keys: int, answers: int = 1) -> Moving:
    (moving := Moving(keys)).begin()
    for _ in range(answers):
        moving.answer()
    return moving


def test_migrateslots_moves_slots_with_their_keys() -> None:
    moving = Moving(1000)
    moving.source.call("PEXPIRE", KEY % 3, 100_000)
    assert moving.begin() == OK
    moving.finish()
    assert moving.state(moving.source) == moving.state(moving.target) == b"success"
    assert moving.target.view.myself.ranges == ((0, 99), (5461, 10921))
    assert moving.target.call("GET", KEY % 999) == b"$1\r\nv\r\n"
    assert moving.target.call("DBSIZE") == b":1000\r\n"
    assert 90_000 < int(moving.target.call("PTTL", KEY % 3)[1:]) <= 100_000
    assert moving.source.call("GET", KEY % 1) == b"-MOVED 0 127.0.0.1:7002\r\n"
    assert moving.source.call("DBSIZE") == b":0\r\n"
    assert moving.third.call("GET", KEY % 1) == b"-MOVED 0 127.0.0.1:7002\r\n"
    assert not moving.source.engine.pause.is_on()
    assert moving.source.engine.delivery.log_sinks == []
    shown = moving.source.call("CLUSTER", "GETSLOTMIGRATIONS")
    assert b"$6\r\nEXPORT\r\n$11\r\nslot_ranges\r\n$4\r\n0-99\r\n" in shown
    assert b"$6\r\nIMPORT\r\n" in moving.target.call("CLUSTER", "GETSLOTMIGRATIONS")


def test_info_shows_the_buffers_and_the_traffic_of_a_migration() -> None:
    moving = Moving(400)

    def figure(node: MemoryNode, name: bytes) -> int:
        return int(node.call("INFO").partition(name + b":")[2].split()[0])

    moving.begin()
    moving.links.asked[0].asked_bytes = 70  # only a real link counts them
    assert figure(moving.source, b"mem_cluster_slot_export") == 70
    moving.answer()
    assert figure(moving.source, b"total_net_cluster_slot_export_bytes") > 0
    moving.answer()
    assert figure(moving.target, b"total_net_cluster_slot_import_bytes") > 0
    moving.target.cluster.migrations.imports()[0].session.decoder.feed(b"*3")
    assert figure(moving.target, b"mem_cluster_slot_import") == 2


@pytest.mark.medium
def test_writes_during_a_migration_reach_the_target() -> None:
    moving = under_way(1000, answers=2)
    assert moving.target.call("GET", KEY % 0) == b"-MOVED 0 127.0.0.1:7001\r\n"
    for number in range(0, 1000, 10):
        assert moving.source.call("APPEND", KEY % number, "w") == b":2\r\n"
    moving.source.call("DEL", KEY % 1)
    moving.source.call("SET", KEY % 5000, "new")
    moving.source.call("SET", "{06S}other", "v")
    moving.finish()
    assert moving.target.call("GET", KEY % 990) == b"$2\r\nvw\r\n"
    assert moving.target.call("GET", KEY % 5000) == b"$3\r\nnew\r\n"
    assert moving.target.call("EXISTS", KEY % 1) == b":0\r\n"
    assert moving.target.call("DBSIZE") == b":1001\r\n"


@pytest.mark.medium
def test_keys_are_collected_slot_by_slot() -> None:
    """Millions of keys at once would block all clients."""
    moving = Moving(0)
    keys = [key for key in (b"key%d" % number for number in range(100_000)) if key_slot(key) < 100]
    assert len(keys) > 400
    for key in keys:
        moving.source.call("SET", key, "v")
    moving.begin()
    moving.answer()
    [export] = moving.source.cluster.migrations.exports()
    assert 0 < sum(export.stream.begun) < 100
    moving.source.call("DEL", keys[-1])
    moving.source.call("SET", keys[-2], "w")
    moving.finish()
    assert moving.state(moving.source) == b"success"
    assert moving.target.call("DBSIZE") == b":%d\r\n" % (len(keys) - 1)
    assert moving.target.call("GET", keys[-2]) == b"$1\r\nw\r\n"


@pytest.mark.medium
def test_writes_at_the_end_of_a_migration_wait_and_are_redirected() -> None:
    moving = under_way(10)
    writer = moving.source.server.connect()
    assert writer.call(b"APPEND", KEY % 1, b"w") == b""
    assert writer.call(b"PING") == b""
    moving.finish()
    assert writer.received() == b"-MOVED 0 127.0.0.1:7002\r\n+PONG\r\n"


@pytest.mark.medium
def test_a_lost_connection_fails_the_migration_and_changes_nothing() -> None:
    moving = under_way(1000, answers=2)
    moving.links.asked.pop().fail()
    moving.joined.run(1)
    assert moving.state(moving.source) == moving.state(moving.target) == b"failed"
    assert moving.source.call("DBSIZE") == b":1000\r\n"
    assert moving.target.call("DBSIZE") == b":0\r\n"
    assert moving.source.call("APPEND", KEY % 1, "w") == b":2\r\n"
    assert not moving.target.world.importing
    assert moving.begin() == OK
    moving.finish()
    assert moving.state(moving.source) == b"success"


@pytest.mark.medium
def test_an_import_keeps_its_keys_while_those_of_a_failed_import_are_deleted() -> None:
    """Keys of a failed import are deleted in slices: the turn of a slot may come when it is being imported again."""
    moving = under_way(1000, answers=2)
    moving.target.world.drop_keys([0])
    moving.joined.run(1)
    moving.finish()
    assert moving.state(moving.target) == b"success"
    assert moving.target.call("DBSIZE") == b":1000\r\n"


def test_paused_writes_continue_after_a_failed_migration() -> None:
    moving = under_way(10)
    writer = moving.source.server.connect()
    assert writer.call(b"APPEND", KEY % 1, b"w") == b""
    moving.links.asked.pop().fail()
    moving.source.server.run_woken()
    assert writer.received() == b":2\r\n"


@pytest.mark.medium
def test_a_slot_is_not_served_until_the_target_says_that_it_has_not_taken_it() -> None:
    moving = under_way(0)
    moving.links.asked.pop().fail()
    assert moving.source.call("SET", "b", "another slot") == OK
    assert moving.source.call("SET", KEY % 1, "v") == b""
    moving.joined.run(11)
    assert moving.source.client.received().startswith(b"-TRYAGAIN")
    assert moving.state(moving.source) == b"failover-granted"
    assert moving.source.call("SET", KEY % 1, "v") == b""
    moving.finish()
    assert moving.source.client.received() == OK
    assert moving.state(moving.source) == b"failed"


def test_a_migration_to_an_unreachable_target_fails() -> None:
    moving = Moving(1)
    moving.links.remote = None
    assert moving.begin() == OK
    assert moving.state(moving.source) == b"failed"
    moving.source.engine.parts.remove(TargetLinks)
    assert moving.begin() == b"-ERR this server cannot connect to others\r\n"


def test_cancelslotmigrations_and_flushall_end_a_migration() -> None:
    moving = under_way(1000)
    assert moving.source.call("CLUSTER", "CANCELSLOTMIGRATIONS") == OK
    assert moving.source.call("CLUSTER", "CANCELSLOTMIGRATIONS") == b"-ERR No migrations ongoing\r\n"
    assert moving.state(moving.source) == b"cancelled"
    moving.links.asked.clear()
    moving.begin()
    moving.answer()
    moving.source.call("FLUSHALL")
    assert moving.state(moving.source) == b"failed"


def test_masterauth_is_sent_to_the_target() -> None:
    moving = Moving(10)
    moving.target.engine.config.assign("requirepass", b"secret")
    moving.begin()
    moving.answer()
    assert b"NOAUTH" in moving.source.cluster.migrations.log[0].message
    moving.source.engine.config.assign("masterauth", b"secret")
    moving.begin()
    moving.finish()
    assert moving.state(moving.source) == b"success"
    moving.source.engine.config.assign("masteruser", b"default")
    moving.begin(500, 501)
    moving.finish()
    assert moving.state(moving.source) == b"success"


def test_a_primary_that_migrated_all_its_slots_becomes_a_replica_of_the_target() -> None:
    moving = Moving(10)
    assert moving.begin(0, 5460) == OK
    moving.finish()
    assert moving.source.view.myself.primary.id == moving.target.id


@pytest.mark.medium_after_first
@pytest.mark.parametrize(
    ("words", "reply"),
    [
        ("FOO 1 2", "syntax error"),
        ("SLOTSRANGE 0 1", "syntax error"),
        ("SLOTSRANGE 0 1 NODE", "syntax error"),
        ("SLOTSRANGE 0 NODE B", "syntax error"),
        ("SLOTSRANGE x 0 NODE B", "No slot ranges specified"),
        ("SLOTSRANGE 1 0 NODE B", "Start slot number 1 is greater than end slot number 0."),
        ("SLOTSRANGE 0 16384 NODE B", "Invalid or out of range slot"),
        ("SLOTSRANGE 0 5462 NODE B", "Requested slots span multiple shards"),
        ("SLOTSRANGE 0 1 1 2 NODE B", "Slot range 1-2 overlaps with previous range 0-1."),
        ("SLOTSRANGE 0 1 NODE A", "Target node can not be this node."),
        ("SLOTSRANGE 6000 6000 NODE B", "Slots are not served by this node."),
        ("SLOTSRANGE 0 1 NODE B SLOTSRANGE 1 2 NODE B", "Slot ranges in migrations overlap"),
        ("SLOTSRANGE 0 1 NODE xx", "Invalid node name: xx"),
        ("SLOTSRANGE 0 1 NODE " + "0" * 40, "Unknown node name: " + "0" * 40),
        ("SLOTSRANGE 0 1 NODE R", "Target node is not a primary"),
    ],
)
def test_migrateslots_refuses_invalid_arguments(words: str, reply: str) -> None:
    source, target, _, replica, *_ = nodes_of(formed(3, 1))
    names = {"A": source.id, "B": target.id, "R": replica.id}
    argv = [names.get(word, word.encode()) for word in words.split()]
    assert source.call("CLUSTER", "MIGRATESLOTS", *argv) == b"-ERR " + reply.encode() + b"\r\n"
    assert replica.call("CLUSTER", "MIGRATESLOTS", *argv) == b"-ERR Only primaries can migrate slots\r\n"


def test_a_slot_cannot_be_migrated_twice_at_a_time() -> None:
    moving = Moving(1000)
    moving.begin()
    assert moving.begin(99, 100) == b"-ERR I am already migrating slot 99.\r\n"


def test_a_target_refuses_slots_that_the_source_does_not_own() -> None:
    source, target, third, replica, *_ = nodes_of(formed(3, 1))
    establish = ("CLUSTER", "SYNCSLOTS", "ESTABLISH", "SOURCE", source.id, "NAME", "n", "SLOTSRANGE")
    assert target.call(*establish, 16000, 16001) == b"-ERR Slots are not served by the source\r\n"
    assert replica.call(*establish, 0, 1) == b"-ERR Unknown source, or not a primary\r\n"
    assert target.call(*establish[:4], "f" * 40, *establish[5:], 0, 1) == b"-ERR Unknown source, or not a primary\r\n"
    assert target.call(*establish, 0, 1) == OK
    assert target.call(*establish, 1, 2) == b"-ERR Slots are being imported already\r\n"
    assert target.call("CLUSTER", "SYNCSLOTS", "FINISH", "other") == b"-ERR Unknown slot migration\r\n"
    assert target.server.connect().call(b"CLUSTER", b"SYNCSLOTS", b"FINISH", b"n").startswith(b"-ERR Unknown")
    assert target.call("CLUSTER", "SYNCSLOTS", "ESTABLISH", "X", "Y", "Z", "n", "S", 0, 1) == b"-ERR syntax error\r\n"


@pytest.mark.medium
def test_writes_are_not_paused_while_too_many_bytes_are_unsent() -> None:
    moving = Moving(100)
    moving.source.call("CONFIG", "SET", "slot-migration-max-failover-repl-bytes", "1000")
    moving.begin()
    moving.answer()
    for _ in range(20):
        for number in range(10):
            assert moving.source.call("SET", KEY % number, "w" * 100) == OK
        moving.answer()
    assert moving.state(moving.source) == b"snapshotting"
    moving.finish()
    assert moving.state(moving.source) == b"success"


@pytest.mark.medium_after_first
@pytest.mark.parametrize("limit", ["2000000", "-1"])
def test_writes_are_paused_when_all_keys_are_encoded_and_few_bytes_remain(limit: str) -> None:
    moving = Moving(1000)
    moving.source.call("SET", KEY % 999, bytes(1_500_000))
    moving.source.call("CONFIG", "SET", "slot-migration-max-failover-repl-bytes", limit)
    moving.begin()
    moving.answer()
    assert moving.state(moving.source) == b"snapshotting", "most keys have not gone out at all"
    while moving.state(moving.source) == b"snapshotting":
        for number in range(200):
            moving.source.call("SET", KEY % number, "w")
        moving.answer()
    assert moving.state(moving.source) == b"failover-paused"
    moving.finish()
    assert moving.target.call("GET", KEY % 199) == b"$1\r\nw\r\n"
    assert moving.target.call("DBSIZE") == b":1000\r\n"
