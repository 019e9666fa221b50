"""TCP between simulated hosts: ordered bytes with delays, in arbitrary pieces, through a limited window."""

import errno
from collections import deque
from itertools import count

from twisted.internet import error
from twisted.internet.address import IPv4Address
from twisted.internet.interfaces import IHalfCloseableProtocol, IPushProducer
from twisted.python.failure import Failure
from zope.interface import implementer

#: Twisted pauses a producer when a transport has buffered this much.
BUFFER_BYTES = 1 << 16
#: The time after which TCP sends a lost packet again.
RESEND_S = 0.2
END, RESET = "end", "reset"


class Network:
    """An *owner* of ports and connections has a `host`, `is_alive`, and `post`, which runs a function in its turn."""

    def __init__(self, world, window_bytes: int) -> None:
        self.world = world
        self.chance = world.chance("network")
        self.delay_s = self.chance.choice([0.0001, 0.001, 0.005])
        self.window_bytes = window_bytes
        self.ports: dict[tuple[str, int], Port] = {}
        self.transports: dict[Transport, None] = {}
        #: The directions in which no packet passes, and the hosts without power.
        self.cuts: set[tuple[str, str]] = set()
        self.dark: set[str] = set()
        #: If set, it gets each transport with what is written to it, and returns the bytes that are sent.
        self.tap = None
        self._local_ports = count(20000)

    def arrival(self) -> float:
        return self.world.time() + self.delay_s * (0.5 + self.chance.expovariate(2))

    def passes(self, source: str, target: str) -> bool:
        return (source, target) not in self.cuts and source not in self.dark and target not in self.dark

    def new_address(self, owner) -> IPv4Address:
        return IPv4Address("TCP", owner.host, next(self._local_ports))

    def close_all_of(self, owner, has_power: bool) -> None:
        """As the kernel does for a process that has ended."""
        self.ports = {address: port for address, port in self.ports.items() if port.owner is not owner}
        for transport in [each for each in self.transports if each.owner is owner]:
            transport.close(END if has_power else RESET)


class Port:
    def __init__(self, network: Network, owner, number: int, factory) -> None:
        self.network, self.owner, self.number, self.factory = network, owner, number, factory
        network.ports[owner.host, number] = self

    def getHost(self) -> IPv4Address:
        return IPv4Address("TCP", self.owner.host, self.number)

    def stopListening(self) -> None:
        if self.network.ports.get((self.owner.host, self.number)) is self:
            del self.network.ports[self.owner.host, self.number]

    def connectionLost(self, reason) -> None:
        self.stopListening()


class Connector:
    """An attempt to connect."""

    def __init__(self, network: Network, owner, address: tuple[str, int], factory, timeout_s: float) -> None:
        self.network, self.owner, self.address, self.factory = network, owner, address, factory
        self.is_over, self.transport = False, None
        network.world.at(network.arrival(), self._knock)
        network.world.at(network.world.time() + timeout_s, owner.post, self.fail, error.TimeoutError())

    def _knock(self) -> None:
        network, owner, host = self.network, self.owner, self.address[0]
        if self.is_over or not owner.is_alive:
            return
        port = network.ports.get(self.address)
        if owner.lacks_descriptors:
            owner.post(self.fail, error.ConnectBindError(errno.EMFILE, "Too many open files"))
        elif not network.passes(owner.host, host) or not network.passes(host, owner.host):
            network.world.at(network.world.now + RESEND_S, self._knock)
        elif port is None:
            owner.post(self.fail, error.ConnectionRefusedError())
        else:
            near = self.transport = Transport(network, owner, network.new_address(owner))
            far = Transport(network, port.owner, port.getHost())
            near.other, far.other = far, near
            port.owner.post(far.begin, port.factory)
            network.world.at(network.arrival(), owner.post, self._succeed, near)

    def _succeed(self, transport) -> None:
        if self.is_over:
            transport.close(RESET)
        elif not transport.connected:
            self.fail(error.ConnectionRefusedError())
        else:
            self.is_over = True
            transport.begin(self.factory)

    def fail(self, problem: Exception) -> None:
        if not self.is_over:
            self.is_over = True
            self.factory.clientConnectionFailed(self, Failure(problem))

    def stopConnecting(self) -> None:
        self.fail(error.UserError())


@implementer(IPushProducer)
class Transport:
    """One end of a connection."""

    other: Transport

    def __init__(self, network: Network, owner, address: IPv4Address) -> None:
        self.network, self.world, self.owner, self.address = network, network.world, owner, address
        network.transports[self] = None
        self.protocol = self.producer = None
        self.connected = True
        self.disconnecting = False
        self.closed_s = float("inf")
        #: Whether a fault has reset this connection.
        self.was_broken = False
        #: Its packets stay in the network until `release`.
        self.is_held = False
        #: What does not fit into the window.  The server finds it by the name that Twisted has for it.
        self.dataBuffer = bytearray()
        self.window_bytes, self._in_window = network.window_bytes, 0
        self._packets: deque = deque()
        self._received: deque = deque()
        self._is_reading = True
        self._is_read_due = False
        self._has_paused_producer = False

    def begin(self, factory) -> None:
        if self.connected:
            self.protocol = factory.buildProtocol(self.getPeer())
            if self.protocol is None:
                self.close(END)
            else:
                self.protocol.makeConnection(self)
                self._read_soon()

    def getHost(self) -> IPv4Address:
        return self.address

    def getPeer(self) -> IPv4Address:
        return self.other.address

    def getHandle(self) -> None:
        """TLS asks for the socket."""

    def setTcpNoDelay(self, enabled: bool) -> None:
        """Packets are never joined."""

    def setTcpKeepAlive(self, enabled: bool) -> None:
        """A host that returns resets its old connections anyway."""

    # -- output

    def registerProducer(self, producer, streaming: bool) -> None:
        assert streaming
        self.producer = producer

    def unregisterProducer(self) -> None:
        self.producer = None

    def writeSequence(self, pieces) -> None:
        self.write(b"".join(pieces))

    def write(self, data: bytes) -> None:
        if self.connected:
            self.dataBuffer += data if self.network.tap is None else self.network.tap(self, data)
            self._fill_window()
            if len(self.dataBuffer) > BUFFER_BYTES and self.producer is not None:
                self._has_paused_producer = True
                self.producer.pauseProducing()

    def _fill_window(self) -> None:
        chance = self.network.chance
        while (size := min(len(self.dataBuffer), self.window_bytes - self._in_window)) > 0:
            size = chance.randint(1, size) if chance.random() < 0.1 else size
            self._in_window += size
            self._send(bytes(self.dataBuffer[:size]))
            del self.dataBuffer[:size]

    def _send(self, packet) -> None:
        self._packets.append((self.network.arrival(), packet))
        if len(self._packets) == 1:
            self.world.at(self._packets[0][0], self._arrive)

    def release(self) -> None:
        self.is_held = False
        if self._packets:
            self._arrive()

    def _arrive(self) -> None:
        if self.is_held:
            return
        if not self.network.passes(self.owner.host, self.other.owner.host):
            self.world.at(self.world.now + RESEND_S, self._arrive)
            return
        while self._packets and self._packets[0][0] <= self.world.now:
            self.other._received.append(self._packets.popleft()[1])
        if self._packets:
            self.world.at(self._packets[0][0], self._arrive)
        if self.other.connected:
            self.other._read_soon()
        elif self.connected:
            self.other._send(RESET)

    def _continue_writing(self) -> None:
        if self.connected:
            self._fill_window()
            if not self.dataBuffer and self._has_paused_producer and self.producer is not None:
                self._has_paused_producer = False
                self.producer.resumeProducing()
            if not self.dataBuffer and self.disconnecting:
                self.close(END)

    # -- input

    def pauseProducing(self) -> None:
        self._is_reading = False

    def resumeProducing(self) -> None:
        self._is_reading = True
        self._read_soon()

    def stopProducing(self) -> None:
        self.loseConnection()

    def _read_soon(self) -> None:
        if self._received and not self._is_read_due:
            self._is_read_due = True
            self.world.at(self.world.time(), self.owner.post, self._read)

    def _read(self) -> None:
        self._is_read_due = False
        if not self.connected or self.protocol is None or not (self._is_reading or RESET in self._received):
            return
        data = b""
        while self._received and isinstance(self._received[0], bytes) and len(data) < BUFFER_BYTES:
            data += self._received.popleft()
        if data:
            self.other._in_window -= len(data)
            if self.other.dataBuffer or self.other._has_paused_producer:
                self.world.at(self.network.arrival(), self.other.owner.post, self.other._continue_writing)
            self.protocol.dataReceived(data)
        elif self._received.popleft() is END and IHalfCloseableProtocol.providedBy(self.protocol):
            self.protocol.readConnectionLost()
        else:
            self.close(RESET)
        self._read_soon()

    # -- the end

    def loseConnection(self) -> None:
        self.disconnecting = True
        if not self.dataBuffer:
            self.close(END)

    def abortConnection(self) -> None:
        self.close(RESET)

    def close(self, how: str) -> None:
        if self.connected:
            self.connected, self.closed_s = False, self.world.now
            del self.network.transports[self]
            self._send(how)
            self.world.at(self.world.time(), self.owner.post, self._report_end)

    def _report_end(self) -> None:
        if self.producer is not None:
            self.producer.stopProducing()
        if self.protocol is not None:
            self.protocol.connectionLost(Failure(error.ConnectionLost()))
