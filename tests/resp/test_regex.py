"""Regular expressions, compared with Python's own where the syntax is the same."""

import random
import re

import pytest
from hypothesis import given
from hypothesis import strategies as st

from miniredis.resp.automaton import BadPattern
from miniredis.resp.regex import Regex

ATOMS = st.sampled_from(
    ["a", "b", "c", "1", "_", " ", ".", "[ab]", "[^a]", "[a-c1]", r"\w", r"\W", r"\s", r"\d", "^", "$"]
)
REPEATS = st.sampled_from(["", "", "*", "+", "?", "{2}", "{0,2}", "{1,}", "*?", "+?"])


def patterns(inner):
    repeated = st.tuples(inner, REPEATS).map(lambda parts: f"(?:{parts[0]}){parts[1]}")
    rows = st.lists(repeated, min_size=1, max_size=4).map("".join)
    return rows | st.lists(rows, min_size=2, max_size=3).map("|".join)


PATTERNS = st.recursive(ATOMS, patterns, max_leaves=10)


@pytest.mark.medium
@given(PATTERNS, st.lists(st.text("abc1_ -AB\n", max_size=12), max_size=5), st.booleans())
def test_search_agrees_with_the_regular_expressions_of_python(pattern, texts, nocase):
    regex = Regex(pattern.encode(), nocase)
    # In POSIX a dot matches any byte and $ only the end.
    flags = re.DOTALL | (re.IGNORECASE if nocase else 0)
    reference = re.compile(pattern.replace("$", r"\Z").encode(), flags)
    for text in texts:
        assert regex.search(text.encode()) == (reference.search(text.encode()) is not None)


@pytest.mark.parametrize(
    ("pattern", "matches", "fails"),
    [
        (rb"^[[:alpha:]]+: (cpu|net)$", [b"error: net"], [b"error: disk", b"1: net"]),
        (rb"[]a]", [b"]", b"a"], [b"["]),
        (rb"[a-]", [b"-"], [b"b"]),
        (rb"\x41\t", [b"A\t"], [b"A "]),
        (rb"\<on\>", [b"switch on now"], [b"once"]),
        (rb"a\.b", [b"a.b"], [b"axb"]),
        (rb"\bon\b", [b"is on", b"on"], [b"once", b"salon"]),
        (rb"o\Bn", [b"on"], [b"o n"]),
        (rb"\B", [b"on", b"--"], [b"", b"o", b"-"]),
        (rb"^*b", [b"b", b"ab"], [b"a"]),
        (rb"a)|b", [b"a)", b"b"], [b"a"]),
        (rb"^()a{,}$", [b"", b"aa"], [b"b"]),
        (rb"^a{0}(b|)$", [b"", b"b"], [b"a"]),
        (rb"^a{~1}$", [b"a"], [b"", b"b"]),
        (rb"^a{2 ,}$", [b"aa"], [b"a"]),
        (rb"\b", [b"", b"-"], []),
        (rb"-\b-", [], [b"--"]),
        (rb"^\Qa*(\E+$", [b"a*("], [b"a*(("]),
        (rb"a\Q", [b"a\0"], [b"a"]),
        (rb"\x{62}\x", [b"b\0"], [b"b"]),
        (rb"\x{100}", [], [b"\0", b"\1"]),
        (rb"^(a(?i)b)c$", [b"aBc", b"abc"], [b"Abc", b"abC"]),
        (rb"^(?i:a)b(?#note)$", [b"Ab"], [b"AB"]),
        (rb"^(?nrU).(?-n).$", [b"a\n"], [b"\na"]),
        (rb"\xff", [b"\xff"], [b"\xfe"]),
        (rb"", [b"", b"a"], []),
    ],
)
def test_supported_syntax(pattern, matches, fails):
    regex = Regex(pattern)
    assert [text for text in matches if not regex.search(text)] == []
    assert [text for text in fails if regex.search(text)] == []


@pytest.mark.parametrize(
    ("pattern", "reason"),
    [
        (b"(a", "Missing ')'"),
        (b"(a(", "Missing ')'"),
        (b"a{x}", "Invalid contents of {}"),
        (b"a{1000}", "Maximum repetition in {} larger than 255"),
        (b"a{}", "Invalid contents of {}"),
        (b"a{2}+", "Invalid use of repetition operators"),
        (b"a{~", "Invalid contents of {}"),
        (b"a{~1", "Missing '}'"),
        (b"(?", "Invalid regexp"),
        (b"(?#a", "Invalid regexp"),
        (rb"\x{41", "Missing '}'"),
        (b"[a-c-e]", "Invalid character range"),
        (b"[[:alpha:", "Missing ']'"),
        (rb"(?:a)\1", "Invalid back reference"),
        (b"[[.a.]]", "Unknown collating element"),
        (b"[[:alpha]", "Unknown character class name"),
        (b"[a", "Missing ']'"),
        (b"a{2", "Missing '}'"),
        (b"a{3,2}", "Invalid contents of {}"),
        (b"a?*", "Invalid use of repetition operators"),
        (b"[z-a]", "Invalid character range"),
        (b"[[:nope:]]", "Unknown character class name"),
        (b"a\\", "Trailing backslash"),
        (rb"(a)\1", "backreferences are not supported"),
        (b"((a{200}){200}){200}", "Out of memory"),
        (b"(" * 1000, "Out of memory"),
    ],
)
def test_invalid_patterns_are_refused_with_a_reason(pattern, reason):
    with pytest.raises(BadPattern) as refusal:
        Regex(pattern)
    assert str(refusal.value) == reason


def test_nocase_applies_to_negated_brackets():
    regex = Regex(b"^[^a-c]$", nocase=True)
    assert [text for text in (b"b", b"B", b"d", b"D") if regex.search(text)] == [b"d", b"D"]


def test_patterns_with_nested_repetition_take_linear_time():
    regex = Regex(b"^(a*)*(a|aa)+$")
    assert not regex.search(b"a" * 5000 + b"b")
    assert regex.search(b"a" * 5000)


@pytest.mark.parametrize("pattern", [b"a()" + b"{255}" * 5, b"a" + b"??" * 1020], ids=["of nothing", "deep"])
def test_repeated_repetitions_are_compiled_without_recursion(pattern):
    assert Regex(pattern).search(b"a")


def test_the_cache_of_state_sets_is_bounded():
    regex = Regex(b"(a|b)*a(a|b){12}$")
    text = bytes(random.Random(1).choices(b"ab", k=3_000))
    assert regex.search(text) == (re.search(b"a[ab]{12}$", text) is not None)
    assert regex.search(text + b"a" * 13)
    assert len(regex._sets) <= 1002
