"""HIGHLIGHT and SUMMARIZE of random texts, compared with the real search module."""

import re
from random import Random

import pytest

from budget import examples

from oracle.comparison import Peer

WORDS = [
    "running",
    "runs",
    "the",
    "quick",
    "brown",
    "fox",
    "jumped",
    "over",
    "lazy",
    "dogs",
    "and",
    "dog",
    "a",
    "story",
    "of",
    "kings",
]
ENDS = [" ", " ", " ", ", ", ". ", "-"]


class Generator:
    """Random commands made from a seed."""

    def __init__(self, seed: int) -> None:
        self.random = Random(seed)

    def text(self) -> str:
        count = self.random.choice([1, 3, 10, 40, 120])
        return "".join(self.random.choice(WORDS) + self.random.choice(ENDS) for _ in range(count))

    def search(self) -> list[str]:
        wanted = self.random.choice(
            [*WORDS[:2], "fox", "dog", "fox|dog", "quick brown", "(run* dog)", "king", '"lazy dogs"']
        )
        words = ["FT.SEARCH", "i", wanted, "SORTBY", "n", "RETURN", "2", "t", "u"]
        if self.random.random() < 0.7:
            # Only `t` always has a fragment: without one, RediSearch 2.10 returns a beginning of undefined length.
            words += ["SUMMARIZE", "FIELDS", "1", "t", "FRAGS", str(self.random.randint(1, 4))]
            if self.random.random() < 0.6:
                words += ["LEN", str(self.random.randint(2, 25))]
            if self.random.random() < 0.3:
                words += ["SEPARATOR", "|"]
        if self.random.random() < 0.6:
            words += ["HIGHLIGHT", *self.random.choice([[], ["TAGS", "<", ">"], ["FIELDS", "1", "u"]])]
        return words

    def commands(self) -> list[list[bytes]]:
        found = [["FT.CREATE", "i", "SCHEMA", "t", "TEXT", "u", "TEXT", "n", "NUMERIC", "SORTABLE"]]
        found += [
            ["HSET", f"d:{n}", "t", self.text() + " ".join(WORDS), "u", self.text(), "n", str(n)] for n in range(8)
        ]
        found += [self.search() for _ in range(40)]
        return [[word.encode() for word in command] for command in found]


BULK = re.compile(rb"\$\d+\r\n(.*?)\r\n", re.DOTALL)


LAST = re.compile(rb"[ ,.-]*(?:\.\.\. |\||$)")


def without_last_blanks(reply: bytes) -> bytes:
    """RediSearch 2.10 leaves a space or a mark at the end of some fragments."""
    return BULK.sub(lambda found: b"<%s>" % LAST.sub(b"|", found.group(1)), reply)


@pytest.mark.parametrize("seed", range(examples(6)))
def test_highlight_and_summarize_of_random_texts_agree_with_redisearch(search_peer: Peer, seed: int) -> None:
    search_peer.compare(Generator(seed).commands(), resp=2 + seed % 2, normalise={b"FT.SEARCH": without_last_blanks})
