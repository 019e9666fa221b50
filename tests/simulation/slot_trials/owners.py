"""Trials of the ownership of slots after an order of the operator."""

from miniredis.cluster.protocol.ranges import ranges_of
from simulation.operations import restart
from simulation.slot_trials.keys import open_slots, send_all
from simulation.slot_trials.trial import (
    OK,
    STEP_ON_DISK_S,
    TIMEOUT_S,
    can_restart,
    cluster_of,
    has_replica,
    leftover,
    may_lag,
    trial_of,
)
from simulation.wire import Error, parse
from simulation.world import Cause

HIDDEN = Error(b"ERR This node keeps hidden keys")
#: Longer than two censuses take.
CENSUS_S = 2.0


@trial_of()
async def refuse_orders(trial, chance) -> None:
    """An order that does not fit is refused, and changes nothing."""
    source, target, slot = trial.source, trial.target, trial.slots[0]
    ours, theirs, unknown = trial.id_of(source), trial.id_of(target), "f" * 40
    foreign, records = min(cluster_of(target).view.myself.slots), _records(trial)
    moving = f"MIGRATESLOTS SLOTSRANGE {slot} {slot} NODE"
    orders = {
        f"SETSLOT {slot} IMPORTING {theirs}": "I'm already the owner",
        f"SETSLOT {foreign} MIGRATING {theirs}": "I'm not the owner",
        f"SETSLOT {slot} MIGRATING {unknown}": "I don't know about node",
        f"SETSLOT {trial.cargo.slots[0]} NODE {theirs}": "Can't assign hashslot",
        f"ADDSLOTS {foreign}": f"Slot {foreign} is already busy",
        f"DELSLOTS {slot} {slot}": f"Slot {slot} specified multiple times",
        f"{moving} {ours}": "Target node can not be this node",
        f"{moving} {theirs} SLOTSRANGE {slot} {slot} NODE {theirs}": "Slot ranges in migrations overlap",
        f"MIGRATESLOTS SLOTSRANGE {foreign} {foreign} NODE {theirs}": "Slots are not served by this node",
        f"SYNCSLOTS ESTABLISH SOURCE {unknown} NAME a SLOTSRANGE {foreign} {foreign}": "Unknown source",
        f"SYNCSLOTS ESTABLISH SOURCE {theirs} NAME a SLOTSRANGE {slot} {slot}": "Slots are not served by the source",
        "SYNCSLOTS FINISH a": "Unknown slot migration",
    }
    await trial.expect(source, *[(f"CLUSTER {order}", Error(f"ERR {text}".encode())) for order, text in orders.items()])
    await trial.expect(source, (f"REPLCONF slot-census {unknown}", Error(b"ERR Unknown node")))
    establish = f"CLUSTER SYNCSLOTS ESTABLISH SOURCE {ours} NAME a SLOTSRANGE {slot} {slot}"
    for replica in trial.site.shard_of(target)[1:2]:
        await trial.expect(replica, (establish, Error(b"ERR Unknown source, or not a primary")))
    trial.world.require(_records(trial) == records, "A refused order has changed a record")
    await trial.expect(
        target,
        (establish, OK),
        (establish, Error(b"ERR Slots are being imported already")),
        ("CLUSTER SYNCSLOTS FINISH b", Error(b"ERR Unknown slot migration")),
    )
    await trial.ends_with(source)
    await trial.expect(target, (f"CLUSTER SETSLOT {slot} IMPORTING {ours}", OK))
    await trial.move()
    await trial.shows(source, b"failed", b"The target refused: ERR An earlier migration")
    await trial.expect(target, (f"CLUSTER SETSLOT {slot} STABLE", OK))
    await trial.ends_with(source)


def _records(trial) -> list:
    return [cluster_of(each).world.record for each in (trial.source, trial.target)]


async def _restart(trial, machine) -> None:
    trial.began_s = trial.world.now
    await restart(trial.site, trial.chance, machine)
    await trial.until(lambda: "" if machine.is_ready else f"{machine} does not start")


async def keeps_hidden(trial) -> None:
    """The source has yielded its slots.  It hides their keys, keeps them, and lets nothing make them valid."""
    source, target, slot = trial.source, trial.target, trial.cargo.slots[0]
    marks = [f"[{each}-<-{trial.id_of(target)}]".encode() for each in trial.slots]

    def obstacle() -> str:
        if not all(each.is_ready and cluster_of(each).view.is_up for each in trial.site.machines):
            return "the cluster is down"
        return "" if all(mark in source.peek("CLUSTER NODES") for mark in marks) else f"{source} shows no kept keys"

    await trial.until(obstacle, TIMEOUT_S)
    trial.require_logged(source, "They may be the only copy")
    trial.cargo.require_at(source, trial.slots)
    trial.world.require(not parse(source.peek("KEYS {t*"))[0], f"{source} shows keys of another shard")
    await trial.expect(
        source,
        ("GET @plain", trial.redirection("MOVED", target)),
        (f"CLUSTER SETSLOT {slot} NODE {trial.id_of(target)}", ...),
        (f"CLUSTER SETSLOT {slot} STABLE", HIDDEN),
        (f"CLUSTER DELSLOTS {slot}", HIDDEN),
        (f"CLUSTER SETSLOT {slot} NODE {trial.id_of(target)}", HIDDEN),
    )
    trial.turn_round()
    await trial.move()
    await trial.shows(target, b"failed", b"The target refused: ERR The target keeps hidden keys")
    trial.turn_round()
    trial.cargo.require_at(source, trial.slots)


@trial_of()
async def usurp_slot(trial, chance) -> None:
    """The operator gives slots to a node without their keys.  MIGRATE can send these later."""
    orders = [(f"CLUSTER SETSLOT {slot} NODE {trial.id_of(trial.target)}", OK) for slot in trial.slots]
    orders.insert(chance.choice([0, 2]), ("CLUSTER BUMPEPOCH", ...))
    trial.began_s = trial.world.now
    await trial.expect(trial.target, *orders)
    await keeps_hidden(trial)
    if can_restart(trial.site, trial.source, trial.target):
        await _restart(trial, trial.source)
        await keeps_hidden(trial)
    await send_all(trial, trial.slots[0])
    await trial.expect(trial.source, (f"CLUSTER FLUSHSLOT {trial.slots[1]}", OK))
    trial.cargo.forget(trial.slots[1:])
    await trial.ends_with(trial.target)


@trial_of()
async def remove_slot(trial, chance) -> None:
    """No census brings back a slot after DELSLOTS.  ADDSLOTS does, with its keys, and so does a start."""
    source, slot = trial.source, trial.cargo.slots[0]
    for machine in trial.site.machines:
        await trial.set(machine, "cluster-require-full-coverage", "no")
    await trial.expect(source, (f"CLUSTER DELSLOTS {slot}", OK))
    await trial.world.sleep(CENSUS_S)
    await trial.expect(
        source,
        ("GET @plain", Error(b"CLUSTERDOWN Hash slot not served")),
        (f"CLUSTER MIGRATION IMPORT {slot} {slot}", Error(b"ERR slot has no owner")),
    )
    if can_restart(trial.site, source, trial.target) and chance.random() < 0.5:
        await _restart(trial, source)
        trial.require_logged(source, f"I have keys for unassigned slot {slot}")
    else:
        await trial.expect(source, (f"CLUSTER ADDSLOTS {slot}", OK))
    await trial.ends_with(source, TIMEOUT_S)


async def _move_all(trial, slots: list[int]) -> None:
    """Also those of the clients."""
    for machine in trial.site.mates_of(trial.target):
        machine.arrived_areas.update({*trial.site.areas} & {*slots})
    ranges = " ".join(f"{first} {last}" for first, last in ranges_of(slots))
    await trial.expect(trial.source, (f"CLUSTER MIGRATESLOTS SLOTSRANGE {ranges} NODE {trial.id_of(trial.target)}", OK))
    await trial.shows(trial.source, b"success", seconds=STEP_ON_DISK_S)


@trial_of(may_lag)
async def depose_empty_shard(trial, chance) -> None:
    """A primary without slots follows the replica that has taken over, although no claim tells it to."""
    if trial.site.settings["cluster-allow-replica-migration"] == "no":
        slots = sorted(cluster_of(trial.source).view.myself.slots)
        await _move_all(trial, slots)
        await trial.ends_with(trial.target)
        await trial.depose(trial.source)
        await trial.site.demand(trial.site.problem)
        trial.turn_round()
        await _move_all(trial, slots)
        await trial.ends_with(trial.target)


@trial_of(lambda site, *pair: len(site.primaries()) > 2 and not has_replica(site, *pair))
async def give_last_slot(trial, chance) -> None:
    """A primary joins the shard that has got its last slot, in whatever way that has moved."""
    site, source, target = trial.site, trial.source, trial.target
    await trial.set(source, "cluster-allow-replica-migration", "yes")
    await _move_all(trial, sorted({*cluster_of(source).view.myself.slots} - {*trial.slots}))
    await trial.until(lambda: leftover(target))
    site.strike(Cause.FAILOVER, source)
    source.shard, source.is_behind = target.shard, True
    if chance.random() < 0.5:
        await trial.move()
    else:
        await open_slots(trial)
        for slot in trial.slots:
            await send_all(trial, slot)
        for machine in (source, target):
            await trial.expect(
                machine, *[(f"CLUSTER SETSLOT {slot} NODE {trial.id_of(target)}", OK) for slot in trial.slots]
            )
    await trial.until(lambda: "" if site.followed_by(source) is target else f"{source} stays a primary")
    await site.demand(site.problem)
    await trial.ends_with(target)
