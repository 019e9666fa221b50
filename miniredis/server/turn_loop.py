"""Turns: which connection continues when, and the work that is done once for all connections of a turn.

At the end of a turn, subscribers and replicas get what it has produced, and the append-only file is written.  The hub
adds the events of its sockets to a turn; on Twisted's own transports each event is a turn.  This module is compiled.
"""

from collections import deque
from collections.abc import Callable
from typing import Final

from mypy_extensions import i64, mypyc_attr

from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.executor import Engine

#: Time limit for each half of a turn (connections left from the last turn, then new events).  The rest is done in the
#: next turn, so that the reactor can do its other work.
HALF_TURN_NS: Final = 4_000_000
#: Before the server stops, it replies to received requests for at most this long.
REST_NS: Final = 1_000_000_000


@mypyc_attr(allow_interpreted_subclasses=True)
class TurnTaker(ClientConnection):
    """A connection that can wait for its turn."""

    def __init__(self) -> None:
        super().__init__()
        #: Whether received requests are left to run.
        self.has_more = False
        self.is_pending = False

    def proceed(self) -> None:
        """Continue after `Turns.put_off`."""

    def lose(self) -> None:
        """Close the connection at once."""

    def fail(self, defect: Exception) -> None:
        """Close this connection after an internal error, so that other connections are not affected."""


class Turns:
    """`schedule` asks the reactor to call `run_turn` soon.  A connection runs at most `batch` requests at a time."""

    def __init__(self, engine: Engine | None, schedule: Callable[[], None], batch: int) -> None:
        self.engine = engine
        self.schedule = schedule
        self.batch: int = batch
        self.in_turn = False
        #: Connections that have output from other sessions, or requests left from their last turn.
        self.pending: deque[TurnTaker] = deque()
        #: Sessions that have ended since the end of the last turn.
        self.closed_sessions: list[Session] = []
        self.is_closed = False
        #: Whether a connection has more requests than one batch allows.
        self.has_long_pipeline = False
        #: The times at which this half of the turn, and the turn, started.
        self.began_ns: i64 = 0
        self.turn_began_ns: i64 = 0
        #: Set while a busy turn runs within a slow command; its replies do not wait for the append-only file.
        self.is_busy = False
        #: The number of busy turns: after one, the events that the outer turn has read are out of date.
        self.busy_turns: int = 0

    def put_off(self, connection: TurnTaker) -> None:
        """Proceed with a connection at the end of this turn, or in the next one."""
        if not connection.is_pending and not self.is_closed:
            self.pending.append(connection)
            connection.is_pending = True
            if not self.in_turn:
                self.schedule()

    def run_turn(self) -> None:
        """Proceed with the pending connections."""
        try:
            self.begin_turn()
            self.proceed_pending(with_requests=True)
            self.end_turn()
        except Exception as defect:
            self.panic(defect)

    def run_turn_of(self, connection: TurnTaker) -> None:
        """Run a turn for one connection, to which something has happened outside of a turn."""
        try:
            self.begin_turn()
            try:
                connection.proceed()
            except Exception as own_defect:
                connection.fail(own_defect)
            self.end_turn()
        except Exception as defect:
            self.panic(defect)

    def panic(self, defect: Exception) -> None:
        """End the server, because the work for all connections has failed: the reactor would only stop calling it."""
        if self.engine is None:
            raise defect
        self.engine.panic.begin(defect)

    def begin_turn(self) -> None:
        self.in_turn = True
        if self.engine is not None:
            self.engine.begin_turn()
            self.turn_began_ns = self.engine.timer.mark_ns

    def end_turn(self) -> None:
        engine = self.engine
        try:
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
        finally:
            self.in_turn = False
            if self.pending and not self.is_closed:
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

    def begin_half(self) -> None:
        if self.engine is not None:
            self.began_ns = self.engine.timer.mark_ns

    def is_over(self) -> bool:
        """Whether this half of the turn has used up its time.

        Uses the time at which the last command ended, to avoid reading the clock.
        """
        engine = self.engine
        return engine is not None and not self.is_busy and engine.timer.mark_ns - self.began_ns > HALF_TURN_NS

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

    def run_busy_turn(self, serve_events: Callable[[], None]) -> None:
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
        try:
            self.proceed_pending(with_requests=True)
            serve_events()
            self.send_to_others()
        finally:
            self.is_busy = False
            self.in_turn = was_in_turn
        if self.pending and not was_in_turn:
            self.schedule()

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
            if not self.has_requests():
                return
            self.run_turn()

    def has_requests(self) -> bool:
        """Whether another turn would have work."""
        return bool(self.pending)
