"""Three connections to each node carry all queries, whatever the number of clients.

The first has the requests and their quick replies, the second the slow replies (shares.py).  The third carries PING
while the others are quiet: a query may wait for long on a busy node, but not on one that is frozen.
"""

from collections.abc import Callable
from typing import Final

from twisted.internet.defer import Deferred, fail
from twisted.python.failure import Failure

from miniredis.cluster.host import EngineEnvironment
from miniredis.cluster.migration.moving import NotConnected, NotSent, Replies, Target, TargetLinks
from miniredis.cluster.migration.node_login import NodeLogin, check_login
from miniredis.cluster.protocol.node import ClusterNode
from miniredis.cluster.queries.shares import COLLECT, SHARE
from miniredis.dispatch.environment import DelayedCall
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.parts import Parts
from miniredis.resp.errors import ReplyError

CONNECTIONS_PER_NODE: Final = 3
CONNECT_S: Final = 2.0
#: The longest wait for a node that is alive.
MAX_WAIT_S: Final = 3600.0
#: How often a link with open requests checks that its node is alive.
WATCH_S: Final = 0.25
#: A node that did not know a command is asked again after this time, or once its connection ends: it may be replaced.
UNKNOWN_FOR_MS: Final = 10_000

#: Host, port and the commands that log in.
type Access = tuple[bytes, int, list[list[bytes]]]


class TimedOut(NotSent):
    """The node has shown no sign of life in time."""


class Line:
    """One connection, opened on demand.  `done` of a request gets its reply, or the exception that says why not."""

    def __init__(self, parts: Parts, access: Access) -> None:
        self._parts = parts
        self.access = access
        self.target: Target | None = None
        #: The requests that wait for the connection; None unless it is being opened.
        self._unsent: list[tuple[list[bytes], Callable[[object], None]]] | None = None
        self._is_closed = False
        #: Whether its login as a node was refused, so that it has only the rights of its user.
        self.is_limited = False

    def send(self, argv: list[bytes], done: Callable[[object], None]) -> None:
        if self._unsent is not None:
            self._unsent.append((argv, done))
        elif self.target is not None and not self.target.has_ended:
            self.target.ask([argv], MAX_WAIT_S).addBoth(_pass_on, done)
        else:
            self.open([(argv, done)])

    def open(self, unsent: list[tuple[list[bytes], Callable[[object], None]]]) -> None:
        """Connect, and then send these requests."""
        self._unsent = unsent
        Deferred.fromCoroutine(self._open()).addBoth(self._opened)

    async def _open(self) -> object:
        host, port, greeting = self.access
        links = self._parts.find(TargetLinks)
        if links is None:
            raise NotConnected("this server cannot connect to others")
        target = self.target = await links.connect_shared(host, port, CONNECT_S)
        if self._is_closed:
            return NotSent()
        replies = await target.ask(greeting, MAX_WAIT_S) if greeting else []
        self.is_limited = any(isinstance(reply, ReplyError) for reply in replies)
        return check_login(greeting, replies)

    def _opened(self, result: object) -> None:
        problem = result.value if isinstance(result, Failure) else result
        unsent, self._unsent = self._unsent or [], None
        if isinstance(problem, Exception):
            self._disconnect()
        for argv, done in unsent:
            if isinstance(problem, Exception):
                done(problem)
            else:
                assert self.target is not None
                self.target.ask([argv], MAX_WAIT_S).addBoth(_pass_on, done)

    def close(self) -> None:
        self._is_closed = True
        self._disconnect()

    def _disconnect(self) -> None:
        if self.target is not None and not self.target.has_ended:
            self.target.has_ended = True
            self.target.close()


def _pass_on(result: Replies | Failure, done: Callable[[object], None]) -> None:
    done(result.value if isinstance(result, Failure) else result[0])


def _target_and_user(access: Access) -> Access:
    """The access without its passwords."""
    commands = [argv[:-1] if argv[0] == b"AUTH" else argv for argv in access[2]]
    return access[0], access[1], [argv for argv in commands if argv != [b"AUTH"]]


class SharedLink:
    """The connections to one node.  After a failure it is closed, with all its requests, and another replaces it."""

    def __init__(self, engine: Engine, access: Access) -> None:
        self._engine = engine
        self.access = access
        self.is_closed = False
        #: Whether it stays open without requests.
        self.is_kept = True
        #: The commands that the node does not know, and until when that is believed.
        self.unknown: dict[bytes, int] = {}
        self._lines = self._requests, self._replies, self._probes = [Line(engine.parts, access) for _ in range(3)]
        self.log_in_with(access)
        self._mailbox = b"%032x" % engine.random.getrandbits(128)
        #: The open requests, each with the seconds of silence that it bears; and those that have got a ticket.
        self._patience: dict[Deferred[object], float] = {}
        self._tickets: dict[int, Deferred[object]] = {}
        #: Counted in turns of the timer, so that a stall of this process does not look like the other's silence.
        self._silent_s = 0.0
        self._heard_bytes = 0
        self._is_probing = False
        self._timer: DelayedCall | None = None
        self._has_answered = False

    def log_in_with(self, access: Access) -> None:
        """Set the login for connections that are not open yet."""
        self.access = self._requests.access = self._replies.access = access
        # The login as a node waits for the other's event loop.  PING needs no rights, and must not wait for that.
        self._probes.access = access[0], access[1], [argv for argv in access[2] if argv[0] == b"AUTH"]

    def ask(self, command: bytes, words: list[bytes], patience_s: float) -> Deferred[object]:
        """Send an order with its query.  Fails with `NotConnected`, `NotSent`, or `TimedOut`."""
        return self.send([command, SHARE, self._mailbox, *words], patience_s)

    def send(self, argv: list[bytes], patience_s: float) -> Deferred[object]:
        if self._silent_s >= patience_s:
            return fail(TimedOut())
        request: Deferred[object] = Deferred()
        self._patience[request] = patience_s
        if self._timer is None:
            self._timer = self._engine.time.call_later(WATCH_S, self._watch)
        self._requests.send(argv, lambda reply: self._answered(request, argv[0], reply))
        return request

    def _answered(self, request: Deferred[object], command: bytes, reply: object) -> None:
        if not self._is_heard(reply):
            return
        if not self._has_answered:  # the password may have changed by the first ticket
            self._replies.open([])
        self._has_answered = True
        if isinstance(reply, int):
            self._tickets[reply] = request
            self._replies.send([command, COLLECT, self._mailbox], self._collected)
        else:
            self._deliver(request, reply)

    def _deliver(self, request: Deferred[object], reply: object) -> None:
        if self._patience.pop(request, None) is None:
            return
        is_refused = isinstance(reply, ReplyError) and reply.code() == b"NOPERM"
        if is_refused and self._requests.is_limited and not self._patience:
            self.close(NotSent())  # the user may get the missing rights, and only a new login makes use of them
        request.callback(reply)

    def _collected(self, reply: object) -> None:
        if not self._is_heard(reply):
            return
        request = self._tickets.pop(reply[0], None) if isinstance(reply, list) else None
        if request is None:  # it is unknown which reply is lost
            self.close(NotSent(reply.message.decode(errors="replace") if isinstance(reply, ReplyError) else ""))
        elif isinstance(reply, list):
            self._deliver(request, reply[1])

    def _is_heard(self, reply: object) -> bool:
        """Whether this is a reply.  Otherwise the link is closed."""
        if isinstance(reply, Exception) and not isinstance(reply, ReplyError):
            self.close(reply)
        self._silent_s = 0.0
        return not self.is_closed

    def _watch(self) -> None:
        self._timer = None
        heard_bytes = sum(line.target.heard_bytes for line in self._lines if line.target is not None)
        if heard_bytes != self._heard_bytes:
            self._heard_bytes, self._silent_s = heard_bytes, 0.0
        elif self._patience or self._silent_s:
            self._silent_s += WATCH_S
        is_dead = self._silent_s * 1000 > self._engine.config.int("cluster-node-timeout")
        if not self._patience and (is_dead or not self.is_kept):
            self.close(TimedOut())
        elif self._patience or self._silent_s:
            self._timer = self._engine.time.call_later(WATCH_S, self._watch)
            if self._silent_s and not self._is_probing:
                self._is_probing = True
                self._probes.send([b"PING"], self._probed)
            for request in [each for each, patience_s in self._patience.items() if patience_s <= self._silent_s]:
                if self._patience.pop(request, None) is not None:
                    request.errback(TimedOut())

    def _probed(self, reply: object) -> None:
        self._is_probing = False
        if isinstance(reply, ReplyError) or not isinstance(reply, Exception):
            self._silent_s = 0.0

    def is_open(self) -> bool:
        target = self._requests.target
        return target is not None and not target.has_ended

    def lacks(self, command: bytes, now_ms: int) -> bool:
        """Whether the node has lately refused this command as unknown, and has not restarted since."""
        if not self.is_open():
            self.unknown.clear()
        return self.unknown.get(command, 0) > now_ms

    def close_when_idle(self) -> None:
        self.is_kept = False
        if not self._patience:
            self.close(NotSent())

    def close(self, reason: Exception) -> None:
        if self.is_closed:
            return
        self.is_closed = True
        if self._timer is not None and self._timer.active():
            self._timer.cancel()
        for line in self._lines:
            line.close()
        requests, self._patience = self._patience, {}
        for request in requests:
            request.errback(reason)


class SharedLinks:
    """The links of this node to all others, and the descriptors that are set aside for them."""

    def __init__(self, world: EngineEnvironment, login: NodeLogin) -> None:
        self._world = world
        self._login = login
        self._links: dict[ClusterNode, SharedLink] = {}
        self._reserved = 0
        self._is_stopped = False
        world.on_tick.append(self._tick)

    def to(self, node: ClusterNode) -> SharedLink:
        engine = self._world.engine
        # Connections to other nodes use TLS if the cluster bus does.
        access = node.ip, node.port_by(engine.config.flag("tls-cluster")), self._login.commands(node)
        old = self._links.get(node)
        if old is not None and not old.is_closed:
            if old.access == access:
                return old
            if old.is_open() and _target_and_user(old.access) == _target_and_user(access):
                old.log_in_with(access)  # a link that works stays
                return old
        link = self._links[node] = SharedLink(engine, access)
        link.is_kept = not self._is_stopped
        if old is not None:
            old.close(NotSent("the address or the login has changed"))
        return link

    def is_open(self, node: ClusterNode) -> bool:
        return node in self._links and self._links[node].is_open()

    def lacks(self, node: ClusterNode, command: bytes) -> bool:
        """Whether the node was lately found not to know orders with this command."""
        link = self._links.get(node)
        return link is not None and link.lacks(command, self._world.now_ms())

    def note_unknown(self, node: ClusterNode, command: bytes) -> None:
        self.to(node).unknown[command] = self._world.now_ms() + UNKNOWN_FOR_MS

    def stop(self) -> None:
        """The server stops, but still answers the requests that it has received."""
        self._is_stopped = True
        for link in self._links.values():
            link.close_when_idle()

    def _tick(self) -> None:
        view = self._world.view
        assert view is not None
        lacking = CONNECTIONS_PER_NODE * (len(view.nodes) - 1) - self._reserved
        # If clients have the descriptors, the next tick tries again; a query that lacks one fails with that cause.
        if lacking > 0 and self._world.engine.storage.reserve_descriptors(lacking):
            self._reserved += lacking
        for node in [node for node in self._links if view.nodes.get(node.id) is not node]:
            self._links.pop(node).close(NotSent("the node was forgotten"))
