"""Lets every write of the registry meet a key at each boundary: with an expiry, just expired, on disk, or being moved.

Chance seldom brings a rare command and a rare state together, so an operation prepares new keys for each call.  They
stay until the audit, which compares them on the replicas and in the log.  The usual checks judge the replies.
A write counts if it changes the data.  One that cannot, as RENAME of an expired key or SETNX of a cold one, needs a
call that would do so in the *opposite* state: with live keys in the place of expired ones, or the reverse.
"""

from itertools import count

from miniredis.cluster.cluster import Cluster
from miniredis.commands.declaration import WRITE
from miniredis.keyspace.slots import LEAVING, key_slot
from miniredis.resp.errors import ReplyError
from simulation import resharding, templates
from simulation.calls import KINDS, MEMBERS, OF_CLIENTS, is_excused, repertoire
from simulation.clients import Client
from simulation.contents import NEVER
from simulation.plain import PlainEngine
from simulation.wire import words_of
from simulation.world import EPOCH_S

#: Each state of a key, as it ends the name of a mark.
STATES = "has an expiry", "has expired", "has fields with an expiry", "has expired fields", "is cold", "is being moved"
EXPIRING, EXPIRED, EXPIRING_FIELDS, EXPIRED_FIELDS, COLD, MOVING = STATES
#: Workloads that do not name these operations try only so many calls at a time.
SAMPLE = 12
#: The calls of one pipeline; how often a command that has missed its state is tried, and drawn for each try.
BATCH, TRIES, DRAWS = 12, 8, 200
HASH = f"HSET <key> stays 0 {MEMBERS.replace(' ', ' 1 ')} 1; HIMPORT PREPARE row a b"
SLOT = key_slot(b"a")


class Prober(Client):
    def __init__(self, site, state: str) -> None:
        super().__init__(site, f"prober{site.world.now:.0f}")
        numbers = count(100_000 * STATES.index(state) + 1000)  # each call has keys that no other has had
        self.calls.key = lambda kind: f"{{a}}{kind}:{next(numbers)}".encode()
        self.database, self.spare = 0, PlainEngine(site, self.primary().process)
        self.spare.ask(words_of(templates.INDEXES[0]))
        self.state, self.is_of_fields, self.is_expired = state, "fields" in state, "expired" in state
        writes = [each for each in site.commands if each.code and each.flags & WRITE and each.key_specs]
        wanted = {each.full_name for each in writes if each.group == "hash" or not self.is_of_fields}
        # A server takes the two commands on bits only from its log or its primary.
        wanted -= {*OF_CLIENTS, b"bitconvert", b"bitroarop", *map(bytes.lower, self.calls.refused())}
        wanted = sorted(name for name in wanted if not is_excused(name.decode(), templates.EXCUSED))
        self.wants_all = "meet_" in site.plan.workload.actions
        #: For each write that has not met the state yet: its calls of `repertoire`, each with its group.
        self.missing = {name: [] for name in (wanted if self.wants_all else self.chance.sample(wanted, SAMPLE))}
        for group in [*KINDS, "generic"]:
            for call in [*repertoire(group), *templates.calls_in(templates.FREQUENT.get(group, ""))]:
                name = site.commands.find(self.calls.words("string", call)).full_name
                self.missing.get(name, []).append((group, call))

    def keys_of(self, argv: list[bytes]) -> list[bytes]:
        return [word for word in argv if word.startswith(b"{a}")]

    def _draw(self, forms: list) -> list[tuple]:
        """At most one call, with the commands that prepare its keys, and whether it must then change the data."""
        found = []
        for number in range(DRAWS):
            group, call = self.chance.choice(forms)
            argv = self.calls.words(self.chance.choice(KINDS) if group == "generic" else group, call)
            keys = self.keys_of(argv)[: 1 if number % 3 == 2 else None]  # some need a target that is absent
            own = self._preparation(keys, self.is_expired, is_rich := number % 2 == 1)
            if self._changes(argv, own):
                return [(argv, own, True)]
            found += [(argv, own, False)] * self._changes(argv, self._preparation(keys, not self.is_expired, is_rich))
            if len(found) == 3:
                break
        return found[:1]

    def _preparation(self, keys: list, is_expired: bool, is_rich: bool) -> list:
        """Commands that give each key a value of its kind, and then an expiry."""
        calls, ms, fields = [], 1 if is_expired else 8_000_000, f"FIELDS {len(MEMBERS.split())} {MEMBERS}"
        for key in map(bytes.decode, keys):
            kind = key[3:].partition(":")[0]
            own = templates.calls_in(HASH if kind in ("hash", "doc") else templates.FREQUENT[kind])[:2]
            own += [call for call in templates.RICHER if is_rich and (f"<{kind}>" in call or "<key>" in call)]
            if is_expired or is_rich or self.state not in (COLD, MOVING):
                own.append(f"HPEXPIRE <key> {ms} {fields}" if self.is_of_fields else f"PEXPIRE <key> {ms}")
            calls += [call.replace(f"<{kind}>", key).replace("<key>", key) for call in own if "<many>" not in call]
        return [self.calls.fill(call.replace("<first>", keys[0].decode())) for call in calls]

    def _changes(self, argv: list[bytes], preparation: list) -> bool:
        """Whether a call changes the data of the spare engine, when that has deleted the expired keys."""
        spare, engine, keys = self.spare, self.spare.engine, self.keys_of(argv)
        engine.keyspace.clock.now_ms = int((EPOCH_S + self.world.now) * 1000)
        for command in [[b"DEL", *keys], *preparation]:
            spare.execute(spare.session, command)
        engine.keyspace.clock.now_ms += 2
        spare.execute(spare.session, [b"EXISTS", *keys])
        before = engine.effects.dirty
        return not isinstance(spare.execute(spare.session, argv), ReplyError) and engine.effects.dirty != before

    def is_in_state(self, machine, key: bytes) -> bool:
        now_ms = (EPOCH_S + self.world.now + machine.clock_error_s) * 1000
        if self.state == MOVING:
            exports = machine.engine.parts.get(Cluster).migrations.exports()
            return bool(exports) or machine.checker.mirror.slot_state(SLOT) == LEAVING
        if self.state == COLD:
            return machine.engine.keyspace.databases[0].table.address(key) is not None
        facts = machine.checker.mirror.state((0, key))
        ends = [end for end, expiry, _ in facts if end != NEVER and (expiry < 0) == self.is_of_fields]
        return any((end < now_ms) == self.is_expired for end in ends)

    async def send(self, calls: list) -> None:
        machine = self.primary()
        in_state = [argv for argv in calls if machine.is_ready and self.is_in_state(machine, self.keys_of(argv)[0])]
        await self.follow(machine, calls)
        for request in self.connections[machine].requests[-len(calls) :]:
            is_enough = request.has_changed or (request.has_run and request.argv in self.unchanging)
            if is_enough and not request.is_excused and request.argv in in_state:
                self.missing.pop(self.site.commands.find(request.argv).full_name, None)

    async def probe(self, meet) -> None:
        """`meet` sends calls whose keys are prepared."""
        for _ in range(TRIES if self.wants_all else 1):
            with self.primary().process.inspected():
                drawn = [each for forms in self.missing.values() for each in self._draw(forms)]
            if drawn:
                self.unchanging = [argv for argv, _, changes in drawn if not changes]
                await self.follow(self.primary(), [command for _, preparation, _ in drawn for command in preparation])
                await self.world.sleep(0.003)
                await meet([argv for argv, *_ in drawn])
        self.world.counts.update(f"missed: {name.decode()} {self.state}" for name in self.missing)
        if self.wants_all and not self.missing:
            self.world.reach(f"each write meets a key that {self.state}")
        for connection in self.connections.values():
            connection.close()

    async def send_all(self, calls: list) -> None:
        for first in range(0, len(calls), BATCH):
            await self.send(calls[first : first + BATCH])


async def meet_expiries(site, chance) -> None:
    for state in (EXPIRING, EXPIRING_FIELDS):
        await (prober := Prober(site, state)).probe(prober.send_all)


async def meet_expired_keys(site, chance) -> None:
    """Active expiry is off, so that the keys stay until a command finds them.  The other clients meet theirs too."""
    machine = site.primary_of(SLOT)
    await machine.call("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    for state in (EXPIRED, EXPIRED_FIELDS):
        await (prober := Prober(site, state)).probe(prober.send_all)
    await site.insist(machine, "DEBUG", "SET-ACTIVE-EXPIRE", 1)


async def meet_cold_keys(site, chance) -> None:
    async def meet(calls: list) -> None:
        machine, usual = prober.primary(), site.settings["hot-memory"]
        keys = [key for argv in calls for key in prober.keys_of(argv)]
        await site.configure({"hot-memory": "1000"})
        await machine.call("BGREWRITEAOF")
        await site.world.until(lambda: machine.is_ready and (machine.is_saving() or any(map(is_warm, keys))), 1)
        await site.configure({"hot-memory": usual})
        await prober.send_all(calls)

    def is_warm(key: bytes) -> bool:
        machine = prober.primary()
        return machine.engine.keyspace.databases[0].table.contains(key) and not prober.is_in_state(machine, key)

    await (prober := Prober(site, COLD)).probe(meet)


async def meet_moving_keys(site, chance) -> None:
    async def meet(calls: list) -> None:
        moving = site.world.spawn(resharding.move_slot(site, chance, SLOT))
        while calls and not moving.called:
            if prober.primary().is_ready and prober.is_in_state(prober.primary(), b""):
                await prober.send(calls[: 4 * BATCH])
                del calls[: 4 * BATCH]
            await site.world.sleep(site.network.delay_s)
        await moving
        prober.forget_primaries()

    await (prober := Prober(site, MOVING)).probe(meet)


def operations_of(site) -> list:
    found = [meet_expiries, meet_expired_keys] + [meet_cold_keys] * ("hot-memory" in site.plan.features)
    return found + [meet_moving_keys] * site.is_cluster
