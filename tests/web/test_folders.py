"""Counting keys by folder: exact numbers in bounded memory."""

from collections import Counter
from random import Random

import pytest

from miniredis.web import folders
from miniredis.web.folders import Folders, order_of


@pytest.fixture
def small_tables(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(folders, "MAX_LISTED", 20)
    monkeypatch.setattr(folders, "MAX_MET", 50)


def counted(keys: list[bytes], prefix: bytes = b"") -> Folders:
    found = Folders(prefix)
    for key in Random(1).sample(keys, len(keys)):
        found.add(key, len(key))
    return found


def test_names_are_ordered_by_their_numbers_and_without_case() -> None:
    names = [b"", b"2", b"10", b"a", b"a01", b"a1", b"a2", b"a10", b"B", b"c", b"c" + b"9" * 300, b"\xff"]
    assert sorted(Random(1).sample(names, len(names)), key=order_of) == names


def test_a_folder_has_the_keys_and_the_memory_of_all_levels_below_it() -> None:
    found = counted([b"app:a", b"app:a:1", b"app:a:b:2", b"app::x", b"app:"], b"app:")
    listed = [(each.name, each.keys, each.size) for each in found.listed(10)]
    assert listed == [(b"", 1, 4), (b":", 1, 6), (b"a", 1, 5), (b"a:", 2, 16)]
    assert (found.keys, found.size) == (5, 31)


@pytest.mark.usefixtures("small_tables")
def test_counts_are_exact_and_memory_is_bounded_when_there_are_too_many_folders() -> None:
    keys = [b"%d:%d" % (folder, key) for folder in range(2000) for key in range(1 + folder % 3)]
    keys += [b"zone:%d" % number for number in range(700)]
    found = counted(keys)
    true = Counter(key.partition(b":")[0] + b":" for key in keys)
    names = [*(b"%d:" % folder for folder in range(20)), b"zone:"]
    assert [(each.name, each.keys) for each in found.listed(1000)] == [(name, true[name]) for name in names]
    assert len(found._first) + len(found._met) < 2 * 20 + 50


def test_the_largest_keys_come_first() -> None:
    found = counted([b"k" * length for length in range(100)])
    assert [size for size, _ in found.largest()] == list(range(99, 79, -1))
