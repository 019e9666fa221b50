"""DEBUG RELOAD and DEBUG LOADAOF with damaged files keep the server's data."""

from pathlib import Path

from persistence.harness import DiskServer, Start, fill

LIBRARY = b"#!lua name=own\nredis.register_function('f', function() return 1 end)"


def with_everything(start: Start, **options: str) -> DiskServer:
    server = start(maxmemory="100mb", **options)
    fill(server)
    assert server.client().call(b"FUNCTION", b"LOAD", LIBRARY).startswith(b"$")
    return server


def check(server: DiskServer, digest: bytes, used: int) -> None:
    assert server.digest() == digest
    assert server.client().run("FCALL f 0") == b":1\r\n"
    assert server.engine.keyspace.keys_memory() == used


def test_debug_reload_of_a_damaged_snapshot_keeps_the_data(start: Start, tmp_path: Path):
    server = with_everything(start)
    client = server.client()
    digest, used = server.digest(), server.engine.keyspace.keys_memory()
    assert client.run("SAVE") == b"+OK\r\n"
    path = tmp_path / "dump.rdb"
    whole = path.read_bytes()
    path.write_bytes(whole[:-20])
    assert client.run("DEBUG RELOAD NOSAVE").startswith(b"-ERR Error trying to load the RDB dump")
    check(server, digest, used)
    path.write_bytes(whole)
    client.run("SET more 1")
    assert client.run("DEBUG RELOAD NOSAVE") == b"+OK\r\n"
    check(server, digest, used)


def test_debug_loadaof_of_a_damaged_log_keeps_the_data(start: Start, tmp_path: Path):
    server = with_everything(start, appendonly="yes")
    client = server.client()
    digest, used = server.digest(), server.engine.keyspace.keys_memory()
    path = tmp_path / "appendonlydir" / "appendonly.aof.1.incr.aof"
    whole = path.read_bytes()
    path.write_bytes(whole + b"*1\r\n$6\r\nNOSUCH\r\n")
    assert client.run("DEBUG LOADAOF").startswith(b"-ERR Error trying to load the AOF")
    check(server, digest, used)
    path.write_bytes(whole)
    assert client.run("DEBUG LOADAOF") == b"+OK\r\n"
    check(server, digest, used)
