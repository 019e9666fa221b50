"""Measures how long queries delay other clients: `python bench/search_stalls.py --server COMMAND`.

While one client runs a long query, another process sends one PING after the other, until the server has freed the
query's memory.  The figure is the longest wait for a PING in the best of some rounds: other programs only add to it.
`{port}` and `{dir}` in the command are replaced.
"""

from __future__ import annotations

import argparse
import multiprocessing
import time
from multiprocessing.synchronize import Event

from clients import Client
from search import BATCH, SCHEMA, Command, Corpus, batches, command
from servers import Server, grid
from vectors import made_up_vectors

DIMENSION = 32
ROUNDS = 3
#: PINGs go on for this long after the reply, and as long again as the query took.
AFTER_S = 0.1
TITLES = "AGGREGATE * LOAD 1 @title"
#: Name of a row -> the command without "FT." and the index.  `{half}`: half the number of documents.
QUERIES = {
    "prefix": "SEARCH ba*",
    "infix": "SEARCH *bado*",
    "fuzzy word": "SEARCH %%%badoguka%%%",
    "late page by score": "SEARCH -ba* LIMIT {half} 10",
    "late page by number": "SEARCH * SORTBY price LIMIT {half} 10",
    "late page by text": "SEARCH * SORTBY title LIMIT {half} 10",
    "2,000 documents": "SEARCH * SORTBY title LIMIT 0 2000",
    "half of the documents": "SEARCH * LIMIT 0 {half}",
    "many nearest vectors": "SEARCH '-bado*=>[KNN {half} @v $q]' NOCONTENT",
    "vectors in a radius": "SEARCH '@v:[VECTOR_RANGE 2 $q]' NOCONTENT",
    "hybrid, wide window": "HYBRID SEARCH -ba* VSIM @v $q KNN 2 K 10000 COMBINE RRF 2 WINDOW 10000",
    "hybrid, radius": "HYBRID SEARCH ba* VSIM @v $q RANGE 2 RADIUS 2",
    "a group per document": f"{TITLES} GROUPBY 1 @title REDUCE COUNT 0 LIMIT 0 10",
    "a list per document": f"{TITLES} GROUPBY 1 @title REDUCE TOLIST 1 @price LIMIT 0 10",
    "distinct values": f"{TITLES} GROUPBY 0 REDUCE COUNT_DISTINCT 1 @title",
    "one long list": f"{TITLES} GROUPBY 0 REDUCE TOLIST 1 @title",
    "collected rows": f"{TITLES} GROUPBY 0 REDUCE COLLECT 7 FIELDS 1 @title SORTBY 2 @price DESC",
    "quantiles": "AGGREGATE * APPLY @price%30 AS g GROUPBY 1 @g REDUCE QUANTILE 2 @price 0.5",
    "sorted expression": "AGGREGATE * APPLY sqrt(@price) AS x SORTBY 2 @x DESC MAX 5000",
    "late page of rows": f"{TITLES} SORTBY 2 @title DESC LIMIT {{half}} 10",
    "all rows": TITLES,
}


def fill(server: Server, count: int) -> bytes:
    """Create the index and its documents; returns a vector for queries."""
    client, corpus = Client(server), Corpus()
    field = f"v VECTOR FLAT 6 TYPE FLOAT32 DIM {DIMENSION} DISTANCE_METRIC COSINE"
    client.pipeline([command(f"FT.CREATE texts SCHEMA {SCHEMA} {field}")])
    vectors = made_up_vectors(count + 1, DIMENSION)
    for batch in batches([[*corpus.document(number), b"v", next(vectors)] for number in range(count)], BATCH):
        client.pipeline(batch)
    return next(vectors)


def ask(server: Server, query: Command, start: Event) -> None:
    client = Client(server)
    start.wait()
    before = time.perf_counter()
    client.pipeline([query])
    time.sleep(AFTER_S + time.perf_counter() - before)


def longest_wait_ms(server: Server, query: Command) -> float:
    context = multiprocessing.get_context("fork")
    start = context.Event()
    asking = context.Process(target=ask, args=(server, query, start))
    asking.start()
    client = Client(server)
    longest = 0.0
    start.set()
    while asking.is_alive():
        before = time.perf_counter()
        client.pipeline([[b"PING"]])
        longest = max(longest, time.perf_counter() - before)
        time.sleep(0.0002)
    if asking.exitcode:
        raise SystemExit("the query failed")
    return 1000 * longest


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", required=True, help="command of the server to measure")
    parser.add_argument("--documents", type=int, default=100_000)
    parser.add_argument("rows", nargs="*", help="names of the rows to measure; all by default")
    arguments = parser.parse_args()
    rows = []
    server = Server("ours", arguments.server)
    try:
        server.wait_ready()
        vector = fill(server, arguments.documents)
        for name in arguments.rows or QUERIES:
            verb, rest = QUERIES[name].format(half=arguments.documents // 2).split(" ", 1)
            dialect = "" if verb == "HYBRID" else "DIALECT 2"
            query = [*command(f"FT.{verb} texts {rest} {dialect} TIMEOUT 0 PARAMS 2 q"), vector]
            rows.append([name, f"{min(longest_wait_ms(server, query) for _ in range(ROUNDS)):.1f}"])
    finally:
        server.stop()
    print(grid(["query", "longest wait, ms"], rows))


if __name__ == "__main__":
    main()
