"""Brings the definitions of other primaries up to date: those that are new, were away, or have missed a change.

A primary compares its versions with another's after each change of its own, and whenever that node may have restarted
or taken over.  It sends the items that differ, and the other node merges them (versions.py).
"""

from functools import partial
from typing import Final

from twisted.internet.defer import Deferred
from twisted.python.failure import Failure

from miniredis.cluster.cluster import Cluster
from miniredis.cluster.migration.moving import NotConnected, NotSent
from miniredis.cluster.protocol.node import ClusterNode
from miniredis.cluster.queries.gathering import answers
from miniredis.dispatch.problems import ProblemKind
from miniredis.modules.search.ft.catalog import Catalog
from miniredis.modules.search.ft.coordinator.requests import ANSWER_S, CHANGE, READ, ask_node
from miniredis.modules.search.ft.coordinator.scopes import limit_to_node
from miniredis.modules.search.ft.coordinator.versions import INDEX, Versions
from miniredis.resp.errors import ReplyError

#: After READ: asks for `Versions.summary`.
SUMMARY: Final = b"VERSIONS"
#: After CHANGE: an item, its version, and its rows, each after its length.
MERGE: Final = b"MERGE"
#: After an order: the name of the index, and its version on the asking node.
EXPECTING: Final = b"EXPECTING"
#: The error of a node that has never had an index, or only an outdated one.
NO_DEFINITIONS: Final = b"NODEFINITIONS"
#: The error for a node that asks about an outdated index.
CREATED_ANEW: Final = b"TRYAGAIN The index was created anew while this node was away"
#: The least time between two comparisons with one node, and after an error reply.
INTERVAL_MS: Final = 1000
REFUSED_MS: Final = 10_000
DEFINITIONS_REFUSED: Final = ProblemKind(
    "index_definitions_refused",
    "Check masteruser and masterauth; that user needs +psync +replconf +ping.",
    expiry_ms=2 * REFUSED_MS,
)


class Convergence:
    def __init__(self, catalog: Catalog, cluster: Cluster) -> None:
        self.catalog = catalog
        self.cluster = cluster
        self.versions = Versions(catalog, cluster)
        #: For each node: the circumstances of the last comparison, and the earliest time of the next.
        self._compared: dict[ClusterNode, object] = {}
        self._next_ms: dict[ClusterNode, float] = {}
        self._tidied = -1
        catalog.on_flush = self._flushed
        catalog.limit_scope = partial(limit_to_node, cluster)
        cluster.world.on_tick.append(self._tick)
        cluster.world.on_foreign_changed.append(catalog.indexer.slots_changed)
        catalog.engine.parts.add(self)

    def stop(self) -> None:
        self.versions.forget_all()
        self.cluster.world.on_tick.remove(self._tick)
        self.cluster.world.on_foreign_changed.remove(self.catalog.indexer.slots_changed)
        self.catalog.engine.parts.remove(Convergence)

    def expectation(self, name: bytes) -> list[bytes]:
        """The words that tell another node which index of this name or alias is meant."""
        entry = self.catalog.find(name)
        if entry is None:
            return []
        return [EXPECTING, entry.definition.name, b"%d" % self.versions.of(INDEX + entry.definition.name)]

    def demand_version(self, name: bytes, version: int) -> None:
        """Raise an error reply if this node has another index under that name: the answers must not be merged."""
        own = self.versions.of(INDEX + name) if name in self.catalog.entries else version
        if own < version:
            raise ReplyError(NO_DEFINITIONS + b" A node has missed that the index was created anew")
        if own > version:
            raise ReplyError(CREATED_ANEW)

    def _flushed(self) -> None:
        """Emptying a node without slots must not delete the cluster's indexes."""
        if not self.cluster.view.myself.head().slots:
            self.versions.forget_all()

    def _tick(self) -> None:
        """Begin at most one comparison, so that the requests of a large cluster are spread over time."""
        world, dropping = self.cluster.world, self.versions.dropping
        for item in [item for item, until_ms in dropping.items() if until_ms < world.now_ms()]:
            del dropping[item]
            self.catalog.changes += 1
        changes = self.catalog.changes
        if not self.cluster.ownership.is_leading():
            return
        if self._tidied != changes:
            self._tidied = changes
            self.versions.tidy()
        nodes = [node for node in self.cluster.view.peers() if node.is_primary and answers(node)]
        self._compared = {node: self._compared.get(node) for node in nodes}
        self._next_ms = {node: self._next_ms.get(node, 0) for node in nodes}
        for node in sorted(nodes, key=self._next_ms.__getitem__):
            state = changes, world.term(), node.link, node.config_epoch, bool(node.slots)
            if self._compared[node] != state and world.now_ms() >= self._next_ms[node]:
                self._next_ms[node] = float("inf")
                Deferred.fromCoroutine(self.update(node)).addBoth(self._updated, node, state)
                return

    def _updated(self, result: object, node: ClusterNode, state: object) -> None:
        world = self.cluster.world
        is_refused = isinstance(result, ReplyError) and result.code() in (b"ERR", b"NOPERM", b"NOAUTH", b"WRONGPASS")
        self._next_ms[node] = world.now_ms() + (REFUSED_MS if is_refused else INTERVAL_MS)
        problems, address = self.catalog.engine.problems, f"{node.ip.decode()}:{node.port or node.tls_port}"
        if isinstance(result, bool):
            self._compared[node] = state
            problems.remove(DEFINITIONS_REFUSED, address)
        elif isinstance(result, ReplyError) and is_refused:
            problems.enter(DEFINITIONS_REFUSED, address, result.message.decode(errors="replace"))
        elif isinstance(result, Failure) and not result.check(NotConnected, NotSent):
            world.log("warning", f"Definitions of indexes could not be sent: {result.getTraceback()}")

    async def update(self, node: ClusterNode) -> bool | ReplyError:
        """Send a node what it lacks; return whether it keeps versions.  Raises `NotConnected` or `NotSent`."""
        engine, versions = self.catalog.engine, self.versions
        if not versions.summary() or node.server_kind():
            return False
        reply = await ask_node(engine, node, [READ, SUMMARY], ANSWER_S)
        if not isinstance(reply, list):
            return reply if isinstance(reply, ReplyError) else False
        theirs = dict(zip(reply[::2], reply[1::2], strict=False))
        result: bool | ReplyError = True
        for item, digest in versions.summary().items():
            if theirs.get(item) != digest and item not in versions.dropping and not engine.role.is_replica:
                rows = [word for row in versions.rows(item) for word in (b"%d" % len(row), *row)]
                reply = await ask_node(engine, node, [CHANGE, MERGE, item, b"%d" % versions.of(item), *rows], ANSWER_S)
                result = reply if isinstance(reply, ReplyError) else result
        return result


def convergence_of(catalog: Catalog) -> Convergence | None:
    """None outside of a cluster.  The module may have been loaded before the cluster node was created."""
    parts = catalog.engine.parts
    cluster = parts.find(Cluster)
    return None if cluster is None else parts.find(Convergence) or Convergence(catalog, cluster)
