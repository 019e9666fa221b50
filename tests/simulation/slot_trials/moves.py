"""Atomic moves.  Before the offer a fault leaves the slots where they are; after it the target's shard decides."""

from miniredis.cluster.migration import slot_stream
from simulation.network import RESET
from simulation.ordeals import LIBRARY
from simulation.process import End
from simulation.slot_trials.cargo import BLESSED, LARGE, SMALL, ask
from simulation.slot_trials.trial import (
    MOST_REQUESTS,
    OK,
    STEPS,
    TIMEOUT_S,
    can_restart,
    cluster_of,
    has_replica,
    listed,
    synchronous,
    target_has_replica,
    trial_of,
)
from simulation.wire import Error
from simulation.world import Cause

BROKE = b"The connection to the target broke"
DEPOSED = b"The primary of this shard has changed"
FLUSHED = b"The database was flushed"
UNDECIDED = Error(b"TRYAGAIN Slots are being handed over")
PAUSE_LIMIT = "cluster-slot-migration-write-pause-timeout"


async def fill_last_database(trial) -> None:
    if trial.cargo.databases > 1:
        await trial.cargo.write(trial.source, ["SET @plain other", "RPUSH @list x", "SET #far BULK"], database=1)


@trial_of(cargo=SMALL)
async def move_cargo(trial, chance) -> None:
    """Keys of all databases move there and back while they change, and each node remembers only its last moves."""
    await fill_last_database(trial)
    await trial.set(trial.source, "cluster-slot-migration-log-max-len", 2)
    for limit in chance.sample([-1, 0, 1], 3):
        await trial.set(trial.source, "slot-migration-max-failover-repl-bytes", limit)
        await trial.move_while_writing()
        await trial.arrives()
        trial.turn_round()
    trial.world.require(len(listed(trial.target, "GETSLOTMIGRATIONS")) == 2, f"{trial.target} lists too many moves")


@trial_of(cargo=f"{SMALL}; {BLESSED}; {LARGE}")
async def move_large_values(trial, chance) -> None:
    """They go in pieces, so that neither server stops for them, and arrive with their expiry and their marks."""
    await fill_last_database(trial)
    await trial.move_while_writing()
    await trial.arrives()
    trial.world.require(b"APPEND" in trial.tap.sent(trial.source, trial.target), "A long string is sent at once")


@trial_of()
async def move_in_steps(trial, chance) -> None:
    """The move ends although each request is slow and followed by writes.  The target gets the libraries too."""
    await fill_last_database(trial)
    library = LIBRARY % (number := chance.randrange(1000))
    hold = await trial.stop_at("copying")
    await trial.set(trial.source, "slot-migration-max-failover-repl-bytes", 0)
    await trial.source.call("FUNCTION", "LOAD", "REPLACE", library)
    for _ in range(MOST_REQUESTS):
        trial.stir()
        await trial.linger()
        hold.pass_on()
        await trial.until(lambda: "" if hold.links or trial.report(trial.source)[b"state"] == b"success" else "no step")
        if not hold.links:
            break
    await trial.shows(trial.source, b"success", seconds=0)
    await trial.arrives()
    trial.world.require(b"\nf%d\r" % number in trial.target.peek("FUNCTION LIST"), "The target lacks a library")


@trial_of()
async def pause_writes(trial, chance) -> None:
    """For its last bytes a move pauses all writes of the source, but no reads.  Another move does not end that."""
    hold, source = await trial.stop_at("paused"), trial.source
    if trial.step == "paused":
        write = await trial.waits(trial.expect(source, ("SET %spare 1", ...), seconds=20), "A write in the pause")
        await trial.expect(source, ("GET @plain", b"word"))
        used = [*trial.site.areas, *trial.slots, trial.cargo.spare_slot]
        empty = min(slot for slot in cluster_of(source).view.myself.slots if slot not in used)
        hold.is_over = True
        await trial.expect(
            source, (f"CLUSTER MIGRATESLOTS SLOTSRANGE {empty} {empty} NODE {trial.id_of(trial.target)}", OK)
        )
        await trial.shows(source, b"success")
        await trial.linger()
        trial.world.require(not write.called, "One move ends the pause of another")
        finish = trial.hold(b"FINISH")
        hold.end()
        await trial.caught(finish)
        await trial.until(lambda: "" if write.called else "the pause lasts beyond the offer", 1)
        finish.end()
    hold.end()
    await trial.ends_with(trial.target)


@trial_of(cargo=f"{SMALL}; SET @brief word PX 600")
async def slow_writers(trial, chance) -> None:
    """Writers wait for a target that is behind, but only those of its slots.  Only the source lets a key expire."""
    trial.shrink(slot_stream, MAX_CREDIT_BYTES=400, MIN_CREDIT_BYTES=400)
    hold, source, cargo = await trial.stop_at("copying"), trial.source, trial.cargo
    [is_saved] = await cargo.write(source, ["PERSIST @brief"])
    stream = cluster_of(source).migrations.exports()[0].stream
    sign = "@" if stream.begun[cargo.slots[0]] else "#"
    await cargo.write(source, ["RPUSH @list fresh" if sign == "@" else "SADD #set fresh"])
    sorting = "SORT @list ALPHA STORE @BULK"  # a key that is sent again counts too
    await cargo.write(source, [sorting if stream.has_all_keys and chance.random() < 0.7 else f"SET {sign}bulk BULK"])
    write = await trial.waits(cargo.write(source, [f"INCR {sign}n"], refusals=("MOVED",)), "A fast writer")
    await trial.expect(source, ("SET %spare 1", OK), (f"EXISTS {sign}n", 0))
    await trial.world.sleep(0.6)
    hold.end()
    await write
    await trial.shows(source, b"success")
    trial.world.require(b"\nfresh\r" in trial.tap.sent(source, trial.target), "A small change is sent as a whole value")
    await trial.expect(trial.target, ("EXISTS @brief", is_saved))
    await cargo.write(trial.target, ["DEL @brief"])
    await trial.arrives()


async def _break_off(trial, hold, is_cancelled: bool) -> tuple[bytes, bytes]:
    """End the move at the source; the target learns nothing of it yet.  Returns the state and the message."""
    if not is_cancelled:
        link = hold.links[-1]
        (link if link.owner is trial.source.process else link.other).close(RESET)
        return b"failed", BROKE
    if trial.chance.random() < 0.5:
        await trial.expect(trial.source, ("CLUSTER CANCELSLOTMIGRATIONS", OK))
        return b"cancelled", b""
    name = trial.report(trial.source)[b"name"].decode()
    await trial.expect(trial.source, (f"CLUSTER MIGRATION CANCEL ID {name}", 1))
    return b"cancelled", b"Cancelled due to user request"


@trial_of()
async def end_move_early(trial, chance) -> None:
    """After a cancel or a break before the offer, the source serves on at once, and the target drops its copies."""
    for step in ("connecting", "establishing", "copying", "paused"):
        hold = await trial.stop_at(step)
        await trial.expect(trial.source, (trial.order(), Error(b"ERR I am already migrating slot")))
        if trial.step == "offered":
            hold.end()
            await trial.arrives()
            return
        if step == "copying":
            await trial.expect(trial.target, (f"CLUSTER SETSLOT {trial.slots[0]} STABLE", UNDECIDED))
            await trial.expect(
                trial.target, (f"CLUSTER SETSLOT {trial.slots[0]} NODE {trial.id_of(trial.target)}", UNDECIDED)
            )
        await trial.shows(trial.source, *await _break_off(trial, hold, is_cancelled=chance.random() < 0.5))
        await trial.expect(trial.source, ("SET %spare 1", OK), ("CLUSTER CANCELSLOTMIGRATIONS", Error(b"ERR No migr")))
        hold.end()
        await trial.linger()
        if step != "connecting":
            await trial.shows(trial.target, b"failed", b"The connection to the source broke")
        await trial.ends_with(trial.source)


@trial_of()
async def spoil_move(trial, chance) -> None:
    """A move ends if the target or the stream may lack a change: after a flush, or a command that fails halfway."""
    source, target = trial.source, trial.target
    for fault in [*chance.sample(["slot", "target", "defect"], 3), "source"]:
        hold = await trial.stop_at("offered" if fault == "target" and chance.random() < 0.5 else "copying")
        if fault == "slot":
            await trial.expect(target, (f"CLUSTER FLUSHSLOT {trial.slots[1]}", OK))
            await trial.shows(target, b"failed", b"The slot was flushed")
        elif fault == "target":
            await target.call("FLUSHALL")
            if trial.step == "offered":  # before its next tick
                hold.end()
            await trial.shows(target, b"failed", FLUSHED)
        elif fault == "source":
            await source.call("FLUSHALL")
            trial.cargo.forget(trial.slots)
            await trial.shows(source, b"failed", FLUSHED)
        else:
            trial.site.strike(Cause.FAILOVER, *trial.site.mates_of(source))
            source.witness.injects = lambda command: command.full_name == b"function|load"
            await source.call("FUNCTION", "LOAD", "REPLACE", LIBRARY % chance.randrange(1000))
            await trial.shows(source, b"failed", b"A command has failed after it changed data")
            hold.end()
            await trial.site.demand(trial.site.problem)
        hold.end()
        await trial.shows(source, b"failed")
        trial.require_logged(source, "has failed")
        await trial.ends_with(source)


async def _doubt(trial, step: str):
    """Stop a move after its offer, and end it.  Returns the holds of that move and of the source's questions."""
    hold, source = await trial.stop_at(step), trial.source
    questions = trial.hold(b"slot-record")
    _, message = await _break_off(trial, hold, is_cancelled=trial.chance.random() < 0.5)
    await trial.caught(questions)
    await trial.shows(source, b"failover-granted", message, seconds=0)
    trial.require_logged(source, "Slots wait until")
    await trial.expect(source, ("SET %spare 1", OK), (f"CLUSTER SETSLOT {trial.slots[0]} STABLE", UNDECIDED))
    return hold, questions


@trial_of()
async def doubt_offer(trial, chance) -> None:
    """The slots wait until the target has said that it has not taken them.  A late FINISH cannot change that."""
    hold, questions = await _doubt(trial, "offered")
    source = trial.source
    await trial.set(source, PAUSE_LIMIT, 300)
    began_s, call = trial.world.now, chance.choice(["GET @plain", "INCR #count", "SCAN 0"])
    await trial.expect(source, (call, UNDECIDED), seconds=1)
    trial.world.require(trial.world.now > began_s + 0.3, f"{call} does not wait for the owner of its slot")
    await trial.set(source, PAUSE_LIMIT, 10_000)
    read = await trial.waits(trial.expect(source, ("GET @plain", b"word")), "A read of an offered slot")
    trial.world.require(len(questions.links) == 1, "The source asks again before it has an answer")
    questions.end()
    await read
    await trial.shows(trial.target, b"failed", b"The source has given up")
    hold.end()
    await trial.shows(source, b"failed")
    await trial.ends_with(source)


@trial_of()
async def doubt_taking(trial, chance) -> None:
    """The reply to FINISH is lost.  The target serves, and keeps its receipt until the source knows."""
    hold, questions = await _doubt(trial, "taken")
    await trial.cargo.write(trial.target, ["INCR @count"])
    await trial.world.sleep(0.5)
    trial.world.require(cluster_of(trial.target).world.record.transfers, "The target drops a receipt too early")
    questions.end()
    hold.end()
    await trial.arrives()


@trial_of()
async def decide_offer(trial, chance) -> None:
    """The operator names the owner of offered slots while the target's shard does not answer."""
    for step in ("offered", "taken"):
        hold, questions = await _doubt(trial, step)
        owner = trial.source if step == "offered" else trial.target
        if step == "offered":
            hold.links[0].other.close(RESET)
        await trial.expect(
            trial.source, *[(f"CLUSTER SETSLOT {slot} NODE {trial.id_of(owner)}", OK) for slot in trial.slots]
        )
        await trial.shows(trial.source, b"failed" if step == "offered" else b"success")
        questions.end()
        hold.end()
        await trial.ends_with(owner)


async def _depose_at(trial, step: str, is_source: bool) -> None:
    hold, source, target = await trial.stop_at(step), trial.source, trial.target
    await trial.linger()
    if step == "copying":  # each node must notice it by itself
        hold.take(hold.links[0].other)
    await trial.depose(source if is_source else target)
    if step == "taken":
        hold.links[0].other.close(RESET)
    elif trial.step == "offered":  # FINISH comes when the source's shard has decided
        await trial.shows(target, b"failed")
    elif is_source:
        await trial.shows(source, b"failed", DEPOSED)
        await trial.shows(target, b"failed", b"The source has failed or is no primary")
    else:
        await trial.shows(target, b"failed", DEPOSED)
        await trial.shows(source, b"failed", b"The target has failed or is no primary")
    hold.end()
    await trial.ends_with(trial.target if step == "taken" else trial.source, 2 * TIMEOUT_S)
    await trial.site.demand(trial.site.problem)


@trial_of(has_replica)
async def depose_source(trial, chance) -> None:
    """Its successor serves the slots, unless the target has taken them."""
    for step in ("copying", chance.choice(["offered", "taken"])):
        await _depose_at(trial, step, is_source=True)


@trial_of(target_has_replica)
async def depose_target(trial, chance) -> None:
    """Its successor deletes the copies, unless the slots were taken."""
    for step in ("copying", chance.choice(["offered", "taken"])):
        await _depose_at(trial, step, is_source=False)


@trial_of(synchronous)
async def delay_commits(trial, chance) -> None:
    """With min-sync-replicas neither node tells the other of a step that its replicas lack."""
    source, target = trial.source, trial.target
    for machine, kind in [(source, b'"offer"'), (target, b'"receipt"')]:
        holds = [trial.tap.hold(machine, replica, kind) for replica in trial.site.shard_of(machine)[1:]]
        await trial.move()
        await trial.caught(holds[0])
        await trial.linger()
        await trial.shows(source, STEPS["offered"][1], seconds=0)
        if machine is source:
            trial.world.require(not trial.tap.links_with(b"FINISH"), "The source hands over before the commit")
            await trial.expect(source, ("CLUSTER CANCELSLOTMIGRATIONS", OK))
            await trial.shows(source, b"cancelled", seconds=0)
        else:
            trial.world.require(target not in trial.site.owners_of(trial.slots[0]), "The target serves too early")
        for hold in holds:
            hold.end()
        await trial.ends_with(machine)


@trial_of(synchronous)
async def lose_commits(trial, chance) -> None:
    """An offer that no replica confirms is withdrawn.  Taken slots stay so, although the target cannot tell."""
    source, target = trial.source, trial.target
    for machine, kind in [(source, b'"offer"'), (target, b'"receipt"')]:
        trial.site.strike(Cause.NETWORK, machine)
        holds = [trial.tap.hold(machine, replica, kind) for replica in trial.site.shard_of(machine)[1:]]
        await trial.move()
        await trial.caught(holds[0])
        await trial.shows(machine, b"failed", b"The replicas have not confirmed", 4.5)
        for hold in holds:
            hold.end()
        await trial.site.demand(trial.site.problem)
        await trial.ends_with(machine, TIMEOUT_S)


@trial_of(can_restart)
async def crash_in_handover(trial, chance) -> None:
    """A source knows its offer after a crash.  A target that has taken the slots has their keys on its disk."""
    machine, hold = trial.source, await trial.stop_at("offered")
    machine.process.end(End.KILL)
    await trial.shows(trial.target, b"failed", b"The source has given up")
    hold.end()
    await trial.ends_with(machine, TIMEOUT_S)
    await trial.move()
    await trial.arrives()
    trial.turn_round()
    hold = await trial.stop_at("taken")
    is_synced = trial.site.settings["appendfsync"] != "no" and "no-appendfsync-on-rewrite" not in trial.site.settings
    machine.process.end(End.POWER if is_synced else End.KILL)
    hold.links[0].other.close(RESET)
    hold.end()
    await trial.ends_with(machine, TIMEOUT_S)


@trial_of()
async def time_out_move(trial, chance) -> None:
    """The source gives up a request that gets no reply, and the target an import that does not begin."""
    hold = trial.hold(b"ESTABLISH")
    [name] = await trial.expect(trial.target, (f"CLUSTER MIGRATION IMPORT {trial.bounds()}", ...))
    await trial.caught(hold)
    hold.is_over = True
    await trial.world.sleep(TIMEOUT_S - 0.5)
    await trial.shows(trial.source, b"connecting", seconds=0)
    await trial.world.sleep(0.7)
    await trial.shows(trial.source, b"failed", BROKE + b": no reply came in time", seconds=0)
    [task] = listed(trial.target, f"MIGRATION STATUS ID {name.decode()}")
    trial.world.require(task[b"last_error"] == b"The source has not begun to send", f"The target reports {task}")
    hold.links[0].other.close(RESET)
    await trial.ends_with(trial.target)


@trial_of(lambda site, source, target: not {"doc", "json", "ts"} & {*site.plan.kinds})  # queries need more rights
async def log_in(trial, chance) -> None:
    """The user of replication needs only three commands.  A connection gets no more rights without a node's token."""
    source, target = trial.source, trial.target
    trial.site.strike(Cause.PASSWORD, source, target)
    for machine in trial.site.machines:
        await trial.expect(machine, ("ACL SETUSER copier on >word +psync +replconf +ping", OK))
    for machine in (source, target):
        await trial.set(machine, "masteruser", "copier")
        await trial.set(machine, "masterauth", "word")
    for name in (trial.id_of(source), "nobody"):
        replies = await ask(target, ["AUTH copier word", ["REPLCONF", "node-login", f"{name} token"], "CLUSTER NODES"])
        is_refused = replies[1].startswith(b"ERR The connection is not that of") and replies[2].startswith(b"NOPERM")
        trial.world.require(is_refused, f"{target} answers a wrong token with {replies}")
    await trial.move_while_writing()
    await trial.arrives()
    if trial.site.settings.get("requirepass"):
        trial.turn_round()
        await trial.set(target, "masterauth", "wrong")
        await trial.move()
        await trial.shows(target, b"failed", b"The target refused")
        trial.require_logged(target, "check masterauth")
        await trial.ends_with(target)
