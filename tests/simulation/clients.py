"""The clients of a run.  Each sends a pipeline, waits for its replies however long that takes, and pauses."""

from collections import Counter

from twisted.internet.defer import Deferred

from miniredis.keyspace.slots import key_slot
from simulation import templates
from simulation.calls import CONSTANT_WORDS, Calls
from simulation.connection import Connection
from simulation.contents import ABSENT, agree, state_at
from simulation.story import shown
from simulation.wire import Error

#: After these errors a client looks for the primary again.
MISDIRECTED = {"LOST", "READONLY", "MOVED", "MASTERDOWN", "NOREPLICAS", "UNCONFIRMED", "CLUSTERDOWN"}
BULK_KEYS = 16


def _end_pause(pause: Deferred) -> None:
    if not pause.called:
        pause.callback(None)


class Client:
    resp = 3

    def __init__(self, site, name: str) -> None:
        self.site, self.world, self.plan, self.name = site, site.world, site.plan, name
        self.chance = site.world.chance(name)
        self.calls = Calls(site.world, site.plan, self.chance)
        self.is_guest = False
        self.database = site.plan.database
        self.connections: dict = {}
        self.steps = 0
        self._pause = Deferred()
        self._primaries: dict = {}

    async def run(self) -> None:
        while True:
            self._pause = Deferred()
            self.world.at(self.world.now + self.pause_s(), _end_pause, self._pause)
            await self._pause
            if not self.site.is_quiet:
                self.calls.tag = self.chance.choice("aaab" if self.is_guest else self.site.busy_tag or self.site.tags)
                await self.step()
                self.steps += 1

    def pause_s(self) -> float:
        return self.chance.uniform(0, 2 * self.site.pause_s())

    def hurry(self) -> None:
        _end_pause(self._pause)

    async def step(self) -> None:
        raise NotImplementedError

    def audit(self) -> str:
        """Describe a missing message or a stale cached value of this client; empty if there is none."""
        return ""

    def obstacle(self) -> str:
        """What the client still waits for; empty between two of its steps."""
        for machine, connection in self.connections.items():
            if request := connection.unanswered():
                return f"{machine} does not answer {shown(request.argv)} of {self.name}"
        return ""

    def forget_primaries(self) -> None:
        self._primaries.clear()

    def primary(self):
        """It keeps to a primary that answers, also if that was replaced."""
        if self.calls.tag not in self._primaries:
            self._primaries[self.calls.tag] = self.site.primary_of(key_slot(self.calls.tag.encode()))
        return self._primaries[self.calls.tag]

    def greeting(self) -> list:
        password = self.site.settings.get("requirepass")
        login = "AUTH guest secret" if self.is_guest else f"AUTH default {password}" if password else ""
        return [f"HELLO {self.resp} {login}", f"SELECT {self.database}", *["READONLY"] * self.site.is_cluster]

    def pushed(self, connection, message: list) -> None:
        self.world.fail(f"{self.name} gets {message} without asking")

    async def ask(self, machine, commands: list) -> list:
        connection = self.connections.get(machine)
        if connection is None or connection.is_lost:
            connection = self.connections[machine] = Connection(self.site, machine, self.name)
            connection.on_push = lambda message: self.pushed(connection, message)
            if any(isinstance(reply, Error) for reply in await connection.ask(self.greeting())):
                connection.close()
                connection.is_lost = True
        replies = await connection.ask(commands)
        codes = {reply.code for reply in replies if isinstance(reply, Error)}
        if "NOAUTH" in codes:
            connection.close()
        if codes & MISDIRECTED:
            self.forget_primaries()
        return replies

    async def follow(self, machine, commands: list) -> None:
        for command, reply in zip(commands, await self.ask(machine, commands), strict=True):
            if isinstance(reply, Error) and reply.code == "ASK":
                host = reply.split()[2].split(b":")[0].decode()
                await self.ask(next(each for each in self.site.machines if each.host == host), ["ASKING", command])


class Worker(Client):
    """Sends commands of all kinds, alone and in transactions and scripts.  Some live in the other database."""

    def __init__(self, site, name: str) -> None:
        super().__init__(site, name)
        self.resp = self.chance.choice([2, 3])
        self.is_guest = "guest" in self.plan.features and self.chance.random() < 0.25
        self.database = (self.database + name.endswith(("0", "4", "7"))) % self.plan.databases

    async def step(self) -> None:
        chance, features, machine = self.chance, self.plan.features, self.primary()
        commands, luck = [self.calls.draw() for _ in range(chance.choice([1, 1, 3, 8]))], chance.random()
        if luck < 0.06:
            await self.ask(chance.choice(self.site.shard_of(machine)), [*filter(self.site.is_read, commands), "PING"])
        elif luck < 0.2 and "transactions" in features:
            await self._transaction(machine, commands)
        elif 0.2 < luck < 0.3 and "scripts" in features:
            await self.follow(machine, [self.script(commands)])
        elif 0.3 < luck < 0.45 and (rare := self._rare_calls()):
            await self.follow(machine, [*commands, self.calls.fill(chance.choice(rare))])
        else:
            await self.follow(machine, commands)

    async def _transaction(self, machine, commands: list) -> None:
        if self.chance.random() < 0.4:
            await self.ask(machine, [["WATCH", self.calls.key(self.chance.choice(self.plan.kinds))]])
        await self.ask(machine, ["MULTI", *commands, "DISCARD" if self.chance.random() < 0.05 else "EXEC", "UNWATCH"])

    def script(self, commands: list) -> list:
        ways = [("EVAL", templates.SCRIPT), ("EVALSHA", CONSTANT_WORDS["sha"]), ("FCALL", "run")]
        if all(map(self.site.is_read, commands)):
            ways = [("EVAL_RO", templates.SCRIPT), ("EVALSHA_RO", CONSTANT_WORDS["sha"]), ("FCALL_RO", "read")]
        verb, script = self.chance.choice(ways)
        keys = [word for command in commands for word in command if self.site.area_of((0, word)) is not None]
        keys = keys if self.site.is_cluster or self.chance.random() < 0.7 else []
        return [verb, script, len(keys), *keys, *[word for command in commands for word in (len(command), *command)]]

    def _rare_calls(self) -> list[str]:
        features, is_cluster = self.plan.features, self.site.is_cluster
        # As in Redis, SWAPDB tells caching clients nothing.
        flushes = (
            templates.FLUSHES[: 2 if is_cluster or "caching" in features else None]
            if self.chance.random() < 0.1
            else []
        )
        return self.chance.choice(
            [
                flushes * ("flushes" in features),
                templates.OF_SCRIPTS * ("scripts" in features),
                (templates.STATISTICS + templates.OF_CLUSTER * is_cluster) * ("statistics" in features),
                (templates.DEFINING[2 * is_cluster :] + templates.INDEXES * 3) * ("doc" in self.plan.kinds),
                ["WAIT 1 30", *["WAITAOF 1 0 30"] * ("log" in features)],
            ]
        )


class Flood(Client):
    """Keeps many keys changing, or reads them all at once."""

    def pause_s(self) -> float:
        return self.site.pause_s() / (len(self.site.clients) if self.site.is_moving else 0.5)

    async def step(self) -> None:
        chance, self.calls.tag = self.chance, "a"
        keys = [b"{a}flood:%d" % number for number in range(150)]
        if chance.random() < 0.1:
            await self.ask(self.primary(), [["MGET", *keys]])
        else:
            values = [b"x" + chance.randbytes(min(self.plan.large_bytes // 10, 500)) for _ in keys]
            await self.ask(
                self.primary(), [["MSET", *[word for pair in zip(keys, values, strict=True) for word in pair]]]
            )


class Searcher(Client):
    """Changes and searches so many documents that a search takes several slices."""

    async def step(self) -> None:
        self.calls.tag = "a"
        if self.steps % 12 == 11:  # more keys than an index takes within the command
            first = self.chance.randrange(100, 220)
            calls = ["DEL " + " ".join(f"{{a}}doc:{number}" for number in range(first, first + 30))]
        elif self.steps < 3 or self.chance.random() < 0.6:
            numbers = self.chance.sample(range(100, 250), 40 if self.steps < 3 else 3)
            calls = [f"HSET {{a}}doc:{number} t <hello|world> g <colour> n <small>" for number in numbers]
        else:
            calls = [
                self.chance.choice([each for each in templates.calls_in(templates.FREQUENT["doc"]) if "FT." in each])
            ]
        await self.ask(self.primary(), [self.calls.fill(call) for call in calls])


class BulkWriter(Client):
    """Stores more than the limits of memory allow, and now and then needs all of it at once."""

    def pause_s(self) -> float:
        return super().pause_s() * (1 if self.steps > BULK_KEYS else 0.1)

    async def step(self) -> None:
        keys, self.calls.tag = [f"{{b}}bulk:{number}" for number in range(BULK_KEYS)], "b"
        size, luck = min(self.plan.largest_bytes // 4, 20_000), self.chance.random()
        if self.steps < BULK_KEYS or luck < 0.1:
            text = self.chance.randbytes(size // 40).hex() * 20
            await self.ask(self.primary(), [["JSON.SET", keys[self.steps % BULK_KEYS], "$", f'{{"n":1,"s":"{text}"}}']])
        elif luck < 0.2:
            await self.ask(self.primary(), [["JSON.MGET", *keys, "$.n"], "PING"])


class Subscriber(Client):
    """Gets what is published on its server while it is subscribed, in order; and no message twice."""

    def __init__(self, site, name: str) -> None:
        super().__init__(site, name)
        self._seen: Counter = Counter()

    async def step(self) -> None:
        verbs = ["SUBSCRIBE", "SUBSCRIBE", "PSUBSCRIBE", "UNSUBSCRIBE", "PUNSUBSCRIBE"]
        sharded = not self.site.is_cluster
        verb = self.chance.choice(verbs + ["PUBLISH"] * 8 + ["SSUBSCRIBE", "SUNSUBSCRIBE", "SPUBLISH"] * sharded)
        message = f"{self.name}-{self.steps}" if "PUBLISH" in verb else ""
        await self.ask(self.chance.choice(self.site.machines), [f"{verb} news {message}"])

    def pushed(self, connection, message: list) -> None:
        self._seen[connection, *message] += 1
        self.world.counts["messages"] += 1
        self.world.require(self._seen[connection, *message] == 1, f"{self.name} gets {message} twice")
        if message[-1] in connection.due_messages:
            self.world.require(connection.due_messages.pop(0) == message[-1], f"{self.name} gets {message} too early")

    def audit(self) -> str:
        due = [each.due_messages for each in self.connections.values() if each.due_messages and not each.is_lost]
        return f"{self.name} never gets the messages {due[0]}" if due else ""


class Cache(Client):
    """Keeps strings until the server says that they have changed."""

    def __init__(self, site, name: str) -> None:
        super().__init__(site, name)
        self._cached: dict = {}

    def greeting(self) -> list:
        return [*super().greeting(), f"CLIENT TRACKING on {self.chance.choice(['', 'BCAST'])}"]

    async def step(self) -> None:
        key, machine = self.calls.key("string"), self.primary()
        [value] = await self.ask(machine, [["GET", key]])
        if value is not None and not isinstance(value, Error):
            self._cached[self.connections[machine], key] = value

    def pushed(self, connection, message: list) -> None:
        self.world.counts["invalidations"] += 1
        for holder, key in list(self._cached):
            if holder is connection and (message[1] is None or key in message[1]):
                del self._cached[holder, key]

    def audit(self) -> str:
        for (connection, key), value in self._cached.items():
            if not connection.is_lost:
                with connection.machine.process.inspected():
                    state = state_at(connection.machine.engine, (self.database, key))
                has_expired = state and agree(state, ABSENT, self.world.latest_ms)
                if not has_expired and [content[-1] for *_, content in state] != [value]:
                    return f"{connection.machine} never tells {self.name} that {key} has changed"
        return ""
