"""One trial: a source with cargo, a target, the steps of a move between them, and what must hold when it has ended."""

import re
from functools import wraps
from itertools import permutations

from miniredis.cluster.cluster import Cluster
from miniredis.cluster.migration.slot_stream import SlotStream
from miniredis.dispatch.gates import GATE_HELD_KEYS, GATE_SLOT_EXPORT, GATE_SNAPSHOT
from simulation.machine import PORT
from simulation.replication_invariants import Watch
from simulation.slot_trials.cargo import ANSWER_S, BLESSED, SMALL, Cargo, ask
from simulation.slot_trials.rules import mistakes_of_moves
from simulation.slot_trials.wiretap import Hold, Wiretap
from simulation.story import shown
from simulation.wire import Error, fields_of, parse
from simulation.world import EPOCH_S, Cause

OK = b"OK"
#: An undisturbed step ends within this time; with hot-memory the target may wait for a checkpoint after every few keys.
STEP_S, STEP_ON_DISK_S = 3.0, 9.0
#: A node gives up a request to another one after this time.
TIMEOUT_S = 10.0
#: For each step of a move: what the source has just sent, and the state that it shows.
STEPS = {
    "connecting": (rb"\nINFO\r", b"connecting"),
    "establishing": (rb"ESTABLISH", b"connecting"),
    "copying": (rb"\{t\d+\}", b"snapshotting"),
    "paused": (rb"\{t\d+\}|FINISH", b"failover-paused"),
    "offered": (rb"FINISH", b"failover-granted"),
    "taken": (rb"FINISH", b"failover-granted"),
}
#: The source stops sending changes without a pause after fewer requests than this.
MOST_REQUESTS = 80
#: It takes too long to find tags for a primary with so few slots.
FEW_SLOTS = 99


def cluster_of(machine) -> Cluster:
    return machine.engine.parts.get(Cluster)


def listed(machine, question: str) -> list[dict]:
    return [fields_of(each) for each in parse(machine.peek(f"CLUSTER {question}"))[0]]


def leftover(machine) -> str:
    """What a node still holds of moves that have ended."""
    cluster, engine = cluster_of(machine), machine.engine
    world, owners = cluster.world, [getattr(each, "__self__", None) for each in engine.storage.on_unlogged_change]
    parts = {
        "a move": cluster.migrations.exports() + cluster.migrations.imports(),
        "an import task": [each for each in cluster.imports.tasks if not each.is_over],
        "a transfer in its record": world.record.transfers,
        "copies in its record": world.record.copies,
        "undecided slots": cluster.ownership.in_handover or world.held.slots or world.importing,
        "its writers waiting": engine.pause.is_on() or engine.admission.gates & (GATE_SLOT_EXPORT | GATE_HELD_KEYS),
        "a stream": [each for each in owners if isinstance(each, SlotStream)]
        + [each for each in engine.delivery.write_listeners if type(each).__module__ == SlotStream.__module__],
        "a snapshot": getattr(engine.admission.rules.get(GATE_SNAPSHOT), "running", None),
        "the rights of a move": [each for each in engine.clients.sessions.values() if each.takes_slots],
    }
    return next((f"{machine} keeps {name}" for name, part in parts.items() if part), "")


def trial_of(fits=lambda site, source, target: True, cargo: str = f"{SMALL}; {BLESSED}"):
    """Makes an act of a coroutine that gets a trial.  It needs a calm cluster with two primaries that fit."""

    def pairs_of(site) -> list[tuple]:
        primaries = [each for each in site.primaries() if len(cluster_of(each).view.myself.slots) > FEW_SLOTS]
        return [pair for pair in permutations(primaries, 2) if fits(site, *pair)]

    def decorate(ordeal):
        @wraps(ordeal)
        async def act(site, chance) -> None:
            if not await site.calms_down():
                return
            await site.demand(lambda: next(filter(None, map(leftover, site.machines)), ""), 2 * TIMEOUT_S)
            if not site.problem() and (pairs := pairs_of(site)):
                trial = Trial(site, chance, *chance.choice(pairs))
                await trial.cargo.fill(trial.source, cargo)
                await ordeal(trial, chance)
                await trial.end()
                site.world.counts[f"trials: {ordeal.__name__}"] += 1

        act.suits = pairs_of
        return act

    return decorate


def has_replica(site, source, target) -> bool:
    return len(site.shard_of(source)) > 1


def target_has_replica(site, source, target) -> bool:
    return has_replica(site, target, source)


def synchronous(site, source, target) -> bool:
    return site.is_synchronous


def asynchronous(site, source, target) -> bool:
    return not site.is_synchronous


def may_lag(site, source, target) -> bool:
    """Whether the source has a replica that it does not wait for."""
    return has_replica(site, source, target) and not site.is_synchronous


def can_restart(site, source, target) -> bool:
    """Whether the source comes back as a primary with all its keys."""
    return site.settings["appendonly"] == "yes" and not has_replica(site, source, target)


class Trial:
    def __init__(self, site, chance, source, target) -> None:
        self.site, self.world, self.chance, self.source, self.target = site, site.world, chance, source, target
        self.cargo = Cargo(site, chance, source)
        self.slots = sorted(self.cargo.slots)
        self.tap = site.network.tap = Wiretap()
        self.step_s = STEP_ON_DISK_S if "hot-memory" in site.plan.features else STEP_S
        #: The step at which the move is stopped, and when that move has begun.
        self.step, self.began_s = "", 0.0
        self._settings: dict = {}
        self._constants: dict = {}
        self._writing = None
        self._watches = [Watch(each, mistakes_of_moves) for each in (source, target)]
        for watch in self._watches:
            watch.machine.on_turn.append(watch)
        site.strike(Cause.RESHARD, source, target)
        self.world.tell("operator", f"tries the slots {self.slots} of {source} with {target}")

    async def end(self) -> None:
        for hold in self.tap.holds:
            hold.end()
        for (machine, name), value in self._settings.items():
            await self.expect(machine, (["CONFIG", "SET", name, value], OK))
        for (module, name), value in self._constants.items():
            setattr(module, name, value)
        for slot in [*self.slots, self.cargo.spare_slot]:
            await self.expect(self.site.primary_of(slot), (f"CLUSTER FLUSHSLOT {slot}", OK))
        await self.replicas_catch_up()
        self.site.network.tap = None
        for watch in self._watches:
            watch.machine.on_turn.remove(watch)

    def turn_round(self) -> None:
        self.source, self.target = self.target, self.source

    # -- commands

    async def expect(self, machine, *cases: tuple, database: int = 0, seconds: float = ANSWER_S) -> list:
        """Each case is a call and its reply; for an error the beginning of that, and `...` for any that is no error."""
        commands = [self.cargo.words(call) if isinstance(call, str) else call for call, _ in cases]
        replies = await ask(machine, commands, database, seconds)
        for (call, wanted), reply in zip(cases, replies, strict=True):
            if isinstance(wanted, Error):
                is_right = isinstance(reply, Error) and reply.startswith(wanted)
            else:
                is_right = not isinstance(reply, Error) and wanted in (..., reply)
            self.world.require(is_right, f"{machine} answers {shown(call)} with {shown(reply)}, not {shown(wanted)}")
        return replies

    async def waits(self, coroutine, what: str):
        """Begin a request that must not be answered yet; returns its Deferred."""
        request = self.world.spawn(coroutine)
        await self.linger()
        self.world.require(not request.called, f"{what} does not wait")
        return request

    async def linger(self) -> None:
        """Long enough for a request on a new connection."""
        await self.world.sleep(0.04 + 12 * self.site.network.delay_s)

    async def set(self, machine, name: str, value) -> None:
        """Change a directive until the end of the trial."""
        [(_, old), _] = await self.expect(machine, (["CONFIG", "GET", name], ...), (["CONFIG", "SET", name, value], OK))
        self._settings.setdefault((machine, name), old)

    def shrink(self, module, **constants: int) -> None:
        """Change constants of all servers until the end of the trial."""
        for name, value in constants.items():
            self._constants.setdefault((module, name), getattr(module, name))
            setattr(module, name, value)

    def stir(self) -> None:
        """Begin some writes of the cargo, unless the last ones still wait."""
        if self._writing is None or self._writing.called:
            self._writing = self.world.spawn(self.cargo.change(self.source))

    def id_of(self, machine) -> str:
        return self.site.id_of(machine)

    def redirection(self, kind: str, machine) -> Error:
        return Error(f"{kind} {self.cargo.slots[0]} {machine.host}:{PORT}".encode())

    def bounds(self) -> str:
        return " ".join(f"{slot} {slot}" for slot in self.slots)

    def order(self) -> str:
        return f"CLUSTER MIGRATESLOTS SLOTSRANGE {self.bounds()} NODE {self.id_of(self.target)}"

    # -- the steps of a move

    async def move(self) -> None:
        self.began_s = self.world.now
        await self.expect(self.source, (self.order(), OK))

    async def move_while_writing(self) -> None:
        self.stir()
        await self.move()
        await self.keep_writing()

    async def keep_writing(self) -> None:
        for _ in range(150):
            if self.site.owners_of(self.slots[0]) == [self.target]:
                break
            self.stir()
            await self.world.sleep(self.site.network.delay_s + 0.001)

    def hold(self, pattern: bytes) -> Hold:
        return self.tap.hold(self.source, self.target, pattern)

    async def caught(self, hold: Hold):
        """The connection that this hold stops next."""
        await self.until(lambda: "" if hold.links else f"no node sends {hold.pattern.pattern}")
        return hold.links[-1]

    async def stop_at(self, step: str) -> Hold:
        """Begin a move, and stop it there.  One that has nothing to send in its pause stops at `offered` instead."""
        await self.set(self.source, "slot-migration-max-failover-repl-bytes", 1 if step == "copying" else "10mb")
        self.step, hold = step, self.hold(STEPS[step][0])
        await self.move()
        link = await self.caught(hold)
        for _ in range(MOST_REQUESTS if step == "paused" else 0):
            if (state := self.report(self.source)[b"state"]) != b"snapshotting":
                self.step = "paused" if state == b"failover-paused" else "offered"
                break
            if self._writing is None or self._writing.called:
                self._writing = self.world.spawn(self.cargo.write(self.source, ["INCR @n"], refusals=("MOVED",)))
            await self.linger()
            hold.pass_on()
            await self.caught(hold)
        if step == "taken":
            hold.pass_on()
            hold.take(link.other)
            await self.shows(self.target, b"success")
        elif self.step not in ("connecting", "establishing"):
            await self.shows(self.target, b"receive-snapshot", seconds=0)
        await self.shows(self.source, STEPS[self.step][1], seconds=0)
        self.world.tell("operator", f"has stopped the move at {self.step}")
        return hold

    async def depose(self, old):
        """Let a replica that has all writes take over, and return it when the old primary follows it."""
        await self.replicas_catch_up()
        new = self.chance.choice(self.site.shard_of(old)[1:])
        self.site.strike(Cause.FAILOVER, old, new)
        await self.expect(new, (f"CLUSTER FAILOVER {'FORCE' if self.site.is_synchronous else 'TAKEOVER'}", OK))
        await self.until(lambda: "" if self.site.followed_by(old) is new else f"{new} does not replace {old}", 8)
        self.source, self.target = (new if each is old else each for each in (self.source, self.target))
        return new

    # -- checks

    async def until(self, obstacle, seconds: float | None = None) -> None:
        await self.site.demand(obstacle, self.step_s if seconds is None else seconds)

    async def replicas_catch_up(self) -> None:
        offsets = {each: each.offset() for each in self.site.primaries()}

        def late() -> list[str]:
            return [str(each) for each in self.site.machines if not each.has_all_of(offsets)]

        await self.until(lambda: f"{late()} stay behind" if late() else "", 2 * TIMEOUT_S)

    def report(self, machine) -> dict:
        return next(iter(listed(machine, "GETSLOTMIGRATIONS")), {})

    async def shows(self, machine, state: bytes, message: bytes = b"", seconds: float | None = None) -> None:
        """Its newest move gets this state, and a message that begins so."""

        def obstacle() -> str:
            report = self.report(machine)
            is_right = report.get(b"state") == state and report[b"message"].startswith(message)
            return "" if is_right else f"{machine} reports {report}, not {state} {message}"

        await self.until(obstacle, seconds)

    def require_logged(self, machine, text: str) -> None:
        self.world.require(machine.has_logged(text, self.began_s), f"{machine} does not log {text!r}")

    async def arrives(self) -> None:
        """The move succeeds, and both nodes report it so."""
        for machine, operation in ((self.source, b"EXPORT"), (self.target, b"IMPORT")):
            await self.shows(machine, b"success")
            report, ids = self.report(machine), [self.id_of(each).encode() for each in (self.source, self.target)]
            facts = [report[name] for name in (b"operation", b"source_node", b"target_node", b"message")]
            times = [int(self.began_s), *[report[name] - EPOCH_S for name in (b"create_time", b"last_ack_time")]]
            times += [report[b"last_update_time"] - EPOCH_S, self.world.now + 0.1]
            slots = [*map(int, re.findall(rb"\d+", report[b"slot_ranges"]))]
            is_right = facts == [operation, *ids, b""] and times == sorted(times) and {*slots} == {*self.slots}
            self.world.require(is_right, f"{machine} reports {report}")
        await self.ends_with(self.target)

    async def ends_with(self, owner, seconds: float | None = None) -> None:
        """All nodes agree on this owner.  Its shard has all keys, no other has any, and nothing of a move is left."""
        await self.until(lambda: self.obstacle(owner), seconds)
        if self._writing is not None:
            await self._writing
        other = self.source if owner is self.target else self.target
        await self.cargo.write(owner, ["INCR @count"], seconds=ANSWER_S)
        await self.expect(other, ("GET @plain", self.redirection("MOVED", owner)))
        await self.replicas_catch_up()
        for machine in self.site.shard_of(owner):
            self.cargo.require_at(machine, self.slots)

    def obstacle(self, owner) -> str:
        shard = self.site.shard_of(owner)
        for machine in self.site.machines:
            if not machine.is_ready or not cluster_of(machine).view.is_up:
                return f"{machine} does not serve"
            cluster = cluster_of(machine)
            for slot in self.slots:
                if getattr(cluster.view.owners[slot], "id", b"") != cluster_of(owner).view.myself.id:
                    return f"{machine} does not know {owner} as the owner of {slot}"
                if bool(cluster.world.record.owned >> slot & 1) != (machine in shard):
                    return f"the record of {machine} is wrong about {slot}"
                if machine not in shard and cluster.world.keys_in(slot):
                    return f"{machine} keeps keys of {slot}"
            if left := leftover(machine):
                return left
        links = [
            each for each in self.tap.links_with(rb"SYNCSLOTS|slot-recor|slot-census|node-token") if each.connected
        ]
        return f"{links[0].owner.machine} keeps the connection of a move" if links else ""
