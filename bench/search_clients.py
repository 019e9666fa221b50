"""Compares search under load with RediSearch: `python bench/search_clients.py --server COMMAND`.

Many clients search a shop's products while others change them; each sends its next request when it has its reply.  No
write or transaction changes what is checked of a reply, so a reply is wrong if it differs from that of the idle server.
Errors and timeouts are wrong replies, too.  A client in another process measures how long a GET takes meanwhile.

`{port}` and `{dir}` in the commands are replaced, and `--tls` appends the directives for TLS.  So this works as well:
`--tls --server 'twistd -n --pidfile= miniredis --port {port} --dir {dir} --save ""'`.
"""

import argparse
import random
import selectors
import socket
import ssl
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Generator
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass, field
from itertools import cycle
from pathlib import Path
from typing import Any

import hiredis
import trustme
from figures import machine, parse_options, write_figures
from search import BATCH, TAG_AND_NUMBER, TEXTS, batches
from search_corpus import Command, Corpus, command
from servers import frame, free_port, grid, reference, started

SCHEMA = f"{TEXTS} {TAG_AND_NUMBER} stock NUMERIC SORTABLE rank NUMERIC SORTABLE access TAG"
#: Half of the writes go to this many products, which are those of the front page.
POPULAR = 100
GET_PAUSE_S = 0.002
REPLY_TIMEOUT_S = 120
#: More than a TLS record, so that no decrypted bytes stay behind where the selector cannot see them.
READ_BYTES = 1 << 16

type Reply = Any
#: A client yields its next requests, and is sent their replies.
type Script = Generator[list[bytes], list[Reply]]


def total_and_length(reply: Reply) -> object:
    return reply[0], len(reply)


def total_and_fields(reply: Reply) -> object:
    return reply[0], reply[2::2]


def fields_only(reply: Reply) -> object:
    return reply[2::2]


def groups(reply: Reply) -> object:
    return set(map(tuple, reply[1:]))


@dataclass(frozen=True)
class QueryKind:
    name: str
    percent: int
    #: The part of a reply that the writers keep constant.
    invariant: Callable[[Reply], object]
    template: str


QUERY_KINDS = [
    QueryKind("rare word", 35, total_and_length, "FT.SEARCH docs {rare}"),
    QueryKind("frequent word", 15, total_and_length, "FT.SEARCH docs {frequent} RETURN 2 title price"),
    QueryKind("two words", 15, total_and_length, "FT.SEARCH docs '{frequent} {other}' RETURN 2 title price"),
    QueryKind(
        "sorted page of a tag",
        15,
        total_and_fields,
        "FT.SEARCH docs @genre:{{g{genre}}} SORTBY price LIMIT 20 20 RETURN 2 genre price",
    ),
    QueryKind(
        "sorted page of a range",
        5,
        total_and_fields,
        "FT.SEARCH docs '@price:[0 {high}]' SORTBY price DESC LIMIT 0 20 RETURN 1 price",
    ),
    QueryKind("public texts", 5, fields_only, "FT.SEARCH docs @access:{{public}} SORTBY rank LIMIT 0 20 RETURN 1 note"),
    QueryKind(
        "facet counts",
        8,
        groups,
        "FT.AGGREGATE docs '@price:[{low} {high}]' LOAD 1 @genre GROUPBY 1 @genre REDUCE COUNT 0 AS products",
    ),
    QueryKind("sum of all", 2, groups, "FT.AGGREGATE docs * GROUPBY 0 REDUCE SUM 1 @stock AS stock"),
]
#: For each kind its requests, and the invariant of each reply.
type Queries = dict[QueryKind, list[tuple[bytes, object]]]


@dataclass
class Product:
    """What a writer has to know of a document."""

    key: bytes
    title: bytes
    genre: bytes
    price: bytes


@dataclass
class Results:
    queries: int = 0
    #: A transaction counts as one.
    writes: int = 0
    #: By the name of the kind of query.
    wrong: Counter[str] = field(default_factory=Counter)


@dataclass(frozen=True)
class Address:
    port: int
    #: The certificate of the authority, if the port has TLS.
    authority: str | None = None


class Link:
    """A connection whose replies hiredis parses, which leaves the processors to the server."""

    def __init__(self, address: Address) -> None:
        self.socket = socket.create_connection(("127.0.0.1", address.port), REPLY_TIMEOUT_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if address.authority is not None:
            context = ssl.create_default_context(cadata=address.authority)
            self.socket = context.wrap_socket(self.socket, server_hostname="127.0.0.1")
        self._reader = hiredis.Reader()
        self._replies: list[Reply] = []
        self._awaited = 0
        self.call([frame("PING")])  # also reads the session tickets of TLS, which a selector would take for a reply

    def send(self, requests: list[bytes]) -> None:
        self._replies, self._awaited = [], len(requests)
        self.socket.sendall(b"".join(requests))

    def receive(self) -> list[Reply] | None:
        """Read once; returns the replies when all have come."""
        received = self.socket.recv(READ_BYTES)
        if not received:
            raise SystemExit("the server has closed a connection")
        self._reader.feed(received)
        while (reply := self._reader.gets()) is not False:
            self._replies.append(reply)
        return self._replies if len(self._replies) == self._awaited else None

    def call(self, requests: list[bytes]) -> list[Reply]:
        self.send(requests)
        while (replies := self.receive()) is None:
            pass
        exit_on_error(replies)
        return replies


def exit_on_error(reply: Reply) -> None:
    if isinstance(reply, hiredis.ReplyError):
        raise SystemExit(str(reply))
    if isinstance(reply, list):
        for each in reply:
            exit_on_error(each)


def access_fields(is_public: bool) -> Command:
    access = b"public" if is_public else b"private"
    return [b"access", access, b"note", b"This text is %b." % access]


def load_products(link: Link, corpus: Corpus, count: int) -> list[Product]:
    link.call([frame(*command(f"FT.CREATE docs PREFIX 1 doc: SCHEMA {SCHEMA}")), frame("SET", "session", "data")])
    products: list[Product] = []
    for batch in batches(map(corpus.hash, range(count)), BATCH):
        requests = []
        for rank, words in enumerate(batch, len(products)):
            fields = dict(zip(words[2::2], words[3::2], strict=True))
            products.append(Product(words[1], fields[b"title"], fields[b"genre"], fields[b"price"]))
            requests.append(frame(*words, "stock", 1000, "rank", rank, "views", 0, *access_fields(rank % 2 == 0)))
        link.call(requests)
    return products


def ask_idle_server(link: Link, corpus: Corpus) -> Queries:
    queries: Queries = {}
    for kind in QUERY_KINDS:
        distinct = dict.fromkeys(map(tuple, corpus.queries(f"{kind.template} DIALECT 2")))
        queries[kind] = [
            (frame(*words), kind.invariant(link.call([frame(*words, "TIMEOUT", 0)])[0])) for words in distinct
        ]
    return queries


def searcher(chance: random.Random, queries: Queries, results: Results) -> Script:
    kinds = [kind for kind in QUERY_KINDS for _ in range(kind.percent)]
    chance.shuffle(kinds)
    for kind in cycle(kinds):
        request, expected = chance.choice(queries[kind])
        (reply,) = yield [request]
        results.queries += 1
        if not isinstance(reply, list) or kind.invariant(reply) != expected:
            results.wrong[kind.name] += 1


def next_write(chance: random.Random, product: Product, other: Product) -> list[bytes]:
    """Six of ten writes count a view, which is not indexed; two change indexed fields, and two are transactions."""
    match chance.randrange(10):
        case 0:
            return [frame("HSET", product.key, *access_fields(chance.random() < 0.5))]
        case 1:
            product.title = b" ".join(reversed(product.title.split()))
            return [frame("HSET", product.key, "title", product.title)]
        case 2:
            moves = [frame("HINCRBY", product.key, "stock", -1), frame("HINCRBY", other.key, "stock", 1)]
            return [frame("MULTI"), *moves, frame("EXEC")]
        case 3:
            product.genre, other.genre = other.genre, product.genre
            product.price, other.price = other.price, product.price
            swaps = [frame("HSET", each.key, "genre", each.genre, "price", each.price) for each in (product, other)]
            return [frame("MULTI"), *swaps, frame("EXEC")]
    return [frame("HINCRBY", product.key, "views", 1)]


def writer(chance: random.Random, products: list[Product], popular: list[Product], results: Results) -> Script:
    """No other writer changes these products."""
    for candidates in cycle((products, popular)):
        exit_on_error((yield next_write(chance, chance.choice(candidates), chance.choice(products))))
        results.writes += 1


def time_gets(address: Address, seconds: float) -> list[float]:
    link, request, waits = Link(address), [frame("GET", "session")], []
    end = time.monotonic() + seconds
    while (before := time.monotonic()) < end:
        link.call(request)
        waits.append(time.monotonic() - before)
        time.sleep(GET_PAUSE_S)
    return sorted(waits)


def run_clients(scripts: dict[Link, Script], seconds: float) -> float:
    """Send requests for this time; returns the seconds until the last reply."""
    began = time.monotonic()
    with selectors.DefaultSelector() as selector:
        for link, script in scripts.items():
            selector.register(link.socket, selectors.EVENT_READ, link)
            link.send(next(script))
        while selector.get_map():
            ready = selector.select(REPLY_TIMEOUT_S)
            if not ready:
                raise SystemExit(f"{len(selector.get_map())} clients get no reply")
            for key, _ in ready:
                link = key.data
                if (replies := link.receive()) is None:
                    continue
                requests = scripts[link].send(replies)
                if time.monotonic() - began < seconds:
                    link.send(requests)
                else:
                    selector.unregister(link.socket)
    return time.monotonic() - began


def measure(name: str, address: Address, options: argparse.Namespace) -> list[str]:
    """The row of a server."""
    link, corpus, results = Link(address), Corpus(), Results()
    products = load_products(link, corpus, options.documents)
    queries = ask_idle_server(link, corpus)
    scripts = [searcher(random.Random(number), queries, results) for number in range(options.searchers)]
    for number in range(options.writers):
        own = products[number :: options.writers]
        scripts.append(writer(random.Random(number), own, own[: max(1, POPULAR // options.writers)], results))
    connected = {Link(address): script for script in scripts}
    with ProcessPoolExecutor(1) as pool:
        gets = pool.submit(time_gets, address, options.seconds)
        cpu_before = time.process_time()
        seconds = run_clients(connected, options.seconds)
        share = (time.process_time() - cpu_before) / seconds
        waits = gets.result()
    print(f"{name}: the clients used {share:.0%} of a core; wrong replies: {dict(results.wrong) or 'none'}", flush=True)
    return [
        name,
        f"{results.queries / seconds:,.0f}",
        f"{results.writes / seconds:,.0f}",
        f"{results.wrong.total():,} of {results.queries:,}",
        f"{1000 * waits[len(waits) * 99 // 100]:.1f}",
    ]


def start_and_measure(name: str, server_command: str, options: argparse.Namespace) -> list[str]:
    if not options.tls:
        with started(name, server_command) as server:
            return measure(name, Address(server.port), options)
    authority, port = trustme.CA(), free_port()
    with tempfile.TemporaryDirectory(prefix="bench-tls-") as folder:
        pem = Path(folder, "server.pem")
        authority.issue_cert("127.0.0.1").private_key_and_cert_chain_pem.write_to_path(pem)
        directives = f"--tls-port {port} --tls-cert-file {pem} --tls-key-file {pem} --tls-auth-clients no"
        with started(name, f"{server_command} {directives}"):
            return measure(name, Address(port, authority.cert_pem.bytes().decode()), options)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", required=True, help="command of the server to measure")
    parser.add_argument("--peer", help="command of a server with RediSearch; by default that in build/reference")
    parser.add_argument("--no-peer", action="store_true", help="leave out RediSearch")
    parser.add_argument("--documents", type=int, default=100_000)
    parser.add_argument("--searchers", type=int, default=50)
    parser.add_argument("--writers", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=60, help="of load for each server")
    parser.add_argument("--tls", action="store_true", help="all clients use TLS")
    parser.add_argument("--write", type=Path, help="folder with benchmark.rst")
    options = parse_options(parser, seconds=15)
    rows = [start_and_measure("miniredis", options.server, options)]
    if not options.no_peer:
        rows.append(start_and_measure("RediSearch", options.peer or reference("search"), options))
    sizes = (
        f"{options.searchers} searching and {options.writers} writing clients{' over TLS' if options.tls else ''}, "
        f"{options.documents:,} documents, {options.seconds:g} seconds; {machine()}."
    )
    header = ["server", "queries a second", "writes a second", "wrong replies", "99% of GETs, ms"]
    figures = f"{sizes}\n\n{grid(header, rows)}"
    print(figures)
    if options.write is not None:
        write_figures(options.write / "benchmark.rst", "bench/search_clients.py", figures)


if __name__ == "__main__":
    main()
