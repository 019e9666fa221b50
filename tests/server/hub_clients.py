"""Clients of a hub without a port."""

import socket

from twisted.internet.address import IPv4Address

from miniredis.server.accept_loop import add_client
from miniredis.server.hub_loop import Hub
from miniredis.server.protocol import SessionFactory
from miniredis.server.session_loop import SessionConnection
from miniredis.testing.memory import MemoryServer

ADDRESSES = IPv4Address("TCP", "127.0.0.1", 50000), IPv4Address("TCP", "127.0.0.1", 6379)


def connect_socket(hub, sock):
    """The connection of a new client at this socket."""
    return add_client(hub, SessionFactory(hub.engine, lambda call: None), sock, *ADDRESSES).client


class Wire:
    """A hub, and clients at the other ends of socket pairs."""

    def __init__(self) -> None:
        self.memory = MemoryServer()
        self.engine = self.memory.engine
        self.scheduled = 0
        self.hub = Hub(self.engine, self._schedule)
        self._sockets: list[socket.socket] = []

    def _schedule(self) -> None:
        self.scheduled += 1

    def connect(self) -> tuple[socket.socket, SessionConnection]:
        ours, theirs = socket.socketpair()
        for each in (ours, theirs):
            each.setblocking(False)
        self._sockets.append(theirs)
        return theirs, connect_socket(self.hub, ours)

    def turns(self, count: int = 3) -> None:
        for _ in range(count):
            self.hub.run_turn()

    def read(self, client: socket.socket) -> bytes:
        """Run turns and return all data received."""
        found = bytearray()
        quiet = 0
        while quiet < 3:
            self.hub.run_turn()
            try:
                data = client.recv(1 << 20)
            except BlockingIOError:
                quiet += 1
                continue
            if not data:
                return bytes(found)
            quiet = 0
            found += data
        return bytes(found)

    def is_closed(self, client: socket.socket) -> bool:
        """Whether the server has closed the connection, ignoring data that it sent before."""
        while True:
            try:
                data = client.recv(1 << 20)
            except BlockingIOError:
                return False
            except ConnectionResetError:
                return True
            if not data:
                return True

    def close(self) -> None:
        self.hub.close()
        for each in self._sockets:
            each.close()
