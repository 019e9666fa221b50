"""Clients that wait: what they are served, and how the statistics count them."""

import re

import pytest

from commands.conftest import CommandServer


@pytest.fixture
def server():
    server = CommandServer()
    server.engine.config.assign("enable-debug-command", b"yes")
    return server


@pytest.mark.parametrize(
    ("wait", "fill"),
    [("BLPOP k 0", "RPUSH k a"), ("BZPOPMIN k 0", "ZADD k 1 a"), ("BLMOVE k t LEFT LEFT 0", "RPUSH k a")],
)
def test_a_key_that_expired_during_the_transaction_serves_nobody(server, wait, fill):
    waiting, other = server.client(), server.client()
    assert waiting.run(wait) == b""
    for command in ("MULTI", fill, "PEXPIRE k 20", "DEBUG SLEEP 0.2", "EXEC"):
        assert not other.run(command).startswith(b"-")
    assert waiting.drain() == []
    assert other.run("EXISTS k") == b":0\r\n"


@pytest.mark.parametrize("slower_than", [0, 10_000])
@pytest.mark.parametrize(
    ("wait", "fill"), [("BRPOP k 1", "RPUSH k a"), ("BZPOPMIN k 1", "ZADD k 1 a"), ("BRPOP k 1", "")]
)
def test_a_blocking_command_is_counted_and_logged_when_it_ends(server, wait, fill, slower_than):
    waiting, other = server.client(), server.client()
    name = wait.split()[0].encode()
    other.run(f"CONFIG SET slowlog-log-slower-than {slower_than}")
    assert waiting.run(wait) == b""
    assert name not in other.run("SLOWLOG GET")
    assert name.lower() not in other.run("INFO commandstats")
    other.run(fill) if fill else server.advance(1)
    assert len(waiting.drain()) == 1
    assert other.run("SLOWLOG GET").count(name) == (slower_than == 0)
    assert b"cmdstat_%b:calls=1," % name.lower() in other.run("INFO commandstats")


@pytest.mark.parametrize(
    ("ending", "calls", "rejected", "failed"),
    [
        (["XADD orders * a 1"], 1, 0, 0),
        (["CLIENT UNBLOCK 1"], 1, 0, 0),
        (["CLIENT UNBLOCK 1 ERROR"], 1, 0, 1),
        (["XGROUP DESTROY orders packers"], 1, 0, 1),
        (["DEL orders"], 1, 0, 1),
        (["ACL SETUSER default -xreadgroup", "XADD orders * a 1"], 0, 1, 0),
    ],
)
def test_a_blocking_command_is_counted_by_how_it_ends(server, ending, calls, rejected, failed):
    waiting, other = server.client(), server.client()
    assert waiting.run("CLIENT ID") == b":1\r\n"
    other.run("XGROUP CREATE orders packers $ MKSTREAM")
    assert waiting.run("XREADGROUP GROUP packers p1 BLOCK 0 STREAMS orders >") == b""
    for command in ending:
        other.run(command)
    assert len(waiting.drain()) == 1
    counts = rb"cmdstat_xreadgroup:calls=%d,.*rejected_calls=%d,failed_calls=%d\b" % (calls, rejected, failed)
    assert re.search(counts, other.run("INFO commandstats"))


def test_a_paused_client_counts_as_blocked(server):
    paused, other = server.client(), server.client()
    other.run("CLIENT PAUSE 3000 WRITE")
    assert paused.run("SET k v") == b""
    assert b"\r\nblocked_clients:1\r\n" in other.run("INFO clients")
    other.run("CLIENT UNPAUSE")
    assert b"\r\nblocked_clients:0\r\n" in other.run("INFO clients")


@pytest.mark.parametrize(
    "command",
    [
        "BLPOP k 9223372036854775",
        "BLPOP k 9223372036000000",
        "BRPOPLPUSH k t 9223372036854775",
        "BLMOVE k t LEFT LEFT 9223372036854775",
        "BLMPOP 9223372036854775 1 k LEFT",
        "BLMOVEM k t LEFT LEFT 9223372036854775",
        "BZPOPMAX k 9223372036854775",
        "BZMPOP 9223372036854775 1 k MIN",
        "XREAD BLOCK 9223372036854775800 STREAMS k $",
        "CLIENT PAUSE 9223372036854775800",
    ],
)
def test_a_timeout_that_overflows_the_clock_is_refused(server, command):
    assert server.client().run(command) == b"-ERR timeout is out of range\r\n"


@pytest.mark.parametrize(
    ("here", "there", "is_aborted"),
    [("", "PX 1", False), ("PX 1", "", False), ("PX 1", "PX 1", False), ("", "PX 900", True), ("PX 900", "PX 1", True)],
)
def test_swapdb_breaks_a_watch_only_if_a_live_key_is_involved(server, here, there, is_aborted):
    watching, other = server.client(), server.client()
    other.run("DEBUG SET-ACTIVE-EXPIRE 0")
    watching.run("SELECT 2")
    for client, expiry in ((watching, here), (other, there)):
        if expiry:
            client.run(f"SET seat taken {expiry}")
    server.advance(0.1)
    watching.run("WATCH seat")
    other.run("SWAPDB 0 2")
    other.run("SELECT 2")
    other.run("GET seat")  # deleting the expired key is no change either
    watching.run("MULTI")
    assert watching.run("EXEC") == (b"*-1\r\n" if is_aborted else b"*0\r\n")


def test_swapdb_serves_a_client_from_the_list_that_it_brings(server):
    waiting, other = server.client(), server.client()
    assert waiting.run("BLPOP k 0") == b""
    for command in ("SELECT 1", "RPUSH k a", "SWAPDB 0 1"):
        other.run(command)
    assert waiting.drain() == [b"*2\r\n$1\r\nk\r\n$1\r\na\r\n"]


def test_flushdb_unblocks_a_reader_of_a_group(server):
    waiting, other = server.client(), server.client()
    other.run("XGROUP CREATE k g $ MKSTREAM")
    assert waiting.run("XREADGROUP GROUP g c BLOCK 0 STREAMS k >") == b""
    other.run("FLUSHDB")
    assert [reply[:1] for reply in waiting.drain()] == [b"-"]


def test_a_stream_that_a_reader_names_twice_is_forgotten(server):
    waiting, other = server.client(), server.client()
    other.run("XGROUP CREATE k g $ MKSTREAM")
    waiting.run("XREADGROUP GROUP g c BLOCK 0 STREAMS k k > >")
    other.run("XADD k * f v")
    assert b"total_blocking_keys_on_nokey:0" in other.run("INFO clients")


def test_events_are_not_recorded_for_a_broken_watch_after_its_client_has_left(server):
    client = server.client()
    client.run("WATCH k")
    client.run("SET k v")
    server.engine.disconnect(client.session)
    assert not server.engine.effects.records_all


def test_a_server_that_imports_refuses_writes_instead_of_evicting(server):
    client = server.client()
    client.run("SET k v")
    assert client.run("CONFIG SET import-mode yes maxmemory-policy allkeys-lru maxmemory 1") == b"+OK\r\n"
    assert client.run("SET other v").startswith(b"-OOM")
    assert client.run("EXISTS k") == b":1\r\n"


def test_the_job_of_a_client_that_has_lost_its_permission_goes_to_the_next(server):
    first, second, admin = server.client(), server.client(), server.client()
    admin.run("ACL SETUSER ann on nopass ~* +@all")
    first.run("AUTH ann any")
    assert first.run("BLPOP jobs 0") == second.run("BLPOP jobs 0") == b""
    admin.run("ACL SETUSER ann resetkeys")
    admin.run("RPUSH jobs 1 2")
    assert first.drain()[0].startswith(b"-NOPERM") and second.drain() == [b"*2\r\n$4\r\njobs\r\n$1\r\n1\r\n"]


def test_a_pause_of_writes_also_delays_publish(server):
    publisher, admin = server.client(), server.client()
    admin.run("CLIENT PAUSE 3000 WRITE")
    assert publisher.run("PUBLISH news text") == b""
    server.advance(3.1)
    assert publisher.drain() == [b":0\r\n"]


def test_timeout_spares_a_blocked_client(server):
    waiting, idle = server.client(), server.client()
    idle.run("CONFIG SET timeout 2")
    waiting.run("BLPOP k 0")
    server.advance(3)
    server.engine.client_limits.check_clients()
    server.run_woken()
    assert (waiting.session.closed, idle.session.closed) == (False, True)
