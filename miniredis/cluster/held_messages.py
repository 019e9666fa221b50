"""With min-sync-replicas, messages and slots go to other nodes only after the writes before them are committed."""

from collections.abc import Callable
from typing import Final

from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.executor import Engine

#: Stands for what waits in the output; the barrier replaces it by an error if the writes are not confirmed.
PLACEHOLDER: Final = b":1\r\n"


class _Waiter(ClientConnection):
    """Waits at the reply barrier as a client does that has read data."""

    def __init__(self, engine: Engine) -> None:
        super().__init__()
        self.engine = engine
        self._session = engine.own_session(self)
        self._done: Callable[[bool], None] = lambda is_confirmed: None

    def wait(self, done: Callable[[bool], None]) -> None:
        self._done = done
        self._session.out.append(PLACEHOLDER)
        self.has_used_data = True
        barrier = self.engine.replying.reply_barrier
        if barrier is None or not barrier.take(self._session, is_in_turn=False):
            self.release()

    def release(self) -> None:
        done, self._done = self._done, lambda is_confirmed: None
        done(self._session.take_output() == PLACEHOLDER)


def when_confirmed(engine: Engine, done: Callable[[bool], None]) -> None:
    """Tell `done` whether the present data is committed and this server still the primary; at once if that is off."""
    _Waiter(engine).wait(done)


class HeldMessages:
    """Holds one batch of published messages at a time."""

    def __init__(self, engine: Engine, send: Callable[[bytes, bytes, bool], None]) -> None:
        self.engine = engine
        self._send = send
        self._waiter = _Waiter(engine)
        self._batch: list[tuple[bytes, bytes, bool]] = []
        self._next: list[tuple[bytes, bytes, bool]] = []

    def publish(self, channel: bytes, message: bytes, is_sharded: bool) -> None:
        if self.engine.replying.reply_barrier is None:
            self._send(channel, message, is_sharded)
            return
        if not self._next and not self._batch:
            self.engine.time.call_later(0, self._hold)  # the running transaction is not in the stream yet
        self._next.append((channel, message, is_sharded))

    def _hold(self) -> None:
        self._batch, self._next = self._next, []
        self._waiter.wait(self._release)

    def _release(self, is_confirmed: bool) -> None:
        batch, self._batch = self._batch, []
        if is_confirmed:
            for each in batch:
                self._send(*each)
        if self._next:
            self.engine.time.call_later(0, self._hold)
