"""Glob patterns: special cases of Redis, and linear time for every pattern."""

import re
from collections.abc import Callable

import pytest
from hypothesis import given
from hypothesis import strategies as st

from miniredis.resp.glob import Glob, glob_match
from work import assert_lines_at_most


@pytest.mark.parametrize(
    ("pattern", "text"),
    [
        (b"", b""),
        (b"abc", b"abc"),
        (b"*", b""),
        (b"*", b"anything"),
        (b"***", b"x"),
        (b"a*", b"a"),
        (b"*c", b"abc"),
        (b"*b*", b"abc"),
        (b"h?llo", b"hello"),
        (b"h*llo", b"heeeello"),
        (b"h[ae]llo", b"hallo"),
        (b"h[^e]llo", b"hbllo"),
        (b"h[a-c]llo", b"hbllo"),
        (b"h[c-a]llo", b"hbllo"),
        (b"h[^a-c]llo", b"hzllo"),
        (b"\\*", b"*"),
        (b"a\\?b*", b"a?bcd"),
        (b"[\\]]", b"]"),
        (b"[\\a]", b"a"),
        (b"abc\\", b"abc\\"),
        (b"[abc", b"c"),
        (b"[a-", b"-"),
        (b"[^", b"z"),
        (b"[^]", b"z"),
        (b"[a-]", b"^"),
        (b"[\\", b"\\"),
        (b"a[b-d]*e?", b"acxyzef"),
        (b"*a*b", b"xaybzab"),
        (b"a*c*", b"abc"),
        (b"[\xff]", b"\xff"),
        (b"?*", b"\x00"),
    ],
)
def test_matching_patterns(pattern: bytes, text: bytes) -> None:
    assert glob_match(pattern, text)


@pytest.mark.parametrize(
    ("pattern", "text"),
    [
        (b"", b"a"),
        (b"abc", b"abd"),
        (b"abc", b"ABC"),
        (b"a*", b"ba"),
        (b"*c", b"cd"),
        (b"*b*", b"acd"),
        (b"h?llo", b"hllo"),
        (b"h[ae]llo", b"hillo"),
        (b"h[^e]llo", b"hello"),
        (b"[]", b"]"),
        (b"[]", b""),
        (b"[", b"["),
        (b"\\*", b"a"),
        (b"a*b?", b"ab"),
        (b"?", b""),
        (b"?*?", b"a"),
        (b"*a*b", b"xayc"),
        (b"a?", b"abc"),
    ],
)
def test_patterns_that_do_not_match(pattern: bytes, text: bytes) -> None:
    assert not glob_match(pattern, text)


@pytest.mark.parametrize(
    ("pattern", "prefix"), [(b"", b""), (b"*a", b""), (b"ab", b"ab"), (b"a?c", b"a"), (b"a\\*b[cd]*", b"a*b")]
)
def test_a_glob_knows_how_its_matches_begin(pattern: bytes, prefix: bytes) -> None:
    assert Glob(pattern).prefix() == prefix
    assert Glob(pattern, nocase=True).prefix() == b""


def test_nocase_ignores_the_letter_case() -> None:
    assert glob_match(b"HeL*", b"hello", nocase=True)
    assert glob_match(b"[A-C]x", b"BX", nocase=True)
    assert not glob_match(b"[A-C]x", b"dX", nocase=True)
    assert glob_match(b"MAX*", b"maxmemory", nocase=True)


def test_a_glob_knows_whether_it_matches_everything() -> None:
    assert Glob(b"**").matches_everything
    assert not Glob(b"*a").matches_everything


@pytest.mark.medium_after_first
@pytest.mark.parametrize(
    ("pattern", "text"), [(lambda size: b"a*" * 60 + b"b", 4000), (lambda size: b"*" * size + b"b", 100_000)]
)
@pytest.mark.interpreted
def test_many_stars_take_linear_time(pattern: Callable[[int], bytes], text: int) -> None:
    """Four times the size runs a few times as many lines; with backtracking the match would not end."""

    def match(size: int) -> None:
        assert not glob_match(pattern(size), b"a" * min(size, 4000))

    assert_lines_at_most(10, lambda: match(text), lambda: match(text // 4))


@pytest.mark.medium
@given(
    st.lists(st.sampled_from([b"*", b"?", b"a", b"b", b"[ab]", b"[^a]", b"\\*"]), max_size=8),
    st.text("ab*", max_size=10),
)
def test_glob_match_agrees_with_a_regular_expression(tokens: list[bytes], text: str) -> None:
    expression = b"".join({b"*": b".*", b"?": b"."}.get(token, token) for token in tokens)
    expected = re.fullmatch(expression, text.encode(), re.DOTALL) is not None
    assert glob_match(b"".join(tokens), text.encode()) == expected
