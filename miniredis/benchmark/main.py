"""miniredis-benchmark: parses the command line and runs the tests one after the other.

With --compare, each round loads both servers in turn, so that other load on the machine affects both alike; then only
the ratios are reliable.
"""

import os
import shlex
import sys
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, Final, TextIO

from twisted.internet.defer import Deferred
from twisted.internet.endpoints import TCP4ClientEndpoint, UNIXClientEndpoint
from twisted.internet.interfaces import IStreamClientEndpoint
from twisted.internet.task import LoopingCall, react
from twisted.python.usage import Options, UsageError

from miniredis import __version__
from miniredis.benchmark.load import LoadFailed, Result, Run, Shape, prepare
from miniredis.benchmark.report import Series, as_csv, as_json, as_plot, table_end, table_head, table_line
from miniredis.benchmark.workloads import DEFAULT_TESTS, TESTS, Workload, named
from miniredis.resp.encoder import encode_command

PROGRESS_EVERY_S: Final = 0.25


def whole(text: str) -> int:
    """A number from 1 on."""
    number = int(text)
    if number < 1:
        raise ValueError("a number from 1 on is needed")
    return number


def seconds(text: str) -> float:
    number = float(text)
    if number < 0:
        raise ValueError("seconds are not negative")
    return number


class BenchmarkOptions(Options):
    """The command-line options."""

    synopsis = "Usage: miniredis-benchmark [options] [COMMAND ARGUMENTS...]"
    longdesc = (
        f"Tests: {', '.join(TESTS)}. In a command of your own __rand_int__ stands for a random number below the "
        "keyspace, __data__ for the value."
    )
    optParameters = [
        ["host", "h", "127.0.0.1", "server"],
        ["port", "p", 6379, "its port", whole],
        ["socket", "s", "", "unix socket, instead of host and port"],
        ["password", "a", "", "for AUTH"],
        ["user", None, "", "for AUTH"],
        ["db", None, 0, "database to SELECT", int],
        ["clients", "c", 50, "connections", whole],
        ["requests", "n", 100_000, "requests of each test", whole],
        ["duration", None, 0.0, "seconds of each test, instead of a number of requests", seconds],
        ["pipeline", "P", 1, "requests that each client sends at once", whole],
        ["keyspace", "r", 100_000, "number of different keys", whole],
        ["size", "d", 3, "size of the values in bytes", int],
        ["tests", "t", DEFAULT_TESTS, "tests to run, separated by commas"],
        ["rounds", None, 1, "repetitions; medians are shown", whole],
        ["compare", None, "", "HOST:PORT of another server to compare with, loaded in turn"],
        ["json", None, "", "write results to this file"],
        ["plot", None, "", "draw results into this file, as SVG"],
        ["seed", None, 0, "seed of the random keys", int],
    ]
    optFlags = [
        ["csv", None, "print csv instead of a table"],
        ["quiet", "q", "show no progress"],
        ["resp3", "3", "use RESP3"],
    ]

    def __init__(self) -> None:
        super().__init__()  # type: ignore[no-untyped-call]
        self.line: tuple[str, ...] = ()

    def opt_version(self) -> None:
        """show the version and end"""
        print(f"miniredis-benchmark {__version__}")
        raise SystemExit(0)

    def parseArgs(self, *line: str) -> None:
        self.line = line

    def postOptions(self) -> None:
        if not self.line:
            for name in self.test_names():
                if name not in TESTS:
                    raise UsageError(f"there is no test {name!r}; there are: {', '.join(TESTS)}")
        if self["compare"]:
            host, colon, port = self["compare"].rpartition(":")
            if not colon or not host or not port.isdigit():
                raise UsageError("--compare takes HOST:PORT")
        for option in ("json", "plot"):  # a mistake here must not cost a finished run
            path = Path(self[option])
            if self[option] and (path.is_dir() or not os.access(path if path.exists() else path.parent, os.W_OK)):
                raise UsageError(f"--{option}: {path} cannot be written; name a file in a folder that exists")

    def test_names(self) -> list[str]:
        return [name.strip().lower() for name in self["tests"].split(",") if name.strip()]

    def workloads(self) -> list[Workload]:
        if self.line:
            return [Workload(self.line[0].lower(), shlex.join(self.line), [], self["keyspace"], self["size"])]
        return [named(name, self["keyspace"], self["size"]) for name in self.test_names()]

    def shape(self) -> Shape:
        greeting = []
        if self["password"]:
            user = [self["user"].encode()] if self["user"] else []
            greeting.append(encode_command([b"AUTH", *user, self["password"].encode()]))
        if self["resp3"]:
            greeting.append(encode_command([b"HELLO", b"3"]))
        if self["db"]:
            greeting.append(encode_command([b"SELECT", b"%d" % self["db"]]))
        return Shape(self["clients"], self["pipeline"], self["requests"], self["duration"], greeting)

    def endpoint(self, reactor: Any) -> IStreamClientEndpoint:
        if self["socket"]:
            return UNIXClientEndpoint(reactor, self["socket"])
        return TCP4ClientEndpoint(reactor, self["host"], self["port"])

    def other_endpoint(self, reactor: Any) -> IStreamClientEndpoint | None:
        if not self["compare"]:
            return None
        host, _, port = self["compare"].rpartition(":")
        return TCP4ClientEndpoint(reactor, host.strip("[]"), int(port))


class Benchmark:
    """Runs all tests in turn.  Prints results to `out`, and a line that shows the progress to `progress`."""

    def __init__(self, reactor: Any, options: BenchmarkOptions, out: TextIO, progress: TextIO) -> None:
        self.reactor = reactor
        self.options = options
        self.out = out
        self.progress = progress
        self.results: list[Series] = []

    async def run(self) -> None:
        """Measure, and print all results.  Raises LoadFailed."""
        options = self.options
        shape = options.shape()
        sides = [options.endpoint(self.reactor)]
        other = options.other_endpoint(self.reactor)
        if other is not None:
            sides.append(other)
        if not options["csv"]:
            print(table_head(other is not None), file=self.out, flush=True)
        for workload in options.workloads():
            series = Series(workload.name, replace(shape))
            for side in sides:
                await prepare(side, workload, shape.greeting)
            for number in range(options["rounds"]):
                for side, results in zip(sides, (series.ours, series.other), strict=False):
                    result = await self._load(side, workload, shape, options["seed"] + number)
                    results.append(result)
            self.results.append(series)
            if not options["csv"]:
                print(table_line(series), file=self.out, flush=True)
        self._finish()

    def _load(self, side: IStreamClientEndpoint, workload: Workload, shape: Shape, seed: int) -> Deferred[Result]:
        run = Run(self.reactor, side, workload, shape, seed)
        finished = run.start()
        if self.options["quiet"]:
            return finished
        loop = LoopingCall(self._show, run)
        loop.clock = self.reactor
        loop.start(PROGRESS_EVERY_S, now=False).addErrback(lambda failure: run.fail(LoadFailed(failure.value)))

        def ended(result: Any) -> Any:
            loop.stop()
            print("\r" + " " * 78 + "\r", end="", file=self.progress, flush=True)
            return result

        return finished.addBoth(ended)

    def _show(self, run: Run) -> None:
        text = (
            f"{run.workload.name}: {run.lately():.0f} requests/s, {run.overall():.0f} overall, "
            f"p50 {run.latencies.percentile_us(50) / 1000:.3f} ms"
        )
        print(f"\r{text[:78]:<78}", end="", file=self.progress, flush=True)

    def _finish(self) -> None:
        options = self.options
        if options["csv"]:
            print(as_csv(self.results), end="", file=self.out, flush=True)
        else:
            for line in table_end(self.results):
                print(line, file=self.out, flush=True)
        try:
            if options["json"]:
                Path(options["json"]).write_text(as_json(self.results), "utf-8")
            if options["plot"]:
                title = f"{options['clients']} clients, pipeline {options['pipeline']}"
                Path(options["plot"]).write_text(as_plot(self.results, title), "utf-8")
        except OSError as problem:
            raise LoadFailed(f"the results cannot be saved: {problem}") from problem
        for series in self.results:
            for result in (*series.ours, *series.other):
                if result.errors >= result.requests > 0:
                    raise LoadFailed(f"{series.name} measured only errors: {result.first_error}")


def main(words: Sequence[str] | None = None) -> None:
    """Run the console script."""
    options = BenchmarkOptions()
    try:
        options.parseOptions(sys.argv[1:] if words is None else list(words))  # type: ignore[no-untyped-call]
    except UsageError as problem:
        print(f"miniredis-benchmark: {problem}", file=sys.stderr)
        raise SystemExit(1) from None

    stopped: list[str] = []

    def go(reactor: Any) -> Deferred[None]:
        reactor.addSystemEventTrigger("before", "shutdown", stopped.append, "by a signal")
        done = Deferred.fromCoroutine(Benchmark(reactor, options, sys.stdout, sys.stderr).run())
        return done.addErrback(failed)

    def failed(failure: Any) -> None:
        failure.trap(LoadFailed)
        if stopped:  # stopped by Ctrl-C, so the closed connections are no error
            raise SystemExit(130)
        print(f"miniredis-benchmark: {failure.getErrorMessage()}", file=sys.stderr)
        raise SystemExit(1)

    react(go)
