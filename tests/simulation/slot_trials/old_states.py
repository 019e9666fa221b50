"""Trials of ownership after older files or a late replica have made a shard forget a move or a failover."""

from simulation.network import RESET
from simulation.process import End
from simulation.restores import OldFolders
from simulation.slot_trials.owners import keeps_hidden
from simulation.slot_trials.trial import OK, TIMEOUT_S, asynchronous, cluster_of, may_lag, trial_of
from simulation.world import Cause


def _has_unwritten(machine) -> bool:
    return machine.info("persistence").get("aof_buffer_length", "0") != "0"


async def _copy_folders(trial, shard: list) -> OldFolders:
    await trial.replicas_catch_up()
    await trial.until(lambda: "a log is behind" * any(map(_has_unwritten, shard)))
    for each in shard if trial.site.settings["appendonly"] == "no" else ():
        await trial.site.insist(each, "SAVE")
    return OldFolders(trial.site, {})


async def _forget_move(trial, machine, keeps_configuration: bool) -> None:
    """Move the slots, and give the shard of this machine the files that it had before."""
    shard = trial.site.shard_of(machine)
    folders = await _copy_folders(trial, shard)
    await trial.move()
    await trial.shows(trial.source, b"success")
    await trial.until(lambda: trial.obstacle(trial.target))
    await trial.world.sleep(0.2)  # all have saved nodes.conf
    folders.restore(shard, keeps_configuration)


@trial_of(asynchronous)
async def restore_source(trial, chance) -> None:
    """The later owner keeps the slots, and the earlier one its old keys."""
    await _forget_move(trial, trial.source, keeps_configuration=chance.random() < 0.5)
    await keeps_hidden(trial)
    await trial.expect(trial.source, *[(f"CLUSTER FLUSHSLOT {slot}", OK) for slot in trial.slots])
    await trial.ends_with(trial.target)


@trial_of(asynchronous)
async def restore_target(trial, chance) -> None:
    """Slots that no shard has go to their last owner, but not while another shard does not say what it holds."""
    target, keeps_configuration = trial.target, chance.random() < 0.25
    census = trial.tap.hold(target, trial.source, b"slot-census")
    await _forget_move(trial, target, keeps_configuration)
    for _ in range(2 * (not keeps_configuration and chance.random() < 0.5)):
        await trial.until(lambda: "" if census.links else "there is no census", TIMEOUT_S)
        await trial.world.sleep(0.3)
        trial.world.require(len(census.links) == 1, "A census begins before the last one has ended")
        census.links.pop().close(RESET)
        await trial.linger()
        trial.world.require(not target.has_logged("belong to this shard", trial.began_s), "A census skips a shard")
    census.end()
    trial.cargo.forget(trial.slots)
    await trial.ends_with(target, TIMEOUT_S)
    if not keeps_configuration:
        trial.require_logged(target, "their latest keys may be missing")


@trial_of(lambda site, source, target: len(site.shard_of(source)) == 2 and not site.is_synchronous)
async def restore_as_replica(trial, chance) -> None:
    """A primary that comes back as the replica of a node that does not run takes its slots again."""
    old = trial.source
    folders = await _copy_folders(trial, trial.site.shard_of(old))
    new = await trial.depose(old)
    await trial.site.demand(trial.site.problem)
    old.is_held = True
    old.process.end(End.KILL)
    folders.restore([new], keeps_configuration=False)
    await trial.until(lambda: "" if new.is_primary else f"{new} stays a replica", TIMEOUT_S)
    old.is_held = False
    await trial.site.demand(trial.site.problem)
    await trial.ends_with(new)


async def _promote_late_replica(trial, old, is_killed: bool) -> None:
    """A replica of this primary hears nothing of a move, and takes over with the highest epoch."""
    site, new = trial.site, trial.site.shard_of(old)[1]
    await trial.replicas_catch_up()
    site.strike(Cause.NETWORK, old, new)
    site.strike(Cause.FAILOVER, old, new)
    cuts = {(each.host, new.host) for each in site.machines}
    site.network.cuts |= cuts
    await trial.move()
    await trial.shows(trial.source, b"success")
    if is_killed:
        old.is_held = True
        old.process.end(End.KILL)
    view = cluster_of(new).view  # as if a bystander had told it the epoch, which has no news of slots
    view.current_epoch = max(cluster_of(each).view.current_epoch for each in site.machines)
    await trial.expect(new, ("CLUSTER FAILOVER TAKEOVER", OK))
    await trial.until(lambda: "" if new.is_primary else f"{new} stays a replica")
    site.network.cuts -= cuts
    trial.source, trial.target = (new if each is old else each for each in (trial.source, trial.target))


@trial_of(may_lag)
async def promote_late_source(trial, chance) -> None:
    """It claims slots that have moved away.  The target keeps them, and the successor deletes its copies."""
    await _promote_late_replica(trial, trial.source, is_killed=False)
    await trial.ends_with(trial.target, TIMEOUT_S)
    await trial.site.demand(trial.site.problem)


@trial_of(lambda site, source, target: may_lag(site, target, source))
async def promote_late_target(trial, chance) -> None:
    """It gets the slots that have come to its shard, without their keys, whether its predecessor runs or not."""
    old, slot = trial.target, trial.slots[0]
    await _promote_late_replica(trial, old, is_killed=chance.random() < 0.5)
    await trial.until(lambda: "" if trial.site.owners_of(slot) == [trial.target] else "no new owner", 2 * TIMEOUT_S)
    old.is_held = False
    trial.cargo.forget(trial.slots)
    await trial.site.demand(trial.site.problem)
    await trial.ends_with(trial.target)
