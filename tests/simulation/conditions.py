"""The states in which a server may refuse a request, and when one machine was in them."""

from typing import NamedTuple

from miniredis.cluster.ownership.record import Kind
from miniredis.dispatch.gates import GATE_LOADING, GATE_STALE, GATE_STREAM_WAITS, GATE_WRITES_REFUSED
from miniredis.modules.search.ft.catalog import Catalog

GATES = GATE_LOADING | GATE_STALE | GATE_STREAM_WAITS | GATE_WRITES_REFUSED


class Condition(NamedTuple):
    is_running: bool = False
    is_replica: bool = False
    gates: int = 0
    #: Whether its synchronous group refuses all commands on data, and the ID of its history, which names the term.
    is_unconfirmed: bool = False
    history: bytes = b""
    #: In a cluster: the state of each slot, a bit for each slot whose owner is undecided, and the state of the whole.
    slots: bytearray | None = None
    undecided: int = 0
    is_cluster_down: bool = False
    password: bytes = b""
    #: Counts the logs that it has begun; 0 while it has none.
    log_number: int = 0
    #: Each name or alias of an index, with a number that no other index of this machine has had.
    indexes: tuple = ()
    #: Whether its checkpoints fail, or its disk is full.
    has_disk_error: bool = False
    #: Whether it is receiving or loading a snapshot of its primary.
    is_syncing: bool = False
    #: A bit for each slot that its shard has offered to another, which the bus may already show as the owner.
    offered: int = 0
    #: Whether a CLUSTER FAILOVER with it has begun, and has neither ended nor timed out.
    is_handing_over: bool = False
    #: Its ID in the cluster, which a hard reset replaces.
    node_id: str = ""
    #: The keys of another server's MIGRATE that wait for room on the disk.
    waiting_imports: tuple = ()
    #: Whether its link to its present primary has been up.
    has_synced: bool = False


def _waiting_imports(checkpoints) -> tuple:
    requests = checkpoints.gate._for_room.requests.values() if checkpoints else ()
    return tuple(each.argv[1] for each in requests if each.argv[0].upper() == b"RESTORE-ASKING")


class Conditions:
    def __init__(self, machine) -> None:
        self._machine = machine
        #: Each with the time at which it was first seen.
        self._seen = [(0.0, Condition())]
        self._log, self._logs = None, 0
        self._index_numbers: dict = {}

    def look(self) -> None:
        """Call this after each turn, before each command, and when the process has ended."""
        machine, engine = self._machine, self._machine.engine
        if not machine.is_up or engine is None or machine.is_sentinel:
            now = Condition(machine.is_up)
        else:
            barrier, cluster = engine.replying.reply_barrier, machine.service.cluster
            world = cluster and cluster.world
            now = (
                *(True, engine.role.is_replica, engine.admission.gates & GATES),
                *(bool(barrier and barrier.refusal), machine.service.replication.replication.history.id),
                *((world.routing.states, world.held.slots, not world.routing.is_up) if world else (None, 0, False)),
                engine.config.text("requirepass"),
                self._number_of(engine.replying.log_buffer),
                self._indexes_of(engine.parts.find(Catalog)),
                bool(engine.memory_limit.refusals and engine.memory_limit.refusals.disk_error()),
                machine.service.replication.replication.primary_link.is_loading(),
                world.record.slots(Kind.OFFER) if world else 0,
                bool(cluster and cluster.cluster and cluster.cluster.participant.manual.is_on()),
                world.view.myself.id if world else "",
                _waiting_imports(machine.service.persistence.persistence.checkpoints),
                machine.service.replication.replication.primary_link.has_synced,
            )
        if now != self._seen[-1][1]:
            self._seen.append((machine.world.now, Condition(*now)))

    def _number_of(self, log) -> int:
        if log is not self._log:
            self._log, self._logs = log, self._logs + 1
        return 0 if log is None else self._logs

    def _indexes_of(self, catalog) -> tuple:
        numbers, entries = self._index_numbers, catalog.entries.items() if catalog else ()
        return tuple(
            (each, numbers.setdefault(entry, len(numbers)))
            for name, entry in entries
            for each in [name, *entry.aliases]
        )

    def longest_import_wait_s(self, since_s: float) -> float:
        """The longest wait of one key for room since then.  It waits twice if its old value is read in between."""
        began: dict[bytes, float] = {}
        periods = [period for period in self._periods() if period[1] >= since_s]
        waits = [end_s - began.setdefault(key, at_s) for then, at_s, end_s in periods for key in then.waiting_imports]
        return max(waits, default=0.0)

    def stream_wait_s(self, since_s: float) -> float:
        """For how long since then the stream of its primary has waited for this replica's disk."""
        periods = [(at_s, end_s) for then, at_s, end_s in self._periods() if then.gates & GATE_STREAM_WAITS]
        return sum(max(end_s - max(at_s, since_s), 0.0) for at_s, end_s in periods)

    def _periods(self) -> list[tuple[Condition, float, float]]:
        ends = [seen_s for seen_s, _ in self._seen[1:]] + [self._machine.world.now]
        return [(then, at_s, end_s) for (at_s, then), end_s in zip(self._seen, ends, strict=True)]

    def since(self, time_s: float) -> list[Condition]:
        found = []
        for seen_s, condition in reversed(self._seen):
            found.append(condition)
            if seen_s < time_s:
                break
        return found
