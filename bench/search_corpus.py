"""Made-up documents and queries for bench/search.py and bench/search_clients.py."""

import json
import random
import shlex
from itertools import accumulate

type Command = list[bytes]
#: The number of different tags, and of different queries in a row.
GENRES = 200


def command(line: str) -> Command:
    return [word.encode() for word in shlex.split(line)]


class Corpus:
    """The frequency of a word falls with its rank, as in natural language."""

    def __init__(self, body_words: int = 20) -> None:
        self._body_words = body_words
        self._chance = random.Random(1)
        syllables = [consonant + vowel for consonant in "bdfgklmnprtvz" for vowel in "aou"]
        self._words = list(dict.fromkeys("".join(self._chance.choices(syllables, k=4)) for _ in range(20_000)))
        self._weights = list(accumulate(1 / (rank + 10) for rank in range(len(self._words))))

    def _text(self, length: int) -> str:
        return " ".join(self._chance.choices(self._words, cum_weights=self._weights, k=length))

    def _fields(self) -> dict[str, object]:
        texts = {"title": self._text(4), "body": self._text(self._body_words)}
        return {**texts, "genre": f"g{self._chance.randrange(GENRES)}", "price": self._chance.randrange(1000)}

    def hash(self, number: int) -> Command:
        fields = [str(word).encode() for pair in self._fields().items() for word in pair]
        return [b"HSET", b"doc:%d" % number, *fields]

    def json(self, number: int) -> Command:
        return [b"JSON.SET", b"doc:%d" % number, b"$", json.dumps(self._fields()).encode()]

    def changes(self, template: str, count: int, documents: int) -> list[Command]:
        """Commands for documents that are chosen by chance, each with new values."""
        lines = (
            template.format(key=f"doc:{self._chance.randrange(documents)}", **self._fields()) for _ in range(count)
        )
        return [line.encode().split(b"|") for line in lines]

    def queries(self, template: str) -> list[Command]:
        """Commands that differ in their words, tags and ranges."""
        return [self._query(template, number) for number in range(GENRES)]

    def _query(self, template: str, number: int) -> Command:
        words = {"frequent": self._words[number], "other": self._words[number + 1], "rare": self._words[5000 + number]}
        return command(template.format(**words, genre=number, low=4 * number, high=4 * number + 20))
