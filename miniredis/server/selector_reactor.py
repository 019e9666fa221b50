"""A reactor on a selector of Python's `selectors`, for Windows.

Twisted's own reactors there end at 512 sockets (select) or need a package in C and have no readers and writers (IOCP),
which busy turns rely on.
"""

from selectors import EVENT_READ, EVENT_WRITE
from typing import Any

from twisted.internet.error import ConnectionDone, ConnectionFdescWentAway
from twisted.internet.interfaces import IHalfCloseableDescriptor, IReactorFDSet
from twisted.internet.posixbase import PosixReactorBase
from twisted.python import log
from twisted.python.failure import Failure
from zope.interface import implementer

from miniredis import operating_system


@implementer(IReactorFDSet)
class SelectorReactor(PosixReactorBase):
    """Watches Twisted's ports and transports by the number that they had when they were added."""

    def __init__(self) -> None:
        self._selector = operating_system.new_selector()
        #: Port or transport -> its number and the events that it waits for.
        self._watched: dict[Any, tuple[int, int]] = {}
        self._owners: dict[int, Any] = {}
        super().__init__()
        #: The reactor's own readers, which wake it.
        self._wakers = set(self._watched)

    def _events_of(self, selectable: Any) -> int:
        return self._watched.get(selectable, (-1, 0))[1]

    def _watch(self, selectable: Any, events: int) -> None:
        if events == self._events_of(selectable):
            return
        self._forget(selectable)
        number = selectable.fileno()
        if events and number >= 0:
            self._forget(self._owners.get(number))  # it was closed without being removed
            self._selector.register(number, events, selectable)
            self._watched[selectable] = number, events
            self._owners[number] = selectable

    def _forget(self, selectable: Any) -> None:
        if selectable in self._watched:
            number, _ = self._watched.pop(selectable)
            del self._owners[number]
            self._selector.unregister(number)

    def addReader(self, reader: Any) -> None:
        self._watch(reader, self._events_of(reader) | EVENT_READ)

    def addWriter(self, writer: Any) -> None:
        self._watch(writer, self._events_of(writer) | EVENT_WRITE)

    def removeReader(self, reader: Any) -> None:
        self._watch(reader, self._events_of(reader) & ~EVENT_READ)

    def removeWriter(self, writer: Any) -> None:
        self._watch(writer, self._events_of(writer) & ~EVENT_WRITE)

    def getReaders(self) -> list[Any]:
        return [each for each, (_, events) in self._watched.items() if events & EVENT_READ]

    def getWriters(self) -> list[Any]:
        return [each for each, (_, events) in self._watched.items() if events & EVENT_WRITE]

    def removeAll(self) -> list[Any]:
        removed = [each for each in self._watched if each not in self._wakers]
        for each in removed:
            self._forget(each)
        return removed

    def doIteration(self, delay: float | None) -> None:
        try:
            ready = self._selector.select(delay)
        except OSError:
            if not self._drop_closed():
                raise
            return
        for key, events in ready:
            for event in (EVENT_READ, EVENT_WRITE):
                # An earlier call may have removed it.
                if events & event & self._events_of(key.data):
                    log.callWithLogger(key.data, self._serve, key.data, event)

    def _drop_closed(self) -> bool:
        """Disconnect sockets that were closed without being removed, which make select fail; whether there were any."""
        closed = [each for each, (number, _) in self._watched.items() if each.fileno() != number]
        for each in closed:
            self._disconnect(each, ConnectionFdescWentAway(), EVENT_WRITE)
        return bool(closed)

    def _serve(self, selectable: Any, event: int) -> None:
        try:
            reason = selectable.doRead() if event == EVENT_READ else selectable.doWrite()
        except Exception as defect:
            log.err()
            reason = defect
        if reason:
            self._disconnect(selectable, reason, event)

    def _disconnect(self, selectable: Any, reason: Exception, event: int) -> None:
        """Close the connection, or only its reading half, as Twisted's reactors do."""
        is_half = event == EVENT_READ and type(reason) is ConnectionDone
        if is_half and IHalfCloseableDescriptor.providedBy(selectable):
            self.removeReader(selectable)
            selectable.readConnectionLost(Failure(reason))
        else:
            self._forget(selectable)
            selectable.connectionLost(Failure(reason))
