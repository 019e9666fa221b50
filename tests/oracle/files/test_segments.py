"""Redis and Valkey load a folder of checkpoints, and the snapshot that is copied from it."""

import shutil

import pytest

from persistence.harness import FILL, DiskServer

from oracle.servers import redis8_server, redis_server, valkey_server

LIBRARY = b"#!lua name=lib\nredis.register_function('one', function() return 1 end)"
ROUNDS = [
    [*FILL, "SET long " + "text" * 999, "XADD stream 1 f v", "XGROUP CREATE stream group 0"],
    ["DEL number", "RPUSH list more", "APPEND string s", "PEXPIREAT expiring 9000000000000", "SWAPDB 0 3"],
    ["SWAPDB 3 5", "SET number again", "EXPIREAT stream 9000000000"],
]


@pytest.mark.parametrize("appendonly", ["yes", "no"])
@pytest.mark.parametrize("start", [redis_server, redis8_server, valkey_server])
def test_a_real_server_has_the_same_data(tmp_path, request, start, appendonly):
    ours = DiskServer(tmp_path, appendonly="yes", maxdisk="1gb").load()
    request.addfinalizer(ours.persistence.close)
    ours.client().call(b"FUNCTION", b"LOAD", LIBRARY)
    for lines in ROUNDS:
        client = ours.client()
        assert not any(client.run(line).startswith(b"-") for line in lines)
        ours.checkpoint()
    assert [client.run(line) for line in ("SET tail 1", "SAVE")] == [b"+OK\r\n"] * 2
    assert len(list(tmp_path.glob("appendonlydir/*.swap.aof"))) == 1

    server = start("--appendonly", appendonly, "--enable-debug-command", "yes")
    request.addfinalizer(server.remove)
    server.stop()
    shutil.rmtree(server.folder / "appendonlydir", ignore_errors=True)
    shutil.copytree(tmp_path, server.folder, dirs_exist_ok=True)
    server.start_again()
    server.wait_ready()
    theirs = server.connect()
    assert theirs(b"DEBUG", b"DIGEST") == ours.digest()
    assert theirs(b"FCALL", b"one", b"0") == b":1\r\n"
