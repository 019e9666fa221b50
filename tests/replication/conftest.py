import pytest

from replication.world import ServerNetwork


@pytest.fixture
def world() -> ServerNetwork:
    """A module whose invariants must be checked after each event imports the slower `world` of fakes.py."""
    return ServerNetwork()


@pytest.fixture
def primary(world):
    return world.add(7001).start()


@pytest.fixture
def replica(world):
    """It does not follow the primary yet."""
    return world.add(7002).start()
