"""The loopback ports that a process asks for while the server runs: that of `db.tcp_url`, and those of consoles.

Every user of the machine can connect to them.  So each has a secret, which a client must give first.  It is no password
of a user, so neither CONFIG SET nor ACL can remove it; see `AccessControl.port_secrets`.
"""

import socket
from collections.abc import Callable
from typing import Any

from twisted.internet.error import CannotListenError

from miniredis.app.service import MiniRedisService
from miniredis.embedded.tcp_port import LOOPBACK
from miniredis.server.listener import listen_tcp


class SecretPorts:
    """The methods that serve run in the reactor's thread, and raise `OSError`."""

    def __init__(self, server: MiniRedisService, reactor: Any) -> None:
        self._server = server
        self._reactor = reactor
        self._secrets = server.engine.acl.port_secrets

    def serve_clients(self, listening: socket.socket, secret: str) -> None:
        number = listening.getsockname()[1]
        self._secrets[_address(number)] = secret.encode()
        self._server.add_port(lambda sessions: listen_tcp(self._reactor, sessions, listening, 0))
        self._server.log("notice", f"Ready to accept connections of db.tcp_url on port {number}")

    def serve_console(self, number: int, secret: str) -> tuple[int, Callable[[], None]]:
        """Return the number of the port, which the system chooses for 0, and the function that closes it."""
        try:
            number, stop = self._server.web.add_console(LOOPBACK, number)
        except CannotListenError as problem:
            raise OSError(f"port {number} cannot be used: {problem.socketError.strerror}") from problem
        self._secrets[_address(number)] = secret.encode()

        def close() -> None:
            stop()
            del self._secrets[_address(number)]

        return number, close


def _address(number: int) -> bytes:
    return f"{LOOPBACK}:{number}".encode()
