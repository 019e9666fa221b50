"""Blocks clients, and unblocks them when a key has changed or their time is up; waiting.py stores them."""

from itertools import islice

from twisted.internet.defer import Deferred

from miniredis.commands.context import NOT_READY, Context, RetryAfter, Serve
from miniredis.dispatch.admission import Admission
from miniredis.dispatch.clients.clients import ClientTable
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.clients.waiting import Waiter
from miniredis.dispatch.delivery import Delivery
from miniredis.dispatch.environment import EngineLog, TimeSource
from miniredis.dispatch.failed_writes import FailedWrites
from miniredis.dispatch.gates import GATE_ACL, GATE_HELD_KEYS
from miniredis.dispatch.stats.call_timer import CallTimer
from miniredis.dispatch.stats.statistics import ServerStatistics
from miniredis.resp.errors import ReplyError, internal_error


class Blocking:
    """Serves the blocked clients of one server."""

    def __init__(
        self, clients: ClientTable, admission: Admission, delivery: Delivery, failed_writes: FailedWrites,
        stats: ServerStatistics, timer: CallTimer, time: TimeSource, log: EngineLog,
    ) -> None:  # fmt: skip
        self._keyspace = clients.keyspace
        self._sessions = clients.sessions
        self._waiting = clients.waiting
        self._admission = admission
        self._delivery = delivery
        self._failed_writes = failed_writes
        self._stats = stats
        self._timer = timer
        self._time = time
        self._log = log
        delivery.serve_waiting = self._serve_waiting

    def wait_for_keys(
        self, ctx: Context, keys: list[bytes], timeout_ms: int, serve: Serve, timeout_reply: object, on_removal: bool,
        retry_after: RetryAfter | None = None,
    ) -> Deferred[object]:  # fmt: skip
        session = self._sessions[ctx.client.id]
        waiter = Waiter(session, ctx.db.index, keys, serve, timeout_reply, on_removal)
        self._waiting.add(waiter)
        self._timer.blocked = waiter
        if timeout_ms > 0:
            waiter.timeout = self._time.call_later(timeout_ms / 1000, lambda: self.release(waiter, timeout_reply))
        if retry_after is not None:
            self._retry_later(waiter, retry_after)
        self._delivery.refresh_listening()
        return waiter.deferred

    def _retry_later(self, waiter: Waiter, retry_after: RetryAfter) -> None:
        """Retry the client after the time that `retry_after` returns, until it is served."""
        wait_ms = retry_after(waiter.session.context)
        if wait_ms >= 0:
            waiter.next_retry = self._time.call_later(wait_ms / 1000, lambda: self._retry(waiter, retry_after))

    def _retry(self, waiter: Waiter, retry_after: RetryAfter) -> None:
        # Not while a script or transaction runs, or while MIGRATE sends a key that the command may change.
        if self._delivery.nesting == 0 and not self._admission.gates & GATE_HELD_KEYS:
            for key in waiter.keys:
                self._waiting.key_changed(waiter.db_index, key)
            self._serve_waiting()
        if not waiter.done:
            self._retry_later(waiter, retry_after)

    def release(self, waiter: Waiter, reply: object) -> None:
        """Unblock a client with this reply, because of its timeout or CLIENT UNBLOCK."""
        if waiter.done:
            return
        self._waiting.remove(waiter)
        self._delivery.refresh_listening()
        if isinstance(reply, ReplyError):
            self._stats.count_error(reply.message)
        self._timer.unblocked(waiter, reply)
        waiter.deferred.callback(reply)

    def forget(self, session: Session) -> None:
        """Stop waiting for a client that has disconnected."""
        waiter = self._waiting.waiters.get(session.id)
        if waiter is not None:
            self._waiting.remove(waiter)
            self._delivery.refresh_listening()

    def _serve_waiting(self) -> None:
        """Retry the clients blocked on changed keys, longest waiting first, until no more keys change."""
        try:
            self._keyspace.clock.now_ms = self._time.wall_ms()  # a key may have expired during a transaction or script
            while self._waiting.has_ready():
                for db_index, key in self._waiting.take_ready():
                    self._serve_key(db_index, key)
            self._delivery.refresh_listening()
        except Exception as defect:
            self._delivery.panic(defect)
            raise

    def _serve_key(self, db_index: int, key: bytes) -> None:
        db = self._keyspace.databases[db_index]
        passed_over = 0  # clients at the front of the queue that this key cannot serve
        while True:
            waiters = self._waiting.at(db_index, key)
            if waiters is None or not (db.exists(key) or self._waiting.wants_removal(db_index, key)):
                return
            waiter = next(islice(waiters, passed_over, None), None)
            if waiter is None:
                return
            reply = self._try_to_serve(waiter, key)
            if reply is NOT_READY:
                passed_over += 1
            else:
                self._waiting.remove(waiter)
                self._timer.unblocked(waiter, reply)
                waiter.deferred.callback(reply)

    def _try_to_serve(self, waiter: Waiter, key: bytes) -> object:
        session = waiter.session
        effects = self._keyspace.effects
        dirty = effects.dirty
        # No recursion: the loop in _serve_waiting() also serves the keys that this command changes.
        self._delivery.nesting += 1
        try:
            if session.gates & GATE_ACL and session.last_command is not None:
                # The user's permissions may have changed since the client blocked.
                waiter.is_refused = True
                self._admission.acl_rule.apply(session, session.last_command, waiter.argv)
                waiter.is_refused = False
            reply = waiter.serve(session.context, key)
        except ReplyError as problem:
            self._stats.count_error(problem.message)
            if session.last_command is not None:
                self._failed_writes.after_refusal(
                    session.context, session.last_command, waiter.argv, problem, effects.dirty != dirty
                )
            reply = problem
        except Exception as defect:
            self._stats.counters.unexpected_errors += 1
            self._log.defect("a command that waited failed", defect, session.id)
            if session.last_command is not None:
                self._failed_writes.after_defect(
                    session.context, session.last_command, waiter.argv, effects.dirty != dirty
                )
            reply = internal_error()
        self._delivery.deliver(session, waiter.argv, effects.dirty != dirty)
        self._delivery.nesting -= 1
        return reply
