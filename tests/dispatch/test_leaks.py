"""What a server keeps after its clients, keys and indexes have gone."""

import gc
import re
from collections import Counter, deque
from itertools import product
from types import FunctionType, ModuleType

import pytest

from miniredis.testing.memory import MemoryServer
from persistence.harness import DiskServer

CONTAINERS = list, dict, set, deque
#: These keep a bounded history by design.
HISTORIES = ("miniredis.dispatch.stats.", "miniredis.dispatch.acl.acl_log", "miniredis.dispatch.problems")
#: The growth that caches and spare objects may show.
SLACK = 4


def items_by_owner(engine):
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


def run(server, client, lines):
    for line in lines:
        reply = client.call(*line.encode().split())
        server.advance(0.02)
        assert not (reply + client.received()).startswith(b"-"), line


def use_name(server, admin, name, broadcasts, ending, quits):
    creations = [f"FT.CREATE {name} PREFIX 1 {name} SCHEMA t TEXT", f"FT.ALIASADD {name}a {name}"]
    creations += [f"HSETEX {name} EX 99 FIELDS 1 t {name}", f"PEXPIRE {name} 99000"]
    creations += [f"FT.AGGREGATE {name} * WITHCURSOR COUNT 1", f"ACL SETUSER {name} on nopass ~* &* +@all"]
    uses = ["HELLO 3", f"AUTH {name} x", f"CLIENT SETNAME {name}", f"WATCH {name} {name}w", f"HIMPORT PREPARE {name} a"]
    uses += [f"{kind}SUBSCRIBE {name}" for kind in ("", "P", "S")]
    uses += [f"BLPOP {name}l 0.01", f"XREAD BLOCK 10 STREAMS {name}s $"]
    uses += [
        "CLIENT TRACKING on" + f" BCAST PREFIX {name}" * broadcasts,
        f"HGETALL {name}",
        "MULTI",
        f"GET {name}",
        ending,
    ]
    run(server, admin, creations)
    run(server, user := server.connect(), uses)
    run(server, admin, [f"DEL {name}", f"FT.DROPINDEX {name}"])
    run(server, user, ["RESET", "QUIT"]) if quits else user.disconnect()
    run(server, admin, [f"ACL DELUSER {name}"])


@pytest.mark.medium
@pytest.mark.interpreted
def test_nothing_grows_with_the_names_that_were_used(tmp_path):
    server = DiskServer(tmp_path, appendonly="yes", appendfsync="no").load()
    admin, counts, sizes = server.connect(), [], []
    for cycle in range(3):
        for number, ways in enumerate(product([0, 1], ["DISCARD", "EXEC", "PING"], [0, 1])):
            use_name(server, admin, f"n{cycle}{number:02}", *ways)
        server.poll(1)
        counts.append(items_by_owner(server.engine))
        sizes.append(server.engine.memory.counted())
    server.persistence.close()
    assert {owner: count for owner, count in (counts[2] - counts[1]).items() if count > SLACK} == {}
    assert abs(sizes[2] - sizes[1]) < 240


@pytest.mark.parametrize(
    "lines",
    [
        *[f"{kind}SUBSCRIBE name; {kind}UNSUBSCRIBE name" for kind in ("", "P", "S")],
        *("WATCH name namex; UNWATCH", "CLIENT TRACKING on BCAST PREFIX name; CLIENT TRACKING off"),
        *("MULTI; GET name; DISCARD", "WATCH name; MULTI; GET name; EXEC", "BLPOP name 0.01"),
        "HIMPORT PREPARE a name; HIMPORT DISCARD a",
    ],
)
def test_a_client_counts_as_before_when_it_has_undone_what_made_it_grow(lines):
    server = MemoryServer()
    client, admin = server.connect(), server.connect()

    def memory_after(lines):
        run(server, client, [*lines.replace("name", "n" * 900).split(";"), "PING"])
        return re.search(rb"tot-mem=\d+", admin.call(b"CLIENT", b"LIST", b"ID", b"1"))[0]

    assert memory_after("HELLO 3") == memory_after(lines)
