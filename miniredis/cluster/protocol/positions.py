"""Spreads the `Position` of nodes, from which a replica learns whether it lacks writes (elections.py).

- The nodes of a shard answer each ping of one of its replicas with their position.
- A primary also tells all other nodes: on each new link, and at once when its position changes.  That happens at a new
  replication ID or epoch, and at the first write afterwards; also when a replica goes, and at the first write that this
  one misses.  It tells a replica for which it pauses its writes.
- Any node repeats the last position of a silent primary to the replicas of that primary.  The last word that a replica
  has got from that primary itself may be old.
"""

from dataclasses import replace

from miniredis.cluster.protocol.elections import Election
from miniredis.cluster.protocol.messages import DataSource, Position
from miniredis.cluster.protocol.node import FAIL, PFAIL, ClusterNode, Link
from miniredis.cluster.protocol.sending import Sender


class Positions:
    def __init__(self, sender: Sender, election: Election) -> None:
        self._sender = sender
        self._election = election
        self._view = sender.view
        #: What this primary has last told all nodes.
        self._announced: tuple[DataSource, tuple[bytes, ...]] = (DataSource(), ())
        #: The replicas of this primary that are away, with its offset when they went; -1 once they have missed a write.
        self._absent: dict[bytes, int] = {}

    def announce_change(self) -> None:
        """This does not wait for pings, since this primary may die before them."""
        world = self._view.world
        present = (world.data_source(), world.last_write().histories) if self._view.myself.is_primary else None
        if present is not None and (self._note_absences() or present != self._announced):
            for node in self._view.peers():
                self.tell(node)
        self._announced = present or (DataSource(), ())

    def _note_absences(self) -> bool:
        """Whether a replica has gone or returned, or has missed its first write."""
        world, before = self._view.world, self._absent
        gone = [each.id for each in self._view.myself.replicas if not each.is_reachable()]
        left_at = {each: before.get(each, world.offset()) for each in gone}
        self._absent = {each: -1 if offset < world.last_write().start else offset for each, offset in left_at.items()}
        return self._absent != before

    def tell(self, node: ClusterNode) -> None:
        if node.reads_positions:
            self._sender.send_to(node, self._own())

    def answer_ping(self, link: Link, node: ClusterNode) -> None:
        is_new_link = not link.has_position and self._announced[0].history
        if node.reads_positions and (is_new_link or node.primary is self._view.myself.head()):
            link.has_position = True
            self._sender.send(link, self._own())
        self.repeat_to(node)

    def repeat_to(self, node: ClusterNode) -> None:
        """Tell a replica the last position of its primary, if that primary is silent."""
        primary = node.primary
        if node.reads_positions and primary is not None and primary.flags & (PFAIL | FAIL) and primary.position:
            self._sender.send_to(node, replace(primary.position, header=self._sender.header()))

    def _own(self) -> Position:
        world, header = self._view.world, self._sender.header()
        return Position(header, header.node_id, world.data_source(), self._election.may_stand(), world.last_write())
