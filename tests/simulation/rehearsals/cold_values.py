"""Which values are in memory, who waits for the others, and what a value keeps on its way to the disk and back."""

from itertools import chain

from simulation.rehearsals.folders import (
    IN_MEMORY,
    cold_among,
    crash,
    inspect,
    measured,
    number,
    resident_bytes,
    rest,
    some_keys,
    start_cold,
    start_empty,
    start_filled,
    start_from_snapshot,
    table_of,
    writes,
)
from simulation.spare import OK
from simulation.wire import Error

#: Each makes the key `K`.  Most get an encoding that their size alone would not give them.
KINDS = """SET K 12; SET K 1 & APPEND K 2; SET K LONG; SETRANGE K 70000 x; SADD K 1 2; SADD K 1 a & SREM K a
    SADD K 1 LONG & SREM K LONG; HSET K a 1; HSET K a LONG & HSET K a 1; ZADD K 1 a; ZADD K 1 LONG -0 a & ZREM K LONG
    RPUSH K a; RPUSH K a b c d & RPOP K; XADD K 1 f v & XGROUP CREATE K g 0 & XREADGROUP GROUP g c STREAMS K >
    JSON.SET K $ [1]; BF.ADD K a; TS.ADD K 1 1 LABELS a b; PFADD K a; HSETEX K EX 999 FIELDS 1 a 1
    HSETEX K EX 999 FIELDS 1 a 1 & HPERSIST K FIELDS 1 a; HSET K a LONG b 1 & HEXPIRE K 999 FIELDS 1 b"""


def _hash(spare, key: str, size: int) -> list:
    return ["HSET", key, *chain(*[(at, spare.chance.randbytes(500)) for at in range(size // 500)])]


async def keep_kinds(spare) -> None:
    """A cold value gives the replies that it gave in memory, whatever the thresholds are by then."""
    chance = spare.chance
    await start_empty(spare, rdbcompression=chance.choice(["yes", "no"]))
    recipes = KINDS.replace("\n", ";").replace("LONG", "x" * 300).split(";")
    keys = [f"k{at}" for at in range(len(recipes))]
    await spare.order(
        *chain(*[each.replace(" K ", f" k{at} ").split("&") for at, each in enumerate(f"{each} " for each in recipes)])
    )
    await spare.order(*[f"EXPIRE {key} 9999" for key in chance.sample(keys, 8)])
    questions = [
        f"{verb} {key}" for verb in ("TYPE", "OBJECT ENCODING", "TOUCH", "DUMP", "OBJECT ENCODING") for key in keys
    ]
    questions = ["TS.QUERYINDEX a=b", *questions]
    replies = await spare.order(*questions)
    await spare.order("HSETEX fading EX 30 FIELDS 1 a 1")
    await inspect(spare)
    limit = chance.choice([0, 128])
    await start_cold(spare, **{f"{name}_max_listpack_entries": limit for name in ("hash", "set", "zset")})
    await spare.expect(*zip(questions, replies, strict=True))
    await spare.expect(("ZADD new 1 a", 1), ("OBJECT ENCODING new", b"listpack" if limit else b"skiplist"))
    await rest(spare, 31)
    await spare.until(lambda: not table_of(spare).contains(b"fading"), "the fields of a cold hash never expire", 2)
    spare.remember()
    for name in chance.sample(["redis-8", "valkey-9"], 2):
        await spare.order(f"CONFIG SET rdb-format {name}")
        await spare.rewrite()
        backing = spare.store().backings[0]
        version = backing.stand_in(backing.address_of(table_of(spare), keys[-1].encode())).version
        spare.require((version == 80) == (name == "valkey-9"), f"with {name} a segment has the version {version}")
    await spare.order(f"CONFIG SET rdb-format {chance.choice(['auto', 'redis-8'])}")
    await start_from_snapshot(spare)
    spare.compare()


async def wait_for_values(spare) -> None:
    """Only a command that needs a value reads it, once, and a slow disk delays nobody else."""
    keys, disk = await start_filled(spare, 60), spare.disk
    await spare.order(_hash(spare, "large", 70_000))
    await start_cold(spare)
    unread = (
        "TYPE k0; TTL k0; EXISTS k0 large; DEL k1; SET k2 x; MEMORY USAGE k0; EXPIRE k3 99; PERSIST k3; PEXPIRE k4 1"
    )
    steps = [(unread, 0), ("GET k4", 0), ("GET k5; GET k5", 1), ("MGET k6 none k5 k7", 2), ("HLEN large", 71)]
    steps += [("MULTI; GET k8; TYPE k0; APPEND k9 x; EXEC", 2), ("EVAL redis.call('GET',KEYS[1]) 1 k10", 1)]
    for commands, kilobytes in steps:
        disk.cached_share = spare.chance.choice([0, 0, 1])
        await spare.world.sleep(0.002)
        with measured(spare) as costs:
            await spare.order(*commands.split(";"))
        found = round(costs["read_bytes"] / 1000), costs["disk_delayed_reads"], costs["blocking_reads"]
        due = kilobytes, kilobytes and not disk.cached_share, 0
        spare.require(found == due, f"{commands} has {found} for kB, waits and blocking reads, not {due}")
    disk.cached_share = 0
    with measured(spare) as costs:
        await spare.order("BGSAVE")
        await spare.settle()
        await spare.rewrite()
    spare.bound("blocking reads of a snapshot and a merge", costs["blocking_reads"], 0, 0)
    spare.require(cold_among(spare, keys[11:]) == keys[11:], "a snapshot or a merge loads values")
    disk.shows_cache, spare.machine.step_s = False, 2e-5  # only the time of a read tells
    for disk.delay_s, chosen, due in [(1e-5, keys[20:30], 10), (0.01, keys[30:40], 2)]:
        with measured(spare) as costs:
            await spare.order(*[["GET", key] for key in chosen])
        spare.bound(f"blocking reads of {disk.delay_s} s", costs["blocking_reads"], due, due)


async def bound_memory(spare) -> None:
    """hot-memory holds after each turn, for readers, writers and scripts, and most of it is used."""
    keys, sizes = await start_filled(spare, 150, hot_memory=60_000), []
    script = "for n = 0, 149 do redis.call('SET', 'k' .. n, ARGV[1]) end"
    loads = [[["GET", key] for key in keys], [writes(spare, [key]) for key in keys], [["EVAL", script, 0, bytes(1000)]]]
    spare.disk.cached_share = 1
    spare.machine.on_turn.append(
        lambda: sizes.append(table_of(spare).contents_memory() - table_of(spare).cold_memory())
    )
    for commands in spare.chance.sample(loads, 3):
        with measured(spare) as costs:
            await spare.order(*commands)
        await rest(spare)
        spare.bound(f"the most values in memory for {commands[0][0]}", max(sizes), 30_000, 64_000)
        spare.bound(f"its checkpoints {commands[0][0]}", costs["aof_checkpoints"], 0, 13)
        spare.bound("hot_bytes over the values", number(spare, "hot_bytes") / resident_bytes(spare), 1, 1.4)
    await spare.order(*[["GET", key] for key in keys[:60]])
    spare.bound("values in memory after reads", resident_bytes(spare), 45_000, 60_000)
    await spare.order(writes(spare, keys[:8], 18_000))
    await spare.checkpoint()
    await rest(spare)
    sizes.clear()
    await spare.order(*[["GET", key] for key in keys[:8] * 2], *[["GET", key] for key in keys[8:60]])
    spare.bound("values in memory while larger ones enter", max(sizes), 45_000, 60_000)
    await spare.order("CONFIG SET hot-memory 10000")
    await rest(spare)
    spare.bound("values in memory under a lower limit", resident_bytes(spare), 0, 10_000)
    await spare.order("CONFIG SET hot-memory 1mb maxmemory-policy allkeys-lru", writes(spare, keys, 4000))
    await spare.order(f"CONFIG SET maxmemory {(limit := number(spare, 'used_memory') - 200_000)}")
    await rest(spare)
    await spare.expect(("SET late x", OK), ("DBSIZE", 151))  # values leave memory before keys are evicted
    spare.bound("used_memory beside maxmemory", number(spare, "used_memory") - limit, -50_000, 5000)
    spare.machine.on_turn.clear()
    await inspect(spare)


async def pin_large_values(spare) -> None:
    """A large value in use stays beyond hot-memory, and longer if it returns.  INFO says so."""
    await start_empty(spare)
    await spare.order(*[_hash(spare, key, 30_000) for key in "abcdef"], writes(spare, small := some_keys(5)))
    await start_cold(spare, hot_memory=20_000)
    steps = [("a", 3, "a"), ("a", 3, "a"), ("", 3, ""), ("a", 50, "a"), ("a", 50, "a"), ("", 20, "")]
    steps += [("bcdef", 6, ""), ("bcdef", 6, "bcde"), ("c", 56, "c"), ("", 700, ""), ("c", 6, ""), ("c", 6, "c")]
    for used, idle_s, due in steps:
        await spare.order(*[f"HLEN {key}" for key in used], ["MGET", *small])
        await rest(spare)
        await rest(spare, idle_s)
        found = "".join(key for key in "abcdef" if not cold_among(spare, [key.encode()]))
        spare.require(found == due, f"{idle_s} s after a use of {used!r} it has {found!r} in memory, not {due!r}")
        spare.require((number(spare, "hot_excess_bytes") > 0) == bool(due), f"hot_excess_bytes is wrong for {due!r}")
        spare.require(spare.has_problem("large_values") or not due, "it does not list large values")
    spare.require(not cold_among(spare, small), "a large value takes all room from the small ones")
    with measured(spare) as costs:
        await spare.order(*["HINCRBY c n 1"] * 20)
        await rest(spare)
    spare.bound("checkpoints for small changes of a large value", costs["aof_checkpoints"], 0, 0)
    await spare.order("DEL c", writes(spare, some_keys(40)))
    await inspect(spare)
    spare.bound("values in memory after its deletion", resident_bytes(spare), 0, 20_000)


async def bound_patches(spare) -> None:
    """A value is written again when its patches have half its size, or when it has lost half of it."""
    await start_empty(spare)
    members = [spare.chance.randbytes(500) for _ in range(40)]
    for _ in range(2):
        await spare.order(
            "DEL h a b", _hash(spare, "h", 20_000), ["SADD", "a", *members[1:]], ["SADD", "b", *members[:-1]]
        )
        await spare.checkpoint()
    await spare.order(
        ["SMOVE", "a", "b", members[-1]], "MULTI", "HINCRBYFLOAT h n 0.5", "SPOP a", "SET other x", "EXEC"
    )
    with measured(spare) as costs:
        await spare.checkpoint()
    spare.bound("bytes of segments for three patches", costs["disk_written_bytes"], 1500, 4000)
    await crash(spare)
    await spare.order("DEL a b")
    await spare.rewrite()
    sizes = []
    for _ in range(8):
        await spare.order(_hash(spare, "h", 2500))
        await spare.checkpoint()
        sizes.append(number(spare, "disk_data_bytes"))
    spare.bound("a value with its patches", max(sizes), 27_000, 34_000)
    await spare.order(["HDEL", "h", *range(36)])
    await inspect(spare)
    spare.bound("a value that has shrunk", number(spare, "disk_data_bytes"), 2000, 3000)
    await spare.order("HSET h n 1")
    await start_cold(spare)
    spare.remember()
    await start_from_snapshot(spare)
    spare.compare()


async def compress_values(spare) -> None:
    """A string counts with its compressed size, also after many that cannot be compressed."""
    await start_empty(spare, rdbcompression="yes")
    for count, size, noise in [(40, 1000, 0), (2, 100_000, 40)]:
        await spare.order("FLUSHALL", writes(spare, some_keys(noise + 1), 300))
        await spare.order(*[["SET", at, bytes(size)] for at in range(count)])
        await spare.checkpoint()
        spare.bound("compressed bytes", (number(spare, "disk_data_bytes") - 400 * noise) / (count * size), 0, 0.2)
    await spare.order("FLUSHALL", "CONFIG SET rdbcompression no maxdisk 50000", ["SET", "k", bytes(9000)])
    await spare.expect((["SET", "k", bytes(60_000)], Error(b"OOM")))
    await inspect(spare)
    spare.bound("bytes without compression", number(spare, "disk_data_bytes"), 9000, 9300)


async def keep_uses(spare) -> None:
    """Idle times and counters survive a crash after a checkpoint, any number of stops, and a snapshot."""
    policy, question, slack = spare.chance.choice([("lru", "IDLETIME", 3), ("lfu", "FREQ", 0)])
    await start_empty(spare, maxmemory_policy=f"allkeys-{policy}", lfu_log_factor=0, lfu_decay_time=1)
    spare.machine.clock_error_s -= spare.machine.engine.keyspace.now_ms / 1000 % 60 - 61  # counters decay by the minute
    await spare.order(writes(spare, ["a", "b", "c"]), _hash(spare, "h", 70_000), "TOUCH a a a b h h")
    await spare.checkpoint()
    await rest(spare, 120)
    await spare.order("EXPIRE b 9999")
    await spare.checkpoint()
    questions, path = [f"OBJECT {question} {key}" for key in "abch"], spare.manifest().with_suffix(".uses")
    # Only the file of uses has the reads since a key was written, and a snapshot copies the record of its value.
    for step, forgotten in [("crash", ""), ("stop", ""), ("damage", "c"), ("stop", ""), ("snapshot", "bc")]:
        await spare.order(*["GET c"] * 3 * (step == "stop"), "PING")
        await rest(spare, 60)
        before = await spare.order(*questions)
        if step == "snapshot":
            await start_from_snapshot(spare, **IN_MEMORY)
        else:
            spare.kill() if step == "crash" else await spare.stop()
            if step == "damage":
                spare.flip(path, 30)
            await spare.start()
        for key, old, new in zip("abch", before, await spare.order(*questions), strict=True):
            if key not in forgotten:
                spare.bound(f"the change of {question} by a {step}", new - old, -slack, slack)


REHEARSALS = [keep_kinds, wait_for_values, bound_memory, pin_large_values, bound_patches, compress_values, keep_uses]
