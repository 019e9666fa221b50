"""import-mode: expired keys are kept while data is imported and deleted afterwards."""

import pytest

from config.building import config_with
from miniredis.testing.memory import MemoryClient, MemoryServer


@pytest.fixture
def server() -> MemoryServer:
    return MemoryServer(config_with(import_mode=b"yes"))


def expired_key(server: MemoryServer) -> MemoryClient:
    client = server.connect()
    client.call(b"SET", b"k", b"v", b"PX", b"10")
    server.advance(1)
    server.engine.active_expiry.run(lambda: True)
    return client


def test_an_expired_key_is_hidden_and_kept_until_the_import_ends(server: MemoryServer) -> None:
    client = expired_key(server)
    assert client.call(b"GET", b"k") == b"$-1\r\n"
    assert client.call(b"DBSIZE") == b":1\r\n"
    client.call(b"CONFIG", b"SET", b"import-mode", b"no")
    server.engine.active_expiry.run(lambda: True)
    assert client.call(b"DBSIZE") == b":0\r\n"


def test_only_the_import_source_sees_expired_keys(server: MemoryServer) -> None:
    client = expired_key(server)
    source = server.connect()
    source.call(b"CLIENT", b"IMPORT-SOURCE", b"ON")
    assert b" flags=I " in source.call(b"CLIENT", b"INFO")
    assert source.call(b"GET", b"k") == b"$1\r\nv\r\n"
    assert client.call(b"GET", b"k") == b"$-1\r\n"
    assert source.call(b"WRONG").startswith(b"-ERR unknown command")
    assert client.call(b"GET", b"k") == b"$-1\r\n"


@pytest.mark.parametrize("words", [b"RESET", b"CLIENT IMPORT-SOURCE OFF"])
def test_an_import_source_can_become_an_ordinary_client_again(server: MemoryServer, words: bytes) -> None:
    expired_key(server)
    source = server.connect()
    source.call(b"CLIENT", b"IMPORT-SOURCE", b"ON")
    source.call(*words.split())
    assert source.call(b"GET", b"k") == b"$-1\r\n"
    assert b" flags=N " in source.call(b"CLIENT", b"INFO")


def test_import_mode_does_not_change_the_expiry_policy_of_a_replica(server: MemoryServer) -> None:
    keyspace = server.engine.keyspace
    keyspace.set_expire_policy(1)
    keyspace.show_expired(True)
    assert keyspace.databases[0].expire_policy == 1
    keyspace.set_imports(False)
    assert keyspace.databases[0].expire_policy == 1


def test_hello_shows_the_availability_zone() -> None:
    client = MemoryServer().connect()
    assert b"availability_zone" not in client.call(b"HELLO")
    client.call(b"CONFIG", b"SET", b"availability-zone", b"eu-1")
    assert client.call(b"HELLO").endswith(b"$17\r\navailability_zone\r\n$4\r\neu-1\r\n")


def test_expired_keys_are_kept_after_debug_has_shown_them(server: MemoryServer) -> None:
    server.engine.config.assign("enable-debug-command", b"yes")
    client = expired_key(server)
    client.call(b"DEBUG", b"SET-ALLOW-ACCESS-EXPIRED", b"1")
    assert client.call(b"GET", b"k") == b"$1\r\nv\r\n"
    client.call(b"DEBUG", b"SET-ALLOW-ACCESS-EXPIRED", b"0")
    assert client.call(b"GET", b"k") == b"$-1\r\n"
    assert client.call(b"DBSIZE") == b":1\r\n"
