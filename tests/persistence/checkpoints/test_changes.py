"""A checkpoint writes the keys that have changed, and no others."""

import pytest

GROUP = "XADD s 1 a b; XGROUP CREATE s g 0; XREADGROUP GROUP g c STREAMS s >"
MODULE = """
from miniredis.modules.api import CommandGroup, Module

group = CommandGroup("module")

@group.command("TERSE.DROP", flags="write", arity=2, summary="Names no key.")
def drop(ctx, argv):
    ctx.db.lookup_write(argv[1]).remove(b"a")
    ctx.dirty(1)
    return 1

module = Module("terse", version=1, groups=[group])
"""


def run(server, lines):
    client = server.client()
    return [client.run(line) for line in lines.split("; ")][-1]


@pytest.mark.parametrize(
    ("before", "lines", "changed"),
    [
        (GROUP, "XREADGROUP GROUP g c STREAMS s >; XAUTOCLAIM s g c 99999 0; XACK s g 7", []),
        (GROUP + "; XADD s IDMP p m * a b; XGROUP SETID s g $", "XREADGROUP GROUP g c STREAMS s >", []),
        (GROUP, "XACK s g 1", [b"s"]),
        ("SADD a 1; SADD b 2; RPUSH l a", "SUNIONSTORE c a b; LTRIM l 0 9", [b"c"]),
    ],
    ids=range(4),
)
def test_keys_that_a_write_only_reads_stay_saved(begin, before, lines, changed):
    run(server := begin(), before)
    server.checkpoint()
    run(server, lines + "; PING")
    assert server.engine.keyspace.databases[0].table.backing.changed.keys() == changed


def test_a_consumer_that_polls_is_not_idle_after_its_stream_has_left_memory(begin):
    run(server := begin(hot_memory="1"), GROUP)
    server.checkpoint()
    server.advance(60)
    expected = run(server, "XREADGROUP GROUP g c STREAMS s >; XINFO CONSUMERS s g")
    server.poll(0)
    assert server.engine.keyspace.databases[0].table.address(b"s")
    assert run(server, "XINFO CONSUMERS s g") == expected
    assert b"idle\r\n:0\r\n" in expected


def test_a_module_need_not_name_the_keys_that_it_changes(begin, tmp_path):
    (tmp_path / "terse.py").write_text(MODULE)
    server = begin(enable_module_command="yes")
    assert server.client().call(b"MODULE", b"LOAD", bytes(tmp_path / "terse.py")) == b"+OK\r\n", server.logged[-2:]
    for line in ("SADD k a b", "TERSE.DROP k"):
        run(server, line)
        server.checkpoint()
    assert run(begin("copy"), "SCARD k") == b":1\r\n"


def test_a_server_does_not_parse_the_manifests_that_it_has_written(begin, monkeypatch):
    """With hundreds of segments, that would delay its clients after each checkpoint and merge."""
    run(server := begin(), "SET k 1")
    monkeypatch.setattr("miniredis.persistence.log_state._parsed", None)
    server.checkpoint()
    assert server.persistence.live.check_files()
