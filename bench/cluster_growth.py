"""Measures simulated clusters for docs/benchmark.rst: frames, bytes, memory and time to agree.

PYTHONPATH=.:tests python bench/cluster_growth.py 10 30 100

The process of a primary ends in each cluster.  Traffic is counted until the others notice it, one node timeout later;
then the cluster runs until all nodes know the new owner of the slots.  Every node runs the real code, and every frame
is encoded and decoded, so the work grows with the square of the number of nodes: 100 nodes take some seconds, 300 about
a minute, 1,000 many minutes and 3 GB.

PYTHONPATH=.:tests python bench/cluster_growth.py node 100 1000

This measures one node of a cluster with so many nodes: its memory, the size of its frames, and the time for each frame
and each tick.

With `binary` as the first argument the nodes use the bus protocol of Redis and Valkey instead of lines.
"""

from __future__ import annotations

import sys
import time
import tracemalloc
from collections.abc import Callable
from dataclasses import dataclass

from miniredis.cluster.bus import binary_codec
from miniredis.cluster.bus.binary_codec import Dialect
from miniredis.cluster.bus.codec import Decoder, encode
from miniredis.cluster.protocol.environment import Link
from miniredis.cluster.protocol.messages import Message, Ping, PingKind

from cluster.connected import ConnectedCluster, without_garbage_collection
from cluster.simulation import Machine, SimulatedCluster

TIMEOUT_MS = 15_000
VALKEY = Dialect(has_extensions=True, is_valkey=True)
NOW_MS = 1_700_000_000_000
STEP_MS = 50


@dataclass(frozen=True)
class Growth:
    """Figures of one cluster, per node; times start with the failure."""

    frames_per_s: float
    bytes_per_frame: float
    memory_bytes: float
    noticed_s: float
    taken_over_s: float
    agreed_s: float


def measure(count: int, is_binary: bool) -> Growth:
    memory = memory_of_a_node(FewOfMany(f"memory {count}", count, 2, TIMEOUT_MS))
    with without_garbage_collection():
        cluster = ConnectedCluster(f"growth {count}", count, TIMEOUT_MS, (0, TIMEOUT_MS // 2))
        network = cluster.network
        network.is_binary = is_binary
        network.codec_every = 1
        crashed_ms = cluster.crash(cluster.machines[0])
        cluster.run(crashed_ms + TIMEOUT_MS - cluster.events.now)
        frames = network.messages
        size = network.bytes / network.coded
        noticed_ms = taken_ms = agreed_ms = 0.0
        while not agreed_ms:
            cluster.run(STEP_MS)
            now_ms = cluster.events.now - crashed_ms
            if not noticed_ms and all_hold_it_failed(cluster):
                noticed_ms = now_ms
            if not taken_ms and cluster.takeovers():
                taken_ms = now_ms
            if taken_ms and all_know_the_new_owner(cluster):
                agreed_ms = now_ms
    return Growth(
        frames / count / (TIMEOUT_MS / 1000), size, memory, (noticed_ms or taken_ms) / 1000, taken_ms / 1000,
        agreed_ms / 1000,
    )  # fmt: skip


def memory_of_a_node(cluster: SimulatedCluster) -> float:
    """The memory in bytes that one node needs when it starts and knows all other nodes."""
    machine = cluster.machines[-1]
    machine.participant = None
    tracemalloc.start()
    before = tracemalloc.get_traced_memory()[0]
    cluster.start(machine)
    taken = tracemalloc.get_traced_memory()[0] - before
    tracemalloc.stop()
    return taken


def all_hold_it_failed(cluster: SimulatedCluster) -> bool:
    failed = cluster.machines[0].name
    return all(
        machine.participant.view.nodes[failed].has_failed
        for machine in cluster.machines
        if machine.participant is not None
    )


def all_know_the_new_owner(cluster: SimulatedCluster) -> bool:
    owners = {
        machine.participant.view.owners[0].id  # type: ignore[union-attr]
        for machine in cluster.machines
        if machine.participant is not None
    }
    return len(owners) == 1 and cluster.machines[0].name not in owners


def report(count: int, growth: Growth) -> str:
    bytes_per_s = growth.frames_per_s * growth.bytes_per_frame
    return (
        f"{count} nodes: {growth.frames_per_s:.1f} frames/s of {growth.bytes_per_frame:.0f} bytes, "
        f"{bytes_per_s / 1000:.1f} kB/s, sent by each; {growth.frames_per_s * count:.0f} frames/s, "
        f"{bytes_per_s * count / 1e6:.2f} MB/s by all; {growth.memory_bytes / 1000:.0f} kB each; "
        f"the failure known to all after {growth.noticed_s:.2f} s, replaced after {growth.taken_over_s:.2f} s, "
        f"all agree after {growth.agreed_s:.2f} s"
    )


# -- one node of a large cluster


class SilentLink(Link):
    """A link that drops all messages."""

    def send(self, message: Message) -> None: ...

    def close(self) -> None: ...


class FewOfMany(SimulatedCluster):
    """A cluster in which only the first two nodes run; they know all others."""

    def start(self, machine: Machine) -> None:
        if machine.number < 2 or machine is self.machines[-1]:
            super().start(machine)


def timed_us(call: Callable[[int], object], times: int) -> float:
    began = time.process_time()
    for number in range(times):
        call(number)
    return (time.process_time() - began) / times * 1e6


def cost_of_a_node(count: int, is_binary: bool, times: int = 200) -> str:
    cluster = FewOfMany(f"node of {count}", count, 2, TIMEOUT_MS)
    memory = memory_of_a_node(cluster)
    sending, receiving = (machine.participant for machine in cluster.machines[:2])
    assert sending is not None
    assert receiving is not None
    peers = sending.view.peers()
    for node in peers:
        node.link = SilentLink(node, sending.world.now_ms())
        node.link.is_up = True
        node.pong_ms = node.heard_ms = sending.world.now_ms()
    sender = receiving.view.find(sending.myself.id)
    assert sender is not None
    frames: list[bytes] = []
    decoder = Decoder()

    def send(number: int) -> None:
        gossip = sending.membership.gossip_for(peers[number % len(peers)])
        message = Ping(sending.header(), PingKind.PING, gossip)
        frames.append(
            binary_codec.encode(message, VALKEY, NOW_MS, by_tls=False) if is_binary else encode(message)[0] + b"\n"
        )

    def receive(number: int) -> None:
        frame = frames[number]
        message = (
            binary_codec.decode(frame, NOW_MS, by_tls=False)[0]
            if is_binary
            else decoder.decode(frame[:-1], is_known=True)
        )
        assert isinstance(message, Ping)
        receiving.membership.take_gossip(message.gossip, sender)

    send_us = timed_us(send, times)
    receive_us = timed_us(receive, times)
    tick_us = timed_us(lambda _: sending.tick(), times)
    size = sum(len(frame) for frame in frames) / times
    return (
        f"one of {count} nodes: {memory / 1000:.0f} kB, frames of {size:.0f} bytes, {send_us:.0f} us to send one, "
        f"{receive_us:.0f} us to take one, {tick_us:.0f} us a tick"
    )


def main(words: list[str]) -> None:
    is_binary = words[0] == "binary"
    if is_binary:
        words = words[1:]
    if words[0] == "node":
        for word in words[1:]:
            print(cost_of_a_node(int(word), is_binary), flush=True)
        return
    for word in words:
        print(report(int(word), measure(int(word), is_binary)), flush=True)


if __name__ == "__main__":
    main(sys.argv[1:])
