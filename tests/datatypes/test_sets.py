from random import Random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from budget import examples
from datatypes.scanning import scanned
from miniredis.datatypes.expiring_sets import ExpiringSet
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.records import IS_FLAT
from miniredis.datatypes.sets import SetValue, count_chosen, difference, intersection, union


def set_of(members: list[bytes], limits: EncodingLimits | None = None) -> SetValue:
    value = SetValue(limits or EncodingLimits(), members[0] if members else b"0")
    for member in members:
        value.add(member)
    value._check()
    return value


def numbers(count: int, prefix: bytes = b"") -> list[bytes]:
    return [prefix + b"%d" % number for number in range(count)]


SIZES = [numbers(5), numbers(500), numbers(5, b"m"), numbers(100, b"m"), numbers(3000, b"m")]


def test_type_name_of_a_set() -> None:
    assert set_of([b"a"]).type_name() == b"set"


@pytest.mark.parametrize("members", SIZES)
def test_members_are_added_and_removed(members: list[bytes]) -> None:
    value = set_of(members)
    assert value.size() == len(members)
    assert sorted(value.members()) == sorted(members)
    assert all(value.contains(member) for member in members)
    assert not value.contains(b"absent")
    assert not value.contains(b"123456")
    assert not value.add(members[1])
    assert not value.remove(b"absent")
    assert not value.remove(b"123456")
    assert value.remove(members[1])
    assert not value.remove(members[1])
    assert not value.contains(members[1])
    assert value.add(members[1])
    value._check()
    for member in members:
        assert value.remove(member)
    value._check()
    assert value.size() == 0


def test_only_canonical_integers_are_stored_as_integers() -> None:
    value = set_of([b"1", b"2"])
    for member in (b"01", b"+1", b" 1", b"1.0", b"-0", b""):
        assert not value.contains(member)
        assert not value.remove(member)
    assert value.encoding() == b"intset"
    assert value.add(b"01")
    assert value.encoding() == b"listpack"
    assert sorted(value.members()) == [b"01", b"1", b"2"]


def test_an_intset_uses_the_width_of_its_widest_member() -> None:
    value = set_of([b"1"])
    widths: list[int] = []
    for number in (32767, -32768, 32768, -2147483648, 2147483648, -(1 << 63), (1 << 63) - 1):
        value.add(b"%d" % number)
        value._check()
        integers = value.intset()
        assert integers is not None
        widths.append(integers[0])
    assert widths == [2, 2, 4, 4, 8, 8, 8]
    assert value.members()[0] == b"-9223372036854775808"
    assert value.members()[-1] == b"9223372036854775807"
    assert value.add(b"9223372036854775808")
    assert value.encoding() == b"listpack"
    assert value.intset() is None


def test_the_encoding_depends_on_the_added_members() -> None:
    cases: list[tuple[list[bytes], bytes]] = [
        (numbers(512), b"intset"),
        (numbers(513), b"hashtable"),
        ([*numbers(127), b"a"], b"listpack"),
        ([*numbers(128), b"a"], b"hashtable"),
        ([*numbers(3), b"a" * 65], b"hashtable"),
        ([b"a" * 64], b"listpack"),
        ([b"a" * 65], b"hashtable"),
        (numbers(128, b"a"), b"listpack"),
        (numbers(129, b"a"), b"hashtable"),
    ]
    for members, encoding in cases:
        assert set_of(members).encoding() == encoding, members[-1]


def test_the_encoding_depends_on_the_expected_size() -> None:
    limits = EncodingLimits()
    assert SetValue(limits, b"1", 512).encoding() == b"intset"
    assert SetValue(limits, b"1", 513).encoding() == b"hashtable"
    assert SetValue(limits, b"a", 128).encoding() == b"listpack"
    assert SetValue(limits, b"a", 129).encoding() == b"hashtable"
    limits.set_max_intset_entries = 0
    assert SetValue(limits, b"1", 2).encoding() == b"listpack"
    value = set_of([b"a"])
    value.expect(128)
    assert value.encoding() == b"listpack"
    value.expect(129)
    assert value.encoding() == b"hashtable"
    value.expect(1000)
    value = set_of([b"1"])
    value.expect(512)
    assert value.encoding() == b"intset"
    value.expect(513)
    assert value.encoding() == b"hashtable"
    assert value.members() == [b"1"]
    value._check()


def test_the_encoding_follows_the_configured_limits() -> None:
    limits = EncodingLimits()
    limits.set_max_listpack_value = 3
    assert set_of([b"999", b"a"], limits).encoding() == b"listpack"
    assert set_of([b"1000", b"a"], limits).encoding() == b"hashtable"
    assert set_of([b"a"], limits).encoding() == b"listpack"
    limits.set_max_listpack_entries = 0
    assert set_of([b"1"], limits).encoding() == b"intset"
    assert set_of([b"1", b"a"], limits).encoding() == b"hashtable"
    limits.set_max_listpack_entries = 1000
    limits.set_max_listpack_value = 1000
    assert set_of(numbers(1000, b"m"), limits).encoding() == b"listpack"
    assert set_of(numbers(1001, b"m"), limits).encoding() == b"hashtable"
    assert set_of([b"a" * 999], limits).encoding() == b"listpack"
    assert set_of([*numbers(200, b"m"), b"a" * 1001], limits).encoding() == b"hashtable"
    value = set_of([b"1"], limits)
    value.remove(b"1")
    value.add(b"x")
    assert value.encoding() == b"listpack"


@pytest.mark.medium_after_first
@pytest.mark.parametrize("seed", range(6))
def test_random_actions_on_a_set_agree_with_a_python_set(seed: int) -> None:
    random = Random(seed)
    value = SetValue(EncodingLimits())
    model: set[bytes] = set()
    universe = [b"%d" % random.getrandbits(random.choice([8, 20, 40])) for _ in range(random.choice([20, 300, 2000]))]
    if seed % 2:
        universe += [b"x" * random.randrange(1, 300) + b"%d" % number for number in range(50)]
    for step in range(4000):
        member = random.choice(universe)
        action = random.random()
        if action < 0.5:
            assert value.add(member) == (member not in model)
            model.add(member)
        elif action < 0.8:
            assert value.remove(member) == (member in model)
            model.discard(member)
        elif action < 0.9 and model:
            chosen = value.random_member(random)
            assert chosen in model
            assert value.remove(chosen)
            model.remove(chosen)
        else:
            assert value.contains(member) == (member in model)
        if step % 100 == 0:
            value._check()
            assert sorted(value.members()) == sorted(model)
            assert value.size() == len(model)
            value = value.copy()
    value._check()


@pytest.mark.medium
@settings(max_examples=examples(100))
@given(
    st.lists(
        st.tuples(st.booleans(), st.integers(-3, 3).map(lambda n: b"%d" % n) | st.integers().map(lambda n: b"%d" % n))
        | st.tuples(st.booleans(), st.binary(max_size=300))
    )
)
def test_any_sequence_of_actions_on_a_set_agrees_with_a_python_set(steps: list[tuple[bool, bytes]]) -> None:
    value = SetValue(EncodingLimits(), steps[0][1] if steps else b"")
    model: set[bytes] = set()
    for adds, member in steps:
        if adds:
            assert value.add(member) == (member not in model)
            model.add(member)
        else:
            assert value.remove(member) == (member in model)
            model.discard(member)
    value._check()
    assert sorted(value.members()) == sorted(model)


@pytest.mark.parametrize("members", SIZES)
def test_a_scan_returns_every_member(members: list[bytes]) -> None:
    value = set_of(members)
    assert sorted(scanned(value, 10)) == sorted(members)


@pytest.mark.parametrize("members", SIZES[:4])
def test_random_member_is_uniform(members: list[bytes]) -> None:
    value = set_of(members)
    count = len(members)
    random = Random(5)
    counts = dict.fromkeys(members, 0)
    for _ in range(50 * count):
        counts[value.random_member(random)] += 1
    assert sum((each - 50) ** 2 / 50 for each in counts.values()) < count + 6 * (2 * count) ** 0.5 + 6


@pytest.mark.parametrize("members", SIZES)
def test_random_members_returns_each_member_at_most_once(members: list[bytes]) -> None:
    value = set_of(members)
    count = len(members)
    random = Random(6)
    for wanted in (0, 1, count // 10, count // 2, count, count + 10):
        chosen = value.random_members(random, wanted)
        assert len(chosen) == len(set(chosen)) == min(wanted, count)
        assert set(chosen) <= set(members)
        repeated = value.random_members(random, wanted, False)
        assert len(repeated) == wanted
        assert set(repeated) <= set(members)


@pytest.mark.parametrize("members", SIZES)
def test_copies_are_independent(members: list[bytes]) -> None:
    value = set_of(members)
    other = value.copy()
    other._check()
    assert other.encoding() == value.encoding()
    other.remove(members[0])
    other.add(b"99999")
    assert sorted(value.members()) == sorted(members)
    assert not other.contains(members[0])


def test_memory_grows_with_the_content() -> None:
    sizes = [set_of(numbers(1, b"m")).memory(), set_of(numbers(10, b"m")).memory(), set_of(numbers(300, b"m")).memory()]
    assert sizes == sorted(sizes)
    least, most = (15, 45) if IS_FLAT else (60, 150)
    assert least * 3000 < set_of(numbers(3000, b"m")).memory() < most * 3000
    assert set_of(numbers(500)).memory() < 2000
    assert 1000 < set_of([b"m" * 1000]).memory() < 2000


SETS = st.lists(
    st.sets(st.integers(0, 30).map(lambda n: b"%d" % n), max_size=30)
    | st.sets(st.sampled_from([b"a", b"b", b"1", b"2", b"3"])),
    min_size=1,
    max_size=4,
)


@pytest.mark.medium
@settings(max_examples=examples(200))
@given(SETS, st.integers(0, 5))
def test_intersection_union_and_difference_agree_with_python(models: list[set[bytes]], limit: int) -> None:
    sets = [set_of(sorted(model)) for model in models]
    found = intersection(sets)
    assert len(found) == len(set(found))
    assert set(found) == set.intersection(*models)
    assert count_chosen(sets[0], sets[1:], True, limit + 1) == min(limit + 1, len(found))
    assert count_chosen(sets[0], sets[1:], False, limit + 1) == min(limit + 1, len(set.difference(*models)))
    found = union(sets)
    assert len(found) == len(set(found))
    assert set(found) == set.union(*models)
    found = difference(sets)
    assert len(found) == len(set(found))
    assert set(found) == models[0].difference(*models[1:])


def test_difference_of_large_and_small_sets() -> None:
    large = set_of(numbers(3000, b"m"))
    small = set_of(numbers(10, b"m"))
    assert sorted(difference([large, small, small, small])) == sorted(numbers(3000, b"m")[10:])
    assert difference([small, large]) == []
    assert difference([small, small]) == []


@pytest.mark.medium
@given(st.lists(st.tuples(st.sampled_from("aredph"), st.integers(0, 12), st.integers(0, 60))))
@settings(max_examples=examples(200))
def test_a_set_with_expiring_members_agrees_with_a_dict(steps: list[tuple[str, int, int]]) -> None:
    """The dict maps members to their expiry, -1 for none; hidden members count as missing."""
    value = ExpiringSet(EncodingLimits())
    model: dict[bytes, int] = {}
    now_ms = 0
    for action, number, time_ms in steps:
        member = b"%d" % number if number % 2 else b"m%d" % number
        if action == "a":
            assert value.add(member) == (member not in model)
            model.setdefault(member, -1)
        elif action == "r":
            assert value.remove(member) == (model.pop(member, None) is not None)
        elif action == "e" and member in model:
            value.set_expiry(member, now_ms + 1 + time_ms)
            model[member] = now_ms + 1 + time_ms
        elif action == "p" and member in model:
            assert value.persist(member) == (model[member] >= 0)
            model[member] = -1
        else:
            now_ms += time_ms
            due = {each for each, at_ms in model.items() if 0 <= at_ms < now_ms}
            if action == "d":
                assert set(value.delete_due(now_ms, 100)) >= due
            else:
                value.hide_due(now_ms)
            model = {each: at_ms for each, at_ms in model.items() if each not in due}
        assert sorted(value.members()) == sorted(model) and value.size() == len(model)
        assert all(value.contains(each) and value.expiry_of(each) == at_ms for each, at_ms in model.items())
        value._check()
    copy = value.copy()
    copy._check()
    assert copy.expiries() == value.expiries() and copy.stored_size() == value.stored_size()


def test_persist_member_returns_false_for_a_set_without_expiries() -> None:
    value = set_of([b"a"])
    assert not value.persist(b"a")
    assert value.contains(b"a")


def expiring_set(count: int, due: int) -> ExpiringSet:
    """Members m0, m1, ..., of which the first `due` ones are hidden."""
    value = ExpiringSet(EncodingLimits())
    for at, member in enumerate(numbers(count, b"m")):
        value.add(member)
        if at < due:
            value.set_expiry(member, 5)
    value.hide_due(5)
    value._check()
    return value


@pytest.mark.parametrize("count", [4, 1000])
def test_hidden_members_are_neither_scanned_nor_chosen(count: int) -> None:
    value = expiring_set(count, count - 2)
    shown = set(numbers(count, b"m")[-2:])
    assert set(scanned(value, 10)) == shown
    random = Random(1)
    assert {value.random_member(random) for _ in range(50)} == shown
    value.show_hidden()
    assert value.size() == count
    assert len({value.random_member(random) for _ in range(50)}) > 2


def test_adding_a_hidden_member_removes_its_expiry() -> None:
    value = expiring_set(3, 1)
    assert value.add(b"m0")
    assert not value.add(b"m0")
    assert value.contains(b"m0")
    assert value.expiry_of(b"m0") == -1
    assert value.size() == 3
    value._check()


def test_expiries_add_to_the_memory_of_a_set() -> None:
    assert expiring_set(3, 2).memory() > expiring_set(3, 1).memory() > expiring_set(3, 0).memory()


def test_a_filled_set_is_encoded_as_if_members_had_been_added_one_by_one() -> None:
    limits = EncodingLimits()
    for count in (3, 600):
        members = [b"%d" % number for number in range(count)]
        filled, added = SetValue(limits, members[0]), SetValue(limits, members[0])
        filled.fill(members)
        for member in members:
            added.add(member)
        assert filled.encoding() == added.encoding()
        assert sorted(filled.members()) == sorted(members)


def test_hidden_members_are_not_chosen() -> None:
    value = ExpiringSet(EncodingLimits())
    for member in (b"a", b"b", b"c"):
        value.add(member)
    value.set_expiry(b"a", 5)
    assert value.choose([b"a", b"b", b"x"], True) == [b"a", b"b"]
    value.hide_due(10)
    assert value.choose([b"a", b"b", b"x"], True) == [b"b"]
    assert value.choose([b"a", b"b", b"x"], False) == [b"a", b"x"]


def test_a_large_set_encodes_its_members_for_a_reply() -> None:
    members = numbers(300, b"m")
    pieces = set_of(members).replies()
    assert pieces is not None and sorted(b"".join(pieces).split()[1::2]) == sorted(members)


def test_a_set_with_expiries_has_no_flat_form_that_would_lose_them() -> None:
    plain, expiring = set_of([b"a", b"b"]), ExpiringSet(EncodingLimits())
    assert plain.flat() is not None
    expiring.take_from(plain)
    expiring.set_expiry(b"a", 1000)
    assert expiring.flat() is None


@pytest.mark.parametrize("limit", [1, 7, 100, 101])
def test_an_intersection_of_large_sets_stops_at_its_limit(limit: int) -> None:
    members = numbers(1700, b"m")
    others = [set_of(members[:1000]), set_of(members[800:])]
    assert count_chosen(set_of(members[:900]), others, True, limit) == min(limit, 100)
