"""Time complexities of Redis, by the lines that run and the memory that is allocated; the bench times the same."""

from collections.abc import Callable, Iterator

import pytest

from budget import nightly_except
from miniredis.datatypes.discarded import DISCARDED
from miniredis.testing.memory import MemoryClient
from work import allocated_bytes, assert_lines_at_most

from commands.growth import COMMANDS, FEW_BLOCKED, LARGE, MAX_GROWTH, SMALL, filled, pushing, repeating

pytestmark = [pytest.mark.interpreted, pytest.mark.slow]


@pytest.fixture(scope="module", params=nightly_except([15, 60], 15))
def factor(request: pytest.FixtureRequest) -> int:
    """By which the large collections are larger, and how often a command is repeated."""
    return request.param


@pytest.fixture(scope="module")
def clients(factor: int) -> Iterator[dict[int, MemoryClient]]:
    made = {size: filled(size) for size in (factor * SMALL, SMALL)}
    yield made
    made.clear()
    DISCARDED.free(1 << 60)


def assert_little_growth(factor: int, large: Callable[[], None], small: Callable[[], None]) -> None:
    most = MAX_GROWTH * factor * SMALL / LARGE
    assert_lines_at_most(most, large, small)
    # Now and then a deletion and an insertion rebuild one small part of a table, at any size.  A copy shows each time.
    assert min(allocated_bytes(large), allocated_bytes(large)) <= most * allocated_bytes(small)


@pytest.mark.parametrize("commands", COMMANDS)
def test_the_work_of_a_command_does_not_grow_with_the_collection(factor, clients, commands: str) -> None:
    large, small = (repeating(client, size, commands, repeats=factor) for size, client in clients.items())
    assert_little_growth(factor, large, small)


@pytest.mark.parametrize("key", ["k", "other:{}"])
def test_the_work_of_a_push_does_not_grow_with_the_blocked_clients(factor: int, key: str) -> None:
    assert_little_growth(factor, pushing(factor * FEW_BLOCKED, key), pushing(FEW_BLOCKED, key))
