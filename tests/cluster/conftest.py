import pytest

from cluster.harness import formed
from cluster.wires import Wires


@pytest.fixture
def joined():
    """Three primaries, each with a replica."""
    return formed(3, 1)


@pytest.fixture
def first(joined):
    return joined.nodes[7001]


@pytest.fixture
def second(joined):
    return joined.nodes[7002]


@pytest.fixture
def third(joined):
    return joined.nodes[7003]


@pytest.fixture
def replica(joined):
    """It follows the first primary."""
    return joined.nodes[7004]


@pytest.fixture
def wires():
    return Wires()
