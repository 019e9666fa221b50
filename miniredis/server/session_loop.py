"""The logic of a client's connection, on every transport: the compiled part of `SessionProtocol`.

In one turn it runs a limited number of requests and sends the replies.  It goes on while replies are unsent, since many
clients send a whole pipeline before they read, and stops reading only while the server itself is behind.  A session can
outlast its transport, until the received requests have run.

While a command waits for the server's own work, such as a snapshot or an index, the server reads 256 kB of that
client's further requests.  It reads more only while all clients together stay below three limits: 16 MB, 1% of
`maxmemory`, and a quarter of the limits for their buffers.

A reply that is too large for memory (`SRANDMEMBER key -9223372036854775807`) is a `DrawnReply`: the engine creates it
piece by piece while it is sent, and up to 16 MB ahead of the reader if requests wait behind it.  Long results of
searches are a `ListedReply`, which works in the same way.
"""

from typing import Any, Final, Protocol

from miniredis.dispatch.clients.departure import close_if_done, is_blocked
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.executor import Engine
from miniredis.server.addresses import host_of, is_unix, set_addresses
from miniredis.server.hub_loop import HubConnection
from miniredis.server.output_queue import OutputQueue
from miniredis.server.turn_loop import Turns, TurnTaker

#: Bytes to give a transport of Twisted at once: it copies, and TLS encrypts, all that it has in one step.
WRITE_BYTES: Final = 256 * 1024


class Owner(Protocol):
    """What a connection needs of the protocol that owns it."""

    transport: Any

    def buffered_bytes(self) -> int: ...
    def set_reading(self, on: bool) -> None: ...
    def close_transport(self, abort: bool) -> None: ...
    def session_ended(self) -> None: ...


class SessionConnection(TurnTaker):
    """One client's session, between its protocol and the engine."""

    def __init__(self, engine: Engine, turns: Turns, protocol: Owner) -> None:
        super().__init__()
        self.engine = engine
        self.turns = turns
        self.protocol = protocol
        transport: object = protocol.transport
        #: The hub's transport is called without the interpreter, and takes any amount of output without copying it.
        self._direct: HubConnection | None = transport if isinstance(transport, HubConnection) else None
        #: Output that waits for room in any other transport.
        self._queue: OutputQueue | None = None
        #: Whether the transport has asked for a pause in the output.
        self.is_full = False
        self._is_reading = True
        #: Whether the transport was told to close, and whether the session has ended.
        self._is_closing = False
        self.is_lost = False
        self.session: Session = engine.connect(self)

    # -- called by the session

    def wake(self) -> None:
        self.turns.put_off(self)

    def close(self, abort: bool) -> None:
        if abort:
            self.lose()
        else:
            self.turns.put_off(self)

    def release(self) -> None:
        self.flush()
        session = self.session
        # A postponed request may have been woken, or have got a reply in pieces, while the output was held.
        has_work = session.waiting is not None or session.drawn is not None or not session.decoder.is_idle()
        if self.has_more or has_work or self.has_input_ended or not self._is_reading:
            self.has_more = True
            self.turns.put_off(self)

    def gather_packets(self) -> None:
        set_no_delay = getattr(self.protocol.transport, "setTcpNoDelay", None)
        if set_no_delay is not None and not (self.is_unix or self.is_output_lost):
            set_no_delay(False)

    def unsent_bytes(self) -> int:
        if self._direct is not None:
            return self._direct.unsent_bytes()
        if self.is_output_lost:
            return 0
        return self.protocol.buffered_bytes() + (0 if self._queue is None else self._queue.size)

    # -- input

    def receive(self, data: bytes) -> None:
        """Take received bytes, and run the requests that they complete."""
        session = self.session
        if not session.closing:  # otherwise only read it: the client may send all before it reads the last replies
            session.decoder.feed(data)
        self.note_received(len(data))

    def note_received(self, count: int) -> None:
        """The decoder has got `count` more bytes."""
        session = self.session
        session.reads += 1
        session.bytes_in += count
        if session.closing:
            return
        if not (self.has_more or self.is_held):
            self._run()
        else:
            self._stop_reading()

    def _stop_reading(self) -> None:
        if self._is_reading:
            self._is_reading = False
            self.protocol.set_reading(on=False)

    def _has_read_enough(self) -> bool:
        """Of a client that waits.  A blocked one is read on, to see whether it leaves."""
        session = self.session
        if session.decoder.is_idle() or is_blocked(self.engine, session):
            return False
        return self.engine.client_limits.has_read_enough(session)

    def end_input(self) -> None:
        """The client has sent its last byte; unless the output is lost, it may still read."""
        if self.is_lost:
            return
        self.has_input_ended = True
        session = self.session
        if session.is_replica:
            self.lose()
        elif self.is_output_lost and session.is_done():
            self.finish()
        elif session.is_done() and not session.out and not self.is_running:
            session.closing = True
            self.flush()
        else:
            self._run()

    def _run(self) -> None:
        if self.is_running:
            self.turns.put_off(self)
        elif self.turns.in_turn:
            self.proceed()
        else:
            self.turns.run_turn_of(self)

    def proceed(self) -> None:
        """Run received requests and send the replies."""
        if self.is_lost or self.is_held:
            return
        engine, session, turns = self.engine, self.session, self.turns
        if self.is_full and session.waits_for_reader(self.unsent_bytes()):
            self.has_more = False
        else:
            self.is_running = True
            self.has_more = engine.proceed(session, turns.batch, turns.in_turn)
            self.is_running = False
        if self.has_more:
            turns.has_long_pipeline = True
            turns.put_off(self)
        elif not (session.decoder.is_idle() or session.closing) and engine.client_limits.query_exceeded(session):
            self.lose()
            return
        elif self.has_input_ended:
            close_if_done(engine, session)
        elif session.waiting is not None and self._has_read_enough():
            self._stop_reading()
        elif not self._is_reading:
            self._is_reading = True
            self.protocol.set_reading(on=True)
        if session.out or session.closing:
            barrier = engine.replying.reply_barrier
            if barrier is not None and barrier.take(session, turns.in_turn):
                return
            log = engine.replying.log_buffer
            if log is not None and log.is_behind() and not turns.is_busy:
                log.hold(self)
            else:
                self.flush()

    # -- output

    def flush(self) -> None:
        """Send the output that is ready, up to the limit of the client's class."""
        if self.is_lost or self.is_held:
            return
        session = self.session
        if self.is_output_lost or self._is_closing:
            session.drop_output()
        elif session.out:
            limits = self.engine.client_limits
            if limits.checks_replies and limits.reply_exceeded(session):
                self.lose()
                return
            self._send(session)
            unsent = self.unsent_bytes()
            if unsent > 0 and limits.output_exceeded(session, unsent):
                self.lose()
        if session.closing and self._queue is None:
            if self.unsent_bytes() == 0:
                self.finish()
            else:
                self._close_transport()

    def _send(self, session: Session) -> None:
        self.engine.stats.counters.writes += 1
        if self._direct is not None and (data := session.take_small()) is not None:
            self._direct.send_small(data)
            return
        pieces = session.take_pieces()
        if self._direct is not None:
            self._direct.send_pieces(pieces)
        elif self._queue is None and not self.is_full and len(pieces) == 1 and len(pieces[0]) <= WRITE_BYTES:
            self.protocol.transport.write(pieces[0])
        else:
            if self._queue is None:
                self._queue = OutputQueue()
            self._queue.extend(pieces)
            self._write_queue()

    def _write_queue(self) -> None:
        while self._queue is not None and not self.is_full:
            data = b"".join(self._queue.peek(WRITE_BYTES))
            self._queue.drop(len(data))
            if self._queue.size == 0:
                self._queue = None
            self.protocol.transport.write(data)

    def note_progress(self) -> None:
        """The client has read some of the output that waited: a slow reader is not idle."""
        self.engine.stats.counters.writes += 1
        self.session.active_ms = self.engine.keyspace.clock.steady_ms

    def resume_output(self) -> None:
        """The transport has sent all that it had."""
        self.is_full = False
        if self._direct is None:
            self.note_progress()
        self._write_queue()
        if self._queue is None:
            self.engine.client_limits.recount(self.session)
            self.turns.put_off(self)

    def lose_output(self) -> None:
        """The client can no longer receive.  What it has sent still runs, also the part that the kernel holds."""
        self.is_output_lost = True
        self._queue = None
        if self.session.closing:
            self.finish()
        else:
            self.turns.put_off(self)

    # -- the end

    def fail(self, defect: Exception) -> None:
        self.engine.stats.counters.unexpected_errors += 1
        self.engine.log.defect("a defect ended a connection", defect)
        self.is_running = False
        self.lose()

    def lose(self) -> None:
        """End the session, and abort the transport."""
        if not self.is_lost:
            self._end_session()
            self._is_closing = True
            self.protocol.close_transport(abort=True)

    def finish(self) -> None:
        """End the session now.  If the kernel has all output, close in order: an abort could discard it."""
        if self.unsent_bytes() > 0:
            self.lose()
        elif not self.is_lost:
            self._end_session()
            self._close_transport()

    def _close_transport(self) -> None:
        if not self._is_closing:
            self._is_closing = True
            self.protocol.close_transport(abort=False)

    def _end_session(self) -> None:
        self.is_lost = True
        self._queue = None
        self.protocol.session_ended()
        self.engine.disconnect(self.session)
        self.turns.closed_sessions.append(self.session)


def open_session(protocol: Any, turns: Turns, peer: object, host: object) -> SessionConnection | None:
    """Give a connected `SessionProtocol` its session, unless its factory refuses the client."""
    factory = protocol.factory
    if refusal := factory.admit(host_of(peer)):
        protocol.transport.write(refusal)
        protocol.transport.loseConnection()
        return None
    engine: Engine = factory.engine
    if not turns.in_turn:
        engine.begin_turn()
    connection = SessionConnection(engine, turns, protocol)
    protocol.connection = connection
    connection.is_unix = is_unix(host)
    set_addresses(connection, peer, host)
    if connection.local in engine.acl.private_addresses or connection.local in engine.acl.port_secrets:
        engine.acl.begin(connection.session)  # again, now that its address is known
    factory.protocols[protocol] = None
    return connection
