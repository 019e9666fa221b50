"""The primary's side of full and partial synchronisations."""

from itertools import product
from pathlib import Path

from simulation.annex.servers import LIBRARY, NO_PINGS, SOON_S, in_annex
from simulation.annex.stand_ins import Tap, stream_of
from simulation.contents import DEFINITIONS
from simulation.machine import PORT
from simulation.mishaps import stall_machine
from simulation.process import End
from simulation.wire import commands_in

#: The backlog may have so much more than its size.
SLACK_BYTES = 32 * 1024
#: The options of REPLCONF and the requests of tools and old replicas.
REQUESTS = [
    ([], "SYNC; SYNC"),
    ([], "PSYNC ? -1; PSYNC ? -1"),
    (["capa", "eof"], "PSYNC ? -1"),
    (["rdb-only", 1], "SYNC"),
    (["capa", "eof", "rdb-only", 1], "SYNC"),
    (["rdb-only", 1, "rdb-filter-only", "functions"], "SYNC"),
    (["rdb-only", 1, "rdb-filter-only", ""], "SYNC"),
]


@in_annex(**NO_PINGS)
async def copy_as_tools(annex, chance) -> None:
    """Clients that ask at about the same time each get the snapshot and the stream that they have asked for."""
    primary, reader, taps = await annex.start(), annex.add(appendonly="no"), []
    await primary.answers([["FUNCTION", "LOAD", LIBRARY]], b"annex")
    await primary.answers("HSETEX h EX 9000 FIELDS 1 f v", 1)
    await annex.write(primary, 5000)
    async with annex.busy(primary):
        for options, request in chance.sample(REQUESTS, len(REQUESTS)):
            taps.append((await Tap.open(primary, *options), options, request))
            taps[-1][0].send(request)
        snapshots = [await tap.take_snapshot(4) for tap, _, _ in taps]
    await annex.write(primary)
    for (tap, options, request), snapshot in zip(taps, snapshots, strict=True):
        is_streamed = "eof" in options and annex.settings["repl-diskless-sync"] == "yes"
        is_right = (tap.is_streamed, tap.offset is None) == (is_streamed, request.startswith("SYNC"))
        annex.world.require(is_right and not (is_streamed and tap.data), f"{request} {options} gets another form")
        if "rdb-only" not in options:
            tap.send("REPLCONF ACK 0")
        Path(reader.disk.folder, "dump.rdb").write_bytes(snapshot)
        await reader.boot()
        await annex.world.sleep(0.1)
        if "rdb-only" not in options:
            await reader.ask(commands_in(tap.data))
            reader.require_data(primary.data())
            await primary.shows(
                0, master_repl_offset=primary.offset() if tap.offset is None else tap.offset + len(tap.data)
            )
        elif "rdb-filter-only" in options:
            reader.require_data({DEFINITIONS: primary.data()[DEFINITIONS]} if options[-1] else {})
        else:
            serials = reader.serials()
            annex.world.require(serials and serials == primary.serials()[: len(serials)], "A snapshot lacks writes")
        annex.world.require(not ("rdb-only" in options and tap.data), "A client gets more than its snapshot")
        tap.close()
        await reader.stop()
        await primary.shows(0, problems="")
    await primary.shows(sync_full=len(taps), sync_partial_err=0)
    await annex.agree(primary)


async def _ask_to_continue(primary, replication_id: str, first: int, rest: bytes | None) -> None:
    """`rest` is what the backlog must send from that byte on; None demands a full synchronisation."""
    knows_ids = primary.site.chance.random() < 0.5
    tap = await Tap.open(primary, *["capa", "psync2"] * knows_ids)
    counter = "sync_partial_err" if rest is None else "sync_partial_ok"
    before = int(primary.figure(counter))
    tap.send(f"PSYNC {replication_id} {first}")
    if rest is None:
        await tap.take(rb"\n*\+FULLRESYNC", 1)
    else:
        await tap.take(rb"\+CONTINUE%b\r\n" % (f" {primary.figure('master_replid')}".encode() * knows_ids))
        offsets = [int(each[2]) for each in (await primary.ask("ROLE"))[0][2]]
        primary.world.require(first - 1 in offsets, f"{primary} does not count what a replica has already")
        await primary.site.demand(lambda: f"{primary} sends other bytes from its backlog" * (tap.data != rest), 2)
    await primary.shows(0, **{counter: before + 1})
    tap.close()


@in_annex(repl_backlog_size="40000|300000", appendonly="no", **NO_PINGS)
async def search_backlog(annex, chance) -> None:
    """The backlog keeps its size, also a new one, and continues exactly from the bytes that INFO says it has."""
    primary = await annex.start()
    tap = await Tap.online(primary)
    for size in (int(annex.settings["repl-backlog-size"]), chance.choice([16384, 20000]), 100_000):
        await primary.configure(repl_backlog_size=size)
        await primary.shows(0, repl_backlog_histlen=range(size + SLACK_BYTES))
        for _ in range(6):
            await annex.write(primary, chance.randrange(size // 5, size // 2 + 50_000))
        await annex.demand(
            lambda: "the stream has another length" * (tap.offset + len(tap.data) != primary.offset()), 2
        )
        await primary.shows(repl_backlog_histlen=range(size, size + SLACK_BYTES))
        name, first, end = (
            primary.figure("master_replid"),
            int(primary.figure("repl_backlog_first_byte_offset")),
            primary.offset(),
        )
        for start in (first, end - chance.randrange(size), end + 1):  # older bytes may go at any time
            await _ask_to_continue(primary, name, start, tap.data[start - 1 - tap.offset :])
    for asked in ((name, first - 1), (name, end + 2), ("1" * 40, end + 1), ("0" * 40, 0)):
        await _ask_to_continue(primary, *asked, None)
    tap.close()
    await annex.agree(primary)


@in_annex(repl_backlog_ttl=2, appendonly="no", save="3600 1")
async def outlive_backlog(annex, chance) -> None:
    """Only a primary frees its backlog, and only after repl-backlog-ttl without replicas.  Then its history ends."""
    primary, replica = await annex.start_shard(2)
    await replica.keeps(3.2, repl_backlog_active=1)
    name = primary.figure("master_replid")
    await replica.stop(End.STOP)
    await primary.keeps(1.7, repl_backlog_active=1, master_replid=name)
    await primary.shows(1.6, repl_backlog_active=0, master_replid=f"(?!{name}).*")
    await annex.write(primary)
    await replica.boot()
    await annex.agree(primary, replica)
    await primary.configure(repl_backlog_ttl=0)
    await replica.promote()
    await replica.keeps(1.7, repl_backlog_active=1)
    await primary.shows(0, repl_backlog_active=1, sync_full=2)


@in_annex(repl_backlog_size=16384)
async def fall_behind(annex, chance) -> None:
    """A slow replica gets all of the stream, unless that passes its output limit."""
    primary, replica = await annex.start_shard(2)
    for cuts, limit in enumerate(["replica 0 0 0", "replica 100kb 0 0"]):
        await primary.configure(client_output_buffer_limit=limit)
        stall = annex.world.spawn(stall_machine(annex, replica, 1.5))
        for _ in range(6):
            await annex.write(primary, 60_000)
        await primary.shows(connected_slaves=1 - cuts, client_output_buffer_limit_disconnections=cuts)
        annex.event = "clients_closed_at_limit" * cuts
        await stall
        await annex.agree(primary, replica)
        await primary.shows(sync_full=1 + cuts, sync_partial_ok=0, repl_backlog_histlen=range(16384 + SLACK_BYTES))


@in_annex(repl_timeout=2, appendonly="no", min_replicas_max_lag=1)
async def fall_silent(annex, chance) -> None:
    """A replica is pinged, counts while it is heard, and is cut after repl-timeout.  One that used SYNC is not."""
    primary = await annex.start()
    tap, plain = await Tap.online(primary), await Tap.open(primary)
    plain.send("SYNC")
    await plain.take_snapshot()
    for _ in range(5):
        tap.send(b"\n")
        await annex.world.sleep(0.5)
    annex.world.require(tap.data.count(stream_of("PING")) in (2, 3, 4), f"{primary} does not ping each second")
    await primary.configure(min_replicas_to_write=1)
    await annex.write(primary)
    await primary.shows(1, min_slaves_good_slaves=0)
    await annex.world.sleep(0.1)
    await primary.answers("SET k v", b"NOREPLICAS")
    await primary.shows(0, noted="too_few_replicas")
    tap.send("REPLCONF ACK 0")
    await primary.keeps(0.7, min_slaves_good_slaves=1)
    await annex.write(primary)
    await primary.keeps(0.9, connected_slaves=2)
    await tap.ends(0.8)
    await primary.configure(min_replicas_max_lag=0)
    await annex.write(primary)
    await primary.shows(0, connected_slaves=1)
    await primary.configure(min_replicas_max_lag=9)
    await primary.answers("CLIENT KILL TYPE replica; REPLICAOF nobody 1; REPLICAOF NO ONE; SET k v", b"NOREPLICAS")


@in_annex(repl_timeout=3, rdbcompression="no", appendonly="no")
async def stall_snapshot(annex, chance) -> None:
    """A client that does not read its snapshot is cut after repl-timeout.  With a file it holds up no other."""
    primary = await annex.start()
    primary.disk.delay_s, primary.step_s = 0.0002, 2e-6  # so that a snapshot takes little of the time
    await primary.answers([["SETRANGE", f"long:{number}", 800_000, "x"] for number in range(3)], 800_001)
    for is_streamed in chance.sample([True, False], 2):
        await primary.configure(repl_diskless_sync="yes" if is_streamed else "no")
        tap = await Tap.open(primary, "listening-port", PORT, "capa", "eof")
        tap.transport.pauseProducing()
        tap.send("PSYNC ? -1")
        await primary.shows(1, slave0=".*state=send_bulk.*")
        began_s, replica = annex.world.now, await annex.start(primary)
        await primary.answers(f"FAILOVER TO {tap.host} {PORT}", b"ERR FAILOVER target replica is not online")
        await replica.shows(0 if is_streamed else 2.4, master_link_status="down" if is_streamed else "up")
        await primary.keeps(max(began_s + 2.6 - annex.world.now, 0), slave0=f"ip={tap.host},.*")
        await tap.ends(1)
        await annex.agree(primary, replica, within_s=4)
        await replica.shows(0, master_total_sync_attempts=1)
        await replica.stop()


@in_annex(repl_diskless_sync="yes", repl_diskless_sync_delay=2, appendonly="no")
async def share_snapshot(annex, chance) -> None:
    """A snapshot waits for more replicas until its delay is over or it has enough, and then serves them all."""
    primary = await annex.start()
    await annex.write(primary)
    for most in (0, 2):
        await primary.configure(repl_diskless_sync_max_replicas=most)
        first = await annex.start(primary)
        await primary.keeps(0.9, slave0=".*state=wait_bgsave.*")
        await primary.answers("WAIT 1 1", 0)
        second = await annex.start(primary)
        if not most:
            await primary.keeps(0.7, slave0=".*state=wait_bgsave.*")
        await annex.agree(primary, first, second, within_s=0.9)
        await first.stop()
        await second.stop()


@in_annex(appendonly="no")
async def fail_snapshot(annex, chance) -> None:
    """A snapshot that fails is reported and tried again each second.  The replica keeps its data meanwhile."""
    primary, replica = await annex.start(), await annex.start()
    await annex.write(primary, 3000)
    faults = [("no", "write"), ("no", "open"), ("no", "read"), ("yes", "write"), ("yes", "open")]
    for is_streamed, kind in chance.sample(faults, 3):
        policy = "require-fork" if is_streamed == "yes" else chance.choice(["require-fork", "prefer-forkless"])
        await primary.configure(repl_diskless_sync=is_streamed, forkless_policy=policy)
        await replica.promote()
        await replica.answers("SET own key")
        annex.world.tell("operator", f"the disk of {primary} fails: {kind}")
        data, primary.disk.failing, primary.disk.failures = replica.data(), {kind: 1}, 0
        await replica.follow(primary)
        await primary.shows(1, problems="snapshot_for_replicas")
        await replica.keeps(1.5, master_link_status="down")
        annex.world.require(primary.disk.failures <= 4, f"{primary} repeats a snapshot without a pause")
        replica.require_data(data)
        primary.disk.heal()
        await annex.agree(primary, replica, within_s=3)


@in_annex(appendonly="no", **NO_PINGS)
async def serve_old_replica(annex, chance) -> None:
    """A replica that may not know the expiry of fields, and breaks off, is refused while a hash has one."""
    primary = await annex.start()
    await primary.answers("HSET h f v; HEXPIRE h 9000 FIELDS 1 f", [1])
    for port, (version, head) in enumerate([("9.0.0", b"VALKEY080"), ("8.1.0", b"REDIS0012")], 1):
        await primary.shows(0, problems="")
        tap = await Tap.open(primary, "listening-port", port, "ip-address", "old", "version", version)
        tap.send("PSYNC ? -1")
        annex.world.require((await tap.take_snapshot()).startswith(head), f"Version {version} does not get {head}")
        await primary.shows(0, slave0=f"ip=old,port={port},.*")
        tap.close()
        await primary.shows(connected_slaves=0)
    await primary.shows(0, problems="old_replica")
    tap = await Tap.open(primary, "listening-port", port, "ip-address", "old")
    tap.send("PSYNC ? -1")
    await tap.take(rb"-NOMASTERLINK Hashes[^\n]*\n")
    await primary.answers("DEL h", 1)
    tap.send("PSYNC ? -1")
    await tap.take_snapshot()
    tap.send("REPLCONF ACK 0")
    await primary.shows(problems="")


async def _start_chain(annex) -> list:
    chain = await annex.start_shard(2)
    chain.append(await annex.start(chain[1]))
    await annex.agree(*chain)
    return chain


@in_annex(appendonly="no", save="3600 1", **NO_PINGS)
async def restart_chain(annex, chance) -> None:
    """After a restart from an RDB file no server of a chain needs a snapshot."""
    chain = primary, middle, _ = await _start_chain(annex)
    for server in chance.sample(chain, 3):
        await primary.shows(1.3, slave0=f".*offset={primary.offset()},.*")
        before = {each: 0 if each is server else each.figure("sync_full") for each in (primary, middle)}
        await server.stop(End.STOP)
        await server.boot()
        await annex.agree(*chain, within_s=3.5)
        await annex.write(primary)
        await annex.agree(*chain)
        for each, count in before.items():
            await each.shows(0, sync_full=count)


@in_annex(**NO_PINGS)
async def promote_in_chain(annex, chance) -> None:
    """A promoted replica continues the old history up to the promotion, and not a byte further."""
    old, new, last = await _start_chain(annex)
    name, offset = old.figure("master_replid"), old.offset()
    await new.promote()
    await new.shows(0, master_replid2=name, second_repl_offset=offset + 1, master_replid=f"(?!{name}).*")
    await _ask_to_continue(new, name, offset + 1, b"")
    await annex.write(new)
    await old.follow(new)
    await annex.agree(new, old, last)
    await new.shows(0, sync_full=1)
    await _ask_to_continue(new, name, offset + 2, None)
    await last.follow(old)
    await new.answers("DEBUG CHANGE-REPL-ID; SET only here; CLIENT KILL TYPE replica", range(1, 4))
    await annex.agree(new, old, last, within_s=3.5)
    await new.shows(0, sync_full=3, master_replid2="0" * 40, second_repl_offset=-1)
    await old.shows(0, master_replid2="0" * 40)


@in_annex(**NO_PINGS)
async def follow_late_replica(annex, chance) -> None:
    """A replica that is ahead of its new primary keeps its data and waits.  One without a primary serves none."""
    primary, late, ahead = await annex.start_shard(3)
    with annex.cut(late, primary):
        await annex.write(primary)
        await ahead.shows(master_repl_offset=primary.offset())
        await ahead.follow(late)
        await ahead.keeps(1.3, master_link_status="down", slave_repl_offset=primary.offset())
        await late.answers("CLIENT KILL TYPE master; PSYNC ? -1", b"NOMASTERLINK", SOON_S)
    await annex.agree(primary, late, ahead, within_s=3.5)
    await late.shows(0, sync_full=0, sync_partial_ok=1)


@in_annex(appendonly="no", rdbcompression="no", repl_backlog_size=16384, **NO_PINGS)
async def sweep_snapshot(annex, chance) -> None:
    """Whichever call fails, a replica gets a whole snapshot or none.  Its pieces fit any limit, and nothing is left."""
    primary, unsent = await annex.start(), []
    primary.disk.usual_delay_s, primary.step_s, annex.event = 0.001, 2e-6, "snapshot_for_replicas"
    await primary.answers("SETRANGE long 200000 x", 200_001)
    replicas = primary.replication.primary.replicas
    primary.on_turn.append(lambda: unsent.extend(each.session.connection.unsent_bytes() for each in replicas))
    for calls, has_fork in product([0, 1, 2, 3, 4, 6, 999], [True, False]):
        limit, is_streamed = chance.choice(["replica 99000 0 0", "replica 0 99000 60"]), calls == 999 and has_fork
        policy = "require-fork" if has_fork else "prefer-fork"
        await primary.configure(client_output_buffer_limit=limit, forkless_policy=policy, repl_diskless_sync="yes")
        tap = await Tap.open(primary, *["capa", "eof"] * is_streamed)
        primary.disk.heal()
        primary.refuses_forks, primary.disk.spared_calls, primary.disk.failures = not has_fork, calls, 0
        primary.disk.failing = dict.fromkeys(["open", "write", "read"], 1)
        primary.disk.fails_while = lambda: not primary.disk.failures
        tap.send("PSYNC ? -1; PING; REPLICAOF host 1")  # a replica gets no replies, and gives no orders
        await annex.demand(lambda tap=tap: "no snapshot" * (not tap.lost_s and len(tap.data) < 200_000), 3)
        await annex.world.sleep(0.1)
        if tap.lost_s:
            annex.world.require(primary.disk.failures, f"{primary} cuts a replica without a cause")
            await primary.shows(0, problems=annex.event)
        else:
            annex.world.require((await tap.take_snapshot())[-9] == 255 and not tap.data, "A snapshot has another end")
        tap.close()
        await annex.agree(primary)
    annex.world.require(max(unsent) < 99_000, f"{primary} buffers {max(unsent)} bytes of a snapshot")
    tap, primary.refuses_forks, primary.disk.delay_s = await Tap.open(primary), False, 100
    tap.send("REPLCONF ACK 1; REPLCONF GETACK *; PSYNC ? -1")
    await tap.take(rb"\n?\+FULLRESYNC", 0.05)
    await primary.stop(End.STOP)
    annex.world.require(not any(Path(primary.disk.folder).glob("temp-*")), f"{primary} leaves a snapshot behind")
