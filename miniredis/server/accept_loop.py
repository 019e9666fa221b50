"""Gives an accepted connection the hub's transport and a protocol of its factory.  This module is compiled.

Twisted's way to connect a protocol takes several times as long as a command, and some clients connect for each command.
So if the factory and the protocol are *plain*, that is, nobody has replaced their methods, compiled code does what
those methods would do.  The client gets the same protocol in the same state.
"""

from __future__ import annotations

from typing import Any, Final

from miniredis.server.hub_loop import READABLE, Hub
from miniredis.server.protocol import PLAIN_BUILD_PROTOCOL, PLAIN_METHODS, SessionProtocol
from miniredis.server.session_loop import open_session
from miniredis.server.transport_loop import HubTransport

#: Compiled code would look the names of an interpreted module up for each use.
_PROTOCOL: Final[Any] = SessionProtocol
_BUILD_PROTOCOL: Final = PLAIN_BUILD_PROTOCOL
_METHODS: Final = PLAIN_METHODS


def add_client(hub: Hub, factory: Any, sock: object, peer: object, host: object) -> HubTransport:
    """Connect an accepted, non-blocking socket to a new protocol.  `HubTransport` describes the arguments."""
    transport = HubTransport(hub, sock, peer, host)
    try:
        if _is_plain(factory):
            _connect_plainly(transport, factory, peer, host)
            return transport
        transport.protocol = factory.buildProtocol(transport.getPeer())
        if transport.protocol is None:
            transport.lose()
        else:
            transport.watch(READABLE)
            transport.protocol.makeConnection(transport)
    except Exception as defect:
        transport.fail(defect)
    return transport


def _is_plain(factory: Any) -> bool:
    if getattr(factory.buildProtocol, "__func__", None) is not _BUILD_PROTOCOL or factory.protocol is not _PROTOCOL:
        return False
    for name, method in _METHODS:  # noqa: SIM110 (mypyc would create a generator)
        if getattr(_PROTOCOL, name) is not method:
            return False
    return True


def _connect_plainly(transport: HubTransport, factory: Any, peer: object, host: object) -> None:
    protocol = transport.protocol = _PROTOCOL()
    protocol.factory = factory
    protocol.connected = 1
    protocol.transport = transport
    transport.watch(READABLE)
    connection = open_session(protocol, transport.hub, peer, host)
    if connection is not None:
        connection.is_plain = True
        connection.is_tls = transport.is_tls
        transport.attach(connection, may_bypass=True)
        transport.registerProducer(protocol, streaming=True)
