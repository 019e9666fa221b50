"""The listening sockets of an engine: each connection gets the factory's protocol and the hub's transport."""

import errno
import os
import socket
from contextlib import suppress
from typing import Any, Final

from twisted.internet.address import IPv4Address, IPv6Address, UNIXAddress
from twisted.internet.defer import Deferred, succeed
from twisted.internet.error import CannotListenError
from twisted.internet.interfaces import IListeningPort, IReactorSocket, IReadDescriptor
from twisted.logger import Logger
from twisted.python.failure import Failure
from zope.interface import implementer

from miniredis import operating_system
from miniredis.dispatch.problems import ProblemKind, Problems
from miniredis.server.accept_loop import add_client
from miniredis.server.addresses import twisted_address
from miniredis.server.hub import HubReader
from miniredis.server.protocol import session_factory
from miniredis.server.socket_calls import Name, accept, local_name, socket_of

ACCEPTS_A_TURN = 128
NO_DELAY = socket.IPPROTO_TCP, socket.TCP_NODELAY
#: How long to stop accepting after the process has run out of file descriptors.
PAUSE_WITHOUT_DESCRIPTORS_S = 0.1
#: A host and a port, or a socket that listens already.
type Address = tuple[str, int] | socket.socket
#: The errors of `accept` for which the server is the cause.  Any other concerns one connection, which has ended.
EXHAUSTED: Final = (errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM)
#: The errors for an address or a protocol that this machine does not have.
NO_SUCH_ADDRESS: Final = (errno.EADDRNOTAVAIL, errno.EAFNOSUPPORT, errno.EPROTONOSUPPORT, errno.ENOPROTOOPT)

NOT_ACCEPTING: Final = ProblemKind(
    "connections_not_accepted",
    "Raise the limit of open files (ulimit -n, LimitNOFILE), or lower maxclients.",
    expiry_ms=60_000,
    directives=("maxclients",),
)
NOT_LISTENING: Final = ProblemKind("not_listening", "Free that address and restart the server, or remove the address.")


class ListenFailed(Exception):
    """The server cannot listen on an address that is configured.  The reason is in the log."""


def bind_addresses(words: list[bytes]) -> list[tuple[str, bool]]:
    """The hosts that a directive such as `bind` names, each with whether it is optional."""
    hosts = [(word.decode().removeprefix("-"), word.startswith(b"-")) for word in words]
    return [({"*": "0.0.0.0", "::*": "::"}.get(host, host), is_optional) for host, is_optional in hosts]


def skip_optional(problems: Problems, failure: CannotListenError) -> str:
    """Go on without an optional address.  If the machine has it, enter a problem and return its subject."""
    problem = failure.socketError
    if isinstance(problem, socket.gaierror) or getattr(problem, "errno", None) in NO_SUCH_ADDRESS:
        return ""
    subject = f"{failure.interface}:{failure.port}"
    problems.enter(NOT_LISTENING, subject, f"The optional address cannot be used: {problem}")
    return subject


def is_local_address(ip: str) -> bool:
    """Whether this machine has an IP address."""
    try:
        with socket.socket(socket.AF_INET6 if ":" in ip else socket.AF_INET) as probe:
            probe.bind((ip, 0))
    except OSError:
        return False
    return bool(ip)


def bind_tcp(host: str, port: int, backlog: int, keepalive_s: int | None = None) -> socket.socket:
    """A listening socket, with the options of a client's if `keepalive_s` is given.  Raises OSError."""
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    listening = socket.socket(family, socket.SOCK_STREAM)
    try:
        if operating_system.REUSES_ADDRESSES:
            listening.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        if family == socket.AF_INET6:
            listening.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        if keepalive_s is not None:
            operating_system.tune_client_socket(listening, keepalive_s)
        listening.setblocking(False)  # noqa: FBT003
        listening.bind((host, port))
        listening.listen(backlog)
    except OSError:
        listening.close()
        raise
    return listening


def listen_among(reactor: Any, factory: Any, host: str, port: int, addresses: list[tuple[str, bool]]) -> Any:
    """Twisted's port at one of the `bind_addresses`.  Raises CannotListenError.

    On Linux, its socket for `::` takes IPv4 too, and would collide with the IPv4 addresses of the same list.
    """
    if host != "::" or all(":" in each for each, _ in addresses) or not IReactorSocket.providedBy(reactor):
        return reactor.listenTCP(port, factory, interface=host)
    try:
        with bind_tcp(host, port, socket.SOMAXCONN) as listening:  # the reactor makes a copy
            return reactor.adoptStreamPort(listening.fileno(), listening.family, factory)
    except OSError as problem:
        raise CannotListenError(host, port, problem) from problem


@implementer(IReadDescriptor)
class Listener:
    """Accepts the connections of a listening socket, which `reactor` watches, for a SessionFactory or its wrapper."""

    #: Tells the hub that `doRead` returns nothing and needs no context for the log, which is slow to set up.
    is_quiet = True

    def __init__(self, reactor: Any, factory: Any) -> None:
        self.reactor = reactor
        self.factory = factory
        self.sessions = session_factory(factory)
        self.socket: socket.socket | None = None

    def adopt(self, listening: socket.socket) -> None:
        """Accept connections from a socket that listens already."""
        listening.setblocking(False)  # noqa: FBT003
        self.socket = listening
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
        try:
            self._accept()
        except Exception:  # the reactor would close the port for good
            Logger(namespace="miniredis").failure("accepting a connection failed")
            self._pause_accepting()

    def _accept(self) -> None:
        assert self.socket is not None
        left, has_more = ACCEPTS_A_TURN, True
        while has_more and left > 0:
            try:
                accepted = accept(self.socket)
            except OSError as problem:
                if problem.errno in EXHAUSTED:
                    self._pause_accepting()
                self._report(problem)
                return
            if accepted is None:
                return
            fd, peer, has_more = accepted
            left -= 1
            self._take(fd, peer)

    def _take(self, fd: int, peer: Name) -> None:
        raise NotImplementedError

    def _report(self, problem: OSError) -> None:
        if problem.errno in EXHAUSTED:
            self.sessions.engine.problems.enter(NOT_ACCEPTING, "", f"Accepting a connection failed: {problem.strerror}")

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
    """A TCP port of the hub.  It accepts connections only while the hub runs."""

    def __init__(self, reader: HubReader, factory: Any, address: Address, backlog: int) -> None:
        super().__init__(reader.descriptors, factory)
        self.reader = reader
        self.address = address
        self.backlog = backlog
        #: The keepalive time of the listening socket, whose options new connections inherit.
        self._inherited_keepalive_s = -1
        #: Whether a connection has shown that.  Linux passes the options on, but a system that emulates it may not.
        self._passes_options = False
        #: The local address of all connections; None if the port listens on every interface.
        self._local: Name | None = None

    def adopt(self, listening: socket.socket) -> None:
        local = listening.getsockname()
        self._local = None if local[0] in ("0.0.0.0", "::") else local
        super().adopt(listening)

    def startListening(self) -> None:
        """Bind and listen; raises CannotListenError if the address cannot be used."""
        if not isinstance(self.address, tuple):
            return self.adopt(self.address)
        try:
            self._inherited_keepalive_s = self.sessions.keepalive_s()
            return self.adopt(bind_tcp(*self.address, self.backlog, self._inherited_keepalive_s))
        except OSError as problem:
            raise CannotListenError(*self.address, problem) from problem

    def getHost(self) -> IPv4Address | IPv6Address:
        assert self.socket is not None
        address: IPv4Address | IPv6Address = twisted_address(self.socket.getsockname())
        return address

    def _take(self, fd: int, peer: Name) -> None:
        try:
            keepalive_s = self.sessions.keepalive_s()
            if keepalive_s != self._inherited_keepalive_s or not self._passes_options:
                self._tune(fd, keepalive_s)
            local = self._local or local_name(fd)
        except BaseException as problem:
            os.close(fd)
            if isinstance(problem, OSError):  # the peer has already disconnected
                return
            raise
        self._enter(fd, peer, local)

    def _tune(self, fd: int, keepalive_s: int) -> None:
        """Give a connection its options, unless it has inherited them."""
        accepted = socket_of(fd)
        try:
            if keepalive_s == self._inherited_keepalive_s and accepted.getsockopt(*NO_DELAY):
                self._passes_options = True
            else:
                operating_system.tune_client_socket(accepted, keepalive_s)
        finally:
            accepted.detach()

    def _enter(self, fd: int, peer: Name, local: Name) -> None:
        add_client(self.reader.hub, self.factory, fd, peer, local)


def listen_tcp(reactor: Any, factory: Any, address: Address, backlog: int, hub_port: Any = SessionPort) -> Any:
    """A port at an address or on an inherited socket, in the factory's hub if it has one.  Raises CannotListenError."""
    reader = session_factory(factory).hub
    if reader is not None:
        port = hub_port(reader, factory, address, backlog)
        port.startListening()
        return port
    if isinstance(address, tuple):
        return reactor.listenTCP(address[1], factory, backlog, address[0])
    with address:  # the reactor makes a copy, and this one would go on listening after a stop
        return reactor.adoptStreamPort(address.fileno(), address.family, factory)


class UnixSessionPort(Listener):
    """A Unix socket, whose connections go to the factory's hub if it has one, and otherwise to the reactor.

    Twisted's own port would make the file of an inherited socket writable for all users, delete it at the end, and fail
    if it is gone by then.  This one deletes only `own_file`.
    """

    def __init__(self, reactor: Any, factory: Any, listening: socket.socket, own_file: str = "") -> None:
        self._reader = session_factory(factory).hub
        super().__init__(reactor if self._reader is None else self._reader.descriptors, factory)
        self._own_file = own_file
        self._addresses = UNIXAddress(None), UNIXAddress(None)
        self._addresses[1].name = os.fsencode(listening.getsockname())  # the constructor would import three modules
        self.adopt(listening)

    def stopListening(self) -> Deferred[None]:
        if self.socket is not None and self._own_file:
            with suppress(OSError):
                os.unlink(self._own_file)
        return super().stopListening()

    def _take(self, fd: int, peer: Name) -> None:
        assert self.socket is not None
        if self._reader is not None:
            add_client(self._reader.hub, self.factory, fd, *self._addresses)
            return
        try:
            self.reactor.adoptStreamConnection(fd, self.socket.family, self.factory)
        except OSError as problem:  # the peer has already disconnected, or no descriptor is free for the copy
            self._report(problem)
        finally:
            os.close(fd)  # the reactor makes a copy
