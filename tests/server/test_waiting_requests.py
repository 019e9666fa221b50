"""Requests that wait, and their senders, in the cases that need a turn at an exact moment."""

import socket
from contextlib import suppress

import pytest
from twisted.internet.defer import Deferred

from miniredis.dispatch.clients.client_limits import ALL_READ_AHEAD_BYTES
from miniredis.dispatch.clients.session import DRAWN_AHEAD_BYTES
from miniredis.resp.drawn import PIECE_ITEMS, ListedReply
from miniredis.resp.encoder import encode_command
from miniredis.testing.memory import MemoryServer
from server.hub_clients import Wire
from server.test_hub_loop import add_log


def test_a_delayed_write_is_logged_as_it_was_sent_although_more_has_arrived() -> None:
    server = MemoryServer()
    log = add_log(server)
    client, admin = server.connect(), server.connect()
    client.session.decoder.may_split = False  # as without the decoder in C
    admin.call(b"CLIENT", b"PAUSE", b"1000", b"WRITE")
    client.call(b"SET", b"k", b"v")
    client.call(b"PING")
    admin.call(b"CLIENT", b"UNPAUSE")
    assert log.take() == encode_command([b"SELECT", b"0"]) + encode_command([b"SET", b"k", b"v"])


def test_a_client_in_memory_that_closes_behind_a_locked_key_has_its_requests_run() -> None:
    server = MemoryServer()
    client = server.connect()
    server.engine.held_keys.hold(0, [b"n"])
    client.send(b"INCR n\r\nINCR n\r\n")
    client.disconnect()
    server.engine.held_keys.release(0, [b"n"])
    server.advance(0)
    assert server.connect().call(b"GET", b"n") == b"$1\r\n2\r\n"
    assert client.session.closed


def test_a_client_that_has_left_is_given_up_when_its_delayed_command_blocks(wire, client, connection):
    wire.engine.held_keys.hold(0, [b"jobs"])
    client.send(b"BLPOP jobs 0\r\n")
    client.shutdown(socket.SHUT_WR)
    wire.turns()
    assert not connection.is_lost
    wire.engine.held_keys.release(0, [b"jobs"])
    wire.turns()
    assert connection.is_lost
    assert wire.engine.clients.waiting.is_empty()


def send_what_fits(wire: Wire, client: socket.socket, data: bytes) -> bytes:
    """Send while the server reads; returns the rest."""
    client.setblocking(False)
    for _ in range(100):
        with suppress(BlockingIOError):
            data = data[client.send(data) :]
        wire.turns()
    return data


LONG_PIPELINE = encode_command([b"APPEND", b"text", bytes(10_000)]) * 300


def test_some_megabytes_behind_a_delayed_command_run_although_their_sender_has_left(wire, client):
    wire.engine.held_keys.hold(0, [b"text"])
    assert not send_what_fits(wire, client, LONG_PIPELINE)
    client.close()
    wire.engine.held_keys.release(0, [b"text"])
    wire.turns(100)
    assert wire.memory.connect().call(b"STRLEN", b"text") == b":3000000\r\n"


@pytest.mark.parametrize(
    "setting", [b"client-query-buffer-limit 1mb", b"maxmemory 100mb", b"maxmemory-clients 2mb", b"maxmemory 0"]
)
def test_a_pipeline_behind_a_delayed_command_stays_with_its_sender(wire, client, connection, setting):
    other = wire.memory.connect()
    assert other.call(b"CONFIG", b"SET", *setting.split()) == b"+OK\r\n"
    if setting == b"maxmemory 0":
        other.session.count(ALL_READ_AHEAD_BYTES)
    wire.engine.held_keys.hold(0, [b"text"])
    rest = send_what_fits(wire, client, LONG_PIPELINE)
    assert rest and not connection.is_lost
    wire.engine.held_keys.release(0, [b"text"])
    assert not send_what_fits(wire, client, rest)
    assert wire.memory.connect().call(b"STRLEN", b"text") == b":3000000\r\n"


def test_a_pipeline_is_read_on_when_its_delayed_command_blocks(wire, client, connection):
    """Otherwise the server would not see its sender leave."""
    wire.memory.connect().call(b"CONFIG", b"SET", b"maxmemory", b"100mb")
    wire.engine.held_keys.hold(0, [b"jobs"])
    rest = send_what_fits(wire, client, b"BLPOP jobs 0\r\n" + LONG_PIPELINE)
    assert rest
    wire.engine.held_keys.release(0, [b"jobs"])
    assert not send_what_fits(wire, client, rest)
    client.close()
    wire.turns()
    assert connection.is_lost


def test_a_closed_connection_that_waits_for_the_log_reports_no_events(wire: Wire) -> None:
    log = add_log(wire.memory)
    client, connection = wire.connect()
    client.send(b"INCR n\r\n")
    wire.turns()
    client.send(b"INCR n\r\n")
    client.close()
    wire.turns()
    assert wire.hub.poll.poll(0, 1) == []
    for _ in range(3):
        log.flush()
        wire.turns()
    assert connection.is_lost
    assert wire.memory.connect().call(b"GET", b"n") == b"$1\r\n2\r\n"


def test_a_late_reply_in_pieces_is_completed_although_the_client_waited_for_the_log(wire: Wire) -> None:
    log, late = add_log(wire.memory), Deferred()
    wire.engine.commands.by_name[b"TIME"].run = lambda ctx, argv: late
    client, connection = wire.connect()
    client.send(b"SET k v\r\nTIME\r\n")
    wire.turns()
    assert connection.is_held
    count = 3 * PIECE_ITEMS
    late.callback(ListedReply(b"*%d\r\n" % count, [1] * count, b"", 2))
    wire.turns()
    log.flush()
    wire.turns()
    assert wire.read(client) == b"+OK\r\n*%d\r\n" % count + b":1\r\n" * count


def test_a_client_that_reads_a_long_reply_slowly_is_not_idle(wire, client, connection):
    wire.engine.client_limits.timeout_s = 10
    wire.engine.keyspace.databases[0].put(b"k", bytes(3_000_000))
    client.send(b"GET k\r\n")
    for _ in range(4):
        wire.turns()
        wire.memory.advance(6)
        wire.engine.client_limits.check_clients()
        assert not connection.is_lost
        client.recv(1 << 20)


ENDLESS = b"SADD s " + b"m" * 1000 + b"\r\nSRANDMEMBER s -9223372036854775807\r\nINCR n\r\n"


def test_requests_behind_an_endless_reply_take_bounded_memory_and_run_at_the_close(wire, client, connection):
    client.send(ENDLESS)
    wire.turns(50)
    assert DRAWN_AHEAD_BYTES <= connection.unsent_bytes() < 1.1 * DRAWN_AHEAD_BYTES
    client.close()
    wire.turns(5)
    assert connection.is_lost
    assert wire.memory.connect().call(b"GET", b"n") == b"$1\r\n1\r\n"


def test_an_endless_reply_in_memory_is_created_while_it_is_read() -> None:
    server = MemoryServer()
    client = server.connect()
    client.send(ENDLESS)
    for _ in range(2):
        assert DRAWN_AHEAD_BYTES <= len(client.received()) < 1.1 * DRAWN_AHEAD_BYTES
    client.disconnect()
    assert client.session.closed
    assert server.connect().call(b"GET", b"n") == b"$1\r\n1\r\n"
