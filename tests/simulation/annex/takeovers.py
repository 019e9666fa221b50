"""A synchronous group that changes its primary, or must not."""

import re

from simulation.annex.members import shows_member
from simulation.annex.servers import SOON_S, in_annex
from simulation.annex.stand_ins import Impostor, Responder, bulk
from simulation.machine import PORT
from simulation.process import End

#: What a member that is none may say for a testimony.
NONSENSE = [b"+1 2\r\n", b"+x - 0 0 -\r\n", b"+1 1:1 0 0 - id - 0\r\n", b"HTTP/1.1 400\r\n", b":1\r\n"]


def _hold_stream(primary, replica) -> None:
    """No further byte leaves on the present connection, but a new one works."""
    for transport in primary.network.transports:
        if transport.owner is primary.process and transport.other.owner is replica.process:
            transport.window_bytes = 0


async def _promote_late_replica(annex, primary, witness, late, how: End | None) -> None:
    """`how` the primary ends; without an end it is only out of the candidate's reach."""
    with annex.cut(late, primary):
        await annex.write(primary, annex.chance.choice([20, 40_000]))
        async with annex.busy(primary, late):
            if how is not None:
                await primary.stop(how)
            await late.promote()
            await late.shows(0, sync_state="primary")
            await witness.shows(4, master_host=late.host, master_link_status="up")
    await late.shows(1, sync_available=1)
    await annex.write(late)
    await annex.agree(late, witness)
    term = late.figure("sync_term")
    if how is not None:
        await primary.boot()
    is_apart = annex.chance.random() < 0.5
    with annex.cut(primary, *[late] * is_apart):
        has_lost = is_apart and primary.figure("sync_witness") == "0"
        reason = "only on missing members.*" if has_lost else "Let this server follow it."
        await primary.shows(5.5, sync_state="candidate", sync_problem=f".*{reason}")
        await primary.answers("LLEN serials", b"MASTERDOWN")
        await primary.answers("PING", b"NOQUORUM")
        await late.keeps(0.8, sync_term=term, sync_available=1)
    await primary.follow(late)
    await annex.is_whole(late, witness, primary, within_s=6)


@in_annex(min_sync_replicas=1, repl_timeout=20)
async def promote_late_member(annex, chance) -> None:
    """A candidate fetches what it lacks, the other replica finds it, and the former primary does not displace it."""
    primary, witness, late = await annex.start_shard(3)
    await _promote_late_replica(annex, primary, witness, late, chance.choice([End.KILL, End.POWER]))
    await _promote_late_replica(annex, late, primary, witness, None)


@in_annex(min_sync_replicas=1, repl_timeout=20)
async def promote_beside_foreigner(annex, chance) -> None:
    """A replica without the directive counts, is fenced by REPLICAOF, and gives its data.  It can get the directive."""
    primary = await annex.start()
    foreigner, late = await annex.start(primary, min_sync_replicas=0), await annex.start(primary)
    await annex.is_whole(primary, foreigner, late)
    with annex.cut(late, primary):
        await annex.write(primary)
        await primary.stop()
        await late.configure(sync_replication_timeout=4000)
        await late.answers("REPLICAOF NO ONE", within_s=4)
    await annex.agree(late, foreigner, within_s=3.5)
    await primary.boot(late)
    await annex.is_whole(late, foreigner, primary, within_s=6)
    await foreigner.answers("ACL SETUSER operator -replicaof")
    await shows_member(late, foreigner, "not-fenceable", 6.5)
    await foreigner.configure(min_sync_replicas=1)
    await annex.is_whole(late, foreigner, primary, within_s=7)


@in_annex(min_sync_replicas=1, appendonly="yes", repl_timeout=20)
async def force_takeover(annex, chance) -> None:
    """With too many members missing a promotion names them and changes nothing.  FORCE takes the newest data."""
    servers = primary, lost, newest, late = await annex.start_shard(4)
    term, missing = late.figure("sync_term"), " ".join(sorted([primary.address, lost.address])).encode()
    with annex.cut(late, primary):
        await annex.write(primary)
        await newest.shows(master_repl_offset=range(primary.offset(), 1 << 62))
        for server in (primary, lost):
            await server.stop()
        reason = b"NOQUORUM .*Missing: %b .no answer.*reach: %b.*FORCE" % (missing, newest.address.encode())
        await late.answers("REPLICAOF NO ONE", reason, 4)
        await late.answers("CONFIG GET replicaof", [b"replicaof", primary.host.encode()])
        for server in (newest, late):
            await server.shows(0, role="slave", sync_term=term, master_host=primary.host)
        await newest.shows(3, sync_problem=f"Not connected to the primary.*Missing: {missing.decode()}.*")
        await late.promote("SYNCGROUP FORCE")
    await late.answers("GET k", b"NOREPLICAS")
    await late.answers("SYNCGROUP FORCE", within_s=SOON_S)
    if chance.random() < 0.5:
        await late.stop(End.STOP)
        await late.boot()
    await newest.follow(late)
    await annex.is_whole(late, newest)
    await annex.write(late)
    for server in (primary, lost):
        await server.boot(late)
    await annex.is_whole(*reversed(servers))


@in_annex(min_sync_replicas=1, appendonly="yes", appendfsync="always", repl_timeout=2)
async def break_pair(annex, chance) -> None:
    """The primary of a pair replaces its replica by itself.  The replica needs its primary, or an order."""
    primary, replica = await annex.start_shard(2)
    for way in chance.sample(["substitute", "return", "SYNCGROUP FORCE", "SYNCGROUP FORGET"], 4):
        await annex.write(primary)
        lost = replica if way == "substitute" else primary
        await lost.stop()
        if way == "substitute":
            await primary.keeps(2.6, sync_voters=".*,.*")
            await primary.answers("GET k", b"NOREPLICAS .*attach a new replica")
        else:
            await (primary := replica).promote()
            await primary.shows(1, sync_problem=".*may have gone on without this server.*")
            await primary.answers("GET k", b"MASTERDOWN")
            await primary.answers("PING", b"PONG")
        if way.startswith("SYNCGROUP"):
            await primary.answers(way + f" {lost.address}" * way.endswith("FORGET"))
            await primary.shows(1.5, sync_state="founding")
        replica = lost if way == "return" or (way != "substitute" and chance.random() < 0.5) else annex.add()
        await replica.boot(primary)
        await annex.is_whole(primary, replica)


@in_annex(min_sync_replicas=1, appendonly="no")
async def return_with_less(annex, chance) -> None:
    """A primary that comes back with older data, or with an empty folder, fetches the rest before it serves."""
    servers = await annex.start_shard(chance.choice([2, 3]))
    primary = servers[0]
    for lost, keeps_folder in chance.sample([(primary, True), (primary, False), (servers[1], False)], 3):
        await primary.answers("SAVE")
        await annex.write(primary)
        await lost.stop()
        if not keeps_folder:
            lost.disk.replace_with(None)
        await lost.boot()
        async with annex.busy(primary):
            await primary.shows(6, sync_available=1)
        await annex.is_whole(*servers, within_s=7)


@in_annex(min_sync_replicas=1, appendonly="no", repl_timeout=20)
async def fail_state_file(annex, chance) -> None:
    """A promise that is not on disk does not count.  The problem is listed, and passes when the disk works again."""
    servers = primary, first, second = await annex.start_shard(3)
    for step in chance.sample(["candidate", "handover", "witness", "roster"], 2):
        failing = {"witness": second, "roster": primary}.get(step, first)
        annex.world.tell("operator", f"the disk of {failing} fails: {step}")
        failing.disk.failing = {chance.choice(["write", "sync"]): 1}
        if step == "candidate":
            await first.answers("REPLICAOF NO ONE", b"NOQUORUM .*(state cannot be saved|another server)")
        elif step == "handover":
            await primary.answers(f"FAILOVER TO {first.host} {PORT}")
            await primary.shows(1, master_failover_state="no-failover", role="master")
        elif step == "witness":
            with annex.cut(primary, first, second):
                await first.answers("REPLICAOF NO ONE", b"NOQUORUM .*unable to save its state", 6)
        else:
            await second.stop()
            await annex.world.sleep(0.05)
            await primary.answers(f"SYNCGROUP FORGET {second.address}", b"ERR The order holds only until a restart")
            await primary.shows(1, sync_state="candidate")
            await second.boot()
        await failing.shows(0, problems="sync_state_file")
        failing.disk.heal()
        await failing.shows(1.3, problems="(?!.*sync_state_file).*")
        await annex.is_whole(*servers, within_s=9)
        await annex.write(primary)


@in_annex(min_sync_replicas=1, repl_timeout=20)
async def compete(annex, chance) -> None:
    """Replicas that are promoted at the same moment lose no write, and the last one of them leads."""
    servers = await annex.start_shard(3)
    primary = servers[0]
    for _ in range(3):
        async with annex.busy(*servers):
            asking = []
            for server in [each for each in servers if each is not primary]:
                asking.append(annex.world.spawn(server.ask("REPLICAOF NO ONE")))
                await annex.world.sleep(annex.network.delay_s * chance.uniform(0, 6))
            replies = [(await each)[0] for each in asking]
            annex.world.require(b"OK" in replies, f"Nobody wins: {replies}")
            leaders = [each for each in servers if each.figure("sync_state") == "primary"]
            primary = max(leaders, key=lambda each: int(each.figure("sync_term")))
            for server in [each for each in servers if each is not primary]:
                await server.follow(primary)
        await annex.is_whole(primary, *[each for each in servers if each is not primary])


@in_annex(min_sync_replicas=1, repl_timeout=20)
async def hand_over_in_group(annex, chance) -> None:
    """FAILOVER passes the next term on, and the other replica follows.  FORCE to a replica that lags is aborted."""
    old, new, third = await annex.start_shard(3)
    term = int(old.figure("sync_term"))
    async with annex.busy(old, new):
        await annex.world.sleep(0.1)
        await old.answers(f"FAILOVER TO {new.host} {PORT}")
        await new.shows(0.6, sync_term=term + 1, sync_available=1)
    await annex.is_whole(new, old, third)
    await new.shows(0, sync_full=0)
    await old.shows(0, sync_unconfirmed_replies=0)
    _hold_stream(new, third)
    await annex.write(new)
    await new.answers(
        f"FAILOVER TO {third.host} {PORT} FORCE TIMEOUT 300; SYNCGROUP FORCE", b"ERR SYNCGROUP not allowed"
    )
    await third.keeps(1, role="slave")
    await annex.is_whole(new, old, third, within_s=8)


@in_annex(min_sync_replicas=1, appendonly="no")
async def fence_by_hand(annex, chance) -> None:
    """A member tells its state in the old form and the new.  Once it has promised a later term, the primary yields."""
    servers = primary, replica, _ = await annex.start_shard(3)
    group, term = re.search(r"group (\w+)", replica.state_file.read_text())[1], int(primary.figure("sync_term"))
    for server in (primary, replica):
        head = f"{term} {term}:\\d+ \\d+ {int(server is primary)} "
        await server.answers(f"REPLCONF fence {group}:0", f"{head}{term},\\d+,1(,\\+[\\d.:]+){{3}}$".encode())
        tail = f"v2,\\S+ {server.figure('sync_id')} {term}:\\d+ 0 1 - -$"
        await server.answers(f"REPLCONF fence {group}:0 ids yes", (head + tail).encode())
    await replica.answers(f"REPLCONF fence 000000:{term + 9}", b"ERR This server belongs to another group")
    await replica.answers("REPLCONF fence group", b"ERR syntax")
    for fenced in chance.sample([primary, replica], 2):
        term = int(primary.figure("sync_term")) + 9
        await fenced.answers(f"REPLCONF fence {group}:{term}", b"%d " % term)
        annex.world.require(
            f"promised {term}\n" in fenced.state_file.read_text(), f"{fenced} has not saved its promise"
        )
        await primary.shows(0 if fenced is primary else 1.4, sync_state="candidate", sync_term=term)
        await primary.answers("LLEN serials", b"MASTERDOWN")
        await primary.keeps(2.2, sync_term=term)
        await annex.is_whole(*servers, within_s=5)


@in_annex(min_sync_replicas=1, appendonly="no", sync_replication_timeout=300)
async def hear_nonsense(annex, chance) -> None:
    """Whatever answers at the address of a dead member is no witness."""
    primary, dead, candidate = await annex.start_shard(3)
    for server in (primary, dead):
        await server.stop()
    impostor, term = Impostor(annex, dead.host), candidate.figure("sync_term")
    for answer in NONSENSE:
        asking = candidate.will_answer("REPLICAOF NO ONE", b"NOQUORUM .*only on missing members")
        while not asking.called:
            await annex.world.sleep(0.02)
            while impostor.peers and b"fence" in impostor.peers[0].data:
                impostor.peers.pop(0).send(b"+OK\r\n" + answer)
    await candidate.shows(0, role="slave", sync_term=term)
    impostor.peers.clear()
    peer = await impostor.accept(3.5)
    await peer.take(b".*fence")
    peer.send(b"+OK\r\n$9000000\r\n" + bytes(1_100_000))
    await peer.ends(0.7)


@in_annex(min_sync_replicas=1, repl_backlog_size=16384, repl_diskless_sync="yes", repl_diskless_load="swapdb")
async def interrupt_takeover(annex, chance) -> None:
    """A candidate that cannot finish its fetch stays the replica that it was, and says why.  Later it succeeds."""
    primary, source, late = await annex.start_shard(3)
    group = re.search(r"group (\w+)", late.state_file.read_text())[1]
    await source.configure(repl_diskless_sync_delay=60)
    with annex.cut(late, primary):
        await annex.write(primary, 70_000)
        await primary.stop()
        for way in chance.sample(["silence", "term", "order"], 3):
            reason = {"term": b"another server", "order": b"told to follow another"}.get(way, b"")
            asking = late.will_answer("REPLICAOF NO ONE", b"NOQUORUM .*" + reason)
            await source.shows(3, slave0=".*state=wait_bgsave.*")
            await late.answers("LLEN serials", b"MASTERDOWN")
            if way == "silence":
                with annex.cut(late, source):
                    await late.releases(asking, within_s=4.5)
            elif way == "term":
                await late.ask(f"REPLCONF fence {group}:{int(late.figure('sync_term')) + 1}")
            else:
                await late.answers(f"REPLICAOF {primary.host} 1; REPLICAOF {primary.host} {PORT}")
            await late.releases(asking)
            await late.shows(0, role="slave", master_host=primary.host, sync_state="replica")
            await source.shows(1, connected_slaves=0)
        await source.configure(repl_diskless_sync_delay=0)
        await late.promote()
    await primary.boot(late)
    await annex.is_whole(late, source, primary, within_s=6)


@in_annex(min_sync_replicas=1, appendonly="yes", repl_timeout=20)
async def give_up_group(annex, chance) -> None:
    """A primary that forgets all its replicas begins a new group.  Without the directive a candidate stops trying."""
    primary, first, second = await annex.start_shard(3)
    for server in (first, second):
        await server.stop()
    await primary.shows(sync_problem=".*SYNCGROUP FORCE.*")
    for server in (first, second):
        await primary.keeps(0.5, sync_state="primary")
        await primary.answers(f"SYNCGROUP FORGET {server.address}")
    await primary.shows(1.5, sync_state="founding")
    for server in (first, second):
        await server.boot()
    await annex.is_whole(primary, first, second)
    for server in (primary, first):
        await server.stop()
    asking = second.will_answer("REPLICAOF NO ONE", b"NOQUORUM .*has left its group")
    await second.holds_back(asking)
    await second.configure(min_sync_replicas=0)
    await second.releases(asking)
    await second.promote()
    await annex.write(second)


@in_annex(min_sync_replicas=1, appendonly="yes", repl_timeout=20)
async def promote_foreigner(annex, chance) -> None:
    """A primary without the directive is not displaced, and replicates asynchronously also to former members."""
    primary = await annex.start()
    foreigner, member = await annex.start(primary, min_sync_replicas=0), await annex.start(primary)
    await annex.is_whole(primary, foreigner, member)
    await annex.write(primary)
    await annex.agree(primary, foreigner, member)
    await primary.stop(End.STOP)
    await foreigner.promote()
    await member.follow(foreigner)
    await annex.write(foreigner)
    await annex.agree(foreigner, member)
    await member.shows(0, sync_state="none")
    await member.answers("LLEN serials", 2, 0.1)
    await primary.boot()
    await primary.shows(2, sync_problem=f".*{foreigner.address} is the primary.*")
    await foreigner.keeps(1, role="master")
    await annex.agree(foreigner, await annex.start(member), member)
    await member.promote()
    await member.shows(sync_state="founding|primary")


@in_annex(min_sync_replicas=1, appendonly="no", sync_replication_timeout=300)
async def question_impostor(annex, chance) -> None:
    """A candidate whose only witness fails at some step stays a replica, and says why without waiting for a timeout."""
    primary = await annex.start()
    witness, candidate = await annex.start(primary, min_sync_replicas=0), await annex.start(primary)
    await annex.is_whole(primary, witness, candidate)
    term, state = int(primary.figure("sync_term")), b"role:slave\nmaster_replid:%b\n" % primary.replication.history.id
    for server in (primary, witness):
        await server.stop()
    impostor, unknown = Responder(annex, witness.host), {b"REPLCONF": b"-ERR Unrecognized REPLCONF option\r\n"}
    ahead, survey = b"+%d %d:9999999 9999999 0 -\r\n" % (term, term), rb"REPLCONF fence \w+:0 "
    for script, reason in [
        (unknown | {b"INFO": b"-NOPERM\r\n"}, b"refuses our masteruser"),
        (unknown | {b"INFO": bulk(state + b"master_link_down_since_seconds:-1")}, b"has restarted"),
        (unknown | {b"INFO": bulk(state), b"REPLICAOF": b"-NOPERM\r\n"}, b"refuses our masteruser"),
        ({b"REPLCONF": b"?\r\n"}, b"loading, busy"),
        ({survey: ahead, b"REPLCONF": b"-ERR another group\r\n"}, b"without this member's state"),
        ({survey: ahead, b"REPLCONF": b"+%d - 0 0 -\r\n" % (1 << 50)}, b"a later term"),
        ({b"REPLCONF fence": ahead, b"PSYNC": b"-NOPERM\r\n"}, b"refuses to send"),
        ({survey: ahead}, b"state cannot be saved"),
    ]:
        impostor.script, candidate.disk.failing = script | {b"": b"+OK\r\n"}, {"write": int(b"saved" in reason)}
        await candidate.answers("REPLICAOF NO ONE", b"NOQUORUM .*" + reason, 1.2)
        await candidate.shows(0, role="slave", master_host=primary.host)
    group = candidate.replication.group.ledger.group
    await candidate.answers(f"REPLCONF fence {group:06x}:{term}", b"ERR The state cannot be saved")
