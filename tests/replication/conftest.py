import pytest

from replication.world import ServerNetwork


@pytest.fixture
def world() -> ServerNetwork:
    """A module whose invariants must be checked after each event imports the slower `world` of fakes.py."""
    return ServerNetwork()
