"""Lists and streams whose pages have many blocks: their replies, and what they read, write and keep in memory."""

import re

from miniredis.datatypes.streams import pending_pages
from miniredis.persistence.checks import check_aof
from simulation.books import wrong_total
from simulation.rehearsals.folders import (
    IN_MEMORY,
    PAGE_BYTES,
    UNLIMITED,
    damage,
    inspect,
    measured,
    number,
    resident_bytes,
    rest,
    segment_bytes,
    start_cold,
    start_empty,
    start_from_snapshot,
    table_of,
)
from simulation.spare import ERR, OK, Spare, spare_machine
from simulation.wire import Error

ITEMS, ITEM_BYTES = 300, 200
SIZE = ITEMS * ITEM_BYTES
#: `N` is a place in the queue, `FEW` a small count, and `ITEM` an item that the list may have several times.
EDITS = """LPUSH k ITEM ITEM; RPUSH k ITEM ITEM; LPOP k FEW; RPOP k FEW; LPOP k; RPOP k; LSET k N ITEM; LSET k -N ITEM
    LINSERT k BEFORE ITEM ITEM; LINSERT k AFTER ITEM ITEM; LREM k 1 ITEM; LREM k -1 ITEM; LREM k -2 ITEM; LREM k 2 ITEM
    LTRIM k FEW -1; LTRIM k 0 -FEW; LTRIM k 1 -2; LMOVE k k LEFT RIGHT; LINDEX k N; LRANGE k N -N; COPY k copy REPLACE
    LPOS k ITEM RANK -FEW COUNT 2; LPOS k ITEM COUNT FEW; RPOP copy FEW; XADD s 1-* f ITEM; XDEL s 1-N 1-N
    XTRIM s MINID 1-FEW; XRANGE s 1-N + COUNT FEW; XREVRANGE s 1-N - COUNT FEW; XACK s g 1-N 1-N; XPENDING s g
    XREADGROUP GROUP g one COUNT FEW STREAMS s >; XCLAIM s g two 0 1-N; XREADGROUP GROUP g one COUNT 2 STREAMS s 1-N"""
#: `RUN` stands for many IDs in a row, and `PAST` is a whole number of hours ago.
DELIVERIES = """XACK s g RUN; XACK s g RUN; XACK s g 1-N 1-0 1-299; XNACK s g FAIL IDS 1 1-N; XACKDEL s g IDS 2 1-N 1-N
    XCLAIM s g WHO 0 RUN TIME PAST FORCE JUSTID; XCLAIM s g WHO 0 RUN TIME PAST FORCE JUSTID; XGROUP DELCONSUMER s g c
    XCLAIM s g WHO 0 1-N TIME PAST; XAUTOCLAIM s g WHO 9000000 1-N COUNT FEW JUSTID; XPENDING s g 1-N + FEW
    XPENDING s g - 1-N 999 WHO; XPENDING s g IDLE 9000000 1-N + 99; XPENDING s g IDLE 9000000 - + FEW WHO; XPENDING s g
    XREADGROUP GROUP g WHO COUNT FEW CLAIM 9000000 STREAMS s >; XREADGROUP GROUP g WHO COUNT FEW STREAMS s 1-N
    XTRIM s MINID 1-N ACKED; XTRIM s MINID 1-FEW DELREF"""
HOUR_MS = 3_600_000


def _items(spare, count: int = ITEMS, size: int = ITEM_BYTES) -> list[bytes]:
    return [spare.chance.randbytes(size) for _ in range(count)]


def _stream(items: list[bytes]) -> list:
    script = "for _, item in ipairs(ARGV) do redis.call('XADD', 's', '1-*', 'f', item) end"
    return [["EVAL", script, 0, *items], "XGROUP CREATE s g 0"]


def _stubs(spare, key: bytes = b"k") -> list:
    return spare.store().backings[0].paged.recorded(key).stubs


def _drawn(chance, table: str, count: int, **makers):
    """Commands of a table.  Each maker returns the words for the word with its name."""
    for line in chance.choices(table.replace("\n", ";").split(";"), k=count):
        text = re.sub(r"\bN\b", lambda _: str(chance.randrange(250)), line)
        text = re.sub("FEW", lambda _: str(chance.choice([1, 2, 3, 4, 9, 25])), text)
        yield [each for word in text.split() for each in (makers[word]() if word in makers else [word])]


async def _start_with_twin(spare) -> Spare:
    """Returns a further server, which has no pages."""
    await start_empty(spare)
    await start_empty(twin := Spare(spare_machine(spare.site), spare.purpose), **IN_MEMORY, appendonly="no", hz=1)
    return twin


def _in_hours(reply):
    """The two servers run a command at different times, so idle times count in whole hours."""
    if isinstance(reply, list) and len(reply) == 4 and isinstance(reply[2], int):
        return [*reply[:2], reply[2] // HOUR_MS if reply[2] < 999 * HOUR_MS else "released", reply[3]]
    return [*map(_in_hours, reply)] if isinstance(reply, list) else reply


async def deliver_again(spare) -> None:
    """Pending entries in pages give the replies of a server without pages.  A search skips the pages that it can."""
    chance, twin = spare.chance, await _start_with_twin(spare)
    now_ms = spare.machine.engine.keyspace.now_ms
    makers = {
        "RUN": lambda: [f"1-{at}" for at in range(300)][chance.randrange(290) :][: chance.choice([3, 14, 35])],
        "WHO": lambda: [chance.choice("abc")],
        "PAST": lambda: [now_ms - chance.randrange(1, 6) * HOUR_MS],
    }
    first = [*_stream(_items(spare)), *[f"XREADGROUP GROUP g {each} COUNT 50 STREAMS s >" for each in "abcaba"]]
    for commands in [first, *[list(_drawn(chance, DELIVERIES, 6, **makers)) for _ in range(12)]]:
        for command, one, other in zip(
            commands, await spare.order(*commands), await twin.order(*commands), strict=True
        ):
            spare.require(_in_hours(one) == _in_hours(other), f"{command!s:.99} gives {one!s:.200}, not {other!s:.200}")
        await spare.checkpoint()
        spare.require(not (wrong := wrong_total(spare.machine)), wrong)
        group, rows = table_of(spare).resident(b"s").groups[b"g"], pending_pages.PAGE_ROWS
        spare.bound(
            "pending entries in memory", (group.hot().size() - len(group.released)) / rows, 0, 0.25 if group.cold else 1
        )
        for each in group.cold.ranges if group.cold else ():
            spare.bound("the rows of a page", each.stub.stored.count, 1, min(rows, 4 * each.count - 1))
    await spare.order(f"XCLAIM s g new 0 {' '.join(f'1-{at}' for at in range(270, 290))} TIME 1 FORCE JUSTID")
    spare.remember()
    await start_cold(spare)
    await spare.order("XLEN s")
    with measured(spare) as costs:
        await spare.order(
            "XPENDING s g - + 99 new", f"XPENDING s g IDLE {9 * HOUR_MS} - + 99", "XPENDING s g 1-275 1-280 99"
        )
    spare.bound("the pages read for one consumer", costs["cold_hits"], 0, 4)
    await start_from_snapshot(spare)
    spare.compare()
    twin.discard()


async def edit_queues(spare) -> None:
    """Each reply equals that of a server without pages, and a change brings only a few blocks into memory."""
    chance, twin = spare.chance, await _start_with_twin(spare)
    items = _items(spare, 20, 100) + _items(spare, 3, 600)

    async def run(*commands) -> None:
        await spare.expect(*zip(commands, await twin.machine.call_all(list(commands), (b"ERR",)), strict=True))

    await run("DEBUG QUICKLIST-PACKED-THRESHOLD 500", ["RPUSH", "k", *chance.choices(items, k=600)])
    await run(*_stream(_items(spare)), "XREADGROUP GROUP g one COUNT 150 STREAMS s >")
    for turn, edit in enumerate(_drawn(chance, EDITS, 90, ITEM=lambda: [chance.choice(items)])):
        if turn % 4 == 0:
            await spare.checkpoint()
        before = sum(part.extent() is None for part in table_of(spare).resident(b"k").parts())
        await run(edit)
        thawed = sum(part.extent() is None for part in table_of(spare).resident(b"k").parts()) - before
        spare.bound("the blocks that a command brings into memory", thawed, -before, 7)
        spare.require(not (wrong := wrong_total(spare.machine)), wrong)
    await inspect(spare)
    await start_cold(spare)
    await run("LRANGE k 0 -1", "LRANGE copy 0 -1", "XRANGE s - +", "XPENDING s g")
    await inspect(spare)
    for ending in ("LTRIM last -1 -1", "LPOP last 399", "LREM last 0 " + "x" * 200):  # one block is a listpack again
        await run("DEL last", ["RPUSH", "last", *["x" * 200] * 399, "end"])
        await spare.checkpoint()
        await run(ending, "OBJECT ENCODING last")
    twin.discard()


async def consume_queues(spare) -> None:
    """A consumer never stops the reactor, and seldom waits itself.  Each page is read once."""
    await start_empty(spare)
    await spare.order(["RPUSH", "k", *_items(spare, 400)], *_stream(_items(spare, 400)))
    spare.disk.cached_share = 0
    ways = ["LPOP c 7", "RPOP c 7", "LRANGE c {0} {1}", "XREADGROUP GROUP g one COUNT 7 NOACK STREAMS c >"]
    for way in spare.chance.sample([*ways, "LPOP c;LPOP c", "RPOP c;RPOP c", "LTRIM c 7 -1", "LTRIM c 0 -8"], 3):
        await spare.order(f"COPY {'s' if way[0] == 'X' else 'k'} c REPLACE")
        await start_cold(spare)
        client, step = await spare.connect(), 2 if ";" in way else 7
        for first, end in [(0, 42), (42, 168)]:  # the first part sets the reads going
            with measured(spare) as costs:
                for at in range(first, end, step):
                    await client.ask(way.format(at, at + step - 1).split(";"))
                    await spare.world.sleep(0.01)
        spare.bound(f"waits for the disk in {way}", costs["blocking_reads"] + costs["disk_delayed_reads"], 0, 0)
        spare.bound(f"bytes read for {way}", costs["read_bytes"] / (126 * ITEM_BYTES), 0.7, 1.5)
        if "POP" in way or "TRIM" in way:
            spare.bound("the room that pops free", -costs["disk_data_bytes"] / (126 * ITEM_BYTES), 0.9, 1.2)
        spare.bound(f"pages that wait for {way}", len(spare.store().cache._reads), 1, 3)


async def cache_pages(spare) -> None:
    """The pages that were used last stay within hot-memory.  A pass over a whole value leaves them there."""
    await start_empty(spare)
    await spare.order(["RPUSH", "k", *_items(spare, 900)])
    await start_cold(spare, hot_memory=60_000)
    spare.disk.cached_share = share = spare.chance.choice([0, 1])
    used, sizes = number(spare, "used_memory"), []
    await spare.order("LLEN k")
    with measured(spare) as costs:
        for at in range(100, 900, 40):
            await spare.order("LINDEX k 50", f"LINDEX k {at}")
    spare.bound("the pages read for 21 places", costs["cold_hits"], 21, 21)
    spare.bound("their bytes", costs["read_bytes"] / PAGE_BYTES, 17, 26)
    spare.bound("the bytes in INFO", costs["disk_read_bytes"] - costs["read_bytes"], 0, 0)
    spare.bound("waits for them", costs["disk_delayed_reads"], *[0 if share else 21] * 2)
    spare.bound("reads that stop the reactor", costs["blocking_reads"], 0, 0)
    await rest(spare)
    spare.bound("the cache in used_memory", (number(spare, "used_memory") - used) / resident_bytes(spare), 1, 2)
    await spare.order("DUMP k", "SAVE")
    with measured(spare) as costs:
        await spare.order("LINDEX k 50", *[f"LINDEX k {at}" for at in range(700, 900, 40)])
    spare.bound("bytes read again", costs["read_bytes"], 0, 0)
    spare.count_turns(lambda: sizes.append(resident_bytes(spare)))
    await spare.order("LPOS k none", *[f"LRANGE k {at} {at + 25}" for at in range(0, 900, 100)])
    spare.bound("pages in memory", max(sizes), 30_000, 60_000)
    for limit in (60_000, 20_000, 2000):
        await spare.order(f"CONFIG SET hot-memory {limit}")
        await rest(spare)
        spare.bound("pages in memory at rest", resident_bytes(spare), 0, limit)
        spare.bound(
            "unused reads",
            sum(each.size for each in spare.store().cache._reads.values()),
            0,
            max(limit * 0.6, 19_000) * (limit > 2000),
        )


async def grow_slowly(spare) -> None:
    """A checkpoint after each push makes neither many small pages nor large writes, and never waits for a read."""
    await start_empty(spare)
    await spare.order(["RPUSH", "k", *_items(spare, 360)])
    await spare.checkpoint()
    counts = [each.item_count() for each in _stubs(spare)]
    spare.require(counts[0] == counts[-1] == 3, f"the ends of a list share pages: {counts}")
    spare.bound("the pages of a new list", len(counts) * PAGE_BYTES / (360 * ITEM_BYTES), 1, 1.3)
    for verb, share in [("LPUSH", 1), ("RPUSH", 1), (spare.chance.choice(["LPUSH", "RPUSH"]), 0)]:
        spare.disk.cached_share, before, written = share, len(_stubs(spare)), 0
        with measured(spare) as costs:
            for _ in range(20 if share else 4):
                last = spare.store().cache.last_number
                await spare.order([verb, "k", *_items(spare, 3, 30)])
                await spare.checkpoint()
                written += sum(each.extent().size for each in _stubs(spare) if each.extent().page.number > last)
        spare.bound(f"new pages for {verb} {share}", len(_stubs(spare)) - before, 1, 5)
        spare.bound(f"bytes of pages for {verb} {share}", written, 0, 12_000)
        spare.bound("reads that stop the reactor", costs["blocking_reads"], 0, 0)
    await spare.order(*[["LSET", "k", at, "x"] for at in range(100, 300, 3)], "LPOP k")
    for verb in ("LPUSH", "RPUSH"):  # a block on disk takes further items
        await spare.order("RPOP k")
        await spare.checkpoint()
        blocks = table_of(spare).resident(b"k").block_count()
        await spare.order(f"{verb} k x")
        spare.bound("new blocks beside one with room", table_of(spare).resident(b"k").block_count() - blocks, 0, 0)
    await inspect(spare)


async def forget_acknowledgements(spare) -> None:
    """A long pending list leaves memory.  An XACK waits for one page, and its checkpoint writes none of them."""
    await start_empty(spare)
    await spare.order(*_stream(_items(spare, 1200, 10)), "XREADGROUP GROUP g one STREAMS s >")
    await spare.checkpoint()
    spare.bound("the memory of a pending entry", resident_bytes(spare) / 1200, 0, 25)
    spare.require(b"pending-pages" in spare.manifest().read_bytes(), "an older release would misread the folder")
    await spare.chance.choice([start_cold, start_from_snapshot])(spare)
    await start_cold(spare)
    await spare.expect(("XPENDING s g", [1200, b"1-0", b"1-1199", [[b"one", b"1200"]]]))
    spare.disk.cached_share, last = 0, spare.store().cache.last_number
    with measured(spare) as costs:
        await spare.expect(*[(f"XACK s g 1-{at}", 1) for at in (100, 500, 900)])
    spare.bound("waits for pending entries", costs["disk_delayed_reads"], 3, 3)
    spare.bound("reads of them that stop the reactor", costs["blocking_reads"], 0, 0)
    spare.remember()
    await spare.order("XRANGE s 1-101 1-101", "XRANGE s 1-700 1-700")
    spare.disk.failing = {"read": 1}  # the page of the first ID is in memory, and that of the second is not
    for command in (
        "XACK s g",
        "XCLAIM s g two 0",
        "XNACK s g FAIL IDS 2",
        "XACKDEL s g IDS 2",
        "XDELEX s DELREF IDS 2",
    ):
        await spare.expect((f"{command} 1-101 1-700", ERR))
    await spare.expect(("XGROUP DELCONSUMER s g one", ERR))
    spare.disk.heal()
    spare.compare()
    await inspect(spare)
    spare.bound("new pages for three XACKs", spare.store().cache.last_number - last, 2, 2)
    damage(spare, spare.store().cache.addresses[(lost := _stubs(spare, b"s")[-2].extent()).page.number])
    spare.kill()
    spare.require(check_aof.run(["--fix", str(spare.manifest())], lambda line: None) == 0, "the repair fails")
    await spare.start()
    left = 1197 - lost.count
    await spare.expect(("XPENDING s g", [left, b"1-0", b"1-1199", [[b"one", b"%d" % left]]]), ("XLEN s", 1200))


async def store_large_items(spare) -> None:
    """A push reads no large neighbour.  Pages are compressed where that pays."""
    await start_empty(spare, rdbcompression="yes")
    await spare.order(["RPUSH", "k", *_items(spare, 3, 70_000)], ["RPUSH", "zeros", *[bytes(900)] * 100])
    await start_cold(spare)
    spare.bound("the bytes of zeros on disk", segment_bytes(spare) - 210_000, 0, 15_000)
    with measured(spare) as costs:
        await spare.expect(("LPUSH k x", 4), ("RPUSH k x", 5), ("LLEN zeros", 100))
    spare.bound("bytes read for pushes", costs["read_bytes"], 0, 0)
    spare.bound("the memory of two lists on disk", resident_bytes(spare), 1000, 3000)
    await inspect(spare)


async def leave_pages(spare) -> None:
    """A server that keeps all in memory gets whole values, and none that were replaced."""
    await start_empty(spare)
    await spare.order(["RPUSH", "k", *_items(spare, 400)], *_stream(_items(spare)), "COPY k gone", "COPY s replaced")
    await spare.checkpoint()
    await spare.order("DEL gone", "SET replaced x", "LPOP k 30", "EXPIRE s 9999", "MOVE s 1", "SWAPDB 0 1")
    await inspect(spare)
    spare.remember()
    await spare.restart(**spare.chance.choice([IN_MEMORY, UNLIMITED]))
    await spare.order("CONFIG SET appendonly no")
    spare.disk.replace_with(None)
    spare.compare()
    spare.bound("the memory of whole queues", number(spare, "used_memory_dataset") / SIZE, 2.2, 4)
    spare.require(not spare.store().cache.addresses and not spare.store().is_used(), "it keeps pages without a log")


async def name_damage(spare) -> None:
    """An error names the lost items.  A trim on a failing disk loses none, and a repair drops what has no base."""
    await start_empty(spare)
    await spare.order(["RPUSH", "k", *(items := _items(spare, 400))], *_stream(items))
    await start_cold(spare)
    stubs, addresses = _stubs(spare), spare.store().cache.addresses
    place = spare.chance.randrange(2, len(stubs) - 2)
    first, end = (sum(each.item_count() for each in stubs[:at]) for at in (place, place + 1))
    spare.disk.failing = {"read": 1}
    replies = await spare.expect(("XLEN s", ERR), (f"LTRIM k {first + 1} -1", ERR), (f"LTRIM k 0 {first}", ERR))
    spare.require(all(each.endswith(b"Input/output error") for each in replies), f"it answers {replies}")
    await spare.until(lambda: spare.has_problem("failed_reads"), "it lists no failed reads", 1)
    spare.disk.heal()
    spare.bound("failed reads in INFO", number(spare, "cold_errors"), 3, 3)
    damage(spare, addresses[stubs[place].extent().page.number])
    damage(spare, addresses[spare.store().backings[0].paged.recorded(b"s").base.number])
    del stubs
    lost = Error(b"ERR the elements %d to %d of the key 'k'" % (first, end - 1))
    replies = await spare.expect((f"LINDEX k {first}", lost), ("DUMP k", lost), ("XLEN s", ERR))
    spare.require(all(each.endswith(b"its checksum is wrong") for each in replies), f"it answers {replies}")
    await spare.expect((f"LTRIM k {first + 2} -1", OK), ("LTRIM k 1 -1", OK))
    await spare.checkpoint()
    spare.kill()
    spare.require(check_aof.run(["--fix", str(spare.manifest())], lambda line: None) == 0, "the repair fails")
    await spare.start(**spare.chance.choice([IN_MEMORY, {}]))
    await spare.expect(("LRANGE k 0 -1", [b"miniredis:lost"] * (end - first - 3) + items[end:]), ("EXISTS s", 0))


REHEARSALS = [edit_queues, consume_queues, cache_pages, grow_slowly, store_large_items, leave_pages, name_damage]
REHEARSALS += [deliver_again, forget_acknowledgements]
