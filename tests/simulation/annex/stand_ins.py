"""A replica and a primary whose bytes an ordeal chooses.  They stand for tools, for other servers, and for faults."""

import re
from contextlib import suppress

from twisted.internet.protocol import Protocol

from simulation.annex.servers import SOON_S
from simulation.connection import OPERATOR, ClientHost
from simulation.machine import PORT
from simulation.network import Connector, Port
from simulation.story import shown
from simulation.wire import commands_in, encode, parse, words_of


def stream_of(commands: str) -> bytes:
    return b"".join(encode(words_of(each)) for each in commands.split(";"))


class Peer(Protocol):
    """One end of a connection with a server."""

    def __init__(self, site) -> None:
        self.site, self.world = site, site.world
        #: The received bytes that are not read yet.
        self.data = b""
        self.made_s = self.lost_s = None

    def connectionMade(self) -> None:
        self.made_s = self.world.now

    def dataReceived(self, data: bytes) -> None:
        self.data += data

    def connectionLost(self, reason=None) -> None:
        self.lost_s = self.world.now

    def send(self, data: bytes | str) -> None:
        self.transport.write(stream_of(data) if isinstance(data, str) else data)

    def close(self) -> None:
        self.transport.loseConnection()

    async def take(self, pattern: bytes, within_s: float = SOON_S) -> re.Match:
        """The next bytes must be these."""
        match = re.compile(pattern, re.DOTALL).match
        await self.site.demand(lambda: "" if match(self.data) else f"{shown(self.data)} is not {pattern}", within_s)
        found = match(self.data)
        self.data = self.data[found.end() :]
        return found

    async def command(self, within_s: float = SOON_S) -> list[bytes]:
        await self.site.demand(lambda: "" if commands_in(self.data) else "no command arrives", within_s)
        argv = commands_in(self.data)[0]
        self.data = self.data.lstrip(b"\n")[len(encode(argv)) :]
        return argv

    async def ends(self, within_s: float = SOON_S) -> None:
        await self.site.demand(lambda: "a server keeps a connection" * (self.lost_s is None), within_s)


class Tap(Peer):
    """A client that asks as a replica does."""

    host = ClientHost.host

    @classmethod
    async def open(cls, server, *options) -> "Tap":
        """The options are those of REPLCONF."""
        tap = cls(server.site)
        Connector(server.network, ClientHost, (server.host, PORT), tap, 1)
        await tap.site.demand(lambda: "" if tap.connected else f"{server} does not accept", SOON_S)
        tap.send(stream_of(OPERATOR) + encode(words_of(["REPLCONF", *options])))
        await tap.take(rb"\+OK\r\n\+OK\r\n", 2)
        return tap

    @classmethod
    async def online(cls, server, port: int = PORT) -> "Tap":
        """One that has had its full synchronisation."""
        tap = await cls.open(server, "listening-port", port)
        tap.send("PSYNC ? -1")
        await tap.take_snapshot()
        return tap

    def buildProtocol(self, address) -> Protocol:
        return self

    def clientConnectionFailed(self, connector, reason) -> None:
        self.connectionLost()

    async def take_snapshot(self, within_s: float = 2) -> bytes:
        """Sets `offset`, which is None after SYNC, and `is_streamed`."""
        head = await self.take(rb"\n*(?:\+FULLRESYNC \w{40} (\d+)\r\n)?\n*\$(?:(\d+)|EOF:(\w{40}))\r\n", within_s)
        self.offset, self.is_streamed = head[1] and int(head[1]), bool(head[3])
        return (await self.take(b"(.*?)" + head[3] if head[3] else b"(.{%b})" % head[2], within_s))[1]


class Impostor:
    """Listens where a server expects its primary, or another member."""

    is_alive, post = True, staticmethod(ClientHost.post)

    def __init__(self, site, host: str = ClientHost.host) -> None:
        self.site, self.host = site, host
        #: The connections that it has not accepted yet.
        self.peers: list[Peer] = []
        self.port = Port(site.network, self, PORT, self)

    def buildProtocol(self, address) -> Protocol:
        self.peers.append(Peer(self.site))
        return self.peers[-1]

    async def accept(self, within_s: float = SOON_S) -> Peer:
        await self.site.demand(lambda: "" if self.peers else "a replica does not connect", within_s)
        return self.peers.pop(0)

    async def greet(self, within_s: float = SOON_S, until: bytes = b"PSYNC", to_options: bytes = b"+OK") -> Peer:
        """Answer a handshake up to this request.  `requests` of the result has them all, as texts."""
        peer = await self.accept(within_s)
        peer.requests = []
        while True:
            argv = await peer.command()
            peer.requests.append(b" ".join(argv).decode())
            if argv[0] == until:
                return peer
            peer.send({b"PING": b"-NOAUTH Who are you?", b"AUTH": b"+OK"}.get(argv[0], to_options) + b"\r\n")


class Responder(Impostor):
    """Answers each command at once.  The first pattern of `script` that fits its beginning gives the reply."""

    def __init__(self, site, host: str) -> None:
        super().__init__(site, host)
        self.script: dict[bytes, bytes] = {}
        #: The commands so far, with blanks between their words.
        self.heard: list[bytes] = []

    def buildProtocol(self, address) -> Protocol:
        peer = super().buildProtocol(address)
        peer.dataReceived = lambda data: self._receive(peer, data)
        return peer

    def _receive(self, peer: Peer, data: bytes) -> None:
        peer.data += data
        with suppress(EOFError):
            while peer.transport.connected:
                argv, end = parse(peer.data)
                peer.data = peer.data[end:]
                self.heard.append(b" ".join(argv))
                peer.send(self.reply(peer, argv) or b"")

    def reply(self, peer: Peer, argv: list[bytes]) -> bytes | None:
        return next((reply for pattern, reply in self.script.items() if re.match(pattern, self.heard[-1])), None)

    def count(self, pattern: bytes) -> int:
        return sum(bool(re.match(pattern, each)) for each in self.heard)


def bulk(text: bytes) -> bytes:
    return b"$%d\r\n%b\r\n" % (len(text), text)
