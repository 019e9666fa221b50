"""What the commands of a script take over from the client, and the time that they see."""

import pytest

from miniredis.dispatch.gates import GATE_REPLICA
from miniredis.dispatch.write_refusals import refuse_writes
from miniredis.scripting.host import ScriptFailure, ScriptHost
from miniredis.scripting.sandbox import Sandbox

from commands.conftest import CommandServer

STRLEN = b"return redis.call('strlen', KEYS[1])"


@pytest.fixture
def server():
    server = CommandServer()
    server.engine.config.assign("enable-debug-command", b"yes")
    return server


@pytest.mark.parametrize("name", [b"EVAL", b"EVAL_RO"])
def test_a_script_tracks_the_keys_that_it_reads_and_no_others(server, name):
    client, other = server.client(3), server.client()
    client.run("CLIENT TRACKING on")
    assert client(name, STRLEN, b"2", b"used", b"spare") == b":0\r\n"
    other.run("SET spare 1")
    assert client.drain() == []
    other.run("SET used 1")
    assert b"invalidate" in b"".join(client.drain())


def test_time_stands_still_in_a_transaction_and_moves_after_it(server):
    client = server.client()
    before = client.run("TIME")
    client.run_all("MULTI", "TIME", "DEBUG SLEEP 0.5", "TIME")
    assert client.run("EXEC") == b"*3\r\n" + before + b"+OK\r\n" + before
    after = client.run("TIME")
    assert after != before
    assert client(b"EVAL", b"return redis.call('time')", b"0") == after


def test_time_stands_still_in_a_script(server):
    client = server.client()
    client.run("DEBUG SET-DISABLE-DENY-SCRIPTS 1")
    script = b"local a = redis.call('time') redis.call('debug', 'sleep', 2) return redis.call('time')[1] - a[1]"
    assert client(b"EVAL", script, b"0") == b":0\r\n"


def test_touch_in_a_script_counts_on_a_no_touch_connection(server):
    client = server.client()
    client.run_all("CONFIG SET maxmemory-policy allkeys-lru", "MSET warm 1 cold 1", "CLIENT NO-TOUCH on")
    server.advance(5)
    client(b"EVAL", b"redis.call('touch', KEYS[1]) redis.call('get', KEYS[2])", b"2", b"warm", b"cold")
    assert (client.run("OBJECT IDLETIME warm"), client.run("OBJECT IDLETIME cold")) == (b":0\r\n", b":5\r\n")


@pytest.mark.parametrize(("arguments", "most"), [(b"row", 7999), (b"row, 1", 7998), (b"row, 1, #row", 7997)])
def test_unpack_returns_as_many_values_as_in_redis(server, arguments, most):
    client = server.client()
    script = b"local row = {} for n = 1, ARGV[1] do row[n] = n end return select('#', unpack(%b))" % arguments
    assert client(b"EVAL", script, b"0", b"%d" % most) == b":%d\r\n" % most
    assert b"too many results to unpack" in client(b"EVAL", script, b"0", b"%d" % (most + 1))


def test_the_garbage_of_a_failed_script_leaves_room_for_the_next():
    sandbox = Sandbox(ScriptHost(), b"7.2.4", max_memory=16 << 20)
    script = b"local all = {} for n = 1, 100 do all[n] = string.rep('x', 100000) .. n end error('late')"
    sandbox.prepare(1, sandbox.compile(script, False), False)
    with pytest.raises(ScriptFailure, match="late"):
        sandbox.run(1, 2, [], [])
    assert sandbox.memory_used() < 4 << 20


def test_a_script_evicts_nothing_in_the_middle_of_a_transaction(server):
    client = server.client()
    client.run_all("CONFIG SET maxmemory 2mb maxmemory-policy allkeys-lru", "MULTI", "SETRANGE k 3000000 x")
    client(b"EVAL", STRLEN, b"1", b"k")
    assert client.run("EXEC") == b"*2\r\n:3000001\r\n:3000001\r\n"
    assert client.run("EXISTS k") == b":0\r\n"


@pytest.mark.parametrize("is_early", [False, True])
@pytest.mark.parametrize(
    ("obstacle", "harmless"),
    [("OOM", b"allow-oom"), ("OOM", b"no-writes"), ("READONLY", b"no-writes"), ("MISCONF", b"no-writes")],
)
def test_a_script_that_cannot_start_aborts_its_whole_transaction(server, obstacle, harmless, is_early):
    client, admission = server.client(), server.engine.admission

    def obstruct():
        if obstacle == "OOM":
            server.client().run("CONFIG SET maxmemory 1")
        elif obstacle == "READONLY":
            admission.gates |= GATE_REPLICA
        else:
            refuse_writes(admission, "log", b"MISCONF no disk")

    client.run("MULTI")
    if is_early:
        obstruct()
    queued = client(b"EVAL", b"#!lua\nreturn 1", b"0")
    obstruct()
    reply = client.run("EXEC")
    assert reply.startswith(b"-EXECABORT") and obstacle.encode() in (queued if is_early else reply)
    client.run("MULTI")
    client(b"EVAL", b"#!lua flags=%b\nreturn 1" % harmless, b"0")
    client(b"EVAL", b"return 2", b"0")
    assert client.run("EXEC") == b"*2\r\n:1\r\n:2\r\n"
