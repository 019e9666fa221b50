"""Sessions over an ordinary transport, which is a string here: reading, writing, waiting and disconnecting."""

from collections import deque
from collections.abc import Callable

import pytest
from twisted.internet.address import IPv4Address, IPv6Address, UNIXAddress
from twisted.internet.error import ConnectionDone
from twisted.internet.interfaces import IAddress
from twisted.internet.testing import StringTransport
from twisted.python.failure import Failure

from miniredis.resp.encoder import encode_command
from miniredis.server.addresses import address_text
from miniredis.server.protocol import COMMANDS_A_TURN, SessionFactory, SessionProtocol
from miniredis.testing.memory import MemoryServer
from server.test_hub_loop import add_log


class SlowTransport(StringTransport):
    """A transport that keeps written data in a buffer while the peer does not read."""

    def __init__(self, reads: bool) -> None:
        super().__init__(IPv4Address("TCP", "127.0.0.1", 6379), IPv4Address("TCP", "127.0.0.1", 50000))
        self.reads = reads
        self.dataBuffer = b""
        self.aborting = False

    def abortConnection(self) -> None:
        self.aborting = True

    def write(self, data: bytes) -> None:
        super().write(data)
        if not self.reads:
            self.dataBuffer += data


class Wire:
    """One client; `turn` runs the calls scheduled for the next turn."""

    def __init__(self) -> None:
        self.memory = MemoryServer()
        self.soon: deque[Callable[[], None]] = deque()
        self.factory = SessionFactory(self.memory.engine, self.soon.append)

    def connect(self, reads: bool = True) -> tuple[SessionProtocol, SlowTransport]:
        transport = SlowTransport(reads)
        protocol: SessionProtocol = self.factory.buildProtocol(None)
        protocol.makeConnection(transport)
        return protocol, transport

    def turn(self) -> None:
        while self.soon:
            self.soon.popleft()()


@pytest.fixture
def wire() -> Wire:
    return Wire()


def test_addresses_are_shown_as_client_list_does() -> None:
    texts: list[tuple[IAddress | None, bytes]] = [
        (IPv4Address("TCP", "127.0.0.1", 5), b"127.0.0.1:5"),
        (IPv6Address("TCP", "::1", 5), b"[::1]:5"),
        (UNIXAddress(b"/run/s"), b"/run/s:0"),
        (UNIXAddress(None), b":0"),
        (None, b"?:0"),
    ]
    for address, text in texts:
        assert address_text(address) == text


def test_requests_are_answered_at_once(wire: Wire) -> None:
    protocol, transport = wire.connect()
    protocol.dataReceived(b"PING\r\nGET a\r\n")
    assert transport.value() == b"+PONG\r\n$-1\r\n"
    assert protocol.connection.peer == b"127.0.0.1:50000"


def test_a_long_pipeline_is_run_over_several_turns(wire: Wire) -> None:
    protocol, transport = wire.connect()
    protocol.dataReceived(b"PING\r\n" * 1300)
    assert 0 < transport.value().count(b"PONG") < 1300
    wire.turn()
    assert transport.value() == b"+PONG\r\n" * 1300


def test_replies_wait_while_the_transport_is_full(wire: Wire) -> None:
    protocol, transport = wire.connect()
    protocol.pauseProducing()
    protocol.dataReceived(b"PING\r\n")
    wire.turn()
    assert transport.value() == b""
    protocol.resumeProducing()
    wire.turn()
    assert transport.value() == b"+PONG\r\n"
    protocol.stopProducing()
    protocol.dataReceived(b"PING\r\n")
    assert transport.value() == b"+PONG\r\n"


def test_a_client_over_its_output_limit_is_disconnected(wire: Wire) -> None:
    protocol, transport = wire.connect(reads=False)
    wire.memory.engine.client_limits.output[0] = (1000, 0, 0)
    wire.memory.engine.keyspace.databases[0].put(b"k", b"x" * 5000)
    protocol.dataReceived(b"GET k\r\n")
    assert transport.aborting
    assert protocol.buffered_bytes() > 5000


def test_a_client_over_its_query_limit_is_disconnected(wire: Wire) -> None:
    protocol, transport = wire.connect()
    wire.memory.engine.client_limits.query_bytes = 1000
    protocol.dataReceived(b"*2\r\n$4\r\nECHO\r\n$5000\r\n" + b"x" * 2000)
    assert transport.aborting


def test_quit_closes_after_its_reply(wire: Wire) -> None:
    protocol, transport = wire.connect()
    connection = protocol.connection
    protocol.dataReceived(b"QUIT\r\n")
    assert transport.value() == b"+OK\r\n"
    assert transport.disconnecting
    protocol.connectionLost(Failure(ConnectionDone()))
    assert not wire.memory.engine.clients.sessions
    protocol.connectionLost(Failure(ConnectionDone()))
    connection.lose()
    connection.flush()
    connection.proceed()
    assert not transport.aborting


def test_client_kill_closes_the_connection(wire: Wire) -> None:
    victim, transport = wire.connect()
    killer, _ = wire.connect()
    killer.dataReceived(encode_command([b"CLIENT", b"KILL", b"ID", b"%d" % victim.session.id]))
    wire.turn()
    assert transport.aborting or transport.disconnecting


def test_messages_reach_a_subscriber_in_the_next_turn(wire: Wire) -> None:
    subscriber, transport = wire.connect()
    publisher, _ = wire.connect()
    subscriber.dataReceived(b"SUBSCRIBE c\r\n")
    transport.clear()
    publisher.dataReceived(b"PUBLISH c hi\r\n")
    wire.turn()
    assert transport.value() == b"*3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$2\r\nhi\r\n"


def test_replies_wait_in_order_until_the_log_is_written(wire: Wire) -> None:
    log = add_log(wire.memory)
    protocol, transport = wire.connect()
    protocol.dataReceived(b"SET k v\r\n")
    protocol.dataReceived(b"GET k\r\n")
    wire.turn()
    assert (transport.value(), log.settled) == (b"", 1)
    log.release(log.appended)
    wire.turn()
    assert transport.value() == b"+OK\r\n$1\r\nv\r\n"


def test_received_requests_are_answered_before_shutdown(wire: Wire) -> None:
    protocol, transport = wire.connect()
    protocol.dataReceived(b"INCR n\r\n" * 3 * COMMANDS_A_TURN)
    wire.factory.answer_rest()
    assert transport.value().endswith(b":%d\r\n" % (3 * COMMANDS_A_TURN))
