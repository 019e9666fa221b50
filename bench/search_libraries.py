"""Compares search with tantivy and faiss: `python bench/search_libraries.py --server COMMAND`.

A time is the CPU time of the server for a pipelined query, or that of the library for a call in one thread; the least
of some rounds counts.  The queries of a row differ, and are more than the server keeps parsed.  Both sides parse the
query, stem, rank by BM25, count all matches and return the ten best without their fields.  The graphs have the same M,
and faiss gets the least ef with which it finds as many of the nearest vectors as the server.  It gets a filter as a
bitmap, which numpy computes for each query, and compares all allowed vectors if the server does.  `{port}` and `{dir}`
in the command are replaced.

The data has two shapes.  "prose": short documents of real sentences, and vectors in clusters.  "zipf": long documents
whose words follow Zipf's law, and long vectors with few hidden dimensions, like those of a language model.
"""

import argparse
import math
import random
import re
import sysconfig
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import accumulate
from pathlib import Path
from statistics import geometric_mean
from typing import Any

import faiss
import numpy as np
import tantivy
from clients import Client
from figures import parse_options, write_figures
from search import batches
from search_corpus import Command, command
from servers import Server, grid, started

from miniredis.modules.search.analysis.tokenizer import STOPWORDS
from miniredis.modules.search.index.vector import SMALL_SHARE

QUERIES = 500
PIPELINE = 50
ROUNDS = 3
WANTED = 10
SENTENCES_OF_DOCUMENT = 4
LINKS, EF_CONSTRUCTION = 16, 100
EF_OF_SHAPE = {"prose": 64, "zipf": 60}
ZIPF_DOCUMENTS, ZIPF_WORDS, ZIPF_VOCABULARY, ZIPF_DIMENSION, HIDDEN_DIMENSIONS = 30_000, 80, 20_000, 384, 24
#: faiss tries these powers of a factor on the server's ef, until its recall is at most the margin below the server's.
EFFORT_STEP, EFFORT_STEPS, RECALL_MARGIN = 1.1, range(-7, 30), 0.001
SHARES = (0.001, 0.01, 0.05, 0.2, 0.5, 0.9)
OPTIONS = command("NOCONTENT DIALECT 2 TIMEOUT 0")
#: Name of a row -> the number of words, and what joins them for miniredis and for tantivy.
TEXT_ROWS = {
    "one word": (1, "", ""),
    "two words": (2, " ", " AND "),
    "any of three words": (3, "|", " OR "),
    "any of ten words": (10, "|", " OR "),
}
#: A name, the seconds of both sides, and what both have found.
type Row = tuple[str, float, float, str]


def sentences_of(files: list[Path]) -> list[list[str]]:
    """The sentences of text files without their stop words; by default those of the standard library's docstrings."""
    texts = [path.read_text(errors="replace") for path in files]
    if not files:
        library = Path(sysconfig.get_path("stdlib"))
        for path in sorted([*library.glob("*.py"), *library.glob("*/*.py")]):
            if path.parent.name not in ("test", "site-packages"):
                texts += path.read_text(errors="replace").split('"""')[1::2]
    sentences = dict.fromkeys(each for text in texts for each in re.split(r"[.?!]\s", text.lower()))
    split = (re.findall("[a-z]{2,30}", each) for each in sentences)
    kept = ([word for word in words if word.encode() not in STOPWORDS] for words in split)
    return [words for words in kept if 4 <= len(words) <= 60]


def run(server: Server, commands: list[Command]) -> list[Any]:
    client = Client(server)
    return [reply for batch in batches(commands, PIPELINE) for reply in client.pipeline(batch)]


def measure(server: Server, commands: list[Command], calls: list[Callable[[], Any]]) -> tuple[float, float, Any, Any]:
    """The seconds for one command and for one call, and the results of both.  They take short turns."""
    client, starts = Client(server), range(0, QUERIES, PIPELINE)
    ours, theirs = dict.fromkeys(starts, math.inf), dict.fromkeys(starts, math.inf)
    for _ in range(ROUNDS):
        replies, results = [], []
        for start in starts:
            before = server.cpu_seconds()
            replies += client.pipeline(commands[start : start + PIPELINE])
            ours[start] = min(ours[start], server.cpu_seconds() - before)
            before = time.process_time()
            results += [call() for call in calls[start : start + PIPELINE]]
            theirs[start] = min(theirs[start], time.process_time() - before)
    return sum(ours.values()) / QUERIES, sum(theirs.values()) / QUERIES, replies, results


def dimension_of(shape: str, options: argparse.Namespace) -> int:
    return int(options.dimension) if shape == "prose" else ZIPF_DIMENSION


def texts_of(shape: str, count: int, options: argparse.Namespace, chance: random.Random) -> list[str]:
    if shape == "prose":
        sentences = [" ".join(words) for words in sentences_of(options.prose)]
        return [" ".join(chance.sample(sentences, SENTENCES_OF_DOCUMENT)) for _ in range(count)]
    words = [f"w{rank}" for rank in range(ZIPF_VOCABULARY)]
    weights = list(accumulate(1 / (rank + 1) for rank in range(ZIPF_VOCABULARY)))
    return [" ".join(chance.choices(words, cum_weights=weights, k=ZIPF_WORDS)) for _ in range(count)]


def points_of(shape: str, count: int, dimension: int, chance: np.random.Generator) -> Any:
    if shape == "prose":
        centres = chance.standard_normal((200, dimension), np.float32)
        return chance.choice(centres, count) + chance.standard_normal((count, dimension), np.float32)
    hidden = chance.standard_normal((count, HIDDEN_DIMENSIONS), np.float32)
    return hidden @ chance.standard_normal((HIDDEN_DIMENSIONS, dimension), np.float32)


def compare_texts(server: Server, shape: str, count: int, options: argparse.Namespace) -> Iterator[Row]:
    chance = random.Random(1)
    texts = texts_of(shape, count, options, chance)
    run(server, [command("FT.CREATE texts PREFIX 1 text: SCHEMA body TEXT")])
    run(server, [[b"HSET", b"text:%d" % number, b"body", text.encode()] for number, text in enumerate(texts)])
    index = tantivy.Index(tantivy.SchemaBuilder().add_text_field("body", tokenizer_name="en_stem").build())
    writer = index.writer(1_000_000_000, 1)
    for text in texts:
        writer.add_document(tantivy.Document(body=text))
    writer.commit()
    writer.wait_merging_threads()
    index.reload()
    searcher = index.searcher()

    def search(query: str) -> int:
        return searcher.search(index.parse_query(query, ["body"]), WANTED, count=True).count

    for name, (size, our_joint, their_joint) in TEXT_ROWS.items():
        queries: dict[tuple[str, ...], None] = {}
        while len(queries) < QUERIES:
            queries[tuple(chance.sample(chance.choice(texts).split(), size))] = None
        commands = [[b"FT.SEARCH", b"texts", our_joint.join(words).encode(), *OPTIONS] for words in queries]
        calls = [partial(search, their_joint.join(words)) for words in queries]
        ours, theirs, replies, totals = measure(server, commands, calls)
        matches = sum(int(reply[0]) for reply in replies)
        yield name, ours, theirs, f"matches {matches // QUERIES:,} and {sum(totals) // QUERIES:,}"


def compare_vectors(server: Server, shape: str, count: int, options: argparse.Namespace) -> Iterator[Row]:
    chance, dimension, ef = np.random.default_rng(1), dimension_of(shape, options), EF_OF_SHAPE[shape]
    points = points_of(shape, count + QUERIES, dimension, chance)
    vectors, queries, ranks = points[:count], points[count:, None], chance.permutation(count).astype(np.int32)
    field = f"HNSW 10 TYPE FLOAT32 DIM {dimension} DISTANCE_METRIC L2 M {LINKS} EF_CONSTRUCTION {EF_CONSTRUCTION}"
    run(server, [command(f"FT.CREATE points PREFIX 1 point: SCHEMA rank NUMERIC v VECTOR {field}")])
    writes = [[b"HSET", b"point:%d" % n, b"rank", b"%d" % ranks[n], b"v", vectors[n].tobytes()] for n in range(count)]
    faiss.omp_set_num_threads(1)
    graph = faiss.IndexHNSWFlat(dimension, LINKS)
    graph.hnsw.efConstruction = EF_CONSTRUCTION
    with ThreadPoolExecutor(1) as pool:  # building the two graphs takes most of the time
        loading = pool.submit(run, server, writes)
        graph.add(vectors)
        loading.result()
    flat = faiss.downcast_index(graph.storage)

    def search(index: Any, effort: int, query: Any, low: int, size: int) -> Any:
        if size == count:
            graph.hnsw.efSearch = effort
            return index.search(query, WANTED)[1][0]
        bits = np.packbits((ranks >= low) & (ranks < low + size), bitorder="little")
        parameters = faiss.SearchParametersHNSW(sel=faiss.IDSelectorBitmap(bits), efSearch=effort)
        return index.search(query, WANTED, params=parameters)[1][0]

    for share in (1, *SHARES):
        size = int(share * count)
        cases = [(query, int(chance.integers(count - size + 1)), size) for query in queries]
        commands = []
        for query, low, _ in cases:
            text = ("*" if share == 1 else f"@rank:[{low} ({low + size}]") + f"=>[KNN {WANTED} @v $q EF_RUNTIME {ef}]"
            commands.append([b"FT.SEARCH", b"points", text.encode(), *OPTIONS, b"PARAMS", b"2", b"q", query.tobytes()])
        nearest = [set(search(flat, ef, *case)) for case in cases]
        our_recall = recall_of(nearest, [[int(key[6:]) for key in reply[1:]] for reply in run(server, commands)])
        index = flat if share < SMALL_SHARE else graph
        for effort in (round(ef * EFFORT_STEP**step) for step in EFFORT_STEPS):
            calls = [partial(search, index, effort, *case) for case in cases]
            their_recall = recall_of(nearest, [call() for call in calls])
            if their_recall >= our_recall - RECALL_MARGIN:
                break
        ours, theirs, _, _ = measure(server, commands, calls)
        found = f"recall {our_recall:.3f} and {their_recall:.3f}" + f" (ef {effort})" * (index is graph)
        yield "KNN" if share == 1 else f"KNN among {100 * share:g}%", ours, theirs, found


def recall_of(nearest: list[set[int]], found: list[Any]) -> float:
    return sum(map(len, map(set.intersection, nearest, found, strict=False))) / len(nearest) / WANTED


def table_of(rows: list[Row]) -> str:
    lines = [
        [name, f"{1e3 * ours:.3f}", f"{1e3 * theirs:.3f}", f"{ours / theirs:.2f}", found]
        for name, ours, theirs, found in rows
    ]
    mean = geometric_mean(ours / theirs for _, ours, theirs, _ in rows)
    lines.append(["geometric mean", "", "", f"{mean:.2f}", ""])
    return grid(["query", "miniredis, ms", "library, ms", "ratio", "found by each"], lines)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", required=True, help="command of the server to measure")
    parser.add_argument("--sizes", type=int, nargs="*", default=[50_000, 500_000], help="documents of prose")
    parser.add_argument("--prose", type=Path, nargs="+", default=[], help="English text files to draw sentences from")
    parser.add_argument("--dimension", type=int, default=128)
    parser.add_argument("--write", type=Path, help="folder with benchmark.rst")
    options = parse_options(parser, sizes=[50_000])
    parts = []
    for shape, count in [*(("prose", size) for size in options.sizes), ("zipf", ZIPF_DOCUMENTS)]:
        rows: list[Row] = []
        for compare in (compare_texts, compare_vectors):
            with started("miniredis", options.server) as server:
                rows += compare(server, shape, count, options)
        kind = "documents" if shape == "prose" else "documents by Zipf's law"
        parts.append(f"{count:,} {kind}; vectors of {dimension_of(shape, options)} numbers.\n\n{table_of(rows)}")
        print(parts[-1], end="\n\n", flush=True)
    if options.write is not None:
        write_figures(options.write / "benchmark.rst", "bench/search_libraries.py", "\n\n".join(parts))


if __name__ == "__main__":
    main()
