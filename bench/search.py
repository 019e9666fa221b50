"""Compares search with RediSearch in the same run: `python bench/search.py --server COMMAND`.

Both servers get the same documents and queries in turn.  A time is the CPU time of all threads of a server, which
other programs hardly affect.  The queries of a row differ from each other, so no server can reuse a parsed query, and
both servers must report the same number of matches.  Each server ranks by its default scorer.  The memory of an index
is what the resident memory of a process grows by while it indexes existing documents.  Each part starts new servers.
`{port}` and `{dir}` in the commands are replaced.
"""

import argparse
import re
import time
from collections.abc import Iterable, Iterator
from itertools import islice
from pathlib import Path

from clients import Client
from figures import parse_options, write_figures
from search_corpus import Command, Corpus, command
from servers import Connection, Server, frame, grid, reference, running_all
from vectors import made_up_vectors

#: Requests that one server gets before it is the other's turn.
BATCH = 100
#: The single commands that a server gets before it is the other's turn; few, so that both meet the same machine.
TURN = 20
VECTOR_QUERIES = 1000
#: The memory of a vector does not depend on their number, and graphs take long to build.
MAX_WEIGHED_VECTORS = 10_000
WANTED = 10
TEXTS = "title TEXT body TEXT"
TAG_AND_NUMBER = "genre TAG price NUMERIC SORTABLE"
JSON_SCHEMA = "$.title AS title TEXT $.body AS body TEXT $.genre AS genre TAG $.price AS price NUMERIC SORTABLE"
OPTIONS = "DIALECT 2 TIMEOUT 0"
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
JSON_SEARCHES = {
    "JSON: rare word": SEARCHES["rare word"],
    "JSON: word, tag and range": SEARCHES["word, tag and range"],
    "JSON: tag, two fields returned": "@genre:{{g{genre}}} RETURN 2 title price",
}
AGGREGATIONS = {
    "GROUPBY of all, sortable field": "* GROUPBY 1 @price REDUCE COUNT 0 LIMIT 0 10",
    "GROUPBY of all, loaded field": "* LOAD 1 @genre GROUPBY 1 @genre REDUCE AVG 1 @price",
}
#: The words of these commands are divided by `|`.
UPDATES = {"update a text": "HSET|{key}|body|{body}", "update a number": "HSET|{key}|price|{price}"}
JSON_UPDATES = {"JSON: update a number": "JSON.SET|{key}|$.price|{price}"}
KNN_FILTERS = {"a tag": "@genre:{{g{genre}}}", "half of all": "@price:[{genre} 600]"}
IS_INDEXING = re.compile(rb"[\n+]indexing\r\n(?:[:+]|\$1\r\n)1\r\n")


class Comparison:
    """Runs commands on both servers and collects the rows of the table."""

    def __init__(self, servers: list[Server]) -> None:
        self._servers = servers
        self._clients = [Client(server) for server in servers]
        self.rows: list[list[str]] = []

    def load(self, commands: Iterable[Command]) -> int:
        """Run commands in pipelines; returns how many there were."""
        count = 0
        for batch in batches(commands, BATCH):
            count += len(batch)
            for client in self._clients:
                client.pipeline(batch)
        return count

    def cpu_seconds(self, since: Iterable[float] = (0.0, 0.0)) -> list[float]:
        return [server.cpu_seconds() - start for server, start in zip(self._servers, since, strict=True)]

    def measure_writes(self, name: str, commands: Iterable[Command]) -> None:
        before = self.cpu_seconds()
        count = self.load(commands)
        self.add_times(name, self.cpu_seconds(before), count)

    def measure(self, name: str, ours: list[Command], theirs: list[Command] | None = None) -> list[list[object]]:
        """Run single commands, add a row with the CPU time for one of ours, and return the replies of each server."""
        theirs = theirs or ours
        replies: list[list[object]] = [[], []]
        before = self.cpu_seconds()
        for turn in zip(batches(ours, TURN), batches(theirs, TURN * len(theirs) // len(ours)), strict=True):
            for client, commands, received in zip(self._clients, turn, replies, strict=True):
                for each in commands:
                    received += client.pipeline([each])
        self.add_times(name, self.cpu_seconds(before), len(ours))
        return replies

    def measure_searches(self, name: str, commands: list[Command]) -> None:
        ours, theirs = self.measure(name, commands)
        if [reply[0] for reply in ours] != [reply[0] for reply in theirs]:
            raise SystemExit(f"{name}: the servers find different numbers of documents")

    def measure_index(self, name: str, definition: str, documents: int) -> list[float]:
        """Index existing documents and add a row with the memory for one of them; returns the CPU times."""
        before = self.cpu_seconds()
        grown = []
        for server in self._servers:
            connection = Connection(server)
            resident = server.resident_bytes()
            connection.send(frame("FT.CREATE", name, *command(definition)))
            while IS_INDEXING.search(connection.send(frame("FT.INFO", name))):
                time.sleep(0.1)
            grown.append((server.resident_bytes() - resident) / documents)
        self.add_row(f"memory: {name}, bytes", *grown, digits=0)
        return self.cpu_seconds(before)

    def add_times(self, name: str, seconds: list[float], count: int) -> None:
        self.add_row(f"{name}, ms", *[1000 * each / count for each in seconds])

    def add_row(self, name: str, ours: float, theirs: float, digits: int = 3) -> None:
        self.rows.append([name, f"{ours:.{digits}f}", f"{theirs:.{digits}f}", f"{ours / theirs:.2f}"])


def batches(commands: Iterable[Command], size: int) -> Iterator[list[Command]]:
    remaining = iter(commands)
    while batch := list(islice(remaining, size)):
        yield batch


def vector_field(kind: str, dimension: int) -> str:
    return f"v VECTOR {kind} 6 TYPE FLOAT32 DIM {dimension} DISTANCE_METRIC COSINE"


def warm_up(comparison: Comparison) -> None:
    """Use search once, so that no row includes the loading of its code."""
    lines = [
        f"FT.CREATE first PREFIX 1 first: SCHEMA {TEXTS} {TAG_AND_NUMBER} {vector_field('HNSW', 1)}",
        "HSET first:1 title words genre a price 1 v 1234",
        "FT.SEARCH first words",
        "FT.AGGREGATE first * GROUPBY 1 @price",
        "FT.DROPINDEX first DD",
    ]
    comparison.load(map(command, lines))


def compare_hashes(comparison: Comparison, options: argparse.Namespace) -> None:
    corpus, count = Corpus(options.words), options.documents
    comparison.load([command(f"FT.CREATE docs PREFIX 1 doc: SCHEMA {TEXTS} {TAG_AND_NUMBER}")])
    comparison.measure_writes("index a document", map(corpus.hash, range(count)))
    for name, arguments in SEARCHES.items():
        comparison.measure_searches(name, corpus.queries(f"FT.SEARCH docs {arguments} {OPTIONS}"))
    small = "FT.AGGREGATE docs {rare} GROUPBY 1 @price REDUCE COUNT 0"
    comparison.measure("GROUPBY of a rare word", corpus.queries(f"{small} {OPTIONS}"))
    for name, arguments in AGGREGATIONS.items():
        comparison.measure(name, [command(f"FT.AGGREGATE docs {arguments} TIMEOUT 0")] * 10)
    for name, template in UPDATES.items():
        comparison.measure_writes(name, corpus.changes(template, count // 3, count))


def compare_json(comparison: Comparison, options: argparse.Namespace) -> None:
    corpus, count = Corpus(options.words), options.documents
    comparison.load([command(f"FT.CREATE docs ON JSON PREFIX 1 doc: SCHEMA {JSON_SCHEMA}")])
    comparison.measure_writes("JSON: index a document", map(corpus.json, range(count)))
    for name, arguments in JSON_SEARCHES.items():
        comparison.measure_searches(name, corpus.queries(f"FT.SEARCH docs {arguments} {OPTIONS}"))
    for name, template in JSON_UPDATES.items():
        comparison.measure_writes(name, corpus.changes(template, count // 3, count))


def compare_vectors(comparison: Comparison, options: argparse.Namespace) -> None:
    count = options.vectors
    vectors = list(made_up_vectors(count + VECTOR_QUERIES, options.dimension))
    queries = vectors[count:]
    found = {}
    for kind in ("FLAT", "HNSW"):
        create = f"FT.CREATE docs SCHEMA {vector_field(kind, options.dimension)}"
        comparison.load([command("FLUSHALL SYNC"), command(create)])
        writes = ([b"HSET", b"doc:%d" % number, b"v", vectors[number]] for number in range(count))
        comparison.measure_writes(f"{kind}: index a vector", writes)
        search = command(f"FT.SEARCH docs '*=>[KNN {WANTED} @v $q]' NOCONTENT {OPTIONS} PARAMS 2 q")
        found[kind] = comparison.measure(f"{kind}: ten nearest", [[*search, vector] for vector in queries])
    nearest = [set(reply[1:]) for reply in found["FLAT"][1]]
    hits = [
        sum(map(len, map(set.intersection, nearest, (reply[1:] for reply in each), strict=False)))
        for each in found["HNSW"]
    ]
    comparison.add_row("HNSW: share of the ten nearest found", *[each / VECTOR_QUERIES / WANTED for each in hits])


def compare_mixed(comparison: Comparison, options: argparse.Namespace) -> None:
    """Documents with texts and a vector.  RediSearch 2.10 has no FT.HYBRID: it runs the two searches instead."""
    corpus, count = Corpus(options.words), options.vectors // 2
    vectors = list(made_up_vectors(count + VECTOR_QUERIES, options.dimension))
    schema = f"{TEXTS} {TAG_AND_NUMBER} {vector_field('HNSW', options.dimension)}"
    comparison.load([command(f"FT.CREATE docs SCHEMA {schema}")])
    comparison.load([*corpus.hash(number), b"v", vectors[number]] for number in range(count))

    def with_vectors(template: str) -> list[Command]:
        return [[*each, b"PARAMS", b"2", b"q", vectors[count + at]] for at, each in enumerate(corpus.queries(template))]

    for name, condition in KNN_FILTERS.items():
        search = f"FT.SEARCH docs '({condition})=>[KNN {WANTED} @v $q]' NOCONTENT {OPTIONS}"
        comparison.measure_searches(f"HNSW: ten nearest of {name}", with_vectors(search))
    # By default FT.HYBRID fuses the first 20 results of each search.
    first = f"NOCONTENT LIMIT 0 20 {OPTIONS}"
    by_text = corpus.queries(f"FT.SEARCH docs {{frequent}} WITHSCORES {first}")
    by_vector = with_vectors(f"FT.SEARCH docs '*=>[KNN 20 @v $q AS d]' SORTBY d {first}")
    hybrid = with_vectors("FT.HYBRID docs SEARCH {frequent} VSIM @v $q KNN 2 K 20")
    comparison.measure("FT.HYBRID", hybrid, [each for pair in zip(by_text, by_vector, strict=True) for each in pair])
    changes = corpus.changes(UPDATES["update a number"], count // 10, count)
    comparison.measure_writes("HNSW: update a number", changes)


def compare_memory(comparison: Comparison, options: argparse.Namespace) -> None:
    count = comparison.load(map(Corpus(options.words).hash, range(options.documents)))
    vectors = made_up_vectors(min(options.vectors, MAX_WEIGHED_VECTORS), options.dimension)
    weighed = comparison.load([b"HSET", b"vector:%d" % number, b"v", each] for number, each in enumerate(vectors))
    comparison.measure_index("a tag and a number", f"PREFIX 1 doc: SCHEMA {TAG_AND_NUMBER}", count)
    seconds = comparison.measure_index("two texts", f"PREFIX 1 doc: SCHEMA {TEXTS}", count)
    for kind in ("FLAT", "HNSW") if weighed else ():
        schema = vector_field(kind, options.dimension)
        comparison.measure_index(f"{kind} vector", f"PREFIX 1 vector: SCHEMA {schema}", weighed)
    comparison.add_times("index an existing document", seconds, count)


PARTS = {
    "hashes": compare_hashes,
    "json": compare_json,
    "vectors": compare_vectors,
    "mixed": compare_mixed,
    "memory": compare_memory,
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", required=True, help="command of the server to measure")
    parser.add_argument("--peer", help="command of a server with RediSearch; by default that in build/reference")
    parser.add_argument("--parts", default=",".join(PARTS), help="default: %(default)s")
    parser.add_argument("--documents", type=int, default=100_000)
    parser.add_argument("--words", type=int, default=20, help="in the longer of a document's two texts")
    parser.add_argument("--vectors", type=int, default=50_000)
    parser.add_argument("--dimension", type=int, default=384)
    parser.add_argument("--write", type=Path, help="folder with benchmark.rst")
    options = parse_options(parser, documents=50_000, vectors=10_000)
    rows = []
    for part in options.parts.split(","):
        with running_all({"miniredis": options.server, "RediSearch": options.peer or reference("search")}) as servers:
            comparison = Comparison(servers)
            warm_up(comparison)
            PARTS[part](comparison, options)
            rows += comparison.rows
    sizes = (
        f"{options.documents:,} documents of {options.words + 4} words; "
        f"{options.vectors:,} vectors of {options.dimension} numbers."
    )
    figures = f"{sizes}\n\n{grid(['figure', 'miniredis', 'RediSearch', 'ratio'], rows)}"
    print(figures)
    if options.write is not None:
        write_figures(options.write / "benchmark.rst", "bench/search.py", figures)


if __name__ == "__main__":
    main()
