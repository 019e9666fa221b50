"""`MiniRedis()`: a server for one test, which controls its clock, its data and its faults.

    with MiniRedis() as server:
        client = server.client()
        client.set("greeting", "hello", ex=60)
        server.fast_forward(61)
        assert "greeting" not in server.db[0]

It has three modes:

reactor   Runs in the global reactor, which must be running (pytest-twisted, trial).  The client and
          `fast_forward()` return Deferreds.
thread    Runs in a reactor in a thread, which all servers of the process share.  For blocking clients.
memory    Runs without a reactor: `client()`, `async_client()` and `connection_pool()` are redis-py's, without a
          socket.

The default is "reactor" if the global reactor or trial is running, otherwise "thread".
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from datetime import datetime
from functools import partial
from threading import Event
from types import TracebackType
from typing import TYPE_CHECKING, Any, cast
from urllib.parse import quote

from miniredis.config.config import Config
from miniredis.config.reader import ConfigError, Line
from miniredis.dispatch.executor import Engine
from miniredis.testing.calls import CallLog
from miniredis.testing.data import Database, Databases, Direct
from miniredis.testing.fault_commands import fault_group
from miniredis.testing.faults import FaultRule, Faults
from miniredis.testing.in_memory.memory_stage import MemoryStage, Stage
from miniredis.testing.real_threads import real_threads

if TYPE_CHECKING:
    import redis
    import redis.asyncio
    from twisted.internet.defer import Deferred

    from miniredis.client import Client

HOST = "127.0.0.1"
MODES = ("reactor", "thread", "memory")


class MiniRedis:
    """One server.  `directives` are those of redis.conf, with underscores: `MiniRedis(appendonly="yes")`.

    `seed`: random choices of the server (SPOP, RANDOMKEY, eviction, run ID) are the same for the same seed.
    `frozen`: time moves only by `fast_forward`.  In memory it is always frozen, but also moves while a client waits.
    `starts_at`: the initial time of its clock (a datetime, or Unix time in seconds) instead of the present.
    `sentinel`: makes it a sentinel with these lines of sentinel.conf: `sentinel=["monitor main 127.0.0.1 7000 1"]`.
    `decode_responses`: `client()` and `db` return str instead of bytes.
    """

    def __init__(
        self,
        mode: str | None = None,
        *,
        seed: int = 0,
        frozen: bool = False,
        starts_at: datetime | float | None = None,
        decode_responses: bool = False,
        sentinel: Sequence[str] = (),
        **directives: object,
    ) -> None:
        self.mode = running_mode() if mode is None else mode
        if self.mode not in MODES:
            raise ValueError(f"the mode is one of {', '.join(MODES)}, not {mode}")
        self._seed = seed
        self._frozen = frozen
        self._starts_at_s = None if starts_at is None else unix_seconds(starts_at)
        self._decodes = decode_responses
        self._sentinel = sentinel
        self._directives = directives
        self._stage: Stage | None = None
        self._clients: list[Any] = []

    # -- start and stop

    def start(self) -> MiniRedis:
        """Start the server and load its data.

        Raises `ConfigError`, `ListenFailed`, or `StartFailed` if it cannot load its files.
        """
        if self._stage is not None:
            return self
        stage = self._new_stage(configuration(self._directives, self._sentinel))
        stage.start(partial(self._take_over, stage))
        self._stage = stage
        return self

    def _new_stage(self, config: Config) -> Stage:
        if self.mode == "memory":
            return MemoryStage(config, self._seed, self._starts_at_s, is_plain=not (self._directives or self._sentinel))
        # Imported here: a server in memory needs no sockets and no reactor.
        with real_threads():
            from miniredis.testing.stages import ReactorStage, ThreadStage

        given = {name.replace("_", "-") for name in self._directives}
        if self.mode == "thread":
            return ThreadStage(config, self._seed, self._frozen, given, self._starts_at_s)
        from twisted.internet import reactor

        return ReactorStage(config, self._seed, self._frozen, given, self._starts_at_s, reactor)

    def _take_over(self, stage: Stage) -> None:
        engine = stage.engine
        if b"fault" not in engine.commands.by_name:
            engine.commands.add_module_command(fault_group.commands[0], b"testing")
        # The stage's method, not one of this object: a reference cycle would keep the server alive.
        in_turn = stage.call
        #: The commands that clients have run.
        self.calls = CallLog(engine.keyspace, engine.timer, in_turn)
        #: Faults of the connections: delays, lost replies and others.
        self.faults = Faults(FaultRule(engine), in_turn)
        #: The data: `db[0]["key"]`.
        self.db = Databases(Direct(engine), in_turn, self._decodes)

    def stop(self) -> None:
        """Stop the server and close its clients; delete its files, unless `dir` was given."""
        stage, self._stage = self._stage, None
        if stage is None:
            return
        for client in self._clients:
            client.close()
        self._clients = []
        stage.stop()

    def __enter__(self) -> MiniRedis:
        return self.start()

    def __exit__(
        self, kind: type[BaseException] | None, problem: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self.stop()

    @property
    def stage(self) -> Stage:
        if self._stage is None:
            raise RuntimeError("the server has not been started")
        return self._stage

    @property
    def engine(self) -> Engine:
        """The engine; use it only within `call`."""
        return self.stage.engine

    def call(self, function: Callable[[], Any]) -> Any:
        """Run a function in the server's thread, between two commands, and return its result."""
        return self.stage.call(function)

    # -- clients

    @property
    def host(self) -> str:
        return HOST

    @property
    def port(self) -> int:
        """The TCP port, chosen by the system; 0 in memory."""
        return self.stage.port

    @property
    def url(self) -> str:
        if self.mode == "memory":
            raise RuntimeError("a server in memory has no address: use client() or connection_pool()")
        password = self.password
        login = f":{quote(password, safe='')}@" if password else ""
        return f"redis://{login}{self.host}:{self.port}/0"

    @property
    def password(self) -> str:
        """The value of `requirepass`; clients that this object creates use it."""
        return self.stage.config.string("requirepass")

    def client(self, **options: Any) -> redis.Redis:
        """A `Redis` of redis-py; `stop` closes it.

        Under a reactor it is the result of `twisted_client`, which a type checker cannot know.
        """
        if self.mode == "reactor":
            return cast("redis.Redis", self.twisted_client(**options))
        import redis

        if self.mode == "memory":
            client = redis.Redis(connection_pool=self.connection_pool(**options))
        else:
            from miniredis.testing.thread_clients import refuse_late_commands

            client = redis.Redis(host=self.host, port=self.port, **self._with_defaults(options))
            refuse_late_commands(client.connection_pool)
        self._clients.append(client)
        return client

    def twisted_client(self, **options: Any) -> Client[Any]:
        """A client of `miniredis.client`, for a test in the global reactor; `stop` closes it."""
        from miniredis.client import connect

        options.setdefault("decode_responses", self._decodes)
        client: Client[Any] = connect(self.url, **options)
        self._clients.append(client)
        return client

    def async_client(self, **options: Any) -> redis.asyncio.Redis:
        """A `redis.asyncio.Redis` of redis-py; the caller closes it, in the event loop that used it."""
        stage = self.stage
        if isinstance(stage, MemoryStage):
            from miniredis.testing.in_memory.async_sockets import memory_client

            return memory_client(stage, **self._with_defaults(options))
        from redis.asyncio import Redis

        return Redis(host=self.host, port=self.port, **self._with_defaults(options))

    def _with_defaults(self, options: dict[str, Any]) -> dict[str, Any]:
        """Add defaults for options that the test did not set."""
        options.setdefault("decode_responses", self._decodes)
        if self.password and "username" not in options:
            options.setdefault("password", self.password)
        return options

    def connection_pool(self, **options: Any) -> redis.ConnectionPool:
        """A `ConnectionPool` of redis-py."""
        stage = self.stage
        options = self._with_defaults(options)
        if isinstance(stage, MemoryStage):
            from miniredis.testing.in_memory.sockets import memory_pool

            pool = memory_pool(stage, **options)
        else:
            import redis

            from miniredis.testing.thread_clients import refuse_late_commands

            pool = redis.ConnectionPool(host=self.host, port=self.port, **options)
            refuse_late_commands(pool)
        self._clients.append(pool)
        return pool

    def disconnect_clients(self) -> None:
        """Close all connections, like a network failure."""

        def cut() -> None:
            for session in list(self.engine.clients.sessions.values()):
                session.closing = True
                session.connection.close(abort=True)

        self.call(cut)

    # -- time

    def fast_forward(self, seconds: float) -> Deferred[None] | None:
        """Move the time forward: keys expire, blocked clients time out, and timers run.

        Under a reactor this returns a Deferred, which fires when all of that has happened.  Raises ValueError for a
        negative number: only `set_time` can move a clock back.
        """
        if not seconds >= 0:
            raise ValueError(f"cannot move the time forward by {seconds} seconds")
        return self.stage.advance(seconds)

    def set_time(self, when: datetime | float) -> None:
        """Set the server's wall clock (a datetime, or Unix time in seconds), as an administrator can.

        Key expiry uses this clock, timers do not.
        """
        self.stage.set_wall(unix_seconds(when))

    def time(self) -> float:
        """The server's wall clock, as Unix time in seconds."""
        now_us: int = self.call(self.engine.time.wall_us)
        return now_us / 1e6

    # -- other faults

    @contextmanager
    def disk_full(self) -> Iterator[None]:
        """Within this context, writes to the disk fail."""
        disk = self.stage.disk
        if disk is None:
            raise RuntimeError("a server in memory has no disk")
        disk.is_full = True
        try:
            yield
        finally:
            disk.is_full = False

    def failover(self, replica: MiniRedis) -> None:
        """Make a replica the primary, and this server its replica, once the replica has all data.

        Raises RuntimeError if the replica is not up to date within ten seconds; in mode "reactor", which must not
        block, at once.
        """
        for _ in range(1000):
            wanted = self.call(lambda: self._reached(self.engine))
            if replica.call(lambda: self._reached(replica.engine)) >= wanted:
                break
            if self.mode != "thread":
                raise RuntimeError("the replica does not have all data of its primary yet")
            Event().wait(0.01)
        else:
            raise RuntimeError("the replica did not receive all data of its primary in time")
        replica.db[0].command("REPLICAOF", "NO", "ONE")
        self.db[0].command("REPLICAOF", replica.host, replica.port)

    @staticmethod
    def _reached(engine: Engine) -> int:
        """The replication offset of this server; -1 for a replica whose link is down."""
        replication = engine.role.replication
        is_apart = replication is None or (engine.role.is_replica and not replication.is_link_up())
        return -1 if is_apart or replication is None else replication.offset()

    def command(self, *words: object) -> Any:
        """Run any command in database 0, as the server itself."""
        database: Database = self.db[0]
        return database.command(*words)


def running_mode() -> str:
    """The default mode.

    It is "reactor" if the global reactor runs, or trial, which starts it when a test returns a Deferred; else "thread".
    """
    installed: Any = sys.modules.get("twisted.internet.reactor")
    if installed is None:
        return "thread"
    return "reactor" if installed.running or "twisted.trial.runner" in sys.modules else "thread"


def configuration(directives: dict[str, object], sentinel: Sequence[str] = ()) -> Config:
    """The configuration of a test server: by default it saves nothing and allows DEBUG."""
    config = Config(sentinel=bool(sentinel))
    lines = [Line("", 0, text.encode(), "sentinel", text.encode().split()) for text in sentinel]
    directives = {"save": "", "enable_debug_command": "yes", **directives}
    for name, value in directives.items():
        values = value if isinstance(value, list | tuple) else [value]
        name = name.replace("_", "-")
        for line in [each for each in values if isinstance(each, list | tuple)] or [values]:
            words = [as_word(each) for each in line]
            lines.append(Line("", 0, b" ".join([name.encode(), *words]), name, words))
    try:
        config.load(lines)
    except ConfigError as problem:
        reason = b"%s: %s" % (problem.line, problem.reason)
        raise ConfigError(problem.where, problem.number, problem.line, reason) from problem
    return config


def unix_seconds(when: datetime | float) -> float:
    return when.timestamp() if isinstance(when, datetime) else when


def as_word(value: object) -> bytes:
    if isinstance(value, bool):
        return b"yes" if value else b"no"
    return value if isinstance(value, bytes) else str(value).encode()
