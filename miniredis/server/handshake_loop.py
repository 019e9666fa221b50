"""The TLS handshakes of the hub: a connection gets its protocol only after its handshake.  This module is compiled.

Before that it is little more than a file descriptor: it has no session and no output, and OpenSSL allocates nothing
before the first byte.  Its time is limited.  A handshake takes some tenths of a millisecond for a signature.
The hub continues one handshake for each batch of events.  Further ones run in the reactor's turns between those of the
hub, for a few milliseconds at a time, so that a thousand new connections do not delay the existing clients.
"""

import socket
from collections import deque
from collections.abc import Callable
from typing import Any, Final

from OpenSSL import SSL

from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.executor import Engine
from miniredis.server.accept_loop import add_client
from miniredis.server.addresses import address_text
from miniredis.server.hub_loop import READABLE, WRITABLE, Hub, HubConnection
from miniredis.server.tls_context import reason_of
from miniredis.server.tls_socket import TlsSocket, acknowledge_handshake

#: The time limit of the client for each of its few messages in a handshake.
HANDSHAKE_SECONDS: Final = 10
#: Time for handshakes in one turn of the reactor.
HANDSHAKES_NS: Final = 4_000_000
TIMED_OUT: Final = "the handshake timed out"


class Handshakes:
    """The handshakes in progress.

    `context` returns OpenSSL's present context.  `enter` is called with the session and pyOpenSSL's connection when
    the handshake is complete.
    """

    def __init__(
        self,
        engine: Engine,
        reactor: Any,
        context: Callable[[], Any],
        enter: Callable[[Session, Any], None],
    ) -> None:
        self.engine = engine
        self.context = context
        self.enter = enter
        self.failed = 0
        self._reactor = reactor
        #: Each handshake, oldest first -> the time of the monotonic clock at which it times out.
        self._deadlines: dict[Handshake, int] = {}
        self._ready: deque[Handshake] = deque()
        self._turn: Any = None
        #: The hub's count of events when it last continued a handshake itself.
        self._stepped_at = -1

    def __len__(self) -> int:
        return len(self._deadlines)

    def begin(self, handshake: Handshake) -> None:
        self.renew(handshake)
        handshake.watch(READABLE)

    def renew(self, handshake: Handshake) -> None:
        self._deadlines.pop(handshake, None)
        self._deadlines[handshake] = self.engine.time.monotonic_ns() + HANDSHAKE_SECONDS * 1_000_000_000

    def proceed(self, handshake: Handshake) -> None:
        """Continue with this handshake: at once if it is the only one, since a turn of the reactor is slow."""
        if self._ready or self._stepped_at == handshake.hub.events:
            self.put_off(handshake)
        else:
            self._stepped_at = handshake.hub.events
            handshake.step()
            self.engine.begin_turn()  # reads the clock, by which the hub limits its turn

    def put_off(self, handshake: Handshake) -> None:
        """Continue with this handshake in the reactor's next turn."""
        handshake.watch(0)
        self._ready.append(handshake)
        self._plan_turn()

    def _plan_turn(self) -> None:
        if self._ready and not (self._turn is not None and self._turn.active()):
            self._turn = self._reactor.callLater(0, self.run)

    def run(self) -> None:
        """Continue the handshakes that are ready, for a limited time."""
        clock = self.engine.time.monotonic_ns
        end_ns = clock() + HANDSHAKES_NS
        while self._ready:
            self._ready.popleft().step()
            if clock() > end_ns:
                break
        self._plan_turn()

    def tick(self) -> None:
        """Close the connections whose handshake has timed out."""
        now_ns = self.engine.time.monotonic_ns()
        while self._deadlines:
            first = next(iter(self._deadlines))
            if self._deadlines[first] > now_ns:
                return
            if first.waits_for_client():
                self.fail(first, TIMED_OUT)
            else:
                # The delay may be ours, so the next step decides.
                first.is_overdue = True
                self.renew(first)

    def fail(self, handshake: Handshake, reason: str) -> None:
        self.failed += 1
        peer = address_text(handshake.addresses[0]).decode()
        self.engine.log("verbose", f"Error accepting a client connection: {reason} (addr={peer})")
        handshake.lose()

    def ended(self, handshake: Handshake) -> None:
        self._deadlines.pop(handshake, None)

    def close(self) -> None:
        for handshake in list(self._deadlines):
            handshake.lose()


class Handshake(HubConnection):
    """One connection until its handshake is complete."""

    def __init__(
        self, hub: Hub, handshakes: Handshakes, factory: Any, sock: socket.socket, peer: object, local: object
    ) -> None:
        super().__init__(hub, sock.fileno())
        self.handshakes = handshakes
        self.factory = factory
        self.sock = sock
        self.addresses = peer, local
        self.connection: Any = None
        self._tls: TlsSocket | None = None
        self.is_ended = False
        self.is_overdue = False
        #: The states of OpenSSL in which it has waited.
        self._states: list[bytes] = []

    def waits_for_client(self) -> bool:
        """False if it waits for its turn, or has input that we have not noticed yet."""
        if self.interest != READABLE:
            return self.interest == WRITABLE
        try:
            return not self.sock.recv(1, socket.MSG_PEEK)
        except OSError:
            return True

    def _wait(self, interest: int) -> None:
        """Only progress renews the time limit: single bytes do not."""
        self.watch(interest)
        state = self.connection.get_state_string()
        if state not in self._states:
            self._states.append(state)
            self.is_overdue = False
            self.handshakes.renew(self)
        elif self.is_overdue:
            self.handshakes.fail(self, TIMED_OUT)

    def step(self) -> None:
        """Continue the handshake with the data received so far."""
        if self.is_ended:
            return
        try:
            if self._tls is None:
                self.connection = SSL.Connection(self.handshakes.context())
                self.connection.set_accept_state()
                self._tls = TlsSocket(self.sock, self.connection)
                self._states.append(self.connection.get_state_string())
            interest = self._exchange(self._tls)
        except (SSL.Error, OSError) as problem:
            self.handshakes.fail(self, reason_of(problem))
        except Exception as defect:
            self.fail(defect)
        else:
            if interest:
                self._wait(interest)
            else:
                self._enter(self._tls)

    def _exchange(self, tls: TlsSocket) -> int:
        """Receive and send; return the event to wait for, or 0 if the handshake is complete."""
        is_complete = tls.shake_hands()
        if tls.has_unsent():
            return WRITABLE
        return 0 if is_complete else READABLE

    def _enter(self, tls: TlsSocket) -> None:
        self._end()
        acknowledge_handshake(self.sock)
        self.handshakes.engine.begin_turn()
        transport = add_client(self.hub, self.factory, tls, self.addresses[0], self.addresses[1])
        try:
            if transport.client is not None:
                self.handshakes.enter(transport.client.session, self.connection)
            if data := tls.take_first_data():
                transport.deliver(data)
        except Exception as defect:
            transport.fail(defect)

    def _end(self) -> None:
        self.is_ended = True
        self.watch(0)
        self.handshakes.ended(self)

    # -- called by the hub

    def receive(self) -> None:
        self.handshakes.proceed(self)

    def send_kept(self) -> None:
        if not self.is_ended and self.interest == WRITABLE:
            self.receive()

    def hang_up(self, is_readable: bool) -> None:
        if not is_readable:
            self.lose()

    def lose(self) -> None:
        if not self.is_ended:
            self._end()
            self.sock.close()

    def fail(self, defect: Exception) -> None:
        self.handshakes.engine.stats.counters.unexpected_errors += 1
        self.handshakes.engine.log.defect("a defect ended a handshake", defect)
        self.lose()
