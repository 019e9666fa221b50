"""Large simulated clusters: what takes no part in a test about a failure is left out, so that 1,000 nodes take minutes.

The nodes run the real code.  They are connected from the start, wait for most of a node timeout in one step, and write
only the end of nodes.conf.
"""

import gc
from collections.abc import Iterator
from contextlib import contextmanager

from miniredis.cluster.protocol.node import MYSELF, ClusterNode
from miniredis.cluster.protocol.participant import TICK_MS, Participant
from miniredis.cluster.protocol.view import ClusterView

from cluster.simulation import Machine, NodeEnvironment, SimulatedCluster, SimulatedLink

#: In larger clusters only one of ten frames is encoded and decoded.
ALL_CODED = 300


@contextmanager
def without_garbage_collection() -> Iterator[None]:
    """Almost none of the millions of objects become garbage before the end."""
    gc.disable()
    try:
        yield
    finally:
        gc.enable()


class SavesEpochs(Participant):
    """Saves only the end of nodes.conf: 1,000 nodes would write 1,000 lines each after every change."""

    def save_now(self, sync: bool = True) -> bool:
        view = self.view
        assert isinstance(self.world, NodeEnvironment)
        nodes, _, _ = self.world.machine.written.rpartition(b"vars ")
        epochs = b"vars currentEpoch %d lastVoteEpoch %d\n" % (view.current_epoch, view.last_vote_epoch)
        view.is_dirty = view.must_sync = False
        return self.world.save(nodes + epochs, sync)


def copied(loaded: ClusterView, world: NodeEnvironment, name: bytes) -> ClusterView:
    """The view of another node that has loaded the same nodes.conf."""
    view = ClusterView(world, name)
    for known in loaded.nodes.values():
        node = view.myself if known.id == name else ClusterNode(known.id, 0, 0)
        node.flags = node.flags & MYSELF | known.flags & ~MYSELF
        node.ip, node.port, node.bus_port, node.shard_id = known.ip, known.port, known.bus_port, known.shard_id
        node.config_epoch = known.config_epoch
        node.slots, node._ranges = known.slots.copy(), known.ranges
        view.add(node)
    for known in loaded.nodes.values():
        if known.primary is not None:
            node, primary = view.nodes[known.id], view.nodes[known.primary.id]
            node.primary = primary
            primary.replicas.append(node)
    view.owners = [view.nodes[owner.id] if owner is not None else None for owner in loaded.owners]
    view.current_epoch = loaded.current_epoch
    return view


class ConnectedCluster(SimulatedCluster):
    """A cluster that has run for long.  `answered_ago_ms`: the nodes last answered each other between these times."""

    def __init__(self, name: str, count: int, timeout_ms: int, answered_ago_ms: tuple[int, int]) -> None:
        self.answered_ago_ms = answered_ago_ms
        super().__init__(name, count, 2, timeout_ms, codec_every=1 if count <= ALL_CODED else 10)

    def start_all(self) -> None:
        first, *others = self.machines
        self.start(first)
        views = {first.name: first.participant.view}
        for machine in others:
            machine.lives += 1
            machine.world = NodeEnvironment(machine, machine.random, self.settings(machine))
            view = views[machine.name] = copied(first.participant.view, machine.world, machine.name)
            machine.drive(SavesEpochs(machine.world, view), machine.random.random() * TICK_MS)
        now_ms, chance = self.events.now, self.network.chance
        for machine in self.machines:
            view = views[machine.name]
            view.started_ms = 0
            for node in view.peers():
                node.pong_ms = node.heard_ms = int(now_ms - chance.uniform(*self.answered_ago_ms))
                node.link = link = SimulatedLink(machine, machine.named[node.id], node)
                twin = link.join()
                twin.sender = views[node.id].nodes[machine.name]
                twin.sender.inbound = twin

    def crash(self, machine: Machine, waited_ms: int = 0) -> float:
        """Crash a machine and return when.  The others continue as if they had waited so long for its answer."""
        crashed_ms = self.events.now
        machine.crash()
        self.run(TICK_MS)  # the others notice that their links are lost
        for other in self.machines:
            if other.participant is not None:
                node = other.participant.view.nodes[machine.name]
                node.ping_sent_ms -= waited_ms
                node.pong_ms -= waited_ms
                node.heard_ms -= waited_ms
        return crashed_ms - waited_ms

    def forget_answers(self, machine: Machine) -> None:
        """Let a node ping all others soon, as after a pause: from their answers it learns which nodes they suspect.

        Otherwise that takes some rounds of pings in a large cluster, with hundreds of frames for each node.
        """
        assert machine.participant is not None
        last_ms = int(self.events.now) - self.timeout_ms // 2 + 500
        for node in machine.participant.view.peers():
            node.pong_ms = min(node.pong_ms, last_ms)
