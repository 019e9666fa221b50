"""A whole cluster in one process: real nodes on a simulated network, disk and clock; one seed decides everything.

Frames are delayed or lost, in one direction or both; nodes crash and lose what they had not synced; they pause, and
their clocks jump.  `Rules` are checked after every step, and once the faults are over all nodes agree within 30 virtual
seconds.
"""

import zlib
from collections.abc import Callable
from dataclasses import dataclass
from random import Random

from miniredis.cluster.bus import binary_codec
from miniredis.cluster.bus.binary_codec import Dialect
from miniredis.cluster.bus.codec import Decoder, encode
from miniredis.cluster.protocol.environment import Environment, Settings
from miniredis.cluster.protocol.messages import Message, Vote
from miniredis.cluster.protocol.node import FAIL, PFAIL, ClusterNode, Link
from miniredis.cluster.protocol.nodes_file import load, own_id
from miniredis.cluster.protocol.participant import TICK_MS, Participant
from miniredis.cluster.protocol.ranges import Ranges
from miniredis.cluster.protocol.view import ClusterView
from miniredis.keyspace.slots import SLOTS
from simulation.clock import EventClock

START_MS = 10_000_000
AGREE_MS = 30_000
PORT = 7000


class Rules:
    """Invariants checked at every step.  `owners`: the node that claims slots with each config epoch."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.owners: dict[int, bytes] = {}
        self.epochs: dict[tuple[bytes, int], int] = {}
        self.config_epochs: dict[bytes, int] = {}
        self.votes: dict[tuple[bytes, int], bytes] = {}

    def broken(self, machine: Machine, what: str) -> AssertionError:
        return AssertionError(f"{self.name}, {machine.events.now - START_MS:.0f} ms: node {machine.number} {what}")

    def look_at(self, machine: Machine) -> None:
        view = machine.participant.view
        myself = view.myself
        life = (myself.id, machine.lives)
        if view.current_epoch < self.epochs.get(life, 0):
            raise self.broken(machine, f"went back to epoch {view.current_epoch}")
        self.epochs[life] = view.current_epoch
        if myself.config_epoch < self.config_epochs.get(myself.id, 0):
            raise self.broken(machine, f"went back to config epoch {myself.config_epoch}")
        self.config_epochs[myself.id] = myself.config_epoch
        if myself.slots:
            owner = self.owners.setdefault(myself.config_epoch, myself.id)
            if owner != myself.id:
                raise self.broken(machine, f"claims slots with config epoch {myself.config_epoch} of another node")

    def voted(self, machine: Machine, candidate: bytes, epoch: int) -> None:
        first = self.votes.setdefault((machine.name, epoch), candidate)
        if first != candidate:
            raise self.broken(machine, f"votes twice in epoch {epoch}")
        if b"lastVoteEpoch %d\n" % epoch not in machine.synced:
            raise self.broken(machine, f"votes in epoch {epoch} before that is on disk")


class Network:
    """Which nodes reach each other, the delay, and the share of frames that is lost."""

    def __init__(self, events: EventClock, chance: Random, codec_every: int) -> None:
        self.events = events
        self.chance = chance
        #: One in `codec_every` frames is encoded and decoded again; 0: none.
        self.codec_every = codec_every
        self.loss = 0.0
        self.slowest_ms = 20.0
        self.cut: set[tuple[int, int]] = set()
        self.messages = 0
        #: Frames that were encoded, and their bytes.
        self.coded = 0
        self.bytes = 0
        self.trace = 0
        self.decoder = Decoder()
        #: Use the binary frames of Redis and Valkey instead of lines.
        self.is_binary = False

    def delay_ms(self) -> float:
        return 0.2 + self.chance.random() * self.slowest_ms

    def reaches(self, sender: int, receiver: int) -> bool:
        return not self.cut or (sender, receiver) not in self.cut


class SimulatedLink(Link):
    """One end of a link; the other end is at `remote`."""

    def __init__(self, machine: Machine, remote: Machine, node: ClusterNode | None) -> None:
        super().__init__(node, machine.world.now_ms())
        self.machine = machine
        self.remote = remote
        self.twin: SimulatedLink | None = None
        self.life = machine.lives
        self.is_closed = False
        self.arrives_ms = 0.0
        self.peer_ip = remote.ip
        self.local_ip = machine.ip

    def join(self) -> SimulatedLink:
        """Create the other end."""
        twin = SimulatedLink(self.remote, self.machine, None)
        self.twin, twin.twin = twin, self
        self.is_up = twin.is_up = True
        return twin

    def send(self, message: Message) -> None:
        machine = self.machine
        network = machine.network
        network.messages += 1
        assert message.header is not None
        if type(message) is Vote:
            machine.rules.voted(machine, self.remote.name, message.header.current_epoch)
        now_ms = network.events.now
        network.trace = zlib.crc32(
            b"%d %d %d %d" % (now_ms * 1000, machine.number, self.remote.number, message.header.current_epoch),
            network.trace,
        )
        if network.codec_every and network.messages % network.codec_every == 0:
            message = self._through_binary(message) if network.is_binary else self._through_lines(message)
        if not network.reaches(machine.number, self.remote.number):
            return
        if network.loss and network.chance.random() < network.loss:
            return
        # Deliver in order, as TCP does.
        self.arrives_ms = max(self.arrives_ms, now_ms + network.delay_ms())
        twin = self.twin
        assert twin is not None
        network.events.later(self.arrives_ms - now_ms, lambda: twin.receive(message))

    def _through_binary(self, message: Message) -> Message:
        """Binary frames contain Unix times, and each machine has its own clock."""
        network = self.machine.network
        frame = binary_codec.encode(message, Dialect(True, is_valkey=True), self.machine.world.wall_ms(), False)
        network.coded += 1
        network.bytes += len(frame)
        decoded, _ = binary_codec.decode(frame, self.remote.world.wall_ms(), False)
        assert type(decoded) is type(message)
        assert decoded is not None
        return decoded

    def _through_lines(self, message: Message) -> Message:
        """Lines contain neither zones nor secrets nor forgotten nodes."""
        message.header.zone = None
        message.header.secret = b""
        decoded: Message | None = None
        self.machine.network.coded += 1
        for line in encode(message):
            self.machine.network.bytes += len(line) + 1
            decoded = self.machine.network.decoder.decode(line, True)
        assert decoded == message
        return decoded

    def receive(self, message: Message) -> None:
        machine = self.machine
        if self.is_closed or machine.participant is None or machine.lives != self.life:
            return
        if machine.is_still:
            machine.waiting.append(lambda: self.receive(message))
            return
        machine.participant.receive(self, message)
        machine.rules.look_at(machine)

    def close(self) -> None:
        self.is_closed = True
        self.is_up = False
        twin = self.twin
        if twin is not None and not twin.is_closed:
            self.machine.events.later(self.machine.network.delay_ms(), twin.lost)

    def lost(self) -> None:
        machine = self.machine
        if self.is_closed or machine.lives != self.life:
            return
        if machine.network.reaches(self.remote.number, machine.number):
            self.is_closed = True
            self.is_up = False
            if machine.participant is not None:
                machine.participant.link_lost(self)


class NodeEnvironment(Environment):
    """The environment of one node, from a start of its machine to the next crash."""

    def __init__(self, machine: Machine, random: Random, settings: Settings) -> None:
        super().__init__(random)
        self.machine = machine
        self.settings = settings
        self.is_writing = False

    def now_ms(self) -> int:
        return int(self.machine.events.now + self.machine.jumped_ms)

    def wall_offset_ms(self) -> int:
        return self.machine.wall_ms

    def wall_ms(self) -> int:
        return self.now_ms() + self.machine.wall_ms

    def connect(self, node: ClusterNode) -> Link | None:
        remote = self.machine.at.get(node.bus_port)
        if remote is None:
            return None
        link = SimulatedLink(self.machine, remote, node)
        events = self.machine.events
        events.later(self.machine.network.delay_ms() * 2, lambda: self._connected(link))
        return link

    def _connected(self, link: SimulatedLink) -> None:
        machine, remote = self.machine, link.remote
        if link.is_closed or machine.participant is None or machine.lives != link.life:
            return
        network = machine.network
        both = network.reaches(machine.number, remote.number) and network.reaches(remote.number, machine.number)
        if remote.participant is None or not both:
            link.is_closed = True
            machine.participant.link_lost(link)
            return
        link.join()
        machine.participant.link_up(link)

    def save(self, text: bytes, sync: bool) -> bool:
        self.machine.written = text
        if sync:
            self.machine.synced = text
        return True

    # -- replication: a copy of the primary's data, as long as both can reach each other

    def follow(self, node: ClusterNode) -> None:
        self.machine.follows = node.id

    def promote(self, *, keeps_data: bool = True) -> str:
        self.machine.follows = b""
        return ""

    def offset(self) -> int:
        machine = self.machine
        if machine.follows:
            primary = machine.named.get(machine.follows)
            network = machine.network
            if (
                primary is not None
                and primary.participant is not None
                and not primary.is_still
                and (network.reaches(primary.number, machine.number))
            ):
                machine.offset = max(machine.offset, primary.offset)
                machine.heard_ms = self.now_ms()
        elif machine.participant is not None and machine.participant.view.is_up:
            machine.offset = int(machine.events.now)
        return machine.offset

    def data_age_ms(self) -> int:
        self.offset()
        return self.now_ms() - self.machine.heard_ms

    def drop_keys(self, slots: list[int]) -> None:
        raise AssertionError("there are no keys")


class Machine:
    """What survives a crash: the disk and the address; also the running node, if any."""

    def __init__(self, number: int, events: EventClock, network: Network, rules: Rules, seed: str) -> None:
        self.number = number
        self.name = b"%040x" % (number + 1)
        self.ip = b"10.0.0.%d" % number
        self.bus_port = PORT + 10000 + number
        self.events = events
        self.network = network
        self.rules = rules
        self.random = Random(f"{seed} node {number}")
        self.at: dict[int, Machine] = {}
        self.named: dict[bytes, Machine] = {}
        self.lives = 0
        self.participant: Participant | None = None
        self.world: NodeEnvironment
        self.written = b""
        self.synced = b""
        self.jumped_ms = 0
        self.wall_ms = 1_700_000_000_000
        self.is_still = False
        self.waiting: list[Callable[[], None]] = []
        self.follows = b""
        self.offset = 0
        self.heard_ms = START_MS

    def start(self, settings: Settings) -> None:
        self.lives += 1
        self.world = NodeEnvironment(self, self.random, settings)
        view = ClusterView(self.world, own_id(self.synced))
        load(view, self.synced)
        self.written = self.synced
        participant = Participant(self.world, view)
        participant.save_now()
        self.drive(participant, TICK_MS)

    def drive(self, participant: Participant, first_tick_ms: float) -> None:
        self.heard_ms = self.world.now_ms()
        primary = participant.myself.primary
        self.follows = primary.id if primary is not None else b""
        self.participant = participant
        self._tick_later(self.lives, first_tick_ms)

    def _tick_later(self, life: int, delay_ms: float) -> None:
        def tick() -> None:
            if self.participant is None or self.lives != life:
                return
            if self.is_still:
                self.waiting.append(tick)
                return
            self.participant.tick()
            self.rules.look_at(self)
            self._tick_later(life, TICK_MS)

        self.events.later(delay_ms, tick)

    def crash(self) -> None:
        """Unsynced data is lost or kept at random; peers notice only that their links break."""
        participant = self.participant
        if participant is None:
            return
        self.participant = None
        self.lives += 1
        self.waiting = []
        self.is_still = False
        if self.random.random() < 0.5:
            self.synced = self.written
        for node in participant.view.nodes.values():
            for link in (node.link, node.inbound):
                if isinstance(link, SimulatedLink):
                    link.close()

    def stand_still(self, for_ms: int) -> None:
        if self.participant is None or self.is_still:
            return
        self.is_still = True
        life = self.lives

        def go_on() -> None:
            if self.lives != life or not self.is_still:
                return
            self.is_still = False
            waiting, self.waiting = self.waiting, []
            # Timers run first, as in a reactor.
            for call in reversed(waiting):
                self.events.later(0, call)

        self.events.later(for_ms, go_on)


class Faults:
    """Starts or ends a random fault every few seconds."""

    def __init__(self, cluster: SimulatedCluster, chance: Random) -> None:
        self.cluster = cluster
        self.chance = chance
        self.is_over = False

    def strike(self) -> None:
        if self.is_over:
            return
        self.chance.choice(
            [self.partition, self.one_way, self.heal, self.lose, self.slow, self.crash, self.crash, self.restart,
             self.restart, self.stand_still, self.jump]
        )()  # fmt: skip
        self.cluster.events.later(self.chance.uniform(500, 4000), self.strike)

    def partition(self) -> None:
        numbers = range(len(self.cluster.machines))
        side = set(self.chance.sample(numbers, self.chance.randint(1, len(numbers) - 1)))
        self.cluster.network.cut = {(a, b) for a in numbers for b in numbers if (a in side) != (b in side)}

    def one_way(self) -> None:
        numbers = range(len(self.cluster.machines))
        deaf = self.chance.choice(numbers)
        self.cluster.network.cut = {(a, deaf) for a in numbers if a != deaf and self.chance.random() < 0.7}

    def heal(self) -> None:
        self.cluster.network.cut = set()
        self.cluster.network.loss = 0.0
        self.cluster.network.slowest_ms = 20.0

    def lose(self) -> None:
        self.cluster.network.loss = self.chance.choice([0.02, 0.1, 0.3])

    def slow(self) -> None:
        self.cluster.network.slowest_ms = self.chance.choice([20.0, 200.0, 1500.0])

    def crash(self) -> None:
        self.chance.choice(self.cluster.machines).crash()

    def restart(self) -> None:
        down = [machine for machine in self.cluster.machines if machine.participant is None]
        if down:
            self.cluster.start(self.chance.choice(down))

    def stand_still(self) -> None:
        self.chance.choice(self.cluster.machines).stand_still(self.chance.randint(100, 6000))

    def jump(self) -> None:
        machine = self.chance.choice(self.cluster.machines)
        machine.wall_ms += self.chance.randint(-100_000, 100_000)
        machine.jumped_ms += self.chance.choice([0, 300, 3000])  # the monotonic clock never goes back


@dataclass(frozen=True)
class Outcome:
    nodes: int
    trace: int
    messages: int
    takeovers: int
    agreed_after_ms: float


class SimulatedCluster:
    """A formed cluster of `count` nodes, of which about every `shard_size`th is a primary."""

    def __init__(self, name: str, count: int, shard_size: int, timeout_ms: int, codec_every: int = 0) -> None:
        self.events = EventClock(START_MS)  # it counts milliseconds
        self.rules = Rules(name)
        self.network = Network(self.events, Random(f"{name} network"), codec_every)
        self.timeout_ms = timeout_ms
        self.machines = [Machine(n, self.events, self.network, self.rules, name) for n in range(count)]
        self._write_disks(max(count // shard_size, min(3, count)))
        at = {machine.bus_port: machine for machine in self.machines}
        named = {machine.name: machine for machine in self.machines}
        for machine in self.machines:
            machine.at = at
            machine.named = named
        self.start_all()

    def start_all(self) -> None:
        for machine in self.machines:
            self.start(machine)

    def settings(self, machine: Machine) -> Settings:
        return Settings(
            node_timeout_ms=self.timeout_ms, ip=machine.ip, port=PORT + machine.number, bus_port=machine.bus_port,
            validity_factor=0,
        )  # fmt: skip

    def start(self, machine: Machine) -> None:
        machine.start(self.settings(machine))

    def _write_disks(self, primaries: int) -> None:
        share = SLOTS / primaries
        lines: list[tuple[bytes, bytes]] = []
        for machine in self.machines:
            number = machine.number
            head = number % primaries
            if head == number:
                slots = b" %d-%d" % (round(number * share), round((number + 1) * share) - 1)
                role = b"master -"
            else:
                slots = b""
                role = b"slave %s" % self.machines[head].name
            lines.append(
                (b"%s %s:%d@%d " % (machine.name, machine.ip, PORT + number, machine.bus_port),
                 b"%s 0 0 %d connected%s" % (role, head + 1, slots))
            )  # fmt: skip
        for own in self.machines:
            text = b"".join(
                [
                    address + (b"myself," if number == own.number else b"") + rest + b"\n"
                    for number, (address, rest) in enumerate(lines)
                ]
            )
            own.synced = own.written = text + b"vars currentEpoch %d lastVoteEpoch 0\n" % primaries

    def run(self, for_ms: float) -> None:
        self.events.advance(for_ms)

    def picture(self, machine: Machine) -> object:
        """The part of a node's view that must become equal on all nodes; None while it sees a failure."""
        if machine.participant is None:
            return None
        view = machine.participant.view
        if not view.is_up or any(node.flags & (FAIL | PFAIL) for node in view.nodes.values()):
            return None
        nodes: list[tuple[bytes, Ranges, bytes, int]] = []
        for node in view.nodes.values():
            primary = node.primary.id if node.primary is not None else b""
            nodes.append((node.id, node.ranges, primary, node.config_epoch if node.is_primary else 0))
        return view.current_epoch, sorted(nodes)

    def agrees(self) -> bool:
        first = self.picture(self.machines[0])
        return first is not None and all(self.picture(machine) == first for machine in self.machines)

    def heal(self) -> None:
        self.network.cut = set()
        self.network.loss = 0.0
        self.network.slowest_ms = 20.0
        for machine in self.machines:
            if machine.is_still:
                machine.crash()
            if machine.participant is None:
                self.start(machine)

    def time_to_agree(self) -> float:
        """Run until all nodes agree and return the milliseconds; AssertionError after 30 seconds."""
        start_ms = self.events.now
        while not self.agrees():
            if self.events.now - start_ms > AGREE_MS:
                raise AssertionError(f"{self.rules.name}: no agreement after {AGREE_MS} ms\n{self.describe()}")
            self.run(250)
        return self.events.now - start_ms

    def describe(self) -> str:
        lines: list[str] = []
        for machine in self.machines:
            if machine.participant is None:
                lines.append(f"{machine.number}: down")
                continue
            view = machine.participant.view
            lines.append(f"{machine.number}: up {view.is_up} epoch {view.current_epoch}")
            lines += [
                f"    {node.id.lstrip(b'0').decode()} {node.flag_names().decode()} "
                f"of {node.primary.id.lstrip(b'0').decode() if node.primary else '-'} epoch {node.config_epoch} "
                f"{node.ranges}"
                for node in view.nodes.values()
            ]
        return "\n".join(lines)

    def takeovers(self) -> int:
        return sum(machine.participant.takeovers for machine in self.machines if machine.participant is not None)


def run_seed(seed: int, faults_ms: float = 20_000) -> Outcome:
    """Run one cluster with random faults, then without any until it agrees."""
    name = f"seed {seed}"
    chance = Random(f"{name} shape")
    count = 6 + int(25 * chance.random() ** 3)
    cluster = SimulatedCluster(
        name, count, chance.choice([2, 2, 3]), chance.choice([1500, 3000, 5000]), codec_every=int(seed % 10 == 0)
    )
    cluster.network.is_binary = seed % 20 == 0
    cluster.run(5000)
    faults = Faults(cluster, Random(f"{name} faults"))
    faults.strike()
    cluster.run(faults_ms)
    faults.is_over = True
    cluster.heal()
    agreed_ms = cluster.time_to_agree()
    for machine in cluster.machines:
        machine.participant.view._check()
    return Outcome(count, cluster.network.trace, cluster.network.messages, cluster.takeovers(), agreed_ms)
