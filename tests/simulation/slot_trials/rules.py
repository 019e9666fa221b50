"""What must hold between the moves, tasks and record of a node after each turn; see annex/rules.py."""

from miniredis.cluster.cluster import Cluster
from miniredis.cluster.migration.moving import TargetLinks
from miniredis.dispatch.gates import GATE_HELD_KEYS, GATE_IMPORT
from miniredis.dispatch.postponing.pause import FOR_SLOT_MIGRATION


def mistakes_of_moves(machine):
    engine, cluster = machine.engine, machine.engine.parts.get(Cluster)
    yield 0, _of_node(engine, cluster, cluster.world.stored_record())
    for move in cluster.migrations.log[:2]:
        is_final = move.state.name in ("SUCCESS", "FAILED", "CANCELLED")
        yield 0, {"has half ended a move": not move.is_over == is_final == (move.ended_ms > 0)}
        yield 0, _of_export(move, move.stream, move.sender) if move.operation == b"EXPORT" else _of_import(move)
    for task in cluster.imports.tasks[:1]:
        yield 0, _of_task(task, task.state.name, "slot_import_failing" in engine.problems._entered)


def _of_node(engine, cluster, record) -> dict:
    exports, imports, world = cluster.migrations.exports(), cluster.migrations.imports(), cluster.world
    handing = [each for each in exports if each.offer and each.is_running()] + [
        each for each in imports if each._is_taken
    ]
    is_pausing, kept = (
        any(each.state.name == "FAILOVER_PAUSED" for each in exports),
        engine.parts.get(TargetLinks)._kept,
    )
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
    is_open = target and target.transport.connected and not export.is_cancelling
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
