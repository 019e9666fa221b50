"""Small hashes with the same field names store the names once."""

from __future__ import annotations

from random import Random

import pytest

from miniredis.datatypes.hashes import HashValue
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.shared_names import MOST, SharedNames

LIMITS = EncodingLimits()


def hash_of(names: list[bytes]) -> HashValue:
    value = HashValue(LIMITS)
    for name in names:
        value.set(name, b"value of " + name)
    return value


def test_names_are_shared_from_the_second_hash_on() -> None:
    names = SharedNames()
    assert names.find(b"\x01a\x01b") is None
    kept = names.find(b"\x01a\x01b")
    assert kept == b"\x01a\x01b"
    assert names.find(bytes(bytearray(b"\x01a\x01b"))) is kept


def test_a_full_table_of_shared_names_is_cleared() -> None:
    names = SharedNames()
    texts = [b"%d" % number for number in range(MOST + 1)]
    for text in texts:
        assert names.find(text) is None
        assert names.find(text) is text
    assert names.find(texts[MOST]) is texts[MOST]
    assert names.find(texts[0]) is None
    assert names.find(texts[0]) is texts[0]


def test_hashes_with_shared_names_use_less_memory() -> None:
    fields = [b"a long name of field number %d" % number for number in range(7)]
    first = hash_of(fields)
    for _ in range(10):
        value = hash_of(fields)
    assert value.memory() < first.memory() - 100
    assert value.items() == first.items()


def test_deleting_a_missing_field_keeps_the_names_shared() -> None:
    fields = [b"another long name of field number %d" % number for number in range(7)]
    for _ in range(10):
        value = hash_of(fields)
    before = value.memory()
    assert not value.delete(b"missing")
    assert value.memory() == before
    assert value.delete(fields[0])
    assert value.fields() == fields[1:]


@pytest.mark.parametrize("seed", range(30))
def test_random_actions_on_hashes_with_shared_names_agree_with_a_dict(seed: int) -> None:
    chance = Random(seed)
    fields = [b"field:%d" % number for number in range(12)] + [b"", b"x" * 100, b"y" * 300]
    for _ in range(8):
        value = HashValue(LIMITS)
        expected: dict[bytes, bytes] = {}
        for name in fields[: chance.choice([3, 4, 6, 12])]:
            value.set(name, b"text")
            expected[name] = b"text"
        for _ in range(chance.choice([0, 3, 20])):
            name = chance.choice(fields)
            if chance.random() < 0.3:
                assert value.delete(name) == (expected.pop(name, None) is not None)
            else:
                text = b"t" * chance.choice([0, 5, 70, 255, 256] if chance.random() < 0.1 else [0, 5, 70])
                assert value.set(name, text) == (name not in expected)
                expected[name] = text
            value._check()
        twin = value.copy()
        items = twin.items()
        assert dict(zip(items[::2], items[1::2], strict=True)) == expected
        assert sorted(value.fields()) == sorted(expected) == sorted(value.scan(0, 100)[1])
        assert all(value.get(name) == expected.get(name) for name in fields)
        assert all(value.contains(name) == (name in expected) for name in fields)
        if expected:
            assert value.random_field(chance) in expected


def test_a_large_hash_no_longer_shares_its_names() -> None:
    fields = [b"%02d" % number for number in range(30)]
    for _ in range(60):
        value = hash_of(fields[:20])
    for name in fields[:20]:
        value.set(name, b"v" * 250)
    value._check()
    assert value.size() == 20
    assert value.get(b"07") == b"v" * 250
    for number in range(200):
        value.set(b"another %d" % number, b"text")
    value._check()
    assert value.size() == 220


def test_a_hash_with_shared_names_is_converted_above_its_limit() -> None:
    limits = EncodingLimits()
    limits.hash_max_listpack_entries = 4
    for _ in range(3):
        value = HashValue(limits)
        for number in range(6):
            value.set(b"limited:%d" % number, b"x")
    assert value.encoding() == b"hashtable"
    assert value.size() == 6
