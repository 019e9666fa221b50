"""What clients and their rights meet too seldom for a visit (visitor.py), or what would disturb the other clients."""

from pathlib import Path

from miniredis.datatypes.discarded import DISCARDED
from simulation.connection import Connection
from simulation.plan import USERS
from simulation.rehearsals.dialogues import play_dialogues
from simulation.rights import COMMANDS, NAMES, Selector
from simulation.spare import ERR, OK
from simulation.visitor import ANY
from simulation.wire import LOST, Error

NOPERM = Error(b"NOPERM")
MODULE = """
from miniredis.commands.key_specs import CHANGE_KEY
from miniredis.modules.api import CommandGroup, Module, call_commands

group = CommandGroup("module")

@group.command("OWN.DRAW", flags="write denyoom", arity=2, keys=CHANGE_KEY, summary="Adds two random numbers.")
def draw(ctx, argv):
    numbers = [b"%d" % ctx.keyspace.random.randrange(999) for _ in range(2)]
    return call_commands(ctx, [[b"RPUSH", argv[1], number] for number in numbers])

module = Module("own", version=1, groups=[group])
"""


async def start_empty(spare, **settings) -> None:
    """For a rehearsal that has no use for the data of the run."""
    spare.disk.replace_with(None)
    await spare.start(**settings)


async def _blocked(spare, connection, command: str):
    """The Deferred of its replies, once the command waits."""
    before, replies = spare.figure("blocked_clients", "clients"), spare.world.spawn(connection.ask([command], (b"",)))
    await spare.until(lambda: spare.figure("blocked_clients", "clients") > before, f"{command} does not block")
    return replies


async def _check_rights(spare, users: dict) -> None:
    for name, selectors in users.items():
        for command in [each for each, (_, accesses) in COMMANDS.items() if accesses]:
            words = [f"own:{each}" for each in spare.chance.sample(NAMES, len(COMMANDS[command][1]))]
            [reply] = await spare.order(["ACL", "DRYRUN", name, command, *words, *["v"] * (command == "append")])
            is_allowed = any(each.allows(command, words) for each in selectors)
            spare.require((reply == OK) == is_allowed, f"{name} gets {reply} for {command} {words}")


async def load_users(spare) -> None:
    """A file of users replaces all of them or none, and ACL SAVE writes one with the same rights."""
    spare.disk.replace_with(None)
    chance, path = spare.chance, Path(spare.disk.folder, "users.acl")
    spare.machine.plan_lines = [line for line in spare.site.plan.lines() if line not in USERS]

    def write(*names: str) -> dict:
        users, role = {name: [Selector(), Selector()] for name in names}, Selector()
        lines = ["# the users", USERS[0], "", "user default on nopass ~* &* +@all"]
        for name, (own, further) in users.items():
            rules = " ".join([*own.begin(chance, "own:"), f"({' '.join(further.begin(chance, 'own:'))})"])
            lines.append(f"user\t{name} on >one {rules} role=staff")
        lines.append(f"role staff {' '.join(role.begin(chance, 'own:'))}")
        path.write_bytes(chance.choice(["\n", "\r\n"]).join(lines).encode())
        return {name: [*selectors, role] for name, selectors in users.items()}

    users = write("ann", "bob")
    await spare.start(aclfile=path.name, requirepass="")
    await _check_rights(spare, users)
    ann, bob = await spare.connect(), await spare.connect()
    for connection, name in ((ann, "ann"), (bob, "bob")):
        await spare.expect((f"AUTH {name} one", OK), on=connection)
    for bad in ["user ann on", "usr cid on", "user cid +nosuch", "user cid (+get", "user cid role=nosuch", "user"]:
        write("ann")
        path.write_bytes(path.read_bytes() + f"\n{bad}\n".encode())
        await spare.expect(("ACL LOAD", ERR))
    await _check_rights(spare, users)
    users = write("ann", "cid")
    await spare.expect(("ACL LOAD", OK), ("ACL GETUSER bob", None))
    await spare.expect(("HELLO", LOST), on=bob)
    await spare.expect(("AUTH ann one", OK), on=ann)
    await _check_rights(spare, users)
    await spare.expect(("ACL SAVE", OK))
    await spare.stop()
    await spare.start()
    await _check_rights(spare, users)


async def lose_right_while_blocked(spare) -> None:
    """The job goes to the next client."""
    await start_empty(spare)
    await spare.order("ACL SETUSER ann on >one ~own:* +@all", "DEL own:jobs")
    ann, other, keeps = await spare.connect("AUTH ann one"), await spare.connect(), spare.chance.random() < 0.3
    first, second = [await _blocked(spare, each, "BLPOP own:jobs 5") for each in (ann, other)]
    await spare.order(f"ACL SETUSER ann {'+get' if keeps else 'resetkeys'}", "RPUSH own:jobs 1 2")
    [refused], [served] = await first, await second
    is_right = refused == [b"own:jobs", b"1"] if keeps else isinstance(refused, Error) and refused.code == "NOPERM"
    spare.require(is_right and served == [b"own:jobs", b"2" if keeps else b"1"], f"they get {refused} and {served}")


async def claim_while_blocked(spare) -> None:
    """No write wakes this client: it gets the entry when that has been idle for long enough."""
    await start_empty(spare)
    await spare.order("DEL own:log", "XADD own:log 1 f v", "XGROUP CREATE own:log g 0")
    began_s = spare.world.now
    await spare.order("XREADGROUP GROUP g one STREAMS own:log >")
    [reply] = await spare.order("XREADGROUP GROUP g two BLOCK 3000 CLAIM 500 STREAMS own:log >")
    waited_s = spare.world.now - began_s
    spare.require(reply is not None and 0.5 <= waited_s < 1.5, f"it gets {reply} after {waited_s} s")


async def watch_expiry(spare) -> None:
    """An expiry ends a transaction, although nobody has deleted the key.  An earlier one does not."""
    await start_empty(spare)
    await spare.order("DEBUG SET-ACTIVE-EXPIRE 0")
    client = await spare.connect()
    for expiry_ms, runs in [(300, False), (1, True), (9000, True)]:
        await spare.order(f"SET own:a x PX {expiry_ms}")
        await spare.world.sleep(0.05)
        await spare.expect(("WATCH own:a", OK), on=client)
        await spare.world.sleep(0.4)
        await spare.expect(("MULTI", OK), ("ECHO x", ANY), ("EXEC", [b"x"] if runs else None), on=client)


async def limit_strangers(spare) -> None:
    """Before its login a client may send only short requests."""
    await start_empty(spare, requirepass="word")
    for login in ([], ["AUTH wrong"], ["AUTH word", "RESET"], ["AUTH word"]):
        stranger = Connection(spare.site, spare.machine, "stranger")
        await stranger.ask([*login, "PING"], (b"",))
        [reply] = await stranger.ask([["EXISTS", *range(20)]], (b"",))
        is_cut_off = isinstance(reply, Error) and reply.startswith(b"ERR Protocol error")
        spare.require(is_cut_off == (login != ["AUTH word"]), f"after {login} a long request gets {reply}")
    await spare.order("ACL SETUSER ann on nopass +ping")
    [lines] = await spare.order("ACL LIST")
    [rules] = [line.split()[2:] for line in lines if line.startswith(b"user ann ")]
    await spare.expect((["ACL", "SETUSER", "bob", *rules], OK), ("AUTH bob any", OK))


async def keep_channels(spare) -> None:
    """A subscriber stays as long as a rule covers its channel, or is its pattern."""
    await start_empty(spare)
    for verb, name in [("SUBSCRIBE", "news"), ("SSUBSCRIBE", "news"), ("PSUBSCRIBE", "ne*")]:
        await spare.order("ACL SETUSER ann reset on nopass +@all allchannels")
        ann = await spare.connect("HELLO 3", "AUTH ann x", f"{verb} {name}")
        for rule, stays in [("&ne*", True), ("&n*", verb != "PSUBSCRIBE"), ("&other", False)]:
            if not ann.is_lost:
                await spare.order(f"ACL SETUSER ann resetchannels {rule}")
                await spare.expect(("PING", ANY if stays else LOST), on=ann)


async def limit_tracking(spare) -> None:
    """The server forgets the keys beyond its limit, and tells their readers."""
    most = spare.chance.choice([1, 2, 5])
    await start_empty(spare, tracking_table_max_keys=most)
    reader = await spare.connect("HELLO 3", "CLIENT TRACKING on", *[f"GET own:{number}" for number in range(8)])
    await spare.world.sleep(0.5)
    await spare.expect(("PING", ANY), on=reader)
    told, kept = {key for _, keys in reader.pushes for key in keys}, int(spare.figure("tracking_total_keys", "stats"))
    spare.require((len(told), kept) == (8 - most, most), f"with a limit of {most} it keeps {kept}, and tells of {told}")


async def load_module(spare) -> None:
    """The commands that a module calls reach the log, whatever it has drawn.  Its names go with it."""
    spare.disk.replace_with(None)
    (path := Path(spare.disk.folder, "own.py")).write_text(MODULE)
    await spare.start(appendonly="yes", enable_module_command="yes")
    [before] = await spare.order("COMMAND COUNT")
    steps = ("OWN.DRAW own:l", ERR), (["MODULE", "LOAD", path], OK), (["MODULE", "LOAD", path], ERR)
    await spare.expect(*steps, ("COMMAND COUNT", before + 1), ("OWN.DRAW own:l", ANY), ("LLEN own:l", 2))
    await spare.expect(("MODULE UNLOAD own", OK), ("OWN.DRAW own:l", ERR), ("COMMAND COUNT", before))
    spare.remember()
    await spare.restart()


async def change_tracking(spare) -> None:
    """Further prefixes add to the earlier ones, and a client learns that its receiver has gone."""
    await start_empty(spare, tracking_table_max_keys=1000)
    tracker, receiver = await spare.connect("HELLO 3"), await spare.connect("HELLO 3")
    await spare.expect(*[(f"CLIENT TRACKING on BCAST PREFIX own:{each}", OK) for each in "ab"], on=tracker)
    await spare.order("SET own:a 1", "SET own:b 1", "SET own:c 1")
    await spare.expect(("PING", ANY), ("CLIENT TRACKING off", OK), on=tracker)
    await spare.order("SET own:a 2")
    await spare.expect((f"CLIENT TRACKING on REDIRECT {receiver.id}", OK), ("GET own:a", b"2"), on=tracker)
    await spare.order(f"CLIENT KILL ID {receiver.id}", "PING")
    await spare.order("SET own:a 3")
    [info] = await spare.expect(("CLIENT TRACKINGINFO", ANY), on=tracker)
    *changes, last = tracker.pushes or [None]
    told = sorted(key for _, keys in changes for key in keys)
    is_right = told == [b"own:a", b"own:b"] and last == [b"tracking-redir-broken", receiver.id]
    spare.require(is_right and b"broken_redirect" in info[1], f"it gets {tracker.pushes}, and has {info}")


async def notify_of_fields(spare) -> None:
    """Each class of events for fields has its own channel."""
    due = {
        "S": [(b"__subkeyspace@0__:own:h", b"hset|1:a,2:bc")],
        "T": [(b"__subkeyevent@0__:hset", b"5:own:h|1:a,2:bc")],
        "I": [(b"__subkeyspaceitem@0__:own:h\n" + field, b"hset") for field in (b"a", b"bc")],
        "V": [(b"__subkeyspaceevent@0__:hset|own:h", b"1:a,2:bc")],
    }
    await start_empty(spare)
    listener = await spare.connect("HELLO 3", "PSUBSCRIBE __subkey*own:h*", "PSUBSCRIBE __subkeyevent*hset")
    for _ in range(3):
        letters = "".join(spare.chance.sample(list(due), 2))
        await spare.order(f"CONFIG SET notify-keyspace-events h{letters}", "HSET own:h a 1 bc 2")
        await spare.expect(("PING", ANY), on=listener)
        found = sorted((channel, text) for *_, channel, text in listener.pushes)
        spare.require(found == sorted(each for letter in letters for each in due[letter]), f"{letters} gives {found}")
        listener.pushes.clear()


async def kill_by_age(spare) -> None:
    """The filters of CLIENT KILL that need time, or that would strike the other clients of a visit."""
    await start_empty(spare)
    idle, old, named = await spare.connect(), await spare.connect(), await spare.connect()
    await spare.world.sleep(2.1)
    killer, address = await spare.connect(), named.transport.getHost()
    await spare.expect(("PING", ANY), on=old)
    bad = ["SKIPME maybe", "TYPE nosuch", "DB 99", "DB x", "MAXAGE 0", "FLAGS ?", "CAPA ?", "USER nosuch", "1.1.1.1:1"]
    await spare.expect(*[(f"CLIENT KILL {words}", ERR) for words in bad], ("CLIENT SETNAME a\x7f", ERR), on=killer)
    steps = [(f"{address.host}:{address.port}", OK, named), ("IDLE 2", 1, idle), ("MAXAGE 2", 1, old)]
    steps += [(f"ID {killer.id}", 0, None), (f"ID {killer.id} SKIPME no", 1, killer)]
    for words, reply, victim in steps:
        await spare.expect((f"CLIENT KILL {words}", reply), on=killer)
        await spare.until(lambda each=victim: each is None or each.is_lost, f"CLIENT KILL {words} spares a client")


async def use_large_values(spare) -> None:
    """A long reply is made in pieces, and keeps its place.  A large value is freed in the background."""
    await start_empty(spare, hot_memory=0, aof_checkpoints="no")
    await spare.order("DEL own:set", "SADD own:set a b")
    count = spare.chance.randrange(4200, 4500)
    drawn, _ = await spare.expect((f"SRANDMEMBER own:set -{count}", ANY), ("SADD own:set c", 1))
    spare.require(len(drawn) == count and {*drawn} == {b"a", b"b"}, f"{count} members are {len(drawn)} of {set(drawn)}")
    for command in ("DEL own:set", "FLUSHALL SYNC"):
        await spare.order(["SADD", "own:set", *[f"m{number}" for number in range(3000)]], command)
        await spare.until(lambda: DISCARDED.pending == 0, f"{command} frees nothing", 2)


async def rename_commands(spare) -> None:
    """Clients and scripts know only the new name, and a start can replay the log."""
    spare.machine.plan_lines = [*spare.site.plan.lines(), "rename-command APPEND EXTEND", "rename-command STRLEN ''"]
    await start_empty(spare, appendonly="yes")
    steps = ("APPEND own:a x", ERR), ("STRLEN own:a", ERR), ("EXTEND own:a x", 1)
    await spare.expect(*steps, (["EVAL", "return redis.call('EXTEND', 'own:a', 'y')", 0], 2))
    names, count = await spare.order("COMMAND LIST", "COMMAND COUNT")
    spare.require(count == sum(b"|" not in name for name in names), f"it counts {count} of {len(names)} commands")
    spare.remember()
    await spare.restart()


async def talk_to_clients(spare) -> None:
    await play_dialogues(spare, "clients", share=2 / 3)


REHEARSALS = [load_users, lose_right_while_blocked, change_tracking, notify_of_fields, kill_by_age, use_large_values]
REHEARSALS += [rename_commands, claim_while_blocked, watch_expiry, limit_strangers, keep_channels, limit_tracking]
REHEARSALS += [load_module, talk_to_clients]
