"""Segments with many records: what checkpoints and merges write and free, and when (docs/disk.rst)."""

from simulation.rehearsals.folders import (
    IN_MEMORY,
    UNLIMITED,
    VALUE_BYTES,
    cold_among,
    crash,
    damage,
    inspect,
    measured,
    number,
    resident_bytes,
    rest,
    segment_bytes,
    segment_files,
    some_keys,
    start_cold,
    start_empty,
    start_filled,
    start_from_snapshot,
    table_of,
    writes,
)
from simulation.spare import ERR, OK
from simulation.visitor import ANY
from simulation.wire import Error


async def churn_keys(spare) -> None:
    """Merges bound the waste, the number of files and their own writes.  No old record or expiry returns."""
    chance = spare.chance
    keys = await start_filled(spare, 200, **chance.choice([UNLIMITED, {}]))
    spare.bound("full segments", len(segment_files(spare)), 5, 6)
    with measured(spare) as costs:
        for _ in range(12):
            timed = [
                chance.choice([["EXPIRE", key, chance.randrange(999, 9999)], ["PERSIST", key]]) for key in keys[::20]
            ]
            await spare.order(["DEL", *chance.sample(keys, 2)], writes(spare, chance.sample(keys[:150], 20)), *timed)
            await spare.checkpoint()
            await rest(spare)
            spare.bound("the folder over its data", segment_bytes(spare) / number(spare, "disk_data_bytes"), 1, 1.5)
    spare.bound("bytes written for a changed one", costs["disk_written_bytes"] / (240 * VALUE_BYTES), 1, 2.3)
    spare.bound("checkpoints in INFO", costs["aof_checkpoints"], 12, 12)
    spare.bound("merges in INFO", costs["aof_merges"], 1, 10)
    await inspect(spare)
    for path in chance.sample(segment_files(spare), 3):
        path.with_name(f"{path.name}.keys").unlink()
    await crash(spare)
    for _ in range(20):  # their merge must keep the deletions, since older segments have these keys
        await spare.order(
            chance.choice([["DEL", chance.choice(keys)], ["EXPIRE", chance.choice(keys), 9999]]), "INCR n"
        )
        await spare.checkpoint()
    await rest(spare)
    spare.bound("tiny segments", sum(path.stat().st_size < 1000 for path in segment_files(spare)), 0, 15)
    await crash(spare)
    await spare.rewrite()
    await inspect(spare)
    spare.bound("the compacted folder over its data", segment_bytes(spare) / number(spare, "disk_data_bytes"), 1, 1.01)
    await start_from_snapshot(spare)
    spare.compare()


async def write_when_due(spare) -> None:
    """A checkpoint comes by itself when it frees more than it writes, and not before."""
    keys = await start_filled(spare, **spare.chance.choice([UNLIMITED, {}]))
    many = [["SET", "k0", bytes(VALUE_BYTES)]] * 12
    steps = [(["SET n 1"], 3, 0), (many, 0, 0), ([], 3, 1), ([["DEL", *keys[:30]]], 3, 1)]
    steps += [([["APPEND", key, bytes(200)] for key in keys[30:60]], 3, 0), (["BGREWRITEAOF"], 0, 1)]
    steps += [(["CONFIG SET auto-aof-rewrite-min-size 50000", *many * 3], 0, 0), (many * 2, 0, 1), (["FLUSHALL"], 3, 1)]
    for at, (commands, idle_s, due) in enumerate(steps):
        with measured(spare) as costs:
            await spare.order(*commands, "PING")
            for _ in range(3):  # the log gets a checksum after its last command
                await rest(spare, idle_s)
        spare.bound(f"checkpoints after step {at}", costs["aof_checkpoints"], due, due)
    await spare.order(writes(spare, small := some_keys(400), 120))
    await inspect(spare)
    await spare.order(["DEL", *small])
    await inspect(spare)
    spare.bound("the bytes of deleted keys and their deletions", segment_bytes(spare), 0, 4000)


async def hold_files(spare) -> None:
    """While a backup copies the files they stay, and hot-memory holds.  A lack of room ends that, with a warning."""
    keys = await start_filled(spare, 40, hot_memory=40_000)
    for _ in range(2):
        await spare.order("CONFIG SET auto-aof-rewrite-percentage 0 maxdisk 0")
        manifest, warnings = spare.manifest().read_bytes(), len(spare.machine.warnings)
        await spare.order(*[writes(spare, keys[at % 4 :: 4]) for at in range(12)])
        await rest(spare)
        is_held = spare.manifest().read_bytes() == manifest and all(path.exists() for path in spare.listed_files())
        spare.require(is_held, "it replaces files that a backup may be copying")
        spare.bound("values in memory", resident_bytes(spare), 0, 40_000)
        setting = spare.chance.choice(["maxdisk 100000", "maxdisk 100000", "auto-aof-rewrite-percentage 100"])
        await spare.order(f"CONFIG SET {setting}")
        await rest(spare)
        spare.bound("the folder afterwards", segment_bytes(spare), 40_000, 70_000)
        spare.bound("its warnings", len(spare.machine.warnings) - warnings, *["maxdisk" in setting] * 2)
    await crash(spare, auto_aof_rewrite_percentage=0, auto_aof_rewrite_min_size=1)
    await spare.order(*[writes(spare, keys[at % 4 :: 4]) for at in range(24)])
    await rest(spare)
    spare.bound("the folder of a server that starts without rewrites", segment_bytes(spare), 40_000, 170_000)


async def lose_segment(spare) -> None:
    """The server notices that another program has deleted a segment, and stores its keys again."""
    await start_filled(spare, **spare.chance.choice([UNLIMITED, {}, {}]))
    await start_cold(spare)
    for lost in ([spare.chance.choice(segment_files(spare))], spare.path("appenddirname").glob("*.aof")):
        for path in list(lost):
            path.unlink()
        await spare.order("INCR n")
        await spare.until(lambda: all(path.exists() for path in spare.listed_files()), "a deleted file stays missing")
        await rest(spare)
        spare.require(spare.machine.warnings, "it hides the loss of a file")
        await crash(spare)
    await spare.order("MOVE k0 1")
    await spare.checkpoint()
    await spare.stop()
    spare.machine.plan_lines.append("databases 1")
    is_refused = not await spare.try_start() and "database 1" in spare.log()
    spare.require(is_refused, f"it starts without a database of its segments: {spare.log()[-200:]}")


async def fill_disk_with_jobs(spare) -> None:
    """Producers are refused before the disk is full.  If another program fills it, deletions still free room."""
    await start_empty(spare, hot_memory=200_000)
    disk, job, reserve = spare.disk, bytes(20_000), spare.manifest().with_suffix(".reserve")
    disk.capacity, producer, accepted = 3_000_000, await spare.connect(), 0
    await spare.order("SET n 1")
    await rest(spare, 2)
    await spare.expect(
        (["SET", "large", bytes(1_600_000)], Error(b"OOM command not allowed when the disk is full for"))
    )
    while not isinstance(reply := (await producer.ask([["RPUSH", "jobs", job]], (b"OOM",)))[0], Error):
        accepted += 1
    spare.require(b"reserve for consumers" in reply, f"a producer gets {reply}")
    spare.bound("the jobs that fit", accepted, 30, 60)
    await rest(spare)
    spare.bound("the reserve", reserve.stat().st_size, 250_000, 900_000)
    worker, result = await spare.connect("AUTH worker secret"), (["SET", "result", job], OK)
    await spare.expect(*[result] * 100, on=worker)  # more than is free, so checkpoints must shorten the log
    spare.require(disk.refused_s < 0 and spare.figure("disk_full") == "0", "the log of the workers fills the disk")
    await rest(spare)
    disk.capacity = disk.used_bytes()
    await spare.expect(result, on=worker)
    await rest(spare, 70)
    is_reported = spare.figure("disk_full") == "1" and b"No space left" in spare.machine.peek("INFO problems")
    spare.require(is_reported and not reserve.exists(), "it hides a full disk, or keeps its reserve")
    full = Error(b"OOM command not allowed when the disk is full.")
    await spare.expect(("SET late x", full), ("LMOVE jobs active LEFT RIGHT", job), ("DEL jobs", 1))
    await spare.until(lambda: segment_bytes(spare) < 200_000, "a deletion frees no room on a full disk", 5)
    disk.heal()
    await spare.until(lambda: reserve.exists() and spare.figure("disk_full") == "0", "the disk stays full", 5)
    await rest(spare)
    await spare.expect(("SET late x", OK))
    await crash(spare)


async def merge_damage(spare) -> None:
    """A merge copies no damaged value, and does not try again and again.  A value that is in memory is saved anew."""
    keys = await start_filled(spare, 30)
    await start_cold(spare)
    damaged = [table_of(spare).address(key) for key in keys[:2]]
    await spare.order("GET k0")
    for address in damaged:
        damage(spare, address)
    await spare.expect(("SAVE", ERR), ("GET k1", ERR), (["DEL", *keys[10:]], 20))
    for _ in range(3):
        await spare.checkpoint()
        await rest(spare, 2)
    spare.require(spare.has_problem("segments") and spare.has_problem("damaged_value"), "it hides a failed merge")
    for skipped_s, tries in [(2, False), (62, True)]:
        with measured(spare) as costs:
            await rest(spare, skipped_s)
        spare.require((costs["read_bytes"] > 0) == tries, f"it reads {costs['read_bytes']} bytes after {skipped_s} s")
    await spare.expect(("GET k1", ERR), ("SET k1 new", OK))
    for _ in range(2):
        await spare.checkpoint()
        await rest(spare, 2)
    await inspect(spare)
    spare.require(not spare.has_problem("segments") and not spare.has_problem("damaged_value"), "it lists old damage")
    await crash(spare)


async def fail_checkpoints(spare) -> None:
    """A fault at any call of a checkpoint or a merge loses nothing, and leaves nothing behind."""
    keys, disk, chance = await start_filled(spare, 30), spare.disk, spare.chance
    rewriter = spare.machine.service.persistence.persistence.rewriter
    for _ in range(5):
        await spare.order("DEL list", ["RPUSH", "list", *[bytes(3000)] * 24], writes(spare, chance.sample(keys, 20)))
        failures = disk.failures
        disk.failing, disk.spared_calls = {chance.choice(["write", "open", "read"]): 1}, chance.randrange(6)
        disk.fails_while = lambda before=failures: rewriter.phase.name == "WRITING" and disk.failures == before
        await spare.checkpoint()
        disk.heal()
        await spare.order(chance.choice(["DEL list", "LPOP list"]))
        await rest(spare, 2)
    await spare.order("DEL list", writes(spare, keys))
    await spare.rewrite()
    await inspect(spare)
    await spare.order("CONFIG SET hot-memory 20000")
    disk.failing, disk.fails_while = {"open": 1}, lambda: rewriter.phase.name == "WRITING"
    await spare.order(writes(spare, keys))
    await spare.until(lambda: spare.figure("aof_rewrites_consecutive_failures") != "0", "no checkpoint fails", 2)
    await rest(spare)
    await spare.expect(("SET late x", Error(b"MISCONF")), ("DEL k0", 1), ("GET k1", ANY))
    disk.heal()
    await rest(spare, 70)
    await spare.expect(("SET late x", OK))
    await crash(spare)


async def shrink_keys(spare) -> None:
    """Small keys do without segments, once a quarter of them is in use."""
    await start_empty(spare, **UNLIMITED)
    await spare.order(writes(spare, keys := some_keys(200), 20))
    await spare.rewrite()
    spare.require(not segment_files(spare), "small keys get segments")
    await spare.order(writes(spare, ["large"], 50_000))
    await spare.checkpoint()
    spare.require(cold_among(spare, [*keys, b"large"]) == keys, "short strings stay in memory, or a long one leaves")
    await spare.order("DEL large", ["MGET", *keys[:40]])
    await rest(spare)
    spare.require(segment_files(spare), "it loads small keys that nobody uses")
    loading = spare.count_turns(lambda: 0 < len(cold_among(spare, keys)) < 140)
    spare.machine.step_s = 1e-3
    await spare.order(["MGET", *keys[:60]])
    await spare.until(lambda: not segment_files(spare), "small keys keep their segments", 2)
    spare.require(loading, "it loads all small keys at once")
    spare.machine.on_turn.clear()
    await crash(spare)


async def close_folder(spare) -> None:
    """The last close of `miniredis.open` leaves a short log, and a folder within 4% of maxdisk."""
    keys = await start_filled(spare, 200, **UNLIMITED, maxmemory_policy="allkeys-random")
    await spare.order(writes(spare, keys[::5]), writes(spare, keys[::5]))

    if has_limit := spare.chance.random() < 0.5:
        await spare.order("CONFIG SET maxdisk 220000")
    spare.machine.process.post(spare.machine.service.persistence.persistence.rewriter.finish_checkpoints)
    await spare.world.sleep(0.05)
    await spare.stop()
    spare.bound("the log after a close", spare.listed_files()[-1].stat().st_size, 0, 1000)
    spare.bound("the folder after a close", segment_bytes(spare), 200_000, 220_000 * (1.04 if has_limit else 1.5))
    spare.require(not [*spare.path("appenddirname").glob("*.reserve")], "a small folder keeps its reserve")


async def load_large_snapshot(spare) -> None:
    """A start from a snapshot holds only a part of the data in memory, also of one long list."""
    await start_empty(spare, **IN_MEMORY)
    await spare.order(writes(spare, some_keys(100), 10_000), ["RPUSH", "list", *[bytes(2000)] * 1000])
    sizes, machine = [], spare.machine
    spare.remember()

    def note_size() -> None:
        if machine.engine and spare.store().limit:
            sizes.append(resident_bytes(spare) + spare.store().cache.unwritten_bytes)

    machine.on_turn.append(note_size)
    await start_from_snapshot(spare, hot_memory=200_000)
    machine.on_turn.clear()
    spare.bound("the part that the load has moved to disk", segment_bytes(spare), 2_000_000, 3_300_000)
    spare.bound("values in memory during a load", max(sizes), 0, 1_300_000)
    await rest(spare)
    spare.bound("the base after the load", spare.listed_files()[0].stat().st_size, 0, 5000)
    spare.compare()


REHEARSALS = [churn_keys, write_when_due, hold_files, lose_segment, merge_damage, fail_checkpoints, shrink_keys]
REHEARSALS += [fill_disk_with_jobs, close_folder, load_large_snapshot]
