"""Whichever allocation fails, the server ends, or it goes on serving and its logs reproduce its memory.

The nightly tests check that for each write in the table of costs: with every allocation on the compiled build, and a
sample on plain Python.
"""

import re
from collections.abc import Iterator

import pytest

from dispatch.failing_allocations import ENDED, Replica, Trials, contents, each_allocation, end
from miniredis.app.upkeep import Upkeep
from miniredis.commands.declaration import WRITE
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.registry import with_subcommands
from miniredis.resp.encoder import encode_command
from miniredis.testing.memory import MemoryServer
from tiers import is_compiled

from commands.costs.cost_table import FORMS, Form, rows_of

pytestmark = pytest.mark.timeout(900)

SIZE = 12
#: The writes that the table of costs lacks, as inline requests.
FURTHER_WRITES = r"""
RESTORE-ASKING t 0 {dump} | BITCONVERT t | BITROAROP OR u k t
FUNCTION LOAD "#!lua name=l\nredis.register_function('f', function() end)" | FUNCTION RESTORE {functions} REPLACE
FUNCTION DELETE l | FUNCTION FLUSH | BF.LOADCHUNK b 1 {bloom} | CF.LOADCHUNK c 1 {cuckoo}
TOPK._ADD_SEEDED top 1 a | TOPK._INCRBY_SEEDED top 1 b 2 | FT.CREATE i SCHEMA t TEXT | FT._CREATEIFNX j SCHEMA t TEXT
FT.ALTER i SCHEMA ADD n NUMERIC | FT._ALTERIFNX i SCHEMA ADD g TAG | FT.ALIASADD a i | FT._ALIASADDIFNX b i
FT.ALIASUPDATE a j | FT.ALIASDEL a | FT._ALIASDELIFX b | FT.SYNUPDATE i 1 a b | FT.DICTADD d a | FT.DICTDEL d a
FT.SAFEADD i d 1 FIELDS t word | FT._DROPINDEXIFX i | FT.DROP j | FT._DROPIFX old
"""
FURTHER_DATA = """SET k v; TOPK.RESERVE top 2; BF.RESERVE bloom 0.1 4; CF.RESERVE cuckoo 4; CF.ADD cuckoo a; \
FT.CREATE old PREFIX 1 old SCHEMA t TEXT"""
#: The requests whose replies end with these arguments.
PAYLOADS = {
    "{dump}": "DUMP k",
    "{functions}": "FUNCTION DUMP",
    "{bloom}": "BF.SCANDUMP bloom 0",
    "{cuckoo}": "CF.SCANDUMP cuckoo 0",
}
#: FT.SYNADD is always refused; the others need a second server or a cluster.
NOT_CALLED = {"FT.SYNADD", "MIGRATE", "CLUSTER|FLUSHSLOT", "TRIMSLOTS", "_FT.CHANGE"}
#: The interpreter also allocates for most numbers and loops: to fail each of these would take an hour.
STEP = 1 if is_compiled() else 13
EXPIRING = "SET k v EX 1; HSETEX h EX 1 FIELDS 2 a 1 b 2; HSET h c 3"
#: For each way from a change to the log: the data, the requests of another client, and those that fail.
WAYS = {
    "pipeline": ("SET k 1", "", "INCR k; SELECT 1; RPUSH l a; SET t 1 EX 100"),
    "large value": ("PING", "", "SET k " + "v" * 20_000),
    "transaction": ("SADD k a b", "WATCH k", "MULTI; SPOP k; INCR n; EXEC"),
    "script": ("EVAL return 0", "", "EVAL \"redis.pcall('incr','a') redis.pcall('incr','b')\" 0"),
    "blocked client": ("PING", "BLMOVE l m LEFT LEFT 0", "RPUSH l a b"),
    "expiry in a read": (EXPIRING, "", "GET k; HGET h a; HGETALL h"),
    "eviction": ("SET k v", "CONFIG SET maxmemory-policy allkeys-random maxmemory 1", "CONFIG SET maxmemory 0"),
    "events": ("CONFIG SET notify-keyspace-events KEA", "PSUBSCRIBE *", "INCR k"),
    "index": ("FT.CREATE i SCHEMA t TEXT", "", "HSET d t word"),
}
#: In a burst, the handling of the first failure fails too.
THOROUGHNESS = pytest.mark.parametrize(
    ("step", "burst"),
    [
        pytest.param(7 if is_compiled() else 19, 1, marks=pytest.mark.slow),
        *[pytest.param(1, burst, marks=pytest.mark.nightly) for burst in (1, 8)],
    ],
)


def inline(requests: str) -> bytes:
    return requests.replace("; ", "\r\n").encode() + b"\r\n"


def requests_of(form: Form) -> Iterator[str]:
    for row in rows_of(form.constant) + rows_of(form.linear):
        yield from map(str.strip, row.split(";"))


@THOROUGHNESS
@pytest.mark.parametrize("way", WAYS)
def test_each_way_to_the_log(way, step, burst, count):
    fill, other, failing = WAYS[way]
    trials = Trials(Form(fill), SIZE, step, burst)
    trials.run(lambda logged: logged.server.advance(2), is_failing=False)
    trials.run(lambda logged: logged.server.connect().send(inline(other)), is_failing=False)
    trials.send(inline(failing))
    assert trials.outcomes[ENDED] > 0
    count("failed allocations", trials.outcomes.total())


@THOROUGHNESS
def test_expiry_in_the_background(step, burst):
    trials = Trials(Form(EXPIRING), SIZE, step, burst)
    trials.run(lambda logged: logged.server.advance(2), is_failing=False)
    trials.run(lambda logged: Upkeep(logged.engine, logged.engine.own_session(ClientConnection())).expire())
    assert trials.outcomes[ENDED] > 0


@THOROUGHNESS
def test_a_replica_counts_only_the_commands_that_it_has_run(step, burst):
    log = b"".join(encode_command(line.split()) for line in b"INCR k;MULTI;RPUSH l a;INCR k;EXEC".split(b";"))
    replica, expected = Replica(Form("PING"), SIZE), Replica(Form("PING"), SIZE)
    replica.server.engine.process.on_fatal = end

    def check():
        expected.catch_up(log[: replica.stream.applied])
        assert contents(replica) == contents(expected)

    assert each_allocation(lambda: replica.catch_up(log), check, step, burst)[ENDED] > 0


@pytest.mark.nightly
@pytest.mark.parametrize("name", FORMS)
def test_each_write_on_each_form_of_a_value(name, count):
    trials = Trials(FORMS[name], SIZE, STEP)
    trials.run(lambda logged: logged.run(logged.form.reset), is_failing=False)
    seen = set()
    for number, request in enumerate(requests_of(FORMS[name]), 2 * SIZE):
        command = trials.primary.engine.commands.find(request.encode().split())
        trials.send(trials.primary.encoded(request, number, 1), bool(command.flags & WRITE) and command not in seen)
        seen.add(command)
    count("failed allocations", trials.outcomes.total())


@pytest.mark.nightly
def test_each_further_write(count):
    trials = Trials(Form(FURTHER_DATA), SIZE, STEP)
    transport = trials.primary.protocol.transport
    # Only a primary may send some of these.
    trials.run(lambda logged: setattr(logged.protocol.session, "is_replaying", True), is_failing=False)

    def payload(name: re.Match[str]) -> str:
        reply = trials.primary.client.call(*PAYLOADS[name[0]].encode().split())
        data = reply.partition(b"$")[2].partition(b"\n")[2][:-2]
        return '"' + "".join(f"\\x{byte:02x}" for byte in data) + '"'

    for request in rows_of(FURTHER_WRITES):
        transport.clear()
        trials.send(inline(re.sub("{.*}", payload, request)))
        assert transport.value()[:1] not in b"-", (request, transport.value())
    count("failed allocations", trials.outcomes.total())


@pytest.mark.medium
def test_no_write_command_is_left_out():
    commands = MemoryServer().engine.commands
    writes = {each.full_name for each in with_subcommands(commands.every()) if each.flags & WRITE}
    requests = [request for form in FORMS.values() for request in requests_of(form)] + rows_of(FURTHER_WRITES)
    called = {commands.find(request.encode().split()).full_name for request in requests}
    assert {name.decode().upper() for name in writes - called} == NOT_CALLED
