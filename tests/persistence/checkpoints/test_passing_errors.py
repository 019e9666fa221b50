"""An error of the disk that has passed leaves no trace."""

import errno

import pytest

from miniredis.persistence.loading import LoadError
from persistence.checkpoints.test_changes import run
from persistence.harness import Disk, FaultyDisk


class MoodyDisk(Disk):
    """Fails to read values while `error` is set."""

    error = errno.EMFILE

    def read_at(self, descriptor, offset, size):
        if self.error and offset > 0:
            raise OSError(self.error, "not now")
        return super().read_at(descriptor, offset, size)


@pytest.mark.parametrize(
    ("before", "question"),
    [
        ("TS.ADD a 1 1 LABELS unit m", "TS.QUERYINDEX unit=m"),
        ("HSET h t word; FT.CREATE i SCHEMA t TEXT", "FT.SEARCH i word NOCONTENT"),
        ("JSON.SET j $ [1]; EXPIRE j 99; FT.CREATE i ON JSON SCHEMA $[0] NUMERIC", "FT.SEARCH i * NOCONTENT"),
        ("HSETEX h EX 1 FIELDS 1 f v", "DBSIZE"),
    ],
    ids=range(4),
)
def test_indexes_and_expiry_read_a_value_again(begin, before, question):
    run(healthy := begin(), before)
    healthy.checkpoint()
    server = begin("copy", disk := MoodyDisk())
    for _ in range(2):
        for each in (healthy, server):
            each.advance(2)
            each.engine.active_expiry.run(lambda: True)
        assert (run(server, question) == run(healthy, question)) == (not disk.error)
        disk.error = 0


@pytest.mark.parametrize(
    "question",
    [
        "FT.SEARCH i word NOCONTENT",
        "FT.AGGREGATE i * GROUPBY 0 REDUCE COUNT 0",
        "MULTI; FT.SEARCH i * LIMIT 0 0; EXEC",
        "FT.TAGVALS i g",
        "FT.GET i h",
        "MULTI; FT.DROPINDEX i DD; EXISTS h; EXEC",
    ],
)
def test_an_index_gives_no_answer_without_a_document_that_it_could_not_read(begin, question):
    run(healthy := begin(), "HSET h t word g red; FT.CREATE i SCHEMA t TEXT g TAG")
    healthy.checkpoint()
    server = begin("copy", disk := MoodyDisk())
    server.advance(2)
    assert b"num_docs" in run(server, "FT.INFO i")
    assert b"not now" in run(server, question)
    disk.error = 0
    assert run(server, question) == run(healthy, question)


@pytest.mark.parametrize("error", [errno.EMFILE, errno.EIO])
def test_a_merge_reads_a_segment_again(begin, monkeypatch, error):
    def refuse(*_):
        raise OSError(error, "not now")

    run(server := begin(), "MSET a 1 b 2")
    server.checkpoint()
    (segment,) = server.folder.glob("appendonlydir/*.seg.aof")
    with monkeypatch.context() as patch:
        patch.setattr(Disk, "read_at", refuse)
        run(server, "SET a 3; BGREWRITEAOF")
        server.checkpoint()
    assert server.said("Segments cannot be merged")
    server.set_wall_ms(1_700_000_000_000)  # the pause does not follow a clock that is set back
    server.poll(600)
    run(server, "BGREWRITEAOF")
    server.checkpoint()
    assert not segment.exists()


def test_checkpoints_pause_while_every_sync_fails(begin):
    server = begin(disk=(disk := FaultyDisk()), hot_memory="1mb", appendfsync="everysec")
    run(server, "SET a 1")
    disk.fails = lambda number, name: name == "sync" and server.persistence.rewriter.failures < 50
    for _ in range(30):
        server.poll()
    assert 1 < server.persistence.rewriter.failures <= 30  # one in each round


@pytest.mark.parametrize("checksums", ["yes", "no"])
def test_a_start_does_not_skip_a_write_whose_value_it_cannot_read_just_now(begin, checksums):
    run(server := begin(), "SET a 1")
    server.checkpoint()
    run(server, "INCR a")
    with pytest.raises(LoadError, match="INCR b'a' fails: .* not now"):
        begin("copy", MoodyDisk(), aof_checksum=checksums)
    assert run(begin("copy", aof_checksum=checksums), "GET a") == b"$1\r\n2\r\n"
