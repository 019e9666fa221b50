"""aof-history-seconds, `miniredis history` and `miniredis restore`: a restored folder has the digest of its moment."""

import os
import random
import shutil
from contextlib import suppress
from itertools import count
from pathlib import Path

import pytest

from miniredis.app.programs.restore import main as restore_program
from miniredis.data_folder.disk import Disk
from miniredis.data_folder.log_lock import LogLock
from miniredis.persistence.history import archive, restore, show
from miniredis.persistence.history.timeline import Timeline
from persistence.harness import Crash, CrashingDisk, DiskServer, FaultyDisk, only_the

START_S = 1_700_000_000


class Story:
    """Servers that follow each other in one folder, and the digest at the start of each second."""

    def __init__(self, root: Path, **options: str) -> None:
        self.root, self.folder = root, root / "data"
        self.folder.mkdir(parents=True)
        self.options = {"appendonly": "yes", "aof_history_seconds": "1000", **options}
        self.now_s = START_S
        self.digests: dict[int, bytes] = {}
        self.numbers = count()
        self.start()

    def start(self, disk: Disk | None = None, **options: str) -> None:
        self.server = DiskServer(self.folder, disk, **{**self.options, **options})
        self.server.set_wall_ms(self.now_s * 1000)
        self.server.load()

    def run(self, *lines: str) -> None:
        client = self.server.client()
        for line in lines:
            assert not client.run(line).startswith(b"-"), line

    def second(self, *lines: str) -> None:
        self.run(*lines or [f"RPUSH list {next(self.numbers)}"])
        self.now_s += 1
        self.digests[self.now_s] = self.server.digest()
        self.server.poll(1)

    def rewrite(self) -> None:
        self.run("BGREWRITEAOF")
        self.server.wait_for_child()
        for _ in range(5):  # the steps of moving its files
            self.server.persistence.poll()

    def timeline(self) -> Timeline:
        return Timeline(Disk(), show.find_manifest(str(self.folder)), self.now_s)

    def restored(self, *words: str) -> bytes | None:
        new = self.root / f"new-{next(self.numbers)}"
        if restore.main([str(self.folder), *words, str(new)]):
            assert not list(self.root.glob(new.name + "*"))
            return None
        server = DiskServer(new, appendonly="yes").load()
        server.persistence.close()
        return server.digest()

    def reachable(self) -> list[int]:
        """The moments that can be restored, less START_S; each must have the right data."""
        found = {moment: self.restored("--to", f"@{moment}") for moment in self.digests}
        assert [moment for moment in found if found[moment] not in (None, self.digests[moment])] == []
        return [moment - START_S for moment in found if found[moment]]

    def files(self) -> dict[Path, bytes]:
        return {path: path.read_bytes() for path in self.folder.rglob("*") if path.is_file()}


@pytest.fixture(autouse=True)
def no_syncs(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Disk, "sync", lambda self, descriptor: None)
    monkeypatch.setattr(Disk, "sync_folder", lambda self, path: None)


@pytest.fixture
def story(tmp_path):
    return Story(tmp_path)


@pytest.mark.medium
@pytest.mark.parametrize(
    "options",
    [
        {},
        {"aof_history_dir": "../far", "aof_use_rdb_preamble": "no", "appendfsync": "always"},
        {"aof_disable_auto_gc": "yes", "aof_checksum": "no", "appendfilename": "x", "appenddirname": "y"},
    ],
)
def test_every_moment_across_rewrites_and_restarts(tmp_path: Path, options: dict[str, str]) -> None:
    story, chance = Story(tmp_path, **options), random.Random(len(options))
    for step in range(12):
        story.run(f"SELECT {chance.randrange(3)}", f"INCRBY n {step}")
        event = (step + chance.randrange(2)) % 5
        if event < 2:
            story.rewrite()
        elif event == 2:
            assert story.server.persistence.stop(None)
            story.start()
        elif event == 3:  # a rewrite that fails leaves a further increment
            story.run("BGREWRITEAOF")
            story.server.persistence.rewriter.cancel()
        story.second(*chance.choice([(), ("PING",), ("FLUSHDB",), ("MULTI", "INCR a", f"SADD s {step}", "EXEC")]))
        if chance.randrange(5) == 0:
            story.start()  # after a kill
    story.server.persistence.stop(None)
    before = story.files()
    assert story.reachable() == list(range(1, 13))
    assert story.timeline().spans() == [(START_S + 1, START_S + 12)]
    assert story.files() == before
    assert bool(list(tmp_path.glob("far/*/*/*.incr.aof"))) == ("aof_history_dir" in options)


@pytest.mark.medium
def test_times_without_marks_are_refused_with_the_spans(story, capsys):
    story.second()
    story.start(aof_history_seconds="0", aof_timestamp_enabled="yes")
    story.second()
    story.second()
    story.start()
    story.second()
    for name, off, on in [("aof-history-seconds", "0", "1000"), ("appendonly", "no", "yes")]:
        story.run(f"CONFIG SET {name} {off}")
        story.second()
        story.second()
        story.run(f"CONFIG SET {name} {on}")
        story.server.wait_for_child()
        story.second()
    assert story.reachable() == [1, 4, 7, 10]
    assert f"from {show.shown_time(START_S + 4)} to " in capsys.readouterr().err


def test_an_idle_server_reaches_the_present(story):
    story.second()
    story.now_s += 50
    assert story.timeline().spans() == [(START_S + 1, START_S + 1)]
    lock = LogLock(str)
    lock.acquire(story.server.persistence.files.lock_path())
    assert story.timeline().spans() == [(START_S + 1, story.now_s)]
    lock.release()


@pytest.mark.medium
def test_before_a_flush(story, capsys):
    assert story.restored("--before-flush") is None
    digests = []
    for lines in (["FLUSHALL"], ["SELECT 2", "MULTI", "SET in 1", "flushdb", "EXEC"]):
        story.run("SET a 1", "SELECT 2", f"SET b {story.now_s}")
        digests.append(story.server.digest())
        story.second(*lines)
        story.rewrite()
    assert [story.restored("--before-flush-number", "1"), story.restored("--before-flush")] == digests
    assert story.restored("--before-flush-number", "0") is None
    assert show.main([str(story.folder)]) == 0
    assert f"2: FLUSHDB of database 2 at {show.shown_time(START_S + 1)}" in capsys.readouterr().out


@pytest.mark.medium
@pytest.mark.parametrize("other", ["", "../far"])
def test_old_files_are_deleted(tmp_path: Path, other: str) -> None:
    story = Story(tmp_path, aof_history_seconds="2", aof_history_dir=other)
    for _ in range(6):
        story.second()
        story.rewrite()
    story.second()
    story.server.persistence.history.after(None)  # do not wait for the next tidying
    story.server.persistence.poll()
    assert story.reachable() == [5, 6, 7]


def test_off_leaves_no_trace(tmp_path: Path) -> None:
    story = Story(tmp_path, aof_history_seconds="0", aof_history_dir="far")
    story.second()
    story.rewrite()
    story.second()
    story.server.persistence.stop(None)
    assert os.listdir(story.folder) == ["appendonlydir"]
    assert not any(b"#HISTORY" in data for data in story.files().values())


def test_the_last_snapshot_matches_the_log(story):
    story.second()
    story.server.persistence.stop(True)
    story.start(appendonly="no")
    assert not story.server.said("may hold more")


@pytest.mark.medium
@pytest.mark.parametrize("crashes", [True, False])
def test_a_crash_or_error_at_each_step_of_keeping_loses_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, crashes: bool
) -> None:
    monkeypatch.setattr("miniredis.data_folder.copying.STEP_BYTES", 150)
    story = Story(tmp_path, aof_disable_auto_gc="yes")
    story.second("SET a 1", "FLUSHALL", "SET b 2")
    story.rewrite()
    story.second()
    files = story.server.persistence.files
    replaced = {entry.name.decode(): Path(files.path(entry.name)).read_bytes() for entry in files.manifest.history}

    def keep(disk: Disk, now_s: int) -> None:
        kept = archive.Archive(disk, files.manifest_path())
        kept.keep(files.manifest, now_s)
        for name in replaced.keys() & os.listdir(files.folder()):
            disk.unlink(files.path(name.encode()))
        list(kept.tidy(0, str(tmp_path / "far")))

    for step in count(1):
        disk = CrashingDisk(step) if crashes else FaultyDisk()
        disk.fails = only_the(step)
        for place, each in enumerate((disk, Disk())):
            with suppress(Crash, OSError):
                keep(each, story.now_s + place)
            timeline = story.timeline()
            assert (timeline.spans(), len(timeline.flushes), timeline.problems) == ([(START_S + 1, START_S + 2)], 1, [])
        assert {path.name: path.read_bytes() for path in tmp_path.glob("far/*/*/appendonly.*")} == replaced
        assert [path.name for path in story.folder.glob("*.history/*/*")] == ["elsewhere"]
        if disk.operations < step:
            break
        shutil.rmtree(tmp_path / "far")
        shutil.rmtree(files.folder() + ".history")
        for name, data in replaced.items():
            Path(files.folder(), name).write_bytes(data)


@pytest.mark.parametrize("obstacle", ["appendonlydir.history", "far"])
def test_files_that_cannot_be_moved_stay(tmp_path: Path, obstacle: str) -> None:
    story = Story(tmp_path, aof_history_dir="far")
    (story.folder / obstacle).touch()
    story.second()
    story.rewrite()
    story.second()
    assert story.server.said("Can't move or delete old append only files")
    assert story.reachable() == [1, 2]


def test_without_hard_links(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Disk, "link", lambda self, path, other: os.link(path + "-missing", other))
    story = Story(tmp_path)
    story.second()
    story.rewrite()
    assert story.reachable() == [1]


def flipped(data: bytes, place: int) -> bytes:
    return data[:place] + bytes([data[place] ^ 1]) + data[place + 1 :]


@pytest.mark.medium
@pytest.mark.parametrize("damage", [flipped, lambda data, place: data[:place]], ids=["flip", "cut"])
def test_damage_never_gives_wrong_data(story, damage):
    for _ in range(2):
        story.second()
        story.rewrite()
    for path in story.folder.glob("*.history/*/*-2-*/*"):
        data = path.read_bytes()
        for place in range(0, len(data), 13):
            path.write_bytes(damage(data, place))
            assert story.restored("--to", f"@{START_S + 2}") in (None, story.digests[START_S + 2])
        assert 1 in story.reachable()
        path.write_bytes(data)


def test_a_missing_other_folder_is_reported(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    story = Story(tmp_path, aof_history_dir="../far")
    story.second()
    story.rewrite()
    story.second()
    shutil.rmtree(tmp_path / "far")
    assert story.reachable() == [2]
    assert show.main([str(story.folder)]) == 1
    assert "is missing" in capsys.readouterr().err


def test_mistakes(story, tmp_path):
    story.second()
    for new in (tmp_path, story.folder / "inside"):
        assert restore.main([str(story.folder), "--to", f"@{story.now_s}", str(new)]) == 1
    for text in ("", "soon", "0001-01-01", "999999999999 weeks ago", "@" + "9" * 18):
        assert story.restored("--to", text) is None
    assert restore.parse_time("10 Minutes ago", 1000) == 400
    assert restore.parse_time(show.shown_time(START_S), 0) == START_S


@pytest.mark.parametrize(
    ("text", "before_s"),
    [("now", 0), ("5 min ago", 300), ("5m ago", 300), ("2 hrs ago", 7200), ("an hour ago", 3600), ("3 s ago", 3),
     ("yesterday", 86400), ("2023-11-14 22:13:00 UTC", 20), ("2023-11-14 23:13 +0100", 20),
     ("yesterday 22:13 utc", 86420), ("9:13:20Z", 13 * 3600)],
)  # fmt: skip
def test_forms_of_time(text: str, before_s: int) -> None:
    assert restore.parse_time(text, START_S) == START_S - before_s


def with_segments(root: Path, **options: str) -> Story:
    story = Story(root, hot_memory="10mb", **options)
    story.second(*[f"SET k{number} {os.urandom(500).hex()}" for number in range(20)])
    story.server.checkpoint()
    return story


@pytest.mark.medium
@pytest.mark.parametrize("options", [{}, {"aof_history_dir": "../far", "appendfilename": "x.y"}])
def test_every_moment_across_checkpoints_and_merges(tmp_path: Path, options: dict[str, str]) -> None:
    story = with_segments(tmp_path, **options)
    for step, line in enumerate(["DEL k1", "SWAPDB 0 1", "APPEND k2 x", "SWAPDB 0 1", "DEL k3", "FLUSHDB"] * 2):
        story.second(line, f"RPUSH list {step}")
        if step % 5 == 1:
            story.run("BGREWRITEAOF")
        story.server.checkpoint()
        if step % 4 == 2:
            story.start()
    story.start(hot_memory="0")
    story.second()
    story.rewrite()
    assert story.reachable() == list(range(1, 15))
    assert (len(story.timeline().flushes), story.timeline().problems) == (2, [])


def test_checkpoints_add_only_their_commands_until_the_generation_is_old(tmp_path: Path) -> None:
    story = with_segments(tmp_path, aof_history_seconds="8")

    def kept() -> int:
        return sum(len(data) for path, data in story.files().items() if "appendonlydir.history" in path.parts)

    before = kept()
    for step in range(18):
        story.second(f"SET k{step} {'x' * 1000}")
        story.server.checkpoint()
        assert step > 6 or kept() - before < 1400 * (step + 1)
    story.server.persistence.poll()
    assert story.timeline().spans() == [(START_S + 10, START_S + 19)]


def test_a_change_that_the_log_lacks_begins_a_generation(tmp_path: Path) -> None:
    story = with_segments(tmp_path)
    story.server.engine.keyspace.databases[0].set_key(b"unlogged", b"1")
    for hook in story.server.engine.storage.on_unlogged_change:
        hook()
    for _ in range(2):
        story.server.checkpoint()
        story.second()
    assert story.reachable() == [1, 2, 3]


def test_checkpoints_during_the_reading_hide_no_flush(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    story, read, left = with_segments(tmp_path), Timeline._read_increment, [1, 2, 3, 4]
    story.second("SELECT 1", "SET a 1", "FLUSHDB")

    def interrupted(*arguments):
        if left and left.pop():
            story.second()
            story.server.checkpoint()
        return read(*arguments)

    monkeypatch.setattr(Timeline, "_read_increment", interrupted)
    timeline = story.timeline()
    assert (len(timeline.flushes), timeline.problems, timeline.spans()) == (1, [], [(START_S + 1, story.now_s)])


def test_a_reader_writes_nothing_and_a_stopped_log_reaches_the_present(story):
    story.second()
    story.server.persistence.stop(True)
    before = story.files()
    story.start()
    story.second("GET a")
    assert story.server.persistence.is_snapshot_current()
    story.server.persistence.stop(False)
    assert (story.files(), story.reachable()) == (before, [1, 2])


@pytest.mark.parametrize("restarts", [False, True])
def test_the_present_is_out_of_reach_without_the_log(story, restarts):
    story.second()
    if restarts:
        story.server.persistence.stop(True)
        story.start(appendonly="no")
    story.second("CONFIG SET appendonly no", "SET a 1")
    story.server.persistence.stop(restarts)
    assert story.server.said("no history is kept")
    assert story.reachable() == [1]


@pytest.mark.medium
def test_a_copy_of_a_folder_neither_mixes_nor_deletes_histories(tmp_path: Path) -> None:
    story, copy = [Story(tmp_path / name, aof_history_dir=str(tmp_path / "far")) for name in "ab"]
    story.second()
    story.rewrite()
    shutil.rmtree(copy.folder)
    shutil.copytree(story.folder, copy.folder)
    copy.now_s, copy.digests = story.now_s, dict(story.digests)
    copy.start(aof_history_seconds="1")
    for each in (copy, story):
        each.second(f"SET owner {each.root.name}")
        each.second()
        each.rewrite()
    assert story.reachable() == copy.reachable() == [1, 2, 3]


@pytest.mark.parametrize("begin", [Story, with_segments])
def test_expired_keys_are_counted_or_get_their_time_back(tmp_path: Path, capsys, begin) -> None:
    story = begin(tmp_path)
    story.run("SET a 1 EX 5000", "SET b 1 EX 5000", "PERSIST b", "HSET h f 1", "HEXPIRE h 5000 FIELDS 1 f")
    if begin is with_segments:
        story.server.checkpoint()
    story.second("SET gone 1 PX 5", "SELECT 2", "SET c 1 EX 5000", "RENAME c d")
    words = [str(story.folder), "--to", f"@{story.now_s}"]
    assert restore_program([*words, str(tmp_path / "plain")]) == 0
    assert "expired since, and are gone: 2" in capsys.readouterr().out
    assert restore_program([*words, "--shift-expiries", str(tmp_path / "shifted")]) == 0
    client = DiskServer(tmp_path / "shifted", appendonly="yes").load().client()
    assert [client.run("TTL b"), client.run("TTL gone")] == [b":-1\r\n", b":-2\r\n"]
    left = [client.run("TTL a"), client.run("HTTL h FIELDS 1 f"), client.run("SELECT 2") and client.run("TTL d")]
    assert all(4000 < int(reply.split(b":")[1]) <= 5000 for reply in left)


@pytest.mark.parametrize("is_copied_live", [False, True])
def test_an_older_copy_of_the_log_does_not_answer_for_the_times_that_it_has_replaced(story, is_copied_live):
    def restart(before_start) -> None:
        assert story.server.persistence.stop(None)
        before_start()
        story.start()

    log, copy = story.folder / "appendonlydir", story.root / "copy"
    story.second()
    if is_copied_live:
        story.server.poll(0)
        shutil.copytree(log, copy)
    else:
        restart(lambda: shutil.copytree(log, copy))
    story.second()
    story.second()
    story.rewrite()
    story.second()
    story.second()
    restart(lambda: (shutil.rmtree(log), shutil.copytree(copy, log)))
    story.second("GET a")
    story.second("GET a")
    story.second()
    assert story.reachable() == [1, 2, 3, 6, 7, 8]


def test_the_log_does_not_answer_for_the_time_after_redis_has_saved_in_its_folder(story: Story) -> None:
    story.second()
    assert story.server.persistence.stop(None)
    story.now_s += 5
    (story.folder / ".env").write_text("REDIS_PASSWORD=secret")
    (story.folder / "monday.rdb").write_bytes(b"REDIS0012\xff" + bytes(8))
    assert story.timeline().point_at(story.now_s) is not None
    (story.folder / "dump.rdb").write_bytes(b"REDIS0012\xff" + bytes(8))
    assert story.timeline().point_at(story.now_s) is None
