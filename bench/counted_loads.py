"""The loads of counts.py.  Each is a function that returns the count of a tool for one request."""

import tempfile
from collections.abc import Callable
from contextlib import AbstractContextManager, ExitStack
from dataclasses import dataclass
from functools import partial
from random import Random
from typing import Protocol

import applications
from lockstep import MILLISECOND_NS, SECOND_NS, SteppedClient, SteppedServer
from servers import CORE_REFERENCES, Connection, frame, started
from survey import logged_request

#: As in paired.py, where a turn of the server finds about this many of the clients ready.
CLIENTS, READY = 50, 4
KEYS = 2_000
#: Stands for the command of miniredis with `aof-checkpoints no`.
WITHOUT_CHECKPOINTS = "no checkpoints"
#: The directives of `miniredis.open`, and the usual rate of periodic work, which starts checkpoints.
FOLDER = "--appendonly yes --auto-aof-rewrite-min-size 8mb --hz 10"
type Request = Callable[[Random], tuple[object, ...]]


class Subject(Protocol):
    """One kind of server under one tool."""

    name: str
    command: str
    tls_port: int

    def shared(self) -> SteppedServer:
        """A server without keys that many loads use, since a start takes long.  It has `tls_port`."""

    def start(self, arguments: str) -> AbstractContextManager[SteppedServer]:
        """A server for one load."""


@dataclass(frozen=True)
class Load:
    name: str
    measure: Callable[[Subject], float]
    references: tuple[str, ...] = CORE_REFERENCES


def second_count(server: SteppedServer, work: Callable[[], object]) -> int:
    """The count of the second call: the first fills caches and imports modules."""
    work()
    server.pass_periodic_work()
    return server.count(work)


def key(random: Random, prefix: str = "key") -> str:
    return f"{prefix}:{random.randrange(KEYS):012}"


def repeating(
    request: Request, subject: Subject, *, clients: int = CLIENTS, ready: int = READY, pipeline: int = 1,
    requests: int = 1_200, pause_ns: int = 0, has_tls: bool = False, before: Request | None = None,
) -> float:  # fmt: skip
    """One command, as redis-benchmark sends it.  `before` is sent twice for each request, before any is counted."""
    server, random = subject.shared(), Random(1)
    with ExitStack() as stack:
        crowd = [stack.enter_context(server.client(subject.tls_port if has_tls else 0)) for _ in range(clients)]
        crowd[0].send([frame("SET", f"key:{number:012}", "xxx") for number in range(KEYS)])
        if before is not None:
            crowd[0].send([frame(*before(random)) for _ in range(2 * requests)])

        def work() -> None:
            for first in range(0, requests // pipeline, ready):
                senders = [crowd[number % clients] for number in range(first, first + ready)]
                if pause_ns:
                    server.run(pause_ns)
                for client in senders:
                    client.socket.sendall(b"".join([frame(*request(random)) for _ in range(pipeline)]))
                server.run(ready * (SteppedClient.TRIP_NS + SteppedClient.REQUEST_NS * pipeline))
                for client in senders:
                    client.receive()

        return second_count(server, work) / requests


def connecting(subject: Subject, *, visits: int, has_tls: bool = False) -> float:
    """A connection for each GET."""
    server = subject.shared()

    def work() -> None:
        for _ in range(visits):
            with server.client(subject.tls_port if has_tls else 0) as client:
                client.ask("GET", "key")
            server.run(SteppedClient.TRIP_NS)

    return second_count(server, work) / visits


def application(load: applications.Load, steps: int, subject: Subject) -> float:
    """A load of applications.py."""
    random, numbers = Random(1), iter(range(2 * steps))
    with ExitStack() as stack:
        server = stack.enter_context(subject.start(load.arguments)) if load.arguments else subject.shared()
        client = stack.enter_context(server.client())
        for batch in applications.pipelines([request] for request in load.prepare(random)):
            client.send(batch)
        rounds = [applications.pipelines(load.step(random, next(numbers)) for _ in range(steps)) for _ in range(2)]
        counted = sum(map(len, rounds[-1]))
        return second_count(server, lambda: [client.send(batch) for batch in rounds.pop(0)]) / counted


def mixed_writes(count: int, size: int) -> list[list[bytes]]:
    """The writes of survey.py in batches.  The second half changes the keys of the first, as in a long log."""
    numbers = [*range(count // 2), *range(50_000, 50_000 + count // 2)]
    return [[logged_request(number) for number in numbers[first : first + size]] for first in range(0, count, size)]


def replica(subject: Subject, count: int = 10_000) -> float:
    """What a replica does for a write.  Its primary is of the same kind, and runs freely."""
    quiet = "--repl-diskless-sync-delay 0 --repl-ping-replica-period 3600 --repl-timeout 7200"
    with (
        started(subject.name, f"{subject.command} {quiet}") as primary,
        subject.start(f"{quiet} --replicaof 127.0.0.1 {primary.port}") as server,
        server.client() as client,
    ):
        writer = Connection(primary)

        def has_all() -> bool:
            offset = writer.send(frame("ROLE")).split(b"\r\n")[3]
            return client.ask("ROLE").endswith(b"connected\r\n%b\r\n" % offset)

        def write(batches: list[list[bytes]]) -> None:
            for batch in batches:
                writer.send(b"".join(batch))
                writer.send(b"")  # by the end of this turn, the primary has passed the batch on
                server.run(MILLISECOND_NS)

        server.pause_until(lambda: b"state=online" in primary.command("INFO replication"), 100 * MILLISECOND_NS)
        server.pause_until(has_all, 100 * MILLISECOND_NS)
        write([*mixed_writes(1_000, 100), [frame("FLUSHALL", "SYNC")]])
        server.pause_until(has_all, 100 * MILLISECOND_NS)
        server.pass_periodic_work()
        counted = server.count(partial(write, mixed_writes(count, 100)))
        if not has_all():
            raise SystemExit(f"the replica of {subject.name} was behind at the end of the count")
        return counted / count


def replay(subject: Subject, count: int = 20_000) -> float:
    """A start with a log, less the start of an empty server."""

    def start_up(server: SteppedServer) -> None:
        server.run(0)
        with server.client() as client:
            server.pause_until(lambda: b"\nloading:0" in client.ask("INFO", "persistence"))

    with tempfile.TemporaryDirectory() as folder:
        arguments, counts = f"--dir {folder} --appendonly yes --auto-aof-rewrite-percentage 0", []
        for batches in ([], mixed_writes(count, 1_000)):
            with started(subject.name, f"{subject.command} {arguments}") as writer:
                for batch in batches:
                    Connection(writer).send(b"".join(batch))
            with subject.start(arguments) as server:
                counts.append(server.count(partial(start_up, server)))
        return (counts[1] - counts[0]) / count


def small_values(subject: Subject, count: int = 20_000) -> float:
    """Write, rewrite and read values of 120 to 200 bytes in a folder, as room.py does; the count is for a key."""
    random = Random(1)
    batches = [[b"user:%012d" % number for number in range(first, first + 500)] for first in range(0, count, 500)]
    checkpoints = "no" if subject.name == WITHOUT_CHECKPOINTS else "yes"
    with subject.start(f"{FOLDER} --aof-checkpoints {checkpoints}") as server, ExitStack() as stack:
        server.run(0)
        client = stack.enter_context(server.client())

        def is_rewritten() -> bool:
            figures = client.ask("INFO", "persistence")
            return all(b"\n%b:0" % name in figures for name in (b"loading", *REWRITING))

        def work() -> None:
            for keys in batches:
                pairs = [(name, applications.blob(random, random.randint(120, 200))) for name in keys]
                client.send([frame("MSET", *(word for pair in pairs for word in pair))])
                server.pause()
            server.pause_until(is_rewritten, 50 * MILLISECOND_NS)
            client.ask("BGREWRITEAOF")
            server.pause_until(is_rewritten, 50 * MILLISECOND_NS)
            for keys in batches:
                client.send([frame("MGET", *keys)])

        server.pause_until(is_rewritten)
        return server.count(work) / count


def idling(subject: Subject) -> float:
    """A second without requests, at the usual rate of periodic work."""
    with subject.start("--hz 10") as server:
        return second_count(server, lambda: [server.pause(SECOND_NS // 10) for _ in range(10)])


REWRITING = (b"aof_rewrite_in_progress", b"aof_rewrite_scheduled")
#: The tests of redis-benchmark.
USUAL: dict[str, Request] = {
    "PING": lambda random: ("PING",),
    "SET": lambda random: ("SET", key(random), "xxx"),
    "GET": lambda random: ("GET", key(random)),
    "INCR": lambda random: ("INCR", key(random, "counter")),
    "LPUSH": lambda random: ("LPUSH", "list", "xxx"),
    "RPOP": lambda random: ("RPOP", "list"),
    "SADD": lambda random: ("SADD", "set", key(random, "element")),
    "HSET": lambda random: ("HSET", "hash", key(random, "element"), "xxx"),
    "ZADD": lambda random: ("ZADD", "zset", random.randrange(KEYS), key(random, "element")),
    "XADD": lambda random: ("XADD", "stream", "MAXLEN", "~", 100_000, "*", "field", "value"),
    "MSET": lambda random: ("MSET", *(word for _ in range(10) for word in (key(random), "xxx"))),
}
GET = USUAL["GET"]
#: Loads of applications.py, and the number of their events.
APPLICATIONS = {
    "page cache": 1_000, "page cache, log": 1_000, "shopping carts": 1_000, "locks and transactions": 500,
    "leaderboard": 1_000, "task queue": 400, "stream with consumers": 500, "script: token bucket": 500,
    "script: cjson, cmsgpack": 200, "JSON documents": 500, "search: indexing": 300, "search: queries": 60,
}  # fmt: skip
LOADS = (
    *(
        Load(name, partial(repeating, request, before=USUAL["LPUSH"] if name == "RPOP" else None))
        for name, request in USUAL.items()
    ),
    Load("GET, one connection", partial(repeating, GET, clients=1, ready=1, requests=500)),
    Load("GET after a pause", partial(repeating, GET, clients=1, ready=1, requests=100, pause_ns=3 * MILLISECOND_NS)),
    Load("GET, 1,000 connections", partial(repeating, GET, clients=1_000, requests=2_000)),
    *(
        Load(f"{name}, pipeline 16", partial(repeating, USUAL[name], pipeline=16, requests=6_400))
        for name in ("GET", "SET", "LPUSH")
    ),
    Load("GET over TLS", partial(repeating, GET, has_tls=True)),
    Load("new connection", partial(connecting, visits=200)),
    Load("new connection with TLS", partial(connecting, visits=30, has_tls=True)),
    *(
        Load(load.name, partial(application, load, APPLICATIONS[load.name]), load.references)
        for load in applications.LOADS
        if load.name in APPLICATIONS
    ),
    Load("replica", replica),
    Load("replay of a log", replay),
    Load("small values in a folder", small_values, (WITHOUT_CHECKPOINTS,)),
    Load("idle second", idling),
)
