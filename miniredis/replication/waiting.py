"""WAIT and WAITAOF: clients that wait until replicas have received writes, or have them on disk."""

from collections.abc import Callable

from miniredis.commands.context import NOT_READY, Context
from miniredis.commands.declaration import MAY_REPLICATE, WRITE
from miniredis.dispatch.clients.blocking import Blocking
from miniredis.dispatch.clients.clients import ClientTable
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.clients.waiting import Waiter
from miniredis.dispatch.contexts import session_of
from miniredis.dispatch.environment import DelayedCall, TimeSource


class Wait:
    """A waiting client.  `look` returns the current reply, and whether the client's condition is met."""

    def __init__(self, waiter: Waiter, look: Callable[[], tuple[object, bool]]) -> None:
        self.waiter = waiter
        self.look = look
        self.timer: DelayedCall | None = None


class Waits:
    """The waiting clients of one server; each is also a blocked client without keys, so CLIENT UNBLOCK works."""

    def __init__(self, blocking: Blocking, clients: ClientTable, time: TimeSource) -> None:
        self._blocking = blocking
        self._clients = clients
        self._time = time
        self._waits: list[Wait] = []
        #: Each writer's count of commands at the last demotion, if no replica had acknowledged the last write.
        self._unconfirmed: dict[int, int] = {}
        self._is_discarded = False

    def note_demotion(self, *, is_confirmed: bool) -> None:
        sessions = [] if is_confirmed else filter(_may_have_written, self._clients.sessions.values())
        self._unconfirmed, self._is_discarded = {each.id: each.commands_run for each in sessions}, False

    def note_full_sync(self) -> None:
        self._is_discarded = True

    def has_lost_write(self, ctx: Context) -> bool:
        """Whether a full sync may have discarded the write of this client's last command.  No offset shows that."""
        session = session_of(ctx)
        return self._is_discarded and self._unconfirmed.get(session.id) == session.commands_run - 1

    def begin(self, ctx: Context, timeout_ms: int, look: Callable[[], tuple[object, bool]]) -> object:
        """Return the reply, or a Deferred if the client must wait; `timeout_ms` 0 means no limit."""
        reply, is_enough = look()
        if is_enough or not ctx.may_block:
            return reply
        deferred = self._blocking.wait_for_keys(ctx, [], 0, _never, reply, on_removal=False)
        wait = Wait(self._clients.waiting.waiters[session_of(ctx).id], look)
        self._waits.append(wait)
        if timeout_ms > 0:
            wait.timer = self._time.call_later(timeout_ms / 1000, lambda: self._end(wait))
        return deferred

    def check_all(self) -> None:
        """Check all waiting clients, after an acknowledgement or a write to disk."""
        for wait in list(self._waits):
            if wait.waiter.done:
                self._forget(wait)
                continue
            reply, is_enough = wait.look()
            # CLIENT UNBLOCK replies with the current numbers.
            wait.waiter.timeout_reply = reply
            if is_enough:
                self._end(wait)

    def _end(self, wait: Wait) -> None:
        self._forget(wait)
        reply, _ = wait.look()
        self._blocking.release(wait.waiter, reply)

    def _forget(self, wait: Wait) -> None:
        if wait in self._waits:
            self._waits.remove(wait)
        if wait.timer is not None and wait.timer.active():
            wait.timer.cancel()
        wait.timer = None  # a timer that has fired still refers to the wait


def _may_have_written(session: Session) -> bool:
    command = session.last_command
    return command is not None and (command.flags & (WRITE | MAY_REPLICATE) != 0 or command.name == b"exec")


def _never(ctx: Context, key: bytes) -> object:
    return NOT_READY
