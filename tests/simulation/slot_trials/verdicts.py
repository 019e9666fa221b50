"""The rules of ownership.py on a lone node.  Each line of a table has a slot of its own, and all are decided together.

A line has the state of its slot, what the other shard says or the operator orders, and the state that must follow.
A state has the owner on the bus (ours, theirs), `keys` if the node has some, and the parts of the record with the slot.
The owner is in brackets if it has given the slot up.  An owned slot came in epoch 2, unless it is `old` or `new`.
"""

import re
from pathlib import Path

from miniredis.cluster.ownership.orphans import Report
from miniredis.cluster.ownership.record import KEPT, Kind, SlotRecord, Transfer, parse_mask
from miniredis.cluster.protocol.node import FAIL, PFAIL
from miniredis.keyspace import slots as routes
from simulation.annex.servers import in_annex
from simulation.annex.stand_ins import bulk
from simulation.process import End
from simulation.slot_trials.lone_node import FINE, NODE, OURS, THEIRS, THIRD, UNKNOWN, start_node
from simulation.slot_trials.trial import cluster_of

#: Short names for frequent states.
STATES = {"SERVED": "ours owned keys", "DISPUTED": "theirs owned keys", "GONE": "theirs given"}
STATES |= {"HIDDEN": "theirs given keys kept", "ADOPTED": "ours owned"}
DISPUTES = """DISPUTED | | SERVED; DISPUTED | owned old | SERVED; DISPUTED | owned | HIDDEN
    theirs owned | owned | GONE; DISPUTED | owned moved | GONE; DISPUTED | owned moved new | HIDDEN
    DISPUTED migrating | owned old | HIDDEN; DISPUTED | owned migrating | SERVED
    DISPUTED | owned elsewhere | DISPUTED; DISPUTED migrating | owned offer | HIDDEN
    DISPUTED elsewhere | owned old | SERVED elsewhere"""
TRANSFERS = """SERVED offer | | SERVED; SERVED offer | receipt | GONE; SERVED offer | owned | HIDDEN
    DISPUTED offer | owned moved | GONE; SERVED receipt | | SERVED; SERVED receipt | offer | SERVED receipt"""
WITHOUT_RECORD = "DISPUTED | | HIDDEN; DISPUTED unclaimed | | SERVED; SERVED offer | | SERVED"
CENSUS = """(ours) | | ADOPTED; (ours) | held | (ours); (theirs) | | (theirs); (theirs) | yours | ADOPTED
    (theirs) | yours importing given | (theirs); (theirs) given | yours | (theirs) given
    theirs unclaimed | yours | ADOPTED; (theirs) given importing | yours | ADOPTED
    (theirs) given | yours given | ADOPTED; | yours |; theirs | yours | theirs"""
STARTS = """ours keys | | SERVED; keys | | SERVED; theirs keys | | theirs keys kept; theirs keys copies | | theirs
    DISPUTED | | DISPUTED; theirs owned | | theirs; HIDDEN | | HIDDEN
    theirs keys importing | | theirs keys importing; SERVED migrating | | SERVED migrating
    SERVED offer | | SERVED offer; theirs owned receipt | | theirs owned receipt"""
#: The node mends these by itself.
TICKS = """owned keys | | SERVED; ours given | | (ours) given; GONE keys copies | | GONE; GONE kept | | GONE
    ours | | ADOPTED"""
#: An order with ! is refused.
ORDERS = """SERVED migrating | STABLE | SERVED; theirs importing | STABLE | theirs
    SERVED offer | !STABLE | SERVED offer; ADOPTED migrating | NODE ours | ADOPTED
    SERVED migrating | NODE ours | SERVED migrating; ADOPTED | NODE theirs | GONE
    theirs keys importing | NODE ours | SERVED moved; theirs keys copies | NODE ours | ADOPTED
    | NODE theirs | theirs; theirs keys copies | IMPORTING theirs | theirs importing
    DISPUTED | IMPORTING theirs | GONE keys importing; owned keys | NODE theirs | DISPUTED
    SERVED offer | NODE theirs | GONE; HIDDEN | NODE theirs | HIDDEN; ours given | !MIGRATING theirs | (ours) given
    SERVED elsewhere | MIGRATING theirs | SERVED migrating"""


def _record_of(states: dict[int, list[str]], shard: bytes, partner: bytes) -> SlotRecord:
    kinds = {kind.value: (kind, partner) for kind in Kind}
    kinds |= {"kept": (Kind.IMPORTING, partner), "elsewhere": (Kind.MIGRATING, THIRD)}
    transfers = [
        Transfer(kind, 1 << slot, other, other, KEPT if word == "kept" else b"%d" % slot)
        for slot, words in states.items()
        for word, (kind, other) in kinds.items()
        if word in words
    ]
    owned, given, copies, old, new, moved = _masks(states, "owned given copies old new moved")
    return SlotRecord(
        shard, b"", owned, given, copies, (*transfers,), ((1, old), (2, owned - old - new), (3, new)), moved
    )


def _masks(states: dict[int, list[str]], names: str) -> list[int]:
    return [sum(1 << slot for slot, words in states.items() if name in words) for name in names.split()]


class Table:
    """A new node in the first states of these lines.  `then` runs in the same turn."""

    @classmethod
    async def begin(cls, annex, text: str, then=lambda table: None, **settings) -> "Table":
        self, lines = cls(), re.split("[;\n]", re.sub("|".join(STATES), lambda name: STATES[name[0]], text))
        self.node, self.other, self.third = await start_node(annex, **settings)
        keys = [b"k%d" % number for number in annex.chance.sample(range(99), len(lines))]
        self.keys, columns = (
            dict(zip(map(routes.key_slot, keys), keys, strict=True)),
            zip(*[each.split("|") for each in lines], strict=True),
        )
        self.before, self.said, self.after = (
            dict(zip(self.keys, map(str.split, each), strict=True)) for each in columns
        )
        self.cluster = cluster_of(self.node)
        self.view, self.peer = self.cluster.view, self.cluster.view.find(THEIRS)
        self.node.process.post(lambda: (self._arrange(), then(self)))
        await annex.world.sleep(0.01)
        return self

    def _arrange(self) -> None:
        view, world = self.view, self.cluster.world
        view.assign_range(2, 16383, view.find(THIRD))
        for slot, words in self.before.items():
            view.assign(slot, view.myself if {"ours", "(ours)"} & {*words} else self.peer)
            if not {"ours", "theirs"} & {*words}:
                (view.vacate if {"(ours)", "(theirs)"} & {*words} else view.unassign)(slot)
            view.unclaimed.update([slot] * ("unclaimed" in words))
            self.run(b"SET" if "keys" in words else b"DEL", self.keys[slot], self.keys[slot])
        world.promotion_epoch = 2
        world.put_note(b"slots", _record_of(self.before, OURS, THEIRS).encode())
        self.cluster.participant.save_now()

    def run(self, *argv: bytes):
        engine = self.node.engine
        return engine.call(self.cluster.world._own_session, engine.commands.find([*argv]), [*argv])

    def answer(self, reply: bytes) -> None:
        self.other.script = {b"AUTH": FINE, b"": reply}

    def _difference(self, states: dict) -> str:
        cluster, names = cluster_of(self.node), {OURS: "ours", THEIRS: "theirs"}
        view, record = cluster.view, cluster.world.record
        saved = parse_mask(
            re.search(r"myself.*connected([-\d ]*)", Path(self.node.disk.folder, "nodes.conf").read_text())[1]
        )
        for slot, wanted in states.items():
            words = [name for name in ("owned", "given", "copies", "moved") if getattr(record, name) >> slot & 1]
            for each in [each for each in record.transfers if each.slots >> slot & 1]:
                words.append("kept" if each.name == KEPT else "elsewhere" if each.node_id == THIRD else each.kind.value)
            words += [names[view.owners[slot].id]] if view.owners[slot] else []
            words += [f"({names[view.vacated[slot].id]})"] if slot in view.vacated else []
            words += ["keys"] * cluster.world.keys_in(slot) + ["unclaimed"] * (slot in view.unclaimed)
            words += ["unsaved"] * (saved >> slot & 1 != ("ours" in words))
            is_served = cluster.world.routing.states[slot] in (routes.OURS, routes.LEAVING)
            words += ["misrouted"] * (is_served != ("ours" in words and "offer" not in words))
            if sorted(words) != sorted(wanted):
                return f"{self.before[slot]} with {self.said[slot]} has become {words}, not {wanted}"
        return ""

    async def stays(self, seconds: float, **figures) -> None:
        await self.node.world.sleep(seconds)
        await self.node.site.demand(lambda: self._difference(self.before) or self.node.objection(**figures), 0)

    async def ends(self, within_s: float = 1.5) -> None:
        await self.node.site.demand(lambda: self._difference(self.after), within_s)
        self.before = self.after
        await self.stays(0.4, noted="(?!.*inquiry_failing).*")


@in_annex(**NODE)
async def judge_claims(annex, chance) -> None:
    """Only a final answer decides.  Until then the node asks a few times a second, and reports that."""
    for text in (DISPUTES, TRANSFERS):
        table = await Table.begin(annex, text)
        table.answer(chance.choice([b"-NOAUTH\r\n", b"?\r\n"]))
        await table.stays(1.5, noted=".*cluster_inquiry_failing.*")
        annex.world.require(3 <= table.other.count(b"REPLCONF") <= 6, "A node asks at another rate")
        table.answer(bulk(_record_of(table.said, THIRD if text == TRANSFERS else b"", OURS).encode()))
        await table.stays(0.6, noted="(?!.*inquiry_failing).*")
        table.answer(bulk(_record_of(table.said, THEIRS, OURS).encode()))
        await table.ends()
        annex.world.require(text == TRANSFERS or table.view.myself.config_epoch > 3, "A claim has an old epoch")
    table = await Table.begin(annex, WITHOUT_RECORD)
    table.answer(UNKNOWN)
    table.peer.heard_ms = table.view.started_ms + 800  # this frame may have waited in a socket
    await table.stays(1.6)
    table.peer.heard_ms += 3000
    await table.ends()
    table = await Table.begin(annex, "SERVED receipt | | SERVED; DISPUTED offer | | GONE")
    table.answer(UNKNOWN)
    await table.ends(0.4)
    table = await Table.begin(annex, "SERVED offer | | SERVED; SERVED migrating | | SERVED")
    await table.node.answers(f"CLUSTER FORGET {THEIRS.decode()}")
    await table.ends(0.4)


@in_annex(**NODE)
async def judge_orphans(annex, chance) -> None:
    """Two censuses must agree, and each needs all shards.  They become rarer while they have no result."""
    foreign = "(theirs) | yours | ADOPTED; (theirs) given | yours | (theirs) given"
    for text, hindrance in [(CENSUS, "garbage"), (foreign, "silence"), ("(ours) | | ADOPTED", "restart")]:
        table = await Table.begin(annex, text)
        report = bulk(Report(*_masks(table.said, "held importing given yours deserted")).encode())
        table.third.script = {b"": report if text == foreign else bulk(b",,,,")}
        table.answer(UNKNOWN if text == foreign else bulk(b"x"))
        if hindrance == "silence":
            table.peer.flags, table.peer.heard_ms = table.peer.flags | PFAIL, 1
        await table.stays(4, noted=".*" if text == foreign else ".*cluster_census_failing.*")
        annex.world.require(
            table.third.count(b"REPLCONF") == 2, "A census without a result is repeated at another rate"
        )
        table.peer.flags &= ~PFAIL
        table.answer(UNKNOWN if text == foreign else report)
        if hindrance == "restart":
            await table.node.answers("SAVE")
            await table.node.stop()
            await table.node.boot()
        await annex.demand(lambda table=table: "no census" * (table.third.count(b"REPLCONF") < 3), 2)
        await annex.world.sleep(0.1)
        annex.world.require(not cluster_of(table.node).world.record.owned, "One census decides")
        await table.ends(1.2)
    await table.node.shows(0, noted="(?!.*census).*")
    annex.world.require(b"vacated" not in cluster_of(table.node).world.notes.texts, "A claimed slot stays vacant")


def _give_orders(table: Table) -> None:
    for slot, (action, *nodes) in table.said.items():
        words = [action.lstrip("!").encode(), *[OURS if each == "ours" else THEIRS for each in nodes]]
        reply = table.run(b"CLUSTER", b"SETSLOT", b"%d" % slot, *words)
        table.node.world.require(isinstance(reply, Exception) == ("!" in action), f"{action} gets {reply}")


@in_annex(**NODE)
async def judge_states(annex, chance) -> None:
    """A node makes its claims, its record and its keys agree: at a start, in a tick, and on an order."""
    table = await Table.begin(annex, STARTS, lambda table: (table.run(b"SAVE"), table.node.process.end(End.KILL)))
    await table.node.boot()
    await table.ends(0.4)
    await (await Table.begin(annex, TICKS)).ends(0.4)
    await (table := await Table.begin(annex, ORDERS, _give_orders)).ends(0.3)
    for slot in range(2, 22):
        table.peer.config_epoch = table.view.current_epoch = table.view.current_epoch + 1
        await table.node.answers(
            [["CLUSTER", "SETSLOT", slot, *each] for each in (["IMPORTING", THIRD], ["NODE", OURS])]
        )
        is_newest = table.cluster.world.record.epochs[-1] == (table.view.myself.config_epoch, 1 << slot)
        annex.world.require(is_newest, "A slot has not the epoch in which it came")
    await table.node.answers("CLUSTER BUMPEPOCH", b"")
    annex.world.require(len(table.cluster.world.record.epochs) == 2, "BUMPEPOCH does not renew just the claimed slots")


@in_annex(**NODE)
async def judge_successors(annex, chance) -> None:
    """A primary follows a later one of its shard, or the heir of its last slot as soon as nobody needs its receipts."""
    for text, epoch, flags, role in [
        ("DISPUTED | | ; SERVED | |", 3, 0, "slave"),
        ("DISPUTED elsewhere | | DISPUTED elsewhere; SERVED | | SERVED", 3, 0, "master"),
        ("DISPUTED | | SERVED", 2, 0, "master"),
        ("GONE | |", 3, 0, "slave"),
        ("GONE | | GONE", 2, 0, "master"),
        ("GONE | | GONE", 3, FAIL, "master"),
    ]:
        table = await Table.begin(annex, text)
        table.peer.shard_id, table.peer.config_epoch, table.peer.flags = OURS, epoch, table.peer.flags | flags
        await (table.ends(0.4) if role == "master" else annex.world.sleep(0.3))
        await table.node.shows(0, role=role)
    text = "ADOPTED receipt | NODE theirs | GONE receipt"
    table = await Table.begin(annex, text, _give_orders, cluster_allow_replica_migration="yes")
    table.answer(bulk(b""))
    await table.ends(0)
    table.answer(UNKNOWN)
    await table.node.shows(0.8, master_host=table.other.host)
    table.view.make_replica(table.peer, table.view.find(THIRD))
    await table.node.shows(master_host=table.third.host)
