"""Send requests to the shards of a cluster: one node of each shard answers; if it does not, the next one is tried.

Outside a cluster, and with a single shard, no other node is needed.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from twisted.internet.defer import Deferred, maybeDeferred

from miniredis.cluster.cluster import Cluster
from miniredis.cluster.migration.moving import NotConnected, NotSent
from miniredis.cluster.protocol.node import ClusterNode
from miniredis.commands.context import Context
from miniredis.dispatch.contexts import engine_of
from miniredis.dispatch.executor import Engine
from miniredis.modules.search.base.errors import index_not_found
from miniredis.modules.search.ft.catalog import Catalog
from miniredis.modules.search.ft.coordinator.convergence import NO_DEFINITIONS, convergence_of
from miniredis.modules.search.ft.coordinator.requests import TimedOut, answers, ask_for_client, client_rights
from miniredis.modules.search.ft.index_access import catalog_of
from miniredis.modules.search.ft.scheduler import note_timeout
from miniredis.resp.errors import ReplyError

#: Errors of nodes that cannot answer at the moment; another node of the shard may.
TEMPORARY_ERRORS: Final = (b"LOADING", b"MASTERDOWN", b"CLUSTERDOWN", b"BUSY")

#: Runs a shard's request on this node.
Here = Callable[[], object]


class NoAnswer(Exception):
    """No node of a shard has answered.  `is_late`: the timeout was reached."""

    def __init__(self, is_late: bool) -> None:
        super().__init__()
        self.is_late = is_late


class Shard:
    """One shard: `nodes` are tried in order.  After an answer, `nodes` contains only the node that sent it."""

    def __init__(
        self, engine: Engine, catalog: Catalog, nodes: list[ClusterNode], is_here: bool, rights: list[bytes]
    ) -> None:
        self._rights = rights
        self.engine = engine
        self._catalog = catalog
        self.nodes = nodes
        self.is_here = is_here

    def ask(self, argv: list[bytes], here: Here, timeout_s: float) -> Deferred[object]:
        """Request a reply, which may be an error reply.  Fails with `NoAnswer`."""
        if self.is_here:
            return maybeDeferred(here).addErrback(_as_reply)
        return Deferred.fromCoroutine(self._ask(argv, timeout_s))

    async def _ask(self, argv: list[bytes], timeout_s: float) -> object:
        # A shorter silence is no failure: the node may be running another client's script.
        timeout_s = max(timeout_s, self.engine.config.int("cluster-node-timeout") / 1000)
        clock_ns = self.engine.time.monotonic_ns
        end_ns = clock_ns() + int(timeout_s * 1e9)
        reply: object = None
        for node in self.nodes:
            left_s = (end_ns - clock_ns()) / 1e9
            if left_s <= 0:
                break
            try:
                reply = await ask_with_definitions(self.engine, self._catalog, node, argv, left_s, self._rights)
            except TimedOut:
                note_timeout(self.engine, f"A query has stopped waiting for the silent node {node.id.decode()}")
                raise NoAnswer(is_late=True) from None
            except (NotConnected, NotSent):
                continue
            if not isinstance(reply, ReplyError) or reply.code() not in TEMPORARY_ERRORS:
                self.nodes = [node]
                return reply
        if reply is None:
            raise NoAnswer(clock_ns() >= end_ns)
        return reply


def _as_reply(failure: object) -> object:
    problem = getattr(failure, "value", None)
    if isinstance(problem, ReplyError):
        return problem
    return failure


async def ask_with_definitions(
    engine: Engine, catalog: Catalog, node: ClusterNode, argv: list[bytes], timeout_s: float, rights: list[bytes]
) -> object:
    """Request a reply from a node; if it lacks the index, send it the definitions first."""
    reply = await ask_for_client(engine, node, argv, timeout_s, rights)
    if not isinstance(reply, ReplyError) or reply.code() not in (NO_DEFINITIONS, index_not_found(b"").code()):
        return reply
    convergence = convergence_of(catalog)
    if convergence is not None and isinstance(refusal := await convergence.update(node), ReplyError):
        return refusal
    return await ask_for_client(engine, node, argv, timeout_s, rights)


def _cluster_of(ctx: Context) -> Cluster | None:
    """The cluster in which a command runs; None if it concerns this server only."""
    cluster = engine_of(ctx).parts.find(Cluster)
    if cluster is None or ctx.client.is_replaying or catalog_of(ctx).answers_node:
        return None
    return cluster


def shards_of(ctx: Context, argv: list[bytes]) -> list[Shard]:
    """All shards, in the same order on each node; empty if this server has all documents."""
    cluster = _cluster_of(ctx)
    if cluster is None:
        return []
    view = cluster.view
    primaries = sorted([node for node in view.nodes.values() if node.is_primary and node.slots], key=_id)
    if [node for node in primaries if node is not view.myself.head()] == []:
        return []
    found: list[Shard] = []
    rights = client_rights(ctx, argv)
    for primary in primaries:
        nodes = [primary, *sorted(primary.replicas, key=_id)]
        is_here = view.myself in nodes
        found.append(Shard(cluster.engine, catalog_of(ctx), [node for node in nodes if answers(node)], is_here, rights))
    return found


def other_primaries(ctx: Context) -> list[ClusterNode]:
    """The nodes to which this one sends a change of definitions; one without slots that is away catches up later."""
    cluster = _cluster_of(ctx)
    if cluster is None:
        return []
    return [node for node in cluster.view.peers() if node.is_primary and (node.slots or answers(node))]


def _id(node: ClusterNode) -> bytes:
    return node.id


def demand_waiting(ctx: Context, argv: list[bytes]) -> None:
    """Raise an error reply in a transaction or script: the command cannot wait for other nodes there."""
    if not ctx.may_block:
        raise ReplyError(b"Cannot perform `" + argv[0] + b"`: Cannot block")
