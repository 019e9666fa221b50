"""What HELLO, ACL, INFO and LATENCY report after refusals, many errors and slow periodic work."""

import pytest

from miniredis.app.upkeep import Upkeep
from miniredis.dispatch.clients.connection import ClientConnection

from commands.conftest import CommandServer


@pytest.fixture
def server():
    return CommandServer()


@pytest.mark.parametrize("rest", ["AUTH mira typo", "SETNAME é", "NOSUCH"])
def test_a_hello_that_is_refused_does_not_change_the_user(server, rest):
    client = server.client()
    client.run("ACL SETUSER mira on >sesame +@all")
    assert client.run(f"HELLO 2 AUTH mira sesame {rest}").startswith(b"-")
    assert client.run("ACL WHOAMI") == b"$7\r\ndefault\r\n"


def test_only_the_last_auth_of_a_hello_counts(server):
    client = server.client()
    client.run("ACL SETUSER mira on >sesame +@all")
    assert client.run("HELLO 2 AUTH mira typo AUTH mira sesame").startswith(b"*")
    assert client.run("ACL WHOAMI") == b"$4\r\nmira\r\n"


def test_getuser_names_databases_only_where_they_are_restricted(server):
    client = server.client()
    client.run("ACL SETUSER mira on (+get)")
    assert b"databases" not in client.run("ACL GETUSER mira")
    client.run("ACL SETUSER mira db=1")
    assert client.run("ACL GETUSER mira").count(b"databases") == 1
    assert client.run("ACL GETUSER mira").endswith(b"$9\r\ndatabases\r\n$4\r\ndb=1\r\n")


def test_the_acl_log_shows_the_refused_command_of_the_client(server):
    admin, mira = server.client(), server.client()
    admin.run("ACL SETUSER mira on >sesame +eval")
    mira.run("AUTH mira sesame")
    mira.run("STRLEN salary")
    assert b" cmd=strlen " in admin.run("ACL LOG 1")
    mira(b"EVAL", b"return redis.call('ping')", b"0")
    assert b" cmd=eval " in admin.run("ACL LOG 1")


def test_too_many_kinds_of_errors_turn_errorstats_off_until_a_reset(server):
    client = server.client()
    for number in range(140):
        client(b"EVAL", b"return redis.error_reply(ARGV[1])", b"0", b"KIND%d no" % number)
    assert client.run("INFO errorstats").split()[3:] == [b"errorstat_ERRORSTATS_DISABLED:count=1"]
    assert b"total_error_replies:140\r\n" in client.run("INFO stats")
    client.run("CONFIG RESETSTAT")
    client.run("NOSUCH")
    assert client.run("INFO errorstats").split()[3:] == [b"errorstat_ERR:count=1"]


def test_errors_within_the_reply_of_a_script_count_once(server):
    client = server.client()
    script = b"return {redis.error_reply('MINE a'), {redis.error_reply('MINE b')}, redis.pcall('incr', 'k', 'v')}"
    client(b"EVAL", script, b"0")
    assert client.run("INFO errorstats").split()[3:] == [b"errorstat_ERR:count=1", b"errorstat_MINE:count=2"]


def test_a_long_round_of_expiry_appears_in_latency_and_in_info_debug(server):
    client, engine = server.client(), server.engine
    client.run("CONFIG SET latency-monitor-threshold 5")
    client.run("SET k v PX 1")
    upkeep = Upkeep(engine, engine.own_session(ClientConnection()))
    upkeep.run()
    assert client.run("LATENCY LATEST") == b"*0\r\n"
    steady, readings = engine.time.monotonic_ns, iter(range(1_000_000))
    engine.time.monotonic_ns = lambda: steady() + 10_000_000 * next(readings)
    upkeep.run()
    engine.time.monotonic_ns = steady
    assert b"expire-cycle" in client.run("LATENCY LATEST")
    fields = dict(line.split(b":") for line in client.run("INFO debug").split()[3:])
    assert int(fields[b"eventloop_duration_max"]) >= int(fields[b"eventloop_duration_cron_sum"]) >= 10_000
    assert b"eventloop_duration_max" not in client.run("INFO everything")
