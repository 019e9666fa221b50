"""A primary is replaced or crashes at a chosen step of a migration.  The invariants are checked after each event."""

import pytest

from miniredis.cluster.ownership.record import Kind
from replication.synchronous.machines import HOST, Client, Restart
from simulation.cluster_invariants import leftover

from cluster.migration.proxy import OK, assert_invariants
from cluster.ownership.simulation import Shards, node_id

pytestmark = pytest.mark.medium
DEPOSED = b"The primary of this shard has changed"


class Checked(Shards):
    def after_step(self) -> None:
        super().after_step()
        for server in self.servers.values():
            if server.is_up:
                assert_invariants(server)

    def stop_at(self, step: str) -> None:
        """Begin a migration, and stop its connection at this step."""
        assert Client(self.primary(0)).call("SET {06S}a 1") == OK
        assert self.migrate(to=1) == OK
        source, target = (self.cluster(self.primary(shard)) for shard in (0, 1))
        [export] = source.migrations.exports()
        connection = export.target.link.connection
        self.step_until(
            {
                "copying": lambda: target.migrations.log,
                "offered": lambda: export.is_granted,
                "taken": lambda: target.world.record.of_kind(Kind.RECEIPT),
            }[step]
        )
        connection.to_far.clear()
        connection.is_paused = True
        self.run(0.05)

    def take_over(self, shard: int) -> None:
        old, new = self.members(shard)
        assert new.call("CLUSTER", "FAILOVER", "FORCE" if old.replication.group else "TAKEOVER") == OK
        self.run_until(lambda: old.engine.role.is_replica and self.is_calm())

    def assert_only_with(self, shard: int) -> None:
        self.run_until(lambda: self.is_calm() and self.is_only_with(shard))
        self.run_until(lambda: not any(map(leftover, self.servers.values())))
        assert Client(self.primary(shard)).call("INCR {06S}a") == b":2\r\n"


@pytest.mark.parametrize("shard", [0, 1], ids=["source", "target"])
@pytest.mark.parametrize(("step", "needed"), [("copying", "0"), ("offered", "0"), ("offered", "1"), ("taken", "1")])
def test_after_a_failover_the_slot_stays_unless_the_target_has_taken_it(shard, step, needed):
    world = Checked(min_sync_replicas=needed)
    deposed, other = world.primary(shard), world.primary(1 - shard)
    world.stop_at(step)
    world.take_over(shard)
    world.assert_only_with(int(step == "taken"))
    if step == "copying":
        assert world.cluster(deposed).migrations.log[0].message == DEPOSED
        assert world.cluster(other).migrations.log[0].state.value == b"failed"


def test_a_replica_that_takes_over_before_the_bus_has_named_its_shard_stays_in_it():
    world = Checked(min_sync_replicas="1")
    old, new = world.members(0)
    myself, shard_id = world.cluster(new).view.myself, world.cluster(old).view.myself.shard_id
    myself.shard_id = myself.primary.shard_id = b"0" * 40
    assert new.call("CLUSTER", "FAILOVER", "TAKEOVER") == OK
    assert myself.shard_id == shard_id
    world.run_until(lambda: old.engine.role.is_replica and world.is_calm())


@pytest.mark.parametrize(("step", "shard"), [("offered", 0), ("taken", 1)])
def test_a_primary_knows_its_offer_or_its_receipt_after_a_crash(step, shard):
    options = {"appendonly": "yes", "appendfsync": "always", "cluster_replica_no_failover": "yes"}
    world = Checked(min_sync_replicas="0", **options)
    primary = world.primary(shard)
    world.stop_at(step)
    restarted = world.start(primary.number, primary.end(Restart.CRASH))
    assert world.cluster(restarted).world.record.of_kind(Kind.RECEIPT if shard else Kind.OFFER)
    world.assert_only_with(shard)


@pytest.mark.parametrize("shard", [0, 1], ids=["offer", "receipt"])
def test_an_unconfirmed_offer_is_withdrawn_and_an_unconfirmed_receipt_still_holds(shard):
    world = Checked(cluster_replica_no_failover="yes")
    primary, replica = world.members(shard)
    assert Client(world.primary(0)).call("SET {06S}a 1") == OK
    world.migrate(to=1)
    cluster = world.cluster(primary)
    world.step_until(lambda: cluster.world.record.transfers)
    world.cut = {(primary.number, replica.number)}
    world.run_until(lambda: cluster.migrations.log[0].is_over)
    assert cluster.migrations.log[0].message.startswith(b"The replicas have not confirmed")
    world.cut.clear()
    world.assert_only_with(shard)


def test_a_source_that_is_replaced_during_migrate_deletes_nothing_and_its_successor_goes_on():
    world = Checked(min_sync_replicas="0")
    source, target = Client(world.primary(0)), Client(world.primary(1))
    assert source.call("SET {06S}a 1") == target.call(f"CLUSTER SETSLOT 0 IMPORTING {node_id(7001)}") == OK
    assert source.call(f"CLUSTER SETSLOT 0 MIGRATING {node_id(7011)}") == OK
    migrate = f"MIGRATE {HOST} 7011 {{06S}}a 0 20000 REPLACE"
    source.send(migrate)
    link = world.connections[-1].link
    link.pause()
    world.run(0.05)
    world.take_over(0)
    link.resume()
    assert source.call().startswith(b"-ERR The primary has changed during MIGRATE")
    successor = Client(world.primary(0))
    assert (successor.call("GET {06S}a"), successor.call(migrate)) == (b"$1\r\n1\r\n", OK)
    for client in (target, successor):
        assert client.call(f"CLUSTER SETSLOT 0 NODE {node_id(7011)}") == OK
    world.assert_only_with(1)


def test_a_primary_without_slots_follows_its_successor_and_that_one_can_take_slots():
    world = Checked(min_sync_replicas="0", is_growing=True)
    assert Client(world.primary(0)).call("SET {06S}a 1") == OK
    for to in (1, 0):
        assert world.migrate(to) == OK
        world.run_until(lambda to=to: world.is_only_with(to))
    world.take_over(1)
    assert world.migrate(to=1) == OK
    world.assert_only_with(1)
