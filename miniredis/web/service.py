"""Opens the HTTP ports for metrics and the console.  Without them, no HTTP code is imported."""

import socket
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any

from twisted.application.service import Service
from twisted.internet.error import CannotListenError

from miniredis.dispatch.executor import Engine
from miniredis.server.endpoint import close_port, close_ports
from miniredis.server.listener import ListenFailed, bind_addresses, listen_among, skip_optional
from miniredis.web.figures import ProcessFigures
from miniredis.web.origin import is_loopback


class WebService(Service):
    """The sites on metrics-port and web-port."""

    def __init__(self, engine: Engine, reactor: Any, figures: ProcessFigures) -> None:
        self.engine = engine
        self.reactor = reactor
        self.figures = figures
        self._ports: list[Any] = []
        self._console: Any = None
        #: The sockets that systemd has opened for "metrics" and "web".
        self.inherited: Mapping[str, Sequence[socket.socket]] = {}

    def privilegedStartService(self) -> None:
        """Open the configured ports, or use the inherited sockets.  Raises `ListenFailed`."""
        try:
            self._open()
        except CannotListenError as problem:
            self.engine.log("warning", f"Could not open an HTTP port (web-port, metrics-port): {problem}")
            raise ListenFailed(str(problem)) from problem

    def startService(self) -> None:
        self.running = 1
        if not self._ports:
            self.privilegedStartService()

    def _open(self) -> None:
        config, inherited = self.engine.config, self.inherited
        if config.int("metrics-port") or inherited.get("metrics"):
            from miniredis.web.exposition import metrics_root
            from miniredis.web.latencies import latency_text
            from miniredis.web.metrics import registry_of

            registry = registry_of(self.engine, self.figures)
            self._listen(
                "metrics", metrics_root(registry, partial(latency_text, self.engine.commands, self.engine.config))
            )
        if config.int("web-port") or inherited.get("web"):
            from miniredis.web.console import Console

            self._console = Console(self.engine, self.reactor, self.figures)
            self._listen("web", self._console.root())

    def _listen(self, name: str, resource: Any) -> None:
        from miniredis.web.site import QuietSite

        config = self.engine.config
        port = config.int(f"{name}-port")
        given = self.inherited.get(name, ())
        for listening in given:
            site = QuietSite(resource, self.reactor)
            self._ports.append(self.reactor.adoptStreamPort(listening.fileno(), listening.family, site))
            self.engine.log("notice", f"HTTP ({name}) on a socket from systemd")
        if given:
            return
        addresses = bind_addresses(config.words(f"{name}-bind"))
        for host, is_optional in addresses:
            try:
                self._ports.append(listen_among(self.reactor, QuietSite(resource, self.reactor), host, port, addresses))
            except Exception as problem:
                if is_optional and isinstance(problem, CannotListenError):
                    skip_optional(self.engine.problems, problem)
                    continue
                self.engine.log("warning", f"Could not create the {name} listening socket {host}:{port}: {problem}")
                raise
            self.engine.log("notice", f"HTTP ({name}) at http://{f'[{host}]' if ':' in host else host}:{port}/")
            if name == "web" and not is_loopback(host):
                self.engine.log(
                    "warning", "The console is open to the network, unencrypted: put a proxy with TLS before it."
                )

    def add_console(self, host: str, port: int) -> tuple[int, Callable[[], None]]:
        """Serve a console that no directive describes.  Raises `CannotListenError`.

        Returns its port, which the system chooses for 0, and the function that ends it.
        """
        from miniredis.web.console import Console
        from miniredis.web.site import QuietSite

        console = Console(self.engine, self.reactor, self.figures)
        listening = self.reactor.listenTCP(port, QuietSite(console.root(), self.reactor), interface=host)
        port = console.port = listening.getHost().port
        console.needs_link = True
        self.engine.log("notice", f"HTTP (miniredis console) at http://{host}:{port}/")

        def stop() -> None:
            close_port(listening)
            console.close()

        return port, stop

    def stopService(self) -> None:
        """Close the ports, and end all logins of the console."""
        self.running = 0
        close_ports(self._ports)
        if self._console is not None:
            self._console.close()
            self._console = None
