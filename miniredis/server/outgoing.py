"""Connections that this server opens: to its primary, watched servers, nodes of the cluster and targets of MIGRATE."""

from collections.abc import Callable
from typing import Any, Final

from twisted.internet import error
from twisted.internet.interfaces import IAddress
from twisted.internet.protocol import ClientFactory, Protocol, connectionDone
from twisted.protocols.policies import ProtocolWrapper
from twisted.python.failure import Failure

#: Gets a factory and the host that it connects to; returns the factory to use, with TLS if it is configured.
type Wrap = Callable[[Any, str], Any]

CLOSED: Final = "The other side has closed the connection"
#: Words in the cause of a failed link, and the remedy; the first that fits counts.
REMEDIES: Final = (
    (
        "is not for",
        "Give that server a certificate for this host, or set tls-expected-peer-name to the names in the certificates "
        "of all servers, or set tls-check-hostname no.",
    ),
    ("tls-expected-peer-name", "Add a name of that certificate to tls-expected-peer-name."),
    ("is not trusted", "Renew the certificate of that server, or add its authority to tls-ca-cert-file."),
    (
        "refused our certificate",
        "Use a valid certificate for clients (tls-client-cert-file, else tls-cert-file), and add its authority to "
        "tls-ca-cert-file of that server.",
    ),
    (
        "TLS has failed",
        "Connect to the tls-port, and give both servers the same tls-protocols and ciphers.  If that server has no "
        "TLS, set tls-replication no, or for other nodes tls-cluster no.",
    ),
    ("cannot be resolved", "Correct the host name, or its entry in the DNS."),
    ("max number of clients", "Raise maxclients on that server."),
    ("protected mode", "Set a password on that server, or protected-mode no."),
    ("Too many open files", "Raise the limit of open files (ulimit -n, LimitNOFILE), or lower maxclients."),
)


def describe_failure(reason: Failure) -> str:
    """Why a connection has failed or ended, in words for an operator.  Errors of TLS have such words already."""
    if reason.check(error.DNSLookupError):
        return "The host name cannot be resolved"
    if reason.check(error.ConnectionRefusedError):
        return "The connection was refused"
    if reason.check(error.TimeoutError, error.TCPTimedOutError):
        return "The attempt to connect has timed out"
    if reason.check(error.ConnectionClosed):
        return CLOSED
    return reason.getErrorMessage()


def remedy_for(cause: str) -> str:
    """What mends a link that has failed with this text; empty if the text does not tell."""
    return next((remedy for words, remedy in REMEDIES if words in cause), "")


def without_tls(factory: Any, host: str) -> Any:
    return factory


class OutgoingProtocol(Protocol):
    """One connection, from the attempt to its end."""

    transport: Any
    _connector: Any = None

    def connect(
        self, reactor: Any, host: str, port: int, timeout_s: float, wrap: Wrap = without_tls, source: str = ""
    ) -> None:
        """Connect to a server; `source` is the local address to use, or "" for any.

        One of the other IP version cannot be used.  Twisted resolves names to IPv4.
        """
        factory = wrap(_Attempt(self), host)
        bind = (source, 0) if source and (":" in source) == (":" in host) else None
        self._connector = reactor.connectTCP(host, port, factory, timeout=timeout_s, bindAddress=bind)

    def connectionMade(self) -> None:
        self.transport.setTcpNoDelay(True)

    def connection_failed(self, reason: Failure) -> None:
        """The attempt has failed, or `abort` has ended it."""
        self.connectionLost(reason)

    def connectionLost(self, reason: Failure = connectionDone) -> None:
        self.connected = 0
        self._connector = None

    def refusal_as(self, host: str) -> str:
        """Why the certificate of this peer would be refused on a connection to `host`; empty if it would not."""
        transport: Any = self.transport
        has_tls = self.connected and isinstance(self.transport, ProtocolWrapper)
        return str(transport.getHandle().refusal_as(host) or "") if has_tls else ""

    def abort(self) -> None:
        """Close the connection at once, or end the attempt; `connectionLost` or `connection_failed` follows."""
        if self.connected:
            self.transport.abortConnection()
        elif self._connector is not None:
            self._connector.stopConnecting()


class _Attempt(ClientFactory):
    noisy = False

    def __init__(self, protocol: OutgoingProtocol) -> None:
        self.connecting = protocol

    def buildProtocol(self, addr: IAddress | None) -> Protocol:
        return self.connecting

    def clientConnectionFailed(self, connector: Any, reason: Failure) -> None:
        self.connecting.connection_failed(reason)
