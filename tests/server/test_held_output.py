"""Both kinds of connections hold output for min-sync-replicas, and go on afterwards."""

from twisted.internet.testing import StringTransport

from miniredis.dispatch.clients.reply_barrier import ReplyBarrier
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.gates import GATE_SYNC
from miniredis.server.protocol import SessionFactory
from miniredis.testing.memory import MemoryServer
from server.hub_clients import Wire
from server.test_hub_loop import SlowLog


class Replicas:
    """Confirm one round at each call of `confirm`."""

    def __init__(self, engine: Engine) -> None:
        self.rounds = 0
        self.barrier = ReplyBarrier(
            lambda has_used_data: self.rounds + 1, self._ask, lambda call: call(), engine.stats.count_error
        )
        engine.replying.reply_barrier = engine.admission.rules[GATE_SYNC] = self.barrier
        engine.admission.gates |= GATE_SYNC

    def _ask(self) -> None:
        self.rounds += 1

    def confirm(self) -> None:
        self.barrier.commit(self.rounds)


def test_the_hub_asks_once_for_all_clients_of_a_turn(wire: Wire) -> None:
    replicas = Replicas(wire.engine)
    clients = [wire.connect()[0] for _ in range(3)]
    for client in clients:
        client.send(b"SET k v\r\n")
    assert wire.read(clients[0]) == b""
    assert replicas.rounds == 1
    clients[0].send(b"PING\r\n")
    assert wire.read(clients[0]) == b""
    replicas.confirm()
    assert [wire.read(client) for client in clients] == [b"+OK\r\n+PONG\r\n", b"+OK\r\n", b"+OK\r\n"]


def test_a_reply_that_is_created_while_it_is_sent_continues_after_each_round(wire: Wire) -> None:
    replicas = Replicas(wire.engine)
    client, _ = wire.connect()
    client.send(b"SADD s a\r\nSRANDMEMBER s -30000\r\n")
    received = b""
    for _ in range(50):
        received += wire.read(client)
        replicas.confirm()
    assert received == b":1\r\n*30000\r\n" + b"$1\r\na\r\n" * 30000
    assert replicas.rounds > 1


def test_half_a_reply_is_not_followed_by_an_error(wire: Wire) -> None:
    replicas = Replicas(wire.engine)
    client, _ = wire.connect()
    client.send(b"SADD s a\r\nSRANDMEMBER s -30000\r\n")
    wire.turns()
    replicas.barrier.reset()
    assert wire.is_closed(client)


def test_replies_before_a_paused_command_are_sent_and_its_own_waits(wire: Wire) -> None:
    replicas = Replicas(wire.engine)
    client, _ = wire.connect()
    client.send(b"CLIENT PAUSE 100 WRITE\r\nSET k v\r\n")
    assert wire.read(client) == b"+OK\r\n"
    wire.memory.advance(0.2)
    assert wire.read(client) == b""
    replicas.confirm()
    assert wire.read(client) == b"+OK\r\n"


def test_an_ordinary_protocol_holds_its_output() -> None:
    server = MemoryServer()
    replicas = Replicas(server.engine)
    protocol = SessionFactory(server.engine, lambda call: server.clock.callLater(0, call)).buildProtocol(None)
    transport = StringTransport()
    protocol.makeConnection(transport)
    protocol.dataReceived(b"SET k v\r\n")
    protocol.dataReceived(b"PING\r\n")
    assert transport.value() == b""
    replicas.confirm()
    server.advance(0)
    assert transport.value() == b"+OK\r\n+PONG\r\n"


def test_a_request_that_is_woken_while_earlier_replies_wait_for_the_log_runs_afterwards(wire: Wire) -> None:
    log = wire.engine.replying.log_buffer = SlowLog()
    log.append(0, [b"SET", b"earlier", b"v"], None)
    client, _ = wire.connect()
    client.send(b"CLIENT PAUSE 100 WRITE\r\nSET k v\r\n")
    for _ in range(2):
        assert wire.read(client) == b""
        wire.memory.advance(0.2)
    log.release(log.appended)
    assert wire.read(client) == b"+OK\r\n+OK\r\n"
