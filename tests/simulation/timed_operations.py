"""Operations with a fault at the one moment at which it matters.  Chance would seldom bring the two together.

Most wait until the installation is calm, so that they can demand one outcome.
"""

import signal
from functools import partial
from pathlib import Path

from simulation import templates
from simulation.faults import stall_machine, take_down
from simulation.machine import PORT
from simulation.network import RESET
from simulation.operations import restart
from simulation.process import End
from simulation.resharding import reshard
from simulation.restores import OldFolders
from simulation.wire import Error
from simulation.world import STILL, Cause

#: A server notices within this time that another program has changed its log.
NOTICE_S = 0.7
LIBRARY = "#!lua name=other\nredis.register_function('f%d', function() end)"


async def _calm_primary(site, chance):
    """A primary of a healthy installation; None if it does not get healthy soon."""
    return site.primary_of(chance.choice(site.areas)) if await site.calms_down() else None


async def stop_on_bad_disk(site, chance) -> None:
    """A server that has stopped without an error has lost nothing."""
    machine, kind = site.victim(chance), chance.choice(["write", "write", "sync", "rename", "open"])
    site.strike(Cause.DISK, machine)
    site.world.tell("operator", f"the disk of {machine} fails before a stop: {kind}")
    machine.disk.failing, machine.disk.fails_while = {kind: 1}, None
    key = f"{{{chance.choice(site.tags)}}}last"
    for _ in range(2):  # the first write fails in the log, and the second must be refused
        await machine.call("SET", key, "word")
    await site.keep_busy(chance.choice([0.05, 0.15]))
    site.world.at(site.world.now + chance.choice([0, 0.3]), machine.disk.heal)
    site.strike(Cause.RESTART, machine)
    await machine.call("SHUTDOWN")
    await site.world.sleep(0.3)


async def spoil_log(site, chance) -> None:
    """Another program deletes or shortens a file of the log.  The server writes a new one, also at a stop."""
    machine = await _calm_primary(site, chance)
    if machine is None or site.settings["appendonly"] != "yes" or machine.had([Cause.STORAGE]):
        return
    # Near maxdisk, checkpoints may follow each other for as long as the load lasts.  The audit demands their end.
    if await site.world.until(lambda: "runs" * machine.service.persistence.persistence.rewriter.is_running(), 10):
        return
    current = Path(machine.disk.folder, machine.engine.replying.log_buffer.path)
    path = chance.choice([current, current, *current.parent.glob("*.manifest")])
    site.world.tell("operator", f"spoils {path.name} of {machine}")
    site.strike(Cause.DISK, machine)
    machine.disk.refused_s = STILL
    if path == current and path.stat().st_size and chance.random() < 0.5:
        path.write_bytes(b"")
    else:
        path.unlink()
        machine.disk.note_names(str(path.parent))
    if chance.random() < 0.5:
        await site.keep_busy(NOTICE_S)
        await site.demand(site.problem)
    await restart(site, chance, machine)
    await site.demand(site.problem)
    machine.disk.refused_s = site.world.now


async def fail_without_keys(site, chance) -> None:
    """A write that names no key fails by a defect.  The log and the replicas need all data again, also at a stop."""
    machine = await _calm_primary(site, chance)
    if machine is None:
        return
    site.strike(Cause.FAILOVER, *site.mates_of(machine))
    machine.checker.injects = lambda command: command.full_name == b"function|load"
    await machine.call("FUNCTION", "LOAD", "REPLACE", LIBRARY % chance.randrange(1000))
    if chance.random() < 0.5:
        await restart(site, chance, machine)
    await site.world.sleep(0.2)
    await site.demand(lambda: site.problem() or "a gap" * machine.service.persistence.persistence.rewriter.has_gap())


async def create_anew(site, chance) -> None:
    """An index is dropped under its queries, and reads the keys again while they change."""
    machine = site.primary_of()
    await site.world.until(lambda: "" if not machine.is_ready or machine.engine.reads.locks else "no query", 0.1)
    site.last_event = site.world.now
    await machine.call("FT.DROPINDEX", "docs")
    await machine.call(*templates.INDEXES[0].split())


async def _calm_pair(site, chance) -> tuple:
    primary = await _calm_primary(site, chance)
    replicas = site.shard_of(primary)[1:] if primary else []
    return (primary, chance.choice(replicas)) if replicas else (None, None)


async def reconnect(site, chance) -> None:
    """A replica goes on where its connection has ended, if the backlog has the rest."""
    primary, _ = await _calm_pair(site, chance)
    if primary is not None:
        before, engine = primary.info("stats")["sync_full"], primary.engine
        offset = min(each.offset() for each in site.shard_of(primary))
        site.strike(Cause.NETWORK, *site.shard_of(primary))
        await site.world.sleep(0.05)
        await primary.call("CLIENT", "KILL", "TYPE", "replica")
        await site.keep_busy(0.1)
        await site.demand(site.problem)
        is_held = primary.engine is engine and 2 * (primary.offset() - offset) < engine.config.int("repl-backlog-size")
        is_full = primary.is_primary and primary.info("stats")["sync_full"] != before
        site.world.require(not (is_held and is_full), f"A replica of {primary} gets a snapshot without need")


async def restart_from_snapshot(site, chance) -> None:
    """A replica without a log goes on where its snapshot was taken."""
    _, replica = await _calm_pair(site, chance)
    if replica is not None:
        await replica.call("SAVE")
        await site.keep_busy(chance.choice([0, 0.05]))
        await restart(site, chance, replica)


async def abort_failover(site, chance) -> None:
    """A failover to a replica that does not answer leaves the primary as it was."""
    primary, replica = await _calm_pair(site, chance)
    if primary is not None:
        site.strike(Cause.FAILOVER, primary)
        stall = site.world.spawn(stall_machine(site, replica, 0.8))
        await site.world.sleep(0.05)
        words = chance.choice([["TIMEOUT", 100], []])
        await primary.call("FAILOVER", "TO", replica.host, PORT, *words)
        await site.keep_busy(0.1)
        if not words:
            await primary.call("FAILOVER", "ABORT")
        await stall
        await site.world.sleep(0.2)
        site.world.require(primary.is_primary, f"{primary} hands over after the end of its failover")


async def stop_before_replica(site, chance) -> None:
    """A primary that is told to stop waits for a replica that is behind."""
    primary, replica = await _calm_pair(site, chance)
    if primary is None or site.is_synchronous:
        return
    process, stall = primary.process, site.world.spawn(stall_machine(site, replica, 0.7))
    await site.world.sleep(0.05)
    tags = site.tags + site.sparse_tags
    tag = next(tag for tag in tags if primary in site.owners_of(site.area_of((0, f"{{{tag}}}".encode()))))
    if not isinstance(await primary.call("SET", f"{{{tag}}}last", "word"), Error):
        site.strike(Cause.RESTART, primary)
        process.post(partial(primary.server.handle_signal, signal.SIGTERM))
        await site.world.sleep(0.3)
        # A write at maxdisk may have waited for most of the stall.
        site.world.require(process.is_alive or stall.called, f"{primary} stops while {replica} is behind")
        if chance.random() < 0.4:
            await primary.call_all(["SHUTDOWN ABORT"], foreseen=(b"ERR No shutdown",))
        else:  # a replica that is far behind needs longer than its stall to catch up
            await site.demand(lambda: f"{primary} does not stop" if process.is_alive else "")
    await stall
    await site.world.sleep(0.3)


async def disturb_move(site, chance) -> None:
    """A fault strikes the source or the target at some step of a move."""
    site.movers = []
    moving = site.world.spawn(reshard(site, chance))
    await site.world.sleep(site.network.delay_s * chance.uniform(3, 40))
    if site.movers and not moving.called:
        machine, luck = chance.choice(site.movers), chance.random()
        if luck < 0.35 and site.survives_any_crash():
            await take_down(site, chance, [machine], End.KILL)
        elif luck < 0.55:
            await stall_machine(site, machine, chance.choice([0.3, 2.5]))
        elif luck < 0.65:
            await machine.call("FLUSHALL")
        else:
            site.strike(Cause.NETWORK, *site.movers)
            for transport in list(site.network.transports):
                if {transport.owner, transport.other.owner} == {each.process for each in site.movers}:
                    transport.close(RESET)
    await moving


async def restore_after_move(site, chance) -> None:
    """One of the two shards forgets a move.  Its slots then have two owners, or none."""
    if not await site.calms_down():
        return
    folders, site.movers = OldFolders(site, {}), []
    await reshard(site, chance)
    await site.world.sleep(chance.choice([0, 0.5]))
    if site.movers:
        shard = site.mates_of(chance.choice([*site.movers, site.movers[-1]]))
        folders.restore(shard, keeps_configuration=chance.random() < 0.3)
    site.old_folders = None


def operations_of(site) -> list:
    has_replicas, is_logged = len(site.machines) > len(site.primaries()), "log" in site.plan.features
    found = [stop_on_bad_disk, fail_without_keys] + [spoil_log] * is_logged
    found += [reconnect, stop_before_replica, restart_from_snapshot] * has_replicas
    found += [abort_failover] * (has_replicas and not site.is_cluster and not site.sentinels)
    if not site.is_cluster:
        return found + [create_anew] * ("doc" in site.plan.kinds)
    return found + [disturb_move] * 3 + [restore_after_move] * (not site.is_synchronous)
