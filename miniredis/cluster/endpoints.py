"""The address of a node that a client is told."""

from miniredis.cluster.protocol.node import ClusterNode
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.executor import Engine


def came_by_ipv6(session: Session) -> bool:
    return session.connection.peer.startswith(b"[")


def preferred_endpoint(engine: Engine, node: ClusterNode, session: Session) -> bytes | None:
    """The endpoint of a node according to cluster-preferred-endpoint-type.

    None: the address that the client already uses.
    """
    kind = engine.config.text("cluster-preferred-endpoint-type")
    if kind == b"hostname":
        return node.hostname or b"?"
    if kind == b"unknown-endpoint":
        return None
    return node.client_ip(came_by_ipv6(session))
