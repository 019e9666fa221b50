"""Twisted's own tests of reactors, run on the one that Windows gets; `make windows` runs them there."""

import errno
import socket
from collections.abc import Iterator

import pytest
from twisted.internet.error import ConnectionFdescWentAway
from twisted.internet.test import test_fdset, test_tcp, test_threads

import process_state
from miniredis.server.selector_reactor import SelectorReactor


@pytest.fixture(autouse=True)
def _remove_handlers_of_reactors() -> Iterator[None]:
    before = process_state.read()
    yield
    process_state.restore(before)


class Chosen:
    _reactors = ["miniredis.server.selector_reactor.SelectorReactor"]


class DescriptorsBuilder(Chosen, test_fdset.ReactorFDSetTestsBuilder):
    #: Like epoll, it does not ask a descriptor for its number at each event.
    test_negativeOneFileDescriptor = test_lostFileDescriptor = None


class ConnectionBuilder(Chosen, test_tcp.TCPConnectionTestsBuilder):
    pass


class ThreadsBuilder(Chosen, test_threads.ThreadTestsBuilder):
    test_delayedCallFromThread = test_cleanUpThreadPoolEvenBeforeReactorIsRun = None  # slow; not about selectors


for builder in (DescriptorsBuilder, ConnectionBuilder, ThreadsBuilder):
    globals().update(builder.makeTestCaseClasses())
del builder


def test_a_socket_that_was_closed_without_being_removed_is_disconnected(monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(timeout: float) -> None:
        raise OSError(errno.ENOTSOCK, "as select does on Windows")

    class Reader(socket.socket):
        def connectionLost(self, reason) -> None:
            reasons.append(reason.type)

    reasons: list[type] = []
    reactor = SelectorReactor()
    with Reader() as reader:
        reactor.addReader(reader)
    monkeypatch.setattr(reactor._selector, "select", refuse)
    reactor.doIteration(0)
    assert reasons == [ConnectionFdescWentAway] and reader not in reactor.getReaders()
    with pytest.raises(OSError, match="as select does"):
        reactor.doIteration(0)
    reactor.waker.connectionLost(None)
