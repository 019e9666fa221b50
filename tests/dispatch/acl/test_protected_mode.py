"""Which connections a server accepts, and what only clients on its machine may do."""

import pytest

from miniredis.config.config import Config
from miniredis.dispatch.acl.protected_commands import allows, is_loopback
from miniredis.dispatch.acl.protected_mode import refusal
from miniredis.testing.memory import MemoryServer


@pytest.mark.parametrize("host", ["127.0.0.1", "127.8.9.10", "::1", "::ffff:127.0.0.1"])
def test_loopback_addresses_belong_to_this_machine(host: str):
    assert is_loopback(host)
    assert refusal(MemoryServer().engine, host) == b""


@pytest.mark.parametrize("host", ["10.0.0.1", "::2", "::ffff:10.0.0.1", "fe80::1"])
def test_without_a_password_other_machines_are_refused(host: str):
    engine = MemoryServer().engine
    assert not is_loopback(host)
    assert refusal(engine, host).startswith(b"-DENIED Redis is running in protected mode")
    assert engine.stats.counters.rejected_connections == 1
    engine.config.assign("protected-mode", b"no")
    assert refusal(engine, host) == b""


def test_the_error_of_a_server_names_the_way_in_for_a_container(server):
    assert b"docker run ... IMAGE --requirepass PASSWORD" in refusal(server.engine, "10.0.0.1")


def test_a_sentinel_refuses_other_machines_and_names_its_own_way_in():
    engine = MemoryServer(Config(sentinel=True)).engine
    error = refusal(engine, "10.0.0.1")
    assert b"'requirepass PASSWORD' to the configuration file" in error and b"CONFIG SET" not in error
    assert refusal(engine, "127.0.0.1") == b""
    engine.config.assign("requirepass", b"secret")
    assert refusal(engine, "10.0.0.1") == b""


def test_a_password_opens_the_server_to_other_machines(server):
    assert server.connect().call(b"CONFIG", b"SET", b"requirepass", b"secret") == b"+OK\r\n"
    assert refusal(server.engine, "10.0.0.1") == b""


def test_connections_above_maxclients_are_refused(server):
    server.engine.config.assign("maxclients", b"1")
    assert refusal(server.engine, "") == b""
    server.connect()
    assert refusal(server.engine, "") == b"-ERR max number of clients reached\r\n"
    assert server.engine.stats.counters.rejected_connections == 1


@pytest.mark.parametrize(
    ("peer", "is_unix", "is_allowed"),
    [
        (b"127.0.0.1:5", False, True),
        (b"[::1]:5", False, True),
        (b"/run/redis.sock:0", True, True),
        (b"10.0.0.1:5", False, False),
        (b"[::2]:5", False, False),
    ],
)
def test_local_allows_commands_to_clients_of_this_machine(peer, is_unix, is_allowed, server):
    session = server.connect().session
    session.connection.peer, session.connection.is_unix = peer, is_unix
    server.engine.config.assign("enable-debug-command", b"local")
    assert allows(session, "enable-debug-command") == is_allowed
    server.engine.config.assign("enable-debug-command", b"yes")
    assert allows(session, "enable-debug-command")
    server.engine.config.assign("enable-debug-command", b"no")
    assert not allows(session, "enable-debug-command")
