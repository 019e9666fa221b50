"""Measures what paired.py leaves out: connections, values, TLS, large values, files, replicas and peers.

`survey.py --server '... --port {port} --dir {dir}' [--parts tls,log] --write docs` writes these parts of
docs/benchmark.rst.  The servers are loaded in turn, round by round, with the same requests; ratios are medians over the
rounds, beside the better of Redis 8 and Valkey.
"""

import argparse
import csv
import io
import resource
import shlex
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

import fairness
import figures
import operations
import snapshots
from servers import (
    CORE_REFERENCES,
    REDIS_BENCHMARK,
    Connection,
    Server,
    frame,
    free_port,
    grid,
    reference,
    running_all,
    tls_arguments,
    tls_context,
    with_replica,
)

from persistence import new_folder, running

HERE = Path(__file__).resolve().parent
#: (command, minimum requests per second, maximum 99th percentile in ms)
TARGETS = (
    ("SET key:__rand_int__ xxx", 50_000, 2.0),
    ("GET key:__rand_int__", 80_000, 1.0),
    ("DEL key:__rand_int__", 60_000, 1.5),
    ("PUBLISH channel xxx", 30_000, 3.0),
)


@dataclass
class Load:
    """One call of redis-benchmark."""

    words: str
    clients: int = 50
    pipeline: int = 1
    requests: int = 50_000
    size: int = 3
    keys: int = 100_000
    tls_ports: dict[str, int] | None = None

    def run(self, server: Server) -> dict[str, float]:
        """Requests per second, p50 and p99 in ms, and CPU microseconds of the server per request."""
        port = server.port if self.tls_ports is None else self.tls_ports[server.name]
        command = [REDIS_BENCHMARK, "-p", str(port), "-c", str(self.clients), "-P", str(self.pipeline)]
        if self.tls_ports is not None:
            command += ["--tls", "--insecure"]
        command += ["-n", str(self.requests), "-r", str(self.keys), "-d", str(self.size), "--csv"]
        command += shlex.split(self.words)
        before = server.cpu_seconds()
        done = subprocess.run(command, capture_output=True, text=True, timeout=600, check=False)
        cpu_us = (server.cpu_seconds() - before) * 1e6 / self.requests
        rows = [row for row in csv.DictReader(io.StringIO(done.stdout)) if row.get("rps")]
        if done.returncode or not rows:
            raise SystemExit(f"{server.name}, {self.words}: {done.stdout[-300:]}{done.stderr[-300:]}")
        row = rows[-1]
        return {
            "rps": float(row["rps"]),
            "p50": float(row["p50_latency_ms"]),
            "p99": float(row["p99_latency_ms"]),
            "cpu": cpu_us,
        }


def tls_crowd(server: Server, port: int, count: int = 1000, passes: int = 20) -> tuple[float, float]:
    """CPU microseconds of the server for each new connection, and for each request while all of them send one."""
    context, request, clients = tls_context(), frame("GET", "key"), []
    with ExitStack() as stack:
        began = server.cpu_seconds()
        for _ in range(count):
            clients.append(stack.enter_context(context.wrap_socket(socket.create_connection(("127.0.0.1", port), 60))))
            clients[-1].sendall(frame("PING"))
            clients[-1].recv(100)
        connected = server.cpu_seconds()
        for _ in range(passes):
            for client in clients:
                client.sendall(request)
            for client in clients:
                client.recv(100)
        return (connected - began) * 1e6 / count, (server.cpu_seconds() - connected) * 1e6 / (count * passes)


def logged_request(number: int) -> bytes:
    """One of a mix of writes."""
    key = number % 50_000
    return frame(
        *(
            ("SET", f"key:{key}", f"value:{number}"),
            ("HSET", f"hash:{key}", f"field:{number % 7}", number),
            ("INCR", f"counter:{key}"),
            ("RPUSH", f"list:{key % 100}", number),
            ("ZADD", "zset", number, f"member:{key}"),
        )[number % 5]
    )


def batches_of(request: Callable[[int], bytes], count: int, size: int = 1000) -> list[bytes]:
    return [b"".join(map(request, range(first, min(first + size, count)))) for first in range(0, count, size)]


def beside_best(name: str, figures: Sequence[float], digits: int) -> list[str]:
    """A line of a table: our figure, which is the first, the least of the others, and their ratio."""
    ours, least = figures[0], min(figures[1:])
    return [name, f"{ours:,.{digits}f}", f"{least:,.{digits}f}", f"{ours / max(least, 1e-9):.2f}"]


class Survey:
    """Each public method is a part; it returns what it has done, and its tables."""

    def __init__(self, options: argparse.Namespace) -> None:
        self._options = options
        self._rounds: int = options.rounds
        #: For parts whose time goes into starting servers or opening connections.
        self._few_rounds: int = 1 if options.short else options.rounds
        self._scale: float = options.scale

    def _commands(self, references: Sequence[str] = CORE_REFERENCES) -> dict[str, str]:
        """Ours is the first."""
        commands = {"ours": self._options.server, **{name: reference(name) for name in references}}
        return {name: f"{command} --maxclients 20000" for name, command in commands.items()}

    def _compare(self, servers: list[Server], load: Load) -> dict[str, float]:
        """Medians over the rounds: ours_rps, theirs_rps and so on for the fastest reference, and the ratio for each."""
        load.requests = max(int(load.requests * self._scale), 2 * load.clients * load.pipeline, 200)
        ours, *others = zip(*[[load.run(server) for server in servers] for _ in range(self._rounds)], strict=True)
        theirs = max(others, key=lambda runs: statistics.median(run["rps"] for run in runs))
        found: dict[str, float] = {}
        for name in ("rps", "p50", "p99", "cpu"):
            found[f"ours_{name}"] = statistics.median(run[name] for run in ours)
            found[f"theirs_{name}"] = statistics.median(run[name] for run in theirs)
            found[name] = statistics.median(a[name] / max(b[name], 1e-3) for a, b in zip(ours, theirs, strict=True))
        print(f"{load.words} -c {load.clients} -P {load.pipeline} -d {load.size}: {found['rps']:.2f}x", file=sys.stderr)
        return found

    def _speeds(self, commands: dict[str, str], loads: Sequence[tuple[str, Load]]) -> tuple[str, str]:
        lines = []
        with running_all(commands) as servers:
            for name, load in loads:
                found = self._compare(servers, load)
                ratios = [f"{found[figure]:.2f}" for figure in ("rps", "cpu", "p50", "p99")]
                lines.append([name, f"{found['ours_rps']:,.0f}", f"{found['theirs_rps']:,.0f}", *ratios])
        head = ["load", "ours, req/s", "reference, req/s", "speed", "CPU", "p50", "p99"]
        return f"{self._rounds} rounds", grid(head, lines)

    def connections(self) -> tuple[str, str]:
        crowds = [
            (f"GET, {clients:,} connections", Load("-t get", clients, requests=max(50_000, 5 * clients)))
            for clients in (1, 50, 1_000, 10_000)
        ]
        crowds[0][1].requests = 20_000
        self._rounds = self._few_rounds
        return self._speeds(self._commands(), crowds)

    def commands(self) -> tuple[str, str]:
        loads = [
            ("PUBLISH", Load("PUBLISH channel xxx")),
            ("EVAL of nothing", Load("EVAL 'return 1' 0")),
            ("EVAL of a GET", Load("EVAL 'return redis.call([[GET]], KEYS[1])' 1 key:__rand_int__")),
            ("EVAL of nothing, pipeline 16", Load("EVAL 'return 1' 0", pipeline=16)),
            (
                "EVAL of a GET, pipeline 16",
                Load("EVAL 'return redis.call([[GET]], KEYS[1])' 1 key:__rand_int__", pipeline=16),
            ),
            ("SET, pipeline 100", Load("-t set", pipeline=100, requests=400_000)),
            ("GET, pipeline 100", Load("-t get", pipeline=100, requests=400_000)),
            ("ZADD, pipeline 100", Load("ZADD board __rand_int__ m:__rand_int__", pipeline=100, requests=400_000)),
            ("XADD, pipeline 100", Load("XADD events MAXLEN ~ 100000 * a b", pipeline=100, requests=400_000)),
        ]
        # Few keys, so that each GET finds a value of the SETs before it.
        loads += [
            (f"{name}, {size:,} bytes", Load(f"-t {name}", requests=count, size=size, keys=50))
            for size, count in ((3, 50_000), (1_000, 50_000), (1_000_000, 1_000))
            for name in ("SET", "GET")
        ]
        return self._speeds(self._commands(), loads)

    def tls(self) -> tuple[str, str]:
        """Requests of 50 clients over TLS; then handshakes, and the requests of 1,000 clients."""
        with tempfile.TemporaryDirectory(prefix="bench-tls-") as folder:
            words = tls_arguments(folder)
            ports = {name: free_port() for name in self._commands()}
            commands = {
                name: f"{command} {words} --tls-port {ports[name]}" for name, command in self._commands().items()
            }
            loads = [
                ("GET", Load("-t get", tls_ports=ports)),
                ("GET, pipeline 16", Load("-t get", pipeline=16, requests=400_000, tls_ports=ports)),
                ("SET, 50,000 bytes", Load("-t set", requests=20_000, size=50_000, keys=50, tls_ports=ports)),
                ("GET, 50,000 bytes", Load("-t get", requests=20_000, size=50_000, keys=50, tls_ports=ports)),
            ]
            method, speeds = self._speeds(commands, loads)
            with running_all(commands) as servers:
                rounds = [[tls_crowd(each, ports[each.name]) for each in servers] for _ in range(self._rounds)]
        lines = [
            beside_best(name, [statistics.median(run[at] for run in runs) for runs in zip(*rounds, strict=True)], 1)
            for at, name in enumerate(("a handshake and a PING", "a GET of one of 1,000 clients"))
        ]
        return method, f"{speeds}\n\n{grid(['CPU time, µs', 'ours', 'reference', 'ratio'], lines)}"

    def operations(self) -> tuple[str, str]:
        with running_all(self._commands()) as servers:
            table = operations.table(servers, self._scale, self._rounds)
        return f"{max(int(operations.ELEMENTS * self._scale), 1000):,} elements, {self._rounds} rounds", table

    def snapshots(self) -> tuple[str, str]:
        elements = max(int(snapshots.ELEMENTS * self._scale), 10_000)
        ours, *others = self._commands().values()
        return f"{elements:,} strings or elements", snapshots.table(
            ours, others, elements, self._few_rounds, list(snapshots.TYPES)
        )

    def log(self) -> tuple[str, str]:
        """The CPU time of a start with an append-only file, beyond that of an empty server."""
        count, words = self._options.logged, ("--appendonly", "yes", "--auto-aof-rewrite-percentage", "0")
        batches, seconds = batches_of(logged_request, count), []

        def start_seconds(command: str, folder: Path) -> float:
            with running_all({"loading": f"{command} {shlex.join([*words, '--dir', str(folder)])}"}) as (server,):
                return server.cpu_seconds()

        for command in self._commands().values():
            with new_folder() as folder:
                empty_s = min(start_seconds(command, folder) for _ in range(2))
                with running(command, folder, *words) as server:
                    connection = Connection(server)
                    for batch in batches:
                        connection.send(batch)
                seconds.append(min(start_seconds(command, folder) for _ in range(2)) - empty_s)
        lines = [beside_best("CPU time of loading, s", seconds, 2)]
        return f"{count:,} commands", grid(["figure", "ours", "reference", "ratio"], lines)

    def replica(self) -> tuple[str, str]:
        """The CPU time of a mix of writes in pipelines of 100, with and without a replica."""
        count = max(int(500_000 * self._scale), 1000)
        batches = batches_of(logged_request, count, 100)

        def microseconds(primary: Server, *replicas: Server) -> list[float]:
            connection, servers, rounds = Connection(primary), (primary, *replicas), []
            for _ in range(self._rounds):
                before = [server.cpu_seconds() for server in servers]
                for batch in [*batches, frame("WAIT", len(replicas), 0)]:
                    connection.send(batch)
                rounds.append([server.cpu_seconds() - then for server, then in zip(servers, before, strict=True)])
            return [min(column) * 1e6 / count for column in zip(*rounds, strict=True)]

        found = []
        for name, command in self._commands().items():
            with running_all({name: command, f"{name}-primary": command}) as (alone, primary):
                with with_replica(primary, command) as replica:
                    found.append([*microseconds(alone), *microseconds(primary, replica)])
                found[-1].append(found[-1][1] / found[-1][0])
        names = ("server alone, µs", "primary, µs", "its replica, µs", "primary / server alone")
        lines = [beside_best(name, column, 2) for name, column in zip(names, zip(*found, strict=True), strict=True)]
        return f"{self._rounds} rounds of {count:,} writes", grid(
            ["CPU time of a write", "ours", "reference", "ratio"], lines
        )

    def targets(self) -> tuple[str, str]:
        """Also: 100 MB/s, at most 5% CPU with 1,000 connections, and 4 kB for an idle connection."""
        commands = []
        with running_all(self._commands()) as servers:
            sizes, cpu = zip(*map(self._idle_connections, servers), strict=True)
            for words, rps, p99 in TARGETS:
                found = self._compare(servers, Load(words))
                speeds = [f"{found[f'{side}_rps']:,.0f}" for side in ("ours", "theirs")]
                waits = [f"{found[f'{side}_p99']:.2f}" for side in ("ours", "theirs")]
                commands.append([words.split()[0], f"{rps:,}", *speeds, f"{p99:g}", *waits])
            big = self._compare(servers, Load("-t set", clients=10, requests=5_000, size=100_000, keys=100))
        others = [
            ["MB/s of 100 kB values", "100", *(f"{big[f'{side}_rps'] * 0.1:,.0f}" for side in ("ours", "theirs"))],
            ["CPU with 1,000 connections, 200 pings a second, %", "5", f"{cpu[0]:.1f}", f"{min(cpu[1:]):.1f}"],
            ["bytes of an idle connection", "4,096", f"{sizes[0]:,.0f}", f"{min(sizes[1:]):,.0f}"],
        ]
        head = ["command", "target, /s", "ours", "reference", "target p99, ms", "ours", "reference"]
        tables = grid(head, commands), grid(["figure", "target", "ours", "reference"], others)
        return f"{self._rounds} rounds", "\n\n".join(tables)

    def _idle_connections(self, server: Server) -> tuple[float, float]:
        """The bytes of a connection, and the percentage of CPU time for a few pings on a thousand."""
        before = server.resident_bytes()
        connections = [socket.create_connection(("127.0.0.1", server.port)) for _ in range(1000)]
        time.sleep(1)
        size = (server.resident_bytes() - before) / 1000
        cpu_s, began = server.cpu_seconds(), time.monotonic()
        while time.monotonic() < began + max(5 * self._scale, 1):
            for connection in connections[::10]:
                connection.sendall(b"PING\r\n")
            for connection in connections[::10]:
                connection.recv(100)
            time.sleep(0.5)
        percent = 100 * (server.cpu_seconds() - cpu_s) / (time.monotonic() - began)
        for connection in connections:
            connection.close()
        return size, percent

    def peers(self) -> tuple[str, str]:
        """GET and SET of simpler servers."""
        fake = "import fakeredis, sys; fakeredis.TcpFakeServer(('127.0.0.1', int(sys.argv[1]))).serve_forever()"
        commands = {
            **self._commands(),
            "LineReceiver": f"{sys.executable} {HERE / 'line_server.py'} {{port}}",
            "fakeredis": f'{sys.executable} -c "{fake}" {{port}}',
        }
        requests, lines = max(int(20_000 * self._scale), 500), []
        with running_all(commands) as servers:
            for words in ("SET key:__rand_int__ xxx", "GET key:__rand_int__"):
                for pipeline in (1, 16):
                    load = Load(words, pipeline=pipeline, requests=requests)
                    cells = [f"{load.run(server)['rps']:,.0f}" for server in servers]
                    lines.append([f"{words.split()[0]} -P {pipeline}", *cells])
        return f"{requests:,} requests", grid(["requests a second", *commands], lines)

    def fairness(self) -> tuple[str, str]:
        seconds = max(10 * self._scale, 2)
        measured = fairness.measure(shlex.split(self._options.python), seconds)
        return f"only miniredis, for {seconds:g} seconds", grid(["figure", "value"], [list(line) for line in measured])


PARTS = [name for name in vars(Survey) if not name.startswith("_")]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", required=True)
    parser.add_argument("--python", default=sys.executable, help="an interpreter that has the package, for fairness")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--scale", type=float, default=1.0, help="0.1 for a tenth of the requests and elements")
    parser.add_argument("--logged", type=int, default=1_000_000, help="commands, for the part log")
    parser.add_argument("--parts", default=",".join(PARTS), help="default: %(default)s")
    parser.add_argument("--write", type=Path, help="folder with benchmark.rst")
    options = figures.parse_options(parser, rounds=2, scale=0.15)
    parts = options.parts.split(",")
    if unknown := set(parts) - set(PARTS):
        parser.error(f"no such part: {', '.join(unknown)}")
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    for part in parts:
        began = time.monotonic()
        figures.report(options.write, part, *getattr(Survey(options), part)())
        print(f"{part}: {time.monotonic() - began:.0f} s", file=sys.stderr)
    return 0


if __name__ == "__main__":
    sys.exit(main())
