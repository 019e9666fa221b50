"""The TLS port of the hub: it admits a connection and begins its handshake (handshake_loop.py)."""

from typing import Any, Final

from miniredis.dispatch.acl.protected_mode import PROTECTED, refusal_by_count
from miniredis.dispatch.problems import ProblemKind
from miniredis.server.handshake_loop import Handshake, Handshakes
from miniredis.server.hub import HubReader
from miniredis.server.listener import Address, SessionPort
from miniredis.server.socket_calls import Name, socket_of

#: A client without TLS gets this reason as an error.
REFUSED_AS_REMOTE: Final = ProblemKind(
    "tls_clients_refused",
    "Set a password for the default user, or protected-mode no.",
    expiry_ms=60_000,
    directives=("protected-mode", "requirepass"),
)


class TlsSessionPort(SessionPort):
    """A SessionPort whose connections start with a TLS handshake."""

    def __init__(self, reader: HubReader, factory: Any, address: Address, backlog: int, handshakes: Handshakes) -> None:
        super().__init__(reader, factory, address, backlog)
        self.handshakes = handshakes

    def _enter(self, fd: int, peer: Name, local: Name) -> None:
        engine, accepted = self.handshakes.engine, socket_of(fd)
        if refusal := self.sessions.admit(peer[0]):
            if PROTECTED in refusal:
                engine.problems.enter(REFUSED_AS_REMOTE, "", "Protected mode closes connections from other machines")
            accepted.close()  # no error can be sent before the handshake
        elif len(self.handshakes) + len(engine.clients.sessions) >= engine.config.int("maxclients"):
            refusal_by_count(engine)
            accepted.close()
        else:
            self.handshakes.begin(Handshake(self.reader.hub, self.handshakes, self.factory, accepted, peer, local))
