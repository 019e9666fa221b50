"""Compares search with RediSearch in the same run: `python bench/search.py --server COMMAND --peer COMMAND`.

Both servers get the same documents and queries in turn.  The figure is the CPU time of all threads of a server, which
other programs hardly affect.  The queries of a row differ from each other, so no server can reuse a parsed query, and
both servers must report the same number of matches.  Each server ranks by its default scorer.
`{port}` and `{dir}` in the commands are replaced.
"""

from __future__ import annotations

import argparse
import random
import shlex
from collections.abc import Iterator
from itertools import accumulate
from pathlib import Path

from clients import Client
from figures import write_figures
from servers import Server, grid, running_pair
from vectors import made_up_vectors

Command = list[bytes]
#: Requests that one server gets before it is the other's turn.
BATCH = 100
#: The single commands that a server gets before it is the other's turn; few, so that both meet the same machine.
TURN = 20
QUERIES = 200
VECTOR_QUERIES = 1000
WANTED = 10
SCHEMA = "title TEXT body TEXT genre TAG price NUMERIC SORTABLE"
#: Name of a row -> the arguments of FT.SEARCH after the index.
SEARCHES = {
    "rare word": "{rare}",
    "frequent word": "{frequent}",
    "two words": "'{frequent} {other}'",
    "union": "{frequent}|{rare}",
    "phrase": """'"{frequent} {other}"'""",
    "prefix": "{rare:.4}*",
    "fuzzy word": "%{rare}%",
    "tag": "@genre:{{g{genre}}}",
    "numeric range": "'@price:[{low} {high}]'",
    "word, tag and range": "'{frequent} @genre:{{g{genre}}} @price:[0 {high}]'",
    "word, sorted by a number": "{frequent} SORTBY price",
}
AGGREGATIONS = {
    "GROUPBY of all, sortable field": "* GROUPBY 1 @price REDUCE COUNT 0 LIMIT 0 10",
    "GROUPBY of all, loaded field": "* LOAD 1 @genre GROUPBY 1 @genre REDUCE AVG 1 @price",
}


def command(line: str) -> Command:
    return [word.encode() for word in shlex.split(line)]


class Corpus:
    """Made-up documents and queries.  The frequency of a word falls with its rank, as in natural language."""

    def __init__(self) -> None:
        self._chance = random.Random(1)
        syllables = [consonant + vowel for consonant in "bdfgklmnprtvz" for vowel in "aou"]
        self._words = list(dict.fromkeys("".join(self._chance.choices(syllables, k=4)) for _ in range(20_000)))
        self._weights = list(accumulate(1 / (rank + 10) for rank in range(len(self._words))))

    def _text(self, length: int) -> bytes:
        return " ".join(self._chance.choices(self._words, cum_weights=self._weights, k=length)).encode()

    def document(self, number: int) -> Command:
        texts = [b"title", self._text(4), b"body", self._text(20)]
        genre, price = self._chance.randrange(QUERIES), self._chance.randrange(1000)
        return [b"HSET", b"text:%d" % number, *texts, b"genre", b"g%d" % genre, b"price", b"%d" % price]

    def query(self, template: str, number: int) -> Command:
        words = {"frequent": self._words[number], "other": self._words[number + 1], "rare": self._words[5000 + number]}
        arguments = template.format(**words, genre=number, low=4 * number, high=4 * number + 20)
        return command(f"FT.SEARCH texts {arguments} DIALECT 2 TIMEOUT 0")


class Comparison:
    """Runs commands on both servers and collects the rows of the table."""

    def __init__(self, servers: tuple[Server, Server]) -> None:
        self._servers = servers
        self._clients = [Client(server) for server in servers]
        self.rows: list[list[str]] = []

    def run(self, commands: list[Command], pipeline: int = 1) -> list[list[object]]:
        """The replies of each server."""
        replies: list[list[object]] = [[], []]
        for batch in batches(commands, max(pipeline, TURN)):
            for client, received in zip(self._clients, replies, strict=True):
                for some in batches(batch, pipeline):
                    received += client.pipeline(some)
        return replies

    def measure(self, name: str, commands: list[Command], pipeline: int = 1) -> list[list[object]]:
        """Run the commands and add a row with the CPU time for one of them."""
        before = [server.cpu_seconds() for server in self._servers]
        replies = self.run(commands, pipeline)
        used = [server.cpu_seconds() - start for server, start in zip(self._servers, before, strict=True)]
        self.add_row(f"{name}, ms", *[1000 * seconds / len(commands) for seconds in used])
        return replies

    def add_row(self, name: str, ours: float, theirs: float) -> None:
        self.rows.append([name, f"{ours:.3f}", f"{theirs:.3f}", f"{ours / theirs:.2f}"])


def batches(commands: list[Command], size: int) -> Iterator[list[Command]]:
    return (commands[first : first + size] for first in range(0, len(commands), size))


def compare_texts(comparison: Comparison, count: int) -> None:
    corpus = Corpus()
    comparison.run([command(f"FT.CREATE texts PREFIX 1 text: SCHEMA {SCHEMA}")])
    comparison.measure("index a document", [corpus.document(number) for number in range(count)], BATCH)
    for name, template in SEARCHES.items():
        ours, theirs = comparison.measure(name, [corpus.query(template, number) for number in range(QUERIES)])
        if [reply[0] for reply in ours] != [reply[0] for reply in theirs]:
            raise SystemExit(f"{name}: the servers find different numbers of documents")
    for name, arguments in AGGREGATIONS.items():
        comparison.measure(name, [command(f"FT.AGGREGATE texts {arguments} TIMEOUT 0")] * 10)


def compare_vectors(comparison: Comparison, count: int, dimension: int) -> None:
    vectors = list(made_up_vectors(count + VECTOR_QUERIES, dimension))
    found = {}
    for kind in ("FLAT", "HNSW"):
        field = f"v VECTOR {kind} 6 TYPE FLOAT32 DIM {dimension} DISTANCE_METRIC COSINE"
        comparison.run([command("FLUSHALL SYNC"), command(f"FT.CREATE {kind} SCHEMA {field}")])
        writes = [[b"HSET", b"%d" % number, b"v", vectors[number]] for number in range(count)]
        comparison.measure(f"{kind}: index a vector", writes, BATCH)
        search = command(f"FT.SEARCH {kind} '*=>[KNN {WANTED} @v $q]' NOCONTENT DIALECT 2 TIMEOUT 0 PARAMS 2 q")
        found[kind] = comparison.measure(f"{kind}: ten nearest", [[*search, vector] for vector in vectors[count:]])
    nearest = [set(reply[1:]) for reply in found["FLAT"][1]]
    hits = [sum(map(len, map(set.intersection, nearest, (reply[1:] for reply in each)))) for each in found["HNSW"]]
    comparison.add_row("HNSW: share of the ten nearest found", *[each / VECTOR_QUERIES / WANTED for each in hits])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", required=True, help="command of the server to measure")
    parser.add_argument("--peer", required=True, help="command of a server with RediSearch")
    parser.add_argument("--documents", type=int, default=100_000, help="0 leaves texts out")
    parser.add_argument("--vectors", type=int, default=50_000, help="0 leaves vectors out")
    parser.add_argument("--dimension", type=int, default=384)
    parser.add_argument("--write", type=Path, help="folder of the documentation, whose search.rst gets the table")
    arguments = parser.parse_args()
    with running_pair(arguments.server, arguments.peer) as servers:
        comparison = Comparison(servers)
        if arguments.documents:
            compare_texts(comparison, arguments.documents)
        if arguments.vectors:
            compare_vectors(comparison, arguments.vectors, arguments.dimension)
    table = grid(["figure", "miniredis", "RediSearch", "ratio"], comparison.rows)
    print(table)
    if arguments.write is not None:
        write_figures(arguments.write / "search.rst", "bench/search.py", table)


if __name__ == "__main__":
    main()
