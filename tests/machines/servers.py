"""The servers, clients and network of one test.  Times are simulated seconds, which cost only the servers' turns.

Replies are those of simulation/wire.py: bytes, integers, None, lists and `Error`.  A command is a list of words, or a
text that is split as in a shell.  Names of directives have underscores.  `Server` inherits `disk`, `engine`, `info`
and `peek` from simulation/machine.py.
"""

import os
import re
import shlex
from contextlib import contextmanager, redirect_stderr, suppress
from pathlib import Path

from twisted.internet.defer import Deferred
from twisted.internet.protocol import Protocol

from simulation import directives, installations
from simulation.connection import OPERATOR, ClientHost
from simulation.invariants import broken_rule
from simulation.machine import PORT, Machine
from simulation.network import Connector
from simulation.plan import USERS, Plan
from simulation.process import End
from simulation.totals import check_values, wrong_total
from simulation.wire import LOST, Error, encode, parse, words_of
from simulation.world import Cause

#: What a test waits for must happen within this time, unless it names another.
PATIENCE_S = 5
SLOTS = 16384


def _directives(settings: dict) -> dict:
    return {name.replace("_", "-"): value for name, value in settings.items()}


class Client(Protocol):
    """One connection.  `received` has the replies and messages that the test has not taken yet, and at last LOST."""

    def __init__(self, server: Server) -> None:
        self.server, self.world = server, server.world
        self.received: list = []
        self.is_lost = False
        self._input = self._output = b""
        self._changed = Deferred()
        Connector(server.network, ClientHost, (server.host, PORT), self, 1.0)

    def buildProtocol(self, address) -> Protocol:
        return self

    def connectionMade(self) -> None:
        self.transport.write(self._output)

    def dataReceived(self, data: bytes) -> None:
        self._input += data
        with suppress(EOFError):
            while True:
                reply, end = parse(self._input)
                self.received.append(reply)
                self._input = self._input[end:]
        self._wake()

    def connectionLost(self, *reasons) -> None:
        self.received.append(LOST)
        self.is_lost = True
        self._wake()

    clientConnectionFailed = connectionLost

    def _wake(self) -> None:
        changed, self._changed = self._changed, Deferred()
        changed.callback(None)

    def write(self, data: bytes) -> None:
        if self.connected:
            self.transport.write(data)
        else:
            self._output += data

    def send(self, *commands) -> None:
        """Send a pipeline, and do not wait."""
        requests = [words_of(shlex.split(each) if isinstance(each, str) else each) for each in commands]
        for request in requests:
            self.world.tell(f"to {self.server}", request)
        self.write(b"".join(map(encode, requests)))

    async def receive(self, count: int = 1, within_s: float = PATIENCE_S) -> list:
        """Take so many replies.  LOST stands for each that a closed connection lacks."""
        end_s = self.world.now + within_s
        self.world.at(end_s, self._wake)
        while len(self.received) < count and not self.is_lost:
            assert self.world.now < end_s, f"{self.server} has sent only {self.received}"
            await self._changed
        taken, self.received = self.received[:count], self.received[count:]
        return taken + [LOST] * (count - len(taken))

    async def replies(self, *commands, within_s: float = PATIENCE_S) -> list:
        self.send(*commands)
        return await self.receive(len(commands), within_s)

    async def run(self, *commands, within_s: float = PATIENCE_S):
        """The last reply.  An error fails the test."""
        return _last(commands, await self.replies(*commands, within_s=within_s))

    def stop_reading(self) -> None:
        self.transport.pauseProducing()
        self.transport.other.window_bytes = 1000

    def close(self) -> None:
        if self.connected:
            self.transport.abortConnection()


def _last(commands, replies: list):
    for command, reply in zip(commands, replies, strict=True):
        assert not isinstance(reply, Error), f"{str(command)[:200]} gets {reply}"
    return replies[-1]


class Server(Machine):
    """The nth server of a test has the address 10.0.0.n.  Its `disk.failing` and `disk.heal` begin and end faults."""

    def __init__(self, site: Site, settings: dict) -> None:
        super().__init__(site, len(site.machines) + 1)
        site.machines.append(self)
        self.address, self.folder = f"{self.host}:{PORT}", Path(self.disk.folder)
        self.settings = directives.BASE | {"save": "", "appendonly": "no", "databases": 3} | _directives(settings)
        #: The end of its configuration.
        self.lines = USERS[:1]
        self.is_spare = True
        self.step_s, self.disk.delay_s, self.disk.usual_delay_s = 2e-6, 0.0002, 0.0002
        self._first_line = 0

    def _write_configuration(self) -> None:
        lines = [f"{name} {str(value) or repr('')}" for name, value in self.settings.items() if value is not None]
        self.write_configuration(lines + self.lines)

    def after_turn(self) -> None:
        if self.site.checks_invariants:
            super().after_turn()
            if self._turns % 4 == 0 and not self.is_sentinel and (rule := broken_rule(self)):
                self.world.fail(rule)

    # -- its process

    async def try_boot(self, **settings) -> bool:
        """False if it refuses to start.  The settings stay for later starts; None takes one back."""
        self.settings |= _directives(settings)
        self._first_line = len(self.world.story)
        self.site.strike(Cause.DISK, self)  # it may exit, and log errors of its disk
        self.disk.sync_all()
        self.start()
        with open(os.devnull, "w") as nowhere, redirect_stderr(nowhere):  # for errors in its configuration
            await self.site.until(lambda: self.is_ready or not self.is_up, 20)
        return self.is_ready

    async def boot(self, **settings) -> None:
        assert await self.try_boot(**settings), f"{self} does not start"

    async def stop(self, command: str = "SHUTDOWN") -> None:
        await self.replies(command, within_s=20)
        await self.site.until(lambda: not self.is_up)
        assert self.process.ending is End.STOP

    def kill(self, how: End = End.KILL) -> None:
        self.process.end(how)

    def stall(self, seconds: float) -> None:
        self.process.busy_until = self.world.now + seconds

    # -- commands

    async def connect(self, *commands) -> Client:
        """A client of the default user, which has run these commands."""
        client = Client(self)
        await (client.run(*commands) if commands else self.site.until(lambda: client.connected or client.is_lost))
        return client

    async def replies(self, *commands, within_s: float = PATIENCE_S) -> list:
        """The replies to a user with all rights, on a new connection."""
        client = Client(self)
        replies = await client.replies(OPERATOR, *commands, within_s=within_s)
        client.close()
        return replies[1:]

    async def reply(self, *commands, within_s: float = PATIENCE_S):
        """The last reply, which may be an error."""
        return (await self.replies(*commands, within_s=within_s))[-1]

    async def run(self, *commands, within_s: float = PATIENCE_S):
        """The last reply.  An error fails the test."""
        return _last(commands, await self.replies(*commands, within_s=within_s))

    async def repeat(self, command, wanted: str = "OK", within_s: float = PATIENCE_S) -> None:
        """Send a command until the `repr` of its reply contains this regular expression."""
        began_s = self.world.now
        while not re.search(wanted, shown := repr(await self.reply(command, within_s=within_s))):
            assert self.world.now < began_s + within_s, f"{command} gets {shown}"
            await self.world.sleep(0.02 + (self.world.now - began_s) / 3)

    # -- its state

    def figure(self, name: str) -> str | None:
        """A field of INFO."""
        sections = "replication", "persistence", "stats", "clients", "everything"
        return next((found[name] for each in sections if name in (found := self.info(each))), None)

    async def shows(self, within_s: float = PATIENCE_S, **figures) -> None:
        """Wait until these fields of INFO match these regular expressions."""

        def others() -> dict:
            found = {name: self.figure(name) if self.is_ready else None for name in figures}
            return {name: text for name, text in found.items() if not re.fullmatch(str(figures[name]), str(text))}

        assert not (left := await self.world.until(others, within_s)), f"{self} shows {left}"

    async def settle(self) -> None:
        """Wait for the end of snapshots, rewrites and checkpoints."""
        await self.site.until(lambda: not self.is_saving(), 20)

    def problems(self) -> set[str]:
        return {each.kind.name for each in self.engine.problems.listed()}

    def log(self) -> str:
        """The lines since its last start."""
        return "\n".join(text for _, who, text in self.world.story[self._first_line :] if who == f"{self} log")

    def data(self) -> dict:
        """All keys with their values and expiries, for comparisons.  It also checks the totals of the server."""
        with self.process.inspected():
            assert not (wrong := wrong_total(self)), wrong
            check_values(self)
        return self.states()

    def node_id(self) -> str:
        return self.peek("CLUSTER MYID").split()[1].decode()


class Site(installations.Site):
    """Each test has the seed 0, unless it has a parameter `seed`.  `chance` draws from it."""

    def __init__(self, world) -> None:
        plan = Plan(world, "single")
        plan.features.clear()
        super().__init__(world, plan)
        self.network.delay_s, self.network.window_bytes = 0.00005, 1 << 18
        #: Whether the invariants of the simulation are checked between turns, and `Server.on_turn` is called.
        self.checks_invariants = True
        self.sleep, self.spawn = world.sleep, world.spawn

    async def until(self, holds, within_s: float = PATIENCE_S) -> None:
        assert not await self.world.until(lambda: not holds(), within_s), f"not within {within_s} s"

    def add(self, **settings) -> Server:
        """A machine whose server has not started yet."""
        return Server(self, settings)

    async def start(self, **settings) -> Server:
        await (server := self.add(**settings)).boot()
        return server

    async def start_replica(self, primary: Server, **settings) -> Server:
        replica = await self.start(replicaof=f"{primary.host} {PORT}", **settings)
        await replica.shows(master_link_status="up")
        return replica

    async def start_sentinel(self, primary: Server, quorum: int = 1, *lines: str) -> Server:
        """It calls this primary `m`."""
        sentinel = self.add()
        sentinel.is_sentinel = True
        watching = [f"monitor m {primary.host} {PORT} {quorum}", "down-after-milliseconds m 1000"]
        sentinel.write_configuration([f"sentinel {line}" for line in [*watching, "failover-timeout m 3000"]] + [*lines])
        await sentinel.boot()
        await self.sleep(0.5)  # it learns of the replicas
        return sentinel

    async def start_cluster(self, *replicas: int, **settings) -> list[Server]:
        """A primary for each number, with that many replicas.  The primaries come first, and share the slots evenly."""
        count, settings = len(replicas), {"cluster_enabled": "yes", "databases": 1} | settings
        nodes = [await self.start(**settings) for _ in range(count + sum(replicas))]
        for number, node in enumerate(nodes[:count]):
            first, after = SLOTS * number // count, SLOTS * (number + 1) // count
            await node.run(f"CLUSTER SET-CONFIG-EPOCH {number + 1}", f"CLUSTER ADDSLOTSRANGE {first} {after - 1}")
        for node in nodes[1:]:
            await node.run(f"CLUSTER MEET {nodes[0].host} {PORT}")
        followed = [primary for primary, wanted in zip(nodes, replicas, strict=False) for _ in range(wanted)]
        for node, primary in zip(nodes[count:], followed, strict=True):
            await node.repeat(f"CLUSTER REPLICATE {primary.node_id()}")
            await node.shows(master_link_status="up")
        for node in nodes:
            await node.repeat("CLUSTER INFO", rf"state:ok.*known_nodes:{len(nodes)}\b")
            await node.repeat("CLUSTER NODES", "^(?!.*handshake)")
        return nodes

    @contextmanager
    def cut(self, one: Server, *others: Server):
        """No packet passes between this server and the others."""
        cuts = {pair for other in others for pair in ((one.host, other.host), (other.host, one.host))}
        self.network.cuts |= cuts
        yield
        self.network.cuts -= cuts
