"""AUTH and HELLO."""

import pytest

from config.building import config_with
from miniredis.testing.memory import MemoryServer


def guarded() -> MemoryServer:
    return MemoryServer(config_with(requirepass=b"secret"))


def test_commands_need_a_password_until_auth_succeeds() -> None:
    client = guarded().connect()
    assert client.call(b"GET", b"k") == b"-NOAUTH Authentication required.\r\n"
    assert client.call(b"AUTH", b"wrong").startswith(b"-WRONGPASS ")
    assert client.call(b"AUTH", b"nobody", b"secret").startswith(b"-WRONGPASS ")
    assert client.call(b"AUTH", b"secret") == b"+OK\r\n"
    assert client.call(b"GET", b"k") == b"$-1\r\n"
    assert client.call(b"RESET") == b"+RESET\r\n"
    assert client.call(b"GET", b"k") == b"-NOAUTH Authentication required.\r\n"


def test_hello_accepts_auth_and_setname() -> None:
    client = guarded().connect()
    assert client.call(b"HELLO", b"3").startswith(b"-NOAUTH HELLO must be called")
    assert client.call(b"HELLO", b"3", b"AUTH", b"default", b"secret", b"SETNAME", b"me").startswith(b"%7\r\n")
    assert client.call(b"CLIENT", b"GETNAME") == b"$2\r\nme\r\n"


@pytest.mark.parametrize(
    ("words", "error"),
    [
        (b"HELLO x", b"-ERR Protocol version is not an integer or out of range\r\n"),
        (b"HELLO 4", b"-NOPROTO unsupported protocol version\r\n"),
        (b"HELLO 3 AUTH a", b"-ERR Syntax error in HELLO option 'AUTH'\r\n"),
        (b"HELLO 3 SETNAME a\tb", b"-ERR Client names cannot contain spaces"),
        (b"AUTH a b c", b"-ERR syntax error\r\n"),
        (b"AUTH a", b"-ERR AUTH <password> called without any password configured"),
    ],
)
def test_wrong_arguments_of_auth_and_hello_are_errors(words: bytes, error: bytes) -> None:
    assert MemoryServer().connect().call(*words.split(b" ")).startswith(error)


def test_hello_without_arguments_keeps_the_protocol(client):
    assert b"$5\r\nproto\r\n:2\r\n" in client.call(b"HELLO")


def test_an_unauthenticated_client_may_not_send_large_requests() -> None:
    client = guarded().connect()
    client.send(b"*11\r\n")
    assert client.received() == b"-ERR Protocol error: unauthenticated multibulk length\r\n"
    assert client.is_closed


def test_hello_in_a_transaction_changes_the_protocol_of_later_replies_only(client):
    client.call(b"HSET", b"h", b"a", b"b")
    hello_3, hello_2 = client.call(b"HELLO", b"3"), client.call(b"HELLO", b"2")
    for line in (b"MULTI", b"GET x", b"HGETALL h", b"HELLO 3", b"GET x", b"HGETALL h", b"HELLO 2", b"GET x"):
        client.call(*line.split())
    pair = b"$1\r\na\r\n$1\r\nb\r\n"
    assert client.call(b"EXEC") == b"*7\r\n$-1\r\n*2\r\n%b%b_\r\n%%1\r\n%b%b$-1\r\n" % (pair, hello_3, pair, hello_2)


@pytest.mark.parametrize(
    ("login", "is_limited"), [(b"AUTH wrong", True), (b"AUTH secret\r\nRESET", True), (b"AUTH secret", False)]
)
def test_requests_are_limited_while_a_client_is_not_logged_in(login: bytes, is_limited: bool) -> None:
    client = guarded().connect()
    client.send(login + b"\r\n")
    client.received()
    assert client.call(b"EXISTS", *[b"k"] * 20).startswith(b"-ERR Protocol error" if is_limited else b":0")
