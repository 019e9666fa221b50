"""A server in process for the tests of commands.

    def test_get_of_a_missing_key(client):
        assert client(b"GET", b"k") == b"$-1\\r\\n"
        assert client.resp3(b"GET", b"k") == b"_\\r\\n"

`server.client()` gives further clients, `clock.advance(seconds)` moves time.
"""

import pytest

from machines.engines import build_engine_quickly
from miniredis.testing.memory import MemoryServer

from commands.recording import Record
from oracle.ours import OurConnection
from oracle.wire import encode, words


class CommandClient(OurConnection):
    """Called with the arguments of a command, returns the raw reply, or `b""` while the client is blocked."""

    def __init__(self, server: CommandServer, resp: int = 2) -> None:
        super().__init__(server)
        self._server = server
        self._resp3: CommandClient | None = None
        if resp == 3:
            self.session.context.resp = 3

    def __call__(self, *command: bytes) -> bytes:
        self.send(encode(command))
        return b"".join(self.drain())

    def run(self, text: str) -> bytes:
        """Run a command written as text, split at spaces."""
        return self(*words(text))

    def run_all(self, *texts: str) -> None:
        for text in texts:
            self.run(text)

    @property
    def resp3(self) -> CommandClient:
        """A second client, which uses RESP3."""
        if self._resp3 is None:
            self._resp3 = CommandClient(self._server, 3)
        return self._resp3


class CommandServer(MemoryServer):
    """The server of one test."""

    def __init__(self, *arguments, **options) -> None:
        super().__init__(*arguments, **options, build=build_engine_quickly)

    def client(self, resp: int = 2) -> CommandClient:
        return CommandClient(self, resp)

    def replaying_client(self) -> CommandClient:
        """A client whose commands count as those of a log or a primary."""
        client = CommandClient(self)
        client.session.is_replaying = True
        return client


def replay(server: CommandServer, commands: list[list[bytes]]) -> CommandClient:
    """Run recorded commands on another server and check that none fails."""
    client = server.client()
    for command in commands:
        reply = client(*command)
        assert not reply.startswith(b"-"), (command, reply)
    return client


class ServerClock:
    """The clock of the server."""

    def __init__(self, server: CommandServer) -> None:
        self._server = server

    def advance(self, seconds: float) -> None:
        self._server.advance(seconds)

    @property
    def now_ms(self) -> int:
        return self._server.wall_ms()


@pytest.fixture
def server() -> CommandServer:
    return CommandServer()


@pytest.fixture
def client(server: CommandServer) -> CommandClient:
    return server.client()


@pytest.fixture
def clock(server: CommandServer) -> ServerClock:
    return ServerClock(server)


@pytest.fixture
def record(server: CommandServer) -> Record:
    """Records what commands replicate, notify and modify from now on."""
    return Record(server)
