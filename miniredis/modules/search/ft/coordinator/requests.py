"""Requests to one other node, each on a connection of its own: changes, and queries to a node up to release 0.6."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from twisted.internet.defer import Deferred
from twisted.python.failure import Failure

from miniredis.cluster.cluster import Cluster
from miniredis.cluster.migration.moving import NotConnected, NotSent, Target, TargetLinks
from miniredis.cluster.migration.node_login import check_login
from miniredis.cluster.protocol.node import ClusterNode
from miniredis.cluster.queries.shared_links import CONNECT_S, MAX_WAIT_S, TimedOut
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


async def ask_for_client(
    engine: Engine, node: ClusterNode, argv: list[bytes], timeout_s: float, rights: list[bytes]
) -> object:
    """Send a request with the rights of a client; without them to a node of a release that does not know them."""
    if rights:
        reply = await ask_node(engine, node, [argv[0], *rights, *argv[1:]], timeout_s)
        if not is_unknown(reply, PATTERNS):
            return reply
    return await ask_node(engine, node, argv, timeout_s)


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
            if argv[0] == READ:
                [reply] = await _ask_while_alive(engine, node, target, argv, timeout_s)
            else:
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


async def _ask_while_alive(
    engine: Engine, node: ClusterNode, target: Target, argv: list[bytes], timeout_s: float
) -> list[object]:
    """A query may wait behind many others on a busy node.  So give up only if the node does not answer PING either."""
    asked = target.ask([argv], MAX_WAIT_S)

    def probe() -> None:
        if engine.parts.find(_Probes) is None:
            engine.parts.add(_Probes())
        engine.parts.get(_Probes).ping(engine, node, timeout_s / 2, probed)

    timer = engine.time.call_later(timeout_s / 2, probe)

    def probed(is_alive: bool) -> None:
        nonlocal timer
        if asked.called:
            return
        if is_alive:
            timer = engine.time.call_later(timeout_s / 2, probe)
        else:
            target.has_timed_out = True
            target.close()

    try:
        return await asked
    finally:
        if timer.active():
            timer.cancel()


class _Probes:
    """The PINGs that are under way.  All queries that wait for a node share one."""

    def __init__(self) -> None:
        self._listeners: dict[bytes, list[Callable[[bool], None]]] = {}

    def ping(self, engine: Engine, node: ClusterNode, timeout_s: float, listener: Callable[[bool], None]) -> None:
        listeners = self._listeners.setdefault(node.id, [])
        listeners.append(listener)
        if len(listeners) == 1:
            Deferred.fromCoroutine(ask_node(engine, node, [b"PING"], timeout_s)).addBoth(self._answered, node.id)

    def _answered(self, result: object, node_id: bytes) -> None:
        for listener in self._listeners.pop(node_id):
            listener(not isinstance(result, Failure))


def is_unknown(reply: object, word: bytes) -> bool:
    """Whether a node of an earlier release has taken this word for a command."""
    return isinstance(reply, ReplyError) and reply.message.startswith(b"ERR unknown command '%s'" % word)
