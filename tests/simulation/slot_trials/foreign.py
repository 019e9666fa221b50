"""Moves in the protocols of other servers.  Our nodes speak both sides of each, so they stand in for those servers.

The wiretap changes what they say of themselves, and makes the question for their record one that they do not know.
"""

import re

from simulation.mishaps import stall_machine
from simulation.network import RESET
from simulation.slot_trials.cargo import BLESSED, LARGE, SMALL
from simulation.slot_trials.imports import begin_import, task_shows
from simulation.slot_trials.moves import PAUSE_LIMIT, fill_last_database
from simulation.slot_trials.trial import OK, cluster_of, listed, trial_of

VERSION = rb"(?<=\n)miniredis_version:[^\r]+"
NO_RECORD = {rb"(?<=\n)slot-record(?=\r)": b"slot-recor"}
DISGUISES = {
    "valkey": {VERSION: b"valkey_version:9.0.", **NO_RECORD},
    "redis": {VERSION: b"other:", **NO_RECORD},
    "old release": {rb"(?<=CAPA\r\n\$6\r\n)STREAM": b"", **NO_RECORD},
}
#: What neither Redis nor Valkey is sent; and what an old release is not, since it may have lost the key meanwhile.
OUR_COMMANDS = rb"\n(BLESS|IFNE|JSON\.\w+|TS\.\w+|SORT)\r"
CHANGING_COMMANDS = rb"\n(BLESS|M?SET|APPEND|INCR|RPUSH|HSET|RESTORE)\r"
#: The messages by which the source announces its pause or hands over.
LAST_WORDS = {"valkey": b"FAILOVER-GRANTED", "redis": b"STREAM-EOF", "old release": b"FINISH"}
UNBLESSED = re.sub(r"BLESS SET \S+ NO-EVICT;", "", LARGE)


def _disguise(trial, kind: str) -> None:
    trial.world.tell("operator", f"the nodes take each other for: {kind}")
    # Only the bus of Redis gives all nodes the same secret.
    theirs, ours = (cluster_of(each).view.internal_secret for each in (trial.source, trial.target))
    trial.tap.changes = DISGUISES[kind] | ({re.escape(ours): theirs} if kind == "redis" else {})
    trial.cargo.databases = 1 if kind == "redis" else trial.site.plan.databases


async def _move_as(trial, kind: str, forbidden: bytes) -> None:
    """There by an order to the source, and back by one to the target."""
    _disguise(trial, kind)
    await fill_last_database(trial)
    await trial.move_while_writing()
    await trial.arrives()
    sent = trial.tap.sent(trial.source, trial.target)
    trial.world.require(LAST_WORDS[kind] in sent, f"A move to {kind} has another protocol")
    trial.world.require(not re.search(forbidden, sent), f"A move to {kind} sends {re.search(forbidden, sent)}")
    trial.turn_round()
    _disguise(trial, kind)
    if trial.chance.random() < 0.5:
        await trial.cargo.fill(trial.source, UNBLESSED)
    name = await begin_import(trial)
    await trial.keep_writing()
    await task_shows(trial, name, b"completed")
    await trial.arrives()


@trial_of(cargo=SMALL)
async def move_to_valkey(trial, chance) -> None:
    await _move_as(trial, "valkey", OUR_COMMANDS)


@trial_of(cargo=SMALL)
async def move_to_redis(trial, chance) -> None:
    await _move_as(trial, "redis", OUR_COMMANDS + rb"|\nHPEXPIREAT\r")


@trial_of(cargo=SMALL)
async def move_to_old_release(trial, chance) -> None:
    await _move_as(trial, "old release", CHANGING_COMMANDS)


async def _fails(trial, hold, state: bytes, message: bytes) -> None:
    await trial.shows(trial.source, state, message)
    await trial.expect(trial.source, ("SET %spare 1", OK))
    hold.end()
    await trial.ends_with(trial.source)


@trial_of(cargo=f"{SMALL}; {BLESSED}")
async def fail_foreign_move(trial, chance) -> None:
    """Before the handover the slots stay, the source says why, and a Redis is told not to try again."""
    source, target = trial.source, trial.target
    _disguise(trial, "valkey")
    await trial.set(source, PAUSE_LIMIT, 300)
    hold = trial.hold(b"PAUSED")
    await trial.move()
    await trial.caught(hold)
    trial.world.require(source.engine.pause.is_on(), "The source announces a pause that it does not make")
    await _fails(trial, hold, b"failed", b"The target has not taken the slots in time")

    hold = trial.hold(b"SNAPSHOT-EOF")
    await trial.move()
    await trial.caught(hold)
    await trial.linger()
    await trial.expect(source, ("SET %spare 1", OK), seconds=0.25)
    await trial.expect(target, (f"CLUSTER FLUSHSLOT {trial.slots[0]}", OK))
    await _fails(trial, hold, b"failed", b"The target has closed the connection")

    await trial.cargo.write(source, ["ARSET @array 0 a"])
    await trial.move()
    await _fails(trial, hold, b"failed", b"The target cannot take a key")

    _disguise(trial, "redis")
    await trial.cargo.write(source, ["DEL @array"])
    hold = trial.hold(b"SNAPSHOT-EOF")
    await trial.move()
    await trial.caught(hold)
    await trial.linger()
    await trial.shows(source, b"snapshotting", seconds=0)
    await trial.expect(source, ("CLUSTER CANCELSLOTMIGRATIONS", OK))
    await _fails(trial, hold, b"cancelled", b"")
    [task, *_] = listed(target, "MIGRATION STATUS ALL")
    trial.world.require(task[b"state"] == b"canceled", f"The target reports {task}")

    if trial.site.plan.databases > 1:
        await trial.cargo.write(source, ["SET @plain other"], database=1)
        await trial.move()
        await _fails(trial, hold, b"failed", b"The target cannot take a key")


@trial_of(cargo=SMALL)
async def lose_foreign_handover(trial, chance) -> None:
    """A target without a record has declined if it claims nothing a second later.  After a stall it must decline."""
    source, target = trial.source, trial.target
    _disguise(trial, kind := chance.choice(["valkey", "old release"]))
    for machine in (source, target):
        await trial.set(machine, PAUSE_LIMIT, 600)
    hold = trial.hold(LAST_WORDS[kind])
    await trial.move()
    link, began_s = await trial.caught(hold), trial.world.now
    if chance.random() < 0.5:
        link.other.close(RESET)
    else:
        await stall_machine(trial.site, target, 1.1)
        hold.end()
        await trial.shows(target, b"failed", b"This node has stalled")
    await trial.shows(source, b"failed", seconds=5)
    trial.world.require(trial.world.now > began_s + 1, "The source does not wait for the claims of the target")
    hold.end()
    await trial.ends_with(source)

    _disguise(trial, "old release")
    hold = await trial.stop_at("taken")
    hold.links[0].other.close(RESET)
    await trial.arrives()


@trial_of(cargo=SMALL)
async def time_out_valkey(trial, chance) -> None:
    """Both nodes show each second that they are alive.  The source gives up after `repl-timeout` without that."""
    source, target = trial.source, trial.target
    _disguise(trial, "valkey")
    trial.tap.changes[b"REQUEST-PAUSE"] = b"WAIT"
    await trial.move()
    await trial.world.sleep(2.2)
    hold = trial.tap.hold(target, source, b"ACK")
    trial.world.require(2 <= trial.tap.sent(source, target).count(b"\nACK\r") <= 4, "The source shows no life")
    await trial.world.sleep(int(trial.site.settings["repl-timeout"]) - 1.2)
    await trial.shows(source, b"snapshotting", seconds=0)
    await _fails(trial, hold, b"failed", b"The target has not answered for too long")
