"""A cluster in memory whose nodes send requests to each other, and one server with the same documents."""

from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager

from twisted.internet.defer import Deferred, fail, succeed

from miniredis.cluster.migration.moving import Listener, NotConnected, NotSent, Replies, Target, TargetLinks
from miniredis.keyspace.slots import key_slot
from miniredis.resp.encoder import encode_command
from miniredis.resp.reply_parser import NEEDS_MORE, ReplyParser
from miniredis.testing.memory import MemoryClient
from modules.servers import serving

from cluster.harness import MemoryCluster, MemoryNode, formed, nodes_of


class NodeTarget(Target):
    """A connection to a node in memory; replies arrive when the node has sent them."""

    def __init__(self, node: MemoryNode, links: NodeLinks) -> None:
        super().__init__()
        self.node = node
        self.links = links
        self.client = node.server.connect()
        self.client.on_output = self._read
        self._parser = ReplyParser()
        self._replies: Replies = []
        #: The open requests, each with its number of replies.
        self._asked: deque[tuple[Deferred[Replies], int]] = deque()

    def ask(self, commands: list[list[bytes]], timeout_s: float) -> Deferred[Replies]:
        self.links.before_request(self.node, commands[-1])
        return self.ask_encoded(b"".join(map(encode_command, commands)), len(commands), timeout_s)

    def ask_encoded(self, data: bytes, count: int, timeout_s: float) -> Deferred[Replies]:
        if self.node.is_down or self.node.port in self.links.refusing or self.has_ended or self.client.is_closed:
            self.close()
            return fail(NotSent())
        deferred: Deferred[Replies] = Deferred()
        self._asked.append((deferred, count))
        timer = self.node.engine.time.call_later(timeout_s, self.close)
        deferred.addBoth(lambda result: (timer.active() and timer.cancel(), result)[1])
        if self.node.port not in self.links.silent:
            self.client.send(data)
            self._read()
        return deferred

    def _read(self) -> None:
        self._parser.feed(self.client.received())
        while self._asked and (reply := self._parser.next()) is not NEEDS_MORE:
            self._replies.append(reply)
            if len(self._replies) == self._asked[0][1]:
                replies, self._replies = self._replies, []
                self._asked.popleft()[0].callback(replies)

    def listen(self, listener: Listener) -> None:
        raise AssertionError("search waits for the reply to each request")

    def send(self, commands: list[list[bytes]]) -> int:
        raise AssertionError("search waits for the reply to each request")

    def close(self) -> None:
        self.has_ended = True
        self.client.disconnect()
        while self._asked:
            self._asked.popleft()[0].errback(NotSent())


class NodeLinks(TargetLinks):
    def __init__(self, joined: MemoryCluster) -> None:
        self.joined = joined
        #: Ports of nodes that accept requests and never reply.
        self.silent: set[int] = set()
        #: Ports of nodes that refuse connections, and break those that they have.
        self.refusing: set[int] = set()
        #: The connections for queries.
        self.opened: list[NodeTarget] = []
        #: Called with the node and the request, before it arrives.
        self.before_request = lambda node, argv: None

    def thaw(self) -> None:
        """Let the silent nodes answer again; their connections have lost requests."""
        silent, self.silent = self.silent, set()
        for target in [each for each in self.opened if each.node.port in silent]:
            target.close()

    def connect(self, host: bytes, port: int, timeout_s: float) -> Deferred[Target]:
        node = self.joined.nodes[port]
        return fail(NotConnected()) if node.is_down or port in self.refusing else succeed(NodeTarget(node, self))

    def connect_shared(self, host: bytes, port: int, timeout_s: float) -> Deferred[Target]:
        return self.connect(host, port, timeout_s).addCallback(lambda target: self.opened.append(target) or target)

    def give_back(self, target: Target) -> None: ...


class SearchingCluster:
    """Three shards and a single server with the same documents; commands are sent to each node in turn."""

    def __init__(self, replicas: int = 0) -> None:
        self.joined = formed(3, replicas)
        self.nodes = nodes_of(self.joined)
        self.links = NodeLinks(self.joined)
        for node in self.nodes:
            node.engine.parts.add(self.links)
        self.single: MemoryClient = serving()[1]
        self._turn = 0

    def write(self, *argv: bytes) -> None:
        """Send a command with a key to the node of its slot, and to the single server."""
        self.single.call(*argv)
        owner = self.nodes[0].view.owners[key_slot(argv[1])]
        assert owner is not None
        reply = self.joined.nodes[owner.port].call(*argv)
        assert not reply.startswith(b"-"), reply

    def ask(self, *argv: bytes, node: int = -1, resp: int = 2, client: MemoryClient | None = None) -> bytes:
        """Send a command without a key to one node."""
        self._turn += 1
        client = client or self.nodes[self._turn % 3 if node < 0 else node].server.connect()
        if resp == 3:
            client.call(b"HELLO", b"3")
        reply = client.call(*argv)
        for _ in range(2000):
            if reply:
                return reply
            self.joined.run(0.1)
            reply = client.received()
        raise AssertionError("no reply")

    @contextmanager
    def frozen(self, node: MemoryNode) -> Iterator[None]:
        """The node keeps its connections, and answers neither requests nor the bus."""
        self.links.silent.add(node.port)
        node.is_frozen = True
        try:
            yield
        finally:
            node.is_frozen = False
            self.links.thaw()
            self.joined.run(5)

    def expected(self, *argv: bytes, resp: int = 2) -> bytes:
        """The reply of the single server."""
        self.single.call(b"HELLO", b"%d" % resp)
        return self.single.call(*argv)

    def both(self, *argv: bytes, resp: int = 2) -> None:
        """Check that the cluster and the single server give the same reply."""
        assert self.ask(*argv, resp=resp) == self.expected(*argv, resp=resp)
