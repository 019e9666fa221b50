"""`KeyPrefixes` answers as `bytes.startswith` does for a tuple of the same prefixes."""

from itertools import product
from random import Random

import pytest

from budget import nightly_except
from miniredis.keyspace.key_prefixes import KeyPrefixes

WORDS = [bytes(word) for length in range(5) for word in product(b"\x00a\xff", repeat=length)]


@pytest.mark.parametrize("seed", nightly_except(range(20), *range(6)))
def test_keys_are_covered_while_one_of_their_prefixes_is_in_the_set(seed: int) -> None:
    random = Random(seed)
    prefixes, added = KeyPrefixes(), []
    for step in range(120):
        if added and random.random() < (0.3 if step < 60 else 0.8):
            prefixes.remove(added.pop(random.randrange(len(added))))
        else:
            added.append(random.choice(WORDS)[: random.randint(seed % 4, 4)])
            prefixes.add(added[-1])
        assert [key for key in WORDS if prefixes.covers(key)] == [key for key in WORDS if key.startswith(tuple(added))]
        for key in random.sample(WORDS, 10):
            assert prefixes.matching(key) == sorted({prefix for prefix in added if key.startswith(prefix)})
        initials = set(range(256)) if b"" in added else {prefix[0] for prefix in added}
        assert {byte for byte in range(256) if prefixes.initials[byte]} == initials


def test_a_fork_can_have_a_child_for_every_byte() -> None:
    prefixes = KeyPrefixes()
    for byte in range(256):
        prefixes.add(b"k%c:" % byte)
    assert all(prefixes.covers(b"k%c:1" % byte) and not prefixes.covers(b"k%c-1" % byte) for byte in range(256))


@pytest.mark.parametrize("missing", [b"", b"a", b"ab", b"abc", b"ab11", b"xb1"])
def test_a_prefix_that_was_not_added_cannot_be_removed(missing: bytes) -> None:
    prefixes = KeyPrefixes()
    prefixes.add(b"ab1")
    prefixes.add(b"ab2")
    with pytest.raises(KeyError):
        prefixes.remove(missing)
    assert prefixes.covers(b"ab1") and prefixes.covers(b"ab2")
