"""Lets every write of the registry meet a key at each boundary: with an expiry, just expired, on disk, or being moved.

Chance seldom brings a rare command and a rare state together, so an operation prepares new keys for each call.  They
stay until the audit, which compares them on the replicas and in the log.  The usual checks judge the replies.
"""

from miniredis.cluster.cluster import Cluster
from miniredis.commands.declaration import BLOCKING, WRITE
from miniredis.keyspace.slots import LEAVING, key_slot
from simulation import resharding, templates
from simulation.calls import KINDS, MEMBERS, OF_CLIENTS, Calls, is_excused, repertoire
from simulation.clients import Client
from simulation.contents import NEVER
from simulation.world import EPOCH_S

#: Each state of a key, as it ends the name of a mark.
STATES = "has an expiry", "has expired", "has fields with an expiry", "has expired fields", "is cold", "is being moved"
EXPIRING, EXPIRED, EXPIRING_FIELDS, EXPIRED_FIELDS, COLD, MOVING = STATES
#: Workloads that do not name these operations try only so many calls at a time.
SAMPLE = 12
#: The calls of one pipeline, and how often a command that has missed its state is tried.
BATCH, TRIES = 12, 8
FIELDS = MEMBERS.split()
SLOT = key_slot(b"a")


def keyed_writes(commands) -> dict[bytes, str]:
    """The name and the group of each write that names a key, and that clients send."""
    writes = [each for each in commands if each.code and each.flags & WRITE and each.key_specs]
    writes = [each for each in writes if not is_excused(each.full_name.decode(), templates.EXCUSED)]
    return {each.full_name: each.group for each in writes if each.name not in OF_CLIENTS}


class NewKeys(Calls):
    """Each call has keys that no other has had."""

    number = 1000

    def key(self, kind: str) -> bytes:
        self.number += 1
        return f"{{a}}{kind}:{self.number}".encode()


class Prober(Client):
    def __init__(self, site, state: str) -> None:
        super().__init__(site, f"prober{site.world.now:.0f}")
        self.state, self.calls = state, NewKeys(site.world, site.plan, self.chance)
        self.calls.number += 10_000 * STATES.index(state)
        self.met: set[bytes] = set()
        self.is_of_fields = state in (EXPIRING_FIELDS, EXPIRED_FIELDS)
        writes = keyed_writes(site.commands)
        self.wanted = {name for name in writes if writes[name] == "hash" or not self.is_of_fields}
        self.wanted -= {name.lower() for name in self.calls.refused()}
        if "meet_" not in site.plan.workload.actions:
            self.wanted = {*self.chance.sample(sorted(self.wanted), SAMPLE)}

    def keys_of(self, argv: list[bytes]) -> list[bytes]:
        return [argv[at] for at in self.site.commands.find(argv).key_positions(argv)]

    def _draw(self) -> list[list[bytes]]:
        """One call of each write that has not met the state yet."""
        drawn = {}
        for group in [*KINDS, "generic"]:
            for call in [*repertoire(group), *templates.calls_in(templates.FREQUENT.get(group, ""))]:
                argv = self.calls.words(self.chance.choice(KINDS) if group == "generic" else group, call)
                if (name := self.site.commands.find(argv).full_name) in self.wanted - self.met:
                    drawn.setdefault(name, []).append(argv)
        return [self.chance.choice(calls) for calls in drawn.values()]

    def _filling(self, key: bytes) -> list:
        """Commands that give a key a value of its kind."""
        kind = key[3:].partition(b":")[0].decode()
        if kind in ("hash", "doc"):
            return [["HSET", key, "stays", 0, *[word for field in FIELDS for word in (field, 1)]]]
        calls = templates.calls_in(templates.FREQUENT.get(kind, "SET <string> 1"))
        calls = [call for call in calls if "<many>" not in call]
        calls = [self.calls.fill(call.replace(f"<{kind}>", key.decode())) for call in calls[:4]]
        return [each for each in calls if self.site.commands.find(each).flags & (WRITE | BLOCKING) == WRITE]

    def is_in_state(self, machine, key: bytes) -> bool:
        now_ms = (EPOCH_S + self.world.now + machine.clock_error_s) * 1000
        if self.state == MOVING:
            exports = machine.engine.parts.get(Cluster).migrations.exports()
            return bool(exports) or machine.checker.mirror.slot_state(SLOT) == LEAVING
        if self.state == COLD:
            return machine.engine.keyspace.databases[0].table.address(key) is not None
        facts = machine.checker.mirror.state((0, key))
        ends = [end for end, expiry, _ in facts if end != NEVER and (expiry < 0) == self.is_of_fields]
        return any((end < now_ms) == (self.state in (EXPIRED, EXPIRED_FIELDS)) for end in ends)

    async def prepare(self, calls: list) -> None:
        keys = [key for argv in calls for key in self.keys_of(argv)]
        await self.follow(self.primary(), [command for key in keys for command in self._filling(key)])
        ms = 1 if self.state in (EXPIRED, EXPIRED_FIELDS) else 9_000_000
        if self.is_of_fields:
            await self.follow(self.primary(), [["HPEXPIRE", key, ms, "FIELDS", len(FIELDS), *FIELDS] for key in keys])
        elif self.state in (EXPIRING, EXPIRED):
            await self.follow(self.primary(), [["PEXPIRE", key, ms] for key in keys])
        await self.world.sleep(0.003)

    async def send(self, calls: list) -> None:
        machine = self.primary()
        keys = [self.keys_of(argv) for argv in calls]
        were_in_state = [machine.is_ready and any(self.is_in_state(machine, key) for key in each) for each in keys]
        await self.follow(machine, calls)
        have_run = [each.argv for each in self.connections[machine].requests[-len(calls) :] if each.has_run]
        for argv, was_in_state in zip(calls, were_in_state, strict=True):
            if was_in_state and argv in have_run:
                self.met.add(self.site.commands.find(argv).full_name)

    async def probe(self, meet) -> None:
        """`meet` sends calls whose keys are prepared."""
        for _ in range(TRIES if len(self.wanted) > SAMPLE else 1):
            if calls := self._draw():
                await self.prepare(calls)
                await meet(calls)
        self.world.counts.update(f"missed: {name.decode()} {self.state}" for name in self.wanted - self.met)
        if self.wanted == self.met and len(self.wanted) > SAMPLE:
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
