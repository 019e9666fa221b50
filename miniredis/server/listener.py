"""The listening sockets of an engine: their connections become sessions in the hub without a Twisted transport."""

from __future__ import annotations

import errno
import os
import socket
from contextlib import suppress
from typing import Any

from twisted.internet.address import IPv4Address, IPv6Address
from twisted.internet.defer import Deferred, succeed
from twisted.internet.error import CannotListenError
from twisted.internet.interfaces import IListeningPort, IReadDescriptor
from twisted.python.failure import Failure
from zope.interface import implementer

from miniredis import operating_system
from miniredis.private_names import accept_descriptor
from miniredis.server.hub import HubReader
from miniredis.server.session_loop import add_client

ACCEPTS_A_TURN = 128
#: How long to stop accepting after the process has run out of file descriptors.
PAUSE_WITHOUT_DESCRIPTORS_S = 0.1


def bind_tcp(host: str, port: int, backlog: int) -> socket.socket:
    """A listening socket; raises OSError if the address cannot be used."""
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    listening = socket.socket(family, socket.SOCK_STREAM)
    try:
        if operating_system.REUSES_ADDRESSES:
            listening.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        if family == socket.AF_INET6:
            listening.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        listening.setblocking(False)  # noqa: FBT003
        listening.bind((host, port))
        listening.listen(backlog)
    except OSError:
        listening.close()
        raise
    return listening


def name_address(address: Any) -> bytes:
    """The address as CLIENT LIST shows it."""
    host, port = address[0], address[1]
    return f"[{host}]:{port}".encode() if ":" in host else f"{host}:{port}".encode()


@implementer(IReadDescriptor)
class Listener:
    """Accepts the connections of a listening socket, which `reactor` watches."""

    #: Tells the hub that `doRead` needs no context for the log, which is slow to set up.
    is_quiet = True

    def __init__(self, reactor: Any, factory: Any) -> None:
        self.reactor = reactor
        self.factory = factory
        self.socket: socket.socket | None = None
        self._kind: tuple[int, int, int] = (0, 0, 0)  # its family, type and protocol

    def adopt(self, listening: socket.socket) -> None:
        """Accept connections from a socket that listens already."""
        listening.setblocking(False)  # noqa: FBT003
        self.socket = listening
        self._kind = (listening.family, listening.type, listening.proto)
        self.factory.doStart()
        self.reactor.addReader(self)

    def stopListening(self) -> Deferred[None]:
        if self.socket is not None:
            self.reactor.removeReader(self)
            self.socket.close()
            self.socket = None
            self.factory.doStop()
        return succeed(None)

    def fileno(self) -> int:
        return -1 if self.socket is None else self.socket.fileno()

    def doRead(self) -> None:
        assert self.socket is not None
        for _ in range(ACCEPTS_A_TURN):
            try:
                descriptor, address = accept_descriptor(self.socket)
            except BlockingIOError:
                return
            except OSError as problem:
                if problem.errno in (errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM):
                    self._pause_accepting()
                return
            accepted = socket.socket(*self._kind, descriptor)
            accepted.setblocking(False)  # noqa: FBT003
            self._take(accepted, address)

    def _take(self, accepted: socket.socket, address: Any) -> None:
        raise NotImplementedError

    def _refuse(self, accepted: socket.socket, refusal: bytes) -> None:
        accepted.send(refusal)
        accepted.close()

    def _pause_accepting(self) -> None:
        """Pause accepting: without free descriptors the socket stays readable, and the reactor would spin."""
        self.reactor.removeReader(self)
        self.reactor.callLater(PAUSE_WITHOUT_DESCRIPTORS_S, self._resume_accepting)

    def _resume_accepting(self) -> None:
        if self.socket is not None:
            self.reactor.addReader(self)

    def connectionLost(self, reason: Failure) -> None:
        """Close the port: the reactor stops."""
        self.stopListening()

    def logPrefix(self) -> str:
        return "sessions"


@implementer(IListeningPort)
class SessionPort(Listener):
    """A TCP port for a factory with IDirectSessions.  It accepts connections only while the hub runs."""

    def __init__(self, reader: HubReader, factory: Any, port: int, interface: str, backlog: int) -> None:
        super().__init__(reader.descriptors, factory)
        self.reader = reader
        self.requested_port = port
        self.interface = interface
        self.backlog = backlog

    def startListening(self) -> None:
        """Bind and listen; raises CannotListenError if the address cannot be used."""
        try:
            listening = bind_tcp(self.interface, self.requested_port, self.backlog)
        except OSError as problem:
            raise CannotListenError(self.interface, self.requested_port, problem) from problem
        self.adopt(listening)

    def getHost(self) -> IPv4Address | IPv6Address:
        assert self.socket is not None
        address = self.socket.getsockname()
        return IPv6Address("TCP", *address) if len(address) == 4 else IPv4Address("TCP", *address)

    def _take(self, accepted: socket.socket, address: Any) -> None:
        try:
            operating_system.tune_client_socket(accepted, self.factory.keepalive_s())
            refusal = self.factory.admit(address[0])
            if refusal:
                self._refuse(accepted, refusal)
                return
            local = accepted.getsockname()
        except OSError:  # the peer has already disconnected
            accepted.close()
            return
        self._enter(accepted, name_address(address), name_address(local))

    def _enter(self, accepted: socket.socket, peer: bytes, local: bytes) -> None:
        add_client(self.reader.hub, accepted, peer, local)


class UnixSessionPort(Listener):
    """A Unix socket, whose connections go to the factory's hub if it has one, and otherwise to the reactor.

    Twisted's own port would make the file of an inherited socket writable for all users, delete it at the end, and fail
    if it is gone by then.  This one deletes only `own_file`.
    """

    def __init__(self, reactor: Any, factory: Any, listening: socket.socket, own_file: str = "") -> None:
        super().__init__(reactor if factory.hub is None else factory.hub.descriptors, factory)
        self._own_file = own_file
        self._name = os.fsencode(listening.getsockname()) + b":0"
        self.adopt(listening)

    def stopListening(self) -> Deferred[None]:
        if self.socket is not None and self._own_file:
            with suppress(OSError):
                os.unlink(self._own_file)
        return super().stopListening()

    def _take(self, accepted: socket.socket, address: Any) -> None:
        try:
            if self.factory.hub is None:
                with accepted:  # the reactor makes a copy
                    self.reactor.adoptStreamConnection(accepted.fileno(), accepted.family, self.factory)
            elif refusal := self.factory.admit(""):
                self._refuse(accepted, refusal)
            else:
                add_client(self.factory.hub.hub, accepted, self._name, self._name).is_unix = True
        except OSError:  # the peer has already disconnected, or no descriptor is free for the copy
            accepted.close()
