"""The standing problems of a node that follow from its view: peers that do not answer, and a failover that is stuck."""

from __future__ import annotations

from typing import Final

from miniredis.cluster.local_node import LocalNode
from miniredis.cluster.protocol.elections import Obstacle
from miniredis.cluster.protocol.node import NOADDR, ClusterNode
from miniredis.dispatch.problems import ProblemKind
from miniredis.server.outgoing import CLOSED, remedy_for

LINK_FAILING: Final = ProblemKind(
    "cluster_link_failing",
    "Start that node, or open the way to its bus port.  If it is gone for good, remove it with CLUSTER FORGET.",
)
#: As in Redis, a handshake is not repeated after the node timeout.
MEET_FAILED: Final = ProblemKind(
    "cluster_meet_failed", "Check the address and its bus port, then repeat CLUSTER MEET.", expiry_ms=600_000
)
NO_TAKEOVER: Final = ProblemKind(
    "cluster_failover_stuck",
    "Start the missing nodes, or send CLUSTER FAILOVER FORCE to this replica.",
)
VOTE_MISSING: Final = ProblemKind("cluster_vote_missing", "INFO problems on that node has the cause.")
OBSTACLES: Final = {
    Obstacle.DATA_AGE: "The data of this replica is older than cluster-replica-validity-factor allows.",
    Obstacle.WAITING_MEMBERS: "Too many members of its min-sync-replicas group are missing.",
}
NO_VOTES: Final = "Too few primaries vote for this replica."
CHECK_MS: Final = 1000
#: A handshake is reported after this time, if it has not been given up sooner.
HANDSHAKE_PATIENCE_MS: Final = 5000
#: A replica has so many node timeouts to replace its primary, and at least that long.
TAKEOVER_TIMEOUTS: Final = 4
MIN_TAKEOVER_MS: Final = 10_000


class ClusterHealth:
    def __init__(self, node: LocalNode) -> None:
        self.view = node.view
        self.world = node.world
        self.election = node.participant.election
        self.problems = node.engine.problems
        self._next_ms = 0
        node.participant.membership.on_failed_handshake = self._meet_failed

    def tick(self) -> None:
        now_ms = self.world.now_ms()
        if now_ms >= self._next_ms:
            self._next_ms = now_ms + CHECK_MS
            self._check_peers(now_ms)
            self._check_takeover(now_ms)
            unsaved = [
                _address(node) for node in self.view.primaries() if node.is_unsaved and node is not self.view.myself
            ]
            for address in unsaved:
                self.problems.enter(VOTE_MISSING, address, "This primary cannot save its votes, so a failover may fail")
            self.problems.retain(VOTE_MISSING, unsaved)

    def _check_peers(self, now_ms: int) -> None:
        failing = set()
        for node in self.view.peers():
            if node.is_in_handshake:
                if now_ms - node.created_ms > HANDSHAKE_PATIENCE_MS:
                    self._meet_failed(node)
            elif node.flags & NOADDR:
                failing.add(subject := node.id.decode())
                cause = "Its address is unknown, or a node with another ID answers there"
                self.problems.enter(LINK_FAILING, subject, cause)
            elif node.ping_sent_ms and now_ms - node.ping_sent_ms > self.world.settings.node_timeout_ms:
                failing.add(subject := f"{node.id.decode()} at {_address(node)}")
                self.problems.enter(LINK_FAILING, subject, *_explain(node))
            elif node.pong_ms:
                self.problems.remove(MEET_FAILED, _address(node))
        self.problems.retain(LINK_FAILING, failing)

    def _meet_failed(self, node: ClusterNode) -> None:
        cause, remedy = _explain(node)
        self.problems.enter(MEET_FAILED, _address(node), cause, remedy and f"{remedy}  Then repeat CLUSTER MEET.")

    def _check_takeover(self, now_ms: int) -> None:
        primary, settings = self.view.myself.primary, self.world.settings
        patience_ms = max(settings.node_timeout_ms * TAKEOVER_TIMEOUTS, MIN_TAKEOVER_MS)
        is_due = primary is not None and primary.has_failed and primary.slots and now_ms - primary.fail_ms > patience_ms
        if is_due and not settings.no_failover:
            cause = "The primary of this node has failed, and no replica has taken over."
            detail = self.world.promotion_refusal() or OBSTACLES.get(self.election.obstacle, NO_VOTES)
            self.problems.enter(NO_TAKEOVER, "", f"{cause} {detail}")
        else:
            self.problems.remove(NO_TAKEOVER)


def _address(node: ClusterNode) -> str:
    return f"{node.ip.decode()}:{node.bus_port}"


def _explain(node: ClusterNode) -> tuple[str, str]:
    """The cause of a node's silence, and the remedy if the cause has one."""
    cause = node.link_failure or "It does not answer on the bus"
    if cause == CLOSED or "cluster-secret" in cause:
        return cause, "Give both nodes the same cluster-secret and tls-cluster; the other node's log may say more."
    return cause, remedy_for(cause)
