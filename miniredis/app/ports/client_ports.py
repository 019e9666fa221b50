"""The ports for clients: TCP and TLS on each address of `bind`, and the Unix socket.  They follow CONFIG SET."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from twisted.application.service import Service
from twisted.internet.defer import Deferred
from twisted.internet.error import CannotListenError
from twisted.python.failure import Failure

from miniredis.app.ports.activation import Inherited
from miniredis.app.ports.further_ports import EndpointFailed, FurtherPorts
from miniredis.app.ports.tls import ServerTls, TlsFailed
from miniredis.app.ports.unix_port import UnixPortFailed, listen_unix
from miniredis.config.values import Refused
from miniredis.operating_system import Feature, has
from miniredis.persistence.stop_steps import StopStep, run_stop_steps
from miniredis.server.busy import BusyTurns
from miniredis.server.endpoint import HubEndpoint, close_port, ordinary_endpoint
from miniredis.server.listener import ListenFailed, SessionPort, UnixSessionPort, bind_addresses
from miniredis.server.protocol import SessionFactory


class PortsService(Service):
    """The listening ports of one server; those for TLS are kept by `tls`.  Its stop leaves the connections open."""

    def __init__(self, sessions: SessionFactory, reactor: Any) -> None:
        engine = sessions.engine
        self.config = config = engine.config
        self.reactor = reactor
        self.log = engine.log
        #: Builds the protocols of all these ports.  A program may wrap it before the start.
        self.factory: Any = sessions
        #: Sockets that systemd opened for this process.
        self.inherited = Inherited()
        busy = BusyTurns(sessions, reactor)
        engine.process.while_busy = busy.run
        self.tls = ServerTls(engine, reactor, sessions, busy)
        self.further = FurtherPorts(reactor, engine.process.give_up)
        self.tcp: list[Any] = []
        self.unix: list[Any] = []
        self.is_open = False
        #: Ports that no directive describes.
        self._added: list[Any] = []
        self._sessions = sessions
        config.on_change("port", self._port_changed)
        config.on_change("tls-port", self._tls_port_changed)
        config.on_change("bind", self._bind_changed)

    def privilegedStartService(self) -> None:
        """Listen as configured, or on inherited sockets.  Logs the reason and raises `ListenFailed` if that fails."""
        if self.is_open:
            return
        self.is_open = True
        inherited = self.inherited
        if inherited.has_clients():
            self._adopt(inherited)
        else:
            port = self.config.int("port")
            if port != 0:
                self._listen_tcp(port)
            if self.config.text("unixsocket") and not self._can_do_without_unix():
                self._listen_unix()
        self._begin_tls(inherited)
        try:
            self.further.listen(self.config.words("listen-endpoint"), self.factory)
        except EndpointFailed as problem:
            self.log("warning", f"Could not listen on the endpoint {problem}")
            raise ListenFailed(f"listen-endpoint {problem}") from problem

    def startService(self) -> None:
        self.privilegedStartService()
        self.running = 1

    def stopService(self) -> Deferred[None]:
        self.running = 0
        self.is_open = False
        return run_stop_steps(self._sessions.engine, self.stop_steps())

    def stop_steps(self) -> list[StopStep]:
        return [
            ("closing the TLS ports", self.tls.stop),
            ("closing the further endpoints", self.further.stop),
            ("closing the client ports", self.close),
        ]

    def add(self, listen: Callable[[SessionFactory], object]) -> None:
        """Serve one more port, which `listen` opens; CONFIG SET does not change it."""
        self._added.append(listen(self._sessions))

    def _can_do_without_unix(self) -> bool:
        """Whether the system has no Unix sockets, and clients have another port."""
        return not has(Feature.UNIX_SOCKETS) and bool(self.tcp or self.config.int("tls-port"))

    def close(self) -> None:
        """Close the TCP ports and the Unix socket."""
        for port in (*self.tcp, *self.unix, *self._added):
            close_port(port)
        self.tcp = []
        self.unix = []
        self._added = []

    def _adopt(self, inherited: Inherited) -> None:
        """Listen on the sockets that systemd passed to this process, instead of opening new ones."""
        sessions = self._sessions
        for listening in inherited.tcp:
            if sessions.hub is not None:
                port: Any = SessionPort(sessions.hub, self.factory, 0, "", 0)
                port.adopt(listening)
            else:
                port = self.reactor.adoptStreamPort(listening.fileno(), listening.family, self.factory)
                listening.close()  # the reactor has a copy, and this one would go on listening after a stop
            self.tcp.append(port)
        for listening in inherited.unix:
            port = UnixSessionPort(self.reactor, self.factory, listening)
            self.unix.append(port)

    def _listen_unix(self) -> None:
        try:
            listening = listen_unix(self.reactor, self.config, self.factory)
        except UnixPortFailed as problem:
            self.log("warning", str(problem))
            raise ListenFailed(str(problem)) from problem
        self.unix.append(listening)

    def _begin_tls(self, inherited: Inherited) -> None:
        self.tls.has_inherited = bool(inherited.tls)
        try:
            self.tls.start()
        except TlsFailed as problem:
            self.log("warning", f"Failed to configure TLS: {problem}")
            raise ListenFailed("Failed to configure TLS. Check logs for more info.") from problem
        port = self.config.int("tls-port")
        for listening in inherited.tls:
            self.tls.listen(self.factory, 0, "", 0, listening)
        if port != 0 and not inherited.tls:
            self._listen_tls(port)

    def _listen_tcp(self, port: int) -> None:
        def listen(host: str) -> None:
            backlog = self.config.int("tcp-backlog")
            kind = HubEndpoint if self._sessions.hub is not None else ordinary_endpoint
            listening = kind(self.reactor, port, host, backlog).listen(self.factory)
            listening.addCallback(self.tcp.append)
            failures: list[Failure] = []
            listening.addErrback(failures.append)
            for failure in failures:
                failure.raiseException()

        self._listen_everywhere("tcp", port, listen, self._close_tcp)

    def _listen_tls(self, port: int) -> None:
        def listen(host: str) -> None:
            self.tls.listen(self.factory, port, host, self.config.int("tcp-backlog"))

        self._listen_everywhere("tls", port, listen, self.tls.close_ports)

    def _listen_everywhere(
        self, kind: str, port: int, listen: Callable[[str], None], close: Callable[[], None]
    ) -> None:
        """Listen on each address of `bind`; `listen` raises CannotListenError, `close` closes all ports of this kind.

        Logs the reason and raises `ListenFailed` if an address cannot be used.
        """
        bound = 0
        for host, is_optional in bind_addresses(self.config.words("bind")):
            try:
                listen(host)
                bound += 1
            except CannotListenError as problem:
                if is_optional:
                    continue
                reason = getattr(problem.socketError, "strerror", None) or str(problem)
                if host.startswith("#"):
                    reason = "a comment must stand on a line of its own"
                self.log("warning", f"Could not create server TCP listening socket {host}:{port}: {reason}")
                self.log("warning", f"Failed listening on port {port} ({kind}), aborting.")
                close()
                raise ListenFailed(f"Failed listening on port {port} ({kind})") from problem
        # Without any address, the server needs open connections or a Unix socket to be of use.
        if bound == 0 and (self.config.words("bind") or not (self.running or self.config.text("unixsocket"))):
            self.log("warning", f"Failed listening on port {port} ({kind}), aborting.")
            raise ListenFailed(f"Failed listening on port {port} ({kind})")

    def _port_changed(self) -> None:
        self._reopen_tcp(b"Unable to listen on this port. Check server logs.")

    def _tls_port_changed(self) -> None:
        self._reopen_tls(b"Unable to listen on this port. Check server logs.")

    def _bind_changed(self) -> None:
        self._reopen_tcp(b"Failed to bind to specified addresses.")
        self._reopen_tls(b"Failed to bind to specified addresses.")

    def _reopen_tcp(self, refusal: bytes) -> None:
        """Listen on other addresses after CONFIG SET.

        If that fails, CONFIG SET restores the old addresses and calls this again.
        """
        if not self.running:
            return
        self._close_tcp()
        port = self.config.int("port")
        if port != 0:
            try:
                self._listen_tcp(port)
            except ListenFailed as problem:
                raise Refused(refusal) from problem

    def _reopen_tls(self, refusal: bytes) -> None:
        if not self.running:
            return
        self.tls.close_ports()
        port = self.config.int("tls-port")
        if port != 0:
            self.tls.changed()
            try:
                self._listen_tls(port)
            except ListenFailed as problem:
                raise Refused(refusal) from problem

    def _close_tcp(self) -> None:
        for port in self.tcp:
            close_port(port)
        self.tcp = []
