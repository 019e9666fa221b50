"""One real node in an annex, between two stand-ins.  They are silent on the bus, so an ordeal gives it that news."""

from functools import partial
from pathlib import Path

from miniredis.cluster.migration.moving import TargetLinks
from miniredis.testing.memory import MemoryServer
from simulation import books
from simulation.annex.stand_ins import Responder
from simulation.contents import places_of, states_of
from simulation.machine import PORT
from simulation.replication_invariants import Watch
from simulation.slot_trials.rules import mistakes_of_moves
from simulation.slot_trials.trial import cluster_of, leftover
from simulation.wire import encode
from simulation.world import EPOCH_S

#: The IDs of the three nodes, and of their shards.
OURS, THEIRS, THIRD = b"5" * 40, b"7" * 40, b"3" * 40
NODE = {"cluster_node_timeout": 900_000, "cluster_require_full_coverage": "no", "cluster_databases": 2}
NODE |= {"cluster_enabled": "yes", "rdbcompression": "no", "appendonly": "no"}
FINE, UNKNOWN = b"+OK\r\n", b"-ERR Unrecognized REPLCONF option\r\n"


class Store(Responder):
    """Runs the commands that its script does not answer.  `before` gets each connection and command, and may answer."""

    def __init__(self, annex, host: str) -> None:
        super().__init__(annex, host)
        self.server = MemoryServer(start_ms=0, program_us=lambda: int((EPOCH_S + annex.world.now) * 1e6))
        self.client, self.is_quiet, self.before = self.server.connect(), False, lambda peer, text: None

    def reply(self, peer, argv: list[bytes]) -> bytes | None:
        for reply in (self.before(peer, self.heard[-1]), super().reply(peer, argv)):
            if reply is not None:
                return reply
        peer.client = getattr(peer, "client", None) or self.server.connect()
        peer.client.send(encode(argv))
        return peer.client.received() * (not self.is_quiet)

    def clear(self) -> None:
        self.client.call(b"FLUSHALL")
        self.heard.clear()

    def data(self) -> dict:
        return states_of(self.server.engine, places_of(self.server.engine)[1:])


async def start_node(annex, kind=Responder, **settings) -> tuple:
    """The node, which has all slots but two, and the stand-ins."""
    for earlier in annex.machines:
        await earlier.stop()
    machines = node, *_ = annex.add(**settings), kind(annex, "10.2.0.1"), Responder(annex, "10.2.0.2")
    ends = ["myself,master - 0 0 2 connected 2-16383", "master - 0 0 3 connected 0", "master - 0 0 1 connected 1"]
    lines = [
        f"{name.decode()} {each.host}:{PORT}@1,,shard-id={name.decode()} {end}\n"
        for name, each, end in zip((OURS, THEIRS, THIRD), machines, ends, strict=True)
    ]
    Path(node.disk.folder, "nodes.conf").write_text("".join(lines) + "vars currentEpoch 3 lastVoteEpoch 0\n")
    node.disk.delay_s, node.step_s, annex.network.delay_s = 0.0002, 2e-5, 0.0005
    is_node = node.settings["cluster-enabled"] == "yes"
    node.on_turn = [Watch(node, mistakes_of_moves)] * is_node
    await node.boot()
    if is_node and kind is Store:  # as if it answered each ping
        node.on_turn.append(partial(setattr, cluster_of(node).view.find(THEIRS), "ping_sent_ms", 0))
    await annex.demand(
        lambda: "the cluster is down" * (is_node and kind is Store and not cluster_of(node).view.is_up), 3
    )
    return machines


async def comes_to_rest(node) -> None:
    def obstacle() -> str:
        links = sum(each.owner is node.process and each.address.port != PORT for each in node.network.transports)
        if not links == node.engine.parts.get(TargetLinks).kept_count() <= 1:
            return f"{node} keeps {links} connections"
        return books.leftover(node) or (leftover(node) if node.engine.role.mode == b"cluster" else "")

    await node.site.demand(obstacle, 1)
