"""Terms with a prefix, a suffix or an infix, terms that match a pattern, and similar terms."""

from functools import cache
from random import Random

import pytest

from miniredis.modules.search.index.fuzzy import alike
from miniredis.modules.search.index.term_dictionary import MOST, TermDictionary, containing, fitting, is_alike
from work import assert_lines_at_most


def filled(*words: bytes) -> TermDictionary:
    vocabulary = TermDictionary()
    for word in words:
        vocabulary.add(word)
    return vocabulary


def test_terms_are_found_in_order() -> None:
    vocabulary = filled(*b"castle cast +cast cat".split())
    assert vocabulary.beginning(b"cas", 10) == [b"cast", b"castle"]
    vocabulary.add(b"casa")
    assert vocabulary.beginning(b"cas", 10) == [b"casa", b"cast", b"castle"]
    assert vocabulary.beginning(b"cas", 2) == [b"casa", b"cast"]
    terms = vocabulary.terms()
    assert containing(terms, b"as", False, 10, False) == [b"casa", b"cast", b"castle"]
    assert containing(terms, b"t", True, 10, False) == [b"cast", b"cat"]
    assert fitting(terms, b"ca?", 10) == [b"cat"]
    assert fitting(terms, b"c*t*", 10) == [b"cast", b"castle", b"cat"]
    assert alike(vocabulary, b"cost", 1, 10) == [b"cast"]


def test_terms_are_found_while_many_are_added_and_removed() -> None:
    random = Random(3)
    vocabulary = TermDictionary()
    known: set[bytes] = set()
    for step in range(6 * MOST):
        word = b"%d" % random.randrange(8 * MOST)
        if step % 3 == 2:
            vocabulary.remove(word)
            known.discard(word)
        else:
            vocabulary.add(word)
            known.add(word)
    assert vocabulary.terms() == sorted(known)
    assert vocabulary.beginning(b"1", 5000) == sorted(word for word in known if word.startswith(b"1"))
    pieces: list[bytes] = []
    while piece := vocabulary.after(pieces[-1] if pieces else None, 700):
        pieces += piece
    assert pieces == sorted(known)
    for word in known:
        vocabulary.remove(word)
    assert vocabulary.terms() == vocabulary.after(None, 5) == vocabulary.beginning(b"", 5) == []


@pytest.mark.parametrize("pattern", [rb"a\*b", rb"a\?b"])
def test_a_backslash_escapes_a_wildcard(pattern: bytes) -> None:
    assert fitting([b"a*b", b"a?b", b"axb"], pattern, 10) == [pattern.replace(b"\\", b"")]


@cache
def distance(one: str, other: str) -> int:
    if not one or not other:
        return len(one) + len(other)
    replaced = distance(one[1:], other[1:]) + (one[0] != other[0])
    return min(replaced, distance(one[1:], other) + 1, distance(one, other[1:]) + 1)


def test_is_alike_agrees_with_the_edit_distance() -> None:
    random = Random(1)
    for _ in range(2000):
        one, other = ("".join(random.choices("abc", k=random.randrange(7))) for _ in range(2))
        for most in (1, 2, 3):
            assert is_alike(one, other, most) == (distance(one, other) <= most), (one, other, most)


@pytest.mark.medium
def test_alike_agrees_with_a_comparison_of_every_term() -> None:
    random = Random(2)
    words = {"".join(random.choices("ab\u00e9+~", k=random.randrange(1, 9))).encode() for _ in range(3000)} | {
        b"\xff\xffa"
    }
    vocabulary = filled(*words)
    for text in ("ab", "\u00e9ab", "abab+", "b" * 7):
        for most in (1, 2, 3, 4):
            near = [word for word in sorted(words) if is_alike(text, word.decode("utf-8", "surrogateescape"), most)]
            near = [word for word in near if not word.startswith(b"~")]
            assert alike(vocabulary, text.encode(), most, 10_000) == near
            assert alike(vocabulary, text.encode(), most, 3) == near[:3]


@pytest.mark.interpreted
def test_the_work_for_a_pattern_does_not_grow_exponentially_with_its_wildcards() -> None:
    def search(wildcards: int) -> None:
        for _ in range(10):
            assert fitting([b"a" * 24], b"*a" * wildcards + b"*b", 10) == []

    assert_lines_at_most(20, lambda: search(5), lambda: search(2))


@pytest.mark.parametrize(
    ("pattern", "expected"),
    [
        (b"[ab]", [b"[ab]"]),
        (rb"\[ab]", [b"[ab]"]),
        (rb"\\[*", [rb"\[ab]"]),
        (b"*[*]", [b"[ab]", rb"\[ab]"]),
        (b"*[[*", []),
    ],
)
def test_brackets_in_a_pattern_match_themselves(pattern: bytes, expected: list[bytes]) -> None:
    assert fitting([b"[ab]", rb"\[ab]", b"a"], pattern, 10) == expected


@pytest.mark.interpreted
def test_the_work_for_a_similar_word_is_proportional_to_its_length() -> None:
    def search(letters: int) -> None:
        assert alike(filled(b"a" * letters), b"a" * letters, 1, 10) == [b"a" * letters]

    assert_lines_at_most(20, lambda: search(400), lambda: search(50))
