"""What a server keeps after its clients, keys and indexes have gone.  Other names each time let any leftover grow."""

import gc
from collections import Counter, deque
from types import FunctionType, ModuleType

from simulation.rehearsals.clients import start_empty
from simulation.spare import OK

CONTAINERS = list, dict, set, deque
#: These keep a bounded history by design.
HISTORIES = ("miniredis.dispatch.stats.", "miniredis.dispatch.acl.acl_log", "miniredis.dispatch.problems")
#: The names in one cycle, and the growth that caches and spare objects may show.
NAMES, SLACK = 6, 4


def _items_by_owner(engine) -> Counter:
    """For each class of the server: the items of the containers that its objects hold."""
    items, seen, waiting = Counter(), {id(engine)}, [(engine, "")]
    while waiting:
        holder, owner = waiting.pop()
        if isinstance(holder, CONTAINERS):
            items[owner] += len(holder)
        elif not isinstance(holder, tuple):
            owner = type(holder).__qualname__
            holder = getattr(holder, "__dict__", holder)
        for part in gc.get_referents(holder):
            module = type(part).__module__
            is_own = module.startswith("miniredis.") and not module.startswith(HISTORIES)
            is_followed = is_own or isinstance(part, (*CONTAINERS, tuple))
            if is_followed and id(part) not in seen and not isinstance(part, (type, FunctionType, ModuleType)):
                seen.add(id(part))
                waiting.append((part, owner))
    return items


async def _use_names(spare, names: list[str]) -> None:
    chance, users = spare.world.chance("leftovers"), []
    for name in names:
        await spare.order(
            f"FT.CREATE {name} PREFIX 1 {name} SCHEMA t TEXT",
            f"FT.ALIASADD {name}a {name}",
            f"HSETEX {name} EX 99 FIELDS 1 t {name}",
            f"PEXPIRE {name} 99000",
            f"FT.AGGREGATE {name} * WITHCURSOR COUNT 1",
            f"ACL SETUSER {name} on nopass ~* &* +@all",
        )
        user = await spare.connect("HELLO 3", f"AUTH {name} x", f"CLIENT SETNAME {name}")
        ways = [f"SUBSCRIBE {name}", f"PSUBSCRIBE {name}*", f"SSUBSCRIBE {name}", f"WATCH {name} {name}w"]
        ways += [f"BLPOP {name}l 0.01", f"XREAD BLOCK 10 STREAMS {name}s $", f"HIMPORT PREPARE {name} a"]
        tracking = [f"CLIENT TRACKING on {chance.choice(['', f'BCAST PREFIX {name}'])}", f"HGETALL {name}"]
        await user.ask([*ways, *tracking, "MULTI", f"GET {name}", *chance.choice([["DISCARD"], ["EXEC"], []])])
        users.append(user)
    for name, user in zip(names, users, strict=True):
        await spare.order(f"DEL {name}", f"FT.DROPINDEX {name}")
        user.close() if chance.random() < 0.5 else await user.ask(["RESET", "QUIT"], (b"LOST",))
    await spare.world.sleep(0.1)
    await spare.order(["ACL", "DELUSER", *names])
    await spare.checkpoint()
    await spare.world.sleep(0.3)


async def leave_nothing(spare) -> None:
    await spare.start(appendonly="yes", aof_history_seconds=0, tracking_table_max_keys=1000)
    await spare.order("FLUSHALL")
    counts, sizes = [], []
    for cycle in range(3):
        await _use_names(spare, [f"n{cycle}{number}" for number in range(NAMES)])
        counts.append(_items_by_owner(spare.machine.engine) if cycle else Counter())
        sizes.append(spare.machine.engine.memory.counted())
    grown = {owner: count for owner, count in (counts[2] - counts[1]).items() if count > SLACK}
    spare.require(not grown, f"these keep more and more: {grown}")
    spare.require(abs(sizes[2] - sizes[1]) < 40 * NAMES, f"the same cycle leaves {sizes} bytes")


async def give_memory_back(spare) -> None:
    """A client counts as much as before when it has undone what made it grow."""
    await start_empty(spare)
    client, name = await spare.connect("HELLO 3"), "n" * 900
    undone = [(f"{kind}SUBSCRIBE {name}", f"{kind}UNSUBSCRIBE {name}") for kind in ("", "P", "S")]
    undone += [(f"WATCH {name} {name}x", "UNWATCH"), (f"CLIENT TRACKING on BCAST PREFIX {name}", "CLIENT TRACKING off")]
    undone += [("MULTI", f"GET {name}", "DISCARD"), (f"WATCH {name}", "MULTI", f"GET {name}", "EXEC")]
    undone += [(f"BLPOP {name} 0.01",), (f"HIMPORT PREPARE a {name}", "HIMPORT DISCARD a")]
    sizes = []
    for commands in [(), *undone]:
        for command in [*commands, "PING"]:
            await client.ask([command])
        [line] = await spare.order(f"CLIENT LIST ID {client.id}")
        sizes += [word for word in line.split() if word.startswith(b"tot-mem=")]
        spare.require(sizes[-1] == sizes[0], f"{[each[:12] for each in commands]} leave {sizes[-1]}, not {sizes[0]}")
    await spare.expect(("RESET", b"RESET"), ("QUIT", OK), on=client)


REHEARSALS = [leave_nothing, give_memory_back]
