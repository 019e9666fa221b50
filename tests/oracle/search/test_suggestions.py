"""Suggestions, dictionaries, spelling corrections and synonyms, compared with the real search module."""

from random import Random

import pytest

from budget import examples

from oracle.comparison import Peer

LETTERS = "abcd"


class Generator:
    """Random commands made from a seed."""

    def __init__(self, seed: int) -> None:
        self.random = Random(seed)

    def text(self, least: int = 1) -> str:
        return "".join(self.random.choices(LETTERS, k=self.random.randint(least, 6)))

    def commands(self) -> list[list[bytes]]:
        found: list[list[str]] = []
        # Scores differ, because the order of equal ones is undefined.
        scores = self.random.sample(range(1, 10_000), 200)
        for score in scores[:40]:
            text = self.text()
            options = self.random.choice([[], [], ["PAYLOAD", f"p{score}"]])
            found.append(["FT.SUGADD", "s", text, f"{score / 7:.4f}", *options])
        found.append(["FT.SUGDEL", "s", self.text()])
        for _ in range(60):
            options = self.random.sample(["WITHSCORES", "WITHPAYLOADS"], self.random.randint(0, 2))
            wanted = self.text()
            if len(wanted) == 1 and self.random.random() < 0.5:
                # RediSearch 2.10 misses some longer suggestions.
                options.append("FUZZY")
            found.append(
                [
                    "FT.SUGGET",
                    "s",
                    self.random.choice([wanted, wanted.upper()]),
                    *options,
                    "MAX",
                    str(self.random.randint(1, 10)),
                ]
            )
        found.append(["FT.SUGLEN", "s"])
        return [[word.encode() for word in command] for command in found]


@pytest.mark.parametrize("seed", range(examples(6)))
def test_random_suggestions_agree_with_redisearch(search_peer: Peer, seed: int) -> None:
    search_peer.compare(Generator(seed).commands(), resp=2 + seed % 2)
