"""Queues whose pages cannot be read.  A reply is right or an error, and the other items stay within reach."""

from collections.abc import Callable
from functools import partial
from pathlib import Path

from miniredis.keyspace.segments.key_list import offset_at, size_at
from miniredis.keyspace.segments.segment import LOCATION, slot_of
from miniredis.persistence.checks import check_aof
from miniredis.persistence.checks.segment_repair import LOST_ELEMENT
from simulation.spare import ERR, OK
from simulation.wire import Error

ITEMS = 120


async def _start_with_queues(spare) -> list[bytes] | None:
    """The items of the list and of the stream; None if this seed gives such short queues no pages."""
    await spare.start(appendonly="yes", hot_memory=4000, aof_checksum="yes", aof_history_seconds=0)
    items = [b"%d:%b" % (number, spare.chance.randbytes(150).hex().encode()) for number in range(ITEMS)]
    await spare.order("FLUSHALL", "CONFIG SET list-max-listpack-size 3 stream-node-max-entries 3")
    await spare.order(["RPUSH", "list", *items], *[["XADD", "log", at + 1, "f", each] for at, each in enumerate(items)])
    await spare.rewrite()
    spare.remember()
    await spare.stop()
    await spare.start()
    return items if spare.store().backings[0].paged.recorded(b"list") else None


def _damage(spare, key: bytes) -> tuple[range, Callable]:
    """Returns the indexes of the items in the damaged page, and a function that undoes the damage."""
    store = spare.store()
    stubs = store.backings[0].paged.recorded(key).stubs
    place = spare.chance.randrange(1, len(stubs) - 1)
    address = store.cache.addresses[stubs[place].extent().page.number]
    offset = offset_at(address, LOCATION) + spare.chance.randrange(size_at(address, LOCATION))
    flip = partial(spare.flip, Path(store.segments[slot_of(address)].file.path), offset)
    flip()
    first = sum(each.item_count() for each in stubs[:place])
    return range(first, first + stubs[place].item_count()), flip


async def _read_list(spare, items: list) -> None:
    """None stands for an item that must give an error."""
    steps = [(f"LINDEX list {at}", each or ERR) for at, each in enumerate(items)]
    await spare.expect(("LLEN list", len(items)), *steps, ("LRANGE list 0 -1", items if all(items) else ERR))


async def damage_list(spare) -> None:
    """LTRIM also cuts within a damaged page, so that a consumer can pass it."""
    if (items := await _start_with_queues(spare)) is None:
        return
    (lost, undo), whole = _damage(spare, b"list"), items
    items = [None if at in lost else each for at, each in enumerate(items)]
    await _read_list(spare, items)
    await spare.expect(("DUMP list", ERR), (f"LSET list {lost[0]} x", ERR), ("LREM list 0 x", ERR), ("SAVE", ERR))
    await spare.until(lambda: spare.has_problem("damaged_value"), "it does not list the damage", 1)
    cut = spare.chance.choice(lost)
    await spare.expect((f"LTRIM list {cut} -1", OK), ("LPOP list", ERR), ("LPUSH list new", ITEMS - cut + 1))
    await _read_list(spare, items := [b"new", *items[cut:]])
    if (luck := spare.chance.random()) < 0.3:  # a disk may give the right bytes again
        undo()
        [reply] = await spare.machine.call_all(["LRANGE list 1 -1"], (b"ERR",))
        spare.require(isinstance(reply, Error) or reply == whole[cut:], "a part of a page has other items")
    elif luck < 0.7:
        await spare.checkpoint()
        await spare.stop()
        await spare.start()
        await _read_list(spare, items)
    await spare.expect(("LPOP list", b"new"), (f"LTRIM list {lost.stop - cut} -1", OK))
    await _read_list(spare, items[lost.stop - cut + 1 :])
    await spare.rewrite()
    spare.remember()
    await spare.restart()


async def repair_pages(spare) -> None:
    """A repair loses only the items of the damaged pages, and a list keeps their places."""
    if (items := await _start_with_queues(spare)) is None:
        return
    (lost, _), (lost_entries, _) = _damage(spare, b"list"), _damage(spare, b"log")
    await spare.expect(("XRANGE log - +", ERR), ("XLEN log", ITEMS), (f"XDEL log {lost_entries[0] + 1}", ERR))
    spare.kill()
    lines: list[str] = []
    spare.require(check_aof.run(["--fix", str(spare.manifest())], lines.append) == 0, f"the repair fails: {lines}")
    await spare.start(**spare.chance.choice([{}, {"hot_memory": 0, "aof_checkpoints": "no"}]))
    await _read_list(spare, [LOST_ELEMENT if at in lost else each for at, each in enumerate(items)])
    entries = [[b"%d-0" % (at + 1), [b"f", each]] for at, each in enumerate(items) if at not in lost_entries]
    await spare.expect(("XRANGE log - +", entries), ("XLEN log", len(entries)))
    spare.require("has lost a part of its value" in spare.log(), "it does not name the stream")


async def fail_pages(spare) -> None:
    """A command that meets a failing disk changes nothing, and works when the disk does."""
    if (items := await _start_with_queues(spare)) is None:
        return
    await spare.stop()
    await spare.start(hot_memory="1mb")
    await spare.world.sleep(0.3)
    await spare.order("LRANGE list 0 24", "XLEN log")
    middle = spare.chance.randrange(ITEMS // 3, ITEMS // 2)
    commands = [f"LTRIM list {middle} {middle}", f"LSET list {middle} x", "LREM list 0 x", f"LPOP list {middle}"]
    commands += ["LRANGE list 0 -1", "DUMP list", "DUMP log", f"XDEL log {middle}", "SORT list ALPHA"]
    spare.disk.failing = {"read": 1}
    replies = await spare.machine.call_all(commands[1:], (b"ERR",))
    await spare.expect(("LRANGE list 0 24", items[:25]), ("LLEN list", ITEMS), ("XLEN log", ITEMS))  # without a read
    spare.disk.heal()
    spare.require(all(isinstance(each, Error) for each in replies), f"a failing disk gives {replies}")
    spare.compare()
    await spare.expect((commands[0], OK), ("LRANGE list 0 -1", [items[middle]]))


async def keep_pending_entries(spare) -> None:
    """A long pending list survives a restart and a new name, and a failing disk."""
    if await _start_with_queues(spare) is None:
        return
    await spare.order("XGROUP CREATE log g 0", "XREADGROUP GROUP g one COUNT 30 STREAMS log >", "RENAME list other")
    await spare.order("XREADGROUP GROUP g two STREAMS log >", "COPY other list", "RENAME log moved")
    await spare.rewrite()
    spare.remember()
    await spare.stop()
    await spare.start()
    spare.disk.failing = {"read": 1}
    [reply] = await spare.machine.call_all(["LRANGE other 0 -1"], (b"ERR",))
    spare.require(isinstance(reply, Error) and b"'other'" in reply, f"a failing disk gives {reply!r:.200}")
    await spare.machine.call_all(["XPENDING moved g"], (b"ERR",))
    spare.disk.heal()
    await spare.expect(("XPENDING moved g", [ITEMS, b"1-0", b"120-0", [[b"one", b"30"], [b"two", b"90"]]]))
    spare.compare()


async def change_pending_pages(spare) -> None:
    """Pending entries are loaded into pages, and change there.  A failing disk stops an XACK as a whole."""
    if await _start_with_queues(spare) is None:
        return
    reads = [f"XREADGROUP GROUP g {name} COUNT 5 STREAMS log >" for name in ("one", "two") * (ITEMS // 10)]
    await spare.order("XGROUP CREATE log g 0", *reads)
    spare.remember()
    await spare.order("DEBUG RELOAD")
    spare.compare()
    await spare.rewrite()
    acknowledge = ["XACK", "log", "g", *spare.chance.sample(range(1, ITEMS + 1), ITEMS // 2)]
    await spare.order("XPENDING log g - + 9")
    spare.disk.failing = {"read": 1}
    [reply] = await spare.machine.call_all([acknowledge], (b"ERR",))
    spare.disk.heal()
    await spare.expect((acknowledge, ITEMS // 2 if isinstance(reply, Error) else 0))
    await spare.order("XAUTOCLAIM log g two 0 50 COUNT 9", "XGROUP DELCONSUMER log g one")
    spare.remember()
    await spare.rewrite()
    await spare.restart()


REHEARSALS = [damage_list, repair_pages, fail_pages, keep_pending_entries, change_pending_pages]
