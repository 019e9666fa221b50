"""After a kill at any file operation, a lost or older manifest is replaced by the right one, or the repair refuses."""

import shutil
from dataclasses import dataclass
from pathlib import Path

import pytest

from miniredis.persistence.checks.check_aof import run
from miniredis.persistence.loading import LoadError
from persistence.checkpoints.metered import Folder, some_keys
from persistence.harness import follow_remedy

MANIFEST = "appendonly.aof.manifest"
SPARE = "appendonly.aof.spare"


@dataclass
class Moment:
    """The files that a kill would leave, and the acknowledged value of the counter."""

    files: dict[str, bytes]
    count: int

    def number_of(self, suffix):
        return sum(name.endswith(suffix) for name in self.files)

    def write(self, path, changes):
        """`changes` has the files to replace, and None for those to remove.  Returns the path of the manifest."""
        shutil.rmtree(path, ignore_errors=True)
        (log := path / "appendonlydir").mkdir(parents=True)
        for name, data in (self.files | changes).items():
            if data is not None:
                (log / name).write_bytes(data)
        return str(log / MANIFEST)


def files_in(log):
    return {path.name: path.read_bytes() for path in log.iterdir() if not path.name.endswith((".lock", ".reserve"))}


def record_moments(folder):
    """The moments of checkpoints, merges and spills, with a paged list, a swap and a flush."""
    server, moments, count = folder.start(hot_memory="40kb"), [], 0

    def note():
        files = files_in(folder.path / "appendonlydir")
        if not moments or moments[-1].files != files:
            moments.append(Moment(files, count))

    def noting(operation):
        return lambda *arguments: (note(), operation(*arguments))[1]

    for name in ("sync", "rename", "unlink"):
        setattr(server.disk, name, noting(getattr(server.disk, name)))

    def work(keys):
        nonlocal count
        for key in keys:
            count = server.call("INCR n")
            server.order(["RPUSH", "jobs", server.random.randbytes(600)])
            server.fill([key], 3000)

    server.order("SELECT 1", "SET flushed 1", "SELECT 0")
    work(some_keys(8))
    server.checkpoint()
    server.order("SELECT 1", "FLUSHDB", "SELECT 0", "DEL k0 k1 k2 k3 k4", "SWAPDB 1 2")
    work([b"k5"])
    server.checkpoint()
    server.order("CONFIG SET auto-aof-rewrite-percentage 0")
    server.rest()
    committed = len(server.store.segments)
    work(some_keys(12))
    server.rest()
    note()
    assert server.persistence.checkpoints.merges and len(server.store.segments) > committed
    assert not server.store.is_committed() and moments[-1].number_of(".incr.aof") == 1
    return moments


def loaded(path):
    """The digest, the counter and the problems after a start."""
    server = (folder := Folder(path)).start()
    try:
        problems = [each.kind.name for each in server.engine.problems.listed()]
        return server.digest(), int(server.call("GET n") or 0), problems
    finally:
        folder.kill()


def repair(manifest, *words):
    lines = []
    return run(["--fix", *words, manifest], lines.append), "\n".join(lines)


@pytest.mark.parametrize(
    "stride", [pytest.param(7, marks=pytest.mark.medium), pytest.param(1, marks=pytest.mark.nightly)]
)
def test_a_repair_after_any_kill_keeps_exactly_the_newest_data(folder, tmp_path, stride):
    moments, copy = record_moments(folder), tmp_path / "copy"
    assert all(any(each.number_of(suffix) == 2 for each in moments) for suffix in (".rdb", ".incr.aof", ".swap.aof"))
    for place in range(len(moments) - 1, -1, -stride):
        moment = moments[place]
        moment.write(copy, {})
        expected = loaded(copy)
        assert expected[1] - moment.count in (0, 1) and not expected[2]
        older = list(dict.fromkeys(each.files[MANIFEST] for each in moments[: place + 1]))[:-1]
        for text in [None, *older[:1], *older[1:][-3:]]:
            status, said = repair(moment.write(copy, {MANIFEST: text}))
            # The first checkpoint lists its increment in the manifest before there is a spare.
            is_first = SPARE not in moment.files and not moment.number_of(".seg.aof")
            assert status == 0 or (is_first and "--force accepts that" in said), (place, said)
            assert status or loaded(copy) == expected, (place, said)
        # The spare is as old as the manifest, or the files are those of a release that wrote none.
        for text in [None, *older[-1:]]:
            manifest = moment.write(copy, {MANIFEST: None, SPARE: text})
            status, said = repair(manifest)
            if status:
                assert "--fix --force" in said, (place, said)
                assert repair(manifest, "--force")[0] == 0, (place, said)
            assert loaded(copy) == expected or status, (place, said)


@pytest.fixture
def interrupted(folder):
    """The files of a checkpoint that has begun its tail, and the manifest before it."""
    server = folder.filled(5)
    before = files_in(log := folder.path / "appendonlydir")
    server.persistence.rewriter.begin()
    server.persistence.rewriter.settle()
    server.order("INCR n")
    return Moment(files_in(log), 1), before


def test_a_start_refuses_a_manifest_that_lacks_the_latest_increment(interrupted, tmp_path):
    moment, before = interrupted
    manifest = moment.write(copy := tmp_path / "copy", {MANIFEST: before[MANIFEST]})
    with pytest.raises(LoadError, match="is older than the files .* --fix [^-]"):
        loaded(copy)
    assert (run([manifest], lambda line: None), repair(manifest)[0]) == (1, 0)
    assert loaded(copy)[1:] == (1, [])


@pytest.mark.medium
def test_without_a_spare_the_start_refuses_to_leave_writes_out(interrupted, tmp_path):
    moment, before = interrupted
    manifest = Path(moment.write(copy := tmp_path / "copy", {MANIFEST: before[MANIFEST], SPARE: None}))
    with pytest.raises(LoadError, match="has later writes"):
        loaded(copy)
    manifest.write_bytes(moment.files[MANIFEST])
    assert loaded(copy)[1:] == (1, [])


def loaded_without_later_writes(copy):
    with pytest.raises(LoadError, match="has later writes") as refusal:
        loaded(copy)
    follow_remedy(refusal.value, "accepts the loss")
    return loaded(copy)


@pytest.mark.medium
def test_a_backup_that_is_copied_over_newer_files_is_loaded(folder, tmp_path):
    server = folder.filled(5)
    backup, digest = files_in(log := folder.path / "appendonlydir"), server.digest()
    for _ in range(2):
        server.checkpoint()
        server.order("INCR n")
    del backup[SPARE]
    Moment(files_in(log), 2).write(copy := tmp_path / "copy", backup)
    assert loaded_without_later_writes(copy) == (digest, 0, [])


@pytest.mark.medium
def test_a_backup_is_loaded_although_the_spare_of_an_interrupted_checkpoint_names_its_files(folder, tmp_path):
    server = folder.filled(5)
    backup, digest = files_in(log := folder.path / "appendonlydir"), server.digest()
    server.order("INCR n")
    server.persistence.rewriter.begin()
    server.persistence.rewriter.settle()
    server.order("INCR n")
    del backup[SPARE]
    Moment(files_in(log), 2).write(copy := tmp_path / "copy", backup)
    assert loaded_without_later_writes(copy) == (digest, 0, [])


@pytest.mark.medium
def test_the_spare_of_another_folder_is_not_used(folder, tmp_path):
    (tmp_path / "other").mkdir()
    digest, other = folder.filled(5).digest(), Folder(tmp_path / "other")
    other.filled(6)
    spare = files_in(other.path / "appendonlydir")[SPARE]
    other.kill()
    moment = Moment(files_in(folder.path / "appendonlydir"), 0)
    assert repair(moment.write(copy := tmp_path / "copy", {MANIFEST: None, SPARE: spare}), "--force")[0] == 0
    assert loaded(copy)[0] == digest


@pytest.mark.medium
@pytest.mark.parametrize("is_manifest_lost", [False, True])
def test_the_lists_of_a_copy_that_has_gone_its_own_way_are_not_used(folder, tmp_path, is_manifest_lost):
    server = folder.filled(5)
    Moment(files_in(log := folder.path / "appendonlydir"), 0).write(tmp_path / "other", {})
    other = Folder(tmp_path / "other")
    sibling = other.start()
    sibling.random.random()
    for each, key in ((server, b"own"), (sibling, b"theirs")):
        each.fill([key], 3000)
        each.checkpoint()
    text = files_in(other.path / "appendonlydir")[SPARE]
    other.kill()
    changes = {MANIFEST: None if is_manifest_lost else text, SPARE: text}
    assert repair(Moment(files_in(log), 0).write(copy := tmp_path / "copy", changes), "--force")[0] == 0
    assert loaded(copy)[0] == server.digest()


@pytest.mark.medium
def test_a_start_makes_the_spare_that_an_earlier_release_has_not_written(interrupted, tmp_path):
    moment, _ = interrupted
    manifest = Path(moment.write(copy := tmp_path / "copy", {SPARE: None}))
    Folder(copy).start().persistence.checkpoints.close()
    assert manifest.with_name(SPARE).read_bytes() == manifest.read_bytes()
