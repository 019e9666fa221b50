"""What values on disk may cost: reads, writes and room (docs/disk.rst)."""

from simulation.spare import OK
from simulation.wire import fields_of

ON_DISK = {"appendonly": "yes", "aof_history_seconds": 0, "auto_aof_rewrite_percentage": 100, "rdbcompression": "no"}


def _segment_bytes(spare) -> int:
    return sum(path.stat().st_size for path in spare.path("appenddirname").glob("*.seg.aof"))


async def change_large_values(spare) -> None:
    """A small change of a large value costs a small write, and the room of a deleted one is freed."""
    chance, size = spare.chance, 100_000
    await spare.start(**ON_DISK, hot_memory="1mb")
    await spare.order("FLUSHALL", "CONFIG SET list-max-listpack-size 5 stream-node-max-entries 5")
    items = [chance.randbytes(size // 200) for _ in range(200)]
    pairs = [word for pair in enumerate(items) for word in pair]
    kinds = [
        ([["HSET", "k", *pairs]], "HINCRBY k n 1"),
        ([["ZADD", "k", *pairs]], "ZINCRBY k 1 n"),
        ([["RPUSH", "k", *items]], chance.choice(["RPUSH k x", "LPOP k", "LSET k 99 x"])),
        ([["XADD", "k", "*", "f", item] for item in items], "XADD k * f v"),
        ([["SET", "k", b"".join(items)]], "APPEND k x"),
    ]
    for filling, change in chance.sample(kinds, 2):
        await spare.order(*filling)
        await spare.checkpoint()
        await spare.order(change)
        await spare.rewrite()
        if chance.random() < 0.5:
            spare.remember()
            await spare.restart()
        for command in (change, "PEXPIRE k 9000000", change):
            await spare.order(command)
            written = await spare.checkpoint()
            spare.require(written < size // 3, f"{command} costs {written} bytes")
        counted = int(spare.figure("disk_data_bytes"))
        spare.require(0.9 * size < counted < 1.3 * size, f"it counts {counted} bytes on disk for {size}")
        spare.remember()
        await spare.restart()
        await spare.order("DEL k")
        await spare.rewrite()
        await spare.until(lambda: _segment_bytes(spare) < size // 10, "a deleted value keeps its room")


async def keep_used_values(spare) -> None:
    """The values that were used last stay in memory, and are evicted last, also after a restart."""
    keys = [b"k%d" % number for number in range(24)]
    await spare.start(**ON_DISK, hot_memory=60_000, maxmemory_policy="allkeys-lru", maxmemory_samples=30)
    await spare.order("FLUSHALL", *[["SET", key, spare.chance.randbytes(5000)] for key in keys])
    await spare.rewrite()
    await spare.world.sleep(5)
    used = spare.chance.sample(keys, 4)
    for _ in range(3):
        await spare.order(*[["STRLEN", key] for key in used], *[["GET", key] for key in used])
        await spare.world.sleep(0.2)
    before = spare.figure("cold_hits")
    await spare.order(*[["GET", key] for key in used])
    spare.require(spare.figure("cold_hits") == before, "values in use leave memory")
    spare.require(int(spare.figure("hot_bytes")) <= 60_000, f"it has {spare.figure('hot_bytes')} hot bytes")
    await spare.order(["APPEND", used[0], "x"])
    spare.remember()
    await spare.restart()
    idle = dict(zip(keys, await spare.order(*[["OBJECT", "IDLETIME", key] for key in keys]), strict=True))
    others = [seconds for key, seconds in idle.items() if key not in used]
    spare.require(max(map(idle.get, used)) + 3 <= min(others), f"{used} were used last, but they are idle for {idle}")
    await spare.expect(("CONFIG SET maxdisk 80000", OK), ("SET late x", OK))
    await spare.until(lambda: int(spare.figure("disk_data_bytes")) <= 80_000, "it stays above maxdisk")
    left, kept = await spare.order(["EXISTS", *keys], ["EXISTS", *used])
    spare.require(12 <= left <= 16 and kept == len(used), f"it keeps {left} keys, and {kept} of those in use")


async def poll_stream(spare) -> None:
    """A poll that finds nothing writes nothing, but its consumer is not idle when the stream returns from the disk."""
    await spare.start(**ON_DISK, hot_memory=1)
    await spare.order("FLUSHALL", "XADD k 1 f v", "XGROUP CREATE k g 0", "XREADGROUP GROUP g one STREAMS k >")
    await spare.rewrite()
    await spare.world.sleep(3)
    await spare.expect(("XREADGROUP GROUP g one STREAMS k >", None))
    await spare.world.sleep(0.5)
    [[consumer]] = await spare.order("XINFO CONSUMERS k g")
    idle_ms, changed = fields_of(consumer)[b"idle"], spare.store().backings[0].changed.size()
    spare.require(
        idle_ms < 2000 and not changed, f"a consumer is idle for {idle_ms} ms, and {changed} keys are unsaved"
    )


REHEARSALS = [change_large_values, keep_used_values, poll_stream]
