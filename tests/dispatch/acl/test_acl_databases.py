"""Users restricted to some databases: which commands are refused; how the rules are shown, saved and changed."""

import pytest

from miniredis.commands.keys.generic import copy_targets
from miniredis.config.config import Config
from miniredis.dispatch.acl.acl_databases import denied_database
from miniredis.dispatch.gates import GATE_ACL
from miniredis.testing.memory import MemoryClient, MemoryServer
from modules.servers import call

DENIED = b"-NOPERM No permissions to access database\r\n"


def client_with(server: MemoryServer, rules: str) -> MemoryClient:
    """A client of the user `u`, who has `rules` in addition to all commands, keys and channels."""
    assert call(server.connect(), f"ACL SETUSER u reset on nopass ~* &* +@all {rules}") == b"+OK\r\n"
    client = server.connect()
    assert call(client, "AUTH u x") == b"+OK\r\n"
    return client


def test_commands_with_keys_need_permission_for_the_current_database() -> None:
    client = client_with(MemoryServer(), "db=1")
    for command in ("GET a", "SET a 1", "KEYS *", "SCAN 0", "DBSIZE", "FLUSHDB", "RANDOMKEY", "EVAL x 0", "WATCH a"):
        assert call(client, command) == DENIED
    for command in ("PING", "CLIENT ID", "PUBLISH a b", "SPUBLISH a b", "MULTI", "DISCARD", "UNWATCH", "COMMAND COUNT"):
        assert not call(client, command).startswith(b"-")
    assert call(client, "SELECT 1") == call(client, "SET a 1") == b"+OK\r\n"
    assert call(client, "GET a") == b"$1\r\n1\r\n"


def test_commands_that_name_a_database_need_permission_for_it() -> None:
    client = client_with(MemoryServer(), "db=0,1")
    for command in (
        "SELECT 2",
        "SWAPDB 0 2",
        "SWAPDB 2 0",
        "MOVE a 2",
        "COPY a b DB 2",
        "COPY a b REPLACE DB 2 REPLACE",
    ):
        assert call(client, command) == DENIED
    assert call(client, "SELECT 99") == b"-ERR DB index is out of range\r\n"
    assert call(client, "SWAPDB x 2") == b"-ERR invalid first DB index\r\n"
    assert call(client, "COPY a b DB 2 NOSUCH") == call(client, "COPY a b DB 2 DB") == b"-ERR syntax error\r\n"
    assert call(client, "SWAPDB 0 1") == call(client, "SELECT 1") == b"+OK\r\n"
    assert call(client, "MOVE a 0") == call(client, "COPY a b DB 0") == b":0\r\n"


def test_move_needs_the_current_database_and_swapdb_only_the_named_ones() -> None:
    client = client_with(MemoryServer(), "db=1,2")
    assert call(client, "MOVE a 1") == call(client, "COPY a b DB 1") == DENIED
    assert call(client, "SWAPDB 1 2") == b"+OK\r\n"


def test_flushall_needs_permission_for_every_database(server):
    assert call(client_with(server, "db=0,1,2"), "FLUSHALL") == DENIED
    every = ",".join(map(str, range(len(server.engine.keyspace.databases))))
    assert call(client_with(server, f"db={every}"), "FLUSHALL") == b"+OK\r\n"


def test_one_selector_must_allow_the_command_its_keys_and_its_databases() -> None:
    client = client_with(MemoryServer(), "db=0 (~b db=0,1 +copy +get)")
    assert call(client, "COPY a b DB 1") == (b"-NOPERM No permissions to access a key\r\n")
    assert call(client, "COPY b b DB 1") == b":0\r\n"
    assert call(client, "SWAPDB 0 1") == b"-NOPERM User u has no permissions to run the 'swapdb' command\r\n"
    assert call(client, "GET a") == b"$-1\r\n"


def test_a_transaction_checks_databases_when_queued_and_when_executed(server):
    client = client_with(server, "db=0")
    assert call(client, "MULTI") == b"+OK\r\n"
    assert call(client, "GET a") == b"+QUEUED\r\n"
    assert call(server.connect(), "ACL SETUSER u db=1") == b"+OK\r\n"
    refused = call(client, "EXEC")
    assert refused.startswith(b"*1\r\n-NOPERM ACLs rules changed between the moment the transaction was accumulated")
    assert refused.endswith(b"for the following reason: no permission\r\n")
    call(client, "MULTI")
    assert call(client, "GET a") == DENIED
    assert call(client, "EXEC").startswith(b"-EXECABORT")


def test_acl_dryrun_and_acl_log_name_the_database(server):
    client = client_with(server, "db=1")
    other = server.connect()
    denied = b"User u has no permissions to access database "
    assert call(other, "ACL DRYRUN u SELECT 2").endswith(denied + b"2\r\n")
    assert call(other, "ACL DRYRUN u get k").endswith(denied + b"get\r\n")
    call(other, "SELECT 1")
    assert call(other, "ACL DRYRUN u get k") == b"+OK\r\n"
    assert call(client, "SELECT 2") == call(client, "get k") == DENIED
    log = call(other, "ACL LOG")
    assert log.count(b"$6\r\nreason\r\n$8\r\ndatabase\r\n") == 2
    assert b"$6\r\nobject\r\n$3\r\nget\r\n" in log and b"$6\r\nobject\r\n$1\r\n2\r\n" in log


def test_the_database_rules_shown_for_a_user_create_an_equal_user(server, client):
    call(client, "ACL SETUSER a on db=3,1,1 (resetdbs +get) (alldbs) (db=0 ~x)")
    call(client, "ACL SETUSER b resetdbs")
    shown = server.engine.acl.describe()
    assert shown[0] == (
        b"user a on sanitize-payload resetchannels db=1,3 -@all (resetchannels resetdbs -@all +get) "
        b"(resetchannels -@all) (~x resetchannels db=0 -@all)"
    )
    assert shown[1] == b"user b off sanitize-payload resetchannels resetdbs -@all"
    again = MemoryServer()
    again.engine.acl.load_text(b"\n".join(shown))
    assert again.engine.acl.describe() == shown
    config = Config()
    config.assign_lines("user", [line.split(b" ")[1:] for line in shown[:2]])
    from_lines = MemoryServer(config).engine.acl
    assert from_lines.describe() == shown
    assert [b"user " + b" ".join(words) for words in from_lines.config_lines()] == shown


def test_the_acl_gate_is_set_only_while_a_database_is_forbidden(server):
    client = client_with(server, "db=0")
    assert client.session.gates & GATE_ACL
    call(server.connect(), "ACL SETUSER u alldbs")
    assert client.session.gates == 0
    call(server.connect(), "ACL SETUSER u resetdbs")
    assert call(client, "GET a") == DENIED
    call(server.connect(), "ACL SETUSER u reset on nopass ~* &* +@all")
    assert client.session.gates == 0


@pytest.mark.parametrize("rule", ["db=", "db=1,", "db=,", "db=x", "db=1x", "db=0x1", "db=0-3", "db"])
def test_invalid_database_rules_are_refused(rule: str) -> None:
    refused = b"-ERR Error in ACL SETUSER modifier '%b': Syntax error\r\n" % rule.encode()
    assert call(MemoryServer().connect(), f"ACL SETUSER u {rule}") == refused


@pytest.mark.parametrize("rule", ["db=-1", "db=0,2147483648", "db=99999999999999999999"])
def test_database_numbers_out_of_range_are_refused(rule: str) -> None:
    reason = b"The provided database ID is out of range"
    refused = b"-ERR Error in ACL SETUSER modifier '%b': %b\r\n" % (rule.encode(), reason)
    assert call(MemoryServer().connect(), f"ACL SETUSER u {rule}") == refused


def test_a_waiting_client_is_checked_again_when_it_is_served(server):
    client, other = client_with(server, "db=0"), server.connect()
    call(client, "BLPOP l 0")
    call(other, "ACL SETUSER u db=1")
    assert call(other, "RPUSH l v") == b":1\r\n"
    assert client.received() == DENIED
    assert call(other, "LLEN l") == call(other, "DEL l") == b":1\r\n"
    call(other, "ACL SETUSER u alldbs")
    call(client, "BLPOP l 0")
    call(other, "ACL SETUSER u -blpop")
    assert call(other, "RPUSH l v") == b":1\r\n"
    assert client.received() == b"-NOPERM User u has no permissions to run the 'blpop' command\r\n"
    assert b"$5\r\nblpop\r\n" in call(other, "ACL LOG")
    call(other, "DEL l")
    call(other, "ACL SETUSER u +blpop -debug")
    call(client, "BLPOP m l 0")
    call(other, "ACL SETUSER u resetkeys ~l")
    call(other, "RPUSH l v")
    assert client.received() == b"-NOPERM No permissions to access a key\r\n"
    call(other, "DEL l")
    call(client, "BLPOP l 0")
    call(other, "RPUSH l v")
    assert client.received() == b"*2\r\n$1\r\nl\r\n$1\r\nv\r\n"


def test_sort_by_needs_a_selector_for_the_current_database() -> None:
    client = client_with(MemoryServer(), "resetkeys ~l db=0 (+sort ~* db=1)")
    assert call(client, "SORT l BY w_*").startswith(b"-ERR BY option of SORT denied due to insufficient")


def test_databases_named_by_copy_and_move() -> None:
    assert copy_targets([b"COPY", b"a", b"b", b"db", b"1", b"REPLACE", b"DB", b"2"]) == [4, 7]
    assert copy_targets([b"COPY", b"a", b"b", b"DB"]) == []
    commands = MemoryServer().engine.commands
    argv = [b"MOVE", b"a", b"2"]
    assert denied_database(commands.find(argv), argv, 0, 16, [0]) == 2
    assert denied_database(commands.find(argv), argv, 0, 16, [2]) == 0
    assert denied_database(commands.find(argv), argv, 0, 2, [0]) == -1


def test_commands_about_slots_need_permission_for_their_databases() -> None:
    client = client_with(MemoryServer(), "db=1")
    assert call(client, "CLUSTER GETKEYSINSLOT 0 1") == call(client, "CLUSTER COUNTKEYSINSLOT 0") == DENIED
    call(client, "SELECT 1")
    assert call(client, "TRIMSLOTS RANGES 1 0 0") == DENIED
