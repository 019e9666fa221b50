"""The target of a migration ends with the data of the source, whatever happens on both sides meanwhile."""

from pathlib import Path
from random import Random

import pytest
from twisted.internet.defer import Deferred

from keyspace.test_view import LARGE, assert_no_trace, drawn
from keyspace.views import contents, run_all
from miniredis.cluster.migration import slot_senders
from miniredis.cluster.migration.slot_stream import MAX_CREDIT_BYTES
from miniredis.data_folder.disk import Disk
from miniredis.dispatch.gates import GATE_DISK
from miniredis.persistence.aof_log import AofLog
from modules.servers import call
from values_on_disk import Cooling

from cluster.harness import MemoryCluster, MemoryNode, quick_config
from cluster.migration.test_moving import MemoryLinks, MemoryTarget

OK = b"+OK\r\n"
LIBRARY = "#!lua name=%s\nredis.register_function('%s', function() return 7 end)"


class Shards:
    """The slots of the keys `k` and `c` move.  Writes are paused only when nothing is left to send."""

    def __init__(self, kind: type[MemoryTarget] = MemoryTarget) -> None:
        self.joined = MemoryCluster()
        for first, last in ((0, 16000), (16001, 16383)):
            config = quick_config()
            config.assign("cluster-databases", b"2")
            config.assign("slot-migration-max-failover-repl-bytes", b"1")
            self.joined.add(config).call("CLUSTER", "ADDSLOTSRANGE", first, last)
        self.source, self.target = self.joined.nodes.values()
        self.source.call("CLUSTER", "MEET", "127.0.0.1", self.target.port)
        self.joined.run(3)
        self.links = MemoryLinks(self.target.server)
        self.links.kind = kind
        self.source.engine.parts.add(self.links)
        self.write("SET {k}first 1")

    def write(self, *commands: str) -> None:
        run_all(self.source.client, commands)

    def begin(self) -> None:
        assert self.source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 7000, 8000, "NODE", self.target.id) == OK
        [self.export] = self.source.cluster.migrations.exports()
        self.step()
        self.step()

    def step(self) -> None:
        if self.links.asked:
            self.links.answer()
        else:
            self.source.server.advance(slot_senders.IDLE_S)
        self.source.server.run_woken()

    def send_rest(self) -> None:
        while self.export.offer is None:
            assert not self.export.is_over, self.export.message
            self.step()

    def finish(self) -> None:
        self.send_rest()
        self.step()
        self.joined.run(0.3)
        assert self.export.state.value == b"success"

    def assert_same(self) -> None:
        self.send_rest()
        ours, theirs = data_of(self.source), data_of(self.target)
        assert [key for key in ours.keys() | theirs.keys() if ours.get(key) != theirs.get(key)] == []
        assert_no_trace(self.source.server)


def data_of(node: MemoryNode) -> dict[object, object]:
    return {key: value[:4] for key, value in contents(node.server).items() if isinstance(key, tuple)}


@pytest.fixture
def shards() -> Shards:
    return Shards()


def in_slot(words: list[bytes]) -> list[bytes]:
    return [b"{k}" + word if word in (b"j", b"other") else word for word in words]


@pytest.mark.medium_after_first
@pytest.mark.parametrize(
    "kind", [pytest.param(each, marks=[pytest.mark.nightly] * (at > 7)) for at, each in enumerate(LARGE)]
)
def test_a_value_arrives_with_its_changes(kind: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("miniredis.keyspace.slot_form.SMALL_BYTES", 1000)
    shards, random = Shards(), Random(kind)
    setup, changes = LARGE[kind]
    run_all(shards.source.client, setup)
    shards.source.engine.scheduler.budget_ns = 0  # one step for each slice
    shards.begin()
    for _ in range(20):
        shards.write("INCR {k}first")
        shards.source.call(*in_slot(drawn(random, random.choice([*changes * 3, "EXPIRE k 1#", "COPY k j DB 1"]))))
        shards.step()
        if shards.source.client.session.waiting is not None or shards.export.stream.is_behind():
            break
    if kind != "t-digest":
        shards.assert_same()
        return
    # Its digest shows when its buffer was merged, which reads do too.
    ranks = call(shards.source.client, "TDIGEST.RANK k 100 9999")
    shards.finish()
    assert call(shards.target.client, "TDIGEST.RANK k 100 9999") == ranks


def test_transactions_scripts_databases_and_unnamed_keys_arrive() -> None:
    shards = Shards()
    shards.write("TS.CREATE k", "TS.CREATE {k}sums", "TS.CREATERULE k {k}sums AGGREGATION sum 10", "BF.ADD {k}f a")
    local = shards.source.server.connect()
    local.session.is_replaying = True  # the other shard is not asked
    run_all(local, ["FT.CREATE i SCHEMA f TAG"])
    shards.write("HSET {k}document f v", "HSET c f v", "HSET {06S}stays f v")
    shards.source.engine.commands.rename(b"append", b"extend")
    shards.begin()
    call(shards.source.server.connect(), "BLMOVE {k}jobs {k}taken LEFT LEFT 0")
    shards.write("MULTI", "INCR {k}n", "SELECT 1", "EXTEND {k}n x", "EXEC", "SELECT 0", "RPUSH {k}jobs 2 1 3")
    shards.write("TS.ADD k 1 5", "TS.ADD k 11 5", "COPY {k}f {k}f DB 1", "MOVE {k}first 1", "SPUBLISH k hello")
    shards.write("EVAL redis.set_repl(0);redis.call('INCR','{k}n') 0")
    run_all(local, ["FT.DROPINDEX i DD", "SADD {k}document x"])
    shards.write("SORT {k}jobs STORE {k}sorted", "LMOVE {k}sorted {k}taken LEFT LEFT")
    shards.assert_same()


def test_the_target_syncs_the_keys_before_the_source_may_delete_them(shards: Shards, tmp_path: Path) -> None:
    engine, threads = shards.target.engine, []
    log = engine.replying.log_buffer = AofLog(engine.config, Disk(), lambda *step: threads.append(step), float)
    log.open(str(tmp_path / "log"), 0)
    engine.delivery.log_sinks.append(log)
    engine.delivery.refresh_listening()
    shards.begin()
    shards.send_rest()
    [job] = shards.target.cluster.migrations.imports()
    reply, view = job.finish(), shards.target.cluster.view
    assert view.owners[7000] is not view.myself and not reply.called
    [(sync, done)] = threads
    done(sync())
    assert view.owners[7000] is view.myself and b"{k}first" in (tmp_path / "log").read_bytes()
    log.close()


def test_a_sketch_arrives_with_the_counts_of_a_source_that_stays(shards: Shards) -> None:
    shards.write("CMS.INITBYDIM k 8 2", "CMS.INITBYDIM {06S}stays 8 2", "CMS.INCRBY {06S}stays a 7")
    shards.begin()
    shards.write("CMS.MERGE k 1 {06S}stays")
    shards.finish()
    assert call(shards.target.client, "CMS.QUERY k a") == b"*1\r\n:7\r\n"


@pytest.mark.parametrize("size", [1, 20_000])
def test_a_stream_keeps_its_groups_and_their_progress(shards: Shards, size: int) -> None:
    shards.write(*[f"XADD k {number} f {'v' * size}" for number in range(1, 9)], "XGROUP CREATE k g 0")
    shards.write("XREADGROUP GROUP g ann COUNT 3 STREAMS k >", "XDEL k 2 8")
    shards.begin()
    shards.write("XREADGROUP GROUP g bob COUNT 2 STREAMS k >", "XACK k g 1 4")
    questions = ("XINFO GROUPS k", "XPENDING k g", "XRANGE k - +", "XADD k 8 f v")
    expected = [call(shards.source.client, each) for each in questions]
    shards.finish()
    assert [call(shards.target.client, each) for each in questions] == expected


def test_only_the_source_expires_the_keys(shards: Shards) -> None:
    shards.write("SET k 1 PX 200", "HSETEX {k}h PX 200 FIELDS 1 f 1", "SET {k}ends 1 PX 200")
    shards.begin()
    shards.write("INCR k")
    shards.step()
    shards.write("PEXPIRE k 300", "INCR k", "PERSIST k", "HINCRBY {k}h f 1", "HPERSIST {k}h FIELDS 1 f")
    assert shards.target.call("SET", "x", "own", "PX", 200) == OK
    shards.joined.run(0.5)
    shards.target.engine.active_expiry.run(lambda: True)
    assert shards.target.call("CLUSTER", "COUNTKEYSINSLOT", 16287) == b":0\r\n"
    assert shards.target.call("KEYS", "*") + shards.target.call("RANDOMKEY") == b"*0\r\n$-1\r\n"
    shards.finish()
    assert shards.target.call("MGET", "k", "{k}ends") == b"*2\r\n$1\r\n3\r\n$-1\r\n"
    assert shards.target.call("HGET", "{k}h", "f") == b"$1\r\n2\r\n"


@pytest.mark.parametrize("policy", ["allkeys-lru", "allkeys-random"])
def test_only_the_source_evicts_the_keys(shards: Shards, policy: str) -> None:
    shards.write("RPUSH k a")
    shards.begin()
    shards.write("RPUSH k b")
    shards.step()
    run_all(shards.target.client, ["SET x own", f"CONFIG SET maxmemory-policy {policy} maxmemory 1", "PING"])
    shards.target.call("CONFIG", "SET", "maxmemory", 0)
    shards.assert_same()


def test_values_on_disk_arrive_and_stay_cold(shards: Shards) -> None:
    engine = shards.source.engine
    shards.write("RPUSH k a", "SET {k}replaced 1", "SET {k}long " + "x" * 100_000)
    engine.admission.disk_rule = Cooling(engine)
    engine.admission.gates |= GATE_DISK
    reads = []
    engine.storage.has_readers, engine.storage.in_reader = True, lambda *read: reads.append(read)
    shards.begin()
    engine.storage.has_readers = False
    shards.write("RPUSH k b", "SET {k}replaced 2")
    [(work, done)] = reads
    work()
    done(None)
    shards.assert_same()
    assert engine.keyspace.databases[0].table.address(b"{k}long") is not None


def test_a_key_that_becomes_stale_during_a_round_does_not_count_after_it() -> None:
    shards = Shards()
    shards.begin()
    stream = shards.export.stream
    stream.receiver.volatile_keys |= {b"{k}first", b"{k}second"}  # so their changes do not go as commands
    shards.write("SET {k}first 2")
    stream._slots_left, stream._stale_bytes = list(stream._stale), 0  # a round begins
    shards.write("SET {k}second 1")
    assert stream.next_batch() == {0: {b"{k}first", b"{k}second"}}
    assert stream._stale_bytes == 0  # or the move would never end


def test_writers_of_the_slots_are_slowed_until_the_target_has_caught_up(shards: Shards) -> None:
    shards.source.call("SET", "k", bytes(3_000_000))
    shards.begin()
    writer = shards.source.server.connect()
    for _ in range(100):
        while writer.session.waiting is None:
            writer.call(b"SET", b"k", bytes(50_000))
            assert shards.export.stream.buffered_bytes() < 2 * MAX_CREDIT_BYTES
        shards.step()
        if shards.export.paused_ms >= 0:
            break
        assert shards.source.call("SET", "{06S}stays", 1) == OK
    assert shards.export.offer is not None


class Pipelined(MemoryTarget):
    max_requests = 3

    def ask(self, commands: list[list[bytes]], timeout_s: float) -> Deferred[list[object]]:
        return MemoryTarget(self.links, self.client).ask(commands, timeout_s)


def test_slots_are_offered_only_when_all_requests_are_answered() -> None:
    shards = Shards(Pipelined)
    shards.source.call("SET", "k", bytes(6_000_000))
    shards.begin()
    shards.source.server.advance(0.1)
    assert len(shards.links.asked) == 3
    shards.assert_same()


def test_slowed_writers_go_on_when_the_migration_ends(shards: Shards) -> None:
    shards.begin()
    writer = shards.source.server.connect()
    assert [writer.call(b"SET", b"k", bytes(100_000)) for _ in range(2)] == [OK, b""]
    shards.write("CLUSTER CANCELSLOTMIGRATIONS")
    assert writer.received() == OK


def test_functions_arrive_unless_the_target_refuses_them(shards: Shards) -> None:
    shards.source.call("FUNCTION", "LOAD", LIBRARY % ("early", "f"))
    shards.source.call("FUNCTION", "LOAD", LIBRARY % ("ours", "taken"))
    shards.target.call("FUNCTION", "LOAD", LIBRARY % ("theirs", "taken"))
    shards.begin()
    shards.source.call("FUNCTION", "LOAD", LIBRARY % ("late", "g"))
    shards.finish()
    assert [shards.target.call("FCALL", name, 1, "k") for name in "fg"] == [b":7\r\n"] * 2
    assert "refused a library" in shards.source.logged()


def test_moved_keys_raise_no_events(shards: Shards) -> None:
    listeners = [node.server.connect() for node in (shards.source, shards.target)]
    for listener in listeners:
        run_all(listener, ["CONFIG SET notify-keyspace-events EA", "PSUBSCRIBE *"])
    shards.begin()
    shards.finish()
    assert shards.source.engine.keyspace.total_keys() == 0
    assert [listener.received() for listener in listeners] == [b"", b""]


def resharding(shards: Shards) -> None:
    shards.write("TS.CREATE k", "TS.CREATE {k}sums", "TS.CREATERULE k {k}sums AGGREGATION sum 10")
    assert shards.target.call("CLUSTER", "SETSLOT", 7629, "IMPORTING", shards.source.id) == OK
    assert shards.source.call("CLUSTER", "SETSLOT", 7629, "MIGRATING", shards.target.id) == OK


@pytest.mark.parametrize("key", ["k", "{k}sums"])
def test_a_reshard_moves_the_series_of_a_rule_together(shards: Shards, key: str) -> None:
    resharding(shards)
    shards.write(f"MIGRATE 127.0.0.1 7002 {key} 0 1000")
    shards.step()
    run_all(shards.target.client, ["ASKING", "TS.ADD k 1 5", "ASKING", "TS.ADD k 11 1", "ASKING"])
    assert shards.target.call("TS.GET", "{k}sums") == b"*2\r\n:0\r\n+5\r\n"


def test_a_series_is_not_written_while_its_rule_spans_two_nodes(shards: Shards) -> None:
    resharding(shards)
    shards.write("ACL SETUSER default resetkeys ~k", "MIGRATE 127.0.0.1 7002 k 0 1000")
    shards.step()
    for command in ("TS.ADD k 1 5", "TS.ALTER k RETENTION 5"):
        shards.target.call("ASKING")
        assert call(shards.target.client, command).startswith(b"-TRYAGAIN")
