"""native/search/terms.c finds the same terms as the Python functions."""

from random import Random
from types import ModuleType

import pytest

from compiler.fixtures import build_native_fixture
from miniredis.modules.search.index import fuzzy
from miniredis.modules.search.index.fuzzy import alike
from miniredis.modules.search.index.term_dictionary import TermDictionary, containing_in_python, is_alike

native = build_native_fixture("terms")


def made_up(random: Random, letters: str, count: int) -> list[bytes]:
    words = {"".join(random.choices(letters, k=random.randrange(9))).encode() for _ in range(count)}
    return sorted(words | {b"\xff\xffa", b"a\xc3", b"ab" * 300})


def test_terms_with_an_infix_or_suffix_are_the_same(native: ModuleType) -> None:
    random = Random(1)
    terms = made_up(random, "ab+~é", 2000)
    for text in (b"", b"a", b"ab", b"ba+", b"\xa9", b"ab" * 9, b"abba~"):
        for at_end in (False, True):
            for most, are_tags in ((5, False), (9999, False), (9999, True)):
                expected = containing_in_python(terms, text, at_end, most, are_tags)
                assert native.containing(terms, text, at_end, most, are_tags) == expected


def test_similar_terms_are_the_same(native: ModuleType, monkeypatch: pytest.MonkeyPatch) -> None:
    vocabulary = TermDictionary()
    for term in made_up(Random(2), "abc+~é", 6000):
        vocabulary.add(term)
    for text in (b"", b"ab", "éab".encode(), b"abcab+", b"b" * 7, b"ab" * 299, b"\xffa"):
        for distance in (1, 2, 3, 4):
            for most in (3, 100_000):
                found = []
                for function in (None, native.alike):
                    monkeypatch.setattr(fuzzy, "alike_in_c", function)
                    found.append(alike(vocabulary, text, distance, most))
                assert found[0] == found[1]


@pytest.mark.parametrize("letters", ["abcdefgh", "az+~é", "ab\x7fя"])
def test_no_similar_term_is_skipped(native: ModuleType, letters: str) -> None:
    random = Random(3)
    terms = made_up(random, letters, 1000)
    for _ in range(40):
        text, distance = "".join(random.choices(letters, k=random.randrange(7))), random.randint(1, 3)
        found: list[bytes] = []
        assert native.alike(terms, text, distance, len(terms), 1 << 30, found) == len(terms)
        near = [term for term in terms if is_alike(term.decode("utf-8", "surrogateescape"), text, distance)]
        assert found == [term for term in near if not term.startswith(b"~")]


def test_many_long_terms_are_compared_in_several_steps(native: ModuleType) -> None:
    terms = [b"a" * 1000 + b"%03d" % number for number in range(500)]
    found: list[bytes] = []
    compared = native.alike(terms, "a" * 1003, 3, 1000, 10_000, found)
    assert 0 < compared < 20
    assert found == terms[:compared]


def test_arguments_of_a_wrong_type_are_refused(native: ModuleType) -> None:
    with pytest.raises(TypeError, match="terms must be bytes"):
        native.containing(["a"], b"a", False, 1, False)
    with pytest.raises(TypeError, match="terms must be bytes"):
        native.alike([1], "a", 1, 1, 1, [])
    with pytest.raises(ValueError, match="distance"):
        native.alike([b"a"], "a", 16, 1, 1, [])
