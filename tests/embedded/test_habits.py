"""What users of SQLite expect: special names, backups, reading only, and a folder at rest after the program."""

import os
import pickle
import shutil
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace

import pytest
import redis

import miniredis
from miniredis.app.shell.main import main as shell
from miniredis.data_folder import copying, disk
from miniredis.data_folder.folder import Folder, Purpose
from miniredis.data_folder.settings import read_settings
from miniredis.embedded import copies
from miniredis.embedded.places import name_of
from miniredis.operating_system import LockMode, sharing
from tests.embedded.processes import eventually, is_served, kill_server, output_of


@pytest.fixture
def temporary(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The system's temporary folder; the current one is its parent."""
    folder = tmp_path / "temporary"
    folder.mkdir()
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(tempfile, "tempdir", str(folder))
    return folder


def state_of(folder: str) -> dict[Path, tuple[int, int]]:
    return {path: (path.stat().st_ctime_ns, path.stat().st_size) for path in [Path(folder), *Path(folder).rglob("*")]}


def test_a_special_name_is_a_folder_only_if_that_exists(temporary: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", str(temporary))
    assert (name_of("~/x"), name_of(":memory:")) == (str(temporary / "x"), ":memory:")
    for name in ("~/x", ":memory:", "redis://host"):
        os.makedirs(name)
        assert name_of(name) == str(temporary.parent / name)


def test_what_cannot_be_opened_leaves_no_folder(temporary: Path) -> None:
    with pytest.raises(miniredis.OpenError, match=r"redis://\.\.\.: it is a URL"):
        miniredis.open("redis://:secret@localhost:1")
    with pytest.raises(miniredis.OpenError, match="Did you mean readonly"):
        miniredis.open("new/below", read_only=True)
    assert shell(["--readonly", "missing", "ping"]) == 1
    for name, cause in ((".", "no database"), (":memory:", "starts empty")):
        with pytest.raises(miniredis.OpenError, match=cause):
            miniredis.open(name, readonly=True)
    with pytest.raises(TypeError, match="readonly"):
        miniredis.open("missing", readonly="no")
    assert list(temporary.parent.rglob("*")) == [temporary]


@pytest.mark.medium
def test_memory_is_private_and_leaves_only_its_backup(temporary: Path) -> None:
    with miniredis.open(":memory:") as db, miniredis.open(":memory:") as other:
        db.client().set("key", "value")
        assert (db.path, other.client().dbsize()) == (":memory:", 0)
        pickled = pickle.dumps(db)
        with pickle.loads(pickled) as same:
            same.backup("backup")
        assert db.client().get("key") == b"value"
        kill_server(other)
        with pytest.raises(redis.ConnectionError, match="and the data with it"):
            other.client().ping()
    with pytest.raises(miniredis.OpenError, match="last close"):
        pickle.loads(pickled)
    assert (sorted(os.listdir()), os.listdir(temporary)) == (["backup", "temporary"], [])
    with miniredis.open("backup") as restored:
        assert restored.client().get("key") == b"value"


def test_backups_wait_for_other_saves_and_replace_nothing(shared: miniredis.Database, tmp_path: Path) -> None:
    client = shared.client()
    client.bgsave()
    client.set("late", "written after a save began")
    with ThreadPoolExecutor() as pool:
        list(pool.map(shared.backup, [tmp_path / "a", tmp_path / "b" / "c"]))
    for name in ("a", "b/c"):
        assert b"late" in (tmp_path / name / "dump.rdb").read_bytes()
    for used in (tmp_path / "a", shared.path):
        with pytest.raises(FileExistsError):
            shared.backup(used)
    with pytest.raises(ValueError, match="needs a folder"):
        shared.backup(":memory:")


def test_reading_sees_the_log_refuses_writes_and_changes_nothing(shared: miniredis.Database, temporary: Path) -> None:
    shared.client().set("key", "only in the log")
    shutil.copytree(Path(shared.path, "appendonlydir"), "app/appendonlydir")
    before = state_of("app")
    with miniredis.open("app", readonly=True) as db:
        client = db.client()
        assert (db.path, client.get("key")) == (os.path.abspath("app"), b"only in the log")
        kill_server(db)
        for command in (["SET", "a", 1], ["FLUSHALL"], ["EVAL", "return redis.call('del', 'key')", 0]):
            with pytest.raises(redis.ReadOnlyError):
                client.execute_command(*command)
        assert client.save()
    assert (state_of("app"), os.listdir(temporary)) == (before, [])


def test_a_rewrite_during_the_copy_does_not_mix_files(
    shared: miniredis.Database, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    client, open_read = shared.client(), disk.Disk.open_read

    def rewrite_first(self: disk.Disk, path: str) -> int:
        if not path.endswith(".incr.aof"):
            return open_read(self, path)
        monkeypatch.undo()
        client.bgrewriteaof()
        eventually(lambda: not client.info("persistence")["aof_rewrite_in_progress"])
        return open_read(self, path)

    monkeypatch.setattr(disk.Disk, "open_read", rewrite_first)
    copies.copy_data(shared.path, str(tmp_path), {})
    originals = {path.name for path in Path(shared.path, "appendonlydir").iterdir() if path.suffix != ".lock"}
    assert set(os.listdir(tmp_path / "appendonlydir")) == originals


def test_the_copy_follows_the_names_that_the_folder_remembers(tmp_path: Path) -> None:
    for name in ("app", "copy"):
        (tmp_path / name / ".miniredis").mkdir(parents=True)
    (tmp_path / "app/.miniredis/settings.json").write_text('{"dbfilename": [["own.rdb"]]}')
    (tmp_path / "app/own.rdb").write_text("data")
    copies.copy_data(str(tmp_path / "app"), str(tmp_path / "copy"), {})
    assert {path.name for path in (tmp_path / "copy").rglob("*.*")} == {".miniredis", "settings.json", "own.rdb"}


def refuse(*arguments: object) -> None:
    raise OSError(18, "Invalid cross-device link")


@pytest.mark.slow
def test_readers_link_segments_and_outlast_their_deletion(temporary: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    values = {f"key:{number}": os.urandom(100_000) for number in range(12)}
    with miniredis.open("app") as db:
        db.client().mset(values)
    segments, readers = list(Path("app").glob("appendonlydir/*.seg.aof")), []
    for refused in ("", "link", "symlink"):
        if refused:
            for module in (copying, disk):
                monkeypatch.setattr(module, "os", SimpleNamespace(**{**vars(module.os), refused: refuse}))
        readers.append(miniredis.open("app", readonly=True))
        copy = Path(readers[-1].client().config_get("dir")["dir"])
        assert {path.samefile(copy / "appendonlydir" / path.name) for path in segments} == {refused != "symlink"}
        assert Path("app/dump.rdb").samefile(copy / "dump.rdb") == (refused != "symlink")
    shutil.rmtree("app")
    for reader in readers:
        with reader:
            assert reader.client().mget(values) == list(values.values())


@pytest.mark.medium
def test_without_a_log_a_reader_gets_the_data_from_the_server(temporary: Path) -> None:
    with miniredis.open("app", appendonly=False, dbfilename="own.rdb", databases=20) as db:
        db.client(db=19).set("key", 1)
        with miniredis.open("app", readonly=True) as reader:
            assert reader.client(db=19).get("key") == b"1"
        assert not Path("app/own.rdb").exists()


@pytest.mark.medium
def test_a_backup_has_the_settings_and_is_no_save(temporary: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with miniredis.open("app", dbfilename="own.rdb", databases=20) as db:
        db.client().set("wanted", 1)
        db.backup("direct")
        assert not Path("app/own.rdb").exists()
        monkeypatch.setattr("miniredis.embedded.backup.ask_for_backup", refuse)
        with pytest.raises(OSError, match="cross-device"):
            db.backup("failed")
        monkeypatch.setattr("miniredis.embedded.backup.ask_for_backup", lambda *arguments: False)
        db.backup("copied")
    assert not Path("failed").exists()
    for name in ("direct", "copied"):
        assert sorted(os.listdir(name)) == [".miniredis", "dump.rdb"]
        assert read_settings(Folder(name)) == {"databases": [["20"]]}
        assert b"wanted" in Path(name, "dump.rdb").read_bytes()


def test_only_temporary_folders_of_killed_processes_are_deleted(temporary: Path) -> None:
    folders = [Folder(str(temporary / f"miniredis-{number:08}")) for number in range(4)]
    killed, used, starting, stored = folders
    for folder in folders:
        folder.create()
        if folder is not stored:
            folder.set_purpose(Purpose.READING)
        if folder is not starting:
            folder.note_serving()
    with open(used.lock_users(LockMode.SHARED)), pytest.raises(miniredis.OpenError):
        miniredis.open("missing", readonly=True)
    assert [folder for folder in folders if not os.path.exists(folder.path)] == [killed]


def test_a_mount_may_give_all_files_another_owner(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    other = os.geteuid() + 1
    monkeypatch.setattr(os, "geteuid", lambda: other)
    monkeypatch.setattr(os, "getuid", lambda: other)
    for _ in range(2):
        Folder(str(tmp_path / "app")).create()
    with pytest.raises(PermissionError):
        sharing.make_private_folder(str(tmp_path / "sockets"))


WITHOUT_CLOSE = """
import atexit, sys, tempfile
atexit.register(lambda: client.set("from-handler", 1))
import miniredis
tempfile.tempdir = sys.argv[2]
miniredis.open(":memory:")
client = miniredis.open(sys.argv[1]).client()
"""


@pytest.mark.medium
def test_an_exit_without_close_waits_for_the_last_save(temporary: Path, tmp_path: Path) -> None:
    output_of(WITHOUT_CLOSE, tmp_path / "app", temporary)
    assert not is_served(tmp_path / "app")
    assert b"from-handler" in (tmp_path / "app" / "dump.rdb").read_bytes()
    eventually(lambda: not os.listdir(temporary))


CLOSED_BY_DESTRUCTOR = """
import sys, miniredis
class Owner:
    def __del__(self):
        self.db.close()
        sys.stdout.write("closed")
owner = Owner()
owner.db = miniredis.open(sys.argv[1])
owner.db.client().set("key", "value")
"""


@pytest.mark.medium
def test_a_destructor_can_close_while_python_ends(tmp_path: Path) -> None:
    assert output_of(CLOSED_BY_DESTRUCTOR, tmp_path) == "closed"
    assert b"value" in (tmp_path / "dump.rdb").read_bytes()


CLOSED_IN_HANDLER = """
import os, signal, sys, threading, time, miniredis
db = miniredis.open(sys.argv[1])
server = db.client().info()["process_id"]
def close_again(*ignored):
    os.kill(server, signal.SIGCONT)
    db.close()
    print(os.path.exists(sys.argv[1] + "/dump.rdb"), flush=True)
    os._exit(0)
def interrupt_the_close():
    while "closed" not in repr(db):
        time.sleep(0.001)
    signal.pthread_kill(threading.main_thread().ident, signal.SIGTERM)
signal.signal(signal.SIGTERM, close_again)
os.kill(server, signal.SIGSTOP)
threading.Thread(target=interrupt_the_close).start()
db.close()
"""


@pytest.mark.medium
def test_a_close_that_interrupts_a_close_also_waits_for_the_save(tmp_path: Path) -> None:
    assert output_of(CLOSED_IN_HANDLER, tmp_path) == "True\n"


@pytest.mark.slow
def test_git_does_not_convert_the_line_ends_of_a_folder(temporary: Path) -> None:
    with miniredis.open("project/db", aof_history_seconds=100) as db:
        db.client().set("greeting", "hello" * 300_000)
    git = "git -C project -c core.autocrlf=input -c user.name=a -c user.email=a@example.org -c commit.gpgsign=false"
    environment = {name: value for name, value in os.environ.items() if not name.startswith("GIT_")}
    for words in ("init -q", "add .", "commit -qm data", "clone -q . ../clone"):
        subprocess.run(f"{git} {words}".split(), check=True, env=environment)
    logs = [path for path in Path("project").rglob("*.aof") if path.is_file()]
    assert any("history" in str(path) for path in logs)
    assert all(path.read_bytes() == Path("clone", *path.parts[1:]).read_bytes() for path in logs)


@pytest.mark.slow
def test_a_read_only_copy_finds_a_module_by_its_path_from_the_folder(tmp_path):
    (tmp_path / "shop.py").write_text("from miniredis.modules.api import Module\nmodule = Module('shop', 1)\n")
    miniredis.open(tmp_path / "data", loadmodule="../shop.py").close()
    with miniredis.open(tmp_path / "data", loadmodule="../shop.py", readonly=True) as db:
        assert "shop" in str(db.client().module_list())
