"""Send requests to the shards of a cluster: one node of each shard answers; if it does not, the next one is tried.

Outside a cluster, and with a single shard, no other node is needed.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from twisted.internet.defer import Deferred, maybeDeferred

from miniredis.cluster.cluster import Cluster
from miniredis.cluster.migration.migration import authentication
from miniredis.cluster.migration.moving import NotConnected, NotSent, Target, TargetLinks
from miniredis.cluster.protocol.node import FAIL, HANDSHAKE, NOADDR, PFAIL, ClusterNode
from miniredis.commands.context import Context
from miniredis.dispatch.contexts import engine_of, session_of
from miniredis.dispatch.executor import Engine
from miniredis.modules.search.ft.catalog import Catalog
from miniredis.modules.search.ft.definitions import definition_commands
from miniredis.modules.search.ft.index_access import catalog_of
from miniredis.resp.errors import ReplyError

#: Commands that a node runs for another one, on its own documents only.
READ: Final = b"_FT.SHARD"
CHANGE: Final = b"_FT.CHANGE"
#: May follow them, with a count and that many pairs of access bits and a key pattern: the rights of the client.
PATTERNS: Final = b"KEYPATTERNS"
#: Timeouts for connecting, and for requests that need little time.
CONNECT_S: Final = 2.0
ANSWER_S: Final = 10.0
#: Errors of nodes that cannot answer at the moment; another node of the shard may.
TEMPORARY_ERRORS: Final = (b"LOADING", b"MASTERDOWN", b"CLUSTERDOWN", b"BUSY")

#: The error of a node that has never had an index.
NO_DEFINITIONS: Final = b"NODEFINITIONS"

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
        clock_ns = self.engine.time.monotonic_ns
        end_ns = clock_ns() + int(timeout_s * 1e9)
        reply: object = None
        for node in self.nodes:
            left_s = (end_ns - clock_ns()) / 1e9
            if left_s <= 0:
                break
            try:
                reply = await ask_with_definitions(self.engine, self._catalog, node, argv, left_s, self._rights)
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
    """Request a reply from a node; first sends it all definitions if it has never had any."""
    reply = await ask_for_client(engine, node, argv, timeout_s, rights)
    if not isinstance(reply, ReplyError) or reply.code() != NO_DEFINITIONS:
        return reply
    for command in definition_commands(catalog):
        answer = await ask_node(engine, node, [CHANGE, *command], ANSWER_S)
        if isinstance(answer, ReplyError):
            return answer
    return await ask_for_client(engine, node, argv, timeout_s, rights)


def client_rights(ctx: Context, argv: list[bytes]) -> list[bytes]:
    """The words that tell other nodes which keys the client may access; none if it may access all."""
    patterns = engine_of(ctx).acl.key_patterns_for(session_of(ctx), argv)
    if patterns is None:
        return []
    pairs = [word for each in patterns for word in (b"%d" % each.access, each.pattern)]
    return [PATTERNS, b"%d" % len(pairs), *pairs]


async def ask_for_client(
    engine: Engine, node: ClusterNode, argv: list[bytes], timeout_s: float, rights: list[bytes]
) -> object:
    """Send a request with the rights of a client; without them to a node of a release that does not know them."""
    if rights:
        reply = await ask_node(engine, node, [argv[0], *rights, *argv[1:]], timeout_s)
        if not isinstance(reply, ReplyError) or not reply.message.startswith(b"ERR unknown command '%s'" % PATTERNS):
            return reply
    return await ask_node(engine, node, argv, timeout_s)


async def ask_node(engine: Engine, node: ClusterNode, argv: list[bytes], timeout_s: float) -> object:
    """Send one command to a node and return its reply.  Raises `NotConnected` or `NotSent`."""
    links = engine.parts.find(TargetLinks)
    if links is None:
        raise NotConnected
    greeting = authentication(engine.config)
    credentials = greeting[0][1:] if greeting else []
    # Connections to other nodes use TLS if the cluster bus does.
    port = node.port_by(engine.config.flag("tls-cluster"))
    while True:
        target: Target = await links.connect_as(node.ip, port, min(CONNECT_S, timeout_s), credentials)
        try:
            if target.credentials != credentials or (target.is_reused and argv[0] == CHANGE):
                # A change must not be sent twice: check first that the reused connection is alive.
                [answer] = await target.ask(greeting or [[b"PING"]], timeout_s)
                if isinstance(answer, ReplyError):
                    target.close()
                    return answer
                target.credentials = credentials
            [reply] = await target.ask([argv], timeout_s)
        except NotSent:
            if target.is_reused:
                continue
            raise
        links.give_back(target)
        return reply


def _answers(node: ClusterNode) -> bool:
    return not node.flags & (FAIL | PFAIL | HANDSHAKE | NOADDR)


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
        found.append(
            Shard(cluster.engine, catalog_of(ctx), [node for node in nodes if _answers(node)], is_here, rights)
        )
    return found


def other_primaries(ctx: Context) -> list[ClusterNode]:
    """The nodes to which this one must send a change of definitions."""
    cluster = _cluster_of(ctx)
    if cluster is None:
        return []
    return [node for node in cluster.view.peers() if node.is_primary and not node.flags & (HANDSHAKE | NOADDR)]


def _id(node: ClusterNode) -> bytes:
    return node.id


def demand_waiting(ctx: Context, argv: list[bytes]) -> None:
    """Raise an error reply in a transaction or script: the command cannot wait for other nodes there."""
    if not ctx.may_block:
        raise ReplyError(b"Cannot perform `" + argv[0] + b"`: Cannot block")
