"""Packs of hashes and sets, and intsets: the functions in C, which are compiled here, equal those in Python."""

from random import Random

import pytest

from budget import examples
from compiler.fixtures import build_native_fixture
from miniredis.datatypes import intsets, item_packs
from miniredis.datatypes.flat_forms import CONVERTED, HASH_LISTPACK, SET_LISTPACK
from miniredis.datatypes.item_packs import EXPIRING, EXPIRING_CONVERTED, elements_of, entry_width, pack_of
from miniredis.formats.compact import intset
from miniredis.formats.compact.listpack import encode

NUMBERS = [
    b"%d" % (sign * (1 << bits) + step) for bits in (0, 7, 12, 15, 23, 31) for sign in (1, -1) for step in (0, -1)
]
NUMBERS += [b"9223372036854775807", b"-9223372036854775808"]
TEXTS = [b"", b"a", b"\x81a\x02", b"007", b"-0", b"9223372036854775808", b"f:1", b"g:1", b"x" * 63, b"x" * 64]
TEXTS += [b"y" * 126, b"z" * 4096]
packs = build_native_fixture("item_packs")
integers = build_native_fixture("intsets")


def twins(native, module):
    def call(name, *arguments):
        result = getattr(native, name)(*arguments)
        twin = getattr(module, name + "_in_python")(*arguments)
        assert result == twin, name
        assert (result is arguments[0]) == (twin is arguments[0]), name
        return result

    return call


@pytest.mark.parametrize("form", [SET_LISTPACK, HASH_LISTPACK, HASH_LISTPACK + CONVERTED, EXPIRING, EXPIRING_CONVERTED])
def test_edits_of_a_pack_agree_with_a_dict(packs, form):
    random, call, pack, model = Random(form), twins(packs, item_packs), pack_of(form, []), {}
    width = entry_width(pack)
    for _ in range(examples(400)):
        name, value = random.choices(NUMBERS + TEXTS, k=2)
        if random.random() < 0.3:
            pack = call("items_delete", pack, name)
            model.pop(name, None)
        elif width == 3 and random.random() < 0.5:
            at_ms = random.choice([-1, 0, 5000, 1 << 41, (1 << 63) - 1])
            pack = call("items_set_expiry", pack, name, at_ms)
            model.get(name, [0] * 3)[2] = b"%d" % at_ms
        else:
            pack = call("items_put", pack, name, value)
            model.setdefault(name, [name, value, b"-1"])[1] = value
        assert pack == bytes([form]) + encode([each for entry in model.values() for each in entry[:width]])
        assert call("items_has", pack, value) == (value in model)
        assert call("items_choose", pack, [name, value], False) == [each for each in (name, value) if each not in model]
        if width > 1:
            assert call("items_get", pack, value) == model.get(value, [None] * 2)[1]
        if width == 2:
            assert entry_width(call("items_widen", pack, EXPIRING)) == 3
        if width > 2:
            assert call("items_expiry", pack, value) == int(model.get(value, [-1] * 3)[2])
            assert call("items_earliest", pack) == min({int(each[2]) for each in model.values()} - {-1}, default=-1)


@pytest.mark.parametrize("stored", [encode, list])
def test_only_whole_entries_with_different_names_are_adopted(packs, stored):
    many = [b"%d" % number for number in range(2000)]
    for elements in (NUMBERS + TEXTS, many, [b"a", b"a"]):
        assert packs.items_adopt(HASH_LISTPACK, stored(elements), 1000, 4096) == pack_of(HASH_LISTPACK, elements)
    for elements in ([], [b"a"], [b"a", b"1", b"a", b"2"], [*many, b"1998", b""]):
        assert packs.items_adopt(HASH_LISTPACK, stored(elements), 1000, 4096) is None
    assert packs.items_adopt(SET_LISTPACK, stored([b"a", b"a"]), 9, 9) is None
    assert item_packs.items_adopt_in_python(SET_LISTPACK, stored([b"a"]), 9, 9) is None


@pytest.mark.parametrize(
    ("members", "most", "longest", "added"),
    [
        ([b"a", b"1000"], 2, 4, 0),
        ([b"a", b"1000"], 1, 4, CONVERTED),
        ([b"a", b"1000"], 2, 3, CONVERTED),
        ([b"a" * 64], 2, 64, 0),
        ([b"a" * 65], 2, 64, CONVERTED),
    ],
)
def test_an_adopted_pack_is_converted_above_the_thresholds(packs, members, most, longest, added):
    pack = packs.items_adopt(SET_LISTPACK, encode(members), most, longest)
    assert (pack[0], elements_of(pack)) == (SET_LISTPACK + added, members)


def test_damaged_packs_and_wrong_arguments_are_refused(packs, integers):
    whole = pack_of(EXPIRING, [b"a", b"long value", b"5"])
    assert packs.items_adopt(HASH_LISTPACK, whole[1:-2] + b"\xff", 9, 9) is None
    for name, arguments in [("get", [b"b"]), ("earliest", []), ("choose", [[], True]), ("delete", [b"a"])]:
        with pytest.raises(ValueError, match="damaged"):
            getattr(packs, "items_" + name)(whole[:14], *arguments)
    for function, arguments in [
        (packs.items_put, (whole, b"a", "text")),
        (packs.items_choose, (whole, ["text"], True)),
        (packs.items_adopt, (HASH_LISTPACK, "text", 1, 1)),
        (integers.intset_has, (whole, b"1")),
        (integers.intset_add, (intsets.EMPTY_INTSET, 1)),
    ]:
        with pytest.raises(TypeError):
            function(*arguments)
    with pytest.raises(IndexError):
        integers.intset_get(intsets.EMPTY_INTSET, 0)


@pytest.mark.parametrize("choices", [8, 20, 99])
def test_edits_of_an_intset_agree_with_a_set(integers, choices):
    random, call, flat, model = Random(choices), twins(integers, intsets), intsets.EMPTY_INTSET, set()
    other = b"\x0b" + intset.encode(sorted(map(int, NUMBERS[::3])))
    for _ in range(examples(200)):
        member = random.choice(NUMBERS[:choices])
        assert call("intset_has", flat, member) == (member in model)
        is_added = random.random() < 0.6
        flat = call("intset_add" if is_added else "intset_remove", flat, member)
        model = model | {member} if is_added else model - {member}
        members = sorted(model, key=int)
        assert intset.decode(flat[1:]) == [int(each) for each in members]
        assert [call("intset_get", flat, index) for index in range(intsets.intset_count(flat))] == members
        assert set(call("intset_compare", flat, other, True)) == model & set(NUMBERS[::3])
        assert set(call("intset_compare", flat, other, False)) == model - set(NUMBERS[::3])
        assert call("intset_reply", flat).split(b"\r\n")[1::2] == members
        assert integers.intset_adopt(flat[1:]) == (flat if model else None)
    for text in TEXTS:
        assert call("intset_add", flat, text) is None
        assert not call("intset_has", flat, text)
        assert call("intset_remove", flat, text) is flat


def test_only_valid_intsets_are_adopted(integers):
    valid = intset.encode([1, 2])
    for stored in (b"", valid[:-1], valid + b"ab", b"\x01" + valid[1:], intset.encode([2, 1]), intset.encode([1, 1])):
        assert integers.intset_adopt(stored) is None
    assert intsets.intset_adopt_in_python(valid) is None
