"""Ports of Twisted at the addresses of a directive such as `bind`."""

import socket

from twisted.internet.interfaces import IReactorSocket
from twisted.internet.protocol import Factory
from zope.interface import implementer

from miniredis.server import listener


@implementer(IReactorSocket)
class Reactor:
    def listenTCP(self, port, factory, interface):
        return "Twisted's own"

    def adoptStreamPort(self, descriptor, family, factory):
        return "adopted"


def test_all_addresses_of_ipv6_leave_ipv4_to_its_own_socket(monkeypatch):
    def port_for(*words):
        return listener.listen_among(Reactor(), Factory(), "::", 7000, listener.bind_addresses([*words]))

    monkeypatch.setattr(listener, "bind_tcp", lambda host, port, backlog: socket.socket())
    assert (port_for(b"*", b"-::*"), port_for(b"::*")) == ("adopted", "Twisted's own")
