"""A server at its limits: what it refuses, and for whom it keeps its reserve (docs/disk.rst)."""

from uuid import UUID

from simulation.spare import OK
from simulation.visitor import ANY
from simulation.wire import Error, fields_of

OOM = Error(b"OOM")
#: So much that the jobs of a rehearsal move the data by far less than an eighth of the reserve.
BALLAST_BYTES = 600_000
#: Notes that it is alive before it knows what to do, and keeps its jobs in a hash.
BROKER = """redis.call('ZADD', 'alive', 1, 'client')
if ARGV[1] == 'put' then redis.call('HSET', 'texts', ARGV[2], 'text') return redis.call('RPUSH', 'jobs', ARGV[2]) end
redis.call('HDEL', 'texts', redis.call('LPOP', 'jobs')) return redis.call('SADD', 'taken', ARGV[1])"""
HOARDER = "redis.call('LPOP', 'jobs') return redis.call('SET', ARGV[1], ARGV[2])"
#: Begins with a write that needs no room.
SNEAK = "redis.call('DEL', 'none') return redis.call('SET', ARGV[1], 'text')"


async def _start_empty(spare, **settings) -> None:
    plain = {"appendonly": "yes", "maxmemory_policy": "noeviction", "rdbcompression": "no", "hot_memory": 0}
    await spare.start(**plain | {"maxdisk": "100mb"} | settings)
    await spare.order("FLUSHALL")


async def _fill_to(spare, share: float) -> None:
    """Choose maxdisk so that the data takes this share of it."""
    await spare.rewrite()
    await spare.order(f"CONFIG SET maxdisk {int(int(spare.figure('disk_data_bytes')) / share)}")


async def _start_with_queues(spare, jobs: list) -> None:
    await _start_empty(spare)
    await spare.order(["SET", "ballast", bytes(BALLAST_BYTES)], ["RPUSH", "jobs", *jobs], "XADD log * f v")


async def keep_reserve(spare) -> None:
    """Nothing is refused below the limit, and only users with the rule write beyond it."""
    await _start_with_queues(spare, ["one", "two"])
    worker = await spare.connect("AUTH worker secret")
    writes = ["RPUSH jobs x", "XADD log * f v", "SET body x", ["EVAL", BROKER, 0, "put", "x"]]
    for share, of_others, of_worker in [(0.99, ANY, ANY), (1.01, OOM, ANY), (1.12, OOM, ANY), (1.13, OOM, OOM)]:
        await _fill_to(spare, share)
        await spare.expect(("LMOVE jobs active LEFT RIGHT", ANY), *[(each, of_others) for each in writes])
        await spare.expect(*[(each, of_worker) for each in writes], on=worker)
    await spare.until(lambda: spare.has_problem("data_limit"), "it does not list the limit")
    await _fill_to(spare, 0.5)
    await spare.until(lambda: not spare.has_problem("data_limit"), "it goes on listing the limit")


async def guess_workers(spare) -> None:
    """Without the rule: the likelier a connection belongs to a worker, the more of the reserve its jobs may use."""
    ids = [str(UUID(int=spare.chance.getrandbits(128))) for _ in range(12)]
    await _start_with_queues(spare, [f"id={each}" for each in ids[:8]])
    await spare.order("ACL SETUSER worker no-reserve")
    producer, worker = await spare.connect(), await spare.connect()
    await _fill_to(spare, 1.04)  # three eighths of the reserve are used
    await spare.expect(*[(f"RPUSH jobs from={ids[-1]}", OOM)] * 6, ("XADD log * f v", OOM), on=producer)
    await spare.expect(("RPUSH result x", 1), ("HSET results a b", 1), ("RPUSH jobs plain", OOM))
    await spare.expect(*[("LPOP jobs", ANY)] * 4, on=worker)
    await spare.expect(("RPUSH jobs plain", ANY), on=await spare.connect())
    await spare.expect(("RPUSH jobs plain", OOM), on=producer)
    await _fill_to(spare, 1.08)  # more than five
    await spare.expect(("RPUSH jobs plain", ANY), on=worker)
    await spare.expect((f"RPUSH jobs id={ids[-2]}", OOM))
    await spare.expect((f"RPUSH jobs id={ids[0]}", ANY))
    await spare.expect((f"RPUSH jobs id={ids[0]}", OOM))
    await _fill_to(spare, 1.11)
    await spare.expect(("RPUSH jobs plain", OOM), ("LMOVE jobs active LEFT RIGHT", ANY), ("SET done x", OK), on=worker)
    await spare.expect((["EVAL", BROKER, 0, "put", "n1"], ANY), (["EVAL", BROKER, 0, "put", "n2"], OOM), on=producer)
    await spare.expect((["EVAL", BROKER, 0, "take"], 1))


async def overdraw(spare) -> None:
    """A script that adds data after another write passes the limit once; that of a worker a little more often."""
    await _start_with_queues(spare, [f"j{number}" for number in range(40)])
    await _fill_to(spare, 1.2)
    await spare.expect((["EVAL", SNEAK, 0, "k1"], OK), (["EVAL", SNEAK, 0, "k2"], OOM), ("EXISTS k2", 0))
    worker = await spare.connect("AUTH worker secret")
    for number in range(20):  # it takes a job, but stores more than that has freed
        [reply] = await worker.ask([["EVAL", HOARDER, 0, f"k{number}", "9" * 3000]], (OOM,))
        if reply != OK:
            break
    spare.require(2 < number < 12, f"a script that only seems to consume runs {number} times beyond the limit")


async def refuse_unfit(spare) -> None:
    """A value that can never fit is refused, or else evicted before any other."""
    await _start_empty(spare, maxmemory_policy="allkeys-lru", hot_memory=20_000, rdbcompression="yes")
    await spare.order("MSET a 1 b 2 c 3", "CONFIG SET maxdisk 60000")
    noise = spare.chance.randbytes(40_000)
    other = spare.chance.randbytes(40_000)
    await spare.expect((["SET", "large", noise + other], OOM), (["RPUSH", "large", noise, other], OOM))
    await spare.expect((["SET", "zeros", bytes(80_000)], OK), (["SET", "large", noise], OK))
    await spare.order(["APPEND", "large", other])
    await spare.rewrite()
    await spare.expect(("SET d 4", OK), ("EXISTS large", 0), ("EXISTS a b c d zeros", 5))
    limit = int(spare.figure("used_memory", "memory")) + 200_000
    await spare.order(f"CONFIG SET maxdisk 0 maxmemory {limit}")
    await spare.expect((["SET", "large", bytes(limit + 1)], OOM), ("EXISTS a b c d", 4))
    await spare.expect((["SET", "large", bytes(limit // 2)], OK), (["APPEND", "large", bytes(limit * 2 // 3)], OOM))


async def run_out_of_disk(spare) -> None:
    """A full disk refuses writes and keeps their clients.  It is one problem, which ends when keys are deleted."""
    await _start_empty(spare, hot_memory=50_000, aof_history_seconds=0)
    await spare.rewrite()
    spare.disk.capacity, client, stored = spare.disk.used_bytes() + 4_000_000, await spare.connect(), []
    for number in range(200):
        [reply] = await client.ask([["SET", number, spare.chance.randbytes(40_000)]], (OOM,))
        if reply != OK:
            break
        stored.append(number)
    await spare.until(lambda: spare.has_problem("data_limit"), "it lists no full disk")
    await spare.expect((["EXISTS", len(stored)], 0), (["DEL", *stored[1:]], len(stored) - 1), on=client)
    await spare.until(lambda: not spare.has_problem("data_limit"), "it goes on listing a full disk")
    await spare.expect(("SET late x", OK), on=client)
    spare.remember()
    await spare.restart()


async def bound_events(spare) -> None:
    """The stream of events keeps the newest ones within a tenth of maxmemory, and says when it drops them."""
    await _start_empty(spare, stream_keyspace_events="A", stream_keyspace_events_maxlen=9999, maxdisk=0)
    limit = int(spare.figure("used_memory", "memory")) + 100_000
    await spare.order(f"CONFIG SET maxmemory {limit}")
    for part in range(3):
        await spare.order(*[["SET", "k" * 300, number] for number in range(limit // 5000)], f"SET last{part} x")
        size, [(_, newest)] = await spare.order("MEMORY USAGE __events__", "XREVRANGE __events__ + - COUNT 1")
        spare.require(size < limit // 9, f"the events take {size} of {limit} bytes")
        spare.require(fields_of(newest)[b"key"] == b"last%d" % part, f"the newest event is {newest}")
    spare.require(size > limit // 20, f"the events take only {size} of {limit} bytes")
    spare.remember()
    await spare.restart()
    await spare.order("SET __events__ word", "SET k x")
    spare.require(spare.has_problem("keyspace_events_dropped"), "it drops events without a word")
    await spare.expect(("GET __events__", b"word"), ("DEL __events__", 1), ("SET k y", OK), ("XLEN __events__", 1))
    spare.require(not spare.has_problem("keyspace_events_dropped"), "it goes on listing dropped events")


REHEARSALS = [keep_reserve, guess_workers, overdraw, refuse_unfit, run_out_of_disk, bound_events]
