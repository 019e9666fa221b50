"""The hub over socket pairs; the tests run its turns one by one."""

import gc
import socket
import weakref
from unittest.mock import Mock

import pytest

from miniredis.dispatch.log_buffer import LogBuffer
from miniredis.replication.backlog import Backlog, Reader
from miniredis.resp.encoder import encode_command
from miniredis.server.hub_loop import BATCHES_A_TURN, BROKEN, COMMANDS_AT_ONCE, READABLE, VAIN_WAITS, Hub
from miniredis.server.session_loop import SessionConnection
from miniredis.server.socket_calls import KIND_BITS
from miniredis.testing.memory import MemoryServer
from server.hub_clients import Wire

from commands.recording import attach_log


def test_a_request_is_answered_in_the_turn_that_received_it(wire, client):
    client.send(b"PING\r\n*2\r\n$4\r\nECHO\r\n$2\r\nhi\r\n")
    wire.turns(1)
    assert client.recv(100) == b"+PONG\r\n$2\r\nhi\r\n"


def test_a_turn_without_anything_to_read_does_nothing(wire: Wire) -> None:
    _, connection = wire.connect()
    connection.protocol.transport.receive()
    wire.turns()
    assert not connection.is_lost


def test_a_long_pipeline_is_run_over_several_turns(wire, client, connection):
    client.send(b"PING\r\n" * 1300)
    wire.hub.run_turn()
    assert connection.has_more
    assert wire.scheduled > 0
    assert wire.read(client) == b"+PONG\r\n" * 1300
    assert not connection.has_more


def test_a_client_that_reads_late_gets_all_replies_in_order(wire, client, connection):
    value = bytes(range(256)) * 4096
    request = encode_command([b"SET", b"k", value])
    sent = 0
    while sent < len(request):
        sent += client.send(request[sent : sent + 100_000])
        wire.turns(1)
    assert wire.read(client) == b"+OK\r\n"
    client.send(b"GET k\r\nGET k\r\nGET k\r\n")
    wire.turns(1)
    assert connection.unsent_bytes() > 0
    client.send(b"PING\r\n")
    assert wire.read(client) == (b"$%d\r\n" % len(value) + value + b"\r\n") * 3 + b"+PONG\r\n"
    assert connection.unsent_bytes() == 0


@pytest.mark.medium
def test_messages_for_a_slow_subscriber_are_queued_in_order(wire, client, connection):
    client.send(b"SUBSCRIBE c\r\n")
    wire.turns(1)
    head = client.recv(100)
    speaker = wire.memory.connect()
    for number in range(40):
        speaker.call(b"PUBLISH", b"c", b"%02d" % number + b"x" * 50_000)
        wire.turns(1)
    assert connection.unsent_bytes() > 0
    received = wire.read(client)
    assert head.startswith(b"*3\r\n$9\r\nsubscribe")
    assert [received.index(b"%02dxx" % number) for number in range(40)] == sorted(
        received.index(b"%02dxx" % number) for number in range(40)
    )


def test_a_subscriber_over_its_hard_limit_is_disconnected_and_logged(wire, client, connection):
    speaker = wire.memory.connect()
    speaker.call(b"CONFIG", b"SET", b"client-output-buffer-limit", b"pubsub 1mb 0 0")
    client.send(b"SUBSCRIBE c\r\n")
    wire.turns(1)
    for _ in range(60):
        speaker.call(b"PUBLISH", b"c", b"x" * 50_000)
        wire.turns(1)
    assert connection.is_lost
    assert wire.engine.stats.counters.output_limit_disconnections == 1
    assert any("output buffer limits" in text for _, text in wire.memory.logged)


@pytest.mark.parametrize(("size", "is_lost"), [(20_000, False), (60_000, True)])
def test_a_reply_above_the_hard_limit_is_not_sent_even_if_the_kernel_would_take_it(
    wire, client, connection, size, is_lost
):
    speaker = wire.memory.connect()
    speaker.call(b"CONFIG", b"SET", b"client-output-buffer-limit", b"normal 25000 0 0")
    speaker.call(b"SET", b"k", bytes(size))
    client.send(b"GET k\r\n")
    wire.turns(1)
    assert connection.is_lost == is_lost == (client.recv(1) == b"")


def test_unsent_output_counts_as_memory_until_it_is_sent(wire, client):
    wire.memory.connect().call(b"SET", b"k", bytes(2_000_000))
    before = wire.engine.clients.memory.total
    client.send(b"GET k\r\n")
    wire.turns(1)
    assert wire.engine.clients.memory.total > before + 1_000_000
    wire.read(client)
    assert wire.engine.clients.memory.total == before


def test_disconnecting_a_slow_subscriber_does_not_affect_others(wire: Wire) -> None:
    slow, connection = wire.connect()
    quick, _ = wire.connect()
    speaker = wire.memory.connect()
    speaker.call(b"CONFIG", b"SET", b"client-output-buffer-limit", b"pubsub 1mb 0 0")
    for each in (slow, quick):
        each.send(b"SUBSCRIBE c\r\n")
    wire.turns(1)
    wire.read(quick)
    for number in range(100):
        message = b"%050000d" % number
        counts = speaker.call(b"PUBLISH", b"c", message)
        assert counts == (b":1\r\n" if connection.is_lost else b":2\r\n")
        assert wire.read(quick) == encode_command([b"message", b"c", message])
    assert connection.is_lost
    wire.engine.pubsub._check()
    assert wire.engine.pubsub.clients() == 1


def test_a_client_over_its_soft_limit_is_disconnected_after_the_configured_time(wire, client, connection):
    wire.engine.client_limits.output[0] = (0, 1000, 2)
    wire.engine.keyspace.databases[0].put(b"k", b"x" * 3_000_000)
    client.send(b"GET k\r\n")
    wire.turns()
    assert connection.unsent_bytes() > 1000
    wire.memory.advance(1)
    wire.engine.client_limits.check_clients()
    assert not connection.is_lost
    wire.memory.advance(2)
    wire.engine.client_limits.check_clients()
    assert connection.is_lost


def test_an_incomplete_request_over_the_query_limit_closes_the_connection(wire, client, connection):
    wire.engine.client_limits.query_bytes = 1_000_000
    client.send(b"*2\r\n$4\r\nECHO\r\n$5000000\r\n")
    while not connection.is_lost:
        client.send(b"x" * 50_000)
        wire.turns(1)
    assert wire.engine.stats.counters.query_limit_disconnections == 1
    assert wire.is_closed(client)


def test_timeout_disconnects_idle_clients_but_not_subscribers(wire: Wire) -> None:
    silent, connection = wire.connect()
    listener, listening = wire.connect()
    listener.send(b"SUBSCRIBE c\r\n")
    wire.turns(1)
    wire.engine.client_limits.timeout_s = 10
    wire.memory.advance(11)
    wire.engine.client_limits.check_clients()
    assert connection.is_lost
    assert not listening.is_lost
    assert wire.is_closed(silent)


def test_quit_closes_after_its_reply(wire, client, connection):
    client.send(b"QUIT\r\nPING\r\n")
    wire.turns()
    assert client.recv(100) == b"+OK\r\n"
    assert wire.is_closed(client)
    assert connection.is_lost


def test_quit_closes_only_after_pending_replies_are_read(wire, client, connection):
    wire.engine.keyspace.databases[0].put(b"k", b"x" * 3_000_000)
    client.send(b"GET k\r\nQUIT\r\n")
    wire.turns()
    assert not connection.is_lost
    assert wire.read(client).endswith(b"x\r\n+OK\r\n")
    assert connection.is_lost


def test_a_client_that_disconnects_is_removed(wire, client, connection):
    client.close()
    wire.turns()
    assert connection.is_lost
    assert wire.hub.connections[connection.fd] is None
    assert not wire.engine.clients.sessions


def test_a_client_that_disconnects_with_unsent_output_is_removed(wire, client, connection):
    wire.engine.keyspace.databases[0].put(b"k", b"x" * 3_000_000)
    client.send(b"GET k\r\n")
    wire.turns()
    client.close()
    wire.turns()
    assert connection.is_lost


def test_an_http_request_closes_the_connection_and_is_logged(wire, client, connection):
    client.send(b"POST / HTTP/1.1\r\nHost: localhost\r\n")
    wire.turns()
    assert connection.is_lost
    assert any("SECURITY ATTACK" in text for _, text in wire.memory.logged)


def test_a_blocked_client_is_answered_in_the_turn_that_unblocks_it(wire: Wire) -> None:
    waiting, _ = wire.connect()
    pusher, _ = wire.connect()
    waiting.send(b"BLPOP l 0\r\nPING\r\n")
    wire.turns()
    pusher.send(b"RPUSH l a\r\n")
    wire.turns(2)
    assert waiting.recv(100) == b"*2\r\n$1\r\nl\r\n$1\r\na\r\n+PONG\r\n"


def test_broadcast_invalidations_are_sent_in_the_turn_of_the_change(wire: Wire) -> None:
    reader, _ = wire.connect()
    writer, _ = wire.connect()
    reader.send(b"HELLO 3\r\nCLIENT TRACKING ON BCAST\r\n")
    wire.read(reader)
    writer.send(b"SET k v\r\nSET l v\r\n")
    wire.turns(1)
    message = b">2\r\n$10\r\ninvalidate\r\n*2\r\n$1\r\nk\r\n$1\r\nl\r\n"
    assert reader.recv(1000) == message
    wire.memory.clock.advance(1)
    assert wire.read(reader) == b""


@pytest.mark.interpreted
@pytest.mark.parametrize("step", ["receive", "proceed"])
def test_an_exception_closes_only_the_connection_that_caused_it(
    wire: Wire, monkeypatch: pytest.MonkeyPatch, step: str
) -> None:
    broken, connection = wire.connect()
    whole, _ = wire.connect()
    monkeypatch.setattr(connection, step, Mock(side_effect=ZeroDivisionError))
    if step == "receive":
        broken.send(b"PING\r\n")
    else:
        connection.wake()
    whole.send(b"PING\r\n")
    wire.turns()
    assert whole.recv(100) == b"+PONG\r\n"
    assert connection.is_lost
    assert wire.is_closed(broken)
    assert any("ended a connection" in text for _, text in wire.memory.logged)


def test_linger_serves_a_client_that_sends_its_next_request_at_once(wire, client):
    client.send(b"PING\r\n")
    wire.hub.run_turn()
    client.send(b"ECHO hi\r\n")
    wire.hub.linger()
    assert client.recv(100) == b"+PONG\r\n$2\r\nhi\r\n"
    wire.hub.run_turn()
    client.send(b"PING\r\n")
    wire.hub.linger()
    with pytest.raises(BlockingIOError):  # nothing arrived in the last turn, so linger() does not wait
        client.recv(100)


def test_linger_waits_only_while_requests_come_close_together(wire, client):

    def lingers(pause_s: float, is_followed: bool) -> bool:
        wire.memory.clock.advance(pause_s)
        client.send(b"PING\r\n")
        wire.hub.run_turn()
        if is_followed:
            client.send(b"PING\r\n")
        wire.hub.linger()
        count = client.recv(100).count(b"PONG")
        wire.read(client)
        return count == 2

    assert lingers(0.01, is_followed=True)
    for _ in range(VAIN_WAITS):
        lingers(0.01, is_followed=False)
    assert not lingers(0.01, is_followed=True)
    assert lingers(0.0001, is_followed=True)
    assert lingers(0.01, is_followed=True)


def test_linger_does_not_wait_while_a_value_comes_from_the_disk(wire, client):
    client.send(b"PING\r\n")
    wire.hub.run_turn()
    wire.engine.storage.fetching = 1
    client.send(b"ECHO hi\r\n")
    wire.hub.linger()
    assert client.recv(100) == b"+PONG\r\n"


def test_linger_returns_to_the_reactor_after_a_short_time(wire, client):
    command = wire.engine.commands.by_name[b"TIME"]

    def ask_again(ctx: object, argv: list[bytes]) -> bytes:
        wire.memory.clock.advance(0.001)
        client.send(b"TIME\r\n")
        return b"again"

    command.run = ask_again
    client.send(b"TIME\r\n")
    wire.hub.run_turn()
    wire.hub.linger()
    assert 2 <= command.calls <= 5


def test_linger_does_not_wait_while_the_reactor_has_work(wire, client, connection):
    client.send(b"PING\r\n" * COMMANDS_AT_ONCE * (BATCHES_A_TURN + 2))
    wire.hub.run_turn()
    assert connection.has_more
    wire.hub.linger()
    assert connection.has_more
    wire.turns()
    log = add_log(wire.memory)
    client.send(b"SET k v\r\n")
    wire.hub.run_turn()
    client.send(b"PING\r\n")
    wire.hub.linger()
    assert log.settled == 1
    wire.engine.replying.log_buffer = None
    log.release(log.appended)


def test_the_writes_of_all_clients_reach_a_replica_at_the_end_of_their_turn(wire: Wire) -> None:
    replica, link = wire.connect()
    assert link.session is not None
    backlog, reader = Backlog(1000, 0, wire.engine.delivery), Reader(link.session, 0)
    backlog.add(reader)
    backlog.fetch(reader, 100)
    attach_log(wire, backlog)
    for key in (b"a", b"b"):
        wire.connect()[0].send(b"SET %b 1\r\nGET %b\r\n" % (key, key))
    wire.turns(1)
    commands = [[b"SELECT", b"0"], [b"SET", b"a", b"1"], [b"SET", b"b", b"1"]]
    assert replica.recv(1000) == b"".join([encode_command(argv) for argv in commands])


class SlowLog(LogBuffer):
    """A log that reports data as synced only when the test says so."""

    settled = 0

    def settle(self) -> None:
        self.settled += 1

    def flush(self) -> bool:
        self.release(self.appended)
        return True


def add_log(server: MemoryServer) -> SlowLog:
    log = server.engine.replying.log_buffer = SlowLog()
    return attach_log(server, log)


def test_held_output_of_a_closed_client_does_not_reach_a_reused_descriptor(wire: Wire) -> None:
    log = add_log(wire.memory)
    (writer, gone), (other, _) = wire.connect(), wire.connect()
    for each in (writer, other):
        each.send(b"SET k v\r\n")
    wire.turns()
    assert gone.is_held
    gone.lose()
    newcomer, heir = wire.connect()
    assert heir.fd == gone.fd
    log.release(log.appended)
    newcomer.send(b"PING\r\n")
    assert wire.read(newcomer) == b"+PONG\r\n"
    assert wire.read(other) == b"+OK\r\n"
    heir.lose()
    assert wire.hub.connections[gone.fd] is None


@pytest.mark.interpreted
def test_a_new_client_with_a_reused_descriptor_ignores_old_events(wire: Wire) -> None:
    (_, killer), (_, broken) = wire.connect(), wire.connect()
    newcomers: list[tuple[socket.socket, SessionConnection]] = []

    def replace() -> None:
        broken.lose()
        newcomers.append(wire.connect())

    killer.protocol.transport.receive = replace  # type: ignore[method-assign]
    wire.hub.note_batch(2)
    wire.hub.handle_events([killer.fd << KIND_BITS | READABLE, broken.fd << KIND_BITS | BROKEN])
    client, heir = newcomers[0]
    assert heir.fd == broken.fd
    client.send(b"PING\r\n")
    assert wire.read(client) == b"+PONG\r\n"
    # Closing the new connection is reported in a later batch.
    client.close()
    wire.turns()
    assert heir.is_lost


@pytest.mark.parametrize("are_held_for_the_log", [False, True])
def test_received_requests_are_answered_before_shutdown(wire, are_held_for_the_log):
    if are_held_for_the_log:
        add_log(wire.memory)
    count = COMMANDS_AT_ONCE * BATCHES_A_TURN * 2
    client, _ = wire.connect()
    client.send(b"INCR n\r\n" * count)
    wire.hub.answer_rest()
    wire.hub.close()
    assert client.recv(1 << 20).endswith(b":%d\r\n" % count)


def test_new_requests_do_not_delay_shutdown(wire, client):
    command = wire.engine.commands.by_name[b"TIME"]

    def ask_again(ctx: object, argv: list[bytes]) -> bytes:
        wire.memory.clock.advance(0.1)
        client.send(b"TIME\r\n")
        return b"again"

    command.run = ask_again
    client.send(b"TIME\r\n")
    wire.hub.answer_rest()
    assert 5 <= command.calls <= 20


def test_closing_the_hub_closes_every_connection(wire, client, connection):
    wire.hub.close()
    assert wire.is_closed(client)
    assert connection.is_lost
    wire.hub = Hub(wire.engine, wire._schedule)


def test_a_huge_reply_is_generated_as_fast_as_the_client_reads(wire, client, connection):
    other, _ = wire.connect()
    client.send(b"SADD s a b c\r\nSRANDMEMBER s -9223372036854775807\r\n")
    wire.turns(50)
    assert connection.unsent_bytes() < 100_000
    assert client.recv(30) == b":3\r\n*9223372036854775807\r\n$1\r\n"
    for _ in range(20):
        client.recv(1 << 20)
        wire.turns(3)
    assert connection.unsent_bytes() < 100_000
    other.send(b"PING\r\n")
    wire.turns()
    assert other.recv(100) == b"+PONG\r\n"
    client.close()
    wire.turns(5)
    assert connection.is_lost


def test_later_replies_and_messages_wait_for_a_long_reply(wire, client):
    other, _ = wire.connect()
    client.send(b"HELLO 3\r\nSUBSCRIBE news\r\nZADD z 1 a\r\n")
    wire.read(client)
    client.send(b"ZRANDMEMBER z -100000 WITHSCORES\r\nPING\r\n")
    wire.turns(2)
    other.send(b"PUBLISH news hello\r\n")
    received = wire.read(client)
    assert received.startswith(b"*100000\r\n*2\r\n$1\r\na\r\n,1\r\n*2")
    assert received.count(b"*2\r\n$1\r\na\r\n,1\r\n") == 100_000
    assert received.endswith(b",1\r\n>3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$5\r\nhello\r\n+PONG\r\n")


def test_large_values_are_sent_complete_and_in_order(wire, client):
    value = bytes(range(256)) * 4096
    wire.engine.keyspace.databases[0].set_key(b"k", value)
    client.send(encode_command([b"MGET", b"k", b"k", b"none", b"k"]) + b"PING\r\n")
    assert wire.read(client) == b"*4\r\n" + (b"$1048576\r\n" + value + b"\r\n") * 2 + b"$-1\r\n" + (
        b"$1048576\r\n" + value + b"\r\n+PONG\r\n"
    )


def test_unsent_values_are_kept_until_the_client_reads(wire, client, connection):
    value = b"v" * 300_000
    wire.engine.keyspace.databases[0].set_key(b"k", value)
    client.send(encode_command([b"MGET", *[b"k"] * 100]))
    wire.turns(3)
    assert connection.unsent_bytes() > 20_000_000
    assert wire.read(client) == b"*100\r\n" + (b"$300000\r\n" + value + b"\r\n") * 100
    assert connection.unsent_bytes() == 0


@pytest.mark.medium
def test_a_long_reply_is_sent_completely(wire, client):
    for start in range(0, 50_000, 1000):
        client.send(encode_command([b"RPUSH", b"l", *[b"%d" % number for number in range(start, start + 1000)]]))
        wire.read(client)
    client.send(b"LRANGE l 0 -1\r\n")
    received = wire.read(client)
    elements = received.split(b"\r\n")
    assert elements[0] == b"*50000"
    assert elements[2::2] == [b"%d" % number for number in range(50_000)]


@pytest.mark.interpreted
@pytest.mark.parametrize(
    "requests",
    [b"PING", b"SUBSCRIBE news", b"BLPOP jobs 0", b"MULTI\r\nPING", b"*1\r\n$999", b"SETBIT k 80000000 1\r\nGET k"],
)
def test_a_closed_connection_is_freed_without_the_garbage_collector(wire: Wire, requests: bytes) -> None:
    """The server hardly ever collects old objects, and a connection may hold much unsent output."""
    client, connection = wire.connect()
    client.send(requests + b"\r\n")
    wire.turns()
    references = [weakref.ref(each) for each in (connection, connection.session, connection.protocol)]
    del connection
    gc.collect(1)  # makes them old
    client.close()
    other, _ = wire.connect()
    other.send(b"PING\r\n")
    wire.turns()
    assert [reference() for reference in references] == [None, None, None]


@pytest.mark.interpreted
def test_a_blocked_command_that_timed_out_is_freed_without_the_garbage_collector(wire, client):
    client.send(b"BLPOP jobs 1\r\n")
    wire.turns()
    [reference] = map(weakref.ref, wire.engine.clients.waiting.waiters.values())
    gc.collect(1)  # makes it old
    wire.memory.advance(1)
    assert wire.read(client) == b"*-1\r\n"
    assert reference() is None
