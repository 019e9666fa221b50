"""Creates a cluster from running nodes, as `redis-cli --cluster create` does."""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, Final

from miniredis.cluster.migration.moving import NotConnected, NotSent, Target, TargetLinks
from miniredis.keyspace.slots import SLOTS
from miniredis.resp.errors import ReplyError

ANSWER_S: Final = 10.0
RETRY_EVERY_S: Final = 0.2
MAX_ATTEMPTS: Final = 300
#: From this number of nodes on, half of them are replicas.
WITH_REPLICAS: Final = 6

type Wait = Callable[[float], Any]


class FormingFailed(Exception):
    """A node replied with an error, or the nodes did not agree in time."""


@dataclass
class Access:
    """What the nodes' configuration changes about talking to them."""

    #: The arguments of AUTH; empty without a password.
    login: list[bytes] = field(default_factory=list)
    #: The new names of commands, by their usual names in upper case.
    renamed: dict[bytes, bytes] = field(default_factory=dict)
    #: The `cluster-port` of the first node; 0 for the usual one.
    bus_port: int = 0


def count_primaries(nodes: int) -> int:
    return nodes if nodes < WITH_REPLICAS else nodes // 2


class Forming:
    """Creates a cluster from the nodes on these `ports` of this machine; `wait(seconds)` returns a Deferred."""

    def __init__(self, links: TargetLinks, ports: list[int], wait: Wait, access: Access | None = None) -> None:
        self.links = links
        self.ports = ports
        self.wait = wait
        self.access = access or Access()
        self._targets: list[Target] = []

    async def ask(self, number: int, *words: bytes) -> Any:
        """Send a command to a node and return its reply.  Raises `FormingFailed`."""
        argv = [self.access.renamed.get(words[0], words[0]), *words[1:]]
        try:
            replies = await self._targets[number].ask([argv], ANSWER_S)
        except NotSent:
            raise FormingFailed(f"port {self.ports[number]}: connection lost, or no reply in time") from None
        if isinstance(replies[0], ReplyError):
            raise FormingFailed(f"port {self.ports[number]}: {replies[0].message.decode(errors='replace')}")
        return replies[0]

    async def reach(self) -> None:
        """Connect to all nodes and wait for a reply from each.

        Raises `FormingFailed` if a node does not listen or reply yet.
        """
        try:
            for number, port in enumerate(self.ports):
                target = await self.links.connect(b"127.0.0.1", port, ANSWER_S)
                self._targets.append(target)
                if self.access.login:
                    with suppress(FormingFailed):  # the next command fails if the node does need a password
                        await self.ask(number, b"AUTH", *self.access.login)
                await self.ask(number, b"CLUSTER", b"NODES")
        except NotConnected:
            self.close()
            raise FormingFailed(f"port {self.ports[len(self._targets)]}: no server listens there") from None
        except FormingFailed:
            self.close()
            raise

    async def run(self, was_interrupted: bool = False, restored: int = 0) -> None:
        """Create the cluster and wait until all nodes report it as ok; call `reach` first.

        Nodes that already form a cluster are not changed, unless that forming `was_interrupted`.  The first `restored`
        nodes have their slots from a backup, and all others become replicas.
        """
        primaries = restored or count_primaries(len(self.ports))
        try:
            new, count = [], 0
            for number, port in enumerate(self.ports):
                known = await self.ask(number, b"CLUSTER", b"NODES")
                count = max(count, known.count(b"\n"))
                # A node with slots lists them after the word `connected`.
                if known.count(b"\n") == 1 and known.endswith(b"connected\n"):
                    new.append(port)
            if (count == 1 and new == self.ports[restored:]) or was_interrupted:
                await self._meet(new, primaries)
                await self._follow(primaries)
            elif count < len(self.ports):
                raise FormingFailed(f"dir has a cluster of {count} already. Give that number, or an empty folder")
            elif new:
                advice = "Give the first port of that cluster, put that node's folder back, or give an empty folder"
                raise FormingFailed(f"dir has a cluster already, but none of its nodes on port {new[0]}. {advice}")
            for number in range(len(self.ports)):
                while await self._is_loading(number):
                    await self.wait(RETRY_EVERY_S)
                await self._until(number, b"INFO", b"cluster_state:ok", 1)
        finally:
            self.close()

    def close(self) -> None:
        for target in self._targets:
            target.close()

    async def _meet(self, new: list[int], primaries: int) -> None:
        """Give slots to the nodes on the `new` ports, which have none and know no other, and let all nodes meet."""
        share = SLOTS / primaries
        bus_port = [b"%d" % self.access.bus_port] if self.access.bus_port else []
        for number, port in enumerate(self.ports):
            epoch = b"%d" % (number + 1)
            if port in new and b"my_epoch:%b\r" % epoch not in await self.ask(number, b"CLUSTER", b"INFO"):
                await self.ask(number, b"CLUSTER", b"SET-CONFIG-EPOCH", epoch)
            if port in new and number < primaries:
                first, last = round(number * share), round((number + 1) * share) - 1
                await self.ask(number, b"CLUSTER", b"ADDSLOTSRANGE", b"%d" % first, b"%d" % last)
            if number > 0:
                await self.ask(number, b"CLUSTER", b"MEET", b"127.0.0.1", b"%d" % self.ports[0], *bus_port)
        for number in range(len(self.ports)):
            await self._until(number, b"NODES", b"\n", len(self.ports))

    async def _follow(self, primaries: int) -> None:
        for number in range(primaries, len(self.ports)):
            primary = await self.ask(number % primaries, b"CLUSTER", b"MYID")
            await self._until(number, b"NODES", primary + b" ", 1)
            await self.ask(number, b"CLUSTER", b"REPLICATE", primary)

    async def _is_loading(self, number: int) -> bool:
        """Any other failure is left to the next request."""
        try:
            await self.ask(number, b"PING")
        except FormingFailed as problem:
            return ": LOADING" in str(problem)
        return False

    async def _until(self, number: int, what: bytes, text: bytes, count: int) -> None:
        """Wait until CLUSTER NODES or INFO of a node contains `text` `count` times, and no handshake is left."""
        for _ in range(MAX_ATTEMPTS):
            reply = await self.ask(number, b"CLUSTER", what)
            if reply.count(text) >= count and b"handshake" not in reply:
                return
            await self.wait(RETRY_EVERY_S)
        raise FormingFailed(f"port {self.ports[number]} does not see the cluster")
