"""Servers for the tests of the test server: under the shared reactor, and in memory."""

import threading
from collections.abc import Callable, Iterator
from unittest.mock import patch

import pytest

from miniredis.testing import MiniRedis

type Start = Callable[..., MiniRedis]


@pytest.fixture(params=["thread", "memory"])
def server(request: pytest.FixtureRequest) -> Iterator[MiniRedis]:
    """One server, in each of the modes that support blocking clients."""
    with MiniRedis(request.param) as started:
        yield started


@pytest.fixture
def start() -> Iterator[Start]:
    """Start servers in threads, and stop them after the test."""
    started: list[MiniRedis] = []

    def one(mode: str = "thread", **options: object) -> MiniRedis:
        server = MiniRedis(mode, **options).start()  # type: ignore[arg-type]
        started.append(server)
        return server

    yield one
    for server in reversed(started):
        server.stop()


@pytest.fixture
def no_other_threads() -> Iterator[None]:
    """Threads of the test runner or of earlier tests would make every wait a real one."""
    before = set(threading.enumerate())
    every = threading.enumerate
    with patch("threading.enumerate", lambda: [each for each in every() if each not in before]):
        yield
