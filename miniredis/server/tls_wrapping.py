"""TLS for Twisted factories: links to other servers, the cluster bus, and clients if the hub is not used.

Each new connection asks for the current context, so that it uses the current certificates.
"""

import socket
from collections.abc import Callable
from typing import Any

from twisted.internet.error import ConnectionDone
from twisted.internet.interfaces import (
    IHalfCloseableProtocol,
    IHandshakeListener,
    IOpenSSLClientConnectionCreator,
    IOpenSSLServerConnectionCreator,
)
from twisted.protocols.policies import ProtocolWrapper, WrappingFactory
from twisted.protocols.tls import TLSMemoryBIOFactory, TLSMemoryBIOProtocol
from twisted.python.failure import Failure
from zope.interface import implementer

from miniredis.dispatch.clients.session import Session
from miniredis.server.protocol import SessionProtocol, session_protocol
from miniredis.server.tls_identity import CheckedConnection, is_address
from miniredis.server.tls_socket import acknowledge_handshake

#: Returns the current TLS context.
type ContextNow = Callable[[], Any]


@implementer(IOpenSSLServerConnectionCreator)
class Answering:
    """Creates OpenSSL's side of accepted connections."""

    def __init__(self, context: ContextNow) -> None:
        self.context = context

    def serverConnectionForTLS(self, protocol: Any) -> Any:
        connection = CheckedConnection(self.context(), "", protocol)
        connection.set_accept_state()
        return connection


@implementer(IOpenSSLClientConnectionCreator)
class Dialing:
    """Creates OpenSSL's side of connections to `host`: sends the host name (SNI) and checks the certificate."""

    def __init__(self, context: ContextNow, host: str) -> None:
        self.context = context
        self.host = host

    def clientConnectionForTLS(self, protocol: Any) -> Any:
        connection = CheckedConnection(self.context(), self.host, protocol)
        if not is_address(self.host):
            connection.set_tlsext_host_name(self.host.encode("idna"))
        connection.set_connect_state()
        return connection


@implementer(IHalfCloseableProtocol)
class HalfCloseableTls(TLSMemoryBIOProtocol):
    """Lets a session send its replies after the client has closed the sending half of the socket."""

    def readConnectionLost(self) -> None:
        wrapped: Any = self.wrappedProtocol
        transport: Any = self.transport
        if isinstance(wrapped, TlsClient) and wrapped.client is not None:
            wrapped.client.readConnectionLost()
        else:
            transport.connectionLost(Failure(ConnectionDone()))

    def writeConnectionLost(self) -> None:
        """Part of the interface; the server never closes only this half."""


class AtOnce(TLSMemoryBIOFactory):
    """TLS without Twisted's buffer for small writes.

    Our protocols write once per turn, and the end of the connection must not overtake buffered data.
    """

    protocol: Any = HalfCloseableTls

    def buildProtocol(self, addr: Any) -> Any:
        wrapped = self.wrappedFactory.buildProtocol(addr)
        return None if wrapped is None else self.protocol(self, wrapped)  # None refuses the connection


def wrap_server(factory: Any, context: ContextNow, clock: Any) -> Any:
    creator: Any = Answering(context)
    return AtOnce(creator, isClient=False, wrappedFactory=factory, clock=clock)


def wrap_client(factory: Any, host: str, context: ContextNow, clock: Any) -> Any:
    creator: Any = Dialing(context, host)
    return AtOnce(creator, isClient=True, wrappedFactory=factory, clock=clock)


@implementer(IHandshakeListener)
class TlsClient(ProtocolWrapper):
    """Stands between Twisted's TLS and the protocol of a client, to log it in by its certificate."""

    factory: Any
    transport: Any
    is_tls = True
    #: Set when the handshake is complete.
    client: SessionProtocol | None = None

    def handshakeCompleted(self) -> None:
        self.client = session_protocol(self)
        below = self.transport.transport.getHandle()
        if isinstance(below, socket.socket):
            acknowledge_handshake(below)
        if self.client is not None and self.client.session is not None:
            self.factory.enter(self.client.session, self.transport.getHandle())


class TlsSessions(WrappingFactory[TlsClient]):
    """Wraps the factory of clients; `enter` gets the session and OpenSSL's connection after each handshake."""

    noisy = False

    def __init__(self, factory: Any, enter: Callable[[Session, Any], None]) -> None:
        super().__init__(factory)  # type: ignore[no-untyped-call]
        self.enter = enter

    def buildProtocol(self, addr: Any) -> Any:
        wrapped = self.wrappedFactory.buildProtocol(addr)
        return None if wrapped is None else TlsClient(self, wrapped)
