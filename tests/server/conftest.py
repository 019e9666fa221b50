import pytest

from server.hub_clients import Wire


@pytest.fixture
def wire():
    yield (made := Wire())
    made.close()


@pytest.fixture
def ends(wire):
    return wire.connect()


@pytest.fixture
def client(ends):
    """The socket of a client of `wire`."""
    return ends[0]


@pytest.fixture
def connection(ends):
    """The server's end of `client`."""
    return ends[1]
