"""CLUSTER MIGRATION IMPORT: the target asks for slots until it has them or is told to stop, and says how far it is."""

from simulation.network import RESET
from simulation.slot_trials.trial import OK, cluster_of, listed, trial_of
from simulation.wire import Error
from simulation.world import EPOCH_S

#: For each state of a task: whether the next message is the target's, and what it has.
STATES = {
    b"connecting": [(True, rb"\nINFO\r"), (True, b"REQUEST")],
    b"wait-rdbchannel": [(False, b"ESTABLISH")],
    b"accumulate-buffer": [(False, rb"\{t\d+\}")],
}


async def begin_import(trial) -> str:
    trial.began_s = trial.world.now
    [name] = await trial.expect(trial.target, (f"CLUSTER MIGRATION IMPORT {trial.bounds()}", ...))
    trial.world.require(listed(trial.target, "MIGRATION STATUS ALL")[0][b"id"] == name, "The newest task is not first")
    return name.decode()


async def task_shows(trial, name: str, state: bytes, error: bytes = b"", seconds: float | None = None) -> dict:
    def task() -> dict:
        [found] = listed(trial.target, f"MIGRATION STATUS ID {name}")
        return found

    def obstacle() -> str:
        is_right = task()[b"state"] == state and task()[b"last_error"].startswith(error)
        return "" if is_right else f"{trial.target} reports {task()}, not {state} {error}"

    await trial.until(obstacle, seconds)
    return task()


def _hold(trial, is_of_target: bool, pattern: bytes):
    return trial.tap.hold(trial.target, trial.source, pattern) if is_of_target else trial.hold(pattern)


def _require_times(trial, *times_ms: int) -> None:
    times = [int(trial.began_s * 1000) - 1, *[each - EPOCH_S * 1000 for each in times_ms], trial.world.now * 1000 + 100]
    trial.world.require(times == sorted(times), f"A move reports its times as {times}")


@trial_of()
async def retry_import(trial, chance) -> None:
    """A task whose connection breaks shows why, and tries again a second later."""
    faults = [
        (chance.choice(STATES[b"connecting"]), b"connecting"),
        (*STATES[b"accumulate-buffer"], b"accumulate-buffer"),
    ]
    name = ""
    for message, state in faults:
        hold = _hold(trial, *message)
        name = name or await begin_import(trial)
        link = await trial.caught(hold)
        await task_shows(trial, name, state)
        link.other.close(RESET)
        link.close(RESET)
        hold.end()
        await task_shows(trial, name, b"failed", b"The connection to the source broke", 0.5)
    task = await task_shows(trial, name, b"completed")
    ids = [trial.id_of(each).encode() for each in (trial.source, trial.target)]
    trial.world.require([task[b"source"], task[b"dest"], task[b"retries"]] == [*ids, 2], f"The target reports {task}")
    _require_times(trial, task[b"create_time"], task[b"start_time"] - 2000, task[b"start_time"], task[b"end_time"])
    await trial.arrives()
    [export, *_] = listed(trial.source, f"MIGRATION STATUS ID {name}")
    _require_times(trial, export[b"start_time"], export[b"end_time"] - export[b"write_pause_ms"], export[b"end_time"])
    await trial.expect(trial.target, ("CLUSTER MIGRATION CANCEL ALL", 0))


@trial_of()
async def cancel_import(trial, chance) -> None:
    """No slot moves after the reply to CANCEL, whatever is on its way.  While a task runs, no other begins."""
    target, spare = trial.target, trial.cargo.spare_slot
    for state, message in [(state, message) for state, messages in STATES.items() for message in messages]:
        hold = _hold(trial, *message)
        name = await begin_import(trial)
        await trial.caught(hold)
        await task_shows(trial, name, state)
        await trial.expect(
            target,
            (f"CLUSTER MIGRATION IMPORT {trial.bounds()}", Error(b"ERR overlapping import")),
            (f"CLUSTER MIGRATION IMPORT {spare} {spare}", Error(b"ERR another ASM task")),
            *[(f"CLUSTER MIGRATION CANCEL ID {name}", count) for count in (1, 0)],
        )
        hold.end()
        await trial.linger()
        await trial.ends_with(trial.source)
        await task_shows(trial, name, b"canceled", b"Cancelled due to user request", 0)


@trial_of()
async def refuse_import(trial, chance) -> None:
    """A task that the source refuses gives way to a new one, and ends if the target may no longer import."""
    source, target, slot, spare = trial.source, trial.target, trial.slots[0], trial.cargo.spare_slot
    own = min(cluster_of(target).view.myself.slots)
    await trial.expect(
        target,
        (f"CLUSTER MIGRATION IMPORT {own} {own}", Error(b"ERR this node is already the owner")),
        (f"CLUSTER MIGRATION IMPORT {slot} {slot} {own} {own}", Error(b"ERR slots belong to different")),
    )
    for replica in trial.site.shard_of(target)[1:2]:
        await trial.expect(
            replica, (f"CLUSTER MIGRATION IMPORT {slot} {slot}", Error(b"ERR slot migration not allowed"))
        )
    await trial.expect(source, (f"CLUSTER SETSLOT {slot} MIGRATING {trial.id_of(target)}", OK))
    first = await begin_import(trial)
    await task_shows(trial, first, b"failed", b"The source refused: ERR I am already migrating")
    [second] = await trial.expect(target, (f"CLUSTER MIGRATION IMPORT {spare} {spare}", ...))
    await task_shows(trial, first, b"canceled", b"Cancelled due to new import", 0)
    await task_shows(trial, second.decode(), b"completed")
    third = await begin_import(trial)
    await task_shows(trial, third, b"failed", b"The source refused")
    await trial.expect(target, (f"CLUSTER SETSLOT {slot} IMPORTING {trial.id_of(source)}", OK))
    await task_shows(trial, third, b"canceled", b"Cancelled due to all slot states must be STABLE")
    for machine in (source, target):
        await trial.expect(machine, (f"CLUSTER SETSLOT {slot} STABLE", OK))
    await trial.ends_with(source)
