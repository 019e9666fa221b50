"""Users, limits and renamed commands are for clients: they do not apply to what the server itself runs."""

import shlex

import pytest

from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.replay import LogReplay
from miniredis.formats.aof import AofReader
from miniredis.modules.api import call_commands
from miniredis.replication.stream import PrimaryStream
from miniredis.resp.encoder import encode_command
from miniredis.testing.memory import MemoryServer
from modules.servers import call, configured

from cluster.migration.test_slot_migration import KEY, Moving

OK = b"+OK\r\n"
LARGE = (1 << 20) + 1
LOW_LIMITS = "CONFIG SET proto-max-bulk-len 1mb client-query-buffer-limit 1mb maxmemory-clients 500kb timeout 1"


class Replaying:
    """A server with renamed commands that gets commands from its log or its primary."""

    def __init__(self, source: str, **renamed: str) -> None:
        config = configured(enable_debug_command=b"no", enable_module_command=b"no", requirepass=b"old")
        config.assign_lines("rename-command", [[old.encode(), new.encode()] for old, new in renamed.items()])
        self.server = MemoryServer(config)
        self.engine = engine = self.server.engine
        self.client = self.server.connect()
        call(self.client, "AUTH old")
        self.source = source
        self.stream = PrimaryStream(engine, engine.connect(ClientConnection()), 0, lambda _: None, lambda *_: None)

    def apply(self, *commands: str | list[bytes]) -> int:
        """Returns the number of commands that failed."""
        data = b"".join(
            encode_command([*map(str.encode, shlex.split(each))] if isinstance(each, str) else each)
            for each in commands
        )
        if self.source == "primary":
            self.stream.feed(data)
            self.stream.proceed(100)
            return self.stream.failed_commands
        log, replay = AofReader(), LogReplay(self.engine)
        log.feed(data)
        replay.run(log, 100)
        return replay.failures


both_sources = pytest.mark.parametrize("source", ["log", "primary"])


@pytest.mark.parametrize(
    "change",
    [
        "CONFIG SET requirepass new",
        "ACL SETUSER default off",
        "ACL SETUSER default -@write -@scripting",
        "ACL SETUSER default resetkeys %R~*",
        "CLIENT KILL USER default",
    ],
)
def test_the_stream_of_the_primary_has_no_user(change):
    replica = Replaying("primary")
    assert call(replica.client, change) in (OK, b":0\r\n")
    assert replica.apply("INCR n", "MULTI", "INCR n", "EXEC", "EVAL \"redis.call('incr', 'n')\" 0") == 0
    assert call(replica.client, "GET n") == b"$1\r\n3\r\n"
    assert b" user=(superuser) " in call(replica.client, "CLIENT LIST TYPE master")


@both_sources
@pytest.mark.parametrize(
    "command",
    [
        [b"SET", b"k", bytes(LARGE)],
        [b"APPEND", b"k", bytes(LARGE)],
        f"SETBIT k {LARGE * 8 - 1} 1",
        f"EVAL \"redis.call('setrange', 'k', {LARGE - 1}, 'x')\" 0",
    ],
    ids=["SET", "APPEND", "SETBIT", "script"],
)
def test_replayed_commands_exceed_the_limits_of_clients(source, command):
    server = Replaying(source)
    assert call(server.client, LOW_LIMITS) == OK
    assert server.apply(command) == 0
    assert call(server.client, "STRLEN k") == b":%d\r\n" % LARGE
    assert b"exceeds maximum" in server.client.call(b"EVAL", b"redis.call('append', 'k', 'x')", b"0")


@both_sources
@pytest.mark.parametrize("is_disabled", [True, False])
def test_replayed_commands_have_their_original_names(source, is_disabled):
    names = ("select", "set", "flushall", "multi", "exec", "xgroup", "ping", "incr")
    server = Replaying(source, **{name: "" if is_disabled else f"my{name}" for name in names})
    script = [b"EVAL", b"redis.call('incr', 'n')", b"0"]
    commands = ["SELECT 0", "PING", "SET old 1", "FLUSHALL", "MULTI", "xgroup create s g 0 mkstream", "EXEC", script]
    assert server.apply(*commands) == 0
    assert [call(server.client, f"EXISTS {keys}") for keys in ("old", "s n")] == [b":0\r\n", b":2\r\n"]
    assert call(server.client, "FLUSHALL").startswith(b"-ERR unknown command")
    assert b"Unknown Redis command" in server.client.call(*script)


@both_sources
def test_the_names_that_clients_have_used_are_replayed_too(source):
    server = Replaying(source, set="put", incr="", decr="incr")
    assert server.apply("PUT n 5", "INCR n") == 0
    assert call(server.client, "GET n") == b"$1\r\n4\r\n"


def test_the_log_may_have_protected_commands():
    assert Replaying("log").apply("DEBUG SET-ACTIVE-EXPIRE 1") == 0


@pytest.mark.parametrize(
    "command", ["DEBUG SET-ACTIVE-EXPIRE 1", "MODULE LOAD miniredis.modules.ratelimit", "CONFIG GET dir"]
)
def test_a_primary_gets_no_administrative_command_that_the_configuration_forbids(command):
    assert Replaying("primary", config="").apply(command) == 1


def test_a_module_calls_a_disabled_command_only_on_behalf_of_the_server():
    server = Replaying("log", incr="")
    assert call_commands(server.engine.own_session(ClientConnection()).context, [[b"INCR", b"n"]]) == [1]
    assert b"unknown command" in call_commands(server.client.session.context, [[b"INCR", b"n"]])[0].message


@pytest.mark.parametrize("rights", ["+@all", "-@all +@write +@read +@admin +@connection +info"])
def test_slots_move_between_nodes_with_disabled_commands(rights):
    moving = Moving(400)
    for node in (moving.source, moving.target):
        for name in (b"restore", b"restore-asking", b"del", b"unlink", b"select", b"asking", b"flushall", b"mset"):
            node.engine.commands.rename(name, b"")
    moving.source.call("CONFIG", "SET", "slot-migration-max-failover-repl-bytes", 100)
    moving.target.call("ACL", "SETUSER", "default", *rights.split())
    moving.begin()
    moving.answer()
    link = moving.target.cluster.migrations.imports()[0].session.connection
    assert call(link, "FLUSHALL").startswith(b"-ERR unknown command")
    assert moving.source.call("GETDEL", KEY % 0) == b"$1\r\nv\r\n"
    moving.finish()
    assert [node.call("DBSIZE") for node in (moving.source, moving.target)] == [b":0\r\n", b":399\r\n"]


def test_an_import_of_slots_exceeds_the_limits_of_clients_until_it_ends():
    moving = Moving(0)
    moving.source.call("SET", KEY % 0, bytes(LARGE))
    assert moving.target.call(*LOW_LIMITS.split()) == OK
    moving.begin()
    moving.answer()
    session = moving.target.cluster.migrations.imports()[0].session
    session.active_ms -= 5000
    moving.target.engine.client_limits.check_clients()
    moving.finish()
    assert moving.target.call("STRLEN", KEY % 0) == b":%d\r\n" % LARGE
    assert session.decoder.max_bulk == 1 << 20
