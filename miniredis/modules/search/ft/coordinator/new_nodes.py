"""Send the index definitions to nodes that join the cluster.

Each primary asks a node that has become known to it whether it has definitions, and sends them if not.  A node that
cannot be reached then receives them at the first search of another node.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from twisted.internet.defer import Deferred

from miniredis.cluster.cluster import Cluster
from miniredis.cluster.migration.moving import NotConnected, NotSent
from miniredis.cluster.protocol.node import ClusterNode
from miniredis.modules.search.ft.catalog import Catalog
from miniredis.modules.search.ft.coordinator.shards import ANSWER_S, READ, ask_with_definitions

#: In a large cluster all nodes notice a new one within some seconds.  Their requests are spread over a longer time.
REQUESTS_A_SECOND: Final = 10


def watch_new_nodes(catalog: Catalog) -> Callable[[], None]:
    """Begin to watch for new nodes, if this server is in a cluster; returns a function that ends it."""
    cluster = catalog.engine.parts.find(Cluster)
    if cluster is None:
        return lambda: None
    listeners = cluster.world.on_joined

    def joined(node: ClusterNode) -> None:
        _joined(catalog, cluster, node)

    listeners.append(joined)
    return lambda: listeners.remove(joined)


def _joined(catalog: Catalog, cluster: Cluster, node: ClusterNode) -> None:
    delay_s = cluster.world.random.random() * len(cluster.view.nodes) / REQUESTS_A_SECOND
    catalog.engine.time.call_later(delay_s, lambda: _send(catalog, cluster, node))


def _send(catalog: Catalog, cluster: Cluster, node: ClusterNode) -> None:
    is_known = cluster.view.find(node.id) is node
    if is_known and cluster.view.myself.is_primary and (catalog.entries or catalog.dictionaries):
        asked = ask_with_definitions(catalog.engine, catalog, node, [READ, b"FT._LIST"], ANSWER_S, [])
        Deferred.fromCoroutine(asked).addErrback(lambda failure: failure.trap(NotConnected, NotSent))
