"""A frozen table returns each entry of its first moment once, whichever methods change the table meanwhile."""

from random import Random

import pytest

from miniredis.datatypes.arrays import Slice
from miniredis.datatypes.frozen import END, FrozenBlocks, FrozenTable, HeldBytes
from miniredis.datatypes.table import Table


@pytest.mark.parametrize("seed", range(4))
def test_a_frozen_table_has_its_first_entries_under_random_changes(seed: int) -> None:
    random, table, held = Random(seed), Table(), HeldBytes()
    expected: dict[bytes, object] = {b"%d" % number: number for number in range(1500)}
    table.set_all(list(expected), list(expected.values()))
    frozen = FrozenTable(table, held)
    found: list[tuple[bytes, object]] = []
    while frozen.position < END:
        read = frozen.read(random.choice((20, 80)))
        found += zip(read[::2], read[1::2], strict=True)
        keys = [b"%d" % random.randrange(3000) for _ in range(random.choice((3, 300)))]
        if random.random() < 0.4:
            table.set_all(keys, [b"new"] * len(keys))
            assert table.find(keys, 0) == [b"new"] * len(keys)
        else:
            for key in keys:
                table.pop(key)
        if seed == 0 and len(found) > 1000:
            table.clear()
    assert (len(found), dict(found)) == (len(expected), expected)
    frozen.close()
    assert (held.count, table.guards) == (0, None)


def test_closed_blocks_keep_neither_guards_nor_copies() -> None:
    slices, held = [Slice(), Slice()], HeldBytes()
    frozen = FrozenBlocks(list(slices), held)
    slices[0].put(0, b"new")
    assert held.count > 0
    frozen.close()
    assert (held.count, [each.guards for each in slices]) == (0, [None, None])


def test_a_frozen_table_keeps_only_the_keys_that_have_changed() -> None:
    table, keys = Table(), [b"same", b"replaced", b"new"]
    table.set_all(keys[:2], [1, 2])
    frozen = FrozenTable(table, HeldBytes())
    assert frozen.old.choose(keys, wanted=True) == []
    table.set_all(keys[1:], [3, 4])
    assert frozen.old.choose(keys, wanted=True) == keys[1:]
    frozen.close()
