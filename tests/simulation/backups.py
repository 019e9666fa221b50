"""Takes backups under load as the manual says, and starts a server on each."""

import os
import shutil
from contextlib import suppress
from pathlib import Path

from miniredis.data_folder.disk import Disk
from miniredis.persistence.checkpoints.checkpoints import HOLD_OVERRIDDEN
from miniredis.persistence.history.restore import write_folder
from miniredis.persistence.history.timeline import Timeline
from simulation.conversions import Conversion
from simulation.mirror import stored_in
from simulation.process import End
from simulation.repairs import Repair
from simulation.wire import Error, fields_of
from simulation.world import EPOCH_S, OUTAGES, Cause

#: A turn of a server that no fault holds up ends within this time.
TURN_S = 0.05


async def loaded_by(spare, converts: bool = False) -> dict:
    """The states of each area after a start."""
    spare.disk.sync_all()
    spare.start()
    await spare.site.demand(lambda: "" if spare.is_ready else f"{spare} does not load its copy", 20)
    with spare.process.inspected():
        stored = {area: stored_in(spare, area) for area in spare.site.areas}
    if converts:
        plan = spare.site.plan
        is_repair = spare.engine.config.flag("appendonly") and spare.disk.chance.random() < plan.workload.repairs
        await (Repair if is_repair else Conversion)(spare).run()
    spare.process.end(End.KILL)
    spare.disk.replace_with(None)
    return stored


async def back_up(site, chance) -> None:
    machine, world = site.primary_of(chance.choice(site.areas)), site.world
    if not machine.is_primary:
        return
    spare, checker, number = site.new_spare(), machine.checker, site.ledger.number
    way = chance.choice([_snapshot, _sealed, *[_log_files] * (site.settings["appendonly"] == "yes")])
    world.tell("operator", f"copies {machine} to {spare}:{way.__name__.replace('_', ' ')}")
    if way is _log_files:
        number = checker.promises.written
    try:
        is_taken = await way(machine, spare)
    except FileNotFoundError as problem:
        is_taken = False
        world.require(
            machine.had([Cause.RESTART]) or machine.checker is not checker or not machine.is_primary,
            f"A file vanishes during a backup: {problem}",
        )
    if is_taken and machine.is_primary and machine.checker is checker:
        wanted, stored = checker.promises.since(number), await loaded_by(spare)
        for area, moments in wanted.items():
            site.ledger.require_moment(stored[area], moments, f"The backup of {machine} is not whole")
        world.counts["checked backups"] += 1


async def go_back(site, chance) -> None:
    """Restore the start of a second from the history of a running server, perhaps from before a rewrite."""
    world, machine = site.world, site.primary_of(chance.choice(site.areas))
    if not machine.is_primary or machine.clock_set_s >= 0 or site.settings.get("aof-history-seconds", "0") == "0":
        return
    checker, began_s, second = machine.checker, world.now, int(world.now + 1.5)
    await world.sleep(second - 0.2 - world.now)
    site.last_event = world.now
    await world.sleep(0.2 - TURN_S)
    first = site.ledger.number
    await world.sleep(2 * TURN_S)
    last = site.ledger.number
    for _ in range(chance.choice([0, 1, 2])):
        await machine.call("BGREWRITEAOF")
        await site.keep_busy(0.1)
    await world.sleep(second + 1.3 - world.now)
    is_changed = machine.checker is not checker or max(machine.changed_role_s, machine.clock_set_s) >= began_s
    if is_changed or machine.had([Cause.DISK, Cause.STALL, Cause.STORAGE], began_s):
        return
    [manifest] = Path(machine.disk.folder, machine.engine.config.string("appenddirname")).glob("*.manifest")
    timeline = Timeline(Disk(), str(manifest), EPOCH_S + int(world.now))
    if (point := timeline.point_at(EPOCH_S + second)) is None:
        is_struck = site.configured_s >= began_s - 1 or site.shard_had(machine, OUTAGES, began_s)
        world.require(is_struck, f"The history of {machine} lacks a recent second: {timeline.problems}")
        return
    spare = site.new_spare()
    spare.settings |= {"appenddirname": "appendonlydir", "appendfilename": "appendonly.aof"}
    os.rmdir(spare.disk.folder)
    write_folder(Disk(), point, spare.disk.folder, {}, lambda *_: None)
    wanted, stored = checker.promises.since(first), await loaded_by(spare)
    for area, moments in wanted.items():
        then = [each for each in moments if each.number <= last]
        site.ledger.require_moment(stored[area], then, f"The history of {machine} has other data for its second")
    world.reach("an earlier second is restored")


async def _has_finished(machine, *figures: str) -> bool:
    process = machine.process

    def problem() -> str:
        is_busy = process.is_alive and machine.is_ready and "1" in map(machine.info("persistence").get, figures)
        return f"{machine} has {figures[0]}" * is_busy

    await machine.site.demand(problem)
    return process.is_alive and machine.is_ready


async def _snapshot(machine, spare) -> bool:
    saves, began_s = machine.info("persistence")["rdb_saves"], machine.world.now
    if isinstance(await machine.call("BGSAVE"), Error) or not await _has_finished(machine, "rdb_bgsave_in_progress"):
        return False
    figures = machine.info("persistence")
    if machine.site.flushed_s >= began_s:  # FLUSHALL ends a snapshot, and may write one of its own
        return False
    if figures["rdb_last_bgsave_status"] != "ok" or figures["rdb_saves"] == saves:
        has_cause = machine.had([Cause.DISK, Cause.RESTART], began_s) or not machine.is_primary
        machine.world.require(has_cause or machine.promoted_s >= began_s, f"BGSAVE fails on {machine} without a cause")
        return False
    shutil.copy2(os.path.join(machine.disk.folder, machine.engine.config.string("dbfilename")), spare.disk.folder)
    return True


def _folder_of_backups(machine) -> Path:
    return Path(machine.disk.folder, machine.site.settings.get("backupdirname", "backupdir"))


async def _begin_backup(machine) -> None:
    """The operator deletes what a crash or a failing disk has left of the last one."""
    await machine.call_all(["BACKUP ABORT", "BACKUP CLEANUP"])
    if (
        machine.had([Cause.RESTART, Cause.DISK], machine.backed_up_s)
        and (folder := _folder_of_backups(machine)).exists()
    ):
        for path in folder.iterdir():
            path.unlink()
        machine.disk.note_names(str(folder))
    machine.backed_up_s = machine.world.now
    await machine.call("BACKUP", "START")


async def abort_backup(site, chance) -> None:
    """A backup that is given up leaves no file."""
    machine, began_s = site.primary_of(chance.choice(site.areas)), site.world.now
    await _begin_backup(machine)
    await site.world.sleep(chance.choice([0, 0.01, 0.15]))
    if await machine.call_all(["BACKUP ABORT", "BACKUP CLEANUP"]) == [b"OK", b"OK"]:
        await site.world.sleep(0.4)
        has_files = any(_folder_of_backups(machine).glob("*")) and not machine.had([Cause.DISK, Cause.RESTART], began_s)
        site.world.require(not has_files, f"An aborted backup leaves files on {machine}")


async def _sealed(machine, spare) -> bool:
    await _begin_backup(machine)
    for _ in range(50):
        status = await machine.call("BACKUP", "STATUS")
        if isinstance(status, Error) or fields_of(status)[b"state"] not in (b"pending", b"snapshotting"):
            break
        await machine.world.sleep(0.1)
    sealed, paths = await machine.call_all(["BACKUP SEAL", "BACKUP LIST"])
    is_taken = sealed == b"OK" and not isinstance(paths, Error)
    if is_taken:
        os.mkdir(folder := os.path.join(spare.disk.folder, "backup"))
        copies = [shutil.copy2(path.decode(), folder) for path in paths]
        spare.settings["preload-file"] = "aof:" + next(path for path in copies if path.endswith(".manifest"))
    await machine.call_all(["BACKUP ABORT", "BACKUP CLEANUP"])
    return is_taken


async def _log_files(machine, spare) -> bool:
    """The recipe of Redis: turn automatic rewrites off, wait for a running one, and copy one file after the other."""
    site, world, name = machine.site, machine.world, machine.engine.config.string("appenddirname")
    before = site.settings.get("auto-aof-rewrite-percentage", "100")
    first_line = 0 if before == "0" else len(world.story)
    await site.configure({"auto-aof-rewrite-percentage": "0"})
    try:
        if not await _has_finished(machine, "aof_rewrite_in_progress", "aof_rewrite_scheduled"):
            return False
        source, target = os.path.join(machine.disk.folder, name), os.path.join(spare.disk.folder, name)
        os.mkdir(target)
        names = sorted(entry.name for entry in os.scandir(source) if entry.is_file())
        for file in site.chance.sample(names, len(names)):
            with suppress(FileNotFoundError):
                shutil.copy2(os.path.join(source, file), target)
            await world.sleep(0.2 / len(names))
        is_warned = any(line[1:] == (f"{machine} log", HOLD_OVERRIDDEN) for line in world.story[first_line:])
        return not is_warned and not site.shard_had(machine, [*OUTAGES, Cause.STORAGE])
    finally:
        await site.configure({"auto-aof-rewrite-percentage": before})
