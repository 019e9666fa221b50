"""A synchronous group whose members come, go, restart and fail."""

import re
from pathlib import Path

from miniredis.formats.aof import position_line
from miniredis.replication.synchronous.terms import Reign
from simulation.annex.links import Primary
from simulation.annex.servers import NO_PINGS, SOON_S, in_annex
from simulation.annex.stand_ins import Tap
from simulation.annex.waits import refuses_mistakes
from simulation.process import End
from simulation.world import Cause

#: Pipelines, and patterns of their replies with ! for each error.  The last has RESP3.
UNCONFIRMED_PIPELINES = [
    ("MULTI; LRANGE serials 0 -1; EXEC", rb"\+OK\r\n\+QUEUED\r\n!"),
    ("SET k v; MULTI", rb"!\+OK\r\n"),
    ("HSET h f v; HGETALL h; SMEMBERS none", b"!!!"),
]


def addresses(*servers) -> str:
    return ",".join(sorted(each.address for each in servers))


async def shows_member(server, member, status: str, within_s: float = SOON_S) -> None:
    def obstacle() -> str:
        lines = [text for text in server.info("replication").values() if f"address={member.address}," in text]
        return "" if any(f"status={status}," in line for line in lines) else f"{server} shows {lines}, not {status}"

    await server.site.demand(obstacle, within_s)


@in_annex(min_sync_replicas=1, repl_timeout=3, appendonly="yes")
async def lose_member(annex, chance) -> None:
    """A replica that is gone is removed after repl-timeout, and missed until it is back, replaced or forgotten."""
    primary, other, lost = await annex.start_shard(3)
    for remedy in chance.sample(["return", "replace"], 2) + ["forget"]:
        await lost.stop()
        await annex.write(primary)
        risk = f"A failover is at risk. Missing: {lost.address} .no answer.."
        await primary.shows(sync_problem=risk, sync_survivable_failures=0, sync_missing_members=1, sync_available=1)
        await primary.keeps(2.2, sync_voters=addresses(primary, other, lost))
        await primary.shows(1.3, sync_members=addresses(primary, other))
        if chance.random() < 0.4:
            await primary.stop(End.STOP)
            await primary.boot()
        for server in (primary, other):
            await server.shows(
                4, sync_problem=f".*risk. Removed after repl-timeout: {lost.address}.*", sync_missing_members=1
            )
        if remedy == "forget":
            await primary.answers(f"SYNCGROUP FORGET {lost.address}")
            await annex.is_whole(primary, other, within_s=6.5)
        else:
            lost = lost if remedy == "return" else annex.add()
            await lost.boot(primary)
            await annex.is_whole(primary, other, lost)


@in_annex(min_sync_replicas=1, repl_timeout=30)
async def change_members(annex, chance) -> None:
    """No wait for repl-timeout is needed where the group is strong enough, has a substitute, or is told."""
    primary, *replicas = await annex.start_shard(4)
    chance.shuffle(replicas)
    await refuses_mistakes(
        primary, {"SYNCGROUP FORCE": "ERR The group is not stuck", "SYNCGROUP LEAVE": "ERR This server is no"}
    )
    await refuses_mistakes(
        replicas[0], {"SYNCGROUP FORGET x": "ERR This server is a", "SYNCGROUP LEAVE": "ERR This replica is conn"}
    )
    await primary.answers("SYNCGROUP FORGET nobody", b"ERR No member has")
    for server in (primary, replicas[0]):
        await primary.answers(f"SYNCGROUP FORGET {server.address}", b"ERR This member is running")
    term = primary.figure("sync_term")
    for way in ("strong", "replace", "forget"):
        async with annex.busy(primary):
            name = chance.choice([replicas[0].address, replicas[0].figure("sync_id")])
            await replicas.pop(0).stop()
            await primary.keeps(0.6, sync_voters=",".join(["[^,]+"] * (len(replicas) + 2)))
            if way == "replace":
                replicas.append(await annex.start(primary))
            elif way == "forget":
                await primary.answers(f"SYNCGROUP FORGET {name}")
            await primary.shows(2, sync_members=addresses(primary, *replicas))
        await annex.is_whole(primary, *replicas)
    await primary.answers(f"SYNCGROUP FORGET {name}")
    await primary.shows(0, sync_term=term, sync_unconfirmed_replies=0)


@in_annex(min_sync_replicas=1)
async def lose_confirmations(annex, chance) -> None:
    """Without its replicas a primary reveals nothing, gives up each reply at its time, and then refuses at once."""
    primary, *replicas = await annex.start_shard(chance.choice([2, 3]))
    subscriber, *clients = [await Tap.open(primary) for _ in range(len(UNCONFIRMED_PIPELINES) + 1)]
    clients[-1].send("HELLO 3")
    await clients[-1].take(rb"%.+")
    subscriber.send("SUBSCRIBE news")
    await subscriber.take(rb".*:1\r\n")
    await primary.answers("PUBLISH news 1", 1, 0.1)
    await subscriber.take(rb".*\n1\r\n", 0.1)
    await annex.world.sleep(0.1)
    with annex.cut(primary, *replicas):
        reading = primary.will_answer("LLEN serials", 1 if len(replicas) == 1 else b"UNCONFIRMED")
        await annex.world.sleep(0.05)
        waiting = [primary.will_answer(each, b"UNCONFIRMED") for each in ("SET k v", "PUBLISH news 2")]
        await annex.world.sleep(0.05)
        waiting.append(primary.will_answer("GET k", b"UNCONFIRMED"))
        for client, (commands, _) in zip(clients, UNCONFIRMED_PIPELINES, strict=True):
            client.send(commands)
        await primary.holds_back(*waiting, seconds=0.9)
        await primary.answers("PING", b"PONG", 0.1)
        await primary.releases(reading, *waiting, within_s=0.4)
        await subscriber.ends()
        annex.world.require(not subscriber.data, "A subscriber gets a message that is not confirmed")
        for client, (_, replies) in zip(clients, UNCONFIRMED_PIPELINES, strict=True):
            await client.take(replies.replace(b"!", rb"-(UNCONFIRMED|NOREPLICAS) [^\n]*\n") + b"$", 1.5)
        await primary.shows(1.3, sync_available=0, sync_waiting_clients=0, sync_unconfirmed_replies=range(6, 20))
        await annex.world.sleep(0.2)
        missing = addresses(*replicas).replace(",", " ").encode()
        for command in ("SET k v", "GET k"):
            await primary.answers(command, b"NOREPLICAS .*Missing: %b .no answer" % missing, 0.1)
        await primary.answers("PUBLISH __sentinel__:hello x", 0, 0.1)
    await annex.is_whole(primary, *replicas)


@in_annex(min_sync_replicas=1, repl_timeout=20)
async def raise_number(annex, chance) -> None:
    """With a higher number a write needs more replicas.  One that has it shows it only when all have confirmed."""
    servers = primary, near, far = await annex.start_shard(3)
    for server in chance.sample(servers, 3):
        await server.configure(min_sync_replicas=2)
    await annex.is_whole(*servers)
    await primary.answers("SET k old")
    await near.answers("GET k", b"old", 0.15)
    with annex.cut(near, primary):
        await near.answers("CLIENT KILL TYPE master; GET k", b"old", 0.1)
    await annex.agree(*servers)
    with annex.cut(far, primary):
        await near.answers("CLIENT KILL TYPE master", 1)
        await near.shows(1.4, master_link_status="up")
        await near.answers("GET k", b"old", 0.1)
    await annex.is_whole(*servers)
    with annex.cut(far, primary):
        writing = primary.will_answer("SET k new", b"UNCONFIRMED")
        await annex.world.sleep(0.1)
        await near.answers("GET k", b"UNCONFIRMED")
        await writing
        with annex.cut(near, primary):
            await near.answers("CLIENT KILL TYPE master", 1)
            await annex.world.sleep(0.15)
            await near.answers("GET k", b"MASTERDOWN .*may still be undone", 0.1)
        await near.shows(1.5, master_link_status="up")
        await near.answers("GET k", b"UNCONFIRMED")
    await annex.is_whole(*servers)
    await far.answers("GET k", b"new", 0.15)
    for server in chance.sample(servers, 3):
        await server.configure(min_sync_replicas=1)
    await annex.is_whole(*servers)
    await far.stop()
    await annex.write(primary)


@in_annex()
async def switch_group(annex, chance) -> None:
    """The directive can be turned on and off under load, in any order.  Off, it leaves no file and holds no reply."""
    servers = primary, *replicas = await annex.start_shard(3)
    for number, switched in [(1, servers), (0, [primary]), (1, [primary]), (0, servers)]:
        async with annex.busy(primary):
            for server in chance.sample(switched, len(switched)):
                await server.configure(min_sync_replicas=number)
                await annex.world.sleep(chance.choice([0, 0, 0.3, 1.5]) * (len(switched) > 1))
        if number:
            await annex.is_whole(*servers, within_s=6)
    await annex.agree(*servers, within_s=3.5)
    annex.world.require(not any(each.state_file.exists() for each in servers), "A state file is left")
    with annex.cut(primary, *replicas):
        await primary.answers("SET k v", within_s=0.1)


@in_annex(min_sync_replicas=1, appendonly="yes|no", save="3600 1")
async def restart_members(annex, chance) -> None:
    """After SHUTDOWN a member is trusted and needs no snapshot, also on another port or at another address."""
    servers = primary, *replicas = await annex.start_shard(3)
    names = [each.figure("sync_id") for each in servers]
    for stopped in ([chance.choice(replicas)], chance.sample(servers, 3)):
        for server in stopped:
            await server.stop(End.STOP)
        stopped[0].state_file.rename(stopped[0].state_file.with_name("sync-1.state"))
        for server in chance.sample(stopped, len(stopped)):
            await server.boot()
            await server.shows(0, sync_witness=1)
        await annex.is_whole(*servers)
        await annex.write(primary)
        await annex.agree(*servers)
        await primary.shows(0, sync_full=0 if primary in stopped else 2)
    for place in (chance.choice([1, 2]), 0):
        old, servers[place] = servers[place], annex.add()
        await old.stop(End.STOP)
        servers[place].disk.replace_with(old.disk.folder)
        await servers[place].boot(servers[0] if place else None)
        for server in [] if place else servers[1:]:
            await server.follow(servers[0])
        await annex.is_whole(*servers, within_s=6)
    annex.world.require(names == [each.figure("sync_id") for each in servers], "A member has lost its ID")


def _ranked_serials(server) -> set[int]:
    """FORCE ranks a log by its last position.  A power cut may leave writes after that one, which cannot count."""
    log = Path(server.service.persistence.persistence.log.path).read_bytes()
    tail = log.rpartition(position_line(b"").strip())[2]
    return {*server.serials()} - {*map(int, re.findall(rb"serials\r\n\$\d+\r\n(\d+)", tail))}


@in_annex(min_sync_replicas=1, appendonly="yes")
async def crash_members(annex, chance) -> None:
    """After a crash a synced log is trusted, and a written one only without a power cut and if all members run."""
    servers = primary, second, third = await annex.start_shard(3)
    is_synced = annex.settings["appendfsync"] == "always"
    for how in (End.KILL, End.POWER):
        await annex.write(primary)
        await annex.world.sleep(1)  # the logs of the replicas get their bases
        await annex.write(primary)
        for server in servers:
            await server.stop(how)
        for server in (second, primary):
            await server.boot()
            await server.shows(0, sync_witness=int(is_synced))
        await annex.world.sleep(2.5)
        await primary.answers("LLEN serials", range(1, 99) if is_synced else b"MASTERDOWN .*only on missing members")
        await third.boot()
        if how is End.POWER and not is_synced:
            await shows_member(primary, third, "unproven", 3)
            await primary.answers("PING", b"NOQUORUM")
            annex.acknowledged = {serial for each in servers for serial in _ranked_serials(each)}
            await primary.answers("SYNCGROUP FORCE")
        await annex.is_whole(*servers, within_s=6)


@in_annex(min_sync_replicas=1, appendonly="yes")
async def spoil_state_file(annex, chance) -> None:
    """A member does not start with a damaged state file.  A start without the directive deletes the file."""
    servers = _, replica, _ = await annex.start_shard(3)
    await replica.stop(End.STOP)
    text = replica.state_file.read_text()
    annex.strike(Cause.DISK, replica)
    damages = [
        ("group ", "group z"),
        ("promised", "p"),
        ("id ", "id z"),
        ("name ", "name !"),
        ("v2,", "v3,"),
        ("@", "z@"),
    ]
    for old, new in chance.sample(damages, 3):
        replica.state_file.write_text(text.replace(old, new, 1))
        replica.start()
        await replica.ends(1)
    replica.state_file.write_text(text)
    await replica.boot()
    await annex.is_whole(*servers)
    await replica.stop(End.STOP)
    replica.settings["min-sync-replicas"] = "0"
    await replica.boot()
    annex.world.require(not replica.state_file.exists(), f"{replica} keeps its state file")
    await annex.is_whole(*servers, within_s=6)


@in_annex(min_sync_replicas=1, appendonly="yes")
async def copy_members(annex, chance) -> None:
    """A copy of the primary's folder leaves the group alone, and one of a replica's becomes a new member."""
    servers = primary, replica, last = await annex.start_shard(3)
    term, name, twins = primary.figure("sync_term"), replica.figure("sync_id"), [annex.add(), annex.add()]
    for twin, original in zip(twins, (primary, replica), strict=True):
        twin.disk.replace_with(original.disk.folder)
    await twins[0].boot()
    await twins[1].boot(primary)
    await twins[0].shows(2, sync_state="founding")
    await twins[0].answers("LLEN serials", b"NOREPLICAS")
    await twins[0].stop(End.STOP)
    await twins[0].boot()
    with annex.cut(last, primary):
        await last.answers("CLIENT KILL TYPE master", 1)
        await last.follow(twins[0])
        await last.shows(1, sync_problem=".*it has left the replica's group.*")
    await last.follow(primary)
    await twins[0].answers("CONFIG SET min-sync-replicas 0; LLEN serials", 1)
    await annex.is_whole(*servers, twins[1], within_s=8)
    await replica.shows(0, sync_term=term, sync_id=name, master_total_sync_attempts=1)


@in_annex(min_sync_replicas=1, appendonly="yes", repl_timeout=20)
async def meet_strangers(annex, chance) -> None:
    """A member that is cut off may have the last copy, and keeps it until SYNCGROUP LEAVE.  A connected one moves."""
    primary, connected, alone = await annex.start_shard(3)
    data, other = alone.data(), await annex.start(min_sync_replicas=0)
    await other.answers("SET other data")
    with annex.cut(alone, primary, connected):
        await alone.answers("CLIENT KILL TYPE master", 1)
        await alone.follow(other)
        await alone.shows(1, sync_problem=".*not have the data of our.*SYNCGROUP LEAVE.*")
        await other.configure(min_sync_replicas=1)
        await other.shows(1.5, sync_problem=f".*Refused, with the data of another group: {alone.address}.*")
        await annex.world.sleep(0.15)
        await other.answers("PING", b"NOQUORUM")
        alone.require_data(data)
        await alone.answers("SYNCGROUP LEAVE")
    annex.acknowledged.clear()
    await annex.is_whole(other, alone)
    await connected.follow(other)
    await annex.is_whole(other, alone, connected)
    await other.answers("KEYS *", [b"other"])
    await shows_member(primary, connected, "replaced", 4)


@in_annex(min_sync_replicas=1, repl_diskless_sync="yes")
async def attach_newcomer(annex, chance) -> None:
    """A replica without the group's data is not promoted.  A replica of a replica is never a member."""
    servers = primary, first, second = await annex.start_shard(3)
    await primary.configure(repl_diskless_sync_delay=30)
    newcomer = await annex.start(primary)
    await primary.shows(connected_slaves=3)
    await primary.answers(f"SYNCGROUP FORGET {newcomer.address}", b"ERR No member")
    await newcomer.answers("REPLICAOF NO ONE", b"ERR This replica has never had")
    await newcomer.answers("SYNCGROUP FORCE", b"ERR This replica belongs to no group")
    await newcomer.follow(first)
    await annex.write(primary)
    await annex.agree(*servers, newcomer)
    await second.follow(first)
    await second.keeps(1.3, master_host=first.host, master_link_status="down")
    await second.follow(primary)
    await annex.is_whole(*servers, within_s=6.5)
    await newcomer.follow(primary)
    await annex.is_whole(*servers, newcomer)
    await second.stop(End.POWER)
    second.settings["appendonly"] = "no"
    await second.boot()
    await shows_member(primary, second, "synchronising")


@in_annex(min_sync_replicas=1, requirepass="word", appendonly="yes", appendfsync="always", repl_timeout=30)
async def spoil_trials(annex, chance) -> None:
    """What would stop a takeover is shown while the group still serves, by each member."""
    servers = primary, first, second = await annex.start_shard(3)

    async def is_at_risk(server, member, status: str) -> None:
        await shows_member(server, member, status, 7.5)
        for each in servers:
            await each.shows(6, sync_survivable_failures=0, sync_problem="A failover is at risk.*", sync_available=1)
        await annex.write(primary)

    for fault in chance.sample(["network", "password", "right", "log"], 2):
        if fault == "network":
            with annex.cut(first, second):
                await is_at_risk(first, second, "unreachable")
                await primary.shows(2, sync_problem=f".*{first.address} misses {second.address}.*")
        elif fault == "password":
            await primary.configure(masterauth="wrong")
            await is_at_risk(primary, second, "login-refused")
            await primary.configure(masterauth="secret")
        elif fault == "right":
            await second.answers("ACL SETUSER operator -psync")
            await is_at_risk(first, second, "login-refused")
            await second.answers("ACL SETUSER operator +psync")
        else:
            await second.answers("CONFIG SET appendonly no; CLIENT KILL TYPE master", 1)
            await is_at_risk(primary, second, "no-log")
            await second.configure(appendonly="yes")
        await annex.is_whole(*servers, within_s=6)


async def _apply(server, options: str, replication_id: str, refusal: str) -> None:
    tap = await Tap.open(server, "listening-port", 7, *options.split())
    tap.send(f"PSYNC {replication_id} 1")
    await tap.take(f"-NOMASTERLINK [^\n]*{refusal}".encode() if refusal else rb"\n*\+FULLRESYNC", 1)
    tap.close()


@in_annex(min_sync_replicas=1, appendonly="no")
async def apply_to_group(annex, chance) -> None:
    """No server gives its data to one that may have more, and a founder learns from those that it refuses."""
    primary, other_id = await annex.start(), Reign(1, 5, 0).replication_id().decode()
    ledger, identity = primary.replication.group.ledger, f"member {'1' * 16}:{'2' * 16}"
    ours, term = f"capa sync:{ledger.group:06x}", ledger.promised + 9
    await _apply(primary, f"{ours}:{term}:member", "?", "not confirmed")
    await primary.shows(0, sync_state="founding", sync_term=range(term + 1, 1 << 62))
    await _apply(primary, "", other_id, "has lost its data")
    await annex.world.sleep(0.2)
    await primary.answers("PING", b"NOQUORUM")
    await annex.is_whole(primary, replica := await annex.start(primary))
    for server, *case in [
        (primary, f"{ours}:{ledger.promised}:fetch", "?", "has not testified"),
        (primary, f"{ours}:1:member member {ledger.id.decode()}:{'2' * 16}:0", "?", "the same member ID"),
        (primary, f"capa sync:000001:1:member {identity}:0", "?", "does not have the data"),
        (primary, "capa sync:000001:1:member", "?", ""),
        (primary, "", other_id, ""),
        (replica, f"{ours}:1:member {identity}:1", "?", f"the primary of the group is {primary.address}"),
        (replica, f"{ours}:1:member {identity}:0", "?", ""),
        (primary, "", Reign(ledger.group, ledger.promised + 1, 0).replication_id().decode(), "not confirmed"),
        (primary, "", "?", "not confirmed"),
        (primary, "rdb-only 1", "?", ""),
        (replica, f"{ours}:1:member {identity}:1", "?", "follow only its primary"),
    ]:
        await _apply(server, *case)


@in_annex(min_sync_replicas=1, appendonly="no", repl_diskless_load="swapdb|disabled")
async def lead_member(annex, chance) -> None:
    """A replica is a witness from the first byte of a term, shows only what is committed, and keeps its promise."""
    annex.settings["min-sync-replicas"] = "0"
    primary, replica = await Primary.of_new_replica(annex)
    await primary.accept()
    await replica.configure(min_sync_replicas=1)
    for term, offset in [(7, 99), (7, 100), (6, 100)]:
        peer, primary.offset = await primary.greet(1.4), offset
        primary.require_request(peer, "PSYNC ? -1" if (term, offset) == (7, 100) else peer.requests[-1])
        primary.peer, name = peer, Reign(5, term, 100).replication_id()
        peer.send(b"+FULLRESYNC %b %d\r\n%b" % (name, offset, primary.framed(primary.snapshot)))
        if term == 7:
            await replica.shows(1.5, master_link_status="up", sync_witness=int(offset == 100), sync_term=7)
            for value in ("1", "2", "3"):
                committed, reading = primary.offset, replica.will_answer("GET key:1", value.encode())
                await primary.apply(f"REPLCONF GETACK 7,1,1,+a:{value}; REPLCONF GETACK {committed - 1}")
                await replica.holds_back(reading, seconds=0.05)
                await primary.apply(f"REPLCONF GETACK {committed}")
                await replica.releases(reading)
                primary.send("INCR key:1")
                await replica.shows(slave_repl_offset=primary.offset, sync_members="" if committed < 100 else "a:2")
            peer.close()
        await peer.ends()
    await replica.shows(0, sync_term=7, sync_problem=".*a later term has begun.*")


@in_annex(min_sync_replicas=1, **NO_PINGS)
async def idle_in_group(annex, chance) -> None:
    """An idle group only beats and makes its trials.  A busy one waits for no tick.  A new history keeps the group."""
    servers = primary, replica, _ = await annex.start_shard(3)
    for server in servers:
        server.disk.delay_s, server.step_s, annex.network.delay_s = 0.0002, 2e-6, 0.0001
    await annex.world.sleep(1)
    offset, files = primary.offset(), [each.state_file.stat().st_mtime_ns for each in servers]
    visits = int(replica.figure("total_connections_received"))
    await annex.world.sleep(5.5)
    await replica.shows(0, total_connections_received=range(visits + 2, visits + 5), noted="")
    await primary.shows(0, master_repl_offset=range(offset + 200, offset + 400), noted="")
    for count in range(3, 30, 3):
        await primary.releases(*[primary.will_answer("INCR n", range(99)) for _ in range(3)], within_s=0.01)
        await replica.answers("GET n", b"%d" % count, 0.02)
    annex.world.require(files == [each.state_file.stat().st_mtime_ns for each in servers], "A state is saved in vain")
    term = int(primary.figure("sync_term"))
    await primary.answers("DEBUG CHANGE-REPL-ID")
    await annex.is_whole(*servers)
    await primary.shows(0, sync_full=4, sync_term=term + 1)
    await replica.answers("REPLICAOF NO ONE", within_s=0.15)
