"""One cluster for the tests of a module."""

import pytest

from system.nodes import NodeProcess, Nodes


@pytest.fixture(scope="module")
def nodes():
    """Three primaries."""
    with Nodes([NodeProcess() for _ in range(3)], 0) as running:
        yield running
