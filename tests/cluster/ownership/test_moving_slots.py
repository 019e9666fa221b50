"""Slots move between simulated shards that replicate."""

import pytest

from miniredis.cluster.ownership.record import Kind
from miniredis.dispatch.replay import LogReplay
from miniredis.formats.aof import AofReader
from miniredis.resp.encoder import encode_command
from miniredis.testing.memory import MemoryServer
from replication.synchronous.machines import HOST, Client, Restart

from cluster.ownership.simulation import Shards, node_id, run_seed

OK = b"+OK\r\n"
pytestmark = pytest.mark.medium


@pytest.mark.slow
@pytest.mark.parametrize("seed", [3, 4, 23, 160])
def test_histories_are_linearizable(seed, count):
    assert run_seed(seed)["acknowledged"]
    count("seeds", 1)


@pytest.mark.parametrize("needed", ["0", "1"])
def test_a_successor_of_the_source_waits_for_a_stalled_target(needed):
    world = Shards(min_sync_replicas=needed, cluster_replica_no_failover="yes", is_growing=True)
    (source, heir), target = world.members(0), world.primary(1)
    assert Client(source).call("SET {06S}a 1") == OK
    world.migrate(to=1)
    world.step_until(lambda: world.cluster(source).migrations.log[0].offer)
    target.is_paused = True
    world.run(0.2)
    heir.call("CLUSTER", "FAILOVER")
    world.run(3)
    assert Client(heir).call("INCR {06S}a").startswith(b"-TRYAGAIN")
    target.is_paused = False
    world.run_until(lambda: world.is_only_with(0) or world.is_only_with(1))
    assert Client(world.servers[world.owners().pop()]).call("INCR {06S}a") == b":2\r\n"


def test_a_shard_without_slots_replaces_a_primary_that_dies_as_it_takes_its_first():
    world = Shards(size=3, is_growing=True)
    target, *replicas = world.members(1)
    assert Client(world.primary(0)).call("SET {06S}a 1") == OK
    world.migrate(to=1)
    world.step_until(lambda: world.cluster(replicas[0]).world.record.of_kind(Kind.RECEIPT))
    target.end(Restart.CRASH)
    world.run_until(lambda: world.owners() in ({7012}, {7013}) and world.elector.is_ready())
    assert Client(world.primary(1)).call("INCR {06S}a") == b":2\r\n"


@pytest.mark.parametrize("needed", ["0", "1"])
def test_a_reshard_continues_after_planned_failovers_of_both_shards(needed):
    world = Shards(min_sync_replicas=needed)
    source, target = Client(world.primary(0)), Client(world.primary(1))
    assert source.call("MSET {06S}a 1 {06S}b 1") == OK
    assert target.call(f"CLUSTER SETSLOT 0 IMPORTING {node_id(7001)}") == OK
    assert source.call(f"CLUSTER SETSLOT 0 MIGRATING {node_id(7011)}") == OK
    assert source.call(f"MIGRATE {HOST} 7011 {{06S}}a 0 1000") == OK
    for port in (7002, 7012):
        world.servers[port].call("CLUSTER", "FAILOVER")
        world.run(2)
    assert Client(world.servers[7002]).call("INCR {06S}a") == b"-ASK 0 10.0.0.1:7012\r\n"
    assert Client(world.servers[7012]).call("ASKING", "INCR {06S}a") == OK + b":2\r\n"


def test_a_returning_slot_is_open_again_if_the_target_dies_before_it_has_answered_setslot_node():
    world = Shards(cluster_replica_no_failover="yes")
    world.migrate(to=1)
    world.run_until(lambda: world.is_only_with(1))
    source, target = Client(world.primary(1)), Client(world.primary(0))
    finish = f"CLUSTER SETSLOT 0 NODE {node_id(7001)}"
    assert source.call("SET {06S}a 1") == OK
    assert target.call(f"CLUSTER SETSLOT 0 IMPORTING {node_id(7011)}") == OK
    assert source.call(f"CLUSTER SETSLOT 0 MIGRATING {node_id(7001)}") == OK
    assert source.call(f"MIGRATE {HOST} 7001 {{06S}}a 0 1000") == OK
    world.cut.add((7001, 7002))
    assert target.send(finish) == b""
    world.step_until(lambda: world.cluster(source.server).view.owners[0].port == 7001)
    files = target.server.end(Restart.CRASH)
    for connection in list(world.connections):
        connection.break_now()  # so the replica never gets the record
    world.cut.clear()
    target = Client(world.start(7001, files))
    world.run_until(lambda: world.is_calm() and world.owners() == {7011})
    assert source.call("INCR {06S}a") == b"-ASK 0 10.0.0.1:7001\r\n"
    assert target.call("ASKING", "INCR {06S}a") == OK + b":2\r\n"
    assert (target.call(finish), source.call(finish)) == (OK, OK)
    world.run_until(lambda: world.is_only_with(0))
    assert target.call("INCR {06S}a") == b":3\r\n"


LISTINGS = (
    *("DBSIZE", "KEYS *", "SCAN 0 COUNT 100", "SCAN 0 COUNT 100 TYPE hash", "RANDOMKEY", "INFO keyspace"),
    *("_TS.SHARD TS.QUERYINDEX a=b", "_TS.SHARD TS.MGET FILTER a=b", "_FT.SHARD FT.SEARCH i * NOCONTENT"),
    *("_FT.SHARD FT.TAGVALS i t", "_FT.SHARD FT.MGET i {06S}h"),
)


def test_no_command_sees_copies_of_another_shard_and_a_successor_deletes_them():
    world = Shards(min_sync_replicas="0", cluster_node_timeout="20000")
    source, (target, heir) = world.primary(0), world.members(1)
    for command in ("FT.CREATE i SCHEMA t TAG", "HSET {06S}h t x", "TS.CREATE {06S}s LABELS a b"):
        assert not Client(source).call(command).startswith(b"-")

    def listings(server):
        return [Client(server).call(command) for command in LISTINGS]

    empty = listings(target)
    world.migrate(to=1)
    world.step_until(lambda: world.cluster(target).world.keys_in(0))
    source.is_paused = True
    world.run(0.2)
    assert world.cluster(heir).world.keys_in(0) == 2
    assert listings(target) == listings(heir) == empty
    assert b"-MOVED" in Client(target).call("ASKING", "EXISTS {06S}h")
    files = target.end(Restart.CRASH)
    heir.call("CLUSTER", "FAILOVER", "TAKEOVER")
    source.is_paused = False
    target = world.start(target.number, files)
    world.run_until(
        lambda: world.is_calm() and world.is_only_with(0) and not world.cluster(source).migrations.exports()
    )
    assert world.migrate(to=1) == OK
    world.cluster(source).world.drop_keys = lambda slots: None  # as if there were many to delete
    world.step_until(lambda: world.cluster(source).world.record.copies)
    assert world.cluster(source).world.keys_in(0) == 2
    assert listings(source) == empty
    world.run(0.2)
    for server in (heir, target):
        assert all(now != before for now, before in zip(listings(server), empty, strict=True))


def test_the_rights_of_a_replica_suffice_for_nodes_but_not_for_other_clients():
    world = Shards(min_sync_replicas="0")
    for server in world.servers.values():
        server.call("ACL", "SETUSER", "copier", "on", ">word", "+psync", "+replconf", "+ping")
        server.call("CONFIG", "SET", "masteruser", "copier", "masterauth", "word")
    source, target = world.primary(0), world.primary(1)
    source.call("SET", "{06S}a", 1)
    target.call("CLUSTER", "MIGRATION", "IMPORT", 0, 0)
    world.run_until(lambda: world.is_only_with(1))
    client = Client(target)
    assert client.call("AUTH copier word") == OK
    cluster = world.cluster(source)
    for_another = cluster.login.commands(cluster.view.find(node_id(7101).encode()))[-1][-1]
    for value in (b"unknown", node_id(7001).encode() + b" wrong", for_another):
        reply = client.port.call(b"REPLCONF", b"node-login", value)
        world.run(0.1)
        assert b"not that of a known node" in reply + client.received()
        assert client.call("GET {06S}a").startswith(b"-NOPERM")


def test_notes_come_from_logs_and_snapshots_but_not_from_clients():
    world = Shards(min_sync_replicas="0")
    server = world.primary(0)
    notes = world.cluster(server).world.notes
    notes.put(b"a name\nwith two lines", b"text")
    texts, commands, snapshot = dict(notes.texts), notes.commands(), server.save()
    notes.replace([])
    server.call(*commands[0])
    assert notes.texts == {}
    for engine in (server.engine, MemoryServer().engine):
        log, replay = AofReader(), LogReplay(engine)
        log.feed(b"".join(map(encode_command, [*commands, [b"PING", b"no note"]])))
        replay.run(log, 10)
        assert (notes.texts, replay.failures) == (texts, 0)
    notes.replace([])
    server.load(snapshot)
    assert notes.texts == texts
    world.add(7200).load(snapshot)


def test_del_node_takes_a_replica_out_of_its_group_although_it_is_still_connected():
    world = Shards(size=3)
    primary, _, removed = world.members(0)
    for server in world.nodes.values():
        server.call("CLUSTER", "FORGET", node_id(removed.number))
    world.run(0.3)
    removed.call("CLUSTER", "RESET", "SOFT")
    world.run(2)
    assert primary.info("sync_members") == f"{HOST}:7001,{HOST}:7002"
    assert primary.problem() == ""


def test_a_module_command_in_a_script_is_not_redirected_halfway():
    world = Shards(min_sync_replicas="0")
    source, target = world.primary(0), world.primary(1)
    for command in ("FT.CREATE i SCHEMA t TAG", "HSET {06S}old t old"):
        assert not Client(source).call(command).startswith(b"-")
    assert Client(target).call(f"CLUSTER SETSLOT 0 IMPORTING {node_id(7001)}") == OK
    assert Client(source).call(f"CLUSTER SETSLOT 0 MIGRATING {node_id(7011)}") == OK
    script = "return(redis.call(unpack(ARGV)))"
    for client, key in ((Client(source), "{06S}old"), (Client(target), "{06S}new")):
        client.call("ASKING")
        assert client.call(f"EVAL {script} 1 {key} FT.ADD i {key} 1 REPLACE FIELDS t new") == OK
        client.call("ASKING")
        assert client.call(f"HGET {key} t") == b"$3\r\nnew\r\n"
