"""MIGRATE deletes a key only when the target has stored it, and no write falls between the two."""

from miniredis.cluster.migration import long_queues
from simulation.machine import PORT
from simulation.network import RESET
from simulation.slot_trials.cargo import BLESSED, SMALL, ask
from simulation.slot_trials.foreign import DISGUISES
from simulation.slot_trials.trial import OK, has_replica, trial_of
from simulation.wire import Error

LOGIN = "AUTH2 operator secret"
REFUSED = b"ERR Target instance replied with error: "
SPLIT = Error(b"TRYAGAIN Multiple keys")


def migrate(trial, keys: str, options: str = "", database: int = 0, timeout_ms: int = 5000) -> list[bytes]:
    """In either form, and with the login of the operator unless the options have one."""
    trial.cargo.is_shifted = True
    words = trial.cargo.words(f"{database} {timeout_ms} {options} {LOGIN * ('AUTH' not in options)}")
    names, start = trial.cargo.words(keys), [b"MIGRATE", trial.target.host.encode(), b"%d" % PORT]
    is_short = len(names) == 1 and trial.chance.random() < 0.5
    return [*start, *names, *words] if is_short else [*start, b"", *words, b"KEYS", *names]


async def send_all(trial, slot: int, options: str = "") -> None:
    for database in range(trial.cargo.databases):
        [keys] = await trial.expect(trial.source, (f"CLUSTER GETKEYSINSLOT {slot} 99", ...), database=database)
        if keys:
            call = migrate(trial, b" ".join(keys).decode(), options, database)
            await trial.expect(trial.source, (call, OK), database=database, seconds=trial.step_s)


async def open_slots(trial) -> None:
    for machine, state, other in ((trial.target, "IMPORTING", trial.source), (trial.source, "MIGRATING", trial.target)):
        await trial.expect(
            machine, *[(f"CLUSTER SETSLOT {slot} {state} {trial.id_of(other)}", OK) for slot in trial.slots]
        )


async def _close(trial) -> None:
    """The steps that the manual has for a move that was interrupted."""
    for slot in trial.slots:
        await send_all(trial, slot, "REPLACE")
        for machine in (trial.target, trial.source):
            await trial.expect(machine, (f"CLUSTER SETSLOT {slot} NODE {trial.id_of(trial.target)}", OK))
    await trial.ends_with(trial.target)


@trial_of()
async def migrate_keys(trial, chance) -> None:
    """Its options, and where clients find the keys of a slot that is partly moved."""
    source, target, slot = trial.source, trial.target, trial.cargo.slots[0]
    asked, moved = trial.redirection("ASK", target), trial.redirection("MOVED", source)
    await trial.cargo.write(source, ["XGROUP CREATE @empty g 0 MKSTREAM"])
    await open_slots(trial)
    call = "XREADGROUP GROUP g c BLOCK 0 STREAMS @empty >"
    blocked = await trial.waits(trial.expect(source, (call, asked), seconds=20), "A blocked client")
    await trial.cargo.write(source, ["XGROUP DELCONSUMER @empty g c"])
    await trial.expect(source, (migrate(trial, "@empty"), OK))
    await blocked
    await trial.expect(
        source,
        (migrate(trial, "@none"), b"NOKEY"),
        (migrate(trial, "@plain", "MOVE"), Error(b"ERR syntax error")),
        ([b"MIGRATE", b"host", b"1", *trial.cargo.words("@plain 0 0 KEYS @plain")], Error(b"ERR When using")),
        (migrate(trial, "@plain", "COPY"), OK),
        (migrate(trial, "@plain @other @other"), Error(REFUSED + b"BUSYKEY")),
        ("GET @plain", b"word"),
        ("GET @other", asked),
        ("MGET @plain @other", SPLIT),
        (migrate(trial, "@series"), OK),
        ("EXISTS @sums", asked),
        (f"CLUSTER SETSLOT {slot} NODE {trial.id_of(target)}", Error(b"ERR Can't assign hashslot")),
        (trial.order(), Error(b"ERR I am already migrating")),
    )
    await trial.expect(
        target,
        *[("GET @other", moved), ("ASKING", OK), ("GET @other", b"word"), ("GET @other", moved)],
        *[("ASKING", OK), ("MGET @other @text", SPLIT), ("ASKING", OK), ("EXISTS @series @sums", 2)],
        *[("ASKING", OK), ("MULTI", OK), ("GET @other", b"QUEUED"), ("GET @other", b"QUEUED"), ("EXEC", [b"word"] * 2)],
        ("GET @other", moved),
    )
    await trial.expect(source, ("MULTI", OK), (migrate(trial, "@text"), b"QUEUED"), ("EXEC", ...), ("GET @text", b"ab"))
    links = [each for each in trial.tap.links_with(b"RESTORE-ASKING") if each.other.owner is target.process]
    trial.world.require(len(links) <= 2, "MIGRATE does not keep its connection")
    await _close(trial)


@trial_of(cargo=f"{SMALL}; {BLESSED}; ARSET @array 0 a")
async def fail_migrate(trial, chance) -> None:
    """After each error the key is still here.  A kept connection that has died, or has another's login, is none."""
    source, target = trial.source, trial.target
    await trial.expect(source, (migrate(trial, "@plain"), Error(REFUSED + b"MOVED")))
    await open_slots(trial)
    unheard = migrate(trial, "@plain")
    unheard[2] = b"%d" % (PORT + 1)
    trial.tap.changes = DISGUISES["valkey"]
    await trial.expect(
        source,
        (unheard, Error(b"IOERR error or timeout connecting")),
        (migrate(trial, "@plain", "AUTH2 operator wrong"), Error(REFUSED + b"WRONGPASS")),
        (migrate(trial, "@plain @array"), Error(b"ERR Target instance cannot take a key")),
        (migrate(trial, "@plain", "REPLACE", database=99), Error(REFUSED + b"ERR")),
        (migrate(trial, "@plain", "AUTH2 guest secret"), Error(REFUSED + b"NOPERM")),
        (migrate(trial, "@other"), OK),
    )
    trial.tap.changes = {}
    password = trial.site.settings.get("requirepass")
    anonymous = [word for word in migrate(trial, "@timed") if word not in LOGIN.encode().split()]
    await trial.expect(source, (anonymous, Error(REFUSED + b"NOAUTH") if password else OK))
    await trial.expect(source, (migrate(trial, "@text", f"AUTH {password}" if password else ""), OK))

    for link in trial.tap.links_with(b"RESTORE-ASKING"):
        if link.connected and link.other.owner is target.process:
            (silence := trial.tap.hold(target, source, b"(?!)")).take(link.other)
            link.other.close(RESET)
            trial.world.at(trial.world.now + 0.1, silence.end)
    await trial.expect(source, (migrate(trial, "@hash"), OK))

    hold, began_s = trial.hold(b"RESTORE-ASKING"), trial.world.now
    call = migrate(trial, "@plain", "REPLACE", timeout_ms=200)
    await trial.expect(source, (call, Error(b"IOERR error or timeout reading")), ("GET @plain", b"word"))
    trial.world.require(len(hold.links) == 1 and trial.world.now > began_s + 0.2, "MIGRATE does not keep its timeout")
    hold.end()
    await trial.linger()
    await _close(trial)


@trial_of()
async def hold_keys(trial, chance) -> None:
    """A key that is being sent can be read.  Whatever may write it waits, and then finds it gone."""
    source, asked = trial.source, trial.redirection("ASK", trial.target)
    await open_slots(trial)
    hold = trial.hold(b"RESTORE-ASKING")
    sending = trial.world.spawn(trial.expect(source, (migrate(trial, "@plain @series"), OK), seconds=20))
    await trial.caught(hold)
    await trial.expect(source, ("GET @plain", b"word"))
    await trial.cargo.write(source, ["APPEND @text c"], seconds=1)
    cases = [("APPEND @plain x", asked), ("TS.ADD @sums 99 1", asked), (["EVAL", "return 1", 0], 1)]
    cases += [(migrate(trial, "@plain"), b"NOKEY")]
    waiting = [await trial.waits(trial.expect(source, case, seconds=20), f"{case[0]}") for case in cases]
    hold.end()
    for request in [sending, *waiting]:
        await request
    await _close(trial)


QUEUES = f"""{"RPUSH @queue BULK BULK BULK;" * 3} PEXPIREAT @queue LATE; BLESS SET @queue NO-EVICT
    {"XADD #jobs N-1 f BULKBULKBULK;" * 3} XGROUP CREATE #jobs g 0"""


@trial_of(cargo=f"{SMALL}; {BLESSED}; {QUEUES}")
async def migrate_queues(trial, chance) -> None:
    """A long queue goes in pieces to a key that expires.  It replaces no key unasked, and arrives whole."""
    source, target, busy = trial.source, trial.target, Error(REFUSED + b"BUSYKEY")
    trial.shrink(long_queues, LONG_BYTES=-1, REQUEST_COMMANDS=chance.choice([3, 256]))
    await open_slots(trial)
    hold = trial.hold(rb"\nNX\r")
    sending = trial.world.spawn(trial.expect(source, (migrate(trial, "@queue"), busy), seconds=20))
    await trial.caught(hold)
    database = target.engine.keyspace.databases[0]
    [staging] = database.table.keys_with_prefix(trial.cargo.words("@queue:migrating:")[0])
    trial.world.require(database.expiry(staging) > 0, "The pieces of a queue would stay for ever")
    await trial.expect(target, ("ASKING", OK), ("SET @queue taken", OK))
    hold.end()
    await sending
    await trial.expect(target, ("ASKING", OK), (["DEL", staging], 1))
    await trial.expect(
        source,
        (migrate(trial, "@queue"), busy),
        ("LLEN @queue", 9),
        (migrate(trial, "#jobs", "COPY"), OK),
        ("XLEN #jobs", 3),
        seconds=trial.step_s,
    )
    await trial.expect(target, ("ASKING", OK), ("GET @queue", b"taken"), ("ASKING", OK), ("TTL #jobs", -1))
    await _close(trial)


@trial_of(has_replica)
async def depose_sender(trial, chance) -> None:
    """A source that is replaced during MIGRATE deletes nothing.  Its successor knows the move, and can finish it."""
    await open_slots(trial)
    hold = trial.hold(b"RESTORE-ASKING")
    errors = (b"ERR The primary has changed during MIGRATE", *[b"UNCONFIRMED"] * trial.site.is_synchronous)
    call = migrate(trial, "@plain", timeout_ms=20_000)
    sending = trial.world.spawn(ask(trial.source, [call], seconds=20))
    await trial.caught(hold)
    await trial.depose(trial.source)
    hold.end()
    [reply] = await sending
    trial.world.require(reply.startswith(errors), f"A deposed primary answers MIGRATE with {reply}")
    await trial.replicas_catch_up()
    await trial.expect(trial.source, ("GET @plain", b"word"), ("GET @none", trial.redirection("ASK", trial.target)))
    await _close(trial)
