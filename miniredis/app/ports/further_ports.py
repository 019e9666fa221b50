"""Ports of `listen-endpoint`: any address that a Twisted endpoint string describes, beside `bind` and `port`.

Their clients are ordinary clients.  Most endpoints listen immediately, before the server logs that it is ready.  An
endpoint that has to wait for another service may listen later; if it fails then, the server stops, as it does for a
failure at the start.
"""

from collections.abc import Callable
from typing import Any

from twisted.python.failure import Failure

from miniredis.server.endpoint import close_ports


class EndpointFailed(Exception):
    """An endpoint string is invalid, or its address cannot be used."""


class FurtherPorts:
    """The listening ports of one server's endpoints; `on_late_failure` is called if one fails after the start."""

    def __init__(self, reactor: Any, on_late_failure: Callable[[str], object]) -> None:
        self.reactor = reactor
        self.ports: list[Any] = []
        self._on_late_failure = on_late_failure
        self._is_stopped = False

    def listen(self, descriptions: list[bytes], factory: Any) -> None:
        """Listen on all endpoints.  If one fails, close the others and raise `EndpointFailed`."""
        self._is_stopped = False
        for description in descriptions:
            self._listen_on(description.decode("utf-8", "surrogateescape"), factory)

    def _listen_on(self, description: str, factory: Any) -> None:
        # Imported here: the module is large, and few servers need it.
        from twisted.internet.endpoints import serverFromString

        failures: list[Failure] = []
        try:
            listening = serverFromString(self.reactor, description).listen(factory)
        except Exception as problem:
            # Endpoint parsers raise various exceptions: ValueError, TypeError for a missing argument, ImportError.
            self.stop()
            raise EndpointFailed(f"{description}: {problem}") from problem
        listening.addCallback(self._listens)
        listening.addErrback(failures.append)
        if failures:
            self.stop()
            raise EndpointFailed(f"{description}: {failures[0].getErrorMessage()}") from failures[0].value
        if not listening.called:
            listening.addCallback(self._report_failure, failures, description)

    def _listens(self, port: Any) -> None:
        if self._is_stopped:
            port.stopListening()
            return
        self.ports.append(port)

    def _report_failure(self, done: object, failures: list[Failure], description: str) -> None:
        """Report an endpoint that failed after the start."""
        if failures and not self._is_stopped:
            self._on_late_failure(f"listen-endpoint {description}: {failures[0].getErrorMessage()}")

    def stop(self) -> None:
        self._is_stopped = True
        close_ports(self.ports)
