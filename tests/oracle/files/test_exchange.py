"""Data is exchanged with redis-server 7.0, Redis 8.8 and Valkey 9.1: as files, as payloads and by MIGRATE.

Field expiries are included where the other server supports them.
"""

import shutil
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from persistence.harness import DiskServer

from commands.replies import parsed
from oracle.files.test_payloads import data_set
from oracle.ours import our_server
from oracle.servers import ServerProcess, redis_server, reference_server, until, valkey_server
from oracle.wire import Connection

FIELD_EXPIRY = ["HSET mixed f 1 g 2", "HPEXPIREAT mixed 4102444800000 FIELDS 1 f", "HSET all f 1"]
FIELD_EXPIRY += ["HPEXPIREAT all 4102444800001 FIELDS 1 f"]

#: How to start each server, the name of its rdb-format, and whether it supports field expiries.
SERVERS: dict[str, tuple[Callable[..., ServerProcess], str, bool]] = {
    "redis 7.0": (redis_server, "redis-7.0", False),
    "redis 8.8": (lambda *options: reference_server("redis8", *options), "redis-8", True),
    "valkey 9.1": (valkey_server, "valkey-9", True),
}


def fill(call: Connection, has_field_expiry: bool) -> None:
    for command in data_set(7):
        assert not call(*command).startswith(b"-"), command[:2]
    for line in FIELD_EXPIRY if has_field_expiry else ():
        assert not call(*line.encode().split()).startswith(b"-"), line


def digest(call: Connection) -> list[bytes]:
    """The digest of all keys; the digests of scores and field expiries differ between servers, so their values are
    read.
    """
    keys = sorted(call(b"KEYS", b"*").split(b"\r\n")[2::2])
    found = []
    for key in keys:
        if call(b"TYPE", key) == b"+zset\r\n":
            items = parsed(call(b"ZRANGE", key, b"0", b"-1", b"WITHSCORES"))
            found.append(b"%r" % [*items[::2], *map(float, items[1::2])])
        elif key not in (b"mixed", b"all"):
            found.append(key + call(b"DEBUG", b"DIGEST-VALUE", key))
    for key in (b"mixed", b"all") if b"mixed" in keys else ():
        found += [call(b"HMGET", key, b"f", b"g"), call(b"HPEXPIRETIME", key, b"FIELDS", b"2", b"f", b"g")]
    return found


@pytest.fixture(params=list(SERVERS))
def theirs(request: pytest.FixtureRequest) -> Iterator[tuple[ServerProcess, str, bool]]:
    make, form, has_field_expiry = SERVERS[request.param]
    with make() as server:
        yield server, form, has_field_expiry


def test_rdb_files_are_loaded_in_both_directions(theirs: tuple[ServerProcess, str, bool], tmp_path: Path):
    server, form, has_field_expiry = theirs
    call = server.connect()
    fill(call, has_field_expiry)
    assert call(b"SAVE") == b"+OK\r\n"
    wanted = digest(call)
    shutil.copy(server.folder / "dump.rdb", tmp_path / "dump.rdb")
    own = DiskServer(tmp_path, None, rdb_format=form).load()
    assert digest(own.connect().call) == wanted
    assert own.client().run("SAVE") == b"+OK\r\n"
    server.load(tmp_path)
    server.wait_ready()
    assert digest(server.connect()) == wanted


def test_dump_payloads_are_restored_in_both_directions(theirs: tuple[ServerProcess, str, bool], tmp_path: Path):
    server, form, has_field_expiry = theirs
    call = server.connect()
    fill(call, has_field_expiry)
    wanted = digest(call)
    own = DiskServer(tmp_path, None, rdb_format=form).connect().call
    for source, target in ((call, own), (own, call)):
        keys = source(b"KEYS", b"*").split(b"\r\n")[2::2]
        assert len(keys) > 20
        payloads = []
        for key in keys:
            reply = source(b"DUMP", key)
            payloads.append(reply[reply.index(b"\n") + 1 : -2])
        target(b"FLUSHALL")
        for key, payload in zip(keys, payloads, strict=True):
            assert target(b"RESTORE", key, b"0", payload) == b"+OK\r\n", key
        assert digest(target) == wanted
    call.close()


def test_migrate_moves_keys_in_both_directions(theirs: tuple[ServerProcess, str, bool], start):
    """miniredis asks the target for its version to choose the format."""
    ours = start(our_server, "--enable-debug-command", "yes")
    server, _, has_field_expiry = theirs
    there, here = server.connect(), ours.connect()
    fill(here, has_field_expiry)
    wanted = digest(here)
    keys = here(b"KEYS", b"*").split(b"\r\n")[2::2]
    move = [b"MIGRATE", b"127.0.0.1", b"%d" % server.port, b"", b"0", b"20000", b"KEYS", *keys]
    assert here(*move) == b"+OK\r\n"
    assert here(b"DBSIZE") == b":0\r\n"
    assert digest(there) == wanted
    move[2] = b"%d" % ours.port
    assert there(*move) == b"+OK\r\n"
    assert digest(here) == wanted
    if not has_field_expiry:
        here(b"HSET", b"late", b"f", b"v")
        here(b"HPEXPIRE", b"late", b"100000", b"FIELDS", b"1", b"f")
        refusal = here(*move[:2], b"%d" % server.port, b"late", b"0", b"20000")
        assert refusal == b"-ERR Target instance cannot take a key: Redis 7.0 cannot hold this hash: 'late'\r\n"
    there.close()
    here.close()


def test_a_replica_of_redis_reports_a_command_it_cannot_run(start):
    server, ours = start(reference_server, "redis8", "--repl-diskless-sync-delay", "0"), start(our_server)
    there, here = server.connect(), ours.connect()
    there(b"SET", b"a", b"1")
    here(b"SET", b"own", b"1")
    assert here(b"REPLICAOF", b"127.0.0.1", b"%d" % server.port) == b"+OK\r\n"
    until(lambda: b"master_link_status:up" in here(b"INFO", b"replication"))
    assert here(b"MGET", b"own", b"a") == b"*2\r\n$-1\r\n$1\r\n1\r\n"
    # A command that no version of miniredis will have, sent as the primary would replicate it.
    until(lambda: b"state=online" in there(b"INFO", b"replication"))
    there(b"DEBUG", b"REPLICATE", b"NOSUCHCOMMAND", b"x")
    there(b"SET", b"later", b"1")
    until(lambda: b"master_link_status:down" in here(b"INFO", b"replication"))
    fields = here(b"INFO", b"replication")
    assert b"master_link_problem:the primary's command 'NOSUCHCOMMAND' fails here: ERR unknown command" in fields
    assert b"slave_priority:0" in fields
    assert here(b"EXISTS", b"later") == b":0\r\n"
    assert "Not following MASTER" in ours.output
    here(b"REPLICAOF", b"127.0.0.1", b"%d" % server.port)
    until(lambda: here(b"EXISTS", b"later") == b":1\r\n")
    assert b"master_link_problem" not in here(b"INFO", b"replication")


def test_a_file_with_a_search_index_is_loaded_with_it_or_refused(tmp_path: Path):
    with reference_server("search") as server:
        call = server.connect()
        assert call(b"FT.CREATE", b"idx", b"SCHEMA", b"title", b"TEXT") == b"+OK\r\n"
        call(b"HSET", b"doc", b"title", b"hello")
        assert call(b"SAVE") == b"+OK\r\n"
        call.close()
        shutil.copy(server.folder / "dump.rdb", tmp_path / "dump.rdb")
    own = DiskServer(tmp_path)
    registry = own.engine.keyspace.values
    if registry.aux_of("scdtype00") is None:
        with pytest.raises(Exception, match="data of a module that is not loaded: scdtype00"):
            own.load()
    else:
        own.load()
        assert own.client().run("FT._LIST") != b"*0\r\n"
