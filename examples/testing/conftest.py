"""The clients of the three suites that are written with plain redis-py: a cache, a queue, a rate limiter.

This import is the one line that says whose server in memory they run on.  `--fakes=fakeredis` takes the other's.
"""

from importlib import import_module

import pytest

#: This example is for trial, whose reactor cannot run beside that of pytest-twisted.
collect_ignore = ["test_with_trial.py"]


def pytest_addoption(parser):
    parser.addoption("--fakes", default="miniredis.testing", help="the module that FakeRedis is imported from")


@pytest.fixture
def redis_client(request):
    fakes = import_module(request.config.getoption("--fakes"))
    return fakes.FakeRedis(decode_responses=True)
