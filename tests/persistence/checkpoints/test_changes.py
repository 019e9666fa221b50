"""A checkpoint writes the keys that have changed, and no others."""

import os

import pytest

from miniredis.data_folder.disk import Disk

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
    return server.client().run_all(*lines.split("; "))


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


@pytest.mark.parametrize("members", ["a b", "1 2"])
def test_a_set_keeps_its_encoding_on_disk_after_its_last_expiry(begin, members):
    first = members[0]
    run(server := begin(), f"SADD s {members}; SEXPIRE s 99 MEMBERS 1 {first}; SPERSIST s MEMBERS 1 {first}")
    expected = run(server, "OBJECT ENCODING s")
    server.checkpoint()
    again = begin("copy")
    assert run(again, "OBJECT ENCODING s") == run(again, "SMEMBERS s; OBJECT ENCODING s") == expected
    assert run(again, "SADD s c; SCARD s") == b":3\r\n"


def test_a_set_with_an_expiry_keeps_its_encoding_on_disk_beyond_the_limit_of_intsets(begin):
    server = begin(set_max_intset_entries="3")
    run(server, "SADD s a; SADD s 1 2 3 4 5; SREM s a; SADD s b; SEXPIRE s 99 MEMBERS 1 5")
    server.checkpoint()
    assert run(begin("copy", set_max_intset_entries="3"), "SMEMBERS s; OBJECT ENCODING s") == b"$10\r\nlistpackex\r\n"


class UncachedDisk(Disk):
    """The system has nothing in its cache."""

    waits = 0

    def read_cached(self, descriptor, offset, size):
        return None

    def read(self, descriptor, size):
        self.waits += 1
        return super().read(descriptor, size)

    def read_at(self, descriptor, offset, size):
        self.waits += 1
        return super().read_at(descriptor, offset, size)


def test_the_regular_look_at_the_log_waits_for_the_disk_only_after_a_foreign_change(begin):
    run(server := begin(disk=(disk := UncachedDisk())), "SET a 1")
    server.checkpoint()
    server.poll(1)
    before = disk.waits
    for _ in range(3):
        run(server, "SET a 2")
        server.poll(1)
    assert disk.waits == before and not server.said("nother program")
    [base] = server.folder.glob("*/*.base.rdb")
    base.write_bytes(base.read_bytes().swapcase())
    os.utime(base, (1, 1))
    server.poll(1)
    assert server.said("nother program")


def test_turning_the_log_off_leaves_no_segment_that_no_manifest_lists(begin):
    run(server := begin(), "SET a 1")
    server.checkpoint()
    listed = sorted(server.folder.glob("*/*.seg.aof*"))
    run(server, "SET b 2")
    server.persistence.checkpoints.spill(server.engine.keyspace)
    assert sorted(server.folder.glob("*/*.seg.aof*")) != listed
    assert run(server, "CONFIG SET appendonly no; MGET a b") == b"*2\r\n$1\r\n1\r\n$1\r\n2\r\n"
    assert sorted(server.folder.glob("*/*.seg.aof*")) == listed


def test_a_checkpoint_that_is_cancelled_before_its_commit_leaves_no_file_of_swaps(begin):
    run(server := begin(), "SET a 1")
    server.checkpoint()
    run(server, "SWAPDB 0 1")
    server.checkpoint()
    [listed] = server.folder.glob("*/*.swap.aof")
    rewriter = server.persistence.rewriter
    rewriter.begin()
    rewriter._task.run_while(lambda: rewriter.phase.name != "WRITTEN")
    assert len([*server.folder.glob("*/*.swap.aof")]) == 2
    run(server, "CONFIG SET appendonly no")
    assert [*server.folder.glob("*/*.swap.aof")] == [listed]
