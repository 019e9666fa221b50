"""Sends the console's commands to the node of a cluster that has their keys, and follows MOVED and ASK.

Only nodes in this node's view of the cluster are contacted, at the address that the view has.  The address in a
redirection only chooses among them, since a script can return any error.  Outside a cluster, all commands run here.
"""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any, Final

from twisted.internet.defer import DeferredLock

from miniredis.cluster.cluster import Cluster
from miniredis.cluster.migration.link import ReactorLinks
from miniredis.cluster.protocol.node import HANDSHAKE, NOADDR, ClusterNode
from miniredis.config.config import Config
from miniredis.dispatch.calls import positions
from miniredis.dispatch.parts import Parts
from miniredis.dispatch.registry import CommandTable
from miniredis.keyspace.slots import key_slot
from miniredis.remote.redirections import Redirect, Route, parse_redirect
from miniredis.resp.errors import ReplyError
from miniredis.server.outgoing import without_tls
from miniredis.web.edits import Edit, Editor
from miniredis.web.local_client import GONE, ConsoleClient, LocalClient, outside_of_engine
from miniredis.web.node_client import Endpoint, NodeClient
from miniredis.web.replies import error_of

MAX_REDIRECTIONS: Final = 5
#: These always run here: on other nodes, the user stays the one who logged in.
CHANGE_USER: Final = (b"auth", b"hello", b"reset")
#: A transaction with more commands before its first key stays where it began.
MAX_REPLAYED: Final = 100
OTHER_NODE: Final = {"error": "CROSSSLOT A transaction runs on one node, and this key is on another"}


@dataclass(frozen=True)
class Place:
    """Where a command runs.  `node` is None for this server.  `is_asking`: ASKING must precede the command."""

    node: ClusterNode | None = None
    is_asking: bool = False


HERE: Final = Place()


@dataclass(frozen=True)
class Routed:
    """A reply, and the place that it came from."""

    reply: object
    place: Place


class Nodes:
    """The nodes that this server knows."""

    def __init__(self, commands: CommandTable, config: Config, parts: Parts) -> None:
        self._commands = commands
        self._config = config
        self._parts = parts
        cluster = parts.find(Cluster)
        self._view = None if cluster is None else cluster.view
        self.is_cluster = cluster is not None

    def _reachable(self) -> list[ClusterNode]:
        view = self._view
        known = [] if view is None else view.nodes.values()
        return [node for node in known if not node.flags & (HANDSHAKE | NOADDR)]

    def _place(self, node: ClusterNode, *, is_asking: bool = False) -> Place:
        assert self._view is not None
        return Place(None if node is self._view.myself else node, is_asking)

    def primaries(self) -> list[Place]:
        """The places that together have all keys.  A primary without slots may be importing its first one."""
        found = [node for node in self._reachable() if node.is_primary and (node.slots or not node.has_failed)]
        return [self._place(node) for node in found] or [HERE]

    def named(self, node_id: str) -> Place | None:
        return next((self._place(node) for node in self._reachable() if node.id == node_id.encode()), None)

    def of_key(self, key: bytes) -> Place:
        owner = None if self._view is None else self._view.owners[key_slot(key)]
        return HERE if owner is None or owner.flags & NOADDR else self._place(owner)

    def of_command(self, argv: list[bytes]) -> Place | None:
        """The owner of the command's first key; None if it has none or is malformed."""
        try:
            found = positions(self._commands.find(argv), argv)
            return self.of_key(argv[found[0]]) if found else None
        except ReplyError, IndexError:
            return None

    def redirected(self, redirect: Redirect | None) -> Place | None:
        """The known node that a redirection names, if any."""
        if redirect is None or self._view is None:
            return None
        is_asking, slot, host, port = redirect
        fitting = [node for node in self._reachable() if _has_address(node, host.encode(), port)]
        if len(fitting) > 1:  # a redirection without a host, and nodes with equal ports
            expected = self._view.migrating_to.get(slot) if is_asking else self._view.owners[slot]
            fitting = [node for node in fitting if node is expected]
        return self._place(fitting[0], is_asking=is_asking) if fitting else None

    def endpoint(self, node: ClusterNode) -> Endpoint:
        links = self._parts.find(ReactorLinks)
        port = node.port_by(self._config.flag("tls-cluster"))
        return Endpoint(node.ip.decode(), port, without_tls if links is None else links.wrap)


def _has_address(node: ClusterNode, host: bytes, port: int) -> bool:
    hosts = (b"", b"?", node.ip, node.hostname, node.client.ipv4, node.client.ipv6)
    return host in hosts and port in (node.client_port(by_tls=False), node.client_port(by_tls=True))


class Router:
    """The lanes of one purpose, one to each node that was needed."""

    def __init__(
        self, nodes: Nodes, here: LocalClient, open_lane: Callable[[Endpoint], NodeClient], reactor: Any
    ) -> None:
        self.nodes = nodes
        self.here = here
        self.reactor = reactor
        self.is_closed = False
        self._open_lane = open_lane
        self._others: dict[Endpoint, NodeClient] = {}

    def close(self) -> None:
        """Close all lanes for good."""
        self.is_closed = True
        self.here.close()
        self._close_others()

    def _close_others(self) -> None:
        others, self._others = self._others, {}
        for lane in others.values():
            lane.close()

    def _lane(self, place: Place) -> ConsoleClient:
        if place.node is None:
            return self.here
        endpoint = self.nodes.endpoint(place.node)
        if endpoint not in self._others:
            self._others[endpoint] = self._open_lane(endpoint)
        return self._others[endpoint]

    async def call_at(self, place: Place, argv: list[bytes], db: int | None) -> object:
        if self.is_closed:
            return GONE
        lane = self._lane(place)
        if place.is_asking:
            lane.call([b"ASKING"], db)
        return await outside_of_engine(lane.call(argv, db), self.reactor)

    async def call_all_at(self, place: Place, commands: list[list[bytes]], db: int) -> list[object]:
        if self.is_closed:
            return [GONE] * len(commands)
        return await outside_of_engine(self._lane(place).call_all(commands, db), self.reactor)

    async def call(self, argv: list[bytes], db: int | None, default: Place = HERE) -> Routed:
        """Run a command where its keys are, or at `default` if it has none."""
        if not self.nodes.is_cluster:
            return Routed(await self.call_at(HERE, argv, db), HERE)
        place = HERE if argv[0].lower() in CHANGE_USER else self.nodes.of_command(argv) or default
        return await self._follow(place, lambda at: self.call_at(at, argv, db))

    async def edit(self, edit: Edit) -> object:
        """Apply an edit where its key is.  The router must have no other use."""

        async def apply(place: Place) -> object:
            if self.is_closed:
                return GONE
            lane = self._lane(place)
            lane.close()  # an earlier attempt may have left a transaction open
            return await Editor(lane, self.reactor, is_asking=place.is_asking).apply(edit)

        return (await self._follow(HERE if edit.key is None else self.nodes.of_key(edit.key), apply)).reply

    async def _follow(self, place: Place, run: Callable[[Place], Awaitable[object]]) -> Routed:
        def locate(redirect: Redirect, sender: Place) -> Place | None:
            found = self.nodes.redirected(redirect)
            return None if found is None or found.node is sender.node else found

        route = Route(place, locate, MAX_REDIRECTIONS)
        while True:
            reply = await run(route.node)
            if not route.follow(error_of(reply)):
                return Routed(reply, route.node)


class LineRouter(Router):
    """For the command line: runs commands in the order in which they were typed, and keeps transactions on one node.

    MULTI has no key, so a transaction begins anywhere, and moves when its first key shows where it belongs.
    """

    def __init__(
        self, nodes: Nodes, here: LocalClient, open_lane: Callable[[Endpoint], NodeClient], reactor: Any
    ) -> None:
        super().__init__(nodes, here, open_lane, reactor)
        self._order = DeferredLock()
        self._watching: Place | None = None
        self._transaction: Place | None = None
        #: The commands of the transaction from MULTI on, while it can still move.
        self._movable: list[list[bytes]] = []

    async def call(self, argv: list[bytes], db: int | None, default: Place = HERE) -> Routed:
        if not self.nodes.is_cluster:
            return await super().call(argv, db, default)
        async with self._order:
            name = argv[0].lower()
            if name == b"reset":
                self._close_others()
            if self._transaction is not None and (name == b"reset" or not self._lane(self._transaction).is_open()):
                self._transaction = self._watching = None
            if self._transaction is None or name in CHANGE_USER:
                return await self._outside_of_transaction(argv, db, default)
            return await self._in_transaction(self._transaction, argv, db)

    async def _outside_of_transaction(self, argv: list[bytes], db: int | None, default: Place) -> Routed:
        name = argv[0].lower()
        if self._watching is not None and name in (b"watch", b"unwatch", b"multi"):
            routed = await self._on_one_node(self._watching, argv, db)
        else:
            routed = await super().call(argv, db, default)
        if error_of(routed.reply):
            return routed
        if name == b"watch":
            self._watching = Place(routed.place.node)
        elif name in (b"unwatch", b"reset"):
            self._watching = None
        elif name == b"multi":
            self._transaction = routed.place
            self._movable = [argv] if self._watching is None else []
        return routed

    async def _in_transaction(self, place: Place, argv: list[bytes], db: int | None) -> Routed:
        owner = self.nodes.of_command(argv)
        if self._movable and owner is not None and owner.node is not place.node:
            begun = await self.call_at(owner, self._movable[0], db)
            if error_of(begun):
                await self.call_at(place, argv, db)  # it is redirected, so that EXEC will fail
                self._movable = []
                return Routed(begun, owner)
            await self.call_at(place, [b"DISCARD"], db)
            for earlier in self._movable[1:]:
                await self.call_at(owner, earlier, db)
            place = self._transaction = owner
        can_move = owner is None and 0 < len(self._movable) < MAX_REPLAYED
        self._movable = [*self._movable, argv] if can_move else []
        routed = await self._on_one_node(place, argv, db)
        if argv[0].lower() == b"exec" or (argv[0].lower() == b"discard" and not error_of(routed.reply)):
            self._transaction = self._watching = None
        return routed

    async def _on_one_node(self, place: Place, argv: list[bytes], db: int | None) -> Routed:
        reply = await self.call_at(place, argv, db)
        return Routed(reply if self.nodes.redirected(parse_redirect(error_of(reply))) is None else OTHER_NODE, place)
