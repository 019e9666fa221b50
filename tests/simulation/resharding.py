"""The ways in which an operator moves slots."""

import re
from itertools import groupby

from miniredis.keyspace.slots import COMING, LEAVING, OURS, SLOTS, key_slot
from simulation.ledger import Loss
from simulation.machine import PORT
from simulation.room import PROOF_S
from simulation.wire import Error
from simulation.world import OUTAGES, Cause

#: An undisturbed move ends within this time, while clients write at full speed.
MOVE_S = 3.0
#: The same with hot-memory, where the target may wait for a checkpoint after every few keys.
MOVE_ON_DISK_S = 9.0
#: A move gets its time again so often, if keys have arrived meanwhile or the target has waited for checkpoints.
MAX_EXTENSIONS = 4
#: It also gets its time again whenever the source's buffer has shrunk by this much.
DRAINED_BYTES = 32 << 10
#: A range has so many slots on each side of its middle.  Around the slot of `a` that includes the sparse ones.
NEIGHBOURS = 140


async def reshard(site, chance, ways=None) -> None:
    """The same slot often moves again, alone or in a range, and clients crowd on it as the move begins."""
    slots = [key_slot(tag.encode()) for tag in site.tags]
    await move_slot(site, chance, chance.choice([*slots, key_slot(b"a"), *[site.moved_slot] * 4]), ways)


async def move_by_keys(site, chance) -> None:
    await reshard(site, chance, [_by_keys])


async def move_range(site, chance) -> None:
    await reshard(site, chance, [_by_source, _by_target])


async def move_slot(site, chance, slot: int, ways=None) -> None:
    site.moved_slot, site.busy_tag = slot, next(tag for tag in site.tags if key_slot(tag.encode()) == slot)
    site.world.at(site.world.now + 30 * site.network.delay_s + 0.01, setattr, site, "busy_tag", "")
    way, slots = chance.choice(ways or [_by_keys, _by_keys, _by_source, _by_source, _by_target]), {slot}
    if way is not _by_keys and chance.random() < 0.7:
        for middle in (slot, chance.choice(site.areas)):
            slots |= {*range(middle - NEIGHBOURS, middle + NEIGHBOURS)}
    await _move(site, chance, site.primary_of(slot), slots, way)


async def drain(site, chance) -> None:
    """A primary gives away all its slots, and its shard joins that of the target."""
    if len({machine.shard for machine in site.machines}) > 2 and await site.calms_down():
        await site.configure({"cluster-allow-replica-migration": "yes", "cluster-migration-barrier": "99"})
        source = site.primary_of(chance.choice(site.areas))
        await _move(site, chance, source, {*range(SLOTS)}, chance.choice([_by_source, _by_target]))
        site.is_moving = True
        await site.keep_busy(0.3)
        site.is_moving = False


async def _move(site, chance, source, slots: set[int], way) -> None:
    world, began_s, is_drain = site.world, site.world.now, len(slots) == SLOTS
    targets = [each for each in site.primaries() if each.shard != source.shard]
    if not source.is_primary or not targets or any(_open_ends(site, area) for area in slots & {*site.areas}):
        return
    slots = sorted(slot for slot in slots if source.checker.mirror.slot_state(slot) == OURS)
    target, areas = chance.choice(targets), [area for area in site.areas if area in slots]
    if not areas:
        return
    for client in site.clients:
        client.hurry()
    for machine in [] if site.is_synchronous else site.mates_of(target):
        machine.arrived_areas.update(areas)
        if machine is not target and machine.is_primary:  # after a takeover, the target may be the one that yields
            site.ledger.missed_areas.update(areas)
    site.movers, site.last_source = [source, target], (source, site.id_of(source).encode())
    site.strike(Cause.RESHARD, source, target)
    for machine in site.mates_of(source) if is_drain else ():
        site.strike(Cause.FAILOVER, machine)
        machine.shard, machine.is_behind = target.shard, True
    world.tell(
        "operator", f"moves the slots {_bounds(slots)} from {source} to {target}{way.__name__.replace('_', ' ')}"
    )
    site.is_moving = True
    has_begun = await way(site, slots, source, target)
    if has_begun and chance.random() < 0.1:
        await source.call("CLUSTER", "CANCELSLOTMIGRATIONS")
        await target.call("CLUSTER", "MIGRATION", "CANCEL", "ALL")
    elif has_begun:
        await _see_through(site, areas, source, target, began_s)
        if len(slots) > 1 and site.owners_of(areas[0]) == [target]:
            world.reach("a range of slots moves")
        if site.owners_of(areas[0]) == [target] and not is_drain:
            await site.demand(lambda: _unreported(site, way, source, target), MOVE_S)
    if way is _by_target:  # it would try again for ever
        await site.insist(target, "CLUSTER", "MIGRATION", "CANCEL", "ALL")
    site.is_moving = False


def _unreported(site, way, source, target) -> str:
    """The operator who has begun a move must learn that it has succeeded."""
    if way is _by_keys or site.had(OUTAGES):
        return ""
    asked, question = (source, "GETSLOTMIGRATIONS") if way is _by_source else (target, "MIGRATION STATUS ALL")
    states = re.findall(rb"\nstate\r\n.*\n(.*)\r", asked.peek(f"CLUSTER {question}"))
    return "" if {b"success", b"completed"} & {*states[:1], *states[-1:]} else f"{asked} reports a move as {states}"


async def _see_through(site, areas: list[int], source, target, began_s: float) -> None:
    """A move may only fail by an outage of its shards or the cluster, by a flush, or if the target refuses a key."""
    world, room = site.world, target.checker and target.checker.room

    def is_hindered() -> bool:
        causes = {*OUTAGES} - {Cause.FAILOVER} if source.shard == target.shard else OUTAGES
        is_struck = site.shard_had(source, causes) or site.shard_had(target, causes)
        was_down = any(each.is_cluster_down for each in target.conditions.since(began_s)) and site.had(OUTAGES)
        # An earlier move that was still running may have taken a slot elsewhere.
        is_taken = any(
            each.shard not in (source.shard, target.shard) for area in areas for each in site.owners_of(area)
        )
        # A target that delays writes ends a cancelled import only after the commands that it has received.
        was_busy = source.has_logged("refused: ERR Slots are being imported already", began_s)
        is_taken |= was_busy and target.has_logged("The connection to the source broke", began_s)
        return is_struck or was_down or is_taken or site.flushed_s >= began_s or room.short_s >= began_s - PROOF_S

    def problem() -> str:
        if all(site.owners_of(area) == [target] for area in areas) or is_hindered():
            return ""
        site.last_event = max(site.last_event, world.now - 0.1)
        return f"the slots {areas} do not move"

    def progress() -> tuple:
        if not target.is_ready:
            return ()
        keys = sum(each.slots.count(area) for each in target.engine.keyspace.databases if each.size() for area in areas)
        return keys, target.info("stats", "persistence").get("disk_delayed_writes")

    def unsent() -> int:
        return int(source.info("memory").get("mem_cluster_slot_export", 0)) if source.is_ready else 0

    extensions = 0
    while extensions <= MAX_EXTENSIONS:
        before, unsent_before = progress(), unsent()
        text = await world.until(problem, MOVE_ON_DISK_S if "hot-memory" in site.plan.features else MOVE_S)
        # With shrunk requests, a megabyte of changes to keys that have arrived takes many times MOVE_S.
        is_draining = unsent() < unsent_before - DRAINED_BYTES
        if not text or (progress() == before and not is_draining):
            break
        extensions += not is_draining
    if text:
        world.fail(f"No progress: {text}: {(await source.call('CLUSTER', 'GETSLOTMIGRATIONS'))[:1]}")
    world.counts["moves"] += site.owners_of(areas[0]) == [target]


def _bounds(slots: list[int]) -> list[int]:
    """The first and the last slot of each range."""
    runs = [[slot for _, slot in run] for _, run in groupby(enumerate(slots), lambda each: each[1] - each[0])]
    return [slot for run in runs for slot in (run[0], run[-1])]


async def _by_source(site, slots: list[int], source, target) -> bool:
    words = "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", *_bounds(slots), "NODE", site.id_of(target)
    return await source.call(*words) == b"OK"


async def _by_target(site, slots: list[int], source, target) -> bool:
    return not isinstance(await target.call("CLUSTER", "MIGRATION", "IMPORT", *_bounds(slots)), Error)


async def _by_keys(site, slots: list[int], source, target) -> bool:
    """The steps of `redis-cli --cluster reshard`, which stops at the first error."""
    [slot], source_id, target_id = slots, site.id_of(source), site.id_of(target)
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
                site.ledger.allow_loss(Loss.SINCE_AUDIT, [slot])
                if b"OOM" in reply or b"no such key" in reply:
                    await site.configure({"maxmemory": "0", "maxdisk": "0"})
                return False
    return True


def _open_ends(site, slot: int) -> list:
    return [each for each in site.primaries() if each.checker.mirror.slot_state(slot) in (COMING, LEAVING)]


def _all_lead(site) -> bool:
    """A primary that is still fetching its shard's data does not show yet that it is the target of a move."""
    heads = [each.engine for each in site.machines if b"myself,master" in each.peek("CLUSTER NODES")]
    barriers = [each.replying.reply_barrier for each in heads]
    return not any(each.role.is_replica for each in heads) and not any(each and each.refusal for each in barriers)


async def close_open_slots(site) -> None:
    """Finish the moves by keys that have stopped, as `redis-cli --cluster fix` does."""
    for slot in site.areas:
        owners, ends = site.owners_of(slot), _open_ends(site, slot)
        if len(owners) == 1 and ends and all(machine.is_ready for machine in site.machines) and _all_lead(site):
            site.strike(Cause.RESHARD, *owners, *ends)
            site.world.tell("operator", f"closes the open slot {slot}")
            site.last_source = owners[0], site.id_of(owners[0]).encode()
            if targets := [each for each in ends if each is not owners[0]]:
                await _by_keys(site, [slot], owners[0], targets[0])
            else:
                await owners[0].call("CLUSTER", "SETSLOT", slot, "STABLE")
        for machine in site.primaries() if len(owners) == 1 and not ends else ():
            if b"[%d->-" % slot in machine.peek("CLUSTER NODES"):  # the source has missed the last step
                await machine.call("CLUSTER", "SETSLOT", slot, "STABLE")
