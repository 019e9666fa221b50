"""Random regular expressions and globs of ARGREP, compared with Redis 8.8."""

from random import Random
from typing import Final

from budget import examples

from oracle.comparison import Peer

#: Without zero bytes, where `$` matches in Redis.
ELEMENTS: Final = (
    *(
        b"a",
        b"b",
        b"ab",
        b"ba",
        b"aab",
        b"abc",
        b"a1",
        b"1",
        b"12",
        b"A",
        b"aB",
        b"",
        b" ",
        b"a b",
        b"?",
        b"*",
        b"+",
        b"a?",
    ),
    *(b"{", b"a{2}", b"aa", b"aaa", b"a.b", b".", b"\\", b"(", b")", b"[", b"]", b"^", b"$", b"a|b", b"-", b"_", b"\n"),
    *(b"a\nb", b"\xc3\xa9", b"\xff", b"d", b"w", b"\t"),
)
PARTS: Final = (
    *(b"a", b"b", b"1", b".", b"|", b"(", b")", b"[", b"]", b"-", b"A", b"\xc3\xa9", b"}", b"\\", b"(?i)", b"(?:"),
    *(b"[a-c]", b"[^a]", b"[]a]", b"[a-]", b"[[:alpha:]]", b"[[:digit:]]", rb"\d", rb"\w", rb"\s", rb"\W", rb"\D"),
    *(rb"\.", rb"\n", rb"\t", rb"\e", rb"\1", rb"\Q", rb"\E"),
)
REPEATS: Final = (b"*", b"+", b"?", b"{2}", b"{1,2}", b"{,2}", b"{2,}", b"{", b"*?", b"+?")
#: Not combined with repeats or alternatives: TRE requires an assertion to match even in an optional part.
ASSERTIONS: Final = (b"^", b"$", rb"\b", rb"\B", rb"\<", rb"\>")


def test_random_regular_expressions_agree_with_redis(redis8_oracle: Peer) -> None:
    random = Random(1)
    commands = [[b"ARINSERT", b"k", *ELEMENTS]]
    for _ in range(examples(1500)):
        more = random.choice((REPEATS, ASSERTIONS))
        pattern = b"".join(random.choices((*PARTS, *more, *more), k=random.randint(1, 5)))
        if more is ASSERTIONS:
            pattern = pattern.replace(b"|", b"")
        nocase = [b"NOCASE"] if random.random() < 0.3 else []
        commands.append([b"ARGREP", b"k", b"-", b"+", b"RE", pattern, *nocase])
    redis8_oracle.compare(commands)


def test_random_globs_agree_with_redis(redis8_oracle: Peer) -> None:
    """Case-sensitive, because case counts after a backslash."""
    random = Random(2)
    commands = [[b"ARINSERT", b"k", *ELEMENTS]]
    for _ in range(examples(1500)):
        pattern = b"".join(random.choices((*PARTS, *REPEATS, b"*", b"?"), k=random.randint(1, 5)))
        commands.append([b"ARGREP", b"k", b"-", b"+", b"GLOB", pattern])
    redis8_oracle.compare(commands)
