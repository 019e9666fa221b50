"""Busy turns: serve other clients while a slow command, such as a script, is running, so that they can stop it.

The reactor cannot be run again within its own turn.  Instead, the sockets of the hub and of Twisted's transports are
polled without waiting, and their requests run at once.  Only the client of the slow command has to wait, and so do
timers and threads.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from selectors import EVENT_READ, EVENT_WRITE
from typing import Any

from twisted.protocols.policies import ProtocolWrapper

from miniredis import operating_system
from miniredis.dispatch.executor import Engine
from miniredis.server.protocol import SessionFactory


class SoonCall:
    """A call that runs in the reactor's next turn, or in a busy turn if that comes first."""

    def __init__(self, call: Callable[[], object]) -> None:
        self._call = call
        self._is_active = True

    def run(self) -> None:
        if self._is_active:
            self._is_active = False
            self._call()

    def cancel(self) -> None:
        self._is_active = False

    def active(self) -> bool:
        return self._is_active


class BusyTurns:
    """Implements `ProcessHooks.while_busy`.  `ports` are the listening ports that accept clients in busy turns, too."""

    def __init__(self, engine: Engine, reactor: Any) -> None:
        self.engine = engine
        self.reactor = reactor
        self.factories: list[SessionFactory] = []
        self.ports: list[Any] = []
        #: Transports that have reported their end: the reactor will notice that again and close them.
        self._ended: set[Any] = set()
        self._is_running = False
        self._soon: list[SoonCall] = []

    def callLater(self, delay: float, call: Callable[..., object], *args: Any, **kwargs: Any) -> Any:
        """Like the reactor's callLater, but calls without a delay also run in busy turns, as TLS handshakes need.

        The method has the name of Twisted's interface, so that this object can be the clock of Twisted's TLS.
        """
        if delay > 0:
            return self.reactor.callLater(delay, call, *args, **kwargs)
        soon = SoonCall(partial(call, *args, **kwargs))
        if not self._soon:
            self.reactor.callLater(0, self._run_soon)
        self._soon.append(soon)
        return soon

    def _run_soon(self) -> None:
        soon, self._soon = self._soon, []
        for call in soon:
            call.run()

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
        for factory in self.factories:
            if factory.hub is not None:
                factory.hub.hub.run_busy_turn()
        if self.ports or self._soon or any(factory.protocols for factory in self.factories):
            for factory in self.factories:
                factory.is_busy = True
            try:
                self._serve(self._readable(), EVENT_READ)
                for factory in self.factories:
                    factory.run_scheduled()
                self._run_soon()
                self._serve(self._writable(), EVENT_WRITE)
            finally:
                for factory in self.factories:
                    factory.is_busy = False

    def _transports(self) -> dict[Any, bool]:
        """The transports of our protocols -> whether the client's command is running, so that it must wait."""
        found: dict[Any, bool] = {}
        for factory in self.factories:
            for protocol in factory.protocols:
                transport: Any = protocol.transport
                while isinstance(transport, ProtocolWrapper):  # TLS
                    transport = transport.transport
                found[transport] = protocol.port.is_running
        return found

    def _readable(self) -> list[Any]:
        watched = set(self.reactor.getReaders())
        ours = [transport for transport, is_running in self._transports().items() if not is_running]
        return [each for each in (*self.ports, *ours) if each in watched]

    def _writable(self) -> list[Any]:
        watched = set(self.reactor.getWriters())
        return [transport for transport in self._transports() if transport in watched]

    def _serve(self, candidates: list[Any], interest: int) -> None:
        by_fd = {}
        for each in candidates:
            fd = each.fileno()
            if fd >= 0 and each not in self._ended:
                by_fd[fd] = each
        if not by_fd:
            return
        for fd in operating_system.ready_now(by_fd, interest):
            ready = by_fd[fd]
            reason = ready.doRead() if interest == EVENT_READ else ready.doWrite()
            if reason is not None:
                self._ended.add(ready)
                self.engine.time.call_later(0, self._ended.clear)
