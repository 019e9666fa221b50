"""A server in memory, for tests: no sockets and no reactor, and its time moves only on request."""

from collections.abc import Callable
from random import Random

from miniredis.config.config import Config
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.clients.departure import close_if_done
from miniredis.dispatch.clients.session import DRAWN_AHEAD_BYTES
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
#: Unread output that counts as sent, like that in the buffers of a socket.
SOCKET_BYTES = 1 << 20

#: Creates an engine; `build_engine` is one such function.
type Build = Callable[[Config, TimeSource, Random, Log], Engine]


class MemoryClient(ClientConnection):
    """A connection to a MemoryServer."""

    def __init__(self, server: MemoryServer) -> None:
        super().__init__()
        self.peer = b"127.0.0.1:50000"
        self.local = b"127.0.0.1:6379"
        self._server = server
        self._received: list[bytes] = []
        self._received_bytes = 0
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
        """All output of the server since the last call; of an endless reply the next part."""
        if self.session.drawn is not None and not self._received:
            self._server.engine.begin_turn()
            self.wake()
            self._server.run_woken()
        data = b"".join(self._received)
        self._received.clear()
        self._received_bytes = 0
        if len(data) > SOCKET_BYTES:
            self._server.engine.client_limits.recount(self.session)
        return data

    def is_idle(self) -> bool:
        """Whether the connection is open, and `received` has nothing."""
        return not (self._received or self.is_closed) and self.session.drawn is None

    def unsent_bytes(self) -> int:
        # Nothing would tell the replication that a replica has read its stream.
        return 0 if self.session.is_replica else max(self._received_bytes - SOCKET_BYTES, 0)

    def call(self, *argv: bytes) -> bytes:
        """Send one command; returns the raw bytes that the server sent at once."""
        self.send(encode_command(list(argv)))
        return self.received()

    def disconnect(self) -> None:
        """Close the connection from the client's side; requests that the server has delayed still run."""
        server, session = self._server, self.session
        was_closed, self.is_closed = self.is_closed, True
        self.has_input_ended = self.is_output_lost = True
        if session.waiting is not None:
            close_if_done(server.engine, session)
        if session.closing or session.is_replica or session.is_done():
            if not session.closed:
                server.engine.disconnect(session)
        else:
            self.wake()
            server.run_woken()
        if not was_closed:
            self.notify()

    def notify(self) -> None:
        """Wake the code that waits for this connection."""
        if self.on_output is not None:
            self.on_output()

    def release(self) -> None:
        self._deliver()
        self.wake()

    def proceed(self) -> None:
        engine, session = self._server.engine, self.session
        if session.closed or self.is_held:
            return
        has_more = self._run()
        if not (session.decoder.is_idle() or session.closing) and engine.client_limits.query_exceeded(session):
            session.closing = True
        if self.has_input_ended and not has_more:
            close_if_done(engine, session)
        barrier = engine.replying.reply_barrier
        if barrier is not None and barrier.take(session, is_in_turn=False):
            return
        log = engine.replying.log_buffer
        if log is not None and log.is_behind() and (session.out or session.closing):
            log.hold(self)
            log.settle()
            return
        self._deliver()
        if session.closing:
            self.disconnect()

    def _run(self) -> bool:
        """Run the requests that can run now; return whether a long reply has to wait until the client reads."""
        session = self.session
        out = session.out
        unread = self._received_bytes
        counted = 0
        while self._server.engine.proceed(session, COMMANDS_A_TURN):
            if self.is_output_lost:
                session.drop_output()
            elif session.drawn is not None:
                unread += sum(map(len, out[counted:]))
                counted = len(out)
                if unread >= DRAWN_AHEAD_BYTES:
                    return True
        return False

    def _deliver(self) -> None:
        """Make the output readable, unless it exceeds the client's limit."""
        session = self.session
        if self.is_output_lost:
            session.drop_output()
        elif session.out:
            data = session.take_output()
            self._received.append(data)
            self._received_bytes += len(data)
            if self._received_bytes > SOCKET_BYTES and self._is_over_limit():
                self._received.clear()
                self._received_bytes = 0
                session.closing = True
            self.notify()

    def _is_over_limit(self) -> bool:
        session = self.session
        return not session.is_replica and self._server.engine.client_limits.output_exceeded(
            session, self.unsent_bytes()
        )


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
        if not (self.clock.calls or self.woken):
            return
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
