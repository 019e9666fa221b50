"""A lone node sends keys to a stand-in, with a fault at one command after the other."""

import re
from itertools import product
from unittest.mock import patch

from miniredis.cluster.migration import long_queues, slot_stream
from miniredis.cluster.ownership.record import SlotRecord
from miniredis.formats import large_values
from miniredis.keyspace.slots import key_slot
from simulation.annex.servers import LIBRARY, in_annex
from simulation.annex.stand_ins import Tap, bulk, stream_of
from simulation.machine import PORT
from simulation.slot_trials.cargo import CHANGES, LARGE, SMALL, Words
from simulation.slot_trials.lone_node import FINE, NODE, OURS, THEIRS, THIRD, UNKNOWN, Store, comes_to_rest, start_node
from simulation.slot_trials.trial import cluster_of, listed
from simulation.templates import calls_in
from simulation.wire import encode

FAULTS = {"error": b"-OOM no room\r\n", "no right": b"-NOPERM no\r\n", "garbage": b"?\r\n"}
SYNC = b"CLUSTER SYNCSLOTS "
#: For each kind of target: its replies, and the commands at which a fault must end a move.
TARGETS = {
    "miniredis": ({SYNC + b"FINISH": b":9\r\n"}, b"slot-record ESTABLISH MSET"),
    "old release": ({SYNC + b"CAPA": UNKNOWN, b"REPLCONF": UNKNOWN}, b"RESTORE"),
    "valkey": (
        {b"INFO": bulk(b"valkey_version:9.0.0"), b"FUNCTION": FINE, b"HELLO": FINE, SYNC + b"(ACK|FAILOVER)": b""}
        | {SYNC + b"SNAPSHOT-EOF": stream_of("CLUSTER SYNCSLOTS REQUEST-PAUSE")}
        | {SYNC + b"PAUSED": stream_of("CLUSTER SYNCSLOTS REQUEST-FAILOVER")},
        b"ESTABLISH SNAPSHOT-EOF PAUSED",
    ),
    "redis": ({b"INFO": bulk(b"redis_version:8.4.0"), b"CLUSTER MIGRATION": bulk(b"task")}, b"IMPORT"),
}
USUAL = {b"REPLCONF slot-record": bulk(SlotRecord(THEIRS).encode()), b"AUTH|ASKING|REPLCONF|CLUSTER": FINE}
TAGS = {"@": "{a}", "#": "{b}", "%": "{c}"}
SLOTS = sorted(map(key_slot, (b"a", b"b")))
BOUNDS = " ".join(f"{slot} {slot}" for slot in SLOTS)
ORDER = f"CLUSTER MIGRATESLOTS SLOTSRANGE {BOUNDS} NODE {THEIRS.decode()}"


def _strike(store, is_due, fault: str, others: dict) -> list[bytes]:
    """The fault meets the first command that is due.  The result then gets that command."""
    struck = []

    def before(peer, text: bytes) -> bytes | None:
        if struck or not is_due(text):
            return None
        struck.append(text)
        store.site.world.tell("operator", f"{fault} at {text[:60]}")
        ({"close": peer.close} | others).get(fault, int)()
        return b"" if fault == "close" else FAULTS.get(fault)

    store.before = before
    return struck


def _facts(data: dict, has_marks: bool) -> dict:
    """MIGRATE sends the time that a key has left, so its expiry shifts a little."""
    return {
        key: {(round(expiry, -4), rest[not has_marks :]) for _, expiry, rest in state}
        for (_, key), state in data.items()
    }


async def _migrate_with(node, store, words: Words, at: int, fault: str) -> bool:
    """Returns whether MIGRATE has sent so many commands."""
    world, chance, is_node = node.world, words.chance, node.engine.role.mode == b"cluster"
    queue, options = chance.choice(["@q", "a"] if is_node else ["q", "q}5526"]), chance.choice(["", "REPLACE", "COPY"])
    filling = (
        f"FLUSHALL; SET @k v PXAT LATE; BLESS SET @k NO-EVICT; RPUSH {queue} {'N ' * 17}; BLESS SET {queue} NO-EVICT"
    )
    await node.ask([*map(words.words, calls_in(filling + f"; PEXPIREAT {queue} LATE" * chance.randrange(2)))])
    store.clear()
    store.client.call(b"SELECT", b"%d" % (database := chance.randrange(2)))
    data, [name] = _facts(node.data(), is_node), words.words(queue)
    others = {
        "eviction": lambda: store.client.call(b"DEL", *[key for _, key in store.data() if b"migrating" in key]),
        "rival": lambda: store.client.call(b"SET", name, b"rival", b"NX"),
    }
    struck = _strike(store, lambda text: len(store.heard) > at, fault, others)
    call = f"MIGRATE {store.host} {PORT} - {database} 0 AUTH KEYS{at % 3 or ''} {options} KEYS @k {queue}"
    [reply] = await node.ask([[word.strip(b"-") for word in words.words(call)]])
    await comes_to_rest(node)
    here, there, command = _facts(node.data(), is_node), _facts(store.data(), is_node), b"".join(struck)
    is_unmarked = fault == "no right" and command.startswith(b"BLESS")
    for key, facts in data.items():
        has_arrived = key in there if is_unmarked else there.get(key) == facts
        world.require(here.get(key) == facts or (has_arrived and options != "COPY"), f"MIGRATE loses {key}")
        world.require(reply != b"OK" or (has_arrived and (key in here) == (options == "COPY")), f"MIGRATE leaves {key}")
    has_way_round = fault == "no right" and command.startswith((b"EXISTS", b"RPUSH", b"LLEN", b"BLESS"))
    world.require(
        reply == b"OK" or (struck and not has_way_round and reply.code in ("ERR", "IOERR")), f"MIGRATE gets {reply}"
    )
    is_taken = fault == "rival" and options != "REPLACE" and command.startswith((b"EXISTS", b"RPUSH", b"LLEN"))
    world.require(not is_taken or b"BUSYKEY" in reply, "MIGRATE replaces a key unasked")
    world.require(struck or store.count(b"PEXPIRE") > 2, "MIGRATE sends a long queue in one request")
    return bool(struck)


@in_annex(**NODE, list_max_listpack_size=4)
async def sweep_migrate(annex, chance) -> None:
    """Each key stays, or arrives whole; OK means that all have arrived.  At most one connection stays, for a while."""
    for is_node in ("yes", "no"):
        node, store, _ = await start_node(annex, Store, cluster_enabled=is_node)
        store.script, words = USUAL, Words(chance, TAGS)
        with (
            patch.multiple(long_queues, LONG_BYTES=-1, REQUEST_COMMANDS=2),
            patch.object(large_values, "STEP_ELEMENTS", 4),
        ):
            for fault in [*FAULTS, "close", "eviction", "rival"]:
                at = chance.randrange(3)
                while await _migrate_with(node, store, words, at, fault):
                    at += chance.randint(1, 4)
    store.before, call = lambda peer, text: None, f"MIGRATE {store.host} {PORT} %s 0 0 REPLACE"
    await node.releases(*[node.will_answer(f"SET {key} v; {call % key}") for key in "xyz"])
    await comes_to_rest(node)
    await annex.demand(lambda: f"{node} keeps a connection" * (not all(each.lost_s for each in store.peers)), 10.1)
    for change in ("REPLICAOF nobody 1", "REPLICAOF NO ONE"):
        with annex.cut(node, store):
            sending = node.will_answer(
                f"CONFIG SET replica-read-only no; SET k v; {call % 'k'}", b"ERR The primary has changed"
            )
            await node.holds_back(sending, seconds=0.05)
            await node.answers(change)
        await node.releases(sending)


def _pose_as(store, kind: str) -> None:
    store.clear()
    store.script, store.is_quiet, store.before = TARGETS[kind][0] | USUAL, kind == "valkey", lambda peer, text: None


def _assign(node, name: bytes) -> None:
    """As the bus would."""
    view = cluster_of(node).view
    for slot in SLOTS:
        view.assign(slot, view.find(name))


async def _reports(node, pattern: bytes, within_s: float = 0.1, question: str = "GETSLOTMIGRATIONS") -> None:
    def obstacle() -> str:
        report = listed(node, question)[0]
        text = b"%b %b" % (report[b"state"], report.get(b"message", report.get(b"last_error")))
        return "" if re.match(pattern, text) else f"{node} reports {text}, not {pattern}"

    await node.site.demand(obstacle, within_s)


@in_annex(**NODE, repl_timeout=60)
async def sweep_export(annex, chance) -> None:
    """A fault before the offer ends a move at once, with its reason.  The node keeps the keys, and offers nothing."""
    node, store, third = await start_node(annex, Store)
    third.script = {b"": FINE}
    await node.answers([["FUNCTION", "LOAD", LIBRARY], "SET {a} 1", "SET {b} 2"])
    data, cluster = node.data(), cluster_of(node)
    others = {"cancel": lambda: node.process.post(cluster.migrations.cancel_all), "loss": lambda: _assign(node, THIRD)}
    reasons = {
        "error": b"failed The target refused: OOM",
        "cancel": b"cancelled",
        "loss": b"failed The slots are another",
    }
    for kind, fault in product(TARGETS, ["close", "garbage", *reasons]):
        for word in TARGETS[kind][1].split() * ((kind, fault) != ("redis", "loss")):
            _pose_as(store, kind)
            _strike(store, re.compile(word).search, fault, others)
            await node.answers(ORDER)
            await _reports(
                node, reasons.get(fault, b"failed The (connection to the target broke: .|target has closed)"), 0.2
            )
            _assign(node, OURS)
            await comes_to_rest(node)
            annex.world.require(not store.count(SYNC + b"(FINISH|FAILOVER)"), f"{node} hands over after {fault}")
            annex.world.require(
                (kind, fault) != ("redis", "cancel") or store.count(b".*CANCEL ID task"), "A task goes on"
            )
            node.require_data(data)
    await node.answers(
        f"{ORDER}; CLUSTER CANCELSLOTMIGRATIONS; CLUSTER MIGRATION IMPORT 0 0; CLUSTER MIGRATION CANCEL ALL", 1
    )
    await annex.world.sleep(0.1)
    await comes_to_rest(node)
    _pose_as(store, "miniredis")
    _strike(store, re.compile(b"REQUEST").search, chance.choice(["close", "garbage", "error"]), {})
    await node.answers("CLUSTER MIGRATION IMPORT 0 0", b"")
    await _reports(node, b"failed", question="MIGRATION STATUS ALL")
    await node.answers([["CLUSTER", "SETSLOT", 0, "NODE", OURS]])
    await _reports(node, b"completed", 1.1, "MIGRATION STATUS ALL")
    _pose_as(store, "valkey")
    store.script[b"FUNCTION"] = FAULTS["error"]
    store.script[SYNC + b"SNAPSHOT-EOF"] = b""
    with patch.multiple(slot_stream, MAX_CREDIT_BYTES=30_000, MIN_CREDIT_BYTES=30_000):
        await node.answers(ORDER)
        for is_reading in (False, True, False):
            await annex.world.sleep(0.1)
            link = store.peers[-1].transport
            link.resumeProducing() if is_reading else link.pauseProducing()
            writing = node.will_answer([["SET", "{a}", bytes(20_000)]] * 20)
            await (node.releases(writing, within_s=1) if is_reading else node.holds_back(writing))
        await node.holds_back(writing, seconds=9)
        await _reports(node, b"failed Writes have waited too long", 1.2)
        await node.releases(writing)
    annex.world.require(node.has_logged("refused a library", 0), f"{node} hides that a target lacks a library")
    await comes_to_rest(node)


@in_annex(**NODE)
async def race_export(annex, chance) -> None:
    """Writes fall between all steps of a snapshot.  The target gets just the keys of its slots, in small commands."""
    for kind in ("miniredis", chance.choice(["old release", "valkey"])):
        on_disk = {"appendonly": "yes", "appendfsync": "no", "hot_memory": 200_000} if chance.random() < 0.4 else {}
        node, store, _ = await start_node(annex, Store, **on_disk)
        _pose_as(store, kind)
        words, node.engine.scheduler.budget_ns, last = Words(chance, TAGS), 1000, {}
        calls = calls_in(f"{SMALL}; {LARGE}; HSETEX #wide PXAT LATE FIELDS 1 f v; SET %spare 1; SELECT 1; SET @text a")
        calls = [f"SET @{number} BULK" for number in range(30)] + [
            each for each in calls if kind == "miniredis" or "BLESS" not in each
        ]
        await node.answers([*map(words.words, calls)])
        await annex.world.sleep(0.3)
        node.on_turn.append(
            lambda node=node, last=last: (
                cluster_of(node).ownership.in_handover and not last and last.update(node.data())
            )
        )
        _strike(
            store, re.compile(SYNC + b"FAILOVER").match, "claim", {"claim": lambda node=node: _assign(node, THEIRS)}
        )
        writer, began_s = await Tap.open(node), annex.world.now
        writer.send(ORDER)
        while not last and annex.world.now < began_s + 0.3:
            one, other = chance.sample(range(30), 2)
            own = f"APPEND @{one} N; RENAME @{one} @{other}; SELECT 1 & APPEND @text N & SELECT 0; PUBLISH @news N"
            for call in chance.choice(calls_in(chance.choice([own, CHANGES]))).split("&"):
                writer.send(encode(words.words(call)))
            await annex.world.sleep(0.0005 + (annex.world.now - began_s) / 20)
        await _reports(node, b"success", 5)
        await comes_to_rest(node)
        wanted = {place: state for place, state in last.items() if key_slot(place[1]) in SLOTS}
        annex.ledger.require_equal(store.data(), wanted, f"A move to {kind} brings other keys")
        annex.world.require(
            max(map(len, store.heard)) < 150_000 and not store.count(b"PUBLISH"), "A move sends too much"
        )
        annex.world.require(
            kind != "miniredis"
            or cluster_of(node).view.find(THEIRS).config_epoch == cluster_of(node).view.current_epoch == 9,
            "An epoch is lost",
        )
