"""Gives an accepted connection the hub's transport and a protocol of its factory.  This module is compiled."""

from typing import Any

from miniredis.server.hub_loop import READABLE, Hub
from miniredis.server.session_loop import open_session
from miniredis.server.transport_loop import HubTransport


def add_client(hub: Hub, factory: Any, sock: object, peer: object, host: object) -> HubTransport:
    """Connect an accepted, non-blocking socket to a new protocol.  `HubTransport` describes the arguments."""
    transport = HubTransport(hub, sock, peer, host)
    try:
        transport.protocol = factory.buildProtocol(transport.getPeer())
        if transport.protocol is None:
            transport.lose()
        else:
            transport.watch(READABLE)
            transport.protocol.makeConnection(transport)
    except Exception as defect:
        transport.fail(defect)
    return transport


def open_hub_session(protocol: object, transport: HubTransport, may_bypass: bool) -> None:
    """The work of `SessionProtocol.connectionMade` on the hub's transport.  Some clients connect for each command."""
    connection = open_session(protocol, transport.hub, transport.peer_name, transport.host_name)
    if connection is not None:
        connection.is_tls = transport.is_tls
        transport.attach(connection, may_bypass)
        transport.registerProducer(protocol, streaming=True)
