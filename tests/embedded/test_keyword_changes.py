"""A change of keywords loses no data: not by other names of files, not by a failed save, and not by a kill."""

import os
import re
import signal
import warnings
from pathlib import Path

import pytest

import miniredis
from embedded.processes import HOLDER, eventually, has_ended, is_served, server_pid, start_program
from miniredis.app.folder_server.name_change import NameChange
from miniredis.app.folder_server.settings import Settings, Unusable
from miniredis.data_folder.disk import Disk
from miniredis.data_folder.folder import Folder
from miniredis.data_folder.served_names import FileNames
from miniredis.data_folder.settings import read_settings
from miniredis.embedded import copies
from miniredis.embedded.channel import Launch
from miniredis.embedded.keywords import directives_of

OWN = {"dbfilename": "shop.rdb", "appenddirname": "log", "appendfilename": "shop.aof"}
MANIFEST = b"file appendonly.aof.1.base.rdb seq 1 type b\nfile appendonly.aof.1.incr.aof seq 1 type i\n"
FILES = {
    "dump.rdb": b"snapshot",
    "dump.rdb.terms": b"terms",
    "appendonlydir/appendonly.aof.manifest": MANIFEST,
    "appendonlydir/appendonly.aof.1.base.rdb": b"base",
    "appendonlydir/appendonly.aof.1.incr.aof": b"commands",
    "appendonlydir.history/appendonly.aof/current/appendonly.aof.1.incr.aof": b"history",
}


def put(folder: Path, files: dict[str, bytes]) -> None:
    Folder(str(folder)).create()
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content)


def files_in(folder: Path) -> dict[str, bytes]:
    paths = [path for path in folder.rglob("*") if path.is_file() and ".miniredis" not in path.parts]
    return {str(path.relative_to(folder)): path.read_bytes() for path in paths}


def under(names: FileNames) -> dict[str, bytes]:
    """FILES with these names."""
    changes = {
        "dump.rdb": names.snapshot,
        "appendonlydir": names.log_folder,
        "appendonly.aof.manifest": f"{names.prefix}.manifest",
        "/appendonly.aof/": f"/{names.prefix}/",
    }
    return {re.sub("|".join(changes), lambda found: changes[found[0]], name): data for name, data in FILES.items()}


def start(folder: Path, disk: Disk | None = None, how: str = "plain", **keywords: object) -> None:
    """What a server does before and after it loads the data."""
    Folder(str(folder)).forget_keywords()  # as the first user does
    given = directives_of(keywords)
    launch = Launch(given, overrides=how != "plain", replacing=given if how == "restart" else {})
    change = NameChange(Settings(Folder(str(folder), disk), launch), launch)
    change.begin()
    change.commit()


class Killed(BaseException):
    pass


class MortalDisk(Disk):
    """Nothing is changed after a number of steps."""

    def __init__(self, steps: int, has_links: bool) -> None:
        self.steps, self.has_links = steps, has_links

    def __getattribute__(self, name: str) -> object:
        if name in ("link", "unlink", "rename", "write_all", "open_new", "make_folder"):
            self.steps -= 1
            if self.steps < 0:
                raise Killed
        return super().__getattribute__(name)

    def link(self, source: str, target: str) -> None:
        if not self.has_links:
            raise PermissionError
        super().link(source, target)


@pytest.mark.parametrize(
    ("changed", "has_links"), [(list(OWN), True), (list(OWN), False), *(([name], True) for name in OWN)], ids=str
)
@pytest.mark.medium
def test_after_a_kill_at_any_step_the_settings_name_all_data(tmp_path: Path, changed: list[str], has_links: bool):
    outcomes = []
    for steps in range(200):
        put(folder := tmp_path / str(steps), FILES)
        try:
            start(
                folder, MortalDisk(steps, has_links), "restart", databases=20, **{name: OWN[name] for name in changed}
            )
            break
        except Killed:
            settings = read_settings(Folder(str(folder)))
        outcomes.append("databases" in settings)
        assert settings.keys() == ({"databases", *changed} if outcomes[-1] else set())
        assert under(FileNames.of(settings)).items() <= files_in(folder).items()
        start(folder)
        assert files_in(folder) == under(FileNames.of(settings))
    assert outcomes == sorted(outcomes) and len(set(outcomes)) == 2


@pytest.mark.parametrize("name", ["dump.rdb", "x" * 300])
def test_a_name_that_cannot_be_used_leaves_the_folder_as_it_was(tmp_path: Path, name: str) -> None:
    put(tmp_path, FILES)
    with pytest.raises(OSError):
        start(tmp_path, appenddirname=name)
    start(tmp_path)
    assert files_in(tmp_path) == FILES


def test_a_closed_folder_refuses_names_under_which_it_would_be_empty(tmp_path: Path) -> None:
    put(tmp_path, FILES)
    with pytest.raises(Unusable, match=r"under dbfilename='dump\.rdb', appenddirname='appendonlydir'.*override=True"):
        start(tmp_path, dbfilename="shop.rdb", appenddirname="log")
    assert files_in(tmp_path) == FILES
    start(tmp_path, how="override", **OWN)
    assert files_in(tmp_path) == under(FileNames.of(directives_of(OWN)))


def test_a_folder_that_has_lost_its_settings_names_its_files(tmp_path: Path) -> None:
    put(tmp_path, {})
    start(tmp_path, **OWN)
    put(tmp_path, under(FileNames.of(directives_of(OWN))))
    (tmp_path / ".miniredis" / "settings.json").unlink()
    with pytest.raises(
        Unusable, match=r"under dbfilename='shop\.rdb', appendfilename='shop\.aof', appenddirname='log'"
    ):
        start(tmp_path)
    start(tmp_path, how="override")
    assert files_in(tmp_path) == FILES


@pytest.mark.parametrize("how", ["plain", "override"])
def test_in_a_closed_folder_names_still_select_files(tmp_path: Path, how: str) -> None:
    put(tmp_path, files := FILES | {"other.rdb": b"other data"})
    for keywords in ({"dbfilename": "monday.rdb"}, {"dbfilename": "other.rdb", "appenddirname": "other"}):
        start(tmp_path, how=how, **keywords)
        assert files_in(tmp_path) == files


def test_a_log_is_not_left_behind_for_an_older_snapshot(tmp_path: Path) -> None:
    put(tmp_path, FILES | {"log/notes.txt": b"mine", "appendonlydir/notes.txt": b"mine"})
    start(tmp_path, appenddirname="log")
    others = {"log/notes.txt": b"mine", "appendonlydir/notes.txt": b"mine"}
    assert files_in(tmp_path) == under(FileNames.of(directives_of({"appenddirname": "log"}))) | others


def test_a_reader_notices_that_the_names_change_during_its_copy(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    put(source := tmp_path / "source", FILES)
    put(target := tmp_path / "target", {})
    monkeypatch.setattr(copies, "take_moment", lambda *arguments: start(source, how="restart", **OWN))
    with pytest.raises(OSError, match="other names"):
        copies.copy_data(str(source), str(target), {})


@pytest.mark.slow
def test_the_data_follows_other_names_with_linger_and_for_a_reader(tmp_path: Path) -> None:
    with miniredis.open(tmp_path, linger=100) as db:
        db.client().set("key", 1)
        with miniredis.open(tmp_path, readonly=True, **OWN) as reader:
            assert reader.client().get("key") == b"1"
        with miniredis.open(tmp_path, linger=0, override=True, **OWN):
            assert db.client().get("key") == b"1"
    assert sorted(os.listdir(tmp_path)) == [".miniredis", "log", "miniredis.log", "shop.rdb"]


@pytest.mark.slow
def test_a_warning_names_the_files_of_a_closed_folder_that_an_override_moves(tmp_path: Path) -> None:
    with miniredis.open(tmp_path, override=True, **OWN) as db:
        db.client().set("key", 1)
    with pytest.warns(UserWarning, match=r"under dbfilename='shop\.rdb', appenddirname='log' has moved") as seen:
        db = miniredis.open(tmp_path, override=True, dbfilename="new.rdb", appenddirname="new")
    with db, warnings.catch_warnings(action="error"):
        assert (db.client().get("key"), [each.filename for each in seen]) == (b"1", [__file__])
        miniredis.open(tmp_path, override=True, dbfilename="new.rdb").close()
        miniredis.open(tmp_path, override=True, **OWN).close()


@pytest.mark.slow
def test_a_refused_override_changes_nothing_although_it_has_started_the_server(tmp_path: Path) -> None:
    with start_program(HOLDER, tmp_path) as other:
        other.stdout.readline()
        with miniredis.open(tmp_path) as db:
            pid = server_pid(db)
        try:
            other.send_signal(signal.SIGSTOP)  # so it cannot start the next server
            os.waitpid(other.pid, os.WUNTRACED)
            os.kill(pid, signal.SIGKILL)
            eventually(lambda: has_ended(pid))
            with pytest.raises(miniredis.OpenError, match="close the database in all other processes"):
                miniredis.open(tmp_path, override=True, maxmemory="1gb", databases=20, requirepass="secret", **OWN)
            with miniredis.open(tmp_path) as db:
                found = db.client().config_get("maxmemory", "databases", "requirepass", "dbfilename")
        finally:
            other.kill()
    assert found == {"maxmemory": "0", "databases": "16", "requirepass": "", "dbfilename": "dump.rdb"}
    eventually(lambda: not is_served(tmp_path))


def test_after_a_kill_at_the_commit_of_an_override_the_next_server_has_all_of_it(tmp_path: Path) -> None:
    put(tmp_path, FILES)
    start(tmp_path, how="restart", maxmemory=2, **OWN)
    (folder := Folder(str(tmp_path))).keep_keywords(old := directives_of({"maxmemory": 1, "dbfilename": "dump.rdb"}))
    assert Settings(folder, Launch(old)).keywords == directives_of({"maxmemory": 2, "dbfilename": "shop.rdb"})


def test_a_start_that_is_repeated_after_a_kill_keeps_its_password(tmp_path: Path) -> None:
    put(tmp_path, {})
    launch = Launch(given := directives_of({"requirepass": "secret", "hz": 20}), unaccepted=list(given))
    Settings(Folder(str(tmp_path)), launch).keep()
    assert Settings(Folder(str(tmp_path)), launch).keywords == given


def block_saves(db: miniredis.Database) -> Path:
    """A folder in the place of the snapshot's temporary file."""
    (obstacle := Path(db.path, f"temp-{server_pid(db)}.rdb")).mkdir()
    return obstacle


@pytest.mark.slow
@pytest.mark.parametrize("has_log", [False, True])
def test_a_server_that_cannot_save_refuses_the_override_and_goes_on(tmp_path: Path, has_log: bool) -> None:
    with miniredis.open(tmp_path, appendonly=has_log, save="") as db:
        db.client().set("key", 1)
        pid, obstacle = server_pid(db), block_saves(db)
        keywords = {"databases": 32, "appendonly": False, "hz": 20, "override": True}
        with pytest.raises(miniredis.OpenError, match="cannot save the data, so it goes on"):
            miniredis.open(tmp_path, **keywords)
        assert (server_pid(db), db.client().incr("key"), db.client().config_get("hz")) == (pid, 2, {"hz": "10"})
        obstacle.rmdir()
        with miniredis.open(tmp_path, **keywords):
            assert db.client().get("key") == b"2"


@pytest.mark.slow
def test_a_lingering_server_that_cannot_save_stays(tmp_path: Path) -> None:
    with miniredis.open(tmp_path, appendonly=False, linger=0.01) as db:
        db.client().set("key", "only in memory")
        obstacle = block_saves(db)
    eventually(lambda: "the server stays" in (tmp_path / "miniredis.log").read_text())
    with pytest.raises(miniredis.OpenError, match="cannot save the data"):
        miniredis.open(tmp_path, databases=32)
    obstacle.rmdir()
    miniredis.open(tmp_path, appendonly=False, linger=0).close()
    assert not is_served(tmp_path) and b"only in memory" in (tmp_path / "dump.rdb").read_bytes()
