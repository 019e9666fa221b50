"""Find the cluster node of a command's context, and parse common arguments."""

from __future__ import annotations

from typing import TYPE_CHECKING

from miniredis.cluster.protocol.ranges import parse_slot
from miniredis.commands.context import Context
from miniredis.dispatch.contexts import engine_of
from miniredis.resp.errors import ReplyError, error
from miniredis.resp.numbers import parse_int64

if TYPE_CHECKING:
    from miniredis.cluster.cluster import Cluster
    from miniredis.cluster.protocol.node import ClusterNode


def cluster_of(ctx: Context) -> Cluster:
    """The cluster object of this server.  Raises an error reply outside of cluster mode."""
    engine = engine_of(ctx)
    if not engine.config.flag("cluster-enabled"):
        raise error(b"This instance has cluster support disabled")
    from miniredis.cluster.cluster import Cluster  # only servers in cluster mode need this code

    return engine.parts.get(Cluster)


def slot_argument(text: bytes) -> int:
    try:
        return parse_slot(text)
    except ValueError:
        raise error(b"Invalid or out of range slot") from None


def port_argument(text: bytes, what: bytes) -> int:
    number = parse_int64(text)
    if number is None:
        raise error(b"Invalid %s specified: %s" % (what, text))
    return number


def node_argument(cluster: Cluster, name: bytes) -> ClusterNode:
    node = cluster.view.find(name)
    if node is None:
        raise unknown_node(name)
    return node


def unknown_node(name: bytes) -> ReplyError:
    return error(b"Unknown node " + name)
