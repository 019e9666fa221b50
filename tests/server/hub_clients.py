"""Clients of a hub without a port."""

from twisted.internet.address import IPv4Address

from miniredis.server.accept_loop import add_client
from miniredis.server.protocol import SessionFactory

ADDRESSES = IPv4Address("TCP", "127.0.0.1", 50000), IPv4Address("TCP", "127.0.0.1", 6379)


def connect_socket(hub, sock):
    """The connection of a new client at this socket."""
    return add_client(hub, SessionFactory(hub.engine, lambda call: None), sock, *ADDRESSES).client
