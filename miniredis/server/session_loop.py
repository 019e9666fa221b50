"""One client of the hub: its socket, its session and its unsent output.

In one turn it receives requests, runs a limited number of them and sends the replies.  It goes on while replies are
unsent, since many clients send a whole pipeline before they read.  Compiled together with the hub.
"""

from __future__ import annotations

from collections import deque
from socket import IPPROTO_TCP, TCP_NODELAY, socket
from typing import Final, cast

from miniredis.dispatch.clients.departure import close_if_done
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.executor import Engine
from miniredis.operating_system import GatheringSocket
from miniredis.server.hub_loop import DORMANT, READABLE, WRITABLE, Hub, HubConnection
from miniredis.server.receiving import RECEIVE_BYTES, receive, receive_into

COMMANDS_AT_ONCE: Final = 128  # per connection, before other connections run
#: Bytes to receive at once of an argument that is known to be large.
RECEIVE_BIG_BYTES: Final = 256 * 1024
#: Bytes to send at once to one connection.
SEND_BYTES: Final = 128 * 1024
#: The most pieces for one system call.
PIECES_AT_ONCE: Final = 64
#: Unsent chunks are joined up to this size, since each takes a system call.
JOINED_BYTES: Final = 16 * 1024


def add_client(hub: Hub, sock: socket, peer: bytes, local: bytes) -> SessionConnection:
    """Add a client of the hub's engine; its socket is accepted and non-blocking."""
    engine = hub.engine
    assert engine is not None
    connection = SessionConnection(hub, engine, sock)
    connection.peer = peer
    connection.local = local
    connection.session = engine.connect(connection)
    connection.watch(READABLE)
    return connection


class SessionConnection(HubConnection):
    """One client socket and its session."""

    def __init__(self, hub: Hub, engine: Engine, sock: socket) -> None:
        super().__init__(hub, sock.fileno())
        self.engine = engine
        self.sock = sock
        #: Whether requests can be read from the descriptor itself; with TLS it carries encrypted data.
        self.is_plain = isinstance(sock, socket)
        self.session: Session | None = None
        self.is_lost = False
        #: Output that the kernel has not accepted yet, in chunks; `sent_of_first` bytes of the first one are sent.
        self.unsent: deque[bytes] | None = None  # created only when needed: most clients read all replies
        self.sent_of_first: int = 0
        self.unsent_size: int = 0

    # -- called by the session

    def wake(self) -> None:
        self.hub.put_off(self)

    def close(self, abort: bool) -> None:
        if abort:
            self.lose()
        else:
            self.hub.put_off(self)

    def gather_packets(self) -> None:
        if not self.is_unix:
            self.sock.setsockopt(IPPROTO_TCP, TCP_NODELAY, 0)

    def unsent_bytes(self) -> int:
        return self.unsent_size

    # -- events

    def release(self) -> None:
        self.flush()
        if self.is_lost:
            return  # its descriptor may belong to another connection by now
        self.renew_interest()
        session = self.session
        if session is not None and (self.has_more or self.has_input_ended or not session.decoder.is_idle()):
            self.has_more = True
            self.hub.put_off(self)

    def renew_interest(self) -> None:
        """Watch for the events that can be handled now; epoll would report any other in every turn."""
        interest = 0 if self.is_held or self.has_input_ended else READABLE
        if self.unsent_size > 0:
            interest |= WRITABLE
        self.watch(DORMANT if interest == 0 else interest)

    def receive(self) -> None:
        if self.is_lost or self.has_input_ended:
            return
        if self.is_held:
            self.renew_interest()
            return
        session = self.session
        assert session is not None
        session.reads += 1
        is_gathering = session.decoder.is_gathering()
        if is_gathering and self.is_plain:
            self.receive_big(session)
            return
        try:
            if self.is_plain:
                data = receive(self.fd)
            else:
                data = self.sock.recv(RECEIVE_BIG_BYTES if is_gathering else RECEIVE_BYTES)
        except BlockingIOError:
            return
        except OSError:
            self.end_input(session, is_broken=True)
            return
        if data is None:
            return
        if not data:
            self.end_input(session, is_broken=False)
            return
        session.bytes_in += len(data)
        if not session.closing:  # otherwise only read it: the client may send all before it reads the last replies
            session.decoder.feed(data)
            self.proceed()

    def receive_big(self, session: Session) -> None:
        """Receive more of a large argument directly into its buffer."""
        try:
            received = session.decoder.receive_from(self.fd, RECEIVE_BIG_BYTES, receive_into)
        except OSError:
            self.end_input(session, is_broken=True)
            return
        if received > 0:
            session.bytes_in += received
            self.proceed()
        elif received == 0:
            self.end_input(session, is_broken=False)

    def end_input(self, session: Session, is_broken: bool) -> None:
        """The client has sent its last byte; unless the connection `is_broken`, it may still read."""
        self.has_input_ended = True
        is_answered = is_broken or (not session.out and self.unsent_size == 0)
        if session.is_replica or (is_answered and session.is_done()):
            self.lose()
        elif is_broken:
            self.lose_output()
        else:
            self.renew_interest()
            self.proceed()

    def proceed(self) -> None:
        """Run received requests and send the replies."""
        session = self.session
        assert session is not None
        if self.is_lost or self.is_held:
            return
        if self.unsent_size > 0 and session.waits_for_reader(self.unsent_size):
            self.has_more = False
        else:
            self.is_running = True
            self.has_more = self.engine.proceed(session, COMMANDS_AT_ONCE, self.hub.in_turn)
            self.is_running = False
        if self.has_more:
            self.hub.has_long_pipeline = True
            self.hub.put_off(self)
        elif not session.decoder.is_idle() and not self.is_lost and self.engine.client_limits.query_exceeded(session):
            self.lose()
            return
        elif self.has_input_ended:
            close_if_done(self.engine, session)
        if session.out or session.closing:
            barrier = self.engine.replying.reply_barrier
            if barrier is not None and barrier.take(session, self.hub.in_turn):
                return
            log = self.engine.replying.log_buffer
            if log is not None and log.is_behind() and not self.hub.is_busy:
                log.hold(self)
            else:
                self.flush()

    def flush(self) -> None:
        """Send as much output as the kernel accepts."""
        session = self.session
        assert session is not None
        if self.is_lost:
            return
        if self.is_output_lost:
            session.drop_output()
        elif session.out and not self.is_held:
            limits = self.engine.client_limits
            if limits.checks_replies and limits.reply_exceeded(session):
                self.lose()
                return
            pieces = session.take_pieces()
            if len(pieces) > 1:
                if not self.send_pieces(pieces):
                    return
            else:
                data = pieces[0]
                sent = 0
                if self.unsent_size == 0:
                    sent = self.send(data if len(data) <= SEND_BYTES else memoryview(data)[:SEND_BYTES])
                    if sent < 0:
                        return
                if sent < len(data):
                    self.keep(data, sent)
                    return
        elif self.unsent_size > 0:
            return
        if session.closing and not self.is_held:
            self.lose()

    def send(self, data: bytes | memoryview) -> int:
        """The number of bytes that the kernel accepted; -1 if the client can no longer receive."""
        self.engine.stats.counters.writes += 1
        try:
            return self.sock.send(data)
        except BlockingIOError:
            return 0
        except OSError:
            self.lose_output()
            return -1

    def send_pieces(self, pieces: list[bytes]) -> bool:
        """Send pieces without joining them.  Returns False if some are left unsent, or if the connection is closed."""
        at = 0
        budget = SEND_BYTES
        if self.unsent_size == 0:
            while at < len(pieces) and budget > 0:
                some = self.first_bytes(pieces, at, budget)
                self.engine.stats.counters.writes += 1
                try:
                    sent = cast(GatheringSocket, self.sock).sendmsg(some)
                except BlockingIOError:
                    break
                except OSError:
                    self.lose_output()
                    return False
                budget -= sent
                while at < len(pieces) and sent >= len(pieces[at]):
                    sent -= len(pieces[at])
                    at += 1
                if sent > 0:
                    self.keep(pieces[at], sent)
                    at += 1
                    break
        for piece in pieces[at:]:
            if self.is_lost:
                break
            self.keep(piece, 0)
        return self.unsent_size == 0 and not self.is_lost

    def first_bytes(self, pieces: list[bytes], at: int, most: int) -> list[bytes | memoryview]:
        """Pieces from `at` on for one system call, with at most `most` bytes."""
        some: list[bytes | memoryview] = []
        while at < len(pieces) and len(some) < PIECES_AT_ONCE and most > 0:
            piece = pieces[at]
            some.append(piece if len(piece) <= most else memoryview(piece)[:most])
            most -= len(piece)
            at += 1
        return some

    def keep(self, data: bytes, sent: int) -> None:
        """Store output that the kernel did not accept, up to the limit of the client's class."""
        unsent = self.unsent
        if unsent is None:
            unsent = self.unsent = deque()
        if self.unsent_size == 0:
            self.sent_of_first = sent
        self.unsent_size += len(data) - sent
        if len(unsent) > 0 and len(unsent[-1]) + len(data) <= JOINED_BYTES:
            data = unsent.pop() + data
        unsent.append(data)
        self.renew_interest()
        session = self.session
        assert session is not None
        if self.engine.client_limits.output_exceeded(session, self.unsent_size):
            self.lose()

    def send_kept(self) -> None:
        """Send stored output after the peer has read some; once all is sent, continue with what waited for that."""
        session = self.session
        assert session is not None
        budget = SEND_BYTES
        unsent = self.unsent
        if unsent is None or self.is_lost:
            return
        while self.unsent_size > 0 and budget > 0:
            first = unsent[0]
            piece = memoryview(first)[self.sent_of_first : self.sent_of_first + budget]
            sent = self.send(piece)
            if sent <= 0:
                return
            session.active_ms = self.engine.keyspace.clock.now_ms  # a slow reader is not idle
            budget -= sent
            self.unsent_size -= sent
            self.sent_of_first += sent
            if self.sent_of_first == len(first):
                unsent.popleft()
                self.sent_of_first = 0
            if sent < len(piece):
                return
        if self.unsent_size > 0:
            return
        self.unsent = None
        self.renew_interest()
        self.engine.client_limits.recount(session)
        if session.out or session.closing or session.drawn is not None:
            self.hub.put_off(self)

    def hang_up(self, is_readable: bool) -> None:
        if not self.is_output_lost:
            self.lose_output()

    def lose_output(self) -> None:
        """The client can no longer receive.  What it has sent still runs, also the part that the kernel holds."""
        session = self.session
        assert session is not None
        if session.closing:
            self.lose()
            return
        self.is_output_lost = True
        self.unsent = None
        self.unsent_size = 0
        self.renew_interest()
        self.hub.put_off(self)

    def fail(self, defect: Exception) -> None:
        self.engine.stats.counters.unexpected_errors += 1
        self.engine.log.defect("a defect ended a connection", defect)
        self.is_running = False
        self.lose()

    def lose(self) -> None:
        """Close the connection, whichever side ended it."""
        if self.is_lost:
            return
        self.is_lost = True
        self.watch(0)
        self.sock.close()
        session = self.session
        if session is not None:
            self.engine.disconnect(session)
            self.hub.closed_sessions.append(session)
