"""Indexes with overlapping prefixes, filters and special fields under drawn changes; and who waits for an index."""

from struct import pack

from miniredis.dispatch.postponing.read_locks import Phase
from miniredis.modules.search.ft.catalog import Catalog
from simulation.books import leftover
from simulation.index_books import totals_of_indexes
from simulation.plan import USERS
from simulation.rehearsals.folders import damage, start_empty, table_of
from simulation.rehearsals.indexes import CREATE, Library
from simulation.wire import Error, fields_of

#: Too long to be indexed at once.
ESSAY = " ".join([f"w{at % 9}" * 20 for at in range(520)])
KEYS = [f"{prefix}{at}" for prefix in ("a:", "a:b:", "a:b:x", "c:", "z:") for at in range(5)]
SCHEMA = "SCORE 0.5 SCORE_FIELD s LANGUAGE_FIELD l PAYLOAD_FIELD p SCHEMA t TEXT n NUMERIC"
VECTOR = "v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2"
#: The definition of each index, and whether it takes a key with these fields.
INDEXES = {
    "wide": (f"PREFIX 3 c: a:b: a: {SCHEMA} {VECTOR}", lambda key, fields: key[0] in "ac"),
    "named": (f"PREFIX 1 a:b: FILTER !contains(@__key,'x') {SCHEMA}", lambda key, fields: key[:-1] == "a:b:"),
    "low": (
        f"PREFIX 1 a: FILTER exists(@n)&&@n<10 {SCHEMA}",
        lambda key, fields: key[0] == "a" and fields.get(b"n") in (b"1", b"9"),
    ),
}
VALUES = {
    "t": ["running", "running red", "green"] * 2 + [f"{ESSAY} running", f"{ESSAY} red"],
    "n": ["1", "9", "9", "30", "word"],
    "s": ["0.25", "1", "word", "nan"],
    "l": ["German", "english", "none"],
    "p": ["", "one", "two"],
    "g": ["x", "y"],
    "v": [pack("<f", each) for each in (1, 5)],
}
CHANGES = """HSET K F V; HSET K F V; HSET K F V; HSET K F V; HDEL K F; RENAME K K; RENAME K K; COPY K K REPLACE; DEL K
    EXPIRE K T; EXPIRE K T; PERSIST K; HEXPIRE K T FIELDS 1 t; HEXPIRE K T FIELDS 1 F; HEXPIRE K T FIELDS 1 F"""
SCORES = {b"0.25": b"0.25", b"1": b"1"}
#: Each query, and whether it finds these fields.
QUERIES = {
    "*": lambda fields: True,
    "run": lambda fields: b"running" in fields.get(b"t", b"") and fields.get(b"l") != b"German",
    "red": lambda fields: b"red" in fields.get(b"t", b""),
    "@n:[9 9]": lambda fields: fields.get(b"n") == b"9",
    "@g:{x}": lambda fields: fields.get(b"g") == b"x",
    "@v:[VECTOR_RANGE 1 $v]": lambda fields: fields.get(b"v") == VALUES["v"][0],
}


def _check_each_turn(spare) -> None:
    def check() -> None:
        for name, found, due in totals_of_indexes(spare.machine.engine) if spare.machine.is_ready else ():
            if found != due:
                spare.require(False, f"it counts {found} for {name}, not {due}")

    spare.machine.on_turn.append(check)


def _change(chance) -> list:
    field = chance.choice(["t", *VALUES])
    drawn = {"K": KEYS, "F": [field], "V": VALUES[field], "T": [500, 1500]}
    return [
        chance.choice(drawn.get(word, [word])) for word in chance.choice(CHANGES.replace("\n", ";").split(";")).split()
    ]


def _whole(chance, key: str) -> list:
    return ["HSET", key, *[word for field, values in VALUES.items() for word in (field, chance.choice(values))]]


async def _compare(spare, tagged: set, before: list) -> None:
    """The queries follow `before` at once.  The hashes are read last, since that deletes what has expired."""
    asked = [(name, query) for name in INDEXES for query in QUERIES]
    asked = [
        (name, query)
        for name, query in asked
        if ("@g" not in query or name in tagged) and ("@v" not in query or name == "wide")
    ]
    options = [
        *"NOCONTENT WITHSCORES WITHPAYLOADS SCORER DOCSCORE LIMIT 0 99 DIALECT 2 PARAMS 2 v".split(),
        VALUES["v"][0],
    ]
    commands = [*before, *[["FT.SEARCH", *each, *options] for each in asked], *[f"HGETALL {key}" for key in KEYS]]
    replies = (await spare.machine.call_all(commands, (b"ERR no such key", b"ERR source and dest")))[len(before) :]
    hashes = {key: fields_of(flat) for key, flat in zip(KEYS, replies[len(asked) :], strict=True) if flat}
    for (name, query), (_, *rows) in zip(asked, replies, strict=False):
        due = {
            (key.encode(), SCORES.get(fields.get(b"s"), b"0.5"), fields.get(b"p"))
            for key, fields in hashes.items()
            if fields.get(b"n") != b"word" and INDEXES[name][1](key, fields) and QUERIES[query](fields)
        }
        found = set(zip(rows[::3], rows[1::3], rows[2::3], strict=True))
        spare.require(found == due, f"{query} in {name} finds {found - due}, and lacks {due - found}")


async def change_documents(spare) -> None:
    """Whatever came before, each index has what the hashes say now: words, numbers, vectors, scores and payloads."""
    chance, machine, tagged = spare.chance, spare.machine, set()
    await start_empty(spare, hot_memory=0)
    machine.step_s = chance.choice([2e-5, 3e-4])
    _check_each_turn(spare)
    await spare.order(*[f"FT.CREATE {name} {words}" for name, (words, _) in INDEXES.items()])
    await _compare(spare, tagged, [_whole(chance, key) for key in KEYS])
    events = "alter create swap reload crash crash wait wait wait many none none".split()
    for event in chance.sample(events, len(events)):
        name, burst = chance.choice(list(INDEXES)), [_change(chance) for _ in range(12)]
        burst[:0] = ["DEBUG SET-ACTIVE-EXPIRE 0", *[_whole(chance, key) for key in chance.sample(KEYS, 3)]]
        at = chance.randrange(4, 12)
        essays = [["HSET", key, "t", f"{ESSAY} red"] for key in chance.sample(KEYS[:15], chance.choice([0, 0, 2]))]
        burst[at:at] = essays + {
            "alter": [f"FT.ALTER {name} SCHEMA ADD g TAG"],
            "create": [f"FT.DROPINDEX {name}", f"FT.CREATE {name} {INDEXES[name][0]}"],
            "swap": ["SWAPDB 0 1", _whole(chance, "a:0"), "SWAPDB 1 0", "SELECT 1", "FLUSHDB", "SELECT 0"],
            "wait": [
                f"HEXPIRE {key} {each} FIELDS 1 {chance.choice([*VALUES])}" for key in KEYS[5:8] for each in (500, 1500)
            ],
            "reload": ["DEBUG RELOAD"],
            "many": [["DEL", *KEYS[1:]], *[_whole(chance, key) for key in reversed(KEYS[5:])]],
        }.get(event, [])
        tagged = tagged | {name} if event == "alter" else tagged - {name} if event == "create" else tagged
        if event == "crash":
            await spare.save()
        if event in ("alter", "create", "crash", "wait"):
            await machine.call_all(burst, (b"ERR no such key", b"ERR source and dest"))
            await spare.until(lambda: not leftover(machine) and not _is_scanning(spare), "an index stays busy")
            burst = [_change(chance) for _ in range(3)]
        if event == "crash":
            spare.kill()
            await spare.start()
        elif event == "wait":
            machine.clock_error_s += 1000
            await spare.order(f"FT.SEARCH {name} *")
            machine.clock_error_s += chance.choice([0, 1000])
        await _compare(spare, tagged, burst)
    await spare.until(lambda: not leftover(machine), "an idle index keeps work")


def _is_scanning(spare) -> bool:
    return any(each.is_scanning() for each in spare.machine.engine.parts.find(Catalog).entries.values())


async def _info(spare, name: str = "own") -> dict:
    return fields_of((await spare.order(f"FT.INFO {name}"))[0])


async def avoid_indexing(spare) -> None:
    """A document is indexed again only if it has changed.  FT.INFO counts that work, and what has failed."""
    await start_empty(spare, hot_memory=0)
    await spare.order(*[["JSON.SET", at, "$", '{"t":["a","b"],"n":1}'] for at in range(70)])
    await spare.order("FT.CREATE own ON JSON SCHEMA $.t[*] AS t TAG $.n AS n NUMERIC")
    await spare.until(lambda: not _is_scanning(spare), "an index is never filled")
    steps = [
        ("JSON.SET 0 $.other 1", 0),
        ("EXPIRE 1 999", 0),
        ("RENAME 1 new", 0),
        ("SET word x", 0),
        ("SWAPDB 0 0", 0),
    ]
    steps += [('JSON.SET 2 $.t ["ab",""]', 1), ("JSON.SET 2 $.n 2", 1), ("JSON.DEL 2 $.n", 1), ("JSON.SET 3 $.n {}", 0)]
    for command, due in steps:
        before = await _info(spare)
        await spare.order(command)
        info = await _info(spare)
        growth, time_ms = (float(info[name]) - float(before[name]) for name in (b"max_doc_id", b"total_indexing_time"))
        spare.bound(f"documents indexed for {command}", growth, due, due)
        spare.bound("their time", time_ms, 0.001 * due, 1)
    spare.bound("failures in FT.INFO", int(info[b"hash_indexing_failures"]), 1, 1)
    spare.bound("the time of the scan", float(info[b"total_indexing_time"]) / 1000 / spare.machine.step_s, 70, 300)
    await spare.save()
    await spare.order("JSON.SET 4 $.n {}", "JSON.SET 5 $.n 5")
    spare.kill()
    spare.machine.step_s = 3e-4
    await spare.start()
    await spare.expect(("FT.SEARCH own * LIMIT 0 0", [68]))
    spare.bound("documents after a start from a saved index", int((await _info(spare))[b"max_doc_id"]), 70, 74)
    await spare.order(["DEL", *range(10, 70)])
    await spare.until(lambda: not leftover(spare.machine), "an idle index keeps work")
    cleaned = fields_of((await _info(spare))[b"gc_stats"])
    for name in (b"bytes_collected", b"total_cycles", b"total_ms_run", b"last_run_time_ms"):
        spare.bound(f"{name.decode()} in FT.INFO", float(cleaned[name]), 0.1, 50_000 if b"bytes" in name else 200)


async def _waiting_among(spare, cases: list, begin) -> None:
    """Each case is a pipeline of a client of its own, and whether it must wait for what `begin` sets going."""
    clients, sessions = [await spare.connect() for _ in cases], spare.machine.engine.clients.sessions
    is_busy, replies = await begin(), []
    for client, (commands, must_wait) in zip(clients, cases, strict=True):
        waits = spare.count_turns(lambda session=sessions[client.id]: session.waiting)
        replies.append(spare.world.spawn(client.ask(commands)))
        while not waits and client.unanswered():
            await spare.world.sleep(0.001)
        spare.require(is_busy(), "the work of an index takes too few turns")
        spare.require(bool(waits) == must_wait, f"{commands!s:.60} {'waits' if waits else 'does not wait'}")
    await spare.until(lambda: all(each.called for each in replies), "a writer waits for ever", 99)


async def _start_library(spare, documents: int) -> Library:
    spare.disk.replace_with(None)
    spare.machine.plan_lines = [*USERS, "databases 2"]
    await (library := Library(spare)).start(documents, appendonly="no", hz=5)
    spare.machine.step_s, spare.site.network.delay_s = 1e-3, 1e-4
    _check_each_turn(spare)
    return library


async def wait_for_long_documents(spare) -> None:
    """Only those writers wait who would lengthen the queue of an index, or overtake a write that waits."""
    library = await _start_library(spare, 4)
    await spare.order(["HSET", "essay", "t", ESSAY])

    async def crowd():
        await spare.order(library.write(10, 40_000), ["HSET", "own:11", "t", ESSAY])
        return library.entry().is_crowded

    cases = [([library.write(1)], False), ([["HGET", "own:2", ESSAY]], False), ([["HSET", "other", "t", ESSAY]], False)]
    cases += [(["SELECT 1", ["HSET", "own:2", "t", ESSAY]], False), ([["HSET", "own:11", "t", ESSAY]], False)]
    cases += [
        (["COPY essay own:12", "SET other x", library.write(3)], False),
        (["COPY essay own:13", "DEL own:9"], True),
    ]
    cases += [(["COPY essay own:14", "EVAL return 0"], True), ([["HSET", "own:2", "t", ESSAY]], True)]
    await _waiting_among(spare, [*cases, ([library.write(2)], True)], crowd)
    await library.end()


async def wait_for_query(spare) -> None:
    """Only the writers of its documents wait for a long query."""
    library = await _start_library(spare, 200)
    lock, reader = library.entry().lock, await spare.connect()

    async def read():
        spare.world.spawn(reader.ask(["FT.SEARCH own * SORTBY n LIMIT 0 999"]))
        while lock.phase is not Phase.READING and reader.unanswered():
            await spare.world.sleep(0.001)
        return lambda: lock.phase is Phase.READING

    cases = [(["HSET other t red"], False), (["RPUSH own:list x"], False), (["SELECT 1", "HSET own:1 t red"], False)]
    cases += [
        ([library.write(500)], True),
        ([["DEL", *library.forget(1)]], True),
        (["RENAME own:list own:moved"], True),
    ]
    await _waiting_among(spare, cases, read)
    await library.end()


async def share_slices(spare) -> None:
    """Two new indexes grow side by side and report their progress, also under a stream of long documents."""
    library = await _start_library(spare, 100)
    await spare.order("FT.DROPINDEX own", CREATE, CREATE.replace("own ", "twin "))
    entries, shares = list(spare.machine.engine.parts.find(Catalog).entries.values()), []
    spare.count_turns(lambda: shares.append([each.share_indexed() for each in entries]))
    await spare.until(lambda: not _is_scanning(spare), "an index is never filled")
    spare.bound("the lead of one index", max(abs(one - other) for one, other in shares), 0, 0.6)
    spare.require(
        shares == sorted(shares) and any(0.2 < one < 0.8 for one, _ in shares), "percent_indexed does not grow"
    )
    await spare.order(
        "FT.DROPINDEX twin", "FT.DROPINDEX own", CREATE, *[["HSET", f"own:e{at}", "t", ESSAY] for at in range(12)]
    )
    spare.bound("documents that a scan adds meanwhile", library.entry().current_index.documents.size(), 30, 112)
    await spare.until(lambda: not _is_scanning(spare), "an index is never filled")
    await library.end()


async def expire_on_time(spare) -> None:
    """A query and EXISTS agree in each millisecond."""
    await _start_library(spare, 2)
    spare.machine.step_s, client = 2e-6, await spare.connect("DEBUG SET-ACTIVE-EXPIRE 0")
    for command in ("PEXPIRE own:0 6", "HPEXPIRE own:1 6 FIELDS 1 t"):
        await client.ask([command])
        for _ in range(20):
            *_, ([total], *exist) = await client.ask(
                ["MULTI", "FT.SEARCH own red|green LIMIT 0 0", "HEXISTS own:0 t", "HEXISTS own:1 t", "EXEC"]
            )
            spare.require(total == sum(exist), f"a query finds {total} of {exist} after {command}")


async def delete_beside_backlog(spare) -> None:
    """A deleted document frees its memory at once, although many keys wait.  Eviction would go too far otherwise."""
    library = await _start_library(spare, 100)
    other = await spare.connect()
    await spare.order(["DEL", *library.forget(*range(2, 100))])
    await other.ask([["DEL", *library.forget(0)]])
    entry = library.entry()
    spare.require(entry.changed_keys and entry.current_index.documents.find(b"own:0") is None, "a deletion waits")
    await spare.until(lambda: not leftover(spare.machine), "an index needs a query to catch up")
    await library.end()


async def mend_documents(spare) -> None:
    """A saved index drops damaged documents too.  Each way to replace such a key ends its part of the problem."""
    await start_empty(spare)
    await spare.order(CREATE, *[f"HSET own:{at} t red" for at in range(8)], "SAVE")
    await spare.checkpoint()
    for at in range(3):
        damage(spare, spare.store().backings[0].address_of(table_of(spare), b"own:%d" % at))
    spare.kill()
    await spare.start(search_on_timeout="fail")
    for command in spare.chance.sample(["DEL own:0", "RENAME own:7 own:1", "COPY own:6 own:2 REPLACE"], 3):
        await spare.expect(("FT.SEARCH own red LIMIT 0 0", Error(b"")))
        spare.require(spare.has_problem("index_lacks_documents"), "it does not list lost documents")
        await spare.order(command)
    await spare.expect(("FT.SEARCH own red LIMIT 0 0", [6]))
    spare.require(not spare.has_problem("index_lacks_documents"), "it goes on listing lost documents")


REHEARSALS = [change_documents, avoid_indexing, wait_for_long_documents, wait_for_query, share_slices, mend_documents]
REHEARSALS += [expire_on_time, delete_beside_backlog]
