"""Runs the hub in a Twisted reactor, as one reader for all connections and their listening sockets.

The reactor itself does not need epoll: it only watches the file descriptor of the hub's epoll set.  `Descriptors` takes
the place of the reactor for Twisted's ports and transports.  It watches them in the hub's set.  It tries their writes
at the end of the turn, and waits for an event only if the kernel does not accept all data.
"""

from typing import Any, cast
from weakref import WeakValueDictionary

from twisted.internet.error import ConnectionDone, ConnectionLost
from twisted.internet.interfaces import IHalfCloseableDescriptor, IReactorFDSet, IReadDescriptor
from twisted.internet.main import CONNECTION_DONE, CONNECTION_LOST
from twisted.python import log
from twisted.python.failure import Failure
from zope.interface import implementer

from miniredis.dispatch.executor import Engine
from miniredis.server.hub_loop import READABLE, WRITABLE, Hub, HubConnection


@implementer(IReadDescriptor)
class HubReader:
    """Runs the hub's turns when the reactor calls it.  `engine` is None if the hub serves only Twisted protocols."""

    def __init__(self, engine: Engine | None, reactor: Any) -> None:
        self.reactor = reactor
        self.hub = Hub(engine, self.schedule)
        self.descriptors = Descriptors(self)
        self._is_scheduled = False
        self._is_started = False

    def start(self) -> None:
        if not self._is_started:
            self._is_started = True
            self.reactor.addReader(self)

    def rest(self) -> None:
        """Stop watching the hub's epoll set."""
        if self._is_started:
            self._is_started = False
            self.reactor.removeReader(self)

    def stop(self) -> None:
        """Close all connections and the epoll set."""
        self.rest()
        self.hub.close()

    def schedule(self) -> None:
        if not self._is_scheduled:
            self.reactor.callLater(0, self._run_scheduled)
            self._is_scheduled = True

    def _run_scheduled(self) -> None:
        self._is_scheduled = False
        try:
            if not self.hub.is_closed:
                self.hub.run_turn()
        except Exception as defect:
            self.hub.panic(defect)

    def fileno(self) -> int:
        return -1 if self.hub.is_closed else self.hub.fileno()

    def doRead(self) -> None:
        try:
            self.hub.run_turn()
            if not self.hub.is_closed and not self._is_scheduled:
                self.hub.linger()
        except Exception as defect:
            self.hub.panic(defect)

    def connectionLost(self, reason: Failure) -> None:
        """Close everything: the reactor stops."""
        for descriptor in self.descriptors.removeAll():
            descriptor.connectionLost(reason)
        self.stop()

    def logPrefix(self) -> str:
        return "hub"


#: Hubs by the identity of their reactor.  Only the descriptors that a hub watches keep it alive.
_hubs: WeakValueDictionary[int, HubReader] = WeakValueDictionary()


def hub_of(reactor: Any) -> HubReader:
    """The hub for Twisted protocols under this reactor."""
    reader = _hubs.get(id(reactor))
    if reader is None or reader.reactor is not reactor or reader.hub.is_closed:
        reader = _hubs[id(reactor)] = HubReader(None, reactor)
    return reader


class Watched(HubConnection):
    """A port or transport of Twisted that the hub's set watches."""

    def __init__(self, descriptors: Descriptors, descriptor: Any) -> None:
        super().__init__(descriptors.reader.hub, descriptor.fileno())
        self.descriptors = descriptors
        self.descriptor = descriptor
        self.reads = False
        self.writes = False
        self._is_quiet: bool = getattr(descriptor, "is_quiet", False)

    def renew(self) -> None:
        """Update the watched events after a change of `reads` or `writes`."""
        self.watch((READABLE if self.reads else 0) | (WRITABLE if self.writes and not self.is_pending else 0))

    def receive(self) -> None:
        if self.reads and self._is_quiet:
            self.descriptor.doRead()
        elif self.reads:
            self._run(self.descriptor.doRead, is_read=True)

    def send_kept(self) -> None:
        if self.writes:
            self._run(self.descriptor.doWrite, is_read=False)

    def proceed(self) -> None:
        """Send the output of this turn; if the kernel does not accept all of it, wait until the socket is writable."""
        if self.writes:
            self._run(self.descriptor.doWrite, is_read=False)
        if self.reads or self.writes:
            self.renew()

    def _run(self, call: Any, is_read: bool) -> None:
        log.callWithLogger(self.descriptor, self._run_named, call, is_read)  # lines in the log then name the protocol

    def _run_named(self, call: Any, is_read: bool) -> None:
        try:
            reason = call()
        except Exception as defect:
            self.fail(defect)
            return
        if reason is not None:
            self._disconnect(reason, is_read)

    def hang_up(self, is_readable: bool) -> None:
        if is_readable:
            return  # the read reports it, after the data
        if self.reads:
            self._disconnect(CONNECTION_DONE, is_read=True)
        else:
            self._disconnect(CONNECTION_LOST, is_read=False)

    def fail(self, defect: Exception) -> None:
        log.err()
        self._disconnect(defect, is_read=False)

    def _disconnect(self, reason: Any, is_read: bool) -> None:
        """Close the connection, or only its reading half, as Twisted's reactors do."""
        descriptor = self.descriptor
        self.descriptors.removeReader(descriptor)
        kind = reason.__class__
        failure = Failure(kind() if kind in (ConnectionDone, ConnectionLost) else reason)
        if is_read and kind is ConnectionDone and IHalfCloseableDescriptor.providedBy(descriptor):
            descriptor.readConnectionLost(failure)
        else:
            self.descriptors.removeWriter(descriptor)
            descriptor.connectionLost(failure)


@implementer(IReactorFDSet)
class Descriptors:
    """Implements IReactorFDSet with the hub's epoll set; all other attributes are those of the real reactor."""

    def __init__(self, reader: HubReader) -> None:
        self.reader = reader
        self._watched: dict[Any, Watched] = {}

    def __getattr__(self, name: str) -> Any:
        return getattr(self.reader.reactor, name)

    def _watch(self, descriptor: Any) -> Watched:
        watched = self._watched.get(descriptor)
        if watched is None:
            watched = self._watched[descriptor] = Watched(self, descriptor)
            if self.reader.hub.engine is None:
                self.reader.start()
        return watched

    def _renew(self, watched: Watched) -> None:
        watched.renew()
        if not watched.reads and not watched.writes:
            self._watched.pop(watched.descriptor, None)
            if not self._watched and self.reader.hub.engine is None:
                self.reader.rest()

    def addReader(self, descriptor: Any) -> None:
        watched = self._watch(descriptor)
        watched.reads = True
        watched.renew()

    def addWriter(self, descriptor: Any) -> None:
        watched = self._watch(descriptor)
        if not watched.writes:
            watched.writes = True
            self.reader.hub.put_off(watched)
            watched.renew()

    def removeReader(self, descriptor: Any) -> None:
        watched = self._watched.get(descriptor)
        if watched is not None:
            watched.reads = False
            self._renew(watched)

    def removeWriter(self, descriptor: Any) -> None:
        watched = self._watched.get(descriptor)
        if watched is not None:
            watched.writes = False
            self._renew(watched)

    def removeAll(self) -> list[Any]:
        removed = list(self._watched)
        for descriptor in removed:
            self.removeReader(descriptor)
            self.removeWriter(descriptor)
        return removed

    def getReaders(self) -> list[Any]:
        return [descriptor for descriptor, watched in self._watched.items() if watched.reads]

    def getWriters(self) -> list[Any]:
        return [descriptor for descriptor, watched in self._watched.items() if watched.writes]


def as_reactor(descriptors: Descriptors) -> Any:
    """Cast for the type checker, which would require all methods of a reactor."""
    return cast(Any, descriptors)
