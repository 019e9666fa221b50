"""A split dictionary behaves like a plain one."""

from random import Random

from miniredis.modules.search.base.split_dict import FIRST_ENTRIES, SplitDict


def test_entries_are_found_and_replaced_beyond_the_first_dictionary():
    random = Random(1)
    split, plain = SplitDict(), {}
    for value in range(4 * FIRST_ENTRIES):
        key = random.randrange(-FIRST_ENTRIES, FIRST_ENTRIES)
        assert split.get(key) == plain.get(key)
        split.put(key, value)
        plain[key] = value
    assert len(split.first) == FIRST_ENTRIES < split.size() == len(plain)
    assert sorted(split.each_key()) == sorted(plain)


def test_consecutive_numbers_change_few_dictionaries_at_a_time():
    split = SplitDict()
    for number in range(FIRST_ENTRIES + 1000):
        split.put(number, True)
    assert 0 < len([part for part in split._parts if part]) <= 5
