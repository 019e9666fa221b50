"""Commands that wait for replicas: WAIT, WAITAOF, FAILOVER and SHUTDOWN."""

from simulation.annex.servers import NO_PINGS, SOON_S, in_annex
from simulation.annex.stand_ins import Impostor, Tap, stream_of
from simulation.machine import PORT
from simulation.process import End
from simulation.wire import Error

GETACK = stream_of("REPLCONF GETACK *")
#: Mistakes that any server refuses, unless it is in a cluster or in a failover; and those of a server with a role.
MISTAKES = {
    "REPLICAOF host 65536; REPLICAOF host -1; REPLICAOF no port; SLAVEOF host one": "ERR Invalid master port",
    "FAILOVER TIMEOUT 0; FAILOVER TIMEOUT -1": "ERR FAILOVER timeout must",
    "FAILOVER TIMEOUT; FAILOVER TO host; FAILOVER NOW; FAILOVER ABORT FORCE; FAILOVER ABORT ABORT": "ERR syntax",
    "FAILOVER FORCE FORCE; FAILOVER TIMEOUT 1 TIMEOUT 1; FAILOVER TO a 1 TO b 2; REPLCONF capa": "ERR syntax",
    "FAILOVER ABORT": "ERR No failover in progress",
    "REPLCONF colour red": "ERR Unrecognized REPLCONF option",
    "REPLCONF rdb-filter-only keys": "ERR Unsupported rdb-filter-only option: keys",
    f"REPLCONF ip-address {'x' * 256}": "ERR REPLCONF ip-address",
    "WAITAOF 2 0 1; WAITAOF -1 0 1; WAITAOF 0 -1 1; WAITAOF 0 x 1": "ERR value is out of range",
}
OF_PRIMARY = {
    "FAILOVER FORCE; FAILOVER TIMEOUT 9 FORCE; FAILOVER TO a 1 FORCE": "ERR FAILOVER with force option",
    f"FAILOVER TO nobody {PORT}": "ERR FAILOVER target HOST and PORT is not a replica",
    "PSYNC ? -1 FAILOVER": "ERR PSYNC FAILOVER can't be sent to a master",
}
OF_REPLICA = {
    "FAILOVER": "ERR FAILOVER is not valid when server is a replica",
    "WAIT 0 1; WAITAOF 0 0 1": "ERR WAIT",
    f"PSYNC {'1' * 40} 1 FAILOVER": "ERR PSYNC FAILOVER replid must match",
}


async def refuses_mistakes(machine, mistakes: dict[str, str]) -> None:
    for commands, wanted in mistakes.items():
        for reply in await machine.call_all(commands.split(";"), foreseen=(b"",)):
            is_right = isinstance(reply, Error) and reply.startswith(wanted.encode())
            machine.world.require(is_right, f"{machine} answers one of {commands} with {reply}")


@in_annex(appendonly="no")
async def mistype_in_pair(annex, chance) -> None:
    """A wrong command about replication is refused with its reason, and changes nothing."""
    primary, replica = await annex.start_shard(2)
    await refuses_mistakes(primary, MISTAKES | OF_PRIMARY | {"WAITAOF 1 0 1": "ERR WAITAOF cannot be used when"})
    await refuses_mistakes(replica, OF_REPLICA | {"SYNCGROUP FORCE; SYNCGROUP LEAVE": "ERR min-sync-replicas is off"})
    await primary.answers(f"FAILOVER TO {replica.host} 1", b"ERR FAILOVER target HOST")
    await primary.answers("PING; SYNC", b"ERR SYNC and PSYNC are invalid with pending output")
    await primary.promote()
    await annex.write(primary)
    await primary.answers("WAIT 1 0", 1, SOON_S)
    await primary.answers("WAITAOF 0 1 200", [0, 0])
    await annex.agree(primary, replica)
    await primary.shows(0, sync_full=1, sync_partial_ok=0)
    await replica.promote()
    await replica.answers("FAILOVER", b"ERR FAILOVER requires connected replicas")


@in_annex(appendonly="yes", appendfsync="everysec", **NO_PINGS)
async def wait_for_offsets(annex, chance) -> None:
    """WAIT and WAITAOF ask the replicas, count those that have the last byte, and answer as soon as they are enough."""
    primary = await annex.start()
    first, second = await Tap.online(primary), await Tap.online(primary, 1)
    for command, report, replies in [
        ("WAIT", "ACK", [1, 2]),
        ("WAITAOF 0", "ACK 0 FACK", [[range(2), 1], [range(2), 2]]),
    ]:
        await annex.write(primary)
        offset, first.data = primary.offset(), b""
        first.send(f"REPLCONF {report} {offset}; REPLCONF {report} 0")
        second.send(f"REPLCONF {report} {offset - 1}")
        await annex.world.sleep(0.05)
        await primary.answers(f"{command} 1 0", replies[0], SOON_S)
        await primary.answers(f"MULTI; {command} 2 0; EXEC", [replies[0]], SOON_S)
        await primary.shows(0, master_repl_offset=offset)
        waiting = primary.will_answer(f"{command} 2 0", replies[1])
        await primary.holds_back(waiting)
        annex.world.require(first.data.endswith(GETACK), f"{primary} does not ask its replicas")
        second.send(f"REPLCONF {report} {offset}")
        await primary.releases(waiting, within_s=0.04)
    for is_unblocked in (False, True):
        offset, waiting = primary.offset(), primary.will_answer(f"WAIT 2 {0 if is_unblocked else 700}", 1)
        await primary.holds_back(waiting, seconds=0.3)
        first.send(f"REPLCONF ACK {offset}")
        await primary.holds_back(waiting, seconds=0.3)
        for client in list(primary.engine.clients.waiting.waiters) if is_unblocked else ():
            await primary.answers(f"CLIENT UNBLOCK {client}", 1)
        await primary.releases(waiting)
    await primary.answers("SET k v; WAITAOF 1 0 0", [1, 0])
    waiting = primary.will_answer("WAITAOF 1 2 0", b"ERR WAITAOF cannot be used when")
    await primary.holds_back(waiting)
    await primary.configure(appendonly="no")
    await primary.releases(waiting)
    waiting = [primary.will_answer(each, b"UNBLOCKED") for each in ("WAIT 3 0", "BLPOP none 0")]
    await primary.holds_back(*waiting)
    await primary.follow(first)
    await primary.releases(*waiting)
    await first.ends()
    await primary.promote()
    await annex.agree(primary)


@in_annex(replica_serve_stale_data="yes|no")
async def hand_over_in_turn(annex, chance) -> None:
    """FAILOVER under load is quick, goes to the replica that it names, and needs no snapshot."""
    servers = await annex.start_shard(3)
    primary = servers[0]
    for is_named in (True, False, True):
        replicas = annex.shard_of(primary)[1:]
        targets = [chance.choice(replicas)] if is_named else replicas
        async with annex.busy(*servers):
            await annex.world.sleep(0.1)
            await primary.answers("FAILOVER" + f" TO {targets[0].host} {PORT}" * is_named)
            await primary.shows(role="slave", master_failover_state="no-failover", master_link_status="up")
            old, primary = primary, annex.followed_by(primary)
            annex.world.require(primary in targets, f"{old} hands over to {primary}")
        await annex.write(primary)
        await annex.agree(primary, *[each for each in servers if each is not primary])
    for server in servers:
        await server.shows(0, sync_full=2 * (server is servers[0]))


@in_annex(appendonly="no")
async def fail_to_hand_over(annex, chance) -> None:
    """While FAILOVER waits, the stream stands still.  If it fails, the primary goes on as before."""
    primary, target = await annex.start(repl_timeout=60), Impostor(annex)
    for end in chance.sample(["timeout", "abort", "refusal", "force"], 4):
        annex.world.tell("operator", f"ends a failover by {end}")
        tap = await Tap.online(primary)
        words = {"timeout": "TIMEOUT 1700", "force": "FORCE TIMEOUT 1700"}.get(end, "")
        await primary.answers(f"SET brief v PX 200; FAILOVER TO {tap.host} {PORT} {words}")
        offset, writing = primary.offset(), primary.will_answer("SET k v")
        tap.send(f"REPLCONF ACK {offset - 2 * len(GETACK) - 1}")
        await primary.keeps(1.2, master_failover_state="waiting-for-sync", master_repl_offset=offset)
        annex.world.require(tap.data.endswith(2 * GETACK), "Redis needs two requests to acknowledge the first")
        await primary.answers("FAILOVER", b"ERR FAILOVER already in progress")
        await primary.answers("REPLICAOF host 1", b"ERR REPLICAOF not allowed while failing over")
        await primary.answers("PSYNC ? -1", b"NOMASTERLINK")
        await primary.answers("GET brief", None)
        await primary.holds_back(writing, seconds=0)
        if end == "refusal":
            tap.send(f"REPLCONF ACK {offset - len(GETACK)}")
        if end in ("refusal", "force"):
            peer = await target.greet(0.8)
            wanted = f"PSYNC {primary.figure('master_replid')} {offset + 1} FAILOVER"
            annex.world.require(peer.requests[-1] == wanted, f"{primary} asks {peer.requests[-1]}")
            await primary.shows(0, master_failover_state="failover-in-progress", role="slave")
            peer.send(b"-ERR no\r\n" * (end == "refusal"))
        if end in ("abort", "force"):
            await primary.answers("FAILOVER ABORT")
        await primary.releases(writing, within_s=0.8)
        await primary.shows(role="master", master_failover_state="no-failover")
        await annex.demand(lambda: f"{primary} does not expire keys" * ((0, b"brief") in primary.data()), 1)
        offset = primary.offset()
        tap.close()
        tap = await Tap.online(primary)
        await tap.take(rb".*PING", 1.3)
        tap.close()
        await annex.agree(primary)


@in_annex(shutdown_timeout=2, appendonly="no", **NO_PINGS)
async def stop_before_acknowledgement(annex, chance) -> None:
    """SHUTDOWN pauses writes until the replicas have the last byte, its time is over, or it is aborted."""
    primary = annex.add()
    for end in ["timeout", "acknowledgement", "now", "level"]:
        await primary.boot()
        tap = await Tap.online(primary)
        await annex.write(primary)
        stopping = primary.will_answer("SHUTDOWN", b"ERR")
        await primary.shows(shutdown_in_milliseconds=range(1500, 2001))
        writing = primary.will_answer("SET k v")
        await primary.holds_back(stopping, writing)
        annex.world.require(tap.data.endswith(GETACK), f"{primary} does not ask its replica")
        await primary.answers("SHUTDOWN ABORT")
        await primary.releases(stopping, writing)
        offset = primary.offset()
        tap.send(f"REPLCONF ACK {offset - (end != 'level')}")
        await primary.keeps(0.2, shutdown_in_milliseconds=None)
        primary.will_answer("SHUTDOWN NOW" if end == "now" else "SHUTDOWN", b"LOST")
        if end in ("timeout", "acknowledgement"):
            await primary.keeps(1.8 if end == "timeout" else 0.4, shutdown_in_milliseconds=range(2001))
            tap.send(f"REPLCONF ACK {offset - (end == 'timeout')}")
        await primary.ends(0.6)
        annex.world.require(primary.process.ending is End.STOP, f"{primary} does not stop cleanly")
