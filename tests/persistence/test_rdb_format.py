"""The directive rdb-format: the server version for which files and payloads are written."""

from pathlib import Path

import pytest

from miniredis.config.directives_data import SNAPSHOTS
from miniredis.formats.rdb_versions import FORMS
from persistence.harness import Start, fill


def test_rdb_format_accepts_every_known_format():
    directive = next(each for each in SNAPSHOTS.directives if each.name == "rdb-format")
    assert directive.kind.names == list(FORMS)


@pytest.mark.medium_after_first
@pytest.mark.parametrize("command", ["SAVE", "BGSAVE", "BGREWRITEAOF"])
@pytest.mark.parametrize("form", [name.decode() for name in FORMS])
def test_rdb_format_selects_the_version_of_written_files(start: Start, tmp_path: Path, form: str, command: str):
    server = start(rdb_format=form)
    fill(server)
    client = server.client()
    client.run(command)
    server.wait_for_child()
    path = tmp_path / ("appendonlydir/appendonly.aof.1.base.rdb" if "AOF" in command else "dump.rdb")
    version = FORMS[form.encode()] or 10
    assert path.read_bytes()[:9] == (b"VALKEY%03d" % version if form.startswith("valkey-9") else b"REDIS%04d" % version)
    assert start(appendonly="yes" if "AOF" in command else "no").digest() == server.digest()


def test_a_newer_rdb_format_is_used_when_the_data_needs_it(start: Start, tmp_path: Path):
    server = start(rdb_format="redis-7.2")
    client = server.client()
    client.run("HSET h f v")
    client.run("HPEXPIRE h 100000 FIELDS 1 f")
    assert client.run("SAVE") == b"+OK\r\n"
    assert server.said("Redis 7.2 cannot hold hashes whose fields expire: the RDB file is written for Redis 7.4")
    assert (tmp_path / "dump.rdb").read_bytes().startswith(b"REDIS0012")
    assert client.run("DUMP h") == b"-ERR rdb-format: Redis 7.2 cannot hold this hash\r\n"
    client.run("CONFIG SET rdb-format valkey-9")
    assert client.run("DUMP h")[5:6] == b"\x16"
    client.run("SAVE")
    assert (tmp_path / "dump.rdb").read_bytes().startswith(b"VALKEY080")
    assert start().client().run("HPEXPIRETIME h FIELDS 1 f") == client.run("HPEXPIRETIME h FIELDS 1 f")
