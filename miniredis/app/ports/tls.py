"""TLS of one server: certificates and their reloading, the TLS port, and TLS for links to other servers.

pyOpenSSL is large, so it is imported only if TLS is configured.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from miniredis.config.values import Refused
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.problems import ProblemKind
from miniredis.server.busy import BusyTurns
from miniredis.server.endpoint import close_ports
from miniredis.server.listener import Address, listen_tcp

if TYPE_CHECKING:
    from miniredis.app.ports.own_certificates import OwnCertificates

#: A change of these directives requires new TLS contexts.
NAMES: Final = (
    "tls-cert-file", "tls-key-file", "tls-key-file-pass", "tls-client-cert-file", "tls-client-key-file",
    "tls-client-key-file-pass", "tls-ca-cert-file", "tls-ca-cert-dir", "tls-auth-clients", "tls-replication",
    "tls-cluster", "tls-protocols", "tls-ciphers", "tls-ciphersuites", "tls-prefer-server-ciphers",
    "tls-dh-params-file", "tls-session-caching", "tls-session-cache-timeout", "tls-check-hostname",
    "tls-expected-peer-name", "tls-groups",
)  # fmt: skip
NOT_RELOADED: Final = ProblemKind("certificate_not_reloaded", "Correct the file, then send SIGHUP.")
#: The interval of the checks of our own certificates.
CHECK_NS: Final = 1_000_000_000


class TlsFailed(Exception):
    """TLS is configured but cannot be used."""


class ServerTls:
    """Manages TLS of one server; `busy` is shared with the plain ports."""

    def __init__(self, engine: Engine, reactor: Any, busy: BusyTurns) -> None:
        self.engine = engine
        self.config = engine.config
        self.reactor = reactor
        self.busy = busy
        self.contexts: Any = None
        self.ports: list[Any] = []
        self.handshakes: Any = None
        #: Whether systemd has passed sockets for TLS.
        self.has_inherited = False
        self._stamps: list[tuple[str, int, int, int]] = []
        self._next_look_ns = 0
        self._facts: dict[str, Any] = {}
        self._own: OwnCertificates | None = None
        self._next_check_ns = 0
        #: For a sentinel: the host that it announces, empty for its address; None if it needs no other sentinel.
        self.sentinel_host: Callable[[], str | None] | None = None
        #: Called when the links of replication and sentinels, or those of the cluster bus, have new settings.
        self.on_links_changed: list[Callable[[], None]] = []
        self.on_bus_changed: list[Callable[[], None]] = []
        #: What these two kinds of links were opened with; None without TLS.
        self._in_use: dict[str, object] = {}
        engine.stats.info_sources.setdefault(b"tls", []).append(self._fields)
        for name in NAMES:
            self.config.on_change(name, self.changed)

    def is_wanted(self) -> bool:
        config = self.config
        return (
            self.has_inherited
            or config.int("tls-port") != 0
            or config.flag("tls-replication")
            or config.flag("tls-cluster")
        )

    # -- certificates

    def configure(self) -> None:
        """Replace all contexts; if that raises `TlsFailed`, the old ones stay in use."""
        if self.is_wanted():
            self._build_contexts()
        settings = [self.config.render(name) for name in NAMES if name not in ("tls-replication", "tls-cluster")]
        for name, listeners in (("tls-replication", self.on_links_changed), ("tls-cluster", self.on_bus_changed)):
            wanted = (settings, self._stamps) if self.config.flag(name) else None
            before, self._in_use[name] = self._in_use.get(name), wanted
            for listener in listeners if before != wanted else ():
                listener()

    def _build_contexts(self) -> None:
        from miniredis.app.ports.own_certificates import OwnCertificates
        from miniredis.server.tls_context import BadTls, build_contexts, file_stamps

        self._stamps = file_stamps(self.config)
        try:
            self.contexts = build_contexts(self.config)
        except BadTls as problem:
            raise TlsFailed(str(problem)) from problem
        from miniredis.server.tls_facts import read_facts

        self._facts = read_facts(self.config)
        self._own = OwnCertificates(self.engine.config, self.engine.problems, self.engine.time)
        self._next_check_ns = 0
        self.engine.problems.remove(NOT_RELOADED)

    def _check_own(self, own: OwnCertificates) -> None:
        from miniredis.app.ports.own_certificates import EXPIRING, LACKS_HOST

        config, problems = self.config, self.engine.problems
        if not self.is_wanted():
            for kind in (EXPIRING, LACKS_HOST, NOT_RELOADED):
                problems.retain(kind)
            return
        own.check_expiry()
        if config.flag("cluster-enabled") and (config.flag("tls-cluster") or config.flag("tls-replication")):
            own.check_host(config.string("cluster-announce-ip"))
        elif not config.flag("tls-replication") or (self.sentinel_host is not None and self.sentinel_host() is None):
            problems.retain(LACKS_HOST)
        elif self.sentinel_host is not None:
            own.check_host(self.sentinel_host())
        else:  # sentinels and FAILOVER reach a replica as it announces itself, a primary as they are told
            own.check_host(config.string("replica-announce-ip") if self.engine.role.is_replica else None)

    def _fields(self) -> list[tuple[str, object]]:
        fields: list[tuple[str, object]] = []
        now_s = self.engine.time.wall_ms() // 1000
        for kind in ("server", "client", "ca"):
            facts = self._facts.get(kind)
            fields += [
                (f"tls_{kind}_cert_serial", facts.serial if facts else "none"),
                (f"tls_{kind}_cert_expires_in_seconds", max(facts.ends_s - now_s, 0) if facts else 0),
            ]
        return fields

    def changed(self) -> None:
        """Handle CONFIG SET of a TLS directive; raises `Refused`."""
        try:
            self.configure()
        except TlsFailed as problem:
            self.engine.log("warning", f"Failed to configure TLS: {problem}")
            text = str(problem).encode("utf-8", "surrogateescape")
            raise Refused(b"Unable to update TLS configuration: " + text) from problem

    def reload(self) -> None:
        """Read the files again; if they are invalid, keep the old certificates."""
        if not self.is_wanted():
            return
        try:
            self.configure()
        except TlsFailed as problem:
            self.engine.problems.enter(NOT_RELOADED, "", f"Keeping the current TLS certificates: {problem}")
        else:
            self.engine.log("notice", "Reloaded the TLS certificates.")

    def tick(self) -> None:
        """Periodic work: end handshakes that have timed out, check our certificates, and reload changed files."""
        if self.handshakes is not None:
            self.handshakes.tick()
        interval_s = self.config.int("tls-auto-reload-interval")
        now_ns = self.engine.time.monotonic_ns()
        if self._own is not None and now_ns >= self._next_check_ns:
            self._next_check_ns = now_ns + CHECK_NS
            self._check_own(self._own)
        if self.contexts is None or interval_s == 0 or now_ns < self._next_look_ns:
            return
        self._next_look_ns = now_ns + interval_s * 1_000_000_000
        from miniredis.server.tls_context import file_stamps

        # A file that was unreadable may have got other permissions, which its stamp does not show.
        if file_stamps(self.config) != self._stamps or self.engine.problems.find(NOT_RELOADED):
            self.reload()

    # -- clients

    def listen(self, factory: Any, address: Address, backlog: int) -> Any:
        """Open a port, or use a socket from systemd.  Raises Twisted's CannotListenError."""
        if self.busy.factory.hub is None:
            from miniredis.server.tls_wrapping import TlsSessions, wrap_server

            wrapped = wrap_server(TlsSessions(factory, self._entered), lambda: self.contexts.client, self.reactor)
            return listen_tcp(self.reactor, wrapped, address, backlog)
        from miniredis.server.handshake_loop import Handshakes
        from miniredis.server.tls_port import TlsSessionPort

        if self.handshakes is None:
            self.handshakes = Handshakes(self.engine, self.reactor, lambda: self.contexts.client, self._entered)
            self.busy.rounds.append(self.handshakes.run)  # the reactor's next turn comes only after the slow command
        return listen_tcp(self.reactor, factory, address, backlog, partial(TlsSessionPort, handshakes=self.handshakes))

    def _entered(self, session: Session, connection: Any) -> None:
        """Log in a new client as the user that its certificate names, if tls-auth-clients-user is set."""
        field = self.config.text("tls-auth-clients-user")
        if field == b"off":
            return
        from miniredis.server.tls_identity import users_named

        names = users_named(connection, field)
        for name in names:
            user = self.engine.acl.users.get(name)
            if user is not None and user.enabled:
                self.engine.acl.log_in(session, user)
                return
        if names:
            self.engine.acl.denied[b"tls_cert"] += 1

    def stop(self) -> None:
        close_ports(self.ports)
        if self.handshakes is not None:
            self.handshakes.close()

    # -- links

    def wrap_link(self, factory: Any, host: str) -> Any:
        """Wrap connections that replication and sentinels open."""
        return self._wrap(factory, host) if self.config.flag("tls-replication") else factory

    def wrap_bus_link(self, factory: Any, host: str) -> Any:
        """Wrap connections that the cluster opens."""
        return self._wrap(factory, host) if self.config.flag("tls-cluster") else factory

    def wrap_bus(self, factory: Any) -> Any:
        """Wrap connections that the cluster bus accepts."""
        if not self.config.flag("tls-cluster"):
            return factory
        from miniredis.server.tls_wrapping import wrap_server

        return wrap_server(factory, lambda: self.contexts.bus, self.reactor)

    def _wrap(self, factory: Any, host: str) -> Any:
        from miniredis.server.tls_wrapping import wrap_client

        return wrap_client(factory, host, lambda: self.contexts.outgoing, self.reactor)
