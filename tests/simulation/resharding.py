"""The ways in which an operator moves a slot."""

from miniredis.keyspace.slots import COMING, LEAVING, key_slot
from simulation.excuses import OUTAGES
from simulation.ledger import Loss
from simulation.machine import PORT
from simulation.wire import Error
from simulation.world import Cause

#: An undisturbed move ends within this time, while clients write at full speed.
MOVE_S = 3.0
#: The same with hot-memory, where the target may wait for a checkpoint after every few keys.
MOVE_ON_DISK_S = 9.0


async def reshard(site, chance) -> None:
    """The same slot often moves again, and clients crowd on it as the move begins."""
    world = site.world
    slot = site.moved_slot = chance.choice([*site.areas, *[site.moved_slot] * 4])
    site.busy_tag = next(tag for tag in site.tags if key_slot(tag.encode()) == slot)
    world.at(world.now + 30 * site.network.delay_s + 0.01, setattr, site, "busy_tag", "")
    for client in site.clients:
        client.hurry()
    source = site.primary_of(slot)
    targets = [each for each in site.primaries() if each is not source]
    if not source.is_primary or not targets or _open_ends(site, slot):
        return
    target, way = chance.choice(targets), chance.choice([_by_keys, _by_source, _by_source, _by_target])
    for machine in [] if site.is_synchronous else site.shard_of(target):
        machine.arrived_tags.add(b"{%b}" % site.busy_tag.encode())
    world.causes.add(Cause.RESHARD)
    world.tell("operator", f"moves the slot {slot} from {source} to {target}{way.__name__.replace('_', ' ')}")
    if not await way(site, slot, source, target):
        return
    if chance.random() < 0.1:
        await source.call("CLUSTER", "CANCELSLOTMIGRATIONS")
        await target.call("CLUSTER", "MIGRATION", "CANCEL", "ALL")
        return

    def problem() -> str:
        if site.owners_of(slot) == [target] or world.causes & OUTAGES:
            return ""
        site.last_event = max(site.last_event, world.now - 0.1)
        return f"the slot {slot} does not move"

    site.is_moving = True
    patience_s = MOVE_ON_DISK_S if "hot-memory" in site.plan.features else MOVE_S
    is_stuck, site.is_moving = await world.until(problem, patience_s), False
    if is_stuck and not site.plan.features & {"maxmemory", "maxdisk", "flushes"}:
        world.fail(f"No progress: the slot {slot} does not move: {await source.call('CLUSTER', 'GETSLOTMIGRATIONS')}")
    world.counts["moved slots"] += site.owners_of(slot) == [target]
    if way is _by_target:  # it would try again for ever
        await site.insist(target, "CLUSTER", "MIGRATION", "CANCEL", "ALL")


async def _by_source(site, slot: int, source, target) -> bool:
    return await source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", site.id_of(target)) == b"OK"


async def _by_target(site, slot: int, source, target) -> bool:
    return not isinstance(await target.call("CLUSTER", "MIGRATION", "IMPORT", slot, slot), Error)


async def _by_keys(site, slot: int, source, target) -> bool:
    """The steps of `redis-cli --cluster reshard`, which stops at the first error."""
    source_id, target_id = site.id_of(source), site.id_of(target)
    for machine, state, other in ((target, "IMPORTING", source_id), (source, "MIGRATING", target_id)):
        if await machine.call("CLUSTER", "SETSLOT", slot, state, other) != b"OK":
            return False
    if not await _move_keys(site, slot, source, target):
        return False
    for machine in (target, source):
        if await machine.call("CLUSTER", "SETSLOT", slot, "NODE", target_id) != b"OK":
            return False
    return True


async def _move_keys(site, slot: int, source, target) -> bool:
    for database in range(site.plan.databases):
        while keys := await source.call("CLUSTER", "GETKEYSINSLOT", slot, 10, database=database):
            if isinstance(keys, Error):
                return False
            options = "", database, 2000, "REPLACE", "AUTH2", "operator", "secret", "KEYS", *keys
            reply = await source.call("MIGRATE", target.host, PORT, *options, database=database)
            if isinstance(reply, Error):
                # The target may have a copy, which counts if a client deletes the key.
                site.ledger.allowed_loss = max(site.ledger.allowed_loss, Loss.SINCE_AUDIT)
                if b"OOM" in reply or b"no such key" in reply:
                    await site.configure({"maxmemory": "0", "maxdisk": "0"})
                return False
    return True


def _open_ends(site, slot: int) -> list:
    return [each for each in site.primaries() if each.witness.mirror.slot_state(slot) in (COMING, LEAVING)]


async def close_open_slots(site) -> None:
    """Finish the moves by keys that have stopped, as `redis-cli --cluster fix` does."""
    for slot in site.areas:
        owners, ends = site.owners_of(slot), _open_ends(site, slot)
        if len(owners) == 1 and ends and all(machine.is_ready for machine in site.machines):
            site.world.causes.add(Cause.RESHARD)
            site.world.tell("operator", f"closes the open slot {slot}")
            if targets := [each for each in ends if each is not owners[0]]:
                await _by_keys(site, slot, owners[0], targets[0])
            else:
                await owners[0].call("CLUSTER", "SETSLOT", slot, "STABLE")
        for machine in site.primaries() if len(owners) == 1 and not ends else ():
            if b"[%d->-" % slot in machine.peek("CLUSTER NODES"):  # the source has missed the last step
                await machine.call("CLUSTER", "SETSLOT", slot, "STABLE")
