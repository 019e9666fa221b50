"""A slot moves between two shards with min-sync-replicas, there and back, while clients append to its lists.

A *step* is any change of a record, of a migration's state, or of a node's view of the slot.  One seed decides the size
of the shards, how the slot moves, and at which steps which server stalls, crashes, is cut off or is replaced.  The
clients' history must be linearizable.  In the end all nodes agree on one owner, and no other shard has its keys.

This is the profile `handovers` of `make simulate`.
"""

from collections import Counter
from collections.abc import Callable
from random import Random

import hiredis

from history.checker import NEVER, Append, Seen, check_appends
from miniredis.cluster.cluster import Cluster
from replication.synchronous.electors import ClusterNodes
from replication.synchronous.machines import HOST, Client, Files, Restart, Server, is_settled
from replication.world import ServerNetwork

SLOT = 0
KEYS = ("{06S}a", "{06S}b")
WAYS = ("migrateslots", "import", "keys")
FAULTS = ("stall", "crash", "isolate", "separate", "break", "failover", "force", "takeover", "bump")
#: No way has more steps.
STEPS = 20
RECOVERY_S = 60
#: After these errors a write has certainly not happened.
REFUSALS = ("NOREPLICAS", "MASTERDOWN", "READONLY", "LOADING", "MOVED", "ASK", "TRYAGAIN", "CLUSTERDOWN")


def node_id(port: int) -> str:
    return f"{port:040x}"


class Nodes(ClusterNodes):
    def first_files(self, number: int) -> Files:
        slots = {7001: "0-1", 7011: "" if self.world.is_growing else "2", 7101: "3-16383"}
        slots[7102] = "2" if self.world.is_growing else ""
        lines = []
        for epoch, ports in enumerate([*self.world.shards, *[[port] for port in self.ports]], 1):
            for port in ports:
                role = "master -" if port == ports[0] else f"slave {node_id(ports[0])}"
                flags = ("myself," if port == number else "") + role
                lines.append(f"{node_id(port)} {HOST}:{port}@{port + 10000} {flags} 0 0 {epoch} connected")
                lines[-1] += " " + slots.get(port, "")
        return Files(nodes="\n".join([*lines, "vars currentEpoch 4 lastVoteEpoch 0\n"]).encode())


class Shards(ServerNetwork):
    """Two shards and two further primaries.  `is_growing`: the second shard has no slot but the one that moves."""

    def __init__(self, seed: int = 0, size: int = 2, *, is_growing: bool = False, delay_s: float = 0.0, **options: str):
        super().__init__(seed, delay_s)
        self.seed, self.is_growing = seed, is_growing
        self.faults = Random(f"{seed} faults")
        self.shards = [list(range(first, first + size)) for first in (7001, 7011)]
        self.servers: dict[int, Server] = {}
        self.clock.advance(100)
        self.elector = Nodes(self)
        self.options = {
            "min_sync_replicas": "1",
            "sync_replication_timeout": "1500",
            "cluster_slot_migration_write_pause_timeout": "1000",
            "cluster_manual_failover_timeout": "1500",
            "cluster_allow_replica_migration": "no",
            **self.elector.options(),
            **options,
        }
        for port in (*self.shards[0], *self.shards[1]):
            self.start(port, self.elector.first_files(port))
        self.run_until(self.is_calm)
        for server in self.servers.values():
            if server.replication.group is not None:
                server.replication.group._next_attempt_ms = 0  # a new member would put off a planned failover

    def start(self, port: int, files: Files) -> Server:
        server = self.servers[port] = Server(self, port, files, self.options)
        self.elector.started(server)
        return server

    def delay(self) -> float:
        """Never 0, so that a test can stop between two messages."""
        return super().delay() or 0.001

    def cluster(self, server: Server) -> Cluster:
        return self.elector.clusters[server]

    def members(self, shard: int) -> list[Server]:
        return [self.servers[port] for port in self.shards[shard]]

    def primary(self, shard: int) -> Server:
        def rank(server: Server) -> tuple[bool, int]:
            myself = self.cluster(server).view.myself
            return myself.is_primary, myself.config_epoch

        return max(self.members(shard), key=rank)

    def owners(self) -> set[int]:
        """The ports that the nodes name as the owner of the slot."""
        return {getattr(self.cluster(each).view.owners[SLOT], "port", 0) for each in self.nodes.values()}

    def is_calm(self) -> bool:
        if not all(each.is_up and not each.is_paused for each in self.servers.values()) or self.cut:
            return False
        return self.elector.is_ready() and all(is_settled(self.members(shard)) for shard in (0, 1))

    def is_only_with(self, shard: int) -> bool:
        """Whether all nodes agree that this shard has the slot, and nothing of a migration is left."""
        worlds = [self.cluster(each).world for each in self.servers.values()]
        return (
            self.owners() == {self.primary(shard).number}
            and not any(each.record.transfers or each.record.copies for each in worlds)
            and all(self.cluster(each).world.record.owned >> SLOT & 1 for each in self.members(shard))
            and not any(self.cluster(each).world.keys_in(SLOT) for each in self.members(1 - shard))
        )

    def migrate(self, to: int) -> bytes:
        target = node_id(self.primary(to).number)
        return self.primary(1 - to).call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", SLOT, SLOT, "NODE", target)

    def step_until(self, condition: Callable[[], object]) -> None:
        """Stop right after the event that makes the condition true."""
        end = self.clock.seconds() + 30
        while not condition():
            assert self.clock.advance_to_next(end), self.story()
            self.after_step()

    def story(self) -> str:
        parts = [f"seed {self.seed}"]
        for port, server in self.servers.items():
            cluster = self.cluster(server)
            lines = list(dict.fromkeys(text for _, text in reversed(server.logged)))[8::-1]
            state = [f"{port} {server.problem()}", cluster.world.stored_record().encode().decode()]
            jobs = [f"{each.state} {each.message}" for each in cluster.migrations.log[:1]]
            parts.append("\n".join([*state, *jobs, server.call("CLUSTER", "NODES").decode(), *lines]))
        return "\n\n".join(parts).replace("0" * 36, "")


class Simulation(Shards):
    def __init__(self, seed: int) -> None:
        self.plan: dict[int, tuple[str, int]] = {}
        self.counts: Counter[str] = Counter()
        chance = Random(f"{seed} shape")
        self.is_durable = chance.random() < 0.5
        disk = {"appendfsync": "always", "appendonly": "yes"} if self.is_durable else {}
        super().__init__(seed, chance.choice([2, 3]), is_growing=chance.random() < 0.4, delay_s=0.01, **disk)
        self.appends: dict[str, dict[int, Append]] = {key: {} for key in KEYS}
        self.reads: dict[str, list[Seen]] = {key: [] for key in KEYS}
        self.moment = self.step = 0
        self.seen: object = None
        self.struck: list[str] = []
        self.clients = Random(f"{seed} clients")

    # -- clients

    def now(self) -> int:
        self.moment += 1
        return self.moment

    def keep_using(self) -> None:
        self.clock.callLater(self.clients.uniform(0, 0.1), self.keep_using)
        self.use_primaries()

    def use_primaries(self) -> None:
        for server in self.servers.values():
            if server.is_up and not server.is_paused and not server.engine.role.is_replica:
                self.use(server, self.clients.choice(KEYS), writes=self.clients.random() < 0.7)

    def use(self, server: Server, key: str, *, writes: bool, asking: bool = False) -> None:
        began, client, reader = self.now(), Client(server), hiredis.Reader()
        appends = self.appends[key]
        if writes:
            appends[began] = Append(0, began, began, NEVER)

        def take(reply: object) -> None:
            if isinstance(reply, int):
                appends[began] = Append(0, began, began, self.now())
                self.counts["acknowledged"] += 1
            elif isinstance(reply, list):
                self.reads[key].append(Seen(0, tuple(map(int, reply)), began, self.now()))
            elif str(reply).startswith(REFUSALS):
                appends.pop(began, None)
            if str(reply).startswith("ASK"):
                target = self.servers[int(str(reply).rpartition(":")[2])]
                if target.is_up and not target.is_paused and not asking:
                    self.use(target, key, writes=writes, asking=True)

        def received() -> None:
            reader.feed(client.received())
            while server.is_up and (reply := reader.gets()) is not False:
                take(reply)

        client.port.on_output = received
        client.send(*["ASKING"] * asking, f"RPUSH {key} {began}" if writes else f"LRANGE {key} 0 -1")

    # -- faults

    def after_step(self) -> None:
        super().after_step()
        if not self.plan:
            return
        clusters = [self.cluster(each) for each in self.servers.values()]
        seen = [
            (each.world.stored_record(), each.view.owners[SLOT], each.world.keys_in(SLOT), each.world.is_moving_keys())
            + tuple((job.state, getattr(job, "is_granted", None)) for job in each.migrations.log[:1])
            for each in clusters
        ]
        if seen != self.seen:
            self.seen, self.step = seen, self.step + 1
            if self.step in self.plan:
                self.strike(*self.plan.pop(self.step))
            self.use_primaries()

    def strike(self, fault: str, shard: int) -> None:
        chance, primary = self.faults, self.primary(shard)
        replica = chance.choice([each for each in self.members(shard) if each is not primary])
        is_failover = fault in ("failover", "force", "takeover")
        victim = replica if is_failover or (fault != "bump" and chance.random() < 0.2) else primary
        lasts_s = chance.choice([0.3, 2, 4])
        if not victim.is_up or victim.is_paused:
            return
        self.counts[fault] += 1
        self.struck.append(f"step {self.step}: {fault} {victim.number} for {lasts_s} s")
        if is_failover:
            victim.call("CLUSTER", "FAILOVER", *[fault] * (fault != "failover"))
        elif fault == "bump":
            victim.call("CLUSTER", "BUMPEPOCH")
        elif fault == "stall":
            victim.is_paused = True
            self.clock.callLater(lasts_s, setattr, victim, "is_paused", False)
        elif fault == "crash":
            # Without a synced log, the promise covers one server of a shard at a time.
            if all(each.is_up and each.is_witness() for each in self.members(shard)):
                self.check_log(victim)
                self.clock.callLater(lasts_s, self.start, victim.number, victim.end(Restart.CRASH))
        elif fault == "break":
            for connection in list(self.connections):
                connection.break_now()
        else:
            others = self.shards[1 - shard] if fault == "separate" else [*self.servers, *self.elector.ports]
            pairs = {(victim.number, port) for port in others}
            self.cut |= pairs
            self.clock.callLater(lasts_s, self.cut.difference_update, pairs)

    def check_log(self, server: Server) -> None:
        assert not server.said("Traceback"), [text for _, text in server.logged if "Traceback" in text][0]

    # -- the operator

    def order(self, port: int, command: str) -> bool:
        server = self.servers[port]
        return server.is_up and not server.is_paused and Client(server).call(command)[:1] in (b"+", b"$")

    def try_to_move(self, way: str, to: int) -> None:
        source, target = self.primary(1 - to).number, self.primary(to).number
        if way == "migrateslots":
            self.order(source, f"CLUSTER MIGRATESLOTS SLOTSRANGE {SLOT} {SLOT} NODE {node_id(target)}")
        elif way == "import":
            self.order(target, f"CLUSTER MIGRATION IMPORT {SLOT} {SLOT}")
        else:
            orders = [
                (target, f"CLUSTER SETSLOT {SLOT} IMPORTING {node_id(source)}"),
                (source, f"CLUSTER SETSLOT {SLOT} MIGRATING {node_id(target)}"),
                *[(source, f"MIGRATE {HOST} {target} {key} 0 5000 REPLACE") for key in KEYS],
                *[(port, f"CLUSTER SETSLOT {SLOT} NODE {node_id(target)}") for port in (target, source)],
            ]
            while self.orders_done < len(orders) and self.order(*orders[self.orders_done]):
                self.orders_done += 1

    def move(self, way: str, to: int, plan: dict[int, tuple[str, int]]) -> None:
        """Repeat the orders until the slot has arrived."""
        self.plan, self.step, self.orders_done = plan, 0, 0
        self.struck.append(f"{way} to shard {to}")
        end_s = self.clock.seconds() + RECOVERY_S
        while not (self.is_calm() and self.is_only_with(to)):
            assert self.clock.seconds() < end_s, f"the slot does not arrive: {self.struck}\n{self.story()}"
            self.try_to_move(way, to)
            self.run(0.5)
        self.plan = {}
        for server in self.members(to):
            server.call("CLUSTER", "MIGRATION", "CANCEL", "ALL")
        self.counts[way] += 1

    def check(self) -> None:
        end = self.now()
        self.run_until(lambda: all(any(each.began > end for each in reads[-3:]) for reads in self.reads.values()))
        for server in self.servers.values():
            self.check_log(server)
        for key in KEYS:
            problems = check_appends(list(self.appends[key].values()), self.reads[key])
            assert not problems, f"{problems[0]}: {self.struck}\n{self.story()}"


def run_seed(seed: int) -> Counter[str]:
    """Any 540 seeds in a row have each fault at each step of each way, once in the source and once in the target."""
    world = Simulation(seed)
    chance = world.faults
    world.keep_using()
    world.run(0.3)
    way, fault, step = WAYS[seed % 3], FAULTS[seed // 3 % len(FAULTS)], seed * 7 % STEPS + 1
    shard = chance.randrange(2)
    for to in (1, 0):
        plan = {step: (fault, shard)}
        if chance.random() < 0.5:
            plan[step + chance.randint(1, 6)] = chance.choice(FAULTS), chance.randrange(2)
        world.move(way, to, plan)
    world.check()
    return world.counts
