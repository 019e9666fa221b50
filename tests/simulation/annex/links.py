"""The replica's side, with a primary that misbehaves."""

from itertools import accumulate, pairwise
from pathlib import Path

from miniredis.formats.first_release import FOLLOWS_FIRST_RELEASE
from miniredis.replication import primary_link
from simulation.annex.servers import LIBRARY, SOON_S, in_annex
from simulation.annex.stand_ins import Impostor, Tap, stream_of
from simulation.contents import DEFINITIONS
from simulation.machine import PORT
from simulation.process import End
from simulation.wire import commands_in
from simulation.world import EPOCH_S, Cause

NAME, MARK = "a" * 40, b"0123456789" + b"m" * 30
FULL = f"+FULLRESYNC {NAME} 7\r\n".encode()
MODES = ["disabled", "on-empty-db", "swapdb", "flush-before-load"]
#: The request at which a handshake fails, and the answer; none is silence.
BAD_ANSWERS = [
    *[(b"PING", answer) for answer in (b"-BUSY a script runs\r\n", b"-MASTERDOWN no link\r\n", b"x" * 5000, b"")],
    *[(b"PSYNC", answer) for answer in (b"-NOMASTERLINK later\r\n", b"-LOADING data\r\n", b"+FULLRESYNC a 7\r\n")],
    *[(b"PSYNC", FULL + answer) for answer in (b"-ERR no fork\r\n", b"hello\r\n", b"$EOF:short\r\n", b"$9x\r\n", b"")],
    (b"PSYNC", FULL.replace(b"7", b"x")),
]
#: What stops a replica whose key `n` is a string, and changes nothing; and what stops it after a change.
FAILING = [
    "NOSUCH n",
    "LPUSH n x",
    *[f"MULTI; {each}; EXEC" for each in ("INCR n; NOSUCH", "INCR n; GET", "INCR n; XGROUP NOSUCH", "LPOP n; INCR n")],
]
TEARING = "MULTI; INCR n; LPUSH n x; INCR n; EXEC"


class Primary(Impostor):
    """It has a snapshot, and one replica with other data."""

    @classmethod
    async def of_new_replica(cls, annex) -> tuple:
        self = cls(annex)
        replica = self.replica = await annex.start(rdbcompression="no")
        await annex.write(replica, 3000)
        keys = [word for number in range(80) for word in (f"key:{number}", number)]
        await replica.answers([["FUNCTION", "LOAD", LIBRARY], ["MSET", *keys], "SAVE"])
        self.snapshot, self.data = Path(replica.disk.folder, "dump.rdb").read_bytes(), replica.data()
        await replica.answers(
            ["FLUSHALL", "FUNCTION FLUSH", ["FUNCTION", "LOAD", LIBRARY.replace("annex", "own")], "SET own key"]
        )
        await replica.follow(self)
        return self, replica

    def framed(self, snapshot: bytes) -> bytes:
        is_streamed = self.site.chance.random() < 0.5
        return b"$EOF:%b\r\n%b%b" % (MARK, snapshot, MARK) if is_streamed else b"$%d\r\n%b" % (len(snapshot), snapshot)

    async def synchronise(self, peer=None, within_s: float = 1.4) -> None:
        self.peer, self.offset = peer or await self.greet(within_s), self.site.chance.randrange(10**6)
        self.peer.send(f"\n+FULLRESYNC {NAME} {self.offset}\r\n\n".encode() + self.framed(self.snapshot))
        await self.is_acknowledged(1.5)
        self.replica.require_data(self.data)
        figures = {"master_replid": NAME, "slave_priority": 100, "master_current_sync_attempts": 0}
        await self.replica.shows(0, master_link_status="up", master_link_problem=None, **figures)

    def send(self, commands: str) -> None:
        self.peer.send(commands)
        self.offset += len(stream_of(commands))

    async def apply(self, commands: str) -> None:
        self.send(f"{commands}; REPLCONF GETACK *")
        await self.is_acknowledged()

    async def is_acknowledged(self, within_s: float = SOON_S, at: int = 2) -> None:
        """`at` is the place of the offset in the last acknowledgement: 4 for that on disk."""

        def obstacle() -> str:
            last = [[], *commands_in(self.peer.data.replace(b"\n\n", b"\n"))][-1]
            if len(last) > 3 and self.replica.settings["appendonly"] == "no":
                return "a replica without a log reports what it has on disk"
            return f"the replica says {last} at {self.offset}" * (last[at : at + 1] != [b"%d" % self.offset])

        await self.site.demand(obstacle, within_s)

    def require_request(self, peer, wanted: str) -> None:
        self.site.world.require(peer.requests[-1] == wanted, f"A replica asks {peer.requests[-1]}, not {wanted}")


@in_annex(repl_timeout=2, replica_announce_ip="|far", replica_announce_port="0|7000", masteruser="|operator")
async def refuse_handshake(annex, chance) -> None:
    """After any wrong answer a replica keeps its data, says what to do, and tries again after a second."""
    primary, replica = await Primary.of_new_replica(annex)
    data, lost_s = replica.data(), None
    for attempts, (request, answer) in enumerate(
        [(b"AUTH", b"-WRONGPASS no\r\n")] * 7 + chance.sample(BAD_ANSWERS, len(BAD_ANSWERS)), 1
    ):
        if attempts in (4, 8):
            await replica.shows(0, remedies="Set masteruser.*" if attempts == 8 else "")
        peer = await primary.greet(1.4, until=request)
        annex.world.require(lost_s is None or peer.made_s > lost_s + 0.9, f"{replica} tries again without a pause")
        peer.send(answer)
        if answer in (b"", FULL):
            await replica.keeps(1.6, master_current_sync_attempts=attempts, master_sync_in_progress=int(answer == FULL))
            annex.world.require(peer.lost_s is None, f"{replica} does not wait for repl-timeout")
        await peer.ends(0.7 if answer in (b"", FULL) else SOON_S)
        await replica.shows(0, noted=".*full_sync.*" if answer.startswith(FULL) else ".*primary_link")
        await replica.shows(0, master_link_status="down", master_current_sync_attempts=attempts, slave_priority=100)
        lost_s = peer.lost_s
    replica.require_data(data)
    peer, settings = await primary.greet(1.4), annex.settings
    wanted = ["PING", " ".join(f"AUTH {settings['masteruser']} secret".split())]
    wanted += [f"REPLCONF listening-port {int(settings['replica-announce-port']) or PORT}"]
    wanted += ["REPLCONF ip-address far"] * bool(settings["replica-announce-ip"]) + ["REPLCONF capa eof capa psync2"]
    annex.world.require(peer.requests[:-2] == wanted, f"{replica} introduces itself with {peer.requests}")
    await primary.synchronise(peer)
    await replica.shows(1.3, problems="", total_disconnect_time_sec=range(attempts - 1, attempts + 12))


@in_annex()
async def follow_old_primary(annex, chance) -> None:
    """A primary that knows neither REPLCONF nor PSYNC is asked with SYNC.  Its stream may come with its snapshot."""
    primary, replica = await Primary.of_new_replica(annex)
    peer, stream = await primary.greet(to_options=b"-ERR unknown command"), stream_of("DEL key:1; SET key:1 1; PING")
    peer.send(b"-ERR unknown command\r\n")
    await peer.take(rb"\*1\r\n\$4\r\nSYNC\r\n")
    peer.send(primary.framed(primary.snapshot) + stream)
    await annex.world.sleep(chance.choice([0, 0.002]))
    peer.send(stream)
    await replica.shows(1.5, master_link_status="up", slave_repl_offset=2 * len(stream))
    replica.require_data(primary.data)
    await replica.answers(f"SLAVEOF {primary.host} {PORT}", b"OK Already connected")
    await replica.answers("CONFIG GET replicaof", [b"replicaof", f"{primary.host} {PORT}".encode()])
    await replica.promote()
    await peer.ends()
    await replica.answers("CONFIG GET replicaof", [b"replicaof", b"$"])
    await annex.agree(replica)


@in_annex(repl_timeout=3, replica_serve_stale_data="yes|no")
async def break_stream(annex, chance) -> None:
    """Wherever a stream ends, the replica has its whole commands and transactions, and asks for exactly the rest."""
    primary, replica = await Primary.of_new_replica(annex)
    watcher = await Tap.open(replica)
    watcher.send("WATCH key:1")
    await watcher.take(rb"\+OK\r\n")
    await primary.synchronise()
    await primary.apply("SELECT 3")
    watcher.send("MULTI; EXEC")
    await watcher.take(rb"\+OK\r\n\*-1")
    name, total = NAME, 0
    for end in chance.sample(["close", "close", "close", "kill", "garbage", "silence"], 6):
        units = chance.choices(["INCR n", "PING", "multi; INCR n; INCR n; exec", "MULTI; INCR n; PING; EXEC"], k=9)
        ends, stream = [0, *accumulate(len(stream_of(each)) for each in units)], stream_of(";".join(units))
        cut = chance.choice(ends) if end == "garbage" else chance.randrange(len(stream))
        whole = max(each for each in ends if each <= cut)
        primary.peer.send(stream[:cut])
        await replica.shows(slave_repl_offset=primary.offset + whole, slave_read_repl_offset=primary.offset + cut)
        await replica.answers("INCR n", b"READONLY")
        if end == "close":
            primary.peer.close()
        elif end == "kill":
            await replica.answers("CLIENT KILL TYPE master", 1)
        elif end == "garbage":
            primary.peer.send(b"*1\r\n$x\r\n")
        elif cut:
            primary.peer.data = b""
            await replica.keeps(2.5, master_link_status="up")
            await replica.shows(0, noted="primary_link")
            annex.world.require(len(commands_in(primary.peer.data)) in (2, 3), f"{replica} does not report each second")
        await primary.peer.ends(3.3 if end == "silence" else SOON_S)
        peer = primary.peer = await primary.greet(SOON_S if end == "close" else 1.4)
        primary.require_request(peer, f"PSYNC {name} {primary.offset + whole + 1}")
        await replica.answers(
            "GET key:1", b"1" if annex.settings["replica-serve-stale-data"] == "yes" else b"MASTERDOWN"
        )
        new_name = chance.choice(["", name, chance.randbytes(20).hex()])
        peer.send(f"+CONTINUE {new_name}".strip().encode() + b"\r\n" + stream[whole:])
        if new_name not in ("", name):
            await replica.shows(master_replid2=name, second_repl_offset=primary.offset + whole + 1)
        name, primary.offset, total = new_name or name, primary.offset + len(stream), total + stream.count(b"INCR") + 1
        await primary.apply("INCR n")
        await replica.answers("SELECT 3; GET n", b"%d$" % total)


@in_annex(appendonly="yes", appendfsync="everysec")
async def trust_primary(annex, chance) -> None:
    """A replica leaves expiry to its primary, and reports as synced only what is.  It ends when its log fails."""
    primary, replica = await Primary.of_new_replica(annex)
    await primary.synchronise()
    await primary.apply(";".join(f"SET {key} v PXAT {int((EPOCH_S + annex.world.now) * 1000) + 50}" for key in "ab"))
    await annex.world.sleep(0.4)
    await replica.answers("EXISTS a b", 0)
    await primary.apply("PERSIST a")
    await replica.answers("EXISTS a b", 1)
    await primary.is_acknowledged(3, at=4)
    replica.disk.delay_s = 5
    await primary.apply("SET c v")
    is_early = int(commands_in(primary.peer.data)[-1][4]) >= primary.offset
    annex.world.require(
        not is_early and (0, b"b") in replica.data(), f"{replica} does not wait for its disk or primary"
    )
    replica.disk.heal()
    await primary.apply("PING")
    await replica.configure(replica_ignore_disk_write_errors="yes")
    annex.strike(Cause.DISK, replica)
    replica.disk.failing = {"write": 1}
    for key in "def":
        await primary.apply(f"SET {key} v")
        await annex.world.sleep(0.8)
    await replica.answers("EXISTS d e f", 3)
    warnings = sum("even though it is unable to write" in each for each in replica.warnings)
    annex.world.require(warnings == 1, f"{replica} warns {warnings} times")
    await replica.configure(replica_ignore_disk_write_errors="no")
    await primary.apply("PING")
    primary.send(chance.choice(["SET g v", "MULTI; PING; SET g v; EXEC"]))
    await replica.ends()


@in_annex()
async def send_bad_snapshot(annex, chance) -> None:
    """A replica keeps its data until it has loaded the new, unless it must flush them.  It pauses ever longer."""
    primary, replica = await Primary.of_new_replica(annex)
    good, peer = primary.snapshot, await primary.greet()
    bad = {"version": b"REDIS0099" + good[9:], "checksum": good[:-1] + bytes([good[-1] ^ 1]), "short": good[:-3]}
    bad |= {"library": good[:-8].replace(b"register_", b"registor_") + bytes(8), "lost": good}
    for damage, mode in zip(bad, chance.sample([*MODES, MODES[-1]], len(bad)), strict=True):
        annex.world.tell("operator", f"sends a bad snapshot: {damage}")
        await replica.configure(repl_diskless_load=mode)
        data, request, sent = replica.data(), peer.requests[-1], primary.framed(bad[damage])
        is_flushed = mode == "flush-before-load" and damage != "version"
        for start, end in pairwise([0, *range(40, 115, 3), len(FULL) + 2000]):  # also within the version
            peer.send((FULL + sent)[start:end])
            await annex.world.sleep(0.005)
        if damage != "version":
            await annex.world.sleep(0.2)
            await replica.shows(master_sync_in_progress=1, master_sync_read_bytes=range(1900, 2000))
            await replica.answers("GET own", b"LOADING" if is_flushed else b"key")
        if damage == "lost":
            peer.close()
            peer = await primary.greet(1.4)
        else:
            peer.send(sent[2000:])
            await replica.shows(1.5, slave_priority=0, master_link_next_try_seconds=range(3, 6), problems=".*_stopped")
            await replica.follow(primary)
            peer = await primary.greet()
        replica.require_data({DEFINITIONS: data[DEFINITIONS]} if is_flushed else data)
        await replica.shows(0, slave_repl_offset=0 if is_flushed else int(request.split()[2]) - 1)
        primary.require_request(peer, "PSYNC ? -1" if is_flushed else request)
        await primary.synchronise(peer)
        await primary.apply("SET own key")
        primary.peer.close()
        peer = await primary.greet()
    for pause_s in (5, 10):
        peer.send(FULL + primary.framed(bad["version"]))
        await replica.shows(master_link_next_try_seconds=range(pause_s - 1, pause_s + 1))
        if pause_s == 5:
            await replica.keeps(4.4, master_current_sync_attempts=1)
            peer = await primary.greet(1)


@in_annex(appendonly="yes", repl_diskless_load="flush-before-load")
async def promote_emptied_replica(annex, chance) -> None:
    """What a broken full synchronisation has deleted does not come back, neither by the log nor by its history."""
    primary, replica = await Primary.of_new_replica(annex)
    await primary.synchronise()
    await primary.apply("SET own key")
    primary.peer.close()
    peer = await primary.greet()
    peer.send(FULL + primary.framed(primary.snapshot)[:-50])
    await annex.world.sleep(0.3)
    peer.close()
    await replica.shows(master_sync_in_progress=0)
    await replica.promote()
    await replica.shows(0, master_replid=f"(?!{NAME}).*", master_replid2="0" * 40)
    await replica.answers("SET new key; DBSIZE", 1)
    await annex.world.sleep(1)
    await replica.stop(End.STOP)
    await replica.boot()
    await replica.answers("KEYS *", [b"new"])


@in_annex(appendonly="no", repl_diskless_load="disabled|on-empty-db")
async def lack_room_for_snapshot(annex, chance) -> None:
    """A replica whose disk fails keeps its data.  So does one without memory for both, unless it can check a file."""
    primary, replica = await Primary.of_new_replica(annex)
    data = replica.data()
    for kind in chance.sample(["open", "write", "read"], 3):
        peer = await primary.greet(1.4)
        replica.disk.failing = {kind: 1}
        peer.send(FULL + primary.framed(primary.snapshot))
        await peer.ends()
        replica.disk.heal()
        await replica.shows(0, problems="full_sync", remedies="Make dir writable.*", slave_priority=100)
    replica.replication.primary_link.storage.available_bytes = lambda: 0
    for mode, snapshot in (("swapdb", primary.snapshot), ("disabled", primary.snapshot[:-20])):
        await replica.configure(repl_diskless_load=mode, key_load_delay=1)  # so each key is a step
        (await primary.greet(1.4)).send(FULL + primary.framed(snapshot))
        await replica.shows(3, slave_priority=0)
        replica.require_data(data)
        await replica.follow(primary)
    began_s = annex.world.now
    await primary.synchronise()
    annex.world.require(replica.has_logged("Memory is short", began_s), f"{replica} loads beside its data")
    await replica.promote()
    await annex.agree(replica)


@in_annex()
async def send_failing_command(annex, chance) -> None:
    """A replica stops before a command that fails, serves no part of a transaction, and asks for a snapshot."""
    primary, replica = await Primary.of_new_replica(annex)
    await primary.synchronise()
    for commands in [*chance.sample([*FAILING, TEARING], len(FAILING) + 1), TEARING]:
        await primary.apply("SET n 1; EVAL error() 0; MULTI; PING; XGROUP CREATE s g 0 MKSTREAM; EXEC")
        await replica.shows(1.3, problems="")
        tap, offset = await Tap.online(replica), primary.offset
        reading = replica.will_answer("XREAD BLOCK 0 STREAMS s $", b"MASTERDOWN") if commands == TEARING else None
        await annex.world.sleep(0.05)
        primary.send(f"{commands}; SET n 9")
        await primary.peer.ends()
        await tap.ends()
        await replica.shows(0, slave_priority=0, slave_repl_offset=offset, master_link_next_try_seconds=range(58, 61))
        await replica.shows(0, problems="replication_stopped" + " torn_data" * bool(reading))
        await replica.answers("GET n", b"MASTERDOWN .*part of a transaction" if reading else b"1")
        if reading:
            await replica.releases(reading)
            await replica.answers("REPLICAOF NO ONE", b"ERR .*part of a transaction")
            await replica.answers("SAVE", b"ERR|MASTERDOWN")
            if chance.random() < 0.5:
                await replica.answers("CONFIG SET replica-ignore-command-errors yes; GET n", b"2")
                await replica.configure(replica_ignore_command_errors="no")
        await replica.follow(primary)
        primary.require_request(peer := await primary.greet(), "PSYNC ? -1")
        await primary.synchronise(peer)
    await replica.configure(replica_ignore_command_errors="yes")
    errors = int(replica.figure("unexpected_error_replies"))
    await primary.apply(f"SET n 1; {TEARING}; {FAILING[2]}")
    await replica.answers("GET n", b"4")
    await replica.shows(0, problems="replica_differs", unexpected_error_replies=errors + 2)
    await primary.apply("; ".join(["NOSUCH"] * 60))
    annex.world.require(0 < sum("CRITICAL" in each for each in replica.warnings) < 60, f"{replica} floods its log")
    await replica.promote()


@in_annex(replica_read_only="no")
async def write_on_replica(annex, chance) -> None:
    """A writable replica expires the keys of its own clients and no others, and forgives what they may have caused."""
    primary, replica = await Primary.of_new_replica(annex)
    await primary.synchronise()
    await replica.answers("DEBUG SET-ACTIVE-EXPIRE 0; SET late v PX 9000000; SET taken v PX 500; SET clash v")
    await replica.answers("SET kept v PX 500; PERSIST kept; HSET h f v g v; HPEXPIRE h 1200 FIELDS 1 f", [1])
    await replica.answers([*[f"SET own:{number} v PX 500" for number in range(chance.choice([3, 220]))], "SWAPDB 0 3"])
    await primary.apply(f"SELECT 3; SET taken v PXAT {int((EPOCH_S + annex.world.now) * 1000) + 50}")
    await replica.configure(replica_read_only=chance.choice(["yes", "no"]))
    await annex.world.sleep(0.7)
    annex.world.require((3, b"own:0") in replica.data(), f"{replica} expires keys although that is turned off")
    await replica.answers("CLIENT PAUSE 400 WRITE; DEBUG SET-ACTIVE-EXPIRE 1")
    await annex.world.sleep(0.25)
    annex.world.require((3, b"own:0") in replica.data(), f"{replica} expires keys in a pause")
    await primary.apply("LPUSH clash x")
    await annex.world.sleep(1)
    data = replica.data()
    keys = {key for index, key in data if index == 3 and not key.startswith(b"key:")}
    is_right = keys == {b"late", b"taken", b"clash", b"kept", b"h", b"serials"} and len(data[3, b"h"]) == 1
    annex.world.require(is_right, f"{replica} has {sorted(keys)[:9]} and {data.get((3, b'h'))}")
    await replica.shows(0, problems="replica_differs", unexpected_error_replies=1, slave_repl_offset=primary.offset)
    await replica.configure(replica_read_only="yes")
    await primary.apply("LPUSH clash x")
    for failing in ("NOSUCH", "LPUSH key:1 x"):  # the full synchronisation between them ends the excuse
        primary.send(failing)
        await replica.shows(slave_priority=0)
        await replica.follow(primary)
        await primary.synchronise()
        await replica.shows(0, problems="")
    await replica.answers("CONFIG SET replica-read-only no; SET late v EX 9000; REPLICAOF NO ONE")


@in_annex(appendonly="no", key_load_delay=10_000)
async def load_slowly(annex, chance) -> None:
    """While it loads, a replica answers from its old data, or LOADING if it has none.  The stream waits meanwhile."""
    primary, replica = await Primary.of_new_replica(annex)
    for mode, is_empty in chance.sample([(mode, is_empty) for mode in MODES for is_empty in (True, False)], 4):
        await replica.configure(repl_diskless_load=mode)
        await replica.promote()
        await replica.answers("FLUSHALL" if is_empty else "SET own key")
        primary.peers.clear()
        await replica.follow(primary)
        primary.peer, primary.offset = await primary.greet(), 7
        primary.peer.send(FULL + primary.framed(primary.snapshot))
        await annex.world.sleep(0.2)
        primary.send("SET key:1 1; REPLCONF GETACK *")
        is_beside = mode == "swapdb" or not (is_empty or mode == "flush-before-load")
        await replica.answers("EXISTS own", int(not is_empty) if is_beside else b"LOADING")
        await replica.shows(0, async_loading=int(is_beside))
        await primary.is_acknowledged(3)
        replica.require_data(primary.data)


@in_annex()
async def burst_stream(annex, chance) -> None:
    """A replica that is far behind leaves turns to its other clients."""
    if "replication.primary_link.COMMANDS_AT_ONCE" not in annex.plan.constants:  # so slow a replica would time out
        return
    primary, replica = await Primary.of_new_replica(annex)
    await primary.synchronise()
    session, most = replica.replication.primary_link.stream.session, primary_link.COMMANDS_AT_ONCE
    counts, replica.step_s = [session.commands_run], 0.02
    replica.on_turn.append(lambda: counts.append(session.commands_run))
    primary.send("; ".join(["INCR n"] * 5 * most))
    await annex.demand(lambda: f"{replica} stays behind" * (counts[-1] < counts[0] + 5 * most))
    longest = max(later - earlier for earlier, later in pairwise(counts))
    annex.world.require(longest <= 2 * most, f"{replica} applies {longest} commands in one turn")
    replica.step_s = 2e-5


@in_annex(appendonly="no", save="3600 1")
async def follow_first_release(annex, chance) -> None:
    """A replica takes the commands of release 0.1 in their old form, also after a restart; from no other primary."""
    primary, replica = await Primary.of_new_replica(annex)
    field = b"\xfa%c%b\x011" % (len(FOLLOWS_FIRST_RELEASE), FOLLOWS_FIRST_RELEASE)
    primary.snapshot = primary.snapshot[:9] + field + primary.snapshot[9:-8] + bytes(8)
    await primary.synchronise()
    for name in (NAME, "b" * 40):
        await primary.apply("JSON.SET j $ true; MULTI; JSON.TOGGLE j; EXEC")
        await replica.answers("JSON.GET j", b"false")
        await replica.stop(End.STOP)
        await replica.boot()
        primary.peer = await primary.greet()
        primary.peer.send(f"+CONTINUE {name}\r\n".encode())
    primary.require_request(await primary.greet(1.4), "PSYNC ? -1")
    await replica.promote()
