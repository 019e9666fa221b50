"""Servers in memory whose invariants are checked after each event, and a fake server whose bytes a test chooses."""

import re
from collections import defaultdict

import pytest

from miniredis.replication.interfaces import ConnectionUser, EndedConnection, OutgoingConnection
from miniredis.resp.encoder import encode_command
from miniredis.resp.reply_parser import NEEDS_MORE, ReplyParser
from miniredis.testing.memory import MemoryClient
from replication.world import Node, ServerNetwork
from simulation.replication_invariants import Ages, mistakes_in

OK = b"+OK\r\n"
#: With these options the stream of a primary grows only by what a test does.
NO_PINGS = {"repl_ping_replica_period": "100", "repl_timeout": "200"}


def stream_of(commands: str) -> bytes:
    """`;` separates the commands."""
    return b"".join(encode_command(each.encode().split()) for each in commands.split(";"))


def problems_of(node: Node) -> list[str]:
    node.checklist.review()
    return sorted({each.kind.name for each in node.engine.problems.listed()})


def fake_replica(primary: Node, port: int = 7009) -> MemoryClient:
    """A client that has had its full sync, and acknowledges nothing by itself."""
    client = primary.connect()
    client.call(b"REPLCONF", b"listening-port", b"%d" % port)
    client.call(b"PSYNC", b"?", b"-1")
    primary.world.run(0.2)
    assert b"REDIS" in client.received()
    return client


class CheckedNetwork(ServerNetwork):
    def __init__(self, seed: int = 0, slowest_s: float = 0.0) -> None:
        super().__init__(seed, slowest_s)
        self.fakes: dict[int, FakeServer] = {}
        self._ages: dict[Node, Ages] = defaultdict(Ages)

    def after_step(self) -> None:
        super().after_step()
        for node in self.nodes.values():
            if not node.is_paused:
                link, is_paused = node.replication.primary_link._link, node.replication.primary_link._is_paused
                if not isinstance(link, EndedConnection):
                    is_paused = link and getattr(link, "connection", link).is_paused
                tables = mistakes_in(node.replication, not is_paused)
                mistakes = self._ages[node].overdue(tables, self.clock.seconds())
                assert not mistakes, f"{node.number} {mistakes}\n{node.story()}"

    def connect(self, host: str, port: int, user: ConnectionUser, timeout_s: float) -> OutgoingConnection:
        if port not in self.fakes:
            return super().connect(host, port, user, timeout_s)
        return FakeLink(self.fakes[port], user)


@pytest.fixture
def world() -> CheckedNetwork:
    return CheckedNetwork()


class FakeServer:
    """The first pattern of `replies` that matches the beginning of a command gives its reply."""

    def __init__(self, world: CheckedNetwork, number: int) -> None:
        self.world, self.number = world, number
        self.replies = {"PING": b"+PONG\r\n", "PSYNC|SYNC|REPLCONF ACK": b"", "": OK}
        self.links: list[FakeLink] = []
        world.fakes[number] = self

    def answer(self, replies: dict[str, bytes]) -> None:
        """These replies take precedence."""
        self.replies = replies | {key: reply for key, reply in self.replies.items() if key not in replies}

    def asked(self, request: str = "PSYNC", seconds: float = 1.3) -> FakeLink:
        """Wait for an open connection whose last command begins with these words."""

        def found() -> list[FakeLink]:
            return [each for each in self.links if each.is_open and each.heard and each.heard[-1].startswith(request)]

        self.world.run_until(found, seconds)
        return found()[-1]


class FakeLink(OutgoingConnection):
    """A server's connection to a fake server."""

    peer, local = b"10.0.0.1:1", b"10.0.0.1:2"

    def __init__(self, server: FakeServer, user: ConnectionUser) -> None:
        self.server, self.world, self.user = server, server.world, user
        self.is_open, self.is_paused = True, False
        #: The commands so far, with blanks between their words.
        self.heard: list[str] = []
        self._parser, self._unread = ReplyParser(), b""
        server.links.append(self)
        self.world.clock.callLater(0, lambda: self.is_open and user.link_made())

    def send(self, data: bytes) -> None:
        self._parser.feed(data.lstrip(b"\n"))
        while (argv := self._parser.next()) is not NEEDS_MORE:
            self.heard.append(b" ".join(argv).decode())
            self._unread += next(reply for key, reply in self.server.replies.items() if re.match(key, self.heard[-1]))
        self.world.clock.callLater(0, self._deliver)

    def close(self) -> None:
        self.is_open = False

    def pause(self) -> None:
        self.is_paused = True

    def resume(self) -> None:
        self.is_paused = False
        self.world.clock.callLater(0, self._deliver)

    def _deliver(self) -> None:
        if self.is_open and self._unread and not self.is_paused:
            data, self._unread = self._unread, b""
            self.user.link_received(data)

    # -- for tests

    def write(self, data: bytes | str) -> None:
        """Send bytes or commands to the real server, and let it process them."""
        self._unread += stream_of(data) if isinstance(data, str) else data
        self._deliver()
        self.world.run(0.001)

    def hang_up(self) -> None:
        self.is_open = False
        self.user.link_lost("Connection was closed cleanly.")
        self.world.run(0.001)
