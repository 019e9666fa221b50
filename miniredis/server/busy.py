"""Busy turns: serve other clients while a slow command, such as a script, is running, so that they can stop it.

The reactor cannot be run again within its own turn.  Instead, the sockets of the hub and of Twisted's transports are
polled without waiting, and their requests run at once.  Only the client of the slow command has to wait, and so do
timers and threads.
"""

from collections.abc import Callable
from selectors import EVENT_READ, EVENT_WRITE
from typing import Any

from miniredis import operating_system
from miniredis.server.hub_loop import Hub
from miniredis.server.protocol import SessionFactory, session_factory, session_protocol


class BusyTurns:
    """Implements `ProcessHooks.while_busy` for the ports and the clients of a factory."""

    def __init__(self, factory: SessionFactory, reactor: Any) -> None:
        self.factory = factory
        self.engine = factory.engine
        self.reactor = reactor
        #: Transports that have reported their end: the reactor will notice that again and close them.
        self._ended: set[Any] = set()
        self._is_running = False
        #: Further work of each busy turn of the hub.
        self.rounds: list[Callable[[], None]] = []

    def run(self) -> None:
        """Serve all other clients once."""
        if self._is_running:
            return
        self._is_running = True
        try:
            self.engine.run_interlude(self._run)
        finally:
            self._is_running = False

    def _run(self) -> None:
        reader = self.factory.hub
        if reader is not None:
            reader.hub.run_busy_turn(lambda: self._serve_hub(reader.hub))
        self.factory.turns.run_busy_turn(lambda: self._serve(self.reactor.getReaders(), EVENT_READ))
        self._serve(self.reactor.getWriters(), EVENT_WRITE)

    def _serve_hub(self, hub: Hub) -> None:
        hub.serve_events()
        for work in self.rounds:
            work()

    def _may_serve(self, descriptor: Any, interest: int) -> bool:
        """Whether this is one of the factory's ports or transports, and not the input of the running client."""
        protocol = session_protocol(getattr(descriptor, "protocol", None))
        if protocol is None:
            return session_factory(getattr(descriptor, "factory", None)) is self.factory
        is_running = protocol.connection is not None and protocol.connection.is_running
        return protocol.factory is self.factory and not (is_running and interest == EVENT_READ)

    def _serve(self, candidates: list[Any], interest: int) -> None:
        by_fd = {}
        for each in candidates:
            if self._may_serve(each, interest) and each not in self._ended and (fd := each.fileno()) >= 0:
                by_fd[fd] = each
        if not by_fd:
            return
        for fd in operating_system.ready_now(by_fd, interest):
            ready = by_fd[fd]
            reason = ready.doRead() if interest == EVENT_READ else ready.doWrite()
            if reason is not None:
                self._ended.add(ready)
                self.engine.time.call_later(0, self._ended.clear)
