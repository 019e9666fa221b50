"""A server in memory, for tests: no sockets and no reactor, and its time moves only on request."""

from __future__ import annotations

from collections.abc import Callable
from random import Random

from miniredis.config.config import Config
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.environment import DelayedCall, Log, TimeSource
from miniredis.dispatch.executor import Engine
from miniredis.resp.encoder import encode_command
from miniredis.testing.in_memory.memory_clock import MemoryClock

#: The initial time: 2026-01-01 00:00:00 UTC, in milliseconds.
START_MS = 1_767_225_600_000
#: Requests of one client that run before other clients get a turn.
COMMANDS_A_TURN = 1000
#: Bytes that the protocol adds to a short argument.
WORD_BYTES = 6

#: Creates an engine; `build_engine` is one such function.
Build = Callable[[Config, TimeSource, Random, Log], Engine]


class MemoryClient(ClientConnection):
    """A connection to a MemoryServer."""

    def __init__(self, server: MemoryServer) -> None:
        super().__init__()
        self.peer = b"127.0.0.1:50000"
        self.local = b"127.0.0.1:6379"
        self._server = server
        self._received = b""
        self.is_closed = False
        #: Called when there is output to read, or when the connection has ended.
        self.on_output: Callable[[], object] | None = None
        self.session = server.engine.connect(self)

    def wake(self) -> None:
        self._server.woken.append(self)

    def close(self, abort: bool) -> None:
        self._server.woken.append(self)

    def send(self, data: bytes) -> None:
        """Send bytes, as a client would."""
        self._server.engine.begin_turn()
        self.send_in_turn(data)

    def send_in_turn(self, data: bytes) -> None:
        """As `send`, after the caller has begun the turn."""
        self.session.bytes_in += len(data)
        self.session.decoder.feed(data)
        self._server.woken.append(self)
        self._server.run_woken()
        self._server.end_turn()

    def run(self, words: list[bytes]) -> None:
        """Send a request without encoding it first."""
        self._server.engine.begin_turn()
        self.run_in_turn(words)

    def run_in_turn(self, words: list[bytes]) -> None:
        """As `run`, after the caller has begun the turn."""
        server = self._server
        self.session.bytes_in += sum(map(len, words)) + WORD_BYTES * len(words)
        self.session.decoder.put(words)
        server.woken.append(self)
        server.run_woken()
        server.end_turn()

    def received(self) -> bytes:
        """All output of the server since the last call."""
        data = self._received
        self._received = b""
        return data

    def call(self, *argv: bytes) -> bytes:
        """Send one command; returns the raw bytes that the server sent at once."""
        self.send(encode_command(list(argv)))
        return self.received()

    def disconnect(self) -> None:
        """Close the connection from the client's side."""
        if not self.is_closed:
            self.is_closed = True
            self._server.engine.disconnect(self.session)
            self.notify()

    def notify(self) -> None:
        """Wake the code that waits for this connection."""
        if self.on_output is not None:
            self.on_output()

    def release(self) -> None:
        self._received += self.session.take_output()
        self.notify()
        self.wake()

    def proceed(self) -> None:
        session = self.session
        if self.is_closed or self.is_held:
            return
        while self._server.engine.proceed(session, COMMANDS_A_TURN):
            pass
        barrier = self._server.engine.replying.reply_barrier
        if barrier is not None and barrier.take(session, is_in_turn=False):
            return
        log = self._server.engine.replying.log_buffer
        if log is not None and log.is_behind() and (session.out or session.closing):
            log.hold(self)
            log.settle()
            return
        if session.out:
            self._received += session.take_output()
            if self.on_output is not None:
                self.on_output()
        if session.closing:
            self.disconnect()


class MemoryServer:
    """An engine that a test controls.  `start_ms` is its wall clock at the start, as Unix time."""

    def __init__(
        self,
        config: Config | None = None,
        seed: int = 0,
        start_ms: int = START_MS,
        clock: MemoryClock | None = None,
        program_us: Callable[[], int] | None = None,
        build: Build | None = None,
    ) -> None:
        self.clock = clock or MemoryClock()
        self.start_ms = start_ms
        #: Returns the Unix time of the tested program in microseconds; `start_ms` is then the server's lead over it.
        self.program_us = program_us
        self.logged: list[tuple[str, str]] = []
        self.woken: list[MemoryClient] = []
        time = TimeSource(
            self.wall_us,
            lambda: round(self.clock.seconds() * 1e9),
            self._call_later,
            self.clock.advance,
        )
        if build is None:
            from miniredis.app.assembly import build_engine

            build = build_engine
        self.engine: Engine = build(
            config or Config(), time, Random(seed), lambda level, text: self.logged.append((level, text))
        )

        #: The gates that are set in a new server.
        self.first_gates = self.engine.admission.gates

    def _call_later(self, delay: float, call: Callable[[], None]) -> DelayedCall:
        def due() -> None:
            self.engine.begin_turn()
            call()

        delayed: DelayedCall = self.clock.callLater(delay, due)
        return delayed

    def wall_us(self) -> int:
        if self.program_us is None:
            return self.wall_ms() * 1000
        return self.program_us() + (self.start_ms + round(self.clock.moved_s * 1000)) * 1000

    def wall_ms(self) -> int:
        """The server's wall clock, as Unix time in milliseconds."""
        if self.program_us is not None:
            return self.wall_us() // 1000
        return self.start_ms + round(self.clock.seconds() * 1000)

    def set_wall_ms(self, now_ms: int) -> None:
        """Set the wall clock; timers are not affected."""
        self.start_ms += now_ms - self.wall_ms()
        self.engine.begin_turn()

    def connect(self) -> MemoryClient:
        return MemoryClient(self)

    def advance(self, seconds: float) -> None:
        """Move the time forward and run the calls that are due."""
        self.clock.advance(seconds)
        self.engine.begin_turn()
        self.run_woken()

    def end_turn(self) -> None:
        """Run the calls that were postponed to the end of the turn, and the requests that waited for them."""
        self.clock.advance(0)
        self.run_woken()
        while self.clock.wait_s() == 0:  # one of those requests has postponed a call, too
            self.clock.advance(0)
            self.run_woken()

    def run_woken(self) -> None:
        """Continue with the clients that have output or requests, until none is left."""
        while self.woken:
            woken, self.woken = self.woken, []
            for client in woken:
                client.proceed()
