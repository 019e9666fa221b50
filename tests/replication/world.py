"""Servers in memory that replicate over a simulated TCP network with delays, lost connections and partitions.

One Clock drives everything.  A connection keeps its bytes in order and loses none until it breaks; a partition delays
them.  All delays are drawn from a seed, so the same seed gives the same run.
"""

import hashlib
from collections import deque
from collections.abc import Callable
from random import Random

from machines.engines import build_engine_quickly
from miniredis.app.checklist import Checklist
from miniredis.config.config import Config
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.gates import GATE_LOADING
from miniredis.keyspace.keyspace import Keyspace
from miniredis.keyspace.snapshot import LOADED, SnapshotLoader, SnapshotWriter
from miniredis.replication.health import ReplicationHealth
from miniredis.replication.info import provide_info
from miniredis.replication.interfaces import (
    ConnectionUser,
    Network,
    OutgoingConnection,
    Snapshot,
    SnapshotRequest,
    SnapshotSource,
    SnapshotState,
    Storage,
    Store,
)
from miniredis.replication.replication import ServerReplication
from miniredis.testing.memory import MemoryClient, MemoryServer
from simulation.clock import EventClock

#: Bytes that can be in transit to a peer that does not read.
WINDOW = 4096
TICK_S = 0.1
#: The probability that a piece arrives in two parts, and that the second part is lost with the connection.
SPLIT = 0.3
BREAK = 0.02
RETRY_S = 0.05
CONNECT_TIMEOUT_S = 3.0


class ServerNetwork(Network):
    """The clock, the network, and the servers that can be reached."""

    def __init__(self, seed: int = 0, slowest_s: float = 0.0) -> None:
        self.clock = EventClock()
        self.chance = Random(f"{seed} network")
        self.slowest_s = slowest_s
        self.births = seed * 1_000_000
        self.nodes: dict[tuple[str, int], Node] = {}
        #: Pairs of ports that a partition separates.
        self.cut: set[tuple[int, int]] = set()
        self.connections: list[Connection] = []
        self.trace = hashlib.sha256()

    def add(self, port: int, **options: str) -> Node:
        """Add a server at 10.0.0.1:port."""
        node = Node(self, port, options)
        self.nodes["10.0.0.1", port] = node
        return node

    def add_replica(self, primary: Node, port: int, **options: str) -> Node:
        """Start a server, and run until it is in step with this primary."""
        replica = self.add(port, **options).start()
        replica.sync_with(primary)
        return replica

    def break_connections(self) -> None:
        for connection in list(self.connections):
            connection.break_now()

    def delay(self) -> float:
        return self.chance.uniform(0.0002, self.slowest_s) if self.slowest_s else 0.0

    def is_cut(self, first: int, second: int) -> bool:
        return (first, second) in self.cut or (second, first) in self.cut

    def run(self, seconds: float) -> None:
        """Advance the clock event by event."""
        end = self.clock.seconds() + seconds
        while self.clock.advance_to_next(end):
            self.after_step()
        self.clock.advance_to(end)
        self.after_step()

    def after_step(self) -> None:
        for node in list(self.nodes.values()):
            node.run_woken()

    def run_until(self, condition: Callable[[], bool], seconds: float = 30.0) -> None:
        end = self.clock.seconds() + seconds
        while not condition():
            assert self.clock.seconds() < end, [node.story() for node in self.nodes.values()]
            self.run(0.01)

    def port_of(self, user: ConnectionUser) -> int:
        for node in self.nodes.values():
            if node.engine is getattr(user, "engine", None):
                return node.number
        return getattr(user, "number", 0)  # 0 for a node that crashed

    def connect(self, host: str, port: int, user: ConnectionUser, timeout_s: float) -> OutgoingConnection:
        connection = Connection(self, self.port_of(user), port, user)
        self.connections.append(connection)
        target = self.nodes.get((host, port))
        if connection.near == 0:
            connection.break_now()  # the client's server has crashed, but its object still runs
        elif target is None or not target.is_up:
            self.clock.callLater(self.delay(), connection.fail, "Connection refused")
        else:
            self.clock.callLater(self.delay(), connection.open, target, self.clock.seconds() + CONNECT_TIMEOUT_S)
        return connection.link


class Connection:
    """A link of one server, connected to a client session of another; holds the bytes in transit both ways."""

    def __init__(self, world: ServerNetwork, near: int, far: int, user: ConnectionUser) -> None:
        self.world = world
        self.near = near
        self.far = far
        self.user: ConnectionUser | None = user
        self.link = NearEnd(self)
        self.port: FarEnd | None = None
        self.to_far: deque[bytes] = deque()
        self.to_near: deque[bytes] = deque()
        self.is_pumping = [False, False]
        self.is_broken = False
        self.is_paused = False

    def fail(self, reason: str) -> None:
        user, self.user = self.user, None
        self.is_broken = True
        if self in self.world.connections:
            self.world.connections.remove(self)
        if user is not None:
            user.link_lost(reason)

    def open(self, target: Node, deadline: float) -> None:
        if self.is_broken:
            return
        if self.world.is_cut(self.near, self.far) or target.is_paused:
            if self.world.clock.seconds() > deadline:
                self.fail("timed out")
            else:
                self.world.clock.callLater(RETRY_S, self.open, target, deadline)
            return
        if not target.is_up:
            self.fail("Connection refused")
            return
        self.port = FarEnd(target, self)
        if self.user is not None:
            self.user.link_made()

    def carry(self, to_far: bool, data: bytes) -> None:
        if self.is_broken:
            return
        world = self.world
        world.trace.update(b"%.6f %d %d %s" % (world.clock.seconds(), self.near, self.far, data))
        (self.to_far if to_far else self.to_near).append(data)
        self.pump_later(to_far, world.delay())

    def pump_later(self, to_far: bool, delay: float) -> None:
        if not self.is_pumping[to_far]:
            self.is_pumping[to_far] = True
            self.world.clock.callLater(delay, self.pump, to_far)

    def pump(self, to_far: bool) -> None:
        self.is_pumping[to_far] = False
        if self.is_broken:
            return
        queue = self.to_far if to_far else self.to_near
        receiver = self.world.nodes.get(("10.0.0.1", self.far if to_far else self.near))
        if self.world.is_cut(self.near, self.far) or (receiver is not None and receiver.is_paused):
            self.pump_later(to_far, RETRY_S)
            return
        while queue and not self.is_broken:
            if not to_far and self.is_paused:
                return
            data = queue.popleft()
            is_cut_short = False
            if len(data) > 1 and self.world.slowest_s and self.world.chance.random() < SPLIT:
                # TCP keeps no message boundaries: the rest arrives later, or never.
                is_cut_short = True
                place = self.world.chance.randrange(1, len(data))
                queue.appendleft(data[place:])
                data = data[:place]
            if to_far:
                self.port.receive(data)
            elif self.user is not None:
                self.user.link_received(data)
            if is_cut_short:
                if self.world.chance.random() < BREAK:
                    self.break_now()
                else:
                    self.pump_later(to_far, self.world.delay())
                return
        if not to_far and self.port is not None and not self.is_broken:
            self.port.wake()

    def break_now(self, reason: str = "Connection reset by peer") -> None:
        """Break the connection; both sides are notified."""
        if self.is_broken:
            return
        self.is_broken = True
        if self in self.world.connections:
            self.world.connections.remove(self)
        self.world.clock.callLater(self.world.delay(), self.tell, reason)

    def tell(self, reason: str) -> None:
        user, self.user = self.user, None
        if user is not None:
            user.link_lost(reason)
        if self.port is not None:
            self.port.lost()


class NearEnd(OutgoingConnection):
    peer = b"10.0.0.1:1"
    local = b"10.0.0.1:2"

    def __init__(self, connection: Connection) -> None:
        self.connection = connection

    def send(self, data: bytes) -> None:
        self.connection.carry(True, data)

    def close(self) -> None:
        self.connection.user = None
        self.connection.break_now()

    def pause(self) -> None:
        self.connection.is_paused = True

    def resume(self) -> None:
        self.connection.is_paused = False
        self.connection.pump_later(False, 0)


class FarEnd(MemoryClient):
    """The client session at the far end.  Undelivered bytes beyond a window count as unsent."""

    def __init__(self, node: Node, connection: Connection) -> None:
        super().__init__(node)
        self.node = node
        self.connection = connection
        self.peer = b"10.0.0.1:%d" % (50000 + connection.near % 10000)
        self.local = b"10.0.0.1:%d" % node.number

    def receive(self, data: bytes) -> None:
        if not self.is_closed:
            self.send(data)

    def proceed(self) -> None:
        if self.node.is_paused or not self.node.is_up:
            return
        if self.unsent_bytes() == 0 or self.session.closing:
            super().proceed()
        data = self.received()
        if data:
            self.connection.carry(False, data)

    def unsent_bytes(self) -> int:
        size = sum(map(len, self.connection.to_near))
        return size if size > WINDOW else 0

    def disconnect(self) -> None:
        data = self.received()
        if data:
            self.connection.carry(False, data)
        super().disconnect()
        self.connection.break_now("Connection was closed cleanly.")

    def lost(self) -> None:
        if not self.is_closed:
            self.is_closed = True
            self.node.engine.begin_turn()
            self.node.engine.disconnect(self.session)


class Node(MemoryServer):
    """One server of a ServerNetwork."""

    def __init__(self, world: ServerNetwork, number: int, options: dict[str, str]) -> None:
        config = Config()
        defaults = {"port": str(number), "enable_debug_command": "yes", "repl_diskless_sync_delay": "0"}
        for name, value in {"appendonly": "no", **defaults, **options}.items():
            config.assign(name.replace("_", "-"), value.encode())
        # A restarted process draws other ids than before.
        world.births += 1
        super().__init__(config, world.births, build=build_engine_quickly)
        self.world = world
        self.number = number
        self.clock = world.clock
        self.is_up = True
        self.is_paused = False
        self.source = MemorySource(self.engine)
        self.storage = MemoryStorage()
        self.replication = ServerReplication(self.engine, world, self.source, self.storage)
        provide_info(self.replication)
        self.checklist = Checklist(self.engine.config, self.engine.problems)
        self.checklist.replication = ReplicationHealth(self.replication)
        self.client = self.connect()
        #: A second client for writes, which CLIENT PAUSE may block.
        self.writer = self.connect()
        self.engine.begin_turn()
        self.clock.callLater(TICK_S, self._tick)

    def start(self) -> Node:
        """Start with the role of the configuration, as a process does."""
        self.replication.prepare()
        self.replication.begin()
        return self

    def _tick(self) -> None:
        if not self.is_up:
            return
        self.clock.callLater(TICK_S, self._tick)
        if self.is_paused:
            return
        self.engine.begin_turn()
        self.replication.tick()
        self.checklist.tick()
        self.engine.problems.tick()
        self.engine.active_expiry.run(lambda: True)
        self.engine.delivery.deliver_background(self.client.session)
        self.run_woken()

    def call(self, *words: object) -> bytes:
        """Run a command of a local client."""
        if self.client.is_closed:
            self.client = self.connect()
        return self.client.call(*[word if isinstance(word, bytes) else str(word).encode() for word in words])

    def end_turn(self) -> None:
        """Run only the work that is due now: all servers share one clock."""
        self.run_woken()

    def write(self, *words: object) -> None:
        """Send a command without waiting for its reply."""
        self.writer.call(*[word if isinstance(word, bytes) else str(word).encode() for word in words])

    def info(self, field: str, section: str = "replication") -> str:
        for line in self.call("INFO", section).decode().splitlines():
            name, _, value = line.partition(":")
            if name == field:
                return value
        return ""

    def follow(self, other: Node) -> None:
        assert self.call("REPLICAOF", "10.0.0.1", other.number).startswith(b"+OK")

    def sync_with(self, primary: Node) -> None:
        self.follow(primary)
        self.world.run_until(self.is_in_step)

    def fill(self, count: int, size: int) -> None:
        """Set key0, key1 and so on to values of this size."""
        self.call("MSET", *[word for number in range(count) for word in (f"key{number}", "x" * size)])

    def is_in_step(self) -> bool:
        return self.replication.is_link_up()

    def digest(self) -> bytes:
        return self.call("DEBUG", "DIGEST")

    def save(self) -> bytes:
        """The data as an RDB file."""
        writer = SnapshotWriter(self.engine.keyspace)
        writer.begin(self.replication.snapshot_origin(), [])
        return b"".join(iter(writer.step, b""))

    def load(self, data: bytes) -> None:
        """Load an RDB file, as at a start."""
        loader = SnapshotLoader(self.engine.keyspace, True)
        loader.reader.feed(data)
        loader.reader.finish()
        while loader.run() != LOADED:
            pass
        loader.replace_module_data()
        self.replication.take_origin(loader.aux)
        self.engine.effects.clear()

    def crash(self) -> None:
        """End the process and lose its data."""
        self.is_up = False
        for connection in list(self.world.connections):
            if self.number in (connection.near, connection.far):
                connection.break_now()
        del self.world.nodes["10.0.0.1", self.number]

    def is_whole(self) -> bool:
        """Whether the data is a prefix of the history that the server names."""
        return self.replication.history.is_whole and not self.engine.admission.gates & GATE_LOADING

    def story(self) -> str:
        return "\n".join(text for _, text in self.logged[-30:])

    def said(self, text: str) -> bool:
        return any(text in line for _, line in self.logged)


class MemorySource(SnapshotSource):
    """Takes snapshots at once; they are ready after `takes` polls, and `fails` says how the next one fails."""

    def __init__(self, engine: Engine) -> None:
        self.engine = engine
        self.takes = 0
        self.fails = ""
        self.functions: list[bytes] = []
        self.begun: list[MemorySnapshot] = []

    def begin(self, request: SnapshotRequest) -> Snapshot:
        if self.fails == "at once":
            raise OSError(12, "Cannot allocate memory")
        keyspace = self.engine.keyspace if request.has_keys else Keyspace(0, self.engine.random)
        writer = SnapshotWriter(keyspace, True, True, request.version)
        writer.begin([(b"used-mem", b"0"), *request.aux], self.functions if request.has_functions else [])
        snapshot = MemorySnapshot(b"".join(iter(writer.step, b"")), request.is_streamed, self.takes, self.fails)
        self.begun.append(snapshot)
        return snapshot


class MemorySnapshot(Snapshot):
    piece_bytes = WINDOW

    def __init__(self, data: bytes, is_streamed: bool, takes: int, fails: str) -> None:
        self.data = data
        self.is_streamed = is_streamed
        self.takes = takes
        self.fails = fails
        self.position = 0
        self.is_closed = False

    def poll(self) -> SnapshotState:
        if self.fails:
            self.message = self.fails
            return SnapshotState.FAILED
        if self.takes > 0:
            self.takes -= 1
            return SnapshotState.RUNNING
        if self.is_streamed and self.position < len(self.data):
            return SnapshotState.RUNNING
        self.size = len(self.data)
        return SnapshotState.READY

    def read(self, offset: int, most: int) -> bytes:
        if self.fails == "unreadable":
            raise OSError(5, "Input/output error")
        if not self.is_streamed:
            return self.data[offset : offset + min(most, self.piece_bytes)]
        if self.takes > 0:
            return b""
        piece = self.data[self.position : self.position + min(most, self.piece_bytes)]
        self.position += len(piece)
        return piece

    def close(self) -> None:
        self.is_closed = True


class MemoryStore(Store):
    def __init__(self, storage: MemoryStorage) -> None:
        self.storage = storage
        self.data = bytearray()
        self.position = 0
        self.is_closed = False

    def write(self, data: bytes) -> None:
        if self.storage.is_full:
            raise OSError(28, "No space left on device")
        self.data += data

    def read(self, most: int) -> bytes:
        if self.storage.is_broken:
            raise OSError(5, "Input/output error")
        piece = bytes(self.data[self.position : self.position + most])
        self.position += len(piece)
        return piece

    def rewind(self) -> None:
        self.position = 0

    def close(self) -> None:
        self.is_closed = True


class MemoryStorage(Storage):
    def __init__(self) -> None:
        self.is_short = False
        self.is_full = False
        self.is_broken = False
        self.is_closed = False
        self.stores: list[MemoryStore] = []
        self.state = b""
        self.boots = 0

    def boot_id(self) -> bytes:
        return b"boot-%d" % self.boots

    def load_state(self) -> bytes:
        return self.state

    def save_state(self, text: bytes) -> None:
        if self.is_full:
            raise OSError(28, "No space left on device")
        self.state = text

    def open(self) -> Store:
        if self.is_closed:
            raise OSError(13, "Permission denied")
        store = MemoryStore(self)
        self.stores.append(store)
        return store

    def is_memory_short(self) -> bool:
        return self.is_short


class SilentPort(ClientConnection):
    """A connection whose peer reads nothing while `unread` is not 0."""

    def __init__(self) -> None:
        super().__init__()
        self.unread = 0
        self.woken = 0

    def wake(self) -> None:
        self.woken += 1

    def unsent_bytes(self) -> int:
        return self.unread
