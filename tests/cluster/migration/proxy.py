"""Servers in memory whose real outgoing connections pass a proxy, which can stop, answer or break any command.

The invariants of migrations are checked after each delivery.
"""

import re
from collections import deque
from collections.abc import Callable
from functools import partial

from twisted.internet.protocol import Factory, Protocol

from keyspace.views import contents, run_all
from miniredis.cluster.migration.link import ReactorLinks
from miniredis.keyspace.slots import key_slot
from miniredis.resp.reply_parser import NEEDS_MORE, ReplyParser
from miniredis.testing.memory import MemoryClient, MemoryServer
from simulation.cluster_invariants import leftover, mistakes_of_moves

from cluster.harness import MemoryCluster, MemoryNode, quick_config
from cluster.wires import Wires
from oracle.grammar import parse

OK = b"+OK\r\n"
STEP_S = 0.02
#: The slots of the tags {b} and {a} move; that of {c} stays.
SLOTS = (3300, 15495)
RANGES = "3300 3300 15495 15495"
#: What INFO says instead of miniredis_version.  Our nodes speak both sides of each protocol.
VERSIONS = {"valkey": b"valkey_version:9.0.", "redis": b"other:"}
#: For each step of a migration: the command that the source has just sent, and the state that it shows.
STEPS = {
    "connecting": (rb"^INFO", "connecting"),
    "establishing": (rb"ESTABLISH", "connecting"),
    "copying": (rb"\{[ab]\}", "snapshotting"),
    "paused": (rb"\{[ab]\}", "failover-paused"),
    "offered": (rb"FINISH", "failover-granted"),
    "taken": (rb"FINISH", "failover-granted"),
}


def assert_invariants(server: MemoryServer) -> None:
    mistakes = [name for _, table in mistakes_of_moves(server) for name in table if table[name]]
    assert not mistakes, mistakes
    assert server.engine.stats.counters.unexpected_errors == 0, server.logged[-4:]


class Relay(Protocol):
    """One connection through the proxy.  While it is stopped, its commands wait, and so does its end."""

    def __init__(self, proxy: Proxy, server: MemoryServer) -> None:
        self.proxy, self.client, self.parser = proxy, server.connect(), ReplyParser()
        self.client.on_output = self._pass_replies
        self.commands: deque[list[bytes]] = deque()
        self.is_stopped = self.drops_replies = False
        proxy.relays.append(self)

    def dataReceived(self, data: bytes) -> None:
        self.parser.feed(data)
        self.commands += iter(self.parser.next, NEEDS_MORE)
        self._pass_commands()

    def connectionLost(self, reason: object = None) -> None:
        self.connected = False
        self._pass_commands()

    def _pass_commands(self) -> None:
        while self.commands and not self.is_stopped and not self.client.is_closed:
            reply = self.proxy.intercept(self, self.commands[0])
            if self.is_stopped or not self.commands:
                break
            argv = self.commands.popleft()
            self.proxy.passed.append(b" ".join(argv))
            if reply is None:
                self.client.run(argv)
            else:
                self.transport.write(reply)
        if not self.connected and not self.is_stopped:
            self.client.disconnect()

    def _pass_replies(self) -> None:
        data = self.client.received()
        if version := VERSIONS.get(self.proxy.kind):
            data = re.sub(rb"miniredis_version:[^\r]+", lambda found: version.ljust(len(found[0]), b"0"), data)
        if data and not self.drops_replies:
            self.transport.write(data)
        if self.client.is_closed and not self.is_stopped:
            self.proxy.wires.queue.append(self.transport.abortConnection)

    def stop(self) -> None:
        self.is_stopped = True

    def resume(self) -> None:
        self.is_stopped = False
        self._pass_commands()
        self._pass_replies()

    def reset(self) -> None:
        """Break the connection, and lose the commands that wait."""
        self.commands.clear()
        self.is_stopped = False
        self.transport.abortConnection()
        self._pass_commands()


class Proxy:
    """`kind`: the server for which each one takes the other: miniredis, valkey or redis.

    With the kind "no record", each is a miniredis that does not let the other read its slot record.
    """

    def __init__(self, servers: dict[int, MemoryServer], kind: str = "miniredis") -> None:
        self.servers, self.kind, self.wires = list(servers.values()), kind, Wires()
        self.relays: list[Relay] = []
        #: The commands that have passed, each as one text.
        self.passed: list[bytes] = []
        self._actions: dict[bytes, Callable[[Relay], object]] = {}
        for port, server in servers.items():
            server.engine.parts.add(ReactorLinks(self.wires))
            self.wires.listeners[port] = Factory.forProtocol(partial(Relay, self, server))

    def before(self, pattern: bytes, action: Callable[[Relay], object]) -> None:
        """Call `action` once, before the next command with this pattern.  Bytes that it returns replace the command."""
        self._actions[pattern] = action

    def intercept(self, relay: Relay, argv: list[bytes]) -> bytes | None:
        text = b" ".join(argv)
        for pattern in list(self._actions):
            if re.search(pattern, text) and isinstance(reply := self._actions.pop(pattern)(relay), bytes):
                return reply
        if self.kind != "miniredis" and b"slot-record" in argv:
            return b"-NOPERM no\r\n" if self.kind == "no record" else b"-ERR Unrecognized REPLCONF option\r\n"
        return None

    def catch(self, pattern: bytes) -> Relay:
        """Run until a command has this pattern, and stop its connection before it."""
        caught: list[Relay] = []
        self.before(pattern, lambda relay: (caught.append(relay), relay.stop()))
        self.until(lambda: caught)
        return caught[0]

    def count(self, pattern: bytes) -> int:
        return sum(bool(re.search(pattern, text)) for text in self.passed)

    def step(self) -> None:
        for server in self.servers:
            server.advance(STEP_S)
        self.wires.advance(STEP_S)
        self._check()
        while self.wires.queue:
            self.wires.queue.pop(0)()
            self._check()

    def _check(self) -> None:
        for server in self.servers:
            server.run_woken()
            assert_invariants(server)

    def run(self, seconds: float) -> None:
        for _ in range(round(seconds / STEP_S)):
            self.step()

    def until(self, condition: Callable[[], object], seconds: float = 3) -> None:
        for _ in range(round(seconds / STEP_S)):
            if condition():
                return
            self.step()
        assert condition(), [server.logged[-4:] for server in self.servers]


def send(node: MemoryNode, command: str) -> MemoryClient:
    """Send a command on a new connection; its reply may come later."""
    client = node.server.connect()
    client.run(command.encode().split())
    return client


def call(node: MemoryNode, command: str) -> bytes:
    return send(node, command).received()


def listed(node: MemoryNode, question: str = "GETSLOTMIGRATIONS") -> list[dict[str, object]]:
    rows = [
        [each.decode() if isinstance(each, bytes) else each for each in row]
        for row in parse(call(node, f"CLUSTER {question}"))
    ]
    return [dict(zip(row[::2], row[1::2], strict=True)) for row in rows]


def outcome(node: MemoryNode) -> str:
    """The state and the message of the newest migration."""
    return "".join("{state} {message}".format(**each).strip() for each in listed(node)[:1])


def keys_of(server: MemoryServer, slots: tuple[int, ...] = SLOTS) -> dict[object, object]:
    found = contents(server).items()
    return {place: value[:4] for place, value in found if isinstance(place, tuple) and key_slot(place[1]) in slots}


class Pair(Proxy):
    """A cluster of a source with keys, and a target."""

    def __init__(self, kind: str = "miniredis") -> None:
        self.joined, self._steps = MemoryCluster(), 0
        for epoch, slots in enumerate(("0 16000", "16001 16383"), 1):
            config = quick_config()
            config.assign("cluster-databases", b"2")
            config.assign("cluster-allow-replica-migration", b"no")
            node = self.joined.add(config)
            node.view.internal_secret = b"5" * 40
            run_all(node.client, [f"CLUSTER SET-CONFIG-EPOCH {epoch}", f"CLUSTER ADDSLOTSRANGE {slots}"])
        self.source, self.target = self.joined.nodes.values()
        self.source.call("CLUSTER", "MEET", "127.0.0.1", self.target.port)
        self.joined.run(2.5)
        super().__init__({port: node.server for port, node in self.joined.nodes.items()}, kind)
        self.write("SET {a} word", "RPUSH {b} x y", "SET {c} stays")

    def step(self) -> None:
        self._steps += 1
        for node in self.joined.nodes.values() if self._steps % 5 == 0 else ():
            node.participant.tick()
        self.joined.pump()
        super().step()

    def write(self, *commands: str) -> None:
        run_all(self.source.client, commands)
        self.keys = keys_of(self.source.server)

    def order(self, ranges: str = RANGES) -> bytes:
        return call(self.source, f"CLUSTER MIGRATESLOTS SLOTSRANGE {ranges} NODE {self.target.id.decode()}")

    def stop_at(self, step: str) -> Relay:
        """Begin a migration, and stop it at this step.  At `taken` the reply to FINISH is lost."""
        self.write(f"CONFIG SET slot-migration-max-failover-repl-bytes {1 if step == 'copying' else '10mb'}")
        assert self.order() == OK
        pattern, state = STEPS[step]
        relay = self.catch(pattern)
        if step == "taken":
            relay.drops_replies = True
            relay.resume()
            assert outcome(self.target) == "success"
        assert outcome(self.source) == state
        return relay

    def ends(self, node: MemoryNode, seconds: float = 3) -> str:
        """Wait for the end of the node's newest migration, and return its outcome."""
        self.until(lambda: outcome(node).startswith(("success", "failed", "cancelled")), seconds)
        return outcome(node)

    def assert_only_with(self, owner: MemoryNode) -> None:
        """Both nodes agree on this owner, only the owner has the keys, and nothing of a migration is left."""
        other = self.source if owner is self.target else self.target
        self.until(lambda: not leftover(owner) and not leftover(other) and not keys_of(other.server))
        self.until(lambda: all(other.view.owners[slot].id == owner.id for slot in SLOTS))
        self.until(lambda: not any(relay.connected for relay in self.relays))
        assert keys_of(owner.server) == self.keys
        for node in (owner, other):
            assert [node.world.record.owned >> slot & 1 for slot in SLOTS] == [node is owner] * 2
        assert call(owner, "DEL {a}none") == b":0\r\n"
        assert call(other, "DEL {a}none") == b"-MOVED 15495 127.0.0.1:%d\r\n" % owner.port
