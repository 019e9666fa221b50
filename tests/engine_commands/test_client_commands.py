"""CLIENT and other commands about clients and the server."""

import pytest

from miniredis.dispatch.postponing.pause import FOR_FAILOVER
from miniredis.testing.memory import MemoryServer


def test_client_info_shows_name_id_and_library(client):
    assert client.call(b"CLIENT", b"GETNAME") == b"$-1\r\n"
    assert client.call(b"CLIENT", b"SETNAME", b"me") == b"+OK\r\n"
    assert client.call(b"CLIENT", b"SETINFO", b"LIB-NAME", b"lib") == b"+OK\r\n"
    assert client.call(b"CLIENT", b"SETINFO", b"LIB-VER", b"1") == b"+OK\r\n"
    assert client.call(b"CLIENT", b"ID") == b":1\r\n"
    assert b"name=me " in client.call(b"CLIENT", b"INFO")
    assert b"lib-name=lib lib-ver=1" in client.call(b"CLIENT", b"LIST", b"ID", b"1")


def test_client_list_shows_the_last_command_even_if_it_did_not_run(client, other):
    shown = b"CLIENT", b"LIST", b"ID", b"2"
    other.call(b"GET")
    assert b" cmd=get " in client.call(*shown)
    other.call(b"MULTI")
    other.call(b"SET", b"k", b"v")
    assert b" cmd=set " in client.call(*shown)
    other.call(b"NOSUCH")
    assert b" cmd=NULL " in client.call(*shown)
    other.call(b"DISCARD")
    client.call(b"CLIENT", b"PAUSE", b"100")
    other.call(b"INCR", b"n")
    assert b" cmd=incr " in client.call(*shown)


@pytest.mark.parametrize(
    ("words", "error"),
    [
        (b"SETNAME a\x01b", b"Client names cannot contain spaces"),
        (b"SETINFO x y", b"Unrecognized option 'x'"),
        (b"LIST ID x", b"Invalid client ID"),
        (b"LIST TYPE x", b"Unknown client type 'x'"),
        (b"LIST ADDR", b"syntax error"),
        (b"KILL 1.2.3.4:5", b"No such client"),
        (b"KILL ID x", b"client-id should be greater than 0"),
        (b"KILL MAXAGE x", b"maxage is not an integer"),
        (b"REPLY x", b"syntax error"),
        (b"PAUSE x", b"timeout is not an integer"),
        (b"PAUSE -1", b"timeout is negative"),
        (b"PAUSE 9223372036854775807", b"timeout is out of range"),
        (b"PAUSE 1 x", b"CLIENT PAUSE mode must be WRITE or ALL"),
        (b"UNBLOCK x", b"value is not an integer"),
        (b"UNBLOCK 1 x", b"CLIENT UNBLOCK reason"),
        (b"NO-EVICT x", b"syntax error"),
    ],
)
def test_wrong_client_arguments_get_the_errors_of_redis(words, error, client):
    assert client.call(b"CLIENT", *words.split(b" ")).startswith(b"-ERR " + error)


@pytest.mark.parametrize(
    "words",
    [b"ID 2", b"TYPE NORMAL", b"ADDR 127.0.0.1:50000", b"LADDR 127.0.0.1:6379", b"USER default", b"NAME x", b"DB 0",
     b"MAXAGE 2", b"IDLE 2", b"LIB-NAME x", b"LIB-VER x", b"IP 127.0.0.1", b"FLAGS N"],
)  # fmt: skip
def test_client_kill_filters_by_each_property(words, server):
    killer, victim = server.connect(), server.connect()
    victim.call(b"CLIENT", b"SETNAME", b"x")
    victim.call(b"CLIENT", b"SETINFO", b"LIB-NAME", b"x")
    victim.call(b"CLIENT", b"SETINFO", b"LIB-VER", b"x")
    server.advance(2)
    assert killer.call(b"CLIENT", b"KILL", *words.split()) == b":1\r\n"
    assert victim.is_closed


@pytest.mark.parametrize(
    "words",
    [b"NOT-ID 1 3", b"NOT-TYPE PUBSUB", b"NOT-ADDR 1.2.3.4:5", b"NOT-NAME keep", b"NOT-DB 1", b"NOT-LIB-NAME keep",
     b"NOT-FLAGS P", b"NOT-IP 1.2.3.4", b"NOT-CAPA r"],
)  # fmt: skip
def test_client_kill_filters_by_absent_properties(words, server):
    killer, victim, kept = server.connect(), server.connect(), server.connect()
    kept.call(b"CLIENT", b"SETNAME", b"keep")
    kept.call(b"CLIENT", b"SETINFO", b"LIB-NAME", b"keep")
    kept.call(b"CLIENT", b"CAPA", b"redirect")
    kept.call(b"SELECT", b"1")
    kept.call(b"SUBSCRIBE", b"a")
    killer.call(b"CLIENT", b"KILL", *words.split())
    assert victim.is_closed
    assert kept.is_closed == (words in (b"NOT-ADDR 1.2.3.4:5", b"NOT-IP 1.2.3.4"))


@pytest.mark.parametrize("words", [b"DB 16", b"NOT-DB x", b"MAXAGE 0", b"IDLE x", b"FLAGS z", b"CAPA x", b"NOT-IDLE 1"])
def test_client_list_refuses_invalid_filters(words, client):
    assert client.call(b"CLIENT", b"LIST", *words.split()).startswith(b"-ERR ")


@pytest.mark.parametrize(
    ("words", "found"),
    [
        (b"NOT-ID 1", 1),
        (b"NOT-NAME x", 1),
        (b"NOT-TYPE pubsub", 2),
        (b"NOT-FLAGS N", 0),
        (b"CAPA r", 0),
        (b"NOT-CAPA r", 2),
        (b"DB 15", 0),
        (b"ID 0 2", 1),
        (b"TYPE primary", 0),
    ],
)
def test_client_list_filters_can_be_negated(words, found, client, other):
    other.call(b"CLIENT", b"SETNAME", b"x")
    assert client.call(b"CLIENT", b"LIST", *words.split()).count(b" laddr=") == found


@pytest.mark.parametrize(
    ("words", "problem"),
    [
        (b"NOT-MAXAGE 5", b"syntax error"),
        (b"NOT-FOO 5", b"syntax error"),
        (b"FLAGS xyz", b"Unknown flags found in the provided filter: xyz"),
        (b"CAPA x", b"Unknown capa found in the provided filter: x"),
        (b"DB 16", b"DB number should be between 0 and 15"),
        (b"DB x", b"DB is not an integer or out of range"),
        (b"IDLE 0", b"idle should be greater than 0"),
        (b"USER nobody", b"No such user 'nobody'"),
        (b"ID x", b"Invalid client ID"),
    ],
)
def test_client_list_names_the_invalid_filter(words, problem, client):
    assert client.call(b"CLIENT", b"LIST", *words.split()) == b"-ERR " + problem + b"\r\n"


def test_client_unblock_ends_a_wait_with_a_timeout_or_an_error(server):
    waiting, other = server.connect(), server.connect()
    waiting.call(b"BLPOP", b"l", b"0")
    assert other.call(b"CLIENT", b"UNBLOCK", b"1") == b":1\r\n"
    assert waiting.received() == b"*-1\r\n"
    waiting.call(b"BLPOP", b"l", b"0")
    assert other.call(b"CLIENT", b"UNBLOCK", b"1", b"ERROR") == b":1\r\n"
    assert waiting.received() == b"-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n"
    assert other.call(b"CLIENT", b"UNBLOCK", b"1") == b":0\r\n"


def test_client_pause_write_delays_writes_until_it_ends(server, client, other):
    client.call(b"CLIENT", b"PAUSE", b"1000", b"WRITE")
    assert other.call(b"SET", b"k", b"v") == b""
    assert client.call(b"GET", b"k") == b"$-1\r\n"
    server.advance(1.1)
    assert other.received() == b"+OK\r\n"


def test_client_pause_write_after_pause_all_resumes_reads(server, client, other):
    client.call(b"CLIENT", b"PAUSE", b"1000")
    assert other.call(b"GET", b"k") == b""
    client.call(b"CLIENT", b"PAUSE", b"1000", b"WRITE")
    server.run_woken()
    assert other.received() == b"$-1\r\n"


def test_expired_keys_are_hidden_but_not_deleted_during_a_pause(server, client, other):
    client.call(b"SET", b"k", b"v", b"PX", b"100")
    client.call(b"CLIENT", b"PAUSE", b"5000", b"WRITE")
    server.advance(1)
    assert other.call(b"GET", b"k") == b"$-1\r\n"
    server.engine.active_expiry.run(lambda: True)
    assert other.call(b"DBSIZE") == b":1\r\n"
    client.call(b"CLIENT", b"UNPAUSE")
    assert other.call(b"GET", b"k") == b"$-1\r\n"
    assert other.call(b"DBSIZE") == b":0\r\n"


def test_no_key_is_evicted_during_a_pause(client, other):
    client.call(b"CONFIG", b"SET", b"maxmemory-policy", b"allkeys-lru")
    client.call(b"SET", b"k", b"v" * 1000)
    client.call(b"CLIENT", b"PAUSE", b"5000", b"WRITE")
    client.call(b"CONFIG", b"SET", b"maxmemory", b"1")
    assert other.call(b"EXISTS", b"k") == b":1\r\n"
    client.call(b"CLIENT", b"UNPAUSE")
    assert other.call(b"EXISTS", b"k") == b":0\r\n"


def test_client_unpause_ends_a_pause_of_all_commands(server, client, other):
    client.call(b"CLIENT", b"PAUSE", b"100000")
    assert other.call(b"PING") == b""
    assert client.call(b"CLIENT", b"UNPAUSE") == b"+OK\r\n"
    server.run_woken()
    assert other.received() == b"+PONG\r\n"


def test_client_unpause_does_not_allow_writes_during_a_failover(server, client, other):
    pause = server.engine.pause
    pause.begin(1 << 40, True, FOR_FAILOVER)
    client.call(b"CLIENT", b"PAUSE", b"100000")
    assert other.call(b"SET", b"k", b"v") == b""
    client.call(b"CLIENT", b"UNPAUSE")
    server.run_woken()
    assert other.received() == b""
    assert client.call(b"GET", b"k") == b"$-1\r\n"
    pause.end(FOR_FAILOVER)
    server.run_woken()
    assert other.received() == b"+OK\r\n"


def test_a_client_pause_continues_after_a_failover_pause_ends(server, client, other):
    client.call(b"CLIENT", b"PAUSE", b"5000", b"WRITE")
    server.engine.pause.begin(1 << 40, True, FOR_FAILOVER)
    assert other.call(b"SET", b"k", b"v") == b""
    server.advance(2)
    server.engine.pause.end(FOR_FAILOVER)
    server.run_woken()
    assert other.received() == b""
    assert server.engine.pause.left_ms() == 3000
    server.advance(3.1)
    assert other.received() == b"+OK\r\n"


def test_commands_delayed_by_a_pause_run_in_order(server):
    client, other, third = server.connect(), server.connect(), server.connect()
    client.call(b"CLIENT", b"PAUSE", b"1000", b"ALL")
    server.engine.pause.begin(5000, True, FOR_FAILOVER)
    other.call(b"APPEND", b"k", b"a")
    third.call(b"APPEND", b"k", b"b")
    server.advance(2)
    assert client.call(b"GET", b"k") == b"$-1\r\n"
    server.advance(4)
    assert client.call(b"GET", b"k") == b"$2\r\nab\r\n"
    assert (other.received(), third.received()) == (b":1\r\n", b":2\r\n")


def test_client_reply_off_and_skip_suppress_replies(client):
    assert client.call(b"CLIENT", b"REPLY", b"SKIP") == b""
    assert client.call(b"PING") == b""
    assert client.call(b"PING") == b"+PONG\r\n"
    assert client.call(b"CLIENT", b"REPLY", b"OFF") == b""
    assert client.call(b"PING") == b""
    assert client.call(b"CLIENT", b"REPLY", b"ON") == b"+OK\r\n"


@pytest.mark.parametrize("mode", [b"OFF", b"SKIP"])
def test_client_reply_off_suppresses_protocol_errors(mode, client):
    client.call(b"CLIENT", b"REPLY", mode)
    client.send(b"*1\r\nx\r\n")
    assert client.received() == b""
    assert client.is_closed


def test_reset_obeys_reply_skip_and_ends_reply_off(client):
    client.call(b"CLIENT", b"REPLY", b"SKIP")
    assert client.call(b"RESET") == b""
    assert client.call(b"PING") == b"+PONG\r\n"
    client.call(b"CLIENT", b"REPLY", b"OFF")
    assert client.call(b"RESET") == b"+RESET\r\n"
    assert client.call(b"PING") == b"+PONG\r\n"


def test_client_reply_off_and_skip_suppress_replies_of_blocked_commands(client, other):
    client.call(b"CLIENT", b"REPLY", b"SKIP")
    client.call(b"BLPOP", b"l", b"0")
    assert other.call(b"RPUSH", b"l", b"v") == b":1\r\n"
    assert client.received() == b""
    assert client.call(b"PING") == b"+PONG\r\n"
    client.call(b"CLIENT", b"REPLY", b"OFF")
    client.call(b"BLPOP", b"l", b"0")
    assert other.call(b"RPUSH", b"l", b"v") == b":1\r\n"
    assert client.received() == client.call(b"PING") == b""


def test_client_reply_off_suppresses_monitor_output(server):
    watcher, client = server.connect(), server.connect()
    watcher.call(b"CLIENT", b"REPLY", b"OFF")
    watcher.call(b"MONITOR")
    client.call(b"SET", b"k", b"v")
    assert watcher.received() == b""
    assert watcher.call(b"CLIENT", b"REPLY", b"ON").startswith(b"+OK\r\n")
    client.call(b"GET", b"k")
    assert b'"GET" "k"' in watcher.received()


@pytest.mark.parametrize(
    ("requests", "replies", "shown"),
    [
        (b"PING\r\n", [b"+PONG"], [b'"PING"']),
        (b"QUIT\r\n", [b"+OK"], []),
        (b"RESET\r\n", [b"+RESET"], []),
    ],
)
def test_a_monitor_gets_its_reply_before_its_own_command(
    requests: bytes, replies: list[bytes], shown: list[bytes]
) -> None:
    watcher = MemoryServer().connect()
    watcher.call(b"MONITOR")
    watcher.send(requests)
    lines = watcher.received().splitlines()
    assert lines[: len(replies)] == replies
    assert [line.partition(b"] ")[2] for line in lines[len(replies) :]] == shown


def test_monitor_shows_commands_but_no_passwords(server):
    watcher, client = server.connect(), server.connect()
    watcher.call(b"MONITOR")
    client.call(b"SET", b"k", b'a"\n\xff')
    client.call(b"AUTH", b"secret")
    shown = watcher.received()
    assert b'"SET" "k" "a\\"\\n\\xff"' in shown
    assert b"secret" not in shown


def test_command_docs_and_help_describe_every_command(client):
    client.call(b"HELLO", b"3")
    assert client.call(b"COMMAND", b"DOCS").startswith(b"%")
    assert client.call(b"COMMAND", b"INFO", b"get", b"nope").startswith(b"*2\r\n*10\r\n")
    assert client.call(b"COMMAND", b"GETKEYS", b"MSET", b"a", b"1", b"b", b"2") == b"*2\r\n$1\r\na\r\n$1\r\nb\r\n"
    for container in (b"CLIENT", b"COMMAND", b"PUBSUB", b"SLOWLOG", b"COMMANDLOG", b"LATENCY", b"MEMORY", b"DEBUG"):
        assert b"Subcommands are" in client.call(container, b"HELP") or container == b"DEBUG"


def test_info_has_every_section(client):
    client.call(b"SET", b"k", b"v")
    client.call(b"NOPE")
    text = client.call(b"INFO", b"everything")
    for title in (b"Server", b"Clients", b"Memory", b"Persistence", b"Stats", b"Replication", b"CPU", b"Commandstats"):
        assert b"# " + title in text
    assert b"db0:keys=1,expires=0" in text
    assert b"errorstat_ERR:count=1" in text
    assert b"cmdstat_set:calls=1" in text


def test_object_idletime_works_again_after_an_lfu_policy(client):
    client.call(b"SET", b"k", b"v")
    client.call(b"CONFIG", b"SET", b"maxmemory-policy", b"allkeys-lfu")
    assert client.call(b"OBJECT", b"IDLETIME", b"k").startswith(b"-ERR An LFU maxmemory policy is selected")
    client.call(b"CONFIG", b"SET", b"maxmemory-policy", b"noeviction")
    assert client.call(b"OBJECT", b"IDLETIME", b"k") == b":0\r\n"


def test_client_no_touch_keeps_the_idle_time_of_keys(server):
    quiet, other = server.connect(), server.connect()
    other.call(b"CONFIG", b"SET", b"maxmemory-policy", b"allkeys-lru")
    other.call(b"SET", b"k", b"v")
    quiet.call(b"CLIENT", b"NO-TOUCH", b"ON")
    server.advance(5)
    quiet.call(b"GET", b"k")
    quiet.call(b"GET")
    assert other.call(b"OBJECT", b"IDLETIME", b"k") == b":5\r\n"
    quiet.call(b"MULTI")
    quiet.call(b"GET", b"k")
    quiet.call(b"EXEC")
    assert other.call(b"OBJECT", b"IDLETIME", b"k") == b":5\r\n"
    quiet.call(b"RESET")
    assert quiet.session.gates == 0
    quiet.call(b"CLIENT", b"NO-TOUCH", b"ON")
    quiet.call(b"TOUCH", b"k")
    assert other.call(b"OBJECT", b"IDLETIME", b"k") == b":0\r\n"
    server.advance(5)
    other.call(b"GET", b"k")
    assert other.call(b"OBJECT", b"IDLETIME", b"k") == b":0\r\n"


@pytest.mark.parametrize(("words", "killed"), [(b"IDLE 2", [True, False, False]), (b"MAXAGE 2", [True, True, False])])
def test_client_kill_by_time_spares_the_active_or_young(words, killed, server):
    idle, active = server.connect(), server.connect()
    server.advance(2.1)
    active.call(b"PING")
    young = server.connect()
    server.connect().call(b"CLIENT", b"KILL", *words.split())
    assert [client.is_closed for client in (idle, active, young)] == killed


def test_client_list_counts_traffic_and_queued_commands(client, other):
    other.call(b"PING")
    line = client.call(b"CLIENT", b"LIST", b"ID", b"2")
    assert b" multi=-1 " in line and b" tot-net-in=14 " in line and b" tot-cmds=1" in line
    other.send(b"MULTI\r\nGET k\r\n")
    line = client.call(b"CLIENT", b"LIST", b"ID", b"2")
    assert b" multi=1 " in line and b" multi-mem=4 " in line
