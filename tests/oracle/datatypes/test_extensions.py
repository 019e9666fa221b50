"""Real servers have no expiry for members of sorted sets and no path hashes: they must take what they can hold."""

from pathlib import Path

import pytest

from keyspace.saving import saved

from commands.conftest import CommandServer
from commands.recording import Record
from oracle.comparison import Peer

MEMBERS = b"*2\r\n$1\r\na\r\n$1\r\nb\r\n"


@pytest.fixture(params=["oracle", "valkey_oracle", "redis8_oracle"])
def real(request: pytest.FixtureRequest):
    peer: Peer = request.getfixturevalue(request.param)
    connection = peer.theirs.connect()
    connection(b"FLUSHALL")
    yield connection
    connection(b"FLUSHALL")
    connection.close()


def fill(server: CommandServer):
    client = server.client()
    for command in ("ZADD z 1 a 2 b", "ZEXPIRE z 100 MEMBERS 2 a b", "ZPERSIST z MEMBERS 1 a"):
        client.run(command)
    return client


def test_a_real_server_runs_the_replicated_commands_in_a_transaction(real) -> None:
    server = CommandServer()
    record = Record(server)
    fill(server)
    real(b"MULTI")
    for argv in record.log.commands:
        real(*argv)
    assert real(b"EXEC") == b"*4\r\n:2\r\n:0\r\n:0\r\n:0\r\n"
    assert real(b"ZRANGE", b"z", b"0", b"-1") == MEMBERS


def test_a_real_server_restores_the_payload(real) -> None:
    payload = fill(CommandServer())(b"DUMP", b"z").split(b"\r\n", 1)[1][:-2]
    assert real(b"RESTORE", b"z", b"0", payload) == b"+OK\r\n"
    assert real(b"ZRANGE", b"z", b"0", b"-1") == MEMBERS


def test_a_real_server_loads_the_snapshot(real) -> None:
    server = CommandServer()
    fill(server)
    folder, name = (real(b"CONFIG", b"GET", each).split(b"\r\n")[-2].decode() for each in (b"dir", b"dbfilename"))
    Path(folder, name).write_bytes(saved(server))
    assert real(b"DEBUG", b"RELOAD", b"NOSAVE") == b"+OK\r\n"
    assert real(b"ZRANGE", b"z", b"0", b"-1") == MEMBERS


def test_a_real_server_keeps_a_path_hash_as_a_flat_hash(real) -> None:
    server = CommandServer()
    record = Record(server)
    for command in ("PHSET r app FIELDS 2 a 1 b 2", "PHSET r api FIELDS 1 a 3", "PHPATHDEL r app"):
        server.client().run(command)
    for argv in record.log.commands:
        assert not real(*argv).startswith(b"-")
    assert real(b"HGETALL", b"r") == b"*2\r\n$6\r\n3:apia\r\n$1\r\n3\r\n"
