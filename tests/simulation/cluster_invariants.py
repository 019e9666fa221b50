"""Invariants of slot migrations on one server.  `machine` is anything with an `engine`, in cluster mode or not.

Each entry of these tables names a mistake, and says whether the server has it now.
"""

from miniredis.cluster.cluster import Cluster
from miniredis.cluster.migration.moving import TargetLinks
from miniredis.cluster.migration.slot_stream import SlotStream
from miniredis.cluster.ownership.record import KEPT
from miniredis.dispatch.gates import GATE_HELD_KEYS, GATE_IMPORT, GATE_SLOT_EXPORT, GATE_SNAPSHOT
from miniredis.dispatch.postponing.pause import FOR_SLOT_MIGRATION
from miniredis.keyspace.slot_view import SlotView


def mistakes_of_moves(machine):
    """The tables that hold after every turn, in the form that `Watch` of replication_invariants.py takes."""
    engine, cluster = machine.engine, machine.engine.parts.find(Cluster)
    if cluster is None:
        return
    yield 0, _of_node(engine, cluster, cluster.world.stored_record())
    for move in cluster.migrations.log[:2]:
        is_final = move.state.name in ("SUCCESS", "FAILED", "CANCELLED")
        yield 0, {"has half ended a move": not move.is_over == is_final == (move.ended_ms > 0)}
        yield 0, _of_export(move, move.stream, move.sender) if move.operation == b"EXPORT" else _of_import(move)
    for task in cluster.imports.tasks[:1]:
        yield 0, _of_task(task, task.state.name, "slot_import_failing" in engine.problems._entered)


def leftover(machine) -> str:
    """What a node still holds of migrations.  In a healthy cluster this is empty some seconds after the last one."""
    engine, cluster = machine.engine, machine.engine.parts.find(Cluster)
    if cluster is None:
        return ""
    world, owners = cluster.world, [getattr(each, "__self__", None) for each in engine.storage.on_unlogged_change]
    snapshots = getattr(engine.admission.rules.get(GATE_SNAPSHOT), "running", ())
    parts = {
        "a move": cluster.migrations.exports() + cluster.migrations.imports(),
        "an import task": [each for each in cluster.imports.tasks if not each.is_over],
        # Hidden keys that may be the only copy stay until the operator decides.
        "a transfer in its record": [each for each in world.record.transfers if each.name != KEPT],
        "copies in its record": world.record.copies,
        "undecided slots": cluster.ownership.in_handover or world.held.slots or world.importing,
        "its writers waiting": FOR_SLOT_MIGRATION in engine.pause._requests
        or engine.admission.gates & (GATE_SLOT_EXPORT | GATE_HELD_KEYS),
        "a stream": [each for each in owners if isinstance(each, SlotStream)]
        + [each for each in engine.delivery.write_listeners if type(each).__module__ == SlotStream.__module__],
        "a snapshot": [each for each in snapshots if isinstance(each.view, SlotView)],
        "the rights of a move": [each for each in engine.clients.sessions.values() if each.takes_slots],
    }
    return next((f"{machine} keeps {name}" for name, part in parts.items() if part), "")


def _of_node(engine, cluster, record) -> dict:
    exports, imports, world = cluster.migrations.exports(), cluster.migrations.imports(), cluster.world
    handing = [each for each in exports if each.offer and each.is_running()]
    handing += [each for each in imports if each._is_taken]
    is_pausing = any(each.state.name == "FAILOVER_PAUSED" for each in exports)
    kept = getattr(engine.parts.find(TargetLinks), "_kept", {})  # links in memory have no pool
    return {
        "is wrong about its handovers": cluster.ownership.in_handover != sum(each.mask for each in handing),
        "is wrong about its imports": world.importing != {slot for each in imports for slot in each.slots},
        "shows keys that it imports": any(each.mask & ~world.foreign for each in imports),
        "pauses writes for no move": FOR_SLOT_MIGRATION in engine.pause._requests and not is_pausing,
        "owns what it has given away": record.owned & (record.given | record.copies) or record.moved & ~record.owned,
        "has slots without an epoch": sum(slots for _, slots in record.epochs) != record.owned or record.epochs[16:],
        "keeps a caller that has left": cluster.migrations.callers.keys() - engine.clients.sessions.keys(),
        "keeps a connection that has ended": any(not each or each[-1].has_ended for each in kept.values()),
        "keeps a MIGRATE": engine.role.replication.on_role_changed and not engine.admission.gates & GATE_HELD_KEYS,
    }


def _of_export(export, stream, sender) -> dict:
    has_ended, target, sessions = not export.is_running(), export.target, getattr(sender, "_sessions", ())
    is_streaming = stream.begun or stream._writes or stream.receiver.volatile_keys or not stream.has_at_most(0)
    is_open = hasattr(target, "transport") and target.transport.connected and not export.is_cancelling
    return {
        "keeps the stream of an export": (has_ended or export.offer) and is_streaming,
        "keeps the timer of an export": has_ended and sender and sender._next,
        "keeps the connection of an export": has_ended and (is_open or (sessions and not _is_closing(sessions[0]))),
        "is wrong about the sessions of an export": any(each.gives_slots == has_ended for each in sessions),
        "holds writers without need": stream in stream._throttle._queues and (has_ended or not stream.is_behind()),
        "offers slots without a pause": export.offer and export.paused_ms < 0,
        "has too many requests under way": getattr(sender, "_unanswered", 0) not in range(9),
    }


def _is_closing(session) -> bool:
    return session.closing or session.closed


def _of_import(job) -> dict:
    session = job.session
    rights = {session.takes_slots, session.is_replaying, bool(session.gates & GATE_IMPORT)}
    return {
        "is wrong about the rights of an import": rights != {not job.is_over},
        "reads on after a failed import": job.state.name == "FAILED" and not _is_closing(session),
        "imports for a task that has ended": job.task and job.task.is_over and not (job.is_over or job._is_taken),
    }


def _of_task(task, state: str, has_problem: bool) -> dict:
    is_waiting = state == "FAILED" or (state == "WAIT_RDBCHANNEL" and not task._fetch)
    return {
        "is wrong about the timer of a task": bool(task._timer and task._timer.active()) != is_waiting,
        "keeps the connections of a task": state in ("FAILED", "CANCELED")
        and (task._fetch or (task.is_over and task._link)),
        "misreports a task": task.is_over if has_problem else state == "FAILED",
        "has half ended a task": task.is_over != (state in ("COMPLETED", "CANCELED")),
    }
