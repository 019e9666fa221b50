import pytest

from replication.fakes import CheckedNetwork


@pytest.fixture
def world() -> CheckedNetwork:
    return CheckedNetwork()
