"""Packs of sorted sets in C, which is compiled here, compared with Python."""

import contextlib
import math
import struct
from random import Random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from budget import examples
from compiler.fixtures import build_native_fixture
from miniredis.datatypes.sorted_sets import score_packs
from miniredis.datatypes.sorted_sets.score_packs import NO_SCORES, scores_count
from miniredis.datatypes.sorted_sets.score_pairs import BOTH, MEMBERS, SCORES
from miniredis.formats.compact.listpack import ListpackReader, encode
from miniredis.resp.numbers import format_double

MEMBER_CHOICES = [b"", b"007", b"-0", *(b"x" * size for size in (63, 64, 125, 126, 255))]
MEMBER_CHOICES += [b"%d" % (sign << bits) for bits in (0, 7, 12, 15, 23, 31, 63) for sign in (1, -1)]
MEMBER_CHOICES += [b"m%d" % number for number in range(30)]
SCORE_CHOICES = [
    0.0,
    -0.0,
    1.0,
    -1.0,
    0.1,
    -2.5,
    1700000000.123456,
    1e300,
    5e-324,
    2.0**62,
    2.0**63,
    math.inf,
    -math.inf,
]
native = build_native_fixture("score_packs")


def calls(random, count):
    member, score, flag = random.choice(MEMBER_CHOICES), random.choice(SCORE_CHOICES), random.random() < 0.5
    start, stop = sorted(random.randint(0, count) for _ in range(2))
    return [
        ("scores_get", member),
        ("scores_rank", member),
        ("scores_count_below", score, flag),
        ("scores_count_before", member, flag),
        ("scores_read", start, stop, random.choice([MEMBERS, SCORES, BOTH])),
        ("scores_reply", start, stop, flag, random.random() < 0.5, random.choice([2, 3])),
        ("scores_remove", member),
        ("scores_delete", start, stop),
        ("scores_put", member, score),
    ]


@pytest.mark.parametrize("seed", range(3))
def test_all_functions_agree_with_python(native, seed):
    random, pack = Random(seed), NO_SCORES
    for _ in range(examples(150)):
        for name, *arguments in calls(random, scores_count(pack)):
            found, expected = (
                getattr(native, name)(pack, *arguments),
                getattr(score_packs, f"{name}_in_python")(pack, *arguments),
            )
            assert (found, found is pack) == (expected, expected is pack), (name, arguments)
        pack = found
        assert native.scores_adopt(pack[1:], 256, 255) == pack


@settings(max_examples=examples(500))
@given(
    st.floats(allow_nan=False)
    | st.builds(lambda digits, power: float(f"{digits}e{power}"), st.integers(-(10**17), 10**17), st.integers(-25, 9))
    | st.integers(0, 0x7FF0 << 48).map(lambda bits: struct.unpack("d", struct.pack("Q", bits))[0])
)
def test_any_score_is_stored_as_its_reply_and_read_exactly(native, score):
    pack = native.scores_put(NO_SCORES, b"m", score)
    assert pack[1:] == encode([b"m", format_double(score + 0.0)])
    assert native.scores_get(pack, b"m") == score
    assert native.scores_adopt(pack[1:], 1, 1) == pack


@pytest.mark.parametrize(
    "texts",
    [
        "", "a", "a 1 b", "a 2 b 1", "b 1 a 1", "a 1 b 2 a 3", "a nan", "a x", "a -0", "a 1.0", "a 1.1000000000000001",
        "a 9007199254740993", "a 1..5", "a " + "1" * 70, "a 1 b 2 c 3 d 4", "long 1",
    ],
)  # fmt: skip
def test_an_invalid_or_unusual_listpack_is_left_to_the_codec(native, texts):
    assert native.scores_adopt(encode(texts.encode().split()), 3, 3) is None


def test_a_damaged_pack_is_adopted_only_if_valid_and_never_read_beyond_its_end(native):
    random, whole = Random(1), NO_SCORES
    for member in MEMBER_CHOICES[:30]:
        whole = native.scores_put(whole, member, random.choice(SCORE_CHOICES))
    for _ in range(examples(1500)):
        damaged = bytearray(whole)
        damaged[random.randrange(len(damaged))] = random.randrange(256)
        pack = bytes(damaged)
        if (adopted := native.scores_adopt(pack[1:], 256, 255)) is not None:
            texts, again = ListpackReader(pack[1:]).read_all(), NO_SCORES
            for member, score in zip(texts[::2], texts[1::2], strict=True):
                again = native.scores_put(again, member, float(score))
            assert again == adopted
        for name, *arguments in calls(random, 30):
            with contextlib.suppress(ValueError, IndexError, OverflowError):
                getattr(native, name)(pack, *arguments)


def test_wrong_arguments_are_refused(native):
    full = NO_SCORES
    for number in range(256):
        full = native.scores_put(full, b"%d" % number, 1.0)
    for error, name, *arguments in [
        (OverflowError, "scores_put", full, b"new", 1.0),
        (OverflowError, "scores_put", NO_SCORES, bytes(256), 1.0),
        (TypeError, "scores_put", NO_SCORES, b"a", math.nan),
        (TypeError, "scores_get", NO_SCORES, "a"),
        (TypeError, "scores_get", NO_SCORES),
        (ValueError, "scores_get", b"", b"a"),
        (ValueError, "scores_read", full, 0, 1, 0),
        (IndexError, "scores_delete", full, 2, 1),
        (IndexError, "scores_reply", full, 0, 257, True, True, 2),
    ]:
        with pytest.raises(error):
            getattr(native, name)(*arguments)
