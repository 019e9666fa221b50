"""The clients that a workload adds (workloads.py), and the choice of all clients of a run."""

from miniredis.keyspace.slots import key_slot
from simulation import templates
from simulation.clients import BulkWriter, Cache, Client, Flood, Searcher, Subscriber, Worker
from simulation.session_client import SessionClient
from simulation.sessions import sessions_of


class Writer(Worker):
    """Sends the calls of the workload.  `&` joins those of a pipeline, and one that begins with EVAL is a script."""

    def __init__(self, site, name: str) -> None:
        super().__init__(site, name)
        self.is_guest, self.database = False, self.plan.database

    def pipeline(self, calls: str) -> list:
        commands = [self.calls.fill(call) for call in self.chance.choice(templates.calls_in(calls)).split("&")]
        return [self.script(commands[1:])] if commands[0] == [b"EVAL"] else commands

    async def step(self) -> None:
        for _ in range(3):
            self.calls.tag = self.site.busy_tag or self.chance.choice(self.site.tags) if self.site.is_cluster else "a"
            await self.follow(self.primary(), self.pipeline(self.plan.workload.calls))


class Consumer(Writer):
    """Its user has the rule use-reserve."""

    def greeting(self) -> list:
        return [f"HELLO {self.resp} AUTH worker secret", *super().greeting()[1:]]


class Producer(Writer):
    """Only adds jobs, and faster than the others take them."""

    async def step(self) -> None:
        self.calls.tag = "a"
        await self.follow(self.primary(), self.pipeline(" & ".join(["RPUSH <queue> <job>"] * 5)))


class Archivist(Writer):
    """Stores many keys once, and then deletes one now and then.  So old segments stay, with a few dead records."""

    async def step(self) -> None:
        self.calls.tag = "a"
        if self.steps < 4:
            words = [word for number in range(40) for word in (f"{{a}}archive:{40 * self.steps + number}", "<member>")]
            await self.follow(self.primary(), [self.calls.fill(" ".join(["MSET", *words]))])
        else:
            verb = self.chance.choice([["DEL"], ["DEL"], ["PEXPIRE", 9_000_000], ["PERSIST"]])
            await self.follow(self.primary(), [[verb[0], f"{{a}}archive:{self.chance.randrange(160)}", *verb[1:]]])


class Reader(Writer):
    """Sends the reads of the workload to any server that runs, also to one whose role is changing."""

    def pause_s(self) -> float:
        return super().pause_s() / (3 if self.site.is_moving else 1)

    async def step(self) -> None:
        replicas = [each for each in self.site.machines if each.is_ready and not each.is_primary]
        await self.ask(self.chance.choice(self.site.machines + replicas), self.pipeline(self.plan.workload.reads))


class StaleReader(Writer):
    """While two servers act as the primary, it writes to the newer one, and reads that key from the older."""

    def pause_s(self) -> float:
        return self.chance.uniform(0.02, 0.1)

    async def step(self) -> None:
        key = f"{{{self.calls.tag}}}{self.name}"
        owners = self.site.owners_of(key_slot(self.calls.tag.encode())) or [self.primary()]
        old, *_, new = sorted(owners * 2, key=lambda machine: machine.promoted_s)
        # It writes at no other time, since that write would wait for the replicas of a primary that is cut off.
        if old is new or await self.ask(new, [["SET", key, self.steps]]) != [b"OK"]:
            return
        self.world.reach("a client reads from a deposed primary")
        script = self.script([[b"GET", key.encode()]])
        await self.ask(old, self.chance.choice([[["GET", key]], ["MULTI", ["MGET", key], "EXEC"], [script]]))


class SparseWriter(Client):
    """Fills and empties the slots that no other client uses, so that a range often has an empty one as it moves."""

    def pause_s(self) -> float:
        return max(self.site.network.delay_s, 0.002) if self.site.is_moving else super().pause_s()

    async def step(self) -> None:
        self.calls.tag = self.site.sparse_tags[int(self.name[-1]) % len(self.site.sparse_tags)]
        key = f"{{{self.calls.tag}}}{self.name}"
        await self.follow(self.primary(), [["GETDEL", key] if self.steps % 2 else ["SET", key, self.steps, "GET"]])


def clients_of(site) -> list[Client]:
    features, wanted = site.plan.features, site.plan.workload.clients.split()
    classes = [Worker] * site.chance.choice([2, 3] if wanted else [3, 6, 20])
    classes += [Subscriber] * 2 * ("messages" in features) + [Cache] * ("caching" in features)
    classes += [Flood] * ("flood" in features) + [BulkWriter] * ("bulk" in features)
    classes += [Searcher] * 3 * (site.plan.kinds.count("doc") > 1 and not wanted)
    classes += [SessionClient] * ("sessions" in features)
    kinds = Writer, Archivist, Consumer, Producer, Reader, StaleReader, SparseWriter, Searcher, SessionClient
    named = {each.__name__: each for each in kinds}
    classes += [named[site.chance.choice(name.split("|"))] for name in wanted or ["SparseWriter"] * site.is_cluster]
    return [
        each(site, f"{each.__name__.lower()}{number}", *[sessions_of(site)] * (each is SessionClient))
        for number, each in enumerate(classes)
    ]
