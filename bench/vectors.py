"""Compares vector sets with Redis 8 in the same run: `python bench/vectors.py --server COMMAND --peer COMMAND`.

Both servers get the same vectors in turn, so that a busy machine slows both.  The results are additions per second, the
time of a search for ten elements, how many of the ten nearest it finds (recall), memory, and how long another client
waited for its replies meanwhile.  `{port}` and `{dir}` in the commands are replaced.
"""

import argparse
import random
import time
from array import array
from collections.abc import Iterator
from pathlib import Path

from clients import Client, Watch
from figures import parse_options, write_figures
from servers import Server, grid, reference, running_all

from miniredis.datatypes.vectors.vector_index import FlatIndex

BATCH = 50
WANTED = 10


def made_up_vectors(count: int, dimension: int) -> Iterator[bytes]:
    """Vectors between a few of 400 directions, with noise, similar to embeddings of texts on common subjects."""
    chance = random.Random(1)
    noise = array("f", [chance.gauss(0, 0.3) for _ in range(100_003 + dimension)])
    directions = [array("f", [chance.gauss(0, 1) for _ in range(dimension)]) for _ in range(400)]
    for _ in range(count):
        start = chance.randrange(100_003)
        one, two, three = chance.sample(directions, 3)
        a, b = chance.random(), chance.random()
        parts = zip(one, two, three, noise[start : start + dimension], strict=True)
        yield array("f", [x + a * y + b * z + rest for x, y, z, rest in parts]).tobytes()


def measure(servers: list[Server], count: int, dimension: int, searches: int) -> list[list[str]]:
    vectors = list(made_up_vectors(count + searches, dimension))
    queries = vectors[count:]
    truth = FlatIndex(dimension, b"COSINE", b"f32")
    clients = [Client(server) for server in servers]
    before = [server.resident_bytes() for server in servers]
    spent_before = [server.cpu_seconds() for server in servers]
    adding = [0.0 for _ in servers]
    watches = [Watch(server) for server in servers]
    for watch in watches:
        watch.start()
    for first in range(0, count, BATCH):
        commands = []
        for label in range(first, min(first + BATCH, count)):
            truth.add(label, vectors[label])
            commands.append([b"VADD", b"k", b"FP32", vectors[label], b"%d" % label])
        for place, client in enumerate(clients):
            start = time.perf_counter()
            client.pipeline(commands)
            adding[place] += time.perf_counter() - start
    for watch in watches:
        watch.ended.set()
        watch.join()
    spent = [server.cpu_seconds() for server in servers]
    memory = [server.resident_bytes() - held for server, held in zip(servers, before, strict=True)]
    searching = [0.0 for _ in servers]
    found = [0 for _ in servers]
    for first in range(0, searches, BATCH):
        some = queries[first : first + BATCH]
        nearest = [{b"%d" % label for _, label in truth.search(query, WANTED, 0, None)} for query in some]
        for place, client in enumerate(clients):
            start = time.perf_counter()
            replies = client.pipeline([[b"VSIM", b"k", b"FP32", query] for query in some])
            searching[place] += time.perf_counter() - start
            for wanted, reply in zip(nearest, replies, strict=True):
                assert isinstance(reply, list)
                found[place] += len(wanted.intersection(reply))
    cpu_adding = [1000 * (after - start) / count for start, after in zip(spent_before, spent, strict=True)]
    cpu_searching = [
        1000 * (server.cpu_seconds() - start) / searches for server, start in zip(servers, spent, strict=True)
    ]
    figures = {
        "VADD a second": [count / seconds for seconds in adding],
        "VADD, ms of CPU": cpu_adding,
        "VSIM, ms": [seconds / searches * 1000 for seconds in searching],
        "VSIM, ms of CPU": cpu_searching,
        f"recall@{WANTED}": [hits / searches / WANTED for hits in found],
        "memory, MB": [size / 1e6 for size in memory],
        "99.9% of PINGs meanwhile, ms": [
            1000 * sorted(watch.waits)[-len(watch.waits) // 1000 - 1] for watch in watches
        ],
    }
    return [[name, *(f"{each:.4g}" for each in pair), f"{pair[0] / pair[1]:.2f}"] for name, pair in figures.items()]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", required=True, help="command of the server to measure")
    parser.add_argument("--peer", default=reference("redis8"), help="command of a redis-server 8")
    parser.add_argument("--vectors", type=int, default=50_000)
    parser.add_argument("--dimension", type=int, default=384)
    parser.add_argument("--searches", type=int, default=1000)
    parser.add_argument("--write", type=Path, help="folder with benchmark.rst")
    arguments = parse_options(parser, vectors=10_000)
    with running_all({"miniredis": arguments.server, "Redis": arguments.peer}) as servers:
        rows = measure(servers, arguments.vectors, arguments.dimension, arguments.searches)
    table = grid(
        [f"{arguments.vectors:,} vectors of {arguments.dimension} numbers", "miniredis", "Redis 8", "ratio"], rows
    )
    print(table)
    if arguments.write is not None:
        write_figures(arguments.write / "benchmark.rst", "bench/vectors.py", table)


if __name__ == "__main__":
    main()
