"""Starts on files that are damaged, edited or mixed up.  The server has the right data, or refuses and says why."""

import re
import shutil
from pathlib import Path

from miniredis.datatypes.table import UnreadableValue
from miniredis.persistence.checks import check_aof
from simulation.contents import ABSENT, agree, state_at
from simulation.spare import MARKER, OK, Spare, spare_machine
from simulation.wire import encode, words_of

CHECKED = {"appendonly": "yes", "aof_checksum": "yes", "rdbchecksum": "yes", "aof_history_seconds": 0}
WITHOUT_SEGMENTS = CHECKED | {"hot_memory": 0, "aof_checkpoints": "no"}


async def _start_anew(spare, settings: dict) -> None:
    """Afterwards all files of the log were written under these settings, and its last one has commands."""
    await spare.start(**settings)
    spare.remember()
    await spare.rewrite()
    await spare.restart()  # only a manifest with a checksum lets a start delete what that does not list
    await spare.mark()


def _contents(folder: Path) -> dict:
    return {path.name: path.read_bytes() for path in folder.glob("*") if path.suffix in (".aof", ".rdb", ".manifest")}


async def _starts_or_explains(spare, **settings) -> bool:
    """A refused start changes no file."""
    folder = spare.path("appenddirname")
    before = _contents(folder)
    if await spare.try_start(**settings):
        return True
    spare.require(folder.name in spare.log(), f"it exits without naming a file: {spare.log()[-300:]}")
    spare.require(_contents(folder) == before, "a refused start changes the files")
    return False


async def _follow_advice(spare) -> None:
    """The last remedy that the log names lets the server start."""
    commands = re.findall(r"`miniredis-check-aof (--fix[^`]*)`", spare.log())
    if commands:
        lines: list[str] = []
        spare.require(check_aof.run(commands[-1].split(), lines.append) == 0, f"{commands[-1]} fails: {lines}")
    else:
        spare.require(f"move {spare.path('appenddirname')} away" in spare.log(), f"no remedy: {spare.log()[-300:]}")
        shutil.rmtree(spare.path("appenddirname"))
    await spare.start()
    spare.remember()
    await spare.mark()
    await spare.restart()


def _compare_readable(spare, spared: list) -> None:
    for place in [place for place in spare.states if place not in spared]:
        with spare.machine.process.inspected():
            try:
                state = state_at(spare.machine.engine, place)
            except UnreadableValue:
                continue
        is_same = agree(state, spare.states.get(place, ABSENT), spare.world.latest_ms)
        spare.require(is_same, f"it starts with another value of {place}")


async def damage_files(spare) -> None:
    """A file of the log gets a wrong byte, loses its end, or is deleted.  Then it is put back, or repaired."""
    chance, folder = spare.chance, Path(spare.disk.folder)
    await _start_anew(spare, CHECKED)
    await spare.stop()
    shutil.copytree(folder, whole := f"{folder}.whole")
    files = spare.listed_files()
    groups = [[spare.manifest()], files[:1], files[-1:], files[1:-1], sorted(files[0].parent.glob("*.keys"))]
    for path in [chance.choice(group) for group in chance.sample(groups, len(groups)) if group]:
        harm, size = chance.choice(["flips", "flips", "cuts", "deletes"]), path.stat().st_size
        spare.world.tell("operator", f"{harm} {path.name}")
        spare.disk.failures += 1
        if harm == "deletes" or size < 2:
            path.unlink()
        elif harm == "cuts":
            path.write_bytes(path.read_bytes()[: chance.randrange(1, size)])
        else:
            spare.flip(path, chance.randrange(size))
        if await _starts_or_explains(spare):
            _compare_readable(spare, [(0, MARKER)] * (path == files[-1] and harm == "cuts"))
        elif chance.random() < 0.6:
            states = spare.states
            await _follow_advice(spare)
            spare.states = states
        if spare.machine.is_up:
            spare.kill()
        spare.disk.replace_with(whole)


async def extend_log(spare) -> None:
    """Something follows the last command of the log.  What a start cuts off is kept."""
    chance, late = spare.chance, encode([b"APPEND", MARKER, b"late"])
    await _start_anew(spare, CHECKED)
    endings = {
        "torn": late[: chance.randrange(1, len(late))],
        "open transaction": encode([b"MULTI"]) + late,
        "zeros": bytes(99),
        "garbage": b"garbage\r\n",
        "failing": encode([b"LPUSH", MARKER, b"x"]),
        **{line: encode(words_of(line)) for line in ("NOSUCH word", "SET key", "SELECT 99")},
    }
    for kind in chance.sample(list(endings), 4):
        await spare.stop()
        path, cuts, most = spare.listed_files()[-1], chance.choice(["yes", "no"]), chance.choice([0, 8, 9])
        spare.world.tell("operator", f"appends {kind} to {path.name}")
        path.write_bytes((whole := path.read_bytes()) + endings[kind])
        is_torn = kind in ("torn", "open transaction", "zeros")
        is_accepted = kind == "failing" or (is_torn and cuts == "yes") or (kind == "garbage" and most == 9)
        has_started = await _starts_or_explains(spare, aof_load_truncated=cuts, aof_load_corrupt_tail_max_size=most)
        spare.require(has_started == is_accepted, f"{kind} with {cuts} and {most} lets it start: {has_started}")
        if not has_started:
            path.write_bytes(whole)
            await spare.start()
        elif kind == "failing":
            spare.require("1 commands of the append only file failed" in spare.log(), "it hides a failed command")
            await spare.rewrite()
        elif kind != "zeros":
            kept = [each.read_bytes() for each in path.parent.glob(f"{path.name}.unread-*")]
            spare.require(endings[kind] in kept, f"it has not kept the end: {kind}")
        spare.compare()
        await spare.mark()
    await spare.restart()


async def leave_strays(spare) -> None:
    """A start deletes what an interrupted rewrite has left, and keeps what may be somebody's data."""
    await _start_anew(spare, WITHOUT_SEGMENTS)
    await spare.stop()
    folder, prefix = spare.path("appenddirname"), spare.path("appendfilename").name
    litter, stray = folder / "temp-rewriteaof-bg-7.aof", folder / f"{prefix}.900.incr.aof"
    litter.write_bytes(b"part")
    stray.write_bytes(text := encode([b"SET", MARKER, b"stray"]))
    await spare.start()
    spare.compare()
    await spare.rewrite()
    kept = [path.read_bytes() for path in folder.parent.glob(f"{folder.name}.unread-*/{stray.name}")]
    spare.require(not litter.exists() and kept == [text], f"it keeps {litter.exists()} and {kept}")


async def put_backup_beside_log(spare) -> None:
    """The log wins.  The next snapshot replaces the server's own RDB file, but keeps any other."""
    await _start_anew(spare, CHECKED)
    await spare.save()
    dump, is_swapped = spare.path("dbfilename"), spare.chance.random() < 0.6
    backup, earlier = dump.read_bytes(), {*dump.parent.glob(f"{dump.name}.unread-*")}
    await spare.mark()
    await spare.save()
    await spare.mark()
    await spare.stop()
    if is_swapped:
        dump.write_bytes(backup)
    await spare.start()
    spare.compare()
    spare.require(("is not loaded" in spare.log()) == is_swapped, f"swapped: {is_swapped}, but it says {spare.log()}")
    await spare.save()
    kept = [path.read_bytes() for path in {*dump.parent.glob(f"{dump.name}.unread-*")} - earlier]
    spare.require(kept == [backup] * is_swapped, f"swapped: {is_swapped}, but it keeps {len(kept)} files")


async def start_beside_log(spare) -> None:
    """With appendonly no, the RDB file wins.  A new log keeps the old one if that has more."""
    chance = spare.chance
    await _start_anew(spare, WITHOUT_SEGMENTS)
    folder, has_more, states = spare.path("appenddirname"), chance.random() < 0.6, dict(spare.states)
    if has_more:
        await spare.save()
        await spare.mark()
    else:
        await spare.order("CONFIG SET appendonly no")
        await spare.save()
    await spare.stop()
    log, earlier, spare.states = _contents(folder), {*folder.parent.glob(f"{folder.name}.unread-*")}, states
    await spare.start(appendonly="no")
    spare.compare()
    spare.require(("may hold more" in spare.log()) == has_more, f"more: {has_more}, but it says {spare.log()}")
    await spare.mark()
    if (way := chance.choice(["rewrite", "switch", "restart"])) == "restart":
        await spare.save()
        await spare.restart(appendonly="yes")
    else:
        await spare.order("BGREWRITEAOF" if way == "rewrite" else "CONFIG SET appendonly yes")
        await spare.settle()
    kept = [_contents(path) for path in {*folder.parent.glob(f"{folder.name}.unread-*")} - earlier]
    spare.require(kept == [log] * has_more, f"more: {has_more}, but a {way} keeps {len(kept)} logs")
    await spare.restart(appendonly="yes")


async def share_folder(spare) -> None:
    """A first start says nothing alarming, and a second server cannot use the same log."""
    spare.disk.replace_with(None)
    await spare.start(**CHECKED)
    spare.require(not spare.machine.warnings, f"a first start warns: {spare.machine.warnings}")
    await spare.mark()
    second = Spare(spare_machine(spare.site), spare.purpose)
    spare.require(not await second.try_start(**CHECKED, dir=spare.disk.folder), "two servers write one log")
    spare.require("its own dir" in second.log(), f"a second server says {second.log()[-300:]}")
    await spare.order(["SET", "empty", ""], "SET number 7", "RPUSH list a")
    spare.remember()
    await spare.rewrite()
    await spare.restart(hot_memory=1, aof_checkpoints="yes")
    await spare.rewrite()
    await spare.restart()
    await spare.expect(("MGET empty number", [b"", b"7"]))
    spare.require(not spare.machine.warnings, f"an orderly restart warns: {spare.machine.warnings}")


async def take_single_file(spare) -> None:
    """The one append-only file of an old Redis becomes the base."""
    await spare.start(**WITHOUT_SEGMENTS)
    spare.remember()
    await spare.mark()
    await spare.save()
    await spare.stop()
    shutil.rmtree(spare.path("appenddirname"))
    spare.path("dbfilename").rename(spare.path("appendfilename"))
    await spare.start()
    spare.compare()
    await spare.mark()
    await spare.restart()


async def damage_snapshot(spare) -> None:
    """Neither a start nor a reload takes a part of an RDB file, and a failed reload keeps the data."""
    await spare.start(**WITHOUT_SEGMENTS)
    spare.remember()
    await spare.mark()
    await spare.expect(("CONFIG SET appendonly no", OK))
    await spare.save()
    whole = (dump := spare.path("dbfilename")).read_bytes()
    await spare.expect((["DEL", MARKER], 1), ("DEBUG RELOAD MERGE NOFLUSH NOSAVE", OK))
    spare.compare()
    dump.write_bytes(whole[: spare.chance.randrange(len(whole) // 2, len(whole))])
    [reply] = await spare.machine.call_all(["DEBUG RELOAD NOSAVE"], (b"ERR Error trying to load",))
    spare.require(reply != OK, "it reloads a part of a file")
    spare.compare()
    spare.kill()
    shutil.rmtree(spare.path("appenddirname"))
    logs = spare.chance.choice(["yes", "no"])
    spare.require(not await spare.try_start(appendonly=logs), "it starts with a part of a file")
    spare.require(f"move {dump} away" in spare.log(), f"no remedy: {spare.log()[-300:]}")
    spare.require(not [*dump.parent.glob("*/temp-*")], "a refused start leaves a copy")
    dump.write_bytes(whole)
    await spare.start()
    spare.compare()


REHEARSALS = [damage_files, extend_log, leave_strays, put_backup_beside_log, start_beside_log, take_single_file]
REHEARSALS += [damage_snapshot, share_folder]
