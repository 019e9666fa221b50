"""The ports for clients: TCP and TLS on each address of `bind`, and the Unix socket.  They follow CONFIG SET."""

from collections.abc import Callable
from functools import partial
from typing import Any

from twisted.application.service import Service
from twisted.internet.defer import Deferred
from twisted.internet.error import CannotListenError

from miniredis.app.ports.activation import Inherited
from miniredis.app.ports.further_ports import EndpointFailed, FurtherPorts
from miniredis.app.ports.tls import ServerTls, TlsFailed
from miniredis.app.ports.unix_port import UnixPortFailed, listen_unix
from miniredis.config.values import Refused
from miniredis.operating_system import Feature, has
from miniredis.persistence.stop_steps import StopStep, run_stop_steps
from miniredis.server.busy import BusyTurns
from miniredis.server.endpoint import close_ports
from miniredis.server.listener import (
    NOT_LISTENING,
    Address,
    ListenFailed,
    UnixSessionPort,
    bind_addresses,
    listen_tcp,
    skip_optional,
)
from miniredis.server.protocol import SessionFactory

PORT_REFUSED = b"Unable to listen on this port. Check server logs."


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
        self.tls = ServerTls(engine, reactor, busy)
        self.further = FurtherPorts(reactor, engine.process.give_up)
        self.tcp: list[Any] = []
        self.unix: list[Any] = []
        self.is_open = False
        #: Ports that no directive describes.
        self._added: list[Any] = []
        self._sessions = sessions
        #: For "tcp" and "tls": the optional addresses that are listed as problems.
        self._skipped: dict[str, list[str]] = {}
        config.on_change("port", partial(self._reopen, PORT_REFUSED, "tcp"))
        config.on_change("tls-port", partial(self._reopen, PORT_REFUSED, "tls"))
        config.on_change("bind", partial(self._reopen, b"Failed to bind to specified addresses.", "tcp", "tls"))

    def privilegedStartService(self) -> None:
        """Listen as configured, or on inherited sockets.  Logs the reason and raises `ListenFailed` if that fails."""
        if self.is_open:
            return
        self.is_open = True
        inherited = self.inherited
        for descriptor in inherited.unusable:
            self._sessions.engine.problems.enter(
                NOT_LISTENING,
                f"descriptor {descriptor}",
                "The descriptor from systemd is no listening stream socket",
                "Use ListenStream= and Accept=no in the socket unit.",
            )
        if inherited.has_clients():
            self.tcp += [self._listen("tcp", listening) for listening in inherited.tcp]
            self.unix += [UnixSessionPort(self.reactor, self.factory, listening) for listening in inherited.unix]
        else:
            self._listen_everywhere("tcp")
            if self.config.text("unixsocket") and not self._can_do_without_unix():
                self._listen_unix()
        self._begin_tls(inherited)
        try:
            self.further.listen(self.config.words("listen-endpoint"), self.factory)
        except EndpointFailed as problem:
            self.log("warning", f"Could not listen on the endpoint {problem}")
            raise ListenFailed(f"listen-endpoint {problem}") from problem

    def startService(self) -> None:
        try:
            self.privilegedStartService()
        except ListenFailed:
            self.stopService()  # so that the next start opens all ports again
            raise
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
        for ports in (self.tcp, self.unix, self._added):
            close_ports(ports)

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
            self.tls.configure()
        except TlsFailed as problem:
            self.log("warning", f"Failed to configure TLS: {problem}")
            raise ListenFailed("Failed to configure TLS. Check logs for more info.") from problem
        self.tls.ports += [self._listen("tls", listening) for listening in inherited.tls]
        if not inherited.tls:
            self._listen_everywhere("tls")

    def _listen(self, kind: str, address: Address) -> Any:
        listen = self.tls.listen if kind == "tls" else partial(listen_tcp, self.reactor)
        return listen(self.factory, address, self.config.int("tcp-backlog"))

    def _listen_everywhere(self, kind: str) -> None:
        """Open the ports of "tcp" or "tls" anew, on each address of `bind`.  Raises `ListenFailed`."""
        ports = self.tls.ports if kind == "tls" else self.tcp
        close_ports(ports)
        problems = self._sessions.engine.problems
        for subject in self._skipped.pop(kind, []):
            problems.remove(NOT_LISTENING, subject)
        port = self.config.int("tls-port" if kind == "tls" else "port")
        if port == 0:
            return
        for host, is_optional in bind_addresses(self.config.words("bind")):
            try:
                ports.append(self._listen(kind, (host, port)))
            except CannotListenError as problem:
                if is_optional:
                    self._skipped.setdefault(kind, []).append(skip_optional(problems, problem))
                    continue
                reason = getattr(problem.socketError, "strerror", None) or str(problem)
                if host.startswith("#"):
                    reason = "a comment must stand on a line of its own"
                self.log("warning", f"Could not create server TCP listening socket {host}:{port}: {reason}")
                close_ports(ports)
                break
        # Without any address, the server needs open connections or a Unix socket to be of use.
        if not ports and (self.config.words("bind") or not (self.running or self.config.text("unixsocket"))):
            self.log("warning", f"Failed listening on port {port} ({kind}), aborting.")
            raise ListenFailed(f"Failed listening on port {port} ({kind})")

    def _reopen(self, refusal: bytes, *kinds: str) -> None:
        """Follow CONFIG SET.  If this fails, that command restores the old addresses and calls it again."""
        for kind in kinds if self.running else ():
            if kind == "tls" and self.config.int("tls-port") != 0:
                self.tls.changed()
            try:
                self._listen_everywhere(kind)
            except ListenFailed as problem:
                raise Refused(refusal) from problem
