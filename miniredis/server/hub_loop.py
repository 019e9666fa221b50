"""The hub: serves many connections with one epoll set in one tight loop that receives, runs commands and sends.

Twisted's reactor needs more time for an event than a command takes.  So it watches only this epoll set, and one turn
handles the events of many connections.  This module is compiled and does not use Twisted.  The epoll set is
level-triggered.  A turn handles a limited number of events, commands and bytes, so that the reactor can do its other
work.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from typing import Final

from mypy_extensions import i64, mypyc_attr

from miniredis import operating_system
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.executor import Engine

EVENTS_A_TURN: Final = 256
#: How long the hub waits for the next requests of clients, and for how long it may keep the reactor waiting that way.
LINGER_S: Final = 0.001
LINGER_NS: Final = 2_000_000
#: Time limit for each half of a turn (connections left from the last turn, then new events).  The rest is done in the
#: next turn, so that the reactor can do its other work.
HALF_TURN_NS: Final = 4_000_000
#: Clients with long pipelines run in batches.  One turn runs at most so many batches, for at most so long, and reads
#: new events between them.
BATCHES_A_TURN: Final = 8
BATCHES_NS: Final = 1_000_000
#: Before the server stops, it replies to received requests for at most this long.  Data sent on the same machine may
#: need a moment to arrive.
REST_NS: Final = 1_000_000_000
REST_WAIT_S: Final = 0.005

#: EPOLLIN, EPOLLOUT and EPOLLERR | EPOLLHUP, as numbers because this module is also imported where there is no epoll.
READABLE: Final = 0x01
WRITABLE: Final = 0x04
BROKEN: Final = 0x18
#: EPOLLONESHOT without an event: only an error is reported, and only once.
DORMANT: Final = 1 << 30


class Hub:
    """The epoll set and its connections.  `schedule` asks the reactor to run a turn soon.

    `engine` is None if the connections belong to ordinary Twisted protocols.
    """

    def __init__(self, engine: Engine | None, schedule: Callable[[], None]) -> None:
        self.engine = engine
        self.schedule = schedule
        self.poll = operating_system.new_epoll()
        self.connections: dict[int, HubConnection] = {}
        self.in_turn = False
        #: Connections that have output from other sessions, or requests left from their last turn.
        self.pending: deque[HubConnection] = deque()
        #: Sessions whose connections were closed since the end of the last turn.
        self.closed_sessions: list[Session] = []
        self.is_closed = False
        #: Whether a connection has more requests than one batch allows.
        self.has_long_pipeline = False
        #: Events that the last turn had no time to handle.
        self.left_events: list[tuple[int, int]] = []
        #: Whether the last poll returned any events.
        self.had_events = False
        #: The time at which this half of the turn started.
        self.began_ns: i64 = 0
        #: The time at which this turn started.
        self.turn_began_ns: i64 = 0
        #: Set while a busy turn runs within a slow command; its replies do not wait for the append-only file.
        self.is_busy = False
        #: The number of busy turns: after one, the events that the outer turn has read are out of date.
        self.busy_turns: int = 0
        #: Histogram of events per poll: a poll that returned n events counts at index n.bit_length().
        self.batches: list[int] = [0] * (EVENTS_A_TURN.bit_length() + 1)
        #: The number of events that all polls returned.
        self.events: int = 0

    def fileno(self) -> int:
        return self.poll.fileno()

    def run_turn(self) -> None:
        """Handle pending connections and new events; schedule another turn if work is left."""
        self.in_turn = True
        if self.engine is not None:
            self.engine.begin_turn()
            self.turn_began_ns = self.engine.timer.mark_ns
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

    def end_turn(self) -> None:
        engine = self.engine
        if engine is not None and engine.tracking.is_due:
            engine.tracking.broadcast()
        self.send_to_others()
        if engine is not None:
            log = engine.replying.log_buffer
            if log is not None and log.is_behind():
                log.settle()
            engine.stats.note_turn(self.turn_began_ns)
        while self.closed_sessions:
            self.closed_sessions.pop().break_cycles()
        self.in_turn = False
        if (self.pending or self.left_events) and not self.is_closed:
            self.schedule()

    def send_to_others(self) -> None:
        """Send what this turn has written to other connections, such as those of subscribers and replicas."""
        engine = self.engine
        if engine is not None:
            engine.delivery.send_collected()
            if engine.replying.reply_barrier is not None:
                engine.replying.reply_barrier.settle()
        self.proceed_pending(with_requests=False)
        if engine is not None:
            engine.delivery.send_collected()  # a client that was unblocked may have run further commands
            if engine.replying.reply_barrier is not None:
                engine.replying.reply_barrier.settle()

    def linger(self) -> None:
        """Run further turns while clients send new requests within a millisecond, for at most LINGER_NS.

        A turn of the reactor costs as much as a request.  Do not linger if work is left for the reactor, or if replies
        wait for the thread that writes the append-only file.
        """
        engine = self.engine
        if engine is None or not self.had_events:
            return
        began_ns = engine.timer.mark_ns
        while not self.pending and not self.left_events and not self.is_closed:
            log = engine.replying.log_buffer
            if log is not None and log.is_behind():
                return
            events = self.poll.poll(LINGER_S, EVENTS_A_TURN)
            if not events:
                return
            self.note_batch(len(events))
            self.in_turn = True
            engine.begin_turn()
            self.turn_began_ns = engine.timer.mark_ns
            self.handle_events(events)
            self.end_turn()
            if engine.timer.mark_ns - began_ns > LINGER_NS:
                return

    def answer_rest(self) -> None:
        """Run turns until all received requests have their replies: the server is about to stop."""
        engine = self.engine
        if engine is None or self.in_turn or self.is_closed:
            return
        self.run_turn()
        began_ns = self.turn_began_ns
        while not self.is_closed and self.turn_began_ns - began_ns < REST_NS:
            log = engine.replying.log_buffer
            if log is not None and log.is_behind():
                log.flush()
            if not self.pending and not self.left_events and not self.poll.poll(REST_WAIT_S, 1):
                return
            self.run_turn()

    def next_events(self) -> list[tuple[int, int]]:
        """The events left from the last turn, or up to EVENTS_A_TURN new ones; the kernel rotates the ready ones."""
        left = self.left_events
        if left:
            self.left_events = []
            return left
        events = self.poll.poll(0, EVENTS_A_TURN)
        self.note_batch(len(events))
        self.had_events = len(events) > 0
        return events

    def note_batch(self, count: int) -> None:
        bucket = count.bit_length()
        self.batches[bucket] = self.batches[bucket] + 1  # mypyc compiles += on an item to a slower, generic call
        self.events += count

    def begin_half(self) -> None:
        if self.engine is not None:
            self.began_ns = self.engine.timer.mark_ns

    def is_over(self) -> bool:
        """Whether this half of the turn has used up its time.

        Uses the time at which the last command ended, to avoid reading the clock.
        """
        engine = self.engine
        return engine is not None and not self.is_busy and engine.timer.mark_ns - self.began_ns > HALF_TURN_NS

    def run_busy_turn(self) -> None:
        """Serve all clients except the one whose command is running.

        If this happens within an ordinary turn, it may handle connections that were pending there.
        """
        engine = self.engine
        assert engine is not None
        log = engine.replying.log_buffer
        if log is not None and log.is_behind():
            log.settle()
        was_in_turn = self.in_turn
        self.in_turn = True
        self.is_busy = True
        self.busy_turns += 1
        self.proceed_pending(with_requests=True)
        self.handle_events(self.next_events())
        self.send_to_others()
        self.is_busy = False
        self.in_turn = was_in_turn
        if self.pending and not was_in_turn:
            self.schedule()

    def proceed_pending(self, with_requests: bool) -> None:
        """Proceed once with each pending connection; without `with_requests` only send output."""
        self.begin_half()
        pending = self.pending
        left = len(pending)
        while left > 0 and pending:
            left -= 1
            if with_requests and self.is_over():
                return
            connection = pending.popleft()
            if connection.is_running or (connection.has_more and not with_requests):
                pending.append(connection)
            else:
                connection.is_pending = False
                try:
                    connection.proceed()
                except Exception as defect:
                    connection.fail(defect)

    def handle_events(self, events: list[tuple[int, int]]) -> None:
        """Receive and send for these events; if the time is up, leave the rest to the next turn."""
        self.begin_half()
        busy_turns = self.busy_turns
        count = len(events)
        at = 0
        while at < count:
            if self.is_over():
                # Drop error events: epoll reports them again, and the descriptor may belong to another connection by
                # then.
                self.left_events = [(fd, kinds & ~BROKEN) for fd, kinds in events[at:]]
                return
            fd, kinds = events[at]
            at += 1
            ready = self.connections.get(fd)
            if ready is None or ready.is_running:
                continue
            try:
                if kinds & BROKEN and ready.registered_at != self.events:
                    ready.hang_up(kinds & READABLE != 0)
                if kinds & READABLE and not ready.has_more:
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
        for connection in list(self.connections.values()):
            connection.flush()
            connection.lose()
        self.is_closed = True
        self.pending.clear()
        self.poll.close()

    def put_off(self, connection: HubConnection) -> None:
        """Proceed with a connection at the end of this turn, or in the next one."""
        if not connection.is_pending and not self.is_closed:
            connection.is_pending = True
            self.pending.append(connection)
            if not self.in_turn:
                self.schedule()


@mypyc_attr(allow_interpreted_subclasses=True)
class HubConnection(ClientConnection):
    """A file descriptor in the epoll set."""

    def __init__(self, hub: Hub, fd: int) -> None:
        super().__init__()
        self.hub = hub
        self.fd = fd
        #: Whether received requests are left to run.
        self.has_more = False
        self.is_pending = False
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
            self.hub.poll.register(self.fd, interest)
            self.registered_at = self.hub.events
            self.hub.connections[self.fd] = self
        elif interest == 0:
            self.hub.poll.unregister(self.fd)
            self.hub.connections.pop(self.fd, None)
        else:
            self.hub.poll.modify(self.fd, interest)

    def receive(self) -> None:
        """Read from the descriptor: there is data or the end of the stream."""

    def send_kept(self) -> None:
        """Send more output: the kernel accepts data again."""

    def hang_up(self, is_readable: bool) -> None:
        """The peer has disconnected, or an error occurred.  If `is_readable`, `receive` follows."""

    def proceed(self) -> None:
        """Continue after `Hub.put_off`."""

    def flush(self) -> None:
        """Send what is left: the hub is about to close."""

    def lose(self) -> None:
        """Close the connection."""

    def fail(self, defect: Exception) -> None:
        """Close this connection after an internal error, so that other connections are not affected."""
