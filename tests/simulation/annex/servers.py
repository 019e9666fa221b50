"""The servers of an annex, and what an ordeal can demand of them."""

import os
import re
from contextlib import asynccontextmanager, contextmanager
from functools import wraps
from itertools import count
from pathlib import Path

from simulation import directives
from simulation.books import leftover
from simulation.connection import ClientHost
from simulation.contents import places_of, states_of
from simulation.installations import Site
from simulation.machine import PORT, Machine
from simulation.plan import USERS
from simulation.process import End
from simulation.replica_books import totals_of_replication
from simulation.replication_invariants import Watch, mistakes_of_replication
from simulation.story import shown
from simulation.wire import Error, parse

#: All servers of an annex have the same choice of these, unless its ordeal names other values.
SETTINGS = directives.table("""
appendonly=yes|yes|no; appendfsync=always|everysec; save=; databases=4; rdbcompression=yes|no; requirepass=|word
masteruser=operator; masterauth=secret; repl-diskless-sync=yes|no; repl-disable-tcp-nodelay=yes|no
repl-diskless-load=disabled|on-empty-db|swapdb|flush-before-load; sync-replication-timeout=1000
forkless-policy=prefer-fork|prefer-forkless|require-fork
""")
#: With these the stream of a primary grows only by what an ordeal does.
NO_PINGS = {"repl_ping_replica_period": 100, "repl_timeout": 200}
LIBRARY = "#!lua name=annex\nredis.register_function('f', function() end)"
#: The time for what needs no timer: some round trips and syncs, and a tick.
SOON_S = 0.35
CHECKED_TURNS = 8
_numbers = count(256)


def _directives(settings: dict) -> dict[str, str]:
    return {name.replace("_", "-"): str(value) for name, value in settings.items()}


def _fits(found, wanted) -> bool:
    """A text is a pattern for all of a figure, and bytes are one for the beginning of a reply."""
    if isinstance(wanted, str | bytes):
        match = re.fullmatch if isinstance(wanted, str) else re.match
        return isinstance(found, type(wanted)) and bool(match(wanted, found))
    if isinstance(wanted, list):
        return isinstance(found, list) and len(found) == len(wanted) and all(map(_fits, found, wanted))
    found = int(found) if isinstance(found, str) else found
    return found in wanted if isinstance(wanted, range) else found == wanted


class Server(Machine):
    """A machine without a witness.  Names of directives have underscores here."""

    def __init__(self, annex, settings: dict) -> None:
        super().__init__(annex, number := next(_numbers))
        self.host = f"10.1.{number // 256}.{number % 256}"
        self.address, self.settings = f"{self.host}:{PORT}", annex.settings | _directives(settings)
        self.is_spare, self.disk.has_mounts = True, False
        self.state_file = Path(self.disk.folder, f"sync-{PORT}.state")
        self.on_turn.append(Watch(self, mistakes_of_replication))

    @property
    def replication(self):
        return self.service.replication.replication

    def _write_configuration(self) -> None:
        self.write_configuration([*[f"{name} {value or repr('')}" for name, value in self.settings.items()], *USERS])

    def after_turn(self) -> None:
        self._turns += 1
        for observe in self.on_turn:
            observe()
        if self.is_ready and self.is_up and self._turns % CHECKED_TURNS == 0:
            for name, kept, due in totals_of_replication(self):
                self.world.require(kept == due, f"{self} counts {kept} for {name}, not {due}")

    # -- what the operator does

    async def boot(self, primary=None) -> None:
        if primary is not None:
            self.settings["replicaof"] = f"{primary.host} {PORT}"
        self.start()
        await self.site.demand(lambda: "" if self.is_ready else f"{self} does not start", 3)

    async def stop(self, how: End = End.KILL) -> None:
        if how is End.STOP:
            await self.ask("SHUTDOWN")
            await self.ends(1)
        self.process.end(how)

    async def configure(self, **settings) -> None:
        self.settings |= _directives(settings)
        await self.answers([["CONFIG", "SET", *[word for pair in _directives(settings).items() for word in pair]]])

    async def follow(self, primary) -> None:
        self.settings["replicaof"] = f"{primary.host} {PORT}"
        await self.answers(f"REPLICAOF {primary.host} {PORT}")

    async def promote(self, command: str = "REPLICAOF NO ONE") -> None:
        self.settings.pop("replicaof", None)
        await self.answers(command)

    async def ask(self, commands: str | list) -> list:
        """`;` joins the commands of a text.  The ordeal judges the errors."""
        self.world.tell("operator", f"asks {self}: {shown(commands, 100)}")
        return await self.call_all(commands.split(";") if isinstance(commands, str) else commands, foreseen=(b"",))

    # -- what it must do

    async def answers(self, commands: str | list, wanted=b"OK", within_s: float = 3) -> None:
        """The last reply must be this one."""
        began, reply = self.world.now, (await self.ask(commands))[-1]
        self.world.require(_fits(reply, wanted), f"{self} answers {shown(commands)} with {shown(reply)}, not {wanted}")
        self.world.require(self.world.now <= began + within_s, f"{self} answers {shown(commands)} too late")

    def will_answer(self, commands: str | list, wanted=b"OK"):
        """A Deferred for a command that waits."""
        return self.world.spawn(self.answers(commands, wanted, within_s=20))

    async def holds_back(self, *waiting, seconds: float = SOON_S) -> None:
        await self.world.sleep(seconds)
        self.world.require(not any(each.called for each in waiting), f"{self} answers a command that must wait")

    async def releases(self, *waiting, within_s: float = SOON_S) -> None:
        await self.site.demand(lambda: f"{self} does not answer" * (not all(each.called for each in waiting)), within_s)

    async def ends(self, within_s: float = SOON_S) -> None:
        await self.site.demand(lambda: f"{self} does not end" * self.is_up, within_s)

    def figure(self, name: str) -> str | None:
        """A field of INFO; `problems` has the names of the listed ones, and `remedies` what to do."""
        if name in ("noted", "problems", "remedies"):
            with self.process.inspected():
                self.service.checklist.review()
        if name == "noted":  # also the problems that are not listed yet
            return " ".join(sorted(self.engine.problems._entered))
        if name in ("problems", "remedies"):
            listed = self.engine.problems.listed()
            return " ".join(sorted({each.kind.name if name == "problems" else each.remedy for each in listed}))
        found = self.info("replication")
        return found[name] if name in found else self.info("server", "stats", "persistence").get(name)

    def objection(self, **wanted) -> str:
        if not self.is_ready:
            return f"{self} does not run"
        figures = self.info("replication") if wanted.keys() - {"noted", "problems"} else {}
        for name, value in wanted.items():
            if not _fits(found := figures[name] if name in figures else self.figure(name), value):
                return f"{self} shows {name}:{found}, not {value}"
        return ""

    async def shows(self, within_s: float = SOON_S, **wanted) -> None:
        await self.site.demand(lambda: self.objection(**wanted), within_s)

    async def keeps(self, seconds: float, **wanted) -> None:
        for _ in range(4):
            await self.world.sleep(seconds / 4)
            self.world.require(not (text := self.objection(**wanted)), f"Too early: {text}")

    def data(self) -> dict:
        with self.process.inspected():
            return states_of(self.engine, places_of(self.engine))

    def require_data(self, data: dict) -> None:
        self.site.ledger.require_equal(self.data(), data, f"{self} has other data")

    def serials(self) -> list[int]:
        return [int(each) for each in parse(self.peek("LRANGE serials 0 -1"))[0]]

    def leftover(self) -> str:
        """The leftovers of finished synchronisations, waits and takeovers."""
        if any(os.fstat(each).st_nlink == 0 for each in self.process.open_files()):
            return f"{self} keeps a deleted file open"
        if left := [path for path in self.process.system.temporary_paths if os.path.exists(path)]:
            return f"{self} keeps {left[0]}"
        if self.replication.waits._waits:
            return f"{self} keeps a wait"
        links = sum(
            each.owner is self.process and each.other.owner is not ClientHost for each in self.network.transports
        )
        due = len(self.site.shard_of(self)) - self.is_primary
        return f"{self} has {links} connections to servers, not {due}" * (links != due) or leftover(self)


class Annex(Site):
    """It has a network of its own, and no mishap strikes it."""

    def __init__(self, site, chance, settings: dict) -> None:
        super().__init__(site.world, site.plan)
        self.chance = self.network.chance = chance
        self.network.delay_s, self.network.window_bytes = chance.choice([0.0001, 0.002]), chance.choice([16384, 65536])
        choices = SETTINGS | {name: value.split("|") for name, value in _directives(settings).items()}
        self.settings = directives.BASE | {name: chance.choice(values) for name, values in choices.items()}
        #: The numbers that the list `serials` must have.
        self.acknowledged: set[int] = set()
        #: A problem that its ordeal has caused, and that passes only with time.
        self.event = ""
        self._serials = count()

    def add(self, **settings) -> Server:
        self.machines.append(Server(self, settings))
        return self.machines[-1]

    async def start(self, primary=None, **settings) -> Server:
        await (server := self.add(**settings)).boot(primary)
        return server

    async def start_shard(self, size: int) -> list[Server]:
        """A primary and its replicas, with some data."""
        servers = [await self.start()]
        servers += [await self.start(servers[0]) for _ in range(size - 1)]
        await (self.is_whole if "min-sync-replicas" in self.settings else self.agree)(*servers)
        await self.write(servers[0])
        await self.agree(*servers)
        return servers

    @contextmanager
    def cut(self, one: Server, *others: Server):
        cuts = {pair for other in others for pair in ((one.host, other.host), (other.host, one.host))}
        self.world.tell("operator", f"cuts {one} off from {', '.join(map(str, others))}")
        self.network.cuts |= cuts
        yield
        self.network.cuts -= cuts

    # -- writes

    async def _try_write(self, server: Server, size: int) -> list:
        """It begins in the database in which the last one has ended, so the stream does not select that again."""
        serial, text = next(self._serials), ["SET", f"text:{self.chance.randrange(9)}", self.chance.randbytes(size)]
        calls = ["SELECT 1", "INCR count", "MULTI", f"HSET hash {serial} v", "SELECT 2", text, "EXEC", "SELECT 0"]
        replies = await server.call_all([*calls, f"RPUSH serials {serial}", "SELECT 1", "INCR count"], foreseen=(b"",))
        if not isinstance(replies[-3], Error):
            self.acknowledged.add(serial)
        return [each for each in replies if isinstance(each, Error)]

    async def write(self, primary: Server, size: int = 20) -> None:
        errors = await self._try_write(primary, size)
        self.world.require(not errors, f"{primary} refuses a write: {errors[:1]}")

    @asynccontextmanager
    async def busy(self, *servers: Server):
        """A client writes to each of these servers whenever that calls itself a primary."""
        is_over = False

        async def work(server: Server) -> None:
            while not is_over:
                if server.is_primary:
                    await self._try_write(server, 20)
                await self.world.sleep(self.chance.expovariate(12))

        clients = [self.world.spawn(work(each)) for each in servers]
        yield
        is_over = True
        for client in clients:
            await client

    # -- the state at the end

    async def agree(self, primary: Server, *replicas: Server, within_s: float = 2.5) -> None:
        """All have the same history and data, with each acknowledged write once, and nothing is left to do."""

        def obstacle() -> str:
            if late := [each for each in replicas if not each.is_ready or each.offset() != primary.offset()]:
                return f"{late[0]} does not have the offset of {primary}"
            same = {"master_replid": primary.figure("master_replid"), "master_repl_offset": primary.offset()}
            texts = [each.objection(master_link_status="up", **same) for each in replicas]
            return next(filter(None, texts), "") or primary.objection(role="master")

        await self.demand(obstacle, within_s)
        data, serials = primary.data(), primary.serials()
        self.world.require(len(serials) == len({*serials}), f"{primary} has a write twice")
        self.world.require(self.acknowledged <= {*serials}, f"An acknowledged write is lost on {primary}")
        for replica in replicas:
            replica.require_data(data)
        for server in (primary, *replicas):
            await self.demand(lambda each=server: self._untruth(each) or each.leftover(), 1.5)

    def _untruth(self, server: Server) -> str:
        role, offset, hosts = parse(server.peek("ROLE"))[0], server.offset(), []
        if server.is_primary:
            hosts = sorted(each.host.encode() for each in self.shard_of(server)[1:])
            is_true = role[:2] == [b"master", offset] and sorted(each[0] for each in role[2]) == hosts
        else:
            is_true = role == [b"slave", self.followed_by(server).host.encode(), PORT, b"connected", offset]
        figures = {"connected_slaves": len(self.shard_of(server)) - 1, "master_failover_state": "no-failover"}
        return f"{server} shows the role {role}" * (not is_true) or server.objection(
            problems=f"|{self.event}", **figures
        )

    async def is_whole(self, primary: Server, *replicas: Server, within_s: float = 4) -> None:
        """These servers are a synchronous group, and each with the directive shows that nothing is wrong."""
        servers, needed = (
            sorted([primary, *replicas], key=lambda each: each.address),
            primary.settings["min-sync-replicas"],
        )
        members = [each for each in servers if each.settings["min-sync-replicas"] != "0"]
        addresses = ",".join(each.address for each in servers)
        wanted = {"sync_members": addresses, "sync_voters": addresses, "sync_problem": "", "sync_available": 1}
        wanted |= {"sync_tolerated_failures": needed, "sync_missing_members": 0, "sync_witness": 1}
        wanted |= {"sync_survivable_failures": min(int(needed), len(replicas) - int(needed))}

        def obstacle() -> str:
            if text := primary.objection(sync_state="primary", **wanted):
                return text
            lines = {
                f"sync_member{number}": f"id={each.figure('sync_id') if each in members else '-'},"
                f"address={each.address},voter=1,status=ok,term=\\d+,offset=\\d+"
                for number, each in enumerate(servers)
            }
            texts = (each.objection(sync_term=primary.figure("sync_term"), **wanted, **lines) for each in members)
            return next(filter(None, texts), "")

        await self.demand(obstacle, within_s)
        for member in members:
            stored = dict(line.split(" ", 1) for line in member.state_file.read_text().splitlines())
            voters = ",".join(sorted(re.findall(r"\+(?:\w+@)?([^,]+)", stored["members"])))
            await member.shows(0, sync_term=stored["promised"], sync_id=stored["id"], sync_voters=voters)
        await self.agree(primary, *replicas)


def in_annex(**settings):
    """Makes an operation of an ordeal.  `|` joins the values of a directive."""

    def decorate(ordeal):
        @wraps(ordeal)
        async def operation(site, chance) -> None:
            annex = Annex(site, chance, settings)
            site.world.tell("plan", str(annex.settings))
            await ordeal(annex, chance)
            for server in annex.machines:
                server.process.end(End.KILL)
                server.disk.replace_with(None)

        return operation

    return decorate
