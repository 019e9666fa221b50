from random import Random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from budget import examples
from datatypes.scanning import scanned
from miniredis.datatypes.flat_forms import FLAT_LIMIT
from miniredis.datatypes.hashes import HashValue
from miniredis.datatypes.item_packs import ITEM_LIMIT
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.records import IS_FLAT


def hash_of(count: int, limits: EncodingLimits | None = None) -> HashValue:
    value = HashValue(limits or EncodingLimits())
    for number in range(count):
        value.set(b"field:%d" % number, b"value:%d" % number)
    return value


def as_dict(value: HashValue) -> dict[bytes, bytes]:
    items = value.items()
    return dict(zip(items[::2], items[1::2], strict=True))


def test_type_name_and_size_of_a_hash() -> None:
    value = hash_of(3)
    assert value.type_name() == b"hash"
    assert value.size() == value.stored_size() == 3


@pytest.mark.parametrize("count", [3, 128, 129, 5000])
def test_fields_are_set_replaced_and_deleted(count: int) -> None:
    value = hash_of(count)
    value._check()
    assert value.get(b"field:1") == b"value:1"
    assert value.get(b"field:x") is None
    assert value.contains(b"field:2")
    assert not value.contains(b"value:2")
    assert not value.set(b"field:1", b"new")
    assert value.set(b"another", b"")
    assert value.get(b"field:1") == b"new"
    assert value.get(b"another") == b""
    assert value.delete(b"field:2")
    assert not value.delete(b"field:2")
    assert value.size() == count
    assert sorted(value.fields()) == sorted(as_dict(value))
    assert dict(zip(value.fields(), value.values(), strict=True)) == as_dict(value)
    value._check()


def test_the_encoding_changes_at_the_entry_limit_and_does_not_change_back() -> None:
    limits = EncodingLimits()
    assert hash_of(512, limits).encoding() == b"listpack"
    assert hash_of(513, limits).encoding() == b"hashtable"
    limits.hash_max_listpack_entries = 128
    value = hash_of(128, limits)
    assert value.encoding() == b"listpack"
    value.set(b"field:0", b"x")
    assert value.encoding() == b"listpack"
    value.set(b"one more", b"x")
    assert value.encoding() == b"hashtable"
    value.delete(b"one more")
    assert value.encoding() == b"hashtable"
    limits.hash_max_listpack_entries = 3
    assert hash_of(4, limits).encoding() == b"hashtable"
    limits.hash_max_listpack_entries = 1000
    assert hash_of(1000, limits).encoding() == b"listpack"
    assert hash_of(1001, limits).encoding() == b"hashtable"


def test_the_encoding_changes_at_the_length_limit_of_fields_and_values() -> None:
    limits = EncodingLimits()
    for field, value in ((b"f" * 65, b"v"), (b"f", b"v" * 65)):
        fields = HashValue(limits)
        fields.set(b"f" * 64, b"v" * 64)
        assert fields.encoding() == b"listpack"
        fields.set(field, value)
        assert fields.encoding() == b"hashtable"
    limits.hash_max_listpack_value = 10000
    fields = HashValue(limits)
    fields.set(b"f", b"v" * 9000)
    fields._check()
    assert fields.encoding() == b"listpack"
    assert fields.get(b"f") == b"v" * 9000


def test_a_hash_with_many_replaced_values_stays_correct() -> None:
    value = HashValue(EncodingLimits())
    for number in range(100):
        value.set(b"%d" % number, b"")
    for number in range(100):
        value.set(b"%d" % number, b"x" * 200)
        value._check()
    assert as_dict(value) == {b"%d" % number: b"x" * 200 for number in range(100)}


@pytest.mark.medium_after_first
@pytest.mark.parametrize("seed", range(6))
def test_random_actions_on_a_hash_agree_with_a_dict(seed: int) -> None:
    random = Random(seed)
    value = HashValue(EncodingLimits())
    model: dict[bytes, bytes] = {}
    expiries: dict[bytes, int] = {}
    universe = [b"%d" % number for number in range(random.choice([10, 200, 2000]))]
    longest = random.choice([5, 100, 300])
    now = 0
    for step in range(4000):
        field = random.choice(universe)
        action = random.random()
        if action < 0.4:
            text = b"v" * random.randrange(longest)
            assert value.set(field, text) == (field not in model)
            model[field] = text
            expiries.pop(field, None)
        elif action < 0.5:
            assert value.replace(field, b"kept") == (field not in model)
            model[field] = b"kept"
        elif action < 0.7:
            assert value.delete(field) == (model.pop(field, None) is not None)
            expiries.pop(field, None)
        elif action < 0.8 and field in model:
            at_ms = now + random.randrange(50)
            value.set_expiry(field, at_ms)
            expiries[field] = at_ms
        elif action < 0.85:
            assert value.persist(field) == (expiries.pop(field, None) is not None)
        elif action < 0.95:
            now += 1
            due = value.delete_due(now, 1000)
            assert sorted(due) == sorted(each for each, at_ms in expiries.items() if at_ms <= now)
            for each in due:
                del model[each], expiries[each]
        else:
            assert value.get(field) == model.get(field)
            assert value.expiry_of(field) == expiries.get(field, -1)
            assert value.next_expiry_ms() == min(expiries.values(), default=-1)
        if step % 100 == 0:
            value._check()
            assert as_dict(value) == model
            assert value.expiries() == expiries
            assert value.size() == len(model)
            if model:
                assert value.random_field(random) in model
            value = value.copy()
    value._check()


@pytest.mark.medium
@settings(max_examples=examples(100))
@given(st.lists(st.tuples(st.sampled_from(["set", "delete"]), st.binary(max_size=2), st.binary(max_size=300))))
def test_any_sequence_of_actions_on_a_hash_agrees_with_a_dict(steps: list[tuple[str, bytes, bytes]]) -> None:
    value = HashValue(EncodingLimits())
    model: dict[bytes, bytes] = {}
    for action, field, text in steps:
        if action == "set":
            assert value.set(field, text) == (field not in model)
            model[field] = text
        else:
            assert value.delete(field) == (field in model)
            model.pop(field, None)
    value._check()
    assert as_dict(value) == model


@pytest.mark.parametrize("count", [0, 5, 100, 1000])
def test_a_scan_returns_every_field(count: int) -> None:
    value = hash_of(count)
    assert sorted(scanned(value, 10)) == sorted(value.fields())


@pytest.mark.medium_after_first
@pytest.mark.parametrize("count", [1, 30, 500])
def test_random_fields_are_uniform_and_without_repetition(count: int) -> None:
    value = hash_of(count)
    random = Random(5)
    counts = dict.fromkeys(value.fields(), 0)
    for _ in range(50 * count):
        counts[value.random_field(random)] += 1
    assert sum((each - 50) ** 2 / 50 for each in counts.values()) < count + 6 * (2 * count) ** 0.5 + 6
    for wanted in (0, 1, count // 10, count // 2, count, count + 10):
        chosen = value.random_fields(random, wanted)
        assert len(chosen) == len(set(chosen)) == min(wanted, count)
        assert set(chosen) <= set(counts)
        pairs = value.random_fields(random, wanted, True, True)
        assert pairs[1::2] == [value.get(field) for field in pairs[::2]]
        assert len(pairs) == 2 * len(chosen)


@pytest.mark.parametrize("count", [1, 30, 500])
def test_random_fields_with_repetition_are_as_many_as_wanted(count: int) -> None:
    value = hash_of(count)
    for wanted in (0, 1, 3 * count):
        chosen = value.random_fields(Random(wanted), wanted, False)
        assert len(chosen) == wanted
        assert set(chosen) <= set(value.fields())
        pairs = value.random_fields(Random(wanted), wanted, False, True)
        assert len(pairs) == 2 * wanted
        assert pairs[1::2] == [value.get(field) for field in pairs[::2]]


def test_copies_are_independent() -> None:
    for count in (3, 300):
        value = hash_of(count)
        value.set_expiry(b"field:1", 1000)
        other = value.copy()
        other.set(b"field:0", b"changed")
        other.delete(b"field:1")
        assert value.get(b"field:0") == b"value:0"
        assert value.expiry_of(b"field:1") == 1000
        assert other.expiry_of(b"field:1") == -1
        assert hash_of(count).copy().encoding() == hash_of(count).encoding()


def test_memory_grows_with_the_content() -> None:
    empty = HashValue(EncodingLimits()).memory()
    small = hash_of(10).memory()
    large = hash_of(10000)
    long = HashValue(EncodingLimits())
    long.set(b"f", b"v" * 1000)
    assert 1000 < long.memory() < 2000
    assert empty < small < hash_of(200).memory() < large.memory()
    assert (30 if IS_FLAT else 100) * 10000 < large.memory() < (50 if IS_FLAT else 200) * 10000
    before = large.memory()
    large.set_expiry(b"field:1", 1)
    assert large.memory() > before


def test_a_small_hash_with_a_field_expiry_is_a_listpackex() -> None:
    value = hash_of(2)
    assert not value.has_expiries()
    assert value.next_expiry_ms() == -1
    assert value.expiries() == {}
    assert value.delete_due(1 << 62, 10) == []
    value.hide_due(1 << 62)
    value.show_hidden()
    assert not value.persist(b"field:0")
    value.set_expiry(b"field:0", 77)
    assert value.has_expiries()
    assert value.encoding() == b"listpackex"
    assert value.expiry_of(b"field:0") == 77
    assert value.expiry_of(b"field:1") == -1
    assert value.persist(b"field:0")
    assert not value.has_expiries()
    assert value.encoding() == b"listpackex"


def test_set_removes_the_expiry_of_a_field_and_replace_keeps_it() -> None:
    value = hash_of(2)
    value.set_expiry(b"field:0", 77)
    value.set_expiry(b"field:1", 78)
    value.replace(b"field:0", b"x")
    value.set(b"field:1", b"x")
    assert value.expiry_of(b"field:0") == 77
    assert value.expiry_of(b"field:1") == -1


@pytest.mark.parametrize("count", [10, 300])
def test_delete_due_deletes_the_earliest_fields_up_to_its_limit(count: int) -> None:
    value = hash_of(count)
    for number in range(8):
        value.set_expiry(b"field:%d" % number, 100 - number)
    value.set_expiry(b"field:3", 500)
    assert value.next_expiry_ms() == 93
    value.hide_due(1)
    value.show_hidden()
    assert value.delete_due(92, 10) == []
    assert value.delete_due(95, 10) == [b"field:7", b"field:6", b"field:5"]
    assert value.delete_due(1000, 2) == [b"field:4", b"field:2"]
    assert value.delete_due(1000, 10) == [b"field:1", b"field:0", b"field:3"]
    assert not value.has_expiries()
    assert value.size() == count - 8
    value._check()


@pytest.mark.parametrize("count", [10, 300])
def test_hidden_fields_are_stored_but_not_returned(count: int) -> None:
    value = hash_of(count)
    hidden = [b"field:%d" % number for number in range(count - 2)]
    for field in hidden:
        value.set_expiry(field, 100)
    value.set_expiry(b"field:%d" % (count - 1), 200)
    value.hide_due(99)
    assert value.size() == count
    value.hide_due(100)
    value._check()
    left = [b"field:%d" % (count - 2), b"field:%d" % (count - 1)]
    assert value.size() == 2
    assert value.stored_size() == count
    assert value.next_expiry_ms() == 200
    assert value.get(b"field:0") is None
    assert not value.contains(b"field:0")
    assert value.contains(left[0])
    assert sorted(value.fields()) == sorted(as_dict(value)) == sorted(left)
    assert len(value.values()) == 2
    random = Random(1)
    assert {value.random_field(random) for _ in range(100)} == set(left)
    assert sorted(value.random_fields(random, 5)) == sorted(left)
    assert sorted(scanned(value, 100)) == sorted(left)
    assert not value.delete(b"field:0")
    assert value.stored_size() == count - 1
    assert value.set(b"field:1", b"back")
    assert value.get(b"field:1") == b"back"
    assert value.replace(b"field:4", b"back")
    assert value.expiry_of(b"field:4") == -1
    value.set_expiry(b"field:2", 300)
    assert value.contains(b"field:2")
    other = value.copy()
    assert not other.contains(b"field:3")
    value.show_hidden()
    value._check()
    assert value.get(b"field:3") == b"value:3"
    assert value.stored_size() == value.size() == count - 1
    assert sorted(value.delete_due(100, 1000)) == sorted([b"field:3", *hidden[5:]])
    value._check()


def test_random_field_never_returns_a_hidden_field() -> None:
    value = hash_of(10)
    value.set_expiry(b"field:3", 1)
    value.hide_due(1)
    random = Random(1)
    assert {value.random_field(random) for _ in range(500)} == {b"field:%d" % n for n in range(10) if n != 3}


@pytest.mark.parametrize("count", [5, 1000])
def test_renewing_expiries_takes_no_more_memory(count: int) -> None:
    value = hash_of(count)
    sizes = []
    for turn in range(6):
        for field in value.fields():
            value.set_expiry(field, (1 << 41) + turn)
        sizes.append(value.memory())
    assert max(sizes) <= 2 * sizes[0]
    assert value.next_expiry_ms() == (1 << 41) + 5
    assert len(value.delete_due(1 << 42, count)) == count


def test_the_flat_form_has_the_encoding_and_the_expiries() -> None:
    value = hash_of(3)
    changes = [lambda: value.set_expiry(b"field:1", 7), lambda: value.set(b"long", b"x" * 99), value.show_hidden]
    for change in changes:
        change()
        flat = value.flat()
        assert flat is not None
        opened = HashValue(EncodingLimits(), flat)
        assert (opened.items(), opened.encoding()) == (value.items(), value.encoding())
        assert opened.expiries() == {b"field:1": 7}
        assert opened.flat() is flat
        if value.encoding() == b"hashtable":
            value.hide_due(7)
            assert value.flat() is None


@pytest.mark.parametrize("now_ms", [0, 7])
def test_expiries_and_hidden_fields_move_to_the_table(now_ms: int) -> None:
    value = hash_of(3)
    value.set_expiry(b"field:1", 7)
    value.set_expiry(b"field:2", 8)
    value.hide_due(now_ms)
    value.set(b"long", b"x" * (ITEM_LIMIT + 1))
    value._check()
    assert value.large_table() is not None
    assert value.contains(b"field:1") == (now_ms < 7)
    value.show_hidden()
    assert value.copy().delete_due(8, 9) == [b"field:1", b"field:2"]
    assert value.expiries() == {b"field:1": 7, b"field:2": 8}


def test_a_small_hash_lends_a_part_of_its_pack_and_is_no_longer_stored_flat() -> None:
    value = hash_of(3)
    pack = value.flat()
    lent = value.lend(b"value:1")
    assert isinstance(lent, memoryview) and lent.obj is pack and lent == b"value:1"
    assert value.flat() is None


def test_a_large_hash_lends_a_view_only_of_a_long_value() -> None:
    value, short, long = hash_of(600), b"s" * FLAT_LIMIT, b"l" * (FLAT_LIMIT + 1)
    value.set(b"short", short)
    value.set(b"long", long)
    assert value.lend(short) is short
    lent = value.lend(long)
    assert isinstance(lent, memoryview) and lent.obj is value.get(b"long") and lent == long


@pytest.mark.parametrize("expires", [False, True])
def test_a_hash_keeps_the_order_of_its_fields_while_it_is_called_a_listpack(expires: bool) -> None:
    limits = EncodingLimits()
    limits.hash_max_listpack_value = 100_000
    value, fields = HashValue(limits), [b"%d" % number for number in range(20)]
    for field in fields:
        value.set(field, b"x" * (ITEM_LIMIT + 1))
        if expires:
            value.set_expiry(field, 7)
    assert value.encoding().startswith(b"listpack") and value.fields() == fields
    value.set(b"0", b"x" * 100_001)
    assert value.large_table() is not None and sorted(value.fields()) == sorted(fields)
