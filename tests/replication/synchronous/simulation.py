"""Random runs of a group with min-sync-replicas, whose clients' history must be linearizable.

Clients append numbers to a list and read it, on every server that calls itself a primary, however deposed it is.  Reads
on replicas and published numbers may be old, but must never be undone.  One seed decides the size of the group, the
disks, who chooses the primary (electors.py), the faults (partitions, broken connections, pauses, crashes, shutdowns,
lost disks, manual failovers) and the maintenance among them (maintenance.py; in a cluster also slot migrations).  Then
the faults end, an operator does what the servers' errors say, and within RECOVERY_S all must be one group that serves.

This is the profile `takeovers` of `make simulate`.
"""

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from random import Random

import hiredis

from history.checker import NEVER, Append, Seen, check_appends
from replication.synchronous.electors import DEPOSED_S, ClusterNodes, Elector, Operator, Sentinels
from replication.synchronous.machines import HOST, Client, Files, Restart, Server, is_settled
from replication.synchronous.maintenance import Maintenance
from replication.world import ServerNetwork

FAULTS_S = 6.0
#: Runs with maintenance are longer, and have pauses between the faults in which the group can become whole.
MAINTENANCE_S = 10.0
CALM_S = 2.0
RECOVERY_S = 40
#: The operator waits so long for the group to mend itself.
SELF_HELP_S = 12
CLIENTS = 3
#: (servers, min-sync-replicas)
SHAPES = ((3, 1), (3, 1), (3, 1), (2, 1), (3, 2), (4, 1), (4, 2), (5, 2))
ELECTORS = (Operator,) * 6 + (Sentinels, ClusterNodes)
#: After these errors a write has certainly not happened.
REFUSALS = ("NOREPLICAS", "MASTERDOWN", "READONLY", "LOADING", "EXECABORT", "MOVED", "CLUSTERDOWN", "TRYAGAIN")


@dataclass
class Outcome:
    problems: list[str]
    trace: str
    counts: Counter[str] = field(default_factory=Counter)


class Worker:
    """A client that runs one operation at a time, each on a random server."""

    def __init__(self, world: Simulation, number: int) -> None:
        self.world = world
        self.number = number
        self.chance = Random(f"{world.seed} client {number}")
        world.clock.callLater(0, self.begin)

    def begin(self) -> None:
        world = self.world
        if world.is_over:
            return
        world.clock.callLater(self.chance.uniform(0.05, 0.35), self.begin)
        servers = [*world.running(), *world.elector.other_owners()]
        on_replica = self.chance.random() < 0.15
        servers = [each for each in servers if each.engine.role.is_replica == on_replica]
        if not servers:
            return
        server = self.chance.choice(servers)
        if on_replica or server is world.only_read or self.chance.random() < 0.35:
            self.read(server)
        else:
            self.append(server)

    def ask(self, server: Server, commands: list[str], take: Callable[[object], None]) -> None:
        client = Client(server)
        reader = hiredis.Reader()
        replies: list[object] = []

        def received() -> None:
            reader.feed(client.received())
            while (reply := reader.gets()) is not False:
                replies.append(reply)
                if len(replies) == len(commands) and server.is_up:
                    take(reply)

        client.port.on_output = received
        client.send(*commands)

    def read(self, server: Server) -> None:
        world = self.world
        began = -NEVER if server.engine.role.is_replica else world.now()

        def take(reply: object) -> None:
            if isinstance(reply, list):
                world.reads.append(Seen(self.number, tuple(map(int, reply)), began, world.now()))

        self.ask(server, [*world.before_read, "LRANGE list 0 -1"], take)

    def append(self, server: Server) -> None:
        world = self.world
        world.last_value = value = world.last_value + 1
        began = world.now()
        world.appends[value] = Append(self.number, value, began, NEVER)

        def take(reply: object) -> None:
            if not isinstance(reply, hiredis.ReplyError):
                world.appends[value] = Append(self.number, value, began, world.now())
            elif str(reply).startswith(REFUSALS):
                del world.appends[value]
            else:
                assert str(reply).startswith("UNCONFIRMED"), f"seed {world.seed}: {reply}"

        commands = [f"RPUSH list {value}"]
        if self.chance.random() < 0.3:
            commands = ["MULTI", *commands, f"SPUBLISH list {value}", "EXEC"]
        self.ask(server, commands, take)


class Simulation(ServerNetwork):
    def __init__(
        self, seed: int, elector: type[Elector] | None, *, is_on: bool, shape: tuple[int, int] | None = None
    ) -> None:
        super().__init__(seed, 0.01)
        self.seed = seed
        self.faults = chance = Random(f"{seed} faults")
        self.count, self.needed = shape or chance.choice(SHAPES)
        #: The lowest min-sync-replicas of the run.
        self.least_needed = self.needed
        self.is_durable = chance.random() < 0.4
        #: Whether more servers may lose their data than the promise of availability allows.
        self.is_reckless = chance.random() < 0.15
        self.is_on = is_on
        self.has_log = self.is_durable or Random(f"{seed} log").random() < 0.4
        self.maintenance = Maintenance(self)
        self.is_over = False
        self.counts: Counter[str] = Counter()
        self.appends: dict[int, Append] = {}
        self.reads: list[Seen] = []
        self.published: set[int] = set()
        self.last_value = self.steps = 0
        #: A primary that gets no writes: its first unconfirmed one would hold up all reads.
        self.only_read: Server | None = None
        self.stopped: dict[int, tuple[Files, bool]] = {}
        self.servers: dict[int, Server] = {}
        self.clock.advance(100)
        self.elector = (elector or chance.choice(ELECTORS))(self)
        self.before_read = ["READONLY"] if isinstance(self.elector, ClusterNodes) else []
        for number in range(7001, 7001 + self.count):
            self.start(number, self.elector.first_files(number))
        # Without sentinels or a cluster, faults also strike while the last servers join.
        first = list(self.servers.values())[: self.needed + 1]
        if isinstance(self.elector, Operator) and is_on and chance.random() < 0.3:
            self.run_until(lambda: all(each.replication.group.ledger.roster for each in first))
        else:
            self.run_until(lambda: is_settled(self.running()) and self.elector.is_ready())

    def now(self) -> int:
        """A logical time, so that no two events are simultaneous."""
        self.steps += 1
        return self.steps

    def running(self) -> list[Server]:
        return [each for _, each in sorted(self.servers.items()) if each.is_up and not each.is_paused]

    def start(self, number: int, files: Files) -> None:
        options = {
            "min_sync_replicas": str(self.needed if self.is_on else 0),
            "sync_replication_timeout": "1500",
            "appendfsync": "always" if self.is_durable else "everysec",
            "appendonly": "yes" if self.has_log else "no",
            "repl_timeout": "3",
            "repl_ping_replica_period": "1",
            "repl_diskless_load": self.faults.choice(["disabled", "swapdb", "flushdb"]),
            **self.elector.options(),
        }
        server = self.servers[number] = Server(self, number, files, options)
        self.elector.started(server)
        self.subscribe(server)

    def subscribe(self, server: Server) -> None:
        client = Client(server)

        def received() -> None:
            self.published.update(int(line) for line in client.received().split(b"\r\n") if line.isdigit())
            if client.port.is_closed and server.is_up and not self.is_over:
                self.clock.callLater(0.5, self.subscribe, server)

        if server.is_up:
            client.port.on_output = received
            client.send("SSUBSCRIBE list")

    # -- faults

    def strike(self) -> None:
        if self.is_over:
            return
        if self.is_on and self.maintenance.try_something():
            self.clock.callLater(self.faults.uniform(0, 0.6), self.strike)
            return
        if self.maintenance.is_planned and self.faults.random() < 0.25:
            self.clock.callLater(CALM_S, self.strike)
            self.heal()
            return
        if self.faults.random() < 0.25:
            self.clock.callLater(DEPOSED_S + self.faults.uniform(0, 1), self.strike)
            self.depose()
            return
        self.clock.callLater(self.faults.uniform(0.1, 1.2), self.strike)
        faults = [self.part, self.heal, self.break_links, self.pause, self.kill, self.kill, self.blackout]
        self.faults.choice([*faults, self.elector.switch_over, self.elector.switch_over])()

    def part(self) -> None:
        numbers = [*self.servers, *self.elector.ports]
        side = set(self.faults.sample(numbers, self.faults.randrange(1, len(numbers))))
        self.cut = {(a, b) for a in side for b in numbers if b not in side}

    def depose(self) -> None:
        """Cut a primary off, alone or with some replicas, for long enough that the others replace it."""
        self.heal()
        primaries = [each for each in self.running() if not each.engine.role.is_replica][:1]
        side = {each.number for each in primaries}
        side.update(self.faults.sample(list(self.servers), self.faults.randrange(self.needed + 1)))
        self.cut = {(a, b) for a in side for b in (*self.servers, *self.elector.ports) if b not in side}
        self.only_read = self.faults.choice([None, *primaries])
        self.elector.replace_primary([each for each in self.running() if each.number not in side])
        self.clock.callLater(DEPOSED_S, self.heal)

    def heal(self) -> None:
        self.only_read = None
        self.cut = set()
        for server in self.servers.values():
            server.is_paused = False
        for number in list(self.stopped):
            self.revive(number)

    def break_links(self) -> None:
        for connection in list(self.connections):
            if self.faults.random() < 0.7:
                connection.break_now()

    def pause(self) -> None:
        self.faults.choice(list(self.servers.values())).is_paused = True

    def kill(self) -> None:
        server = self.faults.choice(list(self.servers.values()))
        how = self.faults.choice([Restart.CRASH, Restart.KILL, Restart.STOP, Restart.WIPE])
        if how == Restart.WIPE and (isinstance(self.elector, ClusterNodes) or not self.may_wipe()):
            how = Restart.CRASH  # a cluster node without nodes.conf is another node
        loses = how == Restart.WIPE or (how != Restart.STOP and not self.is_durable)
        if how == Restart.KILL and self.has_log and not self.maintenance.has_lost_servers:
            loses = server.is_up and server.engine.replying.log_buffer.durable() < 0
        others = [each for each in self.servers.values() if each is not server]
        if loses and self.is_on and not self.is_reckless and sum(map(self.lacks_data, others)) >= self.least_needed:
            return
        self.maintenance.has_lost_servers |= how == Restart.WIPE
        if server.is_up and server.is_whole() and self.faults.random() < 0.3:
            server.files.snapshot = server.save()
        self.end(server, how, loses=loses)

    def may_wipe(self) -> bool:
        """An empty primary that meets only empty or removed servers founds a group, which is a stated limit."""
        return not self.is_on or self.is_whole()

    def is_whole(self) -> bool:
        """Whether all servers run, have the data, and are the voters."""
        servers = list(self.servers.values())
        return not self.stopped and is_settled(servers) and not any(map(self.lacks_data, servers))

    def blackout(self) -> None:
        if self.is_durable or self.is_reckless:
            for server in list(self.servers.values()):
                self.end(server, Restart.CRASH, loses=not self.is_durable)

    def lacks_data(self, server: Server) -> bool:
        if not server.is_up:
            return self.stopped[server.number][1]
        log = server.engine.replying.log_buffer
        group = server.replication.group
        is_new = group is None or group.ledger.roster is None or (log is not None and log.durable() < 0)
        has_data = server.is_witness() or (group is not None and group.ledger.is_intact)
        return is_new or not has_data or server.replication.primary_link.is_loading()

    def end(self, server: Server, how: Restart, *, loses: bool) -> None:
        if server.is_up:
            self.counts[how.name.lower()] += 1
            self.note(server)
            loses = loses or self.lacks_data(server)
            self.stopped[server.number] = server.end(how), loses
            self.clock.callLater(self.faults.uniform(0, 2), self.revive, server.number)

    def revive(self, number: int) -> None:
        if number in self.stopped:
            self.start(number, self.stopped.pop(number)[0])

    def note(self, server: Server) -> None:
        assert not server.said("Traceback"), f"seed {self.seed}: {server.story()}"
        self.counts["terms"] += sum("is the primary of term" in text for _, text in server.logged)
        self.counts["fetches"] += sum("Fetching the newest" in text for _, text in server.logged)

    # -- the end

    def finish(self) -> list[str]:
        self.is_over = True
        self.heal()
        lacking = {each for each in self.servers.values() if self.is_on and self.lacks_data(each)}
        final, forced = None, False
        for second in range(RECOVERY_S):
            self.elector.mend()
            self.maintenance.finish()
            if second >= SELF_HELP_S and second % 4 == 0:
                forced |= self.follow_advice()
            self.run(1)
            # The operator can interrupt a full synchronisation that has deleted the old data.
            lacking |= {each for each in self.servers.values() if not each.is_whole()}
            final = self.final_read() if self.is_mended() else None
            if final is not None:
                break
        for server in self.servers.values():
            self.note(server)
        self.counts["forced"] += forced
        if final is None:
            return [f"the group does not serve after {RECOVERY_S} s"]
        is_within_promise = len(lacking) + self.maintenance.lost_for_good <= self.least_needed
        if forced and is_within_promise and not self.maintenance.has_lost_servers:
            return ["the group has needed SYNCGROUP FORCE"]
        if forced and not is_within_promise:
            final = None
        else:
            self.reads.append(final)
        appends = list(self.appends.values())
        self.counts["acknowledged"] = sum(each.ended != NEVER for each in appends)
        self.counts["unknown"] = sum(each.ended == NEVER for each in appends)
        self.counts["reads"] = len(self.reads)
        problems = check_appends(appends, self.reads)
        if final is not None:
            problems += [f"{value} was published and is lost" for value in self.published - set(final.values)]
        return problems

    def follow_advice(self) -> bool:
        """Run the commands that the servers name; return whether SYNCGROUP FORCE was one."""
        servers = self.running()
        if leader := next((each for each in servers if each.is_leading()), None):
            replicas = {each.number for each in servers if each.engine.role.is_replica}
            for each in servers:
                # It was added just before a failover, so no sentinel has learnt of it.
                if each.replication.primary_address()[1] in replicas and not self.is_member(each, leader):
                    each.call("REPLICAOF", HOST, leader.number)
                if each.engine.role.is_replica and "SYNCGROUP LEAVE" in each.problem():
                    self.counts["left"] += each.call("SYNCGROUP", "LEAVE") == b"+OK\r\n"
            return False
        # A new group serves only with a replica, and refuses one that joined the old group too late to be noted.
        refusals = [each.problem() for each in servers if each.said("Beginning a new min-sync-replicas group")]
        for each in servers:
            if any(f"another group: {HOST}:{each.number}" in text for text in refusals):
                self.counts["left"] += each.call("SYNCGROUP", "LEAVE") == b"+OK\r\n"
        stuck = self.elector.stuck_primary()
        if stuck is not None:
            Client(stuck).call("SYNCGROUP FORCE")
        return stuck is not None

    def is_member(self, server: Server, leader: Server) -> bool:
        return f"{HOST}:{server.number}".encode() in dict(leader.replication.group.fields())["sync_members"].split(b",")

    def is_mended(self) -> bool:
        return not self.is_on or is_settled(list(self.servers.values()))

    def final_read(self) -> Seen | None:
        for server in [*self.running(), *self.elector.other_owners()]:
            if not server.engine.role.is_replica and (server.is_leading() or server.replication.group is None):
                began = self.now()
                client = Client(server)
                data = client.send("LRANGE list 0 -1")
                self.run(0.2)
                lines = (data + client.received()).split()
                if lines and lines[0].startswith(b"*"):
                    return Seen(0, tuple(map(int, lines[2::2])), began, self.now())
        return None

    def story(self) -> str:
        """The state of each server, and the lines of its log without repetitions."""
        parts = [f"{type(self.elector).__name__}, durable: {self.is_durable}, {self.counts}"]
        for number, server in self.servers.items():
            group = server.replication.group
            state = dict(group.fields()) if group else {}
            lines = list(dict.fromkeys(text for _, text in reversed(server.logged)))[20::-1]
            parts.append("\n".join([f"{number} follows {server.replication.primary_address()}: {state}", *lines]))
        return "\n\n".join(parts)


def simulate(seed: int, elector: type[Elector] | None = None, *, is_on: bool = True) -> Outcome:
    world = Simulation(seed, elector, is_on=is_on)
    for number in range(CLIENTS):
        Worker(world, number)
    world.clock.callLater(0.3, world.strike)
    world.run(MAINTENANCE_S if world.maintenance.is_planned else FAULTS_S)
    problems = world.finish()
    world.counts[type(world.elector).__name__] += 1
    return Outcome([*problems, world.story()] if problems else [], world.trace.hexdigest(), world.counts)


def run_seed(seed: int, elector: type[Elector] | None = None) -> Counter[str]:
    """Run one seed; an AssertionError names it if the history is not linearizable."""
    outcome = simulate(seed, elector)
    assert not outcome.problems, "\n".join([f"seed {seed}", *outcome.problems[:3], outcome.problems[-1]])
    return outcome.counts
