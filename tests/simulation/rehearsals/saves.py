"""Snapshots, rewrites, backups and changes of settings that fail or must wait.  None may lose data or hide that."""

import shutil
from pathlib import Path

from miniredis.dispatch.sinks import EventSink, LogSink, WriteListener
from miniredis.persistence.history.restore import write_folder
from miniredis.persistence.history.show import read_timeline
from simulation.process import End
from simulation.rehearsals.dialogues import play_dialogues
from simulation.rehearsals.starts import WITHOUT_SEGMENTS
from simulation.rehearsals.sweeps import end_at_any_call, fail_any_call
from simulation.spare import ERR, MARKER, OK, Spare, spare_machine
from simulation.visitor import ANY
from simulation.wire import LOST, Error, fields_of
from simulation.witness import InjectedError

QUEUED = b"QUEUED"


async def _start(spare, **settings) -> None:
    """Afterwards each temporary file is one of the rehearsal."""
    for path in [*Path(spare.disk.folder).rglob("temp-*")]:
        path.unlink()
    await spare.start(**settings)
    spare.remember()
    await spare.settle()
    await spare.mark()


def _figures(spare, names: str) -> list[str]:
    return [spare.figure(name) for name in names.split()]


async def schedule_saves(spare) -> None:
    """A transaction only schedules them, since their files would have a part of it.  One child runs at a time."""
    await _start(spare, **WITHOUT_SEGMENTS, auto_aof_rewrite_percentage=0)
    saves, rewrites = map(int, _figures(spare, "rdb_saves aof_rewrites"))
    append = ["APPEND", MARKER, "x"]
    await spare.order("MULTI", append, "BGSAVE", "BGREWRITEAOF", append, "EXEC")
    spare.remember()
    due = [str(saves + 1), str(rewrites + 1), "0", "-1", "-1"]
    names = "rdb_saves aof_rewrites rdb_changes_since_last_save"
    names += " rdb_current_bgsave_time_sec aof_current_rewrite_time_sec"
    await spare.until(lambda: _figures(spare, names) == due, f"{names} do not become {due}")
    await spare.settle()
    sizes = [path.stat().st_size for path in spare.listed_files()]
    base, current = found = [*map(int, _figures(spare, "aof_base_size aof_current_size"))]
    # As in Redis, the base size includes what was logged during the rewrite, such as an expiry.
    spare.require(sizes[0] <= base <= current == sum(sizes), f"its files have {sizes} bytes, not {found}")
    await spare.expect(("BGSAVE CANCEL", ERR), ("BGSAVE NOW", ERR), ("DEBUG RELOAD NOW", ERR))
    with spare.disk.slowed():
        await spare.expect(("BGSAVE", ANY), ("BGSAVE", ERR), ("SAVE", ERR), ("BGSAVE CANCEL", ANY))
        await spare.expect(("BGREWRITEAOF", ANY), ("BGREWRITEAOF", ERR))
    await spare.settle()
    spare.require(spare.figure("rdb_saves") == due[0], "a cancelled snapshot counts")
    await spare.restart()
    await spare.restart(appendonly="no")


async def refuse_fork(spare) -> None:
    """Without a child the server writes the file itself, unless the policy forbids that."""
    policy = spare.chance.choice(["prefer-fork", "require-fork"])
    await _start(spare, **WITHOUT_SEGMENTS, forkless_policy=policy)
    spare.machine.refuses_forks, works = True, policy == "prefer-fork"
    for command, figure in [("BGSAVE", "rdb_last_bgsave_status"), ("BGREWRITEAOF", "aof_last_bgrewrite_status")]:
        await spare.machine.call_all([command], (b"ERR",) * (not works))
        await spare.settle()
        spare.require((spare.figure(figure) == "ok") == works, f"{figure} is {spare.figure(figure)} with {policy}")
    await spare.restart(appendonly=spare.chance.choice(["yes", "no" if works else "yes"]))


async def fail_saves(spare) -> None:
    """A failure is reported, leaves the earlier files and no others, and ends with the next success."""
    await _start(spare, **WITHOUT_SEGMENTS, appendfsync="always", auto_aof_rewrite_percentage=0)
    await spare.save()
    dump = spare.path("dbfilename").read_bytes()
    await spare.mark()
    for command in spare.chance.sample(["SAVE", "BGSAVE", "BGREWRITEAOF"], 3):
        figure = "aof_last_bgrewrite_status" if command == "BGREWRITEAOF" else "rdb_last_bgsave_status"
        await spare.world.sleep(0.2)
        spare.disk.failing = {"write": 1}
        spare.disk.fails_while = lambda: any(spare.path("dir").rglob("temp-*"))
        [reply] = await spare.machine.call_all([command], (b"ERR",))
        await spare.settle()
        spare.disk.heal()
        is_reported = reply != OK if command == "SAVE" else spare.figure(figure) == "err"
        spare.require(is_reported, f"a failed {command} is not reported")
        spare.require(spare.path("dbfilename").read_bytes() == dump, f"a failed {command} changes the RDB file")
        await spare.until(lambda: not any(spare.path("dir").rglob("temp-*")), f"a failed {command} leaves a file")
        await spare.order(command)
        await spare.settle()
        spare.require(spare.figure(figure) == "ok", f"{figure} stays after a {command}")
        dump = spare.path("dbfilename").read_bytes()
    await spare.restart()


async def retry_saves(spare) -> None:
    """A snapshot or a rewrite that is due is tried again after a failure, but only after a pause."""
    spare.disk.replace_with(None)
    await _start(spare, **WITHOUT_SEGMENTS, auto_aof_rewrite_percentage=0, stop_writes_on_bgsave_error="no")
    await spare.rewrite()
    size = int(spare.figure("aof_current_size"))
    await spare.order(["SET", "large", spare.chance.randbytes(min(size, 400_000) + 5000)])
    await spare.world.sleep(1.2)
    due = {"rdb_saves": ["save", "1 1"], "aof_rewrites": ["auto-aof-rewrite-percentage", 1]}
    figure = spare.chance.choice(list(due))
    spare.disk.failing, spare.disk.fails_while = {"write": 1}, lambda: any(spare.path("dir").rglob("temp-*"))
    await spare.order("CONFIG SET auto-aof-rewrite-min-size 1", ["CONFIG", "SET", *due[figure]])
    await spare.world.sleep(3)
    spare.disk.heal()
    failures, before = _figures(spare, f"{figure}_consecutive_failures {figure}")
    spare.require(failures == "1", f"it has {failures} failures of {figure} within three seconds")
    await spare.until(lambda: spare.figure(f"{figure}_consecutive_failures") == "0", f"{figure} stays at {before}", 9)


async def resume_writes(spare) -> None:
    """A failed snapshot stops all writes, and so all save points.  The server tries again of its own accord."""
    spare.disk.replace_with(None)
    await _start(spare, **WITHOUT_SEGMENTS, save="9000 9000", stop_writes_on_bgsave_error="yes")
    spare.disk.failing, spare.disk.fails_while = {"write": 1}, lambda: any(spare.path("dir").glob("temp-*"))
    await spare.order("BGSAVE")
    await spare.settle()
    spare.disk.heal()
    await spare.expect(("SET late x", Error(b"MISCONF")), (["GET", MARKER], ANY))
    await spare.until(lambda: spare.figure("rdb_last_bgsave_status") == "ok", "it refuses writes for good", 9)
    await spare.expect(("SET late x", OK))


async def refuse_settings(spare) -> None:
    """A setting that cannot be applied stays as it was, and so does the data."""
    await _start(spare, appendonly="yes", hot_memory=1000)
    await spare.rewrite()
    await spare.restart()
    before = await spare.order("CONFIG GET dir hot-memory appendonly")
    refused = [["dir", ""], ["dir", "nowhere"], ["dir", b"a\0b"], ["dir", "redis.conf"], ["appendonly", "no"]]
    await spare.expect(*[(["CONFIG", "SET", *words], ERR) for words in refused])
    await spare.restart()
    spare.disk.failing = {"read": 1}
    steps = ("CONFIG SET hot-memory 0 appendonly no", ERR), ("DEBUG LOADAOF", ERR)
    await spare.expect(*steps[spare.machine.engine.keyspace.databases[0].table.address(MARKER) is None :])
    spare.disk.heal()
    await spare.expect(("CONFIG GET dir hot-memory appendonly", before[0]), ("MULTI", OK), ("DEBUG LOADAOF", QUEUED))
    spare.compare()
    await spare.mark()
    await spare.restart()
    await spare.expect(("CONFIG SET hot-memory 0 appendonly no", OK), ("CONFIG SET hot-memory 1000", ERR))
    spare.compare()


async def _backup_state(spare) -> bytes:
    return fields_of((await spare.order("BACKUP STATUS"))[0])[b"state"]


async def _begin_backup(spare) -> None:
    await spare.expect(("MULTI", OK), (["APPEND", MARKER, "x"], QUEUED), ("BACKUP START", QUEUED), ("EXEC", ANY))
    await spare.expect(("BACKUP START", ERR))
    await spare.until(lambda: b"incrementing" in spare.machine.peek("BACKUP STATUS"), "a backup gets no base")
    await spare.mark()


async def spoil_backups(spare) -> None:
    """A backup that lacks anything cannot be sealed.  A sealed one stays for backup-sealed-ttl."""
    await _start(spare, appendonly="no", hot_memory=0, aof_checkpoints="no", backup_sealed_ttl=2)
    shutil.rmtree(folder := spare.path("backupdirname"), ignore_errors=True)
    folder.mkdir()
    (folder / "mine").write_text("word")
    await spare.expect(("BACKUP START", ERR), ("BACKUP SEAL", ERR))
    (folder / "mine").unlink()
    for fault in spare.chance.sample(["write", "sync", "rename", "deletion"], 2):
        await _begin_backup(spare)
        if fault == "deletion":
            next(folder.glob("*.incr.aof")).unlink()
        spare.disk.failing = {fault: 1}
        await spare.mark()
        await spare.world.sleep(spare.chance.choice([0, 0.3]))
        await spare.expect(("BACKUP SEAL", ERR))
        spare.disk.heal()
        spare.require(await _backup_state(spare) == b"failed", f"a backup survives a {fault}")
        await spare.order("BACKUP CLEANUP")
        await spare.world.sleep(0.2)
        for path in folder.iterdir():  # a failing disk may have kept it
            spare.require(fault == "rename", f"a failed backup leaves {path.name}")
            path.unlink()
    await _begin_backup(spare)
    await spare.expect(("BACKUP SEAL", OK), ("BACKUP START", ERR))
    await spare.world.sleep(0.8)
    shutil.copytree(folder, copy := folder.with_name("copy"))
    await spare.until(lambda: not any(folder.iterdir()), "a sealed backup stays", 3)
    await spare.restart(preload_file=f"aof:{next(copy.glob('*.manifest'))}")


def _fail(*arguments) -> None:
    raise InjectedError


class _Listener(WriteListener):
    on_write = _fail


class _Events(EventSink):
    on_effects = _fail


class _Log(LogSink):
    append = append_block = _fail


async def panic(spare) -> None:
    """After a defect between a change and its log, no client gets a reply, and the server ends without saving."""
    await _start(spare, appendonly="yes", appendfsync="always")
    await spare.order(["CONFIG", "SET", "save", "1000000 1"])
    delivery, other, dump = spare.machine.engine.delivery, await spare.connect(), spare.path("dbfilename")
    dump.unlink(missing_ok=True)
    choices = [(delivery.write_listeners, _Listener), (delivery.event_sinks, _Events), (delivery.log_sinks, _Log)]
    listeners, kind = spare.chance.choice(choices)
    listeners.insert(0, kind())
    delivery.refresh_listening()
    ways = [[["SET", "late", "x"]], ["MULTI", ["SET", "late", "x"], ["SET", "late", "y"], "EXEC"]]
    replies = await spare.machine.call_all(spare.chance.choice(ways), (LOST,))
    await spare.until(lambda: not spare.machine.is_up and other.is_lost, f"it goes on after a defect in {kind}")
    is_silent = replies[-1] is LOST and spare.machine.process.ending is End.EXIT
    spare.require(is_silent and not dump.exists(), f"it answers {replies}, or saves, after a defect in {kind}")
    await spare.start()
    await spare.order("DEL late")
    spare.compare()


def _point_at(spare, moment_s: int):
    return read_timeline(str(spare.manifest()), spare.machine.engine.keyspace.now_ms // 1000).point_at(moment_s)


async def go_back(spare) -> None:
    """The history has each second of aof-history-seconds, also across a rewrite."""
    await _start(spare, appendonly="yes", aof_history_seconds=100)
    moments = []
    for _ in range(3):
        await spare.world.sleep(2.1)
        moments.append((spare.machine.engine.keyspace.now_ms // 1000 - 1, dict(spare.states)))
        await spare.mark()
        if spare.chance.random() < 0.5:
            await spare.rewrite()
    await spare.world.sleep(1.1)
    moment_s, states = spare.chance.choice(moments)
    point = _point_at(spare, moment_s)
    spare.require(point is not None, "a recent moment is out of reach")
    restored = Spare(spare_machine(spare.site), spare.purpose)
    shutil.rmtree(restored.disk.folder)
    write_folder(spare.machine.service.persistence.persistence.disk, point, restored.disk.folder, {}, lambda *_: None)
    await restored.start(appendonly="yes", appenddirname="appendonlydir", appendfilename="appendonly.aof")
    restored.states = states
    restored.compare()
    restored.discard()
    await spare.rewrite()
    await spare.order("CONFIG SET aof-history-seconds 1")
    await spare.world.sleep(2.1)
    await spare.rewrite()
    await spare.until(lambda: _point_at(spare, moments[0][0]) is None, "it keeps an old history", 70)


async def talk_about_files(spare) -> None:
    await play_dialogues(spare, "files", share=1 / 2)


REHEARSALS = [schedule_saves, refuse_fork, fail_saves, retry_saves, resume_writes, refuse_settings]
REHEARSALS += [spoil_backups, panic, go_back, talk_about_files, fail_any_call, end_at_any_call]
