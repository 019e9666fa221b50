"""maxmemory-clients: the clients that use most memory are disconnected first."""

import pytest

from config.building import config_with
from miniredis.app.upkeep import Upkeep
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.gates import GATE_BUSY
from miniredis.replication.stream import take_over
from miniredis.resp.encoder import encode_command
from miniredis.testing.memory import MemoryClient, MemoryServer


def server_with(limit: bytes) -> MemoryServer:
    return MemoryServer(config_with(maxmemory_clients=limit))


def hold(client: MemoryClient, size: int) -> None:
    """Send the beginning of a request, which the server has to buffer."""
    client.send(b"*2\r\n$3\r\nGET\r\n$%d\r\n" % (size + 1) + b"x" * size)


def test_the_largest_clients_are_evicted_until_the_limit_is_met() -> None:
    server = server_with(b"200kb")
    small, middle, large = (server.connect() for _ in range(3))
    for client, size in ((small, 10_000), (middle, 90_000), (large, 150_000)):
        hold(client, size)
    server.engine.client_limits.check_clients()
    server.run_woken()
    assert [client.is_closed for client in (small, middle, large)] == [False, False, True]
    assert b"evicted_clients:1\r\n" in server.connect().call(b"INFO", b"stats")
    assert any("Evicting client: id=3 " in text for _, text in server.logged)


def test_a_client_with_no_evict_is_not_evicted() -> None:
    server = server_with(b"100kb")
    kept, other = server.connect(), server.connect()
    kept.call(b"CLIENT", b"NO-EVICT", b"ON")
    hold(kept, 150_000)
    hold(other, 50_000)
    server.engine.client_limits.check_clients()
    server.run_woken()
    assert [client.is_closed for client in (kept, other)] == [False, True]


def test_queued_commands_count_towards_a_limit_in_percent_of_maxmemory() -> None:
    server = MemoryServer(config_with(maxmemory=b"1mb", maxmemory_clients=b"5%"))
    client = server.connect()
    client.call(b"MULTI")
    client.call(b"ECHO", b"x" * 60_000)
    server.engine.client_limits.check_clients()
    server.run_woken()
    assert client.is_closed


def test_maxmemory_clients_0_evicts_no_client() -> None:
    server = server_with(b"0")
    client = server.connect()
    hold(client, 1_000_000)
    server.engine.client_limits.check_clients()
    server.run_woken()
    assert not client.is_closed


@pytest.mark.parametrize(
    "words", [b"WATCH %d", b"SUBSCRIBE %d", b"PSUBSCRIBE %d", b"SSUBSCRIBE %d", b"CLIENT TRACKING ON BCAST PREFIX %d:"]
)
def test_what_a_client_registers_counts_at_once(words: bytes) -> None:
    server = server_with(b"50kb")
    client, other = server.connect(), server.connect()
    for number in range(200):
        client.call(*(words % number).split())
    assert client.is_closed and not other.is_closed
    assert server.engine.clients.memory.total == other.session.counted_bytes


def test_keys_that_a_client_waits_for_and_its_fieldsets_count() -> None:
    server = server_with(b"100kb")
    waiting, importing = server.connect(), server.connect()
    waiting.call(b"BLPOP", *[b"%d" % number for number in range(500)], b"0")
    importing.call(b"HIMPORT", b"PREPARE", b"name", bytes(150_000))
    server.engine.client_limits.check_clients()
    server.run_woken()
    assert waiting.is_closed and importing.is_closed


@pytest.mark.parametrize("directive", [b"maxmemory-clients", b"client-query-buffer-limit"])
@pytest.mark.parametrize(("size", "is_refused"), [(1_000_000, False), (1_100_000, True)])
def test_a_request_that_exceeds_a_limit_with_its_last_piece_does_not_run(directive, size, is_refused, server, client):
    client.call(b"CONFIG", b"SET", directive, b"1mb")
    request = encode_command([b"SET", b"k", bytes(size)])
    client.send(request[:900_000])
    client.send(request[900_000:])
    assert client.is_closed == is_refused
    assert server.engine.keyspace.total_keys() == (0 if is_refused else 1)


def test_queued_commands_count_toward_the_limit_of_the_query_buffer(server, client):
    client.call(b"CONFIG", b"SET", b"client-query-buffer-limit", b"1mb")
    client.call(b"MULTI")
    for _ in range(11):
        client.call(b"ECHO", bytes(100_000))
    server.engine.client_limits.check_clients()
    server.run_woken()
    assert client.is_closed and server.engine.stats.counters.query_limit_disconnections == 1


def test_buffers_count_toward_maxmemory_while_they_are_held(server):
    holder, writer = server.connect(), server.connect()
    writer.call(b"CONFIG", b"SET", b"maxmemory", b"1mb")
    hold(holder, 1_500_000)
    server.engine.client_limits.check_clients()
    assert writer.call(b"SET", b"k", b"v").startswith(b"-OOM ")
    holder.send(bytes(1_500_000) + b"\r\nPING\r\n")
    assert writer.call(b"SET", b"k", b"v") == b"+OK\r\n"


def test_an_eviction_is_announced_before_the_reply_of_the_command_that_caused_it(server, client):
    for command in (b"HELLO 3", b"CLIENT TRACKING ON", b"SET k v", b"GET k"):
        client.call(*command.split())
    server.connect().call(b"CONFIG", b"SET", b"maxmemory", b"1", b"maxmemory-policy", b"allkeys-random")
    assert client.call(b"EXISTS", b"k") == b">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n:0\r\n"


def test_no_key_is_evicted_while_a_script_is_busy(server, client):
    client.call(b"SET", b"k", b"v")
    client.call(b"CONFIG", b"SET", b"maxmemory", b"1", b"maxmemory-policy", b"allkeys-random")
    server.engine.admission.gates |= GATE_BUSY
    assert server.engine.memory_limit.make_room() and server.engine.keyspace.total_keys() == 1


def test_the_first_idle_time_counts_from_the_last_use_of_any_key(server, client):
    client.call(b"SET", b"k", b"v")
    Upkeep(server.engine, server.engine.own_session(ClientConnection())).run()
    server.advance(3)
    assert client.call(b"OBJECT", b"IDLETIME", b"k") == b":3\r\n"


def test_the_primary_is_never_disconnected_for_the_size_of_its_requests(server):
    session = server.connect().session
    assert server.engine.client_limits.query_exceeded(session, 1 << 40)
    take_over(session)
    assert not server.engine.client_limits.query_exceeded(session, 1 << 40)


@pytest.mark.parametrize(("limit", "lowered"), [(b"0", b"maxmemory-clients 200kb"), (b"1%", b"maxmemory 20mb")])
def test_clients_are_below_a_lowered_limit_when_config_set_replies(limit: bytes, lowered: bytes) -> None:
    server = server_with(limit)
    admin, small, large = (server.connect() for _ in range(3))
    hold(small, 90_000)
    large.call(b"MULTI")
    for _ in range(15):
        large.call(b"ECHO", bytes(10_000))
    admin.send(b"CONFIG SET " + lowered + b"\r\nINFO stats\r\n")
    assert b"evicted_clients:1\r\n" in admin.received()
    assert [client.is_closed for client in (admin, small, large)] == [False, False, True]


def test_a_client_that_lowers_the_limit_below_its_own_size_gets_its_reply() -> None:
    client = server_with(b"0").connect()
    client.call(b"WATCH", bytes(300_000))
    assert client.call(b"CONFIG", b"SET", b"maxmemory-clients", b"200kb") == b"+OK\r\n"
    assert client.is_closed


def test_unread_replies_are_limited_until_a_client_has_logged_in(server):
    server.connect().call(b"CONFIG", b"SET", b"requirepass", b"secret")
    stranger, user = server.connect(), server.connect()
    user.call(b"AUTH", b"secret")
    is_over = server.engine.client_limits.output_exceeded
    assert not is_over(user.session, 70_000) and not is_over(stranger.session, 60_000)
    assert is_over(stranger.session, 70_000)


def test_a_client_is_evicted_when_it_announces_an_argument_above_the_limit() -> None:
    server = server_with(b"1mb")
    other, sender = server.connect(), server.connect()
    sender.send(b"*2\r\n$3\r\nGET\r\n$2000000\r\n" + b"x" * 1000)
    assert sender.is_closed
    assert b"kind=clients_closed_at_limit,subject=maxmemory-clients" in other.call(b"INFO", b"problems")


def test_a_client_above_the_limit_is_evicted_when_it_ends_its_protection() -> None:
    client = server_with(b"100kb").connect()
    client.call(b"CLIENT", b"NO-EVICT", b"ON")
    client.call(b"WATCH", b"x" * 60_000)
    client.call(b"WATCH", b"y" * 60_000)
    client.send(encode_command([b"CLIENT", b"NO-EVICT", b"OFF"]))
    assert client.is_closed
