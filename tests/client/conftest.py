"""A network in memory with one server."""

import pytest

from client.network import Network


@pytest.fixture
def network() -> Network:
    network = Network()
    network.serve()
    return network
