import pytest

from miniredis.testing import MiniRedis

#: The tests run the programs as users do.
collect_ignore = ["programs"]


@pytest.fixture(scope="module")
def server():
    with MiniRedis("thread") as started:
        yield started
