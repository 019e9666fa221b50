"""Sorted sets compared with a sorted list, in the packed and in the indexed form."""

import math
import random
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from budget import examples
from datatypes.scanning import scanned
from miniredis.commands.sorted_sets.sorted_sets import reversed_pairs
from miniredis.datatypes.discarded import DISCARDED, LARGE
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.sorted_sets.expiring_sorted_sets import ExpiringSortedSet
from miniredis.datatypes.sorted_sets.score_packs import PACKED_ENTRIES, PACKED_MEMBER
from miniredis.datatypes.sorted_sets.sorted_sets import ADDED, CHANGED, PIECE_PAIRS, SAME, SortedSet
from miniredis.formats.compact.listpack import encode
from miniredis.resp.encoder import encode_reply

INFINITY = math.inf


def limits(entries: int = 128, value: int = 64) -> EncodingLimits:
    made = EncodingLimits()
    made.zset_max_listpack_entries = entries
    made.zset_max_listpack_value = value
    return made


def everything(values: SortedSet) -> list[tuple[float, bytes]]:
    pairs: list[Any] = values.pairs(0, values.size())
    return [(score, member) for member, score in zip(pairs[::2], pairs[1::2], strict=True)]


PACKED = limits()
INDEXED = limits(entries=0)
both_forms = pytest.mark.parametrize("form", [PACKED, INDEXED], ids=["packed", "indexed"])


def numbered(form, count):
    values = SortedSet(form)
    for number in range(count):
        values.put(b"m%d" % number, float(number))
    return values


@both_forms
def test_members_are_ordered_by_score_and_then_by_their_bytes(form):
    values = SortedSet(form)
    for member, score in [(b"b", 1.0), (b"a", 1.0), (b"z", -INFINITY), (b"c", INFINITY), (b"aa", 1.0), (b"", 0.5)]:
        assert values.put(member, score) == ADDED
    assert values.members(0, 6) == [b"z", b"", b"a", b"aa", b"b", b"c"]
    assert values.scores(2, 6) == [1.0, 1.0, 1.0, INFINITY]
    assert values.pairs(1, 3) == [b"", 0.5, b"a", 1.0]
    values._check()


@both_forms
def test_put_returns_added_same_or_changed(form):
    values = SortedSet(form)
    assert values.put(b"a", 1.0) == ADDED
    assert values.put(b"a", 1.0) == SAME
    assert values.put(b"a", 2.0) == CHANGED
    assert values.score(b"a") == 2.0
    assert values.score(b"b") is None
    assert values.size() == 1


@both_forms
def test_find_returns_the_score_of_each_member(form):
    values = SortedSet(form)
    for number in range(20):
        values.put(b"%d" % number, number / 2)
    assert values.find([b"19", b"x", b"0"]) == [9.5, None, 0.0]


@both_forms
def test_negative_zero_equals_zero_and_keeps_its_sign_in_a_skiplist(form):
    values = SortedSet(form)
    values.put(b"b", -0.0)
    values.put(b"a", 0.0)
    assert values.members(0, 2) == [b"a", b"b"]
    assert values.put(b"b", 0.0) == SAME
    score = values.score(b"b")
    assert score is not None
    assert math.copysign(1, score) == (-1 if form is INDEXED else 1)


@both_forms
def test_remove_and_rank_report_a_missing_member(form):
    values = SortedSet(form)
    values.put(b"a", 1.0)
    values.put(b"b", 2.0)
    assert values.rank(b"b") == 1
    assert values.rank(b"c") == -1
    assert not values.remove(b"c")
    assert values.remove(b"a")
    assert values.rank(b"b") == 0
    values._check()


@both_forms
def test_pop_first_and_pop_last(form):
    values = numbered(form, 5)
    assert values.pop_first() == (b"m0", 0.0)
    assert values.pop_last() == (b"m4", 4.0)
    assert values.members(0, 3) == [b"m1", b"m2", b"m3"]
    values._check()


@both_forms
def test_count_below_counts_scores_below_a_bound(form):
    values = SortedSet(form)
    for number in range(10):
        values.put(b"m%d" % number, float(number // 2))
    assert values.count_below(2.0, False) == 4
    assert values.count_below(2.0, True) == 6
    assert values.count_below(-INFINITY, True) == 0
    assert values.count_below(INFINITY, False) == 10


@both_forms
def test_count_before_counts_members_before_a_bound(form):
    values = SortedSet(form)
    for letter in b"abcde":
        values.put(bytes((letter,)), 0.0)
    assert values.count_before(b"c", False) == 2
    assert values.count_before(b"c", True) == 3
    assert values.count_before(b"", False) == 0
    assert values.count_before(b"z", False) == 5


def test_an_entry_within_another_member_is_not_found():
    values = SortedSet(PACKED)
    values.put(b"x\x81a\x02", 1.0)  # contains the packed form of b"a"
    assert values.score(b"a") is None
    values.put(b"a", 2.0)
    assert values.rank(b"a") == 1


def test_a_member_too_long_for_the_packed_form_is_not_found():
    values = SortedSet(PACKED)
    values.put(b"a", 1.0)
    assert values.score(b"x" * 300) is None


def test_a_sorted_set_over_the_entry_limit_stays_a_skiplist():
    values = SortedSet(PACKED)
    for number in range(128):
        values.put(b"m%d" % number, 1.0)
    assert values.encoding() == b"listpack"
    values.put(b"m1", 2.0)
    assert values.encoding() == b"listpack"
    values.put(b"one more", 1.0)
    assert values.encoding() == b"skiplist"
    values.delete(1, 129)
    assert values.encoding() == b"skiplist"
    values._check()


def test_a_member_over_the_length_limit_makes_a_skiplist():
    values = SortedSet(PACKED)
    values.put(b"x" * 64, 1.0)
    assert values.encoding() == b"listpack"
    values.put(b"x" * 65, 1.0)
    assert values.encoding() == b"skiplist"


def test_the_encoding_is_listpack_up_to_high_limits_although_the_data_is_indexed():
    wide = limits(entries=PACKED_ENTRIES + 10, value=1000)
    values = SortedSet(wide)
    values.put(b"y" * (PACKED_MEMBER + 1), 1.0)
    for number in range(PACKED_ENTRIES + 9):
        values.put(b"m%d" % number, 1.0)
        values.put(b"m%d" % number, 2.0)
    assert values.encoding() == b"listpack"
    values._check()
    values.put(b"the last straw", 1.0)
    assert values.encoding() == b"skiplist"


def test_type_name_of_a_sorted_set():
    assert SortedSet(PACKED).type_name() == b"zset"


@both_forms
def test_a_copy_is_independent(form):
    values = numbered(form, 20)
    twin = values.copy()
    twin.put(b"m1", 100.0)
    twin.remove(b"m2")
    assert values.score(b"m1") == 1.0
    assert values.size() == 20
    assert twin.size() == 19
    assert twin.encoding() == values.encoding()
    values._check()
    twin._check()


@both_forms
def test_memory_grows_with_the_set(form):
    values = SortedSet(form)
    empty = values.memory()
    values.put(b"a", 1.0)
    assert values.memory() > empty


@both_forms
def test_a_scan_returns_every_member(form):
    values = numbered(form, 1000 if form is INDEXED else 100)
    assert len(set(scanned(values, 10))) == values.size()


@both_forms
def test_random_rank_returns_every_rank(form):
    values = numbered(form, 10)
    chance = random.Random(4)
    assert {values.random_rank(chance) for _ in range(500)} == set(range(10))


@both_forms
def test_random_pairs_are_members_with_their_scores(form):
    values = numbered(form, 100)
    drawn = set()
    for seed in range(100):
        for count, is_unique in ((10, True), (90, True), (10, False), (200, False)):
            pairs = values.random_pairs(random.Random(seed), count, is_unique)
            assert len(pairs) == 2 * count
            assert pairs[::2] == [b"m%d" % score for score in pairs[1::2]]
            assert not is_unique or len(set(pairs[::2])) == count
        drawn.update(pairs[::2])
    assert len(drawn) == 100


@both_forms
@pytest.mark.parametrize("resp", [2, 3])
def test_replies_have_the_members_and_scores_of_a_range(form, resp):
    size = 100 if form is PACKED else 3 * PIECE_PAIRS // 2
    values = SortedSet(form)
    for number in range(size):
        values.put(b"m%d" % number, number / 2)
    for start, stop in ((0, size), (0, 0), (size, size), (5, 7), (size // 4, size - 3)):
        pairs = values.pairs(start, stop)
        for backwards in (False, True):
            shown = reversed_pairs(pairs[:]) if backwards else pairs
            items = [shown[at : at + 2] for at in range(0, len(shown), 2)] if resp == 3 else shown
            for with_scores, expected in ((True, items), (False, shown[::2])):
                found = b"".join(values.replies(start, stop, with_scores, backwards, resp))
                assert b"*%d\r\n" % len(expected) + found == encode_reply(expected, resp)


@both_forms
def test_an_empty_range_returns_and_deletes_nothing(form):
    values = SortedSet(form)
    values.put(b"a", 1.0)
    values.delete(1, 1)
    assert values.members(0, 0) == []
    assert values.scores(1, 1) == []
    assert values.size() == 1


class Model:
    """A simple and slow sorted set."""

    def __init__(self) -> None:
        self.scores: dict[bytes, float] = {}

    def pairs(self) -> list[tuple[float, bytes]]:
        return sorted((score, member) for member, score in self.scores.items())


def act(values: SortedSet, model: Model, chance: random.Random, spread: int) -> None:
    """One random action on both."""
    member = b"m%d" % chance.randrange(spread)
    deed = chance.random()
    if deed < 0.55:
        score = float(chance.randrange(spread // 4 + 1))
        known = model.scores.get(member)
        assert values.put(member, score) == (ADDED if known is None else SAME if known == score else CHANGED)
        if known != score:
            model.scores[member] = score
    elif deed < 0.75:
        assert values.remove(member) == (model.scores.pop(member, None) is not None)
    elif deed < 0.80 and model.scores:
        pair = model.pairs()[0]
        assert values.pop_first() == (pair[1], pair[0])
        del model.scores[pair[1]]
    elif deed < 0.85 and model.scores:
        pair = model.pairs()[-1]
        assert values.pop_last() == (pair[1], pair[0])
        del model.scores[pair[1]]
    elif deed < 0.86:
        start = chance.randrange(values.size() + 1)
        stop = min(values.size(), start + chance.randrange(spread // 8 + 2))
        for _, each in model.pairs()[start:stop]:
            del model.scores[each]
        values.delete(start, stop)
    elif deed < 0.90:
        score = float(chance.randrange(spread // 4 + 1))
        inclusive = chance.random() < 0.5
        expected = sum(1 for each in model.scores.values() if each < score or (inclusive and each == score))
        assert values.count_below(score, inclusive) == expected
    elif deed < 0.95:
        in_order = model.pairs()
        start = chance.randrange(values.size() + 1)
        stop = chance.randrange(start, values.size() + 1)
        assert values.members(start, stop) == [each for _, each in in_order[start:stop]]
    else:
        in_order = model.pairs()
        known = model.scores.get(member)
        assert values.rank(member) == (-1 if known is None else in_order.index((known, member)))


@pytest.mark.parametrize("seed", range(4))
@pytest.mark.parametrize(("spread", "steps"), [(60, 1500), (400, 1500)])
def test_random_actions_agree_with_a_sorted_list(seed, spread, steps):
    chance = random.Random(seed)
    values = SortedSet(limits(entries=100))
    model = Model()
    for step in range(steps):
        act(values, model, chance, spread)
        assert values.size() == len(model.scores)
        if step % 50 == 0:
            values._check()
            assert everything(values) == model.pairs()
    values._check()
    assert everything(values) == model.pairs()


def test_a_small_set_is_opened_from_its_flat_form_and_returns_it_until_it_changes():
    values = SortedSet(PACKED)
    assert values.flat() is None
    values.put_pairs([b"a", 1.5, b"7", 2.0])
    flat = values.flat()
    assert flat == b"\x11" + encode([b"a", b"1.5", b"7", b"2"])
    opened = SortedSet(PACKED, flat)
    assert (opened.put(b"a", 1.5), opened.remove(b"b")) == (SAME, False) and opened.flat() is flat
    opened.become_skiplist()
    assert opened.flat() is None and everything(opened) == everything(values)


def test_a_set_with_an_expiry_has_no_flat_form():
    values = ExpiringSortedSet(PACKED)
    values.put_pairs([b"a", 1.0, b"b", 2.0])
    values.set_expiry(b"a", 5)
    assert values.flat() is None
    values.hide_due(6)
    assert values.flat() is None


def test_a_large_set_is_freed_in_steps():
    values = SortedSet(INDEXED)
    values.fill([b"m%d" % number for number in range(LARGE)], [1.0] * LARGE)
    pending = DISCARDED.pending
    del values
    assert DISCARDED.pending >= pending + LARGE
    assert not DISCARDED.free(1 << 30) and DISCARDED.pending == 0


scores = st.floats(allow_nan=False) | st.sampled_from([0.0, -0.0, 1.0, INFINITY, -INFINITY])
members = st.binary(max_size=6) | st.sampled_from([b"", b"\x01a", b"\x00", b"\x02\x01a"])


@pytest.mark.medium
@settings(max_examples=examples(120), deadline=None)
@given(st.lists(st.tuples(members, scores), max_size=60), st.booleans())
def test_any_members_and_scores_are_returned_in_order(pairs, packed):
    values = SortedSet(PACKED if packed else INDEXED)
    model: dict[bytes, float] = {}
    for member, score in pairs:
        values.put(member, score)
        model[member] = score
    values._check()
    assert everything(values) == sorted((score, member) for member, score in model.items())
    for rank, (score, member) in enumerate(everything(values)):
        assert values.rank(member) == rank
        assert values.score(member) == score
    for member in model:
        assert values.remove(member)
    assert values.size() == 0
