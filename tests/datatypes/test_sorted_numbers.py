"""The sorted set of integers behind arrays behaves like a sorted list, in blocks of a limited size."""

from random import Random

import pytest

from miniredis.datatypes.arrays import DENSE_COUNT, ArrayValue
from miniredis.datatypes.sorted_numbers import MAX_BLOCK, SortedNumbers


def test_scattered_numbers_are_found_in_order_and_no_block_grows_beyond_its_limit() -> None:
    random, numbers = Random(1), SortedNumbers()
    assert list(numbers.between(0, 9)) == []
    model = random.sample(range(100_000), 5000)
    for number in model:
        numbers.add(number)
    assert max(map(len, numbers._blocks)) <= MAX_BLOCK
    twin, everything = numbers.copy(), sorted(model)
    while model:
        start, end = random.randrange(110_000), random.randrange(110_000)
        inside = [number for number in model if min(start, end) <= number <= max(start, end)]
        assert list(numbers.between(start, end)) == sorted(inside, reverse=start > end)
        assert numbers.highest() == max(model)
        for _ in range(100):
            numbers.remove(model.pop())
    assert list(numbers.between(0, 100_000)) == []
    assert list(twin.between(0, 100_000)) == everything


@pytest.mark.parametrize("count", [3, DENSE_COUNT + 3])
def test_the_length_of_an_array_follows_its_highest_index(count: int) -> None:
    value = ArrayValue()
    for index in range(count):
        value.put(10**12 + index, b"a")
    value.put(5, b"a")
    assert value.length() == 10**12 + count
    assert value.remove_range(6, 10**13) == count and value.length() == 6
