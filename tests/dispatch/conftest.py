"""A server in memory and two of its clients, whose IDs are 1 and 2."""

import pytest

from miniredis.testing.memory import MemoryServer


@pytest.fixture
def server():
    return MemoryServer()


@pytest.fixture
def client(server):
    return server.connect()


@pytest.fixture
def other(server, client):
    return server.connect()
