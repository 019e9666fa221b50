"""The hub: serves many connections with one epoll set in one tight loop that receives, runs commands and sends.

Twisted's reactor needs more time for an event than a command takes.  So it watches only this epoll set, and one turn
handles the events of many connections.  This module is compiled and does not use Twisted.  The epoll set is
level-triggered.  A turn handles a limited number of events, commands and bytes, so that the reactor can do its other
work.
"""

from collections.abc import Callable
from typing import Final

from mypy_extensions import i64, mypyc_attr

from miniredis import operating_system
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.gates import SLICED_READS
from miniredis.server import socket_calls
from miniredis.server.socket_calls import KIND_BITS
from miniredis.server.turn_loop import Turns, TurnTaker

EVENTS_A_TURN: Final = 256
#: How long the hub waits for the next requests of clients, and for how long it may keep the reactor waiting that way.
LINGER_MS: Final = 1
LINGER_NS: Final = 2_000_000
#: After so many waits in a row for which no request came, the hub waits only after turns that came close together.
VAIN_WAITS: Final = 2
COMMANDS_AT_ONCE: Final = 128  # per connection, before other connections run
#: Clients with long pipelines run in batches.  One turn runs at most so many batches, for at most so long, and reads
#: new events between them.
BATCHES_A_TURN: Final = 8
BATCHES_NS: Final = 1_000_000
#: How long a stopping server waits for more requests: data sent on the same machine may need a moment to arrive.
REST_WAIT_MS: Final = 5

#: EPOLLIN, EPOLLOUT and EPOLLERR | EPOLLHUP, as numbers because this module is also imported where there is no epoll.
READABLE: Final = 0x01
WRITABLE: Final = 0x04
BROKEN: Final = 0x18
#: EPOLLONESHOT without an event: only an error is reported, and only once.
DORMANT: Final = 1 << 30
#: Compiled code would look a function of an interpreted module up for each call.
_poll_events: Final = socket_calls.poll_events


class Hub(Turns):
    """The epoll set and its connections.  `engine` is None if they belong to other protocols than the server's."""

    def __init__(self, engine: Engine | None, schedule: Callable[[], None]) -> None:
        super().__init__(engine, schedule, COMMANDS_AT_ONCE)
        self.poll = operating_system.new_epoll()
        self._poll_fd: int = self.poll.fileno()
        #: The connections in the set, by their descriptors.
        self.connections: list[HubConnection | None] = []
        #: Events that the last turn had no time to handle.
        self.left_events: list[int] = []
        #: Whether the last poll returned any events.
        self.had_events = False
        #: Histogram of events per poll: a poll that returned n events counts at index n.bit_length().
        self.batches: list[int] = [0] * (EVENTS_A_TURN.bit_length() + 1)
        #: The number of events that all polls returned.
        self.events: int = 0
        self._vain_waits: int = 0
        #: When the last command before the last chance to linger ended.
        self._served_ns: i64 = 0

    def fileno(self) -> int:
        return self.poll.fileno()

    def _poll(self, timeout_ms: int, most: int) -> list[int]:
        return _poll_events(self.poll, self._poll_fd, timeout_ms, most)

    def run_turn(self) -> None:
        """Handle pending connections and new events; schedule another turn if work is left."""
        self.begin_turn()
        self.has_long_pipeline = False
        self.proceed_pending(with_requests=True)
        self.handle_events(self.next_events())
        if self.has_long_pipeline:
            self.run_more_batches()
        self.end_turn()

    def run_more_batches(self) -> None:
        """Run more batches and accept new events: this costs less than another turn of the reactor."""
        engine = self.engine
        assert engine is not None
        log = engine.replying.log_buffer
        batches = 1
        while (
            self.has_long_pipeline
            and batches < BATCHES_A_TURN
            and not self.is_closed
            and engine.timer.mark_ns - self.turn_began_ns < BATCHES_NS
            and (log is None or not log.is_behind())
        ):
            batches += 1
            self.has_long_pipeline = False
            self.handle_events(self.next_events())
            self.proceed_pending(with_requests=True)

    def linger(self) -> None:
        """Run further turns while clients send new requests within a millisecond, for at most LINGER_NS.

        A turn of the reactor costs as much as a request.  Do not linger if work is left for the reactor, or if replies
        wait for the disk, or if requests are so rare that the wait would only wake the process once more.
        """
        engine = self.engine
        if engine is None or not self.had_events:
            return
        began_ns = engine.timer.mark_ns
        is_rare = self.turn_began_ns - self._served_ns > LINGER_MS * 1_000_000
        self._served_ns = began_ns
        if is_rare and self._vain_waits >= VAIN_WAITS:
            return
        self._vain_waits += 1
        while not self.pending and not self.left_events and not self.is_closed:
            log = engine.replying.log_buffer
            if (log is not None and log.is_behind()) or engine.storage.fetching > 0:
                return
            if engine.admission.gates & SLICED_READS:
                return
            events = self._poll(LINGER_MS, EVENTS_A_TURN)
            if not events:
                return
            self._vain_waits = 0
            self.note_batch(len(events))
            self.begin_turn()
            self.handle_events(events)
            self.end_turn()
            if engine.timer.mark_ns - began_ns > LINGER_NS:
                return

    def has_requests(self) -> bool:
        return bool(self.pending or self.left_events or self._poll(REST_WAIT_MS, 1))

    def serve_events(self) -> None:
        self.handle_events(self.next_events())

    def next_events(self) -> list[int]:
        """The events left from the last turn, or up to EVENTS_A_TURN new ones; the kernel rotates the ready ones."""
        left = self.left_events
        if left:
            self.left_events = []
            return left
        events = self._poll(0, EVENTS_A_TURN)
        self.note_batch(len(events))
        self.had_events = len(events) > 0
        return events

    def note_batch(self, count: int) -> None:
        bucket = count.bit_length()
        self.batches[bucket] = self.batches[bucket] + 1  # mypyc compiles += on an item to a slower, generic call
        self.events += count

    def handle_events(self, events: list[int]) -> None:
        """Receive and send for these events; if the time is up, leave the rest to the next turn."""
        self.begin_half()
        busy_turns = self.busy_turns
        count = len(events)
        at = 0
        while at < count:
            if self.is_over():
                # Drop error events: epoll reports them again, and the descriptor may belong to another connection by
                # then.
                self.left_events = [event & ~BROKEN for event in events[at:]]
                self.schedule()
                return
            kinds = events[at]
            at += 1
            ready = self.connections[kinds >> KIND_BITS]
            if ready is None:
                continue
            try:
                if kinds & BROKEN and ready.registered_at != self.events:
                    ready.hang_up(kinds & READABLE != 0)
                if kinds & READABLE:
                    ready.receive()
                if kinds & WRITABLE:
                    ready.send_kept()
            except Exception as defect:
                ready.fail(defect)
            # After a busy turn within this one, or if the set was closed, the remaining events are out of date.
            if self.busy_turns != busy_turns or self.is_closed:
                return

    def close(self) -> None:
        """Send what the kernel accepts, then close all connections and the epoll set."""
        if self.is_closed:
            return
        if self.engine is not None:
            self.engine.delivery.send_collected()
        for connection in self.connections.copy():
            if connection is not None:
                connection.lose()
        self.is_closed = True
        while self.pending:
            self.pending.popleft().lose()
        self.poll.close()
        self._poll_fd = -1


@mypyc_attr(allow_interpreted_subclasses=True)
class HubConnection(TurnTaker):
    """A file descriptor in the epoll set."""

    def __init__(self, hub: Hub, fd: int) -> None:
        super().__init__()
        self.hub = hub
        self.fd = fd
        self.interest: int = 0
        #: The hub's count of events when the descriptor was registered: an error event of that same batch was meant for
        #: the previous connection with this descriptor.
        self.registered_at: int = -1

    def watch(self, interest: int) -> None:
        """Watch for these events.  With 0 the descriptor leaves the set, so not even errors are reported."""
        before = self.interest
        if interest == before or self.hub.is_closed:
            return
        self.interest = interest
        if before == 0:
            while len(self.hub.connections) <= self.fd:
                self.hub.connections.append(None)
            self.hub.poll.register(self.fd, interest)
            self.registered_at = self.hub.events
            self.hub.connections[self.fd] = self
        elif interest == 0:
            self.hub.poll.unregister(self.fd)
            self.hub.connections[self.fd] = None
        else:
            self.hub.poll.modify(self.fd, interest)

    def receive(self) -> None:
        """Read from the descriptor: there is data or the end of the stream."""

    def send_kept(self) -> None:
        """Send more output: the kernel accepts data again."""

    def hang_up(self, is_readable: bool) -> None:
        """The peer has disconnected, or an error occurred.  If `is_readable`, `receive` follows."""

    def send_pieces(self, pieces: list[bytes]) -> None:
        """Send output, and keep what the kernel does not accept."""

    def send_small(self, data: bytes) -> None:
        """As `send_pieces`, for one piece that a single call can send."""
