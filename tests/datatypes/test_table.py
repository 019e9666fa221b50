from random import Random
from typing import cast

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from budget import examples
from datatypes.scanning import scanned
from miniredis.datatypes.records import ADDED, END, REPLACED_BYTES, REPLACED_OBJECT
from miniredis.datatypes.table import Table, position_of


def filled(count: int) -> Table:
    table = Table()
    for number in range(count):
        table.set(b"key:%d" % number, number)
    return table


def test_get_set_pop_and_contains_work_as_in_a_dict() -> None:
    table = Table()
    assert table.set(b"a", 1)
    assert not table.set(b"a", 2)
    assert table.get(b"a") == 2
    assert table.get(b"b") is None
    assert table.contains(b"a")
    assert not table.contains(b"b")
    assert len(table) == table.size() == 1
    assert table.pop(b"a") == 2
    assert table.pop(b"a") is None
    assert len(table) == 0


@pytest.mark.parametrize("seed", range(6))
def test_random_actions_on_a_table_agree_with_a_dict(seed: int) -> None:
    random = Random(seed)
    table = Table()
    model: dict[bytes, object] = {}
    universe = [b"%d" % number for number in range(random.choice([5, 100, 3000]))]
    for step in range(6000):
        # Long phases of growth and of shrinking, so that buckets split and merge.
        grows = random.random() < (0.9 if step // 1500 % 2 == 0 else 0.1)
        key = random.choice(universe)
        if grows:
            assert table.set(key, step) == (key not in model)
            model[key] = step
        else:
            assert table.pop(key) == model.pop(key, None)
        if step % 397 == 0:
            table._check()
            assert dict(table.items()) == model
    assert sorted(table.keys()) == sorted(model)
    for key in universe:
        assert table.get(key) == model.get(key)
        assert table.contains(key) == (key in model)
    for left, key in enumerate(list(model)):
        table.pop(key)
        if left % 40 == 0:
            table._check()
    assert table.memory() == Table().memory()


@pytest.mark.parametrize("expected", [0, 5000])
def test_set_all_stores_as_set_does(expected: int) -> None:
    table = filled(100)
    if expected:
        table.clear()
        table.expect(expected)
    keys = [b"key:%d" % (number // 2) for number in range(10_000)]
    values: list[object] = list(range(10_000))
    table.set_all(keys, values)
    table._check()
    assert dict(table.items()) == dict(zip(keys, values, strict=True))
    table.set_all([], [])
    assert len(table) == 5000


def test_clear_deletes_every_entry() -> None:
    table = filled(1000)
    table.clear()
    table._check()
    assert len(table) == 0
    assert table.keys() == []
    assert table.set(b"a", 1)


def test_a_copy_is_independent() -> None:
    table = filled(3000)
    other = table.copy()
    other._check()
    for number in range(250):
        other.pop(b"key:%d" % number)
    other.set(b"new", 1)
    table._check()
    other._check()
    assert len(table) == 3000
    assert len(other) == 2751
    assert dict(table.items()) == {b"key:%d" % number: number for number in range(3000)}


def test_memory_grows_with_the_entries() -> None:
    assert Table().memory() < filled(100).memory() < filled(10000).memory()


@pytest.mark.parametrize("count", [1, 10, 41, 42, 43, 1000, 100000])
def test_a_scan_of_an_unchanged_table_returns_every_key_once(count: int) -> None:
    for size in (0, 1, 42, 43, 3000):
        table = filled(size)
        assert sorted(scanned(table, count)) == sorted(table.keys())


def test_a_scan_call_returns_the_requested_number_of_keys() -> None:
    table = filled(3000)
    cursor = 0
    while True:
        cursor, keys = table.scan(cursor, 7)
        if cursor == 0:
            break
        assert len(keys) == 7


def test_a_scan_continues_from_any_cursor() -> None:
    table = filled(300)
    for cursor in (-1, END, 1 << 64):
        assert table.scan(cursor, 10) == (0, [])
    random = Random(1)
    for _ in range(100):
        cursor = random.randrange(END)
        following, keys = table.scan(cursor, 10)
        assert all(position_of(key) >= cursor for key in keys)
        assert following == 0 or following > cursor
    assert table.scan(END - 1, 10)[0] == 0


def test_a_scan_with_count_0_returns_at_least_one_key() -> None:
    assert sorted(scanned(filled(200), 0)) == sorted(filled(200).keys())


@pytest.mark.parametrize("seed", range(8))
def test_a_scan_returns_every_key_that_stays_in_a_changing_table(seed: int) -> None:
    random = Random(seed)
    staying = {b"stay:%d" % number for number in range(random.choice([0, 3, 400]))}
    table = Table()
    for key in staying:
        table.set(key, 1)
    others = [b"other:%d" % number for number in range(2000)]
    for key in random.sample(others, random.choice([0, 2000])):
        table.set(key, 1)
    found: set[bytes] = set()
    cursor = 0
    grows = random.random() < 0.5
    while True:
        cursor, keys = table.scan(cursor, random.choice([1, 5, 50]))
        found.update(keys)
        if cursor == 0:
            break
        for key in random.sample(others, 60):
            if grows:
                table.set(key, 1)
            else:
                table.pop(key)
    table._check()
    assert staying <= found


@settings(max_examples=examples(60))
@given(
    st.sets(st.binary(max_size=6), max_size=200),
    st.lists(st.tuples(st.booleans(), st.binary(max_size=2)), max_size=300),
    st.integers(1, 60),
)
def test_a_scan_with_changes_between_calls_returns_unchanged_keys_once(
    start: set[bytes], changes: list[tuple[bool, bytes]], count: int
) -> None:
    table = Table()
    for key in start:
        table.set(key, 1)
    touched = {key for _, key in changes}
    found: list[bytes] = []
    cursor = 0
    while True:
        cursor, keys = table.scan(cursor, count)
        found.extend(keys)
        if cursor == 0:
            break
        for _ in range(10):
            if changes:
                adds, key = changes.pop()
                if adds:
                    table.set(key, 1)
                else:
                    table.pop(key)
    table._check()
    untouched = start - touched
    assert sorted(key for key in found if key in untouched) == sorted(untouched)


@pytest.mark.medium_after_first
@pytest.mark.parametrize("size", [1, 10, 42, 43, 400])
def test_random_key_is_uniform(size: int) -> None:
    table = filled(size)
    random = Random(7)
    draws = 200 * size
    counts = dict.fromkeys(table.keys(), 0)
    for _ in range(draws):
        key = table.random_key(random)
        assert key is not None
        counts[key] += 1
    # Chi squared with size - 1 degrees of freedom, six standard deviations away.
    chi = sum((count - 200) ** 2 / 200 for count in counts.values())
    assert chi < size - 1 + 6 * (2 * size) ** 0.5 + 6


def test_random_key_is_uniform_after_many_removals() -> None:
    table = filled(4000)
    for number in range(3950):
        table.pop(b"key:%d" % number)
    random = Random(3)
    counts = dict.fromkeys(table.keys(), 0)
    for _ in range(10000):
        key = table.random_key(random)
        assert key is not None
        counts[key] += 1
    assert min(counts.values()) > 100


def test_random_key_of_an_empty_table_is_none() -> None:
    assert Table().random_key(Random(1)) is None


@pytest.mark.parametrize("places_for", [100, 100_000])
@pytest.mark.parametrize("is_unique", [False, True])
def test_a_sample_has_random_keys_with_their_values(places_for: int, is_unique: bool) -> None:
    """In a table with many buckets but few keys, random places rarely have one."""
    table = Table()
    table.expect(places_for)
    for number in range(90):
        table.set(b"key:%d" % number, number)
    drawn: set[object] = set()
    for seed in range(60):
        keys = table.sample(Random(seed), 20, is_unique, False)
        assert len(keys) == 20
        assert not is_unique or len(set(keys)) == 20
        drawn.update(keys)
        pairs = table.sample(Random(seed), 20, is_unique, True)
        assert [b"key:%d" % cast(int, number) for number in pairs[1::2]] == pairs[::2]
    assert drawn == set(table.keys())


def test_keys_with_close_positions_are_stored_and_scanned() -> None:
    table = Table()
    keys = [key for key in (b"%d" % number for number in range(40_000)) if position_of(key) < END // 100]
    table.set_all(keys, [1] * len(keys))
    table._check()
    assert sorted(scanned(table, 5)) == sorted(keys)


@pytest.mark.parametrize("count", [0, 1, 40, 41, 1000, 5000])
def test_expect_does_not_change_the_behaviour_of_a_table(count: int) -> None:
    table = Table()
    table.expect(count)
    table._check()
    keys = [b"key:%d" % number for number in range(count)]
    for key in keys:
        assert table.set(key, True)
    table._check()
    assert sorted(table.keys()) == sorted(keys)
    for key in keys:
        assert table.pop(key) is True
    table._check()
    assert table.size() == 0


def test_fetch_changes_nothing() -> None:
    table = Table()
    keys = [b"key:%d" % number for number in range(10_000)]
    for key in keys:
        table.fetch([[b"GET", key]], 1)
        table.set(key, True)
    table.fetch([[b"GET", keys[0]], [b"GET", b"another"], [b"PING"]], 1)
    table.fetch_keys([b"MSET", keys[0], b"v", b"another", b"v"], 1, 2)
    assert table.size() == len(keys) and table.get(keys[0]) is True and table.get(b"another") is None


def test_storing_tells_what_was_replaced() -> None:
    table = Table()
    assert [table.store(b"k", value) for value in (b"a", [1], b"b")] == [ADDED, REPLACED_BYTES, REPLACED_OBJECT]
    assert table.get(b"k") == b"b"
