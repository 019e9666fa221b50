"""Blocks clients, and unblocks them when a key has changed or their time is up; blocking.py stores them."""

from __future__ import annotations

from itertools import islice

from twisted.internet.defer import Deferred

from miniredis.commands.context import NOT_READY, Context, RetryAfter, Serve
from miniredis.dispatch.clients.blocking import Waiter
from miniredis.dispatch.delivery import Delivery
from miniredis.dispatch.failed_writes import after_defect
from miniredis.dispatch.gates import GATE_ACL
from miniredis.resp.errors import ReplyError, internal_error


class Unblocking(Delivery):
    """The part of the engine that serves blocked clients."""

    def wait_for_keys(
        self, ctx: Context, keys: list[bytes], timeout_ms: int, serve: Serve, timeout_reply: object, on_removal: bool,
        retry_after: RetryAfter | None = None,
    ) -> Deferred[object]:  # fmt: skip
        session = self.sessions[ctx.client.id]
        waiter = Waiter(session, ctx.db.index, keys, serve, timeout_reply, on_removal)
        self.waiting.add(waiter)
        self.timer.has_blocked = True
        if timeout_ms > 0:
            waiter.timeout = self.time.call_later(timeout_ms / 1000, lambda: self.release(waiter, timeout_reply))
        if retry_after is not None:
            self._retry_later(waiter, retry_after)
        self.refresh_listening()
        return waiter.deferred

    def _retry_later(self, waiter: Waiter, retry_after: RetryAfter) -> None:
        """Retry the client after the time that `retry_after` returns, until it is served."""
        wait_ms = retry_after(waiter.session.context)
        if wait_ms >= 0:
            waiter.next_retry = self.time.call_later(wait_ms / 1000, lambda: self._retry(waiter, retry_after))

    def _retry(self, waiter: Waiter, retry_after: RetryAfter) -> None:
        if self._nesting == 0:  # not while a script or transaction runs
            for key in waiter.keys:
                self.waiting.key_changed(waiter.db_index, key)
            self._serve_waiting()
        if not waiter.done:
            self._retry_later(waiter, retry_after)

    def release(self, waiter: Waiter, reply: object) -> None:
        """Unblock a client with this reply, because of its timeout or CLIENT UNBLOCK."""
        if waiter.done:
            return
        self.waiting.remove(waiter)
        self.refresh_listening()
        if isinstance(reply, ReplyError):
            self.count_error(reply.message)
        self._note_unblocked(waiter, reply)
        waiter.deferred.callback(reply)

    def _serve_waiting(self) -> None:
        """Retry the clients blocked on changed keys, longest waiting first, until no more keys change."""
        self.keyspace.clock.now_ms = self.time.wall_ms()  # a key may have expired while a transaction or script ran
        while self.waiting.has_ready():
            for db_index, key in self.waiting.take_ready():
                self._serve_key(db_index, key)
        self.refresh_listening()

    def _serve_key(self, db_index: int, key: bytes) -> None:
        db = self.keyspace.databases[db_index]
        passed_over = 0  # clients at the front of the queue that this key cannot serve
        while True:
            waiters = self.waiting.at(db_index, key)
            if waiters is None or not (db.exists(key) or self.waiting.wants_removal(db_index, key)):
                return
            waiter = next(islice(waiters, passed_over, None), None)
            if waiter is None:
                return
            reply = self._try_to_serve(waiter, key)
            if reply is NOT_READY:
                passed_over += 1
            else:
                self.waiting.remove(waiter)
                self._note_unblocked(waiter, reply)
                waiter.deferred.callback(reply)

    def _try_to_serve(self, waiter: Waiter, key: bytes) -> object:
        session = waiter.session
        effects = self.effects
        dirty = effects.dirty
        self._nesting += 1  # no recursion: the loop in _serve_waiting() also serves the keys that this command changes
        try:
            if session.gates & GATE_ACL and session.last_command is not None:
                # The user's permissions may have changed since the client blocked.
                waiter.is_refused = True
                self.acl_rule.apply(session, session.last_command, waiter.argv)
                waiter.is_refused = False
            reply = waiter.serve(session.context, key)
        except ReplyError as problem:
            self.count_error(problem.message)
            reply = problem
        except Exception as defect:
            self.counters.unexpected_errors += 1
            self.log_failure("a command that waited failed", defect, session.id)
            if session.last_command is not None:
                after_defect(self, session.context, session.last_command, waiter.argv, effects.dirty != dirty)
            reply = internal_error()
        self._deliver(session, waiter.argv, effects.dirty != dirty)
        self._nesting -= 1
        return reply
