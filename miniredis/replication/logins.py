"""Finds out whether a new connection to each peer would work, since an open one survives a changed password.

A *trial* connects, logs in as replication does, and sends `REPLCONF capa trial`.  Other servers ignore that capability.
A miniredis replies with *facts* about itself, such as `OK psync=1 databases=16`.

In a healthy installation no trial gets an error reply, since the peer would count it and put it into its ACL LOG.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from enum import Enum
from typing import Final

from miniredis.dispatch.acl.acl import DEFAULT
from miniredis.dispatch.acl.acl_users import ALLOWED
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.problems import Finding, ProblemKind
from miniredis.formats.aof import encode_command
from miniredis.replication.interfaces import ConnectionUser, Network, OutgoingConnection
from miniredis.replication.problems import remedy_for_link

CAPABILITY: Final = b"trial"
REQUEST: Final = [b"REPLCONF", b"capa", CAPABILITY]
#: The pause before the first trial of a peer, and after a trial that has succeeded.
CALM_MS: Final = 10_000
#: The pause after a trial that has failed.
RETRY_MS: Final = 2000
#: The pause after a trial that a peer had no room for.  That tells nothing about the login, and the peer cannot tell
#: the trial from a client, so it counts and reports the refusal.
NO_ROOM_MS: Final = 600_000
ANSWER_MS: Final = 3000
#: The most trial logins that one check begins, so that the nodes of a large cluster do not flood each other.
MAX_AT_ONCE: Final = 2
LONGEST_REPLIES: Final = 16_384

LOGIN_FAILING: Final = ProblemKind(
    "peer_login_failing",
    "Open the way to that port.  If the address is wrong, correct replica-announce-ip and replica-announce-port on "
    "that server, or in a cluster its cluster-announce-ip and cluster-announce-port.",
    grace_ms=5000,
)
REQUESTS_FAILING: Final = ProblemKind(
    "node_requests_failing",
    "Open the way to that node's port for clients.  If the address is wrong, correct its cluster-announce-ip and "
    "cluster-announce-port.",
    grace_ms=5000,
)


class Purpose(Enum):
    """Why this server may have to connect to a peer; the value says what fails if it cannot."""

    PRIMARY = "The link to the primary is up, but a new one would fail"
    SUCCESSOR = "After a failover this server could not follow that replica"
    NODE = "Slot migrations and queries cannot reach that node"


@dataclass(frozen=True)
class Peer:
    purpose: Purpose
    host: str
    port: int
    #: The ID of the cluster node that must answer there; empty if any may.
    identity: str = ""


class Trial(ConnectionUser):
    """The repeated trial of one peer, and its last result."""

    def __init__(self, peer: Peer, due_ms: int, on_end: Callable[[Trial], None]) -> None:
        self.peer = peer
        #: When the next trial begins, or the running one times out.
        self.due_ms = due_ms
        self.failure = ""
        self.facts: dict[str, str] = {}
        self.link: OutgoingConnection | None = None
        self._on_end = on_end
        self._commands: list[list[bytes]] = []
        self._received = b""

    def begin(self, network: Network, commands: list[list[bytes]]) -> None:
        self._commands, self._received = commands, b""
        self.link = network.connect(self.peer.host, self.peer.port, self, ANSWER_MS / 1000)

    def link_made(self) -> None:
        assert self.link is not None
        self.link.send(b"".join(map(encode_command, self._commands)))

    def link_received(self, data: bytes) -> None:
        self._received += data
        *replies, _ = self._received.decode("utf-8", "replace").split("\r\n")
        if not self._received.startswith((b"+", b"-")) or len(self._received) > LONGEST_REPLIES:
            self.end("Its replies are not those of a Redis server")
        elif len(replies) >= len(self._commands):
            words = replies[-1].split() if replies[-1].startswith("+OK") else []
            self.facts = {name: value for name, _, value in (word.partition("=") for word in words)}
            self.end(self._failure_in(replies))

    def link_lost(self, reason: str) -> None:
        self.link = None
        last_words = self._received.decode("utf-8", "replace").partition("\r\n")[0]
        self.end(f"It answers {last_words[1:]}" if last_words.startswith("-") else reason)

    def _failure_in(self, replies: list[str]) -> str:
        peer, facts = self.peer, self.facts
        if peer.identity and facts.get("node", peer.identity) != peer.identity:
            return "Another server answers there"
        refusal = next((f"It answers {each[1:]}" for each in replies if each.startswith("-")), "")
        if peer.purpose in (Purpose.PRIMARY, Purpose.SUCCESSOR):
            return refusal or ("Its user has NOPERM for PSYNC" if facts.get("psync") == "0" else "")
        return "" if replies[-1].startswith("+") else refusal

    def end(self, failure: str) -> None:
        self.close()
        self.failure = failure
        self._on_end(self)

    def close(self) -> None:
        link, self.link = self.link, None
        if link is not None:
            link.close()


class Logins:
    """The trials of one server.  `node_network` is for other shards, which have TLS by tls-cluster."""

    def __init__(
        self, engine: Engine, network: Network, node_network: Network, on_primary_reached: Callable[[], None]
    ) -> None:
        self._engine = engine
        self._network = network
        self._node_network = node_network
        self._on_primary_reached = on_primary_reached
        self._trials: dict[Peer, Trial] = {}
        self._is_hurried = False

    def try_peers(self, peers: Iterable[Peer]) -> None:
        """Begin the trials that are due, and end those that are overdue or no longer wanted."""
        now_ms, before = self._engine.problems.now_ms(), self._trials
        self._trials = {peer: before.get(peer) or Trial(peer, now_ms + CALM_MS, self._ended) for peer in peers}
        for peer, trial in before.items():
            if peer not in self._trials:
                trial.close()
        for trial in self._trials.values() if self._is_hurried else ():
            trial.due_ms = now_ms
        self._is_hurried = False
        due = [each for each in self._trials.values() if each.due_ms <= now_ms]
        for trial in sorted(due, key=lambda each: each.due_ms)[:MAX_AT_ONCE]:
            if trial.link is not None:
                trial.end("It does not answer")
            else:
                trial.due_ms = now_ms + ANSWER_MS
                network = self._node_network if trial.peer.purpose is Purpose.NODE else self._network
                trial.begin(network, self._commands_for(trial.peer))

    def _commands_for(self, peer: Peer) -> list[list[bytes]]:
        user, password = self._engine.config.text("masteruser"), self._engine.config.text("masterauth")
        if password:
            return [[b"AUTH", user, password] if user else [b"AUTH", password], REQUEST]
        # Only queries and migrations log in at other shards, and they report a missing password themselves.  So if the
        # nodes are closed to strangers, as this one is, only the port is tried: QUIT needs no login.
        return [[b"QUIT"]] if peer.purpose is Purpose.NODE and not self._answers_strangers() else [REQUEST]

    def _answers_strangers(self) -> bool:
        engine = self._engine
        command, databases = engine.commands.declared(b"replconf"), len(engine.keyspace.databases)
        is_allowed = engine.acl.users[DEFAULT].check(command, REQUEST, 0, databases) == ALLOWED
        return is_allowed and not engine.acl.needs_authentication()

    def _ended(self, trial: Trial) -> None:
        now_ms = self._engine.problems.now_ms()
        trial.due_ms = now_ms + (RETRY_MS if trial.failure else CALM_MS)
        if "max number of clients" in trial.failure:
            trial.failure, trial.due_ms = "", now_ms + NO_ROOM_MS
        elif trial.peer.purpose is Purpose.PRIMARY and not trial.failure:
            self._on_primary_reached()

    def repeat(self) -> None:
        """Try all peers again at the next check, because our password, certificate or address has changed."""
        self.close()
        self._is_hurried = True

    def close(self) -> None:
        for trial in self._trials.values():
            trial.close()

    def facts_of_primary(self) -> dict[str, str]:
        return next((each.facts for each in self._trials.values() if each.peer.purpose is Purpose.PRIMARY), {})

    def is_primary_answering(self) -> bool:
        return any(peer.purpose is Purpose.PRIMARY and not each.failure for peer, each in self._trials.items())

    def would_each_login_work(self) -> Iterator[Finding]:
        for peer, trial in self._trials.items():
            if trial.failure:
                is_node = peer.purpose is Purpose.NODE
                remedy = remedy_for_link(trial.failure, self._network, "tls-cluster" if is_node else "tls-replication")
                cause = f"{peer.purpose.value}: {trial.failure}"
                yield Finding(REQUESTS_FAILING if is_node else LOGIN_FAILING, f"{peer.host}:{peer.port}", cause, remedy)
