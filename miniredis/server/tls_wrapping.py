"""TLS for Twisted factories: links to other servers, the cluster bus, and clients if the hub is not used.

Each new connection asks for the current context, so that it uses the current certificates.
"""

from __future__ import annotations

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
from twisted.protocols.tls import TLSMemoryBIOFactory, TLSMemoryBIOProtocol
from twisted.python.failure import Failure
from zope.interface import implementer

from miniredis.dispatch.clients.session import Session
from miniredis.server.protocol import SessionFactory, SessionProtocol
from miniredis.server.tls_identity import CheckedConnection, is_address
from miniredis.server.tls_socket import acknowledge_handshake

#: Returns the current TLS context.
ContextNow = Callable[[], Any]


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
        if isinstance(wrapped, TlsSessionProtocol) and wrapped.has_handshake:
            wrapped.readConnectionLost()
        else:
            transport.connectionLost(Failure(ConnectionDone()))

    def writeConnectionLost(self) -> None:
        """Part of the interface; the server never closes only this half."""


class AtOnce(TLSMemoryBIOFactory):
    """TLS without Twisted's buffer for small writes.

    Our protocols write once per turn, and the end of the connection must not overtake buffered data.
    """

    protocol = HalfCloseableTls


def wrap_server(factory: Any, context: ContextNow, clock: Any) -> Any:
    creator: Any = Answering(context)
    return AtOnce(creator, isClient=False, wrappedFactory=factory, clock=clock)


def wrap_client(factory: Any, host: str, context: ContextNow, clock: Any) -> Any:
    creator: Any = Dialing(context, host)
    return AtOnce(creator, isClient=True, wrappedFactory=factory, clock=clock)


@implementer(IHandshakeListener)
class TlsSessionProtocol(SessionProtocol):
    """A client that is connected through Twisted's TLS."""

    has_handshake = False

    def connectionMade(self) -> None:
        self.port.is_tls = True
        super().connectionMade()

    def handshakeCompleted(self) -> None:
        self.has_handshake = True
        transport: Any = self.transport
        below = transport.transport.getHandle()
        if isinstance(below, socket.socket):
            acknowledge_handshake(below)
        if self.session is not None:
            self.factory.enter(self.session, transport.getHandle())


class TlsSessions:
    """The factory of TLS clients; their sessions belong to a SessionFactory."""

    noisy = False

    def __init__(self, sessions: SessionFactory, enter: Callable[[Session, Any], None]) -> None:
        self.sessions = sessions
        self.enter = enter

    def __getattr__(self, name: str) -> Any:
        return getattr(self.sessions, name)

    def buildProtocol(self, addr: object) -> Any:
        protocol = TlsSessionProtocol()
        protocol.factory = self
        return protocol
