"""Suggestions whose beginning is similar to a prefix."""

from random import Random

import pytest

from miniredis.modules.search.execution.suggestions import Suggestions, best_suggestions, is_close
from work import assert_lines_at_most


def filled(texts: list[str]) -> Suggestions:
    suggestions = Suggestions()
    for text in texts:
        suggestions.add(text.encode(), 1.0, False, None)
    return suggestions


def best(suggestions: Suggestions, prefix: bytes, is_fuzzy: bool, most: int) -> list[tuple[float, bytes]]:
    return [each for found in best_suggestions(suggestions, prefix, is_fuzzy, most) for each in found]


@pytest.mark.medium
def test_fuzzy_suggestions_begin_with_a_text_at_most_one_edit_away() -> None:
    random = Random(5)

    def texts(count: int) -> list[str]:
        return ["".join(random.choices("aBcé\0", k=random.randint(1, 6))) for _ in range(count)]

    for _ in range(60):
        known = set(texts(random.randint(1, 40)))
        suggestions = filled(sorted(known))
        for prefix in texts(10):
            expected = {
                text.encode()
                for text in known
                if any(is_close(text[:size].encode(), prefix.encode(), 1) for size in range(len(text) + 1))
            }
            assert {text for _, text in best(suggestions, prefix.encode(), True, 100)} == expected


@pytest.mark.interpreted
def test_the_work_for_a_fuzzy_prefix_does_not_depend_on_all_letters_of_the_suggestions() -> None:
    few = filled(["ab"])
    many = filled(["a" + "".join(map(chr, range(0x4E00, 0x4E00 + 300)))])

    def search(suggestions: Suggestions) -> None:
        assert best(suggestions, b"x" * 90, True, 5) == []

    assert_lines_at_most(20, lambda: search(many), lambda: search(few))


@pytest.mark.parametrize("most", [1, 7, 900, 5000])
def test_many_suggestions_are_ranked_in_steps(most: int) -> None:
    random = Random(1)
    suggestions = Suggestions()
    scores = {b"a%04d" % number: float(random.randrange(1, 1000)) for number in range(2000)}
    for text, score in scores.items():
        suggestions.add(text, score, False, None)
    suggestions.add(b"b", 5000.0, False, None)
    expected = sorted(scores, key=lambda text: (-scores[text], text))[:most]
    assert [text for _, text in best(suggestions, b"a", False, most)] == expected
    assert [text for _, text in best(suggestions, b"a", True, most)][:1] == [b"b"]


def test_suggestions_may_change_between_steps() -> None:
    suggestions = filled([f"a{number:04}" for number in range(3000)])
    found = []
    for number, some in enumerate(best_suggestions(suggestions, b"a", is_fuzzy=False, most=9000)):
        found += [text for _, text in some]
        suggestions.remove(b"a%04d" % number)
    assert len(set(found)) == len(found) == 3000
