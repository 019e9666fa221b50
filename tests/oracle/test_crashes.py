"""A crash of a reference server costs one repeated test, and hides no difference."""

from collections.abc import Iterator
from contextlib import closing

import pytest

from oracle.comparison import Backend
from oracle.crashes import ReferenceCrashed, SharedServers
from oracle.servers import ServerProcess, valkey_server


@pytest.fixture
def server() -> Iterator[ServerProcess]:
    server = valkey_server()
    yield server
    server.remove()


@pytest.fixture
def shared(server: ServerProcess) -> SharedServers:
    shared = SharedServers()
    shared.running[server] = Backend("valkey", server.connect)
    return shared


def ask(server: ServerProcess, *command: bytes) -> bytes:
    with closing(server.connect()) as connection:
        return connection(*command)


def crash(server: ServerProcess) -> Exception:
    with pytest.raises(AssertionError, match="closed the connection") as caught:
        ask(server, b"DEBUG", b"SEGFAULT")
    return caught.value


def test_a_test_is_repeated_after_a_crash(server: ServerProcess, shared: SharedServers) -> None:
    replies = []
    with pytest.warns(ReferenceCrashed, match="crashed by signal"):
        shared.repeat_after_crash(crash(server), lambda: replies.append(ask(server, b"PING")))
    assert replies == [b"+PONG\r\n"]
    assert not shared.restart_crashed()


def test_a_failure_without_a_crash_is_not_repeated(shared: SharedServers) -> None:
    with pytest.raises(AssertionError, match="replies differ"):
        shared.repeat_after_crash(AssertionError("replies differ"), lambda: None)


def test_a_second_crash_fails_only_its_own_test(server: ServerProcess, shared: SharedServers) -> None:
    with pytest.warns(ReferenceCrashed), pytest.raises(AssertionError, match="closed the connection"):
        shared.repeat_after_crash(crash(server), lambda: ask(server, b"DEBUG", b"SEGFAULT"))
    assert ask(server, b"PING") == b"+PONG\r\n"
