import pytest

from replication.fakes import CheckedWorld


@pytest.fixture
def world() -> CheckedWorld:
    return CheckedWorld()
