"""Files cut at any byte or with a flipped bit: they load as the same data or a promised prefix, or stop the start."""

import os
import random
import re
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from miniredis.formats.manifest import INCREMENT, ManifestEntry, parse_manifest
from miniredis.persistence.checks import check_aof
from miniredis.persistence.loading import LoadError
from persistence.harness import DiskServer, fill, follow_remedy

type Count = Callable[[str, int], None]
LOG = {"appendonly": "yes", "aof_timestamp_enabled": "yes"}
#: `make crash` flips some thousand bits.
FLIPS = int(os.environ.get("MINIREDIS_FLIPS", "300"))


class Written:
    """A directory with a log that contains every kind of record."""

    def __init__(self, folder: Path, **options: str) -> None:
        self.folder = folder
        self.options = {**LOG, **options}
        server = DiskServer(folder, None, **self.options).load()
        fill(server)
        client = server.client()
        server.finish("BGREWRITEAOF")
        for line in ("SET a 1", "SELECT 2", "SET b 2", "MULTI", "INCR b", "SADD s x", "EXEC", "DEL a", "SET c 3"):
            client.run(line)
            server.advance(0.6)
        client.run("SAVE")
        server.persistence.stop(False)
        self.digest = server.digest()
        self.files = {path: path.read_bytes() for path in self._paths()}

    def _paths(self) -> list[Path]:
        return sorted(path for path in self.folder.rglob("*") if path.is_file())

    def file(self, part: str) -> Path:
        return next(path for path in self.files if part in path.name)

    def load(self, **options: str) -> DiskServer:
        """Load the files; nothing is written except that an incomplete last record is cut."""
        server = DiskServer(self.folder, None, **(options or self.options))
        loading = server.persistence.startup.plan_load()
        try:
            while not loading.step():
                pass
        finally:
            loading.close()
        server.engine.effects.clear()
        return server

    def restore(self) -> None:
        for path, content in self.files.items():
            if path.read_bytes() != content:
                path.write_bytes(content)


@pytest.fixture(params=["yes", "no"], ids=["rdb base", "base of commands"])
def written(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Written]:
    yield Written(tmp_path, aof_use_rdb_preamble=request.param)


@pytest.mark.slow
def test_a_base_or_manifest_cut_at_any_byte_is_refused(written: Written) -> None:
    for part in (".base.", ".manifest"):
        path = written.file(part)
        whole = written.files[path]
        for size in range(0, len(whole), 1 if part == ".manifest" or FLIPS > 1000 else 3):
            path.write_bytes(whole[:size])
            with pytest.raises(LoadError, match=re.escape(path.name)):
                written.load()
        written.restore()


@pytest.mark.medium
def test_only_the_last_increment_may_be_incomplete(written: Written) -> None:
    path = written.file(".incr.")
    manifest_path = written.file(".manifest")
    manifest = parse_manifest(manifest_path.read_bytes())
    manifest.increments[0].size = path.stat().st_size
    manifest.increments.append(ManifestEntry(b"next", 9, INCREMENT))
    manifest_path.write_bytes(manifest.format(True))
    (path.parent / "next").write_bytes(b"*1\r\n$4\r\nPING\r\n")
    whole = written.files[path]
    assert written.load().digest() == written.digest
    for size in range(0, len(whole), 7):
        path.write_bytes(whole[:size])
        with pytest.raises(LoadError, match="unexpected end of file at offset"):
            written.load()
        assert path.stat().st_size == size


@pytest.mark.slow
def test_a_flipped_bit_never_loads_as_other_data(written: Written, count: Count) -> None:
    """In all files of the log and in the RDB file."""
    chance = random.Random(6)
    paths = list(written.files)
    sizes = [len(content) for content in written.files.values()]
    silent = refused = 0
    for _ in range(FLIPS // 2):
        path = chance.choices(paths, sizes)[0]
        content = bytearray(written.files[path])
        content[chance.randrange(len(content))] ^= 1 << chance.randrange(8)
        path.write_bytes(content)
        try:
            options = {} if path.suffix != ".rdb" or "base" in path.name else {"appendonly": "no"}
            if written.load(**options).digest() != written.digest:
                silent += 1
        except LoadError as problem:
            assert path.name in str(problem)
            refused += 1
        written.restore()
    count("inputs", FLIPS // 2)
    assert silent == 0
    assert refused > FLIPS * 4 // 10


@pytest.mark.medium_after_first
@pytest.mark.parametrize("share", [0, 0.5])
def test_a_start_refuses_a_log_that_is_shorter_than_at_the_stop(written: Written, share: float) -> None:
    path, manifest = written.file(".incr."), str(written.file(".manifest"))
    whole = written.files[path]
    path.write_bytes(whole[: whole.index(b"*", int(share * len(whole)))] if share else b"")
    assert check_aof.run([manifest], print) == 1
    with pytest.raises(LoadError, match="accepts the append-only file without its latest writes"):
        DiskServer(written.folder, None, **written.options).load()
    path.write_bytes(whole)  # the remedy
    again = DiskServer(written.folder, None, **written.options).load()
    assert (again.digest(), again.engine.problems.listed()) == (written.digest, [])
    again.persistence.stop(False)


def test_the_check_accepts_a_shortened_log_when_it_is_told_to(written: Written) -> None:
    written.file(".incr.").write_bytes(b"")
    manifest = str(written.file(".manifest"))
    assert [check_aof.run([*words, manifest], print) for words in ([], ["--fix"], [])] == [1, 0, 0]
    server = DiskServer(written.folder, None, **written.options).load()
    assert server.engine.problems.listed() == []
    server.persistence.stop(False)


def test_a_stop_without_new_writes_leaves_the_manifest_alone(written: Written) -> None:
    before = written.file(".manifest").stat()
    DiskServer(written.folder, None, **written.options).load().persistence.stop(False)
    assert written.file(".manifest").stat().st_ino == before.st_ino


def test_a_log_that_was_renamed_for_a_restore_is_not_lost(tmp_path: Path) -> None:
    for name in ("appendonlydir.history", "appendonlydir.old"):
        (tmp_path / name).mkdir()
    assert DiskServer(tmp_path).load().persistence.stop(True)
    assert DiskServer(tmp_path, appendonly="yes").load().engine.problems.listed() == []


@pytest.mark.parametrize("sign", ["appendonlydir.history", ".miniredis/synced"])
def test_a_folder_that_has_lost_its_log_is_refused(tmp_path: Path, sign: str) -> None:
    (tmp_path / ".miniredis").mkdir()
    assert DiskServer(tmp_path, appendonly="yes").load().persistence.stop(save=False)
    shutil.rmtree(tmp_path / "appendonlydir")
    (tmp_path / sign).mkdir()
    for _ in range(2):
        with pytest.raises(LoadError, match="has had an append-only file, but .* is gone") as refusal:
            DiskServer(tmp_path, appendonly="yes").load()
    follow_remedy(refusal.value, "accepts the loss")
    assert DiskServer(tmp_path, appendonly="yes").load().persistence.stop(save=False)
