"""The statistics of CLUSTER SLOT-STATS.  Keys are always counted; CPU time and traffic only if that is enabled.

With cluster-slot-stats-enabled every command is measured after it ran, like slow commands for the slow log.
"""

from collections.abc import Callable
from typing import Final

from miniredis.cluster.host import EngineEnvironment
from miniredis.commands.declaration import Command
from miniredis.dispatch.calls import positions
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.stats.hot_keys import reply_size
from miniredis.keyspace.slots import SLOTS, key_slot
from miniredis.resp.encoder import command_size

KEY_COUNT: Final = b"key-count"


class SlotUsage:
    """The counters of one node."""

    def __init__(self, world: EngineEnvironment) -> None:
        self.world = world
        self.nanoseconds = [0] * SLOTS
        self.bytes_in = [0] * SLOTS
        self.bytes_out = [0] * SLOTS
        self.counts_traffic = False

    def take_config(self) -> None:
        """Start or stop counting according to the directive."""
        engine = self.world.engine
        wanted = len(engine.config.words("cluster-slot-stats-enabled")) > 0
        if wanted and not self.counts_traffic:
            engine.timer.listen(self.note)
        elif self.counts_traffic and not wanted:
            engine.timer.stop_listening(self.note)
        self.counts_traffic = wanted

    def note(self, session: Session, command: Command, argv: list[bytes], spent_ns: int, reply: object) -> None:
        if session is not self.world.engine.clients.running:
            return  # a command within a script: its time is counted for the script
        found = positions(command, argv)
        if not found:
            return
        slot = key_slot(argv[found[0]])
        self.nanoseconds[slot] += spent_ns
        self.bytes_in[slot] += command_size(argv)
        self.bytes_out[slot] += reply_size(reply, session.context.resp)

    def metrics(self) -> list[bytes]:
        more = [b"cpu-usec", b"network-bytes-in", b"network-bytes-out"] if self.counts_traffic else []
        return [KEY_COUNT, *more]

    def value(self, metric: bytes, slot: int) -> int:
        if metric == KEY_COUNT:
            return self.world.keys_in(slot)
        if metric == b"cpu-usec":
            return self.nanoseconds[slot] // 1000
        return (self.bytes_in if metric == b"network-bytes-in" else self.bytes_out)[slot]

    def reader(self, metric: bytes) -> Callable[[int], int]:
        return lambda slot: self.value(metric, slot)
