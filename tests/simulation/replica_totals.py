"""Compares the parts of one server's replication with each other, between two turns (totals.py)."""

from miniredis.dispatch.gates import GATE_REPLICA, GATE_STREAM_WAITS, GATE_SYNC
from miniredis.replication.backlog import Backlog


def totals_of_replication(machine):
    """Each is a name, what the server has, and what follows from its other parts."""
    engine, replication = machine.engine, machine.service.replication.replication
    yield from _of_replicas(engine, replication.primary, replication.history.backlog)
    yield from _of_link(engine, replication.primary_link)
    group, barrier = replication.group, engine.replying.reply_barrier
    yield "its barrier", (barrier, bool(engine.admission.gates & GATE_SYNC)), (group and group.barrier, bool(group))
    if group is not None:
        yield "confirmed replies that wait", sum(each.ticket <= barrier.committed for each in barrier.held), 0
        yield "a term as a replica or candidate", bool(group.commits and (group.takeover or engine.role.is_replica)), 0
        members = group.ledger.roster.members if group.ledger.roster else set()
        yield "forgotten members that have left", sorted(group.ledger.forgotten - members), []
        yield "a fetch without a takeover", bool(group.member_link.fetches_for and not group.takeover), 0


def _of_replicas(engine, primary, backlog):
    replicas, syncs = primary.replicas, primary.full_syncs
    served = syncs.waiting + [replica for job in syncs.jobs for replica in job.replicas]
    yield "replicas that have left", sum(each.session.closed for each in [*replicas, *primary.introduced.values()]), 0
    yield "replicas in a full sync", len(served), sum(each.state.value != "online" for each in replicas)
    yield "snapshots for nobody", sum(not job.replicas for job in syncs.jobs), 0
    sinks = [each for each in engine.delivery.log_sinks if isinstance(each, Backlog)]
    yield "backlogs that get its writes", sinks, [backlog] * (backlog is not None and not engine.role.is_replica)
    if backlog is not None:
        backlog._check()
        readers = sum(not each.wants_snapshot_only and each not in syncs.waiting for each in replicas)
        yield "the readers of its backlog", len(backlog.readers), readers


def _of_link(engine, link):
    gates, stream = engine.admission.gates, link.stream
    is_read_only = engine.role.is_replica and engine.config.flag("replica-read-only")
    yield "its role", (engine.role.is_replica, bool(gates & GATE_REPLICA)), (bool(link.host), is_read_only)
    yield "streams", (stream is not None, bool(gates & GATE_STREAM_WAITS and not stream)), (link.is_up(), False)
    yield "sessions of a primary", sum(each.is_primary for each in engine.clients.sessions.values()), link.is_up()
    if stream is not None:
        yield "its offset", link.history.offset(), stream.applied
