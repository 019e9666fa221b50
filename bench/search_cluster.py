"""Measures search in a cluster that grows, shrinks and fails over: `python bench/search_cluster.py --server COMMAND`.

Three shards and an empty one have a replica each, and use TLS.  Clients search on all nodes while others change the
stock of products, which indexes them again but changes no reply.  So a reply is wrong if it differs from that of one
server with the same documents; an error is wrong, too.  The operator repeats this until enough replies are checked:
grow by MIGRATESLOTS, fail over, move slots key by key, and shrink.  At the end a primary is killed; the waits of writes
and GETs are measured until then.
"""

import argparse
import multiprocessing
import random
import struct
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import ExitStack
from itertools import count, cycle
from pathlib import Path

import hiredis
import trustme
from figures import machine, parse_options, write_figures
from search_clients import Address, Link, Reply, Script, run_clients
from search_corpus import GENRES, Command, Corpus
from servers import Server, frame, free_port, grid, started, wait_for

from miniredis.keyspace.slots import SLOTS, key_slot

SHARDS = 3
DIMENSION = 32
#: Each shard gives its first slots to the new one; the first shard then sends some more key by key.
MOVED_AT_ONCE = SLOTS // 12
MOVED_BY_KEYS = 30
BATCH = 500
GET_PAUSE_S = 0.005
QUERIES = (
    "FT.SEARCH shop {frequent} SORTBY rank LIMIT 0 10 RETURN 1 rank",
    "FT.SEARCH shop '{frequent} @price:[{low} {high}]' SORTBY rank DESC LIMIT 5 10 NOCONTENT",
    "FT.SEARCH shop * LIMIT 0 0",
    "FT.AGGREGATE shop @genre:{{g{genre}}} GROUPBY 0 REDUCE COUNT 0 AS count REDUCE SUM 1 @price AS sum",
)
#: Set when the load, and when the measuring of waits, is to end; the processes of the clients inherit them.
is_over, waits_are_over = multiprocessing.Event(), multiprocessing.Event()


def vector(chance: random.Random) -> bytes:
    return struct.pack(f"{DIMENSION}f", *[chance.random() for _ in range(DIMENSION)])


def creation(algorithm: str) -> bytes:
    fields = "title TEXT body TEXT genre TAG price NUMERIC SORTABLE rank NUMERIC SORTABLE stock NUMERIC"
    vectors = f"v VECTOR {algorithm} 6 TYPE FLOAT32 DIM {DIMENSION} DISTANCE_METRIC L2"
    return frame(*f"FT.CREATE shop PREFIX 1 doc: SCHEMA {fields} {vectors}".split())


def store(port: int, documents: list[Command]) -> None:
    link = Link(Address(port))
    for first in range(0, len(documents), BATCH):
        link.call([frame(*each) for each in documents[first : first + BATCH]])


def ask(link: Link, *requests: bytes) -> Reply:
    """The last reply, which may be an error."""
    link.send(list(requests))
    while (replies := link.receive()) is None:
        pass
    return replies[-1]


def expected_replies(command: str, corpus: Corpus, documents: list[Command]) -> list[tuple[bytes, Reply]]:
    """The filter of the KNN queries leaves so few vectors that a graph is not used: their results are exact."""
    chance = random.Random(2)
    requests = [frame(*query) for template in QUERIES for query in corpus.queries(template)]
    for genre in range(GENRES):
        options = ["SORTBY", "far", "NOCONTENT", "PARAMS", 2, "q", vector(chance), "DIALECT", 2]
        requests.append(frame("FT.SEARCH", "shop", f"@genre:{{g{genre}}}=>[KNN 10 @v $q AS far]", *options))
    chance.shuffle(requests)
    with started("single", command) as single:
        link = Link(Address(single.port))
        link.call([creation("FLAT")])
        store(single.port, documents)
        return list(zip(requests, link.call(requests), strict=True))


class Node:
    def __init__(self, stack: ExitStack, command: str, pem: Path, authority: Path) -> None:
        self.tls_port, self.bus_port = free_port(), free_port()
        self.address = Address(self.tls_port, authority.read_text())
        directives = (
            f"--bind 127.0.0.1 --cluster-enabled yes --cluster-port {self.bus_port} --tls-port {self.tls_port} "
            f"--tls-cert-file {pem} --tls-key-file {pem} --tls-ca-cert-file {authority} --tls-auth-clients no "
            "--tls-cluster yes --tls-replication yes --cluster-allow-replica-migration no --repl-diskless-sync-delay 0"
        )
        self.server: Server = stack.enter_context(started("node", f"{command} {directives}"))
        self.link = Link(Address(self.server.port))
        self.id = self.call("CLUSTER", "MYID")

    def call(self, *words: object) -> Reply:
        return self.link.call([frame(*words)])[0]


def first_slot(shard: int) -> int:
    return SLOTS * shard // SHARDS


class Shop:
    """The cluster and its operator.  Each shard is a list of its primary and its replica; the last has no slots."""

    def __init__(self, nodes: list[Node]) -> None:
        self.nodes = nodes
        self.shards = [nodes[at : at + 2] for at in range(0, len(nodes), 2)]
        for number, node in enumerate(nodes):
            node.call("CLUSTER", "SET-CONFIG-EPOCH", number + 1)
        for shard in range(SHARDS):
            self.shards[shard][0].call("CLUSTER", "ADDSLOTSRANGE", first_slot(shard), first_slot(shard + 1) - 1)
        for node in nodes[1:]:
            node.call("CLUSTER", "MEET", "127.0.0.1", nodes[0].tls_port, nodes[0].bus_port)
        for node in nodes:
            until(lambda node=node: all(each.id in node.call("CLUSTER", "NODES") for each in nodes))
            wait_for(node.server, "CLUSTER INFO", b"state:ok")
        for primary, replica in self.shards:
            replica.call("CLUSTER", "REPLICATE", primary.id)
        self.settle()
        nodes[0].link.call([creation("HNSW")])

    def settle(self) -> None:
        for _, replica in self.shards:
            wait_for(replica.server, "INFO replication", b"master_link_status:up")

    def fill(self, documents: list[Command]) -> None:
        with ThreadPoolExecutor(SHARDS) as pool:
            ports = [primary.server.port for primary, _ in self.shards[:SHARDS]]
            shares = [range(first_slot(shard), first_slot(shard + 1)) for shard in range(SHARDS)]
            list(pool.map(store, ports, [[each for each in documents if key_slot(each[1]) in own] for own in shares]))
        for primary, replica in self.shards:
            until(lambda primary=primary, replica=replica: primary.call("DBSIZE") == replica.call("DBSIZE"))

    def move(self, source: Node, target: Node, first: int, last: int) -> None:
        source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", first, last, "NODE", target.id)
        until(lambda: {b"success", b"failed"} & {*source.call("CLUSTER", "GETSLOTMIGRATIONS")[0]})
        if b"failed" in (migration := source.call("CLUSTER", "GETSLOTMIGRATIONS")[0]):
            raise SystemExit(f"slots have not moved: {migration}")

    def move_by_keys(self, source: Node, target: Node, slot: int) -> None:
        target.call("CLUSTER", "SETSLOT", slot, "IMPORTING", source.id)
        source.call("CLUSTER", "SETSLOT", slot, "MIGRATING", target.id)
        while keys := source.call("CLUSTER", "GETKEYSINSLOT", slot, 3):
            source.call("MIGRATE", "127.0.0.1", target.tls_port, "", 0, 10_000, "KEYS", *keys)
        for node in (target, source):
            node.call("CLUSTER", "SETSLOT", slot, "NODE", target.id)

    def fail_over(self, shard: list[Node]) -> None:
        shard.reverse()
        shard[0].call("CLUSTER", "FAILOVER")
        until(lambda: shard[0].call("ROLE")[0] == b"master" and shard[1].call("ROLE")[0] == b"slave")
        self.settle()
        for node in self.nodes:
            until(lambda node=node: b" master " in line_of(node, shard[0]).replace(b"myself,", b""))

    def grow_and_shrink(self) -> None:
        *old, new = self.shards
        for number, shard in enumerate(old):
            self.move(shard[0], new[0], first_slot(number), first_slot(number) + MOVED_AT_ONCE - 1)
        self.fail_over(old[1])
        for slot in range(MOVED_AT_ONCE, MOVED_AT_ONCE + MOVED_BY_KEYS):
            self.move_by_keys(old[0][0], new[0], slot)
        for number, shard in enumerate(old):
            end = first_slot(number) + MOVED_AT_ONCE + (MOVED_BY_KEYS if number == 0 else 0)
            self.move(new[0], shard[0], first_slot(number), end - 1)

    def kill_primary(self) -> None:
        primary, replica = self.shards[2]
        primary.server.process.kill()
        until(lambda: replica.call("ROLE")[0] == b"master")
        time.sleep(2)


def line_of(node: Node, other: Node) -> bytes:
    return next(line for line in node.call("CLUSTER", "NODES").splitlines() if line.startswith(other.id))


def until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 600
    while not condition():
        if time.monotonic() > deadline:
            raise SystemExit("the cluster makes no progress")
        time.sleep(0.1)


def search(address: Address, queries: list[tuple[bytes, Reply]], verdicts: Counter[str], lock: threading.Lock) -> None:
    link = Link(address)
    for request, expected in cycle(queries):
        if is_over.is_set():
            return
        reply = ask(link, request)
        with lock:
            verdicts["right" if reply == expected else f"{reply}"[:100]] += 1


def write(port: int, documents: int, seed: int) -> float:
    """Returns the longest wait in seconds, with its redirections."""
    chance, links, ports, longest_s = random.Random(seed), {}, {}, 0.0
    while not waits_are_over.is_set():
        key = b"doc:%d" % chance.randrange(documents)
        requests, slot = [frame("HINCRBY", key, "stock", 1)], key_slot(key)
        next_port, began = ports.get(slot, port), time.monotonic()
        while True:
            link = links.get(next_port) or links.setdefault(next_port, Link(Address(next_port)))
            if not isinstance(reply := ask(link, *requests), hiredis.ReplyError):
                break
            if not str(reply).startswith(("MOVED", "ASK")):
                raise SystemExit(f"a write was refused: {reply}")
            next_port = ports[slot] = int(str(reply).rpartition(":")[2])
            requests = [frame("ASKING")] * str(reply).startswith("ASK") + requests[-1:]
        longest_s = max(longest_s, time.monotonic() - began)
    return longest_s


def write_in_threads(port: int, documents: int, writers: int) -> float:
    with ThreadPoolExecutor(writers) as pool:
        return max(pool.map(lambda seed: write(port, documents, seed), range(writers)))


def time_gets(ports: list[int]) -> list[float]:
    """Each node is a source at some time.  The slot of the key never moves, so a node has it or redirects at once."""
    key = next(key for number in count() if key_slot(key := b"plain:%d" % number) == first_slot(1) - 1)
    waits = []
    for link in cycle([Link(Address(port)) for port in ports]):
        if waits_are_over.wait(GET_PAUSE_S):
            break
        began = time.monotonic()
        ask(link, frame("GET", key))
        waits.append(time.monotonic() - began)
    return sorted(waits)


def cpu_ms_of_a_query(shop: Shop, queries: list[tuple[bytes, Reply]], clients: int, seconds: float) -> float:
    """The CPU time of all nodes together, while the clients ask one of them."""
    answered = count()

    def script(first: int) -> Script:
        for request, expected in cycle(queries[first:] + queries[:first]):
            if (yield [request]) != [expected]:
                raise SystemExit(f"a wrong reply to {request!r}")
            next(answered)

    scripts = {Link(shop.nodes[0].address): script(number * 7 % len(queries)) for number in range(clients)}
    before_s = sum(node.server.cpu_seconds() for node in shop.nodes)
    run_clients(scripts, seconds)
    spent_s = sum(node.server.cpu_seconds() for node in shop.nodes) - before_s
    for link in scripts:
        link.socket.close()
    return 1000 * spent_s / next(answered)


def measure(shop: Shop, queries: list[tuple[bytes, Reply]], options: argparse.Namespace) -> list[list[str]]:
    few_ms, many_ms = (cpu_ms_of_a_query(shop, queries, clients, options.seconds) for clients in (10, 500))
    verdicts: Counter[str] = Counter()
    lock, lasting = threading.Lock(), [node for node in shop.nodes if node is not shop.shards[2][0]]
    with ProcessPoolExecutor(2, multiprocessing.get_context("fork")) as pool, ThreadPoolExecutor(99) as threads:
        writes = pool.submit(write_in_threads, shop.nodes[0].server.port, options.documents, options.writers)
        gets = pool.submit(time_gets, [node.server.port for node in shop.nodes])
        searchers = [
            threads.submit(search, node.address, random.sample(queries, len(queries)), verdicts, lock)
            for node, _ in zip(cycle(lasting), range(options.searchers))
        ]
        try:
            shop.grow_and_shrink()
            while verdicts.total() < options.replies:
                shop.grow_and_shrink()
            waits_are_over.set()
            write_s, waits = writes.result(), gets.result()
            shop.kill_primary()
        finally:
            waits_are_over.set()
            is_over.set()
        for each in searchers:
            each.result()
    total, right = verdicts.total(), verdicts.pop("right", 0)
    print(f"wrong replies: {verdicts.most_common(5) or 'none'}", flush=True)
    most_ms = 1000 * waits[len(waits) * 99 // 100]
    return [
        [
            "replies during growing, shrinking and failovers",
            "0 wrong of 10,000",
            f"{total - right:,} wrong of {total:,}",
        ],
        ["longest wait of a write, ms", "200", f"{1000 * write_s:.0f}"],
        ["longest wait of a GET on a source, ms", "50", f"{1000 * waits[-1]:.0f} (99%: {most_ms:.0f})"],
        [
            "CPU time of a query, 500 clients / 10",
            "1.2",
            f"{many_ms / few_ms:.2f} ({many_ms:.2f} ms / {few_ms:.2f} ms)",
        ],
    ]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", required=True, help="command of the server to measure")
    parser.add_argument("--documents", type=int, default=100_000)
    parser.add_argument("--searchers", type=int, default=20)
    parser.add_argument("--writers", type=int, default=5)
    parser.add_argument("--replies", type=int, default=10_000, help="the least number that is checked")
    parser.add_argument("--seconds", type=float, default=10, help="of each measurement of CPU time")
    parser.add_argument("--write", type=Path, help="folder with benchmark.rst")
    options = parse_options(parser, documents=20_000, replies=2000, seconds=3)
    corpus, chance = Corpus(), random.Random(1)
    documents = [[*corpus.hash(at), b"rank", b"%d" % at, b"v", vector(chance)] for at in range(options.documents)]
    queries = expected_replies(options.server, corpus, documents)
    with ExitStack() as stack:
        folder, authority = stack.enter_context(tempfile.TemporaryDirectory(prefix="bench-tls-")), trustme.CA()
        files = Path(folder, "node.pem"), Path(folder, "authority.pem")
        authority.issue_cert("127.0.0.1").private_key_and_cert_chain_pem.write_to_path(files[0])
        authority.cert_pem.write_to_path(files[1])
        shop = Shop([Node(stack, options.server, *files) for _ in range(2 * SHARDS + 2)])
        shop.fill(documents)
        rows = measure(shop, queries, options)
    sizes = (
        f"{options.documents:,} documents with vectors of {DIMENSION} numbers, {options.searchers} searching and "
        f"{options.writers} writing clients.\nAll {len(shop.nodes)} nodes and the clients share {machine()}."
    )
    figures = f"{sizes}\n\n{grid(['figure', 'goal', 'measured'], rows)}"
    print(figures)
    if options.write is not None:
        write_figures(options.write / "benchmark.rst", "bench/search_cluster.py", figures)


if __name__ == "__main__":
    main()
