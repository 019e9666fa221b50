"""Time complexities of Redis, by the lines that run and the memory that is allocated; the bench times the same."""

from __future__ import annotations

from collections.abc import Callable, Iterator

import pytest

from miniredis.datatypes.discarded import DISCARDED
from miniredis.testing.memory import MemoryClient
from work import allocated_bytes, assert_lines_at_most

from commands.growth import COMMANDS, FEW_BLOCKED, LARGE, MANY_BLOCKED, MAX_GROWTH, SMALL, filled, pushing, repeating

pytestmark = [pytest.mark.interpreted, pytest.mark.slow]


@pytest.fixture(scope="module")
def clients() -> Iterator[dict[int, MemoryClient]]:
    made = {size: filled(size) for size in (LARGE, SMALL)}
    yield made
    made.clear()
    DISCARDED.free(1 << 60)


def assert_little_growth(large: Callable[[], None], small: Callable[[], None]) -> None:
    assert_lines_at_most(MAX_GROWTH, large, small)
    assert allocated_bytes(large) <= MAX_GROWTH * allocated_bytes(small)


@pytest.mark.parametrize("commands", COMMANDS)
def test_the_work_of_a_command_does_not_grow_with_the_collection(
    clients: dict[int, MemoryClient], commands: str
) -> None:
    assert_little_growth(repeating(clients[LARGE], LARGE, commands), repeating(clients[SMALL], SMALL, commands))


@pytest.mark.parametrize("key", ["k", "other:{}"])
def test_the_work_of_a_push_does_not_grow_with_the_blocked_clients(key: str) -> None:
    assert_little_growth(pushing(MANY_BLOCKED, key), pushing(FEW_BLOCKED, key))
