"""Appends the replies that need more than their encoding: large, delayed and suppressed ones, and protocol errors."""

from typing import Final, cast

from twisted.internet.defer import Deferred
from twisted.python.failure import Failure

from miniredis.dispatch.clients.clients import ClientTable
from miniredis.dispatch.clients.pubsub import subscription_confirmations
from miniredis.dispatch.clients.reply_barrier import ReplyBarrier
from miniredis.dispatch.clients.session import REPLY_ON, REPLY_SKIP, REPLY_SKIP_NEXT, Session
from miniredis.dispatch.clients.tracking import Tracking
from miniredis.dispatch.environment import EngineLog
from miniredis.dispatch.gates import (
    GATE_IMPORT,
    GATE_TRACKING,
)
from miniredis.dispatch.log_buffer import LogBuffer
from miniredis.dispatch.postponing.queues import PostponedRequest, WaitQueue
from miniredis.dispatch.stats.call_timer import CallTimer
from miniredis.dispatch.stats.statistics import ServerStatistics
from miniredis.resp.drawn import DrawnReply
from miniredis.resp.encoder import append_reply, encode_error
from miniredis.resp.errors import (
    ProtocolError,
    ReplyError,
    internal_error,
)

#: A reply of more chunks takes too long to encode to count as the time of the next command.
MANY_CHUNKS: Final = 256


class Replying:
    """The output of one server's clients, and what holds it back."""

    def __init__(
        self, clients: ClientTable, tracking: Tracking, stats: ServerStatistics, timer: CallTimer, log: EngineLog
    ) -> None:
        self._keyspace = clients.keyspace
        self._waiting = clients.waiting
        self._tracking = tracking
        self._stats = stats
        self._timer = timer
        self._log = log
        #: The append-only file's buffer, which replies wait for; None without such a file.
        self.log_buffer: LogBuffer | None = None
        #: Holds output until replicas have confirmed it; None without min-sync-replicas.
        self.reply_barrier: ReplyBarrier | None = None
        self.large_reply_bytes: int = 1 << 62  # threshold of the log of large replies

    def append_and_log(self, session: Session, argv: list[bytes], reply: object) -> None:
        """Append a reply of any type and log it if it is large."""
        out = session.out
        before = len(out)
        append_reply(out, reply, session.context.resp)
        chunks = len(out) - before
        if chunks > MANY_CHUNKS:
            self._timer.interrupt()
        if chunks > 1 or (chunks == 1 and len(out[before]) >= self.large_reply_bytes):
            self._stats.command_log.note_large_reply(session, argv, before, self.large_reply_bytes)

    def append_by_gates(self, session: Session, argv: list[bytes], reply: object) -> None:
        """Append any reply, also if the client uses CLIENT REPLY, TRACKING, NO-TOUCH, IMPORT-SOURCE or pushes."""
        self._end_access_modes(session)
        if isinstance(reply, WaitQueue):
            session.end_answer()
            self.postpone(session, argv, reply)
            return
        if Deferred in type(reply).__mro__:  # isinstance() with an abstract class costs as much as a command
            session.end_answer()
            self.hold(session, argv, cast("Deferred[object]", reply))
            return
        mode = session.reply_mode
        if mode == REPLY_SKIP:
            session.set_reply_mode(REPLY_ON)
        elif mode == REPLY_SKIP_NEXT:
            session.set_reply_mode(REPLY_SKIP)
        if mode == REPLY_ON:
            if isinstance(reply, DrawnReply):
                session.append_drawn(reply)
            else:
                self.append_and_log(session, argv, reply)
        else:
            self._suppress(session, reply)
        session.end_answer()
        self._tracking.after_reply(session, argv)

    def _end_access_modes(self, session: Session) -> None:
        """End what NO-TOUCH and IMPORT-SOURCE of a client change while its command runs."""
        self._keyspace.clock.is_no_touch = False
        if session.gates & GATE_IMPORT:
            self._keyspace.show_expired(shown=False)

    def _suppress(self, session: Session, reply: object) -> None:
        """Send only the subscription confirmations of a reply that the client does not want."""
        for confirmation in subscription_confirmations(reply):
            append_reply(session.out, confirmation, session.context.resp)
        if session.on_unsent is not None:
            session.on_unsent(reply)

    def postpone(self, session: Session, argv: list[bytes], queue: WaitQueue) -> None:
        """Keep a request until it is woken."""
        request = session.retried or PostponedRequest(session.id, session.connection, argv)
        session.waiting = request
        request.enter(queue, self._timer.mark_ns)

    def hold(self, session: Session, argv: list[bytes], reply: Deferred[object]) -> None:
        """Run no further requests of the client until the reply is available."""
        session.waiting = reply
        waiter = self._waiting.waiters.get(session.id)
        if waiter is not None:
            waiter.argv = argv
        request = (session, argv)
        reply.addCallbacks(self._resume, self._resume_with_failure, callbackArgs=request, errbackArgs=request)

    def _resume(self, reply: object, session: Session, argv: list[bytes]) -> None:
        session.waiting = None
        session.is_blocked = False
        if session.closed:
            return
        try:
            self._append_late(session, argv, reply)
        except Exception as defect:  # the Deferred would swallow it, and the client would wait for ever
            session.closing = True
            session.connection.close(abort=True)
            self._stats.counters.unexpected_errors += 1
            self._log.defect("a defect ended a connection", defect, session.id)

    def _append_late(self, session: Session, argv: list[bytes], reply: object) -> None:
        if session.reply_mode == REPLY_ON:
            if isinstance(reply, DrawnReply):
                session.append_drawn(reply)
            else:
                self.append_and_log(session, argv, reply)
        else:
            if session.reply_mode == REPLY_SKIP:
                session.set_reply_mode(REPLY_ON)
            self._suppress(session, reply)
        session.end_answer()
        if session.gates & GATE_TRACKING:
            self._tracking.after_reply(session, [b""])
        log, port = self.log_buffer, session.connection
        if log is not None and port.is_held and port.ticket > log.released:
            log.hold(port)  # this reply leaves with the held ones, so they must wait for its change too
        port.wake()

    def _resume_with_failure(self, failure: Failure, session: Session, argv: list[bytes]) -> None:
        problem = failure.value
        if not isinstance(problem, ReplyError):
            self._stats.counters.unexpected_errors += 1
            self._log.defect("a command that waited failed", problem, session.id)
            problem = internal_error()
        if session.last_command is not None:
            session.last_command.failed += 1
        self._stats.count_error(problem.message)
        self._resume(problem, session, argv)

    def refuse(self, session: Session, problem: ProtocolError) -> None:
        """Send a protocol error and close the connection: the rest of its input cannot be parsed."""
        self._stats.count_error(problem.message)
        reason = problem.message[4:].decode("latin-1")
        self._log.about_client("verbose", f"Protocol error ({reason}) from client: id={session.id}", session.id)
        if session.reply_mode == REPLY_ON:
            session.out.append(encode_error(problem.message))
        session.close_after_output()
