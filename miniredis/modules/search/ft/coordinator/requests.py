"""Requests to one other node, each on a connection of its own: changes of definitions, and their versions."""

from typing import Final

from miniredis.cluster.cluster import Cluster
from miniredis.cluster.migration.moving import NotConnected, NotSent, Target, TargetLinks
from miniredis.cluster.migration.node_login import check_login
from miniredis.cluster.protocol.node import ClusterNode
from miniredis.cluster.queries.shared_links import CONNECT_S, TimedOut
from miniredis.commands.context import Context
from miniredis.dispatch.contexts import engine_of, session_of
from miniredis.dispatch.executor import Engine
from miniredis.resp.errors import ReplyError

#: Commands that a node runs for another one, on its own documents only.
READ: Final = b"_FT.SHARD"
CHANGE: Final = b"_FT.CHANGE"
#: May follow them, with a count and that many pairs of access bits and a key pattern: the rights of the client.
PATTERNS: Final = b"KEYPATTERNS"
#: The timeout for requests that need little time.
ANSWER_S: Final = 10.0


def client_rights(ctx: Context, argv: list[bytes]) -> list[bytes]:
    """The words that tell other nodes which keys the client may access; none if it may access all."""
    patterns = engine_of(ctx).acl.key_patterns_for(session_of(ctx), argv)
    if patterns is None:
        return []
    pairs = [word for each in patterns for word in (b"%d" % each.access, each.pattern)]
    return [PATTERNS, b"%d" % len(pairs), *pairs]


async def ask_node(engine: Engine, node: ClusterNode, argv: list[bytes], timeout_s: float) -> object:
    """Send one command to a node and return its reply.  Raises `NotConnected` or `NotSent`."""
    links = engine.parts.find(TargetLinks)
    if links is None:
        raise NotConnected
    greeting = engine.parts.get(Cluster).login.commands(node)
    credentials = [word for command in greeting for word in command[1:]]
    # Connections to other nodes use TLS if the cluster bus does.
    port = node.port_by(engine.config.flag("tls-cluster"))
    while True:
        target: Target = await links.connect_as(node.ip, port, min(CONNECT_S, timeout_s), credentials)
        try:
            if target.credentials != credentials or (target.is_reused and argv[0] == CHANGE):
                # A change must not be sent twice: check first that the reused connection is alive.
                opening = greeting if target.credentials != credentials else [[b"PING"]]
                if refusal := check_login(opening, await target.ask(opening, timeout_s)):
                    target.close()
                    return refusal
                target.credentials = credentials
            [reply] = await target.ask([argv], timeout_s)
        except NotSent:
            if not target.has_ended:
                target.close()
            if target.has_timed_out:
                raise TimedOut from None  # it may have run, and so must not be sent again
            if target.is_reused:
                continue
            raise
        if isinstance(reply, ReplyError) and reply.code() == b"NOPERM":
            target.close()  # the user may get the missing rights, and only a new login makes use of them
        else:
            links.give_back(target)
        return reply
