"""A backup is whole, or something says that it is not."""

import os
import shutil
from functools import partial
from random import Random

import pytest

from miniredis.data_folder.disk import Disk
from miniredis.formats.manifest import BASE
from miniredis.persistence.history.archive import read_contents
from miniredis.persistence.history.timeline import Timeline
from persistence.checkpoints.metered import some_keys
from persistence.checkpoints.test_limits import figure


def overwrite(server, count=30):
    client = server.client()
    for number in range(count):
        assert client.call(b"SET", b"%d" % (number % 20), os.urandom(100_000)) == b"+OK\r\n"
        server.poll()


@pytest.mark.medium
@pytest.mark.parametrize("limit", [{"hot_memory": "1mb"}, {"maxdisk": "8mb"}, {}])
def test_the_files_stay_while_automatic_rewrites_are_off(begin, tmp_path, limit):
    server = begin(auto_aof_rewrite_min_size="1mb", **limit)
    overwrite(server)
    server.checkpoint()
    server.client().run("CONFIG SET auto-aof-rewrite-percentage 0")
    listed, checkpoints = list(server.folder.glob("appendonlydir/*")), figure(server, "aof_checkpoints")
    overwrite(server, 50)
    assert figure(server, "hot_bytes") < 1_500_000 or "hot_memory" not in limit
    (copy := tmp_path / "backup/appendonlydir").mkdir(parents=True)
    for path in listed:
        shutil.copy(path, copy)
    assert begin(dir=str(copy.parent)).digest() == begin("copy").digest() == server.digest()
    server.client().run("CONFIG SET auto-aof-rewrite-percentage 100")
    for _ in range(3):
        server.poll()
    assert figure(server, "aof_checkpoints") > checkpoints
    assert begin("copy").digest() == server.digest()


def test_a_log_beyond_maxdisk_is_replaced_with_a_warning(begin):
    server = begin(maxdisk="3mb", auto_aof_rewrite_percentage="0")
    overwrite(server, 70)
    assert server.said("A copy of them that is being made now will not load")
    assert figure(server, "aof_checkpoints") == 2


def test_writers_do_not_wait_for_all_merges_of_the_rewrite_that_a_backup_awaits(folder):
    server = folder.filled(400, maxdisk=500_000)
    server.order(["DEL", *some_keys(400)[::20]], "BGREWRITEAOF", "CONFIG SET auto-aof-rewrite-percentage 0")
    while not server.persistence.checkpoints.is_compacting():
        server.turn()
    server.fill([b"new%d" % each for each in range(150)])
    assert server.error("SET more data").startswith(b"OOM")
    assert server.figure("aof_rewrite_in_progress")
    server.rest()
    assert not server.figure("aof_rewrite_in_progress")


def test_no_writer_passes_maxdisk_between_two_slow_merges(folder):
    server = folder.filled(400, maxdisk=500_000)
    server.order(["DEL", *some_keys(400)[::20]])
    server.fill([b"large%d" % each for each in range(40)])
    server.order("BGREWRITEAOF")
    while not server.persistence.checkpoints.is_compacting():
        server.turn()
    server.fill([b"new%d" % each for each in range(110)])
    server.turn = partial(server.turn, 3)
    assert server.error("SET more data").startswith(b"OOM")


def test_a_server_that_has_started_without_rewrites_does_not_fill_the_disk(begin):
    server = begin(hot_memory="1mb", auto_aof_rewrite_percentage="0", auto_aof_rewrite_min_size="1mb")
    overwrite(server, 70)
    assert figure(server, "aof_checkpoints") > 0


def running_checkpoint(begin):
    server = begin().stepwise()
    server.client().run("SET a 1")
    server.persistence.rewriter.begin()
    return server


def test_a_backup_script_sees_the_checkpoint_that_it_must_wait_for(begin):
    server, random = running_checkpoint(begin), Random(0)
    assert not figure(server, "aof_rewrite_in_progress")
    server.client().run("CONFIG SET auto-aof-rewrite-percentage 0")
    while figure(server, "aof_rewrite_in_progress"):
        server.step(random)
    assert (figure(server, "aof_checkpoints"), figure(server, "aof_checkpoint_in_progress")) == (1, 0)


def test_a_cancelled_checkpoint_is_no_failure(begin):
    server = running_checkpoint(begin)
    assert server.client().run("CONFIG SET appendonly no") == b"+OK\r\n"
    server.persistence.check_invariants()
    assert not server.persistence.checkpoints.failure and not figure(server, "aof_rewrites_consecutive_failures")


@pytest.mark.medium
def test_a_snapshot_that_is_not_kept_current_is_warned_of(begin):
    warning = "dump.rdb is not kept current"
    assert not begin(hot_memory="1mb").said(warning)
    assert begin(hot_memory="1mb", save="60 1").said(warning)
    overwrite(cache := begin("copy", maxdisk="3mb", save="60 1"))
    assert cache.said(warning)
    server = begin()
    server.client().run("SAVE")
    assert not server.said(warning)
    server.client().run("CONFIG SET hot-memory 1mb")
    assert server.said(warning) and begin(hot_memory="1mb").said(warning)


@pytest.mark.parametrize("fault", ["unlogged change", "deleted file"])
def test_an_incomplete_backup_cannot_be_sealed(begin, fault):
    server = begin(appendonly="no", forkless_policy="prefer-forkless")
    server.finish("BACKUP START")
    if fault == "deleted file":
        next(server.folder.glob("*/*.incr.aof")).unlink()
    else:
        for listener in server.engine.storage.on_unlogged_change:
            listener()
    assert server.client().run("BACKUP SEAL").startswith(b"-ERR")


@pytest.mark.parametrize("fault", ["only the last", "were written"])
def test_a_generation_without_all_its_segments_is_out_of_reach(begin, fault):
    server = begin(aof_history_seconds="1000")
    for number in range(3):
        server.client().run(f"SET {number} value")
        server.poll(5)
        server.client().run("BGREWRITEAOF")
        server.poll()
    now_s = server.engine.keyspace.now_ms // 1000
    folder = max(server.folder.glob("*.history/*/1*"))
    contents = read_contents(Disk(), str(folder))
    last = contents.files.segments[-1]
    assert Timeline(Disk(), server.persistence.files.manifest_path(), now_s).point_at(now_s - 2)
    if fault == "only the last":
        contents.files.base, contents.files.segments, last.kind = last, [], BASE
    else:
        last.size += 1
    (folder / "contents.manifest").write_bytes(contents.format())
    timeline = Timeline(Disk(), server.persistence.files.manifest_path(), now_s)
    assert timeline.point_at(now_s - 2) is None and fault in timeline.problems[0]
